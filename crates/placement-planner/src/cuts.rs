//! [`Profile`]: where a range can be cut into parts of equal cost, without dividing its transactions. No I/O.

use std::ops::Range;

use base::{Key, Span};
use replica::{Indivisible, KeySample};

use crate::{shards, system_keys};

/// Fewer samples say nothing.
const SAMPLES_MIN: usize = 96;
/// A part needs about so many samples.
const SAMPLES_PER_PART: usize = 16;
/// A part has at least this share of the cost that it should have.
const PART_MIN: f64 = 0.4;
/// At most this share of a part's requests, and of its writes, may use other parts too.
const DIVIDED_MAX: f64 = 1.0 / 3.0;
/// Writes with less than this share of a part's cost may all be divided.
const NEGLIGIBLE: f64 = 0.03;

/// A part of a range.
#[derive(Clone, Debug, PartialEq)]
pub struct Part {
    /// Its first key.
    pub start: Key,
    /// Its share of the range's cost.
    pub share: f64,
}

/// Where a range with these requests may be cut.
pub fn profile(span: &Span, samples: &[KeySample]) -> Profile {
    let align = |key: &Key| system_keys::boundary(span, shards::align(key.clone(), span));
    Profile::new(&span.start, samples, |key| align(key).filter(|at| *at < span.end))
}

/// Sampled requests, over the keys at which their range may be cut.
pub struct Profile {
    /// In order. The first is the start of the range. A *slot* is the span from one of them to the next.
    keys: Vec<Key>,
    /// The oldest first.
    uses: Vec<Use>,
    /// For each key, and for the end: the share of the cost below it.
    below: Vec<f64>,
    /// For each key: the share of the requests with keys on both sides, plus that of the writes.
    across: Vec<f64>,
}

/// The slots of a request, and its share of the cost.
struct Use {
    first: usize,
    last: usize,
    is_write: bool,
    share: f64,
}

impl Profile {
    /// For a range that begins at `start`. `align` gives a key near its argument at which the range may be cut.
    pub fn new(start: &Key, samples: &[KeySample], align: impl Fn(&Key) -> Option<Key>) -> Profile {
        let mut keys: Vec<Key> = samples.iter().filter_map(|sample| align(&sample.first)).collect();
        keys.retain(|key| key > start);
        keys.push(start.clone());
        keys.sort();
        keys.dedup();
        // One long request must not decide where the others go.
        let mut costs: Vec<u64> = samples.iter().map(|sample| sample.cpu_ns).collect();
        costs.sort_unstable();
        let cost_max = costs.get(costs.len() * 19 / 20).copied().unwrap_or(0);
        let cost = |sample: &KeySample| sample.cpu_ns.min(cost_max) as f64 + 1.0;
        let total: f64 = samples.iter().map(cost).sum();
        let writes = samples.iter().filter(|sample| sample.is_write).count();

        let slot = |key: &Key| keys.partition_point(|other| other <= key).saturating_sub(1);
        let mut below = vec![0.0; keys.len() + 1];
        let mut across = below.clone();
        let mut uses = Vec::new();
        for sample in samples {
            let (first, last, share) = (slot(&sample.first), slot(&sample.last), cost(sample) / total);
            let weight = 1.0 / samples.len() as f64 + if sample.is_write { 1.0 / writes as f64 } else { 0.0 };
            below[first + 1] += share;
            across[first + 1] += weight;
            across[last + 1] -= weight;
            uses.push(Use { first, last, is_write: sample.is_write, share });
        }
        Profile { keys, uses, below: running_sums(below), across: running_sums(across) }
    }

