//! The random numbers of a run. Each kind of decision, at each place, has a stream of its own.
//!
//! A place is a node, or a link together with a message type, for example. Each kind and place has a ChaCha8 stream
//! under the seed of the run, and the k-th decision there is the k-th `u64` of that stream. So one decision more or
//! less does not change those of other kinds and places.

use std::time::Duration;

use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng, SeedableRng, TryRng};

use super::node::NodeId;

/// The kinds of decisions.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(u8)]
pub enum Kind {
    /// The plan of the run: cluster, settings, faults.
    Plan = 1,
    /// The random numbers of the protocol itself, for election timeouts for example. One stream for each start of each
    /// node.
    Jitter,
    /// The latency of a message. One stream for each link and message type, as for the next three kinds.
    Latency,
    /// Whether a message is lost.
    Loss,
    /// Whether a message arrives twice.
    Duplication,
    /// Whether a message is delayed, so that later ones overtake it, and for how long.
    Reordering,
    /// How long a write takes. One stream for each node.
    DiskDelay,
    /// Which unfinished writes survive a crash. One stream for each node.
    Crash,
    /// What a client does next, and when. One stream for each client.
    Client,
    /// The latency of a client's request or of its answer. One stream for each client.
    ClientLatency,
    /// Whether a node is in the healthy quorum of the recovery phase. One stream for each node.
    Heal,
    /// The state of a node outside that healthy quorum. One stream for each node.
    HealOutside,
    /// Which event is next, under random priorities.
    Schedule,
    /// Whether a message arrives once more, long after it first arrived, and when. One stream for each link and message
    /// type.
    StaleReplay,
    /// Which node a client asks if it knows of no leader. One stream for each client.
    ClientTarget,
    /// The settings after a rolling upgrade. One stream for each start of each node.
    Upgrade,
    /// Whether a client repeats a request whose outcome it does not know, and which node it asks. One stream for each
    /// client.
    Retry,
    /// The node that an operation in the recovery phase is about.
    HealOperation,
    /// Whether a request that may be repeated arrives long after it was sent, and when. One stream for each client.
    LateRequest,
    /// Whether the recovery phase begins with reads alone, and which of its parts have steady writes.
    HealIdle,
}

/// A stream of random numbers, for one kind of decision at one place.
#[derive(Clone, Debug)]
pub struct Choice {
    stream: ChaCha8Rng,
    /// How many bits the protocol's own random numbers are shifted to the right: 0 or [`SMALL_BY`].
    small_by: u32,
    /// Can change the protocol's own random numbers from some event on. Used to find out what else could have happened.
    turn: Option<Turn>,
    /// Only in the stream of a plan: the settings that the user has chosen, which the nemesis must not draw.
    #[doc(hidden)]
    pub fixed: Fixed,
}

/// What `--nodes`, `--faults` and `without` fix in the plans of a scenario.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[doc(hidden)]
pub struct Fixed {
    /// The size of each cluster, with its client hosts.
    pub nodes: Option<u8>,
    /// A bit for each class of faults that plans may have. `None` allows all classes.
    pub class_bits: Option<u64>,
    /// A bit for each class of faults that no plan may have.
    pub removed_bits: u64,
    pub lacks_small_clusters: bool,
}

/// A switch that all nodes of a world share. Once it is set, it changes every random number that a protocol draws
/// itself. It holds the salt, or 0 while it is not set.
#[derive(Clone, Debug, Default)]
#[doc(hidden)]
pub struct Turn(Arc<AtomicU64>);

impl Turn {
    /// Changes all numbers from now on. The same `salt` always gives the same numbers. It must not be 0.
    pub(crate) fn take(&self, salt: u64) {
        self.0.store(salt, Ordering::Relaxed);
    }

    /// The number that is returned instead of `drawn`.
    fn apply(&self, drawn: u64) -> u64 {
        let salt = self.0.load(Ordering::Relaxed);
        if salt == 0 {
            return drawn;
        }
        mix(drawn ^ salt.wrapping_mul(0x9E37_79B9_7F4A_7C15))
    }
}

/// Scrambles the bits of `number`. These are the last steps of SplitMix64, with its constants.
fn mix(number: u64) -> u64 {
    let mixed = number.wrapping_mul(0xBF58_476D_1CE4_E5B9);
    let mixed = (mixed ^ mixed >> 27).wrapping_mul(0x94D0_49BB_1331_11EB);
    mixed ^ mixed >> 31
}

/// The shift that makes random numbers small. A protocol then sets its timers nearly as short as it can, but still to
/// different times.
const SMALL_BY: u32 = 24;

