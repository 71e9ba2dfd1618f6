//! REINDEX: builds indexes anew from the rows of their tables.
//!
//! An index gets a new id within its table, and so new keys, which are filled as for CREATE INDEX. Its OID stays, and
//! with it the name, the comment, the constraint and the counters. The old entries are never read, so they may be
//! damaged. They are deleted when no reader of the past needs them.
//!
//! A primary key has no entries: it is the order of the rows. To rebuild it is to copy the table, which happens only if
//! the statement names that index, or if its collation has changed.

use std::sync::Arc;

use base::version::Version;
use catalog::{DescriptorId, IndexDescriptor, RelationKind, TableDescriptor};
use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::basics::api::Severity;
use exec_state::basics::error::denied;
use exec_state::node::sequence;
use sql::statement::{Reindex, ReindexTarget};

use super::Ddl;

impl Ddl<'_> {
    /// REINDEX.
    pub(super) async fn reindex(&mut self, statement: &Reindex) -> Result<()> {
        let rights = self.rights();
        let schema = match &statement.target {
            ReindexTarget::Index(table, index) => return self.reindex_index(table, *index, statement).await,
            ReindexTarget::Table(table) => return self.reindex_table(table, statement).await,
            // System tables are computed, and have no indexes.
            ReindexTarget::System => return rights.require_owner(self.database()),
            ReindexTarget::Schema(schema) => Some(*schema),
            ReindexTarget::Database => None,
        };
        if !rights.user.has_role(catalog::system::MAINTAIN) {
            rights.require_owner(schema.unwrap_or(self.database()))?;
        }
        let tables = self.catalog().tables(self.database()).filter(|table| {
            table.kind == RelationKind::Table
                && schema.is_none_or(|schema| schema == table.schema)
                && !self.is_of_other_session(table)
        });
        let tables: Vec<DescriptorId> = tables.map(|table| table.id).collect();
        for table in tables {
            self.rebuild_all(table, statement).await?;
        }
        Ok(())
    }

    async fn reindex_table(&mut self, table: &TableDescriptor, statement: &Reindex) -> Result<()> {
        self.rights().require_maintainer(table.id)?;
        self.require_own_session(table)?;
        if !table.is_partitioned() && table.indexes.iter().all(|index| index.name.is_empty()) {
            if table.kind == RelationKind::Table {
                let which =
                    if statement.concurrently { "that can be reindexed concurrently" } else { "to reindex" };
                let message = format!("table \"{}\" has no indexes {which}", table.name);
                self.notice(sqlstate::SUCCESSFUL_COMPLETION, message);
            }
            return Ok(());
        }
        if !table.is_partitioned() {
            return self.rebuild_all(table.id, statement).await;
        }
        for member in self.catalog().with_descendants(table.id) {
            self.rebuild_all(member.id, statement).await?;
        }
        Ok(())
    }

    async fn reindex_index(
        &mut self,
        table: &TableDescriptor,
        oid: DescriptorId,
        statement: &Reindex,
    ) -> Result<()> {
        let (_, index) = self.index_with_table(oid)?;
        if self.rights().require_maintainer(table.id).is_err() {
            return Err(denied(format!("must be owner of index {}", index.name)));
        }
        self.require_own_session(table)?;
        if statement.concurrently && index.is_exclusion() {
            let message = "concurrent index creation for exclusion constraints is not supported";
            return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message));
        }
        let mut left = vec![oid];
        while let Some(oid) = left.pop() {
            let (table, _) = self.index_with_table(oid)?;
            left.extend(self.catalog().children(&table).filter_map(|child| child.inheritance.part_of(oid)));
            self.renew_vector_index(&table, oid)?;
            self.rebuild(oid, statement).await?;
        }
        Ok(())
    }

    /// Rebuilds the secondary indexes of one table, and a primary key with an earlier version of its collation.
    async fn rebuild_all(&mut self, table: DescriptorId, statement: &Reindex) -> Result<()> {
        let table = self.table(table)?;
        let skipped = usize::from(!table.indexes.first().is_some_and(IndexDescriptor::is_outdated));
        for index in table.indexes.iter().skip(skipped) {
            if statement.concurrently && index.is_exclusion() {
                let schema = self.catalog().schema_by_id(table.schema).map_or("", |schema| &schema.name);
                let message = format!(
                    "cannot reindex exclusion constraint index \"{schema}.{}\" concurrently, skipping",
                    index.name
                );
                self.shared.notice(Severity::Warning, Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message));
            } else {
                self.rebuild(index.oid, statement).await?;
            }
        }
        Ok(())
    }

    /// Rebuilds one index, without those of partitions.
    pub(super) async fn rebuild(&mut self, oid: DescriptorId, statement: &Reindex) -> Result<()> {
        let (old, index) = self.index_with_table(oid)?;
        self.require_no_pending_events(&old, "REINDEX")?;
        let is_primary = catalog::layout::is_primary_index(&old, index.id);
        let mut next = (*old).clone();
        let is_before_version_9 = !self.node.version.is_active(Version::RELEASE_0_6);
        for rebuilt in next.indexes.iter_mut().filter(|it| is_primary || it.oid == oid) {
            sql::renew_index(rebuilt, &old, &self.state.session.catalog, is_before_version_9)?;
        }
        if old.is_partitioned() {
            // It has no entries, but new partitions copy it.
            return self.put_table(next).map(drop);
        }
        if is_primary {
            self.rewrite(&old, next, Ddl::same_columns(&old)).await?;
        } else {
            let id = next.next_index_id;
            next.next_index_id += 1;
            next.indexes.iter_mut().filter(|it| it.oid == oid).for_each(|it| it.id = id);
            let table = self.put_table(next)?;
            self.refresh();
            self.fill_index(&table, id).await?;
            self.discard_all(old.index_spans(index.id));
        }
        if statement.verbose {
            let message = format!("index \"{}\" was reindexed", index.name);
            self.shared.notice(Severity::Info, Error::new(sqlstate::SUCCESSFUL_COMPLETION, message));
        }
        Ok(())
    }

    fn index_with_table(&self, oid: DescriptorId) -> Result<(Arc<TableDescriptor>, IndexDescriptor)> {
        let (table, index) = self.catalog().index_by_oid(oid).ok_or_else(|| sequence::undefined(oid))?;
        Ok((table.clone(), index.clone()))
    }

    fn is_of_other_session(&self, table: &TableDescriptor) -> bool {
        let is_temporary = self.catalog().schema_by_id(table.schema).is_some_and(|it| it.temporary.is_some());
        is_temporary && Some(table.schema) != self.shared.temporary()
    }

    fn require_own_session(&self, table: &TableDescriptor) -> Result<()> {
        if self.is_of_other_session(table) {
            let message = "cannot reindex temporary tables of other sessions";
            return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message));
        }
        Ok(())
    }
}
