//! Finds the type of a message by its `Debug` text.

use std::fmt::{self, Debug, Write};

/// The place in `kinds` of the name with which the `Debug` text of `message` begins. If there is only one name, every
/// message is of that type. `owner` is the trait that has the list.
pub(crate) fn kind_of(message: &dyn Debug, kinds: &[&str], owner: &str) -> u8 {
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
    // The text is cut off after the name, which is reported as an error.
    let _ = write!(name, "{value:?}");
    name.0
}

/// The beginning of a text, up to the first character that no name has.
struct Name(String);

impl Write for Name {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        let end = text.find(|character: char| !character.is_alphanumeric() && character != '_');
        self.0.push_str(&text[..end.unwrap_or(text.len())]);
        if end.is_some() { Err(fmt::Error) } else { Ok(()) }
    }
}
