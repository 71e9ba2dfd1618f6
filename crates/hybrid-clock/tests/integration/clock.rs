//! The clock's promises, over physical clocks that jump and processes that die.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Wake};
use std::time::Duration;

use hybrid_clock::{
    Bound, BoundError, Clock, Error, MemoryBound, Options, PhysicalTime, Timestamp, UpperBound, Uptime,
};
use proptest::prelude::*;

/// A machine: its clocks, and what lies on its disk.
#[derive(Default)]
struct World {
    clocks: Arc<Clocks>,
    bound: Arc<Counted>,
}

#[derive(Default)]
struct Clocks {
    physical: AtomicU64,
    boot: AtomicU64,
    elapsed: AtomicU64,
    /// As on a system that does not say how long it has been running.
    without_uptime: AtomicBool,
}

impl PhysicalTime for Clocks {
    fn nanos(&self) -> u64 {
        self.physical.load(Ordering::SeqCst)
    }

    fn uptime(&self) -> Option<Uptime> {
        let elapsed = Duration::from_nanos(self.elapsed.load(Ordering::SeqCst));
        let known = !self.without_uptime.load(Ordering::SeqCst);
        known.then(|| Uptime { boot: self.boot.load(Ordering::SeqCst).into(), elapsed })
    }
}

/// A bound that counts writes and can fail.
#[derive(Default)]
struct Counted {
    inner: MemoryBound,
    stores: AtomicU64,
    broken: AtomicBool,
}

impl UpperBound for Counted {
    fn load(&self) -> Result<Option<Bound>, BoundError> {
        self.inner.load()
    }

    fn store(&self, bound: Bound) -> Result<(), BoundError> {
        if self.broken.load(Ordering::SeqCst) {
            return Err(BoundError("disk is gone".into()));
        }
        self.stores.fetch_add(1, Ordering::SeqCst);
        self.inner.store(bound)
    }
}

const MS: u64 = 1_000_000;
const SECOND: u64 = 1000 * MS;
/// How far the near bound lies ahead: the greatest offset and a margin.
const NEAR: u64 = 550 * MS;

impl World {
    fn at(seconds: u64) -> World {
        let world = World::default();
        world.set(seconds * SECOND);
        world
    }

    /// A run of the node. Its first bound is on disk.
    fn start(&self) -> Clock {
        let clock = self.open();
        clock.extend().unwrap();
        clock
    }

    fn open(&self) -> Clock {
        Clock::new(self.clocks.clone(), self.bound.clone(), Options::default()).unwrap()
    }

    fn physical(&self) -> u64 {
        self.clocks.nanos()
    }

    /// An operator sets the clock.
    fn set(&self, physical: u64) {
        self.clocks.physical.store(physical, Ordering::SeqCst);
    }

    fn pass(&self, nanos: u64) {
        self.clocks.physical.fetch_add(nanos, Ordering::SeqCst);
        self.clocks.elapsed.fetch_add(nanos, Ordering::SeqCst);
    }

    fn reboot(&self) {
        self.clocks.boot.fetch_add(1, Ordering::SeqCst);
        self.clocks.elapsed.store(0, Ordering::SeqCst);
    }

    /// What a run that starts now would take for given out.
    fn bound(&self) -> Timestamp {
        self.bound.load().unwrap().map_or(Timestamp::ZERO, |bound| bound.at(self.clocks.uptime()))
    }
}

#[test]
fn follows_physical_time_and_counts_when_it_stands_still() {
    let world = World::at(100);
    let clock = world.start();
    assert_eq!(clock.now(), Ok(Timestamp::new(100 * SECOND, 0)));
    assert_eq!(clock.now(), Ok(Timestamp::new(100 * SECOND, 1)));
    world.pass(5);
    assert_eq!(clock.now(), Ok(Timestamp::new(100 * SECOND + 5, 0)));
    world.set(50 * SECOND);
    assert_eq!(clock.now(), Ok(Timestamp::new(100 * SECOND + 5, 1)));
}

#[test]
fn learns_from_messages_within_the_offset() {
    let world = World::at(100);
    let clock = world.start();
    let ahead = Timestamp::new(100 * SECOND + 250 * MS, 7);
    assert_eq!(clock.update(ahead), Ok(()));
    assert_eq!(clock.now(), Ok(ahead.next()));
    assert_eq!(clock.update(Timestamp::new(1, 0)), Ok(()));
    assert_eq!(clock.now(), Ok(ahead.next().next()));
}

