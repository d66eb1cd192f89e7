//! Linux's native asynchronous I/O: see io_setup(2) and io_submit(2).
//!
//! A request is made as the plain call for it would be, during `io_submit`. Its sync, or the wait of a poll, goes on
//! after that call. As in Linux, a transfer with `O_DIRECT` inside a file is in flight: it uses its buffer a little
//! later, and others may overtake it.
//!
//! The events are in a ring in the memory of the process, where libraries also take them without a
//! call.

use std::collections::BTreeMap;

use nix::errno::Errno;
use syscalls::Sysno;

use super::calls::{Answer, Call, Error, OK, Outcome, unsupported};
use super::descriptors::{FileId, Object};
use super::paths::Place;
use super::rights::NOBODY;
use super::scheduler::{NEVER, On, Wait};
use super::time::deadline_after;
use super::transfers::Transfer;
use super::{Id, Kernel, Limit, Waiter};
use crate::host::Memory;

/// `aio-max-nr`.
pub(super) const MAX_EVENTS: u64 = 65_536;
const PAGE: u64 = 4_096;
/// The size of a `struct io_event`, and of the head of a ring.
const EVENT_BYTES: u64 = 32;
const RING_MAGIC: u32 = 0xa10a_10a1;
/// Where a ring has the index of its oldest event, and that of its first free slot.
const HEAD_AT: u64 = 8;
const TAIL_AT: u64 = 12;
/// Where a `struct iocb` has its key, and its buffer. The length follows the buffer, so the two are an `iovec`.
const KEY_AT: u64 = 8;
const BUFFER_AT: u64 = 24;

// `IOCB_CMD_*`.
const READ: u16 = 0;
const WRITE: u16 = 1;
const SYNC: u16 = 2;
const DATA_SYNC: u16 = 3;
const POLL: u16 = 5;
const READ_VECTOR: u16 = 7;
const WRITE_VECTOR: u16 = 8;
/// `IOCB_FLAG_RESFD`.
const SIGNALS_EVENTFD: u32 = 1;
const RW_FLAGS: i32 = libc::RWF_HIPRI | libc::RWF_DSYNC | libc::RWF_SYNC | libc::RWF_NOWAIT | libc::RWF_APPEND;

/// The least and the most time that a transfer is in flight.
const FLIGHT_NS: (u64, u64) = (10_000, 200_000);

/// The process whose memory has the ring, and the address of the ring. Programs get that address as the id.
type ContextId = (Id, u64);

#[derive(Default)]
pub(super) struct Aio {
    contexts: BTreeMap<ContextId, Context>,
    /// The requests that have not ended, by their numbers.
    pending: BTreeMap<u64, (Request, Awaited)>,
    /// For those that are in flight: the plain call, and its arguments as they were at `io_submit`.
    flights: BTreeMap<u64, (Call, Transfer)>,
}

#[derive(Clone, Copy)]
struct Context {
    /// The number of events that the program has asked for.
    asked: u64,
    /// One of them is always free.
    slots: u64,
    tail: u64,
}

struct Request {
    context: ContextId,
    /// The address of the `iocb`.
    at: u64,
    data: u64,
    /// The request is one of its holders.
    eventfd: Option<FileId>,
}

#[derive(Clone, Copy)]
enum Awaited {
    Sync {
        result: i64,
    },
    /// The request is a holder of the file.
    Events(FileId, u32),
    /// The end of its flight. The request is a holder of the file.
    Time(FileId, u64),
}

/// The fields of a `struct iocb` that say what to do.
struct Command {
    opcode: u16,
    descriptor: u64,
    rw_flags: i32,
    buffer: u64,
    count: u64,
    offset: u64,
}

enum Begun {
    /// An error is its negative number.
    Ended(i64),
    Waits(Awaited),
    Flies(Box<(Call, Transfer)>),
}

impl Kernel {
    fn context_of(&self, call: &Call) -> Result<ContextId, Errno> {
        let id = (self.processes[&call.process].space, call.arguments[0]);
        if self.aio.contexts.contains_key(&id) { Ok(id) } else { Err(Errno::EINVAL) }
    }

    /// The number of events that all contexts have asked for.
    pub(super) fn asked_events(&self) -> u64 {
        self.aio.contexts.values().map(|context| context.asked).sum()
    }

