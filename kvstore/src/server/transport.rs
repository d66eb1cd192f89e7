//! The bytes of a server's connections, with or without TLS: accepting, connecting, and the options of sockets.

use std::net::SocketAddr;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;
use std::{fmt, io};

use socket2::{SockRef, TcpKeepalive};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::{TlsAcceptor, TlsConnector, TlsStream};

use super::certificates::Tls;
use super::security::Security;
use crate::tls::{NEEDS_TLS, explain, server_name};

/// The first byte of a TLS handshake. No protocol of a server's ports begins with it.
const TLS_HANDSHAKE: u8 = 0x16;
/// The longest time for the TLS handshake of an accepted connection.
const SLOWEST_HANDSHAKE: Duration = Duration::from_secs(10);
/// The longest time for an outgoing connection, and again for its TLS handshake. TCP's pauses between attempts grow after that.
const SLOWEST_CONNECT: Duration = Duration::from_secs(3);
/// How long a refused connection stays open, so that the other side can read why.
pub(super) const LINGER: Duration = Duration::from_secs(1);
/// How many of TCP's keepalive probes must go unanswered.
const PROBES: u32 = 3;

/// A connection. TLS keeps bytes that the socket does not take at once, so every write must be followed by a flush.
#[derive(Debug)]
pub(super) enum Stream {
    Plain(TcpStream),
    Tls(Box<TlsStream<TcpStream>>),
}

/// An accepted connection that cannot be used.
pub(super) struct Rejected {
    socket: Option<TcpStream>,
    reason: String,
    /// Only one side uses TLS, so no alert of TLS tells the other side why.
    is_mismatch: bool,
}

impl fmt::Display for Rejected {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.reason)
    }
}

impl Rejected {
    fn mismatch(socket: TcpStream, reason: &str) -> Self {
        Self { socket: Some(socket), reason: reason.to_owned(), is_mismatch: true }
    }

    fn too_slow() -> Self {
        Self { socket: None, reason: "the TLS handshake is too slow".to_owned(), is_mismatch: false }
    }

    /// Closes the connection. `encode` puts the reason into the port's own protocol.
    pub(super) async fn close(self, encode: fn(&str) -> Vec<u8>) {
        let Some(socket) = self.socket else { return };
        close_with(socket, &if self.is_mismatch { encode(&self.reason) } else { Vec::new() }).await;
    }
}

/// Sends `last_words`, and closes a connection.
pub(super) async fn close_with(mut stream: impl AsyncRead + AsyncWrite + Unpin, last_words: &[u8]) {
    let closing = async {
        stream.write_all(last_words).await?;
        stream.shutdown().await?;
        // Unread bytes would reset the connection, and the other side would lose the reason.
        while stream.read(&mut [0; 1024]).await? > 0 {}
        io::Result::Ok(())
    };
    // The other side may be gone.
    let _ = timeout(LINGER, closing).await;
}

impl Stream {
    /// Sees by the first byte whether the other side uses TLS, and then makes the handshake.
    pub(super) async fn accept(socket: TcpStream, security: &Security) -> Result<Self, Rejected> {
        // If this fails, the other side has hung up, and the first read says so.
        let _ = socket.set_nodelay(true);
        let needs_tls = security.tls().is_some_and(|tls| !tls.is_optional);
        let mut first = [0];
        let peeked = match needs_tls {
            true => timeout(SLOWEST_HANDSHAKE, socket.peek(&mut first)).await.map_err(|_| Rejected::too_slow())?,
            false => socket.peek(&mut first).await,
        };
        let has_hung_up =
            peeked.map_or_else(|error| error.kind() == io::ErrorKind::ConnectionReset, |count| count == 0);
        // The certificate may have been replaced meanwhile.
        match (first == [TLS_HANDSHAKE], security.tls()) {
            (true, Some(tls)) => Self::accept_tls(socket, &tls).await,
            (true, None) => Err(Rejected::mismatch(socket, "this is TLS, and the server has no --tls-cert-file")),
            // A load balancer that only checks the port hangs up without a byte. That is not worth a warning.
            (false, _) if !needs_tls || has_hung_up => Ok(Self::Plain(socket)),
            (false, _) => Err(Rejected::mismatch(socket, NEEDS_TLS)),
        }
    }

