//! [`SessionShared`]: the part of a session that other sessions may see, and that its statements share.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use advisory_locks::SessionLocks;
use base::TxnId;
use base::map::HashMap;
use base::memory::Reservation;
use base::round_trips::RoundTrips;
use catalog::DescriptorId;
use datum::Error;
use parking_lot::Mutex;

use crate::basics::api::{Severity, Startup};
use crate::basics::seldom_used::SeldomUsed;
use crate::basics::time::to_decimal;
use crate::session::audit_classes::{Class, Classes};
use crate::session::cancel::CancelHandle;
use crate::session::counters::SessionCounters;
use crate::session::domain_cache::DomainCache;
use crate::session::limits::SessionLimits;
use crate::session::notify::{Channel, Listening, Mailbox};
use crate::session::settings::{Identity, RareSettings, Settings};
use crate::session::watched::Watched;

/// What a session is doing, for pg_stat_activity.
#[derive(Clone, Debug, Default)]
pub struct Activity {
    /// Text of the running statement, or of the last one.
    pub query: String,
    /// When it started: microseconds since 2000-01-01 UTC.
    pub query_start: i64,
    /// When the state last changed.
    pub state_change: i64,
    /// When the transaction began, if there is one.
    pub xact_start: Option<i64>,
    /// The statement has arrived outside of a transaction, and has not begun one yet.
    pub precedes_transaction: bool,
    /// active, idle, idle in transaction, idle in transaction (aborted)
    pub state: &'static str,
    /// The statement waits for a stored job.
    pub awaits_job: bool,
    /// The microseconds for which it has been active, and idle in a transaction, since they were last counted.
    busy_times: (i64, i64),
}

/// The settings to restore at the end of a transaction.
#[derive(Clone)]
pub struct SettingsFrame {
    pub(crate) at_start: Settings,
    pub at_commit: Settings,
    /// The channels that the session listens on after a commit, if the transaction has changed them.
    pub channels: Option<Vec<String>>,
}

/// The part of a session that other sessions may see, and that its statements share.
pub struct SessionShared {
    /// Process id as the client knows it.
    pub pid: i32,
    /// Secret of cancel requests.
    pub secret: i32,
    /// Its roles at the login.
    pub login: Arc<Identity>,
    /// Its database.
    pub database: DescriptorId,
    /// The database's name.
    pub database_name: String,
    /// Its connection.
    pub connection: ClientConnection,
    /// When the session began.
    pub started: i64,
    /// Cancels its statements, or ends it.
    pub cancel: CancelHandle,
    /// Counts its prepared statements and cursors. The session enforces their limit.
    pub kept_memory: base::memory::Account,
    /// Counts its temporary files.
    pub(crate) temp_disk: base::memory::Account,
    /// Those of them that `temp_file_limit` bounds: all but those of its write buffer.
    pub(super) spill_files: base::memory::Account,
    /// Only a client's session has them, and a superuser's has none.
    pub(crate) limits: OnceLock<Arc<SessionLimits>>,
    activity: Mutex<Activity>,
    /// See [`SessionShared::is_audited`].
    audited: AtomicBool,
    settings: Mutex<Settings>,
    /// These two follow the settings, and can be read without their lock.
    settings_generation: AtomicU64,
    has_rare_settings: AtomicBool,
    pub notices: SeldomUsed<super::notices::Notices>,
    pub(super) held_values: Mutex<super::variable_memory::HeldValues>,
    pub(super) progress_notices: super::progress_notices::ProgressNotices,
    pub(super) build: super::build_progress::ShownBuild,
    /// The settings at the start of the transaction, and those that apply if it commits.
    pub frame: Mutex<Option<SettingsFrame>>,
    /// The frame of the last transaction, if that has changed no setting.
    spare_frame: Mutex<Option<SettingsFrame>>,
    pub sequences: SeldomUsed<SequenceValues>,
    /// The constraints of domains.
    pub(crate) domains: DomainCache,
    pub notifications: Notifications,
    /// The prepared statements, by name.
    pub prepared: Mutex<BTreeMap<String, Arc<super::ListedStatement>>>,
    /// The source of random() after setseed().
    pub(crate) seeded: Mutex<Option<super::seeded_random::SeededRandom>>,
    /// The time in the session's last UUID of version 7.
    pub(crate) last_ascending_timestamp: Mutex<i64>,
    pub advisory: SessionLocks,
    pub table_locks: table_locks::SessionLocks,
    pub builds: super::builds::OwnedJobs,
    pub counters: SessionCounters,
    /// How often its statements and commits have waited for other nodes.
    pub round_trips: RoundTrips,
    pub routines: RoutineState,
    /// What was seen of its waits for locks.
    pub watched: Watched,
    /// The current transaction, or the last one.
    txn: Mutex<Option<TxnId>>,
    /// See [`SessionShared::began`].
    began: AtomicI64,
    temporary: OnceLock<DescriptorId>,
    pub temporary_commits: super::TemporaryCommits,
    /// See [`SessionShared::is_read_only`].
    pub(crate) read_only: AtomicBool,
    /// See [`SessionShared::is_on_standby`].
    pub(super) on_standby: AtomicBool,
    /// See [`SessionShared::outlast_demotion`].
    pub(super) changes_role: AtomicBool,
    /// See [`SessionShared::isolation`].
    pub(crate) isolation: super::isolation::Isolation,
    pub(crate) transaction_ids: SeldomUsed<super::transaction_ids::TransactionIds>,
    /// The last imported snapshot, and when its transaction began.
    pub imported: Mutex<Option<(base::Timestamp, i64)>>,
    /// The timestamp of its last commit that has written something.
    pub last_commit: Mutex<Option<base::Timestamp>>,
    /// In how many ranges writes of the running statement were committed, if in several. Its procedures set this too.
    pub committed_ranges: std::sync::atomic::AtomicU32,
    pub last_read: Mutex<super::last_read::LastRead>,
    /// Counts the calls of functions on replication slots.
    pub slot_calls: AtomicU64,
    /// COMMIT may have to empty or drop temporary tables.
    pub on_commit: AtomicBool,
    pub(crate) role_scopes: RoleScopes,
    /// It applies the changes of a subscription.
    pub is_subscription: AtomicBool,
    /// It does work that nobody has asked for. Its scans are not counted, and its schema changes end with it and fail
    /// instead of slowing writers down (VX8).
    pub is_maintenance: AtomicBool,
    /// The class of an audited change that a nested session has made in the current transaction.
    pub nested_change: Mutex<Option<Class>>,
}

