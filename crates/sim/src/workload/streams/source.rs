//! [`Source`]: the tables that are followed, and their writers.
//!
//! | table | |
//! |---|---|
//! | `accounts (k, u, v)` | `u` is unique, and is swapped and passed on. The sum of `v` stays the same |
//! | `items (k, v)` | is emptied and rewritten, and gets a column `x` |
//! | `log (k)` | has no key, so it shows a transaction that is applied twice |
//! | `late (k, v)` | joins the publication. It is then emptied and gets the key -1, because its old rows are not sent |

use std::cell::{Cell, RefCell};
use std::time::Duration;

use base::env::Rng;

use super::Kind;
use crate::session::{Failure, Rows, Session};
use crate::time;
use crate::workload::ask;

/// The last one is followed only after it has joined.
pub const TABLES: [&str; 4] = ["accounts", "items", "log", "late"];
const KEYS: u64 = 10;
const SWAP: &str = "SET u = -u + ";
const BALANCE: i64 = 100;

/// The name of a table, and then the values of a row without the NULLs at its end. So a new column changes no row.
pub type Row = Vec<String>;

pub struct Source {
    pub kind: Kind,
    /// That of the tables. It is also the name of their publication; `log` has one of its own.
    pub schema: &'static str,
    /// The number of the last write.
    pub writes: Cell<u64>,
    /// The writes whose message was acknowledged.
    pub messages: RefCell<Vec<u64>>,
    /// The writers have ended, and the run waits for the followers.
    pub is_quiet: Cell<bool>,
    ddl_due: Cell<Duration>,
}

impl Source {
    pub fn new(kind: Kind) -> Source {
        let schema = match kind {
            Kind::Stream => "streamed",
            Kind::Subscription => "subscribed",
            Kind::Changefeed => "watched",
        };
        Source {
            kind,
            schema,
            writes: Cell::default(),
            messages: RefCell::default(),
            is_quiet: Cell::default(),
            ddl_due: Cell::new(Duration::from_secs(4)),
        }
    }

    pub fn definitions(&self) -> Vec<String> {
        let schema = self.schema;
        vec![
            format!("CREATE SCHEMA IF NOT EXISTS {schema}"),
            format!("CREATE TABLE IF NOT EXISTS {schema}.accounts (k int PRIMARY KEY, u int UNIQUE, v int)"),
            format!("CREATE TABLE IF NOT EXISTS {schema}.items (k int PRIMARY KEY, v int)"),
            format!("CREATE TABLE IF NOT EXISTS {schema}.log (k int)"),
            format!("CREATE TABLE IF NOT EXISTS {schema}.late (k int PRIMARY KEY, v int)"),
        ]
    }

    pub fn first_rows(&self) -> [String; 2] {
        let (schema, rows) =
            (self.schema, format!("SELECT k, k, {BALANCE} FROM generate_series(0, {KEYS} - 1) k"));
        [
            format!("INSERT INTO {schema}.accounts {rows} ON CONFLICT DO NOTHING"),
            format!("ALTER TABLE {schema}.accounts SPLIT AT VALUES ({})", KEYS / 2),
        ]
    }

    pub fn split(&self, rng: &Rng) -> String {
        let table = TABLES[rng.below(2) as usize];
        format!("ALTER TABLE {}.{table} SPLIT AT VALUES ({})", self.schema, rng.below(KEYS))
    }

    pub async fn step(&self, session: &Session) -> Result<(), Failure> {
        let (schema, rng, number) = (self.schema, &session.rng, self.writes.get() + 1);
        self.writes.set(number);
        if self.ddl_due.get() <= time::now() {
            self.ddl_due.set(time::now() + Duration::from_millis(500 + rng.below(3_000)));
            // The publication may not exist yet.
            return ask(session, &self.ddl(number, rng), &["42704"]).await.map(drop);
        }
        let mut sql = self.write(number, rng);
        if rng.below(2) == 0 {
            sql += &format!("; INSERT INTO {schema}.log VALUES ({number})");
        }
        let emits = self.kind == Kind::Stream && rng.below(8) == 0;
        if emits {
            sql += &format!("; SELECT pg_logical_emit_message({}, 'n', '{number}')", rng.below(3) > 0);
        }
        // A swap in one statement fails if its rows fall into different batches.
        let explained: &[&str] = if sql.contains(SWAP) { &["23505"] } else { &[] };
        ask(session, &sql, explained).await?;
        self.messages.borrow_mut().extend(emits.then_some(number));
        Ok(())
    }

    pub fn transfer(&self, from: u64, to: u64) -> String {
        let schema = self.schema;
        format!(
            "UPDATE {schema}.accounts SET v = v + CASE k WHEN {from} THEN -1 ELSE 1 END WHERE k IN ({from}, {to})"
        )
    }

