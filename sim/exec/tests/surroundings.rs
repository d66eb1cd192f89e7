//! A seed is the same run in another folder, with another `PATH`, as another user, and under an outer seccomp filter.

use std::fs::{self, File};
use std::os::unix::fs::{PermissionsExt, symlink};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;
use std::time::SystemTime;

use sim::run::{World, finish};

use crate::c_program::CProgram;

const FILE: &str = "nodes = 1\ncommand = './program {dir}/data'\ntimeout = '1s'\n\
    workload = { protocol = 'redis', port = 1 }\nfaults = { classes = [] }";
/// Names the cluster file for [`prints_the_run_of_a_file`].
const VARIABLE: &str = "SURROUNDINGS_FILE";

/// The part of the next test that needs a process of its own.
#[test]
fn prints_the_run_of_a_file() {
    let Some(file) = std::env::var_os(VARIABLE) else { return };
    let mut world = World::new(sim_exec::scenario(file).unwrap().plan(1), 1).unwrap() as World<sim_exec::Server>;
    finish(&mut world);
    let failure = world.failure().unwrap();
    assert!(
        failure.detail.contains("exit code 0") && failure.detail.contains("system(\"helper\") is 0"),
        "{failure:?}"
    );
    println!("\nthe run has the hash {:x}", world.trace_hash());
}

#[test]
fn a_seed_does_not_depend_on_its_surroundings() {
    if !sim_exec::is_available() {
        return;
    }
    let program = CProgram::compile("simulated/surroundings.c");
    // Another user must be able to reach all of it.
    let top = std::env::temp_dir().join(format!("raft-sim-surroundings-{}", std::process::id()));
    let copy = |from: &Path, to: &Path| assert!(Command::new("cp").args([from, to]).status().unwrap().success());
    let hash_in = |name: &str, is_other: bool| {
        let (folder, tests) = (top.join(name), top.join("tests"));
        fs::create_dir_all(folder.join("bin")).unwrap();
        copy(&program.path(), &folder);
        copy(&std::env::current_exe().unwrap(), &tests);
        symlink("/bin/true", folder.join("bin/helper")).unwrap();
        fs::write(folder.join("cluster.toml"), FILE).unwrap();
        let data = File::create(folder.join("data")).unwrap();
        let (mut command, mut path) = (Command::new(&tests), format!("{}/bin:/usr/bin:/bin", folder.display()));
        if is_other {
            data.set_modified(SystemTime::UNIX_EPOCH).unwrap();
            data.set_permissions(fs::Permissions::from_mode(0o664)).unwrap();
            path = format!("{}:{path}:/sbin", top.display());
            command = Command::new(folder.join("program"));
            command.arg("outer").arg(&tests);
            if std::os::unix::fs::chown(&folder, Some(4_321), None).is_ok() {
                command.uid(4_321).gid(4_321);
            }
        }
        command.args(["--exact", "surroundings::prints_the_run_of_a_file", "--nocapture"]).current_dir(&folder);
        let output = command.env(VARIABLE, folder.join("cluster.toml")).env("PATH", path).output().unwrap();
        let text = String::from_utf8_lossy(&output.stdout);
        let hash = text.lines().find(|line| line.starts_with("the run has")).map(str::to_owned);
        hash.unwrap_or_else(|| panic!("{text}{}", String::from_utf8_lossy(&output.stderr)))
    };
    assert_eq!(hash_in("a", false), hash_in("much/further/away", true));
    fs::remove_dir_all(top).unwrap();
}
