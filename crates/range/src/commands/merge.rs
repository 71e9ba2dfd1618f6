//! Merge: two ranges become one. docs/internals/merges.md has the protocol and its invariants M1 to M6.
//!
//! ```text
//!   right range    Freeze ── serves nothing ──────────────────────┬─► ends when its replicas are absorbed
//!                                                                 └─► Unfreeze, only after "aborted"
//!   left range                 Commit or Abort: the first one stores the outcome
//! ```
//!
//! No data moves, because both ranges have their replicas on the same nodes. All commands here hold their latches until
//! they are applied. So each of them sees only applied state of the others.
//!
//! A *join* of two Raft groups takes the same steps. Only the resulting descriptor differs.

use std::sync::Arc;

use base::{Key, Span, Timestamp};
use bytes::Bytes;
use proto::wire::Durable as _;
use proto::{KvError, Merge, MergeRequest, Response};
use storage::keys::{RangeState, merge_outcome_key, mergeable_guest_key, range_state_key};
use storage::{Error, Space};

use super::{Evaluation, Write};
use crate::garbage::GarbageRecord;
use crate::in_flight::Footprint;
use crate::latch::{LatchSet, Mode};
use crate::leaseholder::Core;
use crate::planted::{self, Bug};
use crate::state::{MERGEABLE, Thresholds, frozen_for, is_mergeable, put_threshold};

/// The stored outcomes: a format version, then the outcome.
const ABORTED: &[u8] = &[1, 0];
const COMMITTED: &[u8] = &[1, 1];

pub(crate) async fn execute(core: &Arc<Core>, request: MergeRequest) -> Result<Response, KvError> {
    let answer = core.write(&request).await?;
    let MergeRequest::Freeze(_) = request else { return Ok(answer) };
    // Only now. A read that still passed the check of the served span had bumped the timestamp cache before.
    Ok(Response::Frozen(core.highest_read()))
}

impl Write for MergeRequest {
    fn latches(&self, set: &mut LatchSet) {
        set.whole_range(Mode::Exclusive);
        if let MergeRequest::Freeze(_) | MergeRequest::Commit(..) = self {
            set.span(&Span::all(), Mode::Exclusive);
        }
    }

    fn footprint(&self) -> Footprint {
        match self {
            MergeRequest::Freeze(merge) => {
                Footprint { spans: merge.right.spans().to_vec(), ..Footprint::default() }
            }
            // A frozen range accepts only a command without keys.
            MergeRequest::Unfreeze(_) => Footprint::default(),
            _ => Footprint { record: Some(self.route_key().clone()), ..Footprint::default() },
        }
    }

    fn exclusive_until_applied(&self) -> bool {
        true
    }

    fn when_applied(&self, core: &Arc<Core>) -> Option<Box<dyn FnOnce() + Send>> {
        let (core, request) = (core.clone(), self.clone());
        Some(Box::new(move || match request {
            MergeRequest::Freeze(merge) => core.served_span.write().frozen = Some(merge),
            MergeRequest::Unfreeze(_) => core.served_span.write().frozen = None,
            MergeRequest::Commit(merge, _) => {
                let bound = core.observed_ts.merged(&core.clock);
                if !planted::on(Bug::ChangedKeysSurviveMerge) {
                    core.changed_keys.missed_up_to(bound);
                }
                core.served_span.write().extend(merge.merged());
            }
            MergeRequest::Allow(..) | MergeRequest::Abort(_) => {}
        }))
    }

    fn evaluate(&self, eval: &mut Evaluation<'_>) -> Result<Response, KvError> {
        match self {
            MergeRequest::Allow(start, allowed) => allow(eval, start, *allowed),
            MergeRequest::Freeze(merge) => freeze(eval, merge),
            MergeRequest::Commit(merge, mark) => commit(eval, merge, *mark),
            MergeRequest::Abort(merge) => abort(eval, merge),
            MergeRequest::Unfreeze(merge) => {
                if eval.core.served_span.read().frozen.as_ref() == Some(merge) {
                    eval.batch.delete(Space::Local, &range_state_key(eval.group(), RangeState::Frozen));
                }
                Ok(Response::Done)
            }
        }
    }
}

fn local(eval: &Evaluation<'_>) -> impl Fn(&[u8]) -> Result<Option<Bytes>, Error> + use<> {
    let snapshot = eval.reader.snapshot().clone();
    move |key| snapshot.get(Space::Local, key)
}

fn is_allowed(eval: &Evaluation<'_>, group: base::GroupId) -> Result<bool, KvError> {
    is_mergeable(local(eval), group).map_err(|e| eval.error(e))
}

