//! A misspelled key in a tape is named, with the key that was probably meant.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use sim::program::{Node, Process, Program};
use sim::tape::{Decisions, Tape};
use sim::{Choice, Nemesis, OperationClass, Scenario};

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
struct Settings {
    #[serde(alias = "period_ms")]
    interval_ms: u64,
    #[serde(default)]
    retries: u8,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    retried: Option<u8>,
    #[serde(default, skip_serializing)]
    retrier: Value,
    #[serde(skip)]
    cache: u8,
    stores: Vec<Store>,
    weights: BTreeMap<String, u8>,
}

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
struct Store {
    #[serde(default)]
    syncs: bool,
}

struct Idle;

impl Program for Idle {
    type Settings = Settings;
    type Message = ();
    type Command = ();
    type Answer = ();
    type Disk = ();
    type View = ();

    const NAME: &'static str = "idle";

    async fn run(_: Node<Self>) -> Result<(), String> {
        std::future::pending().await
    }

    fn draw_command(_: &Settings, _: u16, _: u32, _: &mut Choice) {}
}

fn tape(seed: u64) -> Value {
    let operations = vec![OperationClass::TransferLeadership, OperationClass::ChangeMembership];
    let nemesis = Nemesis { operations, duration: (3, 3), ..Nemesis::raft() };
    let settings = Settings { stores: vec![Store::default()], ..Settings::default() };
    let plan = Scenario::<Process<Idle>>::from_nemesis("idle", nemesis, settings, (1 << 27, 1 << 28)).plan(seed);
    let tape = Tape { scenario: "idle".into(), seed, expects: "clean".into(), plan, decisions: Decisions::default() };
    serde_json::from_str(&tape.write::<Process<Idle>>()).expect("JSON")
}

fn problem(tape: &Value) -> Option<String> {
    Tape::read::<Process<Idle>>(&tape.to_string()).err().map(|problem| problem.to_string())
}

/// The place and the name of every key below `value`. Of a long list, only the first elements count.
fn keys(value: &Value, pointer: &str, all: &mut Vec<(String, String)>) {
    for (key, value) in value.as_object().into_iter().flatten() {
        all.push((pointer.to_owned(), key.clone()));
        keys(value, &format!("{pointer}/{key}"), all);
    }
    for (index, value) in value.as_array().into_iter().flatten().enumerate().take(3) {
        keys(value, &format!("{pointer}/{index}"), all);
    }
}

#[test]
fn every_misspelled_key_of_a_plan_is_named_with_the_right_one() {
    for seed in 0..12 {
        let (good, mut all) = (tape(seed), Vec::new());
        keys(&good["plan"], "/plan", &mut all);
        for (pointer, key) in all {
            let (mut bad, typo) = (good.clone(), format!("{key}x"));
            let object = bad.pointer_mut(&pointer).and_then(Value::as_object_mut).expect("an object");
            let value = object.remove(&key).expect("a value");
            object.insert(typo.clone(), value);
            let problem = problem(&bad).unwrap_or_else(|| panic!("{pointer}/{typo} is accepted"));
            assert!(problem.contains(&typo) && problem.contains(&format!("known one is `{key}`")), "{problem}");
        }
    }
}

#[test]
fn aliases_unwritten_fields_keys_of_maps_and_removed_settings_are_accepted() {
    let mut tape = tape(0);
    tape["plan"]["settings"] = json!({
        "period_ms": 1, "retried": null, "retrier": { "any": 1 }, "cache": 1, "stores": [{}], "weights": { "a": 1 },
        "removed": { "long": "ago" },
    });
    assert_eq!(problem(&tape), None);
}
