//! Executes the operations that expressions wait for.
//!
//! The evaluation of expressions cannot wait. A `nextval` without a reserved value, for example, records what it needs
//! ([`AsyncOperation`]) and fails. The caller then does that ([`StatementSession::perform`]) and evaluates the row
//! again, with the same values for the calls that have succeeded.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use advisory_locks::{Call, SessionHandle, WaitLimits};
use datum::Result;
use futures::future::BoxFuture;

use super::{AsyncOperation, StatementSession};
use crate::basics::api::Severity;
use crate::basics::planted::{self, Bug};
use crate::node::sequence::{SequenceState, set_everywhere};
use crate::session::read_only::refused_on_stale_snapshot;

impl StatementSession {
    /// Executes the operation that an expression waits for.
    pub fn perform(&self, operation: AsyncOperation) -> BoxFuture<'_, Result<()>> {
        // Boxed, or each crate that evaluates expressions would compile all operations again.
        Box::pin(self.do_operation(operation))
    }

    async fn do_operation(&self, operation: AsyncOperation) -> Result<()> {
        match operation {
            AsyncOperation::Next(id) => self.fetch_value(id).await,
            AsyncOperation::Set(id, last, called) => {
                let sequence = self.present_sequence(id).await?;
                self.taken_values.lock().retain(|(of, _)| *of != sequence.counter);
                let state = SequenceState { last, called };
                // No other node has values of the session's temporary sequences.
                if Some(sequence.schema) == self.shared.temporary() {
                    self.node.sequences.set(sequence.counter, state).await?;
                } else {
                    set_everywhere(&self.node, sequence.counter, state).await?;
                }
                self.recorded.note_set(self.setval_key(self.seen_sequence(id)?), last, called);
                Ok(())
            }
            // It needs the transaction: see `eval_rows`.
            AsyncOperation::Routine => {
                Err(datum::Error::unsupported("a user-defined function in this place"))
            }
            AsyncOperation::LockSequence(_) => {
                Err(datum::Error::unsupported("a wait for a sequence in this place"))
            }
            AsyncOperation::LargeObject => Err(datum::Error::unsupported("a large object in this place")),
            AsyncOperation::CheckRoutine => {
                Err(datum::Error::unsupported("a check of a routine in this place"))
            }
            AsyncOperation::Message => Err(datum::Error::unsupported("a message in this place")),
            AsyncOperation::ExactlyOnce => {
                Err(datum::Error::unsupported("an idempotency key or a handle in this place"))
            }
            AsyncOperation::Publisher => Box::pin(self.call_publisher()).await,
            AsyncOperation::Advisory(call) => self.do_advisory(call).await,
            AsyncOperation::Signal(pid, signal) => {
                let found = self.may_signal(pid, signal).await? && self.node.signal(pid, signal).await;
                self.recorded.note_signalled(pid, signal, found);
                Ok(())
            }
            AsyncOperation::ResetStatements(filter) => {
                let missing = self.node.reset_statements(filter).await;
                self.warn_of(&missing, "its statistics may not be reset");
                self.recorded.note_reset(filter);
                Ok(())
            }
            AsyncOperation::ChangePin(change) => Box::pin(self.do_change_pin(change)).await,
            AsyncOperation::Measure(measurement) => Box::pin(self.measure(measurement)).await,
            AsyncOperation::ResetCounters(relation) => Box::pin(self.do_reset_counters(relation)).await,
            AsyncOperation::Look(id) => {
                let sequence = self.present_sequence(id).await?;
                self.recorded.note_looked(id, self.node.sequences.state(&sequence).await?);
                Ok(())
            }
            AsyncOperation::Sleep(time) => {
                tokio::select! {
                    () = tokio::time::sleep(time) => {}
                    error = self.cancel.stopped() => return Err(error),
                }
                self.recorded.note_slept(time);
                Ok(())
            }
        }
    }

    /// Executes an advisory lock call that a row waits for.
    async fn do_advisory(&self, call: Call) -> Result<()> {
        // CO4: after the cut the lock could be had, but the snapshot lacks what its earlier holders have written.
        let is_stale = self.snapshot.as_ref().is_some_and(|it| it.is_stale.load(Ordering::Relaxed));
        if is_stale && matches!(call, Call::Lock { .. }) && !planted::on(Bug::StaleTakesLock) {
            return Err(refused_on_stale_snapshot());
        }
        let lock_timeout = self.shared.rare_settings().lock_timeout;
        let limits = WaitLimits { since: self.node.now(), lock_timeout };
        let session: Arc<dyn SessionHandle> = Arc::new(self.shared.cancel.clone());
        let called = self.shared.advisory.call(call, limits, &session).await;
        let (done, warning) = called.inspect_err(|error| self.shared.count_if_deadlock(error))?;
        if let Some(warning) = warning {
            self.shared.notice(Severity::Warning, warning);
        }
        self.recorded.note_advised(call, done);
        Ok(())
    }
}
