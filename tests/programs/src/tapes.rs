//! What follows a failing `Test`: the replay of its seed, and the test of its tape.

use std::collections::BTreeMap;
use std::future::ready;
use std::io;
use std::panic::catch_unwind;
use std::process::Command;
use std::sync::Arc;

use sim::Test;
use sim::net::{TcpListener, TcpStream};
use sim::run::run_plan;
use sim::script::Error;
use sim::tape::{Tape, Variations};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::sync::{Mutex, mpsc};

type Hosts = sim::program::Process<sim::script::System>;

/// Grants a seat to the first client. Each handler first takes a lock that has nothing to do with it, so many `times`.
async fn serve(times: u8, is_fixed: bool) -> Result<(), Error> {
    let (listener, state) = (TcpListener::bind("0.0.0.0:80").await?, Arc::new((Mutex::new(true), Mutex::new(()))));
    loop {
        let ((mut stream, _), state) = (listener.accept().await?, state.clone());
        tokio::spawn(async move {
            let (is_free, unrelated) = &*state;
            for _ in 0..times {
                drop(unrelated.lock().await);
            }
            let looks_free = *is_free.lock().await;
            let was_free = std::mem::take(&mut *is_free.lock().await);
            stream.write_u8(u8::from(if is_fixed { was_free } else { looks_free })).await
        });
    }
}

fn booking(times: u8, is_fixed: bool) -> Test {
    Test::new().host("db", move || serve(times, is_fixed)).client("app", async |_| {
        let book = async || TcpStream::connect("db:80").await?.read_u8().await;
        let (first, second) = tokio::try_join!(book(), book())?;
        assert_ne!(first, second);
        Ok(())
    })
}

fn shrunk_tape(test: fn() -> Test) -> String {
    sim::do_not_remember();
    let panic = catch_unwind(|| test().check(200)).expect_err("the race is found");
    let text = panic.downcast_ref::<String>().expect("a text");
    let folder = text.lines().find_map(|line| line.strip_prefix("files:")).expect("a folder").trim();
    let folder = std::path::Path::new(&std::env::var_os("PWD").unwrap_or_default()).join(folder);
    std::fs::read_to_string(folder.join("tape.json")).expect("a tape")
}

#[test]
fn the_tape_of_a_race_fails_after_further_locks_and_passes_after_the_fix() {
    let tape = shrunk_tape(|| booking(0, false));
    for times in [0, 1, 2, 5] {
        assert!(catch_unwind(|| booking(times, false).check_tape(&tape)).is_err(), "{times}");
    }
    booking(1, true).check_tape(&tape);
}

/// Fails for one random number in 32, which comes after so many `unrelated` ones.
#[allow(clippy::disallowed_methods, reason = "with `hermetic`, entropy comes from the seed")]
fn gambling(unrelated: u8) -> Test {
    Test::new().client("app", async move |_| {
        let numbers: Vec<u32> = (0..=unrelated).map(|_| rand_09::random()).collect();
        assert!(!numbers[usize::from(unrelated)].is_multiple_of(32), "it loses");
        Ok(())
    })
}

#[test]
fn the_counts_of_a_tape_do_not_rely_on_its_random_numbers() {
    let tape = shrunk_tape(|| gambling(0));
    let Variations { tried, failed, .. } = Variations::read(&tape).expect("a tape").expect("counts");
    assert!(failed > 0 && 8 * failed < tried, "{failed} of {tried}");
    assert!(catch_unwind(|| gambling(1).check_tape(&tape)).is_err());
}

/// A store that acknowledges a write once it is in a queue. Requests and replies are lines.
async fn serve_from_queue() -> io::Result<()> {
    let values = Arc::new(std::sync::Mutex::new(BTreeMap::<String, String>::new()));
    let (written, (queue, mut writes)) = (Arc::clone(&values), mpsc::channel(8));
    tokio::spawn(async move {
        while let Some((key, value)) = writes.recv().await {
            written.lock().unwrap().insert(key, value);
        }
    });
    let listener = TcpListener::bind("0.0.0.0:80").await?;
    loop {
        let mut lines = BufReader::new(listener.accept().await?.0).lines();
        let (values, queue) = (Arc::clone(&values), queue.clone());
        tokio::spawn(async move {
            while let Some(request) = lines.next_line().await? {
                if let Some((key, value)) = request.split_once('=') {
                    queue.send((key.to_owned(), value.to_owned())).await.unwrap();
                }
                let reply = values.lock().unwrap().get(&request).cloned().unwrap_or_default() + "\n";
                lines.get_mut().write_all(reply.as_bytes()).await?;
            }
            io::Result::Ok(())
        });
    }
}

