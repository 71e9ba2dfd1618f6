//! [`Window`]: all versions of a stream in some cells, sorted by their commits.
//!
//! A window may be as long as the backlog, because each one scans the ranges whose changed keys are not known. It is read
//! in two steps. The changes of descriptors say which tables are followed when (N4). Then their rows are exported.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};

use base::{Key, Timestamp, TxnId};
use bytes::Bytes;
use catalog::streams::notes::{Note, PartOf, TableEvent};
use catalog::streams::{Lsn, RowNote, notes};
use catalog::{ChangeOrder, DescriptorId, KeyOwner, Snapshot, corrupt, keys};
use datum::{Result, apart};
use futures::{StreamExt as _, TryStreamExt as _};
use parking_lot::Mutex;
use proto::BoxFuture;
use serde::{Deserialize, Serialize};
use txn::{ExportedVersion, TempRoom};

use crate::epoch::{Epoch, Selection};
use crate::history::History;
use crate::planted::{self, Bug};
use crate::sorter::Sorter;
use crate::spans::{self, ExportedKeys};
use crate::stages::Stages;
use crate::table::Table;

/// A window that is too large is given up for one that is so many times shorter.
const SHORTEN_BY: u64 = 4;
/// The disk must have so many times the size of a window free. Its reserve counts as free, and a sort may merge files.
const FREE_SPACE_FACTOR: u64 = 8;

base::threshold! {
    /// A window of a stream ends early after this many commits of DDL.
    DDL_COMMITS_MAX: usize = 4096, Count "streams.window_ddl_commits", drawn 1..=4;
    /// A window of a stream ends early when its versions of the catalog have this many tables together.
    MEMBERS_MAX: usize = 200_000, Count "streams.window_tables", drawn 1..=16;
    /// A window with more changes than this is read again as a shorter one, so that a backlog does not fill the disk.
    BYTES_MAX: u64 = 1 << 30, Bytes "streams.window_bytes", drawn (16 << 10)..=(1 << 20);
    /// The exports that a window of a stream runs at the same time.
    EXPORTS_AT_ONCE: usize = 8, Count "streams.exports_at_once", drawn 1..=4;
    /// The keys in a stream's first read of the previous versions of rows.
    OLD_ROWS_FIRST: usize = 256, Count "streams.old_rows_first", drawn 1..=16;
    /// The size that a stream's later reads of previous versions aim at, and its reads of large values.
    OLD_ROWS_BYTES: usize = 2 << 20, Bytes "streams.old_rows_bytes", drawn (1 << 10)..=(16 << 10);
}

/// What a transaction has done to a key.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct KeyChange {
    pub key: Key,
    /// The key of the old row, if that is another.
    pub moved_from: Option<Key>,
    pub old: Option<Bytes>,
    pub new: Option<Bytes>,
}

impl KeyChange {
    pub fn old_key(&self) -> &Key {
        self.moved_from.as_ref().unwrap_or(&self.key)
    }
}

/// A version of a row, and the value before it.
type RowVersion = (ExportedVersion, Option<Bytes>);

/// Where a reader stands, and what it follows there.
pub(crate) struct Frontier {
    /// A boundary.
    pub lsn: Lsn,
    database: DescriptorId,
    selection: Arc<dyn Selection>,
    is_for_slot: bool,
    epoch: Arc<Epoch>,
    /// Those of the epoch.
    spans: Vec<ExportedKeys>,
    /// The longest window that is worth a try.
    cells_max: u64,
}

/// The versions between two boundaries.
pub(crate) struct Window {
    /// The first one began before the window.
    epochs: Vec<Arc<Epoch>>,
    database: DescriptorId,
    pub selection: Arc<dyn Selection>,
    pub is_for_slot: bool,
    /// For a slot: those of each transaction that has changed rows after DDL.
    stages: BTreeMap<(Timestamp, TxnId), Arc<Stages>>,
    /// For [`Selection::note_load`].
    loads: Vec<(Timestamp, DescriptorId)>,
    sorter: Mutex<Sorter>,
    /// Whether it has more than one cell.
    is_divisible: bool,
    room: TempRoom,
    /// Only a large window asks for it, once.
    free_bytes: OnceLock<u64>,
}

