//! The HTTP port: `/healthz` (is alive), `/startupz` (has started), `/readyz` (can serve clients), `/metrics`
//! (Prometheus). They answer from the first moment. All other paths belong to the pages of the running node.

mod hosts;

use std::sync::{Arc, OnceLock};

use axum::Router;
use axum::extract::connect_info::Connected;
use axum::extract::{Request, State};
use axum::http::{StatusCode, Uri, header};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::serve::IncomingStream;
use base::env::{Listener, Stream};
use base::metrics::Registry;
use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;
use tower_service::Service as _;

pub use self::hosts::Hosts;

/// The state of the node that the endpoints report.
pub struct Health {
    /// The node's metrics.
    pub metrics: Registry,
    /// What the start is doing.
    stage: Mutex<String>,
    running: OnceLock<Running>,
    draining: CancellationToken,
    gauges: Mutex<Vec<Box<dyn Fn() + Send>>>,
}

/// The checks of a node that serves SQL.
pub struct Running {
    /// False once an engine has failed.
    pub alive: Box<dyn Fn() -> bool + Send + Sync>,
    /// Says why clients should go to another node.
    pub ready: Box<dyn Fn() -> Result<(), String> + Send + Sync>,
    /// Whether it lacks at most the other regions.
    pub ready_in_region: Box<dyn Fn() -> bool + Send + Sync>,
    /// Whether it lacks at most the other nodes.
    pub ready_alone: Box<dyn Fn() -> bool + Send + Sync>,
    /// Renders the series that come and go, which the registry cannot have.
    pub series: Box<dyn Fn() -> String + Send + Sync>,
    /// Answers all other paths.
    pub pages: Router,
}

const STORAGE_FAILED: &str = "the storage engine has failed; see the log";

impl Health {
    /// The health of a node that is at this stage of its start.
    pub fn new(stage: &str) -> Health {
        let (metrics, running, draining, gauges) = Default::default();
        Health { metrics, stage: Mutex::new(stage.to_owned()), running, draining, gauges }
    }

    /// Says what the start is doing now.
    pub fn set_stage(&self, stage: impl Into<String>) {
        *self.stage.lock() = stage.into();
    }

    /// The node serves SQL.
    pub fn set_running(&self, running: Running) {
        self.running.get_or_init(|| running);
    }

    /// The node has begun to stop.
    pub fn set_draining(&self) {
        self.draining.cancel();
    }

    /// Adds a function that updates gauges. It is called before metrics are rendered.
    pub fn add_gauges(&self, update: impl Fn() + Send + 'static) {
        self.gauges.lock().push(Box::new(update));
    }

    /// The content of `/metrics`.
    pub fn metrics_page(&self) -> String {
        let ready = self.metrics.gauge("node_ready", &[], "1 while /readyz says that the node is ready.");
        ready.set(self.ready().is_ok().into());
        self.gauges.lock().iter().for_each(|update| update());
        let mut page = self.metrics.render();
        page.extend(self.running.get().map(|running| (running.series)()));
        page
    }

    /// Whether `/startupz` succeeds.
    pub fn has_started(&self) -> bool {
        self.running.get().is_some()
    }

    fn started(&self) -> Result<&Running, String> {
        self.running.get().ok_or_else(|| format!("starting: {}", self.stage.lock()))
    }

    /// The check of `/healthz`.
    pub fn alive(&self) -> Result<(), String> {
        let has_failed = self.running.get().is_some_and(|running| !(running.alive)());
        if has_failed { Err(STORAGE_FAILED.to_owned()) } else { Ok(()) }
    }

    /// The check of `/readyz`.
    pub fn ready(&self) -> Result<(), String> {
        let running = self.started()?;
        self.alive()?;
        if self.draining.is_cancelled() { Err("the node is draining".to_owned()) } else { (running.ready)() }
    }

