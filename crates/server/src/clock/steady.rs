//! [`SteadyClock`]: the time of this node. It is the machine's wall clock without its large steps (CL3).
//!
//! ```text
//!   machine:     ── 10:00:00 ──╮ 11:00:01 ── 11:00:04 ╭── 10:00:05 ──►
//!   correction:        0       ╰──────── -1 h ────────╯       0
//!   node:        ── 10:00:00 ─── 10:00:01 ── 10:00:04 ─── 10:00:05 ──►
//! ```
//!
//! Timestamps can never go back (T12), so a step forward cannot be undone once a bound or a row has been stored. A step
//! shows as a change of the difference between the wall clock and the uptime. The uptime counts while the machine is
//! suspended, so a suspension is no step. Where the uptime is unknown, the node has the machine's time.
//!
//! T12 and the comparison of clocks in `rpc` apply to the time of the node, whatever the correction is.
//! [`super::steps`] decides when the node follows a step.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU32, Ordering};
use std::time::Duration;

use base::env::PhysicalClock;
use hybrid_clock::{Offset, PhysicalTime, Uptime};
use parking_lot::RwLock;

use super::readings::ClockReading;
use crate::planted::{self, Bug};

/// The node follows steps up to this size, plus twice `--max-offset`, at once. If one was wrong, it costs seconds.
const SMALL_STEP: Duration = Duration::from_secs(5);
/// After a step back the cluster serves nothing until the clock has passed its old timestamps. So it follows no
/// larger one.
const STEP_BACK_MAX: Duration = Duration::from_secs(60);
/// Two clocks cannot be read at the same moment. A difference below this is no step.
const JITTER: Duration = Duration::from_millis(1);
/// How often the clocks are read until the thread was not interrupted between them.
const READ_ATTEMPTS: usize = 10;
/// After this node has followed a step, the others have so long to do the same.
const OTHERS_FOLLOW_WITHIN: Duration = Duration::from_secs(10);
/// In place of a boot time: readers must lock the state.
const NEEDS_LOCK: i64 = i64::MIN;

/// The time of this node.
pub struct SteadyClock {
    machine: Arc<dyn PhysicalClock>,
    small_step: Duration,
    /// The length of a leader's lease.
    lease: Duration,
    state: RwLock<State>,
    /// [`State::boot_time`] while the correction is zero, otherwise [`NEEDS_LOCK`]. Each writer of the state sets it last,
    /// under the lock. So a reader gets what it would have got from the lock just before or just after that writer, and
    /// one that sees the boot time after a step also sees the step in `steps_forward` (CL4).
    uncorrected_boot_time: AtomicI64,
    /// The number of large steps forward that the node has not followed at once.
    steps_forward: AtomicU32,
}

#[derive(Clone, Copy, Default)]
struct State {
    /// The machine's wall clock minus its uptime, in nanoseconds. `None` until [`SteadyClock::hold`].
    boot_time: Option<i128>,
    /// The time of the node minus that of the machine, in nanoseconds.
    correction: i128,
    /// The last correction that was given up, and when by the machine's monotonic clock.
    followed: Option<(i128, Duration)>,
}

impl SteadyClock {
    /// A clock that follows each step until [`SteadyClock::hold`]: a time that was never checked is not worth keeping.
    pub fn new(machine: Arc<dyn PhysicalClock>, max_offset: Duration) -> SteadyClock {
        SteadyClock {
            machine,
            small_step: SMALL_STEP + max_offset * 2,
            lease: replica::Config::default().lease,
            state: RwLock::default(),
            uncorrected_boot_time: AtomicI64::new(NEEDS_LOCK),
            steps_forward: AtomicU32::new(0),
        }
    }

    /// The clock of the machine.
    pub fn machine(&self) -> &Arc<dyn PhysicalClock> {
        &self.machine
    }

    /// How far the node is ahead of its machine, in nanoseconds.
    pub fn correction(&self) -> i128 {
        self.read().1
    }

    /// Both times, for another node.
    pub(super) fn reading(&self) -> ClockReading {
        let (machine, correction) = self.read();
        ClockReading { node: corrected(machine, correction), machine, is_held: self.is_held() }
    }

    /// From now on, large steps of the machine's clock do not change the time of the node.
    pub(super) fn hold(&self) {
        let mut state = self.state.write();
        if state.boot_time.is_none() && !planted::on(Bug::FollowClockStep) {
            state.boot_time = self.read_machine().1;
            self.publish(&state);
        }
    }

    pub(super) fn is_held(&self) -> bool {
        self.state.read().boot_time.is_some()
    }

