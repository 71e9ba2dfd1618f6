//! [`LoadRecorder`]: how many requests a range gets, on which keys, and from which nodes. [`split_key`] finds a key that
//! divides them.
//!
//! A leaseholder keeps this in memory. Every request is counted, and a few are sampled.

use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use base::{Key, NodeId, Span};
use parking_lot::Mutex;
use proto::{RangeLoad, Request};
use tokio::time::Instant;

use crate::metrics::Metrics;

/// One of this many requests is sampled.
const SAMPLED: u64 = 16;
/// The newest samples are kept: those of a few seconds in a busy range.
const SAMPLES_MAX: usize = 512;
/// Fewer samples say nothing.
const SAMPLES_MIN: usize = 128;
/// A rate is measured over at least this time.
const MEASURED_OVER: Duration = Duration::from_secs(1);
/// The measured rates are averaged over about this time.
const AVERAGED_OVER: Duration = Duration::from_secs(10);

/// Counts the requests of a range, and samples their keys and nodes.
pub(crate) struct LoadRecorder {
    requests: AtomicU64,
    writes: AtomicU64,
    recent: Mutex<Recent>,
}

struct Recent {
    /// When the rates were last measured, and the counters at that time.
    since: Instant,
    requests: u64,
    writes: u64,
    load: RangeLoad,
    samples: VecDeque<Sample>,
}

/// A sampled request.
#[derive(Clone, Debug)]
struct Sample {
    /// The smallest and the greatest key.
    first: Key,
    last: Key,
    is_write: bool,
    gateway: NodeId,
}

/// Why no key divides the load of a range.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Indivisible {
    /// There are too few requests.
    #[error("it has few requests")]
    Idle,
    /// Most requests use this key.
    #[error("most requests use one key")]
    OneKey(Key),
    /// The requests move through the keys, so that soon they would all use one side.
    #[error("its requests move through the keys, for example because new rows are added at the end")]
    Moving,
    /// Requests that need both sides would become slower.
    #[error("transactions write on both sides of each possible split")]
    Together,
}

impl Default for LoadRecorder {
    fn default() -> LoadRecorder {
        let recent = Recent {
            since: Instant::now(),
            requests: 0,
            writes: 0,
            load: RangeLoad::default(),
            samples: VecDeque::new(),
        };
        LoadRecorder { requests: AtomicU64::new(0), writes: AtomicU64::new(0), recent: Mutex::new(recent) }
    }
}

impl LoadRecorder {
    /// This replica becomes leaseholder: what it recorded earlier is old.
    pub fn begin(&self) {
        let recent = &mut *self.recent.lock();
        recent.since = Instant::now();
        recent.requests = self.requests.load(Ordering::Relaxed);
        recent.writes = self.writes.load(Ordering::Relaxed);
        recent.load = RangeLoad::default();
        recent.samples.clear();
    }

    /// Records a request from this node. Background work does not count.
    pub fn record(&self, request: &Request, gateway: NodeId, metrics: &Metrics) {
        let is_write = match request {
            Request::Get(_) | Request::Scan(_) | Request::Batch(_) => false,
            Request::Commit(_) | Request::DeferredCommit(_) | Request::Update(_) | Request::Prepare(_) => {
                true
            }
            _ => return,
        };
        let number = self.requests.fetch_add(1, Ordering::Relaxed);
        if is_write {
            self.writes.fetch_add(1, Ordering::Relaxed);
            metrics.writes.inc();
        } else {
            metrics.reads.inc();
        }
        if number.is_multiple_of(SAMPLED)
            && let Some((first, last)) = extent(request)
            && let Some(mut recent) = self.recent.try_lock()
        {
            if recent.samples.len() == SAMPLES_MAX {
                recent.samples.pop_front();
            }
            // Copies, because a key of a message keeps the whole message in memory.
            let (first, last) = (Key::from(first.as_bytes()), Key::from(last.as_bytes()));
            recent.samples.push_back(Sample { first, last, is_write, gateway });
        }
    }

    /// The load now.
    pub fn load(&self) -> RangeLoad {
        let recent = &mut *self.recent.lock();
        let passed = recent.since.elapsed();
        if passed >= MEASURED_OVER {
            let requests = self.requests.load(Ordering::Relaxed);
            let writes = self.writes.load(Ordering::Relaxed);
            let old = (-passed.as_secs_f64() / AVERAGED_OVER.as_secs_f64()).exp();
            let average =
                |before: f64, count: u64| before * old + count as f64 / passed.as_secs_f64() * (1.0 - old);
            recent.load.requests = average(recent.load.requests, requests - recent.requests);
            recent.load.writes = average(recent.load.writes, writes - recent.writes);
            let samples = recent.samples.len();
            let gateway = most_common(recent.samples.iter().map(|sample| &sample.gateway));
            recent.load.gateway =
                gateway.filter(|(_, count)| count * 3 >= samples * 2).map(|(node, _)| *node);
            let points = recent.samples.iter().filter(|sample| sample.first == sample.last);
            let hot_key = most_common(points.map(|sample| &sample.first));
            recent.load.hot_key =
                hot_key.filter(|(_, count)| count * 3 >= samples).map(|(key, _)| key.clone());
            (recent.since, recent.requests, recent.writes) = (Instant::now(), requests, writes);
        }
        recent.load.clone()
    }

    /// Notes why the range is not split although it is busy.
    pub fn set_not_split(&self, why: Option<&Indivisible>) {
        self.recent.lock().load.not_split = why.map(ToString::to_string);
    }

