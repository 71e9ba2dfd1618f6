//! Intents of other transactions: asks the coordinator first, and then the transaction record. Waits for pending
//! transactions, and recovers abandoned ones (T5). CockroachDB calls this pushing a transaction.
//!
//! ```text
//!   intent ─► its coordinator, by (node, process) ── pending ──► wait for its end, for a limited time
//!                 │                                         then read again: mostly the outcome is known by then
//!                 │ abandoned, or no answer and no connection ("unknown" is not "aborted")
//!                 ▼
//!             its record
//!               COMMITTED, ABORTED ──────────────► resolve
//!               absent ──► write ABORTED if absent ─► resolve       (below the threshold: absent = ABORTED, T5a)
//!               STAGING open ──► write ABORTED                      (an open record never proves a commit)
//!               STAGING c ──► for each prepare in the evidence: if it is missing at c, make it impossible;
//!                             then COMMITTED if none is missing, else ABORTED, by compare-and-set
//! ```

use std::collections::BTreeMap;
use std::pin::pin;
use std::time::Duration;

use base::trace::{self, Kind};
use base::{Key, NodeId, Span, Timestamp, TxnId};
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use proto::{
    BoxFuture, Decision, Evidence, Intent, KvError, QueryRecordRequest, RecordRequest, RecoverRequest,
    Request, ResolveRequest, Response, RollCall, RosterPage, Staged, TxnRecord, TxnRef,
};

use crate::clock_wait::KnownRuns;
use crate::coordinator::Coordinator;
use crate::error::Error;
use crate::intent_waits::IntentWait;
use crate::planted::{self, Bug};

/// What a coordinator says about one of its transactions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Liveness {
    /// The transaction is pending.
    Live,
    /// It has committed, and waits for no other transaction. Its record may not say so yet.
    Committed,
    /// Abandoned: the process of its coordinator has ended, or does not know the transaction. It may have committed
    /// or not.
    Gone,
    /// The coordinator has not answered in time. This is how long there has been no connection to its node.
    Silent(Duration),
}

/// Asks the coordinators on other nodes.
pub trait Peers: Send + Sync + 'static {
    /// Asks the transaction's coordinator.
    fn liveness(&self, txn: TxnRef) -> BoxFuture<'_, Liveness>;

    /// Waits at the transaction's coordinator for its end, at most `bound`. Returns whether it has ended. `None`: the
    /// coordinator has not answered, or cannot be asked that.
    fn ended(&self, _txn: TxnRef, _bound: Duration) -> BoxFuture<'_, Option<bool>> {
        Box::pin(async { None })
    }

    /// The nodes that this one knows. `None`: another one may run transactions too.
    fn known_runs(&self) -> Option<KnownRuns> {
        None
    }

    /// Sends this node's clock to another node, and learns that node's clock from the answer. Returns its
    /// [`Peers::known_runs`] after the message had arrived. `None` also if it does not answer, or cannot be asked that.
    fn exchange_clocks(&self, _node: NodeId) -> BoxFuture<'_, Option<KnownRuns>> {
        Box::pin(async { None })
    }

    /// The nodes that can be reached now, including this one.
    fn live_nodes(&self) -> Vec<NodeId> {
        Vec::new()
    }

    /// Asks one of them for its roster. `None` if it does not answer in time.
    fn roll_call(&self, _node: NodeId, _call: RollCall) -> BoxFuture<'_, Option<RosterPage>> {
        Box::pin(async { None })
    }

    /// See [`Coordinator::connections`].
    fn connections(&self) -> u64 {
        0
    }
}

/// A transaction that has met an intent.
pub(crate) struct Waiter {
    pub txn: TxnRef,
    /// How long it waits for older transactions that have not committed. If it holds intents or locks, such a
    /// transaction may be waiting for it: this limit ends the cycle, and the younger one fails.
    pub older_max: Duration,
}

