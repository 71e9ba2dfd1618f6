//! Reports beside writers, which read the cache of columns (CC1 to CC6).
//!
//! One statement computes each report twice: with a forward scan, and with a reverse one, which never uses the cache.

use base::env::Rng;
use futures::future::LocalBoxFuture;

use super::levels::any_level;
use super::{Workload, ask, linger};
use crate::session::{Failure, Rows, Session};

const KEYS: u64 = 48;

/// The workload `reports`.
pub struct Reports;

fn report(condition: &str) -> String {
    let sums = "count(*), sum(id * amount), sum(id * length(note))";
    format!(
        "SELECT {sums} FROM reports WHERE {condition} UNION ALL \
         SELECT {sums} FROM (SELECT * FROM reports WHERE {condition} ORDER BY id DESC LIMIT 1000) reversed"
    )
}

fn check_report(rows: &Rows) -> Result<(), String> {
    match &rows[..] {
        [first, second] if first == second => Ok(()),
        _ => Err(format!("a forward scan and a reverse scan of one snapshot differ: {rows:?}")),
    }
}

/// The table may be younger than a snapshot of the past.
async fn run_report(session: &Session) -> Result<(), Failure> {
    let key = session.rng.below(KEYS);
    let condition = match session.rng.below(4) {
        0 => format!("id BETWEEN {key} AND {key} + 20"),
        1 => format!("amount > {key}"),
        _ => "true".to_owned(),
    };
    check_report(&ask(session, &report(&condition), &["42P01"]).await?).map_err(Failure::Wrong)
}

fn load(condition: &str) -> String {
    format!(
        "INSERT INTO reports SELECT id, id, 'note' FROM generate_series(0, {KEYS}) id WHERE {condition} \
         ON CONFLICT DO NOTHING"
    )
}

fn change(rng: &Rng) -> String {
    let (key, other) = (rng.below(KEYS), rng.below(KEYS));
    match rng.below(40) {
        0 => format!("TRUNCATE reports; {}", load("true")),
        1..4 => format!("UPDATE reports SET amount = amount + 1 WHERE id BETWEEN {key} AND {key} + 12"),
        4..10 => format!("DELETE FROM reports WHERE id = {key}"),
        10..16 => load(&format!("id BETWEEN {key} AND {key} + 5")),
        16..24 => format!("UPDATE reports SET note = repeat('n', {other}) WHERE id IN ({key}, {other})"),
        _ => format!("UPDATE reports SET amount = amount + 1 WHERE id = {key}"),
    }
}

/// Other clients write and fill stripes while its snapshot gets older.
async fn block(session: &Session) -> Result<(), Failure> {
    let work = async || {
        any_level(session).await?;
        run_report(session).await?;
        linger(&session.rng, 400).await;
        run_report(session).await
    };
    session.transact(work).await.1
}

async fn read_past(session: &Session) -> Result<(), Failure> {
    let begin = format!("BEGIN AS OF SYSTEM TIME '-{}ms'", 1 + session.rng.below(6_000));
    ask(session, &begin, &["22023"]).await?;
    run_report(session).await?;
    ask(session, "ROLLBACK", &[]).await.map(drop)
}

impl Workload for Reports {
    fn tables(&self) -> Vec<String> {
        vec![
            "CREATE TABLE IF NOT EXISTS reports (id int PRIMARY KEY, amount int, note text)".to_owned(),
            load("true"),
        ]
    }

    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            match session.rng.below(10) {
                0..3 => ask(session, &change(&session.rng), &[]).await.map(drop),
                3 => block(session).await,
                4 => read_past(session).await,
                _ => run_report(session).await,
            }
        })
    }

    fn split(&self, rng: &Rng) -> String {
        format!("ALTER TABLE reports SPLIT AT VALUES ({})", rng.below(KEYS))
    }

    fn final_statements(&self) -> Vec<String> {
        vec![report("true")]
    }

    fn check(&self, answers: &[Rows]) -> Result<(), String> {
        check_report(&answers[0])
    }
}
