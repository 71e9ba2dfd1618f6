//! [`Substitutes`]: during a recheck, the scans of the locked table return only the newest versions of changed rows.

use std::collections::BTreeSet;
use std::sync::Arc;

use base::Key;
use base::map::HashMap;
use bytes::Bytes;
use datum::{Batch, Datum, Result};
use exec_state::basics::bounds;
use exec_state::node::pushdown;
use sql::plan::Scan;
use sql_eval::Expr;
use txn::WantedValues;

use crate::dml::RowWriter;
use crate::filter::filter_batch;
use crate::{Cx, eval_rows};

/// The newest versions of changed rows, and the scans that return them in place of their tables.
pub struct Substitutes {
    scans: Vec<usize>,
    rows: Vec<(Key, Bytes)>,
}

impl Substitutes {
    pub(super) fn new(scans: &[&Scan], rows: Vec<(Key, Bytes)>) -> Substitutes {
        Substitutes { scans: scans.iter().copied().map(address).collect(), rows }
    }

    pub fn replace(&self, scan: &Scan) -> bool {
        self.scans.contains(&address(scan))
    }
}

fn address(scan: &Scan) -> usize {
    std::ptr::from_ref(scan) as usize
}

fn current(cx: &Cx<'_>) -> Vec<(Key, Bytes)> {
    cx.state.substitutes.as_ref().map(|substitutes| substitutes.rows.clone()).unwrap_or_default()
}

/// What a scan returns of the [`Substitutes`].
pub(crate) async fn substituted(plan: &Scan, cx: &mut Cx<'_>) -> Result<Option<Batch>> {
    Ok(Some(scanned(plan, current(cx), cx).await?).filter(|rows| !rows.is_empty()))
}

/// What a scan returns of these versions: those of its table that lie within its bounds, and pass its filter.
pub(crate) async fn scanned(plan: &Scan, versions: Vec<(Key, Bytes)>, cx: &mut Cx<'_>) -> Result<Batch> {
    let layout = cx.layout(&plan.table)?;
    let filter = plan.filter.as_ref().map(|filter| pushdown::fold(filter, &cx.eval())).transpose()?;
    let mut entries = entries(plan, versions, cx).await?;
    if !layout.inverted.iter().any(|index| index.id == plan.index) {
        let index = layout.row_layout(plan.index)?;
        let spans = cx.waiting(|cx| bounds::spans(index, &plan.bounds, filter.as_ref(), &cx.eval())).await?;
        entries.retain(|(key, _)| spans.iter().any(|span| span.contains(key.as_bytes())));
    }
    let mut rows = Batch::with_capacity(plan.table.columns.len(), entries.len());
    for (_, row) in entries {
        rows.push(row);
    }
    output(plan, filter.as_ref(), rows, cx).await
}

/// What a lookup join finds among the [`Substitutes`] for each of these keys.
pub(crate) async fn looked_up(
    plan: &Scan,
    keys: &[Option<Vec<Datum>>],
    cx: &mut Cx<'_>,
) -> Result<HashMap<Vec<Datum>, Arc<Batch>>> {
    let layout = cx.layout(&plan.table)?;
    let filter = plan.filter.as_ref().map(|filter| pushdown::fold(filter, &cx.eval())).transpose()?;
    let mut entries = entries(plan, current(cx), cx).await?;
    entries.sort_by(|a, b| a.0.cmp(&b.0));
    let mut found: HashMap<Vec<Datum>, Arc<Batch>> = HashMap::default();
    for values in keys {
        let Some(values) = values else { continue };
        let mut rows = Batch::new(plan.table.columns.len());
        for prefix in layout.row_layout(plan.index)?.key_prefixes(values)? {
            let first = entries.partition_point(|(key, _)| key.as_bytes() < prefix.as_slice());
            for (_, row) in entries[first..].iter().take_while(|(key, _)| key.as_bytes().starts_with(&prefix))
            {
                rows.push_row(row);
            }
        }
        found.insert(values.clone(), Arc::new(output(plan, filter.as_ref(), rows, cx).await?));
    }
    Ok(found)
}

/// The versions that are in the index of a scan, each with its key there. For an inverted index that is the key of
/// the row.
async fn entries(plan: &Scan, mut own: Vec<(Key, Bytes)>, cx: &mut Cx<'_>) -> Result<Vec<(Key, Vec<Datum>)>> {
    let layout = cx.layout(&plan.table)?;
    let inverted = layout.inverted.iter().find(|index| index.id == plan.index);
    let index = layout.index(plan.index).filter(|_| inverted.is_none());
    own.retain(|(key, _)| layout.primary.contains(key.as_bytes()));
    let mut used = BTreeSet::<u32>::new();
    if let Some(index) = index {
        let inputs = layout.index_inputs(&layout.table.indexes[index.position]);
        used.extend(inputs.iter().chain(&layout.key_ordinals).map(|at| *at as u32));
    }
    let predicate = inverted.and_then(|index| index.predicate.as_ref());
    used.extend(plan.filter.iter().chain(predicate).flat_map(Expr::columns));
    let is_needed = |column: u32| used.contains(&column) || plan.output.contains(&(column as usize));
    let width = layout.primary.width as usize;
    let decoder = layout.primary.decoder_into(width, |column| is_needed(column).then_some(column));
    let mut carried = plan.carried.clone();
    carried.retain(|column| !used.contains(&(*column as u32)));
    let wanted = WantedValues::new(&layout.primary, |id| decoder.needs_column(id), &carried);
    cx.tx.fetch_locked_values(&mut own, &wanted).await?;
    let mut entries = Vec::with_capacity(own.len());
    for (key, value) in own {
        let mut row = Vec::with_capacity(plan.table.columns.len());
        decoder.decode(key.as_bytes(), &value, &mut row)?;
        let entry = eval_rows(cx, |eval| match (index, predicate) {
            (Some(index), _) => Ok(RowWriter::entry(index, &row, eval)?.map(|entry| entry.key)),
            (None, Some(predicate)) => Ok(predicate.eval_bool(&row, eval)?.then(|| key.clone())),
            (None, None) => Ok(Some(key.clone())),
        })
        .await?;
        entries.extend(entry.map(|entry| (entry, row)));
    }
    Ok(entries)
}

/// Applies the filter and the projection of a scan to whole rows.
async fn output(plan: &Scan, filter: Option<&Expr>, mut rows: Batch, cx: &mut Cx<'_>) -> Result<Batch> {
    if let Some(filter) = filter {
        rows = filter_batch(rows, filter, cx).await?;
    }
    Ok(rows.pick(&plan.output))
}
