//! The kernel of one simulated machine. It answers the system calls of real processes from the models of [`sim::os`].
//!
//! | Concern | Files |
//! |---|---|
//! | Which thread runs, and what each call leads to | `scheduler.rs`, `calls.rs`, `busy_waits.rs` (loops that poll), `loops.rs` (loops that count) |
//! | Faults | `sites.rs` (at calls), `backlog.rs` (after a pause), `damage.rs` (in files), `disk_errors.rs` (who has met one) |
//! | Threads and processes | `processes.rs`, `signals.rs`, `senders.rs` (pending signals), `futex.rs` |
//! | Descriptors | `descriptors.rs`, `transfers.rs` (reads and writes), `copies.rs` (from one to another), `polling.rs`, `channels.rs` (pipes), `named_pipes.rs`, `aio.rs` |
//! | Files | `paths.rs`, `moved.rs`, `real_files.rs`, `inputs.rs`, `search_path.rs`, `names.rs`, `files.rs`, `locks.rs`, `mappings.rs` |
//! | Sockets | `sockets.rs`, `unix.rs`, `rights.rs` (passing descriptors), `socket_options.rs`, `option_table.rs`, `packet_info.rs`, `interfaces.rs` |
//! | Clocks, and other facts about the machine | `time.rs`, `alarms.rs`, `facts.rs`, `proc.rs` |
//! | Stacks and debuggers | `threads.rs`, `observer.rs`, `inspection.rs` |
//! | The summary of a campaign | `accounting.rs`, `contacts.rs` |

mod accounting;
mod aio;
mod alarms;
mod backlog;
mod busy_waits;
mod calls;
mod channels;
mod contacts;
mod copies;
mod damage;
mod descriptors;
mod disk_errors;
mod facts;
mod files;
mod futex;
mod inputs;
#[cfg(feature = "tools")]
pub(crate) mod inspection;
mod interfaces;
mod locks;
pub(crate) mod loops;
mod mappings;
mod moved;
mod named_pipes;
mod names;
pub(crate) mod observer;
mod option_table;
mod packet_info;
mod paths;
mod polling;
mod proc;
mod processes;
mod real_files;
mod rights;
mod scheduler;
mod search_path;
mod senders;
mod signals;
mod sites;
mod socket_options;
mod sockets;
mod threads;
mod time;
mod transfers;
mod unix;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::Ipv4Addr;
use std::sync::Arc;

use sim::Choice;
use sim::choices::Choices;
use sim::os::{FileSystem, Network, PendingSync};

pub(crate) use self::accounting::read_stopwatch;
pub(crate) use self::disk_errors::DiskError;
pub(crate) use self::inputs::Inputs;
pub(crate) use self::moved::Moved;
pub(crate) use self::paths::{DATA, SDK_OUTPUT, VOLATILE, WRITABLE, is_below};
pub(crate) use self::processes::{Ending, JobEnd};
pub(crate) use self::real_files::{OTHER_PROGRAMS, USUAL_FOLDERS};
pub(crate) use self::search_path::SearchPath;
pub(crate) use self::sites::{Holds, SiteCounts};
pub(crate) use self::threads::{Crash, signal_name};
pub(crate) use crate::host::Limit;

use self::aio::Aio;
use self::backlog::Backlog;
use self::channels::Channel;
use self::descriptors::{FileId, OpenFile};
use self::locks::Lock;
use self::loops::Loops;
use self::mappings::Mappings;
use self::processes::{Job, Process};
use self::scheduler::{NEVER, Thread};
use self::sites::Sites;
use crate::host::Sandbox;

/// The id of a thread or a process, as programs see it.
pub(crate) type Id = i32;

