//! ALTER … CONFIGURE ZONE. It changes only the catalog. The nodes read it from there, and move the ranges.
//!
//! The tables of a group of shards share their ranges, so they have one zone. Each of them has a copy of its settings.

use std::sync::Arc;

use catalog::zone::ZoneConfig;
use catalog::{Descriptor, DescriptorId, IndexDescriptor, TableDescriptor};
use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::node::zones::object;
use sql::statement::{ZoneChange, ZoneOf};

use super::Ddl;

impl Ddl<'_> {
    pub(super) async fn configure_zone(&mut self, of: &ZoneOf, change: &ZoneChange) -> Result<()> {
        let of = object(self.catalog(), of)?;
        let mut config = ZoneConfig::default();
        if let ZoneChange::Set(settings) = change {
            if let Some((table, index)) = self.catalog().index_by_oid(of)
                && table.shard_key(index).is_some()
            {
                return Err(index_in_shards(index).hint("Configure the zone of its table."));
            }
            // Only the new values are compared with the nodes: an older constraint may name nodes that are gone.
            let mut new = ZoneConfig::default();
            config = self.catalog().own_zone_config(of).cloned().unwrap_or_default();
            for (name, value) in settings {
                new.set(name, value.as_deref())?;
                config.set(name, value.as_deref())?;
            }
            if new.home.is_some() {
                return Err(Error::new(
                    sqlstate::INVALID_PARAMETER_VALUE,
                    "a zone's home cannot be set directly",
                )
                .hint("Use ALTER TABLE ... SET LOCALITY."));
            }
            self.node.check_localities(&new).await?;
        }
        let before = self.tx.catalog.clone();
        let others = self.colocated_tables(of);
        self.store_zone(of, &config).await?;
        for other in &others {
            self.store_zone(other.id, &config).await?;
        }
        if let Some(table) =
            before.table_by_id(of).or_else(|| before.index_by_oid(of).map(|(table, _)| table))
            && table.locality.is_some()
        {
            self.check_zones_in_place(table)?;
        }
        if let Some(database) =
            before.database_by_id(of).filter(|it| it.regions.is_some() && config.places_replicas())
        {
            return Err(super::regions::placed_by_regions(&database.name));
        }
        if let Some(first) = others.first() {
            let message = match others.len() - 1 {
                0 => format!("the zone also applies to the colocated table \"{}\"", first.name),
                more => {
                    format!("the zone also applies to the colocated table \"{}\" and {more} more", first.name)
                }
            };
            self.notice(sqlstate::SUCCESSFUL_COMPLETION, message);
        }
        // Other objects may inherit what has changed. A zone that stays the same is not checked: a cluster setting may
        // have put its maximum below its minimum.
        let (catalog, flags) = (self.catalog(), &self.node.default_zone());
        catalog.zone_configs().try_for_each(|(of, _)| {
            let zone = catalog.zone(of, flags, 0);
            if zone == before.zone(of, flags, 0) { Ok(()) } else { zone.check() }
        })
    }

    /// Gives a table that has just joined a group the zone of that group. Returns 55000 if it has another one.
    pub(crate) async fn join_group_zone(&mut self, id: DescriptorId) -> Result<()> {
        let table = self.table(id)?;
        let catalog = self.catalog();
        let mut in_shards = table.indexes.iter().filter(|index| table.shard_key(index).is_some());
        if let Some(index) = in_shards.find(|index| catalog.zone_config(index.oid).is_some()) {
            return Err(index_in_shards(index).hint("ALTER INDEX ... CONFIGURE ZONE DISCARD removes it."));
        }
        let Some(group) = table.shard_group() else { return Ok(()) };
        let Some((_, own)) = catalog.zone_config(id) else {
            let Some(config) = catalog.group_zone_config(group).cloned() else { return Ok(()) };
            return self.store_zone(id, &config).await;
        };
        let others = self.colocated_tables(id);
        let of_group =
            others.iter().find_map(|other| catalog.zone_config(other.id)).map(|(_, config)| config);
        let Some(other) = others.first().filter(|_| of_group != Some(own)) else { return Ok(()) };
        let message =
            format!("table \"{}\" has other zone settings than table \"{}\"", table.name, other.name);
        Err(Error::new(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
            .detail("Colocated tables share their ranges, so they have one zone.")
            .hint("Give them the same settings, or set colocate_with to 'none'."))
    }

    /// The other tables in the group of a table. Other objects have none.
    fn colocated_tables(&self, of: DescriptorId) -> Vec<Arc<TableDescriptor>> {
        let catalog = self.catalog();
        let Some(group) = catalog.table_by_id(of).and_then(|table| table.colocation_group()) else {
            return Vec::new();
        };
        catalog
            .tables(group.database)
            .filter(|table| table.id != of && table.shard_group() == Some(group))
            .cloned()
            .collect()
    }

    async fn store_zone(&mut self, of: DescriptorId, config: &ZoneConfig) -> Result<()> {
        let old = self.catalog().zone_config(of).map(|(id, _)| id);
        if *config == ZoneConfig::default() {
            return old.map_or(Ok(()), |id| self.tx.remove(id));
        }
        let id = match old {
            Some(id) => id,
            None => self.next_id().await?,
        };
        self.put(id, Descriptor::Zone(of, config.clone().into()))
    }
}

fn index_in_shards(index: &IndexDescriptor) -> Error {
    let message = format!("index \"{}\" cannot have a zone of its own", index.name);
    Error::new(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
        .detail("An index with the distribution column lies in the shards of its table.")
}
