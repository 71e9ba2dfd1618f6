//! [`Table`]: the writers of a table whose schema changes, and what the clients know of its rows.
//!
//! The first rows are never deleted. They form pairs, which swap their unique values `u`, and count in `n`. The other rows
//! come and go, each with its own row in `keepers`.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;

use super::ledger::Ledger;
use super::{ask, judged, linger};
use crate::session::{Failure, Outcome, Rows, Session};
use crate::workload::count::Count;

/// The tables that all of these need.
pub const SHARED: [&str; 3] = [
    "CREATE TABLE IF NOT EXISTS keepers (k int PRIMARY KEY)",
    "INSERT INTO keepers VALUES (0) ON CONFLICT DO NOTHING",
    "CREATE TABLE IF NOT EXISTS migrations (name text PRIMARY KEY, number int NOT NULL)",
];
/// The partner of the row k is k + PAIRS. So they lie in different batches and partitions.
pub const PAIRS: u64 = 6;
const LASTING: u64 = 2 * PAIRS;
/// A table has about so many other rows. More would only make its copies slower.
const PASSING: u64 = 4;

pub struct Table {
    pub name: &'static str,
    pub is_partitioned: bool,
    /// Each gives the column `stamp` and its index a number, and stores that in `migrations`.
    pub migrations: Ledger,
    /// Each is a statement on its own, and writes a number into the column `mark`.
    pub marks: Ledger,
    exists: Cell<bool>,
    /// The sum of `n` in each pair.
    sums: [Count; PAIRS as usize],
    /// Whether each of the other rows exists, if that is known.
    passing: RefCell<BTreeMap<u64, Option<bool>>>,
    acknowledged: Cell<u64>,
}

/// What the clients knew before a table was read.
struct Knowledge {
    migration: usize,
    mark: usize,
    sums: [u64; PAIRS as usize],
    passing: BTreeMap<u64, Option<bool>>,
}

impl Table {
    /// A partitioned table is created during the run.
    pub fn new(name: &'static str, is_partitioned: bool) -> Table {
        Table {
            name,
            is_partitioned,
            migrations: Ledger::new(),
            marks: Ledger::new(),
            exists: Cell::new(!is_partitioned),
            sums: Default::default(),
            passing: RefCell::default(),
            acknowledged: Cell::default(),
        }
    }

