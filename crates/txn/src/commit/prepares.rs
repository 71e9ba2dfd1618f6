//! The many prepares of an open commit: [`ReadAhead`] reads their writes, and [`Division`] sends one of them.

use std::collections::BTreeMap;
use std::sync::Arc;

use base::{Key, Span, Timestamp};
use parking_lot::Mutex;
use proto::{KvError, PrepareRequest, Request, Response, TxnRef, ValidateRequest, Validation, Write};

use super::Part;
use crate::buffer::{OwnWrites, WriteBuffer};
use crate::coordinator::Coordinator;
use crate::error::Error;

base::threshold! {
    /// How much of its write buffer a large commit reads at once.
    AHEAD_BYTES: u64 = 1 << 20, Bytes "commit.read_parts_bytes", drawn 256..=(32 << 10);
}

/// The writes of the parts that are sent next. A cursor reads a block of each temporary file before its first key, which
/// would cost more than the keys of one part.
#[derive(Default)]
pub(super) struct ReadAhead {
    writes: BTreeMap<usize, Vec<Write>>,
    /// The first part that was never read.
    unread: usize,
}

impl ReadAhead {
    /// The writes of the part with this index.
    pub(super) fn writes(
        &mut self,
        buffer: &WriteBuffer,
        parts: &[Part],
        at: usize,
    ) -> Result<Vec<Write>, Error> {
        if let Some(writes) = self.writes.remove(&at) {
            return Ok(writes);
        }
        let (mut last, mut bytes) = (at, parts[at].bytes);
        while at == self.unread
            && let Some(next) = parts.get(last + 1).filter(|next| bytes + next.bytes <= AHEAD_BYTES.get())
            && next.first > parts[last].last
        {
            (last, bytes) = (last + 1, bytes + next.bytes);
        }
        let span = Span::new(parts[at].first.clone(), parts[last].last.next());
        let mut cursor = buffer.cursor(&span, false, buffer.read_sequence(OwnWrites::All));
        let (mut asked, mut later, mut part) = (Vec::new(), BTreeMap::<usize, Vec<Write>>::new(), at);
        while let Some((key, value)) = cursor.next()? {
            part += usize::from(key > parts[part].last);
            if !parts[part].has(&key) {
                continue;
            }
            let writes = if part == at { &mut asked } else { later.entry(part).or_default() };
            writes.push(Write { key, value });
        }
        self.writes.append(&mut later);
        self.unread = self.unread.max(last + 1);
        Ok(asked)
    }
}

/// How far one prepare of an open commit has come. A large commit makes ranges split, so it must not begin again when
/// they do. Its record names no prepares, so a prepare can be divided among the new ranges.
///
/// T9 holds for the divisions, because they keep the number, are sent in key order, and are never joined again. An own
/// intent on the first key of one then comes from a command that had all of its keys.
#[derive(Clone, Default)]
pub(super) struct Division(Arc<Mutex<Progress>>);

#[derive(Default)]
struct Progress {
    /// The number of writes that have their intents.
    done: usize,
    /// Where the next commands end, the nearest last. After them follows the rest.
    ends: Vec<usize>,
    prepare_ts: Timestamp,
}

impl Division {
    /// Sends what is left of the prepare, and then validates its unlisted claims. The answer is that of an undivided one.
    pub(super) async fn send(
        &self,
        coordinator: &Coordinator,
        mut request: PrepareRequest,
        claims: Option<Validation>,
    ) -> Result<Response, KvError> {
        let all = std::mem::take(&mut request.writes);
        loop {
            let (start, end, prepare_ts) = {
                let progress = self.0.lock();
                (progress.done, progress.ends.last().copied().unwrap_or(all.len()), progress.prepare_ts)
            };
            if start == all.len() {
                if let Some(claims) = claims {
                    validate(coordinator, &request.txn, claims, prepare_ts).await?;
                }
                return Ok(Response::Prepared(prepare_ts));
            }
            let writes = &all[start..end];
            let command = PrepareRequest { writes: writes.to_vec(), ..request.clone() };
            match coordinator.send(Request::Prepare(command)).await {
                Ok(Response::Prepared(at)) => {
                    let mut progress = self.0.lock();
                    progress.ends.pop();
                    (progress.done, progress.prepare_ts) = (end, prepare_ts.max(at));
                }
                Err(changed @ KvError::RangeChanged { .. }) => {
                    let keys: Vec<Key> = writes.iter().map(|write| write.key.clone()).collect();
                    // The router has just learnt the new ranges.
                    let pieces = coordinator.partition.pieces(&keys, false).await.unwrap_or_default();
                    let Some(before) = pieces.windows(2).position(|pair| pair[0] != pair[1]) else {
                        return Err(changed);
                    };
                    base::sometimes!("a prepare was divided after a split");
                    self.0.lock().ends.push(start + before + 1);
                }
                answer => return answer,
            }
        }
    }
}

/// No other version of these keys can lie above `prepare_ts`, because they have their intents.
async fn validate(
    coordinator: &Coordinator,
    txn: &TxnRef,
    claims: Validation,
    prepare_ts: Timestamp,
) -> Result<(), KvError> {
    for spans in claims.spans.chunks(coordinator.settings.validate_spans_max.max(1)) {
        let request = ValidateRequest {
            txn: txn.clone(),
            spans: spans.to_vec(),
            read_ts: claims.read_ts,
            commit_ts: prepare_ts,
            guards: None,
        };
        coordinator.send(Request::Validate(request)).await?;
    }
    Ok(())
}
