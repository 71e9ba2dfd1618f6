//! Snapshot isolation beside DDL, and beside rows that move between regions (SI2, SI4).
//!
//! Two rows are a tally, to which clients write back what they have read, plus one. No increment is lost, and a snapshot
//! has the same two equal rows in a cursor, in the table and in an index.

use super::{EXPLAINED, any_region, write};
use crate::session::{Failure, Rows, Session};
use crate::workload::count::Count;
use crate::workload::levels::repeatable_read;
use crate::workload::{ask, linger};

/// It can be repeated.
pub const FILL: &str =
    "INSERT INTO region_tallies (id, crdb_region) VALUES (0, 'eu'), (1, 'us') ON CONFLICT DO NOTHING";
/// It uses the index, if there is one.
pub const TALLIES: &str = "SET LOCAL enable_seqscan = off; SELECT n FROM region_tallies WHERE n >= 0";

const CHANGES: [&str; 4] = [
    "ALTER TABLE region_tallies ADD COLUMN IF NOT EXISTS extra int NOT NULL DEFAULT 7",
    "ALTER TABLE region_tallies DROP COLUMN IF EXISTS extra",
    "CREATE INDEX IF NOT EXISTS region_tallies_by_n ON region_tallies (n)",
    "DROP INDEX IF EXISTS region_tallies_by_n",
];
/// For the reader itself, who cannot alter the table of its cursor.
const OWN_CHANGES: [&str; 2] = [
    "ALTER TABLE region_notes ADD COLUMN IF NOT EXISTS note text",
    "ALTER TABLE region_notes DROP COLUMN IF EXISTS note",
];

/// The transactions on the tally.
#[derive(Default)]
pub struct Snapshots {
    increments: Count,
}

impl Snapshots {
    /// Runs one transaction.
    pub async fn step(&self, session: &Session) -> Result<(), Failure> {
        let rng = &session.rng;
        match rng.below(8) {
            0 => session.ask(CHANGES[rng.below(CHANGES.len() as u64) as usize]).await.map(drop),
            1 => {
                let (region, id) = (any_region(rng), rng.below(2));
                let sql = format!("UPDATE region_tallies SET crdb_region = '{region}' WHERE id = {id}");
                write(session, &sql).await.map(drop)
            }
            2..5 => self.increments.add(1, session.transact(async || self.increment(session).await)).await,
            _ => session.transact(async || self.look_twice(session).await).await.1,
        }
    }

    /// Checks the answer to [`TALLIES`] after all faults.
    pub fn check(&self, rows: &Rows) -> Result<(), String> {
        self.value(rows, self.increments.least()).map(drop)
    }

    fn value(&self, rows: &Rows, least: u64) -> Result<u64, String> {
        match rows.first().map(|row| row[0].parse::<u64>()) {
            Some(Ok(n)) if rows.len() == 2 && rows[0] == rows[1] => {
                self.increments.check("increments", least, n).map(|()| n)
            }
            _ => Err(format!("the tallies are {rows:?}")),
        }
    }

    /// No least value is demanded: a snapshot can miss the latest commits of a range whose only voter is cut off.
    async fn read(&self, session: &Session, sql: &str) -> Result<u64, Failure> {
        self.value(&ask(session, sql, &[]).await?, 0).map_err(Failure::Wrong)
    }

    async fn increment(&self, session: &Session) -> Result<(), Failure> {
        repeatable_read(session).await?;
        // It locks no table, so DDL can commit above the snapshot.
        session.ask("SELECT 1").await?;
        linger(&session.rng, 400).await;
        let n = self.read(session, TALLIES).await?;
        ask(session, &format!("UPDATE region_tallies SET n = {n} + 1"), &EXPLAINED).await.map(drop)
    }

    async fn look_twice(&self, session: &Session) -> Result<(), Failure> {
        let rng = &session.rng;
        repeatable_read(session).await?;
        ask(session, "DECLARE tallies CURSOR FOR SELECT n FROM region_tallies", &[]).await?;
        linger(rng, 1000).await;
        if let Some(change) = OWN_CHANGES.get(rng.below(4) as usize) {
            session.ask(change).await?;
        }
        let in_table = self.read(session, TALLIES).await?;
        let in_cursor = self.read(session, "FETCH ALL tallies").await?;
        if in_cursor != in_table {
            return Err(Failure::Wrong(format!("one snapshot has the tallies {in_cursor} and {in_table}")));
        }
        Ok(())
    }
}
