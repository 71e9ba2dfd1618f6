//! [`Answer`]: the way from the task of a commit to its client.

use tokio::sync::oneshot;

use crate::error::Error;
use crate::settle::SentCommit;
use crate::transaction::Committed;

/// Why an outcome is unknown if the task has panicked, or its node stops.
pub(super) const TASK_ENDED: &str = "the task of the commit ended without an answer";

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
        if let Err(Error::Unknown { sent, .. }) = &mut result {
            *sent = self.sent.take().map(Box::new);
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
