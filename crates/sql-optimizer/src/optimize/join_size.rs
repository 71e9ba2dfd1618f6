//! The rows of a join, from the estimates of its inputs.
//!
//! An equality keeps one pair in as many as the column with more values has. Equalities that say the same count once.
//! Several equalities between two tables cannot tell more combinations apart than a key among their columns has:
//!
//! ```text
//!   items (part, supplier) = offers (part, supplier)    20,000 parts × 1,000 suppliers, but only 80,000 offers
//! ```

use catalog::{ColumnId, layout};
use sql_eval::Expr;

use super::Planner;
use super::cardinality::{ColumnEstimate, Estimate, parts};
use super::equalities::sides;
use super::or_conditions::own_branches;
use super::sargs::narrow;
use crate::logical::{ColId, Rel, expr_cols};
use crate::plan::JoinKind;

/// Products of many tables stay finite.
const ROWS_MAX: f64 = 1e100;
/// An anti join is assumed to keep at least this part of its rows.
const UNMATCHED_MIN: f64 = 0.05;
/// A condition beside the equalities leaves at most this part of the rows with a match. It often excludes one row of
/// each key, as `b.at > a.at` does.
const RESIDUAL_MATCHES_MAX: f64 = 0.8;

/// What estimates need of a condition of a join.
#[derive(Clone, Copy)]
pub(super) struct JoinCondition {
    /// It is an equation, and each side reads one column.
    columns: Option<(ColId, ColId)>,
    /// The sides are these columns themselves.
    is_plain: bool,
    /// Its selectivity, unless the columns are on the two sides of the join.
    keeps: f64,
}

/// A column of the left input, and the one of the right input that it must equal.
type Equation<'e> = (&'e ColumnEstimate, &'e ColumnEstimate);

/// How the rows of two inputs match.
struct Matches {
    pairs: f64,
    /// The part of the left rows that has a match.
    part: f64,
}

