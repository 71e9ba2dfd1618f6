//! Bundles: the requests of commits, marks or exports that are ready for one node at the same moment share a call.
//!
//! ```text
//!   request 1 ─► opens a bundle, yields once ─► calls the node ─► outcome 1
//!   request 2 ─► joins it ──────────────────────────────────────► outcome 2
//!   request 3 ─► joins it ──────────────────────────────────────► no outcome ─► sent again, alone
//! ```
//!
//! No request waits for a timer, and the called node keeps no state. docs/internals/round-trips.md has the invariants
//! BU1 to BU3.

mod service;
#[cfg(test)]
mod tests;

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::future::poll_fn;
use std::task::Poll;
use std::time::Duration;

use base::trace::{self, Kind, SpanRecord};
use base::{GroupId, NodeId, Span, Timestamp, TxnId};
use parking_lot::Mutex;
use proto::{BoxFuture, Intent, KvError, RecordRequest, Request, Response, Staged, TxnRecord};
use rpc::CallError;
use serde::{Deserialize, Serialize};
use tokio::sync::oneshot;
use tokio::time::Instant;

pub(super) use self::service::answer;
use super::calls::Call;
use super::range_request::RangeRequest;
use super::{Peers, traced_requests};

base::threshold! {
    /// The requests of commits that share one call to a node.
    REQUESTS_MAX: usize = 64, Count "commit.bundled_requests", drawn 2..=4;
    /// The size of the keys and values in such a call. A request that does not fit gets a call of its own.
    BYTES_MAX: usize = 64 << 10, Bytes "commit.bundled_bytes", drawn 64..=(4 << 10);
}

/// An export of a longer interval is likely to have full pages, which gain nothing from a bundle.
const EXPORT_INTERVAL_MAX: Duration = Duration::from_secs(60);

type Answer = Result<Response, KvError>;
/// The answer to one request, and its trace. `None`: the request may or may not have taken effect.
type Outcome = Option<(Answer, Vec<SpanRecord>)>;

/// Requests to replicas of one node. The answer has an outcome for each, in their order.
#[derive(Serialize, Deserialize)]
pub struct Bundle {
    parts: Vec<Part>,
    /// The requests are those of [`Group::Cleanup`].
    is_cleanup: bool,
}

#[derive(Serialize, Deserialize)]
struct Part {
    request: RangeRequest,
    is_traced: bool,
}

/// Requests that may share a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Group {
    /// One step of one transaction, which cannot go on before all its requests have succeeded.
    Step(TxnId),
    /// What follows the decisions of any transactions. No client waits for the answers.
    Cleanup,
    /// The exports that end at one timestamp. Their consumer needs all answers.
    Exports(Timestamp),
}

/// Collects the requests of this node into bundles.
#[derive(Default)]
pub struct Bundler {
    open: Mutex<BTreeMap<(NodeId, Group), OpenBundle>>,
    /// The transactions whose COMMITTED record may be in a bundle.
    recording: Mutex<BTreeSet<TxnId>>,
}

#[derive(Default)]
struct OpenBundle {
    /// The requests beside the one that has opened the bundle.
    joined: Vec<(Part, oneshot::Sender<Outcome>)>,
    bytes: usize,
}

/// What a request does after it has looked for a bundle.
enum Role<'a> {
    Opener(OpenGuard<'a>),
    Member(oneshot::Receiver<Outcome>),
}

/// Ends a bundle whose opener is cancelled. Its members then get no outcome.
struct OpenGuard<'a> {
    bundler: &'a Bundler,
    key: Option<(NodeId, Group)>,
}

impl OpenGuard<'_> {
    fn close(&mut self) -> OpenBundle {
        self.key.take().and_then(|key| self.bundler.open.lock().remove(&key)).unwrap_or_default()
    }
}

impl Drop for OpenGuard<'_> {
    fn drop(&mut self) {
        self.close();
    }
}

/// Keeps a transaction in [`Bundler::recording`].
struct RecordGuard<'a>(&'a Bundler, TxnId);

impl Drop for RecordGuard<'_> {
    fn drop(&mut self) {
        self.0.recording.lock().remove(&self.1);
    }
}

/// Takes bundles to other nodes: the network, or a test.
pub(super) trait BundleSender: Sync {
    fn send_bundle(&self, node: NodeId, bundle: Bundle) -> BoxFuture<'_, Result<Vec<Outcome>, CallError>>;
}

impl BundleSender for Peers {
    fn send_bundle(&self, node: NodeId, bundle: Bundle) -> BoxFuture<'_, Result<Vec<Outcome>, CallError>> {
        Box::pin(async move { self.call_around(node, &Call::bundle(bundle)).await })
    }
}

