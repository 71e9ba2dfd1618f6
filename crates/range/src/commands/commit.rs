//! Commit: a whole transaction in one command. The leaseholder picks the commit timestamp, validates up to it, and
//! writes committed versions: no intents, no record.

use admission::Cost;
use base::{Span, Timestamp, TxnId};
use proto::{CommitRequest, KvError, Response};
use storage::mvcc::write;

use super::evaluation::FirstLook;
use super::{Evaluation, WaitPolicy, WantedLocks, Write, cost_of};
use crate::chain::Release;
use crate::in_flight::Footprint;
use crate::latch::{LatchSet, Mode};

impl Write for CommitRequest {
    fn latches(&self, set: &mut LatchSet) {
        self.writes.iter().for_each(|write| set.key(&write.key, Mode::Exclusive));
        self.reads.spans.iter().for_each(|span| set.span(span, Mode::Shared));
    }

    fn footprint(&self) -> Footprint {
        Footprint {
            keys: self.writes.iter().map(|write| write.key.clone()).collect(),
            bound: self.min_ts,
            ..Footprint::default()
        }
    }

    fn cost(&self) -> Cost {
        cost_of(&self.writes)
    }

    fn writer(&self) -> Option<TxnId> {
        Some(self.txn.id)
    }

    fn reads(&self) -> &[Span] {
        &self.reads.spans
    }

    fn wanted_locks(&self) -> Option<WantedLocks<'_>> {
        let lock = |write: &'_ proto::Write| WantedLocks::strength(write.value.as_ref());
        let keys = self.writes.iter().map(|write| (&write.key, lock(write))).collect();
        Some(WantedLocks { txn: &self.txn, start_ts: self.start_ts, keys, policy: WaitPolicy::Wait })
    }

    fn release(&self) -> Option<Release> {
        Some(Release(self.txn.id))
    }

    fn evaluate(&self, eval: &mut Evaluation<'_>) -> Result<Response, KvError> {
        let commit_ts = admit(self, eval)?;
        for change in &self.writes {
            write::put_version(
                &mut eval.batch,
                change.key.as_bytes(),
                commit_ts,
                self.txn.id,
                change.value.as_deref(),
            );
        }
        eval.raise_bound(commit_ts)?;
        Ok(Response::Committed(commit_ts))
    }
}

/// All checks of a commit (T9, T1, T2). Returns the timestamp at which it may write.
pub(super) fn admit(request: &CommitRequest, eval: &mut Evaluation<'_>) -> Result<Timestamp, KvError> {
    let txn = request.txn.id;
    let Some(first) = request.writes.first() else {
        return Err(KvError::Corrupt("a commit without writes".into()));
    };
    eval.core.update_clock(request.min_ts)?;
    let look = eval.first_look(&first.key, &request.txn, request.start_ts, None)?;
    eval.check_deadline(request.deadline)?;
    eval.check_deadline_length(request.deadline)?;
    let first = match look {
        FirstLook::New { newest_ts, intent } => (newest_ts, intent),
        FirstLook::Prepared(at) => return Err(KvError::Conflict { key: first.key.clone(), at }),
    };
    let keys = request.writes.iter().map(|write| &write.key);
    let commit_ts = eval.write_ts(keys, first, txn, request.min_ts)?;
    if request.exact && commit_ts != request.min_ts {
        return Err(KvError::Conflict { key: request.writes[0].key.clone(), at: commit_ts.prev() });
    }
    if commit_ts > request.max_ts {
        return Err(KvError::DeadlinePassed { deadline: request.max_ts });
    }
    eval.validate(txn, &request.reads, commit_ts)?;
    Ok(commit_ts)
}
