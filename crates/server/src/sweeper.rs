//! [`Sweeper`]: decides when this node sweeps, and at which pace (docs/internals/sweeps.md). The engine decides which
//! entries move.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use admission::Admission;
use base::env::Env;
use base::metrics::{Counter, Registry};
use base::version::{ClusterVersion, Version};
use base::{Span, Timestamp};
use hybrid_clock::Clock;
use range::SweepOffers;
use storage::sweeps::{Progress, Step, Sweep};
use storage::{Engine as _, Health, SweptEngine};
use tokio::sync::{Mutex, Notify};
use tokio::time::{Instant, sleep};

/// The share of dead entries from which a span that a scan has offered is swept. A step writes the others again.
const OFFERED_DEAD_PERCENT: usize = 60;
/// The same for VACUUM.
const VACUUM_DEAD_PERCENT: usize = 10;
/// [`Sweeper::vacuum`] begins no further step after this time.
const VACUUM_SLICE: Duration = Duration::from_millis(100);
/// The pause before a step is tried again, because the engine is busy.
const BUSY_PAUSE: Duration = Duration::from_millis(20);
/// A sweep is given up if one step finds the engine busy for so long.
const BUSY_MAX: Duration = Duration::from_secs(5);
/// The least pause between two flushes that no VACUUM waits for.
const FLUSH_PAUSE: Duration = Duration::from_secs(5);

base::threshold! {
    /// Without VACUUM, a version is swept only when it has been hidden for this long. Scans with an older snapshot
    /// get slower by a sweep.
    AGE: Duration = Duration::from_secs(2), Time "sweep.age",
        drawn Duration::from_millis(1)..=Duration::from_millis(200);
    /// The engine is flushed after sweeps have moved this many entries. Until then, scans still pay for those that
    /// were in no file yet.
    FLUSH_ENTRIES: u64 = 4_096, Count "sweep.flush_entries", drawn 64..=1024;
}

/// Sweeps the data engine of a node. Cheap to clone.
#[derive(Clone)]
pub struct Sweeper(Arc<Shared>);

/// What a [`Sweeper`] works with.
pub(crate) struct Parts<'a> {
    pub env: Env,
    pub engine: Arc<SweptEngine>,
    pub offers: Arc<SweepOffers>,
    pub clock: Clock,
    pub admission: Admission,
    /// It rises only after the node has stored it.
    pub version: ClusterVersion,
    pub metrics: &'a Registry,
}

struct Shared {
    env: Env,
    engine: Arc<SweptEngine>,
    offers: Arc<SweepOffers>,
    clock: Clock,
    admission: Admission,
    version: ClusterVersion,
    /// The engine does one step at a time. Here the others wait in the order of their arrival.
    turn: Arc<Mutex<()>>,
    /// The entries that were moved since the last flush.
    unflushed: AtomicU64,
    /// A step for an offer has moved entries.
    has_moved: Notify,
    read: Counter,
    moved: Counter,
}

/// Where the sweep of an offered span ends.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Until {
    EndOfSpan,
    /// Already after the first step that has moved no entry.
    NothingMoves,
}

impl Sweeper {
    /// Registers the metrics.
    pub(crate) fn new(parts: Parts<'_>) -> Sweeper {
        let Parts { env, engine, offers, clock, admission, version, metrics } = parts;
        let moved_help = "Old versions and tombstones that sweeps have moved out of the way of scans.";
        Sweeper(Arc::new(Shared {
            env,
            engine,
            offers,
            clock,
            admission,
            version,
            turn: Arc::default(),
            unflushed: AtomicU64::new(0),
            has_moved: Notify::new(),
            read: metrics.counter("sweep_read_entries_total", &[], "Entries that sweeps have read."),
            moved: metrics.counter("sweep_moved_entries_total", &[], moved_help),
        }))
    }

    /// Whether this node sweeps at all. The binary of 0.5.0 would not find swept versions, so the way back to it must be
    /// closed first.
    pub(crate) fn is_enabled(&self) -> bool {
        self.0.version.is_active(Version::RELEASE_0_6)
    }

    /// Begins a step whose phases the caller runs, without pacing: for the simulator. `None` if the node does not sweep,
    /// or the engine is busy.
    ///
    /// # Errors
    /// If the engine fails.
    pub fn begin_step(&self, sweep: &Sweep) -> storage::Result<Option<Step>> {
        if self.is_enabled() { self.0.engine.begin(sweep) } else { Ok(None) }
    }

