//! What a campaign of real servers says that it has tested, and which runs it saves.

use std::fs;

use crate::project::{Project, assert_has};

const LIGHT: &str = "faults = { runs = 'light', classes = [], duration = '400ms' }";
const KILL: &str = "faults = { runs = 'light', classes = [], duration = '600ms', \
    planned = [{ class = 'process_crash', at = '300ms', for = '10ms', nodes = [1] }] }";

fn project() -> Option<Project> {
    Project::new("cc -pthread", "chatty.c")
}

/// Writes `chatty.toml`. Clients ask only the first of its two servers. The file leaves nothing to a trial, in which
/// some habits would take long.
fn describe(project: &Project, habit: &str, more: &str) {
    let text = format!(
        "nodes = 2\ncommand = './server {{id}} {habit}'\ntimeout = '100ms'\ndate = 2027-01-15T08:00:00Z\n{more}\n\
         [workload]\nprotocol = 'http'\nmachines = 0\nport = 8000\nget = 'GET /{{key}}'\n\
         put = 'PUT /{{key}}/{{value}}'\nnodes = [1]"
    );
    fs::write(project.folder.join("chatty.toml"), text).expect("the folder is writable");
}

/// Requests explain work, and their rate follows from the timeout.
fn describe_with_few_requests(project: &Project, habit: &str, more: &str) {
    describe(project, habit, more);
    let file = project.folder.join("chatty.toml");
    let text = fs::read_to_string(&file).expect("it was just written").replace("'100ms'", "'1s'");
    fs::write(file, text).expect("the folder is writable");
}

fn fuzz(project: &Project, options: &str, code: i32) -> String {
    project.run(&format!("./raft-sim fuzz --cluster chatty.toml --jobs 1 --no-shrink {options}"), code)
}

#[test]
fn goals_count_runs_without_the_set_up_and_survive_shards() {
    let Some(project) = project() else { return };
    let goals = "ready = true\nfirst_starts = 'none'\ngoal = [{ name = 'compaction', log = 'compacted' }, \
        { name = 'empty', log = 'is empty' }, { name = 'probe', file = 'pr*' }, { name = 'renamed', file = 'values' }]";
    describe(&project, "compact", &format!("{KILL}\n{goals}"));
    for shard in 0..2 {
        fuzz(&project, &format!("--count 2 --shard {shard}/2 --out shards"), 0);
    }
    for text in [fuzz(&project, "--count 2 --verbose", 6), project.run("./raft-sim merge shards --verbose", 6)] {
        assert_has(&text, "server_restart… 2\n…file_replaced_or_removed…2 of 2 runs: compaction…0 of 2 runs: empty");
        assert_has(&text, "2 of 2 runs: probe…2 of 2 runs: renamed…CPU time…never met the goal \"empty\".");
        assert!(!text.contains("Warning") && !text.contains("set-up 0%"), "{text}");
    }
    assert_has(&project.run("./raft-sim merge shards --json", 6), "\"cpu_ms\"…\"idle\"…\"goals\"…\"compaction\": 2");
}

/// Makes a folder with a copy of the server and its file, and runs one of two shards in it.
fn run_shard_in(project: &Project, folder: &str, shard: u8) {
    project.run(&format!("mkdir -p {folder}"), 0);
    project.run(&format!("cp server chatty.toml {folder}"), 0);
    let options = format!("--cluster chatty.toml --count 2 --jobs 1 --shard {shard}/2 --out shards");
    project.run(&format!("env -C {folder} ../raft-sim fuzz {options}"), 0);
}

