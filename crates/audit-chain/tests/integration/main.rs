//! Chains from their records to `verify`, with a store in memory. tests/security has the tests with a real bucket.

mod seeded;

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use audit_chain::{Archive, Chain, Report, Uploader, VerifyOptions, verify, verify_file};
use base::NodeId;
use base::encoding::Hex;
use base::env::{Env, PhysicalClock};
use base::metrics::Registry;
use bytes::Bytes;
use external_storage::{Entry, Error, MemoryStore, Store};
use futures::future::BoxFuture;
use security::sealing::{Secret, sha256};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

const SEGMENT_TIME: Duration = Duration::from_secs(11);
const FIRST: &str = "node1-19700101T000001Z-000";

/// A store whose writes can fail.
#[derive(Default)]
struct Bucket {
    files: MemoryStore,
    is_down: AtomicBool,
    /// A write takes effect, and fails.
    loses_answers: AtomicBool,
    /// A file has got other bytes.
    is_overwritten: AtomicBool,
}

impl Store for Bucket {
    fn put<'a>(&'a self, name: &'a str, bytes: Bytes) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            if self.is_down.load(Ordering::Relaxed) {
                return Err(Error::Failed("it is down".to_owned()));
            }
            if self.files.get(name, None).await.is_ok_and(|old| old != bytes) {
                self.is_overwritten.store(true, Ordering::Relaxed);
            }
            self.files.put(name, bytes).await?;
            match self.loses_answers.load(Ordering::Relaxed) {
                true => Err(Error::Failed("there was no answer".to_owned())),
                false => Ok(()),
            }
        })
    }

    fn create<'a>(&'a self, name: &'a str, bytes: Bytes) -> BoxFuture<'a, Result<bool, Error>> {
        self.files.create(name, bytes)
    }

    fn get<'a>(&'a self, name: &'a str, range: Option<Range<u64>>) -> BoxFuture<'a, Result<Bytes, Error>> {
        self.files.get(name, range)
    }

    fn list<'a>(&'a self, folder: &'a str) -> BoxFuture<'a, Result<Vec<Entry>, Error>> {
        self.files.list(folder)
    }

    fn delete<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Result<(), Error>> {
        self.files.delete(name)
    }
}

/// Seconds since 1970.
struct StoppedClock(u64);

impl PhysicalClock for StoppedClock {
    fn wall(&self) -> u64 {
        self.0 * 1_000_000_000
    }

    fn monotonic(&self) -> Duration {
        Duration::ZERO
    }
}

struct Site {
    env: Env,
    bucket: Arc<Bucket>,
    dir: tempfile::TempDir,
    keys: Vec<Secret>,
    runs: u64,
}

struct Run {
    chain: Arc<Chain>,
    metrics: Registry,
    stop: CancellationToken,
    task: JoinHandle<()>,
}

impl Site {
    fn new() -> Site {
        Site {
            env: base::env::os::env(),
            bucket: Arc::default(),
            dir: tempfile::tempdir().unwrap(),
            keys: Vec::new(),
            runs: 0,
        }
    }

    /// With one chain of three segments, which have three records each.
    async fn with_chain() -> Site {
        let mut site = Site::new();
        let run = site.start();
        for _ in 0..2 {
            run.record(3);
            tokio::time::sleep(SEGMENT_TIME).await;
        }
        run.record(3);
        run.stop().await;
        site
    }

    fn start(&mut self) -> Run {
        self.runs += 1;
        let chain = Arc::new(Chain::new(NodeId(1), self.runs * 1_000, true));
        let spool = self.dir.path().join("spool");
        let archive = Archive { store: self.bucket.clone(), spool, keys: self.keys.clone() };
        let (metrics, stop) = (Registry::default(), CancellationToken::new());
        let uploader = Uploader::new(self.env.clone(), 7, chain.clone(), archive, &metrics);
        Run { chain, metrics, task: tokio::spawn(uploader.run(stop.clone())), stop }
    }

    fn options() -> VerifyOptions {
        let now = (base::env::os::env().clock().wall() / 1_000_000_000) as i64;
        VerifyOptions {
            now,
            lag_max: Duration::from_secs(3_600),
            last: None,
            lost: Vec::new(),
            nodes: Vec::new(),
        }
    }

    async fn verify(&self) -> Report {
        verify(&*self.bucket, &Site::options()).await.unwrap()
    }

    async fn problems(&self, options: &VerifyOptions) -> Vec<String> {
        let problems = verify(&*self.bucket, options).await.unwrap().problems;
        problems.iter().map(|problem| problem.replace(&format!("chain {FIRST}: "), "")).collect()
    }

    async fn segments(&self) -> Vec<(String, String)> {
        let mut segments = Vec::new();
        for Entry { name, .. } in self.bucket.list("").await.unwrap() {
            let text = String::from_utf8(self.bucket.get(&name, None).await.unwrap().to_vec()).unwrap();
            segments.push((name, text));
        }
        segments
    }
}

