//! What a session knows about its online schema changes. [`exec_builds`] does their work.
//!
//! | type | lives as long as |
//! |---|---|
//! | [`OwnedJobs`] | the transaction, with all its replays |
//! | [`Online`] | one attempt; a savepoint restores it |
//! | [`Draft`] | one run of a statement |

mod owned;
pub mod records;

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use base::Timestamp;
use catalog::DescriptorId;
use parking_lot::Mutex;
use table_locks::Barrier;

pub use owned::OwnedJob;
pub(crate) use owned::OwnedJobs;
use records::Step;

/// The id of an index that a job has built is this bit and an id of the cluster. So no index has had it before (S6).
pub const ONLINE_INDEX_IDS: u32 = 1 << 31;

/// The online schema changes of one attempt of a transaction.
#[derive(Clone, Default)]
pub struct Online {
    /// The builds that its commit publishes, in the order of their statements.
    pub builds: Vec<Build>,
    /// The tables whose writers its online statements keep out.
    pub tables: BTreeSet<DescriptorId>,
    /// The tables that its DDL has read in the blocking way.
    pub scanned: BTreeSet<DescriptorId>,
    /// The tables about whose waiting writers the client has been told.
    pub told: BTreeSet<DescriptorId>,
    /// The statement that has just been bound may leave its work on rows to a job.
    pub is_chosen: bool,
    /// The current statement is a transaction of its own.
    pub is_alone: bool,
    /// It runs in a transaction block, so its client sees it succeed before the commit.
    pub is_in_block: bool,
    /// The tables that no earlier statement has locked, and on which it holds SHARE UPDATE EXCLUSIVE for its build.
    pub first_locked: Vec<DescriptorId>,
    /// Its locks may be suspended while it runs (S10).
    pub may_suspend: bool,
    /// They may also be suspended for the builds of later statements.
    pub may_suspend_later: bool,
    /// Why the current statement keeps writers out while it works on rows.
    pub obstacle: Option<String>,
    /// Set while a statement runs online.
    pub draft: Option<Arc<Mutex<Draft>>>,
}

/// A job whose rows are copied.
#[derive(Clone)]
pub struct Build {
    pub job: Arc<OwnedJob>,
    /// The locks under which its last round was applied. Empty before that.
    pub settled_under: Vec<Barrier>,
    /// A snapshot from this time on sees that round.
    pub settled_at: Timestamp,
}

impl Build {
    /// Whether no writer has got in since its last round, given the locks that the transaction holds now.
    pub fn is_settled(&self, held: &[Barrier]) -> bool {
        let has_lasted =
            |table: &u32| self.settled_under.iter().any(|it| it.table == *table && held.contains(it));
        self.job.details.tables.iter().all(has_lasted)
    }
}

/// The work on rows that a statement leaves to a job.
#[derive(Default)]
pub struct Draft {
    pub steps: Vec<Step>,
    /// The tables that the steps read.
    pub tables: BTreeSet<DescriptorId>,
    /// The ids that the statement has taken, each with its purpose.
    pub ids: Vec<(String, u32)>,
    /// Those that it has taken for targets.
    pub target_ids: Vec<u32>,
    /// The storages among them, each with its table.
    pub storages: Vec<(DescriptorId, u32)>,
    /// What is left of the lists of ids of the job that an earlier run has started.
    pub earlier_ids: VecDeque<(String, u32)>,
    pub earlier_target_ids: VecDeque<u32>,
    /// The first index that it builds, with its table.
    pub index: Option<(DescriptorId, DescriptorId)>,
}

impl Online {
    /// Whether a statement of the attempt is or was online.
    #[inline]
    pub fn is_open(&self) -> bool {
        !self.tables.is_empty() || !self.builds.is_empty() || self.draft.is_some()
    }

    /// Whether a build reads a table.
    pub fn has_build(&self, table: DescriptorId) -> bool {
        self.builds.iter().any(|build| build.job.details.tables.contains(&table.0))
    }

    /// Whether the current statement has left work on a table to a job that has not begun.
    pub fn is_drafted(&self, table: DescriptorId) -> bool {
        self.draft.as_ref().is_some_and(|draft| draft.lock().tables.contains(&table))
    }
}

impl Draft {
    /// A draft that takes the same ids as this job, so that it can be compared with it.
    pub fn like(earlier: Option<&OwnedJob>) -> Draft {
        let Some(job) = earlier else { return Draft::default() };
        Draft {
            earlier_ids: job.details.origin.ids.iter().cloned().collect(),
            earlier_target_ids: job.details.target_ids.iter().copied().collect(),
            ..Draft::default()
        }
    }

    /// The id that the earlier run has taken at this point, if that was for the same purpose.
    pub fn earlier_id(&mut self, purpose: &str) -> Option<DescriptorId> {
        let (earlier, id) = self.earlier_ids.pop_front()?;
        (earlier == purpose).then_some(DescriptorId(id))
    }
}
