//! Wide rows: the limit on one row, and point reads whose values are too large for one answer.
//!
//! A reader knows how many keys it asks for, but not how wide their rows are. So it asks for all of them, which costs
//! narrow rows nothing. If the answer would be too large, it is refused with `TooLarge`; that of a single key never is.
//! The keys are then read in parts:
//! - by a caller that can use the rows part by part, and need not hold them all ([`Transaction::refuse_wide_reads`]);
//! - otherwise here, within the memory of the node.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use base::Key;
use bytes::Bytes;
use datum::error::sqlstate;
use proto::{
    BoxFuture, GetRequest, KvError, LockOptions, LockPurpose, LockStrength, LockWait, Request, Response,
};
use tokio::sync::OwnedSemaphorePermit;

use crate::coordinator::Coordinator;
use crate::error::Error;
use crate::transaction::{Transaction, TxnOptions};

/// The largest stored row. One command of a range and one block of a backup have room for it beside smaller rows, and a
/// line of COPY for its hexadecimal form.
const ROW_BYTES_MAX: usize = 100 << 20;
/// A row may have this part of the memory of a node. A leader holds up to 18 copies of a row while it is written.
const MEMORY_PER_ROW: u64 = 32;
/// Allowed with any memory. A leaseholder changes such a row without asking the gateway.
const ROW_BYTES_ALLOWED: usize = 16 << 20;
/// A commit with a larger row takes permits for it.
pub(crate) const WIDE_ROW_BYTES: usize = 1 << 20;
/// The permits of a gateway. Together they stand for its share of the bytes that the memory of the nodes allows one row.
pub(crate) const WIDE_ROW_PERMITS: u32 = 1024;
/// Those bytes are divided by this for the share of a gateway, because several gateways may write to one leader.
const GATEWAY_SHARES: usize = 4;
/// A commit whose row exceeds that share locks this key. `catalog::keys` lists it among the system keys.
const TURN_KEY: &[u8] = b"\x02az";
/// How long a commit waits for the permits and the lock.
const TURN_WAIT_MAX: Duration = Duration::from_secs(30);
/// A refused part is divided by this. Each refusal has read a whole answer in vain, so halving would be slow.
const PART_DIVISOR: usize = 8;

base::threshold! {
    /// The size that each part aims at when a read of many keys, or a fetch of large values, is divided.
    pub(crate) PART_BYTES: usize = 8 << 20, Bytes "txn.read_part_bytes", drawn 128..=(16 << 10);
}

/// Tells the lowest memory limit among the nodes of the cluster, if any has one.
#[derive(Clone)]
pub struct LeastMemory(pub Arc<dyn Fn() -> Option<u64> + Send + Sync>);

impl Default for LeastMemory {
    fn default() -> LeastMemory {
        LeastMemory(Arc::new(|| None))
    }
}

impl std::fmt::Debug for LeastMemory {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("LeastMemory")
    }
}

/// How many keys to read at once. It follows the width of the rows so far, and has no limit at first.
#[derive(Clone, Copy, Debug, Default)]
pub struct PartSize {
    keys_max: Option<usize>,
}

impl PartSize {
    /// How many of so many keys belong to the next part.
    pub fn of(self, keys: usize) -> usize {
        self.keys_max.map_or(keys, |keys_max| keys.min(keys_max))
    }

    /// The answer for so many keys was too large.
    pub fn refused(&mut self, keys: usize) {
        self.keys_max = Some((keys / PART_DIVISOR).max(1));
    }

    /// A part has had these values.
    pub fn answered(&mut self, values: &[Option<Bytes>]) {
        let bytes = value_bytes(values);
        if bytes > PART_BYTES.get() {
            self.keys_max = Some((values.len().saturating_mul(PART_BYTES.get()) / bytes).max(1));
        } else if bytes <= PART_BYTES.get() / 2 {
            self.keys_max = self.keys_max.map(|keys_max| keys_max.max(2 * values.len()));
        }
    }
}

