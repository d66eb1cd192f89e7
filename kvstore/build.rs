//! Finds the text for `--version`. Also lets `cargo test` run more tests at once than there are processors.
//!
//! The tests of real servers mostly wait for timeouts. Cargo passes the variable to the tests of this package only: those of
//! other packages keep the processors busy, and some have time limits. `--test-threads` overrides it.

mod full_version;

const LEAST_THREADS: usize = 6;

fn main() {
    // With the commit, cargo rebuilds the library after each commit. So only a release build of the server names it.
    let is_release = std::env::var_os("PROFILE").is_some_and(|profile| profile == "release");
    full_version::set(is_release && std::env::var_os("CARGO_FEATURE_SERVER").is_some());
    println!("cargo::rerun-if-env-changed=RUST_TEST_THREADS");
    let has_few_processors = std::thread::available_parallelism().is_ok_and(|count| count.get() < LEAST_THREADS);
    if has_few_processors && std::env::var_os("RUST_TEST_THREADS").is_none() {
        println!("cargo::rustc-env=RUST_TEST_THREADS={LEAST_THREADS}");
    }
}
