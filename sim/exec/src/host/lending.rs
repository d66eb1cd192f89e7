//! Gives a tracee a real descriptor for a file that the tracer has open, so that it can map the file.
//!
//! The tracer sends the descriptor through a Unix socket, and lets the tracee receive it. All processes of a machine share that socket.

use std::fs::File;
use std::io::IoSlice;
use std::os::fd::AsRawFd;
use std::os::unix::net::UnixDatagram;
use std::sync::Once;

use nix::sys::resource::{Resource, getrlimit, setrlimit};
use nix::sys::socket::{ControlMessage, MsgFlags, sendmsg};
use syscalls::Sysno;

use super::{Caller, Limit, SharedPages};

/// The real descriptor of the receiving socket in each process.
pub(super) const LENDING_FD: i32 = 1;

/// The sizes of a `msghdr`, of the `cmsghdr` that follows it here, and of the descriptor after that with its padding.
const HEADER_BYTES: u64 = 56;
const CONTROL_BYTES: u64 = 16;
const DESCRIPTOR_BYTES: u64 = 8;

pub(super) struct Lender {
    sender: UnixDatagram,
    receiver: UnixDatagram,
}

impl Lender {
    pub(super) fn new() -> Result<Self, Limit> {
        static RAISED: Once = Once::new();
        RAISED.call_once(allow_most_descriptors);
        let (sender, receiver) = UnixDatagram::pair().map_err(Limit::of("make a pair of sockets"))?;
        Ok(Self { sender, receiver })
    }

    pub(super) fn descriptor(&self) -> i32 {
        self.receiver.as_raw_fd()
    }

    /// Returns the number that `file` has in the process of `caller`. It is closed by `execve`.
    pub(super) fn lend(&self, file: &File, caller: &mut Caller, pages: &mut SharedPages) -> Result<u64, Limit> {
        let (descriptors, byte) = ([file.as_raw_fd()], [IoSlice::new(&[0])]);
        let control = [ControlMessage::ScmRights(&descriptors)];
        sendmsg::<()>(self.sender.as_raw_fd(), &byte, &control, MsgFlags::MSG_DONTWAIT, None)
            .map_err(Limit::of("send a descriptor"))?;
        // The header has no address and no buffer, only room for one control message.
        let at = pages.lend_words(&[])?;
        pages.lend_words(&[0, 0, 0, 0, at + HEADER_BYTES, CONTROL_BYTES + DESCRIPTOR_BYTES, 0, 0, 0, u64::MAX])?;
        let flags = (libc::MSG_CMSG_CLOEXEC | libc::MSG_DONTWAIT) as u64;
        caller.call(Sysno::recvmsg, [LENDING_FD as u64, at, flags, 0, 0, 0])?;
        let number =
            caller.memory().int(at + HEADER_BYTES + CONTROL_BYTES).ok().and_then(|number| number.try_into().ok());
        number.ok_or_else(|| Limit("a process cannot receive a file that it wants to map".to_owned()))
    }
}

/// The tracer has a descriptor for each file that a server has mapped, and those may be thousands.
fn allow_most_descriptors() {
    if let Ok((_, most)) = getrlimit(Resource::RLIMIT_NOFILE) {
        // Without it, only a server that maps very many files reaches a limit.
        let _ = setrlimit(Resource::RLIMIT_NOFILE, most, most);
    }
}
