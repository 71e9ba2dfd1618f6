//! gRPC's health service. It evaluates the same checks as `/readyz` and `/healthz`.

use std::time::Duration;

use futures::stream::{self, BoxStream};
use server::membership::admin_calls::AdminCalls;
use tonic::{Request, Response, Status};
use tonic_health::pb::health_check_response::ServingStatus;
use tonic_health::pb::health_server::Health;
use tonic_health::pb::{HealthCheckRequest, HealthCheckResponse};

use crate::pb::admin_server::SERVICE_NAME;

/// How often `Watch` evaluates the checks.
const WATCH_INTERVAL: Duration = Duration::from_millis(200);

#[derive(Clone)]
pub(crate) struct HealthService(pub AdminCalls);

#[tonic::async_trait]
impl Health for HealthService {
    type WatchStream = BoxStream<'static, Result<HealthCheckResponse, Status>>;

    async fn check(
        &self,
        request: Request<HealthCheckRequest>,
    ) -> Result<Response<HealthCheckResponse>, Status> {
        match self.status(&request.get_ref().service) {
            ServingStatus::ServiceUnknown => Err(Status::not_found("unknown service")),
            status => Ok(Response::new(HealthCheckResponse { status: status.into() })),
        }
    }

    async fn watch(
        &self,
        request: Request<HealthCheckRequest>,
    ) -> Result<Response<Self::WatchStream>, Status> {
        let start = (self.clone(), request.into_inner().service, ServingStatus::Unknown);
        let changes = stream::unfold(start, |(health, service, sent)| async move {
            let status = health.next_status(&service, sent).await?;
            let response = HealthCheckResponse { status: status.into() };
            Some((Ok::<_, Status>(response), (health, service, status)))
        });
        Ok(Response::new(Box::pin(changes)))
    }
}

impl HealthService {
    fn status(&self, service: &str) -> ServingStatus {
        let is_serving = match service {
            "" => self.0.is_ready(),
            SERVICE_NAME => self.0.is_alive(),
            _ => return ServingStatus::ServiceUnknown,
        };
        if is_serving && !self.0.stop().is_cancelled() {
            ServingStatus::Serving
        } else {
            ServingStatus::NotServing
        }
    }

    /// Waits for a status other than `sent`. Returns `None` when the node stops, so that no watcher delays it.
    async fn next_status(&self, service: &str, sent: ServingStatus) -> Option<ServingStatus> {
        loop {
            let has_stopped = self.0.stop().is_cancelled();
            let status = self.status(service);
            if status != sent {
                return Some(status);
            }
            if has_stopped {
                return None;
            }
            self.0.stop().run_until_cancelled(tokio::time::sleep(WATCH_INTERVAL)).await;
        }
    }
}
