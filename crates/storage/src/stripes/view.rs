//! [`StripeView`]: what the scans of one snapshot may do with the stripes.

use std::any::Any;
use std::sync::Arc;

use base::{Key, Span, Timestamp};
use parking_lot::MutexGuard;

use super::Stripes;
use super::map::{Cached, Size, Stripe, StripeMap};
use crate::planted::{self, Bug};

/// After so many, a stripe is filled only if no write has come between two scans.
const WASTED_FILLS_MAX: u8 = 2;
/// Scans that do not fill stripes add borders only while these take less than one in so many bytes of the cache.
const BORDER_PARTS: usize = 8;
/// A stripe takes about so many times as long from the engine as from the cache.
const ENGINE_WEIGHT: usize = 16;
/// The division of a span lets writers have the lock after so many stripes.
const LOCKED_STRIPES_MAX: usize = 256;

/// What a stripe caches. Only the scans know its type.
pub type Content = Arc<dyn Any + Send + Sync>;

/// The stripes for the scans of one snapshot.
#[derive(Clone, Copy)]
pub struct StripeView<'a> {
    pub(super) stripes: &'a Stripes,
    /// The snapshot has all numbered writes up to this one.
    pub(super) seen: u64,
}

/// How a scan should read the first keys of its span.
pub enum Stretch {
    /// From these contents of neighbouring stripes.
    Cached {
        /// In the order of their keys.
        contents: Vec<Content>,
        /// The span of all these stripes. Its ends may lie outside of the scan's span.
        span: Span,
    },
    /// From the engine, for [`StripeView::store`].
    Fill {
        /// The stripe may end here, or earlier.
        end: Key,
        /// A content for exactly the keys up to `end`. It does not serve this scan.
        known: Option<Content>,
    },
    /// From the engine up to this key, for [`StripeView::note`].
    Plain(Key),
}

/// A stripe that a scan has read from the engine.
pub struct Filling {
    /// Its keys.
    pub span: Span,
    /// Another stripe of its size would fit the same content.
    pub is_small: bool,
    /// The content and its size in bytes. `None` unless all keys were settled (CC1).
    pub content: Option<(Content, usize)>,
    /// It has no content because that would be too large.
    pub is_too_large: bool,
    /// The timestamp of the scan.
    pub read_ts: Timestamp,
}

