//! [`Running`]: a running query. It owns its plan, and the operators that borrow the plan.

use std::sync::Arc;

use datum::{Batch, Result};
use sql::plan::Query;

use super::{BATCH_BYTES, BATCH_ROWS, BoxOperator, Cx, RowProgram, ahead, batch_bytes, build, calls_ahead};

/// A running query.
pub struct Running {
    // Declared before `query`, so that it is dropped first.
    root: Option<BoxOperator<'static>>,
    query: Arc<Query>,
    /// Runs in place of the operators, unless it declines.
    program: Option<Arc<RowProgram>>,
    begun: bool,
}

impl Running {
    /// Prepares a query. Nothing is read before the first [`Running::next`].
    pub fn new(query: Arc<Query>) -> Running {
        Running { root: None, query, program: None, begun: false }
    }

    /// The same query with its program.
    pub fn with_program(self, program: Option<Arc<RowProgram>>) -> Running {
        Running { program, ..self }
    }

    /// Whether [`Running::next`] has nothing more to do.
    pub fn has_ended(&self) -> bool {
        self.begun && self.root.is_none()
    }

    pub fn has_begun(&self) -> bool {
        self.begun
    }

    /// Whether the query writes or locks.
    pub fn writes(&self) -> bool {
        self.query.writes
    }

    /// Whether it may call a routine.
    pub fn may_call(&self, catalog: &catalog::Snapshot) -> bool {
        catalog.may_call_routine(&self.query.depends_on)
    }

    /// The query begins again at the next call.
    pub fn rewind(&mut self) {
        (self.root, self.begun) = (None, false);
    }

    /// The next rows, or `None` at the end.
    pub async fn next(&mut self, cx: &mut Cx<'_>) -> Result<Option<Batch>> {
        let session = &cx.state.session;
        let may_write = self.query.writes || self.may_call(&session.catalog.snapshot);
        let scope =
            if may_write { cx.tx.begin_checks(|| session.shared.routines.call_stack.depth()) } else { None };
        // A caller that takes all rows counts down from the greatest number.
        cx.state.is_fetched_in_parts = cx.state.rows_wanted < u64::MAX / 2;
        if !self.query.writes {
            let cost = self.query.ctes.iter().fold(self.query.root.cost, |sum, cte| sum + cte.plan.cost);
            cx.tx.run_query(cost as u64);
        }
        let mut out = self.advance(cx).await;
        cx.tx.pause_query();
        if let Some(scope) = scope {
            if !self.query.writes
                && keeps_rows(cx)
                && let Ok(Some(rows)) = &mut out
                && let Err(error) = Box::pin(self.add_rows(rows, cx)).await
            {
                out = Err(error);
            }
            let failure = out.as_ref().err().cloned();
            cx.tx.end_checks(scope, failure).await?;
        }
        // The caller may stop before the last row. After an error they are rolled back with the statement.
        cx.keep_notifications();
        out
    }

    /// Calls that may write give one row at a time. Those of a batch share one scope of checks.
    async fn add_rows(&mut self, rows: &mut Batch, cx: &mut Cx<'_>) -> Result<()> {
        let mut bytes = batch_bytes(rows);
        while keeps_rows(cx) && rows.len() < BATCH_ROWS.get() && bytes < BATCH_BYTES.get() as u64 {
            let Some(next) = self.advance(cx).await? else { break };
            bytes += batch_bytes(&next);
            rows.append(next);
        }
        Ok(())
    }

    async fn advance(&mut self, cx: &mut Cx<'_>) -> Result<Option<Batch>> {
        if !self.begun {
            self.begun = true;
            if self.query.is_outline() {
                return Err(datum::Error::internal("a plan runs before its partitions are chosen"));
            }
            self.begin(cx)?;
            if cx.tx.reads.watched.is_some() {
                calls_ahead::note(&self.query, cx);
            }
            if let Some(program) = &self.program
                && let Some(rows) = program.run(cx).await?
            {
                self.finish(cx).await?;
                return Ok((!rows.is_empty()).then_some(rows));
            }
            self.build(cx).await?;
        }
        let Some(root) = &mut self.root else { return Ok(None) };
        if !self.query.writes {
            calls_ahead::end_row(cx);
        }
        let out = root.next(cx).await?;
        if out.is_none() {
            self.root = None;
            cx.state.ctes.clear();
            (cx.state.subqueries, cx.state.reruns) = Default::default();
            self.finish(cx).await?;
        }
        Ok(out)
    }

    async fn finish(&mut self, cx: &mut Cx<'_>) -> Result<()> {
        if self.query.writes && cx.state.triggers.has_work() {
            Box::pin(crate::dml::foreign_keys::finish(cx)).await?;
        }
        if cx.state.calls.has_worked_ahead {
            cx.tx.end_shared_snapshot();
            cx.tx.end_locks_ahead().await;
        }
        Ok(())
    }

    fn begin(&self, cx: &mut Cx<'_>) -> Result<()> {
        let query = &self.query;
        cx.session().check_query_is_allowed(query)?;
        if self.may_call(&cx.session().catalog.snapshot) {
            cx.state.calls.is_one_by_one =
                super::one_by_one::is_needed(query, &cx.session().catalog.snapshot);
            cx.state.calls.query = Some(query.clone());
        }
        Ok(())
    }

    async fn build(&mut self, cx: &mut Cx<'_>) -> Result<()> {
        let registers = self.query.registers as usize;
        if cx.state.registers.len() < registers {
            cx.state.registers.resize(registers, datum::Datum::Null);
        }
        (cx.state.subqueries, cx.state.reruns) = Default::default();
        let query = self.query.clone();
        let is_change = |plan: &sql::plan::Plan| plan.written_table().is_some();
        cx.state.only_locks =
            query.writes && !is_change(&query.root) && !query.nodes().into_iter().any(is_change);
        if query.writes && !query.ctes.is_empty() {
            cx.state.triggers.written = Some(Default::default());
            cx.state.triggers.with_gives_way = crate::dml::changed::gives_way(&query);
        }
        if let Some(reading) = ahead::tasks::begin_together(&query, cx) {
            reading.await;
        }
        if !query.ctes.is_empty() {
            Box::pin(super::cte::begin(&query, cx)).await?;
        }
        // Rows that data-modifying CTEs have changed do not count for the statement.
        cx.state.affected = 0;
        let root = build(&self.query.root);
        // SAFETY: `root` borrows only from `*self.query`, which `Arc` keeps at one address, unchanged, as long as
        // `self.query` lives; and `self.root` is dropped before `self.query` (order of the fields), is never handed
        // out, and `self.query` is never replaced.
        self.root = Some(unsafe { std::mem::transmute::<BoxOperator<'_>, BoxOperator<'static>>(root) });
        Ok(())
    }
}

/// Whether the rows so far wait for further ones: a row that leaves would end the locks ahead, and make the checks (W4, W9).
fn keeps_rows(cx: &Cx<'_>) -> bool {
    !cx.state.is_fetched_in_parts && (cx.tx.txn().has_locks_ahead() || cx.tx.has_postponed())
}
