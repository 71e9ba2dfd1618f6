//! [`Request`]: a session's request for a lock on a table, and [`Barrier`], its stored form.

use base::{NodeId, ProcessId};
use lock_waits::Mode;
use serde::{Deserialize, Serialize};

use crate::modes::conflict;

/// A request for a lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Request {
    /// Who asks.
    pub id: RequestId,
    /// The id of the table or view.
    pub table: u32,
    /// The mode.
    pub mode: Mode,
    /// Its place in the queue, which is the same at all nodes. It only decides who goes first.
    pub ticket: u64,
    /// It only holds back blocks: see [`SessionLocks::hold_back_blocks`](crate::SessionLocks::hold_back_blocks).
    pub spares_readers: bool,
}

/// The identity of a request. It is never used again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct RequestId {
    /// Its session.
    pub owner: Owner,
    /// Counts the requests of the process. 0 for a weak lock that was taken without a queue.
    pub number: u64,
}

/// A session. Its locks never conflict with each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Owner {
    /// Its gateway.
    pub node: NodeId,
    /// The run of that node's process.
    pub process: ProcessId,
    /// Its process id.
    pub pid: i32,
}

/// A strong lock as it is stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Barrier {
    /// The request that was granted.
    pub id: RequestId,
    /// The id of the table or view.
    pub table: u32,
    /// The mode.
    pub mode: Mode,
}

impl Request {
    pub(crate) fn is_before(&self, other: &Request) -> bool {
        (self.ticket, self.id) < (other.ticket, other.id)
    }

    pub(crate) fn barrier(&self) -> Barrier {
        Barrier { id: self.id, table: self.table, mode: self.mode }
    }
}

impl Barrier {
    /// Whether it keeps a session from this lock.
    pub fn stops(&self, owner: Owner, table: u32, mode: Mode) -> bool {
        self.table == table && self.id.owner != owner && conflict(self.mode, mode)
    }
}