    /// Sweeps the spans that scans offer and the trails of deletions, until it is dropped. An idle node has no timer for this.
    pub(crate) async fn run(self) {
        let sweeping = async {
            loop {
                let span = self.0.offers.next(AGE.get()).await;
                self.sweep_offered(span, Until::EndOfSpan).await;
            }
        };
        let following = async {
            loop {
                let trail = self.0.offers.next_trail(AGE.get()).await;
                self.sweep_offered(trail, Until::NothingMoves).await;
            }
        };
        let flushing = async {
            loop {
                self.0.has_moved.notified().await;
                if self.flush_if_due().await {
                    sleep(FLUSH_PAUSE).await;
                }
            }
        };
        tokio::select! {
            biased;
            () = sweeping => {}
            () = following => {}
            () = flushing => {}
        }
    }

    /// Sweeps the spans for a moment, up to the present. Returns what is left of them; `None` if it has given up.
    pub(crate) async fn vacuum(&self, spans: Vec<Span>) -> Option<Vec<Span>> {
        // Within the task of a statement, the steps would get no permits of their own.
        self.0.env.spawn("vacuum", self.clone().vacuum_slice(spans)).await.unwrap_or_default()
    }

    async fn vacuum_slice(self, mut spans: Vec<Span>) -> Option<Vec<Span>> {
        let begun = Instant::now();
        while begun.elapsed() < VACUUM_SLICE {
            let Some(span) = spans.pop() else { break };
            let sweep = Sweep { span, up_to_ts: self.now(), dead_percent_min: VACUUM_DEAD_PERCENT };
            let progress = self.step(&sweep).await?;
            spans.extend(progress.resume.map(|start| Span::new(start, sweep.span.end)));
        }
        if spans.is_empty() {
            self.flush_if_due().await;
        }
        Some(spans)
    }

    async fn sweep_offered(&self, mut span: Span, until: Until) {
        loop {
            let begun = Instant::now();
            let up_to_ts = self.now().sub(AGE.get());
            let sweep = Sweep { span, up_to_ts, dead_percent_min: OFFERED_DEAD_PERCENT };
            let Some(progress) = self.step(&sweep).await else { return };
            if progress.moved > 0 {
                base::sometimes!("the offer of a scan has led to a sweep");
                self.0.has_moved.notify_one();
            }
            // The time includes the wait for a permit, so a busy node rests longer.
            sleep(begun.elapsed() / 2).await;
            let goes_on = until == Until::EndOfSpan || progress.moved > 0;
            let Some(start) = progress.resume.filter(|_| goes_on) else { return };
            span = Span::new(start, sweep.span.end);
        }
    }

    /// One step, as soon as the engine has time for it. `None` if the node cannot sweep now.
    async fn step(&self, sweep: &Sweep) -> Option<Progress> {
        let Shared { engine, offers, unflushed, read, moved, .. } = &*self.0;
        let begun = Instant::now();
        while self.is_enabled() && engine.health() == Health::Ok && engine.damage().is_none() {
            match self.try_step(sweep.clone()).await {
                Ok(Some(progress)) => {
                    read.add(progress.read);
                    moved.add(progress.moved);
                    unflushed.fetch_add(progress.moved, Ordering::Relaxed);
                    let end = progress.resume.as_ref().unwrap_or(&sweep.span.end);
                    offers.note_swept(&Span::new(sweep.span.start.clone(), end.clone()), sweep.up_to_ts);
                    return Some(progress);
                }
                Ok(None) if begun.elapsed() < BUSY_MAX => sleep(BUSY_PAUSE).await,
                Ok(None) => break,
                Err(error) => {
                    tracing::warn!(%error, "cannot sweep old versions now");
                    break;
                }
            }
        }
        None
    }

    /// `None` if the engine is busy.
    async fn try_step(&self, sweep: Sweep) -> storage::Result<Option<Progress>> {
        let engine = self.0.engine.clone();
        if engine.backlog_percent() > 0 {
            return Ok(None);
        }
        let turn = self.0.turn.clone().lock_owned().await;
        let permit = self.0.admission.turn().await;
        // Both end with the work, not with this future: it may be dropped earlier, or be polled much later (A3).
        let stepping = self.0.env.run_blocking(move || {
            let _held = (permit, turn);
            engine.step(&sweep)
        });
        stepping.await
    }

    /// Returns whether a flush was due.
    async fn flush_if_due(&self) -> bool {
        if self.0.unflushed.load(Ordering::Relaxed) < FLUSH_ENTRIES.get() {
            return false;
        }
        self.0.unflushed.store(0, Ordering::Relaxed);
        let engine = self.0.engine.clone();
        if let Err(error) = self.0.env.run_blocking(move || engine.sync()).await {
            tracing::warn!(%error, "cannot flush the data engine after a sweep");
        }
        true
    }

    /// A time at or above that of each commit of which this node has heard.
    fn now(&self) -> Timestamp {
        self.0.clock.last().max(Timestamp::new(self.0.clock.physical(), 0))
    }
}