/// The connection of a session's client.
pub struct ClientConnection {
    /// Peer address.
    pub peer: String,
    /// The connection of its client.
    pub socket: base::env::Socket,
    /// How the connection is encrypted.
    pub tls: Option<security::Encrypted>,
    /// It is a replication connection.
    pub is_replication: bool,
    /// The value of `SYSTEM_USER`.
    pub system_user: Option<String>,
}

/// What `currval` and `lastval` return.
#[derive(Clone, Default)]
pub struct SequenceValues {
    pub currval: HashMap<DescriptorId, i64>,
    pub lastval: Option<DescriptorId>,
}

/// The state of LISTEN and NOTIFY in a session.
#[derive(Default)]
pub struct Notifications {
    pub mailbox: Arc<Mailbox>,
    pub(crate) notification_memory: SeldomUsed<Option<Reservation>>,
    pub listening: SeldomUsed<Listening>,
}

/// The routines and triggers that a session has compiled or is running.
#[derive(Default)]
pub struct RoutineState {
    pub compiled: super::routine_cache::RoutineCache,
    pub call_stack: super::call_stack::CallStack,
    /// The number of triggers that are running.
    pub trigger_depth: std::sync::atomic::AtomicI32,
    /// The event of the innermost event trigger that is running.
    pub event: parking_lot::Mutex<Option<Arc<super::firing_event::FiringEvent>>>,
    /// The transaction of the login triggers is running.
    pub is_logging_in: std::sync::atomic::AtomicBool,
    /// A trigger has fired for a change of `cron.job`, and no commit has followed.
    pub has_changed_cron: std::sync::atomic::AtomicBool,
    /// Those of the last statement that has read the past, and of the cursors that were open then.
    pub past_lookups: parking_lot::Mutex<sql::Lookups>,
    /// The prepared statements of the client's session, where its nested sessions find them. `exec` knows their type.
    pub statements: OnceLock<std::sync::Weak<dyn std::any::Any + Send + Sync>>,
    /// How often routines have prepared or deallocated a statement.
    pub statement_changes: AtomicU64,
}

