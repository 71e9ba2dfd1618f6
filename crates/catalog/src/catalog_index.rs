//! [`CatalogIndex`]: finds descriptors by their names, by the OIDs of their parts, and by what they refer to.
//!
//! Each entry follows from one descriptor alone. So a change of a descriptor costs the same in a catalog of any size.

use std::collections::BTreeSet;
use std::sync::Arc;

use base::unicode;
use imbl::OrdSet;

use crate::descriptor::*;
use crate::users::{UNCUT_NAME_MAX, expressions, is_letter, key_parts};

/// Only so many bytes of a word count, so that a name which was cut to its limit still finds it.
const WORD_BYTES_MAX: usize = 40;

/// Something by which descriptors are found.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Entry {
    /// It is a schema of this database.
    SchemaOf(DescriptorId),
    /// It has an index, a constraint, a trigger, a default, a policy, a label or an array type with this OID.
    Part(DescriptorId),
    /// It has the id of this object: as a type, an owner, the function of a trigger, or a need of a routine.
    Uses(DescriptorId),
    /// It is a child of this table or of this part of one, or has a foreign key to it.
    Relative(DescriptorId),
    /// It has the id of this role: in a privilege, a policy or a membership, or as the one whose defaults it holds.
    Role(DescriptorId),
    /// The name of its owner has this hash.
    Owner(u64),
    /// One of its stored texts has a word with this hash.
    Word(u64),
    /// One of its stored texts has Unicode escapes, so it may name anything.
    AnyWord,
}

/// The name of a descriptor or of one of its parts.
pub struct IndexedName<'a> {
    /// The name.
    pub name: &'a str,
    /// The descriptor's schema.
    pub schema: DescriptorId,
    /// The descriptor.
    pub id: DescriptorId,
}

/// The secondary indexes of a snapshot. Clones share everything.
#[derive(Clone, Debug, Default)]
pub(crate) struct CatalogIndex {
    entries: OrdSet<(Entry, DescriptorId)>,
    /// Database, name, schema and descriptor.
    by_name: OrdSet<(DescriptorId, Arc<str>, DescriptorId, DescriptorId)>,
    /// Database, schema, name and descriptor.
    by_schema: OrdSet<(DescriptorId, DescriptorId, Arc<str>, DescriptorId)>,
}

impl CatalogIndex {
    pub fn insert(&mut self, id: DescriptorId, descriptor: &Descriptor) {
        for entry in entries(descriptor) {
            self.entries.insert((entry, id));
        }
        let Some((database, schema)) = descriptor.database().zip(descriptor.schema()) else { return };
        for name in names(descriptor) {
            self.by_name.insert((database, name.clone(), schema, id));
            self.by_schema.insert((database, schema, name, id));
        }
    }

    pub fn remove(&mut self, id: DescriptorId, descriptor: &Descriptor) {
        for entry in entries(descriptor) {
            self.entries.remove(&(entry, id));
        }
        let Some((database, schema)) = descriptor.database().zip(descriptor.schema()) else { return };
        for name in names(descriptor) {
            self.by_name.remove(&(database, name.clone(), schema, id));
            self.by_schema.remove(&(database, schema, name, id));
        }
    }

    /// For an enum of which nothing else has changed. Only the values between the equal ends of the two lists are touched.
    pub fn replace_labels(&mut self, id: DescriptorId, old: &[LabelDescriptor], new: &[LabelDescriptor]) {
        let is_same = |(old, new): &(&LabelDescriptor, &LabelDescriptor)| old.oid == new.oid;
        let front = old.iter().zip(new).take_while(is_same).count();
        let (old, new) = (&old[front..], &new[front..]);
        let back = old.iter().rev().zip(new.iter().rev()).take_while(is_same).count();
        for label in &old[..old.len() - back] {
            self.entries.remove(&(Entry::Part(label.oid), id));
        }
        for label in &new[..new.len() - back] {
            self.entries.insert((Entry::Part(label.oid), id));
        }
    }

    /// The descriptors with an entry, by id.
    pub fn find(&self, entry: Entry) -> impl Iterator<Item = DescriptorId> {
        let from = self.entries.range((entry, DescriptorId(0))..);
        from.take_while(move |found| found.0 == entry).map(|found| found.1)
    }

    /// The descriptors that may be owned by the role with this name, by id.
    pub fn owned_by(&self, role: &str) -> impl Iterator<Item = DescriptorId> {
        self.find(Entry::Owner(hash(role.bytes())))
    }

