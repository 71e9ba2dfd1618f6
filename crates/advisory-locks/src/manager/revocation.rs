//! Frees the advisory locks of nodes that are lost.
//!
//! A node becomes a *suspect* if its claim refuses one of this node. So do all nodes with claims when this node starts,
//! or loses a connection. A suspect that does not say that it has a lease is challenged. If the challenge stands for
//! longer than a lease lasts, the lease is revoked, and the claims are removed.
//!
//! Any number of nodes may do this at once, and one goes on where another has stopped. A wrong suspicion costs two
//! commits and no lock: only the stored records decide (AL3, AL5).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use base::{NodeId, Timestamp};
use datum::Result;
use proto::BoxFuture;
use tokio::task::JoinHandle;
use tokio::time::Instant;

use super::Manager;
use super::lease::LEASE;
use crate::claim::VoidClaims;
use crate::lease_records::Challenge;
use crate::planted::{self, Bug};

/// A revocation waits this much longer than a lease lasts. That covers clocks whose rates differ by a tenth, and
/// leaves the other node a second to end its sessions.
const MARGIN: Duration = Duration::from_secs(2);
/// How often suspects and their challenges are looked at.
const LOOK_EVERY: Duration = Duration::from_millis(250);

/// The other nodes, as far as their advisory locks are concerned.
pub trait Peers: Send + Sync {
    /// The nodes to which this one has a connection.
    fn connected(&self) -> Vec<NodeId>;

    /// `Manager::check_lease` of another node; `false` if it does not answer soon.
    fn has_lease(&self, node: NodeId) -> BoxFuture<'_, bool>;
}

/// The tasks that look at suspects. Dropping this says that the node has stopped.
struct Inquiries {
    manager: Arc<Manager>,
    tasks: BTreeMap<NodeId, JoinHandle<()>>,
}

/// A challenge, and the clocks after this node has first seen it.
#[derive(Clone, Copy)]
struct Sighting {
    challenge: Challenge,
    seen: Instant,
    seen_ts: Timestamp,
}

impl Manager {
    /// Frees the locks of lost nodes, until the future is dropped.
    pub async fn watch_peers(self: Arc<Self>, peers: Arc<dyn Peers>) {
        let mut inquiries = Inquiries { manager: self.clone(), tasks: BTreeMap::new() };
        let mut connected: Vec<NodeId> = Vec::new();
        let mut suspects_all = true;
        loop {
            tokio::time::sleep(LOOK_EVERY).await;
            if planted::on(Bug::LostNodeKeepsLocks) {
                continue;
            }
            let before = std::mem::replace(&mut connected, peers.connected());
            suspects_all |= before.iter().any(|node| !connected.contains(node));
            if suspects_all && let Ok(owners) = self.claims.other_owners().await {
                self.inner.lock().suspects.extend(owners);
                suspects_all = false;
            }
            inquiries.begin(&peers);
        }
    }

    /// Returns when the node has a lease, or no claims.
    async fn inquire(self: Arc<Self>, node: NodeId, peers: Arc<dyn Peers>) {
        let mut sighting: Option<Sighting> = None;
        // Once a challenge stands, the node answers there.
        while sighting.is_some() || !peers.has_lease(node).await {
            match self.advance_revocation(node, &mut sighting).await {
                Ok(true) => return,
                Ok(false) => {}
                Err(error) => {
                    tracing::debug!(
                        target: crate::LOG_TARGET,
                        %node,
                        %error,
                        "cannot free the advisory locks of a node; will try again"
                    );
                    tokio::time::sleep(LOOK_EVERY).await;
                }
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }

    /// Takes the next step against a silent node. Returns whether it has no claims left.
    async fn advance_revocation(&self, node: NodeId, sighting: &mut Option<Sighting>) -> Result<bool> {
        let Some(Sighting { challenge, seen, seen_ts }) = *sighting else {
            if !self.claims.other_owners().await?.contains(&node) {
                return Ok(true);
            }
            let challenge = self.records.challenge(node, self.env.rng().next_u64()).await?;
            let seen_ts = self.records.now().await?;
            *sighting = Some(Sighting { challenge, seen: Instant::now(), seen_ts });
            return Ok(false);
        };
        let standing = self.records.standing(node).await?;
        if standing == Some(Challenge::Revoked) {
            let void = VoidClaims::Revoked(node);
            self.claims.remove(&self.claims.rows_with(void).await?, void).await?;
            self.records.finish_revocation(node).await?;
            *sighting = None;
        } else if standing == Some(challenge) {
            // AL3: each renewal has begun before the challenge was seen, by both kinds of clock.
            let has_expired =
                seen.elapsed() >= LEASE + MARGIN && self.records.now().await? > seen_ts.add(LEASE);
            if (has_expired || planted::on(Bug::RevokeWithinLease))
                && self.records.revoke(node, challenge).await?
            {
                base::sometimes!("the advisory locks of a lost node were freed");
                tracing::warn!(
                    target: crate::LOG_TARGET,
                    %node,
                    "a node has not renewed the lease of its advisory locks; freeing them"
                );
            }
        } else {
            *sighting = None;
        }
        Ok(false)
    }
}

impl Inquiries {
    /// Starts a task for each suspect. One that has a task stays a suspect, because the task may be about to end.
    fn begin(&mut self, peers: &Arc<dyn Peers>) {
        let Inquiries { manager, tasks } = self;
        tasks.retain(|_, task| !task.is_finished());
        let mut inner = manager.inner.lock();
        let new: Vec<NodeId> =
            inner.suspects.iter().copied().filter(|node| !tasks.contains_key(node)).collect();
        for node in new {
            inner.suspects.remove(&node);
            let inquiry = Arc::clone(manager).inquire(node, peers.clone());
            tasks.insert(node, manager.env.spawn("advisory-inquiry", inquiry));
        }
    }
}

impl Drop for Inquiries {
    fn drop(&mut self) {
        self.tasks.values().for_each(JoinHandle::abort);
        self.manager.inner.lock().is_stopped = true;
    }
}
