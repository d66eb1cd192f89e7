//! Takes the place of `frozen.rs` where runs are not hermetic.

pub(super) fn set(_: bool) {}
