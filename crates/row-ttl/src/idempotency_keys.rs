//! [`KeyEntries`]: the search and the deletion for the schedule of a database, whose rows are its idempotency keys.
//!
//! They belong to no table, have no triggers and never change. So they are deleted below SQL, and without locks.

use std::collections::BTreeMap;

use base::{Key, Span, Timestamp};
use bytes::Bytes;
use catalog::idempotency::{self, Entry, Scope};
use catalog::{DescriptorId, keys};
use jobs::Saver;
use proto::ScanRows;
use txn::{ScanOptions, Transaction};

use crate::Service;
use crate::plan::Position;

base::threshold! {
    /// The idempotency keys that are read at once to find the expired ones, and so the most that one transaction
    /// deletes.
    PAGE_ROWS: u64 = 500, Count "sql.expired_idempotency_keys", drawn 2..=16;
}

/// The entries of the idempotency keys of one database.
#[derive(Clone, Copy)]
pub struct KeyEntries {
    storage: u32,
}

/// The result of one read.
pub struct EntryPage {
    /// The keys of the entries, and when each expires.
    pub entries: Vec<(Key, Timestamp)>,
    pub next: Position,
}

impl KeyEntries {
    /// `None` unless the owner of a schedule is a database.
    pub async fn of(service: &Service, owner: DescriptorId) -> jobs::Result<Option<KeyEntries>> {
        let catalog = service.catalog().await?;
        Ok(catalog.database_by_id(owner).map(|database| KeyEntries { storage: database.large_objects }))
    }

    /// Reads the next page, at a timestamp of its own. `None` at the end.
    pub async fn read(self, service: &Service, position: &Position) -> jobs::Result<Option<EntryPage>> {
        let all = idempotency::entries(self.storage);
        let left: Span = match position {
            Position::Within { left, .. } if all.contains_span(left) => left.clone(),
            Position::Start | Position::Within { .. } => all.clone(),
            Position::End => return Ok(None),
        };
        let now = service.now().await?;
        let mut txn = service.node.coordinator.read_at(now).await?;
        let options = ScanOptions { first_rows: PAGE_ROWS.get(), untracked: true, ..ScanOptions::default() };
        let mut scan = txn.scan(left, options);
        let mut entries = Vec::new();
        if let Some(ScanRows::Raw(rows)) = scan.next_page(&mut txn).await? {
            for (key, value) in rows {
                entries.push((key, Entry::decode(&value)?.expires));
            }
        }
        let within = |left: &Span| Position::Within { start: all.start.clone(), left: left.clone() };
        Ok(Some(EntryPage { entries, next: scan.remaining().map_or(Position::End, within) }))
    }

    /// Deletes those of the entries that have expired by the cutoff, and saves the checkpoint in the same transaction.
    pub async fn delete(
        self,
        service: &Service,
        found: Vec<Key>,
        cutoff: Timestamp,
        (saver, checkpoint): (Saver, Bytes),
    ) -> jobs::Result<()> {
        let context = (self, found, cutoff, saver, checkpoint);
        let jobs = &service.node.durable_jobs;
        let deleting = jobs.transact(&context, |txn, (entries, found, cutoff, saver, checkpoint)| {
            Box::pin(async move {
                exec::standby::require_primary(txn).await?;
                entries.delete_in(txn, found, *cutoff).await?;
                saver.save_in(txn, checkpoint.clone()).await
            })
        });
        Ok(deleting.await?)
    }

    async fn delete_in(self, txn: &mut Transaction, found: &[Key], cutoff: Timestamp) -> txn::Result<()> {
        let mut horizons = BTreeMap::<Scope, u64>::new();
        // L1: after an attempt with an unknown outcome, a key may have a new entry.
        let values = txn.get(found, None).await?;
        for (key, value) in found.iter().zip(values) {
            let entry = value.map(|bytes| Entry::decode(&bytes)).transpose().map_err(txn::Error::User)?;
            let Some(entry) = entry.filter(|entry| entry.expires <= cutoff) else { continue };
            txn.delete(key.clone())?;
            if let Some(time) = entry.time {
                let horizon = horizons.entry(Scope::of_entry(key).map_err(txn::Error::User)?).or_default();
                *horizon = time.wall.max(*horizon);
            }
        }
        // G9: whoever misses one of these entries finds the horizon at or above the time in its key.
        for (scope, time) in horizons {
            let key = scope.horizon(self.storage);
            let stored = txn.get(std::slice::from_ref(&key), None).await?.pop().flatten();
            let stored =
                stored.map(|bytes| keys::decode_u64(&bytes)).transpose().map_err(txn::Error::User)?;
            if stored < Some(time) {
                txn.put(key, keys::encode_u64(time).into())?;
            }
        }
        Ok(())
    }
}
