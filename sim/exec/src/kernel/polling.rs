//! What files are ready for, and the calls that wait for that: `poll`, `select` and `epoll`.

use std::collections::BTreeMap;

use nix::errno::Errno;
use sim::os::SocketId;
use syscalls::Sysno;

use super::Kernel;
use super::calls::{Answer, Call, Error, OK, Outcome};
use super::channels::Channel;
use super::descriptors::{FileId, Object};
use super::scheduler::{NEVER, On, State};
use super::time::{Wall, deadline_after, deadline_in, read_time, timespec, timeval};

// `poll` and `epoll` have the same bits.
pub(super) const READABLE: u32 = (libc::EPOLLIN | libc::EPOLLRDNORM) as u32;
pub(super) const WRITABLE: u32 = (libc::EPOLLOUT | libc::EPOLLWRNORM) as u32;
const READ_ENDED: u32 = libc::EPOLLRDHUP as u32;
const HUNG_UP: u32 = libc::EPOLLHUP as u32;
const FAILED: u32 = libc::EPOLLERR as u32;
/// These are reported without being asked for.
const ALWAYS: u32 = HUNG_UP | FAILED;

/// What an epoll watches of one file.
#[derive(Clone, Copy)]
pub(super) struct Interest {
    /// 0 once a one-shot interest has been reported.
    events: u32,
    data: u64,
    /// The wakeups of the file when it was last reported, if the interest is edge-triggered.
    reported: Option<u64>,
    /// Grows with each report. The interests that were reported longest ago come first.
    turn: u64,
    socket: Option<SocketId>,
}

fn bits(conditions: [(bool, u32); 5]) -> u32 {
    conditions.iter().filter(|(holds, _)| *holds).fold(0, |all, (_, bits)| all | bits)
}

/// When a call ends that waits for `ms`, or for ever if that is negative.
fn deadline_in_ms(call: &Call, ms: u64) -> u64 {
    u64::try_from(ms as i32).map_or(NEVER, |ms| deadline_in(call, ms * 1_000_000))
}

/// Shortens the timeout of `select` or `pselect6` by the time that the call has taken.
pub(super) fn offer_time_left(call: &Call, now_ns: u64) -> Result<(), Errno> {
    let (at, is_plain) = (call.arguments[4], call.number == Sysno::select);
    let timeout_ns = read_time(call, at, if is_plain { 1_000 } else { 1 }).unwrap_or(0);
    let left_ns = timeout_ns.saturating_sub(now_ns - call.since_ns);
    call.memory.offer(at, &if is_plain { timeval(left_ns) } else { timespec(left_ns) })
}

