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

use std::sync::Arc;

use base::{Key, RangeId, Span};
use proto::wire::replication::Split;
use proto::{KvError, RangeDescriptor, Response, SplitRequest};
use storage::Space;
use storage::keys::{RangeState, range_state_key};

use super::{Evaluation, Write};
use crate::in_flight::Footprint;
use crate::latch::{LatchSet, Mode};
use crate::lease_handoff::HandoffState;
use crate::leaseholder::Core;
use crate::planted::{self, Bug};
use crate::state::put_threshold;

struct SplitAt {
    /// The right-hand side, up to the end of the range.
    right: Span,
    child: RangeId,
}

pub(crate) async fn execute(core: &Arc<Core>, request: SplitRequest) -> Result<Response, KvError> {
    let SplitRequest { at, child } = request;
    core.chain.check()?;
    core.check_span([&at], [])?;
    let now = core.served_span.read().descriptor.clone();
    if now.span.start == at {
        // An earlier send of this command, or another request, has split the range here.
        core.check_lease(core.now()?).await?;
        return Ok(Response::Split(vec![RangeDescriptor::clone(&now)]));
    }
    core.write(&SplitAt { right: Span::new(at, now.span.end.clone()), child }).await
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
            served_span.begin_split(&self.right.start, eval.command);
            let now = &served_span.descriptor;
            if now.span.end != self.right.end {
                return Err(served_span.changed());
            }
            let generation = now.generation + 1;
            let left = Span::new(now.span.start.clone(), self.right.start.clone());
            let side = |id, span| RangeDescriptor { id, span, generation, replicas: now.replicas.clone() };
            (side(core.id, left), side(self.child, self.right.clone()))
        };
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
            let (at, child): (Key, RangeId) = (right.span.start.clone(), right.id);
            let changed = {
                let mut served_span = core.served_span.write();
                served_span.cut(left, right);
                served_span.changed()
            };
            // This comes second. A read that still passed the check of the served span had bumped the timestamp cache
            // before.
            let read = core.ts_cache.highest().max(core.thresholds.lock().closed);
            let mark = if planted::on(Bug::SplitForgetsReads) { base::Timestamp::ZERO } else { read };
            let (locks, packed) = core.locks.split_off(&at, child, &changed);
            core.handoffs.put(child, HandoffState::new(core.id, mark, locks, packed));
        })
    }
}
