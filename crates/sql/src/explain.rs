//! EXPLAIN: plans in PostgreSQL's formats, with what EXPLAIN ANALYZE has measured.
//!
//! ```text
//!   plan::Query ── shape.rs ──► ExplainNode (names, conditions, children) ── text or document.rs ──► lines
//! ```
//! Nodes that only compute columns are not shown, as in PostgreSQL; conditions of a Filter stand at the node below
//! it; subqueries stand below the node whose rows they extend, as SubPlan or (if they run once) InitPlan.

mod document;
mod shape;
mod summary;

use std::fmt::Write as _;
use std::time::Duration;

use datum::Result;

use crate::plan::{Plan, Query};
use crate::statement::{Explain, ExplainFormat};
use document::{Fields, Item};
use shape::{Child, ExplainNode, OTHERWISE, Value};

/// Measurements of a node.
#[derive(Clone, Copy, Debug, Default)]
pub struct Actual {
    /// Rows that it has returned, in total.
    pub rows: u64,
    /// How often it was started.
    pub loops: u64,
    /// Time until the first rows of the first run.
    pub startup: Duration,
    /// Time spent in it, inputs included.
    pub total: Duration,
    /// Its own reads, without those of its inputs.
    pub reads: ReadCounts,
    /// Rows of a scan that the key filters of joins have dropped, in total.
    pub removed_by_keys: u64,
    /// Rows of a scan that its ranges have left out for ORDER BY with LIMIT, in total.
    pub removed_by_top: u64,
    /// It has run as a part of the program of a scan.
    pub is_in_scan: bool,
    /// The shards whose leaseholders have run this join, in total.
    pub joined_shards: u64,
    /// The keys of a lookup join whose rows a scan has found, in total.
    pub scanned_keys: u64,
    /// The work of a vector search, in total.
    pub search: SearchCounts,
}

/// What a vector search has taken from its index.
#[derive(Clone, Copy, Debug, Default)]
pub struct SearchCounts {
    /// Its rounds.
    pub rounds: u64,
    /// The cells whose entries it has read.
    pub cells: u64,
    /// The entries whose rows it has read.
    pub candidates: u64,
}

impl SearchCounts {
    /// The sum of both.
    #[must_use]
    pub fn plus(self, other: SearchCounts) -> SearchCounts {
        SearchCounts {
            rounds: self.rounds + other.rounds,
            cells: self.cells + other.cells,
            candidates: self.candidates + other.candidates,
        }
    }
}

/// What the reads of a node or of a statement have cost, in total over all loops.
#[derive(Clone, Copy, Debug, Default)]
pub struct ReadCounts {
    /// Rows and index entries, also those that a filter has dropped.
    pub rows: u64,
    /// Those of them that scans have read from the cache of columns.
    pub cached_rows: u64,
    /// Old versions and tombstones that scans have passed.
    pub dead_entries: u64,
    /// Waits for other nodes.
    pub round_trips: u64,
    /// Waits for other regions.
    pub far_round_trips: u64,
    /// Reads that replicas on the node of the session have answered. Only the whole statement has them.
    pub local_reads: u64,
    /// The same for replicas on other nodes.
    pub remote_reads: u64,
}

impl ReadCounts {
    /// The sum of both.
    pub fn plus(self, other: ReadCounts) -> ReadCounts {
        ReadCounts {
            rows: self.rows + other.rows,
            cached_rows: self.cached_rows + other.cached_rows,
            dead_entries: self.dead_entries + other.dead_entries,
            round_trips: self.round_trips + other.round_trips,
            far_round_trips: self.far_round_trips + other.far_round_trips,
            local_reads: self.local_reads + other.local_reads,
            remote_reads: self.remote_reads + other.remote_reads,
        }
    }

