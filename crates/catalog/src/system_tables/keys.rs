//! The keys of system tables: the columns whose value says which descriptors can produce a row.
//!
//! docs/reference/catalog-keys.md lists them for users, and a test compares each one with a scan without keys.

use std::sync::LazyLock;

use base::map::HashMap;

use super::SystemTable;
use super::information_schema::*;
use super::pg_catalog::*;
use super::statistics::*;
use crate::DescriptorId;

/// What the value of a column says about the object that produces the row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Key {
    /// The OID of an object or of one of its parts. For a relative, 0 means that there is none.
    Oid(Reach),
    /// The OID of the object or of one of its parts, or 0.
    OidOrZero,
    /// The OID of its schema.
    Schema,
    /// The name of the schema of an object.
    SchemaName(Reach),
    /// The name of an object or of one of its parts.
    Name(Reach),
    /// The same, or the name of its array type.
    TypeName,
    /// The same, or a generated name that has its OID between underscores or after one.
    NumberedName,
    /// It is a schema, and has this name.
    OwnSchemaName,
    /// `typtype`: tables produce only the kinds `b` and `c`.
    TypeKind,
    /// Nothing. But the producer tests the value before it computes the row.
    Tested,
}

/// Which object a key names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reach {
    /// The one that produces the row.
    Own,
    /// That one, a parent, or the target of a foreign key.
    Relative,
    /// One of these, or an object that it uses.
    Used,
}

impl Key {
    /// Which object it names.
    pub fn reach(self) -> Reach {
        match self {
            Key::Oid(reach) | Key::SchemaName(reach) | Key::Name(reach) => reach,
            _ => Reach::Own,
        }
    }

    /// Whether it names the schema of that object.
    pub fn is_schema(self) -> bool {
        matches!(self, Key::Schema | Key::SchemaName(_))
    }
}

/// A column that is a key.
#[derive(Debug, PartialEq, Eq)]
pub struct KeyColumn {
    /// Its position in the table.
    pub at: usize,
    /// Its name.
    pub name: &'static str,
    /// What its value says.
    pub key: Key,
}

/// The keys of a system table.
pub struct TableKeys {
    /// About how many rows it has for each table of an application.
    pub rows_per_table: f64,
    /// Its keys.
    pub columns: Vec<KeyColumn>,
}

impl TableKeys {
    /// Those of a table, if it has any.
    pub fn of(table: DescriptorId) -> Option<&'static TableKeys> {
        static BY_OID: LazyLock<HashMap<u32, TableKeys>> = LazyLock::new(|| {
            let mut all: HashMap<u32, TableKeys> = HashMap::default();
            for (tables, rows_per_table, lists) in KEYS {
                for table in *tables {
                    let column = |&(name, key): &(&'static str, Key)| {
                        let at = table.columns.iter().position(|column| column.0 == name)?;
                        Some(KeyColumn { at, name, key })
                    };
                    let columns = lists.iter().copied().flatten().filter_map(column).collect();
                    all.insert(table.oid, TableKeys { rows_per_table: *rows_per_table, columns });
                }
            }
            all
        });
        BY_OID.get(&table.0)
    }

    /// The key at a position.
    pub fn at(&self, at: usize) -> Option<&KeyColumn> {
        self.columns.iter().find(|column| column.at == at)
    }
}

type Columns = &'static [(&'static str, Key)];

const OID: Key = Key::Oid(Reach::Own);
const NAME: Key = Key::Name(Reach::Own);
const SCHEMA_NAME: Key = Key::SchemaName(Reach::Own);
const RELATIVE: Key = Key::Oid(Reach::Relative);
const USED: Key = Key::Oid(Reach::Used);

const TABLE: Columns = &[("table_schema", SCHEMA_NAME), ("table_name", NAME)];
const USED_TABLE: Columns =
    &[("table_schema", Key::SchemaName(Reach::Used)), ("table_name", Key::Name(Reach::Used))];
const CONSTRAINT: Columns = &[("constraint_schema", SCHEMA_NAME), ("constraint_name", Key::NumberedName)];
const DOMAIN: Columns = &[("domain_schema", SCHEMA_NAME), ("domain_name", NAME)];
const ROUTINE: Columns = &[("routine_schema", SCHEMA_NAME), ("routine_name", NAME)];
const SPECIFIC: Columns = &[("specific_schema", SCHEMA_NAME), ("specific_name", Key::NumberedName)];
const OF_TABLE: Columns = &[("schemaname", SCHEMA_NAME), ("tablename", NAME)];
const COUNTED: Columns = &[("relid", OID), ("schemaname", SCHEMA_NAME), ("relname", NAME)];

/// Most tables have no row there.
const RARE: f64 = 0.05;

