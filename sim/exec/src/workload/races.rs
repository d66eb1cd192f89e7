//! Lets compare-and-sets race: with each other from one value, and with puts and deletes.
//!
//! The clients of a run share what replies have shown of each key, and a compare-and-set expects that. Among many open
//! writes, hardly any would still find its value. So only a few race for a key at a time, and the run alternates
//! between phases with all kinds of writes and phases with only compare-and-sets.

use std::collections::BTreeMap;

use sim::Choice;
use sim::subject::servers::with_shared;

use super::{Answer, Command};
use crate::cluster::{Operation, Workload};

/// A compare-and-set is sent only if its key then has at most so many open writes.
const MAX_RIVALS: usize = 3;
/// A phase lasts for about so many requests of each client.
const PHASE: u64 = 8;
/// The share of compare-and-sets that take the key of another client's open write.
const JOINS_PPM: u32 = 500_000;
/// The share that expect a value which was replaced. They must find another one.
const OUTDATED_PPM: u32 = 60_000;
/// The same for a key without a value. The others become puts.
const OF_MISSING_KEYS_PPM: u32 = 250_000;

#[derive(Default)]
struct Races {
    keys: BTreeMap<u16, Shown>,
    /// The write that each client waits for.
    open: BTreeMap<u16, Command>,
    /// The number of requests that have ended.
    ended: u64,
}

/// What replies have shown of a key.
#[derive(Clone, Copy, Default)]
struct Shown {
    /// The value that was last read or acknowledged.
    value: Option<u64>,
    /// The last one before it.
    replaced: Option<u64>,
}

/// Called with each command that is drawn for `client`. Returns the command to send.
pub(super) fn aim(command: Command, client: u16, workload: &Workload, choice: &mut Choice) -> Command {
    with_shared(|races: &mut Races| {
        races.open.remove(&client);
        if command.operation == Operation::Get || command.key >= workload.hot_keys.unwrap_or(workload.keys) {
            return command;
        }
        let command = races.aim_write(command, client, workload.clients(), choice);
        if command.operation != Operation::Get {
            races.open.insert(client, command);
        }
        command
    })
}

/// Called when the request of a client has ended. It has no `answer` if it has failed.
pub(crate) fn note_end(command: Command, answer: Option<&Answer>) {
    with_shared(|races: &mut Races| races.note_end(command, answer));
}

impl Races {
    fn aim_write(&self, mut command: Command, client: u16, clients: u16, choice: &mut Choice) -> Command {
        // The further clients are those of the recovery phase, which must be able to draw a put at any time.
        let only_swaps = client < clients && self.ended / (PHASE * u64::from(clients)) % 2 == 1;
        if command.operation != Operation::Cas && !only_swaps {
            return command;
        }
        let has_room = |key: u16| self.open.values().filter(|open| open.key == key).count() < MAX_RIVALS;
        let contested: Vec<u16> = self.open.values().map(|open| open.key).filter(|key| has_room(*key)).collect();
        if !contested.is_empty() && choice.chance_ppm(JOINS_PPM) {
            command.key = *choice.pick(&contested);
        }
        let Shown { value, replaced } = self.keys.get(&command.key).copied().unwrap_or_default();
        let is_outdated = choice.chance_ppm(if value.is_some() { OUTDATED_PPM } else { OF_MISSING_KEYS_PPM });
        let expected = if is_outdated { Some(replaced.unwrap_or(command.expected)) } else { value };
        match expected {
            Some(expected) if has_room(command.key) => Command { operation: Operation::Cas, expected, ..command },
            _ if only_swaps && !has_room(command.key) => Command { operation: Operation::Get, ..command },
            _ => Command { operation: Operation::Put, ..command },
        }
    }

    fn note_end(&mut self, command: Command, answer: Option<&Answer>) {
        self.ended += 1;
        self.open.retain(|_, open| open.value != command.value);
        let value = match answer {
            Some(Answer::Found(text)) => text.as_ref().and_then(|text| text.parse().ok()),
            Some(Answer::Written) => (command.operation != Operation::Delete).then_some(command.value),
            _ => return,
        };
        let shown = self.keys.entry(command.key).or_default();
        if shown.value != value {
            *shown = Shown { value, replaced: shown.value.or(shown.replaced) };
        }
    }
}
