//! What a service does if operations come one after the other.

/// A sequential specification of a service: what each operation does if no other one runs at the same time.
pub trait Model {
    /// What a client asks for.
    type Input;
    /// What the service answers.
    type Output;
    /// What the service remembers for one key.
    type State: Clone + Ord;

    /// The state at the beginning.
    fn initial(&self) -> Self::State;

    /// Applies `input` to `state`, and returns the next state. Returns `None` if the service could not have answered
    /// with `output` in this state. If `output` is `None`, the answer is unknown, so accept any.
    fn step(&self, state: &Self::State, input: &Self::Input, output: Option<&Self::Output>) -> Option<Self::State>;

    /// The key that the operation is about. Operations on different keys must not influence each other.
    fn key(&self, input: &Self::Input) -> u64 {
        let _ = input;
        0
    }

    /// The state that this operation needs and the state that it leaves, if both are known without looking at the
    /// current state. It must agree with [`step`](Self::step). The more operations have a footprint, the faster the
    /// check.
    fn footprint(&self, input: &Self::Input, output: Option<&Self::Output>) -> Option<Footprint<Self::State>> {
        let _ = (input, output);
        None
    }

    /// True if an operation with this answer has certainly changed nothing. This matters only for operations without a
    /// footprint. It shortens the search. If a key still reaches the step limit, it is checked again without such
    /// operations.
    fn changes_nothing(&self, input: &Self::Input, output: &Self::Output) -> bool {
        let _ = (input, output);
        false
    }
}

/// What state an operation needs, and what state it leaves.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Footprint<State> {
    /// The only state in which this operation can have this answer. `None` if any state will do.
    pub needs: Option<State>,
    /// The state after the operation. `None` if it does not change the state.
    pub leaves: Option<State>,
}
