//! Which statements commute with the writes of other sessions, so that a build may suspend their locks (S10).
//!
//! A writer that gets in during a build commits before the migration, under the old schema. In PostgreSQL it would have
//! waited, and run after the migration. A statement *commutes* with writes if both orders store the same rows.
//! ADD COLUMN does. SET DEFAULT does not: the writer would store the old default.

use catalog::TableDescriptor;
use datum::volatility::Volatility;
use datum::{ColumnType, Type};
use exec_state::basics::planted::{self, Bug};
use exec_state::transaction::Tx;
use sql::Statement;
use sql::statement::*;
use sql_eval::Expr;

/// For how long writers may go before a statement.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Commutes {
    /// Not at all. The transaction keeps the statement's locks and all earlier ones.
    Never,
    /// Only while the statement runs: until it returns, no client can know that it has got its lock.
    WhileRunning,
    /// Also during the builds of later statements.
    Always,
}

/// Classifies a statement that is not a query. A statement that is not listed here never commutes.
pub fn commutes(statement: &Statement, tx: &Tx) -> Commutes {
    use Statement as S;
    let committed = tx.committed_catalog();
    match statement {
        _ if planted::on(Bug::SuspendAnyLock) => Commutes::Always,
        S::AlterTable(alter) => {
            let Some(before) = committed.table_by_id(alter.table.id) else {
                return of_new_table(alter);
            };
            let actions = alter.actions.iter().map(|action| of_action(action, &alter.table, before));
            actions.min().unwrap_or(Commutes::Always)
        }
        S::CreateTable(create) if !create.inheritance.parents.is_empty() => Commutes::WhileRunning,
        S::CreateView(create) if create.or_replace => Commutes::Never,
        S::Drop(drop) if drop.concurrently => Commutes::WhileRunning,
        S::Drop(drop) if drop.objects.iter().all(is_plain_index) => Commutes::Always,
        S::AlterSequence { options, .. } if only_widens(options) => Commutes::Always,
        S::CreateIndex(_) | S::Reindex(_) | S::Comment { .. } | S::Analyze(_) => Commutes::Always,
        S::Auxiliary(change) if change.object.statistics().is_some() => Commutes::Always,
        // Other sessions cannot see a new object. For a routine that is replaced, see `has_changed_routine`.
        S::CreateTable(_)
        | S::CreateTableAs(_)
        | S::CreateView(_)
        | S::CreateSequence { .. }
        | S::CreateRoutine(_)
        | S::CreateType { .. }
        | S::CreateRange { .. }
        | S::CreateCollation(_)
        | S::CreateSchema { .. } => Commutes::Always,
        // These change nothing themselves. The statements that they run are judged one by one.
        S::Query(_)
        | S::Do(_)
        | S::Call(_)
        | S::Set { .. }
        | S::Reset(_)
        | S::Show(_)
        | S::SetConstraints { .. }
        | S::SetTransaction { .. }
        | S::Prepare { .. }
        | S::Deallocate(_)
        | S::Nothing(_) => Commutes::Always,
        _ => Commutes::Never,
    }
}

/// Whether an ALTER SEQUENCE only says `AS bigint`. That goes with the widening of a serial column.
pub(super) fn only_widens(options: &SequenceOptions) -> bool {
    *options == (SequenceOptions { ty: Some(Type::Int8), ..SequenceOptions::default() })
}

/// Whether the transaction has changed a routine that writers may call, as in a trigger. That takes no table lock, but
/// the writers that wait for any other lock of the transaction must get the new routine.
pub fn has_changed_routine(tx: &Tx) -> bool {
    tx.changed().any(|id| tx.committed_catalog().routine_by_id(id).is_some())
}

/// Whether a second run of a statement leaves the values that the first one has stored. Only such a statement may be
/// finished without its session, because a client that has lost its connection may send it again (S12).
pub fn is_repeatable(statement: &Statement) -> bool {
    let Statement::AlterTable(alter) = statement else { return true };
    let drops = |added: &str| {
        alter.actions.iter().any(|it| matches!(it, AlterAction::DropColumn { name, .. } if name == added))
    };
    alter.actions.iter().all(|action| match action {
        AlterAction::SetType { name, using, .. } => {
            only_casts(using, name, &alter.table) || !using.has_columns() && using.is_immutable()
        }
        AlterAction::AddColumn { column, .. } => !drops(&column.name),
        _ => true,
    })
}