/// Each call begins with so many needless `round_trips`.
fn queueing(round_trips: usize) -> Test {
    let call = async move |request: String| {
        let (mut lines, mut reply) = (BufReader::new(TcpStream::connect("db:80").await?).lines(), String::new());
        for line in std::iter::repeat_n("hello", round_trips).chain([request.as_str()]) {
            lines.get_mut().write_all(format!("{line}\n").as_bytes()).await?;
            reply = lines.next_line().await?.ok_or(io::ErrorKind::UnexpectedEof)?;
        }
        io::Result::Ok(reply)
    };
    Test::new().host("db", serve_from_queue).workload(
        || (),
        async move |(), key, value| call(format!("{key}={value}")).await.map(drop),
        async move |(), key| call(key).await.map(|value| Some(value).filter(|value| !value.is_empty())),
    )
}

#[test]
fn the_tape_of_a_race_under_a_workload_fails_after_further_round_trips() {
    let tape = shrunk_tape(|| queueing(0));
    for round_trips in [1, 2] {
        let panic = catch_unwind(|| queueing(round_trips).check_tape(&tape)).expect_err("the bug is still there");
        assert!(panic.downcast_ref::<String>().expect("a text").contains("the bug has only moved"));
    }
}

#[test]
#[ignore = "the next test starts it"]
fn plays_a_tape_that_drops_a_held_write() {
    let test = Test::new().host("db", || serve(0, true)).client("app", async |_| {
        let mut stream = TcpStream::connect("db:80").await?;
        tokio::select! {
            biased;
            result = stream.write_u8(1) => result?,
            () = ready(()) => {}
        }
        Ok(())
    });
    let scenario = test.scenario("hosts");
    let is_undecided = |seed: &u64| run_plan::<Hosts>(&scenario.plan(*seed), *seed).unwrap().totals.keys_left_open > 0;
    let seed = (0..200).find(is_undecided).expect("a write is held");
    let (plan, expects) = (scenario.plan(seed), "crash: app stops".to_owned());
    let tape = Tape { scenario: "hosts".into(), seed, expects, plan, decisions: Default::default() };
    test.check_tape(&tape.write::<Hosts>());
}

#[test]
fn a_variation_without_a_verdict_is_not_counted_as_clean() {
    let mut test = Command::new(std::env::current_exe().expect("this program"));
    test.args(["--exact", "--ignored", "--nocapture", "tapes::plays_a_tape_that_drops_a_held_write"]);
    let text = String::from_utf8(test.output().expect("it starts").stderr).expect("text");
    let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
    let number_before = |words| text.split_once(words)?.0.rsplit(' ').next()?.parse::<u64>().ok();
    let counts = number_before(" variations failed now").zip(number_before(" more had no verdict"));
    assert_eq!(counts.map(|(clean, undecided)| clean + undecided), Some(1_000), "{text}");
}

#[test]
#[ignore = "the next test starts it"]
fn prints_and_fails() {
    sim::do_not_remember();
    let test = Test::new().client("app", async |_| {
        println!("its own line");
        Err("it gives up")?
    });
    test.check(1);
}

#[test]
fn the_replay_of_a_seed_prints_once_and_shrinks_only_on_request() {
    let replay = |shrinks| {
        let mut test = Command::new(std::env::current_exe().expect("this program"));
        test.args(["--exact", "--ignored", "tapes::prints_and_fails"]).env_remove("RAFT_SIM_SEEDS");
        let output = test.env("RAFT_SIM_SEED", "0").env("RAFT_SIM_SHRINK", shrinks).output().expect("it starts");
        String::from_utf8(output.stdout).expect("text")
    };
    let text = replay("0");
    assert_eq!(text.matches("its own line").count(), 1, "{text}");
    assert!(text.contains("it gives up") && text.contains("original.json") && !text.contains("shrunk"), "{text}");
    assert!(replay("1").contains("shrunk"));
}
