//! The network interfaces of a machine, as netlink and `ioctl` list them: the loopback interface and one other.

use std::net::{Ipv4Addr, Ipv6Addr};

use nix::errno::Errno;

use super::Kernel;
use super::calls::{Answer, Call, OK, unsupported};
use super::sockets::encode;

const HEADER_BYTES: usize = 16;
/// The size of a `struct ifreq`, and of the name with which it begins.
const REQUEST_BYTES: usize = 40;
const NAME_BYTES: usize = 16;
const MTU: i32 = 1_500;

struct Interface {
    index: i32,
    name: &'static str,
    address: Ipv4Addr,
    flags: i32,
}

/// Netlink attributes: each has its length, its type, and a value that is padded to four bytes.
fn attributes(all: &[(u16, &[u8])]) -> Vec<u8> {
    let one = |(kind, value): &(u16, &[u8])| {
        [
            &(4 + value.len() as u16).to_le_bytes(),
            &kind.to_le_bytes(),
            *value,
            &[0; 3][..value.len().next_multiple_of(4) - value.len()],
        ]
        .concat()
    };
    all.iter().flat_map(one).collect()
}

/// The `sockaddr_nl` of the socket with this port. The kernel has port 0.
pub(super) fn netlink_address(port: i32) -> Vec<u8> {
    [libc::AF_NETLINK, port, 0].map(i32::to_le_bytes).concat()
}

impl Kernel {
    fn interfaces(&self) -> [Interface; 2] {
        let up = libc::IFF_UP | libc::IFF_RUNNING;
        [
            Interface { index: 1, name: "lo\0", address: Ipv4Addr::LOCALHOST, flags: up | libc::IFF_LOOPBACK },
            Interface { index: 2, name: "eth0\0", address: self.hardware.address, flags: up | libc::IFF_BROADCAST },
        ]
    }

    /// The reply to a netlink request of `process`. Lists of anything but links and addresses are empty.
    pub(super) fn answer_netlink(&self, process: i32, request: &[u8]) -> Result<Vec<u8>, Errno> {
        let [_, _, _, _, low, high, _, _, a, b, c, d, ..] = *request else { return Err(Errno::EINVAL) };
        let message = |kind: u16, body: &[u8]| {
            let (length, flags) = ((HEADER_BYTES + body.len()) as u32, libc::NLM_F_MULTI as u16);
            [
                &length.to_le_bytes()[..],
                &kind.to_le_bytes(),
                &flags.to_le_bytes(),
                &[a, b, c, d],
                &process.to_le_bytes(),
                body,
            ]
            .concat()
        };
        let describe = |Interface { index, name, address, flags }| match u16::from_le_bytes([low, high]) {
            libc::RTM_GETLINK => {
                let hardware = if index == 1 { libc::ARPHRD_LOOPBACK } else { libc::ARPHRD_ETHER };
                let mac = if index == 1 { vec![0; 6] } else { [&[2, 0][..], &address.octets()].concat() };
                let rest = attributes(&[
                    (libc::IFLA_IFNAME, name.as_bytes()),
                    (libc::IFLA_MTU, &MTU.to_le_bytes()),
                    (libc::IFLA_ADDRESS, &mac),
                ]);
                message(
                    libc::RTM_NEWLINK,
                    &[[i32::from(hardware) << 16, index, flags, 0].map(i32::to_le_bytes).concat(), rest].concat(),
                )
            }
            libc::RTM_GETADDR => {
                let (octets, scope) = (address.octets(), if index == 1 { libc::RT_SCOPE_HOST } else { 0 });
                let rest = attributes(&[
                    (libc::IFA_ADDRESS, &octets),
                    (libc::IFA_LOCAL, &octets),
                    (libc::IFA_LABEL, name.as_bytes()),
                ]);
                message(
                    libc::RTM_NEWADDR,
                    &[&[libc::AF_INET as u8, 8, 0, scope], &index.to_le_bytes(), &rest[..]].concat(),
                )
            }
            _ => Vec::new(),
        };
        let (asks_for_addresses, family) = ([low, high] == libc::RTM_GETADDR.to_le_bytes(), request.get(HEADER_BYTES));
        let has_family =
            |wanted: i32| family.is_none_or(|family| [libc::AF_UNSPEC, wanted].contains(&(*family).into()));
        let mut reply = Vec::new();
        if !asks_for_addresses || has_family(libc::AF_INET) {
            reply.extend(self.interfaces().into_iter().flat_map(describe));
        }
        if asks_for_addresses && has_family(libc::AF_INET6) {
            let (head, rest) = ([libc::AF_INET6 as u8, 128, 0, libc::RT_SCOPE_HOST], Ipv6Addr::LOCALHOST.octets());
            let body = [&head, &1_i32.to_le_bytes(), &attributes(&[(libc::IFA_ADDRESS, &rest)])[..]].concat();
            reply.extend(message(libc::RTM_NEWADDR, &body));
        }
        Ok([reply, message(libc::NLMSG_DONE as u16, &[0; 4])].concat())
    }

    /// The commands of `ioctl` that are about interfaces.
    pub(super) fn control_interface(&self, call: &Call, command: u64) -> Answer {
        let (at, address) = (call.arguments[2], |address: Ipv4Addr| encode((address, 0).into()));
        if command == libc::SIOCGIFCONF {
            let [room, list_at] = call.memory.words(at)?;
            let entry = |one: Interface| {
                [format!("{:\0<NAME_BYTES$}", one.name).into_bytes(), address(one.address), vec![0; 8]].concat()
            };
            let mut list = self.interfaces().map(entry).concat();
            if list_at != 0 {
                list.truncate(room as u32 as usize / REQUEST_BYTES * REQUEST_BYTES);
                call.memory.write(list_at, &list)?;
            }
            return Ok(call.memory.write_int(at, list.len() as i32)?).and(OK);
        }
        let name = call.memory.array::<NAME_BYTES>(at)?;
        let one = self.interfaces().into_iter().find(|one| name.starts_with(one.name.as_bytes())).ok_or(Errno::ENODEV);
        let value = match command {
            libc::SIOCGIFFLAGS => one?.flags.to_le_bytes().to_vec(),
            libc::SIOCGIFINDEX => one?.index.to_le_bytes().to_vec(),
            libc::SIOCGIFMTU => MTU.to_le_bytes().to_vec(),
            libc::SIOCGIFADDR => address(one?.address),
            libc::SIOCGIFNETMASK => address(Ipv4Addr::new(255, 0, 0, 0)),
            libc::SIOCGIFBRDADDR => address(Ipv4Addr::new(10, 255, 255, 255)),
            libc::SIOCGIFHWADDR => vec![0; 16],
            _ => return Err(unsupported(format!("the command {command:#x} of ioctl"))),
        };
        call.memory.write(at + NAME_BYTES as u64, &value)?;
        OK
    }
}
