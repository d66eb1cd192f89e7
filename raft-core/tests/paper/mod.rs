//! What the Raft paper claims in §5.1 to §5.4.2 (Ongaro and Ousterhout, "In Search of an Understandable Consensus
//! Algorithm", extended version): one fact a test.

mod commit;
mod durability;
mod elections;
mod figures;
mod flow;
mod orphaned_proposals;
mod proposals;
mod refusals;
mod replication;
mod terms;
mod timing;
mod votes;
