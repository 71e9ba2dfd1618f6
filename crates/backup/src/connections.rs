//! External connections: names for URLs, so that their keys are typed once and can be changed in one place.

use std::sync::{Arc, Weak};

use base::{NodeId, Span};
use catalog::keys;
use datum::error::sqlstate;
use exec::backups::{Connection, IfExists};
use external_storage::Location;
use jobs::{Error, JobId, Result, decode, encode};
use proto::BoxFuture;
use serde::{Deserialize, Serialize};
use txn::{ScanOptions, TxnOptions};

use crate::error::{OrJobError as _, failed};
use crate::schedule::State;
use crate::{BACKUP, Service};

const SCHEME: &str = "external://";

/// Changefeeds use connections too, and have further kinds of URLs.
pub trait ConnectionUser: Send + Sync {
    /// The kind of a URL, or why it is invalid. `None` if it is of none of the further kinds.
    fn kind_of(&self, url: &str) -> Option<datum::Result<&'static str>>;

    /// A job that needs this connection.
    fn job_with<'a>(&'a self, connection: &'a str) -> BoxFuture<'a, Result<Option<JobId>>>;
}

/// Where backups go, as a statement has named it.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub enum Destination {
    Url(Location),
    /// A connection, and a folder below its URL.
    Connection(String, String),
}

/// The stored record of a connection.
#[derive(Clone, Serialize, Deserialize)]
struct Record {
    name: String,
    url: String,
    /// What `nodelocal://self` means.
    created_at: NodeId,
}

impl Record {
    fn url(&self, folder: &str) -> String {
        let (place, query) = self.url.split_at(self.url.find('?').unwrap_or(self.url.len()));
        match folder {
            "" => self.url.clone(),
            _ => format!("{}/{folder}{query}", place.trim_end_matches('/')),
        }
    }
}

fn parse(url: &str, here: NodeId) -> Result<Location> {
    Location::parse(url, here).map_err(backup_files::Error::Store).or_job_error()
}

fn undefined(name: &str) -> datum::Error {
    datum::Error::new(sqlstate::UNDEFINED_OBJECT, format!("external connection \"{name}\" does not exist"))
}

/// What a statement does to a connection.
#[derive(Clone, Copy)]
pub enum Write {
    Create(IfExists),
    Alter,
}

impl Service {
    /// Sets who else uses connections. Only the first call counts.
    pub fn share_connections(&self, user: Weak<dyn ConnectionUser>) {
        self.connection_user.get_or_init(|| user);
    }

    /// The URL of a folder below a connection, and the node that `nodelocal://self` means in it.
    ///
    /// # Errors
    /// 42704 if there is no such connection.
    pub async fn connection_url(&self, name: &str, folder: &str) -> Result<(String, NodeId)> {
        let found = self.records(Span::point(keys::external_connection(name))).await?.pop();
        let record = found.ok_or_else(|| undefined(name))?;
        Ok((record.url(folder), record.created_at))
    }

    fn other_user(&self) -> Option<Arc<dyn ConnectionUser>> {
        self.connection_user.get().and_then(Weak::upgrade)
    }

    /// Also checks the URL.
    fn shown(&self, record: Record) -> Result<Connection> {
        let (url, kind) = match self.other_user().and_then(|user| user.kind_of(&record.url)) {
            Some(kind) => (external_storage::redact(&record.url), kind?),
            None => parse(&record.url, record.created_at).map(|it| (it.to_string(), it.kind()))?,
        };
        Ok(Connection { name: record.name, url, kind })
    }

    pub(crate) fn destination(&self, url: &str) -> Result<Destination> {
        let Some((_, rest)) =
            url.split_at_checked(SCHEME.len()).filter(|(it, _)| it.eq_ignore_ascii_case(SCHEME))
        else {
            return Ok(Destination::Url(parse(url, self.node().coordinator.node())?));
        };
        if rest.contains(['?', '@', '=']) {
            let hint = "They belong into the URL of the connection.";
            return Err(failed(sqlstate::INVALID_PARAMETER_VALUE, "external:// takes no parameters", hint));
        }
        let (name, folder) = rest.split_once('/').unwrap_or((rest, ""));
        Ok(Destination::Connection(name.to_owned(), folder.to_owned()))
    }

