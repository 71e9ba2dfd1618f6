//! [`Report`]: what one node knows about waits, and the other messages of the search for deadlocks.

use std::time::Duration;

use base::{NodeId, Timestamp, TxnId};
use serde::{Deserialize, Serialize};

use crate::lock::Lock;
use crate::mailbox::Verdict;

/// What one node knows about waits at one moment.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Report {
    /// The waits of its sessions, and those in the ranges that it leads.
    pub waits: Vec<Wait>,
    /// What it knows to block the sessions that the question names.
    pub blockers: Vec<(i32, Lock, Vec<Blocker>)>,
    /// The transactions of its sessions.
    pub owners: Vec<Owner>,
}

/// Asks a node for its [`Report`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Question {
    /// Sessions that wait, by process id. Holders of their locks may be at any node.
    pub sessions: Vec<(i32, Lock)>,
    /// Which blockers are wanted.
    pub extent: Extent,
    /// Report this transaction's wait too, although it has just failed in a deadlock.
    pub victim: Option<TxnId>,
}

/// Which blockers of a wait are wanted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Extent {
    /// Enough to find each cycle. Members of a queue that wait for the same as another one may be left out.
    Cycles,
    /// All, for people.
    All,
}

/// The reports of several nodes.
#[derive(Debug, Default)]
pub struct Answers {
    /// The reports.
    pub reports: Vec<(NodeId, Report)>,
    /// The nodes that have not answered in time.
    pub missing: Vec<NodeId>,
}

/// Who waits, or is waited for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Party {
    /// A session, by its process id.
    Session(i32),
    /// A transaction. If it has an [`Owner`], it counts as that session.
    Txn(TxnId),
}

/// One wait.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Wait {
    /// No other wait of the party at this node has had this number.
    pub id: u64,
    /// Who waits.
    pub party: Party,
    /// The start of its transaction's first attempt, or else of the wait.
    pub age: Timestamp,
    /// What it waits for.
    pub lock: Lock,
    /// What the node of the wait knows to block it.
    pub blockers: Vec<Blocker>,
}

/// One reason why a wait goes on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Blocker {
    /// Who is in the way.
    pub party: Party,
    /// How.
    pub hindrance: Hindrance,
    /// If two reports have the same number, the party was in the way all the time between them (K10).
    pub grant: u64,
}

/// How a party is in the way of a wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Hindrance {
    /// It holds a conflicting lock.
    Holds,
    /// It is earlier in a queue. It stands for the holders too, so to pass it would not help.
    Behind,
    /// It has an earlier request that has not been granted, and that the waiter could pass (K11).
    Queued,
}

/// A session that is not idle, and one of its transactions.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Owner {
    /// Its process id.
    pub pid: i32,
    /// The transaction, if it has begun one.
    pub txn: Option<TxnId>,
    /// The start of its transaction.
    pub age: Timestamp,
    /// Its deadlock_timeout. `None` if it runs no statement: then it waits for nothing, although a request of a
    /// cancelled statement may still be in a queue.
    pub patience: Option<Duration>,
}

/// A verdict on its way to the node of its wait.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ruling {
    /// [`Wait::id`]
    pub id: u64,
    /// [`Wait::party`]
    pub party: Party,
    /// What the wait must do.
    pub verdict: Verdict,
    /// The waits of the cycle, in case it outlasts a [`Verdict::Overtake`].
    pub cycle: String,
}
