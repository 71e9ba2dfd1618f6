//! The hybrid clock of this node, with its bound in the log engine.

mod readings;
mod start_check;
mod steady;
mod steps;

use std::sync::Arc;
use std::time::Duration;

use base::Timestamp;
use base::env::Env;
use hybrid_clock::{Bound, BoundError, Clock, NearBound, Options, UpperBound, Uptime};
use replica::PendingWrites;
use storage::keys::{NodeState, node_state_key};
use storage::{Engine, Space, WriteBatch};
use tokio_util::sync::CancellationToken;

pub use readings::{ClockReading, answer};
pub use start_check::StartCheck;
pub use steady::SteadyClock;
pub use steps::watch_steps;

/// Where messages send the operator.
const RUNBOOK: &str = "docs/operate/runbooks/wrong-clock.md";

/// How the time of a node relates to the clock of its machine.
#[derive(Clone, Copy, Debug)]
pub struct ClockConfig {
    /// The node starts this far ahead of its machine. `None`: it goes on with the time of its last run or of its cluster.
    pub lead: Option<Duration>,
    /// For how long the machines must agree after a large step of their clocks, before the nodes follow it.
    pub step_wait: Duration,
}

impl Default for ClockConfig {
    fn default() -> ClockConfig {
        ClockConfig { lead: None, step_wait: Duration::from_secs(60) }
    }
}

/// The bound of the clock, under two keys of the log engine, whose writes are synced anyway. The second one holds the near
/// bound. Builds that know only the first one wait longer after a crash; the second one is void once they have written.
struct EngineBound(Arc<dyn Engine>);

/// Both records begin with their format version.
const FORMAT: u8 = 1;

impl UpperBound for EngineBound {
    fn load(&self) -> Result<Option<Bound>, BoundError> {
        let read = |state| {
            let stored = self.0.get(Space::Log, &node_state_key(state));
            stored.map_err(|e| BoundError(e.to_string()))
        };
        let Some(far) = read(NodeState::ClockBound)? else { return Ok(None) };
        let far = decode_far(&far)?;
        let near = read(NodeState::ClockNearBound)?.map(|bytes| decode_near(&bytes)).transpose()?;
        Ok(Some(Bound { far, near: near.filter(|(with, _)| *with == far).map(|(_, near)| near) }))
    }

    fn store(&self, Bound { far, near }: Bound) -> Result<(), BoundError> {
        let mut batch = WriteBatch::new();
        let value = [&[FORMAT][..], &far.to_bytes()].concat();
        batch.put(Space::Log, &node_state_key(NodeState::ClockBound), &value);
        match near {
            Some(near) => {
                batch.put(Space::Log, &node_state_key(NodeState::ClockNearBound), &encode_near(far, near));
            }
            None => batch.delete(Space::Log, &node_state_key(NodeState::ClockNearBound)),
        }
        // Also when the disk is full: reads continue, and each needs a timestamp.
        self.0.write_reserved(&batch, true).map_err(|e| BoundError(e.to_string()))
    }
}

/// The far bound on a disk.
pub fn stored_bound(log: &dyn Engine) -> Result<Timestamp, storage::Error> {
    let stored = log.get(Space::Log, &node_state_key(NodeState::ClockBound))?;
    let bound = stored.map(|bytes| decode_far(&bytes)).transpose();
    Ok(bound.map_err(|e| storage::Error::Corrupt(e.to_string()))?.unwrap_or_default())
}

fn decode_far(bytes: &[u8]) -> Result<Timestamp, BoundError> {
    let rest = versioned(bytes)?;
    Ok(Timestamp::from_bytes(rest.try_into().map_err(|_| damaged())?))
}

/// The far bound with which it was written, the near bound, the machine's start, and the nanoseconds since then.
fn encode_near(far: Timestamp, NearBound { ts, since }: NearBound) -> Vec<u8> {
    let elapsed = u64::try_from(since.elapsed.as_nanos()).unwrap_or(u64::MAX);
    let boot = since.boot.to_be_bytes();
    [&[FORMAT][..], &far.to_bytes(), &ts.to_bytes(), &boot, &elapsed.to_be_bytes()].concat()
}

fn decode_near(bytes: &[u8]) -> Result<(Timestamp, NearBound), BoundError> {
    let mut rest = versioned(bytes)?;
    let far = Timestamp::from_bytes(take(&mut rest)?);
    let ts = Timestamp::from_bytes(take(&mut rest)?);
    let boot = u128::from_be_bytes(take(&mut rest)?);
    let elapsed = Duration::from_nanos(u64::from_be_bytes(take(&mut rest)?));
    Ok((far, NearBound { ts, since: Uptime { boot, elapsed } }))
}

fn versioned(bytes: &[u8]) -> Result<&[u8], BoundError> {
    match bytes.split_first() {
        Some((&FORMAT, rest)) => Ok(rest),
        Some((other, _)) => Err(BoundError(format!("the stored bound has the unknown format {other}"))),
        None => Err(damaged()),
    }
}

fn take<const N: usize>(rest: &mut &[u8]) -> Result<[u8; N], BoundError> {
    let (taken, left) = rest.split_first_chunk().ok_or_else(damaged)?;
    *rest = left;
    Ok(*taken)
}

fn damaged() -> BoundError {
    BoundError("the stored bound is damaged".to_owned())
}

