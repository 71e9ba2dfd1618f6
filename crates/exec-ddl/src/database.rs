//! CREATE DATABASE, ALTER DATABASE, and the default settings of databases and roles.

use std::sync::Arc;

use base::version::Version;
use catalog::*;
use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::error::denied;
use exec_state::limits::LimitKind;
use exec_state::settings::is_for_superusers;
use exec_state::state::identity::{check_setting, ignores_change};
use sql::statement::{AlterDatabase, NameChange};

use super::Ddl;

impl Ddl<'_> {
    pub(super) async fn create_database(&mut self, name: &str, options: &[(String, String)]) -> Result<()> {
        if self.catalog().database(name).is_some() {
            return Err(Error::new(
                sqlstate::DUPLICATE_DATABASE,
                format!("database \"{name}\" already exists"),
            ));
        }
        let (mut owner, mut template) = (self.user(), None);
        for (option, value) in options {
            match option.as_str() {
                "owner" => owner = self.owner(value)?,
                "encoding"
                    if !matches!(value.to_ascii_lowercase().as_str(), "utf8" | "utf-8" | "unicode") =>
                {
                    let message = format!("encoding \"{value}\" is not supported: databases are UTF8");
                    return Err(Error::new(sqlstate::INVALID_PARAMETER_VALUE, message));
                }
                "template" if !value.eq_ignore_ascii_case("default") => template = Some(value.as_str()),
                _ => {}
            }
        }
        let filled = self.filled_template(template).await?;
        let collation =
            self.database_collation(options, filled.as_ref().map(|it| it.name.as_str()).or(template));
        if let Some(template) = filled {
            exec_operators::dml::boxed(self.copy_database(&template, name, &owner, collation)).await?;
            return self.set_database_options(name, options);
        }
        let id = self.next_id().await?;
        let database = DatabaseDescriptor {
            id,
            name: name.to_owned(),
            owner,
            collation,
            large_objects: id.0,
            change_order: catalog::ChangeOrder::Net,
            regions: None,
            is_template: false,
            logins: catalog::LoginRules::default(),
        };
        self.put(id, Descriptor::Database(Arc::new(database)))?;
        let public = self.next_id().await?;
        let schema = SchemaDescriptor {
            id: public,
            database: id,
            name: "public".into(),
            owner: system::OWNER_OF_PUBLIC.into(),
            temporary: None,
        };
        self.put(public, Descriptor::Schema(Arc::new(schema)))?;
        let comment = self.next_id().await?;
        self.put(comment, Descriptor::Comment(public, "standard public schema".into()))?;
        self.set_database_options(name, options)
    }

    pub(super) async fn alter_database(&mut self, name: &str, change: &AlterDatabase) -> Result<()> {
        let database = self.catalog().database(name).cloned().ok_or_else(|| {
            Error::new(sqlstate::INVALID_CATALOG_NAME, format!("database \"{name}\" does not exist"))
        })?;
        let mut next = (*database).clone();
        match change {
            AlterDatabase::Name(NameChange::Rename(new_name)) => {
                if self.catalog().database(new_name).is_some() {
                    return Err(Error::new(
                        sqlstate::DUPLICATE_DATABASE,
                        format!("database \"{new_name}\" already exists"),
                    ));
                }
                if database.id == self.database() {
                    return Err(Error::new(
                        sqlstate::FEATURE_NOT_SUPPORTED,
                        "current database cannot be renamed",
                    ));
                }
                next.name = new_name.clone();
            }
            AlterDatabase::Name(NameChange::Owner(owner)) => next.owner = self.owner(owner)?,
            AlterDatabase::Name(NameChange::Schema(_)) => return Ok(()),
            AlterDatabase::Options(options) => return self.set_database_options(name, options),
            AlterDatabase::Regions(change) => {
                return exec_operators::dml::boxed(
                    self.change_regions(&database, std::slice::from_ref(change)),
                )
                .await;
            }
            AlterDatabase::Set(setting, value) => {
                return self
                    .set_defaults(Some(database.id), None, setting.as_deref(), value.as_deref())
                    .await;
            }
        }
        self.put(next.id, Descriptor::Database(Arc::new(next)))
    }

    /// Changes the default settings of a database or a role.
    pub(super) async fn set_defaults(
        &mut self,
        database: Option<DescriptorId>,
        role: Option<DescriptorId>,
        setting: Option<&str>,
        value: Option<&[String]>,
    ) -> Result<()> {
        let mut next = match self.catalog().settings_of(database, role) {
            Some(found) => (**found).clone(),
            None => SettingsDescriptor { id: self.next_id().await?, database, role, values: Vec::new() },
        };
        match setting {
            None => {
                let is_guarded = |name: &str| is_for_superusers(name) || LimitKind::named(name).is_some();
                next.values.retain(|(name, _)| is_guarded(name) && !self.rights().user.unrestricted)
            }
            Some(setting) if let Some(limit) = LimitKind::named(setting) => {
                if !self.rights().user.unrestricted {
                    return Err(denied(format!("permission denied to set parameter \"{}\"", limit.name())));
                }
                next.values.retain(|(name, _)| name != limit.name());
                if let Some(text) = value.map(|value| value.join(", ")) {
                    if database.is_none() && role.is_none() {
                        return Err(limit.misplaced());
                    }
                    self.node.require_version(Version::RELEASE_0_5, "a limit of a role or a database")?;
                    limit.parse(&text)?;
                    next.values.push((limit.name().to_owned(), text));
                }
            }
            Some(setting) => {
                let text = value.map(|value| value.join(", "));
                check_setting(&self.rights(), self.node.config.secure, setting, text.as_deref())?;
                if ignores_change(&self.rights(), self.shared, setting, text.as_deref())? {
                    return Ok(());
                }
                let added = ["audit_log", "enforce_privileges", "log_min_duration_statement", "traceparent"];
                if added.iter().any(|new| new.eq_ignore_ascii_case(setting)) {
                    // A node of the first release refuses logins with a setting that it does not know.
                    self.node.require_version(Version::SECURITY, "a default for this setting")?;
                }
                if text.is_some() && setting.eq_ignore_ascii_case(exec_state::settings::ISOLATION_LEVELS) {
                    self.node.require_version(Version::RELEASE_0_3, "a default for this setting")?;
                }
                next.values.retain(|(name, _)| !name.eq_ignore_ascii_case(setting));
                if let Some(value) = text {
                    // Checks the value as SET does.
                    exec_state::settings::Settings::default().set_default(setting, &value)?;
                    exec_state::state::tokens::check_token(self.node, setting, Some(&value))?;
                    self.check_stored_setting(setting, &value)?;
                    next.values.push((setting.to_owned(), value));
                }
            }
        }
        self.put(next.id, Descriptor::Settings(Arc::new(next)))
    }

    /// A node of version 0.2.0 refuses a login or a call that has a setting or a value which it does not know.
    pub(super) fn check_stored_setting(&self, name: &str, value: &str) -> Result<()> {
        const NEW: &[&str] = &[
            "change_stream_delay",
            "default_statistics_target",
            "idempotency_key_ttl",
            "idle_replication_slot_timeout",
            "logical_decoding_work_mem",
            "read_after",
            "schema_change_batch_rows",
            "schema_change_max_pause",
            "schema_change_online_rows",
            "wal_sender_timeout",
        ];
        if exec_state::settings::is_unknown_to_release_0_3(name, value) {
            self.node.require_version(Version::RELEASE_0_4, "a default for this setting")?;
        }
        if exec_state::settings::is_obsolete(name) {
            self.node.require_version(Version::RELEASE_0_5, "a default for this setting")?;
        }
        let has_zone_rules = name.eq_ignore_ascii_case("timezone") && value.contains(',');
        if has_zone_rules || NEW.iter().any(|new| name.eq_ignore_ascii_case(new)) {
            self.node.require_version(Version::RELEASE_0_3, "a default for this setting")?;
        }
        Ok(())
    }
}
