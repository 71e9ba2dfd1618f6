//! [`SweptEngine`]: an engine that can move old versions out of the way of scans.
//!
//! ```text
//!   before a sweep at 8    Mvcc   a@9  a@7  a@4  a@2  b@6 ✕  b@3  c@5
//!   after it               Mvcc   a@9  a@7                        c@5      horizon: 7
//!                          Past             a@4  a@2  b@6 ✕  b@3
//! ```
//!
//! Its users know only [`Space::Mvcc`]. A cursor shows the entries of both spaces, unless its
//! [`since`](CursorOptions::since) is at or above the *horizon* of its keys: the latest timestamp at which an entry of
//! [`Space::Past`] has ceased to matter.
//!
//! *Guarantee* (SW1): reads give what the inner engine would give if it had got the same writes and no sweep, also
//! after a crash. The rules are in docs/internals/sweeps.md.
//! *Not guaranteed*: anything, if the inner engine is written to directly, if two writes of one user key run at the same
//! time, or if an ingestion brings a version without the newer ones that its key has. A cursor with `since` may miss a
//! version that the deletion of a newer one has uncovered.

mod cursor;
mod horizons;
mod plan;
mod rewrite;
mod step;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use base::{Key, Span, Timestamp};
use bytes::Bytes;
use parking_lot::{Mutex, RwLock};

use self::cursor::SweptSnapshot;
use self::horizons::Horizons;
use self::step::Claim;
pub use self::step::Step;
use crate::batch::WriteBatch;
use crate::engine::{CursorOptions, Engine, EngineStats, Health, Snapshot, Space};
use crate::error::Result;
use crate::keys::{INTENT_SUFFIX, mvcc_span};
use crate::sorted::{Sorted, SortedWriter};

/// An engine that wraps another one, and moves old versions to its [`Space::Past`] on request.
pub struct SweptEngine(Arc<Shared>);

/// What to sweep.
#[derive(Clone, Debug)]
pub struct Sweep {
    /// The user keys.
    pub span: Span,
    /// The entries that no read at or above this sees are *dead*. Any value is safe, but older reads gain nothing.
    pub up_to_ts: Timestamp,
    /// A step moves nothing if a smaller share of the entries that it would write is dead.
    pub dead_percent_min: usize,
}

/// What a step has done.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// The entries that it has looked at.
    pub read: u64,
    /// Those that it has moved.
    pub moved: u64,
    /// Where the next step begins. `None` at the end of the span.
    pub resume: Option<Key>,
}

struct Shared {
    inner: Arc<dyn Engine>,
    horizons: Arc<Horizons>,
    /// The claim of the last step. Each write holds this lock shared, and a step exclusively when it begins and ends.
    claim: RwLock<Option<Arc<Claim>>>,
    /// The spans of the ingestions in progress. They take too long to hold the lock.
    ingestions: Mutex<Vec<Bounds>>,
}

/// Encoded keys from `lower` to below `upper`.
#[derive(Clone, PartialEq, Eq)]
struct Bounds {
    lower: Vec<u8>,
    upper: Vec<u8>,
}

impl SweptEngine {
    /// Wraps `inner`, which must not be used directly from now on. It stores nothing of its own before the first sweep.
    ///
    /// # Errors
    /// If the stored horizon cannot be read.
    pub fn open(inner: Arc<dyn Engine>) -> Result<SweptEngine> {
        let horizons = Arc::new(Horizons::load(&*inner)?);
        let shared = Shared { inner, horizons, claim: RwLock::default(), ingestions: Mutex::default() };
        Ok(SweptEngine(Arc::new(shared)))
    }

    /// Sweeps the first keys of the span. `None` if other work was in the way: repeat the call after a pause.
    ///
    /// # Errors
    /// If the engine fails, or its disk is full.
    pub fn step(&self, sweep: &Sweep) -> Result<Option<Progress>> {
        self.begin(sweep)?.map_or(Ok(None), Step::finish)
    }

    /// The first phase of [`SweptEngine::step`], which only reads. `None` during another step, or an ingestion there.
    ///
    /// # Errors
    /// If the engine cannot be read.
    pub fn begin(&self, sweep: &Sweep) -> Result<Option<Step>> {
        Step::begin(self.0.clone(), sweep)
    }

    /// Gives `write` the batch that the inner engine needs in place of this one.
    fn write_with(&self, batch: &WriteBatch, write: impl FnOnce(&WriteBatch) -> Result<()>) -> Result<()> {
        let shared = &*self.0;
        let last_claim = shared.claim.read();
        let claim = last_claim.as_deref().filter(|claim| claim.is_held());
        if let Some(claim) = claim {
            claim.cancel_for_deletions(batch);
        }
        // After the cancellation: until then the step may have raised a horizon, and copied entries.
        let rewritten = match rewrite::concerns_past(&shared.horizons, batch) {
            true => Some(rewrite::rewrite(&*shared.inner, &shared.horizons, batch)?),
            false => None,
        };
        let batch = rewritten.as_ref().unwrap_or(batch);
        write(batch)?;
        if let Some(claim) = claim {
            claim.record(batch);
        }
        Ok(())
    }

    /// SW4: no step is at work in the span while `ingest` runs.
    fn ingest_with(&self, span: &Span, ingest: impl FnOnce() -> Result<()>) -> Result<()> {
        let bounds = Bounds::of(span);
        let last_claim = self.0.claim.read();
        self.0.ingestions.lock().push(bounds.clone());
        if let Some(claim) = &*last_claim {
            claim.cancel_within(&bounds.lower, &bounds.upper);
        }
        drop(last_claim);
        let ingested = ingest();
        let mut ingestions = self.0.ingestions.lock();
        if let Some(at) = ingestions.iter().position(|other| *other == bounds) {
            ingestions.swap_remove(at);
        }
        ingested
    }

