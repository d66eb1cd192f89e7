//! What hyper, axum and tonic need to use simulated sockets.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use http::Uri;
use hyper_util::client::legacy::connect::{Connected, Connection};
use hyper_util::rt::TokioIo;

use super::TcpStream;

/// Connects to the host and the port of a URI. It takes the place of hyper's `HttpConnector`, and needs the feature `hyper`.
///
/// Pass it to `Client::builder(..).build` of `hyper-util`, or to `Endpoint::connect_with_connector` of tonic.
#[derive(Clone, Copy, Debug, Default)]
#[non_exhaustive]
pub struct Connector {
    timeout: Option<Duration>,
}

impl Connector {
    /// A connector without a timeout of its own.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Sets the time after which an attempt to connect fails.
    pub fn set_connect_timeout(&mut self, dur: Option<Duration>) {
        self.timeout = dur;
    }

    /// Has no effect: see [`TcpStream::nodelay`].
    pub fn set_nodelay(&mut self, _nodelay: bool) {}
}

impl tower_service::Service<Uri> for Connector {
    type Response = TokioIo<TcpStream>;
    type Error = io::Error;
    type Future = Pin<Box<dyn Future<Output = io::Result<Self::Response>> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        let timeout = self.timeout;
        Box::pin(async move {
            let host =
                uri.host().ok_or_else(|| io::Error::new(io::ErrorKind::InvalidInput, format!("{uri} has no host")))?;
            let port = uri.port_u16().unwrap_or(if uri.scheme_str() == Some("https") { 443 } else { 80 });
            let stream = TcpStream::connect((host, port));
            match timeout {
                Some(timeout) => tokio::time::timeout(timeout, stream).await?,
                None => stream.await,
            }
            .map(TokioIo::new)
        })
    }
}

impl Connection for TcpStream {
    fn connected(&self) -> Connected {
        Connected::new()
    }
}

#[cfg(feature = "axum")]
impl axum::serve::Listener for super::TcpListener {
    type Io = TcpStream;
    type Addr = std::net::SocketAddr;

    async fn accept(&mut self) -> (TcpStream, Self::Addr) {
        loop {
            match Self::accept(self).await {
                Ok(accepted) => return accepted,
                // As axum does with the listener of tokio.
                Err(_) => tokio::time::sleep(Duration::from_secs(1)).await,
            }
        }
    }

    fn local_addr(&self) -> io::Result<Self::Addr> {
        Self::local_addr(self)
    }
}

#[cfg(feature = "tonic")]
impl futures_core::Stream for super::TcpListener {
    type Item = io::Result<TcpStream>;

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.poll_accept(cx).map_ok(|(stream, _)| stream).map(Some)
    }
}

#[cfg(feature = "tonic")]
impl tonic::transport::server::Connected for TcpStream {
    type ConnectInfo = tonic::transport::server::TcpConnectInfo;

    fn connect_info(&self) -> Self::ConnectInfo {
        Self::ConnectInfo { local_addr: self.local_addr().ok(), remote_addr: self.peer_addr().ok() }
    }
}
