//! Limits the connections of one port, so that they leave file descriptors for the log.
//!
//! A connection is a stranger's until it is admitted: after the handshake of a peer, the password of a client, or the complete
//! request of an operator. If all places are taken, a new connection displaces the oldest stranger. If there is
//! none, it is told so and closed.

use std::collections::{BTreeMap, VecDeque};
use std::io::Write;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};
use tokio::task::JoinHandle;
use tokio::time::error::Elapsed;
use tokio::time::{Instant, sleep, timeout, timeout_at};
use tracing::warn;

use super::metrics::Metrics;
use super::security::Security;
use super::transport::{LINGER, Stream, close_with};
use kvstore_core::limit_kind::LimitKind;

/// The pause after a failed `accept`.
const PAUSE: Duration = Duration::from_millis(100);
/// The shortest wait for a place. A client may have closed another connection a moment ago.
const SHORTEST_WAIT: Duration = Duration::from_millis(2);
/// How many connections of a port make a TLS handshake at once, only to be told that there is no place.
const MAX_REFUSALS: usize = 3;
/// A further one waits this long for the oldest of them, and then ends it.
const REFUSAL_WAIT: Duration = Duration::from_millis(30);

/// What becomes of connections that get no place.
pub(super) struct Overflow {
    pub(super) limit: LimitKind,
    pub(super) reason: &'static str,
    /// Puts the reason into the port's protocol.
    pub(super) encode: fn(&str) -> Vec<u8>,
    pub(super) security: Security,
    pub(super) metrics: Arc<Metrics>,
}

/// When a stranger came, and what closes its connection when it is dropped.
type Stranger = (Instant, oneshot::Sender<()>);

/// By the order of their arrival.
#[derive(Clone, Debug, Default)]
struct Strangers(Arc<Mutex<BTreeMap<u64, Stranger>>>);

impl Strangers {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<u64, Stranger>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

pub(super) struct Places {
    free: Arc<Semaphore>,
    strangers: Strangers,
    /// A stranger is not displaced before it has had this long to be admitted.
    grace: Duration,
    last_number: u64,
    /// Since when no connection has got a place. For `grace`, new ones wait.
    full_since: Option<Instant>,
    refusals: VecDeque<JoinHandle<Result<(), Elapsed>>>,
}

/// The place of one connection, which is free again when this is dropped.
pub(super) struct Place {
    /// Counts the connections of the port from 1.
    pub(super) number: u64,
    strangers: Strangers,
    displaced: oneshot::Receiver<()>,
    _permit: OwnedSemaphorePermit,
}

impl Places {
    pub(super) fn new(count: usize, grace: Duration) -> Self {
        let (free, refusals) = (Arc::new(Semaphore::new(count)), VecDeque::new());
        Self { free, strangers: Strangers::default(), grace, last_number: 0, full_since: None, refusals }
    }

    /// Waits for the next connection that gets a place.
    pub(super) async fn accept(
        &mut self,
        listener: &TcpListener,
        overflow: &Overflow,
    ) -> (TcpStream, SocketAddr, Place) {
        loop {
            match listener.accept().await {
                Ok((socket, address)) => match self.take().await {
                    Some(place) => return (socket, address, place),
                    None => self.refuse(socket, overflow).await,
                },
                Err(error) => {
                    warn!(%error, port = listener.local_addr().ok().map(|at| at.port()), "cannot accept a connection");
                    overflow.metrics.limits.note(LimitKind::OpenFiles, "the system refuses to accept a connection");
                    sleep(PAUSE).await;
                }
            }
        }
    }

    async fn refuse(&mut self, socket: TcpStream, Overflow { limit, reason, encode, security, metrics }: &Overflow) {
        metrics.limits.note(*limit, reason);
        metrics.connections_refused.inc();
        let (words, security) = (encode(reason), security.clone());
        if security.tls().is_none() {
            // As Redis does: at once, whether or not the other side has spoken. It may be gone.
            let _ = socket.into_std().and_then(|mut socket| socket.write(&words));
            return;
        }
        if self.refusals.len() == MAX_REFUSALS
            && let Some(mut oldest) = self.refusals.pop_front()
            && timeout(REFUSAL_WAIT, &mut oldest).await.is_err()
        {
            oldest.abort();
        }
        self.refusals.push_back(tokio::spawn(timeout(LINGER, async move {
            if let Ok(stream) = Stream::accept(socket, &security).await {
                close_with(stream, &words).await;
            }
        })));
    }

    async fn take(&mut self) -> Option<Place> {
        let permit = loop {
            // A wait whose deadline has passed may fail even though a place is free.
            if let Ok(permit) = self.free.clone().try_acquire_owned() {
                break permit;
            }
            let oldest = self.strangers.lock().first_key_value().map(|(number, (since, _))| (*number, *since));
            let since = oldest.map_or_else(|| *self.full_since.get_or_insert_with(Instant::now), |(_, since)| since);
            if let Some(permit) = self.wait_until((since + self.grace).max(Instant::now() + SHORTEST_WAIT)).await {
                break permit;
            }
            let is_displaced = self.strangers.lock().remove(&oldest?.0).is_some();
            if is_displaced && let Some(permit) = self.wait_until(Instant::now() + self.grace).await {
                break permit;
            }
        };
        let (close, displaced) = oneshot::channel();
        (self.last_number, self.full_since) = (self.last_number + 1, None);
        self.strangers.lock().insert(self.last_number, (Instant::now(), close));
        Some(Place { number: self.last_number, strangers: self.strangers.clone(), displaced, _permit: permit })
    }

    async fn wait_until(&self, until: Instant) -> Option<OwnedSemaphorePermit> {
        timeout_at(until, self.free.clone().acquire_owned()).await.ok()?.ok()
    }
}

impl Place {
    /// Runs `entry`, after which the connection is no stranger's any more. Returns `None` if it is displaced first.
    pub(super) async fn admit_after<T>(&mut self, entry: impl Future<Output = T>) -> Option<T> {
        let entered = tokio::select! {
            biased;
            entered = entry => Some(entered),
            _ = &mut self.displaced => None,
        };
        self.admit();
        entered
    }

    /// From now on, the connection is not displaced.
    pub(super) fn admit(&self) {
        self.strangers.lock().remove(&self.number);
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        self.strangers.lock().remove(&self.number);
    }
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use super::*;

    const GRACE: Duration = Duration::from_secs(1);

    #[tokio::test(start_paused = true)]
    async fn the_oldest_stranger_is_displaced_after_its_grace() {
        let mut places = Places::new(3, GRACE);
        let admitted = places.take().await.expect("a place");
        admitted.admit();
        let (mut older, mut newer) = (places.take().await.expect("a place"), places.take().await.expect("a place"));
        let begun = Instant::now();
        let (_place, entered) = tokio::join!(places.take(), async move { older.admit_after(pending::<()>()).await });
        assert_eq!((entered, begun.elapsed()), (None, GRACE));
        assert!(timeout(9 * GRACE, newer.admit_after(pending::<()>())).await.is_err(), "one is enough");
    }

    #[tokio::test(start_paused = true)]
    async fn only_the_first_connection_waits_before_it_is_refused() {
        let mut places = Places::new(1, GRACE);
        let admitted = places.take().await.expect("a place");
        admitted.admit();
        let begun = Instant::now();
        assert!(places.take().await.is_none() && begun.elapsed() == GRACE);
        assert!(places.take().await.is_none() && begun.elapsed() == GRACE + SHORTEST_WAIT);
        drop(admitted);
        assert!(places.take().await.is_some());
    }
}
