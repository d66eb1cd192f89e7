//! How many requests of each operation clients have made, and how many of them have succeeded.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The requests of one run or of many, sorted by the name of their workload.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct RequestTotals(pub Vec<WorkloadRequests>);

/// The requests of one workload.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct WorkloadRequests {
    /// The name that a cluster file gives it.
    pub workload: Option<String>,
    /// By the name that the operation has for client programs, such as `cas`.
    pub operations: BTreeMap<String, Successes>,
    /// How many of all these requests the simulator itself has refused. No server has seen them.
    pub refused: u64,
}

/// The requests of one operation.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Successes {
    /// The requests that have reached a node. Retries do not count. It is 0 for a declared operation that no
    /// client has tried.
    pub tried: u64,
    /// Those that were carried out. A compare-and-set must have written, and an acquire must have got the lock.
    pub succeeded: u64,
}

impl RequestTotals {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Each operation that was tried and has never succeeded, as the name of a goal, with the number of its requests.
    /// Such an operation fits any history.
    pub fn never_succeeded(&self) -> impl Iterator<Item = (String, u64)> {
        self.0.iter().flat_map(|requests| {
            let failing = requests.operations.iter().filter(|(_, counts)| counts.tried > 0 && counts.succeeded == 0);
            failing.map(|(name, counts)| (format!("a successful {name} of {}", requests.title()), counts.tried))
        })
    }

    pub fn add(&mut self, other: &Self) {
        for requests in &other.0 {
            match self.0.binary_search_by(|own| own.workload.cmp(&requests.workload)) {
                Ok(place) => self.0[place].add(requests),
                Err(place) => self.0.insert(place, requests.clone()),
            }
        }
    }
}

impl WorkloadRequests {
    /// What messages call the workload.
    pub fn title(&self) -> String {
        self.workload.as_ref().map_or("the workload".to_owned(), |name| format!("the workload {name}"))
    }

    /// The number of requests of all operations.
    pub fn tried(&self) -> u64 {
        self.operations.values().map(|counts| counts.tried).sum()
    }

    pub(crate) fn count(&mut self, operation: &str, Successes { tried, succeeded }: Successes) {
        let sum = match self.operations.get_mut(operation) {
            Some(sum) => sum,
            None => self.operations.entry(operation.to_owned()).or_default(),
        };
        sum.tried += tried;
        sum.succeeded += succeeded;
    }

    fn add(&mut self, other: &Self) {
        other.operations.iter().for_each(|(operation, counts)| self.count(operation, *counts));
        self.refused += other.refused;
    }
}
