//! Set-returning functions in a select list: returns each input row as often as its longest set has rows.

use base::memory::Reservation;
use datum::{Batch, Datum, Result, Type};
use sql::plan::Pace;
use sql_eval::Expr;
use sql_eval::function::return_type;
use sql_eval::functions::series::SetRows;

use super::{BATCH_BYTES, BATCH_ROWS, BoxOperator, Cx, Next, Operator, eval_rows, function_scan, row_bytes};

type Call = (&'static str, Vec<Expr>, Type);

pub(super) struct ProjectSet<'p> {
    input: BoxOperator<'p>,
    calls: &'p [Call],
    pace: Pace,
    batch: Option<(Batch, usize)>,
    /// The remaining rows of the sets for the current row, and their memory.
    sets: Option<(Vec<SetRows>, Reservation)>,
}

impl<'p> ProjectSet<'p> {
    pub fn new(input: BoxOperator<'p>, calls: &'p [Call], pace: Pace) -> ProjectSet<'p> {
        ProjectSet { input, calls, pace, batch: None, sets: None }
    }
}

/// The types in a row of a function. The binary format of a record has them.
fn field_types(name: &str, count: usize) -> Vec<Type> {
    let declared = sql::declared_set_function(name).and_then(|function| {
        function.columns.iter().map(|(_, ty)| return_type(*ty, &[], &[])).collect::<Option<Vec<Type>>>()
    });
    declared.unwrap_or_else(|| vec![Type::Text; count])
}

impl Operator for ProjectSet<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        Box::pin(async move {
            let mut out: Option<Batch> = None;
            let mut bytes = 0;
            cx.yield_point().await?;
            loop {
                let (batch, at) = match &mut self.batch {
                    Some((batch, at)) if *at < batch.len() => (&*batch, at),
                    _ => match self.input.next(cx).await? {
                        Some(batch) => {
                            self.batch = Some((batch, 0));
                            continue;
                        }
                        None => return Ok(out.filter(|out| !out.is_empty())),
                    },
                };
                let row = batch.row(*at);
                if self.sets.is_none() {
                    let calls = self.calls;
                    let sets = eval_rows(cx, |eval| {
                        calls
                            .iter()
                            .map(|(name, args, _)| function_scan::call(name, args, row, eval))
                            .collect::<Result<Vec<_>>>()
                    })
                    .await?;
                    let memory = function_scan::reserved(cx, &sets)?;
                    self.sets = Some((sets, memory));
                }
                let Some((sets, _)) = &mut self.sets else { continue };
                let width = row.len() + self.calls.len();
                let out = out.get_or_insert_with(|| Batch::new(width));
                let mut members = Vec::with_capacity(self.calls.len());
                let input_bytes = row_bytes(row);
                while out.len() < BATCH_ROWS.get() && bytes < BATCH_BYTES.get() as u64 {
                    let mut any = false;
                    for (set, (name, ..)) in sets.iter_mut().zip(self.calls) {
                        members.push(match set.next()? {
                            Some(mut values) => {
                                any = true;
                                match values.len() {
                                    1 => values.swap_remove(0),
                                    n => Datum::record(values, field_types(name, n)),
                                }
                            }
                            None => Datum::Null,
                        });
                    }
                    if !any {
                        self.sets = None;
                        *at += 1;
                        break;
                    }
                    bytes += input_bytes + row_bytes(&members);
                    out.push(row.iter().cloned().chain(members.drain(..)));
                }
                if out.len() >= cx.batch_rows(self.pace) || bytes >= BATCH_BYTES.get() as u64 {
                    return Ok(Some(std::mem::take(out)));
                }
            }
        })
    }
}
