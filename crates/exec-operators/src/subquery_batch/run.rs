//! [`Run`]: one subquery on its way through its stages, for a batch of outer rows.

use std::sync::Arc;

use base::map::HashMap;
use base::memory::Reservation;
use datum::{Datum, Result};
use exec_state::session::counters::SessionCounters;
use proto::BoxFuture;
use sql::effects::volatile;
use sql::plan::ApplyKind;

use super::list::{Feed, List};
use super::stages::{self, Stage};
use super::{Answers, key, values};
use crate::ahead::BATCHES_MAX;
use crate::ahead::dry_run::stopped;
use crate::ahead::tasks::Subquery;
use crate::context::Stopwatch;
use crate::{BATCH_BYTES, Cx, build, node_id};

pub(super) struct Run<'p> {
    subquery: Subquery<'p>,
    /// Those of further outer queries that differ between its rows, and then its own.
    registers: Vec<u32>,
    stages: Vec<Stage<'p>>,
    /// How many rows it has had, and how many of them have got no answer.
    totals: (usize, usize),
    rows: Vec<Row>,
    positions: HashMap<Vec<u8>, usize>,
    memory: Reservation,
    progress: Progress,
}

/// Outer rows with the same values.
struct Row {
    /// Those of the registers.
    values: Vec<Datum>,
    /// The caller's number for the first of them.
    origin: usize,
    /// The output of the last stage that it has passed, and the number of these stages.
    list: List,
    passed: usize,
    /// The scans of its failed dry runs. They count only if it still gets an answer, because otherwise they are repeated.
    doubtful_scans: Vec<SessionCounters>,
}

#[derive(Default)]
struct Progress {
    stage: usize,
    /// The subqueries of that stage have got their rows; and they have finished.
    has_nested: (bool, bool),
    /// The size of the lists of that stage.
    bytes: u64,
    /// The batches that were read for it, and those since a row has passed it.
    batches: (usize, usize),
    /// The origin of the first row that was dropped, because the lists were too large.
    dropped_from: Option<usize>,
}

