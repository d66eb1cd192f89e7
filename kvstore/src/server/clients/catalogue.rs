//! The table of the commands that a server answers itself, and `COMMAND`, by which cluster clients find the keys of a command.

use super::scripting::split_keys;
use crate::Bytes;
use crate::transaction::table::{self, COMMANDS, Keys};
use crate::transaction::{Call, Reply, option};

/// Names and [arities](table::DataCommand::arity). A subcommand is written `command|subcommand`, as in Redis.
#[rustfmt::skip]
const LOCAL: &[(&str, i8)] = &[
    ("multi", 1), ("exec", 1), ("discard", 1), ("unwatch", 1),
    ("ping", -1), ("echo", 2), ("quit", -1), ("reset", 1), ("hello", -1), ("auth", -2), ("select", 2),
    ("readonly", 1), ("readwrite", 1), ("asking", 1), ("info", -1), ("time", 1),
    ("config", -2), ("config|get", -3),
    ("client", -2), ("client|id", 2), ("client|getname", 2), ("client|setname", 3), ("client|setinfo", 4),
    ("client|info", 2), ("client|no-evict", 3), ("client|no-touch", 3), ("client|no-wait", 2),
    ("cluster", -2), ("cluster|slots", 2), ("cluster|shards", 2), ("cluster|nodes", 2), ("cluster|info", 2),
    ("cluster|myid", 2), ("cluster|keyslot", 3),
    ("command", -1), ("command|count", 2), ("command|info", -2), ("command|docs", -2), ("command|list", 2),
    ("command|getkeys", -3),
    ("eval", -3), ("evalsha", -3), ("eval_ro", -3), ("evalsha_ro", -3),
    ("script", -2), ("script|load", 3), ("script|exists", -3), ("script|flush", -2), ("script|kill", 2), ("script|help", 2),
    ("config|help", 2), ("client|help", 2), ("cluster|help", 2), ("command|help", 2),
];
/// No command here but a script needs more arguments, and each may add to the reply.
const MAX_ARGUMENTS: usize = 4_096;

/// A command of the table, with the right number of arguments.
pub(super) struct LocalCall {
    pub(super) name: &'static str,
    /// The arguments after the name and the subcommand.
    pub(super) arguments: Vec<Bytes>,
}

fn find(name: &str) -> Option<(&'static str, i8)> {
    LOCAL.iter().find(|(known, _)| *known == name).copied()
}

/// Whether the table has this command, whose name is in lower case.
pub(in crate::server) fn is_local_command(name: &str) -> bool {
    find(name).is_some()
}

fn runs_script(name: &str) -> bool {
    matches!(name, "eval" | "evalsha" | "eval_ro" | "evalsha_ro")
}

fn is_read_only_script(name: &str) -> bool {
    matches!(name, "eval_ro" | "evalsha_ro")
}

fn subcommands(name: &str) -> impl Iterator<Item = &'static str> {
    LOCAL.iter().filter_map(move |(known, _)| known.strip_prefix(name)?.strip_prefix('|'))
}

impl LocalCall {
    pub(super) fn new(word: &[u8], mut arguments: Vec<Bytes>) -> Result<Self, Reply> {
        let found = find(&option(word)).filter(|(name, _)| !name.contains('|'));
        let (mut name, mut arity) = found.ok_or_else(|| Reply::unknown_command(word, &arguments))?;
        let count = arguments.len();
        if count > 0 && subcommands(name).next().is_some() {
            let word = arguments.remove(0);
            (name, arity) = find(&format!("{name}|{}", option(&word))).ok_or_else(|| {
                let (word, name) = (Reply::quote(&word), name.to_ascii_uppercase());
                Reply::error(format!("ERR unknown subcommand '{word}'. Try {name} HELP."))
            })?;
        }
        table::check_arity(name, arity, count)?;
        if count > MAX_ARGUMENTS && !runs_script(name) {
            Err(Reply::wrong_count(name))
        } else {
            Ok(Self { name, arguments })
        }
    }

