//! [`ProgramRunner`]: evaluates a program row by row. This defines its results; the kernels must give the same.

use std::sync::Arc;

use datum::apart;
use datum::batch::Batch;
use datum::error::{Error, Result};
use datum::row::Decoder;
use datum::value::Datum;

use super::estimates::Estimates;
use super::joins::JoinRunner;
use super::top::TopRows;
use super::{Output, Precheck, Program};
use crate::expr::{EvalContext, Expr};
use crate::grouping::Grouping;
use crate::kernels::Kind;

/// A program at work on the rows of one scan, in any order.
#[derive(Debug)]
pub struct ProgramRunner {
    program: Arc<Program>,
    /// Decodes the columns of the filter, if there is one.
    for_filter: Option<Decoder>,
    /// Decodes the other columns, for rows that pass the filter. With joins, it decodes all that these need.
    for_output: Decoder,
    /// Each row is decoded over the last one.
    row: Vec<Datum>,
    joins: Option<Box<JoinRunner>>,
    /// Set once the filter has met a reference to a large value.
    precheck: Option<Box<Precheck>>,
    sink: Sink,
}

/// The output so far.
#[derive(Debug)]
struct Sink {
    out: Out,
    key: Vec<Datum>,
    /// The size of the rows of the output.
    bytes: usize,
}

#[derive(Debug)]
enum Out {
    /// The output has only columns, and they are decoded right into the batch.
    Columns(Batch),
    Rows(Batch),
    Groups(Grouping),
    /// With the share of [`Output::Sample`].
    Sample(Batch, u32),
    /// With the decoder of the sort keys. The other columns are decoded only for the rows that are kept.
    Top(Box<TopRows>, Box<Decoder>),
    Estimates(Box<Estimates>),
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
        let joins = match &program.output {
            Output::Joined(joins) => Some(Box::new(JoinRunner::new(joins.clone(), layout.width as usize))),
            _ => None,
        };
        let others = |exprs: &mut dyn Iterator<Item = &Expr>| {
            if let Some(joins) = &joins {
                return decoder(&|column| joins.columns.contains(&column));
            }
            let mut columns = std::collections::BTreeSet::new();
            exprs.for_each(|expr| expr.collect_columns(&mut columns));
            decoder(&|column| columns.contains(&column) && !filtered.contains(&column))
        };
        let (out, for_output) = match program.output.after_joins() {
            Output::Joined(_) | Output::Colocated(_) => {
                return Err(Error::internal("a program has nested joins"));
            }
            Output::Sample(share) => (Out::Sample(Batch::new(2), *share), decoder(&|_| false)),
            Output::Estimates(query) => {
                (Out::Estimates(Box::new(Estimates::new(query.clone()))), decoder(&|_| false))
            }
            Output::Top(exprs, top) => {
                let rows = Box::new(TopRows::new(top.clone(), exprs.len()));
                (Out::Top(rows, Box::new(others(&mut top.exprs()))), others(&mut exprs.iter()))
            }
            Output::Rows(exprs) if joins.is_some() => {
                (Out::Rows(Batch::new(exprs.len())), others(&mut exprs.iter()))
            }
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
        let width = joins.as_ref().map_or(layout.width as usize, |joins| joins.width);
        let row = if needs_row { vec![Datum::Null; width] } else { Vec::new() };
        let sink = Sink { out, key: Vec::new(), bytes: 0 };
        Ok(ProgramRunner { program, for_filter, for_output, row, joins, precheck: None, sink })
    }

    /// Whether [`ProgramRunner::push`] may decode the column with this id from the value of a row.
    pub fn needs_column(&self, id: u32) -> bool {
        self.for_output.needs_column(id)
            || self.for_filter.as_ref().is_some_and(|decoder| decoder.needs_column(id))
            || matches!(&self.sink.out, Out::Top(_, for_order) if for_order.needs_column(id))
            || matches!(self.sink.out, Out::Estimates(_))
    }

    /// Whether [`ProgramRunner::push`] reads the key of a row.
    #[inline]
    pub(crate) fn needs_keys(&self) -> bool {
        self.for_output.needs_key()
            || self.for_filter.as_ref().is_some_and(Decoder::needs_key)
            || matches!(self.sink.out, Out::Sample(_, 1..) | Out::Estimates(_))
            || matches!(&self.sink.out, Out::Top(_, for_order) if for_order.needs_key())
    }

