//! Chooses a [`KeySearch`] for a scan: several indexes together, or an index of which statistics do not say whether it
//! helps.
//!
//! ```text
//!   email ILIKE '%ann%' OR team = 5     the keys from a trigram index, and those from a B-tree
//!   team = 5 AND city = 7               the keys that two B-trees share, if each alone has many
//!   amount > (SELECT …)                 the keys from a B-tree, if they turn out to be few
//! ```
//! A search that is a guess may spend only a part of what the scan costs without it. So it cannot make the scan much
//! slower.

use catalog::{IndexDescriptor, IndexId};
use datum::Type;
use datum::volatility::Volatility;
use sql_eval::Expr;
use sql_eval::inverted::{TermClass, TermOperator};

use super::access::{self, Path, SEEK, ScanRequest};
use super::inverted::{self, guessed_cost, guessed_rows};
use super::sargs::{self, Test};
use super::{Planner, row_ids};
use crate::logical::split_and;
use crate::plan::{KeyBound, KeyBounds, KeySearch, KeySource};
use crate::term_search::fits_range;

/// A scan that costs less gets no search.
const CHEAP: f64 = 100.0;
/// One that costs less gets no guess, unless the guess is expected to be cheaper.
const GUESSED_FROM: f64 = 1000.0;
/// Cost of an entry whose key is collected, in rows scanned.
const ENTRY: f64 = 1.5;
/// A search needs more requests than a scan, so it must be so many times cheaper.
const MARGIN: f64 = 1.5;
/// The keys are kept in memory.
const EXPECTED_MAX: f64 = 100_000.0;
const ENTRIES_MAX: f64 = 1_000_000.0;
/// A search that is expected to win may read at least so many entries. The table may have grown since ANALYZE.
const ENTRIES_MIN: f64 = 20_000.0;
/// An OR with more branches, or inside of more ORs, is a filter.
const BRANCHES_MAX: usize = 32;
const NESTING_MAX: u32 = 2;

/// A source of keys with its estimates.
struct Candidate {
    source: KeySource,
    /// The conditions that it narrows the rows by.
    used: Vec<usize>,
    /// The entries that it reads and the keys that it finds, if its guesses find nothing.
    entries: f64,
    rows: f64,
    /// What its guesses are expected to cost in addition. It is infinite for a range whose end is not known.
    guess: Option<f64>,
}

impl Candidate {
    fn known(source: KeySource, used: Vec<usize>, rows: f64) -> Candidate {
        Candidate { source, used, entries: SEEK + rows, rows, guess: None }
    }

    fn guessed(source: KeySource, used: Vec<usize>, cost: f64) -> Candidate {
        Candidate { source, used, entries: SEEK, rows: 0.0, guess: Some(cost) }
    }

    fn least_cost(&self, planner: &Planner<'_>) -> f64 {
        self.entries * ENTRY + self.rows * planner.costs.fetch
    }

    fn cost(&self, planner: &Planner<'_>) -> f64 {
        self.least_cost(planner) + self.guess.unwrap_or(0.0)
    }
}

