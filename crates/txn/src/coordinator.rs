//! [`Coordinator`]: the state that all transactions of a node share.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use base::backoff::Backoff;
use base::env::Env;
use base::memory::Account;
use base::{NodeId, ProcessId, Timestamp, TxnId};
use hybrid_clock::Clock;
use proto::{KvError, KvSender, Partition, Request, Response, TxnRef};

use crate::buffer::WriteBuffer;
use crate::buffer::run::SpillDir;
use crate::clock_wait::Rounds;
use crate::commit::promises::Promises;
use crate::error::Error;
use crate::export::LastRollCall;
use crate::footprint::{FootprintSample, Footprints};
use crate::intent_resolver::IntentResolver;
use crate::intent_waits::IntentWaits;
use crate::metrics::Metrics;
use crate::planted::{self, Bug};
use crate::push::Peers;
use crate::read::Tries;
use crate::registry::Registry;
use crate::settings::Settings;
use crate::transaction::{Transaction, TxnOptions};

/// The parts of a coordinator.
pub struct Parts {
    /// Sends requests to the KV layer.
    pub sender: Arc<dyn KvSender>,
    /// Tells which keys one command can write.
    pub partition: Arc<dyn Partition>,
    /// The node's hybrid clock.
    pub clock: Clock,
    /// Randomness and tasks.
    pub env: Env,
    /// This node.
    pub node: NodeId,
    /// The current process of the node.
    pub process: ProcessId,
    /// Limits.
    pub settings: Settings,
    /// Where metrics are registered.
    pub registry: base::metrics::Registry,
    /// Memory for write buffers of transactions without an account of their own.
    pub memory: Account,
    /// Asks the coordinators of other nodes. `None`: they count as not answering.
    pub peers: Option<Arc<dyn Peers>>,
}

/// Begins, commits and cleans up transactions; one per node.
pub struct Coordinator {
    pub(crate) sender: Arc<dyn KvSender>,
    pub(crate) partition: Arc<dyn Partition>,
    pub(crate) clock: Clock,
    pub(crate) env: Env,
    pub(crate) node: NodeId,
    pub(crate) process: ProcessId,
    pub(crate) settings: Settings,
    pub(crate) metrics: Metrics,
    pub(crate) memory: Account,
    pub(crate) live: Registry,
    pub(crate) promises: Promises,
    pub(crate) rounds: Rounds,
    /// Locked during a roll call, so that other exports wait for it and share it.
    pub(crate) last_roll_call: tokio::sync::Mutex<LastRollCall>,
    /// See [`Coordinator::fence_local_commits`].
    pub(crate) local_fence_ts: parking_lot::Mutex<Timestamp>,
    pub(crate) footprints: Footprints,
    /// One for each block that loaders may have in flight.
    pub(crate) load_permits: tokio::sync::Semaphore,
    /// See [`Transaction::admit_wide_row`].
    pub(crate) wide_row_permits: Arc<tokio::sync::Semaphore>,
    /// Transactions that have ended without writing, and are still releasing their locks.
    pub(crate) unlocking: Registry,
    pub(crate) peers: Option<Arc<dyn Peers>>,
    pub(crate) spill_dir: Option<Arc<SpillDir>>,
    pub(crate) intent_resolver: IntentResolver,
    pub(crate) intent_waits: IntentWaits,
    /// See [`Coordinator::has_fetched_values`].
    pub(crate) has_fetched_values: AtomicBool,
}

impl Coordinator {
    /// Makes a coordinator, and empties the directory of temporary files.
    ///
    /// # Errors
    /// If that directory cannot be used.
    pub fn new(parts: Parts) -> Result<Arc<Coordinator>, Error> {
        let room = &parts.settings.temp_room;
        let spill_dir = parts.settings.spill_dir.as_deref();
        let spill_dir = spill_dir.map(|path| SpillDir::open(path, room.clone())).transpose()?;
        Ok(Arc::new(Coordinator {
            intent_resolver: IntentResolver::new(
                parts.settings.janitor_queue_max,
                parts.settings.cleanup_delay,
            ),
            intent_waits: IntentWaits::default(),
            has_fetched_values: AtomicBool::new(false),
            sender: parts.sender,
            partition: parts.partition,
            clock: parts.clock,
            env: parts.env.child(),
            node: parts.node,
            process: parts.process,
            metrics: Metrics::new(&parts.registry),
            settings: parts.settings,
            memory: parts.memory,
            live: Registry::default(),
            promises: Promises::default(),
            rounds: Rounds::default(),
            last_roll_call: tokio::sync::Mutex::default(),
            local_fence_ts: parking_lot::Mutex::default(),
            footprints: Footprints::default(),
            wide_row_permits: Arc::new(tokio::sync::Semaphore::new(
                crate::wide_rows::WIDE_ROW_PERMITS as usize,
            )),
            load_permits: tokio::sync::Semaphore::new(crate::loader::NODE_BLOCKS_AT_ONCE.get()),
            unlocking: Registry::default(),
            peers: parts.peers,
            spill_dir,
        }))
    }

    /// Begins a transaction. It only uses memory until it reads or commits.
    ///
    /// # Errors
    /// If the node's clock has failed.
    pub fn begin(self: &Arc<Self>, options: TxnOptions) -> Result<Transaction, Error> {
        let start_ts = self.clock.now()?;
        Ok(Transaction::new(self.clone(), options, start_ts))
    }

    /// [`Coordinator::begin`] that waits for a timestamp if the node's disk has not written for many seconds.
    ///
    /// # Errors
    /// If the node's clock has failed.
    pub async fn wait_begin(self: &Arc<Self>, options: TxnOptions) -> Result<Transaction, Error> {
        let start_ts = self.clock.wait_now().await?;
        Ok(Transaction::new(self.clone(), options, start_ts))
    }

