//! The command opens the campaign folders and shards of every release.
//!
//! Two packages include this file. Each has a `command` that starts the program, and its `OF_SERVERS` says whether it
//! takes the folders of real servers or the others.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Output;

use serde_json::{Value, json};

use super::{OF_SERVERS, can_run, command, files};

/// The keys of `merge --json` that repeat what the shards have stored. Verdicts and warnings may become stricter.
const RESULTS: &str = "subject scenario without first_seed seeds guided runs events deliveries virtual_ms wall_ms \
    nodes trace_hash elections commits recoveries operations repeats keys_left_open unknown faults features marks \
    exits choices cpu_ms goals advice raft_facts stages states missing failed_runs failures";

/// Copies of the stored folders of this `kind`, for the current test alone.
pub(super) fn copies(kind: &str) -> Vec<PathBuf> {
    let test = std::thread::current().name().expect("a test has a name").replace("::", "-");
    let all = Path::new(env!("CARGO_TARGET_TMPDIR")).join(env!("CARGO_PKG_NAME")).join(test).join(kind);
    let _ = fs::remove_dir_all(&all);
    let is_ours =
        |folder: &PathBuf| folder.file_name().expect("a name").to_string_lossy().starts_with("servers") == OF_SERVERS;
    let copy = |folder: PathBuf| {
        let copy = all.join(folder.strip_prefix(files::root()).expect("a stored folder"));
        for file in files_below(&folder) {
            let to = copy.join(file.strip_prefix(&folder).expect("a file in it"));
            fs::create_dir_all(to.parent().expect("a folder")).and_then(|()| fs::copy(&file, &to)).expect("a copy");
        }
        copy
    };
    let copies: Vec<PathBuf> = files::of_kind(kind).into_iter().filter(is_ours).map(copy).collect();
    assert!(!copies.is_empty());
    if can_run() { copies } else { Vec::new() }
}

pub(super) fn files_below(path: &Path) -> Vec<PathBuf> {
    if path.is_dir() {
        files::entries(path).iter().flat_map(|path| files_below(path)).collect()
    } else {
        vec![path.into()]
    }
}

pub(super) fn run(here: &Path, arguments: &str) -> Output {
    let mut command = command(&arguments.split_whitespace().collect::<Vec<_>>());
    command.current_dir(here).env("PATH", "/usr/bin:/bin").output().expect("it runs")
}

/// What the command prints with `--json`. It must accept its input.
pub(super) fn document(here: &Path, arguments: &str) -> Value {
    let output = run(here, &format!("{arguments} --json"));
    // A test program prints a heading first.
    let start = output.stdout.iter().position(|byte| *byte == b'{').unwrap_or(0);
    let document = serde_json::from_slice(&output.stdout[start..]).ok().filter(|_| output.status.code() != Some(2));
    document.unwrap_or_else(|| panic!("{arguments} in {}: {}", here.display(), String::from_utf8_lossy(&output.stderr)))
}

pub(super) fn read(file: &Path) -> Value {
    fs::read_to_string(file).expect("a file").parse().expect("JSON")
}

pub(super) fn list(value: &Value) -> &[Value] {
    value.as_array().expect("a list")
}

/// `found` may have further keys, and may lack counts of 0. Commands name the program by another path.
fn assert_has(found: &Value, stored: &Value, place: &str) {
    match stored {
        Value::Object(keys) => {
            for (key, value) in keys.iter().filter(|(key, _)| *key != "replay") {
                assert_has(&found[key], value, &format!("{place}.{key}"));
            }
        }
        Value::Array(items) => {
            assert_eq!(found.as_array().map(Vec::len), Some(items.len()), "{place}");
            list(found).iter().zip(items).for_each(|(found, item)| assert_has(found, item, place));
        }
        _ => assert!(found == stored || found.is_null() && *stored == 0, "{place} is {found}, and was {stored}"),
    }
}

/// Merges the shards in `here` into `report`, and compares the result with that of their release.
fn assert_merges_as_before(here: &Path, options: &str) -> Value {
    let (found, stored) =
        (document(here, &format!("merge out --out report {options}")), read(&here.join("merged.json")));
    for key in RESULTS.split(' ').filter(|key| stored.get(key).is_some()) {
        assert_has(&found[key], &stored[key], &format!("{}: {key}", here.display()));
    }
    assert_eq!(found["verdict"] == "failed", stored["failed_runs"] != 0, "{}", here.display());
    found
}

