//! Measures the bytes that count for a `storage_limit`, and takes room for a commit (RL7).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use base::Span;
use catalog::{DescriptorId, RelationKind, Snapshot, TableSpans, keys};
use datum::error::sqlstate;
use datum::{Error, Result};
use proto::ScanRows;
use tokio::time::Instant;
use txn::{ScanOptions, Transaction};

use super::definitions;
use crate::basics::error::{from_kv, from_txn};
use crate::node::Node;
use crate::session::builds::OwnedJob;
use crate::session::limits::{Limit, Meter, Room, Storage};

/// The estimate of a table includes deleted rows. Near the limit its rows are counted instead, if they have at most this size.
const COUNTED_BYTES_MAX: u64 = 8 << 20;

/// The time for counting, in one measurement.
const COUNT_WITHIN: Duration = Duration::from_secs(2);

/// DELETE may write rows too, by triggers and foreign keys. Those may exceed the limit by this part of it, or of
/// what was stored when it was set.
const DELETE_MARGIN: u64 = 8;

/// The size of the rows and index entries that a transaction inserts or replaces.
pub(super) async fn added_bytes(txn: &Transaction) -> Result<u64> {
    let (rows, mut bytes) = (keys::all_rows(), 0);
    let mut writes = txn.writes_in(&rows);
    while let Some((key, value)) = writes.next().map_err(|error| from_txn(&error))? {
        bytes += value.map_or(0, |value| key.as_bytes().len() + value.len()) as u64;
        admission::yield_point().await;
    }
    Ok(bytes)
}

/// The size of the rows and index entries that the jobs of online schema changes have written so far. A small one may
/// have an estimate of 0, but must not pass a limit that is exceeded.
pub(super) async fn built_bytes(node: &Node, jobs: &[Arc<OwnedJob>]) -> Result<u64> {
    let targets = jobs.iter().flat_map(|job| &job.details.steps).flat_map(|step| &step.targets);
    let spans: Vec<Span> = targets.flat_map(TableSpans::within).collect();
    if spans.is_empty() {
        return Ok(0);
    }
    let sizes = node.ranges.sizes(&spans).await.map_err(|error| from_kv(&error))?;
    Ok(sizes.bytes.iter().sum::<u64>().max(1))
}

/// Takes room for a commit, if this is a limit of stored bytes. Only a measurement that has begun after this call can
/// refuse it. So room that DELETE, TRUNCATE or DROP has made counts at once.
pub(super) async fn take_room(
    node: &Node,
    limit: &Arc<Limit>,
    bytes: u64,
    only_deletes: bool,
) -> Result<Option<Room>> {
    let Meter::Storage(storage) = &limit.meter else { return Ok(None) };
    let bytes_max = || {
        let base = limit.value.max(storage.usage().first.unwrap_or(0));
        if only_deletes { base + base / DELETE_MARGIN } else { limit.value }
    };
    let room = || Ok(Some(Room { limit: limit.clone(), bytes }));
    let seen = storage.usage();
    let is_measuring = storage.measuring.try_lock().is_err();
    let is_usable = seen.is_fresh() || (is_measuring && seen.last.is_some());
    if is_usable && storage.take(bytes, bytes_max()) {
        return room();
    }
    let _measuring = storage.measuring.lock().await;
    if storage.usage().ended <= seen.begun {
        storage.renew(node, limit, bytes_max().saturating_sub(bytes)).await?;
    }
    if storage.take(bytes, bytes_max()) {
        return room();
    }
    storage.usage.lock().refusals += 1;
    let stored = storage.usage().total();
    Err(Error::new(sqlstate::CONFIGURATION_LIMIT_EXCEEDED, format!("{} is exceeded", limit.label))
        .detail(format!("About {stored} bytes are stored, and the transaction adds {bytes}."))
        .hint("TRUNCATE and DROP make room. So does DELETE, in a large table only after garbage collection."))
}

impl Storage {
    /// The stored bytes, for people. It measures no more often than commits do.
    pub async fn bytes(&self, node: &Node, limit: &Limit) -> Result<u64> {
        let _measuring = self.measuring.lock().await;
        if !self.usage().is_fresh() {
            self.renew(node, limit, limit.value).await?;
        }
        Ok(self.usage().total())
    }

    fn take(&self, bytes: u64, bytes_max: u64) -> bool {
        let mut usage = self.usage.lock();
        let fits = usage.total() + bytes <= bytes_max;
        if fits {
            usage.pending += bytes;
        }
        fits
    }

