use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use base::env::{Blocking, Env, PhysicalClock};
use base::{GroupId, Key, NodeId, Span, Timestamp, TxnId};
use bytes::Bytes;
use parking_lot::Mutex;
use proptest::prelude::*;
use proto::*;

use super::*;

struct StoppedClock;
impl PhysicalClock for StoppedClock {
    fn wall(&self) -> u64 {
        1
    }
    fn monotonic(&self) -> std::time::Duration {
        std::time::Duration::ZERO
    }
}

fn env() -> Env {
    Env::new(Arc::new(StoppedClock), 1, Blocking::Inline)
}

fn key(n: u8) -> Key {
    Key::from(vec![n])
}

/// Ranges split at these keys, each with replicas on all of these nodes.
fn ranges(cuts: &[u8], generation: u64, first_id: u64, nodes: &[u64]) -> Vec<RangeDescriptor> {
    let mut cuts: Vec<Key> = cuts.iter().map(|n| key(*n)).collect();
    cuts.sort();
    cuts.dedup();
    cuts.retain(|cut| *cut > Key::MIN);
    let starts = std::iter::once(Key::MIN).chain(cuts.clone());
    let ends = cuts.clone().into_iter().chain([Key::MAX]);
    starts
        .zip(ends)
        .enumerate()
        .map(|(i, (start, end))| RangeDescriptor {
            id: GroupId(first_id + i as u64),
            span: Span::new(start, end),
            replicas: nodes.iter().map(|n| ReplicaDescriptor { node: NodeId(*n), voter: true }).collect(),
            generation,
            raft_group: None,
        })
        .collect()
}

impl ClusterView for Wire {
    fn is_live(&self, node: NodeId) -> bool {
        !self.0.away.lock().contains(&node)
    }

    fn is_relayed(&self, node: NodeId) -> bool {
        self.0.relayed.lock().contains(&node)
    }
}

/// A cluster with fixed rows. It checks each request against the true descriptors.
struct World {
    /// Nodes that do not answer.
    away: Mutex<Vec<NodeId>>,
    /// Those of them that a third node reaches.
    relayed: Mutex<Vec<NodeId>>,
    data: BTreeMap<Key, Bytes>,
    truth: Mutex<Vec<RangeDescriptor>>,
    leader: Mutex<NodeId>,
    hints: bool,
    log: Mutex<Vec<String>>,
    /// Errors to return before the true answers.
    next: Mutex<Vec<KvError>>,
    /// How long the next answer takes.
    next_takes: Mutex<std::time::Duration>,
    sends: AtomicUsize,
    /// A range returns at most this many rows, whatever the limit of the request is; 0 = no limit.
    rows_max: AtomicUsize,
}

impl World {
    fn new(truth: Vec<RangeDescriptor>) -> World {
        let data = (0..=250u8).filter(|n| n % 3 != 0).map(|n| (key(n), Bytes::from(vec![n; 4]))).collect();
        World {
            away: Mutex::default(),
            relayed: Mutex::default(),
            data,
            truth: Mutex::new(truth),
            leader: Mutex::new(NodeId(1)),
            hints: true,
            log: Mutex::default(),
            next: Mutex::default(),
            next_takes: Mutex::default(),
            sends: AtomicUsize::new(0),
            rows_max: AtomicUsize::new(0),
        }
    }

