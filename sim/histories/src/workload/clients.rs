//! The clients of a workload in one run: they draw calls, and build the input of the workload's checker.
//!
//! The history of the run counts the attempts of each call, and says when the call begins and ends. Its trait
//! `WorkloadClients` describes the methods.

use super::final_reads::FinalReads;
use super::report::Report;
use super::{History, Moment, Op};
use sim_engine::base::{Choice, NodeId};
use sim_engine::histories::workload::{Action, Call, Kind, Reply, Rules, Step};
use sim_engine::model::plan::ClientModel;
use sim_engine::simulator::trace::history::Progress;

/// A list is replaced by a new one after so many appends, so that reads stay short.
const APPENDS_TO_A_LIST: u32 = 16;
const MAX_STEPS: u64 = 4;
/// A client gives up a lock after so many releases that have not succeeded.
const MAX_RELEASES: u8 = 8;
/// The chance that a client without the lock repeats the latest release. That must not free the next owner's lock.
const REPEATED_RELEASES_PPM: u32 = 250_000;

#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Clients {
    pub(crate) rules: Rules,
    pub(crate) history: History,
    clients: Vec<Client>,
    sessions: u32,
    /// The next value that is written, or the next owner of the lock.
    next_value: u64,
    /// For each list that is in use, how many appends it and its predecessors have got.
    appends: Vec<u32>,
    /// The position after the last one that any client knows of.
    log_end: u64,
    /// The owner of the latest release.
    released: Option<u64>,
    final_reads: Option<FinalReads>,
    /// The size of the cluster, while the final reads wait for the first write that is acknowledged.
    postponed: Option<u8>,
}

#[derive(Clone, PartialEq, Debug, Default)]
struct Client {
    /// The last operation and its node, while its session lasts.
    last: Option<(u32, NodeId)>,
    /// Where it continues to read the log.
    position: u64,
    /// The owner for which it may hold the lock, and how often it has tried to release that.
    lock: Option<(u64, u8)>,
}

/// How a client moves in the log. A watch must last long to meet a fault, so two clients in three keep theirs.
#[derive(Clone, Copy, PartialEq)]
enum Reader {
    /// It sometimes jumps back, or to the end.
    Wanders,
    /// It never jumps.
    Follows,
    /// It moves far ahead soon after the log has reached it.
    WaitsAhead,
}

impl Reader {
    fn of(client: u16) -> Self {
        [Self::Wanders, Self::Follows, Self::WaitsAhead][usize::from(client % 3)]
    }
}

impl Clients {
    pub(crate) fn new(rules: Rules) -> Self {
        let (history, clients) = Default::default();
        let appends = vec![0; rules.keys.into()];
        Self {
            rules,
            history,
            clients,
            sessions: 0,
            next_value: 1,
            appends,
            log_end: 0,
            released: None,
            final_reads: None,
            postponed: None,
        }
    }

    // ---- Calls ----

    pub(crate) fn draw(&self, client: u16, number: u32, choice: &mut Choice) -> Call {
        if let Some(action) = self.final_reads.as_ref().and_then(FinalReads::next) {
            return Call::new(client, number, action.clone(), true);
        }
        let (state, value) = (self.clients.get(usize::from(client)), self.next_value);
        let (is_read, key) = (choice.chance_ppm(500_000), choice.below(self.rules.keys.into()));
        let action = match self.rules.kind {
            Kind::Register if is_read => Action::Get { key },
            Kind::Register => Action::Put { key, value },
            // A read of a set is large.
            Kind::Set if is_read && choice.chance_ppm(500_000) => Action::Read,
            Kind::Set => Action::Add { value },
            Kind::Log if is_read => {
                Action::Poll { from: self.draw_position(client, state.map_or(0, |state| state.position), choice) }
            }
            Kind::Log => Action::Append { value },
            Kind::Queue if is_read => Action::Dequeue,
            Kind::Queue => Action::Enqueue { value },
            Kind::ListAppend => Action::Transaction(self.draw_steps(choice)),
            Kind::Lock => match state.and_then(|state| state.lock) {
                Some((owner, _)) => Action::Release { owner },
                None => self.draw_repeated_release(choice).unwrap_or(Action::Acquire { owner: value }),
            },
        };
        Call::new(client, number, action, false)
    }

    /// After the faults, clients that lack the lock only try to get it.
    fn draw_repeated_release(&self, choice: &mut Choice) -> Option<Action> {
        let repeats = self.rules.client_model == ClientModel::Racing && self.final_reads.is_none();
        let owner = self.released.filter(|_| repeats && choice.chance_ppm(REPEATED_RELEASES_PPM))?;
        Some(Action::Release { owner })
    }

