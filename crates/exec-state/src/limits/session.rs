//! [`SessionLimits`]: the limits that apply to one session, and where it waits for them (RL4).
//!
//! ```text
//!   before a statement      its share of CPU time; before a transaction's first write, the rate of writes
//!   between batches         its share of CPU time (`admission::due_turn`)
//!   before COMMIT           the stored bytes; the rate of writes, unless it is small and has waited before
//!   from then on            nothing
//! ```

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};

use admission::{FairRate, Payer, Share, Waiting};
use base::Timestamp;
use base::memory::{Account, Quota};
use catalog::DescriptorId;
use datum::Result;
use datum::error::sqlstate;
use parking_lot::Mutex;
use proto::BoxFuture;
use sql::StatementKind;

use super::storage::{self, Room};
use super::{CPU_WAIT, Limit, LimitKind, Meter, WRITE_WAIT, definitions};
use crate::node::Node;
use crate::state::builds::OwnedJob;
use crate::state::{SessionShared, Tx};

/// A commit up to this size does not wait with its locks, if its transaction has waited before its first write.
const SMALL_COMMIT_BYTES: u64 = 8 << 10;
/// See [`SessionLimits::write_buffer_bytes`].
const WRITE_BUFFER_PART: u64 = 8;

/// The limits of a session that is no superuser's.
pub struct SessionLimits {
    /// Is charged the session's CPU time.
    pub payer: Arc<Payer>,
    pid: i32,
    role: DescriptorId,
    database: DescriptorId,
    memory: Account,
    pub(crate) notify_memory: Account,
    kept_memory: Account,
    temp_disk: Account,
    is_any: AtomicBool,
    write_waits: AtomicU32,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    limits: Vec<Arc<Limit>>,
    /// It has waited for the rates of writes since its last commit.
    has_waited: bool,
    /// All writes of the transaction come from DELETE statements.
    only_deletes: bool,
    /// The age of the last transaction that came to its commit, and the bytes that it has paid. A retry has the same age.
    paid: (Timestamp, u64),
}

/// A transaction has come to its commit. Until this is dropped with it, its session waits for no limit.
pub struct Committing {
    payer: Arc<Payer>,
    rooms: Vec<Room>,
}

impl SessionLimits {
    pub(super) fn new(node: &Node, session: &SessionShared, memory: &Account) -> Arc<SessionLimits> {
        Arc::new(SessionLimits {
            payer: Payer::of_session(node.shares.clone(), session.pid),
            pid: session.pid,
            role: session.login.session.id,
            database: session.database,
            memory: memory.clone(),
            notify_memory: node.notify_memory(),
            kept_memory: session.kept_memory.clone(),
            temp_disk: session.temp_disk.clone(),
            is_any: AtomicBool::new(false),
            write_waits: AtomicU32::new(0),
            state: Mutex::default(),
        })
    }

