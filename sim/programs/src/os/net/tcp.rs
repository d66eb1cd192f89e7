//! One end of a TCP connection, with the timers and limits of Linux. It models flow control. The only congestion
//! control is that, after a timeout, the sender sends nothing but the retransmitted segment.

use std::collections::{BTreeMap, VecDeque};
use std::io::ErrorKind;
use std::net::SocketAddrV4;

use super::packet::{Datagram, Header, Kind, Packet, ResetCause};
use super::{Readiness, SocketOptions};
use sim_engine::base::Choice;

const MS: u64 = 1_000_000;
const SECOND: u64 = 1_000 * MS;

/// As with segmentation offload.
const SEGMENT_BYTES: u64 = 64 << 10;
/// So many of a million segments are split, so that programs meet parts of messages.
const SPLIT_PPM: u32 = 30_000;
const ACK_DELAY_NS: u64 = 40 * MS;
const SHORTEST_TIMEOUT_NS: u64 = 200 * MS;
const LONGEST_TIMEOUT_NS: u64 = 120 * SECOND;
/// `tcp_syn_retries` and `tcp_retries2`.
const SYN_RETRIES: u32 = 6;
const DATA_RETRIES: u32 = 15;
/// `tcp_fin_timeout`: how long a closed socket waits for the end of the peer's stream.
const ORPHAN_NS: u64 = 60 * SECOND;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum State {
    SynSent,
    SynReceived,
    Open,
    Closed,
}

/// A reset that has overtaken bytes. Even a network without faults changes the order of packets here, which a real one
/// hardly does. So the reset waits for these bytes, unless they seem lost.
#[derive(Clone, Copy, Debug)]
struct EarlyReset {
    position: u64,
    cause: ResetCause,
    due_ns: u64,
}

#[derive(Clone, Debug)]
pub(super) struct Connection {
    pub(super) local: SocketAddrV4,
    pub(super) remote: SocketAddrV4,
    pub(super) id: [u64; 2],
    pub(super) state: State,
    pub(super) error: Option<ErrorKind>,
    /// True if both ends are on one machine.
    pub(super) is_local: bool,
    /// True once the program has closed its socket.
    pub(super) is_orphan: bool,
    /// True once the connection is over, if this end has ended its stream first.
    pub(super) is_in_time_wait: bool,
    has_ended_first: bool,
    early_reset: Option<EarlyReset>,
    send_buffer_bytes: usize,
    receive_buffer_bytes: usize,
    wakeups: u64,

    /// The bytes from position `acknowledged` on.
    outgoing: VecDeque<u8>,
    acknowledged: u64,
    /// The first position that was never sent.
    sent: u64,
    peer_window_end: u64,
    /// The position of the end of the stream, once the program has ended it.
    end: Option<u64>,
    /// Until this position is acknowledged, each acknowledgement makes the next segment be sent again.
    recovers_to: u64,
    duplicate_acks: u8,
    must_repeat: bool,
    was_full: bool,

    incoming: VecDeque<u8>,
    received: u64,
    /// Segments behind a gap, by position, and whether each ends the stream.
    early: BTreeMap<u64, (Vec<u8>, bool)>,
    announced_window_end: u64,
    has_peer_ended: bool,
    has_stopped_reading: bool,

    ack_at_ns: Option<u64>,
    repeat_at_ns: Option<u64>,
    retries: u32,
    /// Since when bytes have waited without any being acknowledged.
    stuck_since_ns: u64,
    heard_at_ns: u64,
    /// Probes since the last segment from the peer.
    probes: u32,
    probed_at_ns: u64,
    round_trip_ns: u64,
    /// The position whose acknowledgement gives the next round-trip time, and when it was sent.
    timed: Option<(u64, u64)>,
}

impl Connection {
    /// A connection in `state`, which sends its part of the handshake at the next [`transmit`](Self::transmit).
    pub(super) fn new(
        ends: [SocketAddrV4; 2],
        id: [u64; 2],
        state: State,
        options: &SocketOptions,
        is_local: bool,
        now_ns: u64,
    ) -> Self {
        Self {
            local: ends[0],
            remote: ends[1],
            id,
            state,
            error: None,
            is_local,
            is_orphan: false,
            is_in_time_wait: false,
            has_ended_first: false,
            early_reset: None,
            send_buffer_bytes: options.send_buffer_bytes,
            receive_buffer_bytes: options.receive_buffer_bytes,
            wakeups: 0,
            outgoing: VecDeque::new(),
            acknowledged: 0,
            sent: 0,
            peer_window_end: 0,
            end: None,
            recovers_to: 0,
            duplicate_acks: 0,
            must_repeat: true,
            was_full: false,
            incoming: VecDeque::new(),
            received: 0,
            early: BTreeMap::new(),
            announced_window_end: 0,
            has_peer_ended: false,
            has_stopped_reading: false,
            ack_at_ns: None,
            repeat_at_ns: None,
            retries: 0,
            stuck_since_ns: now_ns,
            heard_at_ns: now_ns,
            probes: 0,
            probed_at_ns: 0,
            round_trip_ns: 0,
            timed: None,
        }
    }

