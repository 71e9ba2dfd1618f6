//! Trains the codebook of a vector index on a sample of its table.
//!
//! One scan counts the rows, and a second one returns a share of them. If NULLs or a predicate leave less than half of
//! the expected vectors, it repeats with a larger share. A sample decides only how well the cells fit. So it is not in
//! the read set, keeps no writer out, and skips the rows that fail: the build meets them too, and names them.

use std::sync::Arc;

use catalog::{IndexId, IndexLayout, TableDescriptor, TableLayout, VectorCells, vector_elements};
use datum::{Datum, Result};
use exec_operators::{AsOwner, Cx};
use exec_state::basics::error::out_of_memory;
use exec_state::transaction::analyzer::sample_source::{SampleSource, stored_rows};
use sql_eval::{EvalContext, Expr};
use txn::{OwnWrites, Read, WantedValues};
use vector_codes::Trainer;

/// What a training needs for each vector beside its bytes.
const VECTOR_OVERHEAD_BYTES: usize = 48;
/// With little memory the sample shrinks. Below so many vectors for each cell, the number of cells shrinks too.
const SAMPLED_IN_CELL_MIN: usize = 8;

/// At most `cells_max` cells for an index. Its functions run as the owner of the table.
pub(super) async fn train(
    table: &Arc<TableDescriptor>,
    index: IndexId,
    untrained: VectorCells,
    cells_max: usize,
    cx: &mut Cx<'_>,
) -> Result<VectorCells> {
    let rows_min = VectorCells::trained_rows_min();
    if exec_builds::count_rows(&mut cx.tx, table, rows_min).await? < rows_min {
        return Ok(untrained);
    }
    let mut owner = AsOwner::restricted(table, cx);
    let cx = owner.cx();
    let layout = cx.layout(table)?;
    let Some(index) = layout.index(index) else { return Ok(untrained) };
    let source = SampleSource::choose(cx.node, layout.primary.clone()).await?;
    let examined = count(&source, cx).await?;
    let vector_bytes = untrained.codebook.point_bytes() + VECTOR_OVERHEAD_BYTES;
    let table_rows = examined as f64 * source.scale;
    let mut rows = table_rows as u64;
    loop {
        let mut memory = cx.state.memory.reservation();
        let mut size = untrained.codebook.sample_size(untrained.cells_for(rows).min(cells_max));
        while size > 0 && !memory.is_half_free_after((size * vector_bytes) as u64) {
            size /= 2;
        }
        let cells_for = |rows: u64| untrained.cells_for(rows).min(cells_max).min(size / SAMPLED_IN_CELL_MIN);
        if cells_for(rows) < 2 {
            return Ok(VectorCells { trained_rows: if rows < rows_min { 0 } else { rows }, ..untrained });
        }
        // The size of a sample varies by chance.
        let capacity = (size + size / 8).min(examined as usize);
        memory.grow((capacity * vector_bytes) as u64).map_err(out_of_memory)?;
        let mut trainer = Trainer::new(&untrained.codebook, capacity);
        let share = (size as f64 * source.scale / rows as f64).min(1.0);
        let indexed_share = draw((&source, share), (&layout, index), &mut trainer, cx).await?;
        let expected = rows;
        rows = (table_rows * indexed_share).round() as u64;
        let cells = cells_for(rows);
        if cells >= 2 && (share >= 1.0 || 2 * rows >= expected) {
            return finish(trainer, cells, rows, cx).await;
        }
    }
}

/// The rows of the part of the table from which the sample is drawn.
async fn count(source: &SampleSource, cx: &mut Cx<'_>) -> Result<u64> {
    let before = cx.tx.txn().rows_read();
    let mut scan = source.scan(&mut cx.tx, 0.0);
    while scan.next_page(&mut cx.tx).await?.is_some() {
        cx.yield_point().await?;
    }
    Ok(cx.tx.txn().rows_read() - before)
}

/// Gives the trainer the vectors in a share of the rows. Returns the share of these rows that has a vector, as if at
/// least one had.
async fn draw(
    (source, share): (&SampleSource, f64),
    (layout, index): (&Arc<TableLayout>, &IndexLayout),
    trainer: &mut Trainer,
    cx: &mut Cx<'_>,
) -> Result<f64> {
    let inputs = layout.index_inputs(&layout.table.indexes[index.position]);
    let needed: Vec<bool> = (0..layout.table.columns.len()).map(|at| inputs.contains(&at)).collect();
    let decoder = layout.primary.decoder(Some(&needed));
    let wanted = WantedValues::new(&layout.primary, |column| decoder.needs_column(column), &[]);
    let calls_routine = index.exprs.iter().chain(&index.predicate).any(Expr::calls_routine);
    let mut scan = source.scan(&mut cx.tx, share);
    let mut row = vec![Datum::Null; decoder.width()];
    let mut rows = 0_usize;
    let mut vectors = 0_usize;
    while let Some(page) = scan.next_page(&mut cx.tx).await? {
        cx.yield_point().await?;
        let mut waiting = stored_rows(page)?;
        rows += waiting.len();
        while !waiting.is_empty() {
            let mut part = wanted.take_part(&mut waiting);
            cx.tx.fetch_values(&mut part, &wanted, Read::Untracked(OwnWrites::All)).await?;
            for (key, value) in part {
                cx.yield_point().await?;
                if decoder.decode_over(key.as_bytes(), &value, &mut row).is_err() {
                    continue;
                }
                match cx.waiting(|cx| vector_of(index, &row, &cx.eval())).await {
                    Ok(Some(vector)) => {
                        trainer.add(&vector);
                        vectors += 1;
                    }
                    // A routine may have left its transaction in any state.
                    Err(error) if calls_routine => return Err(error),
                    Ok(None) | Err(_) => {}
                }
            }
        }
    }
    Ok(vectors.max(1) as f64 / rows.max(1) as f64)
}

fn vector_of(index: &IndexLayout, row: &[Datum], eval: &EvalContext<'_>) -> Result<Option<Vec<f32>>> {
    if let Some(predicate) = &index.predicate
        && !predicate.eval_bool(row, eval)?
    {
        return Ok(None);
    }
    index.exprs.first().map_or(Ok(None), |vector| vector_elements(&vector.eval(row, eval)?))
}

/// Computes the centres in another thread. That stops if the statement is cancelled, or this future is dropped.
async fn finish(trainer: Trainer, cells: usize, rows: u64, cx: &mut Cx<'_>) -> Result<VectorCells> {
    let cancel = Arc::new(cx.session().cancel.clone());
    let watched = Arc::downgrade(&cancel);
    let is_stopped = move || watched.upgrade().is_none_or(|cancel| cancel.check().is_err());
    let training = cx.node.env.run_blocking(move || trainer.train(cells, rows, &is_stopped)).await;
    cancel.check()?;
    let training =
        training.ok_or_else(|| datum::Error::internal("a training has stopped without a cause"))?;
    Ok(VectorCells {
        codebook: Arc::new(training.codebook),
        trained_rows: rows,
        budget: training.budget as u32,
    })
}
