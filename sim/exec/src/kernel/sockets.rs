//! The calls of sockets, and TCP and UDP. The only IPv6 address of a machine is `::1`. `unix.rs` has the rest for Unix sockets.

use std::collections::VecDeque;
use std::io::ErrorKind;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};

use nix::errno::Errno;
use sim::os::SocketId;
use syscalls::Sysno;

use super::Kernel;
use super::calls::{Answer, Call, Error, OK, Outcome};
use super::descriptors::{FileId, Object};
use super::interfaces::netlink_address;
use super::polling::{READABLE, WRITABLE};
use super::transfers::Transfer;
use super::unix;

/// `somaxconn`.
pub(super) const LONGEST_BACKLOG: u32 = 4_096;
/// The option that has the type of a socket.
const TYPE: (i32, i32) = (libc::SOL_SOCKET, libc::SO_TYPE);

impl Object {
    pub(super) fn is_socket(&self) -> bool {
        matches!(
            self,
            Self::Socket { .. }
                | Self::Netlink(_)
                | Self::Unix { .. }
                | Self::Datagrams { .. }
                | Self::Stream { from: Some(_), to: Some(_) }
        )
    }
}

/// A `sockaddr_in` or a `sockaddr_in6`.
pub(super) fn encode(address: SocketAddr) -> Vec<u8> {
    let (family, rest) = match address {
        SocketAddr::V4(address) => (libc::AF_INET, [&address.ip().octets()[..], &[0; 8]].concat()),
        SocketAddr::V6(address) => (libc::AF_INET6, [&[0; 4], &address.ip().octets()[..], &[0; 4]].concat()),
    };
    [&(family as u16).to_le_bytes()[..], &address.port().to_be_bytes(), &rest].concat()
}

/// Writes as much of `address` to `at` as the program has room for, and the whole length to `length_at`.
pub(super) fn write_address(call: &Call, (at, length_at): (u64, u64), address: &[u8]) -> Result<(), Errno> {
    if at == 0 {
        return Ok(());
    }
    let room = usize::try_from(call.memory.int(length_at)?).map_err(|_| Errno::EINVAL)?;
    call.memory.write(at, &address[..room.min(address.len())])?;
    call.memory.write_int(length_at, address.len() as i32)
}

/// The code for an error of the model's `send` or `connect`.
pub(super) fn error_of_send(error: ErrorKind) -> Error {
    match error {
        ErrorKind::FileTooLarge => Errno::EMSGSIZE.into(),
        ErrorKind::NotConnected => Errno::EDESTADDRREQ.into(),
        ErrorKind::PermissionDenied => Errno::EACCES.into(),
        other => other.into(),
    }
}

/// The address at `at`, if it is of a family that the socket takes.
fn read_address(call: &Call, is_ipv6: bool, is_udp: bool, (at, length): (u64, u64)) -> Result<SocketAddr, Errno> {
    let ([low, high, port @ .., a, b, c, d], length) = (call.memory.array::<8>(at)?, length as u32);
    let port = u16::from_be_bytes(port);
    Ok(match (i32::from(u16::from_le_bytes([low, high])), is_ipv6) {
        _ if length < 16 => return Err(Errno::EINVAL),
        // The model would take this destination for `::`.
        (libc::AF_INET, true) if is_udp && [a, b, c, d] == [0; 4] => (Ipv4Addr::LOCALHOST, port).into(),
        (libc::AF_INET, _) if is_udp || !is_ipv6 => ([a, b, c, d], port).into(),
        (_, true) if length < 24 => return Err(Errno::EINVAL),
        (libc::AF_INET6, true) => (call.memory.array::<16>(at + 8)?, port).into(),
        _ => return Err(Errno::EAFNOSUPPORT),
    })
}

impl Kernel {
    /// The socket in the first argument.
    pub(super) fn socket_of(&mut self, call: &Call) -> Result<FileId, Errno> {
        let file = self.file_of(call, call.arguments[0])?;
        self.has_changed = true;
        if self.files[&file].object.is_socket() { Ok(file) } else { Err(Errno::ENOTSOCK) }
    }

    /// The address at `at` to connect or send to, as the model takes it for the socket `id`.
    pub(super) fn read_destination(
        &mut self,
        call: &Call,
        (id, is_udp): (SocketId, bool),
        at: (u64, u64),
    ) -> Result<SocketAddrV4, Errno> {
        let address = read_address(call, self.network.options(id).is_ipv6, is_udp, at)?;
        self.network.address_from_program(id, address).map_err(|_| Errno::ENETUNREACH)
    }

