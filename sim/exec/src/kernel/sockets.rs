//! Sockets: TCP and UDP over IPv4, and Unix streams. The machine has no IPv6.

use std::collections::VecDeque;
use std::io::ErrorKind;
use std::net::{Ipv4Addr, SocketAddrV4};

use nix::errno::Errno;
use syscalls::Sysno;

use super::Kernel;
use super::calls::{Answer, Call, Error, OK, Outcome, unsupported};
use super::descriptors::{FileId, Object};
use super::interfaces::netlink_address;
use super::polling::{READABLE, WRITABLE};

/// `somaxconn`.
pub(super) const LONGEST_BACKLOG: u32 = 4_096;
const UNIX: [u8; 2] = (libc::AF_UNIX as u16).to_le_bytes();

impl Object {
    pub(super) fn is_socket(&self) -> bool {
        matches!(
            self,
            Self::Socket { .. } | Self::Netlink(_) | Self::Unix { .. } | Self::Stream { from: Some(_), to: Some(_) }
        )
    }
}

/// A `sockaddr_in`.
pub(super) fn encode(address: SocketAddrV4) -> Vec<u8> {
    [&(libc::AF_INET as u16).to_le_bytes()[..], &address.port().to_be_bytes(), &address.ip().octets(), &[0; 8]].concat()
}

