//! The environment variables that tell `cargo test` which seeds to run.

use std::ops::Range;
use std::path::{Path, PathBuf};

use super::logs;

/// Stands before the name of each checker that is switched off, in the label of a scenario.
const WITHOUT: &str = " --without ";

/// The name of a scenario and the names that it opts out of, as on the command line: `swarm --without one_vote`.
#[doc(hidden)]
pub fn label_of(scenario: &str, without: &[&str]) -> String {
    [&[scenario], without].concat().join(WITHOUT)
}

/// The values of the environment variables.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Environment {
    /// `RAFT_SIM_SEED`: run only this seed.
    pub seed: Option<u64>,
    /// `RAFT_SIM_SEEDS`: run this many seeds, from 0 on.
    pub seeds: Option<u64>,
    /// `RAFT_SIM_ARTIFACTS`: the folder for the files of failing runs.
    pub artifacts: Option<PathBuf>,
}

const PREFIX: &str = "RAFT_SIM_";
/// The tape that a property test replays. Only `strategies::check_plan` reads it.
#[doc(hidden)]
pub const TAPE: &str = "RAFT_SIM_TAPE";
/// The seconds of real time that one step may take. Only the watchdog reads it.
pub(super) const WATCHDOG: &str = "RAFT_SIM_WATCHDOG";
/// With the value 1, a test or `fuzz` shrinks the run of `RAFT_SIM_SEED` too, and a test shrinks with the whole budget of
/// `shrink`. With 0, a test ends at its first failure.
#[doc(hidden)]
pub const SHRINK: &str = "RAFT_SIM_SHRINK";
/// With the value 0, tests neither store their failures nor try the stored ones.
#[doc(hidden)]
pub const REMEMBER: &str = "RAFT_SIM_REMEMBER";
/// The number of processes on which tests run their seeds.
#[doc(hidden)]
pub const JOBS: &str = "RAFT_SIM_JOBS";
/// A test tells each of its further processes with this which seeds to run.
#[doc(hidden)]
pub const WORKER: &str = "RAFT_SIM_WORKER";
const KNOWN: [&str; 9] =
    ["RAFT_SIM_SEED", "RAFT_SIM_SEEDS", JOBS, "RAFT_SIM_ARTIFACTS", SHRINK, REMEMBER, TAPE, WATCHDOG, logs::VARIABLE];

impl Environment {
    /// Reads the variables of this process.
    ///
    /// # Errors
    /// One line that names the variable: it begins with `RAFT_SIM_` but is unknown, or its value is not a number.
    pub fn read() -> Result<Self, String> {
        Self::from_variables(
            std::env::vars_os()
                .map(|(name, value)| (name.to_string_lossy().into_owned(), value.to_string_lossy().into_owned())),
        )
    }

    /// Reads the given variables instead of those of the process.
    ///
    /// # Errors
    /// As for [`read`](Self::read).
    pub(crate) fn from_variables(variables: impl Iterator<Item = (String, String)>) -> Result<Self, String> {
        let mut found = Self::default();
        for (name, value) in variables.filter(|(name, _)| name.starts_with(PREFIX)) {
            let number = || parse_seed(&value).map_err(|problem| format!("{name}: {problem}"));
            match name.as_str() {
                "RAFT_SIM_SEED" => found.seed = Some(number()?),
                "RAFT_SIM_SEEDS" => found.seeds = Some(number()?),
                "RAFT_SIM_ARTIFACTS" if value.is_empty() => return Err(format!("{name}: it names no folder")),
                "RAFT_SIM_ARTIFACTS" => found.artifacts = Some(PathBuf::from(value)),
                SHRINK | REMEMBER if value != "0" && value != "1" => {
                    return Err(format!("{name}: '{value}' is neither 0 nor 1"));
                }
                SHRINK | REMEMBER | TAPE | WORKER => {}
                JOBS => _ = parse_jobs(&value).map_err(|problem| format!("{name}: {problem}"))?,
                logs::VARIABLE => _ = logs::parse_levels(&value).map_err(|problem| format!("{name}: {problem}"))?,
                WATCHDOG => _ = parse_seconds(&value).map_err(|problem| format!("{name}: {problem}"))?,
                _ => return Err(format!("{name}: unknown variable; known are {}", KNOWN.join(", "))),
            }
        }
        if found.seed.is_some() && found.seeds.is_some() {
            return Err("RAFT_SIM_SEED and RAFT_SIM_SEEDS: set one of them, not both".to_owned());
        }
        Ok(found)
    }