/// Why an intent still blocks.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum PushError {
    /// Its transaction is pending, and was not waited for, or not for long enough.
    Blocked { key: Key, owner: TxnId },
    /// The KV layer could not tell.
    Kv(KvError),
}

impl PushError {
    pub fn into_error(self, read_ts: Timestamp) -> Error {
        match self {
            PushError::Blocked { key, owner } => Error::Conflict { key, read_ts, blocker: Some(owner) },
            PushError::Kv(KvError::Unknown(why)) => Error::Unavailable { waited: Duration::ZERO, why },
            PushError::Kv(error) => Error::from_kv(error, TxnId::default(), read_ts, Duration::ZERO),
        }
    }
}

impl From<KvError> for PushError {
    fn from(error: KvError) -> PushError {
        PushError::Kv(error)
    }
}

/// Longer waits are logged.
const SLOW: Duration = Duration::from_secs(2);
/// An open commit is abandoned when there has been no connection to its coordinator for this long. Any other is
/// abandoned at once: recovery completes it, or it is cheap to run again.
const OPEN_OUTLIVES: Duration = Duration::from_millis(1500);
/// How long a read waits for an open commit before it tries again to get a promise.
const PROMISE_AGAIN: Duration = Duration::from_millis(100);

base::threshold! {
    /// A reader resolves at most this many intents key by key. For more, one request resolves the span around them.
    RESOLVE_POINTS_MAX: usize = 16, Count "txn.resolved_points", drawn 1..=4;
}

