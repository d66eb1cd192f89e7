//! Nodes that hang, or that end the process. Each test runs in a child process, whose output the test harness captures.
// These programs use on purpose what the project itself must not.
#![allow(clippy::disallowed_methods, clippy::disallowed_types)]

use std::future::pending;
use std::process::Command;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use sim::command_line::{Program, Protocol};
use sim::program::Process;
use sim::{Campaign, Scenario};

use crate::case::{Case, End, Plain, case, case_under};
use crate::scripted::{Bomb, Script, Scripted, scripted};

/// The exit code of a child whose `body` has returned.
const RETURNED: i32 = 77;

/// Runs the calling test again in a process with these `variables`, where it calls `body`. Returns the exit code, and
/// the output with single spaces.
fn child_with(variables: &[(&str, &str)], body: impl FnOnce()) -> (Option<i32>, String) {
    if std::env::var_os("PROGRAMS_CHILD").is_some() {
        body();
        std::process::exit(RETURNED);
    }
    let test = std::thread::current().name().unwrap().to_owned();
    let mut child = Command::new("timeout");
    child.arg("600").arg(std::env::current_exe().unwrap()).args([&test, "--exact"]);
    child.env("PROGRAMS_CHILD", "1").env("RUST_BACKTRACE", "0").env("RAFT_SIM_REMEMBER", "0");
    child.envs(variables.iter().copied());
    let output = child.output().unwrap();
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    println!("child: {}\n{text}", output.status);
    (output.status.code(), text.split_whitespace().collect::<Vec<_>>().join(" "))
}

/// `body` must end its process with a report that has all of `words`. Returns the exit code.
#[track_caller]
fn ends_with(words: &[&str], body: impl FnOnce()) -> Option<i32> {
    let (code, text) = child_with(&[("RAFT_SIM_WATCHDOG", "1")], body);
    assert!(![Some(0), Some(RETURNED), Some(124)].contains(&code), "exit code {code:?}");
    for word in words.iter().chain(&["fails with seed 0x", "replay: "]) {
        assert!(text.contains(word), "the report does not say {word:?}");
    }
    code
}

/// n2 calls `action` some time after its start.
fn doing(action: fn()) -> Scenario<Process<Case<false>>> {
    case("ending", move |node| later(node, action))
}

async fn later(node: Plain, action: fn()) -> End {
    node.sleep(Duration::from_millis(5)).await;
    if node.id().0 == 1 {
        action();
    }
    pending().await
}

fn check(action: fn()) {
    sim::check(&doing(action), 5);
}

fn spin() {
    loop {
        std::hint::spin_loop();
    }
}

fn exit() {
    std::process::exit(0);
}

#[test]
fn an_endless_loop_is_reported_with_the_command_of_its_test() {
    let replay = "RAFT_SIM_SEED=0x0 cargo test endings::an_endless_loop_is_reported_with_the_command_of_its_test";
    assert_eq!(ends_with(&["n2 hangs", "endless loop", "RAFT_SIM_WATCHDOG", replay], || check(spin)), Some(101));
}

#[test]
fn a_blocked_thread_is_reported_even_if_it_holds_the_standard_error() {
    ends_with(&["n2 hangs", "blocked"], || {
        check(|| {
            let (_held, (_sender, receiver)) = (std::io::stderr().lock(), std::sync::mpsc::channel::<()>());
            let _ = receiver.recv();
        });
    });
}

#[test]
fn a_loop_of_real_sleeps_is_reported() {
    ends_with(&["n2", "sleep"], || {
        check(|| {
            loop {
                std::thread::sleep(Duration::from_millis(10));
            }
        });
    });
}

#[test]
fn an_exit_is_reported() {
    assert_eq!(ends_with(&["n2 calls `process::exit`"], || check(exit)), Some(101));
}

#[test]
#[cfg(feature = "hermetic")]
fn an_exit_without_handlers_is_reported() {
    // SAFETY: `_exit` may be called at any time.
    ends_with(&["n2 calls `process::exit`"], || check(|| unsafe { libc::_exit(0) }));
}

#[test]
fn an_abort_is_reported() {
    ends_with(&["n2 aborts"], || check(|| std::process::abort()));
}

