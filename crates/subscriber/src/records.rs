//! The stored records of subscriptions, below [`catalog::keys::subscriptions`].
//!
//! ```text
//!   d <subscription>                  its definition
//!   p <subscription>                  its progress
//!   t <subscription> <table>          the state of a table
//!   x <subscription> <table> <n>      the keys that one commit of an unfinished copy has written
//! ```
//! Values have the encoding of the records of jobs, so fields and variants keep their order. Times are microseconds
//! since 2000-01-01 UTC. Reads see all writes of their transaction.

use std::collections::BTreeMap;

use base::encoding::take_u32;
use base::{Key, Span};
use bytes::Bytes;
use catalog::streams::Lsn;
use jobs::{JobId, encode};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use txn::{Error, GetOptions, OwnWrites, Result, ScanOptions, Transaction};

/// What the statements have said. Whether it is enabled is the state of its job.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Subscription {
    pub id: u32,
    pub database: u32,
    pub name: String,
    pub owner: u32,
    /// With its password.
    pub connection: String,
    pub slot: Option<String>,
    pub publications: Vec<String>,
    pub is_binary: bool,
    pub is_streaming: bool,
    pub synchronous_commit: String,
    pub disables_on_error: bool,
    /// The commit of a transaction to leave out, or 0.
    pub skip_lsn: u64,
    pub job: JobId,
    /// See [`Subscription::encode`].
    #[serde(skip)]
    pub newer: NewerOptions,
}

/// The options of PostgreSQL 16 and later.
#[derive(Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct NewerOptions {
    /// `origin = none`
    pub skips_replicated: bool,
    pub failover: bool,
    pub runs_as_owner: bool,
}

impl Subscription {
    /// The newer options follow the other fields only if one of them is set. Records of 0.3.0 lack them.
    pub fn encode(&self) -> Bytes {
        if self.newer == NewerOptions::default() { encode(self) } else { encode(&(self, self.newer)) }
    }

    fn decode(bytes: &[u8]) -> Result<Subscription> {
        match decode::<(Subscription, NewerOptions)>(bytes) {
            Ok((older, newer)) => Ok(Subscription { newer, ..older }),
            Err(_) => decode(bytes),
        }
    }
}

/// What the worker has done.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Progress {
    /// All commits below it are applied (U1).
    pub lsn: u64,
    /// All that the publisher had committed by then is applied.
    pub current_at: i64,
    /// When the publisher has sent the last message, by its clock, and when that had been applied.
    pub last_message: Option<(i64, i64)>,
    pub rows_copied: u64,
    /// The last error, until the worker gets past it.
    pub error: Option<LastError>,
    pub apply_errors: u64,
    pub copy_errors: u64,
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct LastError {
    pub text: String,
    pub at: i64,
    pub step: Step,
}

/// What has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Step {
    /// The copy of a table.
    Copy,
    /// The transaction with this commit.
    Apply(u64),
    /// The publisher, or this cluster.
    Other,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum TableState {
    New,
    /// It has some of its rows.
    Copying,
    /// Its copy has all commits below this position (U4).
    Copied(u64),
}

/// The tables of a subscription, by id. Some may have been dropped.
pub(crate) type Tables = BTreeMap<u32, TableState>;

impl TableState {
    pub fn snapshot(self) -> Option<Lsn> {
        match self {
            TableState::Copied(lsn) => Some(Lsn(lsn)),
            TableState::New | TableState::Copying => None,
        }
    }
}

/// A subscription with all that is stored about it, but the keys of its copies.
pub(crate) struct Stored {
    pub subscription: Subscription,
    pub progress: Progress,
    pub tables: Tables,
}

fn key(kind: u8, ids: &[u32]) -> Key {
    let mut key = catalog::keys::subscriptions().as_bytes().to_vec();
    key.push(kind);
    key.extend(ids.iter().flat_map(|id| id.to_be_bytes()));
    Key::from(key)
}

/// The id at this position in a key.
fn id_in(key: &Key, position: usize) -> Result<u32> {
    let start = catalog::keys::subscriptions().as_bytes().len() + 1 + 4 * position;
    let mut rest = key.as_bytes().get(start..).unwrap_or_default();
    take_u32(&mut rest)
        .map_err(|_| Error::Corrupt("a record of a subscription has an invalid key".to_owned()))
}

fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T> {
    jobs::decode(bytes).map_err(Error::User)
}

async fn get(txn: &mut Transaction, key: Key, untracked: bool) -> Result<Option<Bytes>> {
    let options = GetOptions { own_writes: OwnWrites::All, untracked, ..GetOptions::default() };
    Ok(txn.get_with(&[key], options).await?.pop().flatten())
}

fn scan_options() -> ScanOptions {
    ScanOptions { own_writes: OwnWrites::All, ..ScanOptions::default() }
}

pub(crate) async fn subscription(txn: &mut Transaction, id: u32) -> Result<Option<Subscription>> {
    get(txn, key(b'd', &[id]), false).await?.map(|bytes| Subscription::decode(&bytes)).transpose()
}

pub(crate) async fn subscriptions(txn: &mut Transaction) -> Result<Vec<Subscription>> {
    let stored = txn.scan_all(Span::prefix(key(b'd', &[])), scan_options()).await?;
    stored.iter().map(|(_, bytes)| Subscription::decode(bytes)).collect()
}

