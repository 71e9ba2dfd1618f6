//! Data modification: rows, index entries, constraints, and the actions of foreign keys.
//!
//! ```text
//!   Insert, Update, Delete, Merge, COPY, foreign key actions
//!        │  rows, batch by batch
//!   RowWriter: NOT NULL, CHECK, unique keys (one multi-get per batch), rows and index entries
//!        │  changes that affect foreign keys
//!   Triggers: checks and actions at the end of the statement, or at COMMIT if deferred
//! ```
//! If another node has the keys, their checks are [`postponed`], and go out together.
//! A table with triggers is written row by row: [`by_row`] passes each row to a [`target::Target`], which fires them.

pub(crate) mod arbiters;
pub(crate) mod backlog;
pub(crate) mod by_row;
mod cascade_order;
pub mod changed;
mod claims;
pub mod commutative;
pub(crate) mod delete;
mod entry_rows;
pub mod exclusion;
pub mod existing_rows;
pub mod first_error;
pub mod foreign_keys;
pub mod insert;
pub mod inverted;
pub(crate) mod key_columns;
pub(crate) mod key_locks;
pub(crate) mod key_set;
mod large_values;
mod late_locks;
mod many_references;
pub(crate) mod merge;
mod merge_rows;
mod newest_rows;
mod periods;
pub(crate) mod postponed;
pub(crate) mod references;
mod referencing;
pub mod regional_keys;
mod regional_targets;
pub mod replica;
pub mod routing;
pub mod row_update;
mod searches_ahead;
mod statement_end;
pub mod target;
pub(crate) mod target_scan;
mod tree_target;
mod tree_triggers;
pub(crate) mod tree_writer;
pub mod unique;
pub(crate) mod update;
mod update_order;
pub mod violation;
pub mod writer;

use sql::plan::{KeyBounds, LockWaitPolicy, Plan, PlanKind, RowLock, Scan};

use crate::{BoxOperator, build, scan};

pub(crate) use statement_end::Triggers;
pub use writer::RowWriter;

/// How a plan returns the rows that a statement changes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum TargetRows {
    /// Each row once, and locked.
    Locked,
    /// Each row once.
    Once,
    /// A row may be returned several times, because of a join.
    Joined,
}

/// Boxes the future of a rare step and hides its type. So the futures of all statements stay small, and so does the
/// depth of their types, which the compiler limits.
pub fn boxed<'a, T>(future: impl Future<Output = T> + Send + 'a) -> proto::BoxFuture<'a, T> {
    Box::pin(future)
}

/// Whether a plan returns each row of the table at most once.
fn gives_once(plan: &Plan) -> bool {
    use sql::plan::{ApplyKind, JoinKind};
    match &plan.kind {
        PlanKind::Scan(_) => true,
        PlanKind::Filter { input, .. } | PlanKind::Project { input, .. } | PlanKind::With { input, .. } => {
            gives_once(input)
        }
        PlanKind::Apply { input, kind, .. } => {
            !matches!(kind, ApplyKind::Lateral { .. }) && gives_once(input)
        }
        PlanKind::HashJoin { left, kind, .. }
        | PlanKind::LookupJoin { left, kind, .. }
        | PlanKind::NestedLoopJoin { left, kind, .. } => {
            matches!(kind, JoinKind::Semi | JoinKind::Anti | JoinKind::NullAwareAnti) && gives_once(left)
        }
        _ => false,
    }
}

/// Builds the input of a statement that changes rows. Under READ COMMITTED it locks them in any case.
pub(crate) fn build_target<'p>(
    plan: &'p Plan,
    table: &'p std::sync::Arc<catalog::TableDescriptor>,
    lock: RowLock,
) -> (BoxOperator<'p>, TargetRows) {
    let (input, found) = serializable_target(plan, table, lock);
    (Box::new(newest_rows::AtLevel { input, unopened: Some((plan, table, lock)) }), found)
}

/// If the plan scans the table directly, the scan locks the rows.
fn serializable_target<'p>(
    input: &'p Plan,
    table: &catalog::TableDescriptor,
    lock: RowLock,
) -> (BoxOperator<'p>, TargetRows) {
    if table.is_tree() {
        return tree_target::scans(input, lock).unwrap_or_else(|| (build(input), TargetRows::Joined));
    }
    match &input.kind {
        PlanKind::Scan(plan) if plan.table.id == table.id && is_narrow(plan) => {
            (Box::new(scan::Scan::locking(plan, lock, LockWaitPolicy::Block)), TargetRows::Locked)
        }
        PlanKind::Scan(plan) if plan.table.id == table.id => {
            (Box::new(target_scan::TargetScan::new(plan, lock)), TargetRows::Locked)
        }
        _ => (build(input), if gives_once(input) { TargetRows::Once } else { TargetRows::Joined }),
    }
}

/// Whether a scan has bounds. Without them it needs a limit on its locks: see [`target_scan`].
fn is_narrow(plan: &Scan) -> bool {
    !plan.bounds.iter().any(KeyBounds::is_whole) && plan.search.is_none()
}
