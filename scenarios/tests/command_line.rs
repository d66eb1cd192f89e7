//! Runs `raft-sim` as a user or a script does, and checks its output, errors and exit codes.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use serde_json::Value;

const CONF: &str = "{\"EToutStart\":150,\"EToutEnd\":400,\"HTout\":50\n}\n";
const PEERS: &str = r#"{"Peers":[
    {"P_id": 1, "Host":"tcp://127.0.0.1:8002"},
    {"P_id": 2, "Host":"tcp://127.0.0.1:8003"},
    {"P_id": 3, "Host":"tcp://127.0.0.1:8004"}
]}"#;

fn raft_sim(line: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_scenarios"));
    command.args(line.split_whitespace());
    // With the last one, replay lines would name `cargo run`.
    command.env_remove("RAFT_SIM_SEED").env_remove("RAFT_SIM_SEEDS").env_remove("CARGO_MANIFEST_DIR");
    command
}

fn output(line: &str) -> Output {
    raft_sim(line).output().expect("the command starts")
}

fn json(line: &str) -> Value {
    let output = output(line);
    assert_eq!(output.status.code(), Some(0), "{}", String::from_utf8_lossy(&output.stderr));
    serde_json::from_slice(&output.stdout).expect("one JSON document")
}

/// Runs a command that must fail with exit code 2, print nothing on stdout and one line on stderr. Returns that line.
fn complaint(mut command: Command) -> String {
    let output = command.output().expect("the command starts");
    let text = String::from_utf8(output.stderr).expect("text");
    assert_eq!(output.status.code(), Some(2), "{text}");
    assert!(output.stdout.is_empty());
    assert_eq!(text.lines().count(), 1, "{text}");
    text
}

/// Writes a file with `content`, and returns its path.
fn file(name: &str, content: &str) -> PathBuf {
    let path = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(name);
    fs::write(&path, content).expect("the test's folder can be written to");
    path
}

#[test]
fn a_clean_campaign_names_the_same_checkers_with_fail_fast() {
    let verdict = |line| {
        let text = String::from_utf8(output(line).stdout).expect("text");
        text.split_once("Nothing was violated").expect("a clean campaign").1.to_owned()
    };
    assert_eq!(verdict("fuzz --count 20 --fail-fast"), verdict("fuzz --count 20"));
    assert!(verdict("fuzz --count 1").contains("Subject::lease_vouchers"), "one seed shows less");
    assert!(!verdict("fuzz --count 20").contains("Subject::lease_vouchers"));
}

#[test]
fn wrong_usage_is_one_line_and_exit_2() {
    let lines = [
        ("fuzz --frobnicate", "--frobnicate"),
        ("frobnicate", "frobnicate"),
        ("fuzz --seeds 5..2", "5..2"),
        ("fuzz --seeds 5", "5..6"),
        ("fuzz --seeds five", "0..1000"),
        ("fuzz --count many", "whole number"),
        ("fuzz --count 1 --seeds 0..1", "--seeds"),
        ("fuzz --jobs 0", "--jobs"),
        ("fuzz --time 5", "90s"),
        ("fuzz --scenario none", "swarm"),
        ("fuzz --subject none", "raft-core"),
        ("fuzz --subject kvstore-go --scenario snapshots", "takes no part"),
        ("explore --subject kvstore-operators", "whose nodes share state"),
        ("explore --scenario elections", "settings of its own"),
        ("replay", "<SEED|TAPE>"),
        ("replay 0xzz", "0xzz"),
        ("fuzz --conf /no/such/file", "/no/such/file"),
    ];
    for (line, must_name) in lines {
        let text = complaint(raft_sim(line));
        assert!(text.contains(must_name), "{line}: {text}");
    }
}

#[test]
fn help_and_lists_fit_100_columns() {
    let verbs = ["--help", "fuzz --help", "replay --help", "shrink --help", "explain --help", "explore --help", "list"];
    for line in verbs.into_iter().chain(["merge --help", "regress --help", "check --help"]) {
        let text = String::from_utf8(output(line).stdout).expect("text");
        let longest = text.lines().max_by_key(|line| line.chars().count()).expect("lines");
        assert!(longest.chars().count() <= 100, "{line}: {longest}");
    }
}

