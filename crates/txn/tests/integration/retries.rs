//! A policy decides which failures of an internal transaction are repeated, and how often.

use std::cell::Cell;
use std::sync::Arc;
use std::time::Duration;

use base::backoff::Backoff;
use base::{Timestamp, TxnId};
use range::{LocalKv, ManualClock};
use txn::{Coordinator, Error, FailureKind, RetryPause, RetryPolicy, Settings, TxnOptions};

use crate::support::{begin, coordinator, get, key};

fn gateway() -> Arc<Coordinator> {
    let clock = ManualClock::at(1_000_000_000).hybrid(Duration::ZERO);
    let kv = Arc::new(LocalKv::new(clock.clone(), &[], range::Settings::default()));
    coordinator(1, kv.clone(), kv, clock, Settings::default(), None)
}

#[tokio::test(start_paused = true)]
async fn an_unknown_outcome_is_repeated_only_on_request() {
    let gateway = gateway();
    let conflict = Error::Conflict { key: key("a"), read_ts: Timestamp::ZERO, blocker: None };
    let unknown = Error::Unknown { txn: TxnId(1), why: String::new(), sent: None };
    let idempotent = RetryPolicy { also_after: &[FailureKind::UnknownOutcome], ..RetryPolicy::at_once(3) };
    for (policy, error, expected) in [
        (RetryPolicy::DEFAULT, conflict, gateway.settings().attempts_max),
        (RetryPolicy::DEFAULT, unknown.clone(), 1),
        (idempotent, unknown, 3),
        (idempotent, Error::DiskFull, 1),
    ] {
        let mut attempts = 0;
        let running = gateway.run_with(policy, TxnOptions::default(), &error, |txn, error| {
            attempts += 1;
            Box::pin(async move {
                txn.put(key("a"), "x".into())?;
                Err::<(), Error>(error.clone())
            })
        });
        assert_eq!(running.await, Err(error.clone()));
        assert_eq!(attempts, expected, "{error}");
    }
    assert_eq!(get(&mut begin(&gateway), "a").await, "");
}

#[tokio::test(start_paused = true)]
async fn a_conflict_that_a_function_has_raised_is_not_repeated() {
    let backoff = Backoff { first: Duration::from_secs(1), max: Duration::from_secs(3) };
    let policy = RetryPolicy { pause: RetryPause::Growing(backoff), ..RetryPolicy::at_once(4) };
    for (is_raised, expected_attempts, expected_seconds) in [(false, 4, 1 + 2 + 3), (true, 1, 0)] {
        let mut error = datum::Error::new("40001", "conflict");
        error.fields_mut().is_raised = is_raised;
        let attempts = Cell::new(0);
        let attempt = || {
            attempts.set(attempts.get() + 1);
            std::future::ready(Err::<(), _>(error.clone()))
        };
        let began = tokio::time::Instant::now();
        assert_eq!(gateway().repeat(policy, attempt).await, Err(error.clone()));
        assert_eq!((attempts.get(), began.elapsed().as_secs()), (expected_attempts, expected_seconds));
    }
}
