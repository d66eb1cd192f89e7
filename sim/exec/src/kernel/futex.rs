//! Futexes, on which locks and condition variables wait.

use nix::errno::Errno;

use super::calls::{Answer, Call, Outcome, unsupported};
use super::scheduler::{NEVER, On, State, Thread, Wait};
use super::time::deadline_after;
use super::{Id, Kernel};

impl Kernel {
    pub(super) fn futex(&mut self, call: &Call) -> Answer {
        let [at, operation, value, timeout_at, other_at, last] = call.arguments;
        let (has, count) = (|flag: i32| operation as i32 & flag != 0, (value as u32).max(1) as usize);
        let is_shared = !has(libc::FUTEX_PRIVATE_FLAG);
        let woken = match operation as i32 & libc::FUTEX_CMD_MASK {
            libc::FUTEX_WAIT | libc::FUTEX_WAIT_BITSET if call.memory.int(at)? != value as i32 => {
                return Err(Errno::EAGAIN.into());
            }
            libc::FUTEX_WAIT => {
                return Ok(Outcome::Waits(
                    On::Futex { at, bits: u32::MAX, is_shared }.until(deadline_after(call, timeout_at)?),
                ));
            }
            libc::FUTEX_WAIT_BITSET => {
                let follows_wall = has(libc::FUTEX_CLOCK_REALTIME) && timeout_at != 0;
                let until_ns = if timeout_at == 0 { NEVER } else { self.deadline_at(call, timeout_at, follows_wall)? };
                let on = On::Futex { at, bits: last as u32, is_shared };
                return Ok(Outcome::Waits(Wait { follows_wall, ..on.until(until_ns) }));
            }
            libc::FUTEX_WAKE => self.wake_futex(call.process, (at, is_shared), u32::MAX, count),
            libc::FUTEX_WAKE_BITSET => self.wake_futex(call.process, (at, is_shared), last as u32, count),
            libc::FUTEX_CMP_REQUEUE if call.memory.int(at)? != last as i32 => return Err(Errno::EAGAIN.into()),
            libc::FUTEX_REQUEUE | libc::FUTEX_CMP_REQUEUE => {
                let woken = self.wake_futex(call.process, (at, is_shared), u32::MAX, value as u32 as usize);
                let mut moved = self.waiting_at(call.process, (at, is_shared), u32::MAX);
                moved.truncate(timeout_at as u32 as usize);
                for id in &moved {
                    if let State::Waiting(Wait { on: On::Futex { at, .. }, .. }) = &mut self.thread(*id).state {
                        *at = other_at;
                    }
                }
                woken + moved.len()
            }
            other => return Err(unsupported(format!("the futex operation {other}"))),
        };
        Ok(Outcome::Done(woken as i64))
    }

    /// The threads that wait at an address. Other processes may have a shared futex at another one.
    fn waiting_at(&self, process: Id, (address, may_be_shared): (u64, bool), wanted: u32) -> Vec<Id> {
        let space = self.processes[&process].space;
        let memory = |thread: Id, at: u64| self.shared_mappings(thread, at..at + 1).pop();
        let own = std::cell::LazyCell::new(|| memory(*self.threads_of(process).first()?, address));
        let waiting = self.threads.iter().filter(|(id, thread)| match thread.waits_on() {
            Some(&On::Futex { at, bits, is_shared }) if bits & wanted != 0 => {
                match self.processes[&thread.process].space == space {
                    true => at == address,
                    false => {
                        is_shared
                            && may_be_shared
                            && at % 4_096 == address % 4_096
                            && own.is_some()
                            && memory(**id, at) == *own
                    }
                }
            }
            _ => false,
        });
        waiting.map(|(id, _)| *id).collect()
    }

    /// Called when threads have ended. The real kernel has marked the robust mutexes that they held, but knows nobody who waits.
    pub(super) fn wake_at_dead_owners(&mut self) {
        let has_dead_owner = |thread: &Thread| match thread.waits_on() {
            Some(&On::Futex { at, is_shared: true, .. }) => thread
                .tracee
                .memory()
                .int(at)
                .is_ok_and(|word| word as u32 & !libc::FUTEX_WAITERS == libc::FUTEX_OWNER_DIED),
            _ => false,
        };
        let woken: Vec<Id> =
            self.threads.iter().filter(|(_, thread)| has_dead_owner(thread)).map(|(id, _)| *id).collect();
        woken.into_iter().for_each(|id| self.finish(id, 0));
    }

    /// Wakes at most `most` threads, which the seed chooses. Returns how many.
    pub(super) fn wake_futex(&mut self, process: Id, futex: (u64, bool), bits: u32, most: usize) -> usize {
        let mut waiting = self.waiting_at(process, futex, bits);
        let count = most.min(waiting.len());
        for _ in 0..count {
            let id = waiting.swap_remove(self.choice.below(waiting.len() as u64) as usize);
            self.finish(id, 0);
        }
        count
    }
}
