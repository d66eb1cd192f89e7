//! Headers, the meanings of bodies, and requests in place of commands.

use sim::campaign::never_met;

use crate::servers::{assert_clean, assert_never_passes, edited};

const DEPLOYED: &str = "tests/servers/deployed.toml";
const WITH_TOKEN: (&str, &str) = ("port = 80", "port = 80\nheaders = { X-Token = 'abc' }");

#[test]
fn a_server_that_wants_a_token_gets_it_with_each_request() {
    if !sim_exec::is_available() {
        return;
    }
    let tables = "ready = { request = 'GET /status', expect = '{name} leads' }\n\
        [[operation]]\nrequest = 'PUT http://n1:80/other {id}'\nevery = '100ms'\n\
        [[check]]\nrequest = 'GET /other'\nexpect = '1'\n[workload]";
    let scenario = edited(DEPLOYED, &[("py plain", "py wants-token"), WITH_TOKEN, ("[workload]", tables)]);
    assert_eq!(never_met(&scenario, &assert_clean(&scenario)), [""; 0]);
}

#[test]
fn a_check_whose_reply_lacks_its_text_fails_and_quotes_the_reply() {
    if !sim_exec::is_available() {
        return;
    }
    let check = "[[check]]\nrequest = 'GET /status'\nexpect = 'follows'\n[workload]";
    let scenario = edited(DEPLOYED, &[("[workload]", check), ("\"1s\"", "\"300ms\"\nrecovery = '2s'")]);
    assert_never_passes(&scenario, "liveness", "no \"follows\" in the reply 200 n1 leads");
}

#[test]
fn an_unexpected_value_is_shown_as_text_until_a_rule_gives_it_a_meaning() {
    if !sim_exec::is_available() {
        return;
    }
    let habit = ("(\"404 Absent\", \"\")", "(\"200 OK\", \"Error: no such key\")");
    assert_never_passes(&edited(DEPLOYED, &[habit]), "linearizability", "get ─▶ \"Error: no such key\"");
    let rules = ("port = 80", "port = 80\nbodies = { missing = ['no such key'], error = ['Error'] }");
    assert_clean(&edited(DEPLOYED, &[habit, rules]));
}
