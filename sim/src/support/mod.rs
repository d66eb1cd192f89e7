//! Files and threads, for the layers above runs.

pub(crate) mod checksums;
mod jobs;
mod json_path;
pub(crate) mod outputs;
mod parallel;
#[cfg(any(test, feature = "proptest"))]
pub(crate) mod property;
pub mod seal;
pub mod text_file;
pub(crate) mod whole;

#[cfg(any(test, feature = "proptest"))]
use sim_engine::base::Environment;

pub use self::jobs::possible_jobs;
pub(crate) use self::json_path::{check_depth, path_of};
pub(crate) use self::parallel::Threads;
pub(crate) use self::text_file::without_mark;