#[test]
fn shards_merge_after_path_and_the_folder_have_changed() {
    let Some(project) = project() else { return };
    describe(&project, "plain", LIGHT);
    run_shard_in(&project, "one", 0);
    run_shard_in(&project, "two", 1);
    project.run("env -C one PATH=/usr/bin:/usr ../raft-sim merge shards ../two", 0);
    project.run("mkdir all", 0);
    project.run("cp -r one/shards two/shards all", 0);
    project.run("env -C all ../raft-sim merge .", 0);
    project.run("mv one moved", 0);
    project.run("rm chatty.toml", 0);
    project.run("./raft-sim merge moved two", 0);
    project.run("./raft-sim merge all", 2);
    project.run("./raft-sim merge all --cluster moved/chatty.toml", 0);
    project.run("strip moved/server", 0);
    assert_has(&project.run("./raft-sim merge moved two", 2), "other plans");
}

#[test]
fn a_shard_of_an_earlier_version_merges_with_a_new_one() {
    let Some(project) = project() else { return };
    describe(&project, "plain", LIGHT);
    for shard in 0..2 {
        fuzz(&project, &format!("--count 2 --shard {shard}/2 --out shards"), 0);
    }
    let old_form = r#"s/,"(plans_anywhere|started_in)":[^,]*//g"#;
    project.run(&format!("sed -Ei {old_form} shards/shard-0-of-2/progress.json"), 0);
    project.run("./raft-sim merge shards", 0);
}

#[test]
fn a_campaign_warns_if_no_server_restarts_or_drops_more_than_a_temporary_file() {
    let Some(project) = project() else { return };
    describe(&project, "plain", LIGHT);
    assert_has(&fuzz(&project, "--count 2", 0), "Warning: no server was restarted…Warning: no server replaced");
    describe(&project, "plain", KILL);
    assert_has(&fuzz(&project, "--count 2", 0), "  faults…crashes 2");
    let text = fuzz(&project, "--count 2 --json", 0);
    assert_has(&text, "warning: no server replaced…\"server_restart\": 2…\"repeated_runs\": 0");
    assert!(!text.contains("was restarted"), "{text}");
}

#[test]
fn a_campaign_with_an_operation_that_always_fails_is_incomplete() {
    let Some(project) = project() else { return };
    for (method, code) in [("TYPO", 6), ("DELETE", 0)] {
        describe(&project, "plain", LIGHT);
        let file = project.folder.join("chatty.toml");
        let text = fs::read_to_string(&file).unwrap();
        fs::write(file, format!("{text}\ndelete = '{method} /{{key}}/0'")).unwrap();
        let text = fuzz(&project, "--count 2 --without liveness", code);
        assert_eq!(text.contains("never met a successful delete"), code == 6, "{text}");
        assert!(!text.contains("compare-and-set"), "{text}");
    }
}

#[test]
fn summaries_and_merged_shards_count_the_successes_of_each_operation() {
    let Some(project) = project() else { return };
    describe(&project, "plain", LIGHT);
    assert_has(&fuzz(&project, "--count 2", 0), "  successes   get … of …, put … of …  refused     0 of ");
    let requests = |text: String| text.split_once("\"requests\": [").unwrap().1.split_once(']').unwrap().0.to_owned();
    let whole = requests(fuzz(&project, "--count 2 --json", 0));
    assert_has(&whole, "\"get\"…\"tried\"…\"succeeded\"…\"put\"…\"refused\": 0");
    for shard in 0..2 {
        fuzz(&project, &format!("--count 2 --shard {shard}/2 --out shards"), 0);
    }
    assert_eq!(requests(project.run("./raft-sim merge shards --json", 0)), whole);
}

#[test]
fn the_summary_names_a_declared_operation_that_no_run_has_tried() {
    let Some(project) = project() else { return };
    describe(&project, "plain", "faults = { runs = 'dense', classes = [], duration = '200ms' }");
    project.edit("chatty.toml", "nodes = [1]", "nodes = [1]\nclients = 2\ndelete = 'PUT /{key}/0'");
    // Half of the dense runs have no delete.
    let summary = |seed: u64| fuzz(&project, &format!("--seeds {seed}..{}", seed + 1), 0);
    let mut summaries = (0..30).map(summary).inspect(|text| assert_has(text, "  successes   delete "));
    assert!(summaries.any(|text| text.contains("delete NOT TESTED, get ")));
}

