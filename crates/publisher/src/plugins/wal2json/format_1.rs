//! Format 1 of wal2json: an object for each transaction, with an array for each property of the columns.
//!
//! ```text
//!   {"change":[   {"kind":"insert","table":"t","columnnames":["a"],"columnvalues":[1]}   ,{…}   ]}
//! ```
//! With `write-in-chunks` each of these pieces is an output. Without it the whole is one, at the end of the commit.

use change_streams::{Commit, Lsn, Message, RowChange};
use datum::error::sqlstate;
use datum::{Datum, Error, Result};

use super::json::Json;
use super::options::{Includes, Options};
use super::table::{Column, TableJson};
use super::{Item, Transaction, Writer, write_message};
use crate::plugins::change::Identity;

/// A node with little memory has a lower limit: that of one value.
const TRANSACTION_BYTES_MAX: usize = 256 << 20;

pub(super) struct TransactionWriter {
    json: Json,
    has_changes: bool,
    bytes_max: usize,
}

impl Writer for TransactionWriter {
    fn write(
        &mut self,
        item: Item<'_>,
        _: Lsn,
        txn: Option<&Transaction>,
        options: &Options,
    ) -> Result<Option<Vec<u8>>> {
        let (includes, in_chunks) = (&options.includes, options.writes_in_chunks);
        match item {
            Item::Begin(commit) => {
                self.json.open_object();
                write_header(commit, txn.and_then(|txn| txn.time.as_deref()), includes, &mut self.json);
                self.open_changes();
            }
            // This format has no TRUNCATE.
            Item::Truncate(_) => return Ok(None),
            Item::Row(table, change, identity) => {
                self.open_change(in_chunks);
                write_change(table, change, identity, includes, &mut self.json);
                self.json.close_object();
            }
            Item::Message(message) if txn.is_some() => self.message(message, in_chunks),
            Item::Message(message) => {
                self.json.open_object();
                self.open_changes();
                self.message(message, false);
                return Ok(Some(self.close(false)));
            }
            Item::Commit(_) => return Ok(Some(self.close(in_chunks))),
        }
        if in_chunks {
            return Ok(Some(self.json.take()));
        }
        if self.json.bytes.len() > self.bytes_max {
            let message = format!(
                "a transaction is too large for one message of wal2json: over {} bytes",
                self.bytes_max
            );
            return Err(Error::new(sqlstate::PROGRAM_LIMIT_EXCEEDED, message)
                .hint("Set the option write-in-chunks, or format-version 2."));
        }
        Ok(None)
    }
}

impl TransactionWriter {
    pub fn new(options: &Options) -> TransactionWriter {
        let bytes_max = datum::value_limit::lowered().unwrap_or(usize::MAX).min(TRANSACTION_BYTES_MAX);
        TransactionWriter { json: Json::new(options.is_pretty), has_changes: false, bytes_max }
    }

    fn open_changes(&mut self) {
        self.json.key("change").open("[");
        self.has_changes = false;
    }

    /// A chunk is a line already.
    fn open_change(&mut self, is_chunk: bool) {
        if !is_chunk {
            self.json.newline();
        }
        self.json.indent();
        if std::mem::replace(&mut self.has_changes, true) {
            self.json.raw(",");
        }
        self.json.open_object();
    }

    fn message(&mut self, message: &Message, is_chunk: bool) {
        self.open_change(is_chunk);
        self.json.key("kind").string("message");
        write_message(message, &mut self.json);
        self.json.close_object();
    }

    fn close(&mut self, is_chunk: bool) -> Vec<u8> {
        if !is_chunk {
            self.json.newline();
        }
        self.json.close("]");
        self.json.close_object();
        self.json.take()
    }
}

fn write_header(commit: &Commit, time: Option<&str>, includes: &Includes, json: &mut Json) {
    if includes.xids {
        json.key("xid").raw(&commit.xid().to_string());
    }
    if includes.lsn {
        json.key("nextlsn").string(&commit.end_lsn.to_string());
    }
    if let Some(time) = time {
        json.key("timestamp").string(time);
    }
    if includes.origin {
        json.key("origin").raw(&commit.origin.unwrap_or(0).to_string());
    }
}

