//! Sequences: their state is stored under a key that changes outside of the transactions that use it. A node takes
//! blocks of values and gives them to its sessions.
//!
//! `nextval` is evaluated without waiting: [`Sequences::draw`] returns a reserved value, or `None`. Then the caller
//! reserves the next block ([`Sequences::fetch`]). If other regions are far, that would take long. A node then
//! reserves larger blocks, each before the last one is used up. A change of the sequence makes the blocks of all nodes
//! void (module `changes`).
//!
//! Calls that must be in order on all nodes use no blocks. They ask the one node that is the sequence server (modules
//! `client` and `server`). While that holds values of a sequence, all other work on the sequence goes through it too.

mod changes;
mod client;
mod messages;
mod record;
mod server;
mod setval;

use std::sync::Arc;
use std::time::Duration;

use base::env::Env;
use base::map::HashMap;
use base::metrics::Registry;
use base::version::Version;
use catalog::{DescriptorId, SequenceDescriptor, Snapshot, keys};
use datum::error::sqlstate;
use datum::{Error, Result, Type};
use parking_lot::Mutex;
use proto::BoxFuture;
use txn::{Coordinator, LeasedKey, Transaction, TxnOptions};

use self::changes::Changes;
use self::client::Client;
pub use self::messages::{NoReply, Reply, Request, SequencePeers};
use self::record::Record;
pub use self::record::{Block, Definition, SequenceState, decode, encode};
pub(crate) use self::setval::set_everywhere;
use crate::basics::error::from_txn;
use crate::basics::planted::{self, Bug};
use crate::node::regions::FreshValues;
use crate::node::{Node, standby};

/// The number of values that a node takes at once, unless the sequence has a larger CACHE. Values that are left when
/// the node stops are lost, as after a crash of PostgreSQL.
const BLOCK: i64 = 32;

/// If a block is used up within this time, the next one is twice as large.
const BLOCK_LASTS: Duration = Duration::from_secs(1);
/// The size of the largest block.
const BLOCK_MAX: i64 = 8192;
/// A sequence that the catalog lacks may belong to an open transaction. It keeps its block for this long, and then has a
/// gap.
const UNKNOWN_KEPT_FOR: Duration = Duration::from_secs(4 * 3600);

/// The smallest and the largest block of a node that fetches ahead.
const BLOCK_AHEAD: (i64, i64) = (256, 1 << 16);
/// Such a block is meant to last this long.
const BLOCK_AHEAD_LASTS: Duration = Duration::from_secs(60);
/// A sequence with fewer values cannot afford to lose such blocks.
const AHEAD_VALUES_MIN: i128 = 1 << 30;

/// The values of one sequence that this node has reserved.
struct Stock {
    block: Block,
    /// The block that was fetched ahead.
    next: Option<Block>,
    /// The next block is fetched when so many values are left. Zero is never.
    refill_at: u64,
}

type LastBlock = Arc<tokio::sync::Mutex<Option<(i64, Duration)>>>;

/// The sequences, with the values that this node has reserved. An id here is [`SequenceDescriptor::counter`].
pub struct Sequences {
    coordinator: Arc<Coordinator>,
    env: Env,
    blocks: Mutex<HashMap<DescriptorId, Stock>>,
    /// With the id of each counter's descriptor. A task holds the sequence's mutex while it fetches a block. The mutex
    /// contains the size and the time of the last block.
    last_blocks: Mutex<HashMap<DescriptorId, (DescriptorId, LastBlock)>>,
    /// Which of the values need no check in other regions.
    pub fresh: FreshValues,
    client: Arc<Client>,
    changes: Changes,
}

impl Sequences {
    /// Sequences without reserved values.
    pub(crate) fn new(coordinator: &Arc<Coordinator>, env: &Env, metrics: &Registry) -> Arc<Sequences> {
        Arc::new(Sequences {
            coordinator: coordinator.clone(),
            env: env.clone(),
            blocks: Mutex::default(),
            last_blocks: Mutex::default(),
            fresh: FreshValues::default(),
            client: Client::new(coordinator, metrics),
            changes: Changes::new(coordinator),
        })
    }

    /// Sets how requests reach the sequence server. Call it once.
    pub fn set_peers(&self, peers: Arc<dyn SequencePeers>) {
        // A second call is ignored, because it would reach the same nodes.
        let _ = self.client.peers.set(peers);
    }

    /// The key that lists the sequences whose blocks are void.
    pub(crate) fn changes_key(&self) -> &Arc<LeasedKey> {
        &self.changes.key
    }

    /// The key that names the sequence server.
    pub(crate) fn appointment(&self) -> &Arc<LeasedKey> {
        &self.client.server.appointment
    }

