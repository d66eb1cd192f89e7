//! The source folder of each crate of the simulator has groups, and most groups have folders of their own. These are
//! the layers. A layer imports only those that are declared before it. Cargo checks the order of the crates.

use std::fs;
use std::path::{Path, PathBuf};

const CRATES: [&str; 4] = ["engine", "histories", "programs", "."];

fn sources(package: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(package).join("src")
}

fn entries(folder: &Path) -> Vec<PathBuf> {
    fs::read_dir(folder).expect("a folder").map(|entry| entry.expect("an entry").path()).collect()
}

/// The groups that have layers. The modules of any other group may import each other.
const WITH_LAYERS: [&str; 5] = ["model", "histories", "simulator", "analysis", "interfaces"];

/// The modules that `file` declares, in their order, without those of tests.
fn modules(file: &Path) -> Vec<String> {
    let code = fs::read_to_string(file).expect("a source file");
    let names = code.lines().filter_map(|line| {
        line.trim_start_matches("pub(crate) ").trim_start_matches("pub ").strip_prefix("mod ")?.strip_suffix(';')
    });
    names.filter(|name| *name != "property").map(str::to_owned).collect()
}

/// The paths of the layers in `sources`, from the lowest to the highest.
fn layers(sources: &Path) -> Vec<String> {
    let mut layers = Vec::new();
    for group in modules(&sources.join("lib.rs")) {
        if WITH_LAYERS.contains(&group.as_str()) {
            let inner = modules(&sources.join(&group).join("mod.rs"));
            layers.extend(inner.iter().map(|layer| format!("{group}::{layer}")));
        } else {
            layers.push(group);
        }
    }
    layers
}

/// The event loop holds the checkers, but calls them only through its own traits.
const UPWARD: &str = "use crate::simulator::checkers::Checkers;";

/// The paths in `code` that do not lead into one of the `allowed` layers. `depth` is the number of modules between the
/// parent of the layer and the code. Comments and the module `tests` do not count.
///
/// A path such as `crate::Plan` or `crate::{..}` names no layer, and so is never allowed.
fn forbidden_paths(code: &str, depth: usize, allowed: &[String]) -> Vec<String> {
    let lines =
        code.lines().take_while(|line| *line != "mod tests {").filter(|line| !line.trim_start().starts_with("//"));
    let to_root = "super::".repeat(depth);
    let is_allowed = |rest: &str| {
        allowed.iter().any(|layer| rest.strip_prefix(layer).is_some_and(|end| end.starts_with([':', ';', ')'])))
    };
    let is_forbidden = |line: &&str| {
        // Texts for users may contain `crate::`.
        let code = line.split(['"', '`']).step_by(2).collect::<String>();
        // Macros are expanded in other crates, and so need the public paths.
        let code = code.replace("$crate::", "");
        code.contains(&to_root) || code.split("crate::").skip(1).any(|rest| !is_allowed(rest))
    };
    lines.filter(is_forbidden).map(str::to_owned).collect()
}

#[test]
fn each_layer_imports_only_lower_ones() {
    CRATES.map(sources).iter().for_each(|sources| check_layers(sources));
}

fn check_layers(sources: &Path) {
    let (layers, mut wrong) = (layers(sources), Vec::new());
    for (index, layer) in layers.iter().enumerate() {
        let folder = sources.join(layer.replace("::", "/"));
        let mut open = vec![(if folder.is_dir() { folder } else { folder.with_extension("rs") }, 1)];
        while let Some((path, depth)) = open.pop() {
            if path.is_dir() {
                open.extend(entries(&path).into_iter().map(|path| (path, depth + 1)));
                continue;
            }
            if path.ends_with("tests.rs") || path.parent().is_some_and(|folder| folder.ends_with("checks/tests")) {
                continue;
            }
            let code = fs::read_to_string(&path).expect("a source file");
            let code = if path.ends_with("world/mod.rs") { code.replace(UPWARD, "") } else { code };
            let found = forbidden_paths(&code, depth - usize::from(path.ends_with("mod.rs")), &layers[..=index]);
            wrong.extend(found.iter().map(|line| format!("{}: {line}", path.display())));
        }
    }
    assert!(wrong.is_empty(), "these lines must name their own layer or a lower one:\n{}", wrong.join("\n"));
}

/// The lines of `code` that search the text of a failure, the reason of a stop or the target of a log line, or compare
/// it with a constant.
fn decisions_by_text(code: &str) -> Vec<&str> {
    const FIELDS: [&str; 6] = [" reason", ".checker", ".detail", ".signature", ".expects", "line.target"];
    const SEARCHES: [&str; 8] =
        [".contains(", ".starts_with(", ".ends_with(", ".strip_", ".split", ".find(", ".replace(", ".as_str() {"];
    let is_constant = |text: &str| text.starts_with(|first: char| first == '"' || first.is_ascii_uppercase());
    let decides = |rest: &str| {
        let rest = rest.trim_start_matches(".lines().next()").trim_start_matches('?');
        let compared = rest.trim_start_matches("()").trim_start_matches(".as_str()");
        let other = compared.strip_prefix(" == ").or(compared.strip_prefix(" != "));
        SEARCHES.iter().any(|search| rest.starts_with(search))
            || other.is_some_and(|other| is_constant(other) && !other.starts_with("CLEAN"))
    };
    let lines = code.lines().take_while(|line| *line != "mod tests {");
    lines.filter(|line| FIELDS.iter().any(|field| line.split(field).skip(1).any(decides))).collect()
}

