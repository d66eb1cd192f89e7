//! The model of TCP and UDP, with two machines and a link between them.

use std::io::ErrorKind;
use std::net::{Ipv4Addr, SocketAddrV4};

use sim::Choice;
use sim::choices::Choices;
use sim::os::{Network, Packet, SocketId};

const MS: u64 = 1_000_000;
const SECOND: u64 = 1_000 * MS;
const ADDRESSES: [Ipv4Addr; 2] = [Ipv4Addr::new(10, 0, 0, 1), Ipv4Addr::new(10, 0, 0, 2)];
const SERVICE: SocketAddrV4 = SocketAddrV4::new(ADDRESSES[1], 80);
const ALL_PPM: u32 = 1_000_000;

/// Machine 1 listens at [`SERVICE`].
struct Link {
    machines: [Network; 2],
    listener: SocketId,
    now_ns: u64,
    choice: Choice,
    loss_ppm: u32,
    duplication_ppm: u32,
    latency_ns: (u64, u64),
    /// With the times of their arrival.
    flying: Vec<(u64, Packet)>,
    /// What machine 0 has sent, and when.
    sent: Vec<(u64, Packet)>,
}

fn listen(machine: &mut Network) -> SocketId {
    let listener = machine.open_tcp();
    machine.bind(listener, SERVICE).and_then(|()| machine.listen(listener, 8)).expect("the port is free");
    listener
}

impl Link {
    fn new(seed: u64) -> Self {
        let mut choice = Choices::new(seed).plan();
        let mut machines = ADDRESSES.map(|address| Network::new(address, Choices::new(choice.below(u64::MAX)).plan()));
        let (listener, flying, sent) = (listen(&mut machines[1]), Vec::new(), Vec::new());
        Self {
            machines,
            listener,
            now_ns: 0,
            choice,
            loss_ppm: 0,
            duplication_ppm: 0,
            latency_ns: (MS, MS),
            flying,
            sent,
        }
    }

    /// Lets `ns` pass.
    fn wait(&mut self, ns: u64) {
        let until_ns = self.now_ns + ns;
        loop {
            for side in 0..2 {
                for packet in self.machines[side].take_packets(self.now_ns) {
                    self.sent.extend((side == 0).then(|| (self.now_ns, packet.clone())));
                    let copies = 1 + usize::from(self.choice.chance_ppm(self.duplication_ppm));
                    for _ in 0..if self.choice.chance_ppm(self.loss_ppm) { 0 } else { copies } {
                        self.flying.push((self.now_ns + self.choice.within(self.latency_ns), packet.clone()));
                    }
                }
            }
            if self.now_ns == until_ns {
                return;
            }
            let timers = self.machines.iter().filter_map(Network::deadline_ns);
            let next_ns = self.flying.iter().map(|(at_ns, _)| *at_ns).chain(timers).fold(until_ns, u64::min);
            self.now_ns = self.now_ns.max(next_ns);
            for (_, packet) in self.flying.extract_if(.., |(at_ns, _)| *at_ns <= self.now_ns) {
                self.machines[usize::from(packet.to.ip() == SERVICE.ip())].deliver(packet, self.now_ns);
            }
        }
    }

    /// Returns the two sockets of a new connection, by machine.
    fn connect(&mut self) -> [SocketId; 2] {
        let client = self.machines[0].open_tcp();
        assert_eq!(self.machines[0].connect(client, SERVICE, self.now_ns), Err(ErrorKind::WouldBlock));
        for _ in 0..1_000 {
            self.wait(SECOND);
            if let Ok((server, _)) = self.machines[1].accept(self.listener) {
                return [client, server];
            }
        }
        panic!("no connection arrives");
    }

    fn send(&mut self, side: usize, socket: SocketId, bytes: &[u8]) {
        assert_eq!(self.machines[side].send(socket, bytes, None), Ok(bytes.len()));
    }

    fn receive(&mut self, side: usize, socket: SocketId) -> Result<Vec<u8>, ErrorKind> {
        self.machines[side].receive(socket, usize::MAX, false).map(|(bytes, _)| bytes)
    }

    /// Machine 1 loses its power, and listens again.
    fn restart_server(&mut self) {
        self.machines[1] = Network::new(ADDRESSES[1], Choices::new(self.choice.below(u64::MAX)).plan());
        self.listener = listen(&mut self.machines[1]);
    }

    /// Waits until a socket of machine 0 fails. Returns why, and after how many whole seconds.
    fn failure(&mut self, socket: SocketId) -> Option<(ErrorKind, u64)> {
        (0..2_000).find_map(|seconds| {
            self.wait(SECOND);
            Some((self.machines[0].take_error(socket)?, seconds))
        })
    }

