//! Escapes users' text, so that terminals, shells and HTML do not interpret it.

/// `text` with a space for each character that ends a line or controls a terminal, or that changes the direction of
/// text. The Rust compiler refuses the last kind in comments.
pub fn one_line(text: &str) -> String {
    text.replace(is_control, " ")
}

/// Like [`one_line`], but it shows such characters as `\u{7}`. Only tabs become spaces.
pub fn visible(text: &str) -> String {
    let mut shown = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '\t' => shown.push(' '),
            _ if is_control(c) => shown.extend(c.escape_unicode()),
            _ => shown.push(c),
        }
    }
    shown
}

/// True for control characters, Unicode's line and paragraph separators, and its marks for the direction of text.
fn is_control(c: char) -> bool {
    c.is_control() || matches!(c, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// `argument` as one word for a shell. It is quoted only if the shell would split or expand it.
pub fn quoted(argument: &str) -> String {
    let is_plain = |c: char| c.is_alphanumeric() || "-_./:=,+@%".contains(c);
    // zsh replaces `=name` by the path of a program.
    match !argument.is_empty() && !argument.starts_with('=') && argument.chars().all(is_plain) {
        true => argument.to_owned(),
        false => format!("'{}'", argument.replace('\'', "'\\''")),
    }
}

/// `text` as text of HTML or XML, also in an attribute. XML has no way to write most control characters.
pub fn escaped(text: &str) -> String {
    let text = text.replace(|c: char| c < ' ' && c != '\n' || matches!(c, '\u{fffe}' | '\u{ffff}'), " ");
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}
