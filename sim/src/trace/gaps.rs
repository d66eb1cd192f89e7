//! What a timeline leaves out between two of its lines: events that do not matter, and ticks that change nothing.

use std::fmt::Write;

use sim_engine::simulator::trace::{Record, What};

/// For each record, whether it is a timer event without any visible effect. The last record never is, since a run
/// fails in its last event.
pub(super) fn idle_ticks(records: &[Record]) -> Vec<bool> {
    let mut idle: Vec<bool> = records.iter().map(is_silent_tick).collect();
    // A record does not list its answers to clients.
    let answers = records.iter().filter(|record| matches!(record.what, What::Answer { .. }));
    let causes = answers.filter_map(|answer| records.binary_search_by_key(&answer.cause?, |it| it.event).ok());
    causes.chain(records.len().checked_sub(1)).for_each(|place| idle[place] = false);
    idle
}

fn is_silent_tick(Record { what, changes, sent, details, .. }: &Record) -> bool {
    *what == What::Timer
        && changes.is_empty()
        && sent.is_empty()
        && details.writes.is_empty()
        && details.lines.kept.is_empty()
        && details.lines.dropped == 0
}

/// True if the event shows nothing but TCP traffic, so that a summary timeline leaves it out. If the run `is_short`,
/// timers and the segments `Data` and `Reset` do not count as such.
pub(super) fn is_bare_tcp(Record { what, changes, details, .. }: &Record, is_short: bool) -> bool {
    let is_bare = match what {
        What::Delivery(message) | What::Drop { message, .. } | What::Held(message) => match message.message {
            "Syn" | "Ack" | "Fin" => true,
            name => !is_short && ["Data", "Reset"].contains(&name),
        },
        // A timer without changes or writes can only have sent segments.
        What::Timer => !is_short,
        _ => false,
    };
    is_bare && changes.is_empty() && details.writes.is_empty() && !details.is_turning_point
}

/// The events since the last line of a timeline.
#[derive(Default)]
pub(super) struct Gap {
    /// The number of events that the timeline leaves out anyway.
    pub(super) skipped: usize,
    /// The number of [idle ticks](idle_ticks) that the timeline would show if it did not fold them.
    ticks: usize,
    /// The line of the first of these ticks.
    first_line: String,
    skipped_before_first: usize,
    is_in_slice: bool,
}

impl Gap {
    /// Counts an idle tick. `write_line` renders its line, and is called only for the first tick of the gap.
    pub(super) fn add_tick(&mut self, is_in_slice: bool, write_line: &dyn Fn(&mut String)) {
        if self.ticks == 0 {
            write_line(&mut self.first_line);
            self.skipped_before_first = self.skipped;
        }
        self.ticks += 1;
        self.is_in_slice |= is_in_slice;
    }

    /// Appends the summary of the gap to `text`. A single tick keeps its line, since a count would be no shorter.
    pub(super) fn write(self, text: &mut String) {
        if self.ticks < 2 {
            write_skipped(text, self.skipped_before_first);
            *text += &self.first_line;
            return write_skipped(text, self.skipped - self.skipped_before_first);
        }
        let mark = if self.is_in_slice { '*' } else { ' ' };
        let others = match self.skipped {
            0 => String::new(),
            1 => ", and 1 more event".to_owned(),
            count => format!(", and {count} more events"),
        };
        let _ = writeln!(text, "{mark}{:>18} {} timers without visible effect{others}", "...", self.ticks);
    }
}

fn write_skipped(text: &mut String, count: usize) {
    if count > 0 {
        let _ = writeln!(text, "{:>19} {count} event{}", "...", if count == 1 { "" } else { "s" });
    }
}
