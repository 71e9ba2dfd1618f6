//! [`Change`]: a descriptor that differs between two snapshots.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::{Descriptor, DescriptorId, ObjectName, Snapshot, TableDescriptor, encoding};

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
    /// The descriptors that differ in another snapshot. Statistics do not count.
    pub fn changes_to<'a>(&'a self, next: &'a Snapshot) -> Vec<Change<'a>> {
        let (mut before, mut after) = (self.descriptors().peekable(), next.descriptors().peekable());
        let mut changes = Vec::new();
        while let Some(id) = before.peek().into_iter().chain(after.peek()).map(|(id, _)| *id).min() {
            let old = before.next_if(|(own, _)| *own == id).map(|(_, descriptor)| descriptor);
            let new = after.next_if(|(own, _)| *own == id).map(|(_, descriptor)| descriptor);
            if !old.zip(new).is_some_and(|(old, new)| is_same(old, new)) {
                changes.push(Change { id, old, new });
            }
        }
        changes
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