    fn answer(&self, node: NodeId, range: GroupId, request: Request) -> Result<Response, KvError> {
        self.sends.fetch_add(1, Ordering::Relaxed);
        self.log.lock().push(format!("{node} {range}"));
        if let Some(error) = self.next.lock().pop() {
            return Err(error);
        }
        let truth = self.truth.lock().clone();
        let leader = *self.leader.lock();
        if node != leader {
            return Err(KvError::NotLeader { range, hint: self.hints.then_some(leader) });
        }
        let Some(range) = truth.iter().find(|r| r.id == range) else {
            return Err(KvError::RangeChanged { newer: vec![] });
        };
        let changed = || {
            // A replica knows only its own descriptor.
            Err(KvError::RangeChanged { newer: vec![range.clone()] })
        };
        match request {
            Request::Get(r) => {
                if !r.keys.iter().all(|k| range.span.contains(k.as_bytes())) {
                    return changed();
                }
                Ok(Response::Get(r.keys.iter().map(|k| self.data.get(k).cloned()).collect()))
            }
            Request::Scan(r) => {
                if !range.span.contains_span(&r.span) {
                    return changed();
                }
                let ScanResponse { rows, resume, examined } = self.scan(&r);
                let rows = match rows {
                    // Each row is a group of its own.
                    ScanRows::Raw(rows) if r.program.is_some() => {
                        let mut batch = datum::Batch::new(1);
                        rows.iter().for_each(|(_, value)| batch.push([datum::Datum::Int4(value[0].into())]));
                        ScanRows::Program(batch)
                    }
                    rows => rows,
                };
                Ok(Response::Scan(ScanResponse { rows, resume, examined }))
            }
            Request::Validate(r) => {
                if !r.spans.iter().all(|s| range.span.contains_span(s)) {
                    return changed();
                }
                Ok(Response::Done)
            }
            Request::Resolve(r) => {
                if !r.spans.iter().all(|s| range.span.contains_span(s)) {
                    return changed();
                }
                let count = |s: &Span| self.data.keys().filter(|k| s.contains(k.as_bytes())).count() as u64;
                Ok(Response::Resolved(r.spans.iter().map(count).sum()))
            }
            Request::Commit(r) => {
                if !r.writes.iter().all(|w| range.span.contains(w.key.as_bytes())) {
                    return changed();
                }
                Ok(Response::Committed(r.min_ts))
            }
            _ => Ok(Response::Done),
        }
    }

    fn scan(&self, r: &ScanRequest) -> ScanResponse {
        let mut keys: Vec<&Key> = self.data.keys().filter(|k| r.span.contains(k.as_bytes())).collect();
        if r.reverse {
            keys.reverse();
        }
        let mut rows = Vec::new();
        let mut bytes = 0;
        let rows_max = self.rows_max.load(Ordering::Relaxed);
        for k in keys {
            let full = (rows_max > 0 && rows.len() >= rows_max)
                || (r.row_limit > 0 && rows.len() as u64 >= r.row_limit)
                || (r.byte_limit > 0 && bytes >= r.byte_limit);
            if full {
                let resume = if r.reverse {
                    Span::new(r.span.start.clone(), k.next())
                } else {
                    Span::new(k.clone(), r.span.end.clone())
                };
                return ScanResponse { rows: ScanRows::Raw(rows), resume: Some(resume), examined: 0 };
            }
            bytes += k.as_bytes().len() as u64 + self.data[k].len() as u64;
            rows.push((k.clone(), self.data[k].clone()));
        }
        ScanResponse { rows: ScanRows::Raw(rows), resume: None, examined: 0 }
    }
}

struct Wire(Arc<World>);
impl RangeSender for Wire {
    /// The value names the range that was asked.
    fn try_read_here(&self, group: GroupId, _request: &Request) -> LocalRead {
        Ok(Response::Get(vec![Some(group.0.to_string().into())]))
    }

    fn send_to(
        &self,
        node: NodeId,
        group: GroupId,
        request: Request,
    ) -> BoxFuture<'_, Result<Response, KvError>> {
        Box::pin(async move {
            let takes = std::mem::take(&mut *self.0.next_takes.lock());
            tokio::time::sleep(takes).await;
            self.0.answer(node, group, request)
        })
    }
}

fn router(world: &Arc<World>, believed: Vec<RangeDescriptor>, here: u64) -> (Router, Arc<ListedRanges>) {
    let source = Arc::new(ListedRanges::new(believed));
    let settings = Settings { search_max: std::time::Duration::from_millis(200), ..Settings::default() };
    let wire = Arc::new(Wire(world.clone()));
    let router = Router::new(NodeId(here), source.clone(), wire.clone(), wire, &env(), settings);
    (router, source)
}

