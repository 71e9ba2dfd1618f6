//! ANALYZE: collects the statistics of tables for the planner. Also LOCK TABLE.

use std::sync::Arc;

use base::version::Version;
use catalog::*;
use datum::error::sqlstate;
use datum::{Error, Result};
use proto::{LockOptions, LockStrength, LockWait};
use sql::plan::LockWaitPolicy;
use sql::statement::TableLockMode;

use super::Ddl;
use crate::api::Severity;
use crate::error::out_of_memory;
use crate::sample::Sample;

impl Ddl<'_> {
    /// ANALYZE. Without tables: all tables of the database.
    pub(super) async fn analyze(&mut self, tables: &[Arc<TableDescriptor>]) -> Result<()> {
        let tables: Vec<Arc<TableDescriptor>> = if tables.is_empty() {
            let database = self.database();
            self.catalog().tables(database).filter(|t| t.kind == RelationKind::Table).cloned().collect()
        } else {
            tables.iter().filter(|t| t.kind == RelationKind::Table).cloned().collect()
        };
        let rights = self.rights();
        for table in tables {
            if rights.require_owner(table.id).or_else(|_| rights.require_owner(table.database)).is_err() {
                let message =
                    format!("skipping \"{}\" --- only table or database owner can analyze it", table.name);
                self.shared.notice(Severity::Warning, Error::new(sqlstate::WARNING, message));
                continue;
            }
            let mut sample = Sample::new(table.columns.len());
            let mut cx = self.cx();
            let mut memory = cx.state.memory.reservation();
            // Statistics are estimates: they need not describe the rows at the commit.
            let mut scan = super::rewrite::TableScan::untracked(&table, &mut cx)?;
            while let Some(batch) = scan.next(&mut cx).await? {
                let grown = batch.rows().filter(|row| sample.add(row)).map(Sample::bytes_of).sum();
                memory.grow(grown).map_err(out_of_memory)?;
            }
            let mut statistics = sample.statistics(&table, self.node.env.clock().wall());
            if !self.node.version.is_active(Version::PLACEMENT) {
                (statistics.taken, statistics.distributions) = Default::default();
            }
            self.node.changes.reset(table.id);
            self.tx.put_statistics(table.id, statistics)?;
        }
        Ok(())
    }

    /// LOCK TABLE: locks the table's descriptor. Only the stronger modes conflict with each other.
    pub(super) async fn lock_tables(
        &mut self,
        tables: &[Arc<TableDescriptor>],
        mode: TableLockMode,
        wait: LockWaitPolicy,
    ) -> Result<()> {
        let strength = match mode {
            TableLockMode::AccessShare => return Ok(()),
            TableLockMode::RowShare | TableLockMode::RowExclusive => LockStrength::KeyShare,
            TableLockMode::Share => LockStrength::Share,
            TableLockMode::ShareUpdateExclusive | TableLockMode::ShareRowExclusive => {
                LockStrength::NoKeyUpdate
            }
            TableLockMode::Exclusive | TableLockMode::AccessExclusive => LockStrength::Update,
        };
        let wait = match wait {
            LockWaitPolicy::NoWait => LockWait::NoWait,
            _ => LockWait::Wait(
                self.state.session.lock_timeout().unwrap_or(crate::operators::scan::LOCK_WAIT_MAX),
            ),
        };
        for table in tables {
            let locked =
                self.tx.txn.lock(&[keys::descriptor(table.id)], LockOptions { strength, wait }).await;
            locked.map_err(|error| crate::error::relation_not_obtained(error, &table.name))?;
        }
        Ok(())
    }
}
