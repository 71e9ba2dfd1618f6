//! Which descriptors may use an object: the condition that stands for a search of DDL (C2).
//!
//! It may be true too often, and never too rarely. Stored texts are not bound: a word in them counts. Foreign keys and
//! inheritance are left out, because the descriptors at both of their ends have them.

use std::sync::Arc;

use base::unicode;

use crate::access::{Access, Acl, DefaultPrivileges, ObjectKind};
use crate::catalog_index::Entry;
use crate::descriptor::*;
use crate::{Snapshot, system};

/// A longer name may have been cut, so the text can continue after it.
pub(crate) const UNCUT_NAME_MAX: usize = 59;

impl Snapshot {
    /// Whether a descriptor may use an object of this catalog, or lies inside of it.
    pub(crate) fn may_use(&self, user: &Descriptor, id: DescriptorId) -> bool {
        // No other transaction can use an object that is not committed.
        let Some(used) = self.get(id) else { return false };
        if [user.database(), user.schema(), user.attached_to()].contains(&Some(id)) {
            return true;
        }
        let public = ["public".to_owned()];
        // An expression names a row type only in a cast or RETURNING, and everything but types by its OID.
        let in_expression = |text: &String| {
            let has_types = text.contains("::") || text.contains("RETURNING ");
            has_word(text, &id.0.to_string()) || has_types && self.may_name(text, &public, id)
        };
        match (used, user) {
            (Descriptor::Database(_), _) => false,
            (Descriptor::Role(role), _) => user.names_role(role),
            (_, Descriptor::Auxiliary(object)) => object.dependencies().contains(&id),
            (Descriptor::Auxiliary(it), Descriptor::Table(view)) if it.kind().is_implicit() => {
                view.query().is_some()
            }
            (Descriptor::Auxiliary(it), Descriptor::Access(_, access)) if it.kind().is_implicit() => {
                !access.policies.is_empty()
            }
            (_, Descriptor::Table(table)) if table.id != id => {
                let in_trigger = |trigger: &TriggerDescriptor| {
                    trigger.function == id
                        || trigger.constraint.as_ref().is_some_and(|it| it.from == Some(id))
                };
                user.contains_type(id)
                    || table.triggers.list.iter().any(in_trigger)
                    || table.query().is_some_and(|(query, path)| self.may_name(query, path, id))
                    || expressions(table).any(in_expression)
            }
            (_, Descriptor::Sequence(sequence)) => sequence.owned_by.is_some_and(|(table, _)| table == id),
            (_, Descriptor::Publication(it)) => it.tables.contains_key(&id) || it.schemas.contains_key(&id),
            (_, Descriptor::Type(ty)) => {
                let in_domain = |domain: &DomainDescriptor| {
                    domain.checks.iter().map(|check| &check.expr).chain(&domain.default).any(in_expression)
                };
                user.contains_type(id) || ty.domain().is_some_and(in_domain)
            }
            (_, Descriptor::Routine(routine)) => {
                let defaults = routine.params.iter().filter_map(|param| param.default.as_ref());
                let mut texts = defaults.chain(routine.has_standard_body.then_some(&routine.body));
                routine.dependencies().contains(&id)
                    || matches!(used, Descriptor::Schema(_)) && texts.any(|text| self.may_name(text, &[], id))
            }
            (_, Descriptor::Access(_, access)) => {
                // Only tables are sure to have their schemas in a policy.
                let home = used.schema().filter(|_| !matches!(used, Descriptor::Table(_)));
                let home =
                    home.and_then(|schema| self.schema_by_id(schema)).map(|schema| schema.name.clone());
                let path: Vec<String> = public.iter().cloned().chain(home).collect();
                let mut texts = access.policies.iter().flat_map(|it| it.using.iter().chain(&it.check));
                texts.any(|text| self.may_name(text, &path, id))
            }
            _ => false,
        }
    }

