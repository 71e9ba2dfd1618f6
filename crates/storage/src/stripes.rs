//! The cache of columns, as far as it concerns keys: which spans have a cached content, and which reads may use it.
//!
//! ```text
//!   write      n = ++last ──► its stripes: emptied, changed = n ──► write to the engine ──► ended ≥ n
//!   snapshot   seen = ended ──► snapshot of the engine ──► may read or fill a stripe with changed ≤ seen
//! ```
//!
//! *Guarantee* (CC2, CC3): a stripe with `changed ≤ seen` has the same entries in the snapshot as in the engine now. Its
//! content was made from such a snapshot, and no write to its span has begun since.
//! *Not guaranteed*: what a content means. The scan that stores it must have met only settled keys (CC1).
//! *Enforced by* [`HeadCache`](crate::HeadCache), through which all writes of a node pass. The rules are in
//! docs/internals/stripes.md.

mod map;
mod view;

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use base::metrics::{Counter, Gauge, Registry};
use base::{Key, Span};
use parking_lot::Mutex;

use self::map::StripeMap;
pub use self::view::{Content, Filling, Stretch, StripeView};
use crate::batch::{Op, WriteBatch};
use crate::engine::{Engine, Space};
use crate::keys::{decode_mvcc_prefix, take_user_key, user_key_prefix};
use crate::planted::{self, Bug};

/// Without this, a node has no cache of columns unless a test changes [`STRIPES_BYTES`].
const IS_ON: bool = true;
/// A large batch lets other threads take the lock after so many keys.
const KEYS_PER_LOCK: usize = 256;
/// The block cache changes its size in steps of at most this.
const LENDING_STEP_BYTES: usize = 1 << 20;

base::threshold! {
    /// The size of a node's cache of columns, unless that follows from its block cache.
    STRIPES_BYTES: usize = 32 << 20, Bytes "cache.stripes_total_bytes", drawn (16 << 10)..=(1 << 20);
}

/// The size of a cache of columns, and its metrics. The default is no cache.
#[derive(Clone, Debug, Default)]
pub struct StripeLimits {
    bytes_max: usize,
    bytes: Gauge,
    filled: Counter,
    emptied: Counter,
}

impl StripeLimits {
    /// For an engine with a block cache of this size; 0 if it has none.
    pub fn for_block_cache(cache_bytes: u64, metrics: &Registry) -> StripeLimits {
        let usual = if cache_bytes > 0 { (cache_bytes / 2) as usize } else { STRIPES_BYTES.get() };
        StripeLimits::new(STRIPES_BYTES.changed().unwrap_or(if IS_ON { usual } else { 0 }), metrics)
    }

    /// For a cache of this size.
    pub fn new(bytes_max: usize, metrics: &Registry) -> StripeLimits {
        StripeLimits {
            bytes_max,
            bytes: metrics.gauge("storage_stripes_bytes", &[], "Memory of the cache of columns."),
            filled: metrics.counter(
                "storage_stripes_filled_total",
                &[],
                "Stripes that scans have stored in the cache of columns.",
            ),
            emptied: metrics.counter(
                "storage_stripes_emptied_total",
                &[],
                "Stripes whose cached columns a write of one of their keys has removed.",
            ),
        }
    }
}

/// Counts all writes of an engine.
#[derive(Default)]
pub(crate) struct WriteCounts {
    /// The id of the last write that has begun.
    pub begun: AtomicU64,
    /// The number of the last write that has returned.
    pub written: AtomicU64,
}

/// The stripes of one engine.
pub(crate) struct Stripes {
    /// There is a stripe, or is about to be one. Writes and scans look at this before they take the lock.
    is_used: AtomicBool,
    /// All numbered writes up to this one have ended.
    ended: AtomicU64,
    state: Mutex<State>,
    counts: Arc<WriteCounts>,
    limits: StripeLimits,
    /// Its block cache gives way to the stripes.
    engine: Weak<dyn Engine>,
}

#[derive(Default)]
struct State {
    map: StripeMap,
    /// Each write that may still change versions has a number, or will get one. Until then there is no stripe.
    is_watching: bool,
    /// The numbers of the writes in progress, in ascending order.
    writing: Vec<u64>,
    lent_bytes: usize,
}

/// A write that has emptied its stripes. It must be dropped after the engine has returned, and before the write counts
/// as [`WriteCounts::written`].
pub(crate) struct NumberedWrite<'a> {
    stripes: &'a Stripes,
    number: u64,
}

impl Stripes {
    pub fn new(engine: &Arc<dyn Engine>, counts: Arc<WriteCounts>, limits: StripeLimits) -> Stripes {
        Stripes {
            is_used: AtomicBool::new(false),
            ended: AtomicU64::new(0),
            state: Mutex::default(),
            counts,
            limits,
            engine: Arc::downgrade(engine),
        }
    }

    /// Read this before a snapshot is taken, and give it to [`Stripes::view`].
    pub fn ended(&self) -> u64 {
        self.ended.load(Ordering::SeqCst)
    }

