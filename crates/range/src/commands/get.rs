//! Get: point reads at one snapshot.

use base::{GroupId, Key};
use bytes::Bytes;
use proto::{GetRequest, KvError, ReadOptions, Response};
use storage::{ReadAt, Reader};

use crate::leaseholder::Core;
use crate::promises::Promises;
use crate::read::{Extent, ReadSpec, read_at};
use crate::settings::Settings;

/// An answer to Get may be this many times as large as one page of a scan, since it cannot be resumed. After
/// a refusal the sender asks for fewer keys, so a single key is always answered.
const ANSWER_FACTOR: u64 = 16;

base::threshold! {
    /// For this many ascending keys, one seek first finds out whether they are all new, as in a bulk load.
    pub(super) ASCENDING_MIN: usize = 32, Count "range.ascending_keys", drawn 2..=8;
}

pub(crate) async fn execute(core: &Core, request: GetRequest) -> Result<Response, KvError> {
    let GetRequest { keys, read } = request;
    if let [key] = keys.as_slice()
        && let Ok(value) = super::try_read::one_key(core, key, &read)
    {
        return Ok(Response::Get(vec![value]));
    }
    if let (Some(patience), Some(txn)) = (read.turn, &read.txn) {
        core.chain.check()?;
        core.check_span(&keys, [])?;
        for key in &keys {
            core.locks.rmw_queue.enter(key, txn, patience).await;
        }
    }
    let mut at = read_at(&read);
    let spec = ReadSpec {
        extent: Extent::Keys(&keys),
        read_ts: at.read_ts,
        limit: at.uncertainty_limit,
        owner: at.own,
        oldest_ts: at.read_ts,
    };
    let view = core.read_view(&spec).await;
    if let (Err(_), Some(_), Some(txn)) = (&view, read.turn, &read.txn) {
        // The row may be in another range by now. That range, and not this one, then learns of the transaction's end.
        core.locks.rmw_queue.give_up(&keys, txn.id);
    }
    let reader = core.reader(view?);
    core.narrow(&mut at, &read);
    let mut values = answer_passing(reader, &keys, &read, &at, &core.settings, core.id).await?;
    if let Some(lock) = read.lock.filter(|lock| lock.purpose.is_claim()) {
        Box::pin(super::claim::claim(core, &read, lock, &keys, &values)).await?;
    } else if let Some(lock) = read.lock {
        let present: Vec<_> = keys
            .iter()
            .zip(&values)
            .filter(|(_, value)| value.is_some())
            .map(|(key, _)| key.clone())
            .collect();
        let kept = Box::pin(core.lock_rows(&read, lock, &present)).await?;
        let found = values.iter_mut().filter(|value| value.is_some());
        for (value, _) in found.zip(kept).filter(|(_, kept)| !kept) {
            *value = None;
        }
    }
    Ok(Response::Get(values))
}

/// [`answer`], past the intents of open commits.
pub(crate) async fn answer_passing(
    reader: Reader,
    keys: &[Key],
    read: &ReadOptions,
    at: &ReadAt,
    settings: &Settings,
    group: GroupId,
) -> Result<Vec<Option<Bytes>>, KvError> {
    let mut promises = Promises::default();
    loop {
        let answer = answer(promises.pass(reader.fork(), at.read_ts), keys, at, settings, group);
        if !promises.allow_another(settings, read, &answer).await {
            return answer;
        }
    }
}

/// The values of these keys, or all intents that block the read.
pub(crate) fn answer(
    mut reader: Reader,
    keys: &[Key],
    at: &ReadAt,
    settings: &Settings,
    group: GroupId,
) -> Result<Vec<Option<Bytes>>, KvError> {
    let bytes_max = settings.answer_bytes_max.saturating_mul(ANSWER_FACTOR);
    let mut bytes = 0;
    let mut values = Vec::with_capacity(keys.len());
    let mut intents = Vec::new();
    for ascending in keys.chunk_by(|a, b| a < b) {
        let vacant = match ascending.len() {
            count if count >= ASCENDING_MIN.get() => {
                reader.count_vacant(ascending).map_err(|e| e.into_kv(group))?
            }
            _ => 0,
        };
        values.resize(values.len() + vacant, None);
        for key in &ascending[vacant..] {
            match reader.get(key.as_bytes(), at) {
                Ok(value) => {
                    bytes += value.as_ref().map_or(0, |value| value.len() as u64);
                    values.push(value);
                }
                // Collect them all, so that the caller can push all of their transactions at once.
                Err(storage::ReadError::Intents(met)) if intents.len() < settings.intents_max => {
                    intents
                        .extend(met.into_iter().map(|(key, intent)| (key, storage::mvcc::blocker(intent))));
                }
                Err(e) => return Err(e.into_kv(group)),
            }
            if bytes > bytes_max && keys.len() > 1 {
                return Err(KvError::TooLarge { bytes, bytes_max });
            }
        }
    }
    if intents.is_empty() { Ok(values) } else { Err(KvError::Intents(intents)) }
}
