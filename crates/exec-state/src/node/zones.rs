//! Reads the zone configurations: for SHOW ZONE CONFIGURATION, and for the node, which places the ranges.

use std::sync::Arc;

use base::Span;
use catalog::zone::{self, Filter, Zone, ZoneConfig, ZoneMap};
use catalog::{DescriptorId, Snapshot};
use datum::error::sqlstate;
use datum::{Batch, Datum, Error, Result};
use proto::BoxFuture;
use sql::statement::ZoneOf;
use sql_eval::deparse::quote_name;

use crate::node::Node;

/// The last result of [`Node::zones`], and what it was made of.
pub(crate) struct LastZones {
    catalog: Arc<Snapshot>,
    flags: Zone,
    nodes: usize,
    map: Arc<ZoneMap>,
}

impl Node {
    /// The zone of each key now, in a cluster of so many nodes. The same read brings the cluster settings up to date.
    ///
    /// # Errors
    /// If the catalog cannot be read.
    pub fn zones(&self, nodes: usize) -> BoxFuture<'_, Result<Arc<ZoneMap>>> {
        Box::pin(async move {
            let catalog = self.follow_settings_and_catalog().await?;
            let (flags, last) = (self.default_zone(), &mut *self.last_zones.lock());
            let holds = |last: &LastZones| {
                (&last.flags, last.nodes) == (&flags, nodes)
                    && last.map.holds_across(&last.catalog, &catalog, &flags, nodes)
            };
            let map = last
                .take()
                .filter(holds)
                .map_or_else(|| Arc::new(ZoneMap::new(&catalog, &flags, nodes)), |it| it.map);
            Ok(last.insert(LastZones { catalog, flags, nodes, map }).map.clone())
        })
    }

    /// MR2: returns when the ranges of these spans are split off, and lie where the committed catalog wants them.
    ///
    /// # Errors
    /// 57P03 if they make no progress. The planner then moves them when it can.
    pub fn settle_ranges(&self, spans: Vec<Span>) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            self.ranges.settle(spans).await.map_err(|why| {
                Error::new(
                    sqlstate::CANNOT_CONNECT_NOW,
                    format!("could not move ranges to their regions: {why}"),
                )
                .hint("`holdfast node status` shows whether the nodes of each region are live.")
            })
        })
    }

    /// The settings of ranges where no zone configuration says otherwise.
    pub fn default_zone(&self) -> Zone {
        let flags = &self.config.zone;
        Zone { range_max_bytes: zone::RANGE_MAX_BYTES.setting_or(flags.range_max_bytes), ..flags.clone() }
    }

    /// A condition that no node meets is most likely misspelled.
    pub fn check_localities<'a>(&'a self, config: &'a ZoneConfig) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let constraints = config
                .constraints
                .iter()
                .chain(&config.voter_constraints)
                .flat_map(|all| all.needs(1).map(|(filter, _)| filter));
            let preferences = config.lease_preferences.iter().flat_map(|all| all.filters());
            let filters: Vec<&Filter> = constraints.chain(preferences).collect();
            if filters.is_empty() {
                return Ok(());
            }
            let nodes = self.ranges.localities().await;
            let is_met = |filter: &&Filter| nodes.is_empty() || nodes.iter().any(|node| filter.matches(node));
            match filters.into_iter().find(|filter| !is_met(filter)) {
                None => Ok(()),
                Some(filter) => Err(Error::new(
                    sqlstate::INVALID_PARAMETER_VALUE,
                    format!("no node matches \"{filter}\""),
                )
                .hint("`holdfast node status` shows the localities. A node gets its own by --locality.")),
            }
        })
    }

    /// The rows of SHOW ZONE CONFIGURATION: one object with all its settings, or all objects with their own ones.
    pub fn show_zones<'a>(
        &'a self,
        catalog: &'a Snapshot,
        of: Option<&'a ZoneOf>,
    ) -> BoxFuture<'a, Result<Batch>> {
        Box::pin(async move {
            let nodes = self.ranges.localities().await.len();
            let whole = |of| (of, catalog.zone(of, &self.default_zone(), nodes).config());
            let shown: Vec<(DescriptorId, ZoneConfig)> = match of {
                Some(of) => vec![whole(object(catalog, of)?)],
                None => {
                    let own = catalog.zone_configs().filter(|(of, _)| *of != zone::DEFAULT);
                    [whole(zone::DEFAULT)]
                        .into_iter()
                        .chain(own.map(|(of, config)| (of, config.clone())))
                        .collect()
                }
            };
            let mut rows = Batch::new(2);
            for (of, config) in shown {
                let Some(target) = target(catalog, of) else { continue };
                let setting = |(name, value): (String, String)| match value.parse::<u64>() {
                    Ok(number) => format!("{name} = {number}"),
                    Err(_) => format!("{name} = '{}'", value.replace('\'', "''")),
                };
                let config = ZoneConfig { home: None, ..config };
                let settings: Vec<String> = config.settings().into_iter().map(setting).collect();
                let statement = format!("ALTER {target} CONFIGURE ZONE USING {}", settings.join(", "));
                rows.push([Datum::text(target), Datum::text(statement)]);
            }
            Ok(rows)
        })
    }
}

/// The id under which the zone settings of an object are kept.
pub fn object(catalog: &Snapshot, of: &ZoneOf) -> Result<DescriptorId> {
    match of {
        ZoneOf::Object(id) => Ok(*id),
        ZoneOf::Database(name) => catalog.database(name).map(|database| database.id).ok_or_else(|| {
            Error::new(sqlstate::INVALID_CATALOG_NAME, format!("database \"{name}\" does not exist"))
        }),
    }
}

/// An object as ALTER names it.
fn target(catalog: &Snapshot, of: DescriptorId) -> Option<String> {
    match of {
        zone::DEFAULT => return Some("RANGE default".to_owned()),
        zone::SYSTEM => return Some("RANGE system".to_owned()),
        _ => {}
    }
    if let Some(database) = catalog.database_by_id(of) {
        return Some(format!("DATABASE {}", quote_name(&database.name)));
    }
    let (kind, table, name) = match catalog.index_by_oid(of) {
        Some((table, index)) => ("INDEX", table, &index.name),
        None => catalog.table_by_id(of).map(|table| ("TABLE", table, &table.name))?,
    };
    let (database, schema) = (catalog.database_by_id(table.database)?, catalog.schema_by_id(table.schema)?);
    Some(format!("{kind} {}.{}.{}", quote_name(&database.name), quote_name(&schema.name), quote_name(name)))
}
