//! `holdfast standby switch`: makes a standby the primary, and the primary its standby.
//!
//! ```text
//!   old:  primary ── DEMOTE ──► demoted ─────────────────────► replaced ── FOLLOW ──► following
//!   new:  following ────────────────────── PROMOTE ──► primary
//! ```
//! The command is only a client, and keeps no state: `holdfast_standby` of both clusters says which step is next. So it
//! can be stopped at any time, and run again from any machine. The clusters themselves ensure that at most one of them
//! takes writes (SB5, SB6). The checks before the first step only spare the writers a pause that leads nowhere.

use std::pin::pin;
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use clap::{Args, Subcommand};
use tokio::time::{Instant, sleep, timeout};
use tokio_postgres::{Client, SimpleQueryMessage};

use crate::options::WrongOption;
use crate::sql::connect::{Target, connect};

/// The standby must reach the start of the command within this time.
const CATCHES_UP_WITHIN: Duration = Duration::from_secs(30);
const POLL_EVERY: Duration = Duration::from_millis(100);
/// A promotion that takes longer gets a warning.
const WARN_AFTER: Duration = Duration::from_secs(10);

const STATUS: &str = "SELECT state, cluster_id, source_cluster_id, cluster_version, delay > interval '0', \
                      coalesce(difference, error) FROM pg_catalog.holdfast_standby";

/// Commands for a primary and its standby.
#[derive(Subcommand, Debug)]
pub enum StandbyCommand {
    /// Make the standby the primary, and the primary its standby, without a loss.
    ///
    /// Writers pause for some seconds, and must connect again. If the command is interrupted, run it again.
    Switch(SwitchOptions),
}

/// Options of `switch`.
#[derive(Args)]
pub struct SwitchOptions {
    /// The PostgreSQL URL of the present primary, as a superuser.
    #[arg(env = "HOLDFAST_STANDBY_OLD", hide_env_values = true)]
    old: String,
    /// The PostgreSQL URL of its standby, as a superuser.
    #[arg(env = "HOLDFAST_STANDBY_NEW", hide_env_values = true)]
    new: String,
    /// Where the new primary writes its backups, and the old one reads them, such as external://east.
    #[arg(long, env = "HOLDFAST_STANDBY_INTO", hide_env_values = true, value_name = "URL")]
    into: String,
}

impl std::fmt::Debug for SwitchOptions {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SwitchOptions").finish_non_exhaustive()
    }
}

/// Runs the command.
pub fn run(StandbyCommand::Switch(options): StandbyCommand) -> Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async {
        let (old, new) =
            (Site::connect("OLD", &options.old).await?, Site::connect("NEW", &options.new).await?);
        Switch { old, new, into: literal(&options.into) }.run().await
    })
}

struct Switch {
    old: Site,
    new: Site,
    /// As a literal. It may have keys.
    into: String,
}

/// What is left to do, beginning with this.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Step {
    Demote,
    Promote,
    Follow,
    Nothing,
}

impl Switch {
    async fn run(&self) -> Result<()> {
        let (old, new) = (self.old.status().await?, self.new.status().await?);
        let first = first_step(&old, &new)?;
        if first == Step::Demote {
            self.check(&old, &new).await.context("nothing was changed")?;
        }
        if first == Step::Promote && old.state == "demoted" {
            // The first attempt may have ended before it told the store.
            self.old.run("ALTER CLUSTER DEMOTE").await.context("run the command again")?;
        }
        if first <= Step::Promote {
            // Also at a demoted cluster, because an interrupted demotion has no moment yet.
            let demoted = self.old.rows("ALTER CLUSTER DEMOTE").await;
            let [_, _, demoted_at] =
                only(demoted.context("perhaps OLD takes no writes: run the command again")?)?;
            base::outln!("OLD takes no writes since {demoted_at}");
            self.promote(&demoted_at).await.context(
                "perhaps neither cluster takes writes: run the command again, or ALTER CLUSTER PROMOTE in OLD to undo it",
            )?;
            base::outln!("NEW has all commits, and takes writes");
        }
        if first <= Step::Follow {
            self.follow().await.context("NEW is the primary, but OLD does not follow it")?;
        }
        base::outln!("NEW is the primary, and OLD follows it");
        Ok(())
    }

