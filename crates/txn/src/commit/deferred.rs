//! The plan and the requests of a commit with [deferred updates](crate::deferred).

use std::time::Duration;

use base::{Key, Span};
use proto::{
    CommitRequest, DeferredCommitRequest, LockOptions, LockRequest, LockStrength, LockWait, Request,
};

use super::{Form, Machine, Part, Plan};
use crate::buffer::{OwnWrites, WriteBuffer};
use crate::error::Error;
use crate::read_set::is_successor;
use crate::transaction::Transaction;

/// After so many plans a commit locks and reads its rows, which needs neither luck nor a read lease.
pub(super) const PLANS_MAX: u32 = 4;
/// The wait graph does not know who waits for intents. So their owner waits for a lock only so long.
const LOCK_WAIT_MAX: Duration = Duration::from_secs(1);

/// The index of the part whose command carries the deferred updates. If none can, they become ordinary writes.
pub(super) async fn carrier(
    txn: &mut Transaction,
    parts: &[Part],
    form: Form,
) -> Result<Option<usize>, Error> {
    let keys = txn.deferred.keys();
    let has_all = |part: &Part| keys.iter().all(|key| part.has(key));
    let is_alone = |at: &usize| parts.iter().filter(|other| other.piece == parts[*at].piece).count() == 1;
    let is_possible = form != Form::Open && !txn.deferred.must_settle;
    let found = parts.iter().position(has_all).filter(is_alone).filter(|_| is_possible);
    if found.is_none() {
        // The rows are read after the last statement.
        txn.forget_pause();
        txn.settle_all().await?;
    }
    Ok(found)
}

/// Makes the plan an anchored one, unless this part is all of it.
pub(super) async fn anchor(txn: &mut Transaction, plan: &mut Plan, part: usize) {
    if plan.parts.len() == 1 && plan.elsewhere.is_empty() {
        // Its size may have made it a staged plan, whose prepare would write the provisional values.
        plan.form = Form::OneRange;
        return;
    }
    base::sometimes!("a commit was anchored at its counters");
    plan.form = Form::Anchored { part };
    txn.forget_pause();
    for (_, other) in plan.parts.iter_mut().enumerate().filter(|(at, _)| *at != part) {
        let (written, read): (Vec<Span>, Vec<Span>) =
            std::mem::take(&mut other.reads).into_iter().partition(|span| is_written(&txn.buffer, span));
        other.reads = written;
        plan.elsewhere.extend(read);
    }
    if !plan.elsewhere.is_empty() {
        plan.elsewhere.sort_unstable_by(|a, b| a.start.cmp(&b.start));
        let keys = txn.deferred.keys();
        txn.note_locks(keys).await;
    }
}

/// Whether the transaction writes each key that the span can have: one key, or consecutive ones. `false` is always safe.
fn is_written(buffer: &WriteBuffer, span: &Span) -> bool {
    let mut cursor = buffer.cursor(span, false, buffer.read_sequence(OwnWrites::All));
    let mut last: Option<Key> = None;
    while let Ok(Some((key, _))) = cursor.next() {
        if !last.as_ref().map_or(key == span.start, |last| is_successor(last, &key)) {
            return false;
        }
        last = Some(key);
    }
    last.is_some_and(|last| last.next() == span.end)
}

/// The request for the command that commits.
pub(super) fn commit_request(txn: &Transaction, machine: &Machine, commit: CommitRequest) -> Request {
    if txn.deferred.is_empty() {
        return Request::Commit(commit);
    }
    let (updates, record) = (txn.deferred.updates(), machine.commit_record());
    Request::DeferredCommit(Box::new(DeferredCommitRequest { commit, updates, record }))
}

/// The request for [`Command::Lock`](super::Command::Lock).
pub(super) fn lock_request(txn: &Transaction) -> Request {
    let lock = txn.stated(LockOptions::new(LockStrength::NoKeyUpdate, LockWait::Wait(LOCK_WAIT_MAX)));
    Request::Lock(LockRequest { txn: txn.txn.clone(), keys: txn.deferred.keys(), lock })
}
