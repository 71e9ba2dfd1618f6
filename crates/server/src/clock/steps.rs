//! Reports a large step of the machine's clock, and lets the node follow it once it has proved to be right (CL3).
//!
//! A time server that is wrong for a moment sets all machines, so agreement alone proves little. The machines must agree
//! for `--clock-step-wait`. Then the first node follows, and the others do so as soon as they see its new time.

use std::sync::Arc;
use std::time::Duration;

use base::env::Env;
use futures::future::join_all;
use rpc::Network;
use tokio::time::Instant;

use super::readings;
use super::{RUNBOOK, SteadyClock};
use crate::membership::Identity;

const LOOK_EVERY: Duration = Duration::from_millis(250);
/// The pause between two questions to the other nodes, while the node does not have the time of its machine.
const ASK_EVERY: Duration = Duration::from_secs(1);
const LOG_EVERY: Duration = Duration::from_secs(60);

/// Runs until it is dropped.
pub async fn watch_steps(env: Env, clock: Arc<SteadyClock>, me: Identity, network: Network, wait: Duration) {
    loop {
        let correction = clock.correction();
        if correction == 0 {
            tokio::time::sleep(LOOK_EVERY).await;
            continue;
        }
        let mut logged: Option<Instant> = None;
        let mut agreed_since: Option<Instant> = None;
        while clock.correction() == correction {
            if logged.is_none_or(|at| at.elapsed() >= LOG_EVERY) {
                report(correction, wait);
                logged = Some(Instant::now());
            }
            if !SteadyClock::can_follow(correction) || !machines_agree(&env, &clock, me, &network).await {
                agreed_since = None;
            } else if agreed_since.get_or_insert_with(Instant::now).elapsed() >= wait {
                clock.follow(correction);
            }
            tokio::time::sleep(ASK_EVERY).await;
        }
        if clock.correction() == 0 {
            tracing::info!("this node has the time of its machine again");
        }
    }
}

/// Whether a majority of the machines has the time of this one, and none that answers has another.
async fn machines_agree(env: &Env, clock: &SteadyClock, me: Identity, network: &Network) -> bool {
    let others = readings::addresses(&network.nodes(), me);
    let mut asking = Vec::new();
    for addr in &others {
        asking.push(readings::ask(env, clock, me, addr));
    }
    let mut agreeing = 0;
    for other in join_all(asking).await.into_iter().flatten() {
        if !clock.agrees(other.machine, 0) {
            return false;
        }
        agreeing += 1;
    }
    readings::is_majority(agreeing, others.len())
}

fn report(correction: i128, wait: Duration) {
    let seconds = correction.unsigned_abs() as f64 / 1e9;
    let side = if correction < 0 { "ahead of" } else { "behind" };
    if SteadyClock::can_follow(correction) {
        tracing::warn!(
            "the clock of this machine is {seconds:.1} s {side} the time of this node. The node keeps its time until the \
             machines of the cluster have agreed on the new one for {wait:?}. See {RUNBOOK}"
        );
    } else {
        tracing::error!(
            "the clock of this machine is {seconds:.1} s {side} the time of this node. The node keeps its time, also for \
             now(), because timestamps cannot go back. See {RUNBOOK}"
        );
    }
}
