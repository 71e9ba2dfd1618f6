//! DeferredCommit: a [commit](super::commit) that computes the rows of counters from their newest versions (G4).
//!
//! It leaves versions and no intents, so the next one builds on it before it is durable. If the transaction has intents
//! in other ranges, the same command writes its COMMITTED record (G6).

use std::sync::Arc;

use admission::Cost;
use base::{Key, Span, Timestamp, TxnId};
use bytes::Bytes;
use proto::{CommitRecord, Decision, DeferredCommitRequest, KvError, Response, TxnRecord};
use sql_eval::RowUpdate;
use sql_eval::program::OnRow;
use storage::mvcc::write;

use super::{Evaluation, WaitPolicy, WantedLocks, Write};
use crate::chain::Release;
use crate::in_flight::Footprint;
use crate::latch::LatchSet;
use crate::leaseholder::Core;
use crate::planted::{self, Bug};
use crate::pushdown;

pub(crate) async fn execute(core: &Arc<Core>, request: &DeferredCommitRequest) -> Result<Response, KvError> {
    let response = core.write(request).await?;
    if let (Some(_), Response::Committed(commit_ts)) = (&request.record, &response) {
        core.decided.learn(request.commit.txn.id, Decision::Committed(*commit_ts));
    }
    Ok(response)
}

impl Write for DeferredCommitRequest {
    fn latches(&self, set: &mut LatchSet) {
        self.commit.latches(set);
    }

    fn footprint(&self) -> Footprint {
        let anchor = self.commit.writes.first().filter(|_| self.record.is_some());
        Footprint { record: anchor.map(|first| first.key.clone()), ..self.commit.footprint() }
    }

    fn cost(&self) -> Cost {
        self.commit.cost()
    }

    fn writer(&self) -> Option<TxnId> {
        self.commit.writer()
    }

    fn reads(&self) -> &[Span] {
        &self.commit.reads.spans
    }

    fn wanted_locks(&self) -> Option<WantedLocks<'_>> {
        let policy = if self.record.is_some() { WaitPolicy::Bounded } else { WaitPolicy::Wait };
        self.commit.wanted_locks().map(|wanted| WantedLocks { policy, ..wanted })
    }

    fn release(&self) -> Option<Release> {
        self.commit.release()
    }

    /// A commit that has waited for a row holds its lock. If it kept that until it is applied, all later ones would have
    /// to wait too, for ever. A locking read loses nothing: it waits for the commands in flight.
    fn when_proposed(&self, core: &Core) {
        for updates in self.updates.chunk_by(|a, b| a.key == b.key) {
            core.locks.release_keys(self.commit.txn.id, std::slice::from_ref(&updates[0].key));
        }
    }

    fn evaluate(&self, eval: &mut Evaluation<'_>) -> Result<Response, KvError> {
        let txn = self.commit.txn.id;
        let commit_ts = super::commit::admit(&self.commit, eval)?;
        if let (Some(record), Some(first)) = (&self.record, self.commit.writes.first()) {
            write_record(eval, &first.key, txn, record, commit_ts)?;
        }
        let mut rows = self.updates.chunk_by(|a, b| a.key == b.key).peekable();
        for change in &self.commit.writes {
            let value = match rows.next_if(|updates| updates[0].key == change.key) {
                Some(updates) => Some(updated(eval, &change.key, updates.iter().map(|it| &*it.update))?),
                None => change.value.clone(),
            };
            write::put_version(&mut eval.batch, change.key.as_bytes(), commit_ts, txn, value.as_deref());
        }
        if rows.next().is_some() {
            return Err(KvError::Corrupt("a deferred update is not among the writes of its commit".into()));
        }
        eval.raise_bound(commit_ts)?;
        Ok(Response::Committed(commit_ts))
    }
}

/// The newest version of a row after these updates.
///
/// # Errors
/// `Conflict` unless each of them changes the row, as its statement has reported.
fn updated<'u>(
    eval: &mut Evaluation<'_>,
    key: &Key,
    updates: impl Iterator<Item = &'u RowUpdate>,
) -> Result<Bytes, KvError> {
    let group = eval.group();
    let newest = eval.reader.newest(key.as_bytes()).map_err(|e| e.into_kv(group))?;
    let mut row = newest.and_then(|version| version.value);
    for update in updates {
        let careless = planted::on(Bug::DeltaSkipsCheck).then(|| without_checks(update));
        let changed = pushdown::apply(careless.as_ref().unwrap_or(update), key.as_bytes(), row.as_deref());
        // The statement runs again at the gateway, which then reports the error.
        row = changed.ok().and_then(|changed| changed.write.flatten());
    }
    row.ok_or_else(|| {
        base::sometimes!("a deferred update did not hold at its commit");
        KvError::Conflict { key: key.clone(), at: Timestamp::MAX }
    })
}

fn without_checks(update: &RowUpdate) -> RowUpdate {
    let mut careless = RowUpdate { checks: Vec::new(), ..update.clone() };
    if let OnRow::Update { filter, .. } = &mut careless.on_row {
        *filter = None;
    }
    careless
}

/// Writes COMMITTED, unless a recovery has aborted the transaction or may have taken it for aborted (T5, T5a).
fn write_record(
    eval: &mut Evaluation<'_>,
    anchor: &Key,
    txn: TxnId,
    record: &CommitRecord,
    commit_ts: Timestamp,
) -> Result<(), KvError> {
    let found = eval.reader.record(anchor.as_bytes(), txn).map_err(|e| eval.error(e))?;
    if found.is_some() {
        return Err(KvError::RecordMismatch(found));
    }
    let threshold = eval.core.thresholds.lock().record;
    if record.birth <= threshold {
        return Err(KvError::RecordThreshold(threshold));
    }
    let committed = TxnRecord::Committed { commit_ts, spans: record.spans.clone(), birth: record.birth };
    write::put_record(&mut eval.batch, anchor.as_bytes(), txn, &committed);
    eval.lays = true;
    Ok(())
}
