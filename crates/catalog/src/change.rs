//! [`Change`]: a descriptor that differs between two snapshots.

use std::collections::BTreeSet;
use std::sync::Arc;

use imbl::ordmap::DiffItem;

use crate::lookups::Listing;
use crate::{DatabaseDescriptor, Descriptor, DescriptorId, ObjectName, Snapshot, TableDescriptor, encoding};

/// A descriptor that differs between two snapshots.
#[derive(Clone, Copy, Debug)]
pub struct Change<'a> {
    /// Its id.
    pub id: DescriptorId,
    /// `None` if it was created.
    pub old: Option<&'a Descriptor>,
    /// `None` if it was removed.
    pub new: Option<&'a Descriptor>,
}

impl<'a> Change<'a> {
    /// Its old and its new form.
    pub fn forms(&self) -> impl Iterator<Item = &'a Descriptor> + use<'a> {
        self.old.into_iter().chain(self.new)
    }

    /// The names that it has taken or given up.
    pub(crate) fn moved_names(&self) -> Vec<ObjectName> {
        let names = |form: Option<&Descriptor>| -> BTreeSet<ObjectName> {
            form.into_iter().flat_map(Descriptor::names).collect()
        };
        names(self.old).symmetric_difference(&names(self.new)).cloned().collect()
    }

    /// Whether it is a database that has only got its first replication slot, or lost its last one.
    pub(crate) fn only_concerns_slots(&self) -> bool {
        let (Some(Descriptor::Database(old)), Some(Descriptor::Database(new))) = (self.old, self.new) else {
            return false;
        };
        **old == DatabaseDescriptor { change_order: old.change_order, ..(**new).clone() }
    }

    /// Whether it is a table that has at most got indexes and comments.
    pub(crate) fn only_adds(&self) -> bool {
        let (Some(before @ Descriptor::Table(old)), Some(Descriptor::Table(new))) = (self.old, self.new)
        else {
            return false;
        };
        let mut without = TableDescriptor {
            version: old.version,
            next_index_id: old.next_index_id,
            comments: old.comments.clone(),
            ..(**new).clone()
        };
        without.indexes.truncate(old.indexes.len());
        is_same(before, &Descriptor::Table(Arc::new(without)))
    }
}

impl Snapshot {
    /// The descriptors that differ in another snapshot. Statistics do not count. What the two share is skipped.
    pub fn changes_to<'a>(&'a self, next: &'a Snapshot) -> Vec<Change<'a>> {
        self.note_listing(Listing::Everything);
        next.note_listing(Listing::Everything);
        self.each_change_to(next).collect()
    }

    /// The same one by one. This notes no lookup.
    pub(crate) fn each_change_to<'a>(&'a self, next: &'a Snapshot) -> impl Iterator<Item = Change<'a>> {
        self.descriptors.diff(&next.descriptors).map(|item| match item {
            DiffItem::Add(id, new) => Change { id: *id, old: None, new: Some(new) },
            DiffItem::Update { old, new } => Change { id: *old.0, old: Some(old.1), new: Some(new.1) },
            DiffItem::Remove(id, old) => Change { id: *id, old: Some(old), new: None },
        })
    }

    /// A copy that notes no lookups, with these descriptors written or (`None`) removed.
    pub fn with_descriptors(&self, descriptors: &[(DescriptorId, Option<&Descriptor>)]) -> Snapshot {
        let mut next = self.clone();
        next.lookups = None;
        // All old forms go first, because a name may have moved from one object to another.
        for (id, _) in descriptors {
            next.remove(*id);
        }
        next.put_all(descriptors.iter().filter_map(|(id, new)| Some((*id, (*new)?.clone()))).collect());
        next
    }

    /// Whether a descriptor is a temporary schema, or lies in one.
    pub fn is_temporary(&self, descriptor: &Descriptor) -> bool {
        match descriptor {
            Descriptor::Schema(schema) => schema.temporary.is_some(),
            _ => {
                let schema = descriptor.schema().and_then(|id| self.schema_by_id(id));
                schema.is_some_and(|schema| schema.temporary.is_some())
            }
        }
    }
}

impl PartialEq for Descriptor {
    fn eq(&self, other: &Descriptor) -> bool {
        is_same(self, other)
    }
}

/// Snapshots share most descriptors. One that was loaded twice is recognised by its bytes.
fn is_same(a: &Descriptor, b: &Descriptor) -> bool {
    use Descriptor as D;
    let is_shared = match (a, b) {
        (D::Table(a), D::Table(b)) => Arc::ptr_eq(a, b),
        (D::Sequence(a), D::Sequence(b)) => Arc::ptr_eq(a, b),
        (D::Routine(a), D::Routine(b)) => Arc::ptr_eq(a, b),
        (D::Type(a), D::Type(b)) => Arc::ptr_eq(a, b),
        (D::Schema(a), D::Schema(b)) => Arc::ptr_eq(a, b),
        (D::Role(a), D::Role(b)) => Arc::ptr_eq(a, b),
        (D::Publication(a), D::Publication(b)) => Arc::ptr_eq(a, b),
        (D::Access(_, a), D::Access(_, b)) => Arc::ptr_eq(a, b),
        (D::Comment(on, a), D::Comment(other, b)) => (on, a) == (other, b),
        _ => false,
    };
    is_shared || matches!((encoding::encode(a), encoding::encode(b)), (Ok(a), Ok(b)) if a == b)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_change_is_found_between_the_parts_that_snapshots_share() {
        let comment = |id: u32, text: &str| Descriptor::Comment(DescriptorId(id), text.to_owned());
        let mut old = Snapshot::default();
        (0..1000).for_each(|id| old.put(DescriptorId(2 * id), comment(2 * id, "old")));
        for id in (0..1900).step_by(2) {
            let mut new = old.clone();
            new.put(DescriptorId(id), comment(id, "new"));
            new.put(DescriptorId(id + 33), comment(id + 33, "new"));
            new.remove(DescriptorId(id + 66));
            let changes = old.changes_to(&new);
            let found: Vec<_> =
                changes.iter().map(|it| (it.id.0, it.old.is_some(), it.new.is_some())).collect();
            assert_eq!(found, [(id, true, true), (id + 33, false, true), (id + 66, true, false)]);
        }
    }
}
