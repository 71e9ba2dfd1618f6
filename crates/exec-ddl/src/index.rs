//! CREATE INDEX, and the indexes of UNIQUE constraints: their descriptors, and their entries for existing rows.

use std::sync::Arc;

use base::Key;
use base::map::HashSet;
use bytes::Bytes;
use catalog::*;
use datum::error::sqlstate;
use datum::{Error, Result};
use exec_operators::dml::existing_rows::duplicated;
use exec_operators::dml::writer::Entry;
use exec_operators::dml::{RowWriter, exclusion, unique};
use exec_operators::{AsOwner, Cx};
use exec_state::basics::error::out_of_memory;
use exec_state::session::BlockingBuild;
use sql::statement::*;
use txn::Read;

use super::Ddl;
use super::create::{not_indexable, undefined_key_column};
use super::names::joined_keys;

impl Ddl<'_> {
    /// CREATE INDEX.
    pub(super) async fn create_index(&mut self, create: &CreateIndex) -> Result<()> {
        let table = self.table(create.table.id)?;
        if let Some(name) = &create.index.name
            && self.is_taken(table.schema, name, create.if_not_exists)?
        {
            return Ok(());
        }
        if create.concurrently && table.is_partitioned() {
            return Err(Error::new(
                sqlstate::FEATURE_NOT_SUPPORTED,
                format!("cannot create index on partitioned table \"{}\" concurrently", table.name),
            ));
        }
        let mut next = (*table).clone();
        let mut index = self.make_index(&mut next, &create.index, None, false).await?;
        if is_vector_method(&index.method.name) {
            self.choose_cells(&mut index, &table)?;
        }
        let (id, oid) = (index.id, index.oid);
        next.indexes.push(index);
        let table = self.put_table(next)?;
        self.refresh();
        if table.is_partitioned() && !create.only {
            return self.spread(table.id, oid).await;
        }
        self.fill_index(&table, id).await
    }

    /// Gives a new index of the table its entries, or leaves that to a job.
    pub(super) async fn fill_index(&mut self, table: &Arc<TableDescriptor>, index: IndexId) -> Result<()> {
        let table = &match table.indexes.iter().position(|it| it.id == index && it.cells().is_some()) {
            Some(at) => exec_operators::dml::boxed(self.train(table, at)).await?,
            None => table.clone(),
        };
        if self.defer_index(table, index).await? {
            Ok(())
        } else {
            backfill(table, index, &mut self.cx()).await
        }
    }

    /// Makes the descriptor of an index. `label` is the end of a generated name (`None`: `idx`).
    pub(super) async fn make_index(
        &mut self,
        table: &mut TableDescriptor,
        spec: &IndexSpec,
        label: Option<&str>,
        constraint: bool,
    ) -> Result<IndexDescriptor> {
        let column = |table: &TableDescriptor, name: &str| -> Result<ColumnDescriptor> {
            let found = table.columns.iter().find(|c| c.name == name && c.is_addressable());
            found.cloned().ok_or_else(|| {
                if constraint {
                    undefined_key_column(name)
                } else {
                    Error::new(sqlstate::UNDEFINED_COLUMN, format!("column \"{name}\" does not exist"))
                }
            })
        };
        let mut keys = Vec::with_capacity(spec.keys.len());
        let mut names = Vec::with_capacity(spec.keys.len());
        for key in &spec.keys {
            let what = match &key.what {
                IndexKeySpecKind::Column(name) => {
                    let column = column(table, name)?;
                    if spec.method.entries == IndexEntries::Ordered && !datum::key::is_indexable(column.ty.ty)
                    {
                        return Err(not_indexable(&column));
                    }
                    names.push(name.clone());
                    IndexKeyKind::Column(column.id)
                }
                IndexKeySpecKind::Expression(expr, ty, name) => {
                    names.push(name.clone());
                    IndexKeyKind::Expression(expr.text.clone(), *ty)
                }
            };
            keys.push(IndexKey { what, desc: key.desc, nulls_first: key.nulls_first });
        }
        let mut include = Vec::with_capacity(spec.include.len());
        for name in &spec.include {
            include.push(column(table, name)?.id);
            names.push(name.clone());
        }
        let taken: Vec<String> = table.indexes.iter().map(|index| index.name.clone()).collect();
        let mut also: Vec<&str> = taken.iter().map(String::as_str).collect();
        also.push(&table.name);
        let second = joined_keys(&names);
        let name = self.relation_name(
            table.schema,
            spec.name.as_deref(),
            &table.name,
            second.as_deref(),
            label.unwrap_or("idx"),
            &also,
        )?;
        let id = table.next_index_id;
        table.next_index_id += 1;
        let mut method = spec.method.clone();
        // LIKE copies the method of another table's index.
        method.forget_training();
        Ok(IndexDescriptor {
            id,
            oid: self.next_id().await?,
            name,
            unique: spec.unique && !spec.rules.deferrable,
            rules: spec.rules,
            keys,
            buckets: spec.buckets,
            method,
            include,
            predicate: spec.predicate.as_ref().map(|predicate| predicate.text.clone()),
            primary: false,
            constraint,
            state: IndexState::Public,
        })
    }

    /// ALTER INDEX … RENAME TO.
    pub(super) fn rename_index(&mut self, table: DescriptorId, index: IndexId, new_name: &str) -> Result<()> {
        let mut table = (*self.table(table)?).clone();
        self.is_taken(table.schema, new_name, false)?;
        let Some(found) = table.indexes.iter_mut().find(|i| i.id == index) else { return Ok(()) };
        let views = self.rename_index_in_views(table.id, found, None, new_name)?;
        found.name = new_name.to_owned();
        self.put_table(table)?;
        self.put_views(views)
    }
}

