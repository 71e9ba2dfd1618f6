//! UNION ALL: returns the rows of one input after the other.

use std::ops::Range;

use catalog::{DescriptorId, Partitions};
use datum::{Datum, Result};
use sql::plan::{PartitionLookup, Plan};
use sql_eval::join::ColumnFilter;

use super::ahead::tasks::{Tasks, TasksAhead};
use super::pipeline::is_large;
use super::{BoxOperator, Cx, Next, Operator, build};

base::threshold! {
    /// A UNION ALL with more inputs reads ahead for them. Fewer have mostly begun together with their statement.
    FEW_INPUTS: usize = 4, Count "read_ahead.append_inputs", drawn 1..=3;
}

pub(super) struct Append<'p> {
    inputs: &'p [Plan],
    /// `None` once it has chosen among the inputs.
    lookup: Option<&'p PartitionLookup>,
    /// How many of them have begun.
    begun: usize,
    current: Option<BoxOperator<'p>>,
    ahead: TasksAhead,
    /// Each input gets them.
    key_filters: Vec<ColumnFilter>,
}

impl<'p> Append<'p> {
    pub fn new(inputs: &'p [Plan], lookup: Option<&'p PartitionLookup>) -> Append<'p> {
        Append {
            inputs,
            lookup,
            begun: 0,
            current: None,
            ahead: TasksAhead::default(),
            key_filters: Vec::new(),
        }
    }
}

/// `None` if the key cannot be computed here. Each input then tests its own bounds.
fn inputs_of_key(lookup: &PartitionLookup, cx: &Cx<'_>) -> Option<Range<usize>> {
    let key =
        cx.guess(|cx| lookup.key.iter().map(|part| part.eval(&[], &cx.eval())).collect::<Result<Vec<_>>>())?;
    let catalog = &cx.session().catalog.snapshot;
    let found = match (lookup.table, key.as_slice()) {
        (Some(parent), _) => {
            let partitions =
                Partitions::of(catalog.table_by_id(parent)?, |id| catalog.table_by_id(id).cloned());
            partitions.of_key(&key).map(|table| table.id)
        }
        (None, [Datum::Oid(table)]) => Some(DescriptorId(*table)),
        (None, _) => return None,
    };
    Some(found.and_then(|table| lookup.inputs.get(&table)).cloned().unwrap_or_default())
}

impl Operator for Append<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        Box::pin(async move {
            if let Some(positions) = self.lookup.take().and_then(|lookup| inputs_of_key(lookup, cx)) {
                self.inputs = &self.inputs[positions];
            }
            loop {
                if let Some(current) = &mut self.current {
                    if let Some(batch) = current.next(cx).await? {
                        return Ok(Some(batch));
                    }
                    self.current = None;
                }
                let Some(plan) = self.inputs.get(self.begun) else { return Ok(None) };
                let tasks = Tasks::Plans(self.inputs);
                // A dry run knows no key filters, so it would read other pages.
                let is_filtered = !self.key_filters.is_empty() && is_large(plan);
                if self.inputs.len() > FEW_INPUTS.get() && !is_filtered && self.ahead.is_needed(tasks, cx) {
                    Box::pin(self.ahead.read_ahead(tasks, self.begun, cx)).await?;
                }
                self.begun += 1;
                let current = self.current.insert(build(plan));
                self.key_filters.iter().for_each(|filter| current.add_key_filter(filter.clone()));
            }
        })
    }

    fn add_key_filter(&mut self, filter: ColumnFilter) {
        self.key_filters.push(filter);
    }
}
