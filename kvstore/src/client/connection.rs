//! One connection to one server.

use std::time::Duration;
use std::{fmt, io};

use bytes::BytesMut;
use redis_protocol::resp2::encode::extend_encode;
use redis_protocol::resp2::types::BytesFrame as Frame;

use super::transport::{Tls, Transport};
use crate::tls::NEEDS_TLS;

/// What a client needs to be let in.
#[derive(Default)]
pub(super) struct Access {
    pub(super) password: Option<Vec<u8>>,
    pub(super) tls: Option<Tls>,
}

impl fmt::Debug for Access {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Access").field("password", &self.password.is_some()).field("tls", &self.tls.is_some()).finish()
    }
}

/// What a server says before it closes a connection for which it has no place. Redis has the same words.
pub(crate) const TOO_MANY_CLIENTS: &str = "max number of clients reached";

/// Why a server refuses a client on another machine. Its reply begins with `DENIED`, as in Redis's protected mode.
pub(crate) const PROTECTED: &str = "this server has no password, so it refuses clients on other machines. Start it \
    with --password-file, or with --tls-auth-clients. If you trust everybody who can reach it, start it with \
    --open-to-all";

#[derive(Debug)]
pub(super) struct Connection {
    transport: Transport,
    input: BytesMut,
}

impl Connection {
    /// An error of the kind `PermissionDenied` means that this client and the server do not accept each other.
    pub(super) fn open(address: &str, access: &Access, patience: Duration) -> io::Result<Self> {
        let transport = Transport::open(address, access.tls.as_ref(), patience)?;
        let mut connection = Self { transport, input: BytesMut::new() };
        if let Some(password) = &access.password {
            // With the user's name, a server that has no password yet accepts it too.
            connection.prepare(&[b"AUTH", b"default", password], patience)?;
        }
        // A command that waits for an election would time out here, with an unknown outcome.
        connection.prepare(&[b"CLIENT", b"NO-WAIT"], patience)?;
        Ok(connection)
    }

    /// Sends a command that sets the connection up. Other errors than these are dropped, since they may quote the
    /// password.
    fn prepare(&mut self, words: &[&[u8]], patience: Duration) -> io::Result<()> {
        let problem = match self.ask(words, patience)? {
            Frame::Error(error) if error.starts_with("WRONGPASS") => "WRONGPASS the password is wrong",
            Frame::Error(error) if error.starts_with("NOAUTH") => "NOAUTH it needs a password: see --password-file",
            Frame::Error(error) if error.starts_with("DENIED") => PROTECTED,
            Frame::Error(error) if error.ends_with(NEEDS_TLS) => NEEDS_TLS,
            Frame::Error(error) if error.ends_with(TOO_MANY_CLIENTS) => return Err(io::Error::other(TOO_MANY_CLIENTS)),
            _ => return Ok(()),
        };
        Err(io::Error::new(io::ErrorKind::PermissionDenied, problem))
    }

    /// Sends a command and waits for its answer. After an error, the connection is of no use.
    pub(super) fn ask(&mut self, words: &[&[u8]], patience: Duration) -> io::Result<Frame> {
        let command = Frame::Array(words.iter().map(|word| Frame::BulkString(word.to_vec().into())).collect());
        let mut output = BytesMut::new();
        extend_encode(&mut output, &command, false).map_err(io::Error::other)?;
        self.transport.set_patience(patience)?;
        self.transport.send(&output)?;
        let mut piece = vec![0; 16 << 10];
        loop {
            match redis_protocol::resp2::decode::decode_bytes_mut(&mut self.input) {
                Ok(Some((frame, _, _))) => return Ok(frame),
                Ok(None) => {}
                Err(problem) => return Err(io::Error::other(problem)),
            }
            match self.transport.receive(&mut piece)? {
                0 => return Err(io::ErrorKind::UnexpectedEof.into()),
                count => self.input.extend_from_slice(&piece[..count]),
            }
        }
    }
}
