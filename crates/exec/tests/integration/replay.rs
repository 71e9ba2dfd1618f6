//! Retried transactions: whichever request meets a conflict, the client gets the same output.

use std::sync::Arc;

use base::{Key, Timestamp};
use bytes::Bytes;
use exec::planted::{Bug, plant};
use exec::{Completion, Sink as _, TxnStatus};
use parking_lot::Mutex;
use proto::{BoxFuture, KvError, KvSender, Request, Response};
use range::LocalKv;

/// Forwards requests from a node to its ranges, and answers one of them with a conflict.
struct Disturber {
    kv: LocalKv,
    state: Mutex<Strike>,
}

/// What happens to a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fate {
    /// It returns a conflict.
    Conflict,
    /// It is executed, and its answer is lost. Only for commits.
    Lost,
}

#[derive(Default)]
struct Strike {
    /// Requests are counted while this is set.
    fate: Option<Fate>,
    count: usize,
    at: Option<usize>,
    hit: bool,
}

impl Disturber {
    fn strike(&self, request: &Request) -> Option<KvError> {
        let mut state = self.state.lock();
        let key = request.route_key().cloned().unwrap_or_default();
        let error = match (state.fate?, request) {
            (Fate::Conflict, Request::Get(_) | Request::Scan(_) | Request::Lock(_)) => {
                KvError::Deadlock { key }
            }
            (Fate::Conflict, Request::Validate(_) | Request::Commit(_) | Request::Update(_)) => {
                KvError::Conflict { key: Key::MIN, at: Timestamp::ZERO }
            }
            (Fate::Lost, Request::Commit(_)) => KvError::Unknown("the answer is lost".into()),
            _ => return None,
        };
        state.count += 1;
        let now = state.at == Some(state.count);
        state.hit |= now;
        now.then_some(error)
    }
}

impl KvSender for Disturber {
    fn send(&self, request: Request) -> BoxFuture<'_, Result<Response, KvError>> {
        if let Request::ReadLease(_) = request {
            // Read leases depend on time, and so would the number of requests.
            return Box::pin(async { Ok(Response::ReadLease(None)) });
        }
        let Some(error) = self.strike(&request) else { return self.kv.send(request) };
        Box::pin(async move {
            if matches!(error, KvError::Unknown(_)) {
                self.kv.send(request).await?;
            }
            Err(error)
        })
    }
}

