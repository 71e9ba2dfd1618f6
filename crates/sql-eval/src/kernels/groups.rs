//! [`GroupKernels`]: the way of keys and arguments from columns into a [`Grouping`].
//!
//! The groups of a whole chunk are found first. Then they change in the order of the rows. So sums of floats, errors of
//! accumulators and the row that reaches the limit of bytes are as without kernels.
//!
//! If there are few groups and the chunk can add no memory, then counts and exact sums need no order. They are computed
//! column by column, and each accumulator changes once.

use datum::error::Result;
use datum::numeric::Decimal;
use datum::value::Datum;

use super::column::{BATCH_ROWS, Cell, Form, Kind};
use super::compile::Compiler;
use super::keys::{Keys, NONE, Typed};
use super::node::Node;
use super::output::Chunk;
use crate::aggregate::{AggregateCall, AggregateKind};
use crate::expr::{EvalContext, Expr};
use crate::grouping::Grouping;

/// With more groups, a chunk has too few rows for each.
const TOTALLED_GROUPS_MAX: usize = 32;

#[derive(Debug)]
pub(super) struct GroupKernels {
    /// One for each aggregate.
    updates: Vec<Update>,
}

/// What rows do to an accumulator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Update {
    Count,
    /// Of integers or decimals.
    Sum,
    /// Another change that needs no memory.
    InPlace,
    Growing,
}

/// The values of one argument that are not NULL, in one group.
#[derive(Clone, Copy, Default)]
struct Total {
    count: i64,
    sum: i128,
}

/// The same for all groups.
struct Totals {
    groups: [Total; TOTALLED_GROUPS_MAX],
    scale: u16,
}

impl GroupKernels {
    /// The keys, then one argument for each aggregate. It is NULL in the rows that the aggregate ignores.
    pub fn nodes(
        compiler: &mut Compiler<'_>,
        group_by: &[Expr],
        calls: &[AggregateCall],
    ) -> Option<Vec<Node>> {
        let mut nodes = compiler.values(group_by)?;
        for call in calls {
            nodes.push(argument(compiler, call)?);
        }
        Some(nodes)
    }

    /// For the result of [`GroupKernels::nodes`]. `None` if an argument has not the type of its aggregate.
    pub fn new(calls: &[AggregateCall], nodes: &[Node]) -> Option<GroupKernels> {
        let arguments = nodes.get(nodes.len().checked_sub(calls.len())?..)?;
        let updates = calls.iter().zip(arguments).map(|(call, node)| Update::of(call, node.kind));
        Some(GroupKernels { updates: updates.collect::<Option<Vec<Update>>>()? })
    }

