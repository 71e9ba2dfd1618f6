//! `crosstab` and `connectby` of the extension tablefunc. [`catalog::tablefunc`] declares them.
//!
//! They are stable routines: their queries run with the rights and at the snapshot of the caller, and cannot write.

mod connectby;
mod crosstab;

use std::sync::Arc;

use base::memory::Reservation;
use catalog::tablefunc::{CONNECTBY, CONNECTBY_IN_ORDER, CROSSTAB, CROSSTAB_BY_CATEGORY};
use datum::error::sqlstate;
use datum::value::FieldNames;
use datum::{ColumnType, Datum, Error, Result, Type, get};
use exec_state::basics::error::out_of_memory;
use exec_state::session::Invocation;
use sql_eval::Expr;
use sql_plpgsql::Form;

use crate::plpgsql::in_sql;
use crate::session::Frame;

/// Runs one of the functions. Returns a record for each row.
pub(super) async fn call(frame: &mut Frame<'_>, call: &Invocation<'_>) -> Result<Vec<Datum>> {
    let Some(columns) = &call.columns else {
        let message = "function returning record called in context that cannot accept type record";
        return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message));
    };
    let mut out = ResultRows {
        columns: columns.iter().map(|(_, ty)| *ty).collect(),
        names: Some(columns.iter().map(|(name, _)| name.as_str().into()).collect()),
        ty: call.result,
        rows: Vec::new(),
        memory: frame.memory().reservation(),
    };
    match (call.routine.body.as_str(), call.args.as_slice()) {
        (CROSSTAB, [source, ..]) => crosstab::by_position(frame, get::txt(source)?, &mut out).await?,
        (CROSSTAB_BY_CATEGORY, [source, categories]) => {
            crosstab::by_category(frame, get::txt(source)?, get::txt(categories)?, &mut out).await?;
        }
        (body @ (CONNECTBY | CONNECTBY_IN_ORDER), args) => {
            connectby::walk(frame, &connectby::Tree::of(args, body == CONNECTBY_IN_ORDER)?, &mut out).await?;
        }
        (body, _) => return Err(Error::internal(format!("tablefunc has no function {body}"))),
    }
    Ok(out.rows)
}

/// The result of a query that was given as text.
struct Source {
    columns: Vec<ColumnType>,
    rows: Vec<Vec<Datum>>,
    _memory: Reservation,
}

impl Source {
    /// Of several statements, the last one gives the result.
    async fn read(frame: &mut Frame<'_>, text: &str) -> Result<Source> {
        let (mut columns, mut rows) = (Vec::new(), Vec::new());
        for parsed in sql::parse(text).map_err(|error| error.in_query(text))? {
            let within = |error: Error| in_sql(error, Form::Statement, &parsed);
            parsed.refuse_params().map_err(within)?;
            let planned = frame.prepare(&parsed, &[], None).await.map_err(within)?;
            rows = frame.run(&planned, Arc::from([]), u64::MAX).await.map_err(within)?.rows;
            columns = planned.columns().unwrap_or_default().iter().map(|field| field.ty).collect();
        }
        let bytes: usize = rows.iter().flatten().map(Datum::memory_size).sum();
        let memory = frame.memory().reserve(bytes as u64).map_err(out_of_memory)?;
        Ok(Source { columns, rows, _memory: memory })
    }
}

/// The rows that a function returns.
struct ResultRows {
    /// What the caller expects.
    columns: Vec<ColumnType>,
    names: FieldNames,
    /// `record`, or a composite type.
    ty: Type,
    rows: Vec<Datum>,
    memory: Reservation,
}

impl ResultRows {
    /// Adds a row. Each value comes with its type, and the columns that have none are NULL.
    async fn push(&mut self, frame: &mut Frame<'_>, values: Vec<(Datum, Type)>) -> Result<()> {
        frame.yield_point().await?;
        let (mut values, mut fields) = (values.into_iter(), Vec::with_capacity(self.columns.len()));
        for column in &self.columns {
            let (value, from) = values.next().unwrap_or((Datum::Null, column.ty));
            fields.push(convert(frame, value, from, *column).await?);
        }
        let row = match self.ty.composite() {
            Some(composite) => composite.value(fields),
            None => {
                let types = self.columns.iter().map(|column| column.ty).collect();
                Datum::named_record(fields, types, self.names.clone())
            }
        };
        self.memory.grow(row.memory_size() as u64).map_err(out_of_memory)?;
        self.rows.push(row);
        Ok(())
    }
}

/// The text format of a value, unless it is NULL.
fn text_of(frame: &mut Frame<'_>, value: &Datum, ty: Type) -> Result<Option<String>> {
    (!value.is_null()).then(|| frame.format(value, ty)).transpose()
}

/// A value for a column. One of another type goes through its text format, and never through a cast.
async fn convert(frame: &mut Frame<'_>, mut value: Datum, from: Type, to: ColumnType) -> Result<Datum> {
    if from != to.ty
        && let Some(text) = text_of(frame, &value, from)?
    {
        let session = frame.session();
        value = sql_eval::functions::read_value(&text, to.ty.into(), &session.format, &*session)?;
    }
    if to.typmod == -1 {
        return Ok(value);
    }
    frame.fit(Expr::Const(value, to.ty), to).await
}

fn invalid_result(function: &str, detail: impl Into<String>) -> Error {
    Error::new(sqlstate::DATATYPE_MISMATCH, format!("invalid {function} return type")).detail(detail)
}

fn require_width(function: &str, out: &ResultRows, wanted: usize) -> Result<()> {
    match out.columns.len() {
        width if width == wanted => Ok(()),
        width => {
            Err(invalid_result(function, format!("Return row must have {wanted} columns, not {width}.")))
        }
    }
}
