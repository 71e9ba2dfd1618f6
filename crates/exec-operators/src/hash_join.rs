//! Joins on equal keys: the right side is put into a hash table, then the left side is read row by row.
//!
//! If the table exceeds work_mem, both sides go to [`Partitions`], and each pair of partitions is joined in the same
//! way. The right rows with one key must fit into memory, and so must the right side of a NOT IN with several columns.
//!
//! A large left side gets [filters](super::key_filters) of the table's keys. If it is a [`Pipeline`], the whole join may
//! become a step of it.

use std::sync::Arc;

use datum::{Batch, Datum, Result};
use sql::plan::{JoinKind, Pace, Plan};
use sql_eval::join::{ColumnFilter, JoinTable};
use sql_eval::program::ProbeKind;
use sql_eval::{EvalContext, Expr};

use super::band_search::BandSearch;
use super::catalog_join::Join;
use super::catalog_links::JoinSide;
use super::key_filters::{BuildKeys, have_no_effect, key_column};
use super::partitions::{Budget, Partition, Partitions};
use super::pipeline::{self, Offer, Pipeline};
use super::subquery_cache::{self, is_correlated, members};
use super::{BATCH_ROWS, BoxOperator, Cx, Next, Operator, build_below, eval_into, eval_row, node_id};

/// With so many rows for each key, a [`BandSearch`] at the gateway is faster than a test of all pairs in a scan.
const SEARCHED_CHAIN_ROWS: usize = 16;
/// The same for a right semi or anti join at the gateway, which skips the rows that have matched.
const SKIPPED_CHAIN_ROWS: usize = 3;

base::threshold! {
    /// The pairs that a hash join tries before it checks for cancellation.
    TRIED_MAX: usize = 1 << 14, Count "sql.hash_join_pairs", drawn 1..=64;
}

pub(super) struct HashJoin<'p> {
    plan: &'p Plan,
    left: Side<'p>,
    right: Side<'p>,
    kind: JoinKind,
    residual: Option<&'p Expr>,
    table: Option<Arc<Table>>,
    /// All runs of a correlated subquery use one table.
    is_shared: bool,
    /// Which rows of the table have matched, if the join needs to know.
    matched: Vec<bool>,
    /// Set if the residual has a band for a column of the table.
    band: Option<Box<BandSearch<'p>>>,
    /// The current left batch, the row in it, its next candidate if it was interrupted, and whether one has matched.
    batch: Option<(Batch, usize, Option<u32>, bool)>,
    /// The key of the current left row.
    keys: Vec<Datum>,
    /// Once the left side has ended: the next right row that may lack a match.
    tail: Option<usize>,
    level: u32,
    /// The left and the right rows of the partitions that are still to do.
    pending: Vec<(Partition, Partition)>,
    /// A side is large, and [`HashJoin::start`] has not run yet.
    may_push: bool,
    /// Set while the keys for the filters are collected.
    build_keys: Option<Box<BuildKeys>>,
    /// Returns the rows, if the join is a step of a pipeline.
    pushed: Option<BoxOperator<'p>>,
}

/// An input of the join, or a partition of it. The rows of a partition end with their keys.
struct Side<'p> {
    plan: &'p Plan,
    rows: BoxOperator<'p>,
    width: usize,
    keys: &'p [Expr],
}

/// Puts the key of a row into `keys`, and returns the row without a stored key.
#[inline]
async fn split_key<'r>(
    (width, exprs): (usize, &[Expr]),
    row: &'r [Datum],
    keys: &mut Vec<Datum>,
    cx: &mut Cx<'_>,
) -> Result<&'r [Datum]> {
    let (row, stored) = row.split_at(width);
    match stored {
        [] => eval_row(cx, |eval| eval_into(exprs, row, eval, keys)).await?,
        stored => stored.clone_into(keys),
    }
    Ok(row)
}

/// Adds a row to a partition. A key with a NULL matches nothing, so such rows are spread by their values.
async fn spill(to: &mut Partitions, keys: &[Datum], row: &[Datum], cx: &Cx<'_>) -> Result<()> {
    let by = if keys.iter().any(Datum::is_null) { row } else { keys };
    to.push(by, &[row, keys].concat(), cx).await
}

/// The rows of the right side.
pub(crate) struct Table {
    rows: JoinTable,
    /// The numbers of the keys that contain a NULL. They match no row, but affect NOT IN.
    null_keys: Vec<usize>,
    /// How many rows have such keys.
    null_rows: usize,
    budget: Budget,
}

