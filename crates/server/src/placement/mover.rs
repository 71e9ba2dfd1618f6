//! [`Mover`]: the leaseholder of a range carries out a [`Move`].

use std::collections::BTreeSet;
use std::time::Duration;

use base::NodeId;
use replica::Store;

use super::overview::Overview;
use super::plan::{Change, Move};

/// A new leaseholder is there long before.
const TRANSFER_MAX: Duration = Duration::from_secs(10);

/// Moves replicas and leaderships of ranges that this node leads. Cheap to clone.
#[derive(Clone)]
pub struct Mover {
    /// The replicas of this node.
    pub store: Store,
    /// Knows which ranges are being changed.
    pub overview: Overview,
}

impl Mover {
    /// Carries out a move, and returns when it is complete. If this is dropped, the range keeps its replicas.
    ///
    /// # Errors
    /// If the range has changed since the move was planned, or the new replica cannot be added.
    pub async fn execute(&self, step: &Move) -> Result<(), String> {
        let here = self.store.node();
        let range = self.store.led_ranges().map_err(|error| error.to_string())?;
        let range = range.into_iter().find(|range| range.id == step.range);
        let range = range.ok_or_else(|| format!("node {} does not lead {}", here.0, step.range))?;
        if range.generation != step.generation {
            return Err(format!("{} has changed", step.range));
        }
        let _claim = self.overview.claim(step.range).ok_or("its replicas are being changed")?;
        match step.change {
            Change::Leader { to } => self.transfer(step, to).await,
            Change::Replica { from, to } => {
                let mut voters: BTreeSet<NodeId> = range.voters().collect();
                voters.insert(to);
                if from != here {
                    voters.remove(&from);
                }
                let changed = self.store.change_voters(step.range, &voters).await;
                changed.map_err(|error| error.to_string())?;
                // The next leaseholder removes the replica here.
                if from == here { self.transfer(step, to).await } else { Ok(()) }
            }
        }
    }

    async fn transfer(&self, step: &Move, to: NodeId) -> Result<(), String> {
        let transferring = self.store.transfer_leadership(step.range, to);
        tokio::time::timeout(TRANSFER_MAX, transferring)
            .await
            .map_err(|_| "no other leaseholder yet".to_owned())
    }
}