    // ---- What the program does ----

    pub(super) fn resize_buffers(&mut self, options: &SocketOptions) {
        (self.send_buffer_bytes, self.receive_buffer_bytes) = (options.send_buffer_bytes, options.receive_buffer_bytes);
    }

    fn room(&self) -> usize {
        self.send_buffer_bytes.saturating_sub(self.outgoing.len())
    }

    pub(super) fn unread(&self) -> usize {
        self.incoming.len()
    }

    pub(super) fn write(&mut self, bytes: &[u8]) -> Result<usize, ErrorKind> {
        if self.state == State::Closed || self.end.is_some() {
            return Err(self.error.take().unwrap_or(ErrorKind::BrokenPipe));
        }
        let count = if self.state == State::Open { bytes.len().min(self.room()) } else { 0 };
        self.outgoing.extend(&bytes[..count]);
        self.was_full |= !self.has_room();
        if count == 0 && !bytes.is_empty() { Err(ErrorKind::WouldBlock) } else { Ok(count) }
    }

    pub(super) fn read(&mut self, most: usize, is_peek: bool) -> Result<Vec<u8>, ErrorKind> {
        if self.incoming.is_empty() {
            return match self.state {
                _ if self.has_peer_ended => Ok(Vec::new()),
                State::Closed => self.error.take().map_or(Ok(Vec::new()), Err),
                _ if self.has_stopped_reading || most == 0 => Ok(Vec::new()),
                _ => Err(ErrorKind::WouldBlock),
            };
        }
        let bytes = copy(&self.incoming, 0, most.min(self.incoming.len()));
        if !is_peek {
            self.incoming.drain(..bytes.len());
            if self.window_end() >= self.announced_window_end + self.receive_buffer_bytes as u64 / 2 {
                self.ack_at_ns = Some(0);
            }
        }
        Ok(bytes)
    }

    pub(super) fn shut_down(&mut self, reading: bool, writing: bool) {
        if self.state == State::SynSent {
            return self.close(Some(ErrorKind::ConnectionReset));
        }
        self.has_stopped_reading |= reading;
        if writing && self.end.is_none() {
            self.end = Some(self.acknowledged + self.outgoing.len() as u64);
            self.has_ended_first = !self.has_peer_ended;
        }
        self.wakeups += 1;
    }

    /// Ends the connection at once. Returns the reset for the peer.
    pub(super) fn abort(&mut self, cause: ResetCause) -> Option<Packet> {
        let is_known = matches!(self.state, State::Open | State::SynReceived);
        self.close(Some(if cause == ResetCause::KeepaliveTimeout {
            ErrorKind::TimedOut
        } else {
            ErrorKind::ConnectionReset
        }));
        is_known.then(|| self.segment(Kind::Reset(cause), self.sent, Vec::new()))
    }

    fn close(&mut self, error: Option<ErrorKind>) {
        (self.state, self.error, self.repeat_at_ns) = (State::Closed, error, None);
        self.outgoing.clear();
        self.wakeups += 1;
    }

    /// As in Linux, a socket is writable while a third of its buffer is free.
    fn has_room(&self) -> bool {
        self.room() >= self.send_buffer_bytes / 3
    }

    pub(super) fn readiness(&self) -> Readiness {
        let is_closed = self.state == State::Closed;
        let has_read_ended = is_closed || self.has_peer_ended || self.has_stopped_reading;
        Readiness {
            can_read: has_read_ended || !self.incoming.is_empty(),
            can_write: is_closed || self.state == State::Open && (self.end.is_some() || self.has_room()),
            has_read_ended,
            has_hung_up: is_closed || has_read_ended && self.end.is_some(),
            has_error: self.error.is_some(),
            wakeups: self.wakeups,
        }
    }

    // ---- Segments that arrive ----

    /// True if a segment between its two ports belongs to this connection.
    pub(super) fn owns(&self, header: Header) -> bool {
        let lacks_second = header.kind == Kind::Syn || header.kind == Kind::SynAck && self.state == State::SynSent;
        header.connection == self.id || lacks_second && header.connection[0] == self.id[0]
    }

