//! [`ShardJoin`]: runs joins on distribution columns at the leaseholders of the shards.
//!
//! A leaseholder answers for a whole shard, or refuses it. The ordinary operators of the plan then run once, over the
//! refused shards. So they alone deal with own writes, intents, errors and temporary files.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use base::memory::Reservation;
use datum::wire::Wire as _;
use datum::{Batch, Datum, Result};
use exec_state::error::corrupt;
use proto::{BatchAnswer, BatchPage, ScanRows};
use sql::plan::Plan;
use sql_eval::grouping::Grouping;
use sql_eval::join::ColumnFilter;
use sql_eval::program::JoinCounts;

use super::ahead::is_limited;
use super::dry_run::stopped;
use super::pipeline::Offer;
use super::pipeline::colocated::{ColocatedPlan, Colocation, GroupBy};
use super::{BATCH_ROWS, BoxOperator, Cx, Next, Operator, batch_bytes, eval_into};

/// The fewest and the most shards of one batch, unless the programs are large.
const BATCH_SHARDS: (usize, usize) = (8, 128);
/// About the most bytes of the programs of one batch.
const CODE_BYTES_MAX: usize = 1 << 20;

base::threshold! {
    /// The estimated rows that a batch of colocated joins reads. If one shard has more, the gateway joins.
    READ_ROWS_MAX: u32 = 400_000, Count "pushdown.colocated_read_rows", drawn 256..=8192;
    /// The gateway joins if the rows that a colocated join returns for one shard are estimated to be larger. They would
    /// cost as much as its inputs.
    OUTPUT_BYTES_MAX: u32 = 128 << 10, Bytes "pushdown.colocated_output_bytes", drawn 1024..=(64 << 10);
}

/// The operator of a hash join, whose ordinary operator is `rows`.
pub(super) fn around<'p>(plan: &'p Plan, rows: BoxOperator<'p>) -> BoxOperator<'p> {
    match Colocation::of_joins(plan) {
        Some(colocation) => Box::new(ColocatedRows { plan, colocation: Some(colocation), join: None, rows }),
        None => rows,
    }
}

struct ColocatedRows<'p> {
    plan: &'p Plan,
    /// `None` after the start.
    colocation: Option<Colocation>,
    join: Option<ShardJoin<'p>>,
    rows: BoxOperator<'p>,
}

impl ColocatedRows<'_> {
    async fn start(&mut self, cx: &mut Cx<'_>) -> Result<()> {
        // Below a LIMIT, the ordinary join stops reading early.
        if let Some(colocation) = self.colocation.take().filter(|_| !is_limited(cx)) {
            self.join = ShardJoin::begin(self.plan, &colocation, None, cx).await?;
        }
        Ok(())
    }
}

impl Operator for ColocatedRows<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        Box::pin(async move {
            self.start(cx).await?;
            match &mut self.join {
                Some(join) => join.next(&mut self.rows, cx).await,
                None => self.rows.next(cx).await,
            }
        })
    }

    fn add_key_filter(&mut self, filter: ColumnFilter) {
        self.rows.add_key_filter(filter);
    }

    fn pipeline<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Offer<'a> {
        Box::pin(async move {
            self.start(cx).await?;
            if self.join.is_some() { Ok(None) } else { self.rows.pipeline(cx).await }
        })
    }
}

/// Joins under way. With a GROUP BY they give partial states, and otherwise rows.
pub(super) struct ShardJoin<'p> {
    plan: ColocatedPlan,
    group_by: Option<GroupBy<'p>>,
    /// The shards that are still to be asked, and how many of them go into one batch.
    waiting: VecDeque<u16>,
    batch_shards: usize,
    refused: Arc<BTreeSet<u16>>,
    /// What is left of the last answers.
    batches: VecDeque<Batch>,
    memory: Reservation,
    took: Duration,
}

