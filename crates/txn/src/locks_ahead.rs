//! Locks ahead: the keys that the next calls of a routine will probably lock or claim go out in one
//! [batch](crate::lock_batch). They are guessed, so each counts only when a statement uses it (W9 in
//! docs/internals/lock-batches.md).
//!
//! ```text
//!   lock all ──► statements use some ──┬─ all were used: the locks stay
//!                                      └─ else: lock the used ones again, and free the number of the batch
//! ```
//! DO NOTHING does not lock a duplicate. Under READ COMMITTED that may go after the batch, so it counts only if the
//! snapshot of the statement has it too (W10).

use std::collections::{BTreeMap, VecDeque};

use base::{Key, Span, Timestamp};
use bytes::Bytes;
use proto::{BoxFuture, Guard, GuardKind, LockOptions, LockPurpose, LockStrength, LockWait};

use crate::buffer::{OwnWrites, Sequence};
use crate::error::Error;
use crate::isolation::SnapshotRule;
use crate::lock_batch::{Answer, LockBatch, WantedLocks};
use crate::planted::{self, Bug};
use crate::shared_snapshot::AGE_MAX;
use crate::transaction::Transaction;

/// The rows that one batch has locked.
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
    answer: Answer,
    is_used: bool,
}

impl Group {
    fn locked(&self, is_used: bool) -> impl Iterator<Item = &Key> {
        self.rows.iter().filter(move |(_, row)| row.answer.is_locked && row.is_used == is_used).map(|it| it.0)
    }

    /// The used locks on rows, or those on absent keys.
    fn used(&self, has_row: bool) -> impl Iterator<Item = &Key> {
        let is_wanted = move |answer: &Answer| answer.is_locked && answer.value.is_some() == has_row;
        self.rows.iter().filter(move |(_, row)| row.is_used && is_wanted(&row.answer)).map(|it| it.0)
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
        let mut batch = self.begin_lock_batch();
        let _refusal = self.refuse_wide_reads();
        let claims = self.claim_mark();
        let Some(groups) = self.lock_groups(&mut batch, VecDeque::from(wanted)).await else {
            self.abandon_locks(batch).await;
            self.refund_claims(claims);
            return false;
        };
        base::sometimes!("the rows that a routine changes were locked for several calls");
        self.ahead.locks = Some(Box::new(LocksAhead {
            groups,
            number: batch.number,
            savepoint_number: self.locks.numbering.current(),
            sequence: self.buffer.read_sequence(OwnWrites::All),
            holds_mark: self.holds.mark(),
            held_at: self.coordinator.clock.last(),
        }));
        true
    }