impl Frontier {
    pub async fn at(
        lsn: Lsn,
        database: DescriptorId,
        selection: Arc<dyn Selection>,
        is_for_slot: bool,
        history: &History,
    ) -> Result<Frontier> {
        let catalog = history.catalog(lsn.snapshot()).await?;
        let tables = selection.tables(&catalog, database);
        let epoch = Arc::new(Epoch::new(Timestamp::ZERO, catalog, tables));
        let spans = spans_of(std::slice::from_ref(&epoch), database);
        Ok(Frontier { lsn, database, selection, is_for_slot, epoch, spans, cells_max: u64::MAX })
    }

    /// Makes the ranges list their changed keys from now on. So one window has to scan them, and not two.
    pub async fn announce(&self, now: Timestamp, history: &History) -> Result<()> {
        let announcing = self.spans.iter().map(|(span, _)| -> BoxFuture<'_, Result<()>> {
            let mut export = history.export(span.clone(), now, now);
            Box::pin(async move {
                while history.next_page(&mut export).await?.is_some() {}
                Ok(())
            })
        });
        together(announcing.collect()).await
    }

    /// Reads the next window, and moves to its end. That is `end`, or an earlier boundary.
    pub async fn advance(&mut self, end: Lsn, history: &History) -> Result<Window> {
        let (window, end) = loop {
            let longest = Lsn(self.lsn.0.saturating_add(self.cells_max.saturating_mul(Lsn::CELL))).cell();
            let (window, end) = self.read(end.min(longest), history).await?;
            if !window.is_overfull() {
                break (window, end);
            }
            self.cells_max = ((end.0 - self.lsn.0) / Lsn::CELL).div_ceil(SHORTEN_BY);
            history.metrics.windows_shortened.inc();
        };
        if window.fits(SHORTEN_BY) {
            self.cells_max = self.cells_max.saturating_mul(2);
        }
        for (commit_ts, table) in &window.loads {
            self.selection.note_load(*commit_ts, *table);
        }
        for epoch in window.epochs.iter().skip(1) {
            self.selection.note_catalog(epoch.since, &epoch.catalog);
        }
        if let [_, .., last] = &window.epochs[..] {
            self.spans = spans_of(std::slice::from_ref(last), self.database);
            self.epoch = last.clone();
        }
        self.lsn = end;
        Ok(window)
    }

    /// It stops early if the window is overfull.
    async fn read(&self, end: Lsn, history: &History) -> Result<(Window, Lsn)> {
        let (epochs, end, has_ddl) = self.epochs_until(end, history).await?;
        let mut window = Window {
            epochs,
            database: self.database,
            selection: self.selection.clone(),
            is_for_slot: self.is_for_slot,
            stages: BTreeMap::new(),
            loads: Vec::new(),
            sorter: Mutex::new(Sorter::new(history)),
            is_divisible: end > self.lsn.next_cell(),
            room: history.node.coordinator.settings().temp_room.clone(),
            free_bytes: OnceLock::new(),
        };
        let (after, upto) = (self.lsn.snapshot(), end.snapshot());
        if has_ddl {
            self.read_notes_of_ddl(&mut window, upto, history).await?;
        }
        let of_all = has_ddl.then(|| window.spans());
        let spans = of_all.as_ref().unwrap_or(&self.spans).iter();
        together(spans.map(|span| window.collect(span.clone(), after, upto, history)).collect()).await?;
        Ok((window, end))
    }

    /// Reads the notes that must be known before the rows are.
    async fn read_notes_of_ddl(&self, window: &mut Window, upto: Timestamp, history: &History) -> Result<()> {
        let span = if self.is_for_slot {
            PartOf::Catalog.span(self.database)
        } else {
            notes::table_events(self.database)
        };
        let mut export = history.export(span, self.lsn.snapshot(), upto);
        let mut by_commit: BTreeMap<(Timestamp, TxnId), BTreeSet<Key>> = BTreeMap::new();
        while let Some(page) = history.next_page(&mut export).await? {
            for version in page {
                by_commit.entry((version.commit_ts, version.txn)).or_default().insert(version.key);
            }
        }
        for ((commit_ts, txn), written) in by_commit {
            if let Some(before) = window.ordered_epoch(commit_ts) {
                let stages = Stages::new(&written, before.catalog.clone(), &*self.selection)?;
                window.stages.insert((commit_ts, txn), Arc::new(stages));
            }
            for key in &written {
                if let Some(Note::Table(table, TableEvent::Loaded)) = Note::decode(key)?
                    && !written.contains(&TableEvent::Rewritten.key(self.database, table))
                {
                    window.loads.push((commit_ts, table));
                }
            }
            admission::yield_point().await;
        }
        Ok(())
    }

    /// Also returns where the window ends, and whether it has DDL. A table that is created and dropped makes no epoch.
    async fn epochs_until(&self, mut end: Lsn, history: &History) -> Result<(Vec<Arc<Epoch>>, Lsn, bool)> {
        let mut export = history.export(keys::descriptors(), self.lsn.snapshot(), end.snapshot());
        let mut commits = BTreeSet::new();
        while let Some(page) = history.next_page(&mut export).await? {
            commits.extend(page.iter().map(|version| version.commit_ts));
            while commits.len() > DDL_COMMITS_MAX.get()
                && let Some(&last) = commits.last().filter(|last| Lsn::below(**last) > self.lsn)
            {
                end = end.min(Lsn::below(last));
                commits.remove(&last);
            }
        }
        let (mut epochs, mut members) = (vec![self.epoch.clone()], 0);
        let mut previous = self.epoch.catalog.clone();
        for &commit_ts in &commits {
            if commit_ts > end.snapshot() {
                break;
            }
            let catalog = history.catalog(commit_ts).await?;
            if !differs_in_temporary_objects_only(&previous, &catalog) {
                let tables = self.selection.tables(&catalog, self.database);
                let epoch = Epoch::new(commit_ts, catalog.clone(), tables);
                members += epoch.len();
                epochs.push(Arc::new(epoch));
            }
            if members > MEMBERS_MAX.get() {
                end = end.min(Lsn::above(commit_ts));
            }
            previous = catalog;
        }
        Ok((epochs, end, !commits.is_empty()))
    }
}

