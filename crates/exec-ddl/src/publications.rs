//! CREATE, ALTER and DROP PUBLICATION, and how publications follow the changes of their tables and schemas.

use std::collections::BTreeMap;
use std::sync::Arc;

use catalog::{
    ColumnId, Descriptor, DescriptorId, PublicationDescriptor, PublicationMember, PublishedActions,
    TableDescriptor,
};
use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::basics::expressions::{over_table, rewritten};
use sql::statement::{NameChange, PublicationAction, PublicationChange, PublicationOptions};

use super::Ddl;

const VIA_ROOT: &str = "publish_via_partition_root";

fn invalid(message: String, detail: impl Into<String>) -> Error {
    Error::new(sqlstate::INVALID_PARAMETER_VALUE, message).detail(detail)
}

impl Ddl<'_> {
    /// CREATE, ALTER, DROP and COMMENT ON PUBLICATION.
    pub(super) async fn publication(&mut self, change: &PublicationChange) -> Result<()> {
        // All names are looked up first, because DROP may repeat one.
        let found: Vec<Option<Arc<PublicationDescriptor>>> = change
            .names
            .iter()
            .map(|name| self.catalog().publication(self.database(), name).cloned())
            .collect();
        for (name, old) in change.names.iter().zip(found) {
            let missing = format!("publication \"{name}\" does not exist");
            match (&change.action, old) {
                (PublicationAction::Create { all_tables, options }, _) => {
                    let mut new = self.new_publication(name, *all_tables).await?;
                    self.set_publication_options(&mut new, *options)?;
                    self.add_to_publication(&mut new, change, None).await?;
                    self.put_publication(new)?;
                }
                (PublicationAction::Drop { if_exists: true }, None) => {
                    self.notice(sqlstate::SUCCESSFUL_COMPLETION, format!("{missing}, skipping"));
                }
                (_, None) => return Err(Error::new(sqlstate::UNDEFINED_OBJECT, missing)),
                (_, Some(old)) => self.alter_publication(&old, change).await?,
            }
        }
        Ok(())
    }

    async fn new_publication(&self, name: &str, all_tables: bool) -> Result<PublicationDescriptor> {
        self.require_free_publication(name)?;
        Ok(PublicationDescriptor {
            id: self.next_id().await?,
            database: self.database(),
            name: name.to_owned(),
            owner: self.user(),
            all_tables,
            actions: PublishedActions::ALL,
            via_root: false,
            sends_generated: false,
            tables: BTreeMap::new(),
            schemas: BTreeMap::new(),
        })
    }

    fn require_free_publication(&self, name: &str) -> Result<()> {
        match self.catalog().publication(self.database(), name) {
            Some(_) => {
                Err(Error::new(sqlstate::DUPLICATE_OBJECT, format!("publication \"{name}\" already exists")))
            }
            None => Ok(()),
        }
    }

    async fn alter_publication(
        &mut self,
        old: &PublicationDescriptor,
        change: &PublicationChange,
    ) -> Result<()> {
        if old.all_tables && !(change.tables.is_empty() && change.schemas.is_empty()) {
            let what = if change.schemas.is_empty() { "Tables" } else { "Schemas" };
            let message = format!("publication \"{}\" is defined as FOR ALL TABLES", old.name);
            return Err(Error::new(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
                .detail(format!("{what} cannot be added to or dropped from FOR ALL TABLES publications.")));
        }
        let mut new = old.clone();
        match &change.action {
            PublicationAction::Drop { .. } => return self.remove(old.id),
            PublicationAction::Comment(text) => {
                return self.set_comment(old.id, text.as_deref().filter(|text| !text.is_empty())).await;
            }
            PublicationAction::Add => self.add_to_publication(&mut new, change, None).await?,
            PublicationAction::Set => {
                (new.tables, new.schemas) = (BTreeMap::new(), BTreeMap::new());
                self.add_to_publication(&mut new, change, Some(old)).await?;
            }
            PublicationAction::Remove => remove_listed(&mut new, change)?,
            PublicationAction::Options(options) => self.set_publication_options(&mut new, *options)?,
            PublicationAction::Name(NameChange::Rename(name)) => {
                self.require_free_publication(name)?;
                new.name.clone_from(name);
            }
            PublicationAction::Name(NameChange::Owner(owner)) => new.owner = self.owner(owner)?,
            PublicationAction::Name(NameChange::Schema(_)) | PublicationAction::Create { .. } => {
                return Err(Error::internal("not an action on an existing publication"));
            }
        }
        // Connectors set their list again at each start.
        if new == *old { Ok(()) } else { self.put_publication(new) }
    }

    fn put_publication(&mut self, publication: PublicationDescriptor) -> Result<()> {
        self.tx.put_descriptor(publication.id, Descriptor::Publication(Arc::new(publication)))
    }

    fn set_publication_options(
        &self,
        new: &mut PublicationDescriptor,
        options: PublicationOptions,
    ) -> Result<()> {
        new.actions = options.actions.unwrap_or(new.actions);
        new.via_root = options.via_root.unwrap_or(new.via_root);
        new.sends_generated = options.sends_generated.unwrap_or(new.sends_generated);
        if options.via_root != Some(false) {
            return Ok(());
        }
        for (id, member) in new.tables.iter().filter(|(_, it)| it.filter.is_some() || it.columns.is_some()) {
            let table = self.table(*id)?;
            if table.is_partitioned() {
                let what = if member.filter.is_some() { "WHERE clause" } else { "column list" };
                return Err(invalid(
                    format!("cannot set parameter \"{VIA_ROOT}\" to false for publication \"{}\"", new.name),
                    format!(
                        "The publication contains a {what} for partitioned table \"{}\", which is not allowed when \"{VIA_ROOT}\" is false.",
                        table.name
                    ),
                ));
            }
        }
        Ok(())
    }

    /// Adds the tables and schemas of a statement. Those that `replaced` has keep their OIDs.
    async fn add_to_publication(
        &self,
        new: &mut PublicationDescriptor,
        change: &PublicationChange,
        replaced: Option<&PublicationDescriptor>,
    ) -> Result<()> {
        let repeated = |what: String, publication: &str| {
            Error::new(
                sqlstate::DUPLICATE_OBJECT,
                format!("{what} is already member of publication \"{publication}\""),
            )
        };
        for (table, member) in &change.tables {
            self.check_member(new, !(new.schemas.is_empty() && change.schemas.is_empty()), table, member)?;
            let oid = match replaced.and_then(|old| old.tables.get(&table.id)) {
                Some(kept) => kept.oid,
                None => self.next_id().await?,
            };
            if new.tables.insert(table.id, PublicationMember { oid, ..member.clone() }).is_some() {
                return Err(repeated(format!("relation \"{}\"", table.name), &new.name));
            }
        }
        if !change.schemas.is_empty() && new.tables.values().any(|member| member.columns.is_some()) {
            return Err(invalid(
                format!("cannot add schema to publication \"{}\"", new.name),
                "Schemas cannot be added if any tables that specify a column list are already part of the publication.",
            ));
        }
        for schema in &change.schemas {
            let oid = match replaced.and_then(|old| old.schemas.get(&schema.id)) {
                Some(kept) => *kept,
                None => self.next_id().await?,
            };
            if new.schemas.insert(schema.id, oid).is_some() {
                return Err(repeated(format!("schema \"{}\"", schema.name), &new.name));
            }
        }
        Ok(())
    }

    /// Refuses a row filter or a column list that would not be applied.
    fn check_member(
        &self,
        publication: &PublicationDescriptor,
        has_schemas: bool,
        table: &TableDescriptor,
        member: &PublicationMember,
    ) -> Result<()> {
        let goes_by_partitions = table.is_partitioned() && !publication.via_root;
        if member.filter.is_some() && goes_by_partitions {
            return Err(invalid(
                format!("cannot use publication WHERE clause for relation \"{}\"", table.name),
                format!("WHERE clause cannot be used for a partitioned table when {VIA_ROOT} is false."),
            ));
        }
        if member.columns.is_none() || !(has_schemas || goes_by_partitions) {
            return Ok(());
        }
        let detail = match has_schemas {
            true => {
                "Column lists cannot be specified in publications containing FOR TABLES IN SCHEMA elements."
                    .to_owned()
            }
            false => {
                format!("Column lists cannot be specified for partitioned tables when {VIA_ROOT} is false.")
            }
        };
        let schema = self.catalog().schema_by_id(table.schema).map_or("", |schema| schema.name.as_str());
        let (table, publication) = (&table.name, &publication.name);
        Err(invalid(
            format!(
                "cannot use column list for relation \"{schema}.{table}\" in publication \"{publication}\""
            ),
            detail,
        ))
    }

    /// The publications that list a table or a schema.
    fn publications_listing(&self, id: DescriptorId) -> Vec<Arc<PublicationDescriptor>> {
        let _search = self.catalog().search(id);
        let all = self.catalog().publications(self.database());
        all.filter(|it| it.tables.contains_key(&id) || it.schemas.contains_key(&id)).cloned().collect()
    }

    /// The publications whose row filter or column list has a column.
    pub(super) fn publications_over(&self, table: DescriptorId, column: ColumnId) -> Vec<DescriptorId> {
        let all = self.publications_listing(table).into_iter();
        all.filter(|it| it.tables.get(&table).is_some_and(|member| member.uses(column)))
            .map(|it| it.id)
            .collect()
    }

    /// The name of a table's place in a publication, in messages about dependencies.
    pub(super) fn describe_member(&self, publication: DescriptorId, table: DescriptorId) -> String {
        format!("publication of {} in {}", self.describe(table), self.describe(publication))
    }

    /// Before a table or a schema is dropped.
    pub(super) fn leave_publications(&mut self, id: DescriptorId) -> Result<()> {
        self.publications_listing(id)
            .iter()
            .try_for_each(|publication| self.leave_publication(publication.id, id))
    }

    /// Takes a table or a schema out of a publication.
    pub(super) fn leave_publication(&mut self, publication: DescriptorId, id: DescriptorId) -> Result<()> {
        let Some(old) = self.catalog().publication_by_id(publication) else { return Ok(()) };
        let mut new = (**old).clone();
        new.tables.remove(&id);
        new.schemas.remove(&id);
        self.put_publication(new)
    }

    /// After RENAME COLUMN: the row filters over the table get the new name.
    pub(super) fn rename_in_publications(&mut self, old: &TableDescriptor) -> Result<()> {
        let table = self.table(old.id)?;
        for publication in self.publications_listing(old.id) {
            let mut new = (*publication).clone();
            if let Some(filter) = new.tables.get_mut(&old.id).and_then(|member| member.filter.as_mut()) {
                *filter = rewritten(filter, &over_table(filter, old, &self.state.session.catalog)?, &table);
            }
            if new != *publication {
                self.put_publication(new)?;
            }
        }
        Ok(())
    }
}

/// ALTER PUBLICATION … DROP.
fn remove_listed(new: &mut PublicationDescriptor, change: &PublicationChange) -> Result<()> {
    let missing =
        |what: String| Error::new(sqlstate::UNDEFINED_OBJECT, format!("{what} not part of the publication"));
    for (table, _) in &change.tables {
        new.tables.remove(&table.id).ok_or_else(|| missing(format!("relation \"{}\" is", table.name)))?;
    }
    for schema in &change.schemas {
        new.schemas
            .remove(&schema.id)
            .ok_or_else(|| missing(format!("tables from schema \"{}\" are", schema.name)))?;
    }
    Ok(())
}
