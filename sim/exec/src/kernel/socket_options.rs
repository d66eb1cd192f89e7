//! The options of sockets. All are stored. Those of [`SocketOptions`](sim::os::SocketOptions) and the two timeouts have an effect.

use libc::{IPPROTO_IP, IPPROTO_IPV6, IPPROTO_TCP, SOL_SOCKET};
use nix::errno::Errno;

use super::Kernel;
use super::calls::{Answer, Call, OK, code_of, unsupported};
use super::descriptors::{FileId, Object};
use super::facts::USER;
use super::time::SECOND;

const LONGEST_VALUE: usize = 256;
const BUFFER_BYTES: i32 = 256 << 10;

impl Kernel {
    pub(super) fn set_option(&mut self, call: &Call) -> Answer {
        let ([_, level, name, at, length, _], file) = (call.arguments, self.socket_of(call)?);
        let (key, value) =
            ((level as i32, name as i32), call.memory.read(at, (length as u32 as usize).min(LONGEST_VALUE))?);
        let int =
            |place: usize| value.as_chunks().0.get(place).map(|bytes| i32::from_le_bytes(*bytes)).ok_or(Errno::EINVAL);
        let positive = || int(0).ok().filter(|number| *number > 0).map(|number| number as u64).ok_or(Errno::EINVAL);
        if let Object::Socket { id, .. } = self.file(file).object {
            let options = self.network.options(id);
            match key {
                (SOL_SOCKET, libc::SO_KEEPALIVE) => options.has_keepalive = int(0)? != 0,
                (SOL_SOCKET, libc::SO_LINGER) => options.resets_at_close = int(0)? != 0 && int(1)? == 0,
                (SOL_SOCKET, libc::SO_REUSEPORT) => options.shares_port = int(0)? != 0,
                (SOL_SOCKET, libc::SO_REUSEADDR) => options.reuses_address = int(0)? != 0,
                (IPPROTO_TCP, libc::TCP_KEEPIDLE) => options.keepalive_idle_ns = positive()? * SECOND,
                (IPPROTO_TCP, libc::TCP_KEEPINTVL) => options.keepalive_interval_ns = positive()? * SECOND,
                (IPPROTO_TCP, libc::TCP_KEEPCNT) => options.keepalive_probes = positive()? as u32,
                (IPPROTO_TCP, libc::TCP_USER_TIMEOUT) => options.user_timeout_ns = int(0)?.max(0) as u64 * 1_000_000,
                (IPPROTO_IPV6, _) if !options.is_ipv6 => return Err(Errno::ENOPROTOOPT.into()),
                (IPPROTO_IPV6, libc::IPV6_V6ONLY) => options.is_ipv6_only = int(0)? != 0,
                (IPPROTO_IP, libc::IP_ADD_MEMBERSHIP) | (IPPROTO_IPV6, libc::IPV6_ADD_MEMBERSHIP) => {
                    return Err(unsupported("multicast"));
                }
                (libc::IPPROTO_UDP, _) | (SOL_SOCKET, libc::SO_TYPE) => return Err(Errno::ENOPROTOOPT.into()),
                _ => {}
            }
        }
        self.file(file).options.insert(key, value);
        OK
    }

    pub(super) fn get_option(&mut self, call: &Call) -> Answer {
        let ([_, level, name, at, length_at, _], id) = (call.arguments, self.socket_of(call)?);
        let (key, file) = ((level as i32, name as i32), &self.files[&id]);
        let (socket, is_udp) =
            if let Object::Socket { id, is_udp, .. } = file.object { (Some(id), is_udp) } else { (None, false) };
        let ints = |numbers: &[i32]| numbers.iter().flat_map(|number| number.to_le_bytes()).collect::<Vec<u8>>();
        let mut value = match key {
            (SOL_SOCKET, libc::SO_ERROR) => {
                ints(&[socket.and_then(|id| self.network.take_error(id)).map_or(0, |error| code_of(error) as i32)])
            }
            (SOL_SOCKET, libc::SO_DOMAIN) => ints(&[match socket {
                Some(id) if self.network.options(id).is_ipv6 => libc::AF_INET6,
                Some(_) => libc::AF_INET,
                None => libc::AF_UNIX,
            }]),
            (SOL_SOCKET, libc::SO_ACCEPTCONN) => {
                let listens = matches!(file.object, Object::Unix { waiting: Some(_), .. });
                ints(&[socket.map_or(listens, |id| self.network.is_listening(id)).into()])
            }
            (SOL_SOCKET, libc::SO_PROTOCOL) => {
                ints(&[socket.map_or(0, |_| if is_udp { libc::IPPROTO_UDP } else { IPPROTO_TCP })])
            }
            (SOL_SOCKET, libc::SO_PEERCRED) => ints(&[call.process, USER as i32, USER as i32]),
            _ if file.options.contains_key(&key) => file.options[&key].clone(),
            (SOL_SOCKET, libc::SO_SNDBUF | libc::SO_RCVBUF) => ints(&[BUFFER_BYTES]),
            (SOL_SOCKET, libc::SO_LINGER) => vec![0; 8],
            (SOL_SOCKET, libc::SO_RCVTIMEO | libc::SO_SNDTIMEO) => vec![0; 16],
            (IPPROTO_TCP, libc::TCP_KEEPIDLE) => ints(&[7_200]),
            (IPPROTO_TCP, libc::TCP_KEEPINTVL) => ints(&[75]),
            (IPPROTO_TCP, libc::TCP_KEEPCNT) => ints(&[9]),
            (IPPROTO_TCP, libc::TCP_INFO | libc::TCP_CONGESTION) => return Err(Errno::ENOPROTOOPT.into()),
            (IPPROTO_IP, libc::IP_OPTIONS) => Vec::new(),
            _ => ints(&[0]),
        };
        value.truncate(call.memory.int(length_at)? as usize);
        call.memory.write(at, &value)?;
        call.memory.write_int(length_at, value.len() as i32)?;
        OK
    }

    /// `SO_RCVTIMEO` or `SO_SNDTIMEO`, if it is set.
    pub(super) fn socket_timeout_ns(&self, file: FileId, is_read: bool) -> Option<u64> {
        let value = self.files[&file]
            .options
            .get(&(SOL_SOCKET, if is_read { libc::SO_RCVTIMEO } else { libc::SO_SNDTIMEO }))?;
        let [seconds, micros] = value.as_chunks().0.first_chunk()?.map(u64::from_le_bytes);
        Some(seconds.saturating_mul(SECOND).saturating_add(micros.saturating_mul(1_000))).filter(|ns| *ns > 0)
    }
}
