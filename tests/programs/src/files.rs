//! `sim::fs`, in its async and its blocking form.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind, Read, Seek, SeekFrom, Write};
use std::path::Path;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use sim::choices::Choices;
use sim::fs::{self, File, blocking};
use sim::linearizability::Outcome;
use sim::os::FileSystem;
use sim::program::{Node, Request};
use sim::{FaultClass, Nemesis};
use tokio::io::{AsyncReadExt, AsyncSeekExt, AsyncWriteExt};

use crate::case::{Command, digest};
use crate::service::{End, Service, assert_fails, calm, first_failure, note, service, transcripts};

/// The same calls on the functions of `$fs`, in the empty directory `$root`. `$wait` is `.await` or nothing.
macro_rules! script {
    ($root:expr, $($fs:ident)::+, $($wait:tt)*) => {{
        use $($fs)::+::{self as fs, File};
        let (mut lines, mut buf, root) = (Vec::new(), [0; 3], $root);
        let at = |name: &str| root.join(name);
        note!(lines, fs::read(at("a"))$($wait)*);
        note!(lines, fs::write(at("d/a"), "x")$($wait)*);
        note!(lines, fs::create_dir_all(at("d/e"))$($wait)*);
        note!(lines, fs::create_dir_all(at("d/e"))$($wait)*);
        note!(lines, fs::create_dir(at("d"))$($wait)*);
        note!(lines, fs::write(at("d/a"), "hello")$($wait)*);
        note!(lines, fs::create_dir_all(at("d/a"))$($wait)*);
        note!(lines, fs::read(at("d"))$($wait)*);
        note!(lines, fs::read(at("d/a/b"))$($wait)*);
        note!(lines, File::create(at("d"))$($wait)*.map(drop));
        note!(lines, File::create_new(at("d/a"))$($wait)*.map(drop));
        note!(lines, File::options().create(true).read(true).open(at("b"))$($wait)*.map(drop));
        note!(lines, File::options().append(true).truncate(true).open(at("d/a"))$($wait)*.map(drop));
        note!(lines, fs::copy(at("d/a"), at("b"))$($wait)*);
        note!(lines, fs::hard_link(at("b"), at("c"))$($wait)*);

        let mut file = File::options().read(true).append(true).open(at("b"))$($wait)*.unwrap();
        note!(lines, file.read_exact(&mut buf)$($wait)*.map(|_| buf));
        note!(lines, file.write_all(b"!")$($wait)*);
        note!(lines, file.flush()$($wait)*);
        note!(lines, file.stream_position()$($wait)*);
        note!(lines, file.seek(SeekFrom::End(-2))$($wait)*);
        note!(lines, file.try_clone()$($wait)*.unwrap().read(&mut buf)$($wait)*);
        note!(lines, file.read(&mut buf)$($wait)*);
        note!(lines, file.seek(SeekFrom::Current(-7))$($wait)*);
        note!(lines, fs::remove_file(at("b"))$($wait)*);
        note!(lines, file.set_len(8)$($wait)*);
        note!(lines, file.sync_all()$($wait)*);
        note!(lines, file.metadata()$($wait)*.map(|found| (found.len(), found.is_file())));
        note!(lines, fs::read_to_string(at("c"))$($wait)*);
        note!(lines, Ok(File::open(at("c"))$($wait)*.unwrap().set_len(0)$($wait)*.is_err()));

        note!(lines, fs::rename(at("c"), at("d/e"))$($wait)*);
        note!(lines, fs::rename(at("c"), at("d/a"))$($wait)*);
        note!(lines, fs::metadata(at("d/a"))$($wait)*.map(|found| found.len()));
        note!(lines, fs::canonicalize(at("d/e/../a"))$($wait)*.map(|found| found.ends_with("d/a")));
        note!(lines, fs::remove_dir(at("d"))$($wait)*);
        note!(lines, fs::remove_file(at("d"))$($wait)*);
        note!(lines, fs::remove_dir_all(at("d"))$($wait)*);
        note!(lines, fs::metadata(at("d"))$($wait)*.map(drop));
        lines
    }};
}

fn assert_as_on_linux(name: &str, real: impl FnOnce(&Path) -> Vec<String>, simulated: &[Vec<String>]) {
    let root = std::env::temp_dir().join(format!("sim-files-{name}-{}", std::process::id()));
    std::fs::create_dir(&root).unwrap();
    let real = real(&root);
    std::fs::remove_dir_all(root).unwrap();
    simulated[0].iter().zip(&real).for_each(|(simulated, real)| assert_eq!(simulated, real));
}

#[test]
#[cfg(target_os = "linux")]
fn blocking_calls_have_the_results_that_they_have_in_the_standard_library() {
    let simulated = transcripts(|| async { script!(Path::new("."), sim::fs::blocking,) });
    assert_as_on_linux("std", |root| script!(root, std::fs,), &simulated);
}

