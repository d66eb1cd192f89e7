//! The cluster files, tapes, campaign folders and shards of real servers in the repository's `tests/stored`.

#[path = "../../../tests/stored/campaigns.rs"]
mod campaigns;
#[path = "../../../tests/stored/files.rs"]
mod files;

use std::collections::BTreeSet;
use std::path::Path;
use std::process::{Command, ExitCode};
use std::{env, fs};

use serde_json::{Value, json};
use sim::tape::Tape;
use sim_exec::{Server, is_available as can_run};

use crate::servers::{folder, run_command};

const OF_SERVERS: bool = true;
/// The variable with the arguments of [`program`].
const ARGUMENTS: &str = "STORED_ARGUMENTS";

/// A process of its own, so that a test can choose its folder and read its output.
fn command(arguments: &[&str]) -> Command {
    let mut command = Command::new(env::current_exe().expect("this program"));
    command.args(["--exact", "stored::program", "--ignored", "--nocapture"]);
    command.env_clear().env(ARGUMENTS, arguments.join(" "));
    command
}

#[test]
#[ignore = "the tests of campaigns run it"]
fn program() {
    let Some(arguments) = env::var_os(ARGUMENTS) else { return };
    let code = run_command(&arguments.to_string_lossy());
    std::process::exit((0..=u8::MAX).find(|number| ExitCode::from(*number) == code).expect("a byte").into());
}

/// Adds each value in `tree` to `all`, as `path.to.key = value`. A path does not say which item of a list it means.
fn add_values(all: &mut BTreeSet<String>, path: &str, tree: &Value) {
    match tree {
        Value::Null => {}
        Value::Object(keys) => keys.iter().for_each(|(key, value)| add_values(all, &format!("{path}.{key}"), value)),
        Value::Array(items) => items.iter().for_each(|item| add_values(all, path, item)),
        _ => {
            let duration = tree.as_str().and_then(|text| humantime::parse_duration(text).ok());
            all.insert(duration.map_or_else(|| format!("{path} = {tree}"), |time| format!("{path} = {time:?}")));
        }
    }
}

/// The values that settings have in another form, and the beginning of that form.
const OTHER_FORMS: [(&str, &str); 6] = [
    (".faults.classes = \"DISK_FULL\"", ".faults.classes = \"disk_full\""),
    (".faults.planned.by = 100ms", ".faults.planned.for = 100ms"),
    (".file_system = \"journaling\"", ".file_system = \"journalling\""),
    (".workload.protocol = \"Redis\"", ".workload.protocol = \"redis\""),
    // Each seed draws from these.
    (".operation.workloads = \"set\"", ".operation.name = \"compact\""),
    (".workload.value_bytes = 10", ".workload.value_bytes = "),
];

/// The values of `stored` that none of `settings` has.
fn lost_values(stored: &Value, settings: impl IntoIterator<Item = sim_exec::Cluster>) -> Vec<String> {
    let (mut wanted, mut found) = (BTreeSet::new(), BTreeSet::new());
    add_values(&mut wanted, "", stored);
    for settings in settings {
        add_values(&mut found, "", &serde_json::to_value(settings).expect("plain data"));
    }
    let is_found = |value: &String| {
        let other = OTHER_FORMS.iter().find(|(stored, _)| stored == value).map(|(_, other)| *other);
        found.contains(value) || other.is_some_and(|other| found.iter().any(|it| it.starts_with(other)))
    };
    wanted.into_iter().filter(|value| !is_found(value)).collect()
}

fn read(file: &Path) -> String {
    fs::read_to_string(file).expect("a file")
}

#[test]
fn each_value_of_a_stored_cluster_file_reaches_the_settings() {
    let mut lost = Vec::new();
    for file in files::of_kind("clusters").iter().filter(|file| file.extension().is_some_and(|end| end == "toml")) {
        let stored: Value = toml::from_str(&read(file)).expect("TOML");
        let scenario = sim_exec::scenario(file).unwrap_or_else(|problem| panic!("{problem}"));
        // The seeds of a suite draw its alternatives.
        let values = lost_values(&stored, (0..100).map(|seed| scenario.plan(seed).settings));
        lost.extend(values.iter().map(|value| format!("{}: {value}", file.display())));
    }
    assert!(lost.is_empty(), "{lost:#?}");
}

