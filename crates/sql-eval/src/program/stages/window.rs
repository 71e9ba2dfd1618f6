//! [`WindowStage`]: sorts the rows of a shard into partitions, and lets [`Values`] compute the calls.

use std::cmp::Ordering;

use datum::batch::Batch;
use datum::error::{Error, Result};
use datum::value::Datum;

use super::{StageBudget, project};
use crate::expr::{EvalContext, Expr};
use crate::program::sort_order;
use crate::window::{Partition, PartitionRows, Pending, Values, WindowCall};

/// The key of a window without ORDER BY.
static NO_KEY: Datum = Datum::Null;

/// Window functions over one PARTITION BY and ORDER BY.
#[derive(Clone, Debug)]
pub struct WindowStage {
    /// PARTITION BY.
    pub partition_by: Vec<Expr>,
    /// ORDER BY: expression, descending, nulls first.
    pub order_by: Vec<(Expr, bool, bool)>,
    /// The calls.
    pub calls: Vec<WindowCall>,
}

impl WindowStage {
    pub(super) async fn run(&self, input: &Batch, budget: &mut StageBudget) -> Result<Batch> {
        let mut out = Batch::new(input.width() + self.calls.len());
        if input.is_empty() {
            return Ok(out);
        }
        let keys = project(input, &self.keys(), budget).await?;
        let (order, fresh, key_at) = (self.sorted(&keys), self.fresh_values()?, self.partition_by.len());
        let direction = self.order_by.first().map_or((false, false), |key| (key.1, key.2));
        let (mut row, mut start) = (Vec::<Datum>::new(), 0);
        let mut bytes = keys.values().iter().map(Datum::memory_size).sum::<usize>();
        while start < order.len() {
            let members = first_partition(&order[start..], &keys, key_at);
            start += members.len();
            let mut rows = SortedRows { input, keys: &keys, key_at, members: &members, budget: &mut *budget };
            let (mut partition, mut values) = (Partition::new(direction), fresh.clone());
            for at in 0..rows.count() {
                partition.move_to(at, &mut rows).await?;
                row.extend_from_slice(rows.row(at)?);
                for (values, call) in values.iter_mut().zip(&self.calls) {
                    row.push(values.next(call, &mut partition, &mut rows).await?);
                }
                bytes += row.iter().map(Datum::memory_size).sum::<usize>();
                rows.budget.allow(bytes)?;
                out.push(row.drain(..));
            }
        }
        Ok(out)
    }

    fn keys(&self) -> Vec<Expr> {
        self.partition_by.iter().chain(self.order_by.iter().map(|key| &key.0)).cloned().collect()
    }

    /// The positions of the rows that have these keys, in their order. Peers keep the order of the input.
    fn sorted(&self, keys: &Batch) -> Vec<usize> {
        let mut directions = vec![(false, false); self.partition_by.len()];
        directions.extend(self.order_by.iter().map(|key| (key.1, key.2)));
        let mut order: Vec<usize> = (0..keys.len()).collect();
        order.sort_by(|a, b| {
            let pairs = keys.row(*a).iter().zip(keys.row(*b)).zip(&directions);
            let mut orders = pairs.map(|((a, b), direction)| sort_order(a, b, direction.0, direction.1));
            orders.find(|order| order.is_ne()).unwrap_or(Ordering::Equal)
        });
        order
    }

    /// The state of each call before a partition.
    fn fresh_values(&self) -> Result<Vec<Values>> {
        let mut values = Vec::with_capacity(self.calls.len());
        for call in &self.calls {
            let frame = call.frame.try_map(|offset| offset.eval(&[], &EvalContext::none()))?;
            values.push(Values::new(call, frame)?);
        }
        Ok(values)
    }
}

/// The first of these sorted positions that agree in `key_at` keys, each with the number of its group of peers.
fn first_partition(order: &[usize], keys: &Batch, key_at: usize) -> Vec<(usize, i64)> {
    let mut members: Vec<(usize, i64)> = Vec::new();
    for &position in order {
        let own = keys.row(position);
        let group = match members.last().map(|&(last, group)| (keys.row(last), group)) {
            None => 0,
            Some((last, _)) if last[..key_at] != own[..key_at] => break,
            Some((last, group)) => group + i64::from(last[key_at..] != own[key_at..]),
        };
        members.push((position, group));
    }
    members
}

/// One partition.
struct SortedRows<'a> {
    input: &'a Batch,
    keys: &'a Batch,
    /// The column of `keys` at which ORDER BY begins.
    key_at: usize,
    /// See [`first_partition`].
    members: &'a [(usize, i64)],
    budget: &'a mut StageBudget,
}

impl SortedRows<'_> {
    fn member(&self, at: usize) -> Result<(usize, i64)> {
        self.members.get(at).copied().ok_or_else(|| Error::internal("a position is beyond its partition"))
    }
}

impl PartitionRows for SortedRows<'_> {
    fn count(&self) -> usize {
        self.members.len()
    }

    fn fetch(&mut self, _: usize) -> Option<Pending<'_, ()>> {
        self.budget.begin_step()
    }

    fn row(&self, at: usize) -> Result<&[Datum]> {
        Ok(self.input.row(self.member(at)?.0))
    }

    fn key_and_group(&self, at: usize) -> Result<(&Datum, i64)> {
        let (position, group) = self.member(at)?;
        Ok((self.keys.row(position).get(self.key_at).unwrap_or(&NO_KEY), group))
    }

    fn context(&self) -> EvalContext<'_> {
        EvalContext::none()
    }

    fn resume<'a>(&'a mut self, error: Error, _: &'a Expr, _: usize) -> Pending<'a, Datum> {
        Box::pin(std::future::ready(Err(error)))
    }
}