/// Tables, [`TableKeys::rows_per_table`], and their keys.
#[rustfmt::skip]
static KEYS: &[(&[&SystemTable], f64, &[Columns])] = &[
    (&[&PG_CLASS], 4.0, &[&[
        ("oid", OID), ("relname", NAME), ("relnamespace", Key::Schema), ("reltype", Key::OidOrZero),
        ("relkind", Key::Tested),
    ]]),
    (&[&PG_ATTRIBUTE], 16.0, &[&[("attrelid", OID), ("atttypid", USED)]]),
    (&[&PG_ATTRDEF], 2.0, &[&[("oid", OID), ("adrelid", OID)]]),
    (&[&PG_INDEX], 2.0, &[&[("indexrelid", OID), ("indrelid", OID)]]),
    (&[&PG_CONSTRAINT], 2.0, &[&[
        ("oid", OID), ("conname", NAME), ("connamespace", Key::Schema), ("conrelid", Key::OidOrZero),
        ("contypid", Key::OidOrZero), ("conindid", RELATIVE), ("conparentid", RELATIVE), ("confrelid", RELATIVE),
    ]]),
    (&[&PG_SEQUENCE], 1.0, &[&[("seqrelid", OID)]]),
    (&[&PG_DESCRIPTION], 1.0, &[&[("objoid", OID)]]),
    (&[&PG_REWRITE], RARE, &[&[("oid", OID), ("ev_class", OID)]]),
    (&[&PG_DEPEND], 16.0, &[&[("objid", OID), ("refobjid", USED)]]),
    (&[&PG_INHERITS], RARE, &[&[("inhrelid", OID), ("inhparent", RELATIVE)]]),
    (&[&PG_PARTITIONED_TABLE], RARE, &[&[("partrelid", OID)]]),
    (&[&PG_TRIGGER], RARE, &[&[
        ("oid", OID), ("tgrelid", OID), ("tgparentid", RELATIVE), ("tgname", NAME), ("tgfoid", USED),
        ("tgconstraint", Key::OidOrZero),
    ]]),
    (&[&PG_POLICY], RARE, &[&[("oid", OID), ("polrelid", OID)]]),
    (&[&PG_PUBLICATION_REL], RARE, &[&[("prrelid", Key::Tested)]]),
    (&[&PG_NAMESPACE], RARE, &[&[("oid", OID), ("nspname", Key::OwnSchemaName)]]),
    (&[&PG_ROLES, &PG_AUTHID], RARE, &[&[("oid", Key::Tested), ("rolname", Key::Tested)]]),
    (&[&PG_TYPE], 2.0, &[&[
        ("oid", OID), ("typname", Key::TypeName), ("typnamespace", Key::Schema), ("typtype", Key::TypeKind),
        ("typrelid", Key::OidOrZero), ("typelem", Key::OidOrZero), ("typarray", Key::OidOrZero),
    ]]),
    (&[&PG_ENUM], RARE, &[&[("oid", OID), ("enumtypid", OID)]]),
    (&[&PG_RANGE], RARE, &[&[("rngtypid", OID)]]),
    (&[&PG_PROC], 2.0, &[&[("oid", OID), ("proname", NAME), ("pronamespace", Key::Schema)]]),
    (&[&PG_COLLATION], 1.0, &[&[("oid", OID), ("collname", NAME), ("collnamespace", Key::Schema)]]),
    (&[&PG_TABLES], 1.0, &[OF_TABLE]),
    (&[&PG_STATS], 10.0, &[OF_TABLE]),
    (&[&PG_POLICIES], RARE, &[OF_TABLE]),
    (&[&PG_INDEXES], 2.0, &[OF_TABLE, &[("indexname", NAME)]]),
    (&[&PG_VIEWS], RARE, &[&[("schemaname", SCHEMA_NAME), ("viewname", NAME)]]),
    (&[&PG_MATVIEWS], RARE, &[&[("schemaname", SCHEMA_NAME), ("matviewname", NAME)]]),
    (&[&PG_SEQUENCES], 1.0, &[&[("schemaname", SCHEMA_NAME), ("sequencename", NAME)]]),
    (&[
        &PG_STAT_ALL_TABLES, &PG_STAT_USER_TABLES, &PG_STAT_XACT_ALL_TABLES, &PG_STAT_XACT_USER_TABLES,
        &PG_STATIO_ALL_TABLES, &PG_STATIO_USER_TABLES, &PG_STATIO_ALL_SEQUENCES, &PG_STATIO_USER_SEQUENCES,
    ], 1.0, &[COUNTED]),
    (&[&PG_STAT_ALL_INDEXES, &PG_STAT_USER_INDEXES, &PG_STATIO_ALL_INDEXES, &PG_STATIO_USER_INDEXES], 2.0, &[
        COUNTED, &[("indexrelid", OID), ("indexrelname", NAME)],
    ]),

    (&[&IS_SCHEMATA], RARE, &[&[("schema_name", Key::OwnSchemaName)]]),
    (&[&IS_TABLES], 1.0, &[TABLE]),
    (&[
        &IS_COLUMNS, &IS_COLUMN_UDT_USAGE, &IS_TABLE_PRIVILEGES, &IS_ROLE_TABLE_GRANTS, &IS_COLUMN_PRIVILEGES,
        &IS_ROLE_COLUMN_GRANTS,
    ], 10.0, &[TABLE]),
    (&[&IS_VIEWS, &IS_COLUMN_DOMAIN_USAGE, &IS_COLUMN_COLUMN_USAGE, &IS_VIEW_ROUTINE_USAGE], RARE, &[TABLE]),
    (&[&IS_TABLE_CONSTRAINTS, &IS_KEY_COLUMN_USAGE], 4.0, &[CONSTRAINT, TABLE]),
    (&[&IS_CONSTRAINT_COLUMN_USAGE, &IS_CONSTRAINT_TABLE_USAGE], 2.0, &[CONSTRAINT, &[
        ("table_schema", Key::SchemaName(Reach::Relative)), ("table_name", Key::Name(Reach::Relative)),
    ]]),
    (&[&IS_REFERENTIAL_CONSTRAINTS], 1.0, &[CONSTRAINT, &[
        ("unique_constraint_schema", Key::SchemaName(Reach::Relative)),
        ("unique_constraint_name", Key::Name(Reach::Relative)),
    ]]),
    (&[&IS_CHECK_CONSTRAINTS, &IS_CHECK_CONSTRAINT_ROUTINE_USAGE], 2.0, &[CONSTRAINT]),
    (&[&IS_VIEW_TABLE_USAGE, &IS_VIEW_COLUMN_USAGE], 1.0, &[
        &[("view_schema", SCHEMA_NAME), ("view_name", NAME)], USED_TABLE,
    ]),
    (&[&IS_TRIGGERS, &IS_TRIGGERED_UPDATE_COLUMNS], RARE, &[&[
        ("trigger_schema", SCHEMA_NAME), ("trigger_name", NAME), ("event_object_schema", SCHEMA_NAME),
        ("event_object_table", NAME),
    ]]),
    (&[&IS_SEQUENCES], 1.0, &[&[("sequence_schema", SCHEMA_NAME), ("sequence_name", NAME)]]),
    (&[&IS_ELEMENT_TYPES, &IS_USAGE_PRIVILEGES, &IS_ROLE_USAGE_GRANTS], 1.0, &[
        &[("object_schema", SCHEMA_NAME), ("object_name", NAME)],
    ]),
    (&[&IS_ROUTINES, &IS_ROUTINE_PRIVILEGES, &IS_ROLE_ROUTINE_GRANTS], 2.0, &[SPECIFIC, ROUTINE]),
    (&[&IS_PARAMETERS], RARE, &[SPECIFIC]),
    (&[&IS_ROUTINE_TABLE_USAGE], RARE, &[ROUTINE, USED_TABLE]),
    (&[&IS_DOMAINS, &IS_DOMAIN_UDT_USAGE], RARE, &[DOMAIN]),
    (&[&IS_DOMAIN_CONSTRAINTS], RARE, &[CONSTRAINT, DOMAIN]),
    (&[&IS_ATTRIBUTES], RARE, &[&[("udt_schema", SCHEMA_NAME), ("udt_name", NAME)]]),
];

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    /// The test in Python that compares keyed scans with whole ones takes its list from that page.
    #[test]
    fn the_docs_list_each_key() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/catalog-keys.md");
        let page = std::fs::read_to_string(path).expect("the page exists");
        let mut listed = BTreeSet::new();
        for line in page.split("## Keys").nth(1).expect("it has the list").lines() {
            let Some((tables, columns)) = line.split_once(" | ") else { continue };
            for table in tables.split('`').skip(1).step_by(2) {
                listed.extend(columns.split('`').skip(1).step_by(2).map(|column| (table, column)));
            }
        }
        let mut declared = BTreeSet::new();
        for (tables, _, lists) in KEYS {
            for table in *tables {
                let keys = TableKeys::of(DescriptorId(table.oid)).expect("it has keys");
                assert_eq!(keys.columns.len(), lists.iter().copied().flatten().count(), "{}", table.name);
                declared.extend(keys.columns.iter().map(|column| (table.name, column.name)));
            }
        }
        assert_eq!(listed, declared);
    }
}
