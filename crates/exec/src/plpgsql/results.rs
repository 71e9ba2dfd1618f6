//! RETURN, RETURN NEXT and RETURN QUERY. A scalar is converted to the result type. A row must have the right types.

use catalog::RoutineKind;
use datum::builtin::aclitem::is_older_list;
use datum::error::sqlstate;
use datum::value::FieldNames;
use datum::{ColumnType, Datum, Error, Result, Type};
use exec_state::basics::api::void;
use exec_state::basics::error::out_of_memory;
use exec_state::session::call_stack::Place;
use sql_plpgsql::{Form, Query, Sql};

use super::assign::Columns;
use super::queries::in_sql;
use super::{Interpreter, Value, declared};

/// The columns that the rows of a result must have.
struct ResultColumns {
    names: FieldNames,
    types: Vec<ColumnType>,
}

impl Interpreter<'_, '_> {
    /// RETURN with a value.
    pub(super) fn set_result(&mut self, value: Value) -> Result<()> {
        if self.call.result.is_row() && !value.ty.is_row() && !value.datum.is_null() {
            return Err(not_a_row());
        }
        self.returned = Some(value);
        Ok(())
    }

    /// The result, after the outermost block has ended.
    pub(super) async fn result(&mut self) -> Result<Vec<Datum>> {
        if self.call.routine.set {
            return Ok(std::mem::take(&mut self.rows));
        }
        if !self.program.outputs.is_empty() {
            return Ok(vec![self.outputs()]);
        }
        let Some(value) = self.returned.take() else {
            if self.call.result == Type::Void {
                return Ok(vec![void()]);
            }
            let what = if self.call.trigger.is_some() { "trigger procedure" } else { "function" };
            let message = format!("control reached end of {what} without RETURN");
            return Err(Error::new(sqlstate::FUNCTION_WITHOUT_RETURN, message));
        };
        self.place = Place::Result;
        let datum = match self.call.trigger {
            Some(trigger) if trigger.level != "ROW" => Datum::Null,
            Some(_) => {
                self.place = Place::Exit;
                let message = "returned row structure does not match the structure of the triggering table";
                self.result_value(value, message).await?
            }
            None => {
                self.result_value(value, "returned record type does not match expected record type").await?
            }
        };
        Ok(vec![datum])
    }

    /// RETURN NEXT.
    pub(super) async fn return_next(&mut self, value: Option<&Sql>) -> Result<()> {
        let Some(sql) = value else { return self.add_row(self.outputs()) };
        let value = self.eval(sql).await?;
        if self.call.result.is_row() && !value.ty.is_row() && !value.datum.is_null() {
            return Err(not_a_row());
        }
        let mismatch = match sql.variable {
            Some(_) => "wrong record type supplied in RETURN NEXT",
            None => "returned record type does not match expected record type",
        };
        let datum = match (&value.datum, self.expected()) {
            (Datum::Null, Some(expected)) => self.row(&expected, vec![Datum::Null; expected.types.len()]),
            _ => self.result_value(value, mismatch).await?,
        };
        self.add_row(datum)
    }

    /// RETURN QUERY.
    pub(super) async fn return_query(&mut self, query: &Query) -> Result<()> {
        let ready = self.query(query).await?;
        let failed = |error| in_sql(error, Form::Statement, &ready.parsed);
        let Some(columns) = ready.planned.columns().map(Columns::of) else {
            let tag = match sql_plpgsql::is_select_into(&ready.parsed) {
                true => "SELECT INTO",
                false => ready.planned.kind().command_tag().trim_end_matches(" 0"),
            };
            return Err(failed(Error::new(
                sqlstate::SYNTAX_ERROR,
                format!("{tag} query does not return tuples"),
            )));
        };
        let (expected, scalar) = (self.expected(), self.result_type());
        let wanted = match &expected {
            Some(expected) => Some(expected.types.as_slice()),
            None => (scalar.ty != Type::Record).then_some(std::slice::from_ref(&scalar)),
        };
        if let Some(wanted) = wanted {
            let message = "structure of query does not match function result type";
            check_types(&columns.types, wanted, message).map_err(failed)?;
        }
        let outcome = self.run(&ready).await?;
        for mut row in outcome.rows {
            let datum = match &expected {
                Some(expected) => self.checked_row(expected, row, &columns.types).await?,
                None if scalar.ty == Type::Record => {
                    Datum::named_record(row, columns.types.clone(), columns.names.clone())
                }
                None => {
                    let ty = columns.types.last().copied().unwrap_or(scalar.ty);
                    self.convert(Value { datum: row.pop().unwrap_or_default(), ty }, scalar).await?
                }
            };
            self.add_row(datum)?;
        }
        self.row_count = outcome.count;
        self.set_found(outcome.count > 0);
        Ok(())
    }