    /// Whether [`Space::Past`] may have entries that belong to this space.
    fn has_past(&self, space: Space) -> bool {
        space == Space::Mvcc && self.0.horizons.is_used()
    }
}

impl Bounds {
    fn of(span: &Span) -> Bounds {
        let (lower, upper) = mvcc_span(span);
        Bounds { lower, upper }
    }

    fn contains(&self, key: &[u8]) -> bool {
        self.lower.as_slice() <= key && key < self.upper.as_slice()
    }

    fn overlaps(&self, lower: &[u8], upper: &[u8]) -> bool {
        self.lower.as_slice() < upper && lower < self.upper.as_slice()
    }

    /// For a cursor that reads these keys once.
    fn options(&self) -> CursorOptions {
        CursorOptions { bypass_cache: true, ..CursorOptions::within(self.lower.clone(), self.upper.clone()) }
    }
}

/// Whether this key of [`Space::Mvcc`] is that of an intent, which never moves (SW2).
fn is_intent(key: &[u8]) -> bool {
    key.ends_with(&INTENT_SUFFIX)
}

impl Engine for SweptEngine {
    fn snapshot(&self) -> Result<Arc<dyn Snapshot>> {
        let inner = self.0.inner.snapshot()?;
        // SW3: after the snapshot.
        if !self.0.horizons.is_used() {
            return Ok(inner);
        }
        Ok(Arc::new(SweptSnapshot { inner, horizons: self.0.horizons.clone() }))
    }

    fn check_readable(&self) -> Result<()> {
        self.0.inner.check_readable()
    }

    fn get(&self, space: Space, key: &[u8]) -> Result<Option<Bytes>> {
        if space == Space::Mvcc { self.snapshot()?.get(space, key) } else { self.0.inner.get(space, key) }
    }

    fn get_durable(&self, space: Space, key: &[u8]) -> Result<Option<Bytes>> {
        match self.0.inner.get_durable(space, key)? {
            None if self.has_past(space) => self.0.inner.get_durable(Space::Past, key),
            found => Ok(found),
        }
    }

    fn write(&self, batch: &WriteBatch) -> Result<()> {
        self.write_with(batch, |batch| self.0.inner.write(batch))
    }

    fn sync(&self) -> Result<()> {
        self.0.inner.sync()
    }

    fn write_reserved(&self, batch: &WriteBatch, sync: bool) -> Result<()> {
        self.write_with(batch, |batch| self.0.inner.write_reserved(batch, false))?;
        if sync { self.sync() } else { Ok(()) }
    }

    /// The end of a step, a cancellation and a look at [`Space::Past`] all count as waits.
    fn write_unless_stalled(&self, batch: &WriteBatch) -> Result<bool> {
        let Some(last_claim) = self.0.claim.try_read() else { return Ok(false) };
        let claim = last_claim.as_deref().filter(|claim| claim.is_held());
        if claim.is_some_and(|claim| claim.is_deleted_by(batch))
            || rewrite::concerns_past(&self.0.horizons, batch)
            || !self.0.inner.write_unless_stalled(batch)?
        {
            return Ok(false);
        }
        if let Some(claim) = claim {
            claim.record(batch);
        }
        Ok(true)
    }

    fn sorted_writer(&self) -> Box<dyn SortedWriter> {
        self.0.inner.sorted_writer()
    }

    fn ingest(&self, sorted: &Sorted) -> Result<()> {
        self.ingest_with(&Span::all(), || self.0.inner.ingest(sorted))
    }

    fn ingest_ahead(&self, sorted: &Sorted, span: &Span) -> Result<()> {
        self.ingest_with(span, || self.0.inner.ingest_ahead(sorted, span))
    }

    fn approximate_size(&self, space: Space, start: &[u8], end: &[u8]) -> Result<u64> {
        let size = |space| self.0.inner.approximate_size(space, start, end);
        Ok(size(space)? + if self.has_past(space) { size(Space::Past)? } else { 0 })
    }

    fn unflushed_size(&self, space: Space, start: &[u8], end: &[u8]) -> Result<u64> {
        let size = |space| self.0.inner.unflushed_size(space, start, end);
        Ok(size(space)? + if self.has_past(space) { size(Space::Past)? } else { 0 })
    }

    fn reclaim(&self) -> Result<bool> {
        self.0.inner.reclaim()
    }

    fn checkpoint(&self, path: &Path) -> Result<()> {
        self.0.inner.checkpoint(path)
    }

    fn health(&self) -> Health {
        self.0.inner.health()
    }

    fn damage(&self) -> Option<String> {
        self.0.inner.damage()
    }

    fn device_syncs(&self) -> u64 {
        self.0.inner.device_syncs()
    }

    fn io_errors(&self) -> u64 {
        self.0.inner.io_errors()
    }

    fn backlog_percent(&self) -> u8 {
        self.0.inner.backlog_percent()
    }

    fn lend_cache(&self, bytes: usize) {
        self.0.inner.lend_cache(bytes);
    }

    fn sorted_directory(&self) -> Option<PathBuf> {
        self.0.inner.sorted_directory()
    }

    fn stats(&self) -> EngineStats {
        self.0.inner.stats()
    }
}