    /// Sets the time of a node that starts.
    pub(super) fn set_correction(&self, correction: i128) {
        let mut state = self.state.write();
        state.correction = correction;
        self.publish(&state);
    }

    /// Whether the node does not follow a step of so many nanoseconds at once.
    pub(super) fn is_large(&self, step: i128) -> bool {
        step.unsigned_abs() > self.small_step.as_nanos()
    }

    /// Whether the measured offset is `ahead` nanoseconds, give or take much less than a large step.
    pub(super) fn agrees(&self, offset: Offset, ahead: i128) -> bool {
        offset.distance_from(ahead) <= self.small_step / 2
    }

    /// Whether a running node can give up this correction.
    pub(super) fn can_follow(correction: i128) -> bool {
        correction != 0 && correction <= STEP_BACK_MAX.as_nanos() as i128
    }

    /// Takes the time of the machine, unless its clock was set again since the node had this correction.
    pub(super) fn follow(&self, correction: i128) {
        let mut state = self.state.write();
        if state.correction == correction && SteadyClock::can_follow(correction) {
            state.correction = 0;
            state.followed = Some((correction, self.machine.monotonic()));
            self.publish(&state);
        }
    }

    /// The machine's wall clock, and the correction for it.
    fn read(&self) -> (u64, i128) {
        let state = match self.uncorrected_boot_time.load(Ordering::SeqCst) {
            NEEDS_LOCK => *self.state.read(),
            nanos => State { boot_time: Some(i128::from(nanos)), ..State::default() },
        };
        let wall = self.machine.wall();
        let Some(before) = state.boot_time else { return (wall, state.correction) };
        match self.machine.uptime() {
            Some(uptime) if boot_time(wall, uptime).abs_diff(before) > JITTER.as_nanos() => {
                self.read_after_step()
            }
            _ => (wall, state.correction),
        }
    }

    /// Ends each change of the state.
    fn publish(&self, state: &State) {
        let uncorrected = state.boot_time.filter(|_| state.correction == 0);
        let nanos = uncorrected.and_then(|nanos| i64::try_from(nanos).ok());
        self.uncorrected_boot_time.store(nanos.unwrap_or(NEEDS_LOCK), Ordering::SeqCst);
    }

    #[cold]
    fn read_after_step(&self) -> (u64, i128) {
        let mut state = self.state.write();
        let (wall, now) = self.read_machine();
        let Some((now, before)) = now.zip(state.boot_time) else { return (wall, state.correction) };
        state.boot_time = Some(now);
        let step = now - before;
        if self.is_large(step) {
            let correction = state.correction - step;
            // A clock that is repaired does not return to exactly the old time.
            state.correction = if self.is_large(correction) { correction } else { 0 };
            if step > 0 && !planted::on(Bug::LeaseSurvivesClockStep) {
                self.steps_forward.fetch_add(1, Ordering::SeqCst);
            }
        }
        self.publish(&state);
        (wall, state.correction)
    }

    /// The machine's wall clock, and its difference from the uptime. A pause of the thread must not look like a step.
    fn read_machine(&self) -> (u64, Option<i128>) {
        let mut attempts = 1;
        loop {
            let before = self.machine.uptime();
            let wall = self.machine.wall();
            let Some((before, after)) = before.zip(self.machine.uptime()) else { return (wall, None) };
            if after.elapsed.saturating_sub(before.elapsed) <= JITTER / 2 || attempts == READ_ATTEMPTS {
                return (wall, Some(boot_time(wall, after)));
            }
            attempts += 1;
        }
    }
}

impl PhysicalClock for SteadyClock {
    fn wall(&self) -> u64 {
        let (machine, correction) = self.read();
        corrected(machine, correction)
    }

    /// CL4: a step forward may be right, because a hypervisor can stop a machine together with its uptime. Other nodes
    /// may lead its ranges by now. So each such step lets the time of a lease pass.
    fn monotonic(&self) -> Duration {
        self.machine.monotonic() + self.lease * self.steps_forward()
    }

    fn uptime(&self) -> Option<Uptime> {
        self.machine.uptime()
    }

    fn steps_forward(&self) -> u32 {
        self.steps_forward.load(Ordering::SeqCst)
    }
}

impl PhysicalTime for SteadyClock {
    fn nanos(&self) -> u64 {
        self.wall()
    }

    fn uptime(&self) -> Option<Uptime> {
        self.machine.uptime()
    }

