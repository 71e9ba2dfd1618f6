//! The audit log: its records, as lines of JSON.
//!
//! A record has no parameter values and no error messages, because both can contain data of rows.

use catalog::{AUDIT_LOG, DescriptorId};
use datum::{Datum, Error, Type};
use proto::BoxFuture;

use crate::basics::api::Startup;
use crate::basics::table_key;
use crate::node::Node;
use crate::node::login::database_name;
use crate::session::audit_classes::{Class, Classes};

/// What has happened.
pub struct Event<'a> {
    pub class: Class,
    pub command: &'a str,
    /// The text as the client has sent it.
    pub statement: Option<&'a str>,
    pub objects: Vec<String>,
    /// The SQLSTATE of its error.
    pub failure: Option<&'static str>,
}

/// An event, and who has caused it.
pub struct Record<'a> {
    /// The process id. A refused login has none.
    pub session: Option<i32>,
    /// The role that logged in.
    pub user: &'a str,
    /// The method and the identity of its authentication, if it has proved one.
    pub system_user: Option<&'a str>,
    /// The current user.
    pub role: &'a str,
    pub database: &'a str,
    pub peer: &'a str,
    pub application: &'a str,
    pub event: Event<'a>,
}

impl Node {
    /// Writes a record.
    pub fn audit(&self, record: &Record<'_>) {
        let event = &record.event;
        let time = table_key::show(
            &Datum::Timestamp(self.now()),
            Type::Timestamp,
            datum::settings::default_settings(),
        );
        let line = serde_json::json!({
            "time": format!("{}Z", time.replace(' ', "T")),
            "node": self.coordinator.node().0,
            "session": record.session,
            "user": record.user,
            "system_user": record.system_user,
            "role": record.role,
            "database": record.database,
            "peer": record.peer,
            "application": record.application,
            "class": event.class.name(),
            "command": event.command,
            "statement": event.statement.map(sql::redact),
            "objects": event.objects,
            "outcome": if event.failure.is_some() { "error" } else { "ok" },
            "sqlstate": event.failure,
        })
        .to_string();
        // A file that does not keep up must not stop statements. The log takes its records.
        let write = |line: String| match &self.config.audit_file {
            Some(file) => file.try_send(line).unwrap_or_else(|refused| to_log(&refused.into_inner())),
            None => to_log(&line),
        };
        match &self.config.audit_chain {
            Some(chain) => chain.append(line, write),
            None => write(line),
        }
    }

    /// The gateway has refused a client.
    pub fn login_refused<'a>(&'a self, startup: &'a Startup, error: &'a Error) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            self.note_login(startup, Err(error));
        })
    }

    /// Counts and audits a login. `outcome`: the process id of its session, or 0 if it has none.
    pub fn note_login(&self, startup: &Startup, outcome: std::result::Result<i32, &Error>) {
        let (user, database, peer) = (&startup.user, database_name(startup), &startup.peer);
        match outcome {
            Ok(_) => self.counters.logins_accepted.inc(),
            Err(error) => {
                self.counters.logins_refused.inc();
                if self.config.secure {
                    tracing::warn!(?user, ?database, peer, sqlstate = error.code(), "a login was refused");
                }
            }
        }
        // Only stored settings count: a client that is refused must not choose whether it is audited.
        let catalog = self.catalog.latest();
        let none = DescriptorId(0);
        let ids =
            (catalog.database(database).map_or(none, |d| d.id), catalog.role(user).map_or(none, |r| r.id));
        let stored = catalog.default_settings(ids.0, ids.1);
        let list =
            stored.iter().flat_map(|d| &d.values).rfind(|(name, _)| name.eq_ignore_ascii_case(AUDIT_LOG));
        if list.and_then(|(_, list)| Classes::parse(list)).is_some_and(|classes| classes.has(Class::Login)) {
            let application = startup.settings.iter().rfind(|(name, _)| name == "application_name");
            let application = application.map_or("", |(_, value)| value);
            let failure = outcome.err().map(Error::code);
            let event = Event {
                class: Class::Login,
                command: "LOGIN",
                statement: None,
                objects: Vec::new(),
                failure,
            };
            self.audit(&Record {
                session: outcome.ok().filter(|pid| *pid != 0),
                user,
                system_user: startup.system_user.as_deref(),
                role: user,
                database,
                peer,
                application,
                event,
            });
        }
    }
}

/// Writes a record to the log of the node.
pub fn to_log(record: &str) {
    tracing::info!(target: "audit", "{record}");
}
