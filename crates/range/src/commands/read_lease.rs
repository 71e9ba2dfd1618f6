//! ReadLease: returns the value of a key, with a promise that it does not change for a while
//! ([`crate::read_leases`]). It counts as a read at a timestamp in the future.

use base::Timestamp;
use proto::{KvError, ReadLease, ReadLeaseRequest, Response};
use storage::ReadError;

use crate::leaseholder::Core;
use crate::read::Extent;
use crate::serving_checker;

pub(crate) async fn execute(core: &Core, request: ReadLeaseRequest) -> Result<Response, KvError> {
    core.chain.check()?;
    let key = std::slice::from_ref(&request.key);
    core.check_span(key, [])?;
    if core.settings.read_lease.is_zero() {
        return Ok(Response::ReadLease(None));
    }
    let now = Timestamp::new(core.clock.physical(), 0);
    // DI2: with a far quorum, the range's own lease ends sooner. A shorter read lease is better than a wait for it.
    let ends = [10_u32, 9, 8, 7, 6].map(|tenths| now.add(core.settings.read_lease * tenths / 10));
    let until = ends.into_iter().find(|end| core.proposer.lease_covers(*end)).unwrap_or(ends[0]);
    // T7: if this node alone elects the leader, it may be the next leader after a restart. The persisted bound of its
    // clock then keeps writes above `until`.
    let until = core.clock.cover(until);
    if !core.read_leases.grant(&request, until) {
        return Ok(Response::ReadLease(None));
    }
    core.wait_settled(core.in_flight.on_keys(key, until)).await?;
    let snapshot = core.engine.snapshot().map_err(|e| e.into_kv(core.id))?;
    if core.check_lease(until).await.is_err() {
        core.chain.check()?;
        return Ok(Response::ReadLease(None));
    }
    serving_checker::leases(core.id, &core.chain, until);
    core.settle_span(Extent::Keys(key)).await?;
    let lease = match core.reader(snapshot).newest(request.key.as_bytes()) {
        Ok(None) => Some(ReadLease { value: None, since: Timestamp::ZERO, until }),
        Ok(Some(version)) if version.meta.ts <= until => {
            Some(ReadLease { value: version.value, since: version.meta.ts, until })
        }
        Ok(Some(_)) | Err(ReadError::Intents(_)) => None,
        Err(e) => return Err(e.into_kv(core.id)),
    };
    Ok(Response::ReadLease(lease))
}
