//! Time and memory follow the work. These tests count instructions and bytes; none reads a clock.

mod bursts;
mod memory;
mod time;
