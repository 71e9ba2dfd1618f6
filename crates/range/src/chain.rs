//! The chain: one order of all effects of an incarnation (T6), and what evaluations see of the effects in flight.
//!
//! ```text
//!   view ──► evaluate ──► enqueue ──► [ 7 ][ 8 ][ 9 ] ──► fates arrive
//!                                        applied: leaves the overlay
//!                                   not applied: the chain is broken; all effects behind it fail too, and nothing
//!                                                is evaluated until every fate is known
//!                                       unknown: the incarnation is over
//! ```

use std::sync::Arc;

use base::map::HashMap;
use base::{GroupId, TxnId};
use parking_lot::Mutex;
use proto::KvError;
use storage::overlay::Pending;
use storage::{Engine, Snapshot, WriteBatch};
use tokio::sync::{Notify, oneshot};

use crate::in_flight::{InFlight, Registration};
use crate::latch::LatchGuard;
use crate::lock_table::LockTable;
use crate::planted::{self, Bug};
use crate::proposer::{Done, Effect, Fate, Proposer};

/// The chain of one incarnation.
pub(crate) struct Chain {
    group: GroupId,
    engine: Arc<dyn Engine>,
    proposer: Arc<dyn Proposer>,
    in_flight: Arc<InFlight>,
    locks: Arc<LockTable>,
    /// Held while an effect becomes visible and is proposed, so that both have one order. Taken before `state`.
    order: Mutex<()>,
    state: Mutex<State>,
    changed: Notify,
}

#[derive(Default)]
struct State {
    pending: Pending,
    next: u64,
    waiting: HashMap<u64, oneshot::Sender<Fate>>,
    outstanding: usize,
    broken: bool,
    over: bool,
    /// Incremented when the chain breaks. An effect that was evaluated in an older epoch is refused.
    epoch: u64,
}

/// What an evaluation sees: everything applied and everything in flight.
pub(crate) struct View {
    /// The engine with the overlay.
    pub snapshot: Arc<dyn Snapshot>,
    /// For [`Chain::enqueue`].
    pub epoch: u64,
}

/// The transaction is over: all locks that it took in this range are released, those that a split has moved away
/// included.
///
/// A prepare releases none. The next holder could only wait for the intent, outside of the queue and of the graph of
/// waits, whereas the Unlock after the commit wakes it with the commit timestamp.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Release(pub TxnId);

/// What to do once the fate of an effect is known.
#[derive(Default)]
pub(crate) struct After {
    /// If the effect is applied: runs before any read that waits for it continues.
    pub applied: Option<Box<dyn FnOnce() + Send>>,
    /// If the effect is applied: these locks are released.
    pub release: Option<Release>,
    /// These latches are held until the fate is known.
    pub hold: Option<LatchGuard>,
}

/// The chain broke or ended between `view` and `enqueue`.
pub(crate) struct Broken;

impl Chain {
    pub(crate) fn new(
        group: GroupId,
        engine: Arc<dyn Engine>,
        proposer: Arc<dyn Proposer>,
        in_flight: Arc<InFlight>,
        locks: Arc<LockTable>,
    ) -> Chain {
        let (order, state, changed) = Default::default();
        Chain { group, engine, proposer, in_flight, locks, order, state, changed }
    }

    /// `NotLeader` once the incarnation is over.
    pub(crate) fn check(&self) -> Result<(), KvError> {
        if self.state.lock().over || self.proposer.ended() { Err(self.not_leader()) } else { Ok(()) }
    }

    pub(crate) fn not_leader(&self) -> KvError {
        KvError::NotLeader { range: self.group, hint: self.proposer.leader_hint() }
    }

    /// The applied state with the effects in flight over it; `None` while the chain is broken. Call it with the
    /// latches held.
    pub(crate) fn view(&self) -> Result<Option<View>, KvError> {
        let (pending, epoch) = {
            let state = self.state.lock();
            if state.over {
                return Err(self.not_leader());
            }
            if state.broken {
                return Ok(None);
            }
            (state.pending.clone(), state.epoch)
        };
        // The engine comes second. An effect that is applied in between is then in both, and none is missing.
        let base = self.engine.snapshot().map_err(|e| e.into_kv(self.group))?;
        let snapshot = if planted::on(Bug::IgnoreOverlay) { base } else { pending.over(base) };
        Ok(Some(View { snapshot, epoch }))
    }

