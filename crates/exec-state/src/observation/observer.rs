//! [`Observer`]: a role that looks at the cluster without a SQL session, as the console does.
//!
//! It has the privileges of the role in SQL. It needs no transaction, so it also works without a quorum: then the
//! last known catalog decides, as for a SQL login.

use std::sync::Arc;
use std::time::Duration;

use base::{Key, Span};
use catalog::access::{Privileges, Rights};
use catalog::{Descriptor, DescriptorId, SessionCatalog, Snapshot, system};
use datum::Result;
use proto::BoxFuture;

use crate::basics::api::Startup;
use crate::basics::table_key;
use crate::node::Node;
use crate::node::login::Credentials;
use crate::node::statement_stats::StatementKey;
use crate::observation::past_visibility;
use crate::observation::table_reports::TableName;
use crate::services::job_rows::ROW_TTL_KIND;

/// How long a login waits for the present catalog.
const LOGIN_WAIT_MAX: Duration = Duration::from_secs(3);

/// The roles and their privileges at one moment.
pub struct Roles<'a> {
    node: &'a Node,
    catalog: Arc<Snapshot>,
}

impl Node {
    /// The roles as they are now, if the catalog answers soon.
    pub fn present_roles(&self) -> BoxFuture<'_, Roles<'_>> {
        Box::pin(async move {
            let present = tokio::time::timeout(LOGIN_WAIT_MAX, self.catalog_for_privileges()).await;
            let catalog = present.ok().and_then(Result::ok).unwrap_or_else(|| self.catalog.latest());
            Roles { node: self, catalog }
        })
    }

    /// The roles as they were at most a second ago, if the catalog answers.
    pub fn recent_roles(&self) -> BoxFuture<'_, Roles<'_>> {
        Box::pin(async move {
            if let Some(reading) = self.follow_catalog() {
                reading.await;
            }
            Roles { node: self, catalog: self.catalog.latest() }
        })
    }

    /// Counts and audits the login of an observer.
    pub fn observer_logged_in(&self, startup: &Startup) {
        self.note_login(startup, Ok(0));
    }
}

impl Roles<'_> {
    /// See [`Node::credentials`].
    pub fn credentials(&self, user: &str) -> Credentials {
        self.node.credentials_in(self.catalog.clone(), user)
    }

    /// The observer for a client that has authenticated.
    ///
    /// # Errors
    /// As `Session::open`.
    pub fn admit(&self, startup: &Startup) -> Result<Observer> {
        let login = self.node.login_in(self.catalog.clone(), startup)?;
        // It does not count, so only a limit of 0 refuses it.
        login.limits.check(startup, 1, 1)?;
        let role = login.settings.identity().current();
        Ok(self.observer(login.database.id, (role.id, &role.name), true))
    }

    /// The observer of an insecure node, which sees everything.
    pub fn unchecked(&self) -> Observer {
        self.observer(system::HOLDFAST, (system::ROOT, system::OWNER), false)
    }

    fn observer(&self, database: DescriptorId, role: (DescriptorId, &str), enforced: bool) -> Observer {
        let rights = Rights::new(self.catalog.clone(), None, database, role, enforced);
        Observer { catalog: self.catalog.clone(), rights }
    }
}

/// Whether a user sees the statements, jobs and schedules of a role.
pub(crate) fn sees_work_of(rights: &Rights, catalog: &Snapshot, role: &str) -> bool {
    let user = &rights.user;
    user.has_role(system::READ_ALL_STATS) || catalog.role(role).is_some_and(|role| user.has_role(role.id))
}

/// What stands for a message of a role's work that may quote rows. `None` if the user has that role's privileges.
fn withheld(rights: &Rights, catalog: &Snapshot, role: &str) -> Option<String> {
    let user = &rights.user;
    if user.unrestricted || catalog.role(role).is_some_and(|role| user.has_role(role.id)) {
        return None;
    }
    Some(format!("only role \"{role}\" and superusers see the message"))
}

