//! [`Route`]: how the rows of one table become Insert, Update and Delete.

use std::borrow::Cow;

use catalog::streams::{Published, RowFilter};
use catalog::{ColumnDescriptor, DescriptorId, Generated, ReplicaIdentity, TableDescriptor, corrupt};
use change_streams::{Cause, RowChange, Table};
use datum::charset::Encoding;
use datum::error::sqlstate;
use datum::{Datum, Error, Result, Type};
use sql_eval::{EvalContext, Expr};

use super::options::Options;
use super::relation::Relation;
use crate::plugins::Client;
use crate::plugins::change::{Actions, Identity};
use crate::plugins::values::{Formatter, visible_columns};

/// As in PostgreSQL.
const MESSAGE_BYTES_MAX: usize = (1 << 30) - 1;

/// A table stores the rows, and its *target* gives them their name and columns. That is the table itself, or a
/// partitioned one above it.
pub(super) struct Route {
    /// The description of the target, and then that of the table if it is another.
    pub relations: Vec<Relation>,
    pub sends_truncate: bool,
    /// The same as if with REPLICA IDENTITY FULL, if the table has no identity.
    relations_as_full: Vec<Relation>,
    target: DescriptorId,
    is_target_full: bool,
    /// That of the table, as in PostgreSQL.
    identity: Identity,
    columns: Vec<Column>,
    /// A row is sent if it meets one of the conditions, or if there are none.
    filters: Actions<Vec<Expr>>,
    /// For each column of a target that is another table, its position in the row.
    target_row: Option<Vec<Option<usize>>>,
    formatter: Formatter,
    is_binary: bool,
    encoding: Option<&'static Encoding>,
}

struct Column {
    /// Its position in the table's row.
    ordinal: usize,
    ty: Type,
    /// The OID of the domain of its elements. The binary format of an array has it, but the value does not know it.
    element_domain: Option<u32>,
}

impl Route {
    /// `None` if the table is not published.
    pub fn new(table: &Table, options: &Options, client: &Client) -> Result<Option<Route>> {
        let (own, catalog) = (&table.descriptor, &table.catalog);
        let Some(published) = catalog.published_as(own, &options.publications)? else { return Ok(None) };
        let (target, formatter) = (&published.target, Formatter::new(table, client));
        let mut described = vec![target];
        if target.id != own.id {
            described.push(own);
        }
        let describe = |as_full: bool| -> Result<Vec<Relation>> {
            let names = &formatter.names;
            described
                .iter()
                .map(|it| Relation::new(it, &sent_columns(it, &published), as_full, names, client))
                .collect()
        };
        let bind = |filter: &Option<RowFilter>| -> Result<Option<Vec<Expr>>> {
            match filter {
                None => Ok(None),
                Some(RowFilter::All) => Ok(Some(Vec::new())),
                Some(RowFilter::AnyOf(texts)) => {
                    let names = table.names();
                    let bound = texts.iter().map(|text| sql::bind_table_expr(text, target, &names));
                    bound.collect::<Result<Vec<Expr>>>().map(Some)
                }
            }
        };
        let mut columns = Vec::new();
        for column in sent_columns(target, &published) {
            let missing =
                || corrupt(format!("partition \"{}\" lacks the column \"{}\"", own.name, column.name));
            let ordinal = own.column_named(&column.name).ok_or_else(missing)?;
            let element_domain = catalog.base_type(column.ty).element().and_then(|element| element.domain());
            columns.push(Column { ordinal, ty: column.ty.ty, element_domain });
        }
        let identity = Identity::of(own);
        let relations = describe(false)?;
        let relations_as_full = if identity.is_nothing() { describe(true)? } else { Vec::new() };
        Ok(Some(Route {
            relations,
            sends_truncate: published.truncate,
            relations_as_full,
            target: target.id,
            is_target_full: target.replica_identity == ReplicaIdentity::Full,
            identity,
            columns,
            filters: Actions {
                insert: bind(&published.insert)?,
                update: bind(&published.update)?,
                delete: bind(&published.delete)?,
            },
            target_row: (target.id != own.id)
                .then(|| target.columns.iter().map(|column| own.column_named(&column.name)).collect()),
            formatter,
            is_binary: options.is_binary,
            encoding: client.encoding,
        }))
    }