impl StripeView<'_> {
    /// Whether a whole stripe lies in the span. Then a scan of the span is probably long.
    pub fn has_stripe_within(&self, span: &Span) -> bool {
        if !self.stripes.is_used() {
            return false;
        }
        let state = self.stripes.state.lock();
        let first = state.map.starting_from(&span.start).next();
        first.is_some_and(|(_, stripe)| stripe.end <= span.end)
    }

    /// The next step of a scan at `read_ts` that has `rest` left. It takes at most `count_max` contents, and only those
    /// that `serves` accepts.
    pub fn next(
        &self,
        rest: &Span,
        read_ts: Timestamp,
        count_max: usize,
        serves: &dyn Fn(&Content) -> bool,
    ) -> Stretch {
        self.stripes.change(|state| {
            let map = &mut state.map;
            let Some(first) = map.at(rest.start.as_bytes()).map(|(start, _)| start.clone()) else {
                return Stretch::Plain(gap_end(map, rest));
            };
            let now = map.tick();
            let mut contents = Vec::new();
            let mut end = &first;
            for (start, stripe) in map.starting_from_mut(&first).take(count_max) {
                if start != end || *start >= rest.end || !self.can_read(stripe, read_ts, serves) {
                    break;
                }
                stripe.visit(now);
                if let Some(cached) = &mut stripe.cached {
                    (cached.used, cached.was_read) = (now, true);
                    contents.push(cached.content.clone());
                }
                end = &stripe.end;
            }
            if contents.is_empty() {
                return self.fill_or_read(map, rest);
            }
            Stretch::Cached { contents, span: Span::new(first.clone(), end.clone()) }
        })
    }

    /// A long scan has read these keys from the engine. The scans of later snapshots may fill their stripes.
    pub fn note(&self, span: &Span) {
        self.stripes.change(|state| {
            if !self.stripes.watch(state) {
                return;
            }
            let map = &mut state.map;
            let has_room = map.border_bytes() < self.stripes.limits.bytes_max / BORDER_PARTS;
            if has_room && map.at(span.end.as_bytes()).is_some_and(|(_, stripe)| stripe.cached.is_none()) {
                map.split(&span.end);
            }
            let now = map.tick();
            let mut rest = span.clone();
            while !rest.is_empty() {
                let start = match map.at(rest.start.as_bytes()).map(|(start, _)| start.clone()) {
                    Some(start) => start,
                    None => cover_gap(map, &rest, has_room),
                };
                let Some((_, stripe)) = map.starting_from_mut(&start).next() else { break };
                // A scan may read a long stripe in many turns and pages. Only the last one counts.
                if stripe.end <= span.end {
                    stripe.visit(now);
                }
                if stripe.size == Size::Unbounded && start >= span.start && stripe.end <= span.end {
                    stripe.size = Size::Uncut;
                }
                rest.start = stripe.end.clone();
            }
        });
    }

    /// Makes a stripe of what a scan of the span `scanned` has read.
    pub fn store(&self, filling: Filling, scanned: &Span) {
        let Filling { span, is_small, content, is_too_large, read_ts } = filling;
        self.stripes.change(|state| {
            if !state.is_watching {
                return;
            }
            let map = &mut state.map;
            let mut stripe = successor(map, &span, if is_small { Size::Small } else { Size::Full });
            let now = map.tick();
            stripe.visit(now);
            if let Some((content, bytes)) = content.filter(|_| self.has_seen(&stripe)) {
                stripe.cached = Some(Cached {
                    content,
                    bytes,
                    settled_ts: read_ts,
                    used: now,
                    was_read: false,
                    is_full: false,
                });
                // The keys are as they were when the earlier content was made.
                if let Some((start, old)) = map.at(span.start.as_bytes())
                    && (start, &old.end) == (&span.start, &span.end)
                    && let (Some(old), Some(new)) = (&old.cached, &mut stripe.cached)
                {
                    (new.settled_ts, new.was_read) = (read_ts.min(old.settled_ts), old.was_read);
                }
                self.stripes.limits.filled.inc();
            } else if map.overlapping(&span).any(|(_, old)| old.cached.is_some()) {
                if let Some((start, old)) = map.starting_from_mut(&span.start).next()
                    && *start == span.start
                    && let Some(cached) = &mut old.cached
                {
                    cached.is_full |= is_too_large;
                }
                return;
            }
            map.split(&span.start);
            map.split(&span.end);
            map.remove_within(&span);
            let before =
                map.ending_at(&span.start).filter(|(_, before)| is_small && before.size == Size::Small);
            let joined_start = before.map(|(start, _)| start.clone()).filter(|start| *start >= scanned.start);
            if let Some(before) = joined_start.as_ref().and_then(|start| map.remove(start)) {
                // The next scan fills one stripe for both.
                stripe.inherit(&before);
                (stripe.size, stripe.cached) = (Size::Full, None);
            }
            map.insert(joined_start.as_ref().unwrap_or(&span.start), stripe);
        });
    }

    /// About `count` parts of the span that take about the same time, cut at the borders of stripes. `None` unless
    /// stripes of a known size cover it.
    pub fn divide(&self, span: &Span, count: usize) -> Option<Vec<Span>> {
        let borders = self.weighted_borders(span)?;
        let total = borders.last()?.1;
        let mut parts = Vec::with_capacity(count);
        let mut rest = span.clone();
        for (end, passed) in borders {
            if passed * count >= total * (parts.len() + 1) && end < span.end {
                parts.push(Span::new(std::mem::replace(&mut rest.start, end.clone()), end));
            }
        }
        parts.push(rest);
        Some(parts)
    }

    /// The ascending ends of the stripes that cover the span, each with the weight of all up to it. Writes may change
    /// the stripes meanwhile, which only makes the weights less exact.
    fn weighted_borders(&self, span: &Span) -> Option<Vec<(Key, usize)>> {
        let weight = |stripe: &Stripe| match stripe.size {
            _ if stripe.cached.is_some() => Some(1),
            Size::Small | Size::Full => Some(ENGINE_WEIGHT),
            Size::Uncut => Some(4 * ENGINE_WEIGHT),
            Size::Unbounded => None,
        };
        let (mut borders, mut total, mut rest) = (Vec::new(), 0, span.clone());
        while rest.start < rest.end {
            borders.reserve(LOCKED_STRIPES_MAX);
            let state = self.stripes.state.lock();
            let mut covered = &rest.start;
            for (start, stripe) in state.map.overlapping(&rest).take(LOCKED_STRIPES_MAX) {
                total += weight(stripe).filter(|_| start <= covered)?;
                covered = &stripe.end;
                borders.push((covered.clone(), total));
            }
            rest.start = (*covered > rest.start).then(|| covered.clone())?;
            MutexGuard::unlock_fair(state);
        }
        Some(borders)
    }

    /// CC2
    fn has_seen(&self, stripe: &Stripe) -> bool {
        stripe.changed <= self.seen || planted::on(Bug::OldSnapshotUsesStripe)
    }

    fn can_read(&self, stripe: &Stripe, read_ts: Timestamp, serves: &dyn Fn(&Content) -> bool) -> bool {
        // CC1
        let is_settled =
            |cached: &Cached| cached.settled_ts <= read_ts || planted::on(Bug::StripeServesOlderRead);
        self.has_seen(stripe)
            && stripe.cached.as_ref().is_some_and(|cached| is_settled(cached) && serves(&cached.content))
    }

    /// For a scan whose next key lies in a stripe that cannot serve it.
    fn fill_or_read(&self, map: &mut StripeMap, rest: &Span) -> Stretch {
        let Some((start, stripe)) = map.at(rest.start.as_bytes()) else {
            return Stretch::Plain(gap_end(map, rest));
        };
        let mut end = (&stripe.end).min(&rest.end).clone();
        // To fill a part would cost the other scans their content.
        let would_split = stripe.cached.is_some() && (*start != rest.start || stripe.end > rest.end);
        let is_hot = stripe.is_written && stripe.wasted_fills >= WASTED_FILLS_MAX;
        let is_uncut = |stripe: &Stripe| matches!(stripe.size, Size::Uncut | Size::Unbounded);
        let was_uncut = is_uncut(stripe);
        // It evicts only what no scan has used while two have passed here. So a scan of a table that does not fit keeps
        // the stripes at its start.
        let before = stripe.visits[1];
        let is_taken = stripe.cached.as_ref().is_some_and(|cached| cached.is_full && cached.used >= before);
        if would_split
            || is_taken
            || is_hot
            || !self.has_seen(stripe)
            || !map.make_room(self.stripes.limits.bytes_max, before)
        {
            return Stretch::Plain(end);
        }
        let cached = map.at(rest.start.as_bytes()).and_then(|(_, stripe)| stripe.cached.as_ref());
        let known = cached.filter(|cached| !cached.is_full).map(|cached| cached.content.clone());
        // Otherwise the rows that exceed a stripe would make ever more small ones.
        if known.is_none()
            && let Some((next_start, next)) = map.at(end.as_bytes())
            && *next_start == end
            && next.end <= rest.end
            && self.has_seen(next)
            && (next.size == Size::Small || (was_uncut && is_uncut(next)))
        {
            end = next.end.clone();
        }
        Stretch::Fill { end, known }
    }
}

