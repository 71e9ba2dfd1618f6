//! Leaves the work on the rows of large tables to a job: which statements do so, and their steps.
//!
//! Each function here returns `false` if the caller must do the work itself, in the transaction.

use std::sync::Arc;

use base::Span;
use catalog::{
    ColumnDescriptor, DescriptorId, ForeignKeyDescriptor, Generated, IndexDescriptor, IndexId, KeyRules,
    Snapshot, TableDescriptor, layout,
};
use datum::volatility::Volatility;
use datum::{Datum, Result, apart};
use exec_builds::portable::{expr_bytes, table_bytes};
use exec_builds::stages;
use exec_operators::dml::foreign_keys;
use exec_state::basics::planted::{self, Bug};
use exec_state::session::builds::ONLINE_INDEX_IDS;
use exec_state::session::builds::records::{Derived, Step, Work};
use sql::Statement;
use sql::statement::*;
use sql_eval::Expr;

use super::Ddl;

/// When a statement leaves its work on rows to a job, and takes its locks in a way that holds up few other sessions.
pub enum OnlineIf {
    Never,
    /// An earlier statement of its transaction was online.
    Building,
    /// One of the tables that it locks is large.
    Large,
    /// One of them has a row.
    Filled,
    Always,
}

/// `is_alone`: the statement is a transaction of its own.
pub fn online_if(statement: &Statement, is_alone: bool) -> OnlineIf {
    match statement {
        Statement::CreateIndex(create) if create.concurrently => OnlineIf::Filled,
        Statement::CreateIndex(_) => OnlineIf::Large,
        Statement::Reindex(reindex) => match reindex.target {
            ReindexTarget::Schema(_) | ReindexTarget::Database => OnlineIf::Always,
            _ if reindex.concurrently => OnlineIf::Filled,
            _ => OnlineIf::Large,
        },
        Statement::AlterTable(alter) if moves_sequence(alter) => OnlineIf::Never,
        Statement::Drop(drop) if drop.concurrently && is_alone => OnlineIf::Always,
        // Queries pass these locks, in case a build follows in the block.
        Statement::Drop(drop)
            if !is_alone && drop.objects.iter().all(|it| matches!(it, DropObject::Index(..))) =>
        {
            OnlineIf::Large
        }
        Statement::Trigger(_) | Statement::Policy(_) if !is_alone => OnlineIf::Large,
        // A build may follow in the block.
        Statement::AlterTable(alter) if !is_alone || alter.actions.iter().any(|it| reads_rows(alter, it)) => {
            OnlineIf::Large
        }
        Statement::CreateTable(create) if create.inheritance.bound.is_some() => OnlineIf::Large,
        Statement::Refresh(_) | Statement::CreateTableAs(_) => OnlineIf::Never,
        _ => OnlineIf::Building,
    }
}

/// The tables whose rows a statement checks although it does not name them.
pub fn also_scanned(statement: &Statement, catalog: &Snapshot) -> Vec<DescriptorId> {
    let default_partition = |parent: &TableDescriptor| {
        catalog.children(parent).find(|child| child.is_default_partition()).map(|child| child.id)
    };
    let roots: Vec<DescriptorId> = match statement {
        Statement::CreateTable(create) if create.inheritance.bound.is_some() => create
            .inheritance
            .parents
            .iter()
            .filter_map(|id| default_partition(catalog.table_by_id(*id)?))
            .collect(),
        Statement::AlterTable(alter) => {
            let of_action = |action: &AlterAction| match action {
                AlterAction::SetType { .. } | AlterAction::SetExpression { .. } => {
                    alter.table.referenced_by.clone()
                }
                AlterAction::Inheritance(InheritanceChange::Attach(..)) => {
                    default_partition(&alter.table).into_iter().collect()
                }
                _ => Vec::new(),
            };
            alter.actions.iter().flat_map(of_action).collect()
        }
        _ => Vec::new(),
    };
    roots.into_iter().flat_map(|root| catalog.with_descendants(root)).map(|table| table.id).collect()
}

