//! The order of joins, by the costs of [`super::join_cost`].
//!
//! A greedy search always makes the cheapest join of two trees next. If its plan costs more than a better search would,
//! dynamic programming finds the best plan for each connected set of leaves, bushy plans included. With many leaves it
//! starts from the trees that the greedy search had when few were left (Kossmann and Stocker, "Iterative Dynamic
//! Programming", 2000).
//!
//! A tree also knows what it costs in its shards, if it can run there. So joins by the distribution column stay together
//! where that saves their rows the way to the gateway.

use std::sync::Arc;

use base::map::HashMap;
use catalog::{IndexKeyKind, TableDescriptor};
use sql_eval::Expr;
use sql_parser::stack::with_stack;

use super::Planner;
use super::cardinality::Estimate;
use super::colocation::{Placement, is_probe};
use super::decisions::Topic;
use super::equalities::sides;
use super::join_cost::{Input, LookupCost, ShardWork, TableUse};
use super::join_graph::{self, Edge, Graph, LEAVES_MAX, LeafSet, Order, bit};
use super::join_size::JoinCondition;
use super::rescan::{RUN_MAX, stored_rows};
use super::rewrite::Columns;
use super::special_indexes::SpecialIndexes;
use super::tree_scan::{is_tree_scan, scan_and_filter};
use crate::logical::{ColId, Rel, expr_cols};
use crate::plan::JoinKind;

/// All orders of so many leaves are considered. With more leaves, all orders of [`LAST_TREES`] trees.
const EXHAUSTIVE_MAX: usize = 10;
const LAST_TREES: usize = 8;
/// The cost of planning one set of leaves.
const PLANNING: f64 = 8.0;

/// Orders all joins of a tree.
pub(super) fn reorder(planner: &Planner<'_>, rel: &mut Rel) {
    let count = if join_graph::is_open(rel) { join_graph::leaves(rel).len() } else { 1 };
    with_stack(|| {
        if (3..=LEAVES_MAX).contains(&count) {
            let mut graph = Graph::of(rel.take());
            graph.leaves.iter_mut().for_each(|leaf| reorder(planner, &mut leaf.rel));
            let mut search = Search::new(planner, &graph);
            let pinned = planner.decisions.pinned_list(Topic::JoinOrder);
            let order = pinned.and_then(|steps| search.follow(&steps)).unwrap_or_else(|| search.best());
            note_order(planner, Some(&order));
            *rel = graph.build(&order);
            return;
        }
        rel.inputs_mut().into_iter().for_each(|input| reorder(planner, input));
        // Lowering tries both directions of two inputs. But a join for its first rows begins on the left.
        if let Rel::Join { left, right, kind: JoinKind::Inner, .. } = rel
            && count == 2
            && planner.decisions.decide(Topic::Swap, || planner.rows(right) < planner.rows(left))
        {
            std::mem::swap(left, right);
        }
    });
}

/// The same joins as a chain of single leaves, for their first rows. It begins with the leaf that has the columns of
/// `key`. `None` if they are such a chain already, or cannot be one.
pub(super) fn as_chain(planner: &Planner<'_>, join: &Rel, key: Option<&Expr>) -> Option<Rel> {
    let leaves = join_graph::leaves(join);
    let start = key.map_or(Some(0), |key| leaves.iter().position(|leaf| Columns::of(leaf).has_all(key)))?;
    if leaves.len() > LEAVES_MAX || (start == 0 && is_chain(join)) {
        return None;
    }
    let graph = Graph::of(join.clone());
    let order = match planner.decisions.pinned_list(Topic::JoinOrder) {
        Some(steps) => Search::new(planner, &graph).follow(&steps),
        None => Search::new(planner, &graph).chain(start),
    };
    note_order(planner, order.as_ref());
    Some(graph.build(&order?))
}

