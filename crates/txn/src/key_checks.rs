//! [`KeyCheck`]: the check of unique keys, or of the targets of foreign keys, for rows that are already in the write
//! buffer. Many of them go out in one [batch](crate::lock_batch) (W4 to W6 in docs/internals/round-trips.md).
//!
//! ```text
//!   try_checks ── all keys at once, without waiting ──┬─ all as expected ─► recorded, as the single checks would be
//!                                                     └─ anything else ───► its locks are freed, nothing is recorded
//!   run_check ─── one check, which waits, and finds the violation
//! ```

use base::{Key, Span, Timestamp};
use bytes::Bytes;
use futures::future::join_all;
use proto::{
    GetRequest, GuardKind, KvError, LockOptions, LockPurpose, LockStrength, LockWait, Request, Response,
};

use crate::buffer::{OwnWrites, Savepoint, Sequence};
use crate::claim::RowOf;
use crate::error::Error;
use crate::lock_batch::{LockBatch, ascending};
use crate::read::Tries;
use crate::transaction::Transaction;
use crate::view::Snapshot;

/// How often checks are sent while they meet the intents of commits.
const SENDS_MAX: u32 = 3;

/// The answer to a Get.
type Values = Vec<Option<Bytes>>;

/// What a check expects of its keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CheckKind {
    /// They are absent. It claims them.
    Unique,
    /// They exist. It locks them FOR KEY SHARE.
    LockedTarget,
    /// The same, and it locks the rows of those that are entries of secondary indexes.
    LockedEntry,
    /// They exist.
    Target,
}

/// Stored keys that a write depends on. Later writes of the transaction do not concern the check.
#[derive(Debug)]
pub struct KeyCheck {
    kind: CheckKind,
    keys: Vec<Key>,
    /// The position of each key among those that the check was made for.
    positions: Vec<usize>,
    /// The number of the write.
    sequence: Sequence,
}

impl KeyCheck {
    /// The number of keys that need a request.
    pub fn key_count(&self) -> usize {
        self.keys.len()
    }

    /// What it expects.
    pub fn kind(&self) -> CheckKind {
        self.kind
    }

    /// Whether its write stays after a rollback to this savepoint.
    pub fn precedes(&self, savepoint: Savepoint) -> bool {
        self.sequence <= savepoint.sequence()
    }
}

impl Transaction {
    /// Whether checks of keys may be postponed, or made ahead.
    pub fn can_gather_checks(&self) -> bool {
        !self.read_only
            && !self.is_replaying_shown()
            && !self.is_dry_run()
            && (self.rules().checks_latest || self.rules().validates_reads)
    }

    /// Whether another node is thought to lead the range of a key.
    pub fn is_led_elsewhere(&self, key: &Key) -> bool {
        self.coordinator.sender.far_leaseholder(key).is_some()
    }

    /// The check of those keys about which the transaction knows nothing yet. `None` if it knows of a violation.
    ///
    /// # Errors
    /// If a temporary file cannot be read.
    pub fn key_check(&self, kind: CheckKind, all: &[Key]) -> Result<Option<KeyCheck>, Error> {
        let sequence = self.buffer.read_sequence(OwnWrites::All);
        let (mut keys, mut positions) = (Vec::new(), Vec::new());
        for (position, key) in all.iter().enumerate() {
            let exists = if kind == CheckKind::Unique {
                let own = self.buffer.get(key, sequence)?.map(|value| value.is_some());
                own.or(self.locks.claims.has_absent(key).then_some(false))
            } else {
                self.known_presence(key, OwnWrites::All)?
            };
            match exists {
                Some(exists) if exists == (kind == CheckKind::Unique) => return Ok(None),
                Some(_) => {}
                None => {
                    keys.push(key.clone());
                    positions.push(position);
                }
            }
        }
        Ok(Some(KeyCheck { kind, keys, positions, sequence }))
    }

    /// Whether it is no retry of an earlier transaction.
    pub fn is_first_attempt(&self) -> bool {
        self.txn.age == self.start_ts
    }

