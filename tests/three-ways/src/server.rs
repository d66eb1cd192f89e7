//! One server: UDP between peers, HTTP for clients, and a journal. The parent module names `fs`, `net`, `log_line` and
//! `random_range`.

use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::time::Duration;

use three_ways::{Answer, Bug, Durable, Id, Input, LONGEST_TIMEOUT, Output, Raft, Record, SHORTEST_TIMEOUT, Settings};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::net::{TcpListener, TcpStream, UdpSocket};
use super::{fs, log_line, random_range};

type Client = oneshot::Sender<Answer>;

enum Event {
    Input(Input<Client>),
    /// Makes a server a voter if the flag is set, and removes it otherwise.
    Member(Client, Id, bool),
}

/// Runs until the disk fails. `hosts` has the name of each server.
pub async fn serve(folder: &str, id: Id, hosts: &[String], bug: Option<Bug>) -> io::Result<()> {
    let (state, journal) = open_journal(folder).await?;
    let socket = Arc::new(UdpSocket::bind("0.0.0.0:7000").await?);
    let ((events, mut inbox), (writes, unwritten)) = (mpsc::unbounded_channel(), mpsc::unbounded_channel());
    let mut tasks = JoinSet::new();
    tasks.spawn(write_all(journal, unwritten, events.clone()));
    tasks.spawn(receive_all(Arc::clone(&socket), events.clone()));
    tasks.spawn(accept_all(TcpListener::bind("0.0.0.0:8000").await?, events));

    let draw =
        || Duration::from_micros(random_range(SHORTEST_TIMEOUT.as_micros() as u64..LONGEST_TIMEOUT.as_micros() as u64));
    let (settings, begun) = (Settings { bug, has_leases: false, logs_facts: true }, Instant::now());
    let mut raft: Raft<Client> =
        Raft::start((id, (1..=hosts.len() as Id).collect()), settings, state, Duration::ZERO, Box::new(draw));
    loop {
        for output in std::mem::take(&mut raft.outputs) {
            match output {
                Output::Send(to, term, message) => {
                    let packet = serde_json::to_vec(&(id, term, message))?;
                    _ = socket.send_to(&packet, (hosts[usize::from(to) - 1].as_str(), 7000)).await;
                }
                Output::Write(record) => _ = writes.send(record),
                Output::Answer(client, answer) => _ = client.send(answer),
                Output::Fact(line) => log_line(&line),
            }
        }
        let input = tokio::select! {
            Some(ended) = tasks.join_next() => return ended?,
            Some(event) = inbox.recv() => match event {
                Event::Input(input) => input,
                Event::Member(client, server, joins) => {
                    let is_voter = |other: &Id| if *other == server { joins } else { raft.voters.0.contains(other) };
                    let voters: Vec<Id> = (1..=hosts.len() as Id).filter(is_voter).collect();
                    if voters.len() < raft.voters.0.len().min(2) {
                        _ = client.send(Answer::Refused(None));
                        continue;
                    }
                    Input::Change(client, voters)
                }
            },
            () = sleep_until(begun + raft.deadline) => Input::Deadline,
        };
        raft.step(begun.elapsed(), input);
    }
}

// ---- The journal: a line with a checksum for each write ----

fn line_of(record: &Record) -> String {
    let json = serde_json::to_string(record).expect("a record has only numbers and strings");
    format!("{:08x} {json}\n", crc32fast::hash(json.as_bytes()))
}

/// `None` for a line that a crash has torn.
fn record_in(line: &[u8]) -> Option<Record> {
    let (checksum, json) = str::from_utf8(line).ok()?.strip_suffix('\n')?.split_once(' ')?;
    serde_json::from_str(json)
        .ok()
        .filter(|_| u32::from_str_radix(checksum, 16) == Ok(crc32fast::hash(json.as_bytes())))
}

