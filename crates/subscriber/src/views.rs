//! The rows of the system views about subscriptions. `catalog::system_tables` has their columns.

use catalog::Snapshot;
use catalog::access::Authority;
use catalog::streams::Lsn;
use catalog::system_tables::pg_catalog::PG_SUBSCRIPTION;
use datum::error::sqlstate;
use datum::{Batch, Datum, Error, Type};
use exec::Node;
use exec::subscriptions::Caller;

use crate::client::ConnectionString;
use crate::records::{Step, Stored, TableState};
use crate::summary::{self, State, Summary};

pub(crate) async fn rows(node: &Node, caller: Caller<'_>, view: &str, used: &[usize]) -> jobs::Result<Batch> {
    let Caller { txn, catalog, rights, database, .. } = caller;
    let all = summary::read(node, txn, &catalog).await?;
    let is_secret =
        |at: &usize| PG_SUBSCRIPTION.columns.get(*at).is_some_and(|(name, _)| *name == "subconninfo");
    let mut rows: Vec<Vec<Datum>> = Vec::new();
    for (summary, stored) in &all {
        match view {
            "pg_subscription" if !rights.user.unrestricted && used.iter().any(is_secret) => {
                let message = "permission denied for table pg_subscription";
                return Err(Error::new(sqlstate::INSUFFICIENT_PRIVILEGE, message).into());
            }
            "pg_subscription" => rows.push(definition(summary, stored, &rights.user)),
            "pg_subscription_rel" if summary.database == database => rows.extend(tables(stored)),
            "pg_stat_subscription" => rows.extend(workers(summary, stored)),
            "pg_stat_subscription_stats" => {
                let errors = [stored.progress.apply_errors, stored.progress.copy_errors].map(int8);
                rows.push(named(summary).into_iter().chain(errors).chain([Datum::Null]).collect());
            }
            "holdfast_subscriptions" => rows.push(overview(summary, stored, &catalog, &rights.user)),
            _ => {}
        }
    }
    let mut batch = Batch::new(rows.first().map_or(0, Vec::len));
    for row in rows {
        batch.push(row);
    }
    Ok(batch)
}

fn lsn(position: u64) -> Datum {
    Lsn(position).to_datum()
}

/// NULL for 0.
fn known_lsn(position: u64) -> Datum {
    if position == 0 { Datum::Null } else { lsn(position) }
}

fn int8(count: u64) -> Datum {
    Datum::Int8(i64::try_from(count).unwrap_or(i64::MAX))
}

fn named(summary: &Summary) -> [Datum; 2] {
    [Datum::Oid(summary.id), Datum::text(&summary.name)]
}

fn definition(summary: &Summary, stored: &Stored, user: &Authority) -> Vec<Datum> {
    let it = &stored.subscription;
    vec![
        Datum::Oid(it.id),
        Datum::Oid(it.database),
        lsn(it.skip_lsn),
        Datum::text(&it.name),
        Datum::Oid(it.owner),
        Datum::Bool(summary.state != State::Disabled),
        Datum::Bool(it.is_binary),
        Datum::Bool(it.is_streaming),
        Datum::text("d"),
        Datum::Bool(it.disables_on_error),
        if user.unrestricted {
            Datum::text(ConnectionString::without_secrets(&it.connection))
        } else {
            Datum::Null
        },
        it.slot.as_ref().map_or(Datum::Null, Datum::text),
        Datum::text(&it.synchronous_commit),
        Datum::array(Type::Text, it.publications.iter().map(Datum::text).collect()),
        // The columns of PostgreSQL 18. The first one is computed from `substream`.
        Datum::Null,
        Datum::Bool(true),
        Datum::Bool(it.newer.runs_as_owner),
        Datum::Bool(it.newer.failover),
        Datum::text(if it.newer.skips_replicated { "none" } else { "any" }),
    ]
}

fn tables(stored: &Stored) -> Vec<Vec<Datum>> {
    let row = |(table, state): (&u32, &TableState)| {
        let (letter, snapshot) = match *state {
            TableState::New => ("i", 0),
            TableState::Copying => ("d", 0),
            // Until the stream gets there, the table is ahead of the others.
            TableState::Copied(snapshot) if snapshot > stored.progress.lsn => ("s", snapshot),
            TableState::Copied(snapshot) => ("r", snapshot),
        };
        vec![Datum::Oid(stored.subscription.id), Datum::Oid(*table), Datum::text(letter), known_lsn(snapshot)]
    };
    stored.tables.iter().map(row).collect()
}

/// A row for the stream, and one for a table that is being copied.
fn workers(summary: &Summary, stored: &Stored) -> Vec<Vec<Datum>> {
    let progress = &stored.progress;
    let is_stuck = progress.error.as_ref().is_some_and(|error| error.step != Step::Copy);
    if summary.node.is_none() || is_stuck {
        return vec![named(summary).into_iter().chain(vec![Datum::Null; 8]).collect()];
    }
    // No session has a negative process id.
    let pid = Datum::Int4(-i32::try_from(summary.job.0).unwrap_or(i32::MAX));
    let sent = progress.last_message.map_or(Datum::Null, |(sent, _)| Datum::TimestampTz(sent));
    let received = progress.last_message.map_or(Datum::Null, |(_, received)| Datum::TimestampTz(received));
    let position = known_lsn(progress.lsn);
    let stream = [
        pid.clone(),
        Datum::Null,
        position.clone(),
        sent.clone(),
        received,
        position,
        sent,
        Datum::text("apply"),
    ];
    let mut rows: Vec<Vec<Datum>> = vec![named(summary).into_iter().chain(stream).collect()];
    for (table, _) in stored.tables.iter().filter(|(_, state)| **state == TableState::Copying) {
        let copy = [pid.clone(), Datum::Oid(*table)];
        rows.push(
            named(summary)
                .into_iter()
                .chain(copy)
                .chain(vec![Datum::Null; 5])
                .chain([Datum::text("table synchronization")])
                .collect(),
        );
    }
    rows
}

fn overview(summary: &Summary, stored: &Stored, catalog: &Snapshot, user: &Authority) -> Vec<Datum> {
    let (progress, error) = (&stored.progress, stored.progress.error.as_ref());
    let copied = stored.tables.values().filter(|state| state.snapshot().is_some()).count();
    let rest = [
        catalog.database_by_id(summary.database).map_or(Datum::Null, |database| Datum::text(&database.name)),
        Datum::text(summary.state.name()),
        int8(summary.job.0),
        summary.node.map_or(Datum::Null, |node| int8(node.0)),
        known_lsn(progress.lsn),
        Datum::Float8(summary.lag.as_secs_f64()),
        int8(stored.tables.len() as u64),
        int8(copied as u64),
        int8(progress.rows_copied),
        error.filter(|_| user.has_role(summary.owner)).map_or(Datum::Null, |error| Datum::text(&error.text)),
        error.map_or(Datum::Null, |error| Datum::TimestampTz(error.at)),
        match error.map(|error| error.step) {
            Some(Step::Apply(commit_lsn)) => lsn(commit_lsn),
            _ => Datum::Null,
        },
        Datum::text(if stored.subscription.newer.skips_replicated { "none" } else { "any" }),
        Datum::Bool(stored.subscription.newer.failover),
        Datum::Bool(stored.subscription.newer.runs_as_owner),
    ];
    named(summary).into_iter().chain(rest).collect()
}
