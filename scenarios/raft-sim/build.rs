//! Finds the text for `--version`.

#[path = "../../kvstore/full_version.rs"]
mod full_version;

fn main() {
    full_version::set(true);
}
