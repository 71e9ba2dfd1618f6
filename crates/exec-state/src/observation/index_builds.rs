//! The index builds of all nodes, for pg_stat_progress_create_index.

use system_views::IndexBuild;

use crate::node::{Gathered, Node};

impl Node {
    /// The index builds that the sessions of this node show.
    pub fn index_builds_here(&self) -> Vec<IndexBuild> {
        let catalog = self.catalog.latest();
        self.sessions().iter().filter_map(|session| session.shown_build(&catalog)).collect()
    }

    /// Those of all nodes, by process id.
    pub(crate) async fn index_builds(&self) -> Gathered<Vec<IndexBuild>> {
        let mut all = match self.gateways.get() {
            Some(gateways) => gateways.index_builds().await,
            None => Gathered::default(),
        };
        all.found.extend(self.index_builds_here());
        all.found.sort_by_key(|build| build.pid);
        all
    }
}