    /// Returns at most `most` bytes, or one datagram with its sender.
    pub(super) fn receive_from_network(
        &mut self,
        transfer: &Transfer,
        id: SocketId,
        most: usize,
    ) -> Result<(Vec<u8>, Option<SocketAddrV4>), ErrorKind> {
        let waits = !self.files[&transfer.file].has(libc::O_NONBLOCK) && transfer.flags & libc::MSG_DONTWAIT == 0;
        match self.network.receive(id, most, transfer.flags & libc::MSG_PEEK != 0) {
            // After a shutdown, only a read of a UDP socket that would wait returns 0.
            Err(ErrorKind::WouldBlock) if waits && self.network.readiness(id).has_read_ended => Ok((Vec::new(), None)),
            other => other,
        }
    }

    /// An address that the model has returned for the socket `id`, as its program gets it.
    pub(super) fn encode_for(&self, id: SocketId, address: SocketAddrV4) -> Vec<u8> {
        encode(self.network.address_for_program(id, address))
    }

    /// `SOCK_STREAM`, `SOCK_DGRAM` and so on.
    pub(super) fn socket_type(&self, file: FileId) -> i32 {
        self.files[&file]
            .options
            .get(&TYPE)
            .and_then(|bytes| bytes.first_chunk())
            .map_or(0, |bytes| i32::from_le_bytes(*bytes))
    }

    /// `flags` are the type of the socket, and those of `open`.
    pub(super) fn install_socket(&mut self, call: &Call, object: Object, flags: i32) -> Answer {
        let (number, file) = self.install_file(call.process, object, libc::O_RDWR | flags & !0xf)?;
        self.file(file).options.insert(TYPE, (flags & 0xf).to_le_bytes().to_vec());
        Ok(Outcome::Done(number.into()))
    }

    pub(super) fn create_socket(&mut self, call: &Call) -> Answer {
        let [family, flags, protocol, ..] = call.arguments.map(|argument| argument as i32);
        let object = match family {
            libc::AF_INET | libc::AF_INET6 => {
                let (id, is_udp) = match (flags & 0xf, protocol) {
                    (libc::SOCK_STREAM, 0 | libc::IPPROTO_TCP) => (self.network.open_tcp(), false),
                    (libc::SOCK_DGRAM, 0 | libc::IPPROTO_UDP) => (self.network.open_udp(), true),
                    _ => return Err(Errno::EPROTONOSUPPORT.into()),
                };
                self.network.options(id).is_ipv6 = family == libc::AF_INET6;
                Object::Socket { id, is_udp, is_connecting: false }
            }
            libc::AF_UNIX => self.unix_socket(flags & 0xf)?,
            libc::AF_NETLINK if protocol == libc::NETLINK_ROUTE => Object::Netlink(Vec::new()),
            // As in a kernel without the module. `ss` then reads `/proc`.
            libc::AF_NETLINK => return Err(Errno::EPROTONOSUPPORT.into()),
            _ => return Err(Errno::EAFNOSUPPORT.into()),
        };
        self.install_socket(call, object, flags)
    }

    pub(super) fn bind(&mut self, call: &Call) -> Answer {
        let ([_, at, length, ..], file) = (call.arguments, self.socket_of(call)?);
        match self.file(file).object {
            Object::Socket { id, .. } => {
                let address = read_address(call, self.network.options(id).is_ipv6, false, (at, length))?;
                self.network.bind_for_program(id, address).map_err(Error::from).and(OK)
            }
            Object::Netlink(_) => OK,
            _ => self.bind_unix(call, file),
        }
    }

    pub(super) fn listen(&mut self, call: &Call) -> Answer {
        let file = self.socket_of(call)?;
        match &mut self.file(file).object {
            &mut Object::Socket { id, .. } => {
                self.network.listen(id, (call.arguments[1] as u32).min(LONGEST_BACKLOG) as usize)?;
            }
            Object::Unix { waiting, .. } => _ = waiting.get_or_insert(VecDeque::new()),
            Object::Datagrams { .. } => return Err(Errno::EOPNOTSUPP.into()),
            _ => return Err(Errno::EINVAL.into()),
        }
        OK
    }

