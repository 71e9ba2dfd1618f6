//! Makes a subquery run only where the expression that contains it gets to it.
//!
//! A subquery is an Apply below the node that reads its result, so it would run first, and for each row. If it can fail
//! or has an effect, it gets a *subquery condition*, made from the AND, OR, CASE, COALESCE and FILTER around it.
//!
//! ```text
//!   n = 0 OR (SELECT 1 / n) > 0       the subquery runs where (n = 0) IS NOT TRUE
//!   f(n) OR (SELECT g(n))             c := f(n); the subquery runs where c IS NOT TRUE; the expression reads c
//! ```
//! A subquery condition repeats parts of the expression. So a volatile part is *hoisted*: it becomes a column that is computed before
//! the subquery. The same keeps the order of the calls in `SELECT f(), (SELECT g())`.
//!
//! The binder has given subquery conditions for CASE and COALESCE where it could, because a subquery does not always lie directly
//! below its reader. The parts of a WHERE need none: each is moved below the subqueries that it does not read.

use base::map::HashMap;
use sql_eval::Expr;
use sql_eval::aggregate::AggregateCall;
use sql_eval::operand::OperandCase;
use sql_parser::stack::with_stack;

use super::failures::{can_fail, subquery_can_fail};
use super::rewrite::Columns;
use super::{Planner, subquery_bounds};
use crate::effects::has_effect;
use crate::logical::{ApplyUse, ColId, Rel, conjuncts, expr_cols, same_expr, varies, volatile};
use crate::plan::MergeStep;

/// Gives the subqueries of a tree their conditions. The planner has counted the uses of columns.
pub(super) fn add(planner: &mut Planner<'_>, rel: &mut Rel) {
    with_stack(|| rel.inputs_mut().into_iter().for_each(|input| add(planner, input)));
    match rel {
        Rel::Join { left, right, on, .. } => {
            add_partial(planner, left, Some(&**right), on.iter_mut().collect());
            // The parts of ON that read only the right side are moved into it, like those of a WHERE.
            if matches!(**right, Rel::Apply { .. }) {
                for cond in std::mem::take(on) {
                    conjuncts(cond, on);
                }
                add_partial(planner, right, Some(&**left), on.iter_mut().collect());
            }
        }
        Rel::Merge { input, steps, .. } => {
            add_partial(planner, input, None, steps.iter_mut().flat_map(MergeStep::exprs_mut).collect())
        }
        _ => add_exact(planner, rel),
    }
}

/// For a node that evaluates `exprs` for only some rows of its input. `other` is the other side of a join.
fn add_partial(planner: &mut Planner<'_>, input: &mut Rel, other: Option<&Rel>, exprs: Vec<&mut Expr>) {
    let mut chain = Chain::new(planner, input, &[]);
    if chain.subqueries.iter().any(|subquery| subquery.needs_condition) {
        chain.unavailable = Some(other.map(Rel::cols).unwrap_or_default());
        chain.visit_all(exprs, None);
        chain.rebuild(input);
    }
}

/// For a node that evaluates its expressions once for each row of its input.
fn add_exact(planner: &mut Planner<'_>, rel: &mut Rel) {
    let mut chain = match &*rel {
        Rel::Filter { input, conds } => Chain::new(planner, input, conds),
        Rel::Project { input, .. }
        | Rel::ProjectSet { input, .. }
        | Rel::Aggregate { input, .. }
        | Rel::Insert { input, .. }
        | Rel::Update { input, .. } => Chain::new(planner, input, &[]),
        _ => return,
    };
    if !chain.subqueries.iter().any(|subquery| subquery.needs_condition) {
        return;
    }
    match rel {
        Rel::Filter { conds, .. } => chain.visit_conditions(conds),
        Rel::Project { exprs, .. } => chain.visit_all(exprs.iter_mut().map(|(_, expr)| expr).collect(), None),
        Rel::ProjectSet { calls, .. } => {
            chain.visit_all(calls.iter_mut().flat_map(|call| &mut call.2).collect(), None)
        }
        Rel::Insert { row, .. } => chain.visit_all(row.iter_mut().collect(), None),
        Rel::Update { set, .. } => chain.visit_all(set.iter_mut().map(|(_, expr)| expr).collect(), None),
        Rel::Aggregate { group, aggs, .. } => {
            group.iter_mut().for_each(|(_, expr)| chain.visit(expr));
            aggs.iter_mut().for_each(|(_, call)| chain.visit_aggregate(call));
        }
        _ => {}
    }
    if let Some(input) = rel.inputs_mut().pop() {
        chain.rebuild(input);
    }
}