/// A queue in the client itself, which only pretends to use the server's disk. The reply with its first message is lost.
const QUEUE: &str = "
import json, sys
queue, outcomes = [], ['info']
open('jobs', 'wb', 0).write(b'none')
for call in map(json.loads, sys.stdin):
    result = {'id': call['id'], 'type': 'ok', 'value': None}
    if call['f'] == 'enqueue':
        queue.append(call['value'])
    if call['f'] == 'dequeue' and queue:
        result.update(value=queue.pop(0), type=outcomes.pop() if outcomes else 'ok')
    print(json.dumps(result), flush=True)
";

#[test]
fn a_campaign_without_any_verdict_is_incomplete() {
    let Some(project) = project() else { return };
    let text = format!(
        "nodes = 1\ncommand = './server 1 plain'\ntimeout = '100ms'\n{LIGHT}\n[[workload]]\nname = 'jobs'\n\
         kind = 'queue'\nprotocol = 'program'\ncommand = '/usr/bin/python3 {{dir}}/jobs.py'\nconcurrent = true"
    );
    fs::write(project.folder.join("chatty.toml"), text).unwrap();
    fs::write(project.folder.join("jobs.py"), QUEUE).unwrap();
    assert_has(&fuzz(&project, "--count 2", 6), "the workload jobs (2 without a verdict)…no run has a verdict");
    assert_has(&fuzz(&project, "--count 1", 6), "no run has a verdict");
    assert_has(&project.run("./raft-sim replay 0 --cluster chatty.toml", 0), "history has no verdict");
    fs::write(project.folder.join("jobs.py"), QUEUE.replace("'info'", "")).unwrap();
    assert!(!fuzz(&project, "--count 2", 0).contains("may hide"));
}

#[test]
fn a_campaign_names_the_choices_that_no_run_had() {
    let Some(project) = project() else { return };
    describe(&project, "plain", &format!("{LIGHT}\nenv.SIZE = '{{size}}'\nchoices.size = [0, 1, 2, 3, 4, 5, 6, 7]"));
    let text = fuzz(&project, "--count 3", 0);
    assert_eq!(text.matches(": size = ").count(), 7, "{text}");
    assert!((4..7).contains(&text.matches("NOT TESTED: size = ").count()), "{text}");
}

#[test]
fn a_failure_is_confirmed_once_and_a_known_one_never() {
    let Some(project) = project() else { return };
    describe(&project, "exit", LIGHT);
    assert_has(&fuzz(&project, "--count 4 --json --out first", 4), "\"repeated_runs\": 1,…\"failed_runs\": 4");
    assert_has(&fuzz(&project, "--count 4 --json --known first", 6), "\"repeated_runs\": 0,…\"known_failures\": 4");
}

#[test]
fn a_limit_of_time_replaces_the_default_number_of_seeds_if_some_request_is_served() {
    let Some(project) = project() else { return };
    describe(&project, "exit", LIGHT);
    assert_has(&fuzz(&project, "--time 1h --enough 101", 4), "100 from 0x0 on");
    describe(&project, "tire", LIGHT);
    assert_has(&fuzz(&project, "--time 1h --enough 101", 4), "101 from 0x0 on");
    let without_clients = "nodes = 2\ntimeout = '100ms'\nraft = 'facts'\n\
        command = 'sh -c \"echo raft-fact: leader term=1 :end; exec sleep 999\"'";
    fs::write(project.folder.join("chatty.toml"), without_clients).expect("the folder is writable");
    assert_has(&fuzz(&project, "--time 1h --enough 101", 1), "101 from 0x0 on");
}

