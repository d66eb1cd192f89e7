//! The settings of a connection, and the commands that show and change them.

use std::net::SocketAddr;
use std::sync::Arc;

use bytes::Bytes as Wire;
use tracing::warn;

use super::about::{REDIS_VERSION, map};
use super::catalogue::LocalCall;
use crate::Bytes;
use crate::server::security::Security;
use crate::transaction::{Call, Reply, integer, option, table};

/// The longest name of a client or its library, in bytes.
const LONGEST_NAME: usize = 1 << 10;

pub(super) struct Profile {
    id: u64,
    /// The client's address, and the server's address to which it has connected.
    pub(super) address: SocketAddr,
    local_address: SocketAddr,
    name: String,
    library: String,
    library_version: String,
    pub(super) speaks_resp3: bool,
    /// After `READONLY`, a follower that redirects clients answers reads itself.
    pub(super) reads_here: bool,
    security: Security,
    /// The client has given the password, or the server has none.
    pub(super) is_authenticated: bool,
    /// Counts this connection among the users of its password.
    _password: Option<Arc<()>>,
    /// Only the first wrong password of a connection is logged.
    has_failed_to_authenticate: bool,
}

impl Profile {
    pub(super) fn new(id: u64, address: SocketAddr, local_address: SocketAddr, security: Security) -> Self {
        Self {
            id,
            address,
            local_address,
            name: String::new(),
            library: String::new(),
            library_version: String::new(),
            speaks_resp3: false,
            reads_here: false,
            is_authenticated: !security.has_password(),
            security,
            _password: None,
            has_failed_to_authenticate: false,
        }
    }

    /// `RESET`, after which the client must authenticate again.
    pub(super) fn reset(&mut self) {
        *self = Self::new(self.id, self.address, self.local_address, self.security.clone());
    }

    /// Every command passes here first. Before the password, only four are allowed.
    pub(super) fn check_access(&self, words: &[Wire]) -> Result<(), Reply> {
        let Some((name, rest)) = words.split_first().filter(|_| !self.is_authenticated) else { return Ok(()) };
        let lowercase = option(name);
        if matches!(lowercase.as_str(), "auth" | "hello" | "quit" | "reset") {
            return Ok(());
        }
        // Redis reports an unknown command or a wrong number of arguments first.
        let arguments = rest.iter().map(|word| Bytes::from(&**word)).collect();
        if table::find(name).is_some() {
            Call::parse(name, arguments)?;
        } else if !lowercase.starts_with("kv.") {
            LocalCall::new(name, arguments)?;
        }
        Err(Reply::error("NOAUTH Authentication required."))
    }

    /// The server has one user. Like a Redis without a password, it then takes any password for that user.
    fn authenticate(&mut self, user: &[u8], given: &[u8]) -> Result<(), Reply> {
        let (passwords, usage) = (self.security.passwords(), &self.security.sources().usage);
        let found = passwords.as_ref().map(|passwords| usage.find(&passwords.hashes, |hash| hash.is(given)));
        if found.is_none_or(|found| found.is_some()) && user == b"default" {
            self._password = found.flatten().map(|password| usage.hold(password));
            self.is_authenticated = true;
            return Ok(());
        }
        if !std::mem::replace(&mut self.has_failed_to_authenticate, true) {
            warn!(address = %self.address, "a client has given a wrong user or password");
        }
        Err(Reply::error("WRONGPASS invalid username-password pair or user is disabled."))
    }

