//! [`Query`]: which records a reader wants.

use serde::{Deserialize, Serialize};

use crate::record::{Kind, Record};

/// A choice of records.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Query {
    /// Their kind.
    pub kind: Kind,
    /// The earliest moment, which is included.
    pub from: i64,
    /// The latest moment, which is included.
    pub to: i64,
    /// Only records of the statement with this fingerprint. Metrics and events have none.
    pub query_id: Option<u64>,
    /// Only records of the roles with these OIDs. See [`Record::role`] and [`Query::NO_ROLE`].
    pub roles: Option<Vec<u32>>,
    /// If more records match, the answer has the newest ones.
    pub limit: usize,
}

impl Query {
    /// Among the roles, it asks for the records of none, such as the events of nodes. Release 0.5.0 finds nothing for it.
    pub const NO_ROLE: u32 = u32::MAX;

    /// Whether the record is one of those that are asked for.
    pub fn matches(&self, record: &Record) -> bool {
        let query_id = match record {
            Record::Statement(record) => Some(record.query_id),
            Record::Session(record) => Some(record.query_id),
            Record::Execution(record) => Some(record.query_id),
            Record::Metrics(_) | Record::Event(_) => None,
        };
        record.kind() == self.kind
            && (self.from..=self.to).contains(&record.at())
            && (self.query_id.is_none() || self.query_id == query_id)
            && self
                .roles
                .as_ref()
                .is_none_or(|roles| roles.contains(&record.role().unwrap_or(Query::NO_ROLE)))
    }
}
