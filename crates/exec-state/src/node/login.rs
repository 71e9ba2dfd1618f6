//! Logins: what a client must prove, whether its role may open a session, and the settings that the session starts with.
//!
//! The gateway authenticates the client. This module knows the roles.

use std::sync::Arc;

use catalog::access::{Privileges, Rights};
use catalog::{Compatibility, DatabaseDescriptor, DescriptorId, RoleDescriptor, Snapshot, system};
use datum::error::sqlstate;
use datum::{Datum, Error, Result, Type};
use proto::BoxFuture;
use security::scram::Verifier;

use crate::basics::api::{LoginCatalog, Startup};
use crate::basics::error::denied;
use crate::node::{Node, tokens};
use crate::session::limits::LimitKind;
use crate::session::setting_rights::{check_setting, role_to_set};
use crate::session::settings::{Identity, Settings, was_for_anyone};

/// What a client must prove.
pub struct Credentials {
    /// The verifier of its password. `None` if the role does not exist or has no valid password.
    pub password: Option<Verifier>,
    /// The role and all roles that it is a member of, for rules that name a group.
    pub roles: Vec<String>,
    /// The role is a superuser.
    pub is_superuser: bool,
    /// The role is a superuser, or a member of one.
    pub reaches_superuser: bool,
    /// The id of the role, if it exists. A new role of the same name has another one.
    pub role_id: Option<DescriptorId>,
    /// For [`Startup::catalog`].
    pub catalog: LoginCatalog,
}

/// What a session starts with.
pub struct Login {
    pub database: Arc<DatabaseDescriptor>,
    pub settings: Settings,
    pub limits: ConnectionLimits,
}

/// The most sessions that the role and the database of a login may have in the cluster. A superuser has no limits.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub struct ConnectionLimits {
    role: Option<u32>,
    database: Option<u32>,
}

impl ConnectionLimits {
    /// Returns 53300 if the role or the database has too many sessions with these counts.
    pub(crate) fn check(self, startup: &Startup, of_role: usize, of_database: usize) -> Result<()> {
        let is_beyond = |limit: Option<u32>, count: usize| limit.is_some_and(|limit| count > limit as usize);
        let full = if is_beyond(self.role, of_role) {
            format!("role \"{}\"", startup.user)
        } else if is_beyond(self.database, of_database) {
            format!("database \"{}\"", database_name(startup))
        } else {
            return Ok(());
        };
        Err(Error::new(sqlstate::TOO_MANY_CONNECTIONS, format!("too many connections for {full}")))
    }
}

pub(crate) fn database_name(startup: &Startup) -> &str {
    if startup.database.is_empty() { &startup.user } else { &startup.database }
}

impl Node {
    /// The credentials of a role. The answer does not say whether the role exists.
    ///
    /// # Errors
    /// If the catalog cannot be read.
    pub fn credentials<'a>(&'a self, user: &'a str) -> BoxFuture<'a, Result<Credentials>> {
        Box::pin(async move { Ok(self.credentials_in(self.catalog_for_privileges().await?, user)) })
    }

    pub(crate) fn credentials_in(&self, catalog: Arc<Snapshot>, user: &str) -> Credentials {
        let Some(role) = catalog.role(user) else {
            return Credentials {
                password: None,
                roles: Vec::new(),
                is_superuser: false,
                reaches_superuser: false,
                role_id: None,
                catalog: LoginCatalog(catalog),
            };
        };
        let password = role.password.as_deref().filter(|_| !self.has_expired(role)).and_then(Verifier::parse);
        let roles = catalog.roles_of(role.id, DescriptorId(0), false);
        Credentials {
            password,
            is_superuser: role.superuser,
            reaches_superuser: roles
                .iter()
                .any(|id| catalog.role_by_id(*id).is_some_and(|role| role.superuser)),
            role_id: Some(role.id),
            roles: roles.into_iter().filter_map(|id| Some(catalog.role_by_id(id)?.name.clone())).collect(),
            catalog: LoginCatalog(catalog),
        }
    }

    fn has_expired(&self, role: &RoleDescriptor) -> bool {
        role.valid_until.as_deref().is_some_and(|until| {
            let until =
                datum::text::from_text(until, Type::TimestampTz.into(), datum::settings::default_settings());
            !matches!(until, Ok(Datum::TimestampTz(until)) if until >= self.now())
        })
    }

    /// Checks that a role may open a session in a database.
    pub fn login<'a>(&'a self, startup: &'a Startup) -> BoxFuture<'a, Result<Login>> {
        Box::pin(async move {
            // Read again: a client can take seconds to authenticate, and its role may lose LOGIN meanwhile.
            let catalog = self.catalog_for_privileges().await?;
            let id = |catalog: &Snapshot| catalog.role(&startup.user).map(|role| role.id);
            if startup.catalog.as_ref().is_some_and(|LoginCatalog(earlier)| id(earlier) != id(&catalog)) {
                let message = format!("role \"{}\" does not exist", startup.user);
                return Err(Error::new(sqlstate::INVALID_AUTHORIZATION, message));
            }
            self.login_in(catalog, startup)
        })
    }

