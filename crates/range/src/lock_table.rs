//! Row locks: PostgreSQL's four strengths, in the memory of the leaseholder.
//!
//! ```text
//!   key ─► holders: t1 Share, t4 KeyShare
//!          queue:   t7 Update ← t2 NoKeyUpdate      in the order of their arrival
//! ```
//!
//! Locks only prevent conflicts; validation guarantees correctness. So it does no harm that they are lost with the
//! incarnation.
//!
//! A waiter waits for holders of conflicting locks, and for earlier waiters that want a conflicting lock. An upgrade
//! overtakes them, except for an equal upgrade. So does any request while they are stuck behind a long transaction.
//! The node's [`WaitGraph`] knows all waits, and refuses one that would
//! close a cycle. A lock is void if the process of its transaction's coordinator is gone.
//!
//! The locks of a large transaction are [`packed`], and get a queue only when another transaction wants them.

mod claims;
mod grants;
mod overtake;
mod packed;
mod queue;
mod transfer;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use base::map::{HashMap, HashSet};
use base::memory::Account;
use base::trace::{self, Kind};
use base::{GroupId, Key, Span, TxnId};
use lock_waits::{Mailbox, Verdict};
use parking_lot::Mutex;
use proto::{Grant, KvError, LockStrength, LockWait, RowLockStatus, SpanSet, TxnRef};
use smallvec::SmallVec;
use tokio::sync::oneshot;
use tokio::time::Instant;

use self::grants::Grants;
pub(crate) use self::packed::PackedLocks;
use self::queue::{Holder, Place, Queue, Waiter};
use crate::lease_handoff::{HandoffStates, Locks};
use crate::planted::{self, Bug};
use crate::rmw_queue::RmwQueue;
use crate::settings::{Coordinators, Owner, Settings};
use crate::wait_graph::{Targets, WaitGraph, WaitId};

/// How often a transaction that waits for a lock, or is refused, checks that the holder still exists.
const GONE_INTERVAL: Duration = Duration::from_millis(500);
/// Longer waits are logged, as with PostgreSQL's `log_lock_waits`.
const SLOW: Duration = Duration::from_secs(2);
/// A row can have a holder for each session, and as many waiters that log them.
const LOGGED_HOLDERS_MAX: usize = 4;

/// PostgreSQL's conflicts between row locks.
pub(crate) fn conflicts(a: LockStrength, b: LockStrength) -> bool {
    use LockStrength::{KeyShare, NoKeyUpdate, Share, Update};
    match (a, b) {
        (KeyShare, KeyShare | Share | NoKeyUpdate) => false,
        (KeyShare, Update) => true,
        (Share, KeyShare | Share) => false,
        (Share, NoKeyUpdate | Update) => true,
        (NoKeyUpdate, KeyShare) => false,
        (NoKeyUpdate, Share | NoKeyUpdate | Update) => true,
        (Update, _) => true,
    }
}

/// The locks of an incarnation.
pub(crate) struct LockTable {
    group: GroupId,
    waits: Arc<WaitGraph>,
    handoffs: Arc<HandoffStates>,
    coordinators: Arc<dyn Coordinators>,
    locks_max: usize,
    /// See [`Settings::queued_locks_max`].
    queued_max: usize,
    /// The memory for packed locks.
    memory: Account,
    /// The number of queues, and of transactions with packed locks or with locks in other ranges. Commits look at
    /// this before they take the mutex.
    keys: AtomicUsize,
    inner: Mutex<Inner>,
    /// Queues of transactions that read a row and then write it. They are not locks, but end with them.
    pub(crate) rmw_queue: RmwQueue,
}

#[derive(Default)]
struct Inner {
    queues: HashMap<Key, Queue>,
    by_txn: HashMap<TxnId, TxnLocks>,
    /// The keys of `queues` that were locked by [`LockTable::announce`].
    announced: BTreeSet<Key>,
    /// Transactions whose locks a split has put into several ranges, with the other ranges: the request that ends
    /// such a transaction may reach only one of them. (If another node leads the other range, the locks there are
    /// lost already. The entry may then stay until this incarnation ends.)
    elsewhere: HashMap<TxnId, SmallVec<GroupId, 1>>,
    packed: BTreeMap<TxnId, PackedLocks>,
    /// The number of locks in `queues`.
    held: usize,
    closed: bool,
}

