//! Finds misspelled keys in a tape, and the known keys that were probably meant.
//!
//! The types of a plan refuse unknown keys. A subject's settings may ignore them, and their type is not known here. So a
//! key of the settings counts as unknown only if its value has no effect on what is read. That leaves aliases alone, and
//! fields that are not written.

use serde_json::{Map, Value, json};

use sim_engine::simulator::subject::SubjectInfo;

/// The largest number of keys of the settings that are examined. Each takes a reading of all settings.
const MAX_EXAMINED: usize = 64;

/// A key of a tape's settings that has no effect.
pub(super) struct UnknownKey {
    /// Its path, such as `plan.settings.limits.bytes`.
    pub(super) path: String,
    /// The known key that is nearest to it.
    pub(super) nearest: Option<String>,
    /// True if that key is similar, and the tape lacks it. Otherwise the settings may have lost a field since the tape
    /// was written.
    pub(super) is_misspelled: bool,
}

impl UnknownKey {
    pub(super) fn describe(&self) -> String {
        format!("{}: unknown key{}", self.path, self.nearest.as_deref().map_or_else(String::new, suggestion))
    }
}

fn suggestion(nearest: &str) -> String {
    format!("; the nearest known one is `{nearest}`")
}

/// Adds the nearest known name to serde's message about an unknown field or variant. Other messages stay as they are.
pub(super) fn with_nearest(message: String) -> String {
    if !message.starts_with("unknown field") && !message.starts_with("unknown variant") {
        return message;
    }
    let mut names = message.split('`').skip(1).step_by(2);
    match names.next().and_then(|unknown| nearest(unknown, &mut names)).map(suggestion) {
        Some(suggestion) => message + &suggestion,
        None => message,
    }
}

/// The keys of `settings` that the subject ignores. `error` is why they cannot be read, if they cannot.
pub(super) fn in_settings(subject: &SubjectInfo, settings: &str, error: Option<&serde_json::Error>) -> Vec<UnknownKey> {
    let Ok(given) = serde_json::from_str::<Value>(settings) else { return Vec::new() };
    let mut search = Search { subject, given: &given, examined: 0, found: Vec::new() };
    if let Some(error) = error {
        if let Some(missing) = missing_field(error) {
            visit(&given, &mut |place, object| search.find_misspelling_of(&missing, place, object));
        }
    } else if let Ok(read) = search.read(&given) {
        visit(&given, &mut |place, object| search.find_ignored(&read, place, object));
    }
    search.found
}

fn missing_field(error: &serde_json::Error) -> Option<String> {
    Some(error.to_string().strip_prefix("missing field `")?.split_once('`')?.0.to_owned())
}

/// Where a value is in the settings.
struct Place {
    /// As a JSON pointer.
    pointer: String,
    /// For people.
    path: String,
}

type Object = Map<String, Value>;

/// Calls `each` with every object in `settings`.
fn visit(settings: &Value, each: &mut dyn FnMut(&Place, &Object)) {
    let mut open = vec![(Place { pointer: String::new(), path: "plan.settings".to_owned() }, settings)];
    while let Some((place, value)) = open.pop() {
        let below = |token: &str, shown: &str| Place {
            pointer: format!("{}/{}", place.pointer, token.replace('~', "~0").replace('/', "~1")),
            path: place.path.clone() + shown,
        };
        if let Value::Object(object) = value {
            each(&place, object);
            for (key, value) in object {
                open.push((below(key, &format!(".{key}")), value));
            }
        }
        for (index, value) in value.as_array().into_iter().flatten().enumerate() {
            if value.is_object() || value.is_array() {
                open.push((below(&index.to_string(), &format!("[{index}]")), value));
            }
        }
    }
}

struct Search<'a> {
    subject: &'a SubjectInfo,
    given: &'a Value,
    examined: usize,
    found: Vec<UnknownKey>,
}

/// Settings that were read: as the subject writes them, and as it prints them.
type Read = (Value, String);