#[test]
fn t12_refuses_a_message_from_too_far_ahead() {
    let world = World::at(100);
    let clock = world.start();
    let before = clock.now().unwrap();
    let remote = Timestamp::new(100 * SECOND + 250 * MS + 1, 0);
    let error = clock.update(remote).unwrap_err();
    assert!(matches!(error, Error::TooFarAhead { .. }));
    assert_eq!(error.to_string(), "remote clock is 251 ms ahead of this node's; at most 250 ms are allowed");
    assert_eq!(clock.now(), Ok(before.next()), "its content was not used");
    assert!(clock.update(Timestamp::MAX).is_err());
}

#[test]
fn t12_what_was_heard_outlives_a_crash() {
    let world = World::at(100);
    let clock = world.start();
    let heard = Timestamp::new(100 * SECOND + 250 * MS, 3);
    clock.update(heard).unwrap();
    assert!(world.bound() >= heard, "a read was perhaps served there");
    drop(clock); // A crash, and the physical clock is set back.

    world.set(99 * SECOND);
    let clock = world.start();
    assert!(clock.wait_until_safe().is_some());
    assert!(clock.now().unwrap() > heard);
}

#[test]
fn t12_what_is_not_on_disk_is_not_used() {
    let world = World::at(100);
    let clock = world.start();
    let before = clock.now().unwrap();
    world.bound.broken.store(true, Ordering::SeqCst);
    world.set(100 * SECOND + 400 * MS);
    let beyond = Timestamp::new(100 * SECOND + NEAR + 1, 0);
    assert_eq!(clock.update(beyond), Err(Error::Behind));
    assert!(clock.last() < beyond && clock.last() >= before);
    assert!(clock.extend().is_err());
    assert_eq!(clock.update(beyond), Err(Error::Bound(BoundError("disk is gone".into()))));
    world.bound.broken.store(false, Ordering::SeqCst);
    assert_eq!(clock.extend(), Ok(true));
    assert_eq!(clock.update(beyond), Ok(()));
}

#[test]
fn t12_waits_after_a_crash_until_physical_time_has_passed_the_near_bound() {
    let world = World::at(100);
    let clock = world.start();
    assert_eq!(clock.wait_until_safe(), None, "a first start waits for nothing");
    clock.now().unwrap();
    drop(clock); // A crash: nothing is written.

    world.pass(SECOND);
    let clock = world.start();
    assert_eq!(clock.wait_until_safe(), Some(Duration::from_nanos(NEAR + 1)));
    world.pass(NEAR);
    assert_eq!(clock.wait_until_safe(), Some(Duration::from_nanos(1)));
    world.pass(1);
    assert_eq!(clock.wait_until_safe(), None);
}

#[test]
fn t12_after_a_restart_of_the_machine_the_far_bound_counts() {
    let world = World::at(100);
    world.start().now().unwrap();
    world.reboot();
    let clock = world.start();
    assert_eq!(clock.wait_until_safe(), Some(Duration::from_nanos(10 * SECOND + 1)));
    assert!(clock.now().unwrap() > Timestamp::new(110 * SECOND, 0));
}

#[test]
fn t12_without_an_uptime_a_crash_costs_a_second() {
    let world = World::at(100);
    world.clocks.without_uptime.store(true, Ordering::SeqCst);
    world.start().now().unwrap();
    assert_eq!(world.open().wait_until_safe(), Some(Duration::from_nanos(SECOND + 1)));
}

#[test]
fn t12_a_clean_stop_lets_the_next_start_go_on_at_once() {
    let world = World::at(100);
    let clock = world.start();
    let last = clock.now().unwrap();
    // It is under way while the node stops.
    world.pass(7 * SECOND);
    let late = clock.extension().unwrap();
    assert_eq!(clock.stop(), Ok(last));
    clock.extended(late.store()).unwrap();
    assert_eq!(world.bound(), last);
    let clock = world.start();
    assert_eq!(clock.wait_until_safe(), None);
    assert!(clock.now().unwrap() > last);
}

#[test]
fn a_stop_without_a_timestamp_keeps_what_earlier_runs_gave_out() {
    let world = World::at(100);
    world.start().now().unwrap();
    let bound = world.bound();
    assert_eq!(world.start().stop(), Ok(bound));
    assert_eq!(world.bound(), bound);
}

#[test]
fn the_next_run_knows_the_time_by_the_uptime_until_the_machine_restarts() {
    for stops_cleanly in [false, true] {
        let world = World::at(100);
        let clock = world.start();
        world.pass(SECOND);
        if stops_cleanly {
            clock.stop().unwrap();
        }
        world.set(5000 * SECOND);
        world.pass(30 * SECOND);
        assert_eq!(world.open().physical_by_uptime(), Some(131 * SECOND));
        world.reboot();
        assert_eq!(world.open().physical_by_uptime(), None);
    }
}

