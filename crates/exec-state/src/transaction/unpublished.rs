//! Tells backups of indexes that are about to be filled (B11).

use base::version::Version;
use catalog::backup::Unpublished;
use catalog::{encoding, keys};
use datum::Result;

use super::Tx;
use crate::node::Node;

base::threshold! {
    /// Whether backups copy an index or a table while it is filled, and not all at once when it is published.
    ANNOUNCES: bool = true, Switch "backup.unpublished_storage", drawn false..=true;
}

impl Tx {
    /// Makes backups cover these indexes from the commit on. No job or load but the caller has this id.
    ///
    /// A node of an older version would leave them out of a layer, and the next layer would rely on that one.
    pub fn announce_unpublished(&mut self, node: &Node, id: u32, record: &Unpublished) -> Result<()> {
        if record.indexes.is_empty() || !ANNOUNCES.get() || !node.version.is_active(Version::RELEASE_0_6) {
            return Ok(());
        }
        self.put(keys::unpublished(id), encoding::encode_unpublished(record))
    }

    /// Ends that, when the indexes are published or given up, and not before.
    pub fn end_unpublished(&mut self, id: u32) -> Result<()> {
        self.delete(keys::unpublished(id))
    }
}
