//! [`JoinKernels`]: the steps of a program's [`Joins`](crate::program::Joins), each for all rows of a batch.
//!
//! ```text
//!   stored rows      after a probe        a chunk: the columns that the next step reads
//!                    origin  match          quantity  name
//!        0   ──────►   0       7     ───►      12     'b'
//!        1             2       3                5     'a'
//!        2             2       9                5     'c'
//! ```
//! A joined row is only the numbers of its parts. A step copies the columns that it reads, for 256 joined rows at a time,
//! and runs the usual nodes on them. Joined rows are in the order in which the evaluation row by row makes them.
//! That evaluation stops at the first match of a semi join, and this one tests all candidates.

use std::ops::Range;
use std::sync::Arc;

use super::column::{BATCH_ROWS, Cell, Frame, Kind, Selection};
use super::compile::{Compiler, JoinedColumn};
use super::keys::{Keys, NONE, Typed};
use super::load::{Loader, Loads};
use super::node::Node;
use crate::join::JoinTable;
use crate::program::{Probe, ProbeKind, Step};

#[derive(Debug)]
pub(super) struct JoinKernels {
    steps: Vec<StepKernels>,
    /// One for each probe.
    tables: Vec<Table>,
    /// The width of the program's row behind the last step.
    width: usize,
}

#[derive(Debug)]
enum StepKernels {
    Filter(Expressions),
    Probe(ProbeKernels),
}

#[derive(Debug)]
struct ProbeKernels {
    kind: ProbeKind,
    keys: Expressions,
    residual: Option<Expressions>,
    table: Arc<JoinTable>,
}

/// The table of a probe, for the steps that are compiled after it.
#[derive(Debug)]
struct Table {
    rows: Arc<JoinTable>,
    /// Its columns in the program's row. Those of a semi join are there only for its residual.
    places: Range<usize>,
}

/// Nodes over joined rows.
#[derive(Debug)]
pub(super) struct Expressions {
    loads: Loads,
    gathers: Vec<Gather>,
    pub nodes: Vec<Node>,
}

/// Fills a column of the frame with one column of a chunk.
#[derive(Debug)]
struct Gather {
    source: Source,
    kind: Kind,
    column: usize,
}

#[derive(Debug)]
enum Source {
    /// The column of the frame that has the values of the stored rows.
    Stored(usize),
    Table {
        probe: usize,
        table: Arc<JoinTable>,
        column: usize,
    },
}

/// The rows before or after a step.
#[derive(Debug)]
pub(super) struct JoinedRows {
    /// The stored row of each, in ascending order.
    pub origins: Vec<u8>,
    /// For each probe so far, the row of its table or [`NONE`]. Empty for a semi join.
    matches: Vec<Vec<u32>>,
}

/// Pairs of a joined row and a row of a table, in the order of the joined rows.
#[derive(Default)]
struct Pairs {
    left: Vec<u32>,
    right: Vec<u32>,
}

impl JoinKernels {
    /// `None` unless all steps have kernels. `width` is that of the layout.
    pub fn compile(compiler: &mut Compiler<'_>, steps: &[Step], width: usize) -> Option<JoinKernels> {
        let mut joins = JoinKernels { steps: Vec::new(), tables: Vec::new(), width };
        for step in steps {
            let step = match step {
                Step::Filter(condition) => StepKernels::Filter(
                    joins.expressions(compiler, |compiler| compiler.conditions(condition))?,
                ),
                Step::Probe(probe) => StepKernels::Probe(joins.probe(compiler, probe)?),
            };
            joins.steps.push(step);
        }
        Some(joins)
    }

    fn probe(&mut self, compiler: &mut Compiler<'_>, probe: &Probe) -> Option<ProbeKernels> {
        if probe.keys.is_empty() || probe.keys.len() != probe.table.keys().width() {
            return None;
        }
        let keys = self.expressions(compiler, |compiler| compiler.values(&probe.keys))?;
        let places = self.width..self.width + probe.table.rows().width();
        self.width = places.end;
        self.tables.push(Table { rows: probe.table.clone(), places });
        let residual = match &probe.residual {
            Some(residual) => Some(self.expressions(compiler, |compiler| compiler.conditions(residual))?),
            None => None,
        };
        if probe.kind.is_semi() {
            self.tables.last_mut()?.places = 0..0;
        }
        Some(ProbeKernels { kind: probe.kind, keys, residual, table: probe.table.clone() })
    }