#[test]
fn only_signatures_and_stored_files_read_facts_from_our_own_texts() {
    let (mut open, mut wrong) = (CRATES.map(sources).to_vec(), Vec::new());
    while let Some(path) = open.pop() {
        if path.ends_with("stored") || path.ends_with("findings/signature.rs") {
            continue;
        }
        if path.is_dir() {
            open.extend(entries(&path));
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let code = fs::read_to_string(&path).expect("a source file");
            wrong.extend(decisions_by_text(&code).iter().map(|line| format!("{}: {line}", path.display())));
        }
    }
    assert!(wrong.is_empty(), "use a code or a typed field in these lines:\n{}", wrong.join("\n"));
}

#[test]
fn a_decision_by_text_is_found() {
    for line in [
        "failure.checker == LIMIT",
        "if reason == EXITS {",
        "failure.detail.lines().next()?.split(' ').find_map(named)",
        "match self.checker.as_str() {",
        "self.detail.starts_with(\"the script of \")",
        "&*line.target != \"disk\"",
    ] {
        assert_eq!(decisions_by_text(line), [line]);
    }
    assert_eq!(decisions_by_text("first.signature == second.signature\nfailure.detail.lines()"), [""; 0]);
}

/// The lines of `code` that the event loop must not have: those that name a workload, Raft's facts, the checker for
/// histories, serde or stored files, and those that format a text. Comments and the module `tests` do not count.
///
/// This finds only what a line names. The loop has constant phrases, such as the reasons for leaving out a stage.
fn foreign_to_the_event_loop(code: &str) -> Vec<&str> {
    const NAMES: [&str; 7] =
        ["histories::", "workload::", "raft_facts::", "subject.workload", "subject().workload", "serde", "stored::"];
    const FORMATTING: [&str; 6] = ["format!", "format_args!", "write!", "writeln!", "to_string", ".in_words("];
    /// The key and the verb of a command. The loop passes them on to the checkers.
    const PLAIN_DATA: &str = "use crate::histories::linearizability::Access;";
    let is_foreign = |line: &&str| {
        let code = line.split("//").next().unwrap_or_default();
        code != PLAIN_DATA && NAMES.iter().chain(&FORMATTING).any(|word| code.contains(word))
    };
    code.lines().take_while(|line| *line != "mod tests {").filter(is_foreign).collect()
}

#[test]
fn the_event_loop_names_no_workload_or_file_format_and_formats_no_text() {
    let (mut open, mut wrong) = (vec![sources("engine").join("simulator/world")], Vec::new());
    while let Some(path) = open.pop() {
        if path.is_dir() {
            open.extend(entries(&path));
        } else {
            let code = fs::read_to_string(&path).expect("a source file");
            wrong.extend(foreign_to_the_event_loop(&code).iter().map(|line| format!("{}: {line}", path.display())));
        }
    }
    assert!(wrong.is_empty(), "use `History`, `FactReader` or `texts` in these lines:\n{}", wrong.join("\n"));
}

#[test]
fn a_workload_a_file_format_or_a_text_in_the_event_loop_is_found() {
    for line in [
        "use crate::histories::workload::Reply;",
        "use crate::histories::raft_facts::Fact;",
        "use crate::histories::linearizability::{Access, Verb};",
        "self.cluster.subject.workload.is_some()",
        "#[derive(serde::Serialize)]",
        "crate::stored::read(text)",
        "self.trace.remark(|| format!(\"{node} stops\"));",
        "let _ = write!(detail, \"{node}\");",
        "says: response.to_string(),",
    ] {
        assert_eq!(foreign_to_the_event_loop(line), [line]);
    }
    let correct = "assert!(is_up, \"{node} is down\");\n/// No `format!`.\nmod tests {\nformat!(\"{node}\")";
    assert_eq!(foreign_to_the_event_loop(correct), [""; 0]);
}

#[test]
fn every_source_file_is_in_a_layer() {
    for sources in CRATES.map(sources) {
        let mut expected = [modules(&sources.join("lib.rs")), vec!["lib".to_owned()]].concat();
        let name = |path: &PathBuf| path.file_stem().expect("a name").to_string_lossy().into_owned();
        let mut found: Vec<String> = entries(&sources).iter().map(name).filter(|name| !name.starts_with('.')).collect();
        expected.sort();
        found.sort();
        assert_eq!(found, expected);
    }
}

#[test]
fn an_import_of_a_higher_layer_is_found_in_any_spelling() {
    let allowed = ["base".to_owned(), "plan".to_owned()];
    for line in [
        "use crate::run::World;",
        "use crate::run;",
        "use crate::World;",
        "use crate::{run::World};",
        "super::super::run::finish(w);",
    ] {
        assert_eq!(forbidden_paths(line, 2, &allowed), [line]);
    }
    let correct = "use crate::base::NodeId;\nuse crate::plan;\nuse super::Plan;\n/// See [`crate::World`].\nmod tests {\nuse crate::World;";
    assert_eq!(forbidden_paths(correct, 2, &allowed), [""; 0]);
}
