//! Rows with large values, which are written, moved, rewritten and streamed at all isolation levels (LV1 to LV5).
//!
//! Each of the two texts of a row follows from the number beside it. So whoever gets a row can tell whether it has the
//! values of that very version. The nodes' own checks of the table find values that are missing or have no row.

use std::cell::Cell;
use std::time::Duration;

use base::env::Rng;
use futures::future::LocalBoxFuture;

use super::levels::any_level;
use super::{Workload, ask, linger};
use crate::session::{Failure, Rows, Session};
use crate::time;

const KEYS: u64 = 6;
/// Each statement that returns rows has these columns.
const COLUMNS: &str = "edition, body, revision, notes";
/// One text in four is small, so a value moves out of its row and back in. The others exceed the default limit.
const SMALL_BYTES: usize = 4;
const LARGE_BYTES: usize = 4_200;
/// An attempt without an answer may still create, use or drop the slot.
const SLOT_ERRORS: &[&str] = &["0A000", "42704", "42710"];
const DROP_SLOT: &str =
    "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = 'documents'";

/// The workload `documents`.
#[derive(Default)]
pub struct Documents {
    last_number: Cell<u64>,
    /// When the next client reads a slot, and when the next one changes the schema.
    slot_due: Cell<Duration>,
    ddl_due: Cell<Duration>,
}

/// The text that belongs to a number.
fn text(number: u64) -> String {
    let bytes = if number.is_multiple_of(4) { SMALL_BYTES } else { LARGE_BYTES };
    format!("{number}-").chars().cycle().take(bytes).collect()
}

/// The same as an SQL expression.
fn text_of(number: &str) -> String {
    format!(
        "rpad('', CASE ({number}) % 4 WHEN 0 THEN {SMALL_BYTES} ELSE {LARGE_BYTES} END, ({number})::text || '-')"
    )
}

/// Checks numbers, each of which is followed by its text.
fn check_pairs(values: &[String]) -> Result<(), String> {
    for [number, found] in values.as_chunks::<2>().0 {
        if !number.parse().is_ok_and(|number| text(number) == *found) {
            let start: String = found.chars().take(20).collect();
            return Err(format!("the number {number} has a text of {} bytes: {start}…", found.len()));
        }
    }
    Ok(())
}

fn check_rows(rows: &Rows) -> Result<(), String> {
    rows.iter().try_for_each(|row| check_pairs(row))
}

/// Runs statements, and checks the rows that they return. A row may move to a key that is taken.
async fn run(session: &Session, sql: &str) -> Result<(), Failure> {
    check_rows(&ask(session, sql, &["23505"]).await?).map_err(Failure::Wrong)
}

fn query(rng: &Rng) -> String {
    let key = rng.below(KEYS);
    let select = format!("SELECT {COLUMNS} FROM documents");
    match rng.below(6) {
        0 => format!("{select} WHERE k = {key}"),
        1 => format!("{select} WHERE k = {key} FOR UPDATE"),
        2 => format!("{select} WHERE k <= {key} FOR SHARE"),
        3 => format!("{select} WHERE edition > 0 ORDER BY edition DESC LIMIT 2"),
        4 => format!("{select} WHERE body IS DISTINCT FROM {}", text_of("edition")),
        _ => select,
    }
}

/// Runs `work` unless another client does, or has just done so.
async fn if_due(
    due: &Cell<Duration>,
    rng: &Rng,
    work: impl Future<Output = Result<(), Failure>>,
) -> Result<(), Failure> {
    if due.get() > time::now() {
        return Ok(());
    }
    due.set(Duration::MAX);
    let done = work.await;
    due.set(time::now() + Duration::from_millis(rng.below(5_000)));
    done
}

/// A slot has the old and the new row of each change, also of those that their transaction has overwritten.
async fn read_slot(session: &Session) -> Result<(), Failure> {
    ask(session, DROP_SLOT, SLOT_ERRORS).await?;
    let create = "SELECT slot_name FROM pg_create_logical_replication_slot('documents', 'test_decoding')";
    ask(session, create, SLOT_ERRORS).await?;
    linger(&session.rng, 3_000).await;
    let changes = "SELECT data FROM pg_logical_slot_peek_changes('documents', NULL, NULL) \
                   WHERE data LIKE 'table public.documents:%'";
    for line in ask(session, changes, SLOT_ERRORS).await?.concat() {
        let fields = line.split(' ').filter_map(|word| word.split_once('['));
        let values: Vec<String> = fields
            .filter(|(name, _)| COLUMNS.split(", ").any(|column| column == *name))
            .filter_map(|(_, rest)| Some(rest.split_once("]:")?.1.trim_matches('\'').to_owned()))
            .collect();
        if ![4, 8].contains(&values.len()) {
            return Err(Failure::Wrong(format!("a slot shows a change with {} values", values.len())));
        }
        check_pairs(&values).map_err(|why| Failure::Wrong(format!("in a slot, {why}")))?;
        base::sometimes!("a slot showed a row with large values");
    }
    ask(session, DROP_SLOT, SLOT_ERRORS).await.map(drop)
}

