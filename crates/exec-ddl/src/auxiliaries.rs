//! CREATE and ALTER of operators, casts, event triggers, statistics objects, and the objects of text search.

use std::sync::Arc;

use catalog::*;
use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::basics::error::denied;
use exec_state::session::firing_event::FiringEvent;
use sql::statement::{AuxiliaryChange, NameChange, Reindex, ReindexTarget};

use super::Ddl;

/// Why a table is rewritten, as `pg_event_trigger_table_rewrite_reason` says it.
pub(super) enum RewriteReason {
    NewColumn = 2,
    NewType = 4,
}

impl Ddl<'_> {
    pub(super) async fn change_auxiliary(&mut self, change: &AuxiliaryChange) -> Result<()> {
        change.notices.iter().for_each(|notice| self.notice(sqlstate::SUCCESSFUL_COMPLETION, notice.clone()));
        if let Some(name_change) = &change.name_change {
            return self.move_auxiliary(&change.object, name_change);
        }
        let mut object = change.object.clone();
        let (kind, is_new) = (object.kind(), change.is_creation());
        if let Auxiliary::Statistics(definition) = &mut object.definition {
            self.limit_statistics_target(definition);
        }
        if is_new {
            if change.if_not_exists && self.catalog().auxiliary_like(&object).is_some() {
                let message = format!("{} \"{}\" already exists, skipping", kind.noun(), object.name);
                self.notice(sqlstate::DUPLICATE_OBJECT, message);
                return Ok(());
            }
            self.require_free(&object)?;
            object.id = self.next_id().await?;
            if kind != AuxiliaryKind::Cast {
                object.owner = self.user();
            }
        }
        let is_temporary =
            |id: &DescriptorId| self.catalog().get(*id).is_some_and(|it| self.catalog().is_temporary(it));
        let is_permanent = object.schema.is_none_or(|schema| !self.is_temporary(schema));
        if is_permanent && object.dependencies().iter().any(is_temporary) {
            return Err(Error::unsupported(format!(
                "a permanent {} that depends on a temporary object",
                kind.noun()
            )));
        }
        let before = SessionCatalog { rights: None, ..self.state.session.catalog.clone() };
        self.put(object.id, Descriptor::Auxiliary(Arc::new(object)))?;
        if matches!(kind, AuxiliaryKind::Configuration | AuxiliaryKind::Dictionary) {
            self.follow_text_search(&before, is_new).await?;
        }
        Ok(())
    }

    /// Fires the event triggers for `table_rewrite`.
    pub(super) async fn announce_rewrite(
        &mut self,
        table: &TableDescriptor,
        reason: RewriteReason,
    ) -> Result<()> {
        let (event, tag) = (DatabaseEvent::TableRewrite, "ALTER TABLE");
        if table.is_partitioned() || self.shared.event_functions(self.catalog(), event, tag).is_empty() {
            return Ok(());
        }
        let rows = vec![vec![datum::Datum::Oid(table.id.0), datum::Datum::Int4(reason as i32)]];
        let (runner, version) = (self.state.calls.runner, self.table(table.id)?.version);
        runner.fire_event(&mut self.cx(), FiringEvent { event, tag, rows }).await?;
        if self.table(table.id)?.version != version {
            let message =
                format!("an event trigger cannot alter table \"{}\" while it is rewritten", table.name);
            return Err(Error::new(sqlstate::OBJECT_IN_USE, message));
        }
        Ok(())
    }

    /// Returns 42501 if the object is an event trigger, and the role is no superuser.
    pub(super) fn check_trigger_owner(&self, id: DescriptorId, owner: &str) -> Result<()> {
        match self.catalog().auxiliary(id).filter(|it| it.kind() == AuxiliaryKind::EventTrigger) {
            Some(trigger) if !self.rights().of(self.role(owner)?.id).unrestricted => Err(denied(format!(
                "permission denied to change owner of event trigger \"{}\"",
                trigger.name
            ))
            .hint("The owner of an event trigger must be a superuser.")),
            _ => Ok(()),
        }
    }

    fn move_auxiliary(&mut self, old: &AuxiliaryDescriptor, change: &NameChange) -> Result<()> {
        let mut new = old.clone();
        match change {
            NameChange::Rename(name) => new.name = name.clone(),
            NameChange::Schema(schema) if system::schemas().iter().any(|it| it.id == *schema) => {
                return Err(Error::unsupported("moving an object into a system schema"));
            }
            NameChange::Schema(_) if old.schema.is_some_and(|schema| self.is_temporary(schema)) => {
                let message = "cannot move objects into or out of temporary schemas";
                return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message));
            }
            NameChange::Schema(schema) => new.schema = Some(*schema),
            NameChange::Owner(owner) => {
                new.owner = self.owner(owner)?;
                self.check_trigger_owner(old.id, &new.owner)?;
            }
        }
        if !matches!(change, NameChange::Rename(_)) && new.schema == old.schema {
            return self.put(old.id, Descriptor::Auxiliary(Arc::new(new)));
        }
        self.require_free(&new)?;
        if new.kind() == AuxiliaryKind::Statistics {
            return self.put(old.id, Descriptor::Auxiliary(Arc::new(new)));
        }
        // The new name gets its schema, because a built-in object of that name would hide it.
        let schema = new.schema.and_then(|id| self.catalog().schema_by_id(id));
        let schema = schema.map_or("", |schema| &schema.name);
        let name = sql::deparse::qualified(schema, &new.name);
        let change = match new.kind() {
            AuxiliaryKind::Operator => sql::Renaming::Home { id: old.id, schema },
            _ => sql::Renaming::Object { id: old.id, name: &name },
        };
        let views = self.rename_in_views(self.views_over(old.id), change)?;
        self.put(old.id, Descriptor::Auxiliary(Arc::new(new)))?;
        self.put_views(views)
    }

    fn require_free(&self, object: &AuxiliaryDescriptor) -> Result<()> {
        let is_member = self.is_installed_in(sql::extension_with_auxiliary(object), object.schema);
        if !is_member && self.catalog().auxiliary_like(object).is_none() {
            return Ok(());
        }
        Err(self.auxiliary_exists(object))
    }

    pub(super) fn auxiliary_exists(&self, object: &AuxiliaryDescriptor) -> Error {
        let (code, what) = match (object.kind(), object.types()) {
            (AuxiliaryKind::Operator, _) => {
                (sqlstate::DUPLICATE_FUNCTION, format!("operator {}", object.name))
            }
            (_, [source, target]) => {
                (sqlstate::DUPLICATE_OBJECT, format!("cast from type {source} to type {target}"))
            }
            (kind, _) => (sqlstate::DUPLICATE_OBJECT, format!("{} \"{}\"", kind.noun(), object.name)),
        };
        let is_moved = object.id.0 != 0 && object.kind() == AuxiliaryKind::Statistics;
        match object.schema.filter(|_| is_moved) {
            Some(schema) => self.exists_in_schema(code, &what, schema),
            None => Error::new(code, what + " already exists"),
        }
    }

    /// A bound index expression contains the definitions of text search that it may use. If they change, the table gets
    /// a new version. The index is rebuilt too, or a later write would not find the entries that it has to delete.
    async fn follow_text_search(&mut self, before: &SessionCatalog, is_new: bool) -> Result<()> {
        self.refresh();
        let after = SessionCatalog { rights: None, ..self.state.session.catalog.clone() };
        let tables: Vec<Arc<TableDescriptor>> = self.catalog().tables(self.database()).cloned().collect();
        for table in tables {
            let has_changed = |text: &String| match [before, &after]
                .map(|catalog| sql::bind_table_expr(text, &table, catalog))
            {
                [Ok(old), Ok(new)] => {
                    sql_eval::search::definitions::hidden_in(&old)
                        != sql_eval::search::definitions::hidden_in(&new)
                }
                _ => false,
            };
            let in_key =
                |part: &IndexKeyKind| matches!(part, IndexKeyKind::Expression(text, _) if has_changed(text));
            if !is_new && table.inheritance.key.iter().flat_map(|key| &key.parts).any(in_key) {
                return Err(Error::unsupported(format!(
                    "changing what the partition key of {} uses",
                    self.describe(table.id)
                )));
            }
            for index in &table.indexes {
                if !index.keys.iter().any(|key| in_key(&key.what)) && !index.predicate.iter().any(has_changed)
                {
                    continue;
                }
                if is_new {
                    self.change_table(table.id, |_| {})?;
                } else {
                    let target = ReindexTarget::Index(table.clone(), index.oid);
                    Box::pin(
                        self.rebuild(index.oid, &Reindex { target, concurrently: false, verbose: false }),
                    )
                    .await?;
                    self.notice(
                        sqlstate::SUCCESSFUL_COMPLETION,
                        format!("index \"{}\" was rebuilt", index.name),
                    );
                }
            }
        }
        Ok(())
    }
}