/// The locks of one transaction.
#[derive(Default)]
struct TxnLocks {
    keys: HashSet<Key>,
    /// The first number and the key of each grant that has numbers. Entries may outlive their grants.
    numbered: BTreeSet<(u64, Key)>,
}

/// The result of a request for a lock.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum LockOutcome {
    /// The lock is held. `waited`: the row may have changed in between.
    Held {
        /// Whether it had to wait.
        waited: bool,
    },
    /// SKIP LOCKED, and another transaction holds a conflicting lock.
    Skip,
}

impl Inner {
    /// Whether a transaction holds or waits for a lock on this key.
    fn is_locked(&self, key: &Key) -> bool {
        self.queues.contains_key(key) || self.packed.values().any(|locks| locks.grants(key).is_some())
    }

    /// Notes that a transaction does not hold this key any more.
    fn forget_key(&mut self, txn: TxnId, key: &Key) {
        if let Some(locks) = self.by_txn.get_mut(&txn) {
            locks.keys.remove(key);
            if locks.keys.is_empty() {
                self.by_txn.remove(&txn);
            }
        }
    }

    fn note_elsewhere(&mut self, txn: TxnId, group: GroupId) {
        let ranges = self.elsewhere.entry(txn).or_default();
        if !ranges.contains(&group) {
            ranges.push(group);
        }
    }
}

impl LockTable {
    pub(crate) fn new(
        group: GroupId,
        waits: Arc<WaitGraph>,
        handoffs: Arc<HandoffStates>,
        settings: &Settings,
    ) -> LockTable {
        let coordinators = settings.coordinators.clone();
        let (keys, inner) = Default::default();
        let rmw_queue = RmwQueue::new(coordinators.clone());
        LockTable {
            group,
            waits,
            handoffs,
            coordinators,
            locks_max: settings.locks_max,
            queued_max: settings.queued_locks_max,
            memory: settings.lock_memory.clone(),
            keys,
            inner,
            rmw_queue,
        }
    }

    /// [`LockTable::acquire_grant`] without a number and a time.
    #[cfg(test)]
    pub(crate) async fn acquire(
        self: &Arc<Self>,
        key: &Key,
        txn: &TxnRef,
        strength: LockStrength,
        wait: LockWait,
    ) -> Result<LockOutcome, KvError> {
        self.acquire_grant(key, txn, Grant::plain(strength), wait).await
    }

    /// Takes a lock for a commit. It may wait only briefly, so it goes before younger transactions: a retry keeps its age,
    /// and gets through a long queue in the end.
    pub(crate) async fn acquire_for_commit(
        self: &Arc<Self>,
        key: &Key,
        txn: &TxnRef,
        strength: LockStrength,
        bound: Duration,
    ) -> Result<LockOutcome, KvError> {
        self.acquire_at(key, txn, Place::ByAge, Grant::plain(strength), LockWait::Wait(bound)).await
    }

    /// Takes a lock, and waits for it if `wait` allows that.
    ///
    /// # Errors
    /// `LockNotAvailable` (NOWAIT, or the wait timed out), `Deadlock`, or `NotLeader` when the incarnation ends.
    /// 53200 if a large transaction finds the memory for locks exhausted.
    pub(crate) async fn acquire_grant(
        self: &Arc<Self>,
        key: &Key,
        txn: &TxnRef,
        grant: Grant,
        wait: LockWait,
    ) -> Result<LockOutcome, KvError> {
        self.acquire_at(key, txn, Place::Tail, grant, wait).await
    }

    async fn acquire_at(
        self: &Arc<Self>,
        key: &Key,
        txn: &TxnRef,
        place: Place,
        grant: Grant,
        wait: LockWait,
    ) -> Result<LockOutcome, KvError> {
        let strength = grant.strength;
        let (queued, bound) = loop {
            let refused = {
                let mut inner = self.inner.lock();
                if inner.closed {
                    return Err(self.ended());
                }
                if wait == LockWait::SkipLocked && self.skips_packed(&inner, key, txn.id, strength) {
                    return Ok(LockOutcome::Skip);
                }
                if self.grant_if_free(&mut inner, key, txn, grant)? {
                    return Ok(LockOutcome::Held { waited: false });
                }
                let queue = inner.queues.entry(key.clone()).or_default();
                let holder = queue.conflicting_holders(txn.id, strength).next().map(|held| held.txn.id);
                let blocker = holder.or_else(|| queue.waiters.front().map(|waiter| waiter.txn.id));
                match wait {
                    LockWait::SkipLocked => Ok(LockOutcome::Skip),
                    LockWait::NoWait => {
                        let holder = blocker.unwrap_or_default();
                        Err(KvError::LockNotAvailable { key: key.clone(), holder })
                    }
                    LockWait::Wait(bound) => {
                        break (self.enqueue(&mut inner, key, txn, place, strength, Some(grant)), bound);
                    }
                }
            };
            if !self.release_ended(key, strength).await {
                return refused;
            }
        };
        self.wait(queued, bound).await?;
        Ok(LockOutcome::Held { waited: true })
    }

