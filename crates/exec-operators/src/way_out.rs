//! Tries a plan that hopes to find its rows early, and changes to another plan if they do not come.
//!
//! A try holds its rows back. Its leading scan fails on purpose when it has passed too many rows, and the try is
//! dropped. So no row has left, and what it has read only stays in the read set.

use std::sync::Arc;

use datum::{Batch, Datum, Error, Result};
use sql::plan::{self, Plan, Scan};
use sql_eval::Program;

use super::{BATCH_ROWS, BoxOperator, Cx, Next, Operator, batch_bytes, build};

pub(super) struct WayOut<'p> {
    plans: &'p plan::WayOut,
    chosen: Option<Chosen<'p>>,
}

/// The plan whose rows are returned.
struct Chosen<'p> {
    held: std::vec::IntoIter<Batch>,
    /// `None` at its end.
    rest: Option<BoxOperator<'p>>,
}

/// The try that is under way.
pub struct Trial {
    /// The address of its leading scan.
    scan: usize,
    rows_allowed: u64,
    has_given_up: bool,
}

impl<'p> WayOut<'p> {
    pub fn new(plans: &'p plan::WayOut) -> WayOut<'p> {
        WayOut { plans, chosen: None }
    }
}

impl Operator for WayOut<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        Box::pin(async move {
            if self.chosen.is_none() {
                self.chosen = Some(choose(self.plans, cx).await?);
            }
            let Some(chosen) = &mut self.chosen else { return Ok(None) };
            match (chosen.held.next(), &mut chosen.rest) {
                (None, Some(rest)) => rest.next(cx).await,
                (held, _) => Ok(held),
            }
        })
    }
}

async fn choose<'p>(plans: &'p plan::WayOut, cx: &mut Cx<'_>) -> Result<Chosen<'p>> {
    let hint = cx.state.rows_wanted;
    let wanted = hint.min(plans.rows_wanted).clamp(1, BATCH_ROWS.get() as u64) as usize;
    let turns = [&plans.whole, &plans.early];
    for rows_allowed in plans.rounds.iter().copied() {
        for plan in turns.into_iter().skip(usize::from(!plans.tries_whole)) {
            let trial =
                Trial { scan: plan.leading_scan().map_or(0, address), rows_allowed, has_given_up: false };
            let outer = cx.state.trial.replace(Box::new(trial));
            let tried = first_rows(plan, wanted, cx).await;
            let trial = std::mem::replace(&mut cx.state.trial, outer);
            cx.state.rows_wanted = hint;
            if tried.is_ok() || !trial.is_some_and(|trial| trial.has_given_up) {
                return tried;
            }
        }
    }
    Ok(Chosen { held: Vec::new().into_iter(), rest: Some(build(&plans.whole)) })
}

/// Runs a plan until it has so many rows, or as many as work_mem holds.
async fn first_rows<'p>(plan: &'p Plan, wanted: usize, cx: &mut Cx<'_>) -> Result<Chosen<'p>> {
    let (mut operator, mut held, mut rows, mut bytes) = (build(plan), Vec::new(), 0, 0);
    while rows < wanted && bytes <= cx.state.work_mem {
        let Some(batch) = operator.next(cx).await? else {
            return Ok(Chosen { held: held.into_iter(), rest: None });
        };
        (rows, bytes) = (rows + batch.len(), bytes + batch_bytes(&batch));
        held.push(batch);
    }
    Ok(Chosen { held: held.into_iter(), rest: Some(operator) })
}

fn address(scan: &Scan) -> usize {
    std::ptr::from_ref(scan) as usize
}

fn allowed_at(scan: usize, cx: &Cx<'_>) -> Option<u64> {
    cx.state.trial.as_ref().filter(|trial| trial.scan == scan).map(|trial| trial.rows_allowed)
}

/// The rows that a scan may pass, if it leads a try.
pub(super) fn rows_allowed(scan: &Scan, cx: &Cx<'_>) -> Option<u64> {
    allowed_at(address(scan), cx)
}

/// The error that ends the current try. No client gets it.
pub(super) fn give_up(cx: &mut Cx<'_>) -> Error {
    if let Some(trial) = &mut cx.state.trial {
        trial.has_given_up = true;
    }
    Error::internal("a plan has not found its rows early")
}

/// Counts the rows that the leading scan of a try passes.
///
/// A leaseholder reads on until its filter has kept a page of rows, which may be never. So this scan's program has no
/// filter. It returns NULL for each row that the filter would drop, and a record for each other one.
pub(super) struct Watch {
    scan: usize,
    passed: u64,
    /// The columns of the records, if the program had a filter.
    masked_width: Option<usize>,
}

impl Watch {
    /// `None` unless the scan leads a try. Otherwise this may change its program and the rows of its first page.
    pub fn begin(
        scan: &Scan,
        program: Option<&mut Arc<Program>>,
        first_rows: &mut u64,
        cx: &Cx<'_>,
    ) -> Option<Box<Watch>> {
        let (allowed, expected, program) = (rows_allowed(scan, cx)?, scan.early_end?.passed, program?);
        let mut watch = Watch { scan: address(scan), passed: 0, masked_width: None };
        if let Some(masked) = program.masked() {
            watch.masked_width = Some(program.output.width());
            *program = Arc::new(masked);
            *first_rows = allowed.min(2 * expected as u64).max(*first_rows);
        }
        Some(Box::new(watch))
    }

    /// Whether the pages also have the rows that the filter drops.
    pub fn is_masked(&self) -> bool {
        self.masked_width.is_some()
    }

    /// Call this before the scan reads on.
    pub fn check(&self, cx: &mut Cx<'_>) -> Result<()> {
        match allowed_at(self.scan, cx) {
            Some(allowed) if self.passed >= allowed => Err(give_up(cx)),
            _ => Ok(()),
        }
    }

    /// The rows of a page that the filter keeps.
    pub fn kept(&mut self, page: Batch) -> Batch {
        self.passed += page.len() as u64;
        let Some(width) = self.masked_width else { return page };
        let mut out = Batch::new(width);
        for row in page.rows() {
            if let [Datum::Record(record)] = row {
                out.push_row(&record.fields);
            }
        }
        out
    }
}
