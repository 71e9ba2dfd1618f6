//! Subqueries: executed for each input row, with its columns in registers. Executed only once if they use no columns.
//!
//! Most run for [a batch of rows](super::subquery_batch) at once. If others read at other nodes, [`TasksAhead`] reads ahead.

use std::sync::Arc;

use base::memory::Reservation;
use datum::error::sqlstate;
use datum::{Batch, Datum, Error, Result};
use exec_state::basics::error::out_of_memory;
use sql::effects::volatile;
use sql::plan::{ApplyKind, Pace, Plan};
use sql_eval::function::Comparison;
use sql_eval::{EvalContext, Expr};

use super::ahead::is_limited;
use super::ahead::tasks::{Subquery, Tasks, TasksAhead};
use super::held_error::HeldError;
use super::subquery_batch::{Answers, Batches};
use super::subquery_cache::members::Members;
use super::{
    BoxOperator, Cx, Next, Operator, batch_bytes, build, build_below, eval_row, lookups_ahead, node_id,
};

/// The most subqueries of one row that are read ahead together.
const SUBQUERIES_MAX: usize = 16;

pub(super) struct Apply<'p> {
    input: BoxOperator<'p>,
    input_width: usize,
    inner: &'p Plan,
    kind: &'p ApplyKind,
    bind: &'p [(usize, u32)],
    batch: Option<(Batch, usize)>,
    /// The inner rows, if they do not depend on the input row.
    cached: Option<(Arc<Batch>, Reservation)>,
    /// These rows as a hash table for `= ANY`, if that is possible. It is made for the first input row.
    members: Option<Option<Arc<Members>>>,
    /// LATERAL: the inner rows for the current input row.
    partners: Option<Partners<'p>>,
    /// Its own subquery if that is correlated, and those directly above it that need only its input.
    subqueries: Vec<Subquery<'p>>,
    ahead: TasksAhead,
    batches: Batches<'p>,
    /// The rows of the subquery for some input rows, and for the current one.
    answers: Option<Arc<Answers>>,
    answer: Option<Arc<Batch>>,
    pace: Pace,
    error: HeldError,
}

/// The inner rows for one input row.
struct Partners<'p> {
    /// The source of further rows, if there may be more.
    source: Option<BoxOperator<'p>>,
    rows: Arc<Batch>,
    /// How many of the rows were tried.
    tried: usize,
    /// One of the rows has matched.
    matched: bool,
}

