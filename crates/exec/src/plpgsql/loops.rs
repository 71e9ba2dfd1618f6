//! LOOP, WHILE, FOR and FOREACH. Each round checks for cancellation.
//!
//! FOR and FOREACH know the values of their later rounds, so [`RoundsAhead`] can read and lock for these.

use datum::error::sqlstate;
use datum::value::Array;
use datum::{Datum, Error, Result, Type};
use exec_operators::RoundsAhead;
use proto::BoxFuture;
use sql::statement::FetchDirection;
use sql_plpgsql::{Iteration, Loop, Sql, Targets, VariableId};

use super::assign::Columns;
use super::statements::Flow;
use super::variables::find_field;
use super::{Interpreter, Value};

/// How many rows a loop over a query reads at a time.
const FETCH_ROWS: i64 = 50;
/// PostgreSQL begins with so many, or reads single rows in a routine that may commit. That shows if the query locks
/// rows, because a fetch skips those that earlier rounds have changed.
const FIRST_LOCKED_ROWS: i64 = 10;

/// A loop that is under way.
struct Rounds<'l> {
    repeated: &'l Loop,
    ahead: Option<Box<RoundsAhead>>,
}

impl Interpreter<'_, '_> {
    pub(super) async fn run_loop(&mut self, repeated: &Loop) -> Result<Flow> {
        let mut rounds = Rounds { repeated, ahead: None };
        let flow = self.iterate(&mut rounds).await;
        if let Some(ahead) = &mut rounds.ahead {
            self.frame.end_rounds(ahead, flow.is_err()).await;
        }
        flow
    }

    async fn iterate(&mut self, rounds: &mut Rounds<'_>) -> Result<Flow> {
        let repeated = rounds.repeated;
        match &repeated.over {
            Iteration::Forever => self.repeat_while(repeated, None).await,
            Iteration::While(condition) => self.repeat_while(repeated, Some(condition)).await,
            Iteration::Integers { variable, from, to, step, reverse } => {
                let from = self.bound(from, "lower bound").await?;
                let to = self.bound(to, "upper bound").await?;
                let step = match step {
                    Some(step) => self.bound(step, "BY value").await?,
                    None => 1,
                };
                if step <= 0 {
                    let message = "BY value of FOR loop must be greater than zero";
                    return Err(Error::new(sqlstate::INVALID_PARAMETER_VALUE, message));
                }
                self.count(rounds, *variable, from, to, if *reverse { -step } else { step }).await
            }
            Iteration::Rows { targets, query } => {
                let ready = self.query(query).await?;
                let name = self.frame.new_cursor_name()?;
                self.open_cursor(&name, &ready, Some(false)).await?;
                let sizes = match ready.planned.is_locking_select() {
                    false => (FETCH_ROWS, FETCH_ROWS),
                    true if self.frame.may_commit() => (1, 1),
                    true => (FIRST_LOCKED_ROWS, FETCH_ROWS),
                };
                self.over_cursor(rounds, targets, &name, sizes).await
            }
            Iteration::Cursor { record, cursor, args } => {
                let before = self.variables[*cursor].clone();
                let name = self.open_bound(*cursor, args).await?;
                // The body can use the cursor too, so it must stand on the current row.
                let flow = self.over_cursor(rounds, &Targets::Record(*record), &name, (1, 1)).await?;
                if before.datum.is_null() {
                    self.variables[*cursor] = before;
                }
                Ok(flow)
            }
            Iteration::Array { targets, slice, array } => {
                self.over_array(rounds, targets, *slice, array).await
            }
        }
    }

    /// Runs the body once. Returns how control leaves the loop, if it does.
    async fn round(&mut self, repeated: &Loop) -> Result<Option<Flow>> {
        self.frame.yield_point().await?;
        Ok(match self.statements(&repeated.body).await? {
            Flow::Next => None,
            Flow::Continue(label) if label == repeated.label => None,
            Flow::Exit(label) if label == repeated.label => Some(Flow::Next),
            outer => Some(outer),
        })
    }

    /// Before a round: whether to call [`Interpreter::prepare_rounds`] after it, unless it leaves the loop.
    fn needs_preparing(&mut self, rounds: &mut Rounds<'_>, has_later: bool) -> bool {
        rounds.ahead.as_mut().is_some_and(|ahead| self.frame.before_round(ahead, has_later))
    }