impl<'p> HashJoin<'p> {
    pub fn new(
        plan: &'p Plan,
        (left, top): (&'p Plan, &'p Plan),
        right: &'p Plan,
        kind: JoinKind,
        left_keys: &'p [Expr],
        right_keys: &'p [Expr],
        residual: Option<&'p Expr>,
    ) -> HashJoin<'p> {
        let side = |plan: &'p Plan, top, keys| Side {
            plan,
            rows: build_below(plan, top),
            width: plan.columns.len(),
            keys,
        };
        let is_shared = right.runs_once && !right_keys.iter().any(is_correlated);
        HashJoin {
            plan,
            left: side(left, top, left_keys),
            right: side(right, right, right_keys),
            kind,
            residual,
            table: None,
            is_shared,
            matched: Vec::new(),
            band: None,
            batch: None,
            keys: Vec::new(),
            tail: None,
            level: 0,
            pending: Vec::new(),
            may_push: !is_shared && (pipeline::is_large(left) || pipeline::is_large(right)),
            build_keys: None,
            pushed: None,
        }
    }

    /// Builds the table of a large join. Returns a pipeline that ends with this join, or else is ready to return rows.
    async fn start(&mut self, cx: &mut Cx<'_>) -> Result<Option<Box<Pipeline>>> {
        if !std::mem::take(&mut self.may_push) || !pipeline::is_enabled(cx) {
            return Ok(None);
        }
        if pipeline::is_large(self.right.plan) {
            pipeline::read_whole(&mut self.right.rows, cx).await?;
        }
        let is_left_large = pipeline::is_large(self.left.plan);
        if is_left_large && self.needs_match() && have_no_effect(self.left.keys) {
            self.build_keys = Some(Box::new(BuildKeys::new(self.left.keys, cx)));
        }
        let Some(table) = self.open(cx).await? else {
            self.next_partition();
            return Ok(None);
        };
        let offered =
            if is_left_large && self.tail.is_none() { self.left.rows.pipeline(cx).await? } else { None };
        if let Some(mut pipeline) = offered {
            let (conditions, right) = ((self.left.keys, self.residual), (self.right.plan, &table.rows));
            if let Some(kind) = self.probe_kind(&table.rows)
                && (!self.keeps_right() || pipeline.takes_right_join(self.kind))
                && let Some(join) = pipeline.fit_join(kind, conditions, right, cx)?
            {
                cx.note_in_scan(self.plan);
                if self.keeps_right() {
                    pipeline.add_right_join((self.kind, join), table.rows, table.budget)?;
                } else {
                    pipeline.add_join(join, table.rows, table.budget);
                }
                if self.returns_only_right() {
                    self.pushed = Some(pipeline.into_rows(u64::MAX, cx));
                    return Ok(None);
                }
                return Ok(Some(pipeline));
            }
            let wanted = cx.state.rows_wanted;
            self.left.rows = pipeline.into_rows(wanted, cx);
        }
        self.table = Some(Arc::new(table));
        Ok(None)
    }

    /// Makes the next pair of partitions the two sides. Returns false if there is none.
    fn next_partition(&mut self) -> bool {
        let Some((left, right)) = self.pending.pop() else {
            self.tail = Some(0);
            return false;
        };
        (self.level, self.tail) = (left.level, None);
        (self.left.rows, self.right.rows) = (Box::new(left), Box::new(right));
        true
    }

    /// The table that an earlier run has left, or else that of [`HashJoin::open`].
    async fn find_table(&mut self, cx: &mut Cx<'_>) -> Result<Option<Arc<Table>>> {
        self.is_shared &= subquery_cache::is_usable(cx);
        if self.is_shared
            && let Some(table) = cx.state.subqueries.join_tables.get(&node_id(self.plan))
        {
            self.begin_probe(table);
            return Ok(Some(table.clone()));
        }
        let table = self.open(cx).await?.map(Arc::new);
        // Later tables have only a partition.
        if std::mem::take(&mut self.is_shared)
            && let Some(table) = &table
        {
            cx.state.subqueries.join_tables.insert(node_id(self.plan), table.clone());
        }
        Ok(table)
    }

    /// Reads the right side into a table. `None` if it is too large: then both sides are in `pending`.
    async fn open(&mut self, cx: &mut Cx<'_>) -> Result<Option<Table>> {
        let shape = (self.right.width, self.right.keys);
        let keeps_right = self.keeps_right();
        let is_not_in = self.kind == JoinKind::NullAwareAnti;
        let may_spill = !is_not_in || self.right.keys.len() == 1;
        let mut budget = Budget::new(cx, self.level);
        if self.is_shared {
            budget.allow(subquery_cache::table_bytes_max(cx));
        }
        let mut table = Some(Table::new(self.right.keys.len(), self.right.width, budget));
        let (mut overflow, mut has_null) = (None, false);
        while let Some(batch) = self.right.rows.next(cx).await? {
            for row in batch.rows() {
                let row = split_key(shape, row, &mut self.keys, cx).await?;
                let is_null = self.keys.iter().any(Datum::is_null);
                // One NULL decides a NOT IN with one column.
                let is_needed = !is_null || keeps_right || (is_not_in && !(has_null && may_spill));
                has_null |= is_null;
                if !is_needed {
                    continue;
                }
                if let Some(build_keys) = &mut self.build_keys {
                    build_keys.add(&self.keys);
                }
                if let Some(overflow) = &mut overflow {
                    spill(overflow, &self.keys, row, cx).await?;
                } else if let Some(filling) = &mut table
                    && filling.insert(&self.keys, row)?
                    && may_spill
                    && let Some(full) = table.take()
                {
                    overflow = Some(full.spill(cx).await?);
                }
            }
            if let Some(build_keys) = &mut self.build_keys {
                build_keys.charge();
            }
            cx.yield_point().await?;
        }
        if let Some(build_keys) = self.build_keys.take() {
            build_keys.send_to(&mut *self.left.rows);
        }
        if let Some(right) = overflow.filter(|_| !(is_not_in && has_null)) {
            let right = right.finish(cx).await?;
            self.spill_left(right, cx).await?;
        }
        if let Some(table) = &table {
            self.begin_probe(table);
        }
        Ok(table)
    }

    fn begin_probe(&mut self, table: &Table) {
        self.band = BandSearch::new(self.residual, self.kind, self.left.width, table.rows.rows().len());
        if self.keeps_right() {
            self.matched = vec![false; table.rows.rows().len()];
        }
        if self.needs_match() && self.left.plan.pace == Pace::Pure && table.rows.rows().is_empty() {
            // No row can come out, so the left side is not read.
            self.tail = Some(0);
        }
    }

    /// Divides the left side in the same way as the right side.
    async fn spill_left(&mut self, right: Vec<Partition>, cx: &mut Cx<'_>) -> Result<()> {
        let shape = (self.left.width, self.left.keys);
        let mut left = Partitions::new(cx, self.level);
        let keeps_null = matches!(self.kind, JoinKind::Left | JoinKind::Full | JoinKind::Anti);
        cx.state.rows_wanted = u64::MAX;
        while let Some(batch) = self.left.rows.next(cx).await? {
            for row in batch.rows() {
                let row = split_key(shape, row, &mut self.keys, cx).await?;
                if keeps_null || !self.keys.iter().any(Datum::is_null) {
                    spill(&mut left, &self.keys, row, cx).await?;
                }
            }
        }
        let keeps_right = self.keeps_right();
        let pairs = left.finish(cx).await?.into_iter().zip(right);
        self.pending.extend(pairs.filter(|(left, _)| keeps_right || !left.is_empty()));
        Ok(())
    }

    /// Joins left rows with the table until `out` is full or the left side ends.
    async fn probe(&mut self, table: &Table, out: &mut Batch, cx: &mut Cx<'_>) -> Result<()> {
        let (shape, semi) = ((self.left.width, self.left.keys), self.is_semi());
        let only_marks = self.returns_only_right();
        // The residual sees a pair in which only its own columns have values.
        let tested: Vec<u32> = self.residual.map(Expr::columns).unwrap_or_default().into_iter().collect();
        let mut pair = vec![Datum::Null; tested.last().map_or(0, |last| *last as usize + 1)];
        let mut tried = 0usize;
        let rows_max = cx.batch_rows(self.plan.pace);
        while self.tail.is_none() && out.len() < rows_max {
            let Some((batch, row, interrupted, matched)) = &mut self.batch else {
                match self.left.rows.next(cx).await? {
                    Some(batch) => self.batch = Some((batch, 0, None, false)),
                    None => self.tail = Some(0),
                }
                continue;
            };
            'rows: while *row < batch.len() && out.len() < rows_max {
                let (left, mut next) = match interrupted.take() {
                    None => {
                        let left = split_key(shape, batch.row(*row), &mut self.keys, cx).await?;
                        match (table.rows.first(&self.keys), &mut self.band) {
                            (Some(first), Some(band)) => {
                                let following = |at: u32| table.rows.following(at);
                                (left, band.first(first, following, table.rows.rows(), left, cx))
                            }
                            (first, _) => (left, first),
                        }
                    }
                    next => (&batch.row(*row)[..shape.0], next),
                };
                while let Some(at) = next {
                    if out.len() >= rows_max || tried >= TRIED_MAX.get() {
                        *interrupted = next;
                        break 'rows;
                    }
                    tried += 1;
                    next = table.rows.following(at);
                    if let Some(band) = &mut self.band {
                        next = band.following(next);
                    }
                    if semi && self.residual.is_none() {
                        *matched = true;
                        break;
                    }
                    if only_marks && self.matched[at as usize] {
                        // Without a residual, all rows of a key are marked together.
                        if self.residual.is_none() {
                            break;
                        }
                        continue;
                    }
                    let right = table.rows.rows().row(at as usize);
                    if let Some(residual) = self.residual {
                        for column in tested.iter().map(|column| *column as usize) {
                            let value = left.get(column).or_else(|| right.get(column - left.len()));
                            pair[column] = value.cloned().unwrap_or(Datum::Null);
                        }
                        if !eval_row(cx, |eval: &EvalContext<'_>| residual.eval_bool(&pair, eval)).await? {
                            continue;
                        }
                    }
                    *matched = true;
                    if semi {
                        break;
                    }
                    if let Some(flag) = self.matched.get_mut(at as usize) {
                        *flag = true;
                    }
                    if !only_marks {
                        out.push(left.iter().chain(right).cloned());
                    }
                }
                match self.kind {
                    JoinKind::Left | JoinKind::Full if !*matched => {
                        let nulls = std::iter::repeat_n(Datum::Null, self.right.width);
                        out.push(left.iter().cloned().chain(nulls));
                    }
                    JoinKind::Semi if *matched => out.push_row(left),
                    JoinKind::Anti if !*matched => out.push_row(left),
                    JoinKind::NullAwareAnti if !*matched && !table.is_unknown(&self.keys) => {
                        out.push_row(left)
                    }
                    _ => {}
                }
                *row += 1;
                *matched = false;
            }
            if *row >= batch.len() {
                self.batch = None;
            }
            if tried >= TRIED_MAX.get() {
                tried = 0;
                cx.yield_point().await?;
            }
        }
        Ok(())
    }

    /// Whether a left row without a match has no effect.
    fn needs_match(&self) -> bool {
        !matches!(self.kind, JoinKind::Left | JoinKind::Full | JoinKind::Anti | JoinKind::NullAwareAnti)
    }

    /// Its kind as a step of a pipeline, if it can be one and that pays.
    fn probe_kind(&self, table: &JoinTable) -> Option<ProbeKind> {
        let has_chains_of = |rows: usize| table.rows().len() >= rows * table.keys().len();
        match self.kind {
            _ if self.band.is_some() && has_chains_of(SEARCHED_CHAIN_ROWS) => None,
            JoinKind::Inner | JoinKind::Right => Some(ProbeKind::Inner),
            JoinKind::Left | JoinKind::Full => Some(ProbeKind::Left),
            JoinKind::Semi => Some(ProbeKind::Semi),
            JoinKind::Anti => Some(ProbeKind::Anti),
            // The gateway skips the rows that have matched already, and a scan tests all pairs.
            JoinKind::RightSemi | JoinKind::RightAnti => {
                let needs_skips =
                    has_chains_of(SKIPPED_CHAIN_ROWS) || self.residual.is_some_and(sql::can_fail);
                (!needs_skips).then_some(ProbeKind::Inner)
            }
            _ => None,
        }
    }

    /// Whether right rows are returned when the left side has ended.
    fn keeps_right(&self) -> bool {
        matches!(self.kind, JoinKind::Right | JoinKind::Full) || self.returns_only_right()
    }

    fn returns_only_right(&self) -> bool {
        matches!(self.kind, JoinKind::RightSemi | JoinKind::RightAnti)
    }

    /// Whether only the left side is returned.
    fn is_semi(&self) -> bool {
        matches!(self.kind, JoinKind::Semi | JoinKind::Anti | JoinKind::NullAwareAnti)
    }
}

