//! Requests over TCP. Each has a connection to itself, which a later request may use again.

use std::io::ErrorKind;
use std::net::{Ipv4Addr, SocketAddrV4};

use sim::os::{Network, SocketId};

use super::{Ended, Reply, Request, http, redis};
use crate::cluster::{Machine, Protocol, Workload};

/// A longer reply is given up.
pub(super) const LONGEST_REPLY: usize = 16 << 20;
/// A machine keeps at most so many unused connections to a server.
const MAX_IDLE: usize = 12;
/// A request follows at most so many redirects.
const MAX_REDIRECTS: u8 = 5;
/// One in so many requests of a client has a pause between its head and its body, as when a library writes them separately.
const PAUSE_ONE_IN: u64 = 4;
const PAUSE_NS: u64 = 1_000_000;

/// What a protocol makes of the bytes of a reply: `None` if they are not complete. Otherwise the reply, and whether the
/// connection may be used again.
pub(super) type Parsed = Option<(Step, bool)>;

/// What follows from a reply.
pub(super) enum Step {
    Ends(Reply),
    Redirect(Redirect),
}

/// A reply that names another server.
#[derive(Default)]
pub(super) struct Redirect {
    /// The reply, for reports.
    pub(super) text: String,
    /// The host and the port. An empty name is the same host. `None` if the client lacks the protocol for them.
    pub(super) server: Option<(String, u16)>,
    /// For HTTP, the new URI.
    pub(super) target: Option<http::Target>,
    /// For Redis, true after `ASK`.
    pub(super) is_asking: bool,
}

#[derive(Default)]
pub(crate) struct Connections {
    busy: Vec<Exchange>,
    /// Each with the address that it was opened for.
    idle: Vec<(SocketAddrV4, SocketId)>,
}

struct Exchange {
    request: Request,
    server: SocketAddrV4,
    socket: SocketId,
    /// The last redirect, and how many there were.
    redirects: (Redirect, u8),
    question: Vec<u8>,
    /// How much of it is sent.
    sent: usize,
    /// Where in the question the client pauses, and when it goes on.
    pause: Option<(usize, Option<u64>)>,
    reply: Vec<u8>,
}

impl Connections {
    pub(crate) fn begin(&mut self, request: Request, machine: Machine<'_>, network: &mut Network, now_ns: u64) {
        let server =
            SocketAddrV4::new(machine.address_of(request.server), machine.cluster.workload.port.unwrap_or_default());
        self.send((request, server), Default::default(), machine, network, now_ns);
    }

    fn send(
        &mut self,
        (request, server): (Request, SocketAddrV4),
        redirects: (Redirect, u8),
        machine: Machine<'_>,
        network: &mut Network,
        now_ns: u64,
    ) {
        // The server has closed these, or has sent what nobody asked for.
        for (_, socket) in
            self.idle.extract_if(.., |(_, socket)| network.readiness(*socket).can_read).collect::<Vec<_>>()
        {
            network.close(socket);
        }
        let idle = self.idle.iter().rposition(|(to, _)| *to == server).map(|place| self.idle.remove(place).1);
        let socket = idle.unwrap_or_else(|| connect(network, server, now_ns));
        let (workload, redirect) = (&machine.cluster.workload, &redirects.0);
        let (question, body_at) = match workload.protocol {
            Protocol::Redis => (redis::request(request.command(), workload, redirect.is_asking), None),
            _ => http::request(request.command(), workload, server, redirect.target.as_ref()),
        };
        let pause = body_at.filter(|_| request.command().value.is_multiple_of(PAUSE_ONE_IN)).map(|at| (at, None));
        self.busy.push(Exchange { request, server, socket, redirects, question, sent: 0, pause, reply: Vec::new() });
    }

    /// Sends and receives what the sockets allow.
    pub(crate) fn advance(&mut self, machine: Machine<'_>, network: &mut Network, now_ns: u64, ended: &mut Ended) {
        let mut place = 0;
        while let Some(exchange) = self.busy.get_mut(place) {
            let parsed = exchange.advance(&machine.cluster.workload, network, now_ns);
            let timeout = (exchange.request.until_ns <= now_ns).then_some(match exchange.sent {
                0 => Reply::Silence { why: "no connection in time", was_sent: false },
                _ => Reply::TIMEOUT,
            });
            let Some((step, is_reusable)) = parsed.or(timeout.map(|reply| (Step::Ends(reply), false))) else {
                place += 1;
                continue;
            };
            let Exchange { request, server, socket, redirects: (last, count), .. } = self.busy.remove(place);
            // After a pause, many late replies come at once.
            if is_reusable && self.idle.iter().filter(|(to, _)| *to == server).count() < MAX_IDLE {
                self.idle.push((server, socket));
            } else {
                network.close(socket);
            }
            match step {
                Step::Ends(reply) => ended.push((request, last.qualify(reply))),
                Step::Redirect(redirect) => match redirect.address(machine, server).filter(|_| count < MAX_REDIRECTS) {
                    Some(server) => {
                        log::info!(target: "client", "{:?}: follows {}", request.command(), redirect.text);
                        self.send((request, server), (redirect, count + 1), machine, network, now_ns);
                    }
                    None => {
                        let reply = Reply::Error { text: redirect.text.clone(), is_definite: true };
                        ended.push((request, redirect.qualify(reply)));
                    }
                },
            }
        }
    }

