//! [`SessionLimits`]: the limits that apply to one session. [`crate::transaction::limit_checks`] says where it waits for them.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};

use admission::{Payer, Share, Shares};
use base::Timestamp;
use base::memory::{Account, Quota};
use catalog::DescriptorId;
use parking_lot::Mutex;

use super::storage::Room;
use super::{CPU_WAIT, Limit, LimitKind, Meter, WRITE_WAIT};
use crate::session::SessionShared;

/// See [`SessionLimits::write_buffer_bytes`].
const WRITE_BUFFER_PART: u64 = 8;

/// The limits of a session that is no superuser's.
pub struct SessionLimits {
    /// Is charged the session's CPU time.
    pub payer: Arc<Payer>,
    pub(crate) pid: i32,
    role: DescriptorId,
    database: DescriptorId,
    memory: Account,
    pub(crate) notify_memory: Account,
    kept_memory: Account,
    temp_disk: Account,
    is_any: AtomicBool,
    pub(crate) write_waits: AtomicU32,
    pub(crate) state: Mutex<State>,
}

#[derive(Default)]
pub(crate) struct State {
    pub(crate) limits: Vec<Arc<Limit>>,
    /// It has waited for the rates of writes since its last commit.
    pub(crate) has_waited: bool,
    /// All writes of the transaction come from DELETE statements.
    pub(crate) only_deletes: bool,
    /// The age of the last transaction that came to its commit, and the bytes that it has paid. A retry has the same age.
    pub(crate) paid: (Timestamp, u64),
}

/// A transaction has come to its commit. Until this is dropped with it, its session waits for no limit.
pub struct Committing {
    pub(crate) payer: Arc<Payer>,
    pub(crate) rooms: Vec<Room>,
}

impl SessionLimits {
    pub(crate) fn new(
        session: &SessionShared,
        shares: &Arc<Shares>,
        memory: &Account,
        notify_memory: Account,
    ) -> Arc<SessionLimits> {
        Arc::new(SessionLimits {
            payer: Payer::of_session(shares.clone(), session.pid),
            pid: session.pid,
            role: session.login.session.id,
            database: session.database,
            memory: memory.clone(),
            notify_memory,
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
}

impl Drop for Committing {
    fn drop(&mut self) {
        self.payer.change(|terms| terms.is_committing = false);
    }
}
