//! Checks, for the simulator, that the leases of a range do not overlap (T7, T7a).
//!
//! A new leaseholder writes above its low-water mark. So when it begins, no leaseholder of an earlier term may still be
//! able to serve a timestamp above that mark. Clients would notice an overlap only if one read at the old leaseholder
//! and another wrote at the new one, both within a fraction of a second.
//!
//! The checker sees all nodes of the current thread. It exists only in builds with debug assertions.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use base::{GroupId, NodeId};
use range::Proposer;

use super::{Incarnation, Replica};

#[derive(Default)]
struct Leases {
    /// The replicas that have led each Raft group.
    leaders: BTreeMap<GroupId, BTreeMap<NodeId, Weak<Replica>>>,
    overlap: Option<String>,
}

thread_local! {
    static LEASES: RefCell<Option<Leases>> = const { RefCell::new(None) };
}

/// Starts to watch this thread.
pub fn watch() {
    LEASES.set(Some(Leases::default()));
}

/// The first overlap since the last call. It is a violation unless a clock was wrong by more than `--max-offset`.
pub fn take_overlap() -> Option<String> {
    LEASES.with_borrow_mut(|leases| leases.as_mut()?.overlap.take())
}

/// Compares a new incarnation of `replica` with those that other nodes still have.
pub(super) fn begins(replica: &Arc<Replica>, new: &Incarnation) {
    LEASES.with_borrow_mut(|leases| {
        let Some(Leases { leaders, overlap }) = leases else { return };
        let leaders = leaders.entry(replica.id).or_default();
        leaders.insert(replica.shared.node, Arc::downgrade(replica));
        for other in leaders.values().filter_map(Weak::upgrade) {
            compare(&other, replica, new, overlap);
        }
    });
}

/// Compares the renewed lease of `replica` with the incarnations of later terms.
pub(super) fn renewed(replica: &Replica) {
    LEASES.with_borrow_mut(|leases| {
        let Some(Leases { leaders, overlap }) = leases else { return };
        let Some(leaders) = leaders.get(&replica.id) else { return };
        for other in leaders.values().filter_map(Weak::upgrade) {
            if let Some(new) = other.incarnation() {
                compare(replica, &other, &new, overlap);
            }
        }
    });
}

/// Notes an overlap if `earlier` leads in a term before that of `new`, which is an incarnation of `later`.
fn compare(earlier: &Replica, later: &Replica, new: &Incarnation, overlap: &mut Option<String>) {
    let Some(old) = earlier.incarnation().filter(|old| old.term < new.term) else { return };
    // The memory of a simulated process can outlive it.
    let is_running = earlier.tasks.lock().iter().any(|task| !task.is_finished());
    if is_running && Proposer::lease_covers(&*old.proposer, new.low_water_mark.next()) {
        overlap.get_or_insert(format!(
            "{} leads {} and may write above {}, where {} may still serve reads under its lease (T7a)",
            later.shared.node, later.id, new.low_water_mark, earlier.shared.node
        ));
    }
}
