//! Claims: the check of unique keys, which waits for uncommitted rows with the same keys (docs/internals/row-locks.md).
//!
//! A claim is the Get that the check needs anyway. It also locks the keys that it finds absent, so that the next
//! transaction with such a key waits. A claim may be lost like any lock, so its key is in the read set too (K1).

use std::future::Future;
use std::sync::atomic::{AtomicU32, Ordering};

use base::map::{HashMap, HashSet};
use base::{Key, Span, Timestamp};
use bytes::Bytes;
use proto::{
    AnnounceRequest, BoxFuture, GetRequest, LockNumbers, LockOptions, LockPurpose, LockWait, ReadOptions,
    Request, Response,
};

use crate::buffer::OwnWrites;
use crate::error::Error;
use crate::lock_batch::Answer;
use crate::planted::{self, Bug};
use crate::read::unexpected;
use crate::read_set::is_successor;
use crate::transaction::Transaction;

/// For the position and the value of a key that exists: the key of its row, if it is an entry of a secondary index.
pub type RowOf<'a> = &'a (dyn Fn(usize, &Bytes) -> Option<Key> + Sync);

/// The room for announcements, removed entries, and keys that are assumed to be absent. They cost more than claims.
const UNPACKED_MAX: usize = 10_000;
/// An announcement takes this much of it, since each one makes the leaseholder look at the earlier ones.
const ANNOUNCEMENT_COST: usize = 10;

base::threshold! {
    /// The result of a claim of at most this many keys is kept: ON CONFLICT asks for them again when it inserts.
    KEPT_MAX: usize = 8, Count "cache.claimed_keys", drawn 1..=2;
}

/// The claims of a transaction.
#[derive(Default)]
pub(crate) struct Claims {
    count: usize,
    /// What it has taken of [`UNPACKED_MAX`].
    unpacked: usize,
    /// The spans that [`Transaction::add_inserted`] has added to the read set.
    pub listed: usize,
    /// The keys that the last claim has found absent, and its snapshot.
    last: (Vec<Key>, Timestamp),
    /// The answers of [`Transaction::claim_ahead`].
    pub ahead: HashMap<Key, Answer>,
    /// Targets of foreign keys that are locked and guarded.
    pub parents: HashSet<Key>,
}

/// The room for claims that a transaction had taken at some moment.
#[derive(Clone, Copy, Debug)]
pub struct ClaimMark {
    count: usize,
    unpacked: usize,
}

impl Claims {
    pub fn forget_last(&mut self) {
        self.last.0.clear();
        self.parents.clear();
    }

    /// Gives back the room of claims that were never needed.
    pub fn refund(&mut self, count: usize) {
        self.count = self.count.saturating_sub(count);
    }

    /// The INSERT that follows need not ask for these keys.
    pub fn keep_last(&mut self, absent: Vec<Key>, read_ts: Timestamp) {
        self.last = (absent, read_ts);
    }

    /// Whether a claim has found this key absent, and has recorded that.
    pub fn has_absent(&self, key: &Key) -> bool {
        self.last.0.contains(key) || self.ahead.get(key).is_some_and(|claimed| claimed.value.is_none())
    }
}

impl Transaction {
    /// The values of unique keys that are about to be written, with all own writes. Waits for other transactions that
    /// insert, change or delete rows with these keys. The purpose of `lock` is `Claim` or `ClaimOrLock`.
    ///
    /// # Errors
    /// As [`Transaction::get`] with a lock.
    pub async fn claim(
        &mut self,
        keys: &[Key],
        lock: LockOptions,
        row_of: RowOf<'_>,
    ) -> Result<Vec<Option<Bytes>>, Error> {
        self.claim_with(keys, lock, row_of, OwnWrites::All).await
    }

