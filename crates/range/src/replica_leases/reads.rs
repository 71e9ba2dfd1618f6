//! The evaluation of reads and validations under a replica lease.
//!
//! A holder answers only what is plain from its engine. It has no locks, and learns late that an intent is decided. So in
//! any doubt the request goes on to the leaseholder.

use std::pin::pin;
use std::sync::Arc;

use base::{Span, Timestamp};
use proto::{GuardKind, KvError, Request, Response, ValidateRequest};
use storage::Reader;
use storage::mvcc::{Decided, ValidationConflict};

use crate::applied_state::{AppliedState, Bounds};
use crate::closed_ts::read_closed;
use crate::settings::Settings;

type Answer = Result<Response, KvError>;

/// Answers a request that is [`super::ReadState::Ready`]. `None`: the leaseholder must answer it.
pub async fn read_leased(
    state: &AppliedState,
    settings: &Settings,
    decided: &Arc<Decided>,
    mut request: Request,
) -> Option<Answer> {
    if let Request::Validate(reads) = &request {
        let (bounds, snapshot) = state.snapshot().ok()?;
        let Bounds { served_span, thresholds } = &*bounds;
        let reader = Reader::new(snapshot).with_decided(decided.clone());
        if !served_span.covers([], &reads.spans) || thresholds.check_gc(Span::all, reads.read_ts).is_err() {
            return None;
        }
        return settings.admission.paced(pin!(validate(reader, reads, settings))).await;
    }
    // Only the clock of the leaseholder can show that a version is newer than the reader.
    let can_move = request.begun_mut().is_none_or(|begun| begun.is_none());
    match read_closed(state, settings, decided, request).await {
        answer @ (Ok(_) | Err(KvError::Eval(_) | KvError::TooLarge { .. })) => Some(answer),
        answer @ Err(KvError::Uncertain { .. }) => can_move.then_some(answer),
        Err(_) => None,
    }
}

/// T2. Other guards than "unchanged" hold here only if their keys are unchanged too.
async fn validate(mut reader: Reader, reads: &ValidateRequest, settings: &Settings) -> Option<Answer> {
    // Each span with its timestamp, and whether a newer version is a conflict.
    let mut checks: Vec<(Span, Timestamp, bool)> = Vec::new();
    if reads.guards.is_none() {
        checks.extend(reads.spans.iter().map(|span| (span.clone(), reads.read_ts, true)));
    }
    for guard in reads.guards.iter().flatten() {
        let is_strict = match guard.kind {
            GuardKind::Unchanged => true,
            GuardKind::Present | GuardKind::Unmatched(_) => false,
            _ => return None,
        };
        checks.push((guard.span.clone(), guard.since, is_strict));
    }
    let keys_max = (settings.scan_rows_per_turn as usize).max(1);
    while let Some((span, since, is_strict)) = checks.pop() {
        let (met, rest) =
            reader.conflict_in_part(&span, since, reads.commit_ts, Some(reads.txn.id), 1, keys_max).ok()?;
        match met {
            None => {}
            Some(ValidationConflict::Version { key, meta }) if is_strict => {
                return Some(Err(KvError::Conflict { key, at: meta.ts }));
            }
            Some(_) => return None,
        }
        if rest.is_some() || (checks.len() + 1).is_multiple_of(keys_max) {
            admission::yield_point().await;
        }
        checks.extend(rest.map(|rest| (rest, since, is_strict)));
    }
    Some(Ok(Response::Done))
}
