//! A Raft as somebody writes it who has read the Raft paper and the front page of `sim`: elections, replication, and a
//! disk with term, vote and log. It has no snapshots and no changes of members, and shows nothing but what
//! [`Subject::observe`] and [`Subject::log_entry`] ask for.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};
use sim::checkers::{About, LATER_TERMS, SPLIT_VOTES};
use sim::subject::{LogEntry, Observation, RequestId, Role, TermAndVote};
use sim::{Choice, Disk, Input, NodeId, Outputs, Response, Setup, Subject};

const MS: u64 = 1_000_000;
pub(crate) const ELECTION_TIMEOUT_NS: (u64, u64) = (150 * MS, 300 * MS);
const HEARTBEAT_NS: u64 = 50 * MS;

/// What is wrong with the protocol. The names in brackets are those of `tests/bugs`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) enum Mistake {
    Nothing,
    /// Replies to a candidate are counted, not voters (E3).
    CountsReplies,
    /// A vote counts in whatever election its reply arrives (E4).
    CountsLateVotes,
    /// The term of a reply to a candidate is not looked at: late votes count, and a later term deposes nobody.
    IgnoresTermOfVotes,
    /// The term of a reply to a leader is not looked at (N2).
    IgnoresTermOfReplies,
    /// A leader does not go back in the log of a follower that rejects its entries.
    IgnoresRejections,
    /// The election timeout is drawn only at the start (F8).
    DrawsTimeoutOnce,
    /// Logs are compared by their last terms alone (E7a).
    ComparesLastTermAlone,
    /// Half of an even number of voters is a quorum (E9a).
    HalfIsQuorum,
    /// A leader commits entries of earlier terms by counting replicas (R1).
    CommitsEarlierTerms,
    /// A follower commits up to its last entry, not the last that matches the leader's log (R2).
    CommitsWhatDiffers,
    /// A follower acknowledges entries before they are durable (D1).
    AcknowledgesEarly,
    /// A leader counts its own log before it is durable (D2).
    CountsItselfEarly,
    /// The protocol is right, but it does not tell the simulator from where its log has changed.
    HidesChanges,
    /// The protocol is right. It tells the simulator each time that its log may have changed from the first entry on.
    ShowsAll,
    /// The adapter counts the index of `log_entry` from 0.
    EntriesFromZero,
    /// The adapter counts the last index that it shows from 0.
    LastIndexFromZero,
    /// The protocol is right, but the commands of different clients look the same.
    RepeatsDigests,
    /// The protocol is right. It asks for pre-votes, and shows the role `Candidate` meanwhile. The flag says whether
    /// it declares that it uses PreVote.
    AsksAsCandidate(bool),
    /// Like `AsksAsCandidate`, but a single pre-vote is enough for it.
    TrustsOnePreVote,
    /// Like `AsksAsCandidate`, but it waits only half as long as it says.
    AsksTooEarly,
    /// Like `AsksAsCandidate`, but it waits twice as long as it says.
    AsksTooLate,
}

impl Mistake {
    pub(crate) fn has_pre_vote(self) -> bool {
        matches!(self, Self::AsksAsCandidate(_) | Self::TrustsOnePreVote | Self::AsksTooEarly | Self::AsksTooLate)
    }
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Entry {
    term: u64,
    command: u64,
}

#[derive(Clone, Debug)]
pub(crate) enum Message {
    RequestVote {
        term: u64,
        last_term: u64,
        last_index: usize,
    },
    Vote {
        term: u64,
        granted: bool,
    },
    AppendEntries {
        term: u64,
        prev_index: usize,
        prev_term: u64,
        entries: Vec<Entry>,
        commit: usize,
    },
    Appended {
        term: u64,
        success: bool,
        match_index: usize,
    },
    RequestPreVote {
        term: u64,
        last_term: u64,
        last_index: usize,
    },
    /// `term` is that of the request if it is granted, and otherwise that of the voter.
    PreVote {
        term: u64,
        granted: bool,
    },
}

/// The persistent state of Figure 2.
#[derive(Clone, Default, Debug)]
pub(crate) struct Saved {
    term: u64,
    voted_for: Option<NodeId>,
    log: Vec<Entry>,
}

/// The log from the index `kept` on is replaced by `entries`.
#[derive(Clone, Debug)]
pub(crate) struct Save {
    term: u64,
    voted_for: Option<NodeId>,
    kept: usize,
    entries: Vec<Entry>,
}

impl Disk for Saved {
    type Write = Save;

