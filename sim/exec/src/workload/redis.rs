//! Requests in the Redis protocol (RESP 2), with replies that are no arrays.

use std::borrow::Cow;

use super::connections::{Parsed, Redirect, Step};
use super::{Answer, Command, Reply};
use crate::cluster::{Operation, Workload, fill, split};

/// These errors of Redis say that a command was not carried out.
const REFUSALS: [&str; 9] =
    ["LOADING", "READONLY", "MOVED", "CLUSTERDOWN", "TRYAGAIN", "MISCONF", "MASTERDOWN", "NOREPLICAS", "NOAUTH"];

/// With `is_asking`, the command `ASKING` comes first.
pub(super) fn request(command: Command, workload: &Workload, is_asking: bool) -> Vec<u8> {
    let words = workload.template(command.operation).and_then(|template| split(template).ok()).unwrap_or_default();
    let words = words.iter().map(|word| fill(word, &mut |name| command.text_of(name, workload)));
    let head = format!("{}*{}\r\n", if is_asking { "*1\r\n$6\r\nASKING\r\n" } else { "" }, words.len());
    words.fold(head, |text, word| format!("{text}${}\r\n{word}\r\n", word.len())).into_bytes()
}

/// The first line and the rest. `None` if that line is not complete.
fn first_line(bytes: &[u8]) -> Option<(Cow<'_, str>, &[u8])> {
    let end = bytes.windows(2).position(|pair| pair == b"\r\n")?;
    Some((String::from_utf8_lossy(&bytes[..end]), &bytes[end + 2..]))
}

/// Reads an error such as `-MOVED 3999 10.0.0.2:6379`.
fn redirect(line: &str) -> Option<Redirect> {
    let [code @ ("-MOVED" | "-ASK"), _slot, server] = line.split(' ').collect::<Vec<_>>()[..] else { return None };
    let (host, port) = server.rsplit_once(':')?;
    let server = Some((host.to_owned(), port.parse().ok()?));
    Some(Redirect { text: line[1..].to_owned(), server, target: None, is_asking: code == "-ASK" })
}

pub(super) fn reply(bytes: &[u8], command: Command, workload: &Workload, is_asking: bool) -> Parsed {
    let (line, rest) = first_line(if is_asking { first_line(bytes)?.1 } else { bytes })?;
    match redirect(&line) {
        Some(redirect) => Some((Step::Redirect(redirect), rest.is_empty())),
        None => answer(&line, rest, command, workload).map(|(reply, is_reusable)| (Step::Ends(reply), is_reusable)),
    }
}

/// The reply that begins with `line`, and whether the connection may be used again.
fn answer(line: &str, rest: &[u8], command: Command, workload: &Workload) -> Option<(Reply, bool)> {
    let (value, rest) = match line.split_at_checked(1) {
        Some(("-", text)) => {
            let reply = match REFUSALS.iter().any(|code| text.starts_with(code)) {
                true => Reply::Error { text: text.to_owned(), is_definite: true },
                false => Reply::error(text.to_owned(), workload),
            };
            return Some((reply, rest.is_empty()));
        }
        Some(("$", "-1")) => (None, rest),
        Some(("+" | ":", text)) => (Some(text.as_bytes()), rest),
        Some(("$", length)) if length.parse::<u32>().is_ok() => {
            let (value, rest) = rest.split_at_checked(length.parse().ok()?)?;
            (Some(value), rest.get(2..)?)
        }
        Some(("*", _)) => return Some((Reply::invalid("is an array, not a single value", line, workload), false)),
        _ => return Some((Reply::invalid("is not in the Redis protocol", line, workload), false)),
    };
    let reply = match (command.operation, value) {
        (Operation::Get, None) => Reply::Done(Answer::Found(None)),
        (Operation::Get, Some(value)) => Reply::Done(Answer::found(value, workload)),
        (Operation::Put, None) => Reply::Error { text: "the reply to a write is nil".to_owned(), is_definite: false },
        (Operation::Cas, None | Some(b"0")) => Reply::Done(Answer::Mismatch),
        (Operation::Put | Operation::Cas, Some(_)) | (Operation::Delete, _) => Reply::Done(Answer::Written),
    };
    Some((reply, rest.is_empty()))
}
