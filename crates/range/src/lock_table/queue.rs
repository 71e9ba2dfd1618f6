//! [`Queue`]: the holders and waiters of one key, and which of them wait for which.
//!
//! A lock conflicts with everything that a weaker lock conflicts with. So a waiter need not list the transactions that
//! a stronger waiter before it waits for. A long queue is then a chain, and a release changes only its head:
//!
//! ```text
//!   holder ◄── Update ◄── NoKeyUpdate ◄─┬─ Share ◄─┬─ NoKeyUpdate ◄── NoKeyUpdate
//!                                       └─ Share ◄─┘
//! ```

use std::collections::VecDeque;
use std::time::Duration;

use base::TxnId;
use proto::{Grant, KvError, LockStrength, TxnRef};
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::conflicts;
use super::grants::Grants;
use crate::wait_graph::{Targets, WaitId};

/// A shorter wait is not passed: it probably ends soon, and a new holder would prolong it.
const PASSED_AFTER: Duration = Duration::from_millis(10);
/// After its first blocker has ended, a waiter is passed only if fewer transactions have got the lock since it arrived.
pub(super) const PASSES_MAX: u64 = 8;

#[derive(Default)]
pub(super) struct Queue {
    /// The strongest first, so that a search for conflicts ends early. Equal ones in the order of their grants.
    pub holders: Vec<Holder>,
    /// In the order of their arrival, unless they had another [`Place`]. The requests of one transaction stand together.
    pub waiters: VecDeque<Waiter>,
    /// How many transactions have got the lock.
    pub granted: u64,
}

pub(super) struct Holder {
    pub txn: TxnRef,
    /// That of its strongest grant.
    pub strength: LockStrength,
    pub grants: Grants,
    /// When the lock was taken, or when its gateway was last asked whether the transaction still exists.
    pub asked: Instant,
}

impl Holder {
    pub fn each_grant(&self) -> impl Iterator<Item = (TxnRef, Grant)> {
        self.grants.iter().map(|grant| (self.txn.clone(), *grant))
    }
}

/// Where a request joins a queue.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Place {
    /// It waits only for the present holders, and takes no lock.
    Head,
    /// Before the first younger transaction.
    ByAge,
    Tail,
}

pub(super) struct Waiter {
    pub wait: WaitId,
    pub txn: TxnRef,
    pub place: Place,
    pub strength: LockStrength,
    /// The lock that its transaction already holds on the key. Then the request is an upgrade.
    pub holds: Option<LockStrength>,
    /// What it gets; `None` if it only waits until the lock is free.
    pub takes: Option<Grant>,
    /// When it began to wait.
    pub since: Instant,
    /// A holder that was in its way then.
    pub first_blocker: Option<TxnId>,
    /// [`Queue::granted`] then.
    pub granted_before: u64,
    /// The transactions that it waits for, as last reported to the wait graph.
    pub targets: Targets,
    /// [`Queue::is_only_queued`], as last reported.
    pub is_only_queued: bool,
    /// It gets the lock out of turn (K11).
    pub overtakes: bool,
    pub answer: oneshot::Sender<Result<(), KvError>>,
}

impl Queue {
    pub fn is_empty(&self) -> bool {
        self.holders.is_empty() && self.waiters.is_empty()
    }

    pub fn conflicting_holders(&self, txn: TxnId, strength: LockStrength) -> impl Iterator<Item = &Holder> {
        let conflicting = self.holders.iter().take_while(move |held| conflicts(held.strength, strength));
        conflicting.filter(move |held| held.txn.id != txn)
    }

    /// The lock that the transaction holds.
    pub fn held_by(&self, txn: TxnId) -> Option<LockStrength> {
        self.holder(txn).map(|held| held.strength)
    }

    pub fn holder(&self, txn: TxnId) -> Option<&Holder> {
        self.holders.iter().find(|held| held.txn.id == txn)
    }

    /// The holders of which a request checks that they still exist: those that conflict with it, and one more. Each
    /// session may hold a shared lock, and an abandoned one soon is the oldest.
    pub fn holders_to_check(&mut self, strength: LockStrength) -> impl Iterator<Item = &mut Holder> {
        let conflicting = self.holders.partition_point(|held| conflicts(held.strength, strength));
        self.holders.iter_mut().take(conflicting + 1)
    }

    /// Gives the lock to a transaction that has none, with the strength of its grants. Without grants it gets nothing.
    pub fn hold(&mut self, mut holder: Holder) {
        let Some(strength) = holder.grants.strength() else { return };
        holder.strength = strength;
        self.note_holds(&holder.txn, Some(strength));
        let at = self.holders.partition_point(|held| held.strength >= strength);
        self.holders.insert(at, holder);
    }

    /// Removes the transaction's lock, and returns it.
    pub fn release(&mut self, txn: TxnId) -> Option<Holder> {
        let at = self.holders.iter().position(|held| held.txn.id == txn)?;
        let held = self.holders.remove(at);
        self.note_holds(&held.txn, None);
        Some(held)
    }

