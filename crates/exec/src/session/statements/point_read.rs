//! [`PointRead`]: a query for the columns of one row by its primary key. It runs without operators.
//!
//! Only as a transaction of its own, which takes no locks and needs no place in a queue. The read itself is that of any
//! other query, with the same snapshot, uncertainty interval and read set.

use std::sync::Arc;

use catalog::TableLayout;
use datum::row::{Decoder, KeyColumn};
use datum::volatility::Volatility;
use datum::{Batch, Datum, Error, Result};
use exec_state::api::Completion;
use exec_state::counters::{ScanTarget, SessionCounters};
use exec_state::state::Tx;
use sql::plan::{KeyBounds, PlanKind, Query, Scan};
use sql_eval::{EvalContext, Expr, key_bound};

use crate::session::Session;
use crate::session::output::Output;
use crate::session::portal::{Bound, Portal};

/// A query that reads one row by its primary key, without operators.
pub(in crate::session) struct PointRead {
    layout: Arc<TableLayout>,
    key: [KeyBounds; 1],
    filter: Option<Expr>,
    /// Decodes the columns of `filter` and `output`.
    decoder: Decoder,
    output: Vec<usize>,
    target: ScanTarget,
}

/// Whether an expression needs nothing but its row and the parameters.
fn needs_no_session(expr: &Expr) -> bool {
    expr.volatility() == Volatility::Immutable && !expr.calls_routine()
}

/// The scan of a query that does nothing else, and finds at most one row.
fn only_scan(query: &Query) -> Option<&Scan> {
    let is_positive = |limit: &Expr| matches!(limit, Expr::Const(rows, _) if rows.as_i64() > Some(0));
    let plan = match &query.root.kind {
        PlanKind::Limit { input, limit: Some(limit), offset: None, with_ties: None }
            if is_positive(limit) =>
        {
            input
        }
        _ => &query.root,
    };
    let PlanKind::Scan(scan) = &plan.kind else { return None };
    let ([bound], primary) = (scan.bounds.as_slice(), scan.table.indexes.first()?) else { return None };
    let is_point = scan.index == primary.id && bound.eq.len() == primary.keys.len() && bound.any.is_none();
    let is_plain = !query.writes && query.ctes.is_empty() && query.registers == 0 && !scan.skips_locked;
    let is_simple =
        scan.limit.iter().all(is_positive) && bound.eq.iter().chain(&scan.filter).all(needs_no_session);
    (is_point && is_plain && is_simple && !scan.table.is_unpopulated()).then_some(scan)
}

impl PointRead {
    fn new(scan: &Scan, layout: Arc<TableLayout>) -> Option<PointRead> {
        let bound = scan.bounds.first().filter(|bound| bound.eq.len() == layout.primary.key.len())?;
        let needs_zone = |(value, key): (&Expr, &KeyColumn)| key_bound::needs_zone(value.ty(), key.ty);
        if bound.eq.iter().zip(&layout.primary.key).any(needs_zone) {
            return None;
        }
        let mut needed = vec![false; scan.table.columns.len()];
        let filtered = scan.filter.iter().flat_map(Expr::columns).map(|column| column as usize);
        for column in scan.output.iter().copied().chain(filtered) {
            *needed.get_mut(column)? = true;
        }
        Some(PointRead {
            key: [bound.clone()],
            filter: scan.filter.clone(),
            decoder: layout.primary.decoder(Some(&needed)),
            output: scan.output.clone(),
            target: ScanTarget::lookup(scan),
            layout,
        })
    }

    /// The key of the row. A NULL gives none.
    pub(in crate::session) fn keys(&self, params: &[Datum]) -> Result<Vec<base::Key>> {
        let eval = EvalContext { params, ..EvalContext::none() };
        let keys = exec_state::bounds::points(&self.layout.primary, &self.key, self.filter.as_ref(), &eval)?;
        Ok(keys.unwrap_or_default())
    }

    /// The row, if there is one.
    async fn read(&self, params: &[Datum], tx: &mut Tx, counters: &SessionCounters) -> Result<Option<Batch>> {
        let eval = || EvalContext { params, ..EvalContext::none() };
        let keys = self.keys(params)?;
        let values = tx.get(&keys, txn::Read::Query).await?;
        counters.scanned(self.target, keys.len() as u64, values.iter().flatten().count() as u64);
        let ([key], [Some(value)]) = (keys.as_slice(), values.as_slice()) else { return Ok(None) };
        let mut row = Vec::with_capacity(self.layout.table.columns.len());
        self.decoder.decode(key.as_bytes(), value, &mut row)?;
        if let Some(filter) = &self.filter
            && !filter.eval_bool(&row, &eval())?
        {
            return Ok(None);
        }
        let mut batch = Batch::with_capacity(self.output.len(), 1);
        batch.push(self.output.iter().map(|column| row[*column].clone()));
        Ok(Some(batch))
    }
}

impl Session {
    /// The statement as a point read, if it is one.
    pub(in crate::session) fn point_read<'b>(&mut self, bound: &'b Bound) -> Option<&'b PointRead> {
        let made = bound.point_read.get_or_init(|| {
            let scan = only_scan(bound.query.as_ref()?).filter(|scan| scan.output.len() == bound.width())?;
            let catalog = self.session_catalog();
            // The operators report the same error.
            PointRead::new(scan, self.node.layouts.get(&scan.table, &catalog).ok()?)
        });
        // The operators check the region.
        made.as_ref().filter(|_| !self.shared.enforces_home_region(&self.node))
    }

    /// Runs a point read to its end.
    pub(in crate::session) async fn run_point_read(
        &mut self,
        read: &PointRead,
        bound: &Bound,
        portal: &mut Portal,
        output: &mut Output<'_, '_>,
    ) -> Result<Completion> {
        self.node.counters.point_reads.inc();
        let Some(tx) = &mut self.tx else {
            return Err(Error::internal("a query runs without a transaction"));
        };
        let row = read.read(&portal.params, tx, &self.shared.counters).await?;
        self.describe_output(bound, portal.formats(bound.width()), output);
        let Some(row) = row else { return Ok(Completion::Done("SELECT 0".to_owned())) };
        output.hold(row);
        Ok(Completion::Done("SELECT 1".to_owned()))
    }
}
