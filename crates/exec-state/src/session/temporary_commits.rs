//! Commits that change only the temporary tables of their own session. They take back no read lease, and keep the plans of
//! other sessions (C6 to C8 in docs/internals/catalog-changes.md).
//!
//! ```text
//!   version            41      42      43      44
//!   changes            shared  temp    temp    shared      one sequence, one change log, one queue of commits
//!   leased counter     41      41      41      44
//!   temporary counter          42      43      43
//! ```
//! While the leased counter says 41, a transaction may use any of the versions 41 to 43. Only the session that has committed
//! 43 needs that one.

use std::sync::atomic::{AtomicU64, Ordering};

use catalog::Snapshot;
use datum::Error;
use datum::error::sqlstate;

/// What a session remembers of such commits. Only its own task writes it.
#[derive(Default)]
pub struct TemporaryCommits {
    /// The version of the last one that has, or may have, taken effect.
    last: AtomicU64,
    /// The version of one that is under way, or whose outcome is unknown. Otherwise 0.
    in_doubt: AtomicU64,
}

impl TemporaryCommits {
    /// The last version up to this catalog that the session's plans depend on.
    pub fn plan_version(&self, catalog: &Snapshot) -> u64 {
        catalog.shared_version.max(self.needed().min(catalog.version))
    }

    /// Whether a transaction of the present may begin with this catalog (C7, C8).
    pub fn are_in(&self, catalog: &Snapshot) -> bool {
        !self.is_in_doubt() && self.needed() <= catalog.version
    }

    /// A commit of this version is about to be sent.
    pub(crate) fn begin_commit(&self, version: u64) {
        self.in_doubt.store(version, Ordering::Relaxed);
    }

    /// It has succeeded, or has failed with this error.
    pub(crate) fn end_commit(&self, error: Option<&Error>) {
        match error {
            Some(error) if error.code() == sqlstate::STATEMENT_COMPLETION_UNKNOWN => return,
            Some(_) => {}
            None => self.last.store(self.needed(), Ordering::Relaxed),
        }
        self.in_doubt.store(0, Ordering::Relaxed);
    }

    pub(crate) fn needed(&self) -> u64 {
        self.last.load(Ordering::Relaxed).max(self.in_doubt.load(Ordering::Relaxed))
    }

    /// Whether a commit is under way, or has an unknown outcome.
    pub(crate) fn is_in_doubt(&self) -> bool {
        self.in_doubt.load(Ordering::Relaxed) != 0
    }
}
