//! [`CatalogQueries`]: what a client has read of the catalog, through system tables and functions such as `to_regclass`.
//!
//! Its DDL may depend on that. So before DDL commits, each of these reads is done twice: in the catalog that it saw, and
//! in the same one with the changes that others have committed since. The results must be equal (C5).

use std::sync::Arc;

use catalog::{Descriptor, SessionCatalog, Snapshot};
use datum::Datum;
use sql_eval::{EvalContext, Expr};
use system_views::{CatalogCall, CatalogFunction, ClusterReport, ScanKeys, VirtualContext, VirtualTable};

use super::StatementSession;

/// A scan counts as this many calls, and so does each further catalog that must be kept.
const SCAN_WEIGHT: usize = 32;
/// So many values of its keys count as one more call.
const KEY_VALUES_PER_CALL: usize = 16;

base::threshold! {
    /// The reads of system tables that a transaction remembers, counted in calls. After more, each change of the
    /// catalog is a conflict.
    WEIGHT_MAX: usize = 1 << 14, Count "contention.catalog_reads", drawn 1..=64;
}

/// One read of the catalog.
pub enum CatalogQuery {
    /// A scan of a system table.
    Scan {
        table: &'static VirtualTable,
        /// Those from a join follow from its other input, whose scans are remembered too.
        keys: ScanKeys,
        /// Each row that the client's query can use meets them.
        conditions: Vec<Expr>,
        /// The positions of the columns that it uses.
        used: Vec<usize>,
    },
    /// A call of a function.
    Call(&'static CatalogFunction, Vec<Datum>),
}

/// The reads of a transaction, by the catalog that they saw.
#[derive(Default)]
pub(crate) struct CatalogQueries {
    groups: Vec<(SessionCatalog, Vec<CatalogQuery>)>,
    weight: usize,
    /// The version of the catalog at the first read that is not remembered.
    full_at: Option<u64>,
}

impl StatementSession {
    /// Remembers a read of the catalog. DDL notes its own lookups, and a read-only transaction is never validated.
    pub fn note_catalog_query(&self, query: impl FnOnce() -> CatalogQuery) {
        let is_needed = !self.shared.is_read_only() && !self.catalog.snapshot.is_recording();
        if let Some(snapshot) = self.snapshot.as_ref().filter(|_| is_needed) {
            snapshot.catalog_queries.lock().add(&self.catalog, query);
        }
    }
}

impl CatalogQuery {
    /// A scan below this filter, which has no parameters and registers any more.
    pub fn scan(
        table: &'static VirtualTable,
        keys: ScanKeys,
        filter: Option<Expr>,
        used: &[usize],
    ) -> CatalogQuery {
        let mut conditions = match filter {
            Some(Expr::And(parts)) => parts,
            other => other.into_iter().collect(),
        };
        conditions.retain(Expr::is_immutable);
        CatalogQuery::Scan { table, keys, conditions, used: used.to_vec() }
    }

    /// Its result in a catalog, as bytes. `None` if it fails.
    fn result(&self, catalog: &SessionCatalog, session: &StatementSession) -> Option<Vec<u8>> {
        let rights = catalog.rights.as_deref()?;
        let (user, mut out) = (rights.user.role.name.as_str(), Vec::new());
        match self {
            CatalogQuery::Call(function, args) => {
                let call = CatalogCall { name: function.name, args, catalog, rights, user, session };
                datum::codec::put_datum(&mut out, &function.call(&call).ok()?);
            }
            CatalogQuery::Scan { table, keys, conditions, used } => {
                let (report, objects) = (&ClusterReport::default(), &keys.select(catalog));
                let rows =
                    table.compute(&VirtualContext { catalog, user, report, keys, objects, session }).ok()?;
                for row in rows.rows() {
                    let rejects = |condition: &Expr| {
                        condition.eval(row, &EvalContext::none()).is_ok_and(|it| it.as_bool() != Some(true))
                    };
                    if !conditions.iter().any(rejects) {
                        out.push(1);
                        let values = used.iter().filter_map(|at| row.get(*at));
                        values.for_each(|value| datum::codec::put_datum(&mut out, value));
                    }
                }
            }
        }
        Some(out)
    }
}

impl CatalogQueries {
    fn add(&mut self, catalog: &SessionCatalog, query: impl FnOnce() -> CatalogQuery) {
        if self.weight > WEIGHT_MAX.get() {
            self.full_at.get_or_insert(catalog.snapshot.version);
            return;
        }
        let query = query();
        self.weight += match &query {
            CatalogQuery::Scan { keys, .. } => SCAN_WEIGHT + keys.count() / KEY_VALUES_PER_CALL,
            CatalogQuery::Call(..) => 1,
        };
        // A session makes a new path whenever its catalog, its role or its settings change.
        match self.groups.last_mut().filter(|(last, _)| Arc::ptr_eq(&last.path, &catalog.path)) {
            Some((_, queries)) => queries.push(query),
            None => {
                self.weight += SCAN_WEIGHT;
                self.groups.push((catalog.clone(), vec![query]));
            }
        }
    }

    /// Whether a read has seen a catalog that is based on this version.
    pub fn has_version(&self, version: u64) -> bool {
        self.full_at == Some(version)
            || self.groups.iter().any(|(catalog, _)| catalog.snapshot.version == version)
    }

    /// Whether the reads that were based on the committed catalog `former` have the same results in `newest`.
    pub fn hold(&self, former: &Snapshot, newest: &Snapshot, session: &StatementSession) -> bool {
        let is_temporary = |form: &Descriptor| former.is_temporary(form) || newest.is_temporary(form);
        let mut changes = former.changes_to(newest);
        changes.retain(|change| !change.forms().any(is_temporary));
        if changes.is_empty() {
            return true;
        }
        if self.full_at == Some(former.version) {
            return false;
        }
        let changes: Vec<_> = changes.iter().map(|change| (change.id, change.new)).collect();
        let mut groups = self.groups.iter().filter(|(seen, _)| seen.snapshot.version == former.version);
        groups.all(|(seen, queries)| {
            let snapshot = Arc::new(seen.snapshot.with_descriptors(&changes));
            let rights = seen.rights.as_ref().map(|rights| Arc::new(rights.with(&snapshot)));
            let now = SessionCatalog { snapshot, rights, ..seen.clone() };
            queries.iter().all(|query| query.result(seen, session) == query.result(&now, session))
        })
    }
}