#[test]
fn a_lack_of_memory_is_no_failure_of_the_node() {
    let allocate = || _ = std::hint::black_box(Vec::<u8>::with_capacity(1 << 60));
    let (code, text) = child_with(&[("RUST_BACKTRACE", "1")], || check(allocate));
    assert!(text.contains("has run out of memory in the run of seed 0x0") && !text.contains("fails with seed"));
    assert_eq!(code, Some(101));
}

#[test]
fn a_stack_overflow_is_reported() {
    #[allow(unconditional_recursion)]
    fn deep(depth: u64) -> u64 {
        std::hint::black_box(deep(std::hint::black_box(depth + 1))) + 1
    }
    ends_with(&["n2 overflows its stack"], || check(|| _ = deep(0)));
}

#[test]
fn the_first_panic_is_printed_before_a_second_one_aborts() {
    ends_with(&["n2 aborts", concat!("the first panic at ", file!()), "dropped without commit"], || {
        check(|| {
            let _bomb = Bomb;
            panic!("the first panic");
        });
    });
}

#[test]
fn an_exit_in_a_destructor_is_reported() {
    ends_with(&["a destructor of n"], || drop(sim::check(&scripted(Script::ExitsInDrop), 1)));
}

#[test]
fn an_exit_outside_of_steps_is_not_blamed_on_a_node() {
    ends_with(&["outside the steps of nodes"], || drop(sim::check(&scripted(Script::ExitsInDrawCommand), 1)));
}

#[test]
fn an_exit_in_a_tape_is_reported() {
    ends_with(&["seed 0x2a", "n1 calls", "replay: cargo test endings::an_exit_in_a_tape"], || {
        let (plan, expects) = (scripted(Script::ExitsInStart).plan(42), "clean".to_owned());
        let tape = sim::tape::Tape { scenario: "tape".into(), seed: 42, expects, plan, decisions: Default::default() };
        sim::check_tape::<Scripted>(&tape.write::<Scripted>());
    });
}

/// Runs the calling test twice in a crate of its own. Its first run must store a tape, and its second must play that.
fn is_remembered(action: fn()) {
    let name = format!("raft-sim-{}-{}", std::process::id(), std::thread::current().name().unwrap().replace(':', "-"));
    let users_crate = std::env::temp_dir().join(name);
    let variables =
        [("RAFT_SIM_WATCHDOG", "1"), ("RAFT_SIM_REMEMBER", "1"), ("CARGO_MANIFEST_DIR", users_crate.to_str().unwrap())];
    let texts = [(); 2].map(|()| child_with(&variables, || check(action)).1);
    std::fs::remove_dir_all(users_crate).unwrap();
    assert!(texts[0].contains(".json (commit it)") && texts[1].contains(".json (delete it to forget this run)"));
}

#[test]
fn an_exit_is_remembered() {
    is_remembered(exit);
}

#[test]
fn an_abort_is_remembered() {
    is_remembered(|| std::process::abort());
}

#[test]
fn an_endless_loop_is_remembered() {
    is_remembered(spin);
}

#[test]
fn an_exit_in_a_property_test_saves_its_case() {
    ends_with(&["seed 0x7", "RAFT_SIM_TAPE=", "case.json"], || {
        let _ = sim::strategies::check_plan::<Scripted>(&scripted(Script::ExitsInStart).plan(7), 7);
    });
}

#[test]
fn an_exit_in_a_world_that_is_stepped_by_hand_is_reported() {
    ends_with(&["seed 0x9", "n1 calls"], || {
        sim::run::World::<Scripted>::new(scripted(Script::ExitsInStart).plan(9), 9).unwrap().step();
    });
}

#[test]
fn an_exit_on_a_thread_of_a_campaign_names_the_test() {
    ends_with(&["cargo test endings::an_exit_on_a_thread"], || {
        drop(Campaign { seeds: 0..9, jobs: 2, fail_fast: true }.run(&doing(exit), |_| true));
    });
}

fn command_line(action: fn(), arguments: &str) {
    let protocol = Protocol::new("", [doing(action)].into_iter().collect());
    let _code = Program::new("ending", "1").with(protocol).run(arguments.split(' ').map(Into::into));
}

#[test]
fn a_hang_on_the_command_line_has_the_exit_code_of_liveness() {
    assert_eq!(ends_with(&["n2 hangs", "replay 0x5"], || command_line(spin, "ending fuzz --seeds 5..6")), Some(3));
}

#[test]
fn an_exit_on_the_command_line_has_the_exit_code_of_a_crash() {
    assert_eq!(ends_with(&["n2 calls", "replay 5"], || command_line(exit, "ending replay 5")), Some(4));
}

