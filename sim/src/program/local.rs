//! Values that all tasks of a node share.

/// A shared value that only one thread uses, as all tasks of a node do.
#[cfg(not(feature = "tokio"))]
pub(super) type Local<T> = std::rc::Rc<T>;

#[cfg(feature = "tokio")]
pub(super) use sendable::Local;

#[cfg(feature = "tokio")]
mod sendable {
    use std::ops::Deref;
    use std::rc::Rc;

    use fragile::Fragile;

    /// A shared value that only one thread uses, as all tasks of a node do.
    ///
    /// It is `Send` and `Sync`, so that `tokio::spawn` accepts a future that holds it. Using or dropping it on another thread
    /// panics. The check costs plain programs a fifth of their time, so without the feature `tokio` this is an `Rc`.
    #[derive(Debug)]
    pub(in crate::program) struct Local<T>(Fragile<Rc<T>>);

    impl<T> Local<T> {
        pub(in crate::program) fn new(value: T) -> Self {
            Self(Fragile::new(Rc::new(value)))
        }
    }

    impl<T> From<Rc<T>> for Local<T> {
        fn from(shared: Rc<T>) -> Self {
            Self(Fragile::new(shared))
        }
    }

    impl<T> Deref for Local<T> {
        type Target = T;

        #[inline]
        fn deref(&self) -> &T {
            self.0.get()
        }
    }

    impl<T> Clone for Local<T> {
        fn clone(&self) -> Self {
            Self(Fragile::new(Rc::clone(self.0.get())))
        }
    }
}
