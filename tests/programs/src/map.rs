//! The ready-made program for a map.

use std::time::Duration;

use sim::NodeId;
use sim::fs::{self, File};
use sim::net::{TcpListener, TcpStream};
use sim::program::map::{AnyError, Map, MapService};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::time::timeout;

use crate::service::assert_fails;

const TIMEOUT: Duration = Duration::from_millis(100);

/// A file for each key. A request is a line with a key, and with a value for a write.
struct Files<const SYNCS_DIRECTORY: bool>;

async fn call(request: String) -> Result<String, AnyError> {
    let exchange = async {
        let (mut stream, mut reply) = (TcpStream::connect("n1:80").await?, String::new());
        stream.write_all(request.as_bytes()).await?;
        stream.read_to_string(&mut reply).await?;
        Ok(reply.strip_suffix('\n').ok_or("no reply")?.to_owned())
    };
    timeout(TIMEOUT, exchange).await?
}

impl<const SYNCS_DIRECTORY: bool> MapService for Files<SYNCS_DIRECTORY> {
    async fn serve(_: NodeId, _: u8) -> Result<(), AnyError> {
        File::open("/").await?.sync_all().await?;
        let listener = TcpListener::bind("0.0.0.0:80").await?;
        loop {
            let (mut stream, mut line) = (BufReader::new(listener.accept().await?.0), String::new());
            let _ = timeout(TIMEOUT / 4, stream.read_line(&mut line)).await;
            let Some((key, value)) = line.strip_suffix('\n').and_then(|line| line.split_once(' ')) else { continue };
            if !value.is_empty() {
                fs::write("new", value).await?;
                File::open("new").await?.sync_all().await?;
                fs::rename("new", key).await?;
                if SYNCS_DIRECTORY {
                    File::open("/").await?.sync_all().await?;
                }
            }
            let found = fs::read_to_string(key).await.unwrap_or_default();
            let _ = stream.write_all(format!("{found}\n").as_bytes()).await;
        }
    }

    fn client(_: u8) -> Self {
        Self
    }

    async fn put(&self, key: String, value: String) -> Result<(), AnyError> {
        call(format!("{key} {value}\n")).await.map(drop)
    }

    async fn get(&self, key: String) -> Result<Option<String>, AnyError> {
        Ok(Some(call(format!("{key} \n")).await?).filter(|value| !value.is_empty()))
    }
}

#[test]
fn a_map_passes_only_if_it_syncs_its_directory() {
    assert!(sim::check(&Map::<Files<true>>::scenario(1, TIMEOUT), 8).totals.operations > 100);
    assert_fails(&Map::<Files<false>>::scenario(1, TIMEOUT), 20, &["linearizability"]);
}

/// One of its writes never returns.
struct Forgetful(std::cell::Cell<u32>);

impl MapService for Forgetful {
    async fn serve(_: NodeId, _: u8) -> Result<(), AnyError> {
        std::future::pending().await
    }

    fn client(_: u8) -> Self {
        Self(0.into())
    }

    async fn put(&self, _: String, _: String) -> Result<(), AnyError> {
        if self.0.replace(self.0.get() + 1) == 10 { std::future::pending().await } else { Ok(()) }
    }

    async fn get(&self, _: String) -> Result<Option<String>, AnyError> {
        Ok(None)
    }
}

#[test]
fn a_call_of_a_map_must_return() {
    let scenario = Map::<Forgetful>::scenario(1, TIMEOUT).without(&["linearizability"]);
    assert_fails(&scenario, 10, &["liveness", "neither answered"]);
}
