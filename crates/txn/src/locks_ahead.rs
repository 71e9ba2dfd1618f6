//! Locks ahead: the rows that the next calls of a routine will probably change are locked and read in one request (W9 in
//! docs/internals/round-trips.md).
//!
//! ```text
//!   try all, under a new number ──► statements use some ──┬─ all were used: the locks stay
//!     └─ refused: free the number                         └─ else: lock the used ones again, free the number
//! ```
//! The keys of upserts are [claimed](claims) in the same try.

mod claims;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use base::{Key, Span, Timestamp};
use bytes::Bytes;
use proto::{BoxFuture, Guard, GuardKind, LockOptions, LockPurpose, LockStrength, LockWait};

use crate::buffer::{OwnWrites, Sequence};
use crate::error::Error;
use crate::isolation::SnapshotRule;
use crate::planted::{self, Bug};
use crate::shared_snapshot::AGE_MAX;
use crate::transaction::Transaction;

/// Keys that are to get the same lock ahead.
pub struct WantedLocks {
    /// That of the statement which will use them. It may be a claim.
    pub lock: LockOptions,
    /// They ascend.
    pub keys: Vec<Key>,
    /// Set if some are entries of secondary indexes.
    pub rows: Option<WantedRows>,
}

/// The rows of the entries that a try finds. It asks for them too.
pub struct WantedRows {
    /// Their lock.
    pub lock: LockOptions,
    /// For a key and its value: the key of its row, if it is an entry.
    pub row_of: Box<dyn Fn(&Key, &Bytes) -> Option<Key> + Send + Sync>,
}

impl WantedLocks {
    /// For primary keys.
    pub fn of_rows(lock: LockOptions, keys: Vec<Key>) -> WantedLocks {
        WantedLocks { lock, keys, rows: None }
    }
}

/// The rows that one try has locked.
pub(crate) struct LocksAhead {
    groups: Vec<Group>,
    /// The number of their locks, and that of the savepoint in which they were taken.
    pub number: u64,
    savepoint_number: u64,
    sequence: Sequence,
    holds_mark: usize,
    /// A time at which all of them were held.
    held_at: Timestamp,
}

/// Those with the same lock.
struct Group {
    lock: LockOptions,
    read_ts: Timestamp,
    rows: BTreeMap<Key, Row>,
}

struct Row {
    value: Option<Bytes>,
    is_locked: bool,
    is_used: bool,
}

impl Group {
    fn locked(&self, is_used: bool) -> impl Iterator<Item = &Key> {
        self.rows.iter().filter(move |(_, row)| row.is_locked && row.is_used == is_used).map(|it| it.0)
    }

    /// The used locks on rows, or those on absent keys.
    fn used(&self, has_row: bool) -> impl Iterator<Item = &Key> {
        let is_used = move |row: &Row| row.is_locked && row.is_used && row.value.is_some() == has_row;
        self.rows.iter().filter(move |(_, row)| is_used(row)).map(|it| it.0)
    }

    /// Whether a statement with this snapshot can use the answers.
    fn serves(&self, read_ts: Timestamp, rule: SnapshotRule) -> bool {
        self.read_ts == read_ts || rule == SnapshotRule::PerStatement && self.read_ts < read_ts
    }
}

impl Transaction {
    /// Locks and reads these keys, unless that needs a wait. Then it returns `false`, and holds no new lock. Call
    /// [`Transaction::end_locks_ahead`] before any wait that is not for a row.
    pub async fn lock_ahead(&mut self, wanted: Vec<WantedLocks>) -> bool {
        self.end_locks_ahead().await;
        let (number, mut wanted) = (self.locks.numbering.fresh(), VecDeque::from(wanted));
        let (_refusal, mut groups, mut asked) = (self.refuse_wide_reads(), Vec::new(), Vec::new());
        let claims = self.claim_mark();
        while let Some(WantedLocks { lock, keys, rows }) = wanted.pop_front() {
            let Some(group) = self.try_group(lock, keys, number, &mut asked).await else {
                self.level.has_lost_row = false;
                self.give_up_locks(asked, number).await;
                self.refund_claims(claims);
                return false;
            };
            if let Some(WantedRows { lock, row_of }) = rows {
                let keys: BTreeSet<Key> =
                    group.rows.iter().filter_map(|(key, row)| row_of(key, row.value.as_ref()?)).collect();
                wanted.push_back(WantedLocks::of_rows(lock, Vec::from_iter(keys)));
            }
            groups.push(group);
        }
        base::sometimes!("the rows that a routine changes were locked for several calls");
        self.ahead.locks = Some(Box::new(LocksAhead {
            groups,
            number,
            savepoint_number: self.locks.numbering.current(),
            sequence: self.buffer.read_sequence(OwnWrites::All),
            holds_mark: self.holds.mark(),
            held_at: self.coordinator.clock.last(),
        }));
        true
    }

