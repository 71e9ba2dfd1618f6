//! The page of a time: its statements, waits, slow and failed executions, events, and the load of the nodes.

use std::collections::BTreeMap;

use base::NodeId;
use history::{Event, Execution, Kind, Metrics};

use super::costs::{self, Cost};
use super::html::Column::{Long, Number, Word};
use super::html::{Html, Tone, optional, small, table, text};
use super::layout::{note, section};
use super::overview::{cpu_percent, disk_percent};
use super::past::Past;
use super::statement::{self, linked};
use super::window::Window;
use super::{Visit, samples, units};

pub async fn page(visit: &Visit<'_>) -> Html {
    let window = visit.window();
    let kinds = [Kind::Metrics, Kind::Statement, Kind::Session, Kind::Execution, Kind::Event];
    let past = Past::read(visit, window, &kinds, None).await;
    let mut sections = vec![
        statements(visit, &past),
        samples::waits(visit, &past),
        executions(visit, &past),
        samples::sessions(visit, &past),
        note(
            "Each second, a node takes samples of at most 32 sessions. The oldest and those that wait come first.",
        ),
        events(visit, &past),
    ];
    sections.push(match visit.observer.sees_cluster() {
        true => nodes(visit, &past),
        false => note("Only the work of your roles is listed. Members of pg_monitor see all."),
    });
    html!(
        "{}{}{}{}",
        window.still(visit.now),
        window.controls(&visit.query, "all"),
        past.warnings(),
        sections.into_iter().collect::<Html>()
    )
}

fn statements(visit: &Visit<'_>, past: &Past) -> Html {
    let all = Cost::by(past.statements.iter().map(|(_, it)| it), |it| (it.database, it.role, it.query_id));
    let total: f64 = all.iter().map(|cost| cost.sum(|it| it.total_us) as f64).sum();
    let row = |cost: &Cost<'_>| {
        let plans = costs::plans(cost.intervals.iter().copied()).len();
        let more = if plans == costs::PLANS_MAX { " or more" } else { "" };
        let total_us = cost.sum(|it| it.total_us);
        [
            html!(
                "{}{}",
                statement::named(visit, cost.last),
                if plans > 1 { Tone::Warn.badge(format!("{plans} plans{more}")) } else { Html::default() }
            ),
            html!(r#"{}<progress max="{}" value="{}"></progress>"#, units::micros(total_us), total, total_us),
            text(units::count(cost.calls())),
            text(units::millis(cost.per_call(|it| it.total_us) / 1e3)),
            text(units::count(cost.sum(|it| it.rows))),
            text(units::count(cost.sum(|it| it.rows_read))),
            text(units::count(cost.sum(|it| it.retries))),
            waited(cost.sum(|it| it.lock_wait_us)),
            text(units::count(cost.sum(|it| it.errors))),
        ]
    };
    let columns = [
        Long("Statement"),
        Number("Total time"),
        Number("Calls"),
        Number("Mean time"),
        Number("Rows"),
        Number("Rows read"),
        Number("Retries"),
        Number("Lock waits"),
        Number("Errors"),
    ];
    section(&visit.query, ("statements", "Statements"), &all, |shown| {
        table(columns, shown.iter().map(row), "No statement has ended in this time.")
    })
}

/// The slow and failed executions, the longest first.
pub fn executions(visit: &Visit<'_>, past: &Past) -> Html {
    let mut all: Vec<&(NodeId, Execution)> = past.executions.iter().collect();
    all.sort_by_key(|(_, execution)| std::cmp::Reverse(execution.duration_us));
    let row = |node: NodeId, it: &Execution| {
        let plan = it
            .plan
            .as_ref()
            .map(|plan| html!("<details><summary>Plan</summary><pre>{}</pre></details>", plan));
        let outcome = match &it.sqlstate {
            Some(sqlstate) => Tone::Bad.badge(sqlstate),
            None => Tone::Warn.badge("slow"),
        };
        let retries = (it.retries > 0).then(|| format!("retries: {}", it.retries));
        [
            ended(visit.window(), node, it.at),
            html!(
                "{}{}{}",
                linked(visit.window(), it.query_id, &it.statement),
                samples::client(&it.client),
                plan.unwrap_or_default()
            ),
            html!("{}{}", outcome, small(retries)),
            text(units::micros(it.duration_us)),
            waited(it.lock_wait_us),
            html!(
                "{}{}",
                it.blocker.as_ref().map(|blocker| samples::blocker(blocker, it.at)).unwrap_or_default(),
                small(it.lock.as_ref())
            ),
        ]
    };
    let columns = [
        Word("Ended (UTC)"),
        Long("Statement"),
        Word("Outcome"),
        Number("Time"),
        Number("Lock waits"),
        Long("Blocker"),
    ];
    section(&visit.query, ("executions", "Slow and failed executions"), &all, |shown| {
        table(columns, shown.iter().map(|(node, it)| row(*node, it)), "None was recorded in this time.")
    })
}