fn allow(eval: &mut Evaluation<'_>, start: &Key, allowed: bool) -> Result<Response, KvError> {
    let key = {
        let served_span = eval.core.served_span.read();
        match served_span.range_at(start)? {
            range if range.span.start != *start => return Err(served_span.changed()),
            range if range.is_home() => range_state_key(range.id, RangeState::Mergeable),
            _ => mergeable_guest_key(start.as_bytes()),
        }
    };
    match (local(eval)(&key).map_err(|e| eval.error(e))?.is_some(), allowed) {
        (false, true) => eval.batch.put(Space::Local, &key, MERGEABLE),
        (true, false) => eval.batch.delete(Space::Local, &key),
        _ => {}
    }
    Ok(Response::Done)
}

fn freeze(eval: &mut Evaluation<'_>, merge: &Merge) -> Result<Response, KvError> {
    let core = eval.core;
    if !merge.is_possible() || *core.served_span.read().descriptor != merge.right {
        return Err(core.unavailable("it has changed since the merge was planned"));
    }
    if !merge.is_join && !is_allowed(eval, core.id)? {
        return Err(core.unavailable("it was split off on request"));
    }
    core.served_span.write().begin_split(Span::all().into(), eval.command);
    // Only now, so that no lock is granted after the check. A lost lock could make its transaction fail.
    if core.locks.held() > 0 {
        return Err(core.unavailable("transactions hold row locks in it"));
    }
    eval.batch.put(Space::Local, &range_state_key(core.id, RangeState::Frozen), &merge.encode());
    Ok(Response::Done)
}

fn outcome_key(merge: &Merge) -> Vec<u8> {
    merge_outcome_key(merge.anchor().as_bytes(), merge.right.id, merge.begun)
}

/// Whether the attempt is committed, if it has an outcome.
fn outcome(eval: &Evaluation<'_>, merge: &Merge) -> Result<Option<bool>, KvError> {
    match local(eval)(&outcome_key(merge)).map_err(|e| eval.error(e))?.as_deref() {
        None => Ok(None),
        Some(ABORTED) => Ok(Some(false)),
        Some(COMMITTED) => Ok(Some(true)),
        Some(_) => Err(KvError::Corrupt("the outcome of a merge has an unknown format".to_owned())),
    }
}

fn commit(eval: &mut Evaluation<'_>, merge: &Merge, mark: Timestamp) -> Result<Response, KvError> {
    let core = eval.core;
    if let Some(committed) = outcome(eval, merge)?.filter(|_| !planted::on(Bug::MergeAfterAbort)) {
        return Ok(Response::Merged(committed));
    }
    if *core.served_span.read().descriptor != merge.left {
        return Err(core.unavailable("it has changed since the merge was planned"));
    }
    if frozen_for(local(eval), merge.right.id).map_err(|e| eval.error(e))?.as_ref() != Some(merge) {
        return Err(core.unavailable("the next range is not frozen"));
    }
    // M4. If the merge is not applied after all, higher marks and thresholds do no harm.
    if !planted::on(Bug::MergeForgetsReads) {
        core.update_clock(mark)?;
        core.ts_cache.raise_low_water(mark);
    }
    if !planted::on(Bug::MergeForgetsThresholds) {
        let right = Thresholds::load(local(eval), merge.right.id).map_err(|e| eval.error(e))?;
        let both = &mut *core.thresholds.lock();
        (both.gc, both.record) = (both.gc.max(right.gc), both.record.max(right.record));
        put_threshold(&mut eval.batch, core.id, RangeState::GcThreshold, both.gc);
        put_threshold(&mut eval.batch, core.id, RangeState::RecordThreshold, both.record);
    }
    let garbage = GarbageRecord::load(&eval.reader, merge.right.id).map_err(|e| eval.error(e))?;
    core.garbage.lock().absorb(&merge.left, &merge.right, garbage.unwrap_or_default());
    if merge.is_join && is_allowed(eval, merge.right.id)? {
        eval.batch.put(Space::Local, &mergeable_guest_key(merge.right.span.start.as_bytes()), MERGEABLE);
    }
    eval.batch.put(Space::Local, &outcome_key(merge), COMMITTED);
    if merge.is_join {
        base::sometimes!("two Raft groups joined");
    }
    eval.merge = Some(Box::new(merge.clone()));
    // The right range may have intents and records.
    eval.lays = true;
    Ok(Response::Merged(true))
}

fn abort(eval: &mut Evaluation<'_>, merge: &Merge) -> Result<Response, KvError> {
    if let Some(committed) = outcome(eval, merge)? {
        return Ok(Response::Merged(committed));
    }
    eval.batch.put(Space::Local, &outcome_key(merge), ABORTED);
    Ok(Response::Merged(false))
}
