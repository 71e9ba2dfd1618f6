//! Requests of statements that are recorded ([`base::trace`]). The replica's node records its part, and returns the spans
//! with the answer. So only the gateway logs and exports them.

use base::trace::{self, Context, Kind, Recording, SpanRecord};
use base::{GroupId, NodeId, Timestamp};
use proto::{KvError, Request, Response};
use replica::Store;
use rpc::CallError;
use tokio::time::Instant;

use super::Peers;
use super::calls::Call;

type Answer = Result<Response, KvError>;

/// Sends a request to a replica of this node.
pub(super) async fn send_here(store: &Store, group: GroupId, request: Request, parent: Context) -> Answer {
    let span = parent.child(Kind::Request);
    span.set_request(name(&request), group, store.node());
    trace::scope(span.context(), store.send(group, request)).await
}

/// Sends a request to a replica of another node.
pub(super) async fn call(
    peers: &Peers,
    node: NodeId,
    (group, request, begun): (GroupId, Request, Option<Timestamp>),
    parent: Context,
) -> Result<Answer, CallError> {
    // It stays unanswered if this future is dropped.
    let mut span = parent.child(Kind::UnansweredCall);
    span.set_request(name(&request), group, node);
    let sent = Instant::now();
    let (answer, spans) = match span.context() {
        Some(_) => peers.call_around(node, &Call::traced_request(group, request, begun)).await?,
        None => (peers.call_around(node, &Call::request(group, request, begun)).await?, Vec::new()),
    };
    if let Some(context) = span.context() {
        context.adopt(sent, spans);
    }
    span.set_kind(Kind::Call);
    Ok(answer)
}

/// Answers [`Call::TracedRange`].
pub(super) async fn answer(
    store: &Store,
    gateway: NodeId,
    group: GroupId,
    request: Request,
) -> (Answer, Vec<SpanRecord>) {
    let recording = Recording::begin(&[]);
    let span = recording.context().child(Kind::Request);
    let answer = trace::scope(span.context(), store.send_from(gateway, group, request)).await;
    drop(span);
    (answer, recording.finish().spans)
}

/// What a trace calls the request.
pub(super) fn name(request: &Request) -> &'static str {
    match request {
        Request::Get(_) => "Get",
        Request::Scan(_) => "Scan",
        Request::Batch(_) => "Batch",
        Request::Mark(_) => "Mark",
        Request::Validate(_) => "Validate",
        Request::Lock(_) => "Lock",
        Request::Unlock(_) | Request::UnlockNumbers(_) => "Unlock",
        Request::PassLocks(_) => "PassLocks",
        Request::Announce(_) => "Announce",
        Request::Commit(_) | Request::DeferredCommit(_) => "Commit",
        Request::Update(_) => "Update",
        Request::Prepare(_) => "Prepare",
        Request::Load(_) => "Load",
        Request::Record(_) => "Record",
        Request::QueryRecord(_) => "QueryRecord",
        Request::Recover(_) => "Recover",
        Request::Resolve(_) | Request::ResolveAll(_) => "Resolve",
        Request::ClearSpan(_) => "ClearSpan",
        Request::LockFree(_) => "LockFree",
        Request::Export(_) | Request::ExportShards(..) => "Export",
        Request::Gc(_) => "Gc",
        Request::Split(_) => "Split",
        Request::Leave(_) => "Leave",
        Request::ReadLease(_) => "ReadLease",
        Request::Merge(_) => "Merge",
    }
}
