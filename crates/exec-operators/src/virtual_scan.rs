//! Scans of virtual tables, whose rows the node computes: pg_catalog, information_schema.

use base::map::HashMap;
use base::memory::Reservation;
use catalog::system_tables::TableKeys;
use catalog::{DescriptorId, SessionCatalog, TableDescriptor};
use datum::Batch;
use exec_state::basics::error::out_of_memory;
use exec_state::services::subscriptions::Caller;
use exec_state::transaction::statement::past_views::HistoryFilter;
use exec_state::transaction::statement::{CatalogQuery, view_state};
use sql::plan::Plan;
use sql_eval::Expr;
use system_views::{ClusterReport, ScanKeys, VirtualContext};

use super::catalog_keys::{JoinKey, scan_keys};
use super::{Cx, Next, Operator, batch_bytes, node_id};

base::threshold! {
    /// A subquery keeps this many rows of a system table or more. Fewer are computed again for each outer row.
    KEPT_ROWS_MIN: usize = 64, Count "cache.system_table_rows", drawn 1..=8;
}

/// What the scans of virtual tables in one statement share.
#[derive(Default)]
pub struct CatalogScans {
    /// The keys that the running joins give to the scans below them.
    pub(super) join_keys: Vec<JoinKey>,
    /// The last rows of a scan in a correlated subquery and its keys, by plan node, table, and whether it has topics.
    kept: HashMap<(usize, DescriptorId, bool), (ScanKeys, Batch, Reservation)>,
    /// The comments on large objects.
    pub(crate) object_comments: Option<(Batch, Reservation)>,
}

/// The scan of a virtual table. `condition`: the filter above it.
pub(super) fn virtual_rows<'p>(
    plan: &'p Plan,
    table: &'p TableDescriptor,
    used: &'p [usize],
    condition: Option<&'p Expr>,
) -> super::BoxOperator<'p> {
    let scan = VirtualScan { plan, table, used, condition, done: false, memory: None };
    crate::large_objects::with_stored_rows(table, condition, Box::new(scan))
}

struct VirtualScan<'p> {
    plan: &'p Plan,
    table: &'p TableDescriptor,
    /// The positions of the columns that the query uses.
    used: &'p [usize],
    /// The filter above the scan. It can reduce the rows that are computed.
    condition: Option<&'p Expr>,
    done: bool,
    /// For the rows, which are computed all at once.
    memory: Option<Reservation>,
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
                let caller = Caller::new(cx.tx.system_keys(), &cx.state.session);
                let batch = subscriptions.rows(caller, table.table.name, self.used).await?;
                return Ok((!batch.is_empty()).then(|| table.complete(&batch)));
            }
            let (keys, topics) = (scan_keys(self.plan, self.condition, cx), table.topics(self.used));
            let session = cx.state.session.clone();
            session.note_catalog_query(|| {
                let filter = self.condition.map(|it| it.substitute(&cx.state.params, &cx.state.registers));
                CatalogQuery::scan(table, keys.clone(), filter, self.used)
            });
            let place = (node_id(self.plan), self.table.id, topics.is_empty());
            let kept = cx.state.catalog_scans.as_ref().and_then(|scans| scans.kept.get(&place));
            if let Some((_, batch, _)) = kept.filter(|kept| kept.0 == keys) {
                self.memory = Some(cx.state.memory.reserve(batch_bytes(batch)).map_err(out_of_memory)?);
                return Ok(Some(batch.clone()));
            }
            let of_snapshot = cx.tx.catalog_of_system_tables();
            let of_snapshot =
                of_snapshot.map(|snapshot| SessionCatalog { snapshot, ..session.catalog.clone() });
            let catalog = of_snapshot.as_ref().unwrap_or(&session.catalog);
            let (objects, mut report) = (keys.select(catalog), ClusterReport::default());
            if !topics.is_empty() || HistoryFilter::of(self.table.id).is_some() {
                // Sessions, locks, counters and the history are those of the present (W8).
                cx.tx.end_shared_snapshot();
            }
            for topic in topics {
                view_state::gather(&session, *topic, &objects, &mut report).await?;
            }
            if let Some(mut filter) = HistoryFilter::of(self.table.id) {
                if let Some(condition) = self.condition {
                    super::history_filter::narrow(&mut filter, table.table, condition, cx);
                }
                report.history = filter.gather(&session).await?;
                // The records count until their rows do.
                let bytes: u64 = report.history.iter().map(|(_, record)| record.memory_bytes()).sum();
                self.memory = Some(cx.state.memory.reserve(bytes).map_err(out_of_memory)?);
            }
            let batch = table.compute(&VirtualContext {
                catalog,
                user: &session.user,
                report: &report,
                keys: &keys,
                objects: &objects,
                session: &*session,
            })?;
            let bytes = batch_bytes(&batch);
            self.memory = Some(cx.state.memory.reserve(bytes).map_err(out_of_memory)?);
            // A correlated subquery scans the table again for each outer row. Tables with keys show no sessions.
            if !cx.state.registers.is_empty()
                && batch.len() >= KEPT_ROWS_MIN.get()
                && TableKeys::of(self.table.id).is_some()
                && let Ok(memory) = cx.state.memory.reserve(bytes)
            {
                let scans = cx.state.catalog_scans.get_or_insert_default();
                scans.kept.insert(place, (keys, batch.clone(), memory));
            }
            Ok((!batch.is_empty()).then_some(batch))
        })
    }
}