/// Takes the text out of a job's errors if it may quote rows, unless the user has the privileges of the job's role.
pub(crate) fn hide_values(job: &mut ::jobs::JobStatus, rights: &Rights, catalog: &Snapshot) {
    let Some(instead) = withheld(rights, catalog, &job.user) else { return };
    // Their errors repeat rows, and what another server has answered to rows and credentials.
    // Other jobs try again or pause only after errors of the cluster or of a store for backups.
    let is_stream = matches!(job.kind.as_str(), "CHANGEFEED" | "SUBSCRIPTION");
    if is_stream && job.obstacle.is_some() {
        let state = if job.is_retrying() { "trying again" } else { "paused" };
        job.activity = Some(format!("{state} after an error: {instead}"));
        job.obstacle = None;
    }
    if job.kind == ROW_TTL_KIND {
        for warning in &mut job.warnings {
            *warning = datum::Error::new(datum::error::sqlstate::WARNING, instead.clone());
        }
    }
    // Resources, operators and external systems: a monitor needs these, and they are about no row.
    let is_about_cluster = |code: &str| {
        ["08", "28", "40", "53", "55", "57", "58", "72"].iter().any(|class| code.starts_with(class))
    };
    if let Some(error) = job.error.as_mut().filter(|it| is_stream || !is_about_cluster(it.code())) {
        let message = format!("SQLSTATE {}: {instead}", error.code());
        *error = datum::Error::new(datum::error::sqlstate::INSUFFICIENT_PRIVILEGE, message);
    }
}

/// The same for a schedule. That of a table with row TTL repeats the error or the warning of its last job.
pub(crate) fn hide_schedule_values(
    schedule: &mut ::jobs::ScheduleStatus,
    rights: &Rights,
    catalog: &Snapshot,
) {
    if schedule.id.owner().is_some()
        && schedule.last_error.is_some()
        && let Some(instead) = withheld(rights, catalog, &schedule.user)
    {
        schedule.last_error = Some(instead);
    }
}

/// A role and the catalog that decides what it may see outside of a session.
pub struct Observer {
    catalog: Arc<Snapshot>,
    rights: Rights,
}

impl Observer {
    /// Whether it may see ranges, and the work of all roles.
    pub fn sees_cluster(&self) -> bool {
        self.rights.user.has_role(system::READ_ALL_STATS)
    }

    /// Whether it may read a view of pg_catalog. PUBLIC may, unless that was revoked.
    pub fn may_read(&self, view: &str) -> bool {
        let view = system::table(system::PG_CATALOG, view);
        view.is_some_and(|view| self.rights.require(view.id, Privileges::SELECT).is_ok())
    }

    /// Whether it sees the statements of the sessions of a role, as in pg_stat_activity.
    pub fn sees_sessions_of(&self, role: &str) -> bool {
        sees_work_of(&self.rights, &self.catalog, role)
    }

    /// Takes out of a job what it may not see.
    pub fn hide_values(&self, job: &mut ::jobs::JobStatus) {
        hide_values(job, &self.rights, &self.catalog);
    }

    /// Takes out of a schedule what it may not see.
    pub fn hide_schedule_values(&self, schedule: &mut ::jobs::ScheduleStatus) {
        hide_schedule_values(schedule, &self.rights, &self.catalog);
    }

    /// Whether it sees the replication slots. They have no owner: each role with REPLICATION may use all of them.
    pub fn sees_slots(&self) -> bool {
        self.sees_cluster() || self.rights.user.role.replication
    }

    /// Whether it sees a subscription of this owner.
    pub fn sees_subscription_of(&self, owner: DescriptorId) -> bool {
        self.sees_cluster() || self.rights.user.has_role(owner)
    }

    /// Whether it sees the text of a row of pg_stat_statements.
    pub fn sees_statement(&self, key: &StatementKey) -> bool {
        self.sees_cluster() || self.rights.user.role.id.0 == key.role
    }

    /// The value for [`history::Query::roles`].
    pub fn visible_roles(&self) -> Option<Vec<u32>> {
        past_visibility::visible_roles(&self.rights.user)
    }

    /// What it may see of a record of the history.
    pub fn visible(&self, record: history::Record) -> Option<history::Record> {
        past_visibility::visible(record, &self.rights.user)
    }

