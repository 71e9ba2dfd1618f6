//! [`Note`]: what a transaction tells change streams beyond its rows.
//!
//! ```text
//!   <database> d <transaction> <step> <part> <bytes>       a part of the descriptors between two statements
//!   <database> e <transaction> <step> <part> <bytes>       a part of the tables that one TRUNCATE has emptied
//!   <database> m <transaction> <step> <part> <bytes>       a part of a message
//!   <database> o <subscription>                            a subscription has applied the changes
//!   <database> r <number> <length> <old key> <new key>     a row in shards has got another primary key
//!   <database> t <table> <event>                           a new storage of a table, and why it has one
//! ```
//! A transaction writes a note by *deleting* its key. An export shows the tombstone, and garbage collection removes it
//! with the rest of the history. So nothing has to clean up, and two messages never conflict.

use base::encoding::{put_u32, put_u64, take, take_u8, take_u32, take_u64};
use base::{Key, Span, TxnId};
use datum::error::sqlstate;
use datum::{Datum, Error, Result};
use sql_eval::Expr;

use crate::{DescriptorId, ShardGroup, corrupt, keys};

/// The greatest size of a message's prefix and content. A reader has a whole message in memory.
pub const MESSAGE_BYTES_MAX: usize = 16 << 20;
pub(super) const PART_BYTES: usize = 4 << 10;
/// A reader has the relocations of a transaction in memory. Further ones stay a delete and an insert.
const RELOCATIONS_MAX: usize = 10_000;
const RELOCATION_BYTES_MAX: usize = 2 << 10;

/// The function that writes a message.
pub const EMIT_MESSAGE: &str = "pg_logical_emit_message";

const ORIGIN: u8 = b'o';
const RELOCATED: u8 = b'r';
const TABLE: u8 = b't';

/// A decoded key.
#[derive(Debug, PartialEq, Eq)]
pub enum Note<'a> {
    /// The subscription with this id has applied the transaction. Since cluster version 7.
    Origin(u32),
    /// The parts of a note follow each other in key order.
    Part {
        /// What they are together.
        of: PartOf,
        /// The place of the note in its transaction.
        step: u64,
        /// It begins a note.
        is_first: bool,
        /// Its bytes.
        bytes: &'a [u8],
    },
    /// Something has happened to a table.
    Table(DescriptorId, TableEvent),
    /// An update has changed the key of a row in shards. These notes are in the order of the updates.
    Relocated {
        /// The old key.
        from: &'a [u8],
        /// The new key.
        to: &'a [u8],
    },
}

/// The notes that come in parts. The numbers are stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum PartOf {
    /// [`super::CatalogNote`]
    Catalog = b'd',
    /// [`super::TruncateNote`]
    Truncate = b'e',
    /// [`Message`]
    Message = b'm',
}

/// What a transaction has done to the storage of a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TableEvent {
    /// TRUNCATE.
    Truncated {
        /// CASCADE.
        cascade: bool,
        /// RESTART IDENTITY.
        restart_identity: bool,
    },
    /// The transaction itself has copied all rows to a new storage. These versions are no changes.
    Rewritten,
    /// It has also changed rows, before or after that. They cannot be told from the copies.
    ChangedBesideRewrite,
    /// Its new storage was filled before the commit. All rows there count as writes of the transaction. Since cluster
    /// version 7.
    Loaded,
}

/// A message of `pg_logical_emit_message`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message {
    /// If not, it is the only write of its transaction.
    pub is_transactional: bool,
    /// Chosen by the application.
    pub prefix: String,
    /// Any bytes.
    pub content: Vec<u8>,
}

/// Whether an expression may write in its transaction: see [`Expr::may_write`]. Messages and idempotency keys are such
/// writes too.
pub fn may_write_or_emit(expr: &Expr) -> bool {
    let names = [EMIT_MESSAGE, crate::idempotency::ONCE];
    expr.may_write()
        || expr.any(&|part| matches!(part, Expr::Call { function, .. } if names.contains(&function.name)))
}

fn head(database: DescriptorId) -> Vec<u8> {
    let mut key = keys::stream_notes().as_bytes().to_vec();
    put_u32(&mut key, database.0);
    key
}

/// All notes of a database.
pub fn span(database: DescriptorId) -> Span {
    Span::prefix(Key::from(head(database)))
}

/// The notes of a database that are a [`Note::Table`].
pub fn table_events(database: DescriptorId) -> Span {
    Span::prefix(Key::from([head(database), vec![TABLE]].concat()))
}

