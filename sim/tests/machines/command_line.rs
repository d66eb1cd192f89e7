//! The subcommands. They print past the capture of the test harness, so each runs in a child process.

use std::ffi::OsString;
use std::process::Command;
use std::{env, fs};

use sim::command_line::{Program, Protocol};
use sim::{Plan, Subject};

use super::fake::{Behaviour, Fake, Settings};
use super::shrinking::shrunk;
use super::{empty_folder, plan, plan_with_crash, scenario};

/// The variable with the arguments for the child process, one a line.
const ARGUMENTS: &str = "ARGUMENTS_OF_FAKE_MACHINE";

/// It refuses every cluster file, and so shows whether a subcommand reads that file.
fn protocol<const IS_MACHINE: bool>(plan: &Plan<Settings>) -> Protocol<Fake<IS_MACHINE>> {
    let scenario = scenario(plan);
    Protocol::from_files("", move |files| match files.get("cluster") {
        Some(_) => Err("the cluster file is unreadable".to_owned()),
        None => Ok([scenario.clone()].into_iter().collect()),
    })
}

#[test]
#[ignore = "the other tests of this file start it"]
fn child_process() {
    let Some(arguments) = env::var_os(ARGUMENTS) else { return };
    let plan = plan(Behaviour::Works);
    let program = Program::new("fake", "1").default_count(3).file_option("cluster", "The cluster file");
    let program = program.file_option("faults", "An option that `sim` has too");
    let program = program.with(protocol::<true>(&plan)).with(protocol::<false>(&plan));
    let _code = program.run(["fake"].into_iter().chain(arguments.to_str().unwrap().lines()).map(OsString::from));
    println!("runs: {}", plan.settings.take_runs());
}

/// The standard output of the program, and then its standard error.
fn printed<'a>(arguments: impl IntoIterator<Item = &'a str>) -> String {
    let mut child = Command::new(env::current_exe().expect("this program"));
    child.args(["--exact", "--ignored", "--nocapture", "machines::command_line::child_process"]);
    child.env(ARGUMENTS, Vec::from_iter(arguments).join("\n")).env_remove("RAFT_SIM_SEED").env_remove("RAFT_SIM_SEEDS");
    let output = child.output().expect("it starts");
    let text = String::from_utf8([output.stdout, output.stderr].concat()).expect("text");
    assert!(output.status.success(), "{text}");
    text
}

fn fuzz(options: &str) -> String {
    printed(format!("fuzz --jobs 1 {options}").split(' '))
}

/// The number of all runs that `fuzz` makes.
fn runs(options: &str) -> u64 {
    let text = fuzz(options);
    text.lines().find_map(|line| line.strip_prefix("runs: ")?.parse().ok()).expect(&text)
}

/// Shrinks a tape, and names a cluster file too.
fn shrink_tape<const IS_MACHINE: bool>() -> String {
    let folder = empty_folder(&format!("tape-of-{}", Fake::<IS_MACHINE>::NAME));
    let tape = shrunk(&scenario::<IS_MACHINE>(&plan_with_crash(Behaviour::StopsAfterRestart))).tape;
    let file = folder.join("original.json");
    fs::write(&file, tape.write::<Fake<IS_MACHINE>>()).expect("the tape is written");
    let [file, folder] = [&file, &folder].map(|path| path.to_str().expect("a path in UTF-8"));
    printed(["shrink", file, "--cluster", "cluster.toml", "--jobs", "1", "--out", folder])
}

#[test]
fn fuzz_runs_100_seeds_of_a_machine_instead_of_the_default_of_the_program() {
    let (of_machine, of_ordinary) = (fuzz("--subject machine"), fuzz("--subject ordinary"));
    assert!(of_machine.contains(" 100 from 0x0 on"), "{of_machine}");
    assert!(of_ordinary.contains(" 3 from 0x0 on"), "{of_ordinary}");
}

#[test]
fn a_clean_seed_of_a_machine_runs_once_unless_it_is_in_the_sample() {
    assert_eq!(runs("--subject machine --count 7"), 7);
    assert_eq!(runs("--subject machine --count 72"), 72 + 2);
    assert!(printed("replay 0 --subject machine".split(' ')).contains("runs: 1\n"));
    // The runs of the sample are those of the campaign. Three seeds are recorded twice more, to compare their events.
    assert_eq!(runs("--subject ordinary --seeds 1..5"), 4 + 3 * 2);
}