    fn write(&mut self, save: &Save) {
        (self.term, self.voted_for) = (save.term, save.voted_for);
        self.log.truncate(save.kept);
        self.log.extend(&save.entries);
    }
}

pub(crate) struct Raft {
    node: NodeId,
    nodes: u8,
    mistake: Mistake,
    jitter: Choice,
    saved: Saved,
    role: Role,
    leader: Option<NodeId>,
    votes: Vec<NodeId>,
    /// Empty unless it asks for pre-votes.
    pre_votes: Vec<NodeId>,
    commit: usize,
    next: Vec<usize>,
    matched: Vec<usize>,
    /// The followers that have not answered the last heartbeat.
    silent: Vec<NodeId>,
    /// Clients that wait for the entry at an index.
    clients: VecDeque<(usize, RequestId)>,
    deadline_ns: u64,
    /// True if term or vote have changed in this step.
    has_voted: bool,
    /// Where the log has changed in this step: the index of the last entry that is still the same.
    kept: Option<usize>,
    /// The same since the simulator last looked at the node.
    kept_since_shown: Option<usize>,
    /// For each unfinished write, the length of the log, and the messages that wait for it.
    unfinished: VecDeque<(usize, Vec<(NodeId, Message)>)>,
    /// The length of the durable log.
    durable: usize,
    /// Messages of this step that may only leave once everything in them is durable.
    promises: Vec<(NodeId, Message)>,
}

impl Raft {
    fn last(&self) -> (u64, usize) {
        (self.term_at(self.saved.log.len()), self.saved.log.len())
    }

    fn term_at(&self, index: usize) -> u64 {
        if index == 0 { 0 } else { self.saved.log[index - 1].term }
    }

    fn others(&self) -> impl Iterator<Item = NodeId> + use<> {
        let node = self.node;
        NodeId::all(self.nodes).filter(move |other| *other != node)
    }

    fn quorum(&self) -> usize {
        let nodes = usize::from(self.nodes);
        if self.mistake == Mistake::HalfIsQuorum { nodes.div_ceil(2) } else { nodes / 2 + 1 }
    }

    fn wait_for_leader(&mut self, now_ns: u64) {
        let jitter =
            if self.mistake == Mistake::DrawsTimeoutOnce { &mut self.jitter.clone() } else { &mut self.jitter };
        let timeout_ns = jitter.within(ELECTION_TIMEOUT_NS);
        self.pre_votes.clear();
        self.deadline_ns = match self.mistake {
            Mistake::AsksTooEarly => now_ns + timeout_ns / 2,
            Mistake::AsksTooLate => now_ns + timeout_ns * 2,
            _ => now_ns + timeout_ns,
        };
    }

    fn enter_term(&mut self, term: u64, voted_for: Option<NodeId>) {
        (self.saved.term, self.saved.voted_for, self.has_voted) = (term, voted_for, true);
        self.leader = None;
        self.votes.clear();
        self.pre_votes.clear();
        self.clients.clear();
    }

    /// Every message of a later term makes its receiver a follower (§5.1).
    fn follow_later_term(&mut self, now_ns: u64, term: u64) {
        if term > self.saved.term {
            self.enter_term(term, None);
            if self.role == Role::Leader {
                self.wait_for_leader(now_ns);
            }
            self.role = Role::Follower;
        }
    }

    fn ask_for_pre_votes(&mut self, now_ns: u64, out: &mut impl Outputs<Self>) {
        self.wait_for_leader(now_ns);
        (self.role, self.leader, self.pre_votes) = (Role::Candidate, None, vec![self.node]);
        self.votes.clear();
        let (term, (last_term, last_index)) = (self.saved.term + 1, self.last());
        self.others().for_each(|to| out.send(to, Message::RequestPreVote { term, last_term, last_index }));
    }

    fn count_pre_vote(&mut self, now_ns: u64, from: NodeId, term: u64) {
        if self.pre_votes.is_empty() || self.pre_votes.contains(&from) || term != self.saved.term + 1 {
            return;
        }
        self.pre_votes.push(from);
        if self.pre_votes.len() >= self.quorum() || self.mistake == Mistake::TrustsOnePreVote {
            self.campaign(now_ns);
        }
    }