#[test]
fn one_seed_is_shrunk_only_on_request_into_a_folder_with_the_name_of_its_file() {
    let Some(project) = project() else { return };
    describe(&project, "exit", LIGHT);
    let folder = project.folder.join("target/raft-sim/cluster-chatty-0x1");
    for shrinks in [0, 1] {
        project.run(&format!("env RAFT_SIM_SEED=1 RAFT_SIM_SHRINK={shrinks} ./raft-sim fuzz --cluster chatty.toml"), 4);
        assert_eq!(folder.join("tape.json").exists(), shrinks == 1);
    }
    let tape = fs::read_to_string(folder.join("original.json")).unwrap();
    assert!(!tape.contains("\"goal\"") && !tape.contains("storm_after"), "{tape}");
}

#[test]
fn a_storm_ends_with_who_sends_what() {
    let Some(project) = project() else { return };
    describe(&project, "storm", &format!("storm_after = 300\n{LIGHT}"));
    let text = fuzz(&project, "--count 1", 3);
    assert_has(&text, "runaway…a storm of messages…n1 to n2:7000: …Datagram, such as again?");
    assert_has(&text, "n2:7000 to n1: …Datagram, such as no…raise storm_after");
}

#[test]
fn a_storm_does_not_hide_lost_writes() {
    let Some(project) = project() else { return };
    // The last request before the final reads comes before the storm.
    let faults = "storm_after = 100\nfaults = { runs = 'light', classes = [], duration = '10s' }";
    for (habit, code, expected) in [
        ("late-storm-forget", 1, "linearizability…had already failed runaway: …a storm of messages"),
        ("late-storm-refuse", 3, "a storm of messages…The data was not read"),
    ] {
        describe_with_few_requests(&project, habit, faults);
        let text = fuzz(&project, "--count 1", code).split_whitespace().collect::<Vec<_>>().join(" ");
        assert_has(&text, expected);
        assert!(!text.contains("raise storm_after") && !text.contains("thresholds"), "{text}");
    }
}

#[test]
fn tracebacks_are_counted_and_fail_a_run_on_request() {
    let Some(project) = project() else { return };
    describe(&project, "raise", LIGHT);
    fuzz(&project, "--count 1 --shard 0/1 --out shards", 0);
    assert_has(&project.run("./raft-sim merge shards", 0), "tracebacks … times: KeyError: #");
    describe(&project, "raise", &format!("fail_on = ['KeyError']\n{LIGHT}"));
    assert_has(&fuzz(&project, "--count 1", 4), "the server prints \"KeyError\"…fail_on…| KeyError: ");
    // This line never ends.
    describe(&project, "mumble", &format!("fail_on = ['KeyError']\n{LIGHT}"));
    assert_has(&fuzz(&project, "--count 1", 4), "the server prints \"KeyError\"");
    describe(&project, "raise", &format!("fail_on = ['']\n{LIGHT}"));
    assert_has(&fuzz(&project, "--count 1", 2), "fail_on: each element must be one line");
}

#[test]
fn an_endless_loop_of_errors_is_a_stall_that_begins_with_its_line() {
    let Some(project) = project() else { return };
    describe(&project, "babble", LIGHT);
    assert_has(&fuzz(&project, "--count 1", 3), "stalled…times like n1: KeyError…The last news…Their threads");
}

#[test]
fn the_exit_code_of_a_panic_fails_a_shutdown_whatever_the_server_prints() {
    let Some(project) = project() else { return };
    for (habit, code) in [("quit-101", 4), ("quit-2", 4), ("quit-134", 4), ("quit-1", 0), ("quit-143", 0)] {
        describe(&project, habit, &KILL.replace("process_crash", "rolling_upgrade"));
        assert_eq!(fuzz(&project, "--count 1", code).contains("It was shutting down"), code == 4);
    }
}

#[test]
fn sigterm_ends_a_slow_run_with_the_summary() {
    let Some(project) = project() else { return };
    describe(&project, "crawl", LIGHT);
    let command = "timeout --preserve-status 2 ./raft-sim fuzz --cluster chatty.toml --seeds 1..3 --jobs 1";
    assert_has(&project.run(command, 6), "a signal has interrupted the campaign after 0 seeds");
}