    /// Mostly a reader continues at `position`. Sometimes it goes back, or waits for a position that does not exist yet.
    fn draw_position(&self, client: u16, position: u64, choice: &mut Choice) -> u64 {
        // After the faults, calls must succeed, and a server may refuse to watch beyond the end of its log.
        if self.rules.has_watches && (self.final_reads.is_some() || self.postponed.is_some()) {
            return position.min(self.log_end);
        }
        let reader = if self.rules.has_watches { Reader::of(client) } else { Reader::Wanders };
        match choice.below(16) {
            0..4 if reader == Reader::WaitsAhead && position <= self.log_end => {
                self.log_end.saturating_add(4 << choice.below(7))
            }
            _ if reader != Reader::Wanders => position,
            0 => choice.within((0, position)),
            1 => position.saturating_sub(choice.within((1, 4))),
            2 => self.log_end.saturating_add(choice.within((0, 3))),
            _ => position,
        }
    }

    fn draw_steps(&self, choice: &mut Choice) -> Vec<Step> {
        let (keys, mut steps) = (u64::from(self.rules.keys), Vec::new());
        let mut value = self.next_value;
        for _ in 0..choice.within((1, MAX_STEPS)) {
            let slot = choice.below(keys);
            let key = slot + keys * u64::from(self.appends[slot as usize] / APPENDS_TO_A_LIST);
            let is_read = choice.chance_ppm(500_000);
            steps.push(if is_read { Step::Read { key } } else { Step::Append { key, value } });
            value += u64::from(!is_read);
        }
        steps
    }

    pub(crate) fn is_granted(&self, client: u16) -> bool {
        let last = self.clients.get(usize::from(client)).and_then(|state| state.last);
        last.map(|(index, _)| self.history.op(index))
            .is_some_and(|op| self.rules.kind == Kind::Lock && op.is_acknowledged_write())
    }

    fn client(&mut self, client: u16) -> &mut Client {
        self.clients.resize_with(self.clients.len().max(usize::from(client) + 1), Client::default);
        &mut self.clients[usize::from(client)]
    }

    pub(crate) fn sent(&mut self, call: &Call) {
        let client = self.client(call.client);
        match &call.action {
            Action::Poll { from } => client.position = *from,
            Action::Release { owner } => {
                client.lock =
                    client.lock.map(|(owner, tries)| (owner, tries + 1)).filter(|(_, tries)| *tries < MAX_RELEASES);
                self.released = Some(*owner);
            }
            Action::Acquire { owner } => (client.lock, self.next_value) = (Some((*owner, 0)), owner + 1),
            Action::Put { value, .. }
            | Action::Add { value }
            | Action::Append { value }
            | Action::Enqueue { value } => {
                self.next_value = value + 1;
            }
            Action::Transaction(steps) => {
                for step in steps {
                    if let Step::Append { key, value } = step {
                        self.appends[(key % u64::from(self.rules.keys)) as usize] += 1;
                        self.next_value = value + 1;
                    }
                }
            }
            _ => {}
        }
    }

    // ---- The history ----

    pub(crate) fn repeated(&mut self, client: u16, index: u32) {
        // Another node may answer it, so it shares its session with no other operation.
        let session = self.new_session();
        let op = &mut self.history.ops[index as usize];
        (op.session, op.end) = (session, None);
        self.client(client).last = None;
    }

    pub(crate) fn began(&mut self, call: &Call, node: NodeId, now: Moment) -> u32 {
        let (index, last) = (self.history.ops.len() as u32, self.client(call.client).last);
        let last = last.filter(|(_, asked)| *asked == node && !call.is_final).map(|(index, _)| self.history.op(index));
        let session =
            last.filter(|op| op.end.as_ref().is_some_and(|(at, _)| at.order < now.order)).map(|op| op.session);
        let session = session.unwrap_or_else(|| self.new_session());
        self.client(call.client).last = (!call.is_final).then_some((index, node));
        if call.is_final {
            self.history.final_reads_began.get_or_insert(now.order);
        }
        let (origin, action) = ((call.client.into(), call.number), call.action.clone());
        self.history.ops.push(Op { session, origin, action, is_final: call.is_final, called: now, end: None });
        index
    }

    fn new_session(&mut self) -> u32 {
        self.sessions += 1;
        self.sessions - 1
    }

    pub(crate) fn accepts(&self, index: u32, reply: &Reply) -> Result<bool, String> {
        // The drain has ended because this dequeue may have taken a message. It would have waited for that message
        // otherwise.
        let op = self.history.op(index);
        if op.action == Action::Dequeue
            && matches!(reply, Reply::Failed | Reply::Value(None))
            && self.final_reads.as_ref().is_some_and(|reads| reads.has_passed(&self.history, op))
        {
            return Ok(false);
        }
        if !op.action.fits(reply) {
            let (action, reply) = (&op.action, format!("{reply:?}"));
            return Err(format!("a reply does not fit its call\n{action:?} is answered with {reply:.200}"));
        }
        Ok(true)
    }

