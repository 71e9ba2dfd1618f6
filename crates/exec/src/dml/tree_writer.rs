//! [`TreeWriter`]: writes the rows of a table with partitions or children.
//!
//! Statements see rows of the tree ([`TableDescriptor::tree`]): the parent's columns, then the table that stores the
//! row, its key there, and the whole row there. This converts them to rows of that table, and passes them to its
//! [`RowWriter`]. So each table enforces its own constraints and foreign keys.

use std::sync::{Arc, OnceLock};

use base::Key;
use base::map::{HashMap, HashSet};
use catalog::{DescriptorId, Generated, IndexId, TREE_COLUMNS, TableDescriptor};
use datum::error::sqlstate;
use datum::{Datum, Error, Expr, Result, Type};
use parking_lot::Mutex;
use sql::plan::OnConflict;

use super::deferred::Gone;
use super::routing::{self, PartitionConstraint, Router};
use super::{RowWriter, foreign_keys};
use crate::error::corrupt;
use crate::expressions::over_table;
use crate::operators::Cx;

type Checks = Vec<(String, Expr)>;

/// Writes rows of a tree.
pub(crate) struct TreeWriter {
    pub tree: Arc<TableDescriptor>,
    /// The position of the first column that the tree adds.
    added: usize,
    /// For a partitioned table.
    router: Option<Router>,
    constraint: PartitionConstraint,
    members: Mutex<HashMap<DescriptorId, Arc<Member>>>,
}

/// A table of the tree that stores rows.
struct Member {
    writer: RowWriter,
    /// For each of its columns, the position in the tree, if the parent has it.
    sources: Vec<Option<usize>>,
    checks: Checks,
    /// The generated columns that the parent does not compute.
    generated: Vec<(usize, Expr)>,
    /// The statement's ON CONFLICT and checks, for its rows.
    conflict: OnceLock<(OnConflict, Checks)>,
}

/// Changes for several tables, in the order in which the tables appeared.
struct Grouped<T>(Vec<(Arc<Member>, Vec<T>)>);

impl<T> Grouped<T> {
    fn push(&mut self, member: &Arc<Member>, item: T) {
        match self.0.iter_mut().rev().find(|(known, _)| Arc::ptr_eq(known, member)) {
            Some((_, items)) => items.push(item),
            None => self.0.push((member.clone(), vec![item])),
        }
    }
}

impl TreeWriter {
    pub fn new(tree: &Arc<TableDescriptor>, cx: &Cx<'_>) -> Result<TreeWriter> {
        Ok(TreeWriter {
            tree: tree.clone(),
            added: tree.columns.len().saturating_sub(TREE_COLUMNS),
            router: tree.is_partitioned().then(|| Router::new(tree)),
            constraint: PartitionConstraint::new(tree, &cx.session().catalog)?,
            members: Mutex::default(),
        })
    }

    fn member(&self, id: DescriptorId, cx: &Cx<'_>) -> Result<Arc<Member>> {
        if let Some(member) = self.members.lock().get(&id) {
            return Ok(member.clone());
        }
        let catalog = &cx.session().catalog;
        let table =
            catalog.snapshot.table_by_id(id).ok_or_else(|| corrupt("a child table does not exist"))?;
        let source = |column: &catalog::ColumnDescriptor| {
            self.tree.column_named(&column.name).filter(|_| !column.hidden)
        };
        let sources: Vec<Option<usize>> = table.columns.iter().map(source).collect();
        let mut generated = Vec::new();
        for (at, (column, source)) in table.columns.iter().zip(&sources).enumerate() {
            if let Generated::Stored { expr } = &column.generated
                && source
                    .and_then(|at| self.tree.columns.get(at))
                    .is_none_or(|own| own.generated != column.generated)
            {
                let expr = Box::new(over_table(expr, table, catalog)?);
                generated.push((at, Expr::Cast { expr, to: column.ty, explicit: false }));
            }
        }
        let checks = table
            .checks
            .iter()
            .map(|check| Ok((check.name.clone(), over_table(&check.expr, table, catalog)?)));
        let (writer, checks) = (RowWriter::new(table, cx)?, checks.collect::<Result<_>>()?);
        let member = Arc::new(Member { writer, sources, checks, generated, conflict: OnceLock::new() });
        self.members.lock().insert(id, member.clone());
        Ok(member)
    }

    /// The table that a row names; the parent for a new row.
    fn named_table(&self, row: &[Datum]) -> DescriptorId {
        match row.get(self.added) {
            Some(Datum::Oid(id)) => DescriptorId(*id),
            _ => self.tree.id,
        }
    }

