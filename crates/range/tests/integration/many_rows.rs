//! Requests over many rows: programs over random tables against an evaluation row by row, and bulk resolutions.

use std::sync::Arc;

use admission::Admission;
use base::env::{Blocking, Env, Rng, os::OsClock};
use base::{Span, TxnId};
use datum::row::{KeyColumn, ValueColumn};
use datum::{Datum, RowLayout, Type};
use proto::{Decision, Intent, KvError, Request, Response, ScanRequest, ScanRows};
use range::{ScanHelpers, Settings};
use sql_eval::aggregate::AggregateCall;
use sql_eval::grouping::Grouping;
use sql_eval::program::Output;
use sql_eval::{EvalContext, Expr, Program, function};
use storage::mvcc::write;
use storage::{Reader, WriteBatch};

use crate::support::*;

const ROWS: i64 = 600;
const READ_TS: u64 = 50;
const UNCERTAIN_UP_TO: u64 = 60;
/// A transaction that has committed, and one whose outcome is not known.
const DECIDED: u64 = 7;
const PENDING: u64 = 8;
const TYPES: [Type; 5] = [Type::Int8, Type::Int4, Type::Int8, Type::Text, Type::Int4];

/// The table `(id bigint, a int, b bigint, c text, d int)`. Its old form lacks `d`, and has a column that was dropped.
fn layout(is_old: bool) -> Arc<RowLayout> {
    let ids = if is_old { [2, 4, 5, 3] } else { [2, 4, 5, 6] };
    let column = |(ordinal, id): (u32, u32)| {
        let missing = if id == 6 { Datum::Int4(77) } else { Datum::Null };
        ValueColumn { ordinal, id, ty: TYPES[ordinal as usize], missing }
    };
    Arc::new(RowLayout {
        prefix: bytes::Bytes::from_static(b"t/"),
        shards: None,
        buckets: None,
        key: vec![KeyColumn::plain(0, Type::Int8)],
        unique_prefix: None,
        value: (1..).zip(ids).map(column).collect(),
        width: 5,
    })
}

/// The key and a random value of a row. `None`: the row is deleted.
fn random_row(id: i64, rng: &Rng) -> (Vec<u8>, Option<Vec<u8>>) {
    let or_null = |value: Datum| if rng.below(5) == 0 { Datum::Null } else { value };
    let big = if rng.below(300) == 0 { i64::MAX } else { rng.below(1 << 40) as i64 - (1 << 39) };
    let row = [
        Datum::Int8(id),
        or_null(Datum::Int4(rng.below(4) as i32)),
        or_null(Datum::Int8(big)),
        or_null(Datum::text("x".repeat(rng.below(3) as usize * 20))),
        or_null(Datum::Int4(rng.below(1000) as i32)),
    ];
    let layout = layout(rng.below(3) == 0);
    (layout.encode_key(&row).unwrap(), (rng.below(6) > 0).then(|| layout.encode_value(&row).unwrap()))
}

/// Old and new versions, tombstones and decided intents. Some tables also have what makes a read fail.
fn random_table(rng: &Rng) -> WriteBatch {
    let (mut batch, fails) = (WriteBatch::new(), rng.below(4) == 0);
    for id in (0..ROWS).map(|n| n * n - 1000) {
        for _ in 0..[1, 1, 1, 2, 9][rng.below(5) as usize] {
            let (key, value) = random_row(id, rng);
            let at = match rng.below(400) {
                0 if fails => READ_TS + 1,
                0..40 => UNCERTAIN_UP_TO + 1,
                _ => 1 + rng.below(30),
            };
            write::put_version(&mut batch, &key, ts(at), TxnId(1), value.as_deref());
        }
        let owner = match rng.below(400) {
            0 if fails => PENDING,
            0..60 => DECIDED,
            _ => continue,
        };
        let (row, value) = random_row(id, rng);
        let value = value.map(Into::into);
        let intent =
            Intent { txn: txn(owner), number: 1, prepare_ts: ts(40), anchor: key("a"), birth: ts(40), value };
        write::put_intent(&mut batch, &row, &intent);
    }
    batch
}