fn events(visit: &Visit<'_>, past: &Past) -> Html {
    let all: Vec<&(NodeId, Event)> = past.events.iter().rev().collect();
    let row = |node: NodeId, it: &Event| {
        [
            ended(visit.window(), node, it.at),
            Tone::Plain.badge(&it.kind),
            html!("{}{}", it.detail, it.client.as_ref().map(samples::client).unwrap_or_default()),
        ]
    };
    let columns = [Word("Time (UTC)"), Word("Event"), Long("Detail")];
    section(&visit.query, ("events", "Events"), &all, |shown| {
        table(columns, shown.iter().map(|(node, it)| row(*node, it)), "None was recorded in this time.")
    })
}

/// The worst values of each node.
fn nodes(visit: &Visit<'_>, past: &Past) -> Html {
    let mut by_node: BTreeMap<NodeId, Vec<&Metrics>> = BTreeMap::new();
    for (node, record) in &past.metrics {
        by_node.entry(*node).or_default().push(record);
    }
    let all: Vec<(NodeId, Vec<&Metrics>)> = by_node.into_iter().collect();
    let time = |moment: i64| units::time_within(moment, visit.window().span());
    let row = |node: NodeId, records: &[&Metrics]| {
        let peak = |of: fn(&Metrics) -> f64| records.iter().map(|it| of(it)).fold(0.0, f64::max);
        let sum = |of: fn(&Metrics) -> u64| records.iter().map(|it| of(it)).fold(0, u64::saturating_add);
        let full: Vec<i64> = records.iter().filter(|it| it.is_disk_full).map(|it| it.at).collect();
        let state = match (full.first(), full.last()) {
            (Some(from), Some(to)) => {
                html!("{}<small>{} to {}</small>", Tone::Bad.badge("full"), time(*from), time(*to))
            }
            _ => Tone::Good.badge("had space"),
        };
        let free = records.iter().filter(|it| it.disk_bytes > 0).map(|it| it.disk_free_bytes).min();
        [
            text(node.0),
            state,
            text(units::percent(peak(disk_percent))),
            optional(free.map(units::bytes)),
            text(units::percent(peak(cpu_percent))),
            optional(records.iter().map(|it| it.memory_bytes).max().map(units::bytes)),
            optional(records.iter().map(|it| it.latency_p99_us).max().map(units::micros)),
            text(units::count(sum(|it| it.statements))),
            text(units::count(sum(|it| it.errors))),
        ]
    };
    let columns = [
        Word("Node"),
        Word("Disk"),
        Number("Most disk in use"),
        Number("Least free"),
        Number("Most CPU"),
        Number("Most memory"),
        Number("Highest p99"),
        Number("Statements"),
        Number("Errors"),
    ];
    section(&visit.query, ("nodes", "Nodes"), &all, |shown| {
        let rows = shown.iter().map(|(node, records)| row(*node, records));
        table(columns, rows, "No node has recorded metrics in this time.")
    })
}

/// When and where something was recorded.
pub fn ended(window: Window, node: NodeId, at: i64) -> Html {
    html!("{}<small>node {}</small>", units::time_within(at, window.span()), node.0)
}

fn waited(lock_wait_us: u64) -> Html {
    optional((lock_wait_us > 0).then(|| units::micros(lock_wait_us)))
}
