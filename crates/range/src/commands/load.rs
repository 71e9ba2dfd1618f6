//! Load: commits a block of sorted keys with one latch and one timestamp (docs/internals/ingestion.md).
//!
//! ```text
//!   latch the span ─► inspect the keys, chunk by chunk (IN2, IN3) ─► pick the timestamp (IN1) ─► propose the block
//! ```

use std::pin::pin;
use std::sync::Arc;

use base::{GroupId, Key, Timestamp};
use parking_lot::Mutex;
use proto::{BoxFuture, Chunk, ExistingKeys, KvError, Load, LoadRequest, Response};
use storage::mvcc::load::{NewestEntries, NewestEntry};

use super::evaluation::{Intents, above};
use super::{Evaluation, Write};
use crate::in_flight::Footprint;
use crate::latch::{LatchSet, Mode};
use crate::leaseholder::Core;
use crate::planted::{self, Bug};

/// A5: one write waits for a second at most, which is this much at the lowest rate. So a block pays in parts.
const PAYMENT_BYTES: usize = 4 << 20;

pub(crate) async fn execute(core: &Arc<Core>, request: LoadRequest) -> Result<Response, KvError> {
    let command = LoadCommand { request, findings: Mutex::default() };
    let admission = &core.settings.admission;
    let response = admission.paced(pin!(core.write(&command))).await?;
    let bytes = command.request.block.expanded_bytes.min(core.settings.command_bytes_max);
    for paid in (0..bytes).step_by(PAYMENT_BYTES) {
        admission.write((bytes - paid).min(PAYMENT_BYTES as u64)).await;
    }
    Ok(response)
}

struct LoadCommand {
    request: LoadRequest,
    /// From the inspection to the evaluation, which run under the same latch.
    findings: Mutex<Findings>,
}

/// What the keys of a block have in the engine.
#[derive(Default)]
struct Findings {
    /// The timestamp at which an earlier send was applied.
    applied_ts: Option<Timestamp>,
    newest_ts: Timestamp,
    /// The key that another writer has written last, and when, if that was after the sender's check.
    overtaken: Option<(Timestamp, Key)>,
    duplicate: Option<Key>,
    intents: Intents,
}

impl Write for LoadCommand {
    fn latches(&self, set: &mut LatchSet) {
        set.span(&self.request.block.span, Mode::Exclusive);
    }

    fn footprint(&self) -> Footprint {
        let spans = vec![self.request.block.span.clone()];
        Footprint { spans, bound: self.request.checked_ts, ..Footprint::default() }
    }

    fn exclusive_until_applied(&self) -> bool {
        true
    }

    fn inspect<'a>(&'a self, core: &'a Core) -> Option<BoxFuture<'a, Result<(), KvError>>> {
        Some(Box::pin(async move {
            let findings = inspect(core, &self.request).await?;
            *self.findings.lock() = findings;
            Ok(())
        }))
    }

    fn evaluate(&self, eval: &mut Evaluation<'_>) -> Result<Response, KvError> {
        let LoadRequest { id, block, checked_ts, deadline, .. } = &self.request;
        let core = eval.core;
        let findings = std::mem::take(&mut *self.findings.lock());
        core.update_clock(*checked_ts)?;
        if let Some(applied_ts) = findings.applied_ts {
            base::sometimes!("a load found an earlier send of itself");
            return Ok(Response::Committed(applied_ts));
        }
        eval.check_deadline(*deadline)?;
        // IN3: a tombstone above the check may have been collected.
        core.check_gc(|| block.span.clone(), *checked_ts)?;
        if let Some((at, key)) = findings.overtaken {
            return Err(KvError::Conflict { key, at });
        }
        if !findings.intents.is_empty() {
            return Err(KvError::Intents(findings.intents));
        }
        if let Some(key) = findings.duplicate {
            return Ok(Response::Duplicate(key));
        }
        let thresholds = *core.thresholds.lock();
        let floor = findings.newest_ts.max(thresholds.closed).max(thresholds.gc);
        let commit_ts = match planted::on(Bug::LoadBelowReads) {
            // The cache knows single keys only by their hashes, so all reads of the range count.
            false => above(floor.max(core.ts_cache.highest()), core.now()?),
            true => above(floor, *checked_ts),
        };
        eval.facts.has_looked = true;
        eval.facts.newest_ts = findings.newest_ts;
        eval.raise_bound(commit_ts)?;
        // IN6: these learn of other commands from their batches.
        core.dead_spans.forget(&block.span);
        if !planted::on(Bug::LoadHiddenFromExports) {
            core.changed_keys.note_span(&block.span, commit_ts);
        }
        eval.load = Some(Box::new(Load { id: *id, commit_ts, block: block.clone() }));
        Ok(Response::Committed(commit_ts))
    }
}