    /// The roles whose constants it sees in the history; `None` for all.
    pub fn roles_with_constants(&self) -> Option<&[DescriptorId]> {
        let user = &self.rights.user;
        (!user.unrestricted).then_some(user.roles.as_slice())
    }

    /// The OID and the name of each database that has tables, and that it may connect to.
    pub fn databases_with_tables(&self) -> Vec<(u32, &str)> {
        let used: std::collections::BTreeSet<DescriptorId> = self
            .catalog
            .descriptors()
            .filter_map(|(_, descriptor)| match descriptor {
                Descriptor::Table(table) => Some(table.database),
                _ => None,
            })
            .collect();
        self.catalog
            .databases()
            .filter(|it| used.contains(&it.id) && self.rights.require(it.id, Privileges::CONNECT).is_ok())
            .map(|it| (it.id.0, it.name.as_str()))
            .collect()
    }

    /// Its catalog and its role, for a session that reads as this role.
    pub fn catalog_and_role(&self) -> (&Snapshot, DescriptorId) {
        (&self.catalog, self.rights.user.role.id)
    }

    /// Whether it may connect to a database.
    pub fn may_connect(&self, database: DescriptorId) -> bool {
        self.rights.require(database, Privileges::CONNECT).is_ok()
    }

    /// The name of a role, unless it has been dropped.
    pub fn role_name(&self, oid: u32) -> Option<&str> {
        self.catalog.role_by_id(DescriptorId(oid)).map(|role| role.name.as_str())
    }

    /// The name of a database, unless it has been dropped.
    pub fn database_name(&self, oid: u32) -> Option<&str> {
        self.catalog.database_by_id(DescriptorId(oid)).map(|database| database.name.as_str())
    }

    /// Names for the keys of the databases that it may connect to.
    pub fn key_names(&self) -> KeyNames {
        let mut names = KeyNames { tables: Vec::new(), catalogs: Vec::new() };
        let open =
            self.catalog.databases().filter(|it| self.rights.require(it.id, Privileges::CONNECT).is_ok());
        for (number, database) in open.enumerate() {
            names.catalogs.push(SessionCatalog::new(self.catalog.clone(), database.id, "", "", None));
            for table in self.catalog.tables(database.id).filter(|table| !table.indexes.is_empty()) {
                let name = TableName::of(&self.catalog, table);
                if let Some(group) = table.shard_group() {
                    names.tables.push((group.span(), name.clone(), number));
                }
                if table.indexes.iter().any(|index| !table.is_in_group(index)) {
                    names.tables.push((Span::prefix(table.spans().start()), name, number));
                }
            }
        }
        names.tables.sort();
        names
    }
}

/// Shows keys and spans with the names of their tables.
pub struct KeyNames {
    /// The span and the name of each table, and the place of its database in `catalogs`. In key order.
    /// A table in shards has the span of its group, and a second entry if it has other indexes.
    tables: Vec<(Span, TableName, usize)>,
    catalogs: Vec<SessionCatalog>,
}

impl KeyNames {
    /// The tables that have keys in a span.
    pub fn tables_in(&self, span: &Span) -> impl ExactSizeIterator<Item = &TableName> {
        let first = self.tables.partition_point(|(table, ..)| table.end <= span.start);
        let end = self.tables.partition_point(|(table, ..)| table.start < span.end);
        let mut names: Vec<&TableName> =
            self.tables.get(first..end).unwrap_or_default().iter().map(|(_, name, _)| name).collect();
        let mut seen = std::collections::BTreeSet::new();
        names.retain(|name| seen.insert(*name));
        names.into_iter()
    }

    /// A key as SHOW RANGES prints it in the key's own database.
    pub fn key(&self, key: &Key) -> String {
        let at = self.tables.partition_point(|(table, ..)| table.end <= *key);
        let database = self.tables.get(at).map_or(0, |(.., database)| *database);
        let format = datum::settings::default_settings();
        self.catalogs
            .get(database)
            .map_or_else(String::new, |catalog| table_key::pretty(key, catalog, format))
    }
}
