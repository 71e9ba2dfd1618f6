//! The server of `holdfast.admin.v1.Admin`. It validates requests, and chooses the status codes.

use base::NodeId;
use futures::stream::{self, BoxStream, TryStreamExt as _};
use server::membership::admin_calls::AdminCalls;
use server::placement::departures::DepartureError;
use server::telemetry::LogChange;
use tonic::{Request, Response, Status};

use crate::questions::Respondent;
use crate::{Error, convert, pb};

/// A status message travels in a header, which clients limit to 8 KiB. One character takes up to 12 bytes there.
const MESSAGE_CHARS_MAX: usize = 500;

type Reply<T> = Result<Response<T>, Status>;

pub(crate) struct AdminService(pub AdminCalls);

#[tonic::async_trait]
impl pb::admin_server::Admin for AdminService {
    type ListRangesStream = BoxStream<'static, Result<pb::Range, Status>>;
    type CheckReplicasStream = BoxStream<'static, Result<pb::RangeCheck, Status>>;
    type CheckIndexesStream = BoxStream<'static, Result<pb::TableCheck, Status>>;

    async fn list_nodes(&self, _: Request<pb::ListNodesRequest>) -> Reply<pb::ListNodesResponse> {
        let nodes = self.node().nodes().await?;
        Ok(Response::new(pb::ListNodesResponse { nodes }))
    }

    async fn get_status(&self, _: Request<pb::GetStatusRequest>) -> Reply<pb::GetStatusResponse> {
        Ok(Response::new(self.node().status().await?))
    }

    async fn list_ranges(&self, _: Request<pb::ListRangesRequest>) -> Reply<Self::ListRangesStream> {
        let ranges = self.0.ranges().await.map_err(Error::Refused)?;
        let ranges = ranges.into_iter().map(convert::range).map(Ok::<_, Status>);
        Ok(Response::new(Box::pin(stream::iter(ranges))))
    }

    async fn drain(&self, _: Request<pb::DrainRequest>) -> Reply<pb::DrainResponse> {
        self.node().drain().await?;
        Ok(Response::new(pb::DrainResponse {}))
    }

    async fn decommission(
        &self,
        request: Request<pb::DecommissionRequest>,
    ) -> Reply<pb::DecommissionResponse> {
        self.set_leaving(request.into_inner().node_ids, true).await?;
        Ok(Response::new(pb::DecommissionResponse {}))
    }

    async fn recommission(
        &self,
        request: Request<pb::RecommissionRequest>,
    ) -> Reply<pb::RecommissionResponse> {
        self.set_leaving(request.into_inner().node_ids, false).await?;
        Ok(Response::new(pb::RecommissionResponse {}))
    }

    async fn check_replicas(
        &self,
        request: Request<pb::CheckReplicasRequest>,
    ) -> Reply<Self::CheckReplicasStream> {
        let from = base::Key::from(request.into_inner().start_key);
        Ok(Response::new(Box::pin(self.node().check_replicas(from).err_into::<Status>())))
    }

    async fn check_indexes(&self, _: Request<pb::CheckIndexesRequest>) -> Reply<Self::CheckIndexesStream> {
        let checks = self.node().check_indexes().await?;
        Ok(Response::new(Box::pin(checks.err_into::<Status>())))
    }

    async fn get_log_filter(&self, _: Request<pb::GetLogFilterRequest>) -> Reply<pb::LogFilter> {
        Ok(Response::new(self.node().log_filter(LogChange::Keep).await?))
    }

    async fn set_log_filter(&self, request: Request<pb::SetLogFilterRequest>) -> Reply<pb::LogFilter> {
        match self.node().log_filter(LogChange::Set(request.into_inner().filter)).await {
            Ok(filter) => Ok(Response::new(filter)),
            // The reason quotes the caller's text, which may have any length.
            Err(Error::Refused(why)) => {
                Err(Status::invalid_argument(why.chars().take(MESSAGE_CHARS_MAX).collect::<String>()))
            }
            Err(error) => Err(error.into()),
        }
    }

    async fn reset_log_filter(&self, _: Request<pb::ResetLogFilterRequest>) -> Reply<pb::LogFilter> {
        Ok(Response::new(self.node().log_filter(LogChange::Reset).await?))
    }
}

impl AdminService {
    fn node(&self) -> Respondent {
        Respondent(self.0.clone())
    }

    /// Calls the node directly, because the answer to a question has only the text of a refusal and not its kind.
    async fn set_leaving(&self, node_ids: Vec<u64>, leaving: bool) -> Result<(), Status> {
        if node_ids.is_empty() {
            return Err(Status::invalid_argument("node_ids must name at least one node"));
        }
        let nodes = node_ids.into_iter().map(NodeId).collect();
        self.0.set_leaving(nodes, leaving).await.map_err(|error| match error {
            DepartureError::UnknownNode(_) => Status::not_found(error.to_string()),
            DepartureError::Impossible(why) => Status::failed_precondition(why),
            DepartureError::Unavailable(why) => Status::unavailable(why),
        })
    }
}

impl From<Error> for Status {
    fn from(error: Error) -> Status {
        match error {
            Error::Refused(_) | Error::Unanswered(_) => Status::unavailable(error.to_string()),
            Error::Unexpected(_) => Status::internal(error.to_string()),
        }
    }
}