impl Kernel {
    /// What a file is ready for, and a number that changes whenever Linux would wake those who wait for it.
    fn events(&self, id: FileId) -> (u32, u64) {
        // Another thread may have closed it during the wait.
        let Some(file) = self.files.get(&id) else { return (0, 0) };
        let if_true = |holds: bool, events: u32| if holds { events } else { 0 };
        match &file.object {
            Object::Socket { .. } if file.hidden_until_ns > self.now_ns => (0, 0),
            Object::Socket { id, .. } => {
                let is = self.network.readiness(*id);
                let ended = (is.has_read_ended, READ_ENDED);
                (
                    bits([
                        (is.can_read, READABLE),
                        (is.can_write, WRITABLE),
                        ended,
                        (is.has_hung_up, HUNG_UP),
                        (is.has_error, FAILED),
                    ]),
                    is.wakeups,
                )
            }
            Object::Stream { from, to } => {
                let [from, to] = [from, to].map(|number| number.map(|number| &self.channels[&number]));
                let [has_read_ended, has_write_ended] =
                    [from, to].map(|end| end.is_some_and(|end| end.has_no_reader || end.has_no_writer));
                let is_socket = from.is_some() && to.is_some();
                let events = bits([
                    (from.is_some_and(|from| !from.is_empty()) || is_socket && has_read_ended, READABLE),
                    (to.is_some_and(Channel::has_room) || is_socket && has_write_ended, WRITABLE),
                    (is_socket && has_read_ended, READ_ENDED),
                    (has_read_ended && (has_write_ended || !is_socket), HUNG_UP),
                    (has_write_ended && !is_socket, FAILED),
                ]);
                (events, from.map_or(0, |from| from.reader_wakeups) + to.map_or(0, |to| to.writer_wakeups))
            }
            Object::NamedPipe { channel, has_had_writer, .. } => {
                let (channel, reads, writes) = (&self.channels[channel], file.may_read(), file.may_write());
                let events = if_true(reads && !channel.is_empty(), READABLE)
                    | if_true(reads && channel.has_no_writer && *has_had_writer, HUNG_UP)
                    | if_true(writes && channel.has_room(), WRITABLE)
                    | if_true(writes && channel.has_no_reader, FAILED);
                (events, channel.reader_wakeups + channel.writer_wakeups)
            }
            Object::Unix { waiting: Some(waiting), wakeups, .. } => (if_true(!waiting.is_empty(), READABLE), *wakeups),
            Object::Unix { .. } => (WRITABLE | HUNG_UP, 0),
            Object::Datagrams { inbox, peer, .. } => {
                let (inbox, peer) = (&self.channels[inbox], peer.and_then(|peer| self.channels.get(&peer)));
                (
                    if_true(!inbox.is_empty() || inbox.has_no_reader, READABLE)
                        | if_true(peer.is_none_or(Channel::has_room), WRITABLE),
                    inbox.reader_wakeups + peer.map_or(0, |peer| peer.writer_wakeups),
                )
            }
            Object::Counter { value, wakeups, .. } => (
                if_true(*value > 0, libc::EPOLLIN as u32) | if_true(*value < u64::MAX - 1, libc::EPOLLOUT as u32),
                *wakeups,
            ),
            Object::Timer { timer, settings, wall } => (
                if_true(timer.next_ns <= self.now_ns || *wall == Wall::Cancelled, libc::EPOLLIN as u32),
                timer.next_ns ^ settings.reverse_bits(),
            ),
            Object::Epoll(interests) => {
                let due = interests.iter().filter_map(|((_, file), interest)| self.due(*file, interest));
                due.fold((0, 0), |(_, sum), (_, wakeups)| (READABLE, wakeups.wrapping_add(sum)))
            }
            Object::Netlink(reply) => (if_true(!reply.is_empty(), READABLE) | WRITABLE, self.now_ns),
            Object::Signals(set, thread) => {
                (if_true(self.pending_set(*thread) & set != 0, libc::EPOLLIN as u32), self.now_ns)
            }
            Object::Output { .. } => (WRITABLE, 0),
            _ => (READABLE | WRITABLE, 0),
        }
    }

    /// The events that an epoll must report for `file` now, and the wakeups of the file.
    fn due(&self, file: FileId, interest: &Interest) -> Option<(u32, u64)> {
        let (events, wakeups) = self.events(file);
        (events & interest.events != 0 && interest.reported != Some(wakeups))
            .then_some((events & interest.events, wakeups))
    }

    /// What a poll of `file` for the events `wanted` reports now.
    pub(super) fn found(&self, file: FileId, wanted: u32) -> u32 {
        self.events(file).0 & (wanted | ALWAYS)
    }

    /// True if one of `files` has become ready. None of them was when the network's changes were last forgotten.
    pub(super) fn is_any_ready(&self, files: &[(FileId, u32)]) -> bool {
        files.iter().any(|(file, wanted)| match self.files.get(file).map(|file| &file.object) {
            Some(Object::Epoll(interests)) if wanted & READABLE != 0 => {
                interests.iter().any(|((_, file), interest)| {
                    interest.socket.is_none_or(|socket| self.network.may_have_changed(socket))
                        && self.due(*file, interest).is_some()
                })
            }
            _ => self.found(*file, *wanted) != 0,
        })
    }

    /// When time alone makes a file ready.
    pub(super) fn ready_at_ns(&self, id: FileId) -> u64 {
        let Some(file) = self.files.get(&id) else { return NEVER };
        match &file.object {
            Object::Socket { .. } if file.hidden_until_ns > self.now_ns => file.hidden_until_ns,
            Object::Timer { timer, .. } if timer.next_ns > self.now_ns => timer.next_ns,
            Object::Epoll(interests) => {
                interests.keys().map(|(_, file)| self.ready_at_ns(*file)).min().unwrap_or(NEVER)
            }
            _ => NEVER,
        }
    }

    /// Lets the threads that wait for files work out anew when to wake, because a timer has changed.
    pub(super) fn rethink_waits(&mut self) {
        let waiting = self.threads.values_mut().filter(|thread| matches!(thread.waits_on(), Some(On::Files(_))));
        waiting.for_each(|thread| thread.state = State::Woken);
    }

    /// Waits until one of `files` is ready, under the signal mask at `mask_at` unless that is 0. The call is then tried again.
    fn wait_for_any(&self, call: &Call, files: Vec<(FileId, u32)>, until_ns: u64, mask_at: u64) -> Answer {
        let until_ns = files.iter().map(|(file, _)| self.ready_at_ns(*file)).fold(until_ns, u64::min);
        Ok(Outcome::Waits(On::Files(files).until(until_ns).with_mask(call, mask_at)?))
    }

