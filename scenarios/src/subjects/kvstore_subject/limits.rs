//! Connects the limits of `kvstore` to [`sim::knob`].

/// Their names. Each is a mark, so a long campaign fails unless it reaches all of them.
pub(super) const NAMES: &[&str] = &[
    "limit_of_answer_bytes",
    "limit_of_batch_bytes",
    "limit_of_catch_up_bytes",
    "limit_of_claim_time",
    "limit_of_claim_waits",
    "limit_of_copied_bytes",
    "limit_of_forwarded_bytes",
    "limit_of_freed_bytes",
    "limit_of_held_bytes",
    "limit_of_log_bytes",
    "limit_of_padded_bytes",
    "limit_of_reply_bytes",
    "limit_of_result_bytes",
    "limit_of_runs",
    "limit_of_script_bytes",
    "limit_of_script_data",
    "limit_of_script_words",
    "limit_of_sessions",
    "limit_of_setback_time",
    "limit_of_swept_keys",
];

pub(super) fn install() {
    kvstore::limits::install(sim::knob, |name| sim::sometimes(true, name));
}

pub(super) fn is_small(name: &'static str) -> bool {
    sim::knob(name, false, true)
}
