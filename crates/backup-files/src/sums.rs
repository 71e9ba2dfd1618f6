//! [`Sum`]: a checksum of a set of keys and values that does not depend on their order or on how they are divided.

use std::collections::BTreeMap;
use std::hash::Hasher as _;

use base::{Key, Span};
use serde::{Deserialize, Serialize};
use siphasher::sip128::{Hasher128 as _, SipHasher13};

/// The number of keys, and the sum of a hash of each key with its value. It finds mistakes, not forgeries.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sum {
    /// The number of keys.
    pub count: u64,
    hash: u128,
}

impl Sum {
    /// Adds a key.
    pub fn add(&mut self, key: &Key, value: &[u8]) {
        let mut hasher = SipHasher13::new();
        hasher.write(&(key.as_bytes().len() as u64).to_le_bytes());
        hasher.write(key.as_bytes());
        hasher.write(value);
        self.join(Sum { count: 1, hash: hasher.finish128().as_u128() });
    }

    /// Adds the keys of another sum.
    pub fn join(&mut self, other: Sum) {
        self.count = self.count.wrapping_add(other.count);
        self.hash = self.hash.wrapping_add(other.hash);
    }
}

/// The sums of spans that do not overlap.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sums(BTreeMap<Span, Sum>);

impl Sums {
    /// Adds keys to the sum of a span. An empty sum only lists the span.
    pub fn add(&mut self, span: &Span, sum: Sum) {
        self.0.entry(span.clone()).or_default().join(sum);
    }

    /// Adds all sums of another part of the keyspace.
    pub fn join(&mut self, other: &Sums) {
        other.0.iter().for_each(|(span, sum)| self.add(span, *sum));
    }

    /// The spans in order.
    pub fn spans(&self) -> Vec<Span> {
        self.0.keys().cloned().collect()
    }

    /// The sum of a span that is listed.
    pub fn get(&self, span: &Span) -> Option<Sum> {
        self.0.get(span).copied()
    }

    /// For the first span whose sum is another in `found`: what differs, for people.
    pub fn difference(&self, found: &Sums) -> Option<String> {
        self.0.iter().find_map(|(span, sum)| {
            let other = found.get(span).unwrap_or_default();
            let counts = match sum.count == other.count {
                true => "other values".to_owned(),
                false => format!("{} keys instead of {}", other.count, sum.count),
            };
            (*sum != other).then(|| format!("{counts} in {span}"))
        })
    }
}

/// Finds the spans of ascending keys, in a sorted list of spans that do not overlap.
#[derive(Default)]
pub struct SpanCursor(usize);

impl SpanCursor {
    /// The index of the item whose span contains the key. Each call needs the same items.
    pub fn find<T>(&mut self, items: &[T], span_of: impl Fn(&T) -> &Span, key: &Key) -> Option<usize> {
        if span_of(items.get(self.0)?).end <= *key {
            self.0 += items[self.0..].partition_point(|item| span_of(item).end <= *key);
        }
        (span_of(items.get(self.0)?).start <= *key).then_some(self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Manifests store these sums, and a restore compares them.
    #[test]
    fn the_hash_does_not_change() {
        let mut sum = Sum::default();
        sum.add(&Key::from(&b"key"[..]), b"value");
        assert_eq!(sum.hash, 0xb8c6_0e61_8818_dbab_a1ac_c3b9_99dd_ac0c);
    }
}