/// A disk with slow syncs. During a sync, `meanwhile` is called every tenth of a second.
struct Slow {
    disk: Arc<Counted>,
    clocks: Arc<Clocks>,
    sync_ms: AtomicU64,
    meanwhile: Mutex<Option<Box<dyn Fn() + Send>>>,
}

impl Slow {
    fn of(world: &World) -> Arc<Slow> {
        let (disk, clocks) = (world.bound.clone(), world.clocks.clone());
        Arc::new(Slow { disk, clocks, sync_ms: AtomicU64::new(0), meanwhile: Mutex::new(None) })
    }
}

impl UpperBound for Slow {
    fn load(&self) -> Result<Option<Bound>, BoundError> {
        self.disk.load()
    }

    fn store(&self, bound: Bound) -> Result<(), BoundError> {
        for _ in 0..self.sync_ms.load(Ordering::SeqCst) / 100 {
            self.clocks.physical.fetch_add(100 * MS, Ordering::SeqCst);
            self.clocks.elapsed.fetch_add(100 * MS, Ordering::SeqCst);
            self.meanwhile.lock().unwrap().iter().for_each(|meanwhile| meanwhile());
        }
        self.disk.store(bound)
    }
}

#[test]
fn a_disk_that_stands_still_for_five_seconds_stops_no_timestamp() {
    let world = World::at(100);
    let slow = Slow::of(&world);
    let clock = Clock::new(world.clocks.clone(), slow.clone(), Options::default()).unwrap();
    clock.extend().unwrap();
    let (going_on, clocks) = (clock.clone(), world.clocks.clone());
    *slow.meanwhile.lock().unwrap() = Some(Box::new(move || {
        going_on.now().expect("a reader gets its timestamp");
        // So do messages of nodes whose clocks are ahead.
        going_on.update(Timestamp::new(clocks.nanos() + 250 * MS, 0)).expect("a message is taken");
    }));
    let interval = u64::try_from(clock.extend_interval().as_nanos()).unwrap();
    for round in 0..160 {
        // At first it stands still for once; later it is slow, and gets slower.
        let sync_ms = if round == 2 { 5000 } else { 1000 * (round / 20) };
        slow.sync_ms.store(sync_ms, Ordering::SeqCst);
        while clock.extend().unwrap() {}
        world.pass(interval);
        clock.now().unwrap();
    }
}

#[test]
fn the_bound_is_stored_every_two_seconds() {
    let world = World::at(100);
    let clock = world.start();
    let interval = u64::try_from(clock.extend_interval().as_nanos()).unwrap();
    for _ in 0..60 * SECOND / interval {
        world.pass(interval);
        // Another clock is a little ahead, and this one a little fast.
        world.clocks.physical.fetch_add(interval / 1000, Ordering::SeqCst);
        clock.update(Timestamp::new(world.physical() + 100 * MS, 0)).unwrap();
        clock.extend().unwrap();
    }
    let stores = world.bound.stores.load(Ordering::SeqCst);
    assert!((20..=31).contains(&stores), "{stores} writes in a minute");
}

#[test]
fn a_slow_disk_gets_a_pause_between_two_bounds() {
    for sync_ms in [2_500, 3_000, 5_000, 15_000] {
        let world = World::at(100);
        let slow = Slow::of(&world);
        let clock = Clock::new(world.clocks.clone(), slow.clone(), Options::default()).unwrap();
        slow.sync_ms.store(sync_ms, Ordering::SeqCst);
        let mut in_a_row = 0;
        while clock.extend().unwrap() {
            in_a_row += 1;
            assert!(in_a_row <= 3, "syncs of {sync_ms} ms: the bound is stored without a pause");
            world.pass(MS);
        }
        let until_next = (1..).find(|_| {
            world.pass(100 * MS);
            clock.now().unwrap();
            clock.extend().unwrap()
        });
        assert!(until_next.unwrap() * 100 >= sync_ms / 4, "syncs of {sync_ms} ms");
    }
}

#[test]
fn gives_nothing_out_beyond_a_bound_that_is_not_stored() {
    let world = World::at(100);
    let clock = world.start();
    world.pass(7 * SECOND);
    let extension = clock.extension().unwrap();
    world.pass(3 * SECOND);
    clock.now().unwrap();
    world.pass(1);
    assert_eq!(clock.now(), Err(Error::Behind));
    clock.extended(extension.store()).unwrap();
    clock.now().unwrap();
}

