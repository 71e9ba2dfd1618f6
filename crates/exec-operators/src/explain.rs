//! EXPLAIN: the plan as text, with the measurements of EXPLAIN ANALYZE.

use std::time::Duration;

use base::map::HashMap;
use datum::Result;
use sql::explain::ReadCounts;
use sql::plan::{Plan, Query};
use sql::statement::{Explain, ExplainFormat};
use sql::{Statement, StatementKind};

use crate::Profile;
use crate::dml::commutative::Way;

/// A plan for the slow-statement log. It has no constants if its statement `is_secret`, or if the plan may contain a secret
/// itself, for example from a view.
pub fn for_log(query: &Query, is_secret: bool) -> String {
    let lines = |costs| {
        let explain = Explain {
            analyze: false,
            verbose: false,
            costs,
            timing: false,
            summary: false,
            buffers: false,
            format: ExplainFormat::Text,
            extras: Default::default(),
            statement: Statement::Nothing(""),
            kind: StatementKind::Select,
        };
        render(&explain, query, None, None, None).unwrap_or_default()
    };
    let plan = (!is_secret).then(|| lines(true).join("\n"));
    plan.filter(|plan| !sql::is_sensitive(plan)).unwrap_or_else(|| {
        let redacted = |line: &String| {
            let indent = line.len() - line.trim_start_matches(' ').len();
            format!("{:indent$}{}", "", sql::without_constants(line))
        };
        lines(false).iter().map(redacted).collect::<Vec<_>>().join("\n")
    })
}

/// The lines of an EXPLAIN. `measured`: the measurements of ANALYZE by plan node, the total time, and all reads.
pub fn render(
    explain: &Explain,
    query: &Query,
    measured: Option<(&HashMap<usize, Profile>, Duration, ReadCounts)>,
    counters: Option<Way>,
    serialized: Option<(Duration, u64)>,
) -> Result<Vec<String>> {
    let lookup = |plan: &Plan| {
        let profile = measured.as_ref()?.0.get(&crate::node_id(plan))?;
        Some(sql::explain::Actual {
            rows: profile.rows,
            loops: profile.loops,
            startup: profile.first,
            total: profile.total,
            reads: profile.reads,
            removed_by_keys: profile.removed_by_keys,
            removed_by_top: profile.removed_by_top,
            is_in_scan: profile.is_in_scan,
            joined_shards: profile.joined_shards,
            scanned_keys: profile.scanned_keys,
            search: profile.search,
        })
    };
    let whole = measured.map(|(_, took, reads)| (took, reads));
    sql::explain::render_with(query, explain, &lookup, whole, counters.map(Way::shown), serialized)
}
