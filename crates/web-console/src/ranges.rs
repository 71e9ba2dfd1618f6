//! The pages about ranges: all of them, the busiest ones, and the last decisions about them.

use std::sync::Arc;
use std::time::Duration;

use base::unicode;
use base::{GroupId, NodeId, Span};
use exec::KeyNames;
use exec::table_reports::TableName;
use proto::{RangeMode, RangeStatus};
use server::peers::range_status::covers;
use server::placement::overview::RangeCosts;

use super::html::Column::{Long, Number, Word};
use super::html::{Html, Tone, code, optional, table, text};
use super::layout::{Page, choices, note, only_table, paged, search, warning};
use super::{Visit, units};

const LIST_WITHIN: Duration = Duration::from_secs(10);
/// As in SHOW HOT RANGES.
const HOT_MIN: f64 = 0.1;
const KEY_BYTES_MAX: usize = 120;
/// The number of tables that are named for a range.
const TABLES_MAX: usize = 3;

/// All ranges in key order, or why they cannot be listed.
pub type Listed = Result<Vec<RangeStatus>, String>;

pub async fn list(visit: &Visit<'_>) -> Arc<Listed> {
    let listing = async {
        match tokio::time::timeout(LIST_WITHIN, visit.parts().ranges.all_with_unflushed(&Span::all())).await {
            Ok(listed) => listed.map(without_stale_leaders).map_err(|error| error.to_string()),
            Err(_) => Err(format!("no answer within {} s", LIST_WITHIN.as_secs())),
        }
    };
    visit.console.ranges.get(listing).await
}

/// A replica remembers its last leader after the quorum is lost.
fn without_stale_leaders(mut all: Vec<RangeStatus>) -> Vec<RangeStatus> {
    for range in all.iter_mut().filter(|range| range.mode == RangeMode::Floor) {
        (range.leaseholder, range.load) = (None, None);
    }
    all
}

/// Says what is wrong with the ranges, or is not known about them.
pub fn warnings(listed: &Listed) -> Html {
    let all = match listed {
        Ok(all) => all,
        Err(why) => return warning(format!("The ranges cannot be listed: {why}.")),
    };
    let count = |is: fn(&RangeStatus) -> bool, what: &str| {
        let count = all.iter().filter(|range| is(range)).count();
        (count > 0).then(|| {
            warning(format!("{what}: {} of {}.", units::count(count as u64), units::count(all.len() as u64)))
        })
    };
    let gaps = (!covers(all, &Span::all()))
        .then(|| warning("Some ranges are missing here: no node that answers has them."));
    let floor = count(
        |range| range.mode == RangeMode::Floor,
        "Ranges without a leaseholder, whose statements wait or fail",
    );
    let unknown = count(
        |range| range.mode != RangeMode::Floor && range.load.is_none(),
        "Ranges whose leaseholder has not reported their load",
    );
    [gaps, floor, unknown].into_iter().flatten().collect()
}

pub fn requests(range: &RangeStatus) -> f64 {
    range.load.as_ref().map_or(0.0, |load| load.requests)
}

fn mode(mode: RangeMode) -> Html {
    let tone = match mode {
        RangeMode::Target => Tone::Good,
        RangeMode::Recovery | RangeMode::Degraded => Tone::Warn,
        RangeMode::Floor => Tone::Bad,
    };
    tone.badge(mode.name())
}

