//! The part of a build that its job does: for each level of steps, one stage copies and one compares.

use std::collections::BTreeMap;
use std::ops::Range;

use base::{NodeId, Span};
use bytes::Bytes;
use catalog::TableSpans;
use exec_state::basics::key_sums::{Sums, bucket};
use exec_state::node::range_parts::{RangeMap, hull};
use exec_state::session::builds::records::{Checkpoint, Copying, Following, Position};
use jobs::{NewPiece, Result, Run, Stage, decode, encode};
use proto::BoxFuture;

use super::context::BuildContext;
use super::pieces::{self, Part};
use super::rounds::now;
use super::task::{Moment, Task};

/// The share of these stages in the job's progress. The rounds have the rest.
pub(super) const COPY_PERCENT: u8 = 95;
/// The activity of a stage that reads targets back.
pub(super) const COMPARING: &str = "comparing with the table";
/// The number of a stage is twice the level.
pub const LEVELS_MAX: u8 = 127;

base::threshold! {
    /// An online build divides the ranges of one node into so many pieces. The fewer there are, the less their runs overlap.
    PIECES_OF_NODE: usize = 4, Count "ddl.pieces_per_node", drawn 1..=8;
    /// The ranges in one piece of an online build, unless that would make too many pieces.
    PIECE_RANGES_MAX: usize = 32, Count "ddl.piece_ranges", drawn 1..=4;
    /// About the most pieces of an online build. Each node reads the records of all pieces once a second.
    PIECES_MAX: usize = 256, Count "ddl.pieces", drawn 1..=4;
}

/// Brings a job from its checkpoint to the point from which its session follows the writers.
pub fn copy<'a>(context: &'a BuildContext, job: &'a Run) -> BoxFuture<'a, Result<()>> {
    Box::pin(async move {
        let (steps, node) = (&context.details.steps, &*context.node);
        let mut state = match job.checkpoint().map(|bytes| decode(bytes)).transpose()? {
            Some(Checkpoint::Following(_)) => return Ok(()),
            Some(Checkpoint::Copying(state)) => state,
            None => {
                let positions = vec![Position::default(); steps.len()];
                let state =
                    Copying { level: 1, derived_at: now(node).await?, written: Vec::new(), positions };
                save(job, state).await?
            }
        };
        let levels = steps.iter().map(|step| step.level).max().unwrap_or(1);
        loop {
            let (level, moment) =
                (state.level, Moment { published: context.details.start, derived: state.derived_at });
            let of_level = || steps.iter().enumerate().filter(move |(_, step)| step.level == level);
            let (copying, comparing) = (2 * level - 1, 2 * level);
            let percent = |fifths: Range<u32>| {
                let of = |fifth: u32| {
                    ((u32::from(level - 1) * 5 + fifth) * u32::from(COPY_PERCENT) / (u32::from(levels) * 5))
                        as u8
                };
                of(fifths.start)..of(fifths.end)
            };
            let has_targets = of_level().any(|(_, step)| !step.targets.is_empty());
            if job.stage() < copying {
                for (at, step) in steps.iter().enumerate() {
                    if step.level == level && !step.targets.is_empty() {
                        super::spread::targets(context, at, moment).await;
                    }
                }
                let activity = if has_targets { "copying rows" } else { "checking rows" }.to_owned();
                let spans = of_level().map(|(at, step)| (at, step.source.clone())).collect();
                let stage = Stage { number: copying, activity, percent: percent(0..4) };
                job.begin_stage(stage, divide(context, spans).await?).await?;
            }
            if job.stage() == copying {
                state.written = joined(job.outputs().await?)?.into_iter().collect();
            }
            if job.stage() == copying && has_targets {
                state = save(job, state).await?;
                let spans =
                    of_level().flat_map(|(at, step)| step.targets.iter().map(move |span| (at, span.clone())));
                let spans = spans.collect();
                let stage =
                    Stage { number: comparing, activity: COMPARING.to_owned(), percent: percent(4..5) };
                job.begin_stage(stage, divide(context, spans).await?).await?;
            }
            let found = if has_targets { joined(job.outputs().await?)? } else { BTreeMap::new() };
            for (at, written) in std::mem::take(&mut state.written) {
                let step = &steps[at];
                let (source, referenced) =
                    (moment.of(step.derived.source), moment.of(step.derived.referenced));
                if let Some(found) = found.get(&at).filter(|found| **found != written) {
                    // S4. Where keys are missing, two rows have given the same one.
                    let task = Task::new(context, at)?;
                    let short =
                        written.counts.iter().zip(&found.counts).position(|(written, found)| found < written);
                    let Some(short) = short else { return Err(task.differs().into()) };
                    let is_suspect = |key: &base::Key| bucket(key.as_bytes()) == short;
                    return Err(pieces::find_duplicate(&task, step.source.clone(), source, &is_suspect)
                        .await?
                        .into());
                }
                state.positions[at] = Position { source, referenced, keys: written.counts.iter().sum() };
            }
            if level == levels {
                job.save(encode(&Checkpoint::Following(Following {
                    positions: state.positions,
                    open: None,
                })))
                .await?;
                node.durable_jobs.announce().await;
                return Ok(());
            }
            state = save(job, Copying { level: level + 1, derived_at: now(node).await?, ..state }).await?;
        }
    })
}

async fn save(job: &Run, state: Copying) -> Result<Copying> {
    let bytes = encode(&Checkpoint::Copying(state.clone()));
    job.save(bytes).await.map(|()| state)
}

/// The sums of each step, from the outputs of all pieces.
fn joined(outputs: Vec<Bytes>) -> Result<BTreeMap<usize, Sums>> {
    let mut all: BTreeMap<usize, Sums> = BTreeMap::new();
    for output in outputs {
        for (step, sums) in decode::<Vec<(usize, Sums)>>(&output)? {
            all.entry(step).or_default().join(&sums);
        }
    }
    Ok(all)
}

/// Pieces that cover these spans of steps, each near the leaseholder of its keys.
async fn divide(context: &BuildContext, spans: Vec<(usize, Span)>) -> Result<Vec<NewPiece>> {
    let hulls: Vec<Span> = spans.iter().map(|(_, span)| span.clone()).collect();
    let ranges = RangeMap::around(&context.node, &hulls).await?;
    let mut by_node: BTreeMap<Option<NodeId>, Vec<Part>> = BTreeMap::new();
    for (step, span) in spans {
        for part in ranges.divide(TableSpans::within(&span)) {
            // One part has all shards of an index in its range.
            let whole = hull(&part.spans).map(|span| Part { step, span, bytes: part.range_bytes });
            by_node.entry(part.leaseholder).or_default().extend(whole);
        }
    }
    let parts_min = by_node.values().map(Vec::len).sum::<usize>().div_ceil(PIECES_MAX.get()).max(1);
    let mut pieces = Vec::new();
    for (near, parts) in by_node {
        let count = parts.len().div_ceil(PIECES_OF_NODE.get()).min(PIECE_RANGES_MAX.get()).max(parts_min);
        for parts in parts.chunks(count) {
            pieces.push(NewPiece {
                input: encode(&parts),
                weight: parts.iter().map(|part| part.bytes).sum(),
                near,
            });
        }
    }
    Ok(pieces)
}