    /// Takes those of all limits that apply to it. What it has reserved moves to them.
    pub(super) fn follow<'a>(&self, all: impl Iterator<Item = &'a Arc<Limit>>) {
        let applies = |limit: &&Arc<Limit>| {
            limit.role.is_none_or(|id| id == self.role) && limit.database.is_none_or(|id| id == self.database)
        };
        let limits: Vec<Arc<Limit>> = all.filter(applies).cloned().collect();
        let quotas = |kind: LimitKind| -> Vec<Arc<Quota>> {
            let quotas = limits.iter().filter_map(|limit| match &limit.meter {
                Meter::Quota(quota) if limit.kind == kind => Some(quota.clone()),
                _ => None,
            });
            quotas.collect()
        };
        for memory in [&self.memory, &self.notify_memory, &self.kept_memory] {
            memory.set_quotas(quotas(LimitKind::Memory));
        }
        self.temp_disk.set_quotas(quotas(LimitKind::TempDisk));
        let shares = limits.iter().filter(|limit| limit.kind == LimitKind::CpuShare);
        let shares: Vec<Share> = shares.map(|it| Share { id: it.id.0, percent: it.value as u8 }).collect();
        self.payer.change(|terms| terms.shares = shares);
        self.is_any.store(!limits.is_empty(), Ordering::Relaxed);
        self.state.lock().limits = limits;
    }

    #[inline]
    pub(super) fn is_any(&self) -> bool {
        self.is_any.load(Ordering::Relaxed)
    }

    /// Whether its writes must pass through the write buffer, where they can be counted.
    pub fn counts_writes(&self) -> bool {
        self.state.lock().limits.iter().any(|it| matches!(it.kind, LimitKind::WriteRate | LimitKind::Storage))
    }

    /// How much of its `memory_limit` the writes of one transaction may keep. The rest is for statements, which would fail.
    pub fn write_buffer_bytes(&self) -> Option<u64> {
        let state = self.state.lock();
        let limits = state.limits.iter().filter(|it| it.kind == LimitKind::Memory);
        limits.map(|it| it.value / WRITE_BUFFER_PART).min()
    }

    pub(super) fn wait_event(&self) -> Option<&'static str> {
        match self.write_waits.load(Ordering::Relaxed) {
            0 => self.payer.is_waiting().then_some(CPU_WAIT),
            _ => Some(WRITE_WAIT),
        }
    }

    /// Waits before a statement of the client that is no transaction control.
    pub fn before_statement<'a>(&'a self, kind: StatementKind, tx: Option<&Tx>) -> BoxFuture<'a, ()> {
        use StatementKind::{Delete, Insert, Merge, Select, Session, Show, Update};
        let has_writes = tx.is_some_and(|tx| tx.txn().has_writes());
        let has_locks = has_writes || tx.is_some_and(Tx::has_locks);
        let writes = matches!(kind, Insert | Update | Delete | Merge);
        let mut state = self.state.lock();
        state.only_deletes = match kind {
            Delete => !has_writes || state.only_deletes,
            Select | Session(_) | Show => has_writes && state.only_deletes,
            _ => false,
        };
        let estimate = state.paid.1.min(SMALL_COMMIT_BYTES);
        let limits = if writes && !has_locks { state.limits.clone() } else { Vec::new() };
        drop(state);
        Box::pin(async move {
            if !limits.is_empty() {
                self.wait_for_rates(&limits, estimate, false).await;
                self.state.lock().has_waited = true;
            }
            self.payer.change(|terms| terms.is_urgent = has_locks);
            if let Some(turn) = self.payer.turn_before_statement() {
                turn.await;
            }
            self.payer.change(|terms| terms.is_urgent = has_locks || writes);
        })
    }

    /// Checks the stored bytes, and waits for the rates of writes.
    ///
    /// # Errors
    /// 53400 above a `storage_limit`.
    pub fn before_commit<'a>(&'a self, node: &'a Node, tx: &'a mut Tx) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            self.payer.change(|terms| terms.is_committing = true);
            let mut committing = Committing { payer: self.payer.clone(), rooms: Vec::new() };
            let (age, bytes) = (tx.txn().age(), tx.txn().written_bytes());
            let (limits, has_waited, only_deletes, paid) = {
                let mut state = self.state.lock();
                let paid = if state.paid.0 == age { state.paid.1 } else { 0 };
                (state.limits.clone(), std::mem::take(&mut state.has_waited), state.only_deletes, paid)
            };
            if limits.iter().any(|limit| limit.kind == LimitKind::Storage) {
                let jobs: Vec<_> = tx.effects.online.builds.iter().map(|build| build.job.clone()).collect();
                let defined = definitions::added_bytes(tx);
                let built = storage::built_bytes(node, &jobs).await?;
                let added = storage::added_bytes(tx.txn()).await? + defined + built;
                if added > 0 {
                    for limit in &limits {
                        committing.rooms.extend(storage::take_room(node, limit, added, only_deletes).await?);
                    }
                }
            }
            let owed = bytes.saturating_sub(paid);
            if owed > SMALL_COMMIT_BYTES || (owed > 0 && !has_waited && paid == 0) {
                self.wait_for_rates(&limits, owed, true).await;
            }
            rates(&limits).into_iter().for_each(|rate| rate.charge(owed as f64));
            self.state.lock().paid = (age, paid + owed);
            tx.committing = Some(Box::new(committing));
            Ok(())
        })
    }

    /// Checks that what the jobs of a transaction have written so far could be committed, so that they cannot fill the
    /// disks first. If that cannot be measured now, the commit decides.
    ///
    /// # Errors
    /// 53400 above a `storage_limit`.
    pub fn check_builds<'a>(&'a self, node: &'a Node, jobs: Vec<Arc<OwnedJob>>) -> BoxFuture<'a, Result<()>> {
        let mut limits = self.state.lock().limits.clone();
        limits.retain(|limit| limit.kind == LimitKind::Storage);
        Box::pin(async move {
            if limits.is_empty() {
                return Ok(());
            }
            let Ok(built @ 1..) = storage::built_bytes(node, &jobs).await else { return Ok(()) };
            for limit in &limits {
                match storage::take_room(node, limit, built, false).await {
                    Ok(Some(room)) => room.give_back(),
                    Err(error) if error.code() == sqlstate::CONFIGURATION_LIMIT_EXCEEDED => {
                        return Err(error);
                    }
                    Ok(None) | Err(_) => {}
                }
            }
            Ok(())
        })
    }

    /// Waits for the rates of writes, and pays for bytes that a job is about to write.
    pub fn before_job_writes(&self, bytes: u64) -> BoxFuture<'_, ()> {
        let limits = self.state.lock().limits.clone();
        Box::pin(async move {
            self.wait_for_rates(&limits, bytes, false).await;
            rates(&limits).into_iter().for_each(|rate| rate.charge(bytes as f64));
        })
    }

    async fn wait_for_rates(&self, limits: &[Arc<Limit>], bytes: u64, is_urgent: bool) {
        let _waiting = Waiting::begin(&self.write_waits);
        for rate in rates(limits) {
            rate.turn(self.pid, bytes as f64, is_urgent, || false).await;
        }
    }
}

fn rates(limits: &[Arc<Limit>]) -> Vec<&FairRate> {
    limits.iter().filter_map(|it| if let Meter::Rate(rate) = &it.meter { Some(rate) } else { None }).collect()
}

impl Drop for Committing {
    fn drop(&mut self) {
        self.payer.change(|terms| terms.is_committing = false);
    }
}
