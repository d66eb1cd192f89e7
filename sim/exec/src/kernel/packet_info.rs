//! The control messages that tell a program to which address a datagram was sent: `IP_PKTINFO` and `IPV6_PKTINFO`.

use std::net::IpAddr;

use libc::{IPPROTO_IP, IPPROTO_IPV6};
use nix::errno::Errno;

use super::Kernel;
use super::calls::Call;
use super::descriptors::{FileId, Object};
use super::rights::{CONTROL_AT, HEADER_BYTES};

/// The level, the type and the body of a control message.
pub(super) type Message = (i32, i32, Vec<u8>);

impl Kernel {
    /// The messages that the options of `file` ask for, about its next datagram.
    pub(super) fn packet_info(&self, file: FileId) -> Vec<Message> {
        let Object::Socket { id, is_udp: true, .. } = self.files[&file].object else { return Vec::new() };
        let Some(to) = self.network.next_destination(id) else { return Vec::new() };
        let (shown, mut messages) = (self.network.address_for_program(id, to).ip(), Vec::new());
        let (interface, own) = if to.ip().is_loopback() { (1_i32, *to.ip()) } else { (2, self.hardware.address) };
        if let IpAddr::V6(ip) = shown
            && self.has_option(file, (IPPROTO_IPV6, libc::IPV6_RECVPKTINFO))
        {
            messages.push((IPPROTO_IPV6, libc::IPV6_PKTINFO, [&ip.octets()[..], &interface.to_le_bytes()].concat()));
        }
        if shown.to_canonical().is_ipv4() && self.has_option(file, (IPPROTO_IP, libc::IP_PKTINFO)) {
            messages.push((
                IPPROTO_IP,
                libc::IP_PKTINFO,
                [interface.to_le_bytes(), own.octets(), to.ip().octets()].concat(),
            ));
        }
        messages
    }
}

/// Writes as much of `messages` as the `msghdr` at `header` has room for. Returns true if that is not all.
pub(super) fn write_messages(call: &Call, header: u64, messages: &[Message]) -> Result<bool, Errno> {
    let ([at, room], mut used, mut is_cut) = (call.memory.words(header + CONTROL_AT)?, 0, false);
    for (level, kind, body) in messages {
        let (whole, left) = (HEADER_BYTES + body.len(), if at == 0 { 0 } else { (room - used) as usize });
        let length = whole.min(left);
        is_cut |= length < whole;
        if length >= HEADER_BYTES {
            let bytes = [&length.to_le_bytes()[..], &level.to_le_bytes(), &kind.to_le_bytes(), body].concat();
            call.memory.write(at + used, &bytes[..length])?;
            used += whole.next_multiple_of(8).min(left) as u64;
        }
    }
    call.memory.write_words(header + CONTROL_AT + 8, &[used])?;
    Ok(is_cut)
}
