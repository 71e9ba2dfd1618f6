//! Promises: how reads pass the intents of an open commit, which may last for minutes (A6).
//!
//! ```text
//!   read at t ──► meets the intents ──► their coordinator: "will you commit above t?" ── yes ──► read again, without them
//!                                                                                     └─ no ───► `Intents`
//! ```
//!
//! A promise serves one request. It was given after that request began, and before the commit was decided. So no client
//! had learnt of the commit when the reader began, and the uncertainty interval does not matter. For a later request with
//! a slower clock that would not hold.

use base::{Key, Timestamp, TxnId};
use proto::{Intent, KvError, LockWait, ReadOptions};
use storage::Reader;

use crate::settings::Settings;

/// The promises that one request has got.
#[derive(Default)]
pub(crate) struct Promises {
    txns: Vec<TxnId>,
    /// These transactions commit above this.
    above: Timestamp,
}

impl Promises {
    /// Whether a read at `read_ts` passes any intents.
    pub(crate) fn cover(&self, read_ts: Timestamp) -> bool {
        !self.txns.is_empty() && read_ts <= self.above
    }

    /// The reader for a read at `read_ts`.
    pub(crate) fn pass(&self, reader: Reader, read_ts: Timestamp) -> Reader {
        if self.cover(read_ts) { reader.passing(&self.txns) } else { reader }
    }

    /// Asks the open commits among the owners of these intents to commit above `above`. Returns whether there are new
    /// ones, and all have promised it.
    pub(crate) async fn ask(
        &mut self,
        settings: &Settings,
        intents: &[(Key, Intent)],
        above: Timestamp,
    ) -> bool {
        if above > self.above {
            *self = Promises { txns: Vec::new(), above };
        }
        let known = self.txns.len();
        for (_, intent) in intents.iter().filter(|(_, intent)| intent.is_open()) {
            if !self.txns.contains(&intent.txn.id) {
                if !settings.coordinators.promise(intent.txn.clone(), self.above).await {
                    return false;
                }
                self.txns.push(intent.txn.id);
            }
        }
        self.txns.len() > known
    }

    /// Whether a read that has got this answer can pass the intents if it is repeated. A read that waits for locks does
    /// not ask: it would meet the intents again under its locks.
    pub(crate) async fn allow_another<T: Sync>(
        &mut self,
        settings: &Settings,
        read: &ReadOptions,
        answer: &Result<T, KvError>,
    ) -> bool {
        match answer {
            Err(KvError::Intents(intents))
                if read.lock.is_none_or(|lock| lock.wait == LockWait::SkipLocked) =>
            {
                Box::pin(self.ask(settings, intents, read.read_ts)).await
            }
            _ => false,
        }
    }
}
