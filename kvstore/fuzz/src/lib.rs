//! The bodies of the fuzz targets. They are among kvstore's tests, so that `cargo test` runs them too.

#[path = "../../tests/codecs/any_bytes.rs"]
mod any_bytes;

pub use any_bytes::*;
