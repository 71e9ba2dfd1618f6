//! [`ScanKeys`]: what a query requires of the keys of a system table, and the objects that can produce such rows.
//!
//! Keys only save work. A producer may return rows that they do not allow, and the query still tests each row.

use std::collections::BTreeSet;
use std::sync::Arc;

use catalog::system_tables::{Key, KeyColumn, Reach, TableKeys};
use catalog::{DescriptorId, SessionCatalog, Subset, system};

use crate::functions::view_of_rule;
use crate::key_values::KeyValues;

/// The expected number of objects in a schema, of types in a database, and of schemas that have the same name in them.
const IN_SCHEMA: f64 = 100.0;
const TYPES: f64 = 50.0;
const NAMESAKES: f64 = 10.0;
/// A name is looked up in each of so many schemas. For more, it is looked up once.
const SCHEMAS_MAX: usize = 8;
/// For more objects than this, a pass over the catalog costs less than a search for the users of each.
const USED_MAX: usize = 256;
/// The name of an array type may have been cut if it is longer.
const UNCUT_NAME_MAX: usize = 59;

/// The conditions of one scan on keys. All of them hold for each row that the query can use.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ScanKeys(Vec<Condition>);

#[derive(Clone, Debug, PartialEq)]
struct Condition {
    column: &'static KeyColumn,
    values: Arc<KeyValues>,
}

impl ScanKeys {
    /// Requires one of these values in a column. That is ignored if they do not lead to objects.
    pub fn add(&mut self, column: &'static KeyColumn, values: Arc<KeyValues>) {
        let values = match column.key {
            Key::OidOrZero | Key::Oid(Reach::Relative) if values.oids.contains(&0) => None,
            Key::TypeKind if values.has_name("b") || values.has_name("c") => None,
            key if key.reach() == Reach::Used && values.count() > USED_MAX => None,
            Key::TypeName => with_elements(&values).map(Arc::new),
            Key::NumberedName => with_numbers(&values).map(Arc::new),
            _ => Some(values),
        };
        self.0.extend(values.map(|values| Condition { column, values }));
    }

    /// Requires that a function is true for a column. `pg_table_is_visible(oid)` implies a schema of the search path.
    pub fn add_call(
        &mut self,
        function: &str,
        argument: &KeyColumn,
        table: &'static TableKeys,
        catalog: &SessionCatalog,
    ) {
        let schema_column = match (function, argument.name) {
            ("pg_table_is_visible", "oid") => "relnamespace",
            ("pg_type_is_visible", "oid") => "typnamespace",
            ("pg_function_is_visible", "oid") => "pronamespace",
            _ => return,
        };
        if let Some(column) = table.columns.iter().find(|column| column.name == schema_column) {
            let path = catalog.path.iter().map(|schema| schema.id.0);
            let oids = path.chain([system::PG_CATALOG.0]).collect();
            self.add(column, Arc::new(KeyValues { oids, ..KeyValues::default() }));
        }
    }

    /// About how many values all conditions have.
    pub fn count(&self) -> usize {
        self.0.iter().map(|condition| condition.values.count()).sum()
    }

    /// The key of each condition, and about how many values it allows.
    pub fn counts(&self) -> Vec<(Key, f64)> {
        self.0.iter().map(|condition| (condition.column.key, condition.values.count() as f64)).collect()
    }

    /// The objects that can produce rows which meet the conditions. The most selective condition finds them.
    pub fn select<'a>(&self, catalog: &'a SessionCatalog) -> Subset<'a> {
        let (snapshot, database) = (&*catalog.snapshot, catalog.database);
        let Some((best, _)) = best_key(&self.counts()) else { return snapshot.everything(database) };
        let condition = &self.0[best];
        let (key, oids) = (condition.column.key, condition.values.oids.iter().map(|oid| DescriptorId(*oid)));
        let found = match key {
            Key::Oid(_) | Key::OidOrZero => {
                snapshot.owners(database, &oids.flat_map(|oid| [oid, view_of_rule(oid)]).collect::<Vec<_>>())
            }
            Key::Schema | Key::SchemaName(_) => {
                let schemas = schemas(&condition.values, catalog);
                let system = system::tables().filter(|table| schemas.contains(&table.schema));
                let system = snapshot.subset(database, system.map(|table| table.id).collect());
                schemas.iter().map(|schema| snapshot.inside(database, *schema)).fold(system, Subset::union)
            }
            Key::Name(_) | Key::TypeName | Key::NumberedName => {
                let of_schemas = self
                    .0
                    .iter()
                    .filter(|it| it.column.key.is_schema() && it.column.key.reach() == key.reach());
                let schemas =
                    of_schemas.min_by_key(|it| it.values.count()).map(|it| schemas(&it.values, catalog));
                let mut ids = named(&condition.values, schemas.as_ref(), catalog);
                ids.extend(oids);
                snapshot.subset(database, ids)
            }
            Key::OwnSchemaName => snapshot.subset(database, schemas(&condition.values, catalog)),
            Key::TypeKind => snapshot.subset(database, snapshot.types(database).map(|ty| ty.id).collect()),
            Key::Tested => snapshot.everything(database),
        };
        match key.reach() {
            Reach::Own => found,
            Reach::Relative => found.with_relatives(),
            Reach::Used => found.clone().with_relatives().union(found.with_users()),
        }
    }

    /// Whether the query can use a row with this OID in a column.
    pub(crate) fn admit_oid(&self, column: &str, oid: u32) -> bool {
        self.0.iter().all(|it| it.column.name != column || it.values.oids.contains(&oid))
    }

    /// The same for a name.
    pub(crate) fn admit_name(&self, column: &str, name: &str) -> bool {
        self.0.iter().all(|it| it.column.name != column || it.values.has_name(name))
    }
}

