//! The command that starts this program again, as the user can type it.

use std::ffi::OsString;
use std::path::Path;

use crate::interfaces::cargo_test::profile_option;
use sim_engine::base::caller::{Called, Caller, Host};
use sim_engine::base::{parse_seed, quoted};

/// Until the result is dropped, a run that ends the process is reported with the user's own command. `arguments` begin
/// with the program, for which `command` stands.
pub(super) fn runs_command(mut command: String, arguments: &[OsString]) -> Called {
    for argument in &arguments[1..] {
        command += &format!(" {}", quoted(&argument.to_string_lossy()));
    }
    sim_engine::base::watchdog::watch_command();
    let is_replay = ["replay", "shrink", "regress", "explain"].iter().any(|verb| arguments[1] == *verb);
    Caller::new(Host::CommandLine, is_replay, Box::new(move |_| command.clone())).enter()
}

/// Like [`runs_command`], for a campaign: the report has the command that replays the one seed.
pub(super) fn runs_seeds(command: String, options: String) -> Called {
    Caller::new(Host::CommandLine, false, Box::new(move |seed| format!("{command} replay {seed:#x}{options}"))).enter()
}

/// How the user has started this process, for the commands that reports suggest: `cargo run --release --`, or the
/// program as it was typed. `options` are those of [`Program::started_by`](super::Program::started_by). An `alias`
/// replaces `cargo run`.
pub(super) fn command_of_this_process(options: Option<&str>, alias: Option<&str>) -> String {
    let typed = std::env::args_os().next().unwrap_or_default();
    let typed = typed.to_string_lossy();
    let manifest = std::env::var_os("CARGO_MANIFEST_DIR");
    let built = std::env::current_exe().ok();
    match (manifest, built, alias) {
        (Some(_), _, Some(alias)) => alias.to_owned(),
        (Some(manifest), Some(built), None) => {
            let here = std::env::current_dir().unwrap_or_default();
            // Cargo uses the nearest manifest: that of this package, that of its workspace, or that of another package.
            let nearest = here.ancestors().find(|folder| folder.join("Cargo.toml").exists());
            let is_found = nearest.is_some_and(|folder| Path::new(&manifest).starts_with(folder));
            let manifest = (!is_found).then(|| Path::new(&manifest).join("Cargo.toml"));
            cargo_command(&built, options, manifest.as_deref()).unwrap_or_else(|| quoted(&typed))
        }
        _ => quoted(&typed),
    }
}

/// The `cargo run` that builds and starts the program at `built`. `None` if that is not in a target folder.
fn cargo_command(built: &Path, options: Option<&str>, manifest: Option<&Path>) -> Option<String> {
    let name = quoted(built.file_stem()?.to_str()?);
    let folder = built.parent()?;
    let is_example = folder.file_name()? == "examples";
    let mut command = format!("cargo run{}", profile_option(if is_example { folder.parent()? } else { folder })?);
    if let Some(manifest) = manifest {
        command += &format!(" --manifest-path {}", quoted(&manifest.to_string_lossy()));
    }
    command += &match (is_example, options) {
        (true, _) => format!(" --example {name}"),
        (false, Some("")) => String::new(),
        (false, Some(options)) => format!(" {options}"),
        (false, None) => format!(" --bin {name}"),
    };
    Some(command + " --")
}

/// The option `name` with `value`, and a space before it. The value may begin with a dash.
pub(super) fn option(name: &str, value: &str) -> String {
    format!(" --{name}{}{}", if value.starts_with('-') { '=' } else { ' ' }, quoted(value))
}

/// `path` as an argument that is taken neither for an option nor for a seed.
pub(super) fn path_argument(path: &str) -> String {
    let is_ambiguous = path.starts_with('-') || parse_seed(path).is_ok();
    quoted(&format!("{}{path}", if is_ambiguous { "./" } else { "" }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cargo_starts_the_same_program_in_the_same_profile() {
        let command = |built, options| cargo_command(Path::new(built), options, None).unwrap();
        assert_eq!(command("/x/target/debug/mine", None), "cargo run --bin mine --");
        assert_eq!(command("/x/target/release/mine", Some("")), "cargo run --release --");
        assert_eq!(command("/x/target/release/mine", Some("-p my")), "cargo run --release -p my --");
        assert_eq!(command("/x/target/quick/mine", Some("")), "cargo run --profile quick --");
        assert_eq!(command("/x/target/release/examples/ring", None), "cargo run --release --example ring --");
        let elsewhere = cargo_command(Path::new("/x/target/debug/mine"), Some(""), Some(Path::new("/a b/Cargo.toml")));
        assert_eq!(elsewhere.unwrap(), "cargo run --manifest-path '/a b/Cargo.toml' --");
    }

    #[test]
    fn an_argument_with_spaces_or_quotes_stays_one_argument() {
        assert_eq!(quoted("target/x-0x2a/tape.json"), "target/x-0x2a/tape.json");
        assert_eq!(quoted("my runs/it's"), "'my runs/it'\\''s'");
        assert_eq!(quoted(""), "''");
    }

    #[test]
    fn no_value_is_taken_for_an_option_or_a_seed() {
        assert_eq!(option("subject", "-my raft"), " --subject='-my raft'");
        assert_eq!(["-x.json", "42", "x.json"].map(path_argument), ["./-x.json", "./42", "x.json"]);
    }
}
