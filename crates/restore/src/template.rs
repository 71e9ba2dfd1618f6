//! CREATE DATABASE … TEMPLATE: a restore whose source is a database of this cluster. docs/internals/copies.md has the
//! invariants DC1 to DC7.
//!
//! A job makes the steps of a restore, from [`template_at`]. A small template without sessions is a [`DatabaseCopy`]:
//! the statement's transaction reads and writes all rows, so it needs no reservation, and a failure leaves nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use base::{Key, Timestamp};
use bytes::Bytes;
use catalog::access::{Access, Acl, AclItem, ObjectKind, PUBLIC, Privileges};
use catalog::backup::{Scope, snapshot_of};
use catalog::{
    AUDIT_LOG, Descriptor, DescriptorId, LoginRules, SettingsDescriptor, Snapshot, encoding, keys, system,
};
use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::basics::planted::{self, Bug};
use exec_state::node::{Node, sequence};
use exec_state::transaction::{ReadsAt, Tx};
use proto::BoxFuture;

use super::draft::{Draft, stored_oids};
use super::id_map::IdMap;
use super::roles::RoleMap;
use super::selection::Selection;
use super::stored_oids::StoredOids;
use super::{CopyRequest, Options, Plan, Restore, Restored, Source, contents, idempotency_keys};

/// The copy of a database. Its caller moves the rows between [`DatabaseCopy::begin`] and [`DatabaseCopy::publish`].
pub struct DatabaseCopy {
    /// The template.
    pub source: Source,
    /// Where its rows go.
    pub plan: Plan,
    /// What changes in them.
    pub oids: StoredOids,
    options: Options,
    selection: Selection,
    live: Arc<Snapshot>,
    draft: Draft,
}

impl DatabaseCopy {
    /// Plans the copy of a template in this catalog. The objects in it keep their owners.
    pub fn begin(
        node: &Node,
        live: Arc<Snapshot>,
        request: CopyRequest,
    ) -> BoxFuture<'_, Result<DatabaseCopy>> {
        Box::pin(async move {
            let template = DescriptorId(request.template);
            let source = source_of(&live, template)?;
            let options = Options::from(request);
            let selection = Selection::new(&source, &options)?;
            let restore = Restore { source: &source, options: &options, selection: &selection, live: &live };
            let first = node.catalog.take_ids(Plan::id_count(&restore) + draft_id_count(&restore)).await?;
            let search = live.search(template);
            let plan = Plan::new(&restore, first, u32::MAX);
            let draft = Draft::new(&restore, &plan, first_draft_id(&restore, &plan))?;
            let oids = StoredOids::new(&draft).unwrap_or_default();
            drop(search);
            Ok(DatabaseCopy { source, plan, oids, options, selection, live, draft })
        })
    }

    /// Writes the descriptors, sequences and statistics. Returns the warnings for the client.
    pub fn publish<'a>(self, node: &'a Node, tx: &'a mut Tx) -> BoxFuture<'a, Result<Vec<Error>>> {
        Box::pin(async move {
            let DatabaseCopy { mut source, plan, options, selection, live, mut draft, .. } = self;
            // Sequences are read after the rows, so they are not behind them.
            for id in &selection.objects {
                if let Some(found) = source.catalog.sequence_by_id(*id).cloned() {
                    let state = node.sequences.state(&found).await?;
                    source.system_keys.insert(keys::sequence(found.counter), sequence::encode(state));
                }
            }
            idempotency_keys::settle(node, tx, &plan, &draft).await?;
            for (id, descriptor) in &draft.restored {
                if let Descriptor::Database(_) = descriptor {
                    // This claims its name.
                    tx.put_descriptor(*id, descriptor.clone())?;
                }
            }
            let warnings = std::mem::take(&mut draft.warnings);
            let restore = Restore { source: &source, options: &options, selection: &selection, live: &live };
            contents::write(node, tx, &restore, &plan, draft)?;
            Ok(warnings)
        })
    }
}

/// What the job of a copy needs for the tables whose rows hold OIDs.
pub struct RewrittenTables {
    oids: StoredOids,
    /// Reads the large values of the template.
    tx: Tx,
}

