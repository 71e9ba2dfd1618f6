//! Clean-up after abandoned transactions, for nodes that find undecided intents (T5) or old records (T5a) in their
//! ranges.

use std::collections::BTreeMap;
use std::time::Duration;

use base::{Key, Span, Timestamp, TxnId};
use proto::{ClearSpanRequest, Decision, Intent, KvError, RecordRequest, Request, TxnRecord};

use crate::coordinator::Coordinator;
use crate::error::Error;
use crate::push::{PushError, Waiter};

impl Coordinator {
    /// Decides the abandoned transactions among the owners of these intents, and resolves their intents. Intents of
    /// pending transactions stay. Returns how many were resolved.
    ///
    /// # Errors
    /// The first error of the KV layer, after all were tried.
    pub async fn recover_intents(&self, intents: Vec<(Key, Intent)>) -> Result<u64, Error> {
        // The waiter is the youngest of all, and waits for no other transaction.
        let waiter = Waiter { txn: self.fresh_ref(self.clock.wait_now().await?), older_max: Duration::ZERO };
        let mut owners: BTreeMap<(TxnId, u32), (Intent, Vec<Key>)> = BTreeMap::new();
        for (key, intent) in intents {
            let id = (intent.txn.id, intent.number);
            owners.entry(id).or_insert_with(|| (intent, Vec::new())).1.push(key);
        }
        let (mut recovered, mut failure) = (0, None);
        for (intent, keys) in owners.into_values() {
            let count = keys.len() as u64;
            match self.push_one(&intent, keys, &waiter).await {
                Ok(()) => recovered += count,
                Err(PushError::Blocked { .. }) => {}
                Err(error) => failure = failure.or(Some(error)),
            }
        }
        match failure {
            Some(error) => Err(error.into_error(Timestamp::ZERO)),
            None => Ok(recovered),
        }
    }

    /// Removes a record, once all intents that depend on it are resolved. The caller has read the record, and knows
    /// that the longest deadline of a commit has passed since its `birth`. The range makes sure that the record
    /// cannot be created again (T5a). Returns whether it was removed.
    ///
    /// # Errors
    /// If the KV layer cannot do it now.
    pub async fn collect_record(&self, anchor: Key, txn: TxnId, record: TxnRecord) -> Result<bool, Error> {
        let collected = match &record {
            // No reader has recovered this transaction, and its coordinator's deadline has passed. Decide it now; the
            // record is removed at a later call.
            TxnRecord::Staging { birth, .. } => {
                self.decide(txn, &anchor, *birth).await.map_err(|e| e.into_error(Timestamp::ZERO))?;
                return Ok(false);
            }
            TxnRecord::Committed { commit_ts, spans, .. } => {
                self.resolve_spans(txn, spans, Decision::Committed(*commit_ts)).await
            }
            // A transaction that still meets one of its intents learns from the threshold that it is aborted.
            TxnRecord::Aborted { .. } => Ok(()),
        };
        let removed = match collected {
            Ok(()) => {
                let request = RecordRequest { txn, anchor, expect: Some(record), new: None };
                self.send_idempotent(Request::Record(request)).await.map(|_| true)
            }
            Err(error) => Err(error),
        };
        match removed {
            // The record is too young to be removed.
            Err(KvError::RecordMismatch(_)) => Ok(false),
            removed => removed.map_err(|e| PushError::Kv(e).into_error(Timestamp::ZERO)),
        }
    }

    /// Removes everything in a span that no transaction reading at or above `read_below` uses. Reads below that are
    /// refused from now on. Transactions with intents in the span are pushed first.
    ///
    /// # Errors
    /// If such a transaction stays pending for too long, or the KV layer cannot do it now.
    pub async fn clear_span(&self, span: Span, read_below: Timestamp) -> Result<(), Error> {
        let waiter =
            Waiter { txn: self.fresh_ref(self.clock.wait_now().await?), older_max: self.settings.wait_max };
        loop {
            let request = Request::ClearSpan(ClearSpanRequest { span: span.clone(), read_below });
            let failure = match self.send_idempotent(request).await {
                Ok(_) => return Ok(()),
                Err(KvError::Intents(intents)) => match self.push(intents, &waiter).await {
                    Ok(()) => continue,
                    Err(error) => error,
                },
                Err(error) => PushError::Kv(error),
            };
            return Err(failure.into_error(Timestamp::ZERO));
        }
    }
}
