//! Reads at closed timestamps, at any replica.
//!
//! Nothing can be written at or below a closed timestamp any more. So the guards of reads at the leaseholder are not
//! needed: no timestamp cache, no commands in flight, no lease.
//!
//! The caller guarantees that the timestamp is closed, and that everything up to it was applied here *before* the
//! call.

use std::pin::pin;
use std::sync::Arc;

use base::{Key, Span};
use proto::{GetRequest, KvError, LocalRead, Request, Response, ScanRequest, WouldWait};
use storage::Reader;
use storage::mvcc::Decided;

use crate::applied_state::{AppliedState, Bounds};
use crate::commands::{export, get, scan, try_read};
use crate::read::read_at;
use crate::settings::Settings;

/// Answers a [`Request::Get`], [`Request::Scan`], [`Request::Batch`] or [`Request::Export`] from what is applied here.
///
/// # Errors
/// - `RangeChanged` if some of the keys are not in the range as applied here, or if a snapshot is still being
///   installed.
/// - `BelowGcThreshold`.
/// - `Intents` that may have been committed at or below the timestamp, as at the leaseholder.
pub async fn read_closed(
    state: &AppliedState,
    settings: &Settings,
    decided: &Arc<Decided>,
    request: Request,
) -> Result<Response, KvError> {
    let (group, data) = (state.group, &*state.data);
    let (bounds, snapshot) = state.snapshot()?;
    let Bounds { served_span, thresholds } = &*bounds;
    let reader = Reader::new(snapshot).with_decided(decided.clone());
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
            let request = export::within(request, served_span)?;
            thresholds.check_gc(|| request.span(), request.after)?;
            export::answer(reader, None, request, None, settings, group).await
        }
        Request::ExportShards(request, filter) => {
            let request = export::within(request, served_span)?;
            thresholds.check_gc(|| request.span(), request.after)?;
            export::answer(reader, None, request, Some(&filter), settings, group).await
        }
        _ => Err(KvError::NotLeader { range: group, hint: None }),
    }
}

/// [`read_closed`] as a plain call, for a Get or a short Scan that meets no intent and no uncertain version.
///
/// # Errors
/// If the read must be sent as a request.
pub fn try_read_closed(
    state: &AppliedState,
    settings: &Settings,
    decided: &Arc<Decided>,
    request: &Request,
) -> LocalRead {
    let (keys, span, read): (&[Key], _, _) = match request {
        Request::Get(GetRequest { keys, read }) => (keys.as_slice(), None, read),
        Request::Scan(ScanRequest { span, read, .. }) => (&[][..], Some(span), read),
        _ => return Err(WouldWait),
    };
    if !read.is_passive() {
        return Err(WouldWait);
    }
    let allows = |bounds: &Bounds| {
        bounds.served_span.covers(keys, span) && bounds.thresholds.check_gc(Span::all, read.read_ts).is_ok()
    };
    if let [key] = keys
        && let (epoch, Some(bounds)) = state.known()
        && allows(&bounds)
        && let Ok(value) = try_read::unchanged_value(&*state.data, decided, key, read.read_ts)
        && state.is_at(epoch)
    {
        return Ok(Response::Get(vec![value]));
    }
    let (bounds, snapshot) = state.snapshot()?;
    if !allows(&bounds) {
        return Err(WouldWait);
    }
    let reader = Reader::new(snapshot).with_decided(decided.clone());
    try_read::rows(scan::Source { reader, leaseholder: None }, request, &read_at(read), settings, state.group)
}
