//! [`Exporter`]: sends the traces of statements to an OpenTelemetry collector, by OTLP over gRPC.
//!
//! It has a thread of its own and a queue of limited length. If the collector is slow or gone, traces are dropped, and
//! no statement waits.

use std::time::{Duration, UNIX_EPOCH};

use base::trace::Kind;
use opentelemetry::trace::{SpanContext, SpanId, SpanKind, Status, TraceFlags, TraceState};
use opentelemetry::{InstrumentationScope, Key, KeyValue};
use opentelemetry_otlp::WithExportConfig as _;
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::trace::{SpanData, SpanExporter as _};
use server::telemetry::{Report, StatementTrace};
use tokio::runtime::Runtime;
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinHandle;
use tokio::time::{Instant, timeout};

/// Statements that wait for the exporter. Each takes up to 50 kB.
const QUEUE: usize = 1024;
/// A request takes more statements until it has this many, or this many spans. That keeps it below the 4 MiB that
/// collectors accept by default.
const BATCH_STATEMENTS: usize = 256;
const BATCH_SPANS: usize = 2048;
/// How long the first statement of a request waits for more.
const BATCH_WAIT: Duration = Duration::from_millis(200);
/// The library's time limit does not cover connecting.
const EXPORT_WITHIN: Duration = Duration::from_secs(60);
/// How long a node that stops waits for the last traces.
const FLUSH_WITHIN: Duration = Duration::from_millis(250);
/// The interval between two warnings.
const WARN_EVERY: Duration = Duration::from_secs(300);

/// The thread that sends traces to the collector. Dropping it sends the last traces, and stops it.
pub struct Exporter(Option<(Runtime, oneshot::Sender<()>, JoinHandle<()>)>);

impl Exporter {
    /// Starts an exporter, and returns its queue. It connects when it has the first trace. Without an endpoint, the
    /// library reads the standard variables.
    ///
    /// # Errors
    /// Why the endpoint or a variable is invalid.
    pub fn start(endpoint: Option<&str>) -> Result<(Exporter, mpsc::Sender<StatementTrace>), String> {
        let mut builder = opentelemetry_otlp::SpanExporter::builder().with_tonic();
        if let Some(endpoint) = endpoint {
            let host = endpoint.strip_prefix("http://").unwrap_or(endpoint);
            if host.is_empty() || host.contains("://") {
                return Err("give http://HOST:PORT of a collector that accepts gRPC without TLS".to_owned());
            }
            builder = builder.with_endpoint(format!("http://{host}"));
        }
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(1)
            .thread_name("otlp")
            .enable_all()
            .build()
            .map_err(|error| error.to_string())?;
        let built = {
            let _entered = runtime.enter();
            builder.build()
        };
        let mut collector = built.map_err(|error| error.to_string())?;
        collector.set_resource(&resource());
        let (queue, traces) = mpsc::channel(QUEUE);
        let (stop, stopped) = oneshot::channel();
        let task = runtime.spawn(run(collector, traces, stopped));
        Ok((Exporter(Some((runtime, stop, task))), queue))
    }
}

impl Drop for Exporter {
    fn drop(&mut self) {
        let Some((runtime, stop, task)) = self.0.take() else { return };
        drop(stop);
        runtime.block_on(async { drop(timeout(FLUSH_WITHIN, task).await) });
        runtime.shutdown_background();
    }
}

/// The attributes of the process. OTEL_SERVICE_NAME and OTEL_RESOURCE_ATTRIBUTES add to them.
fn resource() -> Resource {
    let name = Resource::builder().build().get(&Key::new("service.name"));
    match name.is_none_or(|name| name.as_str().starts_with("unknown_service")) {
        true => Resource::builder().with_service_name("holdfast").build(),
        false => Resource::builder().build(),
    }
}

async fn run(
    collector: opentelemetry_otlp::SpanExporter,
    mut traces: mpsc::Receiver<StatementTrace>,
    mut stopped: oneshot::Receiver<()>,
) {
    let scope = InstrumentationScope::builder("holdfast").with_version(env!("CARGO_PKG_VERSION")).build();
    let mut outage = Outage::default();
    let mut is_stopping = false;
    loop {
        let (mut spans, mut counters) = (Vec::new(), Vec::new());
        let mut due = None;
        while spans.len() < BATCH_SPANS && counters.len() < BATCH_STATEMENTS {
            tokio::select! {
                biased;
                _ = &mut stopped, if !is_stopping => {
                    is_stopping = true;
                    traces.close();
                }
                trace = traces.recv() => {
                    let Some(trace) = trace else { break };
                    add_spans(&trace, &scope, &mut spans);
                    counters.push((trace.exported, trace.dropped));
                    due.get_or_insert_with(|| Instant::now() + BATCH_WAIT);
                }
                () = tokio::time::sleep_until(due.unwrap_or_else(Instant::now)), if due.is_some() => break,
            }
        }
        if spans.is_empty() {
            return;
        }
        let sent = match timeout(EXPORT_WITHIN, collector.export(spans)).await {
            Ok(sent) => sent.map_err(|error| error.to_string()),
            Err(_) => Err("the collector does not answer".to_owned()),
        };
        counters.iter().for_each(|(exported, dropped)| if sent.is_ok() { exported } else { dropped }.inc());
        outage.note(sent);
    }
}