/// A leaseholder runs a statement by itself only while the table has no index.
async fn change_schema(session: &Session) -> Result<(), Failure> {
    let online = if session.rng.below(2) == 0 { "SET LOCAL schema_change_online_rows = 0; " } else { "" };
    let sql = match session.rng.below(4) {
        0 => "CREATE INDEX IF NOT EXISTS documents_by_edition ON documents (edition, md5(notes))",
        1 => "DROP INDEX IF EXISTS documents_by_edition",
        _ => "ALTER TABLE documents ALTER COLUMN hits TYPE int USING hits + 1",
    };
    run(session, &format!("{online}{sql}")).await
}

async fn read_past(session: &Session) -> Result<(), Failure> {
    let sql =
        format!("SELECT {COLUMNS} FROM documents AS OF SYSTEM TIME '-{}ms'", 1 + session.rng.below(6_000));
    // The table may be younger.
    check_rows(&ask(session, &sql, &["22023", "42P01"]).await?).map_err(Failure::Wrong)
}

impl Documents {
    fn change(&self, rng: &Rng) -> String {
        self.last_number.update(|number| number + 1);
        let number = self.last_number.get().to_string();
        let new = text_of(&number);
        let key = rng.below(KEYS);
        let rows =
            if rng.below(3) == 0 { format!("k BETWEEN {key} AND {key} + 2") } else { format!("k = {key}") };
        let update = |set: &str| format!("UPDATE documents SET {set} WHERE {rows}");
        let insert = format!("INSERT INTO documents VALUES ({key}, 0, {number}, {new}, {number}, {new})");
        let sql = match rng.below(12) {
            0 | 1 => update("hits = hits + 1"),
            2 => update(&format!("edition = {number}, body = {new}")),
            3 => update(&format!("revision = {number}, notes = {new}")),
            4 => update(&format!(
                "edition = {number}, body = CASE WHEN body = {} THEN {new} ELSE 'stale' END",
                text_of("edition")
            )),
            5 => update("edition = revision, body = notes, revision = edition, notes = body"),
            6 => update(&format!("k = {}", rng.below(KEYS))),
            7 => format!("DELETE FROM documents WHERE {rows}"),
            8 => format!("{insert} ON CONFLICT (k) DO UPDATE SET hits = documents.hits + 1"),
            9 => format!(
                "{insert} ON CONFLICT (k) DO UPDATE SET edition = excluded.edition, body = excluded.body, \
                 revision = documents.edition, notes = documents.body"
            ),
            _ => format!("{insert} ON CONFLICT DO NOTHING"),
        };
        if rng.below(3) == 0 { format!("{sql} RETURNING {COLUMNS}") } else { sql }
    }

    async fn block(&self, session: &Session) -> Result<(), Failure> {
        let rng = &session.rng;
        let work = async || {
            any_level(session).await?;
            for _ in 0..=rng.below(3) {
                let sql = match rng.below(8) {
                    0 => format!("SAVEPOINT s; {}; ROLLBACK TO s", self.change(rng)),
                    1 => format!(
                        "DECLARE c CURSOR FOR SELECT {COLUMNS} FROM documents; {}; FETCH ALL c; CLOSE c",
                        self.change(rng)
                    ),
                    2..4 => query(rng),
                    _ => self.change(rng),
                };
                run(session, &sql).await?;
                // Others get time to wait for its rows, and then recheck them.
                linger(rng, 60).await;
            }
            Ok(())
        };
        session.transact(work).await.1
    }
}

impl Workload for Documents {
    fn tables(&self) -> Vec<String> {
        let first = text_of("k");
        vec![
            "CREATE TABLE IF NOT EXISTS documents \
             (k int PRIMARY KEY, hits int, edition int, body text, revision int, notes text)"
                .to_owned(),
            "ALTER TABLE documents REPLICA IDENTITY FULL".to_owned(),
            format!(
                "INSERT INTO documents SELECT k, 0, k, {first}, k, {first} FROM generate_series(0, 3) k \
                 ON CONFLICT DO NOTHING"
            ),
        ]
    }

    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            let rng = &session.rng;
            match rng.below(40) {
                0 => if_due(&self.ddl_due, rng, change_schema(session)).await,
                1..4 => if_due(&self.slot_due, rng, read_slot(session)).await,
                4..6 => read_past(session).await,
                6..12 => run(session, &query(rng)).await,
                12..22 => run(session, &self.change(rng)).await,
                _ => self.block(session).await,
            }
        })
    }

    fn split(&self, rng: &Rng) -> String {
        format!("ALTER TABLE documents SPLIT AT VALUES ({})", rng.below(KEYS))
    }

    fn final_statements(&self) -> Vec<String> {
        vec![
            "UPDATE documents SET hits = hits".to_owned(),
            format!("SELECT {COLUMNS} FROM documents ORDER BY k"),
        ]
    }

    fn check(&self, answers: &[Rows]) -> Result<(), String> {
        check_rows(&answers[1])
    }
}