    /// The name without the subcommand. Each `HELP` counts as `COMMAND`, since this table answers it.
    pub(super) fn family(&self) -> &'static str {
        match self.name.split_once('|') {
            Some((_, "help")) => "command",
            Some((family, _)) => family,
            None => self.name,
        }
    }

    /// Whether the command runs at once after `MULTI` too.
    pub(super) fn is_immediate(&self) -> bool {
        matches!(self.name, "multi" | "exec" | "discard" | "quit" | "reset")
    }

    pub(super) fn runs_script(&self) -> bool {
        runs_script(self.name)
    }

    pub(super) fn is_read_only_script(&self) -> bool {
        is_read_only_script(self.name)
    }

    pub(super) fn is_about_scripts(&self) -> bool {
        self.runs_script() || self.family() == "script"
    }

    /// Answers `COMMAND` and its subcommands, and each `HELP`.
    pub(super) fn describe_commands(&self) -> Reply {
        let local = LOCAL.iter().map(|(name, _)| *name).filter(|name| !name.contains('|'));
        let names = COMMANDS.iter().map(|command| command.name).chain(local);
        match (self.name.split_once('|'), self.arguments.as_slice()) {
            (Some((family, "help")), _) => {
                let line = |name| Reply::Status(format!("{family} {name}").to_ascii_uppercase().into());
                Reply::Array(subcommands(family).map(line).collect())
            }
            (Some((_, "count")), _) => Reply::count(names.count()),
            (Some((_, "list")), _) => Reply::Array(names.map(Reply::bulk).collect()),
            (Some((_, "docs")), _) => Reply::Map(Vec::new()),
            (Some((_, "getkeys")), [name, arguments @ ..]) => keys_of(name, arguments),
            (_, []) => Reply::Array(names.map(describe).collect()),
            (_, asked) => Reply::Array(asked.iter().map(|name| describe(&option(name))).collect()),
        }
    }
}

fn keys_of(name: &[u8], arguments: &[Bytes]) -> Reply {
    if runs_script(&option(name)) && arguments.len() >= 2 {
        let (keys, _) = split_keys(&arguments[1..]).unwrap_or_default();
        return Reply::Array(keys.iter().cloned().map(Reply::Bulk).collect());
    }
    match Call::new(name, arguments.to_vec()) {
        Ok(call) if call.keys().next().is_some() => Reply::Array(call.keys().cloned().map(Reply::Bulk).collect()),
        Err(_) if table::find(name).is_some() => Reply::error("ERR Invalid number of arguments specified for command"),
        Err(_) if find(&option(name)).is_none() => Reply::error("ERR Invalid command specified"),
        _ => Reply::error("ERR The command has no key arguments"),
    }
}

fn describe(name: &str) -> Reply {
    let (arity, flags, keys): (_, &[_], _) = match (table::find(name.as_bytes()), find(name)) {
        (Some(command), _) => (command.arity, if command.writes { &["write"] } else { &["readonly"] }, command.keys),
        (None, Some((_, arity))) if is_read_only_script(name) => (arity, &["readonly", "movablekeys"], Keys::None),
        (None, Some((_, arity))) if runs_script(name) => (arity, &["movablekeys"], Keys::None),
        (None, Some((_, arity))) => (arity, &["fast"], Keys::None),
        (None, None) => return Reply::Nil,
    };
    let first_last_and_step = match keys {
        Keys::None => [0, 0, 0],
        Keys::First => [1, 1, 1],
        Keys::FirstTwo => [1, 2, 1],
        Keys::All => [1, -1, 1],
        Keys::Pairs => [1, -1, 2],
    };
    let mut fields =
        vec![Reply::bulk(name), Reply::count(arity), Reply::Set(flags.iter().copied().map(Reply::status).collect())];
    fields.extend(first_last_and_step.map(Reply::Integer));
    // Categories, tips, key specifications and subcommands.
    fields.resize(10, Reply::Set(Vec::new()));
    Reply::Array(fields)
}