    async fn prepare_rounds(
        &mut self,
        rounds: &mut Rounds<'_>,
        row: &[Datum],
        later: &mut (dyn Iterator<Item = Vec<Datum>> + Send),
    ) -> Result<()> {
        let Some(ahead) = &mut rounds.ahead else { return Ok(()) };
        let preparing: BoxFuture<'_, Result<()>> = Box::pin(self.frame.prepare_rounds(ahead, row, later));
        preparing.await
    }

    async fn repeat_while(&mut self, repeated: &Loop, condition: Option<&Sql>) -> Result<Flow> {
        loop {
            if let Some(condition) = condition
                && !self.holds(condition).await?
            {
                return Ok(Flow::Next);
            }
            if let Some(flow) = self.round(repeated).await? {
                return Ok(flow);
            }
        }
    }

    async fn bound(&mut self, sql: &Sql, what: &str) -> Result<i32> {
        match self.eval_as(sql, Type::Int4).await? {
            Datum::Int4(value) => Ok(value),
            _ => Err(Error::new(
                sqlstate::NULL_VALUE_NOT_ALLOWED,
                format!("{what} of FOR loop cannot be null"),
            )),
        }
    }

    async fn count(
        &mut self,
        rounds: &mut Rounds<'_>,
        variable: VariableId,
        from: i32,
        to: i32,
        step: i32,
    ) -> Result<Flow> {
        let is_within = |value: &i32| is_before_end(*value, to, step);
        let (mut next, mut left) = (Some(from), None);
        rounds.ahead = self.frame.begin_rounds();
        while let Some(value) = next.filter(|value| left.is_none() && is_within(value)) {
            self.variables[variable].datum = Datum::Int4(value);
            next = value.checked_add(step);
            let needs_preparing = self.needs_preparing(rounds, next.as_ref().is_some_and(is_within));
            left = self.round(rounds.repeated).await?;
            if needs_preparing && left.is_none() {
                self.prepare_rounds(rounds, &[Datum::Int4(value)], &mut *integers(next, to, step)).await?;
            }
        }
        self.set_found(is_within(&from));
        Ok(left.unwrap_or(Flow::Next))
    }

    /// Before a statement that may end the transaction: the loops that are under way must go on after it.
    pub(super) fn hold_loop_cursors(&mut self) {
        for name in &self.loop_cursors {
            self.frame.hold_cursor(name);
        }
    }

    /// Runs the body for each row of a cursor, and closes the cursor. `sizes`: the rows of the first fetch, and of the others.
    async fn over_cursor(
        &mut self,
        rounds: &mut Rounds<'_>,
        targets: &Targets,
        name: &str,
        sizes: (i64, i64),
    ) -> Result<Flow> {
        self.loop_cursors.push(name.to_owned());
        let flow = self.over_rows(rounds, targets, name, sizes).await;
        self.loop_cursors.pop();
        if self.frame.has_cursor(name) {
            self.frame.close_cursor(name)?;
        }
        flow
    }

    async fn over_rows(
        &mut self,
        rounds: &mut Rounds<'_>,
        targets: &Targets,
        name: &str,
        (first_rows, later_rows): (i64, i64),
    ) -> Result<Flow> {
        let (mut found, mut left, mut is_last) = (false, None, false);
        rounds.ahead = self.frame.begin_rounds();
        while left.is_none() && !is_last {
            let rows = if found { later_rows } else { first_rows };
            let outcome = self.fetch_rows(name, FetchDirection::Forward(Some(rows)), false).await?;
            let columns = Columns::of(outcome.columns.as_deref().map_or(&[], Vec::as_slice));
            if !found && outcome.rows.is_empty() {
                self.assign_row(targets, &columns, None).await?;
            }
            is_last = outcome.count < rows.unsigned_abs();
            let mut fetched = outcome.rows.into_iter();
            while let Some(row) = fetched.next() {
                found = true;
                let watched =
                    self.needs_preparing(rounds, !fetched.as_slice().is_empty()).then(|| row.clone());
                self.assign_row(targets, &columns, Some(row)).await?;
                left = self.round(rounds.repeated).await?;
                if left.is_some() {
                    break;
                }
                if let Some(row) = watched {
                    self.prepare_rounds(rounds, &row, &mut fetched.as_slice().iter().cloned()).await?;
                }
            }
        }
        self.set_found(found);
        Ok(left.unwrap_or(Flow::Next))
    }