/// The search that is to be tried in place of `path`, and the path for the case that it fails. The cost of that path
/// is the one that is expected of both.
pub(super) fn choose(
    planner: &Planner<'_>,
    wanted: &ScanRequest<'_>,
    path: &Path,
) -> Option<(KeySearch, Path)> {
    let uses_all = (0..wanted.conds.len()).all(|at| path.used.contains(&at));
    if !planner.settings.bitmapscan || uses_all || path.cost + path.sort < CHEAP {
        return None;
    }
    let unordered = &ScanRequest { order: &[], rows: None, ..*wanted };
    let fallback = access::choose_ordered(planner, unordered);
    let (guesses, known): (Vec<_>, Vec<_>) =
        candidates(planner, unordered, 0, 0).into_iter().partition(|found| found.guess.is_some());
    let known = intersection(planner, wanted, known).filter(|all| all.cost(planner) * MARGIN < fallback.cost);
    let without_guess = known.as_ref().map_or(fallback.cost, |known| known.cost(planner));
    let is_worth_a_try = |guess: &Candidate| {
        !matches!(guess.source, KeySource::Entries { index, .. } if index == fallback.index && !fallback.used.is_empty())
            && guess.least_cost(planner) * MARGIN < without_guess
            && (without_guess >= GUESSED_FROM || guess.cost(planner) < without_guess)
    };
    let mut parts: Vec<Candidate> = guesses.into_iter().filter(is_worth_a_try).collect();
    parts.sort_by(|a, b| a.cost(planner).total_cmp(&b.cost(planner)));
    let is_guess = !parts.is_empty();
    parts.extend(known);
    // The scan of an inverted index is such a search already.
    if fallback.used.is_empty() && matches!(&parts[..], [only] if is_search_of(&only.source, path.index)) {
        return None;
    }
    let expected = parts.iter().map(|part| part.cost(planner)).reduce(f64::min)?;
    let cost = expected.min(fallback.cost);
    let kept = planner.table_rows(wanted.table) * planner.selectivity_of_all(wanted.conds);
    let sort = wanted.sort_cost(planner, 0, kept.min(cost));
    // A scan that ends early gets its search as a way out.
    let is_tried_anyway = is_guess && path.early_end.is_none() && (planner.settings.sort || path.sorted == 0);
    if !is_tried_anyway && cost + sort >= path.cost + path.sort {
        return None;
    }
    let entries_expected: f64 = parts.iter().map(|part| part.entries).sum();
    let entries_max = match expected < fallback.cost {
        // Another index bounds the scan, so a guess must not find far more rows than that has.
        true if is_guess && !fallback.used.is_empty() => fallback.cost / 4.0 + 2.0 * entries_expected,
        true => (fallback.cost / 2.0).max(2.0 * entries_expected).max(ENTRIES_MIN),
        false => fallback.cost / 8.0,
    };
    let source = all_of(parts.into_iter().map(|part| part.source).collect());
    let search = KeySearch { source, entries_max: entries_max.min(ENTRIES_MAX) as u64, is_guess };
    // The filter checks the rows of both.
    Some((search, Path { cost, enforced: Vec::new(), ..fallback }))
}

/// The search of all indexes that are allowed and of use, and its cost.
pub(super) fn of_all(planner: &Planner<'_>, wanted: &ScanRequest<'_>) -> Option<(KeySource, f64)> {
    let (mut parts, known): (Vec<_>, Vec<_>) =
        candidates(planner, wanted, 0, 0).into_iter().partition(|found| found.guess.is_some());
    parts.sort_by(|a, b| a.cost(planner).total_cmp(&b.cost(planner)));
    parts.extend(intersection(planner, wanted, known));
    let cost = parts.iter().map(|part| part.cost(planner)).reduce(f64::min)?;
    Some((all_of(parts.into_iter().map(|part| part.source).collect()), cost))
}

fn is_search_of(source: &KeySource, inverted: IndexId) -> bool {
    matches!(source, KeySource::Terms { index, .. } if *index == inverted)
}

fn all_of(sources: Vec<KeySource>) -> KeySource {
    match <[KeySource; 1]>::try_from(sources) {
        Ok([only]) => only,
        Err(sources) => KeySource::All(sources),
    }
}

