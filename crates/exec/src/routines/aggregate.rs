//! Computes a user's aggregate from the rows of one group.

use datum::{Datum, Result};
use exec_state::session::Invocation;
use sql_eval::Expr;

use crate::session::Frame;

/// The last argument of the call is an array of rows, or NULL for a group without rows.
pub(super) async fn call(frame: &mut Frame<'_>, call: &Invocation<'_>) -> Result<Vec<Datum>> {
    let session = frame.session();
    let routine =
        session.catalog.snapshot.present_routine(call.routine.id).unwrap_or_else(|| call.routine.clone());
    let steps = sql::bind_aggregate(
        &routine,
        &call.types,
        call.collation,
        &session.catalog,
        &session.bind_context(&[]),
    )?;
    let mut state = frame.eval(&steps.initial, &[]).await?;
    let mut has_state = !state.is_null();
    let rows = call.args.last().and_then(Datum::as_array).map_or(&[][..], |array| &array.items);
    for row in rows {
        frame.yield_point().await?;
        let Datum::Record(row) = row else { continue };
        let mut params = Vec::with_capacity(row.fields.len() + 1);
        params.push(state.clone());
        for at in 0..row.fields.len().min(row.types.len()).min(call.types.len()) {
            let (value, from, to) = (row.fields[at].clone(), row.types[at], call.types[at]);
            params.push(match from == to {
                true => value,
                false => {
                    let cast = Expr::Cast {
                        expr: Box::new(Expr::Const(value, from)),
                        to: to.into(),
                        explicit: true,
                    };
                    frame.eval(&cast, &[]).await?
                }
            });
        }
        if steps.is_strict && params.iter().skip(1).any(Datum::is_null) {
            continue;
        }
        state = match params.get(1) {
            Some(first) if steps.is_strict && !has_state => first.clone(),
            _ => frame.eval(&steps.transition, &params).await?,
        };
        has_state = true;
    }
    let mut params = vec![Datum::Null; call.types.len() + 1];
    params[0] = state;
    Ok(vec![frame.eval(&steps.finish, &params).await?])
}