    /// Takes a segment of this connection. Returns a reset if the segment makes it end.
    pub(super) fn receive(&mut self, header: Header, bytes: Vec<u8>, now_ns: u64) -> Option<Packet> {
        (self.heard_at_ns, self.probes) = (now_ns, 0);
        match (header.kind, self.state) {
            (Kind::Reset(_), State::SynSent) => self.close(Some(ErrorKind::ConnectionRefused)),
            (Kind::Reset(cause), _) => self.take_reset(header.position, cause, now_ns),
            (Kind::Syn, State::SynReceived) => self.must_repeat = true,
            (Kind::Syn, _) => {}
            (kind, state) => {
                if state != State::Open {
                    self.id = header.connection;
                    (self.state, self.repeat_at_ns, self.retries, self.must_repeat) = (State::Open, None, 0, false);
                    self.wakeups += 1;
                }
                self.take_ack(header, kind == Kind::Data && bytes.is_empty(), now_ns);
                let has_new_bytes = !bytes.is_empty() && header.position + bytes.len() as u64 > self.received;
                if has_new_bytes && self.has_stopped_reading && self.end.is_some() {
                    return self.abort(if self.is_orphan {
                        ResetCause::BytesAfterClose
                    } else {
                        ResetCause::BytesAfterShutdown
                    });
                }
                match kind {
                    Kind::SynAck | Kind::Probe => self.ack_at_ns = Some(0),
                    Kind::Data if bytes.is_empty() => {}
                    _ => self.take_bytes(header.position, bytes, kind == Kind::Fin, now_ns),
                }
                if self.has_peer_ended && self.end.is_some_and(|end| self.acknowledged > end) {
                    self.close(None);
                    self.is_in_time_wait = self.has_ended_first;
                    return self.ack_at_ns.take().map(|_| self.segment(Kind::Data, self.sent, Vec::new()));
                }
            }
        }
        None
    }

    /// A reset counts at the next position of the stream, or at that of its end. An older one is ignored (RFC 5961).
    fn take_reset(&mut self, position: u64, cause: ResetCause, now_ns: u64) {
        if position > self.received {
            self.early_reset.get_or_insert(EarlyReset { position, cause, due_ns: now_ns + SHORTEST_TIMEOUT_NS });
        } else if position == self.received || self.has_peer_ended && position + 1 == self.received {
            self.obey_reset(cause);
        }
    }

    fn reset_at_ns(&self) -> Option<u64> {
        self.early_reset.map(|reset| if reset.position <= self.received { 0 } else { reset.due_ns })
    }

    fn obey_reset(&mut self, cause: ResetCause) {
        let error = match (self.has_peer_ended, self.end) {
            (true, None) => ErrorKind::BrokenPipe,
            // The last acknowledgement was lost. Linux would repeat it from TIME_WAIT.
            (true, Some(_)) if cause == ResetCause::UnknownConnection => return self.close(None),
            _ => ErrorKind::ConnectionReset,
        };
        #[cfg(feature = "logs")]
        if !self.is_orphan {
            let [remote, local] = [self.remote, self.local].map(super::ipv6::shown);
            log::info!(target: "tcp", "{remote} has reset its connection with {local}: {cause}");
        }
        self.close(Some(error));
    }

    fn take_ack(&mut self, header: Header, is_bare: bool, now_ns: u64) {
        let was_blocked = self.peer_window_end <= self.acknowledged;
        let is_update = header.window_end > self.peer_window_end;
        self.peer_window_end = self.peer_window_end.max(header.window_end);
        if header.acknowledged > self.acknowledged {
            let count = (header.acknowledged - self.acknowledged) as usize;
            self.outgoing.drain(..count.min(self.outgoing.len()));
            (self.acknowledged, self.duplicate_acks) = (header.acknowledged, 0);
            self.must_repeat = self.acknowledged < self.recovers_to;
            (self.repeat_at_ns, self.retries) = (None, 0);
            if let Some((_, sent_ns)) = self.timed.take_if(|(position, _)| *position <= header.acknowledged) {
                let sample_ns = now_ns - sent_ns;
                let before_ns = if self.round_trip_ns == 0 { sample_ns } else { self.round_trip_ns };
                self.round_trip_ns = (7 * before_ns + sample_ns) / 8;
            }
            if self.was_full && self.has_room() {
                self.was_full = false;
                self.wakeups += 1;
            }
        } else if was_blocked && is_update {
            (self.repeat_at_ns, self.retries) = (None, 0);
        } else if is_bare && !is_update && header.acknowledged == self.acknowledged && self.sent > self.acknowledged {
            // Fast retransmit (RFC 5681).
            self.duplicate_acks = self.duplicate_acks.saturating_add(1);
            if self.duplicate_acks == 3 {
                (self.must_repeat, self.recovers_to) = (true, self.sent);
            }
        }
    }

