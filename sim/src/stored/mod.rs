//! Files that users store: tapes, and what earlier releases have written, with its conversion to today's types. No
//! other part of the simulator has a branch for a version.

pub mod tape;
#[cfg(test)]
mod tests;
