//! [`ZoneMap`]: the zone of each key.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use base::{Key, Span};

use super::{DEFAULT, Home, SYSTEM, Zone, ZoneConfig};
use crate::{
    Descriptor, DescriptorId, IndexDescriptor, IndexId, RegionPlace, RelationKind, ReservedZone, ShardGroup,
    Snapshot, TableDescriptor, keys,
};

/// The number of replicas of the system keys in a cluster with at least so many nodes.
const SYSTEM_REPLICAS: usize = 5;

/// The first key of each zone, in order. Neighbours differ. Keys without a table belong to the zone before them, so that
/// they need no range of their own.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ZoneMap(Vec<(Key, Arc<Zone>)>);

impl Snapshot {
    /// The zone of a database, a table, an index, [`DEFAULT`] or [`SYSTEM`], in a cluster of so many nodes. `flags` are
    /// the defaults of this node.
    pub fn zone(&self, of: DescriptorId, flags: &Zone, nodes: usize) -> Zone {
        let config = self.own_zone_config(of);
        if of == DEFAULT {
            return flags.with(config);
        }
        let table = || self.index_by_oid(of).map(|(table, _)| table.id);
        let parent = self.table_by_id(of).map(|table| table.database).or_else(table).unwrap_or(DEFAULT);
        let mut zone = self.zone(parent, flags, nodes).with(config);
        if let Some(home) = self.home(of).filter(|_| of != SYSTEM) {
            zone = zone.at_home(home);
        }
        if of == SYSTEM && config.is_none_or(|config| config.num_replicas.is_none()) {
            // Every table depends on the system keys.
            zone.num_replicas = zone.num_replicas.max(Zone::default().num_replicas);
            if nodes >= SYSTEM_REPLICAS {
                zone.spare_replicas = SYSTEM_REPLICAS.saturating_sub(zone.num_replicas);
                zone.num_replicas += zone.spare_replicas;
            }
        }
        zone
    }

    /// The home of a database with regions, or of a table with one place. Other objects inherit theirs.
    fn home(&self, of: DescriptorId) -> Option<Home> {
        let Some(table) = self.table_by_id(of) else {
            return Some(self.regions_of(of)?.home(RegionPlace::Primary));
        };
        let locality = table.locality.filter(|_| table.region_column().is_none())?;
        Some(self.regions_of(table.database)?.home(locality.first_place()))
    }

    /// The settings that an object does not inherit. The tables of a group of shards share theirs.
    pub fn own_zone_config(&self, of: DescriptorId) -> Option<&ZoneConfig> {
        match self.table_by_id(of).and_then(|table| table.colocation_group()) {
            Some(group) => self.group_zone_config(group),
            None => self.zone_config(of).map(|(_, config)| config),
        }
    }

    /// The settings of a group. Each table has a copy, so that they outlast a DROP.
    pub fn group_zone_config(&self, group: ShardGroup) -> Option<&ZoneConfig> {
        let is_member =
            |of: DescriptorId| self.table_by_id(of).is_some_and(|table| table.shard_group() == Some(group));
        self.zone_configs().find(|(of, _)| is_member(*of)).map(|(_, config)| config)
    }

    /// The longest time for which a zone keeps old versions, if one sets it.
    pub fn longest_gc_ttl(&self) -> Option<Duration> {
        self.zone_configs().filter_map(|(_, config)| config.gc_ttl_seconds).max().map(Duration::from_secs)
    }
}

