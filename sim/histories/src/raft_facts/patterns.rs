//! Regular expressions whose named groups are the fields of a fact.

use std::sync::Arc;

use regex_lite::{Captures, Regex};

use super::fact::{CONTEXTS, FORMS, Fact, Form, Kind};
use super::field::Field;
use super::reader::{Compiled, Found, Own, Patterns};

/// Separates the parts of a pattern, which may match in any order.
const AND: &str = " && ";

impl Patterns {
    /// Adds a user's pattern for the facts of this `kind`.
    pub fn add(&mut self, kind: &str, pattern: &str) -> Result<(), String> {
        let form = Form::named(kind, &[FORMS, CONTEXTS])?;
        let bit = 1 << self.own.len().min(63);
        self.own.push(Own { form, text: pattern.to_owned(), bit });
        self.push(form, pattern, Some(bit))
    }

    /// `own` is the [bit](Own::bit) of a user's pattern, and `None` for that of a library.
    pub(super) fn push(&mut self, form: &'static Form, text: &str, own: Option<u64>) -> Result<(), String> {
        let pattern = Pattern::new(form, text, own);
        let pattern = pattern.map_err(|problem| format!("the pattern `{text:.200}`: {problem}"))?;
        let literals = pattern.parts.iter().map(|part| &part.literal);
        let literal = literals.max_by_key(|literal| literal.len()).cloned().unwrap_or_default();
        self.all.push(Compiled {
            form,
            text: text.into(),
            literal,
            search: Arc::new(move |line, is_cut| pattern.search(line, is_cut)),
        });
        Ok(())
    }
}

struct Pattern {
    kind: Kind,
    own: Option<u64>,
    /// Each match of the first is a fact.
    parts: Vec<Part>,
}

struct Part {
    regex: Regex,
    /// Each field, with the number of its group.
    fields: Vec<(Field, usize)>,
    /// Every match has this text. `regex-lite` has no such shortcut, and most lines have no fact.
    literal: String,
    /// True if every match begins with it.
    is_start: bool,
}

impl Pattern {
    fn new(form: &Form, text: &str, own: Option<u64>) -> Result<Self, String> {
        let parts = text.split(AND).map(|part| Part::new(form, part)).collect::<Result<Vec<_>, _>>();
        // A group may have these characters as text.
        let parts = parts.or_else(|problem| Part::new(form, text).map(|whole| vec![whole]).map_err(|_| problem))?;
        let may_inherit_term = matches!(form.kind, Kind::Role(_) | Kind::Voted | Kind::Handover);
        let is_found = |needed: Field| parts.iter().flat_map(|part| &part.fields).any(|(field, _)| *field == needed);
        if let Some(field) = form.needed.iter().find(|it| !(**it == Field::Term && may_inherit_term || is_found(**it)))
        {
            return Err(format!("`{}` needs a group (?<{}>...)", form.name, field.name()));
        }
        if parts.iter().all(|part| part.regex.is_match("")) {
            return Err("it matches even an empty line".to_owned());
        }
        Ok(Self { kind: form.kind, own, parts })
    }

    fn search(&self, line: &str, is_cut: bool) -> Vec<Found> {
        if !self.parts.iter().all(|part| line.contains(&part.literal)) {
            return Vec::new();
        }
        let mut others = Vec::new();
        for part in &self.parts[1..] {
            let Some(first) = part.matches(line).next() else { return Vec::new() };
            others.push((part, first));
        }
        let mut matches = self.parts[0].matches(line).peekable();
        let (mut all, mut problem) = (Vec::new(), None);
        while let Some(captures) = matches.next() {
            if all.is_empty() && !others.is_empty() {
                problem = self.why_parts_may_not_belong_together(line, matches.peek().is_some());
            }
            let first = (&self.parts[0], &captures);
            let parts: Vec<_> = [first].into_iter().chain(others.iter().map(|(part, found)| (*part, found))).collect();
            let start = captures.get(0).map_or(0, |whole| whole.start());
            let fact = problem.map_or_else(|| self.read(&parts, line, is_cut), |why| Ok(Fact::cut(why)));
            all.push((start, fact.map(|fact| fact.remains_of(self.kind))));
        }
        all
    }

