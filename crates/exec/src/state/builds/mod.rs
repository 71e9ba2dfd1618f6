//! What a session knows about its online schema changes. [`crate::builds`] does their work.
//!
//! | type | lives as long as |
//! |---|---|
//! | [`OwnedJobs`] | the transaction, with all its replays |
//! | [`Online`] | one attempt; a savepoint restores it |
//! | [`Draft`] | one run of a statement |

mod owned;
pub(crate) mod records;

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use base::Timestamp;
use catalog::DescriptorId;
use parking_lot::Mutex;

pub(crate) use owned::{OwnedJob, OwnedJobs};
use records::Step;

/// The id of an index that a job has built is this bit and an id of the cluster. So no index has had it before (S6).
pub(crate) const ONLINE_INDEX_IDS: u32 = 1 << 31;

/// The online schema changes of one attempt of a transaction.
#[derive(Clone, Default)]
pub(crate) struct Online {
    /// The builds that its commit publishes, in the order of their statements.
    pub builds: Vec<Build>,
    /// The tables that it has changed without keeping their writers out so far.
    pub deferred: BTreeSet<DescriptorId>,
    /// The tables whose writers must stay out until the transaction ends.
    pub pinned: BTreeSet<DescriptorId>,
    /// The tables that its DDL has read in the blocking way.
    pub scanned: BTreeSet<DescriptorId>,
    /// The tables about whose waiting writers the client has been told.
    pub told: BTreeSet<DescriptorId>,
    /// The statement that has just been bound may leave its work on rows to a job.
    pub is_chosen: bool,
    /// Why the current statement works on rows itself, if it could have been online.
    pub obstacle: Option<String>,
    /// Set while a statement runs online.
    pub draft: Option<Arc<Mutex<Draft>>>,
}

/// A job whose rows are copied.
#[derive(Clone)]
pub(crate) struct Build {
    pub job: Arc<OwnedJob>,
    /// From this time on its barriers stand, and its last round is applied. The transaction may use its targets then.
    pub settled_at: Option<Timestamp>,
}

/// The work on rows that a statement leaves to a job.
#[derive(Default)]
pub(crate) struct Draft {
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
    /// Whether writers may still change a table whose schema the transaction has changed.
    #[inline]
    pub fn is_open(&self) -> bool {
        !self.deferred.is_empty() || !self.builds.is_empty() || self.draft.is_some()
    }

    /// Whether a build reads a table, and may lag behind it.
    pub fn is_building(&self, table: DescriptorId) -> bool {
        self.builds
            .iter()
            .any(|build| build.settled_at.is_none() && build.job.details.tables.contains(&table.0))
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
