//! ATTACH and DETACH PARTITION, and the indexes and foreign keys that partitions get from their parent.
//!
//! An index or foreign key of a partitioned table is a pattern: each partition has a copy, its *part*, that does the work.

use std::sync::Arc;

use catalog::*;
use datum::error::sqlstate;
use datum::{Error, Result};
use exec_operators::dml::existing_rows::outside_partition;
use exec_operators::dml::routing::PartitionConstraint;
use exec_state::session::builds::records::Work;

use super::Ddl;
use super::inheritance::{check_fits, mismatch, shared_checks, wrong_type};
use super::names::{joined, joined_keys};
use super::rewrite::TableScan;

/// The OIDs of the indexes and foreign keys that a partitioned table passes on.
pub(super) fn patterns(table: &TableDescriptor) -> Vec<DescriptorId> {
    let indexes = table.indexes.iter().filter(|index| !index.name.is_empty()).map(|index| index.oid);
    indexes.chain(table.foreign_keys.iter().map(|key| key.oid)).collect()
}

impl Ddl<'_> {
    /// ATTACH PARTITION.
    pub(super) async fn attach(
        &mut self,
        parent: &TableDescriptor,
        id: DescriptorId,
        bound: &PartitionBound,
    ) -> Result<()> {
        let table = self.table(id)?;
        self.rights().require_owner(id)?;
        if !table.inheritance.parents.is_empty() {
            return Err(wrong_type("cannot attach inheritance child as partition"));
        }
        if !table.inheritance.children.is_empty() && !table.is_partitioned() {
            return Err(wrong_type("cannot attach inheritance parent as partition"));
        }
        self.refuse_cycle(&table, parent)?;
        self.check_persistence(&table, parent, Some("attach"))?;
        if let Some(extra) =
            table.columns.iter().find(|c| !c.hidden && parent.column_named(&c.name).is_none())
        {
            let message = format!(
                "table \"{}\" contains column \"{}\" not found in parent \"{}\"",
                table.name, extra.name, parent.name
            );
            return Err(
                mismatch(message).detail("The new partition may contain only the columns present in parent.")
            );
        }
        let table = self.take_collations(table, parent).await?;
        check_fits(&table, parent)?;
        // The binder has compared the bound with the partitions that existed before the statement.
        if self
            .catalog()
            .children(parent)
            .any(|other| other.partition_values().is_some_and(|other| other.overlaps(&bound.values)))
        {
            let message = format!("partition \"{}\" would overlap another partition", table.name);
            return Err(Error::new(sqlstate::INVALID_OBJECT_DEFINITION, message));
        }
        self.link(id, parent.id, Some(bound.clone()))?;
        let problem =
            |name: &str| format!("partition constraint of relation \"{name}\" is violated by some row");
        self.validate_partition(id, problem).await?;
        self.complete_partition(parent.id, id).await
    }

    /// Gives a new partition the indexes and foreign keys of its parent, and checks the default partition.
    pub(super) async fn complete_partition(&mut self, parent: DescriptorId, id: DescriptorId) -> Result<()> {
        let parent = self.table(parent)?;
        self.change_table(id, |table| {
            let inherited =
                table.checks.iter().filter(|own| shared_checks(&parent).any(|check| check.name == own.name));
            table.inheritance.inherited_checks = inherited.map(|check| check.oid).collect();
        })?;
        let default =
            self.catalog().children(&parent).find(|other| other.id != id && other.is_default_partition());
        if let Some(default) = default.map(|default| default.id) {
            let problem = |name: &str| {
                format!(
                    "updated partition constraint for default partition \"{name}\" would be violated by some row"
                )
            };
            self.validate_partition(default, problem).await?;
        }
        for oid in patterns(&parent) {
            self.add_parts(vec![(id, oid)]).await?;
        }
        for table in self.catalog().with_descendants(id) {
            self.copy_triggers(table.id).await?;
        }
        Ok(())
    }

    /// Checks the rows of a partition whose constraint has become stricter. Its descriptors get a new version, so that
    /// a transaction that writes rows under the old constraint cannot commit.
    async fn validate_partition(&mut self, id: DescriptorId, problem: fn(&str) -> String) -> Result<()> {
        self.refresh();
        for table in self.catalog().with_descendants(id) {
            self.change_table(table.id, |_| {})?;
            if self.defer_check(&table, || Ok(Work::Partition(problem(&table.name))))? {
                continue;
            }
            let mut cx = self.cx();
            let constraint = PartitionConstraint::new(&table, &cx.session().catalog)?;
            let mut scan = TableScan::new(&table, &mut cx)?;
            while let Some(batch) = scan.next(&mut cx).await? {
                for row in batch.rows() {
                    if !constraint.holds(row, &cx.eval())? {
                        return Err(outside_partition(&table, &problem(&table.name), &cx));
                    }
                }
            }
        }
        Ok(())
    }

    /// DETACH PARTITION.
    pub(super) async fn detach(
        &mut self,
        parent: &Arc<TableDescriptor>,
        id: DescriptorId,
        concurrently: bool,
    ) -> Result<()> {
        let table = self.table(id)?;
        if !parent.inheritance.children.contains(&id) {
            let message =
                format!("relation \"{}\" is not a partition of relation \"{}\"", table.name, parent.name);
            return Err(Error::new(sqlstate::UNDEFINED_TABLE, message));
        }
        if concurrently && self.catalog().children(parent).any(|other| other.is_default_partition()) {
            let message = "cannot detach partitions concurrently when a default partition exists";
            return Err(Error::new(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, message));
        }
        let keys = self.keys_over_ancestors(&table);
        self.unlink(id, parent.id)?;
        self.touch_descendants(id)?;
        for below in self.descendants(id) {
            self.copy_triggers(below.id).await?;
        }
        self.refresh();
        for (from, key) in keys {
            let name = key.name.clone();
            if let Err(mut error) = self.check_key(&self.table(from)?, key).await {
                if error.code() == sqlstate::FOREIGN_KEY_VIOLATION {
                    let (from, fields) = (self.table(from)?, error.fields_mut());
                    fields.message = format!(
                        "removing partition \"{}\" violates foreign key constraint \"{name}\"",
                        table.name
                    );
                    let key = fields
                        .detail
                        .as_ref()
                        .and_then(|detail| detail.rsplit_once(" is not present in table"));
                    fields.detail = key
                        .map(|(key, _)| format!("{key} is still referenced from table \"{}\".", from.name));
                }
                return Err(error);
            }
        }
        Ok(())
    }

    /// Gives the tables below one a new version, so that concurrent writers of them conflict.
    pub(super) fn touch_descendants(&mut self, id: DescriptorId) -> Result<()> {
        self.descendants(id).iter().try_for_each(|table| self.change_table(table.id, |_| {}))
    }

    /// The foreign keys that reference a table above a partition, each with its table.
    pub(super) fn keys_over_ancestors(
        &self,
        partition: &TableDescriptor,
    ) -> Vec<(DescriptorId, ForeignKeyDescriptor)> {
        let mut out = Vec::new();
        for target in self.catalog().partitioned_ancestors(partition) {
            for from in target.referenced_by.iter().filter_map(|id| self.catalog().table_by_id(*id)) {
                out.extend(
                    from.foreign_keys
                        .iter()
                        .filter(|key| key.target == target.id)
                        .map(|key| (from.id, key.clone())),
                );
            }
        }
        out
    }

    /// Gives all partitions of a table their part of a new index or foreign key.
    pub(super) async fn spread(&mut self, table: DescriptorId, oid: DescriptorId) -> Result<()> {
        let partitions = self.partitions_in_order(table)?;
        self.add_parts(partitions.into_iter().rev().map(|id| (id, oid)).collect()).await
    }

    fn partitions_in_order(&self, table: DescriptorId) -> Result<Vec<DescriptorId>> {
        let table = self.table(table)?;
        let mut all: Vec<_> = self
            .catalog()
            .children(&table)
            .filter_map(|child| Some((child.id, child.partition_values()?)))
            .collect();
        all.sort_by(|a, b| a.1.order(b.1));
        Ok(all.into_iter().map(|(id, _)| id).collect())
    }

    /// Gives partitions, and those below them, their part of an index or foreign key of their parent.
    async fn add_parts(&mut self, mut pending: Vec<(DescriptorId, DescriptorId)>) -> Result<()> {
        while let Some((id, pattern)) = pending.pop() {
            let table = self.table(id)?;
            let parent = self.catalog().partitioned_parent(&table).cloned();
            let Some(parent) = parent.filter(|_| table.inheritance.part_of(pattern).is_none()) else {
                continue;
            };
            let part = if let Some(index) = parent.indexes.iter().find(|index| index.oid == pattern) {
                self.index_part(&table, &parent, index).await?
            } else if let Some(key) = parent.foreign_keys.iter().find(|key| key.oid == pattern) {
                self.key_part(&table, &parent, key).await?
            } else {
                continue;
            };
            self.change_table(id, |table| table.inheritance.links.push((part, pattern)))?;
            // An index that was there before keeps its parts, or stays without them.
            if !patterns(&table).contains(&part) {
                pending.extend(self.partitions_in_order(id)?.into_iter().rev().map(|below| (below, part)));
            }
        }
        Ok(())
    }

    /// The OID of an index of a partition that equals one of its parent. Builds it if there is none.
    async fn index_part(
        &mut self,
        table: &Arc<TableDescriptor>,
        parent: &TableDescriptor,
        pattern: &IndexDescriptor,
    ) -> Result<DescriptorId> {
        let mut index = translated(pattern, parent, table)?;
        let is_free =
            |own: &&IndexDescriptor| !own.name.is_empty() && table.inheritance.parent_of(own.oid).is_none();
        if let Some(own) = table.indexes.iter().filter(is_free).find(|own| can_be_part(own, &index)) {
            return Ok(own.oid);
        }
        if index.primary && table.indexes.iter().any(|own| own.primary) {
            let message = format!("multiple primary keys for table \"{}\" are not allowed", table.name);
            return Err(Error::new(sqlstate::INVALID_TABLE_DEFINITION, message));
        }
        let column =
            |id: &ColumnId| table.columns.iter().find(|c| c.id == *id).map_or("", |c| &c.name).to_owned();
        let keys = index.keys.iter().map(|key| match &key.what {
            IndexKeyKind::Column(id) => column(id),
            IndexKeyKind::Expression(text, _) => {
                sql::index_key_name(text, |id| Some(self.catalog().routine_by_id(id)?.name.clone()))
            }
        });
        let names: Vec<String> = keys.chain(index.include.iter().map(column)).collect();
        let (second, label) = match (index.primary, index.constraint) {
            (true, _) => (None, "pkey"),
            _ if index.is_exclusion() => (joined_keys(&names), "excl"),
            (_, constraint) => (joined_keys(&names), if constraint { "key" } else { "idx" }),
        };
        index.name = self.relation_name(table.schema, None, &table.name, second.as_deref(), label, &[])?;
        (index.id, index.oid) = (table.next_index_id, self.next_id().await?);
        let (id, oid, mut new) = (index.id, index.oid, (**table).clone());
        new.next_index_id += 1;
        if index.primary {
            let key = layout::key_columns(&index);
            new.columns
                .iter_mut()
                .filter(|column| key.contains(&column.id))
                .for_each(|column| column.nullable = false);
        }
        if layout::is_primary_index(parent, pattern.id) {
            // The rows move from the order of their hidden ids to that of the key.
            let values = Self::same_columns(table).into_iter().zip(&table.columns);
            let values = values.filter(|(_, column)| !column.hidden).map(|(value, _)| value).collect();
            new.columns.retain(|column| !column.hidden);
            new.indexes.splice(..1, [index]);
            self.rewrite(table, new, values).await?;
        } else {
            new.indexes.push(index);
            let table = self.put_table(new)?;
            self.refresh();
            self.fill_index(&table, id).await?;
        }
        Ok(oid)
    }

    /// The OID of a foreign key of a partition that equals one of its parent. Adds it if there is none.
    async fn key_part(
        &mut self,
        table: &TableDescriptor,
        parent: &TableDescriptor,
        pattern: &ForeignKeyDescriptor,
    ) -> Result<DescriptorId> {
        let own =
            |ids: &[ColumnId]| ids.iter().map(|id| column_in(table, parent, *id)).collect::<Result<_>>();
        let (columns, delete_columns) = (own(&pattern.columns)?, own(&pattern.delete_columns)?);
        let mut key = ForeignKeyDescriptor { columns, delete_columns, ..pattern.clone() };
        let is_same = |own: &&ForeignKeyDescriptor| {
            table.inheritance.parent_of(own.oid).is_none()
                && **own == ForeignKeyDescriptor { oid: own.oid, name: own.name.clone(), ..key.clone() }
        };
        if let Some(own) = table.foreign_keys.iter().find(is_same) {
            return Ok(own.oid);
        }
        if table.has_constraint(&key.name) {
            let names: Vec<String> = table
                .columns
                .iter()
                .filter(|c| key.columns.contains(&c.id))
                .map(|c| c.name.clone())
                .collect();
            key.name = self.constraint_name(table, None, joined(&names).as_deref(), "fkey")?;
        }
        key.oid = self.next_id().await?;
        self.change_table(table.id, |table| table.foreign_keys.push(key.clone()))?;
        self.set_reference(key.target, table.id, true)?;
        self.refresh();
        let oid = key.oid;
        if !key.not_valid {
            self.check_key(&self.table(table.id)?, key).await?;
        }
        Ok(oid)
    }

    /// ALTER INDEX … ATTACH PARTITION.
    pub(super) fn attach_index(
        &mut self,
        parent: &TableDescriptor,
        index: DescriptorId,
        part: DescriptorId,
    ) -> Result<()> {
        let found = self.catalog().index_by_oid(index).zip(self.catalog().index_by_oid(part));
        let ((_, pattern), (table, own)) = found.ok_or_else(|| Error::internal("an index does not exist"))?;
        self.rights().require_owner(table.id)?;
        if !parent.is_partitioned() {
            return Err(wrong_type(format!("\"{}\" is not a partitioned index", pattern.name)));
        }
        let (family, unready) = (&table.inheritance, sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE);
        let (code, detail) = if family.parent_of(part) == Some(index) {
            return Ok(());
        } else if !family.parents.contains(&parent.id) {
            (
                unready,
                format!(
                    "Index \"{}\" is not an index on any partition of table \"{}\".",
                    own.name, parent.name
                ),
            )
        } else if family.part_of(index).is_some() {
            (unready, format!("Another index is already attached for partition \"{}\".", table.name))
        } else if family.parent_of(part).is_some() {
            (unready, format!("Index \"{}\" is already attached to another index.", own.name))
        } else if !can_be_part(own, &translated(pattern, parent, table)?) {
            (sqlstate::INVALID_OBJECT_DEFINITION, "The index definitions do not match.".to_owned())
        } else {
            return self.change_table(table.id, |table| table.inheritance.links.push((part, index)));
        };
        Err(Error::new(
            code,
            format!("cannot attach index \"{}\" as a partition of index \"{}\"", own.name, pattern.name),
        )
        .detail(detail))
    }

    /// Makes the parts of an index or foreign key in the partitions right below a table independent, so that they can
    /// be dropped. Returns each with its table.
    pub(super) fn release_parts(
        &mut self,
        table: &TableDescriptor,
        oid: DescriptorId,
    ) -> Result<Vec<(Arc<TableDescriptor>, DescriptorId)>> {
        let parts = self
            .catalog()
            .children(table)
            .filter_map(|child| Some((child.clone(), child.inheritance.part_of(oid)?)));
        let parts: Vec<_> = parts.collect();
        for (child, _) in &parts {
            self.change_table(child.id, |child| child.inheritance.links.retain(|(_, of)| *of != oid))?;
        }
        Ok(parts)
    }

    /// Returns 2BP01 if an index is the part of another one.
    pub(super) fn refuse_to_drop_part(&self, table: &TableDescriptor, index: &IndexDescriptor) -> Result<()> {
        let Some((_, whole)) =
            table.inheritance.parent_of(index.oid).and_then(|oid| self.catalog().index_by_oid(oid))
        else {
            return Ok(());
        };
        let message = format!("cannot drop index {} because index {} requires it", index.name, whole.name);
        Err(Error::new(sqlstate::DEPENDENT_OBJECTS_STILL_EXIST, message)
            .hint(format!("You can drop index {} instead.", whole.name)))
    }
}

