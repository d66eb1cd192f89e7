//! Regular expressions whose named groups are the fields of a fact.

use std::sync::Arc;

use regex_lite::Regex;

use super::fact::{CONTEXTS, FORMS, Fact, Form, Kind};
use super::reader::{Found, Patterns};

impl Patterns {
    /// Adds a user's pattern for the facts of this `kind`.
    pub(crate) fn add(&mut self, kind: &str, pattern: &str) -> Result<(), String> {
        let form = Form::named(kind, &[FORMS, CONTEXTS])?;
        self.own_kinds.push(form.name);
        self.push(form, pattern)
    }

    pub(super) fn push(&mut self, form: &'static Form, text: &str) -> Result<(), String> {
        let pattern = Pattern::new(form, text).map_err(|problem| format!("the pattern `{text:.200}`: {problem}"))?;
        self.all.push((form, Arc::new(move |line, is_cut| pattern.search(line, is_cut))));
        Ok(())
    }
}

struct Pattern {
    kind: Kind,
    regex: Regex,
    /// Each field, with the number of its group.
    fields: Vec<(&'static str, usize)>,
    /// Every match begins with this. `regex-lite` has no such shortcut, and most lines have no fact.
    start: String,
}

impl Pattern {
    fn new(form: &Form, text: &str) -> Result<Self, String> {
        let (regex, mut fields) = (Regex::new(text).map_err(|error| error.to_string())?, Vec::new());
        for (number, name) in regex.capture_names().enumerate() {
            fields.extend(name.map(|name| form.field(name)).transpose()?.map(|field| (field, number)));
        }
        let may_inherit_term = matches!(form.kind, Kind::Role(_) | Kind::Voted | Kind::Handover);
        let has = |needed: &str| needed == "term" && may_inherit_term || fields.iter().any(|it| it.0 == needed);
        if let Some(field) = form.needed.iter().find(|needed| !has(needed)) {
            return Err(format!("`{}` needs a group (?<{field}>...)", form.name));
        }
        if regex.is_match("") {
            return Err("it matches even an empty line".to_owned());
        }
        Ok(Self { kind: form.kind, regex, fields, start: literal_start(text).to_owned() })
    }

    fn search(&self, line: &str, is_cut: bool) -> Option<Found> {
        let captures = self.regex.captures_at(line, line.find(&self.start)?)?;
        let (whole, mut fact) = (captures.get(0)?, Fact::new(self.kind));
        // A value at the end of the match may be cut, and another line may go on after it.
        let ends_well = match line.as_bytes()[whole.end()..] {
            [] => !is_cut && !ends_in_quotes_or_brackets(line),
            [b':' | b'.' | b',', b'0'..=b'9', ..] => false,
            [next, ..] => next.is_ascii_whitespace() || b"\"'\\,;:.!)]}".contains(&next),
        };
        let read = self.fields.iter().try_for_each(|&(field, number)| match captures.get(number) {
            Some(value) if value.end() == whole.end() && !ends_well => {
                Err(format!("its `{field}` may be cut, since the line does not go on or end as usual"))
            }
            Some(value) => {
                fact.ends_with_term |= field == "term" && value.end() == line.len();
                fact.set(field, value.as_str())
            }
            None => Ok(()),
        });
        Some((whole.start(), read.map(|()| fact)))
    }
}

fn ends_in_quotes_or_brackets(line: &str) -> bool {
    line.matches('"').count() % 2 == 1 || line.matches(['[', '{']).count() > line.matches([']', '}']).count()
}

/// A text with which every match of `pattern` begins. It may be empty.
fn literal_start(pattern: &str) -> &str {
    let end = pattern.find(|c: char| !c.is_ascii_alphanumeric() && !" _-:=,\"".contains(c)).unwrap_or(pattern.len());
    match pattern.as_bytes().get(end) {
        _ if pattern.contains('|') => "",
        Some(b'?' | b'*' | b'{' | b'+') => &pattern[..end.saturating_sub(1)],
        _ => &pattern[..end],
    }
}