    fn write(&self, number: u64, rng: &Rng) -> String {
        let (schema, key) = (self.schema, rng.below(KEYS));
        let other = (key + 1 + rng.below(KEYS - 1)) % KEYS;
        let (table, both) =
            (if rng.below(3) == 0 { "late" } else { "items" }, format!("k IN ({key}, {other})"));
        // Unique keys are checked for each batch, which may have one row. So both values first move to `-1 - u`.
        let set_unique = |value: String| {
            format!(
                "UPDATE {schema}.accounts SET u = -1 - u WHERE {both}; \
                 UPDATE {schema}.accounts SET u = {value} WHERE {both}"
            )
        };
        match rng.below(200) {
            0..70 => self.transfer(key, other),
            70..80 => format!(
                "UPDATE {schema}.accounts {SWAP}(SELECT sum(u) FROM {schema}.accounts WHERE {both}) WHERE {both}"
            ),
            80..90 => set_unique(format!("u - 1 - (SELECT sum(u) FROM {schema}.accounts WHERE {both})")),
            90..110 => set_unique(format!(
                "CASE k WHEN {key} THEN (SELECT -1 - u FROM {schema}.accounts WHERE k = {other}) ELSE {} END",
                KEYS + number
            )),
            110..170 => self.upsert(table, key, key, number),
            170..197 => format!("DELETE FROM {schema}.{table} WHERE {both}"),
            // With slices of eight keys, a commit of so many rows is open.
            197 => self.upsert("items", KEYS, KEYS + 70, number),
            _ => format!("DELETE FROM {schema}.items WHERE k >= {KEYS}"),
        }
    }

    fn upsert(&self, table: &str, first: u64, last: u64, value: u64) -> String {
        format!(
            "INSERT INTO {}.{table} SELECT k, {value} FROM generate_series({first}, {last}) k \
             ON CONFLICT (k) DO UPDATE SET v = {value}",
            self.schema
        )
    }

    /// A publication sends no rows that DDL changes. A changefeed does, but ends at TRUNCATE.
    fn ddl(&self, number: u64, rng: &Rng) -> String {
        let (schema, is_feed, key) = (self.schema, self.kind == Kind::Changefeed, rng.below(KEYS));
        let (alter, upsert) = (format!("ALTER TABLE {schema}.items"), self.upsert("items", key, key, number));
        let online = if rng.below(3) == 0 { "SET LOCAL schema_change_online_rows = 0; " } else { "" };
        let rewrite = format!("{online}{alter} ALTER COLUMN v TYPE int USING v + {}", u8::from(is_feed));
        match (rng.below(5), is_feed) {
            (0, _) => rewrite,
            (1, _) => format!("{rewrite}; {upsert}"),
            (2, _) => {
                let default = if is_feed && rng.below(2) == 0 { " DEFAULT 7" } else { "" };
                format!(
                    "{alter} ADD COLUMN IF NOT EXISTS x int{default}; UPDATE {schema}.items SET x = {number} WHERE k <= {key}"
                )
            }
            (_, true) => format!("{alter} DROP COLUMN IF EXISTS x"),
            (3, false) => format!("TRUNCATE {schema}.items; {upsert}"),
            (_, false) => format!(
                "ALTER PUBLICATION {schema} SET TABLE {schema}.accounts, {schema}.items, {schema}.late; \
                 TRUNCATE {schema}.late; INSERT INTO {schema}.late VALUES (-1, 0)"
            ),
        }
    }

    /// Runs `begin`, reads tables in that transaction, and ends it. The rows are sorted.
    pub async fn read(&self, session: &Session, begin: &str, tables: &[&str]) -> Result<Rows, Failure> {
        let (schema, mut sql) = (self.schema, begin.to_owned());
        for table in tables {
            sql += &format!("; SELECT '{table}', * FROM {schema}.{table}");
            if *table == "late" {
                sql += &format!(" WHERE EXISTS (SELECT FROM {schema}.late WHERE k = -1)");
            }
        }
        // The clock of this node may not have reached the snapshot.
        let rows = ask(session, &format!("{sql}; COMMIT"), &["22023"]).await?;
        let mut rows: Rows = rows.into_iter().map(trimmed).collect();
        rows.sort();
        Ok(rows)
    }
}

/// Makes a [`Row`] of the name of a table and all values.
pub fn trimmed(mut row: Vec<String>) -> Row {
    while row.last().is_some_and(String::is_empty) {
        row.pop();
    }
    row
}

/// The rows of `accounts` among sorted ones.
pub fn accounts<'a>(rows: impl IntoIterator<Item = &'a Row>) -> impl Iterator<Item = &'a Row> {
    rows.into_iter().take_while(|row| row[0] == "accounts")
}

pub fn check_sum<'a>(rows: impl IntoIterator<Item = &'a Row>) -> Result<(), String> {
    let all: Vec<&Row> = accounts(rows).collect();
    let sum: i64 = all.iter().filter_map(|row| row.get(3)?.parse::<i64>().ok()).sum();
    if sum == KEYS as i64 * BALANCE {
        Ok(())
    } else {
        Err(format!("the accounts have the sum {sum}: {all:?}"))
    }
}
