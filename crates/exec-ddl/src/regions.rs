//! The regions of a database, its goal and its placement.
//!
//! These statements change descriptors, from which the zones of the places follow. They copy rows only if a table must
//! enter or leave the places. `region_type` has the enum of the regions, and the checks of DROP REGION.

use std::sync::Arc;

use catalog::*;
use datum::error::sqlstate;
use datum::regions::REGIONS_MAX;
use datum::{Error, Result};
use exec_operators::dml::boxed;
use exec_state::basics::api::Severity;
use exec_state::transaction::placing;
use sql::statement::RegionChange;

use super::Ddl;

/// The replicas that a range needs to survive the loss of a node.
const NODES_MIN: usize = 3;

impl Ddl<'_> {
    /// The clauses of CREATE DATABASE.
    pub(super) async fn create_regions(&mut self, name: &str, options: &[(String, String)]) -> Result<()> {
        let changes: Vec<RegionChange> =
            options.iter().filter_map(|(name, value)| RegionChange::of_option(name, value)).collect();
        match self.catalog().database(name).cloned() {
            Some(database) if !changes.is_empty() => boxed(self.change_regions(&database, &changes)).await,
            _ => Ok(()),
        }
    }

    pub(super) async fn change_regions(
        &mut self,
        database: &DatabaseDescriptor,
        changes: &[RegionChange],
    ) -> Result<()> {
        let old = database.regions.as_deref();
        let mut new = old.cloned();
        for change in changes {
            new = self.changed_regions(database, new, change).await?;
        }
        if let Some(new) = &new {
            check_goal(new)?;
            self.warn_of_few_nodes(old, new).await;
            // Also without a change: the same statement again waits until the ranges have moved.
            self.tx.effects.places.get_or_insert_default().prepare(self.node, database.id, new).await?;
        }
        if old == new.as_ref() {
            return Ok(());
        }
        self.put_regions(database, new.clone())?;
        let Some(new) = new else {
            self.move_tables(database, |table| table.locality.is_some()).await?;
            return old.map_or(Ok(()), |old| self.remove(old.enum_type));
        };
        if old.is_none_or(|old| old.regions != new.regions) {
            boxed(self.renew_region_type(database.id, &new)).await?;
        }
        if new.is_restricted && !old.is_some_and(|old| old.is_restricted) {
            self.move_tables(database, |table| table.locality.is_none()).await?;
            self.forget_sampled_values(database.id)?;
            boxed(self.forget_centres(database)).await?;
        }
        Ok(())
    }

    pub(super) fn put_regions(
        &mut self,
        database: &DatabaseDescriptor,
        regions: Option<DatabaseRegions>,
    ) -> Result<()> {
        let next = DatabaseDescriptor { regions: regions.map(Arc::new), ..database.clone() };
        self.put(database.id, Descriptor::Database(Arc::new(next)))
    }

    /// Before DROP DATABASE: its restricted rows stay at home until they are cleared.
    pub(super) async fn keep_places(&mut self, database: &DatabaseDescriptor) -> Result<()> {
        let Some(regions) = database.regions.as_deref().filter(|regions| regions.is_restricted) else {
            return Ok(());
        };
        let id = self.next_id().await?;
        self.tx.put_descriptor(
            id,
            Descriptor::Reservation(Arc::new(placing::former_places(id, database.id, regions))),
        )
    }

    /// Statements bind expressions and lock tables only in the session's database.
    pub(super) fn require_connection(
        &self,
        database: &DatabaseDescriptor,
        table: &TableDescriptor,
    ) -> Result<()> {
        if database.id == self.database() {
            return Ok(());
        }
        Err(not_now(format!("this statement must run in database \"{}\"", database.name))
            .detail(format!("It has to read the rows of table \"{}\".", table.name)))
    }

    async fn changed_regions(
        &mut self,
        database: &DatabaseDescriptor,
        regions: Option<DatabaseRegions>,
        change: &RegionChange,
    ) -> Result<Option<DatabaseRegions>> {
        let mut all = match (regions, change) {
            (Some(all), _) => all,
            (None, RegionChange::Primary(name)) => return self.first_region(database, name).await.map(Some),
            (None, RegionChange::Drop { if_exists: true, .. }) => return Ok(None),
            (None, _) => return Err(no_regions(&database.name)),
        };
        match change {
            RegionChange::Primary(name) => all.primary = all.number_of(name)?,
            RegionChange::SurviveRegion(is_on) => all.survives_region = *is_on,
            RegionChange::Restrict(is_on) => all.is_restricted = *is_on,
            RegionChange::Add { name, if_not_exists } if all.named(name).is_some() => {
                let message = format!("region \"{name}\" has already been added to the database");
                if !if_not_exists {
                    return Err(Error::new(sqlstate::DUPLICATE_OBJECT, message));
                }
                // REGIONS of CREATE DATABASE usually repeats the primary one.
                if database.regions.is_some() {
                    self.notice(sqlstate::DUPLICATE_OBJECT, format!("{message}, skipping"));
                }
            }
            RegionChange::Add { name, .. } => {
                self.require_nodes(name).await?;
                add(&mut all, name)?;
            }
            RegionChange::Drop { name, if_exists: true } if all.named(name).is_none() => {
                self.notice(
                    sqlstate::SUCCESSFUL_COMPLETION,
                    format!("region \"{name}\" has not been added to the database, skipping"),
                );
            }
            RegionChange::Drop { name, .. } => return self.without_region(database, all, name).await,
        }
        Ok(Some(all))
    }

    async fn first_region(&mut self, database: &DatabaseDescriptor, name: &str) -> Result<DatabaseRegions> {
        self.require_nodes(name).await?;
        if self.catalog().zone_config(database.id).is_some_and(|(_, config)| config.places_replicas()) {
            return Err(placed_by_regions(&database.name));
        }
        Ok(DatabaseRegions {
            regions: vec![Region { number: 0, name: name.to_owned() }],
            dropped: Vec::new(),
            primary: 0,
            survives_region: false,
            is_restricted: false,
            // No type has this id, so the type is created.
            enum_type: DescriptorId(0),
        })
    }

    async fn without_region(
        &mut self,
        database: &DatabaseDescriptor,
        mut all: DatabaseRegions,
        name: &str,
    ) -> Result<Option<DatabaseRegions>> {
        let region = Region { number: all.number_of(name)?, name: name.to_owned() };
        let is_last = all.regions.len() == 1;
        if region.number == all.primary && !is_last {
            return Err(not_now(format!("cannot drop region \"{name}\" because it is the primary region"))
                .hint("Choose another one with ALTER DATABASE ... SET PRIMARY REGION."));
        }
        if is_last && all.is_restricted {
            return Err(not_now(
                "cannot drop the last region of a database with PLACEMENT RESTRICTED".to_owned(),
            ));
        }
        all.regions.retain(|other| *other != region);
        check_goal(&all)?;
        boxed(self.require_unused_region(database, &all, &region)).await?;
        all.dropped.push(region);
        Ok((!is_last).then_some(all))
    }

    /// Returns 42704 unless a node is in this region.
    async fn require_nodes(&mut self, name: &str) -> Result<()> {
        let known: Vec<String> = self.node.cluster_regions().await.into_keys().collect();
        if known.iter().any(|region| region == name) {
            return super::types::check_label(name);
        }
        let hint = match known.is_empty() {
            true => "No node has a region. Start the nodes with --locality region=NAME.".to_owned(),
            false => format!("The nodes are in these regions: {}.", known.join(", ")),
        };
        Err(Error::new(sqlstate::UNDEFINED_OBJECT, format!("region \"{name}\" does not exist")).hint(hint))
    }

    async fn warn_of_few_nodes(&mut self, old: Option<&DatabaseRegions>, new: &DatabaseRegions) {
        if !new.is_restricted {
            return;
        }
        let cluster = self.node.cluster_regions().await;
        for region in &new.regions {
            let nodes = cluster.get(&region.name).map_or(0, Vec::len);
            if nodes < NODES_MIN && !old.is_some_and(|old| old.is_restricted && old.regions.contains(region))
            {
                let message =
                    format!("the rows of region \"{}\" do not survive the loss of a node", region.name);
                let detail = format!(
                    "PLACEMENT RESTRICTED needs {NODES_MIN} nodes in a region for that, and it has {nodes}."
                );
                self.shared.notice(Severity::Warning, Error::new(sqlstate::WARNING, message).detail(detail));
            }
        }
    }

    /// Rewrites some tables with the default locality of their database, which is none without regions.
    async fn move_tables(
        &mut self,
        database: &DatabaseDescriptor,
        is_moved: fn(&TableDescriptor) -> bool,
    ) -> Result<()> {
        let tables: Vec<Arc<TableDescriptor>> = self.catalog().tables(database.id).cloned().collect();
        for table in tables {
            if table.kind == RelationKind::Table && !self.is_temporary(table.schema) && is_moved(&table) {
                self.require_connection(database, &table)?;
                let old = self.table(table.id)?;
                boxed(self.move_table(&old, TableDescriptor { locality: None, ..(*old).clone() })).await?;
            }
        }
        Ok(())
    }

    fn forget_sampled_values(&mut self, database: DescriptorId) -> Result<()> {
        let catalog = self.tx.catalog.clone();
        // The statistics objects of a parent have values from its descendants, also if the parent is global.
        let has_restricted_rows = |id: DescriptorId| {
            catalog.with_descendants(id).iter().any(|it| catalog.is_restricted(it) && it.locality.is_some())
        };
        for table in catalog.tables(database).filter(|table| has_restricted_rows(table.id)) {
            if let Some(old) = catalog.statistics(table.id).filter(|old| old.has_values()) {
                let mut new = TableStatistics { taken: self.node.env.clock().wall(), ..(*old).clone() };
                new.forget_values();
                self.tx.put_statistics(table.id, new)?;
            }
            keys::background_statistics(table.id).into_iter().try_for_each(|key| self.tx.delete(key))?;
        }
        Ok(())
    }
}

