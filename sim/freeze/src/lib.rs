//! Makes all futures of tokio on this thread return `Pending` before they do anything. Only the crate `sim` uses this,
//! and its interface may change with each release.
#![forbid(unsafe_code)]

#[cfg_attr(
    not(all(
        feature = "hermetic",
        tokio_unstable,
        target_os = "linux",
        target_env = "gnu",
        target_pointer_width = "64",
        any(target_arch = "x86_64", target_arch = "aarch64"),
        not(target_feature = "crt-static")
    )),
    path = "never_frozen.rs"
)]
mod frozen;

/// Freezes or thaws the futures of tokio. A frozen future wakes its task again. This does nothing where the feature
/// `hermetic` of `sim` is off, or has no effect.
#[inline]
pub fn freeze_tokio(is_frozen: bool) {
    frozen::set(is_frozen);
}
