//! Prepare: writes the intents of a commit that writes in several ranges. The prepare with the anchor key also writes
//! the STAGING record.

use admission::Cost;
use base::{Span, Timestamp, TxnId};
use proto::{Intent, KvError, PrepareRequest, Response, TxnRecord};
use storage::mvcc::bulk::put_intents;
use storage::mvcc::write;

use super::evaluation::{FirstLook, above};
use super::{BULK_WRITES, Evaluation, WaitPolicy, WantedLocks, Write, cost_of};
use crate::in_flight::Footprint;
use crate::latch::{LatchSet, Mode};
use crate::leaseholder::Core;

/// The approximate size of an intent and its mark, without keys and value.
const INTENT_BYTES: usize = 128;

pub(crate) struct Prepare<'a> {
    request: &'a PrepareRequest,
    /// The span around the writes, if they are many and no other Raft group has keys between them.
    bulk: Option<Span>,
}

impl Prepare<'_> {
    pub(crate) fn new<'a>(core: &Core, request: &'a PrepareRequest) -> Prepare<'a> {
        let bulk = match request.writes.as_slice() {
            many @ [first, .., last] if many.len() >= BULK_WRITES.get() => {
                Some(Span::new(first.key.clone(), last.key.next()))
            }
            _ => None,
        };
        Prepare { request, bulk: bulk.filter(|span| core.served_span.read().descriptor.has_span(span)) }
    }
}

impl Write for Prepare<'_> {
    fn latches(&self, set: &mut LatchSet) {
        match &self.bulk {
            Some(span) => set.span(span, Mode::Exclusive),
            None => self.request.writes.iter().for_each(|write| set.key(&write.key, Mode::Exclusive)),
        }
        self.request.reads.spans.iter().for_each(|span| set.span(span, Mode::Shared));
        if self.request.stage.is_some()
            && self.request.writes.iter().all(|write| write.key != self.request.anchor)
        {
            set.key(&self.request.anchor, Mode::Exclusive);
        }
    }

    fn exclusive_until_applied(&self) -> bool {
        self.bulk.is_some()
    }

    fn footprint(&self) -> Footprint {
        let bulk = self.bulk.clone();
        let keys = if bulk.is_some() { &[][..] } else { &self.request.writes };
        Footprint {
            keys: keys.iter().map(|write| write.key.clone()).collect(),
            spans: bulk.into_iter().collect(),
            record: self.request.stage.is_some().then(|| self.request.anchor.clone()),
            bound: self.request.commit_ts,
        }
    }

    fn cost(&self) -> Cost {
        cost_of(&self.request.writes)
    }

    fn writer(&self) -> Option<TxnId> {
        Some(self.request.txn.id)
    }

    fn reads(&self) -> &[Span] {
        &self.request.reads.spans
    }

    fn wanted_locks(&self) -> Option<WantedLocks<'_>> {
        let lock = |write: &'_ proto::Write| WantedLocks::strength(write.value.as_ref());
        let keys = self.request.writes.iter().map(|write| (&write.key, lock(write))).collect();
        Some(WantedLocks {
            txn: &self.request.txn,
            start_ts: self.request.start_ts,
            keys,
            policy: WaitPolicy::YoungerOnly,
        })
    }

    fn evaluate(&self, eval: &mut Evaluation<'_>) -> Result<Response, KvError> {
        let request = self.request;
        let txn = request.txn.id;
        let Some(first) = request.writes.first() else {
            return Err(KvError::Corrupt("a prepare without writes".into()));
        };
        eval.core.update_clock(request.commit_ts)?;
        let first = match eval.first_look(&first.key, &request.txn, request.start_ts, Some(request.number))? {
            FirstLook::New { newest_ts, intent } => (newest_ts, intent),
            FirstLook::Prepared(at) => return Ok(Response::Prepared(at)),
        };
        eval.check_deadline(request.deadline)?;
        eval.check_deadline_length(request.deadline)?;
        let stage = staging(request, eval)?;
        let keys = request.writes.iter().map(|write| &write.key);
        let prepare_ts = match &self.bulk {
            // A bulk load into an empty span: one check for all keys.
            Some(span) if eval.reader.is_vacant(span).map_err(|e| eval.error(e))? => {
                let floors = keys.map(|key| eval.floor(key, txn, Timestamp::ZERO));
                above(floors.max().unwrap_or_default(), request.commit_ts)
            }
            Some(span) => {
                let heads = eval.reader.dense_heads(span, keys.clone().skip(1)).map_err(|e| eval.error(e))?;
                eval.write_ts_with(keys, first, heads, txn, request.commit_ts)?
            }
            None => eval.write_ts(keys, first, txn, request.commit_ts)?,
        };
        if prepare_ts > request.max_ts {
            return Err(KvError::DeadlinePassed { deadline: request.max_ts });
        }
        // Validate at the requested timestamp, even if the intents get a later one: T4 requires that reads named by a
        // prepare are validated at exactly c.
        eval.validate(txn, &request.reads, request.commit_ts)?;
        let intent = Intent {
            txn: request.txn.clone(),
            number: request.number,
            prepare_ts,
            anchor: request.anchor.clone(),
            birth: request.birth,
            value: None,
        };
        eval.lays = true;
        let writes = request.writes.iter().map(|write| (write.key.as_bytes(), write.value.as_deref()));
        let bytes = |(key, value): (&[u8], Option<&[u8]>)| 2 * key.len() + value.map_or(0, <[u8]>::len);
        let beside = request.writes.len() * (INTENT_BYTES + request.anchor.as_bytes().len());
        eval.batch.reserve(writes.clone().map(bytes).sum::<usize>() + beside);
        put_intents(&mut eval.batch, &intent, writes);
        if let Some(record) = stage {
            write::put_record(&mut eval.batch, request.anchor.as_bytes(), txn, &record);
        }
        eval.raise_bound(prepare_ts)?;
        Ok(Response::Prepared(prepare_ts))
    }
}

/// The record to write, if this prepare has the anchor and the record is not at a higher stage yet (T5).
///
/// # Errors
/// If the record is decided, or may not be created. Then no intents are written.
fn staging(request: &PrepareRequest, eval: &Evaluation<'_>) -> Result<Option<TxnRecord>, KvError> {
    let Some(stage) = &request.stage else { return Ok(None) };
    let found = eval.reader.record(request.anchor.as_bytes(), request.txn.id).map_err(|e| eval.error(e))?;
    match &found {
        None => {
            let threshold = eval.core.thresholds.lock().record;
            if request.birth <= threshold {
                return Err(KvError::RecordThreshold(threshold));
            }
        }
        Some(TxnRecord::Staging { stage: there, .. }) if *there >= stage.stage => return Ok(None),
        Some(TxnRecord::Staging { .. }) => {}
        Some(TxnRecord::Committed { .. } | TxnRecord::Aborted { .. }) => {
            return Err(KvError::RecordMismatch(found));
        }
    }
    Ok(Some(TxnRecord::Staging {
        stage: stage.stage,
        commit_ts: request.commit_ts,
        staged: stage.staged.clone(),
        spans: stage.spans.clone(),
        birth: request.birth,
    }))
}
