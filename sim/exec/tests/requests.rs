//! Headers, the meanings of bodies, requests in place of commands, and the connections of clients.

use sim::campaign::never_met;
use sim::faults::{Effect, Fault, Step};
use sim::plan::{Clients, Plan};
use sim::run::{World, finish};
use sim::subject::NodeSet;
use sim::trace::{Length, Slice, timeline};
use sim_exec::Server;

use crate::servers::{assert_clean, assert_never_passes, edited};

const MS: u64 = 1_000_000;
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

#[test]
fn after_the_faults_a_client_machine_uses_no_connection_that_a_crash_has_broken() {
    if !sim_exec::is_available() {
        return;
    }
    let scenario = edited("../../examples/real-servers/redis.toml", &[("port = 6379", "port = 6379\nmachines = 1")]);
    // A burst leaves idle connections, and then the clients rest until the faults have ended.
    let clients = Clients::Closed { count: 12, think_ns: (9_000 * MS, 9_000 * MS), timeout_ns: 2_000 * MS };
    let mut plan = Plan { clients, duration_ns: 3_000 * MS, bursts: Vec::new(), ..scenario.plan(1) };
    plan.clear_faults();
    plan.add_burst(1_000 * MS, 100 * MS, MS);
    plan.steps.push(Step::at(2_000 * MS, Fault::new(NodeSet::all(1), Effect::Crash, 10 * MS)));
    let mut world = World::<Server>::recording(plan, 1).expect("the plan is valid");
    finish(&mut world);
    let text = timeline(2, world.records(), &Slice::default(), Length::Full);
    let (before, after) = text.split_once("THE FAULTS END").expect("the run recovers");
    assert!(before.contains("client: asks") && after.contains("client: asks"));
    assert!(world.failure().is_none() && !after.contains("the connection is reset"), "{after}");
}
