//! Refuses a statement that would change rows of a published table without a fitting replica identity.
//!
//! As in PostgreSQL, it fails even if it finds no row. The answer is kept with the plan, so it costs nothing at a run.
//! `RowWriter` checks what the plan does not show: cascades, and most partitions.

use std::sync::Arc;

use catalog::{KeyedChange, Snapshot, TableDescriptor};
use datum::Result;
use sql::Statement;
use sql::plan::{MergeAction, MergeStep, OnConflict, Plan, PlanKind};

/// See [`Snapshot::check_replica_identity`].
pub(super) fn check(statement: &Statement, catalog: &Snapshot) -> Result<()> {
    let query = match statement {
        Statement::Explain(explain) => return check(&explain.statement, catalog),
        Statement::Query(query) if query.writes && catalog.has_publications() => query,
        _ => return Ok(()),
    };
    for plan in query.nodes() {
        let (table, input, changes) = match &plan.kind {
            PlanKind::Update { table, input, .. } => (table, Some(&**input), vec![KeyedChange::Update]),
            PlanKind::Delete { table, input, .. } => (table, Some(&**input), vec![KeyedChange::Delete]),
            PlanKind::Merge { table, steps, .. } => {
                (table, None, steps.iter().filter_map(change_of).collect())
            }
            PlanKind::Insert { table, on_conflict: Some(OnConflict::Update { .. }), .. } => {
                (table, None, vec![KeyedChange::Update])
            }
            _ => continue,
        };
        let tables = match input {
            _ if !table.is_tree() => vec![table],
            // Parameters may rule out a partition that the plan has.
            Some(input) if query.params.is_empty() => scanned(input),
            _ => Vec::new(),
        };
        for table in tables {
            changes.iter().try_for_each(|change| catalog.check_replica_identity(table, *change))?;
        }
    }
    Ok(())
}

fn change_of(step: &MergeStep) -> Option<KeyedChange> {
    match step.action {
        MergeAction::Update(_) => Some(KeyedChange::Update),
        MergeAction::Delete => Some(KeyedChange::Delete),
        MergeAction::Insert(_) | MergeAction::Nothing => None,
    }
}

/// The members of a tree that the input of a change scans. Below a join they cannot be told from other tables.
fn scanned(input: &Plan) -> Vec<&Arc<TableDescriptor>> {
    let (mut pending, mut tables) = (vec![input], Vec::new());
    while let Some(plan) = pending.pop() {
        match &plan.kind {
            PlanKind::Scan(scan) => tables.push(&scan.table),
            PlanKind::Append(_) | PlanKind::Project { .. } | PlanKind::Filter { .. } => {
                pending.extend(plan.inputs().into_iter().rev());
            }
            _ => {}
        }
    }
    tables
}
