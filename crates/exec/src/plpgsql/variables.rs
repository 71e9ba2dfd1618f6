//! How SQL reads variables: each variable or field that a statement names becomes one of its parameters.
//!
//! A `record` variable can have other fields each time that a statement runs. So a plan remembers the [`Shape`] of such
//! variables, and the statement is bound again when one differs.

use datum::collation::Collation;
use datum::error::sqlstate;
use datum::value::FieldNames;
use datum::{ColumnType, Datum, Error, Result, Type};
use parking_lot::Mutex;
use sql::{VariableConflict, Variables};
use sql_eval::Expr;
use sql_eval::collation::calls;
use sql_plpgsql::{Program, Scope, VariableId};

use super::Value;

/// The collations of the fields of `record` variables. Only those in which a field has one are listed.
#[derive(Default)]
pub(super) struct FieldCollations(Vec<(VariableId, Vec<Option<Collation>>)>);

impl FieldCollations {
    fn of(&self, id: VariableId) -> &[Option<Collation>] {
        self.0.iter().find(|(own, _)| *own == id).map_or(&[], |(_, fields)| fields.as_slice())
    }

    pub fn set(&mut self, id: VariableId, fields: &[Option<Collation>]) {
        self.0.retain(|(own, _)| *own != id);
        if fields.iter().any(Option::is_some) {
            self.0.push((id, fields.to_vec()));
        }
    }
}

/// What a bound statement needs from the variables.
#[derive(Default)]
pub(super) struct Inputs {
    /// For each parameter: the variable, and the position of the field if it is one.
    pub params: Vec<(VariableId, Option<usize>)>,
    shapes: Vec<(VariableId, Shape)>,
}

/// The type of a variable's value, and the fields if it is an anonymous record.
struct Shape {
    ty: Type,
    fields: Option<(FieldNames, Vec<Type>)>,
    collations: Vec<Option<Collation>>,
}

impl Shape {
    fn of(value: &Value, collations: &[Option<Collation>]) -> Shape {
        let fields = match &value.datum {
            Datum::Record(row) if value.ty == Type::Record => Some((row.names.clone(), row.types.clone())),
            _ => None,
        };
        Shape { ty: value.ty, fields, collations: collations.to_vec() }
    }

    fn fits(&self, value: &Value) -> bool {
        self.ty == value.ty
            && match (&self.fields, &value.datum) {
                (Some((names, types)), Datum::Record(row)) => *types == row.types && *names == row.names,
                (None, Datum::Record(_)) => value.ty != Type::Record,
                (fields, _) => fields.is_none(),
            }
    }
}

impl Inputs {
    /// Whether the variables have the types that the statement was bound with.
    pub fn fit(&self, variables: &[Value], collations: &FieldCollations) -> bool {
        self.shapes
            .iter()
            .all(|(id, shape)| shape.fits(&variables[*id]) && shape.collations == collations.of(*id))
    }

    /// Whether a `record` variable has a row or a field of a type that DDL can change.
    pub fn has_users_types(&self) -> bool {
        self.shapes.iter().any(|(_, shape)| {
            let fields = shape.fields.iter().flat_map(|(_, types)| types);
            fields.chain([&shape.ty]).any(|ty| catalog::is_users(*ty))
        })
    }

    /// The values of the parameters.
    pub fn values<T: FromIterator<Datum>>(&self, variables: &[Value]) -> T {
        let value = |(id, field): &(VariableId, Option<usize>)| match (&variables[*id].datum, field) {
            (whole, None) => whole.clone(),
            (Datum::Record(row), Some(at)) => row.fields.get(*at).cloned().unwrap_or_default(),
            _ => Datum::Null,
        };
        self.params.iter().map(value).collect()
    }
}

/// Finds the variables of one statement for the binder.
pub(super) struct Lookup<'a> {
    pub program: &'a Program,
    pub scope: Scope,
    pub variables: &'a [Value],
    pub field_collations: &'a FieldCollations,
    /// That of the call's arguments.
    pub collation: Option<Collation>,
    pub inputs: Mutex<Inputs>,
}

