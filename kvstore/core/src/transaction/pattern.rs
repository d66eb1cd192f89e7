//! The patterns of `KEYS` and `SCAN`.

/// Whether `text` matches `pattern`. `*` stands for any text, `?` for any byte, `[abc]` or `[a-c]` for one of these bytes, and
/// `[^a]` for any other. `\` takes the next byte as it is.
#[doc(hidden)]
pub fn matches(mut pattern: &[u8], mut text: &[u8]) -> bool {
    // The pattern after the last star, and the text after what that star has taken. Earlier stars never need to take more.
    let mut star = None;
    while let Some((byte, rest)) = text.split_first() {
        if let [b'*', after @ ..] = pattern {
            if after.is_empty() {
                return true;
            }
            (pattern, star) = (after, Some((after, text)));
        } else if let Some(after) = match_byte(pattern, *byte) {
            (pattern, text) = (after, rest);
        } else if let Some((after, [_, shorter @ ..])) = star {
            (pattern, text, star) = (after, shorter, Some((after, shorter)));
        } else {
            return false;
        }
    }
    pattern.iter().all(|byte| *byte == b'*')
}

/// Returns the rest of the pattern if its first element matches `byte`.
fn match_byte(pattern: &[u8], byte: u8) -> Option<&[u8]> {
    match pattern {
        [] => None,
        [b'?', rest @ ..] => Some(rest),
        [b'[', b'^', set @ ..] => match_set(set, byte, false),
        [b'[', set @ ..] => match_set(set, byte, true),
        [b'\\', literal, rest @ ..] | [literal, rest @ ..] => (*literal == byte).then_some(rest),
    }
}

/// Like [`match_byte`], after the opening bracket. As in Redis, the end of the pattern closes a set too.
fn match_set(mut set: &[u8], byte: u8, must_contain: bool) -> Option<&[u8]> {
    let mut contains = false;
    loop {
        let (one, other, rest) = match set {
            [b']', rest @ ..] | rest @ [] => return (contains == must_contain).then_some(rest),
            [b'\\', literal, rest @ ..] => (literal, literal, rest),
            [first, b'-', last, rest @ ..] => (first, last, rest),
            [literal, rest @ ..] => (literal, literal, rest),
        };
        contains |= (one.min(other)..=one.max(other)).contains(&&byte);
        set = rest;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_match_as_redis_has_them() {
        let cases: [(&str, &str, bool); 14] = [
            ("*", "", true),
            ("a*c", "abbc", true),
            ("a*c", "abbd", false),
            ("*a*a*", "banana", true),
            ("h?llo", "hello", true),
            ("h?llo", "hllo", false),
            ("h[ae]llo", "hallo", true),
            ("h[ae]llo", "hillo", false),
            ("h[^e]llo", "hello", false),
            ("h[a-c]llo", "hbllo", true),
            ("a\\*b", "a*b", true),
            ("a\\*b", "axb", false),
            ("", "x", false),
            ("[c-a", "b", true),
        ];
        for (pattern, text, is) in cases {
            assert_eq!(matches(pattern.as_bytes(), text.as_bytes()), is, "{pattern} {text}");
        }
    }
}
