//! What belongs to an object, and what it needs of other objects.

use datum::{ColumnType, extensions};
use sql_eval::function;

use super::mentions::{Named, mentions};
use crate::access::{Access, Acl, PUBLIC};
use crate::descriptor::*;
use crate::{Relation, Snapshot};

/// How an object needs another one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Tie {
    /// Its rows, index entries or constraints are only right with this definition of the other one.
    Definition,
    /// It cannot exist without the other one.
    Existence,
    /// A word in its query, its policies or its body may mean the other one.
    Word,
}

impl Descriptor {
    /// Its own id if it contains that, and then the OIDs of its parts.
    pub fn ids(&self) -> Vec<DescriptorId> {
        match self {
            Descriptor::Database(d) => vec![d.id],
            Descriptor::Schema(d) => vec![d.id],
            Descriptor::Sequence(d) => vec![d.id],
            Descriptor::Routine(d) => vec![d.id],
            Descriptor::Role(d) => vec![d.id],
            Descriptor::Extension(d) => vec![d.id],
            Descriptor::Settings(d) => vec![d.id],
            Descriptor::DefaultPrivileges(d) => vec![d.id],
            Descriptor::Collation(d) => vec![d.id],
            Descriptor::Auxiliary(d) => vec![d.id],
            Descriptor::Reservation(d) => vec![d.id],
            Descriptor::Publication(d) => {
                let parts = d.tables.values().map(|member| member.oid).chain(d.schemas.values().copied());
                std::iter::once(d.id).chain(parts).collect()
            }
            Descriptor::Comment(..) | Descriptor::Zone(..) => Vec::new(),
            Descriptor::Access(_, access) => access.policies.iter().map(|policy| policy.id).collect(),
            Descriptor::Table(d) => {
                let mut ids = vec![d.id];
                ids.extend(d.indexes.iter().map(|index| index.oid));
                ids.extend(d.checks.iter().map(|check| check.oid));
                ids.extend(d.foreign_keys.iter().map(|key| key.oid));
                ids.extend(d.triggers.list.iter().map(|trigger| trigger.oid));
                ids.extend(d.triggers.list.iter().filter_map(|trigger| Some(trigger.constraint?.oid)));
                ids
            }
            Descriptor::Type(d) => {
                let mut ids = vec![d.id, d.array_id];
                ids.extend(d.labels.iter().map(|label| label.oid));
                ids.extend(d.composite().map(|composite| composite.relation));
                ids.extend(d.domain().into_iter().flat_map(|domain| &domain.checks).map(|check| check.oid));
                ids
            }
        }
    }

    /// The name of the role that owns it.
    pub fn owner(&self) -> Option<&str> {
        Some(match self {
            Descriptor::Database(d) => d.owner.as_str(),
            Descriptor::Schema(d) => d.owner.as_str(),
            Descriptor::Table(d) => d.owner.as_str(),
            Descriptor::Sequence(d) => d.owner.as_str(),
            Descriptor::Routine(d) => d.owner.as_str(),
            Descriptor::Collation(d) => d.owner.as_str(),
            Descriptor::Type(d) => d.owner.as_str(),
            Descriptor::Extension(d) => d.owner.as_str(),
            Descriptor::Publication(d) => d.owner.as_str(),
            Descriptor::Auxiliary(d) if d.owner.is_empty() => return None,
            Descriptor::Auxiliary(d) => d.owner.as_str(),
            Descriptor::Role(_)
            | Descriptor::Settings(_)
            | Descriptor::DefaultPrivileges(_)
            | Descriptor::Comment(..)
            | Descriptor::Zone(..)
            | Descriptor::Access(..)
            | Descriptor::Reservation(_) => return None,
        })
    }
}

