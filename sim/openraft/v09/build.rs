//! Most source files of this crate are those of `sim-openraft`. This condition selects their few lines for openraft 0.9.

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rustc-check-cfg=cfg(openraft_09)");
    println!("cargo::rustc-cfg=openraft_09");
}