    /// Adds rows to their groups. Returns the stored row with which these reach `bytes_max`.
    #[inline(never)]
    pub fn add(&self, chunk: &Chunk<'_>, groups: &mut Grouping, bytes_max: usize) -> Result<Option<u8>> {
        let (columns, arguments) = chunk.columns.split_at(chunk.columns.len() - self.updates.len());
        let keys = Keys { columns, texts: chunk.texts, rows: chunk.rows };
        let (hashes, found) = if columns.is_empty() {
            ([0; BATCH_ROWS], [0; BATCH_ROWS])
        } else {
            let hashes = keys.hashes();
            (hashes, keys.find(&hashes, groups.index(), groups.keys()))
        };
        let found = &found[..chunk.rows.len()];
        let is_steady = groups.len() <= TOTALLED_GROUPS_MAX
            && groups.memory_estimate() < bytes_max
            && !self.updates.contains(&Update::Growing)
            && !found.contains(&NONE);
        let is_totalled = is_steady && self.add_totals(arguments, chunk.rows, found, groups);
        let open: Vec<(usize, Typed<'_>)> = (arguments.iter().copied().enumerate())
            .filter(|(at, _)| !is_totalled || self.updates[*at] == Update::InPlace)
            .collect();
        if is_totalled && open.is_empty() {
            return Ok(None);
        }
        let mut key = Vec::new();
        for (at, &row) in chunk.rows.iter().enumerate() {
            let group = match found[at] {
                // An earlier row of the chunk may have added it.
                NONE => groups.find(hashes[at], |known| keys.has(row, known)).unwrap_or_else(|| {
                    key.clear();
                    key.extend(columns.iter().map(|column| column.datum(row, chunk.texts)));
                    groups.insert(hashes[at], &key)
                }),
                known => known as usize,
            };
            for &(aggregate, argument) in &open {
                let cell = argument.cell(row);
                if !cell.is_null
                    && !groups.state_mut(group, aggregate).add_plain(cell.word, cell.extra as u16)
                {
                    add_value(groups, group, aggregate, argument.datum(row, chunk.texts))?;
                }
            }
            if groups.memory_estimate() >= bytes_max
                && let Some(last) = chunk.completed_at(at)
            {
                return Ok(Some(last));
            }
        }
        Ok(None)
    }

    /// Adds the rows to all counts and exact sums. If one of these might need memory, it does nothing and returns false.
    fn add_totals(&self, arguments: &[Typed<'_>], rows: &[u8], found: &[u32], groups: &mut Grouping) -> bool {
        let count = groups.len();
        let mut all = Vec::with_capacity(arguments.len());
        for (at, (update, argument)) in self.updates.iter().zip(arguments).enumerate() {
            if *update == Update::InPlace {
                continue;
            }
            let totals = Totals::of(*update, *argument, rows, (count > 1).then_some(found));
            let Some(totals) = totals else { return false };
            if !(0..count).all(|group| groups.state_mut(group, at).takes_total(totals.scale)) {
                return false;
            }
            all.push((at, totals));
        }
        for (at, totals) in &all {
            for (group, total) in totals.groups[..count].iter().enumerate().filter(|(_, it)| it.count > 0) {
                let sum = Decimal { mantissa: total.sum, scale: totals.scale };
                groups.state_mut(group, *at).add_total(total.count, sum);
            }
        }
        true
    }
}

impl Update {
    /// `None` if the argument has another type. `add_plain` does not check that.
    fn of(call: &AggregateCall, argument: Kind) -> Option<Update> {
        use AggregateKind::*;
        match call.function.kind {
            CountStar | Count => Some(Update::Count),
            SumInt | SumInt8 | AvgInt => argument.int_range().map(|_| Update::Sum),
            SumNumeric | AvgNumeric => (argument == Kind::Numeric).then_some(Update::Sum),
            SumFloat4 | SumFloat8 | AvgFloat | SpreadFloat(_) => {
                (argument.form() == Form::Float).then_some(Update::InPlace)
            }
            Min | Max | BoolAnd | BoolOr if argument.form() != Form::Bytes => Some(Update::InPlace),
            _ => Some(Update::Growing),
        }
    }
}

impl Totals {
    /// `found` has the group of each row, unless there is only one. `None` if the terms of a sum differ in scale.
    #[inline(never)]
    fn of(update: Update, argument: Typed<'_>, rows: &[u8], found: Option<&[u32]>) -> Option<Totals> {
        let cells = || rows.iter().map(|row| argument.cell(*row));
        let mut scale = 0;
        if update == Update::Sum && argument.kind == Kind::Numeric {
            scale = cells().find(|cell| !cell.is_null).map_or(0, |cell| cell.extra);
            if cells().fold(false, |differs, cell| differs | (!cell.is_null & (cell.extra != scale))) {
                return None;
            }
        }
        let mut groups = [Total::default(); TOTALLED_GROUPS_MAX];
        match found {
            Some(found) => {
                for (cell, group) in cells().zip(found) {
                    let total = &mut groups[*group as usize % TOTALLED_GROUPS_MAX];
                    total.count += i64::from(!cell.is_null);
                    total.sum += i128::from(term(cell));
                }
            }
            None if rows.last().is_some_and(|last| usize::from(*last) + 1 == rows.len()) => {
                groups[0] = Total::of(argument.cells[..rows.len()].iter().copied());
            }
            None => groups[0] = Total::of(cells()),
        }
        Some(Totals { groups, scale: scale as u16 })
    }
}

impl Total {
    /// The halves of the words are added separately. So the loop has no branch and no carry, which would rule out
    /// vector instructions.
    #[inline(always)]
    fn of(cells: impl Iterator<Item = Cell>) -> Total {
        let (mut count, mut low, mut high) = (0_i64, 0_i64, 0_i64);
        for cell in cells {
            count = count.wrapping_add(i64::from(!cell.is_null));
            low = low.wrapping_add(term(cell) & 0xffff_ffff);
            high = high.wrapping_add(term(cell) >> 32);
        }
        Total { count, sum: (i128::from(high) << 32) + i128::from(low) }
    }
}

#[inline(always)]
fn term(cell: Cell) -> i64 {
    if cell.is_null { 0 } else { cell.word }
}

/// The argument of an aggregate that has at most one. All of these with a partial state ignore NULL.
fn argument(compiler: &mut Compiler<'_>, call: &AggregateCall) -> Option<Node> {
    let any = Expr::bool(true);
    let expr = match call.args.as_slice() {
        [] => &any,
        [expr] => expr,
        _ => return None,
    };
    match &call.filter {
        Some(filter) => compiler.value_where(filter, expr),
        None => compiler.value(expr),
    }
}

#[inline(never)]
fn add_value(groups: &mut Grouping, group: usize, aggregate: usize, value: Datum) -> Result<()> {
    groups.change(group, aggregate, |state, _| state.add(&[value], &EvalContext::none()))
}
