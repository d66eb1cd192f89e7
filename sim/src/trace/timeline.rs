//! Writes a recorded run as text, with one event a line in fixed columns.

use std::fmt::Write;

use super::Slice;
use super::gaps::{Gap, idle_ticks, is_bare_tcp};
use super::lists::{self, MAX_ROWS};
use sim_engine::base::{MAX_NODES, NodeId, WIDTH, one_line, wrapped, wrapped_within};
use sim_engine::simulator::subject::Role;
use sim_engine::simulator::trace::log_lines::{MAX_SHOWN, Selection, counted};
use sim_engine::simulator::trace::{Change, Record, What, has_raft_facts, names_in};

/// The width of the columns for the time and the number of the event.
const HEAD: usize = 21;
/// The width of the column of a node.
const LANE: usize = 6;
/// The minimum width for the text of an event, to the right of the nodes' columns. If less is left, a long text
/// continues below those columns.
const LEAST_TEXT: usize = 36;

/// Which events of a run a timeline contains.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Length {
    /// Only the causal slice of the failure.
    Slice,
    /// The slice, the faults, the changes of leader, and the last events before the failure.
    Short,
    /// Every event of a run of up to [`MAX_ON_A_PAGE`] events. Of a longer run, the slice, and the number of events in
    /// each gap.
    Page,
    /// Every event.
    Full,
}

/// The [`timeline`] with a legend above it, in lines of `width` columns. It folds the timer events that change nothing.
pub(crate) fn with_legend(nodes: u8, records: &[Record], slice: &Slice, length: Length, width: usize) -> String {
    legend(nodes, records, slice, width) + &timeline_within(nodes, records, slice, length, width, Style::Folded)
}

/// Like [`with_legend`], but each timer event keeps its line.
pub(crate) fn with_all_ticks(nodes: u8, records: &[Record], slice: &Slice, length: Length, width: usize) -> String {
    legend(nodes, records, slice, width) + &timeline_within(nodes, records, slice, length, width, Style::AllTicks)
}

/// How to read the timeline of these records.
pub(super) fn legend(nodes: u8, records: &[Record], slice: &Slice, width: usize) -> String {
    let mut keys = Vec::new();
    if has_roles(records) || has_raft_facts(records) {
        keys.push("F follower, P pre-candidate, C candidate, L leader, each with its term; t2 is term 2");
    }
    if lanes_of(nodes, records) > 0 {
        keys.push("[ ] marks the node of the event");
        if records.iter().flat_map(|record| &record.changes).any(|change| matches!(change, Change::Pauses { .. })) {
            keys.push("= a paused node");
        }
    }
    keys.push("──▶ a message arrives");
    if !slice.is_empty() {
        keys.push("* an event that led to the failure");
    }
    wrapped_within(&format!("({})", keys.join("; ")), 0, width) + "\n"
}

/// The number of columns for nodes.
fn lanes_of(nodes: u8, records: &[Record]) -> u8 {
    if has_raft_facts(records) {
        let states = records.iter().flat_map(|record| &record.changes).filter(|it| matches!(it, Change::State(_)));
        return states
            .filter_map(Change::node)
            .max()
            .filter(|last| last.index() < MAX_NODES)
            .map_or(0, |last| last.0 + 1);
    }
    if names_in(records).all().is_empty() && usize::from(nodes) <= MAX_NODES { nodes } else { 0 }
}

/// True if the nodes show the whole state of a Raft. Facts in log lines show only a part of it.
pub(super) fn has_roles(records: &[Record]) -> bool {
    let has_role = |change: &Change| matches!(change, Change::State(state) if state.role.is_some());
    !has_raft_facts(records) && records.iter().any(|record| record.changes.iter().any(has_role))
}

/// The length up to which [`Length::Page`] shows a whole run.
pub const MAX_ON_A_PAGE: usize = 100;