    pub(crate) async fn claim_with(
        &mut self,
        keys: &[Key],
        lock: LockOptions,
        row_of: RowOf<'_>,
        own_writes: OwnWrites,
    ) -> Result<Vec<Option<Bytes>>, Error> {
        let locks_rows = lock.purpose == LockPurpose::ClaimOrLock;
        self.check_lockable()?;
        let upto = self.buffer.read_sequence(own_writes);
        if !self.deferred.is_empty() {
            self.settle_keys(keys, upto).await?;
        }
        let (known, known_at) = std::mem::take(&mut self.locks.claims.last);
        // The snapshot can move only while they are in the read set. In a check they have their guards.
        let known = if self.read_ts() == Some(known_at) || self.is_checking() { known } else { Vec::new() };
        let mut values: Vec<Option<Bytes>> = vec![None; keys.len()];
        let (mut ask, mut absent) = (Vec::with_capacity(keys.len()), Vec::new());
        for (i, key) in keys.iter().enumerate() {
            let own = if self.buffer.is_empty() { None } else { self.buffer.get(key, upto)? };
            match own.or_else(|| self.claimed_ahead(key, locks_rows).cloned()) {
                Some(value) => values[i] = value,
                None if known.contains(key) => self.add_claimed(std::slice::from_ref(key), &[0]),
                None => ask.push(i),
            }
        }
        if ask.is_empty() {
            return Ok(values);
        }
        // Locks that may be waited for are taken in key order.
        ask.sort_unstable_by_key(|i| &keys[*i]);
        let asked: Vec<Key> = ask.iter().map(|i| keys[*i].clone()).collect();
        let found = loop {
            let found = self.claim_once(&asked, lock).await?;
            let present = ask.iter().zip(&found).filter_map(|(i, value)| Some((*i, value.as_ref()?)));
            let duplicates: Vec<[Key; 2]> = present
                .filter(|_| !locks_rows)
                .filter_map(|(i, value)| Some([row_of(i, value)?, keys[i].clone()]))
                .collect();
            if duplicates.is_empty() || self.outlast_writers(&duplicates, lock).await? {
                break found;
            }
        };
        for (i, value) in ask.into_iter().zip(found) {
            match value {
                None => absent.push(i),
                Some(_) if locks_rows => self.track_locked(&keys[i], lock.strength),
                Some(_) => self.note_duplicate(&keys[i]),
            }
            values[i] = value;
        }
        if !locks_rows && keys.len() > KEPT_MAX.get() && absent.len() == keys.len() {
            self.add_inserted(&asked);
        } else {
            self.add_claimed(keys, &absent);
        }
        if keys.len() <= KEPT_MAX.get() && absent.len() == keys.len() {
            let read_ts = self.read_ts().unwrap_or_default();
            self.locks.claims.keep_last(asked, read_ts);
        }
        Ok(values)
    }