#[test]
fn stored_tapes_keep_their_settings_and_their_failures() {
    let mut count = 0;
    for file in files::of_kind("tapes") {
        let json = read(&file);
        let stored: Value = json.parse().expect("JSON");
        if stored["subject"] != "cluster" {
            continue;
        }
        let tape = Tape::read::<Server>(&json).expect("a tape");
        let mut settings = stored["plan"]["settings"].clone();
        // Each machine has its own programs.
        settings["programs"].take();
        // Its folders are those of this machine now, and of `PATH` it keeps what a run uses.
        ["dir", "origin", "path"].into_iter().for_each(|key| _ = settings[key].take());
        // Reading converts the settings to today's model.
        settings["model"].take();
        assert_eq!(lost_values(&settings, [tape.plan.settings.clone()]), [""; 0], "{}", file.display());
        // The signature may depend on the version of a server.
        if let Some((checker, _)) = tape.expects.split_once(": ").filter(|_| can_run()) {
            let failure = sim::run_tape::<Server>(&tape).expect("a valid plan").failure;
            assert_eq!(failure.map(|failure| failure.checker).as_deref(), Some(checker), "{}", file.display());
        }
        count += 1;
    }
    assert!(count > 0);
}

#[test]
fn the_failures_in_a_shard_of_0_2_0_replay_and_shrink() {
    let is_meant = |folder: &std::path::PathBuf| folder.ends_with("763e1a0f/shards/servers-failing");
    let Some(here) = campaigns::copies("shards").into_iter().find(is_meant) else { return };
    let found = campaigns::document(&here, "merge out --out report --shrink-time 60s");
    let [way] = campaigns::list(&found["ways"]) else { panic!("{found}") };
    let folder = way["folder"].as_str().expect("it is shrunk");
    let replayed = campaigns::document(&here, &format!("replay --tape {folder}/original.json"));
    assert_eq!(replayed["failure"]["detail"], campaigns::read(&here.join("merged.json"))["ways"][0]["detail"]);
}

#[test]
fn the_defaults_of_an_old_model_become_settings() {
    let tape: Value = read(&files::root().join("56930f9f/tapes/short-plan.json")).parse().expect("JSON");
    let converted = |model: u32| {
        let mut settings = tape["plan"]["settings"].clone();
        settings["timeout"] = "1s".into();
        settings["model"] = model.into();
        settings["file_system"].take();
        settings["excuse_aborts"].take();
        let cluster: sim_exec::Cluster = serde_json::from_value(settings).expect("valid settings");
        let written = serde_json::to_value(cluster).expect("plain data");
        Value::from_iter(["model", "kill_after", "file_system", "excuse_aborts"].map(|key| written[key].clone()))
    };
    assert_eq!(converted(1), json!([8, "10s", "journalling", true]));
    assert_eq!(converted(2), json!([8, null, "journalling", true]));
    assert_eq!(converted(6), json!([8, null, "journalling", true]));
    assert_eq!(converted(7), json!([8, null, null, null]));
}

/// Replays a stored tape, and returns the standard output and the standard error.
fn replay(tape: &str, options: &[&str]) -> (String, String) {
    let mut command = command(&[&["replay", "--tape", tape], options].concat());
    let output = command.current_dir(files::root()).output().expect("this program runs again");
    assert_ne!(output.status.code(), Some(2), "{output:?}");
    (String::from_utf8_lossy(&output.stdout).into_owned(), String::from_utf8_lossy(&output.stderr).into_owned())
}

#[test]
fn only_a_tape_from_other_machines_gets_a_warning_about_its_model() {
    if !can_run() {
        return;
    }
    for (tape, is_outdated) in [("cfa28aff/tapes/bit-rot.json", true), ("56930f9f/tapes/short-plan.json", false)] {
        let (_, errors) = replay(tape, &["--json"]);
        assert_eq!(errors.contains("an older model of machines, so the run may differ"), is_outdated, "{errors}");
    }
}

