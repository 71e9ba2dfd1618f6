//! LOCK TABLE.

use std::sync::Arc;

use catalog::access::Privileges;
use catalog::names::quote;
use catalog::{DescriptorId, RelationKind, TableDescriptor};
use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::basics::error::from_txn;
use exec_state::transaction::table_locks::{Fence, Mode, Wait, WeakLocks, with_descendants};
use sql::Statement;
use sql::plan::LockWaitPolicy;
use sql::statement::TableLockMode;

use crate::session::Session;
use crate::session::portal::{Bound, Prepared};

impl Session {
    /// Runs LOCK TABLE. `is_in_block`: more statements can follow in the transaction.
    pub(in crate::session) async fn lock_table(
        &mut self,
        prepared: &Prepared,
        bound: &Bound,
        is_in_block: bool,
    ) -> Result<()> {
        if !is_in_block {
            let message = "LOCK TABLE can only be used in transaction blocks";
            return Err(Error::new(sqlstate::NO_ACTIVE_SQL_TRANSACTION, message));
        }
        let mut again: Option<Bound> = None;
        loop {
            let statement = &again.as_ref().unwrap_or(bound).statement;
            let (Some(Statement::LockTable { tables, mode, wait }), Some(parsed)) =
                (statement, &prepared.parsed)
            else {
                return Err(Error::internal("not LOCK TABLE"));
            };
            let (mode, before) = (mode_of(*mode), self.versions());
            let wait = if matches!(wait, LockWaitPolicy::NoWait) { Wait::NoWait } else { Wait::Block };
            let mut all = Vec::new();
            for table in tables {
                self.add_locked(table, mode, &mut all)?;
            }
            if !table_locks::is_weak(mode) {
                self.require_owner_of_members(&all)?;
            }
            self.lock_relations(&all, mode, wait).await?;
            let versions = self.versions();
            if versions.version == before.version {
                return Ok(());
            }
            // A name may belong to another table now, or a table may have more partitions.
            again = Some(self.bind_with(parsed, &[], versions, None).await?);
        }
    }

    /// Checks the privileges on a relation that the statement names. Adds it, and those that are locked with it.
    fn add_locked(
        &mut self,
        table: &Arc<TableDescriptor>,
        mode: Mode,
        all: &mut Vec<DescriptorId>,
    ) -> Result<()> {
        let session = self.statement_session();
        let (catalog, rights) = (&session.catalog.snapshot, &session.rights);
        let changes = Privileges::UPDATE | Privileges::DELETE | Privileges::TRUNCATE;
        let needed = match mode {
            Mode::AccessShare => Privileges::SELECT,
            Mode::RowExclusive => changes | Privileges::INSERT,
            _ => changes,
        } | Privileges::MAINTAIN;
        rights.require(table.id, needed)?;
        match table.is_tree() {
            true => all.extend(with_descendants(catalog, table.id)),
            false => all.push(table.id),
        }
        let (RelationKind::View { .. }, Some(schema)) = (&table.kind, catalog.schema_by_id(table.schema))
        else {
            return Ok(());
        };
        // The binder says what the view reads, and whose privileges count there.
        let schema = if schema.temporary.is_some() { "pg_temp" } else { schema.name.as_str() };
        let query = sql::parse(&format!("SELECT FROM {}.{}", quote(schema), quote(&table.name)))?;
        let Some(query) = query.first() else { return Ok(()) };
        let (_, uses) =
            sql::bind_in_routine(query, &session.catalog, &session.bind_context(&[]), &Default::default())?;
        for used in uses.tables.iter().filter(|used| used.table != table.id) {
            let is_lockable = |read: &Arc<TableDescriptor>| {
                read.materialized.is_none() && read.kind != RelationKind::Virtual
            };
            if !catalog.table_by_id(used.table).is_some_and(is_lockable) {
                continue;
            }
            let owner = used.role.map(|role| rights.of(role));
            if let Some(object) = rights.object(used.table)
                && !rights.privileges(owner.as_ref().unwrap_or(&rights.user), &object).0.has_any(needed)
            {
                return Err(object.denied());
            }
            all.extend(with_descendants(catalog, used.table));
        }
        Ok(())
    }

    /// Each role may delete its own runs of pg_cron, and that privilege must not stop the jobs of the others (CR7).
    fn require_owner_of_members(&mut self, relations: &[DescriptorId]) -> Result<()> {
        let session = self.statement_session();
        let mut members = relations.iter().filter(|id| session.catalog.snapshot.extension_of(**id).is_some());
        members.try_for_each(|id| session.rights.require_owner(*id))
    }

    async fn lock_relations(&mut self, relations: &[DescriptorId], mode: Mode, wait: Wait) -> Result<()> {
        let mut locker = self.locker()?;
        if locker.tx.is_as_of() && mode != Mode::AccessShare {
            return Err(from_txn(&txn::Error::ReadOnly));
        }
        if table_locks::is_weak(mode) {
            let owner = locker.shared.table_locks.owner();
            let weak = WeakLocks::of_tables(relations, mode, &locker.tx.catalog, owner);
            if let Some(noted) = locker.begin_weak(&weak, true) {
                locker.finish_weak(&weak, noted, wait, true).await?;
            }
        } else {
            let locks: Vec<_> = relations.iter().map(|id| (*id, mode)).collect();
            locker.lock(&locks, wait, Fence::Explicit).await?;
        }
        Ok(())
    }
}

fn mode_of(mode: TableLockMode) -> Mode {
    match mode {
        TableLockMode::AccessShare => Mode::AccessShare,
        TableLockMode::RowShare => Mode::RowShare,
        TableLockMode::RowExclusive => Mode::RowExclusive,
        TableLockMode::ShareUpdateExclusive => Mode::ShareUpdateExclusive,
        TableLockMode::Share => Mode::Share,
        TableLockMode::ShareRowExclusive => Mode::ShareRowExclusive,
        TableLockMode::Exclusive => Mode::Exclusive,
        TableLockMode::AccessExclusive => Mode::AccessExclusive,
    }
}