/// Where the gap at the start of `rest` ends within it.
fn gap_end(map: &StripeMap, rest: &Span) -> Key {
    map.starting_from(&rest.start).next().map_or(&rest.end, |(start, _)| start.min(&rest.end)).clone()
}

/// Covers the gap at the start of `rest` with a stripe, and returns its start. Without room, it rather extends one.
fn cover_gap(map: &mut StripeMap, rest: &Span, has_room: bool) -> Key {
    let stripe = Stripe::new(gap_end(map, rest), map.last_write, Size::Uncut);
    let is_new = |before: &Stripe| before.cached.is_none() && before.visits[1] == 0;
    let before = map.ending_at(&rest.start).filter(|(_, before)| !has_room && is_new(before));
    let Some(start) = before.map(|(start, _)| start.clone()) else {
        map.insert(&rest.start, stripe);
        return rest.start.clone();
    };
    map.remove(&start);
    map.insert(&start, Stripe { size: Size::Unbounded, ..stripe });
    start
}

/// A stripe without a content, to take the place of those in the span.
fn successor(map: &StripeMap, span: &Span, size: Size) -> Stripe {
    let mut stripe = Stripe::new(span.end.clone(), 0, size);
    let mut covered = &span.start;
    for (start, old) in map.overlapping(span) {
        stripe.inherit(old);
        if start <= covered {
            covered = &old.end;
        }
    }
    if *covered < span.end {
        stripe.changed = map.last_write;
    }
    stripe
}
