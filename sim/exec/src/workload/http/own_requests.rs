//! The request of a probe, an operation or a check. It has a connection to itself, and follows no redirect.

use std::io::ErrorKind;
use std::net::SocketAddrV4;

use sim::os::{Network, SocketId};

use super::messages::{End, Response, head_for};
use super::text_of;
use crate::cluster::{Machine, OwnRequest, parts_of_request, parts_of_url};
use crate::workload::connections::{LONGEST_REPLY, connect};

pub(crate) struct Fetch {
    pub(crate) socket: SocketId,
    unsent: Vec<u8>,
    reply: Vec<u8>,
    /// The reply to `HEAD` has no body.
    has_body: bool,
    expected: Option<String>,
}

impl Fetch {
    pub(crate) fn begin(own: &OwnRequest, machine: Machine<'_>, network: &mut Network, now_ns: u64) -> Self {
        let (text, workload) = (machine.fill(&own.request), &machine.cluster.workload);
        let [method, path, body] = parts_of_request(&text);
        let own_address = machine.address_of(machine.node).to_string();
        let (host, port, path) = parts_of_url(path).unwrap_or((&own_address, workload.port.unwrap_or_default(), path));
        let mut headers = workload.headers.clone();
        headers.retain(|name, _| !own.headers.keys().any(|other| other.eq_ignore_ascii_case(name)));
        headers.extend(own.headers.iter().map(|(name, value)| (name.clone(), machine.fill(value))));
        let head = head_for([method, path, body], &format!("{host}:{port}"), &headers, true);
        // No packet reaches an address that no machine has.
        let address = machine.address_named(host).unwrap_or(std::net::Ipv4Addr::new(10, 255, 255, 255));
        Self {
            socket: connect(network, SocketAddrV4::new(address, port), now_ns),
            unsent: (head + body).into_bytes(),
            reply: Vec::new(),
            has_body: !method.eq_ignore_ascii_case("HEAD"),
            expected: own.expect.as_ref().map(|text| machine.fill(text)),
        }
    }

    /// Sends and receives what the socket allows. Once the request has ended, returns the reply or what has gone wrong.
    pub(crate) fn advance(&mut self, network: &mut Network, now_ns: u64) -> Option<Result<String, String>> {
        while !self.unsent.is_empty() {
            match network.send(self.socket, &self.unsent, None) {
                Ok(count) => drop(self.unsent.drain(..count)),
                Err(ErrorKind::WouldBlock) => break,
                Err(error) => return Some(Err(error.to_string())),
            }
            network.deliver_locally(now_ns);
        }
        loop {
            let bytes = match network.receive(self.socket, usize::MAX, false) {
                Ok((bytes, _)) => bytes,
                Err(error) => return (error != ErrorKind::WouldBlock).then(|| Err(error.to_string())),
            };
            self.reply.extend(&bytes);
            let is_whole = |end| end == End::Reached || !self.has_body || end == End::Unmarked && bytes.is_empty();
            match Response::parse(&self.reply) {
                Ok(Some(response)) if is_whole(response.end) => return Some(self.judge(&response)),
                Err(why) => return Some(Err(format!("the reply is not HTTP: {why}"))),
                _ if bytes.is_empty() => return Some(Err("the server has closed the connection".to_owned())),
                _ if self.reply.len() > LONGEST_REPLY => return Some(Err("the reply has more than 16 MiB".to_owned())),
                _ => network.deliver_locally(now_ns),
            }
        }
    }

    fn judge(&self, Response { status, body, .. }: &Response) -> Result<String, String> {
        let text = format!("{:.300}", text_of(*status, body).replace(char::is_control, " "));
        match &self.expected {
            _ if !(200..300).contains(status) => Err(text),
            Some(part) if !String::from_utf8_lossy(body).contains(part) => {
                Err(format!("no {part:?} in the reply {text}"))
            }
            _ => Ok(text),
        }
    }
}
