//! Takes the place of the module `io` where the feature `io` is off.

use std::task::{Context, Poll};

use super::IoSetup;
use sim_engine::model::plan::WriteError;

/// No value of this type exists.
#[derive(Clone, Debug)]
pub(super) enum Segment {}

impl Segment {
    pub(super) fn kind(&self) -> u8 {
        match *self {}
    }
}

/// No value of this type exists.
pub(super) enum Io {}

impl Io {
    pub(super) fn new(_: IoSetup<'_>) -> Self {
        panic!("Program::USES_TCP or Program::CLIENT_HOSTS is set: enable the feature `io` of the crate `sim`");
    }

    pub(super) fn receive(&self, _: Segment, _: u64) {
        match *self {}
    }

    pub(super) fn begin_step(&self, _: u64) -> bool {
        match *self {}
    }

    pub(super) fn end_step(&self) {
        match *self {}
    }

    pub(super) fn transmit(&self, _: u64) {
        match *self {}
    }

    pub(super) fn reset_connections(&self, _: sim_engine::base::HostSet) {
        match *self {}
    }

    pub(super) fn close_sockets(&self) {
        match *self {}
    }

    pub(super) fn deadline_ns(&self) -> Option<u64> {
        match *self {}
    }

    pub(super) fn synced(&self, _: usize) -> bool {
        match *self {}
    }

    pub(super) fn syncs_failed(&self, _: WriteError) {
        match *self {}
    }

    pub(super) fn poll_unblocked(&self, _: &Context<'_>) -> Poll<()> {
        match *self {}
    }

    pub(super) fn census(&self) -> super::origin::Census {
        match *self {}
    }

    pub(super) fn is_awaited(&self) -> bool {
        match *self {}
    }
}