    async fn check(&self, old: &Status, new: &Status) -> Result<()> {
        ensure!(
            old.version == new.version,
            "OLD has cluster version {}, and NEW has {}: finish the upgrade first",
            old.version,
            new.version
        );
        ensure!(!new.has_delay, "NEW has a delay: remove it with ALTER CLUSTER FOLLOW");
        let slots =
            self.old.rows::<1>("SELECT slot_name FROM pg_catalog.pg_replication_slots ORDER BY 1").await?;
        ensure!(
            slots.is_empty(),
            "a standby can have no replication slots: drop {} in OLD",
            slots.as_flattened().join(", ")
        );
        for site in [&self.old, &self.new] {
            site.run(&format!("SHOW BACKUPS IN {}", self.into)).await.context("--into cannot be read")?;
        }
        // So the writers do not wait for a backlog.
        let [now] = only(self.old.rows("SELECT pg_catalog.now()").await?)?;
        let reached =
            format!("SELECT state FROM pg_catalog.holdfast_standby WHERE source_time >= {}", literal(&now));
        let deadline = Instant::now() + CATCHES_UP_WITHIN;
        while self.new.rows::<1>(&reached).await?.is_empty() && Instant::now() < deadline {
            sleep(POLL_EVERY).await;
        }
        let problem = self.new.status().await?.problem;
        ensure!(problem.is_empty(), "NEW reports: {problem}");
        let has_caught_up = !self.new.rows::<1>(&reached).await?.is_empty();
        ensure!(
            has_caught_up,
            "NEW has not caught up within {} s: see its lag, and SHOW SCHEDULES in OLD",
            CATCHES_UP_WITHIN.as_secs()
        );
        Ok(())
    }

    /// It has no deadline, because the promotion would go on. But the operator must know that the writers wait.
    async fn promote(&self, demoted_at: &str) -> Result<()> {
        let statement =
            format!("ALTER CLUSTER PROMOTE INTO {} WITH demoted_at = {}", self.into, literal(demoted_at));
        // It would warn that the schedules of row TTL are paused, which the next step resumes.
        self.new.run("SET client_min_messages = error").await?;
        let mut promoting = pin!(self.new.run(&statement));
        if let Ok(result) = timeout(WARN_AFTER, &mut promoting).await {
            return result;
        }
        base::errln!(
            "NEW still waits for the last backup of OLD, and neither cluster takes writes. ALTER CLUSTER PROMOTE in OLD \
             undoes the switch. If OLD is lost, fail over with ALTER CLUSTER PROMOTE INTO in NEW."
        );
        promoting.await
    }

    /// A promotion pauses the schedules of row TTL, because no backup says which ones were paused. The old primary does.
    async fn follow(&self) -> Result<()> {
        let with_status = |status: &str| {
            format!("SELECT id, label FROM pg_catalog.holdfast_schedules WHERE schedule_status = '{status}'")
        };
        let active = self.old.rows::<2>(&with_status("ACTIVE")).await?;
        let of_backups = self.new.rows::<1>("SHOW SCHEDULES FOR BACKUP").await?;
        for schedule in self.new.rows::<2>(&with_status("PAUSED")).await? {
            let [id, _] = &schedule;
            if active.contains(&schedule) && !of_backups.as_flattened().contains(id) {
                self.new.run(&format!("RESUME SCHEDULE {}", id.parse::<i64>()?)).await?;
            }
        }
        self.old.run(&format!("ALTER CLUSTER FOLLOW {}", self.into)).await
    }
}

fn first_step(old: &Status, new: &Status) -> Result<Step> {
    ensure!(old.cluster != new.cluster, "OLD and NEW are the same cluster");
    let (new_is_of_old, old_is_of_new) = (new.source == old.cluster, old.source == new.cluster);
    Ok(match (old.state.as_str(), new.state.as_str()) {
        ("primary", "following") if new_is_of_old => Step::Demote,
        ("demoted" | "replaced", "following" | "promoting") if new_is_of_old => Step::Promote,
        ("demoted" | "replaced", "primary") if new_is_of_old => Step::Follow,
        ("following", "primary") if old_is_of_new => Step::Nothing,
        (_, "following" | "promoting") if !new_is_of_old => bail!("NEW is the standby of another cluster"),
        (old, new) => {
            bail!("OLD must be a primary, and NEW must follow it, but their states are `{old}` and `{new}`")
        }
    })
}

