//! The table locks of DDL. They have PostgreSQL's modes, and last until the transaction ends.
//!
//! | when | what is locked | where |
//! |---|---|---|
//! | before the statement runs; it is bound again if the catalog has changed | what it names | [`named_locks`] |
//! | before rows are read | their table | [`super::rewrite::TableScan`] |
//! | after it has run | each other relation that it has changed or removed | [`Ddl::lock_changed`] |
//!
//! No DDL can avoid the last two. If the table has changed while they waited, the transaction is replayed, and has the
//! lock from its start then. Most locks need no barrier, because the commit validates what the statement has read.
//! [`Ddl::lock_destroyed`] is the exception.

use std::collections::BTreeSet;
use std::sync::Arc;

use catalog::access::Privileges;
use catalog::{DescriptorId, RelationKind, SESSION_SCHEMA, TableDescriptor};
use datum::Result;
use datum::error::sqlstate;
use exec_builds::Partner;
use exec_operators::Cx;
use exec_state::transaction::table_locks::Mode::{
    self, AccessExclusive, Exclusive, Share, ShareRowExclusive, ShareUpdateExclusive,
};
use exec_state::transaction::table_locks::{Fence, Locker, Wait};
use exec_state::transaction::{StatementSession, Tx};
use sql::Statement;
use sql::statement::*;

use super::Ddl;
use super::authorize::is_authorized;
use super::commutation::only_widens;

/// The locks on the relations that a statement names. A user who may not run it gets none, and so holds up nobody.
pub fn named_locks(statement: &Statement, session: &StatementSession) -> Vec<(DescriptorId, Mode)> {
    // REFRESH has no rule there, and checks its owner itself.
    if !matches!(statement, Statement::Refresh(_)) && !is_authorized(statement, session) {
        return Vec::new();
    }
    let mut list = LockList { session, locks: Vec::new() };
    list.statement(statement);
    list.locks
}

struct LockList<'a> {
    session: &'a StatementSession,
    locks: Vec<(DescriptorId, Mode)>,
}

