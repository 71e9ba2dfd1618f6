//! Row locks and advisory locks under load, across gateways, and in retried statements.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use base::Key;

use crate::support::{Client, World};

#[tokio::test]
async fn a_worker_reads_few_jobs_and_finds_one_behind_many_locked_ones() {
    let world = World::new().await;
    let (mut worker, mut other) = (world.client().await, world.client().await);
    worker
        .run("CREATE TABLE jobs (id int PRIMARY KEY, due int, body text); CREATE INDEX ON jobs (due)")
        .await;
    worker.rows("INSERT INTO jobs SELECT g, g, 'job' FROM generate_series(1, 2000) g").await;
    for (order, free) in [("id", "901"), ("due", "901"), ("id DESC", "1100")] {
        let first = |rows| {
            format!(
                "SELECT id FROM jobs WHERE body > '' ORDER BY {order} LIMIT {rows} FOR UPDATE SKIP LOCKED"
            )
        };
        let plan = worker.rows(&format!("EXPLAIN (ANALYZE, TIMING OFF, COSTS OFF) {}", first(1))).await;
        let scan = plan.iter().flatten().flatten().find(|line| line.contains("Scan")).expect("a scan");
        let read = scan.split("rows=").nth(1).and_then(|rest| rest.split(' ').next()?.parse::<u32>().ok());
        assert!(matches!(read, Some(1..200)), "{scan}");
        other.rows("BEGIN").await;
        // Waits for the locks of the worker's last transaction.
        other.rows(&first(900).replace("SKIP LOCKED", "")).await;
        assert_eq!(worker.one(&first(1)).await, free);
        other.rows("ROLLBACK").await;
    }
}

/// A job queue: each job is handed out once, and no worker gets a conflict.
#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn sixteen_workers_get_each_job_once() {
    const JOBS: usize = 320;
    let world = Arc::new(World::new().await);
    let mut client = world.client().await;
    client
        .run(&format!(
            "CREATE TABLE jobs (id int PRIMARY KEY, state text NOT NULL DEFAULT 'new', priority int NOT NULL);
             CREATE INDEX ON jobs (state, priority);
             INSERT INTO jobs SELECT g, 'new', g % 7 FROM generate_series(1, {JOBS}) g"
        ))
        .await;
    let left = Arc::new(AtomicUsize::new(JOBS));
    let work = async |world: Arc<World>, left: Arc<AtomicUsize>, order: &str| {
        let mut client = world.client().await;
        let next = format!(
            "SELECT id FROM jobs WHERE state = 'new' ORDER BY {order} LIMIT 1 FOR UPDATE SKIP LOCKED"
        );
        let mut mine = Vec::new();
        while left.load(Ordering::Relaxed) > 0 {
            client.rows("BEGIN").await;
            let found = client.rows(&next).await;
            if let Some([Some(id)]) = found.first().map(Vec::as_slice) {
                client.rows(&format!("UPDATE jobs SET state = 'done' WHERE id = {id}")).await;
                mine.push(id.parse::<usize>().unwrap());
                left.fetch_sub(1, Ordering::Relaxed);
            }
            client.rows("COMMIT").await;
        }
        mine
    };
    let workers: Vec<_> = (0..16)
        .map(|n| {
            let (world, left) = (world.clone(), left.clone());
            tokio::spawn(async move { work(world, left, if n % 2 == 0 { "id" } else { "priority" }).await })
        })
        .collect();
    let mut done = Vec::new();
    for worker in workers {
        done.extend(worker.await.unwrap());
    }
    done.sort_unstable();
    assert_eq!(done, (1..=JOBS).collect::<Vec<_>>());
    assert_eq!(client.one("SELECT count(*) FROM jobs WHERE state = 'done'").await, JOBS.to_string());
}

/// Sessions of two gateways take the same lock: at most one holds it at any time.
#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn an_advisory_lock_excludes_sessions_of_all_gateways() {
    let world = Arc::new(World::new().await);
    let second = world.gateway(2, 1).await;
    let inside = Arc::new(AtomicBool::new(false));
    let sessions: Vec<_> = (0..8)
        .map(|n| {
            let (world, second, inside) = (world.clone(), second.clone(), inside.clone());
            tokio::spawn(async move {
                let node = if n % 2 == 0 { &world.node } else { &second };
                let mut client = world.client_of(node).await;
                for _ in 0..5 {
                    client.rows("SELECT pg_advisory_lock(1)").await;
                    assert!(!inside.swap(true, Ordering::SeqCst), "two sessions hold the lock");
                    tokio::task::yield_now().await;
                    inside.store(false, Ordering::SeqCst);
                    assert_eq!(client.one("SELECT pg_advisory_unlock(1)").await, "t");
                }
            })
        })
        .collect();
    for session in sessions {
        session.await.unwrap();
    }
}

