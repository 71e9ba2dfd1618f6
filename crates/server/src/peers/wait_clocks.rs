//! Reads the clocks of the other nodes while a statement waits for a row lock.
//!
//! A leaseholder knows that a version is newer than a statement only from a reading of its own clock that the gateway
//! has got in between (`range::observed_ts`). Each answer carries one. But the answer to a waiting request comes after
//! the commit that it has waited for, and a quiet connection has no other. The rows of that commit would be uncertain,
//! and a READ COMMITTED statement would take them into its snapshot.

use std::time::Duration;

use base::{NodeId, Timestamp};
use futures::future::join_all;
use proto::{BoxFuture, KvError, Request, Response};

use super::Peers;
use super::calls::Call;

/// A request counts as waiting when its answer is this much later than a round trip.
const WAITS_AFTER: Duration = Duration::from_millis(10);

type Answering<'a> = BoxFuture<'a, Result<Response, KvError>>;

/// When the statement of a locking read began, if it is to ignore later commits.
pub(super) fn begun_ts(request: &Request) -> Option<Timestamp> {
    let read = match request {
        Request::Get(request) => &request.read,
        Request::Scan(request) => &request.read,
        _ => return None,
    };
    read.lock.and(read.begun).map(|begun| begun.ts)
}

/// The answer of `leaseholder`. If it is late, the nodes that have answered no call since `begun_ts` get one.
pub(super) fn beside<'a>(
    peers: &'a Peers,
    leaseholder: NodeId,
    begun_ts: Timestamp,
    answering: Answering<'a>,
) -> Answering<'a> {
    let reading = async move {
        let network = peers.network();
        let round_trip = network.round_trip(leaseholder).unwrap_or_default();
        tokio::time::sleep(round_trip + WAITS_AFTER).await;
        let mut nodes = peers.live();
        nodes.retain(|node| network.shown_since(*node, begun_ts).is_none());
        let call = Call::exchange_clocks();
        // A node that does not answer only keeps its uncertainty.
        join_all(nodes.into_iter().map(|node| peers.call(node, &call))).await;
        std::future::pending().await
    };
    Box::pin(async move {
        tokio::select! {
            biased;
            answer = answering => answer,
            never = reading => never,
        }
    })
}
