//! [`ShardJoin`]: runs joins, windows and groups by distribution columns at the leaseholders of the shards.
//!
//! A leaseholder answers for a whole shard, or refuses it. The ordinary operators of the plan then run once, over the
//! refused shards. So they alone deal with own writes, intents, errors and temporary files.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use base::memory::Reservation;
use datum::wire::Wire as _;
use datum::{Batch, Datum, Result};
use exec_state::basics::error::corrupt;
use proto::{BatchAnswer, BatchPage, ScanRows};
use sql::plan::{ANSWER_TO_TABLES, Plan};
use sql_eval::grouping::Grouping;
use sql_eval::join::ColumnFilter;
use sql_eval::program::{ColocatedJoin, JoinCounts, Output};

use super::ahead::dry_run::stopped;
use super::ahead::is_limited;
use super::pipeline::Offer;
use super::pipeline::colocated::{Answer, ColocatedPlan, GroupBy};
use super::pipeline::colocation::Colocation;
use super::{BATCH_ROWS, BoxOperator, Cx, Next, Operator, batch_bytes, eval_into};

/// The fewest and the most shards of one batch, unless the programs are large.
const BATCH_SHARDS: (usize, usize) = (8, 128);
/// About the most bytes of the programs of one batch.
const CODE_BYTES_MAX: usize = 1 << 20;
/// A stage has all rows of a shard, so it may use `work_mem` this many times.
const STAGE_MEMORY: u64 = 4;
/// An answer may exceed [`OUTPUT_BYTES_MAX`] so many times, if the gateway would otherwise fetch at least as much.
const LARGE_ANSWER: f64 = 16.0;
/// A batch leaves room for shards that are so many times as large as estimated.
const MARGIN: f64 = 2.0;
/// A key filter is taken to drop most groups if it is small, or if there are so many groups for each of its words.
const SMALL_FILTER_WORDS: usize = 64;
const GROUPS_PER_WORD: f64 = 16.0;

base::threshold! {
    /// The estimated rows that a batch of colocated joins reads. If one shard has more, the gateway joins.
    READ_ROWS_MAX: u32 = 400_000, Count "pushdown.colocated_read_rows", drawn 256..=8192;
    /// The gateway joins if the rows that a colocated join returns for one shard are estimated to be larger. They would
    /// cost as much as its inputs. Windows, groups and joins with large hash tables may return 16 times as much.
    OUTPUT_BYTES_MAX: u32 = 128 << 10, Bytes "pushdown.colocated_output_bytes", drawn 1024..=(64 << 10);
    /// After so many batches of colocated joins in a row without an answer, the gateway takes all remaining shards. One
    /// huge shard can spend a batch.
    FUTILE_BATCHES_MAX: u32 = 2, Count "pushdown.colocated_futile_batches", pinned 1..=1024;
}

/// The operator of a node that may run in the shards, and whose ordinary operator is `rows`.
pub(super) fn around<'p>(plan: &'p Plan, rows: BoxOperator<'p>) -> BoxOperator<'p> {
    match Colocation::of_rows(plan) {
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
        let Some(colocation) = self.colocation.take() else { return Ok(()) };
        // Below a LIMIT, the ordinary operators may stop reading early.
        if !is_limited(cx) || colocation.stages.is_some_and(|stages| !stages.stops_early) {
            self.join = ShardJoin::begin(self.plan, &colocation, Answer::Rows, cx).await?;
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
        let words = filter.keys.words().len();
        let is_narrow = words <= SMALL_FILTER_WORDS || words as f64 * GROUPS_PER_WORD <= self.plan.rows;
        // The shards would compute all groups.
        self.colocation.take_if(|own| is_narrow && own.stages.is_some_and(|stages| stages.takes_key_filters));
        self.rows.add_key_filter(filter);
    }

    fn pipeline<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Offer<'a> {
        Box::pin(async move {
            self.start(cx).await?;
            if self.join.is_some() { Ok(None) } else { self.rows.pipeline(cx).await }
        })
    }
}

/// A plan under way in the shards. With a GROUP BY it gives partial states, and otherwise rows.
pub(super) struct ShardJoin<'p> {
    plan: ColocatedPlan<'p>,
    group_by: Option<GroupBy<'p>>,
    /// The shards that are still to be asked, and how many of them go into one batch.
    waiting: VecDeque<u16>,
    batch_shards: usize,
    /// The memory of one shard at its leaseholder.
    byte_limit: u64,
    refused: Arc<BTreeSet<u16>>,
    futile_batches: u32,
    /// What is left of the last answers.
    batches: VecDeque<Batch>,
    memory: Reservation,
    _sent_tables: Reservation,
    took: Duration,
}