#[tokio::test]
async fn a_lock_of_another_gateway_blocks_a_session() {
    let world = World::new().await;
    let second = world.gateway(2, 1).await;
    let (mut a, mut b) = (world.client().await, world.client_of(&second).await);
    a.rows("SELECT pg_advisory_lock_shared(1)").await;
    assert_eq!(b.one("SELECT pg_try_advisory_lock(1)").await, "f");
    assert_eq!(b.one("SELECT pg_try_advisory_lock_shared(1)").await, "t");
    b.rows("SELECT pg_advisory_unlock_shared(1)").await;
    let pid = b.session.shared().pid;
    let mut watcher = world.client_of(&second).await;
    let waiting = tokio::spawn(async move {
        b.rows("SELECT pg_advisory_lock(1)").await;
        b
    });
    let event = format!("SELECT wait_event FROM pg_stat_activity WHERE pid = {pid}");
    while watcher.one(&event).await != "advisory" {
        tokio::task::yield_now().await;
    }
    assert!(!waiting.is_finished());
    // A session releases its locks when it ends.
    a.session.close().await;
    waiting.await.unwrap();
}

/// The locks of a process are void once its node runs a new process.
#[tokio::test]
async fn locks_end_with_their_process() {
    let world = World::new().await;
    let second = world.gateway(2, 1).await;
    let (mut a, mut b) = (world.client().await, world.client_of(&second).await);
    a.rows("SELECT pg_advisory_lock(1), pg_advisory_lock(2)").await;
    assert_eq!(b.one("SELECT pg_try_advisory_lock(1)").await, "f");
    let restarted = world.gateway(1, 2).await;
    assert_eq!(b.one("SELECT pg_try_advisory_lock(1)").await, "t");
    let mut c = world.client_of(&restarted).await;
    assert_eq!(
        c.rows("SELECT pg_try_advisory_lock(1), pg_try_advisory_lock(2)").await.concat(),
        [Some("f".to_owned()), Some("t".to_owned())]
    );
}

/// The session with the smaller deadlock_timeout gets the error. It is not retried, because it would get the same error.
#[tokio::test]
async fn a_deadlock_of_two_sessions_is_detected() {
    let world = World::new().await;
    let (mut a, mut b, mut c) = (world.client().await, world.client().await, world.client().await);
    a.rows("SELECT pg_advisory_lock(1)").await;
    b.rows("SELECT pg_advisory_lock(2)").await;
    b.rows("SET deadlock_timeout = '100ms'").await;
    let pid = a.session.shared().pid;
    let waiting = tokio::spawn(async move { a.code("SELECT pg_advisory_lock(2)").await });
    blocked(&mut c, pid).await;
    let asked = tokio::time::Instant::now();
    assert_eq!(b.code("SELECT pg_advisory_lock(1)").await, "40P01");
    assert!(asked.elapsed() < Duration::from_secs(2), "{:?}", asked.elapsed());
    b.session.close().await;
    assert_eq!(waiting.await.unwrap(), "00000");
}

/// Waits until another session blocks this one.
async fn blocked(watcher: &mut Client, pid: i32) {
    while watcher.one(&format!("SELECT pg_blocking_pids({pid})")).await == "{}" {
        tokio::task::yield_now().await;
    }
}

