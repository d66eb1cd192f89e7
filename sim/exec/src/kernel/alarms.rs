//! The timers that send signals: see setitimer(2) and `timer_create(2)`. Those of CPU time never expire.

use nix::errno::Errno;
use syscalls::Sysno;

use super::calls::{Answer, Call, OK, Outcome};
use super::scheduler::NEVER;
use super::senders::Sender;
use super::signals::SIGNALS;
use super::time::{SECOND, Timer, Wall, is_wall, read_time, timespec, timeval};
use super::{Id, Kernel, Limit};

/// The id of the timer of `alarm` and `setitimer`. It alone survives an `execve`.
pub(super) const REAL: i32 = -1;

#[derive(Clone)]
pub(super) struct Alarm {
    pub(super) timer: Timer,
    pub(super) wall: Wall,
    /// `None` if it sends nothing.
    signal: Option<i32>,
    /// The thread that gets the signal. By default, any.
    thread: Option<Id>,
    sender: Sender,
}

impl Alarm {
    pub(super) fn due_ns(&self) -> u64 {
        self.signal.map_or(NEVER, |_| self.timer.next_ns)
    }
}

impl Kernel {
    /// `alarm`, `setitimer` and `getitimer`.
    pub(super) fn set_alarm(&mut self, call: &Call) -> Answer {
        let ([a, b, c, ..], now_ns) = (call.arguments, self.now_ns);
        let timer = |every_ns, in_ns: u64| {
            if in_ns == 0 { Timer::OFF } else { Timer { next_ns: now_ns.saturating_add(in_ns), every_ns } }
        };
        let (id, signal) = match a as i32 {
            _ if call.number == Sysno::alarm => (REAL, Some(libc::SIGALRM)),
            which @ libc::ITIMER_REAL..=libc::ITIMER_PROF => (REAL - which, (which == 0).then_some(libc::SIGALRM)),
            _ => return Err(Errno::EINVAL.into()),
        };
        let new = Alarm { timer: Timer::OFF, wall: Wall::Unused, signal, thread: None, sender: Sender::KERNEL };
        let alarm = &mut self.process(call.process).alarms.entry(id).or_insert(new).timer;
        let old = alarm.describe(now_ns, timeval);
        match call.number {
            Sysno::alarm => {
                *alarm = timer(0, u64::from(a as u32) * SECOND);
                return Ok(Outcome::Done((old[2] + u64::from(old[3] >= 500_000 || old[2] == 0 && old[3] > 0)) as i64));
            }
            Sysno::getitimer => call.memory.write_words(b, &old)?,
            _ => {
                *alarm = match b {
                    0 => Timer::OFF,
                    _ => timer(read_time(call, b, 1_000)?, read_time(call, b + 16, 1_000)?),
                };
                call.memory.offer(c, &old)?;
            }
        }
        OK
    }

    /// `timer_create`.
    pub(super) fn create_alarm(&mut self, call: &Call) -> Answer {
        let [clock, event_at, id_at, ..] = call.arguments;
        self.time_of(call, clock)?;
        let id = self.process(call.process).alarms.last_key_value().map_or(0, |(last, _)| (last + 1).max(0));
        // A `struct sigevent`: the value, the signal, the kind of notification, and the thread.
        let [value, how, thread] = match event_at {
            0 => [id as u64, libc::SIGALRM as u64, 0],
            _ => call.memory.words(event_at)?,
        };
        let is_own = self.threads.get(&(thread as Id)).is_some_and(|thread| thread.process == call.process);
        let (signal, thread) = match ((how >> 32) as i32, how as i32) {
            (libc::SIGEV_NONE, _) => (None, None),
            (libc::SIGEV_SIGNAL | libc::SIGEV_THREAD, signal @ 1..=SIGNALS) => (Some(signal), None),
            (libc::SIGEV_THREAD_ID, signal @ 1..=SIGNALS) if is_own => (Some(signal), Some(thread as Id)),
            _ => return Err(Errno::EINVAL.into()),
        };
        let counts_cpu = matches!(clock as i32, ..0 | libc::CLOCK_PROCESS_CPUTIME_ID | libc::CLOCK_THREAD_CPUTIME_ID);
        let (signal, wall) =
            (signal.filter(|_| !counts_cpu), if is_wall(clock) { Wall::Ignored } else { Wall::Unused });
        let sender = Sender { code: libc::SI_TIMER, process: id, user: 0, value };
        call.memory.write_int(id_at, id)?;
        self.process(call.process).alarms.insert(id, Alarm { timer: Timer::OFF, wall, signal, thread, sender });
        OK
    }