fn differs_in_temporary_objects_only(old: &Snapshot, new: &Snapshot) -> bool {
    old.changes_to(new).iter().all(|change| {
        change.old.is_none_or(|form| old.is_temporary(form))
            && change.new.is_none_or(|form| new.is_temporary(form))
    })
}

fn spans_of(epochs: &[Arc<Epoch>], database: DescriptorId) -> Vec<ExportedKeys> {
    let indexes = epochs.iter().flat_map(|epoch| epoch.indexes()).collect();
    let rows = epochs.last().map(|last| spans::covering(&indexes, &last.catalog));
    rows.into_iter().flatten().chain([(notes::span(database), None)]).collect()
}

async fn together(all: Vec<BoxFuture<'_, Result<()>>>) -> Result<()> {
    futures::stream::iter(all).buffer_unordered(EXPORTS_AT_ONCE.get()).try_collect().await
}

fn commit_and_storage(version: &ExportedVersion) -> (Timestamp, TxnId, u32) {
    (version.commit_ts, version.txn, KeyOwner::of(version.key.as_bytes()).map_or(0, |owner| owner.storage))
}

/// The number of the first versions whose large values are fetched together. It is at least one.
fn versions_in_part(versions: &[RowVersion]) -> usize {
    let mut bytes = 0_u64;
    let last = versions.iter().position(|(version, old)| {
        for value in version.value.iter().chain(old) {
            bytes = bytes.saturating_add(apart::referenced_bytes(value));
        }
        bytes >= OLD_ROWS_BYTES.get() as u64
    });
    last.map_or(versions.len(), |last| last + 1)
}

impl Window {
    fn is_overfull(&self) -> bool {
        self.is_divisible && !self.fits(1)
    }

    /// Whether a window of so many times its size may be sorted.
    fn fits(&self, times: u64) -> bool {
        let sorter = self.sorter.lock();
        let bytes = sorter.bytes() * times;
        let free_bytes = || *self.free_bytes.get_or_init(|| self.room.free_bytes());
        bytes <= BYTES_MAX.get()
            && (bytes <= sorter.memory_bytes() || bytes <= free_bytes() / FREE_SPACE_FACTOR)
    }

