//! What a probe, an operation or a check does: it runs a command, or sends one request in HTTP.

use std::collections::BTreeMap;

use serde::de::value::MapAccessDeserializer;
use serde::de::{Error, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};

use super::checks::placeholders;
use super::{Description, Machine, Protocol, short_command};

pub(crate) type Headers = BTreeMap<String, String>;

#[derive(Clone, Debug, Serialize)]
#[serde(untagged)]
pub(crate) enum Task {
    Command(String),
    Request(OwnRequest),
}

/// It succeeds with a status of 2xx.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct OwnRequest {
    /// A method, a path or a URL, and perhaps a body.
    pub(crate) request: String,
    /// The body of the reply must contain this text.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) expect: Option<String>,
    /// They are added to those of the workload.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) headers: Headers,
}

/// The value of a key that takes a task, and perhaps also `true` or `false`.
pub(super) enum Given {
    Switch(bool),
    Task(Task),
}

/// Unlike an untagged enum, this keeps the errors of a table.
impl<'de> Visitor<'de> for Given {
    type Value = Self;

    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let switch = if matches!(self, Self::Switch(true)) { "true, " } else { "" };
        write!(f, "{switch}a command, or a table such as {{ request = \"GET /health\" }}")
    }

    fn visit_bool<E: Error>(self, value: bool) -> Result<Self, E> {
        Ok(Self::Switch(value))
    }

    fn visit_str<E: Error>(self, command: &str) -> Result<Self, E> {
        Ok(Self::Task(Task::Command(command.to_owned())))
    }

    fn visit_map<A: MapAccess<'de>>(self, table: A) -> Result<Self, A::Error> {
        OwnRequest::deserialize(MapAccessDeserializer::new(table)).map(|request| Self::Task(Task::Request(request)))
    }
}

impl<'de> Deserialize<'de> for Task {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        match deserializer.deserialize_any(Given::Switch(false))? {
            Given::Task(task) => Ok(task),
            Given::Switch(value) => Err(Error::invalid_type(serde::de::Unexpected::Bool(value), &Given::Switch(false))),
        }
    }
}

impl Task {
    /// That of a table with these keys. It has a `command` or a `request`, once the file is checked.
    pub(super) fn of(
        command: Option<&String>,
        request: Option<&String>,
        expect: Option<&String>,
        headers: &Headers,
    ) -> Self {
        let (request, expect, headers) = (request.cloned().unwrap_or_default(), expect.cloned(), headers.clone());
        command.cloned().map_or(Self::Request(OwnRequest { request, expect, headers }), Self::Command)
    }

    pub(super) fn command(&self) -> Option<&String> {
        if let Self::Command(command) = self { Some(command) } else { None }
    }

    /// Its beginning, on one line and in quotes.
    pub(crate) fn title(&self) -> String {
        let (Self::Command(text) | Self::Request(OwnRequest { request: text, .. })) = self;
        short_command(text)
    }
}

/// The first two words of a request, and the rest.
pub(crate) fn parts_of_request(text: &str) -> [&str; 3] {
    let (method, rest) = text.trim().split_once(char::is_whitespace).unwrap_or_default();
    let (path, body) = rest.trim().split_once(char::is_whitespace).unwrap_or((rest.trim(), ""));
    [method, path, body.trim()]
}

/// The host, the port and the path of a URL in plain HTTP.
pub(crate) fn parts_of_url(url: &str) -> Option<(&str, u16, &str)> {
    let rest = url.get(..7).filter(|scheme| scheme.eq_ignore_ascii_case("http://")).map(|_| &url[7..])?;
    let (server, path) = rest.find('/').map_or((rest, "/"), |at| rest.split_at(at));
    let (host, port) = server.rsplit_once(':').unwrap_or((server, "80"));
    Some((host, port.parse().ok()?, path))
}

pub(super) fn check_headers(key: &str, headers: &Headers) -> Result<(), String> {
    for (name, value) in headers {
        if name.is_empty()
            || !name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"!#$%&'*+-.^_`|~".contains(&byte))
        {
            return Err(format!("{key}: {name:?} is no name of a header"));
        } else if ["content-length", "transfer-encoding"].contains(&name.to_lowercase().as_str()) {
            return Err(format!("{key}.{name}: the client sets the length itself"));
        } else if value.contains(|letter: char| letter.is_control() && letter != '\t') {
            return Err(format!("{key}.{name}: its value must be one line"));
        }
    }
    Ok(())
}

impl Description {
    /// All requests of the file, each with its key.
    pub(super) fn own_requests(&self) -> Vec<(String, OwnRequest)> {
        let mut all =
            vec![("ready".to_owned(), self.ready_task().cloned()), ("leader".to_owned(), self.leader.clone())];
        all.extend(self.role.iter().map(|role| (format!("role.{}.ready", role.name), role.ready.clone())));
        all.extend(self.operation.iter().map(|operation| ("operation".to_owned(), Some(operation.task()))));
        all.extend(self.check.iter().map(|check| ("check".to_owned(), Some(check.task()))));
        let request = |(key, task)| if let Some(Task::Request(request)) = task { Some((key, request)) } else { None };
        all.into_iter().filter_map(request).collect()
    }

    pub(super) fn check_tasks(&self) -> Result<(), String> {
        let operations =
            self.operation.iter().map(|one| ("operation", &one.command, &one.request, &one.expect, &one.headers));
        let checks = self.check.iter().map(|one| ("check", &one.command, &one.request, &one.expect, &one.headers));
        for (key, command, request, expect, headers) in operations.chain(checks) {
            if command.is_some() == request.is_some() {
                return Err(format!("{key}: it needs either a command or a request"));
            } else if command.is_some() && (expect.is_some() || !headers.is_empty()) {
                return Err(format!("{key}: only a request has expect and headers"));
            }
        }
        let addresses = vec![std::net::Ipv4Addr::UNSPECIFIED; self.machines().into()];
        let first =
            Machine { cluster: self, node: sim::NodeId(0), addresses: &addresses, role: None, server: sim::NodeId(0) };
        for (key, OwnRequest { request, expect, headers }) in self.own_requests() {
            check_headers(&format!("{key}.headers"), &headers)?;
            for text in expect.iter().chain(headers.values()).chain([&request]).flat_map(|text| self.forms_of(text)) {
                placeholders(&key, &text, &Machine::NAMES, &[])?;
            }
            let filled = first.fill(&request);
            let [_, path, _] = parts_of_request(&filled);
            let problem = match parts_of_url(path) {
                Some((host, ..)) if first.address_named(host).is_some() => continue,
                Some((host, ..)) => format!("{host:?} is no machine of the cluster"),
                None if path.starts_with('/') && self.workload.protocol == Protocol::Http => continue,
                None if path.starts_with('/') => {
                    format!("the workload has no port for HTTP, so write a URL, such as http://{{name}}:8080{path}")
                }
                None => "write a method, a path or a URL with http://, and perhaps a body, such as \"GET /health\""
                    .to_owned(),
            };
            return Err(format!("{key}.request: {problem}"));
        }
        Ok(())
    }
}
