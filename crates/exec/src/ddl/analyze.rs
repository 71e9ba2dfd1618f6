//! ANALYZE: counts rows, distinct values and NULLs for the planner. Also LOCK TABLE.

use std::sync::Arc;

use base::map::HashSet;
use catalog::*;
use datum::error::sqlstate;
use datum::{Datum, Error, Result};
use proto::{LockOptions, LockStrength, LockWait};
use sql::plan::LockWaitPolicy;
use sql::statement::TableLockMode;

use super::Ddl;
use crate::api::Severity;

/// Distinct values are counted up to this number, and extrapolated beyond it.
const DISTINCT_MAX: usize = 20_000;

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
            let mut rows = 0u64;
            let width = table.columns.len();
            let mut seen: Vec<HashSet<Datum>> = vec![HashSet::default(); width];
            let mut nulls = vec![0u64; width];
            // The number of rows that were read when the column reached DISTINCT_MAX.
            let mut full: Vec<Option<u64>> = vec![None; width];
            let mut cx = self.cx();
            let mut scan = super::rewrite::TableScan::new(&table, &mut cx)?;
            while let Some(batch) = scan.next(&mut cx).await? {
                for row in batch.rows() {
                    rows += 1;
                    for (i, value) in row.iter().enumerate() {
                        if value.is_null() {
                            nulls[i] += 1;
                        } else if full[i].is_none() {
                            seen[i].insert(value.clone());
                            if seen[i].len() >= DISTINCT_MAX {
                                full[i] = Some(rows);
                                seen[i] = HashSet::default();
                            }
                        }
                    }
                }
            }
            let columns = table.columns.iter().enumerate().map(|(i, column)| {
                let distinct = match full[i] {
                    Some(at) => DISTINCT_MAX as f64 * rows as f64 / at as f64,
                    None => seen[i].len() as f64,
                };
                (column.id, distinct, if rows == 0 { 0.0 } else { nulls[i] as f64 / rows as f64 })
            });
            let statistics = TableStatistics { rows: rows as f64, columns: columns.collect() };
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