fn column(at: u32) -> Expr {
    Expr::Column(at, TYPES[at as usize])
}

fn operator(symbol: &str, left: Expr, right: i64) -> Expr {
    let found = function::operator(symbol, Some(left.ty()), Type::Int8).unwrap();
    Expr::call(found.function, vec![left, Expr::Const(Datum::Int8(right), Type::Int8)])
}

fn aggregate(name: &str, args: Vec<Expr>, ty: Type) -> AggregateCall {
    let function = function::aggregate(name, &args.iter().map(Expr::ty).collect::<Vec<_>>()).unwrap();
    AggregateCall { function, args, distinct: false, filter: None, order_by: Vec::new(), ty }
}

fn random_program(rng: &Rng) -> Program {
    let filter = match rng.below(5) {
        0 => Some(operator(">", column(4), 990)),
        1 => Some(operator(">", column(0), 90_000)),
        // It overflows for a few rows.
        2 => Some(operator(">", operator("+", column(2), 1), 0)),
        _ => None,
    };
    let aggregates = vec![
        aggregate("count", vec![], Type::Int8),
        aggregate("count", vec![column(3)], Type::Int8),
        aggregate("sum", vec![column(2)], Type::Numeric),
        aggregate("avg", vec![column(4)], Type::Numeric),
        aggregate("max", vec![column(3)], Type::Text),
    ];
    let output = match rng.below(6) {
        0 => Output::Partial { group_by: vec![], aggregates },
        1 => Output::Partial { group_by: vec![column(1)], aggregates },
        2 => Output::Partial { group_by: vec![column(3), column(1)], aggregates },
        3 => Output::Partial { group_by: vec![operator("/", column(0), 5000)], aggregates },
        _ => Output::Rows(vec![column(4), column(0), column(3)]),
    };
    Program { layout: layout(false), filter, output }
}

/// The rows, or what has ended the scan: a SQLSTATE, or the key that blocks it.
type Outcome = Result<Vec<Vec<Datum>>, String>;

fn failure(error: KvError) -> String {
    match error {
        KvError::Eval(error) => error.code().to_owned(),
        KvError::Uncertain { key, .. } => format!("uncertain {key}"),
        KvError::Intents(intents) => format!("intent {}", intents[0].0),
        other => panic!("{other:?}"),
    }
}

fn expected(w: &World, program: &Program) -> Outcome {
    let decided = Arc::new(storage::mvcc::Decided::new(1));
    decided.learn(txn(DECIDED).id, Decision::Committed(ts(45)));
    let reader = Reader::new(w.kv.engine().snapshot().unwrap()).with_decided(decided);
    let at = storage::ReadAt::up_to(ts(READ_TS), ts(UNCERTAIN_UP_TO));
    let mut scanner = reader.scan(&Span::prefix(key("t/")), false, at).unwrap();
    let (ctx, mut rows) = (EvalContext::none(), Vec::new());
    while let Some(stored) = scanner.next().map_err(|e| failure(e.into_kv(base::GroupId(1))))? {
        let mut row = Vec::new();
        program.layout.decoder(None).decode(stored.key, stored.value, &mut row).unwrap();
        let passes = program.filter.as_ref().map_or(Ok(true), |filter| filter.eval_bool(&row, &ctx));
        if passes.map_err(|error| error.code().to_owned())? {
            rows.push(row);
        }
    }
    let eval = |exprs: &[Expr], row: &[Datum]| -> Vec<Datum> {
        exprs.iter().map(|expr| expr.eval(row, &ctx).unwrap()).collect()
    };
    Ok(match &program.output {
        Output::Joined(_)
        | Output::Colocated(_)
        | Output::Sample(_)
        | Output::Estimates(_)
        | Output::Top(..) => {
            unreachable!("no random program has this output")
        }
        Output::Rows(exprs) => rows.iter().map(|row| eval(exprs, row)).collect(),
        Output::Partial { group_by, aggregates } => {
            let mut groups = Grouping::new(group_by.len(), aggregates.clone());
            rows.iter().for_each(|row| groups.update(&eval(group_by, row), row, &ctx).unwrap());
            groups.finish(&ctx).unwrap().into_rows().collect()
        }
    })
}