    pub(crate) fn login_in(&self, catalog: Arc<Snapshot>, startup: &Startup) -> Result<Login> {
        let refused =
            |why| Error::new(sqlstate::INVALID_AUTHORIZATION, format!("role \"{}\" {why}", startup.user));
        let role = catalog.role(&startup.user).ok_or_else(|| refused("does not exist"))?;
        if !role.login {
            return Err(refused("is not permitted to log in"));
        }
        let name = database_name(startup);
        let database = catalog.database(name).ok_or_else(|| {
            Error::new(sqlstate::INVALID_CATALOG_NAME, format!("database \"{name}\" does not exist"))
        })?;
        if database.id == system::TEMPLATE0 || database.logins.is_closed {
            return Err(Error::new(
                sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE,
                format!("database \"{name}\" is not currently accepting connections"),
            ));
        }
        let stored = catalog.default_settings(database.id, role.id);
        let stored: Vec<&(String, String)> = stored.iter().flat_map(|defaults| &defaults.values).collect();
        let mut settings = self.first_settings(&catalog, database, role.id, &startup.settings)?;
        if startup.is_replication {
            // A subscriber chooses its commands by the version, and the replication protocol is that of PostgreSQL 15.
            settings.force(Compatibility::SETTING, Compatibility::Holdfast.name());
        }
        let enforced = settings.cached().enforce_privileges;
        let rights = Rights::new(catalog.clone(), None, database.id, (role.id, &role.name), enforced);
        if startup.is_replication && !role.replication && !rights.user.unrestricted {
            return Err(denied("must be superuser or replication role to start walsender"));
        }
        if rights.require(database.id, Privileges::CONNECT).is_err() {
            let message = format!("permission denied for database \"{name}\"");
            return Err(denied(message).detail("User does not have CONNECT privilege."));
        }
        for (name, value) in &startup.settings {
            check_setting(&rights, self.config.secure, name, Some(value))?;
            if was_for_anyone(name) && !rights.user.unrestricted {
                let stored = self.first_settings(&catalog, database, role.id, &[])?.get(name);
                settings.set_default(name, &stored.unwrap_or_default())?;
            }
            tokens::check_token(self, name, Some(value))?;
        }
        let is_role = |setting: &&(String, String)| setting.0.eq_ignore_ascii_case("role");
        let to_set = |setting: &(String, String)| role_to_set(&catalog, &rights, role.id, &setting.1);
        let set = match startup.settings.iter().rfind(is_role) {
            Some(asked) => to_set(asked)?,
            // A stored default that is no longer allowed must not keep the role out.
            None => stored.into_iter().rfind(is_role).and_then(|default| to_set(default).ok()?),
        };
        settings.set_identity(Identity { session: (&**role).into(), role: set });
        let limits = match rights.user.unrestricted {
            true => ConnectionLimits::default(),
            false => ConnectionLimits {
                role: u32::try_from(role.connection_limit).ok(),
                database: database.logins.limit,
            },
        };
        Ok(Login { database: database.clone(), settings, limits })
    }

    /// The settings of a new session: those of the node, the stored ones, and then the `given` ones.
    pub fn first_settings(
        &self,
        catalog: &Snapshot,
        database: &DatabaseDescriptor,
        role: DescriptorId,
        given: &[(String, String)],
    ) -> Result<Settings> {
        let stored = catalog.default_settings(database.id, role);
        let mut settings = Settings::default();
        if self.config.compatibility.is_18() {
            settings.force(Compatibility::SETTING, self.config.compatibility.name());
        }
        if let Some(limit) = self.config.slow_after {
            settings.set_default("log_min_duration_statement", &limit.as_millis().to_string())?;
        }
        let defaults = stored.iter().flat_map(|defaults| &defaults.values);
        for (name, value) in defaults.filter(|(name, _)| LimitKind::named(name).is_none()).chain(given) {
            settings.set_default(name, value)?;
        }
        for (name, value) in &self.config.shown_settings {
            settings.show(name, value);
        }
        if catalog.is_standby() {
            settings.show(crate::session::read_only::IN_HOT_STANDBY, "on");
        }
        if let Some(definition) = database.collation.map(|own| own.rules().definition()) {
            settings.force("lc_collate", definition.libc_locales().0);
            settings.force("lc_ctype", definition.libc_locales().1);
        }
        if self.config.secure {
            settings.force("ssl", "on");
            settings.force("enforce_privileges", "on");
        }
        Ok(settings)
    }

    /// Returns 53300 if the role or the database has more sessions than its limit, on the nodes that answer.
    pub fn check_connections<'a>(
        &'a self,
        startup: &'a Startup,
        database: DescriptorId,
        limits: ConnectionLimits,
    ) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            if limits == ConnectionLimits::default() {
                return Ok(());
            }
            let sessions = self.statuses().await;
            let of_role = sessions.iter().filter(|session| session.user == startup.user).count();
            let of_database = sessions.iter().filter(|session| session.database == database.0).count();
            limits.check(startup, of_role, of_database)
        })
    }
}
