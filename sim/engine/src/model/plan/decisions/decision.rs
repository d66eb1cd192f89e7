//! One decision of a run: what is decided, on which node or link, and its number among the decisions of the same kind.

use std::fmt;

use crate::base::{MAX_HOSTS, Names, NodeId};

/// The name of one decision. Its value is a number, with the meaning and unit given here. In text, nodes and numbers
/// count from 1.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Decision {
    /// The earliest time at which a node notices a deadline, in nanoseconds since the start of the run.
    Timer {
        /// The node.
        node: NodeId,
        /// The number of this deadline among those that the node notices, from 0.
        number: u32,
    },
    /// The latency of a message in nanoseconds. The message then arrives, whatever the network does otherwise.
    Latency(Message),
    /// The latency of a second copy of a message, in nanoseconds.
    Again(Message),
    /// The latency of a third copy of a message, in nanoseconds.
    Stale(Message),
    /// 1 if the message is lost.
    Loss(Message),
    /// When a client sends a request, in nanoseconds since the start of the run.
    Asks(Request),
    /// The node to which the client sends the request, counted from 1.
    Target(Request),
    /// The command in the request, as the position in the client's random numbers from which it is drawn.
    Command(Request),
    /// The latency of the request, in nanoseconds.
    Request(Request),
    /// The latency of the answer, in nanoseconds.
    Answer(Request),
    /// The time that a write takes, in nanoseconds.
    Disk {
        /// The node that writes.
        node: NodeId,
        /// The number of this write among those of the node, from 0.
        number: u32,
    },
    /// What survives a crash: the number of unfinished writes that survive, or, for a disk that lied, the length of the
    /// log.
    Crash {
        /// The node that crashes.
        node: NodeId,
        /// The number of this crash among those of the node that could lose something, from 0.
        number: u32,
    },
    /// Where a write is torn, or which record is damaged, as the position in the node's random numbers for crashes from
    /// which it is drawn.
    Damage {
        /// The node.
        node: NodeId,
        /// The number of this damage among those of the node, from 0.
        number: u32,
    },
}

/// Names a message by its link, its type and its number.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Message {
    /// The sender.
    pub from: NodeId,
    /// The receiver.
    pub to: NodeId,
    /// The type, as an index into the subject's [`MESSAGE_KINDS`](crate::Subject::MESSAGE_KINDS).
    pub kind: u8,
    /// The number among the messages of this type from this sender to this receiver, from 0.
    pub number: u32,
}

/// Names one attempt of a client's request.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Request {
    /// The client, from 0.
    pub client: u16,
    /// The number of the request among those of the client, from 0.
    pub number: u32,
    /// How many times the client has sent the same request before.
    pub attempt: u16,
}

impl Decision {
    /// The decision as text, such as `latency n1->n3 AppendEntries #17`. `kinds` are the subject's
    /// [`MESSAGE_KINDS`](crate::Subject::MESSAGE_KINDS).
    #[must_use]
    pub fn in_words(&self, kinds: &[&str]) -> String {
        // Tapes name nodes by their numbers.
        let _names = Names::default().enter();
        let message = |word: &str, Message { from, to, kind, number }: &Message| {
            let kind = kinds.get(usize::from(*kind)).copied().unwrap_or("?");
            format!("{word} {from}->{to} {kind} #{}", number + 1)
        };
        let request = |word, of: &Request| format!("{word} {of}");
        let of_node = |word, node: &NodeId, number: &u32| format!("{word} {node} #{}", number + 1);
        match self {
            Self::Timer { node, number } => of_node("timer", node, number),
            Self::Latency(of) => message("latency", of),
            Self::Again(of) => message("again", of),
            Self::Stale(of) => message("stale", of),
            Self::Loss(of) => message("loss", of),
            Self::Asks(of) => request("asks", of),
            Self::Target(of) => request("target", of),
            Self::Command(of) => request("command", of),
            Self::Request(of) => request("request", of),
            Self::Answer(of) => request("answer", of),
            Self::Disk { node, number } => of_node("disk", node, number),
            Self::Crash { node, number } => of_node("crash", node, number),
            Self::Damage { node, number } => of_node("damage", node, number),
        }
    }

