//! [`RightJoin`]: the last step of a pipeline, if its join must know which rows of the table have matched.
//!
//! ```text
//!   leaseholder   probes as for an inner join ──► rows or groups, each with the number of its row of the table
//!   gateway       marks these rows, and drops the numbers; after the scan it computes the output for the others
//! ```
//! So the leaseholders run an ordinary program. No later step may drop a row, because its match would not be marked.
//! Rows and groups come in the order of a join at the gateway.

use std::sync::Arc;

use datum::{Batch, Datum, Result, Type};
use exec_state::basics::error::corrupt;
use sql::plan::JoinKind;
use sql_eval::aggregate::{Accumulator, AggregateCall};
use sql_eval::grouping::Grouping;
use sql_eval::join::JoinTable;
use sql_eval::program::Output;
use sql_eval::{EvalContext, Expr};

use super::pages::{Pages, page_bytes};
use super::{Pipeline, PushedJoin};
use crate::distinct_arguments::ignores_order;
use crate::key_filters::key_column;
use crate::partitions::Budget;
use crate::{BATCH_ROWS, BoxOperator, Cx, Next, Operator, eval_into};

/// The memory of a group in a scan, beside its accumulators.
const GROUP_BYTES: usize = 64;

base::threshold! {
    /// Whether right and full joins probe in large scans.
    IS_ON: bool = true, Switch "pushdown.right_joins";
}

/// A right, full, right semi or right anti join.
pub(super) struct RightJoin {
    kind: JoinKind,
    /// The last column of each row has its number.
    table: Arc<JoinTable>,
    /// The place of the table's first column in the row of the program.
    start: usize,
    /// Holds the memory of the table, which outlives the scan.
    _budget: Budget,
}

/// Runs a pipeline that ends with such a join.
struct Marking {
    /// `None` once the scan has ended.
    pages: Option<Pages>,
    /// `None` at the end.
    join: Option<RightJoin>,
    answer: Answer,
    matched: Vec<bool>,
    /// After the scan: the next row of the table.
    tail: usize,
    /// A row of the program. All columns before those of the table are NULL.
    row: Vec<Datum>,
    /// For EXPLAIN ANALYZE: the join and the nodes above it.
    nodes: Vec<usize>,
}

/// What the pipeline returns, over the row of its program.
enum Answer {
    Rows(Vec<Expr>),
    /// The scan groups by the number alone, and the keys follow from that row of the table.
    States {
        keys: Vec<Expr>,
        calls: Vec<AggregateCall>,
    },
}

impl Pipeline {
    /// Whether a join of this kind can follow. The gateway pads a row with NULLs in place of the stored columns, so
    /// no column so far may be computed.
    pub(crate) fn takes_right_join(&self, kind: JoinKind) -> bool {
        IS_ON.get() && (!returns_pairs(kind) || self.columns.iter().all(|it| key_column(it).is_some()))
    }

    /// The same as [`Pipeline::add_join`]. After a semi or an anti join, only [`Pipeline::into_rows`] may follow.
    pub(crate) fn add_right_join(
        &mut self,
        (kind, mut join): (JoinKind, PushedJoin),
        table: JoinTable,
        mut budget: Budget,
    ) -> Result<()> {
        if !returns_pairs(kind) {
            join.columns = join.columns.split_off(self.columns.len());
            self.first_rows = None;
        }
        let (start, table) = (self.width, Arc::new(table.with_row_numbers()));
        budget.reserve(table.bytes() as u64)?;
        self.add_probe(join, table.clone());
        self.right_join = Some(RightJoin { kind, table, start, _budget: budget });
        Ok(())
    }
}

impl RightJoin {
    /// Whether the scan can aggregate. It has one group for each row of the table, and these should fit a page.
    pub fn fits_aggregate(&self, keys: &[Expr], calls: &[AggregateCall], cx: &Cx<'_>) -> bool {
        let is_of_table =
            |key: &Expr| key.columns().first().is_none_or(|first| *first as usize >= self.start);
        let bytes = self.table.rows().len() * (GROUP_BYTES + calls.len() * size_of::<Accumulator>());
        keys.iter().all(is_of_table) && calls.iter().all(ignores_order) && bytes as u64 <= page_bytes(cx)
    }

