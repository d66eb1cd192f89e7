//! Requests in HTTP/1.1, from templates such as `PUT /kv/{key} {value}`.

mod messages;
mod own_requests;
mod redirects;

use std::net::SocketAddrV4;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use serde_json::Value;

use self::messages::{End, Response};
pub(crate) use self::own_requests::Fetch;
use self::redirects::Progress;
pub(super) use self::redirects::Target;
use super::connections::{Parsed, Redirect, Step};
use super::{Answer, Command, Reply};
use crate::cluster::{Meaning, Operation, Workload, fill, parts_of_request};

/// The template of a command, filled in.
struct Filled {
    method: String,
    path: String,
    body: String,
}

impl Filled {
    fn of(command: Command, workload: &Workload) -> Self {
        let encoded = |text| if workload.base64 { BASE64_STANDARD.encode(text) } else { text };
        let text = fill(workload.template(command.operation).unwrap_or_default(), &mut |name| {
            command.text_of(name, workload).map(encoded)
        });
        let [method, path, body] = parts_of_request(&text);
        Self { method: method.to_uppercase(), path: path.to_owned(), body: body.to_owned() }
    }
}

/// Returns the request, and where its body begins if it has one. `redirected` replaces `server` and the template's path.
pub(super) fn request(
    command: Command,
    workload: &Workload,
    server: SocketAddrV4,
    redirected: Option<&Target>,
) -> (Vec<u8>, Option<usize>) {
    let Filled { method, path, body } = Filled::of(command, workload);
    let (host, path) = redirected.map_or((server.to_string(), path), |to| (to.authority().to_owned(), to.path()));
    if redirected.is_some_and(|to| to.progress == Progress::Processed) {
        return (messages::head("GET", &path, &[("Host", &host)], &workload.headers).into_bytes(), None);
    }
    let head = messages::head_for([&method, &path, &body], &host, &workload.headers, !workload.base64);
    (format!("{head}{body}").into_bytes(), (!body.is_empty()).then_some(head.len()))
}

/// Where a request was sent: to a server, and after a redirect to this target.
pub(super) type SentTo<'a> = (SocketAddrV4, Option<&'a Target>);

/// `None` unless a reply with this `status` and header `Location` sends the client elsewhere.
fn redirect(
    (status, location): (u16, Option<&str>),
    (server, redirected): SentTo<'_>,
    command: Command,
    workload: &Workload,
) -> Option<Redirect> {
    if location.is_none() && redirected.is_none() {
        return None;
    }
    let Filled { method, path, .. } = Filled::of(command, workload);
    let from = redirected.cloned().unwrap_or_else(|| Target::new(&server.to_string(), &path));
    let to = from.next(status, location, method == "POST")?;
    let text = format!("{status} {}", location.unwrap_or("with a GET"));
    Some(Redirect { text, server: to.server(), target: Some(to), is_asking: false })
}

/// `has_ended` is true if the server has closed the connection after these bytes.
pub(super) fn reply(
    bytes: &[u8],
    has_ended: bool,
    sent_to: SentTo<'_>,
    command: Command,
    workload: &Workload,
) -> Parsed {
    let Response { status, location, body, end, stays_open } = match Response::parse(bytes) {
        Ok(response) => response?,
        Err(why) => {
            let reply = Reply::invalid(&format!("is not HTTP: {why}"), &String::from_utf8_lossy(bytes), workload);
            return Some((Step::Ends(reply), false));
        }
    };
    let redirect = redirect((status, location.as_deref()), sent_to, command, workload);
    match end {
        End::Reached => {}
        End::Unmarked if redirect.is_some() => return Some((Step::Redirect(redirect?), false)),
        // The server may have been killed between the head and the value.
        End::Unmarked if has_ended && body.is_empty() && status == 200 && command.operation == Operation::Get => {
            return Some((Step::Ends(Reply::MayBeCutOff), false));
        }
        End::Unmarked if has_ended => {}
        _ => return None,
    }
    let is_result =
        command.operation != Operation::Get && sent_to.1.is_some_and(|to| to.progress == Progress::Processed);
    let step = match redirect {
        Some(redirect) => Step::Redirect(redirect),
        // This status is about the page with the result. A 404 there is no mismatch.
        None if is_result && !(200..300).contains(&status) => {
            Step::Ends(Reply::error(text_of(status, &body), workload))
        }
        None => Step::Ends(interpret(status, &body, command.operation, workload)),
    };
    Some((step, stays_open && !has_ended))
}

