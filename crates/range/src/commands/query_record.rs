//! QueryRecord: returns a transaction record, and the threshold below which records may have been removed (T5a).

use proto::{KvError, QueryRecordRequest, Response};
use storage::Reader;

use crate::leaseholder::Core;
use crate::planted::{self, Bug};
use crate::read::Extent;

pub(crate) async fn execute(core: &Core, request: QueryRecordRequest) -> Result<Response, KvError> {
    let QueryRecordRequest { txn, anchor } = request;
    core.chain.check()?;
    core.check_extent(Extent::Keys(std::slice::from_ref(&anchor)))?;
    if !planted::on(Bug::AnswerFromUnapplied) {
        core.wait_settled(core.in_flight.on_record(&anchor)).await?;
    }
    // Read the threshold after the record. It is raised before a record is removed, so it covers an absent record.
    let snapshot = core.engine.snapshot().map_err(|e| e.into_kv(core.id))?;
    let threshold = core.thresholds.lock().record;
    core.check_lease(core.now()?).await?;
    core.settle_span(Extent::Keys(std::slice::from_ref(&anchor))).await?;
    let record = Reader::new(snapshot).record(anchor.as_bytes(), txn).map_err(|e| e.into_kv(core.id))?;
    Ok(Response::Record { record, threshold })
}
