//! The size and the load of the ranges that this node leads, and where they can be split.

use base::{GroupId, Key, NodeId, Span};
use proto::{KvError, RangeDescriptor, RangeLoad};
use storage::{Space, keys, split_key};

use super::{RangeSelection, Store};
use crate::load::{Activity, Indivisible, KeySample};
use crate::replica::{Replica, Size};

impl Store {
    /// The load of the ranges that this node leads, in the order of their ids.
    pub fn loads(&self) -> Vec<(GroupId, RangeLoad)> {
        let led = self.0.all_that(Replica::is_leading);
        led.into_iter().map(|replica| (replica.id(), replica.load.load())).collect()
    }

    /// The same for those ranges that have had requests in the last seconds.
    pub fn active_loads(&self) -> Vec<(GroupId, RangeLoad)> {
        let led = self.0.among(RangeSelection::Active, Replica::is_leading);
        led.into_iter().map(|replica| (replica.id(), replica.load.load())).collect()
    }

    /// The requests and the CPU time of some of the ranges that this node leads.
    pub fn activities(&self, among: RangeSelection) -> Vec<Activity> {
        let led = self.0.among(among, Replica::is_leading).into_iter();
        led.map(|replica| {
            let load = replica.load.load();
            Activity { group: replica.id(), applied: replica.applied_index(), load, cpu: replica.load.cpu() }
        })
        .collect()
    }

    /// What is known about the garbage of the ranges that this node leads.
    pub fn garbage(&self) -> Vec<range::GarbageStatus> {
        self.0.all_that(Replica::is_leading).iter().filter_map(|replica| replica.garbage()).collect()
    }

    /// Adapts the share of requests that are sampled to the rate of this node.
    pub fn pace_samples(&self) {
        let led = self.0.among(RangeSelection::Active, Replica::is_leading);
        let requests: f64 = led.iter().map(|replica| replica.load.load().requests).sum();
        led.iter().for_each(|replica| replica.load.pace(requests));
    }

    /// Recent requests to a span of a range that is led here, the oldest first.
    pub fn key_samples(&self, group: GroupId, span: &Span) -> Vec<KeySample> {
        self.0.get(group).map(|replica| replica.load.samples(span)).unwrap_or_default()
    }

    /// The snapshots that this node is sending.
    pub fn snapshots_sent(&self) -> Vec<crate::SnapshotProgress> {
        self.0.shared.snapshot_rate.sending.all()
    }

    /// Whether this node leads the range.
    pub fn is_leading(&self, group: GroupId) -> bool {
        self.0.get(group).is_some_and(|replica| replica.is_leading())
    }

    /// The leaseholder of a range, as far as its replica here knows.
    pub fn leaseholder(&self, group: GroupId) -> Option<NodeId> {
        self.0.get(group)?.leaseholder()
    }

    /// Waits until the replica of a range here leads, or knows another leader.
    pub async fn wait_until_led(&self, group: GroupId) {
        if let Some(replica) = self.0.get(group) {
            drop(replica.wait_until_leading(true).await);
        }
    }

    /// The descriptor of a range, if this node leads it.
    ///
    /// # Errors
    /// If the engine cannot be read.
    pub fn led_range(&self, group: GroupId) -> Result<Option<RangeDescriptor>, KvError> {
        let replica = self.0.get(group).filter(|replica| replica.is_leading());
        replica.map(|replica| replica.descriptor()).transpose()
    }

    /// The approximate size of a Raft group on this disk, in bytes.
    ///
    /// # Errors
    /// If the engine cannot be read, or this node has no replica of the range.
    pub fn size(&self, group: GroupId) -> Result<u64, KvError> {
        let replica = self.0.get(group).ok_or(KvError::RangeChanged { newer: Vec::new() })?;
        let applied = replica.applied_index();
        let known = *replica.size.lock();
        if let Some(known) = known
            && known.applied == applied
            && known.at.elapsed()
                < self.0.shared.config.size_check_interval.saturating_mul(self.idle_factor())
        {
            return Ok(known.bytes);
        }
        let bytes = self.size_of(group, replica.descriptor()?.spans())?;
        *replica.size.lock() = Some(Size { bytes, applied, at: tokio::time::Instant::now() });
        Ok(bytes)
    }

    /// The same for some spans of it, without a cache.
    ///
    /// # Errors
    /// If the engine cannot be read.
    pub fn size_of(&self, group: GroupId, spans: &[Span]) -> Result<u64, KvError> {
        let data = &self.0.shared.engines.data;
        let sizes = spans
            .iter()
            .map(keys::mvcc_span)
            .map(|(start, end)| data.approximate_size(Space::Mvcc, &start, &end));
        sizes.sum::<Result<u64, _>>().map_err(|e| e.into_kv(group))
    }

    /// A key that divides the data of a span into two similar parts, if there is one.
    ///
    /// # Errors
    /// If the engine cannot be read.
    pub async fn split_key_by_size(&self, group: GroupId, span: Span) -> Result<Option<Key>, KvError> {
        let data = self.0.shared.engines.data.clone();
        let found = self.0.shared.env.run_blocking(move || split_key::middle_key(&*data, &span)).await;
        found.map_err(|e| e.into_kv(group))
    }

    /// A key that divides the requests to a span of a range that is led here.
    ///
    /// # Errors
    /// If there is none.
    pub fn split_key_by_load(&self, group: GroupId, span: &Span) -> Result<Key, Indivisible> {
        self.0.get(group).map_or(Err(Indivisible::Idle), |replica| replica.load.split_key(span))
    }

    /// Notes why a busy range is not split, for its [`RangeLoad`]. `None` if it is not busy any more.
    pub fn set_not_split(&self, group: GroupId, why: Option<&Indivisible>) {
        if let Some(replica) = self.0.get(group) {
            replica.load.set_not_split(why);
        }
    }

    /// Counts the requests of a range anew: it was split.
    pub fn reset_load(&self, group: GroupId) {
        if let Some(replica) = self.0.get(group) {
            replica.load.begin();
            *replica.size.lock() = None;
        }
    }

    /// Whether clients hold more row locks in a range than a transfer of its leadership carries.
    pub fn would_lose_locks(&self, group: GroupId) -> bool {
        self.0.get(group).is_some_and(|replica| replica.would_lose_locks())
    }

    /// A follower of a range that is led here, which another leader would have to send a whole new snapshot.
    pub fn catching_up(&self, group: GroupId) -> Option<NodeId> {
        self.0.get(group).filter(|replica| replica.is_leading())?.catching_up()
    }

    /// Transfers the leadership of one range to another voter.
    pub async fn transfer_leadership(&self, group: GroupId, to: NodeId) {
        if let Some(replica) = self.0.get(group) {
            replica.transfer_leadership(to).await;
        }
    }
}
