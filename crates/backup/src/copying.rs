//! The job of CREATE DATABASE … TEMPLATE: a restore that reads a database of this cluster at one timestamp.
//! docs/internals/copies.md has the invariants DC1 to DC7.
//!
//! ```text
//!   reserve storage and OIDs ─► pieces copy spans ─► pieces rewrite the tables that hold OIDs ─► one transaction publishes
//! ```

use std::sync::Arc;
use std::time::Duration;

use backup_files::Sum;
use base::{Key, Span, Timestamp};
use bytes::Bytes;
use catalog::DescriptorId;
use datum::error::sqlstate;
use exec::backups::{Caller, TemplateCopy};
use exec::planted::{self, Bug};
use exec::restore_options::{CopyRequest, Options};
use jobs::{
    Error, JobId, NewJob, NewPiece, Outcome, PieceRun, Problem, Result, Run, Stage, Submission, Worker,
    decode, encode,
};
use proto::BoxFuture;
use restore::{Plan, RewrittenTables, Source};
use serde::{Deserialize, Serialize};

use crate::restoring::piece::{RowSource, span_left};
use crate::restoring::writer::Writer;
use crate::restoring::{attempt, within};
use crate::scan::Scan;
use crate::{COPY, Service, Shared, spans};

const COPYING: u8 = 1;
const REWRITING: u8 = 2;

/// The details of the job.
#[derive(Serialize, Deserialize)]
struct Details {
    request: CopyRequest,
    /// The moment of the template.
    read_ts: Timestamp,
}

#[derive(Serialize, Deserialize)]
enum Checkpoint {
    Reserved(Plan),
    Published(Vec<Problem>),
    Abandoned,
}

/// The template that is copied.
pub struct Input {
    source: Source,
    options: Options,
    read_ts: Timestamp,
}

pub struct CopyWorker(pub Arc<Service>);

impl Worker for CopyWorker {
    fn run<'a>(&'a self, job: &'a Run) -> BoxFuture<'a, Result<Outcome>> {
        Box::pin(async move {
            let warnings = match job.checkpoint().map(|bytes| decode(bytes)).transpose()? {
                Some(Checkpoint::Published(warnings)) => warnings.iter().map(Into::into).collect(),
                Some(Checkpoint::Reserved(plan)) => self.0.copy_template(job, Some(plan)).await?,
                Some(Checkpoint::Abandoned) | None => self.0.copy_template(job, None).await?,
            };
            Ok(Outcome { warnings, ..Outcome::default() })
        })
    }

    fn run_piece<'a>(&'a self, piece: &'a PieceRun) -> BoxFuture<'a, Result<Bytes>> {
        Box::pin(async move {
            let Checkpoint::Reserved(plan) = decode(piece.job_checkpoint().map_or(&[][..], |bytes| bytes))?
            else {
                return Err(Error::Replaced);
            };
            let input = self.0.template(piece.job(), piece.details()).await?;
            match piece.stage() {
                COPYING => self.0.copy_span(piece, &input, &plan).await?,
                _ => self.0.rewrite_table(piece, &input, &plan).await?,
            }
            Ok(Bytes::new())
        })
    }

    fn revert<'a>(&'a self, job: &'a Run) -> BoxFuture<'a, Result<()>> {
        attempt(async move {
            match job.checkpoint().map(|bytes| decode(bytes)).transpose()? {
                Some(Checkpoint::Reserved(plan)) => {
                    self.0.abandon(job, &plan, encode(&Checkpoint::Abandoned)).await
                }
                _ => Ok(()),
            }
        })
    }
}

impl Service {
    pub(crate) async fn submit_copy(&self, caller: Caller, copy: TemplateCopy) -> Result<Submission> {
        let node = self.node();
        // DC1: above all commits that any node has acknowledged.
        let ahead =
            if node.is_sole_gateway() { Duration::ZERO } else { node.coordinator.clock().max_offset() };
        let now = self.now().await?;
        let read_ts = copy.as_of.unwrap_or_else(|| now.add(ahead));
        let job = NewJob {
            kind: COPY,
            description: caller.description,
            details: encode(&Details { request: copy.request, read_ts }),
            protected: Some(read_ts),
            is_routine: false,
        };
        Ok(match copy.takes_turns {
            true => node.durable_jobs.submit_if_idle(job, caller.role).await?,
            false => Submission::Created(node.durable_jobs.submit(job, caller.role).await?),
        })
    }

    async fn template(&self, job: JobId, details: &[u8]) -> Result<Shared<Input>> {
        let Details { request, read_ts } = decode(details)?;
        let load = async move {
            self.node().coordinator.wait_until(read_ts).await?;
            let source = restore::template_at(self.node(), DescriptorId(request.template), read_ts).await?;
            Ok(Input { source, options: request.into(), read_ts })
        };
        self.copies.get(job, Box::pin(load)).await
    }

    async fn rewritten_tables(&self, input: &Input, plan: &Plan) -> Result<RewrittenTables> {
        Ok(RewrittenTables::open(self.node(), &input.source, &input.options, plan, input.read_ts).await?)
    }

