//! [`Cpu`]: how much CPU time a node has and uses. The binary asks the operating system; [`ModelCpu`] adds up fixed
//! costs, so that a seed of the simulator still determines its run.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// The processors of a node.
pub trait Cpu: Send + Sync + 'static {
    /// The CPU time of the calling thread so far.
    fn thread_time(&self) -> Duration;
    /// The capacity now, and the totals so far.
    fn reading(&self) -> CpuReading;
    /// Tells a model what a piece of work costs. A real processor counts by itself.
    fn charge(&self, _modelled: Duration) {}
}

/// The difference of two readings says how busy a node was.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct CpuReading {
    /// How many cores the node may use. A quota can be a fraction.
    pub cores: f64,
    /// The CPU time of the process.
    pub used: Duration,
    /// How long these cores were taken, by this process or by others that share them.
    pub taken: Duration,
}

/// Processors that count what is charged to them. They slow nothing down, so their use can exceed their capacity.
#[derive(Debug)]
pub struct ModelCpu {
    cores: f64,
    used_ns: AtomicU64,
}

impl ModelCpu {
    /// So many cores, unused so far.
    pub fn new(cores: f64) -> ModelCpu {
        ModelCpu { cores, used_ns: AtomicU64::new(0) }
    }
}

impl Cpu for ModelCpu {
    fn thread_time(&self) -> Duration {
        Duration::from_nanos(self.used_ns.load(Ordering::Relaxed))
    }

    fn reading(&self) -> CpuReading {
        CpuReading { cores: self.cores, used: self.thread_time(), taken: Duration::ZERO }
    }

    fn charge(&self, modelled: Duration) {
        self.used_ns.fetch_add(modelled.as_nanos() as u64, Ordering::Relaxed);
    }
}