    pub(super) fn answer(&mut self, call: &LocalCall, is_leader: bool) -> Result<Reply, Reply> {
        match (call.name, call.arguments.as_slice()) {
            ("ping", []) => return Ok(Reply::status("PONG")),
            ("ping" | "echo", [text]) => return Ok(Reply::Bulk(text.clone())),
            ("ping", _) => return Err(Reply::wrong_count("ping")),
            ("hello", words) => return self.hello(words, is_leader),
            ("client|id", _) => return Ok(Reply::count(self.id)),
            ("client|getname", _) => {
                return Ok(if self.name.is_empty() { Reply::Nil } else { Reply::bulk(&self.name) });
            }
            ("client|info", _) => return Ok(self.info()),
            ("client|setname", [name]) => self.name = checked_name("Client names", name)?,
            ("client|setinfo", [what, name]) => match option(what).as_str() {
                "lib-name" => self.library = checked_name("lib-name", name)?,
                "lib-ver" => self.library_version = checked_name("lib-ver", name)?,
                _ => return Err(Reply::error(format!("ERR Unrecognized option '{}'", Reply::quote(what)))),
            },
            // The server evicts neither clients nor keys.
            ("client|no-evict" | "client|no-touch", [mode]) if matches!(option(mode).as_str(), "on" | "off") => {}
            ("select", [database]) if integer(database)? != 0 => {
                return Err(Reply::error("ERR DB index is out of range"));
            }
            ("auth", [_]) if !self.security.has_password() => return Err(no_password()),
            ("auth", [password]) => self.authenticate(b"default", password)?,
            ("auth", [user, password]) => self.authenticate(user, password)?,
            ("readonly" | "readwrite", _) => self.reads_here = call.name == "readonly",
            ("select" | "quit" | "asking", _) => {}
            _ => return Err(Reply::syntax_error()),
        }
        Ok(Reply::OK)
    }

    /// `HELLO [version [AUTH user password] [SETNAME name]]`
    fn hello(&mut self, words: &[Bytes], is_leader: bool) -> Result<Reply, Reply> {
        let version = match words.first().map(|version| integer(version)) {
            None => self.version(),
            Some(Ok(version @ (2 | 3))) => version,
            Some(Ok(_)) => return Err(Reply::error("NOPROTO unsupported protocol version")),
            Some(Err(_)) => return Err(Reply::error("ERR Protocol version is not an integer or out of range")),
        };
        let mut words = words.get(1..).unwrap_or_default();
        while let [word, rest @ ..] = words {
            words = match (option(word).as_str(), rest) {
                ("auth", [user, password, rest @ ..]) => self.authenticate(user, password).map(|()| rest)?,
                ("setname", [name, rest @ ..]) => {
                    self.name = checked_name("Client names", name)?;
                    rest
                }
                _ => return Err(Reply::error(format!("ERR Syntax error in HELLO option '{}'", Reply::quote(word)))),
            };
        }
        if !self.is_authenticated {
            return Err(Reply::error(
                "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO AUTH <user> <pass> \
                 option can be used to authenticate the client and select the RESP protocol version at the same time",
            ));
        }
        self.speaks_resp3 = version == 3;
        Ok(map([
            ("server", Reply::bulk("redis")),
            ("version", Reply::bulk(REDIS_VERSION)),
            ("proto", Reply::Integer(version)),
            ("id", Reply::count(self.id)),
            ("mode", Reply::bulk("cluster")),
            ("role", Reply::bulk(if is_leader { "master" } else { "replica" })),
            ("modules", Reply::Array(Vec::new())),
        ]))
    }

    fn version(&self) -> i64 {
        if self.speaks_resp3 { 3 } else { 2 }
    }

    /// `CLIENT INFO`. Libraries expect the counters of Redis, which are 0 here.
    fn info(&self) -> Reply {
        let Self { id, address, local_address, name, library, library_version, .. } = self;
        Reply::Text(format!(
            "id={id} addr={address} laddr={local_address} fd=0 name={name} age=0 idle=0 flags=N db=0 sub=0 psub=0 ssub=0 \
             multi=-1 qbuf=0 qbuf-free=0 argv-mem=0 multi-mem=0 obl=0 oll=0 omem=0 tot-mem=0 events=r cmd=client|info \
             user=default redir=-1 resp={} lib-name={library} lib-ver={library_version}\n",
            self.version()
        ))
    }
}

fn checked_name(what: &str, name: &[u8]) -> Result<String, Reply> {
    if name.len() > LONGEST_NAME {
        return Err(Reply::error(format!("ERR {what} cannot be longer than {LONGEST_NAME} bytes.")));
    }
    if !name.iter().all(u8::is_ascii_graphic) {
        return Err(Reply::error(format!("ERR {what} cannot contain spaces, newlines or special characters.")));
    }
    Ok(String::from_utf8_lossy(name).into_owned())
}

fn no_password() -> Reply {
    Reply::error(
        "ERR AUTH <password> called without any password configured for the default user. Are you sure your configuration is \
         correct?",
    )
}
