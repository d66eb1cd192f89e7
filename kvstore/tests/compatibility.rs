//! The documented commands and options of the program. Users' scripts contain them, so all must go on working:
//! see "Compatibility" in CONTRIBUTING.md.

use std::process::Command;

/// `--help` at the end of a line makes the program parse the line and not run it.
#[test]
fn every_option_of_every_verb_is_still_known() {
    let lines = [
        "serve --id 1 --peers peers.json --conf raft_conf.json --data DIR --secret-file FILE",
        "serve --clients HOST:1 --admin HOST:2",
        "serve --insecure --join --forward --snapshot-entries 1000 --segment-mib 64",
        "client --peers peers.json --timeout 1000 insert key value",
        "client --servers HOST:1,HOST:2 update key value",
        "client delete key --peers peers.json",
        "client view key",
        "client get key",
        "client put key value",
        "client append key value",
        "client cas key expected value",
        "client create key value",
        "admin --peers peers.json --secret-file FILE --wait 10 add 4 HOST:1 --learner",
        "admin --servers HOST:1,HOST:2 remove 4",
        "admin promote 4",
        "admin transfer 4 --peers peers.json",
        "admin status",
        "admin snapshot",
        "completions bash",
        "serve --password-file FILE --no-forward --announce HOST:1",
        "serve --tls-cert-file FILE --tls-key-file FILE --tls-ca-file FILE --tls-auth-clients --tls-optional",
        "local 3 --port 6379",
        "client --password-file FILE --tls-ca-file FILE --tls-cert-file FILE --tls-key-file FILE get key",
        "admin --password-file FILE --tls-ca-file FILE --tls-cert-file FILE --tls-key-file FILE backup FILE",
        "admin move 4 HOST:1",
        "admin replace 4 HOST:1",
        "admin status --table",
        "admin status --json",
        "admin ready --all",
        "restore --from FILE --id 1 --data DIR",
    ];
    for line in lines {
        let mut command = Command::new(env!("CARGO_BIN_EXE_kvstore"));
        let output = command.args(line.split_whitespace()).arg("--help").output().expect("the program starts");
        assert_eq!(output.status.code(), Some(0), "{line}: {}", String::from_utf8_lossy(&output.stderr));
    }
}
