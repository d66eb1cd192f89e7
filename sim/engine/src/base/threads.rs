//! Starts threads without generic code.

/// The standard library compiles the start of a thread again for each type of `work`. This gives all the same type.
pub fn boxed<'a>(work: impl FnOnce() + Send + 'a) -> Box<dyn FnOnce() + Send + 'a> {
    Box::new(work)
}
