//! `sim::fs` gives the results of `tokio::fs` on Linux, for seeded sequences of calls.

use std::io::{self, IoSlice, SeekFrom};
use std::sync::Arc;

use rand_08::rngs::StdRng;
use rand_08::seq::SliceRandom;
use rand_08::{Rng, SeedableRng};
use sim::Test;
use tokio::io::{AsyncReadExt, AsyncSeekExt, AsyncWriteExt};

const CALLS: usize = 60;
const NAMES: [&str; 12] = ["a", "b", "d", "e", "d/a", "d/e", "d/e/a", "a/x", "a/", "d/", "d/../b", "d/./a"];

/// A call, and its result without the text of an error.
fn line<T: std::fmt::Debug>(call: String, result: io::Result<T>) -> String {
    // The standard library has no public kind for `EBADF`.
    let kind = |error: io::Error| format!("{:?}", error.kind()).replace("Uncategorized", "Other");
    format!("{call} = {:?}", result.map_err(kind))
}

/// Defines a function that makes the calls of a seed in the folder `top`, with the module `$fs`.
macro_rules! player {
    ($name:ident, $fs:path) => {
        async fn $name(top: &str, seed: u64) -> Vec<String> {
            use $fs as fs;
            let (mut random, mut lines, mut open) = (StdRng::seed_from_u64(seed), Vec::new(), None::<fs::File>);
            fs::create_dir_all(top).await.unwrap();
            for _ in 0..CALLS {
                let [one, other] = [(); 2].map(|()| *NAMES.choose(&mut random).unwrap());
                let ([from, to], number) =
                    ([one, other].map(|name| format!("{top}/{name}")), random.gen_range(0..64_u8));
                let (bytes, has) = (vec![number; usize::from(number % 7)], |bit: u8| number >> bit & 1 == 1);
                lines.push(match (random.gen_range(0..24), &mut open) {
                    (0 | 1, _) => line(format!("write {one} {bytes:?}"), fs::write(from, &bytes).await),
                    (2, _) => line(format!("read {one}"), fs::read(from).await),
                    (3, _) => line(format!("copy {one} {other}"), fs::copy(from, to).await),
                    // Versions of Linux differ in which of two errors they return.
                    (4, _)
                        if !(other.ends_with('/') && one.starts_with(other)
                            || one.ends_with('/') && other.starts_with(one)) =>
                    {
                        line(format!("rename {one} {other}"), fs::rename(from, to).await)
                    }
                    (5, _) => line(format!("hard_link {one} {other}"), fs::hard_link(from, to).await),
                    (6, _) => line(format!("remove_file {one}"), fs::remove_file(from).await),
                    (7, _) => line(format!("create_dir {one}"), fs::create_dir(from).await),
                    (8, _) => line(format!("create_dir_all {one}"), fs::create_dir_all(from).await),
                    (9, _) => line(format!("remove_dir {one}"), fs::remove_dir(from).await),
                    (10, _) => line(format!("remove_dir_all {one}"), fs::remove_dir_all(from).await),
                    (11, _) => line(format!("try_exists {one}"), fs::try_exists(from).await),
                    (12, _) => {
                        let length = fs::metadata(from).await.map(|found| found.is_file().then(|| found.len()));
                        line(format!("metadata {one}"), length)
                    }
                    (13, _) => {
                        let list = async {
                            let (mut entries, mut names) = (fs::read_dir(from).await?, Vec::new());
                            while let Some(entry) = entries.next_entry().await? {
                                names.push(entry.file_name());
                            }
                            names.sort();
                            Ok(names)
                        };
                        line(format!("read_dir {one}"), list.await)
                    }
                    (4 | 14, _) | (_, None) => {
                        let mut options = fs::File::options();
                        options.read(has(0)).write(has(1)).append(has(2)).create(has(3)).truncate(has(4) && has(1));
                        let result = options.create_new(has(5) && has(4)).open(&from).await;
                        // What a position means in a directory depends on the file system.
                        let is_file = fs::metadata(from).await.is_ok_and(|found| found.is_file());
                        line(format!("open {one} {number:06b}"), result.map(|file| open = is_file.then_some(file)))
                    }
                    (15 | 16, Some(file)) => {
                        line(format!("file.write {bytes:?}"), file.write(&bytes).await)
                            + &line(", flush".into(), file.flush().await)
                    }
                    (17, Some(file)) => {
                        let written = file.write_vectored(&[IoSlice::new(&bytes), IoSlice::new(b"end")]).await;
                        line(format!("file.write_vectored {bytes:?}"), written)
                            + &line(", flush".into(), file.flush().await)
                    }
                    (18 | 19, Some(file)) => {
                        let mut buffer = vec![0; 1 + usize::from(number % 8)];
                        let result = file.read(&mut buffer).await.map(|count| buffer[..count].to_vec());
                        line(format!("file.read {}", buffer.len()), result)
                    }
                    (20 | 21, Some(file)) => {
                        let by = i64::from(number % 16) - 8;
                        let to = [SeekFrom::Start(by as u64), SeekFrom::Current(by), SeekFrom::End(by)]
                            [usize::from(number % 3)];
                        line(format!("file.seek {to:?}"), file.seek(to).await)
                    }
                    (22, Some(file)) => line(format!("file.set_len {number}"), file.set_len(number.into()).await),
                    (_, Some(file)) => {
                        let length = file.metadata().await.map(|found| found.len());
                        line("file.sync_all".into(), file.sync_all().await) + &line(", length".into(), length)
                    }
                });
            }
            lines
        }
    };
}

player!(with_tokio, tokio::fs);
player!(with_sim, sim::fs);

/// `FILE_SEQUENCES=20000` compares more.
#[test]
#[allow(clippy::disallowed_methods, reason = "the variable only chooses the number of sequences")]
fn seeded_calls_on_files_have_the_results_of_tokio() {
    let count = std::env::var("FILE_SEQUENCES").map_or(100, |count| count.parse().unwrap());
    let top = std::env::temp_dir().join(format!("raft-sim-file-sequences-{}", std::process::id()));
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    for seed in 0..count {
        let real = Arc::new(runtime.block_on(with_tokio(top.to_str().unwrap(), seed)));
        std::fs::remove_dir_all(&top).unwrap();
        let test = Test::new().client("app", async move |_| {
            let simulated = with_sim("/top", seed).await;
            match (0..CALLS).find(|place| simulated[*place] != real[*place]) {
                Some(place) => {
                    Err(format!("{}\nbut sim::fs has: {}", real[..=place].join("\n"), simulated[place]).into())
                }
                None => Ok(()),
            }
        });
        let failure = sim::run_seed(&test.scenario("files"), seed).unwrap().failure;
        assert!(failure.is_none(), "sequence {seed}: {}", failure.unwrap().detail);
    }
}
