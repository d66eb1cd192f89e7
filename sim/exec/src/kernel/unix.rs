//! Unix sockets: streams, sequenced packets and datagrams. Their bytes go through [channels](super::channels).

use nix::errno::Errno;

use super::Kernel;
use super::calls::{Answer, Call, Error, OK, Outcome};
use super::channels::Attached;
use super::descriptors::{FileId, Object};
use super::paths::Change;
use super::scheduler::{NEVER, On};

/// The beginning of a `sockaddr_un`, and all of it for a socket without a name.
pub(super) const FAMILY: [u8; 2] = (libc::AF_UNIX as u16).to_le_bytes();

/// What a Unix socket is bound to.
#[derive(Clone, Default)]
pub(super) struct UnixAddress {
    /// A path, or an abstract name, which begins with a zero and has no file. Empty if it is not bound.
    pub(super) name: Vec<u8>,
    /// That of its path.
    inode: Option<u64>,
}

impl UnixAddress {
    fn is_path(&self) -> bool {
        self.name.first().is_some_and(|first| *first != 0)
    }

    /// It is the file that counts, not how its path is written.
    fn is(&self, other: &Self) -> bool {
        self.inode == other.inode && (self.inode.is_some() || self.name == other.name)
    }

    /// A `sockaddr_un`.
    pub(super) fn encode(&self) -> Vec<u8> {
        [&FAMILY[..], &self.name, if self.is_path() { &[0] } else { &[] }].concat()
    }

    /// The name in the `sockaddr_un` at `at`, without its inode.
    fn read(call: &Call, (at, length): (u64, u64)) -> Result<Self, Errno> {
        let bytes = call.memory.read(at, (length as u32 as usize).min(size_of::<libc::sockaddr_un>()))?;
        let name = match bytes.strip_prefix(&FAMILY).ok_or(Errno::EINVAL)? {
            name @ [0, ..] => name.to_vec(),
            path => path.iter().copied().take_while(|byte| *byte != 0).collect(),
        };
        Ok(Self { name, inode: None })
    }
}

impl Object {
    pub(super) fn unix_address(&self) -> Option<&UnixAddress> {
        match self {
            Self::Unix { address, .. } | Self::Datagrams { address, .. } => Some(address),
            _ => None,
        }
    }
}

impl Kernel {
    /// A new socket of the type `kind`.
    pub(super) fn unix_socket(&mut self, kind: i32) -> Result<Object, Errno> {
        let address = UnixAddress::default();
        match kind {
            libc::SOCK_STREAM | libc::SOCK_SEQPACKET => Ok(Object::Unix { address, waiting: None, wakeups: 0 }),
            libc::SOCK_DGRAM => Ok(Object::Datagrams { address, inbox: self.channel_for(kind), peer: None }),
            _ => Err(Errno::ESOCKTNOSUPPORT),
        }
    }

    fn channel_for(&mut self, kind: i32) -> u64 {
        let channel = self.create_channel();
        self.channel(channel).keeps_messages = kind != libc::SOCK_STREAM;
        channel
    }

    /// `socketpair`.
    pub(super) fn create_pair(&mut self, call: &Call) -> Answer {
        let [family, flags, ..] = call.arguments.map(|argument| argument as i32);
        let kind = flags & 0xf;
        match (family, kind) {
            (libc::AF_UNIX, libc::SOCK_STREAM | libc::SOCK_SEQPACKET | libc::SOCK_DGRAM) => {}
            (libc::AF_UNIX, _) => return Err(Errno::ESOCKTNOSUPPORT.into()),
            _ => return Err(Errno::EOPNOTSUPP.into()),
        }
        self.announce_pair(call, call.arguments[3])?;
        let (there, back) = (self.channel_for(kind), self.channel_for(kind));
        for (from, to) in [(there, back), (back, there)] {
            let object = match kind {
                libc::SOCK_DGRAM => Object::Datagrams { address: UnixAddress::default(), inbox: from, peer: Some(to) },
                _ => Object::Stream { from: Some(from), to: Some(to) },
            };
            self.install_socket(call, object, flags)?;
        }
        OK
    }

    pub(super) fn bind_unix(&mut self, call: &Call, file: FileId) -> Answer {
        let [_, at, length, ..] = call.arguments;
        let mut new = UnixAddress::read(call, (at, length))?;
        if self.files[&file].object.unix_address().is_none_or(|old| !old.name.is_empty()) {
            return Err(Errno::EINVAL.into());
        }
        if new.name.is_empty() {
            // Linux then chooses an abstract name of five hex digits: see "Autobind feature" in unix(7).
            new.name = format!("\0{:05x}", file.0 & 0xf_ffff).into_bytes();
        } else if new.is_path() {
            new.inode = match self.path_to_change(call, (libc::AT_FDCWD as u64, at + 2), Change::Makes) {
                Err(Error::Code(Errno::EEXIST)) => return Err(Errno::EADDRINUSE.into()),
                path => Some(self.disk.create_socket(&path?)?),
            };
        } else if self.bound_to(&new).is_some_and(|other| self.socket_type(other) == self.socket_type(file)) {
            return Err(Errno::EADDRINUSE.into());
        }
        if let Object::Unix { address, .. } | Object::Datagrams { address, .. } = &mut self.file(file).object {
            *address = new;
        }
        OK
    }