    /// What was counted after `earlier`.
    pub fn since(self, earlier: ReadCounts) -> ReadCounts {
        ReadCounts {
            rows: self.rows.saturating_sub(earlier.rows),
            cached_rows: self.cached_rows.saturating_sub(earlier.cached_rows),
            dead_entries: self.dead_entries.saturating_sub(earlier.dead_entries),
            round_trips: self.round_trips.saturating_sub(earlier.round_trips),
            far_round_trips: self.far_round_trips.saturating_sub(earlier.far_round_trips),
            local_reads: self.local_reads.saturating_sub(earlier.local_reads),
            remote_reads: self.remote_reads.saturating_sub(earlier.remote_reads),
        }
    }

    fn named(self) -> impl Iterator<Item = (&'static str, u64)> {
        let far = (self.far_round_trips > 0).then_some(("Far Round Trips", self.far_round_trips));
        let cached = (self.cached_rows > 0).then_some(("Cached Rows", self.cached_rows));
        let dead = (self.dead_entries > 0).then_some(("Dead Entries", self.dead_entries));
        let local = (self.local_reads > 0).then_some(("Local Reads", self.local_reads));
        let remote = (self.remote_reads > 0).then_some(("Remote Reads", self.remote_reads));
        [
            Some(("Rows Read", self.rows)),
            cached,
            dead,
            local,
            remote,
            Some(("Round Trips", self.round_trips)),
            far,
        ]
        .into_iter()
        .flatten()
    }
}

/// The lines of an EXPLAIN (one, with line breaks, for JSON, YAML and XML). `actual` gives what ANALYZE measured of a node of the
/// plan, `whole` how long it ran and what it read; both say nothing without ANALYZE.
///
/// # Errors
/// None at present.
pub fn render(
    query: &Query,
    explain: &Explain,
    actual: &dyn Fn(&Plan) -> Option<Actual>,
    whole: Option<(Duration, ReadCounts)>,
) -> Result<Vec<String>> {
    render_with(query, explain, actual, whole, None, None)
}

/// [`render`] with one more property of the top node, which only the executor knows: its name and value.
/// `serialized` has the time and the bytes that SERIALIZE has measured.
///
/// # Errors
/// None at present.
pub fn render_with(
    query: &Query,
    explain: &Explain,
    actual: &dyn Fn(&Plan) -> Option<Actual>,
    whole: Option<(Duration, ReadCounts)>,
    property: Option<(&'static str, String)>,
    serialized: Option<(Duration, u64)>,
) -> Result<Vec<String>> {
    let mut root = shape::query(query, explain.verbose);
    root.properties.extend(property.map(|(name, text)| (name, Value::Text(text))));
    let out = Output { explain, actual, analyzed: whole.is_some() };
    let summary = summary::entries(query, explain, whole, serialized);
    let write = match explain.format {
        ExplainFormat::Text => {
            let mut lines = Vec::new();
            out.text(&root, 0, true, &mut lines);
            lines.extend(
                summary.into_iter().filter_map(|entry| Some(format!("{}: {}", entry.name, entry.text?))),
            );
            return Ok(lines);
        }
        ExplainFormat::Json => document::json,
        ExplainFormat::Yaml => document::yaml,
        ExplainFormat::Xml => document::xml,
    };
    let mut fields = vec![("Plan".to_owned(), Item::Group(out.fields(&root, None)))];
    fields.extend(summary.into_iter().map(|entry| (entry.name, entry.item)));
    Ok(vec![write(&fields)])
}

fn millis(time: Duration) -> f64 {
    time.as_secs_f64() * 1000.0
}

struct Output<'a> {
    explain: &'a Explain,
    actual: &'a dyn Fn(&Plan) -> Option<Actual>,
    analyzed: bool,
}

/// A time or a row count per loop.
struct PerLoop {
    startup: f64,
    total: f64,
    rows: f64,
    loops: u64,
}

