//! What a test can find out about itself under `cargo test`: its name, the command that runs it again, and where its
//! files belong.

mod budget;
#[cfg(all(feature = "io", feature = "tokio"))]
pub(crate) mod builder;
pub(crate) mod check;
mod distinct;
pub(crate) mod failure;
mod profile;
pub(crate) mod remembered;
mod replay;
pub(crate) mod screen;
#[cfg(feature = "proptest")]
pub mod strategies;
pub(crate) mod tapes;
pub(crate) mod updating;
mod workers;

use std::env;
use std::path::{Path, PathBuf};

pub(crate) use sim_engine::base::caller::test_name as name;
use sim_engine::base::caller::{Called, Caller, Host};
use sim_engine::base::{Environment, file_name, quoted, run_name};

/// Until the result is dropped, a run that ends the process is reported with the command that runs its seed in this test.
pub(crate) fn runs_seeds(environment: &Environment) -> Called {
    if environment.seed.is_none() && !workers::is_worker() {
        profile::hint_once();
    }
    let test = name();
    let replay = move |seed| command("RAFT_SIM_SEED", &format!("{seed:#x}"), test.as_deref());
    Caller::new(Host::Test, environment.seed.is_some(), Box::new(replay)).enter()
}

/// Like [`runs_seeds`], for the run of `seed` after a story. That run has the seed of the story.
pub(crate) fn runs_seed(seed: u64) -> Called {
    profile::hint_once();
    let replay = failure::replay_command(seed);
    Caller::new(Host::Test, false, Box::new(move |_| replay.clone())).enter()
}

/// Like [`runs_seeds`], for a test that plays a tape.
pub(crate) fn plays_tape() -> Called {
    let replay = plain_command();
    Caller::new(Host::Test, true, Box::new(move |_| replay.clone())).enter()
}

/// The command that runs the current test again.
fn plain_command() -> String {
    command_for(name().as_deref())
}

/// The command that runs a test again, with the environment variable `name` set to `value`.
pub(crate) fn command(name: &str, value: &str, test: Option<&str>) -> String {
    format!("{name}={} {}", quoted(value), command_for(test))
}

fn command_for(test: Option<&str>) -> String {
    let filter = test.map_or(String::new(), |test| format!(" {}", quoted(test)));
    let has_ignored = env::args().any(|argument| argument == "--ignored" || argument == "--include-ignored");
    let ignored = if has_ignored { " -- --ignored" } else { "" };
    format!("cargo test{}{filter}{ignored}", own_profile())
}

/// The [option](profile_option) with which cargo has built this test.
pub(crate) fn own_profile() -> String {
    let program = env::current_exe().unwrap_or_default();
    let of_example = || program.parent().filter(|folder| folder.ends_with("examples"))?.parent();
    profile_folder_of_test(&program).or_else(of_example).and_then(profile_option).unwrap_or_default()
}

/// The folder of its profile, if `program` is where cargo puts tests: in `PROFILE/deps`, or since Cargo 1.100 in
/// `PROFILE/build/PACKAGE/HASH/out`.
fn profile_folder_of_test(program: &Path) -> Option<&Path> {
    let folder = program.parent()?;
    let build = folder.ancestors().nth(3).filter(|build| build.ends_with("build") && folder.ends_with("out"));
    if folder.ends_with("deps") { folder.parent() } else { build?.parent() }
}

/// The option that makes cargo build into `folder`, with a space before it. Empty for the default profile.
pub(crate) fn profile_option(folder: &Path) -> Option<String> {
    Some(match folder.file_name()?.to_str()? {
        "debug" => String::new(),
        "release" => " --release".to_owned(),
        other => format!(" --profile {}", quoted(other)),
    })
}

/// The folder for the files of all failing tests: `RAFT_SIM_ARTIFACTS`, or `raft-sim` in the target folder of cargo.
///
/// Cargo runs a test in the folder of its package, which need not be the folder where the user is. So the path is
/// absolute, unless the user has given another one.
pub(crate) fn artifacts(environment: &Environment) -> PathBuf {
    environment.artifacts.clone().unwrap_or_else(|| target().join("raft-sim"))
}

/// The folder for the files of a failing run. Its name ends with that of the test, since two tests may have the same subject,
/// scenario and seed.
pub(crate) fn run_folder(environment: &Environment, subject: &str, scenario: &str, seed: u64) -> PathBuf {
    let test = name().map_or_else(String::new, |name| format!("-{}", name.replace("::", "-")));
    artifacts(environment).join(run_name(subject, scenario, seed) + &file_name(&test))
}

/// A line for the text of a failing test, or nothing.
pub(crate) fn warning_line(warning: Option<String>) -> String {
    warning.map_or_else(String::new, |warning| format!("warning: {warning}\n"))
}

/// The target folder of cargo. The program of the test is in it.
fn target() -> PathBuf {
    let program = env::current_exe().unwrap_or_default();
    // Cargo writes the first of these files only if it has made the folder itself, and the second unless it is told not to.
    let marks = ["CACHEDIR.TAG", ".rustc_info.json"];
    let marked = program.ancestors().find(|folder| marks.iter().any(|mark| folder.join(mark).is_file()));
    marked.map_or_else(|| PathBuf::from("target"), Path::to_owned)
}

/// The path as the user sees it: relative to the folder in which the user has called cargo, if it is in there.
pub(crate) fn shown(path: &Path) -> String {
    // Cargo changes the working directory of a test, but not this variable.
    let called_in = env::var_os("PWD").map(PathBuf::from).unwrap_or_default();
    path.strip_prefix(called_in).unwrap_or(path).display().to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_files_of_a_test_are_in_the_target_folder_wherever_the_test_runs() {
        let folder = run_folder(&Environment::default(), "ring", "swarm", 42);
        assert!(
            folder.is_absolute() && folder.parent().is_some_and(|all| all.ends_with("raft-sim")),
            "{}",
            folder.display()
        );
        assert!(env::current_exe().unwrap().starts_with(folder.ancestors().nth(2).unwrap()));
        let chosen = Environment { artifacts: Some("out".into()), ..Environment::default() };
        let name = "ring-swarm-0x2a-interfaces-cargo_test-tests-\
                    the_files_of_a_test_are_in_the_target_folder_wherever_the_test_runs";
        assert_eq!(run_folder(&chosen, "ring", "swarm", 42), Path::new("out").join(name));
    }

    #[test]
    fn a_test_finds_its_profile_in_both_layouts_of_the_target_folder() {
        let profile = |program: &str| profile_folder_of_test(Path::new(program)).and_then(profile_option);
        assert_eq!(profile("/a/target/release/deps/t-1f").as_deref(), Some(" --release"));
        assert_eq!(profile("/a/target/fast/build/ring/1f/out/t-1f").as_deref(), Some(" --profile fast"));
        assert_eq!(profile("/a/build/b/target/release/ring"), None);
    }

    #[test]
    fn the_command_names_the_test_that_runs() {
        let test = name();
        assert_eq!(test.as_deref(), Some("interfaces::cargo_test::tests::the_command_names_the_test_that_runs"));
        let command = |name, value, test| command(name, value, test).replacen(&own_profile(), "", 1);
        assert_eq!(command("RAFT_SIM_SEED", "0x2a", Some("swarm")), "RAFT_SIM_SEED=0x2a cargo test swarm");
        assert_eq!(command("RAFT_SIM_TAPE", "my runs/case.json", None), "RAFT_SIM_TAPE='my runs/case.json' cargo test");
        assert_eq!(command("A", "it's;$x", Some("a b")), "A='it'\\''s;$x' cargo test 'a b'");
    }
}
