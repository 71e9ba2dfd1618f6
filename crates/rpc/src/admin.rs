//! Admin calls: gRPC on the rpc port. This module has the method `Ask`, and passes all others to [`Admin::call`].

use std::convert::Infallible;
use std::future::Future;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use base::env::{Env, Stream};
use bytes::Bytes;
use http::Uri;
use http::uri::PathAndQuery;
use hyper_util::rt::TokioIo;
use proto::BoxFuture;
use proto::wire::rpc::{AskRequest, AskResponse};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tonic::body::Body;
use tonic::transport::server::Connected;
use tonic::transport::{Channel, Endpoint};
use tonic::{Request, Response, Status};
use tonic_prost::ProstCodec;

const ASK: &str = "/holdfast.rpc.Node/Ask";
/// Some answers grow with the number of ranges, so the 4 MiB that gRPC allows by default are too few.
pub const ANSWER_BYTES_MAX: usize = 1 << 30;

/// A gRPC request that has not been decoded yet.
pub type GrpcRequest = http::Request<Body>;
/// The encoded response to a [`GrpcRequest`].
pub type GrpcResponse = http::Response<Body>;

/// Answers operators, and nodes that want to join the cluster.
pub trait Admin: Send + Sync + 'static {
    /// Answers one call of `Ask`.
    fn ask(&self, question: Bytes) -> BoxFuture<'static, Vec<u8>>;

    /// Answers a call of any other gRPC method. Returns `None` if its service is unknown.
    fn call(&self, _request: GrpcRequest) -> Option<BoxFuture<'static, GrpcResponse>> {
        None
    }
}

/// The node did not answer in time, or not at all.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{addr} does not answer: {why}")]
pub struct AskError {
    /// The address.
    pub addr: String,
    /// The reason, as text.
    pub why: String,
}

/// Sends an admin call to the node at this address.
///
/// # Errors
/// If there is no answer within `within`.
pub async fn ask(env: &Env, addr: &str, question: Vec<u8>, within: Duration) -> Result<Bytes, AskError> {
    let error = |why: String| AskError { addr: addr.to_owned(), why };
    let asking = async {
        let channel = connect(env, addr).await?;
        let codec: ProstCodec<AskRequest, AskResponse> = ProstCodec::default();
        let mut grpc = tonic::client::Grpc::new(channel).max_decoding_message_size(ANSWER_BYTES_MAX);
        grpc.ready().await.map_err(|e| error(full(&e)))?;
        let request = Request::new(AskRequest { question: question.into() });
        let answer = grpc.unary(request, PathAndQuery::from_static(ASK), codec).await;
        Ok(answer.map_err(|status| error(status.message().to_owned()))?.into_inner().answer)
    };
    let answer = tokio::time::timeout(within, asking).await;
    answer.unwrap_or_else(|_| Err(error(format!("no answer within {within:?}"))))
}

/// Opens a gRPC connection to the node at this address, over the network of `env`. It has no time limit.
pub fn connect<'a>(env: &Env, addr: &'a str) -> BoxFuture<'a, Result<Channel, AskError>> {
    let net = env.net().clone();
    let to = addr.to_owned();
    let connector = Connect(move || {
        let net = net.clone();
        let to = to.clone();
        async move { net.connect(&to).await }
    });
    Box::pin(async move {
        // gRPC requires a host name in each request. The connector ignores it and connects to `addr`.
        let endpoint = Endpoint::from_static("http://node");
        let channel = endpoint.connect_with_connector(connector).await;
        channel.map_err(|error| AskError { addr: addr.to_owned(), why: full(&error) })
    })
}

/// The text of an error and of all its causes. tonic's errors do not print their causes.
fn full(error: &dyn std::error::Error) -> String {
    let mut out = error.to_string();
    let mut cause = error.source();
    while let Some(error) = cause {
        out.push_str(": ");
        out.push_str(&error.to_string());
        cause = error.source();
    }
    out
}

#[derive(Clone)]
struct Connect<F>(F);

impl<F, Fut> tower_service::Service<Uri> for Connect<F>
where
    F: Fn() -> Fut,
    Fut: Future<Output = io::Result<Stream>> + Send + 'static,
{
    type Response = TokioIo<Stream>;
    type Error = io::Error;
    type Future = Pin<Box<dyn Future<Output = io::Result<TokioIo<Stream>>> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), io::Error>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, _: Uri) -> Self::Future {
        let opening = (self.0)();
        Box::pin(async move { opening.await.map(TokioIo::new) })
    }
}

/// The gRPC service.
#[derive(Clone)]
pub(crate) struct AdminService(pub Arc<dyn Admin>);

type Answering<T> = Pin<Box<dyn Future<Output = T> + Send>>;

impl tower_service::Service<http::Request<Body>> for AdminService {
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = Answering<Result<http::Response<Body>, Infallible>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        let service = self.clone();
        Box::pin(async move {
            if request.uri().path() == ASK {
                let codec: ProstCodec<AskResponse, AskRequest> = ProstCodec::default();
                return Ok(tonic::server::Grpc::new(codec).unary(service, request).await);
            }
            match Admin::call(&*service.0, request) {
                Some(responding) => Ok(responding.await),
                None => Ok(Status::unimplemented("unknown method").into_http()),
            }
        })
    }
}

impl tower_service::Service<Request<AskRequest>> for AdminService {
    type Response = Response<AskResponse>;
    type Error = Status;
    type Future = Answering<Result<Response<AskResponse>, Status>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Status>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<AskRequest>) -> Self::Future {
        let answering = self.0.ask(request.into_inner().question);
        Box::pin(async move { Ok(Response::new(AskResponse { answer: answering.await.into() })) })
    }
}

/// A connection whose first bytes have already been read.
pub(crate) struct Peeked {
    pub start: Bytes,
    pub rest: Stream,
}

impl Connected for Peeked {
    type ConnectInfo = ();

    fn connect_info(&self) {}
}

impl AsyncRead for Peeked {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.start.is_empty() {
            return Pin::new(&mut self.rest).poll_read(cx, buf);
        }
        let count = self.start.len().min(buf.remaining());
        buf.put_slice(&self.start.split_to(count));
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Peeked {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.rest).poll_write(cx, buf)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.rest).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.rest).poll_shutdown(cx)
    }
}
