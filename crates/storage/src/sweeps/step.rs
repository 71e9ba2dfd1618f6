//! [`Step`]: moves the dead entries of some thousand neighbours, while writes go on.
//!
//! ```text
//!   begin    claim the span ──► snapshot ──► plan        from now on, writes to the span are recorded
//!   copy     raise the horizon ──► put the dead entries into Past, in several batches
//!   finish   one batch: delete the stretch from Mvcc, put its live entries, repeat the recorded writes
//! ```
//!
//! A step may end after any batch. Entries are then in both spaces, and cursors show them once.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use base::Timestamp;
use parking_lot::Mutex;

use super::plan::{Plan, Sieve, Stretch, is_too_large};
use super::rewrite::commit_ts;
use super::{Bounds, Progress, Shared, Sweep, is_intent};
use crate::batch::{Op, WriteBatch};
use crate::engine::{Snapshot, Space};
use crate::error::Result;
use crate::planted::{self, Bug};

/// A step waits so long for the writes in progress, and then gives up. New writes wait behind it.
const LOCK_WAIT_MAX: Duration = Duration::from_millis(10);

/// A step of a sweep that has begun. Dropping it changes no read.
pub struct Step {
    shared: Arc<Shared>,
    claim: HeldClaim,
    up_to_ts: Timestamp,
    plan: Plan,
    /// What the plan was read from, until its dead entries are copied.
    snapshot: Option<Arc<dyn Snapshot>>,
}

/// What writes must know of a step.
pub(super) struct Claim {
    /// The step exists, also if it is cancelled.
    is_held: AtomicBool,
    state: Mutex<ClaimState>,
    /// Locked while a batch of copies is written.
    copying: Mutex<()>,
}

struct ClaimState {
    /// At first the whole span of the sweep, and then the stretch.
    bounds: Bounds,
    /// The writes there since the snapshot. `None` once the step is cancelled.
    recorded: Option<WriteBatch>,
}

struct HeldClaim(Arc<Claim>);

impl Drop for HeldClaim {
    fn drop(&mut self) {
        self.0.is_held.store(false, Ordering::SeqCst);
    }
}

impl Step {
    pub(super) fn begin(shared: Arc<Shared>, sweep: &Sweep) -> Result<Option<Step>> {
        let Some(claim) = HeldClaim::take(&shared, Bounds::of(&sweep.span)) else { return Ok(None) };
        // A write that is in the snapshot and is recorded too does no harm.
        let snapshot = shared.inner.snapshot()?;
        let plan = Plan::read(&*snapshot, sweep)?;
        if let Some(stretch) = &plan.stretch {
            claim.0.state.lock().bounds = stretch.bounds.clone();
        }
        Ok(Some(Step { shared, claim, up_to_ts: sweep.up_to_ts, plan, snapshot: Some(snapshot) }))
    }

    /// The second phase: copies the dead entries, unless that is done.
    ///
    /// # Errors
    /// If the engine fails, or its disk is full. The step is then cancelled.
    pub fn copy(&mut self) -> Result<()> {
        let (Some(snapshot), Some(stretch)) = (self.snapshot.take(), &self.plan.stretch) else {
            return Ok(());
        };
        self.copy_from(&*snapshot, stretch).inspect_err(|_| self.claim.0.state.lock().recorded = None)
    }

    /// The last phase: removes the dead entries from [`Space::Mvcc`]. `None` if other work was in the way.
    ///
    /// # Errors
    /// If the engine fails, or its disk is full.
    pub fn finish(mut self) -> Result<Option<Progress>> {
        self.copy()?;
        let Some(stretch) = &self.plan.stretch else { return Ok(Some(self.plan.progress)) };
        let mut batch = WriteBatch::with_capacity(stretch.kept.byte_len() + 1024);
        batch.delete_range(Space::Mvcc, &stretch.bounds.lower, &stretch.bounds.upper);
        batch.append(&stretch.kept);
        let Some(mut last_claim) = self.shared.claim.try_write_for(LOCK_WAIT_MAX) else { return Ok(None) };
        *last_claim = None;
        let Some(recorded) = self.claim.0.state.lock().recorded.take() else { return Ok(None) };
        for op in recorded.iter().filter(|_| !planted::on(Bug::SweepLosesWrites)) {
            match op {
                Op::Put { key, .. } | Op::Delete { key, .. } if !stretch.bounds.contains(key) => {}
                // SW5: it may lie below a version that leaves.
                Op::Put { key, .. } if commit_ts(key).is_some_and(|at| at <= stretch.horizon) => {
                    return Ok(None);
                }
                _ => batch.push(op),
            }
        }
        Ok(self.shared.inner.write_unless_stalled(&batch)?.then_some(self.plan.progress))
    }

