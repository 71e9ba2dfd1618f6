//! When a commit is forwarded, and the call for it. docs/internals/round-trips.md has the invariants W1 and W2.

use std::sync::Arc;

use proto::{ForwardOutcome, Request};

use super::{Event, Form, Plan, Sent};
use crate::coordinator::Coordinator;

base::threshold! {
    /// A larger commit is not forwarded to its leaseholder as a whole. It takes longer to send than a round trip, and
    /// a failed validation would waste that.
    BYTES_MAX: u64 = 256 << 10, Bytes "commit.forwarded_bytes", drawn 64..=(2 << 10);
    /// A commit that has read more spans is not forwarded to its leaseholder as a whole.
    SPANS_MAX: usize = 4096, Count "commit.forwarded_spans", drawn 1..=8;
}

/// Whether the commit begins with a validation, and one other node seems to lead all its ranges.
pub(super) fn pays(coordinator: &Coordinator, plan: &Plan) -> bool {
    let leader = |key: &base::Key| coordinator.sender.far_leaseholder(key);
    matches!(plan.form, Form::OneRange | Form::Staged)
        && (1..=SPANS_MAX.get()).contains(&plan.elsewhere.len())
        && plan.parts.iter().map(|part| part.bytes).sum::<u64>() <= BYTES_MAX.get()
        && leader(&plan.elsewhere[0].start)
            .is_some_and(|node| plan.parts.iter().all(|part| leader(&part.first) == Some(node)))
}

/// Performs [`Action::Forward`](super::Action::Forward).
pub(super) async fn send(coordinator: Arc<Coordinator>, validate: Request, commands: Vec<Request>) -> Event {
    let outcome = coordinator.sender.forward(&validate, commands).await;
    match outcome {
        ForwardOutcome::Declined => Event::Answer(Sent::Validate, coordinator.send(validate).await),
        ForwardOutcome::Refused(error) => {
            let answer = Err(error);
            coordinator.follow_answer(&answer).await;
            Event::Answer(Sent::Validate, answer)
        }
        ForwardOutcome::Answered(answers) => {
            coordinator.metrics.forwarded.inc();
            for answer in &answers {
                coordinator.follow_answer(answer).await;
            }
            Event::Forwarded(answers)
        }
        ForwardOutcome::Lost => Event::ForwardLost,
    }
}
