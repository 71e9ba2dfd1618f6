//! Clients move money between vaults, and read them with statements that read ahead: subqueries, lookups through
//! indexes, and unions. Each snapshot must have the same sum (RA1 to RA5).

use base::env::Rng;
use futures::future::LocalBoxFuture;

use super::{Workload, ask, linger};
use crate::session::{Failure, Rows, Session};

const VAULTS: u64 = 12;
const BRANCHES: u64 = 3;
const BALANCE: i64 = 100;

/// Each returns all vaults with their balances.
const AUDITS: [&str; 6] = [
    "SELECT id, balance FROM vaults WHERE id IN (0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11)",
    "SELECT g, (SELECT balance FROM vaults WHERE id = g LIMIT 1) FROM generate_series(0, 11) g",
    "SELECT v.id, v.balance FROM generate_series(0, 11) g, \
     LATERAL (SELECT id, balance FROM vaults WHERE name = 'v' || g LIMIT 1) v",
    "SELECT v.id, v.balance FROM vault_branches b JOIN vaults v ON v.branch = b.id WHERE b.id IN (0, 1, 2)",
    "SELECT id, balance FROM vaults WHERE branch IN (0, 1, 2)",
    "SELECT id, balance FROM vaults WHERE id < 4 UNION ALL SELECT id, balance FROM vaults WHERE id >= 4",
];
/// It reads half of the vaults ahead, and ends before it uses them.
const GLANCE: &str = "SELECT id FROM vault_branches WHERE id IN (0, 1) \
    UNION ALL SELECT balance FROM vaults WHERE id IN (0, 1, 2, 3, 4, 5) LIMIT 1";

/// The workload for reads ahead, and for the memory of reads.
pub struct Batches;

fn check_sum(rows: &Rows, sql: &str) -> Result<(), Failure> {
    let sum: i64 = rows.iter().filter_map(|row| row[1].parse::<i64>().ok()).sum();
    if sum != BALANCE * VAULTS as i64 || rows.len() as u64 != VAULTS {
        return Err(Failure::Wrong(format!("the vaults have {sum} in all: {rows:?} for {sql}")));
    }
    Ok(())
}

async fn audit(session: &Session) -> Result<(), Failure> {
    let sql = AUDITS[session.rng.below(AUDITS.len() as u64) as usize];
    check_sum(&ask(session, sql, &[]).await?, sql)
}

/// Writes balances that it has computed from rows that were read ahead.
async fn transfer(session: &Session) -> Result<(), Failure> {
    let rng = &session.rng;
    let (from, amount) = (rng.below(VAULTS), 1 + rng.below(9) as i64);
    let to = (from + 1 + rng.below(VAULTS - 1)) % VAULTS;
    let read = format!(
        "SELECT g, (SELECT balance FROM vaults WHERE id = g LIMIT 1) FROM unnest(ARRAY[{from}, {to}]) g"
    );
    let work = async || {
        let rows = ask(session, &read, &[]).await?;
        linger(rng, 40).await;
        for (row, change) in rows.iter().zip([-amount, amount]) {
            let balance: i64 =
                row[1].parse().map_err(|_| Failure::Wrong(format!("a vault is missing: {rows:?}")))?;
            let (id, balance, branch) = (&row[0], balance + change, rng.below(BRANCHES));
            ask(
                session,
                &format!("UPDATE vaults SET balance = {balance}, branch = {branch} WHERE id = {id}"),
                &[],
            )
            .await?;
        }
        // With its own writes.
        if rng.below(6) == 0 { audit(session).await } else { Ok(()) }
    };
    session.transact(work).await.1
}

/// Between a read ahead and its use, the snapshot moves or the statement ends.
async fn audit_later(session: &Session) -> Result<(), Failure> {
    let rng = &session.rng;
    let work = async || {
        if rng.below(4) == 0 {
            session.ask("SET LOCAL isolation_levels = 'postgresql'").await?;
        }
        ask(session, GLANCE, &[]).await?;
        linger(rng, 400).await;
        if rng.below(2) == 0 {
            ask(session, &format!("SELECT id FROM vaults WHERE id = {} FOR SHARE", 6 + rng.below(6)), &[])
                .await?;
        }
        audit(session).await
    };
    session.transact(work).await.1
}

impl Workload for Batches {
    fn tables(&self) -> Vec<String> {
        let rows: Vec<String> =
            (0..VAULTS).map(|id| format!("({id}, 'v{id}', {}, {BALANCE})", id % BRANCHES)).collect();
        vec![
            "CREATE TABLE IF NOT EXISTS vault_branches (id int PRIMARY KEY)".to_owned(),
            "INSERT INTO vault_branches VALUES (0), (1), (2) ON CONFLICT DO NOTHING".to_owned(),
            "CREATE TABLE IF NOT EXISTS vaults \
             (id int PRIMARY KEY, name text UNIQUE, branch int, balance int NOT NULL, UNIQUE (branch, id))"
                .to_owned(),
            format!("INSERT INTO vaults VALUES {} ON CONFLICT DO NOTHING", rows.join(", ")),
            "ALTER TABLE vaults SPLIT AT VALUES (8)".to_owned(),
        ]
    }

    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            match session.rng.below(10) {
                0..6 => transfer(session).await,
                6..8 => audit(session).await,
                _ => audit_later(session).await,
            }
        })
    }

    fn split(&self, rng: &Rng) -> String {
        format!("ALTER TABLE vaults SPLIT AT VALUES ({})", rng.below(VAULTS))
    }

    fn final_statements(&self) -> Vec<String> {
        vec!["UPDATE vaults SET balance = balance".to_owned(), AUDITS[1].to_owned()]
    }

    fn check(&self, answers: &[Rows]) -> Result<(), String> {
        check_sum(&answers[1], AUDITS[1]).map_err(|wrong| format!("{wrong:?}"))
    }
}
