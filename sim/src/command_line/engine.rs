//! The option `--engine` and its parameters: how the next event of a run is chosen.

use clap::{Args as ClapArgs, ValueEnum};

use super::numbers::grouped;
use crate::analysis::run::CampaignReport;
use sim_engine::model::plan::{Engine, MAX_EVENTS_BY_PRIORITY, Pct};

/// The engines that can run a single seed. The third, exhaustive search, is the command `explore`.
#[derive(ValueEnum, Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) enum EngineName {
    /// The earliest event comes next, as in a real cluster
    #[default]
    Time,
    /// Probabilistic concurrency testing (PCT): finds rare orders of events with a known probability. Liveness is not
    /// checked
    Pct,
}

/// The engine that the user chose, with its parameters.
#[derive(ClapArgs, Debug, Default)]
pub struct EngineArgs {
    /// How to choose the next event of a run
    #[arg(long, value_name = "NAME", default_value = "time")]
    engine: EngineName,
    /// With --engine pct: the bug depth, or how many events must happen in a certain order [default: 3]
    #[arg(long, value_name = "D")]
    depth: Option<u32>,
    /// With --engine pct: number of events in a run [default: 1000]
    #[arg(long, value_name = "N")]
    events: Option<u64>,
}

impl EngineArgs {
    /// The arguments that choose `engine`.
    pub(super) fn of(engine: Engine) -> Self {
        match engine {
            Engine::Time => Self::default(),
            Engine::Pct(pct) => Self { engine: EngineName::Pct, depth: Some(pct.depth), events: Some(pct.events) },
        }
    }

    /// Returns the engine with its parameters.
    ///
    /// # Errors
    /// If an option does not fit the engine, or its value is out of range. The message is one line and names the
    /// option.
    pub fn engine(&self) -> Result<Engine, String> {
        let Self { engine, depth, events } = *self;
        if engine == EngineName::Time {
            let given = [("--depth", depth.is_some()), ("--events", events.is_some())];
            return match given.iter().find(|(_, is_given)| *is_given) {
                Some((option, _)) => Err(format!("{option}: this option needs --engine pct")),
                None => Ok(Engine::Time),
            };
        }
        let pct = Pct { depth: depth.unwrap_or(Pct::USUAL.depth), events: events.unwrap_or(Pct::USUAL.events) };
        if !(1..=Pct::DEEPEST).contains(&pct.depth) {
            return Err(format!("--depth: {} is out of range; it must be from 1 to {}", pct.depth, Pct::DEEPEST));
        }
        if pct.events == 0 {
            return Err("--events: 0 is out of range; a run has at least 1 event".to_owned());
        }
        if pct.events > MAX_EVENTS_BY_PRIORITY {
            return Err(format!("--events: {} is out of range; the limit is {MAX_EVENTS_BY_PRIORITY}", pct.events));
        }
        Ok(Engine::Pct(pct))
    }

    /// The options that select this engine again, for a command that the user can copy. The text begins with a space,
    /// and is empty for the default engine.
    #[must_use]
    pub fn options(&self) -> String {
        match self.engine() {
            Ok(Engine::Pct(Pct { depth, events })) => {
                let mut options = " --engine pct".to_owned();
                if depth != Pct::USUAL.depth {
                    options += &format!(" --depth {depth}");
                }
                if events != Pct::USUAL.events {
                    options += &format!(" --events {events}");
                }
                options
            }
            _ => String::new(),
        }
    }
}

/// How likely a run was to find a bug, in words. `None` for engines that promise no probability.
pub(super) fn promise(engine: Engine, report: &CampaignReport) -> Option<String> {
    let Engine::Pct(pct) = engine else { return None };
    let (chains, Pct { depth, events }) = (report.totals.most_chains, pct);
    let one_in = u64::try_from(pct.one_in(chains)).map_or_else(|_| "more than 2^64".to_owned(), grouped);
    Some(format!(
        "pct, depth {depth}: {} events in at most {} chains. A run finds a bug that needs {depth} events in \
         order with a probability of at least 1 in {one_in}",
        grouped(events),
        grouped(chains)
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_of_an_engine_that_is_not_asked_for_are_refused() {
        let args = |engine, depth, events| EngineArgs { engine, depth, events };
        assert_eq!(args(EngineName::Time, None, None).engine(), Ok(Engine::Time));
        assert!(args(EngineName::Time, Some(3), None).engine().unwrap_err().starts_with("--depth"));
        assert!(args(EngineName::Time, None, Some(3)).engine().unwrap_err().starts_with("--events"));
        assert!(args(EngineName::Pct, Some(0), None).engine().unwrap_err().starts_with("--depth"));
        assert!(args(EngineName::Pct, None, Some(0)).engine().unwrap_err().starts_with("--events"));
        assert_eq!(args(EngineName::Pct, None, None).engine(), Ok(Engine::Pct(Pct::USUAL)));
        assert_eq!(args(EngineName::Pct, Some(5), None).options(), " --engine pct --depth 5");
    }
}
