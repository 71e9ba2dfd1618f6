//! Update: reads, changes and commits one row in one step, at its newest version. Under contention such commands
//! queue for the row's latch and see each other's effects in flight, so they never fail validation.

use base::Span;
use proto::{KvError, LockStrength, Response, UpdateRequest, UpdateResponse};
use storage::mvcc::write;

use super::evaluation::FirstLook;
use super::{Evaluation, WaitPolicy, WantedLocks, Write};
use crate::chain::Release;
use crate::in_flight::Footprint;
use crate::latch::{LatchSet, Mode};
use crate::pushdown;

/// A transaction must write a larger row: its gateway knows the limit that the memory of the nodes allows.
const ROW_BYTES_MAX: u64 = 16 << 20;

impl Write for UpdateRequest {
    fn latches(&self, set: &mut LatchSet) {
        set.key(&self.key, Mode::Exclusive);
        self.reads.spans.iter().for_each(|span| set.span(span, Mode::Shared));
    }

    fn footprint(&self) -> Footprint {
        let mut footprint = Footprint { bound: self.min_ts, ..Footprint::default() };
        footprint.keys.push(self.key.clone());
        footprint
    }

    fn reads(&self) -> &[Span] {
        &self.reads.spans
    }

    fn wanted_locks(&self) -> Option<WantedLocks<'_>> {
        let strength = match &self.update.on_row {
            sql_eval::program::OnRow::Delete { .. } => LockStrength::Update,
            _ => LockStrength::NoKeyUpdate,
        };
        let keys = [(&self.key, strength)].into_iter().collect();
        Some(WantedLocks { txn: &self.txn, start_ts: self.start_ts, keys, policy: WaitPolicy::Briefly })
    }

    fn release(&self) -> Option<Release> {
        Some(Release(self.txn.id))
    }

    fn evaluate(&self, eval: &mut Evaluation<'_>) -> Result<Response, KvError> {
        let txn = self.txn.id;
        eval.core.update_clock(self.min_ts)?;
        let look = eval.first_look(&self.key, &self.txn, self.start_ts, None)?;
        eval.check_deadline(self.deadline)?;
        eval.check_deadline_length(self.deadline)?;
        let first = match look {
            FirstLook::New { newest_ts, intent } => (newest_ts, intent),
            FirstLook::Prepared(at) => return Err(KvError::Conflict { key: self.key.clone(), at }),
        };
        let commit_ts = eval.write_ts([&self.key], first, txn, self.min_ts)?;
        if commit_ts > self.max_ts {
            return Err(KvError::DeadlinePassed { deadline: self.max_ts });
        }
        eval.validate(txn, &self.reads, commit_ts)?;
        let newest = eval.reader.newest(self.key.as_bytes()).map_err(|e| e.into_kv(eval.core.id))?;
        let old = newest.and_then(|version| version.value);
        let version = &eval.core.settings.version;
        let changed = pushdown::apply_if_quick(&self.update, self.key.as_bytes(), old.as_deref(), version);
        if !matches!(&changed, Ok(changed) if changed.write.is_some()) {
            // To find that there is nothing to write is a read at this timestamp. The latch has kept writers out
            // until here.
            eval.core.ts_cache.bump_key(self.key.as_bytes(), commit_ts, Some(txn));
        }
        let changed = changed?;
        // Needed even if the command only resolves a decided intent.
        eval.raise_bound(commit_ts)?;
        let commit_ts = match changed.write {
            None => None,
            Some(Some(value)) if value.len() as u64 > ROW_BYTES_MAX => {
                return Err(KvError::TooLarge { bytes: value.len() as u64, bytes_max: ROW_BYTES_MAX });
            }
            Some(value) => {
                write::put_version(&mut eval.batch, self.key.as_bytes(), commit_ts, txn, value.as_deref());
                Some(commit_ts)
            }
        };
        Ok(Response::Updated(UpdateResponse { row: changed.returning, commit_ts, existed: old.is_some() }))
    }
}
