//! INTERSECT and EXCEPT, with and without ALL: the right side is counted, then the left side is read row by row.
//! DISTINCT is EXCEPT without a right side.
//!
//! Once the counts exceed work_mem, the rows of both sides that are not among them go to [`Partitions`].

use base::map::HashMap;
use datum::{Batch, Datum, Result};
use sql::plan::{Plan, SetOpKind};

use super::partitions::{Budget, Partition, Partitions};
use super::row_keys::RowKeys;
use super::{BoxOperator, Cx, Next, Operator, row_bytes};

pub(super) struct SetOp<'p> {
    left: BoxOperator<'p>,
    right: Option<BoxOperator<'p>>,
    kind: SetOpKind,
    keys: RowKeys,
    level: u32,
    table: Option<Table>,
    /// The left and the right rows of the partitions that are still to do.
    pending: Vec<(Partition, Partition)>,
}

struct Table {
    /// How often each row of the right side is left.
    counts: HashMap<Box<[Datum]>, u64>,
    bytes: u64,
    budget: Budget,
    /// The other rows of the left side and of the right side, if the table is full.
    overflow: Option<(Partitions, Partitions)>,
}

impl Table {
    fn insert(&mut self, row: &[Datum], cx: &Cx<'_>) -> Result<()> {
        self.counts.insert(row.into(), 1);
        self.bytes += row_bytes(row) + 48;
        if self.budget.is_exceeded_by(self.bytes)? {
            let level = self.budget.level;
            self.overflow = Some((Partitions::new(cx, level), Partitions::new(cx, level)));
        }
        Ok(())
    }

    /// The rows of a left batch that are in the result.
    async fn filter(&mut self, kind: SetOpKind, keys: &RowKeys, batch: &Batch, cx: &Cx<'_>) -> Result<Batch> {
        let mut out = Batch::new(batch.width());
        for row in batch.rows() {
            let key = keys.of(row);
            let keep = match (self.counts.get_mut(&*key), &mut self.overflow, kind) {
                (Some(count), _, SetOpKind::Intersect) => std::mem::take(count) > 0,
                (Some(_), _, SetOpKind::Except) => false,
                (Some(count), _, kind) => {
                    let is_matched = *count > 0;
                    *count = count.saturating_sub(1);
                    is_matched == matches!(kind, SetOpKind::IntersectAll)
                }
                (None, Some((overflow, _)), _) => {
                    overflow.push(&key, row, cx).await?;
                    false
                }
                (None, None, SetOpKind::Except) => {
                    self.insert(&key, cx)?;
                    true
                }
                (None, None, kind) => matches!(kind, SetOpKind::ExceptAll),
            };
            if keep {
                out.push_row(row);
            }
        }
        Ok(out)
    }
}

impl<'p> SetOp<'p> {
    pub fn new(left: BoxOperator<'p>, right: BoxOperator<'p>, kind: SetOpKind, plan: &Plan) -> SetOp<'p> {
        SetOp { right: Some(right), kind, ..SetOp::distinct(left, plan) }
    }

    /// Returns each row once.
    pub fn distinct(left: BoxOperator<'p>, plan: &Plan) -> SetOp<'p> {
        SetOp {
            left,
            right: None,
            kind: SetOpKind::Except,
            keys: RowKeys::new(plan),
            level: 0,
            table: None,
            pending: Vec::new(),
        }
    }

    async fn count_right(&mut self, cx: &mut Cx<'_>) -> Result<Table> {
        let budget = Budget::new(cx, self.level);
        let mut table = Table { counts: HashMap::default(), bytes: 0, budget, overflow: None };
        let Some(mut right) = self.right.take() else { return Ok(table) };
        while let Some(batch) = right.next(cx).await? {
            for row in batch.rows() {
                let key = self.keys.of(row);
                match (table.counts.get_mut(&*key), &mut table.overflow) {
                    (Some(count), _) => *count += 1,
                    (None, Some((_, overflow))) => overflow.push(&key, row, cx).await?,
                    (None, None) => table.insert(&key, cx)?,
                }
            }
        }
        Ok(table)
    }
}

impl Operator for SetOp<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        let kind = self.kind;
        Box::pin(async move {
            loop {
                let mut table = match self.table.take() {
                    Some(table) => table,
                    None => self.count_right(cx).await?,
                };
                while let Some(batch) = self.left.next(cx).await? {
                    let out = table.filter(kind, &self.keys, &batch, cx).await?;
                    if !out.is_empty() {
                        self.table = Some(table);
                        return Ok(Some(out));
                    }
                }
                if let Some((left, right)) = table.overflow {
                    let pairs = left.finish(cx).await?.into_iter().zip(right.finish(cx).await?);
                    self.pending.extend(pairs.filter(|(left, _)| !left.is_empty()));
                }
                let Some((left, right)) = self.pending.pop() else { return Ok(None) };
                self.level = left.level;
                self.left = Box::new(left);
                self.right = Some(Box::new(right));
            }
        })
    }
}
