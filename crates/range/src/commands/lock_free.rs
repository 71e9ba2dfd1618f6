//! LockFree: locks the first rows of a list that are free and unchanged (SKIP LOCKED with a limit).

use proto::{GetRequest, KvError, LockFreeRequest, Response};

use super::get;
use crate::leaseholder::Core;

pub(crate) async fn execute(core: &Core, request: LockFreeRequest) -> Result<Response, KvError> {
    let LockFreeRequest { get: GetRequest { keys, read }, wanted } = request;
    core.check_span(keys.first(), [])?;
    let here = keys.iter().take_while(|key| core.check_span([*key], []).is_ok()).count();
    let (mut rest, mut missing) = (&keys[..here], wanted.max(1) as usize);
    let mut values = Vec::new();
    while missing > 0 && !rest.is_empty() {
        // No more keys than are missing, so that no row is locked in vain.
        let (next, later) = rest.split_at(missing.min(rest.len()));
        match get::execute(core, GetRequest { keys: next.to_vec(), read: read.clone() }).await {
            Ok(Response::Get(found)) => {
                missing -= found.iter().flatten().count();
                values.extend(found);
            }
            // The sender must learn of the locks so far. It gets the error when it asks for the rest.
            _ if !values.is_empty() => break,
            other => return other,
        }
        rest = later;
    }
    Ok(Response::Get(values))
}
