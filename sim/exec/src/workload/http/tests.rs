//! Replies as HTTP servers send them.

use super::*;

/// What a workload with these `keys` makes of a reply. `None` if the reply is incomplete.
fn outcome(keys: &str, operation: Operation, bytes: &str, has_ended: bool) -> Option<String> {
    let workload = toml::from_str(&format!("protocol = 'http'\n{keys}")).expect("the keys are valid");
    let reply = match reply(bytes.as_bytes(), has_ended, Command { operation, key: 0, value: 1 }, &workload)?.0 {
        Step::Ends(reply) => reply,
        Step::Redirect(Redirect { server, path, .. }) => return Some(format!("to {server:?} {}", path?)),
    };
    Some(match reply {
        Reply::Done(answer) => format!("{answer:?}"),
        Reply::Error { is_definite: true, .. } => "refused".to_owned(),
        Reply::Error { .. } | Reply::Silence { .. } => "unknown".to_owned(),
        Reply::Invalid(_) => "invalid".to_owned(),
    })
}

fn outcome_of(keys: &str, operation: Operation, status: u16, body: &str) -> String {
    let bytes = format!("HTTP/1.1 {status} X\r\nContent-Length: {}\r\n\r\n{body}", body.len());
    outcome(keys, operation, &bytes, false).expect("the reply is complete")
}

#[test]
fn an_interim_reply_is_skipped() {
    let interim = "HTTP/1.1 103 Early Hints\r\n\r\n";
    assert_eq!(outcome("", Operation::Get, interim, false), None);
    let both = format!("{interim}HTTP/1.1 200 OK\r\nContent-Length: 1\r\n\r\n7");
    assert_eq!(outcome("", Operation::Get, &both, false).as_deref(), Some("7"));
}

#[test]
fn a_read_without_content_has_found_no_value() {
    assert_eq!(outcome_of("", Operation::Get, 204, ""), "no value");
}

#[test]
fn a_server_that_is_killed_between_head_and_body_has_not_answered() {
    assert_eq!(outcome("", Operation::Get, "HTTP/1.0 200 OK\r\n\r\n", true), None);
    assert_eq!(outcome("", Operation::Get, "HTTP/1.0 200 OK\r\n\r\n7", true).as_deref(), Some("7"));
    assert_eq!(outcome("", Operation::Put, "HTTP/1.0 200 OK\r\n\r\n", true).as_deref(), Some("ok"));
}

#[test]
fn a_refusal_is_neither_a_missing_key_nor_a_mismatch() {
    let keys = "refusals = ['not leader']";
    assert_eq!(outcome_of(keys, Operation::Get, 404, "not leader"), "refused");
    assert_eq!(outcome_of(keys, Operation::Cas, 409, "not leader"), "refused");
    assert_eq!(outcome_of(keys, Operation::Cas, 409, "differs"), "mismatch");
}

#[test]
fn a_success_is_no_refusal_whatever_its_value_contains() {
    assert_eq!(outcome_of("refusals = ['503']", Operation::Put, 200, "10000503"), "ok");
}

#[test]
fn a_swap_may_be_reported_as_a_number() {
    let outcomes = ["true", "1", "false", "0", "null", "\"yes\""]
        .map(|json| outcome_of("swapped_at = ''", Operation::Cas, 200, json));
    assert_eq!(outcomes, ["ok", "ok", "mismatch", "mismatch", "mismatch", "invalid"]);
}

#[test]
fn a_damaged_value_is_invalid() {
    assert_eq!(outcome_of("value_at = '/value'", Operation::Get, 200, "{\"val"), "invalid");
    assert_eq!(outcome_of("base64 = true", Operation::Get, 200, "\0\0\0\0"), "invalid");
}

#[test]
fn a_write_that_is_only_accepted_is_not_done() {
    assert_eq!(outcome_of("", Operation::Put, 202, ""), "accepted");
}

#[test]
fn a_redirect_names_a_server_and_a_path() {
    let moved = |status, location| {
        let bytes = format!("HTTP/1.1 {status} X\r\nLocation: {location}\r\nContent-Length: 0\r\n\r\n");
        outcome("", Operation::Put, &bytes, false).expect("the reply is complete")
    };
    assert_eq!(moved(307, "http://n2:81/Key?a"), r#"to Some(("n2", 81)) /Key?a"#);
    assert_eq!(moved(301, "http://n2"), r#"to Some(("n2", 80)) /"#);
    assert_eq!(moved(308, "/other"), "to None /other");
    assert_eq!([moved(303, "/result"), moved(307, "https://n2/")], ["unknown"; 2]);
}