fn run<T>(future: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .build()
        .unwrap()
        .block_on(future)
}

fn read() -> ReadOptions {
    ReadOptions {
        txn: None,
        read_ts: Timestamp::MAX,
        uncertainty_limit: Timestamp::MAX,
        lock: None,
        stale_ok: false,
        turn: None,
        begun: None,
        marks: None,
    }
}

fn txn() -> TxnRef {
    TxnRef { id: TxnId(1), age: Timestamp::ZERO, coordinator: NodeId(1), process: base::ProcessId(1) }
}

fn scan(span: Span, reverse: bool, row_limit: u64, byte_limit: u64) -> ScanRequest {
    ScanRequest { span, reverse, row_limit, byte_limit, program: None, read: read() }
}

fn commit(keys: &[u8]) -> Request {
    Request::Commit(CommitRequest {
        txn: txn(),
        start_ts: Timestamp::ZERO,
        reads: Validation { spans: vec![], read_ts: Timestamp::ZERO, guards: None },
        writes: keys.iter().map(|n| Write { key: key(*n), value: None }).collect(),
        min_ts: Timestamp::new(5, 0),
        exact: false,
        max_ts: Timestamp::MAX,
        deadline: Timestamp::MAX,
    })
}

/// Reads a whole scan page by page. Returns the rows, and the number of rows in each page.
async fn pages(router: &Router, mut request: ScanRequest) -> (Vec<(Key, Bytes)>, Vec<usize>) {
    let (mut rows, mut sizes) = (Vec::new(), Vec::new());
    loop {
        let Ok(Response::Scan(ScanResponse { rows: ScanRows::Raw(page), resume, .. })) =
            router.send(Request::Scan(request.clone())).await
        else {
            panic!("a scan answers with rows")
        };
        sizes.push(page.len());
        rows.extend(page);
        match resume {
            Some(left) => {
                assert!(request.span.contains_span(&left) && left != request.span, "it goes on: {left}");
                request.span = left;
            }
            None => return (rows, sizes),
        }
    }
}

