//! The plugin `test_decoding`: a line of text for each change.
//!
//! ```text
//!   BEGIN 7
//!   table public.t: UPDATE: id[integer]:1 name[text]:'it''s'
//!   COMMIT 7
//! ```

use change_streams::{Commit, Event, Lsn, Message, RowChange, Table};
use datum::{Datum, Result, Type};
use sql::deparse::{qualified, quote_identifier};

use super::cache::TableCache;
use super::change::Identity;
use super::options::{flag, unknown};
use super::values::{Formatter, Literal, commit_time, visible_columns};
use super::{Client, Output, Plugin};

pub(super) fn open(options: &[(String, Option<String>)], client: Client) -> Result<Box<dyn Plugin>> {
    let mut plugin = TestDecoding {
        client,
        includes_xids: true,
        includes_timestamp: false,
        is_binary: false,
        skips_empty: false,
        is_only_local: false,
        tables: TableCache::new(),
        xid: 0,
        has_begun: false,
    };
    for (name, value) in options {
        let (name, value) = (name.as_str(), value.as_deref());
        match name {
            "include-xids" => plugin.includes_xids = flag(name, value)?,
            "include-timestamp" => plugin.includes_timestamp = flag(name, value)?,
            "force-binary" => plugin.is_binary |= value.is_some() && flag(name, value)?,
            "skip-empty-xacts" => plugin.skips_empty = flag(name, value)?,
            "only-local" => plugin.is_only_local = flag(name, value)?,
            // No change is a copy, or is uncommitted. So these have nothing to choose.
            "include-rewrites" | "stream-changes" => flag(name, value).map(drop)?,
            _ => return Err(unknown(name, value)),
        }
    }
    Ok(Box::new(plugin))
}

struct TestDecoding {
    client: Client,
    includes_xids: bool,
    includes_timestamp: bool,
    is_binary: bool,
    skips_empty: bool,
    is_only_local: bool,
    tables: TableCache<TableText>,
    /// Of the open transaction, or 0.
    xid: u32,
    /// Its BEGIN was written.
    has_begun: bool,
}

impl Plugin for TestDecoding {
    fn is_binary(&self) -> bool {
        self.is_binary
    }

    fn publications(&self) -> Option<&[String]> {
        None
    }

    fn wants_origin(&self, _: u32) -> bool {
        !self.is_only_local
    }

    fn encode(&mut self, event: &Event, out: &mut Vec<Output>) -> Result<()> {
        match event {
            Event::Begin(commit) => {
                self.xid = commit.xid();
                if !self.skips_empty {
                    self.begin(commit.first_lsn, out);
                }
            }
            Event::Truncate { lsn, tables, cascade, restart_identity } => {
                self.begin(Lsn(0), out);
                let names: Vec<String> = tables.iter().map(|table| table_name(table)).collect();
                let flags = match (*restart_identity, *cascade) {
                    (true, true) => "restart_seqs cascade",
                    (true, false) => "restart_seqs",
                    (false, true) => "cascade",
                    (false, false) => "(no-flags)",
                };
                let data = format!("table {}: TRUNCATE: {flags}", names.join(", ")).into_bytes();
                out.push(Output { lsn: *lsn, xid: self.xid, data });
            }
            Event::Row { lsn, table, change, cause } => {
                self.begin(Lsn(0), out);
                let text = self.tables.get(table, || Ok(TableText::new(table, &self.client)))?;
                let data = text.change(change, text.identity.for_cause(*cause));
                out.push(Output { lsn: *lsn, xid: self.xid, data });
            }
            // As in PostgreSQL 15, a message does not bring about a postponed BEGIN.
            Event::Message { lsn, message } => {
                out.push(Output { lsn: *lsn, xid: self.xid, data: message_line(message) });
            }
            Event::Commit(commit) => self.commit(commit, out),
            Event::Resolved(_) => {}
        }
        Ok(())
    }
}

impl TestDecoding {
    fn begin(&mut self, lsn: Lsn, out: &mut Vec<Output>) {
        if !std::mem::replace(&mut self.has_begun, true) {
            out.push(Output { lsn, xid: self.xid, data: self.with_xid("BEGIN").into_bytes() });
        }
    }

