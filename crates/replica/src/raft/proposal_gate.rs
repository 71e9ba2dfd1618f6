//! [`ProposalGate`]: tells openraft of the lease before a proposal (LP5).
//!
//! openraft refuses proposals L after the last acknowledgement that it has seen, and it does not see the heartbeats between
//! nodes. A refusal would break the chain (T6). So after a pause in the writes, openraft sends a heartbeat that this node
//! answers itself, for the followers that have answered lately. Proposals wait for that in their order. It needs no message.
//!
//! Such an answer claims no entry and renews no [`Lease`]. It only makes openraft accept proposals and decline votes.

use std::sync::Arc;

use base::env::Env;
use openraft::async_runtime::WatchReceiver;
use openraft::metrics::RaftDataMetrics;
use parking_lot::Mutex;

use super::instance::Running;
use super::runtime::scope;
use super::types::Types;
use crate::lease::Lease;

type Propose = Box<dyn FnOnce(&Running) + Send>;

/// Holds proposals back while openraft would refuse them although the range has its lease.
pub(super) struct ProposalGate {
    env: Env,
    lease: Arc<Lease>,
    /// `None` while the gate is open.
    waiting: Mutex<Option<Vec<Propose>>>,
}

impl ProposalGate {
    pub(super) fn new(env: Env, lease: Arc<Lease>) -> Arc<ProposalGate> {
        Arc::new(ProposalGate { env, lease, waiting: Mutex::new(None) })
    }

    /// Calls `propose` at once or a moment later, in the order of the calls.
    pub(super) fn pass(self: Arc<Self>, raft: &Running, propose: impl FnOnce(&Running) + Send + 'static) {
        let mut waiting = self.waiting.lock();
        if let Some(waiting) = &mut *waiting {
            waiting.push(Box::new(propose));
            return;
        }
        if !self.prepare_refresh(raft) {
            // It may call back.
            drop(waiting);
            return propose(raft);
        }
        waiting.insert(Vec::new()).push(Box::new(propose));
        drop(waiting);
        let gate = self.clone();
        let raft = raft.clone();
        self.env.spawn("proposal-gate", async move {
            gate.refresh(&raft).await;
            while let Some(proposals) = gate.take_or_open() {
                proposals.into_iter().for_each(|propose| propose(&raft));
            }
        });
    }

    /// Waits as a proposal would. For a change of members.
    pub(super) async fn wait(&self, raft: &Running) {
        if self.prepare_refresh(raft) {
            self.refresh(raft).await;
        }
    }

    /// Whether a refresh is needed and can help. If so, its answers are ready.
    fn prepare_refresh(&self, raft: &Running) -> bool {
        let is_stale = self.is_stale(&raft.data_metrics().borrow_watched());
        is_stale && self.lease.offer_local_answers()
    }

    /// Whether openraft leads, and its lease may end before it gets to a proposal.
    fn is_stale(&self, metrics: &RaftDataMetrics<Types>) -> bool {
        let age = metrics.last_quorum_acked.map(|at| openraft::rt::Instant::elapsed(&at.into_inner()));
        metrics.replication.is_some() && age.is_none_or(|age| age >= self.lease.length() * 3 / 4)
    }

    async fn refresh(&self, raft: &Running) {
        base::sometimes!("a proposal waited until openraft knew of the lease");
        let refreshing = async {
            let mut metrics = raft.data_metrics();
            scope(self.env.rng().next_u64(), raft.trigger().heartbeat()).await.ok()?;
            loop {
                let is_stale = self.is_stale(&metrics.borrow_watched());
                if !is_stale {
                    return Some(());
                }
                metrics.changed().await.ok()?;
            }
        };
        // Without a quorum, openraft refuses the proposals.
        let _timeout = tokio::time::timeout(self.lease.length() / 4, refreshing).await;
    }

    /// The proposals that wait. If there are none, the gate opens.
    fn take_or_open(&self) -> Option<Vec<Propose>> {
        let mut waiting = self.waiting.lock();
        let proposals = waiting.take().filter(|proposals| !proposals.is_empty())?;
        *waiting = Some(Vec::new());
        Some(proposals)
    }
}
