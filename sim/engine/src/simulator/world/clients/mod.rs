//! Clients and operators: their requests, and the responses.

pub(crate) mod client;
pub(crate) mod lull;
pub(crate) mod operations;
pub(crate) mod requests;
pub(crate) mod responses;
mod workload;
