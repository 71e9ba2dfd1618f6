//! DDL: tables, indexes, sequences, views, schemas, databases, roles, privileges.
//!
//! Each change is part of the transaction that makes it: it writes the descriptors, its later statements see them, and
//! a rollback undoes them. The same transaction writes rows that must be created or copied (for a new index or a new
//! primary key). For a large table a job does that (`online`).

mod access;
mod alter;
mod alter_column;
mod alter_descendants;
mod alter_identity;
mod analyze;
mod authorize;
mod auxiliaries;
mod collations;
mod column_names;
mod comment;
mod commutation;
mod commutative;
mod constraints;
mod create;
mod database;
mod database_options;
mod domains;
mod drop;
mod event_report;
mod extension_alternatives;
mod extension_members;
mod extensions;
mod grants;
mod impact;
mod index;
mod inheritance;
mod large_objects;
mod locality;
mod locks;
mod materialized;
mod mistyped;
mod names;
mod not_null;
mod online;
mod owned;
mod partition_triggers;
mod partitions;
mod policies;
mod publications;
mod region_type;
mod regions;
mod reindex;
mod relation_literals;
mod replica_identity;
mod rewrite;
mod role_creators;
mod roles;
mod routine_dependencies;
mod routines;
mod schema;
mod sequence;
mod sharding;
mod standard_bodies;
mod statistics;
mod stored_queries;
mod subscriptions;
mod table_options;
mod templates;
mod temporary;
mod triggers;
mod truncate;
mod ttl;
mod type_drop;
mod type_users;
mod types;
mod validate;
mod vector_index;
mod vector_training;
mod views;
mod zones;

use std::sync::Arc;

use base::Span;
use catalog::access::Rights;
use catalog::*;
use datum::error::sqlstate;
use datum::{Error, Result};
use exec_operators::{Cx, StatementState, TxHandle};
use exec_state::basics::api::Severity;
use exec_state::node::Node;
use exec_state::session::SessionShared;
use exec_state::transaction::StatementSession;
use proto::BoxFuture;
use sql::Statement;

pub use commutation::{Commutes, commutes, has_changed_routine, is_repeatable};
pub use event_report::EventReport;
pub use locks::named_locks;
pub use online::{OnlineIf, also_scanned, moves_sequence, online_if};

/// The context of a DDL statement.
pub struct Ddl<'s> {
    pub node: &'s Arc<Node>,
    pub shared: &'s Arc<SessionShared>,
    pub tx: TxHandle<'s>,
    pub state: StatementState,
    /// The tables whose rows the statement has truncated or dropped.
    pub destroyed: Vec<DescriptorId>,
    /// The sequences that it has locked and restarted.
    pub restarted: Vec<DescriptorId>,
    /// What the statement reads of the catalog is noted while this exists.
    pub _recording: Option<Recording>,
}