impl Output<'_> {
    fn measured(&self, node: &ExplainNode<'_>) -> Option<PerLoop> {
        let found = node.plans.iter().find_map(|plan| (self.actual)(plan))?;
        if found.loops == 0 {
            return None;
        }
        let loops = found.loops as f64;
        let total = millis(found.total) / loops;
        Some(PerLoop {
            startup: millis(found.startup).min(total),
            total,
            rows: found.rows as f64 / loops,
            loops: found.loops,
        })
    }

    /// The second plan of a way out or of a vector search is shown with VERBOSE, or if it has run.
    fn children<'n, 'p>(&self, node: &'n ExplainNode<'p>) -> Vec<&'n Child<'p>> {
        let is_shown = |child: &&Child<'_>| {
            child.relationship != OTHERWISE || self.explain.verbose || self.measured(&child.node).is_some()
        };
        node.children.iter().filter(is_shown).collect()
    }

    /// Rows that a condition has thrown away, per loop: the first plan's rows are those left.
    fn removed(&self, node: &ExplainNode<'_>) -> Option<f64> {
        let [kept, from, ..] = node.plans.as_slice() else { return None };
        let (kept, from) = ((self.actual)(kept)?, (self.actual)(from)?);
        Some(from.rows.saturating_sub(kept.rows) as f64 / (from.loops.max(1)) as f64)
    }

    fn properties(&self, node: &ExplainNode<'_>) -> Vec<(String, Value)> {
        let mut out = Vec::new();
        for (name, value) in &node.properties {
            out.push(((*name).to_owned(), value.clone()));
            if *name == "Filter"
                && self.analyzed
                && node.filtered
                && let Some(removed) = self.removed(node).filter(|n| *n > 0.0)
            {
                out.push(("Rows Removed by Filter".to_owned(), Value::Number(removed.round())));
            }
        }
        // Without the summary a plan looks as in PostgreSQL, and is the same through each node.
        if self.explain.summary || self.explain.buffers {
            let actual = node.plans.iter().filter_map(|plan| (self.actual)(plan));
            let reads = actual.fold(ReadCounts::default(), |sum, actual| sum.plus(actual.reads));
            let shown = reads.named().filter(|(_, count)| *count > 0);
            out.extend(shown.map(|(name, count)| (name.to_owned(), Value::Number(count as f64))));
            for plan in &node.plans {
                let Some(actual) = (self.actual)(plan) else { continue };
                if actual.removed_by_keys > 0 {
                    let removed = actual.removed_by_keys as f64 / actual.loops.max(1) as f64;
                    out.push(("Rows Removed by Join Keys".to_owned(), Value::Number(removed.round())));
                }
                if actual.removed_by_top > 0 {
                    let removed = actual.removed_by_top as f64 / actual.loops.max(1) as f64;
                    out.push(("Rows Removed by Top-N".to_owned(), Value::Number(removed.round())));
                }
                if actual.joined_shards > 0 {
                    let is_join = matches!(plan.kind, crate::plan::PlanKind::HashJoin { .. });
                    let name = if is_join { "Joined In Shards" } else { "Computed In Shards" };
                    out.push((name.to_owned(), Value::Number(actual.joined_shards as f64)));
                }
                if actual.scanned_keys > 0 {
                    out.push(("Keys Found by Scan".to_owned(), Value::Number(actual.scanned_keys as f64)));
                }
                let SearchCounts { rounds, cells, candidates } = actual.search;
                if rounds > 0 {
                    let counts =
                        [("Search Rounds", rounds), ("Cells Read", cells), ("Candidates", candidates)];
                    out.extend(counts.map(|(name, count)| (name.to_owned(), Value::Number(count as f64))));
                }
                if actual.is_in_scan {
                    out.push(("Evaluated In".to_owned(), Value::Text("scan".to_owned())));
                }
            }
        }
        out
    }

    fn text(&self, node: &ExplainNode<'_>, indent: usize, root: bool, lines: &mut Vec<String>) {
        let mut line = " ".repeat(indent);
        if !root {
            line.push_str("->  ");
        }
        line.push_str(&node.title);
        let plan = node.plan();
        if self.explain.costs {
            let _ = write!(
                line,
                "  (cost={:.2}..{:.2} rows={:.0} width={})",
                node.startup_cost,
                plan.cost.max(node.startup_cost),
                plan.rows.max(0.0),
                node.width
            );
        }
        if self.analyzed {
            match self.measured(node) {
                Some(m) if self.explain.timing => {
                    let _ = write!(
                        line,
                        " (actual time={:.3}..{:.3} rows={} loops={})",
                        m.startup,
                        m.total,
                        self.shown_rows(m.rows),
                        m.loops
                    );
                }
                Some(m) => {
                    let _ = write!(line, " (actual rows={} loops={})", self.shown_rows(m.rows), m.loops);
                }
                None => line.push_str(" (never executed)"),
            }
        }
        lines.push(line);
        let inner = if root { indent + 2 } else { indent + 6 };
        let pad = " ".repeat(inner);
        for (name, value) in self.properties(node) {
            lines.push(match value {
                Value::Text(text) => format!("{pad}{name}: {text}"),
                Value::List(items) => format!("{pad}{name}: {}", items.join(", ")),
                Value::Number(n) => format!("{pad}{name}: {n}"),
            });
        }
        for child in self.children(node) {
            match &child.subplan {
                Some(name) => {
                    lines.push(format!("{pad}{name}"));
                    self.text(&child.node, inner + 2, false, lines);
                }
                None => self.text(&child.node, inner, false, lines),
            }
        }
    }

    /// The measured rows of one loop. PostgreSQL 18 shows their fraction.
    fn shown_rows(&self, rows: f64) -> String {
        if self.explain.extras.is_18 { format!("{rows:.2}") } else { format!("{rows:.0}") }
    }

    /// A node for the structured formats. `place` is where it stands below its parent.
    fn fields(&self, node: &ExplainNode<'_>, place: Option<&Child<'_>>) -> Fields {
        let mut texts = vec![("Node Type", node.kind)];
        texts.extend(place.map(|child| ("Parent Relationship", child.relationship)));
        texts.extend(place.and_then(|child| Some(("Subplan Name", child.subplan.as_deref()?))));
        texts.extend(node.facts.iter().map(|(name, value)| (*name, value.as_str())));
        let mut fields: Fields =
            texts.into_iter().map(|(name, text)| (name.to_owned(), Item::Text(text.to_owned()))).collect();
        let mut plain = |name: &str, value: String| fields.push((name.to_owned(), Item::Plain(value)));
        plain("Parallel Aware", false.to_string());
        plain("Async Capable", false.to_string());
        let plan = node.plan();
        if self.explain.costs {
            plain("Startup Cost", format!("{:.2}", node.startup_cost));
            plain("Total Cost", format!("{:.2}", plan.cost.max(node.startup_cost)));
            plain("Plan Rows", format!("{:.0}", plan.rows.max(0.0)));
            plain("Plan Width", node.width.to_string());
        }
        if self.analyzed {
            let m = self.measured(node).unwrap_or(PerLoop { startup: 0.0, total: 0.0, rows: 0.0, loops: 0 });
            if self.explain.timing {
                plain("Actual Startup Time", format!("{:.3}", m.startup));
                plain("Actual Total Time", format!("{:.3}", m.total));
            }
            plain("Actual Rows", self.shown_rows(m.rows));
            plain("Actual Loops", m.loops.to_string());
        }
        for (name, value) in self.properties(node) {
            let item = match value {
                Value::Text(text) => Item::Text(text),
                Value::Number(n) => Item::Plain(n.to_string()),
                Value::List(items) => Item::Texts(items),
            };
            fields.push((name, item));
        }
        if !node.children.is_empty() {
            let children = self.children(node).into_iter().map(|child| self.fields(&child.node, Some(child)));
            fields.push(("Plans".to_owned(), Item::Groups("Plan", crate::with_stack(|| children.collect()))));
        }
        fields
    }
}