fn value_bytes(values: &[Option<Bytes>]) -> usize {
    values.iter().flatten().map(Bytes::len).sum()
}

/// While this exists, a point read whose answer is too large fails instead of being divided.
pub struct WideReadRefusal(Arc<AtomicBool>);

impl WideReadRefusal {
    /// Whether a read has failed for that reason. It may be repeated with fewer keys.
    pub fn has_happened(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}

/// The turn of a commit with a wide row. Further ones may begin when it is dropped.
pub(crate) struct WideRowTurn {
    _permits: Option<OwnedSemaphorePermit>,
    /// It holds the lock on [`TURN_KEY`], and nothing else. A lost lock only lets two commits overlap.
    _lock_holder: Option<Box<Transaction>>,
}

fn no_turn() -> Error {
    let message = "out of memory: too many wide rows are being written at the same time";
    Error::User(datum::Error::new(sqlstate::OUT_OF_MEMORY, message))
}

fn too_big(bytes: usize, bytes_max: usize) -> datum::Error {
    let message = format!("row is too big: size {bytes}, maximum size {bytes_max}");
    datum::Error::new(sqlstate::PROGRAM_LIMIT_EXCEEDED, message)
}

impl Coordinator {
    /// Fails with 54000 if a new row is too large to be stored, or for the memory of a node. Any node may get a replica.
    pub(crate) fn check_row_size(&self, bytes: usize) -> Result<(), Error> {
        if bytes > ROW_BYTES_ALLOWED
            && let Some(bytes_max) = self.wide_row_budget()
            && bytes > bytes_max
            && bytes_max < ROW_BYTES_MAX
        {
            let hint =
                format!("Give each node at least {MEMORY_PER_ROW} times as much memory as the row has.");
            return Err(Error::User(too_big(bytes, bytes_max).hint(hint)));
        }
        self.check_stored_row_size(bytes)
    }

    /// The bytes that the memory of the nodes allows one row. `None` if no node has a memory limit.
    fn wide_row_budget(&self) -> Option<usize> {
        let memory = (self.settings.least_memory.0)()?;
        Some(usize::try_from(memory / MEMORY_PER_ROW).unwrap_or(usize::MAX).max(ROW_BYTES_ALLOWED))
    }

    /// Waits until a row of so many bytes fits beside those of this gateway's other commits. One that exceeds the
    /// gateway's share also waits for such rows at all other gateways.
    async fn take_turn(self: &Arc<Self>, bytes: usize, share_bytes: usize) -> Result<WideRowTurn, Error> {
        let all = u64::from(WIDE_ROW_PERMITS);
        let needed = (bytes as u64 * all).div_ceil(share_bytes as u64).min(all) as u32;
        let permits = self.wide_row_permits.clone().acquire_many_owned(needed).await.ok();
        if bytes <= share_bytes {
            return Ok(WideRowTurn { _permits: permits, _lock_holder: None });
        }
        let mut holder = Box::new(self.wait_begin(TxnOptions::default()).await?);
        let keys = [Key::from(TURN_KEY)];
        let lock = LockOptions::new(LockStrength::Update, LockWait::Wait(TURN_WAIT_MAX));
        let locked = holder.lock(&keys, lock).await;
        match locked {
            Ok(()) => Ok(WideRowTurn { _permits: permits, _lock_holder: Some(holder) }),
            Err(Error::Locked { .. }) => Err(no_turn()),
            Err(error) => Err(error),
        }
    }

