//! [`Decoder`]: makes transactions of the messages of a stream. It panics at one that is too short, which fails the run.
//!
//! That of `subscriber` leaves out what is checked here: the positions of changes, and messages.

use std::collections::BTreeMap;

use bytes::{Buf as _, Bytes};
use change_streams::Lsn;

use super::connection::take_text;
use super::source::{Row, trimmed};
use crate::session::Failure;

/// Decodes the stream of one connection.
#[derive(Default)]
pub struct Decoder {
    names: BTreeMap<u32, String>,
    open: Option<Transaction>,
}

pub enum Event {
    Keepalive(Lsn),
    /// A transaction has begun or gone on, at this position.
    Part(Lsn),
    Commit(Transaction),
}

/// A transaction, or a message between two.
#[derive(Default)]
pub struct Transaction {
    /// Its time and its xid, which do not depend on its position.
    pub id: Bytes,
    pub commit_lsn: Lsn,
    pub end_lsn: Lsn,
    pub changes: Vec<Change>,
    /// As they were sent, without the descriptions of tables.
    pub outputs: Vec<(Lsn, Bytes)>,
}

#[derive(Debug)]
pub enum Change {
    /// The old row may have only its first values.
    Row {
        old: Option<Row>,
        new: Option<Row>,
    },
    Truncate(String),
    Message(String),
}

impl Decoder {
    pub fn decode(&mut self, mut data: Bytes) -> Result<Event, Failure> {
        let (is_keepalive, lsn) = (data.get_u8() == b'k', Lsn(data.get_u64()));
        if is_keepalive {
            return Ok(Event::Keepalive(lsn));
        }
        // The end of the log, and the time.
        data.advance(16);
        let (output, kind) = (data.clone(), data.get_u8());
        if kind == b'R' {
            let id = data.get_u32();
            let name = String::from_utf8_lossy(&data).split('\0').nth(1).unwrap_or_default().to_owned();
            self.names.insert(id, name);
            return Ok(Event::Part(lsn));
        }
        let is_loose = kind == b'M' && data[0] == 0;
        let unexpected =
            || Failure::Wrong(format!("the message {:?} at {lsn} is out of place", char::from(kind)));
        if self.open.is_some() == (kind == b'B' || is_loose) {
            return Err(unexpected());
        }
        let mut open = self.open.take().unwrap_or_default();
        open.outputs.push((lsn, output));
        match kind {
            b'B' => {
                open.commit_lsn = Lsn(data.get_u64());
                open.id = data;
            }
            b'C' => return Ok(Event::Commit(Transaction { end_lsn: lsn, ..open })),
            b'I' | b'U' | b'D' => open.changes.push(self.row(kind, data)?),
            b'T' => {
                let (count, _options) = (data.get_u32(), data.get_u8());
                for _ in 0..count {
                    open.changes.push(Change::Truncate(self.name(data.get_u32())?));
                }
            }
            b'M' => {
                // A flag, the position, and a prefix of one letter.
                data.advance(1 + 8 + 2);
                let id = data.clone();
                open.changes.push(Change::Message(take_text(&mut data)));
                if is_loose {
                    return Ok(Event::Commit(Transaction {
                        id,
                        commit_lsn: Lsn(lsn.0 - 1),
                        end_lsn: lsn,
                        ..open
                    }));
                }
            }
            _ => return Err(unexpected()),
        }
        self.open = Some(open);
        Ok(Event::Part(lsn))
    }

    fn row(&self, kind: u8, mut data: Bytes) -> Result<Change, Failure> {
        let table = self.name(data.get_u32())?;
        let (mut old, mut new): (Option<Row>, Option<Row>) = (None, None);
        while data.has_remaining() {
            let (is_new, mut row) = (data.get_u8() == b'N', vec![table.clone()]);
            for _ in 0..data.get_u16() {
                row.push(if data.get_u8() == b't' { take_text(&mut data) } else { String::new() });
            }
            let place = if is_new { &mut new } else { &mut old };
            *place = Some(trimmed(row));
        }
        if kind == b'U' && old.is_none() {
            old = new.as_ref().map(|new| new[..2].to_vec());
        }
        Ok(Change::Row { old, new })
    }

    fn name(&self, id: u32) -> Result<String, Failure> {
        self.names.get(&id).cloned().ok_or_else(|| Failure::Wrong(format!("table {id} was not described")))
    }
}
