//! Shrinks a value by trying simpler versions of it in a fixed order, instead of shrinking the numbers it is made from.

use std::cell::Cell;
use std::fmt::{self, Debug};
use std::sync::Arc;

use proptest::prelude::any;
use proptest::strategy::{NewTree, Strategy, ValueTree};
use proptest::test_runner::TestRunner;

use sim_engine::base::{Choice, Choices};

thread_local! {
    /// True if the current case has passed, and only carries the failure of a remembered tape. It needs no shrinking.
    pub(super) static HAS_PASSED: Cell<bool> = const { Cell::new(false) };
}

/// Makes a value simpler in one respect. It may leave the value as it is. It must never undo what another one does, or
/// shrinking would not end.
pub(super) type Simplification<T> = Box<dyn Fn(&mut T)>;

/// The simplifications of one value, in the order in which they are tried. Those in one group belong together, like the
/// removals of each element of a list. After a success, the search goes on at the same place of the same group.
pub(super) type Groups<T> = Vec<Vec<Simplification<T>>>;

/// Draws a value, or says why there is none.
type Draw<T> = Arc<dyn Fn(&mut Choice) -> Result<T, String> + Send + Sync>;
type Simplify<T> = Arc<dyn Fn(&T) -> Groups<T> + Send + Sync>;

/// Draws values with a [`Choice`], as scenarios do, and shrinks them by `simplify`.
pub(super) struct Drawn<T> {
    draw: Draw<T>,
    simplify: Simplify<T>,
}

impl<T> Drawn<T> {
    pub(super) fn new(
        draw: impl Fn(&mut Choice) -> T + Send + Sync + 'static,
        simplify: impl Fn(&T) -> Groups<T> + Send + Sync + 'static,
    ) -> Self {
        Self::fallible(move |choice| Ok(draw(choice)), simplify)
    }

    pub(super) fn fallible(
        draw: impl Fn(&mut Choice) -> Result<T, String> + Send + Sync + 'static,
        simplify: impl Fn(&T) -> Groups<T> + Send + Sync + 'static,
    ) -> Self {
        Self { draw: Arc::new(draw), simplify: Arc::new(simplify) }
    }
}

impl<T> Clone for Drawn<T> {
    fn clone(&self) -> Self {
        Self { draw: Arc::clone(&self.draw), simplify: Arc::clone(&self.simplify) }
    }
}

impl<T> Debug for Drawn<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Drawn").finish_non_exhaustive()
    }
}

impl<T: Clone + PartialEq + Debug> Strategy for Drawn<T> {
    type Tree = Shrinking<T>;
    type Value = T;

    fn new_tree(&self, runner: &mut TestRunner) -> NewTree<Self> {
        HAS_PASSED.set(false);
        let seed = any::<u64>().new_tree(runner)?.current();
        let value = (self.draw)(&mut Choices::new(seed).plan())?;
        Ok(Shrinking {
            current: value.clone(),
            failing: value,
            simplify: Arc::clone(&self.simplify),
            place: (0, 0),
            has_progress: false,
            is_over: false,
        })
    }
}

/// A value, and how far shrinking it has come.
pub(super) struct Shrinking<T> {
    /// The value that the property is tested with next.
    current: T,
    /// The simplest value so far with which the property failed.
    failing: T,
    simplify: Simplify<T>,
    /// The group of the simplification that is tried, and its place there.
    place: (usize, usize),
    /// True if something could be simplified since the search was last at the first group.
    has_progress: bool,
    /// True if no simplification is left. `current` is then the same as `failing`.
    is_over: bool,
}

impl<T: Clone + PartialEq> Shrinking<T> {
    /// Sets `current` to the next simpler version of `failing`. Returns false if there is none.
    fn advance(&mut self) -> bool {
        loop {
            let groups = if HAS_PASSED.get() { Vec::new() } else { (self.simplify)(&self.failing) };
            while let Some(group) = groups.get(self.place.0) {
                for simplify in &group[self.place.1.min(group.len())..] {
                    let mut simpler = self.failing.clone();
                    simplify(&mut simpler);
                    if simpler != self.failing {
                        self.current = simpler;
                        return true;
                    }
                    self.place.1 += 1;
                }
                self.place = (self.place.0 + 1, 0);
            }
            self.place = (0, 0);
            if !std::mem::take(&mut self.has_progress) {
                self.is_over = true;
                self.current = self.failing.clone();
                return false;
            }
        }
    }
}

impl<T: Clone + PartialEq + Debug> ValueTree for Shrinking<T> {
    type Value = T;

    fn current(&self) -> T {
        self.current.clone()
    }

    /// Called after the property failed with `current`.
    fn simplify(&mut self) -> bool {
        if self.current != self.failing {
            self.failing = self.current.clone();
            self.has_progress = true;
        }
        !self.is_over && self.advance()
    }

    /// Called after the property held with `current`.
    fn complicate(&mut self) -> bool {
        if self.is_over || self.current == self.failing {
            return false;
        }
        self.place.1 += 1;
        // At the end the runner gets the simplest failing value once more. With `false`, it would not go on to shrink the
        // values of the other strategies.
        self.advance();
        true
    }
}

impl<T: Clone> Clone for Shrinking<T> {
    fn clone(&self) -> Self {
        Self {
            current: self.current.clone(),
            failing: self.failing.clone(),
            simplify: Arc::clone(&self.simplify),
            ..*self
        }
    }
}

impl<T: Debug> Debug for Shrinking<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Shrinking")
            .field("current", &self.current)
            .field("failing", &self.failing)
            .finish_non_exhaustive()
    }
}