    /// Probes begin after ten seconds. Three are sent, two seconds apart.
    fn keep_alive(&mut self, socket: SocketId) {
        let options = self.machines[0].options(socket);
        (options.has_keepalive, options.keepalive_probes) = (true, 3);
        (options.keepalive_idle_ns, options.keepalive_interval_ns) = (10 * SECOND, 2 * SECOND);
    }
}

/// A link without faults, and a connection over it.
fn connected() -> (Link, [SocketId; 2]) {
    let mut link = Link::new(0);
    let sockets = link.connect();
    link.sent.clear();
    (link, sockets)
}

#[test]
fn both_streams_arrive_exactly_under_loss_duplication_and_reordering() {
    let pattern: Vec<u8> = (0..700_000_u32).map(|place| (place.wrapping_mul(2_654_435_761) >> 24) as u8).collect();
    for seed in 0..60 {
        let mut link =
            Link { loss_ppm: 150_000, duplication_ppm: 200_000, latency_ns: (1, 300 * MS), ..Link::new(seed) };
        let sockets = link.connect();
        let streams = [0, 1].map(|side| &pattern[side..][..link.choice.below(699_000) as usize >> (seed % 3 * 5)]);
        let (mut unsent, mut received, mut has_ended) = (streams, [Vec::new(), Vec::new()], [false; 2]);
        while has_ended != [true; 2] {
            for (side, machine) in link.machines.iter_mut().enumerate() {
                let [to_send, to_read] =
                    [0; 2].map(|_| 1 + (link.choice.below(300_000) >> link.choice.below(12)) as usize);
                if unsent[side].is_empty() {
                    let _ = machine.shut_down(sockets[side], false, true);
                } else if let Ok(count) =
                    machine.send(sockets[side], &unsent[side][..to_send.min(unsent[side].len())], None)
                {
                    unsent[side] = &unsent[side][count..];
                }
                match machine.receive(sockets[side], to_read, false) {
                    Ok((bytes, _)) if bytes.is_empty() => has_ended[side] = true,
                    Ok((bytes, _)) => received[side].extend(bytes),
                    Err(error) => assert_eq!(error, ErrorKind::WouldBlock, "seed {seed}"),
                }
            }
            link.wait(50 * MS);
            assert!(link.now_ns < 3_600 * SECOND, "seed {seed}: the streams are stuck");
        }
        assert!(received[0] == streams[1] && received[1] == streams[0], "seed {seed}");
    }
}

#[test]
fn a_closed_window_blocks_the_sender_until_the_receiver_reads() {
    let (mut link, [client, server]) = connected();
    let mut total = 0;
    while let Ok(count) = link.machines[0].send(client, &[7; 10_000], None) {
        total += count;
        link.wait(SECOND);
    }
    assert_eq!(total, 512 << 10);
    assert_eq!(link.failure(client), None);
    assert!(!link.machines[0].readiness(client).can_write);
    // The news of the open window is lost, so a probe must find it.
    link.loss_ppm = ALL_PPM;
    assert_eq!(link.receive(1, server).unwrap().len(), 256 << 10);
    link.wait(SECOND);
    link.loss_ppm = 0;
    link.wait(121 * SECOND);
    assert!(link.machines[0].readiness(client).can_write);
}

#[test]
fn retransmissions_back_off_and_end_after_a_quarter_of_an_hour() {
    let (mut link, [client, _]) = connected();
    link.loss_ppm = ALL_PPM;
    link.send(0, client, b"a");
    assert_eq!(link.failure(client), Some((ErrorKind::TimedOut, 924)));
    let gaps_ms: Vec<u64> = link.sent.windows(2).map(|pair| (pair[1].0 - pair[0].0) / MS).collect();
    assert_eq!(gaps_ms, (0..15).map(|retry| (200 << retry).min(120_000)).collect::<Vec<u64>>());
}

#[test]
fn a_connect_without_an_answer_ends_after_127_seconds() {
    let mut link = Link { loss_ppm: ALL_PPM, ..Link::new(0) };
    let client = link.machines[0].open_tcp();
    assert_eq!(link.machines[0].connect(client, SERVICE, 0), Err(ErrorKind::WouldBlock));
    assert_eq!(link.failure(client), Some((ErrorKind::TimedOut, 126)));
}

#[test]
fn a_connect_to_a_closed_port_is_refused() {
    let mut link = Link::new(0);
    link.machines[1].close(link.listener);
    let client = link.machines[0].open_tcp();
    assert_eq!(link.machines[0].connect(client, SERVICE, 0), Err(ErrorKind::WouldBlock));
    assert_eq!(link.failure(client), Some((ErrorKind::ConnectionRefused, 0)));
}

#[test]
fn the_user_timeout_ends_a_connection_whose_bytes_are_not_acknowledged() {
    let (mut link, [client, _]) = connected();
    link.machines[0].options(client).user_timeout_ns = 5_500 * MS;
    link.loss_ppm = ALL_PPM;
    assert_eq!(link.failure(client), None);
    link.send(0, client, b"a");
    assert_eq!(link.failure(client), Some((ErrorKind::TimedOut, 5)));
}

