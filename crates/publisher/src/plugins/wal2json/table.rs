//! [`TableJson`]: the parts of JSON that all changes of a table have in common, and its values.

use catalog::{ColumnDescriptor, DescriptorId, SessionCatalog};
use change_streams::Table;
use datum::settings::ByteaOutput;
use datum::{ColumnType, Datum, Type};

use super::json::{Json, quoted};
use super::options::{Format, Options};
use crate::plugins::Client;
use crate::plugins::change::Identity;
use crate::plugins::values::{Formatter, Literal, visible_columns};

/// The texts in it are JSON.
pub(super) struct TableJson {
    pub columns: Vec<Column>,
    pub identity: Identity,
    pub has_default_identity: bool,
    /// `None` if schemas are not shown.
    schema: Option<String>,
    name: String,
    quotes_numbers: bool,
    formatter: Formatter,
}

/// The texts in it are JSON.
pub(super) struct Column {
    pub ordinal: usize,
    pub is_primary: bool,
    pub name: String,
    pub type_name: String,
    pub type_oid: String,
    pub position: String,
    pub optional: &'static str,
    pub default: String,
    ty: Type,
    literal: Literal,
}

impl TableJson {
    /// `None` if the options leave the table out.
    pub fn new(table: &Table, options: &Options, client: &Client) -> Option<TableJson> {
        let descriptor = &table.descriptor;
        if !options.wants_table(table.schema(), &descriptor.name) {
            return None;
        }
        let formatter = Formatter::new(table, client);
        let primary = descriptor.indexes.iter().find(|index| index.primary && !index.rules.deferrable);
        let key = primary.map(catalog::layout::key_columns).unwrap_or_default();
        let columns = visible_columns(descriptor)
            .map(|(at, column)| Column::new(at, column, key.contains(&column.id), options, &formatter.names))
            .collect();
        Some(TableJson {
            columns,
            identity: Identity::of(descriptor),
            has_default_identity: descriptor.replica_identity == catalog::ReplicaIdentity::Default,
            schema: options.includes.schemas.then(|| quoted(table.schema())),
            name: quoted(&descriptor.name),
            quotes_numbers: options.quotes_numbers,
            formatter,
        })
    }

    /// The members that name it.
    pub fn write_name(&self, json: &mut Json) {
        if let Some(schema) = &self.schema {
            json.key("schema").raw(schema);
        }
        json.key("table").raw(&self.name);
    }

    pub fn primary_key(&self) -> impl Iterator<Item = &Column> {
        self.columns.iter().filter(|column| column.is_primary)
    }

    pub fn write_value(&self, column: &Column, row: &[Datum], json: &mut Json) {
        let (value, start) = (&row[column.ordinal], json.bytes.len());
        match (column.literal, value) {
            (_, Datum::Null) => json.raw("null"),
            (Literal::Boolean, Datum::Bool(is_true)) => json.raw(if *is_true { "true" } else { "false" }),
            (Literal::Number, _) if !self.quotes_numbers => {
                self.formatter.write(value, column.ty, &mut json.bytes);
                // JSON has neither NaN nor infinities.
                if !json.bytes.last().is_some_and(u8::is_ascii_digit) {
                    json.bytes.truncate(start);
                    json.raw("null");
                }
            }
            (Literal::Bytes, Datum::Bytea(bytes)) => {
                datum::text::write_bytea(bytes, ByteaOutput::Hex, &mut json.bytes);
                // The digits are shown without `\x`.
                json.bytes[start] = b'"';
                json.bytes.remove(start + 1);
                json.raw("\"");
            }
            (_, Datum::Text(text)) => json.string(text),
            _ => {
                let mut text = Vec::new();
                self.formatter.write(value, column.ty, &mut text);
                json.string(&String::from_utf8_lossy(&text));
            }
        }
    }
}

impl Column {
    fn new(
        ordinal: usize,
        column: &ColumnDescriptor,
        is_primary: bool,
        options: &Options,
        names: &SessionCatalog,
    ) -> Column {
        let (includes, is_first_format) = (&options.includes, options.format == Format::One);
        let named =
            if includes.types && includes.domain_data_type { below(column.ty, names) } else { column.ty };
        // In format 2 the base type changes only the name, and the name always has its modifier.
        let shown = if is_first_format { named } else { column.ty };
        let type_name = if is_first_format && !includes.typmod {
            system_views::type_schema_and_name(names, named).1
        } else {
            system_views::type_name_with(names, names.snapshot.type_oid(named), Some(named.shown_typmod()))
        };
        // A name that is a single quoted identifier is shown without its quotes.
        let unquoted = type_name.strip_prefix('"').and_then(|rest| rest.strip_suffix('"'));
        let default = column.default.as_deref().filter(|_| includes.default);
        Column {
            ordinal,
            is_primary,
            name: quoted(&column.name),
            type_name: quoted(unquoted.filter(|name| !name.contains('"')).unwrap_or(&type_name)),
            type_oid: names.snapshot.type_oid(shown).to_string(),
            position: column.id.to_string(),
            optional: if column.nullable { "true" } else { "false" },
            default: match default {
                Some(stored) => quoted(&system_views::expression_text(names, stored)),
                None => "null".to_owned(),
            },
            ty: column.ty.ty,
            literal: Literal::of(shown),
        }
    }
}

/// The type that a domain was declared over, which may be another domain. Any other type stays.
fn below(ty: ColumnType, names: &SessionCatalog) -> ColumnType {
    let domain = ty.domain().and_then(|oid| names.snapshot.type_by_id(DescriptorId(oid))?.domain());
    domain.map_or(ty, |domain| ColumnType { typmod: domain.base.typmod, ..ty })
}
