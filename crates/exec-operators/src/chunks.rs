//! [`Chunks`]: sorted rows in parts that end where their keys change. An operator that needs all rows can then work on
//! one part at a time, and return its first rows early.

use datum::{Batch, Datum};
use sql::plan::SortKey;

use super::sort::eval_keys;
use super::{BoxOperator, Cx, Next, Operator, eval_row};

/// As an operator it returns the rows of the current chunk. Without keys, the whole input is one chunk.
pub(super) struct Chunks<'p> {
    input: BoxOperator<'p>,
    keys: &'p [SortKey],
    /// A chunk has at least so many rows, unless it is the last one.
    rows_min: usize,
    /// The rows of the current chunk so far, and the keys of the last one.
    rows: usize,
    last: Vec<Datum>,
    /// The current input batch, and its next row.
    rest: Option<(Batch, usize)>,
    place: Place,
}

#[derive(PartialEq)]
enum Place {
    Inside,
    /// At the end of a chunk that another one follows.
    Between,
    End,
}

impl<'p> Chunks<'p> {
    pub fn new(input: BoxOperator<'p>, keys: &'p [SortKey], rows_min: usize) -> Chunks<'p> {
        Chunks { input, keys, rows_min, rows: 0, last: Vec::new(), rest: None, place: Place::Inside }
    }

    /// At the end of a chunk: begins the next one. Returns whether there is one.
    pub fn advance(&mut self) -> bool {
        if self.place == Place::Between {
            (self.place, self.rows) = (Place::Inside, 0);
        }
        self.place == Place::Inside
    }

    async fn next_rows(&mut self, cx: &mut Cx<'_>) -> datum::Result<Option<Batch>> {
        if self.place != Place::Inside {
            return Ok(None);
        }
        let next = match self.rest.take() {
            Some(rest) => Some(rest),
            None => self.input.next(cx).await?.map(|batch| (batch, 0)),
        };
        let Some((batch, from)) = next else {
            self.place = Place::End;
            return Ok(None);
        };
        if self.keys.is_empty() {
            return Ok(Some(batch));
        }
        let mut out = Batch::new(batch.width());
        for at in from..batch.len() {
            let keys = eval_row(cx, |eval| eval_keys(self.keys, batch.row(at), eval)).await?;
            if self.rows >= self.rows_min && keys != self.last {
                (self.place, self.rest) = (Place::Between, Some((batch, at)));
                break;
            }
            (self.rows, self.last) = (self.rows + 1, keys);
            out.push_row(batch.row(at));
        }
        Ok((!out.is_empty()).then_some(out))
    }
}

impl Operator for Chunks<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        Box::pin(self.next_rows(cx))
    }
}
