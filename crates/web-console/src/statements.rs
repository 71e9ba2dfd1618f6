//! The page of statement statistics: the rows of pg_stat_statements and holdfast_multi_range_statements.

use base::unicode;
use exec::statement_stats::StatementRow;

use super::html::Column::{Long, Number};
use super::html::{Html, code, table, text};
use super::layout::{choices, note, paged, search};
use super::{Visit, statement, units};

/// The orders: their values in the query, their titles, and what they sort by. The first is the default.
const ORDERS: [(&str, &str, fn(&StatementRow) -> f64); 6] = [
    ("total", "total time", |row| row.total_ms),
    ("calls", "calls", |row| row.calls as f64),
    ("mean", "mean time", StatementRow::mean_ms),
    ("max", "longest", |row| row.max_ms),
    ("rows", "rows", |row| row.rows as f64),
    ("ranges", "calls in several ranges", |row| row.multi_range.calls as f64),
];

pub async fn page(visit: &Visit<'_>) -> Html {
    let Visit { console, observer, query, .. } = visit;
    let all = console.statements.get(console.parts.sql.statements()).await;
    let wanted = unicode::to_lowercase(query.get("q").trim());
    let seen = all.found.rows.iter().filter(|row| observer.sees_statement(&row.key));
    let total: f64 = seen.clone().map(|row| row.total_ms).sum();
    let mut found: Vec<&StatementRow> =
        seen.filter(|row| wanted.is_empty() || unicode::to_lowercase(&row.text).contains(&wanted)).collect();
    let (.., by) = ORDERS.iter().find(|(name, ..)| *name == query.get("order")).unwrap_or(&ORDERS[0]);
    found.sort_by(|a, b| by(b).total_cmp(&by(a)));
    let (shown, pages) = paged(query, &found);
    let rows = shown.iter().map(|row| {
        let role = observer.role_name(row.key.role).unwrap_or("a dropped role");
        let database = observer.database_name(row.key.database).unwrap_or("a dropped database");
        [
            html!(
                r#"{}<small>{} in {} · <a href="{}">plans</a></small>"#,
                code(&row.text, row.text.len()),
                role,
                database,
                statement::link(visit.window(), row.key.query_id)
            ),
            html!(
                r#"{}<progress max="{}" value="{}"></progress>"#,
                units::millis(row.total_ms),
                total,
                row.total_ms
            ),
            text(units::count(row.calls)),
            text(units::millis(row.mean_ms())),
            text(units::millis(row.max_ms)),
            text(units::count(row.rows)),
            multi_range(row),
        ]
    });
    let columns = [
        Long("Statement"),
        Number("Total time"),
        Number("Calls"),
        Number("Mean time"),
        Number("Longest"),
        Number("Rows"),
        Number("In several ranges"),
    ];
    let mut about = format!(
        "Sums of the statements that have succeeded. The last reset or start of a node was at {} UTC.",
        units::time(all.found.since)
    );
    if all.found.evictions > 0 {
        about.push_str(" Rare statements were dropped for lack of room.");
    }
    if !observer.sees_cluster() {
        about.push_str(" Only the statements of your role are listed.");
    }
    html!(
        r#"{}<div class="controls">{}{}</div>{}{}{}"#,
        visit.missing(&all.missing, "The statements of its sessions are not counted."),
        choices(query, "order", ORDERS.iter().map(|(name, title, _)| (*name, format!("by {title}")))),
        search(query, "Text of a statement", "order"),
        table(columns, rows, "No statement matches."),
        pages,
        note(about)
    )
}

/// How many calls have committed in several ranges, and in how many on average.
fn multi_range(row: &StatementRow) -> Html {
    let calls = units::count(row.multi_range.calls);
    if row.multi_range.calls == 0 {
        return text(calls);
    }
    let ranges = format!("{:.1}", row.multi_range.mean_ranges());
    html!("{}<small>{} ranges</small>", calls, ranges)
}
