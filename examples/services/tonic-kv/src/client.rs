//! The client, which retries appends.

use std::hash::{BuildHasher, RandomState};
use std::time::Duration;

use tonic::Status;
use tonic::transport::{Channel, Endpoint};

use crate::machine;
use crate::protocol::kv_client::KvClient;
use crate::protocol::{Append, Key};

const TIMEOUT: Duration = Duration::from_millis(200);
const RETRIES: u32 = 2;

/// The settings of a channel to this host and port.
///
/// # Errors
/// If the text is no address.
pub fn endpoint(address: &str) -> Result<Endpoint, tonic::transport::Error> {
    Ok(Endpoint::from_shared(format!("http://{address}"))?.connect_timeout(TIMEOUT).timeout(TIMEOUT))
}

/// A channel to this host and port, which connects when it is needed.
///
/// # Errors
/// If the text is no address.
pub fn connect(address: &str) -> Result<Channel, tonic::transport::Error> {
    Ok(machine::connect(&endpoint(address)?))
}

/// A client of one chain.
#[derive(Clone)]
pub struct Client {
    /// The channel to the first replica.
    pub first: Channel,
    /// The channel to the last replica.
    pub last: Channel,
    /// A planted bug.
    pub retries_with_new_id: bool,
}

impl Client {
    /// Returns the value of `key`, which is empty at first.
    pub async fn get(&self, key: u64) -> Result<String, Status> {
        Ok(KvClient::new(self.last.clone()).get(Key { key }).await?.into_inner().value)
    }

    /// Appends `text` to the value of `key`. After an error, that may still happen once.
    pub async fn append(&self, key: u64, text: String) -> Result<(), Status> {
        let (mut first, new_id) = (KvClient::new(self.first.clone()), || RandomState::new().hash_one(()));
        let mut request = Append { key, text, id: new_id() };
        for _ in 0..RETRIES {
            if first.append(request.clone()).await.is_ok() {
                return Ok(());
            }
            if self.retries_with_new_id {
                request.id = new_id();
            }
        }
        first.append(request).await.map(drop)
    }
}
