//! From the text of a cluster file to its description.

use serde::Deserialize;
use toml::Spanned;
use toml::de::{DeTable, DeValue, Deserializer, Error};

use super::{Description, misplaced};

/// The keys whose values name variants of an enum. These may be written in any letter case.
const CHOICES: [&str; 9] = [
    "file_system",
    "first_starts",
    "workload.protocol",
    "workload.operations",
    "workload.served_by",
    "faults.runs",
    "faults.classes",
    "faults.without",
    "faults.planned.class",
];

/// The fields of [`Description`] that a tape has, and a file has not.
pub(super) const DERIVED: [&str; 10] =
    ["chosen", "timer_slack", "read_time", "begins_after", "dir", "origin", "programs", "path", "model", "start"];

const MAX_WORKLOADS: usize = 32;
/// The parser limits dotted keys and inline tables, but not their product.
const MAX_DEPTH: usize = 127;

/// Returns a description for each workload. An error is one line. It begins with the number of the line or with the
/// key, if there is one.
pub(super) fn parse(text: &str) -> Result<Vec<Description>, String> {
    let text = text.trim_start_matches('\u{feff}').replace("\r\n", "\n");
    let line_at = |offset: usize| text.bytes().take(offset).filter(|byte| *byte == b'\n').count() + 1;
    let line_of = |error: &Error| error.span().filter(|span| span.end > 0).map(|span| line_at(span.start));
    let describe = |error: &Error| {
        let line = line_of(error).map_or(String::new(), |line| format!("line {line}: "));
        let message = error.message().replace('\n', "; ");
        let not_offered = DERIVED.iter().chain(&["excuse_aborts"]);
        not_offered.fold(line + &message, |text, key| text.replace(&format!(", `{key}`"), ""))
    };
    let mut table = DeTable::parse(&text).map_err(|error| describe(&error))?;
    if let Some(offset) = empty_if_too_deep(table.get_mut()) {
        return Err(format!("line {}: values are nested more than {MAX_DEPTH} deep", line_at(offset)));
    }
    let misplaced = misplaced::find(table.get_ref(), &text);
    for (key, value) in table.get_mut().iter_mut() {
        if DERIVED.contains(&key.get_ref().as_ref()) {
            return Err(format!("{key}: a cluster file has no such key"));
        }
        lowercase_choices(key.get_ref(), value.get_mut());
        // TOML has a type for dates.
        if let DeValue::Datetime(date) = value.get_ref()
            && key.get_ref() == "date"
        {
            *value.get_mut() = DeValue::String(date.to_string().into());
        }
    }
    let advice = misplaced.first().map(|key| format!("line {}: {}", line_at(key.offset), key.advice));
    let mut tables = vec![table.clone()];
    if let Some(workloads) = table.get_ref().get("workload").and_then(|value| value.get_ref().as_array()) {
        if !(1..=MAX_WORKLOADS).contains(&workloads.len()) {
            return Err(format!("workload: there are {}, and a file has 1 to {MAX_WORKLOADS}", workloads.len()));
        }
        tables.resize(workloads.len(), table.clone());
        for (table, workload) in tables.iter_mut().zip(workloads) {
            table.get_mut().get_mut("workload").into_iter().for_each(|value| value.clone_from(workload));
        }
    }
    match tables.into_iter().map(|table| Description::deserialize(Deserializer::from(table))).collect() {
        Ok(descriptions) => advice.map_or(Ok(descriptions), Err),
        Err(error) => Err(describe(&error) + &advice.map_or(String::new(), |advice| format!(". In {advice}"))),
    }
}

