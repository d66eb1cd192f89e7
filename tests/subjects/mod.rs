//! Protocols of other people under the simulator: what the checkers find in them.

mod in_step;
mod kvstore;
mod kvstore_go;
mod kvstore_operators;
mod tikv_raft;
