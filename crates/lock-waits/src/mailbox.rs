//! [`Mailbox`]: how a wait is told that it is part of a cycle.

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::sync::Notify;

use crate::report::Party;

/// What a wait must do to end a cycle.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Verdict {
    /// It fails with 40P01.
    Fail {
        /// The waits of the cycle, one in each line.
        detail: String,
    },
    /// It goes before a request that has not been granted (K11), and keeps waiting for the rest.
    Overtake {
        /// Whose request that is.
        party: Party,
    },
}

/// The verdict on one wait, until the waiter takes it.
#[derive(Default)]
pub struct Mailbox {
    verdict: Mutex<Option<Verdict>>,
    posted: Notify,
}

impl Mailbox {
    /// Wakes the waiter. Nothing replaces [`Verdict::Fail`].
    pub fn post(&self, verdict: Verdict) {
        let mut slot = self.verdict.lock();
        if !matches!(*slot, Some(Verdict::Fail { .. })) {
            *slot = Some(verdict);
        }
        self.posted.notify_one();
    }

    /// Waits for the next verdict. Cancel-safe.
    pub async fn next(&self) -> Verdict {
        loop {
            let verdict = self.verdict.lock().take();
            match verdict {
                Some(verdict) => return verdict,
                None => self.posted.notified().await,
            }
        }
    }
}
