//! [`OutputKernels`]: all that follows the filters of a program, on columns: its joins, and its rows or groups.
//!
//! The output of the whole batch is computed first, because that may give up. Only then does it go to the
//! [`ProgramRunner`], in the order of the rows, and up to the stored row that reaches the limit of bytes.

use datum::error::Result;

use super::column::{BATCH_ROWS, Column, Frame, Selection};
use super::compile::Compiler;
use super::groups::GroupKernels;
use super::joins::{Expressions, JoinKernels, JoinedRows};
use super::keys::Typed;
use super::load::{Loader, Loads};
use super::node::Node;
use super::rows::StoredRows;
use crate::expr::Expr;
use crate::program::{Output, Program, ProgramRunner, STEPS_MAX};

/// The most columns that wait for the later chunks of their batch. A column has 4 KiB.
const SAVED_COLUMNS_MAX: usize = 512;

base::threshold! {
    /// A program with more joins and filters behind its scan runs them row by row. 0 turns the kernels of joins off.
    JOINED_STEPS_MAX: usize = STEPS_MAX, Count "pushdown.kernel_join_steps", drawn 1..=32;
}

#[derive(Debug)]
pub(super) struct OutputKernels {
    values: Values,
    /// If the output has partial states.
    groups: Option<GroupKernels>,
    /// See [`OutputKernels::only_copies`].
    only_copies: bool,
}

/// The columns of the output, the keys and the arguments of groups, or the sort keys and the columns of first rows.
#[derive(Debug)]
enum Values {
    Stored(Loads, Vec<Node>),
    Joined(JoinKernels, Expressions),
}

/// The output of a batch, before it is used.
#[derive(Default)]
pub(super) struct Computed {
    /// The rows before the first step, then those after each one. Empty without steps.
    joined: Vec<JoinedRows>,
    /// The columns of all chunks but the last one, whose columns are in the frame.
    saved: Vec<Column>,
}

/// Up to 256 rows of the output.
pub(super) struct Chunk<'f> {
    pub columns: Vec<Typed<'f>>,
    pub texts: &'f StoredRows,
    pub rows: &'f [u8],
    /// The stored row of each of these rows, and of those in later chunks.
    origins: &'f [u8],
}

impl Chunk<'_> {
    /// The stored row of the row at this position, if it has no further rows. A page can end only there.
    #[inline(always)]
    pub fn completed_at(&self, at: usize) -> Option<u8> {
        let origin = self.origins[at];
        (self.origins.get(at + 1) != Some(&origin)).then_some(origin)
    }
}

impl OutputKernels {
    /// `None` unless all of it has kernels.
    pub fn compile(compiler: &mut Compiler<'_>, program: &Program) -> Option<OutputKernels> {
        let mark = compiler.mark();
        let compiled = OutputKernels::try_compile(compiler, program);
        if compiled.is_none() {
            compiler.roll_back(mark);
        }
        compiled
    }

    fn try_compile(compiler: &mut Compiler<'_>, program: &Program) -> Option<OutputKernels> {
        let output = program.output.after_joins();
        let steps = match &program.output {
            Output::Joined(joins) => joins.steps.as_slice(),
            _ => &[],
        };
        if steps.len() > JOINED_STEPS_MAX.get() {
            return None;
        }
        let values = if steps.is_empty() {
            let (loads, nodes) = compiler.step(|compiler| nodes(compiler, output))?;
            Values::Stored(loads, nodes)
        } else {
            let joins = JoinKernels::compile(compiler, steps, program.layout.width as usize)?;
            let expressions = joins.expressions(compiler, |compiler| nodes(compiler, output))?;
            Values::Joined(joins, expressions)
        };
        let (groups, only_copies) = match output {
            Output::Partial { aggregates, .. } => {
                (Some(GroupKernels::new(aggregates, values.nodes())?), false)
            }
            Output::Rows(exprs) => (None, exprs.iter().all(|expr| matches!(expr, Expr::Column(..)))),
            _ => (None, true),
        };
        Some(OutputKernels { values, groups, only_copies: only_copies && steps.is_empty() })
    }

    /// Whether the output mostly copies columns of the stored rows. If these have yet to be decoded, the
    /// [`ProgramRunner`] is faster: it decodes right into the answer, and for first rows only the keys.
    pub fn only_copies(&self) -> bool {
        self.only_copies
    }

