//! The usual Get as a plain call: one key whose newest version is in the snapshot, and nothing to wait for.
//!
//! It has the steps of [`Core::read_view`] and [`Core::lock_rows`] in their order, but asks the cache of newest versions
//! before it takes a snapshot. All other cases, and all errors, are left to [`super::get`].
//!
//! A call that gives up may have moved the clock and the timestamp cache, as the same Get will. It leaves a lock only if
//! the row or the range has changed during the call. The Get then finds its own lock, as it does after a lost answer.

use base::{Key, Timestamp};
use proto::{LocalRead, LockOptions, LockWait, ReadOptions, WouldWait};

use crate::leaseholder::Core;
use crate::read::{Extent, ReadSpec, read_at};
use crate::serving_checker;

pub(crate) fn execute(core: &Core, key: &Key, read: &ReadOptions) -> LocalRead {
    let is_usual = |lock: LockOptions| !lock.purpose.is_claim() && lock.wait != LockWait::SkipLocked;
    require(read.turn.is_none() && read.lock.is_none_or(is_usual))?;
    let keys = std::slice::from_ref(key);
    let at = read_at(read);
    let spec = ReadSpec {
        extent: Extent::Keys(keys),
        read_ts: at.read_ts,
        // Under its lock the read would wait for any command on the key.
        limit: if read.lock.is_some() { Timestamp::MAX } else { at.uncertainty_limit },
        owner: at.own,
        oldest_ts: at.read_ts,
    };
    core.chain.check()?;
    core.update_clock(at.read_ts)?;
    require(core.begin_read(&spec)?.is_empty())?;
    let value = newest_value(core, key, at.read_ts)?;
    core.finish_read(&spec)?;
    if let Some(lock) = read.lock {
        let txn = core.locker(read)?;
        if value.is_some() {
            require(core.locks.try_acquire(key, txn, core.grant(lock)?)?)?;
            // The last holder may have committed between the read and the lock.
            let is_unchanged = core.in_flight.on_keys(keys, Timestamp::MAX).is_empty()
                && newest_value(core, key, at.read_ts).is_ok();
            if !is_unchanged {
                core.release_moved(txn.id, keys);
                return Err(WouldWait);
            }
        }
    }
    Ok(value)
}

/// The newest value of a key, if it is also the value at `read_ts`, and this incarnation may serve it.
fn newest_value(core: &Core, key: &Key, read_ts: Timestamp) -> LocalRead {
    let newest = match core.engine.cached_version(key.as_bytes()).map_err(|_| WouldWait)? {
        Some(newest) => newest,
        None => {
            let snapshot = core.engine.snapshot().map_err(|_| WouldWait)?;
            core.reader(snapshot).newest(key.as_bytes()).map_err(|_| WouldWait)?
        }
    };
    require(newest.as_ref().is_none_or(|version| version.meta.ts <= read_ts))?;
    // T7a: only after the read.
    require(core.proposer.lease_covers(read_ts))?;
    core.chain.check()?;
    serving_checker::serves(core.id, &core.chain, read_ts);
    require(core.pending_split(Extent::Keys(std::slice::from_ref(key)))?.is_none())?;
    Ok(newest.and_then(|version| version.value))
}

fn require(condition: bool) -> Result<(), WouldWait> {
    if condition { Ok(()) } else { Err(WouldWait) }
}
