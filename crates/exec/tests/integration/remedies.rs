//! What the queue and the locks on hot rows each save clients that read, decide and write back. Decision 0007 has the
//! figures, which this test prints.

use std::time::Duration;

use base::env::Rng;
use exec::planted::{Bug, plant};

use crate::support::{Client, World};

const CLIENTS: u64 = 8;
const COMMITS_EACH: u64 = 25;
/// A client takes this long for each statement. The database takes no time.
const STEP: Duration = Duration::from_millis(1);

/// Reads rows one by one, and then writes values that the client has computed. Returns `false` after 40001.
async fn increments(client: &mut Client, ids: &[u64]) -> bool {
    let reads = ids.iter().map(|id| format!("SELECT n FROM a WHERE id = {id}"));
    let mut statements: Vec<String> = ["BEGIN".to_owned()].into_iter().chain(reads).collect();
    for at in 0..2 * ids.len() + 2 {
        tokio::time::sleep(STEP).await;
        client.sink.kept.clear();
        let sql = statements.get(at).map_or("COMMIT", String::as_str);
        if let Err(error) = client.session.simple(sql, &mut client.sink).await {
            assert_eq!(error.code(), "40001", "{sql}");
            client.run("ROLLBACK").await;
            return false;
        }
        if let Some(row) = client.sink.kept.first() {
            let n: u64 = row[0].as_deref().unwrap().parse().unwrap();
            statements.push(format!("UPDATE a SET n = {} WHERE id = {}", n + 1, ids[at - 1]));
        }
    }
    true
}

/// Lets all clients change so many of five rows. Returns how often they got 40001.
async fn failures(rows: u64, without: Option<Bug>) -> u64 {
    let _planted = without.map(plant);
    let world = World::new().await;
    let mut admin = world.client().await;
    admin
        .rows("CREATE TABLE a (id int PRIMARY KEY, n int); INSERT INTO a SELECT generate_series(0, 4), 0")
        .await;
    let work = async |seed: u64| {
        let (mut client, rng, mut failures) = (world.client().await, Rng::new(seed), 0);
        for _ in 0..COMMITS_EACH {
            let first = rng.below(5);
            let ids = [first, (first + 1 + rng.below(4)) % 5];
            while !increments(&mut client, &ids[..rows as usize]).await {
                failures += 1;
            }
        }
        failures
    };
    let clocks = async {
        loop {
            tokio::time::sleep(STEP).await;
            world.advance(STEP);
        }
    };
    let began = tokio::time::Instant::now();
    let failures: u64 = tokio::select! {
        biased;
        each = futures::future::join_all((0..CLIENTS).map(work)) => each.into_iter().sum(),
        () = clocks => unreachable!(),
    };
    println!("{rows} rows, without {without:?}: {failures} failures in {:?}", began.elapsed());
    assert_eq!(admin.one("SELECT sum(n) FROM a").await, (CLIENTS * COMMITS_EACH * rows).to_string());
    failures
}

#[tokio::test(start_paused = true)]
async fn neither_remedy_does_the_work_of_the_other() {
    let mut table = Vec::new();
    for rows in [1, 2] {
        for without in [None, Some(Bug::TakeNoTurns), Some(Bug::LockNoHotRows)] {
            table.push(failures(rows, without).await);
        }
    }
    let [one, one_without_queue, _, two, _, two_without_locks] = table[..] else { unreachable!() };
    assert!(one < one_without_queue && two < two_without_locks, "{table:?}");
}