impl RewrittenTables {
    /// For a plan that [`prepare`](super::prepare) has made, and the template at this moment.
    pub fn open<'a>(
        node: &'a Arc<Node>,
        source: &'a Source,
        options: &'a Options,
        plan: &'a Plan,
        at: Timestamp,
    ) -> BoxFuture<'a, Result<RewrittenTables>> {
        Box::pin(async move {
            let live = node.newest_catalog().await?;
            let selection = Selection::new(source, options)?;
            let restore = Restore { source, options, selection: &selection, live: &live };
            let draft = Draft::new(&restore, plan, first_draft_id(&restore, plan))?;
            let oids = StoredOids::new(&draft).unwrap_or_default();
            let memory = node.memory.child("restore", node.config.session_bytes_max);
            let tx = Tx::begin(&node.catalog, &memory, None, ReadsAt::AsOf(at)).await?;
            Ok(RewrittenTables { oids, tx })
        })
    }

    /// Their new storages.
    pub fn storages(&self) -> &BTreeSet<u32> {
        self.oids.storages()
    }

    /// See [`StoredOids::copy`].
    ///
    /// # Errors
    /// As that.
    pub async fn copy(
        &mut self,
        key: &Key,
        moved: (Key, Bytes),
        copied: &mut Vec<(Key, Bytes)>,
    ) -> Result<()> {
        self.oids.copy(&mut self.tx, key, moved, copied).await
    }
}

/// A template at one moment, without its rows and the states of its sequences (DC1).
///
/// # Errors
/// 3D000 if it did not exist then; those of a read at that time.
pub fn template_at(node: &Node, template: DescriptorId, at: Timestamp) -> BoxFuture<'_, Result<Source>> {
    Box::pin(async move {
        let then = node.catalog_at(at).await?;
        source_of(&then, template)
    })
}

/// Adds the states of the sequences to the result of [`template_at`]. Only the publication needs them, and each may
/// cost a round trip.
///
/// # Errors
/// Those of a read at that time.
pub fn with_sequences<'a>(
    node: &'a Node,
    template: &'a Source,
    at: Timestamp,
) -> BoxFuture<'a, Result<Source>> {
    Box::pin(async move {
        let catalog = &template.catalog;
        let sequences: Vec<_> =
            catalog.descriptors().filter_map(|(id, _)| catalog.sequence_by_id(id)).collect();
        let wanted: Vec<Key> = sequences.iter().map(|sequence| keys::sequence(sequence.counter)).collect();
        let mut txn = node.coordinator.read_at(at).await?;
        let mut states = txn.get(&wanted, None).await?;
        // A stored bound is ahead of the last value. While no bound has changed since, the present values lie between
        // those of that moment and the bounds. So the copy of an idle template skips none.
        if !wanted.is_empty() && !txn.is_any_written_above(&wanted, at).await? {
            let mut present = Vec::new();
            for found in sequences {
                present.push(Some(sequence::encode(node.sequences.state(found).await?)));
            }
            if !txn.is_any_written_above(&wanted, at).await? {
                states = present;
            }
        }
        let mut source = template.clone();
        source
            .system_keys
            .extend(wanted.into_iter().zip(states).filter_map(|(key, state)| Some((key, state?))));
        Ok(source)
    })
}

/// What a backup of the template would have. As in PostgreSQL, its own comment and most of its settings are left out.
fn source_of(catalog: &Snapshot, template: DescriptorId) -> Result<Source> {
    let _search = catalog.search(template);
    let database = catalog.database_by_id(template);
    let database =
        database.ok_or_else(|| Error::new(sqlstate::INVALID_CATALOG_NAME, "the template was dropped"))?;
    if database.regions.is_some() {
        return Err(Error::unsupported("copying a database with regions")
            .hint("Use BACKUP, and RESTORE with new_db_name."));
    }
    let scope = Scope::Databases(vec![database.name.clone()]);
    let mut stored = Vec::new();
    let mut system_keys = BTreeMap::new();
    for id in scope.contents(catalog).descriptors {
        let bytes = match catalog.get(id) {
            Some(Descriptor::Settings(settings)) => {
                // DC6
                let mut kept = SettingsDescriptor::clone(settings);
                kept.values.retain(|(name, _)| name.eq_ignore_ascii_case(AUDIT_LOG));
                if kept.values.is_empty() {
                    continue;
                }
                encoding::encode(&Descriptor::Settings(Arc::new(kept)))?
            }
            Some(Descriptor::Comment(of, _)) if *of == template => continue,
            _ => scope.stored_descriptor(catalog, id)?,
        };
        stored.push((keys::descriptor(id), Bytes::from(bytes)));
        if let Some(statistics) = catalog.statistics(id) {
            system_keys.insert(keys::statistics(id), Bytes::from(encoding::encode_statistics(&statistics)?));
        }
    }
    Ok(Source { scope, catalog: snapshot_of(stored)?, system_keys })
}

