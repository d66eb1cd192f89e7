//! The clients of a `sim::Test` cause faults, and check what follows.

use std::io::{self, ErrorKind};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use sim::net::{TcpListener, TcpStream};
use sim::script::{Error, Faults};
use sim::{Nemesis, Test};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::{Instant, sleep, timeout};

use crate::store::{ask, failure_of, get, put, serve, serve_requests};

const SECOND: Duration = Duration::from_secs(1);

fn with_db(script: impl AsyncFn(Faults) -> Result<(), Error> + Send + Sync + 'static) -> Test {
    Test::new().host("db", || serve(true)).client("app", script)
}

fn panic_of(action: impl FnOnce()) -> String {
    let panic = catch_unwind(AssertUnwindSafe(action)).expect_err("a panic");
    panic.downcast_ref::<String>().cloned().unwrap_or_else(|| panic.downcast_ref::<&str>().unwrap().to_string())
}

#[test]
fn a_read_fails_during_a_partition() {
    sim::Test::new()
        .host("db", || serve(true))
        .client("app", async |faults| {
            put("db", "a", "1").await?;
            faults.partition("app", "db");
            assert!(get("db", "a").await.is_err());
            faults.heal();
            assert_eq!(get("db", "a").await?, "1");
            Ok(())
        })
        .check(200);
}

#[test]
fn a_write_survives_a_crash() {
    sim::Test::new()
        .host("db", || serve(true))
        .client("app", async |faults| {
            put("db", "a", "1").await?;
            faults.crash("db");
            faults.restart("db").await;
            assert_eq!(get("db", "a").await?, "1");
            Ok(())
        })
        .check(200);
}

#[test]
fn a_script_that_hangs_or_returns_an_error_fails() {
    let hangs = with_db(async |_| {
        TcpStream::connect("db:3000").await?;
        std::future::pending().await
    });
    failure_of(
        &hangs,
        1,
        &["the script of {app} does not end", "Test::within", "app, the main task: something inside"],
    );
    failure_of(
        &with_db(async |_| {
            sleep(2 * SECOND).await;
            Ok(())
        })
        .within(SECOND),
        1,
        &["It has had 1000 ms"],
    );
    let refused = with_db(async |faults| {
        faults.kill("db");
        Ok(put("db", "a", "1").await?)
    });
    failure_of(
        &refused,
        1,
        &["app stops: connection refused, at", "scripts.rs:", "SIGKILL for {db}", "db ──▶ app Reset"],
    );
}

#[test]
fn a_one_way_partition_lets_a_datagram_through_and_a_hold_keeps_it() {
    let echo = async || -> io::Result<()> {
        let socket = sim::net::UdpSocket::bind("0.0.0.0:7").await?;
        for count in 1.. {
            let (_, from) = socket.recv_from(&mut []).await?;
            socket.send_to(&[count], from).await?;
        }
        Ok(())
    };
    let script = async |faults: Faults| {
        let socket = sim::net::UdpSocket::bind("0.0.0.0:0").await?;
        let reply = async || timeout(SECOND, socket.recv_buf(&mut Vec::new())).await.is_ok();
        faults.partition_one_way("echo", "app");
        socket.send_to(&[], "echo:7").await?;
        assert!(!reply().await);
        faults.repair("app", "echo");
        faults.hold("app", "echo");
        socket.send_to(&[], "echo:7").await?;
        assert!(!reply().await);
        faults.release("app", "echo");
        let mut count = [0];
        socket.recv(&mut count).await?;
        assert_eq!(count, [2]);
        Ok(())
    };
    Test::new().host("echo", echo).client("app", script).check(20);
}

