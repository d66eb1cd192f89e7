//! Memory and disk of a server: they follow the data that there is, whatever clients write, ask for, and leave half done.

use std::fs;
use std::io::Write;
use std::process::Command;

use super::cluster::{Cluster, Timing, until};
use super::wire::{Client, command};

const MIB: usize = 1 << 20;

fn resident_mib(cluster: &Cluster, id: u64) -> usize {
    let status = fs::read_to_string(format!("/proc/{}/status", cluster.pid(id))).expect("a process");
    let line = status.lines().find(|line| line.starts_with("VmRSS")).expect("its memory");
    let kib: usize = line.split_whitespace().nth(1).and_then(|kib| kib.parse().ok()).expect("a number");
    kib >> 10
}

fn disk_mib(cluster: &Cluster, id: u64) -> usize {
    let files = fs::read_dir(cluster.data(id)).expect("a directory");
    // A file may be removed meanwhile.
    let bytes: u64 = files.filter_map(|file| file.ok()?.metadata().ok()).map(|file| file.len()).sum();
    bytes as usize / MIB
}

/// While clients write: a disk that is slow for a moment holds up the next snapshot.
fn assert_small(cluster: &Cluster, ids: &[u64]) {
    for id in ids {
        let (memory, disk) = (resident_mib(cluster, *id), disk_mib(cluster, *id));
        assert!(memory < 100 && disk < 40, "server {id} has {memory} MiB of memory and {disk} MiB of disk");
    }
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
fn memory_and_disk_follow_the_data_and_not_what_was_ever_written() {
    let mut cluster = Cluster::start_with(3, Timing::STEADY, &["--insecure"]);
    let leader = cluster.leader_of_all();
    let followers: Vec<u64> = cluster.servers().into_iter().filter(|id| *id != leader).collect();
    let up = [leader, followers[0]];
    // It is down all the time, and gets a snapshot when it starts again.
    cluster.kill(followers[1]);
    let mut client = Client::connect(&cluster, leader);
    let value = vec![b'x'; MIB];
    for round in 0..6 {
        (0..20).for_each(|_| client.expect(&[b"SET", b"key", &value], "+OK\r\n"));
        println!("{} written: {} MiB of memory", 20 * (round + 1), resident_mib(&cluster, leader));
        assert_small(&cluster, &up);
    }
    // As much again in other keys, which are deleted.
    for key in 0..60 {
        client.expect(&[b"SET", format!("other {key}").as_bytes(), &value], "+OK\r\n");
    }
    for key in 0..60 {
        client.expect(&[b"DEL", format!("other {key}").as_bytes()], ":1\r\n");
    }
    cluster.start_server(followers[1]);
    until("the follower has the data", || cluster.status(followers[1]).is_some_and(|status| status["keys"] == 1));
    let all = cluster.servers();
    until("the deleted values are gone from the disks", || all.iter().all(|id| disk_mib(&cluster, *id) < 40));
    until("and from memory", || all.iter().all(|id| resident_mib(&cluster, *id) < 64));
    cluster.stop_all();
}

#[test]
fn the_client_command_leaves_no_session_behind() {
    let mut cluster = Cluster::start_with(3, Timing::STEADY, &["--insecure"]);
    let leader = cluster.leader_of_all();
    for arguments in [&["insert", "a", "1"][..], &["view", "a"], &["cas", "a", "2", "3"], &["get", "a"]] {
        let output = Command::new(env!("CARGO_BIN_EXE_kvstore"))
            .args(["client", "--servers", &cluster.addresses().join(",")])
            .args(arguments)
            .output()
            .expect("the program");
        assert!(output.status.success(), "{arguments:?}: {output:?}");
    }
    assert_eq!(cluster.status(leader).expect("a status")["sessions"], 0);
    cluster.stop_all();
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
fn large_replies_are_refused_or_sent_without_being_kept() {
    let mut cluster = Cluster::start_with(3, Timing::STEADY, &["--insecure", "--forward"]);
    let leader = cluster.leader_of_all();
    let follower = cluster.servers().into_iter().find(|id| *id != leader).expect("three");
    let mut client = Client::connect(&cluster, leader);
    let value = vec![b'x'; 4 * MIB];
    client.expect(&[b"SET", b"key", &value], "+OK\r\n");
    let before = resident_mib(&cluster, leader).max(resident_mib(&cluster, follower));
    let assert_bounded = |what: &str| {
        for id in [leader, follower] {
            let now = resident_mib(&cluster, id);
            assert!(now < before + 64, "{what}: server {id} has {now} MiB of memory, and had {before}");
        }
    };

    let many = [&[&b"MGET"[..]][..], &[&b"key"[..]; 4_000]].concat();
    for id in [leader, follower] {
        let mut client = Client::connect(&cluster, id);
        client.expect(&many, "-ERR the values have more than 64 MiB together: ask for fewer\r\n");
        client.expect(&[b"PING"], "+PONG\r\n");
    }
    assert_bounded("refused replies");

    // Clients that ask for 4 GiB each and take nothing.
    let deaf: Vec<_> = (0..8)
        .map(|number| {
            let mut client = Client::connect(&cluster, if number % 2 == 0 { leader } else { follower });
            (0..1_024).for_each(|_| client.send(&[b"GET", b"key"]));
            client
        })
        .collect();
    // One that takes its answers gets all of them, in order.
    for id in [leader, follower] {
        let mut client = Client::connect(&cluster, id);
        for number in 0..40_u32 {
            client.send(&[b"GET", b"key"]);
            client.send(&[b"ECHO", number.to_string().as_bytes()]);
        }
        for number in 0..40_u32 {
            client.expect_reply("$4194304\r\n");
            assert!(client.read(value.len()) == value, "another value");
            client.expect_reply("\r\n");
            let number = number.to_string();
            client.expect_reply(&format!("${}\r\n{number}\r\n", number.len()));
        }
    }
    assert_bounded("clients that take no replies");
    drop(deaf);
    cluster.stop_all();
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
fn values_in_escaped_text_are_sent_without_being_kept() {
    let mut cluster = Cluster::start_with(1, Timing::STEADY, &["--insecure"]);
    let mut client = Client::connect(&cluster, 1);
    client.expect(&[b"SET", b"key", &vec![0xFF; 4 * MIB]], "+OK\r\n");
    let before = resident_mib(&cluster, 1);
    let swap: [&[u8]; 4] = [b"KV.CAS", b"key", b"another value", b"new"];
    // Clients that ask for 16 MiB of text each and take nothing.
    let deaf: Vec<_> = (0..16)
        .map(|_| {
            let mut client = Client::connect(&cluster, 1);
            client.send(&swap);
            client
        })
        .collect();
    client.expect(&swap, &format!("+Differs: {}\r\n", "\\xff".repeat(4 * MIB)));
    let now = resident_mib(&cluster, 1);
    assert!(now < before + 64, "{now} MiB of memory, and {before} before");
    drop(deaf);
    cluster.stop_all();
}

#[test]
fn a_scan_over_long_keys_comes_in_short_pages() {
    let mut cluster = Cluster::start_with(1, Timing::STEADY, &["--insecure"]);
    let mut client = Client::connect(&cluster, 1);
    let key = |number: u32| format!("{number:0>60000}");
    for number in 0..50 {
        client.expect(&[b"SET", key(number).as_bytes(), b""], "+OK\r\n");
    }
    let (mut cursor, mut found, mut pages) = ("0".to_owned(), Vec::new(), 0);
    loop {
        client.send(&[b"SCAN", cursor.as_bytes(), b"COUNT", b"10000"]);
        assert_eq!(client.line(), "*2");
        client.line();
        cursor = client.line();
        let count: u32 = client.line().trim_start_matches('*').parse().expect("a count");
        for _ in 0..count {
            assert_eq!(client.line(), "$60000");
            found.push(client.line());
        }
        pages += 1;
        if cursor == "0" {
            break;
        }
    }
    found.sort_unstable();
    assert!(found.into_iter().eq((0..50).map(key)));
    assert_eq!(pages, 3);
    cluster.stop_all();
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
fn large_commands_that_are_never_completed_take_bounded_memory_and_others_go_on() {
    let mut cluster = Cluster::start_with(1, Timing::STEADY, &["--insecure"]);
    let before = resident_mib(&cluster, 1);
    // Nearly 8 MiB of a command each.
    let most =
        [&b"*4\r\n$3\r\nCAS\r\n"[..], b"$4194304\r\n", &vec![b'x'; 4 * MIB], b"\r\n$4000000\r\n", &vec![b'x'; 3 * MIB]]
            .concat();
    std::thread::scope(|scope| {
        for _ in 0..40 {
            scope.spawn(|| {
                let mut client = Client::connect(&cluster, 1);
                // The server hangs up on some of them before they have sent it all.
                let _ = client.0.write_all(&most);
                client.rest()
            });
        }
        let mut client = Client::connect(&cluster, 1);
        for size in [1, 10_000, MIB, 4 * MIB] {
            client.expect(&[b"SET", b"key", &vec![b'y'; size]], "+OK\r\n");
            let now = resident_mib(&cluster, 1);
            assert!(now < before + 160, "{now} MiB of memory, and {before} before");
        }
    });
    cluster.stop_all();
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
fn a_too_long_value_gets_an_error_and_the_connection_goes_on() {
    let mut cluster = Cluster::start_with(1, Timing::STEADY, &["--insecure"]);
    let before = resident_mib(&cluster, 1);
    let mut client = Client::connect(&cluster, 1);
    let too_long = vec![b'x'; 4 * MIB + 1];
    for _ in 0..20 {
        let commands = [command(&[b"SET", b"a", b"1"]), command(&[b"SET", b"a", &too_long]), command(&[b"GET", b"a"])];
        client.0.write_all(&commands.concat()).expect("sent");
        client.expect_reply("+OK\r\n-ERR an argument is longer than 4 MiB, the limit for values\r\n$1\r\n1\r\n");
    }
    let now = resident_mib(&cluster, 1);
    assert!(now < before + 8, "{now} MiB of memory, and {before} before");
    cluster.stop_all();
}

#[test]
fn a_client_can_read_the_error_for_a_too_long_command_before_the_connection_closes() {
    let mut cluster = Cluster::start_with(1, Timing::STEADY, &["--insecure"]);
    for size in [8 * MIB, 40 * MIB] {
        let mut client = Client::connect(&cluster, 1);
        client.0.write_all(&command(&[b"SET", b"a", &vec![b'x'; size]])).expect("the server reads it all");
        assert_eq!(client.rest(), "-ERR Protocol error: the command is longer than 8 MiB\r\n");
    }
    cluster.stop_all();
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
fn large_writes_on_many_connections_take_turns() {
    let mut cluster = Cluster::start_with(1, Timing::STEADY, &["--insecure"]);
    let before = resident_mib(&cluster, 1);
    std::thread::scope(|scope| {
        for number in 0..16 {
            let cluster = &cluster;
            scope.spawn(move || {
                let mut client = Client::connect(cluster, 1);
                let set = command(&[b"SET", format!("key {}", number % 4).as_bytes(), &vec![b'z'; 4 * MIB]]);
                client.0.write_all(&set.repeat(2)).expect("sent");
                client.expect_reply("+OK\r\n+OK\r\n");
                let now = resident_mib(cluster, 1);
                assert!(now < before + 400, "{now} MiB of memory, and {before} before");
            });
        }
    });
    cluster.stop_all();
}

#[test]
fn a_web_page_cannot_send_commands() {
    let mut cluster = Cluster::start_with(1, Timing::STEADY, &["--insecure"]);
    for head in
        ["POST / HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n", "SET /a HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n", "Host: a\r\n"]
    {
        let mut page = Client::connect(&cluster, 1);
        write!(page.0, "{head}SET a 1\r\nSET b 1\r\n").expect("sent");
        let said = page.rest();
        assert!(said.starts_with("-ERR Protocol error: this is HTTP"), "{said}");
    }
    let mut client = Client::connect(&cluster, 1);
    client.expect(&[b"DBSIZE"], ":0\r\n");
    // Another thread writes the log, which is complete once the server has stopped.
    cluster.stop_all();
    assert_eq!(cluster.log(1).matches("this is HTTP, and the port speaks the Redis protocol").count(), 3);
}

#[test]
fn many_arguments_and_large_transactions_work_up_to_their_limits() {
    let cluster = Cluster::start_with(1, Timing::STEADY, &["--insecure"]);
    let mut client = Client::connect(&cluster, 1);
    let numbers: Vec<String> = (0..40_000).map(|number| number.to_string()).collect();
    let words: Vec<&[u8]> =
        std::iter::once("MSET").chain(numbers.iter().map(String::as_str)).map(str::as_bytes).collect();
    client.expect(&words, "+OK\r\n");
    let large: [&[u8]; 3] = [b"SET", b"large", &vec![b'x'; 3 * MIB]];
    client.ask("MULTI");
    client.expect(&large, "+QUEUED\r\n");
    client.expect(&large, "+QUEUED\r\n");
    client.expect(&large, "-ERR the transaction has more than 8 MiB or 250000 arguments\r\n");
    assert!(client.ask("EXEC").starts_with("-EXECABORT"));
    assert_eq!(client.ask("DBSIZE"), ":20000");
    assert_eq!(client.ask("*250001"), "-ERR Protocol error: the command has more than 250000 arguments");
}

#[test]
fn a_client_may_send_a_long_pipeline_before_it_reads_and_gets_an_error_beyond_the_limit() {
    let cluster = Cluster::start_with(1, Timing::STEADY, &["--insecure"]);
    let text = vec![b'x'; MIB];
    let echo = |count: usize| {
        let mut client = Client::connect(&cluster, 1);
        (0..count).for_each(|_| client.send(&[b"ECHO", &text]));
        (0..count).find_map(|answered| match client.line() {
            line if line.starts_with('$') && client.read(MIB + 2).starts_with(&text) => None,
            line => Some((answered, line)),
        })
    };
    assert_eq!(echo(80), None);
    let (answered, error) = echo(250).expect("an error");
    assert!(answered >= 127 && error.contains("before their replies were read"), "{answered}: {error}");
}

#[test]
fn a_transaction_has_at_most_1024_commands_without_keys() {
    let cluster = Cluster::start_with(1, Timing::STEADY, &["--insecure"]);
    let mut client = Client::connect(&cluster, 1);
    assert_eq!(["MULTI", "SET a 1"].map(|line| client.ask(line)), ["+OK", "+QUEUED"]);
    (0..1_024).for_each(|_| assert_eq!(client.ask("PING"), "+QUEUED"));
    assert_eq!(client.ask("PING"), "-ERR the transaction has more than 1024 commands without keys");
    assert!(client.ask("EXEC").starts_with("-EXECABORT"));
    assert_eq!(client.ask("EXISTS a"), ":0");
}

#[test]
fn a_page_of_a_scan_has_at_most_10000_keys() {
    let cluster = Cluster::start_with(1, Timing::STEADY, &["--insecure"]);
    let mut client = Client::connect(&cluster, 1);
    let keys: Vec<String> = (0..10_500).map(|number| format!("key{number}")).collect();
    let pairs = keys.iter().flat_map(|key| [key.as_bytes(), &b"1"[..]]);
    client.expect(&std::iter::once(&b"MSET"[..]).chain(pairs).collect::<Vec<_>>(), "+OK\r\n");
    let page = client.ask("SCAN 0 COUNT 20000");
    assert!((1..=10_000).contains(&page.matches("|key").count()));
    assert_ne!(page.split('|').nth(2), Some("0"), "the cursor goes on");
}