    /// Compiles nodes over the rows that come out of the steps so far.
    pub fn expressions<'p>(
        &self,
        compiler: &mut Compiler<'p>,
        compile: impl FnOnce(&mut Compiler<'p>) -> Option<Vec<Node>>,
    ) -> Option<Expressions> {
        let (loads, (nodes, columns)) = compiler.step(|compiler| compiler.over_joined_rows(compile))?;
        let gathers = columns.iter().map(|column| self.gather(column)).collect::<Option<Vec<Gather>>>()?;
        Some(Expressions { loads, gathers, nodes })
    }

    fn gather(&self, joined: &JoinedColumn) -> Option<Gather> {
        let place = joined.place as usize;
        let source = match joined.stored {
            Some(column) => Source::Stored(column),
            None => {
                let probe = self.tables.iter().position(|table| table.places.contains(&place))?;
                let Table { rows, places } = &self.tables[probe];
                Source::Table { probe, table: rows.clone(), column: place - places.start }
            }
        };
        Some(Gather { source, kind: joined.kind, column: joined.column })
    }

    /// The rows before the first step, then those after each one. `None` if it gives up.
    pub fn run(&self, loader: &mut Loader, frame: &mut Frame, passed: &Selection) -> Option<Vec<JoinedRows>> {
        let mut all = Vec::with_capacity(self.steps.len() + 1);
        let mut rows = JoinedRows { origins: passed.rows().to_vec(), matches: Vec::new() };
        for step in &self.steps {
            let next = match step {
                StepKernels::Filter(conditions) => {
                    conditions.load(loader, frame, &rows)?;
                    rows.pick(&conditions.select(frame, &rows)?)
                }
                StepKernels::Probe(probe) => probe.run(loader, frame, &rows)?,
            };
            all.push(std::mem::replace(&mut rows, next));
        }
        all.push(rows);
        Some(all)
    }
}

impl ProbeKernels {
    fn run(&self, loader: &mut Loader, frame: &mut Frame, rows: &JoinedRows) -> Option<JoinedRows> {
        // Later steps use the same columns, also in the rows without a candidate.
        for expressions in std::iter::once(&self.keys).chain(&self.residual) {
            expressions.load(loader, frame, rows)?;
        }
        let mut pairs = self.candidates(frame, rows)?;
        if let Some(residual) = &self.residual {
            let kept = residual.select(frame, &rows.join(&pairs.left, pairs.right.clone()))?;
            pairs = Pairs { left: pick(&pairs.left, &kept), right: pick(&pairs.right, &kept) };
        }
        Some(match self.kind {
            ProbeKind::Inner => rows.join(&pairs.left, pairs.right),
            ProbeKind::Left => {
                let pairs = pairs.with_unmatched(rows.origins.len());
                rows.join(&pairs.left, pairs.right)
            }
            ProbeKind::Semi => {
                pairs.left.dedup();
                rows.join(&pairs.left, Vec::new())
            }
            ProbeKind::Anti => {
                let Pairs { left, right } = pairs.with_unmatched(rows.origins.len());
                let unmatched = left.into_iter().zip(right).filter(|(_, right)| *right == NONE);
                rows.join(&unmatched.map(|(left, _)| left).collect::<Vec<u32>>(), Vec::new())
            }
        })
    }

    /// The pairs with equal keys.
    fn candidates(&self, frame: &mut Frame, rows: &JoinedRows) -> Option<Pairs> {
        let table = &*self.table;
        let follows_chains = self.kind.fan_out(table, self.residual.is_some()) > 1;
        let count = rows.origins.len();
        let mut pairs = Pairs { left: Vec::with_capacity(count), right: Vec::with_capacity(count) };
        for chunk in rows.chunks() {
            let selection = self.keys.evaluate(frame, rows, chunk.clone())?;
            let columns: Vec<Typed<'_>> = self.keys.nodes.iter().map(|node| Typed::of(node, frame)).collect();
            let keys = Keys { columns: &columns, texts: &frame.rows, rows: selection.rows() };
            let found = keys.find(&keys.hashes(), table.index(), table.keys().values());
            for ((left, &row), &key) in chunk.zip(selection.rows()).zip(&found) {
                let mut next = (key != NONE && !keys.has_null(row)).then(|| table.first_of(key));
                while let Some(right) = next {
                    pairs.push(left as u32, right);
                    next = if follows_chains { table.following(right) } else { None };
                }
            }
        }
        Some(pairs)
    }
}

