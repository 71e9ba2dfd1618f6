//! WITH queries that are not inlined. Each runs at most once, and keeps its rows in memory for all its readers.
//!
//! One that writes runs to its end before the main query. Any other one runs only as far as its rows are read.

use std::sync::Arc;

use base::memory::Reservation;
use datum::{Batch, Error, Result};
use exec_state::basics::error::out_of_memory;
use parking_lot::Mutex;
use sql::plan::{ApplyKind, Cte, Pace, Plan, PlanKind, Query};

use super::ahead::dry_run;
use super::{BATCH_ROWS, BoxOperator, Cx, Deep, Next, Operator, batch_bytes, build};

/// Makes the WITH queries of a statement ready to be read, and runs those that write.
pub(super) async fn begin(query: &Query, cx: &mut Cx<'_>) -> Result<()> {
    let last_write = query.ctes.iter().rposition(|cte| cte.writes).unwrap_or(0);
    for (index, cte) in query.ctes.iter().enumerate() {
        let running = RunningCte::new(cte, cx);
        cx.state.ctes.insert(index, running.clone());
        if cte.writes {
            while running.advance(cx).await? {}
        } else if cte.has_effect
            && index < last_write
            && let Some(pace) = sure_reader(&query.root, index)
        {
            // PostgreSQL begins with the main query. A lock that it takes there comes before the writes.
            while running.advance(cx).await? && pace != Pace::Rows {}
        }
    }
    Ok(())
}

/// The pace at which a plan reads a WITH query. `None` if it does so only in branches that it may skip.
fn sure_reader(plan: &Plan, index: usize) -> Option<Pace> {
    sql::with_stack(|| match &plan.kind {
        PlanKind::CteScan(own) => (*own == index).then_some(plan.pace),
        PlanKind::Apply { input, kind: ApplyKind::Lazy { .. }, .. } => sure_reader(input, index),
        PlanKind::Append(inputs) => sure_reader(inputs.first()?, index),
        _ => plan.inputs().into_iter().filter_map(|input| sure_reader(input, index)).min(),
    })
}

/// One run of a WITH query.
pub struct RunningCte {
    // Declared before `cte`, so that its operator is dropped first.
    progress: Mutex<Progress>,
    cte: Arc<Cte>,
    /// A dry run has begun it. It may read the rows of other runs, but must not advance them.
    is_dry: bool,
}

struct Progress {
    source: Source,
    /// The rows so far.
    rows: Batch,
    memory: Reservation,
}

enum Source {
    Unopened,
    Open(BoxOperator<'static>),
    /// A reader has taken the operator.
    Busy,
    Failed(Error),
    Ended,
}

impl RunningCte {
    fn new(cte: &Arc<Cte>, cx: &Cx<'_>) -> Arc<RunningCte> {
        let rows = Batch::new(cte.plan.columns.len());
        let progress = Progress { source: Source::Unopened, rows, memory: cx.state.memory.reservation() };
        Arc::new(RunningCte {
            progress: Mutex::new(progress),
            cte: cte.clone(),
            is_dry: cx.state.dry_run.is_some(),
        })
    }

    /// The next of the rows that are computed already.
    fn known_rows(&self, at: &mut usize) -> Option<Batch> {
        piece(&self.progress.lock().rows, at)
    }

    /// Computes more rows. Returns false at the end.
    async fn advance(&self, cx: &mut Cx<'_>) -> Result<bool> {
        let Some(mut operator) = self.take_operator(cx)? else { return Ok(false) };
        let wanted = cx.state.rows_wanted;
        if !self.cte.has_effect {
            cx.state.rows_wanted = u64::MAX;
        }
        // Each WITH query of a long chain may read the one before it.
        let next = Deep::new(operator.next(cx)).await;
        cx.state.rows_wanted = wanted;
        self.note(operator, next)
    }

    fn take_operator(&self, cx: &Cx<'_>) -> Result<Option<BoxOperator<'static>>> {
        let mut progress = self.progress.lock();
        match &progress.source {
            Source::Ended => return Ok(None),
            Source::Failed(error) => return Err(error.clone()),
            _ if cx.state.dry_run.is_some() && !self.is_dry => return Err(dry_run::stopped()),
            Source::Busy => return Err(Error::internal("a WITH query is read while it is computed")),
            Source::Unopened | Source::Open(_) => {}
        }
        if let Source::Open(operator) = std::mem::replace(&mut progress.source, Source::Busy) {
            return Ok(Some(operator));
        }
        let operator = build(&self.cte.plan);
        // SAFETY: the operator borrows only from `*self.cte`, which `Arc` keeps at one address, unchanged, as long as
        // `self` lives. It is held either by `advance`, which borrows `self`, or by `self.progress`, which is dropped
        // before `self.cte`.
        Ok(Some(unsafe { std::mem::transmute::<BoxOperator<'_>, BoxOperator<'static>>(operator) }))
    }

    /// Takes the operator back, with what it has returned.
    fn note(&self, operator: BoxOperator<'static>, next: Result<Option<Batch>>) -> Result<bool> {
        let mut progress = self.progress.lock();
        let has_more = next.and_then(|batch| {
            let Some(batch) = batch else { return Ok(false) };
            progress.memory.grow(batch_bytes(&batch)).map_err(out_of_memory)?;
            progress.rows.append(batch);
            Ok(true)
        });
        progress.source = match &has_more {
            Ok(true) => Source::Open(operator),
            Ok(false) => Source::Ended,
            Err(error) => Source::Failed(error.clone()),
        };
        has_more
    }
}

/// Begins new runs of WITH queries that depend on an outer row, and returns the rows of its input, which reads them.
pub(super) struct With<'p> {
    ctes: &'p [(usize, Arc<Cte>)],
    input: BoxOperator<'p>,
    /// Empty before the start.
    running: Vec<(usize, Arc<RunningCte>)>,
}

impl<'p> With<'p> {
    pub fn new(ctes: &'p [(usize, Arc<Cte>)], input: &'p Plan) -> With<'p> {
        With { ctes, input: build(input), running: Vec::new() }
    }
}

impl Operator for With<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        if self.running.is_empty() {
            self.running = self.ctes.iter().map(|(index, cte)| (*index, RunningCte::new(cte, cx))).collect();
        }
        // A recheck may have run the same plan since the last call.
        cx.state.ctes.extend(self.running.iter().cloned());
        self.input.next(cx)
    }
}

/// Reads the rows of a common table expression.
pub(super) struct CteScan {
    index: usize,
    at: usize,
}

impl CteScan {
    pub fn new(index: usize) -> CteScan {
        CteScan { index, at: 0 }
    }
}

/// The next rows of a large batch that is returned piece by piece.
pub(super) fn piece(all: &Batch, at: &mut usize) -> Option<Batch> {
    if *at >= all.len() {
        return None;
    }
    let end = (*at + BATCH_ROWS.get()).min(all.len());
    let mut out = Batch::with_capacity(all.width(), end - *at);
    for i in *at..end {
        out.push_row(all.row(i));
    }
    *at = end;
    Some(out)
}

impl Operator for CteScan {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        Box::pin(async move {
            let running = cx.state.ctes.get(&self.index).cloned();
            let running = running.ok_or_else(|| Error::internal("a WITH query is read before its start"))?;
            loop {
                let known = running.known_rows(&mut self.at);
                if known.is_some() || !running.advance(cx).await? {
                    return Ok(known);
                }
            }
        })
    }
}