#[test]
fn a_script_sets_the_latency_and_the_loss_of_one_link() {
    let echo = async |_| -> io::Result<()> {
        let socket = sim::net::UdpSocket::bind("0.0.0.0:7").await?;
        loop {
            let (_, from) = socket.recv_from(&mut []).await?;
            socket.send_to(&[], from).await?;
        }
    };
    let script = async |faults: Faults| {
        let socket = sim::net::UdpSocket::bind("0.0.0.0:0").await?;
        let seconds_to = async |host| {
            let began = Instant::now();
            socket.send_to(&[], (host, 7)).await.unwrap();
            timeout(10 * SECOND, socket.recv(&mut [])).await.ok().map(|_| began.elapsed().as_secs())
        };
        faults.set_latency("app", "echo-1", 2 * SECOND);
        assert_eq!((seconds_to("echo-1").await, seconds_to("echo-2").await), (Some(4), Some(0)));
        faults.set_loss("echo-1", "app", 100);
        assert_eq!((seconds_to("echo-1").await, seconds_to("echo-2").await), (None, Some(0)));
        faults.set_loss("app", "echo-1", 30);
        let mut replies = 0;
        for _ in 0..100 {
            replies += u32::from(seconds_to("echo-1").await == Some(4));
        }
        assert!((30..68).contains(&replies), "{replies} replies, and 49 are expected");
        faults.heal();
        assert_eq!(seconds_to("echo-1").await, Some(0));
        Ok(())
    };
    Test::new().hosts("echo", 2, echo).client("app", script).within(2_000 * SECOND).check(10);
    let too_much = with_db(async |faults| {
        faults.set_loss("app", "db", 101);
        Ok(())
    });
    assert!(too_much.expect_failure(1).detail.contains("a loss of 101 %: it must be from 0 to 100"));
}