/// Of keys with so many values each: the position of the one that finds the fewest objects, and about how many.
pub fn best_key(counts: &[(Key, f64)]) -> Option<(usize, f64)> {
    let expected = |(at, &(key, count)): (usize, &(Key, f64))| {
        let each = match key {
            Key::Oid(_) | Key::OidOrZero | Key::OwnSchemaName => 1.0,
            Key::Schema | Key::SchemaName(_) => IN_SCHEMA,
            Key::Name(_) | Key::TypeName | Key::NumberedName => {
                let schemas =
                    counts.iter().filter(|other| other.0.is_schema() && other.0.reach() == key.reach());
                schemas.map(|other| other.1).fold(NAMESAKES, f64::min)
            }
            Key::TypeKind => return Some((at, TYPES)),
            Key::Tested => return None,
        };
        let reached = match key.reach() {
            Reach::Own => 1.0,
            Reach::Relative => 4.0,
            Reach::Used => 8.0,
        };
        Some((at, count * each * reached))
    };
    counts.iter().enumerate().filter_map(expected).min_by(|a, b| a.1.total_cmp(&b.1))
}

/// The schemas with these OIDs or names.
fn schemas(values: &KeyValues, catalog: &SessionCatalog) -> BTreeSet<DescriptorId> {
    let (snapshot, database) = (&catalog.snapshot, catalog.database);
    let mut found: BTreeSet<DescriptorId> = values.oids.iter().map(|oid| DescriptorId(*oid)).collect();
    found.extend(values.names.iter().filter_map(|name| snapshot.schema(database, name)).map(|it| it.id));
    for pattern in &values.patterns {
        let prefix = pattern.prefix();
        let stored =
            snapshot.schemas_from(database, prefix.clone()).take_while(|it| it.0.starts_with(&prefix));
        found.extend(stored.filter(|it| pattern.matches(it.0)).map(|it| it.1));
        found.extend(system::schemas().iter().filter(|it| pattern.matches(&it.name)).map(|it| it.id));
    }
    found
}

/// The objects that have one of these names, or a part with one. `schemas`: they lie in one of these.
fn named(
    values: &KeyValues,
    schemas: Option<&BTreeSet<DescriptorId>>,
    catalog: &SessionCatalog,
) -> BTreeSet<DescriptorId> {
    let is_inside = |schema: DescriptorId| schemas.is_none_or(|schemas| schemas.contains(&schema));
    let places: Vec<Option<DescriptorId>> = match schemas.filter(|schemas| schemas.len() <= SCHEMAS_MAX) {
        Some(schemas) => schemas.iter().copied().map(Some).collect(),
        None => vec![None],
    };
    let system = system::tables().filter(|table| values.has_name(&table.name) && is_inside(table.schema));
    let mut found: BTreeSet<DescriptorId> = system.map(|table| table.id).collect();
    for place in places {
        let from = |start: &str| catalog.snapshot.names_from(catalog.database, place, start);
        for name in &values.names {
            let same = from(name).take_while(|it| it.name == name.as_str());
            found.extend(same.filter(|it| is_inside(it.schema)).map(|it| it.id));
        }
        for pattern in &values.patterns {
            let prefix = pattern.prefix();
            let similar = from(&prefix).take_while(|it| it.name.starts_with(&prefix));
            found.extend(
                similar.filter(|it| pattern.matches(it.name) && is_inside(it.schema)).map(|it| it.id),
            );
        }
    }
    found
}

/// Names of types, and the names of the element types of those that may be array types.
fn with_elements(values: &KeyValues) -> Option<KeyValues> {
    let mut all = values.clone();
    for element in values.names.iter().filter_map(|name| name.strip_prefix('_')) {
        if element.len() < UNCUT_NAME_MAX {
            all.names.insert(element.to_owned());
        } else {
            all.add_prefix(element);
        }
    }
    let add_element = |prefix: String| prefix.strip_prefix('_').is_none_or(|element| all.add_prefix(element));
    values.patterns.iter().map(|pattern| pattern.prefix()).all(add_element).then_some(all)
}

/// Names, and the numbers in them: `2200_16390_1_not_null` is a constraint of the table 16390.
fn with_numbers(values: &KeyValues) -> Option<KeyValues> {
    let numbers =
        values.names.iter().flat_map(|name| name.split('_')).filter_map(|part| part.parse::<u32>().ok());
    values.patterns.is_empty().then(|| KeyValues { oids: numbers.collect(), ..values.clone() })
}
