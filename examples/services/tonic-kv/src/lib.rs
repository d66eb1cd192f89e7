//! A map on a chain of replicas (van Renesse and Schneider, OSDI 2004), over gRPC. Clients append text to values.
//!
//! An append goes to the first replica, which ignores it if it is a retry. Each replica stores the new value, and passes it on to the
//! next. Reads go to the last replica, so they return only what all replicas have.

mod client;
mod machine;
pub mod protocol;
mod store;

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use tokio::sync::Notify;
use tonic::transport::{Channel, Server};
use tonic::{Request, Response, Status};

pub use self::client::{Client, connect, endpoint};
use self::protocol::kv_client::KvClient;
use self::protocol::kv_server::{Kv, KvServer};
use self::protocol::{Append, Done, Key, Record};
pub use self::store::Store;

/// Why a replica has stopped.
pub type Error = Box<dyn std::error::Error + Send + Sync>;

/// Runs a replica, with its files in `directory`. `next` is the host and the port of the next replica.
///
/// # Errors
/// If the address is in use, or the disk fails.
pub async fn serve(address: SocketAddr, next: Option<String>, directory: PathBuf) -> Result<(), Error> {
    let store = machine::spawn_blocking(move || Store::open(&directory)).await??;
    let replica = Replica::new(store, next.as_deref().map(connect).transpose()?);
    let disk_failed = Arc::clone(&replica.disk_failed);
    let server = Server::builder().serve_with_incoming(KvServer::new(replica), machine::bind(address).await?);
    tokio::select! {
        result = server => Ok(result?),
        () = disk_failed.notified() => Err("the disk has failed".into()),
    }
}

/// The service of one replica.
pub struct Replica {
    store: Arc<Mutex<Store>>,
    next: Option<KvClient<Channel>>,
    disk_failed: Arc<Notify>,
}

impl Replica {
    /// `next` is `None` for the last replica.
    #[must_use]
    pub fn new(store: Store, next: Option<Channel>) -> Self {
        Self { store: Arc::new(Mutex::new(store)), next: next.map(KvClient::new), disk_failed: Arc::default() }
    }

    /// Calls `call` with the store, on another thread if that has a file.
    async fn with_store(
        &self,
        call: impl FnOnce(&mut Store) -> std::io::Result<Record> + Send + 'static,
    ) -> Result<Record, Status> {
        let (store, disk_failed) = (Arc::clone(&self.store), Arc::clone(&self.disk_failed));
        let has_file = store.try_lock().map_or(true, |store| store.has_file());
        let call = move || call(&mut store.lock().expect("no thread panics")).inspect_err(|_| disk_failed.notify_one());
        Ok(if has_file { machine::spawn_blocking(call).await.expect("no thread panics") } else { call() }?)
    }

    async fn forward(&self, record: Record) -> Result<Response<Done>, Status> {
        match self.next.clone() {
            Some(mut next) => next.replicate(record).await,
            None => Ok(Response::new(Done {})),
        }
    }
}

#[tonic::async_trait]
impl Kv for Replica {
    async fn get(&self, request: Request<Key>) -> Result<Response<Record>, Status> {
        self.with_store(move |store| Ok(store.get(request.get_ref().key))).await.map(Response::new)
    }

    async fn append(&self, request: Request<Append>) -> Result<Response<Done>, Status> {
        self.forward(self.with_store(|store| store.append(request.into_inner())).await?).await
    }

    async fn replicate(&self, request: Request<Record>) -> Result<Response<Done>, Status> {
        self.forward(self.with_store(|store| store.replace(request.into_inner())).await?).await
    }
}
