//! The page of the tables of a database: sizes, old statistics, unused indexes, and statements that read too much.

use std::cmp::Reverse;

use exec::table_reports::{TableReport, TableReports};
use history::Kind;

use super::costs::Cost;
use super::html::Column::{Long, Number, Word};
use super::html::{Html, Tone, optional, table, text};
use super::layout::{Page, choices, note, only_table, section, warning};
use super::past::Past;
use super::{Visit, statement, units};

/// Statistics are old when so many rows and one of so many have changed. Then ANALYZE is due in the background too.
const CHANGES_MIN: (u64, u64) = (500, 10);
/// A smaller table needs no statistics.
const ROWS_MIN: u64 = 1000;
/// A statement is listed if a call reads so many rows, and so many for each that it returns.
const ROWS_READ_MIN: (f64, f64) = (1000.0, 100.0);

pub async fn page(visit: &Visit<'_>) -> Html {
    let mut databases = visit.observer.databases_with_tables();
    databases.sort_by_key(|(_, name)| *name);
    let wanted = visit.query.get("database");
    let Some((oid, _)) = databases.iter().copied().find(|(_, name)| wanted.is_empty() || *name == wanted)
    else {
        return html!(r#"<p class="empty">There are no tables to show.</p>"#);
    };
    let links = choices(
        &visit.query.with("table", ""),
        "database",
        databases.iter().map(|(_, name)| (*name, (*name).to_owned())),
    );
    let name = format!("tables of {oid}");
    let content = visit.console.pages.get(visit, &name, Box::pin(of_database(visit, oid))).await;
    html!(r#"<div class="controls">{}</div>{}{}"#, links, only_table(&visit.query), *content)
}

async fn of_database(visit: &Visit<'_>, database: u32) -> Html {
    let window = visit.window();
    let kinds = [Kind::Statement];
    let (mut reports, past) =
        tokio::join!(visit.parts().sql.table_reports(database), Past::read(visit, window, &kinds, None));
    reports.tables.retain(|report| ["", report.name.as_str()].contains(&visit.query.get("table")));
    reports.tables.sort_by_key(|report| Reverse(report.bytes + report.index_bytes));
    let mut parts = vec![visit.missing(&reports.missing, "Its last counts are missing.")];
    if !reports.has_all_sizes {
        parts.push(warning("Some ranges were not measured, so sizes are too small."));
    }
    if !reports.has_all_counts && reports.missing.is_empty() {
        parts.push(warning("The saved counters cannot be read, so counts are missing or too small."));
    }
    parts.extend([
        sizes(visit, &reports),
        note("Sizes are those of one replica before compression, with old versions of rows."),
        unused_indexes(visit, &reports),
        wasteful(visit, &past, database),
    ]);
    parts.into_iter().collect()
}

fn sizes(visit: &Visit<'_>, reports: &TableReports) -> Html {
    let largest = reports.tables.first().map_or(0, |report| report.bytes + report.index_bytes);
    let row = |report: &TableReport| {
        let taken =
            report.analyzed_at.map(|at| html!("<small>taken {} ago</small>", units::between(at, visit.now)));
        [
            with_ranges(visit, &report.name),
            html!(
                r#"{}<progress max="{}" value="{}"></progress>"#,
                units::bytes(report.bytes + report.index_bytes),
                largest,
                report.bytes + report.index_bytes
            ),
            text(units::bytes(report.index_bytes)),
            optional(report.counts.map(|counts| units::count(counts.rows))),
            optional(report.counts.map(|counts| units::count(counts.scans))),
            optional(report.counts.map(|counts| units::count(counts.changes))),
            html!("{}{}", statistics(report), taken.unwrap_or_default()),
        ]
    };
    let columns = [
        Long("Table"),
        Number("Size"),
        Number("Of it indexes"),
        Number("Rows"),
        Number("Full scans"),
        Number("Changed since ANALYZE"),
        Word("Statistics"),
    ];
    let old: Vec<&TableReport> = reports.tables.iter().filter(|report| needs_analyze(report)).collect();
    html!(
        "{}{}",
        section(&visit.query, ("statistics", "Old statistics"), &old, |shown| {
            table(columns, shown.iter().copied().map(row), "No table is known to need ANALYZE.")
        }),
        section(&visit.query, ("sizes", "Sizes"), &reports.tables, |shown| {
            table(columns, shown.iter().map(row), "No table stores rows.")
        })
    )
}

/// The name of a table, as a link to its ranges.
fn with_ranges(visit: &Visit<'_>, name: &str) -> Html {
    let link = Page::Ranges.link(&visit.query.time().with("table", name));
    html!(r#"<a href="{}" title="Its ranges">{}</a>"#, link, name)
}

fn needs_analyze(report: &TableReport) -> bool {
    report.counts.is_some_and(|counts| match report.is_analyzed {
        true => counts.changes >= CHANGES_MIN.0 + counts.rows / CHANGES_MIN.1,
        false => counts.rows >= ROWS_MIN,
    })
}

fn statistics(report: &TableReport) -> Html {
    match (report.is_analyzed, needs_analyze(report)) {
        (true, true) => Tone::Warn.badge("old"),
        (false, true) => Tone::Warn.badge("none"),
        (false, false) => Tone::Plain.badge("none"),
        (true, false) if report.counts.is_none() => Html::default(),
        (true, false) => Tone::Good.badge("current"),
    }
}

fn unused_indexes(visit: &Visit<'_>, reports: &TableReports) -> Html {
    let mut all: Vec<(&str, &str, u64)> = Vec::new();
    for report in &reports.tables {
        for (index, bytes) in &report.unused_indexes {
            all.push((index.as_str(), report.name.as_str(), *bytes));
        }
    }
    all.sort_by_key(|(.., bytes)| Reverse(*bytes));
    let if_empty = match reports.has_all_counts {
        true => "Each index has been searched, or enforces a constraint.",
        false => "Without the counts of all nodes, no index is called unused.",
    };
    section(&visit.query, ("indexes", "Unused indexes"), &all, |shown| {
        let rows = shown
            .iter()
            .map(|(index, of, bytes)| [text(index), with_ranges(visit, of), text(units::bytes(*bytes))]);
        table([Long("Index"), Long("Table"), Number("Size")], rows, if_empty)
    })
}

fn wasteful(visit: &Visit<'_>, past: &Past, database: u32) -> Html {
    let intervals = past.statements.iter().map(|(_, it)| it).filter(|it| it.database == database);
    // A good plan of the same statement would hide a bad one.
    let mut all = Cost::by(intervals, |it| (it.role, it.query_id, it.plan_id));
    all.retain(|cost| {
        cost.per_call(|it| it.rows_read) >= ROWS_READ_MIN.0.max(ROWS_READ_MIN.1 * cost.per_call(|it| it.rows))
    });
    all.sort_by_cached_key(|cost| Reverse(cost.sum(|it| it.rows_read)));
    let row = |cost: &Cost<'_>| {
        [
            statement::named(visit, cost.last),
            text(units::rate(cost.per_call(|it| it.rows_read))),
            text(units::rate(cost.per_call(|it| it.rows))),
            text(units::count(cost.calls())),
            text(units::micros(cost.sum(|it| it.total_us))),
        ]
    };
    let columns = [
        Long("Statement"),
        Number("Rows read by a call"),
        Number("Rows of a call"),
        Number("Calls"),
        Number("Total time"),
    ];
    section(&visit.query, ("reads", "Statements that read far more rows than they return"), &all, |shown| {
        html!(
            "{}{}{}",
            visit.window().controls(&visit.query, "database"),
            past.warnings(),
            table(columns, shown.iter().map(row), "None has ended in this time.")
        )
    })
}