    /// For a unique key that was just drawn at random: only the commit checks that it is absent (W6). Returns `false` if
    /// the key needs a claim after all. That is so in each retry, which may follow such a commit.
    pub fn assume_absent(&mut self, key: &Key) -> bool {
        let is_unwritten =
            || matches!(self.buffer.get(key, self.buffer.read_sequence(OwnWrites::All)), Ok(None));
        let may_assume = self.is_first_attempt()
            && self.can_gather_checks()
            && self.is_led_elsewhere(key)
            && self.guards.has_room()
            && is_unwritten();
        if !may_assume || !self.reserve_unpacked(1) {
            return false;
        }
        self.guard(Span::point(key.clone()), GuardKind::Absent);
        true
    }

    /// Makes one check. Returns the positions of the keys that violate it. `row_of` gets such positions too.
    ///
    /// # Errors
    /// As [`Transaction::get`] with a lock.
    pub async fn run_check(
        &mut self,
        check: &KeyCheck,
        wait: LockWait,
        row_of: RowOf<'_>,
    ) -> Result<Vec<usize>, Error> {
        let (mark, KeyCheck { kind, keys, positions, sequence }) = (self.guard_mark(), check);
        let row_of = |at: usize, value: &Bytes| row_of(positions[at], value);
        let violations: Vec<bool> = if *kind == CheckKind::Unique {
            let lock = LockOptions::new(LockStrength::NoKeyUpdate, wait).with_purpose(LockPurpose::Claim);
            let values = self.claim_in_check(keys, lock, &row_of, OwnWrites::Ignored).await;
            values?.iter().map(Option::is_some).collect()
        } else {
            let lock = LockOptions::new(LockStrength::KeyShare, wait);
            if *kind == CheckKind::LockedEntry {
                self.lock_rows_of(keys, lock, &row_of).await?;
            }
            let lock = (*kind != CheckKind::Target).then_some(lock);
            self.are_present_with(keys, lock, OwnWrites::Ignored).await?.into_iter().map(|is| !is).collect()
        };
        self.backdate_guards(mark, *sequence);
        Ok(positions.iter().zip(violations).filter(|(_, is)| *is).map(|(position, _)| *position).collect())
    }

    /// [`Transaction::taken_since`] after [`Transaction::run_check`].
    pub async fn taken_since_check(&mut self, check: &KeyCheck) -> Option<usize> {
        let at = self.taken_since(&check.keys, OwnWrites::Ignored).await?;
        check.positions.get(at).copied()
    }

