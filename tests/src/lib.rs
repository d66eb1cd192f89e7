//! Subjects that wrap another subject.

/// For the `impl Subject` of a subject that wraps the one in its field `$inner`, of type `$Inner`: forwards everything
/// that is said of commands, answers and promises, and everything that the checkers see.
#[macro_export]
macro_rules! seen_as_within {
    ($inner:ident: $Inner:ty) => {
        fn command_digest(command: &Self::Command) -> u64 {
            <$Inner>::command_digest(command)
        }

        fn access(command: &Self::Command) -> Option<sim::linearizability::Access> {
            <$Inner>::access(command)
        }

        fn outcome(answer: &Self::Answer) -> Option<sim::linearizability::Outcome> {
            <$Inner>::outcome(answer)
        }

        fn claim(from: sim::NodeId, to: sim::NodeId, message: &Self::Message) -> Option<sim::subject::Claim> {
            <$Inner>::claim(from, to, message)
        }

        fn observe(&mut self) -> Option<sim::subject::Observation> {
            self.$inner.observe()
        }

        fn log_entry(&self, index: u64) -> Option<sim::LogEntry> {
            self.$inner.log_entry(index)
        }

        fn log_membership(&self, index: u64) -> Option<sim::subject::Membership> {
            self.$inner.log_membership(index)
        }

        fn snapshot_term(&self) -> Option<u64> {
            self.$inner.snapshot_term()
        }

        fn observe_progress(&self) -> impl Iterator<Item = (sim::NodeId, u64, u64)> {
            self.$inner.observe_progress()
        }
    };
}
