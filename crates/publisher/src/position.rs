//! The present as a position.

use std::time::Duration;

use base::Timestamp;
use change_streams::Lsn;
use datum::Result;

use crate::Service;

impl Service {
    /// A boundary above all that was committed before this call, and below all that begins after it, at any node (P2).
    /// With several nodes it takes twice the greatest offset of their clocks.
    pub(crate) async fn present_boundary(&self) -> Result<Lsn> {
        if !self.node.is_sole_gateway() {
            let boundary = self.horizon().await?;
            self.node.coordinator.wait_out(Timestamp::new(boundary.0, 0)).await;
            return Ok(boundary);
        }
        let boundary = Lsn::above(self.now().await?);
        loop {
            match boundary.0.saturating_sub(self.now().await?.wall) {
                0 => return Ok(boundary),
                left => tokio::time::sleep(Duration::from_nanos(left)).await,
            }
        }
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
