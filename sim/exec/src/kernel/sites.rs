//! Tells kinds of calls apart, so that faults can aim at rare ones and threads can be held at any.
//!
//! The kind of a call is its *site*: its number, what it is about, and the place in the program that makes it. The address of the call is
//! mostly the same function of a library. So the depth of the stack stands for the callers of that function.

use std::collections::BTreeMap;

use sim::faults::Calls;
use sim::os::SocketId;
use syscalls::Sysno;
use xxhash_rust::xxh3::xxh3_64;

use super::calls::Call;
use super::descriptors::{FileId, Object};
use super::paths::read_path;
use super::scheduler::{NEVER, Thread};
use super::{Id, Kernel};

/// The smallest stack of Go. Stacks of all sizes begin at a multiple of it, so the rest is the same in all threads.
const STACK_UNIT: u64 = 2_048;
/// So many words of a line decide its kind.
const WORDS_OF_A_KIND: usize = 8;

/// How often each site has been called.
pub(crate) type SiteCounts = BTreeMap<u64, u32>;

#[derive(Default)]
pub(crate) struct Sites {
    /// They go on from one boot to the next.
    pub(crate) counts: SiteCounts,
    /// The calls that a fault counts, and how many of them are still to come.
    pub(crate) awaited: Option<(Calls, u32)>,
    /// The site of the awaited call and the call in words, once it is made. The turn of the machine ends with it.
    pub(crate) made: Option<(u32, String)>,
    /// The thread that has made it.
    pub(crate) caller: Option<Id>,
    /// The id of the server that leads, for [`Calls::OfFollower`].
    pub(crate) leader: Option<u8>,
    pub(crate) holds: Option<Holds>,
    /// The thread that [`Kernel::hold_caller`] has stopped.
    held_caller: Option<Id>,
    /// A thread is held for so long after each read from the disk.
    pub(crate) read_ns: Option<u64>,
    /// The kind and the beginning of the line that the current call has printed.
    line: Option<(u64, String)>,
    /// True if the current call has made a file shorter, or has removed one that is not empty.
    pub(super) has_cut: bool,
    /// True if a server has done that, or has renamed a file, since this was last reset.
    pub(crate) has_tidied: bool,
}

/// See [`Effect::HoldThreads`](sim::faults::Effect::HoldThreads).
pub(crate) struct Holds {
    one_in: u32,
    longest_ns: u64,
    /// Since the fault began.
    counts: SiteCounts,
}

impl Holds {
    pub(crate) fn new(one_in: u32, longest_ns: u64) -> Self {
        Self { one_in, longest_ns, counts: SiteCounts::new() }
    }

    /// For how long a thread is held after a call at `site`. That depends only on the fault and on the calls at this site, so it stays
    /// the same if other things change.
    fn draw_ns(&mut self, site: u64) -> Option<u64> {
        let count = count(&mut self.counts, site);
        let drawn = hash([site, count.into(), self.longest_ns]);
        drawn.is_multiple_of(u64::from(self.one_in) * u64::from(count)).then(|| self.longest_ns >> (drawn >> 62))
    }
}

/// What a call is about.
enum About {
    File(FileId),
    Name(String),
    /// A socket, with the id of the other server that it leads to. That is 0 if it is not known.
    Socket(Option<u8>),
    Line(u64, String),
}

fn hash<const N: usize>(words: [u64; N]) -> u64 {
    xxh3_64(words.map(u64::to_le_bytes).as_flattened())
}

/// Counts a call, and returns its number.
fn count(counts: &mut SiteCounts, site: u64) -> u32 {
    let count = counts.entry(site).or_default();
    *count = count.saturating_add(1);
    *count
}

/// The same for paths, or lines, that differ only in words with digits.
fn kind_of(text: &str) -> u64 {
    let words = text.split(|one: char| !one.is_alphanumeric());
    let words = words.filter(|word| !word.is_empty() && word.chars().all(char::is_alphabetic));
    words.take(WORDS_OF_A_KIND).fold(0, |kind, word| hash([kind, xxh3_64(word.as_bytes())]))
}

impl Sites {
    /// Called when a job has printed a whole line.
    pub(super) fn note_line(&mut self, line: &str) {
        self.line = Some((kind_of(line), line.chars().take(100).collect()));
    }
}

impl Kernel {
    /// From now on, faults aim at the calls of `job`. They never do at those of clients and commands.
    pub(crate) fn mark_as_server(&mut self, job: Id, role: &str) {
        self.jobs.entry(job).and_modify(|job| job.role = Some(role.to_owned()));
    }