    /// The epoch of a commit timestamp.
    pub fn epoch_at(&self, commit_ts: Timestamp) -> &Arc<Epoch> {
        let after = self.epochs.partition_point(|epoch| epoch.since <= commit_ts);
        &self.epochs[if planted::on(Bug::CatalogOfWindow) { 0 } else { after.saturating_sub(1) }]
    }

    /// The epoch just before a commit, if that is read in the order of its statements. This depends on the history alone,
    /// so the positions of earlier commits stay what they were (SO4).
    pub fn ordered_epoch(&self, commit_ts: Timestamp) -> Option<&Arc<Epoch>> {
        let before = self.is_for_slot.then(|| self.epoch_at(commit_ts.prev()))?;
        matches!(before.catalog.change_order(self.database), ChangeOrder::Statements(_)).then_some(before)
    }

    pub fn stages(&self, commit_ts: Timestamp, txn: TxnId) -> Option<&Arc<Stages>> {
        self.stages.get(&(commit_ts, txn))
    }

    fn spans(&self) -> Vec<ExportedKeys> {
        let inner = self.stages.values().flat_map(|stages| stages.epochs());
        spans_of(&inner.chain(&self.epochs).cloned().collect::<Vec<_>>(), self.database)
    }

    /// Whether a version lies in a table that is followed at its commit, or at some step of its transaction.
    fn follows(&self, version: &ExportedVersion) -> bool {
        let epoch = self.ordered_epoch(version.commit_ts).unwrap_or_else(|| self.epoch_at(version.commit_ts));
        epoch.owner_of(&version.key).is_some()
            || self.stages(version.commit_ts, version.txn).is_some_and(|stages| stages.contains(&version.key))
    }

    /// The next version, in the order of commit timestamp, transaction, storage and key.
    pub fn pop(&self) -> Result<Option<(Timestamp, TxnId, KeyChange)>> {
        let Some((order, record)) = self.sorter.lock().pop()? else { return Ok(None) };
        let damaged = || corrupt("a temporary file of a change stream is damaged");
        let (commit_ts, rest) = order.as_bytes().split_first_chunk().ok_or_else(damaged)?;
        let (txn, rest) = rest.split_first_chunk().ok_or_else(damaged)?;
        let key = rest.get(size_of::<u32>()..).ok_or_else(damaged)?;
        let (old, new) = jobs::decode(&record)?;
        let change = KeyChange { key: Key::from(key), moved_from: None, old, new };
        Ok(Some((Timestamp::from_bytes(*commit_ts), TxnId::from_bytes(*txn), change)))
    }

