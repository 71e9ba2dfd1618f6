//! Searches in vector indexes beside writers, splits and rebuilds (VX1 to VX8).
//!
//! One statement returns the answer of a search, and the distances of all rows that it could have had. The nodes' own
//! checks compare the entries with the rows.

use std::collections::{BTreeMap, BTreeSet};

use base::env::Rng;
use futures::future::LocalBoxFuture;

use super::levels::any_level;
use super::{Workload, ask, linger};
use crate::session::{Failure, Rows, Session};

/// The rows from 0 up to this id are changed at random. Those above it are [claims](claim).
const KEYS: u64 = 48;
/// The name of each index, its operator class and its operator.
const INDEXES: [(&str, &str, &str); 2] =
    [("embeddings_l2", "vector_l2_ops", "<->"), ("embeddings_cosine", "vector_cosine_ops", "<=>")];

/// The workload `vectors`.
pub struct Vectors;

/// A query for the nearest rows.
struct Search {
    distance: String,
    condition: String,
    limit: usize,
    /// Its budget is unlimited.
    is_exhaustive: bool,
}

impl Search {
    fn draw(rng: &Rng) -> Search {
        let (_, _, operator) = INDEXES[rng.below(2) as usize];
        let condition = match rng.below(4) {
            0 => format!("tag = {}", rng.below(4)),
            1 => format!("id % 12 = {}", rng.below(12)),
            _ => "true".to_owned(),
        };
        let distance = format!("e {operator} {}", vector(rng));
        Search { distance, condition, limit: 1 + rng.below(6) as usize, is_exhaustive: rng.below(3) > 0 }
    }

    fn settings(&self) -> String {
        let mode = if self.is_exhaustive { "exhaustive" } else { "approximate" };
        format!(
            "SET LOCAL enable_seqscan = off; SET LOCAL hnsw.ef_search = 1; SET LOCAL vector_search = {mode}"
        )
    }

    fn query(&self) -> String {
        let Search { distance, condition, limit, .. } = self;
        format!("SELECT id, {distance} AS d FROM embeddings WHERE {condition} ORDER BY d LIMIT {limit}")
    }

    fn with_truth(&self) -> String {
        format!(
            "{}; SELECT 'found', id, d FROM ({}) nearest UNION ALL SELECT 'true', id, {} FROM embeddings WHERE {}",
            self.settings(),
            self.query(),
            self.distance,
            self.condition
        )
    }

    /// Rows with equal distances may come in any order.
    fn check(&self, rows: &Rows) -> Result<(), String> {
        let of =
            |kind: &'static str| rows.iter().filter(move |row| row[0] == kind).map(|row| (&row[1], &row[2]));
        let truth: BTreeMap<&String, &String> = of("true").collect();
        let ids: BTreeSet<&String> = of("found").map(|(id, _)| id).collect();
        // NULL comes last, after NaN.
        let rank = |text: &String| text.parse::<f64>().map_or(f64::INFINITY, |number| number.min(f64::MAX));
        let found: Vec<f64> = of("found").map(|(_, distance)| rank(distance)).collect();
        let mut nearest: Vec<f64> = truth.values().map(|distance| rank(distance)).collect();
        nearest.sort_by(f64::total_cmp);
        nearest.truncate(self.limit);
        let wrong = if of("found").any(|(id, distance)| truth.get(id) != Some(&distance)) {
            "has a row or a distance that the table has not"
        } else if ids.len() != found.len() || !found.is_sorted() {
            "has a row twice, or out of order"
        } else if found.len() != nearest.len() {
            "lacks rows"
        } else if self.is_exhaustive && found != nearest {
            "differs from the exact one although its budget is unlimited"
        } else {
            return Ok(());
        };
        Err(format!("the answer of `{}` {wrong}: {rows:?}", self.query()))
    }
}

fn vector(rng: &Rng) -> String {
    let element = || rng.below(19) as i64 - 9;
    format!("'[{},{},{},{}]'", element(), element(), element(), element())
}

fn load(condition: &str, seed: u64) -> String {
    format!(
        "INSERT INTO embeddings \
         SELECT id, id % 4, ARRAY[(id * 7 + {seed}) % 19 - 9, id * 5 % 17 - 8, id * id % 13 - 6, id % 7 - 3]::vector \
         FROM generate_series(0, {KEYS} - 1) id WHERE {condition} ON CONFLICT DO NOTHING"
    )
}

fn change(rng: &Rng) -> String {
    let key = rng.below(KEYS);
    let set = |value: &str| format!("UPDATE embeddings SET e = {value} WHERE id = {key}");
    match rng.below(16) {
        0 => set("NULL"),
        1 => set("'[0,0,0,0]'"),
        2 => format!("UPDATE embeddings SET tag = (tag + 1) % 4 WHERE id = {key}"),
        3..5 => format!("DELETE FROM embeddings WHERE id = {key}"),
        5..8 => load(&format!("id BETWEEN {key} AND {key} + 8"), rng.below(19)),
        _ => set(&vector(rng)),
    }
}