/// Compares the block with the engine. It also checks the block itself, because a malformed one in the log would stop
/// all replicas.
async fn inspect(core: &Core, request: &LoadRequest) -> Result<Findings, KvError> {
    let span = &request.block.span;
    let group = core.id;
    if span.is_empty() {
        return Err(malformed(group));
    }
    core.check_span([], [span])?;
    // The latch keeps later commands out. So after these the engine has all that the span will have.
    core.wait_settled(core.in_flight.on_span(span, Timestamp::MAX)).await?;
    let snapshot = core.engine.snapshot().map_err(|e| e.into_kv(group))?;
    let mut findings = Findings::default();
    if !planted::on(Bug::LoadForgetsEarlierSend) {
        let history = core.reader(snapshot.clone()).history(span.start.as_bytes(), Timestamp::ZERO);
        let versions = history.map_err(|e| e.into_kv(group))?.versions;
        findings.applied_ts = versions.iter().find(|version| version.txn == request.id).map(|own| own.ts);
        if findings.applied_ts.is_some() {
            return Ok(findings);
        }
    }
    let mut stored = NewestEntries::new(&*snapshot, span).map_err(|e| e.into_kv(group))?;
    let mut last: Option<Key> = None;
    for chunk in &request.block.chunks {
        let chunk = Chunk::decode(chunk).map_err(|error| KvError::Corrupt(error.to_string()))?;
        let mut previous = last.as_ref().map(Key::as_bytes);
        for (key, value) in chunk.entries() {
            if !previous.map_or_else(|| key == span.start.as_bytes(), |previous| previous < key) {
                return Err(malformed(group));
            }
            previous = Some(key);
            if let Some(entry) = stored.find(key).map_err(|e| e.into_kv(group))? {
                findings.add(request, (key, value), entry);
                if findings.intents.len() >= core.settings.intents_max {
                    return Ok(findings);
                }
            }
        }
        last = previous.map(Key::from);
        admission::yield_point().await;
    }
    if last.is_some_and(|last| last < span.end) { Ok(findings) } else { Err(malformed(group)) }
}

impl Findings {
    fn add(&mut self, request: &LoadRequest, (key, value): (&[u8], &[u8]), entry: NewestEntry<'_>) {
        let (meta, old) = match entry {
            NewestEntry::Version(meta, old) => (meta, old),
            NewestEntry::Intent(intent) => {
                self.intents.push((Key::from(key), storage::mvcc::blocker(intent)));
                return;
            }
        };
        self.newest_ts = self.newest_ts.max(meta.ts);
        let known_ts = self.overtaken.as_ref().map_or(request.checked_ts, |(at, _)| *at);
        if meta.ts > known_ts && !planted::on(Bug::LoadOverwritesSuccessor) {
            self.overtaken = Some((meta.ts, Key::from(key)));
        }
        let is_duplicate = old.is_some_and(|old| match request.existing {
            ExistingKeys::Refuse => true,
            ExistingKeys::AcceptEqual => old != value,
            ExistingKeys::Replace => false,
        });
        if is_duplicate && self.duplicate.is_none() {
            self.duplicate = Some(Key::from(key));
        }
    }
}

fn malformed(group: GroupId) -> KvError {
    KvError::Corrupt(format!("{group} got a block whose keys do not ascend within its span"))
}
