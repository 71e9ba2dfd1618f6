//! Who may run which DDL statement. The rules are PostgreSQL 15's. Roles and grants have theirs in their own files.

use catalog::access::{Authority, ObjectKind, Privileges, Rights};
use catalog::*;
use datum::error::sqlstate;
use datum::{ColumnType, Error, Result};
use exec_state::basics::error::denied;
use exec_state::transaction::StatementSession;
use sql::statement::*;

use super::Ddl;

impl Ddl<'_> {
    /// Returns 42501 if the current user may not run a statement. An object that does not exist is a later error.
    pub(super) fn authorize(&self, statement: &Statement) -> Result<()> {
        self.rules().map_or(Ok(()), |rules| rules.statement(statement))
    }

    /// Returns 42501 if the current user may not give an object to this owner.
    pub(super) fn authorize_owner(&self, id: DescriptorId, owner: &str) -> Result<()> {
        self.rules().map_or(Ok(()), |rules| rules.change_name(id, &NameChange::Owner(owner.to_owned())))
    }

    /// `None` if the current user may do everything.
    fn rules(&self) -> Option<Rules<'_>> {
        let rights = &*self.state.session.rights;
        let rules = Rules {
            rights,
            catalog: self.catalog(),
            database: self.database(),
            temporary: self.shared.temporary(),
        };
        (!rights.user.unrestricted).then_some(rules)
    }
}

/// Whether [`Ddl::authorize`] will let a statement run.
pub(super) fn is_authorized(statement: &Statement, session: &StatementSession) -> bool {
    let (rights, shared) = (&*session.rights, &session.shared);
    let catalog = &session.catalog.snapshot;
    let rules = Rules { rights, catalog, database: shared.database, temporary: shared.temporary() };
    rights.user.unrestricted || rules.statement(statement).is_ok()
}

/// Returns 42501 unless the current user may SET ROLE to a role.
pub(super) fn require_member(rights: &Rights, role: &RoleDescriptor) -> Result<()> {
    match rights.may_become(&rights.user, role.id) {
        true => Ok(()),
        false => Err(denied(format!("must be member of role \"{}\"", role.name))),
    }
}

/// Only a superuser chooses what is audited.
fn refuse_audit_option<Value>(options: &[(String, Value)]) -> Result<()> {
    match options.iter().any(|(name, _)| name == AUDIT_LOG) {
        true => Err(denied("must be superuser to change the option audit_log")),
        false => Ok(()),
    }
}

struct Rules<'a> {
    rights: &'a Rights,
    catalog: &'a Snapshot,
    database: DescriptorId,
    temporary: Option<DescriptorId>,
}

