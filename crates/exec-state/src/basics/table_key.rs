//! [`TableKey`]: a key of a table, decoded for error messages and SHOW RANGES.

use base::Key;
use base::encoding::take_u8;
use catalog::access::Rights;
use catalog::{
    ColumnDescriptor, ColumnId, IndexDescriptor, KeyOwner, Place, RegionPlace, SessionCatalog, Snapshot,
    TableDescriptor,
};
use datum::{Datum, FormatSettings, Type, apart};
use sql::deparse::{self, Style};

/// A key of a table, or a prefix of one.
pub struct TableKey<'c> {
    pub table: &'c TableDescriptor,
    /// `None`: the key is a prefix of all keys of the table.
    pub index: Option<&'c IndexDescriptor>,
    /// For the key of a large value: its column. The other fields are then those of its row's key.
    pub column: Option<&'c ColumnDescriptor>,
    /// The bucket, if the index has buckets.
    pub bucket: Option<u8>,
    /// The values in the order of the index, with their types. An entry of a secondary index ends with the primary key.
    pub values: Vec<(Datum, Type)>,
}

impl<'c> TableKey<'c> {
    /// `None` if it is not a key of the session's database, or of a table that its catalog does not have.
    pub fn decode(key: &Key, catalog: &'c SessionCatalog) -> Option<TableKey<'c>> {
        let KeyOwner { storage, index, mut rest, .. } = KeyOwner::of(key.as_bytes())?;
        let table = catalog.snapshot.table_of_storage(catalog.database, storage)?;
        if index.is_none() && rest.is_empty() {
            return Some(TableKey { table, index: None, column: None, bucket: None, values: Vec::new() });
        }
        let (index, column) = match apart::column_of(index?) {
            Some(id) => (table.indexes.first()?, table.columns.iter().find(|column| column.id == id)),
            None => (table.index(index?)?, None),
        };
        let layout = catalog::layout::row_layout(table, index.id)?;
        let bucket = layout.buckets.and_then(|_| take_u8(&mut rest).ok());
        let mut values = Vec::with_capacity(layout.key.len());
        for column in &layout.key {
            if rest.is_empty() {
                break;
            }
            let value = column.decode(&mut rest).ok()?;
            values.push((value, column.ty));
        }
        Some(TableKey { table, index: Some(index), column, bucket, values })
    }

    /// The text `(a, b)=(1, 2)` of an index's key, as PostgreSQL shows it. `None` for a prefix, and for the hidden key of
    /// a table without a primary key.
    pub fn text(&self, settings: &FormatSettings) -> Option<String> {
        let index = self.index.filter(|index| !index.name.is_empty() && index.is_ordered())?;
        let values = self.values.get(..index.keys.len())?;
        Some(index_key(self.table, index, values.iter().map(|(value, ty)| show(value, *ty, settings))))
    }
}

/// The text `(a, b)=(1, 2)` of an index's key with these values.
pub fn index_key(
    table: &TableDescriptor,
    index: &IndexDescriptor,
    values: impl Iterator<Item = String>,
) -> String {
    let name = |n| deparse::index_column(table, index, n, Style::of(true)).unwrap_or_default();
    let names: Vec<String> = (1..=index.keys.len()).map(name).collect();
    format!("({})=({})", names.join(", "), values.collect::<Vec<_>>().join(", "))
}

/// A value as the details of PostgreSQL's errors show it: without quotes, so that users find what they have stored.
pub fn show(datum: &Datum, ty: Type, settings: &FormatSettings) -> String {
    match datum {
        Datum::Null => "null".to_owned(),
        // A key in a nondeterministic collation does not have the text.
        key if datum::collation::key::is_key(key) => "…".to_owned(),
        value => datum::text::to_string(value, ty, settings),
    }
}

/// The text `(keys)=(values)` of an index with the names of functions in place of their ids.
pub fn with_routine_names(mut text: String, catalog: &SessionCatalog) -> String {
    let keys = text.split(")=(").next().unwrap_or_default();
    let ids = keys.split("\"#").skip(1).filter_map(|rest| rest.split_once("\"(")?.0.parse().ok());
    let routines: Vec<_> =
        ids.filter_map(|id| catalog.snapshot.routine_by_id(catalog::DescriptorId(id))).collect();
    for routine in routines {
        text = text.replacen(
            &sql::stored_routine_name(routine.id),
            &system_views::routine_name(catalog, routine),
            1,
        );
    }
    text
}

/// Whether the user may read the keys of an index. An expression may use any column.
pub fn may_see_index(table: &TableDescriptor, index: &IndexDescriptor, rights: &Rights) -> bool {
    let mut columns = catalog::layout::key_columns(index);
    if columns.len() < index.keys.len() {
        columns = table.columns.iter().map(|column| column.id).collect();
    }
    rights.may_see(table.id, &columns)
}

/// A key for people: `/table/index/value/…` if it belongs to a table of this database, else its bytes in hex.
/// A key in a shard begins with `/shard 3 of 64`, and one in the place of a region with `/rows in eu`.
pub fn pretty(key: &Key, catalog: &SessionCatalog, format: &FormatSettings) -> String {
    if *key == Key::MIN {
        return "<min>".to_owned();
    }
    if *key == Key::MAX {
        return "<max>".to_owned();
    }
    let mut shard = None;
    if let Some((Place::Shard(group, number), rest)) = Place::of(key.as_bytes())
        && group.database == catalog.database
    {
        let of_group = if group.number == 0 { String::new() } else { format!("group {}/", group.number) };
        let name = match number < group.shard_count {
            true => format!("{of_group}shard {number} of {}", group.shard_count),
            false => format!("{of_group}end of {} shards", group.shard_count),
        };
        let name = place_name(key, &catalog.snapshot).unwrap_or(name);
        if rest.is_empty() {
            return format!("/{name}");
        }
        shard = Some(name);
    }
    let hex =
        |bytes: &[u8]| format!("\\x{}", bytes.iter().map(|byte| format!("{byte:02x}")).collect::<String>());
    // A range can begin inside of a value.
    let in_index = || {
        let KeyOwner { prefix, rest, .. } = KeyOwner::of(key.as_bytes())?;
        Some((TableKey::decode(&Key::from(prefix), catalog)?, Some(hex(rest))))
    };
    let decoded = TableKey::decode(key, catalog).map(|whole| (whole, None)).or_else(in_index);
    let Some((TableKey { table, index, column, bucket, values }, rest)) = decoded else {
        return format!("/{}", hex(key.as_bytes()));
    };
    let values = values.iter().map(|(value, ty)| match value {
        Datum::Null => "NULL".to_owned(),
        value => show(value, *ty, format),
    });
    let bucket = bucket.map(|bucket| format!("bucket {bucket}"));
    let index = match column {
        Some(column) => Some(format!("large values of {}", column.name)),
        // The beginning of their zone, or a dropped column.
        None if apart::column_of_key(key.as_bytes()).is_some() => Some("large values".to_owned()),
        None => index.map(|index| index.name.clone()),
    };
    let names = [shard, Some(table.name.clone()), index, bucket];
    names.into_iter().flatten().chain(values).chain(rest).map(|part| format!("/{part}")).collect()
}

fn place_name(key: &Key, catalog: &Snapshot) -> Option<String> {
    let (database, place) = RegionPlace::of_key(key.as_bytes())?;
    let regions = catalog.regions_of(database)?;
    let home = Some(regions.name_of(regions.home_of(place))).filter(|name| !name.is_empty())?;
    Some(match place {
        RegionPlace::Rows(_) => format!("rows in {home}"),
        RegionPlace::Tables(_) => format!("tables in {home}"),
        RegionPlace::Primary => "tables in the primary region".to_owned(),
        RegionPlace::Global => "global tables".to_owned(),
    })
}

/// Whether a table has a unique index over exactly these columns, so that a foreign key can reference them.
pub fn can_be_referenced(catalog: &Snapshot, table: &TableDescriptor, columns: &[ColumnId]) -> bool {
    table.indexes.iter().any(|index| {
        let keys = catalog::layout::key_columns(index);
        index.unique
            && catalog.is_complete_index(table, index.oid)
            && index.has_equality_of(table)
            && index.predicate.is_none()
            && keys.len() == index.keys.len()
            && keys.len() == columns.len()
            && keys.iter().all(|id| columns.contains(id))
    })
}

/// The storage that a key of a row or of an index entry lies in.
pub fn storage_of(key: &Key) -> Option<u32> {
    KeyOwner::of(key.as_bytes()).map(|owner| owner.storage)
}
