//! Which keys one input of a join can give to the virtual scans in its other input, and which input should go first.
//!
//! ```text
//!                 join                    1. n has a key, so it goes first: its OIDs become a key of c.
//!               /      \                  2. Now c has keys and a has none: the OIDs of c become a key of a.
//!           join     pg_namespace n
//!          /    \    nspname = 's'
//!   pg_class c   pg_attribute a
//! ```
//! Each join decides when it starts, and knows the keys of the joins above it. So their order hardly matters.

use std::ops::Range;

use catalog::system_tables::{Key, KeyColumn, TableKeys};
use datum::volatility::Volatility;
use sql::plan::{ApplyKind, JoinKind, Plan, PlanKind};
use sql::with_stack;
use sql_eval::Expr;
use system_views::best_key;

use super::catalog_keys::{Source, conjuncts, is_repeatable, key_column, scan_keys, sources};
use super::{Cx, node_id};

/// A scan without keys counts as if the database had so many tables.
const TABLES: f64 = 100_000.0;
/// A filter that is no key is expected to keep this part of the rows.
const FILTERED: f64 = 0.5;
/// The size of an input that keys cannot make cheaper. It loses nothing by going first.
const UNKEYED: f64 = 3.0;

/// An input of a join.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum JoinSide {
    Left,
    Right,
}

/// A condition of a join that limits a column of the second input to values from the first.
pub(super) struct Link<'p> {
    /// Over a row of the first input, after `offset` columns that they do not read.
    pub sources: Vec<Source<'p>>,
    pub offset: usize,
    /// The scans from which the column comes, by their [`node_id`].
    pub targets: Vec<(usize, &'static KeyColumn)>,
}

/// The input of a join that should be read first, and what its rows say about the other. `None` if nothing.
pub(super) fn choose<'p>(join: &'p Plan, cx: &Cx<'_>) -> Option<(JoinSide, Vec<Link<'p>>)> {
    let (left, right, _) = inputs(join)?;
    let (of_left, of_right) = (links(join, JoinSide::Left), links(join, JoinSide::Right));
    if (of_left.is_empty() && of_right.is_empty()) || join.subtree().into_iter().any(has_effect) {
        return None;
    }
    let is_left = of_right.is_empty() || (!of_left.is_empty() && size(left, cx) < size(right, cx));
    Some(if is_left { (JoinSide::Left, of_left) } else { (JoinSide::Right, of_right) })
}

/// The inputs and the kind of a join that reads both.
pub(super) fn inputs(plan: &Plan) -> Option<(&Plan, &Plan, JoinKind)> {
    match &plan.kind {
        PlanKind::HashJoin { left, right, kind, .. } | PlanKind::NestedLoopJoin { left, right, kind, .. } => {
            Some((left.as_ref(), right.as_ref(), *kind))
        }
        _ => None,
    }
}

fn links(join: &Plan, first: JoinSide) -> Vec<Link<'_>> {
    let Some((left, right, kind)) = inputs(join) else { return Vec::new() };
    let (is_left, width) = (first == JoinSide::Left, left.columns.len());
    // The rows of the second input that match nothing must not matter.
    let is_possible = match kind {
        JoinKind::Inner | JoinKind::Semi | JoinKind::RightSemi => true,
        JoinKind::Left | JoinKind::Anti => is_left,
        JoinKind::Right | JoinKind::RightAnti => !is_left,
        _ => false,
    };
    let targets = |column: usize| {
        let mut found = Vec::new();
        trace(if is_left { right } else { left }, column, &mut found);
        Some(found).filter(|found| !found.is_empty())
    };
    let mut all = Vec::new();
    match &join.kind {
        PlanKind::HashJoin { left_keys, right_keys, .. } if is_possible => {
            let (values, keys) = if is_left { (left_keys, right_keys) } else { (right_keys, left_keys) };
            for (value, key) in values.iter().zip(keys) {
                if let Some(targets) = key_column(key).and_then(targets).filter(|_| is_repeatable(value)) {
                    all.push(Link { sources: vec![Source::Value(value)], offset: 0, targets });
                }
            }
        }
        PlanKind::NestedLoopJoin { on: Some(on), .. } if is_possible => {
            let is_first = |at: u32| ((at as usize) < width) == is_left;
            let is_known = |expr: &Expr| expr.columns().into_iter().all(is_first) && is_repeatable(expr);
            let (offset, start) = if is_left { (0, width) } else { (width, 0) };
            for part in conjuncts(on) {
                for at in part.columns().into_iter().filter(|at| !is_first(*at)).map(|at| at as usize) {
                    if let Some(targets) = targets(at - start)
                        && let Some(sources) = sources(part, at, &is_known)
                    {
                        all.push(Link { sources, offset, targets });
                    }
                }
            }
        }
        _ => {}
    }
    all
}

