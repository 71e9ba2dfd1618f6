//! Reads of a statement that has a [`ScanCounter`]. Only these travel inside of [`Call::Counted`].

use base::NodeId;
use base::version::Version;
use bytes::Bytes;
use proto::wire::message::{decode, encode};
use proto::{BoxFuture, ScanCounter};
use rpc::{CallError, Network};

use super::ask::{Encoded, NoAnswer};
use super::call_service::Handlers;
use super::calls::Call;
use super::decode_reply;

fn may_scan(call: &Call) -> bool {
    matches!(call, Call::Range { .. } | Call::TracedRange { .. } | Call::Batches { .. } | Call::Limited(..))
}

/// Sends a call, and adds the counts of its scans to the current counter. `None` if there is no counter, the call
/// has no scans, or the other node may be too old to count.
pub(super) fn call<'a>(
    network: &'a Network,
    to: NodeId,
    call: &Call,
) -> Option<BoxFuture<'a, Result<Bytes, CallError>>> {
    let counter = ScanCounter::current()?;
    if !may_scan(call) || !network.version().is_active(Version::RELEASE_0_6) {
        return None;
    }
    let counted = Call::counted(encode(call).into());
    let since = counted.since().max(call.since());
    let message = encode(counted.message());
    Some(Box::pin(async move {
        let answer = network.call(to, since, &message).await?;
        let (answer, entries, cached_rows) = decode_reply::<(Bytes, u64, u64)>(to, &answer)?;
        counter.add_dead_entries(entries);
        counter.add_cached_rows(cached_rows);
        Ok(answer)
    }))
}

/// Answers [`Call::Counted`].
pub(super) fn answer(
    node: &Handlers,
    from: NodeId,
    message: Bytes,
) -> BoxFuture<'_, Result<(Bytes, u64, u64), NoAnswer>> {
    Box::pin(async move {
        let call = decode::<Call>(&message).ok().filter(may_scan).ok_or(NoAnswer::Failed)?;
        let counter = ScanCounter::default();
        let answering = Box::pin(call.answer(node, from));
        let Encoded(answer) = ScanCounter::scope(Some(counter.clone()), answering).await?;
        Ok((Bytes::from(answer), counter.dead_entries(), counter.cached_rows()))
    })
}
