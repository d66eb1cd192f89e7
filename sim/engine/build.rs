//! Tells the crate whether it is optimised, so that a test can say when it is not.

#[expect(clippy::disallowed_methods, reason = "no run executes this")]
fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rustc-env=OPT_LEVEL={}", std::env::var("OPT_LEVEL").unwrap_or_default());
}
