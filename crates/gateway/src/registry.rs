//! [`Registry`]: the open connections. Limits their number and assigns the process ids that clients see.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use base::NodeId;
use base::env::Rng;
use base::map::HashSet;
use parking_lot::Mutex;

/// All connections of a gateway. Cheap to clone.
#[derive(Clone)]
pub struct Registry(Arc<Shared>);

struct Shared {
    node: NodeId,
    connections_max: usize,
    next: AtomicU32,
    rng: Rng,
    open: Mutex<HashSet<i32>>,
}

/// The entry of a connection in the registry. Dropping it removes the entry.
pub struct Entry {
    registry: Registry,
    /// The process id that the client knows.
    pub pid: i32,
    /// The secret that a cancel request must contain.
    pub secret: i32,
}

impl Registry {
    /// The registry of a node, for at most `connections_max` connections.
    pub fn new(node: NodeId, connections_max: usize, rng: Rng) -> Registry {
        let open = Mutex::new(HashSet::default());
        Registry(Arc::new(Shared { node, connections_max, next: AtomicU32::new(1), rng, open }))
    }

    /// Adds a connection; `None` if there are too many.
    pub fn enter(&self) -> Option<Entry> {
        self.enter_leaving(0)
    }

    /// The same, if `reserved` places stay free.
    pub fn enter_leaving(&self, reserved: usize) -> Option<Entry> {
        let shared = &*self.0;
        let secret = shared.rng.next_u64() as i32;
        let mut open = shared.open.lock();
        if open.len() >= shared.connections_max.saturating_sub(reserved) {
            return None;
        }
        let pid = loop {
            // The numbers repeat eventually, so skip those in use.
            let pid = exec::process_id(shared.node, shared.next.fetch_add(1, Ordering::Relaxed));
            if pid > 0 && !open.contains(&pid) {
                break pid;
            }
        };
        open.insert(pid);
        Some(Entry { registry: self.clone(), pid, secret })
    }

    /// The number of open connections.
    pub fn len(&self) -> usize {
        self.0.open.lock().len()
    }

    /// Whether there are no connections.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

impl Drop for Entry {
    fn drop(&mut self) {
        self.registry.0.open.lock().remove(&self.pid);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connections_are_limited() {
        let registry = Registry::new(NodeId(1), 2, Rng::new(1));
        let a = registry.enter().expect("free");
        let b = registry.enter().expect("free");
        assert_ne!(a.pid, b.pid);
        assert!(registry.enter().is_none());
        drop(a);
        assert!(registry.enter().is_some());
        assert_eq!(registry.len(), 1);
    }
}