    /// Adds the effect to the end of the chain. What follows its fate happens even if no request waits for the answer
    /// any more.
    ///
    /// An effect whose latches are held until it is applied is not added to the overlay: no evaluation can look for
    /// it. For a large effect the overlay would cost as much as the evaluation, and it cannot show the removal of a
    /// whole span.
    pub(crate) fn enqueue(
        self: &Arc<Self>,
        epoch: u64,
        effect: Effect,
        registered: Registration,
        after: After,
    ) -> Result<oneshot::Receiver<Fate>, Broken> {
        let (tx, rx) = oneshot::channel();
        let _order = self.order.lock();
        let number = {
            let mut state = self.state.lock();
            if state.broken || state.over || state.epoch != epoch {
                return Err(Broken);
            }
            let number = state.next;
            state.next += 1;
            state.outstanding += 1;
            state.waiting.insert(number, tx);
            let shown = after.hold.is_none() && state.pending.add(number, &effect.writes);
            base::invariant!(
                shown || after.hold.is_some(),
                "an effect outside the overlay holds its latches until it is applied"
            );
            number
        };
        let command = registered.into_proposed();
        let chain = self.clone();
        let shown = after.hold.is_none().then(|| effect.writes.clone());
        let After { applied, release, hold } = after;
        let done = Done::new(move |fate| {
            let waiter = chain.settle(number, shown.as_ref(), fate);
            if let (Fate::Applied, Some(applied)) = (fate, applied) {
                applied();
            }
            chain.in_flight.settle(&command, fate);
            match (fate, release) {
                (Fate::Applied, Some(Release(txn))) => chain.locks.release_txn(txn),
                (Fate::Unknown, _) => {
                    chain.in_flight.close();
                    chain.locks.close();
                }
                _ => {}
            }
            drop(hold);
            if let Some(waiter) = waiter {
                let _ = waiter.send(fate);
            }
        });
        self.proposer.propose(effect, done);
        Ok(rx)
    }

    fn settle(&self, number: u64, shown: Option<&WriteBatch>, fate: Fate) -> Option<oneshot::Sender<Fate>> {
        let mut state = self.state.lock();
        state.outstanding -= 1;
        if fate == Fate::Applied {
            if let Some(writes) = shown {
                state.pending.retire(number, writes);
            }
        } else {
            state.pending.clear();
            state.broken = true;
            state.epoch += 1;
            state.over |= fate == Fate::Unknown;
        }
        let waiter = state.waiting.remove(&number);
        if state.broken {
            drop(state);
            self.changed.notify_waiters();
        }
        waiter
    }

    /// Waits until evaluation may continue after a break.
    pub(crate) async fn resumed(&self) -> Result<(), KvError> {
        loop {
            let changed = self.changed.notified();
            tokio::pin!(changed);
            changed.as_mut().enable();
            let epoch = {
                let state = self.state.lock();
                if state.over {
                    return Err(self.not_leader());
                }
                if !state.broken {
                    return Ok(());
                }
                (state.outstanding == 0).then_some(state.epoch)
            };
            let Some(epoch) = epoch else {
                changed.await;
                continue;
            };
            self.proposer.quiet().await;
            let mut state = self.state.lock();
            if !state.over && state.epoch == epoch && state.outstanding == 0 {
                state.broken = false;
            }
            drop(state);
            self.changed.notify_waiters();
        }
    }

    /// The incarnation is over. The outcome of proposed effects is unknown.
    pub(crate) fn close(&self) {
        let waiting = {
            let mut state = self.state.lock();
            state.over = true;
            state.broken = true;
            state.epoch += 1;
            state.pending.clear();
            std::mem::take(&mut state.waiting)
        };
        for waiter in waiting.into_values() {
            let _ = waiter.send(Fate::Unknown);
        }
        self.changed.notify_waiters();
    }
}
