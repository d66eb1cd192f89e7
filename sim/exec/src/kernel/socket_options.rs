//! `setsockopt` and `getsockopt`. An option that changes what a program sees has its effect, or gets a warning.

use std::collections::BTreeSet;
use std::io::{self, Write};
use std::sync::{Mutex, PoisonError};

use libc::{IPPROTO_IP, IPPROTO_IPV6, IPPROTO_TCP, SOL_SOCKET};
use nix::errno::Errno;
use sim::os::SocketId;

use super::Kernel;
use super::calls::{Answer, Call, Error, OK, code_of, unsupported};
use super::descriptors::{FileId, Object};
use super::facts::USER;
use super::option_table::{Key, Support, look_up};
use super::time::SECOND;
use super::transfers::MAX_STREAM_BYTES;

const LONGEST_VALUE: usize = 256;
/// `rmem_max` and `wmem_max`.
const MAX_BUFFER_BYTES: u32 = 212_992;

/// The int at `place` of a value.
fn int_in(value: &[u8], place: usize) -> Result<i32, Errno> {
    value.as_chunks().0.get(place).map(|bytes| i32::from_le_bytes(*bytes)).ok_or(Errno::EINVAL)
}

fn ints(numbers: &[i32]) -> Vec<u8> {
    numbers.iter().flat_map(|number| number.to_le_bytes()).collect()
}

/// The value that `getsockopt` returns afterwards. Linux doubles the size of a buffer, to make room for its own
/// records.
fn adjusted(key: Key, value: Vec<u8>) -> Result<Vec<u8>, Errno> {
    let least = match key {
        (SOL_SOCKET, libc::SO_SNDBUF) => 4_608,
        (SOL_SOCKET, libc::SO_RCVBUF) => 2_304,
        _ => return Ok(value),
    };
    Ok(ints(&[(2 * (int_in(&value, 0)? as u32).min(MAX_BUFFER_BYTES)).max(least) as i32]))
}

impl Kernel {
    /// Names an option in the timeline once for each boot, and on the standard error once for all runs.
    fn warn_of_option(&mut self, key: Key, consequence: &str) {
        static WARNED: Mutex<BTreeSet<Key>> = Mutex::new(BTreeSet::new());
        if !self.lacking_options.insert(key) {
            return;
        }
        let name = look_up(key).map_or_else(|| format!("{} of level {}", key.1, key.0), |(name, _)| name.to_owned());
        let text = format!("the socket option {name} is not simulated: {consequence}");
        log::warn!(target: "machine", "{text}");
        if WARNED.lock().unwrap_or_else(PoisonError::into_inner).insert(key) {
            // Unlike `eprintln`, this is shown while a test still runs.
            let _ = writeln!(io::stderr(), "warning: {text}");
        }
    }

    fn refuse_option(&mut self, key: Key) -> Answer {
        self.warn_of_option(key, "the call fails with ENOPROTOOPT");
        Err(Errno::ENOPROTOOPT.into())
    }

    pub(super) fn set_option(&mut self, call: &Call) -> Answer {
        let ([_, level, name, at, length, _], file) = (call.arguments, self.socket_of(call)?);
        let key = (level as i32, name as i32);
        let value = adjusted(key, call.memory.read(at, (length as u32 as usize).min(LONGEST_VALUE))?)?;
        let support = look_up(key).map(|(_, support)| support);
        match support {
            Some(Support::Fails(code)) => return Err(code.into()),
            Some(Support::Refused) => return self.refuse_option(key),
            None if key.0 == libc::IPPROTO_UDP => return self.refuse_option(key),
            _ => {}
        }
        let (is_tcp, is_unix) = match self.file(file).object {
            Object::Socket { id, is_udp, .. } => self.apply_option(id, key, &value).map(|()| (!is_udp, false))?,
            ref other => (false, !matches!(other, Object::Netlink(_))),
        };
        match (key, support) {
            ((SOL_SOCKET, libc::SO_LINGER), _) if is_tcp && int_in(&value, 0)? != 0 && int_in(&value, 1)? != 0 => {
                self.warn_of_option(key, "with a time above 0, close does not wait");
            }
            ((SOL_SOCKET, libc::SO_SNDBUF), _) if is_unix => {
                self.warn_of_option(key, "it has no effect on a Unix socket");
            }
            (_, Some(Support::Full(_))) => {}
            (_, Some(Support::Stored(usual))) if value.is_empty() || value == usual.to_le_bytes() => {}
            _ => self.warn_of_option(key, "it has no effect"),
        }
        self.file(file).options.insert(key, value);
        OK
    }