    /// The operator of the pipeline's rows, which have these columns.
    pub fn rows(
        self,
        pipeline: Pipeline,
        columns: Vec<Expr>,
        wanted: u64,
        cx: &Cx<'_>,
    ) -> BoxOperator<'static> {
        let mut sent = vec![self.number()];
        if returns_pairs(self.kind) {
            sent.extend(columns.iter().cloned());
        }
        self.run(pipeline, (Output::Rows(sent), wanted), Answer::Rows(columns), cx)
    }

    /// The operator of its partial states.
    pub fn states(
        self,
        pipeline: Pipeline,
        keys: Vec<Expr>,
        calls: Vec<AggregateCall>,
        cx: &Cx<'_>,
    ) -> BoxOperator<'static> {
        let output = Output::Partial { group_by: vec![self.number()], aggregates: calls.clone() };
        self.run(pipeline, (output, u64::MAX), Answer::States { keys, calls }, cx)
    }

    fn run(
        self,
        pipeline: Pipeline,
        (output, wanted): (Output, u64),
        answer: Answer,
        cx: &Cx<'_>,
    ) -> BoxOperator<'static> {
        let above = pipeline.nodes.iter().filter(|(_, steps)| *steps == pipeline.steps.len());
        let nodes = above.map(|(node, _)| *node).collect();
        Box::new(Marking {
            row: vec![Datum::Null; pipeline.width],
            pages: Some(Pages::new(pipeline, output, wanted, cx)),
            matched: vec![false; self.table.rows().len()],
            join: Some(self),
            answer,
            tail: 0,
            nodes,
        })
    }

    fn number(&self) -> Expr {
        Expr::Column((self.start + self.table.rows().width() - 1) as u32, Type::Int8)
    }

    /// Puts a row of the table into a row of the program. NULLs for a row of a full join without a match.
    fn load(&self, number: Option<usize>, row: &mut [Datum]) {
        match number {
            Some(number) => row[self.start..].clone_from_slice(self.table.rows().row(number)),
            None => row[self.start..].fill(Datum::Null),
        }
    }
}

impl Marking {
    /// Marks the matches in the output of the scan, and returns what the pipeline makes of it.
    fn mark(&mut self, page: Batch) -> Result<Batch> {
        let Some(join) = &self.join else { return Ok(Batch::default()) };
        let numbers = page.rows().map(|row| number_in(row, self.matched.len()));
        let numbers = numbers.collect::<Result<Vec<Option<usize>>>>()?;
        for number in numbers.iter().flatten() {
            self.matched[*number] = true;
        }
        match &self.answer {
            Answer::Rows(_) if !returns_pairs(join.kind) => Ok(Batch::default()),
            Answer::Rows(_) => {
                let columns: Vec<usize> = (1..page.width()).collect();
                Ok(page.pick(&columns))
            }
            Answer::States { keys, .. } => {
                let mut out = Batch::with_capacity(keys.len() + page.width() - 1, page.len());
                let mut key = Vec::new();
                for (number, states) in numbers.into_iter().zip(page.rows()) {
                    join.load(number, &mut self.row);
                    eval_into(keys, &self.row, &EvalContext::none(), &mut key)?;
                    out.push(key.drain(..).chain(states[1..].iter().cloned()));
                }
                Ok(out)
            }
        }
    }

    /// The output for the next rows of the table, and how many of these the join returns. `None` at the end.
    fn next_of_tail(&mut self) -> Result<Option<(Batch, u64)>> {
        let Some(join) = self.join.as_ref().filter(|_| self.tail < self.matched.len()) else {
            return Ok(None);
        };
        let next = self.tail..self.matched.len().min(self.tail + BATCH_ROWS.get());
        self.tail = next.end;
        let is_returned = |number: &usize| self.matched[*number] == (join.kind == JoinKind::RightSemi);
        let numbers: Vec<usize> = next.filter(is_returned).collect();
        let (eval, mut values) = (EvalContext::none(), Vec::new());
        let out = match &self.answer {
            Answer::Rows(columns) => {
                let mut rows = Batch::with_capacity(columns.len(), numbers.len());
                for number in &numbers {
                    join.load(Some(*number), &mut self.row);
                    eval_into(columns, &self.row, &eval, &mut values)?;
                    rows.push(values.drain(..));
                }
                rows
            }
            Answer::States { keys, calls } => {
                let mut groups = Grouping::new(keys.len(), calls.clone());
                for number in &numbers {
                    join.load(Some(*number), &mut self.row);
                    eval_into(keys, &self.row, &eval, &mut values)?;
                    groups.update(&values, &self.row, &eval)?;
                }
                groups.finish_partial()?
            }
        };
        Ok(Some((out, numbers.len() as u64)))
    }
}

impl Operator for Marking {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        Box::pin(async move {
            while let Some(pages) = &mut self.pages {
                let Some(page) = pages.next(cx).await? else {
                    self.pages = None;
                    break;
                };
                let out = self.mark(page)?;
                if !out.is_empty() {
                    return Ok(Some(out));
                }
            }
            loop {
                cx.yield_point().await?;
                let Some((out, rows)) = self.next_of_tail()? else {
                    self.join = None;
                    return Ok(None);
                };
                for node in &self.nodes {
                    if let Some(profile) = cx.profile_of(*node) {
                        profile.rows += rows;
                    }
                }
                if !out.is_empty() {
                    return Ok(Some(out));
                }
            }
        })
    }
}

fn returns_pairs(kind: JoinKind) -> bool {
    matches!(kind, JoinKind::Right | JoinKind::Full)
}

/// The number with which a row of the scan begins, for a table of so many rows.
fn number_in(row: &[Datum], table_rows: usize) -> Result<Option<usize>> {
    match row.first() {
        Some(Datum::Null) => Ok(None),
        Some(Datum::Int8(number)) if (0..table_rows as i64).contains(number) => Ok(Some(*number as usize)),
        _ => Err(corrupt("a scan has matched an unknown row of a join's table")),
    }
}