/// What is fixed while a machine is up.
pub(crate) struct Hardware {
    pub(crate) name: String,
    /// How often the machine has started in this run, with this time.
    #[cfg_attr(not(feature = "tools"), expect(dead_code))]
    pub(crate) boots: u32,
    /// The number of process ids before that of its first process.
    pub(crate) skipped_ids: u32,
    pub(crate) address: Ipv4Addr,
    /// The number of machines with servers. Their addresses end with 1 and the following numbers.
    pub(crate) servers: u8,
    pub(crate) cpus: u8,
    /// Waits may end so much later than they are due.
    pub(crate) timer_slack_ns: u64,
    /// Real paths that are visible although they are below a [writable](WRITABLE) directory.
    pub(crate) shared: Vec<String>,
    pub(crate) moved: Moved,
    pub(crate) path: SearchPath,
    pub(crate) inputs: Arc<Inputs>,
    /// The date of the run, in nanoseconds since 1970.
    pub(crate) date_ns: u64,
    /// The longest rest of a thread that [only polls](busy_waits).
    pub(crate) busy_wait_step_ns: u64,
    /// The real CPU time that a thread may use between two calls.
    pub(crate) longest_computation_ns: u64,
    /// True if the disk gets changes [by itself](FileSystem::write_back).
    pub(crate) has_write_back: bool,
}

/// What the kernel tells the owner of the machine. A job is a program that the owner has started, with all its children.
pub(crate) enum Notice {
    /// A job has printed a line.
    Line { job: Id, is_error: bool, text: String, is_cut: bool },
    /// A job has written a line to the log file. As above, it is cut if no line break has ended it.
    Logged { job: Id, text: String, is_cut: bool },
    /// A job has written text to its output, a file or a device. It need not be whole lines.
    Text { job: Id, sink: Sink, text: String },
    /// A job has written a line to [`SDK_OUTPUT`].
    Assertion { job: Id, line: String },
    /// The first process of a job has ended.
    Ended { job: Id, end: JobEnd },
    /// A job has asked for a call or a file that Linux has, and the simulator lacks.
    Refused { job: Id, what: String },
    /// A sync of `path` has begun. [`Kernel::end_sync`] must follow.
    Sync { path: String },
    /// A job that is no server has got data from a server's machine, or has given data to the one that it runs on.
    Contact { job: Id },
    /// A job has written to the disk of a client machine.
    WriteOfClient { job: Id },
    /// A server has changed a name below [`DATA`]. `made` is the path from there, unless it was removed.
    DataName { job: Id, made: Option<String>, held_data: bool },
}

/// Where a job writes text.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Sink {
    Output { is_error: bool },
    File { inode: u64 },
    Pipe { channel: u64 },
    Device,
}

/// What waits for a sync.
#[derive(Clone, Copy)]
enum Waiter {
    Thread(Id),
    /// A request of [`aio`], by its number.
    Request(u64),
}

pub(crate) struct Kernel {
    hardware: Hardware,
    pub(crate) network: Network,
    pub(crate) disk: FileSystem,
    /// The contents of `/etc/hosts`, and when they changed last on the wall clock.
    hosts: (String, u64),
    /// The monotonic clock. It may be a little ahead of the simulator's, because calls take time.
    now_ns: u64,
    /// What it showed at the start.
    pub(crate) booted_ns: u64,
    /// What the wall clock adds to it.
    wall_offset_ns: u64,
    /// When the current event of the simulator began, on the monotonic clock.
    pub(crate) event_ns: u64,
    seed: u64,
    choice: Choice,
    /// Grows whenever something happens that a thread which polls may wait for.
    activity: u64,
    /// When a segment of System V was last used, on the wall clock.
    shared_memory_s: u64,
    /// A thread's turn ends at one in this many calls.
    turn_length: u64,
    /// The thread that ran last.
    current: Id,
    /// True if it must also run next.
    keeps_turn: bool,
    /// When all threads have last stopped waiting. `NEVER` while they wait.
    rested_ns: u64,
    threads: BTreeMap<Id, Thread>,
    processes: BTreeMap<Id, Process>,
    jobs: BTreeMap<Id, Job>,
    /// The last thread of each job that has crashed.
    pub(crate) crashes: BTreeMap<Id, Crash>,
    files: BTreeMap<FileId, OpenFile>,
    channels: BTreeMap<u64, Channel>,
    /// The last number that an open file, a channel or a request of [`aio`] has got.
    last_number: u64,
    locks: Vec<Lock>,
    loops: Loops,
    mappings: Mappings,
    pub(crate) sites: Sites,
    backlog: Backlog,
    aio: Aio,
    /// The socket options that it has warned of.
    lacking_options: BTreeSet<option_table::Key>,
    /// The syncs under way, the oldest first.
    syncs: VecDeque<(Waiter, PendingSync)>,
    /// True if something has happened that may end a thread's wait for descriptors, locks or children.
    has_changed: bool,
    pub(crate) notices: Vec<Notice>,
    /// The path of the file whose lines are [reported](Notice::Logged).
    pub(crate) log_file: Option<String>,
    /// When the disk next gets changes by itself. `NEVER` if it does not.
    write_back_ns: u64,
    written_bytes: u64,
    sent_bytes: u64,
    /// Covers every call with its time and result, and all bytes that programs have written.
    pub(crate) digest: u64,
    sandbox: Sandbox,
}

