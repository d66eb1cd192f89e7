//! The client, for users and for the replicas themselves.

use std::time::Duration;

use axum::body::Body;
use axum::http::{Method, Request};
use http_body_util::BodyExt;
use hyper_util::client::legacy;
use hyper_util::rt::TokioExecutor;

use crate::machine::Connector;
use crate::store::Record;

const TIMEOUT: Duration = Duration::from_millis(200);

/// After an error, a write may still take effect.
pub type Error = Box<dyn std::error::Error + Send + Sync>;

/// A client of one chain.
#[derive(Clone)]
pub struct Client {
    http: legacy::Client<Connector, Body>,
    first: String,
    last: String,
}

impl Client {
    /// The arguments are the host and the port of the first replica, and of the last one.
    #[must_use]
    pub fn new(first: &str, last: &str) -> Self {
        let http = legacy::Client::builder(TokioExecutor::new()).build(Connector::new());
        Self { http, first: first.to_owned(), last: last.to_owned() }
    }

    /// Returns the value of `key`.
    pub async fn get(&self, key: u64) -> Result<Option<u64>, Error> {
        let text = self.request(Method::GET, format!("http://{}/keys/{key}", self.last)).await?;
        Ok(if text.is_empty() { None } else { Some(text.parse()?) })
    }

    /// Sets the value of `key`.
    pub async fn put(&self, key: u64, value: u64) -> Result<(), Error> {
        self.request(Method::PUT, format!("http://{}/keys/{key}/{value}", self.first)).await.map(drop)
    }

    pub(crate) async fn replicate(&self, Record { key, value, version }: Record) -> Result<(), Error> {
        self.request(Method::PUT, format!("http://{}/keys/{key}/{value}/{version}", self.first)).await.map(drop)
    }

    async fn request(&self, method: Method, url: String) -> Result<String, Error> {
        let request = Request::builder().method(method).uri(url).body(Body::empty())?;
        let exchange = async {
            let response = self.http.request(request).await?;
            if !response.status().is_success() {
                return Err(response.status().to_string().into());
            }
            Ok(String::from_utf8(response.into_body().collect().await?.to_bytes().into())?)
        };
        tokio::time::timeout(TIMEOUT, exchange).await?
    }
}
