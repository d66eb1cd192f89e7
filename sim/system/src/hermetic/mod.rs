//! Lets the standard library and other crates see the current [`Machine`](crate::Machine).

mod epoll;
mod files;
mod futex;
mod hash_keys;
mod symbols;

pub(crate) use hash_keys::replace_hash_keys;

pub(crate) const IS_ON: bool = true;
