//! Who sees which records of the history, in SQL and in the console.
//!
//! The past shows a role nothing that the present would have hidden from it. A member of pg_read_all_stats sees all.
//!
//! | record | another role sees | as in |
//! |---|---|---|
//! | metrics, events of nodes | none | the console's page of nodes |
//! | statements, samples, executions, events of sessions | those of the roles whose rights it has | pg_stat_activity |
//! | the blocker in such a record | who it is; what it does only with the rights of its role | pg_stat_activity |

use catalog::access::Authority;
use catalog::system_tables::SystemTable;
use catalog::system_tables::statistics::{PG_STAT_ACTIVITY, PG_STAT_STATEMENTS};
use history::{Blocker, Kind, Record};

/// The view that shows the same of the present. Who may not read it may not read these records either.
pub fn view_of_present(kind: Kind) -> Option<&'static SystemTable> {
    match kind {
        Kind::Metrics => None,
        Kind::Statement => Some(&PG_STAT_STATEMENTS),
        Kind::Session | Kind::Execution | Kind::Event => Some(&PG_STAT_ACTIVITY),
    }
}

/// The roles whose records a reader sees; `None` if it sees all records. Nodes apply this before the limit of a read.
pub(crate) fn visible_roles(reader: &Authority) -> Option<Vec<u32>> {
    let sees_all = reader.has_role(catalog::system::READ_ALL_STATS);
    (!sees_all).then(|| reader.roles.iter().map(|role| role.0).collect())
}

/// The record without what the reader may not see, or `None` if it may see nothing of it.
///
/// `sees_all`: the reader has the rights of pg_read_all_stats. `has_role`: it has those of the role with this OID.
/// A blocker whose work is hidden has an empty state.
pub fn visible(mut record: Record, sees_all: bool, has_role: &dyn Fn(u32) -> bool) -> Option<Record> {
    if sees_all {
        return Some(record);
    }
    let role = record.role()?;
    let blocker = match &mut record {
        Record::Session(sample) => sample.blocker.as_mut(),
        Record::Execution(execution) => execution.blocker.as_mut(),
        Record::Metrics(_) | Record::Statement(_) | Record::Event(_) => None,
    };
    if let Some(blocker) = blocker.filter(|blocker| !has_role(blocker.client.role)) {
        let client = std::mem::take(&mut blocker.client);
        *blocker = Blocker { client, statement: system_views::HIDDEN.to_owned(), ..Blocker::default() };
    }
    has_role(role).then_some(record)
}
