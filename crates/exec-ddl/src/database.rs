//! CREATE DATABASE, ALTER DATABASE, and the default settings of databases and roles.

use std::sync::Arc;

use catalog::*;
use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::basics::error::denied;
use exec_state::node::tokens;
use exec_state::session::limits::LimitKind;
use exec_state::session::setting_rights::{check_setting, ignores_change};
use exec_state::session::settings::{Settings, definition, is_for_superusers};
use sql::statement::{AlterDatabase, NameChange};

use super::Ddl;

impl Ddl<'_> {
    /// Checks the name and the encoding. Returns the names of the owner and of the template.
    pub(super) fn check_new_database<'o>(
        &self,
        name: &str,
        options: &'o [(String, String)],
    ) -> Result<(String, Option<&'o str>)> {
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
        Ok((owner, template))
    }

    pub(super) async fn create_database(&mut self, name: &str, options: &[(String, String)]) -> Result<()> {
        let (owner, template) = self.check_new_database(name, options)?;
        if let Some(template) = self.filled_template(template).await? {
            return exec_operators::dml::boxed(self.copy_database(&template, name, &owner, options)).await;
        }
        let inherited = template.and_then(|name| self.catalog().database(name)?.collation);
        let collation = self.database_collation(options, inherited);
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
                next.values.retain(|(name, _)| !name.eq_ignore_ascii_case(setting));
                if let Some(value) = text {
                    // Checks the value as SET does.
                    Settings::default().set_default(setting, &value)?;
                    tokens::check_token(self.node, setting, Some(&value))?;
                    self.require_known_setting(setting)?;
                    next.values.push((setting.to_owned(), value));
                }
            }
        }
        self.put(next.id, Descriptor::Settings(Arc::new(next)))
    }

    /// 55000 if a node that lacks this setting may still run. It would refuse each login or call that sets it.
    pub(super) fn require_known_setting(&self, setting: &str) -> Result<()> {
        let Some(definition) = definition(setting) else { return Ok(()) };
        self.node.require_version(definition.first_version, definition.name).map_err(|error| {
            error.detail("Until then only SET and the options of a connection can give it a value.")
        })
    }
}
