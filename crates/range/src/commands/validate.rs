//! Validate: checks that reads done at `read_ts` also hold at `commit_ts`, and makes sure that they keep holding
//! (T2).

use proto::{KvError, Response, ValidateRequest};
use storage::Reader;

use super::evaluation::{Checked, Intents, conclude, conflicts, note};
use crate::leaseholder::Core;
use crate::planted::{self, Bug};
use crate::promises::Promises;
use crate::read::{Extent, ReadSpec};
use crate::watches::LongRead;

pub(crate) async fn execute(core: &Core, request: ValidateRequest) -> Result<Response, KvError> {
    let ValidateRequest { txn, spans, read_ts, commit_ts, guards } = request;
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
    let reader = core.reader(core.read_view(&spec).await?);
    let (read, mut promises) =
        (LongRead { txn: txn.id, spans, since: read_ts, upto: commit_ts }, Promises::default());
    loop {
        let mut passing = promises.pass(reader.fork(), commit_ts);
        let checked = match &guards {
            None => check(core, &mut passing, &read).await,
            Some(guards) => {
                Box::pin(super::guards::check_in_turns(core, &mut passing, txn.id, guards, commit_ts)).await
            }
        };
        match &checked {
            Err(KvError::Intents(intents)) if promises.ask(&core.settings, intents, commit_ts).await => {}
            _ => return checked.map(|()| Response::Done),
        }
    }
}

/// Checks reads of any length.
pub(super) async fn check(core: &Core, reader: &mut Reader, read: &LongRead) -> Result<(), KvError> {
    let &LongRead { txn, ref spans, since, upto } = read;
    if conflicts(core, reader, txn, spans, since, upto)? == Checked::All {
        return Ok(());
    }
    // The watch is newer than the snapshot of the reader, so it has all changes that matter there.
    let _watched = Box::pin(core.watch(read.clone())).await?;
    let spans = core.changed_parts(txn, since, spans).unwrap_or_else(|| spans.clone());
    let (intents_max, keys_max) = (core.settings.intents_max, core.settings.scan_rows_per_turn as usize);
    let mut intents = Intents::new();
    for span in spans {
        let mut left = Some(span);
        while let Some(part) = left.take().filter(|_| intents.len() < intents_max) {
            let (met, rest) = reader
                .conflict_in_part(&part, since, upto, Some(txn), intents_max, keys_max)
                .map_err(|e| e.into_kv(core.id))?;
            note(met, &mut intents)?;
            // There may be millions of rows, and other tasks of this node must run in between.
            admission::yield_point().await;
            left = rest;
        }
    }
    conclude(intents, since)
}