    fn commit(&mut self, commit: &Commit, out: &mut Vec<Output>) {
        if std::mem::take(&mut self.has_begun) {
            let mut line = self.with_xid("COMMIT");
            if self.includes_timestamp {
                line = format!("{line} (at {})", commit_time(commit, &self.client.format));
            }
            out.push(Output { lsn: commit.end_lsn, xid: self.xid, data: line.into_bytes() });
        }
        self.xid = 0;
    }

    fn with_xid(&self, word: &str) -> String {
        if self.includes_xids { format!("{word} {}", self.xid) } else { word.to_owned() }
    }
}

fn table_name(table: &Table) -> String {
    qualified(table.schema(), &table.descriptor.name)
}

fn message_line(message: &Message) -> Vec<u8> {
    let Message { is_transactional, prefix, content } = message;
    let (digit, size) = (u8::from(*is_transactional), content.len());
    let head = format!("message: transactional: {digit} prefix: {prefix}, sz: {size} content:");
    [head.as_bytes(), content.as_slice()].concat()
}

/// What the lines of one table have in common.
struct TableText {
    /// `table public.t: `
    head: String,
    columns: Vec<Column>,
    identity: Identity,
    formatter: Formatter,
}

struct Column {
    ordinal: usize,
    ty: Type,
    literal: Literal,
    /// ` id[integer]:`
    label: String,
}

impl TableText {
    fn new(table: &Table, client: &Client) -> TableText {
        let formatter = Formatter::new(table, client);
        let columns = visible_columns(&table.descriptor).map(|(ordinal, column)| {
            let ty = system_views::type_name_with(&formatter.names, table.catalog.type_oid(column.ty), None);
            let label = format!(" {}[{ty}]:", quote_identifier(&column.name));
            Column { ordinal, ty: column.ty.ty, literal: Literal::of(column.ty), label }
        });
        let columns = columns.collect();
        let head = format!("table {}: ", table_name(table));
        TableText { head, columns, identity: Identity::of(&table.descriptor), formatter }
    }

    fn change(&self, change: &RowChange, identity: &Identity) -> Vec<u8> {
        let mut line = Vec::with_capacity(256);
        line.extend_from_slice(self.head.as_bytes());
        match change {
            RowChange::Insert(new) => {
                line.extend_from_slice(b"INSERT:");
                self.new_row(new, &mut line);
            }
            RowChange::Update { old, new } => {
                line.extend_from_slice(b"UPDATE:");
                if identity.shows_old_row(old, new) {
                    line.extend_from_slice(b" old-key:");
                    self.old_row(old, identity, &mut line);
                    line.extend_from_slice(b" new-tuple:");
                }
                self.new_row(new, &mut line);
            }
            RowChange::Delete(_) if identity.is_nothing() => {
                line.extend_from_slice(b"DELETE: (no-tuple-data)")
            }
            RowChange::Delete(old) => {
                line.extend_from_slice(b"DELETE:");
                self.old_row(old, identity, &mut line);
            }
        }
        line
    }

    fn new_row(&self, row: &[Datum], line: &mut Vec<u8>) {
        for column in &self.columns {
            self.value(column, &row[column.ordinal], line);
        }
    }

    fn old_row(&self, row: &[Datum], identity: &Identity, line: &mut Vec<u8>) {
        for column in &self.columns {
            if identity.contains(column.ordinal) && !row[column.ordinal].is_null() {
                self.value(column, &row[column.ordinal], line);
            }
        }
    }

    fn value(&self, column: &Column, value: &Datum, line: &mut Vec<u8>) {
        line.extend_from_slice(column.label.as_bytes());
        match (column.literal, value) {
            (_, Datum::Null) => line.extend_from_slice(b"null"),
            (Literal::Boolean, Datum::Bool(true)) => line.extend_from_slice(b"true"),
            (Literal::Boolean, _) => line.extend_from_slice(b"false"),
            (Literal::Number, _) => self.formatter.write(value, column.ty, line),
            (Literal::Bits | Literal::Bytes | Literal::Text, _) => {
                if column.literal == Literal::Bits {
                    line.push(b'B');
                }
                line.push(b'\'');
                let start = line.len();
                self.formatter.write(value, column.ty, line);
                double_quotes(line, start);
                line.push(b'\'');
            }
        }
    }
}

/// Doubles each `'` from this position on.
fn double_quotes(line: &mut Vec<u8>, start: usize) {
    if line[start..].contains(&b'\'') {
        for byte in line.split_off(start) {
            line.push(byte);
            if byte == b'\'' {
                line.push(byte);
            }
        }
    }
}