    /// The descriptors whose texts may have this name or number. `None` if its words cannot tell.
    pub fn mentioning(&self, name: &str) -> Option<Vec<DescriptorId>> {
        let folded = folded(name);
        let word = words(&folded).next()?;
        // Where a name was cut, its word may go on in the text.
        if name.len() > UNCUT_NAME_MAX && word.len() < WORD_BYTES_MAX {
            return None;
        }
        Some(self.find(word_entry(word)).chain(self.find(Entry::AnyWord)).collect())
    }

    /// The names in a database or in one of its schemas, in their order, from `start` on.
    pub fn names_from(
        &self,
        database: DescriptorId,
        schema: Option<DescriptorId>,
        start: &str,
    ) -> Box<dyn Iterator<Item = IndexedName<'_>> + '_> {
        let (start, first) = (Arc::<str>::from(start), DescriptorId(0));
        match schema {
            Some(schema) => Box::new(
                self.by_schema
                    .range((database, schema, start, first)..)
                    .take_while(move |found| (found.0, found.1) == (database, schema))
                    .map(|found| IndexedName { name: &found.2, schema: found.1, id: found.3 }),
            ),
            None => Box::new(
                self.by_name
                    .range((database, start, first, first)..)
                    .take_while(move |found| found.0 == database)
                    .map(|found| IndexedName { name: &found.1, schema: found.2, id: found.3 }),
            ),
        }
    }
}

/// The names of an object in a schema, and of its parts.
fn names(descriptor: &Descriptor) -> Vec<Arc<str>> {
    let not_nulls = match descriptor {
        Descriptor::Table(table) => table.not_null_constraints(),
        _ => Vec::new(),
    };
    let all: Vec<&String> = match descriptor {
        Descriptor::Table(table) => std::iter::once(&table.name)
            .chain(table.indexes.iter().map(|index| &index.name))
            .chain(table.checks.iter().map(|check| &check.name))
            .chain(not_nulls.iter().map(|constraint| &constraint.name))
            .chain(table.foreign_keys.iter().map(|key| &key.name))
            .chain(table.triggers.list.iter().map(|trigger| &trigger.name))
            .collect(),
        Descriptor::Type(ty) => {
            let checks = ty.domain().into_iter().flat_map(|domain| &domain.checks);
            checks.map(|check| &check.name).chain([&ty.name]).collect()
        }
        Descriptor::Sequence(sequence) => vec![&sequence.name],
        Descriptor::Routine(routine) => vec![&routine.name],
        Descriptor::Collation(collation) => vec![&collation.name],
        Descriptor::Auxiliary(object) => vec![&object.name],
        _ => Vec::new(),
    };
    all.into_iter().filter(|name| !name.is_empty()).map(|name| Arc::from(name.as_str())).collect()
}

fn entries(descriptor: &Descriptor) -> BTreeSet<Entry> {
    let mut out = BTreeSet::new();
    match descriptor {
        Descriptor::Schema(schema) => out.extend([Entry::SchemaOf(schema.database)]),
        Descriptor::Table(table) => add_table(table, &mut out),
        Descriptor::Type(ty) => add_type(ty, &mut out),
        Descriptor::Sequence(sequence) => out.extend(sequence.owned_by.map(|(table, _)| Entry::Uses(table))),
        Descriptor::Routine(routine) => out.extend(routine.dependencies().into_iter().map(Entry::Uses)),
        Descriptor::Auxiliary(object) => out.extend(object.dependencies().into_iter().map(Entry::Uses)),
        Descriptor::Access(_, access) => {
            for policy in &access.policies {
                out.insert(Entry::Part(policy.id));
                policy.using.iter().chain(&policy.check).for_each(|text| add_text(text, &mut out));
            }
        }
        // A publication would have to be indexed again for each table that joins or leaves it.
        _ => {}
    }
    out.extend(descriptor.owner().map(|name| Entry::Owner(hash(name.bytes()))));
    out.extend(descriptor.role_ids().into_iter().map(Entry::Role));
    out
}

