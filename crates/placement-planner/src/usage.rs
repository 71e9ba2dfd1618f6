//! [`UsageMeter`]: how busy this node is, and how much it gets done.

use std::collections::VecDeque;
use std::time::Duration;

use base::env::CpuReading;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

base::threshold! {
    /// Placement measures the CPU time and the commits of a node over at least this time.
    pub(crate) WINDOW: Duration = Duration::from_secs(4), Time "placement.window",
        drawn Duration::from_millis(500)..=Duration::from_secs(2);
    /// A node that uses so many percent of its CPU capacity sheds work.
    FULL_PERCENT: u32 = 80, Count "placement.full_percent";
}

/// The work of a node in the last seconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Usage {
    /// Its capacity, in cores. 0 if it is not known.
    pub cores: f64,
    /// What its process uses, in cores.
    pub used: f64,
    /// The share of its capacity that is taken, also by other processes. Nodes that share their cores have the same.
    pub utilization: f64,
    /// The transactions per second that its sessions commit, with those that only read.
    pub commits: f64,
}

impl Usage {
    /// Whether the node should shed work.
    pub fn is_full(&self) -> bool {
        self.utilization * 100.0 >= f64::from(FULL_PERCENT.get())
    }
}

/// Turns totals into rates.
#[derive(Default)]
pub struct UsageMeter {
    /// The totals of CPU time and commits. Only the first is older than the window.
    readings: VecDeque<(Instant, CpuReading, u64)>,
    last: Usage,
}

impl UsageMeter {
    /// Takes the totals at `now`.
    pub fn update(&mut self, now: Instant, cpu: CpuReading, commits: u64) {
        self.readings.push_back((now, cpu, commits));
        while self.readings.get(1).is_some_and(|(at, _, _)| now - *at >= WINDOW.get()) {
            self.readings.pop_front();
        }
        let (since, cpu_before, commits_before) = self.readings[0];
        let seconds = (now - since).as_secs_f64().max(0.001);
        let used = cpu.used.saturating_sub(cpu_before.used).as_secs_f64() / seconds;
        let taken = cpu.taken.saturating_sub(cpu_before.taken).as_secs_f64() / seconds;
        self.last = Usage {
            cores: cpu.cores,
            used,
            utilization: (used / cpu.cores).max(taken.min(1.0)),
            commits: commits.saturating_sub(commits_before) as f64 / seconds,
        };
    }

    /// The usage at the last update.
    pub fn last(&self) -> Usage {
        self.last
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_is_full_by_its_own_work_or_by_that_of_its_neighbours() {
        let (mut meter, start) = (UsageMeter::default(), Instant::now());
        let mut at = |seconds, used, taken, commits| {
            let [passed, used, taken] = [seconds, used, taken].map(Duration::from_secs);
            meter.update(start + passed, CpuReading { cores: 0.25, used, taken }, commits);
            (meter.last().utilization, meter.last().commits)
        };
        assert_eq!(at(0, 100, 100, 1_000), (0.0, 0.0));
        assert_eq!(at(8, 102, 100, 1_080), (1.0, 10.0));
        assert_eq!(at(16, 103, 100, 1_120), (0.5, 5.0));
        assert_eq!(at(24, 103, 106, 1_120), (0.75, 0.0));
    }
}
