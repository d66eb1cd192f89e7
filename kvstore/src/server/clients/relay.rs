//! Passes a write on to the leader's port for clients, while some member runs an older version. Such a leader does not know the
//! messages by which followers forward otherwise.

use std::sync::Arc;

use bytes::{Bytes as Wire, BytesMut};
use raft_core::NodeId;
use tokio::io::{AsyncReadExt, ReadHalf};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;

use super::asking::{no_leader, unknown};
use super::replies::Replies;
use super::{Clients, Closed, LONGEST_ANSWER, SLOWEST};
use crate::limit_kind::LimitKind;
use crate::server::ports::resolve;
use crate::server::transport::Stream;
use crate::transaction::Reply;

/// The most bytes of a leader's reply that this server has at once.
const PIECE: usize = 64 << 10;

/// The connection to the latest leader.
#[derive(Debug)]
pub(super) struct WayToLeader {
    way: Option<Way>,
    /// The connection takes a file descriptor, and so the place of a client.
    free_places: Arc<Semaphore>,
}

#[derive(Debug)]
struct Way {
    leader: NodeId,
    input: ReadHalf<Stream>,
    output: Replies,
    _place: OwnedSemaphorePermit,
}

impl WayToLeader {
    pub(super) fn new(free_places: Arc<Semaphore>) -> Self {
        Self { way: None, free_places }
    }

    /// Asks the leader in the client's place, and sends what it says to the client piece by piece.
    pub(super) async fn pass_on(
        &mut self,
        server: &Clients,
        command: &[Wire],
        replies: &mut Replies,
    ) -> Result<(), Closed> {
        let Some(leader) = server.leadership.borrow().leader else {
            return replies.send(no_leader()).await;
        };
        let known = self.way.take().filter(|way| way.leader == leader);
        let way = match known {
            Some(way) => Some(way),
            None => {
                let Ok(place) = self.free_places.clone().try_acquire_owned() else {
                    return replies
                        .send(Reply::over(LimitKind::Clients, "TRYAGAIN this server has too many connections"))
                        .await;
                };
                Box::pin(timeout(SLOWEST, connect(server, leader, replies, place))).await.ok().flatten()
            }
        };
        let Some(mut way) = way else {
            // Nothing was sent.
            return replies.send(Reply::error("CLUSTERDOWN the leader cannot be reached")).await;
        };
        let command = Reply::Array(command.iter().map(|word| Reply::Bulk((**word).into())).collect());
        match way.ask(command).await {
            Some(first) => {
                way.relay(first, replies).await?;
                self.way = Some(way);
                Ok(())
            }
            None => replies.send(unknown()).await,
        }
    }
}

/// Connects as a client would: with TLS and the password, if this server has them.
async fn connect(server: &Clients, leader: NodeId, replies: &Replies, place: OwnedSemaphorePermit) -> Option<Way> {
    let address = server.book.get(leader)?.clients;
    let mut stream = None;
    for resolved in resolve(&address, false).await.ok()? {
        if stream.is_none() {
            stream = Stream::connect(&address, resolved, &server.security).await.ok();
        }
    }
    let (input, output) = tokio::io::split(stream?.0);
    let mut way = Way {
        leader,
        input,
        output: Replies::new(output, None, replies.memory().clone(), server.metrics.clone()),
        _place: place,
    };
    if let Some(passwords) = server.security.passwords() {
        let words = [b"AUTH".as_slice(), b"default", &passwords.first];
        // The reply does not matter. A leader without a password may not know the command, and one with another refuses the next.
        let mut reply = way.ask(Reply::Array(words.map(|word| Reply::Bulk(word.into())).into())).await?;
        while !reply.ends_with(b"\n") {
            reply.clear();
            way.input.read_buf(&mut reply).await.ok().filter(|count| *count > 0)?;
        }
    }
    Some(way)
}

impl Way {
    /// Sends a command, and returns the first piece of the reply.
    async fn ask(&mut self, command: Reply) -> Option<BytesMut> {
        let asked = async {
            self.output.send(command).await.ok()?;
            self.output.flush().await.ok()?;
            let mut piece = BytesMut::with_capacity(PIECE);
            let count = self.input.read_buf(&mut piece).await.ok()?;
            (count > 0).then_some(piece)
        };
        timeout(LONGEST_ANSWER, asked).await.ok()?
    }

