//! [`PackedLocks`]: the locks of a large transaction, in a few bytes each.
//!
//! A lock with a [`Queue`](super::Queue) takes hundreds of bytes, and nobody ever waits for most locks of a mass
//! change. So the further locks of a transaction that holds many are entries of a [`KeyMap`]. They are the same locks,
//! with the same strengths and savepoint numbers. A request that must wait for one *unpacks* it into a queue.
//!
//! - A key that has waiters has no packed lock. So waits and deadlocks concern only queues.
//! - The lock of a transaction on a key is either packed or in the queue, and never both.

use base::key_map::KeyMap;
use base::memory::{Account, OutOfMemory, Reservation};
use base::{Key, TxnId};
use datum::error::sqlstate;
use proto::{Grant, KvError, LockNumbers, LockStrength, SpanSet, TxnRef};
use tokio::time::Instant;

use super::grants::Grants;
use super::{GONE_INTERVAL, Inner, LockTable, conflicts};
use crate::planted::{self, Bug};

/// Memory is reserved in steps of this size.
const RESERVATION_STEP_BYTES: u64 = 16 << 10;
/// So many of the latest classes are searched for one that a lock can join.
const RECENT_CLASSES: usize = 8;
/// The class of keys that are not locked any more.
const UNLOCKED: usize = 0;

base::threshold! {
    /// A transaction with fewer row locks than this in a range gets each further one, however full the lock table is.
    SMALL_TXN_LOCKS: usize = 64, Count "locks.small_transaction", drawn 1..=16;
}

/// The packed locks of one transaction in one range.
#[derive(Debug)]
pub(crate) struct PackedLocks {
    pub(crate) txn: TxnRef,
    /// For each key, a position in `classes`.
    keys: KeyMap,
    classes: Vec<Class>,
    /// The number of keys that are locked.
    count: usize,
    /// See [`super::Holder::asked`].
    asked: Instant,
    memory: Reservation,
}

/// The grants that some keys have in common. Their times are those of the first such key.
#[derive(Clone, Debug, Default)]
struct Class {
    grants: Grants,
    /// The number of its keys; 0 if it has no grants.
    count: usize,
    /// No grant of this class or an earlier one has a greater savepoint number.
    number_max: u64,
}

impl PackedLocks {
    fn new(txn: TxnRef, account: &Account) -> PackedLocks {
        PackedLocks {
            txn,
            keys: KeyMap::default(),
            classes: vec![Class::default()],
            count: 0,
            asked: Instant::now(),
            memory: account.reservation(),
        }
    }

    /// The number of locked keys.
    pub(super) fn count(&self) -> usize {
        self.count
    }

    /// The number of grants of all keys.
    pub(super) fn grant_count(&self) -> usize {
        self.classes.iter().map(|class| class.count * class.grants.iter().count()).sum()
    }

    /// The grants for a key, if it is locked.
    pub(super) fn grants(&self, key: &Key) -> Option<&Grants> {
        let class = &self.classes[self.keys.get(key)?];
        (class.count > 0).then_some(&class.grants)
    }

    /// All locked keys with their grants.
    pub(super) fn iter(&self) -> impl Iterator<Item = (Key, &Grants)> {
        let locked = self.keys.iter().filter(|(_, class)| self.classes[*class].count > 0);
        locked.map(|(key, class)| (key, &self.classes[class].grants))
    }

    /// Whether SELECT … FOR has taken some of the locks.
    pub(super) fn has_holds(&self) -> bool {
        self.classes.iter().any(|class| class.count > 0 && class.grants.iter().any(|grant| grant.is_hold))
    }

    /// Frees the lock of a key, and returns its grants.
    pub(super) fn remove(&mut self, key: &Key) -> Option<Grants> {
        let grants = self.grants(key)?.clone();
        self.assign(key, UNLOCKED);
        Some(grants)
    }

    /// Frees the grants that have these savepoint numbers.
    pub(super) fn release_numbers(&mut self, numbers: LockNumbers) {
        for class in self.classes.iter_mut().rev().take_while(|class| class.number_max >= numbers.first) {
            class.grants.release(numbers);
            if class.grants.strength().is_none() {
                self.count -= std::mem::take(&mut class.count);
            }
        }
    }

    /// Removes the locks of these keys, and returns them.
    pub(super) fn split_off(&mut self, keys: &SpanSet, account: &Account) -> PackedLocks {
        let mut upper = PackedLocks::new(self.txn.clone(), account);
        let Some(first) = keys.spans().first() else { return upper };
        upper.keys = self.keys.split_off(&first.start);
        for (key, class) in upper.keys.split_off(&first.end).iter() {
            let side = if keys.contains(key.as_bytes()) { &mut upper.keys } else { &mut self.keys };
            side.insert(&key, class);
        }
        upper.classes = self.classes.iter().map(|class| Class { count: 0, ..class.clone() }).collect();
        for (_, class) in upper.keys.iter() {
            if self.classes[class].count > 0 {
                self.classes[class].count -= 1;
                upper.classes[class].count += 1;
                upper.count += 1;
            }
        }
        self.count -= upper.count;
        self.memory.shrink(upper.keys.memory_bytes());
        // A split cannot fail. If the memory is exhausted, the next lock of the transaction gets the error.
        let _ = upper.reserve();
        upper
    }

