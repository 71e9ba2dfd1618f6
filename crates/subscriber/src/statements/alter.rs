//! ALTER SUBSCRIPTION and REASSIGN OWNED.

use catalog::DescriptorId;
use catalog::streams::Lsn;
use datum::Error;
use datum::error::sqlstate;
use jobs::{Action, Result, State};
use sql::statement::{SubscriptionAction, SubscriptionChange};

use super::options::{Options, STORED};
use super::{
    NO_FAILOVER, Statement, already_exists, check_distinct, description, job_state, refusal, rely_on,
    submit_job,
};
use crate::records::{self, Subscription, TableState};

fn wrong_state(message: &str) -> Error {
    Error::new(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
}

impl Statement<'_> {
    pub(super) async fn alter(
        &mut self,
        mut subscription: Subscription,
        change: &SubscriptionChange,
    ) -> Result<()> {
        use SubscriptionAction as A;
        let state = job_state(self.node, self.caller.txn, subscription.job).await?;
        let is_enabled = state == Some(State::Running);
        let before = subscription.encode();
        let mut has_other_tables = false;
        match &change.action {
            A::Enable => return self.enable(subscription, state).await,
            A::Disable if is_enabled => {
                self.node
                    .durable_jobs
                    .control_in(self.caller.txn, subscription.job, Action::Pause, None)
                    .await?;
            }
            A::Connection(text) => {
                self.check_connection(&text.0)?;
                subscription.connection.clone_from(&text.0);
            }
            A::Set => {
                let options = Options::new(&change.options, &STORED)?;
                options.store(&mut subscription)?;
                if options.flag("failover")?.is_some() {
                    self.set_failover(&subscription, is_enabled).await?;
                }
                if is_enabled && subscription.slot.is_none() {
                    return Err(wrong_state("cannot set slot_name = NONE for enabled subscription").into());
                }
            }
            A::SetPublications(_) | A::AddPublications(_) | A::DropPublications(_) => {
                let options = Options::new(&change.options, &["refresh", "copy_data"])?;
                let (refreshes, copies) = (options.flag("refresh")?, options.flag("copy_data")?);
                change_publications(&mut subscription, &change.action)?;
                if refreshes.unwrap_or(true) {
                    if !is_enabled {
                        let message =
                            "ALTER SUBSCRIPTION with refresh is not allowed for disabled subscriptions";
                        return Err(wrong_state(message).hint("Add WITH (refresh = false).").into());
                    }
                    self.require_alone("ALTER SUBSCRIPTION with refresh")?;
                    has_other_tables = self.refresh(&subscription, copies.unwrap_or(true)).await?;
                }
            }
            A::RefreshPublications => {
                if !is_enabled {
                    let message = "ALTER SUBSCRIPTION ... REFRESH is not allowed for disabled subscriptions";
                    return Err(wrong_state(message).into());
                }
                let copies = Options::new(&change.options, &["copy_data"])?.flag("copy_data")?;
                self.require_alone("ALTER SUBSCRIPTION ... REFRESH")?;
                has_other_tables = self.refresh(&subscription, copies.unwrap_or(true)).await?;
            }
            A::Skip => {
                let lsn = Options::new(&change.options, &["lsn"])?.lsn()?;
                self.skip(&mut subscription, lsn).await?;
            }
            A::Owner(role) => self.change_owner(&mut subscription, role).await?,
            A::Rename(name) => {
                if self.find(name).await?.is_some() {
                    return Err(already_exists(name).into());
                }
                subscription.name.clone_from(name);
            }
            A::Disable | A::Create(..) | A::Drop { .. } | A::RefreshSequences => {}
        }
        // A new attempt begins an unfinished copy anew, so it needs a reason.
        if has_other_tables || subscription.encode() != before {
            self.store(&subscription).await?;
        }
        Ok(())
    }

    /// REASSIGN OWNED.
    pub async fn reassign(mut self, from: &[DescriptorId], to: &str) -> Result<()> {
        let all = records::subscriptions(self.caller.txn).await?;
        for mut subscription in all {
            if from.contains(&DescriptorId(subscription.owner)) {
                self.change_owner(&mut subscription, to).await?;
                self.store(&subscription).await?;
            }
        }
        Ok(())
    }

    /// Writes a new definition, and ends the attempt of the job that has read the old one (U2).
    async fn store(&mut self, subscription: &Subscription) -> Result<()> {
        if job_state(self.node, self.caller.txn, subscription.job).await?.is_some() {
            let (description, owner) = (description(subscription), self.owner_name(subscription));
            self.node.durable_jobs.restart_in(self.caller.txn, subscription.job, description, owner).await?;
        }
        Ok(records::put_subscription(self.caller.txn, subscription)?)
    }

    async fn enable(&mut self, mut subscription: Subscription, state: Option<State>) -> Result<()> {
        if subscription.slot.is_none() {
            return Err(wrong_state("cannot enable subscription that does not have a slot name").into());
        }
        if state.is_some() {
            return Ok(self
                .node
                .durable_jobs
                .control_in(self.caller.txn, subscription.job, Action::Resume, None)
                .await?);
        }
        let owner = self.owner_name(&subscription);
        subscription.job = submit_job(self.node, self.caller.txn, &subscription, &owner).await?;
        Ok(records::put_subscription(self.caller.txn, &subscription)?)
    }

    /// Makes the published tables those of the subscription. Returns whether that has changed anything.
    async fn refresh(&mut self, subscription: &Subscription, copies: bool) -> Result<bool> {
        let mut remote = self.connect(subscription).await?;
        let published = self.published_tables(&mut remote, &subscription.publications).await?;
        remote.0.close().await;
        let (id, txn) = (subscription.id, &mut *self.caller.txn);
        let (mut surplus, mut has_new) = (records::tables(txn, id).await?, false);
        for table in published {
            if surplus.remove(&table).is_none() {
                records::put_table(
                    txn,
                    id,
                    table,
                    if copies { TableState::New } else { TableState::Copied(0) },
                )?;
                has_new = true;
            }
        }
        let has_changed = has_new || !surplus.is_empty();
        for (table, state) in surplus {
            records::delete_table(txn, id, table, state).await?;
        }
        Ok(has_changed)
    }

    /// Marks the slot at the publisher. No rollback could undo that.
    async fn set_failover(&mut self, subscription: &Subscription, is_enabled: bool) -> Result<()> {
        if is_enabled {
            return Err(wrong_state("cannot set option \"failover\" for enabled subscription").into());
        }
        let Some(slot) = &subscription.slot else {
            let message = "cannot set option \"failover\" for a subscription that does not have a slot name";
            return Err(wrong_state(message).into());
        };
        self.require_alone("ALTER SUBSCRIPTION ... SET (failover)")?;
        let mut remote = self.connect(subscription).await?;
        if remote.has_failover() {
            remote.set_failover(slot, subscription.newer.failover).await?;
        } else if subscription.newer.failover {
            self.notice(NO_FAILOVER.to_owned());
        }
        remote.0.close().await;
        Ok(())
    }

    async fn skip(&mut self, subscription: &mut Subscription, lsn: Lsn) -> Result<()> {
        self.require_superuser("skip transaction")?;
        let applied = Lsn(records::progress(self.caller.txn, subscription.id, true).await?.lsn);
        if lsn != Lsn(0) && lsn < applied {
            let message = format!("skip WAL location (LSN {lsn}) must be greater than origin LSN {applied}");
            return Err(refusal(sqlstate::INVALID_PARAMETER_VALUE, message));
        }
        subscription.skip_lsn = lsn.0;
        Ok(())
    }

    async fn change_owner(&mut self, subscription: &mut Subscription, name: &str) -> Result<()> {
        let name = match name {
            "current_user" | "current_role" => self.caller.rights.user.role.name.clone(),
            "session_user" => self.caller.session.session_user(),
            name => name.to_owned(),
        };
        let role = self.caller.catalog.role(&name).cloned();
        let role = role
            .ok_or_else(|| refusal(sqlstate::UNDEFINED_OBJECT, format!("role \"{name}\" does not exist")))?;
        if role.id.0 != subscription.owner && !role.superuser && self.caller.rights.enforced {
            let message =
                format!("permission denied to change owner of subscription \"{}\"", subscription.name);
            let hint = "The owner of a subscription must be a superuser.";
            return Err(Error::new(sqlstate::INSUFFICIENT_PRIVILEGE, message).hint(hint).into());
        }
        subscription.owner = role.id.0;
        Ok(rely_on(self.caller.txn, role.id.0).await?)
    }
}

