//! Joins on equal keys: the right side is put into a hash table, then the left side is read row by row.
//!
//! If the table exceeds work_mem, both sides go to [`Partitions`], and each pair of partitions is joined in the same
//! way. The right rows with one key must fit into memory, and so must the right side of a NOT IN with several columns.

use base::map::HashMap;
use datum::{Batch, Datum, EvalContext, Expr, Result};
use sql::plan::{JoinKind, Plan};

use super::catalog_join::Join;
use super::catalog_links::JoinSide;
use super::partitions::{Budget, Partition, Partitions};
use super::{BATCH_ROWS, BoxOperator, Cx, Next, Operator, build, eval_into, eval_row, row_bytes};

/// How many pairs are tried before the join checks for cancellation.
const TRIED_MAX: usize = 1 << 14;

pub(super) struct HashJoin<'p> {
    left: Side<'p>,
    right: Side<'p>,
    kind: JoinKind,
    residual: Option<&'p Expr>,
    table: Option<Table>,
    /// The current left batch, the row in it, how many of its candidates were tried, and whether one has matched.
    batch: Option<(Batch, usize, usize, bool)>,
    /// The key of the current left row.
    keys: Vec<Datum>,
    /// Once the left side has ended: the next right row that may lack a match.
    tail: Option<usize>,
    level: u32,
    /// The left and the right rows of the partitions that are still to do.
    pending: Vec<(Partition, Partition)>,
}

/// An input of the join, or a partition of it. The rows of a partition end with their keys.
struct Side<'p> {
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
struct Table {
    rows: Batch,
    /// The positions of the rows with each key.
    heads: HashMap<Vec<Datum>, Vec<u32>>,
    /// The keys that contain a NULL, with the positions of their rows. They match no row, but affect NOT IN.
    null_keys: Vec<(Vec<Datum>, u32)>,
    matched: Vec<bool>,
    bytes: u64,
    budget: Budget,
}

