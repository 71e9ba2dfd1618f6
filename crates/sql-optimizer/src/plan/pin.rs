//! [`Pin`]: what is needed to make a plan again, whatever the estimates are by then. Users know it as an outline.

use std::sync::Arc;

use catalog::{DescriptorId, IndexState, TableDescriptor};
use datum::PlannerSettings;
use serde::{Deserialize, Serialize};

use super::identity::index_signature;
use super::{Plan, PlanKind, Query, Scan};

/// A plan without its statement. The history and the pins of a cluster store it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pin {
    /// The id that the plan must have.
    pub plan_id: u64,
    /// A bit for each setting, such as `enable_seqscan`, that was off.
    pub switched_off: u16,
    /// What the optimiser has decided by estimates, each with its topic.
    pub decisions: Vec<(u8, u64)>,
    /// What the plan reads. It only serves to say why a pin does not fit.
    pub reads: Vec<PinnedRead>,
}

/// A table or an index that a pinned plan reads.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PinnedRead {
    /// The OID of the table.
    pub table: u32,
    /// The signature of the index.
    pub index: Option<u64>,
    /// As a message names it.
    pub name: String,
}

/// The pin that a plan was made under.
#[derive(Clone, Debug)]
pub struct Pinning {
    /// The pin.
    pub pin: Arc<Pin>,
    /// The plan is the pinned one. Otherwise the pin does not fit, and has had no effect.
    pub is_followed: bool,
}

/// The settings that only choose among plans, in the order of the bits of [`Pin::switched_off`].
fn switches(settings: &mut PlannerSettings) -> [&mut bool; 11] {
    // No `..` here: a new field must not compile until it is decided whether pins keep it.
    let PlannerSettings {
        seqscan,
        indexscan,
        indexonlyscan,
        bitmapscan,
        nestloop,
        hashjoin,
        sort,
        incremental_sort,
        hashagg,
        reorders_joins,
        merges_subqueries,
        partition_pruning: _,
        is_distributed: _,
        work_mem: _,
        node_bytes: _,
    } = settings;
    [
        seqscan,
        indexscan,
        indexonlyscan,
        bitmapscan,
        nestloop,
        hashjoin,
        sort,
        incremental_sort,
        hashagg,
        reorders_joins,
        merges_subqueries,
    ]
}

impl Pin {
    /// The settings of a session, with the switches as they were for the pinned plan.
    pub(crate) fn settings(&self, mut settings: PlannerSettings) -> PlannerSettings {
        for (bit, switch) in switches(&mut settings).into_iter().enumerate() {
            *switch = self.switched_off & (1 << bit) == 0;
        }
        settings
    }

    /// Why it can fit no statement: a table or an index is gone.
    pub fn missing(
        &self,
        table_by_id: &dyn Fn(DescriptorId) -> Option<Arc<TableDescriptor>>,
    ) -> Option<String> {
        let exists = |read: &&PinnedRead| {
            let Some(table) = table_by_id(DescriptorId(read.table)) else { return false };
            let mut public = table.indexes.iter().filter(|index| index.state == IndexState::Public);
            read.index.is_none_or(|wanted| public.any(|index| index_signature(&table, index.id) == wanted))
        };
        self.reads
            .iter()
            .find(|read| !exists(read))
            .map(|read| format!("{} was dropped or changed", read.name))
    }

    /// Why a statement has got another plan, although nothing is [missing](Pin::missing).
    pub fn difference(&self, other: &Query) -> String {
        let is_used = |read: &&PinnedRead| other.depends_on.iter().any(|(id, _)| id.0 == read.table);
        match self.reads.iter().find(|read| !is_used(read)) {
            Some(read) => {
                format!("the statement does not use {}: its search_path or a view differs", read.name)
            }
            None => "the plan is not possible with the present definitions, policies or constants".to_owned(),
        }
    }
}

impl Query {
    /// A number for its shape, which is the same at each node. It is never 0.
    pub fn id(&self) -> u64 {
        self.id
    }

    /// What makes this plan again.
    pub fn to_pin(&self) -> Pin {
        if let Some(pinning) = self.pinning.as_ref().filter(|pinning| pinning.is_followed) {
            return (*pinning.pin).clone();
        }
        let mut settings = self.settings;
        let off = switches(&mut settings).into_iter().enumerate().filter(|(_, is_on)| !**is_on);
        let switched_off = off.fold(0_u16, |all, (bit, _)| all | (1 << bit));
        let mut reads = Vec::new();
        let mut pending: Vec<&Plan> = self.plans().collect();
        while let Some(plan) = pending.pop() {
            match &plan.kind {
                PlanKind::Scan(scan) | PlanKind::LookupJoin { right: scan, .. } => {
                    add_reads(scan, &mut reads)
                }
                PlanKind::WayOut(plans) => pending.push(&plans.whole),
                PlanKind::VectorSearch(search) => pending.push(&search.exact),
                _ => {}
            }
            pending.extend(plan.inputs());
        }
        Pin { plan_id: self.id, switched_off, decisions: self.decisions.to_vec(), reads }
    }
}

fn add_reads(scan: &Scan, reads: &mut Vec<PinnedRead>) {
    let (table, name) = (scan.relation.table.0, &scan.table.name);
    let mut add = |index: Option<u64>, name: String| {
        if !reads.iter().any(|known| (known.table, known.index) == (table, index)) {
            reads.push(PinnedRead { table, index, name });
        }
    };
    if scan.table.id.0 != table {
        return add(None, format!("the parent of table \"{name}\""));
    }
    add(None, format!("table \"{name}\""));
    for index in scan.table.indexes.iter().skip(1) {
        if index.id == scan.index || scan.search.as_ref().is_some_and(|search| search.source.reads(index.id))
        {
            let shown = format!("index \"{}\" of table \"{name}\"", index.name);
            add(Some(index_signature(&scan.table, index.id)), shown);
        }
    }
}