impl Choice {
    fn new(seed: u64, kind: Kind, place: [u16; 3]) -> Self {
        let mut key = [0; 32];
        key[..8].copy_from_slice(&seed.to_le_bytes());
        key[8..16].copy_from_slice(b"raft-sim");
        let mut stream = ChaCha8Rng::from_seed(key);
        let place = place.iter().fold(kind as u64, |id, part| id << 16 | u64::from(*part));
        stream.set_stream(place);
        Self { stream, small_by: 0, turn: None, fixed: Fixed::default() }
    }

    /// The current position in the stream, for [`at_position`](Self::at_position).
    pub(crate) fn position(&self) -> u64 {
        self.stream.get_word_pos() as u64
    }

    /// How many numbers were drawn so far. The position counts 32-bit words, and a number takes two.
    #[inline]
    pub(crate) fn drawn(&self) -> u64 {
        self.position() / 2
    }

    /// The same stream, continued at `position`.
    pub(crate) fn at_position(&self, position: u64) -> Self {
        let mut choice = self.clone();
        choice.stream.set_word_pos(position.into());
        choice
    }

    /// Skips numbers until the top `bits` bits of the next one equal `upper`. That number stays in the stream.
    pub(crate) fn skip_to(&mut self, upper: u64, bits: u32) {
        while self.below(1 << bits) != upper {}
        *self = self.at_position(self.position() - 2);
    }

    /// A number from 0 to `bound - 1`, all equally likely; 0 if `bound` is 0. Takes exactly one number from the stream.
    ///
    /// It uses a widening multiplication of its own, because a library may change its sampling between releases.
    #[inline]
    pub fn below(&mut self, bound: u64) -> u64 {
        ((u128::from(self.stream.next_u64()) * u128::from(bound)) >> 64) as u64
    }

    /// A number in `range`, including both ends, all equally likely. Takes exactly one number from the stream.
    #[inline]
    pub fn within(&mut self, range: (u64, u64)) -> u64 {
        range.0 + self.below((range.1 - range.0).saturating_add(1))
    }

    /// A time from `shortest` to `longest`, such as an election timeout. Takes exactly one number from the stream.
    pub fn duration(&mut self, shortest: Duration, longest: Duration) -> Duration {
        let span_ns = u64::try_from(longest.saturating_sub(shortest).as_nanos()).unwrap_or(u64::MAX);
        shortest + Duration::from_nanos(self.within((0, span_ns)))
    }

    /// True with a probability of `ppm` parts per million. Takes exactly one number from the stream.
    #[inline]
    pub fn chance_ppm(&mut self, ppm: u32) -> bool {
        self.below(1_000_000) < u64::from(ppm)
    }

    /// A hash of `number`, which changes once the [`Turn`] is set. Takes no number from the stream.
    #[doc(hidden)]
    pub fn turned(&self, number: u64) -> u64 {
        let mixed = mix(number);
        self.turn.as_ref().map_or(mixed, |turn| turn.apply(mixed))
    }

    /// One of `items`, all equally likely. Panics if there is none. Takes exactly one number from the stream.
    pub fn pick<'a, T>(&mut self, items: &'a [T]) -> &'a T {
        &items[self.below(items.len() as u64) as usize]
    }
}

/// With this, a protocol can use the stream like any other random number generator.
impl TryRng for Choice {
    type Error = Infallible;

    fn try_next_u32(&mut self) -> Result<u32, Infallible> {
        let drawn = self.stream.next_u32();
        let drawn = self.turn.as_ref().map_or(drawn, |turn| turn.apply(drawn.into()) as u32);
        Ok(drawn >> self.small_by)
    }

    fn try_next_u64(&mut self) -> Result<u64, Infallible> {
        let drawn = self.stream.next_u64();
        Ok(self.turn.as_ref().map_or(drawn, |turn| turn.apply(drawn)) >> self.small_by)
    }

    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), Infallible> {
        self.stream.fill_bytes(bytes);
        Ok(())
    }
}

/// A stream that is made when it is first used. A stream has 300 bytes, and many are never used.
#[derive(Clone, Debug)]
pub(crate) struct LazyChoice {
    seed: u64,
    kind: Kind,
    place: [u16; 3],
    stream: Option<Box<Choice>>,
}

impl LazyChoice {
    pub(crate) fn new(choices: Choices, kind: Kind, node: NodeId) -> Self {
        Self { seed: choices.seed, kind, place: [node.into(), 0, 0], stream: None }
    }

    #[inline]
    pub(crate) fn stream(&mut self) -> &mut Choice {
        #[cold]
        fn make(seed: u64, kind: Kind, place: [u16; 3]) -> Box<Choice> {
            Box::new(Choice::new(seed, kind, place))
        }
        self.stream.get_or_insert_with(|| make(self.seed, self.kind, self.place))
    }
}

