//! External connections: names for URLs, so that their keys are typed once and can be changed in one place.
//!
//! Backups and changefeeds refer to a connection as `external://name/folder`. Each of them is a [`ConnectionUser`], so
//! that a connection cannot be dropped while a schedule or a job needs it.

use std::sync::{Arc, Weak};

use base::{NodeId, Span};
use catalog::keys;
use datum::error::sqlstate;
use exec_state::services::backups::{IfExists, Secret};
use exec_state::services::connections::{Connection, ExternalConnections};
use external_storage::Location;
use jobs::{Error, JobId, Result, decode, encode};
use parking_lot::Mutex;
use proto::BoxFuture;
use serde::{Deserialize, Serialize};
use txn::{Coordinator, ScanOptions, TxnOptions};

/// Reads and changes the stored connections of the cluster.
pub struct Service {
    coordinator: Arc<Coordinator>,
    users: Mutex<Vec<Weak<dyn ConnectionUser>>>,
}

/// A feature that uses connections.
pub trait ConnectionUser: Send + Sync {
    /// The kind of a URL that only this feature understands, or why it is invalid. `None` for any other URL.
    fn kind_of(&self, _url: &str) -> Option<datum::Result<&'static str>> {
        None
    }

    /// Something that needs this connection.
    fn dependent<'a>(&'a self, connection: &'a str) -> BoxFuture<'a, Result<Option<Dependent>>>;
}

/// What keeps a connection from being dropped.
pub enum Dependent {
    /// The schedule with this name.
    Schedule(String),
    /// A job.
    Job(JobId),
}

impl Dependent {
    fn refusal(&self, connection: &str) -> datum::Error {
        let used_by = |user: &str| {
            let message = format!("cannot drop external connection \"{connection}\" because {user} uses it");
            datum::Error::new(sqlstate::DEPENDENT_OBJECTS_STILL_EXIST, message)
        };
        match self {
            Dependent::Schedule(name) => {
                used_by("a schedule").detail(format!("Schedule \"{name}\" uses it."))
            }
            Dependent::Job(JobId(id)) => used_by(&format!("job {id}")),
        }
    }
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

/// Parses the URL of a place for files. `here` is the node that `nodelocal://self` means.
///
/// # Errors
/// 22023 if the URL is invalid.
pub fn parse_location(url: &str, here: NodeId) -> Result<Location> {
    Location::parse(url, here).map_err(|error| {
        Error::Failed(datum::Error::new(sqlstate::INVALID_PARAMETER_VALUE, error.to_string()))
    })
}

fn undefined(name: &str) -> datum::Error {
    datum::Error::new(sqlstate::UNDEFINED_OBJECT, format!("external connection \"{name}\" does not exist"))
}

/// What a statement does to a connection.
#[derive(Clone, Copy)]
enum Write {
    Create(IfExists),
    Alter,
}

impl Service {
    /// Creates the service of a node.
    pub fn new(coordinator: Arc<Coordinator>) -> Arc<Service> {
        Arc::new(Service { coordinator, users: Mutex::default() })
    }

    /// Registers a feature that uses connections.
    pub fn add_user(&self, user: Weak<dyn ConnectionUser>) {
        self.users.lock().push(user);
    }

    /// The URL of a folder below a connection, and the node that `nodelocal://self` means in it.
    ///
    /// # Errors
    /// 42704 if there is no such connection.
    pub async fn url(&self, name: &str, folder: &str) -> Result<(String, NodeId)> {
        let found = self.records(Span::point(keys::external_connection(name))).await?.pop();
        let record = found.ok_or_else(|| undefined(name))?;
        Ok((record.url(folder), record.created_at))
    }

    fn users(&self) -> Vec<Arc<dyn ConnectionUser>> {
        self.users.lock().iter().filter_map(Weak::upgrade).collect()
    }

    /// Also checks the URL.
    fn shown(&self, record: Record) -> Result<Connection> {
        let (url, kind) = match self.users().iter().find_map(|user| user.kind_of(&record.url)) {
            Some(kind) => (external_storage::redact(&record.url), kind?),
            None => parse_location(&record.url, record.created_at).map(|it| (it.to_string(), it.kind()))?,
        };
        Ok(Connection { name: record.name, url, kind })
    }

    async fn records(&self, span: Span) -> Result<Vec<Record>> {
        let options = TxnOptions { read_only: true, ..TxnOptions::default() };
        let reading =
            self.coordinator.run(options, |txn| Box::pin(txn.scan_all(span.clone(), ScanOptions::default())));
        reading.await?.iter().map(|(_, value)| Ok(decode(value)?)).collect()
    }

    async fn list_connections(&self) -> Result<Vec<Connection>> {
        let records = self.records(Span::prefix(keys::external_connection(""))).await?;
        records.into_iter().map(|record| self.shown(record)).collect()
    }

    /// Returns whether it has written.
    async fn write_connection(&self, name: String, url: String, how: Write) -> Result<bool> {
        if name.contains(['/', '?', '@', '=']) {
            let message = format!("\"{name}\" cannot stand in a URL");
            let error = datum::Error::new(sqlstate::INVALID_NAME, message);
            return Err(Error::Failed(error.hint("The name of a connection has no / ? @ or =.")));
        }
        let record = Record { name, url, created_at: self.coordinator.node() };
        self.shown(record.clone())?;
        let writing = self.coordinator.run(TxnOptions::default(), |txn| {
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

    async fn delete_connection(&self, name: String) -> Result<()> {
        for user in self.users() {
            if let Some(dependent) = user.dependent(&name).await? {
                return Err(Error::Failed(dependent.refusal(&name)));
            }
        }
        let deleting = self.coordinator.run(TxnOptions::default(), |txn| {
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

impl ExternalConnections for Service {
    fn create_connection(
        &self,
        name: String,
        url: Secret,
        if_exists: IfExists,
    ) -> BoxFuture<'_, datum::Result<bool>> {
        statement(self.write_connection(name, url.0, Write::Create(if_exists)))
    }

    fn alter_connection(&self, name: String, url: Secret) -> BoxFuture<'_, datum::Result<()>> {
        statement(async move { self.write_connection(name, url.0, Write::Alter).await.map(drop) })
    }

    fn drop_connection(&self, name: String) -> BoxFuture<'_, datum::Result<()>> {
        statement(self.delete_connection(name))
    }

    fn connections(&self) -> BoxFuture<'_, datum::Result<Vec<Connection>>> {
        statement(self.list_connections())
    }
}

fn statement<'a, T>(work: impl Future<Output = Result<T>> + Send + 'a) -> BoxFuture<'a, datum::Result<T>> {
    Box::pin(async move { work.await.map_err(Error::into_sql) })
}
