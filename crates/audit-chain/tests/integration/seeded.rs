//! Random histories from a seed: a node crashes after any step in its spool while the store fails, and must leave chains
//! that verify (AU2). Then each single change of them must show (AU1).

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use audit_chain::{VerifyOptions, verify};
use base::env::{Blocking, Env, Lag, Rng};
use external_storage::Store as _;
use futures::future::BoxFuture;
use security::sealing::Secret;
use tokio_util::sync::CancellationToken;

use crate::{SEGMENT_TIME, Site, StoppedClock};

const SEEDS: u64 = 20;
const CHANGES: usize = 30;
const SALT_BYTES: usize = 16;
const NOW: u64 = 1_000_000;

#[tokio::test(start_paused = true)]
async fn au1_au2_crashes_leave_whole_chains_and_each_change_shows() {
    for seed in 0..SEEDS {
        assert_eq!(play(seed).await, Ok(()), "seed {seed}");
    }
}

#[cfg(debug_assertions)]
#[tokio::test(start_paused = true)]
async fn the_histories_find_each_planted_bug() {
    use audit_chain::planted::{Bug, plant};
    for bug in [Bug::RecordsUnlinked, Bug::RemoveBeforeUpload, Bug::CrashLeavesNoMark] {
        let _planted = plant(bug);
        let mut seed = 0;
        while play(seed).await.is_ok() {
            seed += 1;
            assert!(seed < 10 * SEEDS, "{bug:?} was not found");
        }
    }
}

/// Ends a run after a number of steps in its spool: the last one takes effect, and never returns.
struct Crash {
    steps_left: AtomicI64,
    has_come: CancellationToken,
}

impl Lag for Crash {
    fn take(&self) -> Duration {
        Duration::ZERO
    }

    fn take_hang(&self) -> Option<BoxFuture<'static, ()>> {
        if self.steps_left.fetch_sub(1, Ordering::Relaxed) > 0 {
            return None;
        }
        self.has_come.cancel();
        Some(Box::pin(std::future::pending::<()>()))
    }
}

/// The numbers of records that the store must have, and may have.
#[derive(Debug, Default)]
struct Records {
    durable: u64,
    appended: u64,
}

async fn play(seed: u64) -> Result<(), String> {
    let rng = Rng::new(seed);
    let env = Env::new(Arc::new(StoppedClock(NOW)), seed, Blocking::Inline);
    let mut site = Site::new();
    site.keys.extend((rng.below(2) == 0).then(Secret::random));
    let mut records = Records::default();
    for _ in 0..3 {
        let durable_before = records.durable;
        run_until_crash(&mut site, &env, &rng, &mut records).await;
        if site.keys.is_empty() && rng.below(2) == 0 {
            lose_power(&site, &rng);
            records.durable = durable_before;
        }
    }
    set_faults(&site, false, false);
    site.env = env;
    site.start().stop().await;

    let report = verify(&*site.bucket, &later()).await.unwrap();
    if !report.problems.is_empty() || !(records.durable..=records.appended).contains(&report.records) {
        return Err(format!("{report:?} for {records:?}"));
    }
    if site.bucket.is_overwritten.load(Ordering::Relaxed) {
        return Err("a segment was uploaded again with other bytes".to_owned());
    }
    check_changes(&site, &rng).await
}

/// A run that stops in order if the crash does not come first.
async fn run_until_crash(site: &mut Site, env: &Env, rng: &Rng, records: &mut Records) {
    let has_come = CancellationToken::new();
    let crash = Crash { steps_left: AtomicI64::new(rng.below(24) as i64), has_come: has_come.clone() };
    site.env = env.clone().with_lag(Arc::new(crash));
    let run = site.start();
    let work = async {
        for _ in 0..=rng.below(6) {
            set_faults(site, rng.below(4) == 0, rng.below(4) == 0);
            let count = rng.below(4);
            run.record(count as usize);
            records.appended += count;
            // Paused time goes on only when the uploader has nothing left to do.
            tokio::time::sleep(Duration::from_secs(1 + rng.below(12))).await;
            records.durable += count;
        }
        run.stop.cancel();
        tokio::time::sleep(SEGMENT_TIME).await;
    };
    has_come.run_until_cancelled(work).await;
    run.task.abort();
    assert!(!run.task.await.is_err_and(|error| error.is_panic()));
}

fn set_faults(site: &Site, is_down: bool, loses_answers: bool) {
    site.bucket.is_down.store(is_down, Ordering::Relaxed);
    site.bucket.loses_answers.store(loses_answers, Ordering::Relaxed);
}

/// Cuts the open segment of the last run anywhere after its first line: only marks are synced.
fn lose_power(site: &Site, rng: &Rng) {
    let chain = format!("+node1-19700101T0000{:02}Z-000+", site.runs);
    for entry in std::fs::read_dir(site.dir.path().join("spool")).unwrap() {
        let path = entry.unwrap().path();
        if !path.to_string_lossy().contains(&chain) {
            continue;
        }
        let bytes = std::fs::read(&path).unwrap();
        let text = String::from_utf8_lossy(&bytes[SALT_BYTES..]);
        let (_, rest) = text.split_once('\n').unwrap();
        if !rest.contains("{\"mark\":") {
            std::fs::write(&path, &bytes[..bytes.len() - index(rng, rest.len() + 1)]).unwrap();
        }
    }
}

async fn check_changes(site: &Site, rng: &Rng) -> Result<(), String> {
    let segments = site.segments().await;
    for _ in 0..CHANGES {
        let (name, text) = &segments[index(rng, segments.len())];
        let (_, other) = &segments[index(rng, segments.len())];
        let changed = change(text, other, rng);
        // Nothing names a chain of one segment that no other chain follows. `VerifyOptions::nodes` is for that case.
        let chain = name.split('/').nth(1).unwrap();
        let is_named = segments.iter().any(|it| it.0 != *name && it.1.contains(chain));
        match &changed {
            Some(bytes) if bytes.as_slice() == text.as_bytes() => continue,
            Some(bytes) => site.bucket.put(name, bytes.clone().into()).await.unwrap(),
            None if is_named => site.bucket.delete(name).await.unwrap(),
            None => continue,
        }
        if site.problems(&later()).await.is_empty() {
            return Err(format!("{name} passes as {:?}", changed.as_deref().map(String::from_utf8_lossy)));
        }
        site.bucket.put(name, text.clone().into()).await.unwrap();
    }
    Ok(())
}

/// A segment after one change. `None` if it is removed.
fn change(text: &str, other_segment: &str, rng: &Rng) -> Option<Vec<u8>> {
    let mut lines: Vec<Vec<u8>> = text.split_inclusive('\n').map(|line| line.as_bytes().to_vec()).collect();
    let line = index(rng, lines.len());
    let other_line = index(rng, lines.len());
    let byte = index(rng, lines[line].len());
    match rng.below(7) {
        0 => lines[line][byte] ^= 1_u8 << rng.below(8),
        1 => {
            lines.truncate(line + 1);
            lines[line].truncate(byte);
        }
        2 => {
            lines.remove(line);
        }
        3 => lines.swap(line, other_line),
        4 => {
            let repeated = lines[other_line].clone();
            lines.insert(line, repeated);
        }
        5 => return Some(other_segment.as_bytes().to_vec()),
        _ => return None,
    }
    Some(lines.concat())
}

/// At this time no chain counts as running.
fn later() -> VerifyOptions {
    VerifyOptions { now: 2 * NOW as i64, ..Site::options() }
}

fn index(rng: &Rng, count: usize) -> usize {
    rng.below(count as u64) as usize
}
