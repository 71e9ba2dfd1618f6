//! The interface between a node and its environment, except for storage.
//!
//! Production code gets time, randomness, network, threads and tasks only from an [`Env`]. So the simulator can run a
//! whole cluster in one thread from one seed. Only [`os`] reads the real clock and the real entropy.

mod cpu;
mod net;
pub mod os;
mod socket;

use std::fmt;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use hybrid_clock::Uptime;
use parking_lot::Mutex;
use rand::rand_core::UnwrapErr;
use rand::rngs::{ChaCha12Rng, SysRng};
use rand::{RngExt as _, SeedableRng};

use crate::topology::Topology;
pub use cpu::{Cpu, CpuReading, ModelCpu};
pub use net::{Io, Listener, Net, NoNet, Stream};
pub use socket::{Keepalive, Socket};

/// Readings of a physical clock.
pub trait PhysicalClock: Send + Sync + 'static {
    /// Nanoseconds since the Unix epoch. May jump.
    fn wall(&self) -> u64;
    /// Time since some fixed point. Never goes back; may stop while the machine is suspended.
    fn monotonic(&self) -> Duration;
    /// Time since the machine was booted, including suspended time; `None` if that is unknown.
    fn uptime(&self) -> Option<Uptime> {
        None
    }
    /// How often the wall clock has made a large step forward that [`PhysicalClock::wall`] did not follow at once. The
    /// machine may have been frozen each time, so a lease from before a step has ended (CL4).
    fn steps_forward(&self) -> u32 {
        0
    }
}

/// How to run blocking work, such as engine calls that may wait for a disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Blocking {
    /// On tokio's blocking pool.
    Pool,
    /// On the calling thread: for the simulator, which has one thread. [`Lag`] says how long the work takes.
    Inline,
}

/// The simulated duration of blocking work that runs on the calling thread. Without it, such work takes no time.
pub trait Lag: Send + Sync + 'static {
    /// The duration of the work since the last call.
    fn take(&self) -> Duration;
    /// If that work has met a disk that hangs: completes when the disk answers again.
    fn take_hang(&self) -> Option<BoxFuture<'static, ()>> {
        None
    }
}

/// The environment of one node. Cheap to clone.
#[derive(Clone)]
pub struct Env {
    clock: Arc<dyn PhysicalClock>,
    rng: Rng,
    /// Only a real process has one.
    system_rng: Option<Rng>,
    blocking: Blocking,
    lag: Option<Arc<dyn Lag>>,
    net: Arc<dyn Net>,
    cpu: Arc<dyn Cpu>,
    topology: Topology,
}

impl Env {
    /// An environment of these parts, without a network, and with the model of one core.
    pub fn new(clock: Arc<dyn PhysicalClock>, seed: u64, blocking: Blocking) -> Env {
        Env {
            clock,
            rng: Rng::new(seed),
            system_rng: None,
            blocking,
            lag: None,
            net: Arc::new(NoNet),
            cpu: Arc::new(ModelCpu::new(1.0)),
            topology: Topology::default(),
        }
    }

    /// The same environment, in which blocking work on the calling thread takes as long as `lag` says.
    pub fn with_lag(self, lag: Arc<dyn Lag>) -> Env {
        Env { lag: Some(lag), ..self }
    }

    /// The same environment with this clock.
    pub fn with_clock(self, clock: Arc<dyn PhysicalClock>) -> Env {
        Env { clock, ..self }
    }

    /// The same environment with this network.
    pub fn with_net(self, net: Arc<dyn Net>) -> Env {
        Env { net, ..self }
    }

    /// The same environment with these processors.
    pub fn with_cpu(self, cpu: Arc<dyn Cpu>) -> Env {
        Env { cpu, ..self }
    }

    /// The same environment at this place.
    pub fn with_topology(self, topology: Topology) -> Env {
        Env { topology, ..self }
    }

    /// Where this node and the others are.
    pub fn topology(&self) -> &Topology {
        &self.topology
    }

    /// The processors.
    pub fn cpu(&self) -> &Arc<dyn Cpu> {
        &self.cpu
    }

    /// The network.
    pub fn net(&self) -> &Arc<dyn Net> {
        &self.net
    }

    /// The physical clock.
    pub fn clock(&self) -> &Arc<dyn PhysicalClock> {
        &self.clock
    }

    /// How blocking work is run.
    pub fn blocking(&self) -> Blocking {
        self.blocking
    }

    /// The generator for what nobody may guess: tokens, salts and keys. In a real process it is the operating system's.
    /// In the simulator it is [`Env::rng`], so that a seed still determines the run.
    pub fn secret_rng(&self) -> &Rng {
        self.system_rng.as_ref().unwrap_or(&self.rng)
    }

    /// The random number generator of this environment. Its state lies in the process, so it must not make secrets.
    pub fn rng(&self) -> &Rng {
        &self.rng
    }

    /// The same environment with a random number generator of its own, so that the numbers that one component draws do
    /// not depend on another component.
    pub fn child(&self) -> Env {
        Env { rng: self.rng.child(), ..self.clone() }
    }

