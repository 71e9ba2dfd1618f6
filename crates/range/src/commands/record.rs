//! Record: compare-and-set of a transaction record (T5), and its removal (T5a).
//!
//! The command that writes COMMITTED also resolves the intents of a small transaction in the anchor's range. That saves
//! a log entry. A command is applied as a whole, so no intent is gone while the record is undecided (T3).
//! Its answer says which ones, so that the coordinator sends no resolution for them.

use std::sync::Arc;

use base::{Key, Span, Timestamp};
use proto::{Decision, KvError, RecordRequest, Response, Staged, TxnRecord};
use storage::keys::RangeState;
use storage::mvcc::write;

use super::{Evaluation, Write};
use crate::in_flight::Footprint;
use crate::latch::{LatchSet, Mode};
use crate::leaseholder::Core;
use crate::planted::{self, Bug};
use crate::state::put_threshold;

base::threshold! {
    /// The most intents that are resolved together with their transaction's record. A record must stay a small write,
    /// because it is accepted on a full disk.
    INTENTS_MAX: usize = 16, Count "commit.record_intents", drawn 1..=4;
    /// The size of the intents that are resolved together with their transaction's record.
    INTENT_BYTES_MAX: usize = 8 << 10, Bytes "commit.record_intent_bytes", drawn 16..=512;
}

/// Once a record is decided, all ranges of the node can read the transaction's intents without waiting.
pub(crate) async fn execute(core: &Arc<Core>, request: RecordRequest) -> Result<Response, KvError> {
    let mut change = Change { request: &request, keys: keys_to_resolve(core, &request) };
    let response = loop {
        match core.write(&change).await {
            // A split may have taken only some of the intents.
            Err(KvError::RangeChanged { .. }) if !change.keys.is_empty() => change.keys.clear(),
            answer => break answer?,
        }
    };
    let decision = match &request.new {
        Some(TxnRecord::Committed { commit_ts, .. }) => Some(Decision::Committed(*commit_ts)),
        Some(TxnRecord::Aborted { .. }) => Some(Decision::Aborted),
        Some(TxnRecord::Staging { commit_ts, .. }) if planted::on(Bug::TakeStagingForCommitted) => {
            Some(Decision::Committed(*commit_ts))
        }
        Some(TxnRecord::Staging { .. }) | None => None,
    };
    if let Some(decision) = decision {
        core.decided.learn(request.txn, decision);
    }
    Ok(response)
}

/// The change of a record, and the keys whose intents are resolved with it.
struct Change<'a> {
    request: &'a RecordRequest,
    keys: Vec<Key>,
}

/// The commit timestamp and the spans of the intents, if the request only records what the evidence has committed (T4).
fn proven_commit(request: &RecordRequest) -> Option<(Timestamp, &[Span])> {
    match (&request.expect, &request.new) {
        (
            Some(TxnRecord::Staging { staged: Staged::Evidence(_), .. }),
            Some(TxnRecord::Committed { commit_ts, spans, .. }),
        ) => Some((*commit_ts, spans)),
        _ => None,
    }
}

/// The single keys of the record that lie in this range, if they are few. Wider spans are left to the coordinator's
/// resolution, so that they are searched only once.
fn keys_to_resolve(core: &Core, request: &RecordRequest) -> Vec<Key> {
    let spans = proven_commit(request).map_or(&[][..], |(_, spans)| spans);
    let range = core.served_span.read().descriptor.clone();
    let points = spans.iter().filter(|span| span.is_point() && range.has_span(span));
    let keys: Vec<Key> = points.map(|span| span.start.clone()).take(INTENTS_MAX.get() + 1).collect();
    if keys.len() <= INTENTS_MAX.get() { keys } else { Vec::new() }
}

