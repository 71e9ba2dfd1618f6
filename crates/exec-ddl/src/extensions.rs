//! CREATE, ALTER, DROP and COMMENT ON EXTENSION.

use std::collections::BTreeSet;
use std::sync::Arc;

use base::version::Version;
use catalog::access::Privileges;
use catalog::*;
use datum::error::sqlstate;
use datum::extensions::{self, EXTENSIONS, Extension, PG_CRON, PLPGSQL};
use datum::{Error, Result};
use exec_state::basics::error::denied;
use exec_state::basics::expressions;
use sql::statement::ExtensionChange;
use sql_eval::Expr;

use super::Ddl;

/// An object that needs an extension.
enum Dependent {
    /// A domain over a type of the extension.
    Domain,
    /// An extension that requires it.
    Extension,
    /// A routine or an auxiliary object.
    Routine,
    Trigger(String),
    /// A part that CASCADE cannot remove from its object.
    Part,
    View,
    Policy(String),
    Index(IndexId),
    Check(String),
    Default(ColumnId),
    /// A column of a type of the extension, or a generated column that calls it.
    Column(ColumnId),
}

fn missing(name: &str) -> Error {
    Error::new(sqlstate::UNDEFINED_OBJECT, format!("extension \"{name}\" does not exist"))
}

fn available(name: &str) -> Result<&'static Extension> {
    extensions::named(name).ok_or_else(|| {
        let names: Vec<&str> = EXTENSIONS.iter().map(|extension| extension.name).collect();
        let mut error =
            Error::new(sqlstate::FEATURE_NOT_SUPPORTED, format!("extension \"{name}\" is not available"))
                .detail(format!(
                    "Holdfast has these extensions built in, and cannot load others: {}.",
                    names.join(", ")
                ));
        error.fields_mut().hint = super::extension_alternatives::alternative(name).map(str::to_owned);
        error
    })
}

fn check_version(extension: &Extension, version: Option<&str>) -> Result<()> {
    // That is the version which `compatibility = 'postgresql-18'` shows.
    let is_of_18 = extension.name == "pg_stat_statements" && version == Some("1.12");
    match version.filter(|version| *version != extension.version && !is_of_18) {
        None => Ok(()),
        Some(version) => {
            Err(Error::unsupported(format!("version \"{version}\" of extension \"{}\"", extension.name))
                .hint(format!("The only version is \"{}\".", extension.version)))
        }
    }
}

