//! Tests of the engines that need a Raft. Those that need none are in `sim/tests/engines`.

mod explore;
mod priorities;