    /// All up to the publication. Returns the warnings.
    async fn copy_template(&self, job: &Run, plan: Option<Plan>) -> Result<Vec<datum::Error>> {
        let (node, input) = (self.node(), self.template(job.id(), job.details()).await?);
        // Before the rows, which take long: a sequence that the template uses meanwhile would skip values in the copy.
        let source = restore::with_sequences(node, &input.source, input.read_ts).await?;
        let plan = match plan {
            Some(plan) => plan,
            None => {
                let saver = job.saver();
                let within = within(move |txn, plan: &Plan| {
                    saver.save_in(txn, encode(&Checkpoint::Reserved(plan.clone())))
                });
                restore::prepare(node, &input.source, &input.options, &within).await?
            }
        };
        let rewritten = self.rewritten_tables(&input, &plan).await?.storages().clone();
        let copied_percent = if rewritten.is_empty() { 100 } else { 80 };
        if job.stage() < COPYING {
            let ranges = node.ranges.statuses(&Span::all()).await;
            let ranges =
                ranges.map_err(|error| datum::Error::new(sqlstate::CANNOT_CONNECT_NOW, error.to_string()))?;
            let from: Vec<Span> = plan.moves.iter().map(|moved| moved.from.clone()).collect();
            let stage =
                Stage { number: COPYING, activity: "copying rows".to_owned(), percent: 0..copied_percent };
            job.begin_stage(stage, spans::pieces_of_ranges(&ranges, &from)).await?;
        }
        job.outputs().await?;
        if job.stage() < REWRITING && !rewritten.is_empty() {
            let piece = |storage: &u32| NewPiece { input: encode(storage), weight: 1, near: None };
            let activity = "copying rows that hold OIDs".to_owned();
            let stage = Stage { number: REWRITING, activity, percent: copied_percent..100 };
            job.begin_stage(stage, rewritten.iter().map(piece).collect()).await?;
            job.outputs().await?;
        }
        let saver = job.saver();
        let within = within(move |txn, warnings: &Vec<datum::Error>| {
            saver.commit_in(txn, encode(&Checkpoint::Published(warnings.iter().map(Problem::from).collect())))
        });
        Ok(restore::publish(node, &source, &input.options, &plan, &within).await?)
    }

    /// Copies a span of the template, without the tables that hold OIDs.
    async fn copy_span(&self, run: &PieceRun, input: &Input, plan: &Plan) -> Result<()> {
        let rewritten = self.rewritten_tables(input, plan).await?.storages().clone();
        let spans_in = |span: Span| -> Vec<Span> {
            let moves = plan.moves.iter().filter(|moved| !rewritten.contains(&moved.storage()));
            moves.filter_map(|moved| moved.from.intersect(&span)).collect()
        };
        let whole = spans_in(decode(run.input())?);
        let sizes = self.node().ranges.sizes(&whole).await;
        let estimate = sizes.map_or(0, |sizes| sizes.bytes.iter().sum::<u64>());
        let fraction = |_: &Key, bytes: u64| bytes as f64 / (estimate.max(bytes) + 1) as f64;
        let read_ts = if planted::on(Bug::CopyReadsPresent) { self.now().await? } else { input.read_ts };
        let scan = Scan::new(self, spans_in(span_left(run)?), read_ts).await?;
        self.write_rows(run, plan, plan.rewriter(&input.source)?, RowSource::Template(scan), &fraction)
            .await?;
        Ok(())
    }

    /// Copies a table that holds OIDs. A rewritten key sorts elsewhere, so one piece writes all of it and reads it back.
    async fn rewrite_table(&self, run: &PieceRun, input: &Input, plan: &Plan) -> Result<()> {
        let storage: u32 = decode(run.input())?;
        let mut tables = self.rewritten_tables(input, plan).await?;
        let rewriter = plan.rewriter(&input.source)?;
        let (mut writer, mut sum, mut written) = (Writer::new(self, run), Sum::default(), Vec::new());
        for (at, moved) in plan.moves.iter().enumerate() {
            if moved.storage() != storage {
                continue;
            }
            let mut scan = Scan::new(self, vec![moved.from.clone()], input.read_ts).await?;
            while let Some(rows) = scan.next_rows().await? {
                let (mut rows, mut copied) = (rows.into_iter().peekable(), Vec::new());
                let mut bytes = 0;
                while let Some((key, value)) = rows.next() {
                    // With its large values a page may not fit into memory.
                    bytes +=
                        (key.as_bytes().len() + value.len()) as u64 + datum::apart::referenced_bytes(&value);
                    tables.copy(&key, rewriter.rewrite(at, key.as_bytes(), value)?, &mut copied).await?;
                    if bytes >= self.parts.limits.file_bytes as u64 || rows.peek().is_none() {
                        copied.sort_unstable_by(|a: &(Key, Bytes), b| a.0.cmp(&b.0));
                        copied.iter().for_each(|(key, value)| sum.add(key, value));
                        self.pay_for_rows(bytes).await;
                        writer.write(&std::mem::take(&mut copied), true).await?;
                        bytes = 0;
                    }
                }
            }
            written.push(moved.to.clone());
        }
        writer.flush().await?;
        written.sort();
        self.read_back(written.into(), sum).await
    }
}

#[cfg(test)]
mod tests {
    use base::encoding::Hex;

    use super::*;

    #[test]
    fn records_keep_their_bytes() {
        let request = CopyRequest {
            template: 5,
            name: "c".into(),
            owner: 6,
            is_template: true,
            is_closed: false,
            connection_limit: Some(7),
        };
        let details = encode(&Details { request, read_ts: Timestamp::new(8, 9) });
        assert_eq!(Hex(&details).to_string(), "0105016306010001070809");
        assert_eq!(encode(&Checkpoint::Published(Vec::new()))[..], [1, 1, 0]);
        assert_eq!(encode(&Checkpoint::Abandoned)[..], [1, 2]);
        // No moves, the reservation 20, the storage 3, no large objects, the first kept id, one role, and the heir.
        let reserved = [1, 0, 0, 20, 1, 3, 0, 9, 1, 6, 6, 10];
        let checkpoint: Checkpoint = decode(&reserved).unwrap();
        assert!(matches!(&checkpoint, Checkpoint::Reserved(plan) if plan.new_storages() == (21..22)));
        assert_eq!(encode(&checkpoint)[..], reserved);
    }
}
