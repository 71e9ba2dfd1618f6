//! Clean-up after abandoned transactions, for nodes that find undecided intents (T5) or old records (T5a) in their
//! ranges.

use std::collections::BTreeMap;
use std::time::Duration;

use base::{Key, Span, Timestamp, TxnId};
use futures::StreamExt as _;
use futures::future::join_all;
use proto::{
    ClearSpanRequest, Decision, Evidence, Intent, KvError, RecordRequest, RecoverRequest, Request, Response,
    Staged, TxnRecord,
};

use crate::coordinator::Coordinator;
use crate::error::Error;
use crate::intent_resolver::Cleanup;
use crate::planted::{self, Bug};
use crate::push::{PushError, Waiter};
use crate::transaction::by_piece;

/// The number of records that are prepared for their removal concurrently.
const PREPARED_AT_ONCE: usize = 32;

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

    /// Removes records, each once all intents that depend on it are resolved. Returns how many were removed; the others
    /// are left for a later call.
    ///
    /// The caller has read the records with their anchors, and knows that the longest deadline of a commit has passed
    /// since their births. The range makes sure that a record cannot be created again (T5a).
    ///
    /// The records of small transactions share their resolution requests. All removals are then sent at once, so they
    /// share log entries. The caller limits the number of records.
    pub async fn collect_records(&self, records: Vec<(Key, TxnId, TxnRecord)>) -> u64 {
        let mut preparing = futures::stream::iter(records)
            .map(|(anchor, txn, record)| self.prepare_removal(anchor, txn, record))
            .buffer_unordered(PREPARED_AT_ONCE);
        let mut removals = Vec::new();
        let mut cleanups = Vec::new();
        while let Some(prepared) = preparing.next().await {
            if let Some((removal, cleanup)) = prepared {
                removals.push(removal);
                cleanups.extend(cleanup);
            }
        }
        let unresolved = self.resolve_together(cleanups).await;
        // T5a: an intent that outlived its record would count as aborted.
        removals.retain(|removal| !unresolved.contains(&removal.txn));
        let removing = removals.into_iter().map(|removal| self.send_idempotent(Request::Record(removal)));
        let mut removed = 0;
        for answer in join_all(removing).await {
            match answer {
                Ok(_) => removed += 1,
                // The record is too young to be removed.
                Err(KvError::RecordMismatch(_)) => {}
                Err(error) => tracing::debug!(%error, "cannot remove an old transaction record yet"),
            }
        }
        removed
    }

    /// Returns the request that removes a record, and the resolutions that must succeed before it is sent. Returns
    /// `None` if the record must stay for now.
    async fn prepare_removal(
        &self,
        anchor: Key,
        txn: TxnId,
        record: TxnRecord,
    ) -> Option<(RecordRequest, Option<Cleanup>)> {
        let cleanup = match &record {
            // No reader has recovered this transaction. Decide it now; the record is removed at a later call.
            TxnRecord::Staging { birth, staged, .. } => {
                if *staged == Staged::Open && self.may_still_commit(txn, &anchor, *birth).await {
                    return None;
                }
                if let Err(error) = self.decide(txn, &anchor, *birth).await {
                    let error = error.into_error(Timestamp::ZERO);
                    tracing::debug!(%txn, %error, "cannot decide an old transaction yet");
                }
                return None;
            }
            TxnRecord::Committed { commit_ts, spans, .. } if spans.iter().all(Span::is_point) => {
                let keys: Vec<Key> = spans.iter().map(|span| span.start.clone()).collect();
                let pieces = by_piece(self, keys).await.into_iter();
                let spans = pieces
                    .map(|(piece, keys)| (piece, keys.into_iter().map(Span::point).collect()))
                    .collect();
                Some(Cleanup { txn, decision: Decision::Committed(*commit_ts), spans, bytes: 0 })
            }
            // A wider span can have many intents and cross ranges, so it shares no request.
            TxnRecord::Committed { commit_ts, spans, .. } => {
                if !self.resolve_or_leave(txn, spans, Decision::Committed(*commit_ts)).await {
                    return None;
                }
                None
            }
            // A transaction that still meets one of its intents learns from the threshold that it is aborted.
            TxnRecord::Aborted { .. } => None,
        };
        Some((RecordRequest { txn, anchor, expect: Some(record), new: None }, cleanup))
    }

    /// T5a: whether the coordinator of an old open commit may still work on it. The intent on the anchor names it. Without
    /// that intent, the first prepare has missed its deadline.
    async fn may_still_commit(&self, txn: TxnId, anchor: &Key, birth: Timestamp) -> bool {
        let number = Intent::OPEN_NUMBERS + crate::commit::machine::number(0);
        let request =
            RecoverRequest { txn, evidence: Evidence { key: anchor.clone(), number }, commit_ts: birth };
        match self.send_idempotent(Request::Recover(request)).await {
            Ok(Response::Recovered(Some(intent))) => {
                self.is_pending(&intent).await && !planted::on(Bug::CollectorAbortsOpenCommit)
            }
            Ok(_) => false,
            Err(_) => true,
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