impl ZoneMap {
    /// The zones of a catalog. For the other parameters see [`Snapshot::zone`].
    pub fn new(catalog: &Snapshot, flags: &Zone, nodes: usize) -> ZoneMap {
        let zone = |of| catalog.zone(of, flags, nodes);
        let mut starts = vec![(Key::MIN, zone(SYSTEM)), (keys::first_row(), zone(DEFAULT))];
        let has_own = catalog.zone_configs().any(|(of, _)| of != DEFAULT && of != SYSTEM);
        let places = super::places::starts(catalog, &zone);
        if has_own
            || !places.is_empty()
            || catalog.reservations().any(|reservation| !reservation.zones.is_empty())
        {
            let mut reserved_groups: BTreeMap<ShardGroup, Zone> = BTreeMap::new();
            let mut groups: BTreeMap<ShardGroup, Zone> = BTreeMap::new();
            for reservation in catalog.reservations() {
                starts.push((keys::storage_span(reservation.id.0).start, zone(DEFAULT)));
                for ReservedZone { storage, index, group, config } in &reservation.zones {
                    if let Some(group) = group {
                        reserved_groups.insert(*group, zone(DEFAULT).with(Some(config)));
                        continue;
                    }
                    let span =
                        index.map_or(keys::storage_span(*storage), |id| keys::index_span(*storage, id));
                    starts.push((span.start, zone(DEFAULT).with(Some(config))));
                }
            }
            // A database's own storage has its large objects and idempotency keys.
            for database in catalog.databases() {
                starts.push((keys::storage_span(database.large_objects).start, zone(database.id)));
            }
            for (_, descriptor) in catalog.descriptors() {
                let Descriptor::Table(table) = descriptor else { continue };
                if table.kind != RelationKind::Table || table.locality.is_some() {
                    continue;
                }
                let of_table = match table.shard_group() {
                    Some(group) => groups.entry(group).or_insert_with(|| zone(table.id)).clone(),
                    None => zone(table.id),
                };
                starts.extend(index_starts(table, &of_table, catalog));
            }
            reserved_groups.retain(|group, _| !group.is_regional() && !groups.contains_key(group));
            starts.extend(
                groups.into_iter().chain(reserved_groups).map(|(group, zone)| (group.span().start, zone)),
            );
        }
        for home in places.values().filter_map(|zone| zone.home.as_ref()) {
            starts[0].1.support(home);
        }
        starts.extend(places);
        // A historical read needs the catalog of its time.
        starts[0].1.gc_ttl = starts.iter().map(|(_, zone)| zone.gc_ttl).max().unwrap_or(flags.gc_ttl);
        starts.sort_by(|a, b| a.0.cmp(&b.0));
        starts.dedup_by(|later, earlier| later.1 == earlier.1);
        ZoneMap(starts.into_iter().map(|(start, zone)| (start, Arc::new(zone))).collect())
    }

    /// Whether the map of `old` is also that of `new`, as far as their differences tell. It is so after most DDL.
    pub fn holds_across(&self, old: &Snapshot, new: &Snapshot, flags: &Zone, nodes: usize) -> bool {
        // It lies in the zone of the keys before it, so it neither makes nor hides a boundary.
        let is_neutral = |descriptor: &Descriptor, catalog: &Snapshot| match descriptor {
            Descriptor::Zone(..) | Descriptor::Reservation(_) | Descriptor::Database(_) => false,
            Descriptor::Table(table) if table.kind == RelationKind::Table => {
                let is_inside = |(start, zone): (Key, Zone)| {
                    let (first, around) = &self.0[self.0.partition_point(|(first, _)| *first <= start) - 1];
                    *first != start && **around == zone
                };
                table.locality.is_none()
                    && table.shard_group().is_none()
                    && index_starts(table, &catalog.zone(table.id, flags, nodes), catalog)
                        .into_iter()
                        .all(is_inside)
            }
            _ => true,
        };
        old.each_change_to(new).all(|change| {
            change.old.is_none_or(|it| is_neutral(it, old)) && change.new.is_none_or(|it| is_neutral(it, new))
        })
    }

    /// The first keys and the zones that overlap a span. There is at least one.
    fn over(&self, span: &Span) -> &[(Key, Arc<Zone>)] {
        let first = self.0.partition_point(|(start, _)| *start <= span.start) - 1;
        let end = self.0.partition_point(|(start, _)| *start < span.end);
        &self.0[first..end.max(first + 1)]
    }

    /// The zone of the first key of a span.
    pub fn at(&self, span: &Span) -> &Arc<Zone> {
        &self.over(span)[0].1
    }

    /// A key inside a span at which another zone begins. A range must be split there.
    pub fn boundary_in(&self, span: &Span) -> Option<&Key> {
        self.over(span).get(1).map(|(start, _)| start)
    }

    /// The zones that overlap a span, in key order.
    pub fn zones_in(&self, span: &Span) -> impl Iterator<Item = &Zone> {
        self.over(span).iter().map(|(_, zone)| &**zone)
    }

    /// All keys inside a span at which another zone begins.
    pub fn boundaries_in(&self, span: &Span) -> Vec<Key> {
        self.over(span).iter().skip(1).map(|(start, _)| start.clone()).collect()
    }

    /// How long old versions must be kept in a range with this span.
    pub fn gc_ttl(&self, span: &Span) -> Duration {
        self.over(span).iter().map(|(_, zone)| zone.gc_ttl).max().unwrap_or(Duration::MAX)
    }

