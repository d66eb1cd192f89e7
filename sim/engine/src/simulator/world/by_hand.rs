//! A run whose events a story chooses, one after the other.
//!
//! Time only moves forward, as in any other run. But no message arrives, no write completes and no deadline is noticed
//! until the story says so. The run is recorded as a tape's run is, so that its failure can be shrunk.

use crate::base::{Kind, NodeId};
use crate::histories::linearizability::Access;
use crate::model::plan::{Entry, Fault, Operation};
use crate::simulator::subject::{AnyAdapter, RequestId};
use crate::simulator::texts::{Caption, TurningPoint};
use crate::simulator::trace::{ShownFault, Source, What};
use crate::simulator::world::{Checked, ClientRequest, Event, HeldMessage, NEVER, Owner, Simulator};

/// A subject with many keys needs many draws for a command on one of them.
const MAX_DRAWS: u32 = 100_000;

/// The messages, writes, replies and faults that are pending in a story. They wait here, not in the simulator's queue,
/// until the story chooses them.
#[derive(Debug, Default)]
pub struct Hand {
    /// The messages in flight, in the order in which they were sent.
    pub mail: Vec<Parcel>,
    /// How many messages have been put into the mail.
    posted: u64,
    /// The unfinished writes and the answers to clients, the oldest first.
    others: Vec<Event>,
    /// The faults that are in force, each with its number and the time at which it began.
    pub faults: Vec<(usize, Fault, u64)>,
    /// A remark for the timeline, at the next event.
    pub caption: Option<String>,
}

/// A message under way.
#[derive(Debug)]
pub struct Parcel {
    /// No other message of the run has this number.
    pub number: u64,
    pub sent_ns: u64,
    /// True if the story keeps it back.
    pub is_held: bool,
    pub message: HeldMessage,
}

/// An event that a story can choose.
#[derive(Debug)]
pub enum HandMove {
    /// The node notices its deadline.
    Wake(NodeId),
    Deliver(Parcel),
    Lose(Parcel),
    /// Completes a write or delivers a reply that [`Hand::take_due`] has returned.
    Finish(Event),
    Ask(NodeId, ClientRequest),
    Operate(NodeId, Operation),
    Inject(Fault),
    /// Ends the fault with this number.
    Undo(usize),
}

impl Hand {
    /// Removes and returns the oldest pending event that qualifies. A reply to a client qualifies if `includes_answers`
    /// is true. A write qualifies if `includes_writes_of` returns true for its node.
    pub fn take_due(&mut self, includes_answers: bool, includes_writes_of: &dyn Fn(NodeId) -> bool) -> Option<Event> {
        let qualifies = |event: &Event| event.receiver().map_or(includes_answers, includes_writes_of);
        let index = self.others.iter().position(qualifies)?;
        Some(self.others.remove(index))
    }

    /// Adds a message to the mail, and returns its number.
    fn post(&mut self, sent_ns: u64, message: HeldMessage) -> u64 {
        self.posted += 1;
        self.mail.push(Parcel { number: self.posted, sent_ns, is_held: false, message });
        self.posted
    }
}

impl Simulator {
    /// Starts the nodes of a taped run that has not begun. Its plan waits for [`hand_over`](Self::hand_over).
    pub fn start_by_hand(&mut self, adapter: &mut dyn AnyAdapter, hand: &mut Hand) {
        if let Some(taped) = &mut self.taped {
            taped.is_by_hand = true;
        }
        self.queue.drain(|_, _| {});
        let loan = self.context.lend();
        self.start_all(adapter);
        self.context = loan.end();
        self.collect(hand);
    }

    /// When `node` wants to be woken. That time may have passed.
    pub fn alarm_of(&self, node: NodeId) -> Option<u64> {
        Some(self.alarms.at_ns[node.index()]).filter(|at_ns| *at_ns != NEVER)
    }

    /// The node whose write `event` makes durable.
    pub fn writer_of(&self, event: &Event) -> Option<NodeId> {
        let Event::Written { node, .. } = event else { return None };
        self.hosts[*node].failing.is_none().then_some(*node)
    }