/// Whether it changes where the values of a column come from. Such migrations read or set a sequence next, and rely on
/// the lock to keep the writers from it. One that numbers the rows with USING expects no gaps, which a job would leave.
pub fn moves_sequence(alter: &AlterTable) -> bool {
    alter.actions.iter().any(|action| match action {
        AlterAction::AddIdentity { .. } | AlterAction::SetIdentity { .. } => true,
        AlterAction::SetType { using, .. } => calls(using, &["nextval"]),
        AlterAction::DropIdentity { name, .. } | AlterAction::SetDefault { name, .. } => {
            let draws = |column: &ColumnDescriptor| {
                column.identity_sequence().is_some()
                    || column.default.as_ref().is_some_and(|it| it.contains("nextval("))
            };
            alter.table.columns.iter().any(|column| column.name == *name && draws(column))
        }
        _ => false,
    })
}

fn reads_rows(alter: &AlterTable, action: &AlterAction) -> bool {
    let table = &alter.table;
    match action {
        AlterAction::AddColumn { column, constraints, .. } => {
            let is_constant = |default: &BoundText| default.expr.volatility() != Volatility::Volatile;
            !constraints.is_empty()
                || !matches!(column.generated, GeneratedSpec::No)
                || column.ty.domain().is_some()
                || !column.default.as_ref().is_none_or(is_constant)
        }
        AlterAction::DropColumn { name, .. } => {
            table.column_named(name).is_some_and(|at| layout::primary_key_ordinals(table).contains(&at))
        }
        AlterAction::DropConstraint { name, .. } => {
            table.indexes.first().is_some_and(|index| index.name == *name)
        }
        AlterAction::AddConstraint(constraint) => !constraint.not_valid,
        AlterAction::SetNotNull { not_null, .. } => *not_null,
        AlterAction::SetType { .. }
        | AlterAction::SetSharding(_)
        | AlterAction::SetExpression { .. }
        | AlterAction::Inheritance(InheritanceChange::Attach(..)) => true,
        _ => false,
    }
}

/// Whether an expression could have another value in the session of a job.
fn needs_session(value: &Expr, has_temporary_objects: bool) -> bool {
    const OF_SESSION: [&str; 7] = [
        "currval",
        "lastval",
        "setval",
        "set_config",
        "pg_backend_pid",
        "txid_current",
        "pg_current_xact_id",
    ];
    calls(value, &OF_SESSION)
        || has_temporary_objects && (value.calls_routine() || calls(value, &["nextval"]))
}

fn calls(expr: &Expr, names: &[&str]) -> bool {
    expr.any(&|part| matches!(part, Expr::Call { function, .. } if names.contains(&function.name)))
}

fn rows_of(table: &TableDescriptor) -> Span {
    table.row_spans().hull()
}

/// Whether the index is unique, and equal keys could lie in different regions.
fn has_twins(table: &TableDescriptor, index: &IndexDescriptor) -> bool {
    index.unique && table.region_column().is_some_and(|region| !layout::key_columns(index).contains(&region))
}

/// Whether a rewrite with these values leaves each row its primary key, which is unique already.
fn keeps_key(old: &TableDescriptor, new: &TableDescriptor, values: &[Option<Expr>]) -> bool {
    let source = |at: usize| match &values[at] {
        Some(Expr::Column(from, _)) if !matches!(new.columns[at].generated, Generated::Stored { .. }) => {
            Some(*from as usize).filter(|from| old.columns[*from].ty == new.columns[at].ty)
        }
        _ => None,
    };
    layout::declared_key_ordinals(new)
        .into_iter()
        .map(source)
        .eq(layout::declared_key_ordinals(old).into_iter().map(Some))
}

fn is_volatile(value: &Option<Expr>) -> bool {
    value.as_ref().is_none_or(|it| it.volatility() == Volatility::Volatile)
}

/// Whether a rewrite with these values may give the column at this position another value each time.
fn has_volatile_value(new: &TableDescriptor, at: usize, values: &[Option<Expr>]) -> bool {
    let is_generated = matches!(new.columns[at].generated, Generated::Stored { .. });
    if is_generated { values.iter().any(is_volatile) } else { is_volatile(&values[at]) }
}

fn has_entries(index: &IndexDescriptor) -> bool {
    index.is_ordered() || index.is_inverted() || index.is_exclusion() || index.cells().is_some()
}

