//! Where the final readers of a log have stopped. A reader whose last final poll gets nothing has reached the end.

use super::index::{self, Row};
use crate::workload::{History, Op};
use sim_engine::histories::workload::{Action, Event, Reply};

/// Polls that have found the end of the log.
pub(super) struct Ends {
    /// When each poll began, in order. Then the lowest position among it and the later ones, and the poll that has it.
    rows: Vec<Row>,
}

/// The position of a poll that has succeeded without an entry or a notice of truncation.
fn empty_at(op: &Op) -> Option<u64> {
    let (Action::Poll { from }, Reply::Events(events)) = (&op.action, op.reply()?) else { return None };
    events.iter().all(|event| matches!(event, Event::Progress { .. })).then_some(*from)
}

impl Ends {
    /// The ends of the readers that have finished, and of those that have tried in vain to go on.
    pub(super) fn of(history: &History) -> (Self, Self) {
        let finals = history.iter().filter(|(_, op)| op.is_final && op.action.is_read());
        let mut by_session: Vec<Row> = finals.map(|(index, op)| (op.session.into(), 0, index)).collect();
        index::sort(&mut by_session);
        let last = history.last_final_read();
        let end_of = |poll: u32| Some((history.op(poll).called.order, empty_at(history.op(poll))?, poll));
        let (mut finished, mut interrupted): (Vec<Row>, Vec<Row>) =
            (last.and_then(end_of).into_iter().collect(), vec![]);
        // A run has one final reader, which begins a session for each poll. So has the file that it writes.
        let is_one_reader =
            !history.is_file || !finished.is_empty() && index::groups(&by_session).all(|polls| polls.len() == 1);
        for polls in index::groups(&by_session).filter(|_| !is_one_reader) {
            let Some(place) = polls.iter().rposition(|poll| history.op(poll.2).reply().is_some()) else { continue };
            let ends = if place + 1 == polls.len() { &mut finished } else { &mut interrupted };
            ends.extend(end_of(polls[place].2));
        }
        (Self::new(finished), Self::new(interrupted))
    }

    fn new(mut rows: Vec<Row>) -> Self {
        index::sort(&mut rows);
        for place in (1..rows.len()).rev() {
            let (later, row) = (rows[place], &mut rows[place - 1]);
            (row.1, row.2) = (row.1, row.2).min((later.1, later.2));
        }
        Self { rows }
    }

    /// A poll that begins after the moment `known`, and finds no entry at `position` or later.
    pub(super) fn missing(&self, known: u64, position: u64) -> Option<u32> {
        let later = self.rows.get(self.rows.partition_point(|row| row.0 <= known));
        later.filter(|(_, from, _)| *from <= position).map(|(.., poll)| *poll)
    }
}
