//! [`Encoder`]: rows as messages, in CockroachDB's envelopes. Columns and other fields are sorted by their names.

use std::collections::BTreeMap;
use std::sync::Arc;

use base::{Timestamp, TxnId};
use catalog::{DescriptorId, TableDescriptor};
use change_streams::{Commit, Row, RowChange, Table};
use datum::{Datum, Error, FormatSettings, Result};

use crate::json::{write_array, write_field, write_name, write_value};
use crate::options::{Envelope, Options};
use crate::progress::decimal;
use crate::sink::Message;
use crate::spec::Spec;
use crate::tables::key_columns;

/// The field with all that is no column, unless the envelope is `wrapped`.
const METADATA: &str = "__crdb__";

/// Makes the messages of one feed.
pub(crate) struct Encoder {
    options: Options,
    settings: FormatSettings,
    topics: BTreeMap<DescriptorId, Arc<str>>,
    marker_topic: Option<Arc<str>>,
    shapes: BTreeMap<DescriptorId, Arc<Shape>>,
}

/// When a row has changed, and by which transaction. A scan knows none.
#[derive(Clone, Copy)]
pub(crate) struct Origin {
    pub commit_ts: Timestamp,
    pub txn: Option<TxnId>,
}

/// What the messages of a table have in common.
struct Shape {
    table: Arc<Table>,
    topic: Arc<str>,
    schema_version: u64,
    /// The positions in a row of the columns of the key, and of those of the value.
    key: Vec<usize>,
    columns: Vec<usize>,
}

impl Encoder {
    pub fn new(spec: &Spec, options: Options) -> Encoder {
        let topics = spec.targets.iter().map(|it| (DescriptorId(it.id), Arc::<str>::from(it.topic.as_str())));
        Encoder {
            options,
            settings: FormatSettings::default(),
            topics: topics.collect(),
            marker_topic: spec.marker_topic.as_deref().map(Arc::from),
            shapes: BTreeMap::new(),
        }
    }

    /// Lets go of the tables of earlier catalogs.
    pub fn forget_tables(&mut self) {
        self.shapes.clear();
    }

    /// One message. An update that writes its key in another way, such as 1.0 for 1, first deletes the old one.
    pub fn change(&mut self, table: &Arc<Table>, change: &RowChange, origin: Origin) -> Result<Vec<Message>> {
        let shape = self.shape(table)?;
        let key = |row: &Row| key_text(&table.descriptor, &shape.key, row, &self.settings);
        let message = |key: Vec<u8>, before: Option<&Row>, after: Option<&Row>| Message {
            topic: shape.topic.clone(),
            schema_version: shape.schema_version,
            value: self.value(&shape, &key, (before, after), origin),
            key,
        };
        Ok(match change {
            RowChange::Insert(new) => vec![message(key(new), None, Some(new))],
            RowChange::Delete(old) => vec![message(key(old), Some(old), None)],
            RowChange::Update { old, new } => match (key(old), key(new)) {
                (was, is) if was == is => vec![message(is, Some(old), Some(new))],
                (was, is) => vec![message(was, Some(old), None), message(is, None, Some(new))],
            },
        })
    }

    /// The marker before the rows of a transaction, or with their number the one after them.
    pub fn marker(&self, commit: &Commit, rows: Option<u64>) -> Option<Message> {
        let (topic, id) = (self.marker_topic.clone()?, txn_text(commit.txn));
        let key = format!("[\"{id}\"]").into_bytes();
        let mut value = self.begin_metadata();
        write_field(if rows.is_some() { "commit" } else { "begin" }, &id, &mut value);
        if let Some(rows) = rows {
            write_name("rows", &mut value);
            value.extend_from_slice(rows.to_string().as_bytes());
        }
        self.write_metadata(&topic, &key, Origin { commit_ts: commit.commit_ts, txn: None }, &mut value);
        if !self.options.updated {
            write_field("updated", &decimal(commit.commit_ts), &mut value);
        }
        value.extend_from_slice(
            if self.options.envelope == Envelope::Wrapped { "}" } else { "}}" }.as_bytes(),
        );
        Some(Message { topic, schema_version: 0, key, value: Some(value) })
    }

