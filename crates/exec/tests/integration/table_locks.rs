//! Barriers of table locks (K5, K6), locks during a replay (K7), the tables of a cascade (K15), and late locks (K16).
//!
//! The gateways here cannot reach each other. So no gate is closed, and each takes the others for dead: only the
//! barriers are left.

use std::cell::Cell;
use std::time::Duration;

use base::exhaustive::Choices;
use exec::planted::{Bug, plant};

use crate::support::{Client, World};

const SETUP: &str =
    "CREATE TABLE t (k int PRIMARY KEY, n int); CREATE TABLE other (k int PRIMARY KEY, n int);
    CREATE TABLE parent (k int PRIMARY KEY); CREATE TABLE child (k int REFERENCES parent ON DELETE CASCADE);
    INSERT INTO other VALUES (1, 0); INSERT INTO parent VALUES (1); INSERT INTO child VALUES (1)";

/// Each message of a client is one step.
const HOLDERS: [[&str; 2]; 2] = [
    ["BEGIN; LOCK TABLE t, child IN EXCLUSIVE MODE", "COMMIT"],
    [
        "BEGIN; LOCK TABLE t, child IN EXCLUSIVE MODE",
        "INSERT INTO other VALUES (2, 0) ON CONFLICT DO NOTHING; COMMIT",
    ],
];
const WRITERS: [&[&str]; 3] = [
    &["INSERT INTO t VALUES (1, 1)"],
    &["BEGIN; INSERT INTO t VALUES (1, 1)", "COMMIT"],
    &["DELETE FROM parent"],
];

/// Runs two holders and a writer in one order. Fails if another one commits while a holder that commits has the lock.
async fn run(choices: &mut Choices) -> Result<(), String> {
    let world = World::new().await;
    assert!(!world.client().await.run(SETUP).await.contains("ERROR"));
    let programs = [&HOLDERS[0][..], &HOLDERS[1][..], WRITERS[choices.choose(WRITERS.len())]];
    let mut clients: Vec<Client> = Vec::new();
    for node in 2..5 {
        clients.push(world.client_of(&world.gateway(node, 1).await).await);
    }
    // The client of each step, and whether each client has met no error.
    let (mut order, mut is_good) = (Vec::new(), [true; 3]);
    loop {
        let done = |client: usize| order.iter().filter(|it| **it == client).count();
        let ready: Vec<usize> = (0..3).filter(|client| done(*client) < programs[*client].len()).collect();
        if ready.is_empty() {
            break;
        }
        let client = ready[choices.choose(ready.len())];
        let said = clients[client].run(programs[client][done(client)]).await;
        assert!(!said.contains("ERROR") || said.contains("40001"), "{said}");
        is_good[client] &= !said.contains("ERROR");
        order.push(client);
    }
    let last = |client: usize| order.iter().rposition(|it| *it == client);
    for holder in (0..2).filter(|holder| is_good[*holder]) {
        let first = order.iter().position(|it| *it == holder);
        if (0..3).any(|other| is_good[other] && first < last(other) && last(other) < last(holder)) {
            return Err(format!("{order:?} with {:?}", programs[2]));
        }
    }
    if is_good[2] { Ok(()) } else { Err(format!("the writer was not retried in {order:?}")) }
}

fn explore() -> Option<String> {
    let (_, failure) = Choices::explore(usize::MAX, |choices, _| {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build();
        runtime.unwrap().block_on(run(choices))
    });
    failure
}

#[test]
fn nobody_commits_under_the_lock_of_a_holder_that_commits() {
    assert_eq!(explore(), None);
}