    fn campaign(&mut self, now_ns: u64) {
        self.enter_term(self.saved.term + 1, Some(self.node));
        self.role = Role::Candidate;
        self.votes.push(self.node);
        self.wait_for_leader(now_ns);
        let (last_term, last_index) = self.last();
        for to in self.others() {
            self.promises.push((to, Message::RequestVote { term: self.saved.term, last_term, last_index }));
        }
    }

    fn request_vote(&mut self, now_ns: u64, from: NodeId, term: u64, last: (u64, usize)) {
        let is_up_to_date = match self.mistake {
            Mistake::ComparesLastTermAlone => last.0 >= self.last().0,
            _ => last >= self.last(),
        };
        let is_free = self.saved.voted_for.is_none_or(|voted_for| voted_for == from);
        let granted = term == self.saved.term && is_free && is_up_to_date;
        if granted {
            (self.saved.voted_for, self.has_voted) = (Some(from), true);
            self.wait_for_leader(now_ns);
        }
        self.promises.push((from, Message::Vote { term: self.saved.term, granted }));
    }

    fn count_vote(&mut self, now_ns: u64, from: NodeId, term: u64, out: &mut impl Outputs<Self>) {
        let counts_late = matches!(self.mistake, Mistake::CountsLateVotes | Mistake::IgnoresTermOfVotes);
        if self.role != Role::Candidate || self.votes.is_empty() || term != self.saved.term && !counts_late {
            return;
        }
        if !self.votes.contains(&from) || self.mistake == Mistake::CountsReplies {
            self.votes.push(from);
        }
        if self.votes.len() >= self.quorum() {
            (self.role, self.leader) = (Role::Leader, Some(self.node));
            self.next = vec![self.saved.log.len() + 1; usize::from(self.nodes)];
            self.matched = vec![0; usize::from(self.nodes)];
            self.send_heartbeats(now_ns, out);
        }
    }

    fn send_heartbeats(&mut self, now_ns: u64, out: &mut impl Outputs<Self>) {
        self.others().for_each(|to| self.append_to(to, false, out));
        self.silent = self.others().collect();
        self.deadline_ns = now_ns + HEARTBEAT_NS;
    }

    /// Sends the entries that a follower may lack, or a heartbeat without any. The entries need not be on the leader's
    /// disk yet: it counts itself only once they are.
    fn append_to(&self, to: NodeId, has_entries: bool, out: &mut impl Outputs<Self>) {
        let prev_index = self.next[usize::from(to.0)] - 1;
        let (term, prev_term, commit) = (self.saved.term, self.term_at(prev_index), self.commit);
        let entries = if has_entries { self.saved.log[prev_index..].to_vec() } else { Vec::new() };
        out.send(to, Message::AppendEntries { term, prev_index, prev_term, entries, commit });
    }

    /// Takes the entries of a leader of this term (§5.3). Returns the index up to which the logs match.
    fn append(&mut self, prev_index: usize, prev_term: u64, entries: &[Entry], commit: usize) -> Option<usize> {
        if prev_index > self.saved.log.len() || self.term_at(prev_index) != prev_term {
            return None;
        }
        for (index, entry) in (prev_index + 1..).zip(entries) {
            if index <= self.saved.log.len() && self.term_at(index) != entry.term {
                self.saved.log.truncate(index - 1);
            }
            if index > self.saved.log.len() {
                self.saved.log.push(*entry);
                self.log_changes_after(index - 1);
            }
        }
        let last_new = prev_index + entries.len();
        let most = if self.mistake == Mistake::CommitsWhatDiffers { self.saved.log.len() } else { last_new };
        self.commit = self.commit.max(commit.min(most));
        Some(last_new)
    }

    fn log_changes_after(&mut self, kept: usize) {
        for change in [&mut self.kept, &mut self.kept_since_shown] {
            *change = Some(change.map_or(kept, |before| before.min(kept)));
        }
    }