/// The subqueries directly below a node, while the expressions of that node are visited in the order of evaluation.
struct Chain<'p, 'a> {
    planner: &'p mut Planner<'a>,
    /// In the order in which they run.
    subqueries: Vec<Subquery>,
    /// The position of each subquery, by its result.
    positions: HashMap<ColId, usize>,
    /// What holds wherever evaluation gets to the part that is being visited.
    path: Vec<Step>,
    /// Set by [`add_partial`]. Nothing is hoisted then, and subquery conditions leave out what can fail or reads these columns.
    unavailable: Option<Vec<ColId>>,
}

struct Subquery {
    result: ColId,
    needs_condition: bool,
    is_correlated: bool,
    /// It is a pure EXISTS or IN, so it becomes a join if it is a condition on its own.
    may_join: bool,
    /// How often the statement reads its result.
    uses: u32,
    /// How many of these readers have been seen.
    reads: u32,
    /// What the paths to all these readers have in common.
    when: Option<Vec<Step>>,
    /// The columns that are computed right before it.
    hoisted: Vec<(ColId, Expr)>,
}

#[derive(Clone)]
struct Step {
    /// It is never NULL.
    condition: Expr,
    /// A subquery condition from the binder has it too.
    is_known: bool,
}

/// What the value of a part must be for evaluation to go on.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Passes {
    /// OR
    NotTrue,
    /// AND
    NotFalse,
    /// COALESCE
    Null,
}

impl<'p, 'a> Chain<'p, 'a> {
    /// `conds` are those of the node, if it is a filter.
    fn new(planner: &'p mut Planner<'a>, mut rel: &Rel, conds: &[Expr]) -> Chain<'p, 'a> {
        let mut subqueries = Vec::new();
        let mut tests: Vec<&Expr> = Vec::new();
        while let Rel::Apply { input, inner, kind } = rel
            && let Some(result) = kind.result()
        {
            let is_correlated = !inner.free_cols().is_empty();
            let acts = varies(inner) || planner.acts(inner) || kind.exprs().into_iter().any(volatile);
            let starts_cte = !is_correlated && inner.any(&|node| matches!(node, Rel::CteScan { .. }));
            // PostgreSQL too computes the bounds of an index scan first.
            let is_bound = || {
                !conds.is_empty()
                    && subquery_bounds::helps(planner, inner, result, &Columns::of(input), [conds, &[]])
            };
            subqueries.push(Subquery {
                result,
                needs_condition: acts || ((starts_cte || subquery_can_fail(inner, kind)) && !is_bound()),
                is_correlated,
                may_join: !acts && matches!(kind, ApplyUse::Exists(_) | ApplyUse::Any { .. }),
                uses: planner.uses.get(&result).copied().unwrap_or(0),
                reads: 0,
                when: None,
                hoisted: Vec::new(),
            });
            tests.extend(kind.exprs());
            rel = &**input;
        }
        subqueries.reverse();
        let positions: HashMap<ColId, usize> =
            subqueries.iter().enumerate().map(|(at, subquery)| (subquery.result, at)).collect();
        // These read a result only in the branch in which the expression reads it too.
        for test in tests {
            test.walk(&mut |part| {
                if let Expr::Column(id, _) = part
                    && let Some(at) = positions.get(id)
                {
                    subqueries[*at].reads += 1;
                }
            });
        }
        Chain { planner, subqueries, positions, path: Vec::new(), unavailable: None }
    }

    fn visit_conditions(&mut self, conds: &mut Vec<Expr>) {
        for cond in std::mem::take(conds) {
            conjuncts(cond, conds);
        }
        for at in 0..conds.len() {
            self.visit(&mut conds[at]);
            if !volatile(&conds[at]) {
                continue;
            }
            // PostgreSQL tests cheap conditions first, and the result of an uncorrelated subquery costs nothing.
            let later = conds[at + 1..].iter().filter(|cond| !self.becomes_join(cond));
            let next = later.filter_map(|cond| self.first_conditional(cond)).min();
            let next = next.filter(|next| self.subqueries[*next..].iter().all(|own| own.is_correlated));
            if !self.prepare(&mut conds[at], next) {
                // A subquery condition would be evaluated for rows that this condition rejects.
                return;
            }
        }
    }

    fn becomes_join(&self, cond: &Expr) -> bool {
        match cond {
            Expr::Not(inner) => self.becomes_join(inner),
            Expr::Column(id, _) => self.positions.get(id).is_some_and(|at| self.subqueries[*at].may_join),
            _ => false,
        }
    }

