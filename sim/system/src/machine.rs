//! The clocks and the entropy that a thread sees instead of the real ones.

use std::cell::Cell;
use std::thread::LocalKey;

use crate::hermetic::replace_hash_keys;
use crate::paths::has_paths;

/// `SystemTime` at the start of a run whose plan has no date: 2030-01-01 00:00:00 UTC.
const USUAL_DATE_S: u64 = 1_893_456_000;

/// What the functions of libc return on the thread that has [installed](Self::install) it.
#[derive(Clone, Copy, Debug)]
pub struct Machine {
    seed: u64,
    /// The start of the run, in seconds since 1970.
    pub(crate) date_s: u64,
    /// The clock that may be set, in ns since the start of the run.
    pub(crate) wall_ns: u64,
    /// How much less than that it shows. This may take it to before the start of the run.
    pub(crate) wall_lag_ns: u64,
    /// The clock that never runs back, in ns since the start of the run.
    pub(crate) steady_ns: u64,
    /// The time in ns that code has spent waiting inside steps. It is added to both clocks.
    pub(crate) waited_ns: u64,
    /// How often a clock was read, and how often the thread has tried to sleep, since the clocks were set.
    pub(crate) reads: u32,
    pub(crate) sleeps: u32,
    /// The state of a SplitMix64 generator.
    entropy: u64,
    /// The keys of the next `HashMap`.
    hash_keys: [u64; 2],
    has_drawn: bool,
    is_confined: bool,
}

/// Something that code has tried on a [`Machine`], and that would make it depend on the real one.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Refused {
    /// It starts a thread.
    Thread,
    /// It opens a socket, or looks up the name of a host.
    Socket,
    /// It sleeps, or waits for another thread with a timeout.
    Sleep,
    /// It changes or syncs a real file.
    File,
}

// None of these has a destructor, so they can be read at any time, also in a signal handler or an allocator.
thread_local! {
    pub(crate) static CURRENT: Cell<Option<Machine>> = const { Cell::new(None) };
    pub(crate) static REFUSED: Cell<Option<Refused>> = const { Cell::new(None) };
    /// The keys that the thread had before a machine was installed.
    static REAL_HASH_KEYS: Cell<[u64; 2]> = const { Cell::new([0; 2]) };
}

/// Like `key.with(action)`. That is not inlined into other codegen units, and neither are `get`, `set` and `take`.
#[inline(always)]
pub(crate) fn with_inlined<T, R>(key: &'static LocalKey<T>, action: impl FnOnce(&T) -> R) -> R {
    let Ok(result) = key.try_with(action) else { unreachable!("the variable has no destructor") };
    result
}

// The simulator changes machines several times in each event. `#[inline]` compiles these functions as a part of
// `sim-engine`.
impl Machine {
    /// A machine whose clocks show `now_ns`. Its entropy depends on `seed` and `place` alone.
    #[inline]
    #[must_use]
    pub fn new(seed: u64, place: [u64; 3], now_ns: u64) -> Self {
        let mut machine = Self {
            seed,
            date_s: USUAL_DATE_S,
            wall_ns: now_ns,
            wall_lag_ns: 0,
            steady_ns: now_ns,
            waited_ns: 0,
            reads: 0,
            sleeps: 0,
            entropy: seed,
            hash_keys: [0; 2],
            has_drawn: false,
            is_confined: false,
        };
        machine.stir(place[0]);
        machine.stir(place[1]);
        machine.stir(place[2]);
        machine
    }

    /// A machine with the same seed and clocks, and with the entropy of another `place`.
    #[inline]
    #[must_use]
    pub fn beside(&self, place: [u64; 3]) -> Self {
        let Self { date_s, wall_ns, wall_lag_ns, waited_ns, .. } = *self;
        Self { date_s, wall_ns, wall_lag_ns, waited_ns, ..Self::new(self.seed, place, self.steady_ns) }
    }

    /// The same machine in a run that starts at this date, or else at the usual one.
    #[inline]
    #[must_use]
    pub fn with_date(self, date_s: Option<u64>) -> Self {
        Self { date_s: date_s.unwrap_or(USUAL_DATE_S), ..self }
    }

    /// From now on, code on this machine cannot change real files, and sees a fixed number of processors.
    pub fn confine(&mut self) {
        self.is_confined = true;
    }