/// The server in each of these tapes writes what it notices into the file `journal`, with times rounded to 10 ms. It
/// counts from its own start, which is up to 10 ms after that of the run.
#[track_caller]
fn assert_journal(name: &str, expected: &[&str]) {
    if !can_run() {
        return;
    }
    let (tape, disks) = (files::root().join(format!("cfa28aff/tapes/{name}.json")), folder().join(name));
    let _ = fs::remove_dir_all(&disks);
    let code = run_command(&format!("replay --tape {} --json --disks {}", tape.display(), disks.display()));
    assert_ne!(code, ExitCode::from(2));
    let journals: String = files::entries(&disks).iter().map(|disk| read(&disk.join("journal"))).collect();
    let mut lines: Vec<&str> = journals.lines().collect();
    lines.sort_unstable();
    // The start of Python takes more or fewer calls on another system, so a time may be rounded the other way.
    let parts =
        |line: &'_ str| line.split_once(" ms").and_then(|(ms, text)| Some((ms.parse::<u64>().ok()?, text.to_owned())));
    let agree = |(line, other): (&&str, &&str)| {
        parts(line).zip(parts(other)).is_some_and(|(one, other)| one.0.abs_diff(other.0) <= 10 && one.1 == other.1)
    };
    assert!(lines.len() == expected.len() && lines.iter().zip(expected).all(agree), "{lines:#?}");
}

#[test]
fn a_stored_fault_waits_for_its_call_and_hits_the_caller() {
    let journal = [
        "01740 ms: n2 restarts", // The first `mkdir`.
        "02680 ms: n1 restarts", // The first call of any machine.
        "03720 ms: n2 restarts", // The second call of one machine.
        "04760 ms: n2 restarts", // `sendto`.
        "05780 ms: n2 restarts", // `fsync`.
        "06800 ms: n2 restarts", // `ftruncate`.
        "07700 ms: n2 restarts", // The first call of the leader.
        "08900 ms: n1 restarts", // No call.
        "09800 ms: n2 restarts",
        "09900 ms: n1 restarts",
        "10120 ms: n1 restarts",
        "10120 ms: n2 restarts",
    ];
    assert_journal("at-call", &journal);
}

#[test]
fn the_nanoseconds_of_a_stored_kill_or_pause_name_its_role() {
    let journal = [
        "00130 ms: a1 restarts",
        "00130 ms: b1 restarts",
        "00220 ms: a1 restarts",
        "00320 ms: b1 restarts",
        "00320 ms: b2 restarts",
        "00420 ms: c2 restarts",
        "00520 ms: a2 restarts",
        "00630 ms: a1 restarts",
        "00630 ms: b1 restarts",
        "00770 ms: b2 resumes",
        "00870 ms: a1 resumes",
        "00870 ms: b1 resumes",
        "00920 ms: c2 restarts",
    ];
    assert_journal("roles", &journal);
}

#[test]
fn a_stored_hold_delays_each_thread_by_itself() {
    if !can_run() {
        return;
    }
    // The second thread is held too, when it wakes up.
    assert_journal("hold-threads", &["00600 ms: n2 was held with all threads"]);
    let (output, _) = replay("cfa28aff/tapes/hold-threads.json", &["--trace", "full"]);
    let held: BTreeSet<&str> =
        output.lines().filter_map(|line| line.split_once(" is held for ")?.0.rsplit(' ').next()).collect();
    assert_eq!(held.len(), 2, "{output}");
}

#[test]
fn stored_pauses_and_bit_rot_have_their_effects() {
    let journal = ["00290 ms: n1 hears n3", "00320 ms: n1 hears n2", "00350 ms: n2 hears n1", "00360 ms: n3 hears n1"];
    assert_journal("reordering-pause", &journal);
    assert_journal("bit-rot", &["00140 ms: n2 finds damage", "00140 ms: n2 restarts"]);
}
