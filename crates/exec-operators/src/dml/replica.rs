//! Writes the rows that a subscription has received: by their keys, and many at once.
//!
//! A bound COPY FROM describes the table. Its columns are those that the publisher sends, and a *line* has their values.
//! The session is a replica, so foreign keys do nothing. Statement triggers do not fire.

use std::sync::Arc;

use base::Key;
use base::map::{HashMap, HashSet};
use catalog::{DescriptorId, Snapshot};
use datum::row::Decoder;
use datum::{Batch, Datum, Error, Result, RowLayout};
use exec_state::basics::error::corrupt;
use proto::BoxFuture;
use sql::plan::{LockWaitPolicy, RowLock, RowStep};
use sql::statement::CopyWhat;
use sql_eval::Expr;
use txn::Read;

use super::changed::ReadAt;
use super::insert::make_rows;
use super::target::Target;
use super::target_scan::has_room;
use super::{RowWriter, foreign_keys};
use crate::scan::lock_options;
use crate::{AsOwner, Cx, eval_rows};

/// Changes of different rows of one table. Rows that do not exist are ignored.
pub enum ReplicaChanges {
    /// Lines.
    Insert(Batch),
    /// Rows and their new lines, in which `None` keeps a value.
    Update(Vec<(RowAddress, Vec<Option<Datum>>)>),
    /// Rows.
    Delete(Vec<RowAddress>),
}

/// Names a row.
pub enum RowAddress {
    /// The values of its primary key.
    Values(Vec<Datum>),
    /// Where it is stored.
    Stored(RowKey),
}

/// Where a row is stored.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RowKey {
    /// The table or partition.
    pub table: DescriptorId,
    /// The key in its primary index.
    pub key: Key,
}

/// Whether a table or one of its descendants has a row trigger that fires in a replica's session.
pub fn has_replica_triggers(catalog: &Snapshot, table: DescriptorId) -> bool {
    let tables = catalog.with_descendants(table);
    tables.iter().any(|table| table.triggers.list.iter().any(|it| it.for_each_row && it.mode.fires(true)))
}

/// Makes the changes as one statement. Returns the rows that it has inserted.
pub fn write<'a>(
    copy: &'a CopyWhat,
    changes: ReplicaChanges,
    cx: &'a mut Cx<'a>,
) -> BoxFuture<'a, Result<Vec<RowKey>>> {
    Box::pin(async move {
        let CopyWhat::From { table, columns, row, checks, .. } = copy else {
            return Err(Error::internal("a replica writes without COPY FROM"));
        };
        let mut owner = AsOwner::in_subscription(table, cx);
        let cx = owner.cx();
        let mut target = Target::new(table, checks, &[], cx)?;
        target.assign(columns.iter().copied());
        if let Some(tree) = target.writer.as_mut().and_then(|writer| writer.tree.as_mut()) {
            tree.has_all_locks = true;
        }
        let Some(writer) = &target.writer else { return Err(Error::internal("a replica writes to a view")) };
        let has_triggers = has_replica_triggers(&cx.session().catalog.snapshot, table.id);
        let is_by_row =
            has_triggers || row.iter().chain(checks.iter().map(|(_, check)| check)).any(Expr::may_write);
        let write = ReplicaWriter { target: &target, writer, columns, row, checks, is_by_row };
        let inserted = match changes {
            ReplicaChanges::Insert(lines) => write.insert(&lines, cx).await?,
            ReplicaChanges::Update(changes) => {
                // A unique value may pass between the rows, so only their last state can be checked.
                let write =
                    ReplicaWriter { is_by_row: has_triggers || is_by_row && changes.len() == 1, ..write };
                write.update(changes, cx).await.map(|()| Vec::new())?
            }
            ReplicaChanges::Delete(addresses) => write.delete(addresses, cx).await.map(|()| Vec::new())?,
        };
        foreign_keys::finish(cx).await?;
        Ok(inserted)
    })
}

struct ReplicaWriter<'a> {
    target: &'a Target<'a>,
    writer: &'a RowWriter,
    /// These three are as in [`CopyWhat::From`].
    columns: &'a [usize],
    row: &'a [Expr],
    checks: &'a [(String, Expr)],
    is_by_row: bool,
}

