//! The plugin `wal2json`: changes as JSON, in its two formats.

mod format_1;
mod format_2;
mod json;
mod options;
mod table;

use change_streams::{Commit, Event, Lsn, Message, RowChange};
use datum::Result;

use self::json::Json;
use self::options::{Format, Options};
use self::table::TableJson;
use super::cache::TableCache;
use super::change::Identity;
use super::values::commit_time;
use super::{Client, Output, Plugin};

pub(super) fn open(options: &[(String, Option<String>)], client: Client) -> Result<Box<dyn Plugin>> {
    let options = Options::parse(options)?;
    let writer: Box<dyn Writer> = match options.format {
        Format::One => Box::new(format_1::TransactionWriter::new(&options)),
        Format::Two => Box::new(format_2::ChangeWriter),
    };
    Ok(Box::new(Wal2Json { options, client, tables: TableCache::new(), writer, txn: None }))
}

/// Chooses the events, and hands them to the writer of its format.
struct Wal2Json {
    options: Options,
    client: Client,
    /// `None` for a table that the options leave out.
    tables: TableCache<Option<TableJson>>,
    writer: Box<dyn Writer>,
    txn: Option<Transaction>,
}

/// The open transaction.
struct Transaction {
    commit: Commit,
    /// The text of its time, if that is shown.
    time: Option<String>,
}

/// What a format writes.
#[derive(Clone, Copy)]
enum Item<'a> {
    Begin(&'a Commit),
    Truncate(&'a TableJson),
    Row(&'a TableJson, &'a RowChange, &'a Identity),
    Message(&'a Message),
    Commit(&'a Commit),
}

/// A format.
trait Writer: Send {
    /// Returns an output if the item completes one. Only a message can be outside of a transaction.
    fn write(
        &mut self,
        item: Item<'_>,
        lsn: Lsn,
        txn: Option<&Transaction>,
        options: &Options,
    ) -> Result<Option<Vec<u8>>>;
}

impl Plugin for Wal2Json {
    fn is_binary(&self) -> bool {
        false
    }

    fn publications(&self) -> Option<&[String]> {
        None
    }

    fn wants_origin(&self, origin: u32) -> bool {
        !self.options.filtered_origins.contains(&origin)
    }

    fn encode(&mut self, event: &Event, out: &mut Vec<Output>) -> Result<()> {
        let (options, client) = (&self.options, &self.client);
        if let Event::Begin(commit) = event {
            let time = options.includes.timestamp.then(|| commit_time(commit, &client.format));
            self.txn = Some(Transaction { commit: *commit, time });
        }
        let (writer, txn) = (&mut self.writer, self.txn.as_ref());
        let xid = txn.map_or(0, |txn| txn.commit.xid());
        let mut write = |item: Item<'_>, lsn: Lsn| -> Result<()> {
            out.extend(writer.write(item, lsn, txn, options)?.map(|data| Output { lsn, xid, data }));
            Ok(())
        };
        match event {
            Event::Begin(commit) => write(Item::Begin(commit), commit.first_lsn)?,
            Event::Truncate { lsn, tables, .. } if options.sends_truncate => {
                for table in tables {
                    if let Some(json) =
                        self.tables.get(table, || Ok(TableJson::new(table, options, client)))?
                    {
                        write(Item::Truncate(json), *lsn)?;
                    }
                }
            }
            Event::Row { lsn, table, change, cause } if options.actions.of(change, *cause).is_some() => {
                if let Some(json) = self.tables.get(table, || Ok(TableJson::new(table, options, client)))? {
                    let identity = json.identity.for_cause(*cause);
                    // wal2json leaves out what it cannot name.
                    if matches!(change, RowChange::Insert(_)) || !identity.is_nothing() {
                        write(Item::Row(json, change, identity), *lsn)?;
                    }
                }
            }
            Event::Message { lsn, message } if options.wants_message(&message.prefix) => {
                write(Item::Message(message), *lsn)?;
            }
            Event::Commit(commit) => {
                write(Item::Commit(commit), commit.end_lsn)?;
                self.txn = None;
            }
            Event::Truncate { .. } | Event::Row { .. } | Event::Message { .. } | Event::Resolved(_) => {}
        }
        Ok(())
    }
}

/// The members of a message. As in wal2json, its content ends before a zero byte.
fn write_message(message: &Message, json: &mut Json) {
    let content = message.content.split(|byte| *byte == 0).next().unwrap_or_default();
    json.key("transactional").raw(if message.is_transactional { "true" } else { "false" });
    json.key("prefix").string(&message.prefix);
    json.key("content").string(&String::from_utf8_lossy(content));
}