impl Bundler {
    /// Sends a request together with others. `None`: the caller must send it alone, maybe for the second time (BU2).
    /// A bundle cannot carry `begun`, without which a mark would leave more versions uncertain.
    pub(super) async fn send(
        &self,
        sender: &dyn BundleSender,
        node: NodeId,
        range: GroupId,
        request: &Request,
        begun: Option<Timestamp>,
    ) -> Option<Answer> {
        let (group, bytes) = classify(request)?;
        if bytes > BYTES_MAX.get() || begun.is_some() {
            return None;
        }
        // BU3: a coordinator sends its record a second time when a transaction waits for it. That one goes alone.
        let _recording = match request {
            Request::Record(record) => Some(self.begin_record(record.txn)?),
            _ => None,
        };
        let part = || Part {
            request: RangeRequest::new((range, request.clone())),
            is_traced: trace::current().is_some(),
        };
        let outcome: BoxFuture<'_, Outcome> = match self.enter((node, group), bytes, &part)? {
            Role::Member(outcome) => Box::pin(async move { outcome.await.ok().flatten() }),
            Role::Opener(mut guard) => {
                yield_once().await;
                let bundle = guard.close();
                if bundle.joined.is_empty() {
                    return None;
                }
                Box::pin(call(sender, (node, group), part(), bundle))
            }
        };
        let mut span = trace::span(Kind::UnansweredCall);
        span.set_request(traced_requests::name(request), range, node);
        let sent = Instant::now();
        let (answer, spans) = outcome.await?;
        if let Some(context) = span.context() {
            context.adopt(sent, spans);
        }
        if !matches!(answer, Err(KvError::Unknown(_))) {
            span.set_kind(Kind::Call);
        }
        Some(answer)
    }

    fn begin_record(&self, txn: TxnId) -> Option<RecordGuard<'_>> {
        if !self.recording.lock().insert(txn) {
            return None;
        }
        Some(RecordGuard(self, txn))
    }

    /// Opens or joins a bundle, unless it is full.
    fn enter(&self, key: (NodeId, Group), bytes: usize, part: &impl Fn() -> Part) -> Option<Role<'_>> {
        let mut open = self.open.lock();
        let bundle = match open.entry(key) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => {
                entry.insert(OpenBundle { joined: Vec::new(), bytes });
                return Some(Role::Opener(OpenGuard { bundler: self, key: Some(key) }));
            }
        };
        if bundle.joined.len() + 1 >= REQUESTS_MAX.get() || bundle.bytes + bytes > BYTES_MAX.get() {
            return None;
        }
        let (member, outcome) = oneshot::channel();
        bundle.joined.push((part(), member));
        bundle.bytes += bytes;
        Some(Role::Member(outcome))
    }
}

/// Sends a bundle, gives the members their outcomes, and returns that of the opener.
async fn call(sender: &dyn BundleSender, key: (NodeId, Group), opener: Part, bundle: OpenBundle) -> Outcome {
    let (node, group) = key;
    let (mut parts, members): (Vec<_>, Vec<_>) = bundle.joined.into_iter().unzip();
    parts.insert(0, opener);
    let count = parts.len();
    tracing::debug!(%node, ?group, count, "requests share a call");
    let bundle = Bundle { parts, is_cleanup: group == Group::Cleanup };
    let outcomes: Vec<Outcome> = match sender.send_bundle(node, bundle).await {
        Ok(outcomes) if outcomes.len() == count => outcomes,
        Err(lost @ CallError::Lost(_)) => {
            (0..count).map(|_| Some((Err(KvError::Unknown(lost.to_string())), Vec::new()))).collect()
        }
        Ok(_) | Err(CallError::NotSent(_) | CallError::TooOld(_)) => return None,
    };
    let mut outcomes = outcomes.into_iter();
    let own = outcomes.next().flatten();
    for (member, outcome) in members.into_iter().zip(outcomes) {
        // The member may have been cancelled.
        drop(member.send(outcome));
    }
    own
}

/// The group of a request and its approximate size, if it may be in a bundle.
///
/// BU2: each of these may be evaluated twice, and its sender never concludes from a refusal that nothing was written. A
/// one-range commit does conclude that (T9), and so does the first record of an open commit. The prepares of an open
/// commit are no step: each answer lets the next one begin.
fn classify(request: &Request) -> Option<(Group, usize)> {
    Some(match request {
        Request::Validate(validate) => (Group::Step(validate.txn.id), bytes_of(&validate.spans)),
        Request::Mark(mark) => {
            (Group::Step(mark.read.txn.as_ref()?.id), bytes_of(std::slice::from_ref(&mark.span)))
        }
        Request::Prepare(prepare) if prepare.number < Intent::OPEN_NUMBERS => {
            let mut bytes = bytes_of(&prepare.reads.spans);
            for write in &prepare.writes {
                bytes += write.key.as_bytes().len() + write.value.as_ref().map_or(0, |value| value.len());
            }
            (Group::Step(prepare.txn.id), bytes)
        }
        Request::Unlock(unlock) => {
            // The client of a rollback waits for the answers.
            let group = if unlock.committed.is_some() { Group::Cleanup } else { Group::Step(unlock.txn) };
            (group, unlock.keys.iter().map(|key| key.as_bytes().len()).sum::<usize>())
        }
        Request::Record(RecordRequest {
            expect: Some(TxnRecord::Staging { staged: Staged::Evidence(_), .. }),
            new: Some(TxnRecord::Committed { spans, .. }),
            ..
        }) => (Group::Cleanup, 2 * bytes_of(spans)),
        Request::ResolveAll(all) => {
            (Group::Cleanup, all.iter().map(|one| bytes_of(&one.spans)).sum::<usize>())
        }
        Request::Export(export) | Request::ExportShards(export, _)
            if export.upto <= export.after.add(EXPORT_INTERVAL_MAX) =>
        {
            (Group::Exports(export.upto), bytes_of(&[export.span()]))
        }
        _ => return None,
    })
}

fn bytes_of(spans: &[Span]) -> usize {
    spans.iter().map(|span| span.start.as_bytes().len() + span.end.as_bytes().len()).sum()
}

/// Lets the futures run that are ready now. Tokio's `yield_now` would also wait until the sockets are polled.
async fn yield_once() {
    let mut has_yielded = false;
    poll_fn(|cx| {
        if std::mem::replace(&mut has_yielded, true) {
            return Poll::Ready(());
        }
        cx.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}
