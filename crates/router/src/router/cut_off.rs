//! What a node that is cut off can still read. See docs/internals/cut-off-reads.md.

use std::time::Duration;

use base::{Key, Timestamp};
use proto::{ClosedReport, RangeDescriptor};
use tokio::time::Instant;

use super::Router;
use crate::source::Seek;

/// How long the reports of the replicas are used. They cost a look at each replica, and hardly change during a cut.
const REPORT_KEPT_FOR: Duration = Duration::from_secs(5);

/// The last reports of the replicas within reach, and their time. One task renews them while the others wait.
#[derive(Default)]
pub(super) struct LastReport(tokio::sync::Mutex<Option<(Instant, ClosedReport)>>);

impl Router {
    /// See [`proto::KvSender::is_cut_off`].
    pub(super) async fn lacks_quorum(&self, key: &Key) -> bool {
        let seek = Seek::At(key.clone());
        if self.0.cache.get(&seek).is_none_or(|range| !self.is_out_of_reach(&range)) {
            return false;
        }
        // The replicas may be on other nodes by now.
        self.find(&seek, true).await.ok().is_none_or(|range| self.is_out_of_reach(&range))
    }

    /// CO5 and CO6: whether no request of this node can get the present state of a range.
    fn is_out_of_reach(&self, range: &RangeDescriptor) -> bool {
        // The descriptor of a single node lists no replica at first.
        if range.voters().next().is_none() {
            return false;
        }
        let Some(why) = self.without_quorum(range) else { return false };
        // This node does not know whom a voter behind a relay reaches. It may lead, so only a failed search tells.
        !range.voters().any(|node| self.0.view.is_relayed(node))
            || self.0.given_up.lately().is_some_and(|known| known.contains(&why))
    }

    /// See [`proto::KvSender::closed_within_reach`].
    pub(super) async fn closed_in_reach(&self, key: &Key, at_least: Timestamp) -> Option<Timestamp> {
        let group = self.find(&Seek::At(key.clone()), false).await.ok()?.id;
        let mut last = self.0.last_report.0.lock().await;
        if last.as_ref().is_none_or(|(at, _)| at.elapsed() >= REPORT_KEPT_FOR) {
            let report = self.0.sender.report_closed().await;
            *last = Some((Instant::now(), report));
        }
        last.as_ref()?.1.common_ts(group, at_least)
    }
}
