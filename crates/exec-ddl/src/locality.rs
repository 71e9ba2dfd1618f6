//! LOCALITY of a table, which the parser gives as the options `locality`, `locality_region` and `locality_column`.
//!
//! Each key contains its place, so a change of the locality is a rewrite of the table.

use std::sync::Arc;

use catalog::*;
use datum::error::sqlstate;
use datum::{Datum, Error, Result, Type};
use exec_operators::dml::boxed;
use exec_state::basics::api::Severity;
use exec_state::basics::expressions::{default_value, over_table, rewritten};
use sql::statement::AlterTable;
use sql_eval::Expr;

use super::Ddl;
use super::alter::ordinal;
use super::regions::no_regions;
use super::table_options::OptionChange;

impl Ddl<'_> {
    /// The locality of a new table that has its columns, its primary index and its sharding. Without the clause, a
    /// partition has that of its parent, and another table lies in the primary region.
    pub(super) async fn create_locality(
        &mut self,
        table: &mut TableDescriptor,
        options: &[(String, String)],
        partition_of: Option<DescriptorId>,
    ) -> Result<()> {
        let changes: Vec<OptionChange> =
            options.iter().map(|(name, value)| (name.clone(), Some(value.clone()))).collect();
        if names_locality(&changes) {
            boxed(self.choose_locality(table, &changes)).await?;
            if value_of(&changes, LOCALITY_COLUMN).is_none() {
                hide_region_column(table);
            }
        } else if let Some(parent) = partition_of.filter(|_| table.chosen_sharding().is_none()) {
            table.locality = self.table(parent)?.locality;
        }
        self.settle_locality(table);
        Ok(())
    }

    /// A table is about to get a new storage. In a database with regions, that lies in a place.
    pub(super) fn settle_locality(&self, table: &mut TableDescriptor) {
        if table.chosen_sharding().is_some() {
            table.locality.take_if(|locality| *locality == Locality::Primary);
        } else if !self.is_temporary(table.schema)
            && let Some(regions) = self.catalog().regions_of(table.database)
        {
            let is_placed_by_hand = table
                .indexes
                .iter()
                .any(|index| self.catalog().zone_config(index.oid).is_some())
                || self.catalog().zone_config(table.id).is_some_and(|(_, config)| config.places_replicas());
            if table.locality.is_some() || regions.is_restricted || !is_placed_by_hand {
                table.sharding = None;
                table.locality = table.locality.or(Some(Locality::Primary));
            }
        }
    }

    /// SET LOCALITY, also for the partitions.
    pub(super) async fn alter_locality(
        &mut self,
        alter: &AlterTable,
        changes: &[OptionChange],
    ) -> Result<()> {
        let mut members = vec![alter.table.id];
        if alter.table.is_partitioned() && !alter.only {
            members.extend(self.descendants(alter.table.id).iter().map(|member| member.id));
        }
        for id in members {
            self.rights().require_owner(id)?;
            let old = self.table(id)?;
            let mut new = (*old).clone();
            self.choose_locality(&mut new, changes).await?;
            if new.locality != old.locality {
                boxed(self.move_table(&old, new)).await?;
            }
        }
        Ok(())
    }

    /// Rewrites a table with another locality. If it gets a hidden region, its rows begin in the primary one.
    pub(super) async fn move_table(
        &mut self,
        old: &Arc<TableDescriptor>,
        new: TableDescriptor,
    ) -> Result<()> {
        self.require_no_pending_events(old, "ALTER TABLE")?;
        let primary = self.catalog().regions_of(old.database).map_or(0, |regions| regions.primary);
        let value = |column: &ColumnDescriptor| match old.column_ordinal(column.id) {
            Some(at) => Some(Expr::Column(at as u32, column.ty.ty)),
            None => Some(Expr::Const(Datum::Int8(Region::rank(primary)), Type::Int8)),
        };
        let values: Vec<Option<Expr>> = new.columns.iter().map(value).collect();
        let meanings = (new.columns.len() > old.columns.len())
            .then(|| self.pin_names(old.id, &[REGION_COLUMN]))
            .transpose()?;
        let new = self.rewrite(old, new, values).await?;
        meanings.map_or(Ok(()), |meanings| self.check_meanings(&meanings))?;
        let hidden = old.region_ordinal().filter(|at| old.columns[*at].hidden).and(old.region_column());
        match hidden.filter(|id| new.region_column() != Some(*id)) {
            Some(id) => boxed(self.alter_drop_column(&new, id, false)).await,
            None => Ok(()),
        }
    }

    /// Checks the next version of a table.
    pub(super) fn check_locality(&self, table: &TableDescriptor) -> Result<()> {
        let catalog = self.catalog();
        if table.chosen_sharding().is_some() && (table.locality.is_some() || catalog.is_restricted(table)) {
            let with = if table.locality.is_some() { "a locality" } else { "PLACEMENT RESTRICTED" };
            return Err(invalid_table(format!(
                "table \"{}\" cannot have both a distribution column and {with}",
                table.name
            )));
        }
        if table.locality.is_none() {
            return Ok(());
        }
        self.check_zones_in_place(table)?;
        let Some(column) = table.region_ordinal().map(|at| &table.columns[at]) else { return Ok(()) };
        let region_type = catalog.regions_of(table.database).map(|regions| regions.enum_type);
        if !matches!(column.ty.ty, Type::Enum(_)) || user_type_id(column.ty) != region_type {
            let message = format!(
                "region column \"{}\" of table \"{}\" must have type {REGION_TYPE}",
                column.name, table.name
            );
            return Err(Error::new(sqlstate::DATATYPE_MISMATCH, message));
        }
        if column.hidden && table.column_named(REGION_COLUMN).is_some() {
            let message = format!("column \"{REGION_COLUMN}\" of relation \"{}\" already exists", table.name);
            return Err(Error::new(sqlstate::DUPLICATE_COLUMN, message));
        }
        if table.option(INFER_REGION).is_some() && self.generates_with_region(table) {
            return Err(invalid_table(format!(
                "with {INFER_REGION}, no generated column can be or read the region"
            )));
        }
        let family = &table.inheritance;
        if table.is_partitioned() || !family.parents.is_empty() || !family.children.is_empty() {
            return Err(Error::unsupported("REGIONAL BY ROW with partitions or inheritance"));
        }
        Ok(())
    }

    fn generates_with_region(&self, table: &TableDescriptor) -> bool {
        let Some(region) = table.region_ordinal() else { return false };
        table.columns.iter().enumerate().any(|(at, column)| {
            let Generated::Stored { expr, .. } = &column.generated else { return false };
            let value = over_table(expr, table, &self.state.session.catalog);
            at == region || value.is_ok_and(|value| value.columns().contains(&(region as u32)))
        })
    }

    /// After [`INFER_REGION`] was set. It is no error, because a dump adds foreign keys after the rows.
    pub(super) fn warn_of_missing_home_key(&self, table: &TableDescriptor) {
        let Some(name) = table.option(INFER_REGION).filter(|_| table.home_key().is_none()) else { return };
        let warning = Error::new(sqlstate::WARNING, format!("{INFER_REGION} has no effect yet")).detail(
            format!("Table \"{}\" must be regional by row and have the foreign key \"{name}\".", table.name),
        );
        self.shared.notice(Severity::Warning, warning);
    }

    /// Returns 55000 if the zone settings of a table or of its indexes contradict its locality.
    pub(super) fn check_zones_in_place(&self, table: &TableDescriptor) -> Result<()> {
        let catalog = self.catalog();
        let message = match table.indexes.iter().find(|index| catalog.zone_config(index.oid).is_some()) {
            Some(index) => format!("index \"{}\" cannot have a zone of its own", index.name),
            None if catalog.zone_config(table.id).is_some_and(|(_, config)| config.places_replicas()) => {
                format!("zone settings cannot place the replicas of table \"{}\"", table.name)
            }
            None => return Ok(()),
        };
        Err(Error::new(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
            .detail("The locality of a table places its rows and all its indexes.")
            .hint("SET LOCALITY moves a table, and CONFIGURE ZONE DISCARD removes zone settings."))
    }

    /// Gives a table the locality of these options.
    async fn choose_locality(&mut self, table: &mut TableDescriptor, changes: &[OptionChange]) -> Result<()> {
        if table.kind != RelationKind::Table {
            return Err(Error::new(
                sqlstate::WRONG_OBJECT_TYPE,
                format!("\"{}\" is not a table", table.name),
            ));
        }
        if self.is_temporary(table.schema) {
            return Err(Error::unsupported("a locality for a temporary table"));
        }
        let regions = self.catalog().regions_of(table.database).cloned();
        let regions = regions.ok_or_else(|| no_regions(&self.shared.database_name))?;
        let kind = value_of(changes, LOCALITY).map(str::to_ascii_lowercase);
        let kind = kind.as_deref().unwrap_or(BY_TABLE_LOCALITY);
        let locality = match (kind, value_of(changes, LOCALITY_REGION), value_of(changes, LOCALITY_COLUMN)) {
            (GLOBAL_LOCALITY, None, None) => Locality::Global,
            (BY_TABLE_LOCALITY, None, None) => Locality::Primary,
            (BY_TABLE_LOCALITY, Some(region), None) => Locality::Region(regions.number_of(region)?),
            (BY_ROW_LOCALITY, None, _) if table.materialized.is_some() => {
                return Err(Error::unsupported("REGIONAL BY ROW for a materialized view"));
            }
            (BY_ROW_LOCALITY, None, name) => {
                let at = match name.filter(|name| *name != REGION_COLUMN) {
                    Some(name) => ordinal(table, name)?,
                    None => self.default_region_column(table).await?,
                };
                table.columns[at].nullable = false;
                Locality::Rows { column: table.columns[at].id, regions: regions.numbers() }
            }
            _ => {
                return Err(Error::new(
                    sqlstate::INVALID_PARAMETER_VALUE,
                    format!("invalid options for locality \"{kind}\""),
                )
                .hint(
                    "Write LOCALITY GLOBAL, REGIONAL BY TABLE [IN region] or REGIONAL BY ROW [AS column].",
                ));
            }
        };
        table.locality = Some(locality);
        Ok(())
    }

    /// The position of the column `crdb_region`. It is added as a hidden one if the table lacks it.
    async fn default_region_column(&mut self, table: &mut TableDescriptor) -> Result<usize> {
        if let Some(at) = table.columns.iter().position(|column| column.name == REGION_COLUMN) {
            return Ok(at);
        }
        let region_type = self.region_type(table.database).await?;
        self.refresh();
        let ty = self.catalog().column_type_of(&region_type);
        let name = self.catalog().shown_name(region_type.schema, &region_type.name);
        let text =
            format!("pg_catalog.default_to_database_primary_region(pg_catalog.gateway_region())::{name}");
        let default = rewritten(&text, &default_value(&text, ty, &self.state.session.catalog)?, table);
        let column = ColumnDescriptor::hidden(table.next_column_id, REGION_COLUMN, ty);
        let at = visible_width(table);
        table.columns.insert(at, ColumnDescriptor { default: Some(default), ..column });
        table.next_column_id += 1;
        Ok(at)
    }
}

