//! Scans through the cache of columns against those of a plain engine, beside all kinds of writes.

use std::ops::Range;
use std::sync::Arc;

use base::env::Rng;
use base::metrics::{Gauge, Registry};
use base::{GroupId, Key, NodeId, ProcessId, Span, Timestamp, TxnId};
use datum::row::{KeyColumn, RowLayout, ValueColumn};
use datum::{Datum, Type};
use proto::{Intent, KvError, ReadOptions, ScanRequest, TxnRef};
use sql_eval::program::Output;
use sql_eval::{Expr, Program, function};
use storage::keys::{mvcc_span, version_key};
use storage::mvcc::write::{put_intent, put_version, remove_intent};
use storage::sorted::Sorted;
use storage::stripes::{Content, Filling, Stretch, StripeLimits};
use storage::{Engine, HeadCache, MemEngine, Reader, Snapshot, Space, WriteBatch};

use crate::commands::scan::{Pass, Progress, Source};
use crate::read::read_at;
use crate::settings::Settings;

const ROWS: i64 = 60;

/// Tables `(id bigint PRIMARY KEY, n bigint, note text, added bigint DEFAULT 7)`, each with its prefix.
fn layout(table: u8) -> Arc<RowLayout> {
    let column = |ordinal, ty, missing| ValueColumn { ordinal, id: ordinal + 1, ty, missing };
    Arc::new(RowLayout {
        prefix: vec![b't', table].into(),
        shards: None,
        buckets: None,
        key: vec![KeyColumn::plain(0, Type::Int8)],
        unique_prefix: None,
        value: vec![
            column(1, Type::Int8, Datum::Null),
            column(2, Type::Text, Datum::Null),
            column(3, Type::Int8, Datum::Int8(7)),
        ],
        width: 4,
    })
}

fn key(table: u8, id: i64) -> Key {
    Key::from(layout(table).encode_key_prefix(&[Datum::Int8(id)]).unwrap())
}

fn span(table: u8, ids: Range<i64>) -> Span {
    Span::new(key(table, ids.start), key(table, ids.end))
}

/// One row in three is older than the last column.
fn value(n: i64) -> Vec<u8> {
    let mut layout = (*layout(0)).clone();
    layout.value.truncate(if n % 3 == 0 { 2 } else { 3 });
    let note = if n % 5 == 0 { Datum::Null } else { Datum::text(format!("note {}", n % 4)) };
    layout.encode_value(&[Datum::Null, Datum::Int8(n), note, Datum::Int8(-n)]).unwrap()
}

fn txn(id: u128) -> TxnRef {
    TxnRef { id: TxnId(id), age: Timestamp::ZERO, coordinator: NodeId(1), process: ProcessId(1) }
}

fn operator(symbol: &str, left: Expr, right: Expr) -> Expr {
    Expr::call(function::operator(symbol, Some(Type::Int8), Type::Int8).unwrap().function, vec![left, right])
}

fn int(value: i64) -> Expr {
    Expr::Const(Datum::Int8(value), Type::Int8)
}

fn column(ordinal: u32) -> Expr {
    Expr::Column(ordinal, if ordinal == 2 { Type::Text } else { Type::Int8 })
}

struct World {
    plain: MemEngine,
    cached: HeadCache,
    settings: Settings,
    bytes: Gauge,
    /// The timestamp of the last write.
    now: u64,
}

/// A scan that has taken its snapshot.
struct Scan {
    source: Source,
    pass: Pass,
}

impl World {
    fn new(bytes_max: usize, stripe_rows: u64, scan_rows_per_turn: u64) -> World {
        let (plain, metrics) = (MemEngine::new(), Registry::default());
        let cached =
            HeadCache::with_stripes(Arc::new(plain.clone()), 0, StripeLimits::new(bytes_max, &metrics));
        let settings =
            Settings { stripe_scan_rows: 2, stripe_rows, scan_rows_per_turn, ..Settings::default() };
        World { plain, cached, settings, bytes: metrics.gauge("storage_stripes_bytes", &[], ""), now: 10 }
    }

    fn versions(&mut self, table: u8, ids: Range<i64>) -> WriteBatch {
        self.now += 1;
        let mut batch = WriteBatch::new();
        for id in ids {
            let value = value(id + self.now as i64);
            put_version(
                &mut batch,
                key(table, id).as_bytes(),
                Timestamp::new(self.now, 0),
                TxnId(1),
                Some(&value),
            );
        }
        batch
    }

    fn put(&mut self, table: u8, ids: Range<i64>) {
        let batch = self.versions(table, ids);
        self.cached.write(&batch).unwrap();
    }

