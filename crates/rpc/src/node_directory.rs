//! [`NodeDirectory`]: the known nodes and their addresses.
//!
//! Nodes send each other their directory whenever it changes. Of two entries for one node, the one from its later run
//! counts. So a node that restarts with another address needs to reach only one node for all to learn the address.
//!
//! The run of a replaced entry is kept until that node has compared it with its disk. It may be the only proof that the
//! disk is an older copy, and an answer that reports it can be lost.

use std::collections::{BTreeMap, BTreeSet};

use base::{NodeId, ProcessId};
use parking_lot::{Mutex, RwLock};
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

/// The most earlier runs that are kept of one node. A full list keeps its oldest runs, because a restored node may
/// restart many times. Its last entry is the newest run.
const EARLIER_RUNS_MAX: usize = 64;

/// For each node, the earlier runs that it has not compared with its disk yet.
pub type EarlierRuns = BTreeMap<NodeId, BTreeSet<ProcessId>>;

/// A node of the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeEntry {
    /// Its id.
    pub node: NodeId,
    /// Its address for other nodes: `host:port`.
    pub addr: String,
    /// The run of its process that has this address.
    pub process: ProcessId,
}

/// The known nodes and their addresses.
pub(crate) struct NodeDirectory {
    entries: RwLock<BTreeMap<NodeId, NodeEntry>>,
    /// Nodes that are not listed any more, with the last run of their process. Other nodes may still list them.
    forgotten: RwLock<BTreeMap<NodeId, ProcessId>>,
    /// The last entries of the nodes that were forgotten in this run.
    unlisted: Mutex<BTreeMap<NodeId, NodeEntry>>,
    earlier: Mutex<EarlierRuns>,
    /// The last argument and result of [`NodeDirectory::address_count`]. Lock `entries` first.
    counted: Mutex<Option<(BTreeSet<NodeId>, usize)>>,
    changed: watch::Sender<()>,
}

impl NodeDirectory {
    pub fn new(entries: impl IntoIterator<Item = NodeEntry>, earlier: EarlierRuns) -> NodeDirectory {
        let directory = NodeDirectory {
            entries: RwLock::default(),
            forgotten: RwLock::default(),
            unlisted: Mutex::default(),
            earlier: Mutex::new(earlier),
            counted: Mutex::default(),
            changed: watch::Sender::new(()),
        };
        directory.learn(entries);
        directory
    }

    /// Adds new nodes and later runs of known ones.
    pub fn learn(&self, entries: impl IntoIterator<Item = NodeEntry>) {
        let forgotten = self.forgotten.read();
        let mut known = self.entries.write();
        let mut changed = false;
        let listed = |entry: &NodeEntry| forgotten.get(&entry.node).is_none_or(|last| entry.process > *last);
        for entry in entries.into_iter().filter(listed) {
            if known.get(&entry.node).is_none_or(|before| before.process < entry.process) {
                if let Some(replaced) = known.insert(entry.node, entry) {
                    let mut earlier = self.earlier.lock();
                    let runs = earlier.entry(replaced.node).or_default();
                    if runs.len() >= EARLIER_RUNS_MAX {
                        runs.pop_last();
                    }
                    runs.insert(replaced.process);
                }
                changed = true;
                *self.counted.lock() = None;
            }
        }
        drop(known);
        if changed {
            self.changed.send_replace(());
        }
    }

    /// A node has connected: it is listed again if it was forgotten.
    pub fn met(&self, entry: NodeEntry) {
        self.forgotten.write().remove(&entry.node);
        self.learn([entry]);
    }

    /// Removes a node from the list, until a later run of its process is known, it connects, or it is recalled.
    pub fn forget(&self, node: NodeId, process: ProcessId) {
        if self.is_removed(node) && self.get(node).is_none() {
            return;
        }
        let known = self.forgotten.write().insert(node, process) == Some(process);
        let removed = {
            let mut entries = self.entries.write();
            *self.counted.lock() = None;
            let old = entries.get(&node).is_some_and(|entry| entry.process <= process);
            if old { entries.remove(&node) } else { None }
        };
        let Some(entry) = removed else { return };
        if !known {
            tracing::info!(%node, "this node is not listed any more");
        }
        self.unlisted.lock().insert(node, entry);
        self.changed.send_replace(());
    }

    /// Lists a forgotten node again, unless it was removed for good.
    pub fn recall(&self, node: NodeId) {
        let entry = self.unlisted.lock().remove(&node);
        if let Some(entry) = entry.filter(|_| !self.is_removed(node)) {
            self.met(entry);
        }
    }

    /// Removes a node for good.
    pub fn remove(&self, node: NodeId) {
        self.forget(node, ProcessId(u64::MAX));
    }

    /// Whether [`NodeDirectory::remove`] was called for this node.
    pub fn is_removed(&self, node: NodeId) -> bool {
        self.forgotten.read().get(&node) == Some(&ProcessId(u64::MAX))
    }

    pub fn get(&self, node: NodeId) -> Option<NodeEntry> {
        self.entries.read().get(&node).cloned()
    }

    /// All known nodes.
    pub fn all(&self) -> Vec<NodeEntry> {
        self.entries.read().values().cloned().collect()
    }

