//! Runs of state machines become log files, whose lines are lost, late, repeated, cut, joined and merged. `check` must
//! pass those of `raft-core`, and find the bugs of the Go program. `RAFT_SIM_SEEDS` sets the number of correct runs.
//!
//! Each run of `raft-core` is printed in two [styles](Style).

use std::any::Any;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use std::process::Command;

use scenarios::catalogue;
use scenarios::subjects::kvstore_go::KvstoreGo;
use scenarios::subjects::raft_core_subject::RaftCore;
use serde_json::Value;
use sim::choices::Choices;
use sim::environment::Environment;
use sim::subject::{Claim, Membership, Observation, PassedOn, Promise, Role};
use sim::{Choice, Input, LogEntry, NodeId, Outputs, Scenario, Setup, Subject};

use crate::shell::folder;

/// Where the facts of a run come from.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Style {
    /// This test derives them from the state after each step, and from the messages.
    Derived,
    /// `raft-core` words them itself, as for its real servers.
    Own,
}

/// The facts of each server.
type Logs = Vec<Vec<String>>;

thread_local! {
    /// By style and server.
    static PRINTED: RefCell<[[Vec<String>; sim::subject::MAX_NODES]; 2]> = RefCell::default();
    /// The fields for the last entry of each server.
    static LAST: RefCell<[String; sim::subject::MAX_NODES]> = RefCell::default();
}

fn state_vote(node: NodeId, term: u64, candidate: NodeId) {
    let last = LAST.with_borrow(|all| all[usize::from(node.0)].clone());
    state(node, &format!("voted term={term} for={candidate} {last}"));
}

fn state_members(node: NodeId, Membership { voters, outgoing, .. }: Membership, index: &str) {
    state(node, &format!("members voters={{{voters}}} outgoing={{{outgoing}}} {index}"));
}

fn state(node: NodeId, fact: &str) {
    print(Style::Derived, node, format!("raft-fact: {fact} :end"));
}

fn print(style: Style, node: NodeId, line: String) {
    PRINTED.with_borrow_mut(|all| all[style as usize][usize::from(node.0)].push(line));
}

/// A Raft that prints its facts.
struct Printing<S> {
    raft: S,
    node: NodeId,
    before: Observation,
    has_started: bool,
}

impl<S: Subject + 'static> Printing<S> {
    fn print_own_facts(&mut self) {
        let Some(core) = (&mut self.raft as &mut dyn Any).downcast_mut::<RaftCore>() else { return };
        let texts = core.take_facts();
        texts.iter().flat_map(|text| text.lines()).for_each(|line| print(Style::Own, self.node, line.to_owned()));
    }

    fn state_changes(&self, now: &Observation) {
        let (Self { raft, node, before, has_started }, term) = (self, now.term_and_vote.term);
        let term_at = |name: &str, index: u64| {
            let entry = (index > now.snapshot_index).then(|| raft.log_entry(index)).flatten();
            entry.map_or(String::new(), |entry| format!("{name}={}", entry.term))
        };
        let entries = |from: u64, to: u64| {
            (from.max(now.snapshot_index + 1)..=to).filter_map(|index| Some((index, raft.log_entry(index)?)))
        };
        let last = format!("last_index={} {}", now.last_index, term_at("last_term", now.last_index));
        LAST.with_borrow_mut(|all| all[usize::from(node.0)].clone_from(&last));
        if !has_started {
            let vote = now.term_and_vote.voted_for.map_or("none".to_owned(), |vote| vote.to_string());
            state(*node, &format!("started server={node} term={term} vote={vote} {last}"));
        }
        if (now.role, term) != (before.role, before.term_and_vote.term) {
            // A sole voter may campaign and win in one step.
            let campaigns = now.role == Role::Candidate || now.role == Role::Leader && before.role != Role::Candidate;
            now.membership.into_iter().filter(|_| campaigns).for_each(|it| state_members(*node, it, ""));
            state(*node, &format!("{:?} term={term} {last}", now.role));
        }
        // The Go program has no disk, so it sends each vote at once.
        if let Some(candidate) = now.term_and_vote.voted_for
            && (S::NAME == KvstoreGo::NAME && now.term_and_vote != before.term_and_vote
                || now.role == Role::Leader && before.role != Role::Leader)
        {
            state_vote(*node, term, candidate);
        }
        let first_new = now.log_changed_from.unwrap_or(u64::MAX).min(before.last_index + 1);
        for (index, LogEntry { term, digest }) in entries(first_new, now.last_index) {
            let previous = term_at("previous_term", index - 1);
            state(*node, &format!("appended index={index} term={term} {previous} digest={digest}"));
        }
        let state_commits = |from: u64, to: u64| {
            for (index, entry) in entries(from, to) {
                state(*node, &format!("committed index={index} term={} in_term={term}", entry.term));
            }
        };
        // One step may commit a configuration, append the next, and commit more under that one.
        let is_needed_for_change = |(index, entry): &(u64, LogEntry)| {
            let previous_term = raft.log_entry(index - 1).map(|it| it.term).or(raft.snapshot_term());
            let is_first_of_term = entry.term == term && previous_term < Some(term);
            is_first_of_term || raft.log_membership(*index).is_some()
        };
        let mut stated = before.commit_index;
        for (index, _) in entries(first_new, now.last_index).filter(|_| now.role == Role::Leader) {
            let Some(members) = raft.log_membership(index) else { continue };
            let earlier = entries(stated + 1, now.commit_index.min(index - 1));
            if let Some((needed, _)) = earlier.filter(is_needed_for_change).last() {
                state_commits(stated + 1, needed);
                stated = needed;
            }
            state_members(*node, members, &format!("index={index}"));
        }
        state_commits(stated + 1, now.commit_index);
        for (index, LogEntry { term, digest }) in entries(before.applied_index + 1, now.applied_index) {
            state(*node, &format!("applied index={index} term={term} digest={digest}"));
        }
        if let Some(term) = raft.snapshot_term().filter(|_| now.snapshot_index > before.snapshot_index) {
            state(*node, &format!("snapshot index={} term={term}", now.snapshot_index));
        }
    }
}

