//! Clocks, sleeps and timers. Faults set the wall clock, and never the monotonic one.

use nix::errno::Errno;
use syscalls::Sysno;

use super::Kernel;
use super::calls::{Answer, Call, Error, OK, Outcome};
use super::descriptors::Object;
use super::scheduler::{NEVER, On, State, Wait};

pub(super) const SECOND: u64 = 1_000_000_000;
/// As in Linux, timeouts may come this much later than asked for. They do, so that loops with short sleeps need fewer calls.
const SLACK_NS: u64 = 50_000;
/// A shorter sleep is a nap. A thread that naps again and again, and neither reads nor writes, polls its memory. Each of its naps
/// lasts twice as long as the one before, up to `MAX_DOUBLINGS` times. That saves many calls of a Go program.
pub(super) const NAP_NS: u64 = 1_000_000;
const MAX_DOUBLINGS: u8 = 9;

/// The words of a `timespec`.
pub(super) fn timespec(ns: u64) -> [u64; 2] {
    [ns / SECOND, ns % SECOND]
}

/// The words of a `timeval`.
pub(super) fn timeval(ns: u64) -> [u64; 2] {
    [ns / SECOND, ns % SECOND / 1_000]
}

/// Reads a time whose second word counts units of `unit_ns`.
pub(super) fn read_time(call: &Call, at: u64, unit_ns: u64) -> Result<u64, Error> {
    match call.memory.words(at)? {
        [seconds, part] if seconds as i64 >= 0 && part < SECOND / unit_ns => {
            Ok(seconds.saturating_mul(SECOND).saturating_add(part * unit_ns))
        }
        _ => Err(Errno::EINVAL.into()),
    }
}

/// When a call ends that waits for `ns`.
pub(super) fn deadline_in(call: &Call, ns: u64) -> u64 {
    if ns == 0 { 0 } else { call.since_ns.saturating_add(ns).saturating_add(SLACK_NS) }
}

/// When a call ends that waits for the `timespec` at `at`, or for ever if that is 0.
pub(super) fn deadline_after(call: &Call, at: u64) -> Result<u64, Error> {
    Ok(if at == 0 { NEVER } else { deadline_in(call, read_time(call, at, 1)?) })
}

pub(super) fn is_wall(clock: u64) -> bool {
    matches!(clock as i32, libc::CLOCK_REALTIME | libc::CLOCK_REALTIME_COARSE | libc::CLOCK_TAI)
}

/// An alarm, or the timer of a descriptor. Times are on the monotonic clock.
#[derive(Clone, Copy)]
pub(super) struct Timer {
    pub(super) next_ns: u64,
    /// 0 for a timer that expires once.
    pub(super) every_ns: u64,
}

/// What setting the wall clock does to a timer.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Wall {
    /// It is on another clock.
    Unused,
    /// It is on the wall clock, but was set to a duration.
    Ignored,
    /// It was set to a time of the wall clock.
    Moves,
    /// It moves, and is cancelled too: `TFD_TIMER_CANCEL_ON_SET`.
    Cancels,
    /// The clock was set since the last read, so the next read fails.
    Cancelled,
}

impl Timer {
    pub(super) const OFF: Self = Self { next_ns: NEVER, every_ns: 0 };

    /// How often it has expired since the last call.
    pub(super) fn take_expirations(&mut self, now_ns: u64) -> u64 {
        let Some(late_ns) = now_ns.checked_sub(self.next_ns) else { return 0 };
        let count = late_ns.checked_div(self.every_ns).unwrap_or(0) + 1;
        self.next_ns = if self.every_ns == 0 { NEVER } else { self.next_ns.saturating_add(count * self.every_ns) };
        count
    }

    /// The interval and the time that is left, in the format of `words`.
    pub(super) fn describe(mut self, now_ns: u64, words: fn(u64) -> [u64; 2]) -> Vec<u64> {
        self.take_expirations(now_ns);
        [words(self.every_ns), words(if self.next_ns == NEVER { 0 } else { self.next_ns - now_ns })].concat()
    }
}

impl Kernel {
    pub(crate) fn wall_ns(&self) -> u64 {
        self.now_ns.wrapping_add(self.wall_offset_ns)
    }

    /// When a wait ends that is due at `until_ns`. With slack, it ends later by at most its own length, at a round
    /// time. Nearby timers then fire together, and a runtime that rounds its timeouts down need not wait again.
    pub(super) fn with_slack(&self, until_ns: u64) -> u64 {
        let half_ns = until_ns.saturating_sub(self.now_ns).min(self.hardware.timer_slack_ns) / 2;
        if half_ns < NAP_NS {
            return until_ns;
        }
        until_ns.saturating_add(NAP_NS).checked_next_multiple_of(1 << half_ns.ilog2()).unwrap_or(NEVER)
    }

