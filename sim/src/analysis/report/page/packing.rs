//! Makes the events of a page small: texts and field names that repeat are stored once. `page/src/unpack.js` reverses it.

use std::collections::BTreeMap;

use serde::Serialize;
use serde_json::Value;

/// Events as rows of numbers.
#[derive(Serialize, Default)]
pub(super) struct Packed {
    /// A row has the list of the event's field names, and then the value of each field. A number from 0 on stands for
    /// itself. -1 stands for the first of `values`, -2 for the second, and so on.
    events: Vec<Vec<i128>>,
    values: Vec<Value>,
    /// The place of each of `values`, counted from 1, by its JSON.
    #[serde(skip)]
    numbers: BTreeMap<String, u64>,
}

impl Packed {
    /// Packs events, which must be structs.
    pub(super) fn of(events: impl Iterator<Item = impl Serialize>) -> Self {
        let mut packed = Self::default();
        for event in events {
            let Ok(Value::Object(fields)) = serde_json::to_value(event) else { unreachable!("an event is a struct") };
            let mut row = vec![packed.number_of(fields.keys().cloned().collect())];
            row.extend(fields.into_iter().map(|(_, value)| packed.number_of(value)));
            packed.events.push(row);
        }
        packed
    }

    fn number_of(&mut self, value: Value) -> i128 {
        if let Some(number) = value.as_u64() {
            return number.into();
        }
        let place = self.numbers.entry(value.to_string()).or_insert_with(|| {
            self.values.push(value);
            self.values.len() as u64
        });
        -i128::from(*place)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_value_that_repeats_is_stored_once() {
        let events = [json!({ "at": 0, "kind": "timer" }), json!({ "at": 7, "kind": "timer" })];
        assert_eq!(
            json!(Packed::of(events.iter())),
            json!({ "events": [[-1, 0, -2], [-1, 7, -2]], "values": [["at", "kind"], "timer"] })
        );
    }
}
