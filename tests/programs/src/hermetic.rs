//! With the feature `hermetic`, the clock and the randomness of the standard library belong to the run.
// These programs use on purpose what the project itself must not.
#![allow(clippy::disallowed_methods, clippy::disallowed_types)]

use std::collections::{BTreeSet, HashMap, HashSet};
use std::future::pending;
use std::hash::{BuildHasher, RandomState};
use std::io::Read;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{LazyLock, Mutex};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use sim::program::Process;
use sim::run::{World, record_seed, run_plan, run_seed, run_tape};
use sim::shrink::{Shrinking, shrink_seed};
use sim::{Campaign, FaultClass, Nemesis, NodeId};

use crate::case::{Case, End, Plain, Tokio, case, case_under, fails_with, in_child};
use crate::scripted::{Script, Scripted, scripted};

const MS: Duration = Duration::from_millis(1);

fn bytes(fill: impl FnOnce(&mut [u8])) -> u64 {
    let mut bytes = [0; 8];
    fill(&mut bytes);
    u64::from_le_bytes(bytes)
}

type Source = (&'static str, fn() -> u64);

const SOURCES: [Source; 17] = [
    ("RandomState", || RandomState::new().hash_one(0)),
    ("getrandom 0.1", || bytes(|bytes| getrandom_01::getrandom(bytes).unwrap())),
    ("getrandom 0.2", || bytes(|bytes| getrandom_02::getrandom(bytes).unwrap())),
    ("getrandom 0.3", || getrandom_03::u64().unwrap()),
    ("getrandom 0.4", || getrandom_04::u64().unwrap()),
    ("rand 0.8", rand_08::random),
    ("rand 0.9", rand_09::random),
    ("rand 0.10", rand_10::random),
    ("uuid v4", || uuid::Uuid::new_v4().as_u64_pair().1),
    ("uuid v7", || uuid::Uuid::new_v7(uuid::Timestamp::now(uuid::NoContext)).as_u64_pair().1),
    ("urandom", || bytes(|bytes| std::fs::File::open("/dev/urandom").unwrap().read_exact(bytes).unwrap())),
    ("random", || bytes(|bytes| std::fs::File::open("/dev/random").unwrap().read_exact(bytes).unwrap())),
    // SAFETY: the pointer and the length are those of a slice.
    ("getentropy", || bytes(|bytes| _ = unsafe { libc::getentropy(bytes.as_mut_ptr().cast(), bytes.len()) })),
    // SAFETY: the pointer and the length are those of a slice.
    ("arc4random_buf", || bytes(|bytes| unsafe { arc4random_buf(bytes.as_mut_ptr().cast(), bytes.len()) })),
    ("arc4random", || u64::from(arc4random()) << 32 | u64::from(arc4random())),
    ("arc4random_uniform", || u64::from(arc4random_uniform(1 << 31)) << 32 | u64::from(arc4random_uniform(1 << 31))),
    ("fread", || bytes(read_with_libc)),
];

unsafe extern "C" {
    safe fn arc4random() -> u32;
    safe fn arc4random_uniform(bound: u32) -> u32;
    fn arc4random_buf(buffer: *mut libc::c_void, length: usize);
    safe fn timespec_get(time: &mut libc::timespec, base: libc::c_int) -> libc::c_int;
}

fn read_with_libc(bytes: &mut [u8]) {
    // SAFETY: the stream is open, and the pointer and the length are those of a slice.
    unsafe {
        let stream = libc::fopen(c"/dev/urandom".as_ptr(), c"rb".as_ptr());
        assert_eq!(libc::fread(bytes.as_mut_ptr().cast(), bytes.len(), 1, stream), 1);
        libc::fclose(stream);
    }
}

#[test]
fn each_source_of_entropy_depends_on_the_seed_the_node_and_its_start() {
    static DRAWN: Mutex<Vec<u64>> = Mutex::new(Vec::new());
    for (name, source) in SOURCES {
        let scenario = case("entropy", move |_: Plain| async move {
            DRAWN.lock().unwrap().extend([source(), source()]);
            pending().await
        });
        let draw = |seed| {
            run_plan::<Process<Case<false>>>(&scenario.plan(seed), seed).unwrap();
            std::mem::take(&mut *DRAWN.lock().unwrap())
        };
        let (first, outside, again, other) = (draw(1), source(), draw(1), draw(2));
        assert_eq!(first, again, "{name}");
        let all = [first, other, vec![outside, source()]].concat();
        assert_eq!(all.iter().collect::<BTreeSet<_>>().len(), all.len(), "{name}");
    }
}

/// Sends to a peer that a hash set and `rand::rng` choose.
async fn gossips(node: Tokio) -> End {
    loop {
        let peers: HashSet<NodeId> = node.peers().collect();
        peers.into_iter().take(1).for_each(|peer| node.send(peer, rand_10::random()));
        tokio::time::sleep(rand_10::random_range(50..150) * MS).await;
    }
}

#[test]
fn campaigns_single_runs_and_records_agree() {
    let scenario = case("gossip", gossips);
    let campaign = |seeds, jobs| Campaign { seeds, jobs, fail_fast: true }.run(&scenario, |_| true).unwrap();
    assert_eq!(campaign(0..6, 1).trace_hash, campaign(0..6, 2).trace_hash);
    let report = run_seed(&scenario, 3).unwrap();
    assert_eq!((report.trace_hash, &report.failure), (campaign(3..4, 1).trace_hash, &None));
    assert_eq!(record_seed(&scenario, 3).unwrap().1, report);
    assert_eq!(sim::states::of_seed(&scenario, 3).unwrap().0, report);
}

#[test]
fn two_processes_agree() {
    let hash = || run_seed(&case("gossip-twice", gossips), 5).unwrap().trace_hash;
    assert!(in_child(120, || println!("hash {}", hash())).1.contains(&format!("hash {}", hash())));
}

#[test]
fn descriptions_and_steps_by_hand_do_not_change_the_order_of_hash_maps() {
    let scenario = scripted(Script::HashOrder);
    let (report, (recorded, _)) = (run_seed(&scenario, 0).unwrap(), record_seed(&scenario, 0).unwrap());
    assert_eq!((recorded.trace_hash(), &report.failure), (report.trace_hash, &None));
    let mut world = World::<Scripted>::new(scenario.plan(0), 0).unwrap();
    while world.step() {
        drop(HashSet::from([1]));
    }
    assert_eq!(world.trace_hash(), report.trace_hash);
}

#[test]
fn a_recorded_program_on_tokio_keeps_its_nodes() {
    let scenario = case_under(Nemesis::network(), "keeps-nodes", |node: Tokio| async move {
        node.send(node.peers().collect::<HashSet<_>>().into_iter().next().unwrap_or(node.id()), 0);
        pending().await
    });
    for seed in 0..3 {
        assert!(record_seed(&scenario, seed).unwrap().0.node(NodeId(0)).is_some());
    }
}

#[test]
fn a_failure_that_needs_an_order_of_a_hash_map_is_shrunk_and_replayed() {
    let scenario = case("rare-order", |node: Plain| async move {
        node.peers().for_each(|peer| node.send(peer, 0));
        loop {
            node.recv().await;
            if (0..20).collect::<HashSet<u8>>().into_iter().next() == Some(7) && rand_10::random() {
                return Err("the rare order".into());
            }
        }
    });
    let seed = (0..100).find(|seed| run_seed(&scenario, *seed).unwrap().failure.is_some()).unwrap();
    let shrunk = shrink_seed(&scenario, seed, &Shrinking { jobs: 2, ..Shrinking::usual() }).unwrap().unwrap();
    assert!(shrunk.failure.detail.contains("the rare order") && shrunk.steps.1 < shrunk.steps.0);
    assert_eq!(run_tape::<Process<Case<false>>>(&shrunk.tape).unwrap().failure, Some(shrunk.failure));
}

#[test]
fn a_static_that_is_initialised_on_first_use_is_no_divergence() {
    static TABLE: LazyLock<HashMap<u8, u64>> = LazyLock::new(|| HashMap::from([(0, rand_10::random())]));
    sim::check(&case("lazy", |node| (TABLE.len(), gossips(node)).1), 2);
}

#[test]
fn a_failure_that_a_static_hides_from_the_first_run_is_reported_as_itself() {
    static STARTS: AtomicU64 = AtomicU64::new(0);
    let scenario = case("hidden", |node: Tokio| async move {
        assert!(node.id().0 > 0 || STARTS.fetch_add(1, Relaxed) == 0, "all runs but the first");
        std::future::pending().await
    });
    let failure = run_seed(&scenario, 0).unwrap().failure.unwrap();
    assert_eq!(failure.kind, sim::FailureKind::Crash, "{failure:?}");
}

#[test]
fn a_static_that_changes_with_each_run_is_a_divergence() {
    static STARTS: AtomicU64 = AtomicU64::new(0);
    let scenario = case("counting", |node: Tokio| async move {
        node.sleep(MS * (STARTS.fetch_add(1, Relaxed) % 101) as u32).await;
        gossips(node).await
    });
    fails_with(&scenario, 1, &["usual causes", "static"]);
}

#[test]
fn a_bug_behind_instant_is_found() {
    fails_with(&scripted(Script::Expires), 5, &["expired"]);
}

#[test]
fn instant_agrees_with_timers_under_all_faults() {
    let scenario = case_under(Nemesis::raft(), "timers", |node: Tokio| async move {
        for turn in 0.. {
            let began = Instant::now();
            if turn % 2 == 0 {
                node.sleep(70 * MS).await
            } else {
                tokio::time::sleep(70 * MS).await
            }
            assert!(began.elapsed() >= 70 * MS, "{:?}", began.elapsed());
            assert_eq!(Instant::now(), tokio::time::Instant::now().into_std());
        }
        Ok(())
    });
    sim::check(&scenario, 10);
}

#[test]
fn a_clock_that_is_set_back_reaches_system_time_and_not_instant() {
    let scenario = case_under(Nemesis::plain(&[FaultClass::ClockBackward]), "back", |node: Plain| async move {
        loop {
            let (wall, steady) = (SystemTime::now(), Instant::now());
            assert_eq!(wall.duration_since(UNIX_EPOCH).unwrap().as_secs() / 86_400, 21_915, "2030-01-01");
            std::mem::forget(node.recv_request().await);
            assert!(Instant::now() >= steady);
            wall.elapsed().map_err(|_| "the wall clock runs back")?;
        }
    });
    let report = Campaign { seeds: 0..100, jobs: 1, fail_fast: true }.run(&scenario, |_| true).unwrap();
    assert!(report.failures[0].1.detail.contains("the wall clock runs back"), "{:?}", report.failures);
}

#[test]
fn a_run_begins_at_the_date_of_its_scenario_and_a_tape_keeps_that() {
    let scenario = case("date", |node: Plain| async move {
        // A tape is refused if no node starts with its settings.
        node.sleep(MS).await;
        Err(format!("it is day {}", UNIX_EPOCH.elapsed().unwrap().as_secs() / 86_400))
    });
    let plan = scenario.with_date(UNIX_EPOCH + Duration::from_secs(20_000 * 86_400)).plan(1);
    let tape =
        sim::tape::Tape { scenario: "date".into(), seed: 1, expects: String::new(), plan, decisions: <_>::default() };
    let stored = sim::tape::Tape::read::<Process<Case<false>>>(&tape.write::<Process<Case<false>>>()).unwrap();
    assert!(run_tape::<Process<Case<false>>>(&stored).unwrap().failure.unwrap().detail.contains("it is day 20000"));
}

#[test]
fn a_loop_that_waits_for_instant_ends() {
    let scenario = case("spins", |_: Plain| async {
        let began = Instant::now();
        while began.elapsed() < MS {}
        Err("it has ended".into())
    });
    assert!(run_seed(&scenario, 1).unwrap().failure.unwrap().detail.contains("it has ended"));
}

#[test]
fn every_machine_has_four_processors_and_the_time_of_the_run_in_c() {
    let scenario = case("machine", |_: Plain| async {
        assert_eq!(std::thread::available_parallelism().unwrap().get(), 4);
        let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
        assert_eq!(timespec_get(&mut time, 1), 1);
        assert_eq!(Duration::new(time.tv_sec as u64, time.tv_nsec as u32), UNIX_EPOCH.elapsed().unwrap());
        pending().await
    });
    assert_eq!(run_seed(&scenario, 1).unwrap().failure, None);
}

#[test]
fn a_node_cannot_change_real_files() {
    use std::fs;
    static FOLDER: LazyLock<PathBuf> =
        LazyLock::new(|| std::env::temp_dir().join(format!("real-files-{}", std::process::id())));
    static OPEN: LazyLock<fs::File> = LazyLock::new(|| fs::File::open(FOLDER.join("old")).unwrap());
    fs::create_dir_all(FOLDER.join("empty")).unwrap();
    fs::write(FOLDER.join("old"), "kept").unwrap();
    LazyLock::force(&OPEN);
    let changes: [fn() -> std::io::Result<()>; 12] = [
        || fs::write(FOLDER.join("new"), "text"),
        || fs::File::options().append(true).open(FOLDER.join("old")).map(drop),
        || fs::rename(FOLDER.join("old"), FOLDER.join("new")),
        || fs::hard_link(FOLDER.join("old"), FOLDER.join("new")),
        || fs::remove_file(FOLDER.join("old")),
        || fs::create_dir_all(FOLDER.join("new/inner")),
        || fs::remove_dir(FOLDER.join("empty")),
        || fs::remove_dir_all(&*FOLDER),
        || OPEN.sync_data(),
        || OPEN.set_len(0),
        || OPEN.set_modified(UNIX_EPOCH),
        || fs::set_permissions(FOLDER.join("old"), OPEN.metadata()?.permissions()),
    ];
    for (number, change) in changes.into_iter().enumerate() {
        let scenario = case("changes files", move |_: Plain| async move {
            drop(change());
            pending().await
        });
        let detail = run_seed(&scenario, 1).unwrap().failure.unwrap_or_else(|| panic!("change {number} passes")).detail;
        assert!(detail.contains(" changes a real file, as `std::fs` does") && detail.contains("sim::fs"), "{detail}");
    }
    let scenario =
        case("changes files", |_: Plain| async { fs::write(FOLDER.join("new"), "").map_err(|_| String::new()) });
    fails_with(&scenario, 1, &["changes a real file", FOLDER.join("new").to_str().unwrap()]);
    assert_eq!((fs::read_dir(&*FOLDER).unwrap().count(), fs::read(FOLDER.join("old")).unwrap()), (2, b"kept".to_vec()));
    fs::remove_dir_all(&*FOLDER).unwrap();
}

#[test]
fn a_node_may_read_real_files_and_a_failure_names_them() {
    const MANIFEST: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/Cargo.toml");
    let reads = |fails: bool| {
        case("reads files", move |_: Plain| async move {
            std::fs::write("/dev/null", std::fs::read(MANIFEST).unwrap()).unwrap();
            assert!(std::fs::canonicalize("/absent/link").is_err());
            assert!(Path::new("/absent/state").exists() || !fails, "the state is lost");
            pending().await
        })
    };
    assert_eq!(run_seed(&reads(false), 1).unwrap().failure, None);
    fails_with(&reads(true), 1, &["the state is lost", "real paths", MANIFEST, "/absent/link", "  /absent/state\n"]);
}

#[test]
fn everything_is_real_outside_of_nodes() {
    let (began, mut world) = (Instant::now(), World::<Scripted>::new(scripted(Script::Expires).plan(0), 0).unwrap());
    world.step();
    std::thread::spawn(|| std::thread::sleep(5 * MS)).join().unwrap();
    std::net::UdpSocket::bind("127.0.0.1:0").unwrap();
    assert!(began.elapsed() >= 5 * MS);
    let key_after_step = || {
        World::<Scripted>::new(scripted(Script::Expires).plan(0), 0).unwrap().step();
        RandomState::new().hash_one(0)
    };
    assert_ne!(key_after_step(), key_after_step());
}

#[test]
fn the_real_machine_is_refused_even_if_the_program_ignores_the_error() {
    let refused: [(&str, fn()); 6] = [
        ("n1 starts a real thread", || drop(std::thread::spawn(|| {}))),
        ("n1 starts a real thread", || drop(std::thread::Builder::new().spawn(|| {}))),
        ("n1 starts a real thread", || drop(tokio::task::spawn_blocking(|| {}))),
        ("n1 opens a real socket", || drop(std::net::UdpSocket::bind("127.0.0.1:0"))),
        ("n1 blocks its thread", || std::thread::sleep(Duration::from_secs(3_600))),
        ("n1 blocks its thread", || _ = std::sync::mpsc::channel::<()>().1.recv_timeout(Duration::from_secs(3_600))),
    ];
    for (words, action) in refused {
        let scenario = case("refused", move |node: Tokio| async move {
            if node.id().0 == 0 {
                action();
            }
            pending().await
        });
        let detail = run_seed(&scenario, 1).unwrap().failure.expect(words).detail;
        assert!(detail.starts_with(words) && detail.contains("Node"), "{detail}");
    }
}
