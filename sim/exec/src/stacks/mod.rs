//! The stacks of threads, for reports.
//!
//! A [`Snapshot`] only copies registers and memory, so that the process may end. No program is read and no stack is
//! unwound before [`describe`] or [`origin`], which only a failing run calls.

mod crash;
mod module;
mod unwinding;

use std::fmt::Write;
use std::rc::Rc;

pub(crate) use self::crash::{Origin, origin};
use self::module::Modules;
use crate::host::{Region, Registers, Tracee};

/// So much of each stack is copied.
const STACK_BYTES: u64 = 256 << 10;
/// A function may use this much below its stack pointer.
const RED_ZONE_BYTES: u64 = 128;
/// A report shows so many different stacks of one server, and so many lines of each.
const SHOWN_STACKS: usize = 8;
const SHOWN_LINES: usize = 30;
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
        let is_alike = |other: &Snapshot| other.program == thread.program && other.activity == thread.activity;
        match groups.iter_mut().find(|(members, known)| is_alike(members[0]) && *known == frames) {
            Some((members, _)) => members.push(thread),
            None => groups.push((vec![thread], frames)),
        }
    }
    let hidden = groups.split_off(groups.len().min(SHOWN_STACKS));
    modules.look_up(&groups.iter().flat_map(|(_, frames)| frames).collect::<Vec<_>>());
    let mut text = String::new();
    for (members, frames) in &groups {
        let Snapshot { thread, program, activity, .. } = members[0];
        let _ = write!(text, "\nthread {thread} of {program} {activity}");
        if members.len() > 1 {
            let _ = write!(text, ", like {} more", members.len() - 1);
        }
        text.push(':');
        text.extend(lines(frames, &modules).iter().flat_map(|line| ["\n    ", line]));
    }
    if !hidden.is_empty() {
        let _ = write!(text, "\n(stacks left out: {}; `raft-sim debug` shows all threads)", hidden.len());
    }
    if LAST_IN_GO.iter().any(|name| text.contains(name)) {
        text += "\n(waiting goroutines are on no thread; `replay --dump-threads QUIT` shows them)";
    }
    text
}

fn lines(frames: &[unwinding::Frame<'_>], modules: &Modules) -> Vec<String> {
    let (mut lines, mut follows_nameless) = (Vec::<String>::new(), false);
    for recursion in frames.chunk_by(PartialEq::eq) {
        let (functions, place) = (modules.functions(&recursion[0]), recursion[0].to_string());
        match lines.last_mut() {
            _ if !functions.is_empty() => {
                lines.extend(functions.iter().map(|one| format!("{} ({})", one.name, one.place)));
            }
            Some(last) if follows_nameless && last.len() + place.len() < LINE_CHARS => *last += &format!(", {place}"),
            _ => lines.push(place),
        }
        follows_nameless = functions.is_empty();
        if let (Some(last), 2..) = (lines.last_mut(), recursion.len()) {
            *last += &format!(" × {}", recursion.len());
        }
    }
    if let Some(last) = lines.iter().position(|line| LAST_IN_GO.iter().any(|name| line.starts_with(name))) {
        lines.truncate(last + 1);
    }
    lines.truncate(lines.iter().position(|line| line.contains(START_OF_RUST)).unwrap_or(usize::MAX));
    if lines.len() > SHOWN_LINES || frames.len() == unwinding::MOST_FRAMES {
        lines.truncate(SHOWN_LINES);
        lines.push("...".to_owned());
    }
    lines
}

pub(crate) fn file_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}
