//! The audit log: its classes, and its records as lines of JSON.
//!
//! A record has no parameter values and no error messages, because both can contain data of rows.

mod objects;

use std::ops::BitOr;

use datum::{Datum, Type};
pub use objects::{Objects, targets};

use crate::node::Node;

/// A class of events.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Class {
    Login,
    Ddl,
    Role,
    Write,
    Read,
}

/// The names of the classes, in their order.
const NAMES: [&str; 5] = ["login", "ddl", "role", "write", "read"];

/// A set of classes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Classes(u8);

impl Classes {
    pub const HINT: &str = "Give a list of: login, ddl, role, write, read, all, none.";

    /// The classes in a list with commas.
    pub fn parse(list: &str) -> Option<Classes> {
        list.to_ascii_lowercase().split(',').map(str::trim).try_fold(Classes(0), |all, name| match name {
            "" | "none" => Some(all),
            "all" => Some(Classes(u8::MAX)),
            name => NAMES.iter().position(|known| *known == name).map(|bit| Classes(all.0 | 1 << bit)),
        })
    }

    pub fn has(self, class: Class) -> bool {
        self.0 & 1 << class as u8 != 0
    }

    pub fn with(self, class: Class) -> Classes {
        Classes(self.0 | 1 << class as u8)
    }

    pub(crate) fn without(self, class: Class) -> Classes {
        Classes(self.0 & !(1 << class as u8))
    }
}

impl BitOr for Classes {
    type Output = Classes;

    fn bitor(self, other: Classes) -> Classes {
        Classes(self.0 | other.0)
    }
}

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
        let time = crate::table_key::show(
            &Datum::Timestamp(self.now()),
            Type::Timestamp,
            datum::settings::default_settings(),
        );
        let line = serde_json::json!({
            "time": format!("{}Z", time.replace(' ', "T")),
            "node": self.coordinator.node().0,
            "session": record.session,
            "user": record.user,
            "role": record.role,
            "database": record.database,
            "peer": record.peer,
            "application": record.application,
            "class": NAMES[event.class as usize],
            "command": event.command,
            "statement": event.statement.map(sql::redact),
            "objects": event.objects,
            "outcome": if event.failure.is_some() { "error" } else { "ok" },
            "sqlstate": event.failure,
        })
        .to_string();
        // A file that does not keep up must not stop statements. The log takes its records.
        match &self.config.audit_file {
            Some(file) => file.try_send(line).unwrap_or_else(|refused| to_log(&refused.into_inner())),
            None => to_log(&line),
        }
    }
}

/// Writes a record to the log of the node.
pub fn to_log(record: &str) {
    tracing::info!(target: "audit", "{record}");
}