    /// FOREACH: over the elements, or over the parts of the array that have `slice` dimensions.
    async fn over_array(
        &mut self,
        rounds: &mut Rounds<'_>,
        targets: &Targets,
        slice: usize,
        sql: &Sql,
    ) -> Result<Flow> {
        let mismatch = |message: &str| Error::new(sqlstate::DATATYPE_MISMATCH, message);
        let value = self.eval(sql).await?;
        let (array, element) = match (&value.datum, value.ty.element()) {
            (Datum::Null, _) => {
                return Err(Error::new(
                    sqlstate::NULL_VALUE_NOT_ALLOWED,
                    "FOREACH expression must not be null",
                ));
            }
            (Datum::Array(array), Some(element)) => (array, element),
            _ => {
                return Err(mismatch(&format!(
                    "FOREACH expression must yield an array, not type {}",
                    value.ty
                )));
            }
        };
        let dimensions = array.dimensions();
        if slice > dimensions.len() {
            let message =
                format!("slice dimension ({slice}) is out of the valid range 0..{}", dimensions.len());
            return Err(Error::new(sqlstate::ARRAY_SUBSCRIPT_ERROR, message));
        }
        match (slice > 0, self.is_array_variable(targets)?) {
            (true, false) => {
                return Err(mismatch("FOREACH ... SLICE loop variable must be of an array type"));
            }
            (false, true) => return Err(mismatch("FOREACH loop variable must not be of an array type")),
            _ => {}
        }
        let inner = &dimensions[dimensions.len() - slice..];
        let mut left = None;
        let mut parts =
            array.items.chunks(inner.iter().map(|dimension| dimension.len).product::<usize>().max(1));
        rounds.ahead = if slice == 0 { self.frame.begin_rounds() } else { None };
        while let Some(items) = parts.next() {
            let part = match items {
                [item] if slice == 0 => Value { datum: item.clone(), ty: element },
                _ => Value {
                    datum: Datum::Array(Array::shaped(element, inner, items.to_vec()).into()),
                    ty: value.ty,
                },
            };
            let needs_preparing = self.needs_preparing(rounds, parts.len() > 0);
            self.assign_element(targets, part).await?;
            left = self.round(rounds.repeated).await?;
            if left.is_some() {
                break;
            }
            if needs_preparing {
                self.prepare_rounds(rounds, &fields(items), &mut *elements(parts.clone())).await?;
            }
        }
        self.set_found(!array.items.is_empty());
        Ok(left.unwrap_or(Flow::Next))
    }

    fn is_array_variable(&self, targets: &Targets) -> Result<bool> {
        let Targets::List(list) = targets else { return Ok(false) };
        let [target] = list.as_slice() else { return Ok(false) };
        let value = &self.variables[target.variable];
        let ty = match &target.field {
            Some(field) => find_field(&self.program.variables[target.variable].name, value, field)?.1.ty,
            None => value.ty,
        };
        Ok(ty.element().is_some())
    }

    /// Stores an element. Several targets get the fields of a row.
    async fn assign_element(&mut self, targets: &Targets, value: Value) -> Result<()> {
        let list = match targets {
            Targets::Record(id) => return self.assign_variable(*id, value).await,
            Targets::List(list) => list,
        };
        match (list.as_slice(), &value.datum) {
            ([target], _) => self.assign(target, value).await,
            (_, Datum::Null) => self.assign_row(targets, &Columns::of(&[]), None).await,
            (_, Datum::Record(row)) => {
                let columns = Columns { names: None, types: row.types.clone(), collations: Vec::new() };
                self.assign_row(targets, &columns, Some(row.fields.clone())).await
            }
            _ => Err(Error::new(
                sqlstate::DATATYPE_MISMATCH,
                "cannot assign non-composite value to a row variable",
            )),
        }
    }
}

fn is_before_end(value: i32, to: i32, step: i32) -> bool {
    if step < 0 { value >= to } else { value <= to }
}

/// The rows of later rounds.
type LaterRows<'a> = Box<dyn Iterator<Item = Vec<Datum>> + Send + 'a>;

fn integers(first: Option<i32>, to: i32, step: i32) -> LaterRows<'static> {
    let all = std::iter::successors(first, move |value| value.checked_add(step));
    let within = all.take_while(move |value| is_before_end(*value, to, step));
    Box::new(within.map(|value| vec![Datum::Int4(value)]))
}

fn elements(parts: std::slice::Chunks<'_, Datum>) -> LaterRows<'_> {
    Box::new(parts.map(fields))
}

/// An element of an array as the row of its round.
fn fields(items: &[Datum]) -> Vec<Datum> {
    match items {
        [Datum::Record(row)] => row.fields.clone(),
        _ => items.to_vec(),
    }
}