impl Ddl<'_> {
    pub(super) async fn change_extension(&mut self, change: &ExtensionChange) -> Result<()> {
        match change {
            ExtensionChange::Create { name, if_not_exists, schema, version, cascade } => {
                if name != PLPGSQL.name && self.catalog().extension(self.database(), name).is_none() {
                    let extension = available(name)?;
                    check_version(extension, version.as_deref())?;
                    self.create_required(extension, schema.as_deref(), *cascade).await?;
                    return self.create_extension(extension, schema.as_deref()).await;
                }
                let message = format!("extension \"{name}\" already exists");
                if !if_not_exists {
                    return Err(Error::new(sqlstate::DUPLICATE_OBJECT, message));
                }
                self.notice(sqlstate::DUPLICATE_OBJECT, format!("{message}, skipping"));
                Ok(())
            }
            ExtensionChange::Update { name, version } => {
                if name != PLPGSQL.name {
                    self.own_extension(name)?;
                }
                let extension = available(name)?;
                check_version(extension, version.as_deref())?;
                let message =
                    format!("version \"{}\" of extension \"{name}\" is already installed", extension.version);
                self.notice(sqlstate::SUCCESSFUL_COMPLETION, message);
                Ok(())
            }
            ExtensionChange::SetSchema { name, schema } => self.move_extension(name, schema).await,
            ExtensionChange::Drop { names, if_exists, cascade } => {
                let mut along = Vec::new();
                // An extension goes before the one that it requires.
                let mut names: Vec<&String> = names.iter().collect();
                names
                    .sort_by_key(|name| extensions::named(name).is_none_or(|known| known.requires.is_none()));
                for name in names {
                    match self.own_extension(name) {
                        Err(error) if *if_exists && error.code() == sqlstate::UNDEFINED_OBJECT => {
                            self.notice(
                                sqlstate::SUCCESSFUL_COMPLETION,
                                format!("{}, skipping", error.fields().message),
                            );
                        }
                        found => self.drop_extension(&*found?, *cascade, &mut along).await?,
                    }
                }
                self.report_cascade(&along);
                Ok(())
            }
            // Old dumps set the comment that plpgsql already has.
            ExtensionChange::Comment { name, text }
                if name == PLPGSQL.name && text.as_deref() == Some(PLPGSQL.comment) =>
            {
                Ok(())
            }
            ExtensionChange::Comment { name, text } => {
                let id = self.own_extension(name)?.id;
                self.set_comment(id, text.as_deref()).await
            }
        }
    }

    /// An extension of the database that the current user may change.
    fn own_extension(&self, name: &str) -> Result<Arc<ExtensionDescriptor>> {
        if name == PLPGSQL.name {
            return Err(Error::unsupported("changing the extension plpgsql"));
        }
        let found = self.catalog().extension(self.database(), name).ok_or_else(|| missing(name))?;
        self.rights().require_owner(found.id)?;
        Ok(found.clone())
    }

    /// The schema with this name, or the current one.
    fn schema_for_extension(&self, name: Option<&str>) -> Result<DescriptorId> {
        let catalog = &self.state.session.catalog;
        let schema = name.map_or_else(|| catalog.current_schema().cloned(), |name| catalog.schema(name));
        let schema = schema.ok_or_else(|| {
            let message = match name {
                Some(name) => format!("schema \"{name}\" does not exist"),
                None => "no schema has been selected to create in".to_owned(),
            };
            Error::new(sqlstate::INVALID_SCHEMA_NAME, message)
        })?;
        if schema.temporary.is_some() {
            return Err(Error::unsupported("an extension in a temporary schema"));
        }
        Ok(schema.id)
    }

    /// Whether the database has this extension in this schema.
    pub(super) fn is_installed_in(
        &self,
        extension: Option<&Extension>,
        schema: Option<DescriptorId>,
    ) -> bool {
        let found = extension.and_then(|extension| self.catalog().extension(self.database(), extension.name));
        found.is_some_and(|found| Some(found.schema) == schema)
    }

    /// Checks that a schema has no object in the place of a member of an extension.
    fn check_members_are_free(&self, extension: &str, schema: DescriptorId) -> Result<()> {
        let is_it = |found: Option<&Extension>| found.is_some_and(|found| found.name == extension);
        for routine in self.catalog().routines(self.database()) {
            if routine.schema == schema && is_it(sql::extension_with_routine(&routine)) {
                return Err(super::routines::routine_exists(&routine.name));
            }
        }
        for object in self.catalog().all_auxiliaries(self.database()) {
            if object.schema == Some(schema) && is_it(sql::extension_with_auxiliary(&object)) {
                return Err(self.auxiliary_exists(&object));
            }
        }
        // A type shares its namespace with other types and with relations.
        for name in available(extension)?.types().map(|ty| ty.facts().name) {
            let catalog = self.catalog();
            let mut schemas = catalog
                .schemas(self.database())
                .filter(|other| other.id == schema || reserves_type_names(extension));
            if schemas.any(|other| catalog.user_type(other.id, name).is_some())
                || catalog.table(schema, name).is_some()
            {
                return Err(Error::new(
                    sqlstate::DUPLICATE_OBJECT,
                    format!("type \"{name}\" already exists"),
                ));
            }
        }
        Ok(())
    }

    /// Returns 42704 if the database lacks the extension that this one requires. With `cascade`, creates it.
    async fn create_required(
        &mut self,
        extension: &Extension,
        schema: Option<&str>,
        cascade: bool,
    ) -> Result<()> {
        let is_missing = |name: &&str| self.catalog().extension(self.database(), name).is_none();
        let Some(name) = extension.requires.filter(is_missing) else { return Ok(()) };
        if !cascade {
            let message = format!("required extension \"{name}\" is not installed");
            return Err(Error::new(sqlstate::UNDEFINED_OBJECT, message)
                .hint("Use CREATE EXTENSION ... CASCADE to install required extensions too."));
        }
        self.notice(sqlstate::SUCCESSFUL_COMPLETION, format!("installing required extension \"{name}\""));
        self.create_extension(available(name)?, schema).await
    }

    async fn create_extension(&mut self, extension: &Extension, schema: Option<&str>) -> Result<()> {
        if extension.is_new() {
            self.node.require_version(Version::RELEASE_0_6, "this extension")?;
        }
        let (name, rights) = (extension.name, self.rights());
        let home = (name != PG_CRON.name).then(|| self.schema_for_extension(schema)).transpose()?;
        let is_allowed = extension.is_trusted && rights.require(self.database(), Privileges::CREATE).is_ok();
        if !is_allowed && !rights.user.unrestricted {
            let hint = match extension.is_trusted {
                true => "Must have CREATE privilege on current database to create this extension.",
                false => "Must be superuser to create this extension.",
            };
            return Err(denied(format!("permission denied to create extension \"{name}\"")).hint(hint));
        }
        let schema = match home {
            Some(home) => home,
            None => self.create_cron_schema(schema).await?,
        };
        self.check_members_are_free(name, schema)?;
        let (id, database, owner) = (self.next_id().await?, self.database(), self.user());
        let created = ExtensionDescriptor { id, database, schema, name: name.to_owned(), owner };
        self.put(id, Descriptor::Extension(Arc::new(created)))?;
        if name == extensions::TABLEFUNC.name {
            self.create_tablefunc_members(schema).await?;
        }
        self.set_comment(id, Some(extension.comment)).await
    }

    async fn move_extension(&mut self, name: &str, schema: &str) -> Result<()> {
        let (old, schema) = (self.own_extension(name)?, self.schema_for_extension(Some(schema))?);
        if name == PG_CRON.name {
            let message = format!("extension \"{name}\" does not support SET SCHEMA");
            return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message));
        }
        self.rights().require(schema, Privileges::CREATE)?;
        if schema == old.schema {
            return Ok(());
        }
        self.check_members_are_free(name, schema)?;
        let members = self.catalog().members_of(&old);
        let new_home = self.catalog().schema_by_id(schema).map_or("", |schema| &schema.name);
        let change = sql::Renaming::Home { id: old.id, schema: new_home };
        let views = self.rename_in_views(self.views_over(old.id), change)?;
        self.put(old.id, Descriptor::Extension(Arc::new(ExtensionDescriptor { schema, ..(*old).clone() })))?;
        self.put_views(views)?;
        self.move_members(&members, schema).await
    }

    /// Removes an extension. With `cascade`, also the objects that use it.
    pub(super) async fn drop_extension(
        &mut self,
        dropped: &ExtensionDescriptor,
        cascade: bool,
        along: &mut Vec<String>,
    ) -> Result<()> {
        let dependents = self.extension_users(dropped)?;
        if !dependents.is_empty() && !cascade {
            let lines =
                dependents.iter().map(|(what, ..)| format!("{what} depends on extension {}", dropped.name));
            let message =
                format!("cannot drop extension {} because other objects depend on it", dropped.name);
            return Err(Error::new(sqlstate::DEPENDENT_OBJECTS_STILL_EXIST, message)
                .detail(lines.collect::<Vec<_>>().join("\n"))
                .hint("Use DROP ... CASCADE to drop the dependent objects too."));
        }
        for (what, id, dependent) in dependents {
            if let Dependent::Part = dependent {
                return Err(Error::unsupported(format!("dropping an extension that a part of {what} uses")));
            }
            // An object may have gone with another one.
            if let Some(Descriptor::Extension(other)) = self.catalog().get(id).cloned() {
                along.push(what);
                Box::pin(self.drop_extension(&other, true, along)).await?;
                // Objects that use both have gone, so the list is made again.
                return Box::pin(self.drop_extension(dropped, true, along)).await;
            } else if let Some(domain) = self.catalog().type_by_id(id).cloned() {
                along.push(what);
                self.drop_type(&domain, true, &mut BTreeSet::new(), along).await?;
            } else if self.catalog().routine_by_id(id).is_some() || self.catalog().auxiliary(id).is_some() {
                along.push(what);
                self.drop_generated_callers(id, along).await?;
                self.drop_relation(id, true, &mut BTreeSet::new(), along)?;
            } else if let Ok(table) = self.table(id) {
                along.push(what);
                self.drop_extension_user(table, dependent, along).await?;
            }
        }
        self.drop_with_members(dropped, cascade, along).await
    }

    async fn drop_extension_user(
        &mut self,
        table: Arc<TableDescriptor>,
        dependent: Dependent,
        along: &mut Vec<String>,
    ) -> Result<()> {
        let mut changed = (*table).clone();
        match dependent {
            Dependent::Domain | Dependent::Extension | Dependent::Part | Dependent::Routine => return Ok(()),
            Dependent::Trigger(name) => return self.remove_trigger(table.id, &name),
            Dependent::View => return self.drop_relation(table.id, true, &mut BTreeSet::new(), along),
            Dependent::Policy(name) => return self.remove_policy(table.id, &name),
            Dependent::Index(index) => return self.remove_index(table.id, index),
            Dependent::Column(column) if table.column_ordinal(column).is_none() => return Ok(()),
            Dependent::Column(column) => return self.alter_drop_column(&table, column, true).await,
            Dependent::Check(name) => {
                let dropped = table.checks.iter().find(|check| check.name == name);
                dropped.map_or(Ok(()), |check| self.remove_attachments(check.oid))?;
                changed.checks.retain(|check| check.name != name);
            }
            Dependent::Default(id) => {
                changed
                    .columns
                    .iter_mut()
                    .filter(|column| column.id == id)
                    .for_each(|column| column.default = None);
            }
        }
        self.put_table(changed).map(|_| ())
    }

    /// The objects that use an extension, each with its description and its table, type or routine. Columns come after what uses them.
    fn extension_users(&self, used: &ExtensionDescriptor) -> Result<Vec<(String, DescriptorId, Dependent)>> {
        let (extension, catalog) = (available(&used.name)?, &self.state.session.catalog);
        let mut found = Vec::new();
        for other in self.catalog().extensions(used.database) {
            if available(&other.name)?.requires == Some(extension.name) {
                found.push((self.describe(other.id), other.id, Dependent::Extension));
            }
        }
        for view in self.views_over(used.id) {
            found.push((self.describe(view), view, Dependent::View));
        }
        for (table, name) in self.policies_over(used.id, None) {
            found.push((
                format!("policy {name} on {}", self.describe(table)),
                table,
                Dependent::Policy(name),
            ));
        }
        let is_member = |part: &Expr| match part {
            Expr::Call { function, .. } | Expr::AnyAll { function, .. } if extension.has(function.oid) => {
                true
            }
            _ => extension.has(part.ty().oid()),
        };
        for routine in self.catalog().routines(used.database) {
            let mut types = routine.params.iter().map(|param| param.ty).chain([routine.returns]);
            if types.any(|ty| extension.has(ty.oid())) || routine.depends_on.contains(&used.id) {
                found.push((self.describe(routine.id), routine.id, Dependent::Routine));
            }
        }
        for object in self.catalog().all_auxiliaries(used.database) {
            if object.extensions().contains(&extension.name) {
                found.push((self.describe(object.id), object.id, Dependent::Routine));
            }
        }
        let in_condition = |table: &TableDescriptor, trigger: &TriggerDescriptor| {
            self.trigger_condition(table, trigger).is_some_and(|condition| condition.any(&is_member))
        };
        for (table, name) in Self::triggers_where(&self.catalog().everything(self.database()), in_condition) {
            found.push((
                format!("trigger {name} on {}", self.describe(table)),
                table,
                Dependent::Trigger(name),
            ));
        }
        for ty in self.catalog().types(used.database) {
            let in_field = ty
                .composite()
                .iter()
                .flat_map(|row| &row.fields)
                .any(|field| extension.has(field.ty.ty.oid()));
            let in_text = ty.domain().is_some_and(|domain| {
                let mut texts = domain.checks.iter().map(|check| &check.expr).chain(&domain.default);
                texts.any(|text| text.contains(&extension.qualifier()))
            });
            if ty.domain().is_some_and(|domain| extension.has(domain.base.ty.oid())) {
                found.push((self.describe(ty.id), ty.id, Dependent::Domain));
            } else if in_field || in_text {
                found.push((self.describe(ty.id), ty.id, Dependent::Part));
            }
        }
        for table in self.catalog().tables(used.database).filter(|table| table.kind == RelationKind::Table) {
            let of = self.describe(table.id);
            let mut add = |what: String, dependent| found.push((what, table.id, dependent));
            let uses = |text: &String| {
                expressions::over_table(text, table, catalog).is_ok_and(|expr| expr.any(&is_member))
            };
            for index in &table.indexes {
                let in_key =
                    |key: &IndexKey| matches!(&key.what, IndexKeyKind::Expression(text, _) if uses(text));
                let has_class = |(at, key): (usize, &IndexKey)| {
                    let ty = match &key.what {
                        IndexKeyKind::Column(id) => table.columns.iter().find(|c| c.id == *id).map(|c| c.ty),
                        IndexKeyKind::Expression(_, ty) => Some(*ty),
                    };
                    ty.is_some_and(|ty| index.method.extension(at, ty.ty) == Some(extension.name))
                };
                if index.keys.iter().enumerate().any(has_class)
                    || index.keys.iter().any(in_key)
                    || index.predicate.iter().any(uses)
                {
                    add(format!("index {}", index.name), Dependent::Index(index.id));
                }
            }
            for check in table.checks.iter().filter(|check| uses(&check.expr)) {
                add(format!("constraint {} on {of}", check.name), Dependent::Check(check.name.clone()));
            }
            for column in &table.columns {
                let is_computed = matches!(&column.generated, Generated::Stored { expr } if uses(expr));
                if is_computed || extension.has(column.ty.ty.oid()) {
                    add(format!("column {} of {of}", column.name), Dependent::Column(column.id));
                } else if column.default.iter().any(uses) {
                    add(
                        format!("default value for column {} of {of}", column.name),
                        Dependent::Default(column.id),
                    );
                }
            }
        }
        Ok(found)
    }
}

/// Whether no type of any schema may be named like one of this extension. Stored expressions name both without a schema.
/// Releases have allowed it for the earlier extensions.
pub(super) fn reserves_type_names(extension: &str) -> bool {
    extensions::named(extension).is_some_and(|known| known.first_oid >= extensions::VECTOR.first_oid)
}
