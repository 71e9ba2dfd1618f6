//! [`AdminCalls`]: what a node offers on its rpc port to operators, and to nodes that are not members yet.

use std::sync::{Arc, Weak};

use base::NodeId;
use bytes::Bytes;
use proto::{BoxFuture, RangeStatus};
use tokio_util::sync::CancellationToken;

use super::admin;
use super::join_service::{Answer, JoinService, Question};
use crate::http::Health;
use crate::placement::departures::DepartureError;
use crate::repair::{CheckProgress, CheckedRange};

/// Builds the handler of the rpc port's gRPC requests around the calls of a node.
pub type AdminApi = fn(AdminCalls) -> Arc<dyn rpc::Admin>;

/// The admin calls of a node. By itself it serves only `Ask`; the crate `admin-api` adds the typed API. Cheap to clone.
#[derive(Clone)]
pub struct AdminCalls {
    pub(crate) join_service: Arc<JoinService>,
    /// Weak, so that an operator's open connection does not keep the engines of a stopped node open.
    pub(crate) health: Weak<Health>,
    pub(crate) stop: CancellationToken,
}

impl AdminCalls {
    /// Answers a question.
    pub fn answer(&self, question: Question) -> BoxFuture<'static, Answer> {
        Box::pin(self.join_service.clone().answer(question))
    }

    /// The status of all ranges in key order, or why the node cannot tell it now.
    pub fn ranges(&self) -> BoxFuture<'_, Result<Vec<RangeStatus>, String>> {
        Box::pin(async move {
            self.join_service.network()?;
            let repair = self.join_service.repair()?;
            repair.range_statuses().await.map_err(|error| error.to_string())
        })
    }

    /// The next result of a check of all ranges, or why the node cannot go on now. `None` after the last range.
    pub fn check_next_range<'a>(
        &'a self,
        progress: &'a mut CheckProgress,
    ) -> BoxFuture<'a, Result<Option<CheckedRange>, String>> {
        Box::pin(async move {
            self.join_service.network()?;
            let repair = self.join_service.repair()?;
            repair.check_next_range(progress).await
        })
    }

    /// Decommissions these nodes, or takes that back.
    pub fn set_leaving(
        &self,
        nodes: Vec<NodeId>,
        leaving: bool,
    ) -> BoxFuture<'_, Result<(), DepartureError>> {
        Box::pin(async move {
            let network = self.join_service.network().map_err(DepartureError::Unavailable)?;
            self.join_service.set_leaving(&network, &nodes, leaving).await
        })
    }

    /// The condition of a node that answers pings.
    pub fn condition_of(&self, node: NodeId) -> Option<rpc::Condition> {
        self.join_service.network().ok()?.condition_of(node)
    }

    /// Whether `/healthz` succeeds.
    pub fn is_alive(&self) -> bool {
        self.health.upgrade().is_some_and(|health| health.alive().is_ok())
    }

    /// Whether `/readyz` succeeds.
    pub fn is_ready(&self) -> bool {
        self.health.upgrade().is_some_and(|health| health.ready().is_ok())
    }

    /// Is cancelled when the node closes its rpc port.
    pub fn stop(&self) -> &CancellationToken {
        &self.stop
    }
}

impl rpc::Admin for AdminCalls {
    fn ask(&self, question: Bytes) -> BoxFuture<'static, Vec<u8>> {
        let calls = self.clone();
        Box::pin(async move { admin::serve(&question, |question| calls.answer(question)).await })
    }
}
