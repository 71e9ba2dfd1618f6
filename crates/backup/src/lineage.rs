//! [`Lineage`]: the names under which the history of backups lists one table.
//!
//! An event has only the name that its object had then. The descriptors in the backups say which names belong together:
//! those of a table before and after a rename, and those of its partitions and children while they were attached.

use std::collections::{BTreeMap, BTreeSet};

use backup_files::{Collection, Entry, Error, LayerName};
use base::Timestamp;
use catalog::{Descriptor, DescriptorId, encoding, keys};
use futures::future::join_all;

pub(crate) const MANIFESTS_AT_ONCE: usize = 64;

/// The names of the tables that have ever had a wanted name, and of the tables below them.
pub(crate) struct Lineage {
    wanted: Vec<String>,
    names: BTreeMap<Vec<String>, Vec<Period>>,
}

/// A time in one chain, with both of its ends.
#[derive(Clone)]
struct Period {
    chain: String,
    from: Timestamp,
    until: Timestamp,
}

/// An object, and the cluster that has given it its id.
type ObjectId = (u128, DescriptorId);

/// Where a table, a schema or a database stands in the catalog.
#[derive(PartialEq)]
struct Place {
    name: String,
    /// The schema of a table, or the database of a schema.
    container: Option<DescriptorId>,
    parents: Vec<DescriptorId>,
    is_table: bool,
}

/// The places of each object, in order.
#[derive(Default)]
struct Timeline(BTreeMap<ObjectId, Vec<(Place, Period)>>);

impl Lineage {
    /// Reads the descriptors of these layers, which are sorted by chain and end. An empty name means all objects.
    pub async fn read(
        collection: &Collection,
        mut layers: Vec<LayerName>,
        wanted: &[String],
    ) -> Result<Lineage, Error> {
        let mut timeline = Timeline::default();
        let mut chains = BTreeSet::new();
        // The later full backups of a chain repeat what its increments have.
        layers.retain(|layer| !wanted.is_empty() && (!layer.is_full() || chains.insert(layer.chain.clone())));
        for names in layers.chunks(MANIFESTS_AT_ONCE) {
            // No request may stay unfinished while the descriptors are read: it would keep its turn at the store.
            let manifests = join_all(names.iter().map(|name| collection.layer(name))).await;
            for layer in manifests {
                let layer = match layer {
                    Err(
                        Error::Missing(_)
                        | Error::NotEncrypted(_)
                        | Error::PassphraseNeeded
                        | Error::WrongPassphrase,
                    ) => continue,
                    layer => layer?,
                };
                let entries = match collection.catalog_versions(&layer).await {
                    // It has expired meanwhile.
                    Err(Error::Missing(_)) => continue,
                    entries => entries?,
                };
                for entry in entries.iter().rev() {
                    timeline.add(layer.manifest.cluster, &layer.manifest.name.chain, entry);
                }
            }
        }
        Ok(timeline.lineage(wanted))
    }

    /// Whether the events that an increment has under this name are wanted.
    pub fn includes(&self, name: &[String], layer: &LayerName) -> bool {
        let overlaps =
            |it: &Period| it.chain == layer.chain && it.from <= layer.end && Some(it.until) > layer.start;
        is_meant(name, &self.wanted)
            || self.names.get(name).is_some_and(|periods| periods.iter().any(overlaps))
    }
}

/// `d.t` may also mean a table of the database `d`.
fn is_meant(name: &[String], wanted: &[String]) -> bool {
    name.ends_with(wanted) || matches!((name, wanted), ([d, _, t], [first, last]) if (d, t) == (first, last))
}

impl Place {
    /// `None` for other objects, and for a descriptor of a later version.
    fn of(bytes: &[u8]) -> Option<Place> {
        let place = |name: &str, container: Option<DescriptorId>| Place {
            name: name.to_owned(),
            container,
            parents: Vec::new(),
            is_table: false,
        };
        Some(match encoding::decode(bytes).ok()? {
            Descriptor::Database(database) => place(&database.name, None),
            Descriptor::Schema(schema) => place(&schema.name, Some(schema.database)),
            Descriptor::Table(table) => Place {
                parents: table.inheritance.parents.clone(),
                is_table: true,
                ..place(&table.name, Some(table.schema))
            },
            _ => return None,
        })
    }
}

impl Timeline {
    fn add(&mut self, cluster: u128, chain: &str, entry: &Entry) {
        let Some(id) = keys::descriptor_id(&entry.key) else { return };
        let new = entry.value.as_deref().and_then(Place::of);
        let places = self.0.entry((cluster, id)).or_default();
        if let Some((old, period)) = places.last_mut()
            && period.chain == chain
            && period.until == Timestamp::MAX
        {
            if new.as_ref() == Some(&*old) {
                return;
            }
            period.until = entry.commit_ts;
        }
        let period = Period { chain: chain.to_owned(), from: entry.commit_ts, until: Timestamp::MAX };
        places.extend(new.map(|place| (place, period)));
    }

    fn lineage(&self, wanted: &[String]) -> Lineage {
        let mut named: BTreeSet<ObjectId> = BTreeSet::new();
        let mut children: BTreeMap<ObjectId, Vec<(ObjectId, &Place, &Period)>> = BTreeMap::new();
        for (id, places) in &self.0 {
            for (place, period) in places.iter().filter(|(place, _)| place.is_table) {
                if self.full_names(id.0, place).iter().any(|name| is_meant(name, wanted)) {
                    named.insert(*id);
                }
                for parent in &place.parents {
                    children.entry((id.0, *parent)).or_default().push((*id, place, period));
                }
            }
        }
        let mut pending: Vec<(ObjectId, &Place, &Period)> = Vec::new();
        for id in named {
            pending.extend(self.0[&id].iter().map(|(place, period)| (id, place, period)));
        }
        let mut names: BTreeMap<Vec<String>, Vec<Period>> = BTreeMap::new();
        while let Some((id, place, period)) = pending.pop() {
            for name in self.full_names(id.0, place) {
                names.entry(name).or_default().push(period.clone());
            }
            pending.extend(children.remove(&id).unwrap_or_default());
        }
        Lineage { wanted: wanted.to_vec(), names }
    }

    /// The name of a table with each name that its schema and its database have had.
    fn full_names(&self, cluster: u128, table: &Place) -> BTreeSet<Vec<String>> {
        let mut names = BTreeSet::new();
        for (schema, _) in self.containers(cluster, table) {
            for (database, _) in self.containers(cluster, schema) {
                names.insert(vec![database.name.clone(), schema.name.clone(), table.name.clone()]);
            }
        }
        names
    }

    fn containers(&self, cluster: u128, place: &Place) -> &[(Place, Period)] {
        place.container.and_then(|id| self.0.get(&(cluster, id))).map(Vec::as_slice).unwrap_or_default()
    }
}