    pub(crate) fn ended(&mut self, client: u16, index: u32, reply: Reply, now: Moment) -> Progress {
        let op = &mut self.history.ops[index as usize];
        let state = &mut self.clients[usize::from(client)];
        match (&op.action, &reply) {
            (Action::Poll { from }, Reply::Events(events)) => {
                state.position = events.iter().fold(*from, |from, event| event.resumes_at(from));
                self.log_end = events.iter().fold(self.log_end, |end, event| event.resumes_at(end));
            }
            (_, Reply::Position(position)) => self.log_end = self.log_end.max(position.saturating_add(1)),
            (Action::Acquire { owner }, Reply::Busy | Reply::Failed) | (Action::Release { owner }, Reply::Done) => {
                state.lock.take_if(|(held, _)| held == owner);
            }
            _ => {}
        }
        op.end = Some((now, reply));
        if let Some(nodes) = self.postponed.take_if(|_| op.is_acknowledged_write()) {
            self.begin_final_reads(nodes);
            return Progress::Advances;
        }
        match self.final_reads.as_mut().filter(|_| op.is_final) {
            Some(reads) => reads.answered(&mut self.history, index, self.rules),
            None => Progress::None,
        }
    }

    pub(crate) fn end_sessions(&mut self, node: Option<NodeId>, now: Moment) {
        for client in 0..self.clients.len() {
            if self.clients[client].last.is_some_and(|(_, asked)| node.is_none_or(|node| node == asked)) {
                self.end_session(client, now);
            }
        }
    }

    pub(crate) fn end_session_of(&mut self, client: u16, index: u32, now: Moment) {
        let last = self.clients.get(usize::from(client)).and_then(|state| state.last);
        if last.is_some_and(|(last, _)| last == index) {
            self.end_session(client.into(), now);
        }
    }

    /// From now on, the client claims no lock.
    fn end_session(&mut self, client: usize, now: Moment) {
        let state = &mut self.clients[client];
        if let Some(((index, _), (owner, _))) = state.last.take().zip(state.lock) {
            let (origin, session, action) =
                (self.history.op(index).origin, self.new_session(), Action::Release { owner });
            self.history.ops.push(Op { session, origin, action, is_final: false, called: now, end: None });
        }
    }

    // ---- After the faults ----

    pub(crate) fn begin_final_reads(&mut self, nodes: u8) {
        if self.rules.kind == Kind::Lock || self.history.ops.iter().any(Op::is_acknowledged_write) {
            self.final_reads = Some(FinalReads::new(self.rules, &self.history, nodes));
        } else {
            self.postponed = Some(nodes);
        }
    }

    pub(crate) fn reads_at_end(&self) -> bool {
        self.final_reads.as_ref().is_some_and(|reads| reads.next().is_some())
    }

    pub(crate) fn check(&mut self) -> Report {
        self.final_reads.iter().for_each(|reads| reads.give_up(&mut self.history, self.rules));
        self.history.check(self.rules)
    }

