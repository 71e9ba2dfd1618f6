//! Online schema changes: the work on rows that DDL leaves to a job, so that writers go on.
//! docs/internals/schema-changes.md has the protocol and the invariants S1 to S12.
//!
//! ```text
//!   statement ─ steps ─► job: copy at t0, compare ─► session: rounds ─► locks, barrier, last round ─► … COMMIT
//!   writers ──────────────────────────────────────────────────────────┤ they wait                          ├─►
//! ```
//!
//! | file | |
//! |---|---|
//! | `context.rs`, `portable.rs` | a statement's catalog, settings and expressions, at any node |
//! | `task.rs`, `row_mapper.rs`, `converter.rs`, `checks.rs` | what a step does with rows |
//! | `large_values.rs` | stores the large values of a rewrite |
//! | `stages.rs`, `pieces.rs` | the copy: the job's runner, and its pieces |
//! | `spread.rs`, `target_writer.rs` | ranges for the new keys, and their way there |
//! | `rounds.rs` | applies the changes of writers |
//! | `partner.rs` | the session starts a job, waits for it, and publishes it |
//! | `suspension.rs` | it lets the writers in while the job runs |
//! | `pause.rs`, `drain.rs` | it takes its locks again, and applies the last round |

pub mod checks;
mod context;
mod converter;
mod drain;
mod large_values;
mod partner;
mod pause;
pub mod pieces;
pub mod portable;
mod rounds;
mod row_mapper;
mod spread;
pub mod stages;
mod suspension;
mod target_writer;
mod task;

use std::sync::atomic::Ordering;

use catalog::{DescriptorId, TableDescriptor};
use datum::error::sqlstate;
use datum::{Error, Result, apart};
use exec_state::node::Node;
use exec_state::session::SessionShared;
use exec_state::transaction::Tx;
use proto::ScanRows;
use txn::ScanOptions;

pub use context::{BuildContext, session_of};
pub use partner::{Adoption, Partner, StatementBuild, give_up};
pub use pause::max_pause;
pub use row_mapper::RowMapper;
pub use suspension::{locks_against_writers, split_locks};

/// The name of the kind of job.
pub const KIND: &str = "SCHEMA CHANGE";
/// A table with wide rows is large sooner: so many bytes count as one row.
const ROW_BYTES: u64 = 1024;
const NEEDS_BLOCKING: &str = "this change of the schema cannot run beside writers";

/// Whether this node can change schemas online.
pub fn is_available(node: &Node) -> bool {
    node.runs_builds.load(Ordering::Relaxed)
}

fn number(shared: &SessionShared, setting: &str) -> Option<u64> {
    shared.change_settings(|settings| settings.get(setting))?.parse().ok()
}

/// The number of rows from which a table is large. `None` if none is.
pub fn large_rows(shared: &SessionShared) -> Option<u64> {
    shared.change_settings(|settings| settings.online_rows())
}

/// Whether work on all rows of a table would hold up its writers for long.
pub async fn is_large(tx: &mut Tx, table: &TableDescriptor, shared: &SessionShared) -> Result<bool> {
    match large_rows(shared) {
        Some(rows) => Ok(count_rows(tx, table, rows).await? == rows),
        None => Ok(false),
    }
}

/// The rows of a table, but at most so many. Statistics may be missing or old, so this looks.
pub async fn count_rows(tx: &mut Tx, table: &TableDescriptor, most: u64) -> Result<u64> {
    if table.indexes.is_empty() || table.is_partitioned() {
        return Ok(0);
    }
    let (spans, mut found) = (table.row_spans().to_vec(), 0);
    let options = ScanOptions { row_limit: most, untracked: true, ..ScanOptions::default() };
    for (at, span) in spans.iter().enumerate() {
        if found >= most {
            break;
        }
        tx.read_spans_ahead(&spans[at..], at, &options).await;
        let mut scan = tx.uncounted_scans().scan(span.clone(), options.clone());
        while found < most {
            let Some(ScanRows::Raw(rows)) = tx.next_page(&mut scan).await? else { break };
            for (_, value) in &rows {
                found += 1 + apart::whole_len(value) as u64 / ROW_BYTES;
            }
        }
    }
    Ok(found.min(most))
}

/// Whether a job can see the table's rows, and whether they are all that the transaction knows of them.
pub fn has_unused_rows(tx: &mut Tx, table: &TableDescriptor) -> bool {
    let spans = table.spans().to_vec();
    let is_of_table = |read: &base::Span| {
        spans
            .get(spans.partition_point(|span| span.end <= read.start))
            .is_some_and(|span| span.overlaps(read))
    };
    !tx.effects.online.scanned.contains(&table.id)
        && !spans.iter().any(|span| tx.txn().has_writes_in(span))
        && !tx.txn().read_set().spans().any(|read| is_of_table(&read))
}

/// Whether other sessions can write a table.
pub fn is_shared(node: &Node, table: DescriptorId) -> bool {
    let committed = node.catalog.latest();
    let schema = committed.table_by_id(table).and_then(|table| committed.schema_by_id(table.schema));
    schema.is_some_and(|schema| schema.temporary.is_none())
}

/// The error that makes a statement run again, and keep the writers out. `why` is a sentence.
pub fn needs_blocking(why: impl Into<String>) -> Error {
    let error = Error::new(sqlstate::FEATURE_NOT_SUPPORTED, NEEDS_BLOCKING).detail(why);
    error.hint("Lock the table with LOCK TABLE first.")
}

/// [`needs_blocking`] for an expression that a job cannot evaluate as the statement's session would (S8).
pub fn needs_session() -> Error {
    needs_blocking("It calls a function that may use temporary objects or other state of the session.")
}

/// The reason in an error of [`needs_blocking`].
pub fn obstacle(error: &Error) -> Option<String> {
    let fields = error.fields();
    // A routine can raise any message.
    fields.detail.clone().filter(|_| !fields.is_raised && fields.message == NEEDS_BLOCKING)
}

/// Tells the client, once for each table, that its writers wait for the transaction.
pub fn tell_blocking(tx: &mut Tx, shared: &SessionShared, table: DescriptorId, why: &str) {
    let Some(name) = tx.catalog.table_by_id(table).map(|table| table.name.clone()) else { return };
    if tx.effects.online.told.insert(table) {
        let message = format!("writers of table \"{name}\" wait until this transaction ends");
        shared.tell(Error::new(sqlstate::SUCCESSFUL_COMPLETION, message).detail(why));
    }
}
