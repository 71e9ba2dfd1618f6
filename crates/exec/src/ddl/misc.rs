//! Sequences, schemas, databases, comments.

use std::sync::Arc;

use base::version::Version;
use catalog::access::ObjectKind;
use catalog::*;
use datum::error::sqlstate;
use datum::{Error, Result, Type};
use sql::statement::*;

use super::Ddl;
use super::roles::undefined_role;
use crate::sequence::{SequenceState, type_bounds};
use crate::settings::is_for_superusers;
use crate::state::identity::check_setting;

fn bad(message: impl Into<String>) -> Error {
    Error::new(sqlstate::INVALID_PARAMETER_VALUE, message)
}

/// Applies options to a sequence. For a new sequence, missing options get their defaults.
pub(super) fn apply_sequence_options(
    mut sequence: SequenceDescriptor,
    options: &SequenceOptions,
    new: bool,
) -> Result<SequenceDescriptor> {
    let old_bounds = type_bounds(sequence.ty);
    if let Some(ty) = options.ty {
        if !matches!(ty, Type::Int2 | Type::Int4 | Type::Int8) {
            return Err(bad("sequence type must be smallint, integer, or bigint"));
        }
        sequence.ty = ty;
    }
    let (type_min, type_max) = type_bounds(sequence.ty);
    if let Some(increment) = options.increment {
        if increment == 0 {
            return Err(bad("INCREMENT must not be zero"));
        }
        sequence.increment = increment;
    }
    let up = sequence.increment > 0;
    // A bound that was the limit of the old type becomes the limit of the new type.
    let follow_max = options.ty.is_some() && !new && up && sequence.max == old_bounds.1;
    let follow_min = options.ty.is_some() && !new && !up && sequence.min == old_bounds.0;
    match options.max {
        Some(Some(max)) => sequence.max = max,
        Some(None) => sequence.max = if up { type_max } else { -1 },
        None if new || follow_max => sequence.max = if up { type_max } else { -1 },
        None => {}
    }
    match options.min {
        Some(Some(min)) => sequence.min = min,
        Some(None) => sequence.min = if up { 1 } else { type_min },
        None if new || follow_min => sequence.min = if up { 1 } else { type_min },
        None => {}
    }
    if sequence.max > type_max || sequence.max < type_min {
        return Err(bad(format!(
            "MAXVALUE ({}) is out of range for sequence data type {}",
            sequence.max, sequence.ty
        )));
    }
    if sequence.min < type_min || sequence.min > type_max {
        return Err(bad(format!(
            "MINVALUE ({}) is out of range for sequence data type {}",
            sequence.min, sequence.ty
        )));
    }
    if sequence.min >= sequence.max {
        return Err(bad(format!(
            "MINVALUE ({}) must be less than MAXVALUE ({})",
            sequence.min, sequence.max
        )));
    }
    match options.start {
        Some(start) => sequence.start = start,
        None if new => sequence.start = if up { sequence.min } else { sequence.max },
        None => {}
    }
    if sequence.start < sequence.min {
        return Err(bad(format!(
            "START value ({}) cannot be less than MINVALUE ({})",
            sequence.start, sequence.min
        )));
    }
    if sequence.start > sequence.max {
        return Err(bad(format!(
            "START value ({}) cannot be greater than MAXVALUE ({})",
            sequence.start, sequence.max
        )));
    }
    if let Some(cycle) = options.cycle {
        sequence.cycle = cycle;
    }
    if let Some(cache) = options.cache {
        if cache <= 0 {
            return Err(bad(format!("CACHE ({cache}) must be greater than zero")));
        }
        sequence.cache = cache;
    }
    if let Some(owned_by) = options.owned_by {
        sequence.owned_by = owned_by;
    }
    Ok(sequence)
}

