//! Whether a plan makes sense.

use super::{
    Action, CallTrigger, Clients, Effect, Engine, Fault, LONGEST_NS, MAX_KINDS, Moment, Network, Pct, Plan, PlanError,
    RecoveryPhase, Step, TimedOperation, Trigger, limits,
};
use crate::base::{HostSet, MAX_HOSTS, MAX_NODES, NodeSet};

/// 2200-01-01. Clocks count nanoseconds, and a run must not reach the largest number of them.
const LATEST_DATE_S: u64 = 7_258_118_400;

impl<Settings> Plan<Settings> {
    /// Checks everything that the types do not guarantee.
    ///
    /// # Errors
    /// The first field with a value that makes no sense.
    pub fn validate(&self) -> Result<(), PlanError> {
        let wrong = |field, problem: String| Err(PlanError { field, problem });
        if let Engine::Pct(pct) = self.engine
            && (pct.depth == 0 || pct.events == 0 || pct.depth > Pct::DEEPEST)
        {
            let Pct { depth, events } = pct;
            return wrong(
                "engine",
                format!("depth {depth} of {events} events: both are at least 1, a depth at most {}", Pct::DEEPEST),
            );
        }
        if self.nodes == 0 || usize::from(self.nodes) > MAX_HOSTS {
            return wrong("nodes", format!("{} is not between 1 and {MAX_HOSTS}", self.nodes));
        }
        if usize::from(self.nodes) > MAX_NODES && !self.operations.is_empty() {
            return wrong("nodes", format!("{}, but a cluster with operations has at most {MAX_NODES}", self.nodes));
        }
        let all = NodeSet::all(self.nodes);
        if self.members.is_empty() || !self.members.is_within(all) {
            return wrong("members", format!("{:?} must be one or more of the nodes {all:?}", self.members));
        }
        if self.duration_ns == 0 || self.duration_ns > LONGEST_NS {
            return wrong("duration_ns", format!("{} is not between 1 and {LONGEST_NS}", self.duration_ns));
        }
        if let Some(date_s) = self.date_s.filter(|date_s| !(1..=LATEST_DATE_S).contains(date_s)) {
            return wrong("date_s", format!("{date_s} seconds since 1970 is no date between 1970 and 2200"));
        }
        if self.clock_drift_ppm.len() != usize::from(self.nodes) {
            return wrong(
                "clock_drift_ppm",
                format!("it has {} numbers, and the cluster has {} nodes", self.clock_drift_ppm.len(), self.nodes),
            );
        }
        if let Some(drift) = self.clock_drift_ppm.iter().find(|drift| drift.unsigned_abs() > 500_000) {
            return wrong("clock_drift_ppm", format!("{drift} is not between -500000 and 500000"));
        }
        // Times are added up, so each of them must stay far below the largest number. Only the length of a fault may be
        // any number.
        let mut ranges = vec![("network.latency_ns", self.network.latency_ns), ("disk.write_ns", self.disk.write_ns)];
        ranges.push(("network.reordering_ns", (0, self.network.reordering_ns)));
        match self.clients {
            Clients::Closed { think_ns, timeout_ns, .. } => {
                ranges.push(("clients.think_ns", think_ns));
                ranges.push(("clients.timeout_ns", (0, timeout_ns)));
            }
            Clients::Stream { every_ns: 0, .. } | Clients::Open { every_ns: 0 } => {
                return wrong("clients.every_ns", "it is 0, and must be at least 1".into());
            }
            Clients::Stream { every_ns, timeout_ns } => {
                ranges.push(("clients.every_ns", (0, every_ns)));
                ranges.push(("clients.timeout_ns", (0, timeout_ns)));
            }
            Clients::Open { every_ns } => ranges.push(("clients.every_ns", (0, every_ns))),
        }
        ranges.push(("network.stale_ns", (0, self.network.stale_ns)));
        for link in &self.links {
            ranges.push(("links", link.latency_ns));
            ranges.push(("links", (0, link.tail_ns)));
        }
        for (field, (least, most)) in ranges {
            if least > most || most > LONGEST_NS {
                return wrong(
                    field,
                    format!("{least} to {most} is no range of times; the longest time is {LONGEST_NS}"),
                );
            }
        }
        let Network { loss_ppm, duplication_ppm, reordering_ppm, stale_ppm, first_ppm, .. } = self.network;
        let shares = [
            ("network.loss_ppm", loss_ppm),
            ("network.duplication_ppm", duplication_ppm),
            ("network.reordering_ppm", reordering_ppm),
            ("network.stale_ppm", stale_ppm),
            ("network.first_ppm", first_ppm),
        ];
        if let Some((field, ppm)) = shares.into_iter().find(|(_, ppm)| *ppm > 1_000_000) {
            return wrong(field, format!("{ppm} is not between 0 and 1000000"));
        }
        if self.network.keeps_order && !self.network.is_plain() {
            return wrong("network.keeps_order", "a message that arrives twice, or late, is out of order".into());
        }
        if self.network.keeps_order && self.engine != Engine::Time {
            return wrong("network.keeps_order", "messages keep their order only with the engine 'time'".into());
        }
        if self.network.keeps_order && self.has(|effect| matches!(effect, Effect::Hold { .. })) {
            return wrong("network.keeps_order", "later messages overtake one that the fault 'hold' keeps".into());
        }
        for step in &self.steps {
            step.validate(self.nodes).map_err(|problem| PlanError { field: "steps", problem })?;
        }
        for burst in &self.bursts {
            check_times([burst.at_ns, burst.think_ns]).map_err(|problem| PlanError { field: "bursts", problem })?;
        }
        if !self.links.is_empty() && self.links.len() != usize::from(self.nodes).pow(2) {
            return wrong(
                "links",
                format!("it has {} latencies; {} nodes need one for each pair", self.links.len(), self.nodes),
            );
        }
        for TimedOperation { at_ns, operation } in &self.operations {
            if *at_ns > LONGEST_NS {
                return wrong("operations", format!("{at_ns} is above {LONGEST_NS}"));
            }
            operation.validate(self.nodes)?;
        }
        if let Some(RecoveryPhase { election_timeout_ns: (shortest, longest), .. }) = self.recovery
            && (shortest == 0 || shortest > longest || longest > LONGEST_NS / 64)
        {
            return wrong(
                "recovery.election_timeout_ns",
                format!("{shortest} to {longest} is no range of timeouts; they are between 1 and {}", LONGEST_NS / 64),
            );
        }
        limits::check(self)
    }
}

