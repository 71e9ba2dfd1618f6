//! The page of one statement: its plans, when they changed, what each has cost, and how to pin one.

use exec::plan_pins::PinStatus;
use history::{Kind, StatementInterval};

use super::costs::{self, Cost, PlanChange};
use super::history_page::{ended, executions};
use super::html::Column::{Long, Word};
use super::html::{Html, Tone, code, table};
use super::layout::{Page, note, section, tile, warning};
use super::past::Past;
use super::plot::{Measure, Plot, key};
use super::window::Window;
use super::{Visit, samples, units};

/// So much of a statement is shown in a table.
pub const TEXT_BYTES_MAX: usize = 1024;

/// The plots, and what they divide by the calls.
const PLOTS: [(Measure, fn(&StatementInterval) -> f64); 3] = [
    (Measure { title: "Mean time", top_min: 1.0, unit: units::millis }, |it| it.total_us as f64 / 1e3),
    (Measure { title: "Rows read by a call", top_min: 2.0, unit: units::whole }, |it| it.rows_read as f64),
    (Measure { title: "Round trips of a call", top_min: 2.0, unit: units::rate }, |it| it.round_trips as f64),
];

/// The URL of the page, with enough time before the window to compare its plans with earlier ones.
pub fn link(window: Window, query_id: u64) -> String {
    format!("{}&id={}", window.widened().link(Page::Statement.path()), query_id.cast_signed())
}

/// The text of a statement, as a link to its page if it has a fingerprint.
pub fn linked(window: Window, query_id: u64, text: &str) -> Html {
    match query_id {
        0 => code(text, TEXT_BYTES_MAX),
        _ => html!(
            r#"<a class="statement" href="{}">{}</a>"#,
            link(window, query_id),
            code(text, TEXT_BYTES_MAX)
        ),
    }
}

/// The same with its role and its database.
pub fn named(visit: &Visit<'_>, interval: &StatementInterval) -> Html {
    html!(
        "{}<small>{} in {}</small>",
        linked(visit.window(), interval.query_id, &interval.text),
        visit.observer.role_name(interval.role).unwrap_or("a dropped role"),
        database(visit, interval.database)
    )
}

fn database<'a>(visit: &Visit<'a>, oid: u32) -> &'a str {
    visit.observer.database_name(oid).unwrap_or("a dropped database")
}

