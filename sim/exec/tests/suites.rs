//! Files with several workloads and choices, deletes, and values that must be equal.

use std::collections::BTreeSet;

use serde_json::Value;
use sim::Scenario;
use sim::campaign::never_met;
use sim::shrink::{Shrinking, shrink_seed};
use sim::tape::Tape;
use sim_exec::Server;

use crate::servers::{assert_clean, assert_found, assert_never_passes, edited};

const DEPLOYED: &str = "tests/servers/deployed.toml";
const SHORT: (&str, &str) = ("\"1s\"", "\"300ms\"");

fn settings(scenario: &Scenario<Server>, seed: u64) -> Value {
    serde_json::to_value(scenario.plan(seed).settings).expect("settings are plain data")
}

#[test]
fn seeds_choose_among_workloads_settings_and_operations() {
    if !sim_exec::is_available() {
        return;
    }
    let tables = "[choices]\nsize = [9, 1]\n\
        [[operation]]\ncommand = 'true'\noptional = true\nworkloads = ['Sets']\n\
        [[workload]]\nname = 'sets'\nkind = 'set'\nprotocol = 'Program'\ncommand = 'cat'\nmachines = 1\n\
        [[workload]]\nname = 'registers'";
    let scenario = edited(DEPLOYED, &[("py plain", "py {size}"), ("[workload]", tables)]);
    let kind = |seed| {
        let (all, nodes) = (settings(&scenario, seed), scenario.plan(seed).nodes);
        let operations = all["operation"].as_array().expect("a list").len();
        format!("{} {nodes} {} {operations}", all["workload"]["name"], all["chosen"]["size"]).replace('"', "")
    };
    let kinds: Vec<String> = (0..80).map(kind).collect::<BTreeSet<_>>().into_iter().collect();
    let expected =
        ["registers 1 1 0", "registers 1 null 0", "sets 2 1 0", "sets 2 1 1", "sets 2 null 0", "sets 2 null 1"];
    assert_eq!(kinds, expected);
}

#[test]
fn a_failure_names_its_choices_and_shrinking_keeps_only_those_that_it_needs() {
    if !sim_exec::is_available() {
        return;
    }
    let tables = "[choices]\nbug = ['', 'plain needs-set-up']\ncolour = ['red', 'blue']\n[env]\nCOLOUR = '{colour}'\n\
        [[operation]]\nname = 'idle'\ncommand = 'true'\noptional = true\n[workload]";
    let scenario = edited(DEPLOYED, &[("py plain", "py {bug}"), ("[workload]", tables), SHORT]);
    let has_all = |seed: &u64| {
        let all = settings(&scenario, *seed);
        all["chosen"].as_object().is_some_and(|chosen| chosen.len() == 2) && all["operation"][0].is_object()
    };
    let seed = (1..200).find(has_all).expect("one seed in eight has all three");
    let failure = sim::run::run_seed(&scenario, seed).expect("the plan is valid").failure.expect("the seed fails");
    let needed = "\nthe run has bug = \"plain needs-set-up\"";
    assert!(failure.detail.ends_with(&format!("{needed}; colour = \"blue\"; the operation idle")), "{failure:?}");

    let how = Shrinking { most_events: 4_000, ..Shrinking::usual() };
    let shrunk = shrink_seed(&scenario, seed, &how).expect("the plan is valid").expect("the seed fails");
    assert!(shrunk.failure.detail.ends_with(needed), "{:?}", shrunk.failure);
    let tape = Tape::read::<Server>(&shrunk.tape.write::<Server>()).expect("the tape is valid");
    assert_eq!(sim::run::run_tape::<Server>(&tape).expect("the plan is valid").failure, Some(shrunk.failure));
}

#[test]
fn a_delete_without_an_effect_is_found() {
    if !sim_exec::is_available() {
        return;
    }
    let deletes = ("port = 80", "port = 80\nkeys = 2\ndelete = 'DELETE /{key}'");
    assert_clean(&edited(DEPLOYED, &[deletes]));
    let (_, failure) = assert_found(&edited(DEPLOYED, &[deletes, ("py plain", "py keeps-deleted")]), "linearizability");
    assert!(failure.detail.contains("delete"), "{failure:?}");
}

/// Two servers, whose check states these members of an `equal` twice.
fn stating(members: &str) -> Scenario<Server> {
    let tables = format!(
        "[files]\nline = '''{{\"equal\": {{\"name\": \"state\", {members}}}}}\n'''\n\
         [[check]]\ncommand = \"sh -c 'cat line line >> $ANTITHESIS_SDK_LOCAL_OUTPUT'\"\n[workload]"
    );
    edited(DEPLOYED, &[("nodes = 1", "nodes = 2"), ("[workload]", &tables), SHORT])
}

#[test]
fn values_for_one_key_must_be_equal_on_all_nodes() {
    if !sim_exec::is_available() {
        return;
    }
    let equal = stating(r#""key": 7, "value": [1, "a"]"#);
    assert_eq!(never_met(&equal, &assert_clean(&equal)), [""; 0]);
    assert_never_passes(&stating(r#""key": 7, "value": {id}"#), "assertions", "\"state\" differ\nfor the key 7, n");
    assert_never_passes(&stating(r#""key": 7"#), "assertions", "missing field `value`");
    let apart = stating(r#""key": {id}, "value": {id}"#);
    let goal = "two values of \"state\" for one key, from different machines (keep the server's name out of the key)";
    assert_eq!(never_met(&apart, &assert_clean(&apart)), [goal]);
}
