//! `--password-file`: what a client can do without the password, and how it gives it.

use std::fs;
use std::io::Write;
use std::process::Command;

use kvstore::client::Failure;

use super::cluster::{Cluster, Timing, until};
use super::wire::Client;

pub(super) const PASSWORD: &str = "swordfish-42";
const NOAUTH: &str = "-NOAUTH Authentication required.";
const WRONGPASS: &str = "-WRONGPASS invalid username-password pair or user is disabled.";

/// Servers that are not started yet, and the path of their password file, which a Windows editor has saved.
pub(super) fn with_password(ids: &[u64]) -> (Cluster, String) {
    let mut cluster = Cluster::without_proxies(ids, Timing::USUAL, &["--insecure", "--password-file"]);
    let file = cluster.directory.join("password").display().to_string();
    fs::write(&file, format!("\u{feff}{PASSWORD}\r\n")).expect("a file");
    cluster.flags.push(file.clone());
    (cluster, file)
}

pub(super) fn authenticated(cluster: &Cluster, id: u64) -> Client {
    let mut client = Client::connect(cluster, id);
    assert_eq!(client.ask(&format!("AUTH {PASSWORD}")), "+OK");
    client
}

/// The exit code of the program, and all that it prints.
pub(super) fn kvstore(arguments: &[&str]) -> (Option<i32>, String) {
    let output = Command::new(env!("CARGO_BIN_EXE_kvstore")).args(arguments).output().expect("the program");
    (output.status.code(), String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
}

#[test]
fn no_command_works_before_the_password() {
    let (mut cluster, _) = with_password(&[1]);
    cluster.start_server(1);
    cluster.leader();
    let mut owner = authenticated(&cluster, 1);
    until("a write", || owner.ask("SET private value") == "+OK");
    let all = owner.ask("COMMAND LIST");
    let names = all.split('|').filter(|word| word.starts_with(|first: char| first.is_ascii_lowercase()));
    let names: Vec<_> = names.filter(|name| !["auth", "hello", "quit", "reset"].contains(name)).collect();
    assert!(names.len() > 50, "{all}");
    let mut stranger = Client::connect(&cluster, 1);
    for name in names.into_iter().chain(["KV.VIEW", "kv.delete", "KV.SESSION", "KV.DO"]) {
        for arguments in ["", " private", " private 1", " private 1 1"] {
            let reply = stranger.ask(&format!("{name}{arguments}"));
            let reasons = [&NOAUTH[1..], "wrong number of arguments", "unknown subcommand"];
            assert!(reasons.iter().any(|reason| reply.contains(reason)), "{name}{arguments}: {reply}");
        }
    }
    stranger.expect(&[b"FLUSHALL"], &format!("{NOAUTH}\r\n"));
    assert_eq!(["CLUSTER SLOTS", "CONFIG GET *"].map(|line| stranger.ask(line)), [NOAUTH; 2]);
    assert_eq!(owner.ask("GET private"), "$5|value");

    // A stranger gets none of the memory for large commands. A pipeline that begins with the password does.
    stranger.0.write_all(b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$100000\r\n").expect("sent");
    assert_eq!(stranger.rest(), "-ERR Protocol error: unauthenticated bulk length\r\n");
    let mut eager = Client::connect(&cluster, 1);
    let pipeline =
        [&[b"AUTH", PASSWORD.as_bytes()][..], &[b"SET", b"k", &vec![b'x'; 100_000]]].map(super::wire::command);
    eager.0.write_all(&pipeline.concat()).expect("sent");
    eager.expect_reply("+OK\r\n+OK\r\n");
}

#[test]
fn auth_hello_and_reset_answer_as_in_redis() {
    let (mut cluster, _) = with_password(&[1]);
    cluster.start_server(1);
    cluster.leader();
    let mut client = Client::connect(&cluster, 1);
    for (line, expected) in [
        ("NOPE", "-ERR unknown command 'NOPE'"),
        ("MULTI", NOAUTH),
        ("EXEC", "-EXECABORT Transaction discarded because of: NOAUTH Authentication required."),
        ("HELLO 3", "-NOAUTH HELLO must be called with the client already authenticated"),
        ("HELLO 4 AUTH default PASSWORD", "-NOPROTO"),
        ("HELLO 3 AUTH default wrong-guess", WRONGPASS),
        ("AUTH PASSWORD-", WRONGPASS),
        ("AUTH \"\"", WRONGPASS),
        ("AUTH bob PASSWORD", WRONGPASS),
        ("AUTH default PASSWORD more", "-ERR syntax error"),
        ("PING", NOAUTH),
        ("AUTH default PASSWORD", "+OK"),
        ("AUTH wrong-guess", WRONGPASS),
        ("PING", "+PONG"),
        ("MULTI", "+OK"),
        ("RESET", "+RESET"),
        ("PING", NOAUTH),
        ("HELLO 3 AUTH default PASSWORD SETNAME a", "%7|"),
        ("CLIENT GETNAME", "$1|a"),
        ("RESET", "+RESET"),
        ("QUIT", "+OK"),
    ] {
        let reply = client.ask(&line.replace("PASSWORD", PASSWORD));
        assert!(reply.starts_with(expected), "{line}: {reply}");
    }
    cluster.stop(1);
    let log = cluster.log(1);
    assert!(log.contains("wrong user or password") && !log.contains(PASSWORD) && !log.contains("wrong-guess"), "{log}");
}

#[test]
fn the_client_and_admin_give_the_password() {
    let (mut cluster, right) = with_password(&[1, 2]);
    cluster.flags.push("--no-forward".to_owned());
    cluster.start_servers(&[1, 2]);
    let follower = format!("127.0.0.1:{}", cluster.ports(3 - cluster.leader_of_all()).clients);
    let wrong = cluster.directory.join("secret").display().to_string();
    let put = |more: &[&str]| kvstore(&[&["client", "--servers", &follower, "put", "a", "1"], more].concat());
    assert_eq!(put(&["--password-file", &right]), (Some(0), "Done\n".to_owned()));
    assert_eq!(put(&[]), (Some(1), format!("kvstore: {follower}: NOAUTH it needs a password: see --password-file\n")));
    assert_eq!(
        put(&["--password-file", &wrong]),
        (Some(1), format!("kvstore: {follower}: WRONGPASS the password is wrong\n"))
    );
    assert!(matches!(cluster.client().get(b"a"), Err(Failure::Refused(why)) if why.contains("NOAUTH")));
    let mut client = cluster.client().with_password(PASSWORD.as_bytes());
    assert_eq!(client.get(b"a"), Ok(Some(b"1".to_vec())));
    assert!(!format!("{client:?}").contains(&format!("{:?}", PASSWORD.as_bytes())));

    // Without a secret, a backup would be a way around the password.
    let file = cluster.directory.join("backup").display().to_string();
    let (done, text) = cluster.admin(&["backup", &file]);
    assert!(!done && text.contains("show the clients' password: --password-file"), "{text}");
    assert!(!cluster.admin(&["backup", &file, "--password-file", &wrong]).0);
    let (done, text) = cluster.admin(&["backup", &file, "--password-file", &right]);
    assert!(done, "{text}");
}

#[test]
fn a_password_file_that_makes_no_sense_stops_the_start() {
    let (mut cluster, file) = with_password(&[1]);
    for (content, problem) in [
        (&b" \r\n"[..], "the password is empty"),
        (b"one\ntwo\nthree", "the file has more than two lines"),
        (b"# for clients\none", "a line begins with #, but would be a password and no comment"),
        (b"\xFF\xFEp\0w\0", "the file is in UTF-16: save it in UTF-8"),
        (b"old\n\xFF\xFEn\0e\0w\0", "the file is in UTF-16: save it in UTF-8"),
        (&[b'x'; 5_000], "the password is longer than 4 KiB"),
    ] {
        fs::write(&file, content).expect("a file");
        cluster.start_server(1);
        assert_eq!(cluster.wait_for_end(1), Some(2));
        assert!(cluster.log(1).ends_with(&format!("kvstore: {file}: {problem}\n")), "{}", cluster.log(1));
    }
}

/// Starts server `id` without a password, and waits until it is refused.
fn assert_refused_without_password(cluster: &mut Cluster, id: u64) {
    let before = cluster.log(id).len();
    cluster.start_server_with(id, &["--insecure"]);
    until("it is told why", || {
        cluster.log(id)[before..].contains("with --insecure another password") && cluster.is_up(id)
    });
    let mut stranger = Client::connect(cluster, id);
    assert_eq!(stranger.ask("CLIENT NO-WAIT"), "+OK");
    assert!(stranger.ask("GET private").starts_with("-CLUSTERDOWN"));
    cluster.stop(id);
}

#[test]
fn a_member_that_is_missing_cannot_be_started_without_the_password() {
    let (mut cluster, file) = with_password(&[1, 2, 3]);
    cluster.start_servers(&[1, 2]);
    assert!(!cluster.admin(&["found"]).0 && cluster.admin(&["--wait", "100", "found", "--password-file", &file]).0);
    cluster.leader_of_all();
    assert_refused_without_password(&mut cluster, 3);
    assert!(cluster.log(1).contains("another password"));
    cluster.start_server(3);
    cluster.all_apply_the_same(&[1, 2, 3]);
}

/// An upgrade from a version whose peers prove no password takes the same steps.
#[test]
fn a_running_cluster_gets_its_password_server_by_server_and_then_demands_it_of_all() {
    const GAUGE: &str = "kvstore_peers_without_password";
    let (mut cluster, _) = with_password(&[1, 2, 3, 4]);
    // Server 4 never takes part.
    [1, 2, 3].into_iter().for_each(|id| cluster.start_server_with(id, &["--insecure"]));
    assert!(cluster.admin(&["--wait", "100", "found"]).0);
    let mut client = cluster.client().with_password(PASSWORD.as_bytes());
    for (id, left) in [(1, 2), (2, 1), (3, 0)] {
        until("a write, which needs all three", || client.command("put", &[b"private", b"value"]).is_ok());
        cluster.stop(id);
        cluster.start_server(id);
        until("both know who lacks it", || [1, id].iter().all(|id| cluster.metric(*id, GAUGE) == Some(left)));
    }
    assert!(cluster.log(1).contains("have not proved the password yet"));
    cluster.leader_of_all();
    assert_refused_without_password(&mut cluster, 4);
    [1, 2, 3].into_iter().for_each(|id| cluster.kill(id));
    cluster.start_servers(&[1, 2]);
    assert_refused_without_password(&mut cluster, 3);
}

#[test]
fn a_server_that_waits_to_be_added_joins_no_cluster_without_the_password() {
    let (mut cluster, file) = with_password(&[1, 2]);
    cluster.named_for.insert(1, vec![1]);
    cluster.start_server_with(1, &["--insecure"]);
    cluster.start_server_with(2, &["--insecure", "--password-file", &file, "--join"]);
    cluster.add_at(2, cluster.ports(2).peers);
    until("it refuses", || cluster.log(2).contains("another password"));
    assert_eq!(cluster.metric(2, "kvstore_raft_last_index"), Some(0));
    cluster.stop(1);
    cluster.start_server(1);
    cluster.all_apply_the_same(&[1, 2]);
}

#[test]
fn a_secret_in_utf_16_is_refused_but_not_random_bytes_that_begin_like_it() {
    let (_cluster, path) = with_password(&[1]);
    let read = |bytes: &[u8]| {
        fs::write(&path, bytes).expect("a file");
        kvstore::server::read_secret(path.as_ref())
    };
    let text: Vec<u8> = "\u{feff}a long secret\r\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
    assert!(read(&text).is_err_and(|problem| problem.contains("UTF-16")));
    assert!(read(b"\xff\xfe\x17\x00\x93\xc1\x5a\x08\xe4\x71").is_ok());
    assert_eq!(read(&[b"\n", &text[..]].concat()), Ok(text), "a running cluster can keep its secret");
}
