//! EXPLAIN: plans in PostgreSQL's text format and as JSON, with what EXPLAIN ANALYZE has measured.
//!
//! ```text
//!   plan::Query ── shape.rs ──► ExplainNode (names, conditions, children) ── text or JSON ──► lines
//! ```
//! Nodes that only compute columns are not shown, as in PostgreSQL; conditions of a Filter stand at the node below
//! it; subqueries stand below the node whose rows they extend, as SubPlan or (if they run once) InitPlan.

mod shape;

use std::fmt::Write as _;
use std::time::Duration;

use datum::Result;

use crate::plan::{Plan, Query};
use crate::statement::{Explain, ExplainFormat, StatementKind};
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
}

/// What the reads of a node or of a statement have cost, in total over all loops.
#[derive(Clone, Copy, Debug, Default)]
pub struct ReadCounts {
    /// Rows and index entries, also those that a filter has dropped.
    pub rows: u64,
    /// Waits for other nodes.
    pub round_trips: u64,
    /// Waits for other regions.
    pub far_round_trips: u64,
}

impl ReadCounts {
    /// The sum of both.
    pub fn plus(self, other: ReadCounts) -> ReadCounts {
        ReadCounts {
            rows: self.rows + other.rows,
            round_trips: self.round_trips + other.round_trips,
            far_round_trips: self.far_round_trips + other.far_round_trips,
        }
    }

    /// What was counted after `earlier`.
    pub fn since(self, earlier: ReadCounts) -> ReadCounts {
        ReadCounts {
            rows: self.rows.saturating_sub(earlier.rows),
            round_trips: self.round_trips.saturating_sub(earlier.round_trips),
            far_round_trips: self.far_round_trips.saturating_sub(earlier.far_round_trips),
        }
    }

    fn named(self) -> impl Iterator<Item = (&'static str, u64)> {
        let far = (self.far_round_trips > 0).then_some(("Far Round Trips", self.far_round_trips));
        [("Rows Read", self.rows), ("Round Trips", self.round_trips)].into_iter().chain(far)
    }
}

/// The lines of an EXPLAIN (one, with line breaks, for JSON). `actual` gives what ANALYZE measured of a node of the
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
    render_with(query, explain, actual, whole, None)
}

