//! Passes the reads under marks to the replicas of this node.

use base::{GroupId, NodeId};
use proto::{KvError, Mark, ReadOptions, Request, Response};

use super::Store;

impl Store {
    /// See [`proto::RangeSender::mark_source`].
    pub fn mark_source(&self, group: GroupId, read: &ReadOptions) -> Option<(NodeId, u64)> {
        self.0.get(group)?.mark_source(read).filter(|_| !self.has_bad_disk())
    }

    /// See [`proto::RangeSender::await_applied`].
    pub async fn await_applied(&self, group: GroupId, index: u64) -> bool {
        let Some(replica) = self.0.get(group) else { return false };
        replica.await_applied(index).await
    }

    /// See [`proto::RangeSender::read_marked`].
    pub async fn read_marked(
        &self,
        group: GroupId,
        request: Request,
        mark: Mark,
    ) -> Option<Result<Response, KvError>> {
        let replica = self.0.get(group).filter(|_| !self.has_bad_disk())?;
        replica.read_marked(request, mark).await
    }
}