/// The tables of a range, and its bounds.
fn contents(visit: &Visit<'_>, names: &KeyNames, span: &Span) -> Html {
    let system = (span.start < exec::first_row_key()).then(|| text("system keys"));
    let mut tables: Vec<&TableName> = names.tables_in(span).collect();
    // The table that was asked for must not be among those that are only counted.
    tables.sort_by_key(|table| table.full != visit.query.get("table"));
    let linked = |table: &TableName| {
        let query = visit.query.time().with("database", &table.database).with("table", &table.full);
        match table.has_report {
            true => html!(r#"<a href="{}">{}</a>"#, Page::Tables.link(&query), table.full),
            false => text(&table.full),
        }
    };
    let listed = |(at, name): (usize, Html)| html!("{}{}", if at == 0 { "" } else { ", " }, name);
    let more =
        tables.len().checked_sub(TABLES_MAX).filter(|more| *more > 0).map(|more| format!(" and {more} more"));
    let [start, end] = [&span.start, &span.end].map(|key| code(&names.key(key), KEY_BYTES_MAX));
    html!(
        "{}{}<small>{} to {}</small>",
        system
            .into_iter()
            .chain(tables.into_iter().take(TABLES_MAX).map(linked))
            .enumerate()
            .map(listed)
            .collect::<Html>(),
        optional(more),
        start,
        end
    )
}

fn replicas(visit: &Visit<'_>, range: &RangeStatus) -> Html {
    let status = &visit.parts().ranges;
    let is_live = |node: NodeId| node == status.store.node() || status.peers.network().is_live(node);
    let replica = |replica: &proto::ReplicaDescriptor| match replica.node {
        node if !is_live(node) => Tone::Bad.badge(format!("{} silent", node.0)),
        node if !replica.voter && range.mode == RangeMode::Target => {
            Tone::Plain.badge(format!("{} non-voter", node.0))
        }
        node if !replica.voter => Tone::Warn.badge(format!("{} new", node.0)),
        node => Tone::Plain.badge(node.0),
    };
    html!(
        r#"<span class="replicas">{}</span>"#,
        range.descriptor.replicas.iter().map(replica).collect::<Html>()
    )
}

fn node_list(nodes: &[NodeId]) -> String {
    nodes.iter().map(|node| node.0.to_string()).collect::<Vec<_>>().join(", ")
}

/// The id of a range, and that of its Raft group if it shares one.
fn name(range: &proto::RangeDescriptor) -> Html {
    match range.is_grouped() {
        true => text(format!("{} in group {}", range.range_id().0, range.id.0)),
        false => text(range.id.0),
    }
}

/// The page of all ranges.
pub async fn all(visit: &Visit<'_>) -> Html {
    let (listed, query) = (list(visit).await, &visit.query);
    let (names, wanted) = (visit.observer.key_names(), unicode::to_lowercase(query.get("q").trim()));
    let matches = |range: &&RangeStatus| {
        wanted.is_empty()
            || wanted.parse() == Ok(range.descriptor.range_id().0)
            || wanted.parse() == Ok(range.descriptor.id.0)
            || names
                .tables_in(&range.descriptor.span)
                .any(|table| unicode::to_lowercase(&table.full).contains(&wanted))
    };
    let mut found: Vec<&RangeStatus> = listed.as_deref().unwrap_or_default().iter().filter(matches).collect();
    let only = query.get("table");
    found.retain(|range| {
        only.is_empty() || names.tables_in(&range.descriptor.span).any(|table| table.full == only)
    });
    let counted = |name: &str, count: usize| format!("{name} {}", units::count(count as u64));
    let modes = RangeMode::ALL.map(|mode| {
        (mode.name(), counted(mode.name(), found.iter().filter(|range| range.mode == mode).count()))
    });
    let modes = choices(query, "mode", [("", counted("all", found.len()))].into_iter().chain(modes));
    found.retain(|range| ["", range.mode.name()].contains(&query.get("mode")));
    let (shown, pages) = paged(query, &found);
    let asked: Vec<RangeStatus> = shown.iter().copied().cloned().collect();
    let holders = visit.parts().ranges.lease_holders(&asked, &[Span::all()]).await;
    let rows = shown.iter().map(|range| {
        [
            name(&range.descriptor),
            mode(range.mode),
            contents(visit, &names, &range.descriptor.span),
            replicas(visit, range),
            optional(range.leaseholder.map(|node| node.0)),
            optional(holders.get(&range.descriptor.range_id()).map(|nodes| node_list(nodes))),
            text(units::bytes(range.bytes)),
            optional(range.load.as_ref().map(|load| units::rate(load.requests))),
        ]
    });
    let columns = [
        Word("Range"),
        Word("Mode"),
        Long("Tables and keys"),
        Word("Replicas"),
        Number("Leaseholder"),
        Word("Also read at"),
        Number("Size"),
        Number("Requests/s"),
    ];
    html!(
        r#"{}<div class="controls">{}{}</div>{}{}{}{}"#,
        warnings(&listed),
        modes,
        search(query, "Table or range id", "mode"),
        only_table(query),
        table(columns, rows, "No range matches."),
        pages,
        note(
            "target: all replicas serve. recovery: a replica is missing or catches up. \
             degraded: a replica is unreachable or does not keep up. floor: there is no leaseholder. \
             Also read at: the followers that hold a replica lease on some keys of the range."
        )
    )
}

/// What the planner, which leads the first range, has measured for these ranges.
async fn costs(visit: &Visit<'_>, listed: &Listed, ranges: Vec<GroupId>) -> Option<RangeCosts> {
    let planner = listed.as_ref().ok()?.first()?.leaseholder?;
    visit.parts().range_costs(planner, ranges).await
}

/// The page of the busiest ranges.
pub async fn hot(visit: &Visit<'_>) -> Html {
    let (listed, names) = (list(visit).await, visit.observer.key_names());
    let mut hot: Vec<&RangeStatus> =
        listed.as_deref().unwrap_or_default().iter().filter(|range| requests(range) >= HOT_MIN).collect();
    hot.sort_by(|a, b| requests(b).total_cmp(&requests(a)));
    let most = hot.first().map_or(0.0, |range| requests(range));
    let (shown, pages) = paged(&visit.query, &hot);
    let ids: Vec<GroupId> = shown.iter().map(|range| range.descriptor.id).collect();
    let costs = costs(visit, &listed, ids).await.unwrap_or_default();
    let rows = shown.iter().filter_map(|range| {
        let load = range.load.as_ref()?;
        let hot_key = load.hot_key.as_ref().map(|key| code(&names.key(key), KEY_BYTES_MAX));
        let not_split = load.not_split.as_ref().map(|why| html!("<small>Not split: {}</small>", why));
        Some([
            name(&range.descriptor),
            html!(
                r#"{}<progress max="{}" value="{}"></progress>"#,
                units::rate(load.requests),
                most,
                load.requests
            ),
            text(units::rate(load.writes)),
            contents(visit, &names, &range.descriptor.span),
            [hot_key, not_split].into_iter().flatten().collect(),
            optional(range.leaseholder.map(|node| node.0)),
            mode(range.mode),
            optional(costs.get(&range.descriptor.id).map(|cores| format!("{cores:.3}"))),
        ])
    });
    let columns = [
        Word("Range"),
        Number("Requests/s"),
        Number("Writes/s"),
        Long("Tables and keys"),
        Long("Hot key"),
        Number("Leaseholder"),
        Word("Mode"),
        Number("Cores"),
    ];
    let table = table(columns, rows, "No range has reported requests.");
    let note = note(
        "Rates are averages over about ten seconds. A hot key gets at least a third of the requests. \
         Cores are the planner's estimate of the CPU time that a range takes at its leaseholder.",
    );
    [warnings(&listed), table, pages, note].into_iter().collect()
}

/// The page of splits, merges and moves.
pub async fn decisions(visit: &Visit<'_>) -> Html {
    let status = &visit.parts().ranges;
    let others = visit.parts().range_logs_of_others().await;
    let mut events = status.overview.log().events();
    events.extend(others.found.into_iter().flat_map(|(_, events)| events));
    events.sort_by_key(|event| std::cmp::Reverse(event.at));
    let names = visit.observer.key_names();
    let (shown, pages) = paged(&visit.query, &events);
    let rows = shown.iter().map(|event| {
        let key = event.key.as_ref().map(|key| html!(" at {}", code(&names.key(key), KEY_BYTES_MAX)));
        let error =
            event.error.as_ref().map(|error| html!("<small>{} {}</small>", Tone::Bad.badge("failed"), error));
        [
            text(units::time(exec::to_postgres(event.at))),
            html!(
                r#"<a href="{}">{}</a>"#,
                Page::Ranges.link(&visit.query.time().with("q", &event.range.0.to_string())),
                event.range.0
            ),
            html!("{}{}{}", event.change, key.unwrap_or_default(), error.unwrap_or_default()),
            text(&event.reason),
            text(event.node.0),
        ]
    });
    let columns =
        [Word("Time (UTC)"), Word("Range"), Long("Change"), Long("Reason"), Number("Decided by node")];
    let table = table(columns, rows, "No node has split, merged or moved a range since it started.");
    let note = note("Each node remembers its last 1,000 decisions until it stops.");
    [visit.missing(&others.missing, "Its decisions are missing."), table, pages, note].into_iter().collect()
}
