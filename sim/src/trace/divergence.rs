//! Compares two recorded runs of the same seed, event by event.

use std::fmt;

use serde::Serialize;

use sim_engine::base::{IS_HERMETIC, sort_by_key};
use sim_engine::simulator::trace::Record;
use sim_engine::simulator::trace::equal_records;

/// The first difference between two runs that should have been the same.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Divergence {
    /// The number of the event.
    pub event: u64,
    /// What is different there.
    pub difference: Difference,
    /// The event in the first run. `None` where that run had already ended.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub first: Option<Record>,
    /// The event in the second run. `None` where that run had already ended.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub second: Option<Record>,
}

/// What differs between two events.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Difference {
    /// The event itself, or its time.
    Event,
    /// Its effect on a node.
    Change,
    /// The messages that it sends.
    Sent,
    /// Only the order of the messages that it sends. Mostly this is the order of a `HashMap`, in the protocol or in a
    /// library that it uses.
    OrderOfSends,
    /// One run ends here, and the other goes on.
    End,
    /// Something that records do not show.
    Hidden,
}

impl Difference {
    fn between(first: Option<&Record>, second: Option<&Record>) -> Self {
        let (Some(first), Some(second)) = (first, second) else { return Self::End };
        if (first.at_ns, first.node, &first.what) != (second.at_ns, second.node, &second.what) {
            return Self::Event;
        }
        if first.changes != second.changes {
            return Self::Change;
        }
        if first.sent == second.sent {
            return Self::Hidden;
        }
        // `Sent::copies` is not compared, since the order of the sends also decides which messages the network loses.
        let messages =
            |record: &Record| -> Vec<_> { record.sent.iter().map(|sent| (sent.to, sent.says.clone())).collect() };
        let (first, second) = (messages(first), messages(second));
        let sorted = |mut messages: Vec<_>| {
            sort_by_key(&mut messages, Clone::clone);
            messages
        };
        if first != second && sorted(first.clone()) == sorted(second.clone()) { Self::OrderOfSends } else { Self::Sent }
    }

    /// The difference in words, always the same for the same kind.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Event => "another event",
            Self::Change => "another outcome",
            Self::Sent => "other messages sent",
            Self::OrderOfSends => "the same messages sent in another order",
            Self::End => "one run ends",
            Self::Hidden => "a difference that no record shows",
        }
    }
}

/// The hint for the most frequent cause of a divergence in a `Test`.
pub(crate) const CAPTURED_STATE: &str = "a closure of the test may have captured state that outlasts a run, such as a \
    counter, a lock or a channel: put it into a `sim::script::PerRun`";

pub(crate) const HASH_ORDER: &str = " (perhaps the order of a HashMap)";

/// What makes a protocol behave differently in two runs of one seed.
pub(crate) fn usual_causes() -> String {
    if IS_HERMETIC {
        return "usual causes: a static that keeps its value between runs, such as a counter or the handle of a tokio \
                runtime, the order of a HashMap that was made outside the run or whose hasher uses addresses (ahash, \
                foldhash, hashbrown), fastrand, select! without biased"
            .to_owned();
    }
    format!(
        "usual causes: the order of a HashMap or HashSet, Instant::now or SystemTime::now, random numbers other than \
         Setup::jitter and Node::random, select! without biased, threads, a static that keeps its value between runs. \
         {}",
        remedy(sim_system::CAN_BE_HERMETIC)
    )
}

/// What to do about hash order, clocks and entropy.
fn remedy(can_be_hermetic: bool) -> &'static str {
    if can_be_hermetic {
        return "The feature `hermetic` of sim controls the first three";
    }
    "The feature `hermetic` of sim has no effect on this platform: it needs Linux with a dynamically linked glibc. So \
     use BTreeMap, read the clock of the node or of tokio, and take random numbers from the seed. See \"Without the \
     feature\" in docs/async.md"
}