    fn copy_from(&self, snapshot: &dyn Snapshot, stretch: &Stretch) -> Result<()> {
        let mut batch = WriteBatch::new();
        self.shared.horizons.raise(&stretch.bounds, stretch.horizon, &mut batch);
        let mut sieve = Sieve::new(self.up_to_ts);
        let mut cursor = snapshot.cursor(Space::Mvcc, stretch.bounds.options())?;
        let mut more = cursor.seek_to_first()?;
        while more {
            if sieve.is_dead(&*cursor)? {
                batch.put(Space::Past, cursor.key(), cursor.value());
            }
            more = cursor.next()?;
            if is_too_large(&[&batch]) || !more && !batch.is_empty() {
                let _copying = self.claim.0.copying.lock();
                if self.claim.0.state.lock().recorded.is_none() {
                    break;
                }
                self.shared.inner.write(&batch)?;
                batch.clear();
            }
        }
        Ok(())
    }
}

impl HeldClaim {
    /// `None` during another step, a slow write, or an ingestion into these keys.
    fn take(shared: &Shared, bounds: Bounds) -> Option<HeldClaim> {
        let mut last_claim = shared.claim.try_write_for(LOCK_WAIT_MAX)?;
        if last_claim.as_deref().is_some_and(Claim::is_held)
            || shared.ingestions.lock().iter().any(|other| other.overlaps(&bounds.lower, &bounds.upper))
        {
            return None;
        }
        let state = Mutex::new(ClaimState { bounds, recorded: Some(WriteBatch::new()) });
        let claim = Claim { is_held: AtomicBool::new(true), state, copying: Mutex::default() };
        Some(HeldClaim(last_claim.insert(Arc::new(claim)).clone()))
    }
}

impl Claim {
    pub fn is_held(&self) -> bool {
        self.is_held.load(Ordering::SeqCst)
    }

    /// Whether the batch may delete a version of the claimed keys.
    pub fn is_deleted_by(&self, batch: &WriteBatch) -> bool {
        let bounds = &self.state.lock().bounds;
        batch.iter().any(|op| match op {
            Op::Delete { space: Space::Mvcc, key } => !is_intent(key) && bounds.contains(key),
            Op::DeleteRange { space: Space::Mvcc, start, end } => bounds.overlaps(start, end),
            _ => false,
        })
    }

    /// Call it before the batch is written.
    pub fn cancel_for_deletions(&self, batch: &WriteBatch) {
        if self.is_deleted_by(batch) {
            self.cancel();
        }
    }

    /// Call it before these keys change in a way that is not recorded.
    pub fn cancel_within(&self, lower: &[u8], upper: &[u8]) {
        let overlaps = self.state.lock().bounds.overlaps(lower, upper);
        if overlaps {
            self.cancel();
        }
    }

    /// SW4: once this returns, the step writes nothing more.
    fn cancel(&self) {
        if !planted::on(Bug::StepIgnoresCancellation) {
            self.state.lock().recorded = None;
            drop(self.copying.lock());
        }
    }

    /// Call it after the batch is written. Too many writes cancel the step.
    pub fn record(&self, batch: &WriteBatch) {
        let ClaimState { bounds, recorded } = &mut *self.state.lock();
        for op in batch.iter() {
            let Some(writes) = recorded else { return };
            if let Op::Put { space: Space::Mvcc, key, .. } | Op::Delete { space: Space::Mvcc, key } = op
                && bounds.contains(key)
            {
                writes.push(op);
                recorded.take_if(|writes| is_too_large(&[writes]));
            }
        }
    }
}