    fn add_row(&mut self, datum: Datum) -> Result<()> {
        self.memory.grow((size_of::<Datum>() + datum.memory_size()) as u64).map_err(out_of_memory)?;
        self.rows.push(datum);
        Ok(())
    }

    /// The type of the result. For a trigger function it is the row type of the table.
    fn result_type(&self) -> ColumnType {
        match self.program.trigger {
            Some(new) => self.program.variables[new].ty,
            None => declared(self.call.routine.returns, self.call.result),
        }
    }

    /// Whether the output parameters are the fields of the result.
    fn has_output_row(&self) -> bool {
        self.program.outputs.len() > 1 || self.call.routine.kind == RoutineKind::Procedure
    }

    /// The columns of the result, if it is a row and they are known.
    fn expected(&self) -> Option<ResultColumns> {
        let of = |columns: Vec<(&str, ColumnType)>| ResultColumns {
            names: Some(columns.iter().map(|(name, _)| (*name).into()).collect()),
            types: columns.iter().map(|(_, ty)| *ty).collect(),
        };
        if self.has_output_row() {
            let column = |(at, param): (usize, &catalog::Parameter)| match param.name.is_empty() {
                true => format!("column{}", at + 1).into(),
                false => param.name.as_str().into(),
            };
            return Some(ResultColumns {
                names: Some(self.call.routine.outputs().enumerate().map(column).collect()),
                types: self.program.outputs.iter().map(|id| self.program.variables[*id].ty).collect(),
            });
        }
        if let Some(composite) = self.result_type().ty.composite() {
            return Some(ResultColumns {
                names: None,
                types: composite.fields().iter().map(|field| field.ty).collect(),
            });
        }
        let columns = self.call.columns.as_ref().filter(|_| self.call.result == Type::Record)?;
        Some(of(columns.iter().map(|(name, ty)| (name.as_str(), *ty)).collect()))
    }

    /// The value of the output parameters.
    fn outputs(&self) -> Datum {
        let mut values = self.program.outputs.iter().map(|id| self.variables[*id].datum.clone());
        match self.expected().filter(|_| self.has_output_row()) {
            Some(expected) => self.row(&expected, values.collect()),
            None => values.next().unwrap_or_default(),
        }
    }

    /// A value of the result type.
    async fn result_value(&mut self, value: Value, mismatch: &str) -> Result<Datum> {
        let ty = self.result_type();
        let value = match (&value.datum, ty.ty.is_row() && (value.ty != ty.ty || ty.ty == Type::Record)) {
            (Datum::Record(row), true) => match self.expected() {
                Some(expected) => {
                    check_types(&row.types, &expected.types, mismatch)?;
                    let datum = self.checked_row(&expected, row.fields.clone(), &row.types).await?;
                    Value { datum, ty: ty.ty }
                }
                None => value,
            },
            _ => value,
        };
        self.convert(value, ty).await
    }

    /// A row of the result from values of checked `types`. Applies the modifiers and domains of its columns.
    async fn checked_row(
        &mut self,
        expected: &ResultColumns,
        mut fields: Vec<Datum>,
        types: &[Type],
    ) -> Result<Datum> {
        for ((field, ty), to) in fields.iter_mut().zip(types).zip(&expected.types) {
            *field = self.convert(Value { datum: std::mem::take(field), ty: *ty }, *to).await?;
        }
        Ok(self.row(expected, fields))
    }

    fn row(&self, expected: &ResultColumns, fields: Vec<Datum>) -> Datum {
        match self.result_type().ty.composite().filter(|_| !self.has_output_row()) {
            Some(composite) => composite.value(fields),
            None => {
                let types = expected.types.iter().map(|ty| ty.ty).collect();
                Datum::named_record(fields, types, expected.names.clone())
            }
        }
    }
}

fn not_a_row() -> Error {
    let message = "cannot return non-composite value from function returning composite type";
    Error::new(sqlstate::DATATYPE_MISMATCH, message)
}

/// Returns 42804 unless a row has exactly the wanted types, or an older access control list for a newer one.
fn check_types(given: &[Type], wanted: &[ColumnType], message: &str) -> Result<()> {
    let fits = |given: Type, wanted: Type| given == wanted || is_older_list(given, wanted);
    let differs = given.iter().zip(wanted).enumerate().find(|(_, (given, wanted))| !fits(**given, wanted.ty));
    let detail = match differs {
        Some((at, (given, wanted))) => {
            format!("Returned type {given} does not match expected type {wanted} in column {}.", at + 1)
        }
        None if given.len() == wanted.len() => return Ok(()),
        None => format!(
            "Number of returned columns ({}) does not match expected column count ({}).",
            given.len(),
            wanted.len()
        ),
    };
    Err(Error::new(sqlstate::DATATYPE_MISMATCH, message).detail(detail))
}
