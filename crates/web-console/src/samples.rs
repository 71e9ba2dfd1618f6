//! What the samples of sessions show: who has waited for whom, and what has run or stayed open.

use std::collections::{BTreeMap, BTreeSet};

use history::{Blocker, Client, SessionSample};

use super::html::Column::{Long, Number, Word};
use super::html::{Html, Tone, code, optional, small, table, text};
use super::layout::section;
use super::past::Past;
use super::statement::{TEXT_BYTES_MAX, linked};
use super::{Visit, units};

/// Samples of one statement that did the same.
struct Group<'a> {
    last: &'a SessionSample,
    samples: u64,
    sessions: BTreeSet<i32>,
    blockers: BTreeSet<i32>,
    /// The highest age of the statement, and that of its transaction.
    statement_age: i64,
    transaction_age: Option<i64>,
}

/// The waits, with their blockers.
pub fn waits(visit: &Visit<'_>, past: &Past) -> Html {
    let row = |group: &Group<'_>| {
        let last = group.last;
        let wait = last.wait.as_ref().map(|(kind, event)| format!("{kind}: {event}"));
        let others = group.blockers.len().saturating_sub(1);
        let others = (others > 0).then(|| format!("other blockers like it: {others}"));
        [
            group.statement(visit),
            html!("{}{}", optional(last.lock.as_ref()), small(wait)),
            html!(
                "{}{}",
                last.blocker.as_ref().map(|it| blocker(it, last.at)).unwrap_or_default(),
                small(others)
            ),
            text(group.sessions.len()),
            text(units::count(group.samples)),
            text(units::between(0, group.statement_age)),
        ]
    };
    let columns = [
        Long("Statement"),
        Word("Waited for"),
        Long("Blocker"),
        Number("Sessions"),
        Number("Samples"),
        Number("Longest"),
    ];
    section(&visit.query, ("waits", "Waits"), &groups(past, true), |shown| {
        table(columns, shown.iter().map(row), "No session was seen waiting in this time.")
    })
}

/// The sessions that did not wait. A statement is here before it has ended.
pub fn sessions(visit: &Visit<'_>, past: &Past) -> Html {
    let row = |group: &Group<'_>| {
        let is_active = group.last.state == "active";
        [
            group.statement(visit),
            (if is_active { Tone::Good } else { Tone::Warn }).badge(&group.last.state),
            text(group.sessions.len()),
            text(units::count(group.samples)),
            optional(is_active.then(|| units::between(0, group.statement_age))),
            optional(group.transaction_age.map(|age| units::between(0, age))),
        ]
    };
    let columns = [
        Long("Statement"),
        Word("State"),
        Number("Sessions"),
        Number("Samples"),
        Number("Longest"),
        Number("Oldest transaction"),
    ];
    section(
        &visit.query,
        ("sessions", "Running statements and open transactions"),
        &groups(past, false),
        |shown| table(columns, shown.iter().map(row), "None was seen in this time."),
    )
}

/// The groups of the samples that wait, or of the others. The largest comes first.
fn groups(past: &Past, waiting: bool) -> Vec<Group<'_>> {
    let mut all = BTreeMap::new();
    for (_, sample) in past.samples.iter().filter(|(_, sample)| is_waiting(sample) == waiting) {
        // Texts differ in their constants, so they only count where there is no fingerprint.
        let statement = (sample.query_id, if sample.query_id == 0 { sample.statement.as_str() } else { "" });
        let blocker = sample.blocker.as_ref().map(|it| (source(&it.client), &it.state));
        let key = (statement, source(&sample.client), &sample.state, &sample.wait, &sample.lock, blocker);
        let group: &mut Group<'_> = all.entry(key).or_insert_with(|| Group::new(sample));
        group.last = sample;
        group.samples += 1;
        group.sessions.insert(sample.client.pid);
        group.blockers.extend(sample.blocker.as_ref().map(|it| it.client.pid));
        group.statement_age = group.statement_age.max(sample.at.saturating_sub(sample.query_start));
        let age = sample.xact_start.map(|began| sample.at.saturating_sub(began));
        group.transaction_age = group.transaction_age.max(age);
    }
    let mut all: Vec<Group<'_>> = all.into_values().collect();
    all.sort_by_key(|group| std::cmp::Reverse(group.samples));
    all
}

/// An idle session waits for its client, which holds nobody up by itself.
fn is_waiting(sample: &SessionSample) -> bool {
    sample.lock.is_some()
        || sample.blocker.is_some()
        || sample.wait.as_ref().is_some_and(|(kind, _)| kind != "Client")
}

fn source(client: &Client) -> (u32, &str, &str) {
    (client.role, client.database.as_str(), client.application.as_str())
}

impl<'a> Group<'a> {
    fn new(last: &'a SessionSample) -> Group<'a> {
        Group {
            last,
            samples: 0,
            sessions: BTreeSet::new(),
            blockers: BTreeSet::new(),
            statement_age: 0,
            transaction_age: None,
        }
    }

    fn statement(&self, visit: &Visit<'_>) -> Html {
        html!(
            "{}{}",
            linked(visit.window(), self.last.query_id, &self.last.statement),
            client(&self.last.client)
        )
    }
}

/// A second line that names a session.
pub fn client(client: &Client) -> Html {
    let application: String = client.application.chars().take(64).collect();
    let comma = if application.is_empty() { "" } else { ", " };
    html!(
        "<small>{} in {}{}{}, session {}</small>",
        client.user,
        client.database,
        comma,
        application,
        client.pid
    )
}

/// A blocker, as it was seen `at` a moment.
pub fn blocker(blocker: &Blocker, at: i64) -> Html {
    let state = match blocker.state.as_str() {
        // The reader may not see it.
        "" => Html::default(),
        "active" => Tone::Plain.badge("active"),
        state => Tone::Bad.badge(state),
    };
    let age = blocker
        .xact_start
        .map(|began| format!("its transaction had begun {} before", units::between(began, at)));
    html!("{}{}{}{}", code(&blocker.statement, TEXT_BYTES_MAX), client(&blocker.client), state, small(age))
}