    /// `parts` has one match of each part.
    fn read(&self, parts: &[(&Part, &Captures<'_>)], line: &str, is_cut: bool) -> Result<Fact, String> {
        if parts.iter().any(|(part, captures)| part.may_be_cut(captures, line, is_cut)) {
            return Ok(Fact::cut("its last field may be cut, since the line does not go on or end as usual"));
        }
        let (is_of_library, own_patterns) = (self.own.is_none(), self.own.unwrap_or(0));
        let mut fact = Fact { is_matched: true, is_of_library, own_patterns, ..Fact::new(self.kind) };
        let read = parts.iter().try_for_each(|(part, captures)| part.read(captures, line, &mut fact));
        fact.has_library_id = self.own.is_none() && (fact.server.is_some() || fact.cluster.is_some());
        match read {
            Err(_) if self.own.is_none() => Ok(Fact::cut("its library prints no such line, so it may be cut")),
            read => read.map(|()| fact),
        }
    }

    fn why_parts_may_not_belong_together(&self, line: &str, has_several: bool) -> Option<&'static str> {
        if line.matches('{').count() > line.matches('}').count() {
            return Some("its line is cut, so a part of the pattern may match another line");
        }
        let is_ambiguous = |part: &Part| {
            let mut texts = part.matches(line).filter_map(|captures| Some(captures.get(0)?.as_str()));
            texts.next().is_some_and(|first| !part.fields.is_empty() && texts.any(|other| other != first))
        };
        (has_several && self.parts[1..].iter().any(is_ambiguous)).then_some(
            "its line has several facts, and the parts of the pattern do not say which fields belong to each",
        )
    }
}

impl Part {
    fn new(form: &Form, text: &str) -> Result<Self, String> {
        let (regex, mut fields) = (Regex::new(text).map_err(|error| error.to_string())?, Vec::new());
        for (number, name) in regex.capture_names().enumerate() {
            fields.extend(name.map(|name| form.field(name)).transpose()?.map(|field| (field, number)));
        }
        let (start, literal) = longest_literal(text);
        Ok(Self { regex, fields, literal: literal.to_owned(), is_start: start == 0 })
    }

    fn matches<'a>(&self, line: &'a str) -> impl Iterator<Item = Captures<'a>> {
        let mut from = Some(0);
        std::iter::from_fn(move || {
            let literal = from? + line[from?..].find(&self.literal)?;
            let captures = self.regex.captures_at(line, if self.is_start { literal } else { from? })?;
            from = captures.get(0).filter(|whole| !whole.is_empty()).map(|whole| whole.end());
            Some(captures)
        })
    }

    /// A value at the end of the match may be cut, and another line may go on after it.
    fn may_be_cut(&self, captures: &Captures<'_>, line: &str, is_cut: bool) -> bool {
        let end = captures.get(0).map_or(0, |whole| whole.end());
        let ends_well = match line.as_bytes()[end..] {
            [] => !is_cut && !ends_in_quotes_or_brackets(line),
            [b':' | b'.' | b',', b'0'..=b'9', ..] => false,
            [next, ..] => next.is_ascii_whitespace() || b"\"'\\,;:.!)]}".contains(&next),
        };
        !ends_well && self.fields.iter().any(|(_, number)| captures.get(*number).is_some_and(|it| it.end() == end))
    }

    fn read(&self, captures: &Captures<'_>, line: &str, fact: &mut Fact) -> Result<(), String> {
        self.fields.iter().try_for_each(|&(field, number)| match captures.get(number) {
            Some(value) => {
                fact.ends_with_term |= field == Field::Term && value.end() == line.len();
                fact.set(field, value.as_str())
            }
            None => Ok(()),
        })
    }
}

fn ends_in_quotes_or_brackets(line: &str) -> bool {
    line.matches('"').count() % 2 == 1 || line.matches(['[', '{']).count() > line.matches([']', '}']).count()
}

/// A text that every match of `pattern` has, and where it stands in the pattern. It may be empty.
fn longest_literal(pattern: &str) -> (usize, &str) {
    let (bytes, mut best, mut depth, mut place) = (pattern.as_bytes(), (0, ""), 0, 0);
    let is_plain = |byte: &&u8| byte.is_ascii_alphanumeric() || b" _-:=,\"/@".contains(byte);
    let after = |from: usize, end: u8| {
        bytes[from..].iter().position(|byte| *byte == end).map_or(bytes.len(), |it| from + it + 1)
    };
    while place < bytes.len() {
        let length = bytes[place..].iter().take_while(is_plain).count();
        let is_repeated = matches!(bytes.get(place + length), Some(b'?' | b'*' | b'{' | b'+'));
        let certain = length.saturating_sub(is_repeated.into());
        if depth == 0 && certain > best.1.len() {
            best = (place, &pattern[place..place + certain]);
        }
        place += length;
        place = match bytes[place..] {
            [b'|', ..] if depth == 0 => break,
            // Flags, codes of characters and unusual classes change what the text after them means.
            [b'(', b'?', next, ..] if !b":<P".contains(&next) => break,
            [b'\\', b'x' | b'u' | b'U', ..] | [b'[', b']' | b'[', ..] | [b'[', b'^', b']' | b'[', ..] => break,
            [b'\\', _, ..] => place + 2,
            [b'{', ..] => after(place, b'}'),
            [b'[', ..] => {
                let mut end = place + 1;
                while !matches!(bytes.get(end), None | Some(b']' | b'[')) {
                    end += if bytes[end] == b'\\' { 2 } else { 1 };
                }
                if bytes.get(end) == Some(&b'[') {
                    break;
                }
                end + 1
            }
            [next, ..] => {
                depth += i32::from(next == b'(') - i32::from(next == b')');
                place + 1
            }
            [] => place,
        };
    }
    // An alternative may follow where the search has given up.
    if pattern.get(place..).is_some_and(|rest| rest.contains('|')) { (0, "") } else { best }
}
