//! [`StoredCatalog`]: the catalog in the database, and the snapshots of it that this node has loaded. The crate
//! `catalog` has the descriptors, their keys and their encoding. What is here reads and writes them in transactions.
//!
//! ```text
//!   version 41 ─── DDL commits: descriptors, change log entry 42, counter = 42
//!        │                          (DDL transactions queue at the counter while they commit)
//!   Snapshot(41) ── a transaction begins, finds counter 42 at its read timestamp ──► reads entry 42,
//!        │                                                                         the descriptors named there
//!        └──────────────► Snapshot(42), shared by all sessions of the node
//! ```
//!
//! The counter is not in the read set, so that DDL on one table does not disturb transactions on others. Each node has
//! a read lease on it ([`LeasedKey`]), so it is read locally while there is no DDL. The descriptors of the tables that
//! a statement uses are added to the read set when it is planned. This makes DDL and data modification serializable.
//!
//! A version that changes only a session's temporary tables is written to a second counter, on which there is no lease.
//! The newest version is the greater of the two (`session::temporary_commits`).
//!
//! DDL changes the transaction's own copy of the snapshot. Its descriptors go into the write buffer at once, the
//! counter and the log entry at COMMIT. If other DDL has committed meanwhile, the transaction goes on unless it
//! depends on what has changed (`transaction::own_catalog`).

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use base::env::Env;
use base::shards::ReadMostly;
use base::{Key, Span, Timestamp};
use catalog::{
    Descriptor, DescriptorId, FIRST_USER_ID, Snapshot, TableDescriptor, TableStatistics, encoding, keys,
};
use datum::{Error, Result};
use parking_lot::Mutex;
use proto::{BoxFuture, LockOptions, LockStrength, LockWait};
use txn::{Coordinator, FailureKind, LeasedKey, OwnWrites, Read, RetryPolicy, Transaction, TxnOptions};

use crate::basics::error::{after_wait, conflict_of, corrupt, from_txn};
use crate::basics::planted::{self, Bug};
use crate::node::standby;
use crate::session::limits::Limits;

/// Entries kept in the change log. A node that is further behind reads the whole catalog.
const CHANGES_KEPT: u64 = 16_384;
/// How long a commit of DDL waits for other such commits, if no client can cancel it.
pub const VERSION_WAIT_MAX: Duration = Duration::from_secs(10);
/// How often a transaction is begun that meets a conflict before its first statement.
const BEGIN_MAX: u32 = 10;
/// The number of ids in a block.
const ID_BLOCK: u32 = 64;

base::threshold! {
    /// The versions of the catalog that a node keeps for transactions that read slightly in the past.
    SNAPSHOTS_KEPT: usize = 4, Count "cache.catalog_versions", drawn 1..=3;
    /// A node reads more entries of the change log than this only if the catalog has even more descriptors.
    FEW_CHANGES: usize = 256, Count "cache.catalog_changes", drawn 1..=8;
}

/// The catalog in the database, and the snapshots of it that this node has loaded.
pub struct StoredCatalog {
    coordinator: Arc<Coordinator>,
    env: Env,
    /// The counter of versions. Every change of a descriptor that other sessions can use also writes it.
    pub version: Arc<LeasedKey>,
    /// The newest snapshots, newest first.
    snapshots: ReadMostly<VecDeque<Arc<Snapshot>>>,
    /// Older snapshots, most recently used first: a session that reads the past usually does so again.
    older: ReadMostly<VecDeque<Arc<Snapshot>>>,
    /// Statistics that were taken in the background. Lock `snapshots` first.
    statistics: Mutex<BTreeMap<DescriptorId, Arc<TableStatistics>>>,
    /// The ids that are left of the last block: the first one, and the one after the last.
    ids: Mutex<(u32, u32)>,
    /// The last version that was given to a descriptor.
    versions: AtomicU64,
    /// See [`StoredCatalog::has_audited_tables`].
    audited: AtomicBool,
    /// See [`StoredCatalog::newest_shared_version`].
    shared_version: AtomicU64,
    /// See [`crate::node::Node::is_standby`].
    pub(super) is_standby: AtomicBool,
    /// Notified after that has changed.
    pub(super) role_changed: tokio::sync::Notify,
    /// The limits of roles and databases in the newest snapshot. Lock `snapshots` first.
    pub(crate) limits: Limits,
}

