//! Each node of a primary looks for the fence (SB5), and keeps the primary's note in the store.

use std::sync::Arc;
use std::time::Duration;

use jobs::{Result, Schedule};
use proto::BoxFuture;

use super::notes::{Fences, Primary, ScheduleOptions};
use super::record::Promotion;
use crate::destination::Destination;
use crate::schedule::State;
use crate::{BACKUP, Service};

const LOOK_EVERY: Duration = Duration::from_secs(1);
/// A look takes no longer. The store may be down with the other site, and then a node must still start.
const LOOK_MAX: Duration = Duration::from_secs(5);
/// The same in the background, where a slow store must not hide the fence.
const BACKGROUND_LOOK_MAX: Duration = Duration::from_secs(30);

/// The store of a schedule, whose note this node has written there.
struct Watched {
    destination: Destination,
    owner: u64,
    options: ScheduleOptions,
    fences: Fences,
}

impl Service {
    /// Looks for the fence while the cluster has a schedule for a standby, in an endless loop. The owner of the node runs
    /// it as a task.
    pub fn watch_fence(self: Arc<Self>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let mut schedules = self.node().durable_jobs.watch_schedules();
            let mut watched = None;
            loop {
                let found = for_standby(&schedules.borrow_and_update());
                let Some((schedule, state)) = found else {
                    watched = None;
                    // The sender lives as long as this service.
                    drop(schedules.changed().await);
                    continue;
                };
                let looking = self.watch_once(&mut watched, &schedule, &state);
                if let Ok(Err(error)) = tokio::time::timeout(BACKGROUND_LOOK_MAX, looking).await {
                    // The schedule shows what is wrong with the store.
                    tracing::debug!(?error, "cannot look for the fence of a standby");
                }
                tokio::time::sleep(LOOK_EVERY).await;
            }
        })
    }

    /// Before a node serves SQL: gives way if a standby has taken over. Without such a schedule it asks no store.
    pub fn look_for_fence_at_start(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let Ok(Ok(Some((schedule, state)))) =
                tokio::time::timeout(LOOK_MAX, self.standby_schedule()).await
            else {
                return;
            };
            if !matches!(
                tokio::time::timeout(LOOK_MAX, self.look_for_fence(&schedule, &state)).await,
                Ok(Ok(()))
            ) {
                tracing::warn!("cannot tell whether a standby has taken over; this node goes on looking");
            }
        })
    }

    pub(super) async fn look_for_fence(&self, schedule: &Schedule, state: &State) -> Result<()> {
        let mut fences = self.fences_of(state).await?;
        match fences.of_standby().await? {
            Some(fence) => Box::pin(self.give_way(fence, schedule, state)).await,
            None => Ok(()),
        }
    }

    /// After an error `watched` is empty, so the next look opens the store anew: its connection may have new keys.
    async fn watch_once(
        &self,
        watched: &mut Option<Watched>,
        schedule: &Schedule,
        state: &State,
    ) -> Result<()> {
        let options = ScheduleOptions {
            name: schedule.name().to_owned(),
            recurrence: schedule.recurrence.clone(),
            full: state.full.clone(),
            retention: state.retention,
            has_history: state.target.has_history,
        };
        let (destination, owner) = (state.target.destination.clone(), state.owner);
        let known = watched.take().filter(|it| it.destination == destination && it.owner == owner);
        let has_note = known.as_ref().is_some_and(|it| it.options == options);
        let mut fences = match known {
            Some(known) => known.fences,
            None => self.fences_of(state).await?,
        };
        if let Some(fence) = fences.of_standby().await? {
            return Box::pin(self.give_way(fence, schedule, state)).await;
        }
        if !has_note {
            let promotion =
                self.node().durable_jobs.transact(&(), |txn, ()| Box::pin(Promotion::read(txn))).await?;
            let created = promotion.and_then(|it| it.schedule).filter(|(created, _)| *created == owner);
            let origin = created.map(|(_, origin)| origin);
            let note = Primary { cluster: self.parts.cluster, schedule: options.clone(), origin };
            note.write(&fences.collection, owner, fences.collection.keys.given()).await?;
        }
        *watched = Some(Watched { destination, owner, options, fences });
        Ok(())
    }
}

fn for_standby(schedules: &[Schedule]) -> Option<(Schedule, State)> {
    schedules.iter().filter(|schedule| schedule.kind() == BACKUP).find_map(|schedule| {
        let state = State::decode(&schedule.state).ok().filter(|state| state.standby.is_some())?;
        Some((schedule.clone(), state))
    })
}
