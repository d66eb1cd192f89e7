//! Decides whether enough requests of a campaign have succeeded for a pass.

use super::conclusion::{Cause, Conclusion};
use sim_engine::simulator::subject::SubjectInfo;
use sim_engine::simulator::trace::requests::RequestTotals;

/// Adds a gap for operations without a success, and for each workload whose requests the simulator has mostly refused.
pub(super) fn judge_requests(subject: &SubjectInfo, totals: &RequestTotals, all: &mut Conclusion) {
    let unmet = Vec::from_iter(totals.never_succeeded().map(|(goal, tried)| format!("{goal} (0 of {tried})")));
    if !unmet.is_empty() {
        let remedy = match subject.platform.has_kernel {
            true => "correct the template or the client. To see the replies, replay a seed with --trace full",
            false => "correct the client or the server. The timeline of a seed shows the replies",
        };
        let text =
            format!("the runs never met {}.\nIf they are few, run more seeds. Otherwise {remedy}", unmet.join(", "));
        all.add_gap(Cause::NeverMet, text);
    }
    for requests in totals.0.iter().filter(|requests| 2 * requests.refused > requests.tried()) {
        let (refused, tried, workload) = (requests.refused, requests.tried(), requests.title());
        let text = format!(
            "the simulator has refused {refused} of {tried} requests of {workload}, since all copies of the client \
             program were busy.\nRaise `timeout` to four times the time that a request takes. Or let the program take \
             several requests at once, with workload.concurrent = true"
        );
        all.add_gap(Cause::NothingTested, text);
    }
}
