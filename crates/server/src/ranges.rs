//! [`Ranges`]: range operations that SQL needs: splitting a range, and the status of ranges.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use base::{GroupId, Key, NodeId, Span};
use catalog::Place;
use proto::{
    BoxFuture, KvError, LeaveRequest, MergeRequest, RangeAdmin, RangeEvent, RangeStatus, Request, Response,
    SpanSizes, SplitRequest,
};
use txn::{Coordinator, TxnOptions};

use crate::peers::range_lookup::RangeLookup;
use crate::peers::range_status::RangeStatuses;
use crate::peers::vacuum;
use crate::placement::{settle, spread};
use crate::sweeper::Sweeper;

/// The only Raft group of a new cluster. All other groups and ranges get their numbers from one counter.
pub const FIRST_RANGE: GroupId = GroupId(1);
/// How long an operation retries while its range is unavailable.
const UNAVAILABLE_MAX: Duration = Duration::from_secs(10);
/// Pause between two attempts.
const PAUSE: Duration = Duration::from_millis(20);
/// A load has this many of its new ranges moved at once …
const SPREAD_AT_ONCE: usize = 8;
/// … and waits this long for them. A node that still has a replaced replica of these keys takes seconds.
const SPREAD_WAIT: Duration = Duration::from_millis(700);
/// The moves go on beside the load, and end if they take longer than this.
const SPREAD_MAX: Duration = Duration::from_secs(10);

/// Range operations for SQL: splits, and the status of ranges.
#[derive(Clone)]
pub struct Ranges {
    statuses: RangeStatuses,
    coordinator: Arc<Coordinator>,
    sweeper: Sweeper,
    /// Ids that this node has taken from the counter. Locked while it takes more.
    spare_ids: Arc<tokio::sync::Mutex<std::ops::Range<u64>>>,
    /// The splits that have asked for an id since then.
    wanted_ids: Arc<AtomicU64>,
}

impl Ranges {
    /// The ranges of this node's cluster.
    pub fn new(statuses: RangeStatuses, coordinator: Arc<Coordinator>, sweeper: Sweeper) -> Ranges {
        Ranges { statuses, coordinator, sweeper, spare_ids: Arc::default(), wanted_ids: Arc::default() }
    }

    /// An id that no Raft group or range has ever had. Concurrent splits share a transaction on the counter.
    async fn next_id(&self) -> Result<GroupId, KvError> {
        self.wanted_ids.fetch_add(1, Ordering::Relaxed);
        let mut spare = self.spare_ids.lock().await;
        if let Some(id) = spare.next() {
            return Ok(GroupId(id));
        }
        let count = self.wanted_ids.swap(0, Ordering::Relaxed).max(1);
        let first = self.take_ids(count).await?;
        *spare = first.0 + 1..first.0 + count;
        Ok(first)
    }

    /// The first of so many new ids. The counter is a system key and is raised in a transaction of its own.
    async fn take_ids(&self, count: u64) -> Result<GroupId, KvError> {
        let taken = self.coordinator.run(TxnOptions::default(), move |txn| {
            Box::pin(async move {
                let key = exec::next_range_key();
                let found = txn.get(std::slice::from_ref(&key), None).await?.into_iter().next().flatten();
                let next = match found {
                    Some(bytes) => exec::decode_counter(&bytes).map_err(txn::Error::User)?,
                    None => FIRST_RANGE.0 + 1,
                };
                txn.put(key, exec::encode_counter(next + count).into())?;
                Ok(GroupId(next))
            })
        });
        taken.await.map_err(|error| KvError::Unavailable {
            range: FIRST_RANGE,
            why: format!("cannot get an id for a new range: {error}"),
        })
    }

    /// Makes a range begin at this key. `mergeable`: a new range there may be merged again when it is small and quiet.
    ///
    /// # Errors
    /// If the range is unavailable for long.
    pub async fn split(&self, at: Key, mergeable: bool) -> Result<(), KvError> {
        if !placement_planner::system_keys::may_begin_range(&at) {
            let why = format!("no range may begin at the system key {at}");
            return Err(KvError::Unavailable { range: FIRST_RANGE, why });
        }
        let children = parking_lot::Mutex::new(Vec::new());
        patiently(|| async {
            // Each attempt has its own id. The range of an earlier one may have been created, and merged away since.
            let child = self.next_id().await?;
            children.lock().push(child.home_range());
            let request = Request::Split(SplitRequest { at: at.clone(), child });
            let answer = self.coordinator.sender().send(request).await?;
            // An attempt that has failed may have created it.
            let is_ours = |range: &proto::RangeDescriptor| children.lock().contains(&range.range_id());
            let is_new = matches!(answer, Response::Split(ranges) if ranges.iter().any(is_ours));
            // A new range is not mergeable. One that was there already stays as it is, unless it must not be merged.
            if is_new == mergeable { self.allow_merge(&at, mergeable).await } else { Ok(()) }
        })
        .await
    }

    /// Gives these keys of a Raft group a group of their own. Does nothing if the group has changed so that it cannot.
    ///
    /// # Errors
    /// If the range is unavailable for long.
    pub async fn leave(&self, spans: &[Span]) -> Result<(), KvError> {
        patiently(|| async {
            // RG5: each attempt has its own ids.
            let child = self.take_ids(2 * spans.len() as u64).await?;
            self.coordinator
                .sender()
                .send(Request::Leave(LeaveRequest { spans: spans.to_vec(), child }))
                .await?;
            base::sometimes!("ranges left their Raft group");
            Ok(())
        })
        .await
    }

