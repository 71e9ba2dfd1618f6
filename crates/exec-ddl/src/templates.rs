//! The TEMPLATE of CREATE DATABASE.

use std::sync::Arc;

use catalog::{DatabaseDescriptor, DescriptorId, system};
use datum::collation::Collation;
use datum::error::sqlstate;
use datum::{Error, Result, apart};
use exec_state::basics::api::Severity;
use proto::ScanRows;
use restore::DatabaseCopy;
use txn::{Read, ScanOptions};

use super::Ddl;

impl Ddl<'_> {
    /// The named template, or else template1. `None` if it has nothing to copy.
    pub(super) async fn filled_template(
        &mut self,
        name: Option<&str>,
    ) -> Result<Option<Arc<DatabaseDescriptor>>> {
        let template = match (self.catalog().database(name.unwrap_or("template1")), name) {
            (Some(template), _) => template.clone(),
            (None, None) => return Ok(None),
            (None, Some(name)) => {
                let message = format!("template database \"{name}\" does not exist");
                return Err(Error::new(sqlstate::INVALID_CATALOG_NAME, message));
            }
        };
        let is_filled = self.has_objects(template.id) || self.has_large_objects(template.id).await?;
        Ok(is_filled.then_some(template))
    }

    /// Creates a database with the objects and rows of a template.
    pub(super) async fn copy_database(
        &mut self,
        template: &DatabaseDescriptor,
        name: &str,
        owner: &str,
        collation: Option<Collation>,
    ) -> Result<()> {
        if template.regions.is_some() {
            return Err(Error::unsupported("copying a database with regions")
                .hint("Use BACKUP, and RESTORE with new_db_name."));
        }
        if collation.map(|it| it.rules().definition()) != template.collation.map(|it| it.rules().definition())
        {
            let message = "new locale is incompatible with the locale of the template database";
            return Err(Error::new(sqlstate::INVALID_PARAMETER_VALUE, message)
                .hint("Use the same locale as in the template database, or use template0 as template."));
        }
        // The transaction keeps the copy consistent in any case, but writers would make it start over.
        self.refuse_other_sessions(template, "source database", false).await?;
        let copy = DatabaseCopy::begin(self.node, self.tx.catalog.clone(), template, name, owner).await?;
        self.copy_rows(&copy).await?;
        for warning in copy.publish(self.node, &mut self.tx).await? {
            self.shared.notice(Severity::Warning, warning);
        }
        Ok(())
    }

    /// Copies rows, large values, index entries and large objects as they are stored, except for the OIDs of copied objects.
    async fn copy_rows(&mut self, copy: &DatabaseCopy) -> Result<()> {
        let rewriter = copy.plan.rewriter(&copy.source)?;
        let moves = &copy.plan.moves;
        let spans: Vec<base::Span> = moves.iter().map(|moved| moved.from.clone()).collect();
        let mut cx = self.cx();
        let mut scan = cx.tx.scan_spans(spans, ScanOptions::default());
        while let Some(page) = scan.next_page(&mut cx.tx).await? {
            let ScanRows::Raw(rows) = page else {
                return Err(Error::internal("a scan without a program has returned computed rows"));
            };
            for (key, value) in rows {
                let at = moves.partition_point(|moved| moved.from.end <= key);
                let (moved, value) = rewriter.rewrite(at, key.as_bytes(), value)?;
                match copy.oids.table_of(&moved) {
                    // Its row may get another key, so it is copied with that row (LV2).
                    Some(_) if apart::column_of_key(moved.as_bytes()).is_some() => {}
                    Some((table, layout)) if apart::has_references(&value) => {
                        let whole = cx.tx.whole_row(layout, &key, value, Read::Query).await?;
                        let (key, whole) = copy.oids.rewrite(moved, whole)?;
                        let (row, values) =
                            apart::divide(&key, whole, |column| table.may_store_apart(column))?;
                        for (key, value) in values.into_iter().chain([(key, row)]) {
                            cx.tx.put(key, value)?;
                        }
                    }
                    _ => {
                        let (key, value) = copy.oids.rewrite(moved, value)?;
                        cx.tx.put(key, value)?;
                    }
                }
            }
            cx.yield_point().await?;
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
        let _search = catalog.search(database);
        let is_added = |id: DescriptorId, descriptor: &catalog::Descriptor| {
            descriptor.database() == Some(database)
                && id != public
                && !matches!(descriptor, catalog::Descriptor::Settings(_))
                && !catalog.is_temporary(descriptor)
        };
        catalog.access(public).is_some()
            || catalog.access(database).is_some_and(|access| !access.built_ins.is_empty())
            || catalog.descriptors().any(|(id, descriptor)| is_added(id, descriptor))
    }
}
