//! Validate: checks that reads done at `read_ts` also hold at `commit_ts`, and makes sure that they keep holding
//! (T2).

use proto::{KvError, Response, ValidateRequest};

use super::evaluation::{Intents, conclude, note};
use crate::leaseholder::Core;
use crate::planted::{self, Bug};
use crate::read::{Extent, ReadSpec};

pub(crate) async fn execute(core: &Core, request: ValidateRequest) -> Result<Response, KvError> {
    let ValidateRequest { txn, spans, read_ts, commit_ts, .. } = request;
    if planted::on(Bug::SkipValidation) {
        return Ok(Response::Done);
    }
    let no_bump = planted::on(Bug::ValidateWithoutBump);
    let spec = ReadSpec {
        extent: Extent::Spans(&spans),
        read_ts: if no_bump { read_ts } else { commit_ts },
        limit: commit_ts,
        owner: Some(txn.id),
        oldest_ts: read_ts,
    };
    let mut reader = core.reader(core.read_view(&spec).await?);
    let (intents_max, keys_max) = (core.settings.intents_max, core.settings.scan_rows_per_turn as usize);
    let mut intents = Intents::new();
    for span in spans {
        let mut left = Some(span);
        while let Some(part) = left.take().filter(|_| intents.len() < intents_max) {
            let (met, rest) = reader
                .conflict_in_part(&part, read_ts, commit_ts, Some(txn.id), intents_max, keys_max)
                .map_err(|e| e.into_kv(core.id))?;
            note(met, &mut intents)?;
            if rest.is_some() {
                // There may be millions of rows, and other tasks of this node must run in between.
                tokio::task::yield_now().await;
            }
            left = rest;
        }
    }
    conclude(intents, read_ts)?;
    Ok(Response::Done)
}
