//! Output plugins: they turn the events of a change stream into the bytes that PostgreSQL's consumers expect.
//! docs/reference/output-plugins.md has their options.
//!
//! A plugin does no I/O, and knows only the catalog that comes with each table (N4). It serves one connection, or one
//! call of a function, and begins between two transactions.

mod cache;
mod change;
mod options;
mod pgoutput;
mod test_decoding;
mod values;
mod wal2json;

use std::sync::Arc;

use change_streams::{Event, Lsn};
use datum::charset::Encoding;
use datum::error::sqlstate::UNDEFINED_FILE;
use datum::{Error, FormatSettings, Result};

/// One XLogData, or one row of the SQL functions.
pub(crate) struct Output {
    /// As PostgreSQL sends it. It is 0 for one that only prepares the next output of the same event, such as a
    /// Relation. The SQL functions show the position of that next one instead.
    pub lsn: Lsn,
    /// 0 outside of a transaction.
    pub xid: u32,
    pub data: Vec<u8>,
}

/// An output format, with the options of one consumer.
pub(crate) trait Plugin: Send {
    /// If so, only the functions for binary changes may return its output.
    fn is_binary(&self) -> bool;

    /// The publications that it sends. `None`: all tables.
    fn publications(&self) -> Option<&[String]>;

    /// Whether it wants the transactions that the subscription with this id has applied.
    fn wants_origin(&self, origin: u32) -> bool;

    /// Appends the outputs of an event, if it has any. It gets all wanted events, and none after an error.
    fn encode(&mut self, event: &Event, out: &mut Vec<Output>) -> Result<()>;
}

/// The settings of the consumer's session that the output depends on.
pub(crate) struct Client {
    pub format: Arc<FormatSettings>,
    /// The text of the setting. It decides which names of types and objects have a schema. pg_recvlogical and
    /// PostgreSQL's subscriber empty it, and the latter cannot read a `regclass` without one.
    pub search_path: String,
    /// What `$user` means in it.
    pub user: String,
    /// client_encoding, if it is [converting](Encoding::converting). Only pgoutput converts its output.
    pub encoding: Option<&'static Encoding>,
}

type Opener = fn(&[(String, Option<String>)], Client) -> Result<Box<dyn Plugin>>;

/// 58P01 if there is no such plugin.
pub(crate) fn check_name(name: &str) -> Result<()> {
    opener(name).map(drop)
}

/// A plugin with these options.
pub(crate) fn open(
    name: &str,
    options: &[(String, Option<String>)],
    client: Client,
) -> Result<Box<dyn Plugin>> {
    opener(name)?(options, client)
}

fn opener(name: &str) -> Result<Opener> {
    match name {
        "pgoutput" => Ok(pgoutput::open),
        "test_decoding" => Ok(test_decoding::open),
        "wal2json" => Ok(wal2json::open),
        _ => {
            let message = format!("could not access file \"{name}\": No such file or directory");
            Err(Error::new(UNDEFINED_FILE, message)
                .hint("The output plugins are pgoutput, test_decoding and wal2json."))
        }
    }
}
