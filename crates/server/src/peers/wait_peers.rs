//! [`WaitPeers`]: the messages by which the nodes put the graph of waits together ([`lock_waits`]).

use base::NodeId;
use base::version::Version;
use futures::future::join_all;
use lock_waits::{Answers, Extent, Question, Report, Ruling};
use proto::BoxFuture;

use super::Peers;
use super::ask::Ask;
use super::calls::Call;
use super::inspection::{Inspection, Work};

/// The waits at the other nodes.
pub struct WaitPeers(pub Peers);

impl WaitPeers {
    /// Whether all nodes take part in the search. Until then [`super::deadlocks`] runs, and two searches could choose
    /// two victims for one cycle.
    fn has_graph(&self) -> bool {
        self.0.network().version().is_active(Version::RELEASE_0_3)
    }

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

    /// What nodes of version 0.2.0 can say.
    async fn ask_older(&self, question: &Question) -> Answers {
        let all = self.0.ask_all(&Inspection::work()).await;
        let report = |work: Work| {
            let mut report = exec::blocking::report_of(&work.sessions, question);
            report.waits.extend(range::waits_without_rows(work.waits));
            report
        };
        let reports = all.found.into_iter().map(|(node, work)| (node, report(work))).collect();
        Answers { reports, missing: all.missing }
    }
}

impl lock_waits::Peers for WaitPeers {
    fn is_alone(&self) -> bool {
        !self.has_graph() || self.0.live().is_empty()
    }

    fn ask<'a>(&'a self, question: &'a Question) -> BoxFuture<'a, Answers> {
        Box::pin(async move {
            let call = Call::wait_report(question.clone());
            let is_urgent = question.extent == Extent::Cycles || question.victim.is_some();
            match (self.has_graph(), is_urgent) {
                (true, true) => self.ask_live(&call).await,
                (true, false) => {
                    let all = self.0.ask_all(&call).await;
                    Answers { reports: all.found, missing: all.missing }
                }
                (false, true) => Answers::default(),
                (false, false) => self.ask_older(question).await,
            }
        })
    }

    fn tell(&self, node: NodeId, ruling: Ruling) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            // If it is lost, the next search finds the cycle again.
            self.0.look_up(node, &Call::wait_ruling(ruling)).await;
        })
    }
}