    /// Runs work that may block its thread.
    ///
    /// # Panics
    /// If `work` panics.
    pub async fn run_blocking<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> T {
        let _span = crate::trace::span(crate::trace::Kind::File);
        match self.blocking {
            Blocking::Inline => {
                let out = work();
                self.catch_up().await;
                out
            }
            Blocking::Pool => match tokio::task::spawn_blocking(work).await {
                Ok(out) => out,
                Err(e) => match e.try_into_panic() {
                    Ok(panic) => std::panic::resume_unwind(panic),
                    // The runtime is shutting down and will drop this future too.
                    Err(_) => std::future::pending().await,
                },
            },
        }
    }

    /// In the simulator, sleeps for the duration of the blocking work that was just done. Otherwise does nothing.
    pub async fn catch_up(&self) {
        let Some(lag) = &self.lag else { return };
        let took = lag.take();
        if let Some(hang) = lag.take_hang() {
            hang.await;
        }
        if !took.is_zero() {
            tokio::time::sleep(took).await;
        }
    }

    /// Starts a named task. The caller owns the handle and must join or abort the task.
    pub fn spawn<T: Send + 'static>(
        &self,
        name: &'static str,
        task: impl Future<Output = T> + Send + 'static,
    ) -> tokio::task::JoinHandle<T> {
        // tokio's code for a task is compiled several times for each type of future. Behind a box, all futures with
        // the same output share it.
        let task: std::pin::Pin<Box<dyn Future<Output = T> + Send>> = Box::pin(task);
        let task = polled_as_task(task);
        let span = tracing::debug_span!("task", name);
        tokio::spawn(tracing::Instrument::instrument(task, span))
    }
}

/// The same future, whose long computations can leave their worker.
fn polled_as_task<T>(mut task: futures::future::BoxFuture<'static, T>) -> impl Future<Output = T> {
    std::future::poll_fn(move |cx| crate::long_polls::poll(|| task.as_mut().poll(cx)))
}

impl fmt::Debug for Env {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Env").field("blocking", &self.blocking).finish_non_exhaustive()
    }
}

/// A random number generator. Clones of a seeded one share one stream; children have their own.
#[derive(Clone)]
pub struct Rng(Source);

#[derive(Clone)]
enum Source {
    Seeded(Arc<Mutex<ChaCha12Rng>>),
    /// Each draw asks the operating system, so the process has no state that could leak or be copied.
    System,
    /// Each thread has a generator of its own, which the operating system seeds. So a draw takes no lock.
    PerThread,
}

impl Rng {
    /// A generator with this seed.
    pub fn new(seed: u64) -> Rng {
        Rng(Source::Seeded(Arc::new(Mutex::new(ChaCha12Rng::seed_from_u64(seed)))))
    }

    /// A new generator, seeded from this one. A generator without a seed is its own child.
    pub fn child(&self) -> Rng {
        match self.0 {
            Source::Seeded(_) => Rng::new(self.next_u64()),
            Source::System | Source::PerThread => self.clone(),
        }
    }

    /// The next 64 random bits.
    pub fn next_u64(&self) -> u64 {
        self.draw(|source| source.next_u64())
    }

    /// The next 128 random bits.
    pub fn next_u128(&self) -> u128 {
        let mut bytes = [0; 16];
        self.fill(&mut bytes);
        u128::from_le_bytes(bytes)
    }

    /// Uniform in `[0, 1)`.
    pub fn next_f64(&self) -> f64 {
        self.draw(|source| source.random())
    }

    /// Uniform in `[0, bound)`; 0 when `bound` is 0.
    pub fn below(&self, bound: u64) -> u64 {
        if bound == 0 { 0 } else { self.draw(|source| source.random_range(0..bound)) }
    }

    /// Fills the buffer with random bytes.
    pub fn fill(&self, buf: &mut [u8]) {
        self.draw(|source| source.fill_bytes(buf));
    }

    fn draw<T>(&self, from: impl FnOnce(&mut dyn rand::Rng) -> T) -> T {
        match &self.0 {
            Source::Seeded(stream) => from(&mut *stream.lock()),
            // The system's generator does not fail once it has worked, and `os::env` has used it.
            Source::System => from(&mut UnwrapErr(SysRng)),
            Source::PerThread => from(&mut rand::rng()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_seed_determines_secrets_only_outside_of_a_real_process() {
        let secret = |env: Env| env.child().secret_rng().child().next_u128();
        let real = || Env { rng: Rng::new(1), ..os::env() };
        assert_ne!(secret(real()), secret(real()));
        let simulated = || Env::new(Arc::new(os::OsClock::new()), 1, Blocking::Inline);
        assert_eq!(secret(simulated()), secret(simulated()));
    }

    #[test]
    fn threads_of_a_real_process_draw_different_numbers() {
        let env = os::env().child();
        let draw = || std::thread::scope(|scope| scope.spawn(|| env.rng().next_u128()).join().unwrap());
        assert_ne!(draw(), draw());
    }
}