#[test]
fn transfers_heartbeats_and_bursts_are_no_storm() {
    let Some(project) = project() else { return };
    let dense = "faults = { runs = 'dense', classes = [], requests = 400 }";
    for (habit, faults) in [("transfer", LIGHT), ("heartbeat", LIGHT), ("replicate", dense)] {
        describe(&project, habit, &format!("storm_after = 300\n{faults}"));
        fuzz(&project, "--count 1", 0);
    }
}

#[test]
fn much_work_fails_a_run_early_only_if_a_fact_repeats() {
    let Some(project) = project() else { return };
    let faults = "faults = { runs = 'light', classes = [], duration = '60s' }";
    describe(&project, "toil-endless-fact-refuse", &format!("storm_after = 300\n{faults}"));
    let text = fuzz(&project, "--count 1", 3);
    assert_has(&text, "servers repeat the same work without progress…new requests are not carried out");
    assert_has(&text, "has kept stating:…| n1: raft-fact: snapshot index=7 :end");
}

#[test]
fn a_loop_without_facts_fails_at_the_deadline_with_its_lines_and_matches_an_old_livelock() {
    let Some(project) = project() else { return };
    let faults = "faults = { runs = 'light', classes = [], duration = '100ms', recovery = '1s' }";
    describe(&project, "toil-late-endless-repeat-refuse", faults);
    let text = fuzz(&project, "--count 1 --out out", 3);
    assert_has(&text, "the service is stalled after the faults…times like n1: …sends snapshot 7");
    let old = "liveness: after the faults, servers repeat the same work without progress";
    fs::write(project.folder.join("known.txt"), old).expect("the folder is writable");
    assert_has(&fuzz(&project, "--count 1 --known known.txt", 6), "known");
}

#[test]
fn repeated_work_only_ends_the_faults_of_servers_that_serve() {
    let Some(project) = project() else { return };
    describe_with_few_requests(&project, "toil-fact", &format!("storm_after = 2000\n{LIGHT}"));
    assert_has(
        &fuzz(&project, "--seeds 0..1", 0),
        "advice of runaway, in seed 0x0…faults have ended early…snapshot…storm_after",
    );
}

#[test]
fn slow_recoveries_and_heartbeats_pass_whatever_they_print() {
    let Some(project) = project() else { return };
    for habit in ["toil-count-refuse", "toil-repeat-refuse", "toil-beat-refuse", "wait"] {
        describe(&project, habit, &format!("storm_after = 300\n{LIGHT}"));
        let text = project.run("./raft-sim replay 0 --cluster chatty.toml", 0);
        assert_has(&text, "Nothing was violated");
    }
}

#[test]
fn a_stall_that_only_skipped_busy_waits_cause_is_no_failure() {
    let Some(project) = project() else { return };
    for (habit, code) in [("poll", 0), ("poll-endless", 3)] {
        describe(&project, habit, LIGHT);
        project.run("./raft-sim replay 0 --cluster chatty.toml", code);
    }
}

#[test]
fn a_server_that_does_not_follow_fails_unless_the_file_opts_out() {
    let Some(project) = project() else { return };
    let stays = "n2 stays at index 0 while clients write";
    let (fails, is_off) =
        (format!("liveness…VIOLATED in 1 run…{stays}"), "follow left out in 1 run: it is switched off");
    for (keys, code, expected) in [
        ("", 3, format!("{fails}…opt out: without = [\"follow\"]")),
        ("without = ['follow', 'stable_leader', 'failover']", 0, is_off.to_owned()),
        ("without = ['folow']", 2, "chatty.toml: without: there is no checker or fault class 'folow'".to_owned()),
        // Stored files have this key.
        ("raft = { all_voters = true }", 3, fails),
        ("raft = { all_voters = false }", 0, is_off.to_owned()),
    ] {
        describe(&project, "apply", &format!("{keys}\n{LIGHT}"));
        assert_has(&fuzz(&project, "--count 1", code).split_whitespace().collect::<Vec<_>>().join(" "), &expected);
    }
}