impl<'p> HashJoin<'p> {
    pub fn new(
        left: &'p Plan,
        right: &'p Plan,
        kind: JoinKind,
        left_keys: &'p [Expr],
        right_keys: &'p [Expr],
        residual: Option<&'p Expr>,
    ) -> HashJoin<'p> {
        let side = |plan: &'p Plan, keys| Side { rows: build(plan), width: plan.columns.len(), keys };
        HashJoin {
            left: side(left, left_keys),
            right: side(right, right_keys),
            kind,
            residual,
            table: None,
            batch: None,
            keys: Vec::new(),
            tail: None,
            level: 0,
            pending: Vec::new(),
        }
    }

    /// Reads the right side into a table. `None` if it is too large: then both sides are in `pending`.
    async fn open(&mut self, cx: &mut Cx<'_>) -> Result<Option<Table>> {
        let shape = (self.right.width, self.right.keys);
        let keeps_right = self.keeps_right();
        let is_not_in = self.kind == JoinKind::NullAwareAnti;
        let may_spill = !is_not_in || self.right.keys.len() == 1;
        let mut table = Some(Table::new(self.right.width, Budget::new(cx, self.level)));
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
            cx.yield_point().await?;
        }
        if let Some(right) = overflow.filter(|_| !(is_not_in && has_null)) {
            let right = right.finish(cx).await?;
            self.spill_left(right, cx).await?;
        }
        if let Some(table) = table.as_mut().filter(|_| keeps_right) {
            table.matched = vec![false; table.rows.len()];
        }
        let needs_match =
            !matches!(self.kind, JoinKind::Left | JoinKind::Full | JoinKind::Anti | JoinKind::NullAwareAnti);
        if needs_match && table.as_ref().is_some_and(|table| table.rows.is_empty()) {
            // No row can come out, so the left side is not read.
            self.tail = Some(0);
        }
        Ok(table)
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
    async fn probe(&mut self, table: &mut Table, out: &mut Batch, cx: &mut Cx<'_>) -> Result<()> {
        let (shape, semi) = ((self.left.width, self.left.keys), self.is_semi());
        let only_marks = self.returns_only_right();
        let mut pair: Vec<Datum> = Vec::with_capacity(self.left.width + self.right.width);
        let mut tried = 0usize;
        while self.tail.is_none() && out.len() < BATCH_ROWS {
            let Some((batch, row, from, matched)) = &mut self.batch else {
                match self.left.rows.next(cx).await? {
                    Some(batch) => self.batch = Some((batch, 0, 0, false)),
                    None => self.tail = Some(0),
                }
                continue;
            };
            'rows: while *row < batch.len() && out.len() < BATCH_ROWS {
                let left = match *from {
                    0 => split_key(shape, batch.row(*row), &mut self.keys, cx).await?,
                    _ => &batch.row(*row)[..shape.0],
                };
                let chain = table.heads.get(&self.keys).map_or(&[][..], Vec::as_slice);
                while let Some(at) = chain.get(*from) {
                    if *from > 0 && (out.len() >= BATCH_ROWS || tried >= TRIED_MAX) {
                        break 'rows;
                    }
                    tried += 1;
                    *from += 1;
                    if semi && self.residual.is_none() {
                        *matched = true;
                        break;
                    }
                    if only_marks && table.matched[*at as usize] {
                        // Without a residual, all rows of a key are marked together.
                        if self.residual.is_none() {
                            break;
                        }
                        continue;
                    }
                    pair.clear();
                    pair.extend_from_slice(left);
                    pair.extend_from_slice(table.rows.row(*at as usize));
                    if let Some(residual) = self.residual
                        && !eval_row(cx, |eval: &EvalContext<'_>| residual.eval_bool(&pair, eval)).await?
                    {
                        continue;
                    }
                    *matched = true;
                    if semi {
                        break;
                    }
                    if let Some(flag) = table.matched.get_mut(*at as usize) {
                        *flag = true;
                    }
                    if !only_marks {
                        out.push(pair.drain(..));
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
                *from = 0;
                *matched = false;
            }
            if *row >= batch.len() {
                self.batch = None;
            }
            if tried >= TRIED_MAX {
                tried = 0;
                cx.yield_point().await?;
            }
        }
        Ok(())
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
    fn new(width: usize, budget: Budget) -> Table {
        let (heads, null_keys, matched) = Default::default();
        Table { rows: Batch::new(width), heads, null_keys, matched, bytes: 0, budget }
    }

    /// Adds a row. Returns whether the table is too large, and partitions would be smaller.
    fn insert(&mut self, keys: &[Datum], row: &[Datum]) -> Result<bool> {
        let at = self.rows.len() as u32;
        self.rows.push_row(row);
        self.bytes += row_bytes(row) + 8;
        if let Some(chain) = self.heads.get_mut(keys) {
            chain.push(at);
        } else {
            self.bytes += row_bytes(keys) + 64;
            if keys.iter().any(Datum::is_null) {
                self.null_keys.push((keys.to_vec(), at));
            } else {
                self.heads.insert(keys.to_vec(), vec![at]);
            }
        }
        Ok(self.budget.is_exceeded_by(self.bytes)? && self.heads.len() + self.null_keys.len() > 1)
    }

    /// Moves all rows to partitions.
    async fn spill(self, cx: &Cx<'_>) -> Result<Partitions> {
        let mut partitions = Partitions::new(cx, self.budget.level);
        let chains = self.heads.iter().map(|(keys, chain)| (keys, chain.as_slice()));
        let nulls = self.null_keys.iter().map(|(keys, at)| (keys, std::slice::from_ref(at)));
        let all: Vec<(&Vec<Datum>, &[u32])> = chains.chain(nulls).collect();
        for (keys, chain) in all {
            for at in chain {
                spill(&mut partitions, keys, self.rows.row(*at as usize), cx).await?;
            }
        }
        Ok(partitions)
    }

    /// Whether `left NOT IN (right)` is NULL for keys without an equal row.
    fn is_unknown(&self, keys: &[Datum]) -> bool {
        let differ =
            |other: &[Datum]| keys.iter().zip(other).any(|(a, b)| !a.is_null() && !b.is_null() && a != b);
        self.null_keys.iter().any(|(other, _)| !differ(other))
            || (keys.iter().any(Datum::is_null) && self.heads.keys().any(|other| !differ(other)))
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
            let left_width = if self.returns_only_right() { 0 } else { self.left.width };
            let width = left_width + if self.is_semi() { 0 } else { self.right.width };
            let mut out = Batch::with_capacity(width, BATCH_ROWS / 4);
            while out.is_empty() {
                let table = match self.table.take() {
                    None if self.tail.is_none() => self.open(cx).await?,
                    table => table,
                };
                if let Some(mut table) = table {
                    self.probe(&mut table, &mut out, cx).await?;
                    while let Some(at) = self.tail.as_mut().filter(|at| **at < table.matched.len())
                        && out.len() < BATCH_ROWS
                    {
                        if table.matched[*at] == (self.kind == JoinKind::RightSemi) {
                            let nulls = std::iter::repeat_n(Datum::Null, left_width);
                            out.push(nulls.chain(table.rows.row(*at).iter().cloned()));
                        }
                        *at += 1;
                    }
                    if self.tail.is_none_or(|at| at < table.matched.len()) {
                        self.table = Some(table);
                        break;
                    }
                }
                let Some((left, right)) = self.pending.pop() else {
                    self.tail = Some(0);
                    break;
                };
                (self.level, self.tail) = (left.level, None);
                (self.left.rows, self.right.rows) = (Box::new(left), Box::new(right));
            }
            Ok((!out.is_empty()).then_some(out))
        })
    }
}
