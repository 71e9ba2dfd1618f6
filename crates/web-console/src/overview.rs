//! The top of the first page: what is wrong, and the plots of the nodes.

use std::collections::BTreeSet;

use base::NodeId;
use history::{Kind, Metrics};

use super::html::Html;
use super::outages::{self, Outage};
use super::past::Past;
use super::plot::{Measure, Plot, key};
use super::problems::{self, Problem};
use super::window::Window;
use super::{Visit, units, worse_plans};

/// The plots, and their values.
const PLOTS: [(Measure, fn(&Metrics) -> f64); 6] = [
    (Measure { title: "Statements per second", top_min: 10.0, unit: units::rate }, |it| {
        per_second(it.statements, it)
    }),
    (Measure { title: "Latency, 99th percentile", top_min: 10.0, unit: units::millis }, |it| {
        it.latency_p99_us as f64 / 1e3
    }),
    (Measure { title: "Errors per second", top_min: 1.0, unit: units::rate }, |it| per_second(it.errors, it)),
    (Measure { title: "CPU", top_min: 100.0, unit: units::percent }, cpu_percent),
    (Measure { title: "Disk in use", top_min: 100.0, unit: units::percent }, disk_percent),
    (Measure { title: "Sessions that wait for a lock", top_min: 2.0, unit: units::whole }, |it| {
        f64::from(it.waiting_sessions)
    }),
];

/// What the first page makes of the history.
pub struct Overview {
    /// As each node saw them, also outside of the window.
    pub outages: Vec<Outage>,
    /// The other problems of the window.
    pub problems: Vec<Problem>,
    pub plots: Html,
}

impl Overview {
    /// Reads the history of the window that the visit asks for.
    pub async fn new(visit: &Visit<'_>) -> Overview {
        let window = visit.window();
        let kinds = [Kind::Metrics, Kind::Statement, Kind::Execution, Kind::Event];
        let mut past = Past::read(visit, window, &kinds, None).await;
        past.read_node_events(visit, window).await;
        let mut problems = problems::of_past(&past, window);
        problems.extend(worse_plans::problems(visit, &past));
        Overview {
            outages: outages::observed(&past.node_events),
            problems,
            plots: html!("{}{}", past.warnings(), plots(&past, window)),
        }
    }
}

fn plots(past: &Past, window: Window) -> Html {
    let Some((_, first)) = past.metrics.first() else {
        return html!(r#"<p class="empty plots">No node has recorded metrics in this time.</p>"#);
    };
    let margin = past.interval();
    // A node has the same colour in each window.
    let line = |node: NodeId| node.0.saturating_sub(1) as usize;
    let mut drawn = Vec::new();
    for (measure, value) in PLOTS {
        let mut plot = Plot::new(measure, window, first.at, margin);
        for (node, record) in &past.metrics {
            plot.add(line(*node), record.at, record.interval_us, value(record));
        }
        drawn.push(plot.html());
    }
    let nodes: BTreeSet<NodeId> = past.metrics.iter().map(|(node, _)| *node).collect();
    html!(
        r#"<div class="plots">{}</div><div class="keys">{}<span class="note">Click on a plot to see what ran then.</span></div>"#,
        drawn.into_iter().collect::<Html>(),
        nodes.into_iter().map(|node| key(line(node), format!("node {}", node.0))).collect::<Html>()
    )
}

fn per_second(count: u64, record: &Metrics) -> f64 {
    count as f64 * 1e6 / length_us(record)
}

/// A stop cuts the last interval short. A few milliseconds of work would then look like a spike.
fn length_us(record: &Metrics) -> f64 {
    record.interval_us.max(500_000) as f64
}

/// The part of its CPUs that a node has used.
pub fn cpu_percent(record: &Metrics) -> f64 {
    percent(record.cpu_us as f64, length_us(record) * record.cpus)
}

/// The part of its file system that was in use, rounded up as by `df`.
pub fn disk_percent(record: &Metrics) -> f64 {
    percent(record.disk_bytes.saturating_sub(record.disk_free_bytes) as f64, record.disk_bytes as f64).ceil()
}

fn percent(part: f64, whole: f64) -> f64 {
    if whole > 0.0 { (100.0 * part / whole).min(100.0) } else { 0.0 }
}