/// A step of a client.
enum Do {
    /// A simple query.
    Run(&'static str),
    /// A simple query with COPY FROM STDIN, and its data in two pieces.
    Load(&'static str, &'static str, &'static str),
    Parse(&'static str, &'static str),
    Bind(&'static str, &'static str, &'static [&'static str]),
    Describe(&'static str),
    Execute(&'static str, usize),
    /// Sync.
    End,
}
use Do::*;

use crate::support::{Client, World, show_error};

impl Do {
    async fn by(&self, client: &mut Client) -> String {
        let (session, sink) = (&mut client.session, &mut client.sink);
        let done = |()| Completion::Done(String::new());
        let result = match self {
            Run(sql) => session.simple(sql, sink).await,
            Load(sql, one, two) => match session.simple(sql, sink).await {
                Ok(Completion::CopyIn) => {
                    let mut fed = Ok(());
                    for data in [one, two] {
                        if fed.is_ok() {
                            fed = session.copy_data(Bytes::from_static(data.as_bytes())).await;
                        }
                    }
                    match fed {
                        Ok(()) => session.copy_done(sink).await,
                        Err(error) => Err(error),
                    }
                }
                other => other,
            },
            Parse(name, sql) => session.parse(name, sql, &[]).await.map(done),
            Bind(portal, statement, params) => {
                let params: Vec<_> = params.iter().map(|p| Some(Bytes::from_static(p.as_bytes()))).collect();
                session.bind(portal, statement, &params, &[], &[]).await.map(done)
            }
            Describe(portal) => match session.describe_portal(portal).await {
                Ok(Some((fields, _))) => sink.fields(&fields, &[]).map(done).map_err(|_| unreachable!()),
                Ok(None) => Ok(Completion::Empty),
                Err(error) => Err(error),
            },
            Execute(portal, rows) => session.execute(portal, *rows, false, sink).await,
            End => session.sync(sink).await.map(done),
        };
        let status = session.status();
        let result = match result {
            Ok(Completion::Suspended) => {
                sink.out.push_str("(suspended)\n");
                Ok(Completion::Suspended)
            }
            Ok(completion) => {
                if matches!(self, Execute(..) | Load(..)) {
                    sink.complete(&completion);
                }
                Ok(completion)
            }
            Err(error) => Err(error),
        };
        format!("{}[{status:?}]\n", client.said("", result))
    }
}

const SETUP: &str = "
    CREATE TABLE t (id int PRIMARY KEY, v int, w text);
    INSERT INTO t VALUES (1, 10, 'one'), (2, 20, 'two'), (3, 30, 'three'), (4, 40, 'four'), (5, 50, 'five');
    CREATE INDEX t_v ON t (v);
    CREATE TABLE h (x text);
    CREATE SEQUENCE s;
    CREATE TABLE child (id int PRIMARY KEY, parent int REFERENCES t DEFERRABLE INITIALLY DEFERRED);
    CREATE TABLE big (id int PRIMARY KEY, x text);
    INSERT INTO big SELECT g, repeat('x', 200) || g FROM generate_series(1, 1500) g";

/// Runs a script in a new cluster, and disturbs the request with this number. Returns the client's output, the number
/// of requests, and whether the request was disturbed.
async fn play(script: &[Do], fate: Fate, at: Option<usize>) -> (String, usize, bool) {
    let mut between = None;
    let world = World::over(
        |kv| {
            let disturber = Arc::new(Disturber { kv: kv.clone(), state: Mutex::default() });
            between = Some(disturber.clone());
            disturber
        },
        |_| {},
    )
    .await;
    let disturber = between.unwrap();
    let mut client = world.client().await;
    client.rows(SETUP).await;
    *disturber.state.lock() = Strike { fate: Some(fate), at, ..Strike::default() };
    let mut heard = String::new();
    for step in script {
        heard.push_str(&step.by(&mut client).await);
    }
    let state = disturber.state.lock();
    (heard, state.count, state.hit)
}

/// Runs a script once for each of its requests, which meets a conflict.
async fn disturb_everywhere(script: &[Do]) -> Result<(), String> {
    disturb(script, Fate::Conflict).await
}

async fn disturb(script: &[Do], fate: Fate) -> Result<(), String> {
    let (expected, requests, _) = play(script, fate, None).await;
    assert!(!expected.contains("40001") && !expected.contains("XX000"), "{expected}");
    assert!(requests > 0);
    for at in 1..=requests {
        let (heard, _, hit) = play(script, fate, Some(at)).await;
        assert!(hit, "request {at} was not made");
        if heard != expected {
            return Err(format!("{fate:?} at request {at}:\n{heard}\ninstead of\n{expected}"));
        }
    }
    Ok(())
}

fn volatile() -> Vec<Do> {
    vec![
        Run("BEGIN"),
        Run("SELECT nextval('s'), nextval('s'), random(), gen_random_uuid()"),
        Run("SELECT * FROM t ORDER BY id"),
        Run("INSERT INTO h SELECT nextval('s')::text || ' ' || random()::text FROM t"),
        Run("SELECT currval('s'), lastval(), x FROM h ORDER BY x"),
        Run("SELECT setval('s', 100)"),
        Run("INSERT INTO t VALUES (nextval('s'), 1, now()::text) RETURNING id, w = now()::text"),
        Run("SELECT clock_timestamp() - now() < '1 day', pg_sleep(0.001)"),
        Run("COMMIT"),
        Run("SELECT nextval('s'), (SELECT count(*) FROM h), (SELECT max(id) FROM t)"),
    ]
}

#[tokio::test]
async fn a_retry_gets_the_same_non_deterministic_values() {
    disturb_everywhere(&volatile()).await.unwrap();
}

#[tokio::test]
async fn planted_new_values_in_a_replay_are_found() {
    let planted = plant(Bug::ForgetTape);
    let found = disturb_everywhere(&volatile()).await;
    drop(planted);
    assert!(found.is_err_and(|error| error.contains("40001")));
}

#[tokio::test]
async fn a_retry_repeats_ddl_with_the_same_ids() {
    let script = [
        Run("BEGIN"),
        Run("CREATE TEMP TABLE scratch AS SELECT id FROM t"),
        Run("CREATE TABLE own (id serial PRIMARY KEY, v int)"),
        Run("SELECT 'own'::regclass::oid - 't'::regclass::oid"),
        Run("ALTER SEQUENCE own_id_seq RESTART 50"),
        Run("INSERT INTO own (v) SELECT id FROM scratch RETURNING id"),
        Run("LISTEN news"),
        Run("SELECT v FROM t WHERE id = 1"),
        Run("COMMIT"),
        Run(
            "SELECT nextval('own_id_seq'), 'own'::regclass::oid - 't'::regclass::oid, pg_listening_channels()",
        ),
    ];
    disturb_everywhere(&script).await.unwrap();
}

#[tokio::test]
async fn a_retry_repeats_savepoints_and_errors() {
    let script = [
        Run("BEGIN"),
        Run("INSERT INTO t VALUES (6, 60, 'six')"),
        Run("SAVEPOINT a"),
        Run("INSERT INTO t VALUES (7, 70, 'seven'), (1, 0, 'taken')"),
        Run("SELECT 'not now'"),
        Run("ROLLBACK TO a"),
        Run("UPDATE t SET v = 1 / (v - 30) WHERE id < 4"),
        Run("ROLLBACK TO a"),
        Run("SELEC"),
        Run("ROLLBACK TO a"),
        Run("SAVEPOINT b"),
        Run("DELETE FROM t WHERE v > 20 RETURNING id"),
        Run("SELECT count(*) FROM t"),
        Run("ROLLBACK TO b"),
        Run("ROLLBACK TO nowhere"),
        Run("ROLLBACK TO b"),
        Run("RELEASE a"),
        Run("UPDATE t SET v = v + 1 WHERE id IN (1, 6)"),
        Run("INSERT INTO child VALUES (1, 6)"),
        Run("COMMIT"),
        Run("SELECT t.*, child.id FROM t LEFT JOIN child ON parent = t.id ORDER BY 1"),
    ];
    disturb_everywhere(&script).await.unwrap();
}

#[tokio::test]
async fn a_retry_restores_cursor_positions() {
    let script = [
        Run("BEGIN"),
        Run("DECLARE c SCROLL CURSOR FOR SELECT id, w FROM t ORDER BY v"),
        Run("FETCH 2 FROM c"),
        Run("UPDATE t SET w = 'new' WHERE id = 3"),
        Run("MOVE c"),
        Run("FETCH BACKWARD 1 FROM c"),
        Run("FETCH ALL FROM c"),
        Run("CLOSE c"),
        Run("FETCH c"),
        Run("COMMIT"),
    ];
    disturb_everywhere(&script).await.unwrap();
}

#[tokio::test]
async fn a_retry_restores_portal_positions() {
    let script = [
        Run("BEGIN"),
        Parse("all", "SELECT id, v FROM t WHERE id > $1 ORDER BY id"),
        Parse("set", "UPDATE t SET v = v + $2 WHERE id = $1 RETURNING v"),
        Bind("one", "all", &["0"]),
        Bind("two", "all", &["1"]),
        Describe("one"),
        Execute("one", 2),
        Execute("two", 1),
        End,
        Bind("", "set", &["4", "5"]),
        Execute("", 0),
        Execute("one", 2),
        Bind("late", "all", &["3"]),
        End,
        Execute("two", 0),
        Execute("two", 0),
        Execute("late", 0),
        Bind("", "set", &["4", "x"]),
        End,
        Run("ROLLBACK"),
        // A pipeline is one transaction, too.
        Bind("", "set", &["1", "1"]),
        Execute("", 0),
        Bind("", "all", &["3"]),
        Execute("", 0),
        Bind("", "set", &["2", "1"]),
        Execute("", 0),
        End,
        Run("SELECT sum(v) FROM t"),
    ];
    disturb_everywhere(&script).await.unwrap();
}

#[tokio::test]
async fn a_retry_restores_mixed_use_of_cursors_and_portals() {
    let script = [
        Run("BEGIN"),
        Run("DECLARE c SCROLL CURSOR FOR SELECT id, w FROM t ORDER BY v"),
        Execute("c", 2),
        End,
        Run("FETCH 1 FROM c"),
        Run("UPDATE t SET w = 'new' WHERE id > 3"),
        Execute("c", 1),
        End,
        Run("FETCH BACKWARD 2 FROM c"),
        Parse("all", "SELECT id, w FROM t WHERE id > $1 ORDER BY id"),
        Bind("p", "all", &["1"]),
        Bind("early", "all", &["3"]),
        Execute("p", 1),
        End,
        Run("UPDATE t SET w = 'newer' WHERE id = 5"),
        Run("FETCH 1 FROM p"),
        Run("MOVE 1 FROM p"),
        Execute("p", 0),
        Execute("early", 0),
        End,
        Run("SELECT name, is_scrollable FROM pg_cursors ORDER BY name"),
        Run("SAVEPOINT a"),
        Run("DECLARE d CURSOR FOR SELECT 10 / (3 - id) FROM t ORDER BY id"),
        Run("FETCH 2 FROM d"),
        Run("FETCH 2 FROM d"),
        Run("ROLLBACK TO a"),
        Run("FETCH d"),
        Run("ROLLBACK TO a"),
        Run("FETCH NEXT FROM c"),
        Run("CLOSE c"),
        Run("DECLARE c CURSOR FOR SELECT sum(v) FROM t"),
        Run("FETCH c"),
        Run("COMMIT"),
        Run("FETCH c"),
    ];
    disturb_everywhere(&script).await.unwrap();
}

#[tokio::test]
async fn a_retry_restores_held_cursors() {
    let script = [
        Run("DECLARE h CURSOR WITH HOLD FOR SELECT id, w FROM t ORDER BY id"),
        Run("FETCH 2 FROM h"),
        Run("BEGIN"),
        Run("FETCH h"),
        Run("DECLARE i SCROLL CURSOR WITH HOLD FOR SELECT id, w FROM t ORDER BY v"),
        Run("UPDATE t SET w = 'new' WHERE id = 4"),
        Execute("h", 1),
        End,
        Run("FETCH 1 FROM i"),
        Run("SELECT name, is_holdable FROM pg_cursors ORDER BY name"),
        Run("COMMIT"),
        Run("FETCH ALL FROM i"),
        Run("BEGIN"),
        Run("FETCH FIRST FROM i"),
        Run("CLOSE h"),
        Run("INSERT INTO t VALUES (6, 60, 'six')"),
        Run("ROLLBACK"),
        Run("FETCH NEXT FROM i"),
        Run("FETCH h"),
        Run("BEGIN; DECLARE j CURSOR WITH HOLD FOR SELECT 1 / (3 - id) FROM t ORDER BY id"),
        Run("UPDATE t SET w = 'lost' WHERE id = 1"),
        Run("COMMIT"),
        Run("SELECT w FROM t WHERE id = 1"),
        Run("FETCH j"),
    ];
    disturb_everywhere(&script).await.unwrap();
}

#[tokio::test]
async fn a_retry_copies_the_same_data() {
    let script = [
        Run("BEGIN"),
        Load("COPY t FROM STDIN", "6\t60\tsix\n7\t7", "0\tseven\n"),
        Run("SELECT count(*), sum(v) FROM t"),
        Run("SAVEPOINT a"),
        Load("COPY t FROM STDIN", "8\t80\teight\n", "1\t0\ttaken\n"),
        Run("ROLLBACK TO a"),
        Load("COPY t (id) FROM STDIN", "9\n", "ten\n"),
        Run("ROLLBACK TO a"),
        Run("COPY (SELECT * FROM t ORDER BY id) TO STDOUT"),
        Run("COMMIT"),
        // A COPY that is a transaction of its own.
        Load("COPY h FROM STDIN", "a\n", "b\n"),
        Load("COPY h FROM STDIN; SELECT count(*) FROM h", "c\n", "d\n"),
    ];
    disturb_everywhere(&script).await.unwrap();
}

#[tokio::test]
async fn a_retry_restores_settings_and_prepared_statements() {
    let script = [
        Run("SET application_name = 'before'"),
        Run("SELECT nextval('s')"),
        Run("BEGIN; BEGIN"),
        Run("SELECT currval('s')"),
        Run("SET LOCAL application_name = 'within'; SET DateStyle = 'German'"),
        Run("SELECT set_config('search_path', 'public', true), current_setting('application_name')"),
        Run("SELECT DATE '2000-02-01', v FROM t WHERE id = 1"),
        Run("PREPARE p AS SELECT v + $1 FROM t WHERE id = 2"),
        Run("EXECUTE p (1)"),
        Run("EXECUTE p (nextval('s'))"),
        Run("SHOW application_name"),
        Run("NOTIFY news"),
        Run("DEALLOCATE p"),
        Run("UPDATE t SET v = 0 WHERE id = 2"),
        Run("COMMIT AND CHAIN"),
        Run("SELECT v FROM t WHERE id = 2; SHOW application_name; SHOW DateStyle"),
        Run("UPDATE t SET v = 1 WHERE id = 2"),
        Run("COMMIT"),
        Run("SELECT v FROM t WHERE id = 2"),
    ];
    disturb_everywhere(&script).await.unwrap();
}

#[tokio::test]
async fn a_retry_does_not_send_rows_twice() {
    let script = [
        // More rows than are held back until the end.
        Run("SELECT id, x FROM big ORDER BY id"),
        Run("SELECT v FROM t WHERE id = 1; SELECT random(), x FROM big; UPDATE t SET v = 0 WHERE id = 1"),
        Run("COPY big TO STDOUT"),
        Run("SELECT count(*) FROM t WHERE v = 0"),
    ];
    disturb_everywhere(&script).await.unwrap();
}

/// T9: if the answer of a commit is lost, its outcome is looked up, and it is not executed again.
#[tokio::test]
async fn a_lost_commit_answer_is_not_a_conflict() {
    let script = [
        Run("BEGIN"),
        Run("INSERT INTO t VALUES (nextval('s') + 10, 1) RETURNING id"),
        Run("UPDATE t SET v = v + 1 WHERE id = 1 RETURNING v"),
        Run("COMMIT"),
        Run("INSERT INTO h VALUES ('a'); UPDATE t SET v = v + 1"),
        Run("SELECT count(*), sum(v) FROM t"),
    ];
    disturb(&script, Fate::Lost).await.unwrap();
}

/// A transaction reads a value, another one changes it, and the first writes a value based on the old one. Returns the
/// row's final value, and the SQLSTATE of the first transaction.
async fn decide_by_an_old_value() -> (String, &'static str) {
    let world = World::new().await;
    let (mut one, mut two) = (world.client().await, world.client().await);
    one.rows("CREATE TABLE a (id int PRIMARY KEY, n int); INSERT INTO a VALUES (1, 100)").await;
    one.rows("BEGIN").await;
    assert_eq!(one.one("SELECT n FROM a WHERE id = 1").await, "100");
    two.rows("UPDATE a SET n = n + 7 WHERE id = 1").await;
    let mut ended = one.code("UPDATE a SET n = 101 WHERE id = 1").await;
    if ended == "00000" {
        ended = one.code("COMMIT").await;
    }
    (two.one("SELECT n FROM a").await, ended)
}

#[tokio::test]
async fn a_retry_with_other_results_is_a_conflict() {
    assert_eq!(decide_by_an_old_value().await, ("107".into(), "40001"));
}

#[tokio::test]
async fn planted_replay_without_comparing_is_found() {
    let planted = plant(Bug::ReplayWithoutComparing);
    let found = decide_by_an_old_value().await;
    drop(planted);
    assert_eq!(found, ("101".into(), "00000"), "the planted bug loses an update");
}

#[tokio::test]
async fn reads_before_a_rollback_to_savepoint_count() {
    let world = World::new().await;
    let (mut one, mut two) = (world.client().await, world.client().await);
    one.rows("CREATE TABLE a (id int PRIMARY KEY, n int); INSERT INTO a VALUES (1, 1), (2, 2), (3, 3)").await;
    one.rows("BEGIN; SAVEPOINT s").await;
    assert_eq!(one.one("SELECT n FROM a WHERE id = 1").await, "1");
    one.rows("ROLLBACK TO s").await;
    two.rows("UPDATE a SET n = 10 WHERE id = 1").await;
    one.rows("UPDATE a SET n = 20 WHERE id = 2").await;
    assert_eq!(one.code("COMMIT").await, "40001");
    // After a conflict that a retry cannot settle, ROLLBACK TO SAVEPOINT fails too.
    one.rows("BEGIN; SELECT n FROM a WHERE id = 1; SAVEPOINT s").await;
    two.rows("UPDATE a SET n = 11 WHERE id = 1").await;
    assert_eq!(one.code("UPDATE a SET n = n + 1 WHERE id = 1").await, "40001");
    assert_eq!(one.code("ROLLBACK TO s").await, "40001");
    assert_eq!(one.code("SELECT 1").await, "25P02");
    assert_eq!(one.code("COMMIT").await, "00000");
    assert_eq!(two.one("SELECT string_agg(n::text, ' ' ORDER BY id) FROM a").await, "11 2 3");
}

#[tokio::test]
async fn retries_stop_at_their_limits() {
    // Without retries; with a log that is too small for one statement; with transaction_replay off; and with none of
    // these.
    for (attempts, bytes, setting, code) in [
        (0, 1 << 20, "on", "40001"),
        (32, 1000, "on", "40001"),
        (32, 1 << 20, "off", "40001"),
        (32, 1 << 20, "on", "00000"),
    ] {
        let world = World::with(|config| {
            config.attempts_max = attempts;
            config.replay_bytes_max = bytes;
        })
        .await;
        let (mut one, mut two) = (world.client().await, world.client().await);
        one.rows("CREATE TABLE a (id int PRIMARY KEY, n int); INSERT INTO a VALUES (1, 1), (2, 2)").await;
        one.rows(&format!("SET transaction_replay = {setting}")).await;
        one.rows("BEGIN").await;
        let long = format!("SELECT count(*), length('{}') FROM a WHERE n > 0", "x".repeat(70_000));
        assert_eq!(one.one(&long).await, "2");
        two.rows("UPDATE a SET n = 10 WHERE id = 1").await;
        one.rows("UPDATE a SET n = 20 WHERE id = 2").await;
        assert_eq!(one.code("COMMIT").await, code, "{attempts} attempts, {bytes} bytes, {setting}");
    }
}

/// A replay that was stopped half way is finished before the transaction continues.
#[tokio::test]
async fn a_cancelled_replay_is_finished_before_the_next_statement() {
    let world = World::new().await;
    let (mut one, mut two, mut three) = (world.client().await, world.client().await, world.client().await);
    one.rows("CREATE TABLE a (id int PRIMARY KEY, n int); INSERT INTO a VALUES (1, 1), (2, 2), (3, 3)").await;
    // The older transaction has priority.
    two.rows("BEGIN; SELECT 1").await;
    one.rows("BEGIN").await;
    assert_eq!(one.one("SELECT count(*) FROM a WHERE n > 0").await, "3");
    one.rows("UPDATE a SET n = 20 WHERE id = 2; SAVEPOINT s").await;
    three.rows("UPDATE a SET n = 10 WHERE id = 1").await;
    {
        let theirs = two.session.simple("UPDATE a SET n = 5 WHERE id = 2", &mut two.sink);
        let handle = one.session.cancel_handle();
        let ours = one.session.simple("UPDATE a SET n = n + 1 WHERE id = 1", &mut one.sink);
        tokio::pin!(theirs, ours);
        assert!(futures::poll!(&mut theirs).is_pending(), "it waits for the lock of the first");
        // The first transaction meets a conflict and releases its lock. Its replay waits for the second one, which now
        // holds the lock.
        while futures::poll!(&mut theirs).is_pending() {
            assert!(futures::poll!(&mut ours).is_pending());
            tokio::task::yield_now().await;
        }
        assert!(futures::poll!(&mut ours).is_pending());
        handle.cancel();
        assert_eq!(ours.await.map_err(|e| e.code()), Err("57014"));
    }
    assert_eq!(one.session.status(), TxnStatus::Failed);
    two.rows("COMMIT").await;
    one.rows("ROLLBACK TO s").await;
    assert_eq!(one.one("SELECT string_agg(n::text, ' ' ORDER BY id) FROM a").await, "10 20 3");
    assert_eq!(one.code("COMMIT").await, "00000");
    assert_eq!(two.one("SELECT string_agg(n::text, ' ' ORDER BY id) FROM a").await, "10 20 3");
}

/// Locks are released in the background, but must not block the same session.
#[tokio::test]
async fn a_session_is_not_blocked_by_its_own_last_transaction() {
    let world = World::new().await;
    let mut client = world.client().await;
    client.rows("CREATE TABLE a (id int PRIMARY KEY, n int); INSERT INTO a VALUES (1, 1), (2, 2)").await;
    for how in ["NOWAIT", "SKIP LOCKED"] {
        for by in ["id > 0", "id IN (1, 2)"] {
            let sql = format!("SELECT n FROM a WHERE {by} FOR UPDATE {how}");
            assert_eq!(client.rows(&sql).await.len(), 2, "{sql}");
            client.rows("BEGIN").await;
            assert_eq!(client.rows(&sql).await.len(), 2, "{sql}");
            client.rows("ROLLBACK").await;
            assert_eq!(client.rows(&sql).await.len(), 2, "{sql}");
        }
    }
}

/// A statement without a lock clause cannot block others for long.
#[tokio::test(start_paused = true)]
async fn unrequested_locks_are_released_early() {
    let world = World::new().await;
    let (mut one, mut two) = (world.client().await, world.client().await);
    one.rows("CREATE TABLE a (id int PRIMARY KEY, n int); INSERT INTO a VALUES (1, 0)").await;
    // The conflict makes the row hot.
    one.rows("BEGIN; SELECT n FROM a WHERE id = 1").await;
    two.rows("UPDATE a SET n = 1").await;
    assert_eq!(one.code("UPDATE a SET n = 2").await, "40001");
    one.rows("ROLLBACK").await;
    let started = tokio::time::Instant::now();
    one.rows("BEGIN; SELECT n FROM a WHERE id = 1").await;
    two.rows("UPDATE a SET n = 3 WHERE id = 1").await;
    let waited = started.elapsed();
    assert!((1..3).contains(&waited.as_secs()), "{waited:?}");
    assert_eq!(one.code("UPDATE a SET n = 4").await, "40001");
    one.rows("ROLLBACK").await;
    // A lock that a statement needs is kept.
    one.rows("BEGIN; SELECT n FROM a WHERE id = 1; UPDATE a SET n = 5 WHERE id = 1").await;
    let theirs = two.session.simple("UPDATE a SET n = n + 1 WHERE id = 1", &mut two.sink);
    tokio::pin!(theirs);
    let early = tokio::time::timeout(std::time::Duration::from_secs(5), &mut theirs).await;
    assert!(early.is_err(), "{early:?}");
    one.rows("COMMIT").await;
    theirs.await.unwrap();
    assert_eq!(one.one("SELECT n FROM a").await, "6");
}

/// Transfers between accounts by read, decide and write. Clients retry transactions that fail with 40001.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn transfers_keep_the_sum_of_all_accounts() {
    const WORKERS: u64 = 16;
    const ROUNDS: u64 = 40;
    let world = Arc::new(World::new().await);
    let mut client = world.client().await;
    client.rows("CREATE TABLE a (id int PRIMARY KEY, n int NOT NULL)").await;
    client.rows("INSERT INTO a SELECT g, 100 FROM generate_series(0, 9) g").await;
    let mut tasks = Vec::new();
    for worker in 0..WORKERS {
        let world = world.clone();
        tasks.push(tokio::spawn(async move {
            let mut client = world.client().await;
            let mut told = 0;
            for round in 0..ROUNDS {
                let (from, to) = ((worker * 7 + round * 3) % 10, (worker + round * 7 + 1) % 10);
                if from == to {
                    continue;
                }
                while !transfer(&mut client, from, to).await {
                    told += 1;
                }
            }
            told
        }));
    }
    let mut told = 0;
    for task in tasks {
        told += task.await.unwrap();
    }
    assert_eq!(client.one("SELECT sum(n) FROM a").await, "1000");
    assert_eq!(client.one("SELECT count(*) FROM a WHERE n < 0").await, "0");
    println!("{told} conflicts returned in {} transfers", WORKERS * ROUNDS);
}

/// Transactions that read one row, decide, and write it back queue from the start: no client gets a conflict.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn read_modify_write_transactions_queue_for_a_row() {
    const WORKERS: i32 = 16;
    const ROUNDS: i32 = 30;
    let world = Arc::new(World::new().await);
    let mut client = world.client().await;
    client.rows("CREATE TABLE a (id int PRIMARY KEY, n int NOT NULL)").await;
    client.rows("INSERT INTO a SELECT g, 0 FROM generate_series(0, 2) g").await;
    let tasks = (0..WORKERS).map(|worker| {
        let world = world.clone();
        tokio::spawn(async move {
            let mut client = world.client().await;
            for round in 0..ROUNDS {
                let id = (worker + round) % 3;
                client.rows("BEGIN").await;
                let n: i32 = client.one(&format!("SELECT n FROM a WHERE id = {id}")).await.parse().unwrap();
                client.rows(&format!("UPDATE a SET n = {} WHERE id = {id}", n + 1)).await;
                client.rows("COMMIT").await;
            }
        })
    });
    for task in tasks.collect::<Vec<_>>() {
        task.await.unwrap();
    }
    assert_eq!(client.one("SELECT sum(n) FROM a").await, (WORKERS * ROUNDS).to_string());
}

/// Two transactions at one row, both of which read before either one writes. Returns the SQLSTATE of the second one.
async fn read_and_write_back() -> &'static str {
    let world = World::new().await;
    let (mut one, mut two) = (world.client().await, world.client().await);
    one.rows("CREATE TABLE a (id int PRIMARY KEY, n int NOT NULL)").await;
    one.rows("INSERT INTO a VALUES (1, 0)").await;
    let read = "BEGIN; SELECT n FROM a WHERE id = 1";
    one.rows(read).await;
    let first = async {
        tokio::task::yield_now().await;
        one.rows("UPDATE a SET n = 1 WHERE id = 1").await;
        one.rows("COMMIT").await;
    };
    tokio::join!(biased; two.rows(read), first);
    let written = two.code("UPDATE a SET n = n + 1 WHERE id = 1").await;
    if written == "00000" { two.code("COMMIT").await } else { written }
}