#[test]
#[cfg(target_os = "linux")]
fn async_calls_have_the_results_that_they_have_in_tokio() {
    let simulated = transcripts(|| async { script!(Path::new("/"), sim::fs, .await) });
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    assert_as_on_linux("tokio", |root| runtime.block_on(async { script!(root, tokio::fs, .await) }), &simulated);
}

#[test]
fn the_seed_chooses_the_order_of_a_directory() {
    let mut orders = transcripts(|| async {
        ["a", "b", "c"].into_iter().for_each(|name| blocking::write(name, "").unwrap());
        let (mut entries, mut names) = (fs::read_dir("/").await.unwrap(), Vec::new());
        while let Some(entry) = entries.next_entry().await.unwrap() {
            names.push(entry.path().display().to_string());
        }
        names
    });
    assert!(orders.iter().any(|order| *order != orders[0]));
    orders[0].sort();
    assert_eq!(orders[0], ["/a", "/b", "/c"]);
}

#[test]
fn a_power_failure_cuts_an_append_short_but_not_a_resize() {
    let lengths = |grow: fn(&mut FileSystem, u64)| -> BTreeSet<u64> {
        let left = |seed| {
            let mut system = FileSystem::posix();
            let file = system.create_file("/a", 0o644).unwrap();
            system.end_sync(system.begin_sync(None));
            grow(&mut system, file);
            system.fail_power(&mut Choices::new(seed).plan());
            system.metadata(file).length
        };
        (0..100).map(left).collect()
    };
    assert!(lengths(|system, file| _ = system.write(file, 0, &[1; 8_192])).len() > 2);
    assert_eq!(lengths(|system, file| system.set_length(file, 8_192).unwrap()), BTreeSet::from([0, 8_192]));
}

// ---- A register in a file ----

#[derive(Clone, Copy, PartialEq, Debug)]
enum Mistake {
    None,
    NoSyncOfFile,
    NoSyncOfDirectory,
    NoSyncAtAll,
    WritesInPlace,
    RepeatsFailedSync,
    AnswersBeforeSync,
}

/// A value fills several sectors.
const COPIES: usize = 200;

/// The body of a function that stores `$value`, in the form that `$fs` and `$wait` give.
macro_rules! store {
    ($value:expr, $mistake:expr, $fs:ident, $($wait:tt)*) => {{
        let mut file = $fs::File::options().write(true).create(true).truncate($mistake != Mistake::WritesInPlace)
            .open(if $mistake == Mistake::WritesInPlace { "value" } else { "new" })$($wait)*?;
        file.write_all(&$value.to_le_bytes().repeat(COPIES))$($wait)*?;
        match $mistake {
            Mistake::NoSyncOfFile | Mistake::NoSyncAtAll => {}
            Mistake::RepeatsFailedSync => {
                while file.sync_all()$($wait)*.is_err() {
                    tokio::time::sleep(Duration::from_millis(20)).await;
                }
            }
            _ => file.sync_all()$($wait)*?,
        }
        if $mistake != Mistake::WritesInPlace {
            $fs::rename("new", "value")$($wait)*?;
        }
        if !matches!($mistake, Mistake::NoSyncOfDirectory | Mistake::NoSyncAtAll) {
            $fs::File::open("/")$($wait)*?.sync_all()$($wait)*?;
        }
        io::Result::Ok(())
    }};
}

async fn store(node: &Node<Service<0>>, value: u64, mistake: Mistake, blocks: bool) -> io::Result<()> {
    if !blocks {
        return store!(value, mistake, fs, .await);
    }
    let work = async move { store!(value, mistake, blocking,) };
    let context = || std::task::Context::from_waker(std::task::Waker::noop());
    let task = node.spawn_blocking(move || std::pin::pin!(work).poll(&mut context()));
    let std::task::Poll::Ready(result) = task.await else { unreachable!("blocking syncs return no errors") };
    result
}

async fn register(node: Node<Service<0>>, mistake: Mistake, blocks: bool) -> End {
    let mut value = match fs::read("value").await {
        Err(error) if error.kind() == ErrorKind::NotFound => None,
        Ok(bytes) if bytes.len() == 8 * COPIES && bytes == bytes[..8].repeat(COPIES) => {
            Some(u64::from_le_bytes(bytes[..8].try_into()?))
        }
        _ => return Err("the file is torn".into()),
    };
    // A killed process may have left a rename that is not durable.
    if mistake != Mistake::NoSyncAtAll {
        File::open("/").await?.sync_all().await.expect("the disk works");
    }
    loop {
        let Request { command, client } = node.recv_request().await;
        let Command::Write(new) = command else {
            client.answer(Outcome::Found(value.map(digest)));
            continue;
        };
        value = Some(new);
        if mistake == Mistake::AnswersBeforeSync {
            client.answer(Outcome::Done);
            store(&node, new, mistake, blocks).await?;
        } else {
            store(&node, new, mistake, blocks).await?;
            client.answer(Outcome::Done);
        }
    }
}

