//! LIMIT, OFFSET, and FETCH FIRST … WITH TIES.

use datum::error::sqlstate;
use datum::{Batch, Datum, Result};
use sql::plan::SortKey;
use sql_eval::Expr;

use super::{BoxOperator, Cx, Next, Operator, eval_count};

pub(super) struct Limit<'p> {
    input: BoxOperator<'p>,
    limit: Option<&'p Expr>,
    offset: Option<&'p Expr>,
    with_ties: Option<&'p [SortKey]>,
    stage: Stage,
}

enum Stage {
    Unopened,
    /// How many rows to skip, and how many to return after that.
    Open {
        skip: u64,
        want: Option<u64>,
    },
    /// The limit is reached. Rows with the same sort keys still follow.
    Ties(Vec<Datum>),
    Done,
}

impl<'p> Limit<'p> {
    pub fn new(
        input: BoxOperator<'p>,
        limit: Option<&'p Expr>,
        offset: Option<&'p Expr>,
        with_ties: Option<&'p [SortKey]>,
    ) -> Limit<'p> {
        Limit { input, limit, offset, with_ties, stage: Stage::Unopened }
    }

    async fn open(&mut self, cx: &mut Cx<'_>) -> Result<()> {
        let skip = match self.offset {
            Some(offset) => {
                eval_count(offset, cx, sqlstate::INVALID_ROW_COUNT_IN_OFFSET, "OFFSET").await?.unwrap_or(0)
            }
            None => 0,
        };
        let want = match self.limit {
            Some(limit) => eval_count(limit, cx, sqlstate::INVALID_ROW_COUNT_IN_LIMIT, "LIMIT").await?,
            None => None,
        };
        self.stage = if want == Some(0) { Stage::Done } else { Stage::Open { skip, want } };
        Ok(())
    }

    async fn keys(&mut self, row: &[Datum], cx: &mut Cx<'_>) -> Result<Option<Vec<Datum>>> {
        let Some(keys) = self.with_ties else { return Ok(None) };
        cx.waiting(|cx| keys.iter().map(|key| key.expr.eval(row, &cx.eval())).collect()).await.map(Some)
    }

    /// Returns the part of a batch within the limit.
    async fn cut(&mut self, batch: Batch, cx: &mut Cx<'_>) -> Result<Batch> {
        if let Stage::Open { skip: 0, want } = &mut self.stage {
            match want {
                None => return Ok(batch),
                Some(want) if *want > batch.len() as u64 => {
                    *want -= batch.len() as u64;
                    return Ok(batch);
                }
                Some(_) => {}
            }
        }
        let mut out = Batch::new(batch.width());
        for row in batch.rows() {
            match &mut self.stage {
                Stage::Open { skip, .. } if *skip > 0 => *skip -= 1,
                Stage::Open { want, .. } => {
                    out.push_row(row);
                    if let Some(want) = want {
                        *want -= 1;
                        if *want == 0 {
                            self.stage = match self.keys(row, cx).await? {
                                Some(keys) => Stage::Ties(keys),
                                None => Stage::Done,
                            };
                        }
                    }
                }
                Stage::Ties(keys) => {
                    let keys = std::mem::take(keys);
                    if self.keys(row, cx).await?.as_ref() == Some(&keys) {
                        out.push_row(row);
                        self.stage = Stage::Ties(keys);
                    } else {
                        self.stage = Stage::Done;
                    }
                }
                Stage::Done | Stage::Unopened => break,
            }
        }
        Ok(out)
    }
}

impl Operator for Limit<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        Box::pin(async move {
            if matches!(self.stage, Stage::Unopened) {
                self.open(cx).await?;
            }
            while !matches!(self.stage, Stage::Done) {
                let wanted = cx.state.rows_wanted;
                cx.state.rows_wanted = match self.stage {
                    Stage::Open { skip, want } => want.unwrap_or(u64::MAX).min(wanted).saturating_add(skip),
                    // Each row may be the first one that is not a tie.
                    _ => 1,
                };
                let batch = self.input.next(cx).await?;
                cx.state.rows_wanted = wanted;
                let Some(batch) = batch else {
                    self.stage = Stage::Done;
                    break;
                };
                let out = self.cut(batch, cx).await?;
                if !out.is_empty() {
                    return Ok(Some(out));
                }
            }
            Ok(None)
        })
    }
}