    fn advance_commit(&mut self, out: &mut impl Outputs<Self>) {
        let counts_early = self.mistake == Mistake::CountsItselfEarly;
        self.matched[usize::from(self.node.0)] = if counts_early { self.saved.log.len() } else { self.durable };
        let mut matched = self.matched.clone();
        matched.sort_unstable_by(|one, other| other.cmp(one));
        let held = matched[self.quorum() - 1];
        // An earlier leader's entries are committed together with one of this term (§5.4.2).
        if held > self.commit && (self.term_at(held) == self.saved.term || self.mistake == Mistake::CommitsEarlierTerms)
        {
            self.commit = held;
        }
        while let Some((index, id)) = self.clients.pop_front_if(|(index, _)| *index <= self.commit) {
            out.respond(id, Response::Done { answer: (), index: Some(index as u64) });
        }
    }

    fn receive(&mut self, now_ns: u64, from: NodeId, message: Message, out: &mut impl Outputs<Self>) {
        match message {
            Message::RequestPreVote { term, last_term, last_index } => {
                let granted = term > self.saved.term && (last_term, last_index) >= self.last();
                out.send(from, Message::PreVote { term: if granted { term } else { self.saved.term }, granted });
            }
            Message::PreVote { term, granted: true } => self.count_pre_vote(now_ns, from, term),
            Message::PreVote { term, granted: false } => self.follow_later_term(now_ns, term),
            Message::RequestVote { term, last_term, last_index } => {
                self.follow_later_term(now_ns, term);
                self.request_vote(now_ns, from, term, (last_term, last_index));
            }
            Message::Vote { term, granted } => {
                if self.mistake != Mistake::IgnoresTermOfVotes {
                    self.follow_later_term(now_ns, term);
                }
                if granted {
                    self.count_vote(now_ns, from, term, out);
                }
            }
            Message::AppendEntries { term, prev_index, prev_term, entries, commit } => {
                self.follow_later_term(now_ns, term);
                let mut matched = None;
                if term == self.saved.term {
                    (self.role, self.leader) = (Role::Follower, Some(from));
                    self.wait_for_leader(now_ns);
                    matched = self.append(prev_index, prev_term, &entries, commit);
                }
                let (success, match_index) = (matched.is_some(), matched.unwrap_or(prev_index));
                let reply = Message::Appended { term: self.saved.term, success, match_index };
                if self.mistake == Mistake::AcknowledgesEarly {
                    out.send(from, reply);
                } else {
                    self.promises.push((from, reply));
                }
            }
            Message::Appended { term, success, match_index } => {
                out.hears_term(term);
                if self.mistake != Mistake::IgnoresTermOfReplies {
                    self.follow_later_term(now_ns, term);
                }
                if self.role != Role::Leader || term != self.saved.term {
                    return;
                }
                let place = usize::from(from.0);
                let was_silent = self.silent.contains(&from);
                self.silent.retain(|silent| *silent != from);
                if success && match_index > self.matched[place] {
                    self.matched[place] = match_index;
                    self.next[place] = match_index + 1;
                    self.advance_commit(out);
                } else if success && was_silent && match_index < self.saved.log.len() {
                    // The follower has not got the entries, so they are sent again, once for each heartbeat.
                    self.append_to(from, true, out);
                } else if !success
                    && self.mistake != Mistake::IgnoresRejections
                    && match_index > 0
                    && match_index + 1 == self.next[place]
                {
                    // The logs do not match there. Other replies come late, or twice.
                    self.next[place] = match_index;
                    self.append_to(from, true, out);
                }
            }
        }
    }

    /// Saves what this step has changed, and sends its promises when that and everything before it is durable.
    fn save(&mut self, out: &mut impl Outputs<Self>) {
        let promises = std::mem::take(&mut self.promises);
        let (has_voted, kept) = (std::mem::take(&mut self.has_voted), self.kept.take());
        if has_voted || kept.is_some() {
            let kept = kept.unwrap_or(self.saved.log.len());
            let Saved { term, voted_for, ref log } = self.saved;
            self.unfinished.push_back((log.len(), promises));
            out.write(Save { term, voted_for, kept, entries: log[kept..].to_vec() });
        } else if let Some((_, waiting)) = self.unfinished.back_mut() {
            waiting.extend(promises);
        } else {
            promises.into_iter().for_each(|(to, message)| out.send(to, message));
        }
    }
}

impl Subject for Raft {
    type Settings = Mistake;
    type Message = Message;
    type Command = u64;
    type Answer = ();
    type Disk = Saved;

