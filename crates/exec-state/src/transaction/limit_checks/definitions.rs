//! The bytes of the catalog that count for a `storage_limit`: definitions of objects, with their comments and policies.

use catalog::{Descriptor, DescriptorId, Snapshot, constraint_of, encoding};

use crate::transaction::Tx;

/// A descriptor may grow by this much without a new text, because its version and its ids take more digits.
const NOISE_BYTES: u64 = 16;

/// How much the catalog grows with the changes of a transaction.
pub(super) fn added_bytes(tx: &Tx) -> u64 {
    let (mut before, mut after) = (0, 0);
    for id in tx.changed() {
        before += tx.committed_catalog().get(id).map_or(0, |old| bytes_of(old) + NOISE_BYTES);
        after += tx.catalog.get(id).map_or(0, bytes_of);
    }
    after.saturating_sub(before)
}

/// The bytes of the objects for which `counts` is true. It gets the database of an object, if it is in one, and its owner.
pub(super) fn stored_bytes(
    catalog: &Snapshot,
    counts: &dyn Fn(Option<DescriptorId>, DescriptorId) -> bool,
) -> u64 {
    let owner_of = |id: DescriptorId| catalog.object(id).map(|object| object.owner);
    let mut bytes = 0;
    for (id, descriptor) in catalog.descriptors() {
        let (database, owner) = match descriptor {
            Descriptor::Database(_) => (Some(id), owner_of(id)),
            Descriptor::Role(_) => (None, Some(id)),
            Descriptor::Settings(it) => (it.database, it.role.or_else(|| owner_of(it.database?))),
            Descriptor::Access(of, _) => (catalog.get(*of).and_then(Descriptor::database), owner_of(*of)),
            // It counts with its object.
            Descriptor::Comment(..) => continue,
            _ => (descriptor.database(), owner_of(id)),
        };
        if owner.is_some_and(|owner| counts(database, owner)) {
            bytes += bytes_of(descriptor) + comment_bytes(descriptor, catalog);
        }
    }
    bytes
}

/// Privileges and passwords are free, so that a role at its limit can still change them.
fn bytes_of(descriptor: &Descriptor) -> u64 {
    let bytes: usize = match descriptor {
        Descriptor::Role(_) | Descriptor::DefaultPrivileges(_) => 0,
        Descriptor::Access(_, access) => {
            access.policies.iter().flat_map(|it| it.using.iter().chain(&it.check)).map(String::len).sum()
        }
        _ => encoding::encode(descriptor).map_or(0, |encoded| encoded.len()),
    };
    bytes as u64
}

/// The comments on an object and on its parts, unless they are in its descriptor.
fn comment_bytes(descriptor: &Descriptor, catalog: &Snapshot) -> u64 {
    let mut ids = descriptor.ids();
    if let Descriptor::Table(table) = descriptor {
        ids.extend(table.indexes.iter().map(|index| constraint_of(index.oid)));
    }
    ids.into_iter().filter_map(|id| catalog.comment(id)).map(|(_, text)| text.len() as u64).sum()
}