impl Coordinator {
    /// Waits for or recovers the transactions of these intents, so that `waiter` can go on.
    pub(crate) fn push<'a>(
        &'a self,
        intents: Vec<(Key, Intent)>,
        waiter: &'a Waiter,
    ) -> BoxFuture<'a, Result<(), PushError>> {
        // Boxed, or each crate that reads would compile all of the recovery again.
        Box::pin(self.push_owners(intents, waiter))
    }

    async fn push_owners(&self, intents: Vec<(Key, Intent)>, waiter: &Waiter) -> Result<(), PushError> {
        let mut owners: BTreeMap<(TxnId, u32), (Intent, Vec<Key>)> = BTreeMap::new();
        // A4: the waiter resolves only a few intents of an open commit. Their node then knows the decision for all.
        let few = self.settings.admission.bulk_keys() - 1;
        for (key, intent) in intents {
            let (is_open, number) = (intent.is_open(), intent.number);
            let id = (intent.txn.id, if is_open { Intent::OPEN_NUMBERS } else { number });
            let (first, keys) = owners.entry(id).or_insert_with(|| (intent, Vec::new()));
            if !is_open || (first.number == number && keys.len() < few) {
                keys.push(key);
            }
        }
        // Push all at once: the waiter then waits for the longest commit, and not for the sum.
        let pushing = owners.into_values().map(|(intent, keys)| async move {
            self.metrics.pushes.inc();
            self.push_one(&intent, keys, waiter).await
        });
        let mut pushing: FuturesUnordered<_> = pushing.collect();
        while let Some(pushed) = pushing.next().await {
            pushed?;
        }
        Ok(())
    }

    /// For a read that has got no promise: waits a moment if an open commit among these is pending. Returns whether there
    /// is one. Such a read does not fail, however long the commit takes.
    pub(crate) fn pause_for_open<'a>(
        &'a self,
        intents: &'a [(Key, Intent)],
        waiter: TxnId,
    ) -> BoxFuture<'a, bool> {
        Box::pin(async move {
            let Some((key, intent)) = intents.iter().find(|(_, intent)| intent.is_open()) else {
                return false;
            };
            let _listed =
                self.intent_waits.begin(IntentWait { waiter, owner: intent.txn.id, key: key.clone() });
            let is_pending = self.is_pending(intent).await;
            if is_pending {
                trace::within(Kind::LockWait, self.wait_for(intent, PROMISE_AGAIN)).await;
            }
            is_pending
        })
    }

    /// Whether the transaction of this intent is still in the hands of its coordinator.
    pub async fn is_pending(&self, intent: &Intent) -> bool {
        self.liveness(intent).await != Liveness::Gone
    }

    pub(crate) async fn push_one(
        &self,
        intent: &Intent,
        keys: Vec<Key>,
        waiter: &Waiter,
    ) -> Result<(), PushError> {
        let owner = &intent.txn;
        let liveness = self.liveness(intent).await;
        if liveness != Liveness::Gone {
            let blocked =
                || PushError::Blocked { key: keys.first().cloned().unwrap_or_default(), owner: owner.id };
            let younger = (owner.age, owner.id) > (waiter.txn.age, waiter.txn.id);
            let may_wait = younger || liveness == Liveness::Committed;
            let bound = if may_wait { self.settings.wait_max } else { waiter.older_max };
            if bound.is_zero() {
                return Err(blocked());
            }
            let _span = trace::span(Kind::LockWait);
            let key = keys.first().cloned().unwrap_or_default();
            let _listed = self.intent_waits.begin(IntentWait { waiter: waiter.txn.id, owner: owner.id, key });
            let mut waiting = pin!(self.wait_for(intent, bound));
            let ended = match tokio::time::timeout(SLOW, &mut waiting).await {
                Ok(ended) => ended,
                Err(_) => {
                    let txn = waiter.txn.id;
                    tracing::info!(%txn, ?owner, ?liveness, "still waiting for another transaction to commit");
                    waiting.await
                }
            };
            return ended.then_some(()).ok_or_else(blocked);
        }
        match self.decide(owner.id, &intent.anchor, intent.birth).await? {
            Verdict::Decided(decision) => {
                self.intent_resolver.hurry();
                self.resolve(owner.id, keys, decision, None).await
            }
            // An absent record says nothing about other intents of the transaction. So only the intents of this
            // prepare are removed.
            Verdict::Forgotten => self.resolve(owner.id, keys, Decision::Aborted, Some(intent.number)).await,
        }
    }

    /// Never [`Liveness::Silent`].
    async fn liveness(&self, intent: &Intent) -> Liveness {
        let outlives = if intent.is_open() { OPEN_OUTLIVES } else { Duration::ZERO };
        match self.liveness_of(&intent.txn).await {
            // A8: a node with a connection is slow, and not dead.
            Liveness::Silent(away) if away <= outlives => Liveness::Live,
            Liveness::Silent(_) => Liveness::Gone,
            liveness => liveness,
        }
    }

    /// Waits at most this long for the end of a pending transaction. Returns whether it has ended.
    async fn wait_for(&self, intent: &Intent, bound: Duration) -> bool {
        let owner = &intent.txn;
        if owner.coordinator == self.node {
            return self.live.ended(owner.id, bound).await;
        }
        let start = tokio::time::Instant::now();
        let mut tries = 0;
        while start.elapsed() < bound {
            let ended = match &self.peers {
                Some(peers) => peers.ended(owner.clone(), bound.saturating_sub(start.elapsed())).await,
                None => None,
            };
            match ended {
                Some(true) => return true,
                Some(false) => continue,
                None => tokio::time::sleep(self.pause(tries)).await,
            }
            tries += 1;
            if !self.is_pending(intent).await {
                return true;
            }
        }
        false
    }

    /// Finds the outcome of an abandoned transaction, or decides it.
    pub(crate) async fn decide(
        &self,
        txn: TxnId,
        anchor: &Key,
        birth: Timestamp,
    ) -> Result<Verdict, PushError> {
        let query = Request::QueryRecord(QueryRecordRequest { txn, anchor: anchor.clone() });
        let Response::Record { mut record, threshold } = self.send_idempotent(query).await? else {
            return Err(KvError::Corrupt("unexpected response to a record query".into()).into());
        };
        loop {
            let new = match &record {
                Some(TxnRecord::Committed { commit_ts, .. }) => {
                    return Ok(Verdict::Decided(Decision::Committed(*commit_ts)));
                }
                Some(TxnRecord::Aborted { .. }) => return Ok(Verdict::Decided(Decision::Aborted)),
                None if birth <= threshold => return Ok(Verdict::Forgotten),
                None => TxnRecord::Aborted { birth },
                Some(TxnRecord::Staging { staged: Staged::Open, birth, .. }) => {
                    TxnRecord::Aborted { birth: *birth }
                }
                Some(TxnRecord::Staging {
                    staged: Staged::Evidence(evidence),
                    commit_ts,
                    spans,
                    birth,
                    ..
                }) => {
                    if self.all_prepared(txn, evidence, *commit_ts).await? {
                        TxnRecord::Committed { commit_ts: *commit_ts, spans: spans.clone(), birth: *birth }
                    } else {
                        TxnRecord::Aborted { birth: *birth }
                    }
                }
            };
            let request =
                RecordRequest { txn, anchor: anchor.clone(), expect: record, new: Some(new.clone()) };
            match self.send_idempotent(Request::Record(request)).await {
                Ok(_) => {
                    match new {
                        TxnRecord::Committed { .. } => {
                            base::sometimes!("a commit was completed by recovery");
                            self.metrics.recovered_committed.inc();
                        }
                        _ => self.metrics.recovered_aborted.inc(),
                    }
                    record = Some(new);
                }
                // Another node has changed the record. Start again from its current state.
                Err(KvError::RecordMismatch(now)) => record = now,
                Err(KvError::RecordThreshold(_)) => return Ok(Verdict::Forgotten),
                Err(error) => return Err(error.into()),
            }
        }
    }

    /// Makes every missing prepare impossible at c. Returns whether all prepares exist.
    async fn all_prepared(
        &self,
        txn: TxnId,
        evidence: &[Evidence],
        commit_ts: Timestamp,
    ) -> Result<bool, PushError> {
        if planted::on(Bug::RecoverCarelessly) {
            return Ok(false);
        }
        for item in evidence {
            let request = RecoverRequest { txn, evidence: item.clone(), commit_ts };
            match self.send_idempotent(Request::Recover(request)).await? {
                Response::Recovered(Some(found))
                    if found.number == item.number && found.prepare_ts <= commit_ts => {}
                Response::Recovered(_) => return Ok(false),
                _ => return Err(KvError::Corrupt("unexpected response to a recovery query".into()).into()),
            }
        }
        Ok(true)
    }

    async fn resolve(
        &self,
        txn: TxnId,
        keys: Vec<Key>,
        decision: Decision,
        number: Option<u32>,
    ) -> Result<(), PushError> {
        let mut points: Vec<Key> = keys;
        points.sort();
        let hull = match (points.first(), points.last()) {
            (Some(first), Some(last)) if points.len() > RESOLVE_POINTS_MAX.get() => {
                Some(Span::new(first.clone(), last.next()))
            }
            _ => None,
        };
        if let Some(span) = hull {
            let request = ResolveRequest { txn, spans: vec![span], decision, number };
            match self.send_idempotent(Request::Resolve(request)).await {
                Ok(_) => return Ok(()),
                // The span lies in more than one range, the single keys do not. On a full disk only the keys that the
                // reader needs may be written.
                Err(KvError::RangeChanged { .. } | KvError::DiskFull) => {}
                Err(error) => return Err(error.into()),
            }
        }
        for key in points {
            let request = ResolveRequest { txn, spans: vec![Span::point(key)], decision, number };
            self.send_idempotent(Request::Resolve(request)).await?;
        }
        Ok(())
    }
}

/// The outcome of an abandoned transaction.
pub(crate) enum Verdict {
    /// Its record is durably decided.
    Decided(Decision),
    /// Its record was removed long ago, or can never be written. It is aborted, and only this intent is left.
    Forgotten,
}