#[test]
fn the_exploration_finds_the_planted_bugs() {
    for bug in [Bug::WriterIgnoresBarrier, Bug::CommitAfterLift, Bug::LockOnlyNamedTables] {
        let _planted = plant(bug);
        assert!(explore().is_some(), "{bug:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_holder_that_has_written_does_not_conflict_with_its_own_barriers() {
    let world = World::new().await;
    let mut client = world.client().await;
    client.run(SETUP).await;
    let said = client
        .run(
            "SET transaction_replay = off; COMMIT; BEGIN; INSERT INTO t VALUES (1, 1); SAVEPOINT s; LOCK TABLE t;
             ROLLBACK TO s; LOCK TABLE t IN SHARE MODE; INSERT INTO t VALUES (2, 2); COMMIT",
        )
        .await;
    assert!(!said.contains("ERROR"), "{said}");
    assert_eq!(client.one("SELECT count(*) FROM t").await, "2");
}

/// Whether a waiting writer gets in while the holder of the lock is replayed.
async fn writes_during_replay() -> bool {
    let world = World::new().await;
    let (mut holder, mut writer, mut third) =
        (world.client().await, world.client().await, world.client().await);
    holder.run(SETUP).await;
    holder.run("BEGIN; LOCK TABLE t; SELECT count(*) FROM other").await;
    third.run("UPDATE other SET n = n + 1").await;
    writer.run("SET lock_timeout = '5s'").await;
    let replayed = async {
        tokio::time::sleep(Duration::from_secs(1)).await;
        holder.run("UPDATE other SET n = n + 1").await
    };
    let (wrote, replayed) = tokio::join!(writer.run("INSERT INTO t VALUES (1, 1)"), replayed);
    assert!(!replayed.contains("ERROR"), "{replayed}");
    !wrote.contains("55P03")
}

#[tokio::test(start_paused = true)]
async fn a_replay_keeps_the_table_locks() {
    assert!(!writes_during_replay().await);
    let _planted = plant(Bug::ReplanDropsTableLock);
    assert!(writes_during_replay().await);
}

/// Runs `write` while another session indexes the column k of `table`. That commits when the writer waits or has ended.
/// Returns the answers of both, and how many rows the index then has for k = 1.
async fn writes_beside_a_new_index(setup: &str, table: &str, write: &str) -> (String, String) {
    let world = World::new().await;
    let (mut builder, mut writer, mut watcher) =
        (world.client().await, world.client().await, world.client().await);
    builder.run(setup).await;
    writer.run("SET isolation_levels = 'postgresql'; SET transaction_replay = off").await;
    writer.run("BEGIN ISOLATION LEVEL READ COMMITTED").await;
    builder.run(&format!("BEGIN; LOCK TABLE {table}; CREATE INDEX ON {table} (k)")).await;
    let blockers = format!("SELECT pg_blocking_pids({})", writer.session.shared().pid);
    let has_ended = Cell::new(false);
    let writing = async {
        let said = writer.run(write).await;
        has_ended.set(true);
        said
    };
    let building = async {
        while !has_ended.get() && watcher.one(&blockers).await == "{}" {
            // Unlike a yield, this lets the paused time go on.
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        builder.run("COMMIT").await
    };
    let both = tokio::time::timeout(Duration::from_secs(60), async { tokio::join!(writing, building) });
    let (written, built) = both.await.expect("the writer is shown as blocked, and then goes on");
    let answers = built + &written + &writer.run("COMMIT").await;
    let indexed = format!("SET enable_seqscan = off; SELECT count(*) FROM {table} WHERE k = 1");
    (answers, writer.one(&indexed).await)
}

async fn cascades_beside_a_new_index() -> (String, String) {
    writes_beside_a_new_index(SETUP, "child", "DELETE FROM parent").await
}

#[tokio::test(start_paused = true)]
async fn k15_a_cascade_waits_before_its_statement_begins_and_sees_the_new_index() {
    let is_right = |(answers, left): &(String, String)| !answers.contains("ERROR") && left == "0";
    let outcome = cascades_beside_a_new_index().await;
    assert!(is_right(&outcome), "{outcome:?}");
    let _planted = plant(Bug::LockOnlyNamedTables);
    assert!(!is_right(&cascades_beside_a_new_index().await));
}

async fn inserts_beside_a_new_index() -> (String, String) {
    let setup = "CREATE TABLE event (day int, k int) PARTITION BY LIST (day);
        CREATE TABLE event1 PARTITION OF event FOR VALUES IN (1)";
    let insert = "INSERT INTO event SELECT n, n FROM generate_series(1, 1) n";
    writes_beside_a_new_index(setup, "event1", insert).await
}

#[tokio::test(start_paused = true)]
async fn k16_a_row_that_has_waited_for_its_partition_gets_into_the_new_index() {
    let (answers, indexed) = inserts_beside_a_new_index().await;
    assert!(!answers.contains("ERROR") && indexed == "1", "{answers} {indexed}");
    let _planted = plant(Bug::PartitionAsBound);
    assert_eq!(inserts_beside_a_new_index().await.1, "0");
}
