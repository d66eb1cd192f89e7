//! Refuses a cluster file that makes no sense. Each error begins with the key.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::path::Path;

use sim::NodeId;
use sim::subject::Deployment;

use super::rounds::Runs;
use super::tasks::check_headers;
use super::{Description, Machine, Operation, Protocol, Role, Span, Start, Workload, fill, split};
use crate::kernel::{WRITABLE, is_below};

const MS: u64 = 1_000_000;
pub(super) const HOUR: u64 = 3_600_000 * MS;
const MAX_SERVERS: u64 = 32;
const MAX_CLIENT_MACHINES: u64 = 8;
const MAX_ROLES: u64 = 32;

pub(super) fn within(key: &str, value: impl Into<u64>, range: RangeInclusive<u64>) -> Result<(), String> {
    let value = value.into();
    if range.contains(&value) {
        Ok(())
    } else {
        Err(format!("{key}: {value} is not between {} and {}", range.start(), range.end()))
    }
}

pub(super) fn time_within(key: &str, time: Span, range: RangeInclusive<u64>) -> Result<(), String> {
    let [value, least, most] = [time.0, *range.start(), *range.end()].map(|ns| String::from(Span(ns)));
    if range.contains(&time.0) { Ok(()) } else { Err(format!("{key}: {value} is not between {least} and {most}")) }
}

/// Checks that `template` has only the placeholders that are `known`, and all that are `needed`.
pub(super) fn placeholders(key: &str, template: &str, known: &[&str], needed: &[&str]) -> Result<(), String> {
    let mut names = Vec::new();
    fill(template, &mut |name| {
        names.push(name.to_owned());
        None
    });
    if let Some(unknown) = names.iter().find(|name| !known.contains(&name.as_str())) {
        return Err(format!("{key}: there is no placeholder {{{unknown}}}; there are {{{}}}", known.join("}, {")));
    }
    needed
        .iter()
        .find(|name| !names.iter().any(|used| used == *name))
        .map_or(Ok(()), |name| Err(format!("{key}: it lacks {{{name}}}")))
}

/// Checks a list of the ids of servers, of which there are `nodes`.
pub(super) fn check_ids(key: &str, ids: Option<&Vec<u8>>, nodes: u8) -> Result<(), String> {
    match ids.map(|ids| (ids.is_empty(), ids.iter().find(|id| !(1..=nodes).contains(id)))) {
        Some((true, _)) => Err(format!("{key}: the list of nodes is empty")),
        Some((_, Some(id))) => Err(format!("{key}: {id} is not the id of a node; they are 1 to {nodes}")),
        _ => Ok(()),
    }
}

/// Checks a command, or further arguments for one.
fn check_command(key: &str, command: &str) -> Result<(), String> {
    let words = split(command).map_err(|problem| format!("{key}: {problem}"))?;
    if words.is_empty() {
        return Err(format!("{key}: it is empty"));
    }
    if let Some(word) = words.iter().find(|word| ["&&", "||", "|", ";", ">", ">>", "<", "&"].contains(&word.as_str())) {
        return Err(format!("{key}: {word} needs a shell; write sh -c '...'"));
    }
    let own: &[&str] = if key == "workload.command" { &["server"] } else { &[] };
    placeholders(key, command, &[&Machine::NAMES, own].concat(), &[])
}

/// Checks the names of hosts, roles, workloads or operations.
pub(super) fn check_names<'a>(key: &str, names: impl Iterator<Item = &'a String>) -> Result<(), String> {
    let mut known = vec!["localhost".to_owned()];
    for name in names {
        let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte));
        if !is_plain || name.len() > 63 || !name.starts_with(|first: char| first.is_ascii_alphabetic()) {
            return Err(format!("{key}: {name:?} must be a letter, and then at most 62 letters, digits, dots, - or _"));
        }
        if known.contains(&name.to_lowercase()) {
            return Err(format!("{key}: {name:?} is taken"));
        }
        known.push(name.to_lowercase());
    }
    Ok(())
}

