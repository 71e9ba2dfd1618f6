//! [`Server`]: gives out the values of all ordered sequences from memory, while this node is the sequence server.
//!
//! ```text
//!   given out ◄── 17 │ 18 … 49 ──► held in memory        stored: bound 49, served
//! ```
//! One key names the server. It holds a read lease on that key, so another node can replace it only when it has stopped
//! serving. Its successor begins above the stored bounds. `docs/internals/sequences.md` has the invariants SQ1 to SQ9.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use base::map::HashMap;
use bytes::Bytes;
use catalog::{DescriptorId, Snapshot, keys};
use datum::Result;
use datum::error::sqlstate;
use parking_lot::Mutex;
use txn::{Coordinator, LeasedKey, Transaction, TxnOptions};

use super::messages::{Appointment, Reply, Request};
use super::record::{Block, Definition, Record, SequenceState};
use super::{UNKNOWN_KEPT_FOR, next_size};
use crate::basics::error::{from_repeatable, from_txn};
use crate::basics::planted::{self, Bug};

/// A server that resigns writes so many states in one transaction.
const RETURNED_AT_ONCE: usize = 256;

/// The values of one sequence that the server holds. At least one value before them has been given out.
#[derive(Clone, Copy)]
struct Held {
    term: u64,
    definition: Definition,
    block: Block,
    /// How many values it has reserved beyond the request, and when.
    reserved: (i64, Duration),
}

impl Held {
    fn take(&mut self, definition: &Definition, count: u64) -> Option<Block> {
        (self.definition == *definition && self.block.left >= count).then(|| self.block.take_front(count))
    }

    fn state(&self) -> SequenceState {
        SequenceState { last: self.block.next.wrapping_sub(self.block.increment), called: true }
    }

    /// Whether this is the record that it has written.
    fn is_below(&self, record: Record) -> bool {
        record.is_served && (record.state == self.block.end() || planted::on(Bug::ServeBeyondBound))
    }
}

/// Its mutex stays locked during each transaction on the sequence (SQ3).
type Memory = Arc<tokio::sync::Mutex<Option<Held>>>;

/// This node's part as the sequence server.
pub(super) struct Server {
    coordinator: Arc<Coordinator>,
    pub appointment: Arc<LeasedKey>,
    /// By counter.
    memories: Mutex<HashMap<u32, Memory>>,
    has_served: AtomicBool,
    has_resigned: AtomicBool,
}

impl Server {
    pub fn new(coordinator: &Arc<Coordinator>) -> Server {
        Server {
            coordinator: coordinator.clone(),
            appointment: LeasedKey::new(coordinator.clone(), keys::sequence_server()),
            memories: Mutex::default(),
            has_served: AtomicBool::new(false),
            has_resigned: AtomicBool::new(false),
        }
    }

    /// So many values, if this node can give them without waiting.
    pub fn take_at_once(&self, definition: &Definition, count: u64) -> Option<Block> {
        let memory = self.memories.lock().get(&definition.counter).cloned()?;
        let leased = self.coordinator.clock().now().ok().and_then(|now| self.appointment.value_at(now));
        let term = leased.and_then(|stored| self.own_term(Appointment::decode(stored).ok()?));
        let mut memory = memory.try_lock().ok()?;
        let held = memory.as_mut()?;
        let may_serve = term == Some(held.term) || planted::on(Bug::ServeWithoutLease);
        if may_serve { held.take(definition, count) } else { None }
    }

    /// Answers a request that is meant for this term.
    pub async fn answer(&self, term: u64, request: Request) -> Reply {
        if let Request::Take(definition, count) = request
            && let Some(block) = self.take_at_once(&definition, count.max(1))
        {
            return Reply::Values(Some(block));
        }
        match Box::pin(self.serve(term, request)).await {
            Ok(reply) => reply,
            // Another node may be better connected.
            Err(error) if error.code() == sqlstate::CANNOT_CONNECT_NOW => Reply::NotServing,
            Err(error) => Reply::Failed(error.code().to_owned(), error.fields().message.clone()),
        }
    }