impl ReplicaWriter<'_> {
    async fn insert(&self, lines: &Batch, cx: &mut Cx<'_>) -> Result<Vec<RowKey>> {
        if lines.width() != self.columns.len() {
            return Err(Error::unsupported("replication of a table without columns into one with columns"));
        }
        let mut keys = Vec::with_capacity(lines.len());
        if self.is_by_row {
            for at in 0..lines.len() {
                let row =
                    eval_rows(cx, |eval| self.target.inserted_row(self.row, lines.row(at), eval)).await?;
                if let Some(written) = self.target.insert(row, cx).await? {
                    keys.extend(self.key_of(&written, cx)?);
                }
            }
            return Ok(keys);
        }
        let rows = make_rows(lines, self.row, self.checks, self.writer, cx).await?;
        let rows: Vec<&[Datum]> = rows.rows().collect();
        self.writer.insert(&rows, cx).await?;
        for row in rows {
            keys.extend(self.key_of(row, cx)?);
        }
        Ok(keys)
    }

    async fn update(&self, changes: Vec<(RowAddress, Vec<Option<Datum>>)>, cx: &mut Cx<'_>) -> Result<()> {
        let (addresses, lines): (Vec<RowAddress>, Vec<Vec<Option<Datum>>>) = changes.into_iter().unzip();
        let (found, read_at) = (self.find(addresses, RowLock::NoKeyUpdate, cx).await?, ReadAt::now(cx));
        // As any UPDATE, it makes a row expire later, unless it says when.
        let expiration = self.target.table.expiration_column().filter(|at| !self.columns.contains(at));
        let mut pairs: Vec<(Vec<Datum>, Vec<Datum>)> = Vec::with_capacity(found.len());
        for (old, line) in found.into_iter().zip(lines) {
            let Some(old) = old else { continue };
            let mut assigned: Vec<usize> = expiration.into_iter().collect();
            assigned.extend(self.columns.iter().zip(&line).filter(|(_, it)| it.is_some()).map(|(at, _)| *at));
            let line: Vec<Datum> = line.into_iter().map(Option::unwrap_or_default).collect();
            let mut new = old.clone();
            for at in assigned {
                let value = eval_rows(cx, |eval| self.row[at].eval(&line, eval)).await?;
                new[at] = value;
            }
            if self.is_by_row {
                self.target.update(&old, new, read_at, cx).await?;
            } else {
                self.target.complete(&mut new, RowStep::UpdatePolicy, cx).await?;
                pairs.push((old, new));
            }
        }
        let pairs: Vec<(&[Datum], &[Datum])> = pairs.iter().map(|(old, new)| (&old[..], &new[..])).collect();
        if pairs.is_empty() { Ok(()) } else { self.writer.update(&pairs, cx).await }
    }

    async fn delete(&self, addresses: Vec<RowAddress>, cx: &mut Cx<'_>) -> Result<()> {
        let (found, read_at) = (self.find(addresses, RowLock::Update, cx).await?, ReadAt::now(cx));
        let rows: Vec<&[Datum]> = found.iter().flatten().map(Vec::as_slice).collect();
        if !self.is_by_row {
            return self.writer.delete_all(&rows, cx).await;
        }
        for row in rows {
            self.target.delete(row, read_at, cx).await?;
        }
        Ok(())
    }

    /// Reads and locks rows with one request for each range.
    async fn find(
        &self,
        addresses: Vec<RowAddress>,
        lock: RowLock,
        cx: &mut Cx<'_>,
    ) -> Result<Vec<Option<Vec<Datum>>>> {
        let mut places: Vec<Option<RowKey>> = Vec::with_capacity(addresses.len());
        for address in addresses {
            places.push(self.locate(address, cx)?);
        }
        let keys: Vec<Key> = places.iter().flatten().map(|place| place.key.clone()).collect();
        // The second change would leave the index entries of the first one behind.
        if keys.iter().collect::<HashSet<&Key>>().len() < keys.len() {
            return Err(Error::internal("a replica changes a row twice in one statement"));
        }
        let lock = has_room(cx).then(|| lock_options(lock, LockWaitPolicy::Block, cx));
        cx.tx.row_locks.of_scans += keys.len();
        let read = lock.map_or(Read::ForWrite, Read::Lock);
        let mut values = cx.tx.get(&keys, read).await?.into_iter();
        let mut rows = Vec::with_capacity(places.len());
        let mut decoders: HashMap<DescriptorId, (Arc<RowLayout>, Decoder)> = HashMap::default();
        for place in places {
            let Some((place, value)) = place.and_then(|place| Some((place, values.next().flatten()?))) else {
                rows.push(None);
                continue;
            };
            let (layout, decoder) = match decoders.remove(&place.table) {
                Some(known) => known,
                None => {
                    let table = cx.session().catalog.snapshot.table_by_id(place.table);
                    let table = table.ok_or_else(|| corrupt("the table of a row does not exist"))?;
                    let layout = cx.layout(table)?.primary.clone();
                    let decoder = layout.decoder(None);
                    (layout, decoder)
                }
            };
            let value = cx.tx.whole_row(&layout, &place.key, value, read).await?;
            let mut row = Vec::new();
            decoder.decode(place.key.as_bytes(), &value, &mut row)?;
            decoders.insert(place.table, (layout, decoder));
            rows.push(Some(match &self.writer.tree {
                Some(tree) => tree.row_of(place.table, row, cx)?,
                None => row,
            }));
        }
        Ok(rows)
    }

    /// `None` if no partition could have the row.
    fn locate(&self, address: RowAddress, cx: &Cx<'_>) -> Result<Option<RowKey>> {
        let values = match address {
            RowAddress::Stored(key) => return Ok(Some(key)),
            RowAddress::Values(values) => values,
        };
        let mut row = vec![Datum::Null; self.target.table.columns.len()];
        for (at, value) in self.writer.layout.key_ordinals.iter().zip(values) {
            row[*at] = value;
        }
        self.writer.complete(&mut row, cx);
        self.key_of(&row, cx)
    }

    /// The same for a complete row.
    fn key_of(&self, row: &[Datum], cx: &Cx<'_>) -> Result<Option<RowKey>> {
        let table = match self.writer.tree.as_ref().map(|tree| tree.source(row, cx)) {
            None => self.target.table.id,
            Some(Ok((member, _))) => member.table().id,
            Some(Err(_)) => return Ok(None),
        };
        Ok(Some(RowKey { table, key: self.writer.key(row, cx)? }))
    }
}