#[test]
fn a_crash_undoes_a_rename_that_a_kill_keeps() {
    let test = |syncs_rename, crashes| {
        Test::new().host("db", move || serve(syncs_rename)).client("app", async move |faults| {
            put("db", "a", "1").await?;
            faults.kill("db");
            if crashes {
                faults.crash("db");
            }
            faults.restart("db").await;
            assert_eq!(get("db", "a").await?, "1");
            Ok(())
        })
    };
    test(true, true).check(50);
    test(false, false).check(50);
    let text = failure_of(&test(false, true), 50, &["crash of {db}", "has undone the", "left: \"\""]);
    // The files of the run have a tape, which plays the failure for this test and passes for the corrected one.
    let folder = text.split("files: ").nth(1).and_then(|rest| rest.split(' ').next()).unwrap();
    let read = |name: &str| {
        let called_in = std::path::PathBuf::from(std::env::var_os("PWD").unwrap_or_default());
        std::fs::read_to_string(called_in.join(folder).join(name)).unwrap()
    };
    assert!(read("test.rs").contains("my_test().check_tape(") && read("run.html").contains(r#""names":["db","app"]"#));
    assert!(read("run.html").contains(r#""kind":"panic","checker":"assertion""#));
    assert!(panic_of(|| test(false, true).check_tape(&read("tape.json"))).contains("left: \"\""));
    test(true, true).check_tape(&read("tape.json"));
    let other = Test::new().client("other", async |_| Ok(()));
    assert!(panic_of(|| other.check_tape(&read("tape.json"))).contains("with these hosts, in this order: db, app"));
}

#[test]
fn a_killed_process_closes_its_connections_and_a_crashed_host_is_silent() {
    let keeps = async || -> io::Result<()> {
        let (listener, mut all) = (TcpListener::bind("0.0.0.0:80").await?, Vec::new());
        loop {
            all.push(listener.accept().await?);
            all.last_mut().unwrap().0.write_u8(1).await?;
        }
    };
    let script = async |faults: Faults| {
        let mut stream = TcpStream::connect("web:80").await?;
        stream.read_u8().await?;
        faults.kill("web");
        assert_eq!(stream.read(&mut [0]).await?, 0);
        assert_eq!(TcpStream::connect("web:80").await.unwrap_err().kind(), ErrorKind::ConnectionRefused);
        faults.restart("web").await;
        let mut stream = TcpStream::connect("web:80").await?;
        stream.read_u8().await?;
        faults.crash("web");
        assert!(timeout(10 * SECOND, stream.read_u8()).await.is_err());
        assert_eq!(TcpStream::connect("web:80").await.unwrap_err().kind(), ErrorKind::TimedOut);
        Ok(())
    };
    Test::new().host("web", keeps).client("app", script).check(20);
}

#[test]
fn stop_waits_for_a_graceful_shutdown() {
    let test = |drains_for: Duration| {
        let server = async move || -> io::Result<()> {
            sim::signal::ctrl_c().await?;
            sleep(drains_for).await;
            Ok(())
        };
        Test::new().host("web", server).client("app", async move |faults| {
            let began = Instant::now();
            faults.stop("web").await;
            assert!((drains_for..drains_for + SECOND).contains(&began.elapsed()));
            assert_eq!(TcpStream::connect("web:80").await.unwrap_err().kind(), ErrorKind::ConnectionRefused);
            Ok(())
        })
    };
    test(3 * SECOND).check(20);
    failure_of(&test(3_600 * SECOND), 1, &["The process of {web} has not exited"]);
}

#[test]
fn a_paused_host_answers_later_and_a_broken_disk_stops_a_store() {
    let test = with_db(async |faults| {
        put("db", "a", "1").await?;
        faults.pause("db");
        assert_eq!(get("db", "a").await.unwrap_err().kind(), ErrorKind::TimedOut);
        faults.resume("db");
        for breaks in [Faults::fail_disk, Faults::fill_disk] {
            assert_eq!(get("db", "a").await?, "1");
            breaks(&faults, "db");
            assert!(put("db", "b", "2").await.is_err());
            faults.repair_disk("db");
            assert_eq!(get("db", "a").await.unwrap_err().kind(), ErrorKind::ConnectionRefused);
            faults.restart("db").await;
        }
        Ok(put("db", "b", "3").await?)
    });
    test.check(50);
}

#[test]
fn a_clock_moves_on_one_host() {
    let clock = async || {
        let began = Instant::now();
        serve_requests(move |_| async move { Ok(began.elapsed().as_secs().to_string()) }).await
    };
    let script = async |faults: Faults| {
        faults.move_clock_forward("clock-1", 60 * SECOND);
        assert_eq!((ask("clock-1", "").await?, ask("clock-2", "").await?), ("60".into(), "0".into()));
        Ok(())
    };
    Test::new().hosts("clock", 2, move |_| clock()).client("app", script).check(10);
}

#[test]
fn the_seed_orders_the_tasks_and_draws_faults_during_a_short_script() {
    let counter = async || {
        let count = std::sync::Arc::new(tokio::sync::Mutex::new(0));
        serve_requests(move |_| {
            let count = count.clone();
            async move {
                let next = *count.lock().await + 1;
                *count.lock().await = next;
                Ok(next.to_string())
            }
        })
        .await
    };
    let racing = Test::new().host("counter", counter).client("app", async |_| {
        let (one, other) = tokio::join!(ask("counter", ""), ask("counter", ""));
        assert_ne!(one?, other?);
        Ok(())
    });
    failure_of(&racing, 200, &["HELD", ".options(sim::Options::new().on_one_thread())"]);
    racing.options(sim::Options::new().on_one_thread()).check(50);
    failure_of(&with_db(async |_| Ok(put("db", "a", "1").await?)).faults(Nemesis::crashes()), 50, &["app stops"]);
}

#[test]
fn wrong_names_and_tests_that_check_nothing_are_refused() {
    let stores = || Test::new().hosts("store", 5, |_| serve(true));
    let unknown = stores().client("app", async |faults| {
        faults.crash("store-6");
        Ok(())
    });
    failure_of(&unknown, 1, &["no host is named \"store-6\". The names are: store (store-1 to store-5), app"]);
    failure_of(
        &stores().client("app", async |faults| {
            faults.kill("app");
            Ok(())
        }),
        1,
        &["cannot strike {app}"],
    );
    assert!(panic_of(|| drop(stores().host("Store-2", || serve(true)))).contains("is taken"));
    assert!(panic_of(|| drop(stores().host("a b", || serve(true)))).contains("is no host name"));
    assert!(panic_of(|| drop(stores().hosts("more", 60, |_| serve(true)))).contains("65 hosts and clients"));
    assert!(panic_of(|| drop(stores().spare("proxy"))).contains("The roles are: store"));
    assert!(panic_of(|| drop(stores().check(1))).contains("checks nothing"));
}

#[test]
fn faults_that_a_script_does_not_end_last_for_a_condition() {
    let strikes: [fn(&Faults); 7] = [
        |faults| faults.crash("db"),
        |faults| faults.kill("db"),
        |faults| faults.pause("db"),
        |faults| faults.fail_disk("db"),
        |faults| faults.fill_disk("db"),
        |faults| faults.partition("db", "monitor"),
        |faults| faults.hold("db", "monitor"),
    ];
    for strike in strikes {
        let test = with_db(async move |faults| {
            strike(&faults);
            Ok(())
        });
        let needs_db = test.clone().eventually("monitor", async || Ok(put("db", "a", "1").await?));
        failure_of(&needs_db, 1, &["The script has not ended its faults on {db"]);
        let stays_away = async || if put("db", "a", "1").await.is_ok() { Err("it is back")? } else { Ok(()) };
        test.eventually("monitor", stays_away).timeout(SECOND).faults(Nemesis::crashes()).check(4);
    }
}

#[test]
fn a_crash_by_the_seed_does_not_end_a_pause() {
    let script = async |faults: Faults| {
        faults.pause("db");
        for _ in 0..20 {
            assert!(get("db", "a").await.is_err());
        }
        Ok(())
    };
    with_db(script).faults(Nemesis::plain(&[sim::FaultClass::Crash])).check(20);
}

#[test]
fn an_error_during_a_graceful_shutdown_fails() {
    let drains = async || -> io::Result<()> {
        sim::signal::ctrl_c().await?;
        Err(io::Error::other("the last write is lost"))
    };
    let script = async |faults: Faults| {
        faults.stop("db").await;
        Ok(())
    };
    failure_of(&Test::new().host("db", drains).client("app", script), 1, &["the last write is lost"]);
}

#[test]
#[cfg(feature = "hermetic")]
fn a_clock_goes_back_to_before_the_run_and_stops_no_timer() {
    let clock = async |_| {
        sleep(SECOND / 100).await;
        Ok(std::time::UNIX_EPOCH.elapsed().unwrap().as_secs().to_string())
    };
    let script = async |faults: Faults| {
        let before: u64 = ask("clock", "").await?.parse()?;
        faults.move_clock_back("clock", 3_600 * SECOND);
        assert_eq!(ask("clock", "").await?, (before - 3_600).to_string());
        faults.restart("clock").await;
        assert_eq!(ask("clock", "").await?, (before - 3_600).to_string());
        Ok(())
    };
    Test::new().host("clock", move || serve_requests(clock)).client("app", script).check(10);
}

#[test]
fn a_tape_that_fits_several_scenarios_must_name_one() {
    type Hosts = sim::program::Process<sim::script::System>;
    let test = with_db(async |_| Ok(()));
    let (plan, decisions) = (test.scenario("first").plan(0), sim::tape::Decisions::default());
    let tape = sim::tape::Tape { scenario: "first".into(), seed: 0, expects: sim::tape::CLEAN.into(), plan, decisions };
    let (json, _second) = (tape.write::<Hosts>(), test.scenario("second"));
    sim::check_tape::<Hosts>(&json);
    let refusal = panic_of(|| sim::check_tape::<Hosts>(&json.replace("\"first\"", "\"third\"")));
    assert!(refusal.contains("in its place: first, second"), "{refusal}");
}

#[test]
fn a_script_rolls_a_disk_back_to_the_last_start_or_empties_it() {
    with_db(async |faults| {
        put("db", "key", "old").await?;
        faults.restart("db").await;
        put("db", "key", "new").await?;
        faults.kill("db");
        faults.roll_back_disk("db");
        faults.restart("db").await;
        assert_eq!(get("db", "key").await?, "old");
        faults.empty_disk("db");
        faults.restart("db").await;
        assert_eq!(get("db", "key").await?, "");
        Ok(())
    })
    .check(10);
}
