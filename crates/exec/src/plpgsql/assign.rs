//! Stores values in variables, with the conversions of PL/pgSQL: the assignment cast if there is one, else the text
//! format.

use datum::cast::{self, CastContext};
use datum::collation::Collation;
use datum::error::sqlstate;
use datum::value::FieldNames;
use datum::{ColumnType, Datum, Error, Result, Type};
use exec_state::basics::api::Field;
use sql_eval::Expr;
use sql_plpgsql::{Target, Targets, VariableId};

use super::variables::{find_field, takes_any_type};
use super::{Interpreter, Value};

/// The columns of a query, as a record variable needs them.
pub(super) struct Columns {
    pub names: FieldNames,
    pub types: Vec<Type>,
    pub collations: Vec<Option<Collation>>,
}

impl Columns {
    pub fn of(fields: &[Field]) -> Columns {
        Columns {
            names: Some(fields.iter().map(|field| field.name.as_str().into()).collect()),
            types: fields.iter().map(|field| field.ty.ty).collect(),
            collations: fields.iter().map(|field| field.ty.collation).collect(),
        }
    }
}

impl Interpreter<'_, '_> {
    pub(super) fn set_found(&mut self, found: bool) {
        self.variables[self.program.found].datum = Datum::Bool(found);
    }

    /// Stores a value in a variable or a field.
    pub(super) async fn assign(&mut self, target: &Target, value: Value) -> Result<()> {
        let id = target.variable;
        let Some(field) = &target.field else { return self.assign_variable(id, value).await };
        let (at, ty) = find_field(&self.program.variables[id].name, &self.variables[id], field)?;
        let datum = self.convert(value, ty).await?;
        let mut record = self.variables[id].clone();
        let mut fields = match (&record.datum, record.ty.composite()) {
            (Datum::Record(row), _) => row.fields.clone(),
            (_, composite) => vec![Datum::Null; composite.map_or(0, |composite| composite.fields().len())],
        };
        if let Some(slot) = fields.get_mut(at) {
            *slot = datum;
        }
        record.datum = match (record.ty.composite(), &record.datum) {
            (Some(composite), _) => composite.value(fields),
            (None, Datum::Record(row)) => Datum::named_record(fields, row.types.clone(), row.names.clone()),
            (None, _) => Datum::Null,
        }
        .bounded()?;
        // The variable may be of a domain over the composite type.
        match self.program.variables[id].ty.domain() {
            Some(_) => self.assign_variable(id, record).await,
            None => self.store(id, record),
        }
    }

    pub(super) async fn assign_variable(&mut self, id: VariableId, value: Value) -> Result<()> {
        let ty = self.program.variables[id].ty;
        let value = if ty.ty == Type::Unknown || takes_any_type(ty) && value.ty.is_row() {
            value
        } else {
            Value { datum: self.convert(value, ty).await?, ty: ty.ty }
        };
        self.store(id, value)?;
        self.field_collations.set(id, &[]);
        Ok(())
    }

    pub(super) fn store(&mut self, id: VariableId, value: Value) -> Result<()> {
        let variable = &self.program.variables[id];
        if variable.not_null && value.datum.is_null() {
            let name = &variable.name;
            let message = format!("null value cannot be assigned to variable \"{name}\" declared NOT NULL");
            return Err(Error::new(sqlstate::NULL_VALUE_NOT_ALLOWED, message));
        }
        self.variable_memory.assign(id, &value.datum, self.frame.memory())?;
        self.variables[id] = value;
        Ok(())
    }