impl<'p> Apply<'p> {
    pub fn new(plan: &'p Plan, (input, top): (&'p Plan, &'p Plan), own: Subquery<'p>) -> Apply<'p> {
        let (Subquery { plan: inner, kind, bind, pace }, input_width) = (own, input.columns.len());
        let mut subqueries = Vec::new();
        if !bind.is_empty() {
            let above = lookups_ahead::chain(plan, top).into_iter().map_while(Subquery::of);
            let above = above.filter(|above| !above.bind.is_empty() && above.needs_only(input_width));
            subqueries.extend([own].into_iter().chain(above).take(SUBQUERIES_MAX));
        }
        Apply {
            input: build_below(input, top),
            input_width,
            inner,
            kind,
            bind,
            batch: None,
            cached: None,
            members: None,
            partners: None,
            subqueries,
            ahead: TasksAhead::default(),
            batches: Batches::default(),
            answers: None,
            answer: None,
            pace,
            error: HeldError::default(),
        }
    }

    fn bind(&self, row: &[Datum], cx: &mut Cx<'_>) {
        for (column, register) in self.bind {
            cx.state.registers[*register as usize] = row[*column].clone();
        }
    }

    /// Takes what a batch has computed for its subquery. In a dry run, other operators of the same node need it too.
    fn receive_answers(&mut self, cx: &mut Cx<'_>) {
        let (all, id) = (&mut cx.state.subqueries.answers, node_id(self.inner));
        let received = if cx.state.dry_run.is_some() { all.get(&id).cloned() } else { all.remove(&id) };
        // An effect of the input may have changed a setting that the subquery reads.
        if received.is_some() || self.pace != Pace::Pure {
            self.answers = received;
        }
    }

    /// Sets [`Apply::answer`]. Returns whether a batch has tried the current row.
    fn find_answer(&mut self, cx: &Cx<'_>) -> bool {
        let found = self.answers.as_ref().zip(self.batch.as_ref());
        let found = found.and_then(|(answers, (rows, at))| answers.of(self.bind, rows.row(*at), cx));
        self.answer = found.cloned().flatten();
        found.is_some()
    }

    fn may_begin_batch(&mut self, cx: &Cx<'_>) -> bool {
        self.batch
            .as_ref()
            .is_some_and(|(rows, at)| self.batches.may_run(&self.subqueries, rows.len() - at, cx))
    }

    /// Before the subquery runs for the current row: does for further rows what can be done together.
    async fn read_ahead(&mut self, wants_batch: bool, cx: &mut Cx<'_>) -> Result<()> {
        let Some((rows, at)) = &self.batch else { return Ok(()) };
        let tasks = Tasks::Rows(&self.subqueries, rows);
        let is_batched =
            self.answer.is_some() || (wants_batch && self.batches.count() == self.subqueries.len());
        if self.ahead.is_needed(tasks, cx) && !is_batched {
            Box::pin(self.ahead.read_ahead(tasks, *at, cx)).await?;
        }
        if wants_batch {
            let count = self.ahead.window.miss(rows.len() - at, cx.state.rows_wanted);
            Box::pin(self.batches.run(rows, *at..at + count, cx)).await?;
            self.receive_answers(cx);
            self.find_answer(cx);
        }
        Ok(())
    }

    /// The inner rows for an input row. They are read as needed, unless they are the same for all input rows.
    async fn partners(&mut self, row: &[Datum], cx: &mut Cx<'_>) -> Result<Partners<'p>> {
        let (source, rows) = if self.bind.is_empty() {
            (None, self.inner_rows(row, usize::MAX, cx).await?)
        } else if let Some(rows) = self.answer.take() {
            (None, rows)
        } else {
            self.bind(row, cx);
            (Some(build(self.inner)), Arc::new(Batch::new(self.inner.columns.len())))
        };
        Ok(Partners { source, rows, tried: 0, matched: false })
    }

    /// Reads the inner rows for an input row, until there are at least `max`.
    async fn inner_rows(&mut self, row: &[Datum], max: usize, cx: &mut Cx<'_>) -> Result<Arc<Batch>> {
        if let Some(rows) = self.answer.take() {
            return Ok(rows);
        }
        if let Some((rows, _)) = &self.cached {
            return Ok(rows.clone());
        }
        if self.inner.runs_once
            && let Some(rows) = cx.state.subqueries.rows(self.inner)
        {
            self.cached = Some((rows.clone(), cx.state.memory.reservation()));
            return Ok(rows);
        }
        self.bind(row, cx);
        let mut memory = cx.state.memory.reservation();
        let mut operator = build(self.inner);
        let mut rows = Batch::new(self.inner.columns.len());
        while let Some(batch) = operator.next(cx).await? {
            memory.grow(batch_bytes(&batch)).map_err(out_of_memory)?;
            rows.append(batch);
            if rows.len() >= max {
                break;
            }
        }
        let rows = Arc::new(rows);
        if self.inner.runs_once {
            let kept = std::mem::replace(&mut memory, cx.state.memory.reservation());
            cx.state.subqueries.keep_rows(self.inner, rows.clone(), kept);
        }
        if self.bind.is_empty() {
            self.cached = Some((rows.clone(), memory));
        }
        Ok(rows)
    }

    /// See [`Apply::members`].
    async fn hash_rows(&mut self, test: &Expr, rows: &Batch, cx: &mut Cx<'_>) -> Result<()> {
        self.members = cx.state.subqueries.members.get(&node_id(self.inner)).cloned();
        if self.members.is_none() {
            let members = Members::new(test, self.input_width, rows, cx).await?.map(Arc::new);
            if self.inner.runs_once {
                cx.state.subqueries.members.insert(node_id(self.inner), members.clone());
            }
            self.members = Some(members);
        }
        Ok(())
    }

    /// ANY or ALL. A correlated subquery is read only until the result is known.
    async fn compare(&mut self, test: &Expr, all: bool, row: &[Datum], cx: &mut Cx<'_>) -> Result<Datum> {
        let Partners { mut source, mut rows, .. } = self.partners(row, cx).await?;
        if self.members.is_none() && self.bind.is_empty() && !all {
            Box::pin(self.hash_rows(test, &rows, cx)).await?;
        }
        if let Some(Some(members)) = &self.members {
            return cx.waiting(|cx| members.test(row, &cx.eval())).await;
        }
        let fixed = match !all && rows.len() > 1 && volatile(test) {
            true => Some(eval_row(cx, |eval| with_left_values(test, row, eval)).await?),
            false => None,
        };
        let test = fixed.as_ref().unwrap_or(test);
        let mut pair = row.to_vec();
        let mut unknown = false;
        loop {
            for inner in rows.rows() {
                pair.truncate(self.input_width);
                pair.extend_from_slice(inner);
                match cx.waiting(|cx| test.eval(&pair, &cx.eval())).await?.as_bool() {
                    Some(holds) if holds != all => return Ok(Datum::Bool(holds)),
                    Some(_) => {}
                    None => unknown = true,
                }
            }
            let Some(source) = &mut source else { break };
            let Some(more) = source.next(cx).await? else { break };
            rows = Arc::new(more);
        }
        Ok(if unknown { Datum::Null } else { Datum::Bool(all) })
    }

    /// The value of a subquery in an expression, for an input row.
    async fn value(&mut self, row: &[Datum], cx: &mut Cx<'_>) -> Result<Datum> {
        let mut kind = self.kind;
        if let ApplyKind::Lazy { kind: what, when } = kind {
            if !cx.waiting(|cx| when.eval_bool(row, &cx.eval())).await? {
                return Ok(Datum::Null);
            }
            kind = what;
        }
        match kind {
            ApplyKind::Scalar => {
                let rows = self.inner_rows(row, 2, cx).await?;
                match rows.len() {
                    0 => Ok(Datum::Null),
                    1 => Ok(rows.row(0)[0].clone()),
                    _ => Err(Error::new(
                        sqlstate::CARDINALITY_VIOLATION,
                        "more than one row returned by a subquery used as an expression",
                    )),
                }
            }
            ApplyKind::Exists => Ok(Datum::Bool(!self.inner_rows(row, 1, cx).await?.is_empty())),
            ApplyKind::Any { test, all } => self.compare(test, *all, row, cx).await,
            ApplyKind::Array(element) => {
                let rows = self.inner_rows(row, usize::MAX, cx).await?;
                let values: Vec<Datum> = rows.rows().map(|row| row[0].clone()).collect();
                let is_nested =
                    element.element().is_none() && values.iter().any(|value| value.as_array().is_some());
                let ty = if is_nested { datum::Type::Array(element) } else { **element };
                Ok(datum::value::Array::collected(ty, values)?.into())
            }
            ApplyKind::Lateral { .. } | ApplyKind::Lazy { .. } => {
                Err(Error::internal("this kind of subquery has no single value"))
            }
        }
    }
}

