//! The page of change streams: replication slots, subscriptions and changefeeds, with a table for each.

use std::time::Duration;

use exec::to_postgres;
use publisher::{SlotState, SlotStatus};

use super::html::Column::{Long, Number, Word};
use super::html::{Html, Tone, optional, small, table};
use super::layout::{note, paged, warning};
use super::{Visit, units};

/// The lists need a quorum, and the page does not.
const READ_WITHIN: Duration = Duration::from_secs(3);

pub async fn page(visit: &Visit<'_>) -> Html {
    let slots = slots(visit).await;
    let note = note(
        "The lag is the age of the position from which a consumer goes on. Garbage collection waits for slots and \
         changefeeds.",
    );
    [slots, note].into_iter().collect()
}

async fn slots(visit: &Visit<'_>) -> Html {
    let Ok(Ok(all)) = tokio::time::timeout(READ_WITHIN, visit.parts().publisher.statuses()).await else {
        return warning("The replication slots cannot be read now.");
    };
    let (shown, pages) = paged(&visit.query, &all);
    let now = visit.parts().sql.now();
    let cells = |slot: &SlotStatus| {
        let tone = match slot.state {
            SlotState::Active => Tone::Good,
            SlotState::Inactive => Tone::Plain,
            SlotState::Blocked => Tone::Warn,
            SlotState::Lost => Tone::Bad,
        };
        let session = slot.session.map(|(node, pid)| format!("session {pid} at node {}", node.0));
        [
            html!("{}<small>{}, {}</small>", slot.name, slot.database, slot.plugin),
            tone.badge(slot.state.name()),
            html!("{}{}", optional(session), small(slot.problem.as_ref())),
            optional(slot.needs_from.map(|from| units::between(to_postgres(from.wall), now))),
            optional(slot.needs_from.map(|_| units::time(to_postgres(slot.expires_at.wall)))),
        ]
    };
    let columns = [Word("Slot"), Word("State"), Long("Consumer"), Number("Lag"), Number("Expires (UTC)")];
    [table(columns, shown.iter().map(cells), "There is no replication slot."), pages].into_iter().collect()
}
