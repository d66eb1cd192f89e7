//! Compares the model of ext4 with the states that Linux has left after power failures. See README.md.

mod explanations;
mod programs;
mod recording;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use sim::Choice;
use sim::choices::Choices;
use sim::os::{FileSystem, PendingSync};

use self::explanations::{History, Kind};
use self::recording::{Operation, Sequence, State, as_text};

/// In bytes. A page has two cells.
const CELL: usize = 2_048;
/// The power fails so often after each operation. It stops early once each state of Linux has occurred.
const FAILURES: Range<u32> = 20..50_000;

/// Carries out an operation as the simulated kernel does. Returns a sync that it has begun.
fn begin(disk: &mut FileSystem, operation: Operation) -> Option<PendingSync> {
    let Operation { verb, name, last, .. } = operation;
    let (path, part) = (format!("/{name}"), (operation.at * CELL) as u64..(operation.end() * CELL) as u64);
    let inode = disk.find(&path, true).unwrap_or(0);
    // The recorder waits for a tick of the clock before each write.
    disk.set_time(disk.find(&path, true).map_or(0, |inode| disk.metadata(inode).modified_ns) + 10_000_000);
    let bytes: Vec<u8> = last.bytes().flat_map(|letter| [letter; CELL]).collect();
    let result = match verb {
        "create" => disk.create_file(&path, 0o644).map(|inode| disk.hold(inode)),
        "write" | "store" | "dsync" => disk.write(inode, part.start, &bytes).map(drop),
        "direct" => disk.write_direct(inode, part.start, &bytes).map(drop),
        "truncate" => disk.set_length(inode, part.start),
        "allocate" => disk.allocate(inode, part.clone()),
        "reserve" => disk.reserve(inode, part.clone()),
        "punch" => disk.punch_hole(inode, part.clone()),
        "rename" => disk.rename(&path, &format!("/{last}")),
        "remove" => disk.remove(&path, false),
        _ => Ok(()),
    };
    result.expect("Linux has carried it out");
    match verb {
        "close" => {
            disk.hold(inode);
            disk.release(inode);
        }
        "wait" => (0..name.parse::<u64>().expect("it is a number") * 1_000_000_000 / FileSystem::WRITE_BACK_NS)
            .for_each(|_| disk.write_back()),
        "fsync" | "fail" => return Some(disk.begin_sync(Some(inode))),
        "fdatasync" => return Some(disk.begin_data_sync(inode)),
        "dsync" | "msync" => return Some(disk.begin_sync_of_part(inode, part)),
        "sync" => return Some(disk.begin_sync(None)),
        _ => {}
    }
    None
}

/// Returns the disk as it is before the sync of the operation ends.
fn carry_out(disk: &mut FileSystem, operation: Operation) -> FileSystem {
    let (sync, meanwhile) = (begin(disk, operation), disk.clone());
    match sync {
        Some(sync) if operation.verb == "fail" => disk.fail_sync(sync),
        Some(sync) => disk.end_sync(sync),
        None => {}
    }
    meanwhile
}

fn names(disk: &FileSystem) -> &BTreeMap<String, u64> {
    disk.find("/", true).and_then(|root| disk.entries(root)).expect("there is a root")
}

/// The first sector of a cell stands for it, here and in the recording.
fn cells(disk: &FileSystem, inode: u64) -> Vec<u8> {
    let positions = (0..disk.metadata(inode).length).step_by(CELL);
    positions.map(|at| disk.read(inode, at, 1).expect("it is a file")[0].max(b'0')).collect()
}

/// The states after power failures of `disks`, which take turns. It stops early within `failures` once
/// all `wanted` states have occurred.
fn survivors(
    disks: &[&FileSystem],
    failures: Range<u32>,
    wanted: &BTreeSet<State>,
    choice: &mut Choice,
) -> BTreeSet<State> {
    let (mut states, mut missing) = (BTreeSet::new(), wanted.len());
    for round in 0..failures.end {
        if round >= failures.start && missing == 0 {
            break;
        }
        let mut disk = disks[round as usize % disks.len()].clone();
        disk.fail_power(choice);
        let state: State = names(&disk).iter().map(|(name, inode)| (name.clone(), cells(&disk, *inode))).collect();
        let is_wanted = wanted.contains(&state);
        missing -= usize::from(states.insert(state) && is_wanted);
    }
    states
}

#[derive(Default, Debug)]
struct Comparison {
    /// The number of states that both have.
    shared: usize,
    /// The number of states of each kind that only the model has.
    explained: BTreeMap<Kind, usize>,
    unexplained: Vec<String>,
}

