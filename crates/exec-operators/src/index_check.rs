//! Compares the secondary indexes and the large values of a table with its rows, at one timestamp.
//!
//! ```text
//!   rows ──► the entries that they should have ──► sum of hashes ─┐ equal: done
//!   index ──────────────────────────────────────► sum of hashes ─┴ not equal: look up each entry, and each row
//! ```
//!
//! So an intact table costs one scan of each index, and one page of memory. Only the lookups report problems: an entry
//! that an older version wrote may have other bytes and still be right.
//!
//! Large values are compared like entries. A row's reference stands for the value that it should have.
//!
//! The sums of parts add up. So several nodes can compute them ([`parts_of_check`], [`sum_part`]).

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use base::{Key, NodeId, Span, Timestamp};
use bytes::Bytes;
use catalog::{
    DescriptorId, IndexId, IndexLayout, IndexState, SessionCatalog, Snapshot, TableDescriptor, TableLayout,
};
use datum::apart::{self, Reference};
use datum::error::sqlstate;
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
use sql_eval::{EvalContext, Expr};
use txn::{OwnWrites, Read, ScanOptions, WantedValues};

use crate::dml::RowWriter;

/// Further problems of a table are only counted.
const PROBLEMS_MAX: usize = 100;
const READ: Read = Read::Untracked(OwnWrites::BeforeStatement);

base::threshold! {
    /// The size of a page when a table is compared with its indexes.
    PAGE_BYTES: u64 = 256 << 10, Bytes "check.page_bytes", drawn 512..=(8 << 10);
    /// The rows that the check of an index looks up at once. The rows of a page of small entries can be large.
    LOOKUPS_MAX: usize = 256, Count "check.lookups", drawn 4..=32;
}

/// A table with secondary indexes, shards, or columns that may have large values.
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
    /// A row refers to a large value that does not exist.
    MissingValue,
    /// No row refers to a large value.
    DanglingValue,
    /// A large value is not the one that its row refers to.
    WrongValue,
}

impl ProblemKind {
    /// The name, for people.
    pub fn name(self) -> &'static str {
        match self {
            ProblemKind::Missing => "missing entry",
            ProblemKind::Dangling => "dangling entry",
            ProblemKind::Wrong => "wrong entry",
            ProblemKind::Unreadable => "unreadable entry",
            ProblemKind::MissingValue => "missing value",
            ProblemKind::DanglingValue => "dangling value",
            ProblemKind::WrongValue => "wrong value",
        }
    }
}

