//! A forwarded commit: one call has the validations of a commit, and the commands that may follow only if all of them
//! succeed (W1, W2 in docs/internals/round-trips.md).

use base::GroupId;
use serde::{Deserialize, Serialize};

use crate::error::KvError;
use crate::kv::{Request, Response};

/// The requests of a forwarded commit, each with its range. One node is thought to lead all of them.
#[derive(Clone, Debug)]
pub struct ForwardedCommit {
    /// The validations.
    pub validations: Vec<(GroupId, Request)>,
    /// The one-range commit, or the prepares.
    pub commands: Vec<(GroupId, Request)>,
}

/// What became of a forwarded commit.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum ForwardOutcome {
    /// No command was or will be sent. Nothing is known about the reads.
    Declined,
    /// A validation has failed. No command was or will be sent.
    Refused(KvError),
    /// All validations have succeeded. These are the answers to the commands, in their order.
    Answered(Vec<Result<Response, KvError>>),
    /// The answer was lost. The commands may have been sent, or may still be, but only after all validations.
    Lost,
}
