//! [`LargeScan`]: the operator of a scan that takes key filters, and may become the start of a [`Pipeline`].

use sql::plan::{self, Plan};
use sql_eval::join::ColumnFilter;

use super::pipeline::{Offer, Pipeline, is_serial};
use super::scan::Scan;
use super::{BoxOperator, Cx, Next, Operator};

pub(super) struct LargeScan<'p> {
    plan: &'p Plan,
    scan: &'p plan::Scan,
    key_filters: Vec<ColumnFilter>,
    /// `None` before the start.
    rows: Option<BoxOperator<'p>>,
}

impl<'p> LargeScan<'p> {
    pub fn new(plan: &'p Plan, scan: &'p plan::Scan) -> LargeScan<'p> {
        LargeScan { plan, scan, key_filters: Vec::new(), rows: None }
    }
}

impl Operator for LargeScan<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        Box::pin(async move {
            if self.rows.is_none()
                && (!self.key_filters.is_empty() || is_serial(cx))
                && let Some(pipeline) = self.pipeline(cx).await?
            {
                let wanted = cx.state.rows_wanted;
                self.rows = Some(pipeline.into_rows(wanted, cx));
            }
            let scan = self.scan;
            self.rows.get_or_insert_with(|| Box::new(Scan::new(scan))).next(cx).await
        })
    }

    fn add_key_filter(&mut self, filter: ColumnFilter) {
        self.key_filters.push(filter);
    }

    fn pipeline<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Offer<'a> {
        Box::pin(async move { Pipeline::of_scan(self.plan, self.scan, &self.key_filters, cx).await })
    }
}