    /// `io_setup`.
    pub(super) fn create_context(&mut self, call: &Call) -> Answer {
        let (asked, id_at) = (u64::from(call.arguments[0] as u32), call.arguments[1]);
        if call.memory.words(id_at)? != [0] || asked == 0 || 2 * asked * EVENT_BYTES > 0x1000_0000 {
            return Err(Errno::EINVAL.into());
        }
        if self.asked_events() + asked > MAX_EVENTS {
            return Err(Errno::EAGAIN.into());
        }
        // As in Linux, the ring has more than twice the slots that were asked for, and fills whole pages.
        let least = 2 * asked.max(4 * u64::from(self.hardware.cpus)) + 2;
        let bytes = ((1 + least) * EVENT_BYTES).next_multiple_of(PAGE);
        let (access, flags) = (libc::PROT_READ | libc::PROT_WRITE, libc::MAP_PRIVATE | libc::MAP_ANONYMOUS);
        let ring = self.call_for_real(call, Sysno::mmap, [0, bytes, access as u64, flags as u64, u64::MAX, 0])? as u64;
        let slots = bytes / EVENT_BYTES - 1;
        // `struct aio_ring`: its id, its slots, head, tail, the magic number, two sets of features, and its own length.
        let head = [0, slots as u32, 0, 0, RING_MAGIC, 1, 0, EVENT_BYTES as u32];
        call.memory.write(ring, head.map(u32::to_le_bytes).as_flattened())?;
        call.memory.write_words(id_at, &[ring])?;
        self.aio.contexts.insert((self.processes[&call.process].space, ring), Context { asked, slots, tail: 0 });
        OK
    }

    /// `io_destroy`. It cancels polls, and waits for syncs.
    pub(super) fn destroy_context(&mut self, call: &Call) -> Answer {
        let id = self.context_of(call)?;
        self.cancel_polls(|request| request.context == id);
        if self.aio.pending.values().any(|(request, _)| request.context == id) {
            return Ok(Outcome::Waits(On::Change.until(NEVER)));
        }
        let bytes = self.aio.contexts.remove(&id).map_or(0, |context| (context.slots + 1) * EVENT_BYTES);
        self.has_changed = true;
        self.call_for_real(call, Sysno::munmap, [id.1, bytes, 0, 0, 0, 0]).and(OK)
    }

    /// Called when a process has ended, or has loaded another program. Its syncs go on.
    pub(super) fn forget_contexts(&mut self, process: Id) {
        self.aio.contexts.retain(|(space, _), _| *space != process);
        let own = self.aio.pending.iter().filter(|(_, (request, _))| request.context.0 == process);
        for number in own.map(|(number, _)| *number).collect::<Vec<u64>>() {
            self.end_pending(number, 0);
        }
    }

    // ---- Requests ----

    /// `io_submit`. It fails only if the first request does.
    pub(super) fn submit(&mut self, call: &Call) -> Answer {
        let (id, [_, count, list_at, ..]) = (self.context_of(call)?, call.arguments);
        let count = u64::try_from(count as i64).map_err(|_| Errno::EINVAL)?.min(self.aio.contexts[&id].slots);
        for done in 0..count {
            match self.submit_one(call, id, list_at.wrapping_add(8 * done)) {
                Err(Error::Code(_)) if done > 0 => return Ok(Outcome::Done(done as i64)),
                other => other?,
            }
            // A write to a closed pipe may have ended it.
            if !self.threads.contains_key(&call.thread) {
                return Ok(Outcome::Gone);
            }
        }
        Ok(Outcome::Done(count as i64))
    }

