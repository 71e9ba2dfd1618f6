//! The kinds of spans, and the part of a statement's time that each one counts for.

use serde::{Deserialize, Serialize};

/// What a span measures. Nodes send it as its number, so new kinds go to the end, here and in `ALL`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "u8", into = "u8")]
pub enum Kind {
    /// A kind that only a newer node knows.
    Unknown,
    /// Text to syntax tree.
    Parse,
    /// Binding and planning.
    Plan,
    /// A transaction is retried after a conflict: the pause, and its earlier statements.
    Retry,
    /// A commit, until its outcome is known.
    Commit,
    /// A wait for a row lock, a latch, an advisory lock, or a transaction whose intent is in the way.
    LockWait,
    /// A call to another node, until its answer.
    Call,
    /// A call to another node that got no answer.
    UnansweredCall,
    /// A request at a replica.
    Request,
    /// A wait for a leaseholder, or for its lease.
    LeaseWait,
    /// A wait until the command of another request is applied.
    CommandWait,
    /// A command, from its proposal until it is applied.
    Propose,
    /// The leader writes an entry to its log, and syncs it.
    LogSync,
    /// From the entry's arrival in the leader's log until the leader begins to apply it.
    Quorum,
    /// The leader writes the effect of an entry to its data engine.
    Apply,
    /// Other work on files, such as the temporary files of a sort.
    File,
}

/// A part of a statement's time. A moment at which several are under way counts for the first of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Part {
    /// Parsing.
    Parse,
    /// Binding and planning.
    Plan,
    /// Waits for other transactions.
    LockWait,
    /// Writes and syncs.
    Disk,
    /// Waits for Raft.
    Replication,
    /// Evaluation at replicas, with their reads.
    Ranges,
    /// Calls to other nodes that got no answer.
    Unanswered,
    /// Messages between the gateway and other nodes.
    Network,
}

impl Part {
    pub(super) const COUNT: usize = Part::Network as usize + 1;
}

impl Kind {
    const ALL: [Kind; 16] = [
        Kind::Unknown,
        Kind::Parse,
        Kind::Plan,
        Kind::Retry,
        Kind::Commit,
        Kind::LockWait,
        Kind::Call,
        Kind::UnansweredCall,
        Kind::Request,
        Kind::LeaseWait,
        Kind::CommandWait,
        Kind::Propose,
        Kind::LogSync,
        Kind::Quorum,
        Kind::Apply,
        Kind::File,
    ];

    /// The name of the span in a trace.
    pub fn name(self) -> &'static str {
        match self {
            Kind::Unknown => "unknown",
            Kind::Parse => "sql.parse",
            Kind::Plan => "sql.plan",
            Kind::Retry => "txn.retry",
            Kind::Commit => "txn.commit",
            Kind::LockWait => "lock.wait",
            Kind::Call | Kind::UnansweredCall => "rpc.call",
            Kind::Request => "range.request",
            Kind::LeaseWait => "range.lease_wait",
            Kind::CommandWait => "range.command_wait",
            Kind::Propose => "raft.propose",
            Kind::LogSync => "raft.log_sync",
            Kind::Quorum => "raft.quorum",
            Kind::Apply => "raft.apply",
            Kind::File => "file.io",
        }
    }

    /// The part that its time counts for.
    pub fn part(self) -> Option<Part> {
        Some(match self {
            Kind::Unknown | Kind::Retry | Kind::Commit => return None,
            Kind::Parse => Part::Parse,
            Kind::Plan => Part::Plan,
            Kind::LockWait => Part::LockWait,
            Kind::LogSync | Kind::Apply | Kind::File => Part::Disk,
            Kind::LeaseWait | Kind::CommandWait | Kind::Propose | Kind::Quorum => Part::Replication,
            Kind::Request => Part::Ranges,
            Kind::UnansweredCall => Part::Unanswered,
            Kind::Call => Part::Network,
        })
    }
}

impl From<u8> for Kind {
    fn from(number: u8) -> Kind {
        Kind::ALL.get(usize::from(number)).copied().unwrap_or(Kind::Unknown)
    }
}

impl From<Kind> for u8 {
    fn from(kind: Kind) -> u8 {
        kind as u8
    }
}