    const NAME: &'static str = "small-raft";
    const MESSAGE_KINDS: &'static [&'static str] = &["RequestVote", "Vote", "AppendEntries", "Appended"];
    const CHECKERS: &'static [About] = &[LATER_TERMS, SPLIT_VOTES];

    fn start(setup: Setup<'_, Mistake>, disk: &Saved) -> Result<Self, String> {
        let Setup { node, nodes, now_ns, settings: &mistake, jitter, .. } = setup;
        let mut raft = Self {
            node,
            nodes,
            mistake,
            jitter,
            saved: disk.clone(),
            role: Role::Follower,
            leader: None,
            votes: Vec::new(),
            pre_votes: Vec::new(),
            commit: 0,
            next: Vec::new(),
            matched: Vec::new(),
            silent: Vec::new(),
            clients: VecDeque::new(),
            deadline_ns: 0,
            has_voted: false,
            kept: None,
            kept_since_shown: None,
            unfinished: VecDeque::new(),
            durable: disk.log.len(),
            promises: Vec::new(),
        };
        raft.wait_for_leader(now_ns);
        Ok(raft)
    }

    fn step(&mut self, now_ns: u64, input: Input<Self>, out: &mut impl Outputs<Self>) {
        match input {
            Input::Receive { from, message } => self.receive(now_ns, from, message, out),
            Input::Request { id, command } if self.role == Role::Leader => {
                self.log_changes_after(self.saved.log.len());
                self.saved.log.push(Entry { term: self.saved.term, command });
                self.clients.push_back((self.saved.log.len(), id));
                self.others().for_each(|to| self.append_to(to, true, out));
            }
            Input::Request { id, .. } => out.respond(id, Response::NotLeader { leader: self.leader }),
            Input::Written => {
                if let Some((length, promises)) = self.unfinished.pop_front() {
                    self.durable = length;
                    promises.into_iter().for_each(|(to, message)| out.send(to, message));
                }
                // A lone voter wins as soon as its vote is durable.
                if self.nodes == 1 && self.unfinished.is_empty() {
                    self.count_vote(now_ns, self.node, self.saved.term, out);
                }
                if self.role == Role::Leader {
                    self.advance_commit(out);
                }
            }
            Input::DeadlineReached if self.role == Role::Leader => self.send_heartbeats(now_ns, out),
            Input::DeadlineReached if self.mistake.has_pre_vote() && self.nodes > 1 => {
                self.ask_for_pre_votes(now_ns, out);
            }
            Input::DeadlineReached => self.campaign(now_ns),
            Input::Operate { .. } => {}
        }
        self.save(out);
    }

    fn deadline_ns(&self) -> Option<u64> {
        Some(self.deadline_ns)
    }

    fn message_kind(message: &Message) -> u8 {
        match message {
            Message::RequestVote { .. } | Message::RequestPreVote { .. } => 0,
            Message::Vote { .. } | Message::PreVote { .. } => 1,
            Message::AppendEntries { .. } => 2,
            Message::Appended { .. } => 3,
        }
    }

    fn draw_command(mistake: &Mistake, client: u16, number: u32, _: &mut Choice) -> u64 {
        let client = if *mistake == Mistake::RepeatsDigests { 0 } else { client };
        u64::from(client) << 32 | u64::from(number + 1)
    }

    fn command_digest(command: &u64) -> u64 {
        *command
    }

    fn observe(&mut self) -> Option<Observation> {
        let Saved { term, voted_for, ref log } = self.saved;
        // The simulator may look only after several steps.
        let kept = self.kept_since_shown.take().filter(|_| self.mistake != Mistake::HidesChanges);
        Some(Observation {
            term_and_vote: TermAndVote { term, voted_for },
            role: self.role,
            commit_index: self.commit as u64,
            applied_index: self.commit as u64,
            last_index: log.len().saturating_sub(usize::from(self.mistake == Mistake::LastIndexFromZero)) as u64,
            log_changed_from: match self.mistake {
                Mistake::ShowsAll => Some(1),
                _ => kept.map(|kept| kept as u64 + 1),
            },
            ..Observation::default()
        })
    }

    fn log_entry(&self, index: u64) -> Option<LogEntry> {
        let first = usize::from(self.mistake != Mistake::EntriesFromZero);
        let Entry { term, command } = self.saved.log.get(index as usize - first)?;
        Some(LogEntry { term: *term, digest: *command })
    }
}
