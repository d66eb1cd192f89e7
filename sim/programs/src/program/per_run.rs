//! Values that a `Test` makes anew for each run.

use std::fmt;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;

use super::Executor;
use sim_engine::simulator::context::RunContext;

/// A value that all hosts and clients of a `Test` share, and that is new in each run. It outlasts their
/// crashes, and `Test::after` can check it. The handle is `Copy`, so any closure can capture it.
///
/// ```
/// use sim::script::PerRun;
/// use std::sync::Mutex;
///
/// let log = PerRun::new(|| Mutex::new(Vec::new()));
/// sim::Test::new()
///     .client("app", async move |_| Ok(log.get().lock()?.push("done")))
///     .after(move || Ok(assert_eq!(*log.get().lock()?, ["done"])))
///     .check(20);
/// ```
///
/// It may contain channels and locks. Sockets, files and timers belong to one host, and cannot be shared.
pub struct PerRun<T: 'static>(&'static Maker<T>);

/// Its address identifies the value in a run.
struct Maker<T>(Box<dyn Fn() -> T + Send + Sync>);

impl<T: Send + Sync> PerRun<T> {
    /// Each run calls `make` when it first needs the value. The closure is never freed.
    pub fn new(make: impl Fn() -> T + Send + Sync + 'static) -> Self {
        Self(Box::leak(Box::new(Maker(Box::new(make)))))
    }

    /// The value of the current run.
    ///
    /// # Panics
    /// Outside the closures of a running test.
    #[must_use]
    #[track_caller]
    pub fn get(self) -> Arc<T> {
        let (address, is_in_run) = (std::ptr::from_ref(self.0).addr(), RunContext::is_lent());
        // Destructors of tasks also run when their run is over. They get a value that nobody else sees.
        assert!(
            is_in_run || Executor::try_current().is_some(),
            "a `PerRun` has a value only in a run: use it in the closure of a host, of a client or of `Test::after`"
        );
        let find = |context: &mut RunContext| {
            let (_, value) = context.values.iter().find(|(known, _)| *known == address)?;
            value.0.downcast_ref::<Arc<T>>().cloned()
        };
        RunContext::with(find).unwrap_or_else(|| {
            let value = Arc::new(self.0.0());
            if is_in_run {
                let kept = Arc::new(AssertUnwindSafe(Box::new(Arc::clone(&value)) as _));
                RunContext::with(|context| context.values.push((address, kept)));
            }
            value
        })
    }
}

impl<T> Clone for PerRun<T> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<T> Copy for PerRun<T> {}

impl<T> fmt::Debug for PerRun<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PerRun").finish_non_exhaustive()
    }
}