    /// Waits for the writers of duplicates, each given as its row and its entry in a secondary index. Writers lock only
    /// the row. Returns `false` if the snapshot has moved, as it does when an entry goes meanwhile.
    fn outlast_writers<'a>(
        &'a mut self,
        duplicates: &'a [[Key; 2]],
        lock: LockOptions,
    ) -> BoxFuture<'a, Result<bool, Error>> {
        Box::pin(async move {
            let (before, lock) = (self.read_ts(), lock.with_purpose(LockPurpose::Await));
            let sends = AtomicU32::new(0);
            // A second send follows a wait. It must not wait for the next writer of a row that has lost its entry.
            let request = |read: ReadOptions| {
                let keys = match sends.fetch_add(1, Ordering::Relaxed) {
                    0 => duplicates.concat(),
                    _ => duplicates.iter().map(|[_, entry]| entry.clone()).collect(),
                };
                Request::Get(GetRequest { keys, read })
            };
            self.read(Some(lock), lock.wait != LockWait::NoWait, request).await?;
            if sends.into_inner() > 1 && self.read_ts() == before {
                self.send_claim(duplicates.as_flattened(), lock).await?;
            }
            Ok(self.read_ts() == before)
        })
    }

    /// Adds the keys at these positions to the read set (K1).
    pub(crate) fn add_claimed(&mut self, keys: &[Key], which: &[usize]) {
        if planted::on(Bug::ClaimNotRead) {
            return;
        }
        // A load of consecutive numbers adds one span, and not one for each row.
        for run in which.chunk_by(|a, b| is_successor(&keys[*a], &keys[*b])) {
            self.add_read(Span::new(keys[run[0]].clone(), keys[run[run.len() - 1]].next()));
        }
    }

    /// The transaction depends on a row with this key, whatever its values are.
    pub(crate) fn note_duplicate(&mut self, key: &Key) {
        self.add_read(Span::point(key.clone()));
    }

    /// Takes room for so many claims, if the transaction has it.
    pub fn reserve_claims(&mut self, count: usize) -> bool {
        let fits = self.locks.claims.count + count <= self.coordinator.settings.claims_max;
        self.locks.claims.count += if fits { count } else { 0 };
        fits
    }

    /// Takes the room that a request for so many keys needs, and returns its purpose. A claim without room only waits.
    pub(crate) fn reserve_for(&mut self, purpose: LockPurpose, count: usize) -> LockPurpose {
        if purpose == LockPurpose::Claim && !self.reserve_claims(count) {
            LockPurpose::Await
        } else {
            purpose
        }
    }

    /// Takes so much of the smaller room for locks that cost more than claims, if the transaction has it.
    pub fn reserve_unpacked(&mut self, cost: usize) -> bool {
        let fits = self.locks.claims.unpacked + cost <= UNPACKED_MAX && self.reserve_claims(cost);
        self.locks.claims.unpacked += if fits { cost } else { 0 };
        fits
    }

    /// For [`Transaction::refund_claims`].
    pub fn claim_mark(&self) -> ClaimMark {
        ClaimMark { count: self.locks.claims.count, unpacked: self.locks.claims.unpacked }
    }

    /// Gives back the room that was taken since the mark. The caller has freed all locks since then.
    pub fn refund_claims(&mut self, mark: ClaimMark) {
        (self.locks.claims.count, self.locks.claims.unpacked) = (mark.count, mark.unpacked);
    }

    /// Claims ascending keys. They do not go into the read set.
    async fn claim_once(&mut self, keys: &[Key], lock: LockOptions) -> Result<Vec<Option<Bytes>>, Error> {
        let at_once = LockOptions { wait: LockWait::NoWait, ..lock };
        if self.reserve_for(lock.purpose, keys.len()) != lock.purpose {
            return match self.send_claim(keys, at_once.with_purpose(LockPurpose::Await)).await {
                Err(Error::Locked { .. }) => {
                    self.send_claim(keys, lock.with_purpose(LockPurpose::Await)).await
                }
                found => found,
            };
        }
        if keys.len() == 1 {
            let is_first = self.locks.keys.is_empty();
            self.note_locks(keys.iter().cloned()).await;
            let found = self.send_claim(keys, lock).await?;
            if is_first && lock.purpose == LockPurpose::Claim && found.iter().all(Option::is_some) {
                // Nothing is held, so the end of the transaction needs no message.
                self.locks.keys.clear();
            }
            return Ok(found);
        }
        // First ask all ranges at once. To wait now could be a deadlock: an equal INSERT may have the other keys.
        let mut lock_now = at_once;
        loop {
            let number = self.locks.numbering.fresh();
            self.note_locks(keys.iter().cloned()).await;
            let found = self.send_claim(keys, LockOptions { number, ..lock_now }).await;
            let is_refused = matches!(found, Err(Error::Locked { .. })) && lock_now != lock;
            let is_duplicate = lock.purpose == LockPurpose::Claim
                && found.as_ref().is_ok_and(|found| found.iter().any(Option::is_some));
            if is_refused || is_duplicate {
                self.unlock_numbers(keys.to_vec(), LockNumbers::of(number));
            }
            if !is_refused {
                return found;
            }
            self.coordinator.unlocked(self.txn.id).await;
            lock_now = lock;
        }
    }

    /// Reads keys with a lock of any purpose. They do not go into the read set.
    pub(crate) async fn send_claim(
        &mut self,
        keys: &[Key],
        lock: LockOptions,
    ) -> Result<Vec<Option<Bytes>>, Error> {
        let newest = lock.purpose != LockPurpose::Await || lock.wait != LockWait::NoWait;
        let request = |read: ReadOptions| Request::Get(GetRequest { keys: keys.to_vec(), read });
        match self.read(Some(lock), newest, request).await? {
            Response::Get(found) if found.len() == keys.len() => Ok(found),
            _ => Err(unexpected("claim")),
        }
    }

    /// After a claim has failed with a conflict: the position of a key that another transaction has given a row.
    pub async fn taken_since(&mut self, keys: &[Key], own_writes: OwnWrites) -> Option<usize> {
        let upto = self.buffer.read_sequence(own_writes);
        let mut now = self.coordinator.wait_begin(crate::TxnOptions::default()).await.ok()?;
        let found = now.get(keys, None).await.ok()?;
        let is_stored = |key: &Key| self.buffer.get(key, upto).is_ok_and(|own| own.is_none());
        keys.iter().zip(found).position(|(key, value)| value.is_some() && is_stored(key))
    }

    /// For an index entry that only a scan can check: tells other transactions about it. The future returns the entries
    /// in `span` that they have announced, and may run beside the scan. It returns nothing if that is not possible.
    pub async fn announce(
        &mut self,
        key: Key,
        span: Span,
        lock: LockOptions,
    ) -> impl Future<Output = Vec<Key>> + Send + use<> {
        let mut request = None;
        if self.reserve_unpacked(ANNOUNCEMENT_COST) {
            self.note_locks([key.clone()]).await;
            request = Some(AnnounceRequest { txn: self.txn.clone(), key, span, lock: self.stated(lock) });
        }
        let coordinator = self.coordinator.clone();
        async move {
            let Some(request) = request else { return Vec::new() };
            match coordinator.send(Request::Announce(request)).await {
                Ok(Response::Announced(others)) => others,
                _ => Vec::new(),
            }
        }
    }

    /// Waits for the transactions that have claimed or announced these keys.
    ///
    /// # Errors
    /// As [`Transaction::get`] with a lock.
    pub async fn wait_for_claims(&mut self, keys: &[Key], lock: LockOptions) -> Result<(), Error> {
        self.send_claim(keys, lock.with_purpose(LockPurpose::Await)).await.map(drop)
    }
}