impl<S: Subject + 'static> Subject for Printing<S> {
    type Settings = S::Settings;
    type Message = S::Message;
    type Command = S::Command;
    type Answer = S::Answer;
    type Disk = S::Disk;

    const NAME: &'static str = S::NAME;
    const MESSAGE_KINDS: &'static [&'static str] = S::MESSAGE_KINDS;
    const FEATURES: &'static [&'static str] = S::FEATURES;
    const CHECKERS: &'static [sim::checkers::About] = S::CHECKERS;

    fn start(setup: Setup<'_, S::Settings>, disk: &S::Disk) -> Result<Self, String> {
        let (node, before) = (setup.node, Observation::default());
        let mut started = Self { node, raft: S::start(setup, disk)?, before, has_started: false };
        started.print_own_facts();
        Ok(started)
    }

    fn step(&mut self, now_ns: u64, input: Input<Self>, out: &mut impl Outputs<Self>) {
        self.raft.step(now_ns, input.handed_on(), &mut PassedOn::<Self, _>::new(out));
        self.print_own_facts();
    }

    fn observe(&mut self) -> Option<Observation> {
        let now = self.raft.observe()?;
        self.state_changes(&now);
        (self.before, self.has_started) = (now, true);
        Some(now)
    }

    /// The simulator calls this when a message is sent.
    fn claim(from: NodeId, to: NodeId, message: &S::Message) -> Option<Claim> {
        let claim = S::claim(from, to, message)?;
        match claim {
            Claim::Promises(Promise::Vote { term, candidate }) => state_vote(from, term, candidate),
            Claim::Promises(Promise::Log { term, index }) => {
                state(from, &format!("follower term={term} leader={to}"));
                state(from, &format!("acknowledged index={index} in_term={term}"));
            }
            _ => {}
        }
        Some(claim)
    }

    fn deadline_ns(&self) -> Option<u64> {
        self.raft.deadline_ns()
    }

    fn message_kind(message: &S::Message) -> u8 {
        S::message_kind(message)
    }

    fn draw_command(settings: &S::Settings, client: u16, number: u32, choice: &mut Choice) -> S::Command {
        S::draw_command(settings, client, number, choice)
    }

    fn command_digest(command: &S::Command) -> u64 {
        S::command_digest(command)
    }

    fn log_entry(&self, index: u64) -> Option<LogEntry> {
        self.raft.log_entry(index)
    }

    fn log_membership(&self, index: u64) -> Option<Membership> {
        self.raft.log_membership(index)
    }
}