impl Pairs {
    #[inline(always)]
    fn push(&mut self, left: u32, right: u32) {
        self.left.push(left);
        self.right.push(right);
    }

    /// Adds a pair with [`NONE`] for each of `count` joined rows that has none.
    fn with_unmatched(self, count: usize) -> Pairs {
        let mut all = Pairs::default();
        let mut next = 0;
        for (left, right) in self.left.into_iter().zip(self.right) {
            (next..left).for_each(|unmatched| all.push(unmatched, NONE));
            all.push(left, right);
            next = left + 1;
        }
        (next..count as u32).for_each(|unmatched| all.push(unmatched, NONE));
        all
    }
}

impl Expressions {
    /// Decodes the columns of the stored rows that no earlier step has needed.
    pub fn load(&self, loader: &mut Loader, frame: &mut Frame, rows: &JoinedRows) -> Option<()> {
        if self.loads.is_empty() || rows.origins.is_empty() {
            return Some(());
        }
        loader.load(&self.loads, frame, &Selection::of(&rows.origins))
    }

    /// Evaluates all nodes for a chunk. Returns its rows.
    pub fn evaluate(&self, frame: &mut Frame, rows: &JoinedRows, chunk: Range<usize>) -> Option<Selection> {
        let selection = self.gather(frame, rows, chunk)?;
        self.nodes.iter().try_for_each(|node| node.evaluate(frame, &selection))?;
        Some(selection)
    }

    /// The numbers of the rows for which all nodes are true.
    fn select(&self, frame: &mut Frame, rows: &JoinedRows) -> Option<Vec<u32>> {
        let mut kept = Vec::with_capacity(rows.origins.len());
        for chunk in rows.chunks() {
            let mut selection = self.gather(frame, rows, chunk.clone())?;
            self.nodes.iter().try_for_each(|node| node.select(frame, &mut selection))?;
            kept.extend(selection.rows().iter().map(|row| chunk.start as u32 + u32::from(*row)));
        }
        Some(kept)
    }

    fn gather(&self, frame: &mut Frame, rows: &JoinedRows, chunk: Range<usize>) -> Option<Selection> {
        self.gathers.iter().try_for_each(|gather| gather.run(frame, rows, chunk.clone()))?;
        Some(Selection::first(chunk.len()))
    }
}

impl Gather {
    #[inline(never)]
    fn run(&self, frame: &mut Frame, rows: &JoinedRows, chunk: Range<usize>) -> Option<()> {
        let (inputs, out, texts) = frame.split(self.column);
        match &self.source {
            Source::Stored(column) => {
                let stored = &inputs[*column];
                for (out, origin) in out.iter_mut().zip(&rows.origins[chunk]) {
                    *out = stored[usize::from(*origin)];
                }
            }
            Source::Table { probe, table, column } => {
                // Neighbours often have the same match, whose text is then copied once.
                let mut last = (NONE, Cell::NULL);
                for (out, &row) in out.iter_mut().zip(&rows.matches[*probe][chunk]) {
                    if row != last.0 {
                        last = match row {
                            NONE => (NONE, Cell::NULL),
                            _ => (row, self.kind.cell(&table.rows().row(row as usize)[*column], texts)?),
                        };
                    }
                    *out = last.1;
                }
            }
        }
        Some(())
    }
}

impl JoinedRows {
    /// Its rows, in pieces that fit a column.
    pub fn chunks(&self) -> impl Iterator<Item = Range<usize>> {
        let count = self.origins.len();
        (0..count).step_by(BATCH_ROWS).map(move |start| start..count.min(start + BATCH_ROWS))
    }

    /// The rows with these numbers.
    fn pick(&self, picked: &[u32]) -> JoinedRows {
        let of_probe = |rows: &Vec<u32>| if rows.is_empty() { Vec::new() } else { pick(rows, picked) };
        JoinedRows {
            origins: pick(&self.origins, picked),
            matches: self.matches.iter().map(of_probe).collect(),
        }
    }

    /// The rows with these numbers, each with its match in one more table.
    fn join(&self, picked: &[u32], matches: Vec<u32>) -> JoinedRows {
        let mut joined = self.pick(picked);
        joined.matches.push(matches);
        joined
    }
}

fn pick<T: Copy>(items: &[T], picked: &[u32]) -> Vec<T> {
    picked.iter().map(|at| items[*at as usize]).collect()
}
