//! The limits of roles and databases. docs/internals/role-limits.md has the invariants RL1 to RL9.
//!
//! ```text
//!   stored settings ──► each newest catalog ──► Limits ──► SessionLimits of each open session
//!                                                 └ one Limit for each value, which all its sessions at this node share
//! ```
//!
//! A limit is stored like a default of a setting, but it is no setting of a session. So no session can change it (RL1).

mod kind;
mod session;
mod storage;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use admission::FairRate;
use base::map::HashMap;
use base::memory::Quota;
use catalog::{DescriptorId, SettingsDescriptor, Snapshot};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

pub use self::kind::LimitKind;
pub use self::session::{Committing, SessionLimits};
pub(crate) use self::storage::{Room, Storage};
use crate::basics::planted::{self, Bug};
use crate::session::SessionShared;

/// The limits of the newest catalog that a node knows, and the sessions that they can apply to.
#[derive(Default)]
pub(crate) struct Limits(Mutex<Registry>);

#[derive(Default)]
struct Registry {
    limits: BTreeMap<(DescriptorId, LimitKind), Arc<Limit>>,
    /// Counts their changes.
    generation: u64,
    sessions: HashMap<i32, Arc<SessionLimits>>,
}

/// One limit of a role, of a database, or of a role in a database. A change replaces it.
pub(crate) struct Limit {
    /// The id of the descriptor that stores it.
    pub(crate) id: DescriptorId,
    pub(crate) role: Option<DescriptorId>,
    pub(crate) database: Option<DescriptorId>,
    pub(crate) kind: LimitKind,
    pub(crate) value: u64,
    /// For errors: `memory_limit of role "r" (64MB)`.
    pub(crate) label: Arc<str>,
    pub(crate) meter: Meter,
}

/// What a limit counts at this node.
pub(crate) enum Meter {
    /// `Node::shares` counts it, together with the requests of other nodes.
    Share,
    Rate(FairRate),
    Quota(Arc<Quota>),
    Storage(Storage),
}

impl Limits {
    /// Takes the limits of a new catalog, and gives them to the open sessions (RL1).
    pub fn follow(&self, catalog: &Snapshot) {
        let mut registry = self.0.lock();
        let (mut limits, mut kept) = (BTreeMap::new(), 0);
        for settings in catalog.all_settings() {
            for (name, text) in &settings.values {
                let Some(new) = Limit::stored(catalog, settings, name, text) else { continue };
                let key = (new.id, new.kind);
                let same = registry.limits.get(&key).filter(|old| old.label == new.label).cloned();
                kept += usize::from(same.is_some());
                limits.insert(key, same.unwrap_or_else(|| Arc::new(new)));
            }
        }
        if kept == limits.len() && kept == registry.limits.len() {
            return;
        }
        for (key, old) in &registry.limits {
            if let Meter::Rate(rate) = &old.meter
                && limits.get(key).is_none_or(|new| !Arc::ptr_eq(old, new))
            {
                rate.set(None);
            }
        }
        registry.limits = limits;
        registry.generation += 1;
        if !planted::on(Bug::LimitsOnlyAtLogin) {
            registry.sessions.values().for_each(|session| session.follow(registry.limits.values()));
        }
    }

    pub fn generation(&self) -> u64 {
        self.0.lock().generation
    }

    /// Gives a session the present limits, and all later ones.
    pub fn enter(&self, pid: i32, limits: &Arc<SessionLimits>) {
        let mut registry = self.0.lock();
        limits.follow(registry.limits.values());
        registry.sessions.insert(pid, limits.clone());
    }

    pub fn leave(&self, session: &SessionShared) {
        if session.limits.get().is_some() {
            self.0.lock().sessions.remove(&session.pid);
        }
    }

    pub fn all(&self) -> Vec<Arc<Limit>> {
        self.0.lock().limits.values().cloned().collect()
    }
}

impl Limit {
    /// `None` for an ordinary setting.
    fn stored(catalog: &Snapshot, settings: &SettingsDescriptor, name: &str, text: &str) -> Option<Limit> {
        let kind = LimitKind::named(name)?;
        let value = kind.parse(text).ok()?;
        let role = settings.role.and_then(|id| catalog.role_by_id(id)).map(|it| &it.name);
        let database = settings.database.and_then(|id| catalog.database_by_id(id)).map(|it| &it.name);
        let whose = match (role, database) {
            (Some(role), Some(database)) => format!("role \"{role}\" in database \"{database}\""),
            (Some(role), None) => format!("role \"{role}\""),
            (None, Some(database)) => format!("database \"{database}\""),
            (None, None) => return None,
        };
        let label: Arc<str> = format!("{} of {whose} ({text})", kind.name()).into();
        let meter = match kind {
            LimitKind::CpuShare => Meter::Share,
            LimitKind::WriteRate => {
                let rate = FairRate::default();
                rate.set(Some(value as f64));
                Meter::Rate(rate)
            }
            LimitKind::Memory | LimitKind::TempDisk => Meter::Quota(Quota::new(label.clone(), value)),
            LimitKind::Storage => Meter::Storage(Storage::default()),
        };
        Some(Limit {
            id: settings.id,
            role: settings.role,
            database: settings.database,
            kind,
            value,
            label,
            meter,
        })
    }
}

impl SessionShared {
    /// Its limits, if it has any.
    #[inline]
    pub fn limits(&self) -> Option<&Arc<SessionLimits>> {
        self.limits.get().filter(|limits| limits.is_any())
    }

    /// Runs one poll of the session's work, and charges its CPU time if it has a limit.
    #[inline]
    pub fn metered<T>(&self, poll: impl FnOnce() -> T) -> T {
        match self.limits() {
            Some(limits) => limits.payer.poll(poll),
            None => poll(),
        }
    }

    /// The type and the name of its wait event, if it waits for a limit at this node.
    pub fn limit_wait(&self) -> Option<(&'static str, &'static str)> {
        self.limits()?.wait_event().map(|event| (WAIT_TYPE, event))
    }
}

/// `wait_event_type` and `wait_event` in pg_stat_activity.
pub(crate) const WAIT_TYPE: &str = "Limit";
pub(crate) const CPU_WAIT: &str = "CpuShare";
const WRITE_WAIT: &str = "WriteRate";

/// What a node has counted for one limit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LimitUsage {
    pub(crate) id: u32,
    pub(crate) kind: LimitKind,
    /// In the unit of the limit. Stored bytes are measured by the node that asks.
    pub(crate) used: u64,
    /// The process ids of the sessions that wait there.
    pub(crate) waiting: Vec<i32>,
    pub(crate) waits: u64,
    pub(crate) waited: Duration,
    pub(crate) refusals: u64,
}