impl Description {
    pub(crate) fn check(&self) -> Result<(), String> {
        within("nodes", self.nodes, 1..=MAX_SERVERS)?;
        self.storm_after.map_or(Ok(()), |count| within("storm_after", count, 100..=1_000_000_000))?;
        super::goals::check(&self.goal)?;
        if !self.fail_on.iter().all(|text| super::goals::is_line(text)) {
            return Err("fail_on: each element must be one line of text".to_owned());
        }
        if let Some(raft) = &self.raft {
            raft.add_to(&mut Deployment::default())?;
            raft.log_file.iter().try_for_each(|path| placeholders("raft.log_file", path, &Machine::NAMES, &[]))?;
        }
        within("cpus", self.cpus(), 1..=64)?;
        time_within("timeout", self.timeout, 10 * MS..=60_000 * MS)?;
        for (key, time) in [("ready_within", self.ready_within), ("longest_computation", self.longest_computation)] {
            time.map_or(Ok(()), |time| time_within(key, time, 10 * MS..=HOUR))?;
        }
        self.busy_wait_step.map_or(Ok(()), |step| time_within("busy_wait_step", step, 0..=self.timeout.0))?;
        self.check_choices()?;
        self.commands().iter().try_for_each(|(key, command)| check_command(key, command))?;
        self.check_top()?;
        for role in self.roles() {
            self.check_role(&if self.role.is_empty() { String::new() } else { format!("role.{}.", role.name) }, &role)?;
        }
        if let Some(path) = self.share.iter().find(|path| !Path::new(&self.dir).join(path).exists()) {
            return Err(format!("share: {path} does not exist"));
        }
        match self.workload.has_clients() {
            true => self.workload.check()?,
            false if self.raft.is_none() => {
                return Err(
                    "missing field `workload`: without it, only the key `raft` gives something to check".to_owned()
                );
            }
            false if self.waits_until_ready() => {
                return Err(
                    "workload: a set-up or `ready` needs one, since a server is ready once it answers".to_owned()
                );
            }
            false if self.faults.runs() == Runs::Dense => {
                return Err("faults.runs: dense runs need a workload".to_owned());
            }
            false => {}
        }
        check_ids("workload.nodes", self.workload.nodes.as_ref(), self.nodes)?;
        check_names("operation.name", self.operation.iter().filter_map(|operation| operation.name.as_ref()))?;
        for operation in &self.operation {
            check_ids("operation.nodes", operation.nodes.as_ref(), self.nodes)?;
            for (key, time) in [("operation.every", operation.every), ("operation.within", operation.within)] {
                time.map_or(Ok(()), |time| time_within(key, time, MS..=HOUR))?;
            }
        }
        self.check.iter().try_for_each(|check| check_ids("check.nodes", check.nodes.as_ref(), self.nodes))?;
        if !self.names.is_empty() && self.names.len() != usize::from(self.nodes) {
            return Err(format!("names: there are {}, and {} nodes need one each", self.names.len(), self.nodes));
        }
        check_names("names", (0..self.machines()).map(|node| self.name(NodeId(node))).collect::<Vec<_>>().iter())?;
        self.check_tasks()?;
        // The set-up has neither faults nor the client machines that some of them need.
        if self.start == Start::SetUp { Ok(()) } else { self.faults.check(self) }
    }

    /// Checks the keys at the top of the file that belong together.
    fn check_top(&self) -> Result<(), String> {
        within("role", self.role.len() as u64, 0..=MAX_ROLES)?;
        check_names("role.name", self.role.iter().map(|role| &role.name))?;
        let own = [
            ("command", self.command.is_some()),
            ("upgrade", self.upgrade.is_some()),
            ("rejoin", self.rejoin.is_some()),
            ("extra", !self.extra.is_empty()),
            ("bootstrap", self.bootstrap.is_some()),
        ];
        match own.iter().find(|(_, is_given)| *is_given) {
            Some((key, _)) if !self.role.is_empty() => {
                return Err(format!("{key}: in a file with roles, it belongs to a [[role]]"));
            }
            _ if self.role.is_empty() && self.command.is_none() => {
                return Err("missing field `command`, or a [[role]]".to_owned());
            }
            _ => {}
        }
        if let Some(node) = (0..self.nodes).map(NodeId).find(|node| !self.roles().iter().any(|role| role.has(*node))) {
            return Err(format!("role.nodes: no role has the node {}", node.0 + 1));
        }
        if self.workload.protocol == Protocol::Maelstrom && !self.role.is_empty() {
            return Err("role: a node of Maelstrom is one process, so it has no roles".to_owned());
        }
        let needing = [("ready_within", self.ready_within.is_some()), ("first_starts", self.first_starts.is_some())];
        match (needing.iter().find(|(_, is_given)| *is_given), self.waits_until_ready()) {
            (Some((key, _)), false) => {
                return Err(format!("{key}: it has no effect without a set-up; write ready = true"));
            }
            (_, true) if matches!(self.ready, Some(super::Ready::Waits(false))) => {
                return Err("ready: it cannot be false in a file with a set-up or a probe".to_owned());
            }
            _ => {}
        }
        self.check_files("files", &self.files, &self.peer)
    }