impl Planner<'_> {
    /// `inputs` have the columns that the condition reads.
    pub(super) fn join_condition(&self, cond: &Expr, inputs: &[&Estimate]) -> JoinCondition {
        let only = |expr: &Expr| <[ColId; 1]>::try_from(expr_cols(expr)).ok().map(|[id]| id);
        let is_column = |expr: &Expr| matches!(narrow(expr), Expr::Column(..));
        let equation = sides(cond).first().copied();
        let mut keeps = self.selectivity(cond);
        if matches!(cond, Expr::Or(_)) {
            // What an OR says about single tables has narrowed these tables already.
            let source = |id: ColId| Some(inputs.iter().find_map(|input| input.column(id))?.source);
            let mut sources: Vec<ColId> = expr_cols(cond).into_iter().filter_map(source).collect();
            sources.sort_unstable();
            sources.dedup();
            for own in sources.iter().filter(|_| sources.len() > 1) {
                let is_own = |part: &Expr| {
                    part.has_columns() && expr_cols(part).into_iter().all(|id| source(id) == Some(*own))
                };
                let applied = own_branches(cond, &is_own).map_or(1.0, |derived| self.selectivity(&derived));
                keeps = (keeps / applied.max(f64::MIN_POSITIVE)).min(1.0);
            }
        }
        JoinCondition {
            columns: equation.and_then(|(a, b)| only(a).zip(only(b))),
            is_plain: equation.is_some_and(|(a, b)| is_column(a) && is_column(b)),
            keeps,
        }
    }

    pub(super) fn joined_on(
        &self,
        left: &Estimate,
        right: &Estimate,
        kind: JoinKind,
        on: &[&Expr],
    ) -> Estimate {
        let conds: Vec<JoinCondition> =
            on.iter().map(|cond| self.join_condition(cond, &[left, right])).collect();
        self.joined(left, right, kind, &conds)
    }

    pub(super) fn joined(
        &self,
        left: &Estimate,
        right: &Estimate,
        kind: JoinKind,
        conds: &[JoinCondition],
    ) -> Estimate {
        let Matches { pairs, part } = self.matches(left, right, conds);
        let rows = match kind {
            JoinKind::Inner => pairs,
            JoinKind::Left => pairs.max(left.rows),
            JoinKind::Right => pairs.max(right.rows),
            JoinKind::Full => pairs.max(left.rows).max(right.rows),
            JoinKind::Semi => return left.clone().with_rows((left.rows * part).max(1.0)),
            JoinKind::Anti | JoinKind::NullAwareAnti => {
                return left.clone().with_rows((left.rows * (1.0 - part).max(UNMATCHED_MIN)).max(1.0));
            }
            JoinKind::RightSemi | JoinKind::RightAnti => return right.clone(),
        };
        let rows = rows.clamp(1.0, ROWS_MAX);
        let mut out = Estimate { rows, columns: [&left.columns[..], &right.columns[..]].concat() };
        if kind == JoinKind::Left {
            let padded = left.rows * (1.0 - part) / rows;
            out.columns[left.columns.len()..].iter_mut().for_each(|column| column.not_null *= 1.0 - padded);
        }
        for cond in conds.iter().filter(|cond| cond.is_plain && kind == JoinKind::Inner) {
            let found = cond.columns.and_then(|(a, b)| Some((*out.column(a)?, *out.column(b)?)));
            let Some((a, b)) = found else { continue };
            for column in out.columns.iter_mut().filter(|own| own.class == a.class || own.class == b.class) {
                (column.class, column.not_null) = (a.class, 1.0);
                if !a.is_guess && !b.is_guess {
                    (column.domain, column.distinct) = (a.domain.min(b.domain), a.distinct.min(b.distinct));
                }
            }
        }
        out.with_rows(rows)
    }

    /// Whether each left row of a join probably has a match.
    pub(super) fn all_match(&self, left: &Rel, right: &Rel, on: &[Expr]) -> bool {
        let wanted: Vec<ColId> = on.iter().flat_map(expr_cols).collect();
        let (left, right) = (self.estimate(left, &wanted), self.estimate(right, &wanted));
        let conds: Vec<JoinCondition> =
            parts(on).into_iter().map(|cond| self.join_condition(cond, &[&left, &right])).collect();
        self.matches(&left, &right, &conds).part >= 0.9
    }

    fn matches(&self, left: &Estimate, right: &Estimate, conds: &[JoinCondition]) -> Matches {
        let (mut equations, mut residual) = (Vec::<Equation<'_>>::new(), 1.0);
        for cond in conds {
            let across = |a: ColId, b: ColId| left.column(a).zip(right.column(b));
            match cond.columns.and_then(|(a, b)| across(a, b).or_else(|| across(b, a))) {
                Some((a, b)) if equations.iter().any(|(c, d)| (a.class, b.class) == (c.class, d.class)) => {}
                Some(equation) => equations.push(equation),
                None => residual *= cond.keeps,
            }
        }
        let values = self.combinations(left, right, equations.clone());
        let comparable: f64 = equations.iter().map(|(a, _)| a.not_null).product();
        let candidates = right.rows * equations.iter().map(|(_, b)| b.not_null).product::<f64>();
        let each = comparable * candidates / values * residual;
        let part = if equations.is_empty() || equations.iter().any(|(a, b)| a.is_guess || b.is_guess) {
            each.min(0.5)
        } else {
            let keys = equations.iter().map(|(_, b)| b.distinct).product::<f64>().min(candidates).max(1.0);
            let any_passes = 1.0 - (1.0 - residual).powf((candidates / keys).max(1.0));
            let any_passes = if residual < 1.0 { any_passes.min(RESIDUAL_MATCHES_MAX) } else { 1.0 };
            comparable * (keys / values).min(1.0) * any_passes
        };
        Matches { pairs: left.rows * each, part }
    }

    /// Of so many pairs of rows, one satisfies all equations.
    fn combinations<'e>(&self, left: &'e Estimate, right: &'e Estimate, mut rest: Vec<Equation<'e>>) -> f64 {
        let equal =
            |side: &'e Estimate, class: ColId| side.columns.iter().filter(move |own| own.class == class);
        let mut all = 1.0;
        while let Some((a, b)) = rest.pop() {
            // Find the two tables that the most equations are between, through any of the equal columns.
            let (mut between, mut places) = (vec![(a, b)], Vec::<usize>::new());
            for x in equal(left, a.class).filter(|_| !rest.is_empty()) {
                for y in equal(right, b.class) {
                    let (mut found, mut at) = (vec![(x, y)], Vec::new());
                    for (place, (c, d)) in rest.iter().enumerate() {
                        let c = equal(left, c.class).find(|own| own.source == x.source);
                        let d = equal(right, d.class).find(|own| own.source == y.source);
                        if let Some(equation) = c.zip(d) {
                            found.push(equation);
                            at.push(place);
                        }
                    }
                    if at.len() > places.len() {
                        (between, places) = (found, at);
                    }
                }
            }
            for place in places.into_iter().rev() {
                rest.remove(place);
            }
            let independent: f64 = between.iter().map(|(a, b)| values(a, b)).product();
            all *= if between.len() > 1 { independent.min(self.keys_between(&between)) } else { independent };
        }
        all
    }

    /// The most combinations that the columns of several equations between two tables can have.
    fn keys_between(&self, between: &[Equation<'_>]) -> f64 {
        let left = self.key_rows(between.iter().map(|(a, _)| a.id));
        let right = self.key_rows(between.iter().map(|(_, b)| b.id));
        let sources = between.iter().map(|(a, b)| a.source_rows.max(b.source_rows)).fold(1.0, f64::max);
        let mut keys = left.into_iter().chain(right).reduce(f64::max).unwrap_or(sources);
        // Both tables may be narrowed to one tenant, whose number is a part of the key.
        for (a, b) in between {
            keys *= a.fixed.zip(b.fixed).map_or(1.0, |(a, b)| a.max(b));
        }
        keys.max(1.0)
    }

    /// If these columns of a table include a unique key, or are a foreign key: the rows of the table with that key.
    fn key_rows(&self, ids: impl Iterator<Item = ColId>) -> Option<f64> {
        let origins: Vec<_> = ids.filter_map(|id| self.cols.get(id as usize)?.origin).collect();
        let table = self.catalog.table_by_id(origins.first()?.0)?;
        let own: Vec<ColumnId> =
            origins.iter().filter(|(of, _)| *of == table.id).map(|(_, id)| *id).collect();
        let has_all = |columns: &[ColumnId]| columns.iter().all(|id| own.contains(id));
        let is_key = table.indexes.iter().any(|index| {
            let columns = layout::key_columns(index);
            let is_whole = index.predicate.is_none() && columns.len() == index.keys.len();
            index.is_declared_unique() && is_whole && has_all(&columns)
        });
        if is_key {
            return Some(self.table_rows(&table.tree()));
        }
        let key =
            table.foreign_keys.iter().find(|key| key.columns.len() == own.len() && has_all(&key.columns))?;
        Some(self.table_rows(&self.catalog.table_by_id(key.target)?.tree()))
    }
}

/// Of so many pairs of rows, one has equal values in these columns.
fn values(a: &ColumnEstimate, b: &ColumnEstimate) -> f64 {
    let (few, many) = if a.domain <= b.domain { (a, b) } else { (b, a) };
    if a.is_guess || b.is_guess {
        // A column that is joined with a key probably refers to it.
        let keys = [a, b].into_iter().filter(|column| column.is_key).map(|column| column.source_rows);
        return keys.reduce(f64::max).unwrap_or(many.domain).max(1.0);
    }
    // A calendar has far more days than there are days with sales. Those that a filter keeps may be a random choice,
    // but queries tend to ask for days with sales. The geometric mean limits the error in both cases.
    few.domain.max((many.domain * many.distinct).sqrt()).max(1.0)
}
