//! Removes the timestamp from a server's log line, since a report has a column for the time.

/// A time of day that begins later in a line is a part of its message.
const LONGEST_START: usize = 40;
/// The words that a date may have, beside single letters such as the `T` of RFC 3339.
const DATE_WORDS: &str = "Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec Mon Tue Wed Thu Fri Sat Sun";

/// What follows the timestamp, if `line` begins with one. A line with words or fields before its time stays whole.
pub(super) fn without_time(line: &str) -> &str {
    let is_time = |bytes: &[u8]| {
        bytes
            .iter()
            .zip(b"00:00:00")
            .all(|(byte, form)| if *form == b':' { byte == form } else { byte.is_ascii_digit() })
    };
    let place = line.as_bytes().windows(8).take(LONGEST_START).position(is_time);
    let Some(place) = place.filter(|place| is_date(&line[..*place])) else { return line };
    // The fraction of a second, and then the zone.
    let rest = after_number(&line[place + 8..], &['.', ',']);
    let rest = rest.strip_prefix('Z').unwrap_or_else(|| after_number(after_number(rest, &['+', '-']), &[':']));
    let rest = rest.strip_prefix(" UTC").unwrap_or(rest);
    let message = rest.strip_prefix([']', ':']).unwrap_or(rest).trim_start_matches([' ', '\t', '|']);
    if message.is_empty() || message.len() == rest.len() || rest.starts_with(':') && !rest.starts_with(": ") {
        return line;
    }
    message
}

fn is_date(text: &str) -> bool {
    let is_of_date = |word: &str| word.len() <= 1 || DATE_WORDS.split(' ').any(|known| known == word);
    !text.contains(['"', '=']) && text.split(|one: char| !one.is_alphabetic()).all(is_of_date)
}

/// `text` without one of the `signs` and the digits after it, if it begins with those.
fn after_number<'a>(text: &'a str, signs: &[char]) -> &'a str {
    let digits = text.strip_prefix(signs).filter(|rest| rest.starts_with(|one: char| one.is_ascii_digit()));
    digits.map_or(text, |digits| digits.trim_start_matches(|one: char| one.is_ascii_digit()))
}

#[cfg(test)]
mod tests {
    use super::without_time;

    #[test]
    fn a_line_loses_its_timestamp_and_no_word() {
        for (line, message) in [
            ("2027-01-15 08:01:03.125 UTC [5] LOG:  redo", "[5] LOG:  redo"),
            ("2:M 15 Jan 2027 08:00:00.410 * DB loaded", "* DB loaded"),
            ("2027-01-15T08:00:01Z|00007|WARN|not accepting writes", "00007|WARN|not accepting writes"),
            ("2027-01-15T08:00:01.5+01:00\tnot ready", "not ready"),
            ("[08:00:01,250]not ready", "not ready"),
            ("08:00:01: -1 is no index", "-1 is no index"),
        ] {
            assert_eq!(without_time(line), message);
        }
    }

    #[test]
    fn a_line_that_begins_with_no_timestamp_stays_whole() {
        let json = r#"{"level":"warn","ts":"08:00:00","msg":"no leader"}"#;
        for line in [json, "no lease since 08:00:00 today", "00:11:22:33:44:55 is down", "é 08:00:00", "no time", ""] {
            assert_eq!(without_time(line), line);
        }
    }
}