    /// Answers a request of another node, which takes this one for the server of that term.
    pub fn answer(&self, term: u64, request: Request) -> BoxFuture<'_, Reply> {
        Box::pin(self.client.server.answer(term, request))
    }

    /// Before the node stops: if it is the sequence server, it returns the values that it holds.
    ///
    /// # Errors
    /// If they cannot be stored. Then they leave a gap.
    pub fn resign(&self) -> BoxFuture<'_, Result<()>> {
        Box::pin(self.client.server.resign())
    }

    /// The next values in the order of all calls: at least one, and at most `count`. `None` if the sequence is used up.
    pub(crate) async fn take_in_order(
        &self,
        sequence: &SequenceDescriptor,
        count: u64,
    ) -> Result<Option<Block>> {
        self.client.take(Definition::of(sequence), count).await
    }

    /// The next value, if one is cached.
    pub(crate) fn draw(self: &Arc<Self>, sequence: &SequenceDescriptor) -> Option<i64> {
        let mut blocks = self.blocks.lock();
        let stock = blocks.get_mut(&sequence.counter)?;
        let value = stock.block.next;
        stock.block.left -= 1;
        stock.block.next = value.wrapping_add(stock.block.increment);
        if stock.block.left == 0 {
            if let Some(block) = stock.next {
                *stock = Stock { block, next: None, refill_at: block.left / 2 };
            } else {
                blocks.remove(&sequence.counter);
            }
        } else if stock.block.left == stock.refill_at && stock.next.is_none() {
            // The next attempt, in case this one fails.
            stock.refill_at /= 2;
            let (this, sequence, after) = (self.clone(), sequence.clone(), stock.block.last());
            self.env.spawn("sequence", async move {
                if let Err(error) = this.refill(&sequence, Some(after)).await {
                    tracing::debug!(%error, "cannot fetch values of a sequence ahead");
                }
            });
        }
        Some(value)
    }

    /// Drops the cached values, because the sequence was changed. Returns those that were next.
    async fn forget(&self, sequence: DescriptorId) -> Option<Block> {
        let (_, last_block) = self.last_blocks.lock().get(&sequence).cloned()?;
        // A block that is being fetched may have been taken before the change.
        let _fetched = last_block.lock().await;
        self.blocks.lock().remove(&sequence).map(|stock| stock.block)
    }

    /// Frees the blocks of the sequences that no longer exist.
    pub(crate) fn forget_dropped(&self, catalog: &Snapshot) {
        let now = self.env.clock().monotonic();
        self.client.server.forget_dropped(catalog, now);
        self.fresh.forget_dropped(catalog);
        self.last_blocks.lock().retain(|id, (sequence, last_block)| {
            // A task that is fetching a block has a second reference.
            let last = Arc::get_mut(last_block).and_then(|last| *last.get_mut());
            let exists = catalog.sequence_by_id(*sequence).is_some_and(|it| it.counter == *id);
            let stays = exists || last.is_none_or(|(_, at)| now < at + UNKNOWN_KEPT_FOR);
            if !stays {
                self.blocks.lock().remove(id);
            }
            stays
        });
    }

    /// Reserves the next block of values, unless some are left.
    pub async fn fetch(&self, sequence: &SequenceDescriptor) -> Result<()> {
        self.refill(sequence, None).await
    }

    /// Reserves the next block if `after` is still the last cached value.
    async fn refill(&self, sequence: &SequenceDescriptor, after: Option<i64>) -> Result<()> {
        let id = sequence.counter;
        let unused = || (sequence.id, LastBlock::default());
        let (_, last_block) = self.last_blocks.lock().entry(id).or_insert_with(unused).clone();
        let mut last = last_block.lock().await;
        // Another task may have fetched a block meanwhile, or the sequence may have changed.
        if self.blocks.lock().get(&id).map(|stock| stock.next.unwrap_or(stock.block).last()) != after {
            return Ok(());
        }
        let values = (i128::from(sequence.max) - i128::from(sequence.min)) / i128::from(sequence.increment);
        let is_ahead = self.env.topology().is_distant() && values.abs() >= AHEAD_VALUES_MIN;
        let now = self.env.clock().monotonic();
        let size = match *last {
            Some((size, at)) if is_ahead => size_ahead(size, now.saturating_sub(at)),
            None if is_ahead => BLOCK_AHEAD.0,
            last => next_size(last, now),
        };
        *last = Some((size, now));
        let block = self.reserve(sequence, sequence.cache.max(size) as u64).await?;
        let refill_at = if is_ahead { block.left / 2 } else { 0 };
        let mut blocks = self.blocks.lock();
        match blocks.get_mut(&id) {
            Some(stock)
                if stock.block.increment != block.increment
                    || stock.block.last().checked_add(block.increment) != Some(block.next) =>
            {
                stock.next = Some(block)
            }
            Some(stock) => {
                stock.block.left += block.left;
                stock.refill_at = refill_at;
            }
            None => {
                blocks.insert(id, Stock { block, next: None, refill_at });
            }
        }
        Ok(())
    }

    /// Takes up to so many values from the stored state.
    async fn reserve(&self, sequence: &SequenceDescriptor, want: u64) -> Result<Block> {
        let wants_fresh = self.fresh.is_wanted(sequence.id);
        let (id, counter, definition) = (sequence.id, sequence.counter, Definition::of(sequence));
        let taken = self
            .coordinator
            .run(TxnOptions::default(), |txn| {
                let sequence = sequence.clone();
                Box::pin(async move {
                    let Some(state) = plain_state(txn, definition).await? else { return Ok(None) };
                    let block =
                        definition.take(state, want).ok_or_else(|| txn::Error::User(exhausted(&sequence)))?;
                    txn.put(keys::sequence(counter), encode(block.end()))?;
                    let fresh = if wants_fresh {
                        FreshValues::reserve(txn, id, block.next..=block.last()).await?
                    } else {
                        None
                    };
                    Ok(Some((block, fresh)))
                })
            })
            .await;
        let Some((block, fresh)) = taken.map_err(|error| from_txn(&error))? else {
            let block = self.client.values(Request::Reserve(definition, want)).await?;
            return block.ok_or_else(|| exhausted(sequence));
        };
        if let Some(fresh) = fresh {
            self.fresh.add(id, fresh);
        }
        Ok(block)
    }

    /// Changes a sequence's state immediately, outside of the user's transaction.
    pub async fn set(&self, id: DescriptorId, state: SequenceState) -> Result<()> {
        // A block that is being fetched ahead must not take the first values of the new state.
        self.forget(id).await;
        let is_stored = self
            .coordinator
            .run(TxnOptions::default(), |txn| {
                Box::pin(async move {
                    // The read also orders this change against other nodes that take a block.
                    let record = read_record(txn, id).await?;
                    if record.is_some_and(|it| it.is_served) && !planted::on(Bug::SetvalPassesServer) {
                        return Ok(false);
                    }
                    txn.put(keys::sequence(id), encode(state))?;
                    Ok(true)
                })
            })
            .await;
        let done = match is_stored.map_err(|error| from_txn(&error)) {
            Ok(false) => Box::pin(self.client.set(id.0, state)).await,
            other => other.map(drop),
        };
        self.forget(id).await;
        done
    }

    /// Before a change of a sequence's options: drops the cached values, and returns them to the sequence unless another
    /// block was taken after them. Other sessions may take values meanwhile. The sequence server returns its values when it
    /// gets a request with the new options.
    pub async fn give_back(&self, sequence: &SequenceDescriptor) -> Result<()> {
        let block = self.forget(sequence.counter).await;
        let (counter, definition) = (sequence.counter, Definition::of(sequence));
        let done = self.coordinator.run(TxnOptions::default(), |txn| {
            Box::pin(async move {
                let Some(stored) = plain_state(txn, definition).await? else { return Ok(()) };
                txn.put(keys::sequence(counter), encode(seen(definition, stored, block)))
            })
        });
        done.await.map_err(|error| from_txn(&error))
    }

    /// The state of a sequence as sessions have seen it, without the cached values. A session that continues from this
    /// state (after a restored dump, for example) gets no value that another node may have returned.
    pub async fn state(&self, sequence: &SequenceDescriptor) -> Result<SequenceState> {
        let (counter, definition) = (sequence.counter, Definition::of(sequence));
        let (record, standby) = self
            .coordinator
            .run(TxnOptions { read_only: true, ..TxnOptions::default() }, |txn| {
                Box::pin(standby::get_with_standby(txn, keys::sequence(counter)))
            })
            .await
            .map_err(|error| from_txn(&error))?;
        let record = record.map(|bytes| Record::decode(&bytes)).transpose()?;
        let Some(Record { state: stored, is_served }) = record else { return Ok(definition.initial()) };
        if standby.is_some() {
            // A standby has no sequence server, and no blocks.
            return Ok(stored);
        }
        if is_served {
            return match Box::pin(self.client.state(Request::Look(definition))).await {
                // No node can replace a lost server, and a dump must still work.
                Err(error) if error.code() == sqlstate::DISK_FULL => Ok(stored),
                exact => exact,
            };
        }
        let block = self.blocks.lock().get(&sequence.counter).map(|stock| stock.block);
        Ok(seen(definition, stored, block))
    }
}

