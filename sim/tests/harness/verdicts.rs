//! What a test concludes from its runs.

use std::panic::{AssertUnwindSafe, catch_unwind};

use sim::checkers::About;
use sim::{Choice, Input, Nemesis, Outputs, Scenario, Setup, Subject, run_seed};

const fn rule(name: &'static str) -> About {
    About { name, property: "no request arrives" }
}

/// Breaks the rule with this index at each request.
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
        out.violate(Self::CHECKERS[self.0].name, "a request has arrived".to_owned());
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
