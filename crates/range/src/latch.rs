//! Span latches: short mutual exclusion between evaluations within one incarnation.
//!
//! ```text
//!   write a      X a ────────┐ evaluated, added to the chain, released
//!   write a           waits  └─ X a ───┐          (before it is applied: in_flight covers the rest)
//!   validate a..c, write c     waits   └─ S a..c, X c ──
//!   write b                    waits ─────────────────┘── X b        fair: it asked after a..c
//! ```
//!
//! Each acquisition waits for every earlier one that overlaps it, granted or waiting, unless both are shared. A
//! command asks for all of its latches at once. So there is neither starvation nor deadlock.
//!
//! No command waits for a lock, an intent or the log while it holds a latch. The exceptions are commands that keep
//! their latches until they are applied ([`crate::commands::Write::exclusive_until_applied`]).

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;

use base::map::HashMap;
use base::trace::{self, Kind};
use base::{Key, Span};
use parking_lot::Mutex;
use smallvec::SmallVec;
use tokio::sync::oneshot;

/// Whether a latch can be held at the same time as others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mode {
    /// Together with other shared latches.
    Shared,
    /// Alone.
    Exclusive,
}

impl Mode {
    fn conflicts(self, other: Mode) -> bool {
        self == Mode::Exclusive || other == Mode::Exclusive
    }
}

/// What a command latches.
#[derive(Clone, Debug, Default)]
pub(crate) struct LatchSet {
    points: SmallVec<(Key, Mode), 2>,
    spans: SmallVec<(Span, Mode), 1>,
}

impl LatchSet {
    /// Adds one key.
    pub(crate) fn key(&mut self, key: &Key, mode: Mode) {
        self.points.push((key.clone(), mode));
    }

    /// Adds a latch on the range itself, apart from its keys.
    pub(crate) fn whole_range(&mut self, mode: Mode) {
        // No key is stored at `Key::MAX`, and no span reaches it.
        self.points.push((Key::MAX, mode));
    }

    /// Adds a span.
    pub(crate) fn span(&mut self, span: &Span, mode: Mode) {
        if span.is_point() {
            self.points.push((span.start.clone(), mode));
        } else if !span.is_empty() {
            self.spans.push((span.clone(), mode));
        }
    }
}

/// The latches of an incarnation.
#[derive(Default)]
pub(crate) struct Latches {
    inner: Mutex<Inner>,
}

#[derive(Default)]
struct Inner {
    next: u64,
    points: BTreeMap<Key, Point>,
    /// In the order of the acquisitions.
    spans: Vec<(u64, Span, Mode)>,
    /// The tasks that wait for the release of an acquisition. They wake when their sender is dropped.
    waits: HashMap<u64, SmallVec<oneshot::Sender<()>, 1>>,
}

/// The acquisitions of one key, in their order.
#[derive(Default)]
struct Point {
    shared: SmallVec<u64, 2>,
    exclusive: SmallVec<u64, 2>,
}

impl Point {
    fn of(&mut self, mode: Mode) -> &mut SmallVec<u64, 2> {
        match mode {
            Mode::Shared => &mut self.shared,
            Mode::Exclusive => &mut self.exclusive,
        }
    }

    /// The last acquisition before `id` that conflicts with `mode`.
    fn blocker(&self, id: u64, mode: Mode) -> Option<u64> {
        let last = |ids: &[u64]| ids[..ids.partition_point(|other| *other < id)].last().copied();
        match mode {
            Mode::Shared => last(&self.exclusive),
            Mode::Exclusive => last(&self.exclusive).max(last(&self.shared)),
        }
    }
}

/// Held latches; released on drop.
pub(crate) struct LatchGuard {
    latches: Arc<Latches>,
    id: u64,
    set: LatchSet,
}

impl Latches {
    /// Waits for all latches of `set`. Dropping the future gives up the place in the queue.
    pub(crate) async fn acquire(self: &Arc<Self>, set: LatchSet) -> LatchGuard {
        let mut granted = 0;
        let (guard, mut blocked) = {
            let mut inner = self.inner.lock();
            let id = inner.next;
            inner.next += 1;
            let blocked = inner.next_wait(id, &set, &mut granted);
            inner.insert(id, &set);
            (LatchGuard { latches: self.clone(), id, set }, blocked)
        };
        let _span = blocked.is_some().then(|| trace::span(Kind::LockWait));
        while let Some(released) = blocked {
            let _ = released.await;
            blocked = self.inner.lock().next_wait(guard.id, &guard.set, &mut granted);
        }
        guard
    }

    #[cfg(test)]
    fn is_empty(&self) -> bool {
        let inner = self.inner.lock();
        inner.points.is_empty() && inner.spans.is_empty() && inner.waits.is_empty()
    }
}

impl Inner {
    fn insert(&mut self, id: u64, set: &LatchSet) {
        for (key, mode) in &set.points {
            self.points.entry(key.clone()).or_default().of(*mode).push(id);
        }
        self.spans.extend(set.spans.iter().map(|(span, mode)| (id, span.clone(), *mode)));
    }