/// The key to delete for [`Note::Origin`].
pub fn origin(database: DescriptorId, subscription: u32) -> Key {
    let mut key = head(database);
    key.push(ORIGIN);
    put_u32(&mut key, subscription);
    Key::from(key)
}

/// The key to delete for [`Note::Relocated`], if the row needs one. `number` counts the new keys of the transaction.
pub fn relocation(number: usize, from: &Key, to: &Key) -> Option<Key> {
    let mut key =
        head(ShardGroup::of_key(from).filter(|it| !it.is_regional() || it.shard_count > 1)?.database);
    let (from, to) = (from.as_bytes(), to.as_bytes());
    if number > RELOCATIONS_MAX || from.len() + to.len() > RELOCATION_BYTES_MAX {
        return None;
    }
    key.push(RELOCATED);
    put_u32(&mut key, number as u32);
    put_u32(&mut key, from.len() as u32);
    key.extend_from_slice(from);
    key.extend_from_slice(to);
    Some(Key::from(key))
}

impl PartOf {
    /// The notes of this kind in a database.
    pub fn span(self, database: DescriptorId) -> Span {
        Span::prefix(Key::from([head(database), vec![self as u8]].concat()))
    }

    pub(super) fn keys(self, database: DescriptorId, txn: TxnId, step: u64, bytes: &[u8]) -> Vec<Key> {
        let key = |(part, bytes): (u32, &[u8])| {
            let mut key = head(database);
            key.push(self as u8);
            key.extend_from_slice(&txn.to_bytes());
            put_u64(&mut key, step);
            put_u32(&mut key, part);
            key.extend_from_slice(bytes);
            Key::from(key)
        };
        (0..).zip(bytes.chunks(PART_BYTES)).map(key).collect()
    }
}

impl TableEvent {
    /// The key to delete.
    pub fn key(self, database: DescriptorId, table: DescriptorId) -> Key {
        let mut key = head(database);
        key.push(TABLE);
        put_u32(&mut key, table.0);
        key.push(match self {
            TableEvent::Truncated { cascade, restart_identity } => {
                u8::from(cascade) | (u8::from(restart_identity) << 1)
            }
            TableEvent::Rewritten => 4,
            TableEvent::ChangedBesideRewrite => 5,
            TableEvent::Loaded => 6,
        });
        Key::from(key)
    }
}

impl Message {
    /// The message for these arguments of [`EMIT_MESSAGE`].
    ///
    /// # Errors
    /// 54000 above [`MESSAGE_BYTES_MAX`].
    pub fn new(is_transactional: bool, prefix: &Datum, content: &Datum) -> Result<Message> {
        let prefix = prefix.as_str().unwrap_or_default();
        let content = content.as_str().map(str::as_bytes).or_else(|| content.as_bytes()).unwrap_or_default();
        let bytes = prefix.len() + content.len();
        if bytes > MESSAGE_BYTES_MAX {
            let text = format!("message size {bytes} exceeds the maximum {MESSAGE_BYTES_MAX}");
            return Err(Error::new(sqlstate::PROGRAM_LIMIT_EXCEEDED, text));
        }
        Ok(Message { is_transactional, prefix: prefix.to_owned(), content: content.to_vec() })
    }

    /// The keys to delete. `step` grows with each message of the transaction.
    pub fn keys(&self, database: DescriptorId, txn: TxnId, step: u64) -> Vec<Key> {
        let mut bytes = vec![u8::from(self.is_transactional)];
        put_u32(&mut bytes, self.prefix.len() as u32);
        bytes.extend_from_slice(self.prefix.as_bytes());
        bytes.extend_from_slice(&self.content);
        PartOf::Message.keys(database, txn, step, &bytes)
    }

    /// The message with these parts.
    ///
    /// # Errors
    /// XX001 if they are none.
    pub fn decode(mut bytes: &[u8]) -> Result<Message> {
        let mut read = || {
            let is_transactional = take_u8(&mut bytes).ok()? != 0;
            let length = take_u32(&mut bytes).ok()? as usize;
            let prefix = String::from_utf8(take(&mut bytes, length).ok()?.to_vec()).ok()?;
            Some(Message { is_transactional, prefix, content: bytes.to_vec() })
        };
        read().ok_or_else(unknown)
    }
}

