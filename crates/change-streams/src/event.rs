//! [`Event`]: what a reader hands out.

use std::sync::Arc;

use base::{Timestamp, TxnId};
use catalog::streams::Lsn;
use catalog::streams::notes::Message;
use datum::Datum;

use crate::table::Table;

/// The values of all columns of [`Table::descriptor`], hidden and generated ones too.
pub type Row = Vec<Datum>;

/// One step of a stream. Positions never decrease.
///
/// A transaction is `Begin`, its changes and messages, and `Commit`. One that has neither is left out.
#[derive(Clone)]
pub enum Event {
    /// A transaction begins, at [`Commit::first_lsn`].
    Begin(Commit),
    /// These tables were emptied, before the rows that follow.
    Truncate {
        /// Its position.
        lsn: Lsn,
        /// At least one.
        tables: Vec<Arc<Table>>,
        /// CASCADE.
        cascade: bool,
        /// RESTART IDENTITY.
        restart_identity: bool,
    },
    /// A change of one row.
    Row {
        /// Its position.
        lsn: Lsn,
        /// The table that stores the row, so never a partitioned one.
        table: Arc<Table>,
        /// The change.
        change: RowChange,
        /// Whether the application has asked for just this change.
        cause: Cause,
    },
    /// A message. One that is not transactional stands between transactions, and a reader can go on from its position.
    Message {
        /// Its position.
        lsn: Lsn,
        /// The message.
        message: Message,
    },
    /// The transaction ends. A reader can go on from [`Commit::end_lsn`].
    Commit(Commit),
    /// All commits below this boundary were handed out, so all up to [`Lsn::snapshot`] (N3). A reader can go on from it.
    Resolved(Lsn),
}

/// What has happened to a row.
#[derive(Clone, Debug)]
pub enum RowChange {
    /// It is new.
    Insert(Row),
    /// Its values may be the same. Its primary key is, but see [`crate::ReaderOptions::is_for_slot`].
    Update {
        /// Before the change.
        old: Row,
        /// After it.
        new: Row,
    },
    /// It is gone. These were its values.
    Delete(Row),
}

/// Why a row is handed out. A consumer that leaves out deletes or inserts must take both or neither of a pair.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// Statements have made this change.
    Statement,
    /// A delete and an insert stand for an update (N5).
    SplitUpdate,
    /// All old rows are deleted and all new ones inserted, because rows were changed beside a rewrite.
    Rewrite,
}

/// A committed transaction, and its positions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Commit {
    /// Its id.
    pub txn: TxnId,
    /// Its commit timestamp. Others may have the same.
    pub commit_ts: Timestamp,
    /// The position of its first change.
    pub first_lsn: Lsn,
    /// The position of its commit.
    pub commit_lsn: Lsn,
    /// The position after that.
    pub end_lsn: Lsn,
    /// The subscription that has applied it, if it has come from another database.
    pub origin: Option<u32>,
}

impl Commit {
    /// Its number in PostgreSQL's protocols. It is positive as an `integer`, and none of the special ids below 3.
    pub fn xid(&self) -> u32 {
        (self.txn.0 as u32 & (u32::MAX >> 1)).max(3)
    }
}
