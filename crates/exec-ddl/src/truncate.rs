//! TRUNCATE: gives the table a new storage. The rows in the old one are deleted later.

use std::collections::BTreeSet;
use std::sync::Arc;

use catalog::streams::TruncateNote;
use catalog::streams::notes::TableEvent;
use catalog::*;
use datum::error::sqlstate;
use datum::{Error, Result};

use super::Ddl;

impl Ddl<'_> {
    /// TRUNCATE.
    pub(super) async fn truncate(
        &mut self,
        tables: &[Arc<TableDescriptor>],
        restart_identity: bool,
        cascade: bool,
    ) -> Result<()> {
        let mut wanted: Vec<DescriptorId> = Vec::new();
        for table in tables {
            if !matches!(table.kind, RelationKind::Table) || table.materialized.is_some() {
                return Err(Error::new(
                    sqlstate::WRONG_OBJECT_TYPE,
                    format!("\"{}\" is not a table", table.name),
                ));
            }
            self.rights().require(table.id, access::Privileges::TRUNCATE)?;
            if !wanted.contains(&table.id) {
                wanted.push(table.id);
            }
        }
        let mut seen: BTreeSet<DescriptorId> = wanted.iter().copied().collect();
        // The privilege on a table covers its descendants.
        let below =
            tables.iter().filter(|table| table.is_tree()).flat_map(|table| self.descendants(table.id));
        let covered: BTreeSet<DescriptorId> =
            below.map(|table| table.id).filter(|id| seen.insert(*id)).collect();
        wanted.extend(&covered);
        let mut at = 0;
        while at < wanted.len() {
            let table = self.table(wanted[at])?;
            at += 1;
            let above = self.keys_over_ancestors(&table).into_iter().map(|(from, _)| from);
            for child in table.referenced_by.iter().copied().chain(above) {
                if seen.contains(&child) {
                    continue;
                }
                let child = self.table(child)?;
                if !cascade {
                    return Err(Error::new(
                        sqlstate::FEATURE_NOT_SUPPORTED,
                        "cannot truncate a table referenced in a foreign key constraint",
                    )
                    .detail(format!("Table \"{}\" references \"{}\".", child.name, table.name))
                    .hint(format!(
                        "Truncate table \"{}\" at the same time, or use TRUNCATE ... CASCADE.",
                        child.name
                    )));
                }
                self.notice(
                    sqlstate::SUCCESSFUL_COMPLETION,
                    format!("truncate cascades to table \"{}\"", child.name),
                );
                seen.insert(child.id);
                wanted.push(child.id);
            }
        }
        let rights = self.rights();
        for id in &wanted {
            if !covered.contains(id) {
                rights.require(*id, access::Privileges::TRUNCATE)?;
            }
            self.require_no_pending_events(&*self.table(*id)?, "TRUNCATE")?;
            if restart_identity {
                let sequences = self.catalog().owned_sequences(&*self.table(*id)?, None);
                sequences.into_iter().try_for_each(|id| rights.require_owner(id))?;
            }
        }
        self.fire_truncate(&wanted, TriggerTiming::Before).await?;
        let in_order = self.in_statement_order(tables, &wanted);
        self.tx.note_truncate(TruncateNote { tables: in_order, cascade, restart_identity })?;
        for &id in &wanted {
            let old = self.table(id)?;
            self.replace_storage(&old).await?;
            self.destroyed.push(id);
            self.tx.note_for_streams(&old, TableEvent::Truncated { cascade, restart_identity })?;
            if restart_identity {
                for sequence in self.catalog().owned_sequences(&old, None) {
                    let sequence = self.catalog().sequence_by_id(sequence).cloned();
                    if let Some(sequence) = sequence {
                        self.restart_sequence((*sequence).clone(), sequence.start).await?;
                    }
                }
            }
        }
        self.fire_truncate(&wanted, TriggerTiming::After).await
    }

    /// The order in which PostgreSQL sends them: each named table with its descendants, and then those of CASCADE.
    fn in_statement_order(&self, named: &[Arc<TableDescriptor>], all: &[DescriptorId]) -> Vec<DescriptorId> {
        let mut ids = Vec::new();
        for table in named {
            ids.push(table.id);
            if table.is_tree() {
                ids.extend(self.tx.catalog.with_descendants(table.id).iter().map(|below| below.id));
            }
        }
        ids.extend(all);
        let mut seen = BTreeSet::new();
        ids.retain(|id| seen.insert(*id));
        ids
    }

    /// An empty table keeps its storage, so the catalog does not change. Otherwise the workers of `pg_restore --jobs`,
    /// which truncate each new table before they fill it, would conflict with each other.
    async fn replace_storage(&mut self, old: &TableDescriptor) -> Result<()> {
        let rows = old.spans();
        // The snapshot of an earlier statement could miss rows that were committed before this one.
        // A routine may have deleted the rows itself, and a stream must not show that after the TRUNCATE.
        let is_untouched =
            self.tx.statements == 0 && !rows.iter().any(|span| self.tx.txn().has_writes_in(&span));
        if is_untouched && old.codebook_bytes() == 0 && !self.tx.has_keys_in(&rows.to_vec()).await? {
            self.tx.add_table_reads(&[(old.id, old.version)]);
            return Ok(());
        }
        let mut new = old.clone();
        new.storage_id = self.next_id().await?.0;
        new.forget_training();
        self.put_table(new)?;
        self.discard_all(rows);
        Ok(())
    }
}