#[tokio::test]
async fn planted_no_turns_are_found() {
    assert_eq!(read_and_write_back().await, "00000");
    let planted = plant(Bug::TakeNoTurns);
    let found = read_and_write_back().await;
    drop(planted);
    assert_eq!(found, "40001");
}

/// Runs a transfer. Returns `false` after a conflict.
async fn transfer(client: &mut Client, from: u64, to: u64) -> bool {
    client.rows("BEGIN").await;
    let mut balances = Vec::new();
    for id in [from, to] {
        client.sink.kept.clear();
        let read = client.session.simple(&format!("SELECT n FROM a WHERE id = {id}"), &mut client.sink).await;
        if let Err(error) = read {
            assert_eq!(error.code(), "40001", "{}", show_error("ERROR", &error, ""));
            client.rows("ROLLBACK").await;
            return false;
        }
        balances.push(client.sink.kept[0][0].clone().unwrap().parse::<i64>().unwrap());
    }
    let amount = balances[0].min(10);
    for (id, n) in [(from, balances[0] - amount), (to, balances[1] + amount)] {
        match client.code(&format!("UPDATE a SET n = {n} WHERE id = {id}")).await {
            "00000" => {}
            code => {
                assert_eq!(code, "40001");
                client.rows("ROLLBACK").await;
                return false;
            }
        }
    }
    match client.code("COMMIT").await {
        "00000" => true,
        code => {
            assert_eq!(code, "40001");
            false
        }
    }
}