    /// The number of addresses of all nodes but these. Each answer to a ping needs it, so it is counted only after a change.
    pub fn address_count(&self, without: &BTreeSet<NodeId>) -> usize {
        let entries = self.entries.read();
        let mut counted = self.counted.lock();
        if let Some((_, count)) = counted.as_ref().filter(|(before, _)| before == without) {
            return *count;
        }
        let present = entries.values().filter(|entry| !without.contains(&entry.node));
        let count = present.map(|entry| entry.addr.as_str()).collect::<BTreeSet<_>>().len();
        *counted = Some((without.clone(), count));
        count
    }

    /// All known nodes, and an entry for each earlier run of the node `to`.
    pub fn report(&self, to: &NodeEntry) -> Vec<NodeEntry> {
        let mut entries = self.all();
        if let Some(runs) = self.earlier.lock().get(&to.node) {
            entries.extend(runs.iter().map(|&process| NodeEntry { process, ..to.clone() }));
        }
        entries
    }

    /// This run of a node has received a report, and has stored what follows from it.
    pub fn confirm(&self, by: &NodeEntry) {
        if let Some(runs) = self.earlier.lock().get_mut(&by.node) {
            runs.retain(|run| *run >= by.process);
        }
    }

    /// The earlier runs of the listed nodes.
    pub fn earlier_runs(&self) -> EarlierRuns {
        let mut earlier = self.earlier.lock().clone();
        earlier.retain(|node, runs| !runs.is_empty() && self.get(*node).is_some());
        earlier
    }

    /// Notifies of changes.
    pub fn watch(&self) -> watch::Receiver<()> {
        self.changed.subscribe()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_count_of_addresses_follows_each_change() {
        let entry =
            |node, addr: &str| NodeEntry { node: NodeId(node), addr: addr.into(), process: ProcessId(1) };
        let directory = NodeDirectory::new([entry(1, "a"), entry(2, "b"), entry(3, "b")], EarlierRuns::new());
        assert_eq!(directory.address_count(&BTreeSet::new()), 2);
        directory.learn([entry(4, "c")]);
        assert_eq!(directory.address_count(&BTreeSet::new()), 3);
        directory.remove(NodeId(1));
        assert_eq!(directory.address_count(&BTreeSet::new()), 2);
        assert_eq!(directory.address_count(&BTreeSet::from([NodeId(4)])), 1);
    }

    #[test]
    fn earlier_runs_are_reported_until_a_later_one_confirms() {
        let entry = |process| NodeEntry { node: NodeId(1), addr: String::new(), process: ProcessId(process) };
        let before_restart = NodeDirectory::new([1, 2, 3].map(entry), EarlierRuns::new());
        let directory = NodeDirectory::new(before_restart.all(), before_restart.earlier_runs());
        assert_eq!(directory.report(&entry(3)), [3, 1, 2].map(entry));
        directory.confirm(&entry(2));
        assert_eq!(directory.report(&entry(3)), [3, 2].map(entry));
        directory.confirm(&entry(3));
        assert!(directory.earlier_runs().is_empty());
        directory.learn((4..1000).map(entry));
        let report = directory.report(&entry(999));
        assert_eq!((report.len(), &report[1]), (1 + EARLIER_RUNS_MAX, &entry(3)));
        assert_eq!(report.last(), Some(&entry(998)));
    }

    #[test]
    fn the_entry_of_the_later_run_counts() {
        let entry = |addr: &str, process| NodeEntry {
            node: NodeId(1),
            addr: addr.to_owned(),
            process: ProcessId(process),
        };
        let directory = NodeDirectory::new([entry("a:1", 3)], EarlierRuns::new());
        let mut changes = directory.watch();
        directory.learn([entry("b:1", 2), entry("c:1", 3)]);
        assert!(!changes.has_changed().expect("open"));
        directory.learn([entry("d:1", 4)]);
        assert!(changes.has_changed().expect("open"));
        changes.mark_unchanged();
        assert_eq!(directory.all(), [entry("d:1", 4)]);
    }

    #[test]
    fn a_forgotten_node_is_listed_again_when_it_returns() {
        let entry =
            |process| NodeEntry { node: NodeId(1), addr: "a:1".to_owned(), process: ProcessId(process) };
        let directory = NodeDirectory::new([entry(3)], EarlierRuns::new());
        directory.forget(NodeId(1), ProcessId(3));
        directory.learn([entry(3)]);
        assert_eq!(directory.all(), []);
        directory.learn([entry(4)]);
        assert_eq!(directory.all(), [entry(4)]);
        directory.forget(NodeId(1), ProcessId(4));
        directory.met(entry(4));
        assert_eq!(directory.all(), [entry(4)]);
        directory.forget(NodeId(1), ProcessId(4));
        directory.recall(NodeId(1));
        assert_eq!(directory.all(), [entry(4)]);
        directory.remove(NodeId(1));
        directory.forget(NodeId(1), ProcessId(4));
        directory.recall(NodeId(1));
        directory.learn([entry(5)]);
        assert_eq!(directory.all(), []);
        assert!(directory.is_removed(NodeId(1)));
    }
}