    /// `prefix` is the beginning of the keys of `role`.
    fn check_role(&self, prefix: &str, role: &Role) -> Result<(), String> {
        check_ids(&format!("{prefix}nodes"), role.nodes.as_ref(), self.nodes)?;
        let extra = role.extra.values().map(|arguments| ("extra", arguments));
        for (key, arguments) in extra.chain(role.bootstrap.iter().map(|arguments| ("bootstrap", arguments))) {
            // A choice may leave no arguments.
            let mut forms =
                self.forms_of(arguments).into_iter().filter(|form| form == arguments || !form.trim().is_empty());
            forms.try_for_each(|form| check_command(&format!("{prefix}{key}"), &form))?;
        }
        if let Some(id) = role.extra.keys().find(|id| !(1..=self.nodes).any(|node| node.to_string() == **id)) {
            return Err(format!("{prefix}extra: {id:?} is not the id of a node; they are 1 to {}", self.nodes));
        }
        let peer = role.peer.as_ref().unwrap_or(&self.peer);
        placeholders(&format!("{prefix}peer"), peer, &Machine::NAMES[..6], &[])?;
        for (name, value) in &role.env {
            for value in self.forms_of(value) {
                if name.is_empty() || name.contains(['=', '\0']) || value.contains('\0') {
                    return Err(format!("{prefix}env: {name:?} cannot be set"));
                }
                placeholders(&format!("{prefix}env.{name}"), &value, &Machine::NAMES, &[])?;
            }
        }
        if role.stop_signal().is_none_or(|signal| [libc::SIGSTOP, libc::SIGTSTP].contains(&(signal as i32))) {
            let name = role.stop_signal.as_deref().unwrap_or_default();
            return Err(format!("{prefix}stop_signal: {name:?} is no signal that ends a process, as \"SIGINT\" is"));
        }
        role.kill_after.map_or(Ok(()), |time| time_within(&format!("{prefix}kill_after"), time, MS..=HOUR))?;
        self.check_files(&format!("{prefix}files"), &role.files, peer)
    }

    fn check_files(&self, key: &str, files: &BTreeMap<String, String>, peer: &str) -> Result<(), String> {
        let is_on_disk = |path: &str| !path.starts_with('/') || WRITABLE.iter().any(|folder| is_below(path, folder));
        if let Some(path) =
            files.keys().find(|path| !is_on_disk(path) || path.split('/').any(|name| matches!(name, "." | "..")))
        {
            return Err(format!("{key}: {path:?} must be a plain path, relative or below {}", WRITABLE.join(", ")));
        }
        let has_address = |text: &str| {
            text.contains("{address}")
                || peer.contains("{address}") && (text.contains("{peers}") || text.contains("{others}"))
        };
        match files.iter().find(|(_, text)| self.moves && self.forms_of(text).iter().any(|text| has_address(text))) {
            Some((path, _)) => {
                Err(format!("{key}: {path:?} would keep an old address when a machine moves; use {{name}}"))
            }
            None => Ok(()),
        }
    }
}