pub(super) fn read_address(call: &Call, (at, length): (u64, u64)) -> Result<SocketAddrV4, Errno> {
    match call.memory.array(at)? {
        _ if (length as u32) < 16 => Err(Errno::EINVAL),
        [family, 0, high, low, a, b, c, d] if i32::from(family) == libc::AF_INET => {
            Ok(SocketAddrV4::new(Ipv4Addr::new(a, b, c, d), u16::from_be_bytes([high, low])))
        }
        _ => Err(Errno::EAFNOSUPPORT),
    }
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

/// The name in a `sockaddr_un`. It is empty if the address has only a family.
fn read_unix_name(call: &Call, (at, length): (u64, u64)) -> Result<Vec<u8>, Errno> {
    let bytes = call.memory.read(at, (length as u32 as usize).min(size_of::<libc::sockaddr_un>()))?;
    match bytes.strip_prefix(&UNIX).ok_or(Errno::EINVAL)? {
        name @ [0, ..] => Ok(name.to_vec()),
        path => Ok(path.iter().copied().take_while(|byte| *byte != 0).collect()),
    }
}

/// Marks a Unix socket of another type among its options. It never receives anything.
pub(super) const NO_STREAM: (i32, i32) = (-1, 0);

const DATAGRAMS: &str = "a Unix socket for datagrams or packets";

/// The other names of Unix sockets are abstract: they have no file.
fn is_path(name: &[u8]) -> bool {
    name.first().is_some_and(|first| *first != 0)
}

impl Kernel {
    /// The socket in the first argument.
    pub(super) fn socket_of(&mut self, call: &Call) -> Result<FileId, Errno> {
        let file = self.file_of(call, call.arguments[0])?;
        self.has_changed = true;
        if self.files[&file].object.is_socket() { Ok(file) } else { Err(Errno::ENOTSOCK) }
    }

    pub(super) fn create_socket(&mut self, call: &Call) -> Answer {
        let [family, kind, protocol, ..] = call.arguments.map(|argument| argument as i32);
        let socket = |id, is_udp| Object::Socket { id, is_udp, is_connecting: false };
        let object = match (family, kind & 0xf, protocol) {
            (libc::AF_INET, libc::SOCK_STREAM, 0 | libc::IPPROTO_TCP) => socket(self.network.open_tcp(), false),
            (libc::AF_INET, libc::SOCK_DGRAM, 0 | libc::IPPROTO_UDP) => socket(self.network.open_udp(), true),
            (libc::AF_INET, ..) => return Err(Errno::EPROTONOSUPPORT.into()),
            // Programs open Unix datagram sockets for services such as syslog, which are not there.
            (libc::AF_UNIX, ..) => Object::Unix { name: Vec::new(), inode: None, waiting: None, wakeups: 0 },
            (libc::AF_NETLINK, _, libc::NETLINK_ROUTE) => Object::Netlink(Vec::new()),
            _ => return Err(Errno::EAFNOSUPPORT.into()),
        };
        let number = self.install(call.process, object, libc::O_RDWR | kind & !0xf)?;
        if let (libc::AF_UNIX, libc::SOCK_DGRAM | libc::SOCK_SEQPACKET, &Outcome::Done(number)) =
            (family, kind & 0xf, &number)
        {
            let file = self.file_of(call, number as u64)?;
            self.file(file).options.insert(NO_STREAM, Vec::new());
        }
        Ok(number)
    }

    pub(super) fn bind(&mut self, call: &Call) -> Answer {
        let ([_, at, length, ..], file) = (call.arguments, self.socket_of(call)?);
        if let Object::Socket { id, .. } = self.file(file).object {
            self.network.bind(id, read_address(call, (at, length))?)?;
            return OK;
        }
        if let Object::Netlink(_) = self.file(file).object {
            return OK;
        }
        let new = match read_unix_name(call, (at, length))? {
            // Linux then chooses an abstract name of five hex digits: see "Autobind feature" in unix(7). Logging libraries
            // do this for a socket that only sends.
            name if name.is_empty() => format!("\0{:05x}", file.0 & 0xf_ffff).into_bytes(),
            _ if self.file(file).options.contains_key(&NO_STREAM) => return Err(unsupported(DATAGRAMS)),
            name => name,
        };
        let path = is_path(&new).then(|| self.path_to_change(call, (libc::AT_FDCWD as u64, at + 2))).transpose()?;
        let created = match path.map(|path| self.disk.create_socket(&path)).transpose() {
            Err(ErrorKind::AlreadyExists) => return Err(Errno::EADDRINUSE.into()),
            created => created?,
        };
        let Object::Unix { name, inode, .. } = &mut self.file(file).object else { return Err(Errno::EINVAL.into()) };
        (*name, *inode) = (new, created);
        OK
    }

    pub(super) fn listen(&mut self, call: &Call) -> Answer {
        let file = self.socket_of(call)?;
        match &mut self.file(file).object {
            &mut Object::Socket { id, .. } => {
                self.network.listen(id, (call.arguments[1] as u32).min(LONGEST_BACKLOG) as usize)?;
            }
            Object::Unix { waiting, .. } => _ = waiting.get_or_insert(VecDeque::new()),
            _ => return Err(Errno::EINVAL.into()),
        }
        OK
    }

    pub(super) fn connect(&mut self, call: &Call) -> Answer {
        let ([_, at, length, ..], file) = (call.arguments, self.socket_of(call)?);
        let (id, is_udp, was_connecting) = match self.file(file).object {
            Object::Socket { id, is_udp, is_connecting } => (id, is_udp, is_connecting),
            Object::Unix { .. } => return self.connect_locally(call, file),
            _ => return Err(Errno::EISCONN.into()),
        };
        let to = match read_address(call, (at, length)) {
            // glibc resets a socket like this while it sorts addresses.
            Err(Errno::EAFNOSUPPORT) if is_udp && call.memory.array(at)? == [0, 0] => return OK,
            to => to?,
        };
        if !is_udp && !was_connecting && self.network.peer_address(id).is_some() {
            return Err(Errno::EISCONN.into());
        }
        let result = self.network.connect(id, to, self.now_ns);
        let is_connecting = result == Err(ErrorKind::WouldBlock);
        self.file(file).object = Object::Socket { id, is_udp, is_connecting };
        if !is_connecting {
            return result.map_err(Error::from).and(OK);
        }
        match self.wait_for(call, file, WRITABLE, 0) {
            Err(_) if was_connecting && self.file(file).has(libc::O_NONBLOCK) => Err(Errno::EALREADY.into()),
            Err(_) => Err(Errno::EINPROGRESS.into()),
            waits => waits,
        }
    }

    fn connect_locally(&mut self, call: &Call, file: FileId) -> Answer {
        let [_, at, length, ..] = call.arguments;
        if self.file(file).options.contains_key(&NO_STREAM) {
            return Err(self.error_of_datagram_to(call, (at, length)));
        }
        let wanted = read_unix_name(call, (at, length))?;
        let find = || self.inode_to_change(call, (libc::AT_FDCWD as u64, at + 2));
        let found = is_path(&wanted).then(find).transpose().map_err(|_| Errno::ENOENT)?;
        let listens = |object: &Object| match object {
            Object::Unix { name, inode, waiting: Some(_), .. } => {
                *inode == found && (found.is_some() || *name == wanted)
            }
            _ => false,
        };
        let (&listener, _) = self.files.iter().rfind(|(_, other)| listens(&other.object)).ok_or(Errno::ECONNREFUSED)?;
        let (there, back) = (self.create_channel(), self.create_channel());
        if let Object::Unix { waiting: Some(waiting), wakeups, .. } = &mut self.file(listener).object {
            waiting.push_back([there, back]);
            *wakeups += 1;
        }
        let unconnected =
            std::mem::replace(&mut self.file(file).object, Object::Stream { from: Some(back), to: Some(there) });
        self.destroy(unconnected);
        OK
    }

    /// Why a Unix socket for datagrams cannot reach the `sockaddr_un` at `at`. Usually a service such as journald is absent.
    pub(super) fn error_of_datagram_to(&mut self, call: &Call, (at, length): (u64, u64)) -> Error {
        let wanted = match read_unix_name(call, (at, length)) {
            Ok(wanted) => wanted,
            Err(code) => return code.into(),
        };
        let is_bound = |object: &Object| matches!(object, Object::Unix { name, .. } if *name == wanted);
        if wanted.is_empty() {
            Errno::EINVAL.into()
        } else if !is_path(&wanted) && self.files.values().any(|other| is_bound(&other.object)) {
            unsupported(DATAGRAMS)
        } else if is_path(&wanted) && self.inode_to_change(call, (libc::AT_FDCWD as u64, at + 2)).is_err() {
            Errno::ENOENT.into()
        } else {
            Errno::ECONNREFUSED.into()
        }
    }

    pub(super) fn accept(&mut self, call: &Call, flags: u64) -> Answer {
        let ([_, at, length_at, ..], file) = (call.arguments, self.socket_of(call)?);
        self.free_number(call.process, 0)?;
        let accepted = match &mut self.file(file).object {
            Object::Socket { is_udp: true, .. } => Err(ErrorKind::Unsupported),
            &mut Object::Socket { id, .. } => self
                .network
                .accept(id)
                .map(|(id, peer)| (Object::Socket { id, is_udp: false, is_connecting: false }, encode(peer))),
            Object::Unix { waiting: Some(waiting), .. } => {
                let stream = |[from, to]: [u64; 2]| (Object::Stream { from: Some(from), to: Some(to) }, UNIX.to_vec());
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
            Object::Unix { ref mut waiting, .. } if reading => {
                let waiting = waiting.take();
                self.destroy(Object::Unix { name: Vec::new(), inode: None, waiting, wakeups: 0 });
            }
            _ => {}
        }
        OK
    }

    /// `getsockname` and `getpeername`.
    pub(super) fn name_socket(&mut self, call: &Call) -> Answer {
        let ([_, at, length_at, ..], file) = (call.arguments, self.socket_of(call)?);
        let address = match (&self.files[&file].object, call.number == Sysno::getpeername) {
            (Object::Socket { id, .. }, false) => encode(self.network.local_address(*id)),
            (Object::Socket { id, .. }, true) => encode(self.network.peer_address(*id).ok_or(Errno::ENOTCONN)?),
            (Object::Netlink(_), is_peer) => netlink_address(if is_peer { 0 } else { call.process }),
            (Object::Unix { .. }, true) => return Err(Errno::ENOTCONN.into()),
            (Object::Unix { name, .. }, _) if is_path(name) => [&UNIX[..], name, &[0]].concat(),
            (Object::Unix { name, .. }, _) => [&UNIX[..], name].concat(),
            _ => UNIX.to_vec(),
        };
        write_address(call, (at, length_at), &address)?;
        OK
    }
}