    /// Sends a reply to the client while it comes. Where it breaks off, the client's connection must end: a part was sent.
    async fn relay(&mut self, mut piece: BytesMut, replies: &mut Replies) -> Result<(), Closed> {
        let mut reply = ReplyEnd::default();
        loop {
            let is_over = reply.is_in(&piece).ok_or("the leader's answer makes no sense")?;
            replies.send_encoded(&piece).await?;
            if is_over {
                return Ok(());
            }
            piece.clear();
            match timeout(SLOWEST, self.input.read_buf(&mut piece)).await {
                Ok(Ok(count)) if count > 0 => {}
                _ => return Err("the leader's answer broke off".into()),
            }
        }
    }
}

/// Finds the end of one reply (RESP2) without keeping it.
#[derive(Debug)]
struct ReplyEnd {
    /// How many frames are still to come.
    frames: u64,
    /// How many bytes are still to come of a bulk string and its end of line.
    rest_of_string: u64,
    /// What has come of the line that begins a frame.
    line: Vec<u8>,
}

impl Default for ReplyEnd {
    fn default() -> Self {
        Self { frames: 1, rest_of_string: 0, line: Vec::new() }
    }
}

impl ReplyEnd {
    /// Whether the reply ends with these bytes, which follow those given before. `None` where it is none, or where more follows.
    fn is_in(&mut self, mut bytes: &[u8]) -> Option<bool> {
        while !bytes.is_empty() {
            if self.frames == 0 {
                return None;
            }
            if self.rest_of_string > 0 {
                let count = bytes.len().min(usize::try_from(self.rest_of_string).unwrap_or(usize::MAX));
                bytes = &bytes[count..];
                self.rest_of_string -= count as u64;
                self.frames -= u64::from(self.rest_of_string == 0);
                continue;
            }
            let end = bytes.iter().position(|byte| *byte == b'\n');
            let (line, rest) = bytes.split_at(end.map_or(bytes.len(), |end| end + 1));
            // Only lengths are looked at. A long text is passed on, and not kept.
            self.line.extend_from_slice(&line[..line.len().min(32_usize.saturating_sub(self.line.len()))]);
            bytes = rest;
            if end.is_some() {
                self.end_line()?;
            }
        }
        Some(self.frames == 0)
    }

    fn end_line(&mut self) -> Option<()> {
        let (kind, number) = self.line.split_first()?;
        let number = std::str::from_utf8(number).ok().and_then(|number| number.trim_end().parse::<i64>().ok());
        match kind {
            b'+' | b'-' | b':' => self.frames -= 1,
            // A negative length stands for no string.
            b'$' => match u64::try_from(number?) {
                Ok(length) => self.rest_of_string = length.checked_add(2)?,
                Err(_) => self.frames -= 1,
            },
            b'*' => self.frames = (self.frames - 1).checked_add(u64::try_from(number?).unwrap_or(0))?,
            _ => return None,
        }
        self.line.clear();
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_end_of_a_reply_is_found_however_it_is_cut() {
        let long = format!("-ERR {}\r\n", "x".repeat(100));
        for reply in [
            "+OK\r\n",
            &long,
            ":-7\r\n",
            "$-1\r\n",
            "$0\r\n\r\n",
            "*0\r\n",
            "*2\r\n$1\r\n0\r\n*2\r\n$4\r\na\r\nb\r\n$-1\r\n",
        ] {
            for size in 1..=reply.len() {
                let mut end = ReplyEnd::default();
                let found: Vec<_> = reply.as_bytes().chunks(size).map(|piece| end.is_in(piece)).collect();
                let (last, before) = found.split_last().expect("a reply");
                assert!(*last == Some(true) && before.iter().all(|is| *is == Some(false)), "{reply:?} in {size}");
                assert_eq!(end.is_in(b"+"), None);
            }
        }
    }

    #[test]
    fn what_is_no_reply_is_refused() {
        for nonsense in ["HTTP/1.1 200 OK\r\n", "$x\r\n", "*\r\n", "\r\n", "+OK\r\n+OK\r\n"] {
            assert_eq!(ReplyEnd::default().is_in(nonsense.as_bytes()), None, "{nonsense:?}");
        }
    }
}
