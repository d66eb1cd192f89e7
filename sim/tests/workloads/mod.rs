//! For each anomaly, a small wrong store is found and its run is shrunk. The same store without the bug is clean.

mod collections;
mod raft;
mod stopped;
mod transactions;

use std::collections::VecDeque;
use std::marker::PhantomData;

use sim::run::run_plan;
use sim::shrink::{Shrinking, shrink_seed};
use sim::subject::RequestId;
use sim::workload::{Call, Reply, Workload};
use sim::{Choice, Input, Nemesis, Outputs, Response, Scenario, Setup, Subject};

const MS: u64 = 1_000_000;

/// The data of a store. It has one workload, and knows its bugs by name.
trait Data: Default + 'static {
    const WORKLOAD: Workload;

    /// Works on a call, for which this is step number `turn`. `None` if it needs another.
    fn work(&mut self, bug: &str, call: &Call, turn: usize, choice: &mut Choice) -> Option<Reply>;

    fn note_time(&mut self, _now_ns: u64) {}
}

/// One server, which works on its open calls in turn.
struct Store<D> {
    bug: String,
    data: D,
    open: VecDeque<(RequestId, Call, usize)>,
    next_ns: u64,
    choice: Choice,
}

impl<D: Data> Subject for Store<D> {
    type Settings = String;
    type Message = ();
    type Command = Call;
    type Answer = Reply;
    type Disk = ();

    const NAME: &'static str = "store";
    const WORKLOAD: Option<Workload> = Some(D::WORKLOAD);

    fn start(setup: Setup<'_, String>, (): &()) -> Result<Self, String> {
        Ok(Self {
            bug: setup.settings.clone(),
            data: D::default(),
            open: VecDeque::new(),
            next_ns: 0,
            choice: setup.jitter,
        })
    }

    fn step(&mut self, now_ns: u64, input: Input<Self>, out: &mut impl Outputs<Self>) {
        self.data.note_time(now_ns);
        if let Input::Request { id, command } = input {
            self.open.push_back((id, command, 0));
        } else if let Some((id, call, turn)) = self.open.pop_front() {
            match self.data.work(&self.bug, &call, turn, &mut self.choice) {
                Some(answer) => out.respond(id, Response::Done { answer, index: None }),
                None => self.open.push_back((id, call, turn + 1)),
            }
        }
        self.next_ns = now_ns + self.choice.within((1, 4 * MS));
    }

    fn deadline_ns(&self) -> Option<u64> {
        self.open.front().map(|_| self.next_ns)
    }
}

/// The bugs of the store `D`.
struct Bugs<D>(PhantomData<D>);

impl<D: Data> Bugs<D> {
    /// Runs are short, so that a rare anomaly is not always hidden by a graver one.
    fn scenario(bug: &str) -> Scenario<Store<D>> {
        let nemesis = Nemesis { nodes: vec![(1, 1)], duration: (1, 4), clients: (2, 5), ..Nemesis::network() };
        Scenario::standard("store", nemesis, bug.to_owned(), (100 * MS, 200 * MS))
    }

    #[track_caller]
    fn assert_clean(bug: &str) {
        let report = sim::check(&Self::scenario(bug), 100);
        assert!(report.totals.operations > 1_000 && report.totals.recoveries > 50, "{:?}", report.totals);
    }

    /// `anomaly` is the beginning of the report. Returns the report of the shrunk run.
    #[track_caller]
    fn assert_found(bug: &str, anomaly: &str) -> String {
        let scenario = Self::scenario(bug);
        let shows_it = |seed: &u64| {
            let failure = run_plan::<Store<D>>(&scenario.plan(*seed), *seed).expect("the plan is valid").failure;
            failure.is_some_and(|failure| failure.detail.starts_with(&format!("{anomaly}: ")))
        };
        let Some(seed) = (0..20_000).find(shows_it) else { panic!("no run with the bug {bug:?} shows {anomaly}") };
        let how = Shrinking { jobs: 1, most_events: 400_000, may_go_on: &|| true };
        let shrunk = shrink_seed(&scenario, seed, &how).expect("the plan is valid").expect("the run fails");
        assert!(
            shrunk.failure.detail.starts_with(anomaly) && shrunk.steps.1 < shrunk.steps.0,
            "{anomaly}: {:?}",
            shrunk.steps
        );
        shrunk.failure.detail
    }
}
