//! Scans of virtual tables, whose rows the node computes: pg_catalog, information_schema.

use std::sync::Arc;

use base::memory::Reservation;
use catalog::{DescriptorId, TableDescriptor};
use datum::function::Comparison;
use datum::{Datum, Expr};
use system_views::{ClusterReport, VirtualContext};

use super::{Cx, Next, Operator, batch_bytes};
use crate::error::out_of_memory;
use crate::state::CatalogQuery;
use crate::subscriptions::Caller;
use crate::view_state;

/// Large tables whose rows depend only on the catalog, so that a statement needs to compute them only once.
const KEPT: [&str; 3] = ["pg_attribute", "pg_class", "pg_type"];

/// The scan of a virtual table. `condition`: the filter above it.
pub(super) fn virtual_rows<'p>(
    table: &'p Arc<TableDescriptor>,
    used: &'p [usize],
    condition: Option<&'p Expr>,
) -> super::BoxOperator<'p> {
    crate::large_objects::with_stored_rows(
        table,
        condition,
        Box::new(VirtualScan::new(table, used, condition)),
    )
}

struct VirtualScan<'p> {
    table: &'p Arc<TableDescriptor>,
    /// The positions of the columns that the query uses.
    used: &'p [usize],
    /// The filter above the scan. It can reduce the rows that are computed.
    condition: Option<&'p Expr>,
    done: bool,
    /// For the rows, which are computed all at once.
    memory: Option<Reservation>,
}

impl<'p> VirtualScan<'p> {
    pub fn new(
        table: &'p Arc<TableDescriptor>,
        used: &'p [usize],
        condition: Option<&'p Expr>,
    ) -> VirtualScan<'p> {
        VirtualScan { table, used, condition, done: false, memory: None }
    }
}

/// The value that a condition requires for the first column: `attrelid = $0`.
pub(crate) fn first_column(condition: &Expr, registers: &[Datum]) -> Option<DescriptorId> {
    match condition {
        Expr::And(parts) => parts.iter().find_map(|part| first_column(part, registers)),
        Expr::Call { function, args, .. } if function.comparison == Some(Comparison::Eq) => {
            let ([Expr::Column(0, _), other] | [other, Expr::Column(0, _)]) = args.as_slice() else {
                return None;
            };
            let value = match other {
                Expr::Const(value, _) => value,
                Expr::Register(register, _) => registers.get(*register as usize)?,
                _ => return None,
            };
            if let Datum::Oid(id) = value { Some(DescriptorId(*id)) } else { None }
        }
        _ => None,
    }
}

impl Operator for VirtualScan<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        Box::pin(async move {
            if std::mem::replace(&mut self.done, true) {
                return Ok(None);
            }
            let table = system_views::by_id(self.table.id).ok_or_else(|| {
                datum::Error::internal(format!("virtual table \"{}\" does not exist", self.table.name))
            })?;
            if system_views::SUBSCRIPTION_TABLES.iter().any(|it| it.table.oid == table.table.oid) {
                let Some(subscriptions) = cx.node.subscriptions() else { return Ok(None) };
                let caller = Caller::new(cx.txn.inner(), &cx.state.session);
                let batch = subscriptions.rows(caller, table.table.name, self.used).await?;
                return Ok((!batch.is_empty()).then_some(batch));
            }
            let first_column = self.condition.and_then(|c| first_column(c, &cx.state.registers));
            let topics = table.topics(self.used);
            let session = cx.state.session.clone();
            session.note_catalog_query(|| {
                let filter = self.condition.map(|it| it.substitute(&cx.state.params, &cx.state.registers));
                CatalogQuery::scan(table, first_column, filter, self.used)
            });
            let mut report = ClusterReport::default();
            for topic in topics {
                Box::pin(view_state::gather(&session, *topic, first_column, &mut report)).await?;
            }
            // Rows with sizes are kept apart from those without.
            let key = (self.table.id, topics.is_empty());
            // A correlated subquery scans the table again for each outer row.
            let is_kept =
                first_column.is_none() && !cx.state.registers.is_empty() && KEPT.contains(&table.table.name);
            if let Some((batch, _)) = cx.state.catalog_rows.get(&key).filter(|_| is_kept) {
                self.memory = Some(cx.state.memory.reserve(batch_bytes(batch)).map_err(out_of_memory)?);
                return Ok((!batch.is_empty()).then(|| batch.clone()));
            }
            let context = VirtualContext {
                catalog: &session.catalog,
                user: &session.user,
                report: &report,
                first_column,
                session: &*session,
            };
            let batch = (table.rows)(&context)?;
            self.memory = Some(cx.state.memory.reserve(batch_bytes(&batch)).map_err(out_of_memory)?);
            if is_kept {
                let memory = cx.state.memory.reserve(batch_bytes(&batch)).map_err(out_of_memory)?;
                cx.state.catalog_rows.insert(key, (batch.clone(), memory));
            }
            Ok((!batch.is_empty()).then_some(batch))
        })
    }
}