impl Write for Change<'_> {
    fn latches(&self, set: &mut LatchSet) {
        let anchor = &self.request.anchor;
        set.key(anchor, Mode::Exclusive);
        self.keys.iter().filter(|key| *key != anchor).for_each(|key| set.key(key, Mode::Exclusive));
        if self.request.new.is_none() {
            // T5a: each removal stores the record threshold. If two were evaluated at the same time, the one with the
            // lower threshold could enter the log last. The latch ends with the evaluation.
            set.whole_range(Mode::Exclusive);
        }
    }

    fn footprint(&self) -> Footprint {
        Footprint {
            keys: self.keys.iter().cloned().collect(),
            record: Some(self.request.anchor.clone()),
            // Reads need not wait for it: until it is applied, they meet the intents.
            bound: Timestamp::MAX,
            ..Footprint::default()
        }
    }

    fn is_upkeep(&self) -> bool {
        true
    }

    fn evaluate(&self, eval: &mut Evaluation<'_>) -> Result<Response, KvError> {
        let response = compare_and_set(self.request, eval)?;
        let Some((commit_ts, spans)) = proven_commit(self.request).filter(|_| !eval.batch.is_empty()) else {
            return Ok(response);
        };
        // The evidence has committed the transaction already, and its client knows. A request that has to wait for
        // the record sends it again, without patience.
        eval.patient = true;
        let mut bytes = 0;
        let mut resolved = &self.keys[..];
        for (position, key) in self.keys.iter().enumerate() {
            let intent = eval.reader.intent(key.as_bytes()).map_err(|e| eval.error(e))?;
            let Some(intent) = intent.filter(|intent| intent.txn.id == self.request.txn) else { continue };
            bytes += key.as_bytes().len() + intent.value.as_ref().map_or(0, |value| value.len());
            if bytes > INTENT_BYTES_MAX.get() {
                resolved = &self.keys[..position];
                break;
            }
            eval.resolve(key, &intent, Decision::Committed(commit_ts));
        }
        // The anchor is the first key of the transaction, so the keys in this range are the first of the record.
        let leading =
            spans.iter().zip(resolved).take_while(|(span, key)| span.is_point() && span.start == **key);
        Ok(match leading.count() {
            0 => response,
            count => Response::Resolved(count as u64),
        })
    }
}

fn compare_and_set(request: &RecordRequest, eval: &mut Evaluation<'_>) -> Result<Response, KvError> {
    let found = eval.reader.record(request.anchor.as_bytes(), request.txn).map_err(|e| eval.error(e))?;
    if planted::on(Bug::RecordWithoutCompare) {
        match &request.new {
            Some(new) => write::put_record(&mut eval.batch, request.anchor.as_bytes(), request.txn, new),
            None => write::remove_record(&mut eval.batch, request.anchor.as_bytes(), request.txn),
        }
        return Ok(Response::Done);
    }
    if found == request.new {
        // An earlier send of this request, or another node with the same decision, was first.
        return Ok(Response::Done);
    }
    if found != request.expect {
        return Err(KvError::RecordMismatch(found));
    }
    match &request.new {
        Some(new) => {
            if !may_become(found.as_ref(), new) {
                return Err(KvError::RecordMismatch(found));
            }
            let threshold = eval.core.thresholds.lock().record;
            if found.is_none() && birth(new) <= threshold {
                return Err(KvError::RecordThreshold(threshold));
            }
            write::put_record(&mut eval.batch, request.anchor.as_bytes(), request.txn, new);
            eval.lays = true;
        }
        None => remove(request, eval, found)?,
    }
    Ok(Response::Done)
}

fn remove(
    request: &RecordRequest,
    eval: &mut Evaluation<'_>,
    found: Option<TxnRecord>,
) -> Result<(), KvError> {
    let birth = match &found {
        Some(TxnRecord::Committed { birth, .. } | TxnRecord::Aborted { birth }) => *birth,
        _ => return Err(KvError::RecordMismatch(found)),
    };
    if birth.add(eval.core.settings.retention()) >= eval.core.now()? {
        // A commit of that age may still be in progress, and only the record can tell it the outcome.
        return Err(KvError::RecordMismatch(found));
    }
    base::sometimes!("a transaction record was collected");
    write::remove_record(&mut eval.batch, request.anchor.as_bytes(), request.txn);
    if !planted::on(Bug::RemoveRecordWithoutThreshold) {
        // Raise it in memory at once. No evaluation after this one may create a record that this one declares gone.
        let raised = {
            let mut thresholds = eval.core.thresholds.lock();
            thresholds.record = thresholds.record.max(birth);
            thresholds.record
        };
        let group = eval.group();
        put_threshold(&mut eval.batch, group, RangeState::RecordThreshold, raised);
    }
    Ok(())
}

fn birth(record: &TxnRecord) -> Timestamp {
    match record {
        TxnRecord::Staging { birth, .. }
        | TxnRecord::Committed { birth, .. }
        | TxnRecord::Aborted { birth } => *birth,
    }
}

/// The transitions that a record may make (T5).
fn may_become(from: Option<&TxnRecord>, to: &TxnRecord) -> bool {
    match (from, to) {
        (None, TxnRecord::Staging { .. } | TxnRecord::Aborted { .. }) => true,
        (Some(TxnRecord::Staging { stage: from, .. }), TxnRecord::Staging { stage: to, .. }) => to > from,
        (Some(TxnRecord::Staging { .. }), TxnRecord::Committed { .. } | TxnRecord::Aborted { .. }) => true,
        _ => false,
    }
}