proptest! {
    #[test]
    fn cutting_and_joining_equals_one_range(
        truth in prop::collection::vec(0u8..=250, 0..8),
        believed in prop::collection::vec(0u8..=250, 0..8),
        (a, b) in (0u8..=250, 0u8..=250),
        reverse: bool,
        row_limit in 0u64..12,
        byte_limit in prop_oneof![Just(0u64), 1u64..80],
        rows_max in prop_oneof![Just(0usize), 1usize..20],
        keys in prop::collection::vec(0u8..=250, 0..12),
    ) {
        run(async {
            let world = Arc::new(World::new(ranges(&truth, 2, 100, &[1])));
            world.rows_max.store(rows_max, Ordering::Relaxed);
            let (cut, source) = router(&world, ranges(&believed, 1, 1, &[1]), 1);
            // The cache has the old ranges, and the source the new ones.
            let _ = cut.pieces(&[key(a)], false).await.unwrap();
            source.set(world.truth.lock().clone());
            let one = Arc::new(World::new(ranges(&[], 1, 1, &[1])));
            let (uncut, _) = router(&one, ranges(&[], 1, 1, &[1]), 1);

            let span = Span::new(key(a.min(b)), key(a.max(b)));
            let request = scan(span.clone(), reverse, row_limit, byte_limit);
            let (rows, sizes) = pages(&cut, request.clone()).await;
            let (expected, _) = pages(&uncut, request).await;
            assert_eq!(rows, expected);
            if row_limit > 0 {
                assert!(sizes.iter().all(|n| *n as u64 <= row_limit), "{sizes:?}");
            }

            let keys: Vec<Key> = keys.iter().map(|n| key(*n)).collect();
            let get = Request::Get(GetRequest { keys: keys.clone(), read: read() });
            let (Ok(Response::Get(got)), Ok(Response::Get(wanted))) =
                (cut.send(get.clone()).await, uncut.send(get).await) else { panic!("a get answers with values") };
            assert_eq!(got, wanted);

            let resolve = Request::Resolve(ResolveRequest {
                txn: TxnId(1), spans: vec![span.clone()], decision: Decision::Aborted, number: None,
            });
            let (Ok(Response::Resolved(got)), Ok(Response::Resolved(wanted))) =
                (cut.send(resolve.clone()).await, uncut.send(resolve).await) else { panic!("resolve counts") };
            assert_eq!(got, wanted);

            let pieces = cut.pieces(&keys, true).await.unwrap();
            for (k, piece) in keys.iter().zip(pieces) {
                let range = world.truth.lock().iter().find(|r| r.span.contains(k.as_bytes())).unwrap().id;
                assert_eq!(piece, Piece(range.0));
            }
        });
    }

    #[test]
    fn an_aggregate_over_several_ranges_gets_each_row_once(
        cuts in prop::collection::vec(0u8..=250, 0..12),
        (a, b) in (0u8..=250, 0u8..=250),
        reverse: bool,
        group_columns in 0usize..2,
        byte_limit in 1u64..2000,
    ) {
        run(async {
            let world = Arc::new(World::new(ranges(&cuts, 1, 1, &[1])));
            let (router, _) = router(&world, ranges(&cuts, 1, 1, &[1]), 1);
            let layout = datum::RowLayout {
                prefix: Bytes::new(), shards: None, buckets: None, key: vec![], unique_prefix: None, value: vec![], width: 1,
            };
            let group_by = vec![sql_eval::Expr::Column(0, datum::Type::Int4); group_columns];
            let output = sql_eval::program::Output::Partial { group_by, aggregates: vec![] };
            let program = Some(Arc::new(sql_eval::Program { layout: Arc::new(layout), filter: None, output }));
            let mut left = Some(Span::new(key(a.min(b)), key(a.max(b))));
            let mut found = Vec::new();
            while let Some(span) = left.take() {
                let request = ScanRequest { program: program.clone(), ..scan(span, reverse, 0, byte_limit) };
                let Ok(Response::Scan(ScanResponse { rows: ScanRows::Program(page), resume, .. })) =
                    router.send(Request::Scan(request)).await else { panic!("a scan answers with rows") };
                found.extend(page.rows().filter_map(|row| row[0].as_i64()));
                left = resume;
            }
            if reverse {
                found.reverse();
            }
            let expected: Vec<i64> = (a.min(b)..a.max(b)).filter(|n| n % 3 != 0).map(i64::from).collect();
            assert_eq!(found, expected);
        });
    }

    #[test]
    fn the_cache_keeps_the_newest_ranges_without_overlaps(
        inserts in prop::collection::vec((0u8..20, 0u8..20, 1u64..6), 1..40),
        probe in 0u8..20,
    ) {
        let cache = DescriptorCache::default();
        let mut learnt: Vec<RangeDescriptor> = Vec::new();
        for (i, (a, b, generation)) in inserts.into_iter().enumerate() {
            let range = RangeDescriptor {
                id: GroupId(i as u64), span: Span::new(key(a), key(b)), replicas: vec![], generation, raft_group: None };
            if cache.insert(range.clone()) {
                learnt.retain(|other| !other.span.overlaps(&range.span));
                learnt.push(range);
            } else {
                let newer = learnt.iter().any(|o| o.span.overlaps(&range.span) && o.generation > generation);
                prop_assert!(newer || range.span.is_empty());
            }
        }
        let at = cache.get(&Seek::At(key(probe)));
        prop_assert_eq!(at, learnt.iter().find(|r| r.span.contains(&[probe])).cloned());
        let before = cache.get(&Seek::Before(key(probe)));
        let expected = learnt.iter().find(|r| r.span.start < key(probe) && key(probe) <= r.span.end).cloned();
        prop_assert_eq!(before, expected);
    }
}