#[test]
fn keepalive_ends_a_connection_to_a_silent_peer() {
    let (mut link, [client, _]) = connected();
    link.keep_alive(client);
    link.loss_ppm = ALL_PPM;
    assert_eq!(link.failure(client), Some((ErrorKind::TimedOut, 15)));
}

#[test]
fn keepalive_that_begins_late_gives_the_peer_time_to_answer() {
    let (mut link, [client, _]) = connected();
    link.wait(100 * SECOND);
    link.keep_alive(client);
    assert_eq!(link.failure(client), None);
}

#[test]
fn a_half_open_connection_is_reset_by_its_next_bytes() {
    let (mut link, [client, _]) = connected();
    link.restart_server();
    assert_eq!(link.failure(client), None);
    link.send(0, client, b"a");
    assert_eq!(link.failure(client), Some((ErrorKind::ConnectionReset, 0)));
}

#[test]
fn keepalive_finds_a_half_open_connection() {
    let (mut link, [client, _]) = connected();
    link.keep_alive(client);
    link.restart_server();
    assert_eq!(link.failure(client), Some((ErrorKind::ConnectionReset, 9)));
}

#[test]
fn a_close_delivers_what_was_sent() {
    let (mut link, [client, server]) = connected();
    link.send(0, client, b"last words");
    link.machines[0].close(client);
    link.loss_ppm = ALL_PPM;
    link.wait(10 * SECOND);
    link.loss_ppm = 0;
    link.wait(30 * SECOND);
    assert_eq!([(); 2].map(|()| link.receive(1, server).unwrap()), [&b"last words"[..], b""]);
}

#[test]
fn a_close_with_unread_bytes_resets_the_peer() {
    let (mut link, [client, server]) = connected();
    link.send(0, client, b"a");
    link.wait(SECOND);
    link.machines[1].close(server);
    assert_eq!(link.failure(client), Some((ErrorKind::ConnectionReset, 0)));
}

#[test]
fn a_reset_does_not_drop_the_bytes_that_it_overtakes() {
    for seed in 0..100 {
        let mut link = Link { latency_ns: (1, 90 * MS), duplication_ppm: 200_000, ..Link::new(seed) };
        let [client, server] = link.connect();
        link.send(0, client, b"unread");
        link.wait(SECOND);
        link.send(0, client, b"under way");
        link.send(1, server, &[7; 100_000]);
        link.machines[1].close(server);
        link.wait(SECOND);
        let reads = [(); 2].map(|()| link.receive(0, client).map(|bytes| bytes.len()));
        assert_eq!(reads, [Ok(100_000), Err(ErrorKind::ConnectionReset)], "seed {seed}");
    }
}

#[test]
fn a_reset_does_not_wait_long_for_lost_bytes() {
    let (mut link, [client, server]) = connected();
    link.loss_ppm = ALL_PPM;
    link.send(1, server, b"lost");
    link.wait(MS);
    link.loss_ppm = 0;
    link.machines[1].options(server).resets_at_close = true;
    link.machines[1].close(server);
    assert_eq!(link.failure(client), Some((ErrorKind::ConnectionReset, 0)));
}

#[test]
fn each_reset_names_its_cause() {
    type Case = fn(&mut Link, [SocketId; 2]);
    let cases: [(&str, Case); 7] = [
        ("closed with unread bytes", |link, [client, server]| {
            link.send(1, server, b"a");
            link.wait(SECOND);
            link.machines[0].close(client);
        }),
        ("closed with SO_LINGER 0", |link, [client, _]| {
            link.machines[0].options(client).resets_at_close = true;
            link.machines[0].close(client);
        }),
        ("after the socket was closed", |link, [client, server]| {
            link.machines[0].close(client);
            link.send(1, server, b"a");
        }),
        ("shut down in both directions", |link, [client, server]| {
            link.machines[0].shut_down(client, true, true).unwrap();
            link.send(1, server, b"a");
        }),
        ("no longer has this connection", |link, [_, server]| {
            link.machines[0] = Network::new(ADDRESSES[0], Choices::new(1).plan());
            link.send(1, server, b"a");
        }),
        ("keepalive probes got no reply", |link, [client, _]| {
            link.keep_alive(client);
            link.loss_ppm = ALL_PPM;
        }),
        ("nothing listens on the port", |link, _| {
            let socket = link.machines[1].open_tcp();
            let _ = link.machines[1].connect(socket, SocketAddrV4::new(ADDRESSES[0], 80), link.now_ns);
        }),
    ];
    for (cause, case) in cases {
        let (mut link, sockets) = connected();
        case(&mut link, sockets);
        link.wait(20 * SECOND);
        let reset = link.sent.iter().map(|(_, packet)| format!("{packet:?}")).find(|text| text.starts_with("Reset"));
        assert!(reset.as_ref().is_some_and(|text| text.contains(cause)), "{cause}: {reset:?}");
    }
}