/// Opens the hybrid clock of this node, which continues from the bound on its disk, and the physical clock below it.
/// [`StartCheck`] must pass before a bound is stored.
pub fn open(
    env: &Env,
    log: Arc<dyn Engine>,
    max_offset: Duration,
    lead: Option<Duration>,
) -> Result<(Clock, Arc<SteadyClock>), hybrid_clock::Error> {
    let steady = Arc::new(SteadyClock::new(env.clock().clone(), max_offset));
    let options = Options { max_offset, ..Options::default() };
    let clock = Clock::new(steady.clone(), Arc::new(EngineBound(log)), options)?;
    if let Some(lead) = lead {
        steady.set_correction(lead.as_nanos() as i128);
    } else if let Some(expected) = clock.physical_by_uptime() {
        // CL3 also holds for a step between two runs. A step back costs nothing if the bound has passed all the same.
        steady.hold();
        let step = i128::from(clock.physical()) - i128::from(expected);
        if steady.is_large(step) && (step > 0 || clock.wait_until_safe().is_some()) {
            steady.set_correction(-step);
        }
    }
    Ok((clock, steady))
}

/// Stores the clock's next bound well before the present one is reached, until `stop`. Tasks that need a timestamp do not
/// wait for the disk.
pub async fn keep_bound(env: Env, clock: Clock, writes: PendingWrites, stop: CancellationToken) {
    let keeping = async {
        loop {
            while let Some(extension) = clock.extension() {
                let write = writes.begin();
                let stored = clock.extended(env.run_blocking(move || extension.store()).await);
                write.end(stored.is_ok());
                if let Err(error) = stored {
                    tracing::error!(%error, "the clock's bound cannot be written");
                    break;
                }
            }
            tokio::select! {
                () = clock.needs_extension() => {}
                () = tokio::time::sleep(clock.extend_interval()) => {}
            }
        }
    };
    stop.run_until_cancelled(keeping).await;
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU64, Ordering};

    use base::env::{Blocking, PhysicalClock};
    use storage::{Error, MemEngine};

    use super::*;

    #[derive(Default)]
    struct Wall(AtomicU64);

    impl PhysicalClock for Wall {
        fn wall(&self) -> u64 {
            self.0.load(Ordering::SeqCst)
        }

        fn monotonic(&self) -> Duration {
            Duration::from_nanos(self.wall())
        }
    }

    #[test]
    fn t12_a_full_disk_does_not_stop_the_clock() {
        let wall = Arc::new(Wall::default());
        wall.0.store(1_000_000_000, Ordering::SeqCst);
        let env = Env::new(wall.clone(), 1, Blocking::Inline);
        let engine = MemEngine::new();
        let (clock, _) = open(&env, Arc::new(engine.clone()), Duration::from_millis(250), None).unwrap();
        clock.extend().unwrap();
        clock.now().unwrap();
        engine.set_capacity(Some(0));
        let mut batch = WriteBatch::new();
        batch.put(Space::Log, b"k", b"v");
        assert_eq!(engine.write(&batch), Err(Error::DiskFull));
        // Far beyond the bound that was written while there was space.
        wall.0.store(60_000_000_000, Ordering::SeqCst);
        clock.extend().unwrap();
        let now = clock.now().unwrap();
        engine.crash();
        let (again, _) = open(&env, Arc::new(engine), Duration::from_millis(250), None).unwrap();
        assert!(again.wait_until_safe().is_some(), "the bound is on disk");
        again.extend().unwrap();
        assert!(again.now().unwrap() > now);
    }

    #[test]
    fn both_bounds_are_found_again_and_an_older_build_voids_the_near_one() {
        let engine = MemEngine::new();
        let bound = EngineBound(Arc::new(engine.clone()));
        assert_eq!(bound.load(), Ok(None));
        let far = Timestamp::new(20, 1);
        let since = Uptime { boot: 7 << 100, elapsed: Duration::from_nanos(5) };
        let near = NearBound { ts: Timestamp::new(11, 3), since };
        bound.store(Bound { far, near: Some(near) }).unwrap();
        assert_eq!(bound.load(), Ok(Some(Bound { far, near: Some(near) })));
        // 0773b84 writes this record alone.
        let mut batch = WriteBatch::new();
        let later = [&[FORMAT][..], &Timestamp::new(30, 0).to_bytes()].concat();
        batch.put(Space::Log, &node_state_key(NodeState::ClockBound), &later);
        engine.write_synced(&batch).unwrap();
        assert_eq!(bound.load(), Ok(Some(Bound::fixed(Timestamp::new(30, 0)))));
        bound.store(Bound::fixed(far)).unwrap();
        assert_eq!(bound.load(), Ok(Some(Bound::fixed(far))));
    }

    #[test]
    fn a_damaged_bound_is_refused() {
        let engine = MemEngine::new();
        let bound = EngineBound(Arc::new(engine.clone()));
        let since = Uptime { boot: 1, elapsed: Duration::ZERO };
        bound
            .store(Bound { far: Timestamp::MAX, near: Some(NearBound { ts: Timestamp::ZERO, since }) })
            .unwrap();
        for state in [NodeState::ClockNearBound, NodeState::ClockBound] {
            let key = node_state_key(state);
            let whole = engine.get(Space::Log, &key).unwrap().unwrap();
            for damaged in [&[][..], &[9], &whole[..whole.len() - 1]] {
                let mut batch = WriteBatch::new();
                batch.put(Space::Log, &key, damaged);
                engine.write_synced(&batch).unwrap();
                assert!(bound.load().is_err(), "{state:?} {damaged:?}");
            }
        }
    }
}
