//! [`Uploader`]: cuts a chain into segments, and uploads them in order (AU2).
//!
//! One loop writes segments and another uploads them, so a store that hangs does not hold up the spool. Sessions wait for
//! neither (AU3). A segment that the spool cannot take waits in memory.

use std::collections::VecDeque;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use base::backoff::Backoff;
use base::env::Env;
use base::metrics::{Counter, Gauge, Registry};
use bytes::Bytes;
use external_storage::Store;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use security::sealing::Secret;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use crate::chain::Chain;
use crate::format::{FORMAT, Kind, Mark, NO_HASH, SegmentName, time_of};
use crate::planted::{self, Bug};
use crate::spool::{Remains, Spool, SpoolFile};

const SEGMENT_TIME: Duration = Duration::from_secs(10);
/// A segment of this size is closed early.
const SEGMENT_BYTES: usize = 8 << 20;
/// New records are dropped while so many bytes wait.
const BACKLOG_BYTES_MAX: u64 = 256 << 20;
/// A file counts as at least this large.
const FILE_BYTES_MIN: u64 = 4 << 10;
/// A segment in memory counts this many times.
const MEMORY_WEIGHT: u64 = 8;
const LOOK_EVERY: Duration = Duration::from_secs(1);
const BACKOFF: Backoff = Backoff { first: Duration::from_millis(250), max: Duration::from_secs(5) };

/// Where the records of a node go.
#[derive(Clone)]
pub struct Archive {
    /// Gets the segments.
    pub store: Arc<dyn Store>,
    /// The folder in which they wait.
    pub spool: PathBuf,
    /// The store keys of the node, the present one first.
    pub keys: Vec<Secret>,
}

/// Uploads one chain, and what earlier runs have left.
pub struct Uploader {
    env: Env,
    cluster: u128,
    chain: Arc<Chain>,
    store: Arc<dyn Store>,
    spool: Arc<Spool>,
    backlog: Mutex<Backlog>,
    closed: Notify,
    /// When the open segment was opened, in seconds since 1970.
    open_since: AtomicI64,
    lag: Gauge,
    dropped: Counter,
}

#[derive(Default)]
struct Backlog {
    segments: VecDeque<Waiting>,
    weight: u64,
    is_complete: bool,
}

#[derive(Clone)]
struct Waiting {
    name: SegmentName,
    /// `None` if it is in the spool.
    text: Option<Bytes>,
    /// Its share of [`BACKLOG_BYTES_MAX`].
    weight: u64,
}

struct OpenSegment {
    name: SegmentName,
    since: Instant,
    text: String,
    file: Option<SpoolFile>,
    has_records: bool,
    /// Its last mark, if it were closed now.
    end: Mark,
}

impl Uploader {
    /// Registers its metrics. The chain must keep its records.
    pub fn new(env: Env, cluster: u128, chain: Arc<Chain>, archive: Archive, metrics: &Registry) -> Uploader {
        let lag = "The age of the oldest segment of the audit log that the store does not have yet.";
        let dropped = "Audit records that the store will not get, because the node had no room for them.";
        Uploader {
            open_since: AtomicI64::new(now(&env)),
            env,
            cluster,
            chain,
            store: archive.store,
            spool: Arc::new(Spool { folder: archive.spool, keys: archive.keys }),
            backlog: Mutex::default(),
            closed: Notify::new(),
            lag: metrics.gauge("audit_store_lag_seconds", &[], lag),
            dropped: metrics.counter("audit_store_dropped_records_total", &[], dropped),
        }
    }