/// Another transaction changes what the statement has read, before it releases the lock. The statement is retried, and
/// takes the lock only once.
#[tokio::test]
async fn a_retried_statement_locks_once() {
    let world = World::new().await;
    let (mut a, mut b, mut c) = (world.client().await, world.client().await, world.client().await);
    a.run(
        "CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 10); CREATE TABLE log (v int)",
    )
    .await;
    b.rows("SELECT pg_advisory_lock(1)").await;
    let pid = a.session.shared().pid;
    let waiting = tokio::spawn(async move {
        let said = a
            .run("INSERT INTO log SELECT v FROM t WHERE pg_try_advisory_lock(2) AND pg_advisory_lock(1) IS NOT NULL")
            .await;
        (a, said)
    });
    blocked(&mut c, pid).await;
    b.rows("UPDATE t SET v = 11").await;
    b.rows("SELECT pg_advisory_unlock(1)").await;
    let (mut a, said) = waiting.await.unwrap();
    assert_eq!(said, "INSERT 0 1\n");
    assert_eq!(a.one("SELECT v FROM log").await, "11");
    for lock in [1, 2] {
        let unlock = format!("SELECT pg_advisory_unlock({lock}), pg_advisory_unlock({lock})");
        assert_eq!(a.rows(&unlock).await.concat(), [Some("t".to_owned()), Some("f".to_owned())]);
    }
}

/// A transaction that waits for a lock must not continue with values that have changed since it read them.
#[tokio::test]
async fn a_transaction_with_an_advisory_lock_sees_the_writes_of_the_last_holder() {
    let world = World::new().await;
    let (mut a, mut b, mut c) = (world.client().await, world.client().await, world.client().await);
    a.run("CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 10), (2, 20)").await;
    for (read, seen) in [("SELECT v FROM t WHERE id = 2", "11"), ("SELECT v FROM t WHERE id = 1", "40001")] {
        c.rows("UPDATE t SET v = 10 WHERE id = 1").await;
        b.rows("SELECT pg_advisory_lock(1)").await;
        a.rows("BEGIN").await;
        a.rows(read).await;
        let pid = a.session.shared().pid;
        let waiting = tokio::spawn(async move {
            let code = a.code("SELECT pg_advisory_xact_lock(1)").await;
            (a, code)
        });
        blocked(&mut c, pid).await;
        b.rows("UPDATE t SET v = 11 WHERE id = 1").await;
        b.rows("SELECT pg_advisory_unlock(1)").await;
        let code;
        (a, code) = waiting.await.unwrap();
        if code == "00000" {
            assert_eq!(a.one("SELECT v FROM t WHERE id = 1").await, seen);
        } else {
            assert_eq!(code, seen);
        }
        a.rows("ROLLBACK").await;
        // The lock was released with the transaction.
        assert_eq!(c.one("SELECT pg_try_advisory_xact_lock(1)").await, "t");
    }
}

#[tokio::test]
async fn a_cancelled_wait_leaves_no_lock_request() {
    let world = World::new().await;
    let (mut a, mut b, mut c) = (world.client().await, world.client().await, world.client().await);
    a.run("CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 10)").await;
    a.rows("BEGIN").await;
    a.rows("SELECT pg_advisory_xact_lock(1), v FROM t WHERE id = 1 FOR UPDATE").await;
    for sql in ["SELECT pg_advisory_lock(1)", "UPDATE t SET v = 0 WHERE id = 1", "DELETE FROM t WHERE id = 1"]
    {
        let pid = b.session.shared().pid;
        let waiting = tokio::spawn(async move {
            let code = b.code(sql).await;
            (b, code)
        });
        blocked(&mut c, pid).await;
        assert_eq!(
            c.one(&format!("SELECT wait_event_type FROM pg_stat_activity WHERE pid = {pid}")).await,
            "Lock"
        );
        c.rows(&format!("SELECT pg_cancel_backend({pid})")).await;
        let code;
        (b, code) = waiting.await.unwrap();
        assert_eq!(code, "57014", "{sql}");
    }
    a.rows("COMMIT").await;
    assert_eq!(c.one("SELECT count(*) FROM pg_locks WHERE pid <> pg_backend_pid()").await, "0");
    assert_eq!(b.one("SELECT v FROM t").await, "10");
}

