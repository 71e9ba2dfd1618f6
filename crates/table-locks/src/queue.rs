//! [`Queue`]: the requests for one table, as one node knows them. It has no I/O.
//!
//! It has all requests of the node's own sessions, and the strong requests of other nodes (*gates*). A strong request
//! is granted when each other node has *passed* its gate, and then its own node finds nothing in its way.
//!
//! Two strong requests that conflict are never both granted, whatever their tickets are. The later one is granted only
//! while its node does not have the earlier one. If that arrives afterwards, it finds a holder there.

use lock_waits::Mode;

use crate::modes::{conflict, is_weak};
use crate::request::{Owner, Request, RequestId};

/// The requests for one table.
#[derive(Clone, Default)]
pub(crate) struct Queue {
    entries: Vec<Entry>,
}

/// A request in a queue.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Entry {
    pub request: Request,
    /// Its session is at this node.
    pub is_local: bool,
    /// For a gate: this node has passed it, so it may have been granted.
    pub is_granted: bool,
}

impl Queue {
    pub fn entries(&self) -> &[Entry] {
        &self.entries
    }

    pub fn get(&self, id: RequestId) -> Option<&Entry> {
        self.entries.iter().find(|entry| entry.request.id == id)
    }

    pub fn push(&mut self, entry: Entry) {
        self.entries.push(entry);
    }

    pub fn remove(&mut self, which: impl Fn(&Entry) -> bool) {
        self.entries.retain(|entry| !which(entry));
    }

    /// Whether it has only weak locks that are granted. Their sessions know these, so it is not needed any more.
    pub fn is_idle(&self) -> bool {
        self.entries.iter().all(|entry| entry.is_granted && is_weak(entry.request.mode))
    }

    /// Grants a request, or passes a gate, if nothing is in its way.
    pub fn try_grant(&mut self, id: RequestId) -> bool {
        let Some(at) = self.entries.iter().position(|entry| entry.request.id == id) else { return false };
        let entry = self.entries[at];
        let is_free = entry.is_granted || self.blockers(&entry).next().is_none();
        self.entries[at].is_granted = is_free;
        is_free
    }

    /// What is in the way of a request at this node.
    pub fn blockers(&self, of: &Entry) -> impl Iterator<Item = &Entry> {
        let request = of.request;
        self.entries.iter().filter(move |other| {
            if other.request.id.owner == request.id.owner || !conflict(other.request.mode, request.mode) {
                return false;
            }
            let is_earlier = other.request.is_before(&request);
            match (other.is_local && other.is_granted, is_weak(request.mode)) {
                (true, _) => true,
                // A strong request is sent to the node of a gate, which knows whether that was granted.
                (false, false) => is_earlier && !self.is_weak_behind(other, request.id.owner),
                (false, true) => (is_earlier || other.is_granted) && !self.waits_for(other, request.id.owner),
            }
        })
    }

    /// Whether all that is in the way of a request spares readers.
    pub fn is_only_held_back(&self, id: RequestId) -> bool {
        self.get(id).is_some_and(|entry| self.blockers(entry).all(|other| other.request.spares_readers))
    }

    /// Whether a request is weak, and waits behind one of this session. That session's next request goes before it.
    /// Tickets cannot say so: a weak request is known only at its own node.
    fn is_weak_behind(&self, entry: &Entry, owner: Owner) -> bool {
        let is_in_way = |own: &Entry| {
            own.request.id.owner == owner
                && conflict(own.request.mode, entry.request.mode)
                && (own.is_granted || own.request.is_before(&entry.request))
        };
        is_weak(entry.request.mode) && self.entries.iter().any(is_in_way)
    }

    /// Whether a request cannot be granted before this local session has ended.
    fn waits_for(&self, entry: &Entry, owner: Owner) -> bool {
        self.held_by(owner).any(|held| conflict(held, entry.request.mode))
    }

    fn held_by(&self, owner: Owner) -> impl Iterator<Item = Mode> {
        let held = self.entries.iter().filter(move |it| it.is_granted && it.request.id.owner == owner);
        held.map(|entry| entry.request.mode)
    }

    /// The first request that waits for a lock of this local session, apart from those of some sessions. As in
    /// PostgreSQL, the session's next request goes before it: behind it, they would wait for each other.
    pub fn first_waiting_for(&self, owner: Owner, except: &[Owner]) -> Option<Request> {
        let held: Vec<Mode> = self.held_by(owner).collect();
        let waiting = self.entries.iter().map(|entry| entry.request).filter(|request| {
            request.id.owner != owner
                && !except.contains(&request.id.owner)
                && held.iter().any(|held| conflict(*held, request.mode))
        });
        waiting.min_by_key(|request| (request.ticket, request.id))
    }
}
