//! All that differs between production and simulation.

#[cfg(feature = "sim")]
pub use sim::{fs, net};
#[cfg(not(feature = "sim"))]
pub use {
    rand::random_range,
    tokio::{fs, net},
};

/// A number that the seed decides, so that a run can be replayed.
#[cfg(feature = "sim")]
pub fn random_range(range: std::ops::Range<u64>) -> u64 {
    sim::program::Executor::current().random(range)
}
