//! Helpers for a subject that wraps another subject.

use std::marker::PhantomData;

use super::{ChangeOutcome, Disk, ImplicitClaim, Outputs, RequestId, Response, Subject};
use crate::base::NodeId;

/// The outputs of a wrapped subject: every call goes on to `O`, the outputs that the wrapper `S` was given.
pub struct PassedOn<'a, S, O> {
    outputs: &'a mut O,
    subject: PhantomData<S>,
}

impl<'a, S: Subject, O: Outputs<S>> PassedOn<'a, S, O> {
    /// The outputs for one step of the wrapped subject.
    #[must_use]
    pub fn new(outputs: &'a mut O) -> Self {
        Self { outputs, subject: PhantomData }
    }
}

impl<S, T, O> Outputs<T> for PassedOn<'_, S, O>
where
    S: Subject,
    T: Subject<Message = S::Message, Answer = S::Answer>,
    T::Disk: Disk<Write = <S::Disk as Disk>::Write>,
    O: Outputs<S>,
{
    fn send(&mut self, to: NodeId, message: T::Message) {
        self.outputs.send(to, message);
    }

    fn write(&mut self, write: <T::Disk as Disk>::Write) {
        self.outputs.write(write);
    }

    fn respond(&mut self, id: RequestId, response: Response<T::Answer>) {
        self.outputs.respond(id, response);
    }

    fn give_up(&mut self, id: RequestId) {
        self.outputs.give_up(id);
    }

    fn end_operation(&mut self) {
        self.outputs.end_operation();
    }

    fn give_up_operation(&mut self) {
        self.outputs.give_up_operation();
    }

    fn end_change(&mut self, outcome: ChangeOutcome) {
        self.outputs.end_change(outcome);
    }

    fn hears_term(&mut self, term: u64) {
        self.outputs.hears_term(term);
    }

    fn tick(&mut self) {
        self.outputs.tick();
    }

    fn imply(&mut self, claim: ImplicitClaim) {
        self.outputs.imply(claim);
    }

    fn exercised(&mut self, feature: u8) {
        self.outputs.exercised(feature);
    }

    fn refuse(&mut self, reason: String) {
        self.outputs.refuse(reason);
    }

    fn stop(&mut self, reason: String) {
        self.outputs.stop(reason);
    }

    fn violate(&mut self, checker: &'static str, detail: String) {
        self.outputs.violate(checker, detail);
    }

    fn is_checked(&self, checker: &str) -> bool {
        self.outputs.is_checked(checker)
    }
}