    /// Adds a row. Returns whether it passed the filter and the key filters. Without joins, it then is part of the
    /// output or of a group.
    pub fn push(&mut self, key: &[u8], value: &[u8]) -> Result<bool> {
        if let (Some(filter), Some(decoder)) = (&self.program.filter, &self.for_filter) {
            let decoded = decoder.decode_over(key, value, &mut self.row);
            match decoded.and_then(|()| filter.eval_bool(&self.row, &EvalContext::none())) {
                Ok(true) => {}
                Ok(false) => return Ok(false),
                Err(error) => return self.push_untested(key, value, error),
            }
        }
        if self.joins.is_some() {
            return self.join(key, value, true);
        }
        self.output(key, value).map(|()| true)
    }

    /// The filter has given this error. If it is about a large value, the row may fail an earlier condition.
    ///
    /// The reader of stored rows tests them again. So it meets an error only if it gets as far as that row.
    #[cold]
    fn push_untested(&mut self, key: &[u8], value: &[u8], error: Error) -> Result<bool> {
        if apart::is_not_fetched(&error) {
            let Program { layout, filter, .. } = &*self.program;
            let precheck =
                self.precheck.get_or_insert_with(|| Box::new(Precheck::new(layout, filter.as_ref())));
            if !precheck.may_pass(key, value, &EvalContext::none()) {
                return Ok(false);
            }
        }
        if !matches!(self.sink.out, Out::Sample(..)) {
            return Err(error);
        }
        self.output(key, value).map(|()| true)
    }

    /// Adds a row that is known to pass the filter, and need not be tested by the key filters.
    pub(super) fn push_passed(&mut self, key: &[u8], value: &[u8]) -> Result<()> {
        if self.joins.is_some() {
            return self.join(key, value, false).map(|_| ());
        }
        if let (Some(decoder), Out::Rows(_) | Out::Groups(_) | Out::Top(..)) =
            (&self.for_filter, &self.sink.out)
        {
            decoder.decode_over(key, value, &mut self.row)?;
        }
        self.output(key, value)
    }

    #[inline(always)]
    fn output(&mut self, key: &[u8], value: &[u8]) -> Result<()> {
        let Out::Columns(batch) = &mut self.sink.out else { return self.evaluate_output(key, value) };
        for value in self.for_output.push_to(key, value, batch)? {
            self.sink.bytes += value.memory_size();
        }
        Ok(())
    }

    fn evaluate_output(&mut self, key: &[u8], value: &[u8]) -> Result<()> {
        if let Out::Sample(batch, share) = &mut self.sink.out {
            let columns = key.get(self.program.layout.prefix.len()..).unwrap_or_default();
            // The low bits of this hash choose shards and buckets.
            if *share == Output::SHARE_OF_ALL || (datum::stored_hash(columns) >> 32) < u64::from(*share) {
                self.sink.bytes += key.len() + value.len() + 2 * size_of::<Datum>();
                batch.push([Datum::bytea(key), Datum::bytea(value)]);
            }
            return Ok(());
        }
        if let Out::Estimates(estimates) = &mut self.sink.out {
            return estimates.add(&self.program.layout, key, value);
        }
        if let (Out::Top(rows, for_order), Output::Top(exprs, _)) = (&mut self.sink.out, &self.program.output)
        {
            for_order.decode_over(key, value, &mut self.row)?;
            if rows.admits(&self.row)? {
                self.for_output.decode_over(key, value, &mut self.row)?;
                rows.add(exprs, &self.row)?;
            }
            return Ok(());
        }
        self.for_output.decode_over(key, value, &mut self.row)?;
        self.sink.add(&self.program.output, &self.row)
    }

    /// Runs the joins on a row that has passed the filter. Returns false if a key filter has dropped it.
    fn join(&mut self, key: &[u8], value: &[u8], tests_keys: bool) -> Result<bool> {
        let Some(joins) = &mut self.joins else { return Ok(false) };
        self.for_output.decode_over(key, value, &mut self.row)?;
        if tests_keys && !joins.admits(&self.row) {
            return Ok(false);
        }
        let (sink, output) = (&mut self.sink, self.program.output.after_joins());
        joins.run(&mut self.row, &mut |row: &[Datum]| sink.add(output, row))?;
        Ok(true)
    }