    /// Lets all threads go on that are held, and holds no more.
    pub(crate) fn release_threads(&mut self) {
        (self.sites.holds, self.sites.read_ns) = (None, None);
        self.threads.values_mut().for_each(|thread| thread.held_until_ns = 0);
    }

    /// Stops the thread that has made the awaited call, if it still exists.
    pub(crate) fn hold_caller(&mut self) {
        self.release_caller();
        self.sites.held_caller = self.sites.caller.take();
        self.set_hold_of_caller(NEVER);
    }

    pub(crate) fn release_caller(&mut self) {
        self.set_hold_of_caller(0);
        self.sites.held_caller = None;
    }

    fn set_hold_of_caller(&mut self, until_ns: u64) {
        if let Some(thread) = self.sites.held_caller.and_then(|id| self.threads.get_mut(&id)) {
            thread.held_until_ns = until_ns;
        }
    }

    /// Called after a call that has succeeded, or has begun a sync.
    pub(super) fn note_call(&mut self, call: &Call) {
        let (line, has_cut) = (self.sites.line.take(), std::mem::take(&mut self.sites.has_cut));
        let Some(verb) = verb_of(call) else { return self.note_look(call) };
        // A signal may have ended the process.
        let Some(thread) = self.threads.get_mut(&call.thread) else { return };
        thread.naps = 0;
        let (address, depth) = (thread.registers.rip, thread.registers.rsp % STACK_UNIT);
        let is_server = self.job_of(call.process).is_some_and(|job| job.role.is_some());
        let has_printed = line.is_some();
        let Some(about) = is_server.then(|| self.about(call, line)).flatten() else { return };
        self.sites.has_tidied |= has_cut || verb == RENAMES;
        let kind = match &about {
            About::File(file) => self.kind_of_file(*file),
            About::Name(path) => kind_of(path),
            About::Socket(peer) => peer.is_some().into(),
            About::Line(kind, _) => *kind,
        };
        let site = hash([call.number.id() as u64, address, depth, kind]);
        let seen = count(&mut self.sites.counts, site);
        if let (Some(read_ns), READS, About::File(_)) = (self.sites.read_ns, verb, &about) {
            self.thread(call.thread).held_until_ns = self.now_ns + read_ns;
        }
        self.maybe_hold(call.thread, site, &|kernel| kernel.in_words(verb, &about));
        let Some((calls, left)) = &mut self.sites.awaited else { return };
        let is_counted = match *calls {
            Calls::Rare(most) => seen <= most,
            Calls::Sends => verb == WRITES && matches!(about, About::Socket(Some(_))),
            Calls::OfKind(kind) => kind == site as u32,
            Calls::Syncs => verb == SYNCS,
            Calls::Lines => matches!(about, About::Line(..)),
            Calls::Cuts => has_cut,
            Calls::OfFollower => verb == READS && matches!(about, About::Socket(peer) if peer == self.sites.leader),
            Calls::Wins => has_printed,
            _ => true,
        };
        // The simulator finds the wins among the lines, and counts them itself.
        let is_last = if *calls == Calls::Wins {
            is_counted
        } else {
            *left -= u32::from(is_counted);
            self.sites.awaited.take_if(|(_, left)| *left == 0).is_some()
        };
        if is_last {
            (self.sites.made, self.sites.caller) =
                (Some((site as u32, self.in_words(verb, &about))), Some(call.thread));
        }
    }

    /// Called after other calls, also if they have failed. One that only looks at a file is no aim, but its thread may be held.
    pub(super) fn note_look(&mut self, call: &Call) {
        use Sysno::{
            access, close, faccessat, faccessat2, fstat, getdents64, lseek, lstat, newfstatat, open, openat, stat,
        };
        let looks =
            [access, close, faccessat, faccessat2, fstat, getdents64, lseek, lstat, newfstatat, open, openat, stat];
        if self.sites.holds.is_some()
            && looks.contains(&call.number)
            && self.job_of(call.process).is_some_and(|job| job.role.is_some())
        {
            let registers = &self.thread(call.thread).registers;
            let site = hash([call.number.id() as u64, registers.rip, registers.rsp % STACK_UNIT]);
            self.maybe_hold(call.thread, site, &|_| format!("calls {}", call.number.name()));
        }
    }