    fn submit_one(&mut self, call: &Call, context: ContextId, pointer_at: u64) -> Result<(), Error> {
        let [at] = call.memory.words(pointer_at)?;
        let [data, key_and_flags, kind_and_file, buffer, count, offset, reserved, flags_and_eventfd] =
            call.memory.words(at)?;
        if reserved != 0 || (count as i64) < 0 {
            return Err(Errno::EINVAL.into());
        }
        let pending = self.aio.pending.values().filter(|(request, _)| request.context == context).count() as u64;
        if pending + self.ring(call.memory, context)?.1 + 1 >= self.aio.contexts[&context].slots {
            return Err(Errno::EAGAIN.into());
        }
        let (opcode, descriptor, rw_flags) = (kind_and_file as u16, kind_and_file >> 32, (key_and_flags >> 32) as i32);
        let file = self.file_of(call, descriptor)?;
        let signals = flags_and_eventfd as u32 & SIGNALS_EVENTFD != 0;
        let eventfd = signals.then(|| self.file_of(call, flags_and_eventfd >> 32)).transpose()?;
        if eventfd.is_some_and(|file| !matches!(self.files[&file].object, Object::Counter { .. })) {
            return Err(Errno::EINVAL.into());
        }
        call.memory.write_int(at + KEY_AT, 0)?;
        let command = Command { opcode, descriptor, rw_flags, buffer, count, offset };
        let has_no_range = count == 0 && offset == 0 && rw_flags == 0;
        eventfd.inspect(|file| self.file(*file).holders += 1);
        let begun = match opcode {
            READ | WRITE | READ_VECTOR | WRITE_VECTOR => self.begin_transfer(call, file, &command, at),
            SYNC | DATA_SYNC if has_no_range && buffer == 0 && self.inode_of(file).is_some() => {
                let number = if opcode == SYNC { Sysno::fsync } else { Sysno::fdatasync };
                self.begin_call(&Call { number, arguments: [descriptor, 0, 0, 0, 0, 0], ..*call })
            }
            POLL if has_no_range && buffer <= u16::MAX.into() => {
                self.file(file).holders += 1;
                Ok(Begun::Waits(Awaited::Events(file, buffer as u32)))
            }
            _ => Err(Errno::EINVAL.into()),
        };
        let begun = begun.inspect_err(|_| eventfd.into_iter().for_each(|file| self.release(NOBODY, file)))?;
        self.follow(Request { context, at, data, eventfd }, begun);
        Ok(())
    }

    fn follow(&mut self, request: Request, begun: Begun) {
        match begun {
            Begun::Ended(result) => self.end_request(&request, result),
            Begun::Flies(flight) => {
                let (file, due_ns) = (flight.1.file, self.now_ns + self.choice.within(FLIGHT_NS));
                self.file(file).holders += 1;
                self.last_number += 1;
                self.aio.pending.insert(self.last_number, (request, Awaited::Time(file, due_ns)));
                self.aio.flights.insert(self.last_number, *flight);
            }
            Begun::Waits(awaited) => {
                self.last_number += 1;
                self.aio.pending.insert(self.last_number, (request, awaited));
                if let (Awaited::Sync { .. }, Some((waiter, _))) = (awaited, self.syncs.back_mut()) {
                    *waiter = Waiter::Request(self.last_number);
                }
                self.end_ready_polls();
            }
        }
    }

    /// The errors are those that Linux returns from `io_submit`. All others go into the event.
    fn begin_transfer(&mut self, call: &Call, file: FileId, command: &Command, at: u64) -> Result<Begun, Error> {
        let &Command { opcode, descriptor, rw_flags, buffer, count, offset } = command;
        let (is_read, open) = (matches!(opcode, READ | READ_VECTOR), &self.files[&file]);
        let (list_at, buffers) = if matches!(opcode, READ | WRITE) { (at + BUFFER_AT, 1) } else { (buffer, count) };
        let is_directory = self.status(&Place::Open(file), true)?.is_directory();
        if rw_flags & !RW_FLAGS != 0 {
            return Err(Errno::EOPNOTSUPP.into());
        } else if !(if is_read { open.may_read() } else { open.may_write() }) {
            return Err(Errno::EBADF.into());
        } else if is_directory || (offset as i64) < 0 || buffers > libc::UIO_MAXIOV as u64 {
            return Err(Errno::EINVAL.into());
        }
        let list = call.memory.read(list_at, 16 * buffers as usize)?;
        let length = self.length_of(file);
        let lengths = list.as_chunks().0.iter().skip(1).step_by(2).map(|word| u64::from_le_bytes(*word));
        let appends = open.has(libc::O_APPEND) || rw_flags & libc::RWF_APPEND != 0;
        let grows = !is_read && (appends || Some(lengths.fold(offset, u64::saturating_add)) > length);
        let flies = open.has(libc::O_DIRECT) && self.inode_of(file).is_some() && !grows;
        if rw_flags & libc::RWF_NOWAIT != 0 && !is_read && self.inode_of(file).is_some() {
            // ext4 refuses this without `O_DIRECT`, and would wait for its journal to make the file longer.
            if !open.has(libc::O_DIRECT) {
                return Ok(Begun::Ended(-(Errno::EOPNOTSUPP as i64)));
            } else if grows {
                return Ok(Begun::Ended(-(Errno::EAGAIN as i64)));
            }
        }
        let (number, offset) =
            (if is_read { Sysno::preadv2 } else { Sysno::pwritev2 }, length.map_or(u64::MAX, |_| offset));
        let arguments = [descriptor, list_at, buffers, offset, 0, (rw_flags & !libc::RWF_NOWAIT) as u64];
        let plain = Call { number, arguments, ..*call };
        if !flies {
            return self.begin_call(&plain);
        }
        let transfer = self.transfer(&plain, is_read)?;
        self.note_call(&plain);
        Ok(Begun::Flies(Box::new((plain, transfer))))
    }

