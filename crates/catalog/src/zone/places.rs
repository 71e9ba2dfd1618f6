//! The zones of the places of regions. They follow from the database's regions, goal and placement.

use std::collections::BTreeMap;

use base::{Key, Span};

use super::{DEFAULT, Goal, Home, Zone, ZoneConfig};
use crate::planted::{self, Bug};
use crate::{DatabaseRegions, DescriptorId, RegionPlace, ReservedZone, Snapshot};

impl DatabaseRegions {
    /// So many regions are needed to survive the loss of one.
    pub const SURVIVORS_MIN: usize = 3;

    /// Where the ranges of a place belong.
    pub fn home(&self, place: RegionPlace) -> Home {
        let goal = match place {
            RegionPlace::Global if planted::on(Bug::GlobalKeysStayInOneRegion) => Goal::Zone,
            // MR7
            RegionPlace::Global if self.regions.len() >= DatabaseRegions::SURVIVORS_MIN => Goal::Region,
            RegionPlace::Global => Goal::Zone,
            _ if self.survives_region => Goal::Region,
            _ if self.is_restricted => Goal::Restricted,
            _ => Goal::Zone,
        };
        let regions = self.names().into_iter().map(str::to_owned).collect();
        Home { region: self.name_of(self.home_of(place)).to_owned(), regions, goal }
    }

    /// The zone of a place for the time in which no committed database has it.
    pub fn reserved_zone(&self, database: DescriptorId, place: RegionPlace) -> ReservedZone {
        ReservedZone {
            storage: 0,
            index: Some(u32::from(place.shard())),
            group: Some(place.group(database)),
            config: ZoneConfig { home: Some(self.home(place)), ..ZoneConfig::default() },
        }
    }
}

impl ReservedZone {
    /// The database and the place, if [`DatabaseRegions::reserved_zone`] has made it.
    pub fn region_place(&self) -> Option<(DescriptorId, RegionPlace)> {
        let group = self.group.filter(|_| self.config.home.is_some())?;
        Some((group.database, RegionPlace::of_shard(group, u16::try_from(self.index?).ok()?)?))
    }
}

/// The first keys of the zones in places. `zone` gives that of a database or a table.
pub(super) fn starts(catalog: &Snapshot, zone: &dyn Fn(DescriptorId) -> Zone) -> BTreeMap<Key, Zone> {
    let mut starts = BTreeMap::new();
    for reserved in catalog.reservations().flat_map(|reservation| &reservation.zones) {
        if let Some((database, place)) = reserved.region_place() {
            starts.insert(place.span(database).start, zone(DEFAULT).with(Some(&reserved.config)));
        }
    }
    for database in catalog.databases() {
        let Some(all) = &database.regions else { continue };
        let inherited = zone(database.id);
        for place in all.places() {
            starts.insert(place.span(database.id).start, inherited.at_home(all.home(place)));
        }
        // Old versions stay in a former region as long as it has nodes. They do not keep these in the cluster.
        for region in all.dropped.iter().filter(|_| all.is_restricted) {
            let home = Home { region: region.name.clone(), regions: Vec::new(), goal: Goal::Zone };
            for place in RegionPlace::of_region(region.number) {
                starts
                    .entry(place.span(database.id).start)
                    .or_insert_with(|| inherited.at_home(home.clone()));
            }
        }
    }
    // A table may have its own sizes and garbage collection.
    for table in catalog.zone_configs().filter_map(|(of, _)| catalog.table_by_id(of)) {
        let Some((locality, all)) = table.locality.zip(catalog.regions_of(table.database)) else { continue };
        for place in locality.places() {
            let span = Span::prefix(place.in_database(table.database).prefix(table.storage_id, None));
            starts.insert(span.start, zone(table.id).at_home(all.home(place)));
            starts.entry(span.end).or_insert_with(|| zone(table.database).at_home(all.home(place)));
        }
    }
    starts
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Region;

    /// Those of the global keys and of the primary region's keys, in a database that does not survive a region.
    fn goals(region_count: u16) -> [Goal; 2] {
        let region = |number: u16| Region { number, name: format!("region {number}") };
        let database = DatabaseRegions {
            regions: (0..region_count).map(region).collect(),
            dropped: Vec::new(),
            primary: 0,
            survives_region: false,
            is_restricted: false,
            enum_type: DescriptorId(7),
        };
        [RegionPlace::Global, RegionPlace::Primary].map(|place| database.home(place).goal)
    }

    #[test]
    fn mr7_global_keys_survive_one_of_three_regions() {
        assert_eq!([goals(2), goals(3)], [[Goal::Zone, Goal::Zone], [Goal::Region, Goal::Zone]]);
        #[cfg(debug_assertions)]
        {
            let _planted = planted::plant(Bug::GlobalKeysStayInOneRegion);
            assert_eq!(goals(3), [Goal::Zone, Goal::Zone]);
        }
    }
}