    fn add(&mut self, key: &Key, grant: Grant) -> Result<(), OutOfMemory> {
        let mut grants = self.grants(key).cloned().unwrap_or_default();
        if grants.covers(&grant) {
            return Ok(());
        }
        self.reserve()?;
        grants.add(grant);
        let mut recent = (0..self.classes.len()).rev().take(RECENT_CLASSES);
        let known = recent.find(|at| self.classes[*at].grants.stands_for(&grants));
        let class = known.unwrap_or(self.classes.len());
        if known.is_none() {
            let number_max = self.classes[class - 1].number_max.max(grant.numbers.last);
            self.classes.push(Class { grants, count: 0, number_max });
        }
        self.assign(key, class);
        Ok(())
    }

    fn assign(&mut self, key: &Key, class: usize) {
        let previous = self.keys.insert(key, class).unwrap_or(UNLOCKED);
        if self.classes[previous].count > 0 {
            self.classes[previous].count -= 1;
            self.count -= 1;
        }
        if class != UNLOCKED {
            self.classes[class].count += 1;
            self.count += 1;
        }
    }

    fn reserve(&mut self) -> Result<(), OutOfMemory> {
        let bytes = self.keys.memory_bytes() + (self.classes.capacity() * size_of::<Class>()) as u64;
        match bytes.saturating_sub(self.memory.bytes()) {
            0 => Ok(()),
            missing => self.memory.grow(missing.next_multiple_of(RESERVATION_STEP_BYTES)),
        }
    }

    fn blocks(&self, key: &Key, txn: TxnId, strength: LockStrength) -> bool {
        self.txn.id != txn
            && self.grants(key).and_then(Grants::strength).is_some_and(|held| conflicts(held, strength))
    }
}

impl LockTable {
    /// Grants a lock as a packed one, if its transaction is large and nobody is in its way. Returns whether it did.
    /// The caller has unpacked the locks that conflict with it.
    ///
    /// # Errors
    /// 53200 if there is room for neither kind of lock.
    pub(super) fn pack(
        &self,
        inner: &mut Inner,
        key: &Key,
        txn: &TxnRef,
        grant: Grant,
    ) -> Result<bool, KvError> {
        if planted::on(Bug::FullLockTableRefuses) {
            let full = KvError::Unavailable { range: self.group, why: "it holds too many row locks".into() };
            return if inner.held >= self.locks_max { Err(full) } else { Ok(false) };
        }
        let is_packing = inner.packed.contains_key(&txn.id);
        if !is_packing && !self.is_large(inner, txn.id) {
            return Ok(false);
        }
        if let Some(queue) = inner.queues.get(key)
            && (!queue.waiters.is_empty()
                || queue.holder(txn.id).is_some()
                || queue.conflicting_holders(txn.id, grant.strength).next().is_some())
        {
            return Ok(false);
        }
        if !is_packing {
            self.release_gone_packed(inner);
        }
        let locks = inner.packed.entry(txn.id).or_insert_with(|| PackedLocks::new(txn.clone(), &self.memory));
        let added = locks.add(key, grant);
        self.count(inner);
        let Err(error) = added else { return Ok(true) };
        // Half of the table is for claims, and those of small transactions must not be crowded out.
        if inner.held >= self.locks_max / 4 {
            let error = datum::Error::new(sqlstate::OUT_OF_MEMORY, "out of memory for row locks")
                .detail(format!("The row locks of a node are limited to {} bytes.", error.bytes_max))
                .hint("Lock or change fewer rows in one transaction, or raise --memory-bytes.");
            return Err(KvError::Eval(error));
        }
        self.unpack(inner, key);
        Ok(false)
    }

    /// Frees the packed locks of processes that are gone. If nobody asks for their rows, nothing else would.
    pub(super) fn release_gone_packed(&self, inner: &mut Inner) {
        inner.packed.retain(|_, locks| !self.coordinators.is_gone(locks.txn.coordinator, locks.txn.process));
    }

    fn is_large(&self, inner: &Inner, txn: TxnId) -> bool {
        let is_crowded = inner.held >= self.locks_max / 4;
        let limit = if is_crowded { SMALL_TXN_LOCKS.get().min(self.queued_max) } else { self.queued_max };
        inner.held >= limit && inner.by_txn.get(&txn).map_or(0, |locks| locks.keys.len()) >= limit
    }

    /// Whether SKIP LOCKED can skip a row without unpacking its lock. It unpacks one now and then, because that leads
    /// to the check whether the holder still exists.
    pub(super) fn skips_packed(&self, inner: &Inner, key: &Key, txn: TxnId, strength: LockStrength) -> bool {
        let mut blockers = inner.packed.values().filter(|locks| locks.blocks(key, txn, strength));
        blockers.any(|locks| locks.asked.elapsed() < GONE_INTERVAL)
    }

    /// Unpacks the locks of a key if one of them conflicts with a request.
    pub(super) fn unpack_blockers(&self, inner: &mut Inner, key: &Key, txn: TxnId, strength: LockStrength) {
        if inner.packed.values().any(|locks| locks.blocks(key, txn, strength)) {
            self.unpack(inner, key);
        }
    }

    /// Moves all packed locks of a key into its queue.
    pub(super) fn unpack(&self, inner: &mut Inner, key: &Key) {
        let mut holders = Vec::new();
        for locks in inner.packed.values_mut() {
            if let Some(grants) = locks.remove(key) {
                holders.push((locks.txn.clone(), grants, locks.asked));
                if locks.asked.elapsed() >= GONE_INTERVAL {
                    locks.asked = Instant::now();
                }
            }
        }
        for (txn, grants, asked) in holders {
            inner.queues.entry(key.clone()).or_default();
            for grant in grants.iter() {
                self.grant(inner, key, &txn, *grant);
            }
            let queued = inner.queues.get_mut(key).into_iter().flat_map(|queue| &mut queue.holders);
            queued.filter(|held| held.txn.id == txn.id).for_each(|held| held.asked = asked);
        }
    }
}