fn note_order(planner: &Planner<'_>, order: Option<&Order>) {
    let (mut steps, mut pending) = (Vec::new(), Vec::from_iter(order));
    while let Some(order) = pending.pop() {
        match order {
            Order::Leaf(at) => steps.push(*at as u64 + 1),
            Order::Join(left, right) => {
                steps.push(0);
                pending.extend([&**left, &**right]);
            }
        }
    }
    steps.reverse();
    planner.decisions.note_list(Topic::JoinOrder, &steps);
}

fn is_chain(mut rel: &Rel) -> bool {
    while let Rel::Join { left, right, kind, .. } = scan_and_filter(rel).0
        && join_graph::is_open(rel)
    {
        if *kind == JoinKind::Inner && join_graph::is_open(right) {
            return false;
        }
        rel = &**left;
    }
    true
}

/// A plan for some of the leaves.
#[derive(Clone, Copy)]
struct Tree {
    leaves: LeafSet,
    /// The other leaves that it shares a condition with.
    neighbours: LeafSet,
    output: Input,
    /// Its left and its right input, among [`Search::trees`]. `None` for a leaf.
    inputs: Option<(usize, usize)>,
    /// The matches of its left rows can be looked up.
    has_lookup: bool,
    /// `None` unless each shard can make its part of the rows.
    in_shards: Option<ShardWork>,
}

/// An equation that may find the rows of a leaf by one of its columns.
struct Key {
    edge: usize,
    column: ColId,
}

struct Search<'s, 'a> {
    planner: &'s Planner<'a>,
    graph: &'s Graph,
    /// By edge.
    conditions: Vec<JoinCondition>,
    /// The edges that equate the distribution columns of one group.
    colocated: Vec<usize>,
    /// By leaf.
    uses: Vec<TableUse>,
    keys: Vec<Vec<Key>>,
    /// The leaves, then joins.
    trees: Vec<Tree>,
    /// All plans for a set share its estimate, so that only their costs differ.
    estimates: HashMap<LeafSet, Estimate>,
    /// By the leaf and the columns that are given.
    lookups: HashMap<(usize, Vec<ColId>), Option<LookupCost>>,
}

impl<'s, 'a> Search<'s, 'a> {
    fn new(planner: &'s Planner<'a>, graph: &'s Graph) -> Search<'s, 'a> {
        let wanted: Vec<ColId> = graph.edges.iter().flat_map(|edge| expr_cols(&edge.cond)).collect();
        let estimates: Vec<Estimate> =
            graph.leaves.iter().map(|leaf| planner.estimate(&leaf.rel, &wanted)).collect();
        let inputs: Vec<&Estimate> = estimates.iter().collect();
        let conditions = graph.edges.iter().map(|edge| planner.join_condition(&edge.cond, &inputs)).collect();
        let (mut uses, mut keys, mut trees) = (Vec::new(), Vec::new(), Vec::new());
        let mut placements: Vec<Placement> = Vec::new();
        for (at, (leaf, estimate)) in graph.leaves.iter().zip(&estimates).enumerate() {
            let used = table_use(planner, &leaf.rel);
            let mut output = planner.input(&leaf.rel, estimate.rows, &used);
            if !matches!(scan_and_filter(&leaf.rel).0, Rel::Scan { .. }) {
                // What it would save to run it only for the keys of some outer rows.
                output.cost += planner.costs.scan(stored_rows(planner, &leaf.rel), 0.0);
            }
            let shared = graph.edges.iter().filter(|edge| edge.leaves & bit(at) != 0);
            let mut neighbours = shared.fold(leaf.requires, |all, edge| all | edge.leaves);
            for (other, _) in graph.leaves.iter().enumerate().filter(|(_, own)| own.requires & bit(at) != 0) {
                neighbours |= bit(other);
            }
            let (leaves, neighbours) = (bit(at), neighbours & !bit(at));
            let placement = planner.scan_placement(&leaf.rel);
            let in_shards = placement.as_ref().map(|own| planner.shard_work(output, own.shards));
            placements.extend(placement);
            trees.push(Tree { leaves, neighbours, output, inputs: None, has_lookup: false, in_shards });
            keys.push(keys_of(graph, at, estimate));
            uses.push(used);
        }
        let estimates = estimates.into_iter().enumerate().map(|(at, own)| (bit(at), own)).collect();
        let is_colocated = |at: &usize| {
            let cond = &graph.edges[*at].cond;
            let is_equated =
                |first: &Placement| placements.iter().any(|second| first.is_equated(second, cond));
            placements.iter().any(is_equated)
        };
        let colocated = (0..graph.edges.len()).filter(is_colocated).collect();
        Search {
            planner,
            graph,
            conditions,
            colocated,
            uses,
            keys,
            trees,
            estimates,
            lookups: HashMap::default(),
        }
    }