    /// True if this thread sees a machine that is [confined](Self::confine).
    #[must_use]
    pub fn is_current_confined() -> bool {
        CURRENT.get().is_some_and(|machine| machine.is_confined)
    }

    /// Changes all entropy that is still to be drawn. The same `salt` always has the same effect.
    #[inline]
    pub fn stir(&mut self, salt: u64) {
        self.entropy = self.next_word() ^ salt;
        self.hash_keys = [self.next_word(), self.next_word()];
    }

    /// The clock that may be set shows `now_ns`. The other one follows it, except backwards.
    #[inline]
    pub fn set_clocks(&mut self, now_ns: u64) {
        (self.wall_ns, self.steady_ns) = (now_ns, self.steady_ns.max(now_ns));
        (self.reads, self.sleeps) = (0, 0);
    }

    /// From now on, the clock that may be set is behind by `lag_ns`.
    pub fn set_wall_lag(&mut self, lag_ns: u64) {
        self.wall_lag_ns = lag_ns;
    }

    /// Moves both clocks by the same amount, so that the one that never runs back shows `steady_ns`.
    pub fn shift_clocks_to(&mut self, steady_ns: u64) {
        self.wall_ns = self.wall_ns.saturating_add(steady_ns).saturating_sub(self.steady_ns);
        self.steady_ns = steady_ns;
    }

    /// True if code has drawn entropy or has created a `HashMap` on this machine.
    #[inline]
    #[must_use]
    pub fn has_drawn(&self) -> bool {
        self.has_drawn
    }

    /// Lets this thread see `machine`, or the real one if that is `None`. Returns the machine that it saw before.
    #[inline(always)]
    pub fn install(machine: Option<Self>) -> Option<Self> {
        let mut before = with_inlined(&CURRENT, |current| current.replace(None));
        let keys = replace_hash_keys(match (&machine, &before) {
            (Some(machine), _) => machine.hash_keys,
            (None, Some(_)) => REAL_HASH_KEYS.get(),
            (None, None) => return None,
        });
        match &mut before {
            Some(before) => {
                before.has_drawn |= before.hash_keys != keys;
                before.hash_keys = keys;
            }
            None => REAL_HASH_KEYS.set(keys),
        }
        with_inlined(&CURRENT, |current| current.set(machine));
        before
    }

    /// The machine that this thread sees. `None` if that is the real one.
    #[inline(always)]
    #[must_use]
    pub fn current() -> Option<Self> {
        with_inlined(&CURRENT, Cell::get)
    }

    /// Lets the standard library draw the first keys of this thread from this machine. So they depend on the seed even
    /// with a version of the library whose keys [`install`](Self::install) cannot replace.
    pub fn seed_new_thread(self) {
        let before = CURRENT.replace(Some(self));
        std::hint::black_box(std::hash::RandomState::new());
        CURRENT.set(before);
    }

    /// Calls `change` with the machine of this thread, if it has one.
    pub fn with_current<T>(change: impl FnOnce(&mut Self) -> T) -> Option<T> {
        let mut machine = CURRENT.get()?;
        let result = change(&mut machine);
        CURRENT.set(Some(machine));
        Some(result)
    }

    /// The next eight bytes of entropy.
    pub fn draw(&mut self) -> [u8; 8] {
        self.has_drawn = true;
        self.next_word().to_le_bytes()
    }

    #[inline]
    fn next_word(&mut self) -> u64 {
        self.entropy = self.entropy.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let mixed = (self.entropy ^ self.entropy >> 30).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        let mixed = (mixed ^ mixed >> 27).wrapping_mul(0x94D0_49BB_1331_11EB);
        mixed ^ mixed >> 31
    }
}

/// The first thing that was refused on this thread since the last call.
#[must_use]
pub fn take_refused() -> Option<Refused> {
    REFUSED.take()
}

/// False if neither [`take_refused`] nor [`take_paths`](crate::take_paths) would give anything. It is faster than they.
#[inline]
#[must_use]
pub fn has_tried_real_machine() -> bool {
    with_inlined(&REFUSED, Cell::get).is_some() || has_paths()
}

/// Calls `call`, and forgets what is refused meanwhile.
pub fn without_refusals(call: &mut dyn FnMut()) {
    let before = REFUSED.get();
    call();
    REFUSED.set(before);
}
