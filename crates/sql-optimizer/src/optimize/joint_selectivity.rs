//! Selectivities of conditions on columns that depend on each other, from [statistics objects](super::statistics_objects).
//!
//! A list of common values goes first: the conditions are tried on each entry. The equalities that are left use the
//! degrees of dependencies. If `zip` determines `city` in the fraction `d` of the rows, then
//!
//! ```text
//!   P(zip = z AND city = c) = P(z) · (d · min(1, P(c) / P(z)) + (1 - d) · P(c))
//! ```
//! This assumes that `z` lies in `c`. Only a list can tell that it does not.

use catalog::KeyDependency;
use datum::Datum;
use sql_eval::function::Comparison;
use sql_eval::{EvalContext, Expr};

use super::cardinality::parts;
use super::equalities::sides;
use super::sampling::is_quick;
use super::sargs::narrow;
use super::statistics_objects::{NODES_MAX, Object};
use super::{Planner, nodes};
use crate::logical::{ColId, expr_cols, is_leakproof};

/// The values in an array that is not known.
const ARRAY_VALUES: f64 = 10.0;

impl Planner<'_> {
    /// The fraction of rows that all conditions keep.
    pub(super) fn selectivity_of_all<'e>(&self, conds: impl IntoIterator<Item = &'e Expr>) -> f64 {
        if self.objects.is_empty() {
            return self.independent_selectivity(conds);
        }
        let conds = parts(conds);
        if !self.objects.concern(&conds) {
            return self.independent_selectivity(conds);
        }
        // One object may have the key `side = 'east'`, and another one `side`. A stand-in would hide the latter.
        let seen = |cond: &Expr| match equality(cond) {
            Some((id, _)) if self.objects.of_key(id).is_some() => cond.clone(),
            _ => self.objects.with_stand_ins(cond),
        };
        let conds: Vec<Expr> = conds.into_iter().map(seen).collect();
        let mut rest: Vec<&Expr> = conds.iter().collect();
        let mut lists = self.objects.with_any(&columns_of(&rest));
        lists.retain(|object| !object.found.common.is_empty());
        let mut all = 1.0;
        while let Some(at) = self.widest_list(&lists, &rest) {
            let object = lists.remove(at);
            let (own, others): (Vec<&Expr>, Vec<&Expr>) =
                rest.iter().copied().partition(|cond| self.can_try(cond, object));
            if let Some(kept) = self.listed_selectivity(object, &own) {
                all *= kept;
                rest = others;
            }
        }
        all * self.independent_selectivity(rest.iter().copied()) * self.dependence(&rest)
    }

    /// The position of the list that can try conditions on the most keys, if these are at least two. Of two such lists,
    /// the one with fewer keys has more of the rows.
    fn widest_list(&self, lists: &[&Object], conds: &[&Expr]) -> Option<usize> {
        let width = |object: &Object| {
            let own: Vec<&Expr> = conds.iter().copied().filter(|cond| self.can_try(cond, object)).collect();
            columns_of(&own).len()
        };
        let ranked =
            lists.iter().enumerate().map(|(at, it)| (width(it), std::cmp::Reverse(it.keys.len()), at));
        ranked.filter(|(width, ..)| *width >= 2).max().map(|(.., at)| at)
    }

    /// See [`super::sampling`] for the limits.
    fn can_try(&self, cond: &Expr, object: &Object) -> bool {
        let is_logic = |part: &Expr| {
            matches!(
                part,
                Expr::And(_) | Expr::Or(_) | Expr::Not(_) | Expr::IsNull(_) | Expr::IsDistinct { .. }
            )
        };
        let read = expr_cols(cond);
        !read.is_empty()
            && read.iter().all(|id| object.keys.contains(id))
            && nodes(cond) <= NODES_MAX
            && cond.is_immutable()
            && !cond.any(&|part| !is_logic(part) && !is_quick(part))
            && (!self.has_barriers || is_leakproof(cond))
    }

    /// `None` if a condition fails for an entry.
    fn listed_selectivity(&self, object: &Object, conds: &[&Expr]) -> Option<f64> {
        let position = |id: ColId| object.keys.iter().position(|key| *key == id).unwrap_or(0) as u32;
        let test = Expr::And(conds.iter().map(|cond| cond.remap_columns(&position)).collect());
        let (mut kept, mut expected, mut listed, mut least) = (0.0_f64, 0.0_f64, 0.0_f64, 1.0_f64);
        for entry in &object.found.common {
            listed += entry.fraction;
            least = least.min(entry.fraction);
            if test.eval_bool(&entry.values, &EvalContext::none()).ok()? {
                kept += entry.fraction;
                expected += entry.base_fraction;
            }
        }
        let independent = self.independent_selectivity(conds.iter().copied());
        let mut others =
            if kept > 0.0 { independent - expected } else { independent * self.dependence(conds) };
        // A combination that is not listed is no more frequent than the last one that is.
        let asked: Option<f64> = conds.iter().map(|cond| Some(equality(cond)?.1)).product();
        if let Some(asked) = asked.filter(|_| columns_of(conds).len() == object.keys.len()) {
            others = others.min(asked * least);
        }
        let one_row = 1.0 / object.found.keys.rows.max(1.0);
        Some((kept + others.min(1.0 - listed).max(0.0)).max(one_row).min(1.0))
    }

    /// By how much the dependencies between their columns raise the selectivity of the equalities among some conditions.
    fn dependence(&self, conds: &[&Expr]) -> f64 {
        let fixed: Vec<(ColId, &Expr)> =
            conds.iter().filter_map(|cond| Some((equality(cond)?.0, *cond))).collect();
        let mut columns: Vec<ColId> = fixed.iter().map(|(id, _)| *id).collect();
        // A column that others determine is left out from then on, so that no cycle arises.
        let mut chosen: Vec<(Vec<ColId>, ColId, f64)> = Vec::new();
        while let Some((from, to, degree)) = self.strongest_dependency(&columns) {
            columns.retain(|id| *id != to);
            chosen.push((from, to, degree));
        }
        let alone = |id: ColId| {
            let own = fixed.iter().filter(|(column, _)| *column == id).map(|(_, cond)| *cond);
            self.independent_selectivity(own).max(f64::MIN_POSITIVE)
        };
        // The selectivities of determined columns among the rows that the others leave.
        let mut given: Vec<(ColId, f64)> = Vec::new();
        let mut factor = 1.0;
        for (from, to, degree) in chosen.into_iter().rev() {
            let share =
                |id: &ColId| given.iter().find(|it| it.0 == *id).map_or_else(|| alone(*id), |it| it.1);
            let (before, own) = (from.iter().map(share).product::<f64>(), alone(to));
            let kept = degree * (own / before).min(1.0) + (1.0 - degree) * own;
            given.push((to, kept));
            factor *= kept / own;
        }
        factor
    }

    /// Among these columns: those that determine another one best, that one, and the degree.
    fn strongest_dependency(&self, columns: &[ColId]) -> Option<(Vec<ColId>, ColId, f64)> {
        let mut best: Option<(&Object, &KeyDependency, ColId)> = None;
        for object in self.objects.with_any(columns) {
            let present = object.keys_among(columns);
            for own in object.found.dependencies.iter().filter(|it| it.from & !present == 0) {
                let to = object.keys.get(usize::from(own.to)).filter(|to| columns.contains(to));
                if let Some(to) = to.filter(|_| best.is_none_or(|(_, known, _)| known.degree < own.degree)) {
                    best = Some((object, own, *to));
                }
            }
        }
        best.map(|(object, dependency, to)| (object.columns(dependency.from), to, dependency.degree))
    }
}