impl<'p> Run<'p> {
    /// `None` if the subquery must run row by row.
    pub fn new(subquery: Subquery<'p>, outer_registers: &[u32], cx: &Cx<'_>) -> Option<Run<'p>> {
        if !stages::fits(subquery.plan) || subquery.parts().0.is_some_and(volatile) {
            return None;
        }
        let own = subquery.bind.iter().map(|(_, register)| register);
        let registers: Vec<u32> = outer_registers.iter().chain(own).copied().collect();
        let stages = sql::with_stack(|| stages::of(subquery.plan, rows_needed(subquery), &registers, cx));
        let (rows, positions, progress) = Default::default();
        let memory = cx.state.memory.reservation();
        Some(Run { subquery, registers, stages, totals: (0, 0), rows, positions, memory, progress })
    }

    /// Begins another batch.
    pub fn reset(&mut self) {
        (self.rows, self.positions, self.progress) = Default::default();
    }

    /// Adds an outer row. The registers of further outer queries must have their values.
    pub fn add(&mut self, row: &[Datum], origin: usize, cx: &Cx<'_>) {
        if let (Some(when), _) = self.subquery.parts()
            && cx.guess(|cx| when.eval_bool(row, &cx.eval())) != Some(true)
        {
            return;
        }
        let values = values(self.outer_registers(), self.subquery.bind, row, cx);
        let Some(key) = key(&values) else { return };
        self.positions.entry(key).or_insert_with(|| {
            let (list, doubtful_scans) = Default::default();
            self.rows.push(Row { values, origin, list, passed: 0, doubtful_scans });
            self.rows.len() - 1
        });
    }

    fn outer_registers(&self) -> &[u32] {
        &self.registers[..self.registers.len() - self.subquery.bind.len()]
    }

    /// Makes dry runs until it has finished, or has wanted reads. Returns whether it has finished, which it always does
    /// without `may_read`.
    fn advance<'a>(&'a mut self, may_read: bool, cx: &'a mut Cx<'_>) -> BoxFuture<'a, Result<bool>> {
        crate::stack::with_room(Box::pin(async move {
            while self.progress.stage < self.stages.len() {
                if !self.advance_nested(may_read, cx).await? || !self.advance_stage(may_read, cx).await? {
                    return Ok(false);
                }
                for nested in &self.stages[self.progress.stage].nested {
                    cx.state.subqueries.answers.remove(&node_id(nested.subquery.plan));
                }
                let Progress { stage, dropped_from, .. } = self.progress;
                self.progress = Progress { stage: stage + 1, dropped_from, ..Progress::default() };
            }
            Ok(true)
        }))
    }

    /// The same for the subqueries of the current stage.
    async fn advance_nested(&mut self, may_read: bool, cx: &mut Cx<'_>) -> Result<bool> {
        let (nested, (have_begun, have_finished)) =
            (&mut self.stages[self.progress.stage].nested, &mut self.progress.has_nested);
        if nested.is_empty() || *have_finished {
            return Ok(true);
        }
        if !std::mem::replace(have_begun, true) {
            nested.iter_mut().for_each(Run::reset);
            for (at, row) in self.rows.iter().enumerate() {
                row.bind(&self.registers, cx);
                for run in nested.iter_mut() {
                    row.list.rows.rows().for_each(|outer| run.add(outer, at, cx));
                }
            }
        }
        *have_finished = advance_all(nested, may_read, cx).await?;
        if !*have_finished {
            return Ok(false);
        }
        let dropped_from = nested.iter().filter_map(|run| run.progress.dropped_from).min();
        nested.iter_mut().for_each(|run| run.publish(cx));
        self.keep_rows(dropped_from.map_or(usize::MAX, |at| at.max(1)));
        Ok(true)
    }

    /// The same for the stage itself.
    async fn advance_stage(&mut self, may_read: bool, cx: &mut Cx<'_>) -> Result<bool> {
        let may_read = may_read && self.progress.batches.1 < BATCHES_MAX.get();
        let (mut at, mut lacks_reads) = (0, false);
        while at < self.rows.len() && (!lacks_reads || cx.tx.txn().can_want_more()) {
            if self.rows[at].passed == self.progress.stage {
                cx.yield_point().await?;
                match self.run_stage(at, may_read, cx).await {
                    Some(list) => self.keep_list(at, list),
                    None => lacks_reads = true,
                }
            }
            at += 1;
        }
        self.progress.batches = (self.progress.batches.0 + 1, self.progress.batches.1 + 1);
        Ok(self.rows.iter().all(|row| row.passed > self.progress.stage))
    }

    /// Runs the current stage for a row. `None` if that must be repeated after the next batch.
    async fn run_stage(&mut self, at: usize, may_read: bool, cx: &mut Cx<'_>) -> Option<List> {
        let (lower, [stage, upper @ ..]) = self.stages.split_at_mut(self.progress.stage) else { return None };
        let row = &self.rows[at];
        row.bind(&self.registers, cx);
        let (misses, rows_read) = (cx.tx.txn().dry_run_misses(), cx.tx.txn().rows_read());
        let measured =
            cx.state.profile.clone().map(|profile| (profile, cx.state.profiled_reads, Stopwatch::start(cx)));
        let outer_wanted = std::mem::replace(&mut cx.state.rows_wanted, stage.rows_wanted);
        let (mut outer_counters, mut own_counters) = (None, None);
        if let Some(run) = &mut cx.state.dry_run {
            run.feed = lower.last().map(|input| Feed::new(input.top(), row.list.clone()));
            outer_counters = stage.scan.is_none().then(|| run.counters.replace(SessionCounters::new(0)));
        }
        let mut list = List::default();
        let has_failed = fill(&mut list, stage, self.progress.batches.0 == 0, cx).await.is_err();
        cx.state.rows_wanted = outer_wanted;
        if let Some(run) = &mut cx.state.dry_run {
            run.feed = None;
            own_counters = outer_counters.and_then(|outer| std::mem::replace(&mut run.counters, outer));
            run.end_one();
        }
        if has_failed {
            cx.state.session.take_operation();
            cx.state.session.row_done();
        }
        if has_failed && may_read && cx.tx.txn().dry_run_misses() != misses {
            cx.tx.reset_rows_read(rows_read);
            if let Some((profile, reads, _)) = measured {
                (cx.state.profile, cx.state.profiled_reads) = (Some(profile), reads);
            }
            return None;
        }
        if has_failed {
            self.rows[at].doubtful_scans.extend(own_counters);
        } else if let Some(own) = own_counters {
            cx.counters().add_scans_of(own);
        }
        if let Some((.., stopwatch)) = measured {
            let took = stopwatch.stop(node_id(stage.top()), cx);
            if let Some(profile) = cx.profile_of(node_id(stage.top())).filter(|_| stage.scan.is_some()) {
                profile.add_call(list.rows.len() as u64, took, true);
            }
            for node in upper.iter().flat_map(|stage| &stage.nodes) {
                cx.profile_of(node_id(node)).into_iter().for_each(|profile| profile.add_call(0, took, false));
            }
        }
        Some(list)
    }

    fn keep_list(&mut self, at: usize, list: List) {
        self.progress.batches.1 = 0;
        self.progress.bytes += list.bytes;
        let row = &mut self.rows[at];
        let has_memory = self.memory.grow(list.bytes).is_ok();
        self.memory.shrink(row.list.bytes);
        (row.list, row.passed) = (if has_memory { list } else { List::default() }, row.passed + 1);
        if self.progress.bytes > BATCH_BYTES.get() as u64 {
            self.keep_rows(at + 1);
        }
    }

    /// The later rows are left to another batch.
    fn keep_rows(&mut self, count: usize) {
        if let Some(first) = self.rows.get(count) {
            self.progress.dropped_from = Some(first.origin);
            self.rows.drain(count..).for_each(|row| self.memory.shrink(row.list.bytes));
        }
    }

    /// Hands the answers of a finished batch to the operators of its Apply.
    pub fn publish(&mut self, cx: &mut Cx<'_>) {
        let needed = rows_needed(self.subquery);
        let answer = |Row { list, doubtful_scans, .. }| {
            (list.is_whole || list.rows.len() as u64 >= needed).then(|| {
                doubtful_scans.into_iter().for_each(|scans| cx.counters().add_scans_of(scans));
                Arc::new(list.rows)
            })
        };
        let rows: Vec<_> = self.rows.drain(..).map(answer).collect();
        self.totals.0 += rows.len();
        self.totals.1 += rows.iter().filter(|answer| answer.is_none()).count();
        let answers = Answers {
            outer_registers: self.outer_registers().to_vec(),
            positions: std::mem::take(&mut self.positions),
            rows,
            _memory: std::mem::replace(&mut self.memory, cx.state.memory.reservation()),
        };
        cx.state.subqueries.answers.insert(node_id(self.subquery.plan), Arc::new(answers));
    }

    /// Whether most of its rows had to run again.
    pub fn is_hopeless(&self) -> bool {
        2 * self.totals.1 > self.totals.0
    }
}