/// The nested scopes in which a session acts as another role, or is restricted.
#[derive(Default)]
pub(crate) struct RoleScopes {
    /// The number of [`FixedRole`](super::FixedRole)s that exist.
    pub(crate) fixed_roles: std::sync::atomic::AtomicU32,
    /// The id of the current role before the first of them.
    pub(super) outer_role: std::sync::atomic::AtomicU32,
    /// The id of the current role before the last of them.
    pub(super) calling_role: std::sync::atomic::AtomicU32,
    /// The number of security-restricted operations under way.
    pub(super) restrictions: std::sync::atomic::AtomicU32,
}

impl SessionShared {
    #[expect(clippy::too_many_arguments, reason = "called from one place")]
    pub fn new(
        pid: i32,
        secret: i32,
        database: DescriptorId,
        database_name: String,
        startup: &Startup,
        started: i64,
        settings: Settings,
        advisory: SessionLocks,
        table_locks: table_locks::SessionLocks,
    ) -> SessionShared {
        settings.apply_to(&startup.socket);
        let temp_disk = base::memory::Account::root("temporary files", u64::MAX);
        SessionShared {
            pid,
            secret,
            login: settings.identity().clone(),
            database,
            database_name,
            connection: ClientConnection {
                peer: startup.peer.clone(),
                socket: startup.socket.clone(),
                tls: startup.tls.clone(),
                is_replication: startup.is_replication,
                system_user: startup.system_user.clone(),
            },
            started,
            cancel: CancelHandle::new(),
            kept_memory: base::memory::Account::root("what a session keeps", u64::MAX),
            spill_files: temp_disk.child("files of statements", u64::MAX),
            temp_disk,
            limits: OnceLock::new(),
            activity: Mutex::new(Activity { state: "idle", state_change: started, ..Activity::default() }),
            audited: AtomicBool::new(settings.cached().audit != Classes::default()),
            settings_generation: AtomicU64::new(settings.generation),
            has_rare_settings: AtomicBool::new(settings.cached().rare.is_some()),
            on_standby: AtomicBool::new(settings.is_on(super::read_only::IN_HOT_STANDBY)),
            settings: Mutex::new(settings),
            notices: SeldomUsed::default(),
            held_values: Mutex::default(),
            progress_notices: Default::default(),
            build: Default::default(),
            frame: Mutex::default(),
            spare_frame: Mutex::default(),
            sequences: SeldomUsed::default(),
            domains: DomainCache::default(),
            notifications: Notifications::default(),
            prepared: Mutex::default(),
            seeded: Mutex::default(),
            last_ascending_timestamp: Mutex::new(i64::MIN),
            advisory,
            table_locks,
            builds: Default::default(),
            counters: SessionCounters::new(started),
            round_trips: RoundTrips::default(),
            routines: RoutineState::default(),
            watched: Default::default(),
            txn: Mutex::default(),
            began: AtomicI64::new(0),
            temporary: OnceLock::new(),
            temporary_commits: super::TemporaryCommits::default(),
            read_only: AtomicBool::new(false),
            changes_role: AtomicBool::new(false),
            isolation: Default::default(),
            transaction_ids: SeldomUsed::default(),
            imported: Mutex::default(),
            last_commit: Mutex::default(),
            committed_ranges: Default::default(),
            last_read: Mutex::default(),
            slot_calls: Default::default(),
            on_commit: AtomicBool::new(false),
            role_scopes: RoleScopes::default(),
            is_subscription: AtomicBool::new(false),
            is_maintenance: AtomicBool::new(false),
            nested_change: Mutex::default(),
        }
    }

    /// Whether its statements may need audit records: it has had an `audit_log`, or has used an audited table.
    pub fn is_audited(&self) -> bool {
        self.audited.load(Ordering::Relaxed)
    }

    pub fn start_auditing(&self) {
        self.audited.store(true, Ordering::Relaxed);
    }

    /// A channel of its database.
    pub fn channel(&self, name: &str) -> Channel {
        (self.database.0, name.to_owned())
    }

    /// The id of the current or last transaction: it identifies the session in waits for row locks.
    pub fn txn(&self) -> Option<TxnId> {
        *self.txn.lock()
    }

    pub fn set_txn(&self, txn: TxnId) {
        *self.txn.lock() = Some(txn);
    }