    /// Sets the wall clock forward, or back if `by_ns` is negative.
    pub(crate) fn step_wall_clock(&mut self, by_ns: i64) {
        self.wall_offset_ns = self.wall_offset_ns.wrapping_add_signed(by_ns);
        for thread in self.threads.values_mut() {
            if let State::Waiting(Wait { until_ns, follows_wall: true, .. }) = &mut thread.state {
                *until_ns = until_ns.saturating_sub_signed(by_ns);
            }
        }
        for alarm in self.processes.values_mut().flat_map(|process| process.alarms.values_mut()) {
            if alarm.wall == Wall::Moves && alarm.timer.next_ns != NEVER {
                alarm.timer.next_ns = alarm.timer.next_ns.saturating_sub_signed(by_ns);
            }
        }
        let mut has_moved = false;
        for file in self.files.values_mut() {
            if let Object::Timer { timer, wall: wall @ (Wall::Moves | Wall::Cancels | Wall::Cancelled), settings } =
                &mut file.object
            {
                if (self.now_ns + 1..NEVER).contains(&timer.next_ns) {
                    timer.next_ns = timer.next_ns.saturating_sub_signed(by_ns);
                }
                if *wall != Wall::Moves {
                    (*wall, *settings) = (Wall::Cancelled, *settings + 1);
                }
                has_moved = true;
            }
        }
        if has_moved {
            self.rethink_waits();
        }
    }

    /// When a call ends that waits until a clock shows the `timespec` at `at`.
    pub(super) fn deadline_at(&self, call: &Call, at: u64, is_wall: bool) -> Result<u64, Error> {
        let ns = read_time(call, at, 1)?;
        Ok(ns.saturating_sub(if is_wall { self.wall_offset_ns } else { 0 }).saturating_add(SLACK_NS))
    }

    /// What a clock shows. CPU time is the virtual time that calls and busy waits have taken.
    pub(super) fn time_of(&self, call: &Call, clock: u64) -> Result<u64, Errno> {
        // A negative number has the id of a thread or a process: see `pthread_getcpuclockid(3)`.
        let (id, is_thread) = match clock as i32 {
            libc::CLOCK_PROCESS_CPUTIME_ID => (0, false),
            libc::CLOCK_THREAD_CPUTIME_ID => (0, true),
            clock @ ..0 => (!(clock >> 3), clock & 4 != 0),
            ..=libc::CLOCK_TAI => return Ok(if is_wall(clock) { self.wall_ns() } else { self.now_ns }),
            _ => return Err(Errno::EINVAL),
        };
        let used_ns = match is_thread {
            true => self.threads.get(&if id == 0 { call.thread } else { id }).map(|thread| thread.cpu_ns),
            false => self.processes.get(&if id == 0 { call.process } else { id }).map(|process| process.cpu_ns),
        };
        used_ns.ok_or(Errno::EINVAL)
    }

    pub(super) fn read_clock(&self, call: &Call) -> Answer {
        const TICK_NS: u64 = SECOND / 100;
        let ([a, b, ..], memory) = (call.arguments, call.memory);
        match call.number {
            Sysno::clock_gettime => memory.write_words(b, &timespec(self.time_of(call, a)?))?,
            Sysno::clock_getres => self.time_of(call, a).and_then(|_| memory.offer(b, &timespec(1)))?,
            Sysno::gettimeofday => memory.offer(a, &timeval(self.wall_ns())).and(memory.offer(b, &[0]))?,
            Sysno::times => {
                memory.offer(a, &[self.processes[&call.process].cpu_ns / TICK_NS, 0, 0, 0])?;
                return Ok(Outcome::Done((self.now_ns / TICK_NS) as i64));
            }
            // The rest of `struct rusage` is zero, because real usage differs from run to run.
            Sysno::getrusage => {
                let used_ns = match a as i32 {
                    libc::RUSAGE_SELF => self.processes[&call.process].cpu_ns,
                    libc::RUSAGE_THREAD => self.threads[&call.thread].cpu_ns,
                    libc::RUSAGE_CHILDREN => 0,
                    _ => return Err(Errno::EINVAL.into()),
                };
                memory.write_words(b, &[&timeval(used_ns)[..], &[0; 16]].concat())?;
            }
            _ => {
                let seconds = self.wall_ns() / SECOND;
                return Ok(memory.offer(a, &[seconds]).map(|()| Outcome::Done(seconds as i64))?);
            }
        }
        OK
    }

