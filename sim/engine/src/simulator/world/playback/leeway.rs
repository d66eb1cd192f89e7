//! Lets a run go beyond its tape, for the search among variations.

use super::TapedRun;
use crate::base::Choices;
use crate::simulator::world::{Arrivals, Client, Simulator};

/// The events that may happen although the tape says that only the events it names do.
#[derive(Clone, Copy, Debug)]
pub struct Leeway {
    /// Nodes notice the deadlines that the tape does not name, when they are due.
    pub deadlines: bool,
    /// Messages that the tape does not name arrive, if their type has its [bit](Self::bit) here.
    pub kinds: u64,
    /// When the recovery phase begins, in ns. `u64::MAX` if there is none.
    pub heals_ns: u64,
}

impl Leeway {
    /// The bit of a message type in [`kinds`](Self::kinds). Types whose numbers are equal modulo 64 share a bit.
    pub fn bit(kind: u8) -> u64 {
        1 << (kind % 64)
    }
}

impl TapedRun {
    /// In a run with leeway, shortens `delay_ns` so that it ends at most `usual_ns` after the faults. The tape's delays
    /// may have moved to other messages and writes, and must not reach into the recovery phase.
    pub(super) fn in_time(&mut self, delay_ns: u64, usual_ns: u64) -> u64 {
        let Some(Leeway { heals_ns, .. }) = self.player.leeway.filter(|_| !self.player.are_faults_over) else {
            return delay_ns;
        };
        let now_ns = self.recorder.step().map_or(heals_ns, |step| step.at_ns);
        delay_ns.min(heals_ns.saturating_sub(now_ns).saturating_add(usual_ns))
    }

    /// [`in_time`](Self::in_time) for all copies of a message.
    pub(super) fn all_in_time(&mut self, arrivals: Arrivals, usual_ns: u64) -> Arrivals {
        let mut shorten = |delay_ns: Option<u64>| Some(self.in_time(delay_ns?, usual_ns));
        let Arrivals { first_ns, again_ns, stale_ns } = arrivals;
        Arrivals { first_ns: shorten(first_ns), again_ns: shorten(again_ns), stale_ns: shorten(stale_ns) }
    }
}

impl Simulator {
    /// Gives leeway to a taped run that has not begun. The commands that the tape names are those of `commands_seed`,
    /// whatever the seed of the run is.
    pub fn allow(&mut self, leeway: Leeway, commands_seed: u64) {
        if self.has_taped_requests() {
            self.clients = Client::all(Choices::new(commands_seed), self.cluster.plan.clients);
        }
        if let Some(taped) = &mut self.taped {
            taped.player.leeway = Some(leeway);
        }
    }
}