    async fn serve(&self, term: u64, request: Request) -> Result<Reply> {
        // SQ2. Each call that a later server answers before this reply is concurrent with the request.
        let appointment = self.leased_appointment().await?;
        if self.own_term(appointment) != Some(term) {
            return Ok(Reply::NotServing);
        }
        self.has_served.store(true, Ordering::SeqCst);
        let memory = self.memories.lock().entry(request.counter()).or_default().clone();
        let mut memory = memory.lock().await;
        if self.has_resigned() || memory.is_some_and(|held| held.term > term) {
            return Ok(Reply::NotServing);
        }
        if let Some(held) = memory.as_mut().filter(|held| held.term == term) {
            let reply = match request {
                Request::Take(of, count) => held.take(&of, count.max(1)).map(Some).map(Reply::Values),
                Request::Look(_) => Some(Reply::State(held.state())),
                Request::Reserve(..) | Request::Set(..) => None,
            };
            if let Some(reply) = reply {
                return Ok(reply);
            }
        }
        // SQ3: if the outcome of the commit stays unknown, nothing is left in memory.
        let held = memory.take().filter(|held| held.term == term);
        let now = self.coordinator.env().clock().monotonic();
        let size = next_size(held.map(|held| held.reserved), now);
        let stored = self
            .coordinator
            .run(TxnOptions::default(), |txn| Box::pin(change_record(txn, term, request, held, size as u64)))
            .await;
        match (request, stored) {
            (Request::Take(definition, count), Ok(Reply::Values(Some(mut block)))) => {
                let given = block.take_front(count.max(1));
                *memory = Some(Held { term, definition, block, reserved: (size, now) });
                Ok(Reply::Values(Some(given)))
            }
            (_, Ok(reply)) => Ok(reply),
            (Request::Set(..), Err(error)) => Err(from_txn(&error)),
            (_, Err(error)) => Err(from_repeatable(&error)),
        }
    }

    fn own_term(&self, appointment: Appointment) -> Option<u64> {
        (appointment.node == Some(self.coordinator.node())).then_some(appointment.term)
    }

    /// The appointment at some moment during this call.
    async fn leased_appointment(&self) -> Result<Appointment> {
        let now = self.coordinator.clock().wait_now().await.map_err(|error| from_txn(&error.into()))?;
        match self.appointment.read_at(now).await {
            Some(stored) => Appointment::decode(stored),
            None => self.stored_appointment().await,
        }
    }

    /// The same without a lease, which a takeover would have to ask back.
    pub async fn stored_appointment(&self) -> Result<Appointment> {
        let options = TxnOptions { read_only: true, ..TxnOptions::default() };
        let read = self.coordinator.run(options, |txn| Box::pin(read_appointment(txn))).await;
        read.map_err(|error| from_repeatable(&error))
    }

    /// Ends a term, and makes this node the server, or none. Returns false if the term had ended already.
    pub async fn end_term(&self, term: u64, succeeds: bool) -> Result<bool> {
        let next = Appointment { term: term + 1, node: succeeds.then_some(self.coordinator.node()) };
        let ended = self.coordinator.run(TxnOptions::default(), |txn| {
            Box::pin(async move {
                let is_current = read_appointment(txn).await?.term == term;
                if is_current && succeeds {
                    crate::node::standby::require_primary(txn).await?;
                }
                if is_current {
                    txn.put(keys::sequence_server(), next.encode())?;
                }
                Ok(is_current)
            })
        });
        ended.await.map_err(|error| from_repeatable(&error))
    }

    pub fn has_resigned(&self) -> bool {
        self.has_resigned.load(Ordering::SeqCst)
    }

    /// Before the node stops: returns the values that it holds, so that its successor begins at once and without a gap.
    pub async fn resign(&self) -> Result<()> {
        self.has_resigned.store(true, Ordering::SeqCst);
        if !self.has_served.load(Ordering::SeqCst) {
            return Ok(());
        }
        let Some(term) = self.own_term(self.stored_appointment().await?) else { return Ok(()) };
        let memories: Vec<Memory> = self.memories.lock().values().cloned().collect();
        let mut all = Vec::new();
        for memory in memories {
            let held = memory.lock().await.take();
            all.extend(held.filter(|held| held.term == term));
        }
        all.sort_by_key(|held| held.definition.counter);
        for some in all.chunks(RETURNED_AT_ONCE) {
            let returned = self
                .coordinator
                .run(TxnOptions::default(), |txn| Box::pin(return_values(txn, term, some.to_vec())))
                .await;
            returned.map_err(|error| from_repeatable(&error))?;
        }
        self.end_term(term, false).await.map(drop)
    }

