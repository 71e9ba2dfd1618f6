//! The called node of a bundle: runs its requests side by side, and decides when to answer.

use std::future::poll_fn;
use std::task::Poll;
use std::time::Duration;

use base::NodeId;
use proto::{BoxFuture, ExportedVersion, Request, Response};
use replica::Store;

use super::{Bundle, Outcome, Part};
use crate::peers::traced_requests;
use crate::planted::{self, Bug};

base::threshold! {
    /// How long the answers to the clean-up of some transactions wait for a slow range in the same call.
    pub(super) CLEANUP_WAIT_MAX: Duration = Duration::from_millis(500), Time "commit.bundled_cleanup_wait",
        drawn Duration::from_millis(1)..=Duration::from_millis(50);
    /// The size of the pages in the answer to a bundle of exports. Further ones are asked for again, each in its own call.
    EXPORTED_BYTES_MAX: u64 = 16 << 20, Bytes "txn.bundled_export_bytes", drawn (1 << 10)..=(64 << 10);
}

/// Answers [`Call::Bundle`](crate::peers::calls::Call::Bundle).
pub(in crate::peers) async fn answer(store: &Store, gateway: NodeId, bundle: Bundle) -> Vec<Outcome> {
    let mut requests: Vec<BoxFuture<'_, Outcome>> = Vec::with_capacity(bundle.parts.len());
    let mut has_exports = false;
    for Part { request, is_traced } in bundle.parts {
        let (range, request) = request.into_parts();
        has_exports |= matches!(request, Request::Export(_) | Request::ExportShards(..));
        requests.push(Box::pin(async move {
            if is_traced {
                return Some(Box::pin(traced_requests::answer(store, gateway, range, request)).await);
            }
            Some((store.send_from(gateway, range, request).await, Vec::new()))
        }));
    }
    if has_exports { run_exports(requests).await } else { run(requests, bundle.is_cleanup).await }
}

/// Runs exports to their ends. Under load some of them always meet an intent, which must not cancel the others.
async fn run_exports(requests: Vec<BoxFuture<'_, Outcome>>) -> Vec<Outcome> {
    let mut outcomes = futures::future::join_all(requests).await;
    let mut room = EXPORTED_BYTES_MAX.get();
    for outcome in &mut outcomes {
        let Some((Ok(Response::Export(page)), _)) = &*outcome else { continue };
        let bytes: u64 = page.versions.iter().map(ExportedVersion::bytes).sum();
        match room.checked_sub(bytes) {
            Some(left) => room = left,
            None => *outcome = None,
        }
    }
    outcomes
}

/// Runs the requests until all have ended, or the gateway should not wait for the rest (BU3). The rest is cancelled, as
/// after a broken connection: what it has proposed is still applied.
pub(super) async fn run(mut requests: Vec<BoxFuture<'_, Outcome>>, is_cleanup: bool) -> Vec<Outcome> {
    let mut outcomes: Vec<Outcome> = requests.iter().map(|_| None).collect();
    let shares_outcome = planted::on(Bug::BundleSharesOutcome);
    let running = poll_fn(|cx| {
        // Each request begins before any outcome is looked at, so that a refusal does not put off an unlock.
        for (request, outcome) in requests.iter_mut().zip(&mut outcomes) {
            if outcome.is_none()
                && let Poll::Ready(ended) = request.as_mut().poll(cx)
            {
                *outcome = ended;
            }
        }
        let is_due =
            outcomes.iter().all(Option::is_some) || (outcomes.iter().any(is_urgent) && !shares_outcome);
        if is_due { Poll::Ready(()) } else { Poll::Pending }
    });
    if is_cleanup {
        let _is_late = tokio::time::timeout(CLEANUP_WAIT_MAX.get(), running).await;
    } else {
        running.await;
    }
    if outcomes.iter().any(Option::is_none) {
        base::sometimes!("a bundle was answered before all its requests had ended");
    }
    if shares_outcome && let Some(Some((first, _))) = outcomes.first() {
        return outcomes.iter().map(|_| Some((first.clone(), Vec::new()))).collect();
    }
    outcomes
}

/// Whether the gateway has to act: find another leaseholder, push or abort a transaction, or hurry a record.
fn is_urgent(outcome: &Outcome) -> bool {
    matches!(outcome, Some((Err(_) | Ok(Response::Unlocked { wanted: true }), _)))
}
