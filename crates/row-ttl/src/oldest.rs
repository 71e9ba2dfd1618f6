//! Measures when the first row of each table expires, and stores that in its schedule, which all nodes read.
//!
//! This is no part of the job: the age of the oldest expired row matters most while the job is paused, slow or stuck.
//! Any node measures, after it has noted that in the schedule. If two do so at once, work is repeated.

use std::sync::Arc;
use std::time::Duration;

use base::Timestamp;
use catalog::{DescriptorId, RowTtl, TTL_POLL_INTERVAL};
use datum::{Datum, Type};
use jobs::Schedule;
use proto::BoxFuture;
use tokio::time::Instant;

use crate::Service;
use crate::idempotency_keys::KeyEntries;
use crate::plan::{Plan, Position};
use crate::schedule::{State, between};

/// The time between two measurements, unless the options say otherwise or the job runs more often.
const PERIOD: Duration = Duration::from_secs(60);
/// The pause after a measurement is at least this for each row that it has read.
const PAUSE_PER_ROW_MICROS: u64 = 100;
/// How long other nodes leave a table to the one that measures it, and how often that one prolongs this.
const CLAIM: Duration = Duration::from_secs(30);
const RENEW_EVERY: Duration = Duration::from_secs(10);
/// The pause between two rounds over the tables.
const ROUND_PAUSE: Duration = Duration::from_secs(1);

impl Service {
    /// Measures the tables that are due, in an endless loop. Without a table that has a TTL, it only waits.
    pub fn measure(self: Arc<Self>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let mut changes = self.node.durable_jobs.watch_schedules();
            loop {
                let (now, schedules) = (self.wall(), self.schedules());
                let next = schedules.iter().map(|(schedule, state)| state.next_measurement(schedule)).min();
                match next {
                    None => drop(changes.changed().await),
                    Some(next) if next > now => {
                        // The two may differ only in their logical parts.
                        let pause = between(now, next).clamp(Duration::from_millis(1), PERIOD);
                        drop(tokio::time::timeout(pause, changes.changed()).await);
                    }
                    Some(_) => {
                        self.measure_due(&schedules, now).await;
                        tokio::time::sleep(ROUND_PAUSE).await;
                    }
                }
            }
        })
    }

    async fn measure_due(&self, schedules: &[(Schedule, State)], now: Timestamp) {
        let mut has_measured = false;
        for (schedule, state) in schedules {
            if state.next_measurement(schedule) > now {
                continue;
            }
            match self.measure_table(schedule).await {
                Ok(is_done) => has_measured |= is_done,
                Err(error) => {
                    tracing::debug!(schedule = schedule.name(), ?error, "cannot find the oldest row")
                }
            }
        }
        if has_measured {
            self.node.durable_jobs.announce().await;
        } else {
            self.node.durable_jobs.wake();
        }
    }

    /// Returns whether it has stored a result. It has none if another node was first.
    async fn measure_table(&self, known: &Schedule) -> jobs::Result<bool> {
        let (Some(table), began) = (known.id().owner(), self.wall()) else { return Ok(false) };
        let claim = |state: &mut State, schedule: &Schedule| {
            let is_due = state.next_measurement(schedule) <= began;
            (state.measure_after, state.measuring_until) = (state.measure_after.min(began), began.add(CLAIM));
            is_due
        };
        if !self.update(known, &claim).await? {
            return Ok(false);
        }

        let (mut last_plan, mut position, mut renewed) = (None, Position::Start, Instant::now());
        let (mut oldest, mut rows_read) = (None::<i64>, 0_u64);
        let entries = KeyEntries::of(self, DescriptorId(table)).await?;
        let period = loop {
            if let Some(entries) = entries {
                let Some(page) = entries.read(self, &position).await? else {
                    break known.recurrence.interval(began);
                };
                let times = page.entries.iter().map(|(_, expires)| exec::to_postgres(expires.wall));
                oldest = times.chain(oldest).min();
                rows_read += page.entries.len() as u64;
                position = page.next;
            } else {
                last_plan = Plan::current(self, DescriptorId(table), last_plan).await?;
                let Some(plan) = &last_plan else { return Ok(false) };
                // Only an earlier row matters. The greatest value is `infinity`.
                let until = oldest.unwrap_or(i64::MAX).saturating_sub(1);
                let Some(page) = plan.read(self, &position, until).await? else {
                    let period = known.recurrence.interval(began).min(PERIOD);
                    break poll_interval(&plan.table.ttl).unwrap_or(period);
                };
                oldest = page.earliest.or(oldest);
                rows_read += page.rows_read;
                position = page.next;
            }
            if renewed.elapsed() >= RENEW_EVERY {
                let claimed_until = self.wall().add(CLAIM);
                let renew = |state: &mut State, _: &Schedule| {
                    state.measuring_until = claimed_until;
                    true
                };
                self.update(known, &renew).await?;
                renewed = Instant::now();
            }
        };

        let pause = Duration::from_micros(rows_read.saturating_mul(PAUSE_PER_ROW_MICROS));
        let next = self.wall().add(period.max(pause));
        let store = |state: &mut State, _: &Schedule| {
            state.oldest = oldest.map(exec::from_postgres);
            state.measured_for.clone_from(&known.description);
            state.measuring_until = Timestamp::ZERO;
            // A job that has ended meanwhile has asked for another measurement.
            if state.measure_after <= began {
                state.measure_after = next;
            }
            true
        };
        self.update(known, &store).await
    }

    /// Changes the stored state of a schedule, if `change` returns true.
    async fn update(
        &self,
        known: &Schedule,
        change: &(dyn Fn(&mut State, &Schedule) -> bool + Sync),
    ) -> jobs::Result<bool> {
        let now = self.wall();
        let change = |schedule: &mut Schedule| -> datum::Result<bool> {
            let mut state = State::of(schedule)?;
            let is_changed = change(&mut state, schedule);
            state.store(schedule, now);
            Ok(is_changed)
        };
        Ok(self.node.durable_jobs.update_schedule(known.id(), &change).await?)
    }
}

fn poll_interval(ttl: &RowTtl) -> Option<Duration> {
    let settings = datum::settings::default_settings();
    let parsed = datum::text::from_text(ttl.get(TTL_POLL_INTERVAL)?, Type::Interval.into(), settings);
    let Ok(Datum::Interval(interval)) = parsed else { return None };
    let days = u64::try_from(i64::from(interval.months) * 30 + i64::from(interval.days)).ok()?;
    Some(Duration::from_secs(days * 86_400) + Duration::from_micros(u64::try_from(interval.micros).ok()?))
}