    fn take_bytes(&mut self, position: u64, bytes: Vec<u8>, is_last: bool, now_ns: u64) {
        let is_plain = position == self.received && self.early.is_empty() && !is_last && !self.is_local;
        let is_delayed = is_plain && (bytes.len() as u64) < SEGMENT_BYTES;
        self.ack_at_ns = Some(if is_delayed { self.ack_at_ns.unwrap_or(now_ns + ACK_DELAY_NS) } else { 0 });
        if self.early.get(&position).is_none_or(|(known, _)| known.len() <= bytes.len()) {
            self.early.insert(position, (bytes, is_last));
        }
        while let Some(entry) = self.early.first_entry().filter(|entry| *entry.key() <= self.received) {
            let (position, (bytes, is_last)) = entry.remove_entry();
            let Some(new) = bytes.get((self.received - position) as usize..) else { continue };
            self.incoming.extend(new);
            self.received += new.len() as u64 + u64::from(is_last);
            self.has_peer_ended |= is_last;
            self.wakeups += u64::from(is_last || !new.is_empty());
        }
    }

    // ---- Timers, and segments that leave ----

    /// When [`transmit`](Self::transmit) must be called next.
    pub(super) fn deadline_ns(&self, options: &SocketOptions) -> Option<u64> {
        let times = [
            self.ack_at_ns,
            self.repeat_at_ns,
            self.gives_up_at_ns(options),
            self.keepalive_at_ns(options),
            self.reset_at_ns(),
        ];
        times.into_iter().flatten().min().filter(|_| self.state != State::Closed)
    }

    fn gives_up_at_ns(&self, options: &SocketOptions) -> Option<u64> {
        match self.repeat_at_ns {
            Some(_) => (options.user_timeout_ns > 0).then(|| self.stuck_since_ns + options.user_timeout_ns),
            None => (self.is_orphan && self.acknowledged >= self.stream_end()).then(|| self.heard_at_ns + ORPHAN_NS),
        }
    }

    /// Keepalives are sent only while nothing waits to be acknowledged.
    fn keepalive_at_ns(&self, options: &SocketOptions) -> Option<u64> {
        (options.has_keepalive && self.repeat_at_ns.is_none()).then(|| match self.probes {
            0 => self.heard_at_ns + options.keepalive_idle_ns,
            _ => self.probed_at_ns + options.keepalive_interval_ns,
        })
    }

    /// Handles the timers that are due, and adds what must be sent now to `out`.
    pub(super) fn transmit(
        &mut self,
        options: &SocketOptions,
        now_ns: u64,
        choice: &mut Choice,
        out: &mut Vec<Packet>,
    ) {
        if self.state != State::Closed {
            self.handle_timers(options, now_ns, out);
        }
        let must_repeat = std::mem::take(&mut self.must_repeat);
        match self.state {
            State::Closed => return,
            State::SynSent if must_repeat => out.push(self.segment(Kind::Syn, 0, Vec::new())),
            State::SynReceived if must_repeat => out.push(self.segment(Kind::SynAck, 0, Vec::new())),
            State::SynSent | State::SynReceived => {}
            State::Open => self.send_bytes(must_repeat, now_ns, choice, out),
        }
        let is_waiting = self.state != State::Open || self.acknowledged < self.stream_end();
        if is_waiting && self.repeat_at_ns.is_none() {
            let first_ns = if self.state == State::Open { SHORTEST_TIMEOUT_NS + self.round_trip_ns } else { SECOND };
            self.repeat_at_ns = Some(now_ns + (first_ns << self.retries.min(DATA_RETRIES)).min(LONGEST_TIMEOUT_NS));
            if self.retries == 0 {
                self.stuck_since_ns = now_ns;
            }
        }
    }