/// Writes the entries of an index for all existing rows. Its functions run as the owner of the table.
async fn backfill(table: &Arc<TableDescriptor>, index: IndexId, cx: &mut Cx<'_>) -> Result<()> {
    let mut owner = AsOwner::restricted(table, cx);
    let cx = owner.cx();
    let layout = cx.layout(table)?;
    let mut scan = super::rewrite::TableScan::new(table, cx)?;
    let (mut prefixes, mut memory) = (HashSet::default(), cx.state.memory.reservation());
    let mut shown = BlockingBuild::begin(table, index, &cx.node.catalog.latest(), &cx.session().shared);
    while let Some(rows) = scan.next(cx).await? {
        shown.next_rows(rows.len());
        if let Some(inverted) = layout.inverted.iter().find(|i| i.id == index) {
            for row in rows.rows() {
                let change = std::iter::once((None, Some(row)));
                cx.waiting(|cx| {
                    exec_operators::dml::inverted::write_index(&layout, inverted, change.clone(), cx)
                })
                .await?;
            }
            continue;
        }
        let Some(at) = layout.secondary.iter().position(|i| i.id == index) else { return Ok(()) };
        let is_exclusion = table.index(index).is_some_and(IndexDescriptor::is_exclusion);
        for row in rows.rows().filter(|_| !is_exclusion) {
            if let Some(prefix) = unique::prefix(table, &layout.secondary[at], row, cx).await? {
                memory.grow(prefix.as_bytes().len() as u64 + 64).map_err(out_of_memory)?;
                if !prefixes.insert(prefix) {
                    return Err(duplicated(table, index, row, cx)?);
                }
            }
        }
        let mut entries: Vec<(Entry, usize)> = Vec::with_capacity(rows.len());
        {
            for (i, row) in rows.rows().enumerate() {
                if let Some(entry) =
                    cx.waiting(|cx| RowWriter::entry(&layout.secondary[at], row, &cx.eval())).await?
                {
                    entries.push((entry, i));
                }
            }
        }
        let unique: Vec<(Key, usize)> =
            entries.iter().filter(|(e, _)| e.unique).map(|(e, i)| (e.key.clone(), *i)).collect();
        if !unique.is_empty() {
            let mut seen: HashSet<&Key> = HashSet::default();
            let twice = unique.iter().find(|(key, _)| !seen.insert(key)).map(|(_, i)| *i);
            let keys: Vec<Key> = unique.iter().map(|(key, _)| key.clone()).collect();
            let found = cx.tx.get(&keys, Read::ConstraintCheck).await?;
            let taken = found.iter().position(Option::is_some).map(|at| unique[at].1);
            if let Some(i) = twice.or(taken) {
                return Err(cx.waiting(|cx| duplicated(table, index, rows.row(i), cx)).await?);
            }
        }
        for (entry, _) in entries {
            let value: Bytes = entry.value;
            let checked = is_exclusion.then(|| entry.key.clone());
            cx.tx.put(entry.key, value)?;
            if let Some(key) = checked {
                let result = exclusion::check(table, &layout.secondary[at], &key, cx).await;
                result.map_err(exclusion::in_existing_rows)?;
            }
        }
        if table.region_column().is_some() {
            let rows: Vec<_> = rows.rows().collect();
            exec_operators::dml::boxed(exec_operators::dml::regional_keys::check_built(
                table, index, &rows, cx,
            ))
            .await?;
        }
    }
    Ok(())
}