impl Ddl<'_> {
    /// Runs a statement. Returns its command tag.
    pub fn run<'a>(&'a mut self, statement: &'a Statement, tag: &'a str) -> BoxFuture<'a, Result<String>> {
        Box::pin(async move {
            self.authorize(statement)?;
            let (began, written) = (self.state.session.clone(), self.tx.written_descriptors().len());
            match statement {
                Statement::CreateTable(create) => self.create_table(create).await?,
                Statement::CreateTableAs(create) => {
                    let made = self.create_table_as(create, Arc::new(create.query.clone())).await?;
                    return Ok(match made {
                        Some(count) if create.with_data => format!("SELECT {count}"),
                        _ if create.materialized.is_some() => "CREATE MATERIALIZED VIEW".to_owned(),
                        _ => "CREATE TABLE AS".to_owned(),
                    });
                }

                Statement::AlterTable(alter) => self.alter_table(alter).await?,
                Statement::Drop(drop) => self.drop(drop).await?,
                Statement::CreateIndex(create) => self.create_index(create).await?,
                Statement::RenameIndex { table, index, new_name } => {
                    self.rename_index(table.id, *index, new_name)?;
                }
                Statement::CreateSequence { name, if_not_exists, options } => {
                    self.create_sequence(name, *if_not_exists, options).await?;
                }
                Statement::AlterSequence { sequence, options } => {
                    self.alter_sequence(sequence, options).await?
                }
                Statement::AlterSequenceName { sequence, change } => {
                    self.change_sequence(sequence, change)?
                }
                Statement::CreateRoutine(create) => self.create_routine(create).await?,
                Statement::AlterRoutine(routine) => self.alter_routine(routine)?,
                Statement::AlterRoutineName { routine, change } => self.change_routine(routine, change)?,
                Statement::CreateView(create) => self.create_view(create).await?,
                Statement::CreateType { name, labels, kind } => self.create_type(name, labels, kind).await?,
                Statement::CreateRange { name, multirange, subtype, collation } => {
                    self.create_range(name, multirange, *subtype, *collation).await?
                }
                Statement::CreateCollation(create) => self.create_collation(create).await?,
                Statement::AlterCollation { collation, change } => {
                    self.alter_collation(collation, change.as_ref())?
                }
                Statement::AlterType { ty, change } => self.alter_type(ty, change).await?,
                Statement::CreateSchema { name, if_not_exists, owner, .. } => {
                    self.create_schema(name, *if_not_exists, owner.as_deref()).await?;
                }
                Statement::AlterSchema { name, change } => self.alter_schema(name, change)?,
                Statement::CreateDatabase { name, options } => {
                    self.create_database(name, options).await?;
                    self.create_regions(name, options).await?;
                }
                Statement::AlterDatabase { name, change } => self.alter_database(name, change).await?,
                Statement::Truncate { tables, restart_identity, cascade } => {
                    self.truncate(tables, *restart_identity, *cascade).await?;
                }
                Statement::Comment { object, text } => self.comment(object, text.as_deref()).await?,
                Statement::ConfigureZone { of, change } => self.configure_zone(of, change).await?,
                Statement::CreateRole { name, options } => self.create_role(name, options).await?,
                Statement::AlterRole { name, options } => self.alter_role(name, options)?,
                Statement::RenameRole { name, new_name } => self.rename_role(name, new_name)?,
                Statement::AlterRoleSet { name, database, setting, value } => {
                    self.alter_role_set(
                        name.as_deref(),
                        database.as_deref(),
                        setting.as_deref(),
                        value.as_deref(),
                    )
                    .await?;
                }
                Statement::AlterLargeObject { oid, owner } => self.alter_large_object(*oid, owner).await?,
                Statement::Grant(grant) => self.grant(grant).await?,
                Statement::Extension(change) => self.change_extension(change).await?,
                Statement::Auxiliary(change) => {
                    exec_operators::dml::boxed(self.change_auxiliary(change)).await?
                }
                Statement::Policy(change) => self.policy(change).await?,
                Statement::Publication(change) => {
                    exec_operators::dml::boxed(self.publication(change)).await?
                }
                Statement::Trigger(change) => self.trigger_with_partitions(change).await?,
                Statement::Owned { roles, new_owner: Some(owner), .. } => {
                    self.reassign_owned(roles, owner).await?
                }
                Statement::Owned { roles, new_owner: None, cascade } => {
                    self.drop_owned(roles, *cascade).await?
                }
                Statement::Analyze(tables) => self.analyze(tables).await?,
                Statement::Vacuum { tables, analyze } => self.vacuum(tables, *analyze).await?,
                Statement::Reindex(reindex) => Box::pin(self.reindex(reindex)).await?,
                Statement::Cluster(_) => {}
                _ => return Err(Error::unsupported(tag)),
            }
            self.restore_region_type(statement).await?;
            self.follow_statistics(&began.catalog, written)?;
            self.follow_row_types(&began.catalog, written, statement).await?;
            self.follow_relation_names(&began.catalog, written)?;
            let before = began.catalog.snapshot.clone();
            self.protect_members(&before, written)?;
            self.tx.note_impact(written, &|id| impact::broken_by(statement, id, &before));
            self.lock_changed(&began, written, statement).await?;
            self.lock_destroyed().await?;
            self.fence_restarts().await?;
            self.cx().keep_notifications();
            Ok(tag.to_owned())
        })
    }

    /// CREATE TABLE AS under EXPLAIN ANALYZE, which measures this copy of its plan.
    pub fn run_explained<'a>(
        &'a mut self,
        statement: &'a Statement,
        query: Arc<sql::plan::Query>,
    ) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            self.authorize(statement)?;
            match statement {
                Statement::CreateTableAs(create) => self.create_table_as(create, query).await.map(|_| ()),
                _ => Err(Error::unsupported("EXPLAIN of this statement")),
            }
        })
    }

    /// The context for reading and writing rows.
    pub(crate) fn cx(&mut self) -> Cx<'_> {
        Cx::new(self.tx.reborrow(), &mut self.state, self.node)
    }

    pub(crate) fn catalog(&self) -> &Snapshot {
        &self.tx.catalog
    }

    /// The session's database.
    pub fn database(&self) -> DescriptorId {
        self.shared.database
    }

    /// An object and those that may use it, directly or through others. Call it during a search for them.
    fn users_of(&self, id: DescriptorId) -> Subset<'_> {
        self.catalog().users_of(self.database(), id)
    }

    pub(crate) fn user(&self) -> String {
        self.state.session.user.clone()
    }

    /// What the session may do, as the statement found it.
    pub fn rights(&self) -> Arc<Rights> {
        self.state.session.rights.clone()
    }

    /// Makes the changes of the catalog so far visible to later reads and writes of this statement.
    pub fn refresh(&mut self) {
        let old = &self.state.session;
        let path = self.shared.change_settings(|settings| settings.cached().search_path.clone());
        let (database, temporary) = (old.catalog.database, self.shared.temporary());
        let catalog = SessionCatalog::new(self.tx.catalog.clone(), database, &old.user, &path, temporary)
            .with_compatibility(old.catalog.compatibility);
        let rights = Arc::new(old.rights.with(&self.tx.catalog));
        let mut next = StatementSession::new(
            self.node,
            self.shared,
            catalog.with_rights(rights.clone()),
            rights,
            old.deferred.clone(),
            old.format.clone(),
            old.transaction_ts,
            old.statement_ts,
            old.read_locking,
            old.recorded.clone(),
        );
        next.join_transaction_of(old);
        self.state.session = Arc::new(next);
    }

    /// An id for a new object. A replay gets the same one, because the client may have seen it.
    pub(crate) async fn next_id(&self) -> Result<DescriptorId> {
        self.next_id_for("").await
    }

    /// The same for the counter of a sequence, whose state outlasts the attempt. So a replay gets the id only if it
    /// has the same purpose.
    pub(crate) async fn next_id_for(&self, purpose: &str) -> Result<DescriptorId> {
        let recorded = &self.state.session.recorded;
        let (draft, again) = (self.tx.effects.online.draft.as_ref(), recorded.id(purpose));
        let earlier = draft.and_then(|draft| draft.lock().earlier_id(purpose)).or(again);
        let id = match earlier.filter(|id| self.tx.take_id(*id)) {
            Some(id) => id,
            None => DescriptorId(self.node.catalog.next_id().await?),
        };
        if again != Some(id) {
            recorded.note_id(purpose, id);
        }
        self.tx.take_id(id);
        draft.into_iter().for_each(|draft| draft.lock().ids.push((purpose.to_owned(), id.0)));
        Ok(id)
    }

    /// Writes a table's next version.
    pub(crate) fn put_table(&mut self, mut table: TableDescriptor) -> Result<Arc<TableDescriptor>> {
        self.settle_collations(&mut table)?;
        self.settle_not_nulls(&mut table);
        for ty in table.columns.iter().map(|column| column.ty.ty) {
            if catalog::user_type_id(ty.into()).is_some_and(|id| id.0 < catalog::FIRST_USER_ID) {
                catalog::system_rows::require_same_version(ty, self.catalog().present_type(ty))?;
            }
        }
        inheritance::settle(&mut table)?;
        ttl::check_table(&table)?;
        self.check_counters(&table)?;
        self.check_locality(&table)?;
        self.check_sharding(&table)?;
        let before = self.owner_of(table.id);
        if self.catalog().table_by_id(table.id).is_some_and(|old| old.storage_id != table.storage_id) {
            self.shared.counters.begin_storage(table.storage_id, self.node.now());
        }
        let table = self.tx.put_table(table)?;
        self.follow_owner(table.id, before)?;
        self.check_row_type(&table)?;
        Ok(table)
    }

    /// The current version of a table.
    pub fn table(&self, id: DescriptorId) -> Result<Arc<TableDescriptor>> {
        self.catalog().table_by_id(id).cloned().ok_or_else(|| exec_state::node::sequence::undefined(id))
    }

    pub fn notice(&self, code: &'static str, message: impl Into<String>) {
        self.shared.notice(Severity::Notice, Error::new(code, message));
    }

    /// Returns 42P07 if a name is taken. With `if_not_exists`, sends a notice and returns `true` instead.
    pub(crate) fn is_taken(&self, schema: DescriptorId, name: &str, if_not_exists: bool) -> Result<bool> {
        if self.catalog().relation(schema, name).is_none() {
            return Ok(false);
        }
        if if_not_exists {
            self.notice(sqlstate::DUPLICATE_TABLE, format!("relation \"{name}\" already exists, skipping"));
            return Ok(true);
        }
        Err(Error::new(sqlstate::DUPLICATE_TABLE, format!("relation \"{name}\" already exists")))
    }

    /// Marks the rows of a span for deletion once no reader needs them any more.
    pub fn discard(&mut self, span: Span) {
        self.tx.effects.discarded.push(span);
    }

    /// The same for a table or an index.
    pub(crate) fn discard_all(&mut self, spans: TableSpans) {
        self.tx.effects.discarded.extend(spans.iter());
    }

    /// Adds a table to the list of those that reference another, or removes it.
    pub(crate) fn set_reference(
        &mut self,
        target: DescriptorId,
        from: DescriptorId,
        refers: bool,
    ) -> Result<()> {
        let Ok(table) = self.table(target) else { return Ok(()) };
        let is_listed = table.referenced_by.contains(&from);
        // A further key is a change of the target too: its writers may not have needed the other table so far.
        if !refers && !is_listed {
            return Ok(());
        }
        if refers && table.is_partitioned() {
            self.touch_descendants(target)?;
        }
        let mut table = (*table).clone();
        if !refers {
            table.referenced_by.retain(|id| *id != from);
        } else if !is_listed {
            table.referenced_by.push(from);
        }
        self.put_table(table)?;
        Ok(())
    }

    /// Removes an object and its attachments.
    pub fn remove(&mut self, id: DescriptorId) -> Result<()> {
        self.remove_attachments(id)?;
        self.tx.remove(id)
    }

    /// Removes the comment, the zone settings and the privileges of an object.
    pub(crate) fn remove_attachments(&mut self, of: DescriptorId) -> Result<()> {
        self.catalog().attachments(of).into_iter().try_for_each(|id| self.tx.remove(id))
    }

    /// Writes a descriptor. The privileges on an object follow its owner.
    pub fn put(&mut self, id: DescriptorId, descriptor: Descriptor) -> Result<()> {
        let before = self.owner_of(id);
        self.tx.put_descriptor(id, descriptor)?;
        self.follow_owner(id, before)
    }
}