impl Kernel {
    /// A machine without processes. Its monotonic clock shows `now_ns`, and its wall clock `wall_ns`.
    pub(crate) fn boot(
        hardware: Hardware,
        disk: FileSystem,
        (now_ns, wall_ns): (u64, u64),
        seed: u64,
    ) -> Result<Self, Limit> {
        let mut choice = Choices::new(seed).plan();
        let mut sandbox = Sandbox::new(hardware.skipped_ids)?;
        if !hardware.moved.real.is_empty() {
            sandbox.enter(&hardware.moved.real)?;
        }
        Ok(Self {
            sandbox,
            network: Network::new(hardware.address, Choices::new(choice.below(u64::MAX)).plan()),
            write_back_ns: if hardware.has_write_back { now_ns + FileSystem::WRITE_BACK_NS } else { NEVER },
            hardware,
            disk,
            hosts: (String::new(), wall_ns),
            now_ns,
            wall_offset_ns: wall_ns.wrapping_sub(now_ns),
            turn_length: 1 << choice.below(6),
            event_ns: now_ns,
            booted_ns: now_ns,
            seed,
            choice,
            activity: 0,
            shared_memory_s: 0,
            current: 0,
            keeps_turn: false,
            rested_ns: NEVER,
            threads: BTreeMap::new(),
            processes: BTreeMap::new(),
            jobs: BTreeMap::new(),
            crashes: BTreeMap::new(),
            files: BTreeMap::new(),
            channels: BTreeMap::new(),
            last_number: 0,
            locks: Vec::new(),
            loops: Loops::of_machine(seed),
            mappings: Mappings::default(),
            sites: Sites::default(),
            backlog: Backlog::default(),
            aio: Aio::default(),
            lacking_options: BTreeSet::new(),
            syncs: VecDeque::new(),
            has_changed: false,
            notices: Vec::new(),
            log_file: None,
            written_bytes: 0,
            sent_bytes: 0,
            digest: 0,
        })
    }

    pub(crate) fn now_ns(&self) -> u64 {
        self.now_ns
    }

    pub(crate) fn moved(&self) -> &Moved {
        &self.hardware.moved
    }

    /// Sets the contents of `/etc/hosts`.
    pub(crate) fn set_hosts(&mut self, text: String) {
        if self.hosts.0 != text {
            self.hosts = (text, self.wall_ns());
        }
    }

    fn fold(&mut self, word: u64) {
        self.digest = (self.digest.rotate_left(23) ^ word).wrapping_mul(0xd6e8_feb8_6659_fd93);
    }

    fn random_bytes(&mut self, count: usize) -> Vec<u8> {
        let words: Vec<[u8; 8]> = (0..count.div_ceil(8)).map(|_| self.choice.below(u64::MAX).to_le_bytes()).collect();
        let mut bytes = words.into_flattened();
        bytes.truncate(count);
        bytes
    }

    /// Ends all processes, as a power failure does, and returns the files with everything that was written to them.
    pub(crate) fn halt(mut self) -> FileSystem {
        // What cannot be read back is lost, as it may be in any power failure.
        let _ = self.read_back_all();
        std::mem::replace(&mut self.disk, FileSystem::journalling())
    }
}

impl Drop for Kernel {
    fn drop(&mut self) {
        for process in self.processes.keys().copied().collect::<Vec<Id>>() {
            self.kill_threads(process);
        }
    }
}