    async fn prepare_load(&self, starts: Vec<Key>) -> Result<(), KvError> {
        // From the right, so that no split waits for the election after the last one.
        for start in starts.iter().rev() {
            let (ranges, at) = (self.clone(), start.clone());
            // A load that is cancelled between the split and its mark would leave a range that is never merged.
            let Ok(split) = tokio::spawn(async move { ranges.split(at, true).await }).await else {
                return Ok(());
            };
            split?;
        }
        let groups = u32::try_from(starts.len().div_ceil(SPREAD_AT_ONCE)).unwrap_or(u32::MAX);
        drop(tokio::time::timeout(SPREAD_WAIT * groups, tokio::spawn(self.clone().spread(starts))).await);
        Ok(())
    }

    async fn spread(self, starts: Vec<Key>) {
        for group in starts.chunks(SPREAD_AT_ONCE) {
            let mut moves = Vec::new();
            for start in group {
                moves.push(Box::pin(spread::place(&self.statuses, &self.coordinator, start)));
            }
            let Ok(done) = tokio::time::timeout(SPREAD_MAX, futures::future::join_all(moves)).await else {
                break;
            };
            for why in done.into_iter().filter_map(Result::err) {
                tracing::debug!(why, "a new range of a load stays where it is");
            }
        }
    }

    async fn allow_merge(&self, start: &Key, allowed: bool) -> Result<(), KvError> {
        let request = Request::Merge(MergeRequest::Allow(start.clone(), allowed));
        self.coordinator.sender().send(request).await.map(drop)
    }
}

/// Repeats an operation while its range is unavailable or changes.
async fn patiently<T, F>(operation: impl Fn() -> F) -> Result<T, KvError>
where
    F: Future<Output = Result<T, KvError>>,
{
    let started = tokio::time::Instant::now();
    loop {
        match operation().await {
            Err(KvError::Unknown(_) | KvError::Unavailable { .. } | KvError::RangeChanged { .. })
                if started.elapsed() < UNAVAILABLE_MAX =>
            {
                tokio::time::sleep(PAUSE).await;
            }
            done => return done,
        }
    }
}

impl RangeAdmin for Ranges {
    fn split_at(&self, at: Key) -> BoxFuture<'_, Result<(), KvError>> {
        Box::pin(self.split(at, false))
    }

    fn split_and_spread(&self, starts: Vec<Key>) -> BoxFuture<'_, ()> {
        let align = |start: Key| Place::shard_around(&start).map_or(start, |shard| shard.start);
        let mut starts: Vec<Key> = starts.into_iter().map(align).collect();
        starts.sort();
        starts.dedup();
        Box::pin(async move {
            if let Err(error) = self.prepare_load(starts).await {
                tracing::debug!(%error, "a load leaves its splits to the placement");
            }
        })
    }

    fn settle(&self, spans: Vec<Span>) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(settle::run(self, &self.statuses, spans))
    }

    fn sweep<'a>(&'a self, spans: &'a [Span]) -> BoxFuture<'a, Vec<NodeId>> {
        Box::pin(vacuum::run(&self.statuses.peers, &self.sweeper, spans))
    }

    fn unsplit<'a>(&'a self, span: &'a Span) -> BoxFuture<'a, Result<Vec<Key>, KvError>> {
        // Each dropped sequence comes here. The boundaries between system keys are all mergeable.
        if span.end <= exec::first_row_key() {
            return Box::pin(async { Ok(Vec::new()) });
        }
        Box::pin(patiently(move || async move {
            let lookup =
                RangeLookup { peers: self.statuses.peers.clone(), store: self.statuses.store.clone() };
            let mut starts = Vec::new();
            for start in lookup.starts_in(span).await? {
                match self.allow_merge(&start, true).await {
                    Ok(()) => starts.push(start),
                    // It has been merged already.
                    Err(KvError::RangeChanged { .. }) => {}
                    Err(error) => return Err(error),
                }
            }
            Ok(starts)
        }))
    }

    fn localities(&self) -> BoxFuture<'_, Vec<Vec<(String, String)>>> {
        Box::pin(async { self.statuses.localities().await.iter().map(|at| at.tiers().to_vec()).collect() })
    }

    fn statuses<'a>(&'a self, span: &'a Span) -> BoxFuture<'a, Result<Vec<RangeStatus>, KvError>> {
        Box::pin(self.statuses.all_with_unflushed(span))
    }

    fn lease_holders<'a>(
        &'a self,
        ranges: &'a [RangeStatus],
        spans: &'a [Span],
    ) -> BoxFuture<'a, proto::LeaseHolders> {
        Box::pin(self.statuses.lease_holders(ranges, spans))
    }

    fn sizes<'a>(&'a self, spans: &'a [Span]) -> BoxFuture<'a, Result<SpanSizes, KvError>> {
        Box::pin(self.statuses.sizes(spans))
    }

    fn events(&self) -> BoxFuture<'_, Vec<RangeEvent>> {
        Box::pin(self.statuses.events())
    }
}