    /// Whether a stored text that is bound with this search path may name an object.
    pub fn may_name(&self, text: &str, path: &[String], id: DescriptorId) -> bool {
        let Some(object) = self.object(id) else { return false };
        let text = unicode::to_lowercase(text);
        if text.contains("u&\"") || text.contains("u&'") || has_word(&text, &id.0.to_string()) {
            return true;
        }
        let is_named = |schema: &str| path.iter().any(|name| name == schema) || has_word(&text, schema);
        if object.kind == ObjectKind::Schema {
            return is_named(object.name);
        }
        let is_reached = |schema: &Arc<SchemaDescriptor>| {
            let is_implicit = schema.temporary.is_some() || schema.id == system::PG_CATALOG;
            is_implicit || is_named(&schema.name) || path.iter().any(|name| name == "$user")
        };
        has_word(&text, object.name)
            && object.schema.and_then(|id| self.schema_by_id(id)).is_none_or(is_reached)
    }
}

impl Descriptor {
    /// The database that it lies in.
    pub fn database(&self) -> Option<DescriptorId> {
        match self {
            Descriptor::Schema(d) => Some(d.database),
            Descriptor::Table(d) => Some(d.database),
            Descriptor::Sequence(d) => Some(d.database),
            Descriptor::Routine(d) => Some(d.database),
            Descriptor::Collation(d) => Some(d.database),
            Descriptor::Type(d) => Some(d.database),
            Descriptor::Extension(d) => Some(d.database),
            Descriptor::Publication(d) => Some(d.database),
            Descriptor::Auxiliary(d) => Some(d.database),
            Descriptor::DefaultPrivileges(d) => Some(d.database),
            Descriptor::Settings(d) => d.database,
            Descriptor::Database(_)
            | Descriptor::Role(_)
            | Descriptor::Comment(..)
            | Descriptor::Zone(..)
            | Descriptor::Reservation(_)
            | Descriptor::Access(..) => None,
        }
    }

    /// The schema that it lies in.
    pub fn schema(&self) -> Option<DescriptorId> {
        match self {
            Descriptor::Table(d) => Some(d.schema),
            Descriptor::Sequence(d) => Some(d.schema),
            Descriptor::Routine(d) => Some(d.schema),
            Descriptor::Collation(d) => Some(d.schema),
            Descriptor::Type(d) => Some(d.schema),
            Descriptor::Extension(d) => Some(d.schema),
            Descriptor::Auxiliary(d) => d.schema,
            Descriptor::DefaultPrivileges(d) => d.schema,
            _ => None,
        }
    }

    /// The object of a comment, of zone settings or of privileges.
    pub fn attached_to(&self) -> Option<DescriptorId> {
        match self {
            Descriptor::Comment(of, _) | Descriptor::Zone(of, _) | Descriptor::Access(of, _) => Some(*of),
            _ => None,
        }
    }

    /// Whether a column, a key or a part of it has this type, or the row type of this table.
    pub(crate) fn contains_type(&self, id: DescriptorId) -> bool {
        let is_it = |ty: datum::ColumnType| user_type_id(ty) == Some(id);
        match self {
            Descriptor::Table(table) => {
                table.columns.iter().any(|column| is_it(column.ty))
                    || key_parts(table)
                        .any(|part| matches!(part, IndexKeyKind::Expression(_, ty) if is_it(*ty)))
            }
            Descriptor::Type(ty) => ty.kind.parts().into_iter().any(is_it),
            _ => false,
        }
    }

    /// Whether a role owns it, or has privileges, settings or a member in it.
    fn names_role(&self, role: &RoleDescriptor) -> bool {
        self.role_ids().contains(&role.id) || self.owner() == Some(role.name.as_str())
    }

    /// The roles that it has by their ids. An owner is stored by name.
    pub(crate) fn role_ids(&self) -> Vec<DescriptorId> {
        let in_acl =
            |acl: &Acl| acl.0.iter().flat_map(|item| [item.grantee, item.grantor]).collect::<Vec<_>>();
        match self {
            Descriptor::Role(d) => d.member_of.to_vec(),
            Descriptor::Settings(d) => d.role.into_iter().collect(),
            Descriptor::DefaultPrivileges(d) => in_acl(&d.acl).into_iter().chain([d.role]).collect(),
            Descriptor::Access(_, access) => access.roles(),
            _ => Vec::new(),
        }
    }
}

