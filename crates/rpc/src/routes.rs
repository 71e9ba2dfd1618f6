//! [`Routes`]: the IP addresses of nodes that advertise a host name, and which nodes reach this one.
//!
//! A restarted pod keeps its name and gets a new IP address, and DNS caches return the old one for a while. So a node
//! notes where the connections of another node come from, and tells the nodes that connect to it. A link tries that
//! address besides the name. A route is only a hint: the greeting says which node has answered.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

use base::{NodeId, ProcessId};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use tokio::time::Instant;

use crate::node_directory::NodeEntry;

/// Where a run of a node's process was seen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Route {
    /// The run.
    pub process: ProcessId,
    /// The IP address that it connected from, with the port that it advertises.
    pub addr: SocketAddr,
}

/// The nodes that have a connection to a node and whose calls it serves, and their routes.
pub(crate) type Callers = BTreeMap<NodeId, Option<Route>>;

/// The IP addresses at which nodes with a host name were seen, and the nodes that connect to this one.
#[derive(Default)]
pub(crate) struct Routes {
    known: watch::Sender<BTreeMap<NodeId, Route>>,
    /// The number of open connections from each node. A broken one may be open beside its successor.
    incoming: Mutex<BTreeMap<NodeId, usize>>,
    /// When the last one from each node has ended.
    ended: Mutex<BTreeMap<NodeId, Instant>>,
    /// RE1: these nodes are left out of the callers. That tells them that they are refused.
    refused: Mutex<BTreeSet<NodeId>>,
    callers: watch::Sender<Callers>,
}

/// An open connection from another node.
pub(crate) struct Incoming<'r> {
    routes: &'r Routes,
    node: NodeId,
}

impl Routes {
    /// The connection of a node has come from `peer`.
    pub fn observe(&self, from: &NodeEntry, peer: &str) {
        if let Some(addr) = route_to(&from.addr, peer) {
            let route = Route { process: from.process, addr };
            self.known.send_if_modified(|known| known.insert(from.node, route) != Some(route));
        }
    }

    /// Adds the routes of later runs, which another node or an earlier run of this one has seen.
    pub fn learn(&self, routes: impl IntoIterator<Item = (NodeId, Route)>) {
        for (node, route) in routes {
            self.known.send_if_modified(|known| {
                let is_later = known.get(&node).is_none_or(|before| before.process < route.process);
                if is_later {
                    known.insert(node, route);
                }
                is_later
            });
        }
    }

    /// The routes, and their changes.
    pub fn watch(&self) -> watch::Receiver<BTreeMap<NodeId, Route>> {
        self.known.subscribe()
    }

    /// Another node has a connection to this one, until the result is dropped.
    pub fn accept(&self, node: NodeId) -> Incoming<'_> {
        let mut incoming = self.incoming.lock();
        *incoming.entry(node).or_default() += 1;
        self.publish_callers(&incoming);
        Incoming { routes: self, node }
    }

    /// Sets the nodes whose calls this node refuses.
    pub fn set_refused(&self, refused: BTreeSet<NodeId>) {
        *self.refused.lock() = refused;
        self.publish_callers(&self.incoming.lock());
    }

    fn publish_callers(&self, incoming: &BTreeMap<NodeId, usize>) {
        let refused = self.refused.lock();
        let served = incoming.keys().filter(|node| !refused.contains(*node));
        let now: Callers = served.map(|node| (*node, self.known.borrow().get(node).copied())).collect();
        self.callers.send_if_modified(|callers| std::mem::replace(callers, now) != *callers);
    }

    /// Whether a node has a connection to this one, even if its calls are refused.
    pub fn has_incoming(&self, node: NodeId) -> bool {
        self.incoming.lock().contains_key(&node)
    }

    /// The [`Callers`] of this node, and their changes.
    pub fn callers(&self) -> watch::Receiver<Callers> {
        self.callers.subscribe()
    }

    /// The nodes that have a connection to this one, or had one within this time.
    pub fn recent_callers(&self, within: Duration) -> Vec<NodeId> {
        let (incoming, ended) = (self.incoming.lock(), self.ended.lock());
        let recent = ended.iter().filter(|(_, at)| at.elapsed() <= within).map(|(node, _)| node);
        incoming.keys().chain(recent).copied().collect()
    }
}

impl Drop for Incoming<'_> {
    fn drop(&mut self) {
        let mut incoming = self.routes.incoming.lock();
        let open = incoming.remove(&self.node).unwrap_or(1) - 1;
        if open > 0 {
            incoming.insert(self.node, open);
        } else {
            self.routes.ended.lock().insert(self.node, Instant::now());
            self.routes.callers.send_if_modified(|callers| callers.remove(&self.node).is_some());
        }
    }
}

/// The IP address of `peer` with the advertised port. `None` if the node advertises an IP address itself.
fn route_to(advertised: &str, peer: &str) -> Option<SocketAddr> {
    if advertised.parse::<SocketAddr>().is_ok() {
        return None;
    }
    let port = advertised.rsplit_once(':')?.1.parse().ok()?;
    Some(SocketAddr::new(peer.parse::<SocketAddr>().ok()?.ip().to_canonical(), port))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_host_name_gets_a_route() {
        let route = |advertised, peer| route_to(advertised, peer).map(|addr| addr.to_string());
        assert_eq!(route("db-0.db:7433", "10.0.0.7:51000").as_deref(), Some("10.0.0.7:7433"));
        assert_eq!(route("db-0.db:7433", "[::ffff:10.0.0.7]:51000").as_deref(), Some("10.0.0.7:7433"));
        assert_eq!(route("db-0.db:7433", "[fd00::7]:51000").as_deref(), Some("[fd00::7]:7433"));
        assert_eq!(route("10.0.0.1:7433", "10.0.0.7:51000"), None);
        assert_eq!(route("db-0.db", "10.0.0.7:51000"), None);
    }

    #[test]
    fn a_node_is_a_caller_until_its_last_connection_ends() {
        let routes = Routes::default();
        let (broken, successor) = (routes.accept(NodeId(2)), routes.accept(NodeId(2)));
        drop(broken);
        assert!(routes.callers().borrow().contains_key(&NodeId(2)));
        drop(successor);
        assert!(routes.callers().borrow().is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn a_caller_stays_recent_for_a_while() {
        let (routes, within) = (Routes::default(), Duration::from_secs(1));
        let _open = routes.accept(NodeId(2));
        drop(routes.accept(NodeId(3)));
        assert_eq!(routes.recent_callers(within), [NodeId(2), NodeId(3)]);
        tokio::time::advance(within * 2).await;
        assert_eq!(routes.recent_callers(within), [NodeId(2)]);
    }
}