impl Variables for Lookup<'_> {
    fn lookup(&self, name: &[&str]) -> Result<Option<Expr>> {
        let Some((id, parts)) = self.program.find(self.scope, name) else {
            return no_parameter(name).map_or(Ok(None), Err);
        };
        let (variable, value) = (&self.program.variables[id], &self.variables[id]);
        let collations = self.field_collations.of(id);
        let mut inputs = self.inputs.lock();
        if takes_any_type(variable.ty) && !inputs.shapes.iter().any(|(known, _)| *known == id) {
            inputs.shapes.push((id, Shape::of(value, collations)));
        }
        let mut param = |field: Option<usize>, ty: Type| {
            let at = inputs.params.iter().position(|known| *known == (id, field)).unwrap_or_else(|| {
                inputs.params.push((id, field));
                inputs.params.len() - 1
            });
            Expr::Param(at as u32, ty)
        };
        Ok(match (name.get(parts..).unwrap_or_default(), &value.datum) {
            ([], Datum::Record(row)) if value.ty == Type::Record => {
                let fields = row.types.iter().enumerate().map(|(at, ty)| param(Some(at), *ty)).collect();
                Some(Expr::Row(fields, Some((0..row.types.len()).map(|at| row.name(at)).collect())))
            }
            ([], _) => Some(collated(param(None, value.ty), variable.ty.collation.or(self.collation))),
            ([field], _) => {
                let (at, ty) = find_field(&variable.name, value, field)?;
                Some(collated(param(Some(at), ty.ty), ty.collation.or(collations.get(at).copied().flatten())))
            }
            _ => None,
        })
    }

    fn conflict(&self) -> VariableConflict {
        self.program.conflict
    }

    fn declared(&self, param: u32) -> Option<ColumnType> {
        let (id, field) = *self.inputs.lock().params.get(param as usize)?;
        match field {
            Some(at) => Some(self.variables[id].ty.composite()?.fields().get(at)?.ty),
            None => Some(self.program.variables[id].ty),
        }
    }
}

/// The values of EXECUTE … USING, which a statement reads as `$1`, `$2` and so on.
pub(super) struct Using<'a>(pub &'a [Value]);

impl Variables for Using<'_> {
    fn lookup(&self, name: &[&str]) -> Result<Option<Expr>> {
        let found = parameter_number(name).and_then(|number| {
            let at = number.checked_sub(1)?;
            Some(Expr::Param(at, self.0.get(at as usize)?.ty))
        });
        match found {
            Some(param) => Ok(Some(param)),
            None => no_parameter(name).map_or(Ok(None), Err),
        }
    }

    fn conflict(&self) -> VariableConflict {
        VariableConflict::UseColumn
    }
}

fn parameter_number(name: &[&str]) -> Option<u32> {
    let [name] = name else { return None };
    name.strip_prefix('$')?.parse().ok()
}

fn no_parameter(name: &[&str]) -> Option<Error> {
    let number = parameter_number(name)?;
    Some(Error::new(sqlstate::UNDEFINED_PARAMETER, format!("there is no parameter ${number}")))
}

/// Whether a variable of this type takes the type of each value that it gets.
pub(super) fn takes_any_type(ty: ColumnType) -> bool {
    matches!(ty.ty, Type::Record | Type::Unknown)
}

/// The value of a variable or a field, with its collation.
fn collated(value: Expr, collation: Option<Collation>) -> Expr {
    match collation.filter(|_| value.ty().is_collatable()) {
        Some(collation) => calls::collated(value, collation, false),
        None => value,
    }
}

/// The position and type of a field of a record variable.
pub(super) fn find_field(variable: &str, value: &Value, field: &str) -> Result<(usize, ColumnType)> {
    let found = match (value.ty.composite(), &value.datum) {
        (Some(composite), _) => {
            composite.fields().iter().enumerate().find(|(_, f)| f.name == field).map(|(at, f)| (at, f.ty))
        }
        (None, Datum::Record(row)) => {
            let mut fields = row.types.iter().enumerate();
            fields.find(|(at, _)| row.name(*at) == field).map(|(at, ty)| (at, ColumnType::plain(*ty)))
        }
        (None, _) => {
            let message = format!("record \"{variable}\" is not assigned yet");
            return Err(Error::new(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
                .detail("The tuple structure of a not-yet-assigned record is indeterminate."));
        }
    };
    found.ok_or_else(|| {
        Error::new(sqlstate::UNDEFINED_COLUMN, format!("record \"{variable}\" has no field \"{field}\""))
    })
}
