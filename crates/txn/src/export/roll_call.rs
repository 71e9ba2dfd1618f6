//! Roll calls: one call to each node tells an export which ranges it can leave out (docs/internals/export.md).
//!
//! A gateway makes one roll call at a time. It serves all exports that end at or below its timestamp.

use std::time::Duration;

use base::{NodeId, Span, Timestamp};
use futures::future::join_all;
use proto::{RollCall, RosterPage};

use super::ExportOptions;
use super::idle_ranges::IdleRanges;
use crate::coordinator::Coordinator;
use crate::push::Peers;

/// An export that begins this much earlier than the last roll call makes its own. So the nodes learn for how long they
/// must list their changed keys.
const SLOWER_BY: Duration = Duration::from_secs(20);
/// A node whose roster changes faster than it is read counts as absent after so many pages.
const PAGES_MAX: usize = 256;

base::threshold! {
    /// An export of more ranges than this first asks all nodes which ranges are idle.
    DIRECT_RANGES_MAX: usize = 4, Count "txn.export_direct_ranges", drawn 0..=2;
}

/// The last roll call of a gateway.
#[derive(Default)]
pub(crate) struct LastRollCall {
    after: Timestamp,
    upto: Timestamp,
    idle: IdleRanges,
}

impl LastRollCall {
    fn serves(&self, export: &ExportOptions) -> bool {
        export.upto <= self.upto && self.after <= export.after.add(SLOWER_BY)
    }
}

impl Coordinator {
    /// The parts of its span that an export must ask for, in key order. B1 holds for the rest. This node's clock must have
    /// passed `upto`.
    pub(super) async fn parts_to_export(&self, export: &ExportOptions) -> Vec<Span> {
        let whole = vec![export.span.clone()];
        let Some(peers) = &self.peers else { return whole };
        if self.has_few_ranges(&export.span).await {
            let last = self.last_roll_call.try_lock().ok().filter(|last| last.serves(export));
            return last.map_or(whole, |last| last.idle.changed_parts(&export.span, export.after));
        }
        let mut last = self.last_roll_call.lock().await;
        if !last.serves(export) {
            let upto = last.upto.max(export.upto);
            let mut asking = Vec::new();
            for node in peers.live_nodes() {
                let call = RollCall { known: last.idle.cursor(node), after: export.after, upto };
                asking.push(read_roster(peers.as_ref(), node, call));
            }
            // Nothing changes before all have answered, so this future may be dropped.
            let answers = join_all(asking).await;
            last.idle.learn(answers);
            last.after = export.after;
            last.upto = upto;
        }
        let parts = last.idle.changed_parts(&export.span, export.after);
        if parts != whole {
            base::sometimes!("an export left out idle ranges");
        }
        parts
    }

    async fn has_few_ranges(&self, span: &Span) -> bool {
        let mut next = span.start.clone();
        for _ in 0..DIRECT_RANGES_MAX.get() {
            if next >= span.end {
                break;
            }
            // The requests of the export handle the error.
            let Ok(end) = self.partition.piece_end(&next).await else { return false };
            next = end;
        }
        next >= span.end
    }
}

async fn read_roster(peers: &dyn Peers, node: NodeId, mut call: RollCall) -> (NodeId, Vec<RosterPage>) {
    let mut pages: Vec<RosterPage> = Vec::new();
    while let Some(page) = peers.roll_call(node, call).await {
        call.known = page.cursor;
        let is_last = page.is_last;
        pages.push(page);
        if is_last || pages.len() >= PAGES_MAX {
            break;
        }
    }
    (node, pages)
}
