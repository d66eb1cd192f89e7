//! Makes any subject usable in an exhaustive search, even one that can be neither cloned nor compared.

use std::cell::OnceCell;
use std::sync::Arc;

use super::explorable::Explorable;
use super::{Input, Observation, Outputs, PassedOn, RequestId, Response, Setup, Subject, delegate_to_inner};
use crate::base::{Choice, Fingerprint, NodeId, NodeSet};

/// `S` for an exhaustive search, where `S` itself can be neither cloned nor compared. A clone
/// starts a new `S` and gives it all inputs of the original again. Two nodes count as equal if they have had the same
/// inputs.
///
/// This works for any protocol whose steps depend on nothing but what they are given, also for one from somebody else's
/// crate. It costs more than a subject that is [`Explorable`] itself: every clone that is stepped repeats all its
/// inputs, and equal states that came about in different ways count as different.
#[derive(Debug)]
pub struct Replayed<S: Subject> {
    /// The wrapped node. A clone rebuilds it from `start` and `inputs` on first use. Most clones never use it.
    core: OnceCell<S>,
    start: Arc<Start<S>>,
    inputs: Vec<(u64, Input<S>)>,
    /// The fingerprint of the start and of all inputs.
    fingerprint: u64,
}

/// The arguments of [`Subject::start`].
#[derive(Debug)]
struct Start<S: Subject> {
    node: NodeId,
    nodes: u8,
    members: NodeSet,
    now_ns: u64,
    settings: S::Settings,
    jitter: Choice,
    disk: S::Disk,
}

impl<S: Subject> Start<S> {
    fn start(&self) -> Result<S, String> {
        let Self { node, nodes, members, now_ns, settings, jitter, disk } = self;
        let (node, nodes, members, now_ns) = (*node, *nodes, *members, *now_ns);
        S::start(Setup { node, nodes, members, now_ns, settings, jitter: jitter.clone() }, disk)
    }
}

impl<S: Subject> Replayed<S> {
    /// The wrapped node. In a clone, the first call starts a new node and replays all inputs to it.
    fn inner(&self) -> &S {
        self.core.get_or_init(|| {
            let mut core = self.start.start().expect("it has started from the same before");
            // The original was observed after its start and after each step, and its behaviour may depend on that.
            core.observe();
            core.after_start(self.start.now_ns, &mut IgnoredOutputs);
            core.observe();
            for (now_ns, input) in &self.inputs {
                core.step(*now_ns, input.clone(), &mut IgnoredOutputs);
                core.observe();
            }
            core
        })
    }

    fn inner_mut(&mut self) -> &mut S {
        self.inner();
        self.core.get_mut().expect("it has just been looked at")
    }
}

impl<S: Subject> Clone for Replayed<S> {
    fn clone(&self) -> Self {
        let (start, inputs) = (Arc::clone(&self.start), self.inputs.clone());
        Self { core: OnceCell::new(), start, inputs, fingerprint: self.fingerprint }
    }
}

impl<S: Subject> Explorable for Replayed<S> {
    fn fingerprint(&self, into: &mut Fingerprint) {
        std::hash::Hash::hash(&self.fingerprint, into);
    }
}

impl<S: Subject> Subject for Replayed<S> {
    delegate_to_inner!(S);

    fn state_digest(&self) -> Option<u64> {
        self.inner().state_digest()
    }

    fn name_in_hints(item: &str) -> Option<String> {
        S::name_in_hints(item)
    }

    fn start(setup: Setup<'_, S::Settings>, disk: &S::Disk) -> Result<Self, String> {
        if const { S::USES_TCP || <S::Disk as super::Disk>::HAS_FILES } {
            return Err("an exhaustive search cannot run a program that uses `sim::net` or `sim::fs`".to_owned());
        }
        let Setup { node, nodes, members, now_ns, settings, jitter } = setup;
        let fingerprint = Fingerprint::of_words(&(&jitter, disk));
        let (settings, disk) = (settings.clone(), disk.clone());
        let start = Arc::new(Start::<S> { node, nodes, members, now_ns, settings, jitter, disk });
        Ok(Self { core: start.start()?.into(), start, inputs: Vec::new(), fingerprint })
    }

    fn after_start(&mut self, now_ns: u64, out: &mut impl Outputs<Self>) {
        self.inner_mut().after_start(now_ns, &mut PassedOn::<Self, _>::new(out));
    }

    fn step(&mut self, now_ns: u64, input: Input<Self>, out: &mut impl Outputs<Self>) {
        let input: Input<S> = input.handed_on();
        // The time is left out: in a search, any timer that is set may fire.
        self.fingerprint = Fingerprint::of((self.fingerprint, Fingerprint::of_words(&input)));
        // The step comes first: `inner_mut` may have to repeat all earlier inputs, and this is not one of them.
        self.inner_mut().step(now_ns, input.clone(), &mut PassedOn::<Self, _>::new(out));
        self.inputs.push((now_ns, input));
    }

    fn deadline_ns(&self) -> Option<u64> {
        self.inner().deadline_ns()
    }

    fn observe(&mut self) -> Option<Observation> {
        self.inner_mut().observe()
    }

    fn shows_state(&self) -> bool {
        self.inner().shows_state()
    }
}

/// Discards the outputs of replayed steps. The simulator carried them out when the original node took those steps.
struct IgnoredOutputs;

impl<S: Subject> Outputs<S> for IgnoredOutputs {
    fn send(&mut self, _: NodeId, _: S::Message) {}
    fn write(&mut self, _: <S::Disk as crate::simulator::subject::Disk>::Write) {}
    fn respond(&mut self, _: RequestId, _: Response<S::Answer>) {}
    fn give_up(&mut self, _: RequestId) {}
    fn end_operation(&mut self) {}
    fn exercised(&mut self, _: u8) {}
    fn refuse(&mut self, _: String) {}
    fn stop(&mut self, _: String) {}
}