/// The test of an uncorrelated IN, with its left side evaluated. PostgreSQL does that once for each input row.
fn with_left_values(test: &Expr, row: &[Datum], eval: &EvalContext<'_>) -> Result<Expr> {
    match test {
        Expr::And(parts) => {
            parts.iter().map(|part| with_left_values(part, row, eval)).collect::<Result<_>>().map(Expr::And)
        }
        Expr::Call { function, args, ty } if function.comparison == Some(Comparison::Eq) => {
            let mut args = args.clone();
            for arg in args.iter_mut().filter(|arg| arg.columns().iter().all(|at| (*at as usize) < row.len()))
            {
                *arg = Expr::Const(arg.eval(row, eval)?, arg.ty());
            }
            Ok(Expr::Call { function, args, ty: *ty })
        }
        other => Ok(other.clone()),
    }
}

impl Operator for Apply<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        Box::pin(async move {
            self.error.release()?;
            let rows_max = cx.state.calls.batch_rows().min(cx.batch_rows(self.pace));
            let lateral = matches!(self.kind, ApplyKind::Lateral { .. });
            let extra = if lateral { self.inner.columns.len() } else { 1 };
            let mut out = Batch::new(self.input_width + extra);
            loop {
                if self.batch.as_ref().is_none_or(|(batch, at)| *at >= batch.len()) {
                    // Return one output batch per input batch, unless a lateral join multiplies the rows.
                    if !out.is_empty() {
                        return Ok(Some(out));
                    }
                    let batch = self.input.next(cx).await;
                    if !self.bind.is_empty() {
                        self.receive_answers(cx);
                    }
                    match batch? {
                        Some(batch) => self.batch = Some((batch, 0)),
                        None => return Ok(None),
                    }
                }
                if !self.bind.is_empty() && self.partners.is_none() {
                    // The reader may have enough rows before the next window is read.
                    if self.ahead.window.is_ending() && is_limited(cx) && !out.is_empty() {
                        return Ok(Some(out));
                    }
                    let wants_batch = !self.find_answer(cx) && rows_max > 1 && self.may_begin_batch(cx);
                    // The operators above must use the answers of one batch before they get those of the next.
                    if wants_batch && !out.is_empty() {
                        return Ok(Some(out));
                    }
                    self.read_ahead(wants_batch, cx).await?;
                }
                let Some((batch, at)) = &mut self.batch else { continue };
                let row = batch.row(*at).to_vec();
                let ApplyKind::Lateral { outer, on } = self.kind else {
                    *at += 1;
                    let value = match self.value(&row, cx).await {
                        Ok(value) => value,
                        Err(error) => return self.error.hold(error, out.len(), cx).map(|()| Some(out)),
                    };
                    out.push(row.into_iter().chain([value]));
                    if rows_max == 1 {
                        return Ok(Some(out));
                    }
                    continue;
                };
                let mut partners = match self.partners.take() {
                    Some(partners) => partners,
                    None => self.partners(&row, cx).await?,
                };
                if partners.tried >= partners.rows.len()
                    && let Some(source) = &mut partners.source
                {
                    let next = source.next(cx).await;
                    match next {
                        Ok(Some(more)) => (partners.rows, partners.tried) = (Arc::new(more), 0),
                        Ok(None) => partners.source = None,
                        Err(error) => return self.error.hold(error, out.len(), cx).map(|()| Some(out)),
                    }
                }
                while partners.tried < partners.rows.len() && out.len() < rows_max {
                    let mut pair = row.clone();
                    pair.extend_from_slice(partners.rows.row(partners.tried));
                    partners.tried += 1;
                    let holds = match on {
                        Some(on) => cx.waiting(|cx| on.eval_bool(&pair, &cx.eval())).await?,
                        None => true,
                    };
                    if holds {
                        partners.matched = true;
                        out.push(pair);
                    }
                }
                if partners.tried < partners.rows.len() || partners.source.is_some() {
                    self.partners = Some(partners);
                } else {
                    if *outer && !partners.matched {
                        out.push(row.into_iter().chain(std::iter::repeat_n(Datum::Null, extra)));
                    }
                    if let Some((_, at)) = &mut self.batch {
                        *at += 1;
                    }
                }
                // After a single input row, such as the result of a subquery, a LIMIT can end the inner scan.
                let is_single = self.batch.as_ref().is_some_and(|(batch, _)| batch.len() == 1);
                let has_enough = is_single && out.len() as u64 >= cx.state.rows_wanted.max(1);
                if has_enough || out.len() >= rows_max {
                    return Ok(Some(out));
                }
            }
        })
    }
}