impl Ddl<'_> {
    /// Whether a job can do work on the rows of a table for this statement.
    pub(super) fn can_defer(&mut self, table: &TableDescriptor) -> bool {
        if self.tx.effects.online.draft.is_none() || !exec_builds::is_shared(self.node, table.id) {
            return false;
        }
        // A replay already has the locks of later statements, and goes on with its job.
        let has_job = self.shared.builds.all().iter().any(|job| job.details.tables.contains(&table.id.0));
        let obstacle = if self.shared.table_locks.has_explicit_on(table.id.0) && !has_job {
            "The transaction has locked table"
        } else if !exec_builds::has_unused_rows(&mut self.tx, table) {
            "The transaction has used the rows of table"
        } else {
            return true;
        };
        self.tx.effects.online.obstacle = Some(format!("{obstacle} \"{}\".", table.name));
        false
    }

    /// An id for the keys of a target (S6).
    async fn target_id(&self) -> Result<u32> {
        let Some(draft) = self.tx.effects.online.draft.clone() else {
            return self.node.catalog.next_id().await;
        };
        let earlier = draft.lock().earlier_target_ids.pop_front();
        let id = match earlier {
            Some(id) => id,
            None => self.node.catalog.next_id().await?,
        };
        draft.lock().target_ids.push(id);
        Ok(id)
    }

    /// `None` if a span has published rows. Otherwise the level of the step that writes it, or 0 for an earlier job.
    fn writer_of(&self, span: &Span) -> Option<u8> {
        let writes = |step: &&Step| step.targets.contains(span);
        let own = self
            .tx
            .effects
            .online
            .draft
            .as_ref()
            .and_then(|it| Some(it.lock().steps.iter().find(writes)?.level));
        let mut earlier = self.tx.effects.online.builds.iter().flat_map(|build| &build.job.details.steps);
        own.or_else(|| earlier.find(writes).map(|_| 0))
    }

    /// Whether the rows of a table are the target of a step, so that the transaction cannot read them yet (S7).
    pub(super) fn has_derived_rows(&self, table: &TableDescriptor) -> bool {
        self.writer_of(&rows_of(table)).is_some()
    }

    /// `lookups` and `referenced` are what it reads beside the table's rows.
    fn add_step(
        &mut self,
        table: &TableDescriptor,
        work: Work,
        targets: Vec<Span>,
        (lookups, referenced): (&[Span], &[Span]),
    ) -> Result<()> {
        let (source, mut level) = (rows_of(table), 0);
        let mut is_derived = |spans: &[Span]| {
            let writers: Vec<u8> = spans.iter().filter_map(|span| self.writer_of(span)).collect();
            level = writers.iter().copied().fold(level, u8::max);
            match writers.len() {
                0 => Ok(false),
                count if count == spans.len() => Ok(true),
                _ => Err(exec_builds::needs_blocking(
                    "Only some partitions of a referenced table are rebuilt.",
                )),
            }
        };
        let derived = Derived {
            source: is_derived(std::slice::from_ref(&source))?,
            lookups: is_derived(lookups)?,
            referenced: is_derived(referenced)?,
        };
        if level == stages::LEVELS_MAX {
            return Err(exec_builds::needs_blocking("The statement rewrites the table too many times."));
        }
        let descriptor = match &work {
            Work::Indexes(filled) => table_bytes(table, filled)?,
            _ => table_bytes(table, &[])?,
        };
        let step = Step { descriptor, work, source, targets, derived, level: level + 1 };
        if let Some(draft) = &self.tx.effects.online.draft {
            let mut draft = draft.lock();
            draft.steps.push(step);
            draft.tables.insert(table.id);
        }
        Ok(())
    }

    /// A check of each row that reads nothing else.
    pub(super) fn defer_check(
        &mut self,
        table: &TableDescriptor,
        work: impl FnOnce() -> Result<Work>,
    ) -> Result<bool> {
        if table.is_partitioned() || !self.can_defer(table) {
            return Ok(false);
        }
        self.add_step(table, work()?, Vec::new(), (&[], &[])).map(|()| true)
    }

    /// The entries of a new index. It gets another id for that.
    pub(super) async fn defer_index(&mut self, table: &TableDescriptor, index: IndexId) -> Result<bool> {
        if table.is_partitioned() || !self.can_defer(table) {
            return Ok(false);
        }
        let id =
            if planted::on(Bug::ReuseIndexId) { index } else { ONLINE_INDEX_IDS | self.target_id().await? };
        let mut next = table.clone();
        next.indexes.iter_mut().filter(|it| it.id == index).for_each(|it| it.id = id);
        let table = self.put_table(next)?;
        self.refresh();
        self.add_index_steps(&table, table.index(id).into_iter().collect()).map(|()| true)
    }

    fn add_index_steps(&mut self, table: &TableDescriptor, mut indexes: Vec<&IndexDescriptor>) -> Result<()> {
        indexes.retain(|index| has_entries(index));
        let (Some(first), Some(draft)) = (indexes.first(), &self.tx.effects.online.draft) else {
            return Ok(());
        };
        draft.lock().index.get_or_insert((table.id, first.oid));
        let span = |index: &&IndexDescriptor| table.index_spans(index.id).hull();
        let work = Work::Indexes(indexes.iter().map(|index| index.id).collect());
        self.add_step(table, work, indexes.iter().map(span).collect(), (&[], &[]))?;
        for index in indexes
            .iter()
            .filter(|it| it.rules != KeyRules::default() || it.is_exclusion() || has_twins(table, it))
        {
            self.add_step(table, Work::Neighbours(index.id), Vec::new(), (&[span(index)], &[]))?;
        }
        Ok(())
    }

    /// The storage for a rewrite of this table, if a job is going to fill it.
    pub(super) async fn deferred_storage(&mut self, old: &TableDescriptor) -> Result<Option<u32>> {
        if old.is_partitioned() || !self.can_defer(old) {
            return Ok(None);
        }
        if self.shared.settings().get("mistyped_columns").is_some_and(|columns| !columns.is_empty()) {
            return Err(exec_builds::needs_blocking("The setting mistyped_columns is not empty."));
        }
        // A kept snapshot from before the job would find no rows there (SI4).
        if self.tx.txn().keeps_snapshot() && (!self.tx.reads.has_new_snapshot || self.state.calls.is_nested())
        {
            return Err(exec_builds::needs_blocking(
                "The transaction keeps the snapshot of an earlier statement.",
            ));
        }
        let storage = self.target_id().await?;
        self.tx.effects.online.draft.iter().for_each(|draft| draft.lock().storages.push((old.id, storage)));
        Ok(Some(storage))
    }

    /// Copies the rows, and then builds the other indexes from the copy. So a volatile value is computed only once for
    /// each version of a row.
    pub(super) async fn defer_rewrite(
        &mut self,
        old: &TableDescriptor,
        new: &TableDescriptor,
        mut values: Vec<Option<Expr>>,
    ) -> Result<()> {
        let has_temporary = self.shared.temporary().is_some();
        if values.iter().flatten().any(|value| needs_session(value, has_temporary)) {
            return Err(exec_builds::needs_session());
        }
        let has_volatile_key =
            layout::primary_key_ordinals(new).into_iter().any(|at| has_volatile_value(new, at, &values));
        let mut source = old.clone();
        // A round must find the copy of a changed row. So such values are first stored under the old key.
        if has_volatile_key && let Some(storage) = self.deferred_storage(old).await? {
            let mut widened = Ddl::same_columns(old);
            source.storage_id = storage;
            source.indexes.truncate(1);
            source.next_column_id = old.next_column_id.max(new.next_column_id);
            for column in &mut source.columns {
                (column.generated, column.missing) = (Generated::No, Datum::Null);
            }
            for (value, column) in values.iter_mut().zip(&new.columns).filter(|(value, _)| is_volatile(value))
            {
                widened.push(value.replace(Expr::Column(source.columns.len() as u32, column.ty.ty)));
                let added = ColumnDescriptor::hidden(source.next_column_id, "", column.ty);
                source.columns.push(ColumnDescriptor { nullable: true, ..added });
                source.next_column_id += 1;
            }
            self.add_rewrite_step(old, &source, &widened)?;
            self.discard_all(source.spans());
        }
        self.add_rewrite_step(&source, new, &values)?;
        if let Some(key) = new.indexes.first().filter(|key| key.primary && has_twins(new, key))
            && !keeps_key(&source, new, &values)
        {
            self.add_step(new, Work::Neighbours(key.id), Vec::new(), (&[rows_of(new)], &[]))?;
        }
        self.add_index_steps(new, new.indexes.iter().skip(1).collect())
    }

    fn add_rewrite_step(
        &mut self,
        old: &TableDescriptor,
        new: &TableDescriptor,
        values: &[Option<Expr>],
    ) -> Result<()> {
        // The other indexes of the old rows may not fit their columns any more, and those of the new ones come later.
        let rows_only = |table: &TableDescriptor| TableDescriptor {
            indexes: table.indexes.iter().take(1).cloned().collect(),
            ..table.clone()
        };
        let mut targets = vec![rows_of(new)];
        if self.node.stores_values_apart() {
            // A piece that is repeated may give a volatile value another size, and would leave the first one behind.
            let columns = new.columns_apart().filter(|(at, _)| !has_volatile_value(new, *at, values));
            targets.extend(columns.map(|(_, column)| new.index_spans(apart::index_of(column.id)).hull()));
        }
        let values =
            values.iter().map(|value| value.as_ref().map(expr_bytes).transpose()).collect::<Result<_>>()?;
        let work = Work::Rewrite { into: table_bytes(&rows_only(new), &[])?, values };
        self.add_step(&rows_only(old), work, targets, (&[], &[]))
    }

    /// The check of a foreign key. `table` has only this one.
    pub(super) fn defer_key(&mut self, table: &TableDescriptor, key: &ForeignKeyDescriptor) -> Result<bool> {
        if table.is_partitioned() || !self.can_defer(table) {
            return Ok(false);
        }
        if self.is_null_in_all_rows(table, key) {
            return Ok(true);
        }
        let (target, members) = (self.table(key.target)?, self.catalog().with_descendants(key.target));
        let members: Vec<Arc<TableDescriptor>> =
            members.into_iter().filter(|member| member.id == target.id || target.is_partitioned()).collect();
        if !members.iter().all(|member| self.can_defer(member)) {
            let why = || format!("The transaction has created table \"{}\".", target.name);
            self.tx.effects.online.obstacle.get_or_insert_with(why);
            return Ok(false);
        }
        let (mut rows, mut lookups) = (Vec::new(), Vec::new());
        for member in members.iter().filter(|member| !member.is_partitioned()) {
            let columns: Vec<_> =
                key.target_columns.iter().filter_map(|id| member.same_column(&target, *id)).collect();
            let index = foreign_keys::unique_index(member, &columns);
            lookups.extend(index.map(|index| member.index_spans(index.id).hull()));
            rows.push((member.id.0, rows_of(member)));
        }
        let mut table = table.clone();
        if self.writer_of(&rows_of(&table)).is_none() {
            // Published rows are searched at the time of a round. A target shows that time only later.
            let whole = table.clone();
            table.indexes.retain(|index| self.writer_of(&whole.index_spans(index.id).hull()).is_none());
        }
        let referenced: Vec<Span> = rows.iter().map(|(_, span)| span.clone()).collect();
        let tables = members.iter().map(|member| table_bytes(member, &[])).collect::<Result<_>>()?;
        self.add_step(&table, Work::ForeignKey { tables, rows }, Vec::new(), (&lookups, &referenced))?;
        self.tx
            .effects
            .online
            .draft
            .iter()
            .for_each(|draft| draft.lock().tables.extend(members.iter().map(|it| it.id)));
        Ok(true)
    }

    /// Whether the transaction has added all columns of a key, without a value. No other one can write them.
    fn is_null_in_all_rows(&self, table: &TableDescriptor, key: &ForeignKeyDescriptor) -> bool {
        let committed = self.node.catalog.latest();
        let Some(before) = committed.table_by_id(table.id).filter(|it| it.storage_id == table.storage_id)
        else {
            return false;
        };
        let mut columns = table.columns.iter().filter(|column| key.columns.contains(&column.id));
        columns.all(|column| column.id >= before.next_column_id && column.missing.is_null())
    }

    /// Whether the committed rows of one of these tables are not all that the transaction has of it.
    pub(super) fn is_building(&self, mut tables: impl Iterator<Item = DescriptorId>) -> bool {
        tables
            .any(|table| self.tx.effects.online.has_build(table) || self.tx.effects.online.is_drafted(table))
    }
}