/// Makes all streams of random numbers of one run.
#[derive(Clone, Copy, Debug)]
pub struct Choices {
    seed: u64,
    has_small_jitter: bool,
}

impl Choices {
    /// The streams of the run with this seed.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        Self { seed, has_small_jitter: false }
    }

    /// The same streams, but the protocol's own random numbers are small, so its timeouts are short. This is for tapes
    /// that say when a node notices each deadline.
    pub(crate) fn with_small_jitter(self) -> Self {
        Self { has_small_jitter: true, ..self }
    }

    /// Different streams, derived from the seed and `salt`. The same `salt` always gives the same ones.
    #[doc(hidden)]
    pub fn rerolled(self, salt: u64) -> Self {
        let mixed = (self.seed ^ salt.rotate_left(32)).wrapping_add(salt).wrapping_mul(0x9E37_79B9_7F4A_7C15);
        Self { seed: mixed ^ mixed >> 31, ..self }
    }

    #[doc(hidden)]
    pub fn seed(self) -> u64 {
        self.seed
    }

    /// The stream from which the plan of the run is drawn.
    #[must_use]
    pub fn plan(self) -> Choice {
        Choice::new(self.seed, Kind::Plan, [0; 3])
    }

    /// The stream from which the shrinker draws other plans. No run uses it.
    #[doc(hidden)]
    pub fn other_plans(self) -> Choice {
        Choice::new(self.seed, Kind::Plan, [1, 0, 0])
    }

    /// The protocol's own random numbers, for this start of `node`. `turn` can change them later.
    #[doc(hidden)]
    pub fn jitter(self, node: NodeId, incarnation: u32, turn: Option<Turn>) -> Choice {
        let place = [node.into(), incarnation as u16, (incarnation >> 16) as u16];
        let small_by = if self.has_small_jitter { SMALL_BY } else { 0 };
        Choice { small_by, turn, ..Choice::new(self.seed, Kind::Jitter, place) }
    }

    /// The stream from which the settings of this start of `node` are drawn, after a rolling upgrade.
    pub(crate) fn upgrade(self, node: NodeId, incarnation: u32) -> Choice {
        Choice::new(self.seed, Kind::Upgrade, [node.into(), incarnation as u16, (incarnation >> 16) as u16])
    }

    pub(crate) fn of_node(self, kind: Kind, node: NodeId) -> Choice {
        Choice::new(self.seed, kind, [node.into(), 0, 0])
    }

    pub(crate) fn of_client(self, kind: Kind, client: u16) -> Choice {
        Choice::new(self.seed, kind, [client, 0, 0])
    }

    pub(crate) fn of_link(self, kind: Kind, from: NodeId, to: NodeId, message_kind: u8) -> Choice {
        Choice::new(self.seed, kind, [from.into(), to.into(), message_kind.into()])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_choice_more_under_one_key_leaves_the_others_as_they_were() {
        let choices = Choices::new(42);
        let link = |to| choices.of_link(Kind::Latency, NodeId(0), NodeId(to), 2);
        let (mut first, mut second) = (link(1), link(2));
        let undisturbed: Vec<u64> = (0..100).map(|_| second.below(1000)).collect();
        let mut second = link(2);
        let disturbed: Vec<u64> = (0..100).map(|_| (first.below(9), second.below(1000)).1).collect();
        assert_eq!(undisturbed, disturbed);
    }

    #[test]
    fn keys_differ_in_every_part() {
        let choices = Choices::new(42);
        let mut draws: Vec<u64> = vec![
            choices.of_link(Kind::Latency, NodeId(0), NodeId(1), 2).below(u64::MAX),
            choices.of_link(Kind::Loss, NodeId(0), NodeId(1), 2).below(u64::MAX),
            choices.of_link(Kind::Latency, NodeId(1), NodeId(0), 2).below(u64::MAX),
            choices.of_link(Kind::Latency, NodeId(0), NodeId(1), 3).below(u64::MAX),
            choices.jitter(NodeId(0), 0, None).below(u64::MAX),
            choices.jitter(NodeId(0), 1, None).below(u64::MAX),
            Choices::new(43).jitter(NodeId(0), 0, None).below(u64::MAX),
        ];
        let drawn = draws.len();
        draws.sort_unstable();
        draws.dedup();
        assert_eq!(draws.len(), drawn);
    }

    #[test]
    fn ranges_hold_and_their_ends_are_reached() {
        let mut choice = Choices::new(1).plan();
        let drawn: Vec<u64> = (0..1000).map(|_| choice.within((3, 6))).collect();
        assert_eq!((drawn.iter().min(), drawn.iter().max()), (Some(&3), Some(&6)));
        assert!(!choice.chance_ppm(0));
        assert!(choice.chance_ppm(1_000_000));
    }
}