    /// The answer to a call that cannot go on until `file` has `events`. `flags` are those of `send` and `recv`.
    pub(super) fn wait_for(&self, call: &Call, file: FileId, events: u32, flags: i32) -> Answer {
        let until_ns = self.socket_timeout_ns(file, events == READABLE).map_or(NEVER, |ns| deadline_in(call, ns));
        if !self.files[&file].has(libc::O_NONBLOCK) && flags & libc::MSG_DONTWAIT == 0 && until_ns > self.now_ns {
            return self.wait_for_any(call, vec![(file, events)], until_ns, 0);
        }
        match self.threads[&call.thread].progress {
            0 => Err(Errno::EAGAIN.into()),
            count => Ok(Outcome::Done(count as i64)),
        }
    }

    /// `poll` and `ppoll`.
    pub(super) fn poll(&self, call: &Call) -> Answer {
        let [at, count, timeout, mask_at, ..] = call.arguments;
        let is_plain = call.number == Sysno::poll;
        let until_ns = if is_plain { deadline_in_ms(call, timeout) } else { deadline_after(call, timeout)? };
        if u64::from(count as u32) > self.soft_limit(call.process, libc::RLIMIT_NOFILE) {
            return Err(Errno::EINVAL.into());
        }
        let (mut entries, mut files, mut ready) = (call.memory.read(at, 8 * count as u32 as usize)?, Vec::new(), 0);
        for entry in entries.as_chunks_mut::<8>().0 {
            let word = u64::from_le_bytes(*entry);
            let wanted = u32::from((word >> 32) as u16);
            let found = match self.file_of(call, word) {
                _ if (word as i32) < 0 => 0,
                Ok(file) => self.found(files.push_mut((file, wanted)).0, wanted),
                Err(_) => libc::POLLNVAL as u32,
            };
            entry[6..].copy_from_slice(&(found as u16).to_le_bytes());
            ready += i64::from(found != 0);
        }
        if ready == 0 && until_ns > self.now_ns {
            return self.wait_for_any(call, files, until_ns, if is_plain { 0 } else { mask_at });
        }
        call.memory.write(at, &entries)?;
        Ok(Outcome::Done(ready))
    }

    /// `select` and `pselect6`.
    pub(super) fn select(&self, call: &Call) -> Answer {
        let [count, reading_at, writing_at, urgent_at, timeout_at, mask_pointer] = call.arguments;
        let is_plain = call.number == Sysno::select;
        // As in Linux, the count ends with the table of descriptors. Programs pass counts beyond their sets.
        let last = self.processes[&call.process].descriptors.keys().next_back().map_or(0, |last| *last as u64);
        let count = u64::try_from(count as i32).map_err(|_| Errno::EINVAL)?.min((last + 1).next_multiple_of(64));
        let timeout_ns =
            (timeout_at != 0).then(|| read_time(call, timeout_at, if is_plain { 1_000 } else { 1 })).transpose()?;
        let until_ns = timeout_ns.map_or(NEVER, |ns| deadline_in(call, ns));
        let (mut sets, mut files, mut ready) = (Vec::new(), Vec::new(), 0);
        for (at, wanted) in [(reading_at, READABLE | ALWAYS), (writing_at, WRITABLE | FAILED), (urgent_at, 0)] {
            let mut set = call.memory.read(at, if at == 0 { 0 } else { count.div_ceil(64) as usize * 8 })?;
            for number in 0..8 * set.len() {
                let (byte, bit) = (&mut set[number / 8], 1 << (number % 8));
                if *byte & bit != 0 && (number as u64) < count {
                    let file = self.file_of(call, number as u64)?;
                    let events = self.events(file).0;
                    if events & wanted != 0 {
                        ready += 1;
                        continue;
                    }
                    // A hang-up that is not reported must not end the wait.
                    files.extend((events & ALWAYS == 0).then_some((file, wanted)));
                }
                *byte &= !bit;
            }
            sets.push((at, set));
        }
        if ready == 0 && until_ns > self.now_ns {
            let [mask_at] = if is_plain || mask_pointer == 0 { [0] } else { call.memory.words(mask_pointer)? };
            return self.wait_for_any(call, files, until_ns, mask_at);
        }
        sets.iter().try_for_each(|(at, set)| call.memory.write(*at, set))?;
        // As in Linux, the timeout may be in memory that cannot be written.
        let _ = offer_time_left(call, self.now_ns);
        Ok(Outcome::Done(ready))
    }

