//! CREATE SUBSCRIPTION.

use datum::Error;
use datum::error::sqlstate;
use exec::{Node, Severity};
use jobs::{Action, JobId, Result};
use txn::Transaction;

use super::options::{Options, STORED, syntax_error};
use super::{NO_FAILOVER, Statement, already_exists, check_distinct, rely_on, submit_job};
use crate::records::{self, NewerOptions, Progress, Subscription, TableState};

/// The options that say what the statement does, and are not stored.
struct Steps {
    connects: bool,
    enables: bool,
    creates_slot: bool,
    copies: bool,
}

/// All that the statement stores.
struct NewSubscription {
    subscription: Subscription,
    owner: String,
    tables: Vec<u32>,
    steps: Steps,
}

impl Statement<'_> {
    pub(super) async fn create(
        &mut self,
        name: &str,
        connection: &str,
        publications: &[String],
        options: &[(String, String)],
    ) -> Result<()> {
        let allowed = [&STORED[..], &["connect", "enabled", "create_slot", "copy_data"]].concat();
        let options = Options::new(options, &allowed)?;
        let mut subscription = Subscription {
            id: 0,
            database: self.caller.database.0,
            name: name.to_owned(),
            owner: self.caller.rights.user.role.id.0,
            connection: connection.to_owned(),
            slot: Some(name.to_owned()),
            publications: publications.to_vec(),
            is_binary: false,
            is_streaming: false,
            synchronous_commit: "off".to_owned(),
            disables_on_error: false,
            skip_lsn: 0,
            job: JobId(0),
            newer: NewerOptions::default(),
        };
        options.store(&mut subscription)?;
        let steps = Steps::of(&options, subscription.slot.is_some())?;
        if steps.creates_slot {
            self.require_alone("CREATE SUBSCRIPTION ... WITH (create_slot = true)")?;
        }
        self.require_superuser("create subscriptions")?;
        if self.find(name).await?.is_some() {
            return Err(already_exists(name).into());
        }
        self.check_connection(connection)?;
        check_distinct(publications)?;
        subscription.id = self.node.next_oid().await?;
        let mut new = NewSubscription {
            owner: self.owner_name(&subscription),
            subscription,
            tables: Vec::new(),
            steps,
        };
        if !new.steps.connects {
            let message = "tables were not subscribed, you will have to run ALTER SUBSCRIPTION ... REFRESH PUBLICATION to \
                           subscribe the tables";
            self.caller.notice(Severity::Warning, Error::new(sqlstate::WARNING, message));
            return Ok(new.store(self.node, self.caller.txn).await?);
        }

        let mut remote = self.connect(&new.subscription).await?;
        new.tables = self.published_tables(&mut remote, publications).await?;
        let Some(slot) = new.subscription.slot.as_deref().filter(|_| new.steps.creates_slot) else {
            remote.0.close().await;
            return Ok(new.store(self.node, self.caller.txn).await?);
        };
        let failover = new.subscription.newer.failover;
        if failover && !remote.has_failover() {
            self.notice(NO_FAILOVER.to_owned());
        }
        remote.create_slot(slot, failover).await?;
        let node: &Node = self.node;
        let context = (&new, node);
        let stored =
            node.durable_jobs.transact(&context, |txn, (new, node)| Box::pin(new.store(node, txn))).await;
        node.durable_jobs.announce().await;
        match &stored {
            Ok(()) => self.notice(format!("created replication slot \"{slot}\" on publisher")),
            // The subscription may exist.
            Err(txn::Error::Unknown { .. }) => {}
            Err(_) => {
                if let Err(error) = remote.drop_slot(slot).await {
                    self.caller.notice(Severity::Warning, error);
                }
            }
        }
        remote.0.close().await;
        Ok(stored?)
    }
}

impl Steps {
    fn of(options: &Options<'_>, has_slot: bool) -> datum::Result<Steps> {
        let connects = options.flag("connect")?.unwrap_or(true);
        let exclusive = |other: &str, name: &str| {
            syntax_error(format!("{other} and {name} = true are mutually exclusive options"))
        };
        let step = |name: &str, needs_slot: bool| -> datum::Result<bool> {
            match (options.flag(name)?, connects, needs_slot && !has_slot) {
                (Some(true), false, _) => Err(exclusive("connect = false", name)),
                (Some(true), true, true) => Err(exclusive("slot_name = NONE", name)),
                (None, true, true) => Err(syntax_error(format!(
                    "subscription with slot_name = NONE must also set {name} = false"
                ))),
                (given, ..) => Ok(given.unwrap_or(connects)),
            }
        };
        let (enables, creates_slot) = (step("enabled", true)?, step("create_slot", true)?);
        Ok(Steps { connects, enables, creates_slot, copies: step("copy_data", false)? })
    }
}

impl NewSubscription {
    async fn store(&self, node: &Node, txn: &mut Transaction) -> txn::Result<()> {
        let Subscription { id, database, ref name, owner, .. } = self.subscription;
        // Both may have changed while the publisher was asked.
        let others = records::subscriptions(txn).await?;
        if others.iter().any(|other| other.database == database && other.name == *name) {
            return Err(txn::Error::User(already_exists(name)));
        }
        rely_on(txn, database).await?;
        rely_on(txn, owner).await?;
        let job = submit_job(node, txn, &self.subscription, &self.owner).await?;
        if !self.steps.enables {
            node.durable_jobs.control_in(txn, job, Action::Pause, None).await?;
        }
        records::put_subscription(txn, &Subscription { job, ..self.subscription.clone() })?;
        records::put_progress(txn, id, &Progress { current_at: node.now(), ..Progress::default() })?;
        let state = if self.steps.copies { TableState::New } else { TableState::Copied(0) };
        self.tables.iter().try_for_each(|table| records::put_table(txn, id, *table, state))
    }
}