    /// The place that a destination means now.
    pub(crate) async fn locate(&self, destination: &Destination) -> Result<Location> {
        match destination {
            Destination::Url(location) => Ok(location.clone()),
            Destination::Connection(name, folder) => {
                let (url, created_at) = self.connection_url(name, folder).await?;
                parse(&url, created_at)
            }
        }
    }

    async fn records(&self, span: Span) -> Result<Vec<Record>> {
        let options = TxnOptions { read_only: true, ..TxnOptions::default() };
        let reading = self
            .node()
            .coordinator
            .run(options, |txn| Box::pin(txn.scan_all(span.clone(), ScanOptions::default())));
        reading.await?.iter().map(|(_, value)| Ok(decode(value)?)).collect()
    }

    pub(crate) async fn list_connections(&self) -> Result<Vec<Connection>> {
        let records = self.records(Span::prefix(keys::external_connection(""))).await?;
        records.into_iter().map(|record| self.shown(record)).collect()
    }

    /// Returns whether it has written.
    pub(crate) async fn write_connection(&self, name: String, url: String, how: Write) -> Result<bool> {
        if name.contains(['/', '?', '@', '=']) {
            let message = format!("\"{name}\" cannot stand in a URL");
            return Err(failed(
                sqlstate::INVALID_NAME,
                message,
                "The name of a connection has no / ? @ or =.",
            ));
        }
        let record = Record { name, url, created_at: self.node().coordinator.node() };
        self.shown(record.clone())?;
        let writing = self.node().coordinator.run(TxnOptions::default(), |txn| {
            let record = record.clone();
            Box::pin(async move {
                let key = keys::external_connection(&record.name);
                match (txn.get(std::slice::from_ref(&key), None).await?.pop().flatten(), how) {
                    (None, Write::Alter) => Err(txn::Error::User(undefined(&record.name))),
                    (Some(_), Write::Create(IfExists::Keep)) => Ok(false),
                    (Some(_), Write::Create(IfExists::Fail)) => {
                        let message = format!("external connection \"{}\" already exists", record.name);
                        Err(txn::Error::User(datum::Error::new(sqlstate::DUPLICATE_OBJECT, message)))
                    }
                    _ => txn.put(key, encode(&record)).map(|()| true),
                }
            })
        });
        Ok(writing.await?)
    }

    pub(crate) async fn delete_connection(&self, name: String) -> Result<()> {
        for schedule in
            self.node().durable_jobs.read_schedules().await?.iter().filter(|it| it.kind() == BACKUP)
        {
            let state: State = decode(&schedule.state)?;
            if matches!(state.target.destination, Destination::Connection(used, _) if used == name) {
                let message =
                    format!("cannot drop external connection \"{name}\" because a schedule uses it");
                let error = datum::Error::new(sqlstate::DEPENDENT_OBJECTS_STILL_EXIST, message);
                return Err(Error::Failed(
                    error.detail(format!("Schedule \"{}\" uses it.", schedule.name())),
                ));
            }
        }
        if let Some(user) = self.other_user()
            && let Some(JobId(job)) = user.job_with(&name).await?
        {
            let message = format!("cannot drop external connection \"{name}\" because job {job} uses it");
            return Err(Error::Failed(datum::Error::new(sqlstate::DEPENDENT_OBJECTS_STILL_EXIST, message)));
        }
        let deleting = self.node().coordinator.run(TxnOptions::default(), |txn| {
            let name = name.clone();
            Box::pin(async move {
                let key = keys::external_connection(&name);
                let found = txn.get(std::slice::from_ref(&key), None).await?.pop().flatten();
                found.ok_or_else(|| txn::Error::User(undefined(&name)))?;
                txn.delete(key)
            })
        });
        Ok(deleting.await?)
    }
}