/// Reads page by page. `divided` counts the answers with several partial states of one group.
async fn scanned(w: &World, program: &Arc<Program>, byte_limit: u64, divided: &mut usize) -> Outcome {
    let (mut left, mut rows) = (Some(Span::prefix(key("t/"))), Vec::new());
    while let Some(span) = left {
        let read = read(Some(9), ts(READ_TS), ts(UNCERTAIN_UP_TO));
        let request = ScanRequest { span, byte_limit, program: Some(program.clone()), read, ..scan("a", 0) };
        let Response::Scan(found) = w.send(Request::Scan(request)).await.map_err(failure)? else { panic!() };
        let ScanRows::Program(page) = found.rows else { panic!() };
        let has_one_group =
            matches!(&program.output, Output::Partial { group_by, .. } if group_by.is_empty());
        *divided += usize::from(has_one_group && page.len() > 1);
        rows.extend(page.into_rows());
        left = found.resume;
    }
    let Output::Partial { group_by, aggregates } = &program.output else { return Ok(rows) };
    let mut groups = Grouping::new(group_by.len(), aggregates.clone());
    rows.iter().for_each(|row| groups.merge(row).unwrap());
    Ok(groups.finish(&EvalContext::none()).unwrap().into_rows().collect())
}

#[tokio::test]
async fn programs_give_the_same_with_any_number_of_helpers() {
    let (mut divided, mut failed) = (0, 0);
    for seed in 0..48 {
        let rng = Rng::new(seed);
        let blocking = if seed % 2 == 0 { Blocking::Inline } else { Blocking::Pool };
        let env = Env::new(Arc::new(OsClock::new()), seed, blocking);
        // With half of the seeds, other work often takes all cores. Then helpers leave their parts, and others come.
        let looks = std::sync::atomic::AtomicU64::new(0);
        let busy_workers = move || {
            let look = looks.fetch_add(1, std::sync::atomic::Ordering::Relaxed);
            if seed >= 24 && look % 2 == 1 { 3 } else { 1 }
        };
        let settings = Settings {
            scan_helpers: Some(ScanHelpers::new(env, (seed % 3) as usize).beside(busy_workers)),
            scan_rows_alone: 20,
            // Only a long turn compiles its program.
            scan_rows_per_turn: if seed % 4 == 3 { 400 } else { 7 },
            answer_bytes_max: [4 << 20, 12_000][rng.below(2) as usize],
            ..settings()
        };
        let w = world_with(&[], settings);
        w.kv.engine().write(&random_table(&rng)).unwrap();
        // The range learns the decision, and the intents of the table stay.
        w.resolve(DECIDED, &["a"], Decision::Committed(ts(45))).await.unwrap();
        for _ in 0..8 {
            let program = Arc::new(random_program(&rng));
            let byte_limit = [0, 300, 3_000][rng.below(3) as usize];
            let found = scanned(&w, &program, byte_limit, &mut divided).await;
            assert_eq!(found, expected(&w, &program), "seed {seed}: {program:?}");
            failed += usize::from(found.is_err());
        }
    }
    assert!(divided > 5 && failed > 5, "{divided} divided, {failed} failed");
}