    /// The term, the vote, the snapshot index and the last index on the disk of `node`.
    pub fn durable_marks(&self, node: NodeId) -> [u64; 4] {
        let view = &self.cluster.view.nodes[node];
        let vote = view.durable.voted_for.map_or(0, |node| u64::from(node.0) + 1);
        [view.durable.term, vote, view.durable_snapshot, view.durable_index]
    }

    /// Lets time pass without any event.
    pub fn skip_to(&mut self, at_ns: u64) {
        self.cluster.now_ns = self.cluster.now_ns.max(at_ns);
    }

    /// Executes `chosen` now.
    pub fn make_by_hand(&mut self, adapter: &mut dyn AnyAdapter, hand: &mut Hand, chosen: HandMove) {
        let _log_route = self.trace.log_route.open();
        let loan = self.context.lend();
        self.trace.events += 1;
        self.trace.fold(self.cluster.now_ns);
        let result = self.execute_by_hand(adapter, hand, chosen);
        if let Some(caption) = hand.caption.take() {
            self.trace.note_turning_point(TurningPoint::Story(&caption));
        }
        self.end_event(result);
        self.context = loan.end();
        self.collect(hand);
    }

    fn execute_by_hand(&mut self, adapter: &mut dyn AnyAdapter, hand: &mut Hand, chosen: HandMove) -> Checked {
        let now_ns = self.cluster.now_ns;
        match chosen {
            HandMove::Wake(node) => self.wake_up(adapter, now_ns, node),
            HandMove::Deliver(Parcel { message: HeldMessage { from, to, kind, letter }, .. }) => {
                self.execute(adapter, Event::Deliver { from, to, kind, letter })
            }
            HandMove::Lose(parcel) => {
                self.drop_message(adapter, parcel.message, "by the story");
                Ok(())
            }
            HandMove::Finish(event) => self.execute(adapter, event),
            HandMove::Ask(to, request) => {
                if let Some(taped) = &mut self.taped {
                    taped.asks(now_ns, request.id, 0, to, to.0 + 1);
                }
                self.deliver_request(adapter, to, 0, request)
            }
            HandMove::Operate(node, operation) => {
                let says = Caption::Operation { to: Some(node), operation }.text();
                self.trace.note(now_ns, Some(node), Source::Plan, || What::Operation {
                    number: 0,
                    says,
                    is_dropped: false,
                });
                if let Some(taped) = &mut self.taped {
                    taped.operation(now_ns, node, operation);
                }
                self.step_with_operation(adapter, node, operation)
            }
            HandMove::Inject(fault) => {
                let number = self.entries.len();
                let title = fault.title(self.cluster.plan.settings.wording());
                self.entries.push(Entry::Now(fault));
                hand.faults.push((number, fault, now_ns));
                self.trace.note(now_ns, None, Source::Fault(number), || What::Fault { number, says: title.clone() });
                self.trace.note_details(|details| details.fault = Some(Box::new(ShownFault { fault, title })));
                self.trace.leads_to(Source::Fault(number));
                if let Some(taped) = &mut self.taped {
                    taped.fault(now_ns, number, fault);
                }
                self.inject(adapter, Owner::Entry(number), &fault).map(drop)
            }
            HandMove::Undo(number) => {
                let index = hand.faults.iter().position(|(open, ..)| *open == number).expect("the fault is in force");
                self.set_length(hand.faults.remove(index), now_ns);
                self.fault_ends(adapter, number)
            }
        }
    }

    /// Stores the length of a story's fault in its entry and on the tape. Called once the end of the fault is known.
    fn set_length(&mut self, (number, mut fault, began_ns): (usize, Fault, u64), ends_ns: u64) {
        let before = fault;
        fault.set_lasts_ns(ends_ns - began_ns);
        if fault.effect.closes_links() {
            // `Links` finds a partition by comparing faults, so its copy needs the new length too.
            self.links.heal(&before);
            self.links.cut(fault);
        }
        self.entries[number] = Entry::Now(fault);
        if let Some(taped) = &mut self.taped {
            taped.set_length(number, ends_ns - began_ns);
        }
    }