    fn handle_timers(&mut self, options: &SocketOptions, now_ns: u64, out: &mut Vec<Packet>) {
        let is_due = |at_ns: Option<u64>| at_ns.is_some_and(|at_ns| at_ns <= now_ns);
        if let Some(reset) = self.early_reset.filter(|_| is_due(self.reset_at_ns())) {
            return self.obey_reset(reset.cause);
        }
        if is_due(self.gives_up_at_ns(options)) {
            return self.close(Some(ErrorKind::TimedOut));
        }
        if is_due(self.repeat_at_ns) {
            (self.repeat_at_ns, self.retries) = (None, self.retries + 1);
            let is_blocked = self.state == State::Open && self.sent == self.acknowledged;
            // A peer that answers probes may keep its window closed for ever.
            let unanswered = if is_blocked { self.probes + 1 } else { self.retries };
            let most = if self.state == State::Open { DATA_RETRIES } else { SYN_RETRIES };
            if unanswered > most && options.user_timeout_ns == 0 {
                self.close(Some(ErrorKind::TimedOut));
            } else if is_blocked {
                self.probe(now_ns, out);
            } else {
                (self.must_repeat, self.recovers_to) = (true, self.sent);
            }
        } else if self.state == State::Open && is_due(self.keepalive_at_ns(options)) {
            let is_dead = match options.user_timeout_ns {
                0 => self.probes >= options.keepalive_probes,
                timeout_ns => self.probes > 0 && now_ns >= self.heard_at_ns + timeout_ns,
            };
            if is_dead { out.extend(self.abort(ResetCause::KeepaliveTimeout)) } else { self.probe(now_ns, out) }
        }
    }

    fn probe(&mut self, now_ns: u64, out: &mut Vec<Packet>) {
        (self.probes, self.probed_at_ns) = (self.probes + 1, now_ns);
        out.push(self.segment(Kind::Probe, self.sent, Vec::new()));
    }

    /// The position after everything that the program has written.
    fn stream_end(&self) -> u64 {
        self.end.map_or(self.acknowledged + self.outgoing.len() as u64, |end| end + 1)
    }

    /// Adds the segments that the peer has room for to `out`.
    pub(super) fn send_bytes(&mut self, must_repeat: bool, now_ns: u64, choice: &mut Choice, out: &mut Vec<Packet>) {
        if must_repeat && self.acknowledged < self.sent {
            self.timed = None;
            out.push(self.part(self.acknowledged, self.sent.min(self.acknowledged + SEGMENT_BYTES)));
        }
        // The end of the stream needs no room.
        let fits = self.end.is_some_and(|end| end <= self.peer_window_end);
        let limit = if fits { self.stream_end() } else { self.stream_end().min(self.peer_window_end) };
        // After a timeout, the congestion window of Linux has room only for the segment that is sent again.
        while self.sent < limit && (self.retries == 0 || self.sent == self.acknowledged) {
            let mut count = (limit - self.sent).min(SEGMENT_BYTES);
            if !self.is_local && choice.chance_ppm(SPLIT_PPM) {
                count = choice.within((1, count));
            }
            out.push(self.part(self.sent, self.sent + count));
            self.sent += count;
            self.timed.get_or_insert((self.sent, now_ns));
        }
        if self.ack_at_ns.is_some_and(|at_ns| at_ns <= now_ns) {
            out.push(self.segment(Kind::Data, self.sent, Vec::new()));
        }
    }

    /// The segment with the positions from `from` up to `to`.
    fn part(&mut self, from: u64, to: u64) -> Packet {
        let is_last = self.end.is_some_and(|end| to > end);
        let count = to - from - u64::from(is_last);
        let bytes = copy(&self.outgoing, (from - self.acknowledged) as usize, count as usize);
        self.segment(if is_last { Kind::Fin } else { Kind::Data }, from, bytes)
    }

    /// Every segment acknowledges what has arrived.
    pub(super) fn segment(&mut self, kind: Kind, position: u64, bytes: Vec<u8>) -> Packet {
        (self.ack_at_ns, self.announced_window_end) = (None, self.window_end());
        let (connection, acknowledged, window_end) = (self.id, self.received, self.window_end());
        let header = Header { kind, connection, position, acknowledged, window_end };
        Packet { from: self.local, to: self.remote, header: Some(header), datagram: Datagram::Plain, bytes }
    }

    fn window_end(&self) -> u64 {
        // As in Linux, a little room is not announced. Room that was announced stays, even if the buffer shrinks.
        let room = self.receive_buffer_bytes.saturating_sub(self.incoming.len());
        let room = if room < self.receive_buffer_bytes / 16 { 0 } else { room };
        self.announced_window_end.max(self.received + room as u64)
    }
}

/// `count` bytes of `queue` from `from` on.
fn copy(queue: &VecDeque<u8>, from: usize, count: usize) -> Vec<u8> {
    let (front, back) = queue.as_slices();
    let (start, end) = (from.min(front.len()), (from + count).min(front.len()));
    [&front[start..end], &back[from - start..from + count - end]].concat()
}