    /// Counts rows that kernels have dropped by key filters.
    pub(super) fn count_removed(&mut self, removed: u64) {
        if let Some(joins) = &mut self.joins {
            joins.counts.removed += removed;
        }
    }

    /// Counts rows that kernels have run: those before the first step of the joins, then those after each one.
    pub(crate) fn count_joined(&mut self, rows: impl Iterator<Item = u64>) {
        if let Some(joins) = &mut self.joins {
            joins.counts.rows.iter_mut().zip(rows).for_each(|(count, more)| *count += more);
        }
    }

    /// Adds a row of the output that kernels have computed. For first rows, the values of the sort keys come before it.
    #[inline]
    pub(crate) fn push_values(&mut self, values: impl Iterator<Item = Datum>) {
        let Sink { out, bytes, .. } = &mut self.sink;
        let is_evaluated = matches!(out, Out::Rows(_));
        match out {
            Out::Columns(batch) | Out::Rows(batch) => {
                batch.push(values.inspect(|value| *bytes += value.memory_size()));
                if is_evaluated && batch.width() == 0 {
                    *bytes += size_of::<Datum>();
                }
            }
            Out::Top(rows, _) => rows.offer(values),
            Out::Groups(_) | Out::Sample(..) | Out::Estimates(_) => {}
        }
    }

    pub(super) fn program(&self) -> &Program {
        &self.program
    }

    /// The groups, if the output has partial aggregates.
    pub(crate) fn groups_mut(&mut self) -> Option<&mut Grouping> {
        if let Out::Groups(groups) = &mut self.sink.out { Some(groups) } else { None }
    }

    /// Approximate size of the output in bytes.
    #[inline]
    pub fn bytes(&self) -> usize {
        match &self.sink.out {
            Out::Groups(groups) => groups.memory_estimate(),
            Out::Top(rows, _) => rows.bytes(),
            Out::Estimates(estimates) => estimates.bytes(),
            _ => self.sink.bytes,
        }
    }

    /// The output.
    pub fn finish(self) -> Result<Batch> {
        let rows = match self.sink.out {
            Out::Columns(batch) | Out::Rows(batch) | Out::Sample(batch, _) => batch,
            Out::Groups(groups) => groups.finish_partial()?,
            Out::Top(rows, _) => rows.finish(),
            Out::Estimates(estimates) => estimates.finish(),
        };
        Ok(match self.joins {
            Some(joins) => joins.finish(rows),
            None => rows,
        })
    }
}

impl Sink {
    /// Evaluates the output over a decoded row.
    #[inline]
    fn add(&mut self, output: &Output, row: &[Datum]) -> Result<()> {
        let ctx = EvalContext::none();
        match (&mut self.out, output) {
            (Out::Rows(batch), Output::Rows(exprs)) => {
                self.key.clear();
                for expr in exprs {
                    let value = expr.eval(row, &ctx)?;
                    self.bytes += value.memory_size();
                    self.key.push(value);
                }
                if exprs.is_empty() {
                    // Joins could otherwise make any number of such rows for one page.
                    self.bytes += size_of::<Datum>();
                }
                batch.push(self.key.drain(..));
                Ok(())
            }
            (Out::Groups(groups), Output::Partial { group_by, .. }) => {
                let key = match group_by.as_slice() {
                    [] => &[],
                    [Expr::Column(column, _)] if (*column as usize) < row.len() => {
                        std::slice::from_ref(&row[*column as usize])
                    }
                    exprs => {
                        self.key.clear();
                        for expr in exprs {
                            self.key.push(expr.eval(row, &ctx)?);
                        }
                        self.key.as_slice()
                    }
                };
                groups.update(key, row, &ctx)
            }
            (Out::Top(rows, _), Output::Top(exprs, _)) => {
                if rows.admits(row)? {
                    rows.add(exprs, row)
                } else {
                    Ok(())
                }
            }
            _ => Err(Error::internal("the output of a program does not match its rows")),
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