impl Snapshot {
    /// The descriptors that have the id of a role, by their own ids. Call it within a [search](Snapshot::search) for it.
    pub fn naming_role(&self, role: DescriptorId) -> impl Iterator<Item = (DescriptorId, &Descriptor)> {
        self.index.find(Entry::Role(role)).filter_map(|id| Some((id, self.get(id)?)))
    }

    /// The privileges and policies among them, by their objects.
    pub fn accesses_naming(&self, role: DescriptorId) -> impl Iterator<Item = (DescriptorId, &Access)> {
        self.naming_role(role).filter_map(|(_, descriptor)| match descriptor {
            Descriptor::Access(of, access) => Some((*of, &**access)),
            _ => None,
        })
    }

    /// The objects of a role in all databases, by id.
    pub fn owned_by(&self, role: DescriptorId) -> Vec<DescriptorId> {
        let _search = self.search(role);
        let mut ids: Vec<DescriptorId> = match self.role_by_id(role) {
            Some(role) if role.id != system::ROOT => self.index.owned_by(&role.name).collect(),
            // It also owns what names an unknown owner.
            _ => self.descriptors.keys().copied().collect(),
        };
        ids.retain(|id| self.object(*id).is_some_and(|object| object.owner == role));
        ids
    }
}

impl DefaultPrivileges {
    /// Whether they are dropped with this database, role or schema.
    pub(crate) fn goes_with(&self, id: DescriptorId) -> bool {
        self.database == id || self.role == id || self.schema == Some(id)
    }
}

/// The parts of the keys of a table's indexes, and of its partition key.
pub(crate) fn key_parts(table: &TableDescriptor) -> impl Iterator<Item = &IndexKeyKind> {
    let of_indexes = table.indexes.iter().flat_map(|index| &index.keys).map(|key| &key.what);
    of_indexes.chain(table.inheritance.key.iter().flat_map(|key| &key.parts))
}

/// The stored expressions of a table.
pub(crate) fn expressions(table: &TableDescriptor) -> impl Iterator<Item = &String> {
    let generated = table.columns.iter().filter_map(|column| match &column.generated {
        Generated::Stored { expr } => Some(expr),
        _ => None,
    });
    let keys = key_parts(table).filter_map(|part| match part {
        IndexKeyKind::Expression(text, _) => Some(text),
        IndexKeyKind::Column(_) => None,
    });
    generated
        .chain(keys)
        .chain(table.columns.iter().filter_map(|column| column.default.as_ref()))
        .chain(table.checks.iter().map(|check| &check.expr))
        .chain(table.indexes.iter().filter_map(|index| index.predicate.as_ref()))
        .chain(table.triggers.list.iter().filter_map(|trigger| trigger.when.as_ref()))
}

/// Whether a text in lower case has a name as a word, or the name of its array type, which begins with `_`.
fn has_word(text: &str, name: &str) -> bool {
    let name = unicode::to_lowercase(name);
    // Quotes in a name are doubled in the text, so only its start is sure.
    let start = name.split(['"', '\'']).next().unwrap_or_default();
    let is_whole = start.len() == name.len() && name.len() <= UNCUT_NAME_MAX;
    text.match_indices(start).any(|(at, _)| {
        let continues = is_whole && text[at + start.len()..].starts_with(is_letter);
        !(text[..at].trim_end_matches('_').ends_with(is_letter) || continues)
    })
}

/// Whether a character belongs to a word.
pub(crate) fn is_letter(c: char) -> bool {
    unicode::is_alphanumeric(c) || c == '_'
}

#[cfg(test)]
mod tests {
    use super::has_word;

    #[test]
    fn a_name_counts_only_as_a_word() {
        for (text, name, expected) in [
            ("select a from t", "t", true),
            ("select a from s.\"t\" x", "T", true),
            ("select a from tt", "t", false),
            ("select a from my_t, t_2", "t", false),
            ("select '{}'::_t", "t", true),
            ("select nextval('it''s')", "it's", true),
        ] {
            assert_eq!(has_word(text, name), expected, "{name} in {text}");
        }
    }
}
