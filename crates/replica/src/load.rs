//! [`LoadRecorder`]: how many requests a range gets, on which keys, from which nodes, and how much CPU time they take.
//! [`split_key`] finds a key that divides them.
//!
//! A leaseholder keeps this in memory. Every request is counted, and a few are sampled.

mod stopwatch;

use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use base::{GroupId, Key, NodeId, Span};
use parking_lot::Mutex;
use proto::{BoxFuture, KvError, LocalRead, RangeLoad, Request, Response};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use self::stopwatch::{Stopwatch, is_small};
use crate::evaluator::Evaluator;
use crate::store::Shared;

/// One of this many requests is sampled …
const SAMPLED: u64 = 16;
/// … or more of them, if the whole node would then have fewer samples per second than this.
const NODE_SAMPLES_PER_SECOND: f64 = 200.0;
/// The newest samples are kept: those of a few seconds in a busy range.
const SAMPLES_MAX: usize = 512;
/// Twice as many are kept while they are younger than this.
const FRESH_FOR: Duration = Duration::from_secs(12);
/// Older samples are dropped, so idle ranges keep none.
const KEPT_FOR: Duration = Duration::from_secs(300);
/// Fewer samples say nothing.
const SAMPLES_MIN: usize = 128;
/// A rate is measured over at least this time.
const MEASURED_OVER: Duration = Duration::from_secs(1);
/// The measured rates are averaged over about this time.
const AVERAGED_OVER: Duration = Duration::from_secs(10);
/// The same for CPU time, which is compared with what the node has used in the last seconds.
const CPU_AVERAGED_OVER: Duration = Duration::from_secs(3);
/// What the simulator's model of a CPU charges for a read, for any other request, and for applying a command.
const MODELLED_READ: Duration = Duration::from_micros(20);
const MODELLED_WRITE: Duration = Duration::from_micros(40);
pub(crate) const MODELLED_APPLY: Duration = Duration::from_micros(20);

/// The CPU time in which a leaseholder evaluates requests, in cores.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct RangeCpu {
    /// For reads and locks.
    pub reads: f64,
    /// For requests that go through the log.
    pub writes: f64,
    /// The share of its commits that write in other ranges too.
    pub divided: f64,
}

/// What a leaseholder knows of its range without reading the engine.
pub struct Activity {
    /// The Raft group.
    pub group: GroupId,
    /// The last applied entry.
    pub applied: Option<u64>,
    /// Its requests.
    pub load: RangeLoad,
    /// Their CPU time.
    pub cpu: RangeCpu,
}

/// A sampled request, for the planner.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct KeySample {
    /// Its smallest key.
    pub first: Key,
    /// Its greatest key.
    pub last: Key,
    /// Whether it writes them.
    pub is_write: bool,
    /// The CPU time of its evaluation.
    pub cpu_ns: u64,
}

/// Counts the requests of a range, and samples their keys and nodes.
pub(crate) struct LoadRecorder {
    requests: AtomicU64,
    writes: AtomicU64,
    /// Also counts the requests that only lock, validate or clean up.
    evaluations: AtomicU64,
    /// One of this many evaluations is sampled.
    stride: AtomicU64,
    recent: Mutex<Recent>,
}

struct Recent {
    /// When the rates were last measured, and the counters at that time.
    since: Instant,
    requests: u64,
    writes: u64,
    load: RangeLoad,
    samples: VecDeque<Sample>,
    has_new_samples: bool,
    /// Since the rates were last measured.
    new: Work,
    /// Before that. Older work counts less and less, and so does the time in which it was done.
    earlier: Work,
    earlier_seconds: f64,
}

/// Totals that are estimated from the samples.
#[derive(Clone, Copy, Default)]
struct Work {
    read_seconds: f64,
    write_seconds: f64,
    commits: f64,
    divided_commits: f64,
}

impl Work {
    fn add(&mut self, other: Work, times: f64) {
        self.read_seconds += other.read_seconds * times;
        self.write_seconds += other.write_seconds * times;
        self.commits += other.commits * times;
        self.divided_commits += other.divided_commits * times;
    }
}

/// What a request counts as.
#[derive(Clone, Copy, PartialEq)]
enum Kind {
    Read,
    Lock,
    Commit,
    Prepare,
    CleanUp,
}

impl Kind {
    /// `None` for background work.
    fn of(request: &Request) -> Option<Kind> {
        Some(match request {
            Request::Get(_) | Request::Scan(_) | Request::Batch(_) => Kind::Read,
            Request::Lock(_) | Request::LockFree(_) | Request::Unlock(_) | Request::Validate(_) => Kind::Lock,
            Request::Commit(_) | Request::DeferredCommit(_) | Request::Update(_) | Request::Load(_) => {
                Kind::Commit
            }
            Request::Prepare(_) => Kind::Prepare,
            Request::Record(_) | Request::Resolve(_) | Request::ResolveAll(_) => Kind::CleanUp,
            _ => return None,
        })
    }

