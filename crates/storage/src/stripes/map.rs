//! [`StripeMap`]: the stripes in the order of their keys, their memory, and which of them give way.
//!
//! Any stripe may be removed at any time. A stripe that is made of others keeps their latest [`Stripe::changed`], and one
//! that is made of a gap counts as just written (CC2).

use std::collections::BTreeMap;
use std::ops::Bound;

use base::{Key, Span, Timestamp};

use super::Content;

/// A stripe without its keys and its content: its share of the tree, and the headers of its allocations.
const STRIPE_BYTES: usize = 3 * (size_of::<Key>() + size_of::<Stripe>()) / 2 + 96;
/// A scan looks at so many stripes to find room for one.
const SEARCH_STEPS: usize = 64;

#[derive(Default)]
pub(super) struct StripeMap {
    /// By their start. They do not overlap.
    stripes: BTreeMap<Key, Stripe>,
    /// The number of the last write that has begun.
    pub last_write: u64,
    /// Counts the visits of scans, and so orders them.
    clock: u64,
    /// The memory of the stripes without their contents.
    border_bytes: usize,
    content_bytes: usize,
    /// The size of the last content that was stored.
    last_content_bytes: usize,
    /// The start of the last stripe that was considered for eviction.
    hand: Key,
    /// To be freed outside of the lock.
    removed: Vec<Content>,
}

#[derive(Clone)]
pub(super) struct Stripe {
    pub end: Key,
    /// No write with a higher number has concerned its keys.
    pub changed: u64,
    pub size: Size,
    /// When scans have last passed it, the latest first.
    pub visits: [u64; 2],
    /// A write has concerned it since the latest visit.
    pub is_written: bool,
    /// How often in a row a write has removed its content before any scan has read that.
    pub wasted_fills: u8,
    pub cached: Option<Cached>,
}

/// How many rows a stripe had when it was last read.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Size {
    /// Less than half of what a content can have.
    Small,
    /// What one content can have.
    Full,
    /// Not many more than those of one turn of a scan.
    Uncut,
    /// Any number, because there was no memory for more borders.
    Unbounded,
}

#[derive(Clone)]
pub(super) struct Cached {
    pub content: Content,
    pub bytes: usize,
    /// No key has a version above this (CC1).
    pub settled_ts: Timestamp,
    /// When it was stored or last read.
    pub used: u64,
    pub was_read: bool,
    /// With further columns it was too large. So it is not extended, but replaced once it is unused.
    pub is_full: bool,
}

impl Stripe {
    pub fn new(end: Key, changed: u64, size: Size) -> Stripe {
        Stripe { end, changed, size, visits: [0; 2], is_written: false, wasted_fills: 0, cached: None }
    }

    pub fn visit(&mut self, now: u64) {
        self.visits = [now, self.visits[0]];
        self.is_written = false;
    }

    /// Takes over what is known of a stripe whose keys become its own.
    pub fn inherit(&mut self, other: &Stripe) {
        self.changed = self.changed.max(other.changed);
        self.visits = self.visits.max(other.visits);
        self.wasted_fills = self.wasted_fills.max(other.wasted_fills);
    }
}

impl StripeMap {
    pub fn is_empty(&self) -> bool {
        self.stripes.is_empty()
    }

    pub fn bytes(&self) -> usize {
        self.border_bytes + self.content_bytes
    }

    pub fn border_bytes(&self) -> usize {
        self.border_bytes
    }

    /// The time of a visit.
    pub fn tick(&mut self) -> u64 {
        self.clock += 1;
        self.clock
    }

    /// The stripe that has this key, with its start.
    pub fn at(&self, key: &[u8]) -> Option<(&Key, &Stripe)> {
        let last = self.stripes.range::<[u8], _>(up_to(key)).next_back();
        last.filter(|(_, stripe)| key < stripe.end.as_bytes())
    }

    /// The stripe that ends at this key.
    pub fn ending_at(&self, key: &Key) -> Option<(&Key, &Stripe)> {
        self.stripes.range::<Key, _>(..key).next_back().filter(|(_, stripe)| stripe.end == *key)
    }