/// What a task does when it is polled, without a runtime.
fn poll<T>(future: std::pin::Pin<&mut impl Future<Output = T>>, woken: &Arc<Woken>) -> Poll<T> {
    future.poll(&mut Context::from_waker(&woken.clone().into()))
}

#[derive(Default)]
struct Woken(AtomicBool);

impl Wake for Woken {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Ordering::SeqCst);
    }
}

#[test]
fn a_request_for_a_later_timestamp_waits_and_wakes_the_task_that_stores_the_bound() {
    let world = World::at(100);
    let clock = world.start();
    let (storing, reader) = (Arc::new(Woken::default()), Arc::new(Woken::default()));
    let mut needed = std::pin::pin!(clock.needs_extension());
    assert!(poll(needed.as_mut(), &storing).is_pending());
    // The clock was set ahead by more than the near bound allows.
    world.set(102 * SECOND);
    let mut now = std::pin::pin!(clock.wait_now());
    assert!(poll(now.as_mut(), &reader).is_pending());
    assert!(storing.0.load(Ordering::SeqCst));
    assert!(poll(needed.as_mut(), &storing).is_ready());
    assert!(!reader.0.load(Ordering::SeqCst));
    assert_eq!(clock.extend(), Ok(true));
    assert!(reader.0.load(Ordering::SeqCst));
    assert_eq!(poll(now.as_mut(), &reader), Poll::Ready(Ok(Timestamp::new(102 * SECOND, 0))));
}

#[test]
fn t12_a_promise_is_kept_by_the_next_run() {
    let world = World::at(100);
    let clock = world.start();
    let until = clock.cover(Timestamp::new(100 * SECOND + 700 * MS, 0));
    assert_eq!(until, Timestamp::new(100 * SECOND + NEAR, 0), "no more than is on disk");
    // The next bound is stored while the clock is set back.
    world.set(99 * SECOND);
    world.clocks.elapsed.fetch_add(3 * SECOND, Ordering::SeqCst);
    clock.extend().unwrap();
    assert!(world.bound() >= until);
}

#[test]
fn t12_threads_stay_in_order_and_below_the_bound_while_the_clock_steps() {
    let world = World::at(100);
    let clock = world.start();
    let newest = Mutex::new(Timestamp::ZERO);
    let extending = Mutex::new(());
    let seen = Mutex::new(Vec::new());
    let work = || {
        let mut mine = Vec::new();
        for round in 0..5000_u32 {
            if round.is_multiple_of(50) {
                let _one = extending.lock().unwrap();
                world.pass(SECOND);
                // Most of these steps go forward, beyond the near bound.
                let back = if round.is_multiple_of(200) { 5 * SECOND } else { 0 };
                world.set(world.physical() + 2 * SECOND - back);
                clock.extend().unwrap();
            }
            let mut floor = *newest.lock().unwrap();
            let remote = Timestamp::new(world.physical() + MS, round);
            if clock.update(remote).is_ok() {
                floor = floor.max(remote);
            }
            let Ok(now) = clock.now() else { continue };
            assert!(floor < now && now <= clock.last());
            assert!(now <= world.bound());
            *newest.lock().unwrap() = now;
            mine.push(now);
        }
        assert!(mine.is_sorted());
        seen.lock().unwrap().extend(mine);
    };
    std::thread::scope(|scope| {
        for _ in 0..4 {
            scope.spawn(work);
        }
    });
    let mut seen = seen.into_inner().unwrap();
    seen.sort();
    assert!(seen.windows(2).all(|pair| pair[0] < pair[1]));
    assert!(clock.stop().unwrap() >= *seen.last().unwrap());
}

#[test]
fn threads_never_get_the_same_timestamp() {
    let world = World::at(100);
    let clock = world.start();
    let seen = Mutex::new(Vec::new());
    std::thread::scope(|scope| {
        for _ in 0..4 {
            scope.spawn(|| {
                let mine: Vec<_> = (0..2000)
                    .map(|_| {
                        world.pass(MS);
                        match clock.now() {
                            Ok(now) => now,
                            Err(_) => {
                                clock.extend().unwrap();
                                clock.now().unwrap()
                            }
                        }
                    })
                    .collect();
                assert!(mine.is_sorted());
                seen.lock().unwrap().extend(mine);
            });
        }
    });
    let mut seen = seen.into_inner().unwrap();
    let count = seen.len();
    seen.sort();
    seen.dedup();
    assert_eq!(seen.len(), count);
}

