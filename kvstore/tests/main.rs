//! The tests that start no server, in one executable. The others are in `processes/`.

#[cfg(feature = "server")]
mod codecs;
#[cfg(feature = "server")]
mod compatibility;
mod stored;
