//! [`DeferredCommitRequest`]: a commit that updates rows at their newest versions (G4 in docs/internals/counters.md).

use std::sync::Arc;

use base::{Key, Span, Timestamp};
use serde::{Deserialize, Serialize};
use sql_eval::RowUpdate;

use crate::kv::CommitRequest;

/// A [`CommitRequest`] in which the leaseholder computes some of the values. The answer is that of a commit.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct DeferredCommitRequest {
    /// Its writes include the keys of `updates`, with values that only tell their size.
    pub commit: CommitRequest,
    /// In key order; those of one key in the order of their statements. If one of them changes no row or fails, the
    /// answer is a conflict at [`Timestamp::MAX`].
    pub updates: Vec<DeferredUpdate>,
    /// Set if the transaction has intents in other ranges. Their anchor is the first write key.
    pub record: Option<CommitRecord>,
}

/// One update of one row.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct DeferredUpdate {
    /// The row's key.
    pub key: Key,
    /// The change.
    #[serde(with = "crate::wire::message::own")]
    pub update: Arc<RowUpdate>,
}

/// The COMMITTED record that a [`DeferredCommitRequest`] writes, if the transaction has none (G6).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CommitRecord {
    /// Spans with intents.
    pub spans: Vec<Span>,
    /// The HLC at COMMIT.
    pub birth: Timestamp,
}
