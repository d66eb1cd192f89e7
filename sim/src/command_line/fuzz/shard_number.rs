//! The value of `--shard`, and the seeds that belong to it.

use std::fmt;
use std::ops::Range;

use serde::{Deserialize, Serialize};

/// The variables in which Slurm and Kubernetes give a job its index.
const INDEX_VARIABLES: [&str; 2] = ["SLURM_ARRAY_TASK_ID", "JOB_COMPLETION_INDEX"];
const MAX_SHARDS: u64 = 100_000;

/// Part `index` of `count`, counted from 0.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(super) struct Shard {
    pub(super) index: u64,
    pub(super) count: u64,
}

impl Shard {
    /// Reads `K/N` or `auto/N`.
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let (index, count) = text.split_once('/').ok_or("write K/N, such as 0/8, or auto/N")?;
        let count = count.trim().parse().ok().filter(|count| (1..=MAX_SHARDS).contains(count));
        let count = count.ok_or(format!("N must be a number from 1 to {MAX_SHARDS}"))?;
        let (name, index) = if index.eq_ignore_ascii_case("auto") {
            let read = |name| Some((name, std::env::var(name).ok().filter(|value| !value.is_empty())?));
            INDEX_VARIABLES
                .into_iter()
                .find_map(read)
                .ok_or(format!("neither {} is set", INDEX_VARIABLES.join(" nor ")))?
        } else {
            ("K", index.to_owned())
        };
        let shard = index.trim().parse().ok().map(|index| Self { index, count }).filter(|shard| shard.is_valid());
        shard.ok_or(format!("{name} is '{index}', and must be a number from 0 to {}", count - 1))
    }

    pub(super) fn is_valid(self) -> bool {
        self.index < self.count && self.count <= MAX_SHARDS
    }

    /// This shard's part of `all` seeds.
    pub(super) fn seeds(self, all: &Range<u64>) -> Range<u64> {
        let length = u128::from(all.end.saturating_sub(all.start));
        let border = |index| all.start + (length * u128::from(index) / u128::from(self.count)) as u64;
        border(self.index)..border(self.index + 1)
    }
}

impl fmt::Display for Shard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.index, self.count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_seed_is_in_one_shard() {
        for all in [5..8, 0..100, u64::MAX - 17..u64::MAX] {
            assert!((0..8).flat_map(|index| Shard { index, count: 8 }.seeds(&all)).eq(all.clone()));
        }
    }

    #[test]
    fn shards_count_from_zero() {
        assert_eq!(Shard::parse("0/8"), Ok(Shard { index: 0, count: 8 }));
        for wrong in ["8/8", "0/0", "-1/8", "3", "a/8", "1/2/3", "0/100001"] {
            assert!(Shard::parse(wrong).is_err(), "{wrong}");
        }
    }
}