    /// Whether it needs nothing of a row but its existence, as `count(*)` does, and never leaves it to the runner.
    pub fn reads_nothing(&self) -> bool {
        self.groups.is_some() && matches!(&self.values, Values::Stored(loads, _) if loads.is_empty())
    }

    /// `None` if it gives up.
    pub fn compute(&self, loader: &mut Loader, frame: &mut Frame, passed: &Selection) -> Option<Computed> {
        match &self.values {
            Values::Stored(loads, nodes) => {
                loader.load(loads, frame, passed)?;
                nodes.iter().try_for_each(|node| node.evaluate(frame, passed))?;
                Some(Computed::default())
            }
            Values::Joined(joins, values) => {
                let joined = joins.run(loader, frame, passed)?;
                let rows = joined.last()?;
                if rows.chunks().skip(1).count() * values.nodes.len() > SAVED_COLUMNS_MAX {
                    return None;
                }
                values.load(loader, frame, rows)?;
                let mut saved = Vec::new();
                for chunk in rows.chunks() {
                    if chunk.start > 0 {
                        saved.extend(values.nodes.iter().map(|node| frame.columns[node.column]));
                    }
                    values.evaluate(frame, rows, chunk)?;
                }
                Some(Computed { joined, saved })
            }
        }
    }

    /// Adds what it has computed to the output. Returns the stored row with which that reaches `bytes_max`.
    pub fn add(
        &self,
        computed: &Computed,
        frame: &Frame,
        passed: &Selection,
        runner: &mut ProgramRunner,
        bytes_max: usize,
    ) -> Result<Option<u8>> {
        let nodes = self.values.nodes();
        let origins = computed.joined.last().map_or(passed.rows(), |rows| rows.origins.as_slice());
        let mut saved = computed.saved.iter();
        let mut start = 0;
        let mut last = None;
        while start < origins.len() && last.is_none() {
            let joined = Selection::first((origins.len() - start).min(BATCH_ROWS));
            let rows = if computed.joined.is_empty() { passed.rows() } else { joined.rows() };
            let column = |node: &Node| Typed {
                kind: node.kind,
                cells: saved.next().unwrap_or(&frame.columns[node.column]),
            };
            let columns = nodes.iter().map(column).collect();
            let chunk = Chunk { columns, texts: &frame.rows, rows, origins: &origins[start..] };
            last = match (&self.groups, runner.groups_mut()) {
                (Some(kernels), Some(groups)) => kernels.add(&chunk, groups, bytes_max)?,
                _ => add_rows(&chunk, runner, bytes_max),
            };
            start += rows.len();
        }
        let up_to_last =
            |origins: &[u8]| origins.partition_point(|row| *row <= last.unwrap_or(u8::MAX)) as u64;
        let after_steps = computed.joined.iter().skip(1).map(|rows| rows.origins.as_slice());
        runner.count_joined(std::iter::once(passed.rows()).chain(after_steps).map(up_to_last));
        Ok(last)
    }
}

impl Values {
    fn nodes(&self) -> &[Node] {
        match self {
            Values::Stored(_, nodes) => nodes,
            Values::Joined(_, expressions) => &expressions.nodes,
        }
    }
}

fn nodes(compiler: &mut Compiler<'_>, output: &Output) -> Option<Vec<Node>> {
    match output {
        Output::Rows(exprs) => compiler.values(exprs),
        Output::Top(exprs, top) => compiler.values(top.exprs().chain(exprs)),
        Output::Partial { group_by, aggregates } => GroupKernels::nodes(compiler, group_by, aggregates),
        Output::Joined(_) | Output::Colocated(_) | Output::Sample(_) | Output::Estimates(_) => None,
    }
}

#[inline(never)]
fn add_rows(chunk: &Chunk<'_>, runner: &mut ProgramRunner, bytes_max: usize) -> Option<u8> {
    for (at, &row) in chunk.rows.iter().enumerate() {
        runner.push_values(chunk.columns.iter().map(|column| column.datum(row, chunk.texts)));
        if runner.bytes() >= bytes_max
            && let Some(last) = chunk.completed_at(at)
        {
            return Some(last);
        }
    }
    None
}
