//! The parts of an index that conditions leave.
//!
//! An index is used up to the longest prefix of its keys that conditions bound: equalities and short IN lists, then
//! one array or one range. Each branch of an OR can have its own parts:
//!
//! ```text
//!   (a, b) > (1, 5)   is   a > 1 OR (a = 1 AND b > 5)   ──►   (1, 5)…(1, end) and (2)…end
//! ```

use sql_eval::Expr;

use super::access::ScanRequest;
use super::sargs::{self, Sarg, Test};
use crate::plan::KeyBounds;

/// Most parts of one scan. A list that would exceed this becomes an array, and an OR becomes a filter.
const PARTS_MAX: usize = 1000;
/// Most combinations of several parts with the elements of an array. Beyond that the array is a filter.
const COMBINATIONS_MAX: usize = 100_000;
/// Most bounds of one range. Further ones are filters.
const ENDS_MAX: usize = 8;
/// An OR inside of more levels than this counts as one condition.
const NESTING_MAX: u32 = 8;

/// Parts of an index.
pub(super) struct Ranges {
    pub(super) bounds: Vec<KeyBounds>,
    /// The conditions that they come from.
    pub(super) used: Vec<usize>,
    /// Those of them that all rows in the parts satisfy.
    pub(super) enforced: Vec<usize>,
}

impl Ranges {
    /// The parts of an index with these key columns. Of two equalities, the first is used.
    ///
    /// The columns after the `declared` ones are the primary key. A filter would not compute a value for them unless a
    /// row has the declared keys, so a value that can fail is not used.
    pub(super) fn of<'s>(
        columns: &[usize],
        declared: usize,
        sargs: impl Iterator<Item = &'s Sarg> + Clone,
    ) -> Ranges {
        let mut out = Ranges { bounds: vec![KeyBounds::default()], used: Vec::new(), enforced: Vec::new() };
        for (at, column) in columns.iter().enumerate() {
            let own = || {
                sargs.clone().filter(move |sarg| sarg.column == *column && (at < declared || !sarg.can_fail))
            };
            let parts = out.bounds.len();
            let values = |sarg: &'s Sarg| match &sarg.test {
                Test::Equal(value) => Some((sarg, std::slice::from_ref(value))),
                Test::In(items) if items.len() * parts <= PARTS_MAX => Some((sarg, &items[..])),
                _ => None,
            };
            if let Some((sarg, values)) = own().filter_map(values).min_by_key(|(_, values)| values.len()) {
                let with = |part: &KeyBounds, value: &Expr| KeyBounds {
                    eq: part.eq.iter().chain([value]).cloned().collect(),
                    ..KeyBounds::default()
                };
                out.bounds =
                    out.bounds.iter().flat_map(|part| values.iter().map(|v| with(part, v))).collect();
                out.note(sarg);
                continue;
            }
            let mut arrays = own().filter_map(|sarg| Some((sarg, sarg.test.as_array()?)));
            let fits = |array: &Expr| parts == 1 || parts * known_elements(array) <= COMBINATIONS_MAX;
            if let Some((sarg, array)) = arrays.find(|(_, array)| fits(array)) {
                out.bounds.iter_mut().for_each(|part| part.any = Some(array.clone()));
                out.note(sarg);
            } else if let Some(sarg) = own().find(|sarg| matches!(sarg.test, Test::AnyOrBetween(..)))
                && let Test::AnyOrBetween(array, ends) = &sarg.test
            {
                let both = |part: &KeyBounds| {
                    let (lower, upper) = (vec![ends[0].clone()], vec![ends[1].clone()]);
                    [
                        KeyBounds { any: Some(array.clone()), ..part.clone() },
                        KeyBounds { lower, upper, ..part.clone() },
                    ]
                };
                out.bounds = out.bounds.iter().flat_map(both).collect();
                out.note(sarg);
            } else if let Some(sarg) = own().find(|sarg| matches!(sarg.test, Test::Null)) {
                out.bounds.iter_mut().for_each(|part| part.is_null = true);
                out.note(sarg);
            } else {
                own().take(ENDS_MAX).for_each(|sarg| out.add_end(sarg));
            }
            break;
        }
        out
    }

    /// Uses a bound of a range.
    fn add_end(&mut self, sarg: &Sarg) {
        let parts = self.bounds.iter_mut();
        match &sarg.test {
            Test::Lower(end) => parts.for_each(|part| part.lower.push(end.clone())),
            Test::Upper(end) => parts.for_each(|part| part.upper.push(end.clone())),
            Test::NotNull => parts.for_each(|part| part.not_null = true),
            _ => return,
        }
        self.note(sarg);
    }

    fn note(&mut self, sarg: &Sarg) {
        if !self.used.contains(&sarg.cond) {
            self.used.push(sarg.cond);
            self.enforced.extend(sarg.is_exact.then_some(sarg.cond));
        }
    }

    /// The most key columns that one of the parts bounds.
    pub(super) fn depth(&self) -> usize {
        self.bounds.iter().map(KeyBounds::depth).max().unwrap_or(0)
    }
}