    /// The columns of a unique index.
    pub fn unique_key(&self) -> &'static str {
        if self.is_partitioned { "u, k" } else { "u" }
    }

    /// Statements that create it. Each can be repeated.
    pub fn definition(&self) -> Vec<String> {
        let (name, key) = (self.name, self.unique_key());
        let create = format!(
            "CREATE TABLE IF NOT EXISTS {name} (k int PRIMARY KEY, u int NOT NULL, n int DEFAULT 0, \
             mark int NOT NULL DEFAULT 0, stamp int NOT NULL DEFAULT 0, keeper int REFERENCES keepers ON DELETE CASCADE)"
        );
        let create = match self.is_partitioned {
            false => create,
            true => format!(
                "{create} PARTITION BY RANGE (k); \
                 CREATE TABLE IF NOT EXISTS {name}_low PARTITION OF {name} FOR VALUES FROM (0) TO ({PAIRS}); \
                 CREATE TABLE IF NOT EXISTS {name}_high PARTITION OF {name} FOR VALUES FROM ({PAIRS}) TO (MAXVALUE)"
            ),
        };
        let fill = format!(
            "INSERT INTO {name} (k, u, keeper) SELECT k, k, 0 FROM generate_series(0, {LASTING} - 1) k \
             WHERE NOT EXISTS (SELECT FROM {name})"
        );
        vec![create, format!("CREATE UNIQUE INDEX IF NOT EXISTS {name}_u ON {name} ({key})"), fill]
    }

    pub fn exists(&self) -> bool {
        self.exists.get()
    }

    pub async fn create(&self, session: &Session) -> Result<(), Failure> {
        if !self.exists() {
            session.ask(&self.definition().join("; ")).await?;
            self.exists.set(true);
        }
        Ok(())
    }

    /// The number of writes that were acknowledged.
    pub fn acknowledged(&self) -> u64 {
        self.acknowledged.get()
    }

    pub async fn write(&self, session: &Session) -> Result<(), Failure> {
        let (name, rng) = (self.name, &session.rng);
        let k = rng.below(LASTING);
        let (low, sum) = (k % PAIRS, &self.sums[(k % PAIRS) as usize]);
        match rng.below(10) {
            0..3 => {
                let increment = [format!("UPDATE {name} SET n = n + 1 WHERE k = {k}")];
                sum.add(1, self.transact(session, &increment)).await
            }
            3..7 => {
                // No two rows have the same value after any statement.
                let pair = format!("WHERE k IN ({low}, {})", low + PAIRS);
                let swap = [
                    format!("UPDATE {name} SET u = -1 - u {pair}"),
                    format!("UPDATE {name} SET u = ({PAIRS} - 1 - u) % {LASTING}, n = n + 1 {pair}"),
                ];
                sum.add(2, self.transact(session, &swap)).await
            }
            _ => self.insert_or_delete(session).await,
        }
    }

    async fn insert_or_delete(&self, session: &Session) -> Result<(), Failure> {
        let (name, rng) = (self.name, &session.rng);
        let (doomed, next) = {
            let passing = self.passing.borrow();
            let there: Vec<u64> =
                passing.iter().filter(|(_, is)| **is == Some(true)).map(|(k, _)| *k).collect();
            // The two tables share `keepers`.
            let next = LASTING + 2 * passing.len() as u64 + u64::from(self.is_partitioned);
            (there.get(rng.below(2 * PASSING) as usize).copied(), next)
        };
        let k = doomed.unwrap_or(next);
        let statements = match doomed {
            None => vec![
                format!("INSERT INTO keepers VALUES ({k})"),
                format!("INSERT INTO {name} (k, u, keeper) VALUES ({k}, {k}, {k})"),
            ],
            Some(_) if rng.below(2) == 0 => vec![format!("DELETE FROM keepers WHERE k = {k}")],
            Some(_) => [name, "keepers"].map(|table| format!("DELETE FROM {table} WHERE k = {k}")).into(),
        };
        self.passing.borrow_mut().insert(k, None);
        let (outcome, done) = self.transact(session, &statements).await;
        let is_there = match outcome {
            Outcome::Done => Some(doomed.is_none()),
            Outcome::Refused => Some(doomed.is_some()),
            Outcome::Unknown => None,
        };
        self.passing.borrow_mut().insert(k, is_there);
        done
    }

    /// Runs statements as one transaction: in one message, or in a block that is open for a while.
    async fn transact(&self, session: &Session, statements: &[String]) -> (Outcome, Result<(), Failure>) {
        let all = statements.join("; ");
        let one_by_one = async || {
            for sql in statements {
                session.ask(sql).await?;
                linger(&session.rng, 40).await;
            }
            Ok::<(), Failure>(())
        };
        let (outcome, done) = if session.rng.below(4) == 0 {
            session.transact(one_by_one).await
        } else {
            let end = session.ask(&all).await;
            (Outcome::of(&end), end.map(drop))
        };
        self.acknowledged.update(|count| count + u64::from(outcome == Outcome::Done));
        (outcome, judged(done, &all, &[]))
    }

    /// Reads the table, its index on `u` and the traces of its last changes in one snapshot.
    pub async fn check(&self, session: &Session) -> Result<(), Failure> {
        let name = self.name;
        let before = Knowledge {
            migration: self.migrations.least(),
            mark: self.marks.least(),
            sums: self.sums.each_ref().map(Count::least),
            passing: self.passing.borrow().clone(),
        };
        let read = format!(
            "SELECT k, u, n, mark, stamp, \
             (SELECT coalesce(max(number), 0) FROM migrations WHERE name = '{name}'), \
             (SELECT string_agg(indexname, ' ') FROM pg_indexes WHERE indexname LIKE '{name}_stamp%'), \
             (SELECT string_agg(k || ':' || u, ' ' ORDER BY k) FROM {name} WHERE u >= 0) \
             FROM {name} ORDER BY k"
        );
        let rows = ask(session, &read, &[]).await?;
        let checked = self.check_rows(&rows, &before).and_then(|()| self.check_schema(&rows, &before));
        checked.map_err(|why| Failure::Wrong(format!("table {name}: {why}")))
    }

    fn check_rows(&self, rows: &Rows, before: &Knowledge) -> Result<(), String> {
        let parsed = |row: &Vec<String>| -> Option<(u64, (u64, u64))> {
            Some((row[0].parse().ok()?, (row[1].parse().ok()?, row[2].parse().ok()?)))
        };
        let found: BTreeMap<u64, (u64, u64)> = rows.iter().filter_map(parsed).collect();
        if found.len() != rows.len() {
            return Err(format!("a key exists twice, or a swap is half done: {rows:?}"));
        }
        for (low, (sum, least)) in (0..PAIRS).zip(self.sums.iter().zip(before.sums)) {
            let high = low + PAIRS;
            let pair = found.get(&low).zip(found.get(&high));
            let Some((a, b)) = pair.filter(|(a, b)| (a.0.min(b.0), a.0.max(b.0)) == (low, high)) else {
                return Err(format!("the rows {low} and {high} are {pair:?}"));
            };
            sum.check(&format!("increments of the rows {low} and {high}"), least, a.1 + b.1)?;
        }
        for (k, is_there) in &*self.passing.borrow() {
            let exists = found.contains_key(k);
            if *is_there == Some(!exists) && before.passing.get(k) == Some(is_there) {
                return Err(format!("against the answers to its writers, row {k} exists: {exists}"));
            }
        }
        Ok(())
    }

    /// The rows have been checked, so the first ones are those that last.
    fn check_schema(&self, rows: &Rows, before: &Knowledge) -> Result<(), String> {
        let [_, _, _, mark, _, migration, indexes, entries] = &rows[0][..] else {
            return Err(format!("expected eight columns, not {rows:?}"));
        };
        let expected: Vec<String> = rows.iter().map(|row| format!("{}:{}", row[0], row[1])).collect();
        if *entries != expected.join(" ") {
            return Err(format!("the index has {entries}, but its table has {}", expected.join(" ")));
        }
        let index = if migration == "0" { String::new() } else { format!("{}_stamp_{migration}", self.name) };
        if *indexes != index || rows.iter().any(|row| row[4] != *migration) {
            return Err(format!("migration {migration} is the last one, beside `{indexes}` and {rows:?}"));
        }
        if rows.iter().take(LASTING as usize).any(|row| row[3] != *mark) {
            return Err(format!("the rows have different marks: {rows:?}"));
        }
        self.migrations.check("migration", before.migration, migration)?;
        self.marks.check("mark", before.mark, mark)
    }
}
