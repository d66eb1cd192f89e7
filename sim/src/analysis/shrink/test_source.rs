//! Writes the `test.rs` of a failing run, which plays its tape.

use crate::stored::tape::AnyTape;
use sim_engine::base::one_line;

/// `type_name` names the module that defines a type, which is often private. The types in and below each module on the
/// left are exported by the module on the right.
const EXPORTED_BY: [(&str, &str); 12] = [
    ("sim::interfaces::raft::", "sim::raft::"),
    ("sim::interfaces::program::map::", "sim::program::map::"),
    ("sim_programs::program::map_requests::", "sim::program::map::"),
    ("sim_programs::program::", "sim::program::"),
    ("sim_engine::histories::workload::", "sim::workload::"),
    ("sim_engine::simulator::subject::", "sim::"),
    ("sim_exec::", "sim_exec::"),
    ("sim_openraft::", "sim_openraft::"),
    ("sim_openraft_09::", "sim_openraft_09::"),
    ("sim_raft_core::", "sim_raft_core::"),
    ("alloc::collections::", "std::collections::"),
    ("std::collections::", "std::collections::"),
];

/// The crates on the right export the modules of those on the left.
const FACADES: [(&str, &str); 1] = [("alloc::", "std::")];

/// The crate of the command `raft-sim`. It has no library, so no test can name its types.
const COMMAND: &str = "raft_sim";

/// What stands between the paths in the name of a type.
const PUNCTUATION: [char; 10] = ['<', '>', ',', ' ', '(', ')', '[', ']', ';', '&'];

/// Keywords, which name a module only after `r#`.
const KEYWORDS: &str = "abstract as async await become box break const continue do dyn else enum extern false final fn \
    for gen if impl in let loop macro match mod move mut override priv pub ref return static struct trait true try type \
    typeof unsafe unsized use virtual where while yield";

/// The name of a type as another crate can write it.
pub(crate) fn public_path(type_name: &str) -> String {
    let mut public = String::new();
    for path in type_name.split_inclusive(PUNCTUATION) {
        let exported = EXPORTED_BY.iter().find(|(from, _)| path.starts_with(from));
        let renamed = match exported.zip(path.rsplit_once("::")) {
            Some(((_, module), (_, name))) => Some(format!("{module}{name}")),
            None => FACADES.iter().find_map(|(from, to)| Some(format!("{to}{}", path.strip_prefix(from)?))),
        };
        for part in renamed.as_deref().unwrap_or(path).split_inclusive("::") {
            if part.strip_suffix("::").is_some_and(|module| KEYWORDS.split(' ').any(|keyword| keyword == module)) {
                public += "r#";
            }
            public += part;
        }
    }
    public
}

/// The name of the test for a run of `scenario`: an identifier in snake case, whatever the scenario is called.
fn test_name(scenario: &str, seed: u64) -> String {
    let mut name = String::new();
    for word in scenario.split(|c: char| !c.is_ascii_alphanumeric()).filter(|word| !word.is_empty()) {
        name += &(word.to_ascii_lowercase() + "_");
    }
    let start = if name.starts_with(|c: char| c.is_ascii_lowercase()) { "" } else { "run_" };
    format!("{start}{name}{seed:x}_stays_fixed")
}

/// The source of a test that fails as long as the bug exists. `seed` is that of the original run.
pub(super) fn test_source(tape: &AnyTape, seed: u64) -> String {
    let name = test_name(&tape.scenario, seed);
    let (advice, body) = match tape.plan.settings.layout() {
        Some(_) => (String::new(), OF_A_TEST.to_owned()),
        None => advice_and_body(&public_path((tape.subject().type_name)()), &name),
    };
    format!(
        "/// It failed with {}\n// The tape must be beside this file.\n{advice}#[test]\nfn {name}() {{\n{body}}}\n",
        one_line(&tape.expects)
    )
}

/// The body of the test for a `sim::Test`. That is a value, and so has no name that the simulator could know.
const OF_A_TEST: &str = r#"    fn my_test() -> sim::Test {
        todo!("return your `sim::Test`, as it is before its `check`")
    }
    my_test().check_tape(include_str!("tape.json"));
"#;