    fn note_holds(&mut self, txn: &TxnRef, holds: Option<LockStrength>) {
        for at in self.waits_of(txn) {
            self.waiters[at].holds = holds;
        }
    }

    /// The positions of the transaction's waiters, apart from those at the head.
    pub fn waits_of(&self, txn: &TxnRef) -> std::ops::Range<usize> {
        let is_own = |waiter: &Waiter| waiter.txn.id == txn.id && waiter.place != Place::Head;
        let start = self.waiters.iter().position(is_own).unwrap_or(self.waiters.len());
        start..start + self.waiters.range(start..).take_while(|waiter| is_own(waiter)).count()
    }

    /// Where a new waiter belongs.
    pub fn position_for(&self, txn: &TxnRef, place: Place) -> usize {
        let own = self.waits_of(txn);
        let is_younger = |waiter: &Waiter| waiter.place != Place::Head && waiter.txn.age > txn.age;
        match place {
            Place::Head => 0,
            Place::ByAge if own.is_empty() => self.waiters.iter().position(is_younger).unwrap_or(own.end),
            Place::ByAge | Place::Tail => own.end,
        }
    }

    pub fn position(&self, wait: WaitId) -> Option<usize> {
        self.waiters.iter().position(|waiter| waiter.wait == wait)
    }

    /// Whether a request gets its lock at once.
    pub fn is_free_for(&self, txn: &TxnRef, strength: LockStrength) -> bool {
        self.conflicting_holders(txn.id, strength).next().is_none() && !self.is_behind(txn, strength)
    }

    /// Whether an earlier waiter wants a conflicting lock. An upgrade does not queue behind waiters, which may be waiting
    /// for its transaction.
    fn is_behind(&self, txn: &TxnRef, strength: LockStrength) -> bool {
        let mut earlier = self.waiters.range(..self.waits_of(txn).start);
        earlier.any(|waiter| conflicts(waiter.strength, strength) && !self.may_be_passed(waiter))
            && self.held_by(txn.id).is_none()
    }

    /// A waiter that a holder blocks keeps nobody from a free lock, as in PostgreSQL. But new holders cannot starve it:
    /// see [`PASSES_MAX`].
    fn may_be_passed(&self, waiter: &Waiter) -> bool {
        let is_patient = self.granted - waiter.granted_before < PASSES_MAX;
        self.conflicting_holders(waiter.txn.id, waiter.strength)
            .any(|held| is_patient || Some(held.txn.id) == waiter.first_blocker)
            && waiter.since.elapsed() >= PASSED_AFTER
    }

    /// Whether no holder conflicts with this waiter, so that only other waiters are in its way.
    pub fn is_only_queued(&self, at: usize) -> bool {
        let waiter = &self.waiters[at];
        self.conflicting_holders(waiter.txn.id, waiter.strength).next().is_none()
    }

    /// The first waiter from position `from` on that is free or has new targets, and these targets.
    pub fn next_change(&self, from: usize) -> Option<(usize, Targets)> {
        let mut targets = Targets::new();
        for (at, waiter) in (from..).zip(self.waiters.range(from..)) {
            targets.clear();
            if !waiter.overtakes {
                self.collect_targets(at, &mut targets);
            }
            let is_same = targets == waiter.targets && waiter.is_only_queued == self.is_only_queued(at);
            if targets.is_empty() || !is_same {
                return Some((at, targets));
            }
        }
        None
    }

    /// The transactions that a waiter waits for. Through them it also waits for their targets.
    fn collect_targets(&self, at: usize, targets: &mut Targets) {
        let Waiter { ref txn, strength, holds, .. } = self.waiters[at];
        let mut earlier = (0..at).rev().map(|at| &self.waiters[at]).filter(|other| other.txn.id != txn.id);
        match holds {
            None => {
                while let Some(other) = earlier.next() {
                    let queues = other.holds.is_none();
                    if conflicts(other.strength, strength) {
                        targets.push(other.txn.id);
                        if queues && other.strength >= strength {
                            return;
                        }
                    } else if queues && other.strength == strength
                    // Its targets would not name an earlier request of its own transaction.
                    && earlier.clone().next().is_none_or(|next| next.txn.id != other.txn.id)
                    {
                        return targets.extend(&other.targets);
                    }
                }
            }
            // Transactions that update a parent row after the check of a foreign key. An earlier upgrade to the same
            // lock waits for the same holders, and then gets the lock first.
            Some(held) if conflicts(strength, strength) && !conflicts(held, strength) => {
                if let Some(other) = earlier.find(|other| other.holds.is_some() && other.strength == strength)
                {
                    return targets.push(other.txn.id);
                }
            }
            Some(_) => {}
        }
        targets.extend(self.conflicting_holders(txn.id, strength).map(|held| held.txn.id));
    }
}
