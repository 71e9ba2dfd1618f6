//! A tree of joins as its inputs and the conditions between them, which may be joined in any order.
//!
//! The right input of a left, semi or anti join is a *dependent* leaf. It keeps its kind and its ON, and it can be joined
//! to any rows that have the leaves which this ON reads:
//!
//! ```text
//!   (a JOIN b) LEFT JOIN c ON c.x = a.x    =    (a LEFT JOIN c ON c.x = a.x) JOIN b
//! ```
//! Other conditions on its columns apply after that join. A full join or a barrier is a leaf, whatever it contains.

use base::map::HashMap;
use sql_eval::Expr;
use sql_parser::stack::with_stack;

use super::equalities::{equation, sides};
use super::filtered;
use super::sargs::is_alike;
use crate::logical::{ColId, Rel, conjuncts, expr_cols, is_leakproof, strip, varies, volatile};
use crate::plan::JoinKind;

/// One bit for each leaf.
pub(super) type LeafSet = u128;
pub(super) const LEAVES_MAX: usize = LeafSet::BITS as usize;
/// The equations between more equal columns are not completed.
const CLASS_MAX: usize = 12;

pub(super) struct Leaf {
    pub(super) rel: Rel,
    /// Not `Inner` for a dependent leaf.
    pub(super) kind: JoinKind,
    /// The leaves that must be joined before a dependent one.
    pub(super) requires: LeafSet,
}

pub(super) struct Edge {
    pub(super) cond: Expr,
    /// The leaves that it reads, and its owner.
    pub(super) leaves: LeafSet,
    /// For an equation: those that each side reads.
    pub(super) sides: Option<(LeafSet, LeafSet)>,
    /// The dependent leaf in whose ON it is.
    pub(super) owner: Option<usize>,
    /// It equates these columns of two leaves that are not dependent.
    equates: Option<(ColId, ColId)>,
}

impl Edge {
    /// Whether it is an equation of one set with the other.
    pub(super) fn is_equation_between(&self, left: LeafSet, right: LeafSet) -> bool {
        let within = |part: LeafSet, set: LeafSet| part != 0 && part & !set == 0;
        self.sides.is_some_and(|(a, b)| {
            (within(a, left) && within(b, right)) || (within(b, left) && within(a, right))
        })
    }
}

/// An order of joins. The right input of a join is a dependent leaf, or has leaves that are not.
pub(super) enum Order {
    Leaf(usize),
    Join(Box<Order>, Box<Order>),
}

#[derive(Default)]
pub(super) struct Graph {
    pub(super) leaves: Vec<Leaf>,
    pub(super) edges: Vec<Edge>,
}

/// Whether a node is a join, or a filter above one, that can be taken apart.
pub(super) fn is_open(rel: &Rel) -> bool {
    match rel {
        Rel::Join { kind: JoinKind::Right | JoinKind::Full, .. } => false,
        Rel::Join { on, .. } => !on.iter().any(volatile),
        Rel::Filter { input, conds } => {
            matches!(**input, Rel::Join { .. }) && !conds.iter().any(volatile) && is_open(input)
        }
        _ => false,
    }
}

/// The leaves that the graph of a tree has, in the order of the tree.
pub(super) fn leaves(rel: &Rel) -> Vec<&Rel> {
    let (mut out, mut pending) = (Vec::new(), vec![(rel, true)]);
    while let Some((rel, may_open)) = pending.pop() {
        match rel {
            _ if !may_open || !is_open(rel) => out.push(rel),
            Rel::Join { left, right, kind, .. } => {
                pending.extend([(&**right, *kind == JoinKind::Inner), (&**left, true)]);
            }
            _ => pending.extend(rel.inputs().into_iter().map(|input| (input, true))),
        }
    }
    out
}

impl Graph {
    /// Takes a tree apart. It has at most [`LEAVES_MAX`] leaves.
    pub(super) fn of(rel: Rel) -> Graph {
        let mut graph = Graph::default();
        let mut conds = Vec::new();
        graph.add(rel, &mut conds);
        let mut leaf_of: HashMap<ColId, LeafSet> = HashMap::default();
        let mut dependent: LeafSet = 0;
        for (at, leaf) in graph.leaves.iter().enumerate() {
            leaf_of.extend(leaf.rel.cols().into_iter().map(|id| (id, bit(at))));
            dependent |= if leaf.kind == JoinKind::Inner { 0 } else { bit(at) };
        }
        let read = |expr: &Expr| -> LeafSet {
            expr_cols(expr).iter().filter_map(|id| leaf_of.get(id)).fold(0, |all, leaf| all | *leaf)
        };
        let edge = |cond: Expr, owner: Option<usize>| {
            let (leaves, equation) = (read(&cond), sides(&cond).first().copied());
            let is_free = owner.is_none() && leaves & dependent == 0 && leaves.count_ones() == 2;
            let equates = match equation.map(|(a, b)| (strip(a), strip(b))) {
                Some((Expr::Column(a, s), Expr::Column(b, t))) if is_free && is_alike(*s, *t) => {
                    Some((*a, *b))
                }
                _ => None,
            };
            let sides = equation.map(|(a, b)| (read(a), read(b)));
            Edge { leaves: leaves | owner.map_or(0, bit), sides, owner, equates, cond }
        };
        graph.edges = conds.into_iter().map(|(cond, owner)| edge(cond, owner)).collect();
        let implied = graph.implied();
        graph
            .edges
            .extend(implied.into_iter().map(|cond| edge(cond, None)).filter(|new| new.equates.is_some()));
        for edge in &graph.edges {
            if let Some(owner) = edge.owner {
                graph.leaves[owner].requires |= edge.leaves & !bit(owner);
            }
        }
        graph
    }

