//! Set-returning functions in FROM, with their rows side by side.

use base::memory::Reservation;
use datum::error::sqlstate;
use datum::{Batch, Datum, Error, Result, Type};
use exec_state::basics::error::out_of_memory;
use sql_eval::Expr;
use sql_eval::functions::series::SetRows;

use super::{BATCH_ROWS, Cx, Next, Operator, eval_rows};

type Call = (&'static str, Vec<Expr>, Vec<Type>);

pub(super) struct FunctionScan<'p> {
    calls: &'p [Call],
    ordinality: bool,
    /// The remaining rows of each call, and their memory.
    rows: Option<(Vec<SetRows>, Reservation)>,
    count: i64,
}

impl<'p> FunctionScan<'p> {
    pub fn new(calls: &'p [Call], ordinality: bool) -> FunctionScan<'p> {
        FunctionScan { calls, ordinality, rows: None, count: 0 }
    }
}

/// The rows of one call for an input row. A scalar function returns one row.
pub(super) fn call(
    name: &str,
    args: &[Expr],
    input: &[Datum],
    eval: &sql_eval::EvalContext<'_>,
) -> Result<SetRows> {
    let types: Vec<Type> = args.iter().map(Expr::ty).collect();
    let values = args.iter().map(|arg| arg.eval(input, eval)).collect::<Result<Vec<Datum>>>()?;
    if name.is_empty() {
        // A scalar expression in FROM.
        return Ok(SetRows::made(vec![values]));
    }
    if name == sql_eval::routine::NAME {
        let rows = eval.session.call_routine(&values, &types)?;
        return Ok(SetRows::made(rows.iter().map(|value| vec![value.clone()]).collect()));
    }
    if let Some(function) =
        sql_eval::function::set_function(name, &types).or_else(|| sql::declared_set_function(name))
    {
        return function.rows(&values, eval);
    }
    match sql_eval::function::function(name, &types) {
        Some(function) => Ok(SetRows::made(vec![vec![function.call(&values, &types, eval)?]])),
        None => Err(datum::Error::internal(format!("set-returning function {name} does not exist"))),
    }
}

/// Converts a row to its declared columns: a function may return all of them as one record.
fn fields(values: Vec<Datum>, types: &[Type]) -> Result<Vec<Datum>> {
    let mut fields = match &values[..] {
        [row @ Datum::Record(record)] if !matches!(types, [only] if row.is_of(*only)) => {
            // The types in a column definition list are not known to be right.
            if record.fields.iter().zip(types).any(|(field, ty)| !field.is_of(*ty)) {
                return Err(mismatch());
            }
            record.fields.clone()
        }
        [Datum::Null] if types.len() > 1 => vec![Datum::Null; types.len()],
        _ => values,
    };
    if fields.len() < types.len() {
        return Err(mismatch());
    }
    fields.truncate(types.len());
    Ok(fields)
}

fn mismatch() -> Error {
    Error::new(sqlstate::DATATYPE_MISMATCH, "function return row and query-specified return row do not match")
}

/// Reserves memory for rows that are already in memory.
pub(super) fn reserved(cx: &Cx<'_>, sets: &[SetRows]) -> Result<Reservation> {
    let mut memory = cx.state.memory.reservation();
    for rows in sets {
        memory.grow(rows.memory_size() as u64).map_err(out_of_memory)?;
    }
    Ok(memory)
}

impl Operator for FunctionScan<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        Box::pin(async move {
            if self.rows.is_none() {
                let calls = self.calls;
                let rows = eval_rows(cx, |eval| {
                    calls
                        .iter()
                        .map(|(name, args, _)| call(name, args, &[], eval))
                        .collect::<Result<Vec<_>>>()
                })
                .await?;
                let memory = reserved(cx, &rows)?;
                self.rows = Some((rows, memory));
            }
            // A series can have any length, and no other code in this loop yields.
            cx.yield_point().await?;
            let Some((rows, _)) = &mut self.rows else { return Ok(None) };
            let width = self.calls.iter().map(|(_, _, types)| types.len()).sum::<usize>()
                + usize::from(self.ordinality);
            let mut out = Batch::new(width);
            while out.len() < BATCH_ROWS.get() {
                let mut any = false;
                let mut row = Vec::with_capacity(width);
                for (rows, (name, args, types)) in rows.iter_mut().zip(self.calls) {
                    match rows.next()? {
                        Some(values) => {
                            any = true;
                            match values.as_slice() {
                                [Datum::Record(record)] if sql_eval::routine::returns_row(name, args) => {
                                    row.extend(fields(record.fields.clone(), types)?);
                                }
                                _ => row.extend(fields(values, types)?),
                            }
                        }
                        None => row.extend(types.iter().map(|_| Datum::Null)),
                    }
                }
                if !any {
                    break;
                }
                self.count += 1;
                if self.ordinality {
                    row.push(Datum::Int8(self.count));
                }
                out.push(row);
            }
            Ok((!out.is_empty()).then_some(out))
        })
    }
}