impl LockList<'_> {
    fn statement(&mut self, statement: &Statement) {
        use Statement as S;
        let session = self.session;
        let is_own = |id: DescriptorId| session.rights.require_owner(id).is_ok();
        let maintains = |id: DescriptorId| session.rights.require_maintainer(id).is_ok();
        match statement {
            S::CreateTable(create) if self.existing(&create.name).is_none() => {
                let mode =
                    if create.inheritance.bound.is_some() { AccessExclusive } else { ShareUpdateExclusive };
                create
                    .inheritance
                    .parents
                    .iter()
                    .filter(|id| is_own(**id))
                    .for_each(|id| self.one(*id, mode));
                create.constraints.iter().for_each(|constraint| self.referenced(constraint));
            }
            S::CreateView(create) if create.or_replace => {
                self.existing(&create.name).into_iter().for_each(|view| self.one(view, AccessExclusive));
            }
            S::AlterTable(alter) => self.alter_table(alter),
            S::CreateIndex(create) => self.index_build(&create.table, !create.only),
            S::Reindex(Reindex {
                target: ReindexTarget::Index(table, _) | ReindexTarget::Table(table),
                ..
            }) if maintains(table.id) => {
                self.index_build(table, true);
            }
            S::RenameIndex { table, .. } => self.one(table.id, ShareUpdateExclusive),
            S::Drop(drop) => drop.objects.iter().for_each(|object| match object {
                DropObject::Table(table) | DropObject::View(table) => {
                    // A writer locks the parent first too, and the partition when a row leads there.
                    if let Some(parent) = session.catalog.snapshot.partitioned_parent(table) {
                        self.one(parent.id, AccessExclusive);
                    }
                    self.tree(table.id, AccessExclusive);
                }
                DropObject::Index(table, _) => self.with_partitions(table, mode_of(statement)),
                DropObject::Sequence(sequence) => self.one(sequence.id, AccessExclusive),
                _ => {}
            }),
            S::Truncate { tables, .. } => {
                for table in
                    tables.iter().filter(|it| session.rights.require(it.id, Privileges::TRUNCATE).is_ok())
                {
                    self.add(table.id, table.is_tree(), AccessExclusive);
                }
            }
            // PostgreSQL keeps readers out without CONCURRENTLY. Here they can read the old rows.
            S::Refresh(refresh) if maintains(refresh.view.id) => self.one(refresh.view.id, Exclusive),
            // The writers that a later build lets in must get their ids (S10).
            S::AlterSequence { sequence, options } if only_widens(options) => {
                self.one(sequence.id, ShareUpdateExclusive)
            }
            S::AlterSequence { sequence, .. } => self.one(sequence.id, ShareRowExclusive),
            S::AlterSequenceName { sequence, .. } => self.one(sequence.id, AccessExclusive),
            S::Auxiliary(change) if change.is_creation() => {
                if let Some(statistics) = change.object.statistics() {
                    self.one(statistics.table, ShareUpdateExclusive);
                }
            }
            S::Policy(change) => self.one(change.table, mode_of(statement)),
            S::Publication(change) if change.action != PublicationAction::Remove => {
                change.tables.iter().for_each(|(table, _)| self.one(table.id, ShareUpdateExclusive));
            }
            S::Trigger(change) => {
                if let Some(table) = session.catalog.snapshot.table_by_id(change.table) {
                    self.with_partitions(table, mode_of(statement));
                }
            }
            S::Comment { object: CommentObject::Table(table, _), .. } => {
                self.one(table.id, ShareUpdateExclusive)
            }
            S::Analyze(named) | S::Vacuum { tables: named, .. } if !named.skip_locked => {
                for table in named.tables.iter().flatten().filter(|table| maintains(table.id)) {
                    self.one(table.id, ShareUpdateExclusive);
                }
            }
            _ => {}
        }
    }

    fn alter_table(&mut self, alter: &AlterTable) {
        use InheritanceChange::{Attach, AttachIndex, Detach, Inherit, NoInherit};
        let recurses = |action: &AlterAction| {
            !matches!(
                action,
                AlterAction::Name(_)
                    | AlterAction::SetOptions(_)
                    | AlterAction::RowSecurity(_)
                    | AlterAction::ForceRowSecurity(_)
                    | AlterAction::ReplicaIdentity(_)
                    | AlterAction::SetUnlogged(_)
                    | AlterAction::Inheritance(_)
            )
        };
        self.add(alter.table.id, !alter.only && alter.actions.iter().any(recurses), alter_mode(alter));
        for action in &alter.actions {
            match action {
                AlterAction::AddColumn { constraints, .. } => {
                    constraints.iter().for_each(|it| self.referenced(it))
                }
                AlterAction::AddConstraint(constraint) => self.referenced(constraint),
                AlterAction::AlterConstraint { name, enforced: Some(_), .. } => {
                    for key in alter.table.foreign_keys.iter().filter(|key| key.name == *name) {
                        self.tree(key.target, ShareRowExclusive);
                    }
                }
                AlterAction::Inheritance(change) => match change {
                    Attach(partition, _) if self.session.rights.require_owner(*partition).is_err() => {}
                    Attach(partition, _) => {
                        // Its new foreign keys fail the open writers of all partitions. Where it has to wait for those of
                        // the default partition anyway, it waits for all.
                        let mut others = self.session.catalog.snapshot.children(&alter.table);
                        if !alter.table.foreign_keys.is_empty() && others.any(|it| it.is_default_partition())
                        {
                            self.one(alter.table.id, Share);
                        }
                        self.tree(*partition, AccessExclusive);
                    }
                    Detach { partition, .. } if alter.table.inheritance.children.contains(partition) => {
                        self.tree(*partition, AccessExclusive);
                    }
                    Inherit(parent) if self.session.rights.require_owner(*parent).is_ok() => {
                        self.one(*parent, ShareUpdateExclusive);
                    }
                    Detach { .. } | Inherit(_) | NoInherit(_) | AttachIndex { .. } => {}
                },
                _ => {}
            }
        }
    }

    /// An index is a part of its table's descriptor, so two builds take turns unless a replay of one is cheap.
    fn index_build(&mut self, table: &TableDescriptor, with_partitions: bool) {
        for mode in [ShareUpdateExclusive, Share] {
            self.add(table.id, with_partitions && table.is_partitioned(), mode);
        }
    }

    /// The table that a new foreign key references.
    fn referenced(&mut self, constraint: &ConstraintSpec) {
        if let ConstraintKind::ForeignKey { target: Some(target), .. } = &constraint.kind {
            self.with_partitions(target, ShareRowExclusive);
        }
    }

    fn existing(&self, name: &NewName) -> Option<DescriptorId> {
        let schema = Some(name.schema).filter(|id| *id != SESSION_SCHEMA)?;
        self.session.catalog.snapshot.table(schema, &name.name).map(|table| table.id)
    }

    fn with_partitions(&mut self, table: &TableDescriptor, mode: Mode) {
        self.add(table.id, table.is_partitioned(), mode);
    }

    fn add(&mut self, id: DescriptorId, with_descendants: bool, mode: Mode) {
        if with_descendants { self.tree(id, mode) } else { self.one(id, mode) }
    }

    fn tree(&mut self, id: DescriptorId, mode: Mode) {
        let tables = self.session.catalog.snapshot.with_descendants(id);
        self.locks.extend(tables.iter().map(|table| (table.id, mode)));
    }

    fn one(&mut self, id: DescriptorId, mode: Mode) {
        self.locks.push((id, mode));
    }
}

