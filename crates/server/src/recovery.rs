//! Cleans up after coordinators that have stopped: recovers their intents, and collects old transaction records.
//!
//! ```text
//!   intents or a record were written ─┬─ some seconds ─► intents older than that are recovered (T5)
//!                                     └─ some minutes ─► records older than any commit are collected (T5a)
//! ```
//!
//! Usually a coordinator resolves its intents itself, long before recovery runs. A pass reads the index of intents and
//! records, not the data, so its cost depends on the number of leftovers. After the first pass, which follows the
//! start, the next one waits until a commit over several ranges has written something.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use admission::Admission;
use base::env::Env;
use base::metrics::{Counter, Gauge, Registry};
use base::{Key, Span, Timestamp, TxnId};
use hybrid_clock::Clock;
use proto::TxnRecord;
use replica::Store;
use storage::mvcc::{LeftoverPage, Reader};
use storage::{Engine, Health};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;
use txn::Coordinator;

/// The pause after a pass over intents is at least this many times the duration of the pass.
const REST: u32 = 20;
/// One task collects records for so many threads of the runtime, within the two limits below.
const THREADS_PER_COLLECTOR: usize = 4;
const COLLECTORS_MIN: usize = 2;
const COLLECTORS_MAX: usize = 16;

base::threshold! {
    /// The abandoned intents or transaction records that recovery reads at once.
    PAGE: usize = 1_000, Count "commit.recovery_page", drawn 2..=16;
    /// The old transaction records that are resolved and removed together.
    COLLECTED_TOGETHER: usize = 256, Count "commit.collected_records", drawn 1..=8;
}

/// The task that recovers abandoned intents and collects old transaction records.
#[derive(Clone)]
pub struct Recovery {
    coordinator: Arc<Coordinator>,
    data: Arc<dyn Engine>,
    clock: Clock,
    env: Env,
    admission: Admission,
    recover_after: Duration,
    collect_after: Duration,
    intents: Gauge,
    records: Gauge,
    collected: Counter,
}

/// What a [`Recovery`] is made of.
pub struct Parts {
    /// Decides transactions and resolves intents.
    pub coordinator: Arc<Coordinator>,
    /// The engine with intents and records.
    pub data: Arc<dyn Engine>,
    /// The node's clock.
    pub clock: Clock,
    /// The environment, for reads that may block.
    pub env: Env,
    /// Paces the collection of records.
    pub admission: Admission,
    /// Younger intents are left to their coordinator.
    pub recover_after: Duration,
    /// Younger records are kept (T5a).
    pub collect_after: Duration,
    /// The node's metrics.
    pub metrics: Registry,
}

/// The kind of leftovers that a task looks for.
#[derive(Clone, Copy)]
enum Leftovers {
    Intents,
    Records,
}

impl Recovery {
    /// Creates it from its parts.
    pub fn new(parts: Parts) -> Recovery {
        let gauge = |name, help| parts.metrics.gauge(name, &[], help);
        Recovery {
            coordinator: parts.coordinator,
            data: parts.data,
            clock: parts.clock,
            env: parts.env,
            admission: parts.admission,
            recover_after: parts.recover_after,
            collect_after: parts.collect_after,
            intents: gauge(
                "txn_undecided_intents",
                "Undecided intents in ranges led by this node, at the last pass of intent recovery.",
            ),
            records: gauge(
                "txn_records",
                "Transaction records in ranges led by this node, at the last collection.",
            ),
            collected: parts.metrics.counter(
                "txn_records_collected_total",
                &[],
                "Transaction records that this node has removed.",
            ),
        }
    }

    /// Recovers intents until `stop`.
    pub async fn recover_intents(self, store: Store, stop: CancellationToken) {
        self.repeat(Leftovers::Intents, self.recover_after, &store, stop).await;
    }

    /// Collects records until `stop`. The long pause lets one pass collect many records.
    pub async fn collect_records(self, store: Store, stop: CancellationToken) {
        self.repeat(Leftovers::Records, self.collect_after / 10, &store, stop).await;
    }

