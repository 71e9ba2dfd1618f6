//! [`Senders`]: ends the listeners of this node when another node is gone with notifications for them (NT4).
//!
//! It reads the [`Record`] of a node only if that has restarted or is silent, and only if some session listens.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use base::{NodeId, ProcessId};
use tokio::time::Instant;

use super::backlog::Record;
use crate::peers::Peers;

const TICK: Duration = Duration::from_millis(250);
/// A silent node has this long to return with its queue. The time counts only while this node can read the record: if it
/// is cut off itself, all others seem silent.
const SILENT_MAX: Duration = Duration::from_secs(5);
const READ_WITHIN: Duration = Duration::from_secs(2);

/// What this node knows of the runs of the others.
pub(super) struct Senders {
    peers: Peers,
    sql: Arc<exec::Node>,
    known: BTreeMap<NodeId, Sender>,
}

#[derive(Clone, Copy, Default)]
struct Sender {
    /// No present listener has missed a notification of an earlier run.
    run: ProcessId,
    /// Nor one of this run, which is silent.
    is_closed: bool,
    silent_since: Option<Instant>,
}

impl Senders {
    /// Call it before the first session: what was lost until then concerns no listener.
    pub fn new(peers: Peers, sql: Arc<exec::Node>) -> Senders {
        let closed = |run| Sender { run, is_closed: true, silent_since: None };
        let known = peers.network().nodes().iter().map(|entry| (entry.node, closed(entry.process))).collect();
        Senders { peers, sql, known }
    }

    /// Never returns.
    pub async fn watch(mut self) {
        loop {
            self.look().await;
            tokio::time::sleep(TICK).await;
        }
    }

    async fn look(&mut self) {
        let network = self.peers.network().clone();
        let mut runs: BTreeMap<NodeId, ProcessId> =
            network.nodes().iter().map(|entry| (entry.node, entry.process)).collect();
        // A node that is not listed any more stays until it is closed.
        self.known.retain(|node, sender| runs.contains_key(node) || !sender.is_closed);
        for (node, sender) in &self.known {
            runs.entry(*node).or_insert(sender.run);
        }
        runs.remove(&self.peers.me().node);
        let mut running = None;
        for (node, run) in runs {
            let is_running =
                network.is_live(node) || running.get_or_insert_with(|| network.running()).contains(&node);
            let before = self.known.get(&node).copied().unwrap_or_default();
            let after = match before {
                _ if before.run < run => self.after_restart(node, before, run).await,
                _ if is_running => Sender { run: before.run, ..Sender::default() },
                Sender { is_closed: true, .. } => before,
                _ => self.while_silent(node, before).await,
            };
            self.known.insert(node, after);
        }
    }

    async fn after_restart(&self, node: NodeId, sender: Sender, run: ProcessId) -> Sender {
        if self.sql.has_listeners() {
            let Some(missed) = self.missed_runs(node, sender).await else { return sender };
            if missed.first().is_some_and(|missed| *missed < run) {
                self.end_listeners(node);
            }
        }
        Sender { run, ..Sender::default() }
    }

    async fn while_silent(&self, node: NodeId, sender: Sender) -> Sender {
        if self.sql.has_listeners() {
            let Some(missed) = self.missed_runs(node, sender).await else {
                return Sender { silent_since: None, ..sender };
            };
            let since = sender.silent_since.unwrap_or_else(Instant::now);
            if since.elapsed() < SILENT_MAX {
                return Sender { silent_since: Some(since), ..sender };
            }
            if !missed.is_empty() {
                self.end_listeners(node);
            }
        }
        Sender { is_closed: true, ..sender }
    }

    /// The runs of which the present listeners may lack notifications, oldest first. `None` if the record cannot be read.
    async fn missed_runs(&self, node: NodeId, sender: Sender) -> Option<Vec<ProcessId>> {
        let within = READ_WITHIN + self.peers.network().topology().farthest() * 4;
        let record =
            tokio::time::timeout(within, Record::of(&self.sql.coordinator, node)).await.ok()?.ok()?;
        let is_open = |run: &ProcessId| *run > sender.run || (*run == sender.run && !sender.is_closed);
        Some(record.runs_missed_by(self.peers.me().node).filter(is_open).collect())
    }

    fn end_listeners(&self, from: NodeId) {
        let sessions = self.sql.end_listeners();
        tracing::warn!(%from, sessions, "ended the sessions that listen: a lost node may have had notifications for them");
    }
}
