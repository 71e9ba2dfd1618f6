//! Sweeps random spans of a node all the time, beside those that its scans offer. No client may notice (SW1 to SW5).
//!
//! Time passes between the phases of a step, so writes, deletions, snapshots and crashes fall into it.

use std::time::Duration;

use base::env::{Env, Rng};
use base::{Key, Span, Timestamp};
use server::Node;
use storage::sweeps::{Progress, Sweep};
use tokio::time::sleep;

/// A round ends after this many steps, or when it has read this many entries.
const STEPS_MAX: usize = 16;
const ENTRIES_MAX: u64 = 1_024;
/// The pause after a round grows by this for each entry that it has read. So large tables do not slow a run down.
const PAUSE_PER_ENTRY: Duration = Duration::from_micros(250);

/// Never returns. `rng` must serve nothing else, so that the faults of a seed do not depend on the sweeps.
pub async fn run(env: &Env, node: &Node, rng: Rng) {
    let mut position = Key::MIN;
    loop {
        let span = choose_span(node, position, &rng);
        let age = if rng.below(2) == 0 { Duration::ZERO } else { Duration::from_millis(rng.below(3_000)) };
        let up_to_ts = Timestamp::new(node.store().wall_time(), 0).sub(age);
        let mut sweep = Sweep { span, up_to_ts, dead_percent_min: 0 };
        let mut read = 0;
        for _ in 0..STEPS_MAX {
            // A fault of the disk may fail a step. The node has its own ways to notice that.
            let Ok(Some(progress)) = step(env, node, &sweep, &rng).await else { break };
            if progress.moved > 0 {
                base::sometimes!("a random sweep has moved old versions");
            }
            read += progress.read;
            sweep.span.start = progress.resume.unwrap_or_else(|| sweep.span.end.clone());
            if sweep.span.is_empty() || read >= ENTRIES_MAX {
                break;
            }
        }
        position = if sweep.span.start < Key::MAX { sweep.span.start } else { Key::MIN };
        sleep(Duration::from_millis(50 + rng.below(700)) + PAUSE_PER_ENTRY * read as u32).await;
    }
}

/// A span from `position` or from the start of a range near it, up to the end of such a range or of all keys.
fn choose_span(node: &Node, position: Key, rng: &Rng) -> Span {
    let ranges = node.store().descriptors_around(&position, 4).unwrap_or_default();
    let some_range = |one_in: u64| {
        let at = rng.below(one_in * ranges.len().max(1) as u64);
        ranges.get(at as usize).map(|range| &range.span)
    };
    let start = some_range(4).map_or(position, |span| span.start.clone());
    let end = some_range(2).filter(|span| span.end > start).map_or(Key::MAX, |span| span.end.clone());
    Span::new(start, end)
}

async fn step(env: &Env, node: &Node, sweep: &Sweep, rng: &Rng) -> storage::Result<Option<Progress>> {
    let pause = || sleep(Duration::from_millis(rng.below(20)));
    let Some(mut step) = node.sweeper().begin_step(sweep)? else { return Ok(None) };
    pause().await;
    let step = env.run_blocking(move || step.copy().map(|()| step)).await?;
    pause().await;
    let progress = env.run_blocking(move || step.finish()).await?;
    if progress.is_none() {
        base::sometimes!("a step of a sweep was cancelled");
    }
    Ok(progress)
}