fn add_table(table: &TableDescriptor, out: &mut BTreeSet<Entry>) {
    for column in &table.columns {
        out.extend(user_type_id(column.ty).map(Entry::Uses));
        out.extend((!column.nullable).then(|| Entry::Part(table.not_null_oid(column.id))));
        if column.default.is_some() || matches!(column.generated, Generated::Stored { .. }) {
            out.insert(Entry::Part(table.default_oid(column.id)));
        }
    }
    for part in key_parts(table) {
        if let IndexKeyKind::Expression(_, ty) = part {
            out.extend(user_type_id(*ty).map(Entry::Uses));
        }
    }
    let named = table.indexes.iter().filter(|index| !index.name.is_empty());
    out.extend(named.map(|index| Entry::Part(index.oid)));
    out.extend(table.checks.iter().map(|check| Entry::Part(check.oid)));
    for key in &table.foreign_keys {
        out.extend([Entry::Part(key.oid), Entry::Relative(key.target)]);
    }
    for trigger in &table.triggers.list {
        out.extend([Entry::Part(trigger.oid), Entry::Uses(trigger.function)]);
        if let Some(constraint) = trigger.constraint {
            out.insert(Entry::Part(constraint.oid));
            out.extend(constraint.from.map(Entry::Uses));
        }
    }
    out.extend(table.inheritance.parents.iter().map(|parent| Entry::Relative(*parent)));
    out.extend(table.inheritance.links.iter().map(|(_, whole)| Entry::Relative(*whole)));
    let of_ttl = table.ttl.options.iter().map(|(_, text)| text);
    for text in expressions(table).chain(of_ttl).chain(table.query().map(|(query, _)| query)) {
        add_text(text, out);
    }
}

fn add_type(ty: &TypeDescriptor, out: &mut BTreeSet<Entry>) {
    out.insert(Entry::Part(ty.array_id));
    out.extend(ty.composite().map(|composite| Entry::Part(composite.relation)));
    out.extend(ty.labels.iter().map(|label| Entry::Part(label.oid)));
    out.extend(ty.kind.parts().into_iter().filter_map(user_type_id).map(Entry::Uses));
    out.extend(ty.range().map(|range| Entry::Uses(range.partner)));
    if let Some(domain) = ty.domain() {
        out.extend(domain.checks.iter().map(|check| Entry::Part(check.oid)));
        for text in domain.checks.iter().map(|check| &check.expr).chain(&domain.default) {
            add_text(text, out);
        }
    }
}

fn add_text(text: &str, out: &mut BTreeSet<Entry>) {
    let text = folded(text);
    if text.contains("u&\"") || text.contains("u&'") {
        out.insert(Entry::AnyWord);
    }
    out.extend(words(&text).map(word_entry));
}

/// A text in lower case. The lower case of a sigma depends on what follows it, so both forms become one.
fn folded(text: &str) -> String {
    unicode::to_lowercase(text).replace('ς', "σ")
}

/// The words of a text, without the underscores with which the name of an array type begins.
fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c| !is_letter(c)).map(|word| word.trim_start_matches('_')).filter(|word| !word.is_empty())
}

fn word_entry(word: &str) -> Entry {
    Entry::Word(hash(word.bytes().take(WORD_BYTES_MAX)))
}

/// FNV-1a. Names with the same hash only make a search look at more descriptors.
fn hash(bytes: impl Iterator<Item = u8>) -> u64 {
    bytes.fold(0xcbf2_9ce4_8422_2325, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn view(query: &str) -> Descriptor {
        let kind = RelationKind::View { query: query.into(), search_path: Vec::new() };
        Descriptor::Table(Arc::new(TableDescriptor { kind, ..crate::testing::table() }))
    }

    #[test]
    fn a_name_finds_each_text_that_may_mean_it() {
        let long = "x".repeat(63);
        for (query, name, expected) in [
            ("SELECT 1 FROM s.Orders", "orders", Some(1)),
            ("SELECT 1 FROM orders_2, my_orders", "orders", Some(0)),
            ("SELECT 1 FROM \"Big \"\"one\"\"\"", "Big \"one\"", Some(1)),
            ("SELECT '{}'::_mood", "mood", Some(1)),
            ("SELECT nextval('16390'::regclass)", "16390", Some(1)),
            ("SELECT 1 FROM U&\"\\0074\"", "t", Some(1)),
            (&*format!("SELECT 1 FROM {long}_and_more"), &*long, Some(1)),
            ("SELECT 1 FROM \"+\"", "+", None),
        ] {
            let mut index = CatalogIndex::default();
            index.insert(DescriptorId(1), &view(query));
            assert_eq!(index.mentioning(name).map(|found| found.len()), expected, "{name} in {query}");
        }
    }

    #[test]
    fn a_removed_descriptor_leaves_no_entry() {
        let (mut index, descriptor) = (CatalogIndex::default(), view("SELECT 1"));
        index.insert(DescriptorId(1), &descriptor);
        let names: Vec<&str> = index.names_from(DescriptorId(5), None, "d").map(|found| found.name).collect();
        assert_eq!(names, ["f", "t", "t_pkey"]);
        index.remove(DescriptorId(1), &descriptor);
        assert!(index.entries.is_empty() && index.by_name.is_empty() && index.by_schema.is_empty());
    }
}