    /// Makes the plain call for a request. Faults aim at it as at any other.
    fn begin_call(&mut self, plain: &Call) -> Result<Begun, Error> {
        let answer = self.dispatch(plain);
        self.threads.entry(plain.thread).and_modify(|thread| thread.progress = 0);
        if answer.is_ok() {
            self.note_call(plain);
        }
        self.begun_by(plain, answer)
    }

    fn begun_by(&mut self, plain: &Call, answer: Answer) -> Result<Begun, Error> {
        Ok(match answer {
            Ok(Outcome::Done(result)) => Begun::Ended(result),
            Ok(Outcome::Waits(Wait { on: On::Sync { result }, .. })) => Begun::Waits(Awaited::Sync { result }),
            Ok(_) => return Err(unsupported("an io_submit that waits for a pipe or a socket")),
            Err(Error::Code(code)) => {
                self.note_error(plain, code);
                Begun::Ended(-(code as i64))
            }
            Err(limit) => return Err(limit),
        })
    }

    /// Carries out the transfers whose flight is over, and all of the process that is `ending`.
    pub(super) fn land(&mut self, ending: Option<Id>) -> Result<(), Limit> {
        while let Some((_, number)) = self
            .flights()
            .filter(|(due_ns, number)| *due_ns <= self.now_ns || Some(self.aio.pending[number].0.context.0) == ending)
            .min()
        {
            let Some(((request, _), (plain, transfer))) =
                self.aio.pending.remove(&number).zip(self.aio.flights.remove(&number))
            else {
                break;
            };
            // The thread that has submitted it may have ended.
            let first = request.context.0;
            let plain = Call { thread: first, process: first, memory: self.threads[&first].tracee.memory(), ..plain };
            let progress = std::mem::take(&mut self.thread(first).progress);
            self.disk.set_time(self.wall_ns());
            let answer = match plain.number {
                Sysno::preadv2 => self.read_into(&plain, &transfer),
                _ => self.write_from(&plain, &transfer),
            };
            self.thread(first).progress = progress;
            match self.begun_by(&plain, answer) {
                Ok(begun) => self.follow(request, begun),
                Err(Error::Code(code)) => self.end_request(&request, -(code as i64)),
                Err(Error::Limit(limit)) => return Err(limit),
            }
            self.release(NOBODY, transfer.file);
        }
        Ok(())
    }

    /// When each flight ends, and the number of its request.
    fn flights(&self) -> impl Iterator<Item = (u64, u64)> {
        self.aio.pending.iter().filter_map(|(number, (_, awaited))| match *awaited {
            Awaited::Time(_, due_ns) => Some((due_ns, *number)),
            _ => None,
        })
    }

    /// `io_cancel`. As in Linux, only a poll can be cancelled, and its event comes through the ring.
    pub(super) fn cancel(&mut self, call: &Call) -> Answer {
        let at = call.arguments[1];
        let (key, id) = (call.memory.int(at.wrapping_add(KEY_AT))?, self.context_of(call)?);
        let is_found = key == 0 && self.cancel_polls(|request| (request.context, request.at) == (id, at));
        Err(if is_found { Errno::EINPROGRESS } else { Errno::EINVAL }.into())
    }

    /// Returns true if there was one.
    fn cancel_polls(&mut self, is_meant: impl Fn(&Request) -> bool) -> bool {
        let numbers: Vec<u64> =
            self.polls().map(|(number, ..)| number).filter(|number| is_meant(&self.aio.pending[number].0)).collect();
        numbers.iter().for_each(|number| self.end_pending(*number, 0));
        !numbers.is_empty()
    }

    // ---- Events ----

    /// The number of each poll that waits, its file, and the events that it wants.
    fn polls(&self) -> impl Iterator<Item = (u64, FileId, u32)> {
        self.aio.pending.iter().filter_map(|(number, (_, awaited))| match *awaited {
            Awaited::Events(file, wanted) => Some((*number, file, wanted)),
            _ => None,
        })
    }

    pub(super) fn end_ready_polls(&mut self) {
        let all: Vec<_> = self.polls().map(|(number, file, wanted)| (number, self.found(file, wanted))).collect();
        for (number, events) in all.into_iter().filter(|(_, events)| *events != 0) {
            self.end_pending(number, events.into());
        }
    }