/// The tables of all databases that are an [`IndexedTable`], in the order of their ids.
///
/// # Errors
/// If the catalog cannot be read.
pub fn indexed_tables(node: &Node) -> BoxFuture<'_, Result<Vec<IndexedTable>>> {
    Box::pin(async move {
        let (_, snapshot) = node.read_now().await?;
        let mut all = Vec::new();
        for database in snapshot.databases() {
            for table in snapshot.tables(database.id).filter(|table| {
                let has_values = !table.is_partitioned() && table.value_indexes().next().is_some();
                has_values
                    || table.indexes.len() > 1
                    || table.sharding.is_some()
                    || table.region_column().is_some()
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
        let (expected, of_values) = check.expected_sums(&indexes, layout.primary.spans().into()).await?;
        let values = check.scan_values();
        if check.stored_sum(values).await? != of_values {
            check.find_missing_values().await?;
            check.find_dangling_values().await?;
        }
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
        ids.extend(layout.table.value_indexes());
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
            let (of_indexes, of_values) = check.expected_sums(&checked_indexes(&layout), spans).await?;
            of_indexes.into_iter().fold(of_values, u128::wrapping_add)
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
    /// Only the large values that an index reads are fetched for its entries.
    indexed_values: WantedValues,
    bytes_per_second: u64,
    found: IndexCheck,
}

impl<'a> Checker<'a> {
    fn new(tx: Tx, catalog: SessionCatalog, layout: &'a TableLayout, bytes_per_second: u64) -> Checker<'a> {
        let rows = layout.primary.decoder(None);
        let descriptors = checked_indexes(layout).into_iter().map(|it| &layout.table.indexes[it.position()]);
        let indexed: BTreeSet<usize> = descriptors.flat_map(|index| layout.index_inputs(index)).collect();
        let others: Vec<usize> = layout.apart.iter().copied().filter(|at| !indexed.contains(at)).collect();
        Checker {
            tx,
            catalog,
            table: &layout.table,
            layout,
            rows,
            indexed_values: WantedValues::new(&layout.primary, |_| true, &others),
            bytes_per_second,
            found: IndexCheck::default(),
        }
    }

    /// For each index, the sum of the hashes of the entries that the rows should have. Then that of their large values.
    async fn expected_sums(
        &mut self,
        indexes: &[StoredIndex<'_>],
        mut scan: VecDeque<Span>,
    ) -> Result<(Vec<u128>, u128)> {
        let mut sums = vec![0_u128; indexes.len()];
        let mut of_values = 0_u128;
        while let Some(mut page) = self.next_page(&mut scan).await? {
            for (key, reference) in self.references(&page) {
                of_values = of_values.wrapping_add(hash(&key, &reference.to_bytes()));
            }
            while !page.is_empty() {
                for (key, row) in self.take_rows(&mut page).await? {
                    self.found.rows += 1;
                    let row = match row {
                        Ok(row) => row,
                        // The sum of the values shows that one is missing or wrong.
                        Err(error) if apart::is_not_fetched(&error) => continue,
                        Err(_) => {
                            self.report(0, ProblemKind::Unreadable, key, None);
                            continue;
                        }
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
        }
        Ok((sums, of_values))
    }

    async fn stored_sum(&mut self, mut scan: VecDeque<Span>) -> Result<u128> {
        let mut sum = 0_u128;
        while let Some(page) = self.next_page(&mut scan).await? {
            for (key, value) in &page {
                sum = sum.wrapping_add(match apart::column_of_key(key.as_bytes()) {
                    Some(_) => hash(key, &Reference::of(value).to_bytes()),
                    None => hash(key, value),
                });
            }
        }
        Ok(sum)
    }

    /// Looks up the entry of each row.
    async fn find_missing(&mut self, index: StoredIndex<'_>) -> Result<()> {
        let (entries, mut scan) = (index.layout().decoder(None), self.scan(self.table.indexes[0].id));
        let mut page = Vec::new();
        loop {
            if page.is_empty() {
                let Some(next) = self.next_page(&mut scan).await? else { return Ok(()) };
                page = next;
            }
            let mut expected = Vec::new();
            for (key, row) in self.take_rows(&mut page).await? {
                let Ok(row) = row else { continue };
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
                    let mut stored = Vec::from_iter(row.map(|row| (row_key.clone(), row)));
                    let belongs = match self.take_rows(&mut stored).await?.pop() {
                        None => false,
                        Some((_, Ok(row))) => index.entries(&row)?.iter().any(|(own, _)| own == key),
                        // The row or its large value was reported before.
                        Some((_, Err(_))) => true,
                    };
                    if !belongs {
                        self.report(index.position(), ProblemKind::Dangling, key.clone(), Some(row_key));
                    }
                }
            }
        }
        Ok(())
    }

    /// Looks up the large values of each row.
    async fn find_missing_values(&mut self) -> Result<()> {
        let all = WantedValues::all(&self.layout.primary);
        let mut scan = self.scan(self.table.indexes[0].id);
        while let Some(mut page) = self.next_page(&mut scan).await? {
            while !page.is_empty() {
                let references = self.references(&all.take_part(&mut page));
                let stored = self.get(references.iter().map(|(key, _)| key.clone()).collect()).await?;
                self.pace(stored.iter().flatten().map(|value| value.len() as u64).sum()).await;
                for ((key, reference), stored) in references.into_iter().zip(stored) {
                    match stored {
                        None => self.report(0, ProblemKind::MissingValue, key, None),
                        Some(stored) if !reference.matches(&stored) => {
                            self.report(0, ProblemKind::WrongValue, key, None)
                        }
                        Some(_) => {}
                    }
                }
            }
        }
        Ok(())
    }

    /// Looks up the row of each large value.
    async fn find_dangling_values(&mut self) -> Result<()> {
        let primary = self.table.indexes[0].id;
        let mut scan = self.scan_values();
        while let Some(page) = self.next_page(&mut scan).await? {
            for values in page.chunks(LOOKUPS_MAX.get()) {
                let row_keys =
                    values.iter().map(|(key, _)| apart::row_key(key.as_bytes(), primary)).collect();
                let rows = self.get(row_keys).await?;
                for ((key, _), row) in values.iter().zip(rows) {
                    // `expected_sums` has reported a row that cannot be read.
                    let Ok(references) = apart::references(row.as_deref().unwrap_or_default()) else {
                        continue;
                    };
                    let column = apart::column_of_key(key.as_bytes());
                    if references.iter().all(|(id, _)| Some(*id) != column) {
                        self.report(0, ProblemKind::DanglingValue, key.clone(), None);
                    }
                }
            }
        }
        Ok(())
    }

    /// The keys of the large values that these rows refer to, without those of dropped columns.
    fn references(&self, rows: &[(Key, Bytes)]) -> Vec<(Key, Reference)> {
        let mut all = Vec::new();
        for (key, value) in rows {
            for (column, reference) in apart::references(value).unwrap_or_default() {
                if self.table.column_ordinal(column).is_some() {
                    all.push((apart::key(key.as_bytes(), column), reference));
                }
            }
        }
        all
    }

    /// Takes the first of some stored rows, and decodes them for the entries of indexes. A row whose large value is
    /// missing or wrong has the error [`apart::not_fetched`].
    async fn take_rows(&mut self, stored: &mut Vec<(Key, Bytes)>) -> Result<Vec<(Key, Result<Vec<Datum>>)>> {
        let mut part = self.indexed_values.take_part(stored);
        let bytes =
            part.iter().map(|(_, value)| self.indexed_values.bytes_for(value)).fold(0, u64::saturating_add);
        let fetched = self.tx.fetch_values(&mut part, &self.indexed_values, READ).await;
        match fetched.map_err(datum::Error::from) {
            Err(error) if error.code() != sqlstate::DATA_CORRUPTED => return Err(error),
            _ => self.pace(bytes).await,
        }
        let decoded = |(key, value): (Key, Bytes)| {
            let mut row = Vec::with_capacity(self.rows.width());
            let row = self.rows.decode(key.as_bytes(), &value, &mut row).map(|()| row);
            (key, row)
        };
        Ok(part.into_iter().map(decoded).collect())
    }

    /// The spans of all large values.
    fn scan_values(&self) -> VecDeque<Span> {
        self.table.value_indexes().flat_map(|index| self.scan(index)).collect()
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
        self.pace(page.iter().map(|(key, value)| (key.as_bytes().len() + value.len()) as u64).sum()).await;
        Ok(Some(page))
    }

    /// Waits for as long as the limit allows for these bytes.
    async fn pace(&mut self, bytes: u64) {
        if self.bytes_per_second > 0 && bytes > 0 {
            tokio::time::sleep(Duration::from_secs_f64(bytes as f64 / self.bytes_per_second as f64)).await;
        }
    }

    async fn get(&mut self, keys: Vec<Key>) -> Result<Vec<Option<Bytes>>> {
        if keys.is_empty() { Ok(Vec::new()) } else { self.tx.get(&keys, READ).await }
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
        if let Some(at) = apart::column_of_key(key.as_bytes()).and_then(|id| self.table.column_ordinal(id)) {
            values = format!("{values} in the column {}", self.table.columns[at].name);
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
                index.exprs.iter().chain(&index.predicate).any(Expr::calls_routine)
            }
            StoredIndex::Inverted(index) => {
                index.keys.iter().map(|(key, _)| key).chain(&index.predicate).any(Expr::calls_routine)
            }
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
