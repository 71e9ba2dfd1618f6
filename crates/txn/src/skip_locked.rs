//! SKIP LOCKED: locks the rows that are free and have not changed since they were read.
//!
//! SKIP LOCKED returns some of the rows, not all of them. So rows that were read and left out do not go into the read
//! set; otherwise all workers of a queue would conflict with each other. A row that has changed since it was read is
//! left out like a locked one: it was locked a moment ago.

use base::{Key, Timestamp};
use bytes::Bytes;
use proto::{
    GetRequest, LockFreeRequest, LockOptions, LockStrength, LockWait, ReadOptions, Request, Response,
};

use crate::buffer::OwnWrites;
use crate::error::Error;
use crate::read::{GetOptions, Tries, unexpected};
use crate::transaction::Transaction;

base::threshold! {
    /// The most rows that one request of SKIP LOCKED skips.
    pub SKIPPED_MAX: usize = 256, Count "locks.skipped_rows", drawn 1..=8;
}

impl Transaction {
    /// Locks those of these rows that no other transaction has locked, or has changed since `as_of`, when they were
    /// read ([`GetOptions::untracked`]). Returns which ones; these go into the read set.
    ///
    /// It locks at most `wanted` rows, the first ones that are free. It may stop early: the result is for the first keys
    /// only, at least one.
    ///
    /// # Errors
    /// As [`Transaction::get`], but never because another transaction holds a row.
    pub async fn lock_unchanged(
        &mut self,
        keys: &[Key],
        strength: LockStrength,
        as_of: Timestamp,
        wanted: usize,
    ) -> Result<Vec<bool>, Error> {
        let upto = self.buffer.read_sequence(OwnWrites::default());
        let mut kept = Vec::with_capacity(keys.len());
        let mut ask = Vec::with_capacity(keys.len());
        for (i, key) in keys.iter().enumerate() {
            // A row that this transaction has written belongs to it already. The leaseholder does not count it, so a
            // list with such rows must not be longer than wanted.
            // A deferred update has taken no lock, and a scan of an index alone has not settled its row.
            let own = self.buffer.get(key, upto)?.filter(|_| !self.deferred.contains(key));
            if i >= wanted && (own.is_some() || ask.len() < i) {
                break;
            }
            let is_own_row = matches!(own, Some(Some(_)));
            kept.push(is_own_row && (strength != LockStrength::Update || self.strengthen_lock(key).await?));
            if own.is_none() {
                ask.push(i);
            }
        }
        if ask.is_empty() {
            return Ok(kept);
        }
        let asked: Vec<Key> = ask.iter().map(|&i| keys[i].clone()).collect();
        self.note_locks(asked.iter().cloned()).await;
        let mut locked: Vec<(usize, Bytes)> = Vec::with_capacity(ask.len());
        match self.try_lock(&asked, strength, as_of, wanted).await {
            Ok(found) => {
                kept.truncate(ask.get(found.len()).copied().unwrap_or(kept.len()));
                locked.extend(ask.into_iter().zip(found).filter_map(|(i, value)| Some((i, value?))));
            }
            // Another transaction that this one must not wait for is writing one of the rows. Try them one by one.
            Err(Error::Conflict { .. }) => {
                kept.truncate(wanted);
                for (i, key) in ask.into_iter().zip(&asked).take(wanted) {
                    match self.try_lock(std::slice::from_ref(key), strength, as_of, 1).await {
                        Ok(found) => locked.extend(found.into_iter().flatten().map(|value| (i, value))),
                        Err(Error::Conflict { .. }) => {}
                        Err(error) => return Err(error),
                    }
                }
            }
            Err(error) => return Err(error),
        }
        // The snapshot may have moved since. Read the locked rows at the new one too, so that no write can be
        // accepted below it.
        if self.read_ts().is_some_and(|read_ts| read_ts > as_of) && !locked.is_empty() {
            let again: Vec<Key> = locked.iter().map(|(i, _)| keys[*i].clone()).collect();
            let options = GetOptions { untracked: true, ..GetOptions::default() };
            let now = self.get_unboxed(&again, options).await?;
            let mut now = now.into_iter();
            locked.retain(|(_, value)| now.next().flatten().as_ref() == Some(value));
        }
        for (i, _) in locked {
            self.track_locked(&keys[i], strength);
            kept[i] = true;
        }
        if self.reads_kept_snapshot() && strength != LockStrength::KeyShare {
            let skipped: Vec<Key> = keys
                .iter()
                .zip(&kept)
                .filter(|(_, is_kept)| !**is_kept)
                .map(|(key, _)| key.clone())
                .collect();
            self.require_snapshot_versions(&skipped).await?;
        }
        Ok(kept)
    }

    /// An UPDATE that keeps the keys of a row has left it open to FOR KEY SHARE. Returns `false` if it is held so.
    async fn strengthen_lock(&mut self, key: &Key) -> Result<bool, Error> {
        let lock =
            LockOptions::new(LockStrength::Update, LockWait::NoWait).with_purpose(proto::LockPurpose::Hold);
        match self.get(std::slice::from_ref(key), Some(lock)).await {
            Err(Error::Locked { .. }) => Ok(false),
            locked => locked.map(|_| true),
        }
    }

    async fn try_lock(
        &mut self,
        keys: &[Key],
        strength: LockStrength,
        as_of: Timestamp,
        wanted: usize,
    ) -> Result<Vec<Option<Bytes>>, Error> {
        let lock =
            Some(self.stated(
                LockOptions::new(strength, LockWait::SkipLocked).with_purpose(proto::LockPurpose::Hold),
            ));
        let read = ReadOptions {
            txn: Some(self.txn.clone()),
            read_ts: as_of,
            uncertainty_limit: as_of,
            lock,
            stale_ok: false,
            turn: None,
            begun: None,
            marks: None,
        };
        let mut tries = Tries::start();
        loop {
            let get = GetRequest { keys: keys.to_vec(), read: read.clone() };
            let (request, least) = match u32::try_from(wanted) {
                Ok(count) if wanted < keys.len() => {
                    (Request::LockFree(LockFreeRequest { get, wanted: count }), 1)
                }
                _ => (Request::Get(get), keys.len()),
            };
            let mut answer = self.coordinator.send(request.clone()).await;
            if let Err(refusal @ proto::KvError::TooLarge { .. }) = answer {
                answer = self.read_in_parts(request, refusal).await;
            }
            match answer {
                Ok(Response::Get(found)) if (least..=keys.len()).contains(&found.len()) => return Ok(found),
                Ok(_) => return Err(unexpected("get")),
                Err(error) => self.absorb(error, as_of, &mut tries).await?,
            }
        }
    }
}
