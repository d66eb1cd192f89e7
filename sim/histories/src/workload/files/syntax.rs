//! Splits the text of a history into its entries: JSON or EDN, one after the other or in a list.

use super::datum::Datum;
use super::edn;

/// Where an entry is.
#[derive(Clone, Copy, Default)]
pub(super) struct Place {
    pub(super) line: u32,
    /// Its number, from 1.
    pub(super) entry: u64,
    /// True if the entry before it begins on the same line.
    pub(super) shares_line: bool,
}

impl std::fmt::Display for Place {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "line {}", self.line)?;
        if self.shares_line { write!(f, ", entry {}", self.entry) } else { Ok(()) }
    }
}

pub(super) struct Entries<'a> {
    rest: &'a str,
    /// The line at which `rest` begins.
    line: u32,
    last: Place,
    /// The bracket that ends the list of entries, while one is open.
    closer: Option<char>,
    is_json: bool,
}

impl<'a> Entries<'a> {
    pub(super) fn new(text: &'a str) -> Self {
        Self { rest: text, line: 1, last: Place::default(), closer: None, is_json: false }
    }

    /// The next entry. An error begins with its line.
    pub(super) fn next(&mut self) -> Result<Option<(Datum<'a>, Place)>, String> {
        self.skip_blanks()?;
        if self.last.entry == 0 {
            self.begin()?;
        }
        let line = self.line;
        match self.closer {
            Some(closer) if self.rest.starts_with(closer) => {
                (self.rest, self.closer) = (&self.rest[1..], None);
                self.skip_blanks()?;
                if !self.rest.is_empty() {
                    return Err(format!("line {line}: the history ends here, but the file goes on"));
                }
                return Ok(None);
            }
            Some(closer) if self.rest.is_empty() => return Err(format!("line {line}: the file ends without {closer}")),
            None if self.rest.is_empty() => return Ok(None),
            _ => {}
        }
        let place = Place { line, entry: self.last.entry + 1, shares_line: line == self.last.line };
        if !self.rest.starts_with(['{', '#', '^']) {
            let found = self.rest.split_whitespace().next().unwrap_or_default();
            return Err(format!(
                "{place}: expected an entry such as {{\"type\": \"invoke\", ...}}, but found {found:.40}"
            ));
        }
        let read = if self.is_json { read_json(self.rest) } else { edn::read(self.rest) };
        let (entry, after) = read.map_err(|(within, problem)| match within {
            1 => format!("{place}: {problem}"),
            _ => format!("line {}: {problem}", line as usize + within - 1),
        })?;
        self.advance_to(after);
        self.last = place;
        Ok(Some((entry, place)))
    }

    fn begin(&mut self) -> Result<(), String> {
        if let Some((_, closer)) = [('[', ']'), ('(', ')')].into_iter().find(|pair| self.rest.starts_with(pair.0)) {
            (self.rest, self.closer) = (&self.rest[1..], Some(closer));
            self.skip_blanks()?;
        }
        // The keys of EDN may be strings too.
        let is_edn = || edn::read(self.rest).is_ok_and(|(entry, _)| entry.find("type").is_some());
        self.is_json = self.rest.strip_prefix('{').is_some_and(|entry| entry.trim_start().starts_with('"'))
            && (read_json(self.rest).is_ok() || !is_edn());
        Ok(())
    }

    fn skip_blanks(&mut self) -> Result<(), String> {
        let at = |(within, problem)| format!("line {}: {problem}", self.line as usize + within - 1);
        self.advance_to(edn::skip_blanks(self.rest).map_err(at)?);
        Ok(())
    }

    fn advance_to(&mut self, rest: &'a str) {
        self.line += self.rest[..self.rest.len() - rest.len()].matches('\n').count() as u32;
        self.rest = rest;
    }
}

/// Like [`edn::read`].
fn read_json(text: &str) -> Result<(Datum<'_>, &str), edn::Error> {
    let mut values = serde_json::Deserializer::from_str(text).into_iter();
    match values.next() {
        Some(Ok(entry)) => Ok((entry, &text[values.byte_offset()..])),
        Some(Err(error)) if !error.is_eof() => {
            let problem = error.to_string().replace("recursion limit exceeded", "values are nested more than 127 deep");
            Err((error.line().max(1), problem.split(" at line ").next().unwrap_or_default().to_owned()))
        }
        _ => Err((1, "the file ends in the middle of this entry".to_owned())),
    }
}

/// A value from the command line: JSON, EDN, or else plain text.
pub(super) fn read_value(text: &str) -> Datum<'_> {
    let whole = [read_json(text), edn::read(text)].into_iter().flatten().find(|(_, rest)| rest.trim().is_empty());
    whole.map_or(Datum::Text(text.into()), |(value, _)| value)
}