#[test]
fn a_limit_of_time_drops_no_run_of_a_machine() {
    let text = printed("fuzz --subject machine --seeds 1..100000000 --jobs 3 --time 1s".split(' '));
    let seeds = text.split(" from 0x1 on").next().and_then(|start| start.rsplit(' ').next()).expect(&text);
    let made =
        runs(&format!("--subject machine --seeds 1..{}", 1 + seeds.replace(',', "").parse::<u64>().expect(&text)));
    assert!(text.contains(&format!("runs: {made}\n")), "{made}: {text}");
}

#[test]
fn fail_fast_samples_the_first_seed_separately_only_for_an_ordinary_subject() {
    assert_eq!(runs("--subject machine --seeds 1..3 --fail-fast"), runs("--subject machine --seeds 1..3"));
    assert!(runs("--subject ordinary --seeds 1..3 --fail-fast") > runs("--subject ordinary --seeds 1..3"));
}

#[test]
fn only_an_ordinary_subject_gets_advice_on_how_to_enable_more_checkers() {
    let (of_machine, of_ordinary) = (fuzz("--subject machine --count 2"), fuzz("--subject ordinary --count 2"));
    assert!(
        of_machine.contains("checkers were active") && !of_machine.contains("The others need more"),
        "{of_machine}"
    );
    assert!(of_ordinary.contains("The others need more"), "{of_ordinary}");
}

#[test]
fn an_option_of_the_program_comes_before_one_of_sim_with_the_same_name() {
    let text = fuzz("--subject ordinary --count 1 --faults faults.toml");
    assert!(text.contains("replay 0x0 --subject ordinary --faults faults.toml"), "{text}");
}

#[test]
fn real_servers_take_their_size_from_their_cluster_file() {
    let text = fuzz("--subject machine --nodes 3");
    assert!(text.contains("--nodes: for real servers, set `nodes` in the cluster file"), "{text}");
}

#[test]
fn explore_refuses_only_a_machine() {
    let explore = |subject| printed(["explore", "--subject", subject, "--pre-vote"]);
    let (of_machine, of_ordinary) = (explore("machine"), explore("ordinary"));
    assert!(of_machine.contains("`explore` does not apply to real servers"), "{of_machine}");
    // The wrong option ends the command before a search begins.
    assert!(of_ordinary.contains("--pre-vote: ordinary has no settings for it"), "{of_ordinary}");
}

#[test]
fn shrink_reads_no_cluster_file_for_the_tape_of_a_machine() {
    let (of_machine, of_ordinary) = (shrink_tape::<true>(), shrink_tape::<false>());
    assert!(of_machine.contains("the log is corrupt"), "{of_machine}");
    assert!(of_ordinary.contains("the cluster file is unreadable"), "{of_ordinary}");
}

#[test]
fn a_tape_of_a_machine_says_that_it_was_made_with_other_models() {
    let tape = shrunk(&scenario::<true>(&plan_with_crash(Behaviour::StopsAfterRestart))).tape.write::<Fake<true>>();
    let file = empty_folder("tape-of-other-models").join("tape.json");
    let warns = |json: &str| {
        fs::write(&file, json).expect("the tape is written");
        let text = printed(["replay", "--tape", file.to_str().expect("a path in UTF-8")]);
        assert!(text.contains("FAILED"), "{text}");
        text.split_whitespace().collect::<Vec<_>>().join(" ").contains("other models of sockets and files")
    };
    let key = "\"os_model\": 2,";
    assert!(!warns(&tape) && warns(&tape.replace(key, "")) && warns(&tape.replace(key, "\"os_model\": 1,")));
}

#[test]
fn a_program_keeps_its_own_command_named_regress() {
    let program = Program::new("fake", "1").with(protocol::<true>(&plan(Behaviour::Works)));
    let program = program.command("regress", "", |_| Ok(42.into()));
    assert_eq!(program.run(["fake", "regress", "--own"].map(OsString::from)), 42.into());
}
