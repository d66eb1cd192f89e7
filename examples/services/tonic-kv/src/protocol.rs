//! The messages, and the code that `build.rs` generates.

include!(concat!(env!("OUT_DIR"), "/kv.Kv.rs"));

#[derive(Clone, PartialEq, prost::Message)]
pub struct Key {
    #[prost(uint64, tag = "1")]
    pub key: u64,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct Append {
    #[prost(uint64, tag = "1")]
    pub key: u64,
    #[prost(string, tag = "2")]
    pub text: String,
    /// The same in all attempts of one request.
    #[prost(fixed64, tag = "3")]
    pub id: u64,
}

/// The whole value of a key. Values only grow, so the longer of two is the newer one.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Record {
    #[prost(uint64, tag = "1")]
    pub key: u64,
    #[prost(string, tag = "2")]
    pub value: String,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct Done {}