    /// One request of a try. Adds the keys that it may lock to `asked`.
    async fn try_group(
        &mut self,
        lock: LockOptions,
        keys: Vec<Key>,
        number: u64,
        asked: &mut Vec<Key>,
    ) -> Option<Group> {
        // No claim asks for a key that the transaction has written.
        let is_claim = lock.purpose.is_claim();
        let keys = if is_claim { self.unwritten(&keys, OwnWrites::All).ok()? } else { keys };
        if lock.purpose == LockPurpose::Claim && !self.reserve_claims(keys.len()) {
            return None;
        }
        let mut values = Vec::new();
        if !keys.is_empty() {
            self.note_locks(keys.clone()).await;
            asked.extend_from_slice(&keys);
            let tried = LockOptions { wait: LockWait::NoWait, number, ..lock };
            values = match is_claim {
                true => self.send_claim(&keys, tried).await.ok()?,
                false => self.read_exactly(&keys, Some(tried)).await.ok()?,
            };
        }
        let rows = values.into_iter().map(|value| {
            let is_locked = match lock.purpose {
                LockPurpose::Await => false,
                LockPurpose::Claim => value.is_none(),
                LockPurpose::ClaimOrLock => true,
                _ => value.is_some(),
            };
            Row { value, is_locked, is_used: false }
        });
        Some(Group { lock, read_ts: self.read_ts()?, rows: keys.into_iter().zip(rows).collect() })
    }

    /// Whether some rows are locked ahead.
    #[inline]
    pub fn has_locks_ahead(&self) -> bool {
        self.ahead.locks.is_some()
    }

    /// Whether they must end before the next statement of a routine.
    #[inline]
    pub fn has_old_locks_ahead(&self) -> bool {
        let is_old = |held_at: Timestamp| held_at.add(AGE_MAX).wall <= self.coordinator.clock.physical();
        self.ahead.locks.as_ref().is_some_and(|ahead| is_old(ahead.held_at))
    }

    /// What [`Transaction::get`] would do, if all these keys were locked ahead with this lock.
    ///
    /// # Errors
    /// If a temporary file cannot be read.
    pub fn use_locks_ahead(
        &mut self,
        keys: &[Key],
        lock: LockOptions,
    ) -> Result<Option<Vec<Option<Bytes>>>, Error> {
        let (Some(read_ts), false) = (self.read_ts(), self.is_checking() || self.is_dry_run()) else {
            return Ok(None);
        };
        let rule = self.rules().snapshot;
        let number = self.locks.numbering.current();
        let ahead = self.ahead.locks.as_mut().filter(|ahead| ahead.savepoint_number == number);
        let Some(group) = ahead.and_then(|ahead| ahead.groups.iter_mut().find(|group| group.lock == lock))
        else {
            return Ok(None);
        };
        let since = group.read_ts;
        if !group.serves(read_ts, rule) {
            return Ok(None);
        }
        let upto = self.buffer.read_sequence(OwnWrites::BeforeStatement);
        let (mut values, mut stored) = (Vec::with_capacity(keys.len()), Vec::new());
        for key in keys {
            let Some(row) = group.rows.get(key).filter(|_| !self.deferred.contains(key)) else {
                return Ok(None);
            };
            // Another transaction may have inserted a row that was absent.
            let Some(value) = self.buffer.get(key, upto)?.or_else(|| row.value.clone().map(Some)) else {
                return Ok(None);
            };
            stored.extend(row.value.is_some().then_some(key));
            values.push(value);
        }
        for key in &stored {
            group.rows.get_mut(*key).into_iter().for_each(|row| row.is_used = true);
        }
        for key in stored {
            self.guard_from_try(key, since, read_ts);
        }
        self.rows_read += values.iter().flatten().count() as u64;
        Ok(Some(values))
    }