    fn best(mut self) -> Order {
        let count = self.graph.leaves.len();
        let mut left: Vec<usize> = (0..count).collect();
        let mut last = left.clone();
        while let Some((a, b, tree)) = self.cheapest_join(&left) {
            left[a] = self.add(tree);
            left.remove(b);
            if count > EXHAUSTIVE_MAX && left.len() == LAST_TREES {
                last.clone_from(&left);
            }
        }
        let mut best = left[0];
        let cost = self.trees[best].output.cost;
        if last.len() <= EXHAUSTIVE_MAX
            && cost > PLANNING * f64::from(1u32 << last.len())
            && let Some(found) = self.exhaustive(&last)
            && self.trees[found].output.cost + 1.0 < cost
        {
            best = found;
        }
        self.order(best)
    }

    /// The order that [`note_order`] has noted. `None` unless it has each leaf once, and all its joins are allowed.
    fn follow(&mut self, steps: &[u64]) -> Option<Order> {
        let count = self.graph.leaves.len();
        let mut stack: Vec<usize> = Vec::new();
        let mut seen: LeafSet = 0;
        for step in steps {
            let tree = match usize::try_from(*step).ok()?.checked_sub(1) {
                Some(leaf) if leaf < count && seen & bit(leaf) == 0 => {
                    seen |= bit(leaf);
                    leaf
                }
                Some(_) => return None,
                None => {
                    let right = stack.pop()?;
                    let left = stack.pop().filter(|left| self.dependent(*left).is_none())?;
                    let tree = self.join(left, right)?;
                    self.add(Tree { inputs: Some((left, right)), ..tree })
                }
            };
            stack.push(tree);
        }
        let [tree] = stack[..] else { return None };
        (seen.count_ones() as usize == count).then(|| self.order(tree))
    }

    /// The places of two of these trees, and their join. A product of two trees without a condition comes last.
    fn cheapest_join(&mut self, trees: &[usize]) -> Option<(usize, usize, Tree)> {
        for is_connected in [true, false] {
            let mut best: Option<(f64, (usize, usize, Tree))> = None;
            for (b, second) in trees.iter().copied().enumerate() {
                for (a, first) in trees[..b].iter().copied().enumerate() {
                    if is_connected && !self.is_connected(first, second) {
                        continue;
                    }
                    let Some(tree) = self.join(first, second) else { continue };
                    let spent = |at: usize| self.trees[at].inputs.map_or(0.0, |_| self.trees[at].output.cost);
                    // Each of its rows will cost something in the next join.
                    let rank = tree.output.cost - spent(first) - spent(second) + tree.output.rows;
                    if best.is_none_or(|(least, _)| rank + 0.01 < least) {
                        best = Some((rank, (a, b, tree)));
                    }
                }
            }
            if let Some((_, found)) = best {
                return Some(found);
            }
        }
        None
    }

