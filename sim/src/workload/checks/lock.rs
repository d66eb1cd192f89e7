//! Locks. A client holds the lock from its grant until it begins a release that does not fail.

use super::index::{self, Row};
use crate::workload::report::{Anomaly, Report};
use crate::workload::{Action, Guarantee, History, Reply, Rules};

const TWO_HOLDERS: Anomaly =
    Anomaly { rank: 0, name: "two-holders", meaning: "the lock is granted while another client holds it" };
const STALE_TOKEN: Anomaly =
    Anomaly { rank: 1, name: "stale-token", meaning: "a fencing token is not greater than that of an earlier grant" };

pub(super) fn check(history: &History, rules: Rules) -> Report {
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
    let mut report = Report { summary: format!("grants: {}", grants.len()), ..Report::default() };
    if rules.has(Guarantee::MutualExclusion) {
        check_holders(history, &grants, &releases, &mut report);
    }
    if rules.has(Guarantee::Fencing) {
        check_tokens(history, &grants, &mut report);
    }
    report
}

fn check_holders(history: &History, grants: &[Row], releases: &[Row], report: &mut Report) {
    // Of the grants so far, the one that lasts longest: when it ends, and its operation.
    let mut holder: Option<(u64, u32)> = None;
    for &(granted, owner, index) in grants {
        let asked = (owner, history.op(index).called.order);
        let release = releases.get(releases.partition_point(|release| (release.0, release.1) < asked));
        let released = release.filter(|release| release.0 == owner).map_or(u64::MAX, |release| release.1);
        if let Some((until, other)) = holder.filter(|(until, _)| granted < *until && granted < released) {
            report.note(TWO_HOLDERS, index, &|| {
                let release = releases.iter().find(|release| release.1 == until);
                let end = release.map_or("and never released".to_owned(), |release| {
                    format!("and held until {}", history.name(release.2))
                });
                format!("granted {}, {end}\n  and again {}", history.when_and_who(other), history.when_and_who(index))
            });
        }
        holder = holder.max(Some((released, index)));
    }
}

fn check_tokens(history: &History, grants: &[Row], report: &mut Report) {
    let token_of = |index| if let Some(Reply::Token(token)) = history.op(index).reply() { Some(*token) } else { None };
    let mut note = |earlier: u32, later: u32| {
        let line = |index| format!("token {} is granted {}", token_of(index).unwrap_or(0), history.when_and_who(index));
        report.note(STALE_TOKEN, later, &|| format!("{}\n  and {}", line(earlier), line(later)));
    };
    // For each grant, the greatest token up to it.
    let (mut greatest, mut by_token): (Vec<Option<(u64, u32)>>, Vec<Row>) = Default::default();
    for &(granted, _, index) in grants {
        let own = token_of(index).map(|token| (token, index));
        let before = greatest[..index::place(grants, history.op(index).called.order)].last().copied().flatten();
        match (before, own) {
            (Some((earlier, other)), Some((token, _))) if token <= earlier => note(other, index),
            (_, Some((token, _))) => by_token.push((token, granted, index)),
            (_, None) => {}
        }
        greatest.push(own.max(greatest.last().copied().flatten()));
    }
    index::sort(&mut by_token);
    by_token.array_windows().filter(|[one, other]| one.0 == other.0).for_each(|[one, other]| note(one.2, other.2));
    report.doubt_if(grants.iter().any(|grant| token_of(grant.2).is_none()), "a grant has no fencing token");
}
