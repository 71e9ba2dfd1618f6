//! The present as a position.

use base::Timestamp;
use change_streams::Lsn;
use datum::Result;

use crate::{Service, to_sql};

impl Service {
    /// A boundary above all that was committed before this call, and below all that begins after it, at any node (P2).
    /// It takes two round trips, the rest of a cell and a small commit. If a node does not answer, it takes twice
    /// `--max-offset`.
    pub(crate) async fn present_boundary(&self) -> Result<Lsn> {
        let coordinator = &self.node.coordinator;
        let boundary = Lsn::above(coordinator.above_all_commits().await.map_err(to_sql)?);
        coordinator.wait_out(Timestamp::new(boundary.0, 0)).await;
        Box::pin(coordinator.fence_commits()).await;
        Ok(boundary)
    }

    /// A boundary that no clock has reached.
    pub(crate) async fn horizon(&self) -> Result<Lsn> {
        Ok(Lsn::above(self.now().await?.add(self.node.coordinator.clock().max_offset())))
    }

    /// The lower one of a position and the present. It does not wait for one in the past.
    pub(crate) async fn at_most_present(&self, position: Lsn) -> Result<Lsn> {
        if position <= Lsn::below(self.now().await?) {
            return Ok(position);
        }
        Ok(self.present_boundary().await?.min(position))
    }
}

/// The position itself if it is a boundary, or else the next one.
pub(crate) fn boundary_from(position: Lsn) -> Lsn {
    if position == position.cell() { position } else { position.next_cell() }
}