impl StoredCatalog {
    /// The catalog, of which no snapshot has been loaded.
    pub(crate) fn new(coordinator: &Arc<Coordinator>, env: &Env) -> Arc<StoredCatalog> {
        Arc::new(StoredCatalog {
            coordinator: coordinator.clone(),
            env: env.clone(),
            version: LeasedKey::new(coordinator.clone(), keys::catalog_version()),
            snapshots: ReadMostly::default(),
            older: ReadMostly::default(),
            statistics: Mutex::default(),
            ids: Mutex::default(),
            versions: AtomicU64::new(0),
            audited: AtomicBool::new(false),
            shared_version: AtomicU64::new(0),
            is_standby: AtomicBool::new(false),
            role_changed: tokio::sync::Notify::new(),
            limits: Default::default(),
        })
    }

    /// Coordinates transactions.
    pub(crate) fn coordinator(&self) -> &Arc<Coordinator> {
        &self.coordinator
    }

    /// The newest snapshot in the cache.
    pub fn latest(&self) -> Arc<Snapshot> {
        self.snapshots.read().front().cloned().unwrap_or_default()
    }

    /// Whether a table of the newest snapshot has the option `audit_log`. It takes no lock.
    pub fn has_audited_tables(&self) -> bool {
        self.audited.load(Ordering::Acquire)
    }

    /// The shared version of the newest snapshot. It takes no lock.
    pub(crate) fn newest_shared_version(&self) -> u64 {
        self.shared_version.load(Ordering::Acquire)
    }

    fn of_version(&self, version: u64) -> Option<Arc<Snapshot>> {
        let find = |all: &ReadMostly<VecDeque<Arc<Snapshot>>>| {
            all.read().iter().find(|snapshot| snapshot.version == version).cloned()
        };
        find(&self.snapshots).or_else(|| find(&self.older))
    }

    /// The newest known snapshot that differs from this version only in temporary tables.
    fn of_shared_version(&self, version: u64) -> Option<Arc<Snapshot>> {
        let find = |all: &ReadMostly<VecDeque<Arc<Snapshot>>>| {
            all.read().iter().filter(|it| it.shared_version == version).max_by_key(|it| it.version).cloned()
        };
        find(&self.snapshots).or_else(|| find(&self.older))
    }

    /// Adds a snapshot to the cache.
    pub fn keep(&self, snapshot: &Arc<Snapshot>) {
        let mut snapshots = self.snapshots.write();
        if snapshots.iter().any(|s| s.version == snapshot.version) {
            return;
        }
        let at = snapshots.iter().position(|s| s.version < snapshot.version).unwrap_or(snapshots.len());
        snapshots.insert(at, snapshot.clone());
        if at == 0 {
            for (table, statistics) in &*self.statistics.lock() {
                apply_statistics(&mut snapshots[0], *table, statistics);
            }
            self.audited.store(snapshot.has_audited_tables(), Ordering::Release);
            self.shared_version.store(snapshot.shared_version, Ordering::Release);
            self.limits.follow(snapshot);
            if self.is_standby.swap(snapshot.is_standby(), Ordering::AcqRel) != snapshot.is_standby() {
                self.role_changed.notify_one();
            }
        }
        if snapshots.len() > SNAPSHOTS_KEPT.get()
            && let Some(oldest) = snapshots.pop_back()
        {
            let mut older = self.older.write();
            older.push_front(oldest);
            older.truncate(SNAPSHOTS_KEPT.get());
        }
    }

    /// Gives the newest snapshot, and all later ones, statistics that were taken in the background.
    pub(crate) fn add_statistics(&self, table: DescriptorId, statistics: Arc<TableStatistics>) {
        let mut snapshots = self.snapshots.write();
        if let Some(newest) = snapshots.front_mut() {
            apply_statistics(newest, table, &statistics);
        }
        self.statistics.lock().insert(table, statistics);
    }

    /// Forgets the background statistics of tables that no longer exist.
    pub(crate) fn forget_dropped_statistics(&self) {
        let latest = self.latest();
        self.statistics.lock().retain(|table, _| latest.table_by_id(*table).is_some());
    }