    /// Reads a decision from its text.
    ///
    /// # Errors
    /// A short text that says what is wrong with it.
    pub fn parse(text: &str, kinds: &[&str]) -> Result<Self, String> {
        let words: Vec<&str> = text.split(' ').collect();
        match words[..] {
            [word @ ("timer" | "disk" | "crash" | "damage"), place, number] => {
                let (node, number) = (parse_node(place)?, parse_number(number)?);
                Ok(match word {
                    "timer" => Self::Timer { node, number },
                    "disk" => Self::Disk { node, number },
                    "crash" => Self::Crash { node, number },
                    _ => Self::Damage { node, number },
                })
            }
            [word @ ("latency" | "again" | "stale" | "loss"), link, _, .., number] => {
                // The name of a message type may contain spaces.
                let kind = words[2..words.len() - 1].join(" ");
                let (from, to) = link.split_once("->").ok_or_else(|| format!("'{link}' is not a link like n1->n2"))?;
                let place = kinds.iter().position(|known| *known == kind);
                let kind = place.ok_or_else(|| format!("there are no messages '{kind}'"))? as u8;
                let of = Message { from: parse_node(from)?, to: parse_node(to)?, kind, number: parse_number(number)? };
                Ok(match word {
                    "latency" => Self::Latency(of),
                    "again" => Self::Again(of),
                    "stale" => Self::Stale(of),
                    _ => Self::Loss(of),
                })
            }
            [word @ ("asks" | "target" | "command" | "request" | "answer"), client, number] => {
                let client = client.strip_prefix('c').and_then(|digits| digits.parse::<u16>().ok());
                let client = client.and_then(|client| client.checked_sub(1)).ok_or("a client is c1, c2, ...")?;
                let (number, attempt) = number.split_once('/').unwrap_or((number, "1"));
                let attempt = attempt.parse::<u16>().ok().and_then(|attempt| attempt.checked_sub(1));
                let attempt = attempt.ok_or("a request that is repeated is #4/2, #4/3, ...")?;
                let of = Request { client, number: parse_number(number)?, attempt };
                Ok(match word {
                    "asks" => Self::Asks(of),
                    "target" => Self::Target(of),
                    "command" => Self::Command(of),
                    "request" => Self::Request(of),
                    _ => Self::Answer(of),
                })
            }
            _ => Err("not a decision like 'timer n1 #1', 'latency n1->n2 Vote #1' or 'asks c1 #1'".to_owned()),
        }
    }

    /// Checks that a run of `nodes` nodes can have this decision with this value.
    #[doc(hidden)]
    pub fn check(&self, value: u64, nodes: u8, longest_ns: u64) -> Result<(), String> {
        let (places, most) = match self {
            Self::Timer { node, .. } | Self::Disk { node, .. } => (vec![*node], longest_ns),
            Self::Crash { node, .. } => (vec![*node], u64::MAX),
            Self::Damage { node, .. } => (vec![*node], u32::MAX.into()),
            Self::Command(_) => (Vec::new(), u32::MAX.into()),
            Self::Loss(of) => (vec![of.from, of.to], 1),
            Self::Latency(of) | Self::Again(of) | Self::Stale(of) => (vec![of.from, of.to], longest_ns),
            Self::Target(_) => (Vec::new(), nodes.into()),
            Self::Asks(_) | Self::Request(_) | Self::Answer(_) => (Vec::new(), longest_ns),
        };
        if let Some(node) = places.iter().find(|node| node.0 >= nodes) {
            return Err(format!("there is no {node} among {nodes} nodes"));
        }
        let least = u64::from(matches!(self, Self::Target(_)));
        if value < least || value > most {
            return Err(format!("{value} is not between {least} and {most}"));
        }
        Ok(())
    }
}

fn parse_node(text: &str) -> Result<NodeId, String> {
    let number = text.strip_prefix('n').and_then(|digits| digits.parse::<u8>().ok());
    match number {
        Some(number) if (1..=MAX_HOSTS).contains(&usize::from(number)) => Ok(NodeId(number - 1)),
        _ => Err(format!("'{text}' is not a node, n1 to n{MAX_HOSTS}")),
    }
}

fn parse_number(text: &str) -> Result<u32, String> {
    let number = text.strip_prefix('#').and_then(|digits| digits.parse::<u32>().ok());
    number.and_then(|number| number.checked_sub(1)).ok_or_else(|| format!("'{text}' is not a number like #1"))
}

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "c{} #{}", u32::from(self.client) + 1, u64::from(self.number) + 1)?;
        if self.attempt > 0 { write!(f, "/{}", u32::from(self.attempt) + 1) } else { Ok(()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KINDS: &[&str] = &["Vote", "Append"];

    #[test]
    fn decisions_are_read_as_they_are_written() {
        for text in [
            "timer n2 #1",
            "latency n1->n3 Append #17",
            "again n7->n1 Vote #2",
            "loss n1->n2 Vote #1",
            "stale n2->n1 Append #1",
            "asks c1 #1",
            "target c65535 #3",
            "command c2 #9",
            "request c2 #9",
            "answer c2 #9",
            "asks c2 #9/2",
            "answer c2 #9/65535",
            "disk n1 #4294967295",
            "crash n3 #2",
            "damage n3 #1",
        ] {
            assert_eq!(Decision::parse(text, KINDS).map(|decision| decision.in_words(KINDS)), Ok(text.to_owned()));
        }
    }

    #[test]
    fn what_is_no_decision_is_refused() {
        for text in [
            "",
            "timer",
            "timer n2",
            "timer n0 #1",
            "timer n65 #1",
            "timer n1 #0",
            "timer n1 1",
            "timer n1 #x",
            "latency n1 Append #1",
            "latency n1->n2 Wave #1",
            "latency n1->n2 #1",
            "asks 1 #1",
            "asks c0 #1",
            "asks c1 #1/0",
            "asks c1 #1/x",
            "asks c1 #1/65536",
            "disk n1 #4294967296",
            "timer  n1 #1",
            "jitter n1 #1",
        ] {
            assert!(Decision::parse(text, KINDS).is_err(), "{text}");
        }
    }
}