    fn request(&self, table: u8, span: Span, filter: Option<Expr>, columns: Vec<Expr>) -> ScanRequest {
        let read_ts = Timestamp::new(self.now, 0);
        let program = Arc::new(Program { layout: layout(table), filter, output: Output::Rows(columns) });
        let read = ReadOptions {
            txn: None,
            read_ts,
            uncertainty_limit: read_ts,
            lock: None,
            stale_ok: false,
            turn: None,
            begun: None,
            marks: None,
        };
        ScanRequest { span, reverse: false, row_limit: 0, byte_limit: 0, program: Some(program), read }
    }

    fn begin(&self, snapshot: Arc<dyn Snapshot>, request: &ScanRequest) -> Scan {
        let source = Source { reader: Reader::new(snapshot), leaseholder: None };
        let at = read_at(&request.read);
        let pass = Pass::new(&source, request, &request.span, at, &self.settings, GroupId(1)).unwrap();
        Scan { source, pass }
    }

    /// Gives the scan one turn. Returns it, or its answer as a text.
    fn turn(&self, mut scan: Scan) -> Result<String, Box<Scan>> {
        Ok(match scan.pass.turn(&scan.source, &self.settings) {
            Ok(Progress::More) => return Err(Box::new(scan)),
            Ok(Progress::Done(resume)) => {
                format!("{resume:?} {} {:?}", scan.pass.examined, scan.pass.sink.finish())
            }
            // How many of the later intents it reports depends on where the scanner ends.
            Err(KvError::Intents(intents)) => format!("{:?}", intents[0]),
            Err(error) => format!("{error:?}"),
        })
    }

    fn answer(&self, engine: &dyn Engine, request: &ScanRequest) -> String {
        let mut scan = self.begin(engine.snapshot().unwrap(), request);
        loop {
            match self.turn(scan) {
                Ok(answer) => return answer,
                Err(unfinished) => scan = *unfinished,
            }
        }
    }

    /// Scans one column of a table, and returns how many rows have come from the cache.
    fn cached_rows(&self, table: u8, ordinal: u32) -> u64 {
        let before = self.settings.cached_rows.get();
        let request = self.request(table, span(table, 0..i64::MAX), None, vec![column(ordinal)]);
        assert_eq!(self.answer(&self.cached, &request), self.answer(&self.plain, &request));
        self.settings.cached_rows.get() - before
    }

    fn write_at_random(&mut self, rng: &Rng) {
        let id = rng.below(ROWS as u64) as i64;
        let ids = id..id + 1 + rng.below(9) as i64;
        let (row, mut batch) = (key(0, id), WriteBatch::new());
        self.now += 1;
        let now = Timestamp::new(self.now, 0);
        match rng.below(16) {
            0 | 1 => put_version(&mut batch, row.as_bytes(), now, TxnId(1), None),
            2 => {
                let value = Some(value(id).into());
                let intent = Intent {
                    txn: txn(2),
                    number: 1,
                    prepare_ts: now,
                    anchor: row.clone(),
                    birth: now,
                    value,
                };
                put_intent(&mut batch, row.as_bytes(), &intent);
            }
            3..6 => (0..ROWS).for_each(|id| self.remove_any_intent(id, &mut batch)),
            // A commit that has taken long, and garbage collection.
            6 => put_version(
                &mut batch,
                row.as_bytes(),
                Timestamp::new(self.now - 5, 1),
                TxnId(1),
                Some(&value(id)),
            ),
            7 => batch.delete(Space::Mvcc, &version_key(row.as_bytes(), Timestamp::new(11, 0))),
            8 => {
                let (start, end) = mvcc_span(&span(0, ids));
                batch.delete_range(Space::Mvcc, &start, &end);
            }
            9 => {
                let sorted = Sorted::Batch(self.versions(0, ids.clone()));
                self.cached.ingest_ahead(&sorted, &span(0, ids)).unwrap();
            }
            10 => {
                let sorted = Sorted::Batch(self.versions(0, ids));
                self.cached.ingest(&sorted).unwrap();
            }
            _ => batch = self.versions(0, id..id + 1),
        }
        self.cached.write(&batch).unwrap();
    }

    fn remove_any_intent(&self, id: i64, batch: &mut WriteBatch) {
        let row = key(0, id);
        if Reader::new(self.plain.snapshot().unwrap()).intent(row.as_bytes()).unwrap().is_some() {
            remove_intent(batch, row.as_bytes());
        }
    }