    /// At least two parts, and at most `count` if that is more.
    ///
    /// # Errors
    /// If no cut would help.
    pub fn parts(&self, count: usize) -> Result<Vec<Part>, Indivisible> {
        if self.uses.len() < SAMPLES_MIN {
            return Err(Indivisible::Idle);
        }
        let count = count.clamp(2, self.uses.len() / SAMPLES_PER_PART);
        let (each, end) = (1.0 / count as f64, self.keys.len());
        let part = |from: usize, to: usize| Part {
            start: self.keys[from].clone(),
            share: self.below[to] - self.below[from],
        };
        let (mut parts, mut from, mut refusal) = (Vec::new(), 0, None);
        for number in 1..count {
            let distance = |at: usize| (self.below[at] - number as f64 * each).abs();
            let smaller = |at: usize| (self.below[at] - self.below[from]).min(1.0 - self.below[at]);
            let near = (from + 1..end).filter(|at| distance(*at) < each && smaller(*at) >= PART_MIN * each);
            let fault = |at: &usize| distance(*at) + self.across[*at];
            let Some(at) = near.min_by(|a, b| fault(a).total_cmp(&fault(b))) else { continue };
            match self.check(from..at).and_then(|()| self.check(at..end)) {
                Ok(()) => {
                    parts.push(part(from, at));
                    from = at;
                }
                Err(why) => refusal = Some(why),
            }
        }
        if parts.is_empty() {
            let middle = self.below.partition_point(|share| *share <= 0.5).clamp(1, end) - 1;
            return Err(refusal.unwrap_or_else(|| Indivisible::OneKey(self.keys[middle].clone())));
        }
        parts.push(part(from, end));
        Ok(parts)
    }

    /// Whether these slots would make a good range.
    fn check(&self, slots: Range<usize>) -> Result<(), Indivisible> {
        let (mut all, mut divided, mut writes, mut divided_writes) = (0.0, 0.0, 0.0, 0.0);
        let (mut older, mut newer) = (0_usize, 0_usize);
        for (number, used) in self.uses.iter().enumerate() {
            let (has_first, has_last) = (slots.contains(&used.first), slots.contains(&used.last));
            if !has_first && !has_last {
                continue;
            }
            let written = if used.is_write { used.share } else { 0.0 };
            all += used.share;
            writes += written;
            if has_first != has_last {
                divided += used.share;
                divided_writes += written;
            }
            if number < self.uses.len() / 2 { older += 1 } else { newer += 1 }
        }
        if divided > DIVIDED_MAX * all || divided_writes > f64::max(DIVIDED_MAX * writes, NEGLIGIBLE * all) {
            Err(Indivisible::Together)
        } else if older.min(newer) * 6 < older + newer {
            Err(Indivisible::Moving)
        } else {
            Ok(())
        }
    }
}

fn running_sums(mut values: Vec<f64>) -> Vec<f64> {
    let mut sum = 0.0;
    for value in &mut values {
        sum += *value;
        *value = sum;
    }
    values
}

#[cfg(test)]
mod tests {
    use base::env::Rng;

    use super::*;

    fn key(n: u64) -> Key {
        Key::from(n.to_be_bytes().to_vec())
    }

    /// `request` makes the first key, the last key and the cost of a write from its number and a random key below 900.
    fn parts(count: usize, request: impl Fn(u64, u64) -> (u64, u64, u64)) -> Result<Vec<Part>, Indivisible> {
        let rng = Rng::new(1);
        let samples: Vec<KeySample> = (0..1_000)
            .map(|number| request(number, rng.below(900)))
            .map(|(first, last, cpu_ns)| KeySample {
                first: key(first),
                last: key(last),
                is_write: true,
                cpu_ns,
            })
            .collect();
        Profile::new(&Key::MIN, &samples, |key| Some(key.clone())).parts(count)
    }

    #[test]
    fn parts_have_equal_cost() {
        let even = parts(9, |_, at| (at, at, 100)).unwrap();
        assert!(even.len() == 9 && even.iter().all(|part| (0.1..0.125).contains(&part.share)), "{even:?}");
        let skewed = parts(2, |_, at| (at, at, if at < 100 { 800 } else { 100 })).unwrap();
        assert!((key(70)..key(200)).contains(&skewed[1].start), "{skewed:?}");
    }

    #[test]
    fn only_a_few_transactions_may_be_divided() {
        assert_eq!(parts(9, |_, at| (at, 1_000 + at, 100)), Err(Indivisible::Together));
        let tenth = parts(3, |n, at| if n % 10 == 0 { (at.min(n), at.max(n), 100) } else { (at, at, 100) });
        assert_eq!(tenth.unwrap().len(), 3);
        let two_applications = parts(2, |_, at| (at, if at < 300 { 299 } else { 899 }, 100)).unwrap();
        assert!((key(300)..key(310)).contains(&two_applications[1].start), "{two_applications:?}");
    }

    #[test]
    fn one_key_and_ascending_keys_are_not_cut() {
        assert_eq!(parts(9, |_, _| (7, 7, 100)), Err(Indivisible::OneKey(key(7))));
        assert_eq!(parts(9, |n, _| (n, n, 100)), Err(Indivisible::Moving));
    }
}