pub async fn page(visit: &Visit<'_>) -> Html {
    let Ok(id) = visit.query.get("id").parse::<i64>() else {
        return warning("This page needs the field id: the queryid of a statement.");
    };
    let window = visit.window();
    let kinds = [Kind::Statement, Kind::Session, Kind::Execution];
    let past = Past::read(visit, window, &kinds, Some(id.cast_unsigned())).await;
    let plans = costs::plans(past.statements.iter().map(|(_, it)| it));
    let mut pins = visit.parts().sql.plan_pins_known();
    pins.retain(|pin| {
        let has_run_it = past.statements.iter().any(|(_, it)| it.database == pin.database);
        pin.query_id == id.cast_unsigned() && (has_run_it || visit.observer.sees_cluster())
    });
    let numbered: Vec<usize> = (0..plans.len()).collect();
    let cards = section(&visit.query, ("plans", "Plans"), &numbered, |shown| match shown.is_empty() {
        true => html!(r#"<p class="empty">No plan was recorded in this time.</p>"#),
        false => shown.iter().map(|at| plan(visit, &plans, *at, &pins)).collect(),
    });
    let cut = match plans.len() == costs::PLANS_MAX {
        true => warning(format!("Only the {} plans with the highest total time are listed.", plans.len())),
        false => Html::default(),
    };
    let parts = [
        window.controls(&visit.query, "id"),
        past.warnings(),
        cut,
        summary(&past),
        pins.iter().map(|pin| pin_status(visit, pin)).collect(),
        plots(&past, &plans, window),
        cards,
        changes(visit, &past, &plans),
        samples::waits(visit, &past),
        executions(visit, &past),
        note(format!("Its queryid is {id}.")),
    ];
    parts.into_iter().collect()
}

fn summary(past: &Past) -> Html {
    let all = Cost::by(past.statements.iter().map(|(_, it)| it), |it| it.query_id);
    let Some(cost) = all.first() else {
        let text = "No call of this statement has ended in this time, or it was not among those that took the most time.";
        return html!(r#"<p class="empty">{}</p>"#, text);
    };
    let unless_zero = |count: u64| if count == 0 { Tone::Plain } else { Tone::Warn };
    let (errors, retries) = (cost.sum(|it| it.errors), cost.sum(|it| it.retries));
    let lock_wait_us = cost.sum(|it| it.lock_wait_us);
    let tiles = [
        tile(Tone::Plain, units::count(cost.calls()), "calls"),
        tile(Tone::Plain, units::micros(cost.sum(|it| it.total_us)), "total time"),
        tile(
            Tone::Plain,
            units::micros(cost.intervals.iter().map(|it| it.max_us).max().unwrap_or(0)),
            "longest",
        ),
        tile(unless_zero(lock_wait_us), units::micros(lock_wait_us), "lock waits"),
        tile(unless_zero(retries), units::count(retries), "retries"),
        tile(unless_zero(errors), units::count(errors), "errors"),
    ];
    html!(
        r#"<pre class="text">{}</pre><div class="tiles">{}</div>"#,
        cost.last.text,
        tiles.into_iter().collect::<Html>()
    )
}

/// The place of an interval's plan among the plans. It gives the plan its name and its colour.
fn place(plans: &[Cost<'_>], interval: &StatementInterval) -> Option<usize> {
    plans
        .iter()
        .position(|plan| (plan.first.database, plan.first.plan_id) == (interval.database, interval.plan_id))
}

fn name(place: usize) -> Html {
    key(place, format!("plan {}", place + 1))
}

fn plots(past: &Past, plans: &[Cost<'_>], window: Window) -> Html {
    let Some((_, first)) = past.statements.first() else { return Html::default() };
    let mut drawn = Vec::new();
    for (measure, sum) in PLOTS {
        let mut plot = Plot::new(measure, window, first.at, past.interval());
        for (_, interval) in &past.statements {
            let line = place(plans, interval).unwrap_or(plans.len());
            plot.add(line, interval.at, interval.interval_us, sum(interval) / interval.calls as f64);
        }
        drawn.push(plot.html());
    }
    html!(r#"<div class="plots">{}</div>"#, drawn.into_iter().collect::<Html>())
}

fn plan(visit: &Visit<'_>, plans: &[Cost<'_>], at: usize, pins: &[PinStatus]) -> Html {
    let plan = &plans[at];
    let last = plan.last;
    let time = |moment: i64| units::time_within(moment, visit.window().span());
    let mut badges = Vec::new();
    if let Some(better) = plans.iter().position(|earlier| plan.is_worse_than(earlier)) {
        badges.push(Tone::Bad.badge(format!("slower than plan {}", better + 1)));
    }
    if pins.iter().any(|pin| (pin.database, pin.plan_id) == (last.database, last.plan_id)) {
        badges.push(Tone::Good.badge("pinned"));
    }
    let figures = [
        ("calls", units::count(plan.calls())),
        ("mean time", units::millis(plan.per_call(|it| it.total_us) / 1e3)),
        ("without lock waits", units::millis(plan.work_millis())),
        ("rows read by a call", units::rate(plan.per_call(|it| it.rows_read))),
        ("rows of a call", units::rate(plan.per_call(|it| it.rows))),
        ("round trips of a call", units::rate(plan.per_call(|it| it.round_trips))),
    ];
    let figure = |(what, figure): (&str, String)| html!("<div><dt>{}</dt><dd>{}</dd></div>", what, figure);
    let outline = plan.intervals.iter().map(|it| &it.outline).rfind(|outline| !outline.is_empty());
    let pin = match outline.map(|outline| visit.parts().sql.plan_misfit(outline)) {
        None => note("This plan cannot be pinned."),
        Some(Some(why)) => warning(format!(
            "This plan is no longer possible: {why}. A pin cannot bring it back: create that again as it was."
        )),
        Some(None) => html!(
            r#"<p class="note">To pin it, run this in the database {}:</p><pre class="call">SELECT holdfast_pin_plan({}, {});</pre>"#,
            database(visit, last.database),
            last.query_id.cast_signed(),
            last.plan_id.cast_signed()
        ),
    };
    html!(
        r#"<article class="plan"><h3>{}{}<span class="note">used from {} to {} UTC</span></h3><dl>{}</dl><pre>{}</pre>{}</article>"#,
        name(at),
        badges.into_iter().collect::<Html>(),
        time(plan.first.at),
        time(last.at),
        figures.into_iter().map(figure).collect::<Html>(),
        last.plan,
        pin
    )
}

fn pin_status(visit: &Visit<'_>, pin: &PinStatus) -> Html {
    let state = match &pin.misfit {
        Some(why) => format!(", but the pin does not fit and is ignored: {why}"),
        None => String::new(),
    };
    html!(
        r#"<p class="{}">In the database {} the plan with the id {} is pinned{}. To remove the pin: <code>SELECT holdfast_unpin_plan({});</code></p>"#,
        if pin.misfit.is_some() { "warning" } else { "note" },
        database(visit, pin.database),
        pin.plan_id.cast_signed(),
        state,
        pin.query_id.cast_signed()
    )
}

fn changes(visit: &Visit<'_>, past: &Past, plans: &[Cost<'_>]) -> Html {
    let mut all = costs::plan_changes(&past.statements);
    all.reverse();
    let side = |interval: &StatementInterval| {
        let mean = units::micros(interval.total_us / interval.calls.max(1));
        html!("{}<small>{} for a call</small>", place(plans, interval).map(name).unwrap_or_default(), mean)
    };
    let row = |change: &PlanChange<'_>| {
        let time = Window::around(change.before.at, change.after.at, past.interval());
        [
            ended(visit.window(), change.node, change.after.at),
            side(change.before),
            side(change.after),
            html!(r#"<a href="{}#events">events of that time</a>"#, time.link(Page::History.path())),
        ]
    };
    let columns = [Word("Time (UTC)"), Word("From"), Word("To"), Long("Why")];
    section(&visit.query, ("changes", "Changes of the plan"), &all, |shown| {
        table(columns, shown.iter().map(row), "The plan has not changed in this time.")
    })
}
