//! Reads of a transaction: snapshot, uncertainty, intents, locks, refresh.
//!
//! A plain read happens at read_ts. If it meets a committed version in the uncertainty interval, read_ts moves above
//! that version, provided that all earlier reads are still valid there (refresh). Otherwise the transaction
//! conflicts. If read_ts cannot move any more, the leaseholder ignores versions that it knows to be newer than the
//! snapshot ([`TxnOptions::stay_at`](crate::TxnOptions::stay_at)).
//!
//! A locking read takes the lock and then reads the newest version. Any version above read_ts counts as uncertain. So
//! after waiting for a lock the snapshot moves, instead of the commit failing later.

use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use base::{Key, Span, Timestamp, TxnId};
use bytes::Bytes;
use proto::{
    BoxFuture, GetRequest, Guard, GuardKind, KvError, LockOptions, LockPurpose, LockRequest, LockWait,
    ReadOptions, Reading, Request, Response, ValidateRequest,
};

use crate::ahead::end_of_dry_run;
use crate::buffer::OwnWrites;
use crate::coordinator::Coordinator;
use crate::error::Error;
use crate::isolation::{Read, ReadAt};
use crate::planted::{self, Bug};
use crate::push::Waiter;
use crate::read_set::{ReadSet, is_successor};
use crate::transaction::Transaction;
use crate::view::Snapshot;

base::threshold! {
    /// The keys of a read go into the read set together if there are at least so many.
    TRACKED_TOGETHER: usize = 16, Count "txn.keys_tracked_together", drawn 2..=4;
}

/// Options of point reads.
#[derive(Clone, Copy, Debug, Default)]
pub struct GetOptions {
    /// Take this lock on each key that has a row.
    pub lock: Option<LockOptions>,
    /// Which of the transaction's own writes are seen.
    pub own_writes: OwnWrites,
    /// The read does not go into the read set. For reads that do not influence the outcome of the transaction, and
    /// for those protected in another way (the catalog's version, see [`Transaction::add_read`]).
    pub untracked: bool,
    /// A query reads this only to return it, or to compute from it. Under READ COMMITTED it then needs no guard.
    pub plain: bool,
}

impl GetOptions {
    /// Takes this lock on each key that has a row.
    pub fn locking(lock: LockOptions) -> GetOptions {
        GetOptions { lock: Some(lock), ..GetOptions::default() }
    }
}

