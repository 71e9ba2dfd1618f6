//! [`Triggers`]: the checks and actions of constraints, and the AFTER triggers, that wait for the end of the statement.

use base::Key;
use base::map::HashSet;
use exec_state::transaction::deferred::{Check, RemovedKey, UniqueKeys};

use super::backlog::Backlog;
use crate::triggers::queue::Queue;

/// Checks and actions at the end of the statement.
#[derive(Default)]
pub struct Triggers {
    /// Rows whose foreign key must have a target.
    pub checks: Vec<Check>,
    /// The earlier ones, if there are many.
    pub(crate) earlier_checks: Backlog,
    /// Rows that were deleted or changed, and may be referenced.
    pub(crate) gone: Vec<RemovedKey>,
    /// The earlier ones, if there are many.
    pub(crate) earlier_gone: Backlog,
    /// The actions for `gone` are running.
    pub(crate) is_acting: bool,
    /// Keys of deferrable unique constraints.
    pub unique: Vec<UniqueKeys>,
    /// Their size.
    pub(crate) unique_bytes: u64,
    /// The earlier ones, if there are many.
    pub(crate) earlier_unique: Backlog,
    /// Under READ COMMITTED: the keys that ON CONFLICT has scanned for, for the row that is written next.
    pub(crate) arbiters: Vec<Key>,
    /// The rows that the statement has last locked FOR UPDATE, in order. See [`super::key_locks`].
    pub(crate) locked_for_update: Vec<Key>,
    /// Searches for referencing rows that were made together, and wait for their actions.
    pub(super) searched: super::searches_ahead::Searched,
    /// AFTER triggers.
    pub queue: Queue,
    /// If several parts of the statement may write: the keys of the rows that it has changed row by row.
    pub written: Option<HashSet<Key>>,
    /// See [`super::changed::gives_way`].
    pub(crate) with_gives_way: bool,
}

impl Triggers {
    /// Whether anything waits for the end of the statement.
    pub(crate) fn has_work(&self) -> bool {
        !(self.checks.is_empty() && self.gone.is_empty() && self.unique.is_empty() && self.queue.is_empty())
            || [&self.earlier_checks, &self.earlier_gone, &self.earlier_unique].iter().any(|it| it.is_used())
    }
}