impl Snapshot {
    /// The descriptors with the privileges on an object, and with the comments and zones of it and of its parts.
    pub fn attached(&self, id: DescriptorId) -> Vec<DescriptorId> {
        let Some(object) = self.get(id).filter(|it| it.attached_to().is_none()) else { return Vec::new() };
        let mut found: Vec<DescriptorId> = self.access(id).map(|_| Access::id(id)).into_iter().collect();
        let policies = self.get(Access::id(id)).map(Descriptor::ids).unwrap_or_default();
        for part in object.ids().into_iter().chain(policies) {
            found.extend([part, constraint_of(part)].into_iter().filter_map(|on| Some(self.comment(on)?.0)));
            found.extend(self.zone_config(part).map(|(id, _)| id));
        }
        found
    }

    /// The roles that a descriptor names, apart from memberships. One can be there several times.
    pub fn roles_in(&self, id: DescriptorId) -> Vec<DescriptorId> {
        let of_acl =
            |acl: &Acl| acl.0.iter().flat_map(|item| [item.grantee, item.grantor]).collect::<Vec<_>>();
        let mut found: Vec<DescriptorId> = match self.get(id) {
            Some(Descriptor::Settings(settings)) => settings.role.into_iter().collect(),
            Some(Descriptor::DefaultPrivileges(defaults)) => {
                [of_acl(&defaults.acl), vec![defaults.role]].concat()
            }
            Some(Descriptor::Access(_, access)) => access.roles(),
            other => other.and_then(|it| self.role(it.owner()?)).map(|role| role.id).into_iter().collect(),
        };
        found.retain(|role| *role != PUBLIC);
        found
    }

    /// The stored objects that an object needs, each with its strongest tie. Roles, foreign keys and inheritance are left
    /// out.
    pub fn needs(&self, id: DescriptorId) -> Vec<(DescriptorId, Tie)> {
        let Some(descriptor) = self.get(id) else { return Vec::new() };
        let Some(database) = descriptor.database() else { return Vec::new() };
        let public = self.schema(database, "public").map(|schema| schema.id);
        let path = descriptor.schema().into_iter().chain(public).collect();
        let mut needs = Needs { catalog: self, database, path, found: vec![(database, Tie::Existence)] };
        needs.found.extend(descriptor.schema().map(|schema| (schema, Tie::Existence)));
        match descriptor {
            Descriptor::Table(table) => needs.table(table),
            Descriptor::Routine(routine) => needs.routine(routine),
            Descriptor::Type(ty) => needs.user_type(ty),
            Descriptor::Auxiliary(object) => needs.auxiliary(object),
            Descriptor::Extension(it) => {
                needs.extension(extensions::named(&it.name).and_then(|known| known.requires), Tie::Existence);
            }
            _ => {}
        }
        let mut found = needs.found;
        found.retain(|(needed, _)| *needed != id && self.get(*needed).is_some());
        found.sort_unstable();
        found.dedup_by_key(|(needed, _)| *needed);
        found
    }
}

struct Needs<'a> {
    catalog: &'a Snapshot,
    database: DescriptorId,
    /// The schemas in which a name without a schema may be found.
    path: Vec<DescriptorId>,
    found: Vec<(DescriptorId, Tie)>,
}

