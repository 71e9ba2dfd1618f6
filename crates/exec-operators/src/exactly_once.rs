//! holdfast_once, holdfast_outcome and holdfast_commit_status: docs/internals/exactly-once.md.
//!
//! A replay calls them again. It must claim its keys anew, and the answers of the other two are final.

use std::sync::Arc;

use catalog::idempotency::{Entry, ONCE, OUTCOME};
use datum::error::sqlstate;
use datum::{Datum, Error, Result};
use exec_state::basics::api::{Severity, void};
use exec_state::basics::error::from_repeatable;
use exec_state::basics::planted::{self, Bug};
use exec_state::session::read_only;
use exec_state::transaction::StatementSession;
use exec_state::transaction::idempotency::IdempotencyKey;
use proto::{BoxFuture, LockWait};
use txn::{CommitStatus, OwnWrites, Read};

use super::Cx;
use super::scan::LOCK_WAIT_MAX;

/// Makes the call that an expression waits for, and records its result for the next evaluation of the row.
pub(super) fn call<'a>(cx: &'a mut Cx<'_>) -> BoxFuture<'a, Result<()>> {
    Box::pin(async move {
        let session = cx.session().clone();
        let (call, _) = session.recorded.take_pending_call().unwrap_or_default();
        let [name, argument] = call.as_slice() else {
            return Err(Error::internal("no call about a key or a handle is pending"));
        };
        let result = match name.as_str().unwrap_or_default() {
            ONCE => once(argument, &session, cx).await.map(|()| void()),
            OUTCOME => Box::pin(outcome(argument, &session, cx)).await.map(shown),
            _ => session.node.commit_status(argument.as_str().unwrap_or_default()).await.map(shown),
        };
        session.recorded.note_called(name.clone(), Arc::from([result?]));
        Ok(())
    })
}

fn shown(status: CommitStatus) -> Datum {
    Datum::text(match status {
        CommitStatus::Committed => "committed",
        CommitStatus::NotCommitted => "not committed",
        CommitStatus::Unknown => "unknown",
    })
}

/// Inserts the entry of a key, as an INSERT does with a unique key (G3).
async fn once(argument: &Datum, session: &StatementSession, cx: &mut Cx<'_>) -> Result<()> {
    let (database, tx) = (session.shared.database, cx.tx.tx());
    // A build evaluates a row several times. After this error its statement runs in the blocking way.
    if session.shared.is_read_only() || tx.is_as_of() || tx.is_detached {
        return Err(read_only::refused("holdfast_once()"));
    }
    // DROP DATABASE and RESTORE would not see the entry.
    tx.add_table_reads(&[(database, 0)]);
    let storage = tx.catalog.large_object_storage(database);
    let key = IdempotencyKey::new(session, storage, argument).await?;
    if cx.tx.txn().is_written_after(&key.entry, 0)? {
        let warning = key.error(sqlstate::WARNING, "the transaction already has this idempotency key");
        session.shared.notice(Severity::Warning, warning);
        return Ok(());
    }
    let had_only_keys = cx.tx.has_only_keys();
    if let Some(entry) = claim(&key, session, cx).await? {
        base::sometimes!("an idempotency key was refused");
        return Err(key.refusal(&entry));
    }
    if key.may_have_expired(&session.node).await.map_err(|error| from_repeatable(&error))? {
        return Err(key.too_old());
    }
    cx.tx.put(key.entry.clone(), key.new_entry(true))?;
    if had_only_keys {
        cx.tx.note_only_keys();
    }
    Ok(())
}

/// Waits for a transaction that has the key, and returns the entry. The commit validates that there is still none.
async fn claim(key: &IdempotencyKey, session: &StatementSession, cx: &mut Cx<'_>) -> Result<Option<Entry>> {
    let keys = std::slice::from_ref(&key.entry);
    let lock = IdempotencyKey::claim(LockWait::Wait(session.lock_timeout().unwrap_or(LOCK_WAIT_MAX)));
    let found = match planted::on(Bug::OnceWithoutClaim) {
        true => cx.tx.get(keys, Read::Untracked(OwnWrites::All)).await,
        false => cx.tx.claim(keys, lock, &|_, _| None).await,
    };
    // The snapshot cannot move past the entry. If no replay can either, the client is told of it all the same (K2).
    let is_conflict = found.as_ref().is_err_and(|error| error.code() == sqlstate::SERIALIZATION_FAILURE);
    if is_conflict && !cx.state.calls.is_nested() {
        let entry = Box::pin(key.stored_entry(&session.node)).await;
        *cx.tx.duplicate() = entry.ok().flatten().map(|entry| key.refusal(&entry));
    }
    found?.pop().flatten().map(|bytes| Entry::decode(&bytes)).transpose()
}

/// It is about the present, whatever the snapshot of the caller is.
async fn outcome(argument: &Datum, session: &StatementSession, cx: &mut Cx<'_>) -> Result<CommitStatus> {
    let storage = session.node.newest_catalog().await?.large_object_storage(session.shared.database);
    let key = IdempotencyKey::new(session, storage, argument).await?;
    if cx.tx.txn().is_written_after(&key.entry, 0)? {
        let message = "idempotency key is in use by this transaction";
        return Err(key.error(sqlstate::OBJECT_IN_USE, message).hint("Ask when the transaction has ended."));
    }
    key.outcome(&session.node, session.lock_timeout()).await
}
