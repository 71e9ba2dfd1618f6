//! [`Client`]: calls the API of one node, for the command line.

use std::time::Duration;

use base::env::Env;
use server::telemetry::LogChange;
use tonic::transport::Channel;
use tonic::{Code, Response, Status, Streaming};

use crate::pb::admin_client::AdminClient;
use crate::{Error, pb};

const ANSWER_WITHIN: Duration = Duration::from_secs(5);
/// The limit for each result of a check. The snapshot of a table is gone after `--gc-ttl` anyway.
const CHECK_WITHIN: Duration = Duration::from_secs(24 * 3600);
/// How often an interrupted check of the replicas is called again without a new result, and the pause before each call.
const RESUMPTIONS: u32 = 10;
const RESUMPTION_PAUSE: Duration = Duration::from_secs(1);

/// Calls one node, over a new connection for each call. `proto/admin.proto` describes the calls.
pub struct Client {
    env: Env,
    addr: String,
}

impl Client {
    /// Creates a client for the rpc port at `addr`. For a secure node, the network of `env` must add TLS.
    pub fn new(env: Env, addr: String) -> Client {
        Client { env, addr }
    }

    /// Calls `ListNodes`.
    pub async fn nodes(&self) -> Result<Vec<pb::Node>, Error> {
        Ok(self.call(async |mut api| api.list_nodes(pb::ListNodesRequest {}).await).await?.nodes)
    }

    /// Calls `GetStatus`.
    pub async fn status(&self) -> Result<pb::GetStatusResponse, Error> {
        self.call(async |mut api| api.get_status(pb::GetStatusRequest {}).await).await
    }

    /// Calls `Drain`.
    pub async fn drain(&self) -> Result<(), Error> {
        self.call(async |mut api| api.drain(pb::DrainRequest {}).await).await.map(drop)
    }

    /// Calls `Decommission`.
    pub async fn decommission(&self, node_ids: &[u64]) -> Result<(), Error> {
        let request = pb::DecommissionRequest { node_ids: node_ids.to_vec() };
        self.call(async |mut api| api.decommission(request).await).await.map(drop)
    }

    /// Calls `Recommission`.
    pub async fn recommission(&self, node_ids: &[u64]) -> Result<(), Error> {
        let request = pb::RecommissionRequest { node_ids: node_ids.to_vec() };
        self.call(async |mut api| api.recommission(request).await).await.map(drop)
    }

    /// Calls `GetLogFilter`, `SetLogFilter` or `ResetLogFilter`. Returns the filter that applies then.
    pub async fn log_filter(&self, change: &LogChange) -> Result<String, Error> {
        let calling = self.call(async |mut api| match change.clone() {
            LogChange::Keep => api.get_log_filter(pb::GetLogFilterRequest {}).await,
            LogChange::Set(filter) => api.set_log_filter(pb::SetLogFilterRequest { filter }).await,
            LogChange::Reset => api.reset_log_filter(pb::ResetLogFilterRequest {}).await,
        });
        Ok(calling.await?.filter)
    }

    /// Calls `CheckReplicas`, and passes each result to `each` when it arrives. If the call fails after a result, it
    /// goes on from there.
    pub async fn check_replicas(&self, each: &mut dyn FnMut(pb::RangeCheck)) -> Result<(), Error> {
        let mut from: Vec<u8> = Vec::new();
        let mut resumptions = 0_u32;
        loop {
            let request = pb::CheckReplicasRequest { start_key: from.clone() };
            let mut each_new = |check: pb::RangeCheck| {
                // A node of 0.5.0 begins with the first range again.
                if check.end_key > from {
                    from.clone_from(&check.end_key);
                    resumptions = RESUMPTIONS;
                    each(check);
                }
            };
            let outcome = match self.call(async |mut api| api.check_replicas(request).await).await {
                Ok(checks) => self.receive(checks, &mut each_new).await,
                Err(error) => Err(error),
            };
            if outcome.is_ok() || resumptions == 0 {
                return outcome;
            }
            resumptions -= 1;
            tokio::time::sleep(RESUMPTION_PAUSE).await;
        }
    }

    /// Calls `CheckIndexes`, and passes each result to `each` when it arrives.
    pub async fn check_indexes(&self, each: &mut dyn FnMut(pb::TableCheck)) -> Result<(), Error> {
        // The node reads the catalog before it responds.
        let calling = self
            .call_within(CHECK_WITHIN, async |mut api| api.check_indexes(pb::CheckIndexesRequest {}).await);
        self.receive(calling.await?, each).await
    }

    async fn call<T>(
        &self,
        method: impl AsyncFnOnce(AdminClient<Channel>) -> Result<Response<T>, Status>,
    ) -> Result<T, Error> {
        self.call_within(ANSWER_WITHIN, method).await
    }

    /// Connects and calls a method.
    async fn call_within<T>(
        &self,
        within: Duration,
        method: impl AsyncFnOnce(AdminClient<Channel>) -> Result<Response<T>, Status>,
    ) -> Result<T, Error> {
        let calling = async {
            let channel =
                rpc::connect(&self.env, &self.addr).await.map_err(|error| self.silent(error.why))?;
            match method(AdminClient::new(channel).max_decoding_message_size(rpc::ANSWER_BYTES_MAX)).await {
                Ok(response) => Ok(response.into_inner()),
                Err(status) if status.code() == Code::Unimplemented => Err(self
                    .silent("the node runs an older release of Holdfast, which lacks this call".to_owned())),
                Err(status) => Err(self.failure(&status)),
            }
        };
        self.limit(within, calling).await?
    }

    async fn receive<T>(&self, mut results: Streaming<T>, each: &mut dyn FnMut(T)) -> Result<(), Error> {
        loop {
            match self.limit(CHECK_WITHIN, results.message()).await? {
                Ok(Some(result)) => each(result),
                Ok(None) => return Ok(()),
                Err(status) => return Err(self.failure(&status)),
            }
        }
    }

    async fn limit<T>(&self, within: Duration, work: impl Future<Output = T>) -> Result<T, Error> {
        tokio::time::timeout(within, work)
            .await
            .map_err(|_| self.silent(format!("no answer within {within:?}")))
    }

    /// Tells a refusal of the node from a failure of the connection, which tonic reports as a status too.
    fn failure(&self, status: &Status) -> Error {
        let refusals = [Code::InvalidArgument, Code::NotFound, Code::FailedPrecondition, Code::Unavailable];
        let why = status.message().to_owned();
        if refusals.contains(&status.code()) && std::error::Error::source(status).is_none() {
            Error::Refused(why)
        } else {
            self.silent(why)
        }
    }

    fn silent(&self, why: String) -> Error {
        Error::Unanswered(rpc::AskError { addr: self.addr.clone(), why }.into())
    }
}
