//! Format 2 of wal2json: an object for each change, with an object for each column.
//!
//! ```text
//!   {"action":"B"}   {"action":"I","table":"t","columns":[{"name":"a","value":1}]}   {"action":"C"}
//! ```

use change_streams::{Lsn, RowChange};
use datum::Result;

use super::json::Json;
use super::options::{Includes, Options};
use super::table::{Column, TableJson};
use super::{Item, Transaction, Writer, write_message};
use crate::plugins::change::Identity;

pub(super) struct ChangeWriter;

impl Writer for ChangeWriter {
    fn write(
        &mut self,
        item: Item<'_>,
        lsn: Lsn,
        txn: Option<&Transaction>,
        options: &Options,
    ) -> Result<Option<Vec<u8>>> {
        let includes = &options.includes;
        let action = match item {
            Item::Begin(_) | Item::Commit(_) if !includes.transaction => return Ok(None),
            Item::Begin(_) => "B",
            Item::Truncate(_) => "T",
            Item::Row(_, RowChange::Insert(_), _) => "I",
            Item::Row(_, RowChange::Update { .. }, _) => "U",
            Item::Row(_, RowChange::Delete(_), _) => "D",
            Item::Message(_) => "M",
            Item::Commit(_) => "C",
        };
        let mut json = Json::new(false);
        json.bytes.reserve(256);
        json.open_object();
        json.key("action").string(action);
        write_transaction(txn, includes, &mut json);
        match item {
            _ if !includes.lsn => {}
            Item::Begin(commit) | Item::Commit(commit) => {
                json.key("lsn").string(&commit.commit_lsn.to_string());
                json.key("nextlsn").string(&commit.end_lsn.to_string());
            }
            _ => json.key("lsn").string(&lsn.to_string()),
        }
        match item {
            Item::Begin(_) | Item::Commit(_) => {}
            Item::Truncate(table) => table.write_name(&mut json),
            Item::Row(table, change, identity) => write_change(table, change, identity, includes, &mut json),
            Item::Message(message) => write_message(message, &mut json),
        }
        json.close_object();
        Ok(Some(json.take()))
    }
}

/// Outside of a transaction these members are null.
fn write_transaction(txn: Option<&Transaction>, includes: &Includes, json: &mut Json) {
    if includes.xids {
        json.key("xid").raw(&txn.map_or_else(|| "null".to_owned(), |txn| txn.commit.xid().to_string()));
    }
    if includes.timestamp {
        match txn.and_then(|txn| txn.time.as_deref()) {
            Some(time) => json.key("timestamp").string(time),
            None => json.key("timestamp").raw("null"),
        }
    }
    if includes.origin {
        let origin = txn.map(|txn| txn.commit.origin.unwrap_or(0).to_string());
        json.key("origin").raw(origin.as_deref().unwrap_or("null"));
    }
}

fn write_change(
    table: &TableJson,
    change: &RowChange,
    identity: &Identity,
    includes: &Includes,
    json: &mut Json,
) {
    table.write_name(json);
    if let RowChange::Insert(new) | RowChange::Update { new, .. } = change {
        json.key("columns").array(&table.columns, |json, column| {
            open_column(column, includes, json);
            table.write_value(column, new, json.key("value"));
            if includes.not_null {
                json.key("optional").raw(column.optional);
            }
            if includes.column_positions {
                json.key("position").raw(&column.position);
            }
            if includes.default {
                json.key("default").raw(&column.default);
            }
            json.close_object();
        });
    }
    if let RowChange::Delete(old) | RowChange::Update { old, .. } = change {
        let columns = table.columns.iter().filter(|column| identity.contains(column.ordinal));
        json.key("identity").array(columns, |json, column| {
            open_column(column, includes, json);
            table.write_value(column, old, json.key("value"));
            json.close_object();
        });
    }
    if includes.pk {
        json.key("pk").array(table.primary_key(), |json, column| {
            open_column(column, includes, json);
            json.close_object();
        });
    }
}

fn open_column(column: &Column, includes: &Includes, json: &mut Json) {
    json.open_object();
    json.key("name").raw(&column.name);
    if includes.types {
        json.key("type").raw(&column.type_name);
    }
    if includes.type_oids {
        json.key("typeoid").raw(&column.type_oid);
    }
}