    /// The best join of all these trees. `None` if it needs a product of trees that have conditions with others.
    fn exhaustive(&mut self, trees: &[usize]) -> Option<usize> {
        let mut best: Vec<Option<usize>> = vec![None; 1 << trees.len()];
        for (at, tree) in trees.iter().enumerate() {
            best[1 << at] = Some(*tree);
        }
        for set in (3..best.len()).filter(|set| !set.is_power_of_two()) {
            // The first tree stays on one side, so that each division of the set comes once.
            let others = set & (set - 1);
            let (mut part, mut found) = (others, None::<Tree>);
            while part > 0 {
                if let (Some(a), Some(b)) = (best[set ^ part], best[part])
                    && (self.is_connected(a, b)
                        || self.trees[a].neighbours == 0
                        || self.trees[b].neighbours == 0)
                    && let Some(tree) = self.join(a, b)
                    && found.is_none_or(|found| tree.output.cost < found.output.cost)
                {
                    found = Some(tree);
                }
                part = (part - 1) & others;
            }
            best[set] = found.map(|tree| self.add(tree));
        }
        best.pop().flatten()
    }

    /// Adds one leaf after the other: first those that can be looked up, and of them the one that gives fewest rows.
    fn chain(mut self, start: usize) -> Option<Order> {
        if self.dependent(start).is_some() {
            return None;
        }
        let mut rest: Vec<usize> = (0..self.graph.leaves.len()).filter(|at| *at != start).collect();
        let mut chain = start;
        while !rest.is_empty() {
            let mut best: Option<((bool, bool, f64), usize, Tree)> = None;
            for (at, leaf) in rest.iter().copied().enumerate() {
                let Some(tree) = self.join(chain, leaf) else { continue };
                let rank = (!self.is_connected(chain, leaf), !tree.has_lookup, tree.output.rows);
                if best.is_none_or(|(least, ..)| rank < least) {
                    best = Some((rank, at, tree));
                }
            }
            let (_, at, tree) = best?;
            chain = self.add(Tree { inputs: Some((chain, rest.remove(at))), ..tree });
        }
        Some(self.order(chain))
    }

    fn add(&mut self, tree: Tree) -> usize {
        self.trees.push(tree);
        self.trees.len() - 1
    }

    fn order(&self, tree: usize) -> Order {
        match self.trees[tree].inputs {
            Some((left, right)) => Order::Join(Box::new(self.order(left)), Box::new(self.order(right))),
            None => Order::Leaf(tree),
        }
    }

    /// The kind of a tree that is a dependent leaf.
    fn dependent(&self, tree: usize) -> Option<JoinKind> {
        self.graph.leaves.get(tree).map(|leaf| leaf.kind).filter(|kind| *kind != JoinKind::Inner)
    }