    /// The other calls for such a timer.
    pub(super) fn use_alarm(&mut self, call: &Call) -> Answer {
        let ([id, b, new_at, old_at, ..], now_ns, wall_offset_ns) = (call.arguments, self.now_ns, self.wall_offset_ns);
        let (id, alarms) = (id as i32, &mut self.process(call.process).alarms);
        let alarm = alarms.get_mut(&id).filter(|_| id >= 0).ok_or(Errno::EINVAL)?;
        let old = alarm.timer.describe(now_ns, timespec);
        match call.number {
            Sysno::timer_gettime => call.memory.write_words(b, &old)?,
            Sysno::timer_getoverrun => return Ok(Outcome::Done(alarm.sender.user.into())),
            Sysno::timer_delete => _ = alarms.remove(&id),
            _ => {
                let (every_ns, ns) = (read_time(call, new_at, 1)?, read_time(call, new_at + 16, 1)?);
                let is_absolute = b as i32 & libc::TIMER_ABSTIME != 0;
                if alarm.wall != Wall::Unused {
                    alarm.wall = if is_absolute { Wall::Moves } else { Wall::Ignored };
                }
                alarm.timer = match is_absolute {
                    _ if ns == 0 => Timer::OFF,
                    false => Timer { next_ns: now_ns.saturating_add(ns), every_ns },
                    true if alarm.wall == Wall::Moves => Timer { next_ns: ns.saturating_sub(wall_offset_ns), every_ns },
                    true => Timer { next_ns: ns, every_ns },
                };
                call.memory.offer(old_at, &old)?;
            }
        }
        OK
    }

    /// Sends the signals of the timers that are due.
    pub(super) fn ring_alarms(&mut self) -> Result<(), Limit> {
        loop {
            let mut all = self
                .processes
                .iter_mut()
                .flat_map(|(id, process)| process.alarms.values_mut().map(|alarm| (*id, alarm)));
            let Some((process, alarm)) = all.find(|(_, alarm)| alarm.due_ns() <= self.now_ns) else { return Ok(()) };
            let count = alarm.timer.take_expirations(self.now_ns).min(i32::MAX as u64) as u32;
            let Alarm { signal, thread, sender, .. } = *alarm;
            let is_posix = sender.code == libc::SI_TIMER;
            let mut overruns = if is_posix { count - 1 } else { 0 };
            if let Some(pending) = self.signal_of_timer(process, sender.process).filter(|_| is_posix) {
                pending.user = pending.user.saturating_add(count);
                overruns = pending.user;
            } else if let Some(signal) = signal.filter(|_| thread.is_none_or(|id| self.threads.contains_key(&id))) {
                self.raise(process, thread, signal, Sender { user: overruns, ..sender })?;
            }
            let alarm = self.processes.get_mut(&process).and_then(|process| process.alarms.get_mut(&sender.process));
            alarm.filter(|_| is_posix).into_iter().for_each(|alarm| alarm.sender.user = overruns);
        }
    }

    /// The signal of a timer, if it is still pending.
    fn signal_of_timer(&mut self, process: Id, id: i32) -> Option<&mut Sender> {
        let mut own = self.threads.values_mut().filter(|thread| thread.process == process);
        self.processes
            .get_mut(&process)?
            .pending
            .of_timer(id)
            .or_else(|| own.find_map(|thread| thread.signals.pending.of_timer(id)))
    }
}
