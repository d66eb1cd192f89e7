//! How a file is opened.

use std::io::{self, ErrorKind};
use std::panic::Location;
use std::path::Path;

use super::{File, blocking, operate};
use crate::program::io::Place;

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Flags {
    pub(super) read: bool,
    write: bool,
    pub(super) append: bool,
    pub(super) truncate: bool,
    pub(super) create: bool,
    pub(super) create_new: bool,
}

impl Flags {
    pub(super) fn writes(self) -> bool {
        self.write || self.append
    }

    /// Refuses what the standard library refuses.
    pub(super) fn validate(self) -> Result<(), ErrorKind> {
        let is_valid = match self.writes() {
            true => !(self.append && self.truncate) || self.create_new,
            false => self.read && !(self.truncate || self.create || self.create_new),
        };
        if is_valid { Ok(()) } else { Err(ErrorKind::InvalidInput) }
    }
}

/// A simulated `tokio::fs::OpenOptions`.
#[derive(Clone, Debug, Default)]
pub struct OpenOptions(Flags);

/// A simulated `std::fs::OpenOptions`.
#[derive(Clone, Debug, Default)]
pub struct BlockingOpenOptions(Flags);

impl OpenOptions {
    /// Like [`open`](Self::open). The future does not borrow the options.
    #[track_caller]
    pub(super) fn open_once<P: AsRef<Path>>(&self, path: P) -> impl Future<Output = io::Result<File>> + use<P> {
        open(path, self.0, Location::caller())
    }

    /// Opens a file with these options.
    ///
    /// # Errors
    /// Those of the standard library on Linux.
    #[track_caller]
    pub fn open(&self, path: impl AsRef<Path>) -> impl Future<Output = io::Result<File>> {
        open(path, self.0, Location::caller())
    }
}

async fn open(path: impl AsRef<Path>, flags: Flags, place: Place) -> io::Result<File> {
    let path = path.as_ref().to_owned();
    operate(move || blocking::File::open_with(&path, flags, place)).await.map(File::from_std)
}

impl BlockingOpenOptions {
    /// Opens a file with these options.
    ///
    /// # Errors
    /// Those of the standard library on Linux.
    #[track_caller]
    pub fn open(&self, path: impl AsRef<Path>) -> io::Result<blocking::File> {
        blocking::File::open_with(path.as_ref(), self.0, Location::caller())
    }
}

macro_rules! has_flags {
    ($Options:ty) => {
        has_flags! {
            $Options,
            read: "Allows reads.",
            write: "Allows writes.",
            append: "Allows writes, which all go to the end of the file.",
            truncate: "Empties the file.",
            create: "Creates the file if it does not exist.",
            create_new: "Creates the file, and fails if it exists."
        }
    };
    ($Options:ty, $($flag:ident: $doc:literal),*) => {
        impl $Options {
            /// Options that are all off.
            #[must_use]
            pub fn new() -> Self {
                Self::default()
            }

            /// Sets the permissions of a new file. They have no effect.
            pub fn mode(&mut self, _mode: u32) -> &mut Self {
                self
            }

            $(
                #[doc = $doc]
                pub fn $flag(&mut self, $flag: bool) -> &mut Self {
                    self.0.$flag = $flag;
                    self
                }
            )*
        }
    };
}

has_flags!(OpenOptions);
has_flags!(BlockingOpenOptions);
