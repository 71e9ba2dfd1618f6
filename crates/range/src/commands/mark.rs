//! Mark: a read without rows, after which a follower can serve the same snapshot (FR5).

use proto::{KvError, Mark, MarkRequest, ReadOptions, Reading, Response};
use storage::Reader;

use crate::leaseholder::Core;
use crate::planted::{self, Bug};
use crate::read::{Extent, ReadSpec, read_at};

base::threshold! {
    /// A mark looks at so many intents. With more it does not shorten the uncertainty interval.
    INTENTS_MAX: usize = 256, Count "marks.intents", drawn 1..=8;
}

/// A mark gives up its search for intents after so many entries of resolved ones in a row. They stay until a compaction.
const SKIPPED_MAX: u64 = 1 << 15;

/// The replica adds the applied index to the answer.
pub(crate) async fn execute(core: &Core, request: MarkRequest) -> Result<Response, KvError> {
    let MarkRequest { span, read, .. } = request;
    // The reader began before it sent this request.
    let begun = match read.begun.filter(|begun| begun.clock == core.clock.id()) {
        Some(begun) => begun,
        None => Reading { clock: core.clock.id(), ts: core.now()? },
    };
    let mut at = read_at(&read);
    let spans = if planted::on(Bug::MarkIsNoRead) { &[][..] } else { std::slice::from_ref(&span) };
    let spec = ReadSpec {
        extent: Extent::Spans(spans),
        read_ts: at.read_ts,
        limit: at.uncertainty_limit,
        owner: at.own,
        oldest_ts: at.read_ts,
    };
    let snapshot = core.read_view(&spec).await?;
    core.narrow(&mut at, &ReadOptions { begun: Some(begun), ..read });
    // The follower may apply the resolution of such an intent before it reads. The version would lie above the limit,
    // although its commit was acknowledged before the reader began.
    let is_clean = Reader::new(snapshot)
        .has_only_intents_above(&span, at.uncertainty_limit, INTENTS_MAX.get(), SKIPPED_MAX)
        .map_err(|e| e.into_kv(core.id))?;
    let limit = (is_clean || planted::on(Bug::MarkIgnoresIntents)).then_some(at.uncertainty_limit);
    Ok(Response::Mark(Mark { applied: 0, limit }))
}
