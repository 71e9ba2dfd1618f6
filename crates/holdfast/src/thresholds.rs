//! Applies the thresholds and planted bugs that a test asks for in the environment, and lists the registry.

use std::time::Duration;

use anyhow::{Result, bail};
use base::planted;
use base::thresholds::{self, Draw, Entry};
use serde_json::{Value, json};

// The simulator chooses these fields of a node's configuration itself.
base::threshold! {
    /// The keys in one step of bulk work, such as a large commit.
    pub SLICE_KEYS: usize = admission::SLICE_KEYS, Count "node.bulk_step_keys", drawn 8..=128;
    /// The Raft log of a range is truncated once it is longer than this.
    pub LOG_BYTES_MAX: u64 = 16 << 20, Bytes "node.raft_log_bytes", drawn (64 << 10)..=(1 << 20);
    /// A follower without Raft operations hibernates after this time.
    pub HIBERNATE_AFTER: Duration = Duration::from_secs(5), Time "node.hibernate_after",
        drawn Duration::from_millis(50)..=Duration::from_millis(1000);
}

/// Must run before anything reads a threshold. Returns a warning for the log if the node is set up for a test.
pub fn apply_environment() -> Result<Option<String>> {
    let draw = Draw::from_environment()?;
    draw.apply()?;
    let bugs = planted::from_environment();
    if let Some(unknown) = bugs.iter().find(|name| !planted::exists(name)) {
        bail!("{}: this build has no planted bug \"{unknown}\"", planted::VARIABLE);
    }
    if draw == Draw::default() && bugs.is_empty() {
        return Ok(None);
    }
    let seed = draw.seed.map_or_else(|| "none".to_owned(), |seed| seed.to_string());
    Ok(Some(format!(
        "this node is set up for a test: threshold seed {seed}, pins [{}], planted bugs [{}]",
        draw.pins,
        bugs.join(",")
    )))
}

/// The output of `holdfast debug thresholds`.
pub fn list() -> Result<String> {
    apply_environment()?;
    let entries: Vec<Value> = thresholds::all().into_iter().map(describe).collect();
    Ok(serde_json::to_string_pretty(&entries)?)
}

fn describe(entry: &Entry) -> Value {
    let show = |number: u64| entry.unit.show(number);
    let drawn =
        entry.drawn.as_ref().map(|range| format!("{} to {}", show(*range.start()), show(*range.end())));
    json!({
        "name": entry.name,
        "description": entry.description(),
        "default": show(entry.default),
        "drawn": drawn,
        "is_settable": entry.settable.is_some(),
        "value": entry.value(),
        "is_default": entry.value() == entry.default,
    })
}
