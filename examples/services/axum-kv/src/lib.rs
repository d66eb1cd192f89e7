//! A map on a chain of replicas (van Renesse and Schneider, OSDI 2004), over HTTP.
//!
//! A write goes to the first replica, which gives it a version. Each replica stores it, and passes it on to the next. Reads go to
//! the last replica, so they return only what all replicas have.

mod client;
mod machine;
mod store;

use std::io;
use std::path::PathBuf;

use axum::Router;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::routing::{get, put};

pub use self::client::{Client, Error};
use self::store::{Record, Store};

/// The settings of one replica.
pub struct Config {
    /// Such as `0.0.0.0:3000`.
    pub listen: String,
    /// The host and the port of the next replica. `None` for the last one.
    pub next: Option<String>,
    /// It must exist.
    pub directory: PathBuf,
    /// A planted bug.
    pub replies_before_sync: bool,
}

#[derive(Clone)]
struct Replica {
    store: Store,
    next: Option<Client>,
}

/// Runs a replica.
///
/// # Errors
/// If the address is in use, or the disk fails.
pub async fn serve(config: Config) -> io::Result<()> {
    let (store, writer) = Store::open(&config.directory, config.replies_before_sync).await?;
    let app = Router::new()
        .route("/keys/{key}", get(read))
        .route("/keys/{key}/{value}", put(write))
        .route("/keys/{key}/{value}/{version}", put(replicate))
        .with_state(Replica { store, next: config.next.map(|next| Client::new(&next, &next)) });
    let listener = machine::TcpListener::bind(config.listen).await?;
    tokio::try_join!(writer, axum::serve(listener, app).into_future()).map(drop)
}

async fn read(State(replica): State<Replica>, Path(key): Path<u64>) -> String {
    replica.store.get(key).map(|value| value.to_string()).unwrap_or_default()
}

async fn write(State(replica): State<Replica>, Path((key, value)): Path<(u64, u64)>) -> StatusCode {
    replica.store_and_forward(Record { key, value, version: Record::NEXT }).await
}

async fn replicate(State(replica): State<Replica>, Path((key, value, version)): Path<(u64, u64, u64)>) -> StatusCode {
    replica.store_and_forward(Record { key, value, version }).await
}

impl Replica {
    async fn store_and_forward(&self, record: Record) -> StatusCode {
        let Some(record) = self.store.put(record).await else { return StatusCode::SERVICE_UNAVAILABLE };
        match &self.next {
            Some(next) if next.replicate(record).await.is_err() => StatusCode::BAD_GATEWAY,
            _ => StatusCode::OK,
        }
    }
}
