//! [`Answer`]: the way from the task of a commit to its client.

use tokio::sync::oneshot;

use crate::error::Error;
use crate::settle::SentCommit;
use crate::transaction::Committed;

/// Why an outcome is unknown if the task has panicked, or its node stops.
pub(super) const TASK_ENDED: &str = "the task of the commit ended without an answer";

/// The error for a commit that has ended before its first request. It has failed for certain.
pub(super) fn not_sent(why: String) -> Error {
    Error::Unavailable { waited: std::time::Duration::ZERO, why }
}

/// Tells the client the outcome once. An unknown one comes with what settles it, also if the task is dropped.
pub(super) struct Answer {
    client: Option<oneshot::Sender<Result<Committed, Error>>>,
    /// The last plan that has begun. All earlier ones have failed for good.
    pub sent: Option<SentCommit>,
}

impl Answer {
    pub fn new() -> (Answer, oneshot::Receiver<Result<Committed, Error>>) {
        let (client, received) = oneshot::channel();
        (Answer { client: Some(client), sent: None }, received)
    }

    pub fn send(&mut self, mut result: Result<Committed, Error>) {
        if let Err(Error::Unknown { sent, why, .. }) = &mut result {
            match self.sent.take() {
                Some(plan) => *sent = Some(Box::new(plan)),
                None => result = Err(not_sent(std::mem::take(why))),
            }
        }
        if let Some(client) = self.client.take() {
            // The client may be gone. The outcome is the same.
            let _gone = client.send(result);
        }
    }
}

impl Drop for Answer {
    fn drop(&mut self) {
        if self.client.is_some()
            && let Some(txn) = self.sent.as_ref().map(|sent| sent.txn)
        {
            self.send(Err(Error::unknown(txn, TASK_ENDED)));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_commit_that_has_sent_nothing_has_no_unknown_outcome() {
        let (mut answer, mut received) = Answer::new();
        answer.send(Err(Error::unknown(base::TxnId(1), "the clock has failed")));
        assert!(matches!(received.try_recv(), Ok(Err(Error::Unavailable { .. }))));
    }
}
