//! Replies to Redis commands, before they are encoded for a client.

use std::borrow::Cow;

use super::Listing;
use crate::bytes::Bytes;
use crate::limit_kind::LimitKind;

/// An error repeats at most this many bytes of a command, as in Redis.
const QUOTED: usize = 128;

/// A reply. RESP2 has arrays for maps and sets, and bulk strings for texts.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Reply {
    /// A short status, such as `OK`.
    Status(Cow<'static, str>),
    /// An error of one line. Its first word is its code.
    Error(String),
    /// A number.
    Integer(i64),
    /// A key or a value.
    Bulk(Bytes),
    /// A text for people.
    Text(String),
    /// No value.
    Nil,
    /// No array: the reply to `EXEC` if a watched key has changed.
    NilArray,
    /// A list.
    Array(Vec<Reply>),
    /// A list without order.
    Set(Vec<Reply>),
    /// Names and values in turn.
    Map(Vec<Reply>),
    /// The reply to `KEYS` or `SCAN`, which is still to be computed.
    Listing(Box<Listing>),
    /// The error of a limit, inside the server. Public functions return it as an [`Error`](Self::Error).
    #[doc(hidden)]
    OverLimit(LimitKind, String),
}

impl Reply {
    /// The status `OK`.
    pub const OK: Self = Self::status("OK");

    #[doc(hidden)]
    pub const fn status(text: &'static str) -> Self {
        Self::Status(Cow::Borrowed(text))
    }

    /// An error. Line ends become spaces, since the text may quote a client.
    #[doc(hidden)]
    pub fn error(text: impl AsRef<str>) -> Self {
        Self::Error(text.as_ref().replace(['\r', '\n'], " "))
    }

    /// The error of a limit.
    #[doc(hidden)]
    pub fn over(limit: LimitKind, text: impl Into<String>) -> Self {
        Self::OverLimit(limit, text.into())
    }

    /// The reply for programs that know only one variant for errors.
    #[doc(hidden)]
    pub fn into_public(self) -> Self {
        match self {
            Self::OverLimit(_, text) => Self::Error(text),
            reply => reply,
        }
    }

    #[doc(hidden)]
    pub fn bulk(text: impl AsRef<str>) -> Self {
        Self::Bulk(text.as_ref().into())
    }

    #[doc(hidden)]
    pub fn count(count: impl TryInto<i64>) -> Self {
        Self::Integer(count.try_into().unwrap_or(i64::MAX))
    }

    #[doc(hidden)]
    pub fn syntax_error() -> Self {
        Self::error("ERR syntax error")
    }

    #[doc(hidden)]
    pub fn wrong_count(name: &str) -> Self {
        Self::error(format!("ERR wrong number of arguments for '{name}' command"))
    }

    #[doc(hidden)]
    pub fn unknown_command(name: &[u8], arguments: &[Bytes]) -> Self {
        let mut shown = String::new();
        for argument in arguments {
            let Some(room @ 1..) = QUOTED.checked_sub(shown.len()) else { break };
            shown += &format!("'{}' ", Self::quote(&argument[..argument.len().min(room)]));
        }
        Self::error(format!("ERR unknown command '{}', with args beginning with: {shown}", Self::quote(name)))
    }

    /// The start of an argument, for an error.
    #[doc(hidden)]
    pub fn quote(argument: &[u8]) -> Cow<'_, str> {
        String::from_utf8_lossy(&argument[..argument.len().min(QUOTED)])
    }
}