impl Transaction {
    /// The values of these keys, in the same order. Own writes from before the statement come first, then the
    /// snapshot. With a lock: the newest version of each key, locked. read_ts then moves to a timestamp at which that
    /// version is current.
    ///
    /// # Errors
    /// `Conflict` if read_ts had to move and an earlier read is not valid any more.
    pub fn get<'a>(
        &'a mut self,
        keys: &'a [Key],
        lock: Option<LockOptions>,
    ) -> BoxFuture<'a, Result<Vec<Option<Bytes>>, Error>> {
        self.get_with(keys, GetOptions { lock, ..GetOptions::default() })
    }

    /// The values of these keys, read as the isolation level demands for this purpose.
    ///
    /// # Errors
    /// As [`Transaction::get`].
    pub async fn get_for(&mut self, keys: &[Key], read: Read) -> Result<Vec<Option<Bytes>>, Error> {
        let (at, options) = self.rules().of(read);
        if at == ReadAt::Latest {
            self.read_latest(true)?;
        }
        let values = self.get_unboxed(keys, options).await;
        if at == ReadAt::Latest {
            self.end_check();
        }
        values
    }

    /// The same as [`Transaction::get`], with a choice of own writes.
    ///
    /// # Errors
    /// As [`Transaction::get`].
    pub fn get_with<'a>(
        &'a mut self,
        keys: &'a [Key],
        options: GetOptions,
    ) -> BoxFuture<'a, Result<Vec<Option<Bytes>>, Error>> {
        Box::pin(self.get_unboxed(keys, options))
    }

    /// [`Transaction::get_with`] for the path of a statement. It saves an allocation, but each crate that awaits it
    /// compiles it again.
    ///
    /// # Errors
    /// As [`Transaction::get`].
    pub async fn get_unboxed(
        &mut self,
        keys: &[Key],
        options: GetOptions,
    ) -> Result<Vec<Option<Bytes>>, Error> {
        let upto = self.buffer.read_sequence(options.own_writes);
        if !self.deferred.is_empty() {
            self.settle_keys(keys, upto).await?;
        }
        let mut values: Vec<Option<Bytes>> = vec![None; keys.len()];
        let mut own = vec![false; keys.len()];
        let mut ask: Vec<usize> = Vec::with_capacity(keys.len());
        for (i, key) in keys.iter().enumerate() {
            if !self.buffer.is_empty()
                && let Some(value) = self.buffer.get(key, upto)?
            {
                values[i] = value;
                own[i] = true;
            }
            // The row must be locked even if its value is known.
            if !own[i] || options.lock.is_some() {
                ask.push(i);
            }
        }
        match options.lock {
            _ if ask.is_empty() => {}
            None => {
                let untracked = options.untracked || (planted::on(Bug::MemoryNotRead) && self.knows(keys));
                let found = match self.needs_memory(keys) {
                    true => self.boxed_ask_unless_known(keys, &ask).await?,
                    false => self.ask(keys, &ask, None).await?,
                };
                for (i, value) in found {
                    values[i] = value;
                }
                if !untracked {
                    // A load of consecutive numbers then adds one span, and not one for each row.
                    let runs = ask.chunk_by(|a, b| is_successor(&keys[*a], &keys[*b]));
                    let spans =
                        runs.map(|run| Span::new(keys[run[0]].clone(), keys[run[run.len() - 1]].next()));
                    let guard = (!options.plain).then_some(GuardKind::Unchanged);
                    match ask.len() >= TRACKED_TOGETHER.get() {
                        true => self.track_all(spans.collect(), guard),
                        false => spans.for_each(|span| self.track(span, guard.clone())),
                    }
                }
            }
            Some(lock) => {
                self.check_lockable()?;
                self.note_locks(ask.iter().map(|&i| keys[i].clone())).await;
                for (i, value) in self.boxed_get_locked(keys, ask, lock).await? {
                    if !own[i] {
                        values[i] = value;
                    }
                }
            }
        }
        self.rows_read += values.iter().flatten().count() as u64;
        Ok(values)
    }

    /// Locks rows and reads their newest versions. The value is `None` for keys without a row.
    pub(crate) async fn get_locked(
        &mut self,
        keys: &[Key],
        mut ask: Vec<usize>,
        lock: LockOptions,
    ) -> Result<Vec<(usize, Option<Bytes>)>, Error> {
        let mut found = Vec::with_capacity(ask.len());
        loop {
            let mut absent = Vec::new();
            let locked = match self.known_locked(keys, &ask, lock) {
                Some(known) => known,
                None => {
                    let locked = self.ask(keys, &ask, Some(lock)).await?;
                    self.remember(keys, &locked, Some(lock));
                    locked
                }
            };
            let rows: Vec<&Key> =
                locked.iter().filter(|(_, value)| value.is_some()).map(|(i, _)| &keys[*i]).collect();
            self.track_all_locked(&rows, lock.strength);
            for (i, value) in locked {
                match value {
                    Some(value) => found.push((i, Some(value))),
                    // With SKIP LOCKED only the returned rows count as read.
                    None if lock.wait == LockWait::SkipLocked => found.push((i, None)),
                    None => absent.push(i),
                }
            }
            if absent.is_empty() {
                return Ok(found);
            }
            // The leaseholder checks only existing rows for newer versions, since it locks only these. Keys without a
            // row are read again with their uncertainty interval.
            ask.clear();
            for (i, value) in self.ask_unless_known(keys, &absent).await? {
                match value {
                    None => {
                        self.track_absent(&keys[i]);
                        found.push((i, None));
                    }
                    // The row was inserted in between.
                    Some(_) => ask.push(i),
                }
            }
            if ask.is_empty() {
                return Ok(found);
            }
        }
    }

    /// Not async, so that only this crate compiles the read.
    fn boxed_get_locked<'a>(
        &'a mut self,
        keys: &'a [Key],
        ask: Vec<usize>,
        lock: LockOptions,
    ) -> BoxFuture<'a, Result<Vec<(usize, Option<Bytes>)>, Error>> {
        Box::pin(self.get_locked(keys, ask, lock))
    }

    /// Not async, so that only this crate compiles the read.
    fn boxed_ask_unless_known<'a>(
        &'a mut self,
        keys: &'a [Key],
        which: &'a [usize],
    ) -> BoxFuture<'a, Result<Vec<(usize, Option<Bytes>)>, Error>> {
        Box::pin(self.ask_unless_known(keys, which))
    }

    async fn ask(
        &mut self,
        keys: &[Key],
        which: &[usize],
        lock: Option<LockOptions>,
    ) -> Result<Vec<(usize, Option<Bytes>)>, Error> {
        let asked = || which.iter().map(|&i| keys[i].clone()).collect();
        let newest = lock.is_some();
        let response =
            self.read(lock, newest, |read| Request::Get(GetRequest { keys: asked(), read })).await?;
        match response {
            Response::Get(found) if found.len() == which.len() => {
                Ok(which.iter().copied().zip(found).collect())
            }
            _ => Err(unexpected("get")),
        }
    }

    /// The newest value of each key, locked against other writers. read_ts moves to a timestamp at which these values
    /// are current. For the rows that UPDATE and DELETE change.
    ///
    /// # Errors
    /// `Locked` or `Deadlock` if a lock is not available, `Conflict` if earlier reads are not valid any more.
    pub async fn get_for_update(&mut self, keys: &[Key]) -> Result<Vec<Option<Bytes>>, Error> {
        let lock = LockOptions::new(
            proto::LockStrength::NoKeyUpdate,
            LockWait::Wait(self.coordinator.settings.wait_max),
        );
        self.get(keys, Some(lock)).await
    }

    /// Reads a row that this transaction is likely to write back. Such transactions queue for the row, across all
    /// gateways, from this read until they end. A transaction waits at most for `patience`, and then reads what the
    /// last one has written. Other statements do not wait for the queue, and a transaction whose client is silent
    /// loses its place. With a patience of zero this transaction does not wait, but others may wait for it.
    ///
    /// # Errors
    /// As [`Transaction::get`].
    pub async fn get_in_turn(&mut self, key: &Key, patience: Duration) -> Result<Option<Bytes>, Error> {
        let keys = std::slice::from_ref(key);
        let plain = async |txn: &mut Transaction| {
            Ok(txn.get_unboxed(keys, GetOptions::default()).await?.pop().flatten())
        };
        if self.is_fixed()
            || (self.reads.contains(key) && self.knows(keys))
            || !self.buffer.is_empty()
                && self.buffer.get(key, self.buffer.read_sequence(OwnWrites::default()))?.is_some()
        {
            return plain(self).await;
        }
        self.note_places([key.clone()]).await;
        // Any newer version counts as uncertain, so that the newest one is read. The number of tries is limited, in
        // case transactions outside the queue keep changing the row.
        let tries = AtomicU32::new(0);
        let got = self
            .read(None, false, |mut read| {
                read.turn = Some(patience);
                if tries.fetch_add(1, Ordering::Relaxed) < NEWEST_TRIES {
                    read.uncertainty_limit = Timestamp::MAX;
                }
                Request::Get(GetRequest { keys: keys.to_vec(), read })
            })
            .await;
        match got {
            Ok(Response::Get(mut found)) if found.len() == 1 => {
                self.add_read(Span::point(key.clone()));
                let value = found.pop().flatten();
                self.rows_read += u64::from(value.is_some());
                self.remember(keys, &[(0, value.clone())], None);
                Ok(value)
            }
            Ok(_) => Err(unexpected("get")),
            // An earlier read is not valid any more. The transaction keeps its snapshot, and may fail later.
            Err(Error::Conflict { .. }) => plain(self).await,
            Err(error) => Err(error),
        }
    }

    /// Whether another transaction has written or deleted one of these keys above `since_ts`, or is committing such a
    /// write. The snapshot does not move, and the read is not recorded.
    ///
    /// # Errors
    /// If the keys are unavailable.
    pub fn is_any_written_above<'a>(
        &'a mut self,
        keys: &'a [Key],
        since_ts: Timestamp,
    ) -> BoxFuture<'a, Result<bool, Error>> {
        Box::pin(async move { Ok(self.written_above(keys, since_ts).await?.is_some()) })
    }

    /// One of the keys for which [`Transaction::is_any_written_above`] holds.
    pub(crate) async fn written_above(
        &mut self,
        keys: &[Key],
        since_ts: Timestamp,
    ) -> Result<Option<Key>, Error> {
        // Each newer version counts as uncertain.
        let snapshot = Snapshot { read_ts: since_ts, limit: Timestamp::MAX };
        let read = ReadOptions { begun: None, stale_ok: false, ..self.read_options(snapshot) };
        let request = GetRequest { keys: keys.to_vec(), read };
        let mut tries = Tries::start();
        while let Err(error) = self.coordinator.send(Request::Get(request.clone())).await {
            match self.absorb(error, since_ts, &mut tries).await {
                Err(Error::Conflict { key, .. }) => return Ok(Some(key)),
                absorbed => absorbed?,
            }
        }
        Ok(None)
    }

    /// Locks keys, with or without rows.
    ///
    /// # Errors
    /// `Locked` or `Deadlock` if a lock is not available.
    pub async fn lock(&mut self, keys: &[Key], lock: LockOptions) -> Result<(), Error> {
        if keys.is_empty() {
            return Ok(());
        }
        self.check_lockable()?;
        self.end_locks_ahead().await;
        self.note_locks(keys.iter().cloned()).await;
        let request = LockRequest { txn: self.txn.clone(), keys: keys.to_vec(), lock: self.stated(lock) };
        let read_ts = self.snapshot()?.read_ts;
        let mut tries = Tries::start();
        loop {
            match self.coordinator.send(Request::Lock(request.clone())).await {
                Ok(_) => return Ok(()),
                Err(error) => self.absorb(error, read_ts, &mut tries).await?,
            }
        }
    }

    /// Moves read_ts forward to `to`, if nothing in the read set has changed up to there. Does nothing if read_ts is
    /// not below `to`.
    ///
    /// # Errors
    /// `Conflict` if a read is not valid any more. read_ts then stays.
    pub async fn refresh(&mut self, to: Timestamp) -> Result<(), Error> {
        let Snapshot { read_ts, limit } = self.snapshot()?;
        if to <= read_ts {
            return Ok(());
        }
        let moved = if self.can_move() {
            self.validate_reads(read_ts, to).await
        } else {
            Err(Error::Conflict { key: Key::MIN, read_ts, blocker: None })
        };
        match &moved {
            Ok(()) => {
                base::sometimes!("a snapshot moved");
                self.coordinator.metrics.refreshes.inc();
                let snapshot = Snapshot { read_ts: to, limit: limit.max(to) };
                self.carry_memory_to(snapshot);
                self.set_snapshot(snapshot);
            }
            Err(_) => self.coordinator.metrics.refreshes_failed.inc(),
        }
        moved
    }

    /// Moves read_ts to now, if there is a snapshot and it can move. The transaction then sees all commits so far.
    ///
    /// # Errors
    /// As [`Transaction::refresh`].
    pub async fn catch_up(&mut self) -> Result<(), Error> {
        if !self.can_move() || self.view.snapshot.is_none() {
            return Ok(());
        }
        let now = self.coordinator.clock.wait_now().await?;
        self.refresh(now).await
    }

    /// Moves read_ts to now if the transaction has read nothing that could have changed. That needs no message.
    ///
    /// # Errors
    /// If the node's clock has failed.
    pub fn renew_if_unread(&mut self) -> Result<(), Error> {
        if let Some(Snapshot { read_ts, limit }) = self.view.snapshot
            && self.can_move()
            && self.reads.is_empty()
            && self.guards.is_empty()
        {
            let now = self.coordinator.clock.now()?;
            if self.reads_between(read_ts, now).is_empty() {
                self.set_snapshot(Snapshot { read_ts: now, limit: limit.max(now) });
            }
        }
        Ok(())
    }

    fn validate_reads(&mut self, read_ts: Timestamp, to: Timestamp) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            if planted::on(Bug::RefreshBlindly) {
                return Ok(());
            }
            let spans = self.reads_between(read_ts, to);
            let (guards, chunk_max) =
                (self.guards_to_refresh(), self.coordinator.settings.validate_spans_max.max(1));
            let read = spans.chunks(chunk_max).map(|chunk| (chunk.to_vec(), None));
            let guarded = guards.chunks(chunk_max).map(|chunk| {
                let mut spans = ReadSet::new(usize::MAX);
                chunk.iter().for_each(|guard| spans.add(guard.span.clone()));
                // Each one was read or refreshed at read_ts.
                let guards = chunk.iter().map(|guard| Guard { since: read_ts, ..guard.clone() });
                (spans.spans().collect(), Some(guards.collect()))
            });
            let parts: Vec<(Vec<Span>, Option<Vec<Guard>>)> = read.chain(guarded).collect();
            for (spans, guards) in parts {
                let request =
                    ValidateRequest { txn: self.txn.clone(), spans, read_ts, commit_ts: to, guards };
                let mut tries = Tries::start();
                loop {
                    match self.coordinator.send(Request::Validate(request.clone())).await {
                        Ok(_) => break,
                        Err(error) => self.absorb(error, read_ts, &mut tries).await?,
                    }
                }
            }
            Ok(())
        })
    }

    /// Sends a read until it is answered at a valid snapshot.
    ///
    /// `newest`: the leaseholder locks each row and checks that it is the newest version, so the read needs no
    /// uncertainty interval. With one, the read would wait for each writer of the row in turn, and find an uncertain
    /// version each time, instead of queueing for the lock.
    pub(crate) async fn read(
        &mut self,
        lock: Option<LockOptions>,
        newest: bool,
        request: impl Fn(ReadOptions) -> Request,
    ) -> Result<Response, Error> {
        if self.is_dry_run() {
            return Err(end_of_dry_run());
        }
        if lock.is_some() {
            self.end_sharing();
            self.end_locks_ahead().await;
        }
        let mut tries = Tries::start();
        let mut refreshes = 0;
        let mut met_intents = false;
        let is_kept = self.reads_kept_snapshot();
        // SI2: a row that has changed fails the read before it waits for the lock.
        let minds_newer = is_kept
            && lock.is_some_and(|lock| {
                lock.purpose.is_claim() || newest && lock.purpose != LockPurpose::Reference
            });
        loop {
            let snapshot = self.snapshot()?;
            let (read_ts, mut read) = (snapshot.read_ts, self.query_options(snapshot));
            if minds_newer {
                read.uncertainty_limit = Timestamp::MAX;
            } else if newest {
                read.uncertainty_limit = read_ts;
            }
            // After an intent, ask the leaseholder: other replicas learn later that it was resolved, or never.
            read.stale_ok &= lock.is_none() && !met_intents;
            read.lock = lock.map(|lock| self.stated(lock));
            let has_begun = read.begun.is_some();
            let mut answer = self.coordinator.send(request(read.clone())).await;
            if let Err(refusal @ KvError::TooLarge { .. }) = answer {
                answer = self.read_in_parts(request(read), refusal).await;
            }
            match answer {
                // The read may have ignored versions that are uncertain now.
                Ok(_) if self.follow_clock_step() => {}
                Ok(response) => return Ok(response),
                Err(KvError::Uncertain { key, at } | KvError::Conflict { key, at }) => {
                    refreshes += 1;
                    self.level.has_lost_row = is_kept && lock.is_some();
                    if is_kept || !self.can_move() || refreshes > self.coordinator.settings.refresh_count_max
                    {
                        return Err(Error::Conflict { key, read_ts, blocker: None });
                    }
                    // Move it up to now, so that a busy row does not need one move for each version.
                    self.coordinator.update_clock(at).await;
                    let now = self.coordinator.clock.wait_now().await?.max(at);
                    // But few versions are uncertain for a READ COMMITTED statement, and a short move seldom fails.
                    let is_short = has_begun && lock.is_none() && !self.reads.is_empty();
                    let to = if is_short { at } else { now };
                    self.refresh(to).await?;
                }
                Err(KvError::Waited { at }) if is_kept => self.coordinator.update_clock(at).await,
                Err(KvError::Waited { at }) => {
                    self.coordinator.update_clock(at).await;
                    match self.catch_up().await {
                        // An earlier read has changed. The snapshot stays, and is still valid.
                        Ok(()) | Err(Error::Conflict { .. }) => {}
                        Err(error) => return Err(error),
                    }
                }
                Err(error) => {
                    met_intents = matches!(error, KvError::Intents(_));
                    if let (KvError::Intents(intents), None) = (&error, lock)
                        && self.coordinator.pause_for_open(intents, self.txn.id).await
                    {
                        continue;
                    }
                    self.absorb(error, read_ts, &mut tries).await?;
                }
            }
        }
    }

    /// [`Transaction::read`] without a lock, if a plain call can answer it.
    pub(crate) fn try_read(&mut self, request: &impl Fn(ReadOptions) -> Request) -> Option<Response> {
        if self.is_dry_run() {
            return None;
        }
        let snapshot = self.snapshot().ok()?;
        let request = request(self.query_options(snapshot));
        let answer = self.coordinator.sender.try_read(&request).ok()?;
        (!self.follow_clock_step()).then_some(answer)
    }

    /// The options of a read without a lock at this snapshot.
    pub(crate) fn read_options(&self, Snapshot { read_ts, limit }: Snapshot) -> ReadOptions {
        let begun = self.is_replaying_shown().then_some(read_ts).or(self.statement_began());
        ReadOptions {
            txn: Some(self.txn.clone()),
            read_ts,
            uncertainty_limit: limit,
            lock: None,
            // A fixed snapshot lies in the past, so any replica that has caught up can serve it.
            stale_ok: self.is_fixed(),
            turn: None,
            begun: begun.map(|ts| Reading { clock: self.coordinator.clock.id(), ts }),
            marks: None,
        }
    }

    /// Handles the errors that a reader can handle: intents and unavailability. Returns `Ok` if the request should be
    /// sent again.
    pub(crate) fn absorb<'a>(
        &'a mut self,
        error: KvError,
        read_ts: Timestamp,
        tries: &'a mut Tries,
    ) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            match error {
                KvError::Intents(intents) => {
                    let settings = &self.coordinator.settings;
                    // An intent belongs to a commit, which ends soon. Without this wait the transaction would fail at
                    // every row that another one is committing in several ranges.
                    let older_max = if self.holds_locks() {
                        self.coordinator.wait_older_max()
                    } else {
                        settings.wait_max
                    };
                    let waiter = Waiter { txn: self.txn.clone(), older_max };
                    self.coordinator.push(intents, &waiter).await.map_err(|e| e.into_error(read_ts))
                }
                error => self.coordinator.pause_to_repeat(error, self.txn.id, read_ts, tries).await,
            }
        })
    }
}