/// Logs failures of the export, but only one in [`WARN_EVERY`].
#[derive(Default)]
struct Outage {
    warned: Option<Instant>,
    /// The last line in the log is a warning.
    is_reported: bool,
}

impl Outage {
    fn note(&mut self, sent: Result<(), String>) {
        match sent {
            Ok(()) if std::mem::take(&mut self.is_reported) => tracing::info!("traces are exported again"),
            Err(error) if self.warned.is_none_or(|warned| warned.elapsed() >= WARN_EVERY) => {
                tracing::warn!(%error, "cannot export traces; they are dropped");
                (self.warned, self.is_reported) = (Some(Instant::now()), true);
            }
            _ => {}
        }
    }
}

/// Adds the span of a statement, and those below it.
fn add_spans(trace: &StatementTrace, scope: &InstrumentationScope, spans: &mut Vec<SpanData>) {
    let StatementTrace { ids, report, .. } = trace;
    let began = (UNIX_EPOCH + Duration::from_nanos(report.ended)) - report.recorded.took;
    // The id of the statement is random, so those that follow it are as unique as random ones.
    let id = |index: Option<u32>| ids.span.wrapping_add(index.map_or(0, |index| u64::from(index) + 1)).max(1);
    let span = |index: Option<u32>, name: &'static str, start: Duration, end: Duration| SpanData {
        span_context: SpanContext::new(
            ids.trace.into(),
            id(index).into(),
            TraceFlags::SAMPLED,
            false,
            TraceState::NONE,
        ),
        parent_span_id: SpanId::INVALID,
        parent_span_is_remote: false,
        span_kind: SpanKind::Internal,
        name: name.into(),
        start_time: began + start,
        end_time: began + end,
        attributes: Vec::new(),
        dropped_attributes_count: 0,
        events: Default::default(),
        links: Default::default(),
        status: Status::Unset,
        instrumentation_scope: scope.clone(),
    };
    spans.push(SpanData {
        parent_span_id: ids.parent.map_or(SpanId::INVALID, SpanId::from),
        parent_span_is_remote: ids.parent.is_some(),
        span_kind: SpanKind::Server,
        attributes: attributes(report),
        status: report.sqlstate.map_or(Status::Unset, Status::error),
        ..span(None, report.command, Duration::ZERO, report.recorded.took)
    });
    // For each span: the request that it is part of.
    let mut requests = Vec::with_capacity(report.recorded.spans.len());
    for (index, record) in (0..).zip(&report.recorded.spans) {
        let request = record.request.or_else(|| *requests.get(record.parent? as usize)?);
        requests.push(request);
        let is_call = matches!(record.kind, Kind::Call | Kind::UnansweredCall);
        let node = request.filter(|_| !is_call).map_or(report.node, |(_, _, node)| node);
        let mut attributes = vec![number("holdfast.node", node.0)];
        if let Some((name, range, to)) = request {
            attributes.extend([KeyValue::new("holdfast.request", name), number("holdfast.range", range.0)]);
            attributes.extend(is_call.then(|| number("holdfast.peer", to.0)));
        }
        let (start, end) = (Duration::from_nanos(record.start), Duration::from_nanos(record.end));
        spans.push(SpanData {
            parent_span_id: id(record.parent).into(),
            attributes,
            status: if record.kind == Kind::UnansweredCall {
                Status::error("no answer")
            } else {
                Status::Unset
            },
            ..span(Some(index), record.kind.name(), start, end)
        });
    }
}

/// The names without `holdfast` are OpenTelemetry's conventions for databases.
fn attributes(report: &Report) -> Vec<KeyValue> {
    let mut attributes = vec![
        KeyValue::new("db.system.name", "holdfast"),
        KeyValue::new("db.namespace", report.database.clone()),
        KeyValue::new("db.operation.name", report.command),
        KeyValue::new("db.query.text", report.statement.clone()),
        KeyValue::new("holdfast.user", report.user.clone()),
        KeyValue::new("holdfast.application", report.application.clone()),
        KeyValue::new("holdfast.session", i64::from(report.session)),
        number("holdfast.node", report.node.0),
        number("holdfast.retries", report.retries.into()),
    ];
    attributes.extend(report.sqlstate.map(|code| KeyValue::new("db.response.status_code", code)));
    let dropped = report.recorded.dropped;
    attributes.extend((dropped > 0).then(|| number("holdfast.dropped_spans", dropped)));
    attributes
}

fn number(name: &'static str, value: u64) -> KeyValue {
    KeyValue::new(name, i64::try_from(value).unwrap_or(i64::MAX))
}
