//! [`GroupKernels`]: the keys and the arguments of partial aggregates as columns, and their way into a [`Grouping`].
//!
//! The columns are computed first, because that may give up. Then the groups are changed in the order of the rows. So
//! sums of floats, errors of accumulators and the row that reaches the limit of bytes are as without kernels.

use std::hash::Hasher;

use datum::error::Result;
use datum::hash::KeyHasher;
use datum::value::Datum;

use super::column::{Form, Frame, Kind, Selection, is_same_text};
use super::compile::Compiler;
use super::node::Node;
use crate::aggregate::{AggregateCall, AggregateKind};
use crate::expr::{EvalContext, Expr};
use crate::grouping::Grouping;

#[derive(Debug)]
pub(super) struct GroupKernels {
    keys: Vec<Node>,
    /// One for each aggregate. It is NULL in the rows that the aggregate ignores.
    arguments: Vec<Node>,
}

impl GroupKernels {
    pub fn compile(
        compiler: &mut Compiler<'_>,
        group_by: &[Expr],
        calls: &[AggregateCall],
    ) -> Option<GroupKernels> {
        let keys = group_by.iter().map(|key| compiler.value(key)).collect::<Option<Vec<Node>>>()?;
        let arguments = calls.iter().map(|call| argument(compiler, call)).collect::<Option<Vec<Node>>>()?;
        Some(GroupKernels { keys, arguments })
    }

    /// `None` if it gives up.
    pub fn evaluate(&self, frame: &mut Frame, selection: &Selection) -> Option<()> {
        self.keys.iter().chain(&self.arguments).try_for_each(|node| node.evaluate(frame, selection))
    }

    /// Adds the evaluated rows to their groups, until these have `bytes_max`. Returns how many it has added.
    #[inline(never)]
    pub fn add(
        &self,
        frame: &Frame,
        selection: &Selection,
        groups: &mut Grouping,
        bytes_max: usize,
    ) -> Result<usize> {
        let mut key = Vec::new();
        for (before, &row) in selection.rows().iter().enumerate() {
            let mut group = 0;
            if !self.keys.is_empty() {
                let hash = hash_row(&self.keys, frame, row);
                group = match groups.find(hash, |known| row_has_key(&self.keys, frame, row, known)) {
                    Some(group) => group,
                    None => {
                        key.clear();
                        for node in &self.keys {
                            key.push(value(node, frame, row));
                        }
                        groups.insert(hash, &key)
                    }
                };
            }
            for (at, node) in self.arguments.iter().enumerate() {
                let cell = frame.columns[node.column][usize::from(row)];
                if !cell.is_null && !groups.state_mut(group, at).add_plain(cell.word, cell.extra as u16) {
                    add_value(groups, group, at, node, frame, row)?;
                }
            }
            if groups.memory_estimate() >= bytes_max {
                return Ok(before + 1);
            }
        }
        Ok(selection.rows().len())
    }
}

/// The argument of an aggregate that has at most one. All of these with a partial state ignore NULL.
fn argument(compiler: &mut Compiler<'_>, call: &AggregateCall) -> Option<Node> {
    use AggregateKind::{AvgInt, AvgNumeric, SumInt, SumInt8, SumNumeric};
    let any = Expr::bool(true);
    let expr = match call.args.as_slice() {
        [] => &any,
        [expr] => expr,
        _ => return None,
    };
    let node = match &call.filter {
        Some(filter) => compiler.value_where(filter, expr)?,
        None => compiler.value(expr)?,
    };
    // `add_plain` does not check the type.
    let fits = match call.function.kind {
        SumInt | SumInt8 | AvgInt => node.kind.int_range().is_some(),
        SumNumeric | AvgNumeric => node.kind == Kind::Numeric,
        _ => true,
    };
    fits.then_some(node)
}

#[inline(never)]
fn add_value(
    groups: &mut Grouping,
    group: usize,
    at: usize,
    node: &Node,
    frame: &Frame,
    row: u8,
) -> Result<()> {
    groups.change(group, at, |state, _| state.add(&[value(node, frame, row)], &EvalContext::none()))
}

#[inline(never)]
fn value(node: &Node, frame: &Frame, row: u8) -> Datum {
    node.kind.datum(frame.columns[node.column][usize::from(row)], &frame.rows)
}

/// The [`datum::hash::hash_key`] of the values that evaluated nodes have in a row.
#[inline(always)]
pub(super) fn hash_row(keys: &[Node], frame: &Frame, row: u8) -> u64 {
    let mut hasher = KeyHasher::default();
    for node in keys {
        let cell = frame.columns[node.column][usize::from(row)];
        if !cell.is_null && node.kind.form() == Form::Word {
            hasher.write_i64(cell.word);
        } else if !cell.is_null && node.kind == Kind::Text {
            hasher.write_text(frame.rows.text(cell));
        } else {
            value(node, frame, row).hash_into(&mut hasher);
        }
    }
    hasher.finish()
}

/// Whether these values equal those of a key, which has the types of the nodes. NULL equals NULL.
#[inline(always)]
pub(super) fn row_has_key(keys: &[Node], frame: &Frame, row: u8, key: &[Datum]) -> bool {
    for (at, node) in keys.iter().enumerate() {
        let cell = frame.columns[node.column][usize::from(row)];
        let is_same = match &key[at] {
            known if cell.is_null => known.is_null(),
            Datum::Int8(known) => *known == cell.word,
            Datum::Int4(known) | Datum::Date(known) => i64::from(*known) == cell.word,
            Datum::Text(known) => is_same_text(known.as_bytes(), frame.rows.text(cell)),
            known => *known == value(node, frame, row),
        };
        if !is_same {
            return false;
        }
    }
    true
}
