//! Draws events of a recorded run as a sequence diagram for Mermaid.

use std::fmt::Write;

use super::Slice;
use sim_engine::base::{NodeId, one_line, sort_by_key};
use sim_engine::simulator::subject::ShownClient;
use sim_engine::simulator::trace::{Record, Request, What};

/// The largest number of arrows and notes in a diagram. More would be unreadable.
const MAX_STEPS: usize = 60;

/// The diagram of the events in `slice`. If there are too many, only the last ones are drawn; if `slice` is empty, the
/// last events of the run.
#[must_use]
pub fn mermaid(nodes: u8, records: &[Record], slice: &Slice) -> String {
    let mut steps: Vec<String> = records
        .iter()
        .filter(|record| slice.is_empty() || slice.contains(record.event))
        .flat_map(|record| steps_of(nodes, records, record))
        .collect();
    let skipped = steps.len().saturating_sub(MAX_STEPS);
    steps.drain(..skipped);
    let mut text = "sequenceDiagram\n".to_owned();
    for node in NodeId::all(nodes) {
        let _ = writeln!(text, "    participant {node}");
    }
    let mut clients: Vec<u16> = records.iter().filter_map(client).collect();
    sort_by_key(&mut clients, Clone::clone);
    clients.dedup();
    for client in clients {
        let name = ShownClient(client).to_string();
        if steps.iter().any(|step| step.starts_with(&format!("{name}-")) || step.contains(&format!(">{name}:"))) {
            let _ = writeln!(text, "    participant {name}");
        }
    }
    if skipped > 0 {
        let _ = writeln!(text, "    {}", over_all(nodes, &format!("{skipped} steps before this")));
    }
    for step in steps {
        let _ = writeln!(text, "    {step}");
    }
    text
}

/// The lines of the diagram for one event: an arrow or a note for what happened, and a note for each change.
fn steps_of(nodes: u8, records: &[Record], record: &Record) -> Vec<String> {
    let mut steps = Vec::new();
    let happened = match &record.what {
        What::Delivery(message) => Some(arrow(message.from, "->>", message.to, &message.says)),
        What::Drop { message, why } => {
            Some(arrow(message.from, "-x", message.to, &format!("{} ({why})", message.says)))
        }
        What::Request(Request { client, to, says, is_lost, .. }) => {
            Some(arrow(ShownClient(*client).to_string(), if *is_lost { "-x" } else { "->>" }, to, says))
        }
        What::Answer { client, says, .. } => {
            let from = record.cause.and_then(|cause| records.get(cause as usize)?.node);
            from.map(|from| arrow(from, "-->>", ShownClient(*client).to_string(), says))
        }
        What::Fault { .. } | What::FaultEnds { .. } | What::Heals | What::Operation { .. } => {
            Some(over_all(nodes, &record.what.to_string()))
        }
        // A deadline is shown by its effects. The other events are not drawn.
        _ => None,
    };
    steps.extend(happened);
    let timer = matches!(record.what, What::Timer);
    if timer && record.changes.is_empty() {
        steps.extend(record.node.map(|node| note(node, "timer fires")));
    }
    for change in &record.changes {
        let words = change.to_string();
        steps.push(match change.node() {
            Some(node) => {
                // The note is beside the node, so it need not name the node.
                let short = words.strip_prefix(&format!("{node}: ")).or(words.strip_prefix(&format!("{node} ")));
                let short = short.unwrap_or(&words);
                note(node, &if timer { format!("timer fires, {short}") } else { short.to_owned() })
            }
            None => over_all(nodes, &words),
        });
    }
    steps
}

fn client(record: &Record) -> Option<u16> {
    match &record.what {
        What::Request(Request { client, .. }) | What::Answer { client, .. } => Some(*client),
        _ => None,
    }
}

fn arrow(from: impl std::fmt::Display, arrow: &str, to: impl std::fmt::Display, says: &str) -> String {
    format!("{from}{arrow}{to}: {}", plain(says))
}

fn note(node: NodeId, says: &str) -> String {
    format!("Note over {node}: {}", plain(says))
}

/// A note that spans the columns of all nodes.
fn over_all(nodes: u8, says: &str) -> String {
    let last = NodeId(nodes - 1);
    let over = if nodes == 1 { last.to_string() } else { format!("{},{last}", NodeId(0)) };
    format!("Note over {over}: {}", plain(says))
}

/// Replaces characters that would end a statement or begin a character code in Mermaid, and breaks up all other syntax
/// with a space.
fn plain(text: &str) -> String {
    let text = one_line(&text.replace(['\n', ';'], ",").replace('#', "no. "));
    let (mut plain, mut last) = (String::new(), ' ');
    for c in text.trim().chars() {
        let is_syntax = match (last, c) {
            // Comments and directives, formulas, line breaks, and Mermaid's own marks for character codes.
            ('%', '%') | ('$', '$') | ('\\', 'n') | ('ﬂ', '°') | ('¶', 'ß') => true,
            ('&', _) => c.is_ascii_alphabetic(),
            ('<', _) => c.is_ascii_alphabetic() || "/!?".contains(c),
            (_, ':') => ["wrap", "nowrap"].iter().any(|word| plain.trim_start_matches(':').eq_ignore_ascii_case(word)),
            _ => false,
        };
        if is_syntax {
            plain.push(' ');
        }
        plain.push(c);
        last = c;
    }
    // An arrow or a note must have a text.
    if plain.is_empty() { "(empty)".to_owned() } else { plain }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_mermaid_would_stumble_over_is_left_out() {
        assert_eq!(plain("a; b\n#1"), "a, b,no. 1");
        assert_eq!(plain("%%%{init: {}}%%\r\u{2028}x"), "% % %{init: {}}% %  x");
        assert_eq!(plain("wrap:<br/>$$x$$ </b> 1 <= 2"), "wrap :< br/>$ $x$ $ < /b> 1 <= 2");
        assert_eq!(plain(r"a\nb &lt"), r"a\ nb & lt");
        assert_eq!(plain(" \t"), "(empty)");
    }
}
