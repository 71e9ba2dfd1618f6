//! Validates the foreign keys that a restore has published as NOT VALID, because they reference tables of the cluster.
//!
//! VALIDATE CONSTRAINT holds up no writer. Inside of the publication, the check would have to keep them out.

use std::sync::Arc;

use catalog::backup::TableName;
use catalog::{Descriptor, Snapshot, system};
use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::basics::api::Startup;
use exec_state::basics::error::is_retryable;
use exec_state::node::{Node, stored_catalog};
use proto::BoxFuture;
use restore::Plan;
use sql_eval::deparse::quote_name;
use txn::TxnOptions;

use crate::session::{NullSink, Session};

/// Whatever the defaults of the database say.
const SETTINGS: [(&str, &str); 5] = [
    ("application_name", "holdfast restore"),
    ("statement_timeout", "0"),
    ("lock_timeout", "0"),
    ("transaction_timeout", "0"),
    ("default_transaction_read_only", "off"),
];

/// Validates the keys that the warnings of a publication name. Returns the warnings that remain. It can be repeated.
///
/// # Errors
/// Only those after which another call may succeed: 40001, 40P01, 40003, 57P03.
pub fn validate<'a>(
    node: &'a Arc<Node>,
    plan: &'a Plan,
    warnings: Vec<Error>,
) -> BoxFuture<'a, Result<Vec<Error>>> {
    Box::pin(async move {
        if warnings.iter().all(|warning| warning.fields().constraint.is_none()) {
            return Ok(warnings);
        }
        let (_, catalog) = stored_catalog::begin(&node.catalog, TxnOptions::default()).await?;
        let mut remaining = Vec::new();
        for warning in warnings {
            let keys = keys_of(&catalog, plan, &warning);
            let mut outcome = if keys.is_empty() { Err(None) } else { Ok(()) };
            for (table, key) in keys {
                match run(node, &catalog, &table, &key).await {
                    Err(error) if may_pass(&error) => return Err(error),
                    Err(error) => outcome = Err(Some(error)),
                    Ok(()) => {}
                }
            }
            remaining.extend(outcome.err().map(|cause| match cause.as_ref().map(Error::fields) {
                Some(cause) => warning.detail(cause.detail.as_ref().unwrap_or(&cause.message).clone()),
                None => warning,
            }));
        }
        Ok(remaining)
    })
}

fn may_pass(error: &Error) -> bool {
    is_retryable(error)
        || matches!(error.code(), sqlstate::STATEMENT_COMPLETION_UNKNOWN | sqlstate::CANNOT_CONNECT_NOW)
}

/// The key that a warning names, with its table. Several databases can have one.
fn keys_of(catalog: &Snapshot, plan: &Plan, warning: &Error) -> Vec<(TableName, String)> {
    let fields = warning.fields();
    let (Some(schema), Some(name), Some(key)) = (&fields.schema, &fields.table, &fields.constraint) else {
        return Vec::new();
    };
    let names = catalog.databases().map(|it| TableName {
        database: it.name.clone(),
        schema: schema.clone(),
        name: name.clone(),
    });
    let is_restored = |name: &TableName| {
        let table = name.find(catalog).and_then(|id| catalog.get(id));
        matches!(table, Some(Descriptor::Table(table)) if plan.new_storages().contains(&table.storage_id))
    };
    names.filter(is_restored).map(|name| (name, key.clone())).collect()
}

async fn run(node: &Arc<Node>, catalog: &Snapshot, table: &TableName, key: &str) -> Result<()> {
    let startup = Startup {
        user: catalog.role_by_id(system::ROOT).map_or(system::OWNER, |role| role.name.as_str()).to_owned(),
        database: table.database.clone(),
        settings: SETTINGS.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect(),
        ..Startup::default()
    };
    let secret = node.env.secret_rng().next_u64() as i32;
    let mut session = Session::open(node.clone(), startup, node.background_pid(), secret).await?;
    let (schema, name, key) = (quote_name(&table.schema), quote_name(&table.name), quote_name(key));
    let statement = format!("ALTER TABLE {schema}.{name} VALIDATE CONSTRAINT {key}");
    let done = session.simple(&statement, &mut NullSink).await;
    session.close().await;
    done.map(drop)
}
