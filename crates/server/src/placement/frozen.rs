//! Ends merges that were interrupted, so that their frozen ranges serve again (M3 in docs/internals/merges.md).

use std::sync::Arc;
use std::time::Duration;

use proto::{KvError, Merge, MergeRequest, Request, Response};
use replica::{RangeSelection, Store};
use tokio_util::sync::CancellationToken;
use txn::Coordinator;

use super::overview::Overview;

/// Interval between two passes. Requests to a frozen range wait meanwhile.
const LOOK_EVERY: Duration = Duration::from_millis(250);
/// Every so many passes, idle ranges are checked too. No request waits for them.
const IDLE_EVERY: u32 = 20;

/// Runs until `stop`.
pub async fn run(store: Store, coordinator: Arc<Coordinator>, overview: Overview, stop: CancellationToken) {
    let looking = async {
        for pass in 0..u64::MAX {
            tokio::time::sleep(LOOK_EVERY).await;
            let among = if pass.is_multiple_of((IDLE_EVERY * store.idle_factor()).into()) {
                RangeSelection::All
            } else {
                RangeSelection::Active
            };
            let ending = store.frozen_among(among).into_iter().map(async |merge| {
                // A merge in progress has the claim.
                let Some(_claim) = overview.claim(merge.right.id) else { return };
                if let Err(error) = end(&store, &coordinator, &merge).await {
                    tracing::debug!(range = %merge.right.id, %error, "cannot end an interrupted merge yet");
                }
            });
            futures::future::join_all(ending).await;
        }
    };
    stop.run_until_cancelled(looking).await;
}

async fn end(store: &Store, coordinator: &Coordinator, merge: &Merge) -> Result<(), KvError> {
    let abort = Request::Merge(MergeRequest::Abort(Box::new(merge.clone())));
    // If it is committed, the left replica here absorbs this one, or replica GC deletes it.
    if let Response::Merged(false) = coordinator.sender().send(abort).await? {
        let unfreeze = Request::Merge(MergeRequest::Unfreeze(Box::new(merge.clone())));
        store.send(merge.right.id, unfreeze).await?;
        base::sometimes!("a merge was aborted");
        tracing::info!(range = %merge.right.id, "a merge was aborted; the range serves again");
    }
    Ok(())
}