#[test]
fn a_run_with_far_too_many_events_is_set_aside_with_its_tape_and_its_lines() {
    let Some(project) = project() else { return };
    describe_with_few_requests(&project, "toil-endless-count-refuse", &format!("storm_after = 300\n{LIGHT}"));
    let text = fuzz(&project, "--count 1", 6);
    assert_has(&text, "the run is set aside…times like n1: replays entry…original.json");
}

#[test]
fn a_run_that_outlasts_the_time_is_unfinished_unless_its_history_is_wrong() {
    let Some(project) = project() else { return };
    describe(&project, "crawl", LIGHT);
    let stopped = "UNFINISHED: --time has stopped 1 seed: 0x1.";
    assert_has(&fuzz(&project, "--seeds 1..2 --time 0s --shard 0/1 --out shards", 0), stopped);
    assert_has(&project.run("./raft-sim merge shards", 6), &format!("{stopped}…no run has finished"));
    assert_has(&project.run("./raft-sim merge shards --json", 6), "\"unfinished\": [\n    1\n…\"failed_runs\": 0");
    describe(&project, "lie-crawl", LIGHT);
    let text = fuzz(&project, "--seeds 1..2 --time 0s --json", 1);
    assert_has(&text, "\"repeated_runs\": 0,…\"unfinished\": []…linearizability");
}

#[test]
fn two_cluster_files_share_a_folder_even_if_they_fail_in_the_same_way() {
    let Some(project) = project() else { return };
    let workload = "workload = { protocol = 'redis', port = 6379 }";
    let text = format!("nodes = 1\ncommand = 'false'\ntimeout = '100ms'\n{workload}\n{LIGHT}");
    let fuzz = |name: &str, options: &str, code| {
        fs::write(project.folder.join(name), &text).expect("the folder is writable");
        project.run(&format!("./raft-sim fuzz --cluster {name} --seeds 0..1 --no-shrink --out out {options}"), code)
    };
    let read = |name: &str| fs::read_to_string(project.folder.join("out").join(name)).expect(name);
    fuzz("a.toml", "", 4);
    // As in the campaigns of early versions, only the commands name the cluster file.
    let campaign = read("campaign.json");
    let (head, rest) = campaign.split_once("\"files\":").expect("it names its cluster file");
    let early = head.to_owned() + rest.split_once("],").expect("a list").1;
    let checksums = format!("{}campaign.json {}\n", read(".raft-sim-checksums"), sim::__private::checksum(&early));
    fs::write(project.folder.join("out/campaign.json"), early).expect("the folder is writable");
    fs::write(project.folder.join("out/.raft-sim-checksums"), checksums).expect("the folder is writable");
    assert_has(&fuzz("b.toml", "", 4), "keeping out/campaign.json, which belongs to another campaign");
    assert!(!fuzz("a.toml", "", 4).contains("keeping"));
    assert_has(&fuzz("b.toml", "--against out", 4), "ongoing");
    for (file, folder, suffix) in [("a.toml", "0x0", ""), ("b.toml", "0x0-2", "-cluster-cluster")] {
        assert_has(&read(&format!("cluster-cluster-{folder}/original.json")), file);
        assert_has(&read(&format!("campaign{suffix}.json")), file);
        assert_has(&read(&format!("index{suffix}.html")), file);
    }
    // The seventh has the checksums.
    assert_eq!(fs::read_dir(project.folder.join("out")).expect("a folder").count(), 7);
}