    /// Frees the memory of the sequences that no longer exist.
    pub fn forget_dropped(&self, catalog: &Snapshot, now: Duration) {
        self.memories.lock().retain(|counter, memory| {
            // A request that uses it has a second reference.
            let Some(memory) = Arc::get_mut(memory) else { return true };
            memory.get_mut().is_some_and(|held| {
                let sequence = catalog.sequence_by_id(DescriptorId(held.definition.id));
                sequence.is_some_and(|it| it.counter.0 == *counter)
                    || now < held.reserved.1 + UNKNOWN_KEPT_FOR
            })
        });
    }
}

async fn read_appointment(txn: &mut Transaction) -> txn::Result<Appointment> {
    let stored = txn.get(&[keys::sequence_server()], None).await?.pop().flatten();
    Appointment::decode(stored).map_err(txn::Error::User)
}

/// Ends the present term, without a successor.
pub(super) async fn vacate(txn: &mut Transaction) -> txn::Result<()> {
    let term = read_appointment(txn).await?.term + 1;
    txn.put(keys::sequence_server(), Appointment { term, node: None }.encode())
}

/// The records of these counters; `None` if the term has ended (SQ3).
async fn read_records(
    txn: &mut Transaction,
    term: u64,
    counters: &[u32],
) -> txn::Result<Option<Vec<Option<Bytes>>>> {
    let mut wanted = vec![keys::sequence_server()];
    for counter in counters {
        wanted.push(keys::sequence(DescriptorId(*counter)));
    }
    let mut found = txn.get(&wanted, None).await?.into_iter();
    let appointment = Appointment::decode(found.next().flatten()).map_err(txn::Error::User)?;
    Ok((appointment.term == term).then(|| found.collect()))
}

/// Applies a request to the stored record. `Take` reserves `more` values beyond those that it needs.
async fn change_record(
    txn: &mut Transaction,
    term: u64,
    request: Request,
    held: Option<Held>,
    more: u64,
) -> txn::Result<Reply> {
    let counter = request.counter();
    let Some(mut found) = read_records(txn, term, &[counter]).await? else { return Ok(Reply::NotServing) };
    let exact = Record::found(found.pop().flatten())?
        .map(|record| held.filter(|held| held.is_below(record)).map_or(record.state, |held| held.state()));
    let (state, is_served, reply) = match request {
        Request::Look(of) => return Ok(Reply::State(exact.unwrap_or(of.initial()))),
        Request::Set(_, state) => (state, false, Reply::State(state)),
        Request::Take(of, count) | Request::Reserve(of, count) => {
            let (before, is_take) = (exact.unwrap_or(of.initial()), matches!(request, Request::Take(..)));
            let block = of.take(before, if is_take { count.saturating_add(more) } else { count });
            let mut after = block.map_or(before, |block| block.end());
            if let Some(block) = block.filter(|_| is_take && planted::on(Bug::ServeBeyondBound)) {
                after.last = block.next;
            }
            (after, is_take && block.is_some(), Reply::Values(block))
        }
    };
    txn.put(keys::sequence(DescriptorId(counter)), Record { state, is_served }.encode())?;
    Ok(reply)
}

/// Replaces the bounds of these sequences by their states.
async fn return_values(txn: &mut Transaction, term: u64, all: Vec<Held>) -> txn::Result<()> {
    let counters: Vec<u32> = all.iter().map(|held| held.definition.counter).collect();
    let found = read_records(txn, term, &counters).await?.unwrap_or_default();
    for (held, stored) in all.iter().zip(found) {
        if Record::found(stored)?.is_some_and(|record| held.is_below(record)) {
            txn.put(keys::sequence(DescriptorId(held.definition.counter)), super::encode(held.state()))?;
        }
    }
    Ok(())
}
