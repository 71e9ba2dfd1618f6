//! [`Sampler`]: the metrics that are read from the parts of a node at each scrape, so that they cost nothing between scrapes.

use std::time::Duration;

use base::metrics::Registry;
use gateway::Gateway;
use storage::{EngineStats, Engines};

use crate::peers::range_status::RangeStatuses;
use crate::peers::regions;
use crate::placement::range_log::Action;

/// Reads metrics from the parts of a node at each scrape.
pub struct Sampler {
    metrics: Registry,
    ranges: RangeStatuses,
    engines: Engines,
}

impl Sampler {
    /// Also sets the metrics that never change.
    pub fn new(metrics: &Registry, ranges: &RangeStatuses, engines: &Engines, gateway: &Gateway) -> Sampler {
        let sampler = Sampler { metrics: metrics.clone(), ranges: ranges.clone(), engines: engines.clone() };
        let version = [("version", env!("CARGO_PKG_VERSION"))];
        sampler.gauge("build_info", &version, "Always 1. The label has the version of the binary.", 1);
        sampler.gauge("node_id", &[], "The id of this node.", ranges.store.node().0);
        let connections = gateway.connections_max() as u64;
        sampler.gauge(
            "sql_connections_limit",
            &[],
            "--max-connections, or fewer if open files limit them.",
            connections,
        );
        sampler
    }

    /// Brings the metrics up to date.
    pub fn sample(&self) {
        let data = self.engines.data.stats();
        self.engine("data", &data);
        self.engine("log", &self.engines.log.stats());
        for (name, engine) in [("data", &self.engines.data), ("log", &self.engines.log)] {
            let help = "How far compactions are behind: writes are delayed above 0.5, and stall at 1.";
            let backlog = f64::from(engine.backlog_percent()) / 100.0;
            self.metrics.float_gauge("storage_backlog_ratio", &[("engine", name)], help).set(backlog);
        }
        let help = "Size of the file system of the data directory.";
        self.gauge("storage_volume_size_bytes", &[], help, data.volume_bytes);
        let help = "Free space on the file system of the data directory.";
        self.gauge("storage_volume_free_bytes", &[], help, data.volume_free_bytes);
        self.ranges();
        self.placement();
        self.regions();
        let help = "Violations of internal invariants that this node has detected.";
        self.counter("invariant_violations_total", &[], help, base::invariant::violations());
        let traffic = self.ranges.peers.network().traffic();
        self.counter("rpc_sent_bytes_total", &[], "Bytes sent to other nodes.", traffic.sent_bytes.get());
        let help = "Bytes sent on the connections for bulk data, before compression.";
        self.counter("rpc_bulk_bytes_total", &[], help, traffic.bulk_bytes.get());
        let help = "Bytes received from other nodes.";
        self.counter("rpc_received_bytes_total", &[], help, traffic.received_bytes.get());
        let help = "Calls that this node has passed on between two nodes without a connection.";
        self.counter("rpc_relayed_calls_total", &[], help, traffic.relayed_calls.get());
    }

    fn engine(&self, name: &str, stats: &EngineStats) {
        let engine = [("engine", name)];
        let gauge = |name, help, value| self.gauge(name, &engine, help, value);
        gauge("storage_disk_bytes", "Bytes of SST files.", stats.disk_bytes);
        gauge(
            "storage_block_cache_bytes",
            "Bytes in the block cache, which the engines share.",
            stats.block_cache_bytes,
        );
        gauge(
            "storage_memtable_bytes",
            "Bytes of writes that are not in SST files yet.",
            stats.memtable_bytes,
        );
        gauge(
            "storage_compaction_pending_bytes",
            "Estimated bytes that compactions must rewrite.",
            stats.pending_compaction_bytes,
        );
        gauge("storage_write_stalled", "1 while the engine delays or stops writes.", stats.is_stalled.into());
        self.counter("storage_writes_total", &engine, "Batches written.", stats.writes);
        self.counter("storage_syncs_total", &engine, "Syncs.", stats.syncs);
    }

    /// Sums and maxima only: a label for each range would make thousands of series.
    fn ranges(&self) {
        let store = &self.ranges.store;
        let led = store.led_ranges().unwrap_or_default();
        let sizes: Vec<u64> = led.iter().filter_map(|range| store.size(range.id).ok()).collect();
        let help = "Estimated size on disk of the ranges that this node leads.";
        self.gauge("range_leaseholder_bytes", &[], help, sizes.iter().sum());
        let help = "Estimated size on disk of the largest range that this node leads.";
        self.gauge("range_largest_bytes", &[], help, sizes.into_iter().max().unwrap_or(0));
        let busiest = store.active_loads().iter().map(|(_, load)| load.requests).fold(0.0, f64::max);
        let help = "Requests per second of the busiest range that this node leads.";
        self.metrics.float_gauge("range_busiest_request_rate", &[], help).set(busiest);
        let help = "Replicas on this node that wait to be rebuilt.";
        self.gauge("range_replicas_quarantined", &[], help, store.quarantined().len() as u64);
    }

    fn regions(&self) {
        let (store, network) = (&self.ranges.store, self.ranges.peers.network());
        let help = "The most committed entries that another replica of a range led by this node lacks.";
        self.gauge("range_replica_lag_entries", &[], help, store.follower_lag());
        let help = "Age of the oldest closed timestamp among this node's followers of awake ranges.";
        self.metrics
            .float_gauge("range_follower_staleness_seconds", &[], help)
            .set(store.staleness().as_secs_f64());
        let all = regions::nodes(network);
        let lost = all.values().filter(|nodes| !nodes.iter().any(|node| network.is_live(*node))).count();
        self.gauge("regions_unreachable", &[], "Regions of which this node reaches no node.", lost as u64);
        let here = network.topology().region().map(|region| (region.to_owned(), Duration::ZERO));
        for (region, round_trip) in regions::distances(network).into_iter().chain(here) {
            let help = "The last measured round trip to a region; 0 for this node's own.";
            self.metrics
                .float_gauge("region_round_trip_seconds", &[("to", region.as_str())], help)
                .set(round_trip.as_secs_f64());
        }
    }

    fn placement(&self) {
        let usage = self.ranges.overview.reporter().usage();
        let help = "Cores that this node may use.";
        self.metrics.float_gauge("placement_cpu_capacity_cores", &[], help).set(usage.cores);
        let help = "Share of this node's CPU capacity that is taken, as last reported to the planner.";
        self.metrics.float_gauge("placement_cpu_utilization_ratio", &[], help).set(usage.utilization);
        for (action, name) in Action::ALL {
            let counts = self.ranges.overview.log().counts(action);
            for (result, count) in ["done", "failed"].into_iter().zip(counts) {
                let labels = [("action", name), ("result", result)];
                self.counter(
                    "placement_actions_total",
                    &labels,
                    "Changes of ranges that this node decided on.",
                    count,
                );
            }
        }
    }

    fn gauge(&self, name: &'static str, labels: &[(&str, &str)], help: &'static str, value: u64) {
        self.metrics.gauge(name, labels, help).set(i64::try_from(value).unwrap_or(i64::MAX));
    }

    fn counter(&self, name: &'static str, labels: &[(&str, &str)], help: &'static str, total: u64) {
        self.metrics.counter(name, labels, help).raise_to(total);
    }
}
