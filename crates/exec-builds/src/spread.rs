//! Gives the targets of a large step ranges on all nodes before it writes them. A sample of the rows tells where their
//! keys will lie. No result depends on this (IB2).

use base::Key;
use catalog::Place;
use datum::{Result, apart};
use exec_state::transaction::analyzer::sample_source::{SampleSource, stored_rows};
use proto::BoxFuture;

use super::context::BuildContext;
use super::task::{Moment, Task};

/// The most ranges that one step makes in advance. They split further as they grow.
const RANGES_MAX: u64 = 256;
/// The size of the sample, which gives each of those ranges some 30 keys.
const SAMPLE_ROWS: f64 = 8192.0;
/// Rows with many or long keys fill the sample sooner.
const SAMPLE_BYTES_MAX: f64 = (4 << 20) as f64;
/// A range is made for at least `SPREAD_BYTES`, and at most so many times that.
const RANGE_FACTOR: u64 = 8;

base::threshold! {
    /// An online build makes ranges for its new keys in advance if each of them gets this much.
    SPREAD_BYTES: u64 = 8 << 20, Bytes "ddl.spread_bytes", drawn (1 << 10)..=(256 << 10);
}

/// Splits and spreads the targets of the step at this position, if they will be large.
pub(super) fn targets(context: &BuildContext, step: usize, moment: Moment) -> BoxFuture<'_, ()> {
    Box::pin(async move {
        match range_starts(context, step, moment).await {
            Ok(starts) if starts.is_empty() => {}
            Ok(starts) => context.node.ranges.split_and_spread(starts).await,
            // If a row is the cause, the copy meets it too, and names it.
            Err(error) => tracing::debug!(code = error.code(), "cannot sample the keys of a schema change"),
        }
    })
}

async fn range_starts(context: &BuildContext, step: usize, moment: Moment) -> Result<Vec<Key>> {
    let node = &*context.node;
    let task = Task::new(context, step)?;
    let read_ts = moment.of(task.step.derived.source);
    let mut pages = task.pages(task.step.source.clone(), read_ts).await?;
    let layout = pages.view.cx().layout(&task.table)?.primary.clone();
    let source = SampleSource::choose(node, layout).await?;
    let nodes = node.ranges.localities().await.len().max(1) as u64;
    let range_bytes_max = SPREAD_BYTES.get() * RANGE_FACTOR;
    // A single node has nothing to spread, and a few splits during the copy cost it less than the sample.
    if source.table_bytes < if nodes == 1 { 8 * range_bytes_max } else { 2 * SPREAD_BYTES.get() } {
        return Ok(Vec::new());
    }
    let first = loop {
        match pages.next().await? {
            Some(rows) if rows.is_empty() => {}
            Some(rows) => break rows,
            None => return Ok(Vec::new()),
        }
    };
    let row_bytes = super::task::size_of_rows(&first) as f64 / first.len() as f64;
    let referenced: f64 = first.iter().map(|(_, value)| apart::referenced_bytes(value) as f64).sum();
    let whole_bytes = row_bytes + referenced / first.len() as f64;
    let sample_bytes = row_bytes * SAMPLE_ROWS.min(SAMPLE_BYTES_MAX / whole_bytes);
    let share = (sample_bytes * source.scale / source.table_bytes as f64).min(1.0);
    let mut view = pages.view;
    let mut scan = source.scan(&mut view.cx().tx, share);
    let mut keys = Vec::new();
    loop {
        let page = scan.next_page(&mut view.cx().tx).await?;
        let Some(page) = page else { break };
        keys.extend(task.sample_keys(&stored_rows(page)?, read_ts, &mut view).await?);
    }
    let target_bytes =
        (keys.iter().map(|(_, bytes)| *bytes).sum::<u64>() as f64 * source.scale / share) as u64;
    let range_bytes = (target_bytes / (2 * nodes)).clamp(SPREAD_BYTES.get(), range_bytes_max);
    let mut starts =
        node.env.run_blocking(move || quantiles(keys, RANGES_MAX.min(target_bytes / range_bytes))).await;
    if !starts.is_empty() {
        let of_targets = task.step.targets.iter().map(|target| target.start.clone());
        // Most columns that may have large values have none.
        starts.extend(of_targets.filter(|start| apart::column_of_key(start.as_bytes()).is_none()));
    }
    // The ranges of shards belong to their whole group.
    starts.retain(|start| Place::shard_around(start).is_none());
    starts.sort();
    starts.dedup();
    Ok(starts)
}

/// The keys that divide a sample into so many parts of equal weight.
fn quantiles(mut sample: Vec<(Key, u64)>, parts: u64) -> Vec<Key> {
    sample.sort_unstable();
    let total: u64 = sample.iter().map(|(_, weight)| *weight).sum();
    let mut starts = Vec::new();
    let mut before = 0;
    for (key, weight) in sample {
        if before * parts >= total * (starts.len() as u64 + 1) {
            starts.push(key);
        }
        before += weight;
    }
    starts
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_have_equal_weights() {
        let sample =
            [("d", 1), ("a", 4), ("c", 2), ("e", 4), ("b", 1)].map(|(key, weight)| (Key::new(key), weight));
        assert_eq!(quantiles(sample.to_vec(), 3), [Key::new("b"), Key::new("e")]);
        assert!(quantiles(sample.to_vec(), 1).is_empty());
        assert!(quantiles(sample.to_vec(), 0).is_empty());
    }
}
