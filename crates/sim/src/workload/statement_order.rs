//! Slots come and go while clients run transactions with known changes. A slot must show each of them with exactly
//! these lines (SO1 to SO5).
//!
//! Transaction number n uses the keys from 10 n on, so it depends on no other one. It also increments a shared counter.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;

use base::env::Rng;
use futures::future::LocalBoxFuture;

use super::{Workload, ask, linger};
use crate::session::{Failure, Rows, Session};

const TABLES: [&str; 2] = ["ordered_a", "ordered_b"];
const COUNTER: &str = "table public.ordered_counter: UPDATE: k[integer]:0 v[integer]:";
/// An attempt without an answer may still create, use or drop the slot.
const SLOT_ERRORS: &[&str] = &["0A000", "42704", "42710", "53200", "55000", "55006"];

/// The workload `statement-order`.
#[derive(Default)]
pub struct StatementOrder {
    /// The lines of each transaction that was begun, by its number.
    expected: RefCell<Vec<Vec<String>>>,
    has_reader: Cell<bool>,
    is_commutative: Cell<bool>,
}

/// A transaction, and what it has done so far.
#[derive(Clone, Default)]
struct Script {
    statements: Vec<String>,
    lines: Vec<String>,
    rows: BTreeSet<(&'static str, u64)>,
}

impl Script {
    fn random(number: u64, rng: &Rng) -> Script {
        let mut script = Script::default();
        script.change(number, rng);
        for _ in 0..rng.below(8) {
            match rng.below(40) {
                0 => script.use_own_table(number),
                1..8 => {
                    script.statements.push("SAVEPOINT s".to_owned());
                    let mut undone = script.clone();
                    undone.change(number, rng);
                    script.statements = undone.statements;
                    script.statements.push("ROLLBACK TO s".to_owned());
                }
                8..12 => {
                    script.statements.push("UPDATE ordered_counter SET v = v + 1 WHERE k = 0".to_owned());
                    script.lines.push(COUNTER.to_owned());
                }
                _ => script.change(number, rng),
            }
        }
        if rng.below(4) == 0 {
            script.insert_above_undone_row(10 * number + 9);
        }
        script
    }

    /// The two inserts would be one run, but for the rollback between them.
    fn insert_above_undone_row(&mut self, key: u64) {
        self.statements.push(format!(
            "SAVEPOINT s; INSERT INTO ordered_a VALUES ({key} - 1, 0); ROLLBACK TO s; INSERT INTO ordered_a VALUES ({key}, 0)"
        ));
        self.lines.push(format!("table public.ordered_a: INSERT: k[integer]:{key} v[integer]:0"));
    }

    fn change(&mut self, number: u64, rng: &Rng) {
        let table = TABLES[rng.below(2) as usize];
        let key = 10 * number + rng.below(3);
        let other = 10 * number + rng.below(4);
        let value = self.statements.len();
        let row = |key: u64| format!("k[integer]:{key} v[integer]:{value}");
        let (sql, line) = if !self.rows.remove(&(table, key)) {
            self.rows.insert((table, key));
            (format!("INSERT INTO {table} VALUES ({key}, {value})"), format!("INSERT: {}", row(key)))
        } else if self.rows.contains(&(table, other)) || rng.below(3) == 0 {
            (format!("DELETE FROM {table} WHERE k = {key}"), format!("DELETE: k[integer]:{key}"))
        } else {
            self.rows.insert((table, other));
            let old =
                if other == key { String::new() } else { format!("old-key: k[integer]:{key} new-tuple: ") };
            (
                format!("UPDATE {table} SET k = {other}, v = {value} WHERE k = {key}"),
                format!("UPDATE: {old}{}", row(other)),
            )
        };
        self.statements.push(sql);
        self.lines.push(format!("table public.{table}: {line}"));
    }

    /// No committed catalog ever has this table.
    fn use_own_table(&mut self, number: u64) {
        let table = format!("ordered_{number}");
        self.statements.push(format!(
            "CREATE TABLE {table} (k int PRIMARY KEY, v int); INSERT INTO {table} VALUES (1, 1), (2, 2); \
             ALTER TABLE {table} ALTER v TYPE bigint USING 10 * v; UPDATE {table} SET v = v + 1 WHERE k = 2; \
             TRUNCATE {table}; DROP TABLE {table}"
        ));
        let lines = [
            "INSERT: k[integer]:1 v[integer]:1",
            "INSERT: k[integer]:2 v[integer]:2",
            "UPDATE: k[integer]:2 v[bigint]:21",
            "TRUNCATE: (no-flags)",
        ];
        self.lines.extend(lines.map(|line| format!("table public.{table}: {line}")));
    }
}

/// Lets another client read, also if this one is stopped.
struct Reading<'a>(&'a Cell<bool>);