#[test]
fn follows_hints_to_the_leaseholder_and_remembers_it() {
    run(async {
        let world = Arc::new(World::new(ranges(&[], 1, 1, &[1, 2, 3])));
        *world.leader.lock() = NodeId(3);
        let (router, _) = router(&world, ranges(&[], 1, 1, &[1, 2, 3]), 1);
        let get = Request::Get(GetRequest { keys: vec![key(1)], read: read() });
        router.send(get.clone()).await.unwrap();
        assert_eq!(*world.log.lock(), ["n1 r1", "n3 r1"]);
        router.send(get).await.unwrap();
        assert_eq!(world.log.lock().last().unwrap(), "n3 r1");
        assert_eq!(world.log.lock().len(), 3);
    });
}

#[test]
fn remembers_a_leaseholder_that_the_descriptor_lacks() {
    run(async {
        let world = Arc::new(World::new(ranges(&[], 2, 1, &[2, 3, 4])));
        *world.leader.lock() = NodeId(4);
        let (router, _) = router(&world, ranges(&[], 1, 1, &[1, 2, 3]), 1);
        for _ in 0..2 {
            router.send(Request::Get(GetRequest { keys: vec![key(1)], read: read() })).await.unwrap();
        }
        assert_eq!(*world.log.lock(), ["n1 r1", "n4 r1", "n4 r1"]);
    });
}

#[test]
fn finds_the_leaseholder_without_hints() {
    run(async {
        let mut world = World::new(ranges(&[], 1, 1, &[1, 2, 3]));
        world.hints = false;
        *world.leader.lock() = NodeId(2);
        let world = Arc::new(world);
        let (router, _) = router(&world, ranges(&[], 1, 1, &[1, 2, 3]), 1);
        assert!(matches!(router.send(commit(&[1])).await, Ok(Response::Committed(_))));
    });
}

/// A follower applies a split later than the leaseholder, from which its clients learn of the new range.
#[test]
fn a_node_without_a_replica_is_skipped() {
    run(async {
        let world = Arc::new(World::new(ranges(&[], 1, 1, &[1, 2, 3])));
        *world.leader.lock() = NodeId(2);
        let (router, _) = router(&world, ranges(&[], 1, 1, &[1, 2, 3]), 1);
        world.next.lock().push(KvError::RangeChanged { newer: vec![] });
        assert!(matches!(router.send(commit(&[1])).await, Ok(Response::Committed(_))));
        assert_eq!(world.log.lock()[0], "n1 r1", "the node of the client is asked first");
    });
}

#[test]
fn fails_with_unavailable_without_a_leaseholder() {
    run(async {
        let mut world = World::new(ranges(&[], 1, 1, &[1, 2]));
        world.hints = false;
        *world.leader.lock() = NodeId(9);
        let world = Arc::new(world);
        let (router, _) = router(&world, ranges(&[], 1, 1, &[1, 2]), 1);
        let answer = router.send(commit(&[1])).await;
        assert!(matches!(answer, Err(KvError::Unavailable { .. })), "{answer:?}");
        assert!(world.sends.load(Ordering::Relaxed) > 4, "it has tried more than once");
    });
}

#[test]
fn a_write_whose_outcome_is_unknown_is_sent_once() {
    run(async {
        let world = Arc::new(World::new(ranges(&[], 1, 1, &[1])));
        let (router, _) = router(&world, ranges(&[], 1, 1, &[1]), 1);
        world.next.lock().push(KvError::Unknown("lost".into()));
        assert_eq!(router.send(commit(&[1])).await.err(), Some(KvError::Unknown("lost".into())));
        assert_eq!(world.sends.load(Ordering::Relaxed), 1, "T9: only the transaction may send it again");
        // A read has no effect, so it is sent again.
        world.next.lock().push(KvError::Unknown("lost".into()));
        let get = Request::Get(GetRequest { keys: vec![key(1)], read: read() });
        assert!(router.send(get).await.is_ok());
    });
}