    /// A statement at `read_ts` depends on a key that a try has read at `since`.
    fn guard_from_try(&mut self, key: &Key, since: Timestamp, read_ts: Timestamp) {
        let span = Span::point(key.clone());
        if since == read_ts {
            self.track(span, Some(GuardKind::Unchanged));
        } else {
            // The lock may have been lost between the try and this snapshot.
            self.track(span.clone(), None);
            let is_lost = planted::on(Bug::LockAheadGuardsLate);
            let since = if is_lost { read_ts } else { since };
            self.guard_since(Guard { span, since, kind: GuardKind::Unchanged });
        }
    }

    /// Frees the locks ahead that no statement has used, and waits for that. Without any it allocates nothing.
    pub async fn end_locks_ahead(&mut self) {
        if self.has_locks_ahead() {
            self.free_unused_locks().await;
        }
    }

    fn free_unused_locks(&mut self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let Some(ahead) = self.ahead.locks.take() else { return };
            let all = |is_used| ahead.groups.iter().flat_map(move |group| group.locked(is_used));
            let unused: Vec<Key> = all(false).cloned().collect();
            let mut held_at = ahead.held_at;
            if !unused.is_empty() && !planted::on(Bug::UnusedLockAheadStays) && self.lock_again(&ahead).await
            {
                held_at = self.coordinator.clock.last();
                self.holds.renew_from(ahead.holds_mark, held_at);
                let keys: Vec<Key> = all(true).cloned().chain(unused).collect();
                self.give_up_locks(keys, ahead.number).await;
            }
            for group in ahead.groups.iter().filter(|group| group.lock.purpose == LockPurpose::Claim) {
                self.locks.claims.refund(group.rows.len() - group.used(false).count());
            }
            if !self.validates_statement() {
                let mark = self.guard_mark();
                for group in &ahead.groups {
                    group.used(true).for_each(|key| self.guard_lock_since(key, held_at));
                }
                self.backdate_guards(mark, ahead.sequence);
            }
        })
    }

    /// Gives the used rows ordinary locks, because a number can only be freed as a whole. Returns whether they have been
    /// locked without a gap (RC4, K3a).
    async fn lock_again(&mut self, ahead: &LocksAhead) -> bool {
        let mut guards = BTreeMap::new();
        for group in &ahead.groups {
            let keys: Vec<Key> = group.used(true).cloned().collect();
            let absent: Vec<Key> = group.used(false).cloned().collect();
            let LockOptions { strength, purpose, .. } = group.lock;
            let purpose = if purpose.is_claim() { LockPurpose::Change } else { purpose };
            let lock =
                LockOptions { strength, wait: LockWait::NoWait, purpose, number: ahead.savepoint_number };
            // A claim may have a gap, because the commit validates its key (K1).
            let claim = LockOptions { strength: LockStrength::Update, ..lock };
            if self.lock(&keys, lock).await.is_err() || self.lock(&absent, claim).await.is_err() {
                return false;
            }
            for key in keys {
                let span = Span::point(key.clone());
                guards.insert(key, Guard { span, since: ahead.held_at, kind: GuardKind::Locked });
            }
        }
        if self.validates_statement() && !self.has_holds() {
            return true;
        }
        let guards: Vec<Guard> = guards.into_values().collect();
        for part in guards.chunks(self.coordinator.settings.validate_spans_max.max(1)) {
            if self.check_locks(part.to_vec()).await.is_err() {
                return false;
            }
        }
        true
    }
}

/// Whether such a lock can be taken ahead.
pub fn may_lock_ahead(lock: LockOptions) -> bool {
    matches!(lock.wait, LockWait::Wait(_)) && lock.number == 0 && lock.strength != LockStrength::KeyShare
}