    fn visit_aggregate(&mut self, call: &mut AggregateCall) {
        let args: Vec<&mut Expr> =
            call.args.iter_mut().chain(call.order_by.iter_mut().map(|key| &mut key.0)).collect();
        if let Some(filter) = &mut call.filter {
            self.visit(filter);
            let next = args.iter().filter_map(|arg| self.first_conditional(arg)).min();
            if !self.prepare(filter, next) {
                return;
            }
            self.path.push(Step { condition: is(filter, true), is_known: false });
        }
        self.visit_all(args, None);
        self.path.clear();
    }

    fn visit(&mut self, expr: &mut Expr) {
        if self.first_conditional(expr).is_none() {
            return;
        }
        with_stack(|| match expr {
            Expr::Column(id, _) => self.note_read(*id),
            Expr::Or(parts) => self.visit_all(parts.iter_mut().collect(), Some(Passes::NotTrue)),
            Expr::And(parts) => self.visit_all(parts.iter_mut().collect(), Some(Passes::NotFalse)),
            Expr::Coalesce(parts, _) => self.visit_all(parts.iter_mut().collect(), Some(Passes::Null)),
            Expr::Case { whens, otherwise, .. } => self.visit_case(whens, otherwise),
            Expr::Call { args, .. } | Expr::Row(args, _) | Expr::Array(args, _) => {
                self.visit_all(args.iter_mut().collect(), None)
            }
            other => {
                *other = other.map_children(&mut |child| {
                    let mut child = child.clone();
                    self.visit(&mut child);
                    child
                });
            }
        });
    }

    /// Parts that are evaluated one after the other: all of them, or as long as each `passes`.
    fn visit_all(&mut self, parts: Vec<&mut Expr>, passes: Option<Passes>) {
        let depth = self.path.len();
        let nexts = self.first_conditional_after(parts.iter().map(|part| &**part).collect());
        for (part, next) in parts.into_iter().zip(nexts) {
            self.visit(part);
            let Some(passes) = passes else {
                if has_effect(part) {
                    self.prepare(part, next);
                }
                continue;
            };
            let is_known = passes == Passes::Null && !volatile(part);
            if !self.prepare(part, next) {
                break;
            }
            let condition = match passes {
                Passes::NotTrue => is_not(part, true),
                Passes::NotFalse => is_not(part, false),
                Passes::Null => Expr::is_null_value(part.clone()),
            };
            self.path.push(Step { condition, is_known });
        }
        self.path.truncate(depth);
    }

    fn visit_case(&mut self, whens: &mut Vec<(Expr, Expr)>, otherwise: &mut Option<Box<Expr>>) {
        let depth = self.path.len();
        let parts = whens.iter().flat_map(|(when, then)| [when, then]).chain(otherwise.as_deref());
        let mut nexts = self.first_conditional_after(parts.collect()).into_iter().step_by(2);
        if OperandCase::of(whens, None).is_some() {
            self.visit(&mut whens[0].0);
        }
        let operand = OperandCase::of(whens, None).map(|case| case.operand.clone());
        let has_operand = operand.is_some();
        if let Some(mut operand) = operand {
            if !self.prepare(&mut operand, nexts.next().flatten()) {
                return;
            }
            whens.remove(0);
            for part in whens.iter_mut().map(|(when, _)| when).chain(otherwise.as_deref_mut()) {
                *part = with_operand(part, &operand);
            }
        }
        for ((when, then), next) in whens.iter_mut().zip(nexts) {
            self.visit(when);
            let is_known = !has_operand && !volatile(when);
            if !self.prepare(when, next) {
                return self.path.truncate(depth);
            }
            self.path.push(Step { condition: is(when, true), is_known });
            self.visit(then);
            self.path.pop();
            self.path.push(Step { condition: is_not(when, true), is_known });
        }
        if let Some(otherwise) = otherwise {
            self.visit(otherwise);
        }
        self.path.truncate(depth);
    }

    fn note_read(&mut self, id: ColId) {
        let Some(at) = self.positions.get(&id) else { return };
        let subquery = &mut self.subqueries[*at];
        subquery.reads += 1;
        let when = subquery.when.get_or_insert_with(|| self.path.clone());
        let shared =
            when.iter().zip(&self.path).take_while(|(a, b)| same_expr(&a.condition, &b.condition)).count();
        when.truncate(shared);
    }