    async fn accept_tls(socket: TcpStream, tls: &Tls) -> Result<Self, Rejected> {
        // On the heap, so that connections without TLS do not pay for its size.
        let handshake = Box::pin(TlsAcceptor::from(tls.accepting.clone()).accept(socket).into_fallible());
        match timeout(SLOWEST_HANDSHAKE, handshake).await.map_err(|_| Rejected::too_slow())? {
            Ok(stream) => Ok(Self::Tls(Box::new(stream.into()))),
            Err((error, socket)) => {
                Err(Rejected { socket: Some(socket), reason: explain(error).to_string(), is_mismatch: false })
            }
        }
    }

    /// Connects to another server at `resolved`, one of the IP addresses of `address`. If TLS is optional and fails, connects
    /// again without it, and also returns why it failed.
    pub(super) async fn connect(
        address: &str,
        resolved: SocketAddr,
        security: &Security,
    ) -> io::Result<(Self, Option<io::Error>)> {
        let socket = connect_socket(resolved).await?;
        let Some(tls) = security.tls() else { return Ok((Self::Plain(socket), None)) };
        let handshake = async {
            let handshake = TlsConnector::from(tls.connecting.clone()).connect(server_name(address)?, socket);
            let shaken = timeout(SLOWEST_CONNECT, Box::pin(handshake)).await.map_err(|_| no_answer())?;
            shaken.map_err(|error| match explain(error) {
                error if error.kind() == io::ErrorKind::PermissionDenied => error,
                error => io::Error::other(format!("it hung up on TLS, which it may not have: {error}")),
            })
        };
        match handshake.await {
            Ok(stream) => Ok((Self::Tls(Box::new(stream.into())), None)),
            Err(error) if tls.is_optional && error.kind() != io::ErrorKind::TimedOut => {
                Ok((Self::Plain(connect_socket(resolved).await?), Some(error)))
            }
            Err(error) => Err(error),
        }
    }

    pub(super) fn socket(&self) -> &TcpStream {
        match self {
            Self::Plain(socket) => socket,
            Self::Tls(stream) => stream.get_ref().0,
        }
    }

    pub(super) fn is_tls(&self) -> bool {
        matches!(self, Self::Tls(_))
    }
}

async fn connect_socket(address: SocketAddr) -> io::Result<TcpStream> {
    let socket = timeout(SLOWEST_CONNECT, TcpStream::connect(address)).await.map_err(|_| no_answer())??;
    socket.set_nodelay(true)?;
    Ok(socket)
}

fn no_answer() -> io::Error {
    io::Error::new(io::ErrorKind::TimedOut, "no answer")
}

/// Writes all of `bytes`, and flushes them.
pub(super) async fn send(stream: &mut (impl AsyncWrite + Unpin), bytes: &[u8]) -> io::Result<()> {
    stream.write_all(bytes).await?;
    stream.flush().await
}

/// Has the system close the connection once the other machine has not answered for about `limit`.
pub(super) fn set_keepalive(socket: &TcpStream, limit: Duration) {
    // The system counts in seconds.
    let part = |parts: u32| (limit / parts).max(Duration::from_secs(1));
    let keepalive = TcpKeepalive::new().with_time(part(2));
    #[cfg(any(target_os = "linux", target_os = "macos", target_os = "freebsd"))]
    let keepalive = keepalive.with_interval(part(2 * PROBES)).with_retries(PROBES);
    // If these fail, the other side has hung up, and the next read says so.
    let _ = SockRef::from(socket).set_tcp_keepalive(&keepalive);
    // No probes are sent while data waits for its acknowledgement.
    #[cfg(target_os = "linux")]
    let _ = SockRef::from(socket).set_tcp_user_timeout(Some(limit));
}

impl AsyncRead for Stream {
    fn poll_read(self: Pin<&mut Self>, context: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Self::Plain(socket) => Pin::new(socket).poll_read(context, buffer),
            Self::Tls(stream) => Pin::new(stream).poll_read(context, buffer).map_err(explain),
        }
    }
}

impl AsyncWrite for Stream {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        match self.get_mut() {
            Self::Plain(socket) => Pin::new(socket).poll_write(context, bytes),
            Self::Tls(stream) => Pin::new(stream).poll_write(context, bytes),
        }
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Self::Plain(socket) => Pin::new(socket).poll_flush(context),
            Self::Tls(stream) => Pin::new(stream).poll_flush(context),
        }
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Self::Plain(socket) => Pin::new(socket).poll_shutdown(context),
            Self::Tls(stream) => Pin::new(stream).poll_shutdown(context),
        }
    }
}
