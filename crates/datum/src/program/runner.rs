//! [`ProgramRunner`]: evaluates a program row by row. This defines its results; the kernels must give the same.

use std::sync::Arc;

use super::{Output, Program};
use crate::batch::Batch;
use crate::error::{Error, Result};
use crate::expr::{EvalContext, Expr};
use crate::grouping::Grouping;
use crate::kernels::Kind;
use crate::row::Decoder;
use crate::value::Datum;

/// A program at work on the rows of one scan, in any order.
#[derive(Debug)]
pub struct ProgramRunner {
    program: Arc<Program>,
    /// Decodes the columns of the filter, if there is one.
    for_filter: Option<Decoder>,
    /// Decodes the other columns, for rows that pass the filter.
    for_output: Decoder,
    /// Each row is decoded over the last one.
    row: Vec<Datum>,
    key: Vec<Datum>,
    out: Out,
    /// The size of the rows of the output.
    bytes: usize,
}

#[derive(Debug)]
enum Out {
    /// The output has only columns, and they are decoded right into the batch.
    Columns(Batch),
    Rows(Batch),
    Groups(Grouping),
}

impl ProgramRunner {
    /// Starts a program. XX000 if one of its aggregates has no partial state.
    pub fn new(program: Arc<Program>) -> Result<ProgramRunner> {
        let layout = &program.layout;
        let filtered = program.filter.as_ref().map(Expr::columns).unwrap_or_default();
        let decoder = |needs: &dyn Fn(u32) -> bool| {
            layout.decoder_into(layout.width as usize, |column| needs(column).then_some(column))
        };
        let for_filter = program.filter.as_ref().map(|_| decoder(&|column| filtered.contains(&column)));
        let others = |exprs: &mut dyn Iterator<Item = &Expr>| {
            let mut columns = std::collections::BTreeSet::new();
            exprs.for_each(|expr| expr.collect_columns(&mut columns));
            decoder(&|column| columns.contains(&column) && !filtered.contains(&column))
        };
        let (out, for_output) = match &program.output {
            Output::Rows(exprs) => match places(exprs, layout.width, |column| filtered.contains(&column)) {
                Some(places) => {
                    let place = |column: u32| places.get(column as usize).copied().flatten();
                    (Out::Columns(Batch::new(exprs.len())), layout.decoder_into(exprs.len(), place))
                }
                None => (Out::Rows(Batch::new(exprs.len())), others(&mut exprs.iter())),
            },
            Output::Partial { group_by, aggregates } => {
                if let Some(call) = aggregates.iter().find(|call| !call.has_partial()) {
                    return Err(Error::internal(format!("{} cannot be pushed down", call.function.name)));
                }
                let mut exprs = group_by.iter().chain(aggregates.iter().flat_map(|call| call.exprs()));
                (Out::Groups(Grouping::new(group_by.len(), aggregates.clone())), others(&mut exprs))
            }
        };
        let needs_row = for_filter.is_some() || !matches!(out, Out::Columns(_));
        let row = if needs_row { vec![Datum::Null; layout.width as usize] } else { Vec::new() };
        Ok(ProgramRunner { program, for_filter, for_output, row, key: Vec::new(), out, bytes: 0 })
    }

    /// Whether [`ProgramRunner::push`] reads the key of a row.
    #[inline]
    pub fn needs_keys(&self) -> bool {
        self.for_output.needs_key() || self.for_filter.as_ref().is_some_and(Decoder::needs_key)
    }

    /// Adds a row. Returns whether it passed the filter, and so is part of the output or of a group.
    pub fn push(&mut self, key: &[u8], value: &[u8]) -> Result<bool> {
        if let (Some(filter), Some(decoder)) = (&self.program.filter, &self.for_filter) {
            decoder.decode_over(key, value, &mut self.row)?;
            if !filter.eval_bool(&self.row, &EvalContext::none())? {
                return Ok(false);
            }
        }
        self.output(key, value).map(|()| true)
    }

    /// Adds a row that is known to pass the filter.
    pub(super) fn push_passed(&mut self, key: &[u8], value: &[u8]) -> Result<()> {
        if let (Some(decoder), Out::Rows(_) | Out::Groups(_)) = (&self.for_filter, &self.out) {
            decoder.decode_over(key, value, &mut self.row)?;
        }
        self.output(key, value)
    }

    #[inline(always)]
    fn output(&mut self, key: &[u8], value: &[u8]) -> Result<()> {
        let Out::Columns(batch) = &mut self.out else { return self.evaluate_output(key, value) };
        for value in self.for_output.push_to(key, value, batch)? {
            self.bytes += value.memory_size();
        }
        Ok(())
    }

    fn evaluate_output(&mut self, key: &[u8], value: &[u8]) -> Result<()> {
        let ctx = EvalContext::none();
        self.for_output.decode_over(key, value, &mut self.row)?;
        match (&mut self.out, &self.program.output) {
            (Out::Rows(batch), Output::Rows(exprs)) => {
                self.key.clear();
                for expr in exprs {
                    let value = expr.eval(&self.row, &ctx)?;
                    self.bytes += value.memory_size();
                    self.key.push(value);
                }
                batch.push(self.key.drain(..));
                Ok(())
            }
            (Out::Groups(groups), Output::Partial { group_by, .. }) => {
                let key = match group_by.as_slice() {
                    [] => &[],
                    [Expr::Column(column, _)] if (*column as usize) < self.row.len() => {
                        std::slice::from_ref(&self.row[*column as usize])
                    }
                    exprs => {
                        self.key.clear();
                        for expr in exprs {
                            self.key.push(expr.eval(&self.row, &ctx)?);
                        }
                        self.key.as_slice()
                    }
                };
                groups.update(key, &self.row, &ctx)
            }
            _ => Err(Error::internal("the output of a program does not match its rows")),
        }
    }

    pub(super) fn program(&self) -> &Program {
        &self.program
    }

    /// The groups, if the output has partial aggregates.
    pub(super) fn groups_mut(&mut self) -> Option<&mut Grouping> {
        if let Out::Groups(groups) = &mut self.out { Some(groups) } else { None }
    }

    /// Approximate size of the output in bytes.
    #[inline]
    pub fn bytes(&self) -> usize {
        if let Out::Groups(groups) = &self.out { groups.memory_estimate() } else { self.bytes }
    }

    /// The output.
    pub fn finish(self) -> Result<Batch> {
        match self.out {
            Out::Columns(batch) | Out::Rows(batch) => Ok(batch),
            Out::Groups(groups) => groups.finish_partial(),
        }
    }
}

/// For each column of the layout its position in the output, if that has only columns, and each of them once.
///
/// A column that the filter reads too is then decoded twice. So it must have a simple type.
fn places(output: &[Expr], width: u32, is_filtered: impl Fn(u32) -> bool) -> Option<Vec<Option<u32>>> {
    let mut places = vec![None; width as usize];
    for (place, expr) in (0..).zip(output) {
        let Expr::Column(column, ty) = *expr else { return None };
        let is_repeated = places.get_mut(column as usize)?.replace(place).is_some();
        if is_repeated || (Kind::of(ty).is_none() && is_filtered(column)) {
            return None;
        }
    }
    Some(places)
}
