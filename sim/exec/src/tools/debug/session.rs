//! What the user's commands do, apart from how gdb says them.

use std::sync::atomic::Ordering;

use super::parse_moment;
use super::replayer::{Kind, Order, Scene, Until};
use super::survey::Survey;
use super::travel::{Position, Problem, Travel, watches};
use crate::host::Tracee;
use crate::host::debugging::Trap;
use crate::kernel::{Id, Kernel, signal_name};
use crate::stacks::file_name;
use crate::tools::{milliseconds, tell};

/// The processor has four debug registers. A search needs one for the path to its position.
const MAX_WATCHES: usize = 3;
const SHOWN_EVENTS: usize = 10;

const HELP: &str = "\
monitor when [COUNT]   show the virtual time, and the last events with their log lines
monitor goto EVENT     go to the moment before this event, such as 412, in either direction
monitor goto TIME      go to this virtual time, such as 4200ms";

/// How gdb wants the process to go on.
#[derive(Clone, Copy, Default)]
pub(super) struct Motion {
    pub(super) is_backward: bool,
    pub(super) stepped: Option<Id>,
    /// The thread that gdb has named last.
    pub(super) named: Option<Id>,
    /// True if gdb wants only that thread to run. The seed decides that, but gdb hears nothing of the others.
    pub(super) is_locked: bool,
}

/// Why a motion has ended.
pub(super) enum Arrival {
    Hit(Trap),
    Signal(i32),
    Start,
    End,
}

pub(super) struct Session {
    pub(super) travel: Travel,
    survey: Survey,
    pub(super) traps: Vec<Trap>,
    pub(super) motion: Motion,
    /// Where the user has first changed memory or registers in the current replay.
    changed_at: Option<Position>,
    /// True if a command of the monitor has moved the process, which gdb does not expect.
    pub(super) has_moved: bool,
    has_stepped_back: bool,
}

impl Session {
    pub(super) fn new(travel: Travel, survey: Survey) -> Self {
        Self {
            travel,
            survey,
            traps: Vec::new(),
            motion: Motion::default(),
            changed_at: None,
            has_moved: false,
            has_stepped_back: false,
        }
    }

    pub(super) fn scene(&self) -> Scene {
        self.travel.halt.scene
    }