impl Workload {
    fn check(&self) -> Result<(), String> {
        use Protocol::{Http, Program, Redis};
        within("workload.clients", self.clients(), 1..=100)?;
        within("workload.machines", self.machines(), 0..=MAX_CLIENT_MACHINES.min(self.clients().into()))?;
        within("workload.keys", self.keys, 1..=10_000)?;
        self.hot_keys.map_or(Ok(()), |hot| within("workload.hot_keys", hot, 1..=self.keys.into()))?;
        within("workload.value_bytes", self.value_bytes, 0..=1 << 20)?;
        self.read_percent.map_or(Ok(()), |share| within("workload.read_percent", share, 1..=99))?;
        let lengths = self.value_bytes.into()..=1 << 20;
        self.most_value_bytes.map_or(Ok(()), |most| within("workload.most_value_bytes", most, lengths))?;
        self.port.map_or(Ok(()), |port| within("workload.port", port, 1..=u16::MAX.into()))?;
        self.check_kind()?;
        check_headers("workload.headers", &self.headers)?;
        if let Some((name, _)) =
            self.headers.iter().find(|(_, value)| fill(value, &mut |_| Some(String::new())) != **value)
        {
            return Err(format!("workload.headers.{name}: a header of the workload can have no placeholder"));
        }
        let texts: Vec<&String> = self.bodies.values().flatten().collect();
        if let Some((_, text)) = texts.iter().enumerate().find(|(place, text)| texts[..*place].contains(text)) {
            return Err(format!("workload.bodies: {text:?} is there twice"));
        }
        if self.refusals.iter().any(String::is_empty) {
            return Err("workload.refusals: an empty text would match every error".to_owned());
        }
        let (has_templates, is_http) = (matches!(self.protocol, Redis | Http), self.protocol == Http);
        // Each key, whether it is given, whether the protocol has it, and whether it is then required.
        for (key, is_given, applies, is_required) in [
            ("port", self.port.is_some(), has_templates, true),
            ("command", self.command.is_some(), self.protocol == Program, true),
            ("concurrent", self.concurrent, self.protocol == Program, false),
            ("get", self.get.is_some(), has_templates, false),
            ("put", self.put.is_some(), has_templates, false),
            ("cas", self.cas.is_some(), has_templates, false),
            ("delete", self.delete.is_some(), has_templates, false),
            ("refusals", !self.refusals.is_empty(), has_templates, false),
            ("value_at", self.value_at.is_some(), is_http, false),
            ("swapped_at", self.swapped_at.is_some(), is_http, false),
            ("headers", !self.headers.is_empty(), is_http, false),
            ("bodies", !self.bodies.is_empty(), is_http, false),
            ("base64", self.base64, is_http, false),
            ("value_bytes", self.value_bytes > 0, self.protocol != Protocol::Maelstrom, false),
            ("most_value_bytes", self.most_value_bytes.is_some(), self.protocol != Protocol::Maelstrom, false),
            ("machines", self.machines() > 0, self.protocol != Protocol::Maelstrom, false),
        ] {
            if is_given && !applies || !is_given && applies && is_required {
                return Err(format!(
                    "workload.{key}: this protocol {}",
                    if is_given { "does not use it" } else { "needs it" }
                ));
            }
        }
        if !self.operations().contains(&Operation::Get) || !self.operations().contains(&Operation::Put) {
            return Err("workload.operations: without get and put, nothing can be checked".to_owned());
        }
        for (key, pointer) in [("value_at", &self.value_at), ("swapped_at", &self.swapped_at)] {
            if pointer.as_ref().is_some_and(|pointer| !pointer.is_empty() && !pointer.starts_with('/')) {
                return Err(format!("workload.{key}: a JSON pointer begins with a slash, as \"/kvs/0/value\" does"));
            }
        }
        self.operations().iter().filter(|_| has_templates).try_for_each(|operation| self.check_template(*operation))
    }

    fn check_kind(&self) -> Result<(), String> {
        let kind = self.kind();
        sim::workload::Workload::named(&kind, &[]).map_err(|problem| format!("workload.kind: {problem}"))?;
        sim::workload::Workload::named(&kind, &self.promises)
            .map_err(|problem| format!("workload.promises: {problem}"))?;
        let problem = match kind.as_str() {
            _ if self.read_percent.is_some() && self.calls().is_some() => {
                "read_percent: only a linearizable register has it"
            }
            _ if self.hot_keys.is_some() && self.calls().is_some() => "hot_keys: only a linearizable register has it",
            _ if self.watch && kind != "log" => "watch: only a log has watches",
            "register"
                if self.calls().is_some()
                    && self.operations.as_ref().is_some_and(|all| all.contains(&Operation::Cas)) =>
            {
                "operations: cas needs a linearizable register"
            }
            "register" if self.calls().is_some() && self.operations().contains(&Operation::Delete) => {
                "operations: delete needs a linearizable register"
            }
            "register" if self.protocol == Protocol::Maelstrom && self.operations().contains(&Operation::Delete) => {
                "operations: Maelstrom's lin-kv has no delete"
            }
            "register" => return Ok(()),
            _ if self.protocol != Protocol::Program => "kind: only a register can do without protocol = \"program\"",
            _ if self.operations.is_some() => "operations: only a register has them",
            _ if self.value_bytes > 0 => "value_bytes: only a register has it; pad the values in your client",
            _ if self.most_value_bytes.is_some() => {
                "most_value_bytes: only a register has it; pad the values in your client"
            }
            _ => return Ok(()),
        };
        Err(format!("workload.{problem}"))
    }

    fn check_template(&self, operation: Operation) -> Result<(), String> {
        let (key, names) = match operation {
            Operation::Get => ("workload.get", &["key"][..]),
            Operation::Delete => ("workload.delete", &["key"][..]),
            Operation::Put => ("workload.put", &["key", "value"][..]),
            Operation::Cas => ("workload.cas", &["key", "value", "expected"][..]),
        };
        let template = self.template(operation).ok_or_else(|| format!("{key}: this protocol needs it"))?;
        match self.protocol {
            Protocol::Redis => _ = split(template).map_err(|problem| format!("{key}: {problem}"))?,
            _ if template.split_whitespace().nth(1).is_some_and(|path| path.starts_with('/')) => {}
            _ => {
                return Err(format!(
                    "{key}: write a method, a path and perhaps a body, such as \"PUT /kv/{{key}} {{value}}\""
                ));
            }
        }
        placeholders(key, template, names, names)
    }
}
