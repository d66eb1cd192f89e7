//! The two directions of a connection as separate values. Each dereferences to the stream, and so has its methods.

use std::fmt;
use std::ops::Deref;
use std::sync::Arc;

use super::stream::TcpStream;

/// The reading half from [`TcpStream::split`].
#[derive(Debug)]
pub struct ReadHalf<'a>(pub(super) &'a TcpStream);

/// The writing half from [`TcpStream::split`].
#[derive(Debug)]
pub struct WriteHalf<'a>(pub(super) &'a TcpStream);

/// The reading half from [`TcpStream::into_split`].
#[derive(Debug)]
pub struct OwnedReadHalf(Arc<TcpStream>);

/// The writing half from [`TcpStream::into_split`]. Dropping it shuts down writing, so the peer reads EOF.
#[derive(Debug)]
pub struct OwnedWriteHalf {
    stream: Arc<TcpStream>,
    shuts_down: bool,
}

/// The error of [`OwnedReadHalf::reunite`]: the halves are from different streams.
#[derive(Debug)]
#[non_exhaustive]
pub struct ReuniteError(pub OwnedReadHalf, pub OwnedWriteHalf);

pub(super) fn split(stream: TcpStream) -> (OwnedReadHalf, OwnedWriteHalf) {
    let stream = Arc::new(stream);
    (OwnedReadHalf(Arc::clone(&stream)), OwnedWriteHalf { stream, shuts_down: true })
}

impl OwnedReadHalf {
    /// Makes one stream of the halves again.
    ///
    /// # Errors
    /// If they are from different streams.
    pub fn reunite(self, other: OwnedWriteHalf) -> Result<TcpStream, ReuniteError> {
        if !Arc::ptr_eq(&self.0, &other.stream) {
            return Err(ReuniteError(self, other));
        }
        other.forget();
        Ok(Arc::into_inner(self.0).expect("a stream has only two halves"))
    }
}

impl OwnedWriteHalf {
    /// The same as [`OwnedReadHalf::reunite`].
    ///
    /// # Errors
    /// If the halves are from different streams.
    pub fn reunite(self, other: OwnedReadHalf) -> Result<TcpStream, ReuniteError> {
        other.reunite(self)
    }

    /// Drops this half without shutting down writing. The connection closes when the reading half is dropped.
    pub fn forget(mut self) {
        self.shuts_down = false;
    }
}

impl Drop for OwnedWriteHalf {
    fn drop(&mut self) {
        if self.shuts_down {
            self.stream.shut_down_if_open();
        }
    }
}

macro_rules! is_part_of_stream {
    ($($Half:ty: $field:tt),*) => {$(
        impl Deref for $Half {
            type Target = TcpStream;

            fn deref(&self) -> &TcpStream {
                &self.$field
            }
        }

        impl AsRef<TcpStream> for $Half {
            fn as_ref(&self) -> &TcpStream {
                self
            }
        }
    )*};
}

is_part_of_stream!(ReadHalf<'_>: 0, WriteHalf<'_>: 0, OwnedReadHalf: 0, OwnedWriteHalf: stream);

impl fmt::Display for ReuniteError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the halves are from different streams")
    }
}

impl std::error::Error for ReuniteError {}
