//! [`Stage`]: what a leaseholder does with all rows of a shard, after a scan. Since cluster version 8.
//!
//! ```text
//!   scan ──► Window ──► Filter ──► Partial ──► the answer
//! ```
//! A stage takes the whole output of the one before, in memory. Beyond its [`StageBudget`] it fails, and the gateway
//! then computes that shard.

mod window;

use std::sync::Arc;

use datum::batch::Batch;
use datum::error::{Error, Result, sqlstate};
use datum::value::Datum;

pub use self::window::WindowStage;
use super::top::{TopN, TopRows};
use crate::aggregate::AggregateCall;
use crate::expr::{EvalContext, Expr};
use crate::grouping::Grouping;
use crate::window::Pending;

/// Other tasks may run after so many steps.
const TURN_STEPS: u64 = 4096;

/// Its expressions are over the rows of its input.
#[derive(Clone, Debug)]
pub enum Stage {
    /// The rows for which this is true.
    Filter(Expr),
    /// See [`super::Output::Rows`].
    Rows(Vec<Expr>),
    /// See [`super::Output::Partial`].
    Partial(Vec<Expr>, Vec<AggregateCall>),
    /// One row for each group: its values, then the results of the aggregates.
    Groups(Vec<Expr>, Vec<AggregateCall>),
    /// The same from partial states, whose keys have this width.
    Merge(u32, Vec<AggregateCall>),
    /// See [`super::Output::Top`].
    Top(Vec<Expr>, Arc<TopN>),
    /// Each row, followed by the values of window functions.
    Window(WindowStage),
}

impl Stage {
    /// See [`super::Output::width`].
    pub(super) fn width(&self, input: usize) -> usize {
        match self {
            Stage::Filter(_) => input,
            Stage::Rows(columns) | Stage::Top(columns, _) => columns.len(),
            Stage::Partial(keys, calls) | Stage::Groups(keys, calls) => keys.len() + calls.len(),
            Stage::Merge(key_width, calls) => *key_width as usize + calls.len(),
            Stage::Window(window) => input + window.calls.len(),
        }
    }

    pub(super) async fn run(&self, mut input: Batch, budget: &mut StageBudget) -> Result<Batch> {
        match self {
            Stage::Filter(condition) => {
                let mut passes = Vec::with_capacity(input.len());
                for at in 0..input.len() {
                    budget.step().await?;
                    passes.push(condition.eval_bool(input.row(at), &EvalContext::none())?);
                }
                input.retain(|at| passes[at]);
                Ok(input)
            }
            Stage::Rows(columns) => project(&input, columns, budget).await,
            Stage::Partial(keys, calls) => group(&input, keys, calls, budget).await?.finish_partial(),
            Stage::Groups(keys, calls) => {
                let groups = group(&input, keys, calls, budget).await?;
                groups.finish(&EvalContext::none())
            }
            Stage::Merge(key_width, calls) => {
                let mut groups = Grouping::new(*key_width as usize, calls.clone());
                for at in 0..input.len() {
                    budget.step().await?;
                    groups.merge(input.row(at))?;
                    budget.allow(groups.memory_estimate())?;
                }
                groups.finish(&EvalContext::none())
            }
            Stage::Top(columns, top) => {
                let mut first = TopRows::new(top.clone(), columns.len());
                for at in 0..input.len() {
                    budget.step().await?;
                    if first.admits(input.row(at))? {
                        first.add(columns, input.row(at))?;
                    }
                    budget.allow(first.bytes())?;
                }
                Ok(first.finish())
            }
            Stage::Window(window) => window.run(&input, budget).await,
        }
    }
}

/// The values of expressions over each row.
async fn project(input: &Batch, columns: &[Expr], budget: &mut StageBudget) -> Result<Batch> {
    let (mut out, mut values, mut bytes) = (Batch::new(columns.len()), Vec::new(), 0);
    for at in 0..input.len() {
        budget.step().await?;
        for column in columns {
            let value = column.eval(input.row(at), &EvalContext::none())?;
            bytes += value.memory_size();
            budget.allow(bytes)?;
            values.push(value);
        }
        out.push(values.drain(..));
    }
    Ok(out)
}

async fn group(
    input: &Batch,
    keys: &[Expr],
    calls: &[AggregateCall],
    budget: &mut StageBudget,
) -> Result<Grouping> {
    let mut groups = Grouping::new(keys.len(), calls.to_vec());
    let mut key: Vec<Datum> = Vec::new();
    for at in 0..input.len() {
        budget.step().await?;
        key.clear();
        for expr in keys {
            key.push(expr.eval(input.row(at), &EvalContext::none())?);
        }
        groups.update(&key, input.row(at), &EvalContext::none())?;
        budget.allow(groups.memory_estimate())?;
    }
    Ok(groups)
}

/// The limits of the stages of one scan. A *step* is one use of a row.
pub struct StageBudget {
    bytes_max: u64,
    steps_max: u64,
    steps: u64,
    pause: fn() -> Pending<'static, ()>,
}

impl StageBudget {
    /// Each stage may make `bytes_max` beside its input. `pause` lets other tasks run.
    pub fn new(bytes_max: u64, steps_max: u64, pause: fn() -> Pending<'static, ()>) -> StageBudget {
        StageBudget { bytes_max, steps_max, steps: 0, pause }
    }

    /// The steps so far.
    pub fn steps(&self) -> u64 {
        self.steps
    }

    /// Counts a step. The caller waits for what this returns.
    fn begin_step(&mut self) -> Option<Pending<'static, ()>> {
        self.steps += 1;
        if self.steps > self.steps_max {
            return Some(Box::pin(std::future::ready(Err(exceeded()))));
        }
        self.steps.is_multiple_of(TURN_STEPS).then(self.pause)
    }

    async fn step(&mut self) -> Result<()> {
        let Some(pending) = self.begin_step() else { return Ok(()) };
        pending.await
    }

    /// Fails unless a stage may have made so much.
    fn allow(&self, bytes: usize) -> Result<()> {
        if bytes as u64 > self.bytes_max { Err(exceeded()) } else { Ok(()) }
    }
}

fn exceeded() -> Error {
    Error::new(sqlstate::OUT_OF_MEMORY, "the stages of a shard exceed their limits")
}