    fn bound_to(&self, wanted: &UnixAddress) -> Option<FileId> {
        let found = self.files.iter().rfind(|(_, other)| other.object.unix_address().is_some_and(|its| its.is(wanted)));
        found.map(|(id, _)| *id)
    }

    /// The socket at the `sockaddr_un` that the socket `file` connects or sends to.
    fn destination(&self, call: &Call, file: FileId, (at, length): (u64, u64)) -> Result<FileId, Errno> {
        let mut wanted = UnixAddress::read(call, (at, length))?;
        if wanted.name.is_empty() {
            return Err(Errno::EINVAL);
        }
        if wanted.is_path() {
            wanted.inode =
                Some(self.inode_to_change(call, (libc::AT_FDCWD as u64, at + 2), 0).map_err(|_| Errno::ENOENT)?);
        }
        match self.bound_to(&wanted) {
            Some(found) if self.socket_type(found) == self.socket_type(file) => Ok(found),
            Some(_) if wanted.is_path() => Err(Errno::EPROTOTYPE),
            _ => Err(Errno::ECONNREFUSED),
        }
    }

    fn inbox_at(&self, call: &Call, file: FileId, address: (u64, u64)) -> Result<u64, Errno> {
        match self.files[&self.destination(call, file, address)?].object {
            Object::Datagrams { inbox, .. } => Ok(inbox),
            _ => Err(Errno::ECONNREFUSED),
        }
    }

    pub(super) fn connect_unix(&mut self, call: &Call, file: FileId) -> Answer {
        let (address, kind) = ((call.arguments[1], call.arguments[2]), self.socket_type(file));
        if kind == libc::SOCK_DGRAM {
            let inbox = self.inbox_at(call, file, address)?;
            if let Object::Datagrams { peer, .. } = &mut self.file(file).object {
                *peer = Some(inbox);
            }
            return OK;
        }
        let listener = self.destination(call, file, address)?;
        if !matches!(self.file(listener).object, Object::Unix { waiting: Some(_), .. }) {
            return Err(Errno::ECONNREFUSED.into());
        }
        let (there, back) = (self.channel_for(kind), self.channel_for(kind));
        if let Object::Unix { waiting: Some(waiting), wakeups, .. } = &mut self.file(listener).object {
            waiting.push_back([there, back]);
            *wakeups += 1;
        }
        let unconnected =
            std::mem::replace(&mut self.file(file).object, Object::Stream { from: Some(back), to: Some(there) });
        self.destroy(unconnected);
        OK
    }

    /// Sends one datagram from the socket `file`: to the `sockaddr_un` at `to`, or to its peer if that is at 0.
    pub(super) fn send_datagram(
        &mut self,
        call: &Call,
        (file, to): (FileId, (u64, u64)),
        bytes: &[u8],
        files: Vec<FileId>,
    ) -> Result<usize, Error> {
        let Object::Datagrams { address, peer, .. } = &self.files[&file].object else {
            return Err(Errno::EINVAL.into());
        };
        let inbox = if to.0 == 0 { peer.ok_or(Errno::ENOTCONN)? } else { self.inbox_at(call, file, to)? };
        let sender = Some(if address.name.is_empty() { Vec::new() } else { address.encode() });
        Ok(self.channels.get_mut(&inbox).ok_or(Errno::ECONNREFUSED)?.write(bytes, Attached { sender, files })?)
    }

    /// The answer to a datagram whose receiver has no room. The sender's own socket need not tell when there is some.
    pub(super) fn wait_to_send(&self, file: FileId, flags: i32) -> Answer {
        match self.files[&file].has(libc::O_NONBLOCK) || flags & libc::MSG_DONTWAIT != 0 {
            true => Err(Errno::EAGAIN.into()),
            false => Ok(Outcome::Waits(On::Change.until(NEVER))),
        }
    }

    /// Refuses the connections that wait at a listener, and all later ones.
    pub(super) fn stop_listening(&mut self, file: FileId) {
        let Object::Unix { waiting, .. } = &mut self.file(file).object else { return };
        let waiting = waiting.take();
        self.destroy(Object::Unix { address: UnixAddress::default(), waiting, wakeups: 0 });
    }
}