impl Search<'_> {
    fn read(&self, settings: &Value) -> serde_json::Result<Read> {
        let read = self.subject.read_settings(&settings.to_string())?;
        Ok((serde_json::from_str(&read.to_json()?)?, format!("{read:?}")))
    }

    /// Reads the settings with a change to the object at `place`. `None` if enough keys were examined.
    fn read_changed(&mut self, place: &Place, change: &dyn Fn(&mut Object)) -> Option<serde_json::Result<Read>> {
        self.examined += 1;
        let mut changed = (self.examined <= MAX_EXAMINED).then(|| self.given.clone())?;
        change(changed.pointer_mut(&place.pointer)?.as_object_mut()?);
        Some(self.read(&changed))
    }

    fn find_ignored(&mut self, read: &Read, place: &Place, object: &Object) {
        let written = read.0.pointer(&place.pointer).and_then(Value::as_object);
        for key in object.keys().filter(|key| written.is_none_or(|written| !written.contains_key(*key))) {
            // No field accepts this value and stays the same.
            let spoil = |object: &mut Object| drop(object.insert(key.clone(), json!([[{ "": -0.5 }]])));
            let is_ignored = matches!(self.read_changed(place, &spoil), Some(Ok(spoilt)) if spoilt == *read);
            let is_in_ignored = self.found.iter().any(|found| {
                place.path.strip_prefix(&found.path).is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
            });
            if !is_ignored || is_in_ignored {
                continue;
            }
            let known = || written.into_iter().flat_map(Map::keys).map(String::as_str);
            let lacking = nearest(key, &mut known().filter(|known| !object.contains_key(*known)));
            let meant = lacking.filter(|lacking| is_similar(key, lacking));
            let nearest = meant.or_else(|| nearest(key, &mut known())).map(str::to_owned);
            let path = format!("{}.{key}", place.path);
            self.found.push(UnknownKey { path, nearest, is_misspelled: meant.is_some() });
        }
    }

    /// Looks for a key in whose place `missing` would make sense.
    fn find_misspelling_of(&mut self, missing: &str, place: &Place, object: &Object) {
        for (key, value) in object.iter().filter(|(key, _)| !object.contains_key(missing) && is_similar(key, missing)) {
            let rename = |object: &mut Object| {
                object.remove(key);
                object.insert(missing.to_owned(), value.clone());
            };
            let is_better = match self.read_changed(place, &rename) {
                Some(Ok((written, _))) => written.pointer(&place.pointer).is_none_or(|it| it.get(key).is_none()),
                Some(Err(error)) => missing_field(&error).is_some_and(|other| other != missing && other != *key),
                None => false,
            };
            if is_better {
                let (path, nearest) = (format!("{}.{key}", place.path), Some(missing.to_owned()));
                self.found.push(UnknownKey { path, nearest, is_misspelled: true });
            }
        }
    }
}

pub(crate) fn nearest<'a>(unknown: &str, known: &mut dyn Iterator<Item = &'a str>) -> Option<&'a str> {
    known.min_by_key(|known| distance(unknown, known))
}

fn is_similar(unknown: &str, known: &str) -> bool {
    distance(unknown, known) <= (known.len() / 3).max(2).min(known.len() / 2)
}

/// The Levenshtein distance, whatever the case of the letters. To bound the time, texts count as wholly different if they
/// differ over more than 100 bytes.
pub(crate) fn distance(one: &str, other: &str) -> usize {
    let is_same = |(one, other): &(&u8, &u8)| one.eq_ignore_ascii_case(other);
    let start = one.as_bytes().iter().zip(other.as_bytes()).take_while(is_same).count();
    let (one, other) = (&one.as_bytes()[start..], &other.as_bytes()[start..]);
    let end = one.iter().rev().zip(other.iter().rev()).take_while(is_same).count();
    let (one, other) = (&one[..one.len() - end], &other[..other.len() - end]);
    let longest = one.len().max(other.len());
    if longest > 100 {
        return longest;
    }
    strsim::generic_levenshtein(&one.to_ascii_lowercase(), &other.to_ascii_lowercase())
}

#[cfg(test)]
mod tests {
    use super::distance;

    #[test]
    fn the_distance_covers_all_of_a_long_text() {
        let long = "the same words ".repeat(20);
        assert_eq!(distance(&format!("{long}abcde"), &format!("{long}vwxyz")), 5);
        assert_eq!(distance(&format!("{long}typo{long}"), &format!("{long}Tipo{long}")), 1);
        assert!(distance(&format!("a{long}abcde"), &format!("b{long}vwxyz")) >= 6);
    }
}
