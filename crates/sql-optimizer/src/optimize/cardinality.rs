//! The rows that a tree gives, and the distinct values of its columns.
//!
//! Estimates pass up from the scans. Only the columns that a join or a grouping above asks for are followed.

use datum::{Datum, Type};
use sql_eval::Expr;
use sql_parser::stack::with_stack;

use super::Planner;
use super::equalities::sides;
use super::estimate::ROWS_UNKNOWN;
use super::rewrite::Columns;
use super::sargs::narrow;
use crate::logical::{ApplyUse, ColId, Rel, expr_cols, strip};
use crate::plan::{JoinKind, SetOpKind, VectorSearch};

/// Distinct values of a column about which nothing is known.
const VALUES_GUESSED: f64 = 200.0;
/// From so many rows on, the length of a series or an array counts.
const LONG_SERIES: f64 = 10_000.0;

/// What is known about the output of a tree.
#[derive(Clone, Default)]
pub(super) struct Estimate {
    pub(super) rows: f64,
    pub(super) columns: Vec<ColumnEstimate>,
}

/// What is known about one of its columns.
#[derive(Clone, Copy)]
pub(super) struct ColumnEstimate {
    pub(super) id: ColId,
    /// Columns that a join has made equal have the same class.
    pub(super) class: ColId,
    /// The same for all columns of one scan or grouping.
    pub(super) source: ColId,
    /// The rows of that source, and how many of them are left.
    pub(super) source_rows: f64,
    pub(super) source_kept: f64,
    /// The values that it may have. Only conditions on the column itself reduce them.
    pub(super) domain: f64,
    /// The values that it has.
    pub(super) distinct: f64,
    pub(super) not_null: f64,
    /// If a condition has fixed it to one value: the fraction of rows with that value.
    pub(super) fixed: Option<f64>,
    /// Its source has each value once.
    pub(super) is_key: bool,
    /// No statistics tell its values.
    pub(super) is_guess: bool,
    /// The key of a [statistics object](super::statistics_objects) whose values it has.
    pub(super) key: Option<ColId>,
}

impl ColumnEstimate {
    fn guessed(id: ColId, rows: f64) -> ColumnEstimate {
        let values = rows.clamp(1.0, VALUES_GUESSED);
        ColumnEstimate {
            id,
            class: id,
            source: id,
            source_rows: rows,
            source_kept: rows,
            domain: values,
            distinct: values,
            not_null: 1.0,
            fixed: None,
            is_key: false,
            is_guess: true,
            key: None,
        }
    }

    pub(super) fn with_values(self, values: f64) -> ColumnEstimate {
        ColumnEstimate { domain: values, distinct: values, is_guess: false, ..self }
    }

    /// At most so many rows are left.
    pub(super) fn limit(&mut self, rows: f64) {
        self.distinct = self.distinct.min(rows).max(1.0);
        self.source_kept = self.source_kept.min(rows);
    }
}

impl Estimate {
    fn of(rows: f64) -> Estimate {
        Estimate { rows, columns: Vec::new() }
    }

    pub(super) fn column(&self, id: ColId) -> Option<&ColumnEstimate> {
        self.columns.iter().find(|column| column.id == id)
    }

    /// The same columns in another number of rows.
    pub(super) fn with_rows(mut self, rows: f64) -> Estimate {
        self.rows = rows;
        self.columns.iter_mut().for_each(|column| column.limit(rows));
        self
    }

    /// Those of its columns that an expression reads. The others are outer columns.
    fn read_by(&self, expr: &Expr) -> Vec<ColId> {
        let mut read = expr_cols(expr);
        read.retain(|id| self.column(*id).is_some());
        read
    }

    /// The column `id` that an expression computes from these rows.
    pub(super) fn computed(&self, id: ColId, expr: &Expr) -> ColumnEstimate {
        let guess = ColumnEstimate::guessed(id, self.rows);
        let read = self.read_by(expr);
        match read.first().and_then(|first| self.column(*first)) {
            Some(same) if matches!(narrow(expr), Expr::Column(..)) => ColumnEstimate { id, ..*same },
            Some(_) if expr.ty() == Type::Bool => guess.with_values(2.0),
            Some(only) if read.len() == 1 => {
                ColumnEstimate { id, class: id, is_key: false, key: None, ..*only }
            }
            None if expr.is_const() => guess.with_values(1.0),
            _ => guess,
        }
    }