    /// Makes these checks in one round trip, if all of them hold and none has to wait for a lock. Otherwise it returns
    /// `false`, and holds no new lock (W3). The rows of entries take a second round trip. Each check comes with the
    /// function that finds them.
    ///
    /// # Errors
    /// If the node's clock has failed.
    pub async fn try_checks(&mut self, checks: &[(&KeyCheck, RowOf<'_>)]) -> Result<bool, Error> {
        if self.is_dry_run() {
            return Ok(false);
        }
        self.begin_locking_check()?;
        let held = self.check_together(checks).await;
        self.end_check();
        held
    }

    async fn check_together(&mut self, checks: &[(&KeyCheck, RowOf<'_>)]) -> Result<bool, Error> {
        let snapshot = self.snapshot()?;
        let mut batch = self.begin_lock_batch();
        let mut requests = Vec::new();
        for kind in [CheckKind::Unique, CheckKind::LockedTarget, CheckKind::LockedEntry, CheckKind::Target] {
            let of_kind = checks.iter().filter(|(check, _)| check.kind == kind);
            let keys = ascending(of_kind.flat_map(|(check, _)| check.keys.iter().cloned()));
            if !keys.is_empty() {
                requests.push(self.check_request(&mut batch, kind, keys, snapshot).await);
            }
        }
        let found = self.send_checks(&requests, snapshot).await;
        let rows = found.as_ref().map_or(Vec::new(), |found| rows_of_entries(checks, &requests, found));
        let row_count = rows.len();
        let mut holds = found.is_some();
        if row_count > 0 {
            let request = self.check_request(&mut batch, CheckKind::LockedTarget, rows, snapshot).await;
            holds = self.send_checks(&[request], snapshot).await.is_some();
        }
        if !holds {
            self.abandon_locks(batch).await;
            return Ok(false);
        }
        base::sometimes!("several checks of keys went out together");
        self.count_locks(row_count);
        for (check, _) in checks {
            let mark = self.guard_mark();
            if check.kind == CheckKind::Unique {
                self.add_inserted(&check.keys);
            } else {
                let is_locked = check.kind != CheckKind::Target;
                self.count_locks(if is_locked { check.keys.len() } else { 0 });
                check.keys.iter().for_each(|key| self.note_present(key, snapshot.read_ts, is_locked));
            }
            self.backdate_guards(mark, check.sequence);
        }
        Ok(true)
    }

    /// The request that a single check of these keys would send, except that it is part of the batch.
    async fn check_request(
        &mut self,
        batch: &mut LockBatch,
        kind: CheckKind,
        keys: Vec<Key>,
        snapshot: Snapshot,
    ) -> (CheckKind, GetRequest) {
        let (strength, purpose) = match kind {
            CheckKind::Unique => {
                (LockStrength::NoKeyUpdate, self.reserve_for(LockPurpose::Claim, keys.len()))
            }
            _ => (LockStrength::KeyShare, LockPurpose::Reference),
        };
        let mut read = self.read_options(snapshot);
        // A claim looks at the newest versions, and the guard of a target finds a later deletion.
        if purpose != LockPurpose::Await {
            read.uncertainty_limit = read.read_ts;
        } else if self.reads_kept_snapshot() {
            read.uncertainty_limit = Timestamp::MAX;
        }
        if kind != CheckKind::Target {
            let lock = LockOptions::new(strength, LockWait::NoWait).with_purpose(purpose);
            read.lock = Some(self.add_locks(batch, &keys, lock).await);
        }
        (kind, GetRequest { keys, read })
    }

    /// The answers, if all keys are as expected. After any error the single checks find out what is wrong. Unlike
    /// [`Transaction::send_locks`] it sends several requests at once, so it cannot move the snapshot.
    async fn send_checks(
        &mut self,
        requests: &[(CheckKind, GetRequest)],
        snapshot: Snapshot,
    ) -> Option<Vec<Values>> {
        let coordinator = self.coordinator.clone();
        for _ in 0..SENDS_MAX {
            let mut sends = Vec::with_capacity(requests.len());
            for (_, request) in requests {
                sends.push(coordinator.send(Request::Get(request.clone())));
            }
            let answers = join_all(sends).await;
            let (mut found, mut intents) = (Vec::with_capacity(requests.len()), Vec::new());
            for ((kind, request), answer) in requests.iter().zip(answers) {
                match answer {
                    Ok(Response::Get(values))
                        if values.len() == request.keys.len()
                            && values.iter().all(|value| value.is_none() == (*kind == CheckKind::Unique)) =>
                    {
                        found.push(values);
                    }
                    Err(KvError::Intents(met)) => intents.extend(met),
                    _ => return None,
                }
            }
            if intents.is_empty() {
                return (!self.follow_clock_step()).then_some(found);
            }
            if self.absorb(KvError::Intents(intents), snapshot.read_ts, &mut Tries::start()).await.is_err() {
                break;
            }
        }
        None
    }
}

/// The rows of the entries that the checks have found, in order.
fn rows_of_entries(
    checks: &[(&KeyCheck, RowOf<'_>)],
    requests: &[(CheckKind, GetRequest)],
    found: &[Values],
) -> Vec<Key> {
    let Some(at) = requests.iter().position(|(kind, _)| *kind == CheckKind::LockedEntry) else {
        return Vec::new();
    };
    let value_of = |key: &Key| found[at][requests[at].1.keys.binary_search(key).ok()?].as_ref();
    let mut rows = Vec::new();
    for (check, row_of) in checks.iter().filter(|(check, _)| check.kind == CheckKind::LockedEntry) {
        let entries = check.keys.iter().zip(&check.positions);
        rows.extend(entries.filter_map(|(key, position)| row_of(*position, value_of(key)?)));
    }
    ascending(rows.into_iter())
}
