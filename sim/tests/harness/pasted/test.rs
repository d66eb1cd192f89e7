/// It failed with election_safety/two_leaders
// The tape must be beside this file.
//
// If a module in the path of the type is private, name the type as other crates do.
// A test in `main` itself has `crate::` for `main::`. If the crate has no lib.rs, no other test can
// use it: put both files into `src`, and add `#[cfg(test)] mod test;` to main.rs.
#[test]
fn a_night_of_sleep_2a_stays_fixed() {
    sim::check_tape::<main::harness::pasted::Usurper>(include_str!("tape.json"));
}