impl Ddl<'_> {
    pub(super) async fn create_sequence(
        &mut self,
        name: &NewName,
        if_not_exists: bool,
        options: &SequenceOptions,
    ) -> Result<()> {
        let schema = self.schema_for(name).await?;
        if !self.is_taken(schema, &name.name, if_not_exists)? {
            self.new_sequence(schema, &name.name, options).await?;
        }
        Ok(())
    }

    pub(super) async fn alter_sequence(
        &mut self,
        sequence: &Arc<SequenceDescriptor>,
        options: &SequenceOptions,
    ) -> Result<()> {
        let next = apply_sequence_options((**sequence).clone(), options, false)?;
        match options.restart {
            Some(at) => {
                let last = at.unwrap_or(next.start);
                if last < next.min || last > next.max {
                    let (which, bound, side) = if last < next.min {
                        ("less", next.min, "MINVALUE")
                    } else {
                        ("greater", next.max, "MAXVALUE")
                    };
                    return Err(bad(format!(
                        "RESTART value ({last}) cannot be {which} than {side} ({bound})"
                    )));
                }
                return self.restart_sequence(next, last).await;
            }
            // The values that this node has cached follow the old definition.
            None => self.node.sequences.give_back(sequence).await?,
        }
        self.put(next.id, Descriptor::Sequence(Arc::new(next)))
    }

    /// Writes a sequence whose next value is `next`.
    pub(super) async fn restart_sequence(
        &mut self,
        mut sequence: SequenceDescriptor,
        next: i64,
    ) -> Result<()> {
        // During an upgrade, the nodes of the first release use the state under the id of the sequence.
        if self.node.version.is_active(base::version::Version::PLACEMENT) {
            self.discard(base::Span::point(catalog::keys::sequence(sequence.counter)));
            sequence.counter = self.next_id().await?;
        }
        // A sequence without a state begins at its start.
        if sequence.counter == sequence.id || next != sequence.start {
            self.node.sequences.set(sequence.counter, SequenceState { last: next, called: false }).await?;
        }
        self.put(sequence.id, Descriptor::Sequence(Arc::new(sequence)))
    }

    pub(super) fn change_sequence(
        &mut self,
        sequence: &Arc<SequenceDescriptor>,
        change: &NameChange,
    ) -> Result<()> {
        let mut next = (**sequence).clone();
        match change {
            NameChange::Rename(name) => {
                self.is_taken(next.schema, name, false)?;
                next.name = name.clone();
            }
            NameChange::Schema(schema) => {
                self.is_taken(*schema, &next.name, false)?;
                next.schema = *schema;
            }
            NameChange::Owner(owner) => {
                next.owner = self.owner(owner)?;
                let table = next.owned_by.and_then(|(table, _)| self.catalog().table_by_id(table));
                if let Some(table) = table.filter(|table| table.owner != next.owner && self.rights().enforced)
                {
                    let message = format!("cannot change owner of sequence \"{}\"", next.name);
                    return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message).detail(format!(
                        "Sequence \"{}\" is linked to table \"{}\".",
                        next.name, table.name
                    )));
                }
                return self.put(next.id, Descriptor::Sequence(Arc::new(next)));
            }
        }
        let views = self.move_in_views(next.id, next.schema, &next.name)?;
        self.put(next.id, Descriptor::Sequence(Arc::new(next)))?;
        self.put_views(views)
    }

    /// Checks that a role exists, so that it can own objects.
    pub(super) fn owner(&self, name: &str) -> Result<String> {
        let name = match name {
            "current_user" | "current_role" => self.user(),
            "session_user" => self.shared.session_user(),
            name => name.to_owned(),
        };
        if self.catalog().role(&name).is_none() {
            return Err(undefined_role(&name));
        }
        Ok(name)
    }

    pub(super) async fn create_schema(
        &mut self,
        name: &str,
        if_not_exists: bool,
        owner: Option<&str>,
    ) -> Result<()> {
        if name.starts_with("pg_") {
            return Err(Error::new(sqlstate::RESERVED_NAME, format!("unacceptable schema name \"{name}\""))
                .detail("The prefix \"pg_\" is reserved for system schemas."));
        }
        if self.catalog().schema(self.database(), name).is_some() {
            if if_not_exists {
                self.notice(
                    sqlstate::DUPLICATE_SCHEMA,
                    format!("schema \"{name}\" already exists, skipping"),
                );
                return Ok(());
            }
            return Err(Error::new(sqlstate::DUPLICATE_SCHEMA, format!("schema \"{name}\" already exists")));
        }
        let owner = match owner {
            Some(owner) => self.owner(owner)?,
            None => self.user(),
        };
        let id = self.next_id().await?;
        let database = self.database();
        let schema = SchemaDescriptor { id, database, name: name.to_owned(), owner, temporary: None };
        self.put(id, Descriptor::Schema(Arc::new(schema)))?;
        match self.owner_of(id).filter(|_| name == "public") {
            Some(owner) => self.pin_schema_acl(id, ObjectKind::Schema.default_acl(owner)),
            None => Ok(()),
        }
    }

    pub(super) fn alter_schema(&mut self, name: &str, change: &NameChange) -> Result<()> {
        let schema = self.catalog().schema(self.database(), name).cloned().ok_or_else(|| {
            Error::new(sqlstate::INVALID_SCHEMA_NAME, format!("schema \"{name}\" does not exist"))
        })?;
        let mut next = (*schema).clone();
        match change {
            NameChange::Rename(new_name) => {
                if self.catalog().schema(self.database(), new_name).is_some() {
                    return Err(Error::new(
                        sqlstate::DUPLICATE_SCHEMA,
                        format!("schema \"{new_name}\" already exists"),
                    ));
                }
                next.name = new_name.clone();
            }
            NameChange::Owner(owner) => next.owner = self.owner(owner)?,
            NameChange::Schema(_) => return Err(Error::unsupported("a schema inside a schema")),
        }
        let types: Vec<Arc<TypeDescriptor>> =
            self.catalog().types(next.database).filter(|t| t.schema == next.id).cloned().collect();
        let new_name = next.name.clone();
        if new_name == schema.name {
            return self.put(next.id, Descriptor::Schema(Arc::new(next)));
        }
        if let Some(object) =
            self.catalog().object(schema.id).filter(|_| name == "public" || new_name == "public")
        {
            self.pin_schema_acl(schema.id, self.catalog().acl(&object).into_owned())?;
        }
        let before = self.state.session.catalog.clone();
        let views = self.rename_schema_in_views(&schema.name, &new_name)?;
        self.put(next.id, Descriptor::Schema(Arc::new(next)))?;
        self.rename_in_search_paths(&schema.name, &new_name)?;
        let tables: Vec<DescriptorId> =
            self.catalog().tables(schema.database).filter(|t| t.schema == schema.id).map(|t| t.id).collect();
        for id in types.iter().map(|ty| ty.id).chain(tables) {
            self.renew_users(&before, id)?;
        }
        self.put_views(views)
    }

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
                    return Err(bad(format!("encoding \"{value}\" is not supported: databases are UTF8")));
                }
                "template" if !value.eq_ignore_ascii_case("default") => template = Some(value.as_str()),
                _ => {}
            }
        }
        self.check_template(template)?;
        let id = self.next_id().await?;
        let database = DatabaseDescriptor { id, name: name.to_owned(), owner };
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
        self.put(comment, Descriptor::Comment(public, "standard public schema".into()))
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
            AlterDatabase::Name(NameChange::Schema(_)) | AlterDatabase::Options(_) => return Ok(()),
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
                next.values.retain(|(name, _)| is_for_superusers(name) && !self.rights().user.unrestricted)
            }
            Some(setting) => {
                let text = value.map(|value| value.join(", "));
                check_setting(&self.rights(), self.node.config.secure, setting, text.as_deref())?;
                let added = ["audit_log", "enforce_privileges", "log_min_duration_statement", "traceparent"];
                if added.iter().any(|new| new.eq_ignore_ascii_case(setting)) {
                    // A node of the first release refuses logins with a setting that it does not know.
                    self.node.require_version(Version::SECURITY, "a default for this setting")?;
                }
                next.values.retain(|(name, _)| !name.eq_ignore_ascii_case(setting));
                if let Some(value) = text {
                    // Checks the value as SET does.
                    crate::settings::Settings::default().set_default(setting, &value)?;
                    next.values.push((setting.to_owned(), value));
                }
            }
        }
        self.put(next.id, Descriptor::Settings(Arc::new(next)))
    }

    /// COMMENT ON.
    pub(super) async fn comment(&mut self, object: &CommentObject, text: Option<&str>) -> Result<()> {
        let on = match object {
            CommentObject::Table(table, column) => {
                let mut next = (*self.table(table.id)?).clone();
                let column = column.unwrap_or(0);
                next.comments.retain(|(id, _)| *id != column);
                if let Some(text) = text {
                    next.comments.push((column, text.to_owned()));
                }
                self.put_table(next)?;
                return Ok(());
            }
            CommentObject::Index(table, index) => {
                table.index(*index).map(|i| i.oid).ok_or_else(|| crate::sequence::undefined(table.id))?
            }
            CommentObject::Routine(routine) => routine.id,
            CommentObject::Sequence(sequence) => sequence.id,
            CommentObject::Type(ty) => ty.id,
            CommentObject::DomainConstraint(_, oid) => *oid,
            CommentObject::Attribute(ty, field) => {
                let mut next = (**ty).clone();
                if let TypeKind::Composite(composite) = &mut next.kind {
                    composite.comments.retain(|(id, _)| id != field);
                    composite.comments.extend(text.map(|text| (*field, text.to_owned())));
                }
                return self.put_type(next);
            }
            CommentObject::Schema(name) => {
                let schema = self.catalog().schema(self.database(), name);
                schema.map(|s| s.id).ok_or_else(|| {
                    Error::new(sqlstate::INVALID_SCHEMA_NAME, format!("schema \"{name}\" does not exist"))
                })?
            }
            CommentObject::Database(name) => {
                self.catalog().database(name).map(|d| d.id).ok_or_else(|| {
                    Error::new(sqlstate::INVALID_CATALOG_NAME, format!("database \"{name}\" does not exist"))
                })?
            }
            CommentObject::Role(name) => {
                self.catalog().role(name).map(|r| r.id).ok_or_else(|| undefined_role(name))?
            }
            CommentObject::Constraint(table, name) => {
                let check = table.checks.iter().find(|c| c.name == *name).map(|c| c.oid);
                let key = table.foreign_keys.iter().find(|k| k.name == *name).map(|k| k.oid);
                let index = table.indexes.iter().find(|i| i.constraint && i.name == *name);
                let index = index.map(|i| constraint_of(i.oid));
                check.or(key).or(index).ok_or_else(|| {
                    Error::new(
                        sqlstate::UNDEFINED_OBJECT,
                        format!("constraint \"{name}\" for table \"{}\" does not exist", table.name),
                    )
                })?
            }
        };
        self.set_comment(on, text).await
    }

    /// Sets or removes a comment that is not stored in its object's descriptor.
    pub(super) async fn set_comment(&mut self, on: DescriptorId, text: Option<&str>) -> Result<()> {
        let old = self.catalog().comment(on).map(|(id, _)| id);
        match text {
            Some(text) => {
                let id = match old {
                    Some(id) => id,
                    None => self.next_id().await?,
                };
                self.put(id, Descriptor::Comment(on, text.to_owned()))
            }
            None => match old {
                Some(id) => self.tx.remove(id),
                None => Ok(()),
            },
        }
    }
}
