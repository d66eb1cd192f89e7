//! Finds out whether the code that runs spend their time in is optimised. No run depends on the result.

use std::hint::black_box;
use std::time::{Duration, Instant};

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};

/// True if this crate is compiled with optimisation.
pub fn is_engine_optimised() -> bool {
    env!("OPT_LEVEL") != "0"
}

/// True if `rand_chacha` is compiled with optimisation. Only for an optimised engine.
///
/// Cargo tells a crate nothing of how its dependencies are compiled. So this compares the time of a random byte with
/// that of a multiplication. Optimised, the two are about equal. Unoptimised, the byte takes a hundred times as long.
pub fn are_random_numbers_optimised() -> bool {
    const BYTES: usize = 1_024;
    let mut random = ChaCha8Rng::seed_from_u64(0);
    let of_bytes = shortest_time(&mut || random.fill_bytes(black_box(&mut [0; BYTES])));
    let of_products = shortest_time(&mut || _ = (0..BYTES).fold(3_u64, |it, _| black_box(it.wrapping_mul(it))));
    of_bytes <= 10 * of_products
}

/// The shortest of several tries, since the system may interrupt some.
#[expect(clippy::disallowed_methods, reason = "only a hint depends on this time")]
fn shortest_time(work: &mut dyn FnMut()) -> Duration {
    let mut time = || {
        let start = Instant::now();
        work();
        start.elapsed()
    };
    (0..16).map(|_| time()).min().unwrap_or_default()
}
