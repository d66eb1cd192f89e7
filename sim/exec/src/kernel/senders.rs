//! Where signals come from, and those that wait to be delivered.

use super::facts::USER;
use super::{Ending, Id};

/// The first signal of which several can be pending.
const FIRST_REAL_TIME: i32 = 32;
/// Further real-time signals are dropped.
const MAX_PENDING: usize = 4_096;

pub(super) const fn bit(signal: i32) -> u64 {
    1 << (signal - 1)
}

/// The fields of a `siginfo_t`.
#[derive(Clone, Copy)]
pub(super) struct Sender {
    pub(super) code: i32,
    /// For a timer, its id.
    pub(super) process: Id,
    /// For a timer, how often it has expired again while the signal was pending.
    pub(super) user: u32,
    /// The status of a child, or the value that the program has given.
    pub(super) value: u64,
}

impl Sender {
    pub(super) const KERNEL: Self = Self { code: libc::SI_KERNEL, process: 0, user: 0, value: 0 };

    pub(super) fn of_process(code: i32, process: Id) -> Self {
        Self { code, process, user: USER as u32, value: 0 }
    }

    pub(super) fn of_child(process: Id, ending: Ending) -> Self {
        match ending {
            Ending::Code(code) => Self { value: code.into(), ..Self::of_process(libc::CLD_EXITED, process) },
            Ending::Signal(number) => Self { value: number as u64, ..Self::of_process(libc::CLD_KILLED, process) },
        }
    }

    /// The beginning of a `siginfo_t`.
    pub(super) fn details(self, signal: i32) -> [u64; 4] {
        let [signal, code, process] = [signal, self.code, self.process].map(|field| u64::from(field as u32));
        [signal, code, process | u64::from(self.user) << 32, self.value]
    }

    /// A `signalfd_siginfo`.
    pub(super) fn for_file(self, signal: i32) -> Vec<u8> {
        let (mut fields, value) = ([0; 32], self.value as i32);
        (fields[0], fields[2]) = (signal, self.code);
        let [process, user] = if self.code == libc::SI_TIMER { [6, 8] } else { [3, 4] };
        (fields[process], fields[user]) = (self.process, self.user as i32);
        match signal {
            libc::SIGCHLD => fields[10] = value,
            _ => [fields[11], fields[12], fields[13]] = [value, value, (self.value >> 32) as i32],
        }
        fields.map(i32::to_le_bytes).concat()
    }
}

/// The signals that wait for a thread or a process, the oldest first.
#[derive(Clone, Default)]
pub(super) struct Pending(Vec<(i32, Sender)>);

impl Pending {
    pub(super) fn add(&mut self, signal: i32, sender: Sender) {
        let is_queued = signal >= FIRST_REAL_TIME && self.0.len() < MAX_PENDING;
        if is_queued || self.set() & bit(signal) == 0 {
            self.0.push((signal, sender));
        }
    }

    /// Removes the lowest signal of the set `wanted`.
    pub(super) fn take(&mut self, wanted: u64) -> Option<(i32, Sender)> {
        let lowest = (self.set() & wanted).trailing_zeros() as i32 + 1;
        self.0.iter().position(|(signal, _)| *signal == lowest).map(|place| self.0.remove(place))
    }

    pub(super) fn set(&self) -> u64 {
        self.0.iter().fold(0, |set, (signal, _)| set | bit(*signal))
    }

    pub(super) fn discard(&mut self, signal: i32) {
        self.0.retain(|(other, _)| *other != signal);
    }

    /// The signal of the timer with this id, if it is pending.
    pub(super) fn of_timer(&mut self, id: i32) -> Option<&mut Sender> {
        self.0.iter_mut().map(|(_, sender)| sender).find(|sender| sender.code == libc::SI_TIMER && sender.process == id)
    }
}