/// The columns that conditions read, each once.
fn columns_of(conds: &[&Expr]) -> Vec<ColId> {
    let mut all: Vec<ColId> = conds.iter().copied().flat_map(expr_cols).collect();
    all.sort_unstable();
    all.dedup();
    all
}

/// If a condition compares one column with some values for equality: that column, and how many values.
fn equality(cond: &Expr) -> Option<(ColId, f64)> {
    let Expr::Or(branches) = cond else { return single_equality(cond) };
    let each: Vec<(ColId, f64)> = branches.iter().map(single_equality).collect::<Option<_>>()?;
    let id = each.first()?.0;
    each.iter().all(|own| own.0 == id).then(|| (id, each.iter().map(|own| own.1).sum()))
}

fn single_equality(cond: &Expr) -> Option<(ColId, f64)> {
    let (column, values): (&Expr, f64) = match cond {
        Expr::Column(..) => (cond, 1.0),
        Expr::Not(inner) => (&**inner, 1.0),
        Expr::In { left, list } if !list.items.iter().any(Expr::has_columns) => {
            (&**left, list.items.len() as f64)
        }
        Expr::AnyAll { left, function, array, all: false }
            if function.comparison == Some(Comparison::Eq) && !array.has_columns() =>
        {
            match &**array {
                Expr::Const(Datum::Array(array), _) => (&**left, array.items.len() as f64),
                _ => (&**left, ARRAY_VALUES),
            }
        }
        _ => (sides(cond).into_iter().find(|(_, value)| !value.has_columns())?.0, 1.0),
    };
    if let Expr::Column(id, _) = narrow(column) { Some((*id, values)) } else { None }
}
