//! Plans as values of property tests: how they shrink, and what a failing case leaves behind.

mod saved;
mod shrinking;
