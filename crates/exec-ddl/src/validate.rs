//! VALIDATE CONSTRAINT, beside writers of the table.
//!
//! Once a constraint is committed, also as NOT VALID, each later write is checked. So it is enough that the rows of one
//! snapshot after that commit satisfy it. That snapshot is read outside of the transaction, which then cannot conflict
//! with writers.

use std::sync::Arc;

use catalog::{CheckKind, DescriptorId, TableDescriptor};
use datum::error::sqlstate;
use datum::{Error, Result};
use exec_operators::{Calls, StatementState, TxHandle};
use exec_state::basics::error::from_txn;
use exec_state::basics::expressions;
use exec_state::transaction::{ReadsAt, Tx};

use super::Ddl;
use super::constraints::wrong_constraint;

/// The class of SQLSTATE for violated constraints.
const VIOLATION: &str = "23";

impl Ddl<'_> {
    /// VALIDATE CONSTRAINT. It also checks a constraint without the mark, which may be from the first release.
    pub(super) async fn validate_constraint(
        &mut self,
        table: &Arc<TableDescriptor>,
        name: &str,
    ) -> Result<()> {
        if table.checks.iter().any(|it| it.name == name && it.kind == CheckKind::NotEnforced)
            || table.foreign_keys.iter().any(|it| it.name == name && it.not_enforced)
        {
            return Err(Error::new(
                sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE,
                "cannot validate NOT ENFORCED constraint",
            ));
        }
        let mut new = (**table).clone();
        let (mark, oid, target) = if let Some(check) = new.checks.iter_mut().find(|it| it.name == name) {
            (&mut check.not_valid, check.oid, None)
        } else if let Some(key) = new.foreign_keys.iter_mut().find(|it| it.name == name) {
            (&mut key.not_valid, key.oid, Some(key.target))
        } else {
            return Err(wrong_constraint(table, name, "a foreign key or check constraint"));
        };
        if !self.check_in_snapshot(table, name, oid, target).await? {
            self.check_constraint(table, name).await?;
        }
        if std::mem::take(mark) {
            self.put_table(new)?;
        }
        Ok(())
    }

    /// Returns `false` if the committed rows prove nothing: this transaction has added the constraint, or has written
    /// rows.
    async fn check_in_snapshot(
        &mut self,
        table: &Arc<TableDescriptor>,
        name: &str,
        oid: DescriptorId,
        target: Option<DescriptorId>,
    ) -> Result<bool> {
        let mut tables = target.map_or_else(Vec::new, |target| self.catalog().with_descendants(target));
        tables.push(table.clone());
        if tables.iter().flat_map(|table| table.spans().iter()).any(|span| self.tx.txn().has_writes_in(&span))
            || self.is_building(tables.iter().map(|table| table.id))
        {
            return Ok(false);
        }
        let read_ts = self.tx.read_ts();
        let past = Tx::begin(&self.node.catalog, &self.state.memory, None, ReadsAt::AsOf(read_ts)).await?;
        let is_committed = past.catalog.table_by_id(table.id).is_some_and(|old| {
            old.checks.iter().any(|it| it.oid == oid) || old.foreign_keys.iter().any(|it| it.oid == oid)
        });
        if !is_committed {
            return Ok(false);
        }
        match self.check_in(past, table, name).await {
            Err(error) if error.code().starts_with(VIOLATION) => {
                // The row may have been repaired before this statement, through a node whose clock is ahead.
                let clock = self.node.coordinator.clock();
                tokio::time::sleep(clock.max_offset()).await;
                let later = ReadsAt::AsOf(clock.wait_now().await.map_err(|error| from_txn(&error.into()))?);
                let past = Tx::begin(&self.node.catalog, &self.state.memory, None, later).await?;
                self.check_in(past, table, name).await.map(|()| true)
            }
            checked => checked.map(|()| true),
        }
    }

    /// Checks the rows that another transaction sees.
    async fn check_in(&mut self, tx: Tx, table: &Arc<TableDescriptor>, name: &str) -> Result<()> {
        let StatementState { params, session, memory, calls, work_mem, .. } = &self.state;
        let calls = Calls::new(calls.runner, calls.depth);
        let state = StatementState::new(params.clone(), session.clone(), memory.clone(), calls, *work_mem);
        let mut slot = Some(tx);
        let tx = TxHandle::alone(&mut slot)?;
        let mut ddl = Ddl {
            node: self.node,
            shared: self.shared,
            tx,
            state,
            destroyed: Vec::new(),
            restarted: Vec::new(),
            _recording: None,
        };
        ddl.check_constraint(table, name).await
    }

    async fn check_constraint(&mut self, table: &Arc<TableDescriptor>, name: &str) -> Result<()> {
        if let Some(check) = table.checks.iter().find(|check| check.name == name) {
            let expr = expressions::over_table(&check.expr, table, &self.state.session.catalog)?;
            return self.check_rows(table, name, &expr).await;
        }
        match table.foreign_keys.iter().find(|key| key.name == name) {
            Some(key) => self.check_key(table, key.clone()).await,
            None => Ok(()),
        }
    }
}