    fn shape(&mut self, table: &Arc<Table>) -> Result<Arc<Shape>> {
        let descriptor = &table.descriptor;
        if let Some(shape) = self.shapes.get(&descriptor.id).filter(|shape| Arc::ptr_eq(&shape.table, table))
        {
            return Ok(shape.clone());
        }
        let (topic, schema_version) = std::iter::once(descriptor)
            .chain(table.catalog.partitioned_ancestors(descriptor))
            .find_map(|named| Some((self.topics.get(&named.id)?.clone(), named.version)))
            .ok_or_else(|| Error::internal("a changefeed has read a row of another table"))?;
        let key = key_columns(descriptor);
        // A hidden key is shown, unless a column has its name.
        let is_shown = |at: &usize| {
            let column = &descriptor.columns[*at];
            !column.hidden || (key.contains(at) && descriptor.column_named(&column.name).is_none())
        };
        let mut columns: Vec<usize> = (0..descriptor.columns.len()).filter(is_shown).collect();
        columns.sort_by_key(|at| &descriptor.columns[*at].name);
        let shape = Arc::new(Shape { table: table.clone(), topic, schema_version, key, columns });
        self.shapes.insert(descriptor.id, shape.clone());
        Ok(shape)
    }

    fn value(
        &self,
        shape: &Shape,
        key: &[u8],
        (before, after): (Option<&Row>, Option<&Row>),
        origin: Origin,
    ) -> Option<Vec<u8>> {
        let mut out = match (self.options.envelope, after) {
            (Envelope::KeyOnly, _) | (Envelope::Row, None) => return None,
            _ => self.begin_metadata(),
        };
        if self.options.envelope == Envelope::Wrapped {
            self.write_row("after", shape, after, &mut out);
            if self.options.diff {
                self.write_row("before", shape, before, &mut out);
            }
            self.write_metadata(&shape.topic, key, origin, &mut out);
        } else {
            let without_metadata = out.len();
            self.write_metadata(&shape.topic, key, origin, &mut out);
            if out.len() == without_metadata {
                out.truncate(1);
            } else {
                out.push(b'}');
            }
            if let Some(row) = after {
                self.write_columns(shape, row, &mut out);
            }
        }
        out.push(b'}');
        Some(out)
    }

    /// A value up to the first field of its metadata.
    fn begin_metadata(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(128);
        out.push(b'{');
        if self.options.envelope != Envelope::Wrapped {
            write_name(METADATA, &mut out);
            out.push(b'{');
        }
        out
    }

    fn write_metadata(&self, topic: &str, key: &[u8], origin: Origin, out: &mut Vec<u8>) {
        let options = &self.options;
        if options.key_in_value {
            write_name("key", out);
            out.extend_from_slice(key);
        }
        if options.mvcc_timestamp {
            write_field("mvcc_timestamp", &decimal(origin.commit_ts), out);
        }
        if options.topic_in_value {
            write_field("topic", topic, out);
        }
        if let Some(txn) = origin.txn.filter(|_| options.transaction_markers) {
            write_field("txn", &txn_text(txn), out);
        }
        if options.updated {
            write_field("updated", &decimal(origin.commit_ts), out);
        }
    }

    fn write_row(&self, name: &str, shape: &Shape, row: Option<&Row>, out: &mut Vec<u8>) {
        write_name(name, out);
        let Some(row) = row else { return out.extend_from_slice(b"null") };
        out.push(b'{');
        self.write_columns(shape, row, out);
        out.push(b'}');
    }

    fn write_columns(&self, shape: &Shape, row: &[Datum], out: &mut Vec<u8>) {
        for at in &shape.columns {
            let column = &shape.table.descriptor.columns[*at];
            write_name(&column.name, out);
            write_value(&row[*at], column.ty.ty, &self.settings, out);
        }
    }
}

/// The key of a row's messages. `key` are the table's [`key_columns`].
pub(crate) fn key_text(
    table: &TableDescriptor,
    key: &[usize],
    row: &[Datum],
    settings: &FormatSettings,
) -> Vec<u8> {
    let mut out = Vec::new();
    write_array(key.iter().map(|at| (&row[*at], table.columns[*at].ty.ty)), settings, &mut out);
    out
}

/// The value of the message for a resolved timestamp.
pub(crate) fn resolved_text(envelope: Envelope, resolved: Timestamp) -> Vec<u8> {
    let plain = format!("{{\"resolved\":\"{}\"}}", decimal(resolved));
    if envelope == Envelope::Wrapped {
        plain.into_bytes()
    } else {
        format!("{{\"{METADATA}\":{plain}}}").into_bytes()
    }
}

fn txn_text(txn: TxnId) -> String {
    format!("{:032x}", txn.0)
}