/// SET, ADD or DROP PUBLICATION.
fn change_publications(subscription: &mut Subscription, action: &SubscriptionAction) -> Result<()> {
    let Subscription { name: own, publications, .. } = subscription;
    match action {
        SubscriptionAction::SetPublications(names) => {
            check_distinct(names)?;
            publications.clone_from(names);
        }
        SubscriptionAction::AddPublications(names) => {
            check_distinct(names)?;
            if let Some(name) = names.iter().find(|name| publications.contains(name)) {
                let message = format!("publication \"{name}\" is already in subscription \"{own}\"");
                return Err(refusal(sqlstate::DUPLICATE_OBJECT, message));
            }
            publications.extend_from_slice(names);
        }
        SubscriptionAction::DropPublications(names) => {
            check_distinct(names)?;
            if let Some(name) = names.iter().find(|name| !publications.contains(name)) {
                let message = format!("publication \"{name}\" is not in subscription \"{own}\"");
                return Err(refusal(sqlstate::INVALID_OBJECT_DEFINITION, message));
            }
            publications.retain(|name| !names.contains(name));
        }
        _ => {}
    }
    if publications.is_empty() {
        return Err(refusal(
            sqlstate::INVALID_OBJECT_DEFINITION,
            "cannot drop all the publications from a subscription",
        ));
    }
    Ok(())
}