    /// The table and the stored row that a row of a scan comes from.
    fn source<'r>(&self, row: &'r [Datum], cx: &Cx<'_>) -> Result<(Arc<Member>, &'r [Datum])> {
        match row.get(self.added + 2) {
            Some(Datum::Record(stored)) => Ok((self.member(self.named_table(row), cx)?, &stored.fields)),
            _ => Err(Error::internal("a row to be changed does not come from a table")),
        }
    }

    /// The table in which a new row has to be stored.
    fn destination(&self, row: &[Datum], cx: &Cx<'_>) -> Result<Arc<Member>> {
        let Some(router) = &self.router else { return self.member(self.named_table(row), cx) };
        self.constraint.check(&self.tree, row, cx)?;
        self.member(router.route(row, cx)?.id, cx)
    }

    /// The primary key of the stored row.
    pub fn key(&self, row: &[Datum], cx: &Cx<'_>) -> Result<Key> {
        let (member, stored) = self.source(row, cx)?;
        member.writer.layout.row_key(stored)
    }

    /// Sets `tableoid` of a new row. For a row without a partition, [`TreeWriter::check`] gives the error.
    pub fn complete(&self, row: &mut [Datum], cx: &Cx<'_>) {
        if let (Ok(member), Some(table)) = (self.destination(row, cx), row.get_mut(self.added)) {
            *table = Datum::Oid(member.table().id.0);
        }
    }

    /// Checks the constraints of the table that a new row belongs to.
    pub fn check(&self, row: &[Datum], cx: &Cx<'_>) -> Result<()> {
        let member = self.destination(row, cx)?;
        let old = match row.get(self.added + 2) {
            Some(Datum::Record(stored)) if self.router.is_none() => Some(stored.fields.as_slice()),
            _ => None,
        };
        member.writer.check(&member.row(row, old, cx)?, &member.checks, cx)
    }

    pub async fn insert(&self, rows: &[&[Datum]], cx: &mut Cx<'_>) -> Result<()> {
        let mut inserted = Grouped(Vec::new());
        for row in rows {
            let member = self.destination(row, cx)?;
            inserted.push(&member, cx.waiting(|cx| member.row(row, None, cx)).await?);
        }
        insert_all(inserted, cx).await
    }

    pub fn delete(&self, row: &[Datum], cx: &mut Cx<'_>) -> Result<()> {
        let (member, stored) = self.source(row, cx)?;
        member.delete(stored, None, cx)
    }

    /// A row whose new key belongs to another partition is deleted, and inserted there.
    pub async fn update(&self, pairs: &[(&[Datum], &[Datum])], cx: &mut Cx<'_>) -> Result<()> {
        let (mut updated, mut moved) = (Grouped(Vec::new()), Grouped(Vec::new()));
        for (old, new) in pairs {
            let ((from, old), to) = (self.source(old, cx)?, self.destination(new, cx)?);
            if Arc::ptr_eq(&from, &to) {
                updated.push(&to, (old, cx.waiting(|cx| to.row(new, Some(old), cx)).await?));
            } else {
                let new = cx.waiting(|cx| to.row(new, None, cx)).await?;
                cx.waiting(|cx| from.delete(old, Some((to.table(), &new)), cx)).await?;
                moved.push(&to, new);
            }
        }
        for (member, pairs) in updated.0 {
            let pairs: Vec<(&[Datum], &[Datum])> =
                pairs.iter().map(|(old, new)| (*old, new.as_slice())).collect();
            member.writer.update(&pairs, cx).await?;
            foreign_keys::updated(member.table(), &pairs, cx).await?;
        }
        insert_all(moved, cx).await
    }

    /// INSERT … ON CONFLICT of one row in its partition. The result is that of [`super::insert::upsert`].
    pub async fn upsert(
        &self,
        row: &[Datum],
        conflict: &OnConflict,
        checks: &[(String, Expr)],
        touched: &mut HashSet<Key>,
        cx: &mut Cx<'_>,
    ) -> Result<Option<Vec<Datum>>> {
        let member = self.destination(row, cx)?;
        let (conflict, checks) = match member.conflict.get() {
            Some(known) => known,
            None => {
                let made = self.conflict_in(&member, conflict, checks, cx)?;
                member.conflict.get_or_init(|| made)
            }
        };
        let row = member.row(row, None, cx)?;
        let written = match super::insert::upsert(&member.writer, &row, conflict, checks, touched, cx).await {
            Ok(Some(written)) => written,
            // Only a partition constraint has no name.
            Err(error)
                if error.code() == sqlstate::CHECK_VIOLATION && error.fields().constraint.is_none() =>
            {
                return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, "invalid ON UPDATE specification")
                    .detail(
                        "The result tuple would appear in a different partition than the original tuple.",
                    ));
            }
            other => return other,
        };
        Ok(Some(written.chunks(row.len().max(1)).flat_map(|stored| self.tree_row(&member, stored)).collect()))
    }

    /// A stored row as a row of the tree. A row of NULLs stays one.
    fn tree_row(&self, member: &Member, stored: &[Datum]) -> Vec<Datum> {
        let mut row = vec![Datum::Null; self.tree.columns.len()];
        let table =
            (!stored.iter().all(Datum::is_null)).then_some((self.added, Datum::Oid(member.table().id.0)));
        let values =
            member.sources.iter().zip(stored).filter_map(|(at, value)| Some(((*at)?, value.clone())));
        for (at, value) in values.chain(table) {
            if let Some(place) = row.get_mut(at) {
                *place = value;
            }
        }
        row
    }

    /// ON CONFLICT and the statement's checks, over the rows of a partition.
    fn conflict_in(
        &self,
        member: &Member,
        conflict: &OnConflict,
        checks: &[(String, Expr)],
        cx: &Cx<'_>,
    ) -> Result<(OnConflict, Checks)> {
        let place = |at: usize| member.sources.iter().position(|source| *source == Some(at));
        let width = self.tree.columns.len();
        // The expressions read the existing row, and then the proposed one.
        let convert = |expr: &Expr| {
            expr.transform(&mut |part| match part {
                Expr::Column(at, ty) => match place(at as usize % width) {
                    Some(own) => Expr::Column((at as usize / width * member.sources.len() + own) as u32, ty),
                    None if ty == Type::Oid => Expr::Const(Datum::Oid(member.table().id.0), ty),
                    None => Expr::Const(Datum::Null, ty),
                },
                other => other,
            })
        };
        let conflict = match conflict {
            OnConflict::Nothing(index) => {
                OnConflict::Nothing(index.map(|index| self.index_in(member, index, cx)).transpose()?)
            }
            OnConflict::Update { .. } if !member.generated.is_empty() => {
                return Err(Error::unsupported(
                    "ON CONFLICT DO UPDATE in a partition with generated columns of its own",
                ));
            }
            OnConflict::Update { index, set, filter } => OnConflict::Update {
                index: self.index_in(member, *index, cx)?,
                set: set.iter().filter_map(|(at, value)| Some((place(*at)?, convert(value)))).collect(),
                filter: filter.as_ref().map(convert),
            },
        };
        let checks = checks.iter().map(|(name, check)| (name.clone(), convert(check)));
        Ok((conflict, checks.chain(member.checks.iter().cloned()).collect()))
    }

    /// A partition's part of an index of the tree.
    fn index_in(&self, member: &Member, index: IndexId, cx: &Cx<'_>) -> Result<IndexId> {
        let (snapshot, table) = (&cx.session().catalog.snapshot, member.table());
        let wanted = self.tree.index(index).map(|index| index.oid);
        let is_part = |own: &&catalog::IndexDescriptor| {
            let path = std::iter::once(table).chain(snapshot.partitioned_ancestors(table));
            let mut below = path.take_while(|table| table.id != self.tree.id);
            below.try_fold(own.oid, |oid, table| table.inheritance.parent_of(oid)) == wanted
        };
        table.indexes.iter().find(is_part).map(|index| index.id).ok_or_else(|| {
            let message = "there is no unique or exclusion constraint matching the ON CONFLICT specification";
            Error::new(sqlstate::INVALID_COLUMN_REFERENCE, message)
        })
    }
}

