//! Finds the type of a message by its `Debug` text.

use std::fmt::{self, Debug, Write};

/// The index in `kinds` of the name with which the `Debug` text of `message` begins. Returns 0 if `kinds` has only one
/// name. Panics if the name is not in `kinds`; `owner` is the trait that the panic message names.
pub fn kind_of(message: &dyn Debug, kinds: &[&str], owner: &str) -> u8 {
    if kinds.len() == 1 {
        return 0;
    }
    let name = name_of(message);
    match kinds.iter().position(|kind| *kind == name) {
        Some(kind) => kind as u8,
        None => panic!("{owner}::MESSAGE_KINDS does not name {name:?}, the type of the message {message:?}"),
    }
}

/// The name with which the `Debug` text of `value` begins, such as the variant of an enum.
pub(crate) fn name_of(value: &dyn Debug) -> String {
    let mut name = Name(String::new());
    // `Name` returns an error to stop the formatting at the end of the name, so the error is expected.
    let _ = write!(name, "{value:?}");
    name.0
}

/// A writer that keeps the beginning of a text, up to the first character that is no letter, digit or `_`.
struct Name(String);

impl Write for Name {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        let end = text.find(|character: char| !character.is_alphanumeric() && character != '_');
        self.0.push_str(&text[..end.unwrap_or(text.len())]);
        if end.is_some() { Err(fmt::Error) } else { Ok(()) }
    }
}