    /// The folder for the files of a failing run. It is in `RAFT_SIM_ARTIFACTS`, or in `target/raft-sim` if that is not
    /// set.
    #[must_use]
    pub fn folder(&self, scenario: &str, seed: u64) -> PathBuf {
        let all = self.artifacts.as_deref().unwrap_or(Path::new("target/raft-sim"));
        all.join(format!("{scenario}-{seed:#x}"))
    }

    /// Like [`folder`](Self::folder), but the folder's name also contains the name of the protocol. So the runs of
    /// different protocols and scenarios never share a folder.
    #[must_use]
    #[doc(hidden)]
    pub fn run_folder(&self, subject: &str, scenario: &str, seed: u64) -> PathBuf {
        let all = self.artifacts.as_deref().unwrap_or(Path::new("target/raft-sim"));
        all.join(run_name(subject, scenario, seed))
    }

    /// The seed of `RAFT_SIM_SEED`, unless `RAFT_SIM_SHRINK` asks to shrink its run.
    #[doc(hidden)]
    pub fn only_replayed(&self) -> Option<u64> {
        self.seed.filter(|_| Self::shrinks() != Some(true))
    }

    /// The value of `RAFT_SIM_SHRINK`, if it is set.
    #[doc(hidden)]
    pub fn shrinks() -> Option<bool> {
        std::env::var_os(SHRINK).map(|value| value == "1")
    }

    /// The seeds to run. `usual` are the ones that run if no variable is set.
    #[must_use]
    pub fn seeds_or(&self, usual: Range<u64>) -> Range<u64> {
        match (self.seed, self.seeds) {
            (Some(seed), _) => seed..seed.saturating_add(1),
            (None, Some(count)) => 0..count,
            (None, None) => usual,
        }
    }
}

/// The value of [`JOBS`].
#[doc(hidden)]
pub fn parse_jobs(value: &str) -> Result<usize, String> {
    const MOST: usize = 1_024;
    let jobs = value.trim().parse().ok().filter(|jobs| (1..=MOST).contains(jobs));
    jobs.ok_or_else(|| format!("'{}' is no number from 1 to {MOST}", super::one_line(value)))
}

/// The name of the folder for a failing run. `scenario` may include the checkers that are switched off, as in a tape.
#[doc(hidden)]
pub fn run_name(subject: &str, scenario: &str, seed: u64) -> String {
    file_name(&format!("{subject}-{}-{seed:#x}", scenario.replace(WITHOUT, "-without-")))
}

/// `name` as the name of a file, on every system. Different names stay different.
#[doc(hidden)]
pub fn file_name(name: &str) -> String {
    let is_safe = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
    // The name of a folder has two such parts, and file systems allow 255 bytes.
    const LONGEST: usize = 116;
    if name.len() <= LONGEST && name.chars().all(is_safe) {
        return name.to_owned();
    }
    // The digits tell apart names that differ in the replaced characters only.
    let digits = short_hash(name);
    let safe: String = name.chars().take(LONGEST).map(|c| if is_safe(c) { c } else { '_' }).collect();
    format!("{safe}-{digits:08x}")
}

/// A 32-bit hash of `text`. File names contain it, so the algorithm must not change.
#[doc(hidden)]
pub fn short_hash(text: &str) -> u32 {
    text.bytes().fold(0, |hash, byte| hash.wrapping_mul(31).wrapping_add(u32::from(byte)))
}

/// Reads a seed, either decimal or hexadecimal after `0x`.
///
/// # Errors
/// One line that says what is wrong with `text`.
#[doc(hidden)]
pub fn parse_seed(text: &str) -> Result<u64, String> {
    let parsed = match text.strip_prefix("0x").or(text.strip_prefix("0X")) {
        Some(digits) if !digits.starts_with('+') => u64::from_str_radix(digits, 16),
        None if !text.starts_with('+') => text.parse(),
        _ => "+".parse(),
    };
    parsed.map_err(|_| format!("'{text}' is not a number from 0 to {}, decimal or 0x and hexadecimal", u64::MAX))
}