/// The strongest mode that an action of ALTER TABLE needs.
fn alter_mode(alter: &AlterTable) -> Mode {
    use InheritanceChange::{Attach, AttachIndex, Detach};
    let mode = |action: &AlterAction| match action {
        AlterAction::SetOptions(_) if alter.table.kind != RelationKind::Table => AccessExclusive,
        AlterAction::SetOptions(_)
        | AlterAction::SetCommutative { .. }
        | AlterAction::ValidateConstraint(_)
        | AlterAction::Inheritance(Attach(..) | AttachIndex { .. } | Detach { concurrently: true, .. })
        | AlterAction::Nothing => ShareUpdateExclusive,
        AlterAction::AddConstraint(ConstraintSpec { kind: ConstraintKind::ForeignKey { .. }, .. })
        | AlterAction::EnableTriggers(..) => ShareRowExclusive,
        _ => AccessExclusive,
    };
    let is_needed = |wanted: &Mode| alter.actions.iter().any(|action| mode(action) == *wanted);
    [AccessExclusive, ShareRowExclusive].into_iter().find(is_needed).unwrap_or(ShareUpdateExclusive)
}

/// The mode for a table whose descriptor a statement changes. The weakest one only makes other DDL wait.
fn mode_of(statement: &Statement) -> Mode {
    use Statement as S;
    match statement {
        S::AlterTable(alter) => alter_mode(alter),
        S::Drop(drop) if drop.concurrently => ShareUpdateExclusive,
        S::Trigger(change) => match change.action {
            TriggerAction::Create { .. } => ShareRowExclusive,
            TriggerAction::Comment(_) => ShareUpdateExclusive,
            _ => AccessExclusive,
        },
        S::Drop(_) | S::Truncate { .. } | S::Policy(_) | S::Owned { .. } | S::Extension(_) => AccessExclusive,
        S::AlterType { change: AlterType::Attributes { .. }, .. } => AccessExclusive,
        _ => ShareUpdateExclusive,
    }
}

/// Before a statement reads the rows of tables itself. See [`Partner::use_rows`].
pub(super) async fn use_rows(tables: &[(DescriptorId, bool)], cx: &mut Cx<'_>) -> Result<()> {
    let (shared, runner) = (cx.session().shared.clone(), cx.state.calls.runner);
    let tx = cx.tx.tx();
    if tx.is_as_of() || !tx.effects.online.is_open() && !shared.table_locks.has_suspendable() {
        return Ok(());
    }
    let why = why_blocking(tx);
    Partner::new(cx.node, &shared, tx, runner).use_rows(tables, &why).await
}

/// Why the current statement reads rows itself.
pub(super) fn why_blocking(tx: &Tx) -> String {
    tx.effects
        .online
        .obstacle
        .clone()
        .unwrap_or_else(|| "This kind of statement has no online form.".to_owned())
}

/// Keeps the writers of a table out, unless the transaction does so already. One that reads the past cannot conflict.
pub(super) async fn lock_for_scan(table: DescriptorId, cx: &mut Cx<'_>) -> Result<()> {
    use_rows(&[(table, true)], cx).await?;
    cx.tx.effects.online.scanned.insert(table);
    let shared = cx.session().shared.clone();
    if cx.tx.is_as_of() || shared.keeps_writers_out(table) {
        return Ok(());
    }
    let mut locker = Locker { node: cx.node, shared: &shared, tx: cx.tx.tx() };
    Box::pin(locker.lock(&[(table, Share)], Wait::Block, Fence::Never)).await.map(drop)
}