    /// The message of a change, and the descriptions that it relies on. `None` if it is not published.
    pub fn encode(&self, change: &RowChange, cause: Cause) -> Result<Option<(&[Relation], Vec<u8>)>> {
        let Some(filter) = self.filters.of(change, cause) else { return Ok(None) };
        // An update that crosses the filter is an insert or a delete for the consumer.
        let (old, new) = match change {
            RowChange::Insert(new) => (None, self.filtered(new, filter)?),
            RowChange::Update { old, new } => (self.filtered(old, filter)?, self.filtered(new, filter)?),
            RowChange::Delete(old) => (self.filtered(old, filter)?, None),
        };
        let kind = match (old, new) {
            (None, None) => return Ok(None),
            (None, Some(_)) => b'I',
            (Some(_), Some(_)) => b'U',
            (Some(_), None) => b'D',
        };
        // Statements cannot publish an old row without an identity. But the reader makes up deletes, and a transaction
        // may have given up the identity before its commit. The consumer must find these rows all the same.
        let as_full = old.is_some() && self.identity.is_nothing();
        let full = Identity::Full;
        let identity = if as_full { &full } else { &self.identity };
        let mut data = Vec::with_capacity(128);
        data.push(kind);
        data.extend(self.target.0.to_be_bytes());
        if let Some(old) = old
            && new.is_none_or(|new| identity.shows_old_row(old, new))
        {
            data.push(if as_full || self.is_target_full { b'O' } else { b'K' });
            self.put_tuple(old, identity, &mut data)?;
        }
        if let Some(new) = new {
            data.push(b'N');
            self.put_tuple(new, &full, &mut data)?;
        }
        let relations = if as_full { &self.relations_as_full } else { &self.relations };
        Ok(Some((relations.as_slice(), data)))
    }

    fn filtered<'r>(&self, row: &'r [Datum], filter: &[Expr]) -> Result<Option<&'r [Datum]>> {
        if filter.is_empty() {
            return Ok(Some(row));
        }
        let value = |at: &Option<usize>| at.map_or(Datum::Null, |at| row[at].clone());
        let of_target: Cow<'_, [Datum]> = match &self.target_row {
            Some(positions) => Cow::Owned(positions.iter().map(value).collect()),
            None => Cow::Borrowed(row),
        };
        for condition in filter {
            if condition.eval_bool(&of_target, &EvalContext::none())? {
                return Ok(Some(row));
            }
        }
        Ok(None)
    }

    /// Columns that are not `shown` are NULL.
    fn put_tuple(&self, row: &[Datum], shown: &Identity, data: &mut Vec<u8>) -> Result<()> {
        data.extend((self.columns.len() as u16).to_be_bytes());
        for column in &self.columns {
            let value = &row[column.ordinal];
            if value.is_null() || !shown.contains(column.ordinal) {
                data.push(b'n');
                continue;
            }
            data.push(if self.is_binary { b'b' } else { b't' });
            data.extend_from_slice(&[0; 4]);
            let start = data.len();
            self.put_value(column, value, data)?;
            if data.len() > MESSAGE_BYTES_MAX {
                return Err(Error::new(sqlstate::PROGRAM_LIMIT_EXCEEDED, "row is too long"));
            }
            let length = (data.len() - start) as u32;
            data[start - 4..start].copy_from_slice(&length.to_be_bytes());
        }
        Ok(())
    }

    fn put_value(&self, column: &Column, value: &Datum, data: &mut Vec<u8>) -> Result<()> {
        let start = data.len();
        if self.is_binary {
            datum::binary::to_binary(value, column.ty, data)?;
        } else {
            self.formatter.write(value, column.ty, data);
        }
        if let Some(encoding) = self.encoding {
            let written = data.split_off(start);
            if self.is_binary {
                data.extend_from_slice(&encoding.encode_binary(column.ty, &written)?);
            } else {
                data.extend_from_slice(&encoding.encode(&String::from_utf8_lossy(&written))?);
            }
        }
        // The OID follows the number of dimensions and a flag.
        if self.is_binary
            && let Some(domain) = column.element_domain
            && let Some(oid) = data.get_mut(start + 8..start + 12)
        {
            oid.copy_from_slice(&domain.to_be_bytes());
        }
        Ok(())
    }
}

/// The columns of the target, or of its partition, that a consumer gets. It normally computes generated ones itself.
fn sent_columns<'t>(table: &'t TableDescriptor, published: &Published) -> Vec<&'t ColumnDescriptor> {
    let is_listed = |column: &ColumnDescriptor| {
        published.columns.as_ref().is_none_or(|listed| {
            published.target.same_column(table, column.id).is_some_and(|id| listed.contains(&id))
        })
    };
    let columns = visible_columns(table).map(|(_, column)| column);
    columns
        .filter(|column| {
            ((published.sends_generated && !column.is_virtual)
                || !matches!(column.generated, Generated::Stored { .. }))
                && is_listed(column)
        })
        .collect()
}
