//! A [`ColocatedJoin`] in a batch: all its scans run at one snapshot, and it is answered whole or refused (RA6).

use std::sync::Arc;

use base::Span;
use proto::{BatchAnswer, BatchPage, KvError, ScanRequest, ScanRows};
use sql_eval::program::{ColocatedJoin, ColocatedRunner, StageBudget};
use sql_eval::window::Pending;

use super::Reading;
use crate::commands::scan::{Pass, Source};

/// So many steps of stages count as one key.
const STEPS_PER_KEY: u64 = 16;

base::threshold! {
    /// A leaseholder leaves the join of a shard to the gateway after about this many keys. A batch must be answered
    /// quickly, and has one thread.
    KEYS_MAX: u64 = 512 << 10, Count "range.colocated_join_keys", drawn 16..=1024;
}

impl Reading<'_> {
    /// `span` is what the batch has asked this range for. The hash tables and the input of a stage may have
    /// `byte_limit` together.
    pub(super) async fn colocated(
        &mut self,
        source: Source,
        join: &ColocatedJoin,
        span: &Span,
        byte_limit: u64,
    ) -> BatchAnswer<BatchPage> {
        // The range may have only a part of the shard. And the timestamp cache knows of no read outside of `span`.
        if !join.spans().all(|part| !part.is_empty() && span.contains_span(part)) {
            return BatchAnswer::Refused;
        }
        let keys_left = std::mem::replace(&mut self.budget.keys, KEYS_MAX.get());
        let page = self.run_scans(source, join, span, byte_limit).await;
        self.budget.keys = keys_left.saturating_sub(KEYS_MAX.get() - self.budget.keys);
        page.ok().flatten().map_or(BatchAnswer::Refused, BatchAnswer::Clean)
    }

    /// `None` beyond a limit.
    async fn run_scans(
        &mut self,
        mut source: Source,
        join: &ColocatedJoin,
        span: &Span,
        byte_limit: u64,
    ) -> Result<Option<BatchPage>, KvError> {
        let mut runner = ColocatedRunner::default();
        let mut bytes_left = byte_limit.min(self.request.bytes_max);
        let answer_bytes_max = byte_limit.min(self.request.bytes_max / ColocatedJoin::ANSWER_WEIGHT);
        let mut examined = 0;
        for (position, scan) in join.scans.iter().enumerate() {
            let is_last = position + 1 == join.scans.len();
            if is_last && scan.stages.is_empty() {
                bytes_left = answer_bytes_max;
            }
            let Some(program) = runner.begin_scan(scan)? else { return Ok(None) };
            let request = ScanRequest {
                span: span.clone(),
                reverse: false,
                row_limit: 0,
                byte_limit: bytes_left.max(1),
                program: Some(Arc::new(program)),
                read: self.request.read.clone(),
            };
            let mut pass = Pass::new(&source, &request, span, self.at, self.settings, self.group)?;
            for part in &scan.spans {
                pass.restart(&source, part)?;
                let rest = self.run(&mut pass, &mut source).await?;
                if rest.is_some() || pass.bytes() >= pass.byte_limit {
                    return Ok(None);
                }
            }
            let mut bytes = pass.bytes();
            examined += pass.examined;
            let ScanRows::Program(output) = pass.sink.finish()? else { return Ok(None) };
            runner.end_scan(output, pass.examined)?;
            if !scan.stages.is_empty() {
                let mut budget = StageBudget::new(bytes_left, KEYS_MAX.get() * STEPS_PER_KEY, pause);
                let made = runner.run_stages(&scan.stages, &mut budget).await;
                self.budget.keys = self.budget.keys.saturating_sub(budget.steps() / STEPS_PER_KEY);
                bytes = made?;
            }
            bytes_left = bytes_left.saturating_sub(bytes);
            if is_last {
                if bytes > answer_bytes_max {
                    return Ok(None);
                }
                self.budget.bytes = self.budget.bytes.saturating_sub(bytes * ColocatedJoin::ANSWER_WEIGHT);
            }
        }
        Ok(Some(BatchPage { rows: ScanRows::Program(runner.finish()?), resume: None, examined }))
    }
}

/// Lets other tasks run.
fn pause() -> Pending<'static, ()> {
    Box::pin(async {
        tokio::task::yield_now().await;
        Ok(())
    })
}
