//! Which time a server trusts, given its wall clock, its monotonic clock and the wall clocks of the other voters.
//!
//! All times here are offsets: a wall clock's time minus this server's monotonic time, in milliseconds. An offset stays the same
//! until somebody sets the clock.

use std::collections::BTreeMap;

use raft_core::{Member, MemberRole, Membership, NodeId};

/// Clocks that differ by no more than this agree.
pub(super) const TOLERANCE_MS: i64 = 500;
/// A peer's reading counts for this long.
const FRESH_MS: i64 = 5_000;
/// The only voter accepts a forward jump of its clock once it has lasted this long.
const LASTING_MS: i64 = 10_000;

/// A clock's offset lies in this range. Its width is the time that the reading may have spent on the network.
#[derive(Clone, Copy, Debug)]
pub(super) struct Reading {
    pub(super) earliest: i64,
    pub(super) latest: i64,
    /// The monotonic time at which it arrived.
    pub(super) at_ms: i64,
}

impl Reading {
    /// How far `offset` is outside the range: positive if it is later.
    pub(super) fn distance(self, offset: i64) -> i64 {
        offset - offset.clamp(self.earliest, self.latest)
    }
}

/// What the clocks say.
#[derive(Clone, Copy, Debug)]
pub(super) struct Agreement {
    pub(super) offset: i64,
    /// No clock of some majority is later than this. `None` if too few are known.
    pub(super) latest: Option<i64>,
    /// This server is the only voter.
    pub(super) is_alone: bool,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Clocks {
    readings: BTreeMap<NodeId, Reading>,
    /// The offset that was trusted last, or else that of this server's clock at its start.
    anchor: Option<i64>,
    /// A majority has agreed with the anchor.
    is_confirmed: bool,
    /// The offset of this server's clock, and the monotonic time since when it has had it.
    own: Option<(i64, i64)>,
}

impl Clocks {
    pub(super) fn hear(&mut self, from: NodeId, reading: Reading) {
        self.readings.insert(from, reading);
    }

    /// Notes the offset of this server's clock. Returns whether it has jumped.
    #[inline]
    pub(super) fn note_own(&mut self, now_ms: i64, own: i64) -> bool {
        let has_jumped = self.own.is_none_or(|(before, _)| (own - before).abs() > TOLERANCE_MS);
        if has_jumped {
            self.own = Some((own, now_ms));
            // A peer's clock may have had the same fault a moment ago. The two must not count as a majority.
            if self.is_confirmed {
                self.readings.clear();
            }
        }
        has_jumped
    }

    /// Trusts `offset` from now on.
    pub(super) fn confirm(&mut self, offset: i64) {
        (self.anchor, self.is_confirmed) = (Some(offset), true);
    }

    /// The peers' readings that still count.
    pub(super) fn fresh(&self, now_ms: i64) -> impl Iterator<Item = (NodeId, Reading)> {
        let fresh = self.readings.iter().filter(move |(_, reading)| now_ms - reading.at_ms <= FRESH_MS);
        fresh.map(|(id, reading)| (*id, *reading))
    }

    /// Chooses the time. `of_log` is the offset of the log's time, which decides between clocks if no majority does.
    pub(super) fn agree(
        &mut self,
        now_ms: i64,
        (id, own): (NodeId, i64),
        of_log: i64,
        members: &Membership,
    ) -> Agreement {
        let anchor = *self.anchor.get_or_insert(own);
        let is_other_voter = |member: &&Member| member.id != id && !matches!(member.role, MemberRole::Learner { .. });
        let others = members.members().iter().filter(is_other_voter).count();
        if others == 0 && members.is_voter(id) {
            return Agreement { offset: self.agree_alone(now_ms, own, anchor), latest: Some(own), is_alone: true };
        }
        let mut readings = Vec::with_capacity(others + 1);
        self.fresh(now_ms).filter(|(id, _)| members.is_voter(*id)).for_each(|(_, reading)| readings.push(reading));
        readings.push(Reading { earliest: own, latest: own, at_ms: now_ms });
        let closest_to_log = |a: i64, b: i64| if (a - of_log).abs() <= (b - of_log).abs() { a } else { b };
        // This clock counts even if this server has no vote, so that no single other clock decides.
        let majority = others.max(1).div_ceil(2) + 1;
        if readings.len() < majority {
            let closest = readings.iter().map(|reading| reading.earliest).fold(anchor, closest_to_log);
            let offset = if self.is_confirmed { anchor } else { closest };
            return Agreement { offset, latest: None, is_alone: false };
        }
        // A majority says that it is no earlier than `earliest`, and another that it is no later than `latest`.
        readings.sort_unstable_by_key(|reading| -reading.earliest);
        let earliest = readings[majority - 1].earliest;
        readings.sort_unstable_by_key(|reading| reading.latest);
        let latest = readings[majority - 1].latest;
        let is_vouched_for = |offset| {
            readings.iter().filter(|reading| reading.distance(offset).abs() <= TOLERANCE_MS).count() >= majority
        };
        let offset = match [own, earliest].into_iter().find(|offset| is_vouched_for(*offset)) {
            Some(offset) => {
                self.confirm(offset);
                offset
            }
            None if self.is_confirmed => anchor.max(earliest).min(latest),
            None => *self.anchor.insert(closest_to_log(earliest, latest)),
        };
        Agreement { offset, latest: Some(latest), is_alone: false }
    }

    /// Follows a jump back at once: no key expires by it, and the clock may have been wrong since the start.
    fn agree_alone(&mut self, now_ms: i64, own: i64, anchor: i64) -> i64 {
        let has_lasted = self.own.is_some_and(|(_, since_ms)| now_ms - since_ms >= LASTING_MS);
        let is_followed = own < anchor - TOLERANCE_MS || own > anchor + TOLERANCE_MS && has_lasted;
        let offset = if is_followed { own } else { anchor };
        self.confirm(offset);
        offset
    }
}
