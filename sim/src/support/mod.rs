//! Files and threads, for the layers above runs.

mod json_path;
pub(crate) mod outputs;
mod parallel;
#[cfg(any(test, feature = "proptest"))]
pub(crate) mod property;
pub mod text_file;

#[cfg(any(test, feature = "proptest"))]
use sim_engine::base::Environment;

pub(crate) use self::json_path::path_of;
pub(crate) use self::parallel::Threads;
pub(crate) use self::text_file::without_mark;
