//! Scripts on real servers: contention, limits, and changes of leader.

use std::io::Write;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;

use super::cluster::{Cluster, SOON, Timing, is_within, until};
use super::redis::follower_and_leader;
use super::wire::Client;

const ADD: &str =
    r#"EVAL "local n = (redis.call('get', KEYS[1]) or 0) + 1 redis.call('set', KEYS[1], n) return n" 1 n"#;

fn number(reply: &str) -> u64 {
    reply.strip_prefix(':').and_then(|number| number.parse().ok()).unwrap_or_else(|| panic!("{reply}"))
}

#[test]
fn scripts_of_all_servers_get_their_turn_at_a_counter_that_plain_writes_keep_changing() {
    let cluster = &Cluster::start_with(3, Timing::STEADY, &["--insecure"]);
    let (leader, is_over) = (cluster.leader_of_all(), &AtomicBool::new(false));
    let mut counts: Vec<u64> = thread::scope(|scope| {
        let keep_adding = move || {
            let mut client = Client::connect(cluster, leader);
            std::iter::from_fn(|| (!is_over.load(Ordering::Relaxed)).then(|| number(&client.ask("INCR n")))).collect()
        };
        let run_scripts = |id| {
            let mut client = Client::connect(cluster, id);
            (0..10).map(|_| number(&client.ask(ADD))).collect::<Vec<_>>()
        };
        let plain: Vec<_> = (0..3).map(|_| scope.spawn(keep_adding)).collect();
        let scripts: Vec<_> = (0..12).map(|client| scope.spawn(move || run_scripts(1 + client % 3))).collect();
        let mut ended: Vec<_> = scripts.into_iter().map(thread::ScopedJoinHandle::join).collect();
        is_over.store(true, Ordering::Relaxed);
        ended.extend(plain.into_iter().map(thread::ScopedJoinHandle::join));
        ended.into_iter().flat_map(|counts| counts.expect("no errors")).collect()
    });
    counts.sort_unstable();
    assert!(counts.iter().copied().eq(1..=counts.len() as u64), "an update was lost or repeated: {counts:?}");
}

#[test]
fn scripts_on_one_key_share_log_entries_even_if_they_do_not_name_it() {
    const LIMITER: &str = "local t = redis.call('time') redis.call('set', 'at', t[1]) return redis.call('incr', 'n')";
    let cluster = &Cluster::start_with(3, Timing::STEADY, &["--insecure"]);
    let leader = cluster.leader_of_all();
    let entries = || cluster.metric(leader, "kvstore_raft_last_index").expect("a metric");
    for line in [ADD, &format!("EVAL \"{LIMITER}\" 0")] {
        let before = entries();
        thread::scope(|scope| {
            for number_of_client in 0..60 {
                let mut client = Client::connect(cluster, 1 + number_of_client % 3);
                scope.spawn(move || (0..10).for_each(|_| _ = number(&client.ask(line))));
            }
        });
        assert!(entries() - before < 600, "{} entries for 600 times {line}", entries() - before);
    }
    assert_eq!(Client::connect(cluster, 1).ask("GET n"), "$4|1200");
}

#[test]
fn scripts_in_batches_stay_linearizable_and_on_one_clock_through_changes_of_leader() {
    const NEXT: &str = "EVAL \"local t, n = redis.call('time'), (redis.call('get', KEYS[1]) or 0) + 1 \
                        redis.call('set', KEYS[1], n) return {n, t[1] * 1e6 + t[2]}\" 1 n";
    let cluster = &Cluster::start(3);
    let (latest, is_over) = (&[AtomicU64::new(0), AtomicU64::new(0)], &AtomicBool::new(false));
    let count = || latest[0].load(Ordering::SeqCst);
    let run = move |id| {
        let (mut client, mut counts, mut unknown) = (Client::connect(cluster, id), Vec::new(), 0);
        while !is_over.load(Ordering::SeqCst) {
            let before = latest.each_ref().map(|seen| seen.load(Ordering::SeqCst));
            let reply = client.ask(NEXT);
            unknown += u64::from(reply.starts_with("-UNKNOWN"));
            let [_, count, time] = reply.split('|').collect::<Vec<_>>()[..] else { continue };
            let seen = [count, time].map(number);
            assert!(seen[0] > before[0] && seen[1] > before[1], "{seen:?} after {before:?}");
            latest.iter().zip(seen).for_each(|(latest, seen)| _ = latest.fetch_max(seen, Ordering::SeqCst));
            counts.push(seen[0]);
        }
        (counts, unknown)
    };
    let (counts, unknown): (Vec<_>, Vec<u64>) = thread::scope(|scope| {
        let clients: Vec<_> = (0..12).map(|client| scope.spawn(move || run(1 + client % 3))).collect();
        for round in 0..4 {
            let (leader, goal) = (cluster.leader(), count() + 50);
            match round {
                1 => cluster.cut_off(leader),
                _ => _ = cluster.admin(&["transfer", &(1 + leader % 3).to_string()]),
            }
            is_within(SOON, || count() > goal && (round != 1 || cluster.leader() != leader));
            cluster.heal();
        }
        is_over.store(true, Ordering::SeqCst);
        clients.into_iter().map(|client| client.join().expect("no reply out of order")).unzip()
    });
    let (mut counts, unknown) = (counts.concat(), unknown.iter().sum::<u64>());
    counts.sort_unstable();
    assert!(counts.len() > 150 && counts.is_sorted_by(|a, b| a < b), "a count was given twice: {counts:?}");
    assert!(count() <= counts.len() as u64 + unknown, "a refused script has taken effect");
}