#[test]
fn a_write_goes_to_the_new_range_or_fails_if_its_keys_lie_in_two() {
    run(async {
        let world = Arc::new(World::new(ranges(&[100], 2, 10, &[1])));
        let (router, source) = router(&world, ranges(&[], 1, 1, &[1]), 1);
        router.pieces(&[key(1)], false).await.unwrap();
        source.set(world.truth.lock().clone());
        assert!(matches!(router.send(commit(&[120, 130])).await, Ok(Response::Committed(_))));
        let answer = router.send(commit(&[50, 130])).await;
        assert!(matches!(answer, Err(KvError::RangeChanged { .. })), "{answer:?}");
        let pieces = router.pieces(&[key(50), key(130)], false).await.unwrap();
        assert_ne!(pieces[0], pieces[1]);
    });
}

#[test]
fn fails_soon_without_a_quorum() {
    run(async {
        let mut world = World::new(ranges(&[], 1, 1, &[1, 2, 3]));
        world.hints = false;
        *world.leader.lock() = NodeId(9);
        let world = Arc::new(world);
        let wire = Arc::new(Wire(world.clone()));
        let source = Arc::new(ListedRanges::new(ranges(&[], 1, 1, &[1, 2, 3])));
        let router = Router::new(NodeId(1), source, wire.clone(), wire, &env(), Settings::default());
        for (away, most) in [(vec![NodeId(2), NodeId(3)], 1200), (vec![NodeId(2)], 6000)] {
            *world.away.lock() = away.clone();
            let begun = tokio::time::Instant::now();
            let answer = router.send(commit(&[1])).await;
            let Err(KvError::Unavailable { why, .. }) = answer else { panic!("{answer:?}") };
            let took = begun.elapsed().as_millis();
            assert!(took > most / 2 && took < most, "{took} ms: {why}");
            assert_eq!(why.contains("n2 and n3"), away.len() == 2, "{why}");
        }
    });
}

/// Such a node counted as cut off, and checked logins against old roles while it served the present.
#[test]
fn co6_a_node_whose_requests_are_relayed_is_not_cut_off() {
    run(async {
        let mut world = World::new(ranges(&[], 1, 1, &[2, 3, 4]));
        world.hints = false;
        *world.leader.lock() = NodeId(2);
        let world = Arc::new(world);
        let wire = Arc::new(Wire(world.clone()));
        let source = Arc::new(ListedRanges::new(ranges(&[], 1, 1, &[2, 3, 4])));
        let router = Router::new(NodeId(1), source, wire.clone(), wire, &env(), Settings::default());
        let row = key(1);
        router.send(commit(&[1])).await.unwrap();
        *world.away.lock() = vec![NodeId(2), NodeId(3), NodeId(4)];
        assert!(router.is_cut_off(&row).await);
        for relayed in [vec![NodeId(2), NodeId(3)], vec![NodeId(2)]] {
            *world.relayed.lock() = relayed;
            assert!(!router.is_cut_off(&row).await);
        }
        // The only voter within reach does not lead.
        *world.leader.lock() = NodeId(9);
        let answer = router.send(commit(&[1])).await;
        assert!(matches!(answer, Err(KvError::Unavailable { .. })), "{answer:?}");
        assert!(router.is_cut_off(&row).await);
        *world.relayed.lock() = vec![NodeId(2), NodeId(3)];
        assert!(!router.is_cut_off(&row).await);
    });
}