/// Changes the hash of the plans of each shard in `folder`, as if this version drew other ones.
pub(super) fn pretend_other_plans(folder: &Path) {
    for file in files_below(folder).iter().filter(|file| file.ends_with("progress.json")) {
        let mut progress = read(file);
        progress["campaign"]["plans"] = json!(1);
        progress["campaign"]["plans_anywhere"] = Value::Null;
        fs::write(file, progress.to_string()).expect("a file");
    }
}

#[test]
fn stored_shards_merge_to_their_results() {
    for here in copies("shards") {
        assert_merges_as_before(&here, "--no-shrink");
    }
}

#[test]
fn shards_of_other_plans_merge_to_their_results_and_give_no_tape_of_a_seed() {
    for here in copies("shards") {
        pretend_other_plans(&here);
        let found = assert_merges_as_before(&here, "--shrink-time 1s");
        assert_eq!((&found["other_plans"], &found["checkers"]), (&json!(true), &json!([])));
        assert!(found["warnings"].to_string().contains("cannot replay or shrink"), "{found}");
        let without_tape = list(&found["ways"]).iter().filter(|way| way["other_plan"] == true);
        let with_tape = list(&found["ways"]).len() - without_tape.clone().count();
        assert!(without_tape.into_iter().all(|way| way["shrunk"].to_string().contains("gives another run")), "{found}");
        // Only guided shards store tapes. For real servers, `merge` also tries the plans of 763e1a0f.
        let written = files_below(&here.join("report"));
        assert_eq!(written.iter().filter(|file| file.ends_with("original.json")).count(), with_tape);
        assert!(OF_SERVERS || (with_tape > 0) == (found["guided"] == true), "{found}");
    }
}

#[test]
fn a_campaign_goes_on_from_the_failures_in_a_stored_folder() {
    for here in copies("campaigns") {
        let options = fs::read_to_string(here.join("options")).expect("a file");
        let options = options.replace("--no-shrink", "");
        let stored = read(&here.join("out/campaign.json"));
        let found = if options.contains("--forever") {
            let next_seed = read(&here.join("out/progress.json"))["results"]["seeds"][0]["end"].clone();
            let found = document(&here, &format!("fuzz {options} --no-shrink --out out"));
            assert_eq!(found["first_seed"], next_seed);
            found
        } else {
            document(&here, &format!("fuzz {options} --no-shrink --against out"))
        };
        assert!(!list(&stored["ways"]).is_empty());
        for way in list(&stored["ways"]) {
            // If a run has failed in this way again, a warning gives today's signature for the stored one.
            let stored = way["signature"].as_str().expect("a signature");
            let renamed = format!("\"{stored}\" is an old signature. The failure now has \"");
            let mut warnings = list(&found["warnings"]).iter().filter_map(Value::as_str);
            let signature = warnings.find_map(|text| text.strip_prefix(&renamed)?.strip_suffix('"')).unwrap_or(stored);
            let now = list(&found["ways"]).iter().find(|now| now["signature"] == signature);
            // It is inconclusive if a stricter checker ends the run of its tape earlier.
            let is_open = now.is_some_and(|now| now["state"] == "ongoing" || now["state"] == "inconclusive");
            assert!(is_open, "{}: {way}\n{found}", here.display());
        }
    }
}

#[test]
fn the_tapes_in_stored_folders_play() {
    let mut played = 0;
    for here in copies("campaigns") {
        let options = fs::read_to_string(here.join("options")).expect("a file");
        let cluster = options.find("--cluster").map_or("", |start| &options[start..]);
        for file in files_below(&here).iter().filter(|file| file.extension().is_some_and(|end| end == "json")) {
            let tape = read(file);
            if tape.get("decisions").is_some() {
                let name = file.strip_prefix(&here).expect("a file in it").display();
                let found = document(&here, &format!("replay --tape {name} {cluster}"));
                assert!(found["events"].as_u64() > Some(0), "{name}: {found}");
                assert!(tape["expects"] == "clean" || found["failure"].is_object(), "{name}: {found}");
                played += 1;
            }
        }
    }
    assert!(played > 0 || !can_run());
}
