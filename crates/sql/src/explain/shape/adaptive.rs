//! The nodes that decide at run time how they find their rows: scans with a search, ways out, and vector searches.

use catalog::IndexId;

use super::{Child, ExplainNode, OTHERWISE, Shape, Value, text};
use crate::deparse::quote_identifier;
use crate::plan::{KeySearch, KeySource, Plan, Scan, VectorSearch, WayOut};

impl<'p> Shape<'p> {
    pub(super) fn way_out(&mut self, plan: &'p Plan, plans: &'p WayOut) -> ExplainNode<'p> {
        let mut shown = self.unary(plan, "Way Out", &plans.early);
        let name = if plans.tries_whole { "Turns After Rows" } else { "After Rows" };
        shown.properties.push((name, Value::List(plans.rounds.iter().map(u64::to_string).collect())));
        let node = self.node(&plans.whole);
        shown.children.push(Child { relationship: OTHERWISE, subplan: Some(OTHERWISE.to_owned()), node });
        shown
    }

    pub(super) fn vector_search(&mut self, plan: &'p Plan, search: &'p VectorSearch) -> ExplainNode<'p> {
        self.searches.push(search);
        let mut shown = self.unary(plan, "Vector Search", &search.approximate);
        if !search.bounds.is_empty() {
            let bounds = search.bounds.iter().map(|bound| self.show(&bound.condition, &[plan]));
            shown.properties.push(("Distance Bound", text(super::and(bounds.collect()))));
        }
        let node = self.node(&search.exact);
        shown.children.push(Child { relationship: OTHERWISE, subplan: Some(OTHERWISE.to_owned()), node });
        shown
    }

    /// The scan of the work table of a vector search.
    pub(super) fn candidates(&self, plan: &'p Plan, search: &VectorSearch) -> ExplainNode<'p> {
        let table = &search.table;
        let index = table.index(search.index).map_or("", |index| index.name.as_str());
        let mut shown = self.shown(plan, "Index Scan");
        shown.title =
            format!("Index Scan using {} on {}", quote_identifier(index), quote_identifier(&table.name));
        shown.facts.extend([("Index Name", index.to_owned()), ("Relation Name", table.name.clone())]);
        shown.properties.push(("Order By", text(self.over_table(&search.distance, table))));
        if let Some(filter) = &search.filter {
            shown.properties.push(("Filter", text(self.over_table(filter, table))));
        }
        shown
    }

    pub(super) fn search(&self, plan: &'p Plan, scan: &Scan, search: &KeySearch) -> ExplainNode<'p> {
        let mut shown = self.shown(plan, "Bitmap Heap Scan");
        shown.title = format!("{} on {}", shown.kind, quote_identifier(&scan.table.name));
        shown.facts.push(("Relation Name", scan.table.name.clone()));
        shown.properties.push(("Search", text(self.source(scan, &search.source))));
        if let Some(condition) = self.bounds(scan) {
            shown.properties.push((OTHERWISE, text(format!("{} {condition}", index_name(scan, scan.index)))));
        }
        self.scan_rest(&mut shown, scan);
        shown
    }

    fn source(&self, scan: &Scan, source: &KeySource) -> String {
        let joined = |parts: &[KeySource], word: &str| {
            format!("({})", parts.iter().map(|part| self.source(scan, part)).collect::<Vec<_>>().join(word))
        };
        match source {
            KeySource::All(parts) => joined(parts, " AND "),
            KeySource::Any(parts) => joined(parts, " OR "),
            KeySource::Nearest(nearest) => format!("nearest in {}", index_name(scan, nearest.index)),
            KeySource::RowIds(_) => "ctid".to_owned(),
            KeySource::Entries { index, .. }
            | KeySource::Terms { index, .. }
            | KeySource::Overlaps { index, .. } => index_name(scan, *index),
        }
    }
}

fn index_name(scan: &Scan, index: IndexId) -> String {
    quote_identifier(scan.table.index(index).map_or("", |index| index.name.as_str()))
}