/// Adds the keys from which a column comes. Rows that their scans leave out change no row with another value there.
fn trace(plan: &Plan, column: usize, out: &mut Vec<(usize, &'static KeyColumn)>) {
    let mut below = |input: &Plan, column: Option<usize>| {
        if let Some(column) = column {
            with_stack(|| trace(input, column, out));
        }
    };
    match &plan.kind {
        PlanKind::VirtualScan(table, _) => {
            let key = TableKeys::of(table.id).and_then(|keys| keys.at(column));
            out.extend(key.map(|key| (node_id(plan), key)));
        }
        PlanKind::Project { input, exprs } => below(input, exprs.get(column).and_then(key_column)),
        PlanKind::Aggregate { input, group_by, grouping_sets, .. } if grouping_sets.len() <= 1 => {
            below(input, group_by.get(column).and_then(key_column));
        }
        PlanKind::Append(inputs) => inputs.iter().for_each(|input| below(input, Some(column))),
        PlanKind::Apply { input, inner, kind: ApplyKind::Lateral { outer: false, .. }, .. }
            if column >= input.columns.len() =>
        {
            below(inner, Some(column - input.columns.len()));
        }
        _ => match (extended_input(plan), inputs(plan)) {
            (Some(input), _) => below(input, Some(column).filter(|at| *at < input.columns.len())),
            // A row that is left out on the nullable side would make another one appear.
            (_, Some((left, right, kind))) => match (kind, column.checked_sub(left.columns.len())) {
                (JoinKind::Semi | JoinKind::Anti | JoinKind::NullAwareAnti, _)
                | (JoinKind::Inner | JoinKind::Left, None) => below(left, Some(column)),
                (JoinKind::Inner | JoinKind::Right, at) => below(right, at),
                (JoinKind::RightSemi | JoinKind::RightAnti, _) => below(right, Some(column)),
                _ => {}
            },
            (None, None) => {}
        },
    }
}

/// The input of a node that only drops or orders its rows, or adds columns to each.
fn extended_input(plan: &Plan) -> Option<&Plan> {
    match &plan.kind {
        PlanKind::Filter { input, .. }
        | PlanKind::Distinct { input }
        | PlanKind::Sort { input, limit: None, .. }
        | PlanKind::ProjectSet { input, .. }
        | PlanKind::With { input, .. }
        | PlanKind::Apply { input, .. }
        | PlanKind::LookupJoin { left: input, .. } => Some(input),
        _ => None,
    }
}

/// Whether it can be seen for which rows a node has run.
fn has_effect(plan: &Plan) -> bool {
    let exprs: Vec<&Expr> = match &plan.kind {
        PlanKind::LockRows { .. } => return true,
        PlanKind::Values(rows) => rows.iter().flatten().collect(),
        PlanKind::Scan(scan) => scan.filter.iter().collect(),
        PlanKind::Filter { condition, .. } => vec![condition],
        PlanKind::Project { exprs, .. } => exprs.iter().collect(),
        PlanKind::FunctionScan { calls, .. } => calls.iter().flat_map(|call| &call.1).collect(),
        PlanKind::ProjectSet { calls, .. } => calls.iter().flat_map(|call| &call.1).collect(),
        PlanKind::Aggregate { group_by, aggregates, .. } => {
            aggregates.iter().flat_map(|call| &call.args).chain(group_by).collect()
        }
        PlanKind::Sort { keys, .. } => keys.iter().map(|key| &key.expr).collect(),
        PlanKind::NestedLoopJoin { on: condition, .. }
        | PlanKind::HashJoin { residual: condition, .. }
        | PlanKind::LookupJoin { residual: condition, .. } => condition.iter().collect(),
        _ => Vec::new(),
    };
    exprs.iter().any(|expr| expr.volatility() == Volatility::Volatile)
}

/// About how many objects the largest scan of a plan reads, if its joins pass their keys.
fn size(plan: &Plan, cx: &Cx<'_>) -> f64 {
    let mut graph = Graph::default();
    graph.add(plan, None, cx);
    // Each round takes the keys at least one scan further.
    for _ in 0..graph.leaves.len() {
        let mut has_changed = false;
        for edge in &graph.edges {
            let count = largest(&graph.leaves[edge.from.clone()]);
            let known = &mut graph.leaves[edge.to].counts[edge.at].1;
            has_changed |= count < *known;
            *known = count;
        }
        if !has_changed {
            break;
        }
    }
    largest(&graph.leaves)
}

fn largest(leaves: &[Leaf]) -> f64 {
    let size = |leaf: &Leaf| best_key(&leaf.counts).map_or(leaf.whole, |(_, found)| found.min(leaf.whole));
    leaves.iter().map(size).fold(1.0, f64::max)
}

/// The scans of a plan, and the links between them. The leaves of a subtree are next to each other.
#[derive(Default)]
struct Graph {
    leaves: Vec<Leaf>,
    edges: Vec<Edge>,
}

struct Leaf {
    id: usize,
    /// Its keys, with the number of values of each.
    counts: Vec<(Key, f64)>,
    /// Its size without keys.
    whole: f64,
}

/// The leaves of one input of a join give the values for the key `at` of a leaf in the other.
struct Edge {
    from: Range<usize>,
    to: usize,
    at: usize,
}

impl Graph {
    /// `condition`: the filter right above the plan.
    fn add(&mut self, plan: &Plan, condition: Option<&Expr>, cx: &Cx<'_>) {
        with_stack(|| match &plan.kind {
            PlanKind::VirtualScan(table, _) if let Some(keys) = TableKeys::of(table.id) => {
                let whole = TABLES * keys.rows_per_table * if condition.is_some() { FILTERED } else { 1.0 };
                let counts = scan_keys(plan, condition, cx).counts();
                self.leaves.push(Leaf { id: node_id(plan), counts, whole });
            }
            PlanKind::Filter { input, condition } => self.add(input, Some(condition), cx),
            PlanKind::Project { input, .. } => self.add(input, None, cx),
            PlanKind::Aggregate { input, group_by, .. } if !group_by.is_empty() => self.add(input, None, cx),
            PlanKind::Append(_) | PlanKind::Apply { kind: ApplyKind::Lateral { .. }, .. } => {
                plan.inputs().into_iter().for_each(|input| self.add(input, None, cx));
            }
            _ => match (extended_input(plan), inputs(plan)) {
                (Some(input), _) => self.add(input, None, cx),
                (_, Some((left, right, _))) => self.add_join(plan, [left, right], cx),
                (None, None) => {
                    self.leaves.push(Leaf { id: node_id(plan), counts: Vec::new(), whole: UNKEYED })
                }
            },
        });
    }

    fn add_join(&mut self, join: &Plan, inputs: [&Plan; 2], cx: &Cx<'_>) {
        let ranges = inputs.map(|input| {
            let start = self.leaves.len();
            self.add(input, None, cx);
            start..self.leaves.len()
        });
        for (first, from) in [JoinSide::Left, JoinSide::Right].into_iter().zip(ranges) {
            for (scan, column) in links(join, first).into_iter().flat_map(|link| link.targets) {
                let Some(to) = self.leaves.iter().position(|leaf| leaf.id == scan) else { continue };
                let counts = &mut self.leaves[to].counts;
                self.edges.push(Edge { from: from.clone(), to, at: counts.len() });
                counts.push((column.key, f64::MAX));
            }
        }
    }
}