/// A region gets its former number, or else one that no other region has had, as long as there is one.
fn add(all: &mut DatabaseRegions, name: &str) -> Result<()> {
    let former = all.dropped.iter().find(|region| region.name == name).map(|region| region.number);
    let unused = (0..REGIONS_MAX).find(|number| all.name_of(*number).is_empty());
    let number = former.or(unused).or(all.dropped.first().map(|region| region.number)).ok_or_else(|| {
        Error::new(
            sqlstate::PROGRAM_LIMIT_EXCEEDED,
            format!("a database can have at most {REGIONS_MAX} regions"),
        )
    })?;
    all.dropped.retain(|region| region.number != number);
    all.regions.push(Region { number, name: name.to_owned() });
    Ok(())
}

fn check_goal(all: &DatabaseRegions) -> Result<()> {
    if all.survives_region && all.regions.len() < DatabaseRegions::SURVIVORS_MIN {
        let message = format!(
            "at least {} regions are needed to survive the failure of a region",
            DatabaseRegions::SURVIVORS_MIN
        );
        return Err(Error::new(sqlstate::INVALID_PARAMETER_VALUE, message)
            .hint("Add a region, or use SURVIVE ZONE FAILURE."));
    }
    if all.survives_region && all.is_restricted {
        let message = "PLACEMENT RESTRICTED cannot be combined with SURVIVE REGION FAILURE";
        return Err(Error::new(sqlstate::INVALID_PARAMETER_VALUE, message)
            .detail("Rows survive the loss of their region only with replicas in other regions."));
    }
    Ok(())
}

pub(super) fn no_regions(database: &str) -> Error {
    not_now(format!("database \"{database}\" has no regions"))
        .hint("ALTER DATABASE ... PRIMARY REGION gives it the first one.")
}

pub(super) fn placed_by_regions(database: &str) -> Error {
    not_now(format!("database \"{database}\" cannot have both regions and zone settings that place replicas"))
        .hint("SURVIVE and PLACEMENT choose the replicas, and CONFIGURE ZONE DISCARD removes zone settings.")
}

fn not_now(message: String) -> Error {
    Error::new(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
}
