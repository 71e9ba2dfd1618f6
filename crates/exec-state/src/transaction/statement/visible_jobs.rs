//! The jobs, the schedules and the state of a standby that the role of a statement may see.

use ::jobs::{JobStatus, ScheduleStatus};
use catalog::system;

use super::StatementSession;
use crate::basics::error::from_txn;
use crate::observation::observer::{hide_schedule_values, hide_values, sees_work_of};
use crate::services::job_rows::{self, Row};

impl StatementSession {
    /// Whether the current user sees the jobs and schedules of a role.
    pub fn sees_work_of(&self, role: &str) -> bool {
        sees_work_of(&self.rights, &self.catalog.snapshot, role)
    }

    /// Takes out of a job what the current user may not see.
    pub fn hide_values(&self, job: &mut JobStatus) {
        hide_values(job, &self.rights, &self.catalog.snapshot);
    }

    /// The schedules that the current user sees.
    pub async fn schedules(&self) -> datum::Result<Vec<ScheduleStatus>> {
        let mut all = self.node.durable_jobs.schedules().await.map_err(|error| from_txn(&error))?;
        all.retain(|schedule| self.sees_work_of(&schedule.user));
        for schedule in &mut all {
            hide_schedule_values(schedule, &self.rights, &self.catalog.snapshot);
        }
        Ok(all)
    }

    /// The row of holdfast_standby, if the current user sees it.
    pub(super) async fn standby_row(&self) -> datum::Result<Option<Row>> {
        let (node, user) = (&self.node, &self.rights.user);
        let Some(backups) = node.backups().ok().filter(|_| user.has_role(system::READ_ALL_STATS)) else {
            return Ok(None);
        };
        let mut status = backups.standby().await?;
        if !user.unrestricted {
            status.difference = status.difference.map(|_| "only superusers see what differs".to_owned());
        }
        Ok(Some(job_rows::standby(&status, node.version.get(), node.env.clock().wall())))
    }
}
