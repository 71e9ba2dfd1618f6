//! The schedule of a table: it starts one job at a time, and keeps what the metrics are computed from.

use std::time::Duration;

use base::Timestamp;
use datum::{Datum, Result, Type};
use exec::job_rows::ROW_TTL_KIND;
use jobs::{Event, NewJob, Planner, Schedule, decode, encode};
use serde::{Deserialize, Serialize};

use crate::job::{Details, Summary};

/// SHOW SCHEDULES tells of a row that should have been deleted so long ago.
const OVERDUE_SHOWN: Duration = Duration::from_secs(600);

/// The stored state of a schedule.
#[derive(Default, Serialize, Deserialize)]
pub struct State {
    /// When the first row of the table expires, as it was last measured. It may lie in the future.
    pub oldest: Option<Timestamp>,
    /// The description of the schedule at that time. It changes with the options.
    pub measured_for: String,
    /// When it is measured again.
    pub measure_after: Timestamp,
    /// Until then, a node is measuring it.
    pub measuring_until: Timestamp,
    /// The cutoff of the last job that has left no row.
    complete_until: Timestamp,
    /// The error or warning of the last job.
    problem: Option<String>,
}

impl State {
    pub fn of(schedule: &Schedule) -> Result<State> {
        if schedule.state.is_empty() { Ok(State::default()) } else { decode(&schedule.state) }
    }

    pub fn store(&self, schedule: &mut Schedule, now: Timestamp) {
        let late = self.oldest.filter(|_| self.overdue(schedule, now) > OVERDUE_SHOWN).map(|oldest| {
            let time = Datum::TimestampTz(exec::to_postgres(oldest.wall));
            let time = datum::text::to_string(&time, Type::TimestampTz, datum::settings::default_settings());
            format!("a row that expired at {time} is not deleted yet")
        });
        schedule.last_error = self.problem.clone().or(late);
        schedule.state = encode(self);
    }

    /// When any node may measure [`State::oldest`].
    pub fn next_measurement(&self, schedule: &Schedule) -> Timestamp {
        let due =
            if self.measured_for == schedule.description { self.measure_after } else { Timestamp::ZERO };
        due.max(self.measuring_until)
    }

    /// How long ago the oldest row has expired.
    pub fn age(&self, now: Timestamp) -> Duration {
        self.oldest.map_or(Duration::ZERO, |oldest| between(oldest, now))
    }

    /// How long ago the first job was due that should have deleted the oldest row. That row may have been written with
    /// a time in the past, after the last job that has left none.
    pub fn overdue(&self, schedule: &Schedule, now: Timestamp) -> Duration {
        let Some(oldest) = self.oldest.filter(|oldest| *oldest < now) else { return Duration::ZERO };
        between(schedule.recurrence.next(oldest.max(self.complete_until).max(schedule.created())), now)
    }
}

/// Zero if `from` is the later one.
pub fn between(from: Timestamp, to: Timestamp) -> Duration {
    Duration::from_nanos(to.wall.saturating_sub(from.wall))
}

pub struct TtlPlanner;

impl Planner for TtlPlanner {
    fn advance(&self, schedule: &mut Schedule, event: Event<'_>, now: Timestamp) -> Result<Vec<NewJob>> {
        let Event::Ended { job, details } = event else {
            schedule.due_since = None;
            let table = schedule.id().owner().filter(|_| crate::IS_ENABLED.get() && !schedule.is_running());
            let job = table.map(|table| NewJob {
                kind: ROW_TTL_KIND,
                description: format!("delete expired rows: {}", schedule.name()),
                details: encode(&Details { table, cutoff: now }),
                protected: None,
                is_routine: true,
            });
            return Ok(job.into_iter().collect());
        };
        let mut state = State::of(schedule)?;
        let summary: Option<Summary> =
            if job.state == jobs::State::Succeeded { Some(decode(&job.result)?) } else { None };
        if summary.as_ref().is_some_and(|summary| summary.is_complete) {
            state.complete_until = decode::<Details>(details)?.cutoff;
        }
        if summary.is_none_or(|summary| summary.deleted > 0) {
            state.measure_after = now;
        }
        state.problem = job.error.as_ref().or(job.warnings.first()).map(|it| it.fields().message.clone());
        state.store(schedule, now);
        Ok(Vec::new())
    }
}
