//! Passes each gRPC request of the rpc port to the service that its path names.

use std::convert::Infallible;
use std::sync::Arc;

use bytes::Bytes;
use proto::BoxFuture;
use rpc::{GrpcRequest, GrpcResponse};
use server::membership::admin_calls::AdminCalls;
use tonic::server::NamedService;
use tonic_health::pb::health_server::HealthServer;
use tower_service::Service;

use crate::health::HealthService;
use crate::pb::admin_server::AdminServer;
use crate::service::AdminService;

const DESCRIPTORS: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/descriptors.bin"));

/// Adds the API, health checks and reflection to the admin calls of a node. See [`server::Listening::set_admin_api`].
pub fn serve(node: AdminCalls) -> Arc<dyn rpc::Admin> {
    let reflection = || {
        tonic_reflection::server::Builder::configure()
            .register_encoded_file_descriptor_set(DESCRIPTORS)
            .register_encoded_file_descriptor_set(tonic_health::pb::FILE_DESCRIPTOR_SET)
    };
    let routes = vec![
        Route::new(AdminServer::new(AdminService(node.clone()))),
        Route::new(HealthServer::new(HealthService(node.clone()))),
        Route::new(reflection().build_v1().expect("the build has generated the descriptors")),
        // Python's client knows only this version of reflection.
        Route::new(reflection().build_v1alpha().expect("the build has generated the descriptors")),
    ];
    Arc::new(Routes { node, routes })
}

struct Routes {
    node: AdminCalls,
    routes: Vec<Route>,
}

impl rpc::Admin for Routes {
    fn ask(&self, question: Bytes) -> BoxFuture<'static, Vec<u8>> {
        rpc::Admin::ask(&self.node, question)
    }

    fn call(&self, request: GrpcRequest) -> Option<BoxFuture<'static, GrpcResponse>> {
        let service = request.uri().path().split('/').nth(1)?;
        let route = self.routes.iter().find(|route| route.service == service)?;
        Some((route.handler)(request))
    }
}

struct Route {
    service: &'static str,
    handler: Box<dyn Fn(GrpcRequest) -> BoxFuture<'static, GrpcResponse> + Send + Sync>,
}

impl Route {
    fn new<S>(service: S) -> Route
    where
        S: Service<GrpcRequest, Response = GrpcResponse, Error = Infallible>,
        S: NamedService + Clone + Send + Sync + 'static,
        S::Future: Send + 'static,
    {
        let handler = move |request: GrpcRequest| -> BoxFuture<'static, GrpcResponse> {
            // A generated service is always ready, so it needs no `poll_ready`.
            let responding = service.clone().call(request);
            Box::pin(async move {
                let Ok(response) = responding.await;
                response
            })
        };
        Route { service: S::NAME, handler: Box::new(handler) }
    }
}
