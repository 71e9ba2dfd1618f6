//! [`Draft`]: one transaction, whose changes are counted and put in order.

use base::{Timestamp, TxnId};
use catalog::streams::Lsn;
use datum::Result;

use crate::event::Event;
use crate::history::History;
use crate::net_changes::NetChanges;
use crate::steps::Steps;
use crate::window::{KeyChange, Window};

/// A transaction that is being read.
pub(crate) struct Draft {
    pub commit_ts: Timestamp,
    pub txn: TxnId,
    changes: Changes,
}

enum Changes {
    Net(NetChanges),
    Steps(Steps),
}

impl Draft {
    pub fn new(commit_ts: Timestamp, txn: TxnId, window: &Window, history: &History) -> Draft {
        let changes = match window.ordered_epoch(commit_ts) {
            Some(before) => {
                Changes::Steps(Steps::new(before.clone(), window.stages(commit_ts, txn).cloned(), history))
            }
            None => Changes::Net(NetChanges::new(commit_ts, window, history)),
        };
        Draft { commit_ts, txn, changes }
    }

    /// Takes the versions in the order of [`Window::pop`].
    pub fn add(&mut self, change: KeyChange) -> Result<()> {
        match &mut self.changes {
            Changes::Net(net) => net.add(change),
            Changes::Steps(steps) => steps.add(change),
        }
    }

    /// Call it after the last change. Returns the number of events between the begin and the commit.
    pub async fn complete(&mut self, history: &History) -> Result<u64> {
        match &mut self.changes {
            Changes::Net(net) => net.complete(history).await,
            Changes::Steps(steps) => steps.complete(),
        }
    }

    /// Whether its only write is a message that is not transactional.
    pub fn is_loose_message(&self) -> bool {
        match &self.changes {
            Changes::Net(net) => net.is_loose_message,
            Changes::Steps(steps) => steps.is_loose_message,
        }
    }

    /// See [`crate::Commit::origin`].
    pub fn origin(&self) -> Option<u32> {
        match &self.changes {
            Changes::Net(_) => None,
            Changes::Steps(steps) => steps.origin,
        }
    }

    /// The next event, which gets this position, and its size.
    pub fn pop(&mut self, lsn: Lsn) -> Result<Option<(Event, usize)>> {
        match &mut self.changes {
            Changes::Net(net) => net.pop(lsn),
            Changes::Steps(steps) => steps.pop(lsn),
        }
    }
}