impl<'a> Note<'a> {
    /// The note in a key. `None` for a key that lies elsewhere.
    ///
    /// # Errors
    /// XX001 if it has an unknown format.
    pub fn decode(key: &'a Key) -> Result<Option<Note<'a>>> {
        let Some(rest) = key.as_bytes().strip_prefix(keys::stream_notes().as_bytes()) else {
            return Ok(None);
        };
        Note::read(rest).map(Some).ok_or_else(unknown)
    }

    fn read(mut rest: &'a [u8]) -> Option<Note<'a>> {
        take_u32(&mut rest).ok()?;
        match take_u8(&mut rest).ok()? {
            ORIGIN => take_u32(&mut rest).ok().map(Note::Origin),
            RELOCATED => {
                take_u32(&mut rest).ok()?;
                let length = take_u32(&mut rest).ok()? as usize;
                rest.split_at_checked(length).map(|(from, to)| Note::Relocated { from, to })
            }
            TABLE => {
                let table = DescriptorId(take_u32(&mut rest).ok()?);
                let event = match *rest {
                    [flags @ 0..4] => {
                        TableEvent::Truncated { cascade: flags & 1 != 0, restart_identity: flags & 2 != 0 }
                    }
                    [4] => TableEvent::Rewritten,
                    [5] => TableEvent::ChangedBesideRewrite,
                    [6] => TableEvent::Loaded,
                    _ => return None,
                };
                Some(Note::Table(table, event))
            }
            tag => {
                let kinds = [PartOf::Catalog, PartOf::Truncate, PartOf::Message];
                let of = kinds.into_iter().find(|of| *of as u8 == tag)?;
                take(&mut rest, size_of::<TxnId>()).ok()?;
                let step = take_u64(&mut rest).ok()?;
                Some(Note::Part { of, step, is_first: take_u32(&mut rest).ok()? == 0, bytes: rest })
            }
        }
    }
}

pub(super) fn unknown() -> Error {
    corrupt("a note for change streams has an unknown format")
}

#[cfg(test)]
mod tests {
    use super::*;

    const DATABASE: DescriptorId = DescriptorId(5);

    #[test]
    fn the_keys_of_events_keep_their_bytes() {
        let truncated = TableEvent::Truncated { cascade: false, restart_identity: true };
        for (event, last) in [
            (truncated, 2),
            (TableEvent::Rewritten, 4),
            (TableEvent::ChangedBesideRewrite, 5),
            (TableEvent::Loaded, 6),
        ] {
            let key = event.key(DATABASE, DescriptorId(7));
            assert_eq!(key.as_bytes(), [b"\x02apn\0\0\0\x05t\0\0\0\x07".as_slice(), &[last]].concat());
            assert_eq!(Note::decode(&key), Ok(Some(Note::Table(DescriptorId(7), event))));
        }
    }

    #[test]
    fn the_key_of_an_origin_keeps_its_bytes() {
        let key = origin(DATABASE, 7);
        assert_eq!(key.as_bytes(), b"\x02apn\0\0\0\x05o\0\0\0\x07");
        assert_eq!(Note::decode(&key), Ok(Some(Note::Origin(7))));
    }

    #[test]
    fn a_long_message_is_its_parts_in_key_order() {
        let content = (0..3 * PART_BYTES).map(|at| (255 - at % 251) as u8).collect();
        let message = Message { is_transactional: true, prefix: "outbox".into(), content };
        let keys = message.keys(DATABASE, TxnId(9), 1);
        assert!(keys.len() == 4 && keys.is_sorted());
        let mut all = Vec::new();
        for key in &keys {
            assert!(span(DATABASE).contains(key.as_bytes()));
            let Ok(Some(Note::Part { is_first, bytes, .. })) = Note::decode(key) else { panic!("{key}") };
            assert_eq!(is_first, all.is_empty());
            all.extend_from_slice(bytes);
        }
        assert_eq!(Message::decode(&all), Ok(message));
    }

    #[test]
    fn the_key_of_a_relocation_keeps_its_bytes() {
        let group = ShardGroup { database: DATABASE, number: 0, shard_count: 2 };
        let [old, new] = [0, 1].map(|shard| crate::Place::Shard(group, shard).prefix(7, Some(1)));
        let (from, to) = (old.as_bytes(), new.as_bytes());
        let key = relocation(3, &old, &new).unwrap();
        assert_eq!(key.as_bytes(), [b"\x02apn\0\0\0\x05r\0\0\0\x03\0\0\0\x13".as_slice(), from, to].concat());
        assert_eq!(Note::decode(&key), Ok(Some(Note::Relocated { from, to })));
        assert_eq!(relocation(3, &keys::first_row(), &keys::first_row()), None);
    }
}