/// The further comments and the body of the test `name`, for the type `subject`.
fn advice_and_body(subject: &str, name: &str) -> (String, String) {
    let mut crates = subject.split(PUNCTUATION).filter_map(|path| Some(path.split_once("::")?.0));
    let is_ours = |package: &str| EXPORTED_BY.iter().any(|(module, _)| module.split("::").next() == Some(package));
    let body = format!("    sim::check_tape::<{subject}>(include_str!(\"tape.json\"));\n");
    match crates.find(|package| !is_ours(package)) {
        None => (String::new(), body),
        Some(COMMAND) => (
            "// Only the command `raft-sim` has this protocol, so it must be on the PATH.\n".to_owned(),
            format!(
                "    let tape = std::env::temp_dir().join(format!(\"{name}-{{}}.json\", std::process::id()));\n    \
                 std::fs::write(&tape, include_str!(\"tape.json\")).expect(\"a temporary file\");\n    \
                 let status = std::process::Command::new(\"raft-sim\").arg(\"regress\").arg(&tape).status();\n    \
                 assert!(status.expect(\"raft-sim starts\").success());\n"
            ),
        ),
        // A crate cannot name itself, so a test inside it needs another path.
        Some(package) => (
            format!(
                "//\n// If a module in the path of the type is private, name the type as other crates do.\n\
                 // A test in `{package}` itself has `crate::` for `{package}::`. If the crate has no lib.rs, no other \
                 test can\n// use it: put both files into `src`, and add `#[cfg(test)] mod test;` to main.rs.\n"
            ),
            body,
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pasted_test_names_types_by_paths_that_other_crates_can_use() {
        assert_eq!(
            public_path("sim_engine::simulator::subject::synchronous::Synchronous<my::Raft>"),
            "sim::Synchronous<my::Raft>"
        );
        assert_eq!(
            public_path("sim_engine::simulator::subject::replayed::Replayed<my::Raft>"),
            "sim::Replayed<my::Raft>"
        );
        assert_eq!(public_path("my::node::Raft"), "my::node::Raft");
        assert_eq!(public_path("my::type::Raft<alloc::string::String>"), "my::r#type::Raft<std::string::String>");
        assert_eq!(public_path("my_alloc::r#gen::Raft<dyn my::Log>"), "my_alloc::r#gen::Raft<dyn my::Log>");
    }

    #[test]
    fn the_types_of_adapters_and_collections_are_named_without_their_private_modules() {
        for (defined, exported) in [
            ("sim::interfaces::raft::node::Node<my::Raft>", "sim::raft::Node<my::Raft>"),
            ("sim_raft_core::node::Node<my::Kv>", "sim_raft_core::Node<my::Kv>"),
            (
                "sim_programs::program::Process<sim_openraft::program::Server<my::Kv>>",
                "sim::program::Process<sim_openraft::Server<my::Kv>>",
            ),
            ("sim_openraft_09::program::Server<my::Kv>", "sim_openraft_09::Server<my::Kv>"),
            ("sim_exec::server::Server", "sim_exec::Server"),
            (
                "my::Kv<[alloc::collections::btree::set::BTreeSet<u8>; 2]>",
                "my::Kv<[std::collections::BTreeSet<u8>; 2]>",
            ),
        ] {
            assert_eq!(public_path(defined), exported);
        }
    }

    #[test]
    fn the_advice_is_about_the_crate_of_the_user() {
        assert!(advice_and_body("sim_raft_core::Node<my::Kv>", "t").0.contains("A test in `my` itself"));
        assert_eq!(advice_and_body("sim_exec::Server", "t").0, "");
    }

    #[test]
    fn the_test_for_a_protocol_of_the_command_names_no_type() {
        let (_, body) = advice_and_body("sim::program::Process<sim_openraft::Server<raft_sim::subjects::Kv>>", "t");
        assert!(body.contains("\"regress\"") && !body.contains("raft_sim::"), "{body}");
    }

    #[test]
    fn the_name_of_a_pasted_test_is_an_identifier_in_snake_case() {
        for (scenario, start) in
            [("2pc", "run_2pc_"), ("", "run_"), ("選挙", "run_"), ("fn", "fn_"), ("A \"b\" -- c_", "a_b_c_")]
        {
            assert_eq!(test_name(scenario, 42), format!("{start}2a_stays_fixed"));
        }
    }
}