    /// The conditions that need both trees, and no other leaf.
    fn edges(&self, a: usize, b: usize) -> impl Iterator<Item = (usize, &'s Edge)> + use<'s> {
        let (graph, a, b): (&'s Graph, _, _) = (self.graph, self.trees[a].leaves, self.trees[b].leaves);
        // A condition on a dependent leaf alone must wait for its join.
        let alone = |tree: LeafSet| {
            let is_dependent = graph.leaves[tree.trailing_zeros() as usize].kind != JoinKind::Inner;
            if tree.is_power_of_two() && is_dependent { tree } else { 0 }
        };
        let waiting = alone(a) | alone(b);
        graph.edges.iter().enumerate().filter(move |(_, edge)| {
            let has_both = edge.leaves & a != 0 && edge.leaves & b != 0;
            edge.leaves & !(a | b) == 0 && (has_both || edge.leaves & waiting != 0)
        })
    }

    fn is_connected(&self, a: usize, b: usize) -> bool {
        self.trees[a].neighbours & self.trees[b].leaves != 0
            && (self.dependent(a).or(self.dependent(b)).is_some() || self.edges(a, b).next().is_some())
    }

    /// The cheapest join of two trees. `None` if they cannot be joined yet.
    fn join(&mut self, a: usize, b: usize) -> Option<Tree> {
        let (a, b) = if self.dependent(a).is_some() { (b, a) } else { (a, b) };
        let (left, right, kind) = (self.trees[a], self.trees[b], self.dependent(b));
        if self.dependent(a).is_some()
            || (kind.is_some() && self.graph.leaves[b].requires & !left.leaves != 0)
        {
            return None;
        }
        let (planner, owner, kind) = (self.planner, kind.map(|_| b), kind.unwrap_or(JoinKind::Inner));
        let rows = self.rows(a, b, kind)?;
        let (mut has_equality, mut has_other, mut is_colocated) = (false, false, false);
        for (at, edge) in self.edges(a, b).filter(|(_, edge)| edge.owner == owner) {
            let is_equality = edge.is_equation_between(left.leaves, right.leaves);
            has_equality |= is_equality;
            has_other |= !is_equality;
            is_colocated |= is_equality && self.colocated.contains(&at);
        }
        let pairing = planner.pairing(kind, [left.output, right.output], rows, has_equality);
        let (mut output, mut is_turned) = (pairing.output, pairing.is_turned);
        let mut in_shards = match (left.in_shards, right.in_shards) {
            _ if !pairing.is_hashed || !is_probe(kind) => None,
            (Some(first), Some(second)) => first.joined(second, rows).filter(|_| is_colocated),
            (Some(probe), None) => self.with_sent(probe, b, rows),
            (None, Some(probe)) if kind == JoinKind::Inner => self.with_sent(probe, a, rows),
            (None, _) => None,
        };
        let from_shards = in_shards.and_then(|work| planner.cost_from_shards(work)).unwrap_or(f64::INFINITY);
        let forward = self.lookup(b, left.leaves, kind, owner);
        // A semi join can look up its distinct right rows in a left table.
        let may_turn = kind == JoinKind::Inner || (kind == JoinKind::Semi && !has_other);
        let backward = if may_turn { self.lookup(a, right.leaves, JoinKind::Inner, owner) } else { None };
        for (lookup, outer, turns) in [(forward, left.output, false), (backward, right.output, true)] {
            if let Some(found) = lookup.map(|cost| planner.by_lookups(outer, cost, rows))
                && found.cost + 0.01 < output.cost.min(from_shards)
            {
                (output, is_turned, in_shards) = (found, turns, None);
            }
        }
        let leaves = left.leaves | right.leaves;
        // Many rows of the last join are probably aggregated, which the shards do too.
        let is_last = leaves.count_ones() as usize == self.graph.leaves.len();
        if from_shards < output.cost && in_shards.is_some_and(|work| is_last || planner.fits_answers(work)) {
            output = Input { rows, cost: from_shards, is_scan: false };
        }
        Some(Tree {
            leaves,
            neighbours: (left.neighbours | right.neighbours) & !leaves,
            output,
            inputs: Some(if is_turned && kind == JoinKind::Inner { (b, a) } else { (a, b) }),
            has_lookup: forward.is_some(),
            in_shards,
        })
    }

    /// The join in shards with a tree that is a small table outside of shards.
    fn with_sent(&self, probe: ShardWork, tree: usize, rows: f64) -> Option<ShardWork> {
        let is_sent = self.planner.is_sent(&self.graph.leaves.get(tree)?.rel, probe.shards, probe.rows);
        is_sent.then(|| probe.with_sent(self.trees[tree].output, rows))
    }

    fn rows(&mut self, a: usize, b: usize, kind: JoinKind) -> Option<f64> {
        let (left, right) = (self.trees[a].leaves, self.trees[b].leaves);
        if let Some(known) = self.estimates.get(&(left | right)) {
            return Some(known.rows);
        }
        let owner = (kind != JoinKind::Inner).then_some(b);
        let (mut on, mut after) = (Vec::new(), Vec::new());
        for (at, edge) in self.edges(a, b) {
            if edge.owner == owner { on.push(self.conditions[at]) } else { after.push(&edge.cond) }
        }
        let mut estimate =
            self.planner.joined(self.estimates.get(&left)?, self.estimates.get(&right)?, kind, &on);
        if !after.is_empty() {
            estimate = self.planner.narrowed(estimate, &after, false);
        }
        let rows = estimate.rows;
        self.estimates.insert(left | right, estimate);
        Some(rows)
    }

    /// What it costs to find the rows of a tree for one row of the leaves `outer`, if the tree is a leaf with an index.
    fn lookup(
        &mut self,
        tree: usize,
        outer: LeafSet,
        kind: JoinKind,
        owner: Option<usize>,
    ) -> Option<LookupCost> {
        let (planner, graph) = (self.planner, self.graph);
        let (mut columns, mut edges) = (Vec::new(), Vec::new());
        for key in self.keys.get(tree)? {
            let edge = &graph.edges[key.edge];
            if edge.owner == owner
                && edge.is_equation_between(outer, bit(tree))
                && !columns.contains(&key.column)
            {
                columns.push(key.column);
                edges.push(edge);
            }
        }
        if columns.is_empty() {
            return None;
        }
        let (rel, used) = (&graph.leaves[tree].rel, &self.uses[tree]);
        *self.lookups.entry((tree, columns)).or_insert_with_key(|(_, columns)| {
            let is_tree = is_tree_scan(rel);
            if let Rel::Scan { table, .. } = scan_and_filter(rel).0
                && !is_tree
            {
                let on: Vec<Expr> = edges.iter().map(|edge| edge.cond.clone()).collect();
                let cost = planner.lookup(rel, kind, &on, used).map(|lookup| lookup.cost);
                if cost.is_some() || !table.indexes.iter().any(super::inverted::stores_hashes) {
                    return cost;
                }
            }
            let each = planner.costs.run + planner.keyed_cost(rel, columns)?;
            let may_rescan = is_tree || (!planner.has_barriers && each < RUN_MAX);
            (may_rescan && kind != JoinKind::NullAwareAnti).then_some(LookupCost { each, row: 0.0 })
        })
    }
}

/// Lowering knows which columns are needed. Here they are all that the statement reads.
fn table_use(planner: &Planner<'_>, rel: &Rel) -> TableUse {
    match scan_and_filter(rel).0 {
        Rel::Scan { table, cols, .. } if !table.is_tree() => TableUse {
            needed: (0..cols.len()).filter(|at| planner.uses.contains_key(&cols[*at])).collect(),
            special: Arc::new(SpecialIndexes::of(table, cols, &planner.special_indexes)),
            only: None,
        },
        _ => TableUse::default(),
    }
}

/// The equations with a column of this leaf on one side. For a table, the column must be of use to an index.
fn keys_of(graph: &Graph, leaf: usize, estimate: &Estimate) -> Vec<Key> {
    let is_useful = |column: ColId| match scan_and_filter(&graph.leaves[leaf].rel).0 {
        Rel::Scan { table, cols, .. } => {
            cols.iter().position(|id| *id == column).is_some_and(|at| may_be_indexed(table, at))
        }
        _ => true,
    };
    let key = |(at, edge): (usize, &Edge)| {
        let ((a, b), (x, y)) = (edge.sides?, *sides(&edge.cond).first()?);
        let own = if a == bit(leaf) { x } else { (b == bit(leaf)).then_some(y)? };
        let column =
            expr_cols(own).into_iter().find(|id| estimate.column(*id).is_some() && is_useful(*id))?;
        Some(Key { edge: at, column })
    };
    graph.edges.iter().enumerate().filter(|(_, edge)| edge.leaves & bit(leaf) != 0).filter_map(key).collect()
}

pub(super) fn may_be_indexed(table: &TableDescriptor, position: usize) -> bool {
    table.indexes.iter().flat_map(|index| &index.keys).any(|key| match key.what {
        IndexKeyKind::Column(id) => table.column_ordinal(id) == Some(position),
        IndexKeyKind::Expression(..) => true,
    })
}
