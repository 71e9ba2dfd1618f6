//! Compares the secondary indexes of a table with its rows, at one timestamp.
//!
//! ```text
//!   rows ──► the entries that they should have ──► sum of hashes ─┐ equal: done
//!   index ──────────────────────────────────────► sum of hashes ─┴ not equal: look up each entry, and each row
//! ```
//!
//! So an intact table costs one scan of each index, and one page of memory. Only the lookups report problems: an entry
//! that an older version wrote may have other bytes and still be right.
//!
//! The sums of parts add up. So several nodes can compute them ([`parts_of_check`], [`sum_part`]).

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use base::{Key, NodeId, Span, Timestamp};
use bytes::Bytes;
use catalog::{
    DescriptorId, IndexId, IndexLayout, IndexState, SessionCatalog, Snapshot, TableDescriptor, TableLayout,
};
use datum::row::Decoder;
use datum::{Datum, Result};
use exec_state::basics::error::from_txn;
use exec_state::basics::key_sums::hash;
pub use exec_state::basics::key_sums::{CheckPart, PartSums};
use exec_state::basics::table_key::TableKey;
use exec_state::node::Node;
use exec_state::node::range_parts::RangeMap;
use exec_state::transaction::Tx;
use proto::BoxFuture;
use sql_eval::EvalContext;
use txn::{OwnWrites, Read, ScanOptions};

use crate::dml::RowWriter;

/// Further problems of a table are only counted.
const PROBLEMS_MAX: usize = 100;

base::threshold! {
    /// The size of a page when a table is compared with its indexes.
    PAGE_BYTES: u64 = 256 << 10, Bytes "check.page_bytes", drawn 512..=(8 << 10);
    /// The rows that the check of an index looks up at once. The rows of a page of small entries can be large.
    LOOKUPS_MAX: usize = 256, Count "check.lookups", drawn 4..=32;
}

/// A table with secondary indexes or shards.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IndexedTable {
    /// Its id.
    pub id: u32,
    /// `database.schema.table`.
    pub name: String,
}

/// The result for one table.
#[derive(Clone, Debug, Default)]
pub struct IndexCheck {
    /// The number of rows.
    pub rows: u64,
    /// The first problems.
    pub problems: Vec<Problem>,
    /// The number of all problems.
    pub count: u64,
}

/// A difference between an index and its table.
#[derive(Clone, Debug)]
pub struct Problem {
    /// The name of the index.
    pub index: String,
    /// What is wrong.
    pub kind: ProblemKind,
    /// The key of the entry.
    pub key: Key,
    /// The values of the entry's key, and of the primary key of its row if they are known, for people.
    pub values: String,
}

/// The kinds of [`Problem`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProblemKind {
    /// A row has no entry.
    Missing,
    /// An entry has no row, or its row should not have this entry.
    Dangling,
    /// The entry of a row has other values than the row. In a unique index it may belong to another row.
    Wrong,
    /// A row or an entry cannot be decoded.
    Unreadable,
}

impl ProblemKind {
    /// The name, for people.
    pub fn name(self) -> &'static str {
        match self {
            ProblemKind::Missing => "missing entry",
            ProblemKind::Dangling => "dangling entry",
            ProblemKind::Wrong => "wrong entry",
            ProblemKind::Unreadable => "unreadable entry",
        }
    }
}

/// The tables of all databases that have secondary indexes or shards, in the order of their ids.
///
/// # Errors
/// If the catalog cannot be read.
pub fn indexed_tables(node: &Node) -> BoxFuture<'_, Result<Vec<IndexedTable>>> {
    Box::pin(async move {
        let (_, snapshot) = node.read_now().await?;
        let mut all = Vec::new();
        for database in snapshot.databases() {
            for table in snapshot.tables(database.id).filter(|table| {
                table.indexes.len() > 1 || table.sharding.is_some() || table.region_column().is_some()
            }) {
                let schema = snapshot.schema_by_id(table.schema).map_or("", |schema| &schema.name);
                all.push(IndexedTable {
                    id: table.id.0,
                    name: format!("{}.{schema}.{}", database.name, table.name),
                });
            }
        }
        all.sort_by_key(|table| table.id);
        Ok(all)
    })
}