    /// A read-only transaction at a timestamp which this node's clock has passed. Its first statement has begun.
    ///
    /// # Errors
    /// If the node's clock has failed.
    pub async fn read_at(self: &Arc<Self>, at: Timestamp) -> Result<Transaction, Error> {
        let mut txn = self.wait_begin(TxnOptions { read_at: Some(at), ..TxnOptions::default() }).await?;
        txn.begin_statement()?;
        Ok(txn)
    }

    /// The node's clock.
    pub fn clock(&self) -> &Clock {
        &self.clock
    }

    /// The node that coordinates these transactions.
    pub fn node(&self) -> NodeId {
        self.node
    }

    /// The current process of the node.
    pub fn process(&self) -> ProcessId {
        self.process
    }

    /// The limits in force.
    pub fn settings(&self) -> &Settings {
        &self.settings
    }

    /// A buffer for sorting, which uses the temporary files of this node beyond `bytes_max`.
    pub fn sort_buffer(&self, account: &Account, bytes_max: u64) -> WriteBuffer {
        WriteBuffer::new(account, bytes_max, self.spill_dir.clone())
    }

    /// The transactions of this process that hold locks or are being committed.
    pub fn live(&self) -> &Registry {
        &self.live
    }

    /// Waits until a transaction that was rolled back, or had nothing to write, has released its locks. A client that
    /// sees the end of the transaction then finds them free. The wait is limited, in case a leaseholder does not
    /// answer.
    pub async fn unlocked(&self, txn: TxnId) {
        self.unlocking.ended(txn, self.settings.unlock_wait_max).await;
    }

    /// Sends requests to the KV layer, for work outside of transactions.
    pub fn sender(&self) -> &Arc<dyn KvSender> {
        &self.sender
    }

    /// Tells which piece a key lies in.
    pub fn partition(&self) -> &Arc<dyn Partition> {
        &self.partition
    }

    /// The environment of its tasks.
    pub fn env(&self) -> &Env {
        &self.env
    }

    /// How many transactions have committed here, with those that only read.
    pub fn commits(&self) -> u64 {
        let metrics = &self.metrics;
        metrics.read_only.get() + metrics.one_range.get() + metrics.several_ranges.get() + metrics.open.get()
    }

    /// The keys that some transactions have used together since the last call.
    pub fn take_footprints(&self) -> FootprintSample {
        self.footprints.take()
    }

    /// Waits until all background clean-up of this coordinator is done (for tests and drains).
    pub async fn settled(&self) {
        self.intent_resolver.settled().await;
    }

    /// [`Settings::wait_older_max`], and the far round trips of a commit: two for its prepares, and two for its record.
    pub(crate) fn wait_older_max(&self) -> Duration {
        self.settings.wait_older_max + self.env.topology().farthest() * 4
    }

    /// The pause before try number `tries`. It doubles each time, and half of it is random.
    pub(crate) fn pause(&self, tries: u32) -> Duration {
        let backoff = Backoff { first: self.settings.backoff_min, max: self.settings.backoff_max };
        backoff.jittered(tries, self.env.rng())
    }

    pub(crate) fn fresh_ref(&self, age: Timestamp) -> TxnRef {
        let id = if planted::on(Bug::ReuseTxnId) { 1 } else { self.env.rng().next_u128() };
        TxnRef { id: TxnId(id), age, coordinator: self.node, process: self.process }
    }

    pub(crate) async fn send(&self, request: Request) -> Result<Response, KvError> {
        if matches!(request, Request::Get(_))
            && let Ok(answer) = self.sender.try_read(&request)
        {
            return Ok(answer);
        }
        let answer = self.sender.send(request).await;
        self.follow_answer(&answer).await;
        answer
    }

    /// A timestamp in an answer may lie above this node's clock. No later transaction may get a timestamp below it.
    pub(crate) async fn follow_answer(&self, answer: &Result<Response, KvError>) {
        match answer {
            Ok(Response::Committed(at) | Response::Prepared(at))
            | Err(KvError::Uncertain { at, .. } | KvError::AlreadyCommitted(at)) => {
                self.update_clock(*at).await
            }
            Err(KvError::Conflict { at, .. }) if *at != base::Timestamp::MAX => self.update_clock(*at).await,
            Ok(Response::Updated(update)) => {
                if let Some(at) = update.commit_ts {
                    self.update_clock(at).await;
                }
            }
            _ => {}
        }
    }

    /// Moves the clock to or above a timestamp from an answer. A timestamp that is too far ahead is ignored.
    pub(crate) async fn update_clock(&self, seen: Timestamp) {
        if let Err(error) = self.clock.wait_update(seen).await {
            tracing::warn!(%seen, %error, "the clock was not moved to a timestamp in an answer");
        }
    }

    /// Sends an idempotent request until there is an answer. Repeats it after `Unavailable` for a limited time, and
    /// after `Unknown` a few times.
    pub(crate) async fn send_idempotent(&self, request: Request) -> Result<Response, KvError> {
        let mut tries = Tries::start();
        loop {
            match self.send(request.clone()).await {
                Err(
                    error @ (KvError::Unknown(_) | KvError::Unavailable { .. } | KvError::NotLeader { .. }),
                ) if tries.allow_another(&error, self.settings.unavailable_max) => {
                    tokio::time::sleep(self.pause(tries.count)).await;
                    tries.count += 1;
                }
                answer => return answer,
            }
        }
    }
}
