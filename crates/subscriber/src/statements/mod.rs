//! CREATE, ALTER and DROP SUBSCRIPTION, with the checks and messages of PostgreSQL.
//!
//! A statement writes in the transaction of its session. One that makes or drops a slot has transactions of its own, so
//! that no replay repeats what it has done at the publisher.

mod alter;
mod create;
mod drop;
mod options;
mod sequences;

use std::sync::Arc;

use catalog::DescriptorId;
use datum::Error;
use datum::error::sqlstate;
use exec::subscriptions::Caller;
use exec::{Node, Severity};
use jobs::{JobId, NewJob, Result, State};
use sql::deparse::quote_identifier;
use sql::statement::{SubscriptionAction, SubscriptionChange};
use txn::Transaction;

use crate::KIND;
use crate::client::ConnectionString;
use crate::records::{self, Subscription};
use crate::remote::{Remote, could_not};

const NO_FAILOVER: &str =
    "the slot is not marked for failover, because the publisher is not PostgreSQL 17 or later";

pub(crate) struct Statement<'a> {
    pub node: &'a Arc<Node>,
    pub caller: Caller<'a>,
    /// Why it is not alone in its transaction.
    pub in_block: Option<&'static str>,
}

fn refusal(code: &'static str, message: impl Into<String>) -> jobs::Error {
    Error::new(code, message).into()
}

impl Statement<'_> {
    pub async fn run(mut self, change: &SubscriptionChange) -> Result<()> {
        let SubscriptionChange { name, action, options } = change;
        if let SubscriptionAction::Create(connection, publications) = action {
            return self.create(name, &connection.0, publications, options).await;
        }
        let Some(subscription) = self.find(name).await? else {
            let message = format!("subscription \"{name}\" does not exist");
            if !matches!(action, SubscriptionAction::Drop { if_exists: true }) {
                return Err(refusal(sqlstate::UNDEFINED_OBJECT, message));
            }
            self.notice(format!("{message}, skipping"));
            return Ok(());
        };
        if !self.caller.rights.user.has_role(DescriptorId(subscription.owner)) {
            return Err(refusal(
                sqlstate::INSUFFICIENT_PRIVILEGE,
                format!("must be owner of subscription {name}"),
            ));
        }
        match action {
            SubscriptionAction::Drop { .. } => self.drop_subscription(subscription).await,
            SubscriptionAction::RefreshSequences => self.refresh_sequences(&subscription).await,
            _ => self.alter(subscription, change).await,
        }
    }

    async fn find(&mut self, name: &str) -> Result<Option<Subscription>> {
        let (all, database) = (records::subscriptions(self.caller.txn).await?, self.caller.database.0);
        Ok(all.into_iter().find(|it| it.database == database && it.name == name))
    }

    fn require_superuser(&self, to: &str) -> Result<()> {
        match self.caller.rights.user.unrestricted {
            true => Ok(()),
            false => Err(refusal(sqlstate::INSUFFICIENT_PRIVILEGE, format!("must be superuser to {to}"))),
        }
    }

    fn check_connection(&self, text: &str) -> Result<()> {
        let string = ConnectionString::parse(text)?;
        if string.has_password_secret() {
            let name = string.password_secret().unwrap_or_default();
            self.node.check_secret_name(name, self.caller.rights.user.unrestricted)?;
        }
        Ok(())
    }

    fn require_alone(&self, what: &str) -> Result<()> {
        self.in_block
            .map_or(Ok(()), |why| Err(refusal(sqlstate::ACTIVE_SQL_TRANSACTION, format!("{what} {why}"))))
    }

    fn notice(&self, message: String) {
        self.caller.notice(Severity::Notice, Error::new(sqlstate::SUCCESSFUL_COMPLETION, message));
    }

    async fn connect(&mut self, subscription: &Subscription) -> Result<Remote> {
        let connected = Remote::connect(self.node, &self.caller.catalog, subscription).await;
        Ok(connected.map_err(|error| could_not("connect to the publisher", error))?)
    }

    /// The local tables that have the names of the published ones. Warns of publications that do not exist.
    async fn published_tables(&mut self, remote: &mut Remote, publications: &[String]) -> Result<Vec<u32>> {
        let missing = remote.missing_publications(publications).await;
        let missing =
            missing.map_err(|error| could_not("receive list of publications from the publisher", error))?;
        if !missing.is_empty() {
            let list = crate::remote::quoted_list(&missing);
            let message = match missing.len() {
                1 => format!("publication {list} does not exist on the publisher"),
                _ => format!("publications {list} do not exist on the publisher"),
            };
            self.caller.notice(Severity::Warning, Error::new(sqlstate::UNDEFINED_OBJECT, message));
        }
        let names = remote.tables(publications).await;
        let names = names
            .map_err(|error| could_not("receive list of replicated tables from the publisher", error))?;
        let (catalog, database, mut tables) = (&self.caller.catalog, self.caller.database, Vec::new());
        for name in names {
            if catalog.schema(database, &name.schema).is_none() {
                return Err(refusal(
                    sqlstate::INVALID_SCHEMA_NAME,
                    format!("schema \"{}\" does not exist", name.schema),
                ));
            }
            let missing =
                || refusal(sqlstate::UNDEFINED_TABLE, format!("relation \"{name}\" does not exist"));
            tables.push(name.find(catalog, database)?.ok_or_else(missing)?.0);
        }
        Ok(tables)
    }

    fn owner_name(&self, subscription: &Subscription) -> String {
        let role = self.caller.catalog.role_by_id(DescriptorId(subscription.owner));
        role.map(|role| role.name.clone()).unwrap_or_default()
    }
}

fn check_distinct(publications: &[String]) -> Result<()> {
    match publications.iter().enumerate().find(|(at, name)| publications[..*at].contains(name)) {
        Some((_, name)) => Err(refusal(
            sqlstate::DUPLICATE_OBJECT,
            format!("publication name \"{name}\" used more than once"),
        )),
        None => Ok(()),
    }
}

fn already_exists(name: &str) -> Error {
    Error::new(sqlstate::DUPLICATE_OBJECT, format!("subscription \"{name}\" already exists"))
}

/// What SHOW JOBS says of a subscription.
fn description(subscription: &Subscription) -> String {
    let publications: Vec<String> = subscription.publications.iter().map(|it| quote_identifier(it)).collect();
    format!(
        "CREATE SUBSCRIPTION {} PUBLICATION {}",
        quote_identifier(&subscription.name),
        publications.join(", ")
    )
}

async fn submit_job(
    node: &Node,
    txn: &mut Transaction,
    subscription: &Subscription,
    owner: &str,
) -> txn::Result<JobId> {
    let (description, details) = (description(subscription), jobs::encode(&subscription.id));
    let job = NewJob { kind: KIND, description, details, protected: None, is_routine: false };
    node.durable_jobs.submit_in(txn, job, owner).await
}

/// `Running` or `Paused`; `None` after CANCEL JOB.
async fn job_state(node: &Node, txn: &mut Transaction, job: JobId) -> txn::Result<Option<State>> {
    let status = node.durable_jobs.status_in(txn, job, false).await?;
    Ok(status.map(|status| status.state).filter(|state| matches!(state, State::Running | State::Paused)))
}

/// Makes a transaction conflict with one that drops this role or database.
async fn rely_on(txn: &mut Transaction, id: u32) -> txn::Result<()> {
    txn.get(&[catalog::keys::descriptor(DescriptorId(id))], None).await.map(|_| ())
}
