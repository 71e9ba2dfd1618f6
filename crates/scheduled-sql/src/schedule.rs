//! The schedule of a database: it starts one launcher at a time, and is due when that has asked for the next.

use std::time::Duration;

use base::Timestamp;
use datum::Result;
use exec::job_rows::CRON_KIND;
use jobs::{Event, NewJob, Planner, Schedule, decode, encode};
use serde::{Deserialize, Serialize};

/// The time between a launcher that has failed and the next one.
const PAUSE_AFTER_FAILURE: Duration = Duration::from_secs(10);

/// The stored details of a launcher.
#[derive(Serialize, Deserialize)]
pub struct Details {
    /// The id of the extension.
    pub extension: u32,
    /// [`Schedule::owner_changes`] at its creation.
    pub changes: u64,
}

/// The stored result of a launcher.
#[derive(Serialize, Deserialize)]
pub struct Summary {
    /// It has read the entries after so many changes.
    pub changes: u64,
    /// When the first of them is due.
    pub next_due: Option<Timestamp>,
}

pub struct CronPlanner;

impl Planner for CronPlanner {
    fn advance(&self, schedule: &mut Schedule, event: Event<'_>, now: Timestamp) -> Result<Vec<NewJob>> {
        let Event::Ended { job, .. } = event else {
            schedule.due_since = None;
            let extension = schedule.id().owner().filter(|_| !schedule.is_running());
            let launcher = extension.map(|extension| NewJob {
                kind: CRON_KIND,
                description: schedule.description.clone(),
                details: encode(&Details { extension, changes: schedule.owner_changes() }),
                protected: None,
                is_routine: true,
            });
            return Ok(launcher.into_iter().collect());
        };
        match job.state {
            jobs::State::Succeeded => {
                let Summary { changes, next_due } = decode(&job.result)?;
                // CR6: a change that it has not seen found it running, and started no other launcher.
                let due = if changes < schedule.owner_changes() { Some(now) } else { next_due };
                schedule.run_by(due.unwrap_or(Timestamp::MAX));
            }
            jobs::State::Canceled => schedule.run_by(now),
            _ => {
                schedule.last_error = job.error.as_ref().map(|error| error.fields().message.clone());
                schedule.run_by(now.add(PAUSE_AFTER_FAILURE));
            }
        }
        Ok(Vec::new())
    }
}