#[test]
fn later_requests_fail_at_once_until_the_quorum_is_back() {
    run(async {
        let mut world = World::new(ranges(&[100], 1, 1, &[1, 2, 3]));
        world.hints = false;
        let world = Arc::new(world);
        *world.leader.lock() = NodeId(9);
        let wire = Arc::new(Wire(world.clone()));
        let source = Arc::new(ListedRanges::new(ranges(&[100], 1, 1, &[1, 2, 3])));
        let router = Router::new(NodeId(1), source.clone(), wire.clone(), wire, &env(), Settings::default());
        *world.away.lock() = vec![NodeId(2), NodeId(3)];
        let mut took = Vec::new();
        for n in [1, 1, 120] {
            let begun = tokio::time::Instant::now();
            let answer = router.send(commit(&[n])).await;
            assert!(matches!(answer, Err(KvError::Unavailable { .. })), "{answer:?}");
            took.push(begun.elapsed().as_millis());
        }
        assert!(took[0] >= 1000 && took[1] < 10 && took[2] < 10, "{took:?}");
        // One of the nodes is back, and is the leaseholder.
        *world.away.lock() = vec![NodeId(3)];
        *world.leader.lock() = NodeId(2);
        assert!(matches!(router.send(commit(&[1])).await, Ok(Response::Committed(_))));
        // Both are gone again, and the replicas have moved to other nodes.
        *world.away.lock() = vec![NodeId(2), NodeId(3)];
        source.set(ranges(&[100], 2, 1, &[1, 4, 5]));
        *world.truth.lock() = ranges(&[100], 2, 1, &[1, 4, 5]);
        *world.leader.lock() = NodeId(4);
        assert!(matches!(router.send(commit(&[1])).await, Ok(Response::Committed(_))));
    });
}

#[test]
fn a_node_that_was_stopped_searches_again_when_it_continues() {
    run(async {
        let world = Arc::new(World::new(ranges(&[], 1, 1, &[1, 2, 3])));
        let wire = Arc::new(Wire(world.clone()));
        let source = Arc::new(ListedRanges::new(ranges(&[], 1, 1, &[1, 2, 3])));
        let router = Router::new(NodeId(1), source, wire.clone(), wire, &env(), Settings::default());
        *world.next_takes.lock() = std::time::Duration::from_secs(60);
        // The connections were lost in the meantime.
        let lost = KvError::Unavailable { range: GroupId(1), why: "the connection is lost".into() };
        *world.next.lock() = vec![lost; 3];
        assert!(matches!(router.send(commit(&[1])).await, Ok(Response::Committed(_))));
    });
}

#[test]
fn replicas_that_have_moved_are_found() {
    run(async {
        let mut world = World::new(ranges(&[], 1, 1, &[4, 5]));
        world.hints = false;
        *world.leader.lock() = NodeId(5);
        let world = Arc::new(world);
        let (router, source) = router(&world, ranges(&[], 1, 1, &[1]), 1);
        router.pieces(&[key(1)], false).await.unwrap();
        *world.away.lock() = vec![NodeId(1)];
        source.set(ranges(&[], 2, 1, &[4, 5]));
        assert!(matches!(router.send(commit(&[1])).await, Ok(Response::Committed(_))));
    });
}

#[test]
fn a_plain_call_goes_only_to_a_range_that_is_led_here() {
    let all = ranges(&[10, 20], 1, 1, &[1, 2]);
    let (router, _) = router(&Arc::new(World::new(all.clone())), all.clone(), 1);
    let ask = |request: Request| {
        router.try_read(&request).map(|answer| match answer {
            Response::Get(mut values) => values.remove(0),
            other => panic!("{other:?}"),
        })
    };
    let get = |keys: &[u8]| -> Result<Option<Bytes>, WouldWait> {
        ask(Request::Get(GetRequest { keys: keys.iter().map(|n| key(*n)).collect(), read: read() }))
    };
    assert_eq!(get(&[10]), Err(WouldWait));
    for range in all {
        router.cache().insert(range);
    }
    router.cache().set_leaseholder(GroupId(2), Some(NodeId(1)));
    router.cache().set_leaseholder(GroupId(3), Some(NodeId(2)));
    assert_eq!(get(&[9]), Err(WouldWait));
    assert_eq!(get(&[10]), Ok(Some("2".into())));
    assert_eq!(get(&[20]), Err(WouldWait));
    assert_eq!(get(&[19, 10]), Ok(Some("2".into())));
    assert_eq!(get(&[10, 20]), Err(WouldWait));
    let scan_to = |end| ask(Request::Scan(scan(Span::new(key(10), key(end)), true, 0, 0)));
    assert_eq!(scan_to(20), Ok(Some("2".into())));
    assert_eq!(scan_to(21), Err(WouldWait));
}