    /// Repeats passes over the ranges led by this node, with pauses. When nothing is left, waits for new intents or
    /// records.
    async fn repeat(&self, what: Leftovers, pause: Duration, store: &Store, stop: CancellationToken) {
        let mut written = store.laid();
        let working = async {
            loop {
                let begun = Instant::now();
                let left = match (self.spans_with(what, store).await, what) {
                    (Ok(spans), Leftovers::Intents) => self.recover(&spans).await,
                    (Ok(spans), Leftovers::Records) => self.collect(&spans).await,
                    // Unknown, so assume that something is left.
                    (Err(_), _) => 1,
                };
                let pause = match what {
                    Leftovers::Intents => pause.max(begun.elapsed() * REST),
                    // Each commit over several ranges leaves a record. If a longer pass led to a longer pause, the next
                    // pass would be longer still, and a steady load would outrun the collection.
                    Leftovers::Records => pause,
                };
                // An error means that the store has been dropped, because the node is stopping.
                if left == 0 && written.changed().await.is_err() {
                    return;
                }
                tokio::time::sleep(pause).await;
            }
        };
        tokio::select! {
            biased;
            () = stop.cancelled() => {}
            () = working => {}
        }
    }

    /// The spans of the ranges that are led here and have such leftovers. Ranges without any cost nothing.
    async fn spans_with(&self, what: Leftovers, store: &Store) -> storage::Result<Vec<Span>> {
        let data = self.data.clone();
        let store = store.clone();
        self.env.run_blocking(move || led_spans_with(what, &Reader::new(data.snapshot()?), &store)).await
    }

    fn ago(&self, age: Duration) -> Timestamp {
        Timestamp::new(self.clock.physical(), 0).sub(age)
    }

    /// One pass over the intents of these spans. Returns how many are left.
    pub async fn recover(&self, spans: &[Span]) -> u64 {
        if self.data.health() != Health::Ok {
            // Resolving writes every value again. On a full disk, only intents that a client wants to read are
            // resolved.
            return 1;
        }
        let before = self.ago(self.recover_after);
        // Pending open commits of other nodes. Their intents may be millions, and are not read.
        let open: Arc<parking_lot::Mutex<Vec<TxnId>>> = Arc::default();
        let mut left = 0;
        for span in spans {
            let (live, skipped) = (self.coordinator.live().clone(), open.clone());
            let read = move |reader: &Reader, span: &Span| {
                reader.old_intents(span, before, PAGE.get(), &|txn| {
                    live.is_live(txn) || skipped.lock().contains(&txn)
                })
            };
            let mut pages = Pages::new(self, span, read);
            while let Some(page) = pages.next(&mut left).await {
                if let Some((_, last)) = page.last().filter(|(_, last)| last.is_open())
                    && self.coordinator.is_pending(last).await
                {
                    open.lock().push(last.txn.id);
                }
                match self.coordinator.recover_intents(page).await {
                    Ok(recovered) => left -= recovered,
                    Err(error) => tracing::debug!(%error, "cannot recover old intents yet"),
                }
            }
        }
        self.intents.set(left as i64);
        left
    }

    /// One pass over the records of these spans. Returns how many are left.
    ///
    /// Several tasks share the spans. Each span goes to one of them, so a range has one batch of removals at a time.
    pub async fn collect(&self, spans: &[Span]) -> u64 {
        let before = self.ago(self.collect_after);
        let threads = tokio::runtime::Handle::current().metrics().num_workers();
        let collectors = (threads / THREADS_PER_COLLECTOR).clamp(COLLECTORS_MIN, COLLECTORS_MAX);
        let queue = Arc::new(SpanQueue { spans: spans.to_vec(), taken: AtomicUsize::new(0) });
        let mut others = Vec::new();
        for _ in 1..collectors.min(spans.len()) {
            let this = self.clone();
            let queue = queue.clone();
            let collecting = async move { this.collect_from(&queue, before).await };
            others.push(AbortOnDropHandle::new(self.env.spawn("record-collector", collecting)));
        }
        let mut left = self.collect_from(&queue, before).await;
        for other in others {
            // A task that has not finished may have left something.
            left += other.await.unwrap_or(1);
        }
        self.records.set(left as i64);
        left
    }

