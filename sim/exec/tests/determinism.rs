//! A run repeats, or ends with a limit of the simulator that says why it cannot go on.

use crate::c_program::CProgram;

#[track_caller]
fn assert_limit(argument: &str, text: &str) {
    let failure = CProgram::compile("simulated/limits.c").simulate_once(argument, "", 0).failure;
    assert!(failure.starts_with("simulator_limit: ") && failure.contains(text), "{failure}");
}

#[test]
fn a_spin_on_a_flag_is_parked_and_repeats() {
    if !sim_exec::is_available() {
        return;
    }
    let program = CProgram::compile("simulated/limits.c");
    for seed in 0..3 {
        assert!(program.simulate("flag", "", seed).output()[0].starts_with("set at "));
    }
}

#[test]
fn a_loop_that_counts_in_memory_or_in_floating_point_is_not_parked() {
    if !sim_exec::is_available() {
        return;
    }
    assert_eq!(CProgram::compile("simulated/limits.c").simulate("computation", "", 0).output(), ["0 ms"]);
}

#[test]
fn a_server_that_spins_for_ever_is_seldom_woken() {
    if !sim_exec::is_available() {
        return;
    }
    let mut world = CProgram::compile("simulated/limits.c").world("for-ever", "", 0);
    while world.step() {}
    assert!(world.failure().is_none() && world.events() < 100, "{world:?}");
}

#[test]
fn a_spin_that_counts_has_the_same_rounds_however_soon_it_is_noticed() {
    if !sim_exec::is_available() {
        return;
    }
    // Each seed has other machines, so the second learns nothing from the first.
    let [late, soon] = [("", 0), ("longest_computation = '50ms'", 1)].map(|(keys, seed)| {
        CProgram { keys, ..CProgram::compile("simulated/limits.c") }.simulate("counts-to-flag", "", seed).output()
    });
    assert!(late == soon && late[0].starts_with("set after "), "{late:?} {soon:?}");
}

#[test]
fn a_loop_that_has_waited_once_is_known() {
    if !sim_exec::is_available() {
        return;
    }
    let program = CProgram { least_ns: 5_000_000_000, ..CProgram::compile("simulated/limits.c") };
    assert_eq!(program.simulate("counts-often", "", 0).output(), [""; 0]);
}

#[test]
fn a_wait_without_a_short_loop_is_preempted_and_an_endless_one_is_a_limit() {
    if !sim_exec::is_available() {
        return;
    }
    let program = CProgram { keys: "longest_computation = '50ms'", ..CProgram::compile("simulated/limits.c") };
    let run = program.simulate_once("long-rounds", "", 0);
    assert!(run.failure.contains("this run may not replay"), "{}", run.failure);
    assert_eq!(run.output(), ["set"]);
    let failure = program.simulate_once("long-rounds-for-ever", "", 0).failure;
    assert!(failure.starts_with("simulator_limit: ") && failure.contains("without a system call"), "{failure}");
}

#[test]
fn a_long_computation_takes_no_time_although_it_looks_like_a_spin() {
    if !sim_exec::is_available() {
        return;
    }
    assert_eq!(CProgram::compile("simulated/limits.c").simulate_once("long-computation", "", 0).output(), ["0 ms"]);
}

#[test]
fn an_unknown_call_is_a_limit() {
    if !sim_exec::is_available() {
        return;
    }
    for text in ["the system call msgsnd is not simulated", " of program calls msgsnd:", "\n| last words"] {
        assert_limit("unknown", text);
    }
}