    /// Adds the versions of a span. The old value of each is the next older version: in the window, or at its start.
    fn collect<'a>(
        &'a self,
        (span, filter): ExportedKeys,
        after: Timestamp,
        upto: Timestamp,
        history: &'a History,
    ) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let mut export = history.export(span, after, upto).only(filter);
            // The next page may have older versions of its key.
            let mut last: Option<ExportedVersion> = None;
            // The notes that follow a row have no old values to read.
            let mut row: Option<Key> = None;
            loop {
                let page = history.next_page(&mut export).await?;
                let (is_done, mut oldest) = (page.is_none(), Vec::new());
                let mut later: Vec<RowVersion> = Vec::new();
                for version in page.into_iter().flatten() {
                    match last.take() {
                        Some(newer) if newer.key == version.key => later.push((newer, version.value.clone())),
                        other => oldest.extend(other),
                    }
                    if version.key < keys::first_row() {
                        self.push(version, None)?;
                    } else if row.as_ref().is_some_and(|row| RowNote::belongs_to(&version.key, row)) {
                        if self.is_for_slot && self.follows(&version) {
                            self.push(version, None)?;
                        }
                    } else if self.follows(&version) {
                        row = Some(version.key.clone());
                        last = Some(version);
                    }
                }
                oldest.extend(last.take_if(|_| is_done));
                self.push_rows(later, history).await?;
                self.push_with_old_rows(oldest, after, history).await?;
                if is_done || self.is_overfull() {
                    return Ok(());
                }
                admission::yield_point().await;
            }
        })
    }

    /// A page of tombstones is small, but its old rows may be large. So each read learns their size from the last one.
    async fn push_with_old_rows(
        &self,
        versions: Vec<ExportedVersion>,
        read_ts: Timestamp,
        history: &History,
    ) -> Result<()> {
        let (mut versions, mut count) = (versions.into_iter(), OLD_ROWS_FIRST.get());
        while !versions.as_slice().is_empty() && !self.is_overfull() {
            let keys: Vec<Key> = versions.as_slice().iter().take(count).map(|it| it.key.clone()).collect();
            let rows = history.values(&keys, read_ts).await?;
            let bytes: usize = rows.iter().flatten().map(Bytes::len).sum();
            count = (OLD_ROWS_BYTES.get() * keys.len() / bytes.max(1)).clamp(1, 4 * keys.len());
            let pairs = rows.into_iter().zip(&mut versions).map(|(old, version)| (version, old)).collect();
            self.push_rows(pairs, history).await?;
        }
        Ok(())
    }

    /// Adds versions of rows with their large values. So all that is sorted is whole.
    async fn push_rows(&self, versions: Vec<RowVersion>, history: &History) -> Result<()> {
        let mut referring: Vec<RowVersion> = Vec::new();
        for (version, old) in versions {
            match version.value.iter().chain(&old).any(|value| apart::has_references(value)) {
                true => referring.push((version, old)),
                false => self.push(version, old)?,
            }
        }
        referring.sort_by_key(|(version, _)| commit_and_storage(version));
        let mut rest = referring.as_slice();
        while !rest.is_empty() && !self.is_overfull() {
            let (part, later) = rest.split_at(versions_in_part(rest));
            let runs = part.chunk_by(|a, b| commit_and_storage(&a.0) == commit_and_storage(&b.0));
            let fetching: Vec<BoxFuture<'_, Result<()>>> =
                runs.map(|run| self.push_whole(run, history)).collect();
            together(fetching).await?;
            rest = later;
        }
        Ok(())
    }

    /// For versions of one commit in one storage. The values of new rows are those at the commit, and those of old rows
    /// the ones just before it (LV1).
    fn push_whole<'a>(&'a self, run: &'a [RowVersion], history: &'a History) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let Some((first, _)) = run.first() else { return Ok(()) };
            let mut new_rows: Vec<(Key, Bytes)> = Vec::new();
            let mut old_rows: Vec<(Key, Bytes)> = Vec::new();
            for (version, old) in run {
                new_rows.extend(version.value.clone().map(|value| (version.key.clone(), value)));
                old_rows.extend(old.clone().map(|value| (version.key.clone(), value)));
            }
            for table in self.tables_of(first)? {
                history.fetch_values(&table, &mut new_rows, first.commit_ts).await?;
                history.fetch_values(&table, &mut old_rows, first.commit_ts.prev()).await?;
            }
            let mut new_rows = new_rows.into_iter();
            let mut old_rows = old_rows.into_iter();
            for (version, old) in run {
                let value = version.value.as_ref().and_then(|_| new_rows.next()).map(|row| row.1);
                let old = old.as_ref().and_then(|_| old_rows.next()).map(|row| row.1);
                self.push(ExportedVersion { value, ..version.clone() }, old)?;
            }
            Ok(())
        })
    }

    /// Each form of its table with which a version may be decoded. Columns that none of them has may have lost their values.
    fn tables_of(&self, version: &ExportedVersion) -> Result<Vec<Arc<Table>>> {
        let epoch = self.ordered_epoch(version.commit_ts).unwrap_or_else(|| self.epoch_at(version.commit_ts));
        let inner =
            self.stages(version.commit_ts, version.txn).into_iter().flat_map(|stages| stages.epochs());
        inner.chain([epoch]).filter_map(|epoch| Some(epoch.table(epoch.owner_of(&version.key)?))).collect()
    }

    fn push(&self, version: ExportedVersion, old: Option<Bytes>) -> Result<()> {
        // In the order of keys alone, the tables of a group would take turns in each shard.
        let (.., storage) = commit_and_storage(&version);
        let order = [
            &version.commit_ts.to_bytes()[..],
            &version.txn.to_bytes(),
            &storage.to_be_bytes(),
            version.key.as_bytes(),
        ]
        .concat();
        self.sorter.lock().push(order, jobs::encode(&(old, version.value)))
    }
}
