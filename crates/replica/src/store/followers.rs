//! [`Followers`]: which voters of the ranges that are led here have caught up.

use std::collections::BTreeSet;
use std::time::Duration;

use base::NodeId;
use proto::RangeDescriptor;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::Store;
use crate::replica::Replica;

/// Interval between two looks at followers that are behind.
const LOOK_EVERY: Duration = Duration::from_millis(20);

/// What the leader of a range knows of its followers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Followers {
    /// The range.
    pub descriptor: RangeDescriptor,
    /// One set, or two while the voters change. A quorum needs most of each.
    pub voters: Vec<BTreeSet<NodeId>>,
    /// The last entry that the leader had applied when it was asked.
    pub applied: u64,
    /// The voters that lack this entry, or do not keep up with applying.
    pub behind: BTreeSet<NodeId>,
}

impl Store {
    /// The followers of all ranges that are led here. Under load each one lacks the newest entries. So those on nodes
    /// that are live have up to `within` to get the entries that are applied now.
    pub async fn followers(&self, within: Duration, is_live: impl Fn(NodeId) -> bool) -> Vec<Followers> {
        let deadline = Instant::now() + within;
        let led = self.0.all_that(Replica::is_leading).into_iter();
        let led: Vec<_> = led.filter_map(|replica| Some((replica.applied_index()?, replica))).collect();
        let lags = |applied: u64, replica: &Replica| replica.lacking(applied).into_iter().any(&is_live);
        let mut late: Vec<_> = led.iter().filter(|(applied, replica)| lags(*applied, replica)).collect();
        for (_, replica) in &late {
            // The last answer in a quiescent range may be old.
            replica.tell_followers().await;
        }
        while !late.is_empty() && Instant::now() < deadline {
            tokio::time::sleep(LOOK_EVERY).await;
            late.retain(|(applied, replica)| lags(*applied, replica));
        }
        let mut all = Vec::new();
        for (applied, replica) in led {
            let (voters, behind) = (replica.voters(), replica.lacking(applied));
            // A replica that has ceased to lead knows nothing of the others.
            if let Some(descriptor) = replica.descriptor().ok().filter(|_| replica.is_leading()) {
                all.push(Followers { descriptor, voters, applied, behind });
            }
        }
        all
    }
}