#[tokio::test]
async fn a_page_ends_at_its_limit_though_its_batch_has_met_an_intent() {
    let w = world_with(&[], Settings { scan_rows_per_turn: 1_024, ..settings() });
    let (table, mut batch) = (layout(false), WriteBatch::new());
    let row = |id: i64| [Datum::Int8(id), Datum::Null, Datum::Int8(id), Datum::Null, Datum::Null];
    let key_of = |id: i64| table.encode_key(&row(id)).unwrap();
    for id in 0..1_000 {
        let value = table.encode_value(&row(id)).unwrap();
        write::put_version(&mut batch, &key_of(id), ts(10), TxnId(1), Some(&value[..]));
    }
    let (txn, anchor) = (txn(PENDING), key("a"));
    let intent = Intent { txn, number: 1, prepare_ts: ts(40), anchor, birth: ts(40), value: None };
    write::put_intent(&mut batch, &key_of(512), &intent);
    w.kv.engine().write(&batch).unwrap();
    let (filter, output) = (Some(operator(">", column(2), 499)), Output::Rows(vec![column(0)]));
    let program = Arc::new(Program { layout: table.clone(), filter, output });
    let page = |row_limit: u64, byte_limit: u64| {
        let (span, program) = (Span::prefix(key("t/")), Some(program.clone()));
        let read = read(Some(9), ts(READ_TS), ts(UNCERTAIN_UP_TO));
        Request::Scan(ScanRequest { span, row_limit, byte_limit, program, read, ..scan("a", 0) })
    };
    for (row_limit, byte_limit) in [(10, 0), (0, 10 * size_of::<Datum>() as u64)] {
        let Response::Scan(found) = w.send(page(row_limit, byte_limit)).await.unwrap() else { panic!() };
        let ScanRows::Program(rows) = found.rows else { panic!() };
        assert!(rows.into_rows().eq((500..510).map(|id| vec![Datum::Int8(id)])));
        assert_eq!((found.examined, found.resume.unwrap().start), (510, base::Key::from(key_of(509)).next()));
    }
    assert!(matches!(w.send(page(13, 0)).await, Err(KvError::Intents(_))));
}

#[tokio::test]
async fn a_write_into_a_bulk_resolution_waits_for_it_and_stays() {
    let w = world();
    let names: Vec<String> = (0..2000).map(|n| format!("k{n:04}")).collect();
    let writes: Vec<(&str, &str)> = names.iter().map(|name| (name.as_str(), "loaded")).collect();
    w.prepare(prepare(1, 1, &writes, 10)).await.unwrap();
    w.kv.hold(&key("k"));
    // One write is in flight before the resolution is evaluated, and one comes after it.
    let before = w.put(2, "k0700+", "before", 20);
    let resolving = async {
        w.kv.until_queued(&key("k"), 1).await;
        w.resolve(1, &["k..l"], Decision::Committed(ts(10))).await
    };
    let after = async {
        w.kv.until_queued(&key("k"), 1).await;
        settle().await;
        w.kv.apply_next(&key("k"));
        w.kv.until_queued(&key("k"), 1).await;
        let release = async {
            settle().await;
            assert_eq!(w.kv.queued(&key("k")), 1, "the write waits for the latch of the resolution");
            w.kv.release(&key("k"));
        };
        tokio::join!(w.put(3, "k1500+", "after", 20), release).0
    };
    let (before, resolved, after) = tokio::join!(before, resolving, after);
    assert_eq!((before.is_ok(), resolved, after.is_ok()), (true, Ok(2000), true));
    let (rows, _) = w.scan(scan("k..l", 100)).await.unwrap();
    assert_eq!(rows.len(), 2002);
    assert_eq!(w.get("k0700+", 100).await.unwrap().as_deref(), Some("before"));
    assert_eq!(w.get("k1500+", 100).await.unwrap().as_deref(), Some("after"));
    let reader = Reader::new(w.kv.engine().snapshot().unwrap());
    assert_eq!(reader.intents_in(&Span::all(), None, 1).unwrap(), []);
}

