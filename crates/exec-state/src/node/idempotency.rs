//! What a node must know and do before the first idempotency key of a database: the scopes of its roles, and its schedule.
//!
//! So a database without keys has no schedule, and later keys cost no message for either.

use std::sync::Arc;

use ::jobs::{OwnedSchedule, Recurrence};
use base::map::HashMap;
use catalog::idempotency::Scopes;
use catalog::{DescriptorId, Snapshot, keys};
use datum::Result;
use parking_lot::Mutex;
use txn::Transaction;

use crate::basics::error::from_repeatable;
use crate::node::Node;
use crate::services::job_rows::ROW_TTL_KIND;
use crate::session::settings::{definition, units};

/// The setting that says how long a key is kept.
pub(crate) const TTL: &str = "idempotency_key_ttl";
/// The job reads all entries, so it runs only so often within their TTL.
const RUNS_IN_TTL: i64 = 24;

/// The databases whose keys this node has used.
#[derive(Default)]
pub(crate) struct Databases {
    /// By their storages. A restore gives a database a new one.
    prepared: Mutex<HashMap<u32, PreparedDatabase>>,
    /// Otherwise the first sessions would all write the schedule.
    preparing: tokio::sync::Mutex<()>,
}

struct PreparedDatabase {
    database: DescriptorId,
    /// They never change.
    scopes: Arc<Scopes>,
    schedule: Option<OwnedSchedule>,
    /// The last version of the catalog that is known to want this schedule.
    version: u64,
}

/// The scopes of a database with this storage. When this returns, the database has its schedule.
pub(crate) async fn scopes(node: &Node, database: DescriptorId, storage: u32) -> Result<Arc<Scopes>> {
    match prepared_scopes(node, database, storage)? {
        Some(scopes) => Ok(scopes),
        None => Box::pin(prepare(node, database, storage)).await,
    }
}

/// `None` if this node has not written the schedule that the catalog wants now.
fn prepared_scopes(node: &Node, database: DescriptorId, storage: u32) -> Result<Option<Arc<Scopes>>> {
    let catalog = node.catalog.latest();
    let mut all = node.idempotency.prepared.lock();
    let Some(prepared) = all.get_mut(&storage) else { return Ok(None) };
    if prepared.version < catalog.version {
        if prepared.schedule != schedule(&catalog, database)? {
            return Ok(None);
        }
        prepared.version = catalog.version;
    }
    Ok(Some(prepared.scopes.clone()))
}

async fn prepare(node: &Node, database: DescriptorId, storage: u32) -> Result<Arc<Scopes>> {
    let _preparing = node.idempotency.preparing.lock().await;
    if let Some(scopes) = prepared_scopes(node, database, storage)? {
        return Ok(scopes);
    }
    let catalog = node.catalog.latest();
    let schedule = schedule(&catalog, database)?;
    let context = (node, database, storage, schedule.clone());
    let storing = node.durable_jobs.transact(&context, |txn, (node, database, storage, schedule)| {
        Box::pin(store(txn, node, *database, *storage, schedule.clone()))
    });
    let (scopes, has_written) = storing.await.map_err(|error| from_repeatable(&error))?;
    let scopes = Arc::new(scopes);
    let prepared = PreparedDatabase { database, scopes: scopes.clone(), schedule, version: catalog.version };
    node.idempotency.prepared.lock().retain(|_, other| catalog.database_by_id(other.database).is_some());
    node.idempotency.prepared.lock().insert(storage, prepared);
    // A write whose outcome was unknown has not been announced.
    node.durable_jobs.wake();
    if has_written {
        node.durable_jobs.announce().await;
    }
    Ok(scopes)
}

/// Reads the scopes, and writes the schedule if it differs. Returns whether it did.
async fn store(
    txn: &mut Transaction,
    node: &Node,
    database: DescriptorId,
    storage: u32,
    schedule: Option<OwnedSchedule>,
) -> txn::Result<(Scopes, bool)> {
    let mut values = txn.get(&[keys::descriptor(database), Scopes::key(storage)], None).await?.into_iter();
    let (descriptor, scopes) = (values.next().flatten(), values.next().flatten());
    let scopes = Scopes::decode(scopes.as_deref()).map_err(txn::Error::User)?;
    // L3: the schedule must not outlive its database.
    if descriptor.is_none() || schedule.is_none() {
        return Ok((scopes, false));
    }
    Ok((scopes, node.durable_jobs.set_owned_schedule(txn, database.0, schedule).await?))
}

/// The schedule that deletes the expired keys of a database. `None` if there is no such database.
pub fn schedule(catalog: &Snapshot, id: DescriptorId) -> Result<Option<OwnedSchedule>> {
    let Some(database) = catalog.database_by_id(id) else { return Ok(None) };
    // Not the setting of a session or a role: that would change the schedule all the time.
    let stored = [Some(id), None].into_iter().filter_map(|of| catalog.settings_of(of, None));
    let stored =
        stored.flat_map(|settings| &settings.values).find(|(name, _)| name.eq_ignore_ascii_case(TTL));
    let ttl = stored.map(|(_, value)| value.as_str()).or(definition(TTL).map(|setting| setting.default));
    let millis = ttl.and_then(|ttl| units::TIME.parse(ttl).ok()).unwrap_or_default();
    let seconds = (millis / 1000 / RUNS_IN_TTL).max(1);
    Ok(Some(OwnedSchedule {
        name: format!("row-level-ttl: idempotency keys of {} [{}]", database.name, id.0),
        kind: ROW_TTL_KIND,
        description: format!("{TTL} = '{}'", units::TIME.show(millis)),
        user: database.owner.clone(),
        recurrence: Recurrence::parse(&format!("@every {seconds}s"))?,
        pause: None,
    }))
}
