//! Locks. A client holds the lock from its grant until it begins a release that does not fail.

use super::index::{self, Row};
use crate::workload::report::Anomaly;
use crate::workload::{History, Report};
use sim_engine::histories::workload::{Action, Guarantee, Reply, Rules};

const TWO_HOLDERS: Anomaly =
    Anomaly { rank: 0, name: "two-holders", meaning: "the lock is granted while another client holds it" };
const STALE_TOKEN: Anomaly =
    Anomaly { rank: 1, name: "stale-token", meaning: "a fencing token is not greater than that of an earlier grant" };

const REENTERED: &str = "an owner gets the lock while it holds it, which is right only for a reentrant lock";

struct Grant {
    op: u32,
    owner: u64,
    acknowledged: u64,
    /// The first release of the owner that begins after the acquire and does not fail.
    release: Option<u32>,
    /// When that release begins. The largest number if there is none.
    until: u64,
    /// True if an earlier release of the owner had not ended when the acquire began. It may free the lock at any time.
    may_be_freed: bool,
}

pub(super) fn check(history: &History, rules: Rules) -> Report {
    let grants = grants(history);
    let mut report = Report { summary: format!("grants: {}", grants.len()), ..Report::default() };
    if rules.has(Guarantee::MutualExclusion) {
        check_holders(history, &grants, &mut report);
    }
    if rules.has(Guarantee::Fencing) {
        let is_exclusive = rules.has(Guarantee::MutualExclusion) && report.findings.is_empty();
        check_tokens(history, &grants, is_exclusive, &mut report);
    }
    report
}

/// The grants in the order of their acknowledgements.
fn grants(history: &History) -> Vec<Grant> {
    // Releases are by owner, and grants by time.
    let (mut releases, mut grants): (Vec<Row>, Vec<Row>) = Default::default();
    for (index, op) in history.iter() {
        match op.action {
            Action::Release { owner } if !op.has_failed() => releases.push((owner, op.called.order, index)),
            Action::Acquire { owner } if op.reply().is_some() => grants.push((op.acknowledged(), owner, index)),
            _ => {}
        }
    }
    index::sort(&mut releases);
    index::sort(&mut grants);
    // For each release, by when it and the earlier ones of its owner have ended.
    let mut ends: Vec<u64> = Vec::new();
    for of_owner in index::groups(&releases) {
        let mut end = 0;
        for release in of_owner {
            end = history.op(release.2).acknowledged().max(end);
            ends.push(end);
        }
    }
    let grant = |&(acknowledged, owner, op): &Row| {
        let asked = history.op(op).called.order;
        let place = releases.partition_point(|release| (release.0, release.1) < (owner, asked));
        let release = releases.get(place).filter(|release| release.0 == owner);
        let may_be_freed = place > 0 && releases[place - 1].0 == owner && ends[place - 1] >= asked;
        let until = release.map_or(u64::MAX, |release| release.1);
        Grant { op, owner, acknowledged, release: release.map(|release| release.2), until, may_be_freed }
    };
    grants.iter().map(grant).collect()
}

fn check_holders(history: &History, grants: &[Grant], report: &mut Report) {
    // Of the grants so far, the one that lasts longest: among all, and among those that no earlier release may end.
    let (mut longest, mut longest_certain): (Option<&Grant>, Option<&Grant>) = (None, None);
    let mut may_overlap = false;
    for grant in grants.iter().filter(|grant| grant.acknowledged < grant.until) {
        let overlaps = |holder: &&Grant| grant.acknowledged < holder.until;
        // A grant that may be freed at once can lie before one that was acknowledged after it was asked for.
        let is_certain =
            |holder: &&Grant| !grant.may_be_freed || holder.acknowledged < history.op(grant.op).called.order;
        match longest_certain.filter(overlaps).filter(is_certain) {
            Some(holder) if holder.owner == grant.owner => report.doubt_if(true, REENTERED),
            Some(holder) => report.note(TWO_HOLDERS, grant.op, &|| {
                let end = holder.release.map_or("and never released".to_owned(), |release| {
                    format!("and held until {}", history.name(release))
                });
                let [first, again] = [holder, grant].map(|grant| history.when_and_who(grant.op));
                format!("granted {first}, {end}\n  and again {again}")
            }),
            None => may_overlap |= longest.filter(overlaps).is_some(),
        }
        let lasts_longer = |holder: &&Grant| holder.until > grant.until;
        longest = longest.filter(lasts_longer).or(Some(grant));
        if !grant.may_be_freed {
            longest_certain = longest_certain.filter(lasts_longer).or(Some(grant));
        }
    }
    report.is_excused = may_overlap && report.doubt.is_none();
    report.doubt_if(
        may_overlap,
        "two grants overlap, but a late release from before one of them may have freed the lock",
    );
}

/// `is_exclusive` says that no grant can come while the lock is held. That orders the grants of clients that wait.
fn check_tokens(history: &History, grants: &[Grant], is_exclusive: bool, report: &mut Report) {
    let token_of =
        |grant: &Grant| if let Some(Reply::Token(token)) = history.op(grant.op).reply() { Some(*token) } else { None };
    let mut note = |earlier: u32, later: u32| {
        let [earlier, later] = [earlier, later].map(|place| &grants[place as usize]);
        if earlier.owner == later.owner && later.acknowledged < earlier.until && token_of(earlier) == token_of(later) {
            return report.doubt_if(true, REENTERED);
        }
        let line =
            |grant| format!("token {} is granted {}", token_of(grant).unwrap_or(0), history.when_and_who(grant.op));
        report.note(STALE_TOKEN, later.op, &|| format!("{}\n  and {}", line(earlier), line(later)));
    };
    // For each grant, the greatest token up to it.
    let (mut greatest, mut by_token): (Vec<Option<(u64, u32)>>, Vec<Row>) = Default::default();
    for (place, grant) in (0..).zip(grants) {
        // The grants that are acknowledged before this moment come before this one.
        let mut moment = history.op(grant.op).called.order;
        if is_exclusive && !grant.may_be_freed {
            moment = moment.max(grant.acknowledged.min(grant.until));
        }
        let own = token_of(grant).map(|token| (token, place));
        let before = greatest[..grants.partition_point(|other| other.acknowledged < moment)].last().copied().flatten();
        match (before, own) {
            (Some((earlier, other)), Some((token, _))) if token <= earlier => note(other, place),
            (_, Some((token, _))) => by_token.push((token, grant.acknowledged, place)),
            (_, None) => {}
        }
        greatest.push(own.max(greatest.last().copied().flatten()));
    }
    index::sort(&mut by_token);
    by_token.array_windows().filter(|[one, other]| one.0 == other.0).for_each(|[one, other]| note(one.2, other.2));
    report.doubt_if(
        grants.iter().any(|grant| token_of(grant).is_none()),
        "a grant has no fencing token, which must be a whole number from 0 up",
    );
}