    /// Takes a lock if that needs no wait. Returns whether it is held.
    pub(crate) fn try_acquire(
        self: &Arc<Self>,
        key: &Key,
        txn: &TxnRef,
        grant: Grant,
    ) -> Result<bool, KvError> {
        let mut inner = self.inner.lock();
        if inner.closed {
            return Err(self.ended());
        }
        self.grant_if_free(&mut inner, key, txn, grant)
    }

    fn grant_if_free(
        self: &Arc<Self>,
        inner: &mut Inner,
        key: &Key,
        txn: &TxnRef,
        grant: Grant,
    ) -> Result<bool, KvError> {
        let strength = grant.strength;
        self.unpack_blockers(inner, key, txn.id, strength);
        self.release_gone(inner, key, strength);
        if self.pack(inner, key, txn, grant)? {
            return Ok(true);
        }
        let queue = inner.queues.entry(key.clone()).or_default();
        if !queue.is_free_for(txn, strength) {
            return Ok(false);
        }
        let passed =
            queue.waiters.range(..queue.waits_of(txn).start).position(|it| conflicts(it.strength, strength));
        if let Some(from) = self.grant(inner, key, txn, grant).into_iter().chain(passed).min() {
            self.pump(inner, key, from);
        }
        self.count(inner);
        Ok(true)
    }

    /// The first lock of another transaction that conflicts with the wanted ones. Does not wait. For commits.
    pub(crate) fn blocker<'a>(
        &self,
        txn: TxnId,
        wanted: impl IntoIterator<Item = (&'a Key, LockStrength)>,
    ) -> Option<(Key, LockStrength, TxnRef)> {
        if self.keys.load(Ordering::Acquire) == 0 {
            return None;
        }
        let mut inner = self.inner.lock();
        for (key, strength) in wanted {
            self.unpack_blockers(&mut inner, key, txn, strength);
            self.release_gone(&mut inner, key, strength);
            let Some(queue) = inner.queues.get(key) else { continue };
            if let Some(held) = queue.conflicting_holders(txn, strength).next() {
                return Some((key.clone(), strength, held.txn.clone()));
            }
        }
        None
    }

    /// Waits until no other transaction holds a conflicting lock, without taking the lock. Give it a short bound: the
    /// search for deadlocks across nodes does not see this wait.
    pub(crate) async fn wait_free(
        self: &Arc<Self>,
        key: &Key,
        txn: &TxnRef,
        strength: LockStrength,
        bound: Duration,
    ) -> Result<(), KvError> {
        self.wait_free_at(key, txn, Place::Tail, strength, bound).await
    }

    /// The same, at this place in the queue.
    async fn wait_free_at(
        self: &Arc<Self>,
        key: &Key,
        txn: &TxnRef,
        place: Place,
        strength: LockStrength,
        bound: Duration,
    ) -> Result<(), KvError> {
        let queued = {
            let mut inner = self.inner.lock();
            if inner.closed {
                return Err(self.ended());
            }
            self.unpack_blockers(&mut inner, key, txn.id, strength);
            match inner.queues.get(key) {
                Some(queue) if queue.conflicting_holders(txn.id, strength).next().is_some() => {}
                _ => return Ok(()),
            }
            self.enqueue(&mut inner, key, txn, place, strength, None)
        };
        self.wait(queued, bound).await
    }

