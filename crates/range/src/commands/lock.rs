//! Lock and Unlock: row locks without a read.

use proto::{
    Decision, KvError, LockRequest, PassLocksRequest, Response, UnlockNumbersRequest, UnlockRequest,
};

use crate::leaseholder::Core;
use crate::planted::{self, Bug};

pub(crate) async fn lock(core: &Core, request: LockRequest) -> Result<Response, KvError> {
    core.chain.check()?;
    core.check_span(&request.keys, [])?;
    let grant = core.grant(request.lock)?;
    for key in &request.keys {
        core.locks.acquire_grant(key, &request.txn, grant, request.lock.wait).await?;
    }
    core.still_here(request.txn.id, &request.keys).await?;
    Ok(Response::Done)
}

pub(crate) fn unlock(core: &Core, request: UnlockRequest) -> Result<Response, KvError> {
    if let Some(commit_ts) = request.committed {
        core.decided.learn_committed(request.txn, commit_ts);
        if planted::on(Bug::TakeStagingForCommitted) {
            core.decided.learn(request.txn, Decision::Committed(commit_ts));
        }
    }
    // The keys only say which ranges are meant. In each of them the transaction releases all of its locks.
    core.locks.release_txn(request.txn);
    Ok(Response::Unlocked { wanted: core.locks.are_wanted(&request.keys) })
}

pub(crate) fn unlock_numbers(core: &Core, request: &UnlockNumbersRequest) -> Result<Response, KvError> {
    core.chain.check()?;
    core.locks.release_numbers(request.txn, &request.keys, request.numbers);
    // A split may have taken some of the locks to another range. The router then asks there.
    core.check_span(&request.keys, [])?;
    Ok(Response::Done)
}

pub(crate) fn pass(core: &Core, request: &PassLocksRequest) -> Result<Response, KvError> {
    core.chain.check()?;
    core.locks.pass(request.from, &request.to);
    // As in `unlock_numbers`.
    core.check_span(&request.keys, [])?;
    Ok(Response::Done)
}
