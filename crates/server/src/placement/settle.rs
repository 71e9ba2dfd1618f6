//! MR2: brings ranges to their zones at once, for a statement that waits for it.
//!
//! ```text
//!   gateway       all nodes reread the zones ─► asks each leaseholder for a step ─► until all say "settled"
//!   leaseholder   split ─► add the best voters ─► hand over the lease ─► remove the others; add non-voters
//! ```
//! The planner would get there too, but one replica at a time, and it tells nobody. Nothing is stored: if the
//! gateway fails, the planner goes on from where the ranges are.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use base::{GroupId, Key, NodeId, Span};
use futures::future::join_all;
use futures::stream::{self, StreamExt as _};
use parking_lot::Mutex;
use placement_planner::fit;
use placement_planner::plan::{Change, Move, Reason};
use proto::{BoxFuture, RangeDescriptor, RangeEvent, RangeStatus};
use replica::Members;
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, timeout};

use super::mover::{CONFIRMED_WITHIN, Mover};
use super::range_log::Action;
use super::replication::look;
use super::replication::plan::members::{best_voters, non_voters};
use crate::peers::calls::Call;
use crate::peers::range_status::{RangeStatuses, covers};
use crate::ranges::Ranges;

/// How long no range may change before the statement fails.
const STUCK_AFTER: Duration = Duration::from_secs(30);
/// A range whose descriptor has changed more often is moving back and forth. That is no progress.
const CHANGES_MAX: u64 = 60;
/// The pause between two rounds.
const PAUSE: Duration = Duration::from_millis(100);

base::threshold! {
    /// The ranges that a statement about regions moves at once.
    AT_ONCE: usize = 12, Count "placement.settled_at_once", drawn 2..=8;
}

/// What the leaseholder of a range has found.
#[derive(Serialize, Deserialize)]
pub enum Step {
    /// The range has these keys, and is where it belongs.
    Settled(Span),
    /// Other zones begin at these keys.
    Split(Vec<Key>),
    /// It has made a change.
    Moved,
    /// Each of these ranges must leave its Raft group.
    Leave(Vec<Span>),
}