/// A table that the transaction has created has no writers, unless it joins the family of another table.
fn of_new_table(alter: &AlterTable) -> Commutes {
    match alter.actions.iter().any(|action| matches!(action, AlterAction::Inheritance(_))) {
        true => Commutes::WhileRunning,
        false => Commutes::Always,
    }
}

/// `committed` is the table as other sessions see it.
fn of_action(action: &AlterAction, table: &TableDescriptor, committed: &TableDescriptor) -> Commutes {
    use AlterAction as A;
    let column_named = |name: &str| table.columns.iter().find(|column| column.name == name);
    match action {
        A::AddColumn { column, .. } if has_default_of_session(column) => Commutes::WhileRunning,
        // Nothing would ever check the rows of the writers that get in.
        A::AddConstraint(constraint) if constraint.not_valid => Commutes::WhileRunning,
        // A delete that should cascade would fail the migration instead.
        A::AddConstraint(constraint) if acts(constraint) => Commutes::WhileRunning,
        A::AddColumn { .. }
        | A::AddConstraint(_)
        | A::SetNotNull { not_null: true, .. }
        | A::SetSharding(_)
        | A::ValidateConstraint(_)
        | A::Nothing => Commutes::Always,
        A::SetType { name, ty, using } => {
            let is_wider = column_named(name).is_some_and(|column| widens(column.ty, *ty));
            if is_wider && only_casts(using, name, table) { Commutes::Always } else { Commutes::WhileRunning }
        }
        // The default has only served to fill a new column. Afterwards no insert that omits the column stores a row.
        A::SetDefault { name, default: None }
            if column_named(name).is_some_and(|it| it.id >= committed.next_column_id && !it.nullable) =>
        {
            Commutes::Always
        }
        A::DropConstraint { name, .. } => match table.foreign_keys.iter().find(|key| key.name == *name) {
            // The old key would still delete or change rows.
            Some(key) if key.acts() => Commutes::Never,
            Some(_) => Commutes::Always,
            None => Commutes::WhileRunning,
        },
        A::DropColumn { .. }
        | A::SetExpression { .. }
        | A::SetNotNull { .. }
        | A::Inheritance(InheritanceChange::Attach(..)) => Commutes::WhileRunning,
        _ => Commutes::Never,
    }
}

/// Whether it is an index that enforces nothing.
fn is_plain_index(object: &DropObject) -> bool {
    let DropObject::Index(table, id) = object else { return false };
    table.index(*id).is_some_and(|index| !index.is_declared_unique() && !index.is_exclusion())
}

/// Whether the default may depend on who writes the row, as `current_user` does. The current time does not.
fn has_default_of_session(column: &ColumnSpec) -> bool {
    const OF_TIME: [&str; 6] = [
        "now",
        "current_timestamp",
        "transaction_timestamp",
        "statement_timestamp",
        "current_date",
        "localtimestamp",
    ];
    let is_of_session = |part: &Expr| match part {
        Expr::Call { function, .. } => {
            function.volatility == Volatility::Stable && !OF_TIME.contains(&function.name)
        }
        _ => false,
    };
    match &column.default {
        Some(default) => default.expr.calls_routine() || default.expr.any(&is_of_session),
        // A domain can have a default of its own.
        None => column.ty.domain().is_some(),
    }
}

/// Whether it is a foreign key that deletes or changes rows.
fn acts(constraint: &ConstraintSpec) -> bool {
    use catalog::ReferentialAction::{NoAction, Restrict};
    let ConstraintKind::ForeignKey { on_delete, on_update, .. } = &constraint.kind else { return false };
    !matches!((on_delete, on_update), (NoAction | Restrict, NoAction | Restrict))
}

/// Whether each input that the old type accepts gives the same value in the new one.
fn widens(old: ColumnType, new: ColumnType) -> bool {
    match (old.ty, new.ty) {
        (Type::Int2, Type::Int4 | Type::Int8) | (Type::Int4, Type::Int8) => true,
        (Type::Varchar | Type::Text, Type::Varchar | Type::Text) => {
            old.collation == new.collation && (new.typmod < 0 || (0..=new.typmod).contains(&old.typmod))
        }
        _ => old == new,
    }
}

/// Whether a USING expression is the column itself, cast to one type at most.
fn only_casts(using: &Expr, column: &str, table: &TableDescriptor) -> bool {
    let mut inner = using;
    while let Expr::Cast { expr, to, .. } = inner
        && to.ty == using.ty()
    {
        inner = &**expr;
    }
    matches!(inner, Expr::Column(at, _) if table.column_named(column) == Some(*at as usize))
}