    /// Calls `action` with a thread. `None` if the process has no such thread now.
    pub(super) fn with_thread<T: Send + 'static>(
        &self,
        thread: Id,
        action: impl FnOnce(&Kernel, Tracee) -> Option<T> + Send + 'static,
    ) -> Option<T> {
        let process = self.scene().process;
        self.travel.replayer.look(move |kernel| {
            kernel.live_threads(process).contains(&thread).then(|| action(kernel, kernel.tracee_of(thread)))?
        })
    }

    pub(super) fn with_process<T: Send + 'static>(
        &self,
        action: impl FnOnce(Tracee) -> Option<T> + Send + 'static,
    ) -> Option<T> {
        self.with_thread(self.scene().thread, |_, tracee| action(tracee))
    }

    /// Returns false if the processor has no room for them, or Linux refuses them.
    pub(super) fn add_watches(&mut self, new: Vec<Trap>) -> bool {
        let mut all = [watches(&self.traps), new.clone()].concat();
        all.sort_unstable();
        all.dedup();
        let fits = all.len() <= MAX_WATCHES
            && self.with_process(move |tracee| tracee.set_watches(&all).and(tracee.set_watches(&[])).ok()).is_some();
        self.traps.extend(new.into_iter().filter(|_| fits));
        fits
    }

    /// Called when gdb has changed memory or registers.
    pub(super) fn note_change(&mut self) {
        if self.changed_at.is_none() {
            tell("warning: this changes the run. It may now differ from a plain replay, until you go back.");
            self.changed_at = Some(self.travel.position.clone());
        }
    }

    /// Called before a new replay. Returns the last position that it has in common with a changed one.
    fn drop_changes(&mut self) -> Option<Position> {
        self.changed_at.take().inspect(|_| tell("Your changes are undone, with all that has followed them."))
    }

    /// Carries out the [`Motion`].
    pub(super) fn go(&mut self) -> Result<Arrival, String> {
        let arrival = if self.motion.is_backward { self.go_back()? } else { self.go_forward()? };
        if matches!(arrival, Arrival::Signal(libc::SIGINT)) {
            self.travel.interrupt.store(false, Ordering::Relaxed);
        }
        Ok(arrival)
    }

    /// The thread in which the motion has ended. gdb fails an assertion if that is one which it has not resumed.
    pub(super) fn reported_thread(&self) -> Id {
        self.motion.named.filter(|_| self.motion.is_locked).unwrap_or(self.scene().thread)
    }

    fn go_forward(&mut self) -> Result<Arrival, String> {
        let Motion { stepped, named, is_locked, .. } = self.motion;
        // A loop that hits a trap in each round never gets to another scene.
        if self.travel.interrupt.load(Ordering::Relaxed) && !is_locked {
            return Ok(Arrival::Signal(libc::SIGINT));
        }
        let (only, interrupt) = (named.filter(|_| is_locked), Some(self.travel.interrupt.clone()));
        let order = Order { until: Until::Crash, traps: self.traps.clone(), stepped, only, interrupt };
        let is_alive = self.scene().kind == Kind::RunEnds || self.travel.try_go(order);
        if let Some(result) = &self.travel.replayer.result {
            tell(result);
            if *result != self.survey.result {
                tell("warning: a plain replay ends otherwise.");
            }
        }
        if !is_alive {
            let last = self.drop_changes().unwrap_or_else(|| self.travel.last_scene());
            self.travel.seek(&last)?;
            tell(&format!("The process is gone by then, so gdb shows it earlier. {}", self.when()));
            return Ok(Arrival::End);
        }
        // A watchpoint is last among the hits. gdb finds a breakpoint beside it by itself.
        Ok(match (self.scene().kind, self.travel.halt.hits.last()) {
            (_, Some(hit)) => Arrival::Hit(*hit),
            (Kind::Crash(signal), _) => Arrival::Signal(signal),
            (Kind::Limit, _) => Arrival::Signal(libc::SIGXCPU),
            (Kind::RunEnds, _) => Arrival::End,
            _ => Arrival::Signal(libc::SIGINT),
        })
    }

    fn go_back(&mut self) -> Result<Arrival, String> {
        let from = self.drop_changes().unwrap_or_else(|| self.travel.position.clone());
        // gdb has a breakpoint of its own in the loader. There it would forget the libraries and their breakpoints.
        let mut loader = self.with_process(|tracee| Some(tracee.regions())).unwrap_or_default();
        loader.retain(|region| file_name(&region.name).starts_with("ld-"));
        let mut traps = self.traps.clone();
        traps.retain(
            |trap| !matches!(trap, Trap::Break { at, .. } if loader.iter().any(|one| one.addresses.contains(at))),
        );
        if self.motion.stepped.is_some() && !std::mem::replace(&mut self.has_stepped_back, true) {
            tell("Each instruction backwards takes a replay of the run. Ctrl-C cancels.");
        }
        let hit = match self.motion.stepped {
            Some(thread) => self.travel.step_back(&from, thread, &traps),
            None => self.travel.continue_back(&from, &traps),
        };
        match hit {
            Ok(hit) => Ok(hit.map_or(Arrival::Start, Arrival::Hit)),
            Err(Problem::Interrupted) => self.travel.seek(&from).map(|()| Arrival::Signal(libc::SIGINT)),
            Err(Problem::Fatal(problem)) => Err(problem),
        }
    }

    /// A sentence about the current moment.
    pub(super) fn when(&self) -> String {
        let Scene { kind, event, at_ns, thread, .. } = self.scene();
        let moment = match kind {
            Kind::Turn => format!("in event {event}"),
            Kind::BeforeEvent => format!("before event {event}"),
            Kind::Fault(signal, _) | Kind::Crash(signal) => {
                format!("in event {event}: thread {thread} gets {}", signal_name(signal))
            }
            Kind::Limit => format!("in event {event}: thread {thread} has computed for too long"),
            Kind::ProcessEnds => format!("in event {event}: the process ends"),
            Kind::RunEnds => format!("after event {event}: the run ends"),
        };
        format!("At {} ms, {moment}.", milliseconds(at_ns))
    }

    /// Returns what a command of the monitor prints.
    pub(super) fn monitor(&mut self, command: &str) -> Result<String, String> {
        Ok(match command.split_whitespace().collect::<Vec<_>>()[..] {
            ["when"] => self.last_events(SHOWN_EVENTS),
            ["when", count] => {
                count.parse().map_or(format!("'{count}' is not a number of events"), |count| self.last_events(count))
            }
            ["goto", moment] => match parse_moment(moment).and_then(|moment| self.survey.event_at(moment)) {
                Ok(event) => self.go_to(event)?,
                Err(problem) => problem,
            },
            [] | ["help"] => HELP.to_owned(),
            _ => format!("'{command}' is none of these commands:\n{HELP}"),
        })
    }

    fn last_events(&self, count: usize) -> String {
        let doubt =
            if self.changed_at.is_some() { " These are the events of the run without your changes." } else { "" };
        format!("{}{}{doubt}", self.survey.events(self.scene().event, count), self.when())
    }

    fn go_to(&mut self, event: u64) -> Result<String, String> {
        if self.drop_changes().is_some() || event <= self.scene().event {
            self.travel.restart()?;
        }
        self.travel.go_on_to(Until::Event(event))?;
        self.has_moved = true;
        let remark = if self.scene().event == event { "" } else { "The process does not run in that event. " };
        Ok(format!("{remark}{}", self.when()))
    }
}
