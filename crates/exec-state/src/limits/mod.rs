//! The limits of roles and databases. docs/internals/role-limits.md has the invariants RL1 to RL9.
//!
//! ```text
//!   stored settings ──► each newest catalog ──► Limits ──► SessionLimits of each open session
//!                                                 └ one Limit for each value, which all its sessions at this node share
//! ```
//!
//! A limit is stored like a default of a setting, but it is no setting of a session. So no session can change it (RL1).

mod definitions;
mod kind;
mod report;
mod session;
mod storage;

use std::collections::BTreeMap;
use std::sync::Arc;

use admission::FairRate;
use base::map::HashMap;
use base::memory::{Account, Quota};
use catalog::{DescriptorId, SettingsDescriptor, Snapshot};
use parking_lot::Mutex;

pub use self::kind::LimitKind;
pub use self::report::LimitUsage;
pub(crate) use self::report::rows;
pub use self::session::{Committing, SessionLimits};
use self::storage::Storage;
use crate::node::Node;
use crate::planted::{self, Bug};
use crate::state::SessionShared;

/// A small statement of a superuser may exceed the memory of its node by this much, or by a sixteenth if that is less.
const OVERDRAFT_BYTES_MAX: u64 = 16 << 20;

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
struct Limit {
    /// The id of the descriptor that stores it.
    id: DescriptorId,
    role: Option<DescriptorId>,
    database: Option<DescriptorId>,
    kind: LimitKind,
    value: u64,
    /// For errors: `memory_limit of role "r" (64MB)`.
    label: Arc<str>,
    meter: Meter,
}

/// What a limit counts at this node.
enum Meter {
    /// [`Node::shares`] counts it, together with the requests of other nodes.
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

    pub fn leave(&self, session: &SessionShared) {
        if session.limits.get().is_some() {
            self.0.lock().sessions.remove(&session.pid);
        }
    }

    fn all(&self) -> Vec<Arc<Limit>> {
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

impl Node {
    /// The memory account of a new session. With that of a superuser, an operator can always look and cancel (RL8).
    pub fn session_memory(&self, session: &SessionShared) -> Account {
        let overdraft_bytes = match self.is_superusers(session) {
            true => OVERDRAFT_BYTES_MAX.min(self.memory.bytes_max() / 16),
            false => 0,
        };
        self.memory.session(self.config.session_bytes_max, overdraft_bytes, session.temp_disk.clone())
    }

    /// An account for the notifications of a session's transaction.
    pub(crate) fn notify_memory(&self) -> Account {
        self.memory.child("NOTIFY in one transaction", self.config.session_bytes_max)
    }

    /// Makes a client's session subject to the present and future limits of its database and of the role that has logged in.
    pub fn limit_session(&self, session: &SessionShared, memory: &Account) {
        if self.is_superusers(session) {
            return;
        }
        let limits = session.limits.get_or_init(|| SessionLimits::new(self, session, memory));
        let mut registry = self.catalog.limits.0.lock();
        limits.follow(registry.limits.values());
        registry.sessions.insert(session.pid, limits.clone());
    }

    /// Undoes [`Node::limit_session`] for a session that the node does not list.
    pub fn end_limits(&self, session: &SessionShared) {
        self.catalog.limits.leave(session);
    }

    fn is_superusers(&self, session: &SessionShared) -> bool {
        self.catalog.latest().role_by_id(session.login.session.id).is_some_and(|role| role.superuser)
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
const WAIT_TYPE: &str = "Limit";
const CPU_WAIT: &str = "CpuShare";
const WRITE_WAIT: &str = "WriteRate";
