//! [`Record`]: what a historical read has found.

use std::collections::BTreeMap;

use base::Timestamp;

use super::{ask, tables};
use crate::session::{Failure, Rows, Session};
use crate::workload::decimal;

/// Tables of other workloads. A copy of one with foreign keys would restrict its workload.
const FOREIGN: [&str; 5] = ["accounts", "changing", "documents", "elements", "tickets"];

/// The database at a moment.
pub struct Record {
    pub moment: Timestamp,
    /// See [`indexes`].
    pub indexes: BTreeMap<String, usize>,
    /// The rows of a few tables.
    pub rows: BTreeMap<&'static str, Rows>,
}

impl Record {
    pub async fn read(session: &Session, moment: Timestamp) -> Result<Record, Failure> {
        // The clock of this node may not have reached the end of a backup.
        ask(session, &format!("BEGIN AS OF SYSTEM TIME {}", decimal(moment)), &["22023"]).await?;
        let mut record = Record { moment, indexes: indexes(session).await?, rows: BTreeMap::new() };
        for (names, count) in [(&tables::NAMES[..], 2), (&FOREIGN[..], 1)] {
            let mut names: Vec<&str> =
                names.iter().copied().filter(|name| record.indexes.contains_key(*name)).collect();
            for _ in 0..names.len().min(count) {
                let table = names.remove(session.rng.below(names.len() as u64) as usize);
                record.rows.insert(table, rows(session, table).await?);
            }
        }
        session.ask("COMMIT").await?;
        Ok(record)
    }
}

/// The number of indexes of each table that has any. Names of indexes may change in a restore.
pub async fn indexes(session: &Session) -> Result<BTreeMap<String, usize>, Failure> {
    let mut counts = BTreeMap::new();
    for row in ask(session, "SELECT tablename FROM pg_indexes WHERE schemaname = 'public'", &[]).await? {
        *counts.entry(row.concat()).or_default() += 1;
    }
    Ok(counts)
}

/// All rows of a table, sorted.
pub async fn rows(session: &Session, table: &str) -> Result<Rows, Failure> {
    let mut rows = ask(session, &format!("SELECT * FROM {table}"), &[]).await?;
    rows.sort();
    Ok(rows)
}