    /// Removes the statistics of these dropped tables from the newest snapshot.
    pub(crate) fn remove_statistics(&self, tables: &[DescriptorId]) {
        if let Some(newest) = self.snapshots.write().front_mut() {
            let newest = Arc::make_mut(newest);
            tables.iter().for_each(|table| newest.remove_statistics(*table));
        }
    }

    /// As [`StoredCatalog::at`], if it is known without a request.
    pub(crate) fn known_at(&self, read_ts: Timestamp) -> Option<Arc<Snapshot>> {
        self.of_shared_version(read_version(Some(self.version.value_at(read_ts)?)).ok()?)
    }

    /// The committed catalog as of the transaction's snapshot. The reads for it do not go into the read set.
    /// Its temporary tables are those that this node knows, which may be of an earlier or a later time.
    pub async fn at(&self, txn: &mut Transaction) -> Result<Arc<Snapshot>> {
        let version = match self.version.read_nearby(txn.snapshot_ts()).await {
            Some(value) => read_version(Some(value))?,
            None => read_version(
                txn.get_for(&[keys::catalog_version()], Read::Untracked(OwnWrites::All)).await?.pop(),
            )?,
        };
        match self.of_shared_version(version) {
            Some(snapshot) => Ok(snapshot),
            None => self.read(txn.snapshot_ts()).await,
        }
    }

    /// The same with exactly the temporary tables of that time. It always sends a request.
    pub(crate) async fn exactly_at(&self, txn: &mut Transaction) -> Result<Arc<Snapshot>> {
        let version = newest_version(&txn.get_for(&version_keys(), Read::Untracked(OwnWrites::All)).await?)?;
        match self.of_version(version) {
            Some(snapshot) => Ok(snapshot),
            None => self.read(txn.snapshot_ts()).await,
        }
    }

    /// The catalog of the version that a transaction has locked. It takes no read lease, which the commit would have to
    /// take back. Returns 40001 if the lock was lost, and the version has changed.
    pub(crate) async fn locked(&self, version: u64, read_ts: Timestamp) -> Result<Arc<Snapshot>> {
        if let Some(snapshot) = self.of_version(version) {
            return Ok(snapshot);
        }
        let now = self.coordinator.clock().wait_now().await.map_err(|error| from_txn(&error.into()))?;
        let snapshot = self.read(now.max(read_ts)).await?;
        if snapshot.version == version { Ok(snapshot) } else { Err(changed_concurrently()) }
    }

