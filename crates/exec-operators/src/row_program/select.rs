//! [`Select`]: the program of a query for one row, with or without FOR UPDATE.

use base::Key;
use datum::volatility::Volatility;
use datum::{Batch, Datum, Result, apart};
use exec_state::session::counters::SessionCounters;
use exec_state::transaction::Tx;
use proto::LockPurpose;
use sql::plan::{LockWaitPolicy, Pace, Plan, PlanKind, RowLock};
use sql_eval::{EvalContext, Expr};

use super::Layouts;
use super::lookup::{Found, Lookup, needs_no_session, pick};
use crate::dml::changed::is_superseded;
use crate::project::project_row;
use crate::scan::lock_options;
use crate::{Cx, eval_rows};

/// A query for one row.
pub(super) struct Select {
    lookup: Lookup,
    /// Its limits, which change nothing if they are positive.
    limits: Vec<Expr>,
    lock: Option<(RowLock, LockWaitPolicy)>,
    /// Each over the result of the one before. Those that only choose columns are a part of the scan.
    projections: Vec<Vec<Expr>>,
    /// It takes no lock, and needs no session.
    pub is_plain: bool,
}

impl Select {
    pub fn compile(root: &Plan, layouts: Layouts<'_>) -> Option<Select> {
        let (mut plan, mut limits, mut locked, mut projections) = (root, Vec::new(), None, Vec::new());
        let scan = loop {
            plan = match &plan.kind {
                PlanKind::Scan(scan) if plan.pace == Pace::Pure => break scan,
                PlanKind::Limit { input, limit, offset: None, with_ties: None } => {
                    limits.extend(limit);
                    input
                }
                PlanKind::Project { input, exprs }
                    if exprs.iter().all(|it| it.volatility() != Volatility::Volatile) =>
                {
                    projections.push(exprs);
                    input
                }
                PlanKind::LockRows { input, targets } if locked.is_none() && targets.len() == 1 => {
                    locked = targets.first();
                    input
                }
                _ => return None,
            };
        };
        let mut lookup = Lookup::compile(scan, layouts)?;
        limits.extend(&scan.limit);
        let is_locked_directly = locked.is_none_or(|target| {
            target.table.id == scan.table.id
                && !target.table.is_tree()
                && target.wait != LockWaitPolicy::SkipLocked
                && lookup.is_by_primary_key()
        });
        if !is_locked_directly || !limits.iter().copied().all(needs_no_session) {
            return None;
        }
        while let Some(output) = projections.last().and_then(|exprs| chosen(exprs, &lookup.scan.output)) {
            lookup.scan.output = output;
            projections.pop();
        }
        Some(Select {
            is_plain: locked.is_none() && projections.is_empty() && lookup.is_plain(),
            lookup,
            limits: limits.into_iter().cloned().collect(),
            lock: locked.map(|target| (target.lock, target.wait)),
            projections: projections.into_iter().rev().cloned().collect(),
        })
    }

    /// The key of a plain query.
    pub fn key(&self, params: &[Datum]) -> Result<Option<Key>> {
        self.lookup.key(&only(params))
    }

    /// Runs a plain query. `None` if it declines.
    pub async fn read_plainly(
        &self,
        params: &[Datum],
        tx: &mut Tx,
        counters: &SessionCounters,
    ) -> Result<Option<Batch>> {
        if !self.wants_row(params) {
            return Ok(None);
        }
        let (lookup, nothing) = (&self.lookup, Ok(Some(Batch::new(0))));
        let Some(key) = self.key(params)? else { return nothing };
        tx.run_query(1);
        let values = tx.get(std::slice::from_ref(&key), txn::Read::Query).await;
        tx.pause_query();
        let value = values?.pop().flatten();
        counters.scanned(lookup.target, 1, value.is_some().into());
        let Some(mut value) = value else { return nothing };
        if apart::has_references(&value) {
            if !lookup.may_pass(&key, &value, lookup.scan.filter.as_ref(), &only(params)) {
                return nothing;
            }
            value = lookup.with_large_values(&key, value, txn::Read::Query, tx).await?;
        }
        let row = lookup.decode(&key, &value)?;
        match &lookup.scan.filter {
            Some(filter) if !filter.eval_bool(&row, &only(params))? => nothing,
            _ => Ok(Some(pick(&row, &lookup.scan.output))),
        }
    }

    /// Runs any query. `None` if it declines.
    pub async fn run(&self, cx: &mut Cx<'_>) -> Result<Option<Batch>> {
        if !self.wants_row(&cx.state.params) {
            return Ok(None);
        }
        let lock = self.lock.map(|(lock, wait)| lock_options(lock, wait, cx).with_purpose(LockPurpose::Hold));
        let (key, mut row) = match self.lookup.find(lock, cx).await? {
            Found::Declined => return Ok(None),
            Found::Nothing => return Ok(Some(Batch::new(0))),
            Found::Row(key, _) if lock.is_some() && is_superseded(&key, cx)? => {
                return Ok(Some(Batch::new(0)));
            }
            Found::Row(key, row) => (key, row),
        };
        for exprs in &self.projections {
            let (mut values, mut memory) = (Vec::with_capacity(exprs.len()), cx.state.memory.reservation());
            eval_rows(cx, |eval| {
                values.clear();
                project_row(exprs, row.row(0), eval, &mut memory, &mut values)
            })
            .await?;
            row = Batch::with_capacity(exprs.len(), 1);
            row.push(values);
        }
        if lock.is_some() {
            cx.tx.note_holds(&[key])?;
        }
        Ok(Some(row))
    }

    fn wants_row(&self, params: &[Datum]) -> bool {
        self.limits
            .iter()
            .all(|limit| limit.eval(&[], &only(params)).is_ok_and(|rows| rows.as_i64() > Some(0)))
    }
}

fn only(params: &[Datum]) -> EvalContext<'_> {
    EvalContext { params, ..EvalContext::none() }
}

/// The columns of the table that a projection of a scan's output has, if it computes nothing.
fn chosen(exprs: &[Expr], output: &[usize]) -> Option<Vec<usize>> {
    let column = |expr: &Expr| match expr {
        Expr::Column(at, _) => output.get(*at as usize).copied(),
        _ => None,
    };
    exprs.iter().map(column).collect()
}