    pub fn view(&self, seen: u64) -> Option<StripeView<'_>> {
        (self.limits.bytes_max > 0).then_some(StripeView { stripes: self, seen })
    }

    /// Empties the stripes of a batch that counts as [`WriteCounts::begun`].
    #[inline]
    pub fn begin_write(&self, batch: &WriteBatch) -> Option<NumberedWrite<'_>> {
        if self.is_used() { self.empty_for(batch) } else { None }
    }

    /// The same for entries that may have any key in these spans.
    pub fn begin_ingestion(&self, spans: &[Span]) -> Option<NumberedWrite<'_>> {
        self.is_used().then(|| {
            self.change(|state| {
                spans.iter().for_each(|span| drop_for_bulk_change(&mut state.map, span));
                NumberedWrite { stripes: self, number: state.number_write() }
            })
        })
    }

    fn is_used(&self) -> bool {
        self.is_used.load(Ordering::SeqCst)
    }

    fn empty_for(&self, batch: &WriteBatch) -> Option<NumberedWrite<'_>> {
        let is_mvcc = |op: &Op<'_>| {
            let (Op::Put { space, .. } | Op::Delete { space, .. } | Op::DeleteRange { space, .. }) = op;
            *space == Space::Mvcc
        };
        let mut ops = batch.iter().filter(is_mvcc).peekable();
        let mut write: Option<NumberedWrite<'_>> = None;
        let mut key = Vec::new();
        while ops.peek().is_some() {
            self.change(|state| {
                let numbered = || NumberedWrite { stripes: self, number: state.number_write() };
                let number = write.get_or_insert_with(numbered).number;
                for op in ops.by_ref().take(KEYS_PER_LOCK) {
                    self.empty(&mut state.map, op, number, &mut key);
                }
            });
        }
        write
    }

    /// `key` is a buffer.
    fn empty(&self, map: &mut StripeMap, op: Op<'_>, number: u64, key: &mut Vec<u8>) {
        match op {
            Op::Put { key: entry, .. } | Op::Delete { key: entry, .. } => {
                key.clear();
                if decode_mvcc_prefix(user_key_prefix(entry), key).is_err() {
                    map.remove_within(&Span::all());
                } else if !planted::on(Bug::WriteKeepsStripe) && map.empty_at(key, number) {
                    self.limits.emptied.inc();
                }
            }
            Op::DeleteRange { start, end, .. } => drop_for_bulk_change(map, &user_span(start, end)),
        }
    }

    /// Has all further writes numbered. False if one without a number may still be in progress (CC2).
    fn watch(&self, state: &mut State) -> bool {
        if !state.is_watching {
            self.is_used.store(true, Ordering::SeqCst);
            // In this order, the difference counts each write that is in progress at the second load.
            let written = self.counts.written.load(Ordering::SeqCst);
            let begun = self.counts.begun.load(Ordering::SeqCst);
            state.is_watching = begun - written == state.writing.len() as u64;
            // This number stands for all earlier writes. No snapshot has seen it yet.
            state.map.last_write += 1;
        }
        state.is_watching
    }

    /// Changes the state, and then keeps it within its limit.
    fn change<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let mut state = self.state.lock();
        let out = change(&mut state);
        state.map.trim(self.limits.bytes_max);
        if state.is_watching && state.map.is_empty() {
            state.is_watching = false;
            self.is_used.store(false, Ordering::SeqCst);
        }
        let ended = state.writing.first().map_or(state.map.last_write, |oldest| oldest - 1);
        // Each snapshot reads it, so a needless store would slow other cores.
        if ended != self.ended() {
            self.ended.store(ended, Ordering::SeqCst);
        }
        self.account(&mut state);
        let removed = state.map.take_removed();
        drop(state);
        drop(removed);
        out
    }

    /// Takes the memory of the stripes from the block cache, or gives it back.
    fn account(&self, state: &mut State) {
        let bytes = state.map.bytes();
        self.limits.bytes.set(bytes as i64);
        let step = (self.limits.bytes_max / 16).clamp(1, LENDING_STEP_BYTES);
        if bytes > state.lent_bytes || bytes + 2 * step <= state.lent_bytes {
            state.lent_bytes = bytes.next_multiple_of(step);
            if let Some(engine) = self.engine.upgrade() {
                engine.lend_cache(state.lent_bytes);
            }
        }
    }
}

impl State {
    fn number_write(&mut self) -> u64 {
        self.map.last_write += 1;
        self.writing.push(self.map.last_write);
        self.map.last_write
    }
}

impl Drop for NumberedWrite<'_> {
    fn drop(&mut self) {
        self.stripes.change(|state| state.writing.retain(|number| *number != self.number));
    }
}

/// CC3
fn drop_for_bulk_change(map: &mut StripeMap, span: &Span) {
    if !planted::on(Bug::BulkChangeKeepsStripes) {
        map.remove_within(span);
    }
}

/// A span with each user key that has an entry from `start` to below `end`.
fn user_span(mut start: &[u8], mut end: &[u8]) -> Span {
    let take = |input: &mut &[u8]| {
        let mut key = Vec::new();
        take_user_key(input, &mut key).ok().map(|()| Key::from(key))
    };
    let first = take(&mut start).unwrap_or(Key::MIN);
    let last = take(&mut end).unwrap_or(Key::MAX);
    Span::new(first, if end.is_empty() { last } else { last.next() })
}