impl Ddl<'_> {
    /// In a transaction block: makes sure that no writer gets into the tables that the statement has truncated or
    /// dropped, because the commit would destroy its rows too.
    ///
    /// Other nodes open their gates if this one falls silent, and the commit validates no rows of these tables. So only
    /// a barrier tells it that writers have got in (K6).
    pub(super) async fn lock_destroyed(&mut self) -> Result<()> {
        let mut tables = std::mem::take(&mut self.destroyed);
        tables.retain(|table| exec_builds::is_shared(self.node, *table));
        if tables.is_empty() || !self.tx.effects.online.is_in_block {
            return Ok(());
        }
        let locks: Vec<_> = tables.iter().map(|table| (*table, AccessExclusive)).collect();
        let mut locker = Locker { node: self.node, shared: self.shared, tx: &mut self.tx };
        locker.lock(&locks, Wait::Block, Fence::Never).await?;
        // A replay that freed these locks would destroy the rows of the writers that have waited for them (K7).
        tables.iter().for_each(|table| self.shared.table_locks.make_explicit(table.0));
        if self.node.is_sole_gateway() {
            return Ok(());
        }
        match locker.lock(&locks, Wait::Block, Fence::Explicit).await {
            // These statements are the way to free a full disk.
            Err(error) if error.code() != sqlstate::DISK_FULL => Err(error),
            _ => Ok(()),
        }
    }

    /// Locks the relations that a statement has changed without naming them, as with CASCADE.
    pub(super) async fn lock_changed(
        &mut self,
        began: &StatementSession,
        written_before: usize,
        statement: &Statement,
    ) -> Result<()> {
        let (before, after, database) = (&began.catalog.snapshot, self.catalog(), self.database());
        let is_locked = |id: DescriptorId| {
            [ShareUpdateExclusive, ShareRowExclusive, Exclusive, AccessExclusive]
                .into_iter()
                .any(|mode| self.shared.table_locks.holds(id.0, mode))
        };
        let lock = |id: DescriptorId| match (before.table_by_id(id), after.table_by_id(id)) {
            // DROP DATABASE ends the sessions that could hold a lock.
            (Some(old), None) if old.database == database => Some((id, AccessExclusive)),
            (Some(old), Some(new)) if !Arc::ptr_eq(old, new) && old.database == database => {
                // The text of a view follows a renamed object, and means the same.
                let is_view = matches!(old.kind, RelationKind::View { .. });
                let mode = if is_view { ShareUpdateExclusive } else { mode_of(statement) };
                (mode != ShareUpdateExclusive || !is_locked(id)).then_some((id, mode))
            }
            _ => {
                let old = before.sequence_by_id(id).filter(|old| old.database == database)?;
                // Changes of options lock for themselves. The writers beside an online ALTER TABLE need values.
                match after.sequence_by_id(id) {
                    None => matches!(statement, Statement::Drop(_)).then_some((id, AccessExclusive)),
                    Some(new) => {
                        let is_changed = (old.schema, &old.owner) != (new.schema, &new.owner);
                        (is_changed && !is_locked(id)).then_some((id, ShareRowExclusive))
                    }
                }
            }
        };
        let named = named_locks(statement, began);
        let written: BTreeSet<DescriptorId> =
            self.tx.written_descriptors().iter().skip(written_before).copied().collect();
        let mut locks: Vec<_> = written.into_iter().filter_map(lock).collect();
        locks.retain(|(id, _)| named.iter().all(|(named, _)| named != id));
        if locks.is_empty() {
            return Ok(());
        }
        if self.tx.effects.online.draft.is_some() && self.tx.effects.online.may_suspend {
            self.shared.table_locks.announce(&exec_builds::split_locks(self.node, &mut self.tx, &mut locks));
        } else if self.tx.effects.online.may_suspend_later
            && super::commutes(statement, &self.tx) == super::Commutes::Always
        {
            self.shared.table_locks.announce(&exec_builds::locks_against_writers(self.node, &locks));
        } else {
            self.shared.table_locks.keep_locks();
        }
        let mut locker = Locker { node: self.node, shared: self.shared, tx: &mut self.tx };
        locker.lock(&locks, Wait::Block, Fence::Never).await.map(drop)
    }
}
