//! Clients move parcels and their weight between shelves, and read them with lookup joins that become key scans (CC7).
//!
//! Each snapshot has the same total weight, although the writers compute their values from what the scans have found.

use base::env::Rng;
use futures::future::LocalBoxFuture;

use super::levels::any_level;
use super::{Workload, ask, linger};
use crate::session::{Failure, Rows, Session};

/// The joins ask for so many shelves. The others make lookups cheaper than a hash join.
const SHELVES: u64 = 12;
const PARCELS: u64 = 3 * SHELVES;
const ALL_PARCELS: u64 = 8 * PARCELS;
const WEIGHT: i64 = 100;

/// The workload `key-scans`.
pub struct KeyScans;

/// The parcels whose `column` is below `end`. The optimiser expects few keys. A join considers a scan only after some
/// lookups, so the first keys come in a batch of their own.
fn join(column: &str, end: u64) -> String {
    let keys = |first: u64, last: u64| {
        format!("SELECT k FROM generate_series({first}, {last}) k WHERE k + 0 = k AND k - 0 = k")
    };
    format!(
        "SELECT p.id, p.weight FROM ({} UNION ALL {}) o JOIN parcels p ON p.{column} = o.k",
        keys(0, 2),
        keys(3, end - 1)
    )
}

fn any_join(rng: &Rng) -> String {
    if rng.below(3) == 0 { join("id", PARCELS) } else { join("shelf", SHELVES) }
}

fn weight_of(row: &[String]) -> i64 {
    row[1].parse().unwrap_or_default()
}

fn check_weight(rows: &Rows) -> Result<(), String> {
    let total: i64 = rows.iter().map(|row| weight_of(row)).sum();
    if rows.len() as u64 != PARCELS || total != WEIGHT * PARCELS as i64 {
        return Err(format!("the parcels weigh {total} in all: {rows:?}"));
    }
    Ok(())
}

async fn weigh(session: &Session, sql: &str) -> Result<Rows, Failure> {
    let rows = ask(session, sql, &[]).await?;
    check_weight(&rows).map_err(Failure::Wrong)?;
    Ok(rows)
}

/// Only the read set of the join keeps it from overwriting the changes of others.
async fn repack(session: &Session) -> Result<(), Failure> {
    let rng = &session.rng;
    let work = async || {
        let rows = weigh(session, &any_join(rng)).await?;
        linger(rng, 200).await;
        let from = rng.below(PARCELS);
        let to = (from + 1 + rng.below(PARCELS - 1)) % PARCELS;
        let amount = 1 + rng.below(9) as i64;
        for (at, change) in [(from, -amount), (to, amount)] {
            let row = &rows[at as usize];
            let (id, weight) = (&row[0], weight_of(row) + change);
            let (shelf, place) = (rng.below(SHELVES), rng.below(100));
            let sql = format!(
                "UPDATE parcels SET weight = {weight}, shelf = {shelf}, place = {place} WHERE id = {id}"
            );
            ask(session, &sql, &[]).await?;
        }
        Ok(())
    };
    session.transact(work).await.1
}

/// The same plan gives its rows in the same order without key scans.
async fn compare_with_lookups(session: &Session) -> Result<(), Failure> {
    let sql = join("shelf", SHELVES);
    let work = async || {
        let scanned = weigh(session, &sql).await?;
        ask(session, "SET LOCAL enable_parallel_hash = off", &[]).await?;
        let looked_up = weigh(session, &sql).await?;
        if scanned != looked_up {
            return Err(Failure::Wrong(format!(
                "a key scan gives {scanned:?}, and the lookups {looked_up:?}"
            )));
        }
        Ok(())
    };
    session.transact(work).await.1
}

async fn weigh_at_any_level(session: &Session) -> Result<(), Failure> {
    let work = async || {
        any_level(session).await?;
        weigh(session, &any_join(&session.rng)).await.map(drop)
    };
    session.transact(work).await.1
}

impl Workload for KeyScans {
    fn tables(&self) -> Vec<String> {
        vec![
            "CREATE TABLE IF NOT EXISTS parcels (id int PRIMARY KEY, shelf int, place int, weight int, UNIQUE (shelf, place, id))"
                .to_owned(),
            format!(
                "INSERT INTO parcels SELECT id, id / 3, 99 - id % 100, {WEIGHT} FROM generate_series(0, {ALL_PARCELS} - 1) id \
                 ON CONFLICT DO NOTHING"
            ),
            "ANALYZE parcels".to_owned(),
        ]
    }

    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            match session.rng.below(10) {
                0..5 => repack(session).await,
                5..7 => compare_with_lookups(session).await,
                _ => weigh_at_any_level(session).await,
            }
        })
    }

    fn split(&self, rng: &Rng) -> String {
        format!("ALTER TABLE parcels SPLIT AT VALUES ({})", rng.below(2 * PARCELS))
    }

    fn final_statements(&self) -> Vec<String> {
        vec![format!("SELECT id, weight FROM parcels WHERE id < {PARCELS} ORDER BY id")]
    }

    fn check(&self, answers: &[Rows]) -> Result<(), String> {
        check_weight(&answers[0])
    }
}
