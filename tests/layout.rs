//! The tests of a package are modules of one executable, so cargo does not find a new file by itself.

use std::fs;
use std::path::Path;

#[test]
fn every_file_of_tests_is_named_in_its_executable() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    for folder in ["kvstore/tests", "raft-core/tests", "scenarios/tests", "sim/tests", "tests"] {
        let main = fs::read_to_string(root.join(folder).join("main.rs")).expect("main.rs");
        for entry in fs::read_dir(root.join(folder)).expect("a folder") {
            let path = entry.expect("an entry").path();
            let is_module = path.extension().is_some_and(|end| end == "rs") || path.join("mod.rs").exists();
            let line = format!("mod {};", path.file_stem().expect("a name").display());
            let runs = !is_module || line == "mod main;" || main.lines().any(|other| other == line);
            assert!(runs, "the tests in {} never run: add `{line}` to {folder}/main.rs", path.display());
        }
    }
}
