//! [`Decoder`]: reads the messages of the plugin pgoutput, in version 1 of its protocol.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use catalog::streams::Lsn;
use datum::Result;

use crate::client::{Reader, violation};
use crate::remote::TableName;

/// The memory for the descriptions of all tables of one stream.
const RELATIONS_BYTES_MAX: usize = 64 << 20;
/// PostgreSQL's limit.
const COLUMNS_MAX: usize = 1_664;

/// A table as the publisher describes it.
#[derive(Debug)]
pub(crate) struct Relation {
    pub name: TableName,
    pub columns: Vec<String>,
    /// The positions of the columns that identify a row.
    pub identity: Vec<usize>,
    /// REPLICA IDENTITY FULL: several rows may have the same identity.
    pub is_full: bool,
}

/// A value of a row as the publisher sends it.
#[derive(Clone, Debug, PartialEq)]
pub enum Value {
    Null,
    /// A large value that an update has not changed.
    Unchanged,
    Text(Bytes),
    Binary(Bytes),
}

/// A value for each column of a [`Relation`].
pub(crate) type Tuple = Vec<Value>;

#[derive(Debug)]
pub(crate) enum Change {
    Row(Arc<Relation>, RowChange),
    Truncate { relations: Vec<Arc<Relation>>, restart_identity: bool },
}

#[derive(Debug, PartialEq)]
pub(crate) enum RowChange {
    Insert(Tuple),
    /// Without `old`, the identity is that of the new row.
    Update {
        old: Option<Tuple>,
        new: Tuple,
    },
    Delete(Tuple),
}

#[derive(Debug)]
pub(crate) enum Event {
    Begin {
        commit_lsn: Lsn,
        commit_time: i64,
    },
    /// The transaction was itself replicated to the publisher.
    Origin,
    Change(Change),
    Commit {
        end_lsn: Lsn,
    },
}

/// Decodes the messages of one connection.
#[derive(Default)]
pub(crate) struct Decoder {
    /// By the publisher's OID.
    relations: BTreeMap<u32, Arc<Relation>>,
    relations_bytes: usize,
    /// Grows with the memory of all that it has decoded. The caller resets it.
    pub decoded_bytes: usize,
}

impl Relation {
    fn bytes(&self) -> usize {
        let columns: usize = self.columns.iter().map(|name| name.len() + 2 * size_of::<String>()).sum();
        size_of::<Relation>() + self.name.schema.len() + self.name.name.len() + columns
    }
}

impl Decoder {
    /// `None` for a message that only describes what follows.
    pub fn decode(&mut self, message: Bytes) -> Result<Option<Event>> {
        self.decoded_bytes += message.len() + 2 * size_of::<Change>();
        let mut fields = Reader(message);
        Ok(Some(match fields.u8()? {
            b'B' => Event::Begin { commit_lsn: Lsn(fields.u64()?), commit_time: fields.i64()? },
            b'C' => {
                let (_flags, _commit_lsn) = (fields.u8()?, fields.u64()?);
                Event::Commit { end_lsn: Lsn(fields.u64()?) }
            }
            kind @ (b'I' | b'U' | b'D') => Event::Change(self.row(kind, fields)?),
            b'T' => {
                const RESTART_IDENTITY: u8 = 2;
                let (count, options, mut relations) = (fields.u32()?, fields.u8()?, Vec::new());
                if count as usize > self.relations.len() {
                    return Err(violation("a TRUNCATE of more tables than it has described"));
                }
                for _ in 0..count {
                    relations.push(self.relation(&mut fields)?);
                }
                Event::Change(Change::Truncate {
                    relations,
                    restart_identity: options & RESTART_IDENTITY != 0,
                })
            }
            b'R' => return self.describe(fields).map(|()| None),
            b'O' => Event::Origin,
            // Values are read as the types of the local columns, and messages mean nothing here.
            b'Y' | b'M' => return Ok(None),
            _ => return Err(violation("an unknown message of logical replication")),
        }))
    }

