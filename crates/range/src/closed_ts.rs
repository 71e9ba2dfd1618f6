//! Reads at closed timestamps, at any replica.
//!
//! Nothing can be written at or below a closed timestamp any more. So the guards of reads at the leaseholder are not
//! needed: no timestamp cache, no commands in flight, no lease.
//!
//! The caller guarantees that the timestamp is closed, and that everything up to it was applied here *before* the
//! call.

use std::cell::RefCell;
use std::pin::pin;
use std::sync::Arc;

use base::{GroupId, Span};
use bytes::Bytes;
use proto::wire::Durable as _;
use proto::{GetRequest, KvError, RangeDescriptor, Request, Response};
use storage::keys::{RangeState, range_state_key};
use storage::mvcc::Decided;
use storage::{Engine, Reader, Space};

use crate::commands::{export, get, scan};
use crate::read::read_at;
use crate::served_span::ServedSpan;
use crate::settings::Settings;
use crate::state::Thresholds;

/// Answers a [`Request::Get`], [`Request::Scan`], [`Request::Batch`] or [`Request::Export`] from what is applied here.
///
/// # Errors
/// - `RangeChanged` if some of the keys are not in the range as applied here, or if a snapshot is still being
///   installed.
/// - `BelowGcThreshold`.
/// - `Intents` that may have been committed at or below the timestamp, as at the leaseholder.
pub async fn read_closed(
    group: GroupId,
    data: &dyn Engine,
    settings: &Settings,
    decided: &Arc<Decided>,
    request: Request,
) -> Result<Response, KvError> {
    let AppliedState { served_span, thresholds, reader } = AppliedState::load(group, data, decided)?;
    match request {
        Request::Get(GetRequest { keys, read }) => {
            if !served_span.covers(&keys, []) {
                return Err(served_span.changed());
            }
            thresholds.check_gc(|| Span::point(keys.first().cloned().unwrap_or_default()), read.read_ts)?;
            get::answer_passing(reader, &keys, &read, &read_at(&read), settings, group)
                .await
                .map(Response::Get)
        }
        Request::Scan(request) => {
            if !served_span.covers([], [&request.span]) {
                return Err(served_span.changed());
            }
            thresholds.check_gc(|| request.span.clone(), request.read.read_ts)?;
            let at = read_at(&request.read);
            let source = scan::Source { reader, leaseholder: None };
            let scanning = pin!(scan::answer(data, source, &request, at, settings, group));
            Ok(Response::Scan(settings.admission.paced(scanning).await?.0))
        }
        Request::Batch(request) => {
            if !served_span.covers(&request.keys, request.spans()) {
                return Err(served_span.changed());
            }
            let first = || Span::point(request.first_key().cloned().unwrap_or_default());
            thresholds.check_gc(first, request.read.read_ts)?;
            let reading = Box::pin(scan::batch::answer_closed(reader, request, settings, group));
            Ok(settings.admission.paced(pin!(reading)).await)
        }
        Request::Export(request) => {
            let request = export::within(request, &served_span)?;
            thresholds.check_gc(|| request.span(), request.after)?;
            export::answer(reader, None, request, None, settings, group).await
        }
        Request::ExportShards(request, filter) => {
            let request = export::within(request, &served_span)?;
            thresholds.check_gc(|| request.span(), request.after)?;
            export::answer(reader, None, request, Some(&filter), settings, group).await
        }
        _ => Err(KvError::NotLeader { range: group, hint: None }),
    }
}

/// One snapshot of what a replica has applied.
pub(crate) struct AppliedState {
    pub served_span: ServedSpan,
    pub thresholds: Thresholds,
    pub reader: Reader,
}

impl AppliedState {
    pub(crate) fn load(
        group: GroupId,
        data: &dyn Engine,
        decided: &Arc<Decided>,
    ) -> Result<AppliedState, KvError> {
        let failed = |e: storage::Error| e.into_kv(group);
        let snapshot = data.snapshot().map_err(failed)?;
        // The descriptor must be from the same moment as the data.
        let descriptor =
            snapshot.get(Space::Local, &range_state_key(group, RangeState::Descriptor)).map_err(failed)?;
        let descriptor = descriptor.ok_or(KvError::RangeChanged { newer: Vec::new() })?;
        let descriptor = decode(descriptor)?;
        if snapshot
            .get(Space::Local, &range_state_key(group, RangeState::Replication))
            .map_err(failed)?
            .is_some()
        {
            // A snapshot of the range is being installed here, piece by piece.
            return Err(KvError::RangeChanged { newer: Vec::new() });
        }
        let served_span = ServedSpan::new(descriptor);
        let thresholds = Thresholds::load(|key| snapshot.get(Space::Local, key), group).map_err(failed)?;
        let reader = Reader::new(snapshot).with_decided(decided.clone());
        Ok(AppliedState { served_span, thresholds, reader })
    }
}

/// The descriptor of a Raft group lists all its ranges, which a read should not decode each time.
fn decode(bytes: Bytes) -> Result<RangeDescriptor, KvError> {
    const GROUPS_MAX: usize = 16;
    thread_local!(static GROUPS: RefCell<Vec<(Bytes, RangeDescriptor)>> = const { RefCell::new(Vec::new()) });
    GROUPS.with_borrow_mut(|groups| {
        if let Some((_, known)) = groups.iter().find(|(known, _)| *known == bytes) {
            return Ok(known.clone());
        }
        let descriptor = RangeDescriptor::decode(&bytes).map_err(|e| KvError::Corrupt(e.to_string()))?;
        if descriptor.is_grouped() {
            groups.retain(|(_, known)| known.id != descriptor.id);
            groups.truncate(GROUPS_MAX - 1);
            groups.insert(0, (bytes, descriptor.clone()));
        }
        Ok(descriptor)
    })
}

#[cfg(test)]
mod tests {
    use base::{Key, Timestamp};
    use proto::ReadOptions;
    use storage::{MemEngine, WriteBatch};

    use super::*;

    #[tokio::test]
    async fn a_snapshot_that_is_still_being_written_down_is_not_read() {
        let (range, engine) = (GroupId(1), MemEngine::new());
        let read = async || {
            let read = ReadOptions {
                txn: None,
                read_ts: Timestamp::new(5, 0),
                uncertainty_limit: Timestamp::new(5, 0),
                lock: None,
                stale_ok: true,
                turn: None,
                begun: None,
            };
            let request = Request::Get(GetRequest { keys: vec![Key::from(&b"k"[..])], read });
            let (settings, decided) = (Settings::default(), Arc::new(Decided::new(1)));
            read_closed(range, &engine, &settings, &decided, request).await
        };
        let write = |fill: &dyn Fn(&mut WriteBatch)| {
            let mut batch = WriteBatch::new();
            fill(&mut batch);
            engine.write(&batch).unwrap();
        };
        let descriptor = RangeDescriptor {
            id: range,
            span: Span::all(),
            replicas: vec![],
            generation: 1,
            raft_group: None,
        };
        let mark = range_state_key(range, RangeState::Replication);
        write(&|batch| {
            batch.put(Space::Local, &range_state_key(range, RangeState::Descriptor), &descriptor.encode());
            batch.put(Space::Local, &mark, b"some pieces are still to come");
        });
        assert!(matches!(read().await, Err(KvError::RangeChanged { .. })));
        write(&|batch| batch.delete(Space::Local, &mark));
        assert!(read().await.is_ok());
    }
}