impl Step {
    fn validate(&self, nodes: u8) -> Result<(), String> {
        check_times([self.at_ns])?;
        match self.action {
            Action::OnMoment(Trigger { nth: 0, .. }, _) | Action::OnCall(CallTrigger { nth: 0, .. }, _) => {
                return Err("nth is 0, and must be at least 1".to_owned());
            }
            Action::OnMoment(Trigger { moment: Moment::Sent { kind }, .. }, _) if kind >= MAX_KINDS => {
                return Err(format!("a trigger can wait for message types 0 to {}, not for {kind}", MAX_KINDS - 1));
            }
            Action::OnMoment(trigger, _) => check_times([trigger.after_ns, trigger.longest_wait_ns.unwrap_or(0)])?,
            Action::Now(_) | Action::OnCall(..) => {}
        }
        self.faults().iter().try_for_each(|fault| fault.validate(nodes))
    }
}

impl Fault {
    fn validate(&self, nodes: u8) -> Result<(), String> {
        let wrong = |problem: &str| Err(problem.to_owned());
        if self.role.is_some() && !self.effect.may_have_role() {
            return wrong("only a kill or a pause can have a role");
        }
        if let Some(host) = self.named().difference(HostSet::all(nodes)).first() {
            return Err(format!("there is no {host}: the hosts of a step count from 0"));
        }
        if self.effect.loses_durable_data() {
            if usize::from(nodes) > MAX_NODES {
                return Err(format!("only a cluster of up to {MAX_NODES} nodes can lose what was durable"));
            }
            if self.hosts.len() != 1 {
                return Err(format!("a fault that loses durable data needs one host, and this has {:?}", self.hosts));
            }
        }
        match self.effect {
            Effect::Wipe { ask_every_ns: 0 } => wrong("ask_every_ns is 0, and must be at least 1"),
            Effect::StepClock { by_ns } if by_ns.unsigned_abs() > LONGEST_NS => {
                Err(format!("{by_ns} is not between -{LONGEST_NS} and {LONGEST_NS}"))
            }
            Effect::Clog { room: 0, .. } => {
                wrong("a clogged link must have room for at least 1 message; use a partition to drop all of them")
            }
            Effect::Hold { room: 0, .. } => wrong("a hold must have room for at least 1 message"),
            Effect::FailAppend { after: after @ 64.., .. } => Err(format!("after is {after}, and must be below 64")),
            Effect::HoldThreads { one_in: 0, .. } => wrong("one_in is 0, and must be at least 1"),
            Effect::CrashTogether { apart_ns: time_ns, .. }
            | Effect::SlowDisk { extra_ns: time_ns }
            | Effect::HoldThreads { longest_ns: time_ns, .. }
            | Effect::ReorderingPause { apart_ns: time_ns }
            | Effect::Hold { after_ns: time_ns, .. }
            | Effect::HoldTasks { each_ns: time_ns, .. }
            | Effect::DelayFiles { each_ns: time_ns, .. } => check_times([time_ns]),
            _ => Ok(()),
        }
    }
}

fn check_times<const N: usize>(times_ns: [u64; N]) -> Result<(), String> {
    let too_long = times_ns.into_iter().find(|time_ns| *time_ns > LONGEST_NS);
    too_long.map_or(Ok(()), |time_ns| Err(format!("{time_ns} is above {LONGEST_NS}")))
}