fn write_change(
    table: &TableJson,
    change: &RowChange,
    identity: &Identity,
    includes: &Includes,
    json: &mut Json,
) {
    let (kind, old, new) = match change {
        RowChange::Insert(new) => ("insert", None, Some(new)),
        RowChange::Update { old, new } => ("update", Some(old), Some(new)),
        RowChange::Delete(old) => ("delete", Some(old), None),
    };
    json.key("kind").string(kind);
    table.write_name(json);
    if let Some(new) = new {
        write_new_row(table, new, includes, json);
    }
    // Unlike format 2, this one names the primary key only if that is the identity by default.
    if includes.pk && table.has_default_identity && table.primary_key().next().is_some() {
        json.key("pk").open_object();
        json.key("pknames").array(table.primary_key(), |json, column| json.raw(&column.name));
        let typed = table.primary_key().filter(|_| includes.types);
        json.key("pktypes").array(typed, |json, column| json.raw(&column.type_name));
        json.close_object();
    }
    if let Some(old) = old {
        write_old_row(table, old, identity, includes, json);
    }
}

fn write_new_row(table: &TableJson, row: &[Datum], includes: &Includes, json: &mut Json) {
    let columns = table.columns.as_slice();
    json.key("columnnames").array(columns, |json, column| json.raw(&column.name));
    if includes.types {
        json.key("columntypes").array(columns, |json, column| json.raw(&column.type_name));
    }
    if includes.type_oids {
        json.key("columntypeoids").array(columns, |json, column| json.raw(&column.type_oid));
    }
    if includes.column_positions {
        json.key("columnpositions").array(columns, |json, column| json.raw(&column.position));
    }
    if includes.not_null {
        // In wal2json this array is empty without types.
        let typed = columns.iter().filter(|_| includes.types);
        json.key("columnoptionals").array(typed, |json, column| json.raw(column.optional));
    }
    if includes.default {
        json.key("columndefaults").array(columns, |json, column| json.raw(&column.default));
    }
    json.key("columnvalues").array(columns, |json, column| table.write_value(column, row, json));
}

fn write_old_row(
    table: &TableJson,
    row: &[Datum],
    identity: &Identity,
    includes: &Includes,
    json: &mut Json,
) {
    let is_shown = |column: &&Column| identity.contains(column.ordinal) && !row[column.ordinal].is_null();
    let columns = || table.columns.iter().filter(is_shown);
    json.key("oldkeys").open_object();
    json.key("keynames").array(columns(), |json, column| json.raw(&column.name));
    if includes.types {
        json.key("keytypes").array(columns(), |json, column| json.raw(&column.type_name));
    }
    if includes.type_oids {
        json.key("keytypeoids").array(columns(), |json, column| json.raw(&column.type_oid));
    }
    json.key("keyvalues").array(columns(), |json, column| table.write_value(column, row, json));
    json.close_object();
}

#[cfg(test)]
mod tests {
    use base::{Timestamp, TxnId};

    use super::*;

    /// Writes a transaction with three messages of 100 bytes. Returns its outputs.
    fn outputs(options: &[(String, Option<String>)], bytes_max: usize) -> Result<Vec<Vec<u8>>> {
        let options = Options::parse(options)?;
        let mut writer = TransactionWriter { bytes_max, ..TransactionWriter::new(&options) };
        let (commit_ts, lsn) = (Timestamp::new(1, 0), Lsn(1));
        let commit =
            Commit { txn: TxnId(7), commit_ts, first_lsn: lsn, commit_lsn: lsn, end_lsn: lsn, origin: None };
        let txn = Transaction { commit, time: None };
        let message = Message { is_transactional: true, prefix: "p".to_owned(), content: vec![b'x'; 100] };
        let change = Item::Message(&message);
        let mut all = Vec::new();
        for item in [Item::Begin(&commit), change, change, change, Item::Commit(&commit)] {
            all.extend(writer.write(item, lsn, Some(&txn), &options)?);
        }
        Ok(all)
    }

    #[test]
    fn a_transaction_beyond_the_limit_needs_chunks() {
        assert_eq!(outputs(&[], 300).map_err(|error| error.code()), Err("54000"));
        let chunks = outputs(&[("write-in-chunks".to_owned(), None)], 300).unwrap();
        assert_eq!(chunks.len(), 5);
        assert_eq!(outputs(&[], 1000).unwrap(), [chunks.concat()]);
    }
}