#[test]
fn the_help_of_fuzz_explains_each_key_of_its_json() {
    let help = String::from_utf8(output("fuzz --help").stdout).expect("text");
    let (_, keys) = help.split_once("It has these keys:").expect("a list of keys");
    let explained =
        Vec::from_iter(keys.lines().filter_map(|line| line.split_once(": ")).flat_map(|it| it.0.split(',')));
    for key in json("fuzz --count 2 --json").as_object().expect("an object").keys() {
        assert!(explained.iter().any(|name| name.trim() == key), "fuzz --help lacks the key {key}");
    }
}

#[test]
fn the_heads_of_replays_and_searches_fit_100_columns() {
    for command in (0..10).map(|seed| format!("replay {seed}")).chain(["explore --depth 2".to_owned()]) {
        let text = String::from_utf8(output(&command).stdout).expect("text");
        let longest = text.lines().take_while(|line| !line.is_empty()).map(|line| line.chars().count()).max();
        assert!(longest.expect("lines") <= 100, "{command}: {text}");
    }
}

#[test]
fn an_unknown_variable_is_refused() {
    let mut command = raft_sim("fuzz --count 1");
    command.env("RAFT_SIM_SEDE", "1");
    assert!(complaint(command).contains("RAFT_SIM_SEDE"));
}

#[test]
fn a_broken_file_is_named_with_line_and_field() {
    let conf = file("broken_conf.json", "{\"EToutStart\":150,\n\"EToutEnd\":\"later\",\"HTout\":50}");
    let text = complaint(raft_sim(&format!("fuzz --count 1 --conf {}", conf.display())));
    assert!(text.contains("broken_conf.json:2:") && text.contains("EToutEnd"), "{text}");
    let peers = file("broken_peers.json", &PEERS.replace("tcp://127.0.0.1:8003", "8003"));
    let text = complaint(raft_sim(&format!("fuzz --count 1 --peers {}", peers.display())));
    assert!(text.contains("broken_peers.json:3:") && text.contains("Host"), "{text}");
}

#[test]
fn the_hash_does_not_depend_on_the_number_of_jobs() {
    let one = json("fuzz --count 40 --jobs 1 --json");
    let three = json("fuzz --count 40 --jobs 3 --json");
    for field in ["trace_hash", "events", "deliveries", "elections", "commits", "faults"] {
        assert_eq!(one[field], three[field], "{field}");
    }
}

#[test]
fn a_replay_has_the_hash_of_its_run() {
    let campaign = json("fuzz --seeds 17..18 --json");
    let replay = json("replay 0x11 --json");
    assert_eq!(campaign["trace_hash"], replay["trace_hash"]);
    assert_eq!(campaign["events"], replay["events"]);
    assert_eq!(replay["seed"], 17);
    assert!(replay["failure"].is_null());
}

/// What is shown of a failure is tested elsewhere, with a planted one, because no seed of the default scenario fails.
#[test]
fn a_trace_is_written_in_each_format() {
    let text = |format: &str| {
        let output = output(&format!("replay 0x11 --scenario elections --trace {format}"));
        assert_eq!(output.status.code(), Some(0));
        String::from_utf8(output.stdout).expect("text")
    };
    let lines: Vec<Value> =
        text("json").lines().map(|line| serde_json::from_str(line).expect("a JSON document a line")).collect();
    for (event, line) in lines.iter().enumerate() {
        assert_eq!(line["event"], event);
        assert!(line["kind"].is_string() && line["at_ns"].is_u64(), "{line}");
        assert!(line["cause"].is_null() || line["cause"].as_u64() < Some(event as u64), "{line}");
    }
    assert!(lines.iter().any(|line| line["changes"][0]["role"] == "leader"));
    assert!(text("shiviz").starts_with("(?<time>"));
    assert!(text("mermaid").starts_with("sequenceDiagram\n"));
    assert!(text("full").lines().count() > text("short").lines().count());
    check_perfetto(&serde_json::from_str(&text("perfetto")).expect("one JSON document"), &lines);
}

/// People compare the lines with the timeline and with the decisions of a tape, where the first client is `c1`.
#[test]
fn json_lines_name_requests_as_timelines_and_tapes_do() {
    let output = output("replay 0x2a --trace json");
    let text = String::from_utf8(output.stdout).expect("text");
    let lines = text.lines().map(|line| serde_json::from_str::<Value>(line).expect("a JSON document a line"));
    let asked: Vec<Value> = lines.filter(|line| line["kind"] == "ask").collect();
    assert!(!asked.is_empty());
    for line in asked {
        let (client, number) = (line["client"].as_u64(), line["number"].as_u64());
        let (client, number) = (client.expect("a client") + 1, number.expect("a number") + 1);
        assert_eq!(line["request"], format!("c{client} #{number}"));
    }
}

