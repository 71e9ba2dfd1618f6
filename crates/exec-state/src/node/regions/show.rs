//! The rows of SHOW REGIONS, SHOW SURVIVAL GOAL and SHOW LOCALITIES.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use catalog::{DatabaseDescriptor, DatabaseRegions, RelationKind, SessionCatalog};
use datum::error::sqlstate;
use datum::{Batch, Datum, Error, Result, Type};
use proto::BoxFuture;
use sql::statement::ShowRegions;

use crate::node::Node;

const TEXTS: Type = Type::Array(&Type::Text);
static CLUSTER: [(&str, Type); 4] =
    [("region", Type::Text), ("zones", TEXTS), ("database_names", TEXTS), ("primary_region_of", TEXTS)];
static DATABASE: [(&str, Type); 4] =
    [("database", Type::Text), ("region", Type::Text), ("primary", Type::Bool), ("zones", TEXTS)];
static GOAL: [(&str, Type); 3] =
    [("database", Type::Text), ("survival_goal", Type::Text), ("placement", Type::Text)];
static LOCALITIES: [(&str, Type); 3] =
    [("schema_name", Type::Text), ("table_name", Type::Text), ("locality", Type::Text)];

/// The columns that a statement returns.
pub fn columns(shown: &ShowRegions) -> &'static [(&'static str, Type)] {
    match shown {
        ShowRegions::Cluster => &CLUSTER,
        ShowRegions::Database(_) => &DATABASE,
        ShowRegions::SurvivalGoal(_) => &GOAL,
        ShowRegions::Localities => &LOCALITIES,
    }
}

impl Node {
    /// The rows of a SHOW statement about regions.
    pub fn show_regions<'a>(
        &'a self,
        catalog: &'a SessionCatalog,
        shown: &'a ShowRegions,
    ) -> BoxFuture<'a, Result<Batch>> {
        Box::pin(async move {
            let cluster = self.cluster_regions().await;
            let zones = |region: &str| {
                let tiers = cluster.get(region).into_iter().flatten().flatten();
                texts(tiers.filter(|(name, _)| name == "zone").map(|(_, zone)| zone))
            };
            let mut rows = Batch::new(columns(shown).len());
            match shown {
                ShowRegions::Cluster => {
                    for region in cluster.keys() {
                        let users = databases(catalog, |all| all.named(region).is_some());
                        let primary_of =
                            databases(catalog, |all| all.name_of(all.primary) == region.as_str());
                        rows.push([Datum::text(region), zones(region), users, primary_of]);
                    }
                }
                ShowRegions::Database(name) => {
                    let database = database(catalog, name.as_deref())?;
                    let Some(all) = &database.regions else { return Ok(rows) };
                    for region in &all.regions {
                        let is_primary = Datum::Bool(region.number == all.primary);
                        rows.push([
                            Datum::text(&database.name),
                            Datum::text(&region.name),
                            is_primary,
                            zones(&region.name),
                        ]);
                    }
                }
                ShowRegions::SurvivalGoal(name) => {
                    let database = database(catalog, name.as_deref())?;
                    let all = database.regions.as_deref();
                    let goal =
                        all.map(|all| Datum::text(if all.survives_region { "region" } else { "zone" }));
                    let placement =
                        all.map(|all| Datum::text(if all.is_restricted { "restricted" } else { "default" }));
                    rows.push([
                        Datum::text(&database.name),
                        goal.unwrap_or_default(),
                        placement.unwrap_or_default(),
                    ]);
                }
                ShowRegions::Localities => {
                    for row in localities(catalog) {
                        rows.push(row.map(Datum::text));
                    }
                }
            }
            Ok(rows)
        })
    }

    /// The regions of the cluster's nodes, each with the locality of each of its nodes.
    pub fn cluster_regions(&self) -> BoxFuture<'_, BTreeMap<String, Vec<Vec<(String, String)>>>> {
        Box::pin(async move {
            let mut regions: BTreeMap<String, Vec<_>> = BTreeMap::new();
            for locality in self.ranges.localities().await {
                if let Some(region) = base::topology::region_in(&locality).map(str::to_owned) {
                    regions.entry(region).or_default().push(locality);
                }
            }
            regions
        })
    }
}

fn localities(catalog: &SessionCatalog) -> BTreeSet<[String; 3]> {
    let snapshot = &catalog.snapshot;
    let tables = snapshot.tables(catalog.database).filter(|table| table.kind == RelationKind::Table);
    tables
        .filter_map(|table| {
            let schema = snapshot.schema_by_id(table.schema).filter(|schema| schema.temporary.is_none())?;
            Some([schema.name.clone(), table.name.clone(), snapshot.locality_clause(table)?])
        })
        .collect()
}

fn database<'c>(catalog: &'c SessionCatalog, name: Option<&str>) -> Result<&'c Arc<DatabaseDescriptor>> {
    let snapshot = &catalog.snapshot;
    name.map_or(snapshot.database_by_id(catalog.database), |name| snapshot.database(name)).ok_or_else(|| {
        Error::new(
            sqlstate::INVALID_CATALOG_NAME,
            format!("database \"{}\" does not exist", name.unwrap_or_default()),
        )
    })
}

/// The names of the databases whose regions meet a condition.
fn databases(catalog: &SessionCatalog, is_wanted: impl Fn(&DatabaseRegions) -> bool) -> Datum {
    let wanted =
        catalog.snapshot.databases().filter(|database| database.regions.as_deref().is_some_and(&is_wanted));
    texts(wanted.map(|database| &database.name))
}

/// A sorted array without duplicates.
fn texts<'t>(all: impl Iterator<Item = &'t String>) -> Datum {
    Datum::array(Type::Text, all.collect::<BTreeSet<_>>().into_iter().map(Datum::text).collect())
}
