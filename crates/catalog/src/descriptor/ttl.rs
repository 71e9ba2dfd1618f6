//! [`RowTtl`]: when the rows of a table expire, and how they are deleted.

use super::{ColumnDescriptor, TableDescriptor};

/// The option with the interval after which a written row expires.
pub const TTL_EXPIRE_AFTER: &str = "ttl_expire_after";
/// The option with the `timestamptz` at which a row expires, as a stored expression.
pub const TTL_EXPRESSION: &str = "ttl_expiration_expression";
/// The option that says when expired rows are deleted.
pub const TTL_JOB_CRON: &str = "ttl_job_cron";
/// The option that stops the deletion.
pub const TTL_PAUSE: &str = "ttl_pause";
/// The option with the rows of one read.
pub const TTL_SELECT_BATCH_SIZE: &str = "ttl_select_batch_size";
/// The option with the rows of one transaction.
pub const TTL_DELETE_BATCH_SIZE: &str = "ttl_delete_batch_size";
/// The option with the most expired rows that are selected in a second.
pub const TTL_SELECT_RATE_LIMIT: &str = "ttl_select_rate_limit";
/// The option with the most rows that are deleted in a second.
pub const TTL_DELETE_RATE_LIMIT: &str = "ttl_delete_rate_limit";
/// The option with the interval between two searches for the oldest row.
pub const TTL_POLL_INTERVAL: &str = "ttl_row_stats_poll_interval";

/// The hidden column of [`TTL_EXPIRE_AFTER`]. It has CockroachDB's name, because applications use that.
pub const EXPIRATION_COLUMN: &str = "crdb_internal_expiration";

/// Whether a storage parameter belongs to row TTL.
pub fn is_ttl_option(name: &str) -> bool {
    name == "ttl" || name.starts_with("ttl_")
}

/// The options of row TTL. The default is a table whose rows never expire.
///
/// They are kept apart from [`TableDescriptor::options`], where earlier releases have stored the same names without
/// effect.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RowTtl {
    /// Names and checked values. If there are any, [`TTL_EXPIRE_AFTER`] or [`TTL_EXPRESSION`] is among them.
    pub options: Vec<(String, String)>,
}

impl RowTtl {
    /// Whether rows expire.
    pub fn is_on(&self) -> bool {
        !self.options.is_empty()
    }

    /// Whether expired rows stay for now.
    pub fn is_paused(&self) -> bool {
        self.get(TTL_PAUSE) == Some("true")
    }

    /// The value of an option.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.options.iter().find(|(known, _)| known == name).map(|(_, value)| value.as_str())
    }

    /// Sets or resets an option.
    pub fn set(&mut self, name: &str, value: Option<String>) {
        self.options.retain(|(known, _)| known != name);
        self.options.extend(value.map(|value| (name.to_owned(), value)));
        self.options.sort();
    }

    /// The stored text that says when a row expires.
    pub fn expiration(&self) -> &str {
        self.get(TTL_EXPRESSION).unwrap_or(EXPIRATION_COLUMN)
    }

    /// The value of [`TTL_EXPRESSION`].
    pub fn expression_mut(&mut self) -> Option<&mut String> {
        self.options.iter_mut().find(|(name, _)| name == TTL_EXPRESSION).map(|(_, text)| text)
    }

    /// When expired rows are deleted.
    pub fn cron(&self) -> &str {
        self.get(TTL_JOB_CRON).unwrap_or("@hourly")
    }

    /// The options as users see them. CREATE TABLE takes them in this form.
    pub fn shown(&self) -> impl Iterator<Item = (&str, &str)> {
        let own = self.options.iter().map(|(name, value)| (name.as_str(), datum::semantics::unmarked(value)));
        self.is_on().then_some(("ttl", "on")).into_iter().chain(own)
    }
}

impl ColumnDescriptor {
    /// Whether statements can write and index it by its name, and pg_attribute has it. [`EXPIRATION_COLUMN`] and
    /// [`super::REGION_COLUMN`] are the only such columns that are hidden: they are no part of `*` or of the row type.
    pub fn is_addressable(&self) -> bool {
        !self.hidden || self.name == EXPIRATION_COLUMN || self.name == super::REGION_COLUMN
    }
}

impl TableDescriptor {
    /// The positions of the hidden columns that statements can name.
    pub fn addressable_hidden_columns(&self) -> impl Iterator<Item = usize> {
        (0..self.columns.len())
            .filter(move |at| self.columns[*at].hidden && self.columns[*at].is_addressable())
    }

    /// The position of the hidden [`EXPIRATION_COLUMN`].
    pub fn expiration_column(&self) -> Option<usize> {
        self.columns.iter().position(|column| column.hidden && column.name == EXPIRATION_COLUMN)
    }
}