/// The number of events before a failure that [`Length::Short`] shows.
const TAIL: usize = 10;

/// Keeps what [`Length::Short`] needs of a long run without a slice: the events that it shows, and those that change
/// the columns of nodes.
#[cfg(feature = "command-line")]
pub(crate) const FOR_SHORT_TIMELINE: sim_engine::simulator::trace::Thinning = sim_engine::simulator::trace::Thinning {
    above: 50_000,
    keeps: |record| {
        let changes_lane = |change: &Change| match change {
            Change::State(state) => state.role.is_some(),
            other => other.node().is_some(),
        };
        is_turning_point(record)
            || record.changes.iter().any(changes_lane)
            || !record.details.ended_roles.is_empty()
            || !record.details.lines.kept.is_empty()
    },
};

#[derive(Clone, Copy, PartialEq, Eq)]
enum Style {
    /// The format that users keep in snapshot tests. The nodes' columns have a fixed width, and longer names are cut.
    Stable,
    AllTicks,
    /// Timer events that change nothing are folded.
    Folded,
}

/// The column of one node.
#[derive(Clone, Copy, Default)]
pub(super) struct Lane {
    width: usize,
    /// The node's role, and its term if that is known. `None` until the node has shown a role.
    role: Option<(Role, Option<u64>)>,
    is_down: bool,
    is_paused: bool,
}

/// The timeline of `records`, for a cluster of `nodes` nodes.
///
/// The columns are: `*` for events in `slice`; the virtual time in milliseconds; the number of the event; one column
/// for each node; what happened, and after `=>` what it changed. The column of a node shows its role (`F`ollower,
/// `P`re-candidate, `C`andidate, `L`eader) and its term after the event, or `up` if the protocol has no roles. It shows
/// `down` for a node that is down, and begins with `=` for a paused one. The node that the event happened to is in
/// brackets. There are no such columns for hosts with names, or for more than seven nodes.
///
/// What nodes have logged in an event follows it, behind `|`. [`Length::Short`] and [`Length::Page`] show the 100 most
/// severe lines, each with its event.
///
/// If a Raft is stuck, lists follow: the open request or operation, the last messages, and those that repeat.
#[must_use]
pub fn timeline(nodes: u8, records: &[Record], slice: &Slice, length: Length) -> String {
    timeline_within(nodes, records, slice, length, WIDTH, Style::Stable)
}

/// The line above the columns, and the columns of the nodes before the first event.
pub(super) fn heading(nodes: u8, records: &[Record], width: usize, is_stable: bool) -> (String, Vec<Lane>) {
    let mut lanes = Vec::new();
    let mut text = format!("{:>12} {:>6}  ", "ms", "event");
    for name in NodeId::all(lanes_of(nodes, records)).map(|node| node.to_string()) {
        let width = if is_stable { LANE } else { LANE.max(name.len() + 1) };
        // The names of one role differ at their ends.
        let end = &name[name.ceil_char_boundary(name.len().saturating_sub(LANE - 2))..];
        text += &format!(" {:<1$}", if name.len() < width { name.clone() } else { format!("…{end}") }, width - 1);
        lanes.push(Lane { width, ..Lane::default() });
    }
    let heading = "what happened => what it changed";
    text += &if text.chars().count() + heading.len() < width {
        format!(" {heading}\n")
    } else {
        " what happened\n".to_owned()
    };
    (text, lanes)
}