    /// The caller holds `measuring`.
    async fn renew(&self, node: &Node, limit: &Limit, count_above: u64) -> Result<()> {
        if let Some((at, took)) = self.usage().last {
            // A client that is refused again and again must not keep the nodes measuring.
            tokio::time::sleep_until(at + took * 3).await;
        }
        self.usage.lock().begun += 1;
        let (before, began) = (self.usage(), Instant::now());
        let (measured, is_complete) = measure(node, limit, count_above).await?;
        let mut usage = self.usage.lock();
        if is_complete || measured > usage.measured + before.written {
            usage.measured = measured;
            usage.first.get_or_insert(measured);
            usage.written -= before.written;
        }
        (usage.ended, usage.last) = (before.begun, Some((Instant::now(), began.elapsed())));
        Ok(())
    }
}

/// The bytes that count for a limit now, and whether all ranges were measured. While their estimate is above
/// `count_above`, it counts the rows of tables, the largest first.
async fn measure(node: &Node, limit: &Limit, count_above: u64) -> Result<(u64, bool)> {
    let (mut present, catalog) = node.read_now().await?;
    let owners = Owners::of(limit, &catalog);
    let spans = spans_of(&owners, &catalog);
    let defined = definitions::stored_bytes(&catalog, &|database, owner| owners.count(database, owner));
    let sizes = node.ranges.sizes(&spans).await.map_err(|error| from_kv(&error))?;
    let mut total = defined + sizes.bytes.iter().sum::<u64>();
    let mut parts: Vec<(u64, Span)> = sizes.bytes.iter().copied().zip(spans).collect();
    parts.sort_by_key(|(estimate, _)| std::cmp::Reverse(*estimate));
    let deadline = Instant::now() + COUNT_WITHIN;
    for (estimate, span) in parts {
        if total <= count_above || estimate == 0 || Instant::now() >= deadline {
            break;
        }
        if let Ok(Some(counted)) =
            tokio::time::timeout_at(deadline, count(present.uncounted_scans(), span)).await
        {
            total = total - estimate + counted;
        }
    }
    Ok((total, sizes.is_complete))
}

/// Whose objects count for a limit.
struct Owners {
    /// The role of a limit that holds in all databases.
    everywhere: Option<DescriptorId>,
    /// For each database of the limit: the roles, or `None` for all. They include the roles that the limited one is a
    /// member of, because it can give its objects to these.
    in_databases: BTreeMap<DescriptorId, Option<Vec<DescriptorId>>>,
}

impl Owners {
    fn of(limit: &Limit, catalog: &Snapshot) -> Owners {
        let databases = catalog.databases().filter(|it| limit.database.is_none_or(|id| id == it.id));
        let roles = |database: DescriptorId| limit.role.map(|role| catalog.roles_of(role, database, false));
        Owners {
            everywhere: limit.role.filter(|_| limit.database.is_none()),
            in_databases: databases.map(|database| (database.id, roles(database.id))).collect(),
        }
    }

    fn count(&self, database: Option<DescriptorId>, owner: DescriptorId) -> bool {
        let Some(database) = database else { return self.everywhere == Some(owner) };
        let roles = self.in_databases.get(&database);
        roles.is_some_and(|roles| roles.as_ref().is_none_or(|roles| roles.contains(&owner)))
    }
}

fn spans_of(owners: &Owners, catalog: &Snapshot) -> Vec<Span> {
    let mut spans = Vec::new();
    for &database in owners.in_databases.keys() {
        let counts =
            |id: DescriptorId| catalog.object(id).is_some_and(|it| owners.count(Some(database), it.owner));
        for table in catalog.tables(database).filter(|table| table.kind == RelationKind::Table) {
            if counts(table.id) {
                // The entries of a dropped index or of a failed build stay in the table's span for a while.
                spans.extend(table.stored_indexes().flat_map(|index| table.index_spans(index).iter()));
            }
        }
        if counts(database) {
            spans.push(keys::storage_span(catalog.large_object_storage(database)));
        }
    }
    spans
}

/// The bytes of the present keys and values of a span. `None` if they are too many, or cannot be read.
async fn count(txn: &mut Transaction, span: Span) -> Option<u64> {
    let mut scan = txn.scan(span, ScanOptions { untracked: true, ..ScanOptions::default() });
    let mut bytes: u64 = 0;
    while let Some(ScanRows::Raw(rows)) = scan.next_page(txn).await.ok()? {
        bytes += rows.iter().map(|(key, value)| (key.as_bytes().len() + value.len()) as u64).sum::<u64>();
        if bytes > COUNTED_BYTES_MAX {
            return None;
        }
    }
    Some(bytes)
}
