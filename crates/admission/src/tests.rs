//! Tests with a paused clock. `advance` stands for computing: time passes, and no timer can fire in between.

use std::pin::pin;
use std::time::Duration;

use base::metrics::Registry;
use futures::{FutureExt as _, poll};
use tokio::time::{Instant, advance, sleep};

use super::*;

fn ms(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

fn watched(workers: usize) -> (Admission, Registry) {
    let metrics = Registry::default();
    let admission = Admission::new(workers, SLICE_KEYS, &metrics);
    let watching = admission.clone();
    tokio::spawn(async move { watching.watch_timers().await });
    (admission, metrics)
}

fn gauge(metrics: &Registry, name: &str) -> u64 {
    let text = metrics.render();
    let line = text.lines().find(|line| !line.starts_with('#') && line.contains(name)).unwrap();
    line.rsplit(' ').next().unwrap().parse().unwrap()
}

/// Lets the clock pass this time at once, inside of the present poll.
fn compute(took: Duration) {
    let _moved = advance(took).now_or_never();
}

#[tokio::test(start_paused = true)]
async fn permits_are_given_in_the_order_of_arrival() {
    let (admission, _) = watched(1);
    let first = admission.turn().await;
    let (mut second, mut third) = (pin!(admission.turn()), pin!(admission.turn()));
    assert!(poll!(&mut second).is_pending() && poll!(&mut third).is_pending());
    drop(first);
    assert!(poll!(&mut third).is_pending() && poll!(&mut third).is_pending());
    drop(second.await);
    drop(third.await);
}

#[tokio::test(start_paused = true)]
async fn paced_work_does_not_wait_for_all_commands_of_a_commit() {
    let (admission, _) = watched(1);
    let first = admission.turn().await;
    let mut command = pin!(admission.turn());
    assert!(poll!(&mut command).is_pending());
    let mut statement = pin!(admission.turn_in(Queue::PacedWork));
    assert!(poll!(&mut statement).is_pending());
    let began = Instant::now();
    drop(first);
    drop(statement.await);
    assert_eq!(began.elapsed(), ms(0));
}

#[tokio::test(start_paused = true)]
async fn work_that_is_not_polled_keeps_no_permit() {
    let (admission, _) = watched(1);
    let mut suspended = pin!(admission.turn());
    assert!(poll!(&mut suspended).is_pending());
    let began = Instant::now();
    drop(admission.turn().await);
    assert!(began.elapsed() < ms(100));
    drop(suspended.await);
}

#[tokio::test(start_paused = true)]
async fn late_timers_halve_the_permits_and_make_them_rest() {
    let (admission, metrics) = watched(4);
    drop(admission.turn().await);
    tokio::task::yield_now().await;
    compute(ms(40));
    sleep(ms(1)).await;
    assert_eq!(gauge(&metrics, "admission_permits"), 2);
    let both = (admission.turn().await, admission.turn().await);
    compute(ms(30));
    drop(both);
    let began = Instant::now();
    drop(admission.turn().await);
    sleep(ms(1)).await;
    assert!(gauge(&metrics, "admission_rests_total") > 0 && began.elapsed() < ms(60));
    sleep(ms(500)).await;
    assert_eq!(gauge(&metrics, "admission_permits"), 4);
}

#[tokio::test(start_paused = true)]
async fn bulk_work_leaves_room_for_short_statements() {
    // The permits and whether they rest, after messages that compute for `each` in every 10 ms.
    let beside = async |workers, each| {
        let (admission, metrics) = watched(workers);
        for _ in 0..30 {
            drop(admission.turn().await);
            admission.paced_message(pin!(async { compute(each) })).await;
            sleep(ms(10) - each).await;
        }
        let pressed = (gauge(&metrics, "admission_permits"), admission.busy_workers() == usize::MAX);
        sleep(ms(500)).await;
        assert_eq!(gauge(&metrics, "admission_permits"), workers as u64, "without bulk work");
        pressed
    };
    assert_eq!(beside(2, ms(0)).await, (2, false));
    assert_eq!(beside(2, ms(1)).await, (1, false));
    assert_eq!(beside(2, ms(3)).await, (1, true));
    assert_eq!(beside(16, ms(3)).await, (14, false));
    assert_eq!(beside(2, ms(5)).await, (2, false), "these are not short");
}

#[tokio::test(start_paused = true)]
async fn work_needs_permits_only_after_it_has_computed_for_a_while() {
    let (admission, _) = watched(1);
    let work = |slices| async move {
        for _ in 0..slices {
            compute(ms(5));
            yield_point().await;
            // Waiting does not count.
            sleep(ms(100)).await;
        }
    };
    let permit = admission.turn().await;
    admission.paced(pin!(work(3))).await;
    let long = pin!(work(10));
    let mut long = pin!(admission.paced(long));
    assert!(tokio::time::timeout(ms(5_000), &mut long).await.is_err());
    drop(permit);
    long.await;
}

#[tokio::test(start_paused = true)]
async fn concurrent_steps_of_paced_work_share_one_slice() {
    let (admission, _) = watched(1);
    let step = || async {
        wait_for_slice().await;
        compute(ms(5));
    };
    let work = pin!(futures::future::join3(step(), step(), step()));
    let mut work = pin!(admission.paced(work));
    let began = Instant::now();
    for steps in 1..=2 {
        assert!(poll!(&mut work).is_pending());
        assert_eq!(began.elapsed(), ms(5 * steps));
    }
    work.await;
}

#[tokio::test(start_paused = true)]
async fn writes_slow_down_under_pressure_and_recover() {
    let (admission, metrics) = watched(1);
    let (watching, began) = (admission.clone(), Instant::now());
    tokio::spawn(async move { watching.watch_engines(|| async move { began.elapsed() < ms(5_000) }).await });
    let write = async |mebibytes| {
        let began = Instant::now();
        for _ in 0..mebibytes {
            admission.write(1 << 20).await;
        }
        began.elapsed()
    };
    assert_eq!(write(8).await, ms(0));
    sleep(ms(1_000)).await;
    assert_eq!(write(9).await.as_secs_f64().round(), 2.0, "the least rate");
    sleep(ms(30_000)).await;
    assert_eq!((gauge(&metrics, "admission_write_limit_bytes"), write(100).await), (0, ms(0)));
}

#[cfg(debug_assertions)]
#[tokio::test(start_paused = true)]
async fn the_checker_finds_large_steps_and_permits_that_wait() {
    let (admission, _) = watched(1);
    checker::watch();
    assert!(admission.is_bulk(Cost { keys: admission.step_keys_max(), bytes: 0 }));
    drop(admission.turn().await);
    assert_eq!(checker::wrong(), None);
    admission.is_bulk(Cost { keys: admission.step_keys_max() + 1, bytes: 0 });
    assert!(checker::wrong().unwrap().contains("A1"));
    let permit = admission.turn().await;
    sleep(ms(1)).await;
    drop(permit);
    assert!(checker::wrong().unwrap().contains("A3"));
}