/// See [`proto::RangeAdmin::settle`].
///
/// # Errors
/// What was last in the way, if no range has changed for long.
pub async fn run(ranges: &Ranges, statuses: &RangeStatuses, mut spans: Vec<Span>) -> Result<(), String> {
    let RangeStatuses { peers, overview, .. } = statuses;
    // Nodes with older zones would move the ranges back.
    let refresh = Call::refresh_zones();
    let (zones, _) = tokio::join!(overview.refresh_zones(peers.network()), peers.ask_all(&refresh));
    let system = Span::new(Key::MIN, exec::first_row_key());
    if fit::has_roles(zones?.at(&system)) {
        spans.push(system);
    }
    let mut changed_at = Instant::now();
    // The first and the last generation of each range.
    let mut generations: BTreeMap<GroupId, (u64, u64)> = BTreeMap::new();
    let settled: &Mutex<BTreeSet<(GroupId, u64)>> = &Mutex::default();
    loop {
        let mut obstacle = None;
        let mut listing = Vec::new();
        for span in &spans {
            listing.push(statuses.all(span));
        }
        let mut found: BTreeMap<GroupId, RangeStatus> = BTreeMap::new();
        for (span, listed) in spans.iter().zip(join_all(listing).await) {
            let listed = listed.unwrap_or_default();
            if !covers(&listed, span) {
                obstacle = Some("no node with a replica of some keys can be reached".to_owned());
            }
            found.extend(listed.into_iter().map(|range| (range.descriptor.id, range)));
        }
        let mut has_changed = false;
        let mut steps: Vec<BoxFuture<'_, Result<(), String>>> = Vec::new();
        for (id, range) in found {
            let generation = range.descriptor.generation;
            let (first, last) = generations.get(&id).copied().unwrap_or((generation, 0));
            has_changed |= last < generation && generation < first + CHANGES_MAX;
            generations.insert(id, (first, last.max(generation)));
            if !settled.lock().contains(&(id, generation)) {
                steps.push(Box::pin(async move {
                    advance(ranges, statuses, range).await?;
                    settled.lock().insert((id, generation));
                    Ok::<(), String>(())
                }));
            }
        }
        let begun = Instant::now();
        let Some(why) = first_error(steps).await.or(obstacle) else { return Ok(()) };
        tracing::debug!(why, "ranges are not settled yet");
        if has_changed {
            changed_at = Instant::now();
        } else if begun - changed_at > STUCK_AFTER {
            return Err(why);
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// Runs all steps, some at a time.
fn first_error(steps: Vec<BoxFuture<'_, Result<(), String>>>) -> BoxFuture<'_, Option<String>> {
    let outcomes = stream::iter(steps).buffer_unordered(AT_ONCE.get());
    Box::pin(
        outcomes.fold(None, |first: Option<String>, outcome| std::future::ready(first.or(outcome.err()))),
    )
}

/// One step for a range. It succeeds only if none was needed.
async fn advance(ranges: &Ranges, statuses: &RangeStatuses, range: RangeStatus) -> Result<(), String> {
    let RangeStatuses { peers, store, .. } = statuses;
    let id = range.descriptor.id;
    let leader = range.leaseholder.ok_or_else(|| format!("{id} has no leaseholder"))?;
    let step = if leader == store.node() {
        Mover::new(statuses).settle(id).await?
    } else {
        peers.call_around(leader, &Call::settle(id)).await.map_err(|error| error.to_string())??
    };
    match step {
        Step::Settled(span) if span == range.descriptor.span => return Ok(()),
        Step::Settled(_) | Step::Moved => {}
        Step::Leave(guests) => {
            for guest in guests {
                ranges.leave(&[guest]).await.map_err(|error| error.to_string())?;
            }
        }
        Step::Split(keys) => {
            let mut splits = Vec::new();
            for at in keys.into_iter().rev() {
                splits.push(ranges.split(at, true));
            }
            for split in join_all(splits).await {
                split.map_err(|error| error.to_string())?;
            }
        }
    }
    Err(format!("{id} is still moving"))
}

impl Mover {
    /// Brings a range that is led here a step closer to its zone.
    ///
    /// # Errors
    /// If that is not possible now.
    pub fn settle(&self, id: GroupId) -> BoxFuture<'_, Result<Step, String>> {
        Box::pin(async move {
            let (network, here) = (self.ranges.peers.network(), self.ranges.store.node());
            let zones = self.ranges.overview.refresh_zones(network).await?;
            let generation = self.ranges.store.descriptor(id).map_or(0, |range| range.generation);
            let (range, _claim) = self.claim(id, generation)?;
            if range.is_grouped() {
                return Ok(Step::Leave(range.guests().cloned().collect()));
            }
            let boundaries = zones.boundaries_in(&range.span);
            if !boundaries.is_empty() {
                return Ok(Step::Split(boundaries));
            }
            let zone = zones.at(&range.span);
            let nodes = look(network, &self.ranges.overview, &BTreeMap::new());
            let (voters, misfit) = best_voters(&range, here, zone, &nodes);
            let live = nodes.iter().filter(|seen| seen.live && voters.contains(&seen.node));
            let ranked = live.map(|seen| {
                (zone.lease_preferences.rank(seen.locality.tiers()), seen.node != here, seen.node)
            });
            let (rank, _, leader) = ranked.min().ok_or("no node can lead it")?;
            if let Some(home) = &zone.home {
                let admitted = nodes
                    .iter()
                    .filter(|seen| voters.contains(&seen.node) && fit::admits(zone, &seen.locality));
                if rank > 0 || admitted.count() < voters.len() {
                    return Err(format!("too few nodes of region \"{}\" can be reached", home.region));
                }
                if misfit.concentration > 0 {
                    return Err("nodes of fewer than three regions can be reached".to_owned());
                }
            }
            let had = Members::of(&range);
            let best = Members { non_voters: non_voters(&range, &voters, zone, &nodes), voters };
            if best == had && leader == here {
                // MR3: a leader with a lease knows all members.
                let is_sure = self.ranges.store.has_lease(id).await && !self.ranges.store.is_changing(&range);
                return is_sure
                    .then_some(Step::Settled(range.span))
                    .ok_or_else(|| format!("{id} has no quorum"));
            }
            // Voters are added or removed, never both: a split in a joint configuration keeps only those of both sets.
            if !best.voters.is_subset(&had.voters) {
                let more = Members {
                    voters: &had.voters | &best.voters,
                    non_voters: &had.non_voters - &best.voters,
                };
                self.change_and_log(&range, &more).await?;
            } else if leader == here {
                self.await_followers(&range, &best.voters).await?;
                self.change_and_log(&range, &best).await?;
            }
            if leader != here {
                if self.ranges.store.would_lose_locks(id) {
                    return Err(format!("transactions hold more row locks in {id} than a transfer carries"));
                }
                let step = Move {
                    range: id,
                    generation,
                    change: Change::Leader { to: leader },
                    via: None,
                    reason: Reason::Preference,
                };
                self.check_target(&step, leader).await?;
                self.transfer(&step, leader).await?;
            }
            Ok(Step::Moved)
        })
    }

    /// Before voters are removed: those that stay keep up, and those that go have applied the last split.
    async fn await_followers(
        &self,
        range: &RangeDescriptor,
        staying: &BTreeSet<NodeId>,
    ) -> Result<(), String> {
        let (store, live) = (&self.ranges.store, self.ranges.peers.live());
        for node in Members::of(range).voters {
            if !live.contains(&node) {
                continue;
            }
            if staying.contains(&node) {
                let confirmed = timeout(CONFIRMED_WITHIN, store.wait_until_confirmed(range.id, node)).await;
                confirmed.map_err(|_| format!("node {} does not keep up with the log", node.0))?;
            } else {
                store
                    .wait_until_applied_at(node, range, CONFIRMED_WITHIN)
                    .await
                    .map_err(|error| error.to_string())?;
            }
        }
        let reached = 1 + live.iter().filter(|node| staying.contains(*node)).count();
        if reached * 2 > staying.len() { Ok(()) } else { Err(format!("{} would have no quorum", range.id)) }
    }

    async fn change_and_log(&self, range: &RangeDescriptor, next: &Members) -> Result<(), String> {
        let changed = self.change_members(range, next).await;
        let nodes: Vec<String> = next.all().iter().map(|node| node.0.to_string()).collect();
        let event = RangeEvent {
            at: self.ranges.store.wall_time(),
            node: self.ranges.store.node(),
            range: range.id.home_range(),
            change: format!("move replicas to nodes {}", nodes.join(", ")),
            key: None,
            reason: "a statement waits for the range to reach its regions".to_owned(),
            error: changed.clone().err(),
        };
        self.ranges.overview.log().add(Action::MoveReplica, event);
        changed
    }
}
