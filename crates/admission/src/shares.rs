//! [`Shares`]: the CPU time that limited roles and databases use on one node, and whether their limits hold now (RL2).
//!
//! It has no task. Limited work looks at the processors while it is charged, so other work pays nothing.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use base::env::{Cpu, CpuReading};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::planted::{self, Bug};
use crate::{Admission, FairRate, RateUsage};

/// The time between two looks at the processors.
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// A node is full if this part of its cores is used or waited for.
const FULL: f64 = 0.8;
/// How long a share holds after the node was last full.
const HOLDS_FOR: Duration = Duration::from_secs(1);
/// The longest pause that a gateway is asked for.
const PAUSE_MAX: Duration = Duration::from_secs(10);
/// An unused share is forgotten after this time, because its limit may be gone.
const FORGOTTEN_AFTER: Duration = Duration::from_secs(3600);

/// A limit of CPU time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Share {
    /// All work with this id shares it.
    pub id: u32,
    /// Of the cores of each node.
    pub percent: u8,
}

/// The shares of one node.
pub struct Shares {
    admission: Admission,
    pub(crate) cpu: Arc<dyn Cpu>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    last_look: Option<(Instant, CpuReading)>,
    /// The CPU time of all limited work since then.
    charged: Duration,
    accounts: BTreeMap<u32, Account>,
}

struct Account {
    /// In seconds of CPU time. It is set only while the share holds.
    rate: Arc<FairRate>,
    percent: u8,
    /// Since the last look.
    charged: Duration,
    paused: Duration,
    used_at: Instant,
    holds_until: Option<Instant>,
}

impl Shares {
    /// For the node that has this admission control and these processors.
    pub fn new(admission: Admission, cpu: Arc<dyn Cpu>) -> Arc<Shares> {
        Arc::new(Shares { admission, cpu, state: Mutex::default() })
    }

    /// What a share has used here, in percent of the cores, and its waits.
    pub fn usage(&self, id: u32) -> RateUsage {
        let state = self.state.lock();
        let (Some(account), Some((_, reading))) = (state.accounts.get(&id), state.last_look) else {
            return RateUsage::default();
        };
        let usage = account.rate.usage();
        RateUsage { per_second: 100.0 * usage.per_second / reading.cores, ..usage }
    }

    /// How long the sender of a request with these shares must wait before it causes more work.
    pub fn pause(&self, shares: &[Share]) -> Duration {
        let mut state = self.state.lock();
        let pauses = shares.iter().filter_map(|share| {
            let account = state.accounts.get_mut(&share.id)?;
            let pause = account.rate.pause(PAUSE_MAX);
            account.paused += pause;
            Some(pause)
        });
        pauses.max().unwrap_or_default()
    }

    /// The rates of those shares that hold now.
    pub(crate) fn holding(&self, shares: &[Share]) -> Vec<Arc<FairRate>> {
        let state = self.state.lock();
        let rates = shares.iter().filter_map(|share| state.accounts.get(&share.id)).map(|it| &it.rate);
        rates.filter(|rate| rate.is_set()).cloned().collect()
    }

    pub(crate) fn charge(&self, shares: &[Share], took: Duration) {
        let now = Instant::now();
        let mut state = self.state.lock();
        state.charged += took;
        for share in shares {
            let account = state.accounts.entry(share.id).or_insert_with(|| Account {
                rate: Arc::default(),
                percent: share.percent,
                charged: Duration::ZERO,
                paused: Duration::ZERO,
                used_at: now,
                holds_until: None,
            });
            (account.percent, account.used_at) = (share.percent, now);
            account.charged += took;
            account.rate.charge(took.as_secs_f64());
        }
        if state.last_look.is_none_or(|(at, _)| now >= at + LOOK_EVERY) {
            self.look(&mut state, now);
        }
    }

    /// Decides which shares hold. Work that is held back counts as load: otherwise each hold would end itself.
    fn look(&self, state: &mut State, now: Instant) {
        let reading = self.cpu.reading();
        let (has_unlimited_work, bulk_waiters) = self.admission.take_demand();
        let all_charged = std::mem::take(&mut state.charged);
        let Some((then, before)) = state.last_look.replace((now, reading)) else { return };
        let seconds = (now - then).as_secs_f64();
        let used = reading.used.saturating_sub(before.used).as_secs_f64();
        let taken = reading.taken.saturating_sub(before.taken).as_secs_f64() * reading.cores;
        let load = used.max(taken) / seconds + bulk_waiters as f64;
        state.accounts.retain(|_, account| now - account.used_at < FORGOTTEN_AFTER);
        for account in state.accounts.values_mut() {
            let paused = std::mem::take(&mut account.paused).as_secs_f64() / seconds;
            let is_full = load + paused + account.rate.waiters() as f64 >= FULL * reading.cores;
            let has_other_work = std::mem::take(&mut account.charged) < all_charged || has_unlimited_work;
            if is_full && (has_other_work || planted::on(Bug::ShareHoldsAlone)) {
                account.holds_until = Some(now + HOLDS_FOR);
            }
            let cores = (reading.cores * f64::from(account.percent) / 100.0).max(0.001);
            account.rate.set(account.holds_until.filter(|until| now < *until).map(|_| cores));
        }
    }
}