/// The trace-event format: times in microseconds, slices with a length, and two ends for each flow.
fn check_perfetto(trace: &Value, records: &[Value]) {
    let events = trace["traceEvents"].as_array().expect("a list of events");
    let of_phase = |phase: &str| events.iter().filter(|event| event["ph"] == phase).collect::<Vec<_>>();
    assert!(of_phase("X").iter().all(|slice| slice["dur"].is_u64()) && of_phase("X").len() > 3);
    assert!(!of_phase("C").is_empty() && !of_phase("M").is_empty());
    let (starts, ends) = (of_phase("s"), of_phase("f"));
    assert!(!starts.is_empty() && starts.len() == ends.len());
    for (start, end) in starts.iter().zip(ends) {
        assert_eq!(start["id"], end["id"]);
        assert!(start["ts"].as_u64() <= end["ts"].as_u64());
        let record = &records[end["id"].as_u64().expect("an event") as usize];
        assert_eq!(end["ts"].as_u64(), record["at_ns"].as_u64().map(|at_ns| at_ns / 1_000));
    }
    let requests: Vec<_> = events.iter().filter(|event| event["cat"] == "request").collect();
    assert!(!requests.is_empty());
    let lane = |event: &Value| (event["pid"].as_u64(), event["tid"].as_u64());
    let mut ends_us = std::collections::BTreeMap::new();
    for request in requests {
        let name = of_phase("M").into_iter().find(|name| lane(name) == lane(request)).expect("a lane with a name");
        assert!(name["args"]["name"].as_str().is_some_and(|name| name.starts_with('c')), "{name}");
        let [from_us, for_us] = ["ts", "dur"].map(|field| request[field].as_u64().expect("a time"));
        assert!(ends_us.insert(lane(request), from_us + for_us) <= Some(from_us), "it overlaps: {request}");
    }
    for pair in events.windows(2).filter(|pair| pair[1]["ph"] == "s" || pair[1]["ph"] == "f") {
        let is_at_slice = pair[0]["ph"] == "X" && ["ts", "tid"].iter().all(|field| pair[0][field] == pair[1][field]);
        assert!(is_at_slice, "each end of a flow has its own slice: {pair:?}");
    }
}

#[test]
fn a_run_is_written_as_a_page() {
    let path = file("run.html", "");
    let output = output(&format!("replay 0x11 --scenario elections --html {}", path.display()));
    assert_eq!(output.status.code(), Some(0), "{}", String::from_utf8_lossy(&output.stderr));
    let page = fs::read_to_string(path).expect("a page");
    assert!(page.starts_with("<!doctype html>") && page.contains("raft-core in the scenario elections, seed 0x11"));
}

#[test]
fn the_page_of_a_campaign_lists_new_failures_first_and_links_to_earlier_runs() {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("campaign-pages");
    let (first, second) = (folder.join("first"), folder.join("second"));
    let fuzz = |options: &str| output(&format!("fuzz --subject kvstore-go {options}"));
    fuzz(&format!("--count 20 --out {}", first.display()));
    fuzz(&format!("--seeds 20..40 --no-shrink --against {} --out {}", first.display(), second.display()));
    let page = fs::read_to_string(second.join("index.html")).expect("a page");
    for text in ["Seeds from 0x14 on", "Since the earlier campaign", "href=\"../first/kvstore-go-", "--html run.html"] {
        assert!(page.contains(text), "{text} in {page}");
    }
    assert!(page.rfind("<b>new").expect("a new failure") < page.find("<b>ongoing").expect("an ongoing failure"));
}