/// The objects that keep the meaning of version 0.2.0, each with the name of its database.
///
/// # Errors
/// If the catalog cannot be read.
pub fn legacy_objects(node: &Node) -> BoxFuture<'_, Result<Vec<(String, system_views::LegacyObject)>>> {
    Box::pin(async move {
        let (_, snapshot) = node.read_now().await?;
        let mut all = Vec::new();
        for database in snapshot.databases() {
            let catalog = SessionCatalog::new(snapshot.clone(), database.id, &database.owner, "public", None);
            let objects = system_views::legacy_objects(&catalog);
            all.extend(objects.into_iter().map(|object| (database.name.clone(), object)));
        }
        Ok(all)
    })
}

/// Compares the indexes of a table with its rows. A table that was dropped has no problems. `bytes_per_second`
/// limits the scans; 0 means no limit.
///
/// # Errors
/// If a range cannot be read, or an expression of an index fails. The message may contain values of rows.
pub fn check_indexes(node: &Node, table: u32, bytes_per_second: u64) -> BoxFuture<'_, Result<IndexCheck>> {
    Box::pin(async move {
        let (tx, snapshot) = node.read_now().await?;
        let Some((catalog, layout)) = bind(snapshot, table)? else { return Ok(IndexCheck::default()) };
        let mut check = Checker::new(tx, catalog, &layout, bytes_per_second);
        let indexes = checked_indexes(&layout);
        let expected = check.expected_sums(&indexes, layout.primary.spans().into()).await?;
        for (index, expected) in indexes.into_iter().zip(expected) {
            if check.stored_sum(index.layout().spans().into()).await? != expected {
                check.find_missing(index).await?;
                check.find_dangling(index).await?;
            }
        }
        Ok(check.found)
    })
}

/// A timestamp, and the parts of a table's comparison at that time, each with its leaseholder.
///
/// # Errors
/// If the catalog or the list of ranges cannot be read.
pub fn parts_of_check(
    node: &Node,
    table: u32,
    bytes_per_second: u64,
) -> BoxFuture<'_, Result<(Timestamp, Vec<(Option<NodeId>, CheckPart)>)>> {
    Box::pin(async move {
        let (tx, snapshot) = node.read_now().await?;
        let read_ts = tx.read_ts();
        let Some((_, layout)) = bind(snapshot, table)? else { return Ok((read_ts, Vec::new())) };
        let mut ids = vec![layout.table.indexes[0].id];
        ids.extend(checked_indexes(&layout).into_iter().map(StoredIndex::id));
        let mut parts = Vec::new();
        for index in ids {
            let spans = layout.table.index_spans(index).to_vec();
            let ranges = RangeMap::around(node, &spans).await?;
            for part in ranges.divide(spans) {
                parts.push((
                    part.leaseholder,
                    CheckPart { table, index, spans: part.spans, read_ts, bytes_per_second },
                ));
            }
        }
        Ok((read_ts, parts))
    })
}

/// Reads one part. Any node can do that, but only at its leaseholder do no rows travel.
///
/// # Errors
/// As [`check_indexes`].
pub fn sum_part<'a>(node: &'a Node, part: &'a CheckPart) -> BoxFuture<'a, Result<PartSums>> {
    Box::pin(async move {
        let (tx, snapshot) = node.read_at(part.read_ts).await?;
        let Some((catalog, layout)) = bind(snapshot, part.table)? else { return Ok(PartSums::default()) };
        let mut check = Checker::new(tx, catalog, &layout, part.bytes_per_second);
        let spans = VecDeque::from(part.spans.clone());
        // A key names its index, so one sum serves all indexes.
        let balance = if part.index == layout.table.indexes[0].id {
            check
                .expected_sums(&checked_indexes(&layout), spans)
                .await?
                .into_iter()
                .fold(0, u128::wrapping_add)
        } else {
            check.stored_sum(spans).await?.wrapping_neg()
        };
        Ok(PartSums { rows: check.found.rows, damaged_rows: check.found.count, balance })
    })
}

/// `None` if the table is gone, or stores nothing.
fn bind(snapshot: Arc<Snapshot>, table: u32) -> Result<Option<(SessionCatalog, TableLayout)>> {
    let table = snapshot.table_by_id(DescriptorId(table)).filter(|table| !table.indexes.is_empty()).cloned();
    let Some(table) = table else { return Ok(None) };
    let catalog = SessionCatalog::new(snapshot, table.database, &table.owner, "public", None);
    let layout = TableLayout::new(&table, |index| sql::bind_index(&table, index, &catalog))?;
    Ok(Some((catalog, layout)))
}

