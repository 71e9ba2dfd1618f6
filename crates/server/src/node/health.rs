//! The gauges that are computed when the HTTP port is asked for metrics.

use std::sync::Arc;
use std::time::Duration;

use base::memory::Account;
use base::metrics::{Gauge, Registry};
use gateway::Gateway;
use proto::RangeMode;
use rpc::Network;
use storage::Engines;

use crate::clock::SteadyClock;
use crate::metrics::Sampler;
use crate::peers::Peers;
use crate::peers::range_status::RangeStatuses;

/// Updates the gauges of the connections to the other nodes.
pub fn cluster_gauges(
    network: &Network,
    clock: Arc<SteadyClock>,
    max_offset: Duration,
    metrics: &Registry,
) -> impl Fn() + Send + use<> {
    let help = "Listed nodes, by whether this node has a connection to them.";
    let [live, silent] = ["live", "silent"].map(|state| metrics.gauge("nodes", &[("state", state)], help));
    let help = "How far the clock of this node is ahead of the median of all clocks.";
    let offset = metrics.float_gauge("clock_offset_seconds", &[], help);
    let help = "The value of --max-offset. A node stops at an offset of 40 % of it.";
    metrics.float_gauge("clock_offset_max_seconds", &[], help).set(max_offset.as_secs_f64());
    let peers = Peers::new(network.clone(), metrics);
    move || {
        let (network, nodes) = (peers.network(), peers.members());
        let connected = nodes.iter().filter(|node| network.is_live(**node)).count();
        live.set(connected as i64);
        silent.set((nodes.len() - connected) as i64);
        // With a step that the node has not followed, so that the alert fires for it too.
        offset.set((i128::from(network.clock_ahead()) - clock.correction()) as f64 / 1e9);
    }
}

/// What the memory guard has taken from statements.
pub fn withheld(metrics: &Registry) -> Gauge {
    let help =
        "The part of --memory-bytes that statements cannot have, because the process is near its limit.";
    metrics.gauge("memory_withheld_bytes", &[], help)
}

/// Updates the gauges of the sessions, and that of the CPUs which they share.
pub fn session_gauges(node: &Arc<exec::Node>) -> impl Fn() + Send + use<> {
    let help = "Cores that the process may use: the quota of its container, or else those of the machine.";
    let cores = node.metrics.float_gauge("process_cpu_limit_cores", &[], help);
    let node = Arc::downgrade(node);
    move || {
        if let Some(node) = node.upgrade() {
            cores.set(node.env.cpu().reading().cores);
            node.update_session_metrics();
        }
    }
}

/// Updates the gauges of a node that serves SQL.
pub fn node_gauges(
    ranges: &RangeStatuses,
    engines: &Engines,
    gateway: &Arc<Gateway>,
    memory: &Account,
    metrics: &Registry,
) -> impl Fn() + Send + use<> {
    let modes = RangeMode::ALL.map(|mode| {
        let help =
            "Ranges that this node leads, or of which it has a replica while they have no leader, by mode.";
        metrics.gauge("ranges", &[("mode", mode.name())], help)
    });
    let (ranges, withheld) = (ranges.clone(), withheld(metrics));
    metrics.gauge("memory_limit_bytes", &[], "The value of --memory-bytes.").set(memory.bytes_max() as i64);
    let sampler = Sampler::new(metrics, &ranges, engines, gateway);
    let (gateway, memory) = (Arc::downgrade(gateway), memory.clone());
    let sessions = metrics.gauge("sql_connections", &[], "Open SQL connections.");
    let used =
        metrics.gauge("memory_reserved_bytes", &[], "Memory reserved by statements and write buffers.");
    move || {
        sessions.set(gateway.upgrade().map_or(0, |g| g.registry().len() as i64));
        used.set((memory.used() as i64 - withheld.get()).max(0));
        modes.iter().zip(ranges.modes()).for_each(|(gauge, count)| gauge.set(count as i64));
        sampler.sample();
    }
}
