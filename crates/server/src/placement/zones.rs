//! Keeps the zones of this node's [`Overview`] up to date. The same reads bring the cluster settings to this node.

use std::sync::Arc;
use std::time::Duration;

use catalog::zone::ZoneMap;
use rpc::Network;
use tokio_util::sync::CancellationToken;

use super::overview::Overview;

/// Interval between two reads of the catalog.
const READ_EVERY: Duration = Duration::from_secs(2);

/// Reads the zones from the catalog. Cheap to clone.
#[derive(Clone)]
pub struct Zones {
    /// Has the catalog.
    pub sql: Arc<exec::Node>,
    /// Knows the number of nodes.
    pub network: Network,
}

impl Zones {
    /// The zones now.
    ///
    /// # Errors
    /// If the catalog is unavailable.
    pub async fn read(&self) -> datum::Result<ZoneMap> {
        self.sql.zones(self.network.nodes().len()).await
    }

    /// Runs until `stop`.
    pub async fn run(self, overview: Overview, stop: CancellationToken) {
        let reading = async {
            loop {
                if let Err(error) = overview.refresh_zones(&self.network).await {
                    tracing::debug!(%error, "cannot read the zone configurations now");
                }
                tokio::time::sleep(READ_EVERY).await;
            }
        };
        stop.run_until_cancelled(reading).await;
    }
}