impl Rules<'_> {
    fn statement(&self, statement: &Statement) -> Result<()> {
        use Statement as S;
        let rights = self.rights;
        match statement {
            S::CreateTable(create) => {
                self.create_in(create.name.schema)?;
                refuse_audit_option(&create.options)?;
                self.use_types(create.columns.iter().map(|column| column.ty))?;
                create.constraints.iter().try_for_each(|constraint| self.reference(constraint))
            }
            S::CreateTableAs(create) => {
                self.create_in(create.name.schema)?;
                refuse_audit_option(&create.options)?;
                self.use_types(create.columns.iter().map(|column| column.ty))
            }
            S::CreateView(create) => {
                self.create_in(create.name.schema)?;
                let schema = Some(create.name.schema).filter(|id| *id != SESSION_SCHEMA).or(self.temporary);
                let replaced = schema.and_then(|schema| self.catalog.table(schema, &create.name.name));
                replaced
                    .filter(|_| create.or_replace)
                    .map_or(Ok(()), |view| rights.require_owner(view.id))?;
                // An audited view keeps its option, whatever the statement says.
                if replaced.is_none_or(|view| view.option(AUDIT_LOG).is_none()) {
                    refuse_audit_option(&create.options)?;
                }
                self.use_types(create.columns.iter().map(|(_, ty)| *ty))
            }
            S::CreateType { name, kind, .. } => {
                self.create_in(name.schema)?;
                self.use_types(kind.parts())
            }
            S::CreateRange { name, multirange, .. } => {
                self.create_in(name.schema)?;
                self.create_in(multirange.schema)
            }
            S::AlterType { ty, change: AlterType::Attributes { result, .. } } => {
                rights.require_owner(ty.id)?;
                let known = ty.kind.parts();
                self.use_types(result.fields.iter().map(|field| field.ty).filter(|ty| !known.contains(ty)))
            }
            S::CreateRoutine(create) => {
                self.create_in(create.name.schema)?;
                let types =
                    create.routine.params.iter().map(|param| param.ty).chain([create.routine.returns]);
                self.use_types(types.filter_map(|ty| ty.declared()))
            }
            S::AlterRoutine(routine) => rights.require_owner(routine.id),
            S::AlterRoutineName { routine, change } => self.change_name(routine.id, change),
            S::CreateSequence { name, options, .. } => {
                self.create_in(name.schema)?;
                self.link(rights.user.role.id, options)
            }
            S::AlterSequence { sequence, options } => {
                rights.require_owner(sequence.id)?;
                rights.object(sequence.id).map_or(Ok(()), |sequence| self.link(sequence.owner, options))
            }
            S::AlterSequenceName { sequence, change } => self.change_name(sequence.id, change),
            S::AlterType { ty, change: AlterType::Name(change) } => self.change_name(ty.id, change),
            S::AlterType { ty, .. } => rights.require_owner(ty.id),
            S::CreateCollation(create) => self.create_in(create.name.schema),
            S::AlterCollation { collation, change: Some(change) } => self.change_name(collation.id, change),
            S::AlterCollation { collation, change: None } => rights.require_owner(collation.id),
            S::AlterTable(alter) => {
                rights.require_owner(alter.table.id)?;
                alter.actions.iter().try_for_each(|action| self.alter_table(&alter.table, action))
            }

            S::CreateIndex(create) => self.change_index(&create.table),
            S::RenameIndex { table, .. } => self.change_index(table),
            S::Policy(policy) => rights.require_owner(policy.table),
            S::Auxiliary(change) => self.auxiliary(change),
            S::Publication(change) => self.publication(change),
            S::Trigger(change) => match &change.action {
                TriggerAction::Create { definition, .. } => {
                    let from = definition.constraint.and_then(|constraint| constraint.from);
                    from.into_iter()
                        .chain([change.table])
                        .try_for_each(|id| rights.require(id, Privileges::TRIGGER))?;
                    rights.require(definition.function, Privileges::EXECUTE)
                }
                TriggerAction::Rename(_) => rights.require_owner(change.table),
                _ => rights.require_owner(change.table).map_err(|_| {
                    let name = self.catalog.table_by_id(change.table).map_or("", |table| &table.name);
                    denied(format!("must be owner of relation {name}"))
                }),
            },
            S::Drop(drop) => drop.objects.iter().try_for_each(|object| self.drop(object)),
            S::CreateSchema { owner, .. } => {
                rights.require(self.database, Privileges::CREATE)?;
                owner.as_deref().map_or(Ok(()), |owner| self.member_of(owner))
            }
            S::AlterSchema { name, change } => {
                self.schema(name).map_or(Ok(()), |id| self.change_name(id, change))
            }
            S::CreateDatabase { options, .. } => {
                self.create_databases("create")?;
                for (_, name) in options.iter().filter(|(option, name)| {
                    option == "template" && !matches!(&**name, "template0" | "template1")
                }) {
                    // DC3: the role would own the copy, and so connect to it.
                    let may_connect = |id| {
                        rights.require(id, Privileges::CONNECT).is_ok()
                            || exec_state::basics::planted::on(
                                exec_state::basics::planted::Bug::CopyWithoutConnect,
                            )
                    };
                    if self.catalog.database(name).is_some_and(|database| {
                        !(database.is_template && may_connect(database.id))
                            && rights.require_owner(database.id).is_err()
                    }) {
                        return Err(denied(format!("permission denied to copy database \"{name}\"")));
                    }
                }
                options
                    .iter()
                    .filter(|(name, _)| name == "owner")
                    .try_for_each(|(_, owner)| self.member_of(owner))
            }
            S::AlterDatabase { name, change } => match (self.catalog.database(name), change) {
                (None, _) => Ok(()),
                (Some(database), AlterDatabase::Name(change)) => self.change_name(database.id, change),
                (Some(database), _) => rights.require_owner(database.id),
            },
            S::Comment { object, .. } => self.comment(object),
            S::Cluster(table) => table.iter().try_for_each(|table| rights.require_maintainer(table.id)),
            S::Reindex(_) => Ok(()),
            // They check the owner of each object when they find it.
            S::Extension(_) | S::AlterLargeObject { .. } => Ok(()),
            // These check each object when they find it.
            S::Truncate { .. } | S::Analyze(_) | S::Vacuum { .. } | S::Grant(_) | S::Owned { .. } => Ok(()),
            S::CreateRole { .. } | S::AlterRole { .. } | S::RenameRole { .. } | S::AlterRoleSet { .. } => {
                Ok(())
            }
            // CONFIGURE ZONE.
            _ => Err(denied("must be superuser to run this statement")),
        }
    }

    fn schema(&self, name: &str) -> Option<DescriptorId> {
        self.catalog.schema(self.database, name).map(|schema| schema.id)
    }

    fn create_in(&self, schema: DescriptorId) -> Result<()> {
        if schema != SESSION_SCHEMA && Some(schema) != self.temporary {
            return self.rights.require(schema, Privileges::CREATE);
        }
        self.rights.require(self.database, Privileges::TEMPORARY).map_err(|_| {
            let name = self.rights.object(self.database).map_or("", |database| database.name);
            denied(format!("permission denied to create temporary tables in database \"{name}\""))
        })
    }

    fn create_databases(&self, verb: &str) -> Result<()> {
        match self.rights.user.role.create_db {
            true => Ok(()),
            false => Err(denied(format!("permission denied to {verb} database"))),
        }
    }

    fn use_types(&self, types: impl IntoIterator<Item = ColumnType>) -> Result<()> {
        let mut ids =
            types.into_iter().filter_map(user_type_id).filter(|id| self.catalog.type_by_id(*id).is_some());
        ids.try_for_each(|id| self.rights.require(id, Privileges::USAGE))
    }

    fn member_of(&self, role: &str) -> Result<()> {
        self.catalog.role(role).map_or(Ok(()), |role| require_member(self.rights, role))
    }

    /// A foreign key tells which values exist in its target.
    fn reference(&self, constraint: &ConstraintSpec) -> Result<()> {
        let ConstraintKind::ForeignKey { target: Some(target), target_columns, .. } = &constraint.kind else {
            return Ok(());
        };
        let columns: Vec<ColumnId> = match target.indexes.iter().find(|index| index.primary) {
            Some(key) if target_columns.is_empty() => layout::key_columns(key),
            _ => target.columns.iter().filter(|c| target_columns.contains(&c.name)).map(|c| c.id).collect(),
        };
        match self.rights.object(target.id) {
            Some(table)
                if !self.rights.has_on_columns(
                    &self.rights.user,
                    &table,
                    Privileges::REFERENCES,
                    &columns,
                ) =>
            {
                Err(table.denied())
            }
            _ => Ok(()),
        }
    }

    /// OWNED BY.
    fn link(&self, owner: DescriptorId, options: &SequenceOptions) -> Result<()> {
        match options.owned_by.flatten().and_then(|(table, _)| self.rights.object(table)) {
            Some(table) if table.owner != owner => Err(Error::new(
                sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE,
                "sequence must have same owner as table it is linked to",
            )),
            _ => Ok(()),
        }
    }

    fn change_index(&self, table: &TableDescriptor) -> Result<()> {
        self.rights.require_owner(table.id)?;
        self.create_in(table.schema)
    }

    fn add_constraint(&self, table: &TableDescriptor, constraint: &ConstraintSpec) -> Result<()> {
        match constraint.kind {
            ConstraintKind::PrimaryKey { .. }
            | ConstraintKind::Unique { .. }
            | ConstraintKind::Temporal { .. }
            | ConstraintKind::Exclusion(_) => self.create_in(table.schema),
            _ => self.reference(constraint),
        }
    }

    fn alter_table(&self, table: &TableDescriptor, action: &AlterAction) -> Result<()> {
        match action {
            AlterAction::AddColumn { column, constraints, .. } => {
                self.use_types([column.ty])?;
                if matches!(column.generated, GeneratedSpec::Serial | GeneratedSpec::Identity { .. }) {
                    self.create_in(table.schema)?;
                }
                constraints.iter().try_for_each(|constraint| self.add_constraint(table, constraint))
            }
            AlterAction::AddIdentity { .. } => self.create_in(table.schema),
            AlterAction::SetType { ty, .. } => self.use_types([*ty]),
            AlterAction::AddConstraint(constraint) => self.add_constraint(table, constraint),
            AlterAction::Name(change) => self.change_name(table.id, change),
            AlterAction::SetOptions(options) => refuse_audit_option(options),
            _ => Ok(()),
        }
    }

    /// Only a superuser may publish tables that do not exist yet.
    fn publication(&self, change: &PublicationChange) -> Result<()> {
        for publication in
            change.names.iter().filter_map(|name| self.catalog.publication(self.database, name))
        {
            match &change.action {
                PublicationAction::Create { .. } => {}
                PublicationAction::Name(name) => self.change_name(publication.id, name)?,
                _ => self.rights.require_owner(publication.id)?,
            }
        }
        let has_schemas = !change.schemas.is_empty();
        let refusal = match change.action {
            PublicationAction::Create { all_tables, .. } => {
                self.rights.require(self.database, Privileges::CREATE)?;
                let of_schemas = has_schemas.then_some("create FOR TABLES IN SCHEMA publication");
                all_tables.then_some("create FOR ALL TABLES publication").or(of_schemas)
            }
            PublicationAction::Add | PublicationAction::Set => has_schemas.then_some("add or set schemas"),
            _ => return Ok(()),
        };
        match refusal {
            Some(what) => Err(denied(format!("must be superuser to {what}"))),
            None => change.tables.iter().try_for_each(|(table, _)| self.rights.require_owner(table.id)),
        }
    }

    /// The new owner of a publication could have created it.
    fn own_publication(&self, publication: &PublicationDescriptor, owner: &Authority) -> Result<()> {
        if let Some(database) = self.rights.object(self.database)
            && !self.rights.privileges(owner, &database).0.has(Privileges::CREATE)
        {
            return Err(database.denied());
        }
        if owner.unrestricted || !publication.all_tables && publication.schemas.is_empty() {
            return Ok(());
        }
        let kind = if publication.all_tables { "ALL TABLES" } else { "TABLES IN SCHEMA" };
        Err(denied(format!("permission denied to change owner of publication \"{}\"", publication.name))
            .hint(format!("The owner of a FOR {kind} publication must be a superuser.")))
    }

    fn auxiliary(&self, change: &sql::statement::AuxiliaryChange) -> Result<()> {
        let object = &change.object;
        if let Some(statistics) = object.statistics().filter(|_| change.is_creation()) {
            self.rights.require_owner(statistics.table)?;
        }
        match (&change.name_change, &object.definition) {
            (_, catalog::Auxiliary::EventTrigger(_)) if change.is_creation() => {
                return Err(denied(format!("permission denied to create event trigger \"{}\"", object.name))
                    .hint("Must be superuser to create an event trigger."));
            }
            (Some(name_change), _) => return self.change_name(object.id, name_change),
            _ if !change.is_creation() => return self.rights.require_owner(object.id),
            (_, catalog::Auxiliary::Cast(cast)) => self.own_cast(cast)?,
            _ => object.schema.into_iter().try_for_each(|schema| self.create_in(schema))?,
        }
        self.use_types(object.types().iter().filter_map(|ty| ty.declared()))?;
        object.function().map_or(Ok(()), |oid| self.rights.require_function(oid))
    }

    /// A cast belongs to the owners of its two types.
    fn own_cast(&self, cast: &catalog::CastDefinition) -> Result<()> {
        let [source, target] = cast.types;
        let mut types = cast.types.iter().filter_map(|ty| user_type_id(ty.declared()?));
        match types.any(|id| self.rights.require_owner(id).is_ok()) {
            true => Ok(()),
            false => Err(denied(format!("must be owner of type {source} or type {target}"))),
        }
    }

    /// Checks the owners of a cast. Returns the id of any other auxiliary object, whose owner the caller checks.
    fn unless_own_cast(&self, id: DescriptorId) -> Result<Option<DescriptorId>> {
        match self.catalog.auxiliary(id).as_ref().map(|object| &object.definition) {
            Some(catalog::Auxiliary::Cast(cast)) => self.own_cast(cast).map(|()| None),
            _ => Ok(Some(id)),
        }
    }

    /// RENAME TO, SET SCHEMA, OWNER TO: the object could have been created like that.
    fn change_name(&self, id: DescriptorId, change: &NameChange) -> Result<()> {
        let rights = self.rights;
        let Some(object) = rights.object(id) else { return Ok(()) };
        rights.require_owner(id)?;
        let new_owner = match change {
            NameChange::Schema(schema) => return self.create_in(*schema),
            NameChange::Rename(_) => None,
            NameChange::Owner(owner) => match self.catalog.role(owner).filter(|role| role.id != object.owner)
            {
                Some(role) => Some(require_member(rights, role).map(|()| rights.of(role.id))?),
                None => return Ok(()),
            },
        };
        if let Some(publication) = self.catalog.publication_by_id(id) {
            return new_owner.map_or(Ok(()), |owner| self.own_publication(publication, &owner));
        }
        match (object.kind, object.schema.and_then(|schema| rights.object(schema)), new_owner) {
            (ObjectKind::Database, _, None) => self.create_databases("rename"),
            (ObjectKind::Database, _, Some(_)) => self.create_databases("change owner of"),
            (_, None, _) => rights.require(self.database, Privileges::CREATE),
            (ObjectKind::Type, _, None) => Ok(()),
            (_, Some(schema), Some(owner)) if Some(schema.id) != self.temporary => {
                if rights.privileges(&owner, &schema).0.has(Privileges::CREATE) {
                    Ok(())
                } else {
                    Err(schema.denied())
                }
            }
            (_, Some(schema), _) => self.create_in(schema.id),
        }
    }

    fn drop(&self, object: &DropObject) -> Result<()> {
        let id = match object {
            DropObject::Table(table) | DropObject::View(table) | DropObject::Index(table, _) => {
                Some(table.id)
            }
            DropObject::Routine(routine) => Some(routine.id),
            DropObject::Sequence(sequence) => Some(sequence.id),
            DropObject::Type(ty) => Some(ty.id),
            DropObject::Auxiliary(id) => self.unless_own_cast(*id)?,
            DropObject::Collation(collation) => Some(collation.id),
            DropObject::Schema(name) => self.schema(name),
            DropObject::Database { name, .. } => self.catalog.database(name).map(|database| database.id),
            DropObject::Role(_) => None,
        };
        let Some(found) = id.and_then(|id| self.rights.object(id)) else { return Ok(()) };
        if self.catalog.schema_by_id(found.id).is_some_and(|schema| schema.temporary.is_some()) {
            // Another session of the role may be using it.
            return Err(found.not_owned());
        }
        // The owner of a schema may drop what is in it.
        if found.schema.is_some_and(|schema| self.rights.require_owner(schema).is_ok()) {
            return Ok(());
        }
        self.rights.require_owner(found.id).map_err(|error| match object {
            DropObject::Index(table, index) => table
                .index(*index)
                .map_or(error, |index| denied(format!("must be owner of index {}", index.name))),
            _ => error,
        })
    }

    fn comment(&self, object: &CommentObject) -> Result<()> {
        let id = match object {
            CommentObject::Table(table, _)
            | CommentObject::Index(table, _)
            | CommentObject::Constraint(table, _) => Some(table.id),
            CommentObject::LargeObject(_) => None,
            CommentObject::Routine(routine) => Some(routine.id),
            CommentObject::Sequence(sequence) => Some(sequence.id),
            CommentObject::Auxiliary(id) => self.unless_own_cast(*id)?,
            CommentObject::Collation(id) => Some(*id),
            CommentObject::Type(ty)
            | CommentObject::Attribute(ty, _)
            | CommentObject::DomainConstraint(ty, _) => Some(ty.id),
            CommentObject::Schema(name) => self.schema(name),
            CommentObject::Database(name) => self.catalog.database(name).map(|database| database.id),
            CommentObject::Role(name) if self.catalog.role(name).is_some_and(|role| role.superuser) => {
                return Err(denied("must be superuser"));
            }
            CommentObject::Role(_) if self.rights.user.role.create_role => None,
            CommentObject::Role(_) => return Err(denied("must have CREATEROLE privilege")),
        };
        id.map_or(Ok(()), |id| self.rights.require_owner(id))
    }
}
