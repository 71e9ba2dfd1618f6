//! [`LookupSizes`]: what a lookup join must know to replace many lookups by one scan while it runs.

use std::sync::Arc;

use sql_parser::stack::with_stack;

use super::{ApplyKind, Plan, PlanKind, Query, pace};
use crate::effects::volatile;

/// The estimates of a lookup join.
#[derive(Clone, Copy, Debug)]
pub struct LookupSizes {
    /// The rows of the table; [`LookupSizes::UNKNOWN`] without statistics.
    pub table_rows: f32,
    /// The entries of the index that have one key.
    pub key_rows: f32,
    /// The cost of one lookup.
    pub lookup_cost: f32,
    /// How many of the join's rows are read.
    pub demand: Demand,
}

impl LookupSizes {
    /// The rows of a table that may have any size.
    pub const UNKNOWN: f32 = f32::MAX;
}

/// How many of the rows of a node are read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Demand {
    /// The reader may stop after any row. This is also assumed in a statement that writes, locks or has effects.
    Unknown,
    /// All, unless the result of the query is fetched in parts.
    AsFetched,
    /// All, before the query returns another row.
    All,
}

impl Plan {
    /// Whether this node or one below it evaluates a volatile expression.
    pub fn has_volatile_exprs(&self) -> bool {
        self.subtree().into_iter().flat_map(pace::exprs).any(volatile)
    }
}

impl Query {
    /// Sets [`LookupSizes::demand`] of all lookup joins.
    pub(crate) fn set_demands(&mut self) {
        set_demand(&mut self.root, Demand::AsFetched);
        for cte in &mut self.ctes {
            set_demand(&mut Arc::make_mut(cte).plan, Demand::Unknown);
        }
    }
}

fn set_demand(plan: &mut Plan, demand: Demand) {
    use PlanKind as K;
    let all_if = |reads_all: bool, otherwise: Demand| if reads_all { Demand::All } else { otherwise };
    with_stack(|| match &mut plan.kind {
        K::LookupJoin { left, sizes, .. } => {
            sizes.demand = demand;
            set_demand(left, demand);
        }
        K::Filter { input, .. }
        | K::Project { input, .. }
        | K::ProjectSet { input, .. }
        | K::Distinct { input }
        | K::DistinctOn { input, .. }
        | K::With { input, .. } => set_demand(input, demand),
        K::Limit { input, .. } => set_demand(input, Demand::Unknown),
        K::Sort { input, presorted, .. } => set_demand(input, all_if(*presorted == 0, demand)),
        K::Aggregate { input, presorted, .. } => set_demand(input, all_if(presorted.is_empty(), demand)),
        K::Window { input, flow, .. } => {
            let presorted = if flow.run_condition.is_none() { demand } else { Demand::Unknown };
            set_demand(input, all_if(!flow.is_presorted, presorted));
        }
        K::NestedLoopJoin { left, right, .. }
        | K::HashJoin { left, right, .. }
        | K::SetOp { left, right, .. } => {
            set_demand(left, demand);
            set_demand(right, Demand::All);
        }
        K::Apply { input, inner, kind, .. } => {
            set_demand(input, demand);
            set_demand(
                inner,
                if matches!(kind, ApplyKind::Lateral { .. }) { demand } else { Demand::Unknown },
            );
        }
        K::Append(plans) => plans.iter_mut().for_each(|member| set_demand(member, demand)),
        // The joins below the other nodes keep `Demand::Unknown`.
        _ => {}
    });
}
