//! The limits of scripts. Once a script has reached one, each further step fails, so `pcall` cannot keep it alive.

use std::cell::{Cell, RefCell};
use std::time::{Duration, Instant};

use crate::server::node::now;
use crate::transaction::{Call, Draft, Halt, Reply};
use kvstore_core::limit_kind::{LimitKind, Tally};

/// The most bytes in the replies of all scripts of a job.
const LONGEST_REPLY: usize = 64 << 20;

/// What a job may use.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::server) struct Budget {
    /// For each script. A step is an instruction of Lua, or about as much work in a library function.
    pub(super) steps: u64,
    /// For each script.
    pub(super) memory_bytes: usize,
    /// For the whole job. Some instructions take long, such as a comparison of large strings.
    pub(super) time: Duration,
}

impl Budget {
    /// For the first run. It is ample for locks and counters.
    pub(in crate::server) const SHORT: Self =
        Self { steps: 100_000, memory_bytes: 1 << 20, time: Duration::from_millis(100) };
    pub(in crate::server) const FULL: Self =
        Self { steps: 50_000_000, memory_bytes: 64 << 20, time: Duration::from_secs(5) };
}

/// Why a script ends without any effect.
#[derive(Clone, Debug)]
pub(super) enum Stop {
    Steps,
    Time,
    Memory,
    LongReply,
    Draft(Halt),
    /// It has failed on a global that the sandbox does not have, such as `os`.
    MissingGlobal(Reply),
}

impl Stop {
    pub(super) fn into_reply(self) -> Reply {
        let Budget { steps, memory_bytes, time } = Budget::FULL;
        let limit = match self {
            Self::MissingGlobal(error) => return error,
            Self::Steps => format!("{steps} instructions"),
            Self::Time => format!("{} seconds", time.as_secs()),
            Self::Memory => format!("{} MiB of memory", memory_bytes >> 20),
            Self::LongReply => format!("{} MiB or 100 levels in its reply", LONGEST_REPLY >> 20),
            Self::Draft(_) => "8 MiB or 250000 words in its keys and writes, or 64 MiB of new data".to_owned(),
        };
        Reply::over(
            LimitKind::ScriptWork,
            format!("ERR the script was stopped and had no effect: it exceeds the limit of {limit}"),
        )
    }
}

/// Counts what the scripts of one job use.
pub(super) struct Meter {
    pub(super) budget: Budget,
    deadline: Instant,
    steps_left: Cell<u64>,
    reply_bytes: Cell<usize>,
    stop: RefCell<Option<Stop>>,
    pub(super) reached: RefCell<Tally>,
}

impl Meter {
    pub(super) fn new(budget: Budget) -> Self {
        let deadline = now() + budget.time;
        Self {
            budget,
            deadline,
            steps_left: Cell::new(budget.steps),
            reply_bytes: Cell::new(0),
            stop: RefCell::new(None),
            reached: RefCell::default(),
        }
    }

    /// Begins the next command of the job.
    pub(super) fn begin(&self) -> Result<(), Stop> {
        self.steps_left.set(self.budget.steps);
        self.stop.take();
        if now() < self.deadline { Ok(()) } else { Err(Stop::Time) }
    }

    /// Counts steps. Fails if the script must end.
    pub(super) fn charge(&self, steps: u64) -> mlua::Result<()> {
        let left = self.steps_left.get().checked_sub(steps).ok_or_else(|| self.stop(Stop::Steps))?;
        self.steps_left.set(left);
        if self.stop.borrow().is_some() || now() >= self.deadline { Err(self.stop(Stop::Time)) } else { Ok(()) }
    }

    /// Runs a command, within the limits.
    pub(super) fn run(&self, draft: &mut Draft, call: Call) -> Result<Reply, Stop> {
        let reply = draft.run_typed(call, &|steps| self.charge(steps).is_ok());
        self.check()?;
        reply.map_err(Stop::Draft)
    }

    /// Called before a script gets the error of a limit. For the script it is a text, which its client may never see.
    pub(super) fn note_limit(&self, limit: LimitKind, error: &str) {
        self.reached.borrow_mut().note(limit, error);
    }

    pub(super) fn charge_reply(&self, bytes: usize) -> mlua::Result<()> {
        let total = self.reply_bytes.get() + bytes;
        if total > LONGEST_REPLY {
            return Err(self.stop(Stop::LongReply));
        }
        self.reply_bytes.set(total);
        self.charge(1)
    }

    /// Returns the error that ends the script. The first reason counts.
    pub(super) fn stop(&self, reason: Stop) -> mlua::Error {
        self.stop.borrow_mut().get_or_insert(reason);
        mlua::Error::runtime("the script is stopped")
    }

    pub(super) fn check(&self) -> Result<(), Stop> {
        self.stop.borrow().clone().map_or(Ok(()), Err)
    }
}