#[test]
fn a_page_shows_a_run_beside_that_of_another_page() {
    let (first, second) = (file("first.html", ""), file("second.html", ""));
    let first_seed = output(&format!("replay 0x11 --scenario elections --html {} --json", first.display()));
    assert_eq!(first_seed.status.code(), Some(0), "{}", String::from_utf8_lossy(&first_seed.stderr));
    let beside = |other: &Path| {
        format!("replay 0x12 --scenario elections --html {} --beside {}", second.display(), other.display())
    };
    assert_eq!(output(&beside(&first)).status.code(), Some(0));
    let page = fs::read_to_string(&second).expect("a page");
    for seed in ["seed 0x11", "seed 0x12"] {
        assert!(page.contains(&format!("raft-core in the scenario elections, {seed}")), "{seed}");
    }
    let no_page = output(&beside(&file("notes.txt", "no page")));
    assert_eq!(no_page.status.code(), Some(2));
    assert!(String::from_utf8_lossy(&no_page.stderr).contains("notes.txt: this is no HTML report of a run"));
}

#[test]
fn a_clean_seed_has_nothing_to_explain() {
    assert!(json("explain 0x11 --json")["failure"].is_null());
    assert!(String::from_utf8(output("explain 0x11").stdout).expect("text").contains("does not fail"));
}

#[test]
fn the_document_of_a_campaign_has_every_field_that_scripts_rely_on() {
    let document = json("fuzz --seeds 5..25 --json");
    assert_eq!(document["scenario"], "swarm");
    assert_eq!(document["subject"], "raft-core");
    assert_eq!(document["first_seed"], 5);
    assert_eq!(document["runs"], 20);
    assert_eq!(document["unknown"], 0);
    assert_eq!(document["version"], env!("CARGO_PKG_VERSION"));
    for field in ["events", "deliveries", "virtual_ms", "elections", "commits", "recoveries"] {
        assert!(document[field].as_u64() > Some(0), "{field}");
    }
    assert!(document["wall_ms"].is_u64());
    assert_eq!(document["failures"], Value::Array(Vec::new()));
    assert!(document["faults"]["crash"].is_u64());
    assert!(document["features"].is_object());
    // Marks of any Raft, some of which twenty runs reach, and marks of this subject, which are not counted as features
    // too.
    assert!(document["marks"]["tail_truncated"].as_u64() > Some(0));
    assert!(document["marks"]["hint_skips_term"].is_u64() && document["features"]["hint_skips_term"].is_null());
    assert_eq!(document["never_met"], Value::Array(Vec::new()));
    let nodes: Vec<u64> = document["nodes"].as_array().into_iter().flatten().filter_map(Value::as_u64).collect();
    assert!(nodes.len() == 2 && nodes[0] <= nodes[1] && nodes[0] >= 1 && nodes[1] <= 7, "{nodes:?}");
}

#[test]
fn the_files_of_a_real_cluster_decide_its_size_and_timeouts() {
    let peers = file("peers.json", PEERS);
    let run = |conf: &str| {
        let conf = file(&format!("conf{}.json", conf.len()), conf);
        json(&format!("fuzz --count 20 --json --conf {} --peers {}", conf.display(), peers.display()))
    };
    let usual = run(CONF);
    assert_eq!(usual["nodes"], serde_json::json!([3, 3]));
    assert_eq!(usual["trace_hash"], run(CONF)["trace_hash"]);
    assert_ne!(usual["trace_hash"], run(&CONF.replace("150", "1500").replace("400", "4000"))["trace_hash"]);
}

#[test]
fn the_example_files_of_a_cluster_work() {
    let examples = concat!(env!("CARGO_MANIFEST_DIR"), "/../kvstore/examples");
    let run = json(&format!("fuzz --count 5 --json --conf {examples}/raft_conf.json --peers {examples}/peers.json"));
    assert_eq!(run["nodes"], serde_json::json!([5, 5]));
}

#[test]
fn a_lone_server_need_not_meet_faults_between_servers() {
    let peers = file("lone_peer.json", "{\"Peers\":[{\"P_id\":1,\"Host\":\"tcp://127.0.0.1:8002\"}]}");
    let document = json(&format!("fuzz --count 2000 --json --peers {}", peers.display()));
    assert_eq!(document["nodes"], serde_json::json!([1, 1]));
    assert!(document["faults"]["partition"].is_null() && document["faults"]["torn_write"].as_u64() > Some(0));
}

#[test]
fn the_summary_says_what_was_done_and_nothing_else_is_printed_into_a_pipe() {
    let output = output("fuzz --count 20");
    let text = String::from_utf8(output.stdout).expect("text");
    assert!(output.stderr.is_empty(), "progress belongs on a terminal");
    for word in ["20 from 0x0", "election safety", "crashes", "Nothing was violated", "Next"] {
        assert!(text.contains(word), "{word}: {text}");
    }
}