/// All sources that use one of the conditions from `first` on. Those before it hold too.
fn candidates(planner: &Planner<'_>, wanted: &ScanRequest<'_>, first: usize, nesting: u32) -> Vec<Candidate> {
    let paths = access::ordered_paths(planner, wanted).into_iter().filter(|path| !path.used.is_empty());
    let mut all: Vec<Candidate> = paths.map(|path| of_path(planner, wanted, path)).collect();
    for search in inverted::searches(planner, wanted) {
        let condition = Expr::And(search.used.iter().map(|at| wanted.conds[*at].clone()).collect());
        let cost = guessed_cost(planner, guessed_rows(planner, wanted, search.is_correlated));
        all.push(Candidate::guessed(KeySource::Terms { index: search.index, condition }, search.used, cost));
    }
    let constraints = wanted.indexes().filter(|(index, _)| index.is_exclusion());
    all.extend(constraints.filter_map(|(index, _)| of_exclusion(planner, wanted, index)));
    for (at, cond) in wanted.conds.iter().enumerate().skip(first) {
        if let Some(array) = row_ids::array(wanted, cond) {
            all.push(Candidate::known(KeySource::RowIds(array), vec![at], 1.0));
        } else if let Expr::Or(branches) = cond
            && !all.iter().any(|found| found.used.contains(&at))
        {
            all.extend(of_branches(planner, wanted, (at, branches.as_slice()), nesting));
        }
    }
    let is_small = |found: &Candidate| found.entries <= EXPECTED_MAX || planner.decisions.is_pinned();
    all.retain(|found| found.used.iter().any(|at| *at >= first) && is_small(found));
    all
}

fn of_path(planner: &Planner<'_>, wanted: &ScanRequest<'_>, path: Path) -> Candidate {
    let Path { index, bounds, used, matched, .. } = path;
    let ends = || bounds.iter().flat_map(|part| part.lower.iter().chain(&part.upper));
    let is_open = bounds.iter().any(|part| part.lower.is_empty() != part.upper.is_empty());
    let guess = if used.iter().any(|at| sargs::subnet_test(&wanted.conds[*at]).is_some()) {
        Some(guessed_cost(planner, guessed_rows(planner, wanted, ends().any(|end| end.value.has_columns()))))
    } else {
        (is_open && ends().any(is_unknown)).then_some(f64::INFINITY)
    };
    match guess {
        Some(cost) => Candidate::guessed(KeySource::Entries { index, bounds, expected: 0 }, used, cost),
        None => {
            Candidate::known(KeySource::Entries { index, bounds, expected: matched as u64 }, used, matched)
        }
    }
}

/// Whether not even a custom plan knows the value. Estimates do evaluate `now()`.
fn is_unknown(end: &KeyBound) -> bool {
    let is_time = matches!(end.value.ty(), Type::Date | Type::Timestamp | Type::TimestampTz);
    end.value.has_columns()
        || end.value.calls_routine()
        || (end.value.volatility() != Volatility::Immutable && !is_time)
}

/// The index of an exclusion constraint has the keys that are compared with `=` first.
fn of_exclusion(
    planner: &Planner<'_>,
    wanted: &ScanRequest<'_>,
    index: &IndexDescriptor,
) -> Option<Candidate> {
    let keys = access::key_positions(wanted, index)?.into_iter().zip(&index.method.exclusion);
    let (equal, others): (Vec<_>, Vec<_>) = keys.partition(|(_, symbol)| symbol.as_str() == "=");
    let sargs = sargs::of(wanted, wanted.conds, 0);
    let value = |column: usize| {
        sargs.iter().find_map(|sarg| match &sarg.test {
            Test::Equal(value) if sarg.column == column => Some((sarg.cond, value.clone())),
            _ => None,
        })
    };
    let (mut used, eq): (Vec<usize>, Vec<Expr>) =
        equal.iter().map_while(|(column, _)| value(*column)).unzip();
    if let [(range, symbol)] = others[..]
        && symbol == "&&"
        && eq.len() == equal.len()
        && let Some((at, (operand, is_element))) = wanted
            .conds
            .iter()
            .enumerate()
            .find_map(|(at, cond)| Some((at, overlapped(wanted, range, cond)?)))
    {
        used.push(at);
        let cost = guessed_cost(planner, guessed_rows(planner, wanted, operand.has_columns()));
        let source = KeySource::Overlaps { index: index.id, eq, operand: operand.clone(), is_element };
        return Some(Candidate::guessed(source, used, cost));
    }
    let kept = planner.selectivity_of_all(used.iter().map(|at| &wanted.conds[*at]));
    let rows = planner.table_rows(wanted.table) * kept;
    let bounds = vec![KeyBounds { eq, ..KeyBounds::default() }];
    Some(Candidate::known(KeySource::Entries { index: index.id, bounds, expected: rows as u64 }, used, rows))
}