#[test]
fn a_shard_notices_a_new_build_of_a_server_behind_a_shell() {
    let Some(project) = project() else { return };
    let file =
        "nodes = 1\ncommand = 'sh -c \". {dir}/start\"'\ntimeout = '1s'\nworkload = { protocol = 'redis', port = 1 }";
    fs::write(project.folder.join("chatty.toml"), file).expect("the folder is writable");
    for (script, code) in [("exit 1", 0), ("exit 1", 0), ("exit 2", 2)] {
        fs::write(project.folder.join("start"), script).expect("the folder is writable");
        fuzz(&project, "--count 1 --shard 0/1 --out shards", code);
    }
}

#[test]
fn a_campaign_is_incomplete_if_every_run_ends_at_a_known_limit_of_the_simulator() {
    let Some(project) = project() else { return };
    let file = "nodes = 1\ncommand = 'sh -c \"while :; do i=$((i+1)); done\"'\ntimeout = '100ms'\n\
        longest_computation = '100ms'\nworkload = { protocol = 'redis', port = 1 }";
    fs::write(project.folder.join("chatty.toml"), file).expect("the folder is writable");
    fuzz(&project, "--count 1 --out known", 6);
    assert_has(&fuzz(&project, "--count 1 --known known", 6), "every run has ended without a verdict");
}

#[test]
fn clients_have_their_own_machine_unless_the_server_listens_only_on_loopback() {
    let Some(project) = Project::in_c() else { return };
    for (mistake, has_own_machine) in [("none", true), ("loopback", false)] {
        project.describe(1, mistake, "");
        assert_eq!(project.replay("--trace full", 0).contains("client1"), has_own_machine);
        let text = project.run("./raft-sim fuzz --cluster cluster.toml --count 1", 0);
        assert_eq!(text.contains("clients run on the machines of the servers"), !has_own_machine, "{text}");
    }
}

/// A client program that keeps one register in a file of its machine.
const IN_A_FILE: &str = r#"while read -r call; do
    id=${call#*\"id\":}; id=${id%%[,\}]*}; value=null
    case $call in
    *put*) value=${call#*\"value\":}; echo "${value%%[,\}]*}" > register ;;
    *) [ -e register ] && read -r value < register ;;
    esac
    echo "{\"id\":$id,\"type\":\"ok\",\"value\":$value}"
done"#;

#[test]
fn clients_stay_beside_the_servers_if_they_could_do_less_elsewhere() {
    let Some(project) = Project::in_c() else { return };
    let are_beside = || {
        let line = "./raft-sim fuzz --cluster cluster.toml --count 1 --no-shrink --without linearizability; true";
        project.run_words(&["sh", "-c", line], 0).contains("clients run on the machines of the servers")
    };
    project.write("start", "[ $1 = 2 ] && exec ${0%/*}/server $1 $2; exec ${0%/*}/server $1 none");
    for (second, expected) in [("none", false), ("loopback", true)] {
        project.describe(2, second, "");
        project.edit("cluster.toml", "./server", "sh {dir}/start");
        assert_eq!(are_beside(), expected, "{second}");
    }
    project.describe(1, "none", "env.BIND = '{bind}'\nchoices.bind = ['0.0.0.0', '127.0.0.1']");
    assert!(are_beside());
    project.write("client", IN_A_FILE);
    let workload = "workload = { protocol = 'program', command = 'sh {dir}/client', keys = 1, clients = 1 }";
    project.write("cluster.toml", &format!("nodes = 1\ncommand = 'sleep 999'\ntimeout = '100ms'\n{workload}\n{LIGHT}"));
    assert!(are_beside());
}

#[test]
fn a_stall_after_a_disk_error_names_the_opt_out_that_passes() {
    let Some(project) = Project::in_c() else { return };
    let planned = "faults.planned = [{ class = 'disk_full', at = '450ms', for = '300ms' }]";
    let opt_out = "without = [\"disk_full\"]";
    project.describe(1, "gives-up", planned);
    assert_has(&project.replay("", 3), &format!("opt out:…{opt_out}"));
    project.describe(1, "gives-up", &format!("{planned}\n{opt_out}"));
    project.replay("", 0);
}