/// The row of `holdfast_standby`. NULL is an empty text.
#[derive(Default)]
struct Status {
    state: String,
    cluster: String,
    source: String,
    version: String,
    has_delay: bool,
    problem: String,
}

/// A session in one of the two clusters.
struct Site {
    name: &'static str,
    client: Client,
}

impl Site {
    async fn connect(name: &'static str, url: &str) -> Result<Site> {
        // The driver's error could show a part of the password, and an empty URL would mean the local node.
        if !import::Url::parse(url).is_ok_and(|url| !import::place(&url.config).is_empty()) {
            return Err(WrongOption(format!(
                "{name} must be a URL such as postgres://root@host:5433/holdfast"
            ))
            .into());
        }
        let client = connect(Target::of_url(url)).await.context(name)?.client;
        let site = Site { name, client };
        // Times are passed from one cluster to the other as text.
        site.run("SET statement_timeout = 0; SET DateStyle = ISO; SET TimeZone = 'UTC'").await?;
        let [is_superuser] = only(site.rows("SHOW is_superuser").await?)?;
        ensure!(is_superuser == "on", "{name} must name a superuser");
        Ok(site)
    }

    async fn status(&self) -> Result<Status> {
        let [state, cluster, source, version, has_delay, problem] = only(self.rows(STATUS).await?)?;
        Ok(Status { state, cluster, source, version, has_delay: has_delay == "t", problem })
    }

    async fn run(&self, statement: &str) -> Result<()> {
        self.rows::<0>(statement).await.map(drop)
    }

    /// The first `N` columns. No error repeats the statement, which may have keys.
    async fn rows<const N: usize>(&self, statement: &str) -> Result<Vec<[String; N]>> {
        let answer = self.client.simple_query(statement).await.map_err(|error| match error.as_db_error() {
            Some(sent) => {
                let hint = sent.hint().map(|hint| format!(". {hint}")).unwrap_or_default();
                anyhow!("{}{hint} (SQLSTATE {})", sent.message(), sent.code().code())
            }
            None => anyhow!(error),
        });
        let mut rows = Vec::new();
        for message in answer.with_context(|| format!("in {}", self.name))? {
            if let SimpleQueryMessage::Row(row) = message {
                ensure!(row.len() >= N, "{} has sent a row with {} columns", self.name, row.len());
                rows.push(std::array::from_fn(|at: usize| row.get(at).unwrap_or_default().to_owned()));
            }
        }
        Ok(rows)
    }
}

fn only<const N: usize>(rows: Vec<[String; N]>) -> Result<[String; N]> {
    rows.into_iter().next().context("a cluster has answered without a row")
}

/// A string constant, whatever `standard_conforming_strings` is.
fn literal(text: &str) -> String {
    format!("E'{}'", text.replace('\\', "\\\\").replace('\'', "''"))
}

#[cfg(test)]
mod tests {
    use super::{Status, Step, first_step};

    fn step(old: [&str; 2], new: [&str; 2]) -> Option<Step> {
        let status = |cluster: &str, [state, source]: [&str; 2]| Status {
            state: state.to_owned(),
            cluster: cluster.to_owned(),
            source: source.to_owned(),
            ..Status::default()
        };
        first_step(&status("old", old), &status("new", new)).ok()
    }

    #[test]
    fn an_interrupted_switch_goes_on_with_its_next_step() {
        assert_eq!(step(["primary", ""], ["following", "old"]), Some(Step::Demote));
        assert_eq!(step(["demoted", ""], ["following", "old"]), Some(Step::Promote));
        assert_eq!(step(["replaced", "new"], ["promoting", "old"]), Some(Step::Promote));
        assert_eq!(step(["demoted", ""], ["primary", "old"]), Some(Step::Follow));
        assert_eq!(step(["following", "new"], ["primary", "old"]), Some(Step::Nothing));
    }

    #[test]
    fn no_primary_is_demoted_for_a_cluster_that_cannot_replace_it() {
        for new in [
            ["following", "third"],
            ["loading", "old"],
            ["promoting", "old"],
            ["primary", "old"],
            ["primary", ""],
        ] {
            assert_eq!(step(["primary", ""], new), None, "{new:?}");
        }
        assert_eq!(step(["following", "third"], ["primary", "old"]), None);
    }
}
