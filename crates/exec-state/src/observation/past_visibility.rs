//! Who sees which records of the history, in SQL and in the console.
//!
//! The past shows a role nothing that the present would have hidden from it. A superuser sees all. A
//! member of pg_read_all_stats sees all records, but the constants only of the roles whose rights it has.
//!
//! | record | another role sees | as in |
//! |---|---|---|
//! | metrics, events of nodes | none | the console's page of nodes |
//! | statements, samples, executions, events of sessions | those of the roles whose rights it has | pg_stat_activity |
//! | the blocker in such a record | who it is; what it does only with the rights of its role | pg_stat_activity |

use catalog::DescriptorId;
use catalog::access::Authority;
use catalog::system_tables::SystemTable;
use catalog::system_tables::statistics::{PG_STAT_ACTIVITY, PG_STAT_STATEMENTS};
use datum::error::sqlstate;
use history::{Blocker, Event, Kind, Record};

use crate::node::telemetry::doubtful_text;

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
/// A blocker whose work is hidden has an empty state.
pub fn visible(mut record: Record, reader: &Authority) -> Option<Record> {
    if reader.unrestricted {
        return Some(record);
    }
    let is_monitor = reader.has_role(catalog::system::READ_ALL_STATS);
    let has_role = |role: u32| reader.has_role(DescriptorId(role));
    match record.role() {
        Some(role) if has_role(role) => {}
        _ if !is_monitor => return None,
        Some(_) => hide_constants(&mut record),
        None => {}
    }
    let blocker = match &mut record {
        Record::Session(sample) => sample.blocker.as_mut(),
        Record::Execution(execution) => {
            // Nodes of 0.5.0 have recorded the plans of refused statements.
            if execution.sqlstate.as_deref() == Some(sqlstate::INSUFFICIENT_PRIVILEGE) {
                (execution.plan, execution.plan_id) = (None, 0);
            }
            execution.blocker.as_mut()
        }
        Record::Metrics(_) | Record::Statement(_) | Record::Event(_) => None,
    };
    match blocker.filter(|blocker| !has_role(blocker.client.role)) {
        Some(blocker) if is_monitor => blocker.statement = without_constants(&blocker.statement),
        Some(blocker) => {
            let client = std::mem::take(&mut blocker.client);
            *blocker = Blocker { client, statement: system_views::HIDDEN.to_owned(), ..Blocker::default() };
        }
        None => {}
    }
    Some(record)
}

fn hide_constants(record: &mut Record) {
    match record {
        Record::Session(sample) => sample.statement = without_constants(&sample.statement),
        Record::Execution(execution) => {
            execution.statement = without_constants(&execution.statement);
            // It has constants and estimates. The records of statements have the same plan without them.
            execution.plan = None;
        }
        Record::Event(event) if has_statement(event) => event.detail = without_constants(&event.detail),
        Record::Metrics(_) | Record::Statement(_) | Record::Event(_) => {}
    }
}

/// Whether the event of a session may quote a statement. An unknown kind counts as one that does.
fn has_statement(event: &Event) -> bool {
    !matches!(event.kind.as_str(), "plan pinned" | "plan unpinned" | "pin ignored")
        && !event.detail.starts_with("cluster setting ")
}

/// A recorded text may have been cut inside of a constant.
fn without_constants(text: &str) -> String {
    Some(sql::without_constants(text)).filter(|it| !it.is_empty()).unwrap_or_else(|| doubtful_text(text))
}
