//! Requests of sessions with a limit of CPU time (RL5). Only these travel inside of [`Call::Limited`].
//!
//! The called node charges their work to the same shares as that of its own sessions. A long scan waits there. Each answer
//! says how long the session must pause, which it does where it holds no intents.

use std::pin::pin;
use std::time::Duration;

use admission::{Payer, Terms};
use base::NodeId;
use base::interrupt::{self, Interrupt};
use bytes::Bytes;
use proto::BoxFuture;
use proto::wire::message::{decode, encode};
use rpc::{CallError, Network};

use super::ask::{Encoded, NoAnswer};
use super::call_service::Handlers;
use super::calls::Call;
use super::{counted_calls, decode_reply};

/// Whether a call works for one session only. A bundle works for several.
fn is_of_one_session(call: &Call) -> bool {
    matches!(
        call,
        Call::Range { .. }
            | Call::TracedRange { .. }
            | Call::Guarded { .. }
            | Call::Batches { .. }
            | Call::ForwardedCommit { .. }
    )
}

/// Sends a call with the terms of the current poll's payer. `None` if it has none, or the call needs none.
pub(super) fn call<'a>(
    network: &'a Network,
    to: NodeId,
    call: &Call,
) -> Option<BoxFuture<'a, Result<Bytes, CallError>>> {
    let payer = admission::payer()?;
    if !is_of_one_session(call) {
        return None;
    }
    let since = call.since();
    let limited = Call::limited(payer.terms(), encode(call).into());
    let counting = counted_calls::call(network, to, limited.message());
    let message = encode(limited.message());
    Some(Box::pin(async move {
        let answer = match counting {
            Some(counting) => counting.await?,
            None => network.call(to, since, &message).await?,
        };
        let (answer, pause) = decode_reply::<(Bytes, Duration)>(to, &answer)?;
        payer.pause(pause);
        Ok(answer)
    }))
}

/// Answers [`Call::Limited`].
pub(super) fn answer(
    node: &Handlers,
    from: NodeId,
    terms: Terms,
    message: Bytes,
) -> BoxFuture<'_, Result<(Bytes, Duration), NoAnswer>> {
    Box::pin(async move {
        let call = decode::<Call>(&message).ok().filter(is_of_one_session).ok_or(NoAnswer::Failed)?;
        let is_long = is_long_batch(&call);
        let answering = pin!(call.answer(node, from));
        // A node that starts has no sessions to protect.
        let Some(shares) = node.sql().ok().map(|sql| sql.shares.clone()) else {
            let Encoded(answer) = answering.await?;
            return Ok((Bytes::from(answer), Duration::ZERO));
        };
        if is_long {
            let waiter = Payer::of_session(shares.clone(), terms.pid);
            waiter.change(|own| own.clone_from(&terms));
            if let Some(turn) = waiter.turn_before_statement() {
                waiter.scope(turn).await;
            }
        }
        let payer = Payer::of_request(shares.clone(), terms.clone());
        let Encoded(answer) = payer.scope(interrupt::watch(&charge_long_poll, answering)).await?;
        Ok((Bytes::from(answer), shares.pause(&terms.shares)))
    })
}

/// A batch that aggregates or joins can read many keys, and does not wait on its way. So it needs a turn before it
/// begins. If that takes too long, its gateway gives it up and sends ordinary scans.
fn is_long_batch(call: &Call) -> bool {
    let Call::Batches { batches, .. } = call else { return false };
    batches.iter().flat_map(|(_, batch)| &batch.scans).any(|scan| !scan.keeps_rows())
}

fn charge_long_poll() -> Option<Interrupt> {
    admission::charge_so_far();
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn terms_and_usage_keep_their_bytes() {
        let shares = vec![admission::Share { id: 7, percent: 20 }];
        let terms = Terms { pid: 3, shares, is_urgent: true, is_committing: false };
        assert_eq!(decode::<Terms>(&[6, 1, 7, 20, 1, 0]).ok(), Some(terms));
        let usage: [u8; 9] = [7, 1, 5, 1, 6, 2, 1, 0, 0];
        let decoded = decode::<exec::LimitUsage>(&usage).expect("they are valid");
        assert!(format!("{decoded:?}").contains("kind: WriteRate, used: 5, waiting: [3], waits: 2"));
        assert_eq!(encode(&decoded), usage);
    }
}