fn text_of(status: u16, body: &[u8]) -> String {
    format!("{status} {}", String::from_utf8_lossy(body).trim())
}

fn interpret(status: u16, body: &[u8], operation: Operation, workload: &Workload) -> Reply {
    let text = text_of(status, body);
    match (workload.meaning_of(&String::from_utf8_lossy(body), operation), operation) {
        // The empty body of an error says nothing, and that of a successful write is usual.
        _ if body.trim_ascii().is_empty() && (operation != Operation::Get || status >= 300) => {}
        (Some(Meaning::Missing), Operation::Get) => return Reply::Done(Answer::Found(None)),
        (Some(Meaning::Missing), Operation::Delete) => return Reply::Done(Answer::Written),
        (Some(Meaning::Missing | Meaning::Mismatch), Operation::Cas) => return Reply::Done(Answer::Mismatch),
        (Some(meaning @ (Meaning::Refused | Meaning::Error)), _) => {
            return Reply::Error { text, is_definite: meaning == Meaning::Refused };
        }
        _ => {}
    }
    match (operation, status) {
        (Operation::Get, 204) => Reply::Done(Answer::Found(None)),
        (Operation::Get, 202) => Reply::error(text, workload),
        (_, 202) => Reply::Done(Answer::Accepted),
        (_, 200..300) => answer(body, operation, workload)
            .map_or_else(|problem| Reply::invalid(problem, &text, workload), Reply::Done),
        (Operation::Get, 404) if !workload.is_refusal(&text) => Reply::Done(Answer::Found(None)),
        (Operation::Delete, 404) if !workload.is_refusal(&text) => Reply::Done(Answer::Written),
        (Operation::Cas, 404 | 409 | 412) if !workload.is_refusal(&text) => Reply::Done(Answer::Mismatch),
        _ => Reply::error(text, workload),
    }
}

/// The answer in the body of a successful reply. An error says what is wrong with the body.
fn answer(body: &[u8], operation: Operation, workload: &Workload) -> Result<Answer, &'static str> {
    let field = |pointer: &str| {
        let json = serde_json::from_slice::<Value>(body)
            .ok()
            .filter(|json| pointer.is_empty() || json.is_object() || json.is_array());
        let json = json.ok_or("has a body that is no JSON object or array, as value_at and swapped_at need")?;
        Ok::<_, &str>(json.pointer(pointer).cloned().unwrap_or_default())
    };
    match operation {
        Operation::Get => {
            let mut value = match workload.value_at.as_deref().map(field).transpose()? {
                None => body.strip_suffix(b"\n").unwrap_or(body).to_vec(),
                Some(Value::Null) => return Ok(Answer::Found(None)),
                Some(Value::String(text)) => text.into_bytes(),
                Some(other) => other.to_string().into_bytes(),
            };
            if workload.base64 {
                value = BASE64_STANDARD.decode(value).map_err(|_| "has a value that is not Base64")?;
            }
            Ok(Answer::found(&value, workload))
        }
        Operation::Put | Operation::Delete => Ok(Answer::Written),
        Operation::Cas => match workload.swapped_at.as_deref().map(field).transpose()? {
            None => Ok(Answer::Written),
            Some(swapped) if swapped == true || swapped == 1 => Ok(Answer::Written),
            Some(swapped) if swapped == false || swapped == 0 || swapped.is_null() => Ok(Answer::Mismatch),
            Some(_) => Err("has neither true nor false at swapped_at"),
        },
    }
}

#[cfg(test)]
mod tests;