    /// Moves what the last event has started from the queue into `hand`. Clients do nothing by themselves.
    fn collect(&mut self, hand: &mut Hand) {
        let now_ns = self.cluster.now_ns;
        self.queue.drain(|_, event| match event {
            Event::Deliver { from, to, kind, letter } => _ = hand.post(now_ns, HeldMessage { from, to, kind, letter }),
            Event::Written { .. } | Event::Response { .. } => hand.others.push(event),
            _ => {}
        });
        // Drop the completions of writes that a crash or a write error has cancelled.
        hand.others.retain(|event| match event {
            Event::Written { node, incarnation, generation } => {
                let host = &self.hosts[*node];
                host.incarnation == *incarnation && host.write_generation == *generation
            }
            _ => true,
        });
    }

    /// Puts a copy of the message at `index` into the mail, and returns its number.
    pub fn copy_by_hand(&mut self, adapter: &mut dyn AnyAdapter, hand: &mut Hand, index: usize) -> u64 {
        let Parcel { sent_ns, message: HeldMessage { from, to, kind, ref letter }, .. } = hand.mail[index];
        let letter = self.copy_letter(adapter, (from, to), letter);
        hand.post(sent_ns, HeldMessage { from, to, kind, letter })
    }

    /// Draws commands of the first client until one is `wanted`, and returns its request, its access and its digest.
    pub fn request_by_hand(
        &mut self,
        adapter: &mut dyn AnyAdapter,
        wanted: &dyn Fn(Access) -> bool,
    ) -> Option<(ClientRequest, RequestId, Access, u64)> {
        let id = self.clients.first_mut()?.begin();
        for _ in 0..MAX_DRAWS {
            let command = self.draw_command(adapter, id);
            if let Some(access) = command.access.filter(|access| wanted(*access)) {
                let digest = adapter.command_digest(&command);
                return Some((self.make_request(adapter, id, command, false), id, access, digest));
            }
            adapter.drop_command(command);
        }
        None
    }

    /// Ends the story: from here on, the plan and the seed choose the events. Held messages arrive, and the story's
    /// faults end, each after a random time of up to `within_ns`. Other messages and writes take their usual time.
    pub fn hand_over(&mut self, hand: Hand, seed: u64, within_ns: u64) {
        let now_ns = self.cluster.now_ns + 1;
        let mut choice = self.choices.rerolled(seed).of_node(Kind::Crash, NodeId(0));
        if let Some(taped) = &mut self.taped {
            taped.is_by_hand = false;
        }
        // A tape names each command by its position in the stream of its client, so the streams must stay. Each client
        // only jumps to a random position in its stream.
        for client in &mut self.clients {
            client.choice = client.choice.at_position(choice.below(1 << 32));
        }
        self.schedule_plan(now_ns);
        let plan = &mut self.cluster.plan;
        plan.retime(&|at_ns| at_ns.saturating_add(now_ns), false);
        let latency_ns = plan.network.latency_ns;
        let write_ns = plan.disk.write_ns;
        self.ends_ns = plan.duration_ns;
        for Parcel { is_held, message: HeldMessage { from, to, kind, letter }, .. } in hand.mail {
            let delay_ns = choice.within(if is_held { (1, within_ns) } else { latency_ns });
            self.queue.push(now_ns + delay_ns, Event::Deliver { from, to, kind, letter });
        }
        for node in NodeId::all(self.cluster.plan.nodes) {
            self.hosts[node].writes_end_ns = now_ns + choice.within(write_ns);
            let alarm_ns = self.alarms.at_ns[node.index()];
            self.alarms.set(node, alarm_ns.max(now_ns + choice.within(latency_ns)));
        }
        for event in hand.others {
            // A write completes at the time drawn above. A reply arrives at once.
            let at_ns = event.receiver().map_or(now_ns, |node| self.hosts[node].writes_end_ns);
            self.queue.push(at_ns, event);
        }
        for fault in hand.faults {
            let ends_ns = now_ns + choice.within((1, within_ns));
            self.queue.push(ends_ns, Event::FaultEnds { fault: fault.0 });
            self.set_length(fault, ends_ns);
        }
    }
}
