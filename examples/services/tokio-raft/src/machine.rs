//! All that differs between production and simulation.

#[cfg(feature = "sim")]
pub use sim::{fs, net};
#[cfg(not(feature = "sim"))]
pub use tokio::{fs, net};