    /// The combinations of values of these columns. Those of one source have at most as many as it has rows.
    pub(super) fn groups<'c>(&self, keys: impl IntoIterator<Item = &'c ColumnEstimate>) -> f64 {
        let (mut classes, mut sources) = (Vec::new(), Vec::<(ColId, f64)>::new());
        for key in keys {
            if classes.contains(&key.class) {
                continue;
            }
            classes.push(key.class);
            let values = if key.is_guess { (self.rows * 0.1).max(1.0) } else { key.distinct };
            match sources.iter_mut().find(|(source, _)| *source == key.source) {
                Some((_, all)) => *all = (*all * values).min(key.source_kept).max(1.0),
                None => sources.push((key.source, values)),
            }
        }
        sources.iter().map(|(_, values)| values).product::<f64>().min(self.rows).max(1.0)
    }

    /// The wanted columns of `to`, for which it has those of `from` by position, as those of a new source.
    fn renamed(&self, from: &[ColId], to: &[ColId], wanted: &[ColId]) -> Estimate {
        let column = |(from, id): (&ColId, &ColId)| {
            let (id, source, rows) = (*id, *to.first()?, self.rows);
            let own = self.column(*from).filter(|_| wanted.contains(&id))?;
            let is_key = own.is_key && own.distinct >= rows;
            Some(ColumnEstimate {
                id,
                class: id,
                source,
                source_rows: rows,
                source_kept: rows,
                is_key,
                ..*own
            })
        };
        Estimate { rows: self.rows, columns: from.iter().zip(to).filter_map(column).collect() }
    }
}

/// The wanted columns, and those that these expressions read.
fn and_read<'e>(wanted: &[ColId], exprs: impl IntoIterator<Item = &'e Expr>) -> Vec<ColId> {
    wanted.iter().copied().chain(exprs.into_iter().flat_map(expr_cols)).collect()
}

/// The parts of nested ANDs.
pub(super) fn parts<'e>(conds: impl IntoIterator<Item = &'e Expr>) -> Vec<&'e Expr> {
    let mut out = Vec::new();
    for cond in conds {
        match cond {
            Expr::And(inner) => out.extend(with_stack(|| parts(inner))),
            other => out.push(other),
        }
    }
    out
}

