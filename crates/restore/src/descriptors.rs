//! [`Mapper`]: gives a descriptor of a backup the ids, the storage and the owner that it has in this cluster.
//!
//! Each struct is taken apart without `..`, so that a new field does not compile until it is handled here.

use std::collections::BTreeMap;
use std::sync::Arc;

use catalog::access::{Access, DefaultPrivileges, Policy};
use catalog::backup::{Named, edited};
use catalog::*;
use datum::Result;
use datum::composite::Field;
use exec_state::basics::planted::{self, Bug};
use sql_eval::deparse::quote_string;

use super::id_map::IdMap;
use super::roles::RoleMap;
use super::{Plan, Restore};

pub(super) struct Mapper<'a> {
    pub restore: &'a Restore<'a>,
    pub plan: &'a Plan,
    pub ids: &'a IdMap,
    pub roles: &'a RoleMap,
    /// The relations that get another name, which is given as SQL with its schema.
    pub renamed: &'a BTreeMap<DescriptorId, String>,
}

/// The database and the schema of the object that has an expression.
type Home = (DescriptorId, DescriptorId);

impl Mapper<'_> {
    /// The descriptor, still with its old names. `None` if it belongs to a missing role.
    pub fn descriptor(&self, descriptor: &Descriptor) -> Result<Option<Descriptor>> {
        let ids = self.ids;
        Ok(Some(match descriptor {
            Descriptor::Database(it) => Descriptor::Database(Arc::new(self.database(it)?)),
            Descriptor::Schema(it) => {
                let SchemaDescriptor { id, database, name, owner, temporary: _ } = (**it).clone();
                let (id, database, owner) = (ids.object(id), ids.object(database), self.owner(owner));
                Descriptor::Schema(Arc::new(SchemaDescriptor { id, database, name, owner, temporary: None }))
            }
            Descriptor::Table(it) => Descriptor::Table(Arc::new(self.table(it)?)),
            Descriptor::Sequence(it) => Descriptor::Sequence(Arc::new(self.sequence(it))),
            Descriptor::Routine(it) => Descriptor::Routine(Arc::new(self.routine(it))),
            Descriptor::Type(it) => Descriptor::Type(Arc::new(self.user_type(it))),
            Descriptor::Role(it) => Descriptor::Role(Arc::new(self.role(it))),
            Descriptor::Extension(it) => {
                let ExtensionDescriptor { id, database, schema, name, owner } = (**it).clone();
                let ([id, database, schema], owner) = (self.place(id, database, schema), self.owner(owner));
                Descriptor::Extension(Arc::new(ExtensionDescriptor { id, database, schema, name, owner }))
            }
            Descriptor::Collation(it) => {
                let CollationDescriptor { id, database, schema, name, owner, definition, version } =
                    (**it).clone();
                let ([id, database, schema], owner) = (self.place(id, database, schema), self.owner(owner));
                let new = CollationDescriptor { id, database, schema, name, owner, definition, version };
                Descriptor::Collation(Arc::new(new))
            }
            Descriptor::Publication(it) => Descriptor::Publication(Arc::new(self.publication(it))),
            Descriptor::Auxiliary(it) => {
                let owner = descriptor.owner().map(|name| self.owner(name.to_owned())).unwrap_or_default();
                Descriptor::Auxiliary(Arc::new(AuxiliaryDescriptor { owner, ..ids.auxiliary(it) }))
            }
            Descriptor::Comment(on, text) => Descriptor::Comment(ids.object(*on), text.clone()),
            Descriptor::Zone(of, config) => Descriptor::Zone(ids.object(*of), config.clone()),
            Descriptor::Access(of, it) => Descriptor::Access(ids.object(*of), Arc::new(self.access(*of, it))),
            Descriptor::Settings(it) => {
                let SettingsDescriptor { id, database, role, values } = (**it).clone();
                let role = match role.map(|role| self.roles.get(role)) {
                    Some(None) => return Ok(None),
                    role => role.flatten(),
                };
                let (id, database) = (ids.object(id), database.map(|id| ids.object(id)));
                Descriptor::Settings(Arc::new(SettingsDescriptor { id, database, role, values }))
            }
            Descriptor::DefaultPrivileges(it) => {
                let DefaultPrivileges { id, database, role, schema, kind, acl } = (**it).clone();
                let acl = self.roles.acl(&acl, role);
                let Some(role) = self.roles.get(role) else { return Ok(None) };
                let (id, database, schema) =
                    (ids.object(id), ids.object(database), schema.map(|id| ids.object(id)));
                Descriptor::DefaultPrivileges(Arc::new(DefaultPrivileges {
                    id,
                    database,
                    role,
                    schema,
                    kind,
                    acl,
                }))
            }
            Descriptor::Reservation(_) => return Ok(None),
        }))
    }

    fn place(&self, id: DescriptorId, database: DescriptorId, schema: DescriptorId) -> [DescriptorId; 3] {
        [id, database, schema].map(|id| self.ids.object(id))
    }

    fn owner(&self, name: String) -> String {
        match self.restore.backup().role(&name).and_then(|role| self.roles.get(role.id)) {
            Some(id) if self.restore.copy().is_some() => {
                self.restore.live.role_by_id(id).map_or(name, |role| role.name.clone())
            }
            Some(_) => name,
            None => self.restore.heir().name.clone(),
        }
    }

    /// Those of the ids whose objects are restored.
    fn own(&self, ids: Vec<DescriptorId>) -> Vec<DescriptorId> {
        ids.into_iter().filter_map(|id| self.ids.own(id)).collect()
    }

    /// A text that the binder has written. It names a relation only as a row type, or in a string for `regclass`.
    fn expression(&self, text: &str, (database, schema): Home) -> String {
        let text = self.ids.text(text);
        if self.renamed.is_empty() {
            return text;
        }
        let backup = self.restore.backup();
        let schema_named = |name: &str| backup.schema(database, name).map(|schema| schema.id);
        let new_name = |parts: &[String], own: Option<DescriptorId>| {
            let (name, schemas) = match parts {
                [.., schema, name] => (name, [schema_named(schema), None]),
                _ => (parts.first()?, [own, schema_named("public")]),
            };
            match schemas.into_iter().flatten().find_map(|schema| backup.relation(schema, name))? {
                Relation::Table(id) | Relation::Sequence(id) => self.renamed.get(&id),
                Relation::Index(..) => None,
            }
        };
        edited(&text, |named| match named {
            Named::Relation(parts) => new_name(parts, Some(schema)).map(|name| quote_string(name)),
            // A built-in type goes before a table of its name.
            Named::Type(parts) if !is_built_in_type(parts) => new_name(parts, None).cloned(),
            _ => None,
        })
    }

    fn database(&self, old: &DatabaseDescriptor) -> Result<DatabaseDescriptor> {
        let DatabaseDescriptor {
            id,
            name,
            owner,
            collation,
            large_objects,
            change_order: _,
            regions,
            is_template,
            logins,
        } = old.clone();
        let (selection, new_id) = (self.restore.selection, self.ids.object(id));
        Ok(DatabaseDescriptor {
            id: new_id,
            name: selection.databases.get(&id).cloned().unwrap_or(name),
            owner: self.owner(owner),
            collation: collation.map(|collation| self.ids.collation(collation)),
            is_template,
            logins,
            // A backup has no slots.
            change_order: catalog::ChangeOrder::Net,
            regions: regions.map(|all| {
                let enum_type = self.ids.object(all.enum_type);
                catalog::DatabaseRegions { enum_type, ..(*all).clone() }.into()
            }),
            // A database that only holds restored tables has none.
            large_objects: if selection.objects.contains(&id) {
                self.plan.storage(large_objects)?
            } else {
                new_id.0
            },
        })
    }

    fn role(&self, old: &RoleDescriptor) -> RoleDescriptor {
        let RoleDescriptor {
            id,
            name,
            superuser,
            create_db,
            create_role,
            inherit,
            login,
            replication,
            bypass_rls,
            connection_limit,
            password,
            valid_until,
            member_of,
            admin_of,
            memberships,
        } = old.clone();
        let known =
            |roles: Vec<DescriptorId>| roles.into_iter().filter_map(|role| self.roles.get(role)).collect();
        let (id, member_of, admin_of) = (self.ids.object(id), known(member_of), known(admin_of));
        let mapped = |old: Membership| Some(Membership { group: self.roles.get(old.group)?, ..old });
        let memberships = memberships.into_iter().filter_map(mapped).collect();
        RoleDescriptor {
            id,
            name,
            superuser,
            create_db,
            create_role,
            inherit,
            login,
            replication,
            bypass_rls,
            connection_limit,
            password,
            valid_until,
            member_of,
            admin_of,
            memberships,
        }
    }

    pub fn access(&self, of: DescriptorId, old: &Access) -> Access {
        let Access { acl, columns, row_security, force_row_security, policies, built_ins } = old;
        let owner = self.restore.backup().object(of).map_or(system::ROOT, |object| object.owner);
        let policy = |old: &Policy| {
            let Policy { id, name, permissive, command, roles: _, using, check } = old.clone();
            let [using, check] = [using, check].map(|text| text.map(|text| self.ids.text(&text)));
            Policy {
                id: self.ids.object(id),
                name,
                permissive,
                command,
                roles: self.roles.of_policy(old),
                using,
                check,
            }
        };
        Access {
            acl: acl.as_ref().map(|acl| self.roles.acl(acl, owner)),
            columns: columns.iter().map(|(column, acl)| (*column, self.roles.acl(acl, owner))).collect(),
            row_security: *row_security,
            force_row_security: *force_row_security,
            policies: policies.iter().map(policy).collect(),
            built_ins: built_ins.iter().map(|(id, old)| (*id, self.access(*id, old))).collect(),
        }
    }

    /// It comes with its whole database.
    fn publication(&self, old: &PublicationDescriptor) -> PublicationDescriptor {
        let PublicationDescriptor {
            id,
            database,
            name,
            owner,
            all_tables,
            actions,
            via_root,
            sends_generated,
            tables,
            schemas,
        } = old.clone();
        let ids = self.ids;
        let tables = tables.into_iter().filter_map(|(table, member)| {
            let PublicationMember { oid, columns, filter, filter_columns } = member;
            let filter = filter.map(|text| ids.text(&text));
            Some((ids.own(table)?, PublicationMember { oid: ids.id(oid), columns, filter, filter_columns }))
        });
        let schemas = schemas.into_iter().filter_map(|(schema, oid)| Some((ids.own(schema)?, ids.id(oid))));
        PublicationDescriptor {
            id: ids.object(id),
            database: ids.object(database),
            name,
            owner: self.owner(owner),
            all_tables,
            actions,
            via_root,
            sends_generated,
            tables: tables.collect(),
            schemas: schemas.collect(),
        }
    }

    fn sequence(&self, old: &SequenceDescriptor) -> SequenceDescriptor {
        let SequenceDescriptor {
            id,
            database,
            schema,
            name,
            owner,
            ty,
            start,
            increment,
            min,
            max,
            cycle,
            cache,
            owned_by,
            counter: _,
            is_ordered,
        } = old.clone();
        let ([id, database, schema], owner) = (self.place(id, database, schema), self.owner(owner));
        let owned_by = owned_by.and_then(|(table, column)| Some((self.ids.own(table)?, column)));
        // No node has cached values under a new id.
        SequenceDescriptor {
            id,
            database,
            schema,
            name,
            owner,
            ty,
            start,
            increment,
            min,
            max,
            cycle,
            cache,
            owned_by,
            counter: id,
            is_ordered,
        }
    }

    fn user_type(&self, old: &TypeDescriptor) -> TypeDescriptor {
        let TypeDescriptor { id, array_id, database, schema, name, owner, labels, kind } = old.clone();
        let (ids, home) = (self.ids, (database, schema));
        let label = |LabelDescriptor { oid, name, rank, sort_order }| LabelDescriptor {
            oid: ids.id(oid),
            name,
            rank,
            sort_order,
        };
        let kind = match kind {
            TypeKind::Enum => TypeKind::Enum,
            TypeKind::Composite(CompositeDescriptor { relation, fields, next_field_id, comments }) => {
                let field = |Field { id, name, ty }| Field { id, name, ty: ids.column_type(ty) };
                let fields = fields.into_iter().map(field).collect();
                TypeKind::Composite(CompositeDescriptor {
                    relation: ids.id(relation),
                    fields,
                    next_field_id,
                    comments,
                })
            }
            TypeKind::Domain(DomainDescriptor { base, not_null, default, checks }) => {
                TypeKind::Domain(DomainDescriptor {
                    base: ids.column_type(base),
                    not_null,
                    default: default.map(|text| self.expression(&text, home)),
                    checks: self.checks(checks, home),
                })
            }
            TypeKind::Range(RangeDescriptor {
                subtype,
                collation,
                is_multirange,
                partner,
                partner_array,
            }) => {
                let (partner, partner_array) = (ids.id(partner), ids.id(partner_array));
                let collation = collation.map(|collation| ids.collation(collation));
                TypeKind::Range(RangeDescriptor { subtype, collation, is_multirange, partner, partner_array })
            }
        };
        let ([id, database, schema], owner) = (self.place(id, database, schema), self.owner(owner));
        let labels = labels.into_iter().map(label).collect();
        TypeDescriptor { id, array_id: ids.id(array_id), database, schema, name, owner, labels, kind }
    }

    fn routine(&self, old: &RoutineDescriptor) -> RoutineDescriptor {
        let RoutineDescriptor {
            id,
            database,
            schema,
            name,
            owner,
            kind,
            language,
            params,
            returns,
            set,
            body,
            has_standard_body,
            depends_on,
            volatility,
            strict,
            security_definer,
            leakproof,
            parallel,
            cost,
            rows,
            settings,
            aggregate,
        } = old.clone();
        let (ids, home) = (self.ids, (database, schema));
        let param = |Parameter { name, mode, ty, default }: Parameter| Parameter {
            name,
            mode,
            ty: ids.routine_type(ty),
            default: default.map(|text| self.expression(&text, home)),
        };
        let function = |SupportFunction { oid, name }| SupportFunction { oid: ids.oid(oid), name };
        let aggregate =
            aggregate.map(|Aggregate { state, initial, transition, finish, finish_extra }| Aggregate {
                state: ids.routine_type(state),
                initial,
                transition: function(transition),
                finish: finish.map(function),
                finish_extra,
            });
        let ([id, database, schema], owner) = (self.place(id, database, schema), self.owner(owner));
        let (params, returns) = (params.into_iter().map(param).collect(), ids.routine_type(returns));
        let body = if has_standard_body { ids.text(&body) } else { body };
        let mut depends_on: Vec<DescriptorId> = depends_on.into_iter().filter_map(|id| ids.get(id)).collect();
        depends_on.sort_unstable();
        RoutineDescriptor {
            id,
            database,
            schema,
            name,
            owner,
            kind,
            language,
            params,
            returns,
            set,
            body,
            has_standard_body,
            depends_on,
            volatility,
            strict,
            security_definer,
            leakproof,
            parallel,
            cost,
            rows,
            settings,
            aggregate,
        }
    }

    /// Foreign keys to tables that are not restored are left to [`super::foreign_keys`]. The caller sets the version.
    fn table(&self, old: &TableDescriptor) -> Result<TableDescriptor> {
        let TableDescriptor {
            id,
            version: _,
            database,
            schema,
            name,
            owner,
            kind,
            columns,
            next_column_id,
            indexes,
            next_index_id,
            checks,
            foreign_keys,
            triggers,
            referenced_by,
            storage_id,
            sharding,
            locality,
            inheritance,
            materialized,
            not_nulls,
            comments,
            options,
            mut ttl,
            replica_identity,
            on_commit: _,
        } = old.clone();
        let (ids, home) = (self.ids, (database, schema));
        let [id, database, schema] = self.place(id, database, schema);
        let (kind, storage_id) = match kind {
            RelationKind::Table => (RelationKind::Table, self.plan.storage(storage_id)?),
            RelationKind::View { query, search_path } => {
                (RelationKind::View { query: ids.text(&query), search_path }, id.0)
            }
            RelationKind::Virtual => return Err(super::damaged(&format!("table \"{name}\""))),
        };
        let Triggers { list, keys_disabled } = triggers;
        if let Some(text) = ttl.expression_mut() {
            *text = self.expression(text, home);
        }
        if ttl.is_on() && !planted::on(Bug::CopyRunsTtl) {
            // Its rows may have expired since the backup, and be the very ones that are wanted.
            ttl.set(TTL_PAUSE, Some(true.to_string()));
        }
        Ok(TableDescriptor {
            id,
            version: 0,
            database,
            schema,
            name,
            owner: self.owner(owner),
            kind,
            columns: columns.into_iter().map(|column| self.column(column, home)).collect(),
            next_column_id,
            indexes: indexes.into_iter().map(|index| self.index(index, home)).collect(),
            next_index_id,
            checks: self.checks(checks, home),
            foreign_keys: foreign_keys.into_iter().map(|key| self.foreign_key(key)).collect(),
            triggers: Triggers {
                list: list.into_iter().map(|it| self.trigger(it, home)).collect(),
                keys_disabled,
            },
            referenced_by: self.own(referenced_by),
            storage_id,
            sharding,
            locality,
            inheritance: self.inheritance(inheritance, home),
            materialized: materialized.map(|Materialized { query, search_path, is_populated }| {
                Materialized { query: ids.text(&query), search_path, is_populated }
            }),
            not_nulls,
            comments,
            options,
            ttl,
            replica_identity: match replica_identity {
                ReplicaIdentity::Index(oid) => ReplicaIdentity::Index(ids.id(oid)),
                other => other,
            },
            on_commit: OnCommit::PreserveRows,
        })
    }

    /// The encoding of `missing` has no OID, like that of a row.
    fn column(&self, old: ColumnDescriptor, home: Home) -> ColumnDescriptor {
        let ColumnDescriptor {
            id,
            name,
            ty,
            nullable,
            default,
            generated,
            missing,
            hidden,
            owned_sequence,
            commutative,
            is_virtual,
        } = old;
        let generated = match generated {
            Generated::No => Generated::No,
            Generated::Identity { always, sequence } => {
                Generated::Identity { always, sequence: self.ids.id(sequence) }
            }
            Generated::Stored { expr } => Generated::Stored { expr: self.expression(&expr, home) },
        };
        let (ty, default) = (self.ids.column_type(ty), default.map(|text| self.expression(&text, home)));
        let owned_sequence = owned_sequence.and_then(|id| self.ids.get(id));
        ColumnDescriptor {
            id,
            name,
            ty,
            nullable,
            default,
            generated,
            missing,
            hidden,
            owned_sequence,
            commutative,
            is_virtual,
        }
    }

    fn index(&self, old: IndexDescriptor, home: Home) -> IndexDescriptor {
        let IndexDescriptor {
            id,
            oid,
            name,
            unique,
            rules,
            keys,
            buckets,
            method,
            include,
            predicate,
            primary,
            constraint,
            state,
        } = old;
        let key =
            |IndexKey { what, desc, nulls_first }| IndexKey { what: self.key(what, home), desc, nulls_first };
        let method = {
            let IndexMethod { name, entries, classes, exclusion, parameters, cells, collations } = method;
            IndexMethod {
                name,
                entries,
                classes,
                exclusion,
                parameters,
                cells,
                collations: self.collations(collations),
            }
        };
        let (oid, keys) = (self.ids.id(oid), keys.into_iter().map(key).collect());
        let predicate = predicate.map(|text| self.expression(&text, home));
        IndexDescriptor {
            id,
            oid,
            name,
            unique,
            rules,
            keys,
            buckets,
            method,
            include,
            predicate,
            primary,
            constraint,
            state,
        }
    }

    fn key(&self, old: IndexKeyKind, home: Home) -> IndexKeyKind {
        match old {
            IndexKeyKind::Column(id) => IndexKeyKind::Column(id),
            IndexKeyKind::Expression(text, ty) => {
                IndexKeyKind::Expression(self.expression(&text, home), self.ids.column_type(ty))
            }
        }
    }

    fn collations(&self, KeyCollations { keys, version }: KeyCollations) -> KeyCollations {
        let key = |KeyCollation { collation, is_written }| KeyCollation {
            collation: self.ids.collation(collation),
            is_written,
        };
        KeyCollations { keys: keys.into_iter().map(|old| old.map(key)).collect(), version }
    }

    fn checks(&self, old: Vec<CheckDescriptor>, home: Home) -> Vec<CheckDescriptor> {
        let check = |CheckDescriptor { oid, name, expr, not_valid, kind }: CheckDescriptor| CheckDescriptor {
            oid: self.ids.id(oid),
            name,
            expr: self.expression(&expr, home),
            not_valid,
            kind,
        };
        old.into_iter().map(check).collect()
    }

    fn foreign_key(&self, old: ForeignKeyDescriptor) -> ForeignKeyDescriptor {
        let ForeignKeyDescriptor {
            oid,
            name,
            columns,
            target,
            target_columns,
            on_delete,
            on_update,
            match_full,
            deferrable,
            initially_deferred,
            not_valid,
            delete_columns,
            not_enforced,
            period,
        } = old;
        let (oid, target) = (self.ids.id(oid), self.ids.own(target).unwrap_or(self.ids.void));
        ForeignKeyDescriptor {
            oid,
            name,
            columns,
            target,
            target_columns,
            on_delete,
            on_update,
            match_full,
            deferrable,
            initially_deferred,
            not_valid,
            delete_columns,
            not_enforced,
            period,
        }
    }

    fn trigger(&self, old: TriggerDescriptor, home: Home) -> TriggerDescriptor {
        let TriggerDescriptor {
            oid,
            name,
            function,
            args,
            timing,
            events,
            columns,
            for_each_row,
            when,
            old_table,
            new_table,
            constraint,
            mode,
        } = old;
        let ids = self.ids;
        let (oid, function, when) =
            (ids.id(oid), ids.id(function), when.map(|text| self.expression(&text, home)));
        let constraint = constraint.map(|TriggerConstraint { oid, deferrable, initially_deferred, from }| {
            TriggerConstraint {
                oid: ids.id(oid),
                deferrable,
                initially_deferred,
                from: from.and_then(|id| ids.get(id)),
            }
        });
        TriggerDescriptor {
            oid,
            name,
            function,
            args,
            timing,
            events,
            columns,
            for_each_row,
            when,
            old_table,
            new_table,
            constraint,
            mode,
        }
    }

    fn inheritance(&self, old: Inheritance, home: Home) -> Inheritance {
        let Inheritance {
            parents,
            children,
            key,
            bound,
            inherited_columns,
            inherited_checks,
            private_checks,
            links,
            cache: _,
        } = old;
        let ids = self.ids;
        Inheritance {
            cache: Default::default(),
            parents: self.own(parents),
            children: self.own(children),
            key: key.map(|PartitionKey { strategy, parts, collations, unpadded }| PartitionKey {
                unpadded,
                strategy,
                parts: parts.into_iter().map(|part| self.key(part, home)).collect(),
                collations: self.collations(collations),
            }),
            bound: bound.map(|PartitionBound { types, values }| PartitionBound {
                types: types.into_iter().map(|ty| ids.column_type(ty)).collect(),
                values,
            }),
            inherited_columns,
            inherited_checks: self.own(inherited_checks),
            private_checks: self.own(private_checks),
            links: links.into_iter().filter_map(|(own, parent)| ids.own(own).zip(ids.own(parent))).collect(),
        }
    }
}

fn is_built_in_type(parts: &[String]) -> bool {
    matches!(parts, [name] if datum::Type::from_name(name).is_some())
}
