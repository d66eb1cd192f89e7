//! A result belongs to the real files that its runs have read: their date, their content, and today's cluster file.

use std::fs;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::project::{Project, assert_has};

const FUZZ: &str = "./raft-sim fuzz --cluster cluster.toml --jobs 1 --no-shrink";

/// Its server runs `script` first. No command names the files that the script reads.
fn project(script: &str, more: &str) -> Option<Project> {
    let project = Project::in_c()?;
    project.describe(1, "none", more);
    project.edit("cluster.toml", "./server {id} none", "sh {dir}/start");
    project.write("start", &format!("dir=$(dirname $0)\n{script}\nexec $dir/server 1 ${{mistake:-none}}"));
    Some(project)
}

/// The dates of a certificate in DER, from one March to the next.
fn certificate(year: u8) -> String {
    format!("\x30\x1e\x17\x0d{year}0301000000Z\x17\x0d{}0301000000Z", year + 1)
}

#[test]
fn runs_begin_while_the_certificates_that_a_server_reads_are_valid() {
    // It reads the second only if the first is valid.
    let check =
        "for one in a b; do cat $dir/$one.der >/dev/null; [ $(date +%y%m) -ge $(cat $dir/$one.from) ] || exit 1; done";
    let Some(project) = project(check, "") else { return };
    project.write("unread.der", &certificate(45));
    for (name, month) in [("a", "03"), ("b", "09")] {
        project.write(&format!("{name}.der"), &certificate(31).replacen("03", month, 1));
        project.write(&format!("{name}.from"), &format!("31{month}"));
    }
    assert_has(&project.run(&format!("{FUZZ} --count 1"), 0), "runs begin at 2031-10-01");
    for (date, code) in [("2031-12-24", 0), ("'2031-12-24 18:00:00'", 0), ("2031-04-01T08:00:00Z", 4), ("'soon'", 2)] {
        project.edit("cluster.toml", "nodes = 1", &format!("date = {date}\nnodes = 1"));
        project.run(&format!("{FUZZ} --count 1 --out out"), code);
        project.edit("cluster.toml", &format!("date = {date}\n"), "");
    }
    // The tape keeps its date, but as a regression test it gets today's.
    let tape = "out/cluster-cluster-0x0/original.json";
    project.run(&format!("./raft-sim replay {tape}"), 4);
    project.run(&format!(r#"sed -i s/"expects":.*/"expects":"clean",/ {tape}"#), 0);
    project.run(&format!("./raft-sim regress {tape}"), 0);
}

#[test]
fn a_date_at_which_the_servers_fail_gives_way_to_that_of_another_certificate() {
    let check = "cat $dir/*.der >/dev/null; sleep 3; [ $(date +%y) = 31 ] || exit 1";
    let Some(project) = project(check, "") else { return };
    project.write("past.der", &certificate(28));
    project.write("next.der", &certificate(35));
    project.write("used.der", &certificate(31));
    let text = project.run(&format!("{FUZZ} --count 1"), 0);
    assert_has(&text, "next.der is not valid…runs begin at 2031-03-31");
    assert!(!text.contains("clients run on the machines of the servers"), "{text}");
    project.write("used.der", &format!("\x7fELF{}", certificate(31)));
    assert_has(&project.run(&format!("{FUZZ} --count 1"), 0), "runs begin at 2031-03-31");
    project.write("used.der", "encrypted");
    assert_has(&project.run(&format!("{FUZZ} --count 1"), 4), "have failed their trial");
}

#[test]
fn a_new_module_beside_the_cluster_file_is_a_change_but_a_new_result_is_none() {
    let Some(project) = project("ls $dir", "") else { return };
    project.run(&format!("{FUZZ} --count 1 --shard 0/1 --out shards"), 0);
    project.write("merged.json", "");
    project.run("./raft-sim merge shards", 0);
    project.write("speedups.py", "");
    assert_has(&project.run("./raft-sim merge shards", 6), "has changed");
}

#[test]
fn shards_do_not_go_on_or_merge_once_a_file_has_changed() {
    let Some(project) = project(". $dir/module; [ -e $dir/flag ] && mistake=segfault", "") else { return };
    let shard = format!("{FUZZ} --count 2 --shard 0/1 --out shards");
    project.write("module", "mistake=none");
    project.run(&shard, 0);
    project.write("module", "mistake=segfault");
    assert_has(&project.run(&shard, 2), "./module has changed");
    assert!(!project.run("./raft-sim merge shards", 6).contains("Nothing was violated"));
    project.write("module", "mistake=none");
    project.run(&shard, 0);
    project.run("./raft-sim merge shards", 0);
    project.write("flag", "");
    assert_has(&project.run("./raft-sim merge shards", 6), "./flag has changed");
}

/// Runs `command` while the file `module` changes all the time.
fn while_changing(project: &Project, command: &str, code: i32) -> String {
    let is_over = AtomicBool::new(false);
    std::thread::scope(|threads| {
        threads.spawn(|| {
            for count in (0_u64..).take_while(|_| !is_over.load(Ordering::Relaxed)) {
                project.write("next", &count.to_string());
                fs::rename(project.folder.join("next"), project.folder.join("module")).expect("it was written");
                std::thread::park_timeout(std::time::Duration::from_millis(1));
            }
        });
        let result = std::panic::catch_unwind(|| project.run(command, code));
        is_over.store(true, Ordering::Relaxed);
        result.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}

#[test]
fn a_campaign_with_checkpoints_stops_when_a_file_changes() {
    let Some(project) = project("cat $dir/module", "") else { return };
    for (options, code) in [("--forever --time 1m --out endless", 6), ("--count 50 --shard 0/1 --out shards", 2)] {
        assert_has(&while_changing(&project, &format!("{FUZZ} {options}"), code), "./module has changed");
    }
}

#[test]
fn a_failure_stays_one_if_a_file_changes_before_its_repeat() {
    let Some(project) = project("cat $dir/module; mistake=segfault", "") else { return };
    let text = while_changing(&project, "./raft-sim fuzz --cluster cluster.toml --count 1", 4);
    assert_has(&text.split_whitespace().collect::<Vec<_>>().join(" "), "SIGSEGV…./module has changed");
}

#[test]
fn a_regression_test_follows_a_fix_in_the_cluster_file_and_its_undoing() {
    let Some(project) = project("", "env.mistake = '{kind}'\nchoices.kind = ['none', 'segfault']") else { return };
    project.run("./raft-sim fuzz --cluster cluster.toml --count 20 --fail-fast --out found", 4);
    project.run("./raft-sim regress found", 4);
    project.edit("cluster.toml", "'segfault'", "'fixed'");
    project.run("./raft-sim regress found", 0);
    assert_has(&project.run(&format!("{FUZZ} --count 1 --against found"), 0), "fixed");
    project.edit("cluster.toml", "'fixed'", "'fixed', 'segfault'");
    let text = project.run("./raft-sim regress found", 4);
    let command = text.split_once("replay: ").and_then(|(_, rest)| rest.lines().next()).unwrap_or_default();
    assert_has(&project.run(command, 4), "SIGSEGV");
}

#[test]
fn a_regression_test_is_inconclusive_once_its_cluster_file_has_lost_its_faults() {
    let Some(project) = project("[ -e started ] && exit 1; touch started; sync", "") else { return };
    project.edit("cluster.toml", "classes = []", "classes = ['process_crash', 'pause']");
    project.run("./raft-sim fuzz --cluster cluster.toml --count 20 --fail-fast --out found", 4);
    project.edit("cluster.toml", "400ms", "500ms");
    project.run("./raft-sim regress found", 4);
    project.edit("cluster.toml", "'process_crash', ", "");
    assert_has(&project.run("./raft-sim regress found", 6), "no longer has:…crash");
}

#[test]
fn a_regression_test_is_inconclusive_if_an_operation_always_fails() {
    let Some(project) = Project::new("cc -pthread", "chatty.c") else { return };
    project.describe(1, "lie", "without = ['liveness']");
    project.edit("cluster.toml", "port = 8000", "port = 8000, delete = 'DELETE /{key}/0'");
    project.edit("cluster.toml", "400ms", "2s");
    project.run(&format!("{FUZZ} --count 1 --out found"), 1);
    let tape = project.run("find found -name original.json", 0).trim().to_owned();
    project.run(&format!(r#"sed -i s/"expects":.*/"expects":"clean",/ {tape}"#), 0);
    project.edit("cluster.toml", "lie", "plain");
    project.edit("cluster.toml", "2s", "20s");
    project.run(&format!(r#"sed -i s/"duration_ns":.*/"duration_ns":20000000000,/ {tape}"#), 0);
    project.run(&format!("./raft-sim regress {tape}"), 0);
    project.edit("cluster.toml", "DELETE", "TYPO");
    assert_has(&project.run(&format!("./raft-sim regress {tape}"), 6), "successful delete");
}