    pub(crate) fn close_idle(&mut self, network: &mut Network) {
        self.idle.drain(..).for_each(|(_, socket)| network.close(socket));
    }

    pub(crate) fn deadline_ns(&self) -> Option<u64> {
        let times =
            |exchange: &Exchange| [Some(exchange.request.until_ns), exchange.pause.and_then(|(_, until_ns)| until_ns)];
        self.busy.iter().flat_map(times).flatten().min()
    }
}

impl Redirect {
    /// Where it leads, if it has come from `server`. `None` if no machine has the name.
    fn address(&self, machine: Machine<'_>, server: SocketAddrV4) -> Option<SocketAddrV4> {
        let (host, port) = self.server.as_ref()?;
        let address = if host.is_empty() { *server.ip() } else { machine.address_named(host)? };
        Some(SocketAddrV4::new(address, *port))
    }

    /// How a request ends that gets `reply` after this redirect. A refusal does not undo what has happened before.
    fn qualify(&self, reply: Reply) -> Reply {
        match reply {
            _ if !self.target.as_ref().is_some_and(http::Target::may_have_effect) => reply,
            Reply::Error { text, .. } => Reply::Error { text, is_definite: false },
            Reply::Silence { why, .. } => Reply::Silence { why, was_sent: true },
            Reply::Done(_) | Reply::Invalid(_) | Reply::MayBeCutOff => reply,
        }
    }
}

/// A server on the same machine may listen only on its loopback address.
pub(super) fn connect(network: &mut Network, server: SocketAddrV4, now_ns: u64) -> SocketId {
    let socket = connect_to(network, server, now_ns);
    // Only a server on the same machine can have refused yet.
    if !network.readiness(socket).has_error {
        return socket;
    }
    network.close(socket);
    connect_to(network, SocketAddrV4::new(Ipv4Addr::LOCALHOST, server.port()), now_ns)
}

fn connect_to(network: &mut Network, server: SocketAddrV4, now_ns: u64) -> SocketId {
    let socket = network.open_tcp();
    // The first write returns any error.
    let _ = network.connect(socket, server, now_ns);
    network.deliver_locally(now_ns);
    socket
}

impl Exchange {
    /// How much of the question may be sent by now.
    fn sendable(&mut self, now_ns: u64) -> usize {
        let Some((at, until_ns)) = &mut self.pause else { return self.question.len() };
        if self.sent < *at || *until_ns.get_or_insert(now_ns + PAUSE_NS) > now_ns {
            return *at;
        }
        self.pause = None;
        self.question.len()
    }

    fn advance(&mut self, workload: &Workload, network: &mut Network, now_ns: u64) -> Parsed {
        let broken = |why, was_sent| Some((Step::Ends(Reply::Silence { why, was_sent }), false));
        while let Some(end) = Some(self.sendable(now_ns)).filter(|end| self.sent < *end) {
            match network.send(self.socket, &self.question[self.sent..end], None) {
                Ok(count) => self.sent += count,
                Err(ErrorKind::WouldBlock) => break,
                Err(ErrorKind::ConnectionRefused) => return broken("nothing listens on the port", false),
                Err(_) if self.sent == 0 => return broken("no connection", false),
                Err(_) => break,
            }
            network.deliver_locally(now_ns);
        }
        loop {
            let has_ended = match network.receive(self.socket, usize::MAX, false) {
                Err(ErrorKind::WouldBlock) => return None,
                Err(_) => return broken("the connection is reset", self.sent > 0),
                Ok((bytes, _)) => {
                    self.reply.extend(&bytes);
                    bytes.is_empty()
                }
            };
            let parsed = match workload.protocol {
                Protocol::Redis => {
                    redis::reply(&self.reply, self.request.command(), workload, self.redirects.0.is_asking)
                }
                _ => {
                    let sent_to = (self.server, self.redirects.0.target.as_ref());
                    http::reply(&self.reply, has_ended, sent_to, self.request.command(), workload)
                }
            };
            match parsed {
                Some((step, is_reusable)) => return Some((step, is_reusable && self.sent == self.question.len())),
                None if has_ended => return broken("the server has closed the connection", true),
                None if self.reply.len() > LONGEST_REPLY => return broken("the reply has more than 16 MiB", true),
                None => network.deliver_locally(now_ns),
            }
        }
    }
}
