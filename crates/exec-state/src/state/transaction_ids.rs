//! [`TransactionIds`]: the numbers by which SQL knows transactions, in txid_current() and xmin.
//!
//! A node makes them without asking another one:
//!
//! ```text
//!   32 bits: the period · a zero · 19 bits: the tick in the period · 12 bits: the node, plus the period
//! ```
//! A tick is 4 µs, counted from 2000, and increases at each node. The low 32 bits are xmin. The period is added to the
//! node so that xmin does not repeat in each one. The zero keeps it an `integer`, as applications are used to.

use std::sync::atomic::{AtomicU64, Ordering};

use base::version::Version;

use super::StatementSession;
use crate::node::Node;

const NODE_BITS: u32 = 12;
const TICK_BITS: u32 = 19;
const TICK_MICROS: u64 = 4;

/// The ids of a session's transaction and of its savepoints. Each is assigned when it is first needed.
#[derive(Default)]
pub(crate) struct TransactionIds {
    /// The ids that the transaction has got, in order. A retry gets the same: the client may have seen them.
    drawn: Vec<u64>,
    /// How many of them this attempt has used. The first is that of the transaction itself.
    used: usize,
    /// One for each savepoint.
    savepoints: Vec<Option<u64>>,
}

impl TransactionIds {
    /// Another attempt begins.
    pub fn rewind(&mut self) {
        self.used = 0;
        self.savepoints.clear();
    }

    /// The transaction has ended.
    pub fn clear(&mut self) {
        self.rewind();
        self.drawn.clear();
    }

    /// The savepoint at this position is set, or rolled back to. Rows that are written from now on get a new xmin.
    pub fn enter(&mut self, at: usize) {
        self.savepoints.resize(at, None);
        self.savepoints.push(None);
    }

    /// The savepoint at this position is released.
    pub fn leave(&mut self, at: usize) {
        self.savepoints.truncate(at);
    }

    fn draw(&mut self, node: &Node) -> u64 {
        if self.used == self.drawn.len() {
            self.drawn.push(new_id(&node.transaction_ticks, node.now(), node.coordinator.node().0));
        }
        self.used += 1;
        self.drawn[self.used - 1]
    }

    fn of_transaction(&mut self, node: &Node) -> u64 {
        if self.used == 0 { self.draw(node) } else { self.drawn[0] }
    }

    fn of_savepoint(&mut self, node: &Node) -> u64 {
        let outermost = self.of_transaction(node);
        let Some(innermost) = self.savepoints.pop() else { return outermost };
        let id = innermost.unwrap_or_else(|| self.draw(node));
        self.savepoints.push(Some(id));
        id
    }
}

/// An id that no node has made before. `ticks`: the last time that this node has used.
fn new_id(ticks: &AtomicU64, now: i64, node: u64) -> u64 {
    ticks.fetch_max(now.max(0).cast_unsigned() / TICK_MICROS, Ordering::Relaxed);
    loop {
        let tick = ticks.fetch_add(1, Ordering::Relaxed);
        let (period, tick) = (tick >> TICK_BITS, tick % (1 << TICK_BITS));
        let id = (period << 32) | (tick << NODE_BITS) | (node.wrapping_add(period) % (1 << NODE_BITS));
        if id as u32 > catalog::FROZEN_XMIN {
            return id;
        }
    }
}

impl StatementSession {
    /// txid_current()
    pub(crate) fn transaction_id(&self) -> u64 {
        self.shared.transaction_ids.lock().of_transaction(&self.node)
    }

    /// The same, if the transaction has written or has asked for its id.
    pub(crate) fn assigned_transaction_id(&self) -> Option<u64> {
        let is_assigned = self.has_written || self.shared.transaction_ids.lock().used > 0;
        is_assigned.then(|| self.transaction_id())
    }

    /// The xmin of the rows that are written now.
    pub(crate) fn written_xmin(&self) -> u32 {
        self.shared.transaction_ids.lock().of_savepoint(&self.node) as u32
    }

    /// The same, if rows are stored with it.
    pub fn stored_xmin(&self) -> Option<u32> {
        self.node.version.is_active(Version::RELEASE_0_3).then(|| self.written_xmin())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_differ_between_nodes_and_grow_while_a_clock_goes_back() {
        let (one, two, now) = (AtomicU64::new(0), AtomicU64::new(0), 1 << 49);
        let first = new_id(&one, now, 1);
        assert_ne!(first, new_id(&two, now, 2));
        assert!(new_id(&one, now - 1000, 1) > first);
        assert!(new_id(&two, now + 1000, 2) > first);
    }

    #[test]
    fn xmin_is_an_ordinary_integer_and_does_not_repeat_in_each_period() {
        let xmin = |now: i64| new_id(&AtomicU64::new(0), now, 1) as u32;
        let (start, period) = (1 << 49, 1 << 21);
        for now in (start..start + 2 * period).step_by(1 << 16) {
            assert!((3..1 << 31).contains(&xmin(now)));
            assert_ne!(xmin(now), xmin(now + period));
        }
    }
}