impl Comparison {
    fn add(&mut self, mut disk: FileSystem, sequence: &Sequence, failures: &Range<u32>) {
        sequence.start.iter().for_each(|operation| drop(carry_out(&mut disk, *operation)));
        let (mut history, mut choice) = (History::new(&disk), Choices::new(0).plan());
        for line in &sequence.lines {
            let before = disk.clone();
            let meanwhile = carry_out(&mut disk, line.operation);
            history.push(line, &disk);
            // A program cannot tell a power failure at the end of an operation from one just after it.
            let during = survivors(&[&meanwhile, &before, &disk], 0..failures.end, &line.during, &mut choice);
            let after = survivors(&[&disk], failures.clone(), &line.after, &mut choice);
            let mut report = |who: &str, state: &State, when: &str| {
                let (title, state, operation) = (sequence.title, as_text(state), line.operation.text);
                self.unexplained.push(format!("{title}: only {who} leaves {state} {when} `{operation}`"));
            };
            line.during.difference(&during).for_each(|state| report("Linux", state, "during"));
            line.after.difference(&after).for_each(|state| report("Linux", state, "after"));
            for state in after.difference(&line.after) {
                match history.explain(state) {
                    Some(kind) => *self.explained.entry(kind).or_default() += 1,
                    None => report("the model", state, "after"),
                }
            }
            self.shared += line.during.intersection(&during).count() + line.after.intersection(&after).count();
        }
    }
}

/// `EXT4_RECORDING` names another recording, and `EXT4_FAILURES` the least number of [`FAILURES`].
#[test]
#[expect(clippy::disallowed_methods, reason = "the variables only choose the input of a test")]
fn the_model_has_each_state_of_linux_and_its_other_states_are_explained() {
    let file = std::env::var("EXT4_RECORDING").unwrap_or_else(|_| "tests/ext4/linux.txt".to_owned());
    let fewest = std::env::var("EXT4_FAILURES").map_or(FAILURES.start, |count| count.parse().expect("it is a number"));
    let text = std::fs::read_to_string(file).expect("the recording exists");
    let (sequences, mut comparison) = (recording::parse(&text), Comparison::default());
    sequences
        .iter()
        .for_each(|sequence| comparison.add(FileSystem::ext4(), sequence, &(fewest..fewest + FAILURES.end)));
    let Comparison { shared, explained, unexplained } = comparison;
    println!("{} sequences; {shared} states of both; only in the model: {explained:?}", sequences.len());
    assert!(unexplained.is_empty(), "{} differences:\n{}", unexplained.len(), unexplained.join("\n"));
    assert!(!sequences.is_empty());
}

#[test]
fn a_state_that_only_one_side_has_is_a_difference() {
    let sequences = recording::parse("sequence 0: create f, sync\nwrite f 0 aa: f= | f=aaa");
    let mut comparison = Comparison::default();
    comparison.add(FileSystem::posix(), &sequences[0], &(500..500));
    for difference in ["only Linux leaves f=aaa after", "only the model leaves f=a0 after"] {
        assert!(comparison.unexplained.iter().any(|line| line.contains(difference)), "{comparison:#?}");
    }
}

#[test]
fn states_that_ext4_cannot_leave_have_no_explanation() {
    // The operations with their states on Linux, a state that has an explanation, and states that have none.
    let cases = [
        // A torn new block, a hole in one write, and a length that the file never had.
        ("write f 2 bbbb: f=aa g=", "f=aabb00 g=", "f=aab0 g= | f=aa00bb g= | f=aab g="),
        // The loss of a direct write that was flushed.
        ("direct f 0 bb: f=[ab][ab] g=\nfsync g: f=bb g=", "f=bb g=", "f=aa g= | f=ba g="),
        // The loss of a file that was written at its close.
        (
            "truncate f 0: f=aa g=\nwrite f 0 bb: f=aa g=\nclose f: f=aa g=\nwait 5, commits: f=bb g=",
            "f=bb g=",
            "f= g= | f=00 g=",
        ),
        // New data in the blocks that a lost truncation has freed.
        ("truncate f 0: f=aa g=\nwrite f 0 bb: f=aa g=", "f=bb g=", "f=ab g= | f=b0 g="),
        // Names out of their order, and a name from before a commit.
        ("remove g: f=aa g=\ncreate h: f=aa g=", "f=aa h=", "f=aa g= h="),
        ("remove g: f=aa g=\nfsync ., commits: f=aa", "f=aa", "f=aa g="),
    ];
    for (lines, possible, impossible) in cases {
        let text = format!("sequence 0: create f, write f 0 aa, create g, sync\n{lines}");
        let (sequence, mut disk) = (&recording::parse(&text)[0], FileSystem::ext4());
        sequence.start.iter().for_each(|operation| drop(carry_out(&mut disk, *operation)));
        let mut history = History::new(&disk);
        for line in &sequence.lines {
            carry_out(&mut disk, line.operation);
            history.push(line, &disk);
        }
        for state in recording::states(&format!("{possible} | {impossible}")) {
            let text = as_text(&state);
            assert_eq!(history.explain(&state).is_some(), text == possible, "{text} after\n{lines}");
        }
    }
}
