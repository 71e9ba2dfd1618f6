//! The leaseholder's part of a consistency check: it puts a marker into the log.

use std::time::Duration;

use proto::KvError;
use proto::wire::replication::Proposal;

use super::Replica;
use crate::check_snapshots::{CheckId, CheckMarker};
use crate::raft::Outcome;

/// How long the leader waits until it has applied the marker.
const APPLIED_WITHIN: Duration = Duration::from_secs(5);
/// The pause before a marker is proposed again.
const REFUSED_PAUSE: Duration = Duration::from_millis(5);

impl Replica {
    /// Proposes the marker of a check, and waits until it is applied here. A quiescent range stays quiescent.
    pub(crate) async fn begin_check(&self, id: CheckId) -> Result<CheckMarker, KvError> {
        let applying = async {
            while self.propose_marker(id).await? == Outcome::Refused {
                // openraft learns a moment later than this replica that the lease is renewed.
                tokio::time::sleep(REFUSED_PAUSE).await;
            }
            Ok::<_, KvError>(self.shared.check_snapshots.wait_for(id).await)
        };
        let applied = tokio::time::timeout(APPLIED_WITHIN, applying).await;
        let applied = applied.map_err(|_| self.unavailable("the entry of the check was not committed"))??;
        // The followers apply the marker once they know that it is committed.
        self.tell_followers().await;
        Ok(applied.marker)
    }

    async fn propose_marker(&self, id: CheckId) -> Result<Outcome, KvError> {
        // openraft refuses proposals of a leader whose lease has expired.
        let has_quorum = self.has_quorum().await;
        let incarnation = self.incarnation().filter(|_| has_quorum);
        let term = incarnation.ok_or_else(|| self.unavailable("this node does not have its lease"))?.term;
        let proposal =
            Proposal { term, node: self.shared.node, commands: Vec::new(), transfer: None, check: Some(id) };
        let (done, outcome) = tokio::sync::oneshot::channel();
        self.group.propose(term, proposal, move |outcome| drop(done.send(outcome)));
        Ok(outcome.await.unwrap_or(Outcome::Unknown))
    }
}
