//! Claims: a Get that checks unique keys also waits for uncommitted rows with these keys, and locks the absent ones.
//!
//! A new row exists only in the write buffer of its transaction. The lock on its key stands for it until the commit.

use base::{Key, Timestamp};
use bytes::Bytes;
use proto::{
    AnnounceRequest, Grant, KvError, LockOptions, LockPurpose, LockStrength, LockWait, ReadOptions, Response,
    TxnRef,
};
use storage::ReadError;

use super::get::ASCENDING_MIN;
use crate::leaseholder::Core;
use crate::lock_table::LockOutcome;

/// Claims keys whose values at the snapshot are `values`.
///
/// # Errors
/// `Uncertain` if a key has got or lost its row above the snapshot, or a row that was locked has changed.
pub(crate) async fn claim(
    core: &Core,
    read: &ReadOptions,
    lock: LockOptions,
    keys: &[Key],
    values: &[Option<Bytes>],
) -> Result<(), KvError> {
    let txn = core.locker(read)?;
    let claimant = Claimant { core, txn, read, locks_rows: lock.purpose == LockPurpose::ClaimOrLock };
    let takes = lock.purpose != LockPurpose::Await && core.locks.has_room_for_claims(txn.id);
    let grant = core.grant(lock)?;
    let mut waited = false;
    for (key, value) in keys.iter().zip(values) {
        if value.is_some() && claimant.locks_rows {
            let outcome = core.locks.acquire_grant(key, txn, grant, lock.wait).await?;
            waited |= outcome == LockOutcome::Held { waited: true };
        } else if value.is_none() && takes {
            let strength = LockStrength::Update;
            if lock.wait != LockWait::NoWait && core.locks.blocker(txn.id, [(key, strength)]).is_some() {
                // The lock may be that of a row above the snapshot, and then there may be no reason to wait.
                claimant.check_newest(std::slice::from_ref(key), &[None]).await?;
            }
            core.locks.acquire_grant(key, txn, Grant { strength, ..grant }, lock.wait).await?;
        } else {
            core.locks.wait_for_writer(key, txn, lock.wait).await?;
        }
    }
    if lock.purpose == LockPurpose::Await && lock.wait == LockWait::NoWait {
        // A bulk load. It has read with its uncertainty interval, and does not pay for a second look.
        return Ok(());
    }
    claimant.check_newest(keys, values).await?;
    if waited { Err(KvError::Waited { at: core.now()? }) } else { Ok(()) }
}

pub(crate) async fn announce(core: &Core, request: AnnounceRequest) -> Result<Response, KvError> {
    let AnnounceRequest { txn, key, span, lock } = request;
    core.chain.check()?;
    core.check_span([&key], [])?;
    let others = core.locks.announce(&key, &span, &txn, core.grant(lock)?);
    core.still_here(txn.id, &[key]).await?;
    Ok(Response::Announced(others))
}

struct Claimant<'a> {
    core: &'a Core,
    txn: &'a TxnRef,
    read: &'a ReadOptions,
    /// It locks the rows that it finds, and so needs their newest values.
    locks_rows: bool,
}

impl Claimant<'_> {
    /// Checks that the answer holds for the newest versions. Frees the claims of keys that another transaction has
    /// taken: they would be locks on its rows.
    async fn check_newest(&self, keys: &[Key], values: &[Option<Bytes>]) -> Result<(), KvError> {
        let Claimant { core, txn, read, locks_rows } = *self;
        let ahead = core.in_flight.on_keys(keys, Timestamp::MAX);
        let mut reader = core.newest_reader(read, txn.id, keys, ahead).await?;
        let mut newer: Option<(Timestamp, &Key)> = None;
        let (mut intents, mut lost) = (Vec::new(), Vec::new());
        let is_load = keys.len() >= ASCENDING_MIN.get() && keys.is_sorted();
        let vacant = if is_load { reader.count_vacant(keys).map_err(|e| e.into_kv(core.id))? } else { 0 };
        for (key, value) in keys.iter().zip(values).skip(vacant) {
            // Whether another version changes the answer.
            let matters = |other: &Option<Bytes>| locks_rows || value.is_none() || other.is_none();
            let is_taken = match reader.newest(key.as_bytes()) {
                Ok(Some(version)) if version.meta.ts > read.read_ts && matters(&version.value) => {
                    newer = newer.max(Some((version.meta.ts, key)));
                    version.value.is_some()
                }
                Ok(_) => false,
                Err(ReadError::Intents(mut met)) => {
                    met.retain(|(_, intent)| intent.txn.id != txn.id && matters(&intent.value));
                    let is_taken = !met.is_empty();
                    if intents.len() < core.settings.intents_max {
                        intents.extend(
                            met.into_iter().map(|(key, intent)| (key, storage::mvcc::blocker(intent))),
                        );
                    }
                    is_taken
                }
                Err(error) => return Err(error.into_kv(core.id)),
            };
            if is_taken && value.is_none() {
                lost.push(key.clone());
            }
        }
        core.locks.release_keys(txn.id, &lost);
        match newer {
            _ if !intents.is_empty() => Err(KvError::Intents(intents)),
            Some((at, key)) => Err(KvError::Uncertain { key: key.clone(), at }),
            None => Ok(()),
        }
    }
}
