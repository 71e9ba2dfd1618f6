//! [`Destination`]: where backups go, as a URL or as an external connection.

use datum::error::sqlstate;
use external_connections::{ConnectionUser, Dependent, parse_location};
use external_storage::Location;
use jobs::Result;
use proto::BoxFuture;
use serde::{Deserialize, Serialize};

use crate::error::failed;
use crate::schedule::State;
use crate::{BACKUP, Service};

const SCHEME: &str = "external://";

/// Where backups go, as a statement has named it.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub enum Destination {
    Url(Location),
    /// A connection, and a folder below its URL.
    Connection(String, String),
}

impl Service {
    pub(crate) fn destination(&self, url: &str) -> Result<Destination> {
        let Some((_, rest)) =
            url.split_at_checked(SCHEME.len()).filter(|(it, _)| it.eq_ignore_ascii_case(SCHEME))
        else {
            return Ok(Destination::Url(parse_location(url, self.node().coordinator.node())?));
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
                let (url, created_at) = self.parts.connections.url(name, folder).await?;
                parse_location(&url, created_at)
            }
        }
    }
}

impl ConnectionUser for Service {
    fn dependent<'a>(&'a self, connection: &'a str) -> BoxFuture<'a, Result<Option<Dependent>>> {
        Box::pin(async move {
            let schedules = self.node().durable_jobs.read_schedules().await?;
            for schedule in schedules.iter().filter(|it| it.kind() == BACKUP) {
                let state = State::decode(&schedule.state)?;
                if matches!(state.target.destination, Destination::Connection(used, _) if used == connection)
                {
                    return Ok(Some(Dependent::Schedule(schedule.name().to_string())));
                }
            }
            let standby = self.read_standby().await?;
            let following = standby.as_ref().and_then(crate::standby::Standby::following);
            let is_used =
                |it: &Destination| matches!(it, Destination::Connection(used, _) if used == connection);
            Ok(following.filter(|it| is_used(&it.destination)).map(|it| Dependent::Job(it.job)))
        })
    }
}
