//! The schedule of a database with the extension pg_cron. The crate `scheduled-sql` has its planner and its launcher.
//!
//! The commit that changes the jobs, or something that they depend on, also makes the schedule due (CR6). It locks the
//! schedule only then, so an open transaction holds up no other schedule.

use ::jobs::{OwnedSchedule, Recurrence};
use catalog::cron::Installation;
use catalog::{Descriptor, DescriptorId, STANDBY, Snapshot};
use datum::extensions::PG_CRON;
use proto::BoxFuture;

use crate::basics::planted::{self, Bug};
use crate::node::Node;
use crate::services::job_rows::CRON_KIND;
use crate::transaction::Tx;

/// Before a commit: writes the schedules that the transaction affects. Returns whether there were any.
pub(crate) fn write_schedules<'a>(tx: &'a mut Tx, node: &'a Node) -> BoxFuture<'a, txn::Result<bool>> {
    Box::pin(async move {
        let (old, new) = (tx.committed_catalog(), tx.catalog.clone());
        let is_dropped = |id: &DescriptorId| is_extension(old.get(*id)) && new.get(*id).is_none();
        let dropped: Vec<DescriptorId> = tx.changed().filter(is_dropped).collect();
        let affects_all = tx.changed().any(|id| affects_jobs(id, old, &new));
        let own = tx.effects.changed_cron.filter(|_| !planted::on(Bug::CronMissesChange));
        let affected: Vec<Installation<'_>> = match affects_all {
            true => new.all_crons().collect(),
            false => own.and_then(|database| new.cron(database)).into_iter().collect(),
        };
        let jobs = &node.durable_jobs;
        for id in &dropped {
            jobs.set_owned_schedule(tx.system_keys(), id.0, None).await?;
        }
        for cron in &affected {
            let wanted = schedule(&new, *cron).map_err(txn::Error::User)?;
            jobs.set_owned_schedule(tx.system_keys(), cron.extension.id.0, Some(wanted)).await?;
            jobs.note_change_of_owner(tx.system_keys(), cron.extension.id.0).await?;
        }
        Ok(!dropped.is_empty() || !affected.is_empty())
    })
}

fn is_extension(descriptor: Option<&Descriptor>) -> bool {
    matches!(descriptor, Some(Descriptor::Extension(extension)) if extension.name == PG_CRON.name)
}

/// Whether the change of a descriptor may change which jobs run, as whom, where or when.
fn affects_jobs(id: DescriptorId, old: &Snapshot, new: &Snapshot) -> bool {
    let has_zone = |descriptor: Option<&Descriptor>| {
        matches!(descriptor, Some(Descriptor::Settings(stored))
            if stored.values.iter().any(|(name, _)| name.eq_ignore_ascii_case(catalog::cron::TIME_ZONE)))
    };
    match (old.get(id), new.get(id)) {
        (Some(Descriptor::Role(role)), _) => new.role_by_id(id).is_none_or(|now| now.name != role.name),
        (Some(Descriptor::Database(database)), _) => {
            new.database_by_id(id).is_none_or(|now| now.name != database.name)
        }
        (before, now) if id == STANDBY => before.is_some() != now.is_some(),
        (before, now) => is_extension(now) || has_zone(before) || has_zone(now),
    }
}

fn schedule(catalog: &Snapshot, cron: Installation<'_>) -> datum::Result<OwnedSchedule> {
    let database = catalog.database_by_id(cron.extension.database).map_or("", |it| it.name.as_str());
    Ok(OwnedSchedule {
        name: format!("pg_cron: {database} [{}]", cron.extension.id.0),
        kind: CRON_KIND,
        description: format!("run the jobs in cron.job of database {database}"),
        user: cron.entries.owner.clone(),
        // Each launcher says when the next one is due. This one removes the runs of jobs that are long gone.
        recurrence: Recurrence::parse("@daily")?,
        pause: None,
    })
}