    /// `adjtimex`, with a `struct timex` at `at`. The clock claims to be synchronised, also while a fault has set it.
    pub(super) fn describe_clock(&self, call: &Call, at: u64) -> Answer {
        const MAX_ERROR_US: u64 = 1_000;
        const TICK_US: u64 = 10_000;
        if ![0, libc::ADJ_OFFSET_SS_READ].contains(&(call.memory.int(at)? as u32)) {
            return Err(Errno::EPERM.into());
        }
        // The mode, offset, frequency, two errors, status, time constant, precision, tolerance, time and tick.
        let head = [0, 0, 0, MAX_ERROR_US, MAX_ERROR_US, libc::STA_PLL as u64, 2, 1, 500 << 16];
        call.memory.write_words(at, &[&head[..], &timeval(self.wall_ns()), &[TICK_US], &[0; 14]].concat())?;
        OK
    }

    pub(super) fn sleep(&mut self, call: &Call, clock: u64, flags: u64, at: u64) -> Answer {
        let is_absolute = flags as i32 & libc::TIMER_ABSTIME != 0;
        let until_ns = match is_absolute {
            true => self.deadline_at(call, at, is_wall(clock))?,
            false => match read_time(call, at, 1)?.max(1) {
                ns @ ..NAP_NS => {
                    let naps = &mut self.thread(call.thread).naps;
                    *naps = MAX_DOUBLINGS.min(*naps + 1);
                    deadline_in(call, ns.max((SLACK_NS / 4) << *naps))
                }
                ns => deadline_in(call, ns),
            },
        };
        Ok(Outcome::Waits(Wait { follows_wall: is_absolute && is_wall(clock), ..On::Time.until(until_ns) }))
    }

    /// A thread that yields mostly waits for another one, so it sleeps for a moment.
    pub(super) fn yield_turn(&self) -> Outcome {
        Outcome::Waits(On::Time.until(self.now_ns + SLACK_NS))
    }

    pub(super) fn create_timer(&mut self, call: &Call) -> Answer {
        let [clock, flags, ..] = call.arguments.map(|argument| argument as i32);
        let wall = match clock {
            _ if flags & !(libc::TFD_CLOEXEC | libc::TFD_NONBLOCK) != 0 => return Err(Errno::EINVAL.into()),
            libc::CLOCK_REALTIME => Wall::Ignored,
            libc::CLOCK_MONOTONIC | libc::CLOCK_BOOTTIME => Wall::Unused,
            // They need `CAP_WAKE_ALARM`.
            libc::CLOCK_REALTIME_ALARM | libc::CLOCK_BOOTTIME_ALARM => return Err(Errno::EPERM.into()),
            _ => return Err(Errno::EINVAL.into()),
        };
        self.install(call.process, Object::Timer { timer: Timer::OFF, wall, settings: 0 }, libc::O_RDWR | flags)
    }

    /// `timerfd_settime` and `timerfd_gettime`.
    pub(super) fn set_timer(&mut self, call: &Call) -> Answer {
        const CANCELS: i32 = libc::TFD_TIMER_ABSTIME | libc::TFD_TIMER_CANCEL_ON_SET;
        let ([number, b, new_at, old_at, ..], now_ns, wall_offset_ns) =
            (call.arguments, self.now_ns, self.wall_offset_ns);
        let new = match call.number {
            Sysno::timerfd_gettime => None,
            _ => Some((read_time(call, new_at, 1)?, read_time(call, new_at + 16, 1)?, b as i32)),
        };
        if new.is_some_and(|(.., flags)| flags & !CANCELS != 0) {
            return Err(Errno::EINVAL.into());
        }
        let file = self.file_of(call, number)?;
        let Object::Timer { timer, wall, settings } = &mut self.file(file).object else {
            return Err(Errno::EINVAL.into());
        };
        let old = timer.describe(now_ns, timespec);
        let Some((every_ns, ns, flags)) = new else {
            call.memory.write_words(b, &old)?;
            return OK;
        };
        let was_cancelled = *wall == Wall::Cancelled && flags == CANCELS && ns != 0;
        *settings += 1;
        *wall = match flags {
            _ if *wall == Wall::Unused => Wall::Unused,
            CANCELS => Wall::Cancels,
            libc::TFD_TIMER_ABSTIME => Wall::Moves,
            _ => Wall::Ignored,
        };
        *timer = match flags & libc::TFD_TIMER_ABSTIME {
            _ if ns == 0 => Timer::OFF,
            0 => Timer { next_ns: now_ns.saturating_add(ns), every_ns },
            _ => Timer { next_ns: ns.saturating_sub(if *wall == Wall::Unused { 0 } else { wall_offset_ns }), every_ns },
        };
        self.rethink_waits();
        // As in Linux, the timer is set all the same.
        if was_cancelled {
            return Err(Errno::ECANCELED.into());
        }
        call.memory.offer(old_at, &old)?;
        OK
    }
}
