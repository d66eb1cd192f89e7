//! The stacks of threads, for reports.
//!
//! A [`Snapshot`] only copies registers and memory, so that the process may end. No program is read and no stack is
//! unwound before [`describe`] or [`origin`], which only a failing run calls.

mod crash;
mod module;
mod rust_names;
mod unwinding;

use std::fmt::Write;
use std::rc::Rc;

pub(crate) use self::crash::{Origin, origin};
use self::module::Modules;
pub(crate) use self::rust_names::as_legacy;
use crate::host::{Region, Registers, Tracee};

/// So much of each stack is copied.
const STACK_BYTES: u64 = 256 << 10;
/// A function may use this much below its stack pointer.
const RED_ZONE_BYTES: u64 = 128;
/// A report shows so many different stacks of one server, and so many lines of each.
const SHOWN_STACKS: usize = 8;
const SHOWN_LINES: usize = 30;
/// The functions of so many different stacks are looked up.
const EXAMINED_STACKS: usize = 4 * SHOWN_STACKS;
/// A report folds the functions of these libraries like those of the runtime.
const SCHEDULERS: [&str; 3] = ["tokio::", "mio::", "parking_lot"];
/// Frames without a name share a line, up to this length.
const LINE_CHARS: usize = 80;
/// Go changes to another stack in these functions. Its tables do not say so, and lead to stale frames.
const LAST_IN_GO: [&str; 4] = ["runtime.mcall ", "runtime.morestack ", "runtime.mstart ", "runtime.systemstack "];
/// Only the start-up code of Rust's standard library is outside this function.
const START_OF_RUST: &str = "__rust_begin_short_backtrace";

/// One thread at one moment.
pub(crate) struct Snapshot {
    /// Its id, and its name if it has one of its own.
    pub(crate) thread: String,
    pub(crate) program: String,
    /// Such as `spins`.
    pub(crate) activity: String,
    pub(crate) registers: Registers,
    /// Its stack pointers at its last faults and aborts.
    pub(crate) stacks_at_faults: Vec<u64>,
    pub(crate) regions: Rc<[Region]>,
    /// Parts of its memory, each with its address.
    pub(crate) memory: Vec<(u64, Vec<u8>)>,
}

/// Copies the innermost part of the stack that `pointer` is in. After an overflow, it points below its stack.
pub(crate) fn copy_stack(tracee: Tracee, regions: &[Region], pointer: u64) -> Option<(u64, Vec<u8>)> {
    let stack = &regions.iter().find(|one| one.addresses.end > pointer && one.access.starts_with('r'))?.addresses;
    let start = stack.start.max(pointer.saturating_sub(RED_ZONE_BYTES));
    let length = stack.end.min(pointer.saturating_add(STACK_BYTES)).checked_sub(start)?;
    Some((start, tracee.memory().read(start, length as usize).ok()?))
}

/// Further lines for a report: what each thread does, and where. Threads that are alike share an entry.
pub(crate) fn describe(threads: &[&Snapshot]) -> String {
    let mut modules = Modules::lock();
    let mut groups: Vec<(Vec<&Snapshot>, Vec<_>)> = Vec::new();
    for thread in threads {
        let frames = unwinding::frames(thread, &mut modules);
        match groups.iter_mut().find(|(members, known)| members[0].is_like(thread) && *known == frames) {
            Some((members, _)) => members.push(thread),
            None => groups.push((vec![thread], frames)),
        }
    }
    let mut hidden = groups.split_off(groups.len().min(EXAMINED_STACKS)).len();
    modules.look_up(&groups.iter().flat_map(|(_, frames)| frames).collect::<Vec<_>>());
    // Stacks that differ only inside the runtime read the same.
    let (mut entries, mut has_goroutines) = (Vec::<(&Snapshot, usize, Vec<String>)>::new(), false);
    for (members, frames) in &groups {
        let lines = lines(frames, &modules);
        has_goroutines |= lines.last().is_some_and(Line::is_last_in_go);
        let lines = folded(&lines, frames.len() == unwinding::MAX_FRAMES);
        match entries.iter_mut().find(|(first, _, known)| first.is_like(members[0]) && *known == lines) {
            Some((_, count, _)) => *count += members.len(),
            None => entries.push((members[0], members.len(), lines)),
        }
    }
    hidden += entries.split_off(entries.len().min(SHOWN_STACKS)).len();
    let mut text = String::new();
    for (Snapshot { thread, program, activity, .. }, count, lines) in &entries {
        let _ = write!(text, "\nthread {thread} of {program} {activity}");
        if *count > 1 {
            let _ = write!(text, ", like {} more", count - 1);
        }
        text.push(':');
        text.extend(lines.iter().flat_map(|line| ["\n    ", line]));
    }
    if hidden > 0 {
        let _ = write!(text, "\n(stacks left out: {hidden}; `raft-sim debug` shows all threads)");
    }
    if has_goroutines {
        text += "\n(waiting goroutines are on no thread; `replay --dump-threads QUIT` shows them)";
    }
    text
}