    /// Makes a part fit for the subquery condition of the subquery at the position `next`, and of later ones. Returns false if there
    /// is no such subquery, or if the part cannot be computed before it.
    fn prepare(&mut self, part: &mut Expr, next: Option<usize>) -> bool {
        let Some(next) = next else { return false };
        if !volatile(part) {
            return true;
        }
        if self.unavailable.is_some()
            || !self.is_ready(part, next)
            || !self.path.iter().all(|step| self.is_ready(&step.condition, next))
        {
            return false;
        }
        let ty = part.ty();
        let id = self.planner.new_col("?column?", ty);
        let mut value = std::mem::replace(part, Expr::Column(id, ty));
        if !self.path.is_empty() {
            let reached = conjunction(&self.path);
            self.planner.count_reads(&reached);
            value = Expr::Case { whens: vec![(reached, value)], otherwise: None, ty };
        }
        self.subqueries[next].hoisted.push((id, value));
        true
    }

    /// Whether the columns of an expression exist before the subquery at this position runs.
    fn is_ready(&self, expr: &Expr, at: usize) -> bool {
        let is_hoisted_later = |id: &ColId| {
            self.subqueries[at + 1..].iter().any(|later| later.hoisted.iter().any(|(own, _)| own == id))
        };
        expr_cols(expr).iter().all(|id| match self.positions.get(id) {
            Some(own) => *own < at,
            None => !is_hoisted_later(id),
        })
    }

    /// The first of the subqueries that an expression reads and that need a subquery condition.
    fn first_conditional(&self, expr: &Expr) -> Option<usize> {
        let read = expr_cols(expr).into_iter().filter_map(|id| self.positions.get(&id).copied());
        read.filter(|at| self.subqueries[*at].needs_condition).min()
    }

    /// For each part, the same of all parts after it.
    fn first_conditional_after(&self, parts: Vec<&Expr>) -> Vec<Option<usize>> {
        let mut nexts: Vec<Option<usize>> = vec![None; parts.len()];
        for at in (1..parts.len()).rev() {
            nexts[at - 1] = nexts[at].into_iter().chain(self.first_conditional(parts[at])).min();
        }
        nexts
    }

    /// Puts the subquery conditions and the hoisted columns into the tree from which the chain was made.
    fn rebuild(mut self, rel: &mut Rel) {
        let mut applies = Vec::new();
        let mut below = rel.take();
        for _ in 0..self.subqueries.len() {
            if let Rel::Apply { input, inner, kind } = &mut below {
                applies.push((inner.take(), kind.clone()));
                below = input.take();
            }
        }
        for (at, (inner, mut kind)) in applies.into_iter().rev().enumerate() {
            for column in std::mem::take(&mut self.subqueries[at].hoisted) {
                let passed = below.cols().into_iter().map(|id| (id, self.planner.col(id)));
                let exprs = passed.chain([column]).collect();
                below = Rel::Project { input: Box::new(below), exprs };
            }
            if let Some(when) = self.condition_of(at, &kind) {
                self.planner.count_reads(&when);
                kind = kind.only_where(when);
            }
            below = Rel::Apply { input: Box::new(below), inner: Box::new(inner), kind };
        }
        *rel = below;
    }

    fn condition_of(&self, at: usize, kind: &ApplyUse) -> Option<Expr> {
        let subquery = &self.subqueries[at];
        // A reader that was not seen may need the result for each row.
        let steps = subquery.when.as_ref().filter(|_| subquery.reads == subquery.uses)?;
        let mut steps: Vec<Step> =
            steps.iter().take_while(|step| self.is_ready(&step.condition, at)).cloned().collect();
        if let Some(cols) = &self.unavailable {
            steps.retain(|step| {
                !can_fail(&step.condition) && !expr_cols(&step.condition).iter().any(|id| cols.contains(id))
            });
        }
        let is_lazy = matches!(kind, ApplyUse::Lazy { .. });
        steps.iter().any(|step| !(is_lazy && step.is_known)).then(|| conjunction(&steps))
    }
}

fn conjunction(steps: &[Step]) -> Expr {
    Expr::And(steps.iter().map(|step| step.condition.clone()).collect())
}

/// `condition IS TRUE`, or `IS FALSE`.
fn is(condition: &Expr, truth: bool) -> Expr {
    Expr::IsDistinct { left: Box::new(condition.clone()), right: Box::new(Expr::bool(truth)), negated: true }
}

fn is_not(condition: &Expr, truth: bool) -> Expr {
    Expr::Not(Box::new(is(condition, truth)))
}

/// Replaces the placeholder of [`sql_eval::operand`]. Those in another such CASE belong to that one.
fn with_operand(expr: &Expr, operand: &Expr) -> Expr {
    match expr {
        Expr::Call { function, .. } if function.name == "case_value" => operand.clone(),
        Expr::Case { whens, .. } if OperandCase::of(whens, None).is_some() => expr.clone(),
        _ => with_stack(|| expr.map_children(&mut |child| with_operand(child, operand))),
    }
}
