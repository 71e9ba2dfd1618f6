//! Programs and one-row updates of a table `(id bigint primary key, n bigint)`, through transactions.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use base::{Key, Span};
use bytes::Bytes;
use datum::row::{KeyColumn, RowLayout, ValueColumn};
use datum::{Datum, Type};
use proto::{BoxFuture, KvError, KvSender, Request, Response, ScanRows};
use range::{LocalKv, ManualClock};
use sql_eval::expr::Expr;
use sql_eval::program::{OnRow, Output};
use sql_eval::{Program, RowUpdate, function};
use txn::{Coordinator, Error, ScanOptions, Settings, TxnOptions, UpdateOptions};

use crate::support;

fn layout() -> Arc<RowLayout> {
    let key = KeyColumn::plain(0, Type::Int8);
    let value = ValueColumn { ordinal: 1, id: 2, ty: Type::Int8, missing: Datum::Null };
    let prefix = Bytes::from_static(b"t/");
    Arc::new(RowLayout {
        prefix,
        shards: None,
        buckets: None,
        key: vec![key],
        unique_prefix: None,
        value: vec![value],
        width: 2,
    })
}

pub(crate) fn row(id: i64, n: i64) -> (Key, Bytes) {
    let row = [Datum::Int8(id), Datum::Int8(n)];
    (Key::from(layout().encode_key(&row).unwrap()), Bytes::from(layout().encode_value(&row).unwrap()))
}

fn column(i: u32) -> Expr {
    Expr::Column(i, Type::Int8)
}

fn operator(symbol: &str, left: Expr, right: i64) -> Expr {
    let found = function::operator(symbol, Some(Type::Int8), Type::Int8).unwrap();
    Expr::call(found.function, vec![left, Expr::Const(Datum::Int8(right), Type::Int8)])
}

/// UPDATE t SET n = n + 1 WHERE id = …
pub(crate) fn increment(returning: Vec<Expr>) -> Arc<RowUpdate> {
    let set = vec![(1, operator("+", column(1), 1))];
    let on_row = OnRow::Update { filter: None, set };
    Arc::new(RowUpdate { layout: layout(), insert: None, on_row, checks: Vec::new(), returning })
}

/// Loses every n-th answer.
struct Lossy {
    kv: LocalKv,
    every: usize,
    count: AtomicUsize,
}

impl KvSender for Lossy {
    fn send(&self, request: Request) -> BoxFuture<'_, Result<Response, KvError>> {
        Box::pin(async move {
            let update = matches!(request, Request::Update(_));
            let answer = self.kv.send(request).await;
            let lost = update
                && self.every > 0
                && self.count.fetch_add(1, Ordering::Relaxed).is_multiple_of(self.every);
            if lost { Err(KvError::Unknown("lost".into())) } else { answer }
        })
    }
}

fn coordinator(every: usize) -> Arc<Coordinator> {
    let clock = ManualClock::at(1_000_000_000_000).hybrid(Duration::from_millis(250));
    let kv = LocalKv::new(clock.clone(), &[row(50, 0).0], range::Settings::default());
    let sender = Arc::new(Lossy { kv: kv.clone(), every, count: AtomicUsize::new(0) });
    support::coordinator(1, sender, Arc::new(kv), clock, Settings::default(), None)
}

async fn put(coordinator: &Arc<Coordinator>, rows: &[(i64, i64)]) {
    let mut txn = coordinator.begin(TxnOptions::default()).unwrap();
    for (id, n) in rows {
        let (key, value) = row(*id, *n);
        txn.put(key, value).unwrap();
    }
    txn.commit().await.unwrap();
}

#[tokio::test]
async fn sixteen_updates_of_one_row_queue_and_never_conflict() {
    let coordinator = coordinator(0);
    put(&coordinator, &[(1, 0)]).await;
    let mut clients = Vec::new();
    for _ in 0..16 {
        let coordinator = coordinator.clone();
        clients.push(tokio::spawn(async move {
            for _ in 0..10 {
                let update = increment(vec![column(1)]);
                let done =
                    coordinator.update_row(row(1, 0).0, update, UpdateOptions::default()).await.unwrap();
                assert_eq!(done.row.unwrap().len(), 1);
            }
        }));
    }
    for client in clients {
        client.await.unwrap();
    }
    let update = increment(vec![column(1)]);
    let last = coordinator.update_row(row(1, 0).0, update, UpdateOptions::default()).await.unwrap();
    assert_eq!(last.row.unwrap().row(0), [Datum::Int8(161)]);
}

