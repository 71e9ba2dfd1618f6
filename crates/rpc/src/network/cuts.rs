//! Applies the rules of [`crate::reachability`] to the connections of a [`Network`].

use std::sync::{Arc, Weak};

use base::NodeId;
use bytes::Bytes;
use proto::BoxFuture;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

use super::{Inner, Network, Service, Shared};
use crate::node_directory::NodeEntry;
use crate::reachability::{Contact, Cuts, Reachability};

/// Keeps [`Shared::cuts`] up to date, as long as the network exists.
pub(super) async fn maintain(network: Weak<Inner>, shared: Arc<Shared>) {
    let mut reachability = Reachability::default();
    let mut links = shared.links.subscribe();
    let mut callers = shared.routes.callers();
    let mut nodes = shared.directory.watch();
    while let Some(contacts) = network.upgrade().map(|inner| contacts(&Network(inner))) {
        let cuts = reachability.update(&contacts, Instant::now());
        let has_changed = *shared.cuts.borrow() != *cuts;
        if has_changed {
            shared.cuts.send_replace(cuts.clone());
            shared.routes.set_refused(cuts.refused.clone());
            shared.links.send_replace(());
        }
        tokio::select! {
            biased;
            // `shared` owns the senders, so these never fail.
            _ = links.changed() => {}
            _ = callers.changed() => {}
            _ = nodes.changed() => {}
            // For the end of a grace period, and for the reports of the peers.
            () = sleep(shared.timing.dial_every) => {}
        }
    }
}

fn contacts(network: &Network) -> Vec<Contact> {
    let me = network.me().node;
    // A peer reports the callers that it serves. By RE3 it refuses one only while it has another, so an empty list
    // means that the report has not arrived.
    let omits_me = |served: &[NodeId]| !served.is_empty() && !served.contains(&me);
    let contact = |entry: NodeEntry| {
        let conn = network.conn(entry.node);
        Contact {
            node: entry.node,
            process: entry.process,
            outgoing: conn.is_some(),
            // A connection for pings alone is none.
            incoming: network.0.shared.routes.has_incoming(entry.node)
                && !network.has_withdrawn(me)
                && (conn.is_some() || !network.has_withdrawn(entry.node)),
            is_refusing: conn.is_some_and(|conn| omits_me(conn.callers.lock().as_slice())),
        }
    };
    network.nodes().into_iter().filter(|entry| entry.node != me).map(contact).collect()
}

/// RE4: resolves when a refused node is not listed any more. No link dials it then, so its connection must end. By
/// connecting again, it gets listed again. A node that has left the cluster counts as refused: no call can tell it that
/// it has left, but the answer to its next greeting does.
pub(super) async fn refused_and_unlisted(shared: &Shared, node: NodeId) {
    let mut nodes = shared.directory.watch();
    let is_refused = || shared.directory.is_removed(node) || shared.cuts.borrow().refused.contains(&node);
    while shared.directory.get(node).is_some() || !is_refused() {
        // `shared` owns the sender, so this never fails.
        drop(nodes.changed().await);
    }
}

/// Refuses each call. It answers on a connection for pings alone.
pub(crate) struct Refusal;

impl Service for Refusal {
    fn call(&self, _: NodeId, _: Bytes) -> BoxFuture<'static, Vec<u8>> {
        Box::pin(std::future::ready(Vec::new()))
    }
}

/// RE1: keeps the calls of refused nodes from a service.
pub(super) struct CallFilter {
    pub service: Arc<dyn Service>,
    pub cuts: watch::Receiver<Cuts>,
}

impl Service for CallFilter {
    fn call(&self, from: NodeId, message: Bytes) -> BoxFuture<'static, Vec<u8>> {
        if self.cuts.borrow().refused.contains(&from) {
            base::sometimes!("a node refused a caller that it cannot call back");
            return Refusal.call(from, message);
        }
        self.service.call(from, message)
    }
}
