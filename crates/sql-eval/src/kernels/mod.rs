//! [`Kernels`]: a program, compiled into loops over the typed columns of a batch of rows.
//!
//! ```text
//!   stored rows ──► stage ──► stage ──► … ──► selection ──► joins ──► rows or groups
//!                     │ decodes its columns for the selected rows, tests them, and narrows the selection
//! ```
//! A stage is one condition of the filter, in the order in which it was written. So no condition sees a row that an
//! earlier one has rejected.
//!
//! *Guarantee*: kernels give the results of [`Expr::eval`], or they give up, and then they have changed nothing. They give
//! up at each error, and at each value that does not fit a column. So they evaluate at least what `eval` evaluates, and
//! make no errors of their own: the caller runs the batch row by row.
//! *Not guaranteed*: that damage is noticed in a value of a row that an earlier condition rejects, or in a part of a
//! document that no expression reads.
//! *Enforced by* `tests/`, with random programs and rows.
//!
//! - `rows.rs`: the copies of the stored rows; `column.rs`: columns and selections; `load.rs`: from rows to columns
//! - `stripe.rs`: a batch whose columns are cached
//! - `compile.rs`: from expressions to nodes; `node.rs`: their evaluation; `scalar.rs`, `like.rs`, `documents.rs`: the loops
//! - `key_filters.rs`: the filters of joins, which follow the stages; `output.rs`: all that follows these
//! - `joins.rs`: probes and their conditions; `groups.rs`: aggregates; `keys.rs`: the search for the keys of both

mod column;
mod compile;
mod documents;
mod groups;
mod joins;
mod key_filters;
mod keys;
mod like;
mod load;
mod node;
mod output;
mod rows;
mod scalar;
mod stripe;
#[cfg(test)]
mod tests;

use datum::error::Result;
use datum::row::Decoder;

use self::column::Frame;
pub(crate) use self::column::{BATCH_ROWS, Kind, Selection};
use self::compile::Compiler;
pub(crate) use self::compile::conjuncts;
use self::key_filters::KeyStages;
use self::load::{Loader, Loads};
use self::node::Node;
use self::output::OutputKernels;
pub(crate) use self::rows::{KeyReader, ROW_BYTES_MAX, StoredRows};
pub(crate) use self::stripe::{Bounds, StripeRows};
pub use self::stripe::{Stripe, StripeBuilder, StripeColumns};
use crate::expr::{EvalContext, Expr};
use crate::program::{Output, Program, ProgramRunner};

/// The kernels of one program, and the batch that they work on.
#[derive(Debug)]
pub(crate) struct Kernels {
    frame: Frame,
    loader: Loader,
    stages: Vec<Stage>,
    key_stages: KeyStages,
    output: Option<OutputKernels>,
    filter_credit: Credit,
    output_credit: Credit,
}

/// A step that narrows the selection.
#[derive(Debug)]
enum Stage {
    /// A condition, with the columns that no earlier stage has decoded.
    Condition(Loads, Node),
    /// Conditions without kernels, with a decoder of their columns.
    RowByRow(Decoder, Expr),
}

/// Kernels that give up have doubled the work on a batch. They are dropped if that happens to more than a third.
#[derive(Debug)]
struct Credit(i32);

impl Credit {
    const FULL: Credit = Credit(8);

    fn note(&mut self, has_worked: bool) -> bool {
        self.0 = if has_worked { Credit::FULL.0.min(self.0 + 1) } else { self.0 - 2 };
        has_worked
    }

    fn is_spent(&self) -> bool {
        self.0 < 0
    }
}

impl Kernels {
    /// `None` if no part of the program gains by kernels. More parts do if the batches will be stripes.
    pub fn compile(program: &Program, keys: KeyReader, for_stripes: bool) -> Option<Kernels> {
        let mut compiler = Compiler::new(&program.layout);
        let stages = stages(&mut compiler, program);
        let key_filters = match &program.output {
            Output::Joined(joins) => joins.key_filters.as_slice(),
            _ => &[],
        };
        let key_stages = KeyStages::compile(&mut compiler, key_filters);
        let output = OutputKernels::compile(&mut compiler, program);
        let has_output = output.as_ref().is_some_and(|output| for_stripes || !output.only_copies());
        if key_stages.is_empty() && is_without_kernels(&stages, has_output) {
            return None;
        }
        // `count(*)` reads no value, so none is copied.
        let reads_values = program.filter.is_some()
            || !key_filters.is_empty()
            || !output.as_ref().is_some_and(OutputKernels::reads_nothing);
        let (frame, loader) = compiler.finish(keys, reads_values);
        Some(Kernels {
            frame,
            loader,
            stages,
            key_stages,
            output,
            filter_credit: Credit::FULL,
            output_credit: Credit::FULL,
        })
    }