    /// Reads the catalog at a timestamp, in a transaction of its own: its snapshot does not move, and it does not see
    /// the descriptors that the caller has written.
    fn read(&self, read_ts: Timestamp) -> BoxFuture<'_, Result<Arc<Snapshot>>> {
        Box::pin(async move {
            let mut txn = self.coordinator.read_at(read_ts).await?;
            let mut counters = txn.get_for(&version_keys(), Read::Untracked(OwnWrites::All)).await?;
            let version = newest_version(&counters)?;
            if let Some(snapshot) = self.of_version(version) {
                return Ok(snapshot);
            }
            let base = self.newest_below(version);
            let mut snapshot = match Self::advance(&base, version, &mut txn).await? {
                Some(snapshot) => snapshot,
                None => Self::load(version, &mut txn).await?,
            };
            snapshot.shared_version = read_version(counters.pop())?;
            let snapshot = Arc::new(snapshot);
            self.keep(&snapshot);
            Ok(snapshot)
        })
    }

    fn newest_below(&self, version: u64) -> Arc<Snapshot> {
        let find = |all: &ReadMostly<VecDeque<Arc<Snapshot>>>| {
            all.read().iter().filter(|it| it.version < version).max_by_key(|it| it.version).cloned()
        };
        find(&self.snapshots).or_else(|| find(&self.older)).unwrap_or_default()
    }

    /// Applies the changes since `base`. `None` if the log does not reach back that far, or the whole catalog is smaller.
    async fn advance(base: &Snapshot, version: u64, txn: &mut Transaction) -> Result<Option<Snapshot>> {
        if base.version == 0 || base.version > version || version - base.version > CHANGES_KEPT {
            return Ok(None);
        }
        let behind = (version - base.version) as usize;
        if behind > FEW_CHANGES.get() && base.descriptors().nth(behind).is_none() {
            return Ok(None);
        }
        let wanted: Vec<Key> = (base.version + 1..=version).map(keys::change).collect();
        let mut changed = BTreeSet::new();
        for entry in txn.get_for(&wanted, Read::Untracked(OwnWrites::All)).await? {
            let Some(entry) = entry else { return Ok(None) };
            changed.extend(encoding::decode_change(&entry)?);
        }
        let ids: Vec<DescriptorId> = changed.into_iter().collect();
        let mut wanted: Vec<Key> = ids.iter().map(|id| keys::descriptor(*id)).collect();
        wanted.extend(ids.iter().map(|id| keys::statistics(*id)));
        let mut found = txn.get_for(&wanted, Read::Untracked(OwnWrites::All)).await?;
        let statistics = found.split_off(ids.len());
        let mut next = base.clone();
        next.version = version;
        // Removes all old descriptors before new ones are added, because a name may have moved from one object to
        // another.
        for id in &ids {
            next.remove(*id);
        }
        let mut descriptors = Vec::with_capacity(ids.len());
        for ((id, descriptor), statistics) in ids.iter().copied().zip(found).zip(statistics) {
            match descriptor {
                Some(bytes) => descriptors.push((id, encoding::decode(&bytes)?)),
                None => next.remove_statistics(id),
            }
            if let Some(bytes) = statistics {
                next.put_statistics(id, Arc::new(encoding::decode_statistics(&bytes)?));
            }
        }
        next.put_all(descriptors);
        Ok(Some(next))
    }

    async fn load(version: u64, txn: &mut Transaction) -> Result<Snapshot> {
        let mut snapshot = Snapshot::default();
        snapshot.version = version;
        let mut descriptors = Vec::new();
        for (key, bytes) in txn.scan_now(keys::descriptors()).await? {
            let id = keys::descriptor_id(&key).ok_or_else(|| corrupt("a descriptor has an invalid key"))?;
            descriptors.push((id, encoding::decode(&bytes)?));
        }
        snapshot.put_all(descriptors);
        for (key, bytes) in txn.scan_now(keys::all_statistics()).await? {
            let id = keys::statistics_table(&key).ok_or_else(|| corrupt("statistics have an invalid key"))?;
            snapshot.put_statistics(id, Arc::new(encoding::decode_statistics(&bytes)?));
        }
        Ok(snapshot)
    }

    /// Writes the first version of the catalog, unless there is one.
    pub(crate) async fn bootstrap(&self) -> Result<()> {
        let first = catalog::system::first_descriptors();
        let mut writes = Vec::with_capacity(first.len());
        for (id, descriptor) in &first {
            writes.push((keys::descriptor(*id), encoding::encode(descriptor)?));
        }
        let ids: Vec<DescriptorId> = first.iter().map(|(id, _)| *id).collect();
        self.coordinator
            .run(TxnOptions::default(), |txn| {
                let (writes, ids) = (writes.clone(), ids.clone());
                Box::pin(async move {
                    let found = txn.get(&[keys::catalog_version()], None).await?;
                    if found.iter().any(Option::is_some) {
                        return Ok(());
                    }
                    for (key, value) in writes {
                        txn.put(key, value.into())?;
                    }
                    txn.put(keys::catalog_version(), keys::encode_u64(1).into())?;
                    txn.put(keys::change(1), encoding::encode_change(&ids).into())
                })
            })
            .await
            .map_err(|error| from_txn(&error))
    }

    /// A version number for a descriptor, larger than all that this node has given out.
    pub fn next_version(&self) -> u64 {
        let now = self.env.clock().wall();
        let mut last = self.versions.load(Ordering::Relaxed);
        loop {
            let next = now.max(last + 1);
            match self.versions.compare_exchange_weak(last, next, Ordering::Relaxed, Ordering::Relaxed) {
                Ok(_) => return next,
                Err(other) => last = other,
            }
        }
    }

    /// A descriptor for a record whose readers compute no entries of vector indexes. Codebooks are large, and tell about
    /// rows. Without them a table is another version, because nodes cache layouts by the version (VX1).
    pub fn without_codebooks(&self, descriptor: &Descriptor) -> Descriptor {
        match descriptor {
            Descriptor::Table(table) if table.codebook_bytes() > 0 => {
                let mut table = TableDescriptor { version: self.next_version(), ..(**table).clone() };
                table.forget_training();
                Descriptor::Table(Arc::new(table))
            }
            _ => descriptor.clone(),
        }
    }

    /// Ids for new descriptors. They come from blocks that are reserved outside of any transaction.
    pub fn next_id(&self) -> BoxFuture<'_, datum::Result<u32>> {
        Box::pin(async move {
            loop {
                {
                    let mut ids = self.ids.lock();
                    if ids.0 < ids.1 {
                        ids.0 += 1;
                        return Ok(ids.0 - 1);
                    }
                }
                let first = self.take_ids(ID_BLOCK).await?;
                let mut ids = self.ids.lock();
                if ids.0 >= ids.1 {
                    *ids = (first, first + ID_BLOCK);
                }
            }
        })
    }

    /// Reserves so many ids. Returns the first one.
    pub async fn take_ids(&self, count: u32) -> Result<u32> {
        let taken = self
            .coordinator
            .run(TxnOptions::default(), |txn| Box::pin(take_ids_in(txn, FIRST_USER_ID, count)));
        taken.await.map(|(_, first)| first).map_err(|error| from_txn(&error))
    }
}

