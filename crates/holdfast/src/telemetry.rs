//! Starts the log and the export of traces, from the options of `holdfast start`.

use std::time::Duration;

use anyhow::Result;
use server::telemetry::{Telemetry, TraceExport};

use crate::logging;
use crate::options::{StartOptions, WrongOption, duration};
use crate::otlp::Exporter;

const SAMPLE_RATIO: f64 = 0.01;

/// Returns the part for the node, and the exporter, which runs until it is dropped. Call it outside of a runtime.
///
/// # Errors
/// [`WrongOption`].
pub fn start(options: &StartOptions) -> Result<(Telemetry, Option<Exporter>)> {
    let slow_after = options.log_min_duration_statement.as_deref();
    let slow_after = slow_after.map(|text| duration("log-min-duration-statement", text)).transpose()?;
    // The limit of the SQL setting is a little higher.
    if slow_after.is_some_and(|limit| limit > Duration::from_secs(24 * 24 * 3600)) {
        return Err(WrongOption("--log-min-duration-statement must be at most 24d".to_owned()).into());
    }
    let sample_ratio = options.trace_sample_ratio.unwrap_or(SAMPLE_RATIO);
    if !(0.0..=1.0).contains(&sample_ratio) {
        return Err(WrongOption("--trace-sample-ratio must be between 0 and 1".to_owned()).into());
    }
    let log_filter = Some(logging::to_stderr(options.log_json)?);
    let started = match &options.otlp_endpoint {
        Some(endpoint) => Some(
            Exporter::start(Some(endpoint)).map_err(|why| WrongOption(format!("--otlp-endpoint: {why}")))?,
        ),
        // The variables may be meant for other programs, so they do not stop the node.
        None if variables_ask_for_traces() => Exporter::start(None)
            .inspect_err(
                |why| tracing::warn!(%why, "the OTEL_ variables are ignored; no traces are exported"),
            )
            .ok(),
        None => None,
    };
    let (exporter, queue) = started.unzip();
    let traces = queue.map(|queue| TraceExport { queue, sample_ratio });
    let process = crate::debug::process_facts(options);
    Ok((Telemetry { slow_after, watches_waits: true, traces, log_filter, process }, exporter))
}

/// Whether OpenTelemetry's standard variables name a collector that speaks gRPC.
fn variables_ask_for_traces() -> bool {
    let variable = |name: &str| std::env::var(name).ok().filter(|value| !value.is_empty());
    let for_traces = |name: &str| {
        variable(&format!("OTEL_EXPORTER_OTLP_TRACES_{name}"))
            .or_else(|| variable(&format!("OTEL_EXPORTER_OTLP_{name}")))
    };
    for_traces("ENDPOINT").is_some()
        && for_traces("PROTOCOL").is_none_or(|protocol| protocol == "grpc")
        && variable("OTEL_TRACES_EXPORTER").is_none_or(|names| names.contains("otlp"))
        && variable("OTEL_SDK_DISABLED").is_none_or(|disabled| !disabled.eq_ignore_ascii_case("true"))
}
