//! [`Kernels`]: a program, compiled into loops over the typed columns of a batch of rows.
//!
//! ```text
//!   stored rows ──► stage ──► stage ──► … ──► selection ──► keys and arguments ──► groups
//!                     │ decodes its columns for the selected rows, tests them, and narrows the selection
//! ```
//! A stage is one condition of the filter, in the order in which it was written. So no condition sees a row that an
//! earlier one has rejected.
//!
//! *Guarantee*: kernels give the results of [`Expr::eval`], or they give up, and then they have changed nothing. They give
//! up at each error, and at each value that does not fit a column. So they evaluate at least what `eval` evaluates, and
//! make no errors of their own: the caller runs the batch row by row.
//! *Not guaranteed*: that damage is noticed in a value of a row that an earlier condition rejects.
//! *Enforced by* `tests/`, with random programs and rows.
//!
//! - `rows.rs`: the copies of the stored rows; `column.rs`: columns and selections; `load.rs`: from rows to columns
//! - `compile.rs`: from expressions to nodes; `node.rs`: their evaluation; `scalar.rs`, `like.rs`: the loops
//! - `groups.rs`: grouping and aggregates; `key_filters.rs`: the filters of joins, which follow the stages

mod column;
mod compile;
mod groups;
mod key_filters;
mod like;
mod load;
mod node;
mod rows;
mod scalar;
#[cfg(test)]
mod tests;

use datum::error::Result;
use datum::row::Decoder;

use self::column::Frame;
pub(crate) use self::column::{BATCH_ROWS, Kind, Selection};
use self::compile::Compiler;
pub(crate) use self::compile::conjuncts;
use self::groups::GroupKernels;
use self::key_filters::KeyStages;
use self::load::{Loader, Loads};
use self::node::Node;
pub(crate) use self::rows::{KeyReader, ROW_BYTES_MAX, StoredRows};
use crate::expr::{EvalContext, Expr};
use crate::grouping::Grouping;
use crate::program::{Output, Program};

/// The kernels of one program, and the batch that they work on.
#[derive(Debug)]
pub(crate) struct Kernels {
    frame: Frame,
    loader: Loader,
    stages: Vec<Stage>,
    key_stages: KeyStages,
    /// With the columns that they need beyond those of the stages.
    groups: Option<(Loads, GroupKernels)>,
    filter_credit: Credit,
    groups_credit: Credit,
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
    /// `None` if no part of the program has kernels.
    pub fn compile(program: &Program, keys: KeyReader) -> Option<Kernels> {
        let mut compiler = Compiler::new(&program.layout);
        let stages = stages(&mut compiler, program);
        let (key_filters, has_steps) = match &program.output {
            Output::Joined(joins) => (joins.key_filters.as_slice(), !joins.steps.is_empty()),
            _ => (&[][..], false),
        };
        let key_stages = KeyStages::compile(&mut compiler, key_filters);
        let groups = match program.output.after_joins() {
            Output::Partial { group_by, aggregates } if !has_steps => {
                compiler.step(|compiler| GroupKernels::compile(compiler, group_by, aggregates))
            }
            _ => None,
        };
        if key_stages.is_empty() && is_without_kernels(&stages, groups.is_some()) {
            return None;
        }
        // `count(*)` reads no value, so none is copied.
        let reads_values = program.filter.is_some()
            || !key_stages.is_empty()
            || groups.as_ref().is_none_or(|(loads, _)| !loads.is_empty());
        let (frame, loader) = compiler.finish(keys, reads_values);
        Some(Kernels {
            frame,
            loader,
            stages,
            key_stages,
            groups,
            filter_credit: Credit::FULL,
            groups_credit: Credit::FULL,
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
                    let decoded = self.loader.decode_row(decoder, &self.frame.rows, row)?;
                    condition.eval_bool(decoded, &EvalContext::none()).ok()
                })?,
            }
        }
        self.key_stages.run(&mut self.loader, &mut self.frame, selection, self.groups.is_some())
    }

    /// How many rows the key filters have dropped in [`Kernels::filter`], up to this one.
    pub(crate) fn dropped_by_keys(&self, last: u8) -> u64 {
        self.key_stages.dropped().rows().partition_point(|row| *row <= last) as u64
    }

    /// Adds rows that have passed [`Kernels::filter`] to their groups, until these have `bytes_max`. Returns how many it
    /// has added, at least one of any. `None` if the groups have no kernels, or these give up.
    pub fn aggregate(
        &mut self,
        passed: &Selection,
        groups: &mut Grouping,
        bytes_max: usize,
    ) -> Result<Option<usize>> {
        let Some((loads, kernels)) = &self.groups else { return Ok(None) };
        let has_worked = self.loader.load(loads, &mut self.frame, passed).is_some()
            && kernels.evaluate(&mut self.frame, passed).is_some();
        if self.groups_credit.note(has_worked) {
            return kernels.add(&self.frame, passed, groups, bytes_max).map(Some);
        }
        if self.groups_credit.is_spent() {
            self.groups = None;
        }
        Ok(None)
    }

    /// Whether the rest of the scan is faster row by row.
    pub(crate) fn is_useless(&self) -> bool {
        self.filter_credit.is_spent()
            || (self.key_stages.is_empty() && is_without_kernels(&self.stages, self.groups.is_some()))
    }
}

fn is_without_kernels(stages: &[Stage], has_groups: bool) -> bool {
    !has_groups && stages.iter().all(|stage| matches!(stage, Stage::RowByRow(..)))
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
