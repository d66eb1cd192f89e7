//! How scripts get a copy of the keys and commit, attempt by attempt. The server and the simulator share these rules.
//!
//! A commit fails only if a key that the scripts have used was written or has expired, or if they have set an
//! absolute deadline and the log's time was set back.
//!
//! | Conflicts in a row | The next attempt |
//! |---|---|
//! | 0 | reads its copy, through the log if it needs the time. It holds up no write |
//! | 1 | claims the keys, so that no other client writes them |
//! | 2 or more | also keeps the claim if its commit fails. A key that has expired stays away, and cannot expire again |

use super::{Draft, Reply, Transaction};

/// A claim is given up after so many commits. Scripts on very many expiring keys must not stop other writes for long.
const COMMITS_PER_CLAIM: u32 = 4;

/// What a script, or a queue of scripts, keeps from one attempt to the next.
#[derive(Clone, Debug)]
pub struct Attempts {
    owner: u64,
    needs_log: bool,
    /// The draft whose keys the next copy claims.
    pub to_claim: Option<Box<Draft>>,
    has_claim: bool,
    conflicts: u32,
}

impl Attempts {
    /// `owner` names the claims. It is a random number other than 0.
    pub fn new(owner: u64) -> Self {
        Self { owner, needs_log: false, to_claim: None, has_claim: false, conflicts: 0 }
    }

    /// The transaction that copies the keys for so many scripts. If it takes a claim, that lasts `claim_ms` at most.
    pub fn copy(&mut self, scripts: usize, claim_ms: u64) -> Transaction {
        self.has_claim = self.to_claim.is_some();
        match &self.to_claim {
            Some(draft) => draft.claim_for(self.owner, claim_ms, scripts),
            None if self.needs_log => Draft::read_through_log(self.owner, scripts),
            None => Draft::read(),
        }
    }

    /// Takes the replies to [`copy`](Self::copy).
    pub fn draft(&self, replies: Option<Vec<Reply>>) -> Option<Draft> {
        Draft::from_replies(replies, self.needs_log || self.has_claim)
    }

    /// The transaction of the draft's writes.
    pub fn commit(&mut self, draft: &Draft, claim_ms: u64) -> Transaction {
        self.has_claim &= self.has_lost_under_claim() && self.conflicts % COMMITS_PER_CLAIM != 1;
        let mut commit = draft.commit(self.owner);
        if let Some(guard) = commit.guard.as_mut().filter(|_| self.has_claim) {
            guard.claim = Some(draft.claim_lasting(claim_ms));
        }
        commit
    }

    /// The transaction that ends the claim, if there still is one. It follows each attempt that ends in no conflict.
    pub fn release(&mut self) -> Option<Transaction> {
        std::mem::take(&mut self.has_claim).then(|| Draft::release(self.owner))
    }

    /// A script has ended with [`Halt::Overdue`](super::Halt::Overdue).
    pub fn note_overdue(&mut self) {
        self.needs_log = true;
    }

    /// The commit of `draft` has failed.
    pub fn note_conflict(&mut self, draft: Draft) {
        self.conflicts += 1;
        self.to_claim = Some(draft.into());
    }

    /// Whether the last commit has failed although all that its scripts have read still holds in the next copy,
    /// `later`. That is a bug: they might never commit.
    pub fn has_lost_without_cause(&self, later: &Draft) -> bool {
        self.conflicts > 0 && self.to_claim.as_ref().is_some_and(|lost| lost.holds_in(later))
    }

    /// Whether a claim alone has not been enough.
    #[doc(hidden)]
    pub fn has_lost_under_claim(&self) -> bool {
        self.conflicts >= 2
    }

    /// Whether a claim has ended after [`COMMITS_PER_CLAIM`] commits that all failed.
    #[doc(hidden)]
    pub fn has_given_up_claim(&self) -> bool {
        self.conflicts > 2 && !self.has_claim
    }

    /// Scripts have been answered. If others did not fit into `draft`, they probably need the same kind of copy.
    #[doc(hidden)]
    pub fn note_progress(&mut self, draft: Draft, has_more: bool) {
        self.conflicts = 0;
        self.needs_log &= has_more;
        self.to_claim = (self.to_claim.is_some() && has_more && draft.has_writes()).then(|| draft.into());
    }
}
