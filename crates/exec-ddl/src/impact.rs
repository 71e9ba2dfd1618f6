//! Which open READ COMMITTED transactions a DDL statement invalidates (RC7).
//!
//! A statement whose lock does not wait for a transaction must not fail it either. The statement decides this, and not
//! the difference between two descriptors, because some DDL writes an unchanged descriptor just to stop its writers.

use catalog::{DescriptorId, Snapshot, TableDescriptor};
use exec_state::transaction::own_catalog::Dependence;
use sql::Statement;
use sql::statement::*;

/// The weakest dependence that a statement breaks by writing a descriptor. `before` is the catalog that it began with.
pub(super) fn broken_by(statement: &Statement, id: DescriptorId, before: &Snapshot) -> Dependence {
    use Statement as S;
    match statement {
        S::Grant(grant) if grant.change.revoke => Dependence::Granted,
        S::AlterRole { .. } => Dependence::Granted,
        S::Comment { .. }
        | S::Grant(_)
        | S::RenameIndex { .. }
        | S::CreateRoutine(_)
        | S::AlterRoutine(_)
        | S::AlterRoutineName { .. }
        | S::RenameRole { .. }
        | S::AlterRoleSet { .. }
        | S::AlterSchema { .. }
        | S::ConfigureZone { .. }
        | S::AlterType {
            change: AlterType::AddValue { .. } | AlterType::RenameValue { .. } | AlterType::Name(_),
            ..
        } => Dependence::Whole,
        S::Trigger(change) if matches!(change.action, TriggerAction::Comment(_)) => Dependence::Whole,
        S::CreateIndex(_) | S::Trigger(_) => Dependence::Write,
        S::CreateTable(create) if create.inheritance.bound.is_none() => {
            // A parent gets a child that is empty. The other tables are those that the new one references.
            let has_keys = create.constraints.iter().any(is_foreign_key);
            let is_parent = create.inheritance.parents.contains(&id);
            if is_parent && !has_keys { Dependence::Whole } else { Dependence::Write }
        }
        S::AlterTable(alter) => {
            let actions = alter.actions.iter().map(|action| of_action(action, &alter.table, id, before));
            actions.min().unwrap_or(Dependence::Lookup)
        }
        _ => Dependence::Lookup,
    }
}

fn of_action(
    action: &AlterAction,
    table: &TableDescriptor,
    id: DescriptorId,
    before: &Snapshot,
) -> Dependence {
    use AlterAction as A;
    let is_altered = || before.with_descendants(table.id).iter().any(|member| member.id == id);
    match action {
        A::SetType { .. } | A::SetExpression { .. } | A::DropColumn { .. } | A::RenameColumn { .. } => {
            Dependence::Read
        }
        A::ValidateConstraint(_) | A::Nothing => Dependence::Whole,
        // Row TTL, auditing and an inferred region change what a write does.
        A::SetOptions(options)
            if table.kind == catalog::RelationKind::Table
                && options.iter().all(|(name, _)| {
                    !name.starts_with("ttl") && name != "audit_log" && name != catalog::INFER_REGION
                }) =>
        {
            Dependence::Whole
        }
        A::EnableTriggers(..) => Dependence::Write,
        // The table that a new foreign key references.
        A::AddConstraint(_) | A::AddColumn { .. } if !is_altered() => Dependence::Write,
        // No search for referencing rows has missed the new partition. Who has used the default partition, or the one
        // that is detached, depends on that itself (K16).
        A::Inheritance(InheritanceChange::Attach(..)) if id == table.id && table.foreign_keys.is_empty() => {
            Dependence::Whole
        }
        A::Inheritance(InheritanceChange::Detach { concurrently: true, .. }) if id == table.id => {
            Dependence::Whole
        }
        _ => Dependence::Lookup,
    }
}

fn is_foreign_key(constraint: &ConstraintSpec) -> bool {
    matches!(constraint.kind, ConstraintKind::ForeignKey { .. })
}