impl Member {
    fn table(&self) -> &Arc<TableDescriptor> {
        self.writer.table()
    }

    /// A row of the tree as a row of this table. Columns that the parent lacks come from the `old` row.
    fn row(&self, row: &[Datum], old: Option<&[Datum]>, cx: &Cx<'_>) -> Result<Vec<Datum>> {
        let value = |(at, source): (usize, &Option<usize>)| match source {
            Some(source) => row.get(*source),
            None => old?.get(at),
        };
        let mut out: Vec<Datum> =
            self.sources.iter().enumerate().map(|place| value(place).cloned().unwrap_or_default()).collect();
        for (at, expr) in &self.generated {
            let value = expr.eval(&out, &cx.eval())?;
            if let Some(place) = out.get_mut(*at) {
                *place = value;
            }
        }
        self.writer.complete(&mut out, cx);
        Ok(out)
    }

    /// Deletes a row. `new` is the partition that it moves to, and the row there.
    fn delete(
        &self,
        row: &[Datum],
        new: Option<(&TableDescriptor, &[Datum])>,
        cx: &mut Cx<'_>,
    ) -> Result<()> {
        self.writer.delete(row, cx)?;
        if !self.table().referenced_by.is_empty() {
            cx.state.triggers.gone.push(Gone { table: self.table().clone(), old: row.to_vec(), new: None });
        }
        routing::note_change(self.table(), row, new, cx)
    }
}

async fn insert_all(rows: Grouped<Vec<Datum>>, cx: &mut Cx<'_>) -> Result<()> {
    for (member, rows) in rows.0 {
        let rows: Vec<&[Datum]> = rows.iter().map(Vec::as_slice).collect();
        member.writer.insert(&rows, cx).await?;
        foreign_keys::inserted(member.table(), &rows, cx).await?;
    }
    Ok(())
}
