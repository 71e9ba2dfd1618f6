//! What RESTORE means for the catalog. The crate `backup` moves the rows.
//!
//! ```text
//!   Source + Options ─► Selection ─► Plan: reserved storage ─► (the rows are written) ─► Draft ─► one commit
//!                                      └─ abandoned: the storage is cleared later           ▲
//!                                                                                  the newest catalog
//! ```
//! docs/internals/backup.md has the invariants V1 to V6, and docs/sql/restored-objects.md what users see.

mod built_ins;
mod callees;
mod contents;
mod cron;
mod dependencies;
mod descriptors;
mod draft;
mod foreign_keys;
mod id_map;
mod idempotency_keys;
mod left_out;
mod names;
mod occupied;
mod plan;
mod regions;
mod roles;
mod selection;
mod shards;
mod soundness;
mod standby;
mod steps;
mod stored_oids;
mod streams;
mod template;
mod texts;

use std::collections::BTreeMap;
use std::sync::Arc;

use base::Key;
use bytes::Bytes;
use catalog::backup::Scope;
use catalog::{
    DatabaseDescriptor, Descriptor, DescriptorId, RoleDescriptor, Snapshot, TableDescriptor, system, zone,
};
use datum::Error;
use datum::error::sqlstate;
use exec_state::basics::planted::{self, Bug};
use exec_state::services::restore_options::{CopyRequest, Options, Request, TableRequest};
use proto::BoxFuture;

pub use plan::{Move, Plan, Rewriter};
pub use regions::place;
use selection::Selection;
pub use standby::check_followed;
pub use steps::{abandon, check, prepare, publish};
pub use stored_oids::StoredOids;
pub use template::{DatabaseCopy, RewrittenTables, template_at, with_sequences};

/// A backup at the moment that is restored.
#[derive(Clone)]
pub struct Source {
    /// What was backed up.
    pub scope: Scope,
    /// Its descriptors, from [`catalog::backup::snapshot_of`].
    pub catalog: Snapshot,
    /// The keys of its parts of the kind [`catalog::backup::PartKind::System`].
    pub system_keys: BTreeMap<Key, Bytes>,
}

/// Runs inside of the transaction that makes a step of a restore, before its commit. It may run several times. An error
/// stops the step.
pub type Within<'a, T> =
    &'a (dyn for<'t> Fn(&'t mut txn::Transaction, &'t T) -> BoxFuture<'t, txn::Result<()>> + Send + Sync);

/// A restore, beside one version of the cluster's catalog.
#[derive(Clone, Copy)]
struct Restore<'a> {
    source: &'a Source,
    options: &'a Options,
    selection: &'a Selection,
    live: &'a Snapshot,
}

/// The new descriptors, by their ids in the backup.
type Restored = BTreeMap<DescriptorId, Descriptor>;

/// Why no draft can be made.
struct Failure {
    /// The view without which there may be one.
    view: Option<DescriptorId>,
    error: Error,
}

impl<'a> Restore<'a> {
    fn backup(&self) -> &'a Snapshot {
        &self.source.catalog
    }

    fn is_cluster(&self) -> bool {
        matches!(self.options.request, Request::Cluster)
    }

    /// What CREATE DATABASE asks for, if the source is a database of this cluster.
    fn copy(&self) -> Option<&'a CopyRequest> {
        if let Request::Copy(copy) = &self.options.request { Some(copy) } else { None }
    }

    /// The role of the cluster that one of the backup is. In a copy, its name may belong to another role by now (DC7).
    fn live_role(&self, old: &RoleDescriptor) -> Option<&'a Arc<RoleDescriptor>> {
        match self.copy().is_some() && !planted::on(Bug::CopyMatchesNames) {
            true => self.live.role_by_id(old.id),
            false => self.live.role(&old.name),
        }
    }

    /// The role that takes the place of a missing owner: the restoring one, unless it was dropped meanwhile.
    fn heir(&self) -> Arc<RoleDescriptor> {
        let role = self.live.role(&self.options.role).or(self.live.role_by_id(system::ROOT));
        role.cloned().unwrap_or_else(|| Arc::new(RoleDescriptor::new(system::ROOT, system::OWNER)))
    }

    /// The database of the cluster to which one of the backup goes.
    fn live_database(&self, old: DescriptorId) -> Option<&'a Arc<DatabaseDescriptor>> {
        self.live.database(self.selection.databases.get(&old)?)
    }

    /// The schema in a database of the cluster that has the name of one of the backup.
    fn live_schema(&self, database: DescriptorId, old: DescriptorId) -> Option<DescriptorId> {
        Some(self.live.schema(database, &self.backup().schema_by_id(old)?.name)?.id)
    }

    /// The table or view of the cluster that has the name of one of the backup. Both ids are the backup's.
    fn live_table(&self, database: DescriptorId, old: DescriptorId) -> Option<&'a Arc<TableDescriptor>> {
        let old = self.backup().table_by_id(old)?;
        self.live.table(self.live_schema(self.live_database(database)?.id, old.schema)?, &old.name)
    }
}

impl Failure {
    /// This object of the backup cannot be restored.
    fn of(restore: &Restore<'_>, id: DescriptorId, mut error: Error) -> Failure {
        // It would point into a stored text.
        error.fields_mut().position = None;
        let view = restore.backup().table_by_id(id).and_then(|table| table.query()).map(|_| id);
        Failure { view, error: error.within(format!("restoring {}", describe(restore.backup(), id))) }
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Failure {
        Failure { view: None, error }
    }
}

/// An object as messages name it: `table shop.public.orders`.
fn describe(catalog: &Snapshot, id: DescriptorId) -> String {
    if let Some(object) = catalog.object(id) {
        return match catalog::backup::TableName::of(catalog, id) {
            Some(name) => format!("{} {name}", object.noun),
            None => format!("{} \"{}\"", object.noun, object.name),
        };
    }
    match (catalog.get(id), catalog.index_by_oid(id)) {
        (Some(Descriptor::Role(role)), _) => format!("role \"{}\"", role.name),
        (Some(Descriptor::DefaultPrivileges(_)), _) => "default privileges".to_owned(),
        (_, Some((_, index))) => format!("index \"{}\"", index.name),
        _ if id == zone::DEFAULT => "RANGE default".to_owned(),
        _ if id == zone::SYSTEM => "RANGE system".to_owned(),
        _ => format!("object {}", id.0),
    }
}

fn warning(message: impl Into<String>) -> Error {
    Error::new(sqlstate::WARNING, message)
}

fn damaged(what: &str) -> Error {
    catalog::corrupt(format!("the definition of {what} in the backup is invalid"))
}
