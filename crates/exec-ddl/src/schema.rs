//! CREATE SCHEMA and ALTER SCHEMA.

use std::sync::Arc;

use catalog::access::ObjectKind;
use catalog::*;
use datum::error::sqlstate;
use datum::{Error, Result};
use sql::statement::NameChange;

use super::Ddl;

impl Ddl<'_> {
    pub(super) async fn create_schema(
        &mut self,
        name: &str,
        if_not_exists: bool,
        owner: Option<&str>,
    ) -> Result<()> {
        if name.starts_with("pg_") {
            return Err(Error::new(sqlstate::RESERVED_NAME, format!("unacceptable schema name \"{name}\""))
                .detail("The prefix \"pg_\" is reserved for system schemas."));
        }
        if self.catalog().schema(self.database(), name).is_some() {
            if if_not_exists {
                self.notice(
                    sqlstate::DUPLICATE_SCHEMA,
                    format!("schema \"{name}\" already exists, skipping"),
                );
                return Ok(());
            }
            return Err(Error::new(sqlstate::DUPLICATE_SCHEMA, format!("schema \"{name}\" already exists")));
        }
        let owner = match owner {
            Some(owner) => self.owner(owner)?,
            None => self.user(),
        };
        let id = self.next_id().await?;
        let database = self.database();
        let schema = SchemaDescriptor { id, database, name: name.to_owned(), owner, temporary: None };
        self.put(id, Descriptor::Schema(Arc::new(schema)))?;
        match self.owner_of(id).filter(|_| name == "public") {
            Some(owner) => self.pin_schema_acl(id, ObjectKind::Schema.default_acl(owner)),
            None => Ok(()),
        }
    }

    pub(super) fn alter_schema(&mut self, name: &str, change: &NameChange) -> Result<()> {
        let schema = self.catalog().schema(self.database(), name).cloned().ok_or_else(|| {
            Error::new(sqlstate::INVALID_SCHEMA_NAME, format!("schema \"{name}\" does not exist"))
        })?;
        let mut next = (*schema).clone();
        match change {
            NameChange::Rename(new_name) => {
                if self.catalog().schema(self.database(), new_name).is_some() {
                    return Err(Error::new(
                        sqlstate::DUPLICATE_SCHEMA,
                        format!("schema \"{new_name}\" already exists"),
                    ));
                }
                next.name = new_name.clone();
            }
            NameChange::Owner(owner) => next.owner = self.owner(owner)?,
            NameChange::Schema(_) => return Err(Error::unsupported("a schema inside a schema")),
        }
        let new_name = next.name.clone();
        if new_name == schema.name {
            return self.put(next.id, Descriptor::Schema(Arc::new(next)));
        }
        if let Some(object) =
            self.catalog().object(schema.id).filter(|_| name == "public" || new_name == "public")
        {
            self.pin_schema_acl(schema.id, self.catalog().acl(self.database(), &object).into_owned())?;
        }
        let before = self.state.session.catalog.clone();
        let views = self.rename_schema_in_views(&schema.name, &new_name)?;
        self.put(next.id, Descriptor::Schema(Arc::new(next)))?;
        let search = self.catalog().search(schema.id);
        self.rename_in_search_paths(&schema.name, &new_name)?;
        let inside = self.catalog().inside(schema.database, schema.id);
        let types: Vec<DescriptorId> = inside.types().map(|ty| ty.id).collect();
        let tables: Vec<DescriptorId> = inside.tables().map(|table| table.id).collect();
        drop(search);
        for id in types.into_iter().chain(tables) {
            self.renew_users(&before, id)?;
        }
        self.put_views(views)
    }
}
