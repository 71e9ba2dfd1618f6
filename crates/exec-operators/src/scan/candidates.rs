//! [`CandidateRows`]: reads the rows that an index of vectors or of cubes has proposed.
//!
//! Most of them fail the filter, or turn out to be too far. So only the columns of the filter and of the distance are
//! decoded first. The other columns, with their large values, follow for the rows that are left.

use base::Key;
use bytes::Bytes;
use catalog::TableLayout;
use datum::{Batch, Datum, Result, apart};
use sql_eval::Expr;

use super::Fetcher;
use crate::{Cx, batch_bytes, eval_row};

/// The most rows that are read at once.
const PART_KEYS_MAX: usize = 1024;

pub(crate) struct CandidateRows {
    for_choice: Fetcher,
    for_output: Fetcher,
    filter: Option<Expr>,
    /// A distance, and how many rows of a part are needed in its order. Ties with the last one stay too.
    nearest: Option<(Expr, usize)>,
}

/// What some candidates have given.
pub(crate) struct CandidatePart {
    /// How many keys were read.
    pub keys: usize,
    /// With all columns of the table, in the order of their keys.
    pub rows: Batch,
    /// The rows that have passed the filter too, but are not among the nearest.
    pub farther_rows: usize,
}

impl CandidateRows {
    /// `output` has the positions of the columns that are needed. The others will be NULL.
    pub fn new(
        layout: &TableLayout,
        output: &[usize],
        filter: Option<Expr>,
        nearest: Option<(Expr, usize)>,
    ) -> CandidateRows {
        let vectors: Vec<usize> =
            nearest.iter().flat_map(|(distance, _)| distance.columns()).map(|at| at as usize).collect();
        CandidateRows {
            for_choice: Fetcher::new(layout, &vectors, filter.as_ref(), None),
            for_output: Fetcher::new(layout, output, None, None),
            filter,
            nearest,
        }
    }

    /// Reads the rows of at least one of the first keys. `None` if there is no memory for them.
    pub async fn fetch_first(&mut self, keys: &[Key], cx: &mut Cx<'_>) -> Result<Option<CandidatePart>> {
        let stored = loop {
            let count = self.for_choice.part.of(keys.len().min(PART_KEYS_MAX));
            if let Some(stored) = self.for_choice.read(&keys[..count], count, cx).await? {
                break stored;
            }
        };
        let values = self.for_choice.complete_first(keys, &stored, self.filter.as_ref(), cx).await?;
        let mut passed = self.passing(keys, &values, cx).await?;
        let all = passed.len();
        if let Some((_, wanted)) = self.nearest.as_ref().filter(|(_, wanted)| (1..all).contains(wanted)) {
            let mut distances: Vec<&Datum> = passed.iter().map(|(_, distance)| distance).collect();
            let last = Datum::clone(distances.select_nth_unstable_by(wanted - 1, |a, b| a.compare(b)).1);
            passed.retain(|(_, distance)| distance.compare(&last).is_le());
        }
        let (kept, kept_values): (Vec<Key>, Vec<Option<Bytes>>) =
            passed.iter().map(|(at, _)| (keys[*at].clone(), values[*at].clone())).unzip();
        let mut rows = Batch::new(self.for_output.decoder.width());
        let (mut memory, mut done) = (cx.state.memory.reservation(), 0);
        while done < kept.len() {
            let whole = self.for_output.complete_first(&kept[done..], &kept_values[done..], None, cx).await?;
            let batch = self.for_output.decode(&kept[done..], &whole)?;
            if memory.grow(batch_bytes(&batch)).is_err() {
                return Ok(None);
            }
            rows.append(batch);
            done += whole.len();
        }
        Ok(Some(CandidatePart { keys: values.len(), rows, farther_rows: all - kept.len() }))
    }

    /// The positions of the rows that pass the filter, each with its distance if that is needed.
    async fn passing(
        &mut self,
        keys: &[Key],
        values: &[Option<Bytes>],
        cx: &mut Cx<'_>,
    ) -> Result<Vec<(usize, Datum)>> {
        let decoder = &self.for_choice.decoder;
        let (mut row, mut passed) = (vec![Datum::Null; decoder.width()], Vec::new());
        for (at, (key, value)) in keys.iter().zip(values).enumerate() {
            let Some(value) = value else { continue };
            decoder.decode_over(key.as_bytes(), value, &mut row)?;
            if let Some(filter) = &self.filter
                && !eval_row(cx, |eval| filter.eval_bool(&row, eval)).await?
            {
                continue;
            }
            let distance = self.nearest.as_ref().map(|(distance, _)| distance.eval(&row, &cx.eval()));
            passed.push((at, distance.transpose()?.unwrap_or(Datum::Null)));
        }
        Ok(passed)
    }
}

impl Fetcher {
    /// The first of these stored rows with the large values that it decodes: all rows, unless these are too large.
    async fn complete_first(
        &mut self,
        keys: &[Key],
        stored: &[Option<Bytes>],
        filter: Option<&Expr>,
        cx: &mut Cx<'_>,
    ) -> Result<Vec<Option<Bytes>>> {
        loop {
            let count = self.part.of(stored.len());
            let mut values = stored[..count].to_vec();
            if !values.iter().flatten().any(|value| apart::has_references(value))
                || self.add_large_values(&keys[..count], &mut values, filter, cx).await?
            {
                self.part.answered(&values);
                return Ok(values);
            }
            self.part.refused(count);
        }
    }
}