fn checked_indexes(layout: &TableLayout) -> Vec<StoredIndex<'_>> {
    let ordered = layout.secondary.iter().filter(|index| index.state == IndexState::Public);
    let all = ordered.map(StoredIndex::Ordered).chain(layout.inverted.iter().map(StoredIndex::Inverted));
    all.filter(|index| !index.calls_routine()).collect()
}

/// The check of one table.
struct Checker<'a> {
    tx: Tx,
    catalog: SessionCatalog,
    table: &'a TableDescriptor,
    layout: &'a TableLayout,
    rows: Decoder,
    bytes_per_second: u64,
    found: IndexCheck,
}

impl<'a> Checker<'a> {
    fn new(tx: Tx, catalog: SessionCatalog, layout: &'a TableLayout, bytes_per_second: u64) -> Checker<'a> {
        let rows = layout.primary.decoder(None);
        Checker {
            tx,
            catalog,
            table: &layout.table,
            layout,
            rows,
            bytes_per_second,
            found: IndexCheck::default(),
        }
    }

    /// For each index, the sum of the hashes of the entries that the rows should have.
    async fn expected_sums(
        &mut self,
        indexes: &[StoredIndex<'_>],
        mut scan: VecDeque<Span>,
    ) -> Result<Vec<u128>> {
        let mut sums = vec![0_u128; indexes.len()];
        while let Some(page) = self.next_page(&mut scan).await? {
            for (key, value) in page {
                self.found.rows += 1;
                let Some(row) = decode(&self.rows, &key, &value) else {
                    self.report(0, ProblemKind::Unreadable, key, None);
                    continue;
                };
                // A scan finds a row in the wrong shard, but a read by its key does not.
                if self.layout.primary.shards.is_some()
                    && self.layout.row_key(&row).ok().as_ref() != Some(&key)
                {
                    self.report(0, ProblemKind::Wrong, key, None);
                }
                for (index, sum) in indexes.iter().zip(&mut sums) {
                    for (key, value) in index.entries(&row)? {
                        *sum = sum.wrapping_add(hash(&key, &value));
                    }
                }
            }
        }
        Ok(sums)
    }

    async fn stored_sum(&mut self, mut scan: VecDeque<Span>) -> Result<u128> {
        let mut sum = 0_u128;
        while let Some(page) = self.next_page(&mut scan).await? {
            sum = page.iter().fold(sum, |sum, (key, value)| sum.wrapping_add(hash(key, value)));
        }
        Ok(sum)
    }

    /// Looks up the entry of each row.
    async fn find_missing(&mut self, index: StoredIndex<'_>) -> Result<()> {
        let (entries, mut scan) = (index.layout().decoder(None), self.scan(self.table.indexes[0].id));
        while let Some(page) = self.next_page(&mut scan).await? {
            let mut expected = Vec::with_capacity(page.len());
            for (key, value) in page {
                let Some(row) = decode(&self.rows, &key, &value) else { continue };
                expected.extend(index.entries(&row)?.into_iter().map(|entry| (key.clone(), entry)));
            }
            let stored = self.get(expected.iter().map(|(_, (key, _))| key.clone()).collect()).await?;
            for ((row_key, (key, value)), stored) in expected.into_iter().zip(stored) {
                let kind = match stored.map(|stored| decode(&entries, &key, &stored)) {
                    None => ProblemKind::Missing,
                    Some(Some(stored)) if index.layout().encode_value(&stored)? != value => {
                        ProblemKind::Wrong
                    }
                    // `find_dangling` reports entries that cannot be decoded.
                    Some(_) => continue,
                };
                self.report(index.position(), kind, key, Some(&row_key));
            }
        }
        Ok(())
    }

    /// Looks up the row of each entry.
    async fn find_dangling(&mut self, index: StoredIndex<'_>) -> Result<()> {
        let (entries, mut scan) = (index.layout().decoder(None), self.scan(index.id()));
        while let Some(page) = self.next_page(&mut scan).await? {
            let mut wanted = Vec::with_capacity(page.len());
            for (key, value) in page {
                match decode(&entries, &key, &value).and_then(|entry| self.layout.row_key(&entry).ok()) {
                    Some(row_key) => wanted.push((key, row_key)),
                    None => self.report(index.position(), ProblemKind::Unreadable, key, None),
                }
            }
            for wanted in wanted.chunks(LOOKUPS_MAX.get()) {
                let rows = self.get(wanted.iter().map(|(_, row_key)| row_key.clone()).collect()).await?;
                for ((key, row_key), row) in wanted.iter().zip(rows) {
                    let belongs = match row.map(|row| decode(&self.rows, row_key, &row)) {
                        None => false,
                        Some(Some(row)) => index.entries(&row)?.iter().any(|(own, _)| own == key),
                        // `expected_sums` has reported the row.
                        Some(None) => true,
                    };
                    if !belongs {
                        self.report(index.position(), ProblemKind::Dangling, key.clone(), Some(row_key));
                    }
                }
            }
        }
        Ok(())
    }

    /// The spans that a scan of an index has to read.
    fn scan(&self, index: IndexId) -> VecDeque<Span> {
        self.table.index_spans(index).to_vec().into()
    }

    async fn next_page(&mut self, scan: &mut VecDeque<Span>) -> Result<Option<Vec<(Key, Bytes)>>> {
        if scan.is_empty() {
            return Ok(None);
        }
        let options = ScanOptions { byte_limit: PAGE_BYTES.get(), untracked: true, ..ScanOptions::default() };
        let page =
            self.tx.uncounted_scans().next_rows(scan, &options).await.map_err(|error| from_txn(&error))?;
        if self.bytes_per_second > 0 {
            let bytes: usize = page.iter().map(|(key, value)| key.as_bytes().len() + value.len()).sum();
            tokio::time::sleep(Duration::from_secs_f64(bytes as f64 / self.bytes_per_second as f64)).await;
        }
        Ok(Some(page))
    }

    async fn get(&mut self, keys: Vec<Key>) -> Result<Vec<Option<Bytes>>> {
        if keys.is_empty() {
            Ok(Vec::new())
        } else {
            self.tx.get(&keys, Read::Untracked(OwnWrites::BeforeStatement)).await
        }
    }

    /// `position` is that of the index in the table's descriptor.
    fn report(&mut self, position: usize, kind: ProblemKind, key: Key, row_key: Option<&Key>) {
        self.found.count += 1;
        if self.found.problems.len() >= PROBLEMS_MAX {
            return;
        }
        let settings = EvalContext::none().settings();
        let text = |key: &Key| TableKey::decode(key, &self.catalog).and_then(|key| key.text(settings));
        let mut values = text(&key).unwrap_or_else(|| key.to_string());
        if let Some(row) = row_key.and_then(text) {
            values = format!("{values} for the row {row}");
        }
        let index = self.table.indexes[position].name.clone();
        self.found.problems.push(Problem { index, kind, key, values });
    }
}

/// An index that stores entries.
#[derive(Clone, Copy)]
enum StoredIndex<'a> {
    Ordered(&'a IndexLayout),
    Inverted(&'a catalog::InvertedLayout),
}

impl<'a> StoredIndex<'a> {
    fn id(self) -> IndexId {
        match self {
            StoredIndex::Ordered(index) => index.id,
            StoredIndex::Inverted(index) => index.id,
        }
    }

    /// Whether it calls a user's function. That needs a session, so such an index is not checked.
    fn calls_routine(self) -> bool {
        match self {
            StoredIndex::Ordered(index) => {
                index.exprs.iter().chain(&index.predicate).any(sql_eval::Expr::calls_routine)
            }
            StoredIndex::Inverted(index) => index
                .keys
                .iter()
                .map(|(key, _)| key)
                .chain(&index.predicate)
                .any(sql_eval::Expr::calls_routine),
        }
    }

    fn position(self) -> usize {
        match self {
            StoredIndex::Ordered(index) => index.position,
            StoredIndex::Inverted(index) => index.position,
        }
    }

    fn layout(self) -> &'a datum::RowLayout {
        match self {
            StoredIndex::Ordered(index) => &index.layout,
            StoredIndex::Inverted(index) => &index.layout,
        }
    }

    /// The entries of a row. The expressions of an index are immutable, so they need no session.
    fn entries(self, row: &[Datum]) -> Result<Vec<(Key, Bytes)>> {
        let eval = EvalContext::none();
        match self {
            StoredIndex::Ordered(index) => Ok(RowWriter::entry(index, row, &eval)?
                .into_iter()
                .map(|entry| (entry.key, entry.value))
                .collect()),
            StoredIndex::Inverted(index) => crate::dml::inverted::entries(index, row, &eval),
        }
    }
}

fn decode(decoder: &Decoder, key: &Key, value: &[u8]) -> Option<Vec<Datum>> {
    let mut row = Vec::with_capacity(decoder.width());
    decoder.decode(key.as_bytes(), value, &mut row).ok().map(|()| row)
}