impl Table {
    fn new(key_width: usize, width: usize, budget: Budget) -> Table {
        let rows = JoinTable::new(key_width, width);
        Table { rows, null_keys: Vec::new(), null_rows: 0, budget }
    }

    /// Adds a row. Returns whether the table is too large, and partitions would be smaller.
    fn insert(&mut self, keys: &[Datum], row: &[Datum]) -> Result<bool> {
        let known = self.rows.keys().len();
        self.rows.insert(keys, row);
        if keys.iter().any(Datum::is_null) {
            self.null_rows += 1;
            self.null_keys.extend(known..self.rows.keys().len());
        }
        let is_divisible = self.rows.keys().len() - self.null_keys.len() + self.null_rows > 1;
        Ok(self.budget.is_exceeded_by(self.rows.bytes() as u64)? && is_divisible)
    }

    /// Moves all rows to partitions.
    async fn spill(self, cx: &Cx<'_>) -> Result<Partitions> {
        let mut partitions = Partitions::new(cx, self.budget.level);
        for (keys, row) in self.rows.entries() {
            spill(&mut partitions, keys, row, cx).await?;
        }
        Ok(partitions)
    }

    /// Whether `left NOT IN (right)` is NULL for keys without an equal row.
    fn is_unknown(&self, keys: &[Datum]) -> bool {
        members::is_unknown(keys, self.rows.keys(), &self.null_keys)
    }
}

