//! DROP SUBSCRIPTION.

use datum::Error;
use datum::error::sqlstate;
use exec::{Node, Severity};
use jobs::{Action, Result};
use txn::Transaction;

use super::{Statement, job_state};
use crate::records::{self, Subscription};
use crate::remote::{Remote, could_not};

const WITHOUT_SLOT: &str = "Use ALTER SUBSCRIPTION ... DISABLE to disable the subscription, and then use ALTER \
                            SUBSCRIPTION ... SET (slot_name = NONE) to disassociate it from the slot.";

impl Statement<'_> {
    pub(super) async fn drop_subscription(&mut self, subscription: Subscription) -> Result<()> {
        let node: &Node = self.node;
        let Some(slot) = subscription.slot.as_deref() else {
            return Ok(end(node, self.caller.txn, subscription.id, Action::Cancel).await?);
        };
        self.require_alone("DROP SUBSCRIPTION")?;
        let connected = Remote::connect(node, &self.caller.catalog, &subscription).await;
        let mut remote = connected.map_err(|error| {
            let what = format!("connect to publisher when attempting to drop replication slot \"{slot}\"");
            could_not(&what, error).hint(WITHOUT_SLOT)
        })?;
        // The slot cannot be dropped while the worker uses it.
        end_at_once(node, subscription.id, Action::Pause).await?;
        let dropped = remote.drop_slot(slot).await;
        remote.0.close().await;
        match dropped {
            Ok(()) => self.notice(format!("dropped replication slot \"{slot}\" on publisher")),
            // An earlier DROP may have got this far.
            Err(error) if error.code() == sqlstate::UNDEFINED_OBJECT => {
                self.caller
                    .notice(Severity::Warning, Error::new(sqlstate::WARNING, error.fields().message.clone()));
            }
            Err(error) => {
                return Err(error.detail("The subscription is disabled now.").hint(WITHOUT_SLOT).into());
            }
        }
        Ok(end_at_once(node, subscription.id, Action::Cancel).await?)
    }
}

/// [`end`] in a transaction of its own.
async fn end_at_once(node: &Node, id: u32, action: Action) -> txn::Result<()> {
    let context = (node, id, action);
    let ended = node
        .durable_jobs
        .transact(&context, |txn, &(node, id, action)| Box::pin(end(node, txn, id, action)))
        .await;
    node.durable_jobs.announce().await;
    ended
}

/// Pauses the job of a subscription, or cancels it and removes the records.
async fn end(node: &Node, txn: &mut Transaction, id: u32, action: Action) -> txn::Result<()> {
    let Some(subscription) = records::subscription(txn, id).await? else { return Ok(()) };
    if job_state(node, txn, subscription.job).await?.is_some() {
        node.durable_jobs.control_in(txn, subscription.job, action, None).await?;
    }
    if action == Action::Cancel { records::delete_all(txn, id).await } else { Ok(()) }
}
