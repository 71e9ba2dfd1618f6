//! [`StoredBarriers`]: the barriers of table locks in the database.
//!
//! ```text
//!   02 c b <table> <class> <node> <process> <pid> <request>  ──►  format · mode
//! ```
//! The class is 1 if the mode keeps writers out, and 0 for SHARE UPDATE EXCLUSIVE. So the guard of a writer is two
//! spans: the table's class 1 before and after the keys of its own session. Its own barriers never conflict with it.
//!
//! Each change also raises the catalog's version. So a node reads the barriers once for each version, and the read
//! lease on the version covers the guards.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use base::encoding::{put_u32, put_u64, take_u8, take_u32, take_u64};
use base::{Key, NodeId, ProcessId, Span, Timestamp};
use catalog::keys;
use datum::error::sqlstate;
use datum::{Error, Result};
use parking_lot::Mutex;
use proto::BoxFuture;
use table_locks::{Barrier, Barriers, Mode, Owner, RequestId, conflict};
use txn::{FailureKind, RetryPolicy, Transaction, TxnOptions};

use crate::basics::error::{corrupt, from_commit};
use crate::node::stored_catalog::{self, StoredCatalog};

const FORMAT: u8 = 1;
/// The modes of barriers, by their stored number.
const MODES: [Mode; 5] = [
    Mode::ShareUpdateExclusive,
    Mode::Share,
    Mode::ShareRowExclusive,
    Mode::Exclusive,
    Mode::AccessExclusive,
];
/// A change is repeated after an unknown outcome too: a late commit of that attempt fails at the catalog's version.
const RETRIES: RetryPolicy =
    RetryPolicy { also_after: &[FailureKind::UnknownOutcome], ..RetryPolicy::at_once(16) };

base::threshold! {
    /// The versions of the catalog whose barriers a node remembers.
    VERSIONS_KEPT: usize = 4, Count "cache.barrier_versions", drawn 1..=3;
}

/// The barriers in the database, and those that this node has read.
pub(crate) struct StoredBarriers {
    catalog: Arc<StoredCatalog>,
    /// The newest version that is known to have no barrier. Most statements need nothing else.
    free_version: AtomicU64,
    known: Mutex<VecDeque<(u64, Arc<[Barrier]>)>>,
}

impl StoredBarriers {
    pub fn new(catalog: Arc<StoredCatalog>) -> StoredBarriers {
        StoredBarriers { catalog, free_version: AtomicU64::new(0), known: Mutex::default() }
    }

    /// Whether this node knows that a table has no barrier in this version of the catalog.
    pub fn is_known_free(&self, version: u64, table: u32) -> bool {
        self.free_version.load(Ordering::Relaxed) == version
            || self.of_version(version).is_some_and(|all| all.iter().all(|barrier| barrier.table != table))
    }

    /// Whether this node knows that no barrier keeps a session from writing a relation in this version of the catalog.
    pub fn is_known_to_admit(&self, version: u64, owner: Owner, relation: u32) -> bool {
        let stops = |barrier: &Barrier| barrier.stops(owner, relation, Mode::RowExclusive);
        self.free_version.load(Ordering::Relaxed) == version
            || self.of_version(version).is_some_and(|all| !all.iter().any(stops))
    }

    /// The barriers at a timestamp, at which the catalog has this version.
    pub async fn at(&self, version: u64, read_ts: Timestamp) -> Result<Arc<[Barrier]>> {
        if let Some(known) = self.of_version(version) {
            return Ok(known);
        }
        let mut txn = self.catalog.coordinator().read_at(read_ts).await?;
        let all: Arc<[Barrier]> = read_all(&mut txn).await?.into();
        // The catalog of a transaction with DDL does not go back with the snapshot of a cursor.
        let version = self.catalog.at(&mut txn).await?.shared_version;
        let mut known = self.known.lock();
        if known.iter().all(|(other, _)| *other != version) {
            known.push_front((version, all.clone()));
            known.truncate(VERSIONS_KEPT.get());
        }
        if all.is_empty() {
            self.free_version.fetch_max(version, Ordering::Relaxed);
        }
        Ok(all)
    }

    /// The barriers after all commits so far.
    pub async fn now(&self) -> Result<Vec<Barrier>> {
        read_all(&mut self.begin(TxnOptions { read_only: true, ..TxnOptions::default() }).await?).await
    }

    fn of_version(&self, version: u64) -> Option<Arc<[Barrier]>> {
        self.known.lock().iter().find(|(known, _)| *known == version).map(|(_, all)| all.clone())
    }

    async fn begin(&self, options: TxnOptions) -> Result<Transaction> {
        let begun = self.catalog.coordinator().wait_begin(options).await;
        let mut txn = begun?;
        txn.begin_statement()?;
        Ok(txn)
    }

    /// Sets and lifts barriers. Returns one that stops a new one; then nothing has changed.
    async fn change(&self, set: &[Barrier], lift: &[Barrier]) -> Result<Option<Barrier>> {
        match self.catalog.coordinator().repeat(RETRIES, || self.try_change(set, lift)).await {
            Err(error) if RETRIES.repeats(FailureKind::from(&error)) => {
                let message = "could not store a lock on a table";
                Err(Error::new(sqlstate::CANNOT_CONNECT_NOW, message).detail(error.to_string()))
            }
            done => done,
        }
    }