    pub(crate) fn check_so_far(&self) -> Report {
        let is_unfinished = self.reads_at_end();
        let mut history = self.history.clone();
        history.ops.iter_mut().for_each(|op| op.is_final &= !is_unfinished);
        let mut report = history.check(self.rules);
        report.doubt_if(is_unfinished, "the final reads have not ended, so losses were not checked");
        report
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sim_engine::base::Choices;
    use sim_engine::histories::workload::Guarantee;

    const NOW: Moment = Moment { order: 1, ns: None };

    fn after_call(kind: Kind, action: Action) -> Clients {
        let mut clients = Clients::new(Rules::new(kind));
        clients.began(&Call::new(0, 0, action, false), NodeId(0), NOW);
        clients.begin_final_reads(1);
        clients
    }

    #[test]
    fn only_with_watches_do_some_readers_stay_and_others_wait_far_ahead() {
        for (has_watches, expected) in [(false, [3, 3, 3]), (true, [3, 0, 256])] {
            let clients = Clients::new(Rules { has_watches, ..Rules::new(Kind::Log) });
            let mut choice = Choices::new(0).plan();
            let furthest = |client| (0..500).map(|_| clients.draw_position(client, 0, &mut choice)).fold(0, u64::max);
            assert_eq!([0, 1, 2].map(furthest), expected);
        }
    }

    #[test]
    fn after_the_faults_no_watch_begins_beyond_the_log() {
        let mut clients = Clients::new(Rules { has_watches: true, ..Rules::new(Kind::Log) });
        clients.begin_final_reads(1);
        let mut choice = Choices::new(0).plan();
        assert!((0..100).all(|client| clients.draw_position(client, 9, &mut choice) == 0));
    }

    #[test]
    fn final_reads_wait_until_a_write_is_acknowledged() {
        let mut clients = after_call(Kind::Set, Action::Add { value: 1 });
        assert!(!clients.reads_at_end());
        assert_eq!(clients.ended(0, 0, Reply::Done, NOW), Progress::Advances);
        assert!(clients.reads_at_end());
    }

    #[test]
    fn a_final_read_that_lacks_a_value_shows_a_loss_only_at_the_deadline() {
        for (rules, write, miss) in [
            (
                Rules::new(Kind::Register).with(Guarantee::Eventual),
                Action::Put { key: 0, value: 1 },
                Reply::Value(None),
            ),
            (Rules::new(Kind::Set).with(Guarantee::Eventual), Action::Add { value: 1 }, Reply::Values(Vec::new())),
            (Rules::new(Kind::Log), Action::Append { value: 1 }, Reply::Events(Vec::new())),
            (Rules::new(Kind::Queue), Action::Enqueue { value: 1 }, Reply::Value(None)),
        ] {
            let (mut clients, later) = (Clients::new(rules), Moment { order: 2, ns: None });
            clients.began(&Call::new(0, 0, write, false), NodeId(0), NOW);
            clients.ended(0, 0, Reply::Done, NOW);
            clients.begin_final_reads(1);
            clients.began(&clients.draw(0, 1, &mut Choices::new(0).plan()), NodeId(0), later);
            clients.ended(0, 1, miss, later);
            assert_eq!(clients.clone().check().anomalies().collect::<Vec<_>>(), [("lost", 1)], "{rules}");
            let so_far = clients.check_so_far();
            assert!(so_far.findings.is_empty() && so_far.doubt.is_some(), "{rules}");
        }
    }

    /// The clients of an eventual set with three nodes, after an addition of 1 and final reads with these replies.
    fn after_final_reads(replies: &[Reply]) -> Clients {
        let mut clients = Clients::new(Rules::new(Kind::Set).with(Guarantee::Eventual));
        clients.began(&Call::new(0, 0, Action::Add { value: 1 }, false), NodeId(0), NOW);
        clients.ended(0, 0, Reply::Done, NOW);
        clients.begin_final_reads(3);
        for (number, reply) in (1..).zip(replies) {
            let now = Moment { order: 2 * u64::from(number), ns: None };
            clients.began(&clients.draw(0, number, &mut Choices::new(0).plan()), NodeId(0), now);
            clients.ended(0, number, reply.clone(), Moment { order: now.order + 1, ..now });
        }
        clients
    }

    #[test]
    fn a_miss_shows_no_loss_if_all_nodes_fail_from_then_on() {
        for (failures, losses) in [(6, 1), (7, 0)] {
            let replies = [vec![Reply::Values(Vec::new())], vec![Reply::Failed; failures]].concat();
            let report = after_final_reads(&replies).check();
            assert!(report.findings.len() == losses && report.doubt.is_some(), "{}", report.text(1));
        }
    }

    #[test]
    fn a_loss_names_a_read_of_an_earlier_round_that_has_the_value() {
        let [has, lacks] = [vec![1], Vec::new()].map(Reply::Values);
        let text = after_final_reads(&[lacks.clone(), has, lacks.clone()]).check().text(1);
        let remark = "a replica may be stale: client 1 #4 [6, 7] lacks it, but client 1 #3 [4, 5] has it";
        assert!(text.starts_with("lost: ") && text.contains(remark), "{text}");
        assert!(!after_final_reads(&[lacks.clone(), lacks]).check().text(1).contains("replica"));
    }

    #[test]
    fn other_clients_repeat_a_release_unless_the_tape_is_early() {
        for (client_model, repeats) in [(ClientModel::Racing, true), (ClientModel::Early, false)] {
            let mut clients = Clients::new(Rules { client_model, ..Rules::new(Kind::Lock) });
            let (release, mut choice) = (Action::Release { owner: 7 }, Choices::new(0).plan());
            clients.sent(&Call::new(0, 1, release.clone(), false));
            assert_eq!((0..100).any(|_| clients.draw(1, 0, &mut choice).action == release), repeats);
        }
    }

    #[test]
    fn an_owner_that_may_have_the_lock_is_released_after_the_faults() {
        let clients = after_call(Kind::Lock, Action::Acquire { owner: 7 });
        assert_eq!(clients.draw(1, 0, &mut Choices::new(0).plan()).action, Action::Release { owner: 7 });
    }
}