    /// As [`Coordinator::check_row_size`] for a row that was stored before, whatever memory the nodes have now.
    pub(crate) fn check_stored_row_size(&self, bytes: usize) -> Result<(), Error> {
        if bytes > ROW_BYTES_MAX {
            return Err(Error::User(too_big(bytes, ROW_BYTES_MAX)));
        }
        Ok(())
    }
}

impl Transaction {
    /// Before a commit whose widest row has so many bytes: waits for its turn, which must be kept until the commit ends.
    /// `None` if no node has a memory limit.
    pub(crate) fn admit_wide_row(
        &mut self,
        bytes: usize,
    ) -> BoxFuture<'_, Result<Option<WideRowTurn>, Error>> {
        Box::pin(async move {
            let coordinator = self.coordinator.clone();
            let Some(budget) = coordinator.wide_row_budget() else { return Ok(None) };
            // The search for deadlocks does not see the wait for a turn. So the commit must not need a row lock then,
            // whose holder may be waiting for the next turn.
            if !self.deferred.is_empty() {
                // As for a commit that cannot carry the updates: the rows are read now, at their newest versions.
                self.seal_guards()?;
                self.forget_pause();
                self.settle_all().await?;
            }
            let taking = coordinator.take_turn(bytes, budget / GATEWAY_SHARES);
            let taken = tokio::time::timeout(TURN_WAIT_MAX, taking).await;
            taken.map_err(|_| no_turn())?.map(Some)
        })
    }

    /// For a caller that divides its next read itself.
    pub fn refuse_wide_reads(&mut self) -> WideReadRefusal {
        let has_happened = Arc::new(AtomicBool::new(false));
        self.wide_read_refusal = Arc::downgrade(&has_happened);
        WideReadRefusal(has_happened)
    }

    /// Sends a point read in parts, after it has got `refusal` as a whole. The parts have one snapshot, and take their
    /// locks in the order of the keys in the request.
    pub(crate) fn read_in_parts(
        &mut self,
        request: Request,
        refusal: KvError,
    ) -> BoxFuture<'_, Result<Response, KvError>> {
        Box::pin(async move {
            let GetRequest { keys, read } = match request {
                Request::Get(get) => get,
                // Its answer may end after any key, and must not lock more rows than are wanted.
                Request::LockFree(mut free) => {
                    free.get.keys.truncate(free.wanted.max(1) as usize);
                    free.get
                }
                _ => return Err(refusal),
            };
            if let Some(has_happened) = self.wide_read_refusal.upgrade() {
                has_happened.store(true, Ordering::Relaxed);
                return Err(refusal);
            }
            let needs_only_presence = read.lock.is_some_and(|lock| lock.purpose == LockPurpose::Reference);
            let mut reservation = self.coordinator.memory.reservation();
            let mut values: Vec<Option<Bytes>> = Vec::with_capacity(keys.len());
            let mut size = PartSize::default();
            size.refused(keys.len());
            while values.len() < keys.len() {
                let rest = &keys[values.len()..];
                let count = size.of(rest.len());
                let part = GetRequest { keys: rest[..count].to_vec(), read: read.clone() };
                match self.coordinator.send(Request::Get(part)).await {
                    Ok(Response::Get(mut found)) if found.len() == count => {
                        size.answered(&found);
                        if needs_only_presence {
                            found.iter_mut().flatten().for_each(|value| *value = Bytes::new());
                        }
                        reservation.grow(value_bytes(&found) as u64).map_err(|error| {
                            KvError::Eval(datum::Error::new(sqlstate::OUT_OF_MEMORY, error.to_string()))
                        })?;
                        values.append(&mut found);
                    }
                    Ok(_) => return Err(KvError::Corrupt("unexpected response to a get".into())),
                    Err(KvError::TooLarge { .. }) if count > 1 => size.refused(count),
                    Err(error) => return Err(error),
                }
            }
            Ok(Response::Get(values))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_follow_the_width_of_the_rows() {
        let rows = |count: usize, bytes: usize| vec![Some(Bytes::from(vec![0u8; bytes])); count];
        let mut size = PartSize::default();
        size.answered(&rows(3, 100));
        assert_eq!(size.of(1024), 1024);
        size.refused(1024);
        assert_eq!(size.of(1024), 128);
        size.answered(&rows(128, 256 << 10));
        assert_eq!(size.of(1024), 32);
        size.answered(&rows(32, 100));
        assert_eq!((size.of(1024), size.of(5)), (64, 5));
        size.refused(2);
        size.answered(&rows(1, 2 * PART_BYTES.get()));
        assert_eq!(size.of(1024), 1);
    }
}
