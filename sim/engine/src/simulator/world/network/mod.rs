//! Messages between nodes: how they are sent, delayed, lost and delivered.

pub(crate) mod clogs;
pub(crate) mod connections;
pub(crate) mod holds;
pub(crate) mod leadership;
pub(crate) mod letter;
pub(crate) mod links;
pub(crate) mod messages;
