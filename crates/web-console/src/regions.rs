//! The regions on the first page: their nodes, their ranges, and the round trips between them.

use std::collections::BTreeMap;

use base::NodeId;
use proto::RangeStatus;
use server::pages::Parts;
use server::peers::regions::{self, Distances};

use super::html::Column::{Long, Number, Word};
use super::html::{Html, Tone, table, text};
use super::units;

/// The table of regions. Empty if all nodes are in one.
pub async fn section(parts: &Parts, ranges: &[RangeStatus]) -> Html {
    let peers = &parts.ranges.peers;
    let network = peers.network();
    let all = regions::nodes(network);
    if all.len() < 2 {
        return text("");
    }
    let answers = parts.distances_of_others().await.found;
    let measured: BTreeMap<NodeId, Distances> =
        answers.into_iter().chain([(peers.me().node, regions::distances(network))]).collect();
    let rows = all.iter().map(|(region, nodes)| {
        let live = nodes.iter().filter(|node| network.is_live(**node)).count();
        let tone = match live {
            0 => Tone::Bad,
            _ if live < nodes.len() => Tone::Warn,
            _ => Tone::Good,
        };
        let count = |of: Vec<NodeId>| {
            text(units::count(of.iter().filter(|node| nodes.contains(node)).count() as u64))
        };
        let round_trips = all.keys().filter(|other| *other != region).map(|other| {
            match nodes.iter().filter_map(|node| measured.get(node)?.get(other)).min() {
                Some(round_trip) => format!("{other} {}", units::millis(round_trip.as_secs_f64() * 1e3)),
                None => format!("{other} unknown"),
            }
        });
        [
            text(region),
            tone.badge(format!("{live} of {} live", nodes.len())),
            text(round_trips.collect::<Vec<_>>().join(", ")),
            count(ranges.iter().filter_map(|range| range.leaseholder).collect()),
            count(ranges.iter().flat_map(|range| range.descriptor.voters()).collect()),
            count(ranges.iter().flat_map(|range| range.descriptor.non_voters()).collect()),
        ]
    });
    let columns = [
        Word("Region"),
        Word("Nodes"),
        Long("Round trips"),
        Number("Leaders"),
        Number("Voters"),
        Number("Non-voters"),
    ];
    html!("<h2>Regions</h2>{}", table(columns, rows, "There are no regions."))
}