impl Planner<'_> {
    /// The estimated number of rows of a tree.
    pub(super) fn rows(&self, rel: &Rel) -> f64 {
        self.estimate(rel, &[]).rows
    }

    /// The same, with those of the wanted columns that the tree has.
    pub(super) fn estimate(&self, mut rel: &Rel, wanted: &[ColId]) -> Estimate {
        while wanted.is_empty()
            && let Rel::Project { input, .. } = rel
        {
            rel = &**input;
        }
        let mut estimate = with_stack(|| self.estimate_node(rel, wanted));
        if !wanted.is_empty() && !matches!(rel, Rel::Scan { .. } | Rel::Filter { .. } | Rel::Join { .. }) {
            for id in rel.cols() {
                if wanted.contains(&id) && estimate.column(id).is_none() {
                    estimate.columns.push(ColumnEstimate::guessed(id, estimate.rows));
                }
            }
        }
        estimate
    }

    /// The same for the rows that satisfy conditions which have not been moved down yet.
    pub(super) fn estimate_where(&self, rel: &Rel, conds: Vec<&Expr>, wanted: &[ColId]) -> Estimate {
        with_stack(|| match rel {
            _ if conds.is_empty() => self.estimate(rel, wanted),
            Rel::Filter { input, conds: own } => {
                self.estimate_where(input, parts(own.iter().chain(conds)), wanted)
            }
            Rel::Scan { table, .. } if wanted.is_empty() => {
                Estimate::of((self.table_rows(table) * self.selectivity_of_all(conds)).max(1.0))
            }
            Rel::Join { left, right, kind: JoinKind::Inner, on } => {
                let (l, r) = (Columns::of(left), Columns::of(right));
                let (of_left, others): (Vec<&Expr>, Vec<&Expr>) =
                    parts(on.iter().chain(conds)).into_iter().partition(|cond| !r.touches(cond));
                let (of_right, between): (Vec<&Expr>, Vec<&Expr>) =
                    others.into_iter().partition(|cond| !l.touches(cond));
                let wanted = and_read(wanted, between.iter().copied());
                let left = self.estimate_where(left, of_left, &wanted);
                let right = self.estimate_where(right, of_right, &wanted);
                self.joined_on(&left, &right, JoinKind::Inner, &between)
            }
            Rel::Apply { input, kind, .. } if !matches!(kind, ApplyUse::Lateral { .. }) => {
                let own = Columns::of(input);
                let (below, above): (Vec<&Expr>, Vec<&Expr>) =
                    conds.into_iter().partition(|cond| own.has_all(cond));
                let estimate = self.estimate_where(input, below, wanted);
                let rows = (estimate.rows * self.selectivity_of_all(above)).max(1.0);
                estimate.with_rows(rows)
            }
            _ => {
                let input = self.estimate(rel, &and_read(wanted, conds.iter().copied()));
                let mut estimate = self.narrowed(input, &conds, matches!(rel, Rel::Scan { .. }));
                estimate.columns.retain(|column| wanted.contains(&column.id));
                estimate
            }
        })
    }

    fn estimate_node(&self, rel: &Rel, wanted: &[ColId]) -> Estimate {
        let scaled = |input: &Rel, factor: f64| {
            let estimate = self.estimate(input, wanted);
            let rows = (estimate.rows * factor).max(1.0);
            estimate.with_rows(rows)
        };
        let of_table = |cols: &[ColId], rows: f64| {
            let own = cols.iter().filter(|id| wanted.contains(id));
            Estimate { rows, columns: own.map(|id| self.stored_column(*id, cols[0], rows)).collect() }
        };
        let by_position = |input: &Rel, to: &[ColId]| {
            let from = if wanted.is_empty() { Vec::new() } else { input.cols() };
            let below: Vec<ColId> =
                from.iter().zip(to).filter(|(_, id)| wanted.contains(id)).map(|(own, _)| *own).collect();
            self.estimate(input, &below).renamed(&from, to, wanted)
        };
        match rel {
            Rel::Values { rows, .. } => Estimate::of(rows.len() as f64),
            Rel::Scan { table, cols, .. } => of_table(cols, self.table_rows(table)),
            Rel::Virtual { cols, .. } => of_table(cols, 200.0),
            Rel::Functions { calls, .. } => {
                Estimate::of(calls.iter().map(|call| function_rows(call.0, &call.1)).fold(1.0, f64::max))
            }
            Rel::Filter { input, conds } => self.estimate_where(input, parts(conds), wanted),
            Rel::Project { input, exprs } => {
                let own: Vec<&(ColId, Expr)> = exprs.iter().filter(|(id, _)| wanted.contains(id)).collect();
                let below = self.estimate(input, &and_read(&[], own.iter().map(|(_, expr)| expr)));
                let columns = own.iter().map(|(id, expr)| self.computed(&below, *id, expr)).collect();
                Estimate { rows: below.rows, columns }
            }
            Rel::Sort { input, .. }
            | Rel::Window { input, .. }
            | Rel::With { input, .. }
            | Rel::Barrier { input }
            | Rel::LockRows { input, .. } => self.estimate(input, wanted),
            Rel::ByRow { write: input, .. }
            | Rel::Insert { input, .. }
            | Rel::Update { input, .. }
            | Rel::Merge { input, .. }
            | Rel::Delete { input, .. } => Estimate::of(self.rows(input)),
            Rel::ProjectSet { input, .. } => scaled(input, 10.0),
            Rel::Limit { input, limit, .. } => {
                let estimate = self.estimate(input, wanted);
                let rows = match limit {
                    Some(Expr::Const(Datum::Int8(n), _)) => estimate.rows.min(*n as f64).max(1.0),
                    Some(_) => estimate.rows.min(100.0),
                    None => estimate.rows,
                };
                estimate.with_rows(rows)
            }
            Rel::Distinct { input } => self.first_of_groups(input, &input.cols(), wanted),
            Rel::DistinctOn { input, on } => self.first_of_groups(input, &and_read(&[], on), wanted),
            Rel::Aggregate { group, sets, .. } if group.is_empty() => Estimate::of(sets.len().max(1) as f64),
            Rel::Aggregate { input, group, sets, .. } => self.grouped(input, group, sets),
            Rel::Join { left, right, kind, on } => {
                let wanted = and_read(wanted, on);
                let (left, right) = (self.estimate(left, &wanted), self.estimate(right, &wanted));
                self.joined_on(&left, &right, *kind, &parts(on))
            }
            Rel::Apply { input, inner, kind: ApplyUse::Lateral { .. } } => {
                let (outer, each) = (self.estimate(input, wanted), self.estimate(inner, wanted));
                let rows = outer.rows * each.rows.max(1.0);
                // What one run tells about its columns does not hold for all runs together.
                let own = if outer.rows <= 1.0 { each.columns } else { Vec::new() };
                Estimate { rows, columns: [outer.columns, own].concat() }
            }
            Rel::Apply { input, .. } => self.estimate(input, wanted),
            Rel::Append { inputs, cols } => {
                inputs.iter().map(|input| by_position(input, cols)).reduce(appended).unwrap_or_default()
            }
            Rel::SetOp { left, right, kind, cols } => {
                let estimate = by_position(left, cols);
                let rows = match kind {
                    SetOpKind::Intersect | SetOpKind::IntersectAll => estimate.rows.min(self.rows(right)),
                    SetOpKind::Except | SetOpKind::ExceptAll => estimate.rows,
                };
                estimate.with_rows((rows * 0.5).max(1.0))
            }
            Rel::Recursive { start, .. } => Estimate::of(self.rows(start) * 10.0),
            Rel::WorkScan { id, cols } if super::vector_search::has_candidates(*id) => {
                of_table(cols, VectorSearch::first_candidates(10.0))
            }
            Rel::WorkScan { .. } => Estimate::of(10.0),
            Rel::CteScan { index, cols } => match self.cte_estimates.get(*index) {
                Some((own, estimate)) => estimate.renamed(own, cols, wanted),
                None => Estimate::of(ROWS_UNKNOWN),
            },
        }
    }

    fn stored_column(&self, id: ColId, source: ColId, rows: f64) -> ColumnEstimate {
        let guess = ColumnEstimate { source, ..ColumnEstimate::guessed(id, rows) };
        let of_object = self.objects.counted(id);
        match of_object.or_else(|| self.counted(id)) {
            Some((distinct, nulls)) => {
                let key = of_object.map(|_| id);
                ColumnEstimate { not_null: 1.0 - nulls, is_key: distinct >= 0.9 * rows, key, ..guess }
                    .with_values(distinct)
            }
            None => guess,
        }
    }

    fn first_of_groups(&self, input: &Rel, keys: &[ColId], wanted: &[ColId]) -> Estimate {
        let below = self.estimate(input, &[keys, wanted].concat());
        let rows = self.groups(&below, keys.iter().filter_map(|id| below.column(*id)));
        below.with_rows(rows)
    }

    fn grouped(&self, input: &Rel, group: &[(ColId, Expr)], sets: &[Vec<usize>]) -> Estimate {
        let below = self.estimate(input, &and_read(&[], group.iter().map(|(_, expr)| expr)));
        let mut columns: Vec<ColumnEstimate> =
            group.iter().map(|(id, expr)| self.computed(&below, *id, expr)).collect();
        let rows: f64 = match sets {
            [] => self.groups(&below, &columns),
            _ => {
                sets.iter().map(|set| self.groups(&below, set.iter().filter_map(|at| columns.get(*at)))).sum()
            }
        };
        for column in &mut columns {
            (column.source, column.source_rows, column.source_kept) = (group[0].0, rows, rows);
            column.is_key = group.len() == 1;
        }
        Estimate { rows, columns }.with_rows(rows)
    }

    /// The rows that satisfy conditions. `input` has all columns that they read. Above a scan (`is_table`), the
    /// statistics of a column describe these very rows.
    pub(super) fn narrowed(&self, mut input: Estimate, conds: &[&Expr], is_table: bool) -> Estimate {
        let read: Vec<Vec<ColId>> = conds.iter().map(|cond| input.read_by(cond)).collect();
        let on = |test: &dyn Fn(&[ColId]) -> bool| -> Vec<&Expr> {
            conds.iter().zip(&read).filter(|(_, read)| test(read)).map(|(cond, _)| *cond).collect()
        };
        let mut kept = self.selectivity_of_all(on(&|read| read.len() != 1));
        let mut shares = Vec::with_capacity(input.columns.len());
        for column in &mut input.columns {
            let id = column.id;
            let own = on(&|read| matches!(read, [only] if *only == id));
            let share = if own.is_empty() { 1.0 } else { self.narrow_column(column, &own, is_table) };
            kept *= share;
            shares.push(share);
        }
        if is_table && self.objects.concern(conds) {
            kept = self.selectivity_of_all(conds.iter().copied());
        }
        for (column, share) in input.columns.iter_mut().zip(shares) {
            // A value stays if the conditions on other columns keep any of its rows.
            let (others, each) = (kept / share.max(f64::MIN_POSITIVE), input.rows * share / column.distinct);
            column.distinct *= 1.0 - (1.0 - others.min(1.0)).powf(each.max(1.0));
        }
        let rows = (input.rows * kept).max(1.0);
        input.with_rows(rows)
    }

    /// Applies the conditions that read only this column. Returns their selectivity.
    fn narrow_column(&self, column: &mut ColumnEstimate, conds: &[&Expr], is_table: bool) -> f64 {
        let id = column.id;
        let is_own = |expr: &Expr| matches!(narrow(expr), Expr::Column(own, _) if *own == id);
        let mut share = self.selectivity_of_all(conds.iter().copied());
        let mut equations = conds.iter().copied().flat_map(sides);
        if let Some((_, value)) =
            equations.find(|(own, value)| is_own(own) && !expr_cols(value).contains(&id))
        {
            if !column.is_guess && (!is_table || value.has_columns()) {
                share = share.max(column.not_null / column.domain);
            }
            *column = ColumnEstimate { not_null: 1.0, fixed: Some(share), is_key: false, ..*column }
                .with_values(1.0);
        } else if conds.iter().any(|cond| matches!(cond, Expr::IsNull(inner) if is_own(strip(inner)))) {
            // An outer join may have added NULLs.
            share = share.max(1.0 - column.not_null);
            column.distinct = 1.0;
        } else {
            let part = (share / column.not_null.max(f64::MIN_POSITIVE)).min(1.0);
            column.domain = (column.domain * part).max(1.0);
            column.distinct = (column.distinct * part).max(1.0);
            column.not_null = 1.0;
        }
        share
    }
}