/// A statement reads it `untracked`, or each commit of the worker would be a conflict.
pub(crate) async fn progress(txn: &mut Transaction, id: u32, untracked: bool) -> Result<Progress> {
    let found = get(txn, key(b'p', &[id]), untracked).await?.map(|bytes| decode(&bytes)).transpose()?;
    found.ok_or_else(|| Error::Corrupt("a subscription has no record of its progress".to_owned()))
}

pub(crate) async fn tables(txn: &mut Transaction, id: u32) -> Result<Tables> {
    let stored = txn.scan_all(Span::prefix(key(b't', &[id])), scan_options()).await?;
    stored.iter().map(|(key, bytes)| Ok((id_in(key, 1)?, decode(bytes)?))).collect()
}

/// All subscriptions, with one scan that does not go into the read set.
pub(crate) async fn everything(txn: &mut Transaction) -> Result<Vec<Stored>> {
    let (span, options) =
        (Span::new(key(b'd', &[]), key(b'x', &[])), ScanOptions { untracked: true, ..scan_options() });
    let records = txn.scan_all(span, options).await?;
    let (first_progress, first_table) = (key(b'p', &[]), key(b't', &[]));
    let mut all: BTreeMap<u32, Stored> = BTreeMap::new();
    for (key, bytes) in records {
        let id = id_in(&key, 0)?;
        if key < first_progress {
            let subscription = Subscription::decode(&bytes)?;
            all.insert(id, Stored { subscription, progress: Progress::default(), tables: Tables::new() });
        } else if let Some(stored) = all.get_mut(&id) {
            if key < first_table {
                stored.progress = decode(&bytes)?;
            } else {
                stored.tables.insert(id_in(&key, 1)?, decode(&bytes)?);
            }
        }
    }
    Ok(all.into_values().collect())
}

pub(crate) fn put_subscription(txn: &mut Transaction, subscription: &Subscription) -> Result<()> {
    txn.put(key(b'd', &[subscription.id]), subscription.encode())
}

pub(crate) fn put_progress(txn: &mut Transaction, id: u32, progress: &Progress) -> Result<()> {
    txn.put(key(b'p', &[id]), encode(progress))
}

pub(crate) fn put_table(txn: &mut Transaction, id: u32, table: u32, state: TableState) -> Result<()> {
    txn.put(key(b't', &[id, table]), encode(&state))
}

/// Adds an entry to the journal of a copy, or (`None`) removes one. The entries that exist have the numbers from 0.
pub(crate) fn put_journal(
    txn: &mut Transaction,
    id: u32,
    table: u32,
    number: u32,
    entry: Option<Bytes>,
) -> Result<()> {
    match entry {
        Some(entry) => txn.put(key(b'x', &[id, table, number]), entry),
        None => txn.delete(key(b'x', &[id, table, number])),
    }
}

pub(crate) async fn journal_entry(txn: &mut Transaction, id: u32, table: u32, number: u32) -> Result<Bytes> {
    let entry = txn.get(&[key(b'x', &[id, table, number])], None).await?.pop().flatten();
    entry.ok_or_else(|| Error::Corrupt("the journal of a copy lacks an entry".to_owned()))
}

pub(crate) async fn journal_length(txn: &mut Transaction, id: u32, table: u32) -> Result<u32> {
    let options = ScanOptions { reverse: true, row_limit: 1, ..scan_options() };
    let last = txn.scan_all(Span::prefix(key(b'x', &[id, table])), options).await?.pop();
    last.map_or(Ok(0), |(key, _)| id_in(&key, 2).map(|number| number.saturating_add(1)))
}

pub(crate) async fn delete_journal(txn: &mut Transaction, id: u32, table: u32) -> Result<()> {
    let length = journal_length(txn, id, table).await?;
    (0..length).try_for_each(|number| put_journal(txn, id, table, number, None))
}

pub(crate) async fn delete_table(
    txn: &mut Transaction,
    id: u32,
    table: u32,
    state: TableState,
) -> Result<()> {
    if state == TableState::Copying {
        delete_journal(txn, id, table).await?;
    }
    txn.delete(key(b't', &[id, table]))
}

pub(crate) async fn delete_all(txn: &mut Transaction, id: u32) -> Result<()> {
    let all = tables(txn, id).await?;
    for (table, state) in all {
        delete_table(txn, id, table, state).await?;
    }
    txn.delete(key(b'p', &[id]))?;
    txn.delete(key(b'd', &[id]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn subscriptions_keep_their_bytes() {
        let version_6: &[u8] = b"\x01\x02\x03\x01s\x04\x01c\x00\x01\x01p\x00\x01\x03off\x00\x00\x05";
        let mut subscription = Subscription::decode(version_6).unwrap();
        assert_eq!((subscription.name.as_str(), subscription.job), ("s", JobId(5)));
        assert_eq!(subscription.encode().to_vec(), version_6);
        subscription.newer.failover = true;
        let version_7 = [version_6, b"\x00\x01\x00".as_slice()].concat();
        assert_eq!(subscription.encode().to_vec(), version_7);
        assert!(Subscription::decode(&version_7).unwrap().newer.failover);
    }
}
