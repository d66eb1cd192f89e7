//! Decides whether a server has aborted because of a disk error, or only after one. The code that handles such errors
//! seldom runs, so many bugs are there.

use sim::__private::{names_disk_error, names_other_bug};

use super::causes::Runtime;
use super::output::Output;
use crate::kernel::DiskError;

/// The last line of the failure, if a recent disk error has not excused an abort.
pub(super) const NOT_EXCUSED: &str = "\nA disk error came before this abort, but does not seem to be its reason. If the \
    server aborts here on purpose, let it exit with an error instead, or accept this failure with --known.";

/// `output` is that of a process which has aborted shortly after `error`.
pub(super) fn is_excused(error: DiskError, output: &Output) -> bool {
    let cause = output.cause();
    let message = cause.map(|cause| cause.message.clone());
    let reason = output.failed_assertion().or(message).or_else(|| output.last_message()).unwrap_or_default();
    let has_failed =
        error.is_last_of_thread || error.is_last_of_job && cause.is_some_and(|cause| cause.runtime == Runtime::Go);
    // Runtimes such as Node and tokio make file calls on other threads, and pass their errors on. But any thread may
    // have logged a line, or an exception that it has caught.
    let is_uncaught = cause.is_some_and(|cause| cause.is_fatal || cause.message.starts_with("panic: "));
    if names_disk_error(&reason) { has_failed || is_uncaught } else { has_failed && !names_other_bug(&reason) }
}