/// How often `work` lets other tasks run.
async fn yields<T: std::fmt::Debug>(work: impl Future<Output = Result<T, KvError>>) -> usize {
    let (mut work, mut polls) = (std::pin::pin!(work), 0);
    let counted = std::future::poll_fn(|cx| {
        polls += 1;
        work.as_mut().poll(cx)
    });
    counted.await.unwrap();
    polls - 1
}

#[tokio::test]
async fn other_tasks_run_during_a_pass_over_invisible_or_large_rows() {
    let large = vec![b'x'; 100 << 10];
    let cases = [
        ("deleted", 2000, 10, None),
        ("newer", 2000, 99, Some(&b"v"[..])),
        ("large", 300, 10, Some(&large[..])),
    ];
    for (name, rows, at, value) in cases {
        // A second pass would seek over the deleted rows.
        let filled = |slice: usize| {
            let admission = Admission::unpaced(slice);
            let w = world_with(&[], Settings { scan_rows_per_turn: slice as _, admission, ..settings() });
            let mut batch = WriteBatch::new();
            for row in 0..rows {
                write::put_version(&mut batch, format!("b{row:04}").as_bytes(), ts(at), TxnId(1), value);
            }
            w.kv.engine().write(&batch).unwrap();
            w
        };
        for reverse in [false, true] {
            let request = ScanRequest { reverse, ..scan("a..c", READ_TS) };
            assert!(yields(filled(100).send(Request::Scan(request))).await >= 19, "scan of {name} rows");
        }
        // A validation yields after 128 slices at the latest. A slice has four small rows, or a large one.
        let count = yields(filled(4).validate(9, &["a..c"], 20, READ_TS)).await;
        assert!(count >= 2, "validation of {name} rows: {count}");
        let request = proto::GcRequest { span: span("a..c"), threshold: ts(5) };
        assert!(yields(filled(100).send(Request::Gc(request))).await >= 19, "collection of {name} rows");
    }
}

/// A record is accepted on a full disk, so it must not write a large transaction again.
#[tokio::test(start_paused = true)]
async fn a_record_resolves_only_few_and_small_intents() {
    for (rows, value_bytes, left) in [(16, 100, 0), (17, 100, 17), (3, 5_000, 2), (1, 100_000, 1)] {
        let (w, value) = (world(), "v".repeat(value_bytes));
        let names: Vec<String> = (0..rows).map(|row| format!("k{row:02}")).collect();
        let writes: Vec<(&str, &str)> = names.iter().map(|name| (&**name, &*value)).collect();
        let mut request = prepare(1, 1, &writes, 500);
        request.stage = stage(1, &[]);
        w.prepare(request).await.unwrap();
        let spans = names.iter().map(|name| span(name)).collect();
        let record = proto::TxnRecord::Committed { commit_ts: ts(500), spans, birth: ts(500) };
        w.record(1, "k00", Some(staging(1, 500)), Some(record)).await.unwrap();
        let resolved = w.resolve(1, &["k..l"], Decision::Committed(ts(500))).await;
        assert_eq!(resolved.unwrap(), left, "{rows} rows of {value_bytes} bytes");
    }
}

#[tokio::test(start_paused = true)]
async fn single_keys_with_large_values_are_resolved_by_several_commands() {
    let (w, value, names) = (world(), "v".repeat(600_000), ["a", "b", "c"]);
    w.prepare(prepare(1, 1, &names.map(|name| (name, &*value)), 500)).await.unwrap();
    let first = key("a");
    w.kv.hold(&first);
    let after_one_command = async {
        w.kv.until_queued(&first, 1).await;
        w.kv.apply_next(&first);
        let left = Reader::new(w.kv.engine().snapshot().unwrap()).intents_in(&Span::all(), None, 3);
        w.kv.release(&first);
        left.unwrap().len()
    };
    let (resolved, left) =
        tokio::join!(w.resolve(1, &names, Decision::Committed(ts(500))), after_one_command);
    assert_eq!((resolved.unwrap(), left), (3, 1));
}
