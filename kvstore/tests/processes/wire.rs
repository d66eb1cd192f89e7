//! A client that shows the bytes of the Redis protocol.

use std::io::{Read, Write};
use std::net::TcpStream;

use super::cluster::{Cluster, PATIENCE};

/// A connection to the clients' port.
pub(super) struct Client(pub(super) TcpStream);

impl Client {
    pub(super) fn connect(cluster: &Cluster, id: u64) -> Self {
        Self::at(cluster.ports(id).clients)
    }

    pub(super) fn at(port: u16) -> Self {
        let stream = TcpStream::connect(("127.0.0.1", port)).expect("a server");
        stream.set_read_timeout(Some(PATIENCE)).expect("a socket");
        stream.set_write_timeout(Some(PATIENCE)).expect("a socket");
        Self(stream)
    }

    pub(super) fn send(&mut self, words: &[&[u8]]) {
        self.0.write_all(&command(words)).expect("sent");
    }

    /// Sends a command, and expects its whole reply to be `expected`.
    pub(super) fn expect(&mut self, words: &[&[u8]], expected: &str) {
        self.send(words);
        self.expect_reply(expected);
    }

    pub(super) fn expect_reply(&mut self, expected: &str) {
        assert_eq!(String::from_utf8_lossy(&self.read(expected.len())), expected);
    }

    pub(super) fn read(&mut self, length: usize) -> Vec<u8> {
        let mut reply = vec![0; length];
        self.0.read_exact(&mut reply).expect("a reply");
        reply
    }

    pub(super) fn line(&mut self) -> String {
        let mut line = Vec::new();
        while !line.ends_with(b"\r\n") {
            line.extend(self.read(1));
        }
        String::from_utf8(line).expect("text").trim_end_matches("\r\n").to_owned()
    }

    /// Sends a command as people type it, and returns the reply.
    pub(super) fn ask(&mut self, line: &str) -> String {
        self.0.write_all(format!("{line}\r\n").as_bytes()).expect("sent");
        self.reply()
    }

    /// The next reply, with `|` for its line ends, and with escapes for other special bytes in its strings.
    pub(super) fn reply(&mut self) -> String {
        let first = self.line();
        let rest = match (first.as_bytes()[0], first[1..].parse::<usize>()) {
            (b'$' | b'=', Ok(length)) => {
                vec![self.read(length + 2).strip_suffix(b"\r\n").expect("a line end").escape_ascii().to_string()]
            }
            (b'*' | b'~', Ok(count)) => (0..count).map(|_| self.reply()).collect(),
            (b'%', Ok(count)) => (0..2 * count).map(|_| self.reply()).collect(),
            _ => Vec::new(),
        };
        [vec![first], rest].concat().join("|")
    }

    /// What comes until the server hangs up.
    pub(super) fn rest(mut self) -> String {
        let mut rest = Vec::new();
        // The server may hang up before it has read everything.
        let _ = self.0.read_to_end(&mut rest);
        String::from_utf8_lossy(&rest).into_owned()
    }
}

pub(super) fn command(words: &[&[u8]]) -> Vec<u8> {
    let mut bytes = format!("*{}\r\n", words.len()).into_bytes();
    for word in words {
        bytes.extend(format!("${}\r\n", word.len()).bytes());
        bytes.extend_from_slice(word);
        bytes.extend(b"\r\n");
    }
    bytes
}