fn timeline_within(nodes: u8, records: &[Record], slice: &Slice, length: Length, width: usize, style: Style) -> String {
    let (_names, folds) = (names_in(records).enter(), style == Style::Folded);
    let (mut text, mut lanes) = heading(nodes, records, width, style == Style::Stable);
    let has_roles = has_roles(records);
    let tail = if slice.is_empty() { records.len() } else { records.len().saturating_sub(TAIL) };
    let (mut gap, idle) = (Gap::default(), folds.then(|| idle_ticks(records)));
    let has_lines = |record: &&Record| length != Length::Slice || slice.contains(record.event);
    let is_summary = matches!(length, Length::Short | Length::Page);
    let hides_tcp = is_summary && folds && records.first().is_some_and(|start| start.details.has_packets);
    let room = if is_summary { MAX_SHOWN } else { usize::MAX };
    let folds_lines = is_summary && folds;
    let lines = records.iter().filter(has_lines).flat_map(|record| counted(record, folds_lines));
    let mut selection = Selection::of(&mut lines.map(|(line, _)| line), room);
    for (place, record) in records.iter().enumerate() {
        update_lanes(&mut lanes, record);
        gap.skipped += if length == Length::Slice { 0 } else { record.details.left_out_before };
        let lines =
            if has_lines(&record) { selection.rows(record, indent(&lanes), folds_lines) } else { String::new() };
        if record.what == What::Lapses && record.changes.is_empty() && lines.is_empty() {
            continue;
        }
        // No slice has the start, but a knob that nodes read there may be the cause.
        let is_cause = slice.contains(record.event) && !slice.standstill.repeats(record.event)
            || record.event == 0 && record.details.has_inner_fault;
        let is_shown = match length {
            Length::Full => true,
            Length::Slice => is_cause,
            Length::Page => records.len() <= MAX_ON_A_PAGE || is_cause,
            Length::Short => is_cause || place >= tail || is_turning_point(record),
        };
        let is_bare = hides_tcp && place + 1 < records.len() && is_bare_tcp(record, records.len() <= MAX_ON_A_PAGE);
        if (!is_shown || is_bare) && lines.is_empty() {
            gap.skipped += usize::from(length != Length::Slice);
            continue;
        }
        let is_in_slice = slice.contains(record.event);
        let write = |text: &mut String| write_line(text, record, &lanes, has_roles, is_in_slice, width);
        if idle.as_ref().is_some_and(|idle| idle[place]) {
            gap.add_tick(is_in_slice, &write);
            continue;
        }
        std::mem::take(&mut gap).write(&mut text);
        write(&mut text);
        text += &lines;
    }
    gap.write(&mut text);
    if let Some(why) = records.first().and_then(|start| start.details.lines.why_missing) {
        let _ = writeln!(text, "{}", wrapped_within(&format!("({why})"), 0, width));
    }
    // A finding about facts quotes the lines of both sides itself.
    let has_sides = style != Style::Stable && !has_raft_facts(records);
    let lists = if has_sides { slice.lists() } else { slice.standstill.lists(MAX_ROWS) };
    text + &selection.note() + &lists::text(&lists, records, &|row| wrapped(&one_line(&row.says), lists::HEAD))
}

/// The column at which the text of an event begins.
pub(super) fn indent(lanes: &[Lane]) -> usize {
    HEAD + lanes.iter().map(|lane| lane.width).sum::<usize>() + 1
}