impl Coordinator {
    /// Pauses if a read that has got this error should be sent again. Otherwise returns the error for its caller.
    pub(crate) async fn pause_to_repeat(
        &self,
        error: KvError,
        txn: TxnId,
        read_ts: Timestamp,
        tries: &mut Tries,
    ) -> Result<(), Error> {
        match error {
            KvError::Unavailable { .. }
            | KvError::Unknown(_)
            | KvError::NotLeader { .. }
            | KvError::RangeChanged { .. }
                if tries.allow_another(&error, self.settings.unavailable_max) =>
            {
                tokio::time::sleep(self.pause(tries.count)).await;
                tries.count += 1;
                Ok(())
            }
            // A read has no effect, so its outcome cannot be unknown.
            KvError::Unknown(why) => Err(Error::Unavailable { waited: tries.start.elapsed(), why }),
            error => Err(Error::from_kv(error, txn, read_ts, tries.start.elapsed())),
        }
    }
}

/// How often [`Transaction::get_in_turn`] insists on the newest version.
const NEWEST_TRIES: u32 = 4;

/// After this many lost answers the request fails. (For reads the router has the same limit.)
const LOST_MAX: u32 = 3;

/// How often and for how long a request was repeated.
pub(crate) struct Tries {
    pub start: tokio::time::Instant,
    pub count: u32,
}

impl Tries {
    pub fn start() -> Tries {
        Tries { start: tokio::time::Instant::now(), count: 0 }
    }

    /// Whether to repeat an idempotent request. A dead connection is noticed late, and only after that the router
    /// looks for another leaseholder. So lost answers are limited by their number, not by time.
    pub fn allow_another(&self, error: &KvError, unavailable_max: Duration) -> bool {
        let lost = matches!(error, KvError::Unknown(_)) && self.count < LOST_MAX;
        lost || self.start.elapsed() < unavailable_max
    }
}

pub(crate) fn unexpected(request: &str) -> Error {
    Error::Corrupt(format!("unexpected response to a {request}"))
}
