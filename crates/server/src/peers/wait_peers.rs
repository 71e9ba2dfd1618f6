//! [`WaitPeers`]: the messages by which the nodes put the graph of waits together ([`lock_waits`]).

use base::NodeId;
use futures::future::join_all;
use lock_waits::{Answers, Extent, Question, Report, Ruling};
use proto::BoxFuture;

use super::Peers;
use super::ask::Ask;
use super::calls::Call;

/// The waits at the other nodes.
pub struct WaitPeers(pub Peers);

impl WaitPeers {
    /// For the search: a node that cannot be reached must not delay it.
    async fn ask_live(&self, call: &Ask<Report>) -> Answers {
        let ask = |node| async move { (node, self.0.look_up(node, call).await) };
        let mut answers = Answers::default();
        for (node, report) in join_all(self.0.live().into_iter().map(ask)).await {
            match report {
                Some(report) => answers.reports.push((node, report)),
                None => answers.missing.push(node),
            }
        }
        answers
    }
}

impl lock_waits::Peers for WaitPeers {
    fn is_alone(&self) -> bool {
        self.0.live().is_empty()
    }

    fn ask<'a>(&'a self, question: &'a Question) -> BoxFuture<'a, Answers> {
        Box::pin(async move {
            let call = Call::wait_report(question.clone());
            if question.extent == Extent::Cycles || question.victim.is_some() {
                return self.ask_live(&call).await;
            }
            let all = self.0.ask_all(&call).await;
            Answers { reports: all.found, missing: all.missing }
        })
    }

    fn tell(&self, node: NodeId, ruling: Ruling) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            // If it is lost, the next search finds the cycle again.
            self.0.look_up(node, &Call::wait_ruling(ruling)).await;
        })
    }
}
