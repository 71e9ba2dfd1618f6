//! [`Change`]: the transactions in which a client changes the schema of a table.

use std::cell::Cell;
use std::time::Duration;

use tokio::time::sleep;

use super::table::Table;
use super::{ask, judged, linger, statements};
use crate::net::Host;
use crate::session::{Failure, Outcome, Session};
use crate::time;

/// How long the client waits for a statement.
const PATIENCE: Duration = Duration::from_secs(20);
/// The primary key may have been dropped, and a job may finish an earlier statement at any time.
const EXPLAINED: &[&str] = &["42P01", "42704", "42P07"];
/// The statement of a job that goes on at another node fails with this.
const ADMIN_SHUTDOWN: &str = "57P01";
/// A block at a node that is cut off stays open until so many writes have got in, or for so long.
const INTRUDERS: u64 = 6;
const CUT_OFF_MAX: Duration = Duration::from_secs(10);
/// How often it then asks whether its node is back.
const LOOKS_MAX: u32 = 4;

pub struct Change<'a> {
    /// A session of its own, because its settings would make the DDL of other workloads slow.
    pub session: Session,
    /// The client's ordinary session, at the same node.
    ordinary: &'a Session,
    table: &'a Table,
    /// See [`crate::workload::Workload::target`].
    target: &'a Cell<Option<Host>>,
}

impl<'a> Change<'a> {
    pub async fn open(
        ordinary: &'a Session,
        table: &'a Table,
        target: &'a Cell<Option<Host>>,
    ) -> Result<Change<'a>, Failure> {
        let session = ordinary.open_database("holdfast").await.ok_or(Failure::Silence)?.patient(PATIENCE);
        ask(&session, "SET schema_change_online_rows = 0; SET schema_change_batch_rows = 2", &[]).await?;
        Ok(Change { session, ordinary, table, target })
    }

    pub async fn vary_settings(&self) -> Result<(), Failure> {
        let rng = &self.session.rng;
        let setting = match rng.below(10) {
            0 => format!("statement_timeout = {}", 200 + rng.below(2_000)),
            1 => format!("schema_change_max_pause = {}", 20 + rng.below(200)),
            2 => "default_transaction_isolation = 'read committed'".to_owned(),
            // Then each round has one batch.
            3..6 => "schema_change_batch_rows = 100".to_owned(),
            _ => return Ok(()),
        };
        self.run(&[format!("SET {setting}")]).await
    }

    /// Statements that are transactions of their own.
    pub async fn alone(&self) -> Result<(), Failure> {
        self.run(&statements::any_alone(self.table, &self.session.rng)).await
    }

    /// Moves the table into other shards, or out of them.
    pub async fn distribute(&self) -> Result<(), Failure> {
        let (name, rng) = (self.table.name, &self.session.rng);
        let count = 1 + rng.below(5);
        let sql = match rng.below(5) {
            0 => format!("SELECT undistribute_table('{name}')"),
            1 | 2 => format!("SELECT create_distributed_table('{name}', 'k', shard_count => {count})"),
            _ => format!("ALTER TABLE {name} SET (distribution_column = k, shard_count = {count})"),
        };
        ask(&self.session, &sql, &["55000"]).await.map(drop)
    }

    /// A single statement whose outcome is checked later.
    pub async fn mark(&self) -> Result<(), Failure> {
        let (name, number) = (self.table.name, self.table.marks.begin());
        let end = self.run(&[format!("ALTER TABLE {name} ALTER COLUMN mark TYPE int USING {number}")]).await;
        if !matches!(&end, Err(Failure::Code(code)) if code == ADMIN_SHUTDOWN) {
            self.table.marks.end(number, Outcome::of(&end));
        }
        end
    }

    /// A block with two changes. The first one may be taken back.
    pub async fn chain(&self) -> Result<(), Failure> {
        let rng = &self.session.rng;
        let mut all = statements::any(self.table, rng);
        if rng.below(3) == 0 {
            all.insert(0, "SAVEPOINT s".to_owned());
            all.push("ROLLBACK TO s".to_owned());
        }
        all.extend(statements::any(self.table, rng));
        self.block(&all, rng.below(4) == 0).await.1
    }

    /// A block whose outcome is checked later.
    pub async fn migration(&self) -> Result<(), Failure> {
        let (rng, number) = (&self.session.rng, self.table.migrations.begin());
        let mut all = if rng.below(3) == 0 { statements::any(self.table, rng) } else { Vec::new() };
        all.extend(statements::migration(self.table, number));
        let (outcome, done) = self.block(&all, rng.below(4) == 0).await;
        self.table.migrations.end(number, outcome);
        done
    }

    /// Builds an index while the entries of one that was never published still exist (S6).
    pub async fn index_after_rollback(&self) -> Result<(), Failure> {
        let undone = format!("CREATE INDEX ON {} (n, u)", self.table.name);
        let index = statements::unique_index(self.table);
        if self.session.rng.below(2) == 0 {
            self.run(&[format!("BEGIN; {undone}; ROLLBACK")]).await?;
            return self.run(&index).await;
        }
        let mut all = vec![format!("SAVEPOINT s; {undone}; ROLLBACK TO s")];
        all.extend(index);
        self.block(&all, false).await.1
    }

    /// A block that goes on after the last round of a rewrite (S5, S7).
    pub async fn rewrite_and_use(&self) -> Result<(), Failure> {
        self.block(&[statements::change_of_type(self.table, &self.session.rng)], true).await.1
    }

    async fn run(&self, all: &[String]) -> Result<(), Failure> {
        for sql in all {
            ask(&self.session, sql, EXPLAINED).await?;
        }
        Ok(())
    }

    async fn block(&self, all: &[String], uses_rows: bool) -> (Outcome, Result<(), Failure>) {
        let work = async || {
            self.run(all).await?;
            if uses_rows { self.use_rows().await } else { Ok(()) }
        };
        let (outcome, done) = self.session.transact(work).await;
        (outcome, judged(done, &format!("the commit of {}", all.join("; ")), EXPLAINED))
    }

    /// Uses the rows of the builds, and lets time pass. If the node is cut off meanwhile, the others open their gates. Then only the
    /// barrier keeps the block from committing without the writes that get in.
    async fn use_rows(&self) -> Result<(), Failure> {
        let (name, rng) = (self.table.name, &self.session.rng);
        let sql = match rng.below(2) {
            0 => format!("SELECT n FROM {name} WHERE k = 0"),
            _ => format!("UPDATE {name} SET n = n WHERE k = 0"),
        };
        self.run(&[sql]).await?;
        self.target.set(Some(self.session.node()));
        sleep(10 * time::TICK).await;
        linger(rng, 300).await;
        let (until, enough) = (time::now() + CUT_OFF_MAX, self.table.acknowledged() + INTRUDERS);
        while self.session.is_cut_off() && self.table.acknowledged() < enough && time::now() < until {
            sleep(100 * time::TICK).await;
        }
        self.target.set(None);
        for _ in 0..LOOKS_MAX {
            if self.ordinary.ask("SELECT count(*) FROM guardians").await.is_ok() {
                break;
            }
        }
        Ok(())
    }
}