/// The file that a logger may leave of `facts`.
fn damaged(facts: Vec<String>, choice: &mut Choice) -> String {
    let [lost, late, repeated, cut, joined] = [(); 5].map(|()| *choice.pick(&[0, 10_000, 300_000]));
    let (prefix, mut lines) = (*choice.pick(&["", "2027-01-15 INFO ", "7 "]), Vec::new());
    for (place, fact) in (0..).zip(facts) {
        for text in [&fact, *choice.pick(&["3 requests end", "7", "term=1 digest=5"])] {
            let mut line = format!("{prefix}{text}");
            line.truncate(if choice.chance_ppm(cut) { choice.below(line.len() as u64) as usize } else { line.len() });
            line += if choice.chance_ppm(joined) { "" } else { "\n" };
            let delay = if choice.chance_ppm(late) { choice.below(200) } else { 0 };
            lines.extend(choice.chance_ppm(repeated).then(|| (place + choice.below(200), line.clone())));
            lines.extend((!choice.chance_ppm(lost)).then_some((place + delay, line)));
        }
    }
    lines.sort_by_key(|(place, _)| *place);
    lines.into_iter().map(|(_, line)| line).collect()
}

/// How the lines of the servers reach `check`.
#[derive(Clone, Copy, PartialEq, Debug)]
enum Layout {
    FileForEach,
    /// One stream, in which each fact names its server.
    Named,
    /// One stream with the prefixes of `docker compose`.
    Prefixed,
}

/// The names and the lines of the files, for the `facts` of each server.
fn files_of(facts: Logs, choice: &mut Choice) -> Vec<(String, Vec<String>)> {
    let (layout, mut files) = (*choice.pick(&[Layout::FileForEach, Layout::Named, Layout::Prefixed]), Vec::new());
    for (node, mut facts) in (0..).map(NodeId).zip(facts) {
        if layout == Layout::Named {
            let started = facts.first().and_then(|fact| fact.split(' ').find(|word| word.starts_with("server=")));
            let end = format!(" {} :end", started.unwrap_or_default());
            for fact in facts.iter_mut().filter(|fact| !fact.contains(" server=")) {
                *fact = fact.replace(" :end", &end);
            }
        }
        let (text, prefix) =
            (damaged(facts, choice), if layout == Layout::Prefixed { format!("{node}  | ") } else { String::new() });
        files.push((format!("{node}.log"), text.lines().map(|line| format!("{prefix}{line}\n")).collect::<Vec<_>>()));
    }
    if layout == Layout::FileForEach {
        return files;
    }
    let (mut left, mut merged): (Vec<_>, _) =
        (files.into_iter().map(|(_, lines)| lines.into_iter()).collect(), Vec::new());
    while !left.is_empty() {
        let server = choice.below(left.len() as u64) as usize;
        match left[server].next() {
            Some(line) => merged.push(line),
            None => drop(left.swap_remove(server)),
        }
    }
    vec![("all.log".to_owned(), merged)]
}

/// The facts of the run of `seed`, by style. No checker of the simulator ends that run.
fn facts<S: Subject + 'static>(scenario: &Scenario<S>, seed: u64) -> [Logs; 2] {
    let plan = scenario.plan(seed);
    let all = sim::checkers::ALL.iter().chain(S::CHECKERS).map(|checker| checker.name);
    let off: Vec<_> = all.filter(|name| *name != "runaway").collect();
    let printing = Scenario::<Printing<S>>::new("printing", "", &[], move |_| plan.clone()).without(&off);
    // `run_seed` would run some seeds twice.
    let mut run = sim::run::World::<Printing<S>>::new(printing.plan(seed), seed).expect("the plan is valid");
    run.run();
    assert!(run.failure().is_none() || S::NAME == KvstoreGo::NAME, "seed {seed}: {:?}", run.failure());
    PRINTED.take().map(|logs| logs.into_iter().take(run.plan().nodes.into()).collect())
}