impl Row {
    fn bind(&self, registers: &[u32], cx: &mut Cx<'_>) {
        for (register, value) in registers.iter().zip(&self.values) {
            cx.state.registers[*register as usize] = value.clone();
        }
    }
}

/// [`Run::advance`] for each. Returns whether all have finished.
pub(super) async fn advance_all(runs: &mut [Run<'_>], may_read: bool, cx: &mut Cx<'_>) -> Result<bool> {
    let mut have_finished = true;
    for run in runs {
        have_finished &= run.advance(may_read, cx).await?;
    }
    Ok(have_finished)
}

/// How many rows of a subquery decide its result.
fn rows_needed(subquery: Subquery<'_>) -> u64 {
    match subquery.parts().1 {
        ApplyKind::Exists => 1,
        ApplyKind::Scalar => 2,
        _ => u64::MAX,
    }
}

/// Adds the rows of a stage to a list. They stay there if it fails later.
async fn fill(list: &mut List, stage: &mut Stage<'_>, is_first_try: bool, cx: &mut Cx<'_>) -> Result<()> {
    let wanted = stage.rows_wanted;
    let Some(scan) = &mut stage.scan else {
        let mut operator = build(stage.top());
        while list.add(operator.next(cx).await?, wanted) {}
        return Ok(());
    };
    let open = scan.begin(cx).await?;
    if is_first_try && open.want(cx) {
        return Err(stopped());
    }
    while !open.is_finished() && list.add(open.next(cx).await?, wanted) {}
    list.is_whole |= open.is_finished();
    Ok(())
}