    async fn try_change(&self, set: &[Barrier], lift: &[Barrier]) -> Result<Option<Barrier>> {
        let mut txn = self.begin(TxnOptions::default()).await?;
        let version = stored_catalog::lock_version(&mut txn).await?;
        let standing = read_all(&mut txn).await?;
        let stops = |other: &&Barrier| set.iter().any(|new| other.stops(new.id.owner, new.table, new.mode));
        if let Some(other) = standing.iter().find(stops) {
            return Ok(Some(*other));
        }
        for barrier in set.iter().filter(|barrier| !standing.contains(barrier)) {
            let mode = MODES.iter().position(|mode| *mode == barrier.mode);
            let mode = mode.ok_or_else(|| Error::internal("a weak lock has no barrier"))?;
            txn.put(key(barrier), vec![FORMAT, mode as u8].into())?;
        }
        for barrier in lift.iter().filter(|barrier| standing.contains(barrier)) {
            txn.delete(key(barrier))?;
        }
        if txn.has_writes() {
            stored_catalog::publish(&mut txn, version, &BTreeSet::new())?;
            txn.commit().await.map_err(from_commit)?;
        }
        Ok(None)
    }
}

impl Barriers for StoredBarriers {
    fn set<'a>(&'a self, barriers: &'a [Barrier]) -> BoxFuture<'a, Result<Option<Barrier>>> {
        Box::pin(self.change(barriers, &[]))
    }

    fn lift<'a>(&'a self, barriers: &'a [Barrier]) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move { self.change(&[], barriers).await.map(drop) })
    }
}

async fn read_all(txn: &mut Transaction) -> Result<Vec<Barrier>> {
    let rows = txn.scan_now(Span::prefix(keys::barriers())).await?;
    let unknown = || corrupt("the barrier of a table lock has an unknown format");
    rows.iter().map(|(key, value)| decode(key, value).ok_or_else(unknown)).collect()
}

/// All barriers that keep writers out of a table, without those of one session.
pub(crate) fn guard_spans(table: u32, owner: Owner) -> [Span; 2] {
    let all = Span::prefix(Key::from(prefix(table, true)));
    let own = Span::prefix(Key::from(owner_prefix(table, true, owner)));
    [Span::new(all.start, own.start), Span::new(own.end, all.end)]
}

/// The span of one barrier.
pub(crate) fn span(barrier: &Barrier) -> Span {
    Span::point(key(barrier))
}

fn prefix(table: u32, stops_writers: bool) -> Vec<u8> {
    let mut key = keys::barriers().as_bytes().to_vec();
    put_u32(&mut key, table);
    key.push(u8::from(stops_writers));
    key
}

fn owner_prefix(table: u32, stops_writers: bool, owner: Owner) -> Vec<u8> {
    let mut key = prefix(table, stops_writers);
    put_u64(&mut key, owner.node.0);
    put_u64(&mut key, owner.process.0);
    put_u32(&mut key, owner.pid as u32);
    key
}

fn key(barrier: &Barrier) -> Key {
    let mut key = owner_prefix(barrier.table, conflict(barrier.mode, Mode::RowExclusive), barrier.id.owner);
    put_u64(&mut key, barrier.id.number);
    Key::from(key)
}

fn decode(stored: &Key, value: &[u8]) -> Option<Barrier> {
    let [FORMAT, mode] = value else { return None };
    let rest = &mut stored.as_bytes().strip_prefix(keys::barriers().as_bytes())?;
    let (table, _class) = (take_u32(rest).ok()?, take_u8(rest).ok()?);
    let (node, process) = (NodeId(take_u64(rest).ok()?), ProcessId(take_u64(rest).ok()?));
    let owner = Owner { node, process, pid: take_u32(rest).ok()? as i32 };
    let id = RequestId { owner, number: take_u64(rest).ok()? };
    let barrier = Barrier { id, table, mode: *MODES.get(usize::from(*mode))? };
    (key(&barrier) == *stored).then_some(barrier)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn barrier(table: u32, pid: i32, mode: Mode) -> Barrier {
        let owner = Owner { node: NodeId(2), process: ProcessId(7), pid };
        Barrier { id: RequestId { owner, number: 9 }, table, mode }
    }

    #[test]
    fn a_barrier_survives_encoding() {
        let share = barrier(20_000, 255, Mode::Share);
        let stored =
            b"\x02cb\0\0\x4e\x20\x01\0\0\0\0\0\0\0\x02\0\0\0\0\0\0\0\x07\0\0\0\xff\0\0\0\0\0\0\0\x09";
        assert_eq!(key(&share).as_bytes(), stored);
        assert_eq!(decode(&key(&share), &[FORMAT, 1]), Some(share));
        // The class of the key does not fit the mode 0.
        for value in [&[][..], &[FORMAT], &[FORMAT, 0], &[FORMAT, 5], &[2, 1], &[FORMAT, 1, 0]] {
            assert_eq!(decode(&key(&share), value), None, "{value:?}");
        }
        assert_eq!(decode(&key(&share).next(), &[FORMAT, 1]), None);
    }

    #[test]
    fn a_guard_covers_the_barriers_of_others_that_keep_writers_out() {
        let own = barrier(20_000, 255, Mode::Exclusive);
        let spans = guard_spans(own.table, own.id.owner);
        let covers = |barrier: Barrier| spans.iter().any(|span| span.contains(key(&barrier).as_bytes()));
        assert!(covers(barrier(20_000, 254, Mode::Share)));
        assert!(covers(barrier(20_000, 256, Mode::AccessExclusive)));
        assert!(!covers(own));
        assert!(!covers(barrier(20_000, 256, Mode::ShareUpdateExclusive)));
        assert!(!covers(barrier(20_001, 256, Mode::Share)));
    }
}
