//! Replies as HTTP servers send them.

use super::*;

const SERVER: SocketAddrV4 = SocketAddrV4::new(std::net::Ipv4Addr::new(10, 0, 0, 1), 80);

fn workload(keys: &str) -> Workload {
    toml::from_str(&format!("protocol = 'http'\n{keys}")).expect("the keys are valid")
}

/// What a workload with these `keys` makes of a reply. `None` if the reply is incomplete.
fn outcome(keys: &str, operation: Operation, bytes: &str, has_ended: bool) -> Option<String> {
    let command = Command::new(operation, 0, 1);
    match reply(bytes.as_bytes(), has_ended, (SERVER, None), command, &workload(keys))?.0 {
        Step::Ends(reply) => Some(name_of(reply)),
        Step::Redirect(redirect) => panic!("{}", redirect.text),
    }
}

fn name_of(reply: Reply) -> String {
    match reply {
        Reply::Done(answer) => format!("{answer:?}"),
        Reply::Error { is_definite: true, .. } => "refused".to_owned(),
        Reply::Error { .. } | Reply::Silence { .. } => "unknown".to_owned(),
        Reply::Invalid(_) => "invalid".to_owned(),
        Reply::MayBeCutOff => "cut off".to_owned(),
    }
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
fn many_interim_replies_need_no_stack() {
    let bytes = "HTTP/1.1 102 X\r\n\r\n".repeat(20_000) + "HTTP/1.1 200 OK\r\nContent-Length: 1\r\n\r\n7";
    assert_eq!(outcome("", Operation::Get, &bytes, false).as_deref(), Some("7"));
}

#[test]
fn a_connection_ends_if_any_of_its_options_is_close() {
    let stays_open = |options: &str| {
        let bytes = format!("HTTP/1.1 204 X\r\nConnection: {options}\r\n\r\n");
        Response::parse(bytes.as_bytes()).expect("it is HTTP").expect("it is complete").stays_open
    };
    assert_eq!(["Upgrade, Close", "close,TE", "TE\r\nconnection: close"].map(stays_open), [false; 3]);
    assert_eq!(["keep-alive", "x-close"].map(stays_open), [true; 2]);
}

#[test]
fn a_text_for_another_operation_hides_no_refusal() {
    let keys = "bodies = { refused = ['busy'], mismatch = ['false'], missing = ['no key'] }";
    assert_eq!(outcome_of(keys, Operation::Put, 200, "false, no key: busy"), "refused");
    assert_eq!(outcome_of(keys, Operation::Get, 200, "false: busy"), "refused");
    assert_eq!(outcome_of(keys, Operation::Delete, 200, "false: busy"), "refused");
    assert_eq!(outcome_of(keys, Operation::Cas, 200, "false: busy"), "mismatch");
}

#[test]
fn a_read_without_content_has_found_no_value() {
    assert_eq!(outcome_of("", Operation::Get, 204, ""), "no value");
}

#[test]
fn a_server_that_is_killed_between_head_and_body_has_not_answered() {
    assert_eq!(outcome("", Operation::Get, "HTTP/1.0 200 OK\r\n\r\n", false), None);
    assert_eq!(outcome("", Operation::Get, "HTTP/1.0 200 OK\r\n\r\n", true).as_deref(), Some("cut off"));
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

/// What the client does after these replies to a compare-and-set with `method`. Each has a status and a `Location`.
fn after(method: &str, replies: &[(u16, &str)]) -> String {
    let workload = workload(&format!("cas = '{method} /a/b?q {{value}}'"));
    let (command, mut last) = (Command::new(Operation::Cas, 0, 1), Redirect::default());
    for (status, location) in replies {
        let location = if location.is_empty() { String::new() } else { format!("location: {location}\r\n") };
        let bytes = format!("HTTP/1.1 {status} X\r\n{location}Content-Length: 0\r\n\r\n");
        let step = reply(bytes.as_bytes(), false, (SERVER, last.target.as_ref()), command, &workload);
        match step.expect("the reply is complete").0 {
            Step::Ends(reply) => return name_of(reply),
            Step::Redirect(redirect) => last = redirect,
        }
    }
    let Some((host, port)) = last.server else { return "unreachable".to_owned() };
    let (bytes, body_at) = request(command, &workload, SERVER, last.target.as_ref());
    let head = String::from_utf8_lossy(&bytes).lines().take(2).collect::<Vec<_>>().join(" ").replace(" HTTP/1.1", "");
    format!("{host}:{port} {head}{}", if body_at.is_some() { " with body" } else { "" })
}

#[test]
fn a_location_is_resolved_against_the_uri_of_the_request() {
    for (location, expected) in [
        ("http://n2:81/Key?a", "n2:81 PUT /Key?a Host: n2:81"),
        ("HTTP://user@N2", "n2:80 PUT / Host: N2"),
        ("http://n2:?a#part", "n2:80 PUT /?a Host: n2:"),
        ("//n2/c", "n2:80 PUT /c Host: n2"),
        ("/c", "10.0.0.1:80 PUT /c Host: 10.0.0.1:80"),
        ("c?r", "10.0.0.1:80 PUT /a/c?r Host: 10.0.0.1:80"),
        ("../../c/./d", "10.0.0.1:80 PUT /c/d Host: 10.0.0.1:80"),
        ("?r", "10.0.0.1:80 PUT /a/b?r Host: 10.0.0.1:80"),
    ] {
        assert_eq!(after("PUT", &[(307, location)]), format!("{expected} with body"));
    }
    assert_eq!(after("PUT", &[(308, "http://n2/x/y"), (301, "z")]), "n2:80 PUT /x/z Host: n2 with body");
}

#[test]
fn a_location_that_plain_http_cannot_reach_is_not_followed() {
    for location in ["https://n2/", "http://n2:99999/", "http:///a", "mailto:a", "http://[::1]/"] {
        assert_eq!(after("PUT", &[(307, location)]), "unreachable", "{location}");
    }
    assert_eq!([after("PUT", &[(307, "")]), after("PUT", &[(300, "/c")])], ["unknown"; 2]);
}

#[test]
fn the_result_of_a_request_is_fetched_after_303() {
    assert_eq!(after("POST", &[(303, "//n2/result")]), "n2:80 GET /result Host: n2");
    assert_eq!(after("POST", &[(303, "/result"), (307, "//n2/result")]), "n2:80 GET /result Host: n2");
    assert_eq!(after("POST", &[(303, "/result"), (200, "")]), "ok");
}

#[test]
fn a_missing_page_with_the_result_is_no_mismatch() {
    assert_eq!(after("POST", &[(303, "/result"), (404, "")]), "unknown");
    assert_eq!(after("POST", &[(307, "/other"), (404, "")]), "mismatch");
}

#[test]
fn a_post_is_repeated_after_302_and_becomes_a_get_if_that_is_not_allowed() {
    assert_eq!(after("POST", &[(302, "//n2/c")]), "n2:80 POST /c Host: n2 with body");
    assert_eq!(after("POST", &[(302, "//n2/c"), (405, "")]), "n2:80 GET /c Host: n2");
    assert_eq!([after("POST", &[(307, "/c"), (405, "")]), after("PUT", &[(302, "/c"), (405, "")])], ["unknown"; 2]);
}

#[test]
fn the_longest_text_in_a_body_gives_its_meaning() {
    let keys = "bodies = { missing = ['Error: no key', ''], mismatch = ['false'], refused = ['not leader'], error = ['Error'] }";
    for (operation, status, body, meaning) in [
        (Operation::Get, 200, "Error: no key k1", "no value"),
        (Operation::Get, 500, "Error: no key k1", "no value"),
        (Operation::Get, 200, "", "no value"),
        (Operation::Get, 503, "", "unknown"),
        (Operation::Get, 404, "Error: no route", "unknown"),
        (Operation::Put, 200, "Error: not leader", "refused"),
        (Operation::Put, 200, "Error: timeout", "unknown"),
        (Operation::Put, 200, "", "ok"),
        (Operation::Cas, 200, "", "ok"),
        (Operation::Cas, 200, "false", "mismatch"),
    ] {
        assert_eq!(outcome_of(keys, operation, status, body), meaning, "{operation:?} {status} {body}");
    }
}