    /// A key that divides the requests to a span into two similar parts.
    ///
    /// # Errors
    /// If there is none.
    pub fn split_key(&self, span: &Span) -> Result<Key, Indivisible> {
        let samples = self.recent.lock();
        let samples = samples.samples.iter().filter(|sample| span.contains(sample.first.as_bytes()));
        split_key(&samples.cloned().collect::<Vec<_>>())
    }
}

/// The smallest and the greatest key of a request.
fn extent(request: &Request) -> Option<(&Key, &Key)> {
    match request {
        Request::Get(request) => Some((request.keys.iter().min()?, request.keys.iter().max()?)),
        Request::Scan(request) => Some((&request.span.start, &request.span.end)),
        Request::Batch(request) => request.extent(),
        Request::Commit(request) => Some((&request.writes.first()?.key, &request.writes.last()?.key)),
        Request::DeferredCommit(request) => {
            Some((&request.commit.writes.first()?.key, &request.commit.writes.last()?.key))
        }
        Request::Prepare(request) => Some((&request.writes.first()?.key, &request.writes.last()?.key)),
        Request::Update(request) => Some((&request.key, &request.key)),
        _ => None,
    }
}

/// The most common of some values, and how often it occurs.
fn most_common<'s, T: Ord>(all: impl Iterator<Item = &'s T>) -> Option<(&'s T, usize)> {
    let mut counts: BTreeMap<&T, usize> = BTreeMap::new();
    for value in all {
        *counts.entry(value).or_default() += 1;
    }
    counts.into_iter().max_by_key(|(_, count)| *count)
}

/// How a key divides some requests.
struct Division {
    /// The smaller side.
    least: usize,
    /// Requests on both sides.
    both: usize,
    /// Writes on both sides.
    both_writes: usize,
    writes: usize,
    all: usize,
}

impl Division {
    fn of(samples: &[Sample], at: &Key) -> Division {
        let below = samples.iter().filter(|sample| sample.last < *at).count();
        let above = samples.iter().filter(|sample| sample.first >= *at).count();
        let writes = samples.iter().filter(|sample| sample.is_write);
        Division {
            least: below.min(above),
            both: samples.len() - below - above,
            both_writes: writes.clone().filter(|sample| sample.first < *at && sample.last >= *at).count(),
            writes: writes.count(),
            all: samples.len(),
        }
    }

    /// Each side has a quarter of the requests at least.
    fn is_even(&self) -> bool {
        self.least * 4 >= self.all
    }

    /// More than a tenth of the writes, or a fifth of all requests, need both sides.
    fn is_together(&self) -> bool {
        self.both_writes * 10 > self.writes || self.both * 5 > self.all
    }
}

/// A key that divides the requests into similar parts. It is found with the older half of the samples, and must suit the
/// newer half too: otherwise the requests move through the keys.
fn split_key(samples: &[Sample]) -> Result<Key, Indivisible> {
    if samples.len() < SAMPLES_MIN {
        return Err(Indivisible::Idle);
    }
    let (older, newer) = samples.split_at(samples.len() / 2);
    let mut keys: Vec<&Key> = older.iter().map(|sample| &sample.first).collect();
    keys.sort();
    let (least, middle) = (keys[0], keys[keys.len() / 2]);
    let mut candidates: Vec<&Key> =
        (1..16).map(|n| keys[keys.len() * n / 16]).filter(|key| *key > least).collect();
    candidates.dedup();
    let divisions = candidates.into_iter().map(|key| (key, Division::of(older, key)));
    let best = divisions.filter(|(_, division)| division.is_even());
    let Some((key, division)) = best.min_by_key(|(_, division)| (division.both, usize::MAX - division.least))
    else {
        let same = keys.iter().filter(|key| **key == middle).count();
        return Err(if same * 3 > keys.len() {
            Indivisible::OneKey(middle.clone())
        } else {
            Indivisible::Together
        });
    };
    if division.is_together() {
        Err(Indivisible::Together)
    } else if !Division::of(newer, key).is_even() {
        Err(Indivisible::Moving)
    } else {
        Ok(key.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(n: u64) -> Key {
        Key::from(n.to_be_bytes().to_vec())
    }

    fn samples(keys: impl Fn(u64) -> (u64, u64)) -> Vec<Sample> {
        let sample =
            |(first, last)| Sample { first: key(first), last: key(last), is_write: true, gateway: NodeId(1) };
        (0..512).map(|n| sample(keys(n))).collect()
    }

    /// A scattered number for each sample.
    fn scattered(n: u64) -> u64 {
        n.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32
    }

    #[test]
    fn even_load_is_divided_in_the_middle() {
        let found = split_key(&samples(|n| (scattered(n) % 1000, scattered(n) % 1000))).expect("a key");
        assert!(key(350) < found && found < key(650), "{found}");
    }

    #[test]
    fn a_hot_key_is_not_divided() {
        let hot = samples(|n| if n % 10 == 0 { (n, n) } else { (700, 700) });
        assert_eq!(split_key(&hot), Err(Indivisible::OneKey(key(700))));
    }

    #[test]
    fn two_hot_keys_are_divided() {
        let hot = samples(|n| if n % 2 == 0 { (7, 7) } else { (9, 9) });
        assert_eq!(split_key(&hot), Ok(key(9)));
    }

    #[test]
    fn sequential_keys_are_not_divided() {
        assert_eq!(split_key(&samples(|n| (n, n))), Err(Indivisible::Moving));
    }

    #[test]
    fn transactions_are_not_divided() {
        let transfers = samples(|n| (scattered(n) % 1000, 1000 + scattered(n + 7) % 1000));
        assert_eq!(split_key(&transfers), Err(Indivisible::Together));
    }

    #[test]
    fn few_requests_say_nothing() {
        assert_eq!(split_key(&samples(|n| (n, n))[..100]), Err(Indivisible::Idle));
    }
}
