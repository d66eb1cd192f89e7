//! When the next timer of a tokio runtime is due.
//!
//! tokio has no function for this, so a [subscriber](super::watcher) reads it from tokio's events. If these events are
//! compiled out, or may have gone to another subscriber, the node is woken every millisecond instead.

use std::collections::BTreeSet;
use std::future::poll_fn;
use std::io::{self, Write};
use std::sync::LazyLock;
use std::task::Poll;
use std::time::Duration;

use tokio::runtime::Builder;

use super::watcher::Watch;

/// The resolution of tokio's timers.
const MS: u64 = 1_000_000;

/// The failure of a run in which a timer was noticed too late.
pub(super) const MISSED: &str = "a timer of tokio was missed, because it was started under another subscriber of `tracing` \
                                 (`with_subscriber`, `with_default`). Create that subscriber inside the node, or leave it out";

/// The times at which a runtime must run again.
pub(super) struct Timers {
    /// When the runtime was started, in ns on the node's clock.
    began_ns: u64,
    /// In ms since then, when a timer is due. Timers that the program has dropped are among them.
    due_ms: BTreeSet<u64>,
    /// True if there may be timers that are not known.
    is_polling: bool,
    watch: Watch,
}

impl Timers {
    pub(super) fn new(now_ns: u64) -> Self {
        static ARE_DESCRIBED: LazyLock<bool> = LazyLock::new(check_tokio);
        Self { began_ns: now_ns, due_ms: BTreeSet::new(), is_polling: !*ARE_DESCRIBED, watch: Watch::new() }
    }

    /// When the next timer may be due, in ns on the node's clock.
    pub(super) fn next_ns(&self) -> Option<u64> {
        self.due_ms.first().map(|due_ms| self.began_ns.saturating_add(due_ms.saturating_mul(MS)))
    }

    /// Lets `run` run the runtime at `now_ns`, and notes the timers that are started.
    pub(super) fn watch(&mut self, now_ns: u64, run: impl FnOnce()) {
        let now_ms = (now_ns - self.began_ns) / MS;
        while self.due_ms.first().is_some_and(|due_ms| *due_ms <= now_ms) {
            self.due_ms.pop_first();
        }
        let seen = self.watch.during(run);
        for after_ms in &seen.timers_ms {
            self.due_ms.insert(now_ms.saturating_add(*after_ms));
        }
        self.is_polling |= seen.is_incomplete;
        if self.is_polling {
            self.due_ms.insert(now_ms + 1);
        }
    }

    /// Lets `end` drop the runtime.
    pub(super) fn watch_end(self, end: impl FnOnce()) {
        self.watch.during(end);
    }
}

/// Returns whether tokio describes its timers, and warns if it does not.
fn check_tokio() -> bool {
    let runtime =
        Builder::new_current_thread().enable_time().start_paused(true).build().expect("a runtime without I/O");
    let seen = Watch::unheard().during(|| {
        runtime.block_on(async {
            let mut interval = tokio::time::interval(Duration::from_millis(3));
            interval.tick().await;
            let mut sleep = Box::pin(tokio::time::sleep(Duration::from_millis(5)));
            poll_fn(|context| {
                let _ = (interval.poll_tick(context), sleep.as_mut().poll(context));
                Poll::Ready(())
            })
            .await;
            sleep.as_mut().reset(tokio::time::Instant::now() + Duration::from_millis(7));
        });
    });
    let are_described = seen.timers_ms.ends_with(&[3, 5, 7]);
    if !are_described {
        // Unlike `eprintln`, this is shown for a test that passes.
        let _ = writeln!(
            io::stderr(),
            "Warning: tokio does not report its timers, so each node is woken every millisecond. Runs are slower, and\n\
             differ from those of other builds. The usual cause is a feature `max_level_*` or `release_max_level_*` of\n\
             the crate `tracing`: `cargo tree -e features -i tracing` shows who sets it."
        );
    }
    are_described
}
