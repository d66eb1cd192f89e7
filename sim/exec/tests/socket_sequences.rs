//! Seeded sequences of socket calls have the results that were recorded on Linux. `socket_sequences/README.md` says how
//! to record more.

use crate::c_program::{CProgram, SOURCES};

/// So many sequences share a simulated machine.
const BATCH: usize = 12;

/// Each sequence begins with its seed. The seeds of a file have no gaps.
fn sequences(text: &str) -> Vec<&str> {
    text.split("sequence ").skip(1).map(str::trim_end).collect()
}

/// The calls up to the first one whose result differs.
fn difference(real: &str, simulated: &str) -> Option<String> {
    let mut simulated = simulated.lines();
    let (place, instead) = real
        .lines()
        .enumerate()
        .find_map(|(place, line)| Some((place, Some(simulated.next()).filter(|other| *other != Some(line))?)))?;
    let lines: Vec<&str> = real.lines().take(place + 1).collect();
    Some(format!("sequence {}\nbut simulated: {}\n", lines.join("\n"), instead.unwrap_or("nothing")))
}

#[test]
fn a_real_server_gets_the_results_that_linux_gave() {
    if !sim_exec::is_available() {
        return;
    }
    let file = std::env::var_os("SOCKET_SEQUENCES").unwrap_or(format!("{SOURCES}/socket_sequences/linux.txt").into());
    let text = std::fs::read_to_string(file).unwrap();
    let program = CProgram { least_ns: 3_600_000_000_000, ..CProgram::compile("socket_sequences/draw.c") };
    let (recorded, mut differences) = (sequences(&text), Vec::new());
    assert!(recorded.len() >= BATCH);
    for real in recorded.chunks(BATCH) {
        let first: u64 = real[0].split(' ').next().unwrap().parse().unwrap();
        let output = program.simulate_once(&format!("{first} {}", real.len()), "", first).output().join("\n");
        let simulated = sequences(&output);
        assert_eq!(simulated.len(), real.len());
        differences.extend(real.iter().zip(simulated).filter_map(|(real, simulated)| difference(real, simulated)));
    }
    println!("{} of {} sequences differ", differences.len(), recorded.len());
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}