    /// When the next request ends, if nothing else happens.
    pub(super) fn requests_due_ns(&self) -> u64 {
        let due_ns = |(_, file, wanted)| if self.found(file, wanted) == 0 { self.ready_at_ns(file) } else { 0 };
        self.polls().map(due_ns).chain(self.flights().map(|(due_ns, _)| due_ns)).min().unwrap_or(NEVER)
    }

    /// Called when the sync of the request `number` has ended.
    pub(super) fn end_request_sync(&mut self, number: u64, fails: bool) {
        let Some(&(Request { context, .. }, Awaited::Sync { result })) = self.aio.pending.get(&number) else { return };
        // Like its transfers, it counts for the first thread of its process.
        if fails {
            self.note_bad_disk(context.0);
        } else {
            self.note_good_disk(context.0);
        }
        self.end_pending(number, if fails { -(Errno::EIO as i64) } else { result });
    }

    fn end_pending(&mut self, number: u64, result: i64) {
        let Some((request, awaited)) = self.aio.pending.remove(&number) else { return };
        self.aio.flights.remove(&number);
        if let Awaited::Events(file, _) | Awaited::Time(file, _) = awaited {
            self.release(NOBODY, file);
        }
        self.end_request(&request, result);
    }

    fn end_request(&mut self, request: &Request, result: i64) {
        let (space, ring) = request.context;
        if let (Some(context), Some(thread)) = (self.aio.contexts.get_mut(&request.context), self.threads.get(&space)) {
            let (memory, slot_at) = (thread.tracee.memory(), ring + (1 + context.tail) * EVENT_BYTES);
            context.tail = (context.tail + 1) % context.slots;
            // The program may have unmapped its ring.
            let _ = memory.write_words(slot_at, &[request.data, request.at, result as u64, 0]);
            let _ = memory.write_int(ring + TAIL_AT, context.tail as i32);
        }
        if let Some(file) = request.eventfd {
            if let Object::Counter { value, wakeups, .. } = &mut self.file(file).object {
                (*value, *wakeups) = (value.saturating_add(1), *wakeups + 1);
            }
            self.release(NOBODY, file);
        }
        self.fold(result as u64);
        self.has_changed = true;
    }

    /// The slot of the oldest event in a ring, and the number of its events.
    fn ring(&self, memory: Memory, id: ContextId) -> Result<(u64, u64), Errno> {
        let Context { slots, tail, .. } = self.aio.contexts[&id];
        let head = u64::from(memory.int(id.1 + HEAD_AT).map_err(|_| Errno::EINVAL)? as u32) % slots;
        Ok((head, (tail + slots - head) % slots))
    }

    /// `io_getevents` and `io_pgetevents`.
    pub(super) fn take_events(&mut self, call: &Call) -> Answer {
        let [_, least, most, _, timeout_at, mask_pointer] = call.arguments;
        let (until_ns, id) = (deadline_after(call, timeout_at)?, self.context_of(call)?);
        let has_mask = call.number == Sysno::io_pgetevents && mask_pointer != 0;
        let [mask_at, mask_bytes] = if has_mask { call.memory.words(mask_pointer)? } else { [0, 0] };
        if !(0..=most as i64).contains(&(least as i64)) || mask_at != 0 && mask_bytes != 8 {
            return Err(Errno::EINVAL.into());
        }
        if self.ring(call.memory, id)?.1 < least && until_ns > self.now_ns {
            return Ok(Outcome::Waits(On::Change.until(until_ns).with_mask(call, mask_at)?));
        }
        Ok(Outcome::Done(self.copy_events(call)? as i64))
    }

    /// Gives a call of `io_getevents` the events that are there, and returns their number.
    pub(super) fn copy_events(&self, call: &Call) -> Result<u64, Errno> {
        let ([_, _, most, events_at, ..], id) = (call.arguments, self.context_of(call)?);
        let ((head, count), slots) = (self.ring(call.memory, id)?, self.aio.contexts[&id].slots);
        let count = count.min(most);
        for place in 0..count {
            let event: [u64; 4] = call.memory.words(id.1 + (1 + (head + place) % slots) * EVENT_BYTES)?;
            call.memory.write_words(events_at.wrapping_add(place * EVENT_BYTES), &event)?;
        }
        call.memory.write_int(id.1 + HEAD_AT, ((head + count) % slots) as i32)?;
        Ok(count)
    }
}
