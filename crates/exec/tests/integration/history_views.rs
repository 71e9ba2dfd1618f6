//! The views of the history at one node. `tests/on_call` has the tests with several nodes.

use std::sync::Arc;

use history::{
    Blocker, Config, Event, Execution, History, Metrics, Record, SessionSample, StatementInterval,
};

use crate::support::{Client, World};

/// The first column of a query, joined.
async fn list(client: &mut Client, query: &str) -> String {
    client.rows(query).await.into_iter().flatten().flatten().collect::<Vec<_>>().join("; ")
}

async fn session_of(root: &mut Client, user: &str, pid: i32) -> history::Client {
    let role = root.one(&format!("SELECT '{user}'::regrole::oid")).await.parse().unwrap();
    history::Client { pid, role, user: user.to_owned(), ..history::Client::default() }
}

#[tokio::test]
async fn conditions_on_the_time_and_the_statement_keep_their_rows() {
    let world = World::new().await;
    let mut root = world.client().await;
    exec::testing::keep_history(&world.node);
    for (second, query_id) in [(1_i64, 7), (2, u64::MAX), (3, 7)] {
        let (at, calls) = (second * 1_000_000, second.unsigned_abs());
        let interval =
            StatementInterval { at, query_id, calls, total_us: 3000, ..StatementInterval::default() };
        world.node.record(Record::Statement(interval));
    }
    let two = "timestamptz '2000-01-01 00:00:02+00'";
    for (condition, expected) in [
        (format!("recorded_at >= {two}"), "2; 3"),
        (format!("recorded_at < {two}"), "1"),
        (format!("{two} < recorded_at"), "3"),
        (format!("{two} >= recorded_at AND queryid = 7"), "1"),
        (format!("recorded_at = {two}"), "2"),
        (format!("recorded_at > {two} OR queryid = -1"), "2; 3"),
        (format!("recorded_at BETWEEN {two} + interval '1s' AND {two}"), ""),
        ("queryid = -1::int8".to_owned(), "2"),
        ("queryid > 0::int8".to_owned(), "1; 3"),
        ("node_id = 1 AND planid IS NULL AND mean_exec_time = 1.5".to_owned(), "2"),
    ] {
        let query = format!("SELECT calls FROM holdfast_statement_history WHERE {condition} ORDER BY 1");
        assert_eq!(list(&mut root, &query).await, expected, "{condition}");
    }
}

#[tokio::test]
async fn a_role_sees_its_own_past_and_only_the_name_of_another_blocker() {
    let world = World::with(|config| config.secure = true).await;
    let mut root = world.client().await;
    root.rows("CREATE USER ann; CREATE USER bob").await;
    let (of_ann, of_bob) = (session_of(&mut root, "ann", 1).await, session_of(&mut root, "bob", 2).await);
    let mut ann = world.login("ann").await.unwrap();
    exec::testing::keep_history(&world.node);
    let (state, statement) = ("active".to_owned(), "secret".to_owned());
    let blocker = Some(Blocker { client: of_bob.clone(), state, xact_start: Some(0), statement });
    world.node.record(Record::Metrics(Metrics::default()));
    world.node.record(Record::Event(Event::default()));
    for client in [of_ann, of_bob] {
        for record in [
            Record::Statement(StatementInterval { role: client.role, ..Default::default() }),
            Record::Session(SessionSample {
                client: client.clone(),
                blocker: blocker.clone(),
                ..Default::default()
            }),
            Record::Execution(Execution {
                client: client.clone(),
                blocker: blocker.clone(),
                ..Default::default()
            }),
            Record::Event(Event { client: Some(client), ..Default::default() }),
        ] {
            world.node.record(record);
        }
    }
    let seen = async |client: &mut Client| {
        let counts = ["metric", "statement", "session", "execution", "event"]
            .map(|kind| format!("(SELECT count(*) FROM holdfast_{kind}_history WHERE recorded_at = 'epoch'::timestamptz + interval '946684800s')"));
        list(client, &format!("SELECT concat_ws(' ', {})", counts.join(", "))).await
    };
    let blockers = "SELECT concat_ws(' ', blocker_pid, blocker_usename, blocker_state, blocker_xact_start IS NULL, blocker_query)
        FROM (SELECT pid, blocker_pid, blocker_usename, blocker_state, blocker_xact_start, blocker_query FROM holdfast_session_history
            UNION SELECT pid, blocker_pid, blocker_usename, blocker_state, blocker_xact_start, blocker_query FROM holdfast_execution_history) s
        WHERE pid = 1";
    assert_eq!(seen(&mut root).await, "1 2 2 2 3");
    assert_eq!(seen(&mut ann).await, "0 1 1 1 1");
    assert_eq!(list(&mut ann, blockers).await, "2 bob t <insufficient privilege>");
    root.rows("GRANT bob TO ann").await;
    assert_eq!(seen(&mut ann).await, "0 2 2 2 2");
    assert_eq!(list(&mut ann, blockers).await, "2 bob active f secret");
    root.rows("GRANT pg_monitor TO ann").await;
    assert_eq!(seen(&mut ann).await, "1 2 2 2 3");
    root.rows("REVOKE SELECT ON pg_stat_activity FROM PUBLIC").await;
    assert_eq!(ann.code("SELECT * FROM holdfast_session_history").await, "42501");
}

#[tokio::test(start_paused = true)]
async fn a_scan_has_the_newest_100_000_records_that_its_role_sees() {
    let world = World::with(|config| config.secure = true).await;
    let mut root = world.client().await;
    root.rows("CREATE USER ann").await;
    let of_ann = session_of(&mut root, "ann", 1).await;
    let mut ann = world.login("ann").await.unwrap();
    let dir = tempfile::tempdir().unwrap();
    let config = Config { folder: dir.path().to_owned(), bytes_max: 64 << 20, keys: Vec::new() };
    let store = Arc::new(History::new(world.node.env.clone(), &world.node.metrics, config, || true));
    world.node.set_history(store.clone());
    store.record(Record::Event(Event { client: Some(of_ann), ..Event::default() }));
    for at in 1..=100_001_i64 {
        store.record(Record::Event(Event { at, ..Event::default() }));
        if at % 4000 == 0 {
            store.flush().await;
        }
    }
    let query = "SELECT count(*), count(pid) AS of_ann FROM holdfast_event_history";
    assert_eq!(ann.run(query).await, "count|of_ann\n1|1\n(1 row)\n");
    let all = root.run(query).await;
    assert!(
        all.contains("the history is cut to its newest records") && all.contains("\n100000|0\n"),
        "{all}"
    );
}

#[tokio::test]
async fn the_records_of_a_scan_count_as_memory_of_its_statement() {
    let world = World::with(|config| config.secure = true).await;
    let mut root = world.client().await;
    root.rows("CREATE USER ann").await;
    root.rows("ALTER ROLE ann SET memory_limit = '1MB'").await;
    let role = session_of(&mut root, "ann", 1).await.role;
    let mut ann = world.login("ann").await.unwrap();
    exec::testing::keep_history(&world.node);
    for query_id in 1..=200 {
        // No column shows the outline, so the rows are small.
        let outline = vec![0; 10_000];
        world.node.record(Record::Statement(StatementInterval {
            role,
            query_id,
            outline,
            ..Default::default()
        }));
    }
    let all = "SELECT count(*) FROM holdfast_statement_history";
    assert_eq!(ann.code(all).await, "53400");
    assert_eq!(ann.one(&format!("{all} WHERE queryid = 7::int8")).await, "1");
    assert_eq!(root.one(all).await, "200");
}
