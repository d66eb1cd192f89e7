//! A tape runs the programs of the checkout that it is in.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::ExitCode;

use sim::plan::Clients;
use sim::tape::{CLEAN, Tape};
use sim_exec::Server;

use crate::servers::{folder, run_command};

const CORRECT: &str = "exec sleep 1000";
const CRASHES: &str = "exit 1";

/// Makes a checkout whose server is a shell script.
fn checkout(name: &str, script: &str) {
    let root = folder().join(name);
    [".git", "bin", "deploy", "bugs"].iter().for_each(|name| fs::create_dir_all(root.join(name)).expect("a folder"));
    let file = "nodes = 1\ncommand = '../bin/server {dir}'\ntimeout = '1s'\n\
        workload = { protocol = 'redis', port = 1 }\nfaults = { classes = [] }";
    fs::write(root.join("deploy/store.toml"), file).expect("a file");
    fs::write(root.join("bin/server.sh"), script).expect("a file");
    // A file that this process has written cannot be executed while the child of another test has its descriptor.
    let mut write = std::process::Command::new("sh");
    write.args(["-c", "(echo '#!/bin/sh'; cat server.sh) > server"]).current_dir(root.join("bin"));
    assert!(write.status().expect("a shell").success());
    fs::set_permissions(root.join("bin/server"), fs::Permissions::from_mode(0o755)).expect("a file");
}

/// Makes the checkouts `a` and `further/away` with these servers. Both get a tape of the first, after an `edit` of its
/// settings.
fn two_checkouts([first, second]: [&str; 2], edit: impl Fn(&mut serde_json::Value)) {
    let _ = fs::remove_dir_all(folder());
    checkout("a", first);
    checkout("further/away", second);
    let mut plan = sim_exec::scenario(folder().join("a/deploy/store.toml")).expect("the file is valid").plan(1);
    (plan.clients, plan.recovery) = (Clients::Closed { count: 0, think_ns: (1, 1), timeout_ns: 1 }, None);
    let tape = Tape {
        scenario: "cluster".to_owned(),
        seed: 1,
        expects: CLEAN.to_owned(),
        plan,
        decisions: Default::default(),
    };
    let mut json: serde_json::Value = tape.write::<Server>().parse().expect("JSON");
    edit(&mut json["plan"]["settings"]);
    for name in ["a", "further/away"] {
        fs::write(folder().join(name).join("bugs/tape.json"), json.to_string()).expect("a file");
    }
}

/// Writes the first checkout as `root`, and notes that the command ran inside it.
fn rooted_at(root: &str, settings: &mut serde_json::Value) {
    let written = settings["dir"].as_str().and_then(|dir| dir.strip_suffix("/deploy")).expect("a folder");
    *settings = settings.to_string().replace(written, root).parse().expect("JSON");
    settings["origin"]["checkout"] = root.into();
}

/// As if the test had run inside the first checkout.
fn made_inside(settings: &mut serde_json::Value) {
    rooted_at("{project folder}", settings);
}

/// The same with version 0.2.0, which wrote absolute paths.
fn made_inside_earlier(settings: &mut serde_json::Value) {
    rooted_at(folder().join("a").canonicalize().expect("it exists").to_str().expect("a text"), settings);
    settings["model"] = 7.into();
}

fn made_without_origin(settings: &mut serde_json::Value) {
    made_inside_earlier(settings);
    settings.as_object_mut().expect("a table").remove("origin");
}

/// The command becomes a shell, which finds the server in the folder `bin` of the checkout.
fn start_from_path(settings: &mut serde_json::Value) {
    settings["path"] = serde_json::json!([format!("{}/bin", settings["origin"]["checkout"].as_str().expect("a text"))]);
    (settings["command"], settings["programs"]) = ("sh -c 'exec server'".into(), serde_json::json!({}));
}

#[track_caller]
fn assert_replay(arguments: &str, code: u8) {
    assert_eq!(run_command(&format!("replay --json {arguments}")), ExitCode::from(code), "{arguments}");
}

#[test]
fn new_and_old_tapes_run_the_server_of_their_checkout_or_of_the_named_file() {
    if !sim_exec::is_available() {
        return;
    }
    for edit in [made_inside, made_inside_earlier, made_without_origin] {
        two_checkouts([CORRECT, CRASHES], edit);
        assert_replay("@a/bugs/tape.json", 0);
        assert_replay("@further/away/bugs/tape.json", 4);
        assert_replay("--tape @a/bugs/tape.json --cluster @further/away/deploy/store.toml", 4);
        assert_replay("@a/bugs/tape.json --cluster @missing.toml", 2);
        assert_replay("@a/bugs/tape.json --scenario cluster", 2);
        fs::remove_dir_all(folder().join("a")).unwrap();
        assert_replay("@further/away/bugs/tape.json", 4);
    }
}

#[test]
fn a_checkout_without_the_server_does_not_run_that_of_the_first() {
    if !sim_exec::is_available() {
        return;
    }
    two_checkouts([CORRECT; 2], made_inside);
    // Another file of the same name does not mislead the search.
    let namesake = folder().join("further/away/bugs/store.toml");
    fs::write(&namesake, "").unwrap();
    assert_replay("@further/away/bugs/tape.json", 0);
    fs::remove_file(namesake).unwrap();
    for missing in ["bin", "deploy"] {
        fs::remove_dir_all(folder().join("further/away").join(missing)).unwrap();
        assert_replay("@further/away/bugs/tape.json", 6);
    }
}

#[test]
fn a_server_sees_the_same_paths_and_addresses_in_each_checkout() {
    if !sim_exec::is_available() {
        return;
    }
    // The second start is that of a child, whose loader prints the path and addresses on the stack.
    let script = "[ $1 = again ] && exit\n(echo $0; realpath $1; cd $1; pwd -P; ls; LD_SHOW_AUXV=1 $0 again) > seen";
    two_checkouts([script; 2], made_inside);
    let [first, second] = ["a", "further/away"].map(|name| {
        assert_replay(&format!("@{name}/bugs/tape.json --disks @{name}/disks --html @run.html"), 4);
        let seen = fs::read_to_string(folder().join(name).join("disks/n1/seen")).unwrap();
        fs::remove_dir_all(folder().join(name)).unwrap();
        seen
    });
    assert!(first.contains("/dir\nstore.toml\n") && first.contains("AT_RANDOM"), "{first}");
    assert_eq!(first, second);
    assert!(fs::read_to_string(folder().join("run.html")).unwrap().contains("store.toml, seed 0x1"));
}

#[test]
fn a_server_that_a_shell_finds_in_the_path_comes_from_the_checkout_of_the_tape() {
    if !sim_exec::is_available() {
        return;
    }
    for made in [made_inside, made_inside_earlier] {
        two_checkouts([CORRECT, CRASHES], |settings| {
            made(settings);
            start_from_path(settings);
        });
        assert_replay("@a/bugs/tape.json", 0);
        assert_replay("@further/away/bugs/tape.json", 4);
    }
}