    fn random_request(&self, rng: &Rng) -> ScanRequest {
        let start = rng.below(ROWS as u64) as i64;
        let ids = if rng.below(3) == 0 { start..start + 1 + rng.below(40) as i64 } else { 0..2 * ROWS };
        let filter = match rng.below(8) {
            0 => Some(operator("<", column(1), int(rng.below(100) as i64))),
            1 => Some(operator("=", column(3), int(7))),
            // It fails in some rows.
            2 => Some(operator(">", operator("/", int(99), operator("%", column(1), int(97))), int(1))),
            _ => None,
        };
        let columns = (0..4).filter(|_| rng.below(2) == 0).map(column).collect();
        let mut request = self.request(0, span(0, ids), filter, columns);
        if rng.below(4) == 0 {
            request.read.read_ts = Timestamp::new(self.now - rng.below(8), 0);
            request.read.uncertainty_limit = Timestamp::new(request.read.read_ts.wall + rng.below(2), 0);
        }
        request.read.txn = (rng.below(4) == 0).then(|| txn(2));
        request.row_limit = if rng.below(6) == 0 { 1 + rng.below(30) } else { 0 };
        request.byte_limit = if rng.below(6) == 0 { 1 + rng.below(2_000) } else { 0 };
        request
    }
}

/// Interleaves writes with the turns of some scans. Returns the rows from the cache, or the first wrong answer.
fn run(seed: u64) -> Result<u64, String> {
    let rng = Rng::new(seed);
    let bytes_max = if seed.is_multiple_of(4) { 12 << 10 } else { 1 << 20 };
    let mut world = World::new(bytes_max, 2 + rng.below(12), 2 + rng.below(20));
    world.put(0, 0..ROWS);
    let mut scans: Vec<(Scan, String)> = Vec::new();
    for _ in 0..800 {
        if rng.below(25) == 0 {
            world.write_at_random(&rng);
        } else if scans.is_empty() || (scans.len() < 4 && rng.below(6) == 0) {
            let request = world.random_request(&rng);
            let scan = world.begin(world.cached.snapshot().unwrap(), &request);
            scans.push((scan, world.answer(&world.plain, &request)));
        } else {
            // The first ones get few turns, so their snapshots become old.
            let at = rng.below(scans.len() as u64).max(rng.below(scans.len() as u64)) as usize;
            let (scan, expected) = scans.remove(at);
            match world.turn(scan) {
                Ok(found) if found == expected => {}
                Ok(found) => return Err(format!("seed {seed}: {found} is not {expected}")),
                Err(scan) => scans.insert(at, (*scan, expected)),
            }
        }
        assert!(world.bytes.get() <= bytes_max as i64, "seed {seed}");
    }
    Ok(world.settings.cached_rows.get())
}

#[test]
fn scans_beside_writes_give_the_answers_of_a_plain_engine() {
    let cached_rows: u64 = (0..40).map(|seed| run(seed).unwrap()).sum();
    assert!(cached_rows > 10_000, "{cached_rows}");
}

#[test]
#[cfg(debug_assertions)]
fn each_planted_bug_gives_a_wrong_answer() {
    use storage::planted::Bug::{
        BulkChangeKeepsStripes, OldSnapshotUsesStripe, StripeIsNotSettled, StripeServesOlderRead,
        WriteKeepsStripe,
    };

    use crate::planted::Bug::{StripeExceedsSpan, StripeHidesError};

    let is_found = || (0..200).any(|seed| run(seed).is_err());
    for bug in [
        StripeIsNotSettled,
        StripeServesOlderRead,
        WriteKeepsStripe,
        OldSnapshotUsesStripe,
        BulkChangeKeepsStripes,
    ] {
        let _planted = storage::planted::plant(bug);
        assert!(is_found(), "{bug:?}");
    }
    for bug in [StripeExceedsSpan, StripeHidesError] {
        let _planted = crate::planted::plant(bug);
        assert!(is_found(), "{bug:?}");
    }
    let _planted = datum::planted::plant(datum::planted::Bug::StripeForgetsDefault);
    assert!(is_found());
}

#[test]
fn the_third_scan_reads_the_cache_and_a_write_costs_it_one_stripe() {
    let mut world = World::new(1 << 20, 10, 40);
    world.put(0, 0..200);
    world.put(1, 0..200);
    assert_eq!([(); 3].map(|()| world.cached_rows(0, 1)), [0, 0, 200]);
    // Another column joins the first one.
    assert_eq!([2, 2, 1].map(|ordinal| world.cached_rows(0, ordinal)), [0, 200, 200]);
    world.put(0, 55..56);
    // The stripe gets the columns of its neighbour again.
    assert_eq!([1, 1, 2].map(|ordinal| world.cached_rows(0, ordinal)), [190, 200, 200]);

    // CC3: changes of another table cost it nothing.
    let sorted = Sorted::Batch(world.versions(1, 0..200));
    world.cached.ingest_ahead(&sorted, &span(1, 0..200)).unwrap();
    assert_eq!(world.cached_rows(0, 1), 200);

    let (mut batch, (start, end)) = (WriteBatch::new(), mvcc_span(&Span::all()));
    batch.delete_range(Space::Mvcc, &start, &end);
    world.cached.write(&batch).unwrap();
    assert_eq!(world.bytes.get(), 0);
}