impl Needs<'_> {
    /// Ids below [`FIRST_USER_ID`] mean something built in here, although a default database or schema may have them.
    fn add(&mut self, id: DescriptorId, tie: Tie) {
        if id.0 >= FIRST_USER_ID {
            self.found.push((id, tie));
        }
    }

    fn extension(&mut self, name: Option<&str>, tie: Tie) {
        if let Some(extension) = name.and_then(|name| self.catalog.extension(self.database, name)) {
            self.add(extension.id, tie);
        }
    }

    fn column_type(&mut self, ty: ColumnType, tie: Tie) {
        user_type_id(ty).into_iter().for_each(|id| self.add(id, tie));
        ty.collation.into_iter().for_each(|collation| self.add(DescriptorId(collation.oid()), tie));
        self.extension(extensions::of_member(ty.ty.innermost().oid()).map(|it| it.name), Tie::Existence);
    }

    fn keys<'k>(&mut self, parts: impl Iterator<Item = &'k IndexKeyKind>, collations: &KeyCollations) {
        for part in parts {
            if let IndexKeyKind::Expression(text, ty) = part {
                self.column_type(*ty, Tie::Definition);
                self.text(text, Tie::Definition);
            }
        }
        for key in collations.keys.iter().flatten() {
            self.add(DescriptorId(key.collation.oid()), Tie::Definition);
        }
    }

    fn table(&mut self, table: &TableDescriptor) {
        let catalog = self.catalog;
        let of_columns = if table.kind == RelationKind::Table { Tie::Definition } else { Tie::Existence };
        for column in &table.columns {
            self.column_type(column.ty, of_columns);
            column.default.iter().for_each(|text| self.text(text, Tie::Existence));
            match &column.generated {
                Generated::No => {}
                Generated::Identity { sequence, .. } => self.add(*sequence, Tie::Existence),
                Generated::Stored { expr } => self.text(expr, Tie::Definition),
            }
        }
        for index in &table.indexes {
            self.keys(index.keys.iter().map(|key| &key.what), &index.method.collations);
            index.predicate.iter().for_each(|text| self.text(text, Tie::Definition));
            for (at, key) in index.keys.iter().enumerate() {
                let ty = match &key.what {
                    IndexKeyKind::Column(id) => table.column_expr(*id).map(|column| column.ty()),
                    IndexKeyKind::Expression(_, ty) => Some(ty.ty),
                };
                self.extension(ty.and_then(|ty| index.method.extension(at, ty)), Tie::Existence);
            }
        }
        table.inheritance.key.iter().for_each(|key| self.keys(key.parts.iter(), &key.collations));
        for ty in table.inheritance.bound.iter().flat_map(|bound| &bound.types) {
            self.column_type(*ty, Tie::Definition);
        }
        table.checks.iter().for_each(|check| self.text(&check.expr, Tie::Definition));
        for trigger in &table.triggers.list {
            self.add(trigger.function, Tie::Existence);
            self.auxiliaries(AuxiliaryKind::Configuration, &|name| {
                trigger.args.iter().any(|arg| arg.contains(name))
            });
            trigger.when.iter().for_each(|text| self.text(text, Tie::Existence));
        }
        for policy in catalog.access(table.id).into_iter().flat_map(|access| &access.policies) {
            policy.using.iter().chain(&policy.check).for_each(|text| self.text(text, Tie::Word));
        }
        if let Some((query, path)) = table.query() {
            let database = self.database;
            self.path = path.iter().filter_map(|name| Some(catalog.schema(database, name)?.id)).collect();
            self.text(query, Tie::Word);
        }
    }

    fn routine(&mut self, routine: &RoutineDescriptor) {
        let state = routine.aggregate.as_ref().map(|aggregate| aggregate.state);
        let types = routine.params.iter().map(|param| param.ty).chain([routine.returns]).chain(state);
        types.filter_map(RoutineType::declared).for_each(|ty| self.column_type(ty, Tie::Existence));
        routine.depends_on.iter().for_each(|id| self.add(*id, Tie::Existence));
        if let Some(aggregate) = &routine.aggregate {
            let functions = aggregate.finish.iter().chain([&aggregate.transition]);
            functions.for_each(|function| self.add(DescriptorId(function.oid), Tie::Existence));
        }
        for text in routine.params.iter().filter_map(|param| param.default.as_ref()) {
            self.text(text, Tie::Existence);
        }
        self.text(&routine.body, Tie::Word);
    }

    fn auxiliary(&mut self, object: &AuxiliaryDescriptor) {
        let tie =
            if object.kind() == AuxiliaryKind::Configuration { Tie::Definition } else { Tie::Existence };
        object.dependencies().into_iter().for_each(|id| self.add(id, tie));
        object.extensions().into_iter().for_each(|name| self.extension(Some(name), Tie::Existence));
    }

    /// Adds the auxiliary objects of a kind for which `is_meant` holds. The types in a backup must not be looked up.
    fn auxiliaries(&mut self, kind: AuxiliaryKind, is_meant: &dyn Fn(&str) -> bool) {
        let (catalog, database) = (self.catalog, self.database);
        let from = catalog.auxiliaries.range((database, kind, String::new(), DescriptorId(0))..);
        for key in from.take_while(|key| (key.0, key.1) == (database, kind)).filter(|key| is_meant(&key.2)) {
            self.add(key.3, Tie::Word);
        }
    }

    fn user_type(&mut self, ty: &TypeDescriptor) {
        ty.kind.parts().into_iter().for_each(|part| self.column_type(part, Tie::Definition));
        ty.range().into_iter().for_each(|range| self.add(range.partner, Tie::Definition));
        if let Some(domain) = ty.domain() {
            domain.default.iter().for_each(|text| self.text(text, Tie::Existence));
            domain.checks.iter().for_each(|check| self.text(&check.expr, Tie::Definition));
        }
    }

    /// `tie` is [`Tie::Word`] for a text as its author wrote it. Other texts were written by the binder, which gives
    /// each type its schema unless that is `public`.
    fn text(&mut self, text: &str, tie: Tie) {
        let catalog = self.catalog;
        if tie == Tie::Word {
            self.auxiliaries(AuxiliaryKind::Operator, &|symbol| text.contains(symbol));
            self.auxiliaries(AuxiliaryKind::Configuration, &|name| text.contains(name));
            self.auxiliaries(AuxiliaryKind::Dictionary, &|name| text.contains(name));
        }
        for mention in mentions(text) {
            match mention.named {
                Named::Id(id) => self.add(id, tie),
                Named::Type(name) if tie != Tie::Word => {
                    let (schema, name) = match name.as_slice() {
                        [.., schema, name] => (schema.as_str(), name),
                        [name] => ("public", name),
                        [] => continue,
                    };
                    let Some(schema) = catalog.schema(self.database, schema).map(|it| it.id) else {
                        continue;
                    };
                    let ty = catalog.user_type(schema, name).map(|ty| ty.id);
                    ty.or(catalog.table(schema, name).map(|it| it.id))
                        .into_iter()
                        .for_each(|id| self.add(id, tie));
                    self.extension(extensions::of_type_named(name).map(|it| it.name), Tie::Existence);
                }
                Named::Word(_) if tie != Tie::Word => {}
                Named::Call(name) => self.word(&name, true),
                Named::Type(name) | Named::Relation(name) | Named::Word(name) => self.word(&name, false),
            }
        }
    }

    /// Adds all that a name may mean: `a.b` is `b` in the schema `a`, or a column of `a`.
    fn word(&mut self, parts: &[String], is_call: bool) {
        let catalog = self.catalog;
        let Some(first) = parts.first() else { return };
        let qualified =
            parts.windows(2).filter_map(|pair| Some((catalog.schema(self.database, &pair[0])?.id, &pair[1])));
        let mut places: Vec<(DescriptorId, &String)> = qualified.collect();
        if places.is_empty() {
            places.extend(self.path.iter().map(|schema| (*schema, first)));
        }
        for (schema, name) in places {
            let relation = catalog.relation(schema, name).and_then(|relation| match relation {
                Relation::Table(id) | Relation::Sequence(id) => Some(id),
                Relation::Index(..) => None,
            });
            let ty = catalog.user_type(schema, name).map(|ty| ty.id);
            let collation = catalog.collation(schema, name).map(|collation| collation.id);
            let routines = if is_call { catalog.routine_ids_named(schema, name) } else { Vec::new() };
            for id in [relation, ty, collation].into_iter().flatten().chain(routines) {
                if catalog.get(id).and_then(Descriptor::database) == Some(self.database) {
                    self.add(id, Tie::Word);
                }
            }
        }
        let Some(name) = parts.last() else { return };
        self.extension(extensions::of_type_named(name).map(|it| it.name), Tie::Word);
        let overloads = if is_call { function::functions(name) } else { &[] };
        if overloads.iter().all(|overload| extensions::of_member(overload.oid).is_some()) {
            for extension in overloads.iter().filter_map(|overload| extensions::of_member(overload.oid)) {
                self.extension(Some(extension.name), Tie::Word);
            }
        }
    }
}
