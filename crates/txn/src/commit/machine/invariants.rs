//! The invariants that a coordinator checks before it commits, resolves intents or reports a failure.
//!
//! The checks rest on the answers of the ranges, not on the state of the machine. After a violation the coordinator
//! decides nothing more: a client that still waits is told that the outcome is unknown, and recovery decides the
//! transaction from its record.

use base::invariant::Violation;
use base::{Timestamp, check_invariant};
use proto::{Decision, KvError, Response, TxnRecord};

use super::Machine;
use crate::commit::{Command, Outcome, Sent};
use crate::error::Error;

/// What the ranges have confirmed to a coordinator.
#[derive(Default)]
pub(super) struct Confirmations {
    /// The durable decision about the transaction.
    decision: Option<Decision>,
    /// The timestamp of the last validation of the whole read set.
    validated_ts: Option<Timestamp>,
}

impl Machine {
    /// Notes what an answer confirms, before the machine acts on it.
    pub(super) fn note_confirmation(&mut self, sent: Sent, answer: &Result<Response, KvError>) {
        let command = self.current.get(&sent).map(|(command, _)| command);
        match (command, answer) {
            (Some(Command::Validate { all: true, at }), Ok(_)) => self.confirmed.validated_ts = Some(*at),
            (Some(Command::Record { new: record, .. }), Ok(_))
            | (_, Err(KvError::RecordMismatch(Some(record)))) => {
                self.confirmed.decision = match record {
                    TxnRecord::Committed { commit_ts, .. } => Some(Decision::Committed(*commit_ts)),
                    TxnRecord::Aborted { .. } => Some(Decision::Aborted),
                    TxnRecord::Staging { .. } => self.confirmed.decision,
                };
            }
            (_, Ok(Response::Committed(commit_ts)) | Err(KvError::AlreadyCommitted(commit_ts))) => {
                self.confirmed.decision = Some(Decision::Committed(*commit_ts));
            }
            _ => {}
        }
    }

    /// T4: all parts have their intents at or below the commit timestamp.
    pub(super) fn check_prepared(&self) -> Result<(), Violation> {
        let (prepared, prepare_ts) = self.prepared;
        let parts = self.plan.parts.len();
        check_invariant!(
            prepared >= parts && prepare_ts <= self.commit_ts,
            "T4: {} commits at {} with {prepared} of {parts} parts prepared up to {prepare_ts}",
            self.setup.txn.id,
            self.commit_ts
        )
    }

    /// T2 and T4, before a change of the record that commits the transaction.
    pub(super) fn check_may_commit(&self) -> Result<(), Violation> {
        self.check_prepared()?;
        check_invariant!(
            !self.plan.reads || self.confirmed.validated_ts == Some(self.commit_ts),
            "T2: {} commits at {} without having validated its reads there",
            self.setup.txn.id,
            self.commit_ts
        )
    }

    /// T3: intents are resolved only according to a durable decision.
    pub(super) fn check_decided(&self, decision: Decision) -> Result<(), Violation> {
        check_invariant!(
            self.confirmed.decision == Some(decision),
            "T3: {} resolves its intents as {decision:?} before that is durable",
            self.setup.txn.id
        )
    }

    /// T11: once a prepare was sent, only a durable ABORTED allows a failure or another attempt.
    pub(super) fn check_outcome(&self, outcome: &Outcome) -> Result<(), Violation> {
        let may_have_committed =
            matches!(outcome, Outcome::Committed(_) | Outcome::Failed(Error::Unknown { .. }));
        check_invariant!(
            may_have_committed || !self.has_intents() || self.confirmed.decision == Some(Decision::Aborted),
            "T11: {} counts as aborted before that is durable",
            self.setup.txn.id
        )
    }
}