    /// When the current or last transaction began. No two of the session have the same time, even if the clock stands.
    pub fn began(&self) -> i64 {
        self.began.load(Ordering::Relaxed)
    }

    /// A transaction begins. Returns its start: as in PostgreSQL, the arrival of its first statement.
    pub fn begin_transaction(&self, now: impl FnOnce() -> i64) -> i64 {
        let mut activity = self.activity.lock();
        let start =
            if std::mem::take(&mut activity.precedes_transaction) { activity.query_start } else { now() };
        activity.xact_start = Some(start);
        self.began.store(start.max(self.began() + 1), Ordering::Relaxed);
        start
    }

    /// The session has no transaction any more, although its statement may go on.
    pub fn forget_xact_start(&self) {
        self.activity.lock().xact_start = None;
    }

    /// The id of the session's temporary schema. `None` until a transaction that made an object in it has committed.
    pub fn temporary(&self) -> Option<DescriptorId> {
        self.temporary.get().copied()
    }

    /// Sets the id of the temporary schema, if it has none. Returns the id that it has.
    pub fn set_temporary(&self, id: DescriptorId) -> DescriptorId {
        *self.temporary.get_or_init(|| id)
    }

    /// What the session is doing.
    pub fn activity(&self) -> Activity {
        self.activity.lock().clone()
    }

    /// A part of [`SessionShared::activity`], without a copy of its text.
    pub fn read_activity<T>(&self, read: impl FnOnce(&Activity) -> T) -> T {
        read(&self.activity.lock())
    }

    /// Unless it is idle: whether it runs a statement, and when its transaction began.
    pub(crate) fn busy_since(&self) -> Option<(bool, i64)> {
        let Activity { state, xact_start, query_start, .. } = *self.activity.lock();
        (state != "idle").then_some((state == "active", xact_start.unwrap_or(query_start)))
    }

    pub fn set_activity(&self, change: impl FnOnce(&mut Activity)) {
        let mut activity = self.activity.lock();
        let (state, since) = (activity.state, activity.state_change);
        change(&mut activity);
        let passed = (activity.state_change - since).max(0);
        match state {
            "idle" => {}
            "active" => activity.busy_times.0 += passed,
            _ => activity.busy_times.1 += passed,
        }
    }

    /// The microseconds for which the session has been active, and idle in a transaction, since the last call.
    pub(crate) fn take_busy_times(&self) -> (i64, i64) {
        std::mem::take(&mut self.activity.lock().busy_times)
    }

    /// Counts an error for pg_stat_database, if it is a deadlock.
    pub fn count_if_deadlock(&self, error: &Error) {
        if error.code() == datum::error::sqlstate::DEADLOCK_DETECTED {
            self.counters.add(system_views::Counter::Deadlocks, 1);
        }
    }

    /// The session's settings.
    pub fn settings(&self) -> Settings {
        self.settings.lock().clone()
    }

    pub fn change_settings<T>(&self, change: impl FnOnce(&mut Settings) -> T) -> T {
        let mut settings = self.settings.lock();
        let result = change(&mut settings);
        self.settings_generation.store(settings.generation, Ordering::Relaxed);
        self.has_rare_settings.store(settings.cached().rare.is_some(), Ordering::Relaxed);
        result
    }

    /// See [`Settings::generation`].
    pub fn settings_generation(&self) -> u64 {
        self.settings_generation.load(Ordering::Relaxed)
    }

    /// Takes no lock if all of these settings are off.
    pub fn rare_settings(&self) -> RareSettings {
        let has_any = self.has_rare_settings.load(Ordering::Relaxed);
        has_any.then(|| self.settings.lock().cached().rare).flatten().unwrap_or_default()
    }

    /// Sets (`None`: resets) a setting, for the transaction only if `local`. Returns its canonical name.
    pub fn set(&self, name: &str, value: Option<&str>, local: bool) -> datum::Result<String> {
        let name = self.change_settings(|settings| settings.set(name, value))?;
        if name == catalog::AUDIT_LOG {
            self.start_auditing();
        }
        if name.starts_with("tcp_") {
            self.settings.lock().apply_to(&self.connection.socket);
        }
        if name == "transaction_timeout" {
            self.cancel.limit_transaction(self.rare_settings().transaction_timeout);
        }
        if !local && let Some(frame) = &mut *self.frame.lock() {
            frame.at_commit.set(&name, value)?;
        }
        Ok(name)
    }

