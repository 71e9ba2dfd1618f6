//! The id of a plan: a fingerprint of its shape, without constants, costs and estimates.
//!
//! It covers the kinds and the order of the nodes, and the table, the index and the depth of the bounds of each scan.
//! It leaves out filters and projections, which constants can remove. An index counts by its definition, so one that is
//! built again keeps its plans. The largest partition stands for all partitions that a scan reads.
//!
//! The history and the pins store these numbers: all nodes and all releases must compute the same ones.

use catalog::{IndexId, IndexKeyKind, TableDescriptor, layout};
use sql_parser::stack::with_stack;

use super::{ApplyKind, KeyBounds, KeySource, Plan, PlanKind, Query, Scan};

struct Fingerprint(u64);

impl Fingerprint {
    fn new() -> Fingerprint {
        Fingerprint(0xcbf2_9ce4_8422_2325)
    }

    fn add(&mut self, value: u64) {
        let mixed = (self.0 ^ value).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        self.0 = mixed ^ (mixed >> 29);
    }

    fn add_text(&mut self, text: &str) {
        text.bytes().for_each(|byte| self.add(u64::from(byte)));
        self.add(u64::MAX);
    }

    fn add_scan(&mut self, scan: &Scan) {
        self.add(u64::from(scan.relation.table.0));
        self.add(u64::from(scan.relation.occurrence));
        self.add(path_signature(&scan.table, scan.index, &scan.bounds, scan.ordered));
        if let Some(search) = &scan.search {
            self.add(signatures_searched(&scan.table, &search.source).fold(1, u64::wrapping_add));
        }
    }

    fn add_plan(&mut self, plan: &Plan) {
        if let (PlanKind::Append(members), Some(largest)) = (&plan.kind, plan.largest_member) {
            return members.get(largest as usize).into_iter().for_each(|member| self.add_plan(member));
        }
        if let Some((kind, detail)) = node(plan) {
            self.add((detail << 8) | u64::from(kind));
        }
        with_stack(|| {
            match &plan.kind {
                PlanKind::Scan(scan) | PlanKind::LookupJoin { right: scan, .. } => self.add_scan(scan),
                PlanKind::WayOut(plans) => self.add_plan(&plans.whole),
                PlanKind::VectorSearch(search) => {
                    self.add(index_signature(&search.table, search.index));
                    self.add_plan(&search.exact);
                }
                PlanKind::ByRow { plans, .. } => plans.iter().for_each(|own| self.add_plan(&own.plan)),
                _ => {}
            }
            plan.visit_inputs(&mut |input| self.add_plan(input));
        });
    }
}

/// A number for the kind of a node, and one for what else counts.
fn node(plan: &Plan) -> Option<(u8, u64)> {
    use PlanKind::*;
    Some(match &plan.kind {
        Filter { .. } | Project { .. } => return None,
        Values(_) => (1, 0),
        Scan(_) => (2, 0),
        VirtualScan(table, _) => (3, u64::from(table.id.0)),
        FunctionScan { .. } => (4, 0),
        ProjectSet { .. } => (5, 0),
        Limit { .. } => (6, 0),
        Sort { presorted, .. } => (7, u64::from(*presorted > 0)),
        Distinct { .. } => (8, 0),
        DistinctOn { .. } => (9, 0),
        Aggregate { presorted, .. } => (10, u64::from(!presorted.is_empty())),
        Window { flow, .. } => (11, u64::from(flow.is_presorted)),
        NestedLoopJoin { kind, .. } => (12, *kind as u64),
        HashJoin { kind, .. } => (13, *kind as u64),
        LookupJoin { kind, keys, .. } => (14, ((keys.len() as u64) << 8) | (*kind as u64)),
        Apply { kind: ApplyKind::Lateral { .. }, bind, .. } => (15, u64::from(bind.is_empty())),
        Apply { bind, .. } => (16, u64::from(bind.is_empty())),
        WayOut(_) => (17, 0),
        Append(inputs) => (18, inputs.len() as u64),
        SetOp { .. } => (19, 0),
        Recursive { .. } => (20, 0),
        WorkScan(_) => (21, 0),
        CteScan(at) => (22, *at as u64),
        With { ctes, .. } => (23, ctes.len() as u64),
        LockRows { .. } => (24, 0),
        Insert { table, .. } => (25, u64::from(table.id.0)),
        Update { table, .. } => (26, u64::from(table.id.0)),
        Merge { table, .. } => (27, u64::from(table.id.0)),
        Delete { table, .. } => (28, u64::from(table.id.0)),
        ByRow { .. } => (29, 0),
        VectorSearch(_) => (30, 0),
    })
}

/// It is never 0.
pub(crate) fn plan_id(query: &Query) -> u64 {
    let mut id = Fingerprint::new();
    query.plans().for_each(|plan| id.add_plan(plan));
    id.0.max(1)
}

/// A number for the definition of an index. It is the same in all partitions of a table, and never 0.
pub(crate) fn index_signature(table: &TableDescriptor, index: IndexId) -> u64 {
    let Some(index) = table.index(index).filter(|_| !layout::is_primary_index(table, index)) else {
        return 1;
    };
    let name = |id: catalog::ColumnId| {
        table.columns.iter().find(|column| column.id == id).map_or("", |it| it.name.as_str())
    };
    let mut signature = Fingerprint::new();
    signature.add_text(&index.method.name);
    for key in &index.keys {
        signature.add_text(match &key.what {
            IndexKeyKind::Column(id) => name(*id),
            IndexKeyKind::Expression(text, _) => text.as_str(),
        });
        signature.add(2 * u64::from(key.desc) + u64::from(key.nulls_first));
    }
    index.method.classes.iter().for_each(|class| signature.add_text(class));
    index.include.iter().for_each(|id| signature.add_text(name(*id)));
    signature.add_text(index.predicate.as_deref().unwrap_or_default());
    signature.add(2 * u64::from(index.buckets.unwrap_or(0)) + u64::from(index.unique));
    signature.0.max(2)
}

/// The indexes that have one of these signatures.
pub(crate) fn indexes_like(table: &TableDescriptor, signatures: &[u64]) -> Vec<IndexId> {
    let all = table.indexes.iter().map(|index| index.id);
    all.filter(|id| signatures.contains(&index_signature(table, *id))).collect()
}

/// A number for an index and the way in which it is read.
pub(crate) fn path_signature(
    table: &TableDescriptor,
    index: IndexId,
    bounds: &[KeyBounds],
    is_ordered: bool,
) -> u64 {
    let mut signature = Fingerprint::new();
    signature.add(index_signature(table, index));
    signature.add(bounds.iter().map(KeyBounds::depth).min().unwrap_or(0) as u64);
    signature.add(u64::from(is_ordered));
    signature.0
}

/// The signatures of the indexes that a search reads.
pub(crate) fn signatures_searched(table: &TableDescriptor, source: &KeySource) -> impl Iterator<Item = u64> {
    let read = table.indexes.iter().filter(move |index| source.reads(index.id));
    read.map(move |index| index_signature(table, index.id))
}
