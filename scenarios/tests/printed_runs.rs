//! Runs of state machines become log files, whose lines are lost, late, repeated, cut, joined and merged. `check` must
//! pass those of `raft-core`, and find the bugs of the Go program. `RAFT_SIM_SEEDS` sets the number of correct runs.

use std::cell::RefCell;
use std::collections::BTreeSet;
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

thread_local! {
    static PRINTED: RefCell<[Vec<String>; sim::subject::MAX_NODES]> = RefCell::default();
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
    PRINTED.with_borrow_mut(|all| all[usize::from(node.0)].push(format!("raft-fact: {fact} :end")));
}

/// A Raft that prints its facts.
struct Printing<S> {
    raft: S,
    node: NodeId,
    before: Observation,
    has_started: bool,
}

impl<S: Subject> Printing<S> {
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
            state(*node, &format!("started term={term} vote={vote} {last}"));
        }
        if (now.role, term) != (before.role, before.term_and_vote.term) {
            now.membership
                .into_iter()
                .filter(|_| now.role == Role::Candidate)
                .for_each(|it| state_members(*node, it, ""));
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
        for (index, entry) in entries(before.commit_index + 1, now.commit_index) {
            state(*node, &format!("committed index={index} term={} in_term={term}", entry.term));
        }
        for (index, LogEntry { term, digest }) in entries(before.applied_index + 1, now.applied_index) {
            state(*node, &format!("applied index={index} term={term} digest={digest}"));
        }
        for (index, _) in entries(first_new, now.last_index).filter(|_| now.role == Role::Leader) {
            raft.log_membership(index).into_iter().for_each(|it| state_members(*node, it, &format!("index={index}")));
        }
        if let Some(term) = raft.snapshot_term().filter(|_| now.snapshot_index > before.snapshot_index) {
            state(*node, &format!("snapshot index={} term={term}", now.snapshot_index));
        }
    }
}

impl<S: Subject> Subject for Printing<S> {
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
        Ok(Self { node: setup.node, raft: S::start(setup, disk)?, before: Observation::default(), has_started: false })
    }

    fn step(&mut self, now_ns: u64, input: Input<Self>, out: &mut impl Outputs<Self>) {
        self.raft.step(now_ns, input.handed_on(), &mut PassedOn::<Self, _>::new(out));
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
fn files_of(facts: Vec<Vec<String>>, choice: &mut Choice) -> Vec<(String, Vec<String>)> {
    let (layout, mut files) = (*choice.pick(&[Layout::FileForEach, Layout::Named, Layout::Prefixed]), Vec::new());
    for (node, mut facts) in (0..).map(NodeId).zip(facts) {
        if layout == Layout::Named {
            facts.iter_mut().for_each(|fact| *fact = fact.replace(" :end", &format!(" server={node} :end")));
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

/// The facts of each server in the run of `seed`. No checker of the simulator ends that run.
fn facts<S: Subject>(scenario: &Scenario<S>, seed: u64) -> Vec<Vec<String>> {
    let plan = scenario.plan(seed);
    let all = sim::checkers::ALL.iter().chain(S::CHECKERS).map(|checker| checker.name);
    let off: Vec<_> = all.filter(|name| *name != "runaway").collect();
    let printing = Scenario::<Printing<S>>::new("printing", "", &[], move |_| plan.clone()).without(&off);
    // `run_seed` would run some seeds twice.
    let mut run = sim::run::World::<Printing<S>>::new(printing.plan(seed), seed).expect("the plan is valid");
    run.run();
    assert!(run.failure().is_none() || S::NAME == KvstoreGo::NAME, "seed {seed}: {:?}", run.failure());
    PRINTED.take().into_iter().take(run.plan().nodes.into()).collect()
}

/// What `check --json` says with these further `arguments`.
fn result_of(arguments: &[String], here: &Path) -> Value {
    let mut command = Command::new(env!("CARGO_BIN_EXE_scenarios"));
    command.args(["check", "--raft", "facts", "--json"]).args(arguments);
    serde_json::from_slice(&command.current_dir(here).output().expect("it starts").stdout).expect("it prints JSON")
}

/// The result for damaged logs of the run of `seed`.
fn check<S: Subject>(scenario: &Scenario<S>, seed: u64, here: &Path) -> Value {
    let (mut choice, mut names) = (Choices::new(!seed).plan(), Vec::new());
    for (name, lines) in files_of(facts(scenario, seed), &mut choice) {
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

/// The result for whole logs of that run, with `--all-lines`.
fn check_all_lines(scenario: &Scenario<RaftCore>, seed: u64, here: &Path) -> Value {
    let mut arguments = vec!["--all-lines".to_owned()];
    // Some runs have disks that lose what was durable. An operator would have to say so.
    let loses_logs = scenario.plan(seed).faults().any(|fault| fault.effect == sim::faults::Effect::LoseLog);
    for (node, facts) in (0..).map(NodeId).zip(facts(scenario, seed)) {
        let named = |fact: &String| {
            let excuse = if loses_logs && fact.contains(" started ") { "raft-fact: wiped :end" } else { "" };
            (excuse.to_owned() + fact).replace(" :end", &format!(" server={node} :end\n"))
        };
        fs::write(here.join(node.to_string()), facts.iter().map(named).collect::<String>()).expect("a file");
        arguments.push(node.to_string());
    }
    result_of(&arguments, here)
}

/// No seed has a violation, and each of the counts with these `names` is above 0.
fn assert_passes(check: fn(&Scenario<RaftCore>, u64, &Path) -> Value, here: &Path, names: &[&str]) {
    let scenario = catalogue::find::<RaftCore>("swarm", None).expect("it exists");
    let seeds = Environment::read().expect("valid variables").seeds_or(0..30);
    let mut evidence = Vec::from_iter(names.iter().map(|name| (*name, 0)));
    for seed in seeds.clone() {
        let result = check(&scenario, seed, here);
        assert!(result["violations"][0].is_null(), "seed {seed}: {result:#}");
        evidence.iter_mut().for_each(|(name, sum)| *sum += result["raft_facts"][*name].as_u64().expect("a count"));
    }
    println!("{evidence:?}");
    assert!(seeds.count() < 30 || evidence.iter().all(|(_, sum)| *sum > 0), "{evidence:?}");
}

#[test]
fn damaged_logs_of_raft_core_raise_no_alarm() {
    let names = [
        "terms_with_leader",
        "votes",
        "compared_entries",
        "leaders_after_commit",
        "compared_commits",
        "compared_votes",
    ];
    assert_passes(check, &folder("printed-raft-core"), &names);
}

#[test]
fn whole_logs_of_raft_core_keep_the_rules_that_need_all_lines() {
    let names = [
        "compared_terms",
        "checked_promises",
        "counted_elections",
        "counted_commits",
        "commits_of_leaders",
        "changes_of_members",
    ];
    assert_passes(check_all_lines, &folder("printed-whole"), &names);
}

#[test]
fn each_rule_rejects_damaged_logs_of_the_go_program() {
    let (scenario, here) = (catalogue::find::<KvstoreGo>("swarm", None).expect("it exists"), folder("printed-go"));
    let mut left =
        BTreeSet::from(["election_safety", "one_vote", "log_matching", "leader_completeness", "state_machine_safety"]);
    let has_found_all = (0..300).any(|seed| {
        for violation in check(&scenario, seed, &here)["violations"].as_array().expect("a list") {
            left.retain(|checker| violation["checker"] != *checker);
        }
        left.is_empty()
    });
    assert!(has_found_all, "{left:?}");
}