    fn is_commit(self) -> bool {
        matches!(self, Kind::Commit | Kind::Prepare)
    }

    fn is_logged(self) -> bool {
        !matches!(self, Kind::Read | Kind::Lock)
    }

    fn work(self, took: Duration) -> Work {
        let write_seconds = if self.is_logged() { took.as_secs_f64() } else { 0.0 };
        Work {
            read_seconds: took.as_secs_f64() - write_seconds,
            write_seconds,
            commits: f64::from(self.is_commit()),
            divided_commits: f64::from(self == Kind::Prepare),
        }
    }
}

/// A sampled request.
#[derive(Clone, Debug)]
struct Sample {
    /// The smallest and the greatest key.
    first: Key,
    last: Key,
    is_write: bool,
    gateway: NodeId,
    took: Duration,
    at: Instant,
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
            has_new_samples: false,
            new: Work::default(),
            earlier: Work::default(),
            earlier_seconds: 0.0,
        };
        LoadRecorder {
            requests: AtomicU64::new(0),
            writes: AtomicU64::new(0),
            evaluations: AtomicU64::new(0),
            stride: AtomicU64::new(SAMPLED),
            recent: Mutex::new(recent),
        }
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
        (recent.new, recent.earlier, recent.earlier_seconds) = Default::default();
    }

    /// Evaluates a request from the node `gateway`, and records it.
    pub fn evaluate<'a>(
        &'a self,
        evaluator: &'a dyn Evaluator,
        request: Request,
        gateway: NodeId,
        shared: &'a Shared,
    ) -> BoxFuture<'a, Result<Response, KvError>> {
        let Some(kind) = Kind::of(&request) else { return evaluator.execute(request) };
        self.count(kind, shared);
        let cpu = shared.env.cpu();
        let modelled = if kind.is_logged() { MODELLED_WRITE } else { MODELLED_READ };
        let Some(stride) = self.draw() else {
            cpu.charge(modelled);
            return evaluator.execute(request);
        };
        let keys = copied_extent(&request);
        let mut stopwatch = Stopwatch::new(&shared.env, is_small(&request));
        let mut evaluating = stopwatch.time(move || {
            cpu.charge(modelled);
            evaluator.execute(request)
        });
        Box::pin(async move {
            let timed = std::future::poll_fn(|context| stopwatch.time(|| evaluating.as_mut().poll(context)));
            let answer = timed.await;
            let took = stopwatch.took;
            let (is_write, at) = (kind.is_commit(), Instant::now());
            let sample = keys.map(|(first, last)| Sample { first, last, is_write, gateway, took, at });
            self.record(kind.work(took), stride, sample);
            answer
        })
    }

    /// [`LoadRecorder::evaluate`] for a plain call. A read that would wait counts only when it comes as a request.
    pub fn try_read(&self, evaluator: &dyn Evaluator, request: &Request, shared: &Shared) -> LocalRead {
        let read = || -> LocalRead {
            let answer = evaluator.try_read(request)?;
            shared.env.cpu().charge(MODELLED_READ);
            self.count(Kind::Read, shared);
            Ok(answer)
        };
        let Some(stride) = self.draw() else { return read() };
        let mut stopwatch = Stopwatch::new(&shared.env, is_small(request));
        let answer = stopwatch.time(read)?;
        let (took, gateway, at) = (stopwatch.took, shared.node, Instant::now());
        let keys = copied_extent(request);
        let sample = keys.map(|(first, last)| Sample { first, last, is_write: false, gateway, took, at });
        self.record(Kind::Read.work(took), stride, sample);
        Ok(answer)
    }

    /// A follower has reported reads under its replica lease. They cost nothing here, but the group is not idle.
    pub fn count_report(&self) {
        self.requests.fetch_add(1, Ordering::Relaxed);
    }

    fn count(&self, kind: Kind, shared: &Shared) {
        if kind.is_commit() {
            self.requests.fetch_add(1, Ordering::Relaxed);
            self.writes.fetch_add(1, Ordering::Relaxed);
            shared.metrics.writes.inc();
        } else if kind == Kind::Read {
            self.requests.fetch_add(1, Ordering::Relaxed);
            shared.metrics.reads.inc();
        }
    }

    /// If the next evaluation is sampled: for how many it stands.
    fn draw(&self) -> Option<u64> {
        let stride = self.stride.load(Ordering::Relaxed);
        // By the golden ratio: a fixed step could meet the same statement of each transaction.
        let lot = self.evaluations.fetch_add(1, Ordering::Relaxed).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        (lot <= u64::MAX / stride).then_some(stride)
    }

    fn record(&self, work: Work, stride: u64, sample: Option<Sample>) {
        let recent = &mut *self.recent.lock();
        recent.new.add(work, stride as f64);
        if let Some(sample) = sample {
            if recent.samples.len() == 2 * SAMPLES_MAX {
                recent.samples.pop_front();
            }
            recent.samples.push_back(sample);
            recent.has_new_samples = true;
        }
    }

    /// The node has so many requests per second. A slow one samples more of them, so that it knows their keys as soon.
    pub fn pace(&self, node_requests: f64) {
        let stride = (node_requests / NODE_SAMPLES_PER_SECOND) as u64;
        self.stride.store(stride.clamp(1, SAMPLED), Ordering::Relaxed);
    }

    /// The CPU time, as of the last call of [`LoadRecorder::load`].
    pub fn cpu(&self) -> RangeCpu {
        let recent = self.recent.lock();
        let (work, seconds) = (recent.earlier, recent.earlier_seconds.max(MEASURED_OVER.as_secs_f64()));
        RangeCpu {
            reads: work.read_seconds / seconds,
            writes: work.write_seconds / seconds,
            divided: work.divided_commits / work.commits.max(1.0),
        }
    }

    /// The samples of the last seconds in a span, the oldest first. Older ones are added if these are too few.
    pub fn samples(&self, span: &Span) -> Vec<KeySample> {
        let recent = self.recent.lock();
        let stale = recent.samples.partition_point(|sample| sample.at.elapsed() > FRESH_FOR);
        let fresh = recent.samples.iter().skip(stale.min(recent.samples.len().saturating_sub(SAMPLES_MIN)));
        let sent = |sample: &Sample| KeySample {
            first: sample.first.clone(),
            last: sample.last.clone(),
            is_write: sample.is_write,
            cpu_ns: sample.took.as_nanos() as u64,
        };
        fresh.filter(|sample| span.contains(sample.first.as_bytes())).map(sent).collect()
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
            let kept = (-passed.as_secs_f64() / CPU_AVERAGED_OVER.as_secs_f64()).exp();
            recent.new.add(recent.earlier, kept);
            recent.earlier = std::mem::take(&mut recent.new);
            recent.earlier_seconds = recent.earlier_seconds * kept + passed.as_secs_f64();
            let older = |age: Duration| recent.samples.partition_point(|sample| sample.at.elapsed() > age);
            let surplus = older(FRESH_FOR).min(recent.samples.len().saturating_sub(SAMPLES_MAX));
            let dropped = surplus.max(older(KEPT_FOR));
            recent.samples.drain(..dropped);
            if recent.samples.is_empty() {
                recent.samples.shrink_to_fit();
            }
            if std::mem::take(&mut recent.has_new_samples) {
                let samples = recent.samples.len().min(SAMPLES_MAX);
                let gateway = most_common(newest(&recent.samples).map(|sample| &sample.gateway));
                recent.load.gateway =
                    gateway.filter(|(_, count)| count * 3 >= samples * 2).map(|(node, _)| *node);
                let points = newest(&recent.samples).filter(|sample| sample.first == sample.last);
                let hot_key = most_common(points.map(|sample| &sample.first));
                recent.load.hot_key =
                    hot_key.filter(|(_, count)| count * 3 >= samples).map(|(key, _)| key.clone());
            }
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
        let samples = newest(&samples.samples).filter(|sample| span.contains(sample.first.as_bytes()));
        split_key(&samples.cloned().collect::<Vec<_>>())
    }
}

