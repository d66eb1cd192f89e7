//! The table of `kvstore admin status`.

use serde_json::Value;

use super::survey::{Answer, members};

const TITLES: [&str; 9] = ["ID", "ADDRESS", "ROLE", "MEMBER", "TERM", "LEADER", "COMMITTED", "APPLIED", "KEYS"];

/// A line for each server, then the cluster's identity, why servers have not answered, and what they wait for.
pub(super) fn table(answers: &[Answer]) -> String {
    let members = members(answers);
    let (mut rows, mut notes, mut waits) = (Vec::new(), Vec::new(), Vec::new());
    for answer in answers {
        let status = answer.status().unwrap_or_default();
        let at_address = || members.iter().find(|(_, (address, _))| *address == answer.address).map(|(id, _)| *id);
        let id = status["id"].as_u64().or_else(at_address);
        let member = id.and_then(|id| members.get(&id)).map_or(&Value::Null, |(_, member)| &member["role"]);
        let role = if status.is_null() { "unreachable".to_owned() } else { cell(&status["role"]) };
        let mut row = vec![cell(&id.into()), answer.address.clone(), role, cell(member)];
        row.extend(["term", "leader", "committed", "applied", "keys"].map(|field| cell(&status[field])));
        rows.push((id.unwrap_or(u64::MAX), row));
        waits.extend(status["waits_for"].as_str().map(|text| (id, format!("server {}: {text}\n", cell(&id.into())))));
        let note = match status["cluster"].as_str() {
            Some(cluster) => format!("cluster {cluster}\n"),
            None if status.is_null() => format!("{}: {}\n", answer.address, answer.text()),
            None => continue,
        };
        if !notes.contains(&note) {
            notes.push(note);
        }
    }
    rows.sort();
    waits.sort();
    notes.extend(waits.into_iter().map(|(_, line)| line));
    align(&TITLES, rows.into_iter().map(|(_, row)| row)) + &notes.concat()
}

fn cell(value: &Value) -> String {
    match value {
        Value::Null => "-".to_owned(),
        Value::String(text) => text.clone(),
        number => number.to_string(),
    }
}

/// Lines with their cells in columns.
pub(super) fn align(titles: &[&str], rows: impl Iterator<Item = Vec<String>>) -> String {
    let rows: Vec<Vec<String>> =
        std::iter::once(titles.iter().map(ToString::to_string).collect()).chain(rows).collect();
    let width = |column: usize| rows.iter().map(|row| row[column].len()).max().unwrap_or(0) + 2;
    let line = |row: &Vec<String>| {
        let cells: String = row.iter().enumerate().map(|(column, cell)| format!("{cell:0$}", width(column))).collect();
        format!("{}\n", cells.trim_end())
    };
    rows.iter().map(line).collect()
}