#[test]
fn scripts_beyond_the_limits_have_no_effect_while_the_leader_goes_on_serving() {
    let cluster = &Cluster::start_with(3, Timing::STEADY, &["--insecure"]);
    let leader = cluster.leader_of_all();
    let term = || cluster.status(leader).map(|status| status["term"].clone());
    let (before, mut client) = (term(), Client::connect(cluster, leader));
    thread::scope(|scope| {
        let fail = |text: &str, words: &str| {
            let reply = Client::connect(cluster, leader).ask(&format!("EVAL \"redis.call('set', 'k', 1) {text}\" 0"));
            assert!(reply.starts_with("-ERR") && reply.contains(words), "{text}: {reply}");
        };
        let failing = [
            ("while true do pcall(function() while true do end end) end", "had no effect"),
            ("local s = 'x' while true do s = s .. s end", "had no effect"),
            ("os.execute('true')", "'os'"),
            ("io.read()", "'io'"),
        ]
        .map(|(text, words)| scope.spawn(move || fail(text, words)));
        let mut count = 0;
        until("the scripts have failed", || {
            count += 1;
            assert_eq!(number(&client.ask(ADD)), count);
            failing.iter().all(thread::ScopedJoinHandle::is_finished)
        });
    });
    assert_eq!((client.ask("EXISTS k").as_str(), term()), (":0", before));
    assert_eq!(
        client.ask("EVAL \"local n = 0 for i = 1, 2e5 do n = n + 1 end return redis.call('incrby', 'k', n)\" 0"),
        ":200000"
    );
}

#[test]
fn a_script_reads_no_old_value_at_a_leader_that_was_cut_off() {
    const GET: &str = "EVAL_RO \"return redis.call('get', 'n')\" 0";
    let cluster = Cluster::start(3);
    let (follower, leader) = follower_and_leader(&cluster);
    let [mut at_follower, mut at_leader] = [follower, leader].map(|id| Client::connect(&cluster, id));
    assert_eq!(at_leader.ask("CLIENT NO-WAIT"), "+OK");
    until("the first value is set", || at_leader.ask("SET n 1") == "+OK" && at_leader.ask(GET) == "$1|1");
    cluster.cut_off(leader);
    until("the others go on", || at_follower.ask("SET n 2") == "+OK");
    let reply = at_leader.ask(GET);
    assert!(reply.starts_with('-'), "{reply}");
    cluster.heal();
    until("it reads the new value", || at_leader.ask(GET) == "$1|2");
}

#[test]
fn a_restarted_server_has_the_writes_of_scripts_and_asks_for_their_text_again() {
    let mut cluster = super::recovery::start(&[1]);
    let (text, mut client) = ("\"return redis.call('incr', 'n')\"", Client::connect(&cluster, 1));
    let by_sha = format!("EVALSHA {} 0", &client.ask(&format!("SCRIPT LOAD {text}"))["$40|".len()..]);
    assert_eq!(client.ask(&by_sha), ":1");
    cluster.kill(1);
    cluster.start_server(1);
    cluster.leader();
    let mut client = Client::connect(&cluster, 1);
    assert_eq!(client.ask(&by_sha), "-NOSCRIPT No matching script. Please use EVAL.");
    assert_eq!([client.ask(&format!("EVAL {text} 0")), client.ask(&by_sha)], [":2", ":3"]);
}