    /// What is enough for `/readyz` with this query.
    fn is_ready_in_scope(&self, query: &str) -> bool {
        let is_ready = |running: &Running| match query {
            "scope=region" => (running.ready_in_region)(),
            "scope=node" => (running.ready_alone)(),
            _ => false,
        };
        !self.draining.is_cancelled()
            && self.running.get().is_some_and(|running| (running.alive)() && is_ready(running))
    }
}

/// The address of a client. Each request must carry it as `ConnectInfo<Peer>`, because the rules for logins need it.
#[derive(Clone)]
pub struct Peer(pub String);

/// Adapts a port to axum.
struct Port(Box<dyn Listener>);

impl axum::serve::Listener for Port {
    type Io = Stream;
    type Addr = String;

    async fn accept(&mut self) -> (Stream, String) {
        loop {
            match self.0.accept().await {
                Ok(accepted) => return accepted,
                Err(error) => {
                    tracing::warn!(%error, "cannot accept a connection on the HTTP port");
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                }
            }
        }
    }

    fn local_addr(&self) -> std::io::Result<String> {
        self.0.addr()
    }
}

impl Connected<IncomingStream<'_, Port>> for Peer {
    fn connect_info(stream: IncomingStream<'_, Port>) -> Peer {
        Peer(stream.remote_addr().clone())
    }
}

/// Pause after a failed accept, for example when the process is out of file descriptors.
const ACCEPT_PAUSE: std::time::Duration = std::time::Duration::from_millis(50);

/// Serves until `stop`.
pub async fn serve(listener: Box<dyn Listener>, health: Arc<Health>, hosts: Hosts, stop: CancellationToken) {
    let app = Router::new()
        .route("/healthz", get(healthz))
        .route("/startupz", get(startupz))
        .route("/readyz", get(readyz))
        .route("/metrics", get(metrics))
        .fallback(page)
        .layer(middleware::from_fn_with_state(Arc::new(hosts), check_host))
        .with_state(health)
        .into_make_service_with_connect_info::<Peer>();
    let served =
        axum::serve(Port(listener), app).with_graceful_shutdown(async move { stop.cancelled().await });
    if let Err(error) = served.await {
        tracing::error!(%error, "the HTTP port has failed");
    }
}

/// Probes and scrapers use whatever name their own configuration has for a node, so they are not held to [`Hosts`].
async fn check_host(State(hosts): State<Arc<Hosts>>, request: Request, next: Next) -> Response {
    let is_open = match request.uri().path() {
        "/healthz" | "/startupz" | "/readyz" => true,
        "/metrics" => !hosts::is_from_browser(request.headers()),
        _ => false,
    };
    if is_open || hosts.admit(request.headers()) {
        return next.run(request).await;
    }
    let why = "this insecure node does not answer to that name: use its IP address, or add the name to --http-hosts\n";
    (StatusCode::MISDIRECTED_REQUEST, why).into_response()
}

/// 200 with `fine`, or 503 with the reason.
fn report(fine: &str, check: Result<(), String>) -> Response {
    match check {
        Ok(()) => format!("{fine}\n").into_response(),
        Err(why) => (StatusCode::SERVICE_UNAVAILABLE, format!("{why}\n")).into_response(),
    }
}

async fn healthz(State(health): State<Arc<Health>>) -> Response {
    report("ok", health.alive())
}

async fn startupz(State(health): State<Arc<Health>>) -> Response {
    report("started", health.started().map(drop))
}

/// The scope is a parameter, so that a probe with it also works with releases that do not know it.
async fn readyz(State(health): State<Arc<Health>>, uri: Uri) -> Response {
    if uri.query().is_some_and(|query| health.is_ready_in_scope(query)) {
        return report("ready", Ok(()));
    }
    report("ready", health.ready().map_err(|why| format!("not ready: {why}")))
}

async fn metrics(State(health): State<Arc<Health>>) -> impl IntoResponse {
    ([(header::CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")], health.metrics_page())
}

async fn page(State(health): State<Arc<Health>>, request: Request) -> Response {
    match health.started() {
        Ok(running) => running.pages.clone().call(request).await.into_response(),
        Err(why) => report("", Err(why)),
    }
}