/// Reads a record in order to change it, which a standby refuses (SB3).
async fn read_record(txn: &mut Transaction, counter: DescriptorId) -> txn::Result<Option<Record>> {
    Record::found(standby::get_at_primary(txn, keys::sequence(counter)).await?)
}

/// In the commit that changes the role of the cluster: ends the term of the sequence server, and makes the blocks of all
/// nodes void (SB9). The other cluster may set any sequence.
pub(crate) async fn void_all_values(txn: &mut Transaction) -> txn::Result<()> {
    server::vacate(txn).await?;
    if planted::on(Bug::BlockOutlastsRole) { Ok(()) } else { changes::void_all(txn).await }
}

/// The stored state; `None` if only the sequence server knows it (SQ4).
async fn plain_state(txn: &mut Transaction, definition: Definition) -> txn::Result<Option<SequenceState>> {
    Ok(match read_record(txn, DescriptorId(definition.counter)).await? {
        Some(record) => (!record.is_served).then_some(record.state),
        None => Some(definition.initial()),
    })
}

impl Node {
    /// Drops the values that this node has cached for the sequence with this counter.
    pub fn forget_sequence_here(&self, counter: u32) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            self.sequences.forget(DescriptorId(counter)).await;
        })
    }

    /// Whether other nodes give out values of the sequences too.
    pub(crate) fn shares_sequences(&self) -> bool {
        !self.is_sole_gateway() && self.sequences.client.peers.get().is_some()
    }

    /// After a change of a sequence: keeps the other nodes from using their cached values (SQ9).
    ///
    /// # Errors
    /// If that cannot be stored.
    pub fn forget_sequence_elsewhere(&self, counter: DescriptorId) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            if !self.shares_sequences() {
                return Ok(());
            }
            if self.version.is_active(Version::RELEASE_0_6) {
                return self.sequences.list_change(counter).await;
            }
            if let Some(gateways) = self.gateways.get() {
                gateways.forget_sequence(counter.0).await;
            }
            Ok(())
        })
    }
}