    fn explains(&self, other: Offset) -> bool {
        // A round trip across a step fits the times before and after it, and so proves neither.
        let is_at = |ahead: i128| {
            self.agrees(other, ahead) && other.distance_from(0).as_nanos() > ahead.unsigned_abs() / 2
        };
        let correction = self.correction();
        if SteadyClock::can_follow(correction) && is_at(-correction) {
            // The other node has this machine's time already: it has followed the same step, or this machine stood still.
            self.follow(correction);
            return true;
        }
        let followed = self.state.read().followed;
        followed.is_some_and(|(old, at)| is_at(old) && self.machine.monotonic() < at + OTHERS_FOLLOW_WITHIN)
    }
}

fn boot_time(wall: u64, uptime: Uptime) -> i128 {
    i128::from(wall) - uptime.elapsed.as_nanos() as i128
}

fn corrected(machine: u64, correction: i128) -> u64 {
    u64::try_from((i128::from(machine) + correction).max(0)).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicI64;

    use super::*;

    const SECOND: i64 = 1_000_000_000;
    const START: i64 = 1_000_000;
    const DAY: i64 = 86_400;

    /// Both fields are seconds.
    #[derive(Default)]
    struct Machine {
        ahead: AtomicI64,
        elapsed: AtomicI64,
    }

    impl PhysicalClock for Machine {
        fn wall(&self) -> u64 {
            ((START + self.elapsed.load(Ordering::SeqCst) + self.ahead.load(Ordering::SeqCst)) * SECOND)
                as u64
        }

        fn monotonic(&self) -> Duration {
            Duration::from_secs(self.elapsed.load(Ordering::SeqCst) as u64)
        }

        fn uptime(&self) -> Option<Uptime> {
            Some(Uptime { boot: 1, elapsed: self.monotonic() })
        }
    }

    /// A running node, after a step of its machine's clock.
    fn stepped(seconds: i64) -> (Arc<Machine>, SteadyClock) {
        let machine = Arc::new(Machine::default());
        let clock = SteadyClock::new(machine.clone(), Duration::from_millis(250));
        clock.hold();
        machine.ahead.store(seconds, Ordering::SeqCst);
        (machine, clock)
    }

    fn shown(clock: &SteadyClock) -> i64 {
        clock.wall() as i64 / SECOND - START
    }

    fn between(min: i64, max: i64) -> Offset {
        Offset { min: (min * SECOND).into(), max: (max * SECOND).into() }
    }

    #[test]
    fn cl3_a_large_step_and_its_repair_do_not_change_the_time() {
        for step in [DAY, -DAY] {
            let (machine, clock) = stepped(step);
            assert_eq!(shown(&clock), 0);
            machine.elapsed.store(3, Ordering::SeqCst);
            assert_eq!(shown(&clock), 3);
            machine.ahead.store(1, Ordering::SeqCst);
            assert_eq!((shown(&clock), clock.correction()), (4, 0));
        }
    }

    #[test]
    fn a_small_step_and_a_suspension_change_the_time() {
        let (machine, clock) = stepped(2);
        assert_eq!(shown(&clock), 2);
        machine.elapsed.store(DAY, Ordering::SeqCst);
        assert_eq!(shown(&clock), DAY + 2);
    }

    #[test]
    fn cl4_a_step_forward_ends_all_leases() {
        let (_, clock) = stepped(DAY);
        assert_eq!(shown(&clock), 0);
        assert_eq!(clock.monotonic(), replica::Config::default().lease);
        assert_eq!(clock.steps_forward(), 1);
    }

    #[test]
    fn a_node_follows_another_that_has_the_time_of_its_machine() {
        let (machine, clock) = stepped(DAY);
        for other in [between(0, 0), between(0, DAY), between(2 * DAY, 2 * DAY)] {
            assert!(!clock.explains(other));
            assert_eq!(shown(&clock), 0);
        }
        assert!(clock.explains(between(DAY, DAY)));
        assert_eq!(shown(&clock), DAY);
        assert!(clock.explains(between(-DAY, -DAY)), "a third node is about to follow");
        machine.elapsed.store(11, Ordering::SeqCst);
        assert!(!clock.explains(between(-DAY, -DAY)));
    }

    #[test]
    fn only_a_short_step_back_is_followed() {
        for (step, expected) in [(-30, -30), (-DAY, 0)] {
            let (_, clock) = stepped(step);
            clock.follow(clock.correction());
            assert_eq!(shown(&clock), expected);
        }
    }

    #[test]
    fn cl4_each_thread_that_reads_after_a_step_finds_the_leases_ended() {
        let (_, clock) = stepped(DAY);
        std::thread::scope(|scope| {
            for _ in 0..4 {
                scope.spawn(|| assert_eq!((shown(&clock), clock.monotonic()), (0, clock.lease)));
            }
        });
    }
}