    /// The stripes that begin at or above this key.
    pub fn starting_from(&self, key: &Key) -> impl Iterator<Item = (&Key, &Stripe)> + use<'_> {
        self.stripes.range::<Key, _>(key..)
    }

    /// The same to change. Their ends and the sizes of their contents must stay.
    pub fn starting_from_mut(&mut self, key: &Key) -> impl Iterator<Item = (&Key, &mut Stripe)> + use<'_> {
        self.stripes.range_mut::<Key, _>(key..)
    }

    pub fn overlapping<'a>(&'a self, span: &'a Span) -> impl Iterator<Item = (&'a Key, &'a Stripe)> {
        let first = self.at(span.start.as_bytes()).map_or(&span.start, |(start, _)| start);
        self.starting_from(first).take_while(move |(start, _)| **start < span.end)
    }

    /// Adds a stripe in a gap.
    pub fn insert(&mut self, start: &Key, mut stripe: Stripe) {
        // A key of a request may be a part of a large buffer.
        let start = Key::from(start.as_bytes());
        stripe.end = Key::from(stripe.end.as_bytes());
        self.border_bytes += border_bytes(&start, &stripe);
        if let Some(cached) = &stripe.cached {
            self.content_bytes += cached.bytes;
            self.last_content_bytes = cached.bytes;
        }
        self.stripes.insert(start, stripe);
    }

    /// Removes the stripe with this start, and returns it without its content.
    pub fn remove(&mut self, start: &Key) -> Option<Stripe> {
        let mut stripe = self.stripes.remove(start)?;
        self.border_bytes -= border_bytes(start, &stripe);
        self.discard(stripe.cached.take());
        Some(stripe)
    }

    /// Removes the stripes that overlap the span.
    pub fn remove_within(&mut self, span: &Span) {
        let starts: Vec<Key> = self.overlapping(span).map(|(start, _)| start.clone()).collect();
        for start in starts {
            self.remove(&start);
        }
    }

    /// Divides the stripe that has this key behind its start. It loses its content.
    pub fn split(&mut self, key: &Key) {
        let found = self.at(key.as_bytes()).map(|(start, _)| start.clone());
        let Some(start) = found.filter(|start| start < key) else { return };
        let Some(mut stripe) = self.remove(&start) else { return };
        if stripe.size != Size::Unbounded {
            stripe.size = Size::Uncut;
        }
        self.insert(&start, Stripe { end: key.clone(), ..stripe.clone() });
        self.insert(key, stripe);
    }

    /// The write with this number concerns a key. Returns whether a content is lost.
    pub fn empty_at(&mut self, key: &[u8], number: u64) -> bool {
        let last = self.stripes.range_mut::<[u8], _>(up_to(key)).next_back();
        let Some((_, stripe)) = last.filter(|(_, stripe)| key < stripe.end.as_bytes()) else { return false };
        stripe.changed = stripe.changed.max(number);
        stripe.is_written = true;
        let Some(cached) = stripe.cached.take() else { return false };
        stripe.wasted_fills = if cached.was_read { 0 } else { stripe.wasted_fills.saturating_add(1) };
        self.discard(Some(cached));
        true
    }

    /// Makes room for one more content, by evicting only what was last used before the time `before`.
    pub fn make_room(&mut self, bytes_max: usize, before: u64) -> bool {
        let room_max = bytes_max - self.last_content_bytes.min(bytes_max / 8);
        for _ in 0..SEARCH_STEPS {
            if self.bytes() <= room_max || before == 0 {
                break;
            }
            let Some(start) = self.advance_hand() else { break };
            let Some(stripe) = self.stripes.get_mut(&start) else { break };
            if stripe.visits[0] < before {
                self.remove(&start);
            } else {
                let unused = stripe.cached.take_if(|cached| cached.used < before);
                self.discard(unused);
            }
        }
        self.bytes() <= room_max
    }

    /// Removes any stripes until the others fit.
    pub fn trim(&mut self, bytes_max: usize) {
        while self.bytes() > bytes_max
            && let Some(start) = self.advance_hand()
        {
            self.remove(&start);
        }
    }

    pub fn take_removed(&mut self) -> Vec<Content> {
        std::mem::take(&mut self.removed)
    }

    fn advance_hand(&mut self) -> Option<Key> {
        let behind = self.stripes.range::<Key, _>((Bound::Excluded(&self.hand), Bound::Unbounded)).next();
        self.hand = behind.or_else(|| self.stripes.first_key_value())?.0.clone();
        Some(self.hand.clone())
    }

    fn discard(&mut self, cached: Option<Cached>) {
        if let Some(cached) = cached {
            self.content_bytes -= cached.bytes;
            self.removed.push(cached.content);
        }
    }
}

fn up_to(key: &[u8]) -> (Bound<&[u8]>, Bound<&[u8]>) {
    (Bound::Unbounded, Bound::Included(key))
}

fn border_bytes(start: &Key, stripe: &Stripe) -> usize {
    STRIPE_BYTES + start.as_bytes().len() + stripe.end.as_bytes().len()
}
