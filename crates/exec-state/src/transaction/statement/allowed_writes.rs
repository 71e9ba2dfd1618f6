//! What the statements of a READ ONLY transaction may write.

use std::sync::atomic::Ordering;

use catalog::DescriptorId;
use datum::Result;
use sql::plan::{Plan, PlanKind, Query};

use super::StatementSession;
use crate::session::read_only::refused;

impl StatementSession {
    /// Whether the transaction may write the rows of a table in this schema.
    pub fn may_write_in(&self, schema: DescriptorId) -> bool {
        // Nothing can be written in the past, or after others have begun to read at the same snapshot.
        let is_present = !self.is_as_of
            && self.snapshot.as_ref().is_none_or(|snapshot| !snapshot.is_exported.load(Ordering::Relaxed));
        let is_temporary =
            || self.catalog.snapshot.schema_by_id(schema).is_some_and(|s| s.temporary.is_some());
        !self.shared.is_read_only() || is_present && is_temporary()
    }

    /// Returns 25006 if the transaction is read-only, and the query writes or locks rows that are not temporary.
    pub fn check_query_is_allowed(&self, query: &Query) -> Result<()> {
        if !query.writes || !self.shared.is_read_only() {
            return Ok(());
        }
        let is_allowed = |plan: &&Plan| match &plan.kind {
            PlanKind::LockRows { targets, .. } => {
                targets.iter().all(|target| self.may_write_in(target.table.schema))
            }
            _ => plan.written_table().is_none_or(|table| self.may_write_in(table.schema)),
        };
        if query.nodes().iter().all(is_allowed) { Ok(()) } else { Err(refused(&command(query))) }
    }
}

/// What messages call a query.
fn command(query: &Query) -> String {
    let name = query.root.subtree().into_iter().find_map(|plan| match &plan.kind {
        PlanKind::Insert { .. } => Some("INSERT".to_owned()),
        PlanKind::Update { .. } => Some("UPDATE".to_owned()),
        PlanKind::Delete { .. } => Some("DELETE".to_owned()),
        PlanKind::Merge { .. } => Some("MERGE".to_owned()),
        PlanKind::LockRows { targets, .. } => Some(format!("SELECT {}", targets.first()?.lock.clause())),
        _ => None,
    });
    name.unwrap_or_else(|| "SELECT".to_owned())
}
