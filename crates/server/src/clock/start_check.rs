//! [`StartCheck`]: a node that starts compares its time with that of the others before it stores a bound (CL5).
//!
//! This finds only errors of seconds or more, which would lock the node out for as long. `rpc` finds smaller ones.
//! A node that gets no answer starts all the same: it may be the only one that is left.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use base::env::{Env, PhysicalClock as _};
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use hybrid_clock::Clock;
use rpc::NodeEntry;
use tokio::time::Instant;

use super::readings::{self, OtherClock};
use super::{RUNBOOK, SteadyClock};
use crate::http::Health;
use crate::membership::Identity;
use crate::membership::join_service::JoinService;
use crate::planted::{self, Bug};

/// How long a node waits for a majority if nothing on its disk confirms its time.
const MAJORITY_WITHIN: Duration = Duration::from_secs(5);
const ASK_EVERY: Duration = Duration::from_millis(200);
/// A time this close to the stored bound is plausible: a right bound is never further ahead.
const NEAR_BOUND: Duration = Duration::from_secs(61);
/// While the node waits for its bound, it looks this often whether the clock was repaired.
const LOOK_EVERY: Duration = Duration::from_secs(1);
const LOG_EVERY: Duration = Duration::from_secs(60);

/// The check of the time of a node that starts.
pub struct StartCheck<'a> {
    pub env: &'a Env,
    pub steady: &'a Arc<SteadyClock>,
    pub clock: &'a Clock,
    pub me: Identity,
    pub known: &'a [NodeEntry],
    /// Whether the operator has given `--clock-lead`. Then the node does not take the correction of another one.
    pub has_lead: bool,
    pub join_service: &'a JoinService,
    pub health: &'a Health,
}

impl StartCheck<'_> {
    /// Returns when the node may give out timestamps.
    ///
    /// # Errors
    /// If the other nodes have another time.
    pub async fn run(&self) -> Result<(), String> {
        let mut others = readings::addresses(self.known, self.me);
        if planted::on(Bug::StartWithoutComparingClocks) {
            others.clear();
        }
        let mut logged: Option<Instant> = None;
        self.health.set_stage("comparing the clock with those of the other nodes");
        loop {
            // A node that cannot start with its time must not keep others from starting with theirs.
            self.join_service.set_clock((!self.is_locked_out()).then(|| self.steady.clone()), Some(self.me));
            self.compare(&others).await?;
            if !self.is_locked_out() {
                self.steady.hold();
                self.join_service.set_clock(Some(self.steady.clone()), Some(self.me));
            }
            // T12: all timestamps that earlier runs may have issued must be in the past before this run serves.
            loop {
                let Some(wait) = self.clock.wait_until_safe() else {
                    self.steady.hold();
                    return Ok(());
                };
                if wait > LOOK_EVERY && logged.is_none_or(|at| at.elapsed() >= LOG_EVERY) {
                    self.report(wait);
                    logged = Some(Instant::now());
                }
                self.health.set_stage("waiting until the clock has passed its stored bound");
                tokio::time::sleep(wait.min(LOOK_EVERY)).await;
                if wait > NEAR_BOUND {
                    break;
                }
            }
        }
    }

    fn is_locked_out(&self) -> bool {
        self.clock.wait_until_safe().is_some_and(|wait| wait > NEAR_BOUND)
    }

    /// Whether the node goes on with the time of its last run, or would raise its bound only a little.
    fn is_harmless(&self) -> bool {
        self.steady.is_held() || self.steady.wall() <= self.clock.bound_at_start().add(NEAR_BOUND).wall
    }

    async fn compare(&self, others: &BTreeSet<String>) -> Result<(), String> {
        let deadline = Instant::now() + MAJORITY_WITHIN;
        loop {
            let Some(clocks) = self.ask_until_confirmed(others).await else { return Ok(()) };
            self.take_better_correction(&clocks);
            let correction = self.steady.correction();
            let agreeing = self.agreeing(&clocks, correction);
            if readings::is_majority(agreeing, others.len()) {
                return Ok(());
            }
            let is_outvoted = (clocks.len() - agreeing) * 2 > others.len() + 1;
            let is_late = Instant::now() >= deadline;
            let differing = clocks.iter().find(|other| !self.steady.agrees(other.node, correction));
            if let Some(other) = differing
                && (is_outvoted || (is_late && agreeing == 0))
            {
                let off_ms = other.node.middle().abs_diff(correction) / 1_000_000;
                return Err(format!(
                    "the clock of this machine differs by {off_ms} ms from the clocks of the other nodes"
                ));
            }
            if is_late || self.is_harmless() {
                return Ok(());
            }
            tokio::time::sleep(ASK_EVERY).await;
        }
    }

    /// Asks each node once. Returns `None` as soon as a majority has the time of this node, and otherwise all answers.
    async fn ask_until_confirmed(&self, others: &BTreeSet<String>) -> Option<Vec<OtherClock>> {
        let mut asking = FuturesUnordered::new();
        for addr in others {
            asking.push(readings::ask(self.env, self.steady, self.me, addr));
        }
        let mut clocks = Vec::new();
        while let Some(reply) = asking.next().await {
            clocks.extend(reply);
            if readings::is_majority(self.agreeing(&clocks, self.steady.correction()), others.len()) {
                return None;
            }
        }
        Some(clocks)
    }

    /// If the machines agree but the other nodes do not have the time of their machines, this node does as they do.
    fn take_better_correction(&self, clocks: &[OtherClock]) {
        if self.has_lead {
            return;
        }
        for correction in clocks.iter().filter_map(|other| other.correction) {
            if self.agreeing(clocks, correction) > self.agreeing(clocks, self.steady.correction()) {
                self.steady.set_correction(correction);
            }
        }
    }

    /// How many nodes have the time that this node would have with this correction.
    fn agreeing(&self, clocks: &[OtherClock], correction: i128) -> usize {
        clocks.iter().filter(|other| self.steady.agrees(other.node, correction)).count()
    }

    fn report(&self, wait: Duration) {
        let seconds = wait.as_secs_f64();
        if wait <= NEAR_BOUND {
            tracing::info!("waiting {seconds:.1} s until the clock has passed its stored bound");
            return;
        }
        let lead = (seconds + self.steady.correction() as f64 / 1e9).ceil();
        tracing::error!(
            "waiting {seconds:.1} s until the clock has passed its stored bound. The clock of this machine is behind, or \
             was ahead in an earlier run. If it is right now, replace this node, or start all nodes with \
             --clock-lead {lead}s. Read {RUNBOOK} first"
        );
    }
}
