//! Values as text, just as a session writes them.

use std::sync::Arc;

use catalog::{ColumnDescriptor, SessionCatalog, TableDescriptor};
use change_streams::{Commit, Table};
use datum::builtin::Builtin;
use datum::settings::DateStyle;
use datum::{ColumnType, Datum, FormatSettings, Type};

use super::Client;

/// Writes the values of one table for one client.
pub(super) struct Formatter {
    /// The catalog of the table's time, with the client's search path.
    pub names: SessionCatalog,
    format: Arc<FormatSettings>,
}

impl Formatter {
    pub fn new(table: &Table, client: &Client) -> Formatter {
        let (catalog, database) = (table.catalog.clone(), table.descriptor.database);
        let names = SessionCatalog::new(catalog, database, &client.user, &client.search_path, None);
        Formatter { names, format: client.format.clone() }
    }

    pub fn write(&self, value: &Datum, ty: Type, out: &mut Vec<u8>) {
        if datum::text::objects::has_names(ty) {
            datum::text::to_text(&system_views::named_object(&self.names, ty, value), ty, &self.format, out);
        } else {
            datum::text::to_text(value, ty, &self.format, out);
        }
    }
}

/// How the plugins for text mark up the values of a type.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Literal {
    Number,
    Boolean,
    Bits,
    Bytes,
    Text,
}

impl Literal {
    /// They go by the OID, so a domain over a number is text.
    pub fn of(ty: ColumnType) -> Literal {
        match ty.ty {
            _ if ty.domain().is_some() => Literal::Text,
            Type::Bool => Literal::Boolean,
            Type::Builtin(Builtin::Bit | Builtin::Varbit) => Literal::Bits,
            Type::Bytea => Literal::Bytes,
            other if other.is_numeric() || other == Type::Oid => Literal::Number,
            _ => Literal::Text,
        }
    }
}

/// The columns of `SELECT *`, with their positions in a row.
pub(super) fn visible_columns(table: &TableDescriptor) -> impl Iterator<Item = (usize, &ColumnDescriptor)> {
    table.columns.iter().enumerate().filter(|(_, column)| !column.hidden)
}

/// The time of a commit. It follows TimeZone, but not DateStyle.
pub(super) fn commit_time(commit: &Commit, format: &FormatSettings) -> String {
    let format = FormatSettings { date_style: DateStyle::Iso, ..format.clone() };
    let time = Datum::TimestampTz(exec::to_postgres(commit.commit_ts.wall));
    datum::text::to_string(&time, Type::TimestampTz, &format)
}