    /// Applies a change that cannot fail, for the transaction only if `local`.
    pub fn apply(&self, local: bool, change: impl Fn(&mut Settings)) {
        self.change_settings(&change);
        if !local && let Some(frame) = &mut *self.frame.lock() {
            change(&mut frame.at_commit);
        }
    }

    pub fn begin_frame(&self) {
        let mut frame = self.frame.lock();
        if frame.is_none() {
            self.cancel.transaction_begins(self.rare_settings().transaction_timeout);
            let spare = self.spare_frame.lock().take().filter(|spare| self.is_unchanged(spare));
            *frame = Some(spare.unwrap_or_else(|| SettingsFrame {
                at_start: self.settings(),
                at_commit: self.settings(),
                channels: None,
            }));
        }
    }

    fn is_unchanged(&self, frame: &SettingsFrame) -> bool {
        [frame.at_start.generation, frame.at_commit.generation] == [self.settings_generation(); 2]
            && frame.channels.is_none()
    }

    /// Restores the settings from the start of the transaction.
    pub fn rewind_frame(&self) {
        self.transaction_ids.lock().rewind();
        self.free_notification_memory();
        if let Some(frame) = &mut *self.frame.lock() {
            (frame.at_commit, frame.channels) = (frame.at_start.clone(), None);
            self.restore_settings(&frame.at_start);
        }
    }

    pub fn end_frame(&self, committed: bool) {
        self.cancel.transaction_ends();
        self.advisory.end_transaction();
        self.table_locks.end_transaction();
        self.builds.end_transaction(committed);
        if let Some(mut ids) = self.transaction_ids.if_used() {
            ids.clear(committed);
        }
        self.free_notification_memory();
        let Some(frame) = self.frame.lock().take() else { return };
        if let Some(numbers) = &self.settings.lock().format().tid_numbers {
            numbers.end_transaction();
        }
        match self.is_unchanged(&frame) {
            true => *self.spare_frame.lock() = Some(frame),
            false => self.restore_settings(if committed { &frame.at_commit } else { &frame.at_start }),
        }
    }

    fn restore_settings(&self, earlier: &Settings) {
        self.change_settings(|settings| {
            let generation = settings.generation;
            if earlier.generation != generation {
                *settings = earlier.clone();
                settings.generation = generation + 1;
            }
        });
    }

    fn free_notification_memory(&self) {
        if let Some(mut memory) = self.notifications.notification_memory.if_used() {
            *memory = None;
        }
    }

    pub fn notice(&self, severity: Severity, notice: Error) {
        if self.shows(severity) {
            self.notices.lock().push(severity, notice);
        }
    }

    /// Whether the client wants notices of this severity.
    pub(super) fn shows(&self, severity: Severity) -> bool {
        let level = self.settings.lock().get("client_min_messages").unwrap_or_default();
        match level.as_str() {
            "error" | "fatal" | "panic" => severity == Severity::Info,
            "warning" => matches!(severity, Severity::Info | Severity::Warning),
            "log" => severity != Severity::Debug,
            level if level.starts_with("debug") => true,
            _ => !matches!(severity, Severity::Log | Severity::Debug),
        }
    }

    /// The session's roles.
    pub fn identity(&self) -> Arc<Identity> {
        self.settings.lock().identity().clone()
    }

    /// The present name of the role that has logged in. Views decide by this name who sees the session.
    pub fn shown_user(&self, catalog: &catalog::Snapshot) -> String {
        catalog.present_role_name(self.login.session.id, &self.login.session.name)
    }

    /// SQL's session_user.
    pub fn session_user(&self) -> String {
        self.identity().session.name.clone()
    }

    /// The token that the session's transactions must reach.
    pub fn read_after(&self) -> Option<base::Timestamp> {
        self.rare_settings().read_after
    }

    /// The value of [`crate::session::settings::LAST_COMMIT`].
    pub(super) fn shown_last_commit(&self) -> String {
        self.last_commit.lock().map(to_decimal).unwrap_or_default()
    }

    /// For how long its statements were seen to wait for locks. Each look that finds a wait adds the time since the
    /// look before, so the sum is right for many short waits, but not the part of one of them.
    #[inline]
    pub fn lock_wait_total(&self) -> Duration {
        Duration::from_micros(self.watched.lock_wait_us.load(Ordering::Relaxed))
    }
}
