//! Builds the rows of virtual tables by column name.

use base::map::HashMap;
use catalog::system_tables::postgresql_18::VersionedColumns;
use catalog::{DescriptorId, IndexDescriptor, SchemaDescriptor, SequenceDescriptor, TableDescriptor};
use datum::{Batch, ColumnType, Datum, Type};

use super::definitions::Reader;
use super::{SystemTable, VirtualContext, postgresql_18};

/// The rows of a virtual table, while they are built.
pub struct Rows {
    batch: Batch,
    columns: &'static [(&'static str, ColumnType)],
    by_name: HashMap<&'static str, usize>,
    defaults: Vec<Datum>,
    /// The positions of the columns that have another type in PostgreSQL 18: in the old type, and in the new one.
    retyped: Vec<(usize, usize)>,
}

impl Rows {
    /// An empty table with the columns that it has in any version of PostgreSQL.
    pub fn new(table: &SystemTable) -> Rows {
        let columns = VersionedColumns::of(table).map_or(table.columns, |it| it.computed.as_slice());
        let mut by_name: HashMap<&'static str, usize> = HashMap::default();
        let mut defaults = Vec::with_capacity(columns.len());
        let mut retyped = Vec::new();
        for (at, &(name, ty)) in columns.iter().enumerate() {
            let first = *by_name.entry(name).or_insert(at);
            retyped.extend((first != at).then_some((first, at)));
            defaults.push(if at < table.columns.len() {
                zero(ty.ty)
            } else {
                postgresql_18::default(name, ty.ty)
            });
        }
        Rows { batch: Batch::new(columns.len()), columns, by_name, defaults, retyped }
    }

    /// Appends a row of which the first values are given, in the order of the columns.
    pub fn push_row(&mut self, values: &[Datum]) {
        let row = values.iter().chain(self.defaults.iter().skip(values.len())).cloned().collect();
        self.append(row);
    }

    fn append(&mut self, mut row: Vec<Datum>) {
        for &(old, new) in &self.retyped {
            row[new] = postgresql_18::retyped(&row[old], self.columns[new].1);
        }
        self.batch.push(row);
    }

    /// Appends a row. Columns without a value are zero, false, or (for other types) NULL.
    ///
    /// # Panics
    /// If the table has no column with a given name. This is a bug, which the test that reads every table finds.
    pub fn push(&mut self, values: impl IntoIterator<Item = (&'static str, Datum)>) {
        let mut row = self.defaults.clone();
        for (name, value) in values {
            let at = self.by_name.get(name).copied();
            base::invariant!(at.is_some(), "virtual tables have the columns that they fill: {name}");
            row[at.unwrap_or_default()] = value;
        }
        self.append(row);
    }

    /// Returns the rows.
    pub fn done(self) -> Batch {
        base::invariant!(self.batch.width() == self.columns.len(), "rows have all columns");
        self.batch
    }
}

pub(crate) fn zero(ty: Type) -> Datum {
    match ty {
        Type::Bool => Datum::Bool(false),
        Type::Int2 => Datum::Int2(0),
        Type::Int4 => Datum::Int4(0),
        Type::Int8 => Datum::Int8(0),
        Type::Float4 => Datum::Float4(0.0),
        Type::Oid | Type::RegProc | Type::Xid => Datum::Oid(0),
        _ => Datum::Null,
    }
}

/// A text value.
pub fn text(value: impl AsRef<str>) -> Datum {
    Datum::text(value)
}

/// A text value, or NULL.
pub fn optional(value: Option<impl AsRef<str>>) -> Datum {
    value.map_or(Datum::Null, Datum::text)
}

/// A count as a bigint.
pub fn int8(value: u64) -> Datum {
    Datum::Int8(i64::try_from(value).unwrap_or(i64::MAX))
}

/// An OID value.
pub fn oid(id: DescriptorId) -> Datum {
    Datum::Oid(id.0)
}

/// YES or NO, as in information_schema.
pub fn yes(value: bool) -> Datum {
    text(if value { "YES" } else { "NO" })
}

/// A relation of the session's database.
pub enum Relation<'a> {
    /// A table, view or virtual table.
    Table(&'a TableDescriptor),
    /// An index of a table.
    Index(&'a TableDescriptor, &'a IndexDescriptor),
    /// A sequence.
    Sequence(&'a SequenceDescriptor),
}

impl Relation<'_> {
    /// Its OID.
    pub fn id(&self) -> DescriptorId {
        match self {
            Relation::Table(table) => table.id,
            Relation::Index(_, index) => index.oid,
            Relation::Sequence(sequence) => sequence.id,
        }
    }
}

impl VirtualContext<'_> {
    /// The reader of definitions.
    pub fn reader(&self) -> Reader<'_> {
        Reader { catalog: self.catalog, session: self.session, user: self.user }
    }

    /// The selected stored tables and views, then virtual tables.
    pub fn tables(&self) -> impl Iterator<Item = &TableDescriptor> {
        let system = catalog::system::tables().filter(|table| self.objects.contains(table.id));
        let system =
            system.filter_map(|table| catalog::system::in_version(table, self.catalog.compatibility));
        self.objects.tables().chain(system).map(|t| &**t)
    }

    /// The selected relations in pg_class.
    pub fn relations(&self) -> impl Iterator<Item = Relation<'_>> {
        let tables = self.tables().flat_map(|table| {
            let indexes = shown_indexes(table).map(move |index| Relation::Index(table, index));
            std::iter::once(Relation::Table(table)).chain(indexes)
        });
        tables.chain(self.objects.sequences().map(|s| Relation::Sequence(s)))
    }

    /// The selected schemas.
    pub fn schemas(&self) -> impl Iterator<Item = &SchemaDescriptor> {
        self.objects.schemas().map(|s| &**s)
    }

    /// Whether the query can use a row with the name of this schema in a column.
    pub(crate) fn admits_schema(&self, column: &str, id: DescriptorId) -> bool {
        self.catalog.snapshot.schema_by_id(id).is_none_or(|schema| self.keys.admit_name(column, &schema.name))
    }

    /// Whether a schema contains the temporary objects of a session.
    pub fn is_temporary(&self, id: DescriptorId) -> bool {
        self.catalog.snapshot.schema_by_id(id).is_some_and(|schema| schema.temporary.is_some())
    }

    /// A schema's name.
    pub fn schema_name(&self, id: DescriptorId) -> Datum {
        optional(self.catalog.snapshot.schema_by_id(id).map(|s| s.name.as_str()))
    }

    /// The database's name.
    pub fn database_name(&self) -> Datum {
        optional(self.catalog.snapshot.database_by_id(self.catalog.database).map(|d| d.name.as_str()))
    }

    /// A role's OID by name.
    pub fn role(&self, name: &str) -> Datum {
        self.catalog.snapshot.role(name).map_or(Datum::Oid(10), |r| oid(r.id))
    }
}

/// The indexes that users see: not the one of the hidden row id.
pub fn shown_indexes(table: &TableDescriptor) -> impl Iterator<Item = &IndexDescriptor> {
    table.indexes.iter().filter(|index| !index.name.is_empty())
}

/// The columns that users see.
pub fn shown_columns(table: &TableDescriptor) -> impl Iterator<Item = &catalog::ColumnDescriptor> {
    table.columns.iter().filter(|column| column.is_addressable())
}