    /// The release that acquisition `id` must wait for next. `granted` counts its latches that nothing blocks any more,
    /// first the points and then the spans.
    ///
    /// It waits for the last blocker first. The others are then mostly gone, so a release wakes few tasks.
    fn next_wait(&mut self, id: u64, set: &LatchSet, granted: &mut usize) -> Option<oneshot::Receiver<()>> {
        loop {
            let blocker = if let Some((key, mode)) = set.points.get(*granted) {
                let point = self.points.get(key).and_then(|point| point.blocker(id, *mode));
                point.max(self.blocking_span(id, *mode, |span| span.contains(key.as_bytes())))
            } else {
                let (span, mode) = set.spans.get(*granted - set.points.len())?;
                let points = self.points.range::<Key, _>(&span.start..&span.end);
                let point = points.filter_map(|(_, point)| point.blocker(id, *mode)).max();
                point.max(self.blocking_span(id, *mode, |other| other.overlaps(span)))
            };
            if let Some(blocker) = blocker {
                let (release, released) = oneshot::channel();
                self.waits.entry(blocker).or_default().push(release);
                return Some(released);
            }
            *granted += 1;
        }
    }

    /// The last acquisition before `id` with a span that overlaps and conflicts.
    fn blocking_span(&self, id: u64, mode: Mode, overlaps: impl Fn(&Span) -> bool) -> Option<u64> {
        let earlier = &self.spans[..self.spans.partition_point(|(other, ..)| *other < id)];
        earlier.iter().rfind(|(_, span, other)| mode.conflicts(*other) && overlaps(span)).map(|(id, ..)| *id)
    }
}

impl Drop for LatchGuard {
    fn drop(&mut self) {
        let mut inner = self.latches.inner.lock();
        for (key, mode) in self.set.points.drain(..) {
            let Entry::Occupied(mut point) = inner.points.entry(key) else { continue };
            let ids = point.get_mut().of(mode);
            if let Ok(at) = ids.binary_search(&self.id) {
                ids.remove(at);
            }
            if point.get().shared.is_empty() && point.get().exclusive.is_empty() {
                point.remove();
            }
        }
        if !self.set.spans.is_empty() {
            inner.spans.retain(|(id, ..)| *id != self.id);
        }
        let waiting = inner.waits.remove(&self.id);
        // The tasks that wake need the mutex.
        drop(inner);
        drop(waiting);
    }
}

#[cfg(test)]
mod tests {
    use futures::future::maybe_done;
    use futures::stream::FuturesUnordered;
    use futures::{FutureExt as _, StreamExt as _};
    use proptest::prelude::*;

    use super::*;

    fn key(i: u8) -> Key {
        Key::from(vec![i])
    }

    fn set(parts: &[(u8, u8, bool)]) -> LatchSet {
        let mut set = LatchSet::default();
        for (start, len, exclusive) in parts {
            let mode = if *exclusive { Mode::Exclusive } else { Mode::Shared };
            match len {
                0 => set.key(&key(*start), mode),
                _ => set.span(&Span::new(key(*start), key(start + len)), mode),
            }
        }
        set
    }

    /// The naive model: an earlier acquisition that overlaps and is not released yet blocks.
    fn overlap(a: &[(u8, u8, bool)], b: &[(u8, u8, bool)]) -> bool {
        a.iter().any(|(s1, l1, x1)| {
            b.iter()
                .any(|(s2, l2, x2)| (*x1 || *x2) && s1 < &(s2 + (*l2).max(1)) && s2 < &(s1 + (*l1).max(1)))
        })
    }

    proptest! {
        #[test]
        fn an_acquisition_waits_exactly_for_the_earlier_ones_that_overlap(
            steps in proptest::collection::vec(
                (proptest::collection::vec((0u8..6, 0u8..4, any::<bool>()), 1..4), any::<proptest::sample::Index>(), any::<bool>()),
                1..40,
            )
        ) {
            let latches = Arc::new(Latches::default());
            let mut live = Vec::new();
            for (parts, index, release) in steps {
                // `FuturesUnordered` polls it again only after a wake-up.
                let woken = FuturesUnordered::from_iter([latches.acquire(set(&parts))]);
                live.push((parts, Box::pin(maybe_done(woken.collect::<Vec<_>>()))));
                if release {
                    // Any acquisition may be dropped, a waiting one too.
                    live.remove(index.index(live.len()));
                }
                for i in 0..live.len() {
                    let blocked = live[..i].iter().any(|(earlier, ..)| overlap(earlier, &live[i].0));
                    prop_assert_eq!(live[i].1.as_mut().now_or_never().is_none(), blocked);
                }
            }
            live.clear();
            prop_assert!(latches.is_empty());
        }
    }

    #[test]
    fn each_writer_of_a_hot_key_waits_for_one_other() {
        let latches = Arc::new(Latches::default());
        let writer = || Box::pin(maybe_done(latches.acquire(set(&[(0, 0, false), (1, 0, true)]))));
        let mut writers: Vec<_> = (0..50).map(|_| writer()).collect();
        while !writers.is_empty() {
            assert_eq!(writers.iter_mut().filter_map(|writer| writer.now_or_never()).count(), 1);
            assert!(latches.inner.lock().waits.values().all(|waiting| waiting.len() == 1));
            drop(writers.remove(0));
        }
    }

    #[tokio::test]
    async fn a_wait_that_is_given_up_leaves_no_trace() {
        let latches = Arc::new(Latches::default());
        let first = latches.acquire(set(&[(1, 0, true)])).await;
        let second = latches.acquire(set(&[(1, 0, true)]));
        assert!(futures::FutureExt::now_or_never(second).is_none());
        drop(first);
        let third = futures::FutureExt::now_or_never(latches.acquire(set(&[(0, 5, true)])));
        assert!(third.is_some());
        drop(third);
        assert!(latches.is_empty());
    }
}