    fn describe(&mut self, mut fields: Reader) -> Result<()> {
        let (oid, name) = (fields.u32()?, TableName { schema: fields.text()?, name: fields.text()? });
        let (is_full, count) = (fields.u8()? == b'f', usize::from(fields.u16()?));
        if count > COLUMNS_MAX {
            return Err(violation("a table with too many columns"));
        }
        let mut relation = Relation { name, columns: Vec::new(), identity: Vec::new(), is_full };
        for at in 0..count {
            if fields.u8()? & 1 != 0 || is_full {
                relation.identity.push(at);
            }
            relation.columns.push(fields.text()?);
            let (_type, _modifier) = (fields.u32()?, fields.u32()?);
        }
        self.decoded_bytes += relation.bytes();
        self.relations_bytes += relation.bytes();
        self.relations_bytes -= self.relations.insert(oid, Arc::new(relation)).map_or(0, |old| old.bytes());
        if self.relations_bytes > RELATIONS_BYTES_MAX { Err(violation("too many tables")) } else { Ok(()) }
    }

    fn relation(&self, fields: &mut Reader) -> Result<Arc<Relation>> {
        let found = self.relations.get(&fields.u32()?).cloned();
        found.ok_or_else(|| violation("a change of a table that it has not described"))
    }

    fn row(&mut self, kind: u8, mut fields: Reader) -> Result<Change> {
        let relation = self.relation(&mut fields)?;
        let width = relation.columns.len();
        self.decoded_bytes += 2 * width * size_of::<Value>();
        let (part, first) = (fields.u8()?, tuple(&mut fields, width)?);
        let change = match (kind, part) {
            (b'I', b'N') => RowChange::Insert(first),
            (b'U', b'N') => RowChange::Update { old: None, new: first },
            (b'U', b'K' | b'O') => {
                let _part = fields.u8()?;
                RowChange::Update { old: Some(first), new: tuple(&mut fields, width)? }
            }
            (b'D', b'K' | b'O') => RowChange::Delete(first),
            _ => return Err(violation("a change without its row")),
        };
        Ok(Change::Row(relation, change))
    }
}

fn tuple(fields: &mut Reader, width: usize) -> Result<Tuple> {
    if usize::from(fields.u16()?) != width {
        return Err(violation("a row with other columns than its table"));
    }
    let mut values = Vec::with_capacity(width);
    for _ in 0..width {
        values.push(match fields.u8()? {
            b'n' => Value::Null,
            b'u' => Value::Unchanged,
            kind @ (b't' | b'b') => {
                let length = fields.u32()? as usize;
                let bytes = fields.bytes(length)?;
                if kind == b't' { Value::Text(bytes) } else { Value::Binary(bytes) }
            }
            _ => return Err(violation("a value in an unknown format")),
        });
    }
    Ok(values)
}

#[cfg(test)]
mod tests {
    use super::*;

    const RELATION: &[u8] =
        b"R\0\0\0\x07s\0t\0d\0\x02\x01k\0\0\0\0\x17\xff\xff\xff\xff\0v\0\0\0\0\x19\xff\xff\xff\xff";
    const UPDATE: &[u8] = b"U\0\0\0\x07K\0\x02t\0\0\0\x011nN\0\x02t\0\0\0\x012u";

    fn decoded(relation: &[u8], change: &[u8]) -> Result<Option<Event>> {
        let mut decoder = Decoder::default();
        decoder.decode(Bytes::copy_from_slice(relation))?;
        decoder.decode(Bytes::copy_from_slice(change))
    }

    #[test]
    fn an_update_has_its_old_key() {
        let Ok(Some(Event::Change(Change::Row(relation, change)))) = decoded(RELATION, UPDATE) else {
            panic!()
        };
        assert_eq!((relation.name.to_string(), &relation.identity[..]), ("s.t".to_owned(), &[0][..]));
        let old = Some(vec![Value::Text("1".into()), Value::Null]);
        assert_eq!(change, RowChange::Update { old, new: vec![Value::Text("2".into()), Value::Unchanged] });
    }

    #[test]
    fn a_message_that_is_cut_is_an_error() {
        for end in 0..RELATION.len() {
            assert_eq!(decoded(&RELATION[..end], UPDATE).unwrap_err().code(), "08P01");
        }
        for end in 0..UPDATE.len() {
            assert_eq!(decoded(RELATION, &UPDATE[..end]).unwrap_err().code(), "08P01");
        }
        assert!(decoded(RELATION, b"T\xff\xff\xff\xff\0").is_err());
    }
}
