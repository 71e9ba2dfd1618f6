//! The first page: what is wrong, the plots, and the nodes.

use std::collections::BTreeMap;

use base::NodeId;
use proto::RangeMode;
use server::peers::inspection::NodeFacts;

use super::html::Column::{Long, Number, Word};
use super::html::{Html, Tone, optional, table, text};
use super::layout::{note, tile, warning};
use super::outage_problems::Present;
use super::overview::Overview;
use super::{Visit, problems, ranges, regions, standby, units};

/// The part of one node in all ranges.
#[derive(Clone, Copy, Default)]
struct Share {
    replicas: u64,
    bytes: u64,
    leaders: u64,
    requests: f64,
}

pub async fn page(visit: &Visit<'_>) -> Html {
    let status = &visit.parts().ranges;
    let (network, me) = (status.peers.network(), status.store.node());
    let (others, listed, conflicts, standby, overview) = tokio::join!(
        visit.parts().facts_of_others(),
        ranges::list(visit),
        unasked_conflicts(visit),
        standby::section(visit),
        visit.console.overviews.get(visit, "", Box::pin(Overview::new(visit)))
    );
    let facts: BTreeMap<NodeId, NodeFacts> =
        others.found.into_iter().chain([(me, visit.here().facts())]).collect();
    let all = listed.as_deref().unwrap_or_default();
    let regions = regions::section(visit.parts(), all).await;
    let mut shares: BTreeMap<NodeId, Share> = BTreeMap::new();
    for range in all {
        for replica in &range.descriptor.replicas {
            let share = shares.entry(replica.node).or_default();
            share.replicas += 1;
            share.bytes += range.bytes;
            if range.leaseholder == Some(replica.node) {
                share.leaders += 1;
                share.requests += ranges::requests(range);
            }
        }
    }

    let (nodes, summary) = (network.nodes(), status.overview.summary());
    let is_live = |node| node == me || network.is_live(node) || facts.contains_key(&node);
    let is_sick = |node| network.condition_of(node).is_some_and(|condition| condition.sickness().is_some());
    let down: Vec<NodeId> = nodes.iter().map(|entry| entry.node).filter(|node| !is_live(*node)).collect();
    let live = nodes.len() - down.len();
    let in_mode = |modes: &[RangeMode]| all.iter().filter(|range| modes.contains(&range.mode)).count() as u64;
    let (lacking, unavailable) = (
        in_mode(&[RangeMode::Recovery, RangeMode::Degraded, RangeMode::Floor]),
        in_mode(&[RangeMode::Floor]),
    );
    let unless_zero = |count: u64, tone| if count == 0 { Tone::Good } else { tone };
    let mut tiles = vec![tile(
        unless_zero(down.len() as u64, Tone::Bad),
        format!("{live} of {}", nodes.len()),
        "nodes live",
    )];
    if listed.is_ok() {
        tiles.extend([
            tile(Tone::Plain, units::count(all.len() as u64), "ranges"),
            tile(unless_zero(lacking, Tone::Warn), units::count(lacking), "ranges not at target"),
            tile(unless_zero(unavailable, Tone::Bad), units::count(unavailable), "ranges unavailable"),
            tile(Tone::Plain, units::rate(all.iter().map(ranges::requests).sum()), "requests per second"),
            tile(
                Tone::Plain,
                units::bytes(all.iter().map(|range| range.bytes).sum()),
                "data, without copies",
            ),
        ]);
    }

    let rows = nodes.iter().map(|entry| {
        let (node, facts, known) = (entry.node, facts.get(&entry.node), summary.node(entry.node));
        let share = listed.is_ok().then(|| shares.get(&node).copied().unwrap_or_default());
        let state = match network.silent_for(node) {
            _ if is_sick(node) => Tone::Bad.badge("sick"),
            Some(silent) if !is_live(node) => {
                Tone::Bad.badge(format!("silent for {}", units::millis(silent.as_secs_f64() * 1e3)))
            }
            _ if !is_live(node) => Tone::Bad.badge("silent"),
            _ if known.is_some_and(|known| known.leaving) => Tone::Warn.badge("leaving"),
            _ if facts.is_some_and(|facts| facts.quarantined > 0) => Tone::Warn.badge("rebuilding"),
            _ => Tone::Good.badge("live"),
        };
        let locality =
            facts.map(|facts| facts.locality.clone()).or(known.map(|known| known.locality.to_string()));
        let versions = if node == me { Some(network.versions()) } else { network.versions_of(node) };
        [
            text(node.0),
            state,
            html!("{}<small>{}</small>", entry.addr, optional(locality)),
            optional(share.map(|share| units::count(share.replicas))),
            optional(share.map(|share| units::count(share.leaders))),
            optional(share.map(|share| units::bytes(share.bytes))),
            optional(share.filter(|_| facts.is_some()).map(|share| units::rate(share.requests))),
            optional(facts.map(|facts| units::count(facts.sessions))),
            optional(facts.map(|facts| {
                format!("{} of {}", units::bytes(facts.memory.0), units::bytes(facts.memory.1))
            })),
            optional(facts.map(|facts| units::millis(facts.uptime.as_secs_f64() * 1e3))),
            optional(versions.map(|versions| versions.newest)),
        ]
    });
    let columns = [
        Word("Node"),
        Word("State"),
        Long("Address"),
        Number("Replicas"),
        Number("Leaders"),
        Number("Data"),
        Number("Requests/s"),
        Number("Sessions"),
        Number("Query memory"),
        Number("Uptime"),
        Number("Version"),
    ];
    let mut present = Present { visit, down: &down, ranges: all }.problems(&overview.outages);
    present.extend(problems::of_pins(visit));
    if let Some((tile, problems)) = standby {
        tiles.insert(0, tile);
        present.extend(problems);
    }
    html!(
        r#"{}{}{}{}{}{}{}<div class="tiles">{}</div>{}{}{}"#,
        problems::banner(present.iter().chain(&overview.problems).collect(), &visit.query),
        ranges::warnings(&listed),
        conflicts,
        visit.missing(&others.missing, "Its load, sessions and memory are not known."),
        visit.window().controls(&visit.query, ""),
        overview.plots,
        if visit.window().is_live { Html::default() } else { html!("<h2>The cluster now</h2>") },
        tiles.into_iter().collect::<Html>(),
        table(columns, rows, "There are no nodes."),
        regions,
        note(format!(
            "The cluster version is {}. Sizes are estimates of the data on disk.",
            network.versions().active
        ))
    )
}

/// A warning for each database whose clients have got 40001 without asking for SERIALIZABLE, at any node.
async fn unasked_conflicts(visit: &Visit<'_>) -> Html {
    let others = visit.parts().unasked_conflicts_of_others().await;
    let mut databases = visit.parts().sql.unasked_conflicts_here();
    databases.extend(others.found.into_iter().flat_map(|(_, names)| names));
    databases.sort();
    databases.dedup();
    databases.iter().map(|name| warning(exec::unasked_conflicts::advice(name))).collect()
}