/// The ids that the plan of a copy takes for its objects, because its rows may hold them (DC2). 0 for a restore.
pub(super) fn draft_id_count(restore: &Restore<'_>) -> u32 {
    // A descriptor needs ids for its parts, for itself, and perhaps for the copy of a zone.
    let counts = restore.backup().descriptors().map(|(_, it)| it.ids().len() as u32 + 2);
    if restore.copy().is_some() { counts.sum::<u32>() + 1 } else { 0 }
}

/// The first of these ids.
pub(super) fn first_draft_id(restore: &Restore<'_>, plan: &Plan) -> u32 {
    plan.reservation().0 + Plan::id_count(restore)
}

/// Removes the warnings about stored OIDs, if the copy rewrites these.
pub(super) fn forget_oid_warnings(restore: &Restore<'_>, draft: &mut Draft) {
    if restore.copy().is_some() && StoredOids::new(draft).is_some() {
        let outdated = draft.tables().filter_map(|table| stored_oids(&draft.catalog, table.id));
        let outdated: Vec<String> = outdated.map(|warning| warning.fields().message.clone()).collect();
        draft.warnings.retain(|warning| !outdated.contains(&warning.fields().message));
    }
}

/// Gives the database of a copy its owner, its options and its privileges.
pub(super) fn settle_database(restore: &Restore<'_>, ids: &IdMap, roles: &RoleMap, restored: &mut Restored) {
    let Some(copy) = restore.copy() else { return };
    let template = DescriptorId(copy.template);
    let owner = restore.live.role_by_id(DescriptorId(copy.owner)).cloned().unwrap_or_else(|| restore.heir());
    if let Some(Descriptor::Database(database)) = restored.get_mut(&template) {
        let database = Arc::make_mut(database);
        database.owner.clone_from(&owner.name);
        database.is_template = copy.is_template;
        database.logins = LoginRules { is_closed: copy.is_closed, limit: copy.connection_limit };
    }
    let mut access = Access { acl: privileges(restore, template, roles, owner.id), ..Access::default() };
    if let Some(Descriptor::Access(_, old)) = restored.remove(&Access::id(template)) {
        access.built_ins.clone_from(&old.built_ins);
    }
    if access != Access::default() {
        restored.insert(Access::id(template), Descriptor::Access(ids.object(template), Arc::new(access)));
    }
}

/// DC6: the privileges of a new database, with CONNECT only for the roles that had it on the template at the moment of
/// the copy, and still have it. `None` if these are all roles. template1 is there to be in each new database.
fn privileges(
    restore: &Restore<'_>,
    template: DescriptorId,
    roles: &RoleMap,
    owner: DescriptorId,
) -> Option<Acl> {
    let acl_in = |catalog: &Snapshot| Some(catalog.acl(template, &catalog.object(template)?).into_owned());
    let lists: Vec<Acl> = [restore.backup(), restore.live].into_iter().filter_map(acl_in).collect();
    let may_connect = |role: DescriptorId| lists.iter().all(|acl| acl.of(&[role]).0.has(Privileges::CONNECT));
    if may_connect(PUBLIC) || template == system::TEMPLATE1 || planted::on(Bug::CopyIsOpen) {
        return None;
    }
    let grantees = lists.iter().flat_map(|acl| &acl.0).map(|item| item.grantee);
    let connecting = grantees.filter(|role| may_connect(*role)).filter_map(|role| roles.get(role));
    let first = [(PUBLIC, Privileges::TEMPORARY), (owner, ObjectKind::Database.privileges())];
    let mut acl = Acl::default();
    for (grantee, privileges) in first.into_iter().chain(connecting.map(|role| (role, Privileges::CONNECT))) {
        acl.grant(AclItem { grantee, grantor: owner, privileges, grantable: Privileges::NONE });
    }
    Some(acl)
}