/// [`render`] with one more property of the top node, which only the executor knows: its name and value.
///
/// # Errors
/// None at present.
pub fn render_with(
    query: &Query,
    explain: &Explain,
    actual: &dyn Fn(&Plan) -> Option<Actual>,
    whole: Option<(Duration, ReadCounts)>,
    property: Option<(&'static str, String)>,
) -> Result<Vec<String>> {
    let mut root = shape::query(query, explain.verbose);
    root.properties.extend(property.map(|(name, text)| (name, Value::Text(text))));
    let out = Output { explain, actual, analyzed: whole.is_some() };
    match explain.format {
        ExplainFormat::Text => {
            let mut lines = Vec::new();
            out.text(&root, 0, true, &mut lines);
            if let Some((took, reads)) = whole.filter(|_| explain.summary) {
                lines.extend(reads.named().map(|(name, count)| format!("Total {name}: {count}")));
                lines.push(format!("Execution Time: {:.3} ms", millis(took)));
            }
            Ok(lines)
        }
        ExplainFormat::Json => {
            let mut json = String::from("[\n  {\n    \"Plan\": ");
            out.json(&root, 2, None, &mut json);
            if let Some((took, reads)) = whole.filter(|_| explain.summary) {
                for (name, count) in reads.named() {
                    let _ = write!(json, ",\n    \"Total {name}\": {count}");
                }
                let _ = write!(
                    json,
                    ",\n    \"Triggers\": [\n    ],\n    \"Execution Time\": {:.3}",
                    millis(took)
                );
            }
            json.push_str("\n  }\n]");
            Ok(vec![json])
        }
    }
}

/// EXPLAIN of a statement without a plan.
pub fn utility(kind: &StatementKind, format: ExplainFormat) -> Vec<String> {
    let _ = kind;
    match format {
        ExplainFormat::Text => vec!["Utility statements have no plan structure".to_owned()],
        ExplainFormat::Json => vec!["[\n  \"Utility Statement\"\n]".to_owned()],
    }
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

    /// The second plan of a way out is shown with VERBOSE, or if it has run.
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
            for actual in node.plans.iter().filter_map(|plan| (self.actual)(plan)) {
                if actual.removed_by_keys > 0 {
                    let removed = actual.removed_by_keys as f64 / actual.loops.max(1) as f64;
                    out.push(("Rows Removed by Join Keys".to_owned(), Value::Number(removed.round())));
                }
                if actual.removed_by_top > 0 {
                    let removed = actual.removed_by_top as f64 / actual.loops.max(1) as f64;
                    out.push(("Rows Removed by Top-N".to_owned(), Value::Number(removed.round())));
                }
                if actual.joined_shards > 0 {
                    out.push(("Joined In Shards".to_owned(), Value::Number(actual.joined_shards as f64)));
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
                        " (actual time={:.3}..{:.3} rows={:.0} loops={})",
                        m.startup, m.total, m.rows, m.loops
                    );
                }
                Some(m) => {
                    let _ = write!(line, " (actual rows={:.0} loops={})", m.rows, m.loops);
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

    fn json(
        &self,
        node: &ExplainNode<'_>,
        depth: usize,
        place: Option<(&str, Option<&str>)>,
        out: &mut String,
    ) {
        let pad = "  ".repeat(depth + 1);
        let mut fields: Vec<(String, String)> = vec![("Node Type".to_owned(), quote(node.kind))];
        if let Some((relationship, subplan)) = place {
            fields.push(("Parent Relationship".to_owned(), quote(relationship)));
            if let Some(subplan) = subplan {
                fields.push(("Subplan Name".to_owned(), quote(subplan)));
            }
        }
        for (name, value) in &node.facts {
            fields.push(((*name).to_owned(), quote(value)));
        }
        fields.push(("Parallel Aware".to_owned(), "false".to_owned()));
        fields.push(("Async Capable".to_owned(), "false".to_owned()));
        let plan = node.plan();
        if self.explain.costs {
            fields.push(("Startup Cost".to_owned(), format!("{:.2}", node.startup_cost)));
            fields.push(("Total Cost".to_owned(), format!("{:.2}", plan.cost.max(node.startup_cost))));
            fields.push(("Plan Rows".to_owned(), format!("{:.0}", plan.rows.max(0.0))));
            fields.push(("Plan Width".to_owned(), node.width.to_string()));
        }
        if self.analyzed {
            let m = self.measured(node);
            let m = m.unwrap_or(PerLoop { startup: 0.0, total: 0.0, rows: 0.0, loops: 0 });
            if self.explain.timing {
                fields.push(("Actual Startup Time".to_owned(), format!("{:.3}", m.startup)));
                fields.push(("Actual Total Time".to_owned(), format!("{:.3}", m.total)));
            }
            fields.push(("Actual Rows".to_owned(), format!("{:.0}", m.rows)));
            fields.push(("Actual Loops".to_owned(), m.loops.to_string()));
        }
        for (name, value) in self.properties(node) {
            let value = match value {
                Value::Text(text) => quote(&text),
                Value::Number(n) => format!("{n}"),
                Value::List(items) => {
                    let items: Vec<String> = items.iter().map(|item| quote(item)).collect();
                    format!("[{}]", items.join(", "))
                }
            };
            fields.push((name, value));
        }
        out.push_str("{\n");
        for (i, (name, value)) in fields.iter().enumerate() {
            if i > 0 {
                out.push_str(",\n");
            }
            let _ = write!(out, "{pad}{}: {value}", quote(name));
        }
        if !node.children.is_empty() {
            let _ = write!(out, ",\n{pad}\"Plans\": [\n");
            for (i, child) in self.children(node).into_iter().enumerate() {
                out.push_str(if i > 0 { ",\n" } else { "" });
                let _ = write!(out, "{pad}  ");
                self.json(&child.node, depth + 2, Some((child.relationship, child.subplan.as_deref())), out);
            }
            let _ = write!(out, "\n{pad}]");
        }
        let _ = write!(out, "\n{}}}", "  ".repeat(depth));
    }
}

/// A JSON string.
fn quote(text: &str) -> String {
    let mut out = String::with_capacity(text.len() + 2);
    out.push('"');
    for c in text.chars() {
        match c {
            '"' => out.push_str("\\\""),
            '\\' => out.push_str("\\\\"),
            '\n' => out.push_str("\\n"),
            '\r' => out.push_str("\\r"),
            '\t' => out.push_str("\\t"),
            c if c < ' ' => {
                let _ = write!(out, "\\u{:04x}", c as u32);
            }
            c => out.push(c),
        }
    }
    out.push('"');
    out
}