    /// Sends one request for each group, and then those for the rows of entries. `None` if one is refused.
    async fn lock_groups(
        &mut self,
        batch: &mut LockBatch,
        mut wanted: VecDeque<WantedLocks>,
    ) -> Option<Vec<Group>> {
        let mut groups = Vec::new();
        while let Some(WantedLocks { lock, keys, rows }) = wanted.pop_front() {
            // No claim asks for a key that the transaction has written.
            let keys =
                if lock.purpose.is_claim() { self.unwritten(&keys, OwnWrites::All).ok()? } else { keys };
            if self.reserve_for(lock.purpose, keys.len()) != lock.purpose {
                return None;
            }
            if lock.purpose == LockPurpose::Await && !keys.is_empty() {
                self.note_batch_keys(batch, &keys).await;
            }
            let answers = self.send_locks(batch, &keys, lock).await.ok()?;
            wanted.extend(rows.map(|rows| WantedLocks::of_rows(rows.lock, rows.keys(&answers))));
            let rows = answers.into_iter().map(|(key, answer)| (key, Row { answer, is_used: false }));
            groups.push(Group { lock, read_ts: self.read_ts()?, rows: rows.collect() });
        }
        Some(groups)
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

    /// Adds the duplicates that the batch has not locked to the next read ahead. Returns whether any is not in memory.
    pub fn want_duplicates(&mut self) -> bool {
        let groups = self.ahead.locks.iter().flat_map(|ahead| &ahead.groups);
        let rows = groups.filter(|group| group.lock.purpose == LockPurpose::Claim).flat_map(|it| &it.rows);
        let keys: Vec<Key> =
            rows.filter(|(_, row)| !row.answer.is_locked).map(|(key, _)| key.clone()).collect();
        let mut is_any_wanted = false;
        for key in &keys {
            is_any_wanted |= self.want_row(key);
        }
        is_any_wanted
    }

    /// What [`Transaction::get`] would do with this lock, or [`Transaction::claim`] if it is a claim. `None` unless the
    /// locks ahead answer for all keys.
    ///
    /// # Errors
    /// If a temporary file cannot be read.
    pub fn use_locks_ahead(
        &mut self,
        keys: &[Key],
        lock: LockOptions,
    ) -> Result<Option<Vec<Option<Bytes>>>, Error> {
        let Some(read_ts) = self.read_ts().filter(|_| !self.is_checking() && !self.is_dry_run()) else {
            return Ok(None);
        };
        let number = self.locks.numbering.current();
        let Some(mut ahead) = self.ahead.locks.take_if(|ahead| ahead.savepoint_number == number) else {
            return Ok(None);
        };
        let values = self.use_answers(&mut ahead.groups, keys, lock, read_ts);
        self.ahead.locks = Some(ahead);
        values
    }

    fn use_answers(
        &mut self,
        groups: &mut [Group],
        keys: &[Key],
        lock: LockOptions,
        read_ts: Timestamp,
    ) -> Result<Option<Vec<Option<Bytes>>>, Error> {
        let is_claim = lock.purpose.is_claim();
        let rule = self.rules().snapshot;
        let upto =
            self.buffer.read_sequence(if is_claim { OwnWrites::All } else { OwnWrites::BeforeStatement });
        let mut values = Vec::with_capacity(keys.len());
        // The keys that need their answers, each with the position of its group.
        let mut answered = Vec::new();
        for key in keys {
            if self.deferred.contains(key) {
                return Ok(None);
            }
            let own = self.buffer.get(key, upto)?;
            // A written key needs no claim, but it may need a stronger lock.
            if is_claim && own.is_some() {
                values.push(own.flatten());
                continue;
            }
            let found = groups.iter().enumerate().find_map(|(at, group)| {
                let row = group.rows.get(key)?;
                (group.lock == lock && group.serves(read_ts, rule)).then_some((
                    at,
                    group.read_ts,
                    &row.answer,
                ))
            });
            let Some((at, since, answer)) = found else { return Ok(None) };
            let may_have_changed = match answer.is_locked {
                true => false,
                // A duplicate may have gone (W10).
                false if is_claim => since != read_ts && self.peek_row(key).flatten().is_none(),
                // Another transaction may have inserted a row that was absent.
                false => own.is_none(),
            };
            if may_have_changed {
                return Ok(None);
            }
            values.push(own.unwrap_or_else(|| answer.value.clone()));
            answered.push((key, at));
        }
        // If one key has a value, ON CONFLICT inserts nothing, and so does not use the absent ones.
        let inserts = is_claim && values.iter().all(Option::is_none);
        let mut absent = Vec::new();
        for (key, at) in answered {
            let since = groups[at].read_ts;
            let Some(row) = groups[at].rows.get_mut(key) else { continue };
            match row.answer.value {
                Some(_) => {}
                None if inserts => absent.push(key.clone()),
                None => continue,
            }
            row.is_used = true;
            match row.answer.is_locked {
                true => self.guard_from_batch(key, since, read_ts),
                // Below SERIALIZABLE no write depends on it.
                false => self.track(Span::point(key.clone()), None),
            }
        }
        if !absent.is_empty() {
            self.locks.claims.keep_last(absent, read_ts);
        }
        if is_claim {
            base::sometimes!("an upsert of a routine found its keys claimed");
        } else {
            self.rows_read += values.iter().flatten().count() as u64;
        }
        Ok(Some(values))
    }

    /// A statement at `read_ts` depends on a key that the batch has read at `since`.
    fn guard_from_batch(&mut self, key: &Key, since: Timestamp, read_ts: Timestamp) {
        let span = Span::point(key.clone());
        if since == read_ts {
            self.track(span, Some(GuardKind::Unchanged));
        } else {
            // The lock may have been lost between the batch and this snapshot.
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
                self.free_number(keys, ahead.number).await;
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
