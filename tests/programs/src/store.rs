//! A small key-value service for the tests of `sim::Test`. It takes one request on each connection.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use sim::fs;
use sim::net::{TcpListener, TcpStream};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::Mutex;
use tokio::time::timeout;

const TIMEOUT: Duration = Duration::from_millis(200);

/// Answers each request on port 3000 in a task of its own.
pub async fn serve_requests<F>(answer: impl Fn(String) -> F + Clone + Send + 'static) -> io::Result<()>
where
    F: Future<Output = io::Result<String>> + Send,
{
    let listener = TcpListener::bind("0.0.0.0:3000").await?;
    loop {
        let ((mut stream, _), answer) = (listener.accept().await?, answer.clone());
        tokio::spawn(async move {
            let mut request = String::new();
            timeout(TIMEOUT, stream.read_to_string(&mut request)).await??;
            // Without its end, it is a part of a request.
            let request = request.strip_suffix('\n').ok_or(io::ErrorKind::UnexpectedEof)?;
            stream.write_all((answer(request.to_owned()).await? + "\n").as_bytes()).await
        });
    }
}

pub async fn ask(host: &str, request: &str) -> io::Result<String> {
    let call = async {
        let (mut stream, mut reply) = (TcpStream::connect((host, 3000)).await?, String::new());
        stream.write_all(format!("{request}\n").as_bytes()).await?;
        stream.shutdown().await?;
        stream.read_to_string(&mut reply).await?;
        Ok(reply.strip_suffix('\n').ok_or(io::ErrorKind::UnexpectedEof)?.to_owned())
    };
    timeout(TIMEOUT, call).await?
}

pub async fn put(host: &str, key: &str, value: &str) -> io::Result<()> {
    ask(host, &format!("{key}={value}")).await.map(drop)
}

/// Returns an empty text for a key without a value.
pub async fn get(host: &str, key: &str) -> io::Result<String> {
    ask(host, key).await
}

/// A store that replaces its file after each write. Unless it `syncs_rename`, a power failure can undo that.
pub async fn serve(syncs_rename: bool) -> io::Result<()> {
    let text = fs::read_to_string("state").await.unwrap_or_default();
    let pairs = text.lines().filter_map(|line| line.split_once('='));
    let values: BTreeMap<String, String> = pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
    save(&values, syncs_rename).await?;
    let (values, (failed, mut failures)) = (Arc::new(Mutex::new(values)), tokio::sync::mpsc::unbounded_channel());
    let answer = move |request: String| {
        let (values, failed) = (Arc::clone(&values), failed.clone());
        async move {
            let mut values = values.lock().await;
            let Some((key, value)) = request.split_once('=') else {
                return Ok(values.get(&request).cloned().unwrap_or_default());
            };
            values.insert(key.to_owned(), value.to_owned());
            if let Err(error) = save(&values, syncs_rename).await {
                // Nobody may read the value before the process has exited.
                let _ = failed.send(error);
                std::future::pending::<()>().await;
            }
            Ok(String::new())
        }
    };
    tokio::select! {
        result = serve_requests(answer) => result,
        Some(error) = failures.recv() => Err(error),
    }
}

async fn save(values: &BTreeMap<String, String>, syncs_rename: bool) -> io::Result<()> {
    let mut file = fs::File::create("new").await?;
    let text: String = values.iter().flat_map(|(key, value)| [key, "=", value, "\n"]).collect();
    file.write_all(text.as_bytes()).await?;
    file.flush().await?;
    file.sync_all().await?;
    fs::rename("new", "state").await?;
    if syncs_rename { fs::File::open("/").await?.sync_all().await } else { Ok(()) }
}

/// The text with which `test` fails within so many `seeds`, in one line.
#[track_caller]
pub fn failure_of(test: &sim::Test, seeds: u64, words: &[&str]) -> String {
    crate::case::fails_with(&test.scenario("hosts"), seeds, words)
}
