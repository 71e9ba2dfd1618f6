//! Exports at a replica. They may ask an idle range again and again, so they must not count as activity.

use base::{NodeId, Timestamp};
use proto::{KvError, Request, Response};

use super::Replica;

impl Replica {
    /// Answers a page of an export.
    ///
    /// Only the leaseholder knows the changed keys, and only under its lease: another leader could write without noting
    /// them. A read at a closed timestamp has to scan, so it serves only while there is no leaseholder.
    pub(crate) async fn export(
        &self,
        gateway: NodeId,
        request: Request,
        upto: Timestamp,
    ) -> Result<Response, KvError> {
        let answer = self.send_quietly(gateway, request.clone()).await;
        let is_unserved = match answer {
            Err(KvError::Unavailable { .. }) => true,
            Err(KvError::NotLeader { .. }) => !self.is_led(),
            _ => false,
        };
        if is_unserved && upto <= self.closed_ts() {
            return self.answer_closed(request).await;
        }
        answer
    }

    /// [`Replica::send`] for a read that leaves an idle range quiescent. Its lease takes one round of heartbeats.
    async fn send_quietly(&self, gateway: NodeId, request: Request) -> Result<Response, KvError> {
        if self.is_quiescent() && !self.renew_quietly().await {
            return self.send(gateway, request).await;
        }
        match self.leading(true) {
            Some(incarnation) => self.while_quorum(true, incarnation.evaluator.execute(request)).await,
            None => self.send(gateway, request).await,
        }
    }

    /// NW1: the voters change, so those in a report can no longer confirm it.
    pub(super) fn withdraw_idle_report(&self) {
        if let Some(incarnation) = self.incarnation() {
            incarnation.evaluator.withdraw_idle_report();
        }
    }

    /// Frees the changed keys that no export needs, if this replica leads.
    pub(crate) fn trim_changed_keys(&self, lacks_memory: bool) {
        if let Some(incarnation) = self.incarnation() {
            incarnation.evaluator.trim_changed_keys(lacks_memory);
        }
    }
}