/// Appends the row of one event to `text`: its time and number, the nodes' columns, what happened and what changed.
pub(super) fn write_line(
    text: &mut String,
    record: &Record,
    lanes: &[Lane],
    has_roles: bool,
    is_in_slice: bool,
    width: usize,
) {
    let mark = if is_in_slice { '*' } else { ' ' };
    let (ms, us) = (record.at_ns / 1_000_000, record.at_ns / 1_000 % 1_000);
    let mut row = format!("{mark}{ms:>7}.{us:03} {:>6}  ", record.event);
    for (node, lane) in (0..).map(NodeId).zip(lanes) {
        let is_touched = record.concerns(node);
        let (left, right) = if is_touched { ('[', ']') } else { (' ', ' ') };
        row += &format!("{:<1$}", format!("{left}{}{right}", lane.text(has_roles)), lane.width);
    }
    let indent = indent(lanes);
    row += " ";
    let mut effects: Vec<String> = record.changes.iter().map(|change| one_line(&change.to_string())).collect();
    // The changes of a Raft's vote and log tell what it writes. Other nodes show nothing of that.
    if !has_roles {
        effects.extend(record.details.writes.chunk_by(|one, other| one == other).map(|writes| match writes.len() {
            1 => format!("{} starts a write", writes[0]),
            count => format!("{} starts {count} writes", writes[0]),
        }));
    }
    let (what, changes) = (one_line(&record.happening()), effects.join("; "));
    if !changes.is_empty() && indent + what.chars().count() + changes.chars().count() + 5 <= width {
        row += &format!("{what}  => {changes}");
    } else {
        let below = if indent + LEAST_TEXT > width { HEAD + 1 } else { indent };
        if below < indent && indent + what.chars().count() > width {
            row = format!("{}\n{:below$}", row.trim_end(), "");
        }
        row += &wrapped_within(&what, below, width);
        for effect in &effects {
            row += &format!("\n{:below$}=> {}", "", wrapped_within(effect, below + 3, width));
        }
    }
    *text += row.trim_end();
    text.push('\n');
}

/// True for faults, operations and changes of leader, which a reader needs to follow the run.
pub(super) fn is_turning_point(record: &Record) -> bool {
    let leads = |change: &Change| matches!(change, Change::State(state) if state.role == Some(Role::Leader));
    record.what.is_turning_point()
        || record.details.has_inner_fault
        || record.details.is_turning_point
        || record.changes.iter().any(leads)
}

/// Updates the nodes' columns to their state after the event of `record`.
pub(super) fn update_lanes(lanes: &mut [Lane], record: &Record) {
    for (node, lane) in (0..).map(NodeId).zip(&mut *lanes) {
        lane.role.take_if(|_| record.details.ended_roles.contains(node));
    }
    record.changes.iter().for_each(|change| update_lane(lanes, change));
}

fn update_lane(lanes: &mut [Lane], change: &Change) {
    let Some(lane) = change.node().and_then(|node| lanes.get_mut(node.index())) else { return };
    match change {
        Change::State(state) => lane.role = state.role.map(|role| (role, state.term)).or(lane.role),
        Change::Crashes { .. } => lane.is_down = true,
        Change::Starts { .. } => *lane = Lane { width: lane.width, ..Lane::default() },
        Change::Pauses { .. } => lane.is_paused = true,
        Change::GoesOn { .. } => lane.is_paused = false,
        Change::Remark { .. } => {}
    }
}

impl Lane {
    fn text(self, has_roles: bool) -> String {
        if self.is_down {
            return "down".to_owned();
        }
        let Some((role, term)) = self.role.or(has_roles.then_some((Role::Follower, Some(0)))) else {
            return if self.is_paused { "=up" } else { "up" }.to_owned();
        };
        let role = match role {
            Role::Follower => 'F',
            Role::PreCandidate => 'P',
            Role::Candidate => 'C',
            Role::Leader => 'L',
        };
        format!(
            "{}{role}{}",
            if self.is_paused { "=" } else { "" },
            term.map_or(String::new(), |term| term.to_string())
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sim_engine::base::wrapped;

    #[test]
    fn long_texts_go_on_below_their_beginning() {
        let words = ["word"; 40].join(" ");
        let text = wrapped(&words, 60);
        assert!(text.lines().count() > 4 && text.lines().all(|line| line.len() <= WIDTH), "{text}");
        assert!(text.lines().skip(1).all(|line| line.starts_with(&" ".repeat(60)) && line.ends_with("word")), "{text}");
        assert_eq!(text.split_whitespace().collect::<Vec<_>>().join(" "), words);
    }

    #[test]
    fn a_word_that_is_longer_than_a_line_stays_whole() {
        let long = "x".repeat(2 * WIDTH);
        assert_eq!(wrapped(&format!("a {long}"), 4), format!("a\n    {long}"));
    }
}
