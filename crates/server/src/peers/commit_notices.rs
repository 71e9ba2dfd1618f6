//! Both ends of [`Call::Committed`], which tells a node the commit indexes of many ranges.

use std::time::Duration;

use base::{GroupId, NodeId};
use bytes::Bytes;
use replica::{Message, Store};

use super::Peers;
use super::calls::Call;

/// Nobody cancels a message without an answer, so those for a replica that hangs would pile up.
const RECEIVE_WITHIN: Duration = Duration::from_secs(10);

/// Sends notices in the frame of the appends that wait for this node, or in a new one.
pub fn send(peers: &Peers, to: NodeId, notices: Vec<(GroupId, Message)>) {
    let encoded = notices.into_iter().map(|(range, notice)| (range, Bytes::from(notice.encode())));
    peers.post(to, &Call::committed(encoded.collect()));
}

/// Hands all notices to their replicas at once.
pub async fn receive(store: &Store, notices: Vec<(GroupId, Bytes)>) {
    let mut receiving = Vec::with_capacity(notices.len());
    for (range, notice) in notices {
        match Message::decode(&notice) {
            Ok(notice) => receiving.push(store.receive(range, notice)),
            Err(error) => tracing::warn!(%range, %error, "cannot decode a commit notice"),
        }
    }
    if tokio::time::timeout(RECEIVE_WITHIN, futures::future::join_all(receiving)).await.is_err() {
        tracing::debug!("a replica has not taken its commit notice");
    }
}
