//! Breaks text into lines.

use std::fmt::Write;

/// Lines are wrapped to this width, unless a single word is longer.
pub const WIDTH: usize = 100;

/// The width of summaries, which fit the smallest usual terminal.
pub const SCREEN_WIDTH: usize = 80;

/// `words` in lines that begin at the column `indent` and end at [`WIDTH`]. The first one gets no indentation.
pub fn wrapped(words: &str, indent: usize) -> String {
    wrapped_within(words, indent, WIDTH)
}

/// Like [`wrapped`], for lines that end at the column `width`.
pub fn wrapped_within(words: &str, indent: usize, width: usize) -> String {
    let mut text = String::new();
    let mut column = indent;
    for word in words.split(' ') {
        let length = word.chars().count();
        if column > indent && column + length > width {
            text.truncate(text.trim_end().len());
            let _ = write!(text, "\n{:indent$}", "");
            column = indent;
        }
        text += word;
        text.push(' ');
        column += length + 1;
    }
    text.truncate(text.trim_end().len());
    text
}