    /// Called when a call ends for which the thread has waited. On a busy machine, it may not get a processor at once.
    pub(super) fn note_wake_up(&mut self, id: Id) {
        let &mut Thread { process, registers, .. } = self.thread(id);
        if self.sites.holds.is_some() && self.job_of(process).is_some_and(|job| job.role.is_some()) {
            // The threads of a pool wait in the same place, and one of them may seldom wake up.
            let site = hash([registers.orig_rax, registers.rip, registers.rsp % STACK_UNIT, id as u64]);
            let name = Sysno::new(registers.orig_rax as usize).map_or("a call", |number| number.name());
            self.maybe_hold(id, site, &|_| format!("wakes up from {name}"));
        }
    }

    fn maybe_hold(&mut self, id: Id, site: u64, words: &dyn Fn(&Self) -> String) {
        let Some(ns) = self.sites.holds.as_mut().and_then(|holds| holds.draw_ns(site)) else { return };
        let (until_ns, thread) = (self.now_ns + ns, self.thread(id));
        // The hold of a caller lasts until its own fault ends.
        thread.held_until_ns = if thread.held_until_ns == NEVER { NEVER } else { until_ns };
        let (ms, us) = (ns / 1_000_000, ns / 1_000 % 1_000);
        log::warn!(target: "machine", "thread {id} is held for {ms}.{us:03} ms after it {}", words(self));
    }

    /// `None` for a call that is about nothing of interest, such as a pipe or a library.
    fn about(&self, call: &Call, line: Option<(u64, String)>) -> Option<About> {
        use Sysno::{link, linkat, mkdir, mkdirat, open, openat, rename, renameat, renameat2, rmdir, unlink, unlinkat};
        let [first, second, ..] = call.arguments;
        match call.number {
            open | mkdir | rmdir | unlink | rename | link => return read_path(call, first).ok().map(About::Name),
            openat | mkdirat | unlinkat | renameat | renameat2 | linkat => {
                return read_path(call, second).ok().map(About::Name);
            }
            _ => {}
        }
        let file = self.file_of(call, first).ok()?;
        match self.files[&file].object {
            Object::Disk(_) => Some(About::File(file)),
            // A datagram may name its receiver only in the call.
            Object::Socket { id, is_udp, .. } => Some(About::Socket(self.server_behind(id).or(is_udp.then_some(0)))),
            Object::Output { .. } => line.map(|(kind, text)| About::Line(kind, text)),
            _ => None,
        }
    }

    /// The id of the other server that a socket is connected to, if it is.
    pub(super) fn server_behind(&self, socket: SocketId) -> Option<u8> {
        let peer = self.network.peer_address(socket).filter(|peer| !peer.ip().is_loopback())?;
        Some(peer.ip().octets()[3])
            .filter(|id| *id <= self.hardware.servers && *id != self.hardware.address.octets()[3])
    }

    fn kind_of_file(&mut self, file: FileId) -> u64 {
        let kind = self.files[&file].kind.unwrap_or_else(|| kind_of(&self.path_of(file).unwrap_or_default()));
        *self.file(file).kind.insert(kind)
    }

    fn in_words(&self, verb: &str, about: &About) -> String {
        match about {
            About::File(file) => format!("{verb} {}", self.path_of(*file).as_deref().unwrap_or("a removed file")),
            About::Name(path) => format!("{verb} {path}"),
            About::Socket(Some(last @ 1..)) => format!("{verb} a connection with server {last}"),
            About::Socket(_) => format!("{verb} a socket"),
            About::Line(_, text) => format!("prints {text:?}"),
        }
    }
}

const READS: &str = "reads from";
const WRITES: &str = "writes to";
const RENAMES: &str = "renames";
const SYNCS: &str = "begins to sync";

/// `None` for the calls that have no site.
#[allow(clippy::enum_glob_use, reason = "it is a table of these names")]
fn verb_of(call: &Call) -> Option<&'static str> {
    use Sysno::*;
    let flags = call.arguments[if call.number == open { 1 } else { 2 }] as i32;
    Some(match call.number {
        read | readv | pread64 | preadv | preadv2 | recvfrom | recvmsg | recvmmsg => READS,
        write | writev | pwrite64 | pwritev | pwritev2 | sendto | sendmsg | sendmmsg | sendfile => WRITES,
        fsync | fdatasync => SYNCS,
        ftruncate | fallocate => "resizes",
        accept | accept4 => "accepts on",
        open | openat if flags & libc::O_TRUNC != 0 => "opens and empties",
        open | openat if flags & libc::O_CREAT != 0 => "opens or creates",
        mkdir | mkdirat => "creates",
        unlink | unlinkat | rmdir => "removes",
        rename | renameat | renameat2 => RENAMES,
        link | linkat => "links",
        _ => return None,
    })
}
