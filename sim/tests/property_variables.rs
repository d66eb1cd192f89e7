//! Environment variables choose the cases of property tests.

use std::process::Command;

use proptest::prelude::*;
use proptest::test_runner::TestRunner;

use crate::property;

const CASES: usize = 5;

#[test]
#[ignore = "other tests run it, and read what it prints"]
fn prints_its_cases() {
    let result = TestRunner::new(property(CASES as u32)).run(&any::<u64>(), |number| {
        println!("\ncase {number}");
        Ok(())
    });
    assert_eq!(result, Ok(()));
}

/// Runs [`prints_its_cases`] in a child process with these variables. Returns its cases, or its error output.
fn cases_with(variables: &[(&str, &str)]) -> Result<Vec<String>, String> {
    let mut command = Command::new(std::env::current_exe().expect("this test"));
    command.args(["property_variables::prints_its_cases", "--exact", "--ignored", "--nocapture"]);
    for name in ["PROPTEST_CASES", "PROPTEST_RNG_SEED", "RAFT_SIM_SEEDS", "RAFT_SIM_SEED"] {
        command.env_remove(name);
    }
    let output = command.envs(variables.iter().copied()).output().expect("this test runs again");
    if !output.status.success() {
        return Err(String::from_utf8_lossy(&output.stderr).into_owned());
    }
    let text = String::from_utf8_lossy(&output.stdout);
    Ok(text.lines().filter(|line| line.starts_with("case ")).map(str::to_owned).collect())
}

#[test]
fn the_default_cases_are_the_same_in_every_run() {
    assert_eq!(cases_with(&[]).map(|cases| cases.len()), Ok(CASES));
    assert_eq!(cases_with(&[]), cases_with(&[]));
}

#[test]
fn either_variable_sets_the_number_of_cases() {
    for name in ["PROPTEST_CASES", "RAFT_SIM_SEEDS"] {
        assert_eq!(cases_with(&[(name, "12")]).map(|cases| cases.len()), Ok(12), "{name}");
    }
}

#[test]
fn either_variable_sets_the_seed() {
    let cases = cases_with(&[("PROPTEST_RNG_SEED", "42")]).expect("it passes");
    assert_ne!(cases, cases_with(&[]).expect("it passes"));
    assert_eq!(Ok(cases), cases_with(&[("RAFT_SIM_SEED", "0x2a")]));
}

#[test]
fn variables_of_both_kinds_can_be_combined() {
    let cases = cases_with(&[("PROPTEST_CASES", "12"), ("PROPTEST_RNG_SEED", "42")]).expect("it passes");
    assert_eq!(cases_with(&[("PROPTEST_CASES", "12"), ("RAFT_SIM_SEED", "42")]).as_ref(), Ok(&cases));
    let agreeing = [("PROPTEST_CASES", "12"), ("RAFT_SIM_SEEDS", "12"), ("PROPTEST_RNG_SEED", "42")];
    assert_eq!(cases_with(&agreeing), Ok(cases));
}

#[test]
fn different_values_for_one_setting_fail_the_test() {
    for (name, own) in [("PROPTEST_CASES", "RAFT_SIM_SEEDS"), ("PROPTEST_RNG_SEED", "RAFT_SIM_SEED")] {
        let error = cases_with(&[(name, "7"), (own, "8")]).expect_err("it fails");
        assert!(error.contains(&format!("{name} is 7, but {own} is 8: set only one of them")), "{error}");
    }
}

#[test]
fn a_value_that_proptest_would_ignore_fails_the_test() {
    for (name, value) in [("PROPTEST_CASES", "20k"), ("PROPTEST_CASES", "5000000000"), ("PROPTEST_RNG_SEED", "0x2a")] {
        let error = cases_with(&[(name, value)]).expect_err("it fails");
        assert!(error.contains(&format!("{name}: '{value}' is not a decimal number")), "{error}");
    }
}