/// Whether one of these options is about the locality.
pub(super) fn names_locality(changes: &[OptionChange]) -> bool {
    changes.iter().any(|(name, _)| is_locality_option(name))
}

/// Returns 42P16 if this is the column with the region. `action` follows "cannot".
pub(super) fn refuse_region_column(table: &TableDescriptor, id: ColumnId, action: &str) -> Result<()> {
    let Some(at) = table.region_ordinal().filter(|at| table.columns[*at].id == id) else { return Ok(()) };
    let message =
        format!("cannot {action} region column \"{}\" of table \"{}\"", table.columns[at].name, table.name);
    Err(invalid_table(message).hint("Give the table another locality first."))
}

/// A dump declares the hidden column as an ordinary one, with its default.
fn hide_region_column(table: &mut TableDescriptor) {
    let is_plain = |at: &usize| {
        table.columns[*at].default.is_some() && !layout::declared_key_ordinals(table).contains(at)
    };
    if let Some(at) = table.region_ordinal().filter(is_plain) {
        let column = table.columns.remove(at);
        let at = visible_width(table);
        table.columns.insert(at, ColumnDescriptor { hidden: true, ..column });
    }
}

/// Hidden columns follow all others.
fn visible_width(table: &TableDescriptor) -> usize {
    table.columns.iter().take_while(|column| !column.hidden).count()
}

fn value_of<'c>(changes: &'c [OptionChange], option: &str) -> Option<&'c str> {
    changes.iter().rfind(|(name, _)| name == option)?.1.as_deref()
}

fn invalid_table(message: String) -> Error {
    Error::new(sqlstate::INVALID_TABLE_DEFINITION, message)
}
