//! The enum `crdb_internal_region`, whose values are the regions of its database, and what keeps a region from being
//! dropped.
//!
//! The type follows from the regions. So a script that drops the schema `public` and creates it again gets it back.

use std::sync::Arc;

use base::Span;
use catalog::*;
use datum::error::sqlstate;
use datum::{Datum, Error, Result, Type};
use exec_state::basics::expressions::over_table;
use sql::Statement;
use sql::statement::{AlterType, NameChange};

use super::Ddl;
use super::regions::no_regions;
use super::rewrite::TableScan;
use super::type_users::{texts, texts_name};

impl Ddl<'_> {
    /// The type of a database with regions. It is created if it does not exist.
    pub(super) async fn region_type(&mut self, database: DescriptorId) -> Result<Arc<TypeDescriptor>> {
        let database = self
            .catalog()
            .database_by_id(database)
            .cloned()
            .ok_or_else(|| Error::internal("the database does not exist"))?;
        let regions = database.regions.as_deref().ok_or_else(|| no_regions(&database.name))?;
        if let Some(ty) = self.catalog().type_by_id(regions.enum_type) {
            return Ok(ty.clone());
        }
        let schema =
            self.catalog().schema(database.id, "public").map(|schema| schema.id).ok_or_else(|| {
                Error::new(sqlstate::INVALID_SCHEMA_NAME, "schema \"public\" does not exist")
                    .detail(format!("A database with regions has the type {REGION_TYPE} there."))
            })?;
        self.type_is_free(schema, REGION_TYPE)?;
        let ty = Arc::new(TypeDescriptor {
            id: self.next_id().await?,
            array_id: self.next_id().await?,
            database: database.id,
            schema,
            name: REGION_TYPE.to_owned(),
            owner: database.owner.clone(),
            labels: self.region_labels(&[], regions).await?,
            kind: TypeKind::Enum,
        });
        self.put(ty.id, Descriptor::Type(ty.clone()))?;
        self.put_regions(&database, Some(DatabaseRegions { enum_type: ty.id, ..regions.clone() }))?;
        Ok(ty)
    }

    /// After a statement that may have dropped the type, or created its schema.
    pub(super) async fn restore_region_type(&mut self, statement: &Statement) -> Result<()> {
        let database = self.database();
        if matches!(statement, Statement::Drop(_) | Statement::Owned { .. } | Statement::CreateSchema { .. })
            && self.catalog().regions_of(database).is_some()
            && self.catalog().schema(database, "public").is_some()
        {
            exec_operators::dml::boxed(self.region_type(database)).await?;
        }
        Ok(())
    }

    /// MR13: gives the type and the tables that are regional by row the new regions of their database.
    pub(super) async fn renew_region_type(
        &mut self,
        database: DescriptorId,
        regions: &DatabaseRegions,
    ) -> Result<()> {
        let old = self.region_type(database).await?;
        let labels = self.region_labels(&old.labels, regions).await?;
        let has_lost_one = old.labels.iter().any(|label| !labels.contains(label));
        self.put(old.id, Descriptor::Type(Arc::new(TypeDescriptor { labels, ..(*old).clone() })))?;
        let containers = self.catalog().containers_of(database, old.id);
        for id in containers {
            match self.catalog().get(id).cloned() {
                Some(Descriptor::Table(table)) => {
                    let mut table = (*table).clone();
                    if let Some(Locality::Rows { regions: own, .. }) = &mut table.locality {
                        *own = regions.numbers();
                    }
                    self.tx.put_table(table)?;
                }
                Some(ty) if id != old.id => self.put(id, ty)?,
                _ => {}
            }
        }
        if has_lost_one { self.check_expressions(database) } else { Ok(()) }
    }

    /// A dump has CREATE TYPE for the type. Returns whether this is such a statement, which then does nothing, and 42704
    /// if the database lacks one of the dump's regions.
    pub(super) fn repeats_region_type(
        &self,
        schema: DescriptorId,
        name: &str,
        labels: &[String],
    ) -> Result<bool> {
        let Some(existing) = self.catalog().user_type(schema, name).filter(|_| !labels.is_empty()) else {
            return Ok(false);
        };
        let Some(regions) = self.regions_with_type(existing) else { return Ok(false) };
        labels.iter().try_for_each(|label| regions.number_of(label).map(drop))?;
        Ok(true)
    }

    /// Returns 42809 for a change of the type other than that of its owner.
    pub(super) fn check_region_type_change(&self, ty: &TypeDescriptor, change: &AlterType) -> Result<()> {
        if self.regions_with_type(ty).is_none() || matches!(change, AlterType::Name(NameChange::Owner(_))) {
            return Ok(());
        }
        Err(Error::new(
            sqlstate::WRONG_OBJECT_TYPE,
            format!("type {REGION_TYPE} follows the regions of its database"),
        )
        .hint("Use ALTER DATABASE ... ADD REGION or DROP REGION."))
    }

    /// Returns 2BP01 if a table or a row is in a region, or has it as a value. `others` are the regions without it.
    ///
    /// The commit validates these reads, and later writers find the region gone (MR13).
    pub(super) async fn require_unused_region(
        &mut self,
        database: &DatabaseDescriptor,
        others: &DatabaseRegions,
        region: &Region,
    ) -> Result<()> {
        let containers = self.catalog().containers_of(database.id, others.enum_type);
        let tables: Vec<Arc<TableDescriptor>> = self.catalog().tables(database.id).cloned().collect();
        if others.regions.is_empty()
            && (containers.len() > 1 || tables.iter().any(|table| texts_name(table, REGION_TYPE)))
        {
            return Err(in_use(region, format!("It is the last one, and the type {REGION_TYPE} is in use.")));
        }
        for table in tables {
            let name = &table.name;
            if table.locality == Some(Locality::Region(region.number)) {
                return Err(in_use(region, format!("Table \"{name}\" lies there."))
                    .hint("Move it with ALTER TABLE ... SET LOCALITY."));
            }
            if table.region_column().is_some() && self.has_rows_in(&table, region).await? {
                return Err(in_use(region, format!("Table \"{name}\" has rows there."))
                    .hint("Delete them, or update their region."));
            }
            let may_name = |at: &usize| {
                table.region_ordinal() != Some(*at)
                    && user_type_id(table.columns[*at].ty).is_some_and(|ty| containers.contains(&ty))
            };
            let columns: Vec<usize> = (0..table.columns.len()).filter(may_name).collect();
            if table.kind == RelationKind::Table && !columns.is_empty() {
                self.require_connection(database, &table)?;
                self.require_no_value(&table, &columns, others.enum_type, region).await?;
            }
        }
        Ok(())
    }

    async fn has_rows_in(&mut self, table: &TableDescriptor, region: &Region) -> Result<bool> {
        // S7: an earlier statement of the transaction may have left the rows to a job.
        if self.is_building(std::iter::once(table.id)) {
            super::locks::use_rows(&[(table.id, true)], &mut self.cx()).await?;
        }
        let place = RegionPlace::Rows(region.number).in_database(table.database);
        let rows = Span::prefix(place.prefix(table.storage_id, table.row_spans().index));
        self.tx.has_keys_in(&[rows]).await
    }

    async fn require_no_value(
        &mut self,
        table: &Arc<TableDescriptor>,
        columns: &[usize],
        region_type: DescriptorId,
        region: &Region,
    ) -> Result<()> {
        if table.is_partitioned() {
            return Err(in_use(
                region,
                format!("The bounds of the partitions of table \"{}\" may name it.", table.name),
            ));
        }
        let wanted = (region_type, Region::rank(region.number));
        let mut cx = self.cx();
        let mut scan = TableScan::new(table, &mut cx)?;
        while let Some(batch) = scan.next(&mut cx).await? {
            for at in columns {
                let column = &table.columns[*at];
                if batch.rows().any(|row| has_label(&row[*at], column.ty.ty, wanted)) {
                    return Err(in_use(
                        region,
                        format!("Column \"{}\" of table \"{}\" has it as a value.", column.name, table.name),
                    ));
                }
            }
        }
        Ok(())
    }

    /// Returns 2BP01 if a table, a view, a policy or a domain names a region that the type no longer has.
    fn check_expressions(&self, database: DescriptorId) -> Result<()> {
        let session = &self.state.session;
        let catalog = SessionCatalog::new(self.tx.catalog.clone(), database, "", "public", None);
        let context = session.bind_context(&[]);
        for table in catalog.snapshot.tables(database) {
            if let Some((_, path)) = table.query() {
                let names = catalog.of_view(table, path, &session.user);
                require_labels(sql::ViewText::new(table, &names, &context), "view", &table.name)?;
            }
            let policies = catalog.snapshot.access(table.id).map(|access| access.policies.as_slice());
            for policy in policies.unwrap_or_default() {
                for text in policy.using.iter().chain(&policy.check) {
                    require_labels(
                        sql::PolicyText::new(text, table, &catalog, &context),
                        "a policy of table",
                        &table.name,
                    )?;
                }
            }
            if texts_name(table, REGION_TYPE) {
                let mut copy = (**table).clone();
                for text in texts(&mut copy) {
                    require_labels(over_table(text, table, &catalog), "an expression of table", &table.name)?;
                }
                for text in table.triggers.list.iter().filter_map(|trigger| trigger.when.as_ref()) {
                    require_labels(sql::bind_when(text, table, &catalog), "a trigger of table", &table.name)?;
                }
            }
        }
        for ty in catalog.snapshot.types(database) {
            let Some(domain) = ty.domain() else { continue };
            let base = datum::ColumnType { ty: catalog.snapshot.type_of(ty), ..domain.base };
            for text in domain.checks.iter().map(|check| &check.expr).chain(&domain.default) {
                require_labels(sql::bind_domain_expr(text, base, &catalog), "domain", &ty.name)?;
            }
        }
        Ok(())
    }

    /// The regions whose type this is.
    fn regions_with_type(&self, ty: &TypeDescriptor) -> Option<&DatabaseRegions> {
        (ty.name == REGION_TYPE)
            .then(|| self.catalog().regions_of(ty.database))?
            .filter(|regions| regions.enum_type == ty.id)
    }

    /// One label for each region. Those that exist keep their OIDs.
    async fn region_labels(
        &mut self,
        old: &[LabelDescriptor],
        regions: &DatabaseRegions,
    ) -> Result<Vec<LabelDescriptor>> {
        let mut labels = Vec::new();
        for Region { number, name } in &regions.regions {
            let known = old.iter().find(|label| label.name == *name).map(|label| label.oid);
            let oid = match known {
                Some(oid) => oid,
                None => self.next_id().await?,
            };
            labels.push(LabelDescriptor {
                oid,
                name: name.clone(),
                rank: Region::rank(*number),
                sort_order: f32::from(*number + 1),
            });
        }
        labels.sort_by_key(|label| label.rank);
        Ok(labels)
    }
}

