//! The privileges of a restored database on built-in functions, system tables and system schemas.

use std::sync::Arc;

use base::version::Version;
use catalog::Descriptor;
use catalog::access::Access;
use datum::Result;
use exec_state::node::Node;

use super::descriptors::Mapper;
use super::draft::Draft;
use super::{Request, Restored};

/// RESTORE DATABASE: the privileges that held in all databases of the backup's cluster become those of each restored
/// database, unless this cluster has them too.
pub(super) fn adopt_cluster_wide(mapper: &Mapper<'_>, restored: &mut Restored) {
    let restore = mapper.restore;
    if !matches!(restore.options.request, Request::Databases { .. }) {
        return;
    }
    for (of, old) in restore.backup().cluster_wide_accesses() {
        let new = mapper.access(of, old);
        if restore.live.access(of) == Some(&new) {
            continue;
        }
        for database in restore.selection.databases.keys() {
            let empty = || Descriptor::Access(mapper.ids.object(*database), Arc::default());
            if let Descriptor::Access(_, access) = restored.entry(Access::id(*database)).or_insert_with(empty)
            {
                Arc::make_mut(access).built_ins.entry(of).or_insert_with(|| new.clone());
            }
        }
    }
}

/// Returns 55000 if a node of the cluster could not read these privileges, or lacks a restored extension.
pub(super) fn check_version(node: &Node, draft: &Draft) -> Result<()> {
    for (_, descriptor) in &draft.restored {
        if matches!(descriptor, Descriptor::Access(_, access) if !access.built_ins.is_empty()) {
            node.require_version(Version::RELEASE_0_6, "restoring privileges on built-in objects")?;
        }
        if let Descriptor::Extension(it) = descriptor
            && datum::extensions::named(&it.name).is_some_and(|known| known.is_new())
        {
            node.require_version(Version::RELEASE_0_6, "restoring an extension of release 0.6")?;
        }
    }
    Ok(())
}
