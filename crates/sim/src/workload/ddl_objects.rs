//! Clients create and drop schemas, tables and views at the same time, with few names. No name may exist twice, and no
//! object may outlast what it depends on. Other tables are created and dropped together with a row that lists them.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;

use base::env::Rng;
use futures::future::LocalBoxFuture;

use super::Workload;
use crate::session::{Failure, Outcome, Rows, Session};

/// The number of schemas, and of tables in each.
const NAMES: u64 = 2;

/// Each row is a contradiction.
const CONTRADICTIONS: &str = "\
    SELECT 'two schemas ' || nspname FROM pg_namespace GROUP BY nspname HAVING count(*) > 1 \
    UNION ALL SELECT 'two relations ' || relname FROM pg_class WHERE relname LIKE 'shared%' \
        GROUP BY relnamespace, relname HAVING count(*) > 1 \
    UNION ALL SELECT relname || ' has no schema' FROM pg_class \
        WHERE relname LIKE 'shared%' AND relnamespace NOT IN (SELECT oid FROM pg_namespace) \
    UNION ALL SELECT v.relname || ' has no table' FROM pg_class v WHERE v.relname LIKE 'shared%view' \
        AND (v.relnamespace, left(v.relname, -5)) NOT IN (SELECT relnamespace, relname::text FROM pg_class)";

/// The workload of concurrent DDL on several objects.
#[derive(Default)]
pub struct DdlObjects {
    next: Cell<u64>,
    /// Whether each listed table must exist. One whose outcome is unknown has no entry.
    listed: RefCell<BTreeMap<u64, bool>>,
}

fn check_catalog(contradictions: &Rows) -> Result<(), String> {
    contradictions.first().map_or(Ok(()), |row| Err(format!("the catalog is wrong: {}", row.join(" "))))
}

fn shared_change(rng: &Rng) -> String {
    let schema = format!("room_{}", rng.below(NAMES));
    let table = format!("{schema}.shared_{}", rng.below(NAMES));
    match rng.below(8) {
        0 | 1 => format!("CREATE SCHEMA IF NOT EXISTS {schema}"),
        2 => format!("DROP SCHEMA IF EXISTS {schema} CASCADE"),
        3..6 => format!("CREATE TABLE IF NOT EXISTS {table} (n int)"),
        6 => format!("CREATE OR REPLACE VIEW {table}_view AS SELECT n FROM {table}"),
        _ => format!("DROP TABLE IF EXISTS {table} CASCADE"),
    }
}

impl DdlObjects {
    /// Creates or drops a table together with its row, beside a temporary table.
    async fn change_listed(&self, session: &Session) -> Result<(), Failure> {
        let existing = self.listed.borrow().iter().find(|(_, exists)| **exists).map(|(id, _)| *id);
        let dropped = existing.filter(|_| session.rng.below(2) == 0);
        let id = dropped.unwrap_or_else(|| self.next.replace(self.next.get() + 1));
        self.listed.borrow_mut().remove(&id);
        let statements = match dropped {
            Some(_) => [format!("DROP TABLE listed_{id}"), format!("DELETE FROM listed WHERE id = {id}")],
            None => {
                [format!("CREATE TABLE listed_{id} (n int)"), format!("INSERT INTO listed VALUES ({id})")]
            }
        };
        let (outcome, done) = session
            .transact(async || {
                session.ask("CREATE TEMP TABLE scratch (n int) ON COMMIT DROP").await?;
                session.ask(&statements[0]).await?;
                session.ask(&statements[1]).await.map(|_| ())
            })
            .await;
        if outcome != Outcome::Unknown {
            self.listed.borrow_mut().insert(id, (outcome == Outcome::Done) == dropped.is_none());
        }
        done
    }
}

impl Workload for DdlObjects {
    fn tables(&self) -> Vec<String> {
        vec!["CREATE TABLE IF NOT EXISTS listed (id int PRIMARY KEY)".to_owned()]
    }

    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            let rng = &session.rng;
            match rng.below(12) {
                0 => check_catalog(&session.ask(CONTRADICTIONS).await?).map_err(Failure::Wrong),
                1 | 2 => self.change_listed(session).await,
                3..7 => session.ask(&shared_change(rng)).await.map(|_| ()),
                _ => {
                    let both = async || {
                        session.ask(&shared_change(rng)).await?;
                        session.ask(&shared_change(rng)).await.map(|_| ())
                    };
                    session.transact(both).await.1
                }
            }
        })
    }

    fn split(&self, rng: &Rng) -> String {
        format!("ALTER TABLE listed SPLIT AT VALUES ({})", rng.below(50))
    }

    fn final_statements(&self) -> Vec<String> {
        [
            "UPDATE listed SET id = id",
            CONTRADICTIONS,
            "SELECT id FROM listed ORDER BY id",
            "SELECT substr(relname, 8)::int FROM pg_class WHERE relname ~ '^listed_[0-9]+$' ORDER BY 1",
        ]
        .map(str::to_owned)
        .to_vec()
    }

    fn check(&self, answers: &[Rows]) -> Result<(), String> {
        check_catalog(&answers[1])?;
        let (rows, tables) = (&answers[2], &answers[3]);
        if rows != tables {
            return Err(format!("the rows list {rows:?}, but the tables are {tables:?}"));
        }
        let exists = |id: u64| tables.iter().any(|row| row[0] == id.to_string());
        match self.listed.borrow().iter().find(|(id, expected)| exists(**id) != **expected) {
            Some((id, expected)) => Err(format!("table listed_{id}: by its outcome, it exists: {expected}")),
            None => Ok(()),
        }
    }
}