fn newest(samples: &VecDeque<Sample>) -> impl Iterator<Item = &Sample> {
    samples.iter().skip(samples.len().saturating_sub(SAMPLES_MAX))
}

/// The smallest and the greatest key of a request.
fn extent(request: &Request) -> Option<(&Key, &Key)> {
    match request {
        Request::Get(request) => Some((request.keys.iter().min()?, request.keys.iter().max()?)),
        Request::Scan(request) => Some((&request.span.start, &request.span.end)),
        Request::Load(request) => Some((&request.block.span.start, &request.block.span.end)),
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

/// Copies, because a key of a message keeps the whole message in memory.
fn copied_extent(request: &Request) -> Option<(Key, Key)> {
    extent(request).map(|(first, last)| (Key::from(first.as_bytes()), Key::from(last.as_bytes())))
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
        let sample = |(first, last)| Sample {
            first: key(first),
            last: key(last),
            is_write: true,
            gateway: NodeId(1),
            took: Duration::ZERO,
            at: Instant::now(),
        };
        (0..512).map(|n| sample(keys(n))).collect()
    }

    /// A scattered number for each sample.
    fn scattered(n: u64) -> u64 {
        n.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32
    }

    #[tokio::test(start_paused = true)]
    async fn cpu_time_is_known_after_a_second_and_fades() {
        let recorder = LoadRecorder::default();
        for kind in [Kind::Read, Kind::Commit, Kind::Prepare] {
            recorder.record(kind.work(Duration::from_millis(125)), 2, None);
        }
        tokio::time::advance(MEASURED_OVER).await;
        recorder.load();
        assert_eq!(recorder.cpu(), RangeCpu { reads: 0.25, writes: 0.5, divided: 0.5 });
        tokio::time::advance(Duration::from_secs(20)).await;
        recorder.load();
        assert!(recorder.cpu().writes < 0.001 && recorder.cpu().divided < 0.01);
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