    pub(super) fn connect(&mut self, call: &Call) -> Answer {
        let ([_, at, length, ..], file) = (call.arguments, self.socket_of(call)?);
        let (id, is_udp, was_connecting) = match self.file(file).object {
            Object::Socket { id, is_udp, is_connecting } => (id, is_udp, is_connecting),
            Object::Unix { .. } | Object::Datagrams { .. } => {
                return self.connect_unix(call, file).inspect(|_| self.note_local_contact(call));
            }
            _ => return Err(Errno::EISCONN.into()),
        };
        // glibc resets a socket like this while it sorts addresses.
        if is_udp && call.memory.array(at)? == [0, 0] {
            self.network.disconnect(id);
            return OK;
        }
        let to = self.read_destination(call, (id, is_udp), (at, length))?;
        if !is_udp && !was_connecting && self.network.peer_address(id).is_some() {
            return Err(Errno::EISCONN.into());
        }
        let result = self.network.connect(id, to, self.now_ns);
        let is_connecting = result == Err(ErrorKind::WouldBlock);
        self.file(file).object = Object::Socket { id, is_udp, is_connecting };
        if !is_connecting {
            return result.map_err(error_of_send).and(OK);
        }
        match self.wait_for(call, file, WRITABLE, 0) {
            Err(_) if was_connecting && self.file(file).has(libc::O_NONBLOCK) => Err(Errno::EALREADY.into()),
            Err(_) => Err(Errno::EINPROGRESS.into()),
            waits => waits,
        }
    }

    pub(super) fn accept(&mut self, call: &Call, flags: u64) -> Answer {
        let ([_, at, length_at, ..], file) = (call.arguments, self.socket_of(call)?);
        self.free_number(call.process, 0)?;
        let accepted = match &mut self.file(file).object {
            Object::Socket { is_udp: true, .. } => Err(ErrorKind::Unsupported),
            &mut Object::Socket { id, .. } => self.network.accept(id).map(|(id, peer)| {
                (Object::Socket { id, is_udp: false, is_connecting: false }, self.encode_for(id, peer))
            }),
            Object::Unix { waiting: Some(waiting), .. } => {
                let stream =
                    |[from, to]: [u64; 2]| (Object::Stream { from: Some(from), to: Some(to) }, unix::FAMILY.to_vec());
                waiting.pop_front().map(stream).ok_or(ErrorKind::WouldBlock)
            }
            _ => Err(ErrorKind::InvalidInput),
        };
        let (object, peer) = match accepted {
            Err(ErrorKind::WouldBlock) => return self.wait_for(call, file, READABLE, 0),
            other => other?,
        };
        let (number, new) = self.install_file(call.process, object, libc::O_RDWR | flags as i32)?;
        self.file(new).options = self.file(file).options.clone();
        write_address(call, (at, length_at), &peer)?;
        Ok(Outcome::Done(number.into()))
    }

    pub(super) fn shut_down(&mut self, call: &Call) -> Answer {
        let (file, how) = (self.socket_of(call)?, call.arguments[1] as i32);
        let (reading, writing) = (how != libc::SHUT_WR, how != libc::SHUT_RD);
        match self.file(file).object {
            _ if !(libc::SHUT_RD..=libc::SHUT_RDWR).contains(&how) => return Err(Errno::EINVAL.into()),
            Object::Socket { id, .. } => self.network.shut_down(id, reading, writing)?,
            Object::Stream { from, to } => {
                from.filter(|_| reading).inspect(|channel| self.channel(*channel).shut_down(true));
                to.filter(|_| writing).inspect(|channel| self.channel(*channel).shut_down(false));
            }
            Object::Unix { .. } if reading => self.stop_listening(file),
            Object::Datagrams { inbox, .. } if reading => self.channel(inbox).shut_down(true),
            _ => {}
        }
        OK
    }

    /// `getsockname` and `getpeername`.
    pub(super) fn name_socket(&mut self, call: &Call) -> Answer {
        let ([_, at, length_at, ..], file) = (call.arguments, self.socket_of(call)?);
        let address = match (&self.files[&file].object, call.number == Sysno::getpeername) {
            (&Object::Socket { id, .. }, false) => self.encode_for(id, self.network.local_address(id)),
            (&Object::Socket { id, .. }, true) => {
                self.encode_for(id, self.network.peer_address(id).ok_or(Errno::ENOTCONN)?)
            }
            (Object::Netlink(_), is_peer) => netlink_address(if is_peer { 0 } else { call.process }),
            (Object::Unix { .. } | Object::Datagrams { peer: None, .. }, true) => return Err(Errno::ENOTCONN.into()),
            (Object::Unix { address, .. } | Object::Datagrams { address, .. }, false) => address.encode(),
            _ => unix::FAMILY.to_vec(),
        };
        write_address(call, (at, length_at), &address)?;
        OK
    }
}