/// Reserves so many ids, none of them below `floor`. Returns the first id that had never been reserved, and the first
/// of these.
pub async fn take_ids_in(txn: &mut txn::Transaction, floor: u32, count: u32) -> txn::Result<(u32, u32)> {
    let found = standby::get_at_primary(txn, keys::next_id()).await?;
    let unused = read_version(Some(found)).map_err(txn::Error::User)?;
    let unused = u32::try_from(unused)
        .map_err(|_| txn::Error::User(corrupt("the counter of ids is out of range")))?
        .max(FIRST_USER_ID);
    let first = unused.max(floor);
    let end = first.checked_add(count).ok_or_else(|| txn::Error::User(no_ids_left()))?;
    txn.put(keys::next_id(), keys::encode_u64(u64::from(end)).into())?;
    Ok((unused, first))
}

/// The error for a cluster that has used all ids.
pub fn no_ids_left() -> Error {
    Error::new(datum::error::sqlstate::PROGRAM_LIMIT_EXCEEDED, "no ids are left for new objects")
}

/// Gives a snapshot the statistics of a table, unless it has newer ones.
fn apply_statistics(snapshot: &mut Arc<Snapshot>, table: DescriptorId, statistics: &Arc<TableStatistics>) {
    let is_newer = snapshot.statistics(table).is_none_or(|known| known.taken < statistics.taken);
    if is_newer && snapshot.table_by_id(table).is_some() {
        let snapshot = Arc::make_mut(snapshot);
        snapshot.put_statistics(table, statistics.clone());
        snapshot.analyzed += 1;
    }
}

/// The two counters of versions, in key order. The leased one is the last.
pub(crate) fn version_keys() -> [Key; 2] {
    [keys::temporary_version(), keys::catalog_version()]
}

/// The newest version, from the values of [`version_keys`].
pub(crate) fn newest_version(counters: &[Option<bytes::Bytes>]) -> Result<u64> {
    counters.iter().flatten().try_fold(0_u64, |newest, bytes| Ok(newest.max(keys::decode_u64(bytes)?)))
}

fn read_version(bytes: Option<Option<bytes::Bytes>>) -> Result<u64> {
    match bytes.flatten() {
        Some(bytes) => keys::decode_u64(&bytes),
        None => Ok(0),
    }
}

/// The error for a DDL transaction that conflicts with another one.
pub fn changed_concurrently() -> Error {
    Error::new(
        datum::error::sqlstate::SERIALIZATION_FAILURE,
        "could not serialize access due to a concurrent change of the catalog",
    )
    .hint(txn::sql_error::SERIALIZABLE_HINT)
}