#[derive(Clone, Debug)]
enum Step {
    Now,
    /// Time passes.
    Pass(u64),
    /// The physical clock is set forward or back by so many nanoseconds.
    Set(i64),
    /// A message whose clock differs from ours by so many nanoseconds.
    Hear(i64, u32),
    /// A promise for so many nanoseconds from now.
    Cover(u64),
    /// A bound begins to be stored.
    Extend,
    /// That is done, or has failed: perhaps after the bound had reached the disk.
    Extended(bool, bool),
    Crash,
    Reboot,
    Stop,
}

fn step() -> impl Strategy<Value = Step> {
    let second = SECOND as i64;
    prop_oneof![
        6 => Just(Step::Now),
        4 => (0..3 * SECOND).prop_map(Step::Pass),
        1 => (-2 * second..2 * second).prop_map(Step::Set),
        3 => (-second..second, prop_oneof![Just(0), Just(u32::MAX), any::<u32>()]).prop_map(|(d, l)| Step::Hear(d, l)),
        1 => (0..SECOND).prop_map(Step::Cover),
        3 => Just(Step::Extend),
        3 => any::<(bool, bool)>().prop_map(|(stored, told)| Step::Extended(stored, told)),
        1 => Just(Step::Crash),
        1 => Just(Step::Reboot),
        1 => Just(Step::Stop),
    ]
}

proptest! {
    /// The clock is set, messages arrive, and the node crashes, restarts and stops, with a disk that is slow or fails.
    /// Timestamps only grow, also above those of messages and promises. None is above the bound on disk, and no message moves
    /// the clock beyond the offset.
    #[test]
    fn timestamps_only_grow(steps in proptest::collection::vec(step(), 1..120)) {
        let world = World::at(1000);
        let mut clock = world.open();
        // What a later run must be above, and what this one must be above.
        let (mut given, mut heard) = (Timestamp::ZERO, Timestamp::ZERO);
        let mut storing = None;
        for step in steps {
            match step {
                Step::Now => match clock.now() {
                    Ok(now) => {
                        prop_assert!(now > given && now > heard, "{now} after {given} and {heard}");
                        given = now;
                    }
                    Err(error) => prop_assert!(matches!(error, Error::Behind | Error::Bound(_))),
                },
                Step::Pass(nanos) => world.pass(nanos),
                Step::Set(by) => world.set(world.physical().saturating_add_signed(by).max(SECOND)),
                Step::Hear(by, logical) => {
                    let remote = Timestamp::new(world.physical().saturating_add_signed(by), logical);
                    match clock.update(remote) {
                        Ok(()) => {
                            prop_assert!(by <= 250 * MS as i64);
                            heard = heard.max(remote);
                        }
                        Err(Error::TooFarAhead { .. }) => prop_assert!(by > 250 * MS as i64),
                        Err(_) => {}
                    }
                }
                Step::Cover(nanos) => {
                    let until = clock.cover(Timestamp::new(world.physical() + nanos, 0));
                    prop_assert!(until <= world.bound());
                }
                Step::Extend => if storing.is_none() { storing = clock.extension(); },
                Step::Extended(stored, told) => if let Some(extension) = storing.take() {
                    world.bound.broken.store(!stored, Ordering::SeqCst);
                    let done = extension.store();
                    world.bound.broken.store(false, Ordering::SeqCst);
                    if stored && !told {
                        // The disk has it, and the node crashes before it is told.
                        clock = world.open();
                        heard = Timestamp::ZERO;
                    } else {
                        prop_assert_eq!(clock.extended(done).is_ok(), stored);
                    }
                },
                Step::Crash | Step::Reboot => {
                    if matches!(step, Step::Reboot) {
                        world.reboot();
                    }
                    clock = world.open();
                    storing = None;
                    // What was only heard may be forgotten: nothing was said since.
                    heard = Timestamp::ZERO;
                }
                Step::Stop => {
                    let last = clock.stop().unwrap();
                    prop_assert!(last >= given && last >= heard);
                    clock = world.open();
                    storing = None;
                }
            }
            prop_assert!(given <= world.bound(), "{given} is above the bound {}", world.bound());
            prop_assert!(heard <= world.bound(), "{heard} is above the bound {}", world.bound());
        }
    }

    #[test]
    fn bytes_keep_order(a in any::<(u64, u32)>(), b in any::<(u64, u32)>()) {
        let (a, b) = (Timestamp::new(a.0, a.1), Timestamp::new(b.0, b.1));
        prop_assert_eq!(a.cmp(&b), a.to_bytes().cmp(&b.to_bytes()));
        prop_assert_eq!(Timestamp::from_bytes(a.to_bytes()), a);
        prop_assert!(a == Timestamp::MAX || a.next() > a && a.next().prev() == a);
    }
}
