//! What a restore or a copy does for the extension pg_cron: its jobs become inactive (CR5).
//!
//! Rows are copied as they are. So this only changes the number that `cron.copies()` returns. No row of `cron.job_name`
//! has the new number, so no job runs before `cron.follow_names()` has deactivated them all.

use std::sync::Arc;

use catalog::Descriptor;
use catalog::cron::COPIES;
use datum::Error;

use super::{Restore, Restored, warning};

pub(super) fn settle(restore: &Restore<'_>, restored: &mut Restored, warnings: &mut Vec<Error>) {
    let backup = restore.backup();
    for (id, new) in restored {
        let Some(extension) = backup.extension_of(*id) else { continue };
        let Descriptor::Routine(routine) = new else { continue };
        if routine.name != COPIES {
            continue;
        }
        let copies = routine.body.rsplit(' ').next().and_then(|number| number.parse::<u32>().ok());
        Arc::make_mut(routine).body = format!("SELECT {}", copies.unwrap_or(0).wrapping_add(1));
        let database = backup.database_by_id(extension.database).map_or("", |it| it.name.as_str());
        warnings.push(
            warning(format!("the jobs of pg_cron from database \"{database}\" are not active"))
                .hint("SELECT cron.alter_job(jobid, active => true) FROM cron.job activates them."),
        );
    }
}