    /// Passes an option on to the model, if that has it.
    fn apply_option(&mut self, id: SocketId, key: Key, value: &[u8]) -> Result<(), Error> {
        let int = |place| int_in(value, place);
        let positive = || int(0).ok().filter(|number| *number > 0).map(|number| number as u64).ok_or(Errno::EINVAL);
        let is_bound = self.network.local_address(id).port() != 0;
        let options = self.network.options(id);
        match key {
            (SOL_SOCKET, libc::SO_KEEPALIVE) => options.has_keepalive = int(0)? != 0,
            (SOL_SOCKET, libc::SO_LINGER) => options.resets_at_close = [int(0)? != 0, int(1)? != 0] == [true, false],
            (SOL_SOCKET, libc::SO_REUSEPORT) => options.shares_port = int(0)? != 0,
            (SOL_SOCKET, libc::SO_REUSEADDR) => options.reuses_address = int(0)? != 0,
            (SOL_SOCKET, libc::SO_BROADCAST) => options.may_broadcast = int(0)? != 0,
            // A short write must leave the buffer full, or an edge-triggered epoll would never report the socket again.
            (SOL_SOCKET, libc::SO_SNDBUF) => options.send_buffer_bytes = (int(0)? as usize).min(MAX_STREAM_BYTES),
            (SOL_SOCKET, libc::SO_RCVBUF) => options.receive_buffer_bytes = int(0)? as usize,
            (IPPROTO_TCP, libc::TCP_KEEPIDLE) => options.keepalive_idle_ns = positive()? * SECOND,
            (IPPROTO_TCP, libc::TCP_KEEPINTVL) => options.keepalive_interval_ns = positive()? * SECOND,
            (IPPROTO_TCP, libc::TCP_KEEPCNT) => options.keepalive_probes = positive()? as u32,
            (IPPROTO_TCP, libc::TCP_USER_TIMEOUT) => options.user_timeout_ns = int(0)?.max(0) as u64 * 1_000_000,
            (IPPROTO_IPV6, _) if !options.is_ipv6 => return Err(Errno::ENOPROTOOPT.into()),
            (IPPROTO_IPV6, libc::IPV6_V6ONLY) if is_bound => return Err(Errno::EINVAL.into()),
            (IPPROTO_IPV6, libc::IPV6_V6ONLY) => options.is_ipv6_only = int(0)? != 0,
            (IPPROTO_IP, libc::IP_ADD_MEMBERSHIP | libc::IP_ADD_SOURCE_MEMBERSHIP)
            | (IPPROTO_IPV6, libc::IPV6_ADD_MEMBERSHIP)
            | (IPPROTO_IP | IPPROTO_IPV6, libc::MCAST_JOIN_GROUP | libc::MCAST_JOIN_SOURCE_GROUP) => {
                return Err(unsupported("multicast"));
            }
            _ => {}
        }
        Ok(())
    }

    pub(super) fn get_option(&mut self, call: &Call) -> Answer {
        let ([_, level, name, at, length_at, _], id) = (call.arguments, self.socket_of(call)?);
        let (key, file) = ((level as i32, name as i32), &self.files[&id]);
        let (socket, is_udp) =
            if let Object::Socket { id, is_udp, .. } = file.object { (Some(id), is_udp) } else { (None, false) };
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
            (SOL_SOCKET, libc::SO_LINGER) => vec![0; 8],
            (SOL_SOCKET, libc::SO_SNDLOWAT) => ints(&[1]),
            (SOL_SOCKET, libc::SO_RCVTIMEO | libc::SO_SNDTIMEO) => vec![0; 16],
            (IPPROTO_TCP, libc::TCP_CONGESTION) => return self.refuse_option(key),
            (IPPROTO_IP, libc::IP_OPTIONS) | (SOL_SOCKET, libc::SO_BINDTODEVICE | libc::SO_GET_FILTER) => Vec::new(),
            _ => match look_up(key) {
                Some((_, Support::Full(usual) | Support::Stored(usual))) => ints(&[usual]),
                Some((_, Support::Fails(_))) => ints(&[0]),
                Some((_, Support::Refused)) | None => return self.refuse_option(key),
            },
        };
        value.truncate(call.memory.int(length_at)? as usize);
        call.memory.write(at, &value)?;
        call.memory.write_int(length_at, value.len() as i32)?;
        OK
    }

    /// True if the program has switched this option on.
    pub(super) fn has_option(&self, file: FileId, key: Key) -> bool {
        self.files[&file].options.get(&key).is_some_and(|value| value.iter().any(|byte| *byte != 0))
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