fn rebuild(rng: &Rng) -> String {
    let (index, ..) = INDEXES[rng.below(2) as usize];
    match rng.below(5) {
        // The indexes have one cell afterwards.
        0 => format!("TRUNCATE embeddings; {}", load("true", rng.below(19))),
        1 => format!("SET LOCAL schema_change_online_rows = -1; REINDEX INDEX {index}"),
        _ => format!("REINDEX INDEX CONCURRENTLY {index}"),
    }
}

/// The table may be younger than a snapshot of the past.
async fn run(session: &Session, search: &Search) -> Result<(), Failure> {
    search.check(&ask(session, &search.with_truth(), &["42P01", "42704"]).await?).map_err(Failure::Wrong)
}

/// The second search must see the writes of its own transaction.
async fn block(session: &Session) -> Result<(), Failure> {
    let rng = &session.rng;
    let work = async || {
        any_level(session).await?;
        let mut search = Search::draw(rng);
        run(session, &search).await?;
        linger(rng, 200).await;
        let (id, added) = (-1 - rng.below(1 << 30) as i64, vector(rng));
        let writes = format!("{}; INSERT INTO embeddings VALUES ({id}, 0, {added})", change(rng));
        ask(session, &writes, &["23505"]).await?;
        search.distance = format!("e <-> {added}");
        run(session, &search).await?;
        ask(session, &format!("DELETE FROM embeddings WHERE id = {id}"), &[]).await.map(drop)
    };
    session.transact(work).await.1
}

async fn read_past(session: &Session) -> Result<(), Failure> {
    let begin = format!("BEGIN AS OF SYSTEM TIME '-{}ms'", 1 + session.rng.below(4_000));
    ask(session, &begin, &["22023"]).await?;
    run(session, &Search::draw(&session.rng)).await?;
    ask(session, "ROLLBACK", &[]).await.map(drop)
}

/// Inserts a certain vector if a search does not find it, and deletes it otherwise. So it never exists twice (VX7).
async fn claim(session: &Session) -> Result<(), Failure> {
    const CLAIMED: &str = "'[50,50,50,50]'";
    let search = Search {
        distance: format!("e <-> {CLAIMED}"),
        condition: "true".to_owned(),
        limit: 2,
        is_exhaustive: true,
    };
    let work = async || {
        let mut found = ask(session, &format!("{}; {}", search.settings(), search.query()), &[]).await?;
        found.retain(|row| row[1] == "0");
        let write = match &found[..] {
            [] => {
                format!("INSERT INTO embeddings VALUES ({}, 0, {CLAIMED})", KEYS + session.rng.below(1 << 30))
            }
            [row] => format!("DELETE FROM embeddings WHERE id = {}", row[0]),
            _ => {
                return Err(Failure::Wrong(format!(
                    "two searches have missed each other's insert: {found:?}"
                )));
            }
        };
        linger(&session.rng, 200).await;
        ask(session, &write, &["23505"]).await.map(drop)
    };
    session.transact(work).await.1
}

fn final_search() -> Search {
    Search {
        distance: "e <-> '[1,2,3,4]'".to_owned(),
        condition: "true".to_owned(),
        limit: 8,
        is_exhaustive: true,
    }
}

impl Workload for Vectors {
    fn tables(&self) -> Vec<String> {
        let mut statements = vec![
            "CREATE EXTENSION IF NOT EXISTS vector".to_owned(),
            "CREATE TABLE IF NOT EXISTS embeddings (id int PRIMARY KEY, tag int, e vector(4))".to_owned(),
            load("true", 0),
        ];
        for (name, class, _) in INDEXES {
            statements
                .push(format!("CREATE INDEX IF NOT EXISTS {name} ON embeddings USING hnsw (e {class})"));
        }
        statements
    }

    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            let rng = &session.rng;
            match rng.below(40) {
                0 => ask(session, &rebuild(rng), &[]).await.map(drop),
                1..14 => ask(session, &change(rng), &[]).await.map(drop),
                14..19 => block(session).await,
                19..27 => claim(session).await,
                27..29 => read_past(session).await,
                _ => run(session, &Search::draw(rng)).await,
            }
        })
    }

    fn split(&self, rng: &Rng) -> String {
        match rng.below(3) {
            0 => format!("ALTER TABLE embeddings SPLIT AT VALUES ({})", rng.below(KEYS)),
            _ => format!(
                "ALTER INDEX {} SPLIT AT VALUES ({})",
                INDEXES[rng.below(2) as usize].0,
                rng.below(12)
            ),
        }
    }

    fn final_statements(&self) -> Vec<String> {
        vec![final_search().with_truth()]
    }

    fn check(&self, answers: &[Rows]) -> Result<(), String> {
        final_search().check(&answers[0])
    }

    /// A cluster that began at the version of the last release has indexes without entries until their first REINDEX.
    fn finish<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<Option<String>, Failure>> {
        Box::pin(async move {
            let search = final_search();
            let plan =
                ask(session, &format!("{}; EXPLAIN {}", search.settings(), search.query()), &[]).await?;
            if plan.iter().any(|line| line[0].contains("Vector Search")) {
                return run(session, &search).await.map(|()| None);
            }
            ask(session, &format!("REINDEX INDEX {}", INDEXES[0].0), &[]).await?;
            Ok(Some("a plan that uses the vector index".to_owned()))
        })
    }
}