/// The number of elements of an array, or 1 if only the execution knows it.
fn known_elements(array: &Expr) -> usize {
    match array {
        Expr::Array(items, _) => items.len(),
        Expr::Const(value, _) => value.as_array().map_or(1, |array| array.items.len()),
        _ => 1,
    }
}

/// A condition that is an OR.
pub(super) struct Union<'e> {
    /// Its position.
    pub(super) cond: usize,
    /// The conditions of each branch, and their bounds. Their positions follow those of the scan's conditions.
    branches: Vec<(Vec<&'e Expr>, Vec<Sarg>)>,
}

impl<'e> Union<'e> {
    /// The ORs among the conditions of a scan.
    pub(super) fn all(wanted: &ScanRequest<'e>) -> Vec<Union<'e>> {
        let of = |(cond, expr): (usize, &'e Expr)| {
            let branches = branches(matches!(expr, Expr::Or(_)).then_some(expr)?, NESTING_MAX);
            let bounded = |conds: Vec<&'e Expr>| {
                let mut sargs = sargs::of(wanted, conds.iter().copied(), wanted.conds.len());
                // The bounds of all branches are computed, also behind a guard such as `$1 <> 0`.
                if !conds.iter().all(|cond| wanted.reads_table(cond)) {
                    sargs.retain(|sarg| !sarg.can_fail);
                }
                (!sargs.is_empty()).then_some((conds, sargs))
            };
            if branches.len() > PARTS_MAX {
                return None;
            }
            Some(Union { cond, branches: branches.into_iter().map(bounded).collect::<Option<_>>()? })
        };
        wanted.conds.iter().enumerate().filter_map(of).collect()
    }

    /// The parts of all branches, and the conditions that narrow each branch. `None` if a branch narrows nothing.
    /// `others` are the bounds of the scan's conditions.
    pub(super) fn ranges(
        &self,
        wanted: &ScanRequest<'e>,
        columns: &[usize],
        declared: usize,
        others: &[Sarg],
    ) -> Option<(Ranges, Vec<Vec<&'e Expr>>)> {
        let first = wanted.conds.len();
        let mut all = Ranges { bounds: Vec::new(), used: vec![self.cond], enforced: (0..first).collect() };
        let mut narrowing = Vec::with_capacity(self.branches.len());
        // Each branch repeats a list among the scan's conditions.
        let mut repeated = 0;
        for (conds, sargs) in &self.branches {
            let Ranges { bounds, used, enforced } = Ranges::of(columns, declared, sargs.iter().chain(others));
            if used.iter().all(|cond| *cond < first) || all.bounds.len() + bounds.len() > PARTS_MAX {
                return None;
            }
            if used.iter().any(|cond| *cond < first) {
                repeated +=
                    bounds.iter().filter_map(|part| part.any.as_ref()).map(known_elements).sum::<usize>();
            }
            if repeated > COMBINATIONS_MAX {
                return None;
            }
            let is_whole = enforced.iter().filter(|cond| **cond >= first).count() == conds.len();
            all.enforced.retain(|cond| enforced.contains(cond) || (*cond == self.cond && is_whole));
            all.bounds.extend(bounds);
            // Another bound of a column that the branch bounds mostly says the same.
            let repeats = |at: &&usize| {
                others
                    .iter()
                    .any(|other| other.cond == **at && sargs.iter().any(|own| own.column == other.column))
            };
            narrowing.push(
                used.iter()
                    .filter(|at| !repeats(at))
                    .map(|at| wanted.conds.get(*at).unwrap_or_else(|| conds[at - first]))
                    .collect(),
            );
        }
        Some((all, narrowing))
    }
}

/// A condition as alternatives, each a list of conditions. Of several ORs under one AND, only the first is expanded.
fn branches(cond: &Expr, levels: u32) -> Vec<Vec<&Expr>> {
    match cond {
        Expr::Or(parts) if levels > 0 => parts.iter().flat_map(|part| branches(part, levels - 1)).collect(),
        Expr::And(parts) if levels > 0 => {
            let mut all: Vec<Vec<&Expr>> = vec![Vec::new()];
            for part in parts {
                let mut own = branches(part, levels - 1);
                if own.len() > 1 && (all.len() > 1 || own.len() > PARTS_MAX) {
                    own = vec![vec![part]];
                }
                match &own[..] {
                    [only] => all.iter_mut().for_each(|conds| conds.extend(only)),
                    _ => {
                        all = all.iter().flat_map(|a| own.iter().map(move |b| [&a[..], b].concat())).collect()
                    }
                }
            }
            all
        }
        other => vec![vec![other]],
    }
}