/// What `check --json` says with these further `arguments`.
fn result_of(arguments: &[String], here: &Path) -> Value {
    let mut command = Command::new(env!("CARGO_BIN_EXE_scenarios"));
    command.args(["check", "--raft", "facts", "--json"]).args(arguments);
    serde_json::from_slice(&command.current_dir(here).output().expect("it starts").stdout).expect("it prints JSON")
}

/// The result for `logs`, after damage that `seed` chooses.
fn check_damaged(logs: Logs, seed: u64, here: &Path) -> Value {
    let (mut choice, mut names) = (Choices::new(!seed).plan(), Vec::new());
    for (name, lines) in files_of(logs, &mut choice) {
        // The rotated part overlaps with the newest one.
        let ends = [(); 2].map(|()| choice.below(lines.len() as u64 + 1) as usize);
        let parts = [(&lines[ends[0].min(ends[1])..], name.clone()), (&lines[..ends[0].max(ends[1])], name + ".1")];
        for (lines, name) in parts {
            fs::write(here.join(&name), lines.concat()).expect("the folder is writable");
            names.push(name);
        }
    }
    result_of(&names, here)
}

/// The result for whole `logs`, with `--all-lines`. If disks `lose_logs` that were durable, an operator must say so.
fn check_whole(logs: &Logs, lose_logs: bool, here: &Path) -> Value {
    let mut arguments = vec!["--all-lines".to_owned()];
    for (node, facts) in (0..).map(NodeId).zip(logs) {
        let line = |fact: &String| match lose_logs && fact.contains(" started ") {
            true => format!("raft-fact: wiped :end\n{fact}\n"),
            false => format!("{fact}\n"),
        };
        fs::write(here.join(node.to_string()), facts.iter().map(line).collect::<String>()).expect("a file");
        arguments.push(node.to_string());
    }
    result_of(&arguments, here)
}

/// The counts that show that each rule has had something to check, in damaged logs and in whole ones.
const EVIDENCE: [[&str; 6]; 2] = [
    ["terms_with_leader", "votes", "compared_entries", "leaders_after_commit", "compared_commits", "compared_votes"],
    [
        "compared_terms",
        "checked_promises",
        "counted_elections",
        "counted_commits",
        "commits_of_leaders",
        "changes_of_members",
    ],
];

#[test]
fn damaged_and_whole_logs_of_raft_core_raise_no_alarm() {
    let (scenario, here) = (catalogue::find::<RaftCore>("swarm", None).expect("it exists"), folder("printed-core"));
    let seeds = Environment::read().expect("valid variables").seeds_or(0..30);
    let (mut evidence, mut alarms) = (BTreeMap::new(), Vec::new());
    for seed in seeds.clone() {
        let lose_logs = scenario.plan(seed).faults().any(|fault| fault.effect == sim::faults::Effect::LoseLog);
        for (style, logs) in [Style::Derived, Style::Own].into_iter().zip(facts(&scenario, seed)) {
            let whole = check_whole(&logs, lose_logs, &here);
            for (result, names) in [check_damaged(logs, seed, &here), whole].iter().zip(EVIDENCE) {
                alarms.extend(result["violations"].get(0).map(|first| format!("seed {seed}, {style:?}: {first}")));
                for name in names {
                    *evidence.entry((style, name)).or_insert(0) += result["raft_facts"][name].as_u64().expect(name);
                }
            }
        }
    }
    println!("{evidence:?}");
    assert!(alarms.is_empty(), "{}", alarms.join("\n"));
    assert!(seeds.count() < 30 || evidence.values().all(|sum| *sum > 0), "{evidence:?}");
}

#[test]
fn each_rule_rejects_damaged_logs_of_the_go_program() {
    let (scenario, here) = (catalogue::find::<KvstoreGo>("swarm", None).expect("it exists"), folder("printed-go"));
    let mut left =
        BTreeSet::from(["election_safety", "one_vote", "log_matching", "leader_completeness", "state_machine_safety"]);
    let has_found_all = (0..300).any(|seed| {
        let [logs, _] = facts(&scenario, seed);
        for violation in check_damaged(logs, seed, &here)["violations"].as_array().expect("a list") {
            left.retain(|checker| violation["checker"] != *checker);
        }
        left.is_empty()
    });
    assert!(has_found_all, "{left:?}");
}