/// UNION ALL. The inputs mostly share their values, but a constant tells them apart.
fn appended(mut all: Estimate, next: Estimate) -> Estimate {
    let (before, rows) = (all.rows, all.rows + next.rows);
    all.columns.retain_mut(|column| {
        let Some(other) = next.column(column.id) else { return false };
        let merged = |a: f64, b: f64| if b <= 1.0 { a + b } else { a.max(b) };
        *column = ColumnEstimate {
            source_rows: rows,
            source_kept: rows,
            domain: merged(column.domain, other.domain),
            distinct: merged(column.distinct, other.distinct),
            not_null: (column.not_null * before + other.not_null * next.rows) / rows.max(1.0),
            fixed: None,
            is_key: false,
            is_guess: column.is_guess || other.is_guess,
            key: None,
            ..*column
        };
        true
    });
    all.with_rows(rows)
}

fn function_rows(name: &str, args: &[Expr]) -> f64 {
    let known = match (name, args) {
        ("generate_series", [Expr::Const(first, _), Expr::Const(last, _)]) => {
            first.as_i64().zip(last.as_i64()).map(|(first, last)| last as f64 - first as f64 + 1.0)
        }
        ("unnest", [Expr::Const(array, _)]) => array.as_array().map(|array| array.items.len() as f64),
        _ => None,
    };
    // Short series all count alike, so that their products come in the order of the text.
    known.filter(|rows| *rows >= LONG_SERIES).unwrap_or(100.0)
}