#[test]
fn handshakes_at_the_same_time_do_not_overfill_a_backlog() {
    let mut link = Link::new(0);
    for _ in 0..12 {
        let client = link.machines[0].open_tcp();
        assert_eq!(link.machines[0].connect(client, SERVICE, 0), Err(ErrorKind::WouldBlock));
    }
    let counts = [(); 2].map(|()| {
        link.wait(2 * SECOND);
        std::iter::from_fn(|| link.machines[1].accept(link.listener).ok()).count()
    });
    assert_eq!(counts, [9, 3]);
}

#[test]
fn old_packets_do_not_bring_a_connection_back() {
    let mut link = Link::new(0);
    let [client, server] = link.connect();
    link.send(0, client, b"request");
    link.send(1, server, b"reply");
    link.wait(SECOND);
    link.restart_server();
    for (_, packet) in link.sent.clone() {
        link.machines[1].deliver(packet, link.now_ns);
    }
    link.wait(SECOND);
    assert_eq!(link.machines[1].accept(link.listener).err(), Some(ErrorKind::WouldBlock));
}

#[test]
fn random_calls_with_old_packets_and_power_failures_never_panic() {
    for seed in 0..200 {
        let mut link =
            Link { loss_ppm: 100_000, duplication_ppm: 200_000, latency_ns: (1, 90 * MS), ..Link::new(seed) };
        let (mut choice, mut sockets) = (Choices::new(!seed).plan(), Vec::new());
        for _ in 0..200 {
            sockets.extend(link.machines[1].accept(link.listener).ok().map(|(socket, _)| (1, socket)));
            if sockets.is_empty() || choice.chance_ppm(50_000) {
                let client = link.machines[0].open_tcp();
                link.keep_alive(client);
                sockets.push((0, client));
            }
            let place = choice.below(sockets.len() as u64) as usize;
            let (side, socket) = sockets[place];
            let (machine, count) = (&mut link.machines[side], (choice.below(99_000) >> choice.below(16)) as usize);
            match choice.below(24) {
                0..4 if side == 0 => _ = machine.connect(socket, SERVICE, link.now_ns),
                0..9 => _ = machine.send(socket, &vec![0; count], None),
                9..12 => _ = machine.receive(socket, count, false),
                12 => _ = machine.shut_down(socket, count % 2 == 0, count % 3 > 0),
                13 => machine.close(sockets.remove(place).1),
                14 => {
                    link.restart_server();
                    sockets.retain(|(side, _)| *side == 0);
                }
                15..18 if !link.sent.is_empty() => link.flying.push((0, choice.pick(&link.sent).1.clone())),
                _ => link.wait(count as u64 * 100_000),
            }
        }
    }
}

#[test]
fn a_datagram_arrives_whole_with_its_sender() {
    let mut link = Link::new(0);
    let [sender, receiver] = link.machines.each_mut().map(Network::open_udp);
    link.machines[1].bind(receiver, SERVICE).unwrap();
    assert_eq!(link.machines[0].send(sender, b"abc", Some(SERVICE)), Ok(3));
    link.wait(SECOND);
    let from = SocketAddrV4::new(ADDRESSES[0], link.machines[0].local_address(sender).port());
    assert_eq!(link.machines[1].receive(receiver, 1, false), Ok((b"abc".to_vec(), Some(from))));
}

#[test]
fn closing_an_idle_connection_delivers_its_last_bytes_and_its_end() {
    let (mut link, [client, server]) = connected();
    link.wait(100 * SECOND);
    link.send(0, client, b"bye");
    link.machines[0].close(client);
    link.wait(SECOND);
    assert_eq!([link.receive(1, server), link.receive(1, server)], [Ok(b"bye".to_vec()), Ok(Vec::new())]);
}

#[test]
fn a_port_is_in_use_for_a_minute_after_its_server_has_closed_first() {
    for (reuses, seconds, expected) in [(false, 1, Err(ErrorKind::AddrInUse)), (false, 61, Ok(())), (true, 1, Ok(()))] {
        let mut link = Link::new(0);
        link.machines[1].options(link.listener).reuses_address = reuses;
        let [_, server] = link.connect();
        [server, link.listener].into_iter().for_each(|socket| link.machines[1].close(socket));
        link.wait(seconds * SECOND);
        let again = link.machines[1].open_tcp();
        link.machines[1].options(again).reuses_address = reuses;
        assert_eq!(link.machines[1].bind(again, SERVICE), expected, "{reuses}, {seconds} s");
    }
}