#[test]
fn a_hang_while_shrinking_keeps_the_failure() {
    static CALLS: AtomicU64 = AtomicU64::new(0);
    ends_with(&["n2 hangs", "has failed", "the real bug", "shrinking"], || {
        check(|| if CALLS.fetch_add(1, Relaxed) < 4 { panic!("the real bug") } else { spin() });
    });
}

#[test]
fn an_exit_of_another_thread_is_not_blamed_on_a_node() {
    static IS_IN_STEP: AtomicBool = AtomicBool::new(false);
    let (code, text) = child_with(&[], || {
        std::thread::spawn(|| {
            check(|| {
                IS_IN_STEP.store(true, Relaxed);
                spin();
            });
        });
        while !IS_IN_STEP.load(Relaxed) {
            std::thread::yield_now();
        }
    });
    assert!(code == Some(RETURNED) && !text.contains("seed"));
}

#[test]
fn a_thread_that_rests_between_steps_is_no_hang() {
    let (code, _) = child_with(&[("RAFT_SIM_WATCHDOG", "1")], || {
        let mut world = sim::run::World::<Scripted>::new(scripted(Script::Expires).plan(0), 0).unwrap();
        world.step();
        std::thread::sleep(Duration::from_secs(2));
        world.step();
    });
    assert_eq!(code, Some(RETURNED));
}

#[test]
fn a_long_run_of_short_steps_is_no_hang() {
    let (code, _) = child_with(&[("RAFT_SIM_WATCHDOG", "1")], || {
        static LEFT: AtomicU64 = AtomicU64::new(25);
        let scenario = case("slow", |node: Plain| async move {
            while LEFT.try_update(Relaxed, Relaxed, |left| left.checked_sub(1)).is_ok() {
                // SAFETY: there are no files to look at. This sleeps, also with the feature `hermetic`.
                unsafe { libc::poll(std::ptr::null_mut(), 0, 100) };
                node.sleep(Duration::from_millis(1)).await;
            }
            pending().await
        });
        sim::run::run_seed(&scenario, 1).unwrap();
    });
    assert_eq!(code, Some(RETURNED));
}

#[test]
fn a_task_that_spins_beside_a_waiting_one_is_named() {
    let scenario = case("polling", |node: Plain| async move {
        let spinning = node.clone();
        node.spawn(async move {
            while spinning.now() < Duration::from_millis(1_200) {
                spinning.sleep(Duration::ZERO).await;
            }
        });
        loop {
            node.recv().await;
        }
    });
    let (code, text) = child_with(&[], || drop(sim::check(&scenario, 1)));
    assert_eq!(code, Some(RETURNED));
    let names_node = (1..=7).any(|number| text.contains(&format!("n{number} has been busy for a second without rest")));
    assert!(names_node && text.contains("src/endings.rs"), "{text}");
    assert!(text.contains("A loop that starts later is not checked"), "{text}");
}

#[test]
fn a_task_that_spins_for_ever_beside_a_waiting_one_fails_the_test() {
    sim::do_not_remember();
    let serve = |node: Plain| async move {
        let spinning = node.clone();
        node.spawn(async move {
            loop {
                spinning.sleep(Duration::ZERO).await;
            }
        });
        loop {
            node.recv_request().await.client.answer(sim::linearizability::Outcome::Done);
        }
    };
    let nemesis = sim::Nemesis { nodes: vec![(1, 1)], duration: (1, 1), clients: (1, 1), ..sim::Nemesis::plain(&[]) };
    let scenario = case_under(nemesis, "spinning", serve).with_liveness();
    ends_with(&["the tasks of n1 never come to rest", "src/endings.rs"], || drop(sim::check(&scenario, 1)));
}

#[test]
fn the_explanation_of_a_stalled_service_says_nothing_of_raft() {
    let (_, text) = child_with(&[], || {
        let protocol = Protocol::new("", [doing(|| {}).with_liveness()].into_iter().collect());
        let _code =
            Program::new("ending", "1").with(protocol).run(["ending", "explain", "1"].into_iter().map(Into::into));
    });
    let text = &text[text.find("liveness").expect("a failure")..];
    assert!(text.contains("The rule: after the faults"), "{text}");
    assert!(!["Raft", "leader", "elect", "quorum", "vote", "commit"].iter().any(|word| text.contains(word)), "{text}");
}
