//! What a test concludes from its runs.

use std::panic::{AssertUnwindSafe, catch_unwind};

use sim::checkers::About;
use sim::{Choice, Input, Nemesis, Outputs, Scenario, Setup, Subject, run_seed};

const fn rule(name: &'static str) -> About {
    About { name, property: "no request arrives" }
}

/// Breaks the rule with this index at each request. If there is none, it stops.
struct Breaker(usize);

impl Subject for Breaker {
    type Settings = usize;
    type Message = ();
    type Command = u32;
    type Answer = ();
    type Disk = ();

    const NAME: &'static str = "breaker";
    const CHECKERS: &'static [About] =
        &[rule("undecided"), rule("runaway"), rule("simulator_limit"), rule("crash"), rule("replay"), rule("too_long")];

    fn start(setup: Setup<'_, usize>, (): &()) -> Result<Self, String> {
        Ok(Self(*setup.settings))
    }

    fn step(&mut self, _: u64, _: Input<Self>, out: &mut impl Outputs<Self>) {
        match Self::CHECKERS.get(self.0) {
            Some(rule) => out.violate(rule.name, "a request has arrived".to_owned()),
            None => out.stop("no rule".to_owned()),
        }
    }

    fn deadline_ns(&self) -> Option<u64> {
        None
    }

    fn draw_command(_: &usize, _: u16, number: u32, _: &mut Choice) -> u32 {
        number + 1
    }
}

fn scenario(nemesis: Nemesis, rule: usize) -> Scenario<Breaker> {
    Scenario::from_nemesis("calm", nemesis, rule, (100_000_000, 200_000_000))
}

/// The text with which `check` fails.
fn failure_of<S: Subject>(scenario: &Scenario<S>, seeds: u64) -> String {
    let panic = catch_unwind(AssertUnwindSafe(|| sim::check(scenario, seeds))).expect_err("a failure");
    *panic.downcast().expect("text")
}

#[test]
fn an_own_rule_is_a_safety_rule_whatever_its_name() {
    sim::do_not_remember();
    for (rule, About { name, .. }) in Breaker::CHECKERS.iter().enumerate() {
        let failure = run_seed(&scenario(Nemesis::plain(&[]), rule), 0).unwrap().failure;
        assert_eq!(sim::command_line::exit_code(failure.iter()), 1, "{name}");
    }
    assert!(failure_of(&scenario(Nemesis::plain(&[]), 0), 1).contains("undecided (safety)"));
}

#[test]
fn runs_without_an_event_do_not_pass() {
    if crate::Environment::read().unwrap().seed.is_none() {
        let text = failure_of(&scenario(Nemesis { clients: (0, 0), ..Nemesis::plain(&[]) }, 0), 3);
        assert!(text.contains("nothing was tested"), "{text}");
    }
}

const STOPS: &str = "crash/stops: no rule";
const BREAKS: &str = "undecided/own_rule: a request has arrived";

/// Most runs stop, and a few break a rule.
fn two_bugs() -> Scenario<Breaker> {
    let plan = scenario(Nemesis::plain(&[]), 0).plan(0);
    Scenario::new("two", "", &[], move |choice| sim::Plan { settings: 9 * choice.below(8) as usize, ..plan.clone() })
}

fn number_after(text: &str, words: &str) -> u64 {
    text.split_once(words).and_then(|(_, rest)| rest.split(' ').next()?.parse().ok()).expect(text)
}

#[test]
fn a_test_lists_all_distinct_failures_and_shows_the_gravest() {
    sim::do_not_remember();
    if crate::Environment::read().unwrap().seeds_or(0..40) != (0..40) {
        return;
    }
    let text = failure_of(&two_bugs(), 40).split_whitespace().collect::<Vec<_>>().join(" ");
    let runs = number_after(&text, "of the first ");
    let grave = Vec::from_iter((0..runs).filter(|seed| two_bugs().plan(*seed).settings == 0));
    let (count, seed) = (grave.len() as u64, grave[0]);
    assert!(text.contains(&format!("fails with seed {seed:#x} undecided")), "{text}");
    assert!(text.contains(&format!("{count} like {seed:#x} {BREAKS} {} like 0x0 {STOPS}", runs - count)), "{text}");
    let text = failure_of(&two_bugs().with_known_failures(&[BREAKS]), u64::MAX);
    assert!(text.contains(STOPS) && !text.contains(BREAKS), "{text}");
    // All these runs cost about the same.
    let (runs, tries) = (number_after(&text, "of the first "), number_after(&text, "found in "));
    assert!((tries..tries + tries / 2).contains(&runs), "further seeds get as much work as shrinking: {text}");
    let text = failure_of(&two_bugs().with_known_failures(&[BREAKS, STOPS]), 40);
    assert!(text.contains("every run has ended in a known failure"), "{text}");
}

#[test]
fn a_property_test_has_the_switches_of_its_scenario() {
    sim::do_not_remember();
    let strict = || scenario(Nemesis::plain(&[]), 0);
    let passes = |scenario| sim::strategies::check_plan_in(&scenario, &strict().plan(0), 0).is_ok();
    assert!(passes(strict().without(&["undecided"])) && passes(strict().with_known_failures(&[BREAKS])));
    assert!(!passes(strict().with_known_failures(&[STOPS])));
}
