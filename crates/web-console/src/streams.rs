//! The page of change streams: replication slots, subscriptions and changefeeds, with a table for each.

use std::time::Duration;

use exec::to_postgres;
use publisher::{SlotState, SlotStatus};

use super::html::Column::{Long, Number, Word};
use super::html::{Html, Tone, code, optional, small, table, text};
use super::layout::{note, paged, warning};
use super::{Visit, units};

/// The lists need a quorum, and the page does not.
const READ_WITHIN: Duration = Duration::from_secs(3);
const DESCRIPTION_BYTES_MAX: usize = 500;

pub async fn page(visit: &Visit<'_>) -> Html {
    let (slots, subscriptions) = tokio::join!(slots(visit), subscriptions(visit));
    let note = note(
        "The lag is the age of the position from which a consumer goes on. Garbage collection waits for slots and \
         changefeeds.",
    );
    [slots, subscriptions, changefeeds(visit), note].into_iter().collect()
}

async fn slots(visit: &Visit<'_>) -> Html {
    if !visit.observer.sees_slots() {
        return Html::default();
    }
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

/// Without their errors, which may show rows.
async fn subscriptions(visit: &Visit<'_>) -> Html {
    if !visit.observer.may_read("holdfast_subscriptions") {
        return Html::default();
    }
    let Ok(Ok(all)) = tokio::time::timeout(READ_WITHIN, subscriber::list(&visit.parts().sql)).await else {
        return warning("The subscriptions cannot be read now.");
    };
    let rows = all.iter().filter(|it| visit.observer.sees_subscription_of(it.owner)).map(|it| {
        let tone = if it.error.is_some() { Tone::Bad } else { Tone::Plain };
        [
            html!("{}{}", it.name, small(visit.observer.database_name(it.database.0))),
            tone.badge(it.state.name()),
            optional(it.node.map(|node| node.0)),
            lag(it.lag),
        ]
    });
    table(
        [Word("Subscription"), Word("State"), Number("Node"), Number("Lag")],
        rows,
        "There is no subscription.",
    )
}

fn changefeeds(visit: &Visit<'_>) -> Html {
    if !visit.observer.may_read("holdfast_jobs") {
        return Html::default();
    }
    let mut all = changefeeds::list(&visit.parts().sql);
    all.iter_mut().for_each(|feed| visit.observer.hide_values(&mut feed.job));
    let rows = all.iter().filter(|feed| visit.observer.sees_sessions_of(&feed.job.user)).map(|feed| {
        let job = &feed.job;
        let status = job.running_status();
        let tone = if status.is_some() { Tone::Warn } else { Tone::Plain };
        [
            html!("job {}<small>{}</small>", job.id.0, job.user),
            tone.badge(job.state.name()),
            html!("{}{}", code(&job.description, DESCRIPTION_BYTES_MAX), small(status)),
            optional(job.node.map(|node| node.0)),
            lag(feed.lag),
        ]
    });
    let columns = [Word("Changefeed"), Word("State"), Long("Statement"), Number("Node"), Number("Lag")];
    table(columns, rows, "There is no changefeed.")
}

fn lag(lag: Duration) -> Html {
    text(units::millis(lag.as_secs_f64() * 1000.0))
}
