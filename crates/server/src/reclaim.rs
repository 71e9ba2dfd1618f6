//! Gives the disk space of deleted data back: truncates idle Raft logs, and lets the engines compact their garbage.

use std::sync::Arc;
use std::time::Duration;

use base::env::Env;
use base::metrics::{Counter, Registry};
use replica::{LogSizes, Store};
use storage::{Engine, Engines};
use tokio::time::{Instant, sleep};

/// The pause between two looks. Deletions and logs that have not grown in this time count as complete.
const LOOK_EVERY: Duration = Duration::from_secs(10);
/// The pause after a compaction is this many times its duration.
const REST: u32 = 3;

/// Runs until it is dropped.
pub async fn run(env: Env, engines: Engines, store: Store, metrics: Registry) {
    let help = "Compactions that were started to give the disk space of deleted data back.";
    let compactions = metrics.counter("reclaim_compactions_total", &[], help);
    let mut log_sizes = LogSizes::default();
    loop {
        sleep(LOOK_EVERY).await;
        let look = async {
            store.truncate_idle_logs(&mut log_sizes).await?;
            compact(&env, &engines.log, &compactions).await?;
            compact(&env, &engines.data, &compactions).await
        };
        if let Err(error) = look.await {
            tracing::warn!(%error, "cannot give the disk space of deleted data back now");
        }
    }
}

async fn compact(env: &Env, engine: &Arc<dyn Engine>, compactions: &Counter) -> storage::Result<()> {
    loop {
        let (begun, engine) = (Instant::now(), engine.clone());
        if !env.run_blocking(move || engine.reclaim()).await? {
            return Ok(());
        }
        compactions.inc();
        sleep(begun.elapsed() * REST).await;
    }
}