    /// Takes spans until the queue is empty. Returns how many records are left in them.
    async fn collect_from(&self, queue: &SpanQueue, before: Timestamp) -> u64 {
        // A batch takes records of several ranges, so that many small ranges do not cost a round trip each.
        let mut batch = Vec::new();
        let mut left = 0;
        while let Some(span) = queue.pop() {
            let read = move |reader: &Reader, span: &Span| reader.old_records(span, before, PAGE.get());
            let mut pages = Pages::new(self, span, read);
            while let Some(page) = pages.next(&mut left).await {
                for record in page {
                    batch.push(record);
                    if batch.len() >= COLLECTED_TOGETHER.get() {
                        left -= self.collect_batch(std::mem::take(&mut batch)).await;
                    }
                }
            }
        }
        if !batch.is_empty() {
            left -= self.collect_batch(batch).await;
        }
        left
    }

    /// Returns how many of the records were removed.
    async fn collect_batch(&self, records: Vec<(Key, TxnId, TxnRecord)>) -> u64 {
        // The batch queues with other bulk work. It keeps no permit, because it waits for other nodes (A3).
        drop(self.admission.turn().await);
        let removed = self.coordinator.collect_records(records).await;
        self.collected.add(removed);
        removed
    }
}

/// The spans of one pass over records.
struct SpanQueue {
    spans: Vec<Span>,
    taken: AtomicUsize,
}

impl SpanQueue {
    fn pop(&self) -> Option<&Span> {
        self.spans.get(self.taken.fetch_add(1, Ordering::Relaxed))
    }
}

/// Seeks from the first leftover of one range to that of the next.
fn led_spans_with(what: Leftovers, reader: &Reader, store: &Store) -> storage::Result<Vec<Span>> {
    let mut spans = Vec::new();
    let mut rest = Span::all();
    loop {
        let first = match what {
            Leftovers::Intents => reader.keys_with_intents(&rest, 1)?.pop(),
            Leftovers::Records => reader.records_in(&rest, 1)?.pop().map(|(anchor, ..)| anchor),
        };
        let Some(key) = first else { return Ok(spans) };
        // A snapshot that is being installed has keys, and no descriptor yet.
        let range = store.descriptor_of_key(&key);
        rest.start = range.as_ref().map_or_else(|| key.next(), |range| range.span.end.clone());
        spans.extend(
            range.filter(|range| store.is_leading(range.id)).map(|range| Span::new(key, range.span.end)),
        );
    }
}

/// Reads the old intents or records of a span, page by page.
struct Pages<'a, F> {
    recovery: &'a Recovery,
    rest: Option<Span>,
    read: Arc<F>,
}

impl<'a, F> Pages<'a, F> {
    fn new(recovery: &'a Recovery, span: &Span, read: F) -> Pages<'a, F> {
        Pages { recovery, rest: Some(span.clone()), read: Arc::new(read) }
    }

    /// The next page; `None` at the end. Adds the number of intents or records seen to `left`.
    async fn next<T: Send + 'static>(&mut self, left: &mut u64) -> Option<Vec<T>>
    where
        F: Fn(&Reader, &Span) -> storage::Result<LeftoverPage<T>> + Send + Sync + 'static,
    {
        let span = self.rest.take()?;
        let (data, read, end) = (self.recovery.data.clone(), self.read.clone(), span.end.clone());
        let page = self.recovery.env.run_blocking(move || read(&Reader::new(data.snapshot()?), &span)).await;
        match page {
            Ok(page) => {
                *left += page.seen;
                self.rest = page.resume.map(|start| Span::new(start, end));
                Some(page.found)
            }
            Err(error) => {
                tracing::warn!(%error, "cannot read intents and transaction records");
                // Unknown, so assume that something is left.
                *left += 1;
                None
            }
        }
    }
}

#[cfg(test)]
mod tests;