/// What a condition makes the range at a position overlap or contain, and whether that is an element.
fn overlapped<'e>(wanted: &ScanRequest<'_>, range: usize, cond: &'e Expr) -> Option<(&'e Expr, bool)> {
    let Expr::Call { function, args, .. } = cond else { return None };
    let [a, b] = &args[..] else { return None };
    let is_left = wanted.position(a) == Some(range);
    let (key, operand) = if is_left { (a, b) } else { (b, a) };
    let operator = TermClass::Ranges.operator(function, is_left)?;
    let is_served = matches!(operator, TermOperator::Contains | TermOperator::HasElement)
        || function.operator == Some("&&");
    let is_built_in_range = matches!(key.ty(), Type::Builtin(_)) && datum::builtin::range::is_range(key.ty());
    let fits = is_built_in_range && fits_range(key.ty(), operator, operand.ty());
    (is_served && fits && wanted.position(key) == Some(range) && wanted.is_known(operand))
        .then_some((operand, operator == TermOperator::HasElement))
}

/// The keys of an OR, which is the condition `at`, if each branch has a source.
fn of_branches(
    planner: &Planner<'_>,
    wanted: &ScanRequest<'_>,
    (at, branches): (usize, &[Expr]),
    nesting: u32,
) -> Option<Candidate> {
    if branches.len() > BRANCHES_MAX || nesting >= NESTING_MAX {
        return None;
    }
    let others: Vec<Expr> =
        wanted.conds.iter().filter(|cond| !matches!(cond, Expr::Or(_))).cloned().collect();
    let (mut sources, mut entries, mut rows, mut guess) = (Vec::new(), 0.0, 0.0, None);
    for branch in branches {
        let mut conds = others.clone();
        split_and(branch, &mut conds);
        let found = candidates(planner, &ScanRequest { conds: &conds, ..*wanted }, others.len(), nesting + 1);
        let (guesses, known): (Vec<_>, Vec<_>) = found.into_iter().partition(|found| found.guess.is_some());
        let each = intersection(planner, wanted, known).into_iter().chain(guesses);
        let best = each.min_by(|a, b| a.cost(planner).total_cmp(&b.cost(planner)))?;
        (entries, rows) = (entries + best.entries, rows + best.rows);
        guess = guess.into_iter().chain(best.guess).reduce(|a: f64, b| a + b);
        sources.push(best.source);
    }
    Some(Candidate { source: KeySource::Any(sources), used: vec![at], entries, rows, guess })
}

/// The cheapest of these, narrowed by each other one whose entries cost less than the rows that it excludes.
fn intersection(
    planner: &Planner<'_>,
    wanted: &ScanRequest<'_>,
    mut known: Vec<Candidate>,
) -> Option<Candidate> {
    known.sort_by(|a, b| a.cost(planner).total_cmp(&b.cost(planner)));
    let (mut known, table_rows) = (known.into_iter(), planner.table_rows(wanted.table));
    let mut all = known.next()?;
    for next in known {
        let rows = all.rows * (next.rows / table_rows).min(1.0);
        let pays = next.entries * ENTRY < (all.rows - rows) * planner.costs.fetch;
        if (pays || planner.decisions.is_pinned()) && !next.used.iter().any(|at| all.used.contains(at)) {
            all.used.extend(next.used);
            let source = KeySource::All(vec![all.source, next.source]);
            all =
                Candidate { source, used: all.used, entries: all.entries + next.entries, rows, guess: None };
        }
    }
    Some(all)
}
