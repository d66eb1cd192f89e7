//! Signals for [programs](crate::Program), with the functions of `tokio::signal`. This needs the features `io` and `tokio`.
//!
//! ```
//! use sim::signal::{self, unix::SignalKind}; // In production: `tokio::signal`.
//!
//! async fn wait_for_shutdown() -> std::io::Result<()> {
//!     let mut terminate = signal::unix::signal(SignalKind::terminate())?;
//!     terminate.recv().await;
//!     Ok(())
//! }
//! ```
//!
//! If a scenario has crashes, servers [get SIGTERM](sim_engine::faults::Effect::Terminate) in half of its runs. A
//! process that does not handle the signal is killed. A process that handles it must exit, or `liveness` fails. In both
//! cases, the server restarts. To opt out, pass `shutdowns` to `without`. For SIGTERM without crashes, use
//! [`with_shutdowns`](sim_engine::Options::with_shutdowns).
//!
//! A server that waits only for `ctrl_c` gets SIGINT instead. To exit, the server's main function must return. If it
//! returns an error, the run fails. The simulator never kills a server that is slow to shut down. So if your server
//! waits for its connections to close, give that wait a timeout.
//!
//! # Panics
//!
//! The functions panic outside the tasks of a node.

use std::io;

/// Waits for SIGINT. The signal is handled from the first poll on.
///
/// # Errors
/// It never returns one. The `Result` only matches tokio's signature.
pub async fn ctrl_c() -> io::Result<()> {
    unix::signal(unix::SignalKind::interrupt())?.recv().await;
    Ok(())
}

/// The items of `tokio::signal::unix`.
pub mod unix {
    use std::future::poll_fn;
    use std::io;
    use std::task::{Context, Poll};

    use crate::program::Executor;
    use crate::program::exit::{SIGINT, SIGTERM};
    use crate::program::local::Local;
    use crate::program::promise::Promise;

    /// A kind of signal. The simulator sends only [`terminate`](Self::terminate) and [`interrupt`](Self::interrupt).
    #[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
    pub struct SignalKind(i32);

    macro_rules! kinds {
        ($($name:ident $doc:literal $number:expr,)*) => {$(
            #[doc = $doc]
            #[must_use]
            pub const fn $name() -> Self {
                Self($number)
            }
        )*};
    }

    impl SignalKind {
        kinds! {
            hangup "SIGHUP." 1,
            interrupt "SIGINT." SIGINT,
            quit "SIGQUIT." 3,
            user_defined1 "SIGUSR1." 10,
            user_defined2 "SIGUSR2." 12,
            pipe "SIGPIPE." 13,
            alarm "SIGALRM." 14,
            terminate "SIGTERM." SIGTERM,
            child "SIGCHLD." 17,
            window_change "SIGWINCH." 28,
        }

        /// The signal that has this number on Linux.
        #[must_use]
        pub const fn from_raw(signum: i32) -> Self {
            Self(signum)
        }

        /// Its number on Linux.
        #[must_use]
        pub const fn as_raw_value(&self) -> i32 {
            self.0
        }
    }

    /// Receives one kind of signal.
    #[derive(Debug)]
    pub struct Signal(Local<Promise<()>>);

    /// Handles `kind` from now on, so that it no longer ends the process.
    ///
    /// # Errors
    /// It never returns one. The `Result` only matches tokio's signature.
    pub fn signal(kind: SignalKind) -> io::Result<Signal> {
        Ok(Signal(Executor::current().exit().listen(kind.0).into()))
    }

    impl Signal {
        /// Waits for the next signal. It never returns `None`, and is cancel safe.
        pub async fn recv(&mut self) -> Option<()> {
            poll_fn(|context| self.poll_recv(context)).await
        }

        /// The same as [`recv`](Self::recv), for a future that is written by hand.
        pub fn poll_recv(&mut self, cx: &mut Context<'_>) -> Poll<Option<()>> {
            self.0.poll_for("a signal", cx).map(Some)
        }
    }
}
