//! Passes grants of replica leases, their answers, and the reads under them to the replicas of this node.

use std::sync::Arc;

use base::{GroupId, NodeId, Span};
use proto::replica_leases::{LeaseAnswer, LeaseGrant, LeaseGrants};
use proto::{KvError, Request, Response};
use tokio::sync::Notify;

use super::Store;
use crate::replica::Replica;

impl Store {
    /// The grants on these spans that are due, if the range is led here. Only one task may call this.
    pub fn grant_replica_leases(&self, group: GroupId, spans: &[Span]) -> Vec<(NodeId, LeaseGrant)> {
        self.0.get(group).map(|replica| replica.grant_replica_leases(spans)).unwrap_or_default()
    }

    /// Notified when a write or a read waits for the next grants.
    pub fn grants_due(&self) -> Arc<Notify> {
        self.0.shared.evaluators.grants_due()
    }

    /// Takes the grants of another node.
    pub fn accept_leases(&self, grants: LeaseGrants) -> Vec<(GroupId, LeaseAnswer)> {
        let accept =
            |(group, grant): (GroupId, LeaseGrant)| Some((group, self.0.get(group)?.accept_lease(grant)?));
        grants.into_iter().filter_map(accept).collect()
    }

    /// Takes the answers to grants of this node.
    pub fn note_lease_answers(&self, from: NodeId, answers: &[(GroupId, LeaseAnswer)]) {
        for (range, answer) in answers {
            if let Some(replica) = self.0.get(*range) {
                replica.note_lease_answer(from, answer);
            }
        }
    }

    /// [`Replica::read_leased`], with its metrics.
    pub(super) async fn read_leased(
        &self,
        replica: &Replica,
        request: &Request,
    ) -> Option<Result<Response, KvError>> {
        let (answer, metrics) = (replica.read_leased(request).await, &self.0.shared.metrics);
        let counter = if answer.is_some() { &metrics.leased_reads } else { &metrics.declined_reads };
        counter.inc();
        answer
    }
}
