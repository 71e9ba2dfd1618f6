//! Forwarded commits: finds the one node that leads all their ranges, and repeats what that node could not evaluate.

use base::{Key, NodeId};
use futures::future::join_all;
use proto::{ForwardOutcome, ForwardedCommit, Guard, KvError, Request, ValidateRequest};

use super::{Answer, Router};
use crate::source::Seek;

impl Router {
    pub(super) fn leaseholder_elsewhere(&self, key: &Key) -> Option<NodeId> {
        let range = self.0.cache.get(&Seek::At(key.clone()))?;
        self.0.cache.leaseholder(range.id).filter(|node| *node != self.0.here)
    }

    pub(super) async fn forward_commit(&self, validate: &Request, commands: Vec<Request>) -> ForwardOutcome {
        let Request::Validate(validate) = validate else { return ForwardOutcome::Declined };
        let Some((node, commit)) = self.address(validate, &commands).await else {
            return ForwardOutcome::Declined;
        };
        let _far: Vec<_> = commands.iter().filter_map(|command| self.far_wait(node, command)).collect();
        match self.0.sender.forward_to(node, commit).await {
            ForwardOutcome::Answered(answers) if answers.len() == commands.len() => {
                let mut completing = Vec::with_capacity(commands.len());
                for (command, answer) in commands.into_iter().zip(answers) {
                    completing.push(self.complete(command, answer));
                }
                ForwardOutcome::Answered(join_all(completing).await)
            }
            ForwardOutcome::Answered(_) | ForwardOutcome::Lost => ForwardOutcome::Lost,
            refused @ ForwardOutcome::Refused(KvError::Conflict { .. } | KvError::Intents(_)) => refused,
            // The ordinary validation finds the ranges and their leaseholders.
            ForwardOutcome::Refused(_) | ForwardOutcome::Declined => ForwardOutcome::Declined,
        }
    }

    /// The requests with their ranges, if one other node is thought to lead them all.
    async fn address(
        &self,
        validate: &ValidateRequest,
        commands: &[Request],
    ) -> Option<(NodeId, ForwardedCommit)> {
        let mut commit = ForwardedCommit { validations: Vec::new(), commands: Vec::new() };
        for (range, spans) in self.cut(&validate.spans, false).await.ok()? {
            let guards = Guard::within(validate.guards.as_deref(), &spans);
            let part = ValidateRequest { txn: validate.txn.clone(), spans, guards, ..*validate };
            commit.validations.push((range.id, Request::Validate(part)));
        }
        for command in commands {
            let range = self.0.cache.get(&Seek::At(command.route_key()?.clone()))?;
            commit.commands.push((range.id, command.clone()));
        }
        let node = self.0.cache.leaseholder(commit.commands.first()?.0)?;
        let leads_all = (commit.validations.iter().chain(&commit.commands))
            .all(|(range, _)| self.0.cache.leaseholder(*range) == Some(node));
        (leads_all && node != self.0.here && self.0.view.is_live(node)).then_some((node, commit))
    }

    /// The reads are validated, so a command that was not evaluated may go to its range like any other.
    async fn complete(&self, command: Request, answer: Answer) -> Answer {
        match answer {
            Err(KvError::NotLeader { .. } | KvError::RangeChanged { .. } | KvError::Unavailable { .. }) => {
                Box::pin(self.whole(command)).await
            }
            answer => answer,
        }
    }
}