/// Whether a value is or contains that of an enum with this rank.
fn has_label(value: &Datum, ty: Type, wanted: (DescriptorId, i64)) -> bool {
    match (value, ty) {
        (Datum::Array(array), _) => array.items.iter().any(|item| has_label(item, ty.innermost(), wanted)),
        (Datum::Record(row), _) => {
            row.fields.iter().zip(&row.types).any(|(field, ty)| has_label(field, *ty, wanted))
        }
        (Datum::Int8(rank), Type::Enum(found)) => (DescriptorId(found.definition().oid), *rank) == wanted,
        _ => false,
    }
}

/// Returns 2BP01 if a stored text of an object could not be bound for lack of a label.
fn require_labels<T>(bound: Result<T>, kind: &str, name: &str) -> Result<()> {
    if bound.is_err_and(|error| error.code() == sqlstate::INVALID_TEXT_REPRESENTATION) {
        let message = format!("cannot drop the region because {kind} \"{name}\" names it");
        return Err(Error::new(sqlstate::DEPENDENT_OBJECTS_STILL_EXIST, message));
    }
    Ok(())
}

fn in_use(region: &Region, detail: String) -> Error {
    Error::new(
        sqlstate::DEPENDENT_OBJECTS_STILL_EXIST,
        format!("cannot drop region \"{}\" because it is in use", region.name),
    )
    .detail(detail)
}