impl<'p> ShardJoin<'p> {
    /// `None` if the leaseholders cannot run the plan, or would probably refuse it.
    pub async fn begin(
        joins: &Plan,
        colocation: &Colocation,
        group_by: Option<GroupBy<'p>>,
        cx: &mut Cx<'_>,
    ) -> Result<Option<ShardJoin<'p>>> {
        if cx.state.only_shards.is_some() {
            return Ok(None);
        }
        let Some(plan) = ColocatedPlan::of(joins, group_by, cx).await? else { return Ok(None) };
        let shards = plan.shards();
        let Some(first) = shards.first() else { return Ok(None) };
        let shard_bytes = |values: f64| values * size_of::<Datum>() as f64 / shards.len() as f64;
        let returned = if group_by.is_some() { 0.0 } else { joins.rows * joins.columns.len() as f64 };
        let by_rows = (f64::from(READ_ROWS_MAX.get()) * shards.len() as f64 / colocation.read_rows) as usize;
        let by_code = CODE_BYTES_MAX / plan.in_shard(*first).scans.to_bytes().len();
        if by_rows.min(by_code) == 0
            || shard_bytes(colocation.built_values) > cx.state.work_mem as f64
            || shard_bytes(returned) > f64::from(OUTPUT_BYTES_MAX.get())
        {
            return Ok(None);
        }
        if cx.state.dry_run.is_some() {
            return Err(stopped());
        }
        Ok(Some(ShardJoin {
            plan,
            group_by,
            waiting: shards.into(),
            batch_shards: by_rows.clamp(BATCH_SHARDS.0, BATCH_SHARDS.1).min(by_code),
            refused: Arc::default(),
            batches: VecDeque::new(),
            memory: cx.state.memory.reservation(),
            took: Duration::ZERO,
        }))
    }

    /// `ordinary` is the operator of the same joins, which nothing else reads.
    pub async fn next(&mut self, ordinary: &mut BoxOperator<'_>, cx: &mut Cx<'_>) -> Result<Option<Batch>> {
        loop {
            cx.yield_point().await?;
            if let Some(batch) = self.batches.pop_front() {
                return Ok(Some(batch));
            }
            self.memory.clear();
            if self.waiting.is_empty() {
                break;
            }
            self.ask(cx).await?;
        }
        if self.refused.is_empty() {
            return Ok(None);
        }
        cx.state.only_shards = Some(self.refused.clone());
        let rows = ordinary.next(cx).await;
        cx.state.only_shards = None;
        match (rows?, self.group_by) {
            (Some(rows), Some(group_by)) => partial_states(&rows, group_by, cx).map(Some),
            (rows, _) => Ok(rows),
        }
    }

    /// Sends one batch.
    async fn ask(&mut self, cx: &mut Cx<'_>) -> Result<()> {
        let count = self.waiting.len().min(self.batch_shards);
        let shards: Vec<u16> = self.waiting.drain(..count).collect();
        let joins: Vec<_> = shards.iter().map(|shard| Arc::new(self.plan.in_shard(*shard))).collect();
        let (sent, work_mem) = (cx.node.env.clock().monotonic(), cx.state.work_mem);
        let answers = cx.tx.txn.join_colocated(&joins, work_mem).await;
        self.took += cx.node.env.clock().monotonic().saturating_sub(sent);
        let refused = Arc::make_mut(&mut self.refused);
        let mut has_progress = false;
        for ((shard, join), answer) in shards.into_iter().zip(&joins).zip(answers) {
            match answer {
                BatchAnswer::Clean(BatchPage { rows: ScanRows::Program(page), resume: None, .. }) => {
                    let (rows, counts) = JoinCounts::take_from(page)?;
                    self.plan.note_answer(join, &counts, cx);
                    // The rows exist already, and are soon gone. Failing the statement for them would help nobody.
                    let _ = self.memory.grow(batch_bytes(&rows));
                    match self.batches.back_mut() {
                        _ if rows.is_empty() => {}
                        Some(last) if last.len() + rows.len() <= BATCH_ROWS.get() => last.append(rows),
                        _ => self.batches.extend(rows.into_pieces(BATCH_ROWS.get())),
                    }
                    has_progress = true;
                }
                BatchAnswer::Clean(_) => return Err(corrupt("a colocated join has an incomplete answer")),
                BatchAnswer::Refused => refused.extend([shard]),
                BatchAnswer::Skipped => self.waiting.push_back(shard),
            }
        }
        if !has_progress {
            refused.extend(std::mem::take(&mut self.waiting));
        }
        if self.waiting.is_empty() && refused.is_empty() {
            self.plan.note_run(self.took, cx);
        }
        Ok(())
    }
}

/// What a leaseholder would have made of these joined rows.
fn partial_states(rows: &Batch, group_by: GroupBy<'_>, cx: &Cx<'_>) -> Result<Batch> {
    let mut groups = Grouping::new(group_by.keys.len(), group_by.calls.to_vec());
    let (eval, mut key) = (cx.eval(), Vec::new());
    for row in rows.rows() {
        eval_into(group_by.keys, row, &eval, &mut key)?;
        groups.update(&key, row, &eval)?;
    }
    groups.finish_partial()
}
