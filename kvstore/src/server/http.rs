//! The little HTTP that the operators' port needs: requests without a body, and replies of a known length.

use std::io;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::mpsc;
use tokio::time::timeout;

use super::transport::{Stream, send};

/// The longest head of a request, in bytes.
const LONGEST_HEAD: usize = 8 << 10;
/// The longest time for a short reply to go.
const SLOWEST: Duration = Duration::from_secs(10);
/// The longest time for a piece of a long reply to go. Its receiver may have to wait for a disk.
const SLOWEST_PIECE: Duration = Duration::from_secs(60);
const CLOSE: &str = "connection: close";

/// The head of a request.
pub(super) struct Head {
    pub(super) method: String,
    pub(super) target: String,
    headers: Vec<(String, Vec<u8>)>,
}

impl Head {
    /// The value of the first header of this name, in any case.
    pub(super) fn header(&self, name: &str) -> Option<&[u8]> {
        let found = self.headers.iter().find(|(known, _)| known.eq_ignore_ascii_case(name));
        found.map(|(_, value)| value.as_slice())
    }

    /// The target without its query.
    pub(super) fn path(&self) -> &str {
        self.target.split('?').next().unwrap_or_default()
    }

    /// Reads one head. Bytes that came with it are dropped: a client sends its next request after the reply. Returns
    /// `None` if the connection ends before the first byte.
    ///
    /// # Errors
    /// Says what is wrong with the request or the connection.
    pub(super) async fn read(stream: &mut Stream) -> Result<Option<Self>, String> {
        let mut bytes = Vec::new();
        let mut piece = [0; 1024];
        loop {
            let count = match stream.read(&mut piece).await {
                Ok(0) | Err(_) if bytes.is_empty() => return Ok(None),
                Ok(0) => return Err("it ended in the middle".to_owned()),
                read => read.map_err(|error| error.to_string())?,
            };
            bytes.extend_from_slice(&piece[..count]);
            if let Some(head) = Self::parse(&bytes)? {
                return Ok(Some(head));
            }
            if bytes.len() >= LONGEST_HEAD {
                return Err("the head is too long".to_owned());
            }
        }
    }

    /// Returns `None` if the head is not complete yet.
    pub(super) fn parse(bytes: &[u8]) -> Result<Option<Self>, String> {
        let mut headers = [httparse::EMPTY_HEADER; 64];
        let mut request = httparse::Request::new(&mut headers);
        let status = request.parse(bytes).map_err(|error| format!("no HTTP: {error}"))?;
        Ok(status.is_complete().then(|| Self {
            method: request.method.unwrap_or_default().to_owned(),
            target: request.path.unwrap_or_default().to_owned(),
            headers: request.headers.iter().map(|header| (header.name.to_owned(), header.value.to_vec())).collect(),
        }))
    }
}

/// A reply.
#[derive(Debug)]
pub(super) struct Reply {
    pub(super) status: u16,
    /// The type of `body`.
    pub(super) kind: &'static str,
    pub(super) body: Body,
}

/// The body of a reply.
#[derive(Debug)]
pub(super) struct Body {
    /// Its beginning. A short body has nothing else.
    bytes: Vec<u8>,
    /// The length of the rest, and its pieces as they are made.
    rest: Option<(u64, mpsc::Receiver<Vec<u8>>)>,
}

impl Body {
    /// A body of `length` bytes that is never whole in memory.
    pub(super) fn in_pieces(length: u64, pieces: mpsc::Receiver<Vec<u8>>) -> Self {
        Self { bytes: Vec::new(), rest: Some((length, pieces)) }
    }
}

impl From<String> for Body {
    fn from(text: String) -> Self {
        Self { bytes: text.into(), rest: None }
    }
}

impl Reply {
    /// A line for people.
    pub(super) fn plain(status: u16, text: impl Into<String>) -> Self {
        Self { status, kind: "text/plain; charset=utf-8", body: format!("{}\n", text.into()).into() }
    }

    /// The body as a line of text.
    pub(super) fn line(&self) -> String {
        String::from_utf8_lossy(&self.body.bytes).trim_end().to_owned()
    }

    /// The bytes of a short reply, after which the connection is closed.
    pub(super) fn encode(&self) -> Vec<u8> {
        [self.head(CLOSE).as_bytes(), &self.body.bytes].concat()
    }

    /// Writes the reply, and ends the connection. The reply to a `HEAD` request has no body.
    pub(super) async fn finish(self, has_body: bool, stream: &mut Stream) -> io::Result<()> {
        match has_body {
            true => self.write_with(CLOSE, stream).await?,
            false => timeout(SLOWEST, send(stream, self.head(CLOSE).as_bytes())).await??,
        }
        timeout(SLOWEST, stream.shutdown()).await?
    }

    fn head(&self, header: &str) -> String {
        let Self { status, kind, body } = self;
        let length = body.bytes.len() as u64 + body.rest.as_ref().map_or(0, |(length, _)| *length);
        let reason = reason(*status);
        format!("HTTP/1.1 {status} {reason}\r\ncontent-type: {kind}\r\ncontent-length: {length}\r\n{header}\r\n\r\n")
    }

    /// Writes the reply with one more header line.
    ///
    /// # Errors
    /// Where the connection breaks, or is too slow.
    pub(super) async fn write_with(self, header: &str, stream: &mut Stream) -> io::Result<()> {
        timeout(SLOWEST, send(stream, &[self.head(header).as_bytes(), &self.body.bytes].concat())).await??;
        let Some((_, mut pieces)) = self.body.rest else { return Ok(()) };
        while let Some(piece) = pieces.recv().await {
            timeout(SLOWEST_PIECE, send(stream, &piece)).await??;
        }
        Ok(())
    }
}

fn reason(status: u16) -> &'static str {
    match status {
        200 => "OK",
        400 => "Bad Request",
        401 => "Unauthorized",
        403 => "Forbidden",
        404 => "Not Found",
        408 => "Request Timeout",
        409 => "Conflict",
        421 => "Misdirected Request",
        503 => "Service Unavailable",
        504 => "Gateway Timeout",
        _ => "Internal Server Error",
    }
}
