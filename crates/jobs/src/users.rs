//! Jobs and schedules store the name of their role, so they change in the transaction that changes a name (J8).

use base::Timestamp;
use proto::BoxFuture;
use txn::Transaction;

use crate::records::{self, Job, Schedule, encode};
use crate::{Jobs, keys};

impl Jobs {
    /// Gives jobs and schedules other users. `renamed` gets the user of each and the time of its creation, and returns
    /// `None` for those that stay. Call [`Jobs::announce`] after the commit.
    ///
    /// Other transactions find the records, and `txn` locks those that it changes. So it conflicts with no running job.
    pub fn rename_users<'a>(
        &'a self,
        txn: &'a mut Transaction,
        renamed: &'a (dyn Fn(&str, Timestamp) -> Option<String> + Send + Sync),
    ) -> BoxFuture<'a, txn::Result<()>> {
        Box::pin(async move {
            // Schedules come first: once they are locked, they start no job that the list below would lack.
            for seen in self.read_schedules().await? {
                let Some(user) = renamed(&seen.user, seen.created) else { continue };
                let key = keys::schedule(seen.id);
                let found: Option<Schedule> = records::locked(txn, key.clone()).await?;
                if let Some(schedule) = found.filter(|schedule| schedule.user == seen.user) {
                    txn.put(key, encode(&Schedule { user, ..schedule }))?;
                }
            }
            for seen in self.list().await? {
                let Some(user) = renamed(&seen.user, seen.created) else { continue };
                // The job may have ended meanwhile, and `txn` may have given it to another role.
                for key in [keys::job(seen.id), keys::ended(seen.id)] {
                    let found: Option<Job> = records::locked(txn, key.clone()).await?;
                    if let Some(job) = found.filter(|job| job.user == seen.user) {
                        txn.put(key, encode(&Job { user, ..job }))?;
                        break;
                    }
                }
            }
            Ok(())
        })
    }
}
