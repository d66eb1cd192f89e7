//! One request of `kvstore admin` to the operators' port of one server.

use std::io::{self, Read};
use std::time::Duration;

use kvstore::client::{Tls, Transport};
use kvstore::server::handshake::{OperatorNonce, Secret};

const SLOWEST_CONNECT: Duration = Duration::from_secs(5);
/// The longest silence of a server. It has answered `/status` just before a command, so it is probably only slow.
const LONGEST_SILENCE: Duration = Duration::from_secs(60);
/// The longest head of a reply, in bytes.
const LONGEST_HEAD: usize = 8 << 10;

/// What an operator needs to be let in.
#[derive(Clone, Default)]
pub(super) struct Access {
    /// The cluster's secret, or the clients' password if it has none.
    pub(super) secret: Option<Vec<u8>>,
    pub(super) tls: Option<Tls>,
}

/// What a server answered.
pub(super) struct Reply {
    pub(super) status: u16,
    pub(super) body: Vec<u8>,
}

impl Reply {
    /// The body as text.
    pub(super) fn text(&self) -> String {
        String::from_utf8_lossy(&self.body).trim_end().to_owned()
    }
}

/// Sends a request to the server at `address`, and returns its whole reply.
pub(super) fn ask(address: &str, method: &str, target: &str, access: &Access) -> io::Result<Reply> {
    Exchange::begin(address, method, target, access)?.reply()
}

/// A request whose reply has begun to arrive. Reading gives the body.
pub(super) struct Exchange {
    transport: Transport,
    pub(super) status: u16,
    /// The length of the body.
    pub(super) length: u64,
    /// The server's challenge: it wants a proof that the sender knows the secret.
    nonce: Option<OperatorNonce>,
}

impl Exchange {
    /// Sends a request, and proves that the sender knows the secret if the server asks for that.
    pub(super) fn begin(address: &str, method: &str, target: &str, access: &Access) -> io::Result<Self> {
        let transport = Transport::open(address, access.tls.as_ref(), SLOWEST_CONNECT)?;
        transport.set_patience(LONGEST_SILENCE)?;
        let mut exchange = Self { transport, status: 0, length: 0, nonce: None };
        exchange.send(method, target, "")?;
        if let (401, Some(nonce), Some(secret)) = (exchange.status, exchange.nonce, &access.secret) {
            exchange.reply()?;
            let proof = Secret::new(secret).prove_operator(&nonce, method, target);
            exchange.send(method, target, &format!("authorization: kvstore {proof}\r\n"))?;
        }
        Ok(exchange)
    }

    /// Reads the whole body.
    pub(super) fn reply(&mut self) -> io::Result<Reply> {
        let (mut body, length) = (Vec::new(), self.length);
        self.take(length).read_to_end(&mut body)?;
        Ok(Reply { status: self.status, body })
    }

    /// Sends a request with these further `headers`, and reads the head of its reply.
    fn send(&mut self, method: &str, target: &str, headers: &str) -> io::Result<()> {
        // Servers without a secret refuse host names that they do not know, so the header has the IP address.
        let host = self.transport.server()?;
        self.transport.send(format!("{method} {target} HTTP/1.1\r\nhost: {host}\r\n{headers}\r\n").as_bytes())?;
        let mut head = Vec::new();
        // Byte by byte, so that the body stays in the connection.
        while !self.parse(&head).map_err(|error| io::Error::other(format!("no HTTP: {error}")))? {
            if head.len() == LONGEST_HEAD {
                return Err(io::Error::other("no HTTP: the head is too long"));
            }
            self.take(1).read_to_end(&mut head)?;
        }
        Ok(())
    }

    /// Returns false if the head is not complete yet.
    fn parse(&mut self, head: &[u8]) -> Result<bool, httparse::Error> {
        let mut headers = [httparse::EMPTY_HEADER; 32];
        let mut response = httparse::Response::new(&mut headers);
        let is_complete = response.parse(head)?.is_complete();
        let header = |name: &str| {
            let found = response.headers.iter().find(|header| header.name.eq_ignore_ascii_case(name));
            found.map(|header| header.value)
        };
        self.status = response.code.unwrap_or_default();
        self.length = header("content-length").and_then(|value| str::from_utf8(value).ok()?.parse().ok()).unwrap_or(0);
        self.nonce = header("www-authenticate").and_then(OperatorNonce::from_header);
        Ok(is_complete)
    }
}

/// The end of the connection is an error, so a caller asks only for bytes that the server has announced.
impl Read for Exchange {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match self.transport.receive(buffer) {
            Ok(0) => Err(io::Error::other("the server hung up before its reply was complete")),
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                Err(io::Error::other(format!("the server has sent nothing for {LONGEST_SILENCE:?}")))
            }
            received => received,
        }
    }
}
