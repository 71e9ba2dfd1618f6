//! Split: one range becomes two. From the evaluation of the command until it is applied, nothing is served or
//! evaluated on the right-hand side: another replica may apply the split first, and lead the new range there.
//!
//! ```text
//!   evaluate ──────────────► applied ──────────────► the new range serves
//!     latches on [at, end)     smaller descriptor      writes above `mark`
//!     reads there wait         RangeChanged            locks as they were
//! ```
//!
//! No data moves: versions, intents, records and marks are found by key. The thresholds are kept by range id, so they
//! are copied.
//!
//! The new range always has a Raft group of its own. A *leave* is a split that takes all keys of a guest.

use std::sync::Arc;

use base::{RangeId, Span};
use proto::wire::replication::Split;
use proto::{KvError, RangeDescriptor, Response, SplitRequest};
use storage::Space;
use storage::keys::{RangeState, mergeable_guest_key, range_state_key};

use super::{Evaluation, Write};
use crate::in_flight::Footprint;
use crate::latch::{LatchSet, Mode};
use crate::lease_handoff::HandoffState;
use crate::leaseholder::Core;
use crate::planted::{self, Bug};
use crate::state::{MERGEABLE, put_threshold};

struct SplitAt {
    /// The right-hand side, up to the end of the range.
    right: Span,
    child: RangeId,
}

pub(crate) async fn execute(core: &Arc<Core>, request: SplitRequest) -> Result<Response, KvError> {
    divide(core, request, |range, at| range.span.start != *at).await
}

pub(crate) async fn leave(core: &Arc<Core>, request: SplitRequest) -> Result<Response, KvError> {
    divide(core, request, |range, at| range.span.start == *at && !range.is_home()).await
}

/// `is_due` gets the range with the key of the request.
async fn divide(
    core: &Arc<Core>,
    SplitRequest { at, child }: SplitRequest,
    is_due: fn(&RangeDescriptor, &base::Key) -> bool,
) -> Result<Response, KvError> {
    core.chain.check()?;
    let range = core.served_span.read().range_at(&at)?;
    if !is_due(&range, &at) {
        // An earlier send of this command, or another request, has done it.
        core.check_lease(core.now()?).await?;
        return Ok(Response::Split(vec![range]));
    }
    core.write(&SplitAt { right: Span::new(at, range.span.end), child }).await
}

impl Write for SplitAt {
    fn latches(&self, set: &mut LatchSet) {
        if !planted::on(Bug::SplitWithoutLatches) {
            set.span(&self.right, Mode::Exclusive);
            set.whole_range(Mode::Exclusive);
        }
    }

    fn footprint(&self) -> Footprint {
        Footprint { spans: vec![self.right.clone()], ..Footprint::default() }
    }

    fn exclusive_until_applied(&self) -> bool {
        true
    }

    fn evaluate(&self, eval: &mut Evaluation<'_>) -> Result<Response, KvError> {
        let key = range_state_key(self.child, RangeState::Descriptor);
        let taken = eval.reader.snapshot().get(Space::Local, &key).map_err(|e| eval.error(e))?;
        if taken.is_some() {
            return Err(KvError::Corrupt(format!("{} exists already", self.child)));
        }
        let core = eval.core;
        let (left, right) = {
            let mut served_span = core.served_span.write();
            served_span.begin_split(self.right.clone(), eval.command);
            let now = &served_span.descriptor;
            let rest = now.without_part(&self.right).ok_or_else(|| served_span.changed())?;
            let (span, replicas, generation) = (self.right.clone(), now.replicas.clone(), now.generation + 1);
            let child = RangeDescriptor { id: self.child, span, replicas, generation, raft_group: None };
            (RangeDescriptor { generation, ..rest }, child)
        };
        let mark = mergeable_guest_key(self.right.start.as_bytes());
        if eval.reader.snapshot().get(Space::Local, &mark).map_err(|e| eval.error(e))?.is_some() {
            eval.batch.delete(Space::Local, &mark);
            eval.batch.put(Space::Local, &range_state_key(self.child, RangeState::Mergeable), MERGEABLE);
        }
        if !planted::on(Bug::SplitForgetsThresholds) {
            let now = *core.thresholds.lock();
            put_threshold(&mut eval.batch, self.child, RangeState::GcThreshold, now.gc);
            put_threshold(&mut eval.batch, self.child, RangeState::RecordThreshold, now.record);
            put_threshold(&mut eval.batch, self.child, RangeState::Closed, now.closed);
        }
        core.copy_garbage(&eval.reader, &right, &mut eval.batch).map_err(|e| e.into_kv(core.id))?;
        eval.split = Some(Box::new(Split { left: left.clone(), right: right.clone() }));
        Ok(Response::Split(vec![left, right]))
    }
}

impl Core {
    /// What follows once a split is applied: this incarnation serves a smaller span, and passes its state for the
    /// rest on to the new range.
    pub(crate) fn after_split(self: &Arc<Core>, split: Box<Split>) -> Box<dyn FnOnce() + Send> {
        let core = self.clone();
        Box::new(move || {
            let Split { left, right } = *split;
            let (gone, child) = (right.span.clone(), right.id);
            let changed = {
                let mut served_span = core.served_span.write();
                served_span.cut(left, right);
                served_span.changed()
            };
            // This comes second. A read that still passed the check of the served span had bumped the timestamp cache
            // before.
            let read = core.ts_cache.highest().max(core.thresholds.lock().closed);
            let mark = if planted::on(Bug::SplitForgetsReads) { base::Timestamp::ZERO } else { read };
            let (locks, packed) = core.locks.split_off(&gone, child, &changed);
            core.handoffs.put(child, HandoffState::new(core.id, mark, locks, packed));
        })
    }
}