#[test]
fn the_environment_chooses_seeds_unless_the_command_line_does() {
    let mut command = raft_sim("fuzz --json");
    let output = command.env("RAFT_SIM_SEED", "0x11").output().expect("the command starts");
    let document: Value = serde_json::from_slice(&output.stdout).expect("one JSON document");
    assert_eq!((&document["first_seed"], &document["runs"]), (&Value::from(17), &Value::from(1)));
}

#[test]
fn the_command_that_replays_a_failure_names_the_subject_and_its_files() {
    let (conf, peers) = (file("go_conf.json", CONF), file("go_peers.json", PEERS));
    let files = format!("--conf {} --peers {}", conf.display(), peers.display());
    let output = output(&format!("fuzz --subject kvstore-go --count 30 --json {files}"));
    let document: Value = serde_json::from_slice(&output.stdout).expect("one JSON document");
    assert_eq!((&document["subject"], &document["nodes"]), (&"kvstore-go".into(), &serde_json::json!([3, 3])));
    let failure = &document["failures"][0];
    let (program, replay) = failure["replay"].as_str().and_then(|command| command.split_once(' ')).expect("a command");
    let hide = sim::__private::private_paths::hide;
    assert_eq!(program, hide(env!("CARGO_BIN_EXE_scenarios")));
    assert!(replay.contains("--subject kvstore-go") && replay.contains(&hide(&files)), "{replay}");
    let again: Value =
        serde_json::from_slice(&raft_sim(&format!("{replay} --json")).output().expect("it starts").stdout)
            .expect("one JSON document");
    assert_eq!(again["failure"]["signature"], failure["signature"]);
    // For people, the replay ends with the commands that explain and shrink the same run.
    let text = String::from_utf8(raft_sim(replay).output().expect("it starts").stdout).expect("text");
    let run = replay.strip_prefix("replay ").expect("a replay");
    let has = |verb| hide(&text).contains(&format!("{program} {verb} {run}"));
    assert!(has("explain") && has("shrink"), "{text}");
}

#[test]
fn help_says_what_to_do_with_a_failure_and_what_exit_codes_mean() {
    let text = String::from_utf8(output("--help").stdout).expect("text");
    for words in ["raft-sim replay SEED", "Exit codes", "RAFT_SIM_SEED="] {
        assert!(text.contains(words), "{words}: {text}");
    }
}

#[test]
fn a_campaign_without_runs_is_an_error() {
    let output = output("fuzz --count 0");
    let text = String::from_utf8(output.stderr).expect("text");
    assert!(output.stdout.is_empty() && text.contains("--count: 0 runs"), "{text}");
    assert_eq!(output.status.code(), Some(2));
}

#[test]
fn list_names_scenarios_checkers_and_faults() {
    let document = json("list --json");
    let names = |field: &str| -> Vec<String> {
        document[field].as_array().into_iter().flatten().map(|row| row["name"].to_string()).collect()
    };
    for scenario in ["\"swarm\"", "\"elections\"", "\"replication\""] {
        assert!(names("scenarios").contains(&scenario.to_owned()));
    }
    assert!(names("checkers").len() >= 9 && names("faults").len() >= 11);
    assert!(String::from_utf8(output("list").stdout).expect("text").contains("(default)"));
}

#[test]
fn list_states_properties_in_standard_terms() {
    let checkers = json("list --json")["checkers"].to_string();
    for term in
        ["validity", "agreement", "is linearizable", "up-to-date", "steps down", "ReadIndex", "leadership transfer"]
    {
        assert!(checkers.contains(term), "{term}: {checkers}");
    }
}

#[test]
fn a_time_limit_ends_a_campaign_early_and_clean() {
    let document = json("fuzz --count 1000000000 --time 300ms --json");
    assert!(document["runs"].as_u64() < Some(1_000_000_000));
}