fn send(client: &mut Client, line: &str, times: usize) {
    client.0.write_all(format!("{line}\r\n").repeat(times).as_bytes()).expect("sent");
}

#[test]
fn rate_limiters_whose_window_ends_before_the_commit_work_at_once_on_all_servers() {
    let cluster = Cluster::start_with(3, Timing::STEADY, &["--insecure"]);
    let leader = cluster.leader_of_all();
    let entries = || cluster.metric(leader, "kvstore_raft_last_index").expect("a metric");
    let mut clients: Vec<_> = (0..60).map(|client| Client::connect(&cluster, 1 + client % 3)).collect();
    for expiry in ["'pexpireat', 'n', t[1] * 1000 + math.floor(t[2] / 1000) + 1", "'pexpire', 'n', 5"] {
        let text = format!("local t, n = redis.call('time'), redis.call('incr', 'n') redis.call({expiry}) return n");
        let before = entries();
        clients.iter_mut().for_each(|client| send(client, &format!("EVAL \"{text}\" 1 n"), 1));
        assert!(clients.iter_mut().all(|client| number(&client.reply()) > 0));
        assert!(entries() - before <= 4 * 60, "{} entries with {expiry}", entries() - before);
    }
}

#[test]
fn pipelined_scripts_and_the_commands_between_them_share_log_entries_and_see_growing_times() {
    const NEXT: &str = "EVAL \"local t = redis.call('time') redis.call('incr', 'n') return t[1] * 1e6 + t[2]\" 1 n";
    let cluster = super::recovery::start(&[1]);
    let mut client = Client::connect(&cluster, 1);
    let entries = || cluster.metric(1, "kvstore_raft_last_index").expect("a metric");
    let (mut last_us, before) = (number(&client.ask(NEXT)), entries());
    send(&mut client, &format!("INCR n\r\n{NEXT}"), 100);
    for round in 1..=100 {
        let (count, time_us) = (number(&client.reply()), number(&client.reply()));
        assert!(count == 2 * round && time_us > last_us, "{count} at {time_us} after {last_us}");
        last_us = time_us;
    }
    assert!(entries() - before < 100, "{} entries", entries() - before);
}

#[test]
fn pipelined_scripts_share_log_entries_with_reads_of_other_keys_between_them() {
    let cluster = super::recovery::start(&[1]);
    let mut client = Client::connect(&cluster, 1);
    let entries = || cluster.metric(1, "kvstore_raft_last_index").expect("a metric");
    let ([_, _], before) = ([client.ask("SET other x"), client.ask(ADD)], entries());
    send(&mut client, &format!("{ADD}\r\nGET other"), 100);
    for round in 2..=101 {
        assert_eq!((number(&client.reply()), client.reply().as_str()), (round, "$1|x"));
    }
    assert!(entries() - before < 100, "{} entries", entries() - before);
}

#[test]
fn after_readonly_a_follower_that_redirects_runs_all_scripts_that_only_read() {
    let cluster = Cluster::start_with(2, Timing::STEADY, &["--insecure", "--no-forward"]);
    let (follower, leader) = follower_and_leader(&cluster);
    until("scripts work", || Client::connect(&cluster, leader).ask("SET n 1 EX 900 IFNE 0") == "+OK");
    let mut client = Client::connect(&cluster, follower);
    let read = |start: &str| format!("{start}redis.call('time') return redis.call('ttl', 'n')\" 1 n");
    assert!(client.ask(&read("EVAL_RO \"")).starts_with("-MOVED"));
    assert_eq!(client.ask("READONLY"), "+OK");
    for start in ["EVAL_RO \"", "EVAL \"", "EVAL \"#!lua flags=no-writes\\n"] {
        send(&mut client, &format!("{ADD}\r\n{}", read(start)), 1);
        assert!(client.reply().starts_with("-MOVED") && number(&client.reply()) > 800, "{start}");
    }
    assert!(client.ask(&read("EVAL \"#!lua\\n")).starts_with("-MOVED"));
    assert!(client.ask("COMMAND INFO evalsha_ro").contains("+readonly"));
    assert_eq!(client.ask("GET n"), "$1|1");
}
