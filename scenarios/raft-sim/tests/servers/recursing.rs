//! Overflows its stack. Rust then aborts in a handler, on another stack.

#[inline(never)]
fn compact(depth: &u64) -> u64 {
    if *depth == 0 { 0 } else { compact(std::hint::black_box(&(depth + 1))) / 3 } /* compact */
}

fn main() {
    println!("{}", compact(&1));
}