/// Returns the offset of a value that is nested too deeply. It then takes `table` apart, since even dropping it could
/// overflow the stack.
fn empty_if_too_deep(table: &mut DeTable<'_>) -> Option<usize> {
    fn find(value: &Spanned<DeValue<'_>>, depth: usize) -> Option<usize> {
        match value.get_ref() {
            _ if depth > MAX_DEPTH => Some(value.span().start),
            DeValue::Array(values) => values.iter().find_map(|value| find(value, depth + 1)),
            DeValue::Table(table) => table.values().find_map(|value| find(value, depth + 1)),
            _ => None,
        }
    }
    let offset = table.values().find_map(|value| find(value, 1))?;
    let mut open = vec![DeValue::Table(std::mem::take(table))];
    while let Some(value) = open.pop() {
        match value {
            DeValue::Array(values) => open.extend(values.into_iter().map(Spanned::into_inner)),
            DeValue::Table(table) => open.extend(table.into_iter().map(|(_, value)| value.into_inner())),
            _ => {}
        }
    }
    Some(offset)
}

/// `path` is the dotted key of `value`.
fn lowercase_choices(path: &str, value: &mut DeValue<'_>) {
    match value {
        DeValue::String(name) if CHOICES.contains(&path) => *name = name.to_lowercase().into(),
        DeValue::Array(values) => values.iter_mut().for_each(|value| lowercase_choices(path, value.get_mut())),
        DeValue::Table(table) => {
            table.iter_mut().for_each(|(key, value)| lowercase_choices(&format!("{path}.{key}"), value.get_mut()));
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::parse;

    const TOP: &str = "nodes = 1\ncommand = 'a'\ntimeout = '1s'\n";
    const WORKLOAD: &str = "[workload]\nprotocol = 'redis'\nport = 1\n";

    fn problem(tables: &str) -> Option<String> {
        parse(&format!("{TOP}{tables}\n{WORKLOAD}")).err()
    }

    #[test]
    fn dotted_keys_within_inline_tables_are_not_nested_without_limit() {
        let open = format!("{{{}a = ", "a.".repeat(70)).repeat(70);
        let problem = problem(&format!("env = {open}1{}", "}".repeat(70)));
        assert_eq!(problem.as_deref(), Some("line 4: values are nested more than 127 deep"));
    }

    #[test]
    fn a_known_key_below_a_table_that_takes_any_is_refused() {
        for (tables, start, place) in [
            (
                "[env]\nTZ = 'UTC'\nfile_system = 'posix'",
                "line 6: file_system is in the table env",
                "above the first table",
            ),
            ("[files]\n  duration = '2s'", "line 5: duration is in the table files", "below [faults]"),
            (
                "[[role]]\nname = 'a'\ncommand = 'b'\n[role.env]\nstop_signal = 'INT'",
                "line 8: stop_signal is in the table role.env",
                "below [[role]]",
            ),
        ] {
            let text = format!("{start}, but has its meaning only {place}. If it belongs here, put its name in quotes");
            assert_eq!(problem(tables), Some(text));
        }
    }

    #[test]
    fn keys_that_are_meant_to_be_there_are_accepted() {
        let tables = "files.setup = ''\nenv = { port = '1' }\n[[check]]\ncommand = 'a'\nnodes = [1]\n\
            [[faults.planned]]\nclass = 'crash'\nat = '1s'\nfor = '1s'\nnodes = [1]\nrole = 'a'";
        assert_eq!(problem(tables), None);
        assert_eq!(problem("[raft.patterns]\nleader = 'leads'"), None);
        assert_eq!(problem("[env]\n\"timeout\" = '5'\n'port' = '1'\nPORT = '1'\nmodel = 'a'"), None);
    }

    #[test]
    fn an_error_says_where_a_misplaced_key_belongs() {
        for (tables, advice) in [
            ("[env]\nmay_exit = true", "may_exit is in the table env, but has its meaning only above the first table"),
            ("cpus = 4", "cpus is in the table workload, but has its meaning only above the first table"),
            ("[faults]\nclients = 4", "clients is in the table faults, but has its meaning only below [workload]"),
        ] {
            let error = parse(&format!("{TOP}{WORKLOAD}{tables}")).expect_err("the file is invalid");
            assert!(error.contains(advice), "{error}");
        }
    }
}