/// Reads the value of [`WATCHDOG`].
pub(super) fn parse_seconds(text: &str) -> Result<u64, String> {
    text.parse().map_err(|_| format!("'{text}' is not a whole number of seconds, or 0 for no limit"))
}

/// Reads a range of seeds such as `3..0x10`. The end is not included.
///
/// # Errors
/// One line that says what is wrong with `text`, for example that the range is empty.
pub fn parse_seeds(text: &str) -> Result<Range<u64>, String> {
    let (start, end) = text.split_once("..").ok_or_else(|| match parse_seed(text) {
        Ok(seed) if seed < u64::MAX => {
            format!("'{text}' is not a range of seeds; for that one seed, write {seed}..{}", seed + 1)
        }
        _ => format!("'{text}' is not a range of seeds such as 0..1000"),
    })?;
    let range = parse_seed(start)?..parse_seed(end)?;
    if range.is_empty() {
        return Err(format!("'{text}' contains no seed: the end must be greater than the start, and is not included"));
    }
    Ok(range)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_are_half_open_and_never_empty() {
        assert_eq!(parse_seeds("3..0x10"), Ok(3..16));
        for wrong in ["3", "3..3", "5..3", "..", "a..b", "1..2..3", "1.."] {
            assert!(parse_seeds(wrong).is_err(), "{wrong}");
        }
    }

    fn read(variables: &[(&str, &str)]) -> Result<Environment, String> {
        Environment::from_variables(variables.iter().map(|(name, value)| ((*name).into(), (*value).into())))
    }

    #[test]
    fn seeds_are_decimal_or_hexadecimal() {
        assert_eq!(parse_seed("42"), Ok(42));
        assert_eq!(parse_seed("0x2a"), Ok(42));
        assert_eq!(parse_seed("0xffffffffffffffff"), Ok(u64::MAX));
        for wrong in ["", "x", "-1", "+1", "0x", "0x+1", "18446744073709551616", "1.5"] {
            assert!(parse_seed(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn every_protocol_scenario_and_seed_has_a_folder_of_its_own() {
        let folder = |subject, scenario| Environment::default().run_folder(subject, scenario, 42);
        assert_eq!(folder("raft-core", "swarm"), Path::new("target/raft-sim/raft-core-swarm-0x2a"));
        let all = ["swarm", "my swarm", "my/swarm", "../swarm", "my_swarm"].map(|scenario| folder("ring", scenario));
        for (place, one) in all.iter().enumerate() {
            assert_eq!(one.parent(), Some(Path::new("target/raft-sim")), "{}", one.display());
            assert!(!all[..place].contains(one), "{}", one.display());
        }
    }

    #[test]
    fn one_seed_or_a_number_of_seeds() {
        assert_eq!(read(&[("RAFT_SIM_SEED", "0x2a")]).unwrap().seeds_or(0..9), 42..43);
        assert_eq!(read(&[("RAFT_SIM_SEEDS", "100")]).unwrap().seeds_or(0..9), 0..100);
        assert_eq!(read(&[("PATH", "/bin")]).unwrap().seeds_or(0..9), 0..9);
    }

    #[test]
    fn a_variable_that_means_nothing_is_an_error_that_names_it() {
        assert!(read(&[("RAFT_SIM_SEDS", "1")]).unwrap_err().contains("RAFT_SIM_SEDS"));
        assert!(read(&[("RAFT_SIM_ARTIFACTS", "")]).unwrap_err().contains("RAFT_SIM_ARTIFACTS"));
        assert!(read(&[("RAFT_SIM_SEED", "many")]).unwrap_err().contains("RAFT_SIM_SEED: 'many'"));
        assert!(read(&[("RAFT_SIM_WATCHDOG", "5s")]).unwrap_err().contains("RAFT_SIM_WATCHDOG: '5s'"));
        assert!(read(&[("RAFT_SIM_SEED", "1"), ("RAFT_SIM_SEEDS", "2")]).is_err());
    }
}