/// Expands to the part of `impl Subject` that a wrapper takes over from the wrapped subject `$S`: everything about
/// messages, commands and answers, and everything that the checkers see. The wrapper must have functions `inner` and
/// `inner_mut` that borrow the wrapped subject.
///
/// It leaves out `state_digest`, `name_in_hints`, and the functions that depend on when a message is handled, such as
/// [`silence`](crate::Subject::silence).
///
/// The invariant does not see a node whose function `$is_hidden` returns true.
macro_rules! delegate_to_inner {
    ($S:ident $(, $is_hidden:ident)?) => {
        type Settings = $S::Settings;
        type Message = $S::Message;
        type Command = $S::Command;
        type Answer = $S::Answer;
        type Disk = $S::Disk;

        const NAME: &'static str = $S::NAME;
        const MESSAGE_KINDS: &'static [&'static str] = $S::MESSAGE_KINDS;
        const FEATURES: &'static [&'static str] = $S::FEATURES;
        const MARKS: &'static [&'static str] = $S::MARKS;
        $crate::conditions_of!($S, Self::inner);
        const CHECKERS: &'static [$crate::base::About] = $S::CHECKERS;
        const OPTIONS: $crate::subject::Options = $S::OPTIONS;
        const WORKLOAD: Option<$crate::workload::Workload<$S::Command, $S::Answer>> = $S::WORKLOAD;
        const USES_TCP: bool = $S::USES_TCP;
        const CLIENT_HOSTS: u8 = $S::CLIENT_HOSTS;

        fn simpler_settings(settings: &$S::Settings) -> Vec<$S::Settings> {
            $S::simpler_settings(settings)
        }

        fn upgraded(
            settings: &$S::Settings,
            node: $crate::subject::NodeId,
            choice: &mut $crate::base::choices::Choice,
        ) -> Option<$S::Settings> {
            $S::upgraded(settings, node, choice)
        }

        fn trusts_clocks(settings: &$S::Settings) -> bool {
            $S::trusts_clocks(settings)
        }

        fn is_bounded(settings: &$S::Settings) -> bool {
            $S::is_bounded(settings)
        }

        fn sizes(&self) -> Vec<(&'static str, u64)> {
            self.inner().sizes()
        }

        fn names_sizes(&self) -> bool {
            self.inner().names_sizes()
        }

        fn asks_first(settings: &$S::Settings, node: $crate::subject::NodeId) -> bool {
            $S::asks_first(settings, node)
        }

        fn message_kind(message: &$S::Message) -> u8 {
            $S::message_kind(message)
        }

        fn draw_command(
            settings: &$S::Settings,
            client: u16,
            number: u32,
            choice: &mut $crate::base::choices::Choice,
        ) -> $S::Command {
            $S::draw_command(settings, client, number, choice)
        }

        fn command_digest(command: &$S::Command) -> u64 {
            $S::command_digest(command)
        }

        fn access(command: &$S::Command) -> Option<$crate::linearizability::Access> {
            $S::access(command)
        }

        fn outcome(answer: &$S::Answer) -> Option<$crate::linearizability::Outcome> {
            $S::outcome(answer)
        }

        fn model_input(command: &$S::Command) -> Option<String> {
            $S::model_input(command)
        }

        fn model_output(answer: &$S::Answer) -> Option<String> {
            $S::model_output(answer)
        }

        fn check_model(history: &[$crate::linearizability::Op<String, String>]) -> $crate::linearizability::Verdict {
            $S::check_model(history)
        }

        fn command_kind(command: &$S::Command) -> Option<&'static str> {
            $S::command_kind(command)
        }

        fn takes_effect_once(command: &$S::Command) -> bool {
            $S::takes_effect_once(command)
        }

        fn describe(message: &$S::Message) -> String {
            $S::describe(message)
        }

        fn meaning_in_words(message: &$S::Message) -> Option<String> {
            $S::meaning_in_words(message)
        }

        fn message_bytes(message: &$S::Message) -> u64 {
            $S::message_bytes(message)
        }

        fn over_limit(settings: &$S::Settings, message: &$S::Message) -> Option<String> {
            $S::over_limit(settings, message)
        }

        fn claim(
            from: $crate::subject::NodeId,
            to: $crate::subject::NodeId,
            message: &$S::Message,
        ) -> Option<$crate::subject::Claim> {
            $S::claim(from, to, message)
        }

        fn invariant(nodes: &[Option<&Self>], disks: &[$S::Disk]) -> Result<(), String> {
            let nodes: Vec<Option<&$S>> =
                nodes.iter().map(|node| node$(.filter(|node| !node.$is_hidden()))?.map(Self::inner)).collect();
            $S::invariant(&nodes, disks)
        }

        fn decided(&self, from: u64) -> impl Iterator<Item = u64> {
            self.inner().decided(from)
        }

        fn log_entry(&self, index: u64) -> Option<$crate::subject::LogEntry> {
            self.inner().log_entry(index)
        }

        fn log_membership(&self, index: u64) -> Option<$crate::subject::Membership> {
            self.inner().log_membership(index)
        }

        fn coming_memberships(&self) -> impl Iterator<Item = $crate::subject::Membership> {
            self.inner().coming_memberships()
        }

        fn status(&self) -> Option<String> {
            self.inner().status()
        }

        fn waiting_tasks(&self) -> Vec<String> {
            self.inner().waiting_tasks()
        }

        fn busy_tasks(&self, now_ns: u64) -> Option<(u64, u32, Vec<String>)> {
            self.inner().busy_tasks(now_ns)
        }

        fn snapshot_term(&self) -> Option<u64> {
            self.inner().snapshot_term()
        }

        fn lease_vouchers(&self, now_ns: u64) -> $crate::subject::NodeSet {
            self.inner().lease_vouchers(now_ns)
        }

        fn observe_progress(&self) -> impl Iterator<Item = ($crate::subject::NodeId, u64, u64)> {
            self.inner().observe_progress()
        }
    };
}

pub(crate) use delegate_to_inner;
