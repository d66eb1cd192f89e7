//! Finds the text for `--version`.

// The file here is a symbolic link, which `cargo package` follows. A checkout on Windows may have no such links.
#[cfg_attr(windows, path = "../../kvstore/full_version.rs")]
mod full_version;

fn main() {
    full_version::set(true);
}
