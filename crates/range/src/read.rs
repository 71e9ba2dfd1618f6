//! The common beginning of every read at a timestamp: of rows, of a validation, of recovery.
//!
//! The order of the steps makes it correct ("Reads", step 2, in docs/internals/transactions.md): move the clock, bump the
//! timestamp cache, wait for commands in flight, take the snapshot, and only then check that this replica may answer.

use std::sync::Arc;

use base::trace::{self, Kind};
use base::{Key, Span, Timestamp, TxnId};
use proto::{Grant, KvError, LockNumbers, LockOptions, LockPurpose, LockWait, ReadOptions, TxnRef};
use storage::{ReadAt, Reader, Snapshot};

use crate::commands::bulk_span;
use crate::in_flight::{Command, Commands};
use crate::leaseholder::Core;
use crate::lock_table::LockOutcome;
use crate::planted::{self, Bug};
use crate::proposer::Fate;
use crate::serving_checker;

/// What a read covers.
#[derive(Clone, Copy)]
pub(crate) enum Extent<'a> {
    Keys(&'a [Key]),
    Spans(&'a [Span]),
}

/// A read at one timestamp.
pub(crate) struct ReadSpec<'a> {
    pub extent: Extent<'a>,
    /// The timestamp cache is bumped to it, and the lease must cover it.
    pub read_ts: Timestamp,
    /// Commands in flight at or below it are waited for.
    pub limit: Timestamp,
    /// The reading transaction. Its own reads do not block its writes.
    pub owner: Option<TxnId>,
    /// The oldest timestamp that is read. It must not lie below the GC threshold.
    pub oldest_ts: Timestamp,
}

/// The options for the read in storage.
pub(crate) fn read_at(read: &ReadOptions) -> ReadAt {
    let limit = if planted::on(Bug::IgnoreUncertainty) { read.read_ts } else { read.uncertainty_limit };
    let own = read.txn.as_ref().map(|txn| txn.id);
    ReadAt { own, ..ReadAt::up_to(read.read_ts, limit.max(read.read_ts)) }
}

impl Core {
    /// Ends the uncertainty interval below versions that are known to be newer than the reader. Call it after the
    /// snapshot is taken.
    pub(crate) fn narrow(&self, at: &mut ReadAt, read: &ReadOptions) {
        if let Some(limit) = read.reading().and_then(|begun| self.observed_ts.newer_above(&begun)) {
            at.uncertainty_limit = at.uncertainty_limit.min(limit.max(at.read_ts));
        }
    }

    /// Does all steps up to the checks that follow the snapshot, and returns the snapshot.
    pub(crate) async fn read_view(&self, spec: &ReadSpec<'_>) -> Result<Arc<dyn Snapshot>, KvError> {
        self.chain.check()?;
        self.clock.wait_update(spec.read_ts).await.map_err(|e| self.unavailable(e))?;
        let ahead = self.begin_read(spec)?;
        self.wait_settled(ahead).await?;
        let snapshot = self.engine.snapshot().map_err(|e| e.into_kv(self.id))?;
        self.check_lease(spec.read_ts).await?;
        serving_checker::serves(self.id, &self.chain, spec.read_ts);
        self.settle_span(spec.extent).await?;
        self.finish_read(spec)?;
        Ok(snapshot)
    }

    /// Bumps the timestamp cache, and then returns the commands that the read must wait for.
    pub(crate) fn begin_read(&self, spec: &ReadSpec<'_>) -> Result<Commands, KvError> {
        match spec.extent {
            Extent::Keys(keys) => self.ts_cache.bump_keys(keys, spec.read_ts, spec.owner),
            Extent::Spans(spans) => {
                spans.iter().for_each(|span| self.ts_cache.bump_span(span, spec.read_ts, spec.owner));
            }
        }
        self.check_extent(spec.extent)?;
        Ok(match spec.extent {
            _ if planted::on(Bug::ReadDoesNotWait) => Commands::new(),
            Extent::Keys(keys) => self.in_flight.on_keys(keys, spec.limit),
            Extent::Spans(spans) => {
                spans.iter().flat_map(|span| self.in_flight.on_span(span, spec.limit)).collect()
            }
        })
    }

    /// The last check of a read, after those of the lease and the span (T8).
    pub(crate) fn finish_read(&self, spec: &ReadSpec<'_>) -> Result<(), KvError> {
        let first = || match spec.extent {
            Extent::Keys(keys) => Span::point(keys.first().cloned().unwrap_or_default()),
            Extent::Spans(spans) => spans.first().cloned().unwrap_or_else(Span::all),
        };
        self.check_gc(first, spec.oldest_ts)?;
        serving_checker::read(spec.extent, spec.read_ts, spec.owner);
        Ok(())
    }

    /// Waits for the fate of a command.
    pub(crate) async fn fate(&self, command: &Command) -> Fate {
        let _span = trace::span(Kind::CommandWait);
        if command.want() {
            self.proposer.hurry();
        }
        command.settled().await
    }

    /// Waits until each command was applied or refused in this incarnation. Fails if that cannot be known.
    pub(crate) async fn wait_settled(&self, commands: Commands) -> Result<(), KvError> {
        for command in commands {
            if self.fate(&command).await == Fate::Unknown {
                return Err(self.not_leader());
            }
        }
        Ok(())
    }

