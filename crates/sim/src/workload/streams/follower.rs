//! [`Follower`]: a client that keeps a copy of the tables, or looks after one. It outlasts the faults.

use std::time::Duration;

use base::Timestamp;
use base::env::Rng;
use change_streams::Lsn;
use tokio::time::sleep;

use super::connection::Connection;
use super::source::{Row, Source};
use crate::client::{Phase, Shared};
use crate::net::Host;
use crate::session::{Failure, Session};
use crate::time;
use crate::workload::{ask, decimal, moment_of, number};

/// The database of the source.
pub const DATABASE: &str = "holdfast";

/// A protection that is stored within this time after its timestamp holds (J5). Versions are kept for 4 s and twice
/// `--max-offset`, and a clock may be wrong.
pub const IN_TIME: Duration = Duration::from_secs(2);

pub struct Follower<'a> {
    pub name: &'static str,
    pub source: &'a Source,
    pub shared: &'a Shared,
    pub rng: Rng,
    comparison_due: Duration,
    /// A timestamp after the change that it has made when the writers had ended.
    goal: Option<Timestamp>,
}

/// A slot whose protection has come in time.
pub struct Slot {
    pub name: String,
    pub created: Lsn,
    /// The statements that begin a transaction at its snapshot.
    pub begin: String,
}

impl<'a> Follower<'a> {
    pub fn new(name: &'static str, source: &'a Source, shared: &'a Shared, rng: Rng) -> Follower<'a> {
        Follower { name, source, shared, rng, comparison_due: Duration::ZERO, goal: None }
    }

    /// A follower disturbs its stream only so long. After that the stream must recover by itself.
    pub fn has_faults(&self) -> bool {
        self.shared.phase.get() == Phase::Faults
    }

    /// A random time in the future, which is less than so many milliseconds away.
    pub fn within(&self, millis: u64) -> Duration {
        time::now() + Duration::from_millis(self.rng.below(millis))
    }

    pub fn any_node(&self) -> Host {
        self.rng.below(self.shared.nodes as u64) as usize
    }

    pub async fn session(&self, database: &str) -> Result<Session, Failure> {
        let (network, journal) = (&self.shared.network, self.shared.journal.clone());
        let session =
            Session::connect(self.name, network, self.any_node(), database, self.rng.child(), journal);
        session.await.ok_or(Failure::Silence)
    }

    pub async fn wait_for_tables(&self) {
        while self.shared.phase.get() == Phase::Setup {
            sleep(5 * time::TICK).await;
        }
    }

    /// Repeats DDL until it succeeds, or says that its object exists.
    pub async fn create(&self, database: &str, sql: &str) -> Result<(), Failure> {
        const EXISTS: [&str; 2] = ["42710", "42P04"];
        insist(async || match ask(&self.session(database).await?, sql, &EXISTS).await {
            Err(Failure::Code(code)) if EXISTS.contains(&code.as_str()) => Ok(()),
            end => end.map(drop),
        })
        .await
    }

    /// Creates the publications.
    pub async fn publish(&self) -> Result<(), Failure> {
        let schema = self.source.schema;
        let sql = format!(
            "ALTER TABLE {schema}.accounts REPLICA IDENTITY FULL; \
             CREATE PUBLICATION {schema} FOR TABLE {schema}.accounts, {schema}.items; \
             CREATE PUBLICATION {schema}_log FOR TABLE {schema}.log"
        );
        self.wait_for_tables().await;
        self.create(DATABASE, &sql).await
    }

    /// Each attempt has another name, because a command that got no answer may still take effect.
    pub async fn create_slot(&self, exports: bool) -> Result<Slot, Failure> {
        let (action, mut attempts) = (if exports { "export" } else { "nothing" }, 0_u32);
        let patience = 2 * self.shared.max_offset + IN_TIME;
        insist(async || {
            if attempts > 0 {
                // It would hold back garbage collection. Whether it exists is not known.
                let command = format!("DROP_REPLICATION_SLOT {}_{attempts}", self.name);
                drop(Connection::open(self).await?.command(&command, IN_TIME).await);
            }
            let mut connection = Connection::open(self).await?;
            attempts += 1;
            let name = format!("{}_{attempts}", self.name);
            let command = format!("CREATE_REPLICATION_SLOT {name} LOGICAL pgoutput (SNAPSHOT '{action}')");
            let row = connection.command(&command, patience).await?;
            let created =
                Lsn::parse(&row[1]).map_err(|_| Failure::Wrong(format!("expected a slot, not {row:?}")))?;
            let begin = match exports {
                true => {
                    format!("BEGIN ISOLATION LEVEL REPEATABLE READ; SET TRANSACTION SNAPSHOT '{}'", row[2])
                }
                false => begin_at(created.snapshot()),
            };
            Ok(Slot { name, created, begin })
        })
        .await
    }

    pub fn wants_comparison(&self) -> bool {
        self.comparison_due <= time::now()
    }

    /// Compares sorted rows with those that the tables had at a timestamp. Returns whether the follower has reached its
    /// goal, and so has nothing more to do.
    pub async fn compare(&mut self, copy: &[Row], tables: &[&str], at: Timestamp) -> Result<bool, Failure> {
        let comparing = async {
            let session = self.session(DATABASE).await?;
            let rows = self.source.read(&session, &begin_at(at), tables).await?;
            if let Some(place) =
                (0..rows.len().max(copy.len())).find(|place| rows.get(*place) != copy.get(*place))
            {
                let (at, copied, read) = (decimal(at), copy.get(place), rows.get(place));
                return Err(Failure::Wrong(format!(
                    "at {at} the copy has {copied:?} where the tables have {read:?}"
                )));
            }
            base::sometimes!("the copy of a change stream was compared with a historical read");
            if self.goal.is_none() && self.source.is_quiet.get() {
                ask(&session, &self.source.transfer(0, 1), &[]).await?;
                let now: String = number(&session.ask("SELECT cluster_logical_timestamp()").await?)?;
                self.goal = Some(moment_of(&now)?);
            }
            Ok(self.goal.is_some_and(|goal| goal <= at))
        };
        let has_reached_goal = tolerated(comparing.await)? == Some(true);
        self.comparison_due = self.within(if self.has_faults() { 5_000 } else { 1_000 });
        Ok(has_reached_goal)
    }
}

fn begin_at(at: Timestamp) -> String {
    format!("BEGIN AS OF SYSTEM TIME {}", decimal(at))
}

/// `None` for each failure but a wrong result.
pub fn tolerated<T>(end: Result<T, Failure>) -> Result<Option<T>, Failure> {
    match end {
        Err(wrong @ Failure::Wrong(_)) => Err(wrong),
        end => Ok(end.ok()),
    }
}

/// Repeats an attempt until it succeeds, or has a wrong result.
pub async fn insist<T>(mut attempt: impl AsyncFnMut() -> Result<T, Failure>) -> Result<T, Failure> {
    loop {
        if let Some(done) = tolerated(attempt().await)? {
            return Ok(done);
        }
        sleep(100 * time::TICK).await;
    }
}

/// Whether faults explain an error of replication. It begins with its SQLSTATE.
pub fn is_explained(error: &str) -> bool {
    let codes = ["080", "40", "53", "55006", "55P03", "57", "58030", "72000"];
    // It comes from a node with a bad clock.
    let is_ahead = error.contains("is ahead of the present position");
    codes.iter().any(|code| error.starts_with(code)) || is_ahead
}