impl Drop for Reading<'_> {
    fn drop(&mut self) {
        self.0.set(false);
    }
}

impl StatementOrder {
    async fn write(&self, session: &Session) -> Result<(), Failure> {
        let number = self.expected.borrow().len() as u64;
        let script = Script::random(number, &session.rng);
        self.expected.borrow_mut().push(script.lines);
        ask(session, &format!("BEGIN; {}", script.statements.join("; ")), &[]).await?;
        linger(&session.rng, 300).await;
        ask(session, "COMMIT", &[]).await.map(drop)
    }

    async fn read(&self, session: &Session) -> Result<(), Failure> {
        let drop_slot = "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = 'ordered'";
        ask(session, drop_slot, SLOT_ERRORS).await?;
        let create = "SELECT slot_name FROM pg_create_logical_replication_slot('ordered', 'test_decoding')";
        ask(session, create, SLOT_ERRORS).await?;
        linger(&session.rng, 3_000).await;
        let changes = "SELECT data FROM pg_logical_slot_peek_changes('ordered', NULL, NULL, 'include-xids', 'off') \
                       WHERE data LIKE 'table public.ordered%' OR data = 'COMMIT'";
        let lines = ask(session, changes, SLOT_ERRORS).await?.concat();
        self.compare(lines).map_err(Failure::Wrong)?;
        ask(session, drop_slot, SLOT_ERRORS).await?;
        linger(&session.rng, 500).await;
        Ok(())
    }

    fn compare(&self, mut lines: Vec<String>) -> Result<(), String> {
        let counts: Vec<u64> =
            lines.iter().filter_map(|line| line.strip_prefix(COUNTER)?.parse().ok()).collect();
        if counts.windows(2).any(|pair| pair[1] != pair[0] + 1) {
            return Err(format!("a slot shows the counter with the values {counts:?}"));
        }
        lines
            .iter_mut()
            .filter(|line| line.starts_with(COUNTER))
            .for_each(|line| line.truncate(COUNTER.len()));
        let expected = self.expected.borrow();
        for sent in lines.split(|line| line == "COMMIT").filter(|sent| !sent.is_empty()) {
            let key =
                sent[0].split(' ').find_map(|word| word.strip_prefix("k[integer]:")?.parse::<usize>().ok());
            let wanted = key.and_then(|key| expected.get(key / 10));
            if wanted.is_none_or(|wanted| wanted.as_slice() != sent) {
                return Err(format!("a slot shows {sent:?} for a transaction that has done {wanted:?}"));
            }
            base::sometimes!("a slot showed a transaction in the order of its statements");
        }
        Ok(())
    }
}

impl Workload for StatementOrder {
    fn tables(&self) -> Vec<String> {
        let create = |table: &str| format!("CREATE TABLE IF NOT EXISTS {table} (k int PRIMARY KEY, v int)");
        let mut all = TABLES.map(create).to_vec();
        all.push(create("ordered_counter"));
        all.push("INSERT INTO ordered_counter VALUES (0, 0) ON CONFLICT DO NOTHING".to_owned());
        all
    }

    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            if self.has_reader.replace(true) {
                return self.write(session).await;
            }
            let _reading = Reading(&self.has_reader);
            if !self.is_commutative.get() {
                ask(session, "ALTER TABLE ordered_counter ALTER v SET (commutative = true)", SLOT_ERRORS)
                    .await?;
                self.is_commutative.set(true);
            }
            self.read(session).await
        })
    }

    fn split(&self, rng: &Rng) -> String {
        let key = rng.below(10 * self.expected.borrow().len() as u64 + 100);
        format!("ALTER TABLE {} SPLIT AT VALUES ({key})", TABLES[rng.below(2) as usize])
    }

    fn final_statements(&self) -> Vec<String> {
        vec!["SELECT count(*) FROM ordered_counter".to_owned()]
    }

    fn check(&self, answers: &[Rows]) -> Result<(), String> {
        if answers[0].concat() == ["1"] {
            Ok(())
        } else {
            Err(format!("the notes of the counter show as rows: {answers:?}"))
        }
    }
}