    /// Stores a row of a query. Targets without a column get NULL, and so do all of them if there is no row.
    pub(super) async fn assign_row(
        &mut self,
        targets: &Targets,
        columns: &Columns,
        row: Option<Vec<Datum>>,
    ) -> Result<()> {
        let width = match targets {
            Targets::List(list) => Some(list.len()),
            Targets::Record(id) => {
                self.program.variables[*id].ty.ty.composite().map(|row| row.fields().len())
            }
        };
        if let (Some(row), Some(width)) = (&row, width) {
            self.check_width(row.len(), width)?;
        }
        let row = row.unwrap_or_else(|| vec![Datum::Null; columns.types.len()]);
        match targets {
            Targets::List(list) => {
                let mut values = row.into_iter().zip(&columns.types);
                for target in list {
                    let value =
                        values.next().map_or(Value::null(Type::Text), |(datum, ty)| Value { datum, ty: *ty });
                    self.assign(target, value).await?;
                }
                Ok(())
            }
            Targets::Record(id) => {
                let ty = self.program.variables[*id].ty;
                let datum = match ty.ty.composite() {
                    Some(_) => self.convert_fields(row, &columns.types, ty.ty).await?,
                    None => {
                        Datum::named_record(row, columns.types.clone(), columns.names.clone()).bounded()?
                    }
                };
                self.assign_variable(*id, Value { datum, ty: ty.ty }).await?;
                if ty.ty == Type::Record {
                    self.field_collations.set(*id, &columns.collations);
                }
                Ok(())
            }
        }
    }

    /// Converts a value to a type.
    pub(super) async fn convert(&mut self, value: Value, to: ColumnType) -> Result<Datum> {
        if value.ty == to.ty && to.typmod == -1 {
            return Ok(value.datum);
        }
        Box::pin(self.convert_other(value, to)).await
    }

    async fn convert_other(&mut self, mut value: Value, to: ColumnType) -> Result<Datum> {
        if let Some(cast) = self.user_cast(&value, to.ty)? {
            value = Value { datum: self.frame.eval(&cast, &[]).await?, ty: to.ty };
        }
        let has_cast =
            cast::find(value.ty, to.ty).is_some_and(|cast| cast.context >= CastContext::Assignment);
        let source = match (&value.datum, to.ty.composite()) {
            (Datum::Null, _) => Expr::Const(Datum::Null, to.ty),
            (Datum::Record(row), Some(composite)) if value.ty != to.ty => {
                composite.check_width(row.fields.len())?;
                Expr::Const(self.convert_fields(row.fields.clone(), &row.types, to.ty).await?, to.ty)
            }
            (Datum::Record(_), None) if to.ty == Type::Record => return Ok(value.datum),
            _ if has_cast => Expr::Const(value.datum, value.ty),
            // Only a cast can look up the names of objects.
            _ if datum::text::objects::reads_names(to.ty) => {
                Expr::Const(Datum::text(self.format(&value)?), Type::Text)
            }
            _ => {
                let (text, session) = (self.format(&value)?, self.frame.session());
                Expr::Const(datum::text::from_text(&text, to.ty.into(), &session.format)?, to.ty)
            }
        };
        self.frame.fit(source, to).await
    }

    fn user_cast(&mut self, value: &Value, to: Type) -> Result<Option<Expr>> {
        if value.datum.is_null()
            || value.ty == to
            || cast::find(value.ty, to).is_some_and(|cast| !cast.through_text)
        {
            return Ok(None);
        }
        let session = self.frame.session();
        sql::bind_user_cast(&value.datum, value.ty, to, &session.catalog, &session.bind_context(&[]))
    }

    /// Converts values to the fields of a composite type, by position.
    pub(super) async fn convert_fields(
        &mut self,
        row: Vec<Datum>,
        types: &[Type],
        to: Type,
    ) -> Result<Datum> {
        let composite =
            to.composite().ok_or_else(|| Error::internal("a row is converted to a scalar type"))?;
        let mut values = row.into_iter().zip(types);
        let mut fields = Vec::with_capacity(composite.fields().len());
        for field in composite.fields() {
            let value =
                values.next().map_or(Value::null(field.ty.ty), |(datum, ty)| Value { datum, ty: *ty });
            fields.push(self.convert(value, field.ty).await?);
        }
        Ok(composite.value(fields))
    }

    /// The text format of a value that is not NULL.
    pub(super) fn format(&mut self, value: &Value) -> Result<String> {
        self.frame.format(&value.datum, value.ty)
    }
}