impl Run {
    fn record(&self, count: usize) {
        (0..count).for_each(|_| self.chain.append(r#"{"user":"ann"}"#.to_owned(), drop));
    }

    async fn stop(self) {
        self.stop.cancel();
        self.task.await.unwrap();
    }

    async fn crash(self) {
        self.task.abort();
        assert!(self.task.await.unwrap_err().is_cancelled());
    }
}

/// The line with another user, and with the hash that fits it.
fn forged(line: &str) -> String {
    let content = line.rsplit_once(",\"hash\":").unwrap().0.replace("ann", "bob");
    format!("{content},\"hash\":\"{}\"}}", Hex(&sha256(content.as_bytes())))
}

#[tokio::test(start_paused = true)]
async fn au1_each_change_of_a_segment_is_named() {
    let site = Site::with_chain().await;
    let report = site.verify().await;
    assert_eq!((report.records, report.problems.len(), report.unversioned), (9, 0, 3));
    let (name, text) = site.segments().await.swap_remove(1);
    let lines: Vec<&str> = text.lines().collect();
    let with =
        |at: usize, others: &[&str]| [&lines[..at], others, &lines[at + 1..]].concat().join("\n") + "\n";
    let cases = [
        (with(2, &[&lines[2].replace("ann", "bob")]), vec!["record 5 was changed"]),
        (with(2, &[&forged(lines[2])]), vec!["record 5 was changed: the next line has another hash for it"]),
        (with(3, &[&forged(lines[3])]), vec!["record 6 was changed: the next line has another hash for it"]),
        (with(2, &[]), vec!["record 5 is missing"]),
        (with(3, &[]), vec!["record 6 is missing"]),
        (with(2, &[lines[2], lines[2]]), vec!["record 5 is repeated, or out of order"]),
        (with(4, &[lines[4], lines[2]]), vec!["segment 2 has lines after its end"]),
        (lines[..2].join("\n") + "\n{\"us", vec!["segment 2 is cut off", "records 5 to 6 are missing"]),
    ];
    for (changed, problems) in cases {
        site.bucket.put(&name, changed.into()).await.unwrap();
        assert_eq!(site.problems(&Site::options()).await, problems);
    }
    for at in 0..text.len() {
        let mut changed = text.clone().into_bytes();
        changed[at] ^= 1;
        for bytes in [changed, text.as_bytes()[..at].to_vec()] {
            site.bucket.put(&name, bytes.into()).await.unwrap();
            assert!(!site.verify().await.problems.is_empty(), "byte {at}");
        }
    }
    site.bucket.delete(&name).await.unwrap();
    assert_eq!(site.problems(&Site::options()).await, ["segment 2 is missing", "records 4 to 6 are missing"]);
}

#[tokio::test(start_paused = true)]
async fn au2_a_missing_end_and_a_missing_chain_show() {
    let mut site = Site::with_chain().await;
    let segments = site.segments().await;
    site.bucket.delete(&segments[2].0).await.unwrap();
    assert!(site.verify().await.chains[0].contains("6 records, running at"));
    let later = VerifyOptions { now: Site::options().now + 7_200, ..Site::options() };
    assert!(site.problems(&later).await[0].starts_with("its end is missing after record 6, at "));
    site.start().stop().await;
    assert!(site.problems(&Site::options()).await[0].starts_with("its end is missing after record 6"));
    for (name, _) in &segments {
        site.bucket.delete(name).await.unwrap();
    }
    assert!(site.problems(&Site::options()).await[0].starts_with(&format!("chain {FIRST} is missing")));
    assert!(
        site.problems(&VerifyOptions { lost: vec![FIRST.to_owned()], ..Site::options() }).await.is_empty()
    );
}

/// The chain before it has ended in order, so nothing showed its removal.
#[tokio::test(start_paused = true)]
async fn the_removal_of_the_newest_chain_shows_for_a_node_that_must_run() {
    let mut site = Site::new();
    for wall_seconds in [1_000, 9_000] {
        site.env = base::env::os::env().with_clock(Arc::new(StoppedClock(wall_seconds)));
        site.start().stop().await;
    }
    let expecting = |nodes: &[NodeId]| VerifyOptions { now: 9_010, nodes: nodes.to_vec(), ..Site::options() };
    let silent = |node: u64, since: &str| format!("node {node} of cluster {:032x} has no segment{since}", 7);
    assert_eq!(site.problems(&expecting(&[NodeId(1), NodeId(2)])).await, [silent(2, "")]);
    site.bucket.delete(&site.segments().await[1].0).await.unwrap();
    assert!(site.problems(&expecting(&[])).await.is_empty());
    assert_eq!(site.problems(&expecting(&[NodeId(1)])).await, [silent(1, " after 19700101T001640Z")]);
}

#[tokio::test(start_paused = true)]
async fn segments_before_the_last_time_may_have_expired() {
    let site = Site::with_chain().await;
    site.bucket.delete(&site.segments().await[0].0).await.unwrap();
    let last_hour = VerifyOptions { last: Some(Duration::from_secs(3_600)), ..Site::options() };
    assert_eq!(site.problems(&last_hour).await, ["segment 1 is missing", "records 1 to 3 are missing"]);
    assert!(site.problems(&VerifyOptions { now: last_hour.now + 7_200, ..last_hour }).await.is_empty());
}

#[tokio::test(start_paused = true)]
async fn au2_the_next_run_uploads_what_a_crash_in_an_outage_has_left() {
    let mut site = Site::new();
    site.keys = vec![Secret::random()];
    site.bucket.is_down.store(true, Ordering::Relaxed);
    let run = site.start();
    run.record(2);
    tokio::time::sleep(100 * SEGMENT_TIME).await;
    run.record(3);
    tokio::time::sleep(SEGMENT_TIME / 2).await;
    run.record(1);
    tokio::time::sleep(Duration::from_secs(1)).await;
    run.crash().await;
    for file in std::fs::read_dir(site.dir.path().join("spool")).unwrap() {
        assert!(!String::from_utf8_lossy(&std::fs::read(file.unwrap().path()).unwrap()).contains("\"user\""));
    }

    site.keys.insert(0, Secret::random());
    site.bucket.is_down.store(false, Ordering::Relaxed);
    site.start().stop().await;
    let report = site.verify().await;
    assert_eq!((report.records, report.problems), (6, Vec::<String>::new()));
    assert!(report.chains[0].contains("crashed after") && report.chains[1].contains("began after a crash"));
    assert_eq!(site.segments().await.len(), 4, "an outage adds no empty segments");
    assert_eq!(std::fs::read_dir(site.dir.path().join("spool")).unwrap().count(), 1);
}

#[tokio::test(start_paused = true)]
async fn au2_a_crash_between_two_segments_ends_its_chain_too() {
    // A file that ended within the first bytes of its mark, after 16 of salt, counted as damaged.
    for bytes_left in [None, Some(0), Some(16), Some(19), Some(40)] {
        let mut site = Site::new();
        site.bucket.is_down.store(true, Ordering::Relaxed);
        let run = site.start();
        run.record(2);
        tokio::time::sleep(SEGMENT_TIME).await;
        run.crash().await;
        let files = std::fs::read_dir(site.dir.path().join("spool")).unwrap();
        let mut paths = files.map(|file| file.unwrap().path());
        let second = paths.find(|path| path.to_string_lossy().contains("+0000000002-")).unwrap();
        match bytes_left {
            Some(count) => std::fs::write(&second, &std::fs::read(&second).unwrap()[..count]).unwrap(),
            None => std::fs::remove_file(second).unwrap(),
        }
        site.bucket.is_down.store(false, Ordering::Relaxed);
        site.start().stop().await;
        let report = site.verify().await;
        assert_eq!((report.records, report.problems), (2, Vec::<String>::new()));
    }
}

#[tokio::test(start_paused = true)]
async fn au3_without_a_spool_the_memory_is_bounded_and_the_gap_is_named() {
    let mut site = Site::new();
    std::fs::write(site.dir.path().join("spool"), "").unwrap();
    site.bucket.is_down.store(true, Ordering::Relaxed);
    let run = site.start();
    for _ in 0..6 {
        run.chain.append(format!("{{\"statement\":\"{}\"}}", "x".repeat(8 << 20)), drop);
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    assert!(run.metrics.render().contains("audit_store_dropped_records_total 2\n"));
    site.bucket.is_down.store(false, Ordering::Relaxed);
    tokio::time::sleep(3 * SEGMENT_TIME).await;
    run.record(1);
    run.stop().await;
    let problems = ["records 5 to 6 are missing", "the node had no room for 2 records of segment 5"];
    assert_eq!(site.problems(&Site::options()).await, problems);
}

#[test]
fn a_file_is_checked_from_its_first_chained_record() {
    let chain = Chain::new(NodeId(1), 1_000, false);
    let mut lines = vec![r#"{"user":"of an older release"}"#.to_owned()];
    (0..5).for_each(|_| chain.append(r#"{"user":"ann"}"#.to_owned(), |line| lines.push(line)));
    let problems = |lines: &[String]| verify_file(&mut lines.join("\n").as_bytes()).unwrap().problems;
    assert!(problems(&lines).is_empty() && problems(&lines[3..]).is_empty());
    lines[2] = lines[2].replace("ann", "bob");
    lines.remove(4);
    let expected = ["record 2 was changed", "record 4 is missing"].map(|it| format!("chain {FIRST}: {it}"));
    assert_eq!(problems(&lines), expected);
}
