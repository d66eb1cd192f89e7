//! Lets the standard library and other crates see the current [`Machine`](crate::Machine).

mod epoll;
mod files;
#[cfg(all(feature = "tokio", tokio_unstable))]
mod freeze;
mod futex;
mod hash_keys;
mod symbols;

#[cfg(all(feature = "tokio", tokio_unstable))]
pub use freeze::freeze_tokio;
pub(crate) use hash_keys::replace_hash_keys;

pub(crate) const IS_ON: bool = true;