impl<'p> Join<'p> for HashJoin<'p> {
    fn input(&mut self, side: JoinSide) -> &mut BoxOperator<'p> {
        if side == JoinSide::Left { &mut self.left.rows } else { &mut self.right.rows }
    }
}

impl Operator for HashJoin<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        Box::pin(async move {
            if self.may_push
                && let Some(pipeline) = Box::pin(self.start(cx)).await?
            {
                let wanted = cx.state.rows_wanted;
                self.pushed = Some(pipeline.into_rows(wanted, cx));
            }
            if let Some(pushed) = &mut self.pushed {
                return pushed.next(cx).await;
            }
            let left_width = if self.returns_only_right() { 0 } else { self.left.width };
            let width = left_width + if self.is_semi() { 0 } else { self.right.width };
            let mut out = Batch::with_capacity(width, cx.batch_rows(self.plan.pace) / 4);
            while out.is_empty() {
                let table = match self.table.take() {
                    None if self.tail.is_none() => self.find_table(cx).await?,
                    table => table,
                };
                if let Some(table) = table {
                    self.probe(&table, &mut out, cx).await?;
                    while let Some(at) = self.tail.as_mut().filter(|at| **at < self.matched.len())
                        && out.len() < BATCH_ROWS.get()
                    {
                        if self.matched[*at] == (self.kind == JoinKind::RightSemi) {
                            let nulls = std::iter::repeat_n(Datum::Null, left_width);
                            out.push(nulls.chain(table.rows.rows().row(*at).iter().cloned()));
                        }
                        *at += 1;
                    }
                    if self.tail.is_none_or(|at| at < self.matched.len()) {
                        self.table = Some(table);
                        break;
                    }
                }
                if !self.next_partition() {
                    break;
                }
            }
            Ok((!out.is_empty()).then_some(out))
        })
    }

    /// A filter never goes to a side that is filled with NULLs: without some of its rows, other rows would come out.
    fn add_key_filter(&mut self, filter: ColumnFilter) {
        use JoinKind::{Anti, Inner, Left, NullAwareAnti, Right, RightAnti, RightSemi, Semi};
        if self.is_shared
            || !have_no_effect(self.left.keys.iter().chain(self.right.keys).chain(self.residual))
        {
            return;
        }
        let left_width = if self.returns_only_right() { 0 } else { self.left.width };
        match (self.kind, filter.column.checked_sub(left_width)) {
            (Inner | Semi, None) => {
                // If the column is a key, the right rows that fail the filter match only left rows that fail it too.
                for (left, right) in self.left.keys.iter().zip(self.right.keys) {
                    if let Some(column) =
                        key_column(right).filter(|_| key_column(left) == Some(filter.column))
                    {
                        self.right.rows.add_key_filter(filter.at(column));
                    }
                }
                self.left.rows.add_key_filter(filter);
            }
            (Left | Anti | NullAwareAnti, None) => self.left.rows.add_key_filter(filter),
            (Inner | Right | RightSemi | RightAnti, Some(column)) => {
                self.right.rows.add_key_filter(filter.at(column));
            }
            _ => {}
        }
    }

    fn pipeline<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Offer<'a> {
        Box::pin(self.start(cx))
    }
}