    /// Releases all locks of a transaction that is over, in ranges that were split off too.
    pub(crate) fn release_txn(&self, txn: TxnId) {
        self.rmw_queue.release(txn);
        if self.keys.load(Ordering::Acquire) == 0 {
            return;
        }
        let mut inner = self.inner.lock();
        for key in inner.by_txn.remove(&txn).unwrap_or_default().keys {
            self.release_one(&mut inner, &key, txn);
        }
        // Otherwise each range that a large statement has passed keeps a table for a thousand locks.
        let room = (2 * inner.queues.len()).max(128);
        if inner.queues.capacity() > 4 * room {
            inner.queues.shrink_to(room);
        }
        let elsewhere = inner.elsewhere.remove(&txn);
        let packed = inner.packed.remove(&txn);
        self.count(&inner);
        drop(inner);
        // Outside of the mutex, because there may be millions.
        drop(packed);
        for range in elsewhere.unwrap_or_default() {
            self.handoffs.release(range, txn);
        }
    }

    /// Gives the locks of `from` to `to`, with their grants, in ranges that were split off too. No waiter gets one in
    /// between (K3b).
    pub(crate) fn pass(&self, from: TxnId, to: &TxnRef) {
        self.rmw_queue.release(from);
        let mut inner = self.inner.lock();
        for key in inner.by_txn.remove(&from).unwrap_or_default().keys {
            let Some(holder) = inner.queues.get_mut(&key).and_then(|queue| queue.release(from)) else {
                continue;
            };
            inner.held -= 1;
            if planted::on(Bug::WaiterOvertakesPass) {
                self.pump(&mut inner, &key, 0);
                inner.queues.entry(key.clone()).or_default();
            }
            for grant in holder.grants.iter() {
                self.grant(&mut inner, &key, to, *grant);
            }
            self.pump(&mut inner, &key, 0);
        }
        if let Some(mut packed) = inner.packed.remove(&from) {
            packed.txn = to.clone();
            inner.packed.entry(to.id).or_insert(packed);
        }
        let elsewhere = inner.elsewhere.remove(&from).unwrap_or_default();
        for range in &elsewhere {
            inner.note_elsewhere(to.id, *range);
        }
        self.count(&inner);
        drop(inner);
        for range in elsewhere {
            self.handoffs.pass(range, from, to);
        }
    }

    /// Whether a transaction holds or waits for a lock on one of these keys.
    pub(crate) fn are_wanted(&self, keys: &[Key]) -> bool {
        self.keys.load(Ordering::Acquire) != 0 && {
            let inner = self.inner.lock();
            keys.iter().any(|key| inner.is_locked(key))
        }
    }