#[test]
fn a_busy_wait_takes_few_events_and_is_hardly_late() {
    if !sim_exec::is_available() {
        return;
    }
    let program = CProgram { least_ns: 5_000_000_000, ..CProgram::compile("simulated/busy.c") };
    // A thread gets the value that the counter had before its rest, so it needs a second step.
    for (way, most_ms) in [("clock", 10), ("counter", 20), ("yield", 0), ("read", 0), ("poll", 0)] {
        let late_ms: u64 = program.simulate(way, "", 0).output()[0].parse().unwrap();
        let mut world = program.world(way, "", 0);
        while world.step() {}
        assert!(late_ms <= most_ms && world.events() < 500, "{way}: {late_ms} ms late, {} events", world.events());
    }
    assert_eq!(program.simulate("work", "", 0).output()[0], "0", "work that reads the counter is no busy wait");
    let polls: u64 = program.simulate("again", "", 0).output()[0].parse().unwrap();
    // Its waits are short, so the memory of one covers three more. Without it, each of the 100 rounds has 1,000 polls.
    assert!(polls < 25 * 1_010 + 75 * 50, "{polls} polls in a loop that blocks now and then");
    assert_eq!(program.simulate("later", "", 0).output()[0], "1", "later work that polls has its full speed");
}

#[test]
fn a_loop_that_polls_and_counts_its_sleeps_keeps_its_pace() {
    if !sim_exec::is_available() {
        return;
    }
    let program = CProgram { least_ns: 5_000_000_000, ..CProgram::compile("simulated/busy.c") };
    assert_eq!(program.simulate("ticks", "", 0).output(), ["0"], "tenths of a second late");
}

#[test]
fn a_server_that_cannot_do_without_a_missing_feature_is_not_blamed() {
    if !sim_exec::is_available() {
        return;
    }
    assert_limit("optional", "needs a use of inotify_init");
}

#[test]
fn a_refusal_that_a_server_has_survived_does_not_excuse_it() {
    if !sim_exec::is_available() {
        return;
    }
    for argument in ["recovers", "falls-back"] {
        let failure = CProgram::compile("simulated/limits.c").simulate_once(argument, "", 0).failure;
        assert!(failure.starts_with("crash: ") && failure.contains("lacks: inotify_init"), "{failure}");
    }
}

#[test]
fn only_a_recent_disk_error_excuses_an_abort() {
    if !sim_exec::is_available() {
        return;
    }
    let (program, full) = (CProgram::compile("simulated/limits.c"), "{ class = 'disk_full', at = '1s', for = '1s' }");
    assert_eq!(program.simulate_once("aborts-later 9000", full, 0).failure, "");
    assert!(program.simulate_once("aborts-later 11000", full, 0).failure.contains("by SIGABRT"));
}

#[test]
fn a_thread_that_is_stepped_over_popf_gets_no_sigtrap() {
    if !sim_exec::is_available() {
        return;
    }
    assert_eq!(CProgram::compile("simulated/limits.c").simulate("flags", "", 0).output(), ["done"]);
}

#[test]
fn a_32_bit_call_is_a_limit() {
    if !sim_exec::is_available() {
        return;
    }
    // A kernel without 32-bit calls makes the instruction fault.
    let failure = CProgram::compile("simulated/limits.c").simulate_once("32-bit", "", 0).failure;
    let is_limit = failure.starts_with("simulator_limit: ") && failure.contains("a 32-bit system call");
    assert!(is_limit || failure.contains("by SIGSEGV"), "{failure}");
}

#[test]
fn a_write_that_waits_for_a_full_eventfd_is_a_limit() {
    if !sim_exec::is_available() {
        return;
    }
    assert_limit("full-eventfd", "eventfd");
}

#[test]
fn random_bytes_clocks_and_addresses_depend_only_on_the_seed() {
    if !sim_exec::is_available() {
        return;
    }
    let program = CProgram::compile("simulated/sources.c");
    let [first, second] = [0, 1].map(|seed| program.simulate("", "", seed).output());
    let random: Vec<_> = first.iter().filter(|line| line.starts_with("random: ")).collect();
    assert!(random.len() == 3 && random.iter().all(|line| !second.contains(line)), "{first:#?} {second:#?}");
}

#[test]
fn a_wait_ends_when_its_event_happens() {
    if !sim_exec::is_available() {
        return;
    }
    assert_eq!(CProgram::compile("simulated/waking.c").simulate("", "", 0).output(), [""; 0]);
}