    /// Runs until `stop`, and until all segments are uploaded. If it is dropped earlier, the next run uploads the rest.
    pub fn run(self, stop: CancellationToken) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let working = futures::future::join(self.write_segments(&stop), self.upload_segments());
            tokio::select! {
                _ = working => {}
                () = self.measure_lag() => {}
            }
        })
    }

    async fn write_segments(&self, stop: &CancellationToken) {
        let mut open = self.begin_chain().await;
        while !stop.is_cancelled() {
            stop.run_until_cancelled(tokio::time::timeout(LOOK_EVERY, self.chain.appended())).await;
            self.add_records(&mut open).await;
            if self.is_due(&open) {
                let first = self.close(&mut open, Kind::Close).await;
                // Before the upload, so that a crash always leaves an open segment for its mark.
                let next = self.open(first).await;
                self.queue(std::mem::replace(&mut open, next));
            }
        }
        self.add_records(&mut open).await;
        self.close(&mut open, Kind::Stop).await;
        self.note_chain(true).await;
        self.queue(open);
        self.backlog.lock().is_complete = true;
    }

    async fn begin_chain(&self) -> OpenSegment {
        let remains: Remains = self.in_spool(|spool| spool.remains()).await.unwrap_or_default();
        for (name, bytes) in remains.segments {
            self.push(Waiting { name, text: None, weight: bytes.max(FILE_BYTES_MIN) });
        }
        let first = Mark {
            mark: Kind::Open,
            format: FORMAT,
            chain: self.chain.id().to_owned(),
            segment: 1,
            time: String::new(),
            number: 0,
            last: NO_HASH.to_owned(),
            previous: NO_HASH.to_owned(),
            follows: remains.last_chain,
            after_crash: remains.has_crashed,
            dropped: None,
        };
        let open = self.open(first).await;
        self.note_chain(false).await;
        open
    }

    async fn note_chain(&self, has_stopped: bool) {
        let chain = self.chain.id().to_owned();
        self.in_spool(move |spool| spool.note_chain(&chain, has_stopped)).await;
    }

    /// While the store is away, an empty segment stays open: it would only lengthen the backlog.
    fn is_due(&self, open: &OpenSegment) -> bool {
        let backlog = self.backlog.lock();
        let is_old =
            open.since.elapsed() >= SEGMENT_TIME && (open.has_records || backlog.segments.is_empty());
        backlog.weight < BACKLOG_BYTES_MAX && (is_old || open.text.len() >= SEGMENT_BYTES)
    }

    async fn open(&self, mut first: Mark) -> OpenSegment {
        let opened = now(&self.env);
        first.time = time_of(opened);
        let cluster = format!("{:032x}", self.cluster);
        let name = SegmentName { cluster, chain: first.chain.clone(), segment: first.segment, opened };
        let (text, hash) = first.line();
        let (own_name, line) = (name.clone(), text.clone());
        let file = self.in_spool(move |spool| spool.create(&own_name, &line)).await;
        let end = first.followed_by(Kind::Close, &hash);
        self.open_since.store(opened, Ordering::Relaxed);
        OpenSegment { name, since: Instant::now(), text, file, has_records: false, end }
    }

    async fn add_records(&self, open: &mut OpenSegment) {
        let batch = self.chain.take();
        let has_room = self.backlog.lock().weight < BACKLOG_BYTES_MAX;
        let kept = if has_room { batch.records } else { 0 };
        let dropped = batch.number - open.end.number - kept;
        if dropped > 0 {
            if open.end.dropped.is_none() {
                tracing::error!("audit records are dropped: too many wait for --audit-store");
            }
            *open.end.dropped.get_or_insert(0) += dropped;
            self.dropped.add(dropped);
        }
        open.end.number = batch.number;
        open.end.last = batch.last;
        if kept > 0 {
            open.has_records = true;
            self.append(open, batch.lines, false).await;
        }
    }

    /// Returns the first mark of the next segment.
    async fn close(&self, open: &mut OpenSegment, kind: Kind) -> Mark {
        open.end.mark = kind;
        open.end.time = time_of(now(&self.env));
        let (line, hash) = open.end.line();
        self.append(open, line, true).await;
        Mark { segment: open.end.segment + 1, ..open.end.followed_by(Kind::Open, &hash) }
    }

    async fn append(&self, open: &mut OpenSegment, text: String, syncs: bool) {
        open.text.push_str(&text);
        if let Some(file) = open.file.take() {
            open.file = self.in_spool(move |_| file.append(&text, syncs)).await;
        }
    }

    fn queue(&self, segment: OpenSegment) {
        let bytes = (segment.text.len() as u64).max(FILE_BYTES_MIN);
        self.push(match segment.file {
            Some(_) => Waiting { name: segment.name, text: None, weight: bytes },
            None => {
                Waiting { name: segment.name, text: Some(segment.text.into()), weight: bytes * MEMORY_WEIGHT }
            }
        });
    }

    fn push(&self, waiting: Waiting) {
        let mut backlog = self.backlog.lock();
        backlog.weight += waiting.weight;
        backlog.segments.push_back(waiting);
        self.closed.notify_one();
    }

    async fn upload_segments(&self) {
        loop {
            let (next, is_complete) = {
                let backlog = self.backlog.lock();
                (backlog.segments.front().cloned(), backlog.is_complete)
            };
            match next {
                Some(waiting) => {
                    self.upload(&waiting).await;
                    let mut backlog = self.backlog.lock();
                    backlog.segments.pop_front();
                    backlog.weight -= waiting.weight;
                }
                None if is_complete => return,
                None => self.closed.notified().await,
            }
        }
    }

    async fn upload(&self, waiting: &Waiting) {
        let name = waiting.name.clone();
        let text = match &waiting.text {
            Some(text) => Some(text.clone()),
            None => match self.in_spool(move |spool| spool.load(&name)).await {
                Some(text) => text.map(Bytes::from),
                // The file stays, and the next start tries it again.
                None => return,
            },
        };
        if planted::on(Bug::RemoveBeforeUpload) {
            let name = waiting.name.clone();
            self.in_spool(move |spool| spool.remove(&name)).await;
        }
        if let Some(text) = text {
            self.put(&waiting.name.to_string(), text).await;
        }
        let (spool, name) = (self.spool.clone(), waiting.name.clone());
        // A segment in memory may have no file. One that stays is uploaded again by the next run.
        drop(self.env.run_blocking(move || spool.remove(&name)).await);
    }

    /// A repeated write has the same bytes, so `verify` does not take its version for a change.
    async fn put(&self, name: &str, text: Bytes) {
        let mut failures: u32 = 0;
        while let Err(error) = self.store.put(name, text.clone()).await {
            if failures == 0 {
                tracing::warn!(%error, "cannot upload the audit log; this node goes on trying");
            }
            sleep(BACKOFF.jittered(failures, self.env.rng())).await;
            failures = failures.saturating_add(1);
        }
        if failures > 0 {
            tracing::info!("the audit log is uploaded again");
        }
    }

    /// It has a loop of its own, so that the lag grows while the disk or the store hangs.
    async fn measure_lag(&self) {
        loop {
            let oldest = self.backlog.lock().segments.front().map(|waiting| waiting.name.opened);
            let since = oldest.unwrap_or_else(|| self.open_since.load(Ordering::Relaxed));
            self.lag.set((now(&self.env) - since).max(0));
            sleep(LOOK_EVERY).await;
        }
    }

    /// Logs an error, and returns `None` for it.
    async fn in_spool<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Spool) -> io::Result<T> + Send + 'static,
    ) -> Option<T> {
        let spool = self.spool.clone();
        let done = self.env.run_blocking(move || work(&spool)).await;
        let folder = self.spool.folder.display();
        done.inspect_err(|error| tracing::error!(%folder, %error, "cannot use a file of the audit spool"))
            .ok()
    }
}

impl std::fmt::Debug for Archive {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Archive").field("spool", &self.spool).finish_non_exhaustive()
    }
}

/// Seconds since 1970.
fn now(env: &Env) -> i64 {
    (env.clock().wall() / 1_000_000_000) as i64
}
