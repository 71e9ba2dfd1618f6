//! Split: one range becomes two. From the evaluation of the command until it is applied, nothing is served or
//! evaluated on the right-hand side: another replica may apply the split first, and lead the new range there.
//!
//! ```text
//!   evaluate ──────────────► applied ──────────────► the new range serves
//!     latches on [at, end)     smaller descriptor      writes above `mark`
//!     reads there wait         RangeChanged            locks as they were
//! ```
//!
//! No data moves: versions, intents, records and marks are found by key. The thresholds are kept by group id, so they
//! are copied.
//!
//! The new range always has a Raft group of its own. A *leave* is a split that takes any set of keys, so the new group can
//! have several ranges (docs/internals/raft-groups.md).

use std::sync::Arc;

use base::{GroupId, Span};
use proto::wire::replication::Split;
use proto::{KvError, LeaveRequest, RangeDescriptor, Response, SpanSet, SplitRequest};
use storage::Space;
use storage::keys::{RangeState, mergeable_guest_key, range_state_key};

use super::{Evaluation, Write};
use crate::in_flight::Footprint;
use crate::latch::{LatchSet, Mode};
use crate::lease_handoff::HandoffState;
use crate::leaseholder::Core;
use crate::planted::{self, Bug};
use crate::state::{MERGEABLE, put_threshold};

struct SplitOff {
    /// The keys of the new Raft group.
    right: SpanSet,
    child: GroupId,
    /// A leave has ids for further ranges, and the boundaries that it makes can be merged away again.
    is_leave: bool,
}

pub(crate) async fn execute(
    core: &Arc<Core>,
    SplitRequest { at, child }: SplitRequest,
) -> Result<Response, KvError> {
    core.chain.check()?;
    let range = core.served_span.read().range_at(&at)?;
    if range.span.start == at {
        return unchanged(core, range).await;
    }
    core.write(&SplitOff { right: Span::new(at, range.span.end).into(), child, is_leave: false }).await
}

pub(crate) async fn leave(
    core: &Arc<Core>,
    LeaveRequest { spans, child }: LeaveRequest,
) -> Result<Response, KvError> {
    core.chain.check()?;
    let right = SpanSet::new(spans);
    let first = right.spans().first().ok_or_else(|| KvError::Corrupt("a leave without keys".to_owned()))?;
    let range = core.served_span.read().range_at(&first.start)?;
    if !range.can_lose(&right) {
        return unchanged(core, range).await;
    }
    let child = if planted::on(Bug::LeaveKeepsItsId) { range.range_id().founded_group() } else { child };
    core.write(&SplitOff { right, child, is_leave: true }).await
}

/// The answer if an earlier send of the command, or another request, has changed the range.
async fn unchanged(core: &Arc<Core>, range: RangeDescriptor) -> Result<Response, KvError> {
    core.check_lease(core.now()?).await?;
    Ok(Response::Split(vec![range]))
}

impl SplitOff {
    /// The keys that no request may use until the command is applied.
    fn guarded(&self) -> &[Span] {
        let spans = self.right.spans();
        if planted::on(Bug::LeaveGuardsFirstSpan) { &spans[..1] } else { spans }
    }

    /// Gives each boundary the mark that allows a merge. A home range has it by its id, and a guest by its first key.
    fn mark_boundaries(
        &self,
        eval: &mut Evaluation<'_>,
        before: &RangeDescriptor,
        split: &Split,
    ) -> Result<(), KvError> {
        for range in split.left.each_range().chain(split.right.each_range()) {
            let start = &range.span.start;
            let is_new = before.range_at(start).is_some_and(|old| old.span.start != *start);
            let mark = mergeable_guest_key(start.as_bytes());
            let mut is_marked = is_new && self.is_leave;
            if range.range_id() == self.child.home_range() {
                if eval.reader.snapshot().get(Space::Local, &mark).map_err(|e| eval.error(e))?.is_some() {
                    eval.batch.delete(Space::Local, &mark);
                    is_marked = true;
                }
                if is_marked {
                    eval.batch.put(
                        Space::Local,
                        &range_state_key(self.child, RangeState::Mergeable),
                        MERGEABLE,
                    );
                }
            } else if is_marked {
                eval.batch.put(Space::Local, &mark, MERGEABLE);
            }
        }
        Ok(())
    }
}

impl Write for SplitOff {
    fn latches(&self, set: &mut LatchSet) {
        if !planted::on(Bug::SplitWithoutLatches) {
            self.guarded().iter().for_each(|span| set.span(span, Mode::Exclusive));
            set.whole_range(Mode::Exclusive);
        }
    }

    fn footprint(&self) -> Footprint {
        Footprint { spans: self.guarded().to_vec(), ..Footprint::default() }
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
        let (before, split) = {
            let mut served_span = core.served_span.write();
            served_span.begin_split(SpanSet::new(self.guarded().to_vec()), eval.command);
            let before = served_span.descriptor.clone();
            let sides = before.divided(&self.right, self.child);
            // A split has only one id, and its range may have changed while it waited for its latches.
            let fits = |(left, right): &(RangeDescriptor, RangeDescriptor)| {
                self.is_leave || (!right.is_grouped() && left.guests().count() == before.guests().count())
            };
            let (left, right) = sides.filter(fits).ok_or_else(|| served_span.changed())?;
            let next = |side| RangeDescriptor { generation: before.generation + 1, ..side };
            let split = Split { left: next(left), right: next(right) };
            (before, split)
        };
        self.mark_boundaries(eval, &before, &split)?;
        let Split { left, right } = split;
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
            let (gone, child) = (right.key_set(), right.id);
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