/// A commit that is under way runs to its end, even beyond the time limit.
#[tokio::test(start_paused = true)]
async fn a_timeout_does_not_stop_a_commit() {
    let world = World::new().await;
    let mut a = world.client().await;
    a.run("CREATE TABLE t (id int PRIMARY KEY, v int); CREATE INDEX ON t (v)").await;
    a.rows("SET statement_timeout = '300ms'").await;
    for commit in ["INSERT INTO t VALUES (1, 1)", "INSERT INTO t VALUES (2, 2), (3, 3)", "COMMIT"] {
        if commit == "COMMIT" {
            a.rows("BEGIN").await;
            a.rows("INSERT INTO t VALUES (4, 4)").await;
        }
        world.kv.hold(&Key::MIN);
        let running = tokio::spawn(async move {
            let code = a.code(commit).await;
            (a, code)
        });
        world.kv.until_queued(&Key::MIN, 1).await;
        tokio::time::sleep(Duration::from_millis(400)).await;
        assert!(!running.is_finished(), "{commit}");
        world.kv.release(&Key::MIN);
        let code;
        (a, code) = running.await.unwrap();
        assert_eq!(code, "00000", "{commit}");
    }
    a.rows("SET statement_timeout = 0").await;
    assert_eq!(a.one("SELECT count(*) FROM t").await, "4");
}

#[tokio::test]
async fn a_locking_scan_releases_its_locks_in_all_ranges() {
    let world = World::new().await;
    let mut client = world.client().await;
    client.rows("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1), (2), (3)").await;
    client.rows("ALTER TABLE t SPLIT AT VALUES (2), (3)").await;
    client.rows("SELECT id FROM t FOR UPDATE").await;
    assert_eq!(client.code("SELECT id FROM t FOR UPDATE NOWAIT").await, "00000");
}

/// The first waiter used to keep the lock of a row that was gone, so the second one waited for its whole transaction.
#[tokio::test(start_paused = true)]
async fn a_waiter_keeps_no_lock_on_a_row_that_is_gone() {
    let waiters = [
        "UPDATE gone SET v = 1 WHERE id = 1",
        "DELETE FROM gone WHERE v = 7 AND id < 3",
        "SELECT FROM gone WHERE id = 1 FOR UPDATE",
        "SELECT FROM gone WHERE id IN (1, 2) FOR UPDATE",
        "MERGE INTO gone USING (VALUES (1)) s (id) ON gone.id = s.id WHEN MATCHED THEN DELETE",
    ];
    let changes = ["DELETE FROM gone WHERE id = 1", "UPDATE gone SET id = 9 WHERE id = 1"];
    // A commit that comes at once is uncertain, and the waiter's snapshot may move past it.
    for (change, seconds) in changes.into_iter().flat_map(|change| [(change, 0), (change, 2)]) {
        for waiter in waiters {
            let world = World::new().await;
            let (mut holder, mut first, mut second) =
                (world.client().await, world.client().await, world.client().await);
            holder
                .rows("CREATE TABLE gone (id int PRIMARY KEY, v int); INSERT INTO gone VALUES (1, 7), (2, 7)")
                .await;
            for client in [&mut holder, &mut first, &mut second] {
                client.rows("SET isolation_levels = 'postgresql'; SET lock_timeout = '9s'").await;
                client.rows("BEGIN ISOLATION LEVEL READ COMMITTED").await;
            }
            holder.rows(change).await;
            // The first waiter keeps a moved row locked at its new key, as in PostgreSQL. An UPDATE would wait for that.
            let (statement, tag) = match change.starts_with("DELETE") {
                true => ("UPDATE gone SET v = 2 WHERE id = 1", "UPDATE 0"),
                false => ("INSERT INTO gone VALUES (1, 2)", "INSERT 0 1"),
            };
            let pause = |seconds| tokio::time::sleep(std::time::Duration::from_secs(seconds));
            let (_, updated, _) = tokio::join!(
                first.rows(waiter),
                async {
                    pause(1).await;
                    second.run(statement).await
                },
                async {
                    pause(2).await;
                    world.advance(std::time::Duration::from_secs(seconds));
                    holder.rows("COMMIT").await
                },
            );
            assert_eq!(updated.trim(), tag, "{change}; {waiter}");
            second.rows("INSERT INTO gone VALUES (1, 3) ON CONFLICT (id) DO UPDATE SET v = 3; COMMIT").await;
            // It keeps the locks of the rows that are still there.
            let is_kept = holder.code("SELECT FROM gone WHERE id = 2 FOR UPDATE NOWAIT").await == "55P03";
            assert_eq!(is_kept, waiter.contains("id < 3") || waiter.contains("IN ("), "{change}; {waiter}");
            first.rows("INSERT INTO gone VALUES (5, 5); COMMIT").await;
            assert_eq!(holder.one("SELECT v FROM gone WHERE id = 1").await, "3");
        }
    }
}