#[tokio::test]
async fn an_update_whose_answer_is_lost_takes_effect_once() {
    let lossy = coordinator(2);
    put(&lossy, &[(1, 0)]).await;
    for _ in 0..3 {
        // Without columns to return, the result is known: one row was written.
        let done = lossy.update_row(row(1, 0).0, increment(vec![]), UpdateOptions::default()).await.unwrap();
        assert_eq!(done.row.map(|row| row.len()), Some(1));
    }
    let mut txn = lossy.begin(TxnOptions::default()).unwrap();
    txn.begin_statement().unwrap();
    assert_eq!(txn.get(&[row(1, 0).0], None).await.unwrap(), [Some(row(1, 3).1)]);
}

#[tokio::test]
async fn a_lost_answer_still_returns_its_own_row() {
    let lossy = coordinator(2);
    let returned = async |update: Arc<RowUpdate>| {
        let done = lossy.update_row(row(1, 0).0, update, UpdateOptions::default()).await.unwrap();
        (done.row.unwrap().row(0)[0].clone(), done.existed)
    };
    let with = |change: fn(&mut RowUpdate)| {
        let mut update = increment(vec![column(1)]);
        change(Arc::make_mut(&mut update));
        update
    };
    let upsert = with(|update| update.insert = Some(vec![Datum::Int8(1), Datum::Int8(0)]));
    assert_eq!(returned(upsert.clone()).await, (Datum::Int8(0), false));
    assert_eq!(returned(upsert.clone()).await, (Datum::Int8(1), true));
    // These overwrite each other's rows before they learn that their first sends have committed.
    let together = futures::future::join_all((0..8).map(|_| returned(upsert.clone()))).await;
    assert!((2..10).all(|n| together.contains(&(Datum::Int8(n), true))), "{together:?}");
    // Whichever send is lost next, one of two deletes loses its answer.
    for _ in 0..2 {
        put(&lossy, &[(1, 7)]).await;
        let delete = with(|update| update.on_row = OnRow::Delete { filter: None });
        assert_eq!(returned(delete).await, (Datum::Int8(7), true));
    }
}

/// Loses the first answer to an update, and fails all reads.
struct Unreadable(Lossy);

impl KvSender for Unreadable {
    fn send(&self, request: Request) -> BoxFuture<'_, Result<Response, KvError>> {
        match request {
            Request::Get(_) => Box::pin(async { Err(KvError::Corrupt("the row cannot be read".into())) }),
            other => self.0.send(other),
        }
    }
}

#[tokio::test]
async fn a_lost_answer_whose_row_cannot_be_read_leaves_a_handle() {
    let clock = ManualClock::at(1_000_000_000_000).hybrid(Duration::from_millis(250));
    let kv = LocalKv::new(clock.clone(), &[], range::Settings::default());
    let sender = Arc::new(Unreadable(Lossy { kv: kv.clone(), every: 2, count: AtomicUsize::new(0) }));
    let lossy =
        support::coordinator(1, sender, Arc::new(kv.clone()), clock.clone(), Settings::default(), None);
    put(&lossy, &[(1, 0)]).await;
    let outcome = lossy.update_row(row(1, 0).0, increment(vec![column(1)]), UpdateOptions::default()).await;
    let Err(Error::Unknown { sent: Some(sent), .. }) = outcome else { panic!("its row is lost") };
    assert_eq!(lossy.settle(&sent).await, Ok(txn::CommitStatus::Committed));
    let sound = support::coordinator(2, Arc::new(kv.clone()), Arc::new(kv), clock, Settings::default(), None);
    let next = sound.update_row(row(1, 0).0, increment(vec![column(1)]), UpdateOptions::default()).await;
    assert_eq!(next.unwrap().row.unwrap().row(0), [Datum::Int8(2)]);
}

/// Holds each of the first updates for longer than a transaction waits for an unavailable range, and then refuses it.
struct SlowSplits {
    kv: LocalKv,
    splits: usize,
    updates: AtomicUsize,
}

impl KvSender for SlowSplits {
    fn send(&self, request: Request) -> BoxFuture<'_, Result<Response, KvError>> {
        Box::pin(async move {
            if matches!(request, Request::Update(_))
                && self.updates.fetch_add(1, Ordering::Relaxed) < self.splits
            {
                tokio::time::advance(Settings::default().unavailable_max * 2).await;
                return Err(KvError::RangeChanged { newer: Vec::new() });
            }
            self.kv.send(request).await
        })
    }
}

