//! The usual Get and a short Scan as plain calls: nothing to wait for, no intent and no uncertain version.
//!
//! They have the steps of [`Core::read_view`] and [`Core::lock_rows`] in their order. A Get of one key asks the cache of
//! newest versions before it takes a snapshot, and only such a Get may lock. All other cases, and all errors, are left to
//! [`super::get`] and [`super::scan`].
//!
//! A call that gives up may have moved the clock and the timestamp cache, as the same request will. It leaves a lock only
//! if the row or the range has changed during the call. The Get then finds its own lock, as it does after a lost answer.

use std::sync::Arc;

use base::{GroupId, Key, Timestamp};
use bytes::Bytes;
use proto::{
    GetRequest, LocalRead, LockOptions, LockWait, ReadOptions, Request, Response, ScanRequest, WouldWait,
};
use storage::mvcc::Decided;
use storage::{Engine, ReadAt, Reader};

use super::scan::Source;
use crate::leaseholder::Core;
use crate::read::{Extent, ReadSpec, read_at};
use crate::serving_checker;
use crate::settings::Settings;

pub(crate) fn execute(core: &Arc<Core>, request: &Request) -> LocalRead {
    let (extent, read) = match request {
        Request::Get(GetRequest { keys, read }) => match keys.as_slice() {
            [key] => return Ok(Response::Get(vec![one_key(core, key, read)?])),
            keys => (Extent::Keys(keys), read),
        },
        Request::Scan(ScanRequest { span, read, .. }) => (Extent::Spans(std::slice::from_ref(span)), read),
        _ => return Err(WouldWait),
    };
    require(read.is_passive())?;
    let mut at = read_at(read);
    let spec = ReadSpec {
        extent,
        read_ts: at.read_ts,
        limit: at.uncertainty_limit,
        owner: at.own,
        oldest_ts: at.read_ts,
    };
    begin(core, &spec)?;
    let snapshot = core.engine.snapshot().map_err(|_| WouldWait)?;
    may_serve(core, extent, at.read_ts)?;
    core.finish_read(&spec)?;
    core.narrow(&mut at, read);
    let source = Source { reader: core.reader(snapshot), leaseholder: Some(core.clone()) };
    rows(source, request, &at, &core.settings, core.id)
}

/// The answer to a Get or a short Scan without a lock, from a snapshot that may serve it.
pub(crate) fn rows(
    source: Source,
    request: &Request,
    at: &ReadAt,
    settings: &Settings,
    group: GroupId,
) -> LocalRead {
    match request {
        Request::Get(get) => {
            Ok(Response::Get(super::get::answer(source.reader, &get.keys, at, settings, group)?))
        }
        Request::Scan(scan) => {
            let answer = super::scan::short_answer(&source, scan, *at, settings, group)?;
            answer.map(Response::Scan).ok_or(WouldWait)
        }
        _ => Err(WouldWait),
    }
}

pub(crate) fn one_key(core: &Core, key: &Key, read: &ReadOptions) -> Result<Option<Bytes>, WouldWait> {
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
    begin(core, &spec)?;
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
fn newest_value(core: &Core, key: &Key, read_ts: Timestamp) -> Result<Option<Bytes>, WouldWait> {
    let value = unchanged_value(&*core.engine, &core.decided, key, read_ts)?;
    may_serve(core, Extent::Keys(std::slice::from_ref(key)), read_ts)?;
    Ok(value)
}

/// The newest value of a key in the engine, if it is also the value at `read_ts`.
pub(crate) fn unchanged_value(
    engine: &dyn Engine,
    decided: &Arc<Decided>,
    key: &Key,
    read_ts: Timestamp,
) -> Result<Option<Bytes>, WouldWait> {
    let newest = match engine.cached_version(key.as_bytes()).map_err(|_| WouldWait)? {
        Some(newest) => newest,
        None => {
            let reader = Reader::new(engine.snapshot().map_err(|_| WouldWait)?);
            reader.with_decided(decided.clone()).newest(key.as_bytes()).map_err(|_| WouldWait)?
        }
    };
    require(newest.as_ref().is_none_or(|version| version.meta.ts <= read_ts))?;
    Ok(newest.and_then(|version| version.value))
}

/// The steps before the read.
fn begin(core: &Core, spec: &ReadSpec<'_>) -> Result<(), WouldWait> {
    core.chain.check()?;
    core.update_clock(spec.read_ts)?;
    require(core.begin_read(spec)?.is_empty())
}

/// T7a: call it only after the value was read, or the snapshot was taken.
fn may_serve(core: &Core, extent: Extent<'_>, read_ts: Timestamp) -> Result<(), WouldWait> {
    require(core.proposer.lease_covers(read_ts))?;
    core.chain.check()?;
    serving_checker::serves(core.id, &core.chain, read_ts);
    require(core.pending_split(extent)?.is_none())
}

fn require(condition: bool) -> Result<(), WouldWait> {
    if condition { Ok(()) } else { Err(WouldWait) }
}