    fn add(&mut self, rel: Rel, conds: &mut Vec<(Expr, Option<usize>)>) {
        let is_open = is_open(&rel);
        let (own, owner) = match rel {
            Rel::Join { left, right, kind, on } if is_open => {
                let first = self.leaves.len();
                with_stack(|| self.add(*left, conds));
                if kind == JoinKind::Inner {
                    with_stack(|| self.add(*right, conds));
                    (on, None)
                } else {
                    // An ON that can fail must not see rows that the joins before it remove.
                    let at = self.leaves.len();
                    let stays = !on.iter().all(is_leakproof) || varies(&right);
                    let requires = if stays { bit(at) - bit(first) } else { 0 };
                    self.leaves.push(Leaf { rel: *right, kind, requires });
                    (on, Some(at))
                }
            }
            Rel::Filter { input, conds: own } if is_open => {
                self.add(*input, conds);
                (own, None)
            }
            rel => return self.leaves.push(Leaf { rel, kind: JoinKind::Inner, requires: 0 }),
        };
        let mut parts = Vec::new();
        own.into_iter().for_each(|cond| conjuncts(cond, &mut parts));
        conds.extend(parts.into_iter().map(|cond| (cond, owner)));
    }

    /// `a = b AND b = c` implies `a = c`, so `a` and `c` can be joined first.
    fn implied(&self) -> Vec<Expr> {
        let mut classes = Classes::default();
        let mut members: Vec<(ColId, &Expr)> = Vec::new();
        for edge in &self.edges {
            let (Some((a, b)), Some((x, y))) = (edge.equates, sides(&edge.cond).first().copied()) else {
                continue;
            };
            classes.unite(a, b);
            for member in [(a, x), (b, y)] {
                if members.iter().all(|(known, _)| *known != member.0) {
                    members.push(member);
                }
            }
        }
        members.sort_by_key(|(id, _)| classes.root(*id));
        let is_given = |a: ColId, b: ColId| {
            self.edges.iter().any(|edge| edge.equates == Some((a, b)) || edge.equates == Some((b, a)))
        };
        let mut implied = Vec::new();
        for class in members.chunk_by(|a, b| classes.root(a.0) == classes.root(b.0)) {
            for (at, (a, x)) in class.iter().enumerate().filter(|_| (3..=CLASS_MAX).contains(&class.len())) {
                let missing = class[..at].iter().filter(|(b, _)| !is_given(*a, *b));
                implied.extend(missing.filter_map(|(_, y)| equation(y, y, x)));
            }
        }
        implied
    }

    /// Puts the tree together in an order. Equations that follow from earlier ones are left out.
    pub(super) fn build(self, order: &Order) -> Rel {
        let leaves = self.leaves.into_iter().map(Some).collect();
        let mut builder = Builder { leaves, edges: self.edges, classes: Classes::default() };
        builder.tree(order).0
    }
}

pub(super) fn bit(leaf: usize) -> LeafSet {
    1 << leaf
}

struct Builder {
    leaves: Vec<Option<Leaf>>,
    /// Those that are not applied yet.
    edges: Vec<Edge>,
    classes: Classes,
}

impl Builder {
    fn tree(&mut self, order: &Order) -> (Rel, LeafSet) {
        let (left, right) = match order {
            Order::Leaf(at) => {
                return (self.leaves[*at].take().map_or_else(Rel::unit, |leaf| leaf.rel), bit(*at));
            }
            Order::Join(left, right) => (&**left, &**right),
        };
        let (kind, owner) = match right {
            Order::Leaf(at) => {
                let kind = self.leaves[*at].as_ref().map_or(JoinKind::Inner, |leaf| leaf.kind);
                (kind, (kind != JoinKind::Inner).then_some(*at))
            }
            Order::Join(..) => (JoinKind::Inner, None),
        };
        let ((left, left_set), (right, right_set)) = (self.tree(left), self.tree(right));
        let set = left_set | right_set;
        let (own, later): (Vec<Edge>, Vec<Edge>) =
            std::mem::take(&mut self.edges).into_iter().partition(|edge| edge.leaves & !set == 0);
        self.edges = later;
        let (mut on, mut after) = (Vec::new(), Vec::new());
        for edge in own {
            if edge.owner != owner {
                after.push(edge.cond);
            } else if edge.equates.is_none_or(|(a, b)| self.classes.unite(a, b)) {
                on.push(edge.cond);
            }
        }
        (filtered(Rel::Join { left: Box::new(left), right: Box::new(right), kind, on }, after), set)
    }
}

/// Sets of equal columns. Each column but one of a set refers to another one.
#[derive(Default)]
struct Classes(HashMap<ColId, ColId>);

impl Classes {
    fn root(&self, mut id: ColId) -> ColId {
        while let Some(next) = self.0.get(&id) {
            id = *next;
        }
        id
    }

    /// Returns false if the columns are in one set already.
    fn unite(&mut self, a: ColId, b: ColId) -> bool {
        let (a, b) = (self.root(a), self.root(b));
        if a != b {
            self.0.insert(b, a);
        }
        a != b
    }
}