/// On a busy machine, an INSERT that had waited for a split failed with 57P03.
#[tokio::test(start_paused = true)]
async fn an_update_follows_a_slow_split_but_not_for_ever() {
    for (splits, expected) in [(2, 1), (usize::MAX, 0)] {
        let clock = ManualClock::at(1_000_000_000).hybrid(Duration::ZERO);
        let kv = LocalKv::new(clock.clone(), &[], range::Settings::default());
        let sender = Arc::new(SlowSplits { kv: kv.clone(), splits, updates: AtomicUsize::new(0) });
        let coordinator = support::coordinator(1, sender, Arc::new(kv), clock, Settings::default(), None);
        put(&coordinator, &[(1, 0)]).await;
        let done = coordinator.update_row(row(1, 0).0, increment(vec![]), UpdateOptions::default()).await;
        assert!(matches!((&done, expected), (Ok(_), 1) | (Err(Error::Unavailable { .. }), 0)), "{done:?}");
        let mut txn = coordinator.begin(TxnOptions::default()).unwrap();
        txn.begin_statement().unwrap();
        assert_eq!(txn.get(&[row(1, 0).0], None).await.unwrap(), [Some(row(1, expected).1)]);
    }
}

/// The row lies in one range, and the other read of the update in another, like a table and its descriptor.
#[tokio::test]
async fn an_update_fails_when_a_read_in_another_range_has_changed() {
    for every in [0, 2] {
        let coordinator = coordinator(every);
        put(&coordinator, &[(1, 0), (60, 0)]).await;
        let mut reader = coordinator.begin(TxnOptions::default()).unwrap();
        reader.begin_statement().unwrap();
        let read_ts = reader.read_ts().unwrap();
        let update = async || {
            let reads = vec![Span::point(row(60, 0).0)];
            let options = UpdateOptions { reads, read_ts, ..UpdateOptions::default() };
            coordinator.update_row(row(1, 0).0, increment(vec![]), options).await
        };
        for _ in 0..3 {
            assert!(update().await.unwrap().row.is_some());
        }
        put(&coordinator, &[(60, 1)]).await;
        let late = update().await;
        assert!(matches!(late, Err(Error::Conflict { .. })), "{late:?}");
        let mut txn = coordinator.begin(TxnOptions::default()).unwrap();
        txn.begin_statement().unwrap();
        assert_eq!(txn.get(&[row(1, 0).0], None).await.unwrap(), [Some(row(1, 3).1)]);
    }
}

#[tokio::test]
async fn a_program_sees_own_writes_as_the_leaseholder_would_see_them_committed() {
    let coordinator = coordinator(0);
    let stored: Vec<(i64, i64)> = (0..100).map(|id| (id, id % 10)).collect();
    put(&coordinator, &stored).await;
    // SELECT id, n WHERE n >= 5
    let program = Arc::new(Program {
        layout: layout(),
        filter: Some(operator(">=", column(1), 5)),
        output: Output::Rows(vec![column(0), column(1)]),
    });
    let change = async |commit: bool, reverse: bool, row_limit: u64| {
        let mut txn = coordinator.begin(TxnOptions::default()).unwrap();
        for id in [3, 40, 60, 200] {
            let (key, value) = row(id, 9);
            txn.put(key, value).unwrap();
        }
        for id in [5, 45, 55, 99] {
            txn.delete(row(id, 0).0).unwrap();
        }
        if commit {
            txn.commit().await.unwrap();
            txn = coordinator.begin(TxnOptions::default()).unwrap();
        }
        txn.begin_statement().unwrap();
        let options = ScanOptions {
            reverse,
            row_limit,
            byte_limit: 400,
            program: Some(program.clone()),
            ..ScanOptions::default()
        };
        let mut scan = txn.scan(Span::prefix(Key::from(&b"t/"[..])), options);
        let mut rows = Vec::new();
        while let Some(page) = scan.next_page(&mut txn).await.unwrap() {
            let ScanRows::Program(batch) = page else { panic!("a program's page") };
            rows.extend(batch.into_rows().map(|row| format!("{row:?}")));
        }
        rows
    };
    let shapes = [(false, 0), (true, 0), (false, 7), (true, 7), (false, 1000)];
    let mut own = Vec::new();
    for (reverse, limit) in shapes {
        own.push(change(false, reverse, limit).await);
    }
    for ((reverse, limit), own) in shapes.into_iter().zip(own) {
        let committed = change(true, reverse, limit).await;
        assert_eq!(own, committed, "reverse={reverse} limit={limit}");
        assert!(limit == 0 || committed.len() as u64 <= limit);
        assert!(!committed.is_empty());
    }
}