    /// Those of these keys for whose locks transactions wait.
    pub(crate) fn with_waiters<'a>(&self, keys: &'a [Key]) -> Vec<&'a Key> {
        if self.keys.load(Ordering::Acquire) == 0 {
            return Vec::new();
        }
        let inner = self.inner.lock();
        keys.iter()
            .filter(|key| inner.queues.get(*key).is_some_and(|queue| !queue.waiters.is_empty()))
            .collect()
    }

    /// These keys now belong to another range. Returns their locks, and sends their waiters there with the
    /// error `changed`.
    pub(crate) fn split_off(
        &self,
        keys: &SpanSet,
        to: GroupId,
        changed: &KvError,
    ) -> (Locks, Vec<PackedLocks>) {
        keys.spans().iter().for_each(|span| self.rmw_queue.close_in(span));
        let mut inner = self.inner.lock();
        let gone: Vec<Key> =
            inner.queues.keys().filter(|key| keys.contains(key.as_bytes())).cloned().collect();
        let mut locks = Locks::new();
        for key in gone {
            let Some(queue) = inner.queues.remove(&key) else { continue };
            for waiter in queue.waiters {
                self.waits.remove(waiter.wait, waiter.txn.id);
                let _ = waiter.answer.send(Err(changed.clone()));
            }
            inner.held -= queue.holders.len();
            for held in &queue.holders {
                inner.forget_key(held.txn.id, &key);
                inner.note_elsewhere(held.txn.id, to);
            }
            locks.push((key, queue.holders.iter().flat_map(Holder::each_grant).collect()));
        }
        inner.announced.retain(|key| !keys.contains(key.as_bytes()));
        let upper = inner.packed.values_mut().map(|packed| packed.split_off(keys, &self.memory));
        let packed: Vec<PackedLocks> = upper.filter(|packed| packed.count() > 0).collect();
        packed.iter().for_each(|packed| inner.note_elsewhere(packed.txn.id, to));
        self.count(&inner);
        (locks, packed)
    }

    /// Adds the holders and waiters of each key that has waiters. Other locks are added while `room` lasts.
    pub(crate) fn report(&self, room: &mut usize, out: &mut Vec<RowLockStatus>) {
        if self.keys.load(Ordering::Acquire) == 0 {
            return;
        }
        let inner = self.inner.lock();
        for (key, queue) in &inner.queues {
            if queue.waiters.is_empty() {
                let Some(left) = room.checked_sub(queue.holders.len()) else { continue };
                *room = left;
            }
            let held = queue.holders.iter().map(|held| (held.txn.id, held.strength, None));
            let waiting = queue.waiters.iter().map(|it| (it.txn.id, it.strength, Some(it.since.elapsed())));
            let status = |(txn, strength, waited)| RowLockStatus { key: key.clone(), txn, strength, waited };
            out.extend(held.chain(waiting).map(status));
        }
        for (txn, packed) in &inner.packed {
            for (key, grants) in packed.iter().take(*room) {
                *room -= 1;
                out.extend(grants.strength().map(|strength| RowLockStatus {
                    key,
                    txn: *txn,
                    strength,
                    waited: None,
                }));
            }
        }
    }

    /// Takes over locks that were held before: at an earlier leaseholder, or while these keys belonged to `parent`.
    pub(crate) fn take_over(&self, parent: Option<GroupId>, locks: Locks, packed: Vec<PackedLocks>) {
        let mut inner = self.inner.lock();
        for packed in packed {
            parent.into_iter().for_each(|parent| inner.note_elsewhere(packed.txn.id, parent));
            inner.packed.insert(packed.txn.id, packed);
        }
        for (key, held) in locks {
            if !held.is_empty() {
                inner.queues.entry(key.clone()).or_default();
                for (txn, grant) in &held {
                    self.grant(&mut inner, &key, txn, *grant);
                    parent.into_iter().for_each(|parent| inner.note_elsewhere(txn.id, parent));
                }
            }
        }
        self.count(&inner);
    }

    /// Releases the transaction's locks on these keys.
    pub(crate) fn release_keys(&self, txn: TxnId, keys: &[Key]) {
        if self.keys.load(Ordering::Acquire) == 0 {
            return;
        }
        let mut inner = self.inner.lock();
        for key in keys {
            if let Some(packed) = inner.packed.get_mut(&txn) {
                packed.remove(key);
            }
            inner.forget_key(txn, key);
            self.release_one(&mut inner, key, txn);
        }
        self.count(&inner);
    }

    /// The incarnation is over: all waiting requests fail.
    pub(crate) fn close(&self) {
        self.rmw_queue.close_in(&Span::all());
        let mut inner = self.inner.lock();
        inner.closed = true;
        inner.by_txn.clear();
        inner.packed.clear();
        inner.announced.clear();
        inner.elsewhere.clear();
        inner.held = 0;
        for (_, queue) in inner.queues.drain() {
            for waiter in queue.waiters {
                self.waits.remove(waiter.wait, waiter.txn.id);
                let _ = waiter.answer.send(Err(self.ended()));
            }
        }
        self.count(&inner);
    }

    /// The number of locks held.
    pub(crate) fn held(&self) -> usize {
        let inner = self.inner.lock();
        inner.held + inner.packed.values().map(PackedLocks::count).sum::<usize>()
    }

    /// Releases the locks on a key whose transactions are over although this range was never told. It asks their
    /// gateways, unless it has done so a moment ago. Returns whether there were any.
    pub(crate) async fn release_ended(&self, key: &Key, strength: LockStrength) -> bool {
        let holders: Vec<TxnRef> = {
            let mut inner = self.inner.lock();
            let holders =
                inner.queues.get_mut(key).into_iter().flat_map(|queue| queue.holders_to_check(strength));
            let now = Instant::now();
            let unheard = holders.filter(|held| now >= held.asked + GONE_INTERVAL);
            unheard.map(|held| (held.asked = now, held.txn.clone()).1).collect()
        };
        let mut any = false;
        for holder in holders {
            if self.coordinators.owner(holder.clone()).await == Owner::Over {
                self.release_txn(holder.id);
                any = true;
            }
        }
        any
    }

    fn ended(&self) -> KvError {
        KvError::NotLeader { range: self.group, hint: None }
    }

    fn count(&self, inner: &Inner) {
        self.keys.store(inner.queues.len() + inner.packed.len() + inner.elsewhere.len(), Ordering::Release);
    }

    fn enqueue(
        self: &Arc<Self>,
        inner: &mut Inner,
        key: &Key,
        txn: &TxnRef,
        place: Place,
        strength: LockStrength,
        takes: Option<Grant>,
    ) -> QueuePlace {
        self.unpack(inner, key);
        let (answer, received) = oneshot::channel();
        let is_brief = takes.is_none() && place == Place::Tail;
        let (wait, verdicts) = self.waits.begin(txn, key, strength, is_brief);
        let queue = inner.queues.entry(key.clone()).or_default();
        let at = queue.position_for(txn, place);
        let (holds, targets) = (queue.held_by(txn.id), Targets::new());
        let since = Instant::now();
        let waiter = Waiter {
            wait,
            txn: txn.clone(),
            place,
            strength,
            holds,
            takes,
            since,
            first_blocker: queue.conflicting_holders(txn.id, strength).next().map(|held| held.txn.id),
            granted_before: queue.granted,
            targets,
            is_only_queued: false,
            overtakes: false,
            answer,
        };
        queue.waiters.insert(at, waiter);
        self.pump(inner, key, at);
        self.count(inner);
        QueuePlace {
            table: self.clone(),
            key: key.clone(),
            wait,
            txn: txn.clone(),
            strength,
            answer: received,
            verdicts,
        }
    }

    /// Returns the position of the first waiter that the lock can concern. A caller that lets a new holder pass earlier
    /// waiters must mind those too.
    fn grant(&self, inner: &mut Inner, key: &Key, txn: &TxnRef, grant: Grant) -> Option<usize> {
        let queue = inner.queues.get_mut(key)?;
        if queue.holder(txn.id).is_some_and(|held| held.grants.covers(&grant)) {
            return None;
        }
        let locks = inner.by_txn.entry(txn.id).or_default();
        let (mut holder, first) = match queue.release(txn.id) {
            Some(holder) => (holder, 0),
            None => {
                locks.keys.insert(key.clone());
                inner.held += 1;
                queue.granted += 1;
                let (strength, grants) = (grant.strength, Grants::default());
                let holder = Holder { txn: txn.clone(), strength, grants, asked: Instant::now() };
                (holder, queue.waits_of(txn).start)
            }
        };
        if grant.numbers.first != 0 {
            locks.numbered.insert((grant.numbers.first, key.clone()));
        }
        if let Some(joined) = holder.grants.add(grant) {
            locks.numbered.remove(&(joined, key.clone()));
        }
        queue.hold(holder);
        (first < queue.waiters.len()).then_some(first)
    }

    fn release_one(&self, inner: &mut Inner, key: &Key, txn: TxnId) {
        let Some(queue) = inner.queues.get_mut(key) else { return };
        inner.held -= usize::from(queue.release(txn).is_some());
        self.pump(inner, key, 0);
    }

    /// Releases the locks on a key whose transactions belonged to a process that is gone.
    fn release_gone(&self, inner: &mut Inner, key: &Key, strength: LockStrength) {
        let Some(queue) = inner.queues.get_mut(key) else { return };
        let gone: Vec<TxnId> = queue
            .holders_to_check(strength)
            .filter(|held| self.coordinators.is_gone(held.txn.coordinator, held.txn.process))
            .map(|held| held.txn.id)
            .collect();
        for txn in gone {
            inner.packed.remove(&txn);
            for key in inner.by_txn.remove(&txn).unwrap_or_default().keys {
                self.release_one(inner, &key, txn);
            }
        }
    }

    /// Grants the locks on a key that can be granted, and reports to the wait graph what the other waiters wait for.
    /// Nothing has changed for the waiters before position `from`.
    fn pump(&self, inner: &mut Inner, key: &Key, mut from: usize) {
        while let Some(queue) = inner.queues.get_mut(key) {
            let Some((at, targets)) = queue.next_change(from) else {
                if queue.is_empty() {
                    inner.queues.remove(key);
                    inner.announced.remove(key);
                }
                return;
            };
            let free = targets.is_empty();
            if !free && self.retarget(queue, at, targets) {
                from = at + 1;
                continue;
            }
            let Some(waiter) = queue.waiters.remove(at) else { return };
            from = at;
            self.waits.remove(waiter.wait, waiter.txn.id);
            if !free {
                let _ = waiter.answer.send(Err(KvError::Deadlock { key: key.clone() }));
            } else if waiter.answer.send(Ok(())).is_ok()
                && let Some(grant) = waiter.takes
            {
                from = self.grant(inner, key, &waiter.txn, grant).unwrap_or(at);
            }
        }
    }

    /// Gives a waiter new targets. Returns `false` if they close a cycle.
    fn retarget(&self, queue: &mut Queue, at: usize, targets: Targets) -> bool {
        let report = |waiter: &Waiter| {
            self.waits.set(waiter.wait, waiter.txn.id, waiter.targets.clone(), waiter.is_only_queued)
        };
        queue.waiters[at].is_only_queued = queue.is_only_queued(at);
        let is_new = std::mem::replace(&mut queue.waiters[at].targets, targets).is_empty();
        let accepted = report(&queue.waiters[at]);
        if accepted || is_new {
            return accepted;
        }
        // The cycle may lead through outdated targets of later waiters. They get their new ones afterwards.
        for later in queue.waiters.range_mut(at + 1..) {
            later.targets.clear();
            report(later);
        }
        report(&queue.waiters[at])
    }

    async fn wait(&self, mut queued: QueuePlace, bound: Duration) -> Result<(), KvError> {
        let _span = trace::span(Kind::LockWait);
        let begun = Instant::now();
        let deadline = begun + bound;
        let mut logged = false;
        loop {
            let tick = deadline.min(Instant::now() + GONE_INTERVAL);
            tokio::select! {
                biased;
                answer = &mut queued.answer => {
                    return answer.unwrap_or_else(|_| Err(self.ended()));
                }
                verdict = queued.verdicts.next() => match verdict {
                    Verdict::Fail { .. } => return Err(KvError::Deadlock { key: queued.key.clone() }),
                    Verdict::Overtake { .. } => {
                        self.overtake(&queued);
                        continue;
                    }
                },
                () = tokio::time::sleep_until(tick) => {}
            }
            self.release_ended(&queued.key, queued.strength).await;
            self.pass_long_waiters(&queued);
            let mut inner = self.inner.lock();
            self.release_gone(&mut inner, &queued.key, queued.strength);
            if !logged && begun.elapsed() >= SLOW {
                logged = true;
                let holders = inner.queues.get(&queued.key).into_iter().flat_map(|queue| &queue.holders);
                let holders: Vec<&TxnRef> = holders.take(LOGGED_HOLDERS_MAX).map(|held| &held.txn).collect();
                let (group, txn) = (self.group, queued.txn.id);
                tracing::info!(range = %group, %txn, ?holders, "still waiting for a row lock");
            }
            if tick < deadline {
                continue;
            }
            if let Ok(answer) = queued.answer.try_recv() {
                return answer;
            }
            let holder = inner.queues.get(&queued.key).and_then(|queue| queue.holders.first());
            let holder = holder.map(|held| held.txn.id).unwrap_or_default();
            return Err(KvError::LockNotAvailable { key: queued.key.clone(), holder });
        }
    }
}

/// A place in a queue. Dropping it leaves the queue.
struct QueuePlace {
    table: Arc<LockTable>,
    key: Key,
    wait: WaitId,
    txn: TxnRef,
    strength: LockStrength,
    answer: oneshot::Receiver<Result<(), KvError>>,
    verdicts: Arc<Mailbox>,
}

impl Drop for QueuePlace {
    fn drop(&mut self) {
        // A waiter that has got its answer is no longer in the queue.
        if self.answer.is_terminated() {
            return;
        }
        let mut inner = self.table.inner.lock();
        let Some(queue) = inner.queues.get_mut(&self.key) else { return };
        let Some(at) = queue.position(self.wait) else { return };
        queue.waiters.remove(at);
        self.table.waits.remove(self.wait, self.txn.id);
        self.table.pump(&mut inner, &self.key, at);
        self.table.count(&inner);
    }
}

#[cfg(test)]
mod packed_tests;
#[cfg(test)]
mod pass_tests;
#[cfg(test)]
mod queue_tests;
#[cfg(test)]
mod tests;
