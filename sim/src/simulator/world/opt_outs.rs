//! If a correct system could cause a failure, the report says which check or fault the test can [opt out
//! of](crate::Scenario::without).

use crate::model::findings::{Class, Code, Finding, OPT_OUT};
use crate::model::plan::without::{CONNECTED_SERVERS, DEAF_SERVERS, SHUTDOWNS, SMALL_CLUSTERS};
use crate::model::plan::{Effect, FaultClass};
use crate::simulator::world::{Observer, Simulator};

impl<O: Observer> Simulator<O> {
    /// The last line of the report of `finding`. `None` if only a bug can cause that.
    pub(super) fn how_to_opt_out(&self, finding: &Finding) -> Option<String> {
        // Each element of `names` is one way to opt out: a list of names for `without`.
        let (cause, names) = match finding.code().correct_cause() {
            // A lease also needs clocks that neither jump nor stop.
            Some(cause) if finding.code() == Code::UnconfirmedRead => {
                let clocks = [FaultClass::ClockForward, FaultClass::ClockBackward, FaultClass::ClockFreeze];
                let names = [finding.checker()].into_iter().chain(clocks.map(FaultClass::name)).collect();
                (cause, vec![names])
            }
            Some(cause) => (cause, vec![vec![finding.checker()]]),
            None => {
                let parts = self.optional_parts(finding.code()).into_iter();
                ("your system is not meant to pass this", parts.map(|name| vec![name]).collect())
            }
        };
        // Real servers opt out with a key in their cluster file, and other subjects with a method call.
        let spelled = |names: &Vec<&str>| match self.cluster.subject.platform.has_kernel {
            true => format!(" = {names:?}"),
            false => format!("(&{names:?})"),
        };
        let calls = Vec::from_iter(names.iter().map(spelled)).join(", or without");
        (!names.is_empty()).then(|| format!("If {cause}{OPT_OUT}{calls}"))
    }

    /// The names of the optional parts of this run that could make a correct system fail with `code`.
    fn optional_parts(&self, code: Code) -> Vec<&'static str> {
        let plan = &self.cluster.plan;
        let stalls = code.class() == Class::Liveness;
        // A server may exit on purpose once it has lacked a leader for long, or if its cluster is too small.
        let gives_up = stalls || matches!(code, Code::Stops | Code::CannotStart);
        let (has_deaf, has_connected) = self.outside_servers();
        let parts = [
            (SMALL_CLUSTERS, self.cluster.view.shows_roles && plan.nodes <= 2 && gives_up),
            (SHUTDOWNS, gives_up && plan.has(|effect| *effect == Effect::Terminate)),
            (DEAF_SERVERS, stalls && has_deaf),
            (CONNECTED_SERVERS, stalls && has_connected),
        ];
        let stage = self.opt_out_of_stage().filter(|_| gives_up);
        stage.into_iter().chain(parts.into_iter().filter_map(|(name, is_there)| is_there.then_some(name))).collect()
    }
}