    /// Checks after locking that the keys still belong to this range. If not, it releases their locks, since other
    /// transactions would not find them here.
    pub(crate) async fn still_here(&self, txn: TxnId, keys: &[Key]) -> Result<(), KvError> {
        let here = self.settle_span(Extent::Keys(keys)).await;
        if here.is_err() {
            self.release_moved(txn, keys);
        }
        here
    }

    /// Releases the locks on those of the keys that this range does not serve any more.
    pub(crate) fn release_moved(&self, txn: TxnId, keys: &[Key]) {
        let gone: Vec<Key> =
            keys.iter().filter(|key| self.check_span([*key], []).is_err()).cloned().collect();
        self.locks.release_keys(txn, &gone);
    }

    /// What a request that arrives now gets for each of its keys.
    pub(crate) fn grant(&self, lock: LockOptions) -> Result<Grant, KvError> {
        let since = (lock.purpose != LockPurpose::Unstated).then(|| self.now()).transpose()?;
        since.into_iter().for_each(|now| serving_checker::grants(self.id, &self.chain, now));
        let (numbers, is_hold) = (LockNumbers::of(lock.number), lock.purpose == LockPurpose::Hold);
        Ok(Grant { strength: lock.strength, numbers, since, is_hold })
    }

    /// The transaction of a locking read.
    pub(crate) fn locker<'r>(&self, read: &'r ReadOptions) -> Result<&'r TxnRef, KvError> {
        read.txn.as_ref().ok_or_else(|| self.unavailable("a read outside of a transaction cannot lock"))
    }

    /// After a read has locked keys: a reader that sees the effects of the commands `ahead` of it.
    pub(crate) async fn newest_reader(
        &self,
        read: &ReadOptions,
        txn: TxnId,
        keys: &[Key],
        ahead: Commands,
    ) -> Result<Reader, KvError> {
        self.wait_settled(ahead).await?;
        let snapshot = self.engine.snapshot().map_err(|e| e.into_kv(self.id))?;
        self.check_lease(read.read_ts).await?;
        self.still_here(txn, keys).await?;
        Ok(self.reader(snapshot))
    }

    /// Locks the rows that a read returns. Says for each key whether it stays in the answer (SKIP LOCKED).
    ///
    /// # Errors
    /// `Uncertain` if a row was changed above the read's snapshot: a locked row must be read at its newest version.
    /// (SKIP LOCKED leaves such a row out.) `Waited` if it has waited for a lock, and the rows are unchanged.
    pub(crate) async fn lock_rows(
        &self,
        read: &ReadOptions,
        lock: LockOptions,
        keys: &[Key],
    ) -> Result<Vec<bool>, KvError> {
        let (txn, grant) = (self.locker(read)?, self.grant(lock)?);
        let (mut kept, mut waited) = (vec![true; keys.len()], false);
        for (key, kept) in keys.iter().zip(&mut kept) {
            let outcome = self.locks.acquire_grant(key, txn, grant, lock.wait).await?;
            *kept = outcome != LockOutcome::Skip;
            waited |= outcome == LockOutcome::Held { waited: true };
        }
        // Not for skipped rows: their holders may be in the middle of a commit.
        let locked = keys.iter().zip(&kept).filter(|(_, kept)| **kept).map(|(key, _)| key);
        let ahead = self.in_flight.on_keys(locked, Timestamp::MAX);
        let mut reader = self.newest_reader(read, txn.id, keys, ahead).await?;
        let mut intents = Vec::new();
        let mut walked = match bulk_span(keys) {
            Some(span) => reader.dense_heads(&span, keys.iter()).map_err(|e| e.into_kv(self.id))?,
            None => Vec::new(),
        }
        .into_iter();
        for (key, kept) in keys.iter().zip(&mut kept) {
            let walked = walked.next().filter(|head| head.intent.is_none());
            if !*kept {
                continue;
            }
            // Commits on a counter's row follow each other without a gap, so no snapshot has its newest version.
            if lock.purpose == LockPurpose::Reference
                && reader.keeps_value(key.as_bytes()).map_err(|e| e.into_kv(self.id))?
            {
                continue;
            }
            let head = match walked {
                Some(head) => head,
                None => reader.settled_head(key.as_bytes(), txn.id).map_err(|e| e.into_kv(self.id))?,
            };
            if let Some(intent) = head.intent {
                if lock.wait == LockWait::SkipLocked {
                    *kept = false;
                    self.locks.release_keys(txn.id, std::slice::from_ref(key));
                } else if intents.len() < self.settings.intents_max {
                    intents.push((key.clone(), storage::mvcc::blocker(intent)));
                }
                continue;
            }
            if let Some(newest) = head.newest
                && newest.ts > read.read_ts
                && newest.txn != txn.id
            {
                if lock.wait == LockWait::SkipLocked {
                    // It was locked a moment ago.
                    *kept = false;
                    self.locks.release_keys(txn.id, std::slice::from_ref(key));
                    continue;
                }
                return Err(KvError::Uncertain { key: key.clone(), at: newest.ts });
            }
        }
        if !intents.is_empty() {
            return Err(KvError::Intents(intents));
        }
        if waited && lock.purpose != LockPurpose::Unstated {
            return Err(KvError::Waited { at: self.now()? });
        }
        Ok(kept)
    }
}
