//! The TEMPLATE of CREATE DATABASE. Databases are not copied, so a template must be empty.

use catalog::{DescriptorId, system};
use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::api::Severity;

use super::Ddl;

const COPY_HINT: &str =
    "Create the database with TEMPLATE template0, and restore a dump of the template in it.";

impl Ddl<'_> {
    /// Refuses a named template that has objects. If no template is named, objects in template1 cause a warning.
    pub(super) async fn check_template(&mut self, name: Option<&str>) -> Result<()> {
        let Some(name) = name else {
            if self.has_objects(system::TEMPLATE1) || self.has_large_objects(system::TEMPLATE1).await? {
                let warning = Error::new(sqlstate::WARNING, "the objects in template1 are not copied");
                self.shared.notice(Severity::Warning, warning.hint(COPY_HINT));
            }
            return Ok(());
        };
        let template = self.catalog().database(name).map(|template| template.id).ok_or_else(|| {
            Error::new(sqlstate::INVALID_CATALOG_NAME, format!("template database \"{name}\" does not exist"))
        })?;
        if self.has_objects(template) || self.has_large_objects(template).await? {
            return Err(Error::unsupported("copying a database")
                .detail(format!("Template database \"{name}\" is not empty."))
                .hint(COPY_HINT));
        }
        Ok(())
    }

    /// Before a role is dropped. The role postgres owns the templates of a new cluster, but is not required: root gets them.
    pub(super) fn give_up_templates(&mut self, role: DescriptorId) -> Result<()> {
        for id in [system::TEMPLATE0, system::TEMPLATE1] {
            if role == system::POSTGRES_ROLE
                && self.owner_of(id) == Some(role)
                && let Some(template) = self.with_owner(id, system::OWNER)
            {
                self.put(id, template)?;
            }
        }
        Ok(())
    }

    /// Whether a database differs from a new one by more than temporary objects.
    fn has_objects(&self, database: DescriptorId) -> bool {
        let catalog = self.catalog();
        let Some(public) = catalog.schema(database, "public").map(|schema| schema.id) else { return true };
        let is_added = |schema: &catalog::SchemaDescriptor| {
            schema.database == database && schema.id != public && schema.temporary.is_none()
        };
        catalog.schemas(database).any(|schema| is_added(schema))
            || catalog.tables(database).any(|table| table.schema == public)
            || catalog.sequences(database).any(|sequence| sequence.schema == public)
            || catalog.types(database).any(|ty| ty.schema == public)
            || catalog.collations(database).next().is_some()
            || catalog.publications(database).next().is_some()
            || catalog.routines(database).any(|routine| routine.schema == public)
            || catalog.default_privileges().any(|defaults| defaults.database == database)
            || catalog.access(public).is_some()
    }
}