impl Snapshot {
    fn is_like(&self, other: &Self) -> bool {
        self.program == other.program && self.activity == other.activity
    }
}

/// A function, or some frames without a name.
struct Line {
    text: String,
    is_of_runtime: bool,
}

impl Line {
    fn is_last_in_go(&self) -> bool {
        LAST_IN_GO.iter().any(|name| self.text.starts_with(name))
    }
}

fn lines(frames: &[unwinding::Frame<'_>], modules: &Modules) -> Vec<Line> {
    let (mut lines, mut follows_nameless) = (Vec::<Line>::new(), false);
    for recursion in frames.chunk_by(PartialEq::eq) {
        let (functions, place) = (modules.functions(&recursion[0]), recursion[0].to_string());
        let (module, is_of_runtime) = (recursion[0].module, crash::is_runtime_file(recursion[0].module));
        match lines.last_mut() {
            _ if !functions.is_empty() => lines.extend(functions.iter().map(|one| Line {
                text: format!("{} ({})", one.name, one.place),
                is_of_runtime: crash::is_runtime(module, one)
                    || SCHEDULERS.iter().any(|prefix| one.name.trim_start_matches(['<', '&']).starts_with(prefix)),
            })),
            Some(last)
                if follows_nameless
                    && last.is_of_runtime == is_of_runtime
                    && last.text.len() + place.len() < LINE_CHARS =>
            {
                last.text += &format!(", {place}");
            }
            _ => lines.push(Line { text: place, is_of_runtime }),
        }
        follows_nameless = functions.is_empty();
        if let (Some(last), 2..) = (lines.last_mut(), recursion.len()) {
            last.text += &format!(" × {}", recursion.len());
        }
    }
    lines.truncate(lines.iter().position(Line::is_last_in_go).map_or(usize::MAX, |last| last + 1));
    lines.truncate(lines.iter().position(|line| line.text.contains(START_OF_RUST)).unwrap_or(usize::MAX));
    lines
}

/// Of several lines of the runtime in a row, this keeps the one that the user's code has called. If the stack has
/// no such code, it keeps the innermost. The lines that have started the user's code are left out.
fn folded(lines: &[Line], is_cut: bool) -> Vec<String> {
    let (mut texts, mut parts) =
        (Vec::new(), lines.chunk_by(|one, next| one.is_of_runtime && next.is_of_runtime).peekable());
    while let Some(part) = parts.next() {
        texts.push(match part {
            [first, _, ..] if part.len() == lines.len() => format!("{}, from frames of the runtime", first.text),
            [first, ..] if first.is_of_runtime && parts.peek().is_none() && !texts.is_empty() => break,
            [_, .., last] => format!("frames of the runtime, from {}", last.text),
            _ => part[0].text.clone(),
        });
    }
    if texts.len() > SHOWN_LINES || is_cut {
        texts.truncate(SHOWN_LINES);
        texts.push("...".to_owned());
    }
    texts
}

pub(crate) fn file_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}