    #[inline(always)]
    pub fn rows(&self) -> &StoredRows {
        &self.frame.rows
    }

    #[inline(always)]
    pub(crate) fn rows_mut(&mut self) -> &mut StoredRows {
        &mut self.frame.rows
    }

    /// Begins the work on a batch: narrows the selection to the rows that pass the filter. False if it gives up.
    pub fn filter(&mut self, selection: &mut Selection) -> bool {
        self.loader.restart();
        let has_worked = self.run_stages(selection).is_some();
        self.filter_credit.note(has_worked)
    }

    fn run_stages(&mut self, selection: &mut Selection) -> Option<()> {
        for stage in &self.stages {
            match stage {
                _ if selection.is_empty() => break,
                Stage::Condition(loads, condition) => {
                    self.loader.load(loads, &mut self.frame, selection)?;
                    condition.select(&mut self.frame, selection)?;
                }
                Stage::RowByRow(decoder, condition) => selection.try_retain(|row| {
                    let decoded = self.loader.decode_row(decoder, &mut self.frame.rows, row)?;
                    condition.eval_bool(decoded, &EvalContext::none()).ok()
                })?,
            }
        }
        let loads_all = self.makes_output();
        self.key_stages.run(&mut self.loader, &mut self.frame, selection, loads_all)
    }

    /// How many rows the key filters have dropped in [`Kernels::filter`], up to this one.
    pub(crate) fn dropped_by_keys(&self, last: u8) -> u64 {
        self.key_stages.dropped().rows().partition_point(|row| *row <= last) as u64
    }

    /// Runs the rest of the program on rows that have passed [`Kernels::filter`], until the output has `bytes_max`.
    /// Returns how many it has run, at least one of any. `None` if the rest has no kernels, or these give up.
    pub fn add_to_output(
        &mut self,
        passed: &Selection,
        runner: &mut ProgramRunner,
        bytes_max: usize,
    ) -> Result<Option<usize>> {
        // An output that is full already ends with the first row, even if that adds nothing.
        let applies = self.makes_output() && runner.bytes() < bytes_max;
        let Some(output) = self.output.as_ref().filter(|_| applies) else { return Ok(None) };
        let computed = output.compute(&mut self.loader, &mut self.frame, passed);
        self.output_credit.note(computed.is_some());
        if let Some(computed) = computed {
            let last = output.add(&computed, &self.frame, passed, runner, bytes_max)?.unwrap_or(u8::MAX);
            return Ok(Some(passed.rows().partition_point(|row| *row <= last)));
        }
        if self.output_credit.is_spent() {
            self.output = None;
        }
        Ok(None)
    }

    /// Whether the kernels of the output are in use for this batch.
    pub(crate) fn makes_output(&self) -> bool {
        self.output.as_ref().is_some_and(|output| self.frame.rows.stripe().is_some() || !output.only_copies())
    }

    /// Whether the rest of the scan is faster row by row.
    pub(crate) fn is_useless(&self) -> bool {
        self.filter_credit.is_spent()
            || (self.key_stages.is_empty() && is_without_kernels(&self.stages, self.output.is_some()))
    }
}

fn is_without_kernels(stages: &[Stage], has_output: bool) -> bool {
    !has_output && stages.iter().all(|stage| matches!(stage, Stage::RowByRow(..)))
}

/// The stages of the filter. All conditions from the first to the last one without kernels form one stage, so that it
/// decodes a document or an array once.
fn stages(compiler: &mut Compiler<'_>, program: &Program) -> Vec<Stage> {
    let conditions = program.filter.as_ref().map(conjuncts).unwrap_or_default();
    let mut stages = Vec::new();
    // The conditions of that stage, and the state of the compiler before them.
    let mut by_row = None;
    for (at, condition) in conditions.iter().enumerate() {
        match compiler.step(|compiler| compiler.condition(condition)) {
            Some((loads, node)) => stages.push(Stage::Condition(loads, node)),
            None => {
                let (first, last, mark) = by_row.get_or_insert((at, at, compiler.mark()));
                *last = at;
                stages.truncate(*first);
                compiler.roll_back(*mark);
            }
        }
    }
    if let Some((first, last, _)) = by_row {
        let condition = Expr::And(conditions[first..=last].iter().copied().cloned().collect());
        let (layout, columns) = (&program.layout, condition.columns());
        let decoder = layout.decoder_into(layout.width as usize, |at| columns.contains(&at).then_some(at));
        stages.insert(first, Stage::RowByRow(decoder, condition));
    }
    stages
}