async fn append(file: &mut fs::File, lines: &str) -> io::Result<()> {
    file.write_all(lines.as_bytes()).await?;
    file.flush().await?;
    file.sync_data().await
}

/// Writes a new file, which drops a torn tail.
async fn open_journal(folder: &str) -> io::Result<(Durable, fs::File)> {
    let (path, new_path, mut state) = (format!("{folder}/journal"), format!("{folder}/new"), Durable::default());
    let bytes = match fs::read(&path).await {
        Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
        bytes => bytes?,
    };
    bytes.split_inclusive(|byte| *byte == b'\n').map_while(record_in).for_each(|record| state.write(&record));
    let mut file = fs::File::create(&new_path).await?;
    append(&mut file, &state.records().iter().map(line_of).collect::<String>()).await?;
    fs::rename(new_path, path).await?;
    fs::File::open(folder).await?.sync_all().await?;
    Ok((state, file))
}

async fn write_all(
    mut file: fs::File,
    mut unwritten: mpsc::UnboundedReceiver<Record>,
    events: mpsc::UnboundedSender<Event>,
) -> io::Result<()> {
    while let Some(record) = unwritten.recv().await {
        append(&mut file, &line_of(&record)).await?;
        _ = events.send(Event::Input(Input::Written));
    }
    Ok(())
}

// ---- The network ----

async fn receive_all(socket: Arc<UdpSocket>, events: mpsc::UnboundedSender<Event>) -> io::Result<()> {
    let mut packet = vec![0; 1 << 16];
    loop {
        if let Ok((length, _)) = socket.recv_from(&mut packet).await {
            let (from, term, message) = serde_json::from_slice(&packet[..length])?;
            _ = events.send(Event::Input(Input::Message(from, term, message)));
        }
    }
}

async fn accept_all(listener: TcpListener, events: mpsc::UnboundedSender<Event>) -> io::Result<()> {
    loop {
        match listener.accept().await {
            Ok((stream, _)) => _ = tokio::spawn(answer_all(BufReader::new(stream), events.clone())),
            Err(_) => sleep(Duration::from_millis(20)).await,
        }
    }
}

/// A message in HTTP, up to its body.
pub async fn read_head(stream: &mut BufReader<TcpStream>) -> io::Result<String> {
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        if stream.read_line(&mut head).await? == 0 {
            return Err(ErrorKind::UnexpectedEof.into());
        }
    }
    Ok(head)
}

/// The requests are `GET /KEY`, `PUT /KEY/VALUE`, `POST /add/ID` and `POST /remove/ID`.
async fn answer_all(mut stream: BufReader<TcpStream>, events: mpsc::UnboundedSender<Event>) -> io::Result<()> {
    loop {
        let (head, (client, answer)) =
            (timeout(Duration::from_secs(10), read_head(&mut stream)).await??, oneshot::channel());
        let event = match head.split([' ', '/']).collect::<Vec<_>>()[..] {
            ["GET", "", key, ..] => Event::Input(Input::Get(client, key.to_owned())),
            ["PUT", "", key, value, ..] => Event::Input(Input::Put(client, key.to_owned(), value.to_owned())),
            ["POST", "", verb, id, ..] => Event::Member(client, id.parse().map_err(io::Error::other)?, verb == "add"),
            _ => return Err(ErrorKind::InvalidData.into()),
        };
        _ = events.send(event);
        let (status, body) = match timeout(LONGEST_TIMEOUT, answer).await {
            Ok(Ok(Answer::Done)) => (200, String::new()),
            Ok(Ok(Answer::Value(Some(value)))) => (200, value),
            Ok(Ok(Answer::Value(None))) => (404, String::new()),
            Ok(Ok(Answer::Refused(_))) => (503, "refused".to_owned()),
            _ => (500, "unknown".to_owned()),
        };
        stream
            .write_all(format!("HTTP/1.1 {status} -\r\nContent-Length: {}\r\n\r\n{body}", body.len()).as_bytes())
            .await?;
    }
}