impl Divergence {
    /// The first difference between the records of two runs. `None` where there is none.
    pub(crate) fn between(first: &[Record], second: &[Record]) -> Option<Self> {
        let same = equal_records(first, second);
        let (one, other) = (first.get(same), second.get(same));
        if one.is_none() && other.is_none() {
            return None;
        }
        let difference = Difference::between(one, other);
        Some(Self { event: same as u64, difference, first: one.cloned(), second: other.cloned() })
    }
}

impl fmt::Display for Divergence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let words = |record: &Option<Record>| match (record, self.difference) {
            (None, _) => "the end of the run".to_owned(),
            (Some(record), Difference::Sent | Difference::OrderOfSends) => {
                let sent: Vec<String> =
                    record.sent.iter().map(|sent| format!("{} to {}", sent.says, sent.to)).collect();
                format!("{}, which sends {}", record.happening(), sent.join(", "))
            }
            (Some(record), _) => format!("{} {}", record.happening(), record.changes_in_words()).trim_end().to_owned(),
        };
        write!(f, "two runs of one seed differ, {}: ", self.difference.name())?;
        if self.difference == Difference::Hidden {
            return write!(f, "after \"{}\"", words(&self.first));
        }
        write!(f, "\"{}\" against \"{}\"", words(&self.first), words(&self.second))?;
        if self.difference == Difference::OrderOfSends {
            f.write_str(HASH_ORDER)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sim_engine::base::node::NodeId;
    use sim_engine::simulator::trace::{Change, Details, Sent, What};

    fn record(event: u64) -> Record {
        let sent = |to, says: &str| Sent { to: NodeId(to), message: "chat", says: says.to_owned(), copies: 1 };
        Record {
            event,
            at_ns: event,
            node: Some(NodeId(0)),
            what: What::Timer,
            cause: None,
            changes: Vec::new(),
            sent: vec![sent(1, "hello"), sent(2, "hi")],
            details: Details::default(),
            hash: 7,
        }
    }

    fn difference(change: impl FnOnce(&mut Record)) -> Option<(u64, Difference)> {
        let first = [record(0), record(1), record(2)];
        let mut second = first.clone();
        change(&mut second[1]);
        Divergence::between(&first, &second).map(|found| (found.event, found.difference))
    }

    #[test]
    fn the_first_event_that_differs_is_found_and_how() {
        assert_eq!(difference(|_| {}), None);
        assert_eq!(difference(|record| record.at_ns += 1), Some((1, Difference::Event)));
        assert_eq!(difference(|record| record.what = What::Written), Some((1, Difference::Event)));
        let crash = Change::Crashes { node: NodeId(1) };
        assert_eq!(difference(|record| record.changes.push(crash)), Some((1, Difference::Change)));
        assert_eq!(difference(|record| record.sent.swap(0, 1)), Some((1, Difference::OrderOfSends)));
        assert_eq!(difference(|record| record.sent[0].says.push('!')), Some((1, Difference::Sent)));
        assert_eq!(difference(|record| record.sent[0].copies = 0), Some((1, Difference::Sent)));
        assert_eq!(difference(|record| record.hash = 8), Some((1, Difference::Hidden)));
    }

    #[test]
    fn a_run_that_ends_early_differs_where_it_ends() {
        let whole = [record(0), record(1)];
        let found = Divergence::between(&whole, &whole[..1]).expect("a difference");
        assert_eq!((found.event, found.difference), (1, Difference::End));
        assert!(found.first.is_some() && found.second.is_none());
    }

    #[test]
    fn an_order_of_sends_is_named_with_both_sides_and_its_likely_cause() {
        let mut other = record(0);
        other.sent.swap(0, 1);
        let words = Divergence::between(&[record(0)], &[other]).expect("a difference").to_string();
        assert!(words.contains("sends hello to n2, hi to n3\" against") && words.contains("HashMap"), "{words}");
    }

    #[test]
    fn the_feature_is_recommended_only_where_it_has_an_effect() {
        assert!(remedy(true).contains("controls the first three"));
        assert!(remedy(false).contains("has no effect on this platform") && remedy(false).contains("from the seed"));
    }
}
