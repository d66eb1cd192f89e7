//! The subject's [own condition](Subject::invariant) on all of its nodes and disks.

use super::About;
use crate::facts::{Observer, Verdict};
use crate::failure::Violation;
use crate::node::{MAX_NODES, NodeId};
use crate::subject::Subject;
use crate::view::Cluster;

const NAME: &str = "invariant";

pub(super) const ABOUT: &[About] =
    &[About { name: NAME, property: "the protocol's own invariant over all nodes and disks holds" }];

/// The checker. It remembers nothing.
#[derive(Clone, Hash, Debug, Default)]
pub(crate) struct Checker;

/// Lets the subject judge all nodes and disks. `stepped` is the node of the current step, which is not among the
/// cluster's subjects meanwhile.
#[inline]
fn judge<S: Subject>(cluster: &Cluster<S>, stepped: Option<(NodeId, &S)>) -> Verdict {
    if !S::HAS_INVARIANT {
        return Ok(());
    }
    let mut nodes = [None; MAX_NODES];
    for (node, subject) in nodes.iter_mut().zip(cluster.subjects.first(cluster.plan.nodes)) {
        *node = subject.as_deref();
    }
    if let Some((node, subject)) = stepped {
        nodes[node.index()] = Some(subject);
    }
    let nodes = nodes.map(|node| node.filter(|node| node.shows_state()));
    S::invariant(&nodes[..usize::from(cluster.plan.nodes)], cluster.disks())
        .map_err(|detail| Violation::new(NAME, detail))
}

impl<S: Subject> Observer<S> for Checker {
    fn crashed(&mut self, cluster: &Cluster<S>, _: NodeId, _: Option<&S>) -> Verdict {
        judge(cluster, None)
    }

    fn shown_midway(&mut self, cluster: &Cluster<S>, node: NodeId, subject: &S) -> Verdict {
        judge(cluster, Some((node, subject)))
    }

    #[inline]
    fn step_ended(&mut self, cluster: &Cluster<S>, node: NodeId, subject: &S, _: Option<u64>) -> Verdict {
        judge(cluster, Some((node, subject)))
    }
}