#[test]
fn a_scan_in_pages_of_few_rows_is_cached_too() {
    let mut world = World::new(1 << 20, 10, 40);
    world.settings.stripe_scan_rows = 100;
    world.put(0, 0..200);
    let request = world.request(0, span(0, 0..200), None, vec![column(1)]);
    let page = ScanRequest { byte_limit: 500, ..request };
    for _ in 0..3 {
        assert_eq!(world.answer(&world.cached, &page), world.answer(&world.plain, &page));
    }
    assert!((1..100).contains(&world.settings.cached_rows.get()));
}

#[test]
fn steady_inserts_make_no_more_stripes_than_one_load() {
    let [mut grown, mut loaded] = [(); 2].map(|()| World::new(1 << 20, 16, 64));
    for id in 0..200 {
        // First at the end, and then between the others.
        let id = if id < 100 { 2 * id } else { (id * 37 % 100) * 2 + 1 };
        grown.put(0, id..id + 1);
        grown.cached_rows(0, 1);
    }
    loaded.put(0, 0..200);
    for world in [&grown, &loaded] {
        assert_eq!([(); 6].map(|()| world.cached_rows(0, 1))[5], 200);
    }
    assert!(grown.bytes.get() < 3 * loaded.bytes.get(), "{:?} {:?}", grown.bytes, loaded.bytes);
}

#[test]
fn a_table_that_does_not_fit_keeps_a_part_until_another_one_is_used() {
    let mut world = World::new(32 << 10, 16, 64);
    world.put(0, 0..1_000);
    world.put(1, 0..200);
    let counts = [(); 7].map(|()| world.cached_rows(0, 1));
    assert!(counts[2..].iter().all(|rows| (200..1_000).contains(rows)), "{counts:?}");
    assert_eq!([(); 6].map(|()| world.cached_rows(1, 1))[5], 200);
    assert!(world.bytes.get() <= 32 << 10);
}

#[test]
fn parts_end_at_the_borders_of_stripes() {
    let mut world = World::new(1 << 20, 10, 40);
    world.put(0, 0..200);
    let divide =
        |world: &World| world.cached.snapshot().unwrap().stripes().unwrap().divide(&span(0, 5..200), 4);
    assert_eq!(divide(&world), None);
    assert_eq!([(); 2].map(|()| world.cached_rows(0, 1)), [0, 0]);
    let parts = divide(&world).unwrap();
    assert_eq!((parts.len(), &parts[0].start, &parts[3].end), (4, &key(0, 5), &key(0, 200)));
    let borders: Vec<Key> = (0..20).map(|stripe| key(0, 10 * stripe + 9).next()).collect();
    assert!(parts.windows(2).all(|pair| pair[0].end == pair[1].start && borders.contains(&pair[0].end)));
}

#[test]
fn many_stripes_are_divided_evenly() {
    let mut world = World::new(16 << 20, 2, 8);
    world.put(0, 0..1_200);
    assert_eq!([(); 6].map(|()| world.cached_rows(0, 1))[5], 1_200);
    let parts = world.cached.snapshot().unwrap().stripes().unwrap().divide(&span(0, 0..1_200), 2).unwrap();
    assert_eq!(parts.len(), 2);
    assert!(span(0, 550..650).contains(parts[0].end.as_bytes()) && parts[0].end == parts[1].start);
}

#[test]
fn a_stripe_without_room_for_more_columns_is_not_filled_again_until_it_is_unused() {
    let (world, keys, read_ts) = (World::new(1 << 20, 10, 40), span(0, 0..10), Timestamp::ZERO);
    world.cached.snapshot().unwrap().stripes().unwrap().note(&keys);
    let snapshot = world.cached.snapshot().unwrap();
    let view = snapshot.stripes().unwrap();
    for content in [Some((Arc::new(1_u8) as Content, 100)), None] {
        let is_too_large = content.is_none();
        view.store(Filling { span: keys.clone(), is_small: false, content, is_too_large, read_ts }, &keys);
    }
    let next = |serves: bool| view.next(&keys, read_ts, 1, &|_: &Content| serves);
    for is_used in [true, true, true, false] {
        assert!(!is_used || matches!(next(true), Stretch::Cached { .. }));
        assert!(matches!(next(false), Stretch::Plain(_)));
        view.note(&keys);
    }
    assert!(matches!(next(false), Stretch::Fill { known: None, .. }));
}