    pub(super) fn create_epoll(&mut self, call: &Call, flags: u64) -> Answer {
        self.install(call.process, Object::Epoll(BTreeMap::new()), libc::O_RDWR | flags as i32)
    }

    fn interests(&mut self, epoll: FileId) -> Result<&mut BTreeMap<(i32, FileId), Interest>, Errno> {
        match &mut self.file(epoll).object {
            Object::Epoll(interests) => Ok(interests),
            _ => Err(Errno::EINVAL),
        }
    }

    /// True if `file` is `epoll`, or an epoll that watches it directly or through others.
    fn leads_to(&self, file: FileId, epoll: FileId) -> bool {
        let Object::Epoll(interests) = &self.files[&file].object else { return false };
        file == epoll || interests.keys().any(|(_, watched)| self.leads_to(*watched, epoll))
    }

    /// `epoll_ctl`.
    pub(super) fn change_epoll(&mut self, call: &Call) -> Answer {
        let [number, operation, watched, at, ..] = call.arguments;
        let (epoll, file) = (self.file_of(call, number)?, self.file_of(call, watched)?);
        if self.length_of(file).is_some() {
            return Err(Errno::EPERM.into());
        }
        if self.leads_to(file, epoll) {
            return Err(if file == epoll { Errno::EINVAL } else { Errno::ELOOP }.into());
        }
        let socket = if let Object::Socket { id, .. } = self.files[&file].object { Some(id) } else { None };
        let interest = || -> Result<Interest, Error> {
            let [low, high] = call
                .memory
                .array::<12>(at)
                .map(|bytes| [&bytes[..8], &bytes[4..]].map(|word| word.try_into().unwrap_or_default()))?;
            Ok(Interest {
                events: u64::from_le_bytes(low) as u32 | ALWAYS,
                data: u64::from_le_bytes(high),
                reported: None,
                turn: 0,
                socket,
            })
        };
        let (interests, key) = (self.interests(epoll)?, (watched as i32, file));
        match (operation as i32, interests.contains_key(&key)) {
            (libc::EPOLL_CTL_ADD, false) | (libc::EPOLL_CTL_MOD, true) => interests.insert(key, interest()?),
            (libc::EPOLL_CTL_DEL, true) => interests.remove(&key),
            (libc::EPOLL_CTL_ADD, true) => return Err(Errno::EEXIST.into()),
            (libc::EPOLL_CTL_MOD | libc::EPOLL_CTL_DEL, false) => return Err(Errno::ENOENT.into()),
            _ => return Err(Errno::EINVAL.into()),
        };
        socket.into_iter().for_each(|socket| self.network.note_change(socket));
        if self.ready_at_ns(file) != NEVER {
            self.rethink_waits();
        }
        self.has_changed = true;
        OK
    }

    /// `epoll_wait`, `epoll_pwait` and `epoll_pwait2`.
    pub(super) fn wait_for_epoll(&mut self, call: &Call) -> Answer {
        let [number, at, most, timeout, mask_at, _] = call.arguments;
        let epoll = self.file_of(call, number)?;
        let (Object::Epoll(interests), Ok(most @ 1..)) = (&self.files[&epoll].object, usize::try_from(most as i32))
        else {
            return Err(Errno::EINVAL.into());
        };
        let mut due: Vec<_> = interests
            .iter()
            .filter_map(|(key, interest)| Some((interest.turn, *key, self.due(key.1, interest)?)))
            .collect();
        if due.is_empty() {
            let until_ns = if call.number == Sysno::epoll_pwait2 {
                deadline_after(call, timeout)?
            } else {
                deadline_in_ms(call, timeout)
            };
            let mask_at = if call.number == Sysno::epoll_wait { 0 } else { mask_at };
            return if until_ns > self.now_ns {
                self.wait_for_any(call, vec![(epoll, READABLE)], until_ns, mask_at)
            } else {
                OK
            };
        }
        due.sort_unstable();
        due.truncate(most);
        let (mut bytes, turn) = (Vec::new(), self.now_ns);
        for (_, key, (events, wakeups)) in &due {
            let Some(interest) = self.interests(epoll)?.get_mut(key) else { continue };
            bytes.extend(events.to_le_bytes().into_iter().chain(interest.data.to_le_bytes()));
            (interest.reported, interest.turn) =
                ((interest.events & libc::EPOLLET as u32 != 0).then_some(*wakeups), turn);
            if interest.events & libc::EPOLLONESHOT as u32 != 0 {
                interest.events = 0;
            }
        }
        call.memory.write(at, &bytes)?;
        Ok(Outcome::Done(due.len() as i64))
    }
}
