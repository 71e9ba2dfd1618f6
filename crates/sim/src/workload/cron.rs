//! Jobs of pg_cron add a row each second, while clients change them and cancel their launcher.
//!
//! Each run stores how `cron.job_run_details` shows it just before its commit. That must be `running`: the next run of a
//! job (CR3) and the next launcher (CR4) mark it as failed. So no clock matters.
//!
//! The extension is created beside the clients, because a cluster may get its version only during the faults.

use std::cell::Cell;
use std::time::Duration;

use base::env::Rng;
use futures::future::LocalBoxFuture;

use super::{Workload, number};
use crate::client::Shared;
use crate::session::{Failure, Rows, Session};

const JOBS: u64 = 3;
/// The time for a statement of the installation. CREATE EXTENSION runs a long script.
const PATIENCE: Duration = Duration::from_secs(20);
/// Restored and copied databases have launchers and schedules of their own.
const LAUNCHERS: &str = "SELECT job_id FROM holdfast_jobs WHERE kind = 'scheduled sql' AND ended IS NULL \
                         AND description LIKE '% of database holdfast'";
/// A row if no launcher runs or is due. It is then hours until midnight, and no clock is wrong by minutes.
const IDLE_SCHEDULE: &str = "SELECT id FROM holdfast_schedules WHERE label LIKE 'pg_cron: holdfast [%' \
                             AND jobsrunning = 0 AND next_run > now() + interval '30 minutes'";
const WRONG_TICKS: &str = "SELECT runid, job, count(*), min(status) FROM cron_ticks GROUP BY 1, 2 \
                           HAVING count(*) > 1 OR min(status) <> 'running' OR job = 'rolled back' ORDER BY 1";

/// The workload of scheduled SQL.
#[derive(Default)]
pub struct Cron {
    stage: Cell<Stage>,
}

/// What the workload has achieved.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Stage {
    #[default]
    Begun,
    /// The extension exists.
    Created,
    /// The launcher that this has started has ended, so only a change of the jobs can start the next.
    Idle,
    /// There is a job, and the clients may change it.
    Scheduled,
    /// The job that is scheduled after all faults has run.
    GoneOn,
}

impl Cron {
    /// Tries to reach the next stage, up to [`Stage::Scheduled`].
    async fn install(&self, session: &Session) -> Result<(), Failure> {
        match self.stage.get() {
            Stage::Begun => {
                session.ask("CREATE EXTENSION IF NOT EXISTS pg_cron").await?;
                self.stage.set(Stage::Created);
            }
            Stage::Created => {
                if !session.ask(IDLE_SCHEDULE).await?.is_empty() {
                    self.stage.set(Stage::Idle);
                }
            }
            Stage::Idle => {
                session.ask(&schedule("job 0", 1_500)).await?;
                if !session.ask(IDLE_SCHEDULE).await?.is_empty() {
                    let what = "a job of each second was scheduled, but no launcher runs or is due (CR6)";
                    return Err(Failure::Wrong(what.to_owned()));
                }
                self.stage.set(Stage::Scheduled);
            }
            Stage::Scheduled | Stage::GoneOn => {}
        }
        Ok(())
    }
}

/// The statement that schedules a job, whose runs take so many milliseconds.
fn schedule(name: &str, millis: u64) -> String {
    format!(
        "SELECT cron.schedule('{name}', '1 seconds', $$SELECT pg_sleep({millis} / 1000.0); \
         INSERT INTO cron_ticks SELECT runid, '{name}', status FROM cron.job_run_details \
         WHERE job_pid = pg_backend_pid() ORDER BY runid DESC LIMIT 1$$)"
    )
}

fn check_ticks(wrong: &Rows) -> Result<(), String> {
    match wrong.first() {
        None => Ok(()),
        Some(row) => Err(format!("a run has committed that must not (run, job, rows, status): {row:?}")),
    }
}

impl Workload for Cron {
    fn tables(&self) -> Vec<String> {
        vec!["CREATE TABLE IF NOT EXISTS cron_ticks (runid bigint, job text, status text)".to_owned()]
    }

    fn follow<'a>(&'a self, shared: &'a Shared, rng: Rng) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            while self.stage.get() < Stage::Scheduled {
                tokio::time::sleep(Duration::from_millis(100)).await;
                let node = rng.below(shared.nodes as u64) as usize;
                let opening =
                    Session::open("installer", &shared.network, node, rng.child(), shared.journal.clone());
                let Some(session) = opening.await else { continue };
                if let Err(wrong @ Failure::Wrong(_)) = self.install(&session.patient(PATIENCE)).await {
                    return Err(wrong);
                }
            }
            Ok(())
        })
    }

    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            super::linger(&session.rng, 200).await;
            if self.stage.get() < Stage::Scheduled {
                return Ok(());
            }
            let name = format!("job {}", session.rng.below(JOBS));
            let statement = match session.rng.below(100) {
                0..4 => schedule(&name, session.rng.below(2_500)),
                4 => format!("SELECT cron.unschedule(jobid) FROM cron.job WHERE jobname = '{name}'"),
                5 => format!("BEGIN; {}; SELECT pg_sleep(1.5); ROLLBACK", schedule("rolled back", 0)),
                6 => match session.ask(LAUNCHERS).await?.first() {
                    Some(launcher) => format!("CANCEL JOB {}", launcher[0]),
                    None => return Ok(()),
                },
                _ => return check_ticks(&session.ask(WRONG_TICKS).await?).map_err(Failure::Wrong),
            };
            session.ask(&statement).await.map(drop)
        })
    }

    fn split(&self, rng: &Rng) -> String {
        format!("ALTER TABLE cron.job_run_details SPLIT AT VALUES ({})", rng.below(100))
    }

    fn final_statements(&self) -> Vec<String> {
        vec!["DELETE FROM cron_ticks WHERE runid < 0".to_owned(), WRONG_TICKS.to_owned()]
    }

    fn check(&self, answers: &[Rows]) -> Result<(), String> {
        check_ticks(&answers[1])
    }

    /// CR6: a new job runs, and without jobs the launcher ends and leaves no run open.
    fn finish<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<Option<String>, Failure>> {
        Box::pin(async move {
            if self.stage.get() < Stage::Scheduled {
                return Ok(Some(
                    "the extension, the end of its first launcher, and the first job".to_owned(),
                ));
            }
            if self.stage.get() < Stage::GoneOn {
                session.ask(&schedule("last", 0)).await?;
                let runs: u64 =
                    number(&session.ask("SELECT count(*) FROM cron_ticks WHERE job = 'last'").await?)?;
                if runs == 0 {
                    return Ok(Some("a run of the last job".to_owned()));
                }
                self.stage.set(Stage::GoneOn);
            }
            session.ask("SELECT cron.unschedule(jobid) FROM cron.job").await?;
            let open: u64 = number(
                &session.ask("SELECT count(*) FROM cron.job_run_details WHERE end_time IS NULL").await?,
            )?;
            if open > 0 || !session.ask(LAUNCHERS).await?.is_empty() {
                return Ok(Some(format!("the end of the launcher, and of {open} runs")));
            }
            check_ticks(&session.ask(WRONG_TICKS).await?).map_err(Failure::Wrong)?;
            Ok(None)
        })
    }
}
