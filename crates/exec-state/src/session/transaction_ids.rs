//! [`TransactionIds`]: the numbers by which SQL knows transactions, in txid_current() and xmin.

use datum::Result;

use super::SessionShared;
use crate::session::id_registry::{CommitState, OpenId};

/// The ids of a session's transaction and of its savepoints. Each is assigned when it is first needed.
#[derive(Default)]
pub(crate) struct TransactionIds {
    /// The ids that the transaction has got, in order. A retry gets the same: the client may have seen them.
    pub(crate) drawn: Vec<u64>,
    /// How many of them this attempt has used. The first is that of the transaction itself.
    pub(crate) used: usize,
    /// One for each savepoint.
    pub(crate) savepoints: Vec<Option<u64>>,
    /// The first of `drawn`.
    pub(crate) open: Option<OpenId>,
}

impl TransactionIds {
    /// Another attempt begins.
    pub fn rewind(&mut self) {
        self.used = 0;
        self.savepoints.clear();
    }

    /// The transaction has ended.
    pub fn clear(&mut self, committed: bool) {
        if let Some(open) = &mut self.open
            && committed
            && open.commit == CommitState::None
        {
            open.commit = CommitState::Done(None);
        }
        self.rewind();
        self.drawn.clear();
        self.open = None;
    }

    /// The savepoint at this position is set, or rolled back to. Rows that are written from now on get a new xmin.
    pub fn enter(&mut self, at: usize) {
        self.savepoints.resize(at, None);
        self.savepoints.push(None);
    }

    /// The savepoint at this position is released.
    pub fn leave(&mut self, at: usize) {
        self.savepoints.truncate(at);
    }
}

impl SessionShared {
    /// The id of the transaction, if a function has returned it.
    pub fn shown_transaction_id(&self) -> Option<u64> {
        self.transaction_ids.if_used()?.open.as_ref().filter(|open| open.is_shown).map(|open| open.id)
    }

    /// The transaction cannot commit under its id. A replay gets a new one.
    pub fn give_up_transaction_id(&self) {
        self.transaction_ids.lock().clear(false);
    }

    /// The commit of the transaction begins.
    pub fn note_commit_sent(&self) {
        self.set_commit_state(CommitState::Sent);
    }

    /// The commit has ended with this result.
    pub fn note_commit_result(&self, result: &Result<txn::Committed>) {
        self.set_commit_state(match result {
            Ok(committed) => CommitState::Done(committed.commit_ts),
            Err(error) if matches!(error.cause_as(), Some(txn::Error::Unknown { .. })) => {
                CommitState::Unknown
            }
            Err(_) => CommitState::None,
        });
    }

    fn set_commit_state(&self, state: CommitState) {
        if let Some(open) = &mut self.transaction_ids.lock().open {
            open.commit = state;
        }
    }
}
