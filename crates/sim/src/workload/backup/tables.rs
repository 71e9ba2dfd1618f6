//! The workload's own tables, and all that changes them. Their names stay, and the tables behind the names change.

use std::time::Duration;

use base::env::Rng;
use tokio::time::sleep;

use crate::session::{Failure, Rows, Session};

/// The first is never missing, so that each backup has something.
pub const NAMES: [&str; 4] = ["kept_0", "kept_1", "kept_2", "kept_3"];
/// Those in a backup of tables. Renames move tables into it and out of it.
pub const NAMED_IN_BACKUP: &[&str] = NAMES.split_at(3).0;

/// With an index and slices of eight keys, a commit of so many rows is open.
const KEYS: u64 = 36;
/// The number of different values in the indexed column.
const VALUES: u64 = 3;

fn any(rng: &Rng) -> &'static str {
    NAMES[rng.below(NAMES.len() as u64) as usize]
}

fn create(table: &str) -> String {
    format!("CREATE TABLE IF NOT EXISTS {table} (k int PRIMARY KEY, v int NOT NULL, n bigserial)")
}

/// Writes each `step`th key from `first` on. `n` tells the versions of a row apart.
fn upsert(table: &str, first: u64, step: u64) -> String {
    format!(
        "INSERT INTO {table} (k, v) SELECT k, k % {VALUES} FROM generate_series({first}, {}, {step}) k \
         ON CONFLICT (k) DO UPDATE SET v = ({table}.v + 1) % {VALUES}, n = excluded.n",
        KEYS - 1
    )
}

pub fn create_all() -> Vec<String> {
    let tables = NAMES.iter().flat_map(|table| [create(table), upsert(table, 0, 2)]);
    tables.chain([format!("ALTER TABLE {} SPLIT AT VALUES ({})", NAMES[0], KEYS / 2)]).collect()
}

pub fn split(rng: &Rng) -> String {
    format!("ALTER TABLE {} SPLIT AT VALUES ({})", any(rng), rng.below(KEYS))
}

pub fn final_statements() -> Vec<String> {
    vec![upsert(NAMES[0], 0, KEYS), format!("SELECT k, v FROM {} WHERE k > 0 ORDER BY k", NAMES[0])]
}

pub async fn write(session: &Session) -> Result<(), Failure> {
    let rng = &session.rng;
    let (table, key) = (any(rng), rng.below(KEYS));
    let delete = format!("DELETE FROM {table} WHERE k IN ({key}, {})", KEYS - key);
    let sql = match rng.below(60) {
        0 => upsert(table, 0, 1),
        1..12 => delete,
        12..20 => format!("{delete}; {}", upsert(any(rng), key / 2, KEYS / 2)),
        20..30 => upsert(table, key / 2, KEYS / 2),
        _ => upsert(table, key, KEYS),
    };
    // Backups have each version, in files of a kilobyte. More writes would only make a run slow.
    sleep(Duration::from_millis(rng.below(400))).await;
    session.ask(&sql).await.map(drop)
}

pub async fn change(session: &Session) -> Result<(), Failure> {
    let rng = &session.rng;
    let (table, other) = (any(rng), NAMES[1 + rng.below(NAMES.len() as u64 - 1) as usize]);
    let sql = match rng.below(12) {
        0 => format!("TRUNCATE {table}"),
        1 | 2 => format!("TRUNCATE {table}; {}", upsert(table, 0, 3)),
        3 => format!("DROP TABLE IF EXISTS {other}"),
        4 | 5 => format!("{}; {}", create(other), upsert(other, 0, 3)),
        6..9 => {
            let outside = NAMES[NAMED_IN_BACKUP.len()];
            let inside = NAMED_IN_BACKUP[rng.below(NAMED_IN_BACKUP.len() as u64) as usize];
            format!(
                "{}; ALTER TABLE {inside} RENAME TO swapped; ALTER TABLE {outside} RENAME TO {inside}; \
                 ALTER TABLE swapped RENAME TO {outside}",
                create(outside)
            )
        }
        _ => {
            let find = format!(
                "SELECT indexname FROM pg_indexes WHERE tablename = '{table}' AND indexdef LIKE '%(v)'"
            );
            match session.ask(&find).await?.first() {
                Some(index) => format!("DROP INDEX {}", index[0]),
                None => format!("CREATE INDEX ON {table} (v)"),
            }
        }
    };
    session.ask(&sql).await.map(drop)
}

/// Puts a restored table in the place of one of these, so that it is written, backed up and restored again.
pub fn adopt(copy: &str, rng: &Rng) -> String {
    let table = any(rng);
    format!("DROP TABLE IF EXISTS {table}; ALTER TABLE {copy} RENAME TO {table}")
}

/// Checks the index and the sequence of a restored table that has these rows.
pub async fn check_copy(session: &Session, table: &str, rows: &Rows) -> Result<(), Failure> {
    let by_value: Vec<String> =
        (0..VALUES).map(|v| format!("SELECT k, v FROM {table} WHERE v = {v}")).collect();
    let mut found = super::ask(session, &by_value.join(" UNION ALL "), &[]).await?;
    let mut expected: Rows = rows.iter().map(|row| row[..2].to_vec()).collect();
    found.sort();
    expected.sort();
    if found != expected {
        return Err(Failure::Wrong(format!(
            "the index of {table} has {found:?}, and its rows are {expected:?}"
        )));
    }
    let draw = format!("SELECT nextval(pg_get_serial_sequence('{table}', 'n'))");
    let next: u64 = super::number(&super::ask(session, &draw, &[]).await?)?;
    match rows.iter().find(|row| row[2].parse().is_ok_and(|used: u64| used >= next)) {
        Some(row) => {
            Err(Failure::Wrong(format!("the sequence of {table} gives {next}, and a row is {row:?}")))
        }
        None => Ok(()),
    }
}