    /// All zones, in key order.
    pub fn zones(&self) -> impl ExactSizeIterator<Item = &Zone> {
        self.0.iter().map(|(_, zone)| &**zone)
    }
}

/// Where the indexes of a table begin that lie outside of shards, with their zones. The first begins with the table.
fn index_starts(table: &TableDescriptor, of_table: &Zone, catalog: &Snapshot) -> Vec<(Key, Zone)> {
    let indexes = table.zone_starts().into_iter().filter(|(_, index)| table.shard_key(index).is_none());
    let start = |(n, (id, index)): (usize, (IndexId, &IndexDescriptor))| {
        let spans = if n == 0 { table.spans() } else { table.index_spans(id) };
        (spans.start(), of_table.with(catalog.zone_config(index.oid).map(|(_, config)| config)))
    };
    indexes.enumerate().map(start).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::table;

    /// Tables 100 and 101 in database 7, and 102 in database 8. Each has two indexes, with the OIDs 10 × id + 1 and + 2.
    fn catalog(zones: &[(u32, &str, &str)]) -> Snapshot {
        let mut catalog = Snapshot::default();
        for (id, database) in [(100, 7), (101, 7), (102, 8)] {
            let index = |n| IndexDescriptor {
                id: n,
                oid: DescriptorId(id * 10 + n),
                name: format!("i{id}_{n}"),
                ..table().indexes[0].clone()
            };
            let table = TableDescriptor {
                id: DescriptorId(id),
                database: DescriptorId(database),
                storage_id: id,
                kind: RelationKind::Table,
                indexes: vec![index(1), index(2)],
                ..table()
            };
            catalog.put(table.id, Descriptor::Table(table.into()));
        }
        for (id, (of, name, value)) in (5000..).zip(zones) {
            let mut config = ZoneConfig::default();
            config.set(name, Some(value)).unwrap();
            catalog.put(DescriptorId(id), Descriptor::Zone(DescriptorId(*of), config.into()));
        }
        catalog
    }

    fn replicas(map: &ZoneMap) -> Vec<(Key, usize)> {
        map.0.iter().map(|(start, zone)| (start.clone(), zone.num_replicas)).collect()
    }

    #[test]
    fn system_keys_get_five_replicas_on_five_nodes() {
        let map = |nodes| ZoneMap::new(&catalog(&[]), &Zone::default(), nodes);
        assert_eq!(replicas(&map(4)), [(Key::MIN, 3)]);
        assert_eq!(map(4).boundary_in(&Span::all()), None);
        assert_eq!(replicas(&map(5)), [(Key::MIN, 5), (keys::first_row(), 3)]);
        assert_eq!(map(5).boundary_in(&Span::all()), Some(&keys::first_row()));
        assert_eq!(map(5).boundary_in(&Span::new(Key::MIN, keys::first_row())), None);
        let one = ZoneMap::new(&catalog(&[(0, "num_replicas", "1")]), &Zone::default(), 3);
        assert_eq!(replicas(&one), [(Key::MIN, 3), (keys::first_row(), 1)]);
    }

    #[test]
    fn reserved_storage_has_the_zones_of_its_future_tables() {
        let mut catalog = catalog(&[]);
        let config = ZoneConfig { num_replicas: Some(5), ..ZoneConfig::default() };
        let zones = vec![ReservedZone { storage: 51, index: None, group: None, config }];
        let reservation = crate::Reservation { id: DescriptorId(50), zones };
        catalog.put(reservation.id, Descriptor::Reservation(reservation.into()));
        let map = ZoneMap::new(&catalog, &Zone::default(), 3);
        let start = |storage| keys::storage_span(storage).start;
        assert_eq!(replicas(&map), [(Key::MIN, 3), (start(51), 5), (start(100), 3)]);
    }

    #[test]
    fn the_storage_of_a_database_has_its_zone() {
        let mut catalog = catalog(&[(101, "num_replicas", "1")]);
        let (id, name, owner) = (DescriptorId(8), "later".to_owned(), "root".to_owned());
        let database = crate::DatabaseDescriptor {
            id,
            name,
            owner,
            collation: None,
            large_objects: 102,
            change_order: crate::ChangeOrder::Net,
            regions: None,
            is_template: false,
            logins: crate::LoginRules::default(),
        };
        catalog.remove(DescriptorId(102));
        catalog.put(id, Descriptor::Database(database.into()));
        let map = ZoneMap::new(&catalog, &Zone::default(), 3);
        assert_eq!([101, 102].map(|storage| map.at(&keys::storage_span(storage)).num_replicas), [1, 3]);
    }

    #[test]
    fn each_object_inherits_what_it_does_not_set() {
        let zones = [(7, "num_replicas", "5"), (101, "gc.ttlseconds", "90000"), (1012, "num_replicas", "7")];
        let map = ZoneMap::new(&catalog(&zones), &Zone::default(), 3);
        let (table, index) = (keys::storage_span, keys::index_span(101, 2));
        let expected = [(table(100), 5), (table(101), 5), (index.clone(), 7), (table(102), 3)];
        assert_eq!(replicas(&map)[2..], expected.map(|(span, count)| (span.start, count)));
        let hours = |span: &Span| map.gc_ttl(span).as_secs() / 3600;
        assert_eq!([&table(100), &table(101), &index, &table(102)].map(hours), [4, 25, 25, 4]);
        assert_eq!(hours(&Span::new(table(100).start, table(102).end)), 25, "the longest of a range");
        assert_eq!(hours(&keys::descriptors()), 25, "the catalog is kept as long as any table");
    }

    #[test]
    fn large_values_have_the_zone_of_their_rows() {
        let mut catalog = catalog(&[(1011, "num_replicas", "5"), (1012, "num_replicas", "7")]);
        let mut table = TableDescriptor::clone(catalog.table_by_id(DescriptorId(101)).unwrap());
        table.columns[0].ty = datum::ColumnType::plain(datum::Type::Text);
        let indexes: Vec<IndexId> = table.stored_indexes().collect();
        catalog.put(table.id, Descriptor::Table(table.into()));
        let map = ZoneMap::new(&catalog, &Zone::default(), 3);
        let replicas = indexes.into_iter().map(|index| map.at(&keys::index_span(101, index)).num_replicas);
        assert_eq!(replicas.collect::<Vec<_>>(), [5, 7, 5]);
    }

    #[test]
    fn a_group_has_the_zone_of_its_tables_or_else_of_a_reservation() {
        let mut catalog = catalog(&[(101, "num_replicas", "5")]);
        for id in [100, 101].map(DescriptorId) {
            let mut table = TableDescriptor::clone(catalog.table_by_id(id).unwrap());
            table.sharding = Some(crate::Sharding { column: table.columns[0].id, group: 0, shard_count: 4 });
            catalog.put(id, Descriptor::Table(table.into()));
        }
        let groups =
            [4, 8].map(|shard_count| ShardGroup { database: DescriptorId(7), number: 0, shard_count });
        let config = ZoneConfig { num_replicas: Some(7), ..ZoneConfig::default() };
        let zones = groups.map(|group| ReservedZone {
            storage: 51,
            index: None,
            group: Some(group),
            config: config.clone(),
        });
        let reservation = crate::Reservation { id: DescriptorId(50), zones: zones.to_vec() };
        let stored = crate::encoding::encode(&Descriptor::Reservation(reservation.into())).unwrap();
        let zone = b"\x33\0\x01\x0cnum_replicas\x017\x01\x07\0".as_slice();
        assert_eq!(stored, [b"\x01\x2d\x32\x02".as_slice(), zone, &[4], zone, &[8]].concat());
        catalog.put(DescriptorId(50), crate::encoding::decode(&stored).unwrap());
        let map = ZoneMap::new(&catalog, &Zone::default(), 3);
        assert_eq!(groups.map(|group| map.at(&group.span()).num_replicas), [5, 7]);
        assert_eq!(map.boundary_in(&groups[0].span()), None);
        assert_eq!(catalog.zone(DescriptorId(100), &Zone::default(), 3).num_replicas, 5);
    }

    #[test]
    fn a_map_holds_across_a_new_or_dropped_table_unless_that_moves_a_boundary() {
        let (flags, mut held) = (Zone::default(), 0);
        for zoned in [0, 7, 8, 100, 101, 102, 1001, 1012] {
            let with = catalog(&[(zoned, "num_replicas", "5")]);
            for table in [100, 101, 102].map(DescriptorId) {
                let mut without = with.clone();
                without.remove(table);
                for (old, new) in [(&with, &without), (&without, &with)] {
                    let map = ZoneMap::new(old, &flags, 5);
                    let holds = map.holds_across(old, new, &flags, 5);
                    assert!(!holds || map == ZoneMap::new(new, &flags, 5), "{zoned}, {table:?}");
                    held += usize::from(holds);
                }
            }
        }
        assert!(held >= 16, "{held}");
    }
}