/// Sends the signal with the command `kill`, which every Unix has.
#[cfg(unix)]
#[test]
fn ctrl_c_still_prints_the_summary_so_far() {
    use std::process::Stdio;
    use std::time::Duration;

    let interrupt_after = |seconds| {
        let running = raft_sim("fuzz --count 1000000000").stdout(Stdio::piped()).spawn().expect("the command starts");
        std::thread::sleep(Duration::from_secs(seconds));
        let killed = Command::new("kill").args(["-INT", &running.id().to_string()]).status().expect("kill starts");
        assert!(killed.success());
        running.wait_with_output().expect("it ends")
    };
    // Before the campaign begins, the signal just ends the process. On a busy machine, that can take seconds.
    let mut outputs = [1, 4, 16].into_iter().map(interrupt_after);
    let output = outputs.find(|output| output.status.code().is_some()).expect("a campaign that has begun");
    let text = String::from_utf8(output.stdout).expect("text");
    assert_eq!(output.status.code(), Some(6));
    assert!(text.contains("INCOMPLETE: a signal has interrupted") && text.contains("No run failed"), "{text}");
}

#[test]
fn an_error_of_score_names_the_folder_the_bug_or_the_file() {
    let folder = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("bugs");
    fs::create_dir_all(&folder).expect("the test's folder can be written to");
    fs::write(folder.join("X1-odd.patch"), "what: odd\ncost: free\ndiff --git a/x b/x\n").expect("a file");
    let odd = format!("score --bugs-dir {}", folder.display());
    assert!(complaint(raft_sim(&odd)).contains("X1-odd.patch: line 2: cost: 'free'"));
    assert!(complaint(raft_sim("score --bugs-dir /nowhere")).contains("--bugs-dir: /nowhere"));
    assert!(complaint(raft_sim("score --bugs E99")).contains("--bugs: there is no 'E99'"));
    let before = file("before.json", "{\"bugs\": 3}");
    let against = format!("score --against {}", before.display());
    assert!(complaint(raft_sim(&against)).contains("before.json: invalid type"));
}

#[test]
fn a_run_under_pct_repeats_itself_and_states_its_probability() {
    let fuzz = json("fuzz --engine pct --depth 2 --events 300 --seeds 5..6 --json");
    let replay = json("replay 5 --engine pct --depth 2 --events 300 --json");
    assert_eq!(fuzz["trace_hash"], replay["trace_hash"]);
    assert_ne!(fuzz["trace_hash"], json("replay 5 --json")["trace_hash"]);
    let text = String::from_utf8(output("fuzz --engine pct --count 3").stdout).expect("text");
    assert!(text.contains("pct, depth 3") && text.contains("probability of at least 1"), "{text}");
}

#[test]
fn a_depth_without_pct_is_refused() {
    let refused = output("fuzz --depth 3 --count 1");
    assert_eq!(refused.status.code(), Some(2));
    assert!(String::from_utf8_lossy(&refused.stderr).contains("--depth"));
}

#[test]
fn a_search_says_which_runs_it_covered() {
    let found = json("explore --depth 4 --json");
    assert_eq!((&found["verdict"], &found["covered_depth"]), (&Value::from("clean"), &Value::from(4)));
    assert!(found["states_by_elections"][1].as_u64() > Some(0), "{found}");
    assert_eq!(found["states"], json("explore --depth 4 --all-orders --json")["states"]);
    let text = String::from_utf8(output("explore --depth 3 --faults crash=2,loss --commands 1").stdout).expect("text");
    assert!(text.contains("All runs of up to 3 events: clean"), "{text}");
}

#[test]
fn a_search_that_reaches_its_limit_of_states_is_not_clean() {
    let found = output("explore --depth 6 --states 100");
    assert_eq!(found.status.code(), Some(6));
    assert!(String::from_utf8_lossy(&found.stdout).contains("UNKNOWN"));
}

#[test]
fn an_unknown_fault_of_explore_is_refused() {
    let refused = output("explore --faults gremlins");
    assert_eq!(refused.status.code(), Some(2));
    assert!(String::from_utf8_lossy(&refused.stderr).contains("gremlins"));
}

#[test]
fn growth_counts_as_active_only_if_a_run_was_long() {
    let checkers = |seeds: &str| {
        let report = output(&format!("fuzz --subject kvstore --jobs 1 --verbose --seeds {seeds}")).stdout;
        let report = String::from_utf8(report).expect("text");
        let (active, idle) = report.split_once("The others need more").expect("some checkers are idle");
        (active.contains("growth"), idle.contains("more seeds, for a long run     growth"))
    };
    // Seed 99 is the first long run. The report takes a close look at only the first 20 seeds.
    assert_eq!(checkers("78..99"), (false, true));
    assert_eq!(checkers("78..100"), (true, false));
    assert_eq!(checkers("99..100"), (true, false));
}
