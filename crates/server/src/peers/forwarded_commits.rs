//! Forwarded commits between nodes. The called node sends the commands to its replicas only after all validations have
//! succeeded (W1), as the coordinator would. It keeps nothing and repeats nothing.

use base::NodeId;
use base::trace::{self, Kind, Recording, SpanRecord};
use futures::future::{join_all, try_join_all};
use proto::{ForwardOutcome, ForwardedCommit};
use replica::Store;
use rpc::CallError;
use tokio::time::Instant;

use super::Peers;
use super::calls::Call;
use super::range_request::RangeRequest;
use crate::planted::{self, Bug};

/// Sends a forwarded commit to another node.
pub(super) async fn call(peers: &Peers, node: NodeId, commit: ForwardedCommit) -> ForwardOutcome {
    // It stays unanswered if this future is dropped.
    let mut span = trace::span(Kind::UnansweredCall);
    if let Some((range, _)) = commit.commands.first() {
        span.set_request("ForwardedCommit", *range, node);
    }
    let call = Call::forwarded_commit(
        commit.validations.into_iter().map(RangeRequest::new).collect(),
        commit.commands.into_iter().map(RangeRequest::new).collect(),
        span.context().is_some(),
    );
    let sent = Instant::now();
    match peers.call_around(node, &call).await {
        Ok((outcome, spans)) => {
            if let Some(context) = span.context() {
                context.adopt(sent, spans);
            }
            span.set_kind(Kind::Call);
            outcome
        }
        Err(CallError::NotSent(_) | CallError::TooOld(_)) => ForwardOutcome::Declined,
        Err(CallError::Lost(_)) => ForwardOutcome::Lost,
    }
}

/// Answers [`Call::ForwardedCommit`].
pub(super) async fn answer(
    store: &Store,
    gateway: NodeId,
    (validations, commands): (Vec<RangeRequest>, Vec<RangeRequest>),
    is_traced: bool,
) -> (ForwardOutcome, Vec<SpanRecord>) {
    let recording = is_traced.then(|| Recording::begin(&[]));
    let span = recording.as_ref().map(|it| it.context().child(Kind::Request)).unwrap_or_default();
    let outcome = trace::scope(span.context(), commit(store, gateway, validations, commands)).await;
    drop(span);
    (outcome, recording.map(|recording| recording.finish().spans).unwrap_or_default())
}

async fn commit(
    store: &Store,
    gateway: NodeId,
    validations: Vec<RangeRequest>,
    commands: Vec<RangeRequest>,
) -> ForwardOutcome {
    let send = |request: RangeRequest| {
        let (range, request) = request.into_parts();
        store.send_from(gateway, range, request)
    };
    let validating: Vec<_> = validations.into_iter().map(send).collect();
    if let Err(error) = try_join_all(validating).await
        && !planted::on(Bug::ForwardIgnoresValidation)
    {
        return ForwardOutcome::Refused(error);
    }
    let writing: Vec<_> = commands.into_iter().map(send).collect();
    ForwardOutcome::Answered(join_all(writing).await)
}