impl<'p> ShardJoin<'p> {
    /// `None` if the leaseholders cannot run the plan, or would probably refuse it.
    pub async fn begin(
        top: &'p Plan,
        colocation: &Colocation,
        answer: Answer<'p>,
        cx: &mut Cx<'_>,
    ) -> Result<Option<ShardJoin<'p>>> {
        if cx.state.only_shards.is_some() {
            return Ok(None);
        }
        let (group_by, returned) = match &answer {
            Answer::Rows => (None, top.rows * top.columns.len() as f64),
            Answer::States(group_by) => (Some(*group_by), 0.0),
            Answer::First(_) => (None, 0.0),
        };
        let Some(mut plan) = ColocatedPlan::of(top, answer, cx).await? else { return Ok(None) };
        let shards = plan.shards();
        let Some(&first) = shards.first() else { return Ok(None) };
        let work_mem = cx.state.work_mem;
        let Some(by_size) = batch_shards(colocation, returned, (shards.len(), plan.is_far), work_mem) else {
            return Ok(None);
        };
        if cx.state.dry_run.is_some() {
            return Err(stopped());
        }
        let mut sent_tables = cx.state.memory.reservation();
        if !plan.read_sent_tables(&mut sent_tables, cx).await? {
            return Ok(None);
        }
        let by_code = CODE_BYTES_MAX / Output::Colocated(Arc::new(plan.in_shard(first))).to_bytes().len();
        if by_code == 0 {
            return Ok(None);
        }
        cx.state.unsent_table = None;
        Ok(Some(ShardJoin {
            plan,
            group_by,
            waiting: shards.into(),
            batch_shards: by_size.min(by_code),
            byte_limit: work_mem.saturating_mul(if colocation.held_values > 0.0 { STAGE_MEMORY } else { 1 }),
            _sent_tables: sent_tables,
            refused: Arc::default(),
            futile_batches: 0,
            batches: VecDeque::new(),
            memory: cx.state.memory.reservation(),
            took: Duration::ZERO,
        }))
    }

    /// `ordinary` is the operator of the same plan, which nothing else reads.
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
        let sent = cx.node.env.clock().monotonic();
        let answers = cx.tx.join_colocated(&joins, self.byte_limit).await;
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
        self.futile_batches = if has_progress { 0 } else { self.futile_batches + 1 };
        if self.futile_batches >= FUTILE_BATCHES_MAX.get() {
            refused.extend(std::mem::take(&mut self.waiting));
        }
        if self.waiting.is_empty() && refused.is_empty() {
            self.plan.note_run(self.took, cx);
        }
        Ok(())
    }
}

/// How many shards fit one batch, if all of them return so many values. `None` if they are too large.
fn batch_shards(
    colocation: &Colocation,
    returned_values: f64,
    (shards, is_far): (usize, bool),
    work_mem: u64,
) -> Option<usize> {
    let shard_bytes = |values: f64| values * size_of::<Datum>() as f64 / shards as f64;
    let (built, held) = (shard_bytes(colocation.built_values), shard_bytes(colocation.held_values));
    let mut returned = shard_bytes(returned_values);
    let saves_rows = colocation.stages.is_some() || (is_far && returned <= built * ANSWER_TO_TABLES);
    let returned_max = f64::from(OUTPUT_BYTES_MAX.get()) * if saves_rows { LARGE_ANSWER } else { 1.0 };
    if colocation.stages.is_some_and(|stages| stages.is_filtered) {
        returned = returned.min(returned_max / 4.0);
    }
    let by_rows = (f64::from(READ_ROWS_MAX.get()) * shards as f64 / colocation.read_rows) as usize;
    let needed = MARGIN * (built + held).max(returned * ColocatedJoin::ANSWER_WEIGHT as f64);
    let by_memory = (txn::JOIN_BYTES_MAX.get() as f64 / needed) as usize;
    let fits = built <= work_mem as f64 && held <= work_mem as f64 * STAGE_MEMORY as f64;
    (by_rows > 0 && fits && returned <= returned_max)
        .then(|| by_rows.clamp(BATCH_SHARDS.0, BATCH_SHARDS.1).min(by_memory.max(1)))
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