fn under(faults: &[FaultClass]) -> Nemesis {
    Nemesis { faults: faults.to_vec(), about: faults.to_vec(), clients: (1, 2), duration: (10, 15), ..calm(1) }
}

const POWER: [FaultClass; 3] = [FaultClass::Crash, FaultClass::CrashInWrite, FaultClass::LostWrite];

fn registers(
    faults: &[FaultClass],
    mistake: Mistake,
    blocks: bool,
) -> sim::Scenario<sim::program::Process<Service<0>>> {
    service(under(faults), (mistake, blocks), move |node| register(node, mistake, blocks)).with_liveness()
}

#[test]
fn a_careful_register_survives_all_faults_of_disks() {
    use FaultClass::{DiskFull, DiskStall, IoError, Pause, ProcessCrash, ReorderedWrites, SlowDisk, TornWrite};
    let faults =
        [&POWER[..], &[ProcessCrash, IoError, DiskFull, DiskStall, SlowDisk, Pause, ReorderedWrites, TornWrite]]
            .concat();
    for blocks in [false, true] {
        let report = sim::Campaign { seeds: 0..60, jobs: 1, fail_fast: true }
            .run(&registers(&faults, Mistake::None, blocks), |_| true)
            .unwrap();
        assert_eq!(report.failures, []);
        assert!([FaultClass::CrashInWrite, IoError, DiskFull].iter().all(|class| report.totals.faults[*class] > 0));
    }
}

#[test]
fn each_missing_sync_is_found_in_both_forms() {
    for blocks in [false, true] {
        for (mistake, word) in [
            (Mistake::NoSyncOfFile, "the file is torn"),
            (Mistake::NoSyncOfDirectory, "linearizability"),
            (Mistake::WritesInPlace, "the file is torn"),
            (Mistake::AnswersBeforeSync, "linearizability"),
        ] {
            println!("{mistake:?}, blocking: {blocks}");
            assert_fails(&registers(&POWER, mistake, blocks), 200, &[word]);
        }
    }
}

#[test]
fn a_killed_process_loses_nothing() {
    assert_eq!(first_failure(&registers(&[FaultClass::ProcessCrash], Mistake::NoSyncAtAll, false), 20), None);
    assert!(first_failure(&registers(&POWER, Mistake::NoSyncAtAll, false), 20).is_some());
}

#[test]
fn a_sync_after_one_that_has_failed_does_not_store_its_pages() {
    let faults = [&POWER[..], &[FaultClass::IoError]].concat();
    assert_eq!(first_failure(&registers(&POWER, Mistake::RepeatsFailedSync, false), 20), None);
    assert!(first_failure(&registers(&faults, Mistake::RepeatsFailedSync, false), 300).is_some());
}

#[test]
fn nothing_after_a_blocking_sync_reaches_the_disk_before_it() {
    static CUT_SHORT: AtomicU32 = AtomicU32::new(0);
    let scenario = service::<0, _>(under(&[&POWER[..], &[FaultClass::ProcessCrash]].concat()), (), async |node| {
        let open = |name| blocking::File::options().append(true).create(true).open(name);
        let (mut first, mut second) = (open("first")?, open("second")?);
        let lengths = [first.metadata()?.len(), second.metadata()?.len()];
        assert!(lengths[0] >= lengths[1], "{lengths:?}");
        CUT_SHORT.fetch_add(u32::from(lengths[0] % 3 != 0), Ordering::Relaxed);
        first.set_len(lengths[0].next_multiple_of(3))?;
        first.sync_all()?;
        blocking::File::open("/")?.sync_all()?;
        loop {
            for _ in 0..3 {
                first.write_all(b"x")?;
                first.sync_all()?;
                second.set_len(first.metadata()?.len())?;
                second.flush()?;
            }
            node.sleep(Duration::from_millis(30)).await;
        }
    });
    assert_eq!(first_failure(&scenario, 100), None);
    assert!(CUT_SHORT.load(Ordering::Relaxed) > 0, "no crash has come between two syncs of one step");
}

#[test]
fn blocking_work_takes_the_time_of_its_syncs() {
    let scenario = service::<0, _>(under(&[FaultClass::LostWrite]), (), async |node| {
        let began = node.now();
        fs::spawn_blocking(|| blocking::File::open("/")?.sync_all()).await??;
        Err(format!("it has taken time: {}", node.now() - began >= Duration::from_micros(10)).into())
    });
    for seed in 0..8 {
        let failure = sim::run::run_seed(&scenario, seed).unwrap().failure.unwrap();
        assert!(failure.detail.contains("it has taken time: true"), "{}", failure.detail);
    }
}

#[test]
fn destructors_change_no_file_in_a_crash() {
    struct Farewell;
    impl Drop for Farewell {
        fn drop(&mut self) {
            let _ = blocking::write("forbidden", "");
        }
    }
    let scenario = service::<0, _>(under(&[FaultClass::ProcessCrash]), (), async |_| {
        let _farewell = Farewell;
        std::future::pending().await
    });
    assert_eq!(first_failure(&scenario, 5), None);
}
