//! The options that CREATE DATABASE and ALTER DATABASE share: IS_TEMPLATE, ALLOW_CONNECTIONS and CONNECTION LIMIT.

use std::sync::Arc;

use catalog::Descriptor;
use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::session::settings;

use super::Ddl;
use super::table_options::invalid;

impl Ddl<'_> {
    /// Stores those of the options that are given.
    pub(super) fn set_database_options(&mut self, name: &str, options: &[(String, String)]) -> Result<()> {
        let Some(old) = self.catalog().database(name).cloned() else { return Ok(()) };
        let new = with_options((*old).clone(), options)?;
        if new.logins.is_closed && !old.logins.is_closed && old.id == self.database() {
            return Err(invalid("cannot disallow connections for current database".to_owned()));
        }
        if new == *old { Ok(()) } else { self.put(old.id, Descriptor::Database(Arc::new(new))) }
    }
}

/// A database with the IS_TEMPLATE, ALLOW_CONNECTIONS and CONNECTION LIMIT of these options.
pub(super) fn with_options(
    mut database: catalog::DatabaseDescriptor,
    options: &[(String, String)],
) -> Result<catalog::DatabaseDescriptor> {
    for (option, value) in options {
        match option.as_str() {
            "is_template" => database.is_template = flag(option, value, false)?,
            "allow_connections" => database.logins.is_closed = !flag(option, value, true)?,
            "connection_limit" => database.logins.limit = limit(value)?,
            _ => {}
        }
    }
    Ok(database)
}

fn flag(option: &str, value: &str, default: bool) -> Result<bool> {
    settings::parse_bool(value)
        .or((value == "default").then_some(default))
        .ok_or_else(|| Error::new(sqlstate::SYNTAX_ERROR, format!("{option} requires a Boolean value")))
}

fn limit(value: &str) -> Result<Option<u32>> {
    match value.parse::<i32>() {
        _ if value == "default" => Ok(None),
        Ok(limit @ -1..) => Ok(u32::try_from(limit).ok()),
        _ => Err(invalid(format!("invalid connection limit: {value}"))),
    }
}
