//! [`TableReports`]: the sizes and the use of the tables of a database, for those who have no SQL session.

use std::time::Duration;

use base::map::HashMap;
use base::{NodeId, Span};
use catalog::{DescriptorId, IndexDescriptor, IndexState, RelationKind, Snapshot, TableDescriptor};
use datum::Datum;
use proto::BoxFuture;
use system_views::{Counter, CounterReport};

use crate::basics::time::to_postgres;
use crate::node::Node;

/// The saved counters need a quorum, so a report does not wait long for them.
const COUNTERS_WITHIN: Duration = Duration::from_secs(3);
const SIZES_WITHIN: Duration = Duration::from_secs(8);

/// The tables of one database.
pub struct TableReports {
    /// Those that store rows, without the temporary ones.
    pub tables: Vec<TableReport>,
    /// Whether all their ranges were measured.
    pub has_all_sizes: bool,
    /// Whether the counts of all nodes are known. Otherwise no index is called unused.
    pub has_all_counts: bool,
    /// The nodes that have not sent their counts.
    pub missing: Vec<NodeId>,
}

/// One table.
pub struct TableReport {
    /// See [`TableName::full`].
    pub name: String,
    /// As `pg_table_size`.
    pub bytes: u64,
    /// As `pg_indexes_size`.
    pub index_bytes: u64,
    /// `None` if the counters cannot be read.
    pub counts: Option<TableCounts>,
    /// Whether it has statistics.
    pub is_analyzed: bool,
    /// When they were taken, if that is known.
    pub analyzed_at: Option<i64>,
    /// The name and the bytes of each index that was never searched, and that enforces nothing.
    pub unused_indexes: Vec<(String, u64)>,
}

/// Columns of pg_stat_user_tables.
#[derive(Clone, Copy)]
pub struct TableCounts {
    /// `n_live_tup`
    pub rows: u64,
    /// `n_mod_since_analyze`
    pub changes: u64,
    /// `seq_scan`
    pub scans: u64,
}

/// How the console names a table.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct TableName {
    /// `database.schema.table`
    pub full: String,
    /// The name of its database.
    pub database: String,
    /// Whether it has a [`TableReport`].
    pub has_report: bool,
}

impl TableName {
    pub(crate) fn of(catalog: &Snapshot, table: &TableDescriptor) -> TableName {
        let database = catalog.database_by_id(table.database).map_or("", |database| database.name.as_str());
        let schema = catalog.schema_by_id(table.schema).map_or("", |schema| &schema.name);
        TableName {
            full: format!("{database}.{schema}.{}", table.name),
            database: database.to_owned(),
            has_report: has_report(catalog, table),
        }
    }
}

/// The tables of a database that have a report.
fn reported(catalog: &Snapshot, database: DescriptorId) -> impl Iterator<Item = &TableDescriptor> {
    catalog.tables(database).map(|table| &**table).filter(move |table| has_report(catalog, table))
}

fn has_report(catalog: &Snapshot, table: &TableDescriptor) -> bool {
    let is_lasting = catalog.schema_by_id(table.schema).is_some_and(|schema| schema.temporary.is_none());
    is_lasting && table.kind == RelationKind::Table && !table.is_partitioned()
}

impl Node {
    /// Measures the tables of the database with this OID, as the last known catalog has them.
    pub fn table_reports(&self, database: u32) -> BoxFuture<'_, TableReports> {
        Box::pin(async move {
            let catalog = self.catalog.latest();
            let (ids, spans) = all_spans(&catalog, DescriptorId(database));
            let (sizes, counters) = tokio::join!(
                tokio::time::timeout(SIZES_WITHIN, self.ranges.sizes(&spans)),
                tokio::time::timeout(COUNTERS_WITHIN, self.cluster_counters(database))
            );
            let sizes = sizes.ok().and_then(Result::ok);
            let counters = counters.ok();
            let mut bytes: HashMap<DescriptorId, u64> = HashMap::default();
            for (id, more) in ids.iter().zip(sizes.iter().flat_map(|sizes| &sizes.bytes)) {
                *bytes.entry(*id).or_default() += *more;
            }
            let counts = counters.as_ref().map(|all| &all.found);
            let tables = reported(&catalog, DescriptorId(database))
                .map(|table| report(&catalog, table, &bytes, counts))
                .collect();
            TableReports {
                tables,
                has_all_sizes: sizes.is_some_and(|sizes| sizes.is_complete),
                has_all_counts: counts.is_some_and(|counts| !counts.is_partial),
                missing: counters.map(|all| all.missing).unwrap_or_default(),
            }
        })
    }
}

fn all_spans(catalog: &Snapshot, database: DescriptorId) -> (Vec<DescriptorId>, Vec<Span>) {
    reported(catalog, database).flat_map(spans_of).unzip()
}

fn report(
    catalog: &Snapshot,
    table: &TableDescriptor,
    bytes: &HashMap<DescriptorId, u64>,
    counters: Option<&CounterReport>,
) -> TableReport {
    let bytes_of = |id: DescriptorId| bytes.get(&id).copied().unwrap_or(0);
    let number = |value: Datum| match value {
        Datum::Int8(number) => u64::try_from(number).ok(),
        _ => None,
    };
    let is_unused = |index: &&IndexDescriptor| {
        let enforces = index.is_declared_unique() || index.is_exclusion();
        let scans = counters.and_then(|counters| number(counters.index_scans(index.oid)));
        index.state == IndexState::Public && !enforces && scans == Some(0)
    };
    let counts = counters.map(|counters| TableCounts {
        rows: number(counters.live_rows(table, catalog)).unwrap_or(0),
        changes: number(counters.since(table.id, Counter::Changes, Counter::ChangesAtAnalyze)).unwrap_or(0),
        scans: number(counters.shown(table.id, Counter::Scans)).unwrap_or(0),
    });
    let taken = catalog.statistics(table.id).map(|statistics| statistics.taken);
    let secondary = table.indexes.iter().skip(1);
    TableReport {
        name: TableName::of(catalog, table).full,
        bytes: bytes_of(table.id),
        index_bytes: secondary.clone().map(|index| bytes_of(index.oid)).sum(),
        counts,
        is_analyzed: taken.is_some(),
        analyzed_at: taken.filter(|taken| *taken > 0).map(to_postgres),
        unused_indexes: secondary
            .filter(is_unused)
            .map(|index| (index.name.clone(), bytes_of(index.oid)))
            .collect(),
    }
}

/// The keys of a table, with its large values, and of its secondary indexes. Its primary key has none of its own: it is
/// the order of the rows.
pub(crate) fn spans_of(table: &TableDescriptor) -> impl Iterator<Item = (DescriptorId, Span)> {
    let is_stored = table.kind == RelationKind::Table && !table.is_partitioned();
    table.stored_indexes().enumerate().filter(move |_| is_stored).flat_map(move |(at, index)| {
        let id = table.indexes.get(at).filter(|_| at > 0).map_or(table.id, |secondary| secondary.oid);
        table.index_spans(index).iter().map(move |span| (id, span))
    })
}