/// Before COMMIT of a transaction with DDL: waits for others that commit DDL, and returns the newest version. It is in
/// the read set, so the commit fails if it changes. Returns 55P03 if that takes longer than `wait`.
pub(crate) async fn lock_version_within(txn: &mut Transaction, wait: Duration) -> Result<u64> {
    let lock = LockOptions::new(LockStrength::Update, LockWait::Wait(wait));
    // The snapshot must move with the lock.
    txn.guard_all_reads();
    let (version, start) = (version_keys(), tokio::time::Instant::now());
    loop {
        let error = match after_wait(txn.get_for(&version, Read::LockingCheck(lock)).await, Some(lock)) {
            Ok(mut found) if planted::on(Bug::VersionUsedTwice) => return read_version(found.pop()),
            Ok(found) => return newest_version(&found),
            Err(error) => error,
        };
        // The intent of a large commit may stay for longer than a reader waits.
        let is_blocked = matches!(
            conflict_of(&error),
            Some(txn::Error::Conflict { key, blocker: Some(_), .. }) if version.contains(key)
        );
        if !is_blocked || start.elapsed() > wait {
            return Err(error);
        }
    }
}

/// The same for a transaction that no client can cancel. Returns 40001 after [`VERSION_WAIT_MAX`].
pub(crate) async fn lock_version(txn: &mut Transaction) -> Result<u64> {
    match lock_version_within(txn, VERSION_WAIT_MAX).await {
        Err(error) if error.code() == datum::error::sqlstate::LOCK_NOT_AVAILABLE => {
            Err(changed_concurrently())
        }
        locked => locked,
    }
}

/// After [`lock_version`]: publishes the changes as the version after this one, and returns the new version.
pub(crate) fn publish(txn: &mut Transaction, version: u64, changed: &BTreeSet<DescriptorId>) -> Result<u64> {
    publish_at(txn, keys::catalog_version(), version, changed)
}

/// The same with one of the [`version_keys`].
pub(crate) fn publish_at(
    txn: &mut Transaction,
    counter: Key,
    version: u64,
    changed: &BTreeSet<DescriptorId>,
) -> Result<u64> {
    let next = version + 1;
    txn.put(counter, keys::encode_u64(next).into())?;
    let ids: Vec<DescriptorId> = changed.iter().copied().collect();
    txn.put(keys::change(next), encoding::encode_change(&ids).into())?;
    if next > CHANGES_KEPT {
        txn.delete(keys::change(next - CHANGES_KEPT))?;
    }
    Ok(next)
}

/// The span that a transaction reads when it plans with a table.
pub fn read_span(table: DescriptorId) -> Span {
    Span::point(keys::descriptor(table))
}

/// Begins a transaction, and loads the catalog as of its snapshot.
pub async fn begin(stored: &StoredCatalog, options: TxnOptions) -> Result<(Transaction, Arc<Snapshot>)> {
    begin_with(stored, options, false).await
}

/// The same with exactly the temporary tables of that time, which costs a request.
pub(crate) async fn begin_exactly(
    stored: &StoredCatalog,
    options: TxnOptions,
) -> Result<(Transaction, Arc<Snapshot>)> {
    begin_with(stored, options, true).await
}

async fn begin_with(
    stored: &StoredCatalog,
    options: TxnOptions,
    is_exact: bool,
) -> Result<(Transaction, Arc<Snapshot>)> {
    let is_present = options.read_at.or(options.stay_at).is_none();
    let mut attempts = stored.coordinator().attempts(RetryPolicy::at_once(BEGIN_MAX));
    loop {
        let connections = stored.coordinator().connections();
        let mut txn = stored.coordinator().wait_begin(options.clone()).await?;
        txn.begin_statement()?;
        let found = if is_exact { stored.exactly_at(&mut txn).await } else { stored.at(&mut txn).await };
        let failure = match &found {
            Err(error) => FailureKind::from(error),
            // The other nodes may have given this one up, and then its snapshot may lie below a commit that has waited (G1).
            Ok(_) if is_present && stored.coordinator().connections() != connections => {
                FailureKind::Conflict(None)
            }
            Ok(_) => return Ok((txn, found?)),
        };
        if !attempts.retry_after(failure).await {
            return Ok((txn, found?));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_counters_of_versions_keep_their_bytes() {
        assert_eq!(
            version_keys().map(|key| key.as_bytes().to_vec()),
            [b"\x02ch".to_vec(), b"\x02cv".to_vec()]
        );
        let counter = |version: u8| Some(bytes::Bytes::from(vec![1, 0, 0, 0, 0, 0, 0, 0, version]));
        for counters in [[None, counter(7)], [counter(6), counter(7)], [counter(7), counter(6)]] {
            assert_eq!(newest_version(&counters).unwrap(), 7);
        }
    }
}
