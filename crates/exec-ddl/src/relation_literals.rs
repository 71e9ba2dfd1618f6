//! The relations that stored expressions name in literals, as in `CHECK (target <> 'shop.draft'::regclass)`.
//!
//! A check and the WHEN of a trigger have the name with its schema, which is rewritten when it changes. A default has the
//! OID.

use std::collections::BTreeSet;
use std::sync::Arc;

use catalog::backup::{Named, edited, mentions};
use catalog::names::{quote, regclass, regclass_name};
use catalog::*;
use datum::{Datum, Result};
use sql::deparse::quote_string;

use super::Ddl;

/// The name that has these parts.
fn joined(parts: &[String]) -> String {
    parts.iter().map(|part| quote(part)).collect::<Vec<_>>().join(".")
}

/// A catalog in which the users' relations need their schemas.
fn without_path(catalog: &SessionCatalog) -> SessionCatalog {
    SessionCatalog::new(catalog.snapshot.clone(), catalog.database, "", "", None)
}

/// The names that an object had, of those that have changed.
fn lost_names<'a>(old: &'a Descriptor, new: &Descriptor) -> Vec<&'a str> {
    match (old, new) {
        (Descriptor::Table(old), Descriptor::Table(new)) => {
            let has_moved = old.schema != new.schema;
            let is_renamed = |was: &&IndexDescriptor| {
                has_moved || new.indexes.iter().any(|is| is.oid == was.oid && is.name != was.name)
            };
            let indexes = old.indexes.iter().filter(is_renamed).map(|index| index.name.as_str());
            let own = (has_moved || old.name != new.name).then_some(old.name.as_str());
            indexes.chain(own).filter(|name| !name.is_empty()).collect()
        }
        (Descriptor::Sequence(old), Descriptor::Sequence(new))
            if old.schema != new.schema || old.name != new.name =>
        {
            vec![old.name.as_str()]
        }
        (Descriptor::Schema(old), Descriptor::Schema(new)) if old.name != new.name => vec![old.name.as_str()],
        _ => Vec::new(),
    }
}

impl Ddl<'_> {
    /// After CREATE TABLE: looks up the literals with these names, which the statement may have created itself.
    pub(super) fn resolve_own_literals(&mut self, id: DescriptorId, names: &[String]) -> Result<()> {
        let own_names = |text: &String| -> Vec<Vec<String>> {
            let relations = mentions(text).into_iter().filter_map(|mention| match mention.named {
                Named::Relation(parts) => Some(parts),
                _ => None,
            });
            relations.filter(|parts| parts.last().is_some_and(|last| names.contains(last))).collect()
        };
        let old = self.table(id)?;
        let defaults = old.columns.iter().filter_map(|column| column.default.as_ref());
        let texts = defaults.chain(old.checks.iter().map(|check| &check.expr));
        let written: BTreeSet<Vec<String>> = texts.flat_map(own_names).collect();
        if written.is_empty() {
            return Ok(());
        }
        self.refresh();
        let (mut new, plain) = ((*old).clone(), without_path(&self.state.session.catalog));
        for parts in written {
            let found = self.cx().eval().session.call("regclassin", &[Datum::text(joined(&parts))])?;
            let Datum::Oid(oid) = found else { continue };
            let replace = |text: &mut String, value: &str| {
                let is_it = |named: &Named| matches!(named, Named::Relation(other) if *other == parts);
                *text = edited(text, |named| is_it(named).then(|| quote_string(value)));
            };
            let name = regclass_name(&plain, DescriptorId(oid));
            for default in new.columns.iter_mut().filter_map(|column| column.default.as_mut()) {
                replace(default, &oid.to_string());
            }
            // A temporary schema has another name in each session.
            if !self.is_temporary(old.schema) {
                new.checks.iter_mut().for_each(|check| replace(&mut check.expr, &name));
            }
        }
        self.put_table(new).map(drop)
    }

    /// After a statement: writes the new names of the relations that it has renamed or moved into checks and triggers.
    /// `first` is the number of descriptors that the transaction had written before.
    pub(super) fn follow_relation_names(&mut self, before: &SessionCatalog, first: usize) -> Result<()> {
        let written: BTreeSet<DescriptorId> =
            self.tx.written_descriptors().iter().skip(first).copied().collect();
        let old = &before.snapshot;
        for id in written {
            let names = old.get(id).zip(self.catalog().get(id)).map(|(was, is)| lost_names(was, is));
            for name in names.unwrap_or_default() {
                let search = old.search(id);
                let users = old.mentioning(before.database, name);
                let users: Vec<DescriptorId> =
                    users.tables().map(|table| table.id).chain(users.types().map(|ty| ty.id)).collect();
                let renamed: Vec<Descriptor> =
                    users.into_iter().filter_map(|user| self.with_present_names(user, before)).collect();
                drop(search);
                for descriptor in renamed {
                    match descriptor {
                        Descriptor::Table(table) => self.put_table((*table).clone()).map(drop)?,
                        Descriptor::Type(ty) => self.put_type((*ty).clone())?,
                        _ => {}
                    }
                }
            }
        }
        Ok(())
    }

    /// A table or a domain whose literals have the present names of the relations in `before`, if one of them differs.
    fn with_present_names(&self, id: DescriptorId, before: &SessionCatalog) -> Option<Descriptor> {
        let (old, new) = (without_path(before), without_path(&self.body_catalog()));
        let present_name = |named: &Named| {
            let Named::Relation(parts) = named else { return None };
            let id = regclass(&old, &joined(parts))?;
            let name = regclass_name(&new, id);
            // A relation that is gone has only its number.
            (name != regclass_name(&old, id) && name != id.0.to_string()).then(|| quote_string(&name))
        };
        let mut descriptor = self.catalog().get(id)?.clone();
        let texts: Vec<&mut String> = match &mut descriptor {
            Descriptor::Table(table) => {
                let table = Arc::make_mut(table);
                let conditions = table.triggers.list.iter_mut().filter_map(|trigger| trigger.when.as_mut());
                table.checks.iter_mut().map(|check| &mut check.expr).chain(conditions).collect()
            }
            Descriptor::Type(ty) => match &mut Arc::make_mut(ty).kind {
                TypeKind::Domain(domain) => domain.checks.iter_mut().map(|check| &mut check.expr).collect(),
                _ => Vec::new(),
            },
            _ => Vec::new(),
        };
        let mut is_new = false;
        for text in texts {
            let renamed = edited(text, present_name);
            is_new |= renamed != *text;
            *text = renamed;
        }
        is_new.then_some(descriptor)
    }
}