fn column_in(table: &TableDescriptor, parent: &TableDescriptor, id: ColumnId) -> Result<ColumnId> {
    table
        .same_column(parent, id)
        .ok_or_else(|| corrupt(format!("partition \"{}\" lacks a column of its parent", table.name)))
}

/// An index of a parent with the column ids of a partition.
pub(super) fn translated(
    pattern: &IndexDescriptor,
    parent: &TableDescriptor,
    table: &TableDescriptor,
) -> Result<IndexDescriptor> {
    let mut index = pattern.clone();
    let keys = index.keys.iter_mut().filter_map(|key| match &mut key.what {
        IndexKeyKind::Column(id) => Some(id),
        IndexKeyKind::Expression(..) => None,
    });
    for id in keys.chain(&mut index.include) {
        *id = column_in(table, parent, *id)?;
    }
    Ok(index)
}

fn without_marks(index: &IndexDescriptor) -> IndexDescriptor {
    let mut index = index.clone();
    index.texts_mut().for_each(|text| *text = datum::semantics::unmarked(text).to_owned());
    index.method.parameters.clear();
    // The same definition has entries for ranges and networks only since cluster version 6, and for vectors since 9.
    if index.method.cells.take().is_some() || index.method.entries == catalog::IndexEntries::None {
        index.method.entries = catalog::IndexEntries::Inverted;
    }
    index
}

/// Whether an index of a partition does what this index of the parent says.
pub(super) fn can_be_part(own: &IndexDescriptor, pattern: &IndexDescriptor) -> bool {
    // Each partition evaluates the expressions of its own index, so their meanings may differ.
    let (own, pattern) = (&without_marks(own), &without_marks(pattern));
    (&own.keys, &own.predicate, &own.method, own.unique)
        == (&pattern.keys, &pattern.predicate, &pattern.method, pattern.unique)
        // Version 0.4.0 did not store the INCLUDE of a primary key.
        && (own.include == pattern.include || own.primary && pattern.primary)
        && own.rules == pattern.rules
        && (own.buckets == pattern.buckets || pattern.constraint)
        && (own.constraint || !pattern.constraint)
}