/// The size of the next block, if the last one had this size and was fetched at this time.
fn next_size(last: Option<(i64, Duration)>, now: Duration) -> i64 {
    match last {
        Some((size, at)) if now.saturating_sub(at) < BLOCK_LASTS => (size * 2).min(BLOCK_MAX),
        _ => BLOCK,
    }
}

/// The size of a block that is fetched ahead, if the last one had `size` values and was fetched so long ago.
fn size_ahead(size: i64, ago: Duration) -> i64 {
    let growth = (BLOCK_AHEAD_LASTS.as_secs_f64() / ago.as_secs_f64()).min(4.0);
    ((size as f64 * growth) as i64).clamp(BLOCK_AHEAD.0, BLOCK_AHEAD.1)
}

/// A stored state without the values that are left in this node's block.
fn seen(sequence: Definition, stored: SequenceState, block: Option<Block>) -> SequenceState {
    // Other nodes have taken values after this block.
    let Some(block) = block.filter(|block| block.end() == stored) else { return stored };
    let last = block.next.wrapping_sub(block.increment);
    if (sequence.min..=sequence.max).contains(&last) {
        SequenceState { last, called: true }
    } else {
        SequenceState { last: block.next, called: false }
    }
}

pub(crate) fn exhausted(sequence: &SequenceDescriptor) -> Error {
    let (which, bound) =
        if sequence.increment > 0 { ("maximum", sequence.max) } else { ("minimum", sequence.min) };
    Error::new(
        sqlstate::SEQUENCE_GENERATOR_LIMIT_EXCEEDED,
        format!("nextval: reached {which} value of sequence \"{}\" ({bound})", sequence.name),
    )
}

pub fn undefined(id: DescriptorId) -> Error {
    Error::new(sqlstate::UNDEFINED_TABLE, format!("could not open relation with OID {}", id.0))
}

/// The smallest and largest value of a sequence's type.
pub fn type_bounds(ty: Type) -> (i64, i64) {
    match ty {
        Type::Int2 => (i64::from(i16::MIN), i64::from(i16::MAX)),
        Type::Int4 => (i64::from(i32::MIN), i64::from(i32::MAX)),
        _ => (i64::MIN, i64::MAX),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_block_that_is_fetched_ahead_lasts_a_minute() {
        let sizes = [0, 30, 120, 9999].map(|seconds| size_ahead(1000, Duration::from_secs(seconds)));
        assert_eq!(sizes, [4000, 2000, 500, 256]);
    }
}
