//! [`CopyProgress`]: a row of pg_stat_progress_copy.

use std::sync::{Arc, Weak};

use catalog::DescriptorId;
use parking_lot::Mutex;
pub use system_views::{CopyCounts, CopyKind, CopyStatus};

use crate::node::{Gathered, Node};
use crate::session::SessionShared;

/// Shows a COPY until it is dropped.
pub struct CopyProgress(Arc<Mutex<CopyStatus>>);

impl CopyProgress {
    pub fn begin(
        node: &Node,
        session: &SessionShared,
        table: Option<DescriptorId>,
        kind: CopyKind,
    ) -> CopyProgress {
        let status = CopyStatus {
            pid: session.pid,
            database: session.database.0,
            database_name: session.database_name.clone(),
            user: session.shown_user(&node.catalog.latest()),
            table: table.map_or(0, |id| id.0),
            kind,
            counts: CopyCounts::default(),
        };
        CopyProgress::show(node, status)
    }

    /// Shows a COPY again, while the commit loads its rows.
    pub(crate) fn show(node: &Node, status: CopyStatus) -> CopyProgress {
        let status = Arc::new(Mutex::new(status));
        let mut copies = node.copies.lock();
        copies.retain(|copy| copy.strong_count() > 0);
        copies.push(Arc::downgrade(&status));
        CopyProgress(status)
    }

    pub fn add(&self, more: CopyCounts) {
        let mut status = self.0.lock();
        status.counts.bytes += more.bytes;
        status.counts.rows += more.rows;
        status.counts.excluded_rows += more.excluded_rows;
    }

    pub fn status(&self) -> CopyStatus {
        self.0.lock().clone()
    }
}

impl Node {
    /// The COPY statements of this node.
    pub fn copies_here(&self) -> Vec<CopyStatus> {
        self.copies.lock().iter().filter_map(Weak::upgrade).map(|status| status.lock().clone()).collect()
    }

    /// Those of all nodes, by process id.
    pub(crate) async fn all_copies(&self) -> Gathered<Vec<CopyStatus>> {
        let mut all = match self.gateways.get() {
            Some(gateways) => gateways.copies().await,
            None => Gathered::default(),
        };
        all.found.extend(self.copies_here());
        all.found.sort_by_key(|copy| copy.pid);
        all
    }
}
