//! Clients create, change and drop temporary tables, between changes of a permanent view. A session must always find its table
//! as it has left it, and a reader must find the view that was committed with a row (C4, C6 to C8).

use std::cell::Cell;

use base::env::Rng;
use futures::future::LocalBoxFuture;

use super::{Workload, ask, linger, number};
use crate::session::{Failure, Rows, Session};

const DIFFERENCE: &str = "SELECT e.n - v.n FROM edition e, edition_view v";

/// The workload of temporary tables.
#[derive(Default)]
pub struct Temporary {
    next: Cell<u64>,
}

async fn use_table(session: &Session, table: &str) -> Result<(), Failure> {
    ask(session, &format!("CREATE TEMP TABLE {table} AS SELECT 1 AS n"), &[]).await?;
    linger(&session.rng, 100).await;
    let has_index = match ask(session, &format!("CREATE UNIQUE INDEX ON {table} (n)"), &[]).await {
        Ok(_) => true,
        // The next statements must agree on whether it exists.
        Err(Failure::Code(code)) if code == "40003" => {
            let indexes = format!("SELECT count(*) FROM pg_indexes WHERE tablename = '{table}'");
            number::<u64>(&ask(session, &indexes, &[]).await?)? > 0
        }
        Err(failure) => return Err(failure),
    };
    linger(&session.rng, 100).await;
    let insert = format!("INSERT INTO {table} VALUES (1), (2) ON CONFLICT DO NOTHING RETURNING n");
    let inserted = ask(session, &insert, &[]).await?.len();
    if inserted + usize::from(has_index) != 2 {
        return Err(Failure::Wrong(format!("{inserted} new rows in {table}; it has its index: {has_index}")));
    }
    // The other tables go with their sessions.
    if session.rng.below(4) > 0 {
        ask(session, &format!("DROP TABLE {table}"), &[]).await?;
    }
    Ok(())
}

fn check_difference(rows: &Rows) -> Result<(), String> {
    if number::<i64>(rows) == Ok(0) { Ok(()) } else { Err(format!("a view and its row differ by {rows:?}")) }
}

impl Workload for Temporary {
    fn tables(&self) -> Vec<String> {
        [
            "CREATE TABLE IF NOT EXISTS edition (id int PRIMARY KEY, n int)",
            "INSERT INTO edition VALUES (1, 0) ON CONFLICT DO NOTHING",
            "CREATE OR REPLACE VIEW edition_view AS SELECT 0 AS n",
        ]
        .map(str::to_owned)
        .to_vec()
    }

    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            let n = self.next.replace(self.next.get() + 1);
            match session.rng.below(8) {
                0 => {
                    let both = format!(
                        "CREATE OR REPLACE VIEW edition_view AS SELECT {n} AS n; UPDATE edition SET n = {n}"
                    );
                    ask(session, &both, &[]).await.map(drop)
                }
                1..4 => use_table(session, &format!("own_{n}")).await,
                _ => check_difference(&ask(session, DIFFERENCE, &[]).await?).map_err(Failure::Wrong),
            }
        })
    }

    fn split(&self, rng: &Rng) -> String {
        format!("ALTER TABLE edition SPLIT AT VALUES ({})", rng.below(3))
    }

    fn final_statements(&self) -> Vec<String> {
        ["UPDATE edition SET n = n", DIFFERENCE].map(str::to_owned).to_vec()
    }

    fn check(&self, answers: &[Rows]) -> Result<(), String> {
        check_difference(&answers[1])
    }
}
