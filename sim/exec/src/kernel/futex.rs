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
            libc::FUTEX_WAKE_OP => {
                let wakes_others = change_word(call, other_at, last as u32)?;
                let others = if wakes_others { (timeout_at as u32).max(1) as usize } else { 0 };
                self.wake_futex(call.process, (at, is_shared), u32::MAX, count)
                    + self.wake_futex(call.process, (other_at, is_shared), u32::MAX, others)
            }
            command @ (libc::FUTEX_LOCK_PI | libc::FUTEX_LOCK_PI2 | libc::FUTEX_TRYLOCK_PI) => {
                let follows_wall =
                    timeout_at != 0 && (command == libc::FUTEX_LOCK_PI || has(libc::FUTEX_CLOCK_REALTIME));
                let until_ns = match timeout_at {
                    _ if command == libc::FUTEX_TRYLOCK_PI => None,
                    0 => Some(NEVER),
                    _ => Some(self.deadline_at(call, timeout_at, follows_wall)?),
                };
                return self.lock_for_owner(call, until_ns, follows_wall);
            }
            libc::FUTEX_UNLOCK_PI if call.memory.int(at)? as u32 & libc::FUTEX_TID_MASK != call.thread as u32 => {
                return Err(Errno::EPERM.into());
            }
            libc::FUTEX_UNLOCK_PI => {
                call.memory.write_int(at, 0)?;
                self.has_changed = true;
                0
            }
            libc::FUTEX_WAIT_REQUEUE_PI | libc::FUTEX_CMP_REQUEUE_PI => {
                return Err(unsupported("requeueing to a futex with priority inheritance"));
            }
            _ => return Err(Errno::ENOSYS.into()),
        };
        Ok(Outcome::Done(woken as i64))
    }

    /// Takes a futex with priority inheritance, whose word has the id of its owner. It only tries without `until_ns`.
    fn lock_for_owner(&self, call: &Call, until_ns: Option<u64>, follows_wall: bool) -> Answer {
        let (at, own) = (call.arguments[0], call.thread as u32);
        let word = call.memory.int(at)? as u32;
        // With this bit, the owner makes a call to unlock. Others may still wait.
        let mark = |word: u32| call.memory.write_int(at, (word | libc::FUTEX_WAITERS) as i32);
        match (word & libc::FUTEX_TID_MASK, until_ns) {
            (0, _) => Ok(mark(word | own).map(|()| Outcome::Done(0))?),
            (owner, _) if owner == own => Err(Errno::EDEADLK.into()),
            (owner, _) if !self.threads.contains_key(&(owner as Id)) => Err(Errno::ESRCH.into()),
            (_, None) => Err(Errno::EAGAIN.into()),
            (_, Some(until_ns)) if until_ns <= self.now_ns => Err(Errno::ETIMEDOUT.into()),
            (_, Some(until_ns)) => {
                Ok(mark(word).map(|()| Outcome::Waits(Wait { follows_wall, ..On::Change.until(until_ns) }))?)
            }
        }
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
        let inherits = |thread: &Thread| {
            thread.registers.orig_rax == libc::SYS_futex as u64 && matches!(thread.waits_on(), Some(On::Change))
        };
        self.has_changed |= self.threads.values().any(inherits);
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

/// Carries out the `operation` of `FUTEX_WAKE_OP` on the word at `at`, and returns the result of its comparison.
fn change_word(call: &Call, at: u64, operation: u32) -> Result<bool, Errno> {
    let twelve_bits = |from: u32| (operation << (20 - from)) as i32 >> 20;
    let (old, compared) = (call.memory.int(at)?, twelve_bits(0));
    let operand = if operation >> 31 == 1 { 1 << (twelve_bits(12) & 31) } else { twelve_bits(12) };
    let results = [operand, old.wrapping_add(operand), old | operand, old & !operand, old ^ operand];
    let orders = [old == compared, old != compared, old < compared, old <= compared, old > compared, old >= compared];
    call.memory.write_int(at, *results.get((operation >> 28 & 7) as usize).ok_or(Errno::ENOSYS)?)?;
    orders.get((operation >> 24 & 15) as usize).copied().ok_or(Errno::ENOSYS)
}
